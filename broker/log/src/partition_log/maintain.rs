//! Flushes a log, applies its retention, closes it, and deletes its files.
//!
//! # The recovery point
//!
//! [Recovery](super::load) trusts everything below the recovery point, so a flush raises that point last: after the
//! segments, the sealed segments' indexes, the producer snapshots, the leader epochs and the directory are durable. It
//! raises it only to the log end that it read *before* the syncs, because appends continue meanwhile. A failed sync
//! takes the log offline and is never repeated. The kernel may have dropped the pages that it could not write, and a
//! second sync would then succeed without them.
//!
//! # Retention
//!
//! Retention deletes only whole segments from the start of the log, and only below the high watermark
//! (`count_expired_segments`). It does nothing while the topic's configs are unknown, because the broker's defaults
//! could delete a compacted topic or one with a longer retention. It records the new log start offset before it removes
//! a file. A crash in between leaves segments below the start, which the next pass deletes. In the other order, they
//! would look [lost](super::file_markers).

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use kedge_config_schema::log_config::LogConfig;
use kedge_files::write_aside;
use kedge_protocol::{MonotonicTime, Uuid};
use parking_lot::MutexGuard;

use super::{Appender, OfflineCause, PartitionLog};
use crate::checkpoint::{
    LEADER_EPOCH_CHECKPOINT, PARTITION_METADATA, leader_epochs_text, read_partition_metadata, write_partition_metadata,
};
use crate::deletions::Deleted;
use crate::error::{LogError, Result};
use crate::names::FileKind;
use crate::segment::Segment;

/// The files of a segment. The `.log` file is first, because recovery discards the others without it.
pub(super) const SEGMENT_FILES: [FileKind; 4] =
    [FileKind::Log, FileKind::TransactionIndex, FileKind::OffsetIndex, FileKind::TimeIndex];

/// Producers' clocks may be ahead by this much before it is worth a warning.
const FUTURE_TIMESTAMP_MS: i64 = 3_600_000;

impl PartitionLog {
    /// Makes everything up to the present log end durable and moves the recovery point there.
    ///
    /// Appends go on meanwhile. A failed sync takes the log offline: the kernel may have dropped the data it could not write, so a
    /// second attempt that succeeds would prove nothing.
    pub fn flush(&self) -> Result<()> {
        let _flush = self.flush_lock();
        self.flush_locked()
    }

    /// [`PartitionLog::flush`] for a caller that holds the flush lock.
    pub(super) fn flush_locked(&self) -> Result<()> {
        self.check_online()?;
        let log_end_offset = self.log_end_offset();
        let synced = self.sync_segments(false).and_then(|()| self.sync_producer_snapshots());
        let flushed = synced.and_then(|()| self.write_leader_epochs()).and_then(|()| {
            if self.directory_dirty.swap(false, Ordering::AcqRel) { self.sync_directory() } else { Ok(()) }
        });
        if flushed.as_ref().is_err_and(LogError::is_out_of_descriptors) {
            // The sync was not attempted, so no page has been dropped, and the log can stay online.
            self.directory_dirty.store(true, Ordering::Release);
            return flushed;
        }
        self.or_offline(flushed)?;
        self.recovery_point.fetch_max(log_end_offset, Ordering::AcqRel);
        self.last_flush_ms.store(self.cache.clock().monotonic_now(), Ordering::Release);
        self.record_synced_segments()
    }

    /// Makes the records durable. This is cheaper than [`PartitionLog::flush`]: the recovery point stays, so recovery rebuilds the
    /// leader epochs. A failed sync takes the log offline.
    pub fn sync_records(&self) -> Result<()> {
        let _flush = self.flush_lock();
        self.sync_records_locked()
    }

    /// [`PartitionLog::sync_records`] for a caller that holds the flush lock.
    pub(super) fn sync_records_locked(&self) -> Result<()> {
        self.check_online()?;
        let is_directory_dirty = self.directory_dirty.swap(false, Ordering::AcqRel);
        let synced = if is_directory_dirty { self.sync_directory() } else { Ok(()) };
        match synced.and_then(|()| self.sync_segments(false)) {
            Err(error) if error.is_out_of_descriptors() => {
                self.directory_dirty.store(true, Ordering::Release);
                Err(error)
            }
            synced => self.or_offline(synced),
        }
    }

    /// Whether a power loss could remove records from this log.
    pub fn has_unsynced_records(&self) -> bool {
        self.peek_segments().iter().any(|segment| segment.has_unsynced_records())
    }

    /// Whether [`PartitionLog::release_if_idle`] may find something to do. It takes no lock.
    pub(crate) fn was_used(&self) -> bool {
        self.was_used.load(Ordering::Acquire)
    }

    /// Frees cached index blocks. If the active segment is open with unsynced writes, and was last used at or before
    /// `unused_since_ms`, this also syncs the records and closes the files.
    pub(crate) fn release_if_idle(&self, unused_since_ms: MonotonicTime) -> Result<()> {
        // A swap, so that the writes of an append that has set the flag are seen below.
        self.was_used.swap(false, Ordering::AcqRel);
        self.release_memory();
        let segments = self.peek_segments();
        let active = &segments.last().expect("a log has a segment").log;
        if active.is_idle_and_unsynced(unused_since_ms) {
            self.sync_records()?;
            self.release();
        } else if active.is_idle_and_unsynced(MonotonicTime::from_ms(i64::MAX)) {
            self.was_used.store(true, Ordering::Release);
        }
        Ok(())
    }

    /// When the next flush is due: at once if a segment has been sealed since the last one, and otherwise after
    /// `flush.ms`, if that is set.
    pub(crate) fn flush_due_ms(&self) -> Option<MonotonicTime> {
        let recovery_point = self.recovery_point();
        if self.log_end_offset() <= recovery_point {
            return None;
        }
        if self.active_segment().base_offset > recovery_point {
            return Some(MonotonicTime::LONG_AGO);
        }
        let flush_ms = self.config().ok()?.flush_ms;
        (flush_ms < i64::MAX).then(|| self.last_flush_ms.load(Ordering::Acquire) + flush_ms)
    }

    /// Has the next [`crate::LogManager::flush_pass`] look.
    pub(crate) fn await_flush(&self) {
        self.cache.awaits_flush.store(true, Ordering::Release);
    }

    /// Syncs every segment that has unsynced bytes; the active one's indexes only if `with_active_indexes`, since recovery makes
    /// them anew.
    pub(super) fn sync_segments(&self, with_active_indexes: bool) -> Result<()> {
        // A roll during the sync keeps its marker.
        let covered = self.roll_markers().clone();
        let segments = self.segments();
        let has_unsynced_records = segments.iter().any(|segment| segment.has_unsynced_records());
        let began = self.cache.clock().monotonic_now();
        for (index, segment) in segments.iter().enumerate() {
            segment.sync(with_active_indexes || index + 1 < segments.len())?;
        }
        if has_unsynced_records {
            let elapsed_ms = self.cache.clock().monotonic_now() - began;
            self.cache.flush_times.record(std::time::Duration::from_millis(elapsed_ms.unsigned_abs()));
        }
        self.remove_roll_markers(|marker| covered.contains(marker))
    }

    /// Syncs the snapshots that the recovery point is about to pass, as Kafka does after a roll. Without them, recovery would need the
    /// earlier segments, and damage there would suspend it.
    fn sync_producer_snapshots(&self) -> Result<()> {
        let recovery_point = self.recovery_point();
        for segment in self.segments().iter().rev().take_while(|segment| segment.base_offset >= recovery_point) {
            let path = self.directory.join(&FileKind::ProducerSnapshot.file_name(segment.base_offset));
            match self.cache.file_system().open(&path, false) {
                // A new log has none, and a suspended recovery writes none.
                Err(error) if error.kind() == std::io::ErrorKind::NotFound => {}
                opened => opened.and_then(|file| file.sync()).map_err(LogError::storage("sync", &path))?,
            }
        }
        Ok(())
    }

    pub(super) fn sync_directory(&self) -> Result<()> {
        let directory = self.directory();
        self.cache.file_system().sync_dir(&directory).map_err(LogError::storage("sync", &directory))
    }

    /// Deletes the segments that retention no longer protects: by time, by size (both only if `cleanup.policy` holds `delete`), and
    /// those wholly below the log start. Never past the high watermark, and none while the configs are unknown. Returns how many.
    pub fn apply_retention(&self) -> Result<usize> {
        let Ok(config) = self.config() else { return Ok(0) };
        let now_ms = self.cache.clock().now_ms();
        // A flush syncs every segment that it has seen, so none may be deleted meanwhile. The flush lock is always
        // taken before the append lock.
        let _flush = self.flush_lock();
        let mut appender = self.appender();
        self.check_online()?;
        let segments = self.segments();
        let expired = self.count_expired_segments(&segments, &config, now_ms)?;
        if expired == 0 {
            return Ok(0);
        }
        if expired == segments.len() {
            // Everything goes, so the log needs a new, empty segment first.
            self.roll_to(&mut appender, self.log_end_offset())?;
        }
        let segments = self.segments();
        let (gone, kept) = segments.split_at(expired);
        self.move_log_start(&mut appender, kept[0].base_offset)?;
        self.replace_segments(kept.to_vec());
        // Should one of the renames fail, its files are found again at the next start, below the log start.
        for segment in gone {
            tracing::info!("deleting {} due to retention", segment.log.path().display());
            self.remove_segment_files(segment, &mut appender.snapshots, config.file_delete_delay_ms)?;
            // This lets a waiting append run, so that it waits for one segment and not for thousands. The flush lock
            // keeps truncations out.
            MutexGuard::bump(&mut appender);
        }
        Ok(expired)
    }

    /// How many of the oldest segments retention deletes.
    ///
    /// A segment expires if it lies below the log start offset, if the log has `retention.bytes` without it, or if its
    /// newest record is older than `retention.ms`. The count ends at the first segment that stays, so that no gap
    /// arises. It also ends at the first one with a record that is not committed. A follower may still have to fetch
    /// that, and the log start offset must not pass the high watermark.
    fn count_expired_segments(&self, segments: &[Arc<Segment>], config: &LogConfig, now_ms: i64) -> Result<usize> {
        let high_watermark = self.high_watermark();
        let log_start_offset = self.log_start_offset();
        let mut excess_bytes = i128::from(self.size_bytes()) - i128::from(config.retention_bytes);
        let mut expired = 0;
        for (index, segment) in segments.iter().enumerate() {
            let next = segments.get(index + 1);
            let end_offset = next.map_or_else(|| self.log_end_offset(), |next| next.base_offset);
            let is_empty_active = next.is_none() && segment.size_bytes() == 0;
            if is_empty_active || end_offset > high_watermark {
                break;
            }
            let by_start = next.is_some_and(|next| next.base_offset <= log_start_offset);
            let by_size = config.cleanup_delete
                && config.retention_bytes >= 0
                && excess_bytes >= i128::from(segment.size_bytes());
            if !(by_start || by_size) {
                if !config.cleanup_delete || config.retention_ms < 0 {
                    break;
                }
                match segment.retention_timestamp(&self.cache) {
                    Ok(timestamp_ms) if now_ms - timestamp_ms > config.retention_ms => {}
                    Ok(timestamp_ms) if timestamp_ms - now_ms > FUTURE_TIMESTAMP_MS => {
                        tracing::warn!(
                            "{} has the timestamp {timestamp_ms}, which lies in the future. Until then, retention.ms deletes neither \
                             this segment nor a later one. Check that the producers' timestamps are in milliseconds",
                            segment.log.path().display()
                        );
                        break;
                    }
                    Ok(_) => break,
                    // The segments before a damaged one still go. The next pass reports the damage.
                    Err(error) if error.corrupt_segment().is_some() && expired > 0 => break,
                    Err(error) => return Err(error),
                }
            }
            excess_bytes -= i128::from(segment.size_bytes());
            expired = index + 1;
        }
        Ok(expired)
    }

    /// Moves the log start up to `log_start_offset` (DeleteRecords, a follower after its leader, a metadata snapshot). Segments below
    /// it go with the next [`PartitionLog::apply_retention`]. [`LogError::OffsetOutOfRange`] above the high watermark.
    pub fn advance_log_start_offset(&self, log_start_offset: i64) -> Result<()> {
        let mut appender = self.appender();
        if log_start_offset > self.high_watermark() {
            return Err(LogError::OffsetOutOfRange {
                requested_offset: log_start_offset,
                log_start_offset: self.log_start_offset(),
                log_end_offset: self.high_watermark(),
            });
        }
        self.move_log_start(&mut appender, log_start_offset)
    }

    pub(super) fn move_log_start(&self, appender: &mut Appender, log_start_offset: i64) -> Result<()> {
        if log_start_offset <= self.log_start_offset() {
            return Ok(());
        }
        self.record_start(appender, log_start_offset.max(self.peek_segments()[0].base_offset))?;
        self.log_start_offset.store(log_start_offset, Ordering::Release);
        let mut epochs = self.epochs.write();
        epochs.dirty |= epochs.cache.truncate_from_start(log_start_offset);
        drop(epochs);
        appender.producers.truncate_from_start(log_start_offset);
        self.publish_unstable_offset(&appender.producers);
        Ok(())
    }

    /// Takes the log offline if `result` is an error. After a change that has stopped half-way, memory and disk differ,
    /// so no append may follow.
    pub(super) fn or_offline<T>(&self, result: Result<T>) -> Result<T> {
        if let Err(error) = &result {
            self.offline.get_or_init(|| match error {
                _ if error.is_out_of_descriptors() => OfflineCause::OutOfDescriptors,
                LogError::Storage { path, .. } if error.is_missing_file() => OfflineCause::MissingFile(path.clone()),
                _ if error.is_damage() => OfflineCause::Damage(error.to_string()),
                _ => OfflineCause::Disk,
            });
        }
        result
    }

    /// Writes the topic id into `partition.metadata`, or checks it. [`LogError::InconsistentTopicId`] if another one is there.
    pub fn set_topic_id(&self, expected: Uuid) -> Result<()> {
        let mut topic_id = self.topic_id.write();
        match *topic_id {
            Some(stored) if stored == expected => Ok(()),
            Some(stored) => Err(LogError::InconsistentTopicId { path: self.directory(), stored, expected }),
            None => {
                let path = self.directory.join(PARTITION_METADATA);
                // It may have been written together with those of many others.
                if read_partition_metadata(self.cache.file_system(), &path)? != Some(expected) {
                    write_partition_metadata(self.cache.file_system(), &path, expected)?;
                }
                *topic_id = Some(expected);
                Ok(())
            }
        }
    }

    /// Leaves the log as a clean Kafka broker does: everything synced, indexes complete, producers' snapshot at the log end. The
    /// caller then writes the checkpoints and, last, the clean-shutdown marker.
    pub fn close(&self) -> Result<()> {
        self.check_online()?;
        {
            let mut appender = self.appender();
            self.remove_outdated_snapshots(&mut appender)?;
            self.active_segment().seal()?;
            let log_end_offset = self.log_end_offset();
            if log_end_offset > 0 {
                self.write_producer_snapshot(&mut appender, log_end_offset, true)?;
            }
            // The checkpoint is written even if it is empty, because other programs may expect the file.
            self.epochs.write().dirty = true;
        }
        self.sync_segments(true)?;
        self.flush()?;
        self.remove_epoch_markers(&mut self.appender())?;
        self.record_closed_segments()?;
        self.release();
        Ok(())
    }

    /// Writes what [`PartitionLog::close`] writes, but waits for nothing; a log that has not changed is not touched. Returns the file
    /// of leader epochs, if that is to be put in place once the volume is durable.
    pub(crate) fn write_out(&self) -> Result<Option<PathBuf>> {
        self.check_online()?;
        let _flush = self.flush_lock();
        let mut appender = self.appender();
        self.remove_outdated_snapshots(&mut appender)?;
        self.segments().iter().filter(|segment| segment.has_changed()).try_for_each(|segment| segment.seal())?;
        self.release();
        let log_end_offset = self.log_end_offset();
        if log_end_offset > 0 && !appender.snapshots.contains(&log_end_offset) {
            self.write_producer_snapshot(&mut appender, log_end_offset, false)?;
        }
        let epochs = self.epochs.read();
        if !epochs.dirty {
            return Ok(None);
        }
        let path = self.directory.join(LEADER_EPOCH_CHECKPOINT);
        write_aside(self.cache.file_system(), &path, leader_epochs_text(epochs.cache.entries()).as_bytes())?;
        Ok(Some(path))
    }

    /// All that [`PartitionLog::write_out`] wrote is durable, and nothing was appended since.
    pub(crate) fn written_out(&self) {
        self.recovery_point.fetch_max(self.log_end_offset(), Ordering::AcqRel);
        if let Err(problem) =
            self.remove_roll_markers(|_| true).and_then(|()| self.remove_epoch_markers(&mut self.appender()))
        {
            tracing::warn!("{problem}; the file will be removed later");
        }
        if let Err(problem) = self.record_closed_segments() {
            tracing::warn!("{problem}; the next start records this segment");
        }
    }

    /// Gives the partition's descriptors and cached index blocks back; the next use opens them again.
    pub fn release(&self) {
        self.peek_segments().iter().for_each(|segment| segment.release());
    }

    /// Frees cached index blocks.
    pub(crate) fn release_memory(&self) {
        self.peek_segments().iter().for_each(|segment| segment.release_memory());
    }

    /// Renames the partition's directory (deletion, stray). Open slices stay readable.
    pub(crate) fn move_to(&self, path: PathBuf) -> Result<()> {
        let _flush = self.flush_lock();
        let _appender = self.appender();
        self.disruptions.fetch_add(1, Ordering::AcqRel);
        self.directory.rename(self.cache.file_system(), path)
    }

    /// Renames a segment's files to `.deleted` and has them removed after `delay_ms`; with 0 they go at once. Readers that hold a
    /// descriptor keep it, and the others cannot open a later segment of the same name.
    pub(super) fn remove_segment_files(
        &self,
        segment: &Segment,
        snapshots: &mut BTreeSet<i64>,
        delay_ms: i64,
    ) -> Result<()> {
        self.forget_segment(segment)?;
        snapshots.remove(&segment.base_offset);
        segment.retire();
        segment.release_memory();
        self.set_aside(segment.base_offset, &SEGMENT_FILES, delay_ms)?;
        self.remove_roll_markers_of(segment)?;
        self.remove_damage_marker(segment)?;
        self.set_aside(segment.base_offset, &[FileKind::ProducerSnapshot], delay_ms)
    }

    /// Renames files to `.deleted` and has them removed after `delay_ms`; with 0 they go at once.
    pub(super) fn set_aside(&self, base_offset: i64, kinds: &[FileKind], delay_ms: i64) -> Result<()> {
        for kind in kinds {
            let name = kind.file_name(base_offset);
            let path = self.directory.join(&name);
            if !self.cache.file_system().exists(&path)? {
                continue;
            }
            if delay_ms == 0 {
                self.remove_if_there(&path)?;
                continue;
            }
            let deleted = name + ".deleted";
            let renamed = self.cache.file_system().rename(&path, &self.directory.join(&deleted));
            renamed.map_err(LogError::storage("rename", &path))?;
            let due_ms = self.cache.clock().monotonic_now() + delay_ms;
            self.cache.deletions.add(due_ms, Deleted::File(self.directory.clone(), deleted));
        }
        self.directory_dirty.store(true, Ordering::Release);
        Ok(())
    }

    pub(super) fn remove_if_there(&self, path: &std::path::Path) -> Result<()> {
        match self.cache.file_system().remove_file(path) {
            Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(LogError::storage("remove", path)(error)),
            _ => Ok(()),
        }
    }
}
