//! A recovery that has met damage among committed records, and waits for their repair (`docs/decisions/durability.md#damage-that-recovery-finds`).
//!
//! The log keeps the records after the damage. Its producer state and transaction indexes lack the damaged batches, so it accepts no
//! append, has no stable offsets and writes no producer snapshot until [`PartitionLog::finish_recovery`] has computed them again.
//!
//! Each of those restrictions prevents a wrong answer. The damaged batch may be an abort marker, without which a
//! consumer would get aborted records. It may be a producer's last batch, whose retry would be stored twice. And a
//! snapshot that was written without it would keep the error after the repair.
//!
//! The empty file `<base offset>.recovering.deleted` makes the next start recover from the same segment. It is synced
//! before the log is used, and removed only after the new transaction indexes and snapshots are synced. A crash between
//! the repair and that point would otherwise leave an intact log with wrong indexes, and nothing to show it.
//!
//! If the producer snapshot of that offset is lost, recovery also waits for the earlier records from which it is rebuilt. It never gives
//! those up, because that could remove most of the log.
//!
//! It waits in the same way if an earlier segment has lost its transaction index, and damage keeps that from being rebuilt. That index
//! also tells which records of the segments before it were aborted. Each start finds the same mismatch with the segment's marker, until
//! the repair of that segment or the end of the recovery has written the index again.

use std::path::PathBuf;
use std::sync::atomic::Ordering;

use super::append::write_snapshot;
use super::{Completeness, PartitionLog, transaction_marker};
use crate::damage::Damage;
use crate::error::{LogError, Result};
use crate::names::{FileKind, SegmentMarker};
use crate::producer_state::ProducerState;

pub(super) const MARKER: SegmentMarker = SegmentMarker(kedge_files::names::RECOVERY_MARKER);
/// The value of `PartitionLog::recovering_from` for a log that is recovered.
pub(super) const NOT_RECOVERING: i64 = i64::MAX;

impl PartitionLog {
    /// Whether recovery waits for a repair. The replica can neither lead nor follow meanwhile.
    pub fn is_recovering(&self) -> bool {
        self.recovering_from() != NOT_RECOVERING
    }

    fn recovering_from(&self) -> i64 {
        self.recovering_from.load(Ordering::Acquire)
    }

    /// The entry for `recovery-point-offset-checkpoint`. It makes Apache Kafka repeat a suspended recovery too.
    pub(crate) fn recovery_point_to_checkpoint(&self) -> i64 {
        self.recovery_point().min(self.recovering_from())
    }

    /// Whether recovery waits for the repair of this damage, and may truncate the log there instead.
    pub fn recovery_may_give_up(&self, damage: &Damage) -> bool {
        damage.segment_base_offset >= self.recovering_from()
    }

    /// Whether the repair of this segment has to compute its transaction index from the records alone.
    pub(super) fn lacks_transaction_index(&self, base_offset: i64) -> bool {
        self.is_recovering() && self.lost_transaction_indexes.contains(&base_offset)
    }

    /// Gives up the records from a damaged part on. With `saves`, they are saved, and their files are returned.
    pub fn truncate_at_damage(&self, damage: &Damage, saves: bool) -> Result<Vec<PathBuf>> {
        let log_start_offset = self.log_start_offset();
        let end_offset = damage.offsets.start;
        if end_offset < self.high_watermark() {
            self.lower_completeness(Completeness::Lost)?;
        }
        let delete = || self.truncate_to(end_offset).map(|_| Vec::new());
        let saved_in = match if saves { self.truncate_and_save(end_offset) } else { delete() } {
            // The records were not synced before the crash, so any power loss could have taken them. A full disk must
            // not keep the replica from starting then.
            Err(LogError::NotSaved(cause)) if cause.is_disk_full() && end_offset >= self.recovery_point_at_start => {
                delete()?
            }
            truncated => truncated?,
        };
        if self.log_end_offset() < log_start_offset {
            self.truncate_fully_and_start_at(log_start_offset)?;
        }
        Ok(saved_in)
    }

    /// Completes a suspended recovery, unless it still has to wait. After an error, it can be tried again.
    pub fn finish_recovery(&self) -> Result<()> {
        if !self.is_recovering() {
            return Ok(());
        }
        let _flush = self.flush_lock();
        let mut appender = self.appender();
        self.check_online()?;
        let suspended_at = self.recovering_from();
        let from = self.lost_transaction_indexes.first().map_or(suspended_at, |lost| suspended_at.min(*lost));
        // Without a snapshot at that offset, the earlier records are needed too.
        let needed_from = appender.snapshots.range(..=from).next_back().copied().unwrap_or(0);
        if self.damage().iter().any(|damage| damage.segment_base_offset >= from || damage.offsets.end > needed_from) {
            return Ok(());
        }
        // A scrub that is under way has read the old transaction indexes.
        self.disruptions.fetch_add(1, Ordering::AcqRel);
        let segments = self.segments();
        // What is still damaged lies below the log start offset.
        if segments.iter().any(|segment| segment.check_undamaged(needed_from..i64::MAX).is_err()) {
            self.remove_snapshots_below_start(&mut appender)?;
        }
        let segments = &segments[segments.partition_point(|segment| segment.base_offset < from)..];
        let start_offset = if appender.snapshots.contains(&from) { from } else { from.max(self.log_start_offset()) };
        let mut producers = match start_offset > from {
            true => ProducerState::new(start_offset),
            false => self.producers_before(&appender, from)?,
        };
        for segment in segments {
            if segment.base_offset > start_offset || (segment.base_offset == start_offset && needed_from < from) {
                let path = self.directory.join(&FileKind::ProducerSnapshot.file_name(segment.base_offset));
                write_snapshot(self.cache.file_system(), &path, &producers, true)?;
                appender.snapshots.insert(segment.base_offset);
            }
            let mut aborted = Vec::new();
            segment.replay_from(start_offset, |header, control| {
                aborted.extend(producers.apply(header, control.and_then(|batch| transaction_marker(header, batch))));
            })?;
            self.forget_segment(segment)?;
            segment.replace_aborted(aborted)?;
            self.or_offline(segment.sync(true))?;
        }
        self.replace_producers(&mut appender, self.log_end_offset(), producers)?;
        self.remove_if_there(&self.directory.join(&MARKER.file_name(suspended_at)))?;
        self.sync_directory()?;
        self.recovering_from.store(NOT_RECOVERING, Ordering::Release);
        self.publish_unstable_offset(&appender.producers);
        Ok(())
    }

    pub(super) fn check_recovered(&self) -> Result<()> {
        if self.is_recovering() { Err(LogError::Recovering { path: self.directory() }) } else { Ok(()) }
    }
}
