//! File operations that are durable when they return, and that can be repeated after a crash.

use std::{
    fs,
    path::{Path, PathBuf},
};

pub(crate) use kedge_files::optional;
use kedge_files::{Access, Temporary, parent};

use crate::OfflineError;

pub(crate) fn read_optional(path: &Path) -> Result<Option<Vec<u8>>, OfflineError> {
    optional(fs::read(path)).map_err(OfflineError::io("read", path))
}

/// Reads a file that is about to be written. Its directory must exist, so that a mistyped path stops a command before its first change.
pub(crate) fn read_output(path: &Path) -> Result<Option<Vec<u8>>, OfflineError> {
    fs::metadata(parent(path)).map_err(OfflineError::io("write to", parent(path)))?;
    read_optional(path)
}

/// Replaces a file with one that only its owner can read. A crash leaves the old content or the new one.
pub(crate) fn write_private(path: &Path, content: &[u8]) -> Result<(), OfflineError> {
    kedge_files::replace_with_access(path, content, Access::Private, Temporary::InOtherDir)
        .map_err(|error| OfflineError::io(error.operation, &error.path)(error.source))
}

/// Renames a node's KRaft-mode properties file, so that no service starts with it. The operator may have edited it, so it is kept.
pub(crate) fn retire(path: &Path) -> Result<(), OfflineError> {
    match optional(fs::rename(path, retired(path))).map_err(OfflineError::io("rename", path))? {
        Some(()) => sync_dir(parent(path)),
        None => Ok(()),
    }
}

pub(crate) fn retired(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".cancelled");
    name.into()
}

pub(crate) fn remove_file(path: &Path) -> Result<(), OfflineError> {
    optional(fs::remove_file(path)).map_err(OfflineError::io("remove", path))?;
    sync_dir(parent(path))
}

pub(crate) fn remove_dir(path: &Path) -> Result<(), OfflineError> {
    optional(fs::remove_dir_all(path)).map_err(OfflineError::io("remove", path))?;
    sync_dir(parent(path))
}

/// Creates a directory and its missing parents.
pub(crate) fn create_dir(path: &Path) -> Result<(), OfflineError> {
    if path.is_dir() {
        return Ok(());
    }
    create_dir(parent(path))?;
    fs::create_dir(path).map_err(OfflineError::io("create", path))?;
    sync_dir(parent(path))
}

pub(crate) fn sync_dir(dir: &Path) -> Result<(), OfflineError> {
    kedge_files::sync_dir(dir).map_err(OfflineError::io("sync", dir))
}
