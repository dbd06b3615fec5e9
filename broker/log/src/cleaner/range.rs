//! What of a log may be cleaned, and whether it is worth it (Kafka's `LogCleanerManager`). Pure.
//!
//! ```text
//! log start ─ clean ─ first dirty offset ─ dirty, to be cleaned ─ end ─ too young or undecided ─ active segment
//! ```
//! Cleaning reads the keys of the dirty part and writes both parts anew.

/// A log, as far as the choice depends on it.
pub(crate) struct LogFacts {
    /// Oldest first; the last one is active and never cleaned.
    pub(crate) segments: Vec<SegmentFacts>,
    pub(crate) log_start_offset: i64,
    pub(crate) log_end_offset: i64,
    /// What lies above may still be truncated, or belongs to a transaction without an outcome.
    pub(crate) last_stable_offset: i64,
    /// From `cleaner-offset-checkpoint`.
    pub(crate) cleaned_to: Option<i64>,
    /// Records written later stay as they are: now − `min.compaction.lag.ms`.
    pub(crate) settled_ms: i64,
    /// Records written earlier must be cleaned: now − `max.compaction.lag.ms`.
    pub(crate) overdue_ms: i64,
}

/// One segment of it.
pub(crate) struct SegmentFacts {
    pub(crate) base_offset: i64,
    pub(crate) size_bytes: u64,
    /// Timestamp of its first batch; `i64::MAX` if nobody asks.
    pub(crate) first_timestamp_ms: i64,
    /// Largest timestamp; `i64::MIN` if nobody asks.
    pub(crate) max_timestamp_ms: i64,
}

/// The part of a log that a cleaning would work on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CleanableRange {
    /// Records from here on have not been cleaned yet.
    pub first_dirty_offset: i64,
    /// Where cleaning ends: the base offset of the first segment that must stay as it is.
    pub end_offset: i64,
    /// Bytes of segments below the first dirty offset.
    pub clean_bytes: u64,
    /// Bytes of segments between the two offsets.
    pub dirty_bytes: u64,
    /// It holds records older than `max.compaction.lag.ms`.
    pub is_overdue: bool,
}

impl CleanableRange {
    pub(crate) fn of(log: &LogFacts) -> CleanableRange {
        let (active, sealed) = log.segments.split_last().expect("a log has a segment");
        let in_log = |offset: &i64| (log.log_start_offset..=log.log_end_offset).contains(offset);
        let first_dirty_offset = log.cleaned_to.filter(in_log).unwrap_or(log.log_start_offset);
        // The segment that holds the first dirty offset is dirty as a whole.
        let clean_count = log.segments.partition_point(|segment| segment.base_offset <= first_dirty_offset) - 1;
        let dirty = sealed.get(clean_count..).unwrap_or_default();

        let too_young = dirty.iter().find(|segment| segment.max_timestamp_ms > log.settled_ms);
        let bound_offset = too_young.unwrap_or(active).base_offset.min(log.last_stable_offset);
        let end_offset = log.segments.iter().rfind(|segment| segment.base_offset <= bound_offset);
        let end_offset = end_offset.map_or(first_dirty_offset, |segment| segment.base_offset.max(first_dirty_offset));

        let size = |segments: &[SegmentFacts]| segments.iter().map(|segment| segment.size_bytes).sum();
        // The first dirty offset may be inside a segment that must stay. Cleaning would then make no progress.
        let cleanable_count = dirty.partition_point(|segment| segment.base_offset.max(first_dirty_offset) < end_offset);
        CleanableRange {
            first_dirty_offset,
            end_offset,
            clean_bytes: size(&log.segments[..clean_count]),
            dirty_bytes: size(&dirty[..cleanable_count]),
            is_overdue: dirty.iter().any(|segment| segment.first_timestamp_ms < log.overdue_ms),
        }
    }

    /// Share of the bytes looked at that is dirty (`min.cleanable.dirty.ratio` is the least that is worth a cleaning).
    pub fn dirty_ratio(&self) -> f64 {
        self.dirty_bytes as f64 / (self.clean_bytes + self.dirty_bytes).max(1) as f64
    }

    /// Whether the log should be cleaned.
    pub(crate) fn is_due(&self, min_dirty_ratio: f64) -> bool {
        self.dirty_bytes > 0 && (self.is_overdue || self.dirty_ratio() > min_dirty_ratio)
    }
}

/// Splits segments, given by base offset and size in bytes, into runs that make one segment each: small ones are joined, so that
/// repeated cleaning does not leave ever more and ever smaller files. `end_offset` is where the last one ends. Returns the lengths.
pub(crate) fn group_segments(segments: &[(i64, u64)], end_offset: i64, segment_bytes: u64) -> Vec<usize> {
    let mut groups: Vec<usize> = Vec::new();
    let (mut group_base_offset, mut group_bytes) = (0, 0);
    for (index, (base_offset, size_bytes)) in segments.iter().enumerate() {
        let next_offset = segments.get(index + 1).map_or(end_offset, |(next, _)| *next);
        let fits =
            group_bytes + size_bytes <= segment_bytes && next_offset - 1 - group_base_offset <= i64::from(i32::MAX);
        match groups.last_mut().filter(|_| fits) {
            Some(count) => {
                *count += 1;
                group_bytes += size_bytes;
            }
            None => {
                groups.push(1);
                (group_base_offset, group_bytes) = (*base_offset, *size_bytes);
            }
        }
    }
    groups
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Four segments of 100 bytes at 0, 10, 20 and 30 with timestamps like their offsets; the last is active and ends at 35.
    fn log() -> LogFacts {
        let segment = |base_offset| SegmentFacts {
            base_offset,
            size_bytes: 100,
            first_timestamp_ms: base_offset,
            max_timestamp_ms: base_offset + 9,
        };
        LogFacts {
            segments: [0, 10, 20, 30].map(segment).into(),
            log_start_offset: 0,
            log_end_offset: 35,
            last_stable_offset: 35,
            cleaned_to: None,
            settled_ms: i64::MAX,
            overdue_ms: i64::MIN,
        }
    }

    /// First dirty offset, end, clean bytes, dirty bytes.
    fn range(change: impl FnOnce(&mut LogFacts)) -> (i64, i64, u64, u64) {
        let mut log = log();
        change(&mut log);
        let range = CleanableRange::of(&log);
        (range.first_dirty_offset, range.end_offset, range.clean_bytes, range.dirty_bytes)
    }

    #[test]
    fn cleaning_goes_from_the_checkpoint_to_what_must_stay() {
        assert_eq!(range(|_| ()), (0, 30, 0, 300), "all but the active segment");
        assert_eq!(range(|log| log.cleaned_to = Some(20)), (20, 30, 200, 100));
        assert_eq!(range(|log| log.cleaned_to = Some(25)), (25, 30, 200, 100), "the last map was full there");
        assert_eq!(range(|log| log.cleaned_to = Some(30)), (30, 30, 300, 0), "nothing new");
        assert_eq!(range(|log| log.cleaned_to = Some(33)), (33, 33, 300, 0), "nor below it, as Apache may leave it");
        assert_eq!(range(|log| log.last_stable_offset = 20), (0, 20, 0, 200));
        assert_eq!(range(|log| log.last_stable_offset = 19), (0, 10, 0, 100), "whole segments only");
        assert_eq!(range(|log| log.last_stable_offset = 3), (0, 0, 0, 0));
        assert_eq!(range(|log| log.settled_ms = 18), (0, 10, 0, 100), "the second is too young");
        assert_eq!(range(|log| log.settled_ms = 19), (0, 20, 0, 200));
        assert_eq!(range(|log| log.segments.truncate(1)), (0, 0, 0, 0), "only the active segment");
    }

    /// The cleaner rewrote the log without a pause until the last stable offset moved.
    #[test]
    fn nothing_is_dirty_while_the_segment_of_the_first_dirty_offset_must_stay() {
        for last_stable_offset in [22, 25, 27] {
            let checkpointed = LogFacts { cleaned_to: Some(25), last_stable_offset, ..log() };
            let mut started = LogFacts { log_start_offset: 25, last_stable_offset, ..log() };
            started.segments.drain(..2);
            for log in [checkpointed, started] {
                let range = CleanableRange::of(&log);
                assert_eq!((range.end_offset, range.dirty_bytes, range.is_due(0.0)), (25, 0, false));
            }
        }
    }

    #[test]
    fn a_checkpoint_that_is_not_in_the_log_counts_for_nothing() {
        assert_eq!(range(|log| log.cleaned_to = Some(36)), (0, 30, 0, 300));
        assert_eq!(
            range(|log| {
                log.segments.remove(0);
                (log.log_start_offset, log.cleaned_to) = (12, Some(5));
            }),
            (12, 30, 0, 200)
        );
    }

    #[test]
    fn a_log_is_due_by_its_dirt_or_its_age() {
        let due = |cleaned_to, overdue_ms| {
            let range = CleanableRange::of(&LogFacts { cleaned_to: Some(cleaned_to), overdue_ms, ..log() });
            (range.is_due(0.3), range.is_due(0.4))
        };
        assert_eq!(due(20, i64::MIN), (true, false), "a third is dirty");
        assert_eq!(due(20, 20), (true, false));
        assert_eq!(due(20, 21), (true, true), "and older than allowed");
        assert_eq!(due(30, 50), (false, false), "nothing can be cleaned");
    }

    #[test]
    fn small_neighbours_become_one_segment() {
        let groups = |segments: &[(i64, u64)], end_offset| group_segments(segments, end_offset, 100);
        assert_eq!(groups(&[(0, 40), (10, 40), (20, 40), (30, 60), (40, 100), (50, 0), (60, 300)], 70), [2, 2, 2, 1]);
        let far = i64::from(i32::MAX);
        assert_eq!(groups(&[(5, 1), (9, 1)], far + 6), [2], "the last offset fits 31 bits");
        assert_eq!(groups(&[(5, 1), (9, 1)], far + 7), [1, 1]);
        assert!(groups(&[], 0).is_empty());
    }
}
