//! TxnOffsetCommit (key 28), versions 0–6: offsets that count once their transaction is committed.
//!
//! - v2: leader epochs; the client knows COORDINATOR_LOAD_IN_PROGRESS. v3: member and generation, which fence a former member (KIP-447).
//!   v4: knows TRANSACTION_ABORTABLE.
//! - v5: `transaction.version` 2, so the request also adds its partition to the transaction.
//! - v6: topic IDs instead of names. The client knows GROUP_ID_NOT_FOUND and STALE_MEMBER_EPOCH.

use std::sync::Arc;

use kedge_coordinator::{
    groups::{core::CommitRequest, group::CommittedOffset, topic_ids::id_to_store},
    internal_topics::GROUP_METADATA_TOPIC,
    machine::TransactionVersion,
    transactions::Offered,
};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    batch::NO_SEQUENCE,
    messages::{
        TxnOffsetCommitRequest, TxnOffsetCommitResponse,
        txn_offset_commit_response::{TxnOffsetCommitResponsePartition, TxnOffsetCommitResponseTopic},
    },
};

use super::{requested_topic, transactional::may_write};
use crate::services::Broker;

const FIRST_LOADING_VERSION: i16 = 2;
const FIRST_ABORTABLE_VERSION: i16 = 4;
const FIRST_ADDING_VERSION: i16 = 5;
const FIRST_TOPIC_ID_VERSION: i16 = 6;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: TxnOffsetCommitRequest,
) -> Answer<TxnOffsetCommitResponse> {
    let refusal = may_write(&context, &request.transactional_id).err().or_else(|| {
        let is_allowed = context.authorize(Operation::Read, Resource::Group(&request.group_id));
        (!is_allowed).then_some(ErrorCode::GROUP_AUTHORIZATION_FAILED)
    });
    let (image, now_ms) = (broker.image.load().image, broker.clock.now_ms());
    let (mut response, mut offsets) = (TxnOffsetCommitResponse::default(), Vec::new());
    let is_by_id = context.api_version >= FIRST_TOPIC_ID_VERSION;
    for topic in &request.topics {
        let find = || requested_topic::find(&image, &context, Operation::Read, is_by_id, (&topic.name, topic.topic_id));
        let known = refusal.map_or_else(find, Err);
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for partition in &topic.partitions {
            let partition_index = partition.partition_index;
            let admitted = known.and_then(|known| {
                known
                    .partitions
                    .contains_key(&partition_index)
                    .then_some(known)
                    .ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)
            });
            if let Ok(known) = admitted {
                let offset = CommittedOffset {
                    topic_id: id_to_store(&image, known.topic_id),
                    committed_offset: partition.committed_offset,
                    committed_leader_epoch: partition.committed_leader_epoch,
                    metadata: partition.committed_metadata.clone().unwrap_or_default(),
                    commit_timestamp_ms: now_ms,
                    expire_timestamp_ms: None,
                    record_offset: -1,
                };
                offsets.push(((known.name.clone(), partition_index), offset));
            }
            let error_code = admitted.err().unwrap_or(ErrorCode::NONE).0;
            partitions.push(TxnOffsetCommitResponsePartition { partition_index, error_code });
        }
        response.topics.push(TxnOffsetCommitResponseTopic {
            name: topic.name.clone(),
            topic_id: topic.topic_id,
            partitions,
        });
    }
    if offsets.is_empty() {
        return response.into();
    }
    let count = offsets.len();
    let (group_id, member_id) = (request.group_id, request.member_id);
    let commit = CommitRequest {
        group_id,
        generation_id: request.generation_id,
        member_id,
        group_instance_id: request.group_instance_id,
        reports_missing_group: is_by_id,
        offsets,
        ..Default::default()
    };
    let producer = (request.producer_id, request.producer_epoch);
    let version = TransactionVersion::of_request(context.api_version, FIRST_ADDING_VERSION);
    let codes = verify_and_commit(&broker, &request.transactional_id, producer, version, commit).await;
    let admitted = response.topics.iter_mut().flat_map(|topic| &mut topic.partitions).filter(|it| it.error_code == 0);
    for (partition, code) in admitted.zip(codes.unwrap_or_else(|for_all| vec![for_all; count])) {
        partition.error_code = match code {
            ErrorCode::TRANSACTION_ABORTABLE if context.api_version < FIRST_ABORTABLE_VERSION => {
                ErrorCode::INVALID_TXN_STATE.0
            }
            ErrorCode::COORDINATOR_LOAD_IN_PROGRESS if context.api_version < FIRST_LOADING_VERSION => {
                ErrorCode::COORDINATOR_NOT_AVAILABLE.0
            }
            ErrorCode::STALE_MEMBER_EPOCH if !is_by_id => ErrorCode::ILLEGAL_GENERATION.0,
            code => code.0,
        };
    }
    response.into()
}

/// The group is looked at after the wait for the transaction's coordinator: it may have rebalanced meanwhile (KAFKA-15784).
async fn verify_and_commit(
    broker: &Broker,
    transactional_id: &str,
    producer: (i64, i16),
    version: TransactionVersion,
    commit: CommitRequest,
) -> Result<Vec<ErrorCode>, ErrorCode> {
    let elsewhere = |error| match error {
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION | ErrorCode::NOT_LEADER_OR_FOLLOWER | ErrorCode::KAFKA_STORAGE_ERROR => {
            ErrorCode::NOT_COORDINATOR
        }
        other => other,
    };
    let id = broker
        .replicas
        .identify(GROUP_METADATA_TOPIC, broker.groups.partition_for(&commit.group_id))
        .map_err(elsewhere)?;
    let offered = [Offered { topic: GROUP_METADATA_TOPIC, id, sequence: NO_SEQUENCE }];
    let guard =
        broker.transactions.admit(transactional_id, producer, &offered, version).await.remove(0).map_err(elsewhere)?;
    Ok(broker.groups.commit(CommitRequest { transaction: Some((producer, guard)), ..commit }).await)
}
