//! AddPartitionsToTxn (key 24), versions 0–5.
//!
//! - v0–3: a producer, for its own transaction. All partitions are added or none.
//! - v4: a leader, for several; with VerifyOnly it asks whether a transaction has a partition. Otherwise it adds the
//!   partition for a producer with `transaction.version` 2 (KIP-890).

use std::sync::Arc;

use futures_util::future::join_all;
use kedge_coordinator::internal_topics::is_internal;
use kedge_coordinator::machine::TransactionVersion;
use kedge_coordinator::transactions::{Call, Partitions};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        AddPartitionsToTxnRequest, AddPartitionsToTxnResponse,
        add_partitions_to_txn_request::AddPartitionsToTxnTransaction,
        add_partitions_to_txn_response::{
            AddPartitionsToTxnPartitionResult, AddPartitionsToTxnResult, AddPartitionsToTxnTopicResult,
        },
    },
};

use super::transactional::{call, may_write};
use crate::services::Broker;

const FIRST_BROKER_VERSION: i16 = 4;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: AddPartitionsToTxnRequest,
) -> Answer<AddPartitionsToTxnResponse> {
    let mut response = AddPartitionsToTxnResponse::default();
    if context.api_version < FIRST_BROKER_VERSION {
        let transaction = AddPartitionsToTxnTransaction {
            transactional_id: request.v3_and_below_transactional_id,
            producer_id: request.v3_and_below_producer_id,
            producer_epoch: request.v3_and_below_producer_epoch,
            verify_only: false,
            topics: request.v3_and_below_topics,
        };
        response.results_by_topic_v3_and_below = answer(&broker, &context, transaction).await.topic_results;
    } else if context.authorize(Operation::ClusterAction, Resource::Cluster) {
        let answers = request.transactions.into_iter().map(|transaction| answer(&broker, &context, transaction));
        response.results_by_transaction = join_all(answers).await;
    } else {
        response.error_code = ErrorCode::CLUSTER_AUTHORIZATION_FAILED.0;
    }
    response.into()
}

async fn answer(
    broker: &Broker,
    context: &RequestContext,
    transaction: AddPartitionsToTxnTransaction,
) -> AddPartitionsToTxnResult {
    let count = transaction.topics.iter().map(|topic| topic.partitions.len()).sum();
    let mut codes = add(broker, context, &transaction).await.unwrap_or_else(|for_all| vec![for_all; count]).into_iter();
    let topics = transaction.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.into_iter().zip(&mut codes);
        let results = partitions.map(|(partition_index, code)| AddPartitionsToTxnPartitionResult {
            partition_index,
            partition_error_code: code.0,
        });
        AddPartitionsToTxnTopicResult { name: topic.name, results_by_partition: results.collect() }
    });
    AddPartitionsToTxnResult { transactional_id: transaction.transactional_id, topic_results: topics.collect() }
}

/// A code for each partition, in the request's order, or one for all.
async fn add(
    broker: &Broker,
    context: &RequestContext,
    transaction: &AddPartitionsToTxnTransaction,
) -> Result<Vec<ErrorCode>, ErrorCode> {
    let is_client = context.api_version < FIRST_BROKER_VERSION;
    if is_client {
        may_write(context, &transaction.transactional_id)?;
    }
    let image = broker.image.load().image;
    let (mut asked, mut codes) = (Vec::new(), Vec::new());
    for topic in &transaction.topics {
        // A marker in `__transaction_state` would end Apache Kafka's load of it.
        let is_allowed = !is_client
            || (!is_internal(&topic.name) && context.authorize(Operation::Write, Resource::Topic(&topic.name)));
        let known = image.topics.get(&topic.name);
        for partition in &topic.partitions {
            asked.push((topic.name.as_str(), *partition));
            codes.push(match known.is_some_and(|known| known.partitions.contains_key(partition)) {
                _ if !is_allowed => ErrorCode::TOPIC_AUTHORIZATION_FAILED,
                false => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
                true => ErrorCode::OPERATION_NOT_ATTEMPTED,
            });
        }
    }
    let producer = (transaction.producer_id, transaction.producer_epoch);
    if transaction.verify_only {
        return broker.transactions.verify(&transaction.transactional_id, producer, &asked).await;
    }
    if codes.iter().any(|code| *code != ErrorCode::OPERATION_NOT_ATTEMPTED) {
        return Ok(codes);
    }
    let mut partitions = Partitions::new();
    for topic in transaction.topics.iter().filter(|topic| !topic.partitions.is_empty()) {
        partitions.entry(topic.name.clone()).or_default().extend(&topic.partitions);
    }
    let add =
        Call::Add(producer, partitions, TransactionVersion::of_request(context.api_version, FIRST_BROKER_VERSION));
    codes.fill(call(broker, context, &transaction.transactional_id, add).await);
    Ok(codes)
}
