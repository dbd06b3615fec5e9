//! Rebuilds the producer state from a snapshot and the batches after it, at a start and for a truncation, and removes
//! the snapshots that no longer describe the log. [`crate::producer_state`] has the safety argument.

use std::sync::Arc;

use super::transaction_marker;
use super::{Appender, PartitionLog};
use crate::error::Result;
use crate::names::FileKind;
use crate::producer_state::ProducerState;
use crate::segment::Segment;

/// Applies the batches from the end of `state` up to `end_offset`. `segments` are in the order of their offsets.
///
/// Segments that the state already covers are not opened, so damage in them does not matter here.
pub(super) fn replay_producers<'a>(
    state: &mut ProducerState,
    segments: impl DoubleEndedIterator<Item = &'a Arc<Segment>>,
    end_offset: i64,
) -> Result<()> {
    let from = state.end_offset();
    if from >= end_offset {
        return Ok(());
    }
    let mut needed = Vec::new();
    let mut offset_limit = i64::MAX;
    for segment in segments.rev() {
        if segment.base_offset < end_offset {
            needed.push((segment, offset_limit));
        }
        if segment.base_offset <= from {
            break;
        }
        // An empty segment may be one that a failed roll has left inside the one before it.
        if segment.size_bytes() > 0 {
            offset_limit = segment.base_offset;
        }
    }
    for (segment, offset_limit) in needed.into_iter().rev() {
        segment.replay(from..end_offset, offset_limit, |header, control| {
            if header.base_offset >= from {
                state.apply(header, control.and_then(|batch| transaction_marker(header, batch)));
            }
        })?;
    }
    Ok(())
}

/// Whether the snapshot at `offset` is a possible beginning for a rebuild.
///
/// A snapshot below the log start offset needs the deleted records in between, as far as they are still in their
/// segment. Damage among those is never repaired, so the rebuild would wait for ever. It then begins at the log start
/// offset without a snapshot, which only forgets producers whose records are all deleted.
fn can_replay_from(offset: i64, log_start_offset: i64, segments: &[Arc<Segment>]) -> bool {
    let deleted = offset..log_start_offset;
    deleted.is_empty() || segments.iter().all(|segment| segment.check_undamaged(deleted.clone()).is_ok())
}

impl PartitionLog {
    pub(super) fn remove_outdated_snapshots(&self, appender: &mut Appender) -> Result<()> {
        for offset in std::mem::take(&mut appender.outdated_snapshots) {
            self.remove_if_there(&self.directory.join(&FileKind::ProducerSnapshot.file_name(offset)))?;
        }
        Ok(())
    }

    /// For a log that lacks some of its deleted records. They may have ended a transaction that such a snapshot has as open.
    pub(super) fn remove_snapshots_below_start(&self, appender: &mut Appender) -> Result<()> {
        while let Some(offset) = appender.snapshots.first().copied().filter(|it| *it < self.log_start_offset()) {
            self.remove_if_there(&self.directory.join(&FileKind::ProducerSnapshot.file_name(offset)))?;
            appender.snapshots.remove(&offset);
        }
        Ok(())
    }

    /// The producer state that a truncation to `end_offset` leaves. It begins with the newest good snapshot that is not inside
    /// the segment to be cut.
    pub(super) fn producers_before(&self, appender: &Appender, end_offset: i64) -> Result<ProducerState> {
        let segments = self.segments();
        let mut state = ProducerState::new(self.log_start_offset().min(end_offset));
        let Some((last_kept, _)) = self.segment_at(end_offset) else { return Ok(state) };
        let log_start_offset = self.log_start_offset();
        let newest_first = appender.snapshots.range(..=last_kept.base_offset).rev();
        for offset in newest_first.take_while(|offset| can_replay_from(**offset, log_start_offset, &segments)) {
            if let Some(loaded) = self.snapshot_at(*offset)? {
                state = loaded;
                break;
            }
        }
        replay_producers(&mut state, segments.iter(), end_offset)?;
        Ok(state)
    }

    /// For a log that now ends at `end_offset`: removes the later snapshots, and puts `state` in force.
    pub(super) fn replace_producers(
        &self,
        appender: &mut Appender,
        end_offset: i64,
        mut state: ProducerState,
    ) -> Result<()> {
        for offset in appender.snapshots.split_off(&(end_offset + 1)) {
            self.remove_if_there(&self.directory.join(&FileKind::ProducerSnapshot.file_name(offset)))?;
        }
        state.expire(self.cache.clock().now_ms(), self.producer_expiration_ms);
        state.truncate_from_start(self.log_start_offset());
        state.on_high_watermark(self.high_watermark());
        appender.producers = state;
        self.publish_unstable_offset(&appender.producers);
        Ok(())
    }

    /// Forgets producers that wrote nothing for `producer.id.expiration.ms`.
    pub fn expire_producers(&self) {
        let now_ms = self.cache.clock().now_ms();
        let mut appender = self.appender();
        appender.producers.expire(now_ms, self.producer_expiration_ms);
        appender.verifications.expire(now_ms, self.producer_expiration_ms);
    }
}
