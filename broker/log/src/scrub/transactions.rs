//! Compares the `.txnindex` files of a log with its batches, and computes the right entries. Pure.
//!
//! A gap in the offsets can hide batches and markers, so only what was seen since the last gap proves an entry wrong. Compaction
//! also keeps entries that begin before the batches that are left, and drops those of which no batch is left.

use std::collections::BTreeMap;

use kedge_protocol::batch::ControlType;

use super::IntactBatch;
use crate::producer_state::EndedTransaction;

/// The check of one log, from its first segment on.
#[derive(Default)]
pub(crate) struct TransactionCheck {
    next_offset: i64,
    /// By producer ID, the offset of the first batch of an open transaction since the last gap.
    open: BTreeMap<i64, i64>,
    /// The same, but across gaps.
    maybe_open: BTreeMap<i64, i64>,
    /// By producer ID, the offset after its last marker.
    ended_at: BTreeMap<i64, i64>,
    /// The entries of the current segment's file that no marker has claimed, by the offset of their marker.
    unclaimed: BTreeMap<i64, EndedTransaction>,
    /// What that file should have, so far.
    entries: Vec<EndedTransaction>,
}

impl TransactionCheck {
    pub(crate) fn begin_segment(&mut self, stored: &[EndedTransaction]) {
        self.unclaimed = stored.iter().map(|entry| (entry.last_offset, *entry)).collect();
        self.entries.clear();
    }

    /// The entries that the segment's file should have.
    pub(crate) fn end_segment(&mut self) -> Vec<EndedTransaction> {
        let mut entries = std::mem::take(&mut self.entries);
        entries.sort_by_key(|entry| entry.last_offset);
        entries
    }

    pub(crate) fn note(&mut self, batch: &IntactBatch) {
        let header = &batch.header;
        if header.base_offset != self.next_offset {
            self.open.clear();
            self.keep_entries_in_gap(header.base_offset);
        }
        self.next_offset = header.next_offset();
        let producer_id = header.producer_id;
        match batch.marker {
            Some(marker) => {
                if marker.control_type == ControlType::Abort {
                    let entry = self.entry_for_abort(producer_id, header.last_offset());
                    self.entries.extend(entry);
                }
                self.open.remove(&producer_id);
                self.maybe_open.remove(&producer_id);
                self.ended_at.insert(producer_id, header.next_offset());
            }
            None if header.is_transactional() && !header.is_control() => {
                self.open.entry(producer_id).or_insert(header.base_offset);
                self.maybe_open.entry(producer_id).or_insert(header.base_offset);
            }
            None => {}
        }
    }

    /// An entry whose marker is lost is all that still hides the aborted records before it.
    pub(crate) fn keep_entries_in_gap(&mut self, end_offset: i64) {
        let gap = self.next_offset..end_offset.max(self.next_offset);
        self.entries.extend(self.unclaimed.range(gap).map(|(_, entry)| *entry));
    }

    fn entry_for_abort(&mut self, producer_id: i64, marker_offset: i64) -> Option<EndedTransaction> {
        let seen_from = self.open.get(&producer_id).copied();
        let lowest = self.ended_at.get(&producer_id).copied().unwrap_or(0);
        let possible_starts = lowest..=seen_from.unwrap_or(marker_offset - 1);
        let stored = self.unclaimed.remove(&marker_offset).or_else(|| {
            // The damaged field may be the marker's offset.
            let first_seen = *self.maybe_open.get(&producer_id)?;
            let is_own = |entry: &&EndedTransaction| {
                entry.producer_id == producer_id && (lowest..=first_seen).contains(&entry.first_offset)
            };
            let wrong_offset = self.unclaimed.values().find(is_own)?.last_offset;
            self.unclaimed.remove(&wrong_offset)
        });
        let first_offset = match stored {
            Some(entry) if possible_starts.contains(&entry.first_offset) => entry.first_offset,
            Some(_) => *self.maybe_open.get(&producer_id)?,
            None => seen_from?,
        };
        let highest_stable = |open: &BTreeMap<i64, i64>| {
            let others = open.iter().filter(|(other, _)| **other != producer_id);
            others.map(|(_, first_offset)| *first_offset).min().unwrap_or(marker_offset + 1)
        };
        // A value that is too low only makes a reader look at more entries.
        let last_stable_offset = match stored {
            Some(entry) if entry.last_stable_offset <= highest_stable(&self.open) => entry.last_stable_offset,
            _ => highest_stable(&self.maybe_open),
        };
        Some(EndedTransaction { producer_id, first_offset, last_offset: marker_offset, last_stable_offset })
    }
}
