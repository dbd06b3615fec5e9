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
    /// Below this offset, compaction has removed aborted records together with their entries in the index.
    cleaned_to: i64,
    /// The producers whose open transaction has a batch from another replica below `cleaned_to`. It may be such an aborted one.
    maybe_aborted: BTreeSet<i64>,
    /// A lost transaction index looks like that of a segment without aborted transactions.
    has_index: bool,
    /// The segment is known to have had one. A marker that is known to be lost then counts as an abort, which is the safer guess.
    is_index_lost: bool,
    /// Whether an intact abort marker lacks its entry in the index. A missing entry then proves no commit.
    is_index_incomplete: bool,
    found: LostMarkers,
}

impl MarkerCheck {
    /// `aborted` is the segment's transaction index. `open_before` has the producers with an open transaction at its start, and
    /// `producers_after` is the state at its end. Each may be unknown.
    pub(crate) fn new(
        offsets: Range<i64>,
        damaged: Vec<Range<i64>>,
        aborted: Option<impl Iterator<Item = EndedTransaction>>,
        open_before: Option<&[i64]>,
        producers_after: Option<ProducerState>,
        cleaned_to: i64,
    ) -> MarkerCheck {
        let mut events = BTreeSet::new();
        let is_index_lost = aborted.is_none();
        for entry in aborted.into_iter().flatten() {
            events.insert((entry.first_offset, Event::Begin, entry.producer_id));
            events.insert((entry.last_offset, Event::Abort, entry.producer_id));
        }
        let has_index = !events.is_empty();
        for (first_offset, producer_id) in producers_after.iter().flat_map(ProducerState::open_transactions) {
            events.insert((first_offset, Event::Begin, producer_id));
        }
        events.retain(|(offset, _, _)| offsets.contains(offset));
        MarkerCheck {
            open: open_before.into_iter().flatten().map(|producer_id| (*producer_id, offsets.start)).collect(),
            remaining: offsets,
            damaged,
            lost: Vec::new(),
            events,
            producers_after,
            cleaned_to,
            maybe_aborted: BTreeSet::new(),
            has_index,
            is_index_lost,
            is_index_incomplete: false,
            found: LostMarkers { by_offset: BTreeMap::new(), is_uncertain: open_before.is_none() },
        }
    }

    /// `producers` is the state before this batch.
    pub(crate) fn note(&mut self, header: &BatchHeader, marker: Option<EndTransaction>, producers: &ProducerState) {
        self.advance_to(header.base_offset, producers);
        self.remaining.start = header.next_offset();
        let is_compacted = header.base_offset < self.cleaned_to;
        if marker.is_some_and(|marker| marker.control_type == ControlType::Abort) {
            // An entry in the index would have ended the transaction. Either this marker aborts nothing, or its entry is missing.
            if let Some(&from) = self.open.get(&header.producer_id).filter(|_| !is_compacted) {
                self.is_index_incomplete |=
                    !self.has_index || self.unused_lost_offset(from..header.base_offset).is_none();
            }
            self.commit_before(header.base_offset, header.producer_id, producers);
        } else if marker.is_some() {
            self.close(header.producer_id);
        } else if header.is_control() {
            // Compaction empties a marker only when no batch of its transaction is left.
            self.commit_before(header.base_offset, header.producer_id, producers);
        } else if header.is_transactional() {
            self.open.insert(header.producer_id, header.next_offset());
            if is_compacted && overlaps(&self.damaged, header.base_offset..header.next_offset()).next().is_some() {
                self.maybe_aborted.insert(header.producer_id);
            }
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
        if self.is_index_lost {
            self.found.by_offset.values_mut().for_each(|marker| marker.control_type = ControlType::Abort);
            self.found.is_uncertain = true;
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
                    self.close(producer_id);
                    self.restore(at..at + 1, LostMarker::new(ControlType::Abort, producer_id, producers));
                }
            }
        }
    }

    fn close(&mut self, producer_id: i64) {
        self.open.remove(&producer_id);
        self.maybe_aborted.remove(&producer_id);
    }

    /// The producer had no open transaction at `offset`.
    fn commit_before(&mut self, offset: i64, producer_id: i64, producers: &ProducerState) {
        let Some(from) = self.open.remove(&producer_id) else { return };
        if self.maybe_aborted.remove(&producer_id) {
            self.note_doubt(from..offset);
        } else {
            self.restore(from..offset, LostMarker::new(ControlType::Commit, producer_id, producers));
        }
    }

    fn note_doubt(&mut self, among: Range<i64>) {
        self.found.is_uncertain |= overlaps(&self.lost, among).any(|lost| !lost.is_empty());
    }

    /// The calls come in the order of `among.end`, so taking the lowest offset leaves room for every other lost marker.
    fn restore(&mut self, among: Range<i64>, marker: LostMarker) {
        if let Some(offset) = self.unused_lost_offset(among.clone()) {
            self.found.by_offset.insert(offset, marker);
        } else {
            self.note_doubt(among);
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

#[cfg(test)]
mod tests {
    use super::*;

    const PRODUCER_ID: i64 = 7;

    fn data(offset: i64) -> Bytes {
        let mut batch = BatchBuilder::new(offset).producer(PRODUCER_ID, 0, 0).transactional();
        batch.append(0, None, None, &[]);
        batch.build()
    }

    fn abort(offset: i64) -> Bytes {
        LostMarker::new(ControlType::Abort, PRODUCER_ID, &ProducerState::default()).batch(offset, 0)
    }

    /// The check of a compacted segment without an index, after one batch at offset 10 and one marker at offset 30.
    fn check(damaged: Range<i64>, is_marker_empty: bool) -> (Vec<i64>, bool) {
        let producers = ProducerState::default();
        let after = Some(ProducerState::default());
        let mut check = MarkerCheck::new(0..40, Vec::from([damaged]), Some(std::iter::empty()), Some(&[]), after, 40);
        check.note(&BatchHeader::parse(&data(10)).unwrap(), None, &producers);
        let marker = EndTransaction { control_type: ControlType::Abort, coordinator_epoch: 0, timestamp_ms: 0 };
        check.note(&BatchHeader::parse(&abort(30)).unwrap(), (!is_marker_empty).then_some(marker), &producers);
        let found = check.finish(&producers);
        (found.offsets(), found.is_uncertain)
    }

    #[test]
    fn a_batch_from_a_replica_that_has_not_compacted_is_not_committed_on_a_guess() {
        assert_eq!(check(5..25, false), (vec![], true));
        assert_eq!(check(15..25, false), (vec![15], false));
    }

    #[test]
    fn an_empty_marker_does_not_replace_a_lost_one() {
        assert_eq!(check(11..12, true), (vec![11], false));
    }
}
