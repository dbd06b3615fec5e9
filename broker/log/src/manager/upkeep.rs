//! The periodic passes over all logs: deletion, retention, flushes, idle files and checkpoints.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, atomic::Ordering};

use super::{LogManager, damaged::DamagedLog, log_dir::LogDir};
use crate::checkpoint::HIGH_WATERMARK_CHECKPOINT;
use crate::error::{LogError, Result};
use crate::files::write_atomically;
use crate::names::TopicPartition;
use crate::partition_log::PartitionLog;
use crate::truncated::{self, TruncatedRetention};

impl LogManager {
    /// How often the records of a log were synced to disk, and how long that took.
    pub fn flush_times(&self) -> &kedge_metrics::Timer {
        &self.cache.flush_times
    }

    /// Removes deleted partitions and segments whose delay is over. Returns how many directories and files wait still.
    pub fn deletion_pass(&self) -> Result<usize> {
        self.cache.remove_deleted()
    }

    /// Whether a [`LogManager::deletion_pass`] may find something to do. It does not block.
    pub fn awaits_deletion(&self) -> bool {
        !self.cache.deletions.is_empty()
    }

    /// The same for a [`LogManager::flush_pass`].
    pub fn awaits_flush(&self) -> bool {
        self.cache.awaits_flush.load(Ordering::Acquire)
    }

    /// Applies retention to every log (`log.retention.check.interval.ms`) and forgets expired producers. Returns segments deleted and the
    /// failures.
    pub fn retention_pass(&self) -> (usize, Vec<(TopicPartition, LogError)>) {
        let mut deleted = 0;
        let failures = self.for_each(
            |_| true,
            |log| {
                deleted += log.apply_retention()?;
                log.expire_producers();
                Ok(())
            },
        );
        (deleted, failures)
    }

    /// Deletes expired files of [`PartitionLog::truncate_and_save`]. Returns the directories in which that failed.
    pub fn truncated_records_pass(&self, retention: TruncatedRetention) -> Vec<(PathBuf, LogError)> {
        let now_ms = self.clock.now_ms();
        self.in_every_dir(|_, dir| truncated::apply_retention(self.file_system(), &dir.path, retention, now_ms))
    }

    /// Flushes the logs whose `flush.ms` is over or that sealed a segment since (`log.flush.scheduler.interval.ms`).
    pub fn flush_pass(&self) -> Vec<(TopicPartition, LogError)> {
        if !self.cache.awaits_flush.swap(false, Ordering::AcqRel) {
            return Vec::new();
        }
        let now_ms = self.clock.monotonic_now();
        // One that is not due yet, or fails, is looked at again.
        let is_due = |log: &PartitionLog| {
            log.flush_due_ms().inspect(|_| log.await_flush()).is_some_and(|due_ms| due_ms <= now_ms)
        };
        self.for_each(is_due, PartitionLog::flush)
    }

    /// Closes descriptors and frees index blocks that nobody used for `idle_file_ms`.
    /// Records are synced first, while the descriptor can still report a write-back error. Returns the failures.
    pub fn idle_pass(&self) -> Vec<(TopicPartition, LogError)> {
        let unused_since_ms = self.clock.monotonic_now() - self.idle_file_ms;
        let failures = self.for_each(PartitionLog::was_used, |log| log.release_if_idle(unused_since_ms));
        self.cache.close_unused_since(unused_since_ms);
        self.futures().values().for_each(|placed| placed.log.release_memory());
        failures
    }

    /// Number of descriptors the logs hold.
    pub fn open_files_count(&self) -> usize {
        self.cache.open_count()
    }

    fn for_each(
        &self,
        is_due: impl Fn(&PartitionLog) -> bool,
        mut act: impl FnMut(&PartitionLog) -> Result<()>,
    ) -> Vec<(TopicPartition, LogError)> {
        let mut failures = Vec::new();
        for placed in self.logs_where(is_due) {
            if let Err(error) = act(&placed.log) {
                // One that was deleted meanwhile, or has moved to another log directory, has no files left.
                let topic_partition = placed.log.topic_partition();
                let is_present = self.get(topic_partition).is_some_and(|log| Arc::ptr_eq(&log, &placed.log));
                failures.extend(is_present.then_some((topic_partition.clone(), error)));
            }
        }
        failures
    }

    /// Writes `replication-offset-checkpoint` of every online directory (every 5 s, and at stop). Returns the directories that did not
    /// take it; the others did.
    pub fn checkpoint_high_watermarks(&self) -> Vec<(PathBuf, LogError)> {
        self.in_every_dir(|index, dir| {
            let mut known = dir.high_watermarks.lock();
            let damaged = self.damaged_in(index);
            let text = self.look_in(index, |logs| known.update(logs.map(|(_, log)| log), &damaged));
            write_atomically(self.file_system(), &dir.path.join(HIGH_WATERMARK_CHECKPOINT), text.as_bytes())
        })
    }

    /// Writes `recovery-point-offset-checkpoint` of every online directory (`log.flush.offset.checkpoint.interval.ms`). Returns the
    /// directories that did not take it.
    pub fn checkpoint_recovery_points(&self) -> Vec<(PathBuf, LogError)> {
        self.in_every_dir(|index, dir| {
            let offsets =
                || self.offsets_in(index, |log| Some(log.recovery_point_to_checkpoint()), |log| log.recovery_point);
            dir.recovery_points.write(self.file_system(), offsets)
        })
    }

    /// Writes `log-start-offset-checkpoint` of every online directory. Returns the directories that did not take it.
    pub fn checkpoint_log_start_offsets(&self) -> Vec<(PathBuf, LogError)> {
        let offset = PartitionLog::log_start_offset_to_checkpoint;
        self.in_every_dir(|index, dir| {
            dir.log_start_offsets
                .write(self.file_system(), || self.offsets_in(index, offset, |log| log.log_start_offset))
        })
    }

    pub(super) fn checkpoint_cleaned_offsets(&self) -> Vec<(PathBuf, LogError)> {
        self.in_every_dir(|_, dir| dir.write_cleaned_offsets(self.file_system()))
    }

    pub(super) fn offsets_in(
        &self,
        dir: usize,
        offset: impl Fn(&PartitionLog) -> Option<i64>,
        offset_of_damaged: impl Fn(&DamagedLog) -> i64,
    ) -> BTreeMap<TopicPartition, i64> {
        let mut offsets: BTreeMap<TopicPartition, i64> =
            self.look_in(dir, |logs| logs.filter_map(|(key, log)| Some((key.clone(), offset(log)?))).collect());
        offsets.extend(self.damaged_in(dir).iter().map(|log| (log.topic_partition.clone(), offset_of_damaged(log))));
        offsets
    }

    /// Shows the logs of a directory, future ones too.
    fn look_in<T>(
        &self,
        dir: usize,
        look: impl FnOnce(&mut dyn Iterator<Item = (&TopicPartition, &Arc<PartitionLog>)>) -> T,
    ) -> T {
        let (logs, futures) = (self.logs.read(), self.futures.read());
        let logs = logs;
        let futures = futures;
        let inside = logs.iter().chain(futures.iter()).filter(|(_, placed)| placed.dir == dir);
        look(&mut inside.map(|(key, placed)| (key, &placed.log)))
    }

    /// Writes something into every online directory; one that fails does not keep it from the others.
    pub(super) fn in_every_dir(&self, write: impl Fn(usize, &LogDir) -> Result<()>) -> Vec<(PathBuf, LogError)> {
        let online = self.dirs.iter().enumerate().filter(|(_, dir)| dir.is_online());
        online.filter_map(|(index, dir)| Some((dir.path.clone(), write(index, dir).err()?))).collect()
    }
}
