//! Compares a segment's offset index and time index with its batches.
//!
//! Apache Kafka's versions place their entries differently, so this checks only what a look-up relies on.

use super::IntactBatch;
use crate::index::{OffsetEntry, TimeEntry};

pub(crate) struct IndexCheck {
    base_offset: i64,
    /// The entries that no batch has reached yet, the next one last.
    offset_entries: Vec<OffsetEntry>,
    time_entries: Vec<TimeEntry>,
    /// The offset after the last batch so far.
    next_offset: i64,
    /// That of the last offset entry so far.
    indexed_offset: Option<i64>,
    max_timestamp_ms: i64,
    /// That of the last time entry so far.
    indexed_timestamp_ms: Option<i64>,
    is_wrong: bool,
}

impl IndexCheck {
    pub(crate) fn new(base_offset: i64, offset_entries: Vec<OffsetEntry>, time_entries: Vec<TimeEntry>) -> IndexCheck {
        IndexCheck {
            base_offset,
            offset_entries: offset_entries.into_iter().rev().collect(),
            time_entries: time_entries.into_iter().rev().collect(),
            next_offset: base_offset,
            indexed_offset: None,
            max_timestamp_ms: -1,
            indexed_timestamp_ms: None,
            is_wrong: false,
        }
    }

    pub(crate) fn note(&mut self, batch: &IntactBatch) {
        let IntactBatch { position, header, .. } = batch;
        while let Some(entry) = self.offset_entries.pop_if(|entry| u64::from(entry.position) <= *position) {
            let offset = self.base_offset + i64::from(entry.relative_offset);
            let skips_records = offset < self.next_offset;
            let is_out_of_order = self.indexed_offset.replace(offset) >= Some(offset);
            self.is_wrong |= u64::from(entry.position) != *position || skips_records || is_out_of_order;
        }
        self.max_timestamp_ms = self.max_timestamp_ms.max(header.max_timestamp);
        let last_relative_offset = header.last_offset() - self.base_offset;
        let is_reached = |entry: &mut TimeEntry| i64::from(entry.relative_offset) <= last_relative_offset;
        while let Some(entry) = self.time_entries.pop_if(is_reached) {
            let is_newest = entry.timestamp_ms == header.max_timestamp && entry.timestamp_ms == self.max_timestamp_ms;
            self.is_wrong |= !is_newest || self.base_offset + i64::from(entry.relative_offset) < self.next_offset;
            self.indexed_timestamp_ms = Some(entry.timestamp_ms);
        }
        self.next_offset = header.next_offset();
    }

    /// Whether the indexes have to be rebuilt. Retention takes the largest timestamp of a sealed segment from its last time entry.
    pub(crate) fn is_wrong(&self, is_sealed: bool) -> bool {
        let points_past_end = !self.offset_entries.is_empty()
            || !self.time_entries.is_empty()
            || self.indexed_offset.is_some_and(|offset| offset >= self.next_offset);
        let lacks_newest = self.indexed_timestamp_ms.is_some_and(|indexed| indexed < self.max_timestamp_ms);
        self.is_wrong || points_past_end || (is_sealed && lacks_newest)
    }
}
