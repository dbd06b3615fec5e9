//! Puts cleaned or repaired segments in the place of those that they were made from.
//!
//! # Guarantee
//!
//! A reader finds either all the old segments or all the new ones. A start after a crash at any point finds all the old
//! ones and no new one, or else all the new ones. In the second case, old segments that begin after the last new batch
//! can remain, as in Kafka. They have only records that were to be removed, and a later cleaning or repair removes
//! them. The files and their names are those of Kafka's cleaner, so Apache Kafka can finish the swap too.
//! [`crate::cleaner`] shows them.
//!
//! # What the order protects
//!
//! The new files are written and synced as `.cleaned`, which a start deletes. They are then renamed to `.swap`, last
//! segment first, and each `.log` after its indexes. A start discards every `.swap` file at or after a remaining
//! `.cleaned` one, so the rename of the first segment's `.log` is the single step that commits the swap. In another
//! order, a start could put one new segment in the place of an old one that was split in two, and lose the records of
//! the other half.
//!
//! The directory is synced before the first old file is removed. A power loss could otherwise keep the removal and lose
//! the rename, and the start would delete the only copy as `.cleaned`. The markers with the old segments' sizes are
//! removed before all of this, because the new files would look damaged beside them.
//!
//! An error up to and including that sync is undone by renaming the files back. If `.swap` files stayed while the log
//! went on, a later start would complete the swap over whatever had been truncated or appended since. A later error
//! takes the log offline, and the next start finishes the work.
//!
//! The new segments were written without a lock. Under the flush lock, [`PartitionLog::has_still`] therefore checks
//! that the sources are still the log's, and that it has not been truncated. The swap would otherwise bring removed
//! records back. `a_crash_at_any_point_of_a_repair_leaves_the_old_segments_or_the_new_ones` and `tests/it/cleaner.rs`
//! test this.

use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use super::PartitionLog;
use super::maintain::SEGMENT_FILES;
use crate::error::{LogError, Result};
use crate::names::FileKind;
use crate::segment::Segment;

const CLEANED: &str = ".cleaned";
const SWAP: &str = ".swap";

impl PartitionLog {
    /// How often the log has been truncated, or its directory renamed. Work that was begun at a lower count is out of
    /// date.
    pub(crate) fn disruptions(&self) -> u64 {
        self.disruptions.load(Ordering::Acquire)
    }

    /// Whether `segments` are still in the log, and it was neither truncated nor moved since it had seen `disruptions`.
    pub(super) fn has_still(&self, segments: &[Arc<Segment>], disruptions: u64) -> bool {
        let present = self.segments();
        let is_there = |segment: &Arc<Segment>| present.iter().any(|other| Arc::ptr_eq(other, segment));
        self.disruptions() == disruptions && segments.iter().all(is_there)
    }

    /// An empty segment of `.cleaned` files; None after a disruption, when the directory may not be the log's any more.
    pub(super) fn create_cleaned(&self, base_offset: i64, disruptions: u64) -> Result<Option<Arc<Segment>>> {
        let _flush = self.flush_lock();
        if !self.has_still(&[], disruptions) {
            return Ok(None);
        }
        Ok(Some(Arc::new(Segment::create_as(&self.cache, &self.directory, base_offset, CLEANED)?)))
    }

    /// Gives `cleaned` the time of the last modification of `newest_source`.
    pub(super) fn date_cleaned(&self, cleaned: &Segment, newest_source: &Segment) -> Result<()> {
        let source = newest_source.log.path();
        let (_, modified_ms) = self.cache.file_system().stat(&source).map_err(LogError::storage("stat", &source))?;
        cleaned.log.set_modified(modified_ms)
    }

    /// Removes the `.cleaned` files of a cleaning that came to nothing. What stays is removed at the next start.
    pub(super) fn discard(&self, cleaned: &Segment) {
        cleaned.release();
        for kind in SEGMENT_FILES {
            if let Err(problem) = self.remove_if_there(&self.path_of(cleaned, kind, CLEANED)) {
                tracing::warn!("{problem}");
            }
        }
    }

    /// Puts `cleaned` in the place of `sources`. False, and nothing has changed, if they are not the log's any more.
    pub(super) fn replace(&self, sources: &[Arc<Segment>], cleaned: &[Arc<Segment>], disruptions: u64) -> Result<bool> {
        let _flush = self.flush_lock();
        self.check_online()?;
        if !self.has_still(sources, disruptions) {
            return Ok(false);
        }
        let Ok(config) = self.config() else { return Ok(false) };
        if !self.roll_markers().is_empty() {
            // This removes the markers. Recovery would otherwise take the smaller segment for one that lost its end.
            self.sync_records_locked()?;
        }
        sources.iter().try_for_each(|source| self.forget_segment(source))?;
        if let Err(error) = self.to_swap(cleaned) {
            // The files are renamed back, because a later start would complete this swap, however the log has changed
            // by then.
            for segment in cleaned {
                self.or_offline(self.rename_files(segment, SWAP, CLEANED, SEGMENT_FILES))?;
            }
            return Err(error);
        }
        // The swap is committed. After a failure from here on, only the next start can put the files in order.
        self.or_offline(self.finish_swap(sources, cleaned, config.file_delete_delay_ms))?;
        if let Err(problem) = self.record_synced_segments() {
            tracing::warn!("{problem}; the next flush records this segment");
        }
        Ok(true)
    }

    /// The first segment is renamed last: a start discards the `.swap` files that follow a `.cleaned` one.
    fn to_swap(&self, cleaned: &[Arc<Segment>]) -> Result<()> {
        let mut log_last = SEGMENT_FILES;
        log_last.reverse();
        for segment in cleaned.iter().rev() {
            self.rename_files(segment, CLEANED, SWAP, log_last)?;
        }
        self.sync_directory()
    }

    fn finish_swap(&self, sources: &[Arc<Segment>], cleaned: &[Arc<Segment>], delay_ms: i64) -> Result<()> {
        let is_gone = |base_offset: &i64| cleaned.binary_search_by_key(base_offset, |new| new.base_offset).is_err();
        let gone: Vec<i64> = sources.iter().map(|source| source.base_offset).filter(is_gone).collect();
        {
            let mut appender = self.appender();
            let mut segments = self.segments().to_vec();
            let first = segments.partition_point(|segment| segment.base_offset < sources[0].base_offset);
            segments.splice(first..first + sources.len(), cleaned.iter().cloned());
            self.replace_segments(segments);
            for base_offset in &gone {
                appender.snapshots.remove(base_offset);
            }
        }
        for source in sources {
            source.retire();
            self.set_aside(source.base_offset, &SEGMENT_FILES, delay_ms)?;
            self.remove_damage_marker(source)?;
        }
        for base_offset in gone {
            self.set_aside(base_offset, &[FileKind::ProducerSnapshot], delay_ms)?;
        }
        for segment in cleaned {
            self.rename_files(segment, SWAP, "", SEGMENT_FILES)?;
        }
        self.directory_dirty.store(true, Ordering::Release);
        Ok(())
    }

    /// Renames the files of a segment that have `suffix`, in this order.
    fn rename_files(&self, segment: &Segment, suffix: &str, new_suffix: &str, kinds: [FileKind; 4]) -> Result<()> {
        for kind in kinds {
            let file = match kind {
                FileKind::Log => &segment.log,
                FileKind::OffsetIndex => segment.offset_index.file(),
                FileKind::TimeIndex => segment.time_index.file(),
                FileKind::TransactionIndex => segment.transaction_index.file(),
                FileKind::ProducerSnapshot => unreachable!("a snapshot is no file of a segment"),
            };
            let new_name = kind.file_name(segment.base_offset) + new_suffix;
            if self.cache.file_system().exists(&self.path_of(segment, kind, suffix))? {
                file.rename(new_name)?;
            } else if kind == FileKind::TransactionIndex {
                // Nothing was aborted. The next cleaning's file must not be taken for this segment's.
                file.set_name(new_name);
            }
        }
        Ok(())
    }

    fn path_of(&self, segment: &Segment, kind: FileKind, suffix: &str) -> PathBuf {
        self.directory.join(&(kind.file_name(segment.base_offset) + suffix))
    }
}
