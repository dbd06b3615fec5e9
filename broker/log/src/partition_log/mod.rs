//! The log of one partition: segments, offsets, leader epochs and producers.
//!
//! Appends, rolls and truncations hold one lock; readers never wait for it. The list of segments is an immutable snapshot behind an
//! `Arc`; log end offset, high watermark, log start offset and recovery point are atomics that only their owners move.

mod append;
mod clean;
mod completeness;
mod copy;
mod epoch_markers;
mod file_markers;
mod load;
mod lone_commit;
mod maintain;
mod producers;
mod read;
mod read_committed;
mod recent;
mod replace;
mod rewrite;
mod roll_markers;
mod scrub;
mod sealed;
mod suspended_recovery;
mod truncate;

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};

use kedge_protocol::{AtomicMonotonicTime, Uuid};
use parking_lot::{Mutex, MutexGuard, RwLock};

pub use append::{AppendOptions, CheckedBatch, LogAppendInfo};
pub use completeness::Completeness;
pub use load::{LoadReport, OpenLog, RecoveryPointLowered};
pub use read::{FetchSlice, SliceCheck, SliceFile, TimestampedOffset};
pub(crate) use rewrite::Rewrite;
pub use rewrite::{RepairScope, VerifiedBatches};
pub use scrub::{Findings, LogScrub};

use crate::LogConfig;
use crate::checkpoint::{LEADER_EPOCH_CHECKPOINT, write_leader_epochs};
use crate::disk_watch::DiskWatch;
use crate::error::{LogError, Result};
use crate::files::{DirPath, FileCache};
use crate::leader_epochs::{EpochEndOffset, LeaderEpochCache};
use crate::names::TopicPartition;
use crate::producer_state::{ProducerEntry, ProducerState, transaction_marker};
use crate::reserve::{Reserve, Writer};
use crate::segment::Segment;
use crate::topic_config::TopicConfig;
use crate::verifications::{Guard, Verifications};

/// A partition's log. All methods take `&self` and may be called from any thread; they block on the disk.
pub struct PartitionLog {
    topic_partition: TopicPartition,
    directory: Arc<DirPath>,
    cache: Arc<FileCache>,
    config: RwLock<TopicConfig>,
    /// Mirrors `config`, so that the cleaner finds its logs among many without locking each one.
    is_compacted: AtomicBool,
    topic_id: RwLock<Option<Uuid>>,
    producer_expiration_ms: i64,
    recovery_point_lowered: Option<RecoveryPointLowered>,
    disk: Arc<DiskWatch>,
    reserve: Option<Arc<Reserve>>,
    /// Whose part of the reserve a follower's append may use.
    follower: Writer,
    /// Never empty, ordered by base offset; the last one is active.
    segments: RwLock<Arc<Vec<Arc<Segment>>>>,
    log_start_offset: AtomicI64,
    /// What the checkpoint said when the log was opened. With tiered storage, that is below the first segment.
    checkpointed_log_start_offset: i64,
    log_end_offset: AtomicI64,
    high_watermark: AtomicI64,
    recovery_point: AtomicI64,
    recovery_point_at_start: i64,
    /// The segments whose transaction indexes damage kept the start from rebuilding. See [`suspended_recovery`].
    lost_transaction_indexes: BTreeSet<i64>,
    /// The base offset of the segment at which recovery is [suspended](suspended_recovery).
    recovering_from: AtomicI64,
    /// `i64::MAX` when no transaction is open.
    first_unstable_offset: AtomicI64,
    /// See [`PartitionLog::oldest_transaction_ms`]; −1 for none.
    oldest_transaction_ms: AtomicI64,
    last_flush_ms: AtomicMonotonicTime,
    /// The segments were used since the last idle pass, or that pass left a file with unsynced writes open.
    was_used: AtomicBool,
    /// Never held during a file operation.
    completeness: Mutex<Completeness>,
    file_markers: file_markers::FileMarkers,
    /// Its lock is held while its file changes, and is taken last.
    lone_commit: Mutex<Option<lone_commit::LoneCommit>>,
    recent: Mutex<recent::RecentAppends>,
    sealed: Mutex<sealed::SealedSummary>,
    scrubbed_at_ms: AtomicI64,
    /// Set when a change has stopped half-way, so that memory and disk no longer match.
    offline: OnceLock<OfflineCause>,
    /// Truncations and moves of the directory so far: a cleaning that began before one is void. Rises under the flush lock.
    disruptions: AtomicU64,
    /// Files were created, renamed or removed since the directory was synced.
    directory_dirty: AtomicBool,
    /// The markers in the directory. Never held during a file operation.
    roll_markers: Mutex<BTreeSet<roll_markers::RollMarker>>,
    /// Never held during a file operation.
    epochs: RwLock<LeaderEpochs>,
    /// Held to write their file.
    epochs_file: Mutex<()>,
    appender: Mutex<Appender>,
    /// Held by whoever syncs, renames or removes the files of sealed segments; always taken before the append lock.
    flush: Mutex<()>,
}

struct LeaderEpochs {
    cache: LeaderEpochCache,
    /// The file does not hold the cache yet. It is written before the recovery point moves; what a crash takes is rebuilt.
    dirty: bool,
}

/// What only the holder of the append lock may touch.
struct Appender {
    producers: ProducerState,
    verifications: Verifications,
    /// None for a log that has no use for them.
    epoch_markers: Option<BTreeSet<epoch_markers::EpochMarker>>,
    /// Offsets of the `.snapshot` files.
    snapshots: BTreeSet<i64>,
    /// The offsets of the snapshots in the last segment that the start did not need or did not trust. They are removed
    /// at the next roll or at the shutdown, because thousands of logs that removed them at the start would wait for the
    /// file system's journal. Until then, only a recovery of the same segment meets them, and it ignores them too.
    outdated_snapshots: BTreeSet<i64>,
}

/// What has stopped a change half-way.
enum OfflineCause {
    /// A write or a sync failed, so nobody knows what is on disk.
    Disk,
    /// What is on disk is good, and the log can be opened again.
    OutOfDescriptors,
    /// Somebody has removed one of its files. The disk and its other logs are not affected.
    MissingFile(PathBuf),
    /// A file has the wrong content. The disk and its other logs are not affected.
    Damage(String),
}

impl PartitionLog {
    /// Topic and partition.
    pub fn topic_partition(&self) -> &TopicPartition {
        &self.topic_partition
    }

    /// Where the partition lives now.
    pub fn directory(&self) -> PathBuf {
        self.directory.get()
    }

    /// The watch of its log directory.
    pub fn disk(&self) -> &Arc<DiskWatch> {
        &self.disk
    }

    /// The topic id in `partition.metadata`.
    pub fn topic_id(&self) -> Option<Uuid> {
        *self.topic_id.read()
    }

    /// The topic configs in force, or [`LogError::ConfigUnknown`]. Appends, retention and compaction all get them here.
    pub fn config(&self) -> Result<Arc<LogConfig>> {
        match &*self.config.read() {
            TopicConfig::Known(config) => Ok(config.clone()),
            TopicConfig::Unknown => Err(LogError::ConfigUnknown { partition: self.topic_partition.to_string() }),
        }
    }

    fn has_config(&self) -> bool {
        matches!(*self.config.read(), TopicConfig::Known(_))
    }

    /// Puts topic configs in force. They must belong to the topic id of this log.
    pub fn set_config(&self, config: impl Into<Arc<LogConfig>>) {
        if !self.has_config() {
            self.drop_epochs_without_records();
        }
        self.replace_config(TopicConfig::Known(config.into()));
        self.await_flush();
    }

    /// The log of a tiered topic needs them for its remote segments. It never gets configs, so this waits until a log does.
    fn drop_epochs_without_records(&self) {
        let mut epochs = self.epochs.write();
        // In this order, an empty log keeps no epoch that the next start would drop.
        epochs.dirty |= epochs.cache.truncate_from_start(self.log_start_offset());
        epochs.dirty |= epochs.cache.truncate_from_end(self.log_end_offset());
    }

    /// Marks the topic configs as unknown, for a log whose configs are not being kept up to date.
    pub fn forget_config(&self) {
        self.replace_config(TopicConfig::Unknown);
    }

    fn replace_config(&self, new: TopicConfig) {
        let mut config = self.config.write();
        self.is_compacted.store(matches!(&new, TopicConfig::Known(new) if new.cleanup_compact), Ordering::Release);
        *config = new;
    }

    /// Whether the topic configs are known, and `cleanup.policy` includes `compact`.
    pub(crate) fn is_compacted(&self) -> bool {
        self.is_compacted.load(Ordering::Acquire)
    }

    /// First offset there is. Only DeleteRecords, retention and truncation to a later start move it.
    pub fn log_start_offset(&self) -> i64 {
        self.log_start_offset.load(Ordering::Acquire)
    }

    /// Offset of the next record.
    pub fn log_end_offset(&self) -> i64 {
        self.log_end_offset.load(Ordering::Acquire)
    }

    /// Offset after the last record that is on every in-sync replica.
    pub fn high_watermark(&self) -> i64 {
        self.high_watermark.load(Ordering::Acquire)
    }

    /// Up to where a read_committed reader may read: the high watermark, or where the first undecided transaction starts, or what is
    /// left of it.
    pub fn last_stable_offset(&self) -> i64 {
        let first_unstable_offset = || self.first_unstable_offset.load(Ordering::Acquire).max(self.log_start_offset());
        self.high_watermark().min(first_unstable_offset())
    }

    /// Offset up to which everything is durable.
    pub fn recovery_point(&self) -> i64 {
        self.recovery_point.load(Ordering::Acquire)
    }

    /// The entry for `log-start-offset-checkpoint`, if the log needs one. A log without configs may be tiered, and keeps its entry.
    pub(crate) fn log_start_offset_to_checkpoint(&self) -> Option<i64> {
        let log_start_offset = self.log_start_offset();
        let offset = match log_start_offset > self.segments()[0].base_offset {
            true => log_start_offset,
            false if !self.has_config() => self.checkpointed_log_start_offset.min(log_start_offset),
            false => 0,
        };
        (offset > 0).then_some(offset)
    }

    /// Whether a change has stopped half-way; every append and flush is refused then.
    pub fn is_offline(&self) -> bool {
        self.offline.get().is_some()
    }

    /// Whether a truncation has stopped half-way for lack of file descriptors. Everything but reading is refused until
    /// [`crate::LogManager::create_partition`] has opened the log again.
    pub fn is_cut_short(&self) -> bool {
        matches!(self.offline.get(), Some(OfflineCause::OutOfDescriptors))
    }

    /// Moves the high watermark up to `high_watermark`, at most to the log end. It never moves back here (only truncation does
    /// that). Returns the new value if it moved.
    pub fn set_high_watermark(&self, high_watermark: i64) -> Option<i64> {
        let target = high_watermark.min(self.log_end_offset());
        let before = self.high_watermark.fetch_max(target, Ordering::AcqRel);
        if before >= target {
            return None;
        }
        if self.first_unstable_offset.load(Ordering::Acquire) != i64::MAX {
            let mut appender = self.appender();
            appender.producers.on_high_watermark(target);
            self.publish_unstable_offset(&appender.producers);
        }
        Some(target)
    }

    /// Bytes of all segments.
    pub fn size_bytes(&self) -> u64 {
        self.peek_segments().iter().map(|segment| segment.size_bytes()).sum()
    }

    /// The number of segments.
    pub fn segments_count(&self) -> usize {
        self.peek_segments().len()
    }

    /// Base offsets of the segments, oldest first.
    pub fn segment_base_offsets(&self) -> Vec<i64> {
        self.peek_segments().iter().map(|segment| segment.base_offset).collect()
    }

    /// The newest leader epoch that wrote to this log.
    pub fn latest_leader_epoch(&self) -> Option<i32> {
        self.epochs.read().cache.latest()
    }

    /// All leader epochs with their start offsets.
    pub fn leader_epochs(&self) -> Vec<(i32, i64)> {
        self.epochs.read().cache.entries().to_vec()
    }

    /// Where `leader_epoch` ended (OffsetForLeaderEpoch, truncation).
    pub fn end_offset_for(&self, leader_epoch: i32) -> EpochEndOffset {
        let epochs = self.epochs.read();
        epochs.cache.end_offset_for(leader_epoch, self.log_end_offset())
    }

    /// The leader epoch of the record at `record_offset`.
    pub fn leader_epoch_of(&self, record_offset: i64) -> Option<i32> {
        self.epochs.read().cache.epoch_of(record_offset)
    }

    /// Notes that records from the log end on are of `leader_epoch` (a new leader does it before its first append).
    pub fn assign_leader_epoch(&self, leader_epoch: i32) {
        let _appender = self.appender();
        self.note_leader_epoch(leader_epoch, self.log_end_offset());
    }

    /// The timestamp of the last batch of the open transaction that began first. Takes no lock, so a disk that hangs cannot block it.
    pub fn oldest_transaction_ms(&self) -> Option<i64> {
        Some(self.oldest_transaction_ms.load(Ordering::Relaxed)).filter(|timestamp_ms| *timestamp_ms > 0)
    }

    /// Producers known to this log (DescribeProducers).
    pub fn producers(&self) -> Vec<(i64, ProducerEntry)> {
        let appender = self.appender();
        appender.producers.producers().iter().map(|(producer_id, entry)| (*producer_id, entry.clone())).collect()
    }

    /// Whether the log checks this producer's sequences. It accepts any sequence from an unknown one.
    pub fn knows_producer(&self, producer_id: i64) -> bool {
        self.appender().producers.producers().contains_key(&producer_id)
    }

    /// The [`Guard`] for a transactional batch that begins with `sequence`, to be passed to
    /// [`PartitionLog::append_checked`]. With `starts_at_zero`, a producer that the log does not know must begin with sequence 0.
    pub fn guard(&self, (producer_id, producer_epoch): (i64, i16), sequence: i32, starts_at_zero: bool) -> Guard {
        let mut appender = self.appender();
        if appender.producers.is_open_in(producer_id, producer_epoch) {
            return Guard::Open;
        }
        let is_unknown = !appender.producers.producers().contains_key(&producer_id);
        let sequence = if starts_at_zero && is_unknown { sequence.min(0) } else { sequence };
        appender.verifications.begin(producer_id, producer_epoch, sequence, self.cache.clock().now_ms())
    }

    fn appender(&self) -> MutexGuard<'_, Appender> {
        self.appender.lock()
    }

    fn segments(&self) -> Arc<Vec<Arc<Segment>>> {
        self.was_used.store(true, Ordering::Release);
        self.peek_segments()
    }

    /// The segments, for a caller that opens no file and reads no index.
    fn peek_segments(&self) -> Arc<Vec<Arc<Segment>>> {
        self.segments.read().clone()
    }

    fn active_segment(&self) -> Arc<Segment> {
        self.segments().last().expect("a log has a segment").clone()
    }

    fn replace_segments(&self, segments: Vec<Arc<Segment>>) {
        assert!(!segments.is_empty(), "a log has a segment");
        *self.segments.write() = Arc::new(segments);
    }

    fn flush_lock(&self) -> MutexGuard<'_, ()> {
        self.flush.lock()
    }

    fn check_online(&self) -> Result<()> {
        let Some(cause) = self.offline.get() else { return Ok(()) };
        let path = self.directory();
        Err(match cause {
            OfflineCause::Disk => LogError::Offline { path },
            OfflineCause::OutOfDescriptors => {
                LogError::storage("finish truncating", &path)(rustix::io::Errno::MFILE.into())
            }
            OfflineCause::MissingFile(file) => LogError::storage("use", file)(std::io::ErrorKind::NotFound.into()),
            OfflineCause::Damage(problem) => LogError::Damaged { path, problem: problem.clone() },
        })
    }

    /// [`LogError::DiskFull`] if the disk has no room for this write.
    fn check_space(&self, writer: Writer, size_bytes: usize) -> Result<()> {
        let Some(reserve) = &self.reserve else { return Ok(()) };
        reserve.admit(self.cache.file_system(), self.cache.clock().monotonic_now(), writer, size_bytes)
    }

    fn note_leader_epoch(&self, leader_epoch: i32, start_offset: i64) {
        if leader_epoch < 0 {
            return;
        }
        {
            let epochs = self.epochs.read();
            if epochs.cache.latest() == Some(leader_epoch) {
                return;
            }
        }
        let mut epochs = self.epochs.write();
        epochs.dirty |= epochs.cache.assign(leader_epoch, start_offset);
    }

    /// Messages in an old format have no leader epoch, so the last known one would seem to continue. Without any epoch,
    /// a follower truncates to its high watermark.
    fn forget_leader_epochs(&self) {
        let mut epochs = self.epochs.write();
        epochs.dirty |= epochs.cache.latest().is_some();
        epochs.cache.clear();
    }

    fn write_leader_epochs(&self) -> Result<()> {
        let _file = self.epochs_file.lock();
        let mut epochs = self.epochs.write();
        if !std::mem::take(&mut epochs.dirty) {
            return Ok(());
        }
        let entries = epochs.cache.entries().to_vec();
        drop(epochs);
        let path = self.directory.join(LEADER_EPOCH_CHECKPOINT);
        write_leader_epochs(self.cache.file_system(), &path, &entries).inspect_err(|_| self.epochs.write().dirty = true)
    }

    fn publish_unstable_offset(&self, producers: &ProducerState) {
        // This keeps read_committed consumers and the cleaner away from transaction indexes that are not complete.
        let offset = if self.is_recovering() { 0 } else { producers.first_unstable_offset().unwrap_or(i64::MAX) };
        self.first_unstable_offset.store(offset, Ordering::Release);
        self.oldest_transaction_ms.store(producers.oldest_transaction_ms().unwrap_or(-1), Ordering::Relaxed);
    }
}

#[cfg(test)]
mod tests;
