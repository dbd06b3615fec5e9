//! One of `log.dirs`: its lock, its identity, its checkpoints.

use std::collections::BTreeMap;
use std::fs::File;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use kedge_files::{Volume, names::UNCHECKED_SHUTDOWN};
use kedge_protocol::{MonotonicTime, Uuid};
use parking_lot::{Mutex, MutexGuard};

use super::{high_watermarks::HighWatermarkText, incomplete::IncompleteLogs, repair::read_scrub_times};
use crate::checkpoint::{
    CLEAN_SHUTDOWN, CLEANER_OFFSET_CHECKPOINT, CleanShutdown, HIGH_WATERMARK_CHECKPOINT, LOG_START_OFFSET_CHECKPOINT,
    RECOVERY_POINT_CHECKPOINT, read_clean_shutdown, read_offset_checkpoint, write_offset_checkpoint,
};
use crate::disk_watch::DiskWatch;
use crate::error::{LogError, Result};
use crate::files::FileSystem;
use crate::lock::lock_log_dir;
use crate::meta_properties::MetaProperties;
use crate::names::TopicPartition;
use crate::reserve::{Reserve, Writer};

/// What the files of a log without records can take once it has been closed.
const EMPTY_LOG_BYTES: usize = 20 << 10;

/// A log directory.
pub(super) struct LogDir {
    pub(super) path: PathBuf,
    pub(super) directory_id: Uuid,
    pub(super) meta_properties: Option<MetaProperties>,
    /// The marker of the stop before this start; it is gone from disk once anything is loaded.
    pub(super) clean_shutdown: Option<CleanShutdown>,
    /// The marker of an earlier stop, if the starts since then have ended before they could check it.
    pub(super) unchecked_shutdown: Option<CleanShutdown>,
    online: AtomicBool,
    /// It gets a new log only if that is asked for, or if every directory is cordoned.
    pub(super) is_cordoned: AtomicBool,
    pub(super) watch: Arc<DiskWatch>,
    pub(super) reserve: Option<Arc<Reserve>>,
    pub(super) log_start_offsets: KnownCheckpoint,
    pub(super) recovery_points: KnownCheckpoint,
    cleaned_offsets: KnownCheckpoint,
    pub(super) high_watermarks: Mutex<HighWatermarkText>,
    /// None if files have to be synced one by one.
    volume: Mutex<Option<Box<dyn Volume>>>,
    /// Holding the descriptor holds the lock.
    _lock: File,
}

/// How close a log directory is to rejecting records.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LogDirSpace {
    /// Its path in `log.dirs`.
    pub path: PathBuf,
    /// What is free on its file system, including the reserve.
    pub usable_bytes: u64,
    /// What producers have to leave free.
    pub reserve_bytes: u64,
}

/// What the checkpoints said at start.
pub(super) struct Checkpoints {
    pub(super) recovery_points: BTreeMap<TopicPartition, i64>,
    pub(super) log_start_offsets: BTreeMap<TopicPartition, i64>,
    pub(super) high_watermarks: BTreeMap<TopicPartition, i64>,
    pub(super) incomplete_logs: IncompleteLogs,
    pub(super) scrub_times: BTreeMap<TopicPartition, i64>,
}

impl LogDir {
    /// Creates the directory if needed, takes its lock, reads its identity, and notes the clean-shutdown marker.
    pub(super) fn open(
        file_system: &dyn FileSystem,
        path: &Path,
        watch: Arc<DiskWatch>,
        reserve_bytes: Option<u64>,
        new_id: &dyn Fn() -> Uuid,
    ) -> Result<LogDir> {
        file_system.create_dir_all(path).map_err(LogError::storage("create", path))?;
        let lock = lock_log_dir(path)?;
        let meta_properties = MetaProperties::read(file_system, path)?;
        let directory_id = meta_properties.as_ref().and_then(|meta| meta.directory_id).unwrap_or_else(new_id);
        let clean_shutdown = read_clean_shutdown(file_system, &path.join(CLEAN_SHUTDOWN))?;
        let checkpoint = |name| KnownCheckpoint { path: path.join(name), written: Mutex::default() };
        Ok(LogDir {
            path: path.to_path_buf(),
            directory_id,
            meta_properties,
            clean_shutdown,
            unchecked_shutdown: read_clean_shutdown(file_system, &path.join(UNCHECKED_SHUTDOWN))?,
            high_watermarks: Mutex::default(),
            online: AtomicBool::new(true),
            is_cordoned: AtomicBool::new(false),
            watch,
            reserve: Reserve::new(file_system, path.to_path_buf(), reserve_bytes)?.map(Arc::new),
            log_start_offsets: checkpoint(LOG_START_OFFSET_CHECKPOINT),
            recovery_points: checkpoint(RECOVERY_POINT_CHECKPOINT),
            cleaned_offsets: checkpoint(CLEANER_OFFSET_CHECKPOINT),
            volume: Mutex::new(file_system.volume(path)),
            _lock: lock,
        })
    }

    /// Removes the clean-shutdown marker. This precedes the opening of any log, so that a crash from here on leads to a
    /// recovery.
    ///
    /// Its content is the only sign of an older copy, so it is kept under another name until it has been checked.
    pub(super) fn remove_clean_marker(&self, file_system: &dyn FileSystem) -> Result<()> {
        if self.clean_shutdown.is_none() {
            return Ok(());
        }
        let marker = self.path.join(CLEAN_SHUTDOWN);
        let removed = match self.unchecked_shutdown {
            Some(_) => file_system.remove_file(&marker),
            None => file_system.rename(&marker, &self.path.join(UNCHECKED_SHUTDOWN)),
        };
        removed.map_err(LogError::storage("remove", &marker))?;
        file_system.sync_dir(&self.path).map_err(LogError::storage("sync", &self.path))
    }

    pub(super) fn space(&self, file_system: &dyn FileSystem) -> Option<LogDirSpace> {
        let usable_bytes = file_system.space(&self.path).ok()?.usable_bytes;
        let reserve_bytes = self.reserve.as_ref().map_or(0, |reserve| reserve.bytes());
        Some(LogDirSpace { path: self.path.clone(), usable_bytes, reserve_bytes })
    }

    /// Whether it rejects produced records.
    pub(super) fn is_full(&self, file_system: &dyn FileSystem, now: MonotonicTime) -> bool {
        self.reserve.as_ref().is_some_and(|reserve| reserve.admit(file_system, now, Writer::Producer, 0).is_err())
    }

    pub(super) fn is_nearly_full(&self, file_system: &dyn FileSystem) -> bool {
        self.reserve.as_ref().is_some_and(|reserve| reserve.is_near(file_system))
    }

    /// [`LogError::DiskFull`] if a new log would use the reserve. Consumers cannot do without the coordinators' logs.
    pub(super) fn admit_new_log(
        &self,
        file_system: &dyn FileSystem,
        now: MonotonicTime,
        name: &TopicPartition,
    ) -> Result<()> {
        let writer = if name.is_internal() { Writer::Coordinator } else { Writer::Producer };
        self.reserve.as_ref().map_or(Ok(()), |reserve| reserve.admit(file_system, now, writer, EMPTY_LOG_BYTES))
    }

    pub(super) fn has_room_for_logs(&self, file_system: &dyn FileSystem, count: usize) -> bool {
        self.reserve.as_ref().is_none_or(|reserve| reserve.has_room(file_system, (count * EMPTY_LOG_BYTES) as u64))
    }

    pub(super) fn is_online(&self) -> bool {
        self.online.load(Ordering::Acquire) && !self.watch.is_hung()
    }

    pub(super) fn set_offline(&self) {
        self.online.store(false, Ordering::Release);
    }

    /// The offsets of a damaged checkpoint count as 0, which costs a long recovery or a long cleaning, but no record.
    pub(super) fn read_checkpoints(&self, file_system: &dyn FileSystem) -> Result<Checkpoints> {
        self.cleaned_offsets.read(file_system)?;
        Ok(Checkpoints {
            recovery_points: self.recovery_points.read(file_system)?,
            log_start_offsets: self.log_start_offsets.read(file_system)?,
            high_watermarks: read_or_empty(file_system, &self.path.join(HIGH_WATERMARK_CHECKPOINT))?,
            incomplete_logs: IncompleteLogs::read(file_system, self)?,
            scrub_times: read_scrub_times(file_system, self)?,
        })
    }

    pub(super) fn has_volume(&self) -> bool {
        self.volume.lock().is_some()
    }

    /// Syncs the whole file system. The kernel reports a failure only once, and names no file, so from then on each
    /// file is synced by itself.
    pub(super) fn sync_volume(&self) -> Result<()> {
        let mut volume = self.volume.lock();
        let synced = volume.as_ref().map_or(Err(std::io::ErrorKind::Unsupported.into()), |volume| volume.sync());
        synced.inspect_err(|_| *volume = None).map_err(LogError::storage("sync the file system of", &self.path))
    }

    /// First offset of a partition that has not been cleaned, as far as the checkpoint knows.
    pub(super) fn cleaned_offset(&self, topic_partition: &TopicPartition) -> Option<i64> {
        self.cleaned_offsets.written().get(topic_partition).copied()
    }

    /// Notes in `cleaner-offset-checkpoint` how far a partition was cleaned, if that `is_current`: a truncation either is seen there or
    /// lowers what is written here. Entries of partitions that are not hosted any more go.
    ///
    /// An offset that rises and `may_wait` gets into the file with the next one, or at the stop: if it is lost, the log is cleaned again.
    pub(super) fn set_cleaned_offset(
        &self,
        file_system: &dyn FileSystem,
        topic_partition: &TopicPartition,
        cleaned_offset: i64,
        may_wait: bool,
        is_current: impl FnOnce() -> bool,
        is_hosted: impl Fn(&TopicPartition) -> bool,
    ) -> Result<()> {
        let mut written = self.cleaned_offsets.written();
        if !is_current() {
            return Ok(());
        }
        if may_wait && written.get(topic_partition) <= Some(&cleaned_offset) {
            written.insert(topic_partition.clone(), cleaned_offset);
            return Ok(());
        }
        // Memory changes only after the write has succeeded. Otherwise it would lack entries that the file still has,
        // and that a new partition of the same name has to lower.
        let mut offsets = written.clone();
        offsets.retain(|partition, _| is_hosted(partition));
        offsets.insert(topic_partition.clone(), cleaned_offset);
        write_offset_checkpoint(file_system, &self.cleaned_offsets.path, &offsets)?;
        *written = offsets;
        Ok(())
    }

    /// Has the next cleaning of a partition begin at its log start.
    pub(super) fn reset_cleaned_offset(
        &self,
        file_system: &dyn FileSystem,
        topic_partition: &TopicPartition,
    ) -> Result<()> {
        self.cleaned_offsets.lower(file_system, &[topic_partition], 0)
    }

    /// Writes the cleaned offsets that may have waited.
    pub(super) fn write_cleaned_offsets(&self, file_system: &dyn FileSystem) -> Result<()> {
        let written = self.cleaned_offsets.written();
        if written.is_empty() {
            Ok(())
        } else {
            write_offset_checkpoint(file_system, &self.cleaned_offsets.path, &written)
        }
    }

    /// Makes sure that recovery points, log starts and cleaned offsets on disk claim no more than `end_offset` for partitions that were
    /// truncated, or are made anew (0).
    pub(super) fn lower_checkpoints(
        &self,
        file_system: &dyn FileSystem,
        topic_partitions: &[&TopicPartition],
        end_offset: i64,
    ) -> Result<()> {
        for checkpoint in [&self.recovery_points, &self.log_start_offsets, &self.cleaned_offsets] {
            checkpoint.lower(file_system, topic_partitions, end_offset)?;
        }
        Ok(())
    }
}

/// A damaged checkpoint counts as empty.
fn read_or_empty(file_system: &dyn FileSystem, path: &Path) -> Result<BTreeMap<TopicPartition, i64>> {
    match read_offset_checkpoint(file_system, path) {
        Err(LogError::InvalidFile { path, what }) => {
            tracing::warn!("{}: {what}; using offset 0 for all partitions in this checkpoint file", path.display());
            Ok(BTreeMap::new())
        }
        result => result,
    }
}

/// An offset checkpoint that is lowered before a log is cut, and so has to be known.
pub(super) struct KnownCheckpoint {
    path: PathBuf,
    /// What the file says now; of cleaned offsets also those that wait to be written.
    written: Mutex<BTreeMap<TopicPartition, i64>>,
}

impl KnownCheckpoint {
    fn written(&self) -> MutexGuard<'_, BTreeMap<TopicPartition, i64>> {
        self.written.lock()
    }

    fn read(&self, file_system: &dyn FileSystem) -> Result<BTreeMap<TopicPartition, i64>> {
        let offsets = read_or_empty(file_system, &self.path)?;
        self.written().clone_from(&offsets);
        Ok(offsets)
    }

    /// Writes it anew. `offsets` is read under the lock that [`LogDir::lower_checkpoints`] takes, so a truncation either is in it or
    /// follows it.
    pub(super) fn write(
        &self,
        file_system: &dyn FileSystem,
        offsets: impl FnOnce() -> BTreeMap<TopicPartition, i64>,
    ) -> Result<()> {
        let mut written = self.written();
        let offsets = offsets();
        write_offset_checkpoint(file_system, &self.path, &offsets)?;
        *written = offsets;
        Ok(())
    }

    pub(super) fn lower(
        &self,
        file_system: &dyn FileSystem,
        topic_partitions: &[&TopicPartition],
        end_offset: i64,
    ) -> Result<()> {
        self.lower_each(file_system, topic_partitions.iter().map(|name| ((*name).clone(), end_offset)).collect())
    }

    /// Lowers the entries that are above these offsets, in one write.
    pub(super) fn lower_each(&self, file_system: &dyn FileSystem, mut lower: Vec<(TopicPartition, i64)>) -> Result<()> {
        let mut written = self.written();
        lower.retain(|(name, offset)| written.get(name).is_some_and(|claimed| claimed > offset));
        if !lower.is_empty() {
            // Memory changes only after the write has succeeded, so that the next attempt still sees what the file
            // claims.
            let lowered = written.clone().into_iter().chain(lower).collect();
            write_offset_checkpoint(file_system, &self.path, &lowered)?;
            *written = lowered;
        }
        Ok(())
    }
}
