//! Reads for read_committed consumers: a range of a segment file, and what of it was aborted (Kafka's `LocalLog`).

use std::sync::Arc;

use super::PartitionLog;
use super::read::FetchSlice;
use crate::error::Result;
use crate::producer_state::EndedTransaction;
use crate::segment::Segment;

impl PartitionLog {
    /// As [`PartitionLog::read`] up to `last_stable_offset`, with the aborted transactions that touch the slice. Some may lie just
    /// behind it.
    pub fn read_committed(
        &self,
        start_offset: i64,
        max_bytes: usize,
        last_stable_offset: i64,
        min_one_batch: bool,
    ) -> Result<(FetchSlice, Vec<EndedTransaction>)> {
        loop {
            let segments = self.segments();
            let slice = self.read(start_offset, max_bytes, last_stable_offset, min_one_batch)?;
            if slice.is_empty() {
                return Ok((slice, Vec::new()));
            }
            let aborted = aborted_in(self, &slice, start_offset, &segments);
            // A segment that was deleted meanwhile has lost its index. The slice is still readable, but the list may be
            // incomplete.
            if Arc::ptr_eq(&segments, &self.segments()) {
                return Ok((slice, aborted?));
            }
        }
    }
}

fn aborted_in(
    log: &PartitionLog,
    slice: &FetchSlice,
    start_offset: i64,
    segments: &Arc<Vec<Arc<Segment>>>,
) -> Result<Vec<EndedTransaction>> {
    let first = segments.partition_point(|segment| segment.base_offset < slice.segment_base_offset);
    let is_below = |ended: &EndedTransaction| ended.last_offset < start_offset;
    let mut aborted = Vec::new();
    let mut end_offset = None;
    let mut next = first;
    loop {
        let place = log.next_segment_with_aborts(segments, next)?;
        let Some(segment) = segments.get(place) else { break };
        next = place + 1;
        if segment.transaction_index.last()?.is_none_or(|last| is_below(&last)) {
            continue;
        }
        let end_offset = match end_offset {
            Some(known) => known,
            None => *end_offset.insert(end_offset_of(slice, &segments[first..])?),
        };
        let mut is_complete = false;
        segment.transaction_index.visit_from(is_below, |ended| {
            if ended.first_offset < end_offset {
                aborted.push(*ended);
            }
            // Whatever ended later began at this offset or above.
            is_complete = ended.last_stable_offset >= end_offset;
            !is_complete
        })?;
        if is_complete {
            break;
        }
    }
    Ok(aborted)
}

/// An offset above everything in the slice, as near as the offset index knows one. `segments` begin with the slice's own.
fn end_offset_of(slice: &FetchSlice, segments: &[Arc<Segment>]) -> Result<i64> {
    let Some(segment) = segments.first() else { return Ok(slice.log_end_offset) };
    let slice_end = slice.position + slice.size_bytes as u64;
    let mut position = None;
    segment.offset_index.visit_from(
        |entry| u64::from(entry.position) < slice_end,
        |entry| {
            position = Some(u64::from(entry.position));
            false
        },
    )?;
    // The batch at that position is read, so that a damaged index cannot hide an aborted transaction.
    if let Some(position) = position
        && let Ok(Some(batch)) = segment.scan(position, |_| true)
    {
        return Ok(batch.header.base_offset);
    }
    Ok(segments.get(1).map_or(slice.log_end_offset, |next| next.base_offset))
}

#[cfg(test)]
mod tests;
