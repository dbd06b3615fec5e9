//! A log that follows another one of the same partition: a replica on its way to another log directory.

use super::{PartitionLog, SliceCheck};
use crate::error::{LogError, Result};
use crate::leader_epochs::LeaderEpochCache;

impl PartitionLog {
    /// Cuts what `source` does not have (any more), then copies at most `max_bytes` of what it has beyond, or one batch. Returns how many
    /// bytes; 0 if there was nothing, or if `source` was cut meanwhile.
    pub fn follow(&self, source: &PartitionLog, max_bytes: usize) -> Result<usize> {
        self.set_config(source.config()?);
        let disruptions = source.disruptions();
        let epochs = source.epochs.read().cache.clone();
        self.cut_to(source, &epochs)?;
        let records = source.read(self.log_end_offset(), max_bytes, i64::MAX, true).and_then(|mut slice| {
            slice.check(SliceCheck::Everything)?;
            slice.read_bytes()
        });
        if source.disruptions() != disruptions {
            // Other records may lie there now.
            return Ok(0);
        }
        let records = records?;
        let appended = match self.append_as_follower(&records) {
            // The source starts inside a batch (DeleteRecords). This log, which is empty, has to start where that batch does.
            Err(LogError::UnexpectedAppendOffset { first_offset, log_end_offset, .. })
                if self.log_start_offset() == log_end_offset =>
            {
                self.truncate_fully_and_start_at(first_offset)?;
                self.append_as_follower(&records)?
            }
            appended => appended?,
        };
        self.take_epochs(epochs);
        self.set_high_watermark(source.high_watermark());
        let log_start_offset = source.log_start_offset().min(self.high_watermark());
        if log_start_offset > self.log_start_offset() {
            self.advance_log_start_offset(log_start_offset)?;
        }
        Ok(appended.map_or(0, |info| info.size_bytes))
    }

    fn cut_to(&self, source: &PartitionLog, epochs: &LeaderEpochCache) -> Result<()> {
        let (start_offset, end_offset) = (source.log_start_offset(), self.log_end_offset());
        if end_offset < start_offset {
            return self.truncate_fully_and_start_at(start_offset);
        }
        let from = start_offset.max(self.log_start_offset());
        let common_end = {
            let own = self.epochs.read();
            own.cache.common_end(epochs, from, end_offset.min(source.log_end_offset()))
        };
        if common_end >= end_offset {
            return Ok(());
        }
        match self.truncate_to(common_end) {
            // No scrub repairs this copy.
            Err(problem) if problem.is_damage() => {
                tracing::warn!(%problem, "the copy of a log in another log directory is damaged: starting it again");
                self.truncate_fully_and_start_at(start_offset)
            }
            truncated => truncated.map(drop),
        }
    }

    /// Batches alone do not tell where an epoch began: some may be compacted away.
    fn take_epochs(&self, mut epochs: LeaderEpochCache) {
        epochs.truncate_from_end(self.log_end_offset());
        let mut own = self.epochs.write();
        own.dirty |= own.cache != epochs;
        own.cache = epochs;
    }

    /// Whether this log can take the place of `source`, to which nothing is written meanwhile; it is as durable then. What it knows of
    /// leader epochs is all that `source` does.
    pub(crate) fn replaces(&self, source: &PartitionLog) -> Result<bool> {
        if self.log_end_offset() != source.log_end_offset() || source.is_recovering() {
            return Ok(false);
        }
        self.set_config(source.config()?);
        {
            let epochs = source.epochs.read().cache.clone();
            let mut own = self.epochs.write();
            (own.cache, own.dirty) = (epochs, true);
        }
        if self.recovery_point() < source.recovery_point() {
            self.flush()?;
        }
        self.write_leader_epochs()?;
        Ok(true)
    }

    /// Whether this log has all records of `other`, apart from those below its own log start offset. A leader epoch and
    /// an offset identify a record, so it is enough that the epochs agree up to the end of `other`.
    pub(crate) fn has_all_of(&self, other: &PartitionLog) -> bool {
        let epochs = other.epochs.read().cache.clone();
        let own = self.epochs.read();
        let (from, end_offset) = (self.log_start_offset().max(other.log_start_offset()), other.log_end_offset());
        end_offset <= self.log_end_offset() && own.cache.common_end(&epochs, from, end_offset) == end_offset
    }

    /// Ends a cleaning that is under way.
    pub(crate) fn disrupt(&self) {
        let _flush = self.flush_lock();
        self.disruptions.fetch_add(1, std::sync::atomic::Ordering::AcqRel);
    }
}
