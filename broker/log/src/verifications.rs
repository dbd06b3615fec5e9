//! Transactions whose first batch waits for their coordinator's word (KIP-890, Kafka's `VerificationStateEntry`). Pure.
//!
//! Only a coordinator ends a transaction, so a batch that it does not know of would block `read_committed` consumers
//! for ever. A leader takes a [`Guard`], asks the coordinator, and appends only if no marker has arrived in between.
//! The guard has to be taken first. If the transaction ended between the coordinator's answer and a later guard, the
//! batch would open a new one that nobody ends.
//!
//! With `transaction.version` 2, each transaction has its own epoch, and its markers carry the next one. The producer
//! learns that epoch before the markers are written, so its next batch often arrives first. Such a marker cannot end a
//! transaction of its own epoch, and therefore leaves the guards of that epoch valid.

use std::collections::BTreeMap;

use kedge_protocol::batch::BatchHeader;

use crate::producer_state::ProducerStateError;

/// The permission to append a batch of a transaction. A marker of its producer revokes it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Guard {
    /// The transaction is open in this log: the coordinator knows of it.
    Open,
    /// Valid once the coordinator has confirmed that the partition belongs to the transaction.
    ToVerify(u64),
    /// For a marker of `transaction.version` 2, which may end only a transaction of an earlier epoch.
    EndsEarlierEpoch,
}

#[derive(Debug, Default)]
pub(crate) struct Verifications {
    by_producer: BTreeMap<i64, Verification>,
    last_token: u64,
}

#[derive(Debug)]
struct Verification {
    token: u64,
    producer_epoch: i16,
    /// Of the batches that were offered. A log takes any sequence from a producer that it does not know, so the second batch would
    /// overtake a first one that has to be sent again.
    lowest_sequence: i32,
    began_ms: i64,
}

impl Verifications {
    pub(crate) fn begin(&mut self, producer_id: i64, producer_epoch: i16, sequence: i32, now_ms: i64) -> Guard {
        let known = self.by_producer.entry(producer_id).or_insert_with(|| {
            self.last_token += 1;
            Verification { token: self.last_token, producer_epoch, lowest_sequence: sequence, began_ms: now_ms }
        });
        if producer_epoch > known.producer_epoch {
            (known.producer_epoch, known.lowest_sequence) = (producer_epoch, sequence);
        } else if producer_epoch == known.producer_epoch {
            known.lowest_sequence = known.lowest_sequence.min(sequence);
        }
        Guard::ToVerify(known.token)
    }

    /// Whether a batch may open a transaction.
    pub(crate) fn admit(&self, header: &BatchHeader, guard: Guard) -> Result<(), ProducerStateError> {
        let producer_id = header.producer_id;
        let known = self.by_producer.get(&producer_id).filter(|known| guard == Guard::ToVerify(known.token));
        let known = known.ok_or(ProducerStateError::Unverified { producer_id })?;
        if header.producer_epoch == known.producer_epoch && header.base_sequence > known.lowest_sequence {
            return Err(ProducerStateError::OutOfOrderSequence {
                producer_id,
                producer_epoch: header.producer_epoch,
                base_sequence: header.base_sequence,
                expected_sequence: known.lowest_sequence,
            });
        }
        Ok(())
    }

    /// Notes an appended batch. A transactional one has opened or ended its transaction, which revokes the guards that
    /// were taken before.
    pub(crate) fn appended(&mut self, header: &BatchHeader, guard: Option<Guard>) {
        let is_of_next = |known: &Verification| known.producer_epoch == header.producer_epoch;
        let is_spared =
            guard == Some(Guard::EndsEarlierEpoch) && self.by_producer.get(&header.producer_id).is_some_and(is_of_next);
        if header.is_transactional() && !is_spared {
            self.by_producer.remove(&header.producer_id);
        }
    }

    pub(crate) fn expire(&mut self, now_ms: i64, expiration_ms: i64) {
        self.by_producer.retain(|_, known| now_ms - known.began_ms < expiration_ms);
    }
}
