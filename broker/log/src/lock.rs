//! The `.lock` file of a log directory.
//!
//! Java's `FileLock` is a POSIX record lock over the whole file; `flock(2)` would not exclude a running Apache broker.

use std::fs::{File, OpenOptions};
use std::io::ErrorKind;
use std::path::Path;

use rustix::process::{Flock, FlockType, fcntl_getlk};

use crate::error::{LogError, Result};

const LOCK_FILE: &str = ".lock";

/// Locks a log directory for as long as the returned file is open.
pub fn lock_log_dir(path: &Path) -> Result<File> {
    let lock_path = path.join(LOCK_FILE);
    let file = OpenOptions::new().read(true).write(true).create(true).truncate(false).open(&lock_path);
    let file = file.map_err(LogError::storage("open", &lock_path))?;
    match rustix::fs::fcntl_lock(&file, rustix::fs::FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => Ok(file),
        Err(rustix::io::Errno::AGAIN | rustix::io::Errno::ACCESS) => Err(LogError::Locked { path: path.to_path_buf() }),
        Err(error) => Err(LogError::storage("lock", &lock_path)(error.into())),
    }
}

/// Whether another process has locked a log directory. It changes nothing, but it would release a lock of this process.
pub fn is_log_dir_locked(path: &Path) -> Result<bool> {
    let lock_path = path.join(LOCK_FILE);
    let file = match File::open(&lock_path) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(false),
        opened => opened.map_err(LogError::storage("open", &lock_path))?,
    };
    let holder = fcntl_getlk(&file, &Flock::from(FlockType::WriteLock));
    holder.map(|holder| holder.is_some()).map_err(|error| LogError::storage("lock", &lock_path)(error.into()))
}
