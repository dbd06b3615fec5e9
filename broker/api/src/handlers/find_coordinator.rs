//! FindCoordinator (key 10), versions 0–6.
//!
//! - v1: key type. v4: a list of keys. v5 and v6 only add what transactions and share groups need.
//! - The internal topics are created on demand, each by its keys. Until the partition has a leader, the answer
//!   is COORDINATOR_NOT_AVAILABLE.
//! - A coordinator is named while it is still loading. librdkafka retries COORDINATOR_LOAD_IN_PROGRESS from the coordinator, but a
//!   transactional producer hangs after three failed lookups.

use std::sync::Arc;

use kedge_coordinator::{
    internal_topics::{GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC, partition_of},
    share_state::ShareKey,
};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{FindCoordinatorRequest, FindCoordinatorResponse, find_coordinator_response::Coordinator},
};

use super::auto_creation;
use crate::services::Broker;

const KEY_TYPE_GROUP: i8 = 0;
const KEY_TYPE_TRANSACTION: i8 = 1;
const KEY_TYPE_SHARE: i8 = 2;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: FindCoordinatorRequest,
) -> Answer<FindCoordinatorResponse> {
    let is_list = context.api_version >= 4;
    let keys = if is_list { request.coordinator_keys } else { vec![request.key] };
    let mut coordinators = Vec::with_capacity(keys.len());
    for key in keys {
        let found = match request.key_type {
            KEY_TYPE_GROUP => find_group(&broker, &context, &key),
            KEY_TYPE_TRANSACTION => find_transaction(&broker, &context, &key),
            KEY_TYPE_SHARE if !context.authorize(Operation::ClusterAction, Resource::Cluster) => {
                Err(ErrorCode::CLUSTER_AUTHORIZATION_FAILED)
            }
            KEY_TYPE_SHARE if context.api_version >= 6 => find_share(&broker, &context, &key),
            _ => Err(ErrorCode::INVALID_REQUEST),
        };
        coordinators.push(match found {
            Ok((node_id, host, port)) => Coordinator { key, node_id, host, port, ..Default::default() },
            Err(code) => Coordinator {
                key,
                node_id: -1,
                port: -1,
                error_code: code.0,
                error_message: Some(code.message().to_owned()),
                ..Default::default()
            },
        });
    }
    if is_list {
        return FindCoordinatorResponse { coordinators, ..Default::default() }.into();
    }
    let only = coordinators.pop().expect("one answer for one key");
    FindCoordinatorResponse {
        error_code: only.error_code,
        error_message: only.error_message,
        node_id: only.node_id,
        host: only.host,
        port: only.port,
        ..Default::default()
    }
    .into()
}

/// Node id, host and port of a coordinator, on the listener that the client used.
type CoordinatorAddress = (i32, String, i32);

fn find_group(broker: &Arc<Broker>, context: &RequestContext, group_id: &str) -> Result<CoordinatorAddress, ErrorCode> {
    if !context.authorize(Operation::Describe, Resource::Group(group_id)) {
        return Err(ErrorCode::GROUP_AUTHORIZATION_FAILED);
    }
    leader_for(broker, context, GROUP_METADATA_TOPIC, group_id)
}

fn find_transaction(
    broker: &Arc<Broker>,
    context: &RequestContext,
    transactional_id: &str,
) -> Result<CoordinatorAddress, ErrorCode> {
    if !context.authorize(Operation::Describe, Resource::TransactionalId(transactional_id)) {
        return Err(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED);
    }
    leader_for(broker, context, TRANSACTION_STATE_TOPIC, transactional_id)
}

fn find_share(broker: &Arc<Broker>, context: &RequestContext, key: &str) -> Result<CoordinatorAddress, ErrorCode> {
    let key = ShareKey::parse(key).filter(|_| broker.image.load().image.features.has_share_groups());
    leader_for(broker, context, SHARE_STATE_TOPIC, &key.ok_or(ErrorCode::INVALID_REQUEST)?.to_string())
}

/// The leader of the internal topic's partition that holds a key.
fn leader_for(
    broker: &Arc<Broker>,
    context: &RequestContext,
    topic_name: &str,
    key: &str,
) -> Result<CoordinatorAddress, ErrorCode> {
    let image = broker.image.load().image;
    let Some(topic) = image.topics.get(topic_name) else {
        auto_creation::create_internal(broker, context, topic_name);
        return Err(ErrorCode::COORDINATOR_NOT_AVAILABLE);
    };
    let partition_id = partition_of(key, topic.partitions.len() as i32);
    let partition = topic.partitions.get(&partition_id);
    let leader = partition.and_then(|partition| image.cluster.brokers.get(&partition.leader));
    let endpoint = leader.filter(|leader| !leader.fenced).and_then(|leader| leader.listener(&context.listener_name));
    match (leader, endpoint) {
        (Some(leader), Some(endpoint)) => Ok((leader.broker_id, endpoint.host.clone(), i32::from(endpoint.port))),
        _ => Err(ErrorCode::COORDINATOR_NOT_AVAILABLE),
    }
}
