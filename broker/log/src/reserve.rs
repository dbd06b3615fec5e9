//! Keeps a part of each log directory's file system free, so that a full disk does not become a failed one.
//!
//! Writers stop one after the other as the space runs out. The last eighth of the reserve is left for what cannot be refused:
//! checkpoints, indexes, recovery, and a metadata log on the same file system.

use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use kedge_config_schema::log_config::InvalidValue;
use kedge_protocol::{AtomicMonotonicTime, MonotonicTime};

use crate::error::{LogError, Result};
use crate::files::FileSystem;

/// The default reserve is this, or a tenth of a smaller file system. It leaves the cleaner room for a segment of the default size.
const DEFAULT_BYTES: u64 = 2 << 30;
/// Others write to the file system too, so it is measured again after this time, and after this share of the reserve was written.
const MEASURE_INTERVAL_MS: i64 = 100;
const MEASUREMENTS_PER_RESERVE: u64 = 32;
/// The default of `message.max.bytes`, rounded up.
const LARGE_BATCH_BYTES: u64 = 1_100 << 10;

/// Who wants to write, in the order in which they stop.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Writer {
    Producer,
    /// Followers go on for longer than producers, so that what a leader has accepted can be committed. So do moves between log
    /// directories, and the copies of truncated records.
    Copy,
    /// Offset commits and transaction markers, without which consumers would stop too.
    Coordinator,
    /// Compaction gives back at least what it takes, and nothing else makes room in a compacted topic.
    Cleaner,
}

impl Writer {
    /// What it has to leave free.
    fn min_free_bytes(self, reserve_bytes: u64) -> u64 {
        match self {
            Writer::Producer => reserve_bytes,
            Writer::Copy => reserve_bytes / 2,
            Writer::Coordinator => reserve_bytes / 4,
            Writer::Cleaner => reserve_bytes / 8,
        }
    }
}

/// A log directory that would reject producers.
#[derive(Debug, thiserror::Error)]
#[error(
    "the log directory {} has {} MiB free, and Kedge rejects producers below its reserve of {} MiB. Free some space, or lower \
     kedge.log.dir.reserve.bytes",
    log_dir.display(),
    usable_bytes >> 20,
    reserve_bytes >> 20
)]
pub struct BelowReserve {
    log_dir: PathBuf,
    usable_bytes: u64,
    reserve_bytes: u64,
}

/// Checks a log directory of a node that does not run Kedge yet. One that cannot be measured has no reserve.
pub fn check_reserve(
    file_system: &dyn FileSystem,
    log_dir: &Path,
    configured_bytes: Option<u64>,
) -> std::result::Result<(), BelowReserve> {
    let Some(space) = file_system.space(log_dir).ok().filter(|space| space.total_bytes > 0) else { return Ok(()) };
    let reserve_bytes = configured_bytes.unwrap_or(default_bytes(space.total_bytes));
    match reserve_bytes == 0 || space.usable_bytes >= reserve_bytes + LARGE_BATCH_BYTES {
        true => Ok(()),
        false => Err(BelowReserve { log_dir: log_dir.to_owned(), usable_bytes: space.usable_bytes, reserve_bytes }),
    }
}

fn default_bytes(total_bytes: u64) -> u64 {
    DEFAULT_BYTES.min(total_bytes / 10)
}

/// The reserve of one log directory.
#[derive(Debug)]
pub struct Reserve {
    log_dir: PathBuf,
    reserve_bytes: u64,
    /// As last measured.
    usable_bytes: AtomicU64,
    measured_at: AtomicMonotonicTime,
    /// What was asked for since then.
    admitted_bytes: AtomicU64,
    rejects_producers: AtomicBool,
    cannot_measure: AtomicBool,
}

impl Reserve {
    /// `configured_bytes` is `kedge.log.dir.reserve.bytes`, if it is set. None if there is no reserve, or if the file system has no size.
    pub(crate) fn new(
        file_system: &dyn FileSystem,
        log_dir: PathBuf,
        configured_bytes: Option<u64>,
    ) -> Result<Option<Reserve>> {
        if configured_bytes == Some(0) {
            return Ok(None);
        }
        let space = match file_system.space(&log_dir) {
            Ok(space) => space,
            Err(error) => {
                tracing::warn!(%error, "cannot measure log directory {}, so it has no reserve", log_dir.display());
                return Ok(None);
            }
        };
        let reserve_bytes = configured_bytes.unwrap_or(default_bytes(space.total_bytes));
        if space.total_bytes > 0 && reserve_bytes >= space.total_bytes {
            return Err(LogError::InvalidConfig(InvalidValue {
                key: "kedge.log.dir.reserve.bytes".to_owned(),
                value: reserve_bytes.to_string(),
                what: "it must be less than the size of each log directory's file system",
            }));
        }
        Ok((reserve_bytes > 0 && space.total_bytes > 0).then(|| Reserve {
            log_dir,
            reserve_bytes,
            usable_bytes: AtomicU64::new(space.usable_bytes),
            measured_at: AtomicMonotonicTime::new(MonotonicTime::LONG_AGO),
            admitted_bytes: AtomicU64::new(0),
            rejects_producers: AtomicBool::new(false),
            cannot_measure: AtomicBool::new(false),
        }))
    }

    pub(crate) fn bytes(&self) -> u64 {
        self.reserve_bytes
    }

    /// Whether this much is free beside the reserve. If the file system does not answer, its last answer stands.
    pub(crate) fn has_room(&self, file_system: &dyn FileSystem, size_bytes: u64) -> bool {
        let measured = file_system.space(&self.log_dir).map(|space| space.usable_bytes);
        measured.unwrap_or_else(|_| self.usable_bytes.load(Ordering::Relaxed)) >= self.reserve_bytes + size_bytes
    }

    /// Whether producers are rejected, or a large batch would be.
    pub(crate) fn is_near(&self, file_system: &dyn FileSystem) -> bool {
        !self.has_room(file_system, (self.reserve_bytes / MEASUREMENTS_PER_RESERVE).max(LARGE_BATCH_BYTES))
    }

    /// [`LogError::DiskFull`] if this write would use a part of the reserve that is not the writer's.
    pub(crate) fn admit(
        &self,
        file_system: &dyn FileSystem,
        now: MonotonicTime,
        writer: Writer,
        size_bytes: usize,
    ) -> Result<()> {
        let size_bytes = size_bytes as u64;
        let min_free_bytes = writer.min_free_bytes(self.reserve_bytes);
        let admitted_bytes = self.admitted_bytes.fetch_add(size_bytes, Ordering::Relaxed) + size_bytes;
        let is_recent = admitted_bytes <= self.reserve_bytes / MEASUREMENTS_PER_RESERVE
            && now < self.measured_at.load(Ordering::Relaxed) + MEASURE_INTERVAL_MS;
        let has_room = match is_recent {
            true => self.usable_bytes.load(Ordering::Relaxed) >= min_free_bytes + admitted_bytes,
            false => self.measure(file_system, now, size_bytes) >= min_free_bytes + size_bytes,
        };
        if writer == Writer::Producer && self.rejects_producers.load(Ordering::Relaxed) == has_room {
            self.log_change(has_room);
        }
        if has_room { Ok(()) } else { Err(LogError::DiskFull { path: self.log_dir.clone() }) }
    }

    /// Returns the usable bytes, before a write of `size_bytes`. If the file system does not answer, its last answer stands: a
    /// disk that has failed shows in the write itself.
    fn measure(&self, file_system: &dyn FileSystem, now: MonotonicTime, size_bytes: u64) -> u64 {
        self.admitted_bytes.store(size_bytes, Ordering::Relaxed);
        let space = file_system.space(&self.log_dir);
        let failed_before = self.cannot_measure.swap(space.is_err(), Ordering::Relaxed);
        match space {
            Ok(space) => self.usable_bytes.store(space.usable_bytes, Ordering::Relaxed),
            Err(_) if failed_before => {}
            Err(error) => tracing::warn!(%error, "cannot measure log directory {}", self.log_dir.display()),
        }
        self.measured_at.store(now, Ordering::Relaxed);
        self.usable_bytes.load(Ordering::Relaxed)
    }

    fn log_change(&self, has_room: bool) {
        let directory = self.log_dir.display();
        let reserve_bytes = self.reserve_bytes;
        let usable_bytes = self.usable_bytes.load(Ordering::Relaxed);
        // Small batches may still fit where large ones do not, which is no change yet.
        if has_room && usable_bytes > reserve_bytes + reserve_bytes / MEASUREMENTS_PER_RESERVE {
            if self.rejects_producers.swap(false, Ordering::Relaxed) {
                tracing::info!(usable_bytes, "log directory {directory} accepts records again");
            }
        } else if !has_room && !self.rejects_producers.swap(true, Ordering::Relaxed) {
            tracing::warn!(
                usable_bytes,
                reserve_bytes,
                "log directory {directory} is full, and rejects records until space is freed. See \"A disk is full\" in \
                 docs/troubleshooting.md"
            );
        }
    }
}
