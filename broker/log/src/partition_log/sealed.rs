//! What searches have learned about the sealed segments of a log, so that the next search need not visit them all.
//!
//! A wrong entry here would hide records from a search by time, or an aborted transaction from a consumer. So the summary belongs to one
//! list of segments, leaves out the last of them, which is the only one that is appended to, and is dropped whenever recovery, a repair
//! or a truncation has changed any segment in place (`FileCache::changes_in_place`). That count is read before the
//! segments are, and raised after they have changed. A change beside a search therefore makes the next search start again.

use std::ops::Range;
use std::sync::{Arc, Weak};

use super::PartitionLog;
use crate::error::Result;
use crate::segment::Segment;

type Segments = Vec<Arc<Segment>>;

#[derive(Default)]
pub(super) struct SealedSummary {
    of: Weak<Segments>,
    changes_in_place: u64,
    /// For each of the first segments, the largest timestamp in it or in one before it.
    latest_ms: Vec<i64>,
    /// The longest known run of segments without aborted transactions.
    without_aborts: Range<usize>,
}

impl PartitionLog {
    /// The summary is filled from the disk. A search that finds it in use does without it rather than wait.
    fn with_summary<T>(&self, segments: &Arc<Segments>, search: impl FnOnce(&mut SealedSummary) -> T) -> T {
        let Some(mut summary) = self.sealed.try_lock() else { return search(&mut SealedSummary::default()) };
        let changes_in_place = self.cache.changes_in_place();
        if summary.of.as_ptr() != Arc::as_ptr(segments) || summary.changes_in_place != changes_in_place {
            *summary = SealedSummary { of: Arc::downgrade(segments), changes_in_place, ..SealedSummary::default() };
        }
        search(&mut summary)
    }

    /// The place of the first sealed segment that has a timestamp at or after `timestamp_ms`, or else that of the last segment.
    pub(super) fn first_segment_reaching(&self, segments: &Arc<Segments>, timestamp_ms: i64) -> Result<usize> {
        self.with_summary(segments, |SealedSummary { latest_ms, .. }| {
            extend_until(latest_ms, segments, timestamp_ms)?;
            Ok(latest_ms.partition_point(|latest_ms| *latest_ms < timestamp_ms))
        })
    }

    /// The first segment that has the log's largest timestamp, with that timestamp.
    pub(super) fn latest_segment<'a>(&self, segments: &'a Arc<Segments>) -> Result<(i64, &'a Arc<Segment>)> {
        let active = segments.last().expect("a log has a segment");
        let active_ms = active.max_timestamp()?.0;
        self.with_summary(segments, |SealedSummary { latest_ms, .. }| {
            extend_until(latest_ms, segments, i64::MAX)?;
            Ok(match latest_ms.last().filter(|sealed_ms| **sealed_ms >= active_ms) {
                Some(sealed_ms) => (*sealed_ms, &segments[latest_ms.partition_point(|ms| ms < sealed_ms)]),
                None => (active_ms, active),
            })
        })
    }

    /// The place of the first sealed segment from `from` on that has aborted transactions, or else that of the last segment.
    pub(super) fn next_segment_with_aborts(&self, segments: &Arc<Segments>, from: usize) -> Result<usize> {
        if from + 1 >= segments.len() {
            return Ok(from);
        }
        self.with_summary(segments, |SealedSummary { without_aborts: known, .. }| {
            let mut run = from..from;
            while run.end + 1 < segments.len() {
                if known.contains(&run.end) {
                    run = run.start.min(known.start)..known.end;
                } else if segments[run.end].transaction_index.last()?.is_none() {
                    run.end += 1;
                } else {
                    break;
                }
            }
            if run.len() > known.len() {
                *known = run.clone();
            }
            Ok(run.end)
        })
    }
}

/// Adds sealed segments to `latest_ms` until it reaches `timestamp_ms`.
fn extend_until(latest_ms: &mut Vec<i64>, segments: &[Arc<Segment>], timestamp_ms: i64) -> Result<()> {
    while latest_ms.len() + 1 < segments.len() && latest_ms.last().is_none_or(|last_ms| *last_ms < timestamp_ms) {
        let own_ms = segments[latest_ms.len()].max_timestamp()?.0;
        latest_ms.push(latest_ms.last().map_or(own_ms, |last_ms| own_ms.max(*last_ms)));
    }
    Ok(())
}
