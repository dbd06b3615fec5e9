//! A log file that keeps its name while its older content moves to `NAME.2026-11-21-10.1`, `NAME.2026-11-21-10.2` and so on.
//!
//! Apache Kafka's rotated files have no number after the hour. They are never deleted, because they may be an audit trail. Nor is a
//! file that was already too large when this process found it: it becomes `NAME.2026-11-21-10.1.kept`.

use std::{
    fs::{self, File, Metadata},
    io::{self, Write as _},
    os::unix::fs::MetadataExt as _,
    path::{Path, PathBuf},
};

use kedge_metadata_state::TimestampMs;
use tracing::{info, warn};

use super::{format::timestamp_text, log_file};

const HOUR_FORMAT: &str = "%Y-%m-%d-%H";
const HOUR_MS: i64 = 3_600_000;
/// One file takes at most this fraction of a log's space.
const FILES_PER_LOG: u64 = 8;

#[derive(Clone, Copy, Debug)]
pub(super) struct Rotation {
    /// Whether a new hour starts a new file, as in Kafka. A file that is full is always rotated.
    pub is_hourly: bool,
    /// The limit for the file and its rotated files together.
    pub max_bytes: u64,
    /// Nothing is deleted, so `max_bytes` decides only the size of one file.
    pub keeps_all: bool,
}

pub(super) struct RollingFile {
    path: PathBuf,
    rotation: Option<Rotation>,
    /// Stays open, so that the log continues when the process runs out of file descriptors.
    file: Option<File>,
    last_write_ms: Option<TimestampMs>,
    /// A failed write has left part of a line.
    is_torn: bool,
}

/// Sorts from the oldest to the newest.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct RotatedFile {
    hour: String,
    number: u64,
    path: PathBuf,
    bytes: u64,
}

impl RollingFile {
    pub(super) fn new(path: PathBuf, rotation: Option<Rotation>) -> RollingFile {
        RollingFile { path, rotation, file: None, last_write_ms: None, is_torn: false }
    }

    pub(super) fn write(&mut self, lines: &[u8], now_ms: TimestampMs) -> io::Result<()> {
        self.rotate_if_due(lines.len() as u64, now_ms)?;
        // Besides a rotation, logrotate or another node with the same directory may have renamed the file.
        let file = match self.file.take() {
            Some(file) if is_at(&file, &self.path) => file,
            // Lines in the renamed file are better than none.
            Some(file) if file.metadata().is_ok_and(|it| it.nlink() > 0) => {
                log_file::create(&self.path).unwrap_or(file)
            }
            _ => log_file::create(&self.path)?,
        };
        let file = self.file.insert(file);
        self.last_write_ms = Some(now_ms);
        let length = file.metadata()?.len();
        if self.is_torn && length > 0 {
            file.write_all(b"\n")?;
        }
        let written = file.write_all(lines);
        self.is_torn = written.is_err() && file.metadata()?.len() > length + u64::from(self.is_torn);
        written
    }

    fn rotate_if_due(&self, new_bytes: u64, now_ms: TimestampMs) -> io::Result<()> {
        let Some(rotation) = self.rotation else { return Ok(()) };
        // A link, such as one to /dev/stdout, is left as it is.
        let current = fs::symlink_metadata(&self.path).ok().filter(|file| file.is_file() && file.len() > 0);
        let Some(current) = current else { return Ok(()) };
        let written_ms = self.last_write_ms.unwrap_or(current.mtime().saturating_mul(1000));
        let file_bytes = rotation.max_bytes / FILES_PER_LOG;
        let is_full = current.len() + new_bytes > file_bytes;
        let is_old = rotation.is_hourly && written_ms / HOUR_MS != now_ms / HOUR_MS;
        if !is_full && !is_old {
            return Ok(());
        }
        let rotated = match self.last_write_ms {
            None if current.len() > file_bytes => self.keep(written_ms),
            _ if rotation.keeps_all => self.rotate(written_ms, u64::MAX),
            _ => self.rotate(written_ms, (rotation.max_bytes - file_bytes).saturating_sub(current.len())),
        };
        if rotated.is_ok() {
            // A log shipper that could read the previous file must be able to read this one, whatever the umask is. Not every file
            // system has permissions.
            let _ = log_file::create(&self.path).and_then(|file| file.set_permissions(current.permissions()));
        }
        // While the file has room, a failed rotation is no reason to lose lines.
        if is_full { rotated } else { Ok(()) }
    }

    /// Renames the current file, and deletes the oldest rotated files until the others take at most `kept_bytes`.
    fn rotate(&self, written_ms: TimestampMs, kept_bytes: u64) -> io::Result<()> {
        let rotated = self.rotated_files()?;
        let hour = timestamp_text(written_ms, HOUR_FORMAT);
        let number = rotated.iter().rfind(|file| file.hour == hour).map_or(1, |last| last.number.saturating_add(1));
        fs::rename(&self.path, self.path_with(&format!(".{hour}.{number}")))?;
        let mut total_bytes = 0;
        for file in rotated.iter().rev() {
            total_bytes += file.bytes;
            if total_bytes > kept_bytes {
                match fs::remove_file(&file.path) {
                    Ok(()) => info!("deleted {} to stay within --log-files-max-mb", file.path.display()),
                    Err(error) => warn!(%error, "cannot delete the old log file {}", file.path.display()),
                }
            }
        }
        Ok(())
    }

    /// Gives the current file a name that no rotation deletes.
    fn keep(&self, written_ms: TimestampMs) -> io::Result<()> {
        let hour = timestamp_text(written_ms, HOUR_FORMAT);
        let unused =
            (1..u32::MAX).map(|number| self.path_with(&format!(".{hour}.{number}.kept"))).find(|path| !path.exists());
        fs::rename(&self.path, unused.ok_or(io::ErrorKind::AlreadyExists)?)
    }

    fn path_with(&self, suffix: &str) -> PathBuf {
        let mut path = self.path.clone().into_os_string();
        path.push(suffix);
        path.into()
    }

    fn rotated_files(&self) -> io::Result<Vec<RotatedFile>> {
        let prefix = format!("{}.", self.path.file_name().unwrap_or_default().display());
        let mut files = Vec::new();
        for entry in fs::read_dir(self.path.with_file_name("."))? {
            let entry = entry?;
            let name = entry.file_name();
            if let Some((hour, number)) = name.to_str().and_then(|name| parse_suffix(name.strip_prefix(&prefix)?)) {
                files.push(RotatedFile { hour, number, path: entry.path(), bytes: entry.metadata()?.len() });
            }
        }
        files.sort();
        Ok(files)
    }
}

fn parse_suffix(suffix: &str) -> Option<(String, u64)> {
    let (hour, number) = suffix.split_once('.')?;
    let is_hour = hour.replace(|c: char| c.is_ascii_digit(), "0") == "0000-00-00-00";
    is_hour.then_some((hour.to_owned(), number.parse().ok()?))
}

fn is_at(file: &File, path: &Path) -> bool {
    let id = |metadata: Metadata| (metadata.dev(), metadata.ino());
    matches!((file.metadata().map(id), fs::metadata(path).map(id)), (Ok(open), Ok(named)) if open == named)
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    fn log_in(dir: &Path) -> RollingFile {
        RollingFile::new(dir.join("a.log"), Some(Rotation { is_hourly: true, max_bytes: 80, keeps_all: false }))
    }

    fn read(dir: &Path, name: &str) -> String {
        fs::read_to_string(dir.join(name)).unwrap()
    }

    #[test]
    fn a_new_hour_starts_a_new_file_also_after_a_restart() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        fs::write(dir.join("a.log"), "0\n").unwrap();
        File::open(dir.join("a.log")).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
        fs::set_permissions(dir.join("a.log"), fs::Permissions::from_mode(0o606)).unwrap();
        let mut log = log_in(dir);
        log.write(b"1\n", HOUR_MS).unwrap();
        log.write(b"2\n", 2 * HOUR_MS - 1).unwrap();
        log.write(b"3\n", 2 * HOUR_MS).unwrap();
        let texts = ["a.log.1970-01-01-00.1", "a.log.1970-01-01-01.1", "a.log"].map(|name| read(dir, name));
        assert_eq!(texts, ["0\n", "1\n2\n", "3\n"]);
        assert_eq!(fs::metadata(dir.join("a.log")).unwrap().mode() & 0o777, 0o606);
    }

    #[test]
    fn the_oldest_files_are_deleted_but_none_of_another_program() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        let foreign = ["a.log.1969-01-01-00", "a.log.1", "a.log.1969-01-01-00.gz", "b.log.1969-01-01-00.1"];
        foreign.iter().for_each(|name| fs::write(dir.join(name), "kept").unwrap());
        let mut log = log_in(dir);
        (1..=12).for_each(|_| log.write(b"123456789\n", 0).unwrap());
        assert!(log.rotated_files().unwrap().iter().map(|file| file.number).eq(5..=11));
        assert_eq!(foreign.map(|name| read(dir, name)), ["kept"; 4]);
    }

    #[test]
    fn a_large_file_of_apache_kafka_is_kept_and_an_undeletable_one_stops_nothing() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        fs::write(dir.join("a.log"), "audit".repeat(20)).unwrap();
        File::open(dir.join("a.log")).unwrap().set_modified(std::time::UNIX_EPOCH).unwrap();
        fs::create_dir(dir.join("a.log.1969-01-01-00.1")).unwrap();
        let mut log = log_in(dir);
        (1..=12).for_each(|_| log.write(b"123456789\n", 0).unwrap());
        assert_eq!(read(dir, "a.log.1970-01-01-00.1.kept"), "audit".repeat(20));
    }

    #[test]
    fn a_renamed_file_takes_the_lines_until_a_new_one_can_be_created() {
        let dir = tempfile::tempdir().unwrap();
        let dir = dir.path();
        let mut log = log_in(dir);
        log.write(b"1\n", 0).unwrap();
        fs::rename(dir.join("a.log"), dir.join("old")).unwrap();
        fs::create_dir(dir.join("a.log")).unwrap();
        log.write(b"2\n", 0).unwrap();
        assert_eq!(read(dir, "old"), "1\n2\n");
    }

    #[test]
    fn the_log_continues_after_its_directory_was_unusable() {
        let root = tempfile::tempdir().unwrap();
        let dir = root.path().join("logs");
        let mut log = log_in(&dir);
        log.write(b"1\n", 0).unwrap();
        fs::remove_dir_all(&dir).unwrap();
        fs::write(&dir, "").unwrap();
        assert!(log.write(b"2\n", 0).is_err());
        fs::remove_file(&dir).unwrap();
        log.write(b"3\n", 0).unwrap();
        assert_eq!(read(&dir, "a.log"), "3\n");
    }
}
