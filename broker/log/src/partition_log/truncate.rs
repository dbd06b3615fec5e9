//! Truncates a log at its end, for a follower that has diverged from its leader or for a recovery that gives up.
//!
//! # Guarantee
//!
//! Afterwards, the log, its leader epochs and its producer state are as if the removed batches had never been appended.
//! No crash leaves a hole that a reader would pass, or a record that counts as synced and is not. Which offset is safe
//! to truncate to is the caller's concern (`broker/replica/src/partition/following.rs`).
//!
//! # What the order protects
//!
//! 1. The steps that can fail on damage or on a full disk come first, while the log is still whole: checking the
//!    headers around the cut, computing the new producer state, and saving the records. A damaged offset could
//!    otherwise move the cut, or take the log offline half-way.
//! 2. The offsets are lowered, in memory and in the checkpoints (`shrink_offsets`). If a checkpoint still had the old
//!    recovery point, records that are appended over the cut would count as synced, and recovery would not verify them
//!    after a power loss.
//! 3. Whole segments are removed, newest first, so that a crash leaves a prefix.
//! 4. The markers of the last segment are removed, and only then is it cut. Recovery would otherwise take the shorter
//!    file for one that has lost records.
//! 5. The leader epochs are written, and the later producer snapshots are removed, before the append lock is released.
//!    A stale snapshot would describe the removed batches as if they were the new ones at the same offsets.
//!
//! A truncation that removes every segment (`restart_at`) goes oldest first. A crash then leaves a log whose first
//! segments are missing, which the next start recognizes by its [start marker](super::file_markers), and treats as
//! damage.
//!
//! An error from step 2 on takes the log offline, because memory and disk then differ. The flush lock is held
//! throughout, so that no flush raises the recovery point past the cut, and no cleaning or repair swaps in a segment
//! with removed records. `tests/it/crash.rs` and `tests/it/manager/truncation.rs` test this module.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::{Appender, Completeness, PartitionLog};
use crate::damage::Damage;
use crate::error::{LogError, Result};
use crate::names::FileKind;
use crate::producer_state::ProducerState;
use crate::segment::Segment;
use crate::truncated::{Destination, Tail};

/// What a truncation does with the records that it removes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Truncated {
    Delete,
    Save,
}

impl PartitionLog {
    /// Cuts the log so that it ends at `end_offset`; nothing happens if it ends there or before. Returns whether anything was cut.
    pub fn truncate_to(&self, end_offset: i64) -> Result<bool> {
        Ok(self.truncate(end_offset, Truncated::Delete)?.is_some())
    }

    /// The same, but the records are first saved in the log directory. Returns their files. After [`LogError::NotSaved`], the log is
    /// unchanged.
    pub fn truncate_and_save(&self, end_offset: i64) -> Result<Vec<PathBuf>> {
        Ok(self.truncate(end_offset, Truncated::Save)?.unwrap_or_default())
    }

    /// Returns the files with the saved records, or None if nothing was cut.
    fn truncate(&self, end_offset: i64, records: Truncated) -> Result<Option<Vec<PathBuf>>> {
        assert!(end_offset >= 0, "truncation to {end_offset}");
        // No flush may move the recovery point past the cut while it happens.
        let _flush = self.flush_lock();
        let mut appender = self.appender();
        self.check_online()?;
        if end_offset >= self.log_end_offset() {
            let mut epochs = self.epochs.write();
            epochs.dirty |= epochs.cache.truncate_from_end(end_offset);
            return Ok(None);
        }
        let end_offset = self.before_damage(end_offset)?;
        // These read the headers that the truncation relies on. Damage there is thus found while the log is still whole and usable.
        let producers = match self.check_cut(end_offset).and_then(|()| self.producers_before(&appender, end_offset)) {
            // The end of the recovery computes the state.
            Err(LogError::KnownDamage { .. }) if self.is_recovering() => ProducerState::new(end_offset),
            Err(problem) if problem.is_damage() || problem.is_bad_sector() => return Err(problem),
            read => self.or_offline(read)?,
        };
        // A segment that is deleted can be saved without a copy, so the first one is not merely emptied.
        let deletes_all = records == Truncated::Save && self.segments()[0].base_offset >= end_offset;
        let saved = match records {
            Truncated::Save => {
                self.save_from(end_offset, deletes_all).map_err(|it| LogError::NotSaved(Box::new(it)))?
            }
            Truncated::Delete => Vec::new(),
        };
        tracing::info!("truncating {} from {} to {end_offset}", self.topic_partition, self.log_end_offset());
        self.or_offline(match deletes_all {
            true => self.restart_at(&mut appender, end_offset),
            false => self.cut(&mut appender, end_offset, producers),
        })?;
        Ok(Some(saved))
    }

    /// See [`Segment::check_cut`].
    fn check_cut(&self, end_offset: i64) -> Result<()> {
        self.segment_at(end_offset)
            .map_or(Ok(()), |(segment, offset_limit)| segment.check_cut(end_offset, offset_limit))
    }

    /// The last segment that begins at or below an offset, and the offset at which it ends.
    pub(super) fn segment_at(&self, record_offset: i64) -> Option<(Arc<Segment>, i64)> {
        let segments = self.segments();
        let (up_to, later) =
            segments.split_at(segments.partition_point(|segment| segment.base_offset <= record_offset));
        Some((up_to.last()?.clone(), later.first().map_or_else(|| self.log_end_offset(), |next| next.base_offset)))
    }

    /// The position of an offset inside a damaged part is not known, so a truncation removes that whole part.
    fn before_damage(&self, end_offset: i64) -> Result<i64> {
        let is_around = |damage: &Damage| damage.offsets.start < end_offset && end_offset < damage.offsets.end;
        let Some(damage) = self.damage().into_iter().find(is_around) else { return Ok(end_offset) };
        self.lower_completeness(Completeness::Lost)?;
        Ok(damage.offsets.start)
    }

    fn save_from(&self, end_offset: i64, deletes_all: bool) -> Result<Vec<PathBuf>> {
        let segments = self.segments();
        let kept = if deletes_all { 0 } else { segments.partition_point(|segment| segment.base_offset <= end_offset) };
        let tail = match segments[..kept].last() {
            Some(segment) => {
                segment.start_of(end_offset)?.map(|(position, first_offset)| Tail { segment, position, first_offset })
            }
            None => None,
        };
        self.save(tail, &segments[kept..])
    }

    /// Saves records in the log directory; see [`crate::truncated`].
    pub(super) fn save(&self, tail: Option<Tail<'_>>, whole: &[Arc<Segment>]) -> Result<Vec<PathBuf>> {
        let destination = Destination {
            cache: &self.cache,
            directory: &self.directory(),
            topic_partition: &self.topic_partition,
            reserve: self.reserve.as_deref(),
        };
        destination.save(tail, whole)
    }

    fn cut(&self, appender: &mut Appender, end_offset: i64, producers: ProducerState) -> Result<()> {
        let segments = self.segments();
        if segments[0].base_offset > end_offset {
            return self.restart_at(appender, end_offset);
        }
        self.shrink_offsets(appender, end_offset)?;
        self.remove_epoch_markers(appender)?;
        let kept = segments.partition_point(|segment| segment.base_offset <= end_offset);
        self.replace_segments(segments[..kept].to_vec());
        // Newest first, so that a crash leaves no gap.
        for segment in segments[kept..].iter().rev() {
            self.remove_segment_files(segment, &mut appender.snapshots, 0)?;
        }
        self.remove_roll_markers_of(&segments[kept - 1])?;
        self.forget_segment(&segments[kept - 1])?;
        self.truncate_segment(&segments[kept - 1], end_offset)?;
        let mut epochs = self.epochs.write();
        epochs.cache.truncate_from_end(end_offset);
        epochs.dirty = true;
        drop(epochs);
        self.write_leader_epochs()?;
        self.replace_producers(appender, end_offset, producers)?;
        self.mark_last_batch(appender);
        Ok(())
    }

    /// Deletes all segments, and starts an empty log at `start_offset`. This is for a follower whose log ends before
    /// its leader's starts, and for a metadata log after a snapshot was installed.
    pub fn truncate_fully_and_start_at(&self, start_offset: i64) -> Result<()> {
        assert!(start_offset >= 0, "a log cannot start at {start_offset}");
        let _flush = self.flush_lock();
        let mut appender = self.appender();
        self.check_online()?;
        self.or_offline(self.restart_at(&mut appender, start_offset))
    }

    fn restart_at(&self, appender: &mut Appender, start_offset: i64) -> Result<()> {
        let old = self.segments();
        self.shrink_offsets(appender, start_offset)?;
        self.remove_epoch_markers(appender)?;
        for segment in old.iter() {
            self.remove_segment_files(segment, &mut appender.snapshots, 0)?;
        }
        self.remove_outdated_snapshots(appender)?;
        for offset in std::mem::take(&mut appender.snapshots) {
            self.remove_if_there(&self.directory.join(&FileKind::ProducerSnapshot.file_name(offset)))?;
        }
        self.record_start(appender, start_offset)?;
        let segment = Segment::create(&self.cache, &self.directory, start_offset)?;
        self.replace_segments(vec![Arc::new(segment)]);
        self.log_start_offset.store(start_offset, Ordering::Release);
        self.log_end_offset.store(start_offset, Ordering::Release);
        self.high_watermark.store(start_offset, Ordering::Release);
        self.recovery_point.store(start_offset, Ordering::Release);
        self.directory_dirty.store(true, Ordering::Release);
        let mut epochs = self.epochs.write();
        epochs.cache.clear();
        epochs.dirty = true;
        drop(epochs);
        self.write_leader_epochs()?;
        appender.producers = ProducerState::new(start_offset);
        self.publish_unstable_offset(&appender.producers);
        Ok(())
    }

    /// Lowers every published offset to `end_offset`, in memory and in the checkpoints. This has to precede the removal
    /// of any bytes. Records that are appended over the cut could otherwise lie below a stored recovery point or log
    /// start offset.
    fn shrink_offsets(&self, appender: &Appender, end_offset: i64) -> Result<()> {
        if end_offset < self.log_start_offset() {
            self.record_start(appender, end_offset)?;
        }
        self.forget_lone_commit_beyond(end_offset)?;
        self.disruptions.fetch_add(1, Ordering::AcqRel);
        self.high_watermark.fetch_min(end_offset, Ordering::AcqRel);
        self.log_end_offset.fetch_min(end_offset, Ordering::AcqRel);
        self.log_start_offset.fetch_min(end_offset, Ordering::AcqRel);
        self.directory_dirty.store(true, Ordering::Release);
        self.recovery_point.fetch_min(end_offset, Ordering::AcqRel);
        match &self.recovery_point_lowered {
            Some(lowered) => lowered(&self.topic_partition, end_offset),
            None => Ok(()),
        }
    }
}
