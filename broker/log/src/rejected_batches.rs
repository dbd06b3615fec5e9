//! Batches that got a retriable error, of producers that the log does not know. Pure.
//!
//! A log takes any sequence from such a producer. Without this, a later batch could be appended before the rejected one is sent again,
//! which would then be out of order for good. librdkafka would even report it as delivered.

use std::collections::BTreeMap;

use kedge_protocol::batch::BatchHeader;

use crate::producer_state::ProducerStateError;

/// The earliest rejected batch of each producer.
#[derive(Debug, Default)]
pub(crate) struct RejectedBatches {
    by_producer: BTreeMap<i64, Rejected>,
}

#[derive(Debug)]
struct Rejected {
    producer_epoch: i16,
    base_sequence: i32,
    at_ms: i64,
}

impl RejectedBatches {
    /// Fails if an earlier batch of the producer has to be appended first.
    pub(crate) fn admit(&self, header: &BatchHeader) -> Result<(), ProducerStateError> {
        let Some(rejected) = self.by_producer.get(&header.producer_id) else { return Ok(()) };
        if header.producer_epoch != rejected.producer_epoch || header.base_sequence <= rejected.base_sequence {
            return Ok(());
        }
        Err(ProducerStateError::OutOfOrderSequence {
            producer_id: header.producer_id,
            producer_epoch: header.producer_epoch,
            base_sequence: header.base_sequence,
            expected_sequence: rejected.base_sequence,
        })
    }

    /// A batch was not appended.
    pub(crate) fn rejected(&mut self, header: &BatchHeader, now_ms: i64) {
        let is_outdated = |known: &Rejected| header.producer_epoch < known.producer_epoch;
        if self.admit(header).is_ok() && !self.by_producer.get(&header.producer_id).is_some_and(is_outdated) {
            let BatchHeader { producer_epoch, base_sequence, .. } = *header;
            self.by_producer.insert(header.producer_id, Rejected { producer_epoch, base_sequence, at_ms: now_ms });
        }
    }

    /// A batch is in the log, so the producer state checks the sequences from here on.
    pub(crate) fn appended(&mut self, header: &BatchHeader) {
        self.by_producer.remove(&header.producer_id);
    }

    pub(crate) fn expire(&mut self, now_ms: i64, expiration_ms: i64) {
        self.by_producer.retain(|_, rejected| now_ms - rejected.at_ms < expiration_ms);
    }
}
