//! What is known of a transactional id, and its record in `__transaction_state`. Pure.
//!
//! Values have version 0 unless `transaction.version` is enabled. A record that an old Apache Kafka coordinator cannot read makes it
//! forget every ID behind it.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use kedge_protocol::{
    batch::{BatchHeader, NO_PRODUCER_ID, RecordView},
    transaction_records::{PartitionsSchema, TransactionLogKey, TransactionLogValue},
    wire::DecodeError,
};

use crate::machine::{KeyedRecord, Loaded, Producer, TransactionVersion, parse_versioned, versioned};

/// Partitions by their topic.
pub type Partitions = BTreeMap<String, BTreeSet<i32>>;

/// Kafka's `TransactionState`, with its numbers.
///
/// ```text
///          AddPartitionsToTxn           EndTxn, timeout, fence            every marker written
/// Empty ───────────────────▶ Ongoing ────────────────────────▶ Prepare* ──────────────────────▶ Complete*
///   ▲                           ▲                                                                  │
///   └─── InitProducerId ────────┴─── AddPartitionsToTxn ───────────────────────────────────────────┘
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TransactionState {
    /// The producer has its epoch, and no transaction yet.
    Empty = 0,
    /// A transaction is open.
    Ongoing = 1,
    /// It will be committed, whatever happens.
    PrepareCommit = 2,
    /// It will be aborted, whatever happens.
    PrepareAbort = 3,
    /// It is committed in every partition.
    CompleteCommit = 4,
    /// It is aborted in every partition.
    CompleteAbort = 5,
}

impl TransactionState {
    /// The name that DescribeTransactions and ListTransactions show.
    pub fn name(self) -> &'static str {
        kedge_protocol::transaction_states::NAMES[self as usize]
    }

    fn from_number(number: i8) -> Option<TransactionState> {
        use TransactionState::*;
        [Empty, Ongoing, PrepareCommit, PrepareAbort, CompleteCommit, CompleteAbort]
            .into_iter()
            .find(|it| *it as i8 == number)
    }

    /// Its outcome is decided, and markers are on their way.
    pub fn is_prepared(self) -> bool {
        matches!(self, TransactionState::PrepareCommit | TransactionState::PrepareAbort)
    }

    /// No transaction is open, and none still needs markers.
    pub(super) fn is_over(self) -> bool {
        self != TransactionState::Ongoing && !self.is_prepared()
    }
}

/// A transactional id's producer, and its present or last transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transaction {
    /// The only one that may use the id.
    pub producer: Producer,
    /// Who asked for this epoch by naming its own (KIP-360): it gets the same answer again. Not in the log.
    pub(super) asked_by: Option<Producer>,
    /// The producer ID before the last change. It differs only right after the epochs of that ID were used up.
    pub(super) previous_id: i64,
    /// The ID with which the producer continues, while the transaction that has used up its epochs is being ended.
    pub(super) next_id: Option<i64>,
    /// The version by which the transaction was last extended or ended.
    pub(super) version: TransactionVersion,
    /// How long a transaction may be open.
    pub timeout_ms: i32,
    /// Its state.
    pub state: TransactionState,
    /// Where markers are due.
    pub partitions: Partitions,
    /// When it was opened, by the time of day; −1 if there has been none under this epoch.
    pub start_ms: i64,
    /// When anything of this changed last, by the time of day.
    pub update_ms: i64,
}

impl Transaction {
    /// The ID and epoch with which the producer begins its next transaction.
    pub(super) fn next_producer(&self) -> Producer {
        self.next_id.map_or(self.producer, |next_id| (next_id, 0))
    }

    /// Whether a partition belongs to it.
    pub fn has(&self, topic: &str, partition: i32) -> bool {
        self.partitions.get(topic).is_some_and(|partitions| partitions.contains(&partition))
    }
}

/// The record of an ID, or its tombstone if there is no transaction. Only a value `with_tags` has what version 2 needs.
pub(super) fn record(transactional_id: &str, transaction: Option<&Transaction>, with_tags: bool) -> KeyedRecord {
    let topic = |(topic, partitions): (&String, &BTreeSet<i32>)| PartitionsSchema {
        topic: topic.clone(),
        partition_ids: partitions.iter().copied().collect(),
    };
    let value = transaction.map(|transaction| TransactionLogValue {
        producer_id: transaction.producer.0,
        producer_epoch: transaction.producer.1,
        transaction_timeout_ms: transaction.timeout_ms,
        transaction_status: transaction.state as i8,
        // Null in any other state stops the load of an Apache coordinator.
        transaction_partitions: (transaction.state != TransactionState::Empty)
            .then(|| transaction.partitions.iter().map(topic).collect()),
        transaction_last_update_timestamp_ms: transaction.update_ms,
        transaction_start_timestamp_ms: transaction.start_ms,
        previous_producer_id: if with_tags { transaction.previous_id } else { NO_PRODUCER_ID },
        next_producer_id: transaction.next_id.filter(|_| with_tags).unwrap_or(NO_PRODUCER_ID),
        client_transaction_version: if with_tags { transaction.version as i16 } else { 0 },
    });
    let key = TransactionLogKey { transactional_id: transactional_id.to_owned() };
    KeyedRecord::new(versioned(0, &key), value.map(|value| versioned(with_tags.into(), &value)))
}

/// The ids so far: the latest value of each counts.
#[derive(Debug, Default)]
pub struct LoadedTransactions(pub(super) BTreeMap<String, Transaction>);

impl Loaded for LoadedTransactions {
    fn take(&mut self, _: &BatchHeader, record: &RecordView<'_>) -> Result<(), DecodeError> {
        let Some(key) = record.key else { return Ok(()) };
        let key: TransactionLogKey = parse_versioned(Bytes::copy_from_slice(key))?;
        let value = record.value.map(|value| parse_versioned(Bytes::copy_from_slice(value))).transpose()?;
        match value.and_then(from_value) {
            Some(transaction) => self.0.insert(key.transactional_id, transaction),
            None => self.0.remove(&key.transactional_id),
        };
        Ok(())
    }
}

fn from_value(value: TransactionLogValue) -> Option<Transaction> {
    let topics = value.transaction_partitions.into_iter().flatten();
    Some(Transaction {
        producer: (value.producer_id, value.producer_epoch),
        asked_by: None,
        previous_id: value.previous_producer_id,
        next_id: Some(value.next_producer_id).filter(|next_id| *next_id != NO_PRODUCER_ID),
        version: TransactionVersion::at_level(value.client_transaction_version),
        timeout_ms: value.transaction_timeout_ms,
        state: TransactionState::from_number(value.transaction_status)?,
        partitions: topics.map(|topic| (topic.topic, topic.partition_ids.into_iter().collect())).collect(),
        start_ms: value.transaction_start_timestamp_ms,
        update_ms: value.transaction_last_update_timestamp_ms,
    })
}
