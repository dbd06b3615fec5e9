//! Changes of files that are atomic, and survive a power loss.

use std::{
    fs::{self, File, Permissions},
    io::{self, ErrorKind, Write as _},
    os::unix::fs::{PermissionsExt as _, fchown},
    path::Path,
};

use super::HostError;

/// Who can read a file.
#[derive(Clone, Copy)]
pub enum Access {
    Private,
    User(u32),
    Everyone,
}

pub(super) fn read_optional(path: &Path) -> Result<Option<String>, HostError> {
    match fs::read_to_string(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        read => read.map(Some).map_err(HostError::at(path)),
    }
}

pub(super) fn sync_parent(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), |dir| File::open(dir)?.sync_all())
}

pub(super) fn create_dir(dir: &Path) -> Result<(), HostError> {
    let missing: Vec<&Path> = dir.ancestors().take_while(|path| !path.exists()).collect();
    fs::create_dir_all(dir).and_then(|()| missing.into_iter().try_for_each(sync_parent)).map_err(HostError::at(dir))
}

pub fn replace_file(path: &Path, content: impl AsRef<[u8]>, access: Access) -> Result<(), HostError> {
    let dir = path.parent().expect("the path is absolute");
    create_dir(dir)?;
    let write = || -> io::Result<()> {
        let mut file = tempfile::NamedTempFile::new_in(dir)?;
        file.write_all(content.as_ref())?;
        match access {
            Access::Private => {}
            Access::User(uid) => fchown(file.as_file(), Some(uid), None)?,
            Access::Everyone => file.as_file().set_permissions(Permissions::from_mode(0o644))?,
        }
        file.as_file().sync_all()?;
        file.persist(path)?;
        sync_parent(path)
    };
    write().map_err(HostError::at(path))
}

pub fn remove_file(path: &Path) -> Result<(), HostError> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.and_then(|()| sync_parent(path)).map_err(HostError::at(path)),
    }
}
