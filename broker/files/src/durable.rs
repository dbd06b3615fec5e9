//! Changes of files that survive a power loss.
//!
//! A file is replaced in four steps: write a temporary file in the same directory, sync it, rename it, and sync the directory. The first
//! sync keeps the name from pointing to content that is not on disk yet. The second keeps a later change from surviving without this one.

use std::fs::{self, File, Permissions};
use std::hash::{BuildHasher as _, RandomState};
use std::io::{self, Write as _};
use std::os::unix::fs::{OpenOptionsExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::{FileError, FileSystem, OsFileSystem, RawFile};

/// Who can read a file, whatever the umask is.
#[derive(Clone, Copy, Debug)]
pub enum Access {
    /// Only the user of this process.
    Private,
    /// Only the user with this ID, who owns it.
    User(u32),
    /// Every user.
    Everyone,
}

/// The name of a file's new content until it is renamed.
#[derive(Clone, Copy, Debug)]
pub enum Temporary {
    /// `NAME.tmp`, as in Apache Kafka. For log directories, where the clean-up at startup knows this suffix.
    InLogDir,
    /// `NAME.kedge-tmp`. For the operator's directories, where `NAME.tmp` may be somebody else's file.
    InOtherDir,
    /// A hidden, random name. For a file that two processes may write at once. No later write removes what a crash has left.
    Unique,
}

impl Temporary {
    fn path_for(self, path: &Path) -> PathBuf {
        let suffix = match self {
            Temporary::InLogDir => ".tmp",
            Temporary::InOtherDir => ".kedge-tmp",
            Temporary::Unique => return path.with_file_name(format!(".tmp{:016x}", RandomState::new().hash_one(path))),
        };
        let mut temporary = path.as_os_str().to_owned();
        temporary.push(suffix);
        temporary.into()
    }
}

/// Replaces or creates a file in a log directory, with the mode that the umask gives. Two writers of one file must take turns.
pub fn replace(file_system: &dyn FileSystem, path: &Path, content: &[u8]) -> Result<(), FileError> {
    let temporary = Temporary::InLogDir.path_for(path);
    write_whole(file_system, &temporary, content)?.sync().map_err(FileError::of("sync", &temporary))?;
    commit(file_system, &temporary, path)
}

/// Replaces or creates a file that may contain secrets. It has its mode and owner before it has any content.
pub fn replace_with_access(path: &Path, content: &[u8], access: Access, temporary: Temporary) -> Result<(), FileError> {
    let temporary = temporary.path_for(path);
    // A leftover file would keep its mode, and a leftover link would be followed.
    optional(fs::remove_file(&temporary)).map_err(FileError::of("remove", &temporary))?;
    create(&temporary, content, access).map_err(FileError::of("write", path))?;
    commit(&OsFileSystem, &temporary, path).inspect_err(|_| drop(fs::remove_file(&temporary)))
}

fn commit(file_system: &dyn FileSystem, temporary: &Path, path: &Path) -> Result<(), FileError> {
    file_system.rename(temporary, path).map_err(FileError::of("rename", temporary))?;
    file_system.sync_dir(parent(path)).map_err(FileError::of("sync", parent(path)))
}

/// Creates a file that only its owner can read, and syncs its content.
///
/// # Errors
/// The file exists, or cannot be written.
pub fn create_private_file(path: &Path, content: &[u8]) -> io::Result<()> {
    create(path, content, Access::Private)
}

fn create(path: &Path, content: &[u8], access: Access) -> io::Result<()> {
    let mut file = File::options().write(true).create_new(true).mode(0o600).open(path)?;
    let permitted = match access {
        Access::Private => Ok(()),
        Access::User(uid) => fchown(&file, Some(uid), None),
        Access::Everyone => file.set_permissions(Permissions::from_mode(0o644)),
    };
    let written = permitted.and_then(|()| file.write_all(content)).and_then(|()| file.sync_all());
    // The disk may be full, and a part of the file must not pass for the whole. The first error is the one to report.
    written.inspect_err(|_| drop(fs::remove_file(path)))
}

/// The first step of [`replace`], for a caller that replaces many files and syncs their [`Volume`](crate::Volume) instead of each.
pub fn write_aside(file_system: &dyn FileSystem, path: &Path, content: &[u8]) -> Result<(), FileError> {
    write_whole(file_system, &Temporary::InLogDir.path_for(path), content).map(drop)
}

/// Renames what [`write_aside`] has written. That has to be durable by now.
pub fn put_in_place(file_system: &dyn FileSystem, path: &Path) -> Result<(), FileError> {
    let temporary = Temporary::InLogDir.path_for(path);
    file_system.rename(&temporary, path).map_err(FileError::of("rename", &temporary))
}

/// Creates a file, or writes over it. It is not synced.
pub fn write_whole(file_system: &dyn FileSystem, path: &Path, content: &[u8]) -> Result<Arc<dyn RawFile>, FileError> {
    let file = file_system.open(path, true).map_err(FileError::of("create", path))?;
    // ext4 writes a file out as it is closed if it was cut to nothing, though it held nothing.
    if !file.is_empty().map_err(FileError::of("stat", path))? {
        file.set_len(0).map_err(FileError::of("truncate", path))?;
    }
    file.write_all_at(&[content], 0).map_err(FileError::of("write", path))?;
    Ok(file)
}

/// Removes a file if it exists, and then syncs its directory.
pub fn remove(path: &Path) -> Result<(), FileError> {
    match optional(fs::remove_file(path)).map_err(FileError::of("remove", path))? {
        Some(()) => sync_dir(parent(path)).map_err(FileError::of("sync", parent(path))),
        None => Ok(()),
    }
}

/// Makes creations, renames and removals in a directory durable.
pub fn sync_dir(dir: &Path) -> io::Result<()> {
    OsFileSystem.sync_dir(dir)
}

/// The directory of a file, also if the path is only a name.
pub fn parent(path: &Path) -> &Path {
    path.parent().filter(|parent| !parent.as_os_str().is_empty()).unwrap_or(Path::new("."))
}

/// Turns "not found" into None.
pub fn optional<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        other => other.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::{MetadataExt as _, symlink};

    use super::*;

    fn names_in(dir: &Path) -> Vec<String> {
        OsFileSystem.list(dir).unwrap().into_iter().map(|(name, _)| name).collect()
    }

    #[test]
    fn a_longer_leftover_does_not_become_part_of_the_file() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        fs::write(dir.path().join("file.tmp"), "left by a crash").unwrap();
        replace(&OsFileSystem, &path, b"new").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"new");
        assert_eq!(names_in(dir.path()), ["file"]);
    }

    #[test]
    fn a_secret_goes_neither_into_a_leftover_nor_through_it() {
        let dir = tempfile::tempdir().unwrap();
        let [path, leftover, other] = ["file", "file.kedge-tmp", "file.tmp"].map(|name| dir.path().join(name));
        fs::write(&other, "the operator's").unwrap();
        symlink(&other, &leftover).unwrap();
        replace_with_access(&path, b"secret", Access::Private, Temporary::InOtherDir).unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"secret");
        assert_eq!(fs::read(&other).unwrap(), b"the operator's");
        assert_eq!(names_in(dir.path()), ["file", "file.tmp"]);
    }

    #[test]
    fn the_new_file_has_the_mode_and_owner_of_its_access() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("file");
        let own_uid = fs::metadata(dir.path()).unwrap().uid();
        // Only root can give a file away.
        let uid = if own_uid == 0 { 1234 } else { own_uid };
        for (access, expected) in [
            (Access::Everyone, (0o644, own_uid)),
            (Access::User(uid), (0o600, uid)),
            (Access::Private, (0o600, own_uid)),
        ] {
            replace_with_access(&path, b"content", access, Temporary::Unique).unwrap();
            let metadata = fs::metadata(&path).unwrap();
            assert_eq!((metadata.mode() & 0o777, metadata.uid()), expected, "{access:?}");
        }
        assert_ne!(Temporary::Unique.path_for(&path), Temporary::Unique.path_for(&path));
    }

    #[test]
    fn a_failed_replacement_leaves_no_secret_behind() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("a directory");
        fs::create_dir(&path).unwrap();
        let error = replace_with_access(&path, b"secret", Access::Private, Temporary::Unique).unwrap_err();
        assert_eq!(error.operation, "rename");
        assert_eq!(names_in(dir.path()), ["a directory"]);
    }
}
