//! The producer's requests for idempotence and transactions: InitProducerId, AddPartitionsToTxn and EndTxn.

use std::{collections::BTreeSet, time::Duration};

use kedge_protocol::{
    ErrorCode,
    messages::{
        AddPartitionsToTxnRequest, AddPartitionsToTxnResponse, EndTxnRequest, EndTxnResponse, InitProducerIdRequest,
        InitProducerIdResponse, add_partitions_to_txn_request::AddPartitionsToTxnTopic,
    },
};
use tokio::time::{Instant, sleep};

use super::settings::ProducerSettings;
use crate::{
    Error,
    admin::{AdminClient, Target},
};

/// The last version of each request before KIP-890.
const VERSION_MAX: i16 = 3;
/// The Java producer's pause while the coordinator completes the previous transaction.
const CONCURRENT_BACKOFF: Duration = Duration::from_millis(20);

/// Requests a producer ID, and returns it with its epoch.
pub(super) async fn init_producer_id(
    client: &mut AdminClient,
    settings: &ProducerSettings,
) -> Result<(i64, i16), Error> {
    let target = settings.transactional_id.as_deref().map_or(Target::Any, Target::CoordinatorOfTransaction);
    let make = |_| InitProducerIdRequest {
        transactional_id: settings.transactional_id.clone(),
        transaction_timeout_ms: settings.transaction_timeout_ms,
        ..Default::default()
    };
    let response =
        client.call(target, VERSION_MAX, make, |it: &InitProducerIdResponse| may_pass(it.error_code)).await?;
    checked(response.error_code).map(|()| (response.producer_id, response.producer_epoch))
}

/// The open transaction. The next one begins with the next record.
pub(super) struct Transaction {
    transactional_id: String,
    producer_id: i64,
    producer_epoch: i16,
    partitions: BTreeSet<i32>,
    /// Those of `partitions` that have not been sent to the coordinator yet.
    new_partitions: Vec<i32>,
}

impl Transaction {
    pub(super) fn new(transactional_id: String, (producer_id, producer_epoch): (i64, i16)) -> Transaction {
        Transaction {
            transactional_id,
            producer_id,
            producer_epoch,
            partitions: BTreeSet::new(),
            new_partitions: Vec::new(),
        }
    }

    pub(super) fn writes_to(&mut self, partition: i32) {
        if self.partitions.insert(partition) {
            self.new_partitions.push(partition);
        }
    }

    /// Adds the new partitions to the transaction. This must happen before their first batch is sent.
    pub(super) async fn add_partitions(&mut self, client: &mut AdminClient, topic: &str) -> Result<(), Error> {
        if self.new_partitions.is_empty() {
            return Ok(());
        }
        let topic =
            AddPartitionsToTxnTopic { name: topic.to_owned(), partitions: std::mem::take(&mut self.new_partitions) };
        let make = |_| AddPartitionsToTxnRequest {
            v3_and_below_transactional_id: self.transactional_id.clone(),
            v3_and_below_producer_id: self.producer_id,
            v3_and_below_producer_epoch: self.producer_epoch,
            v3_and_below_topics: vec![topic.clone()],
            ..Default::default()
        };
        let target = Target::CoordinatorOfTransaction(&self.transactional_id);
        let give_up_at = Instant::now() + client.timeout;
        let is_concurrent = |code: i16| ErrorCode(code) == ErrorCode::CONCURRENT_TRANSACTIONS;
        let is_stale = |it: &AddPartitionsToTxnResponse| may_pass(first_error(it)) && !is_concurrent(first_error(it));
        loop {
            let code = first_error(&client.call(target, VERSION_MAX, make, is_stale).await?);
            if !is_concurrent(code) || Instant::now() >= give_up_at {
                return checked(code);
            }
            sleep(CONCURRENT_BACKOFF).await;
        }
    }

    /// Commits the transaction. Does nothing if no record was written.
    pub(super) async fn commit(&mut self, client: &mut AdminClient) -> Result<(), Error> {
        if std::mem::take(&mut self.partitions).is_empty() {
            return Ok(());
        }
        let make = |_| EndTxnRequest {
            transactional_id: self.transactional_id.clone(),
            producer_id: self.producer_id,
            producer_epoch: self.producer_epoch,
            committed: true,
        };
        let target = Target::CoordinatorOfTransaction(&self.transactional_id);
        checked(client.call(target, VERSION_MAX, make, |it: &EndTxnResponse| may_pass(it.error_code)).await?.error_code)
    }
}

/// The code of the partition that failed, rather than of those that were not attempted because of it.
fn first_error(response: &AddPartitionsToTxnResponse) -> i16 {
    let partitions = response.results_by_topic_v3_and_below.iter().flat_map(|topic| &topic.results_by_partition);
    let errors = partitions.map(|partition| partition.partition_error_code).filter(|code| *code != 0);
    errors.min_by_key(|code| ErrorCode(*code) == ErrorCode::OPERATION_NOT_ATTEMPTED).unwrap_or(0)
}

fn may_pass(error_code: i16) -> bool {
    let code = ErrorCode(error_code);
    code.is_retriable() || code == ErrorCode::CONCURRENT_TRANSACTIONS
}

fn checked(error_code: i16) -> Result<(), Error> {
    if ErrorCode(error_code).is_none() { Ok(()) } else { Err(Error::refused(error_code, None)) }
}
