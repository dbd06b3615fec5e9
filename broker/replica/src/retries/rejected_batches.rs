//! The batches that this broker has recently rejected with a retriable error. Pure.
//!
//! A log accepts any sequence from a producer that it does not know. Without this table, a later batch could be appended before the
//! rejected one is sent again, which would then be out of order for good. librdkafka would even report it as delivered.
//!
//! The table is not part of a log, because a batch is also rejected if its log does not exist yet, or is on a disk that hangs.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher, BuildHasherDefault, DefaultHasher, Hash},
};

use kedge_metadata_state::MonotonicTime;
use kedge_protocol::batch::{BatchHeader, is_later_sequence};

/// Twice the default time for which a request stays in flight, and half the default time for which a Java producer retries.
const RETENTION_MS: i64 = 60_000;
/// Limits the table to about 25 MB.
const BATCHES_MAX: usize = 250_000;

/// One producer's batches for one partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct ProducerPartition {
    producer_id: i64,
    producer_epoch: i16,
    /// Of the topic's ID, or of its name if this broker does not know the partition. Such a name can have any length.
    topic_hash: u64,
    partition_id: i32,
}

impl ProducerPartition {
    pub(crate) fn new(topic: impl Hash, partition_id: i32, header: &BatchHeader) -> ProducerPartition {
        ProducerPartition {
            producer_id: header.producer_id,
            producer_epoch: header.producer_epoch,
            topic_hash: BuildHasherDefault::<DefaultHasher>::new().hash_one(topic),
            partition_id,
        }
    }
}

#[derive(Debug)]
struct Rejected {
    base_sequence: i32,
    at: MonotonicTime,
}

/// The earliest rejected batch of each producer in each partition.
#[derive(Debug, Default)]
pub(crate) struct RejectedBatches {
    batches: BTreeMap<ProducerPartition, Rejected>,
}

impl RejectedBatches {
    pub(crate) fn has_producer(&self, producer_id: i64) -> bool {
        let first = ProducerPartition { producer_id, producer_epoch: i16::MIN, topic_hash: 0, partition_id: i32::MIN };
        self.batches.range(first..).next().is_some_and(|(key, _)| key.producer_id == producer_id)
    }

    /// The sequence from which the producer has to send its batches again.
    pub(crate) fn earliest(&self, key: ProducerPartition, now: MonotonicTime) -> Option<i32> {
        let rejected = self.batches.get(&key)?;
        (now - rejected.at < RETENTION_MS).then_some(rejected.base_sequence)
    }

    /// Adds the batch and returns true, unless the table is full or already has a batch with this key.
    pub(crate) fn insert_if_new(&mut self, key: ProducerPartition, base_sequence: i32, now: MonotonicTime) -> bool {
        let is_new = self.has_room(base_sequence) && !self.batches.contains_key(&key);
        if is_new {
            self.batches.insert(key, Rejected { base_sequence, at: now });
        }
        is_new
    }

    fn has_room(&self, base_sequence: i32) -> bool {
        // In a large failover, the producers that the logs know must not crowd out the new ones.
        self.batches.len() < if base_sequence == 0 { BATCHES_MAX } else { BATCHES_MAX / 2 }
    }

    /// Later batches do not extend the wait for an earlier one, because another broker may have appended it.
    pub(crate) fn insert(&mut self, key: ProducerPartition, base_sequence: i32, now: MonotonicTime) {
        let has_room = self.has_room(base_sequence) || self.batches.contains_key(&key);
        if has_room && self.earliest(key, now).is_none_or(|earliest| !is_later_sequence(base_sequence, earliest)) {
            self.batches.insert(key, Rejected { base_sequence, at: now });
        }
    }

    pub(crate) fn remove(&mut self, key: ProducerPartition) {
        self.batches.remove(&key);
    }

    pub(crate) fn expire(&mut self, now: MonotonicTime) {
        self.batches.retain(|_, rejected| now - rejected.at < RETENTION_MS);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn later_batches_leave_room_for_first_batches_and_the_table_is_bounded() {
        let key = |producer_id| ProducerPartition { producer_id, producer_epoch: 0, topic_hash: 1, partition_id: 0 };
        let now = MonotonicTime::from_ms(0);
        let limit = BATCHES_MAX as i64;
        let mut table = RejectedBatches::default();
        (0..=limit / 2).for_each(|producer_id| table.insert(key(producer_id), 5, now));
        (limit..=limit + limit / 2).for_each(|producer_id| table.insert(key(producer_id), 0, now));
        assert_eq!(table.batches.len(), BATCHES_MAX);
        assert!(table.has_producer(limit) && !table.has_producer(limit / 2));
        assert!(!table.insert_if_new(key(limit / 2), 5, now));
        table.insert(key(0), 2, now);
        assert_eq!(table.earliest(key(0), now), Some(2));
        table.expire(now + RETENTION_MS);
        assert!(table.batches.is_empty());
    }
}
