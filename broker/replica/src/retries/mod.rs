//! Keeps an idempotent producer's later batches behind one that it has to retry
//! (`docs/decisions/producer-retries.md#batches-that-overtake-a-retry`).
//!
//! `broker/log/src/producer_state.rs` keeps a known producer's batches in order. It leaves two ways in which a correct
//! client loses or duplicates records, both of which begin with a later batch that arrives before the retry of an
//! earlier one.
//!
//! If the log does not know the producer, it accepts the later batch. The earlier one is then out of order for good,
//! and librdkafka even reports it as delivered. `rejected_batches` therefore remembers each batch that this broker has
//! rejected with a retriable error, and the producer's later batches are rejected too until the log knows it. The first
//! batch may also have gone to a former leader. So after a leader change, an unknown producer's batch is rejected once
//! unless its sequence is 0. Clients retry in order, so any earlier batch then arrives first.
//!
//! If the log knows the producer, it rejects the later batch with OUT_OF_ORDER_SEQUENCE_NUMBER. librdkafka then raises
//! its epoch and sends its unacknowledged batches again under new sequences, which no broker can recognize as
//! duplicates. For a short time, `sequence_gaps` therefore replaces that error with one that only causes a retry.
//!
//! # Why it is safe
//!
//! This module only rejects batches, or changes the code of a rejection. NOT_ENOUGH_REPLICAS truthfully says that
//! nothing was written. It accepts nothing that the log would reject, so a wrong or forgotten entry cannot break the
//! log's guarantee. Every entry expires, so a real gap still reaches the producer, about a second late.
//!
//! A rejection has to be noted before the next request of that connection is appended, and the check has to precede the
//! append (`produce.rs`). Otherwise the next batch, which is already in flight, is the one that overtakes.
//!
//! # What is not guaranteed
//!
//! The tables are bounded, and are only in memory. If they are full, or if a retry takes more than a minute, the broker
//! behaves like Apache Kafka 3.9. `tests/retries.rs` tests the cases above.

mod rejected_batches;
mod sequence_gaps;

use kedge_metadata_state::TopicIdPartition;
use kedge_protocol::{
    ErrorCode,
    batch::{BatchHeader, is_later_sequence},
};

use self::rejected_batches::ProducerPartition;
pub(crate) use self::{rejected_batches::RejectedBatches, sequence_gaps::SequenceGaps};
use crate::{Partition, ReplicaManager};

/// Every client retries it, and it means that nothing was written.
const RETRY: ErrorCode = ErrorCode::NOT_ENOUGH_REPLICAS;

impl ReplicaManager {
    /// Notes that a batch was not appended. If the producer retries after `code`, its later batches must not overtake this one.
    pub fn note_rejected(&self, id: TopicIdPartition, records: &[u8], code: ErrorCode) {
        let Some(header) = sequenced_header(records).filter(|_| code.is_retriable()) else { return };
        let now = self.context.now_ms();
        self.rejected_batches.write().insert(key_by_id(id, &header), header.base_sequence, now);
        if let Ok(partition) = self.find(id) {
            partition.sequence_gaps.lock().interrupt_producer(header.producer_id, now);
        }
    }

    /// The same for a partition that this broker does not know. The client may have heard of a new one first.
    pub fn note_unknown_partition(&self, topic_name: &str, partition_id: i32, records: &[u8]) {
        let Some(header) = sequenced_header(records) else { return };
        let key = ProducerPartition::new(topic_name, partition_id, &header);
        self.rejected_batches.write().insert(key, header.base_sequence, self.context.now_ms());
    }

    /// Fails if the log would accept this batch before an earlier one that the producer may have to send again.
    pub(crate) fn check_not_overtaking(&self, partition: &Partition, records: &[u8]) -> Result<(), ErrorCode> {
        let Some(header) = sequenced_header(records) else { return Ok(()) };
        self.check_own_rejections(partition, &header)?;
        self.check_former_leaders(partition, &header)
    }

    /// The producer's first batches may have gone to a former leader. One rejection is enough to find out, because a client retries a
    /// batch only after all earlier ones. If it has none left, the log has just forgotten the producer.
    fn check_former_leaders(&self, partition: &Partition, header: &BatchHeader) -> Result<(), ErrorCode> {
        let may_overtake =
            header.base_sequence != 0 && partition.sequence_gaps.lock().has_new_leader(self.context.now_ms());
        if !may_overtake || knows_producer(partition, header)? {
            return Ok(());
        }
        let key = key_by_id(partition.id(), header);
        // The batch is rejected only if the table holds it, which `note_rejected` cannot promise. Otherwise the rejection would be
        // repeated at every retry, and the next batch could overtake this one.
        let is_new = self.rejected_batches.write().insert_if_new(key, header.base_sequence, self.context.now_ms());
        if is_new { Err(RETRY) } else { Ok(()) }
    }

    fn check_own_rejections(&self, partition: &Partition, header: &BatchHeader) -> Result<(), ErrorCode> {
        if !self.rejected_batches.read().has_producer(header.producer_id) {
            return Ok(());
        }
        let key_by_name = ProducerPartition::new(partition.topic_name(), partition.id().partition_id, header);
        for key in [key_by_id(partition.id(), header), key_by_name] {
            let earliest = self.rejected_batches.read().earliest(key, self.context.now_ms());
            if earliest.is_none_or(|earliest| !is_later_sequence(header.base_sequence, earliest)) {
                continue;
            }
            if !knows_producer(partition, header)? {
                return Err(RETRY);
            }
            self.rejected_batches.write().remove(key);
        }
        Ok(())
    }

    /// Makes the error for a batch retriable if it may only have overtaken one that the producer is about to send again.
    pub(crate) fn code_for_producer(&self, partition: &Partition, records: &[u8], code: ErrorCode) -> ErrorCode {
        let allows_retry =
            |header: BatchHeader| partition.sequence_gaps.lock().allows_retry(&header, self.context.now_ms());
        let is_early =
            code == ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER && sequenced_header(records).is_some_and(allows_retry);
        if is_early { RETRY } else { code }
    }
}

fn key_by_id(id: TopicIdPartition, header: &BatchHeader) -> ProducerPartition {
    ProducerPartition::new(id.topic_id, id.partition_id, header)
}

fn knows_producer(partition: &Partition, header: &BatchHeader) -> Result<bool, ErrorCode> {
    partition.with_leader(-1, |log, _, _| Ok(log.knows_producer(header.producer_id)))
}

/// None for the batches of coordinators, and of producers that are not idempotent.
fn sequenced_header(records: &[u8]) -> Option<BatchHeader> {
    BatchHeader::parse(records).ok().filter(|header| header.has_producer_id() && header.base_sequence >= 0)
}
