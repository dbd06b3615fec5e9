//! Kedge's private files: those in a log directory that Apache Kafka does not have.
//!
//! - [`names`] has the name of each, and generates `docs/files.md`. `cargo xtask tidy` rejects such a name in other product code.
//! - [`replace`] and [`replace_with_access`] replace a file so that a crash leaves its old content or the new one.
//! - [`Checksum`] adds a checksum to a file's content, and verifies it.
//! - [`Copies`] reads and writes a file that has a copy in every log directory.
//! - [`FileSystem`] and [`RawFile`] are the interfaces through which tests inject faults.
//!
//! # Stored formats
//! Kedge reads the files of every earlier release. An operator can also go back to 0.2.0 during a rolling upgrade, so 0.2.0 has to read
//! what this version writes. That rules out one file in place of several, and a header: 0.2.0 would ignore the metadata source that it
//! cannot parse. A checksum in a second file would not change atomically with the first, and 0.2.0 would leave it out of date.
//!
//! 0.2.0 does ignore trailing whitespace in every file that it stores without a checksum, be that JSON, an offset checkpoint or a version
//! number. So the checksum is a last line of spaces and tabs ([`Checksum::BlankLine`]). When 0.2.0 writes such a file again, the line
//! disappears together with the content that it covered. A file without the line is accepted, and gets it with its next write. The files
//! that have a checksum in 0.2.0 keep it where it is.
//!
//! A checksum only tells that a file is damaged. What follows from that is up to its reader, and `docs/files.md` lists it.

mod checksum;
mod copies;
mod durable;
mod file_system;
pub mod names;
mod uncached;
mod volume;

use std::io;
use std::path::{Path, PathBuf};

pub use checksum::{Checksum, ChecksumError};
pub use copies::{Copies, FoundCopies};
pub use durable::{
    Access, Temporary, create_private_file, optional, parent, put_in_place, remove, replace, replace_with_access,
    sync_dir, write_aside, write_whole,
};
pub use file_system::{DiskSpace, FileSystem, OsFileSystem, RawFile};
pub use volume::Volume;

/// A file operation has failed.
#[derive(Debug, thiserror::Error)]
#[error("cannot {operation} {}: {source}", path.display())]
pub struct FileError {
    /// What was tried, such as `write` or `sync`.
    pub operation: &'static str,
    /// The file or directory.
    pub path: PathBuf,
    /// The system's error.
    pub source: io::Error,
}

impl FileError {
    /// For `map_err`.
    fn of(operation: &'static str, path: &Path) -> impl FnOnce(io::Error) -> FileError {
        move |source| FileError { operation, path: path.to_owned(), source }
    }
}
