//! Verifies one segment and rebuilds its indexes, after a crash or when they do not match the log.
//!
//! `partition_log/load.rs` has the argument for recovery. This module draws its line between a torn write and damage
//! ([`RecoveryBounds::is_repairable_up_to`]), and removes no record itself. It returns how much of the segment to keep,
//! because the caller has to save the rest and remove the later segments before the cut.
//!
//! A batch reaches the indexes and the producer state only once it is certain to be kept. Otherwise the log could
//! remember a batch that it has cut, and answer the producer's retry as a duplicate without storing it. A read error
//! fails the recovery, and never counts as a torn write, because a second read might succeed.

use std::sync::atomic::Ordering;

use kedge_protocol::batch::{BatchError, BatchHeader, BatchView};

use super::{Segment, SegmentState};
use crate::LogConfig;
use crate::damage::Damage;
use crate::error::{Result, misplaced};
use crate::index::TimeEntry;
use crate::producer_state::ProducerState;
use crate::scrub::{BatchCheck, IntactBatch, KnownOffsets};

const STEP_BYTES: u64 = 4 << 20;
/// Where a batch has its leader epoch.
const LEADER_EPOCH_POSITION: u64 = 12;

/// What recovery knows of a segment's offsets before it reads them.
#[derive(Clone, Copy)]
pub(crate) struct RecoveryBounds {
    /// The next segment's base offset.
    pub(crate) end_offset: Option<i64>,
    pub(crate) known: KnownOffsets,
    /// Damage that ends at or below this offset is left for a repair. Any other is taken for a torn write, and ends the log.
    pub(crate) repairable_end: Option<i64>,
}

impl RecoveryBounds {
    /// Whether damage that ends at `offset` is left for a repair, instead of ending the log.
    ///
    /// The checkpoints prove that the records below `repairable_end` were synced or committed. If they were synced, no
    /// crash explains the damage. If they were committed, other replicas have them, and the records behind them may be
    /// needed. Above that offset, damage is what an ordinary power loss leaves, and no other replica need ever have had
    /// those records.
    fn is_repairable_up_to(self, offset: i64) -> bool {
        self.repairable_end.is_some_and(|end| offset <= end)
    }
}

/// The leading part of a segment that recovery keeps.
#[derive(Clone, Copy)]
pub(crate) struct Recovered {
    pub(crate) size_bytes: u64,
    /// The offset after its last intact batch.
    pub(crate) next_offset: i64,
}

impl Segment {
    /// Verifies the batches, applies them to `producers`, rebuilds all indexes, and notes the damage that is left for a repair. `visit`
    /// sees each intact batch that is kept. The caller has to [cut](Segment::cut_after) whatever is not kept.
    pub(crate) fn recover(
        &self,
        config: &LogConfig,
        bounds: RecoveryBounds,
        producers: &mut ProducerState,
        mut visit: impl FnMut(&IntactBatch),
    ) -> Result<Recovered> {
        let _change = self.log.change_in_place();
        self.offset_index.reset()?;
        self.time_index.reset()?;
        self.transaction_index.clear()?;
        *self.state() = SegmentState { max_timestamp: Some((-1, -1)), ..Default::default() };
        let mut builder = IndexBuilder::default();
        let recovered = self.verify(bounds, |batch| {
            visit(batch);
            builder.add(self, &batch.header, batch.position, config)?;
            self.add_aborted(producers.apply(&batch.header, batch.marker))
        })?;
        self.add_time_entry()?;
        // A cut must be durable before anything is appended there, and rebuilt indexes before they are believed.
        self.synced_bytes.store(u64::MAX, Ordering::Release);
        self.indexes_synced.store(false, Ordering::Release);
        Ok(recovered)
    }

    fn verify(&self, bounds: RecoveryBounds, mut visit: impl FnMut(&IntactBatch) -> Result<()>) -> Result<Recovered> {
        let path = self.log.path();
        let file = self.log.get()?;
        let offsets = self.base_offset..bounds.end_offset.unwrap_or(i64::MAX);
        let mut check = BatchCheck::for_recovery(offsets, self.size_bytes(), bounds.known);
        let mut kept = Recovered { size_bytes: 0, next_offset: self.base_offset };
        let mut batches = Vec::new();
        'steps: while !check.is_done() {
            check.step(&*file, &path, STEP_BYTES, &mut |batch| batches.push(*batch))?;
            for batch in batches.drain(..) {
                if batch.position > kept.size_bytes && !bounds.is_repairable_up_to(batch.header.base_offset) {
                    break 'steps;
                }
                visit(&batch)?;
                kept = Recovered { size_bytes: batch.end_position(), next_offset: batch.header.next_offset() };
            }
            // A preallocated segment ends with many zeros, which need not be searched.
            if check.problem_at(kept.size_bytes).is_some() && !bounds.is_repairable_up_to(kept.next_offset + 1) {
                break;
            }
        }
        let is_repairable = |damage: &&Damage| bounds.is_repairable_up_to(damage.offsets.end);
        let damage: Vec<Damage> = check.damage().iter().take_while(is_repairable).cloned().collect();
        kept.size_bytes = damage.last().map_or(0, |last| last.positions.end).max(kept.size_bytes);
        let mut problem = check.problem_at(kept.size_bytes);
        // The damage from here on is taken for a torn write, which is no reason to doubt the batch before it.
        if let Some((batch, torn)) = check.doubtful_at(kept.size_bytes) {
            visit(batch)?;
            kept = Recovered { size_bytes: batch.end_position(), next_offset: batch.header.next_offset() };
            problem = Some(torn);
        }
        if let Some(problem) = problem {
            tracing::warn!("{} at byte {}: {problem}", path.display(), kept.size_bytes);
        }
        if let Some(first) = damage.first() {
            tracing::error!(
                offsets = first.describe_offsets(),
                damaged_parts = damage.len(),
                "{} is damaged at byte {}: {}. This replica neither leads nor follows until it is repaired",
                path.display(),
                first.positions.start,
                first.problem
            );
        }
        self.set_damage(damage);
        Ok(kept)
    }

    pub(crate) fn cut_after(&self, recovered: Recovered) -> Result<()> {
        self.log.set_len(recovered.size_bytes)?;
        self.size_bytes.store(recovered.size_bytes, Ordering::Release);
        Ok(())
    }

    /// Overwrites the leader epoch of the batch at `position`, which leaves its CRC correct.
    pub(crate) fn correct_leader_epoch(&self, position: u64, leader_epoch: i32) -> Result<()> {
        let path = self.log.path();
        tracing::warn!("the batch at byte {position} of {} has a wrong leader epoch: correcting it", path.display());
        self.log.write_all_at(&[&leader_epoch.to_be_bytes()], position + LEADER_EPOCH_POSITION)?;
        self.log.sync()
    }

    pub(super) fn check(
        &self,
        header: &BatchHeader,
        bytes: &[u8],
        next_offset: i64,
    ) -> std::result::Result<(), BatchError> {
        BatchView { header: *header, position: 0, bytes }.validate_crc()?;
        if header.base_offset < next_offset || self.relative(header.last_offset()).is_none() {
            return Err(misplaced(header.base_offset));
        }
        Ok(())
    }

    /// Rebuilds both indexes from the batch headers, without touching the log.
    ///
    /// Nothing changes until all headers are read. Retention would delete the segment too early by the timestamps of only a part.
    pub(crate) fn rebuild_indexes(&self, config: &LogConfig) -> Result<()> {
        let _change = self.log.change_in_place();
        let path = self.log.path();
        let file = self.log.get()?;
        let mut scanner = self.scanner(&*file, &path, 0);
        let mut builder = IndexBuilder::default();
        let mut offsets = Vec::new();
        let mut times = Vec::new();
        let mut found = (-1, -1);
        let mut newest: Option<TimeEntry> = None;
        let mut next_offset = self.base_offset;
        while let Some((position, header)) = scanner.next()? {
            let last_offset = header.last_offset();
            let overflows = last_offset > self.base_offset && self.relative(last_offset).is_none();
            // A flipped bit overflows too, but the next batch then lies below it.
            if self.relative(next_offset.max(self.base_offset + 1) - 1).is_none() && header.base_offset < next_offset {
                return Err(self.misplaced(header.base_offset, position));
            }
            next_offset = header.next_offset();
            let entry = (!overflows).then(|| self.offset_entry(last_offset, position)).transpose()?;
            if header.max_timestamp > found.0 {
                found = (header.max_timestamp, last_offset);
                newest = Some(self.time_entry(header.max_timestamp, last_offset)?);
            }
            if builder.starts_interval(position, config) {
                offsets.extend(entry);
                times.extend(newest);
            }
        }
        times.extend(newest);
        {
            // An append during the scan may have brought a later timestamp.
            let mut state = self.state();
            state.max_timestamp = state.max_timestamp.filter(|known| known.0 > found.0).or(Some(found));
        }
        let replaced = self.offset_index.replace(offsets).and_then(|()| self.time_index.replace(times));
        let replaced = replaced.and_then(|()| self.add_time_entry());
        self.indexes_synced.store(false, Ordering::Release);
        replaced
    }
}

/// Adds index entries batch by batch, as Kafka's recovery does.
#[derive(Default)]
pub(super) struct IndexBuilder {
    last_entry_position: u64,
}

impl IndexBuilder {
    pub(super) fn add(
        &mut self,
        segment: &Segment,
        header: &BatchHeader,
        position: u64,
        config: &LogConfig,
    ) -> Result<()> {
        {
            let mut state = segment.state();
            if position == 0 {
                state.first_timestamp_ms = Some(header.max_timestamp);
            }
            if state.max_timestamp.is_none_or(|(timestamp_ms, _)| header.max_timestamp > timestamp_ms) {
                state.max_timestamp = Some((header.max_timestamp, header.last_offset()));
            }
        }
        if self.starts_interval(position, config) {
            segment.add_index_entries(header.last_offset(), position)?;
        }
        Ok(())
    }

    /// Whether the batch at `position` gets index entries. If so, the next interval is measured from it.
    fn starts_interval(&mut self, position: u64, config: &LogConfig) -> bool {
        let is_due = position - self.last_entry_position > u64::from(config.index_interval_bytes);
        if is_due {
            self.last_entry_position = position;
        }
        is_due
    }
}
