//! What a producer's call does to its transaction (Kafka's `TransactionCoordinator`). Pure.

use kedge_protocol::{ErrorCode, batch::NO_PRODUCER_ID};

use super::transaction::{Partitions, Transaction, TransactionState};
use crate::machine::{Producer, TransactionVersion};

/// From here on a producer gets a new id. One more epoch is left for fencing.
const LAST_EPOCH: i16 = i16::MAX - 1;

/// What may change a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Call {
    /// InitProducerId.
    Init {
        /// Of the producer's transactions.
        timeout_ms: i32,
        /// What the producer has been so far, if it wants to go on with another epoch (KIP-360).
        expected: Option<Producer>,
        /// A producer id that nobody has had, once [`Reply::NeedsProducerId`] has asked for it.
        fresh_id: Option<i64>,
    },
    /// AddPartitionsToTxn and AddOffsetsToTxn. With version 2, a leader calls for the producer.
    Add(Producer, Partitions, TransactionVersion),
    /// EndTxn; true commits.
    End(Producer, bool),
    /// EndTxn with `transaction.version` 2, which also raises the epoch.
    EndEpoch {
        /// The producer, with the transaction's epoch.
        producer: Producer,
        /// False aborts.
        is_commit: bool,
        /// As for [`Call::Init`].
        fresh_id: Option<i64>,
    },
    /// Writes the record again as it is. That succeeds only if this broker is still the coordinator.
    Confirm,
}

/// The answer to a call.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Reply {
    /// It is done, and this is the id's producer.
    Done(Producer),
    /// Nothing was done.
    Refused(ErrorCode),
    /// Nothing was done: call again with one.
    NeedsProducerId,
}

/// What is to become of a call. One that changes nothing is written too, because a coordinator that has been replaced could take a call of
/// a later transaction for a retry.
#[derive(Debug, PartialEq, Eq)]
pub(super) enum Decision {
    /// See [`Reply::Refused`].
    Refuse(ErrorCode),
    /// See [`Reply::NeedsProducerId`].
    AskForProducerId,
    /// It is done once this is in the log.
    Write(Transaction),
    /// This aborts the former producer's transaction, and the call waits until that is complete.
    Fence(Transaction),
    /// The last transaction is being ended.
    Wait,
}

impl Transaction {
    /// The state of a new transactional ID, before its first record is written.
    pub(super) fn unused(producer_id: i64, wall_ms: i64) -> Transaction {
        Transaction {
            producer: (producer_id, -1),
            asked_by: None,
            previous_id: NO_PRODUCER_ID,
            next_id: None,
            version: TransactionVersion::V0,
            timeout_ms: 0,
            state: TransactionState::Empty,
            partitions: Partitions::new(),
            start_ms: -1,
            update_ms: wall_ms,
        }
    }

    /// `is_changing`: a write of it is under way, which has to end first. `version` is the cluster's.
    pub(super) fn decide(&self, call: &Call, is_changing: bool, version: TransactionVersion, wall_ms: i64) -> Decision {
        let decided = match call {
            Call::Init { .. } | Call::EndEpoch { .. } | Call::Confirm if is_changing => Ok(Decision::Wait),
            Call::Confirm if self.state.is_prepared() => Ok(Decision::Wait),
            Call::Confirm => Ok(Decision::Write(self.clone())),
            Call::Init { timeout_ms, expected, fresh_id } => {
                self.init(*timeout_ms, *expected, *fresh_id, version, wall_ms)
            }
            Call::EndEpoch { producer, is_commit, fresh_id } => {
                self.end_epoch(*producer, *is_commit, *fresh_id, wall_ms)
            }
            Call::Add(producer, ..) | Call::End(producer, _) if is_changing => {
                self.check(*producer).map(|()| Decision::Wait)
            }
            Call::Add(producer, partitions, version) => {
                self.check(*producer).map(|()| self.add(partitions, *version, wall_ms))
            }
            Call::End(producer, is_commit) => self.check(*producer).and_then(|()| self.end(*is_commit, wall_ms)),
        };
        decided.unwrap_or_else(Decision::Refuse)
    }

    /// Checks that the caller has the current producer ID and epoch.
    pub(super) fn check(&self, (producer_id, producer_epoch): Producer) -> Result<(), ErrorCode> {
        if (producer_id, producer_epoch) == self.next_producer() {
            return Ok(());
        }
        if producer_id != self.producer.0 {
            return Err(ErrorCode::INVALID_PRODUCER_ID_MAPPING);
        }
        if producer_epoch == self.producer.1 { Ok(()) } else { Err(ErrorCode::PRODUCER_FENCED) }
    }

    fn init(
        &self,
        timeout_ms: i32,
        expected: Option<Producer>,
        fresh_id: Option<i64>,
        version: TransactionVersion,
        wall_ms: i64,
    ) -> Result<Decision, ErrorCode> {
        let (producer_id, epoch) = self.producer;
        let is_retry = expected.is_some() && expected == self.asked_by;
        let is_current = expected.is_none_or(|expected| self.check(expected).is_ok()) || epoch < 0;
        // Kafka lets a former epoch abort the open transaction before it is told that it is fenced; nothing is gained by that.
        if !is_current && !is_retry {
            return Err(ErrorCode::PRODUCER_FENCED);
        }
        let producer = match self.state {
            state if state.is_prepared() => return Ok(Decision::Wait),
            // The open transaction is aborted first. A producer that has named its current epoch continues with the
            // epoch of that abort.
            TransactionState::Ongoing => {
                return Ok(Decision::Fence(Transaction { asked_by: expected, ..self.fenced(version, wall_ms) }));
            }
            _ if is_retry && epoch <= LAST_EPOCH => self.producer,
            _ if epoch < LAST_EPOCH => (producer_id, epoch + 1),
            _ => match fresh_id {
                Some(fresh_id) => (fresh_id, 0),
                None => return Ok(Decision::AskForProducerId),
            },
        };
        Ok(Decision::Write(Transaction {
            producer,
            asked_by: expected,
            previous_id: producer_id,
            timeout_ms,
            ..Transaction::unused(producer_id, wall_ms)
        }))
    }

    /// The abort of this transaction under the next producer epoch. The markers carry that epoch, so the partitions
    /// reject the former producer from then on. With version 2, a producer whose transaction has timed out may continue
    /// with that epoch, as if it had aborted the transaction itself.
    pub(super) fn fenced(&self, cluster_version: TransactionVersion, wall_ms: i64) -> Transaction {
        let aborted = self.in_next_epoch(TransactionState::PrepareAbort, wall_ms);
        match (cluster_version, self.version) {
            (TransactionVersion::V0, TransactionVersion::V0) => {
                Transaction { asked_by: None, version: TransactionVersion::V0, ..aborted }
            }
            _ => aborted,
        }
    }

    fn add(&self, partitions: &Partitions, version: TransactionVersion, wall_ms: i64) -> Decision {
        if self.state.is_prepared() {
            return Decision::Wait;
        }
        let mut next = Transaction { asked_by: None, version, ..self.in_state(TransactionState::Ongoing, wall_ms) };
        if self.state != TransactionState::Ongoing {
            (next.start_ms, next.partitions) = (wall_ms, Partitions::new());
        }
        for (topic, more) in partitions {
            next.partitions.entry(topic.clone()).or_default().extend(more);
        }
        Decision::Write(next)
    }

    fn end(&self, is_commit: bool, wall_ms: i64) -> Result<Decision, ErrorCode> {
        use TransactionState::*;
        let prepared = |state| Transaction { version: TransactionVersion::V0, ..self.in_state(state, wall_ms) };
        match (self.state, is_commit) {
            (Ongoing, true) => Ok(Decision::Write(prepared(PrepareCommit))),
            (Ongoing, false) => Ok(Decision::Write(prepared(PrepareAbort))),
            (PrepareCommit, true) | (PrepareAbort, false) => Ok(Decision::Wait),
            (CompleteCommit, true) | (CompleteAbort, false) => Ok(Decision::Write(self.clone())),
            _ => Err(ErrorCode::INVALID_TXN_STATE),
        }
    }

    fn end_epoch(
        &self,
        producer: Producer,
        is_commit: bool,
        fresh_id: Option<i64>,
        wall_ms: i64,
    ) -> Result<Decision, ErrorCode> {
        use TransactionState::*;
        let is_retry = self.has_ended_epoch_of(producer);
        if !is_retry {
            self.check(producer)?;
        }
        let next = match (self.state, is_commit) {
            (PrepareCommit | PrepareAbort, _) => return Ok(Decision::Wait),
            (CompleteCommit, true) | (CompleteAbort, false) if is_retry => self.clone(),
            _ if is_retry => return Err(ErrorCode::INVALID_TXN_STATE),
            (Ongoing, true) => self.in_next_epoch(PrepareCommit, wall_ms),
            (Ongoing, false) => self.in_next_epoch(PrepareAbort, wall_ms),
            // The producer does not know whether a leader has added a partition. The new epoch fences such a call.
            (_, false) => Transaction { start_ms: wall_ms, ..self.in_next_epoch(PrepareAbort, wall_ms) },
            (_, true) => return Err(ErrorCode::INVALID_TXN_STATE),
        };
        Ok(match fresh_id {
            _ if next.producer.1 <= LAST_EPOCH => Decision::Write(next),
            None => Decision::AskForProducerId,
            // A timeout has used the last epoch.
            Some(fresh_id) if is_retry => {
                Decision::Write(Transaction { producer: (fresh_id, 0), previous_id: next.producer.0, ..next })
            }
            Some(_) => Decision::Write(Transaction { next_id: fresh_id, ..next }),
        })
    }

    /// Whether this is the current producer, and no partition has been added in its epoch.
    pub(super) fn has_nothing_of(&self, producer: Producer) -> bool {
        self.state.is_over() && self.check(producer).is_ok()
    }

    /// Whether the last transaction was that of this epoch, and was ended by version 2. Kafka does not check the version,
    /// and so would tell a fenced producer the epoch of a successor that runs an older client.
    fn has_ended_epoch_of(&self, (producer_id, epoch): Producer) -> bool {
        let is_raised = producer_id == self.producer.0 && epoch.checked_add(1) == Some(self.producer.1);
        let is_replaced = producer_id == self.previous_id && epoch == LAST_EPOCH && self.producer.1 == 0;
        let has_ended = !matches!(self.state, TransactionState::Empty | TransactionState::Ongoing);
        has_ended && self.version == TransactionVersion::V2 && (is_raised || is_replaced)
    }

    /// The decision of a transaction by version 2.
    fn in_next_epoch(&self, state: TransactionState, wall_ms: i64) -> Transaction {
        Transaction {
            producer: (self.producer.0, self.producer.1.saturating_add(1)),
            asked_by: Some(self.producer),
            version: TransactionVersion::V2,
            ..self.in_state(state, wall_ms)
        }
    }

    /// Every marker is written.
    pub(super) fn completed(&self, wall_ms: i64) -> Transaction {
        let is_commit = self.state == TransactionState::PrepareCommit;
        let state = if is_commit { TransactionState::CompleteCommit } else { TransactionState::CompleteAbort };
        let (producer, previous_id, partitions) = (self.next_producer(), self.producer.0, Partitions::new());
        Transaction { producer, previous_id, next_id: None, state, partitions, update_ms: wall_ms, ..*self }
    }

    fn in_state(&self, state: TransactionState, wall_ms: i64) -> Transaction {
        Transaction { previous_id: self.producer.0, state, update_ms: wall_ms, ..self.clone() }
    }
}
