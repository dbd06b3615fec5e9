//! Searches the directories and JAR files of a JVM's class path.

use std::{
    fs::File,
    io::{self, ErrorKind, Read, Seek, SeekFrom},
    path::{Path, PathBuf},
};

/// The last record of a ZIP file begins with this, and has at most so many bytes.
const ZIP_END_SIGNATURE: &[u8] = b"PK\x05\x06";
const ZIP_END_BYTES_MAX: u64 = 22 + 65_535;

/// An entry that exists but cannot be read, and so may have any resource.
#[derive(Debug, thiserror::Error)]
#[error("cannot read the class path entry {}: {error}", path.display())]
pub struct UnreadableEntry {
    /// The directory or JAR file.
    pub path: PathBuf,
    /// Why.
    pub error: io::Error,
}

/// The directories and JAR files that one entry stands for. An empty entry is the working directory.
pub fn expand(entry: &str, working_dir: &Path) -> Result<Vec<PathBuf>, UnreadableEntry> {
    let Some(directory) = entry.strip_suffix('*') else { return Ok(vec![working_dir.join(entry)]) };
    let mut files = files_in(&working_dir.join(".").join(directory))?;
    files.retain(|path| path.extension().is_some_and(|it| it == "jar" || it == "JAR"));
    Ok(files)
}

/// The first of these directories and JAR files that has a resource.
pub fn find(name: &str, paths: impl IntoIterator<Item = PathBuf>) -> Result<Option<PathBuf>, UnreadableEntry> {
    for path in paths {
        let is_listed = if path.is_dir() { path.join(name).try_exists() } else { jar_lists(&path, name) };
        if unless_missing(is_listed, &path)? == Some(true) {
            return Ok(Some(path));
        }
    }
    Ok(None)
}

/// Everything in a directory. One that does not exist is empty.
pub fn files_in(directory: &Path) -> Result<Vec<PathBuf>, UnreadableEntry> {
    let files = directory.read_dir().and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    Ok(unless_missing(files, directory)?.unwrap_or_default())
}

/// None if `path` does not exist.
fn unless_missing<T>(read: io::Result<T>, path: &Path) -> Result<Option<T>, UnreadableEntry> {
    match read {
        Ok(value) => Ok(Some(value)),
        Err(error) if matches!(error.kind(), ErrorKind::NotFound | ErrorKind::NotADirectory) => Ok(None),
        Err(error) => Err(UnreadableEntry { path: path.to_owned(), error }),
    }
}

/// Whether a JAR file has an entry whose name contains `name`. A JAR stores its names uncompressed, and lists them at its end.
pub fn jar_lists(jar: &Path, name: &str) -> io::Result<bool> {
    Ok(jar.metadata()?.is_file() && read_zip_directory(jar)?.windows(name.len()).any(|it| it == name.as_bytes()))
}

/// The end of a ZIP file, with at least its central directory.
fn read_zip_directory(path: &Path) -> io::Result<Vec<u8>> {
    let mut file = File::open(path)?;
    let mut read_last = |count: u64| -> io::Result<Vec<u8>> {
        let mut bytes = Vec::new();
        file.seek(SeekFrom::Start(file.metadata()?.len().saturating_sub(count)))?;
        file.read_to_end(&mut bytes).map(|_| bytes)
    };
    let end = read_last(ZIP_END_BYTES_MAX)?;
    // The size of the directory ends 16 bytes into the last record.
    let size =
        end.windows(16).rfind(|record| record.starts_with(ZIP_END_SIGNATURE)).and_then(|record| record.last_chunk());
    read_last(size.map_or(0, |size| u32::from_le_bytes(*size).into()) + ZIP_END_BYTES_MAX)
}
