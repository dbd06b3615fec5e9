//! Finds the transaction markers that were among a segment's lost records, so that a repair can write them again. Pure.
//!
//! Without its marker, a transaction never ends, or shares the outcome of the producer's next one. Two files still describe the
//! segment as it was. Its transaction index has the offset of each abort marker. That index and the producer snapshot after the segment
//! also tell where a producer had no open transaction. One that the remaining batches leave open there was committed.
//!
//! A lost commit marker that is followed by another commit is not found. Both transactions are still committed.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;
use kedge_protocol::batch::{BatchBuilder, BatchHeader, ControlType, NO_SEQUENCE};

use crate::producer_state::{EndTransaction, EndedTransaction, ProducerState};

/// What the loss of a segment's damaged records means for its transactions.
#[derive(Debug, Default)]
pub struct LostMarkers {
    pub(crate) by_offset: BTreeMap<i64, LostMarker>,
    /// Whether more commit markers may be lost, for example because a producer snapshot is missing too.
    pub is_uncertain: bool,
}

impl LostMarkers {
    /// The offsets at which markers have to be written.
    pub fn offsets(&self) -> Vec<i64> {
        self.by_offset.keys().copied().collect()
    }
}

/// Its epochs and its timestamp are the last that the log has of the producer, so it fences nobody.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LostMarker {
    control_type: ControlType,
    producer_id: i64,
    producer_epoch: i16,
    coordinator_epoch: i32,
    timestamp_ms: i64,
}

impl LostMarker {
    fn new(control_type: ControlType, producer_id: i64, producers: &ProducerState) -> LostMarker {
        let known = producers.producers().get(&producer_id);
        LostMarker {
            control_type,
            producer_id,
            producer_epoch: known.map_or(0, |known| known.producer_epoch),
            coordinator_epoch: known.map_or(0, |known| known.coordinator_epoch.max(0)),
            timestamp_ms: known.map_or(-1, |known| known.last_timestamp_ms),
        }
    }

    pub(crate) fn batch(&self, offset: i64, leader_epoch: i32) -> Bytes {
        let mut batch = BatchBuilder::new(offset)
            .partition_leader_epoch(leader_epoch)
            .producer(self.producer_id, self.producer_epoch, NO_SEQUENCE)
            .transactional()
            .control();
        batch.append_transaction_marker(self.timestamp_ms, self.control_type, self.coordinator_epoch);
        batch.build()
    }
}

/// What the files say that a producer has done at an offset.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Event {
    Begin,
    Abort,
}

/// The check of one segment. It is shown the batches that remain, in order.
pub(crate) struct MarkerCheck {
    start_offset: i64,
    /// The offsets from the end of the last batch to the end of the segment.
    remaining: Range<i64>,
    damaged: Vec<Range<i64>>,
    /// The damaged offsets that no batch has filled so far.
    lost: Vec<Range<i64>>,
    /// Those that are still ahead, each with its offset and producer ID.
    events: BTreeSet<(i64, Event, i64)>,
    /// For each producer with an open transaction, the offset after its last batch.
    open: BTreeMap<i64, i64>,
    producers_after: Option<ProducerState>,
    /// Compaction removes aborted records together with their entries, so an abort marker without an entry is then normal.
    is_compacted: bool,
    /// The commits of transactions without a batch in a compacted segment, each with its possible offsets. Compaction may have
    /// removed those transactions, so they get only the lost offsets that the others leave.
    postponed: Vec<(Range<i64>, LostMarker)>,
    /// A lost transaction index looks like that of a segment without aborted transactions.
    has_index: bool,
    /// Whether an intact abort marker lacks its entry in the index. A missing entry then proves no commit.
    is_index_incomplete: bool,
    found: LostMarkers,
}

impl MarkerCheck {
    /// `aborted` is the segment's transaction index. The producer states are those at its two ends, if they are known.
    pub(crate) fn new(
        offsets: Range<i64>,
        damaged: Vec<Range<i64>>,
        aborted: impl Iterator<Item = EndedTransaction>,
        producers_before: Option<&ProducerState>,
        producers_after: Option<ProducerState>,
        is_compacted: bool,
    ) -> MarkerCheck {
        let mut events = BTreeSet::new();
        for entry in aborted {
            events.insert((entry.first_offset, Event::Begin, entry.producer_id));
            events.insert((entry.last_offset, Event::Abort, entry.producer_id));
        }
        let has_index = !events.is_empty();
        for (first_offset, producer_id) in producers_after.iter().flat_map(ProducerState::open_transactions) {
            events.insert((first_offset, Event::Begin, producer_id));
        }
        events.retain(|(offset, _, _)| offsets.contains(offset));
        let open = producers_before.into_iter().flat_map(ProducerState::open_transactions);
        MarkerCheck {
            open: open.map(|(_, producer_id)| (producer_id, offsets.start)).collect(),
            start_offset: offsets.start,
            remaining: offsets,
            damaged,
            lost: Vec::new(),
            events,
            producers_after,
            is_compacted,
            postponed: Vec::new(),
            has_index,
            is_index_incomplete: false,
            found: LostMarkers { by_offset: BTreeMap::new(), is_uncertain: producers_before.is_none() },
        }
    }

    /// `producers` is the state before this batch.
    pub(crate) fn note(&mut self, header: &BatchHeader, marker: Option<EndTransaction>, producers: &ProducerState) {
        self.advance_to(header.base_offset, producers);
        self.remaining.start = header.next_offset();
        if marker.is_some_and(|marker| marker.control_type == ControlType::Abort) {
            // An entry in the index would have ended the transaction. Either this marker aborts nothing, or its entry is missing.
            if let Some(&from) = self.open.get(&header.producer_id).filter(|_| !self.is_compacted) {
                self.is_index_incomplete |=
                    !self.has_index || self.unused_lost_offset(from..header.base_offset).is_none();
            }
            self.commit_before(header.base_offset, header.producer_id, producers);
        } else if header.is_control() {
            self.open.remove(&header.producer_id);
        } else if header.is_transactional() {
            self.open.insert(header.producer_id, header.next_offset());
        }
    }

    /// `producers` is the state after the last batch.
    pub(crate) fn finish(mut self, producers: &ProducerState) -> LostMarkers {
        let end_offset = self.remaining.end;
        self.advance_to(end_offset, producers);
        for producer_id in self.open.clone().into_keys() {
            match &self.producers_after {
                Some(after) if after.is_open(producer_id) => {}
                Some(_) => self.commit_before(end_offset, producer_id, producers),
                None => self.found.is_uncertain = true,
            }
        }
        for (among, marker) in std::mem::take(&mut self.postponed) {
            self.restore(among, marker);
        }
        if self.is_index_incomplete {
            self.found.by_offset.retain(|_, marker| marker.control_type == ControlType::Abort);
            self.found.is_uncertain = true;
        }
        self.found
    }

    /// Passes the gap before `offset`, and the events up to and including it.
    fn advance_to(&mut self, offset: i64, producers: &ProducerState) {
        let gap = self.remaining.start..offset;
        if !gap.is_empty() {
            // Compaction leaves gaps too.
            self.lost.extend(overlaps(&self.damaged, gap));
        }
        while let Some((at, event, producer_id)) = self.events.first().copied().filter(|(at, _, _)| *at <= offset) {
            self.events.pop_first();
            match event {
                Event::Begin => self.commit_before(at, producer_id, producers),
                Event::Abort => {
                    self.open.remove(&producer_id);
                    self.restore(at..at + 1, LostMarker::new(ControlType::Abort, producer_id, producers));
                }
            }
        }
    }

    /// The producer had no open transaction at `offset`.
    fn commit_before(&mut self, offset: i64, producer_id: i64, producers: &ProducerState) {
        let Some(from) = self.open.remove(&producer_id) else { return };
        let marker = LostMarker::new(ControlType::Commit, producer_id, producers);
        if self.is_compacted && from == self.start_offset {
            self.postponed.push((from..offset, marker));
        } else {
            self.restore(from..offset, marker);
        }
    }

    /// The calls come in the order of `among.end`, so taking the lowest offset leaves room for every other lost marker.
    fn restore(&mut self, among: Range<i64>, marker: LostMarker) {
        if let Some(offset) = self.unused_lost_offset(among.clone()) {
            self.found.by_offset.insert(offset, marker);
        } else {
            self.found.is_uncertain |= overlaps(&self.lost, among).any(|lost| !lost.is_empty());
        }
    }

    fn unused_lost_offset(&self, among: Range<i64>) -> Option<i64> {
        overlaps(&self.lost, among).flatten().find(|offset| !self.found.by_offset.contains_key(offset))
    }
}

/// The parts of the ascending `ranges` that lie within `bounds`.
fn overlaps(ranges: &[Range<i64>], bounds: Range<i64>) -> impl Iterator<Item = Range<i64>> {
    let later = &ranges[ranges.partition_point(|range| range.end <= bounds.start)..];
    let within = later.iter().take_while(move |range| range.start < bounds.end);
    within.map(move |range| range.start.max(bounds.start)..range.end.min(bounds.end))
}
