//! Verifies the segments that a crash may have torn, and rebuilds their indexes, the leader epochs and the producer state.
//!
//! The [parent module](super) has the safety argument.

use std::sync::Arc;

use super::epochs::{BatchEpoch, EpochRecovery};
use super::{Loader, OpenLog};
use crate::error::{LogError, Result};
use crate::names::FileKind;
use crate::partition_log::{append::write_snapshot, epoch_markers, suspended_recovery};
use crate::producer_state::ProducerState;
use crate::scrub::{BatchCheck, IntactBatch, KnownOffsets};
use crate::segment::{Recovered, RecoveryBounds, Segment};
use crate::truncated::{Destination, Tail};

impl Loader {
    /// Verifies a synced and sealed segment whose indexes are missing or wrong, and writes them again.
    pub(super) fn rebuild_indexes(&mut self, segment: &Segment, end_offset: i64, has_transactions: bool) -> Result<()> {
        segment.offset_index.file().create()?;
        self.report.segments_scanned += 1;
        // A cut in the middle of the synced log would leave a gap that readers pass without an error.
        let path = segment.log.path();
        let mut check = BatchCheck::new(segment.base_offset..end_offset, segment.size_bytes());
        let mut has_markers = false;
        check.step(&*segment.log.get()?, &path, u64::MAX, &mut |batch| has_markers |= batch.marker.is_some())?;
        if let Some(first) = check.damage().first() {
            if !has_transactions && !self.open.is_replica {
                return Err(LogError::KnownDamage { path, offsets: first.offsets.clone() });
            }
            if !has_transactions {
                self.postpone_transaction_index(segment);
            }
            self.damaged.insert(segment.base_offset);
            return Ok(());
        }
        // Only the transaction index depends on earlier segments.
        let mut producers = match has_markers.then(|| self.producers_at(segment.base_offset)).transpose() {
            Err(LogError::KnownDamage { .. }) if self.open.is_replica && !has_transactions => {
                self.postpone_transaction_index(segment);
                return Ok(());
            }
            producers => producers?.unwrap_or_default(),
        };
        let bounds =
            RecoveryBounds { end_offset: Some(end_offset), known: KnownOffsets::default(), repairable_end: None };
        segment.recover(&self.open.config, bounds, &mut producers, |_| ())?;
        // The indexes are synced now, because the next recovery may begin at a later segment and trust them.
        segment.sync(true)?;
        // The file marker is removed last. Until the new index is durable, only its CRC shows that the index is wrong.
        self.forget_record(segment.base_offset)
    }

    /// Leaves a lost transaction index to the end of a suspended recovery.
    fn postpone_transaction_index(&mut self, segment: &Segment) {
        tracing::error!(
            "cannot rebuild the transaction index of {} from damaged records. This replica neither leads nor follows until they are \
             repaired",
            segment.log.path().display()
        );
        segment.transaction_index.load_from(&[]);
        self.lost_transaction_indexes.insert(segment.base_offset);
    }

    /// Verifies the segments from the one with the base offset `scan_from` on, or else the end of the last. Returns the log end.
    pub(super) fn recover_or_trust(&mut self, scan_from: Option<i64>) -> Result<i64> {
        let Some(last) = self.segments.values().next_back().cloned() else { return Ok(0) };
        if scan_from.is_none()
            && let Some(log_end_offset) = self.trusted_end(&last)?
        {
            return Ok(log_end_offset);
        }
        // That segment is gone if a failed roll had left it.
        let first = self.segments.range(..=scan_from.unwrap_or(i64::MAX)).next_back();
        self.recover_from(first.map_or(last.base_offset, |(base_offset, _)| *base_offset))?;
        self.segments.values().next_back().expect("recovery keeps the first it scans").next_offset()
    }

    /// The log end after a clean shutdown. None if the last segment is not as that has left it.
    fn trusted_end(&self, last: &Segment) -> Result<Option<i64>> {
        match last.next_offset() {
            // The shutdown has stored the log end as the recovery point, which is 0 if the checkpoint lacks it.
            Ok(end) => Ok([0, end].contains(&self.open.recovery_point).then_some(end)),
            Err(LogError::Corrupt { path, position, source }) => {
                tracing::warn!("{} is corrupt at byte {position} despite a clean shutdown: {source}", path.display());
                Ok(None)
            }
            Err(error) => Err(error),
        }
    }

    fn recover_from(&mut self, scan_from: i64) -> Result<()> {
        // The later snapshots may include batches that the crash has lost, so they are not used. Those at the start of
        // a segment are written again.
        self.outdated_snapshots = self.snapshots.split_off(&(scan_from + 1));
        let segments: Vec<Arc<Segment>> = self.segments.range(scan_from..).map(|(_, it)| it.clone()).collect();
        segments.iter().try_for_each(|segment| self.forget_record(segment.base_offset))?;
        let mut producers = self.producers_or_suspend(scan_from)?;
        let markers = Vec::from_iter(self.epoch_markers.iter().map(|it| (it.leader_epoch, it.start_offset)));
        let mut epochs = EpochRecovery::new(&self.epochs, self.open.synced_bound(), &markers);
        let mut next_offset = scan_from;
        for (index, segment) in segments.iter().enumerate() {
            let segment_base_offset = segment.base_offset;
            // A segment that overlaps is an empty one that a failed roll has left. The segments after it are intact.
            if segment_base_offset < next_offset {
                self.remove_segment(segment)?;
                continue;
            }
            if index > 0 && self.recovering_from.is_none_or(|from| segment_base_offset <= from) {
                self.write_snapshot_at(segment_base_offset, &producers)?;
            }
            let later = &segments[index + 1..];
            let has_lost_end = self.roll_markers.iter().any(|marker| marker.proves_loss_in(segment));
            let note = |batch: &IntactBatch| {
                epochs.note(BatchEpoch {
                    segment_base_offset,
                    position: batch.position,
                    base_offset: batch.header.base_offset,
                    leader_epoch: batch.header.partition_leader_epoch,
                });
            };
            let recovered =
                segment.recover(&self.open.config, self.bounds(later, has_lost_end), &mut producers, note)?;
            self.report.segments_scanned += 1;
            if segment.damage().is_some() {
                self.damaged.insert(segment_base_offset);
                self.suspend_at(segment_base_offset)?;
            }
            next_offset = recovered.next_offset;
            if has_lost_end || recovered.size_bytes < segment.size_bytes() {
                self.end_log_in(segment, recovered, later)?;
                break;
            }
        }
        self.producers = Some(producers);
        self.take_epochs(epochs)
    }

    /// Without it, the next recovery would read the earlier segments again.
    pub(super) fn write_snapshot_at(&mut self, base_offset: i64, producers: &ProducerState) -> Result<()> {
        let path = self.open.directory.join(FileKind::ProducerSnapshot.file_name(base_offset));
        // The next flush syncs the later ones.
        write_snapshot(self.open.cache.file_system(), &path, producers, base_offset <= self.open.synced_bound())?;
        self.snapshots.insert(base_offset);
        self.outdated_snapshots.remove(&base_offset);
        Ok(())
    }

    /// What is known of the segment before `later`.
    fn bounds(&self, later: &[Arc<Segment>], has_lost_end: bool) -> RecoveryBounds {
        // An empty segment may be one that a failed roll has left inside this one.
        let next = later.iter().find(|segment| segment.size_bytes() > 0);
        let end_offset = next.map(|segment| segment.base_offset);
        // The log has to end in a segment that has lost its end, and it cannot end with damage.
        let limit = end_offset.filter(|_| has_lost_end).unwrap_or(i64::MAX) - 1;
        let has_copied_gaps = self.epoch_markers.iter().any(|marker| marker.has_gaps);
        let recovery_point = (!has_copied_gaps).then_some(self.open.recovery_point);
        RecoveryBounds {
            end_offset,
            known: KnownOffsets {
                // Compaction leaves gaps in the other segments.
                consecutive_from: epoch_markers::consecutive_from(&self.epoch_markers).filter(|_| later.is_empty()),
                former_log_end: later.last().map(|last| last.base_offset).or(recovery_point),
            },
            repairable_end: self.open.is_replica.then(|| self.open.synced_or_committed_bound().min(limit)),
        }
    }

    pub(super) fn suspend_at(&mut self, base_offset: i64) -> Result<()> {
        if self.recovering_from.is_some_and(|from| from <= base_offset) {
            return Ok(());
        }
        let file_system = self.open.cache.file_system();
        let directory = &self.open.directory;
        let marker_at = |offset| directory.join(suspended_recovery::MARKER.file_name(offset));
        let marker = marker_at(base_offset);
        let created = match self.recovering_from.replace(base_offset) {
            Some(later) => file_system.rename(&marker_at(later), &marker),
            None => file_system.open(&marker, true).map(drop),
        };
        created.map_err(LogError::storage("create", &marker))?;
        file_system.sync_dir(directory).map_err(LogError::storage("sync", directory))
    }

    /// Cuts a segment after what was recovered, and removes the `later` ones.
    fn end_log_in(&mut self, segment: &Segment, recovered: Recovered, later: &[Arc<Segment>]) -> Result<()> {
        let Recovered { size_bytes, next_offset } = recovered;
        if size_bytes == segment.size_bytes() {
            tracing::warn!("{} lost unsynced records: the log ends at {next_offset}", segment.log.path().display());
        } else {
            save_before_cut(&self.open, Tail { segment, position: size_bytes, first_offset: next_offset }, later)?;
        }
        if !later.is_empty() {
            // As in a truncation, a compacted segment may become the active one.
            for marker in std::mem::take(&mut self.epoch_markers) {
                self.remove(&marker.file_name())?;
            }
        }
        // The later segments are removed newest first, and this one is cut last. After another crash, the torn end is
        // then still there to show that the remaining segments have to go.
        later.iter().rev().try_for_each(|segment| self.remove_segment(segment))?;
        self.report.bytes_truncated += segment.size_bytes() - size_bytes;
        segment.cut_after(recovered)
    }

    fn take_epochs(&mut self, recovery: EpochRecovery) -> Result<()> {
        let (epochs, corrected) = recovery.finish();
        for batch in corrected {
            self.segments[&batch.segment_base_offset].correct_leader_epoch(batch.position, batch.leader_epoch)?;
        }
        self.epochs_dirty |= epochs != self.epochs;
        self.epochs = epochs;
        Ok(())
    }
}

/// Saves what recovery is about to cut, if it was synced or committed. The intact records after the damage may be the only copy.
fn save_before_cut(open: &OpenLog, tail: Tail<'_>, later: &[Arc<Segment>]) -> Result<()> {
    let offsets = tail.first_offset..open.synced_or_committed_bound();
    if !open.is_replica || offsets.is_empty() {
        return Ok(());
    }
    let path = tail.segment.log.path();
    let OpenLog { cache, directory, topic_partition, reserve, .. } = open;
    match (Destination { cache, directory, topic_partition, reserve: reserve.as_deref() }).save(Some(tail), later) {
        Ok(saved_in) => {
            tracing::error!(
                ?saved_in,
                "{} is damaged at offset {}: truncating the log there",
                path.display(),
                offsets.start
            );
            Ok(())
        }
        // The bytes were never synced, so this is what any power loss leaves. A full disk must not keep the replica
        // from starting then.
        Err(error) if error.is_disk_full() && offsets.start >= open.synced_bound() => {
            tracing::error!(%error, "{} is truncated at offset {} without a copy", path.display(), offsets.start);
            Ok(())
        }
        // Only this replica stays offline.
        Err(error) if error.is_disk_full() => Err(LogError::KnownDamage { path, offsets }),
        Err(error) => Err(error),
    }
}
