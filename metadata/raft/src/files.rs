//! File operations in the directory of a metadata log.

use std::{
    fs::{self, DirBuilder},
    io,
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
};

pub(crate) use kedge_files::sync_dir;
use kedge_files::{OsFileSystem, optional};

/// The metadata log, its snapshots and the Raft log contain passwords and SCRAM credentials.
pub(crate) const OWNER_ONLY: u32 = 0o700;

/// Replaces a file's content so that a crash leaves either the old content or the new one.
pub(crate) fn replace(path: &Path, content: &[u8]) -> io::Result<()> {
    kedge_files::replace(&OsFileSystem, path, content).map_err(|error| error.source)
}

/// Creates a directory that only its owner can enter, and that is still there after a power loss. Missing parents get the usual mode,
/// and an existing directory keeps its own.
pub fn create_dir(dir: &Path) -> io::Result<()> {
    if dir.exists() {
        return Ok(());
    }
    let parent = kedge_files::parent(dir);
    fs::create_dir_all(parent)?;
    DirBuilder::new().mode(OWNER_ONLY).create(dir)?;
    sync_dir(parent)
}

/// Reads a file if it is there.
pub(crate) fn read_optional(path: &Path) -> io::Result<Option<Vec<u8>>> {
    optional(fs::read(path))
}

/// Deletes a file if it is there.
pub(crate) fn remove_optional(path: &Path) -> io::Result<()> {
    optional(fs::remove_file(path)).map(drop)
}

/// Deletes a directory with its content if it is there.
pub(crate) fn remove_optional_dir(path: &Path) -> io::Result<()> {
    optional(fs::remove_dir_all(path)).map(drop)
}

/// The files of a directory that have one of these extensions.
pub(crate) fn with_extensions(dir: &Path, extensions: &[&str]) -> io::Result<Vec<PathBuf>> {
    let mut paths = fs::read_dir(dir)?.map(|entry| Ok(entry?.path())).collect::<io::Result<Vec<PathBuf>>>()?;
    paths.retain(|path| extensions.iter().any(|extension| path.extension().is_some_and(|own| own == *extension)));
    paths.sort();
    Ok(paths)
}
