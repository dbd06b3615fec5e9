//! Scrubs a log: checks its segments in steps, marks their damaged parts, and corrects the indexes. [`crate::damage`]
//! has the whole path.
//!
//! It reads the segments from the disk, past the page cache, which could hide damage until the next restart. It never
//! removes a record.
//!
//! A step takes no lock while it reads, so it can see a segment that is being truncated or replaced, and take that for
//! damage. The result for a segment therefore counts only if, under the flush lock, the log still has that segment and
//! has not been truncated. Otherwise that part of the log is checked again. The active segment's size, its end offset
//! and its indexes are read together under the append lock, so that an append does not look like a mismatch.
//!
//! Indexes are corrected only for a segment without damage. A transaction index that was computed from the remaining
//! batches could lack an abort, and would replace the only record of it.

use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::PartitionLog;
use crate::damage::{Damage, MARKER};
use crate::error::{LogError, Result};
use crate::producer_state::EndedTransaction;
use crate::scrub::{BatchCheck, EpochCheck, IndexCheck, TransactionCheck};
use crate::segment::Segment;

const STEP_BYTES: u64 = 1 << 20;

/// The progress of a scrub. [`PartitionLog::scrub_step`] advances it.
pub struct LogScrub {
    /// The offsets whose segments are still to be checked.
    remaining: Range<i64>,
    current: Option<SegmentScrub>,
    previous: Option<Arc<Segment>>,
    /// None unless the scrub has begun at the log's first segment.
    transactions: Option<TransactionCheck>,
    findings: Findings,
}

/// What a scrub has found. [`PartitionLog::damage`] has the damaged parts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Findings {
    /// The number of segments with damage.
    pub damaged_segments: usize,
    /// The number of indexes and of batches' leader epochs that were wrong, and are corrected.
    pub corrections: u64,
    /// Offsets that are left out. A lost file leaves such a gap, also on a follower that copies it. So can compaction.
    pub gaps: Vec<Damage>,
}

struct SegmentScrub {
    segment: Arc<Segment>,
    disruptions: u64,
    /// The next segment's base offset. For the active segment, it is the log end offset when its check began.
    end_offset: i64,
    is_sealed: bool,
    batches: BatchCheck,
    /// None if an index cannot be read.
    indexes: Option<IndexCheck>,
    epochs: EpochCheck,
    /// As the file has them.
    aborted: Vec<EndedTransaction>,
    /// The size of the transaction index when the check began.
    aborted_count: usize,
}

impl LogScrub {
    /// A scrub of the records that the log has now.
    pub fn of_log(log: &PartitionLog) -> LogScrub {
        LogScrub { transactions: Some(TransactionCheck::default()), ..LogScrub::of_offsets(0..log.log_end_offset()) }
    }

    /// A scrub of the segment with this offset. It does not check the transaction index.
    pub fn of_segment(offset: i64) -> LogScrub {
        LogScrub::of_offsets(offset..offset.saturating_add(1))
    }

    fn of_offsets(remaining: Range<i64>) -> LogScrub {
        LogScrub { remaining, current: None, previous: None, transactions: None, findings: Findings::default() }
    }

    /// Whether no step is left.
    pub fn is_done(&self) -> bool {
        self.remaining.is_empty()
    }

    /// What it has found so far.
    pub fn findings(&self) -> &Findings {
        &self.findings
    }

    fn forget_transactions(&mut self) {
        self.transactions = self.transactions.take().map(|_| TransactionCheck::default());
    }
}

impl PartitionLog {
    /// The known damage from the log start offset on, in the order of the offsets. Reads stop before it.
    pub fn damage(&self) -> Vec<Damage> {
        let log_start_offset = self.log_start_offset();
        let segments = self.peek_segments();
        let all = segments.iter().filter_map(|segment| segment.damage()).flat_map(|damage| damage.to_vec());
        all.filter(|damage| damage.offsets.end > log_start_offset).collect()
    }

    /// When the whole log was last scrubbed, in milliseconds since 1970. It is 0 if it never was.
    pub fn scrubbed_at_ms(&self) -> i64 {
        self.scrubbed_at_ms.load(Ordering::Relaxed)
    }

    pub(crate) fn set_scrubbed_at_ms(&self, time_ms: i64) {
        self.scrubbed_at_ms.store(time_ms, Ordering::Relaxed);
    }

    /// Checks about a megabyte, or the rest of a segment if that is less. Returns the number of bytes.
    pub fn scrub_step(&self, scrub: &mut LogScrub) -> Result<u64> {
        let mut current = match scrub.current.take() {
            Some(current) => current,
            None => self.begin_segment(scrub)?,
        };
        let SegmentScrub { segment, batches, indexes, epochs, .. } = &mut current;
        let transactions = &mut scrub.transactions;
        let stepped = segment.log.open_uncached().and_then(|file| {
            batches.step(&*file, &segment.log.path(), STEP_BYTES, &mut |batch| {
                indexes.iter_mut().for_each(|indexes| indexes.note(batch));
                transactions.iter_mut().for_each(|transactions| transactions.note(batch));
                epochs.note(batch);
            })
        });
        match stepped {
            Ok(size_bytes) if current.batches.is_done() => self.finish_segment(scrub, current).map(|()| size_bytes),
            Ok(size_bytes) => {
                scrub.current = Some(current);
                Ok(size_bytes)
            }
            Err(error) => {
                scrub.forget_transactions();
                if self.has_still(&[current.segment], current.disruptions) { Err(error) } else { Ok(0) }
            }
        }
    }

    fn begin_segment(&self, scrub: &mut LogScrub) -> Result<SegmentScrub> {
        let _flush = self.flush_lock();
        let appender = self.appender();
        self.check_online()?;
        let segments = self.segments();
        let following = segments.partition_point(|segment| segment.base_offset <= scrub.remaining.start).max(1);
        let segment = segments[following - 1].clone();
        let next_base_offset = segments.get(following).map(|next| next.base_offset);
        let end_offset = next_base_offset.unwrap_or_else(|| self.log_end_offset());
        let batches = BatchCheck::new(segment.base_offset..end_offset, segment.size_bytes());
        let epochs = EpochCheck::new(self.epochs.read().cache.clone());
        // The indexes of the active segment have to match the size above.
        let _appender = next_base_offset.is_none().then_some(appender);
        // A file that was removed is then damage, and not a failure of the disk.
        segment.log.create_if_removed()?;
        if scrub.transactions.is_none() {
            // A read has met damage here, which may be in the cached pages alone.
            segment.log.drop_cached_pages()?;
        }
        let offset_entries = unless_unreadable(segment.offset_index.entries())?;
        let time_entries = unless_unreadable(segment.time_index.entries())?;
        let entries = offset_entries.zip(time_entries);
        let aborted = unless_unreadable(segment.transaction_index.entries_in_file())?.unwrap_or_default();
        let aborted_count = segment.transaction_index.count()? as usize;
        let follows_previous = match (scrub.previous.take(), following.checked_sub(2)) {
            (Some(previous), Some(index)) => Arc::ptr_eq(&previous, &segments[index]),
            _ => false,
        };
        if !follows_previous {
            scrub.forget_transactions();
        }
        scrub.transactions.iter_mut().for_each(|transactions| transactions.begin_segment(&aborted));
        Ok(SegmentScrub {
            indexes: entries.map(|(offsets, times)| IndexCheck::new(segment.base_offset, offsets, times)),
            segment,
            disruptions: self.disruptions(),
            end_offset,
            is_sealed: next_base_offset.is_some(),
            batches,
            epochs,
            aborted,
            aborted_count,
        })
    }

    fn finish_segment(&self, scrub: &mut LogScrub, mut checked: SegmentScrub) -> Result<()> {
        let _flush = self.flush_lock();
        self.check_online()?;
        let segment = checked.segment.clone();
        if !self.has_still(std::slice::from_ref(&segment), checked.disruptions) {
            return Ok(());
        }
        scrub.remaining.start = if checked.is_sealed { checked.end_offset } else { scrub.remaining.end };
        scrub.previous = Some(segment.clone());
        let mut damage = checked.batches.damage().to_vec();
        // Only another replica can tell that records are missing in a gap.
        let known = segment.damage();
        for gap in checked.batches.gaps() {
            let is_known = known.as_ref().is_some_and(|known| known.contains(gap));
            if is_known { &mut damage } else { &mut scrub.findings.gaps }.push(gap.clone());
        }
        let is_intact = damage.is_empty();
        scrub.findings.damaged_segments += usize::from(!is_intact);
        self.set_damage(&segment, damage)?;
        let wrong_epochs = checked.epochs.finish();
        segment.has_other_epochs.store(wrong_epochs.has_others, Ordering::Release);
        for (position, leader_epoch) in wrong_epochs.damaged {
            segment.correct_leader_epoch(position, leader_epoch)?;
            scrub.findings.corrections += 1;
        }
        if is_intact {
            scrub.findings.corrections += self.correct(checked, scrub.transactions.as_mut())?;
        }
        Ok(())
    }

    /// Makes the other files of an intact segment match its batches. Returns the number of corrections.
    fn correct(&self, checked: SegmentScrub, transactions: Option<&mut TransactionCheck>) -> Result<u64> {
        let SegmentScrub { segment, end_offset, is_sealed, indexes, aborted, aborted_count, .. } = checked;
        let path = segment.log.path();
        let mut corrections = 0;
        // An index cannot describe the offsets that overflow it.
        let may_overflow = i32::try_from(end_offset - 1 - segment.base_offset).is_err();
        if indexes.is_none_or(|indexes| !may_overflow && indexes.is_wrong(is_sealed)) {
            tracing::warn!("an index of {} does not match the log: rebuilding it", path.display());
            segment.rebuild_indexes(&self.config().unwrap_or_default())?;
            corrections += 1;
        }
        if let Some(transactions) = transactions {
            transactions.keep_entries_in_gap(end_offset);
            let mut entries = transactions.end_segment();
            if entries != aborted {
                tracing::warn!("the transaction index of {} does not match the log: correcting it", path.display());
                let _appender = self.appender();
                if !is_sealed {
                    entries.extend(segment.transaction_index.entries()?.into_iter().skip(aborted_count));
                }
                self.forget_segment(&segment)?;
                segment.replace_aborted(entries)?;
                corrections += 1;
            }
        }
        if corrections > 0 {
            segment.sync(true)?;
            self.record_synced_segments()?;
        }
        Ok(corrections)
    }

    /// Marks one of the [gaps](Findings::gaps) as damage, because another replica has records in it.
    pub fn note_missing(&self, gap: &Damage) -> Result<()> {
        let _flush = self.flush_lock();
        self.check_online()?;
        let segments = self.segments();
        let Some(segment) = segments.iter().find(|it| it.base_offset == gap.segment_base_offset) else { return Ok(()) };
        let mut damage = segment.damage().map_or_else(Vec::new, |known| known.to_vec());
        // A repair or a truncation may have changed the segment since the gap was found.
        let next = segment.find(gap.offsets.start)?;
        let is_unchanged = gap.offsets.end <= self.log_end_offset()
            && next.map_or(segment.size_bytes(), |next| next.position) == gap.positions.start
            && next.is_none_or(|next| next.header.base_offset == gap.offsets.end)
            && !segments
                .iter()
                .any(|other| other.base_offset > segment.base_offset && other.base_offset < gap.offsets.end);
        if !is_unchanged || damage.iter().any(|known| known.overlaps(&gap.offsets)) {
            return Ok(());
        }
        damage.push(gap.clone());
        self.set_damage(segment, damage)
    }

    /// Replaces what is known of a segment's damage. The caller holds the flush lock.
    fn set_damage(&self, segment: &Arc<Segment>, mut damage: Vec<Damage>) -> Result<()> {
        damage.sort_by_key(|part| part.positions.start);
        if damage.is_empty() {
            self.remove_damage_marker(segment)?;
            segment.set_damage(damage);
            return Ok(());
        }
        let known = segment.damage();
        if let Some(first) = damage.iter().find(|found| known.as_ref().is_none_or(|known| !known.contains(found))) {
            tracing::error!(
                offsets = first.describe_offsets(),
                damaged_parts = damage.len(),
                "{} is damaged at byte {}: {}. This replica does not serve these records until it is repaired",
                segment.log.path().display(),
                first.positions.start,
                first.problem
            );
        }
        segment.set_damage(damage);
        // Recovery cannot get past the damage without a repair. It begins after a marked segment, which is therefore sealed and synced.
        let mut appender = self.appender();
        if Arc::ptr_eq(segment, &self.active_segment()) {
            self.roll_to(&mut appender, self.log_end_offset())?;
        }
        drop(appender);
        self.flush_locked()?;
        let marker = self.directory.join(&MARKER.file_name(segment.base_offset));
        self.cache.file_system().open(&marker, true).map_err(LogError::storage("create", &marker))?;
        self.sync_directory()
    }

    pub(super) fn remove_damage_marker(&self, segment: &Segment) -> Result<()> {
        if segment.damage().is_some() { self.remove_marker_file(segment) } else { Ok(()) }
    }

    fn remove_marker_file(&self, segment: &Segment) -> Result<()> {
        self.remove_if_there(&self.directory.join(&MARKER.file_name(segment.base_offset)))
    }

    /// If that removes all of its damage, the marker goes too. Recovery would otherwise skip what is appended to the segment.
    pub(super) fn truncate_segment(&self, segment: &Segment, end_offset: i64) -> Result<()> {
        let was_damaged = segment.damage().is_some();
        segment.truncate_to(end_offset)?;
        if was_damaged && segment.damage().is_none() {
            self.remove_marker_file(segment)?;
            self.sync_directory()?;
        }
        Ok(())
    }

    /// Finds the damage in a segment that has a marker, when the log is opened.
    pub(super) fn check_marked_segment(&self, base_offset: i64) -> Result<()> {
        let segments = self.segments();
        let segment = segments.iter().find(|segment| segment.base_offset == base_offset);
        let mut scrub = LogScrub::of_segment(base_offset);
        while segment.is_some() && !scrub.is_done() {
            self.scrub_step(&mut scrub)?;
        }
        // If the batches do not explain the marker, it was set for missing records.
        if scrub.findings.damaged_segments == 0 {
            scrub.findings.gaps.iter().try_for_each(|gap| self.note_missing(gap))?;
        }
        match segment.and_then(|segment| segment.damage()) {
            Some(_) => Ok(()),
            None => self.remove_if_there(&self.directory.join(&MARKER.file_name(base_offset))),
        }
    }
}

/// An index that cannot be read is written again. If the disk has failed, that write shows it.
fn unless_unreadable<T>(entries: Result<T>) -> Result<Option<T>> {
    match entries {
        Err(error) if error.is_storage() => Ok(None),
        entries => entries.map(Some),
    }
}
