//! Reads and creates backup files.

use std::{
    fs::File,
    io::{self, ErrorKind, Read as _},
    path::Path,
};

use kedge_config::create_private_file;
use kedge_recovery::{
    backup::{self, Backup},
    verification::Problem,
};
use kedge_tools::{ToolError, in_file};

const KEDGE_VERSION: &str = env!("CARGO_PKG_VERSION");

/// A file that is no backup is refused by its first bytes, however large it is.
pub(super) fn read(path: &Path) -> Result<Vec<Backup>, Problem> {
    const START_SIZE_BYTES: u64 = 100;
    let unreadable = |error: io::Error| Problem::Unreadable(error.to_string());
    let file = File::open(path).map_err(unreadable)?;
    let mut bytes = Vec::new();
    (&file).take(START_SIZE_BYTES).read_to_end(&mut bytes).map_err(unreadable)?;
    backup::check_start(&bytes)?;
    (&file).read_to_end(&mut bytes).map_err(unreadable)?;
    Ok(backup::decode(bytes.into())?)
}

/// Creates a file durably, and notes this version of Kedge in it.
pub(super) fn create(path: &Path, backups: &[Backup]) -> Result<(), ToolError> {
    let with_version = |backup: &Backup| Backup { kedge_version: Some(KEDGE_VERSION.to_owned()), ..backup.clone() };
    match create_private_file(path, &backup::encode(&Vec::from_iter(backups.iter().map(with_version)))) {
        Ok(()) => sync_parent(path),
        Err(error) if error.kind() == ErrorKind::AlreadyExists => Err(in_file(path)("it exists; choose another name")),
        Err(error) => Err(in_file(path)(error)),
    }
}

pub(super) fn sync_parent(path: &Path) -> Result<(), ToolError> {
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    File::open(dir).and_then(|dir| dir.sync_all()).map_err(in_file(dir))
}
