//! Changes of files that are atomic, and survive a power loss.

use std::{
    fs,
    io::{self, Write as _},
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown},
    path::Path,
};

pub use kedge_files::Access;
use kedge_files::{FileError, Temporary};

use super::HostError;
use crate::protocol::Anchor;

pub(super) fn read_optional(path: &Path) -> Result<Option<String>, HostError> {
    kedge_files::optional(fs::read_to_string(path)).map_err(HostError::at(path))
}

/// None unless this process can enter the directory.
pub(crate) fn anchor(dir: &Path) -> Option<Anchor> {
    let metadata = dir.join(".").metadata().ok()?;
    Some(Anchor { path: dir.to_owned(), device_and_inode: (metadata.dev(), metadata.ino()) })
}

pub(super) fn sync_parent(path: &Path) -> io::Result<()> {
    kedge_files::sync_dir(kedge_files::parent(path))
}

pub(super) fn create_dir(dir: &Path) -> Result<(), HostError> {
    let missing: Vec<&Path> = dir.ancestors().take_while(|path| !path.exists()).collect();
    fs::create_dir_all(dir).and_then(|()| missing.into_iter().try_for_each(sync_parent)).map_err(HostError::at(dir))
}

pub fn replace_file(path: &Path, content: impl AsRef<[u8]>, access: Access) -> Result<(), HostError> {
    create_dir(path.parent().expect("the path is absolute"))?;
    kedge_files::replace_with_access(path, content.as_ref(), access, Temporary::Unique).map_err(at(path))
}

/// Replaces a file that is not Kedge's own, or that is a program. It gets the owner and the ACL of the file `like`.
pub(super) fn replace_with_mode(path: &Path, content: &[u8], mode: u32, like: Option<&Path>) -> Result<(), HostError> {
    const ACL: &str = "system.posix_acl_access";
    let write = || -> io::Result<()> {
        let mut mode = mode;
        let mut file = tempfile::NamedTempFile::new_in(kedge_files::parent(path))?;
        if let Some(like) = like {
            let former = like.symlink_metadata()?;
            // Only root can give a file away. Another user then owns it, who could replace it anyway.
            let owner = rustix::process::geteuid().is_root().then_some(former.uid());
            match fchown(&file, owner, Some(former.gid())) {
                // The user is not in the file's group. The user's own group gets no more than others have.
                Err(_) if owner.is_none() => mode = (mode & 0o707) | ((mode & 0o007) << 3),
                result => result?,
            }
            let mut acl = [0_u8; 4096];
            if let Ok(length) = rustix::fs::lgetxattr(like, ACL, &mut acl[..]) {
                rustix::fs::fsetxattr(&file, ACL, &acl[..length], rustix::fs::XattrFlags::empty())?;
            }
        }
        file.as_file().set_permissions(fs::Permissions::from_mode(mode))?;
        file.write_all(content)?;
        file.as_file().sync_all()?;
        file.persist(path)?;
        sync_parent(path)
    };
    write().map_err(HostError::at(path))
}

pub fn remove_file(path: &Path) -> Result<(), HostError> {
    kedge_files::remove(path).map_err(at(path))
}

fn at(path: &Path) -> impl FnOnce(FileError) -> HostError {
    |error| HostError::at(path)(error.source)
}
