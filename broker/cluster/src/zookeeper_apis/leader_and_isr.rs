//! LeaderAndIsr (key 4), versions 0–7: the ZooKeeper controller gives this broker its roles.
//!
//! - v0–1 list partitions flat; v1 isNew; v2 the broker epoch, partitions by topic; v3 adding and removing replicas; v5
//!   topic ids (also in the response) and Type; v6 the leader recovery state; v7 isKRaftController.
//! - The roles are in force when the answer goes out.
//! - Below v5 a topic has no id: it is read from ZooKeeper.
//! - A log of another topic id is set aside if isNew or ZooKeeper shows that it belongs to a deleted topic.
//! - Type FULL removes no stray logs.

use std::{collections::BTreeMap, sync::Arc};

use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        LeaderAndIsrRequest, LeaderAndIsrResponse,
        leader_and_isr_response::{LeaderAndIsrPartitionError, LeaderAndIsrTopicError},
    },
};

use crate::metadata_source::rpc::{ASK_AGAIN, HostedReplicas, NOT_READY, RoleResult, RpcInlet};

/// Responses name topics by id from here on.
const FIRST_VERSION_WITH_TOPIC_IDS: i16 = 5;

pub(crate) async fn handle(
    inlet: RpcInlet,
    replicas: Arc<dyn HostedReplicas>,
    context: RequestContext,
    request: LeaderAndIsrRequest,
) -> Answer<LeaderAndIsrResponse> {
    let refused = |error: ErrorCode| LeaderAndIsrResponse { error_code: error.0, ..Default::default() };
    if !context.authorize(Operation::ClusterAction, Resource::Cluster) {
        return unauthorized(context.api_version, &request).into();
    }
    let results = match inlet.leader_and_isr(&request).await {
        Ok(results) => results,
        Err(ASK_AGAIN) => return Answer::Close(NOT_READY.to_owned()),
        Err(error) => return refused(error).into(),
    };
    replace_logs_of_deleted_topics(&inlet, &*replicas, &results);
    // The fault comes first: a controller that heard of a failed log directory asks with the leader epoch that is in force.
    let code = |result: &RoleResult| replicas.fault(result.id()).unwrap_or(result.error);
    let mut response = LeaderAndIsrResponse::default();
    if context.api_version < FIRST_VERSION_WITH_TOPIC_IDS {
        let errors = results.iter().map(|result| LeaderAndIsrPartitionError {
            topic_name: result.topic_name.clone(),
            partition_index: result.partition_id,
            error_code: code(result).0,
        });
        response.partition_errors = errors.collect();
        return response.into();
    }
    let mut topics: BTreeMap<_, Vec<LeaderAndIsrPartitionError>> = BTreeMap::new();
    for result in &results {
        topics.entry(result.topic_id).or_default().push(LeaderAndIsrPartitionError {
            partition_index: result.partition_id,
            error_code: code(result).0,
            ..Default::default()
        });
    }
    response.topics = topics
        .into_iter()
        .map(|(topic_id, errors)| LeaderAndIsrTopicError { topic_id, partition_errors: errors.into() })
        .collect();
    response.into()
}

/// As in Kafka, the error is repeated for each partition. Versions without topic IDs get it only once: they would repeat the topic's name
/// too, so that a small request could cause a huge response.
fn unauthorized(api_version: i16, request: &LeaderAndIsrRequest) -> LeaderAndIsrResponse {
    let error_code = ErrorCode::CLUSTER_AUTHORIZATION_FAILED.0;
    let topics = request.topic_states.iter().filter(|_| api_version >= FIRST_VERSION_WITH_TOPIC_IDS).map(|topic| {
        let errors = topic.partition_states.iter().map(|state| LeaderAndIsrPartitionError {
            partition_index: state.partition_index,
            error_code,
            ..Default::default()
        });
        LeaderAndIsrTopicError { topic_id: topic.topic_id, partition_errors: errors.collect() }
    });
    LeaderAndIsrResponse { error_code, topics: topics.collect(), ..Default::default() }
}

/// Only the first request for a replica has `isNew`, and a controller failover can lose that one. So the topic's znode counts too.
fn replace_logs_of_deleted_topics(inlet: &RpcInlet, replicas: &dyn HostedReplicas, results: &[RoleResult]) {
    results.iter().filter(|result| result.is_new).for_each(|result| replicas.confirm_new(result.id()));
    let blocked = results.iter().filter(|result| replicas.fault(result.id()) == Some(ErrorCode::INCONSISTENT_TOPIC_ID));
    for result in blocked.filter(|result| inlet.replaces_other_ids(&result.topic_name, result.topic_id)) {
        replicas.confirm_recreated(result.id());
    }
}
