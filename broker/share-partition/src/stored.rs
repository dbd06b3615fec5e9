//! The state of a share partition as the share coordinator stores it, and the rule by which an update is merged into it.

use std::{collections::BTreeMap, ops::Range};

/// The stored state of a record, with Kafka's numbers. A lock is never stored.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum DeliveryState {
    /// It can be delivered.
    Available = 0,
    /// A member has accepted it.
    Acknowledged = 2,
    /// It is on its way to the dead-letter queue.
    Archiving = 3,
    /// It will not be delivered again, although nobody has accepted it.
    Archived = 4,
}

impl DeliveryState {
    /// The state with this number. Any other number counts as available, so that no record is skipped.
    pub fn from_code(code: i8) -> DeliveryState {
        let states = [DeliveryState::Acknowledged, DeliveryState::Archiving, DeliveryState::Archived];
        states.into_iter().find(|state| *state as i8 == code).unwrap_or(DeliveryState::Available)
    }

    /// Whether nothing is left to do for the record.
    pub fn is_complete(self) -> bool {
        matches!(self, DeliveryState::Acknowledged | DeliveryState::Archived)
    }
}

/// Consecutive records with the same state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateBatch {
    /// Their offsets.
    pub offsets: Range<i64>,
    /// How often each was delivered.
    pub delivery_count: i16,
    /// Their state.
    pub state: DeliveryState,
}

/// The whole state of a share partition, or an update to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StoredState {
    /// Every earlier record is complete. It is -1 until the first leader has chosen it.
    pub start_offset: i64,
    /// How many offsets from the start on are complete, for the group's lag. It is -1 if that is unknown.
    pub complete_count: i32,
    /// An offset without a batch is available, and was never delivered.
    pub batches: Vec<StateBatch>,
}

impl StoredState {
    /// The state of a partition of which nothing was delivered.
    pub fn starting_at(start_offset: i64) -> StoredState {
        StoredState { start_offset, complete_count: if start_offset < 0 { -1 } else { 0 }, batches: Vec::new() }
    }

    /// Applies an update as Apache Kafka's share coordinator does. Afterwards, the batches are in order and do not overlap.
    ///
    /// The start offset never falls. Where batches overlap, the higher delivery count wins, and then the higher state. The order of the
    /// updates therefore does not matter, and one that is repeated or arrives late does no harm.
    pub fn merge(&mut self, update: &StoredState) {
        if update.start_offset > self.start_offset {
            (self.start_offset, self.complete_count) = (update.start_offset, update.complete_count);
        } else if update.start_offset == self.start_offset {
            self.complete_count = self.complete_count.max(update.complete_count);
        }
        let mut edges = Vec::new();
        for batch in self.batches.iter().chain(&update.batches) {
            let (offsets, rank) = (&batch.offsets, (batch.delivery_count, batch.state));
            let first_offset = offsets.start.max(self.start_offset);
            if first_offset < offsets.end {
                edges.extend([(first_offset, 1, rank), (offsets.end, -1, rank)]);
            }
        }
        edges.sort_unstable();
        self.batches.clear();
        let (mut open, mut from_offset) = (BTreeMap::new(), 0);
        for (offset, step, rank) in edges {
            if let Some((&(delivery_count, state), _)) = open.last_key_value().filter(|_| from_offset < offset) {
                push_joined(&mut self.batches, StateBatch { offsets: from_offset..offset, delivery_count, state });
            }
            from_offset = offset;
            *open.entry(rank).or_insert(0) += step;
            open.retain(|_, count: &mut i32| *count > 0);
        }
    }
}

/// Appends a batch, or extends the last one if it continues that.
pub(crate) fn push_joined(batches: &mut Vec<StateBatch>, next: StateBatch) {
    let continued = (next.offsets.start, next.delivery_count, next.state);
    match batches.last_mut().filter(|last| (last.offsets.end, last.delivery_count, last.state) == continued) {
        Some(last) => last.offsets.end = next.offsets.end,
        None => batches.push(next),
    }
}
