//! Committed records that a follower had to truncate, or that recovery or a repair had to remove. They are kept as segment files in the log directory itself, where Apache Kafka
//! ignores them and where they outlive the partition's directory.
//!
//! A file's name is `<first offset>.<topic>-<partition>.<time of the truncation in ms>.truncated.log`. It begins like a segment's,
//! so that both `kedge dump-log` and `kafka-dump-log.sh` read it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::error::{LogError, Result};
use crate::files::{FileCache, FileSystem, read_or_zero};
use crate::names::TopicPartition;
use crate::reserve::{Reserve, Writer};
use crate::segment::Segment;

const SUFFIX: &str = kedge_files::names::TRUNCATED_RECORDS;
/// Leaves room for the rest of the name.
const TOPIC_CHARACTERS_MAX: usize = 180;
const COPY_BYTES: usize = 1 << 20;

/// How long the truncated records of a log directory are kept. A negative value is no limit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TruncatedRetention {
    /// `kedge.truncated.records.retention.ms`.
    pub retention_ms: i64,
    /// `kedge.truncated.records.retention.bytes`.
    pub retention_bytes: i64,
}

impl TruncatedRetention {
    /// Whether the records need not be saved at all.
    pub fn keeps_nothing(self) -> bool {
        self.retention_ms == 0 || self.retention_bytes == 0
    }

    /// Whether a file of this age is deleted, if it and all newer ones together have `total_bytes`.
    ///
    /// The file may be the only copy of committed records, so nothing is deleted without a limit that an operator has
    /// set. The oldest files go first, because the operator has had the most time to rescue them.
    fn deletes(self, age_ms: i64, total_bytes: u64) -> bool {
        let is_too_old = self.retention_ms >= 0 && age_ms > self.retention_ms;
        is_too_old || u64::try_from(self.retention_bytes).is_ok_and(|limit| total_bytes > limit)
    }
}

fn time_of(file_name: &str) -> Option<i64> {
    file_name.strip_suffix(SUFFIX)?.rsplit_once('.')?.1.parse().ok()
}

/// The end of a segment.
pub(crate) struct Tail<'a> {
    pub(crate) segment: &'a Segment,
    pub(crate) position: u64,
    pub(crate) first_offset: i64,
}

/// Where the records of one truncation go.
pub(crate) struct Destination<'a> {
    pub(crate) cache: &'a FileCache,
    /// The partition's directory.
    pub(crate) directory: &'a Path,
    pub(crate) topic_partition: &'a TopicPartition,
    pub(crate) reserve: Option<&'a Reserve>,
}

impl Destination<'_> {
    /// Durably saves the end of one segment, and whole segments. Returns the files. A failure leaves none.
    pub(crate) fn save(&self, tail: Option<Tail<'_>>, whole: &[Arc<Segment>]) -> Result<Vec<PathBuf>> {
        let mut files = Vec::new();
        let saved = self.save_into(&mut files, tail, whole);
        if saved.is_err() {
            // The log is still whole, and a partial copy may be what fills the disk.
            files.iter().for_each(|path| drop(self.cache.remove_file(path)));
        }
        saved.map(|()| files)
    }

    fn save_into(&self, files: &mut Vec<PathBuf>, tail: Option<Tail<'_>>, whole: &[Arc<Segment>]) -> Result<()> {
        if let Some(Tail { segment, position, first_offset }) = tail {
            let path = self.unused_path(first_offset)?;
            files.push(path.clone());
            self.copy(segment, position, &path)?;
        }
        for segment in whole.iter().filter(|segment| segment.size_bytes() > 0) {
            let path = self.unused_path(segment.base_offset)?;
            files.push(path.clone());
            // A link needs no space. It fails if the partition's directory is on another file system.
            match self.cache.hard_link(&segment.log.path(), &path) {
                Ok(()) => {
                    let synced = self.cache.open(&path, false).and_then(|file| file.sync());
                    synced.map_err(LogError::storage("sync", &path))?;
                }
                Err(_) => self.copy(segment, 0, &path)?,
            }
        }
        self.cache.sync_dir(self.log_dir()).map_err(LogError::storage("sync", self.log_dir()))
    }

    fn log_dir(&self) -> &Path {
        self.directory.parent().expect("a partition's directory is in a log directory")
    }

    fn unused_path(&self, first_offset: i64) -> Result<PathBuf> {
        let topic: String = self.topic_partition.topic.chars().take(TOPIC_CHARACTERS_MAX).collect();
        let partition = self.topic_partition.partition;
        let mut time_ms = self.cache.clock().now_ms();
        loop {
            let path = self.log_dir().join(format!("{first_offset:020}.{topic}-{partition}.{time_ms}{SUFFIX}"));
            if !self.cache.exists(&path)? {
                return Ok(path);
            }
            time_ms += 1;
        }
    }

    fn check_space(&self, size_bytes: usize) -> Result<()> {
        let Some(reserve) = self.reserve else { return Ok(()) };
        reserve.admit(self.cache, self.cache.clock().monotonic_now(), Writer::Copy, size_bytes)
    }

    /// Copies a segment from the byte `start` to its end.
    fn copy(&self, segment: &Segment, start: u64, path: &Path) -> Result<()> {
        self.check_space((segment.size_bytes() - start) as usize)?;
        let source = segment.log.get()?;
        let file = self.cache.open(path, true).map_err(LogError::storage("create", path))?;
        let mut buffer = vec![0; COPY_BYTES];
        for position in (start..segment.size_bytes()).step_by(COPY_BYTES) {
            let part = &mut buffer[..COPY_BYTES.min((segment.size_bytes() - position) as usize)];
            read_or_zero(&*source, part, position).map_err(LogError::storage("read", &segment.log.path()))?;
            // Other copies may have begun since the first check.
            self.check_space(part.len())?;
            file.write_all_at(&[part], position - start).map_err(LogError::storage("write", path))?;
        }
        file.sync().map_err(LogError::storage("sync", path))
    }
}

/// Deletes the files of a log directory that are too old, and then the oldest until the rest are small enough.
pub(crate) fn apply_retention(
    file_system: &dyn FileSystem,
    log_dir: &Path,
    retention: TruncatedRetention,
    now_ms: i64,
) -> Result<()> {
    let names = file_system.list(log_dir).map_err(LogError::storage("list", log_dir))?;
    let files = names.into_iter().filter(|(_, is_directory)| !is_directory);
    let mut files: Vec<(i64, PathBuf)> =
        files.filter_map(|(name, _)| Some((time_of(&name)?, log_dir.join(name)))).collect();
    files.sort();
    let mut total_bytes: u64 = 0;
    for (time_ms, path) in files.iter().rev() {
        total_bytes += file_system.stat(path).map_err(LogError::storage("stat", path))?.0;
        if retention.deletes(now_ms.saturating_sub(*time_ms), total_bytes) {
            tracing::info!("deleting {} due to the retention of truncated records", path.display());
            file_system.remove_file(path).map_err(LogError::storage("remove", path))?;
        }
    }
    Ok(())
}
