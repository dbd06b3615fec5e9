//! Decides when a batch that is out of order gets a retriable error. Pure.

use std::collections::BTreeMap;

use kedge_metadata_state::MonotonicTime;
use kedge_protocol::batch::BatchHeader;

/// Longer than librdkafka retries a batch by default, and than a former leader forwards records.
const RETRY_PERIOD_MS: i64 = 600_000;
/// The gap before a batch that is still out of order after this time is treated as permanent.
const REORDERING_MS: i64 = 1_000;
/// Bounds the memory of a partition. Further batches get the same error as from Apache Kafka.
const BATCHES_MAX: usize = 10_000;

/// The batches that have arrived out of order since a partition's producers last had to retry.
#[derive(Debug, Default)]
pub(crate) struct SequenceGaps {
    leader_changed_at: Option<MonotonicTime>,
    interrupted_at: Option<MonotonicTime>,
    /// When each first arrived, by producer ID, producer epoch and base sequence.
    batches: BTreeMap<(i64, i16, i32), MonotonicTime>,
}

impl SequenceGaps {
    /// After a leader change, producers have to send batches again, so their later ones can arrive first.
    pub(crate) fn note_leader_change(&mut self, now: MonotonicTime) {
        *self = SequenceGaps { leader_changed_at: Some(now), interrupted_at: Some(now), batches: BTreeMap::new() };
    }

    /// Whether producers may still have batches in flight to a former leader.
    pub(crate) fn has_new_leader(&self, now: MonotonicTime) -> bool {
        self.leader_changed_at.is_some_and(|at| now - at <= RETRY_PERIOD_MS)
    }

    /// One producer has to send batches again. The others still learn of a permanent gap in time.
    pub(crate) fn interrupt_producer(&mut self, producer_id: i64, now: MonotonicTime) {
        self.interrupted_at = Some(now);
        if self.batches.len() >= BATCHES_MAX {
            self.batches.clear();
        }
        let of_producer = (producer_id, i16::MIN, i32::MIN)..=(producer_id, i16::MAX, i32::MAX);
        while let Some((&batch, _)) = self.batches.range(of_producer.clone()).next() {
            self.batches.remove(&batch);
        }
    }

    /// Whether a batch that is out of order should just be retried.
    pub(crate) fn allows_retry(&mut self, header: &BatchHeader, now: MonotonicTime) -> bool {
        if self.interrupted_at.is_none_or(|at| now - at > RETRY_PERIOD_MS) {
            self.batches.clear();
            return false;
        }
        // A transactional producer aborts before it raises its epoch, so it commits no duplicates.
        if header.is_transactional() || self.batches.len() >= BATCHES_MAX {
            return false;
        }
        let batch = (header.producer_id, header.producer_epoch, header.base_sequence);
        now - *self.batches.entry(batch).or_insert(now) < REORDERING_MS
    }
}
