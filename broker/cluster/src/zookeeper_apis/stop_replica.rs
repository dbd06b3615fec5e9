//! StopReplica (key 5), versions 0–4: the ZooKeeper controller makes this broker stop replicas, and delete some of them.
//!
//! - v0 lists partitions flat with one delete flag, v1 the broker epoch and partitions by topic, v3 leader epoch and delete flag per
//!   partition, v4 isKRaftController.
//! - A topic on its way out (leader epoch −2) leaves this broker's metadata here, if UpdateMetadata's mark has not come first.
//! - A log of which no metadata is left is deleted by its name.

use std::sync::Arc;

use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{StopReplicaRequest, StopReplicaResponse, stop_replica_response::StopReplicaPartitionError},
};

use crate::metadata_source::rpc::{ASK_AGAIN, HostedReplicas, NOT_READY, RpcInlet};

/// Each partition of a response repeats its topic's name, so a small request could otherwise cause a huge response.
const UNAUTHORIZED_PARTITIONS_MAX: usize = 100;

pub(crate) async fn handle(
    inlet: RpcInlet,
    replicas: Arc<dyn HostedReplicas>,
    context: RequestContext,
    request: StopReplicaRequest,
) -> Answer<StopReplicaResponse> {
    let refused = |error: ErrorCode| StopReplicaResponse { error_code: error.0, ..Default::default() };
    if !context.authorize(Operation::ClusterAction, Resource::Cluster) {
        return unauthorized(&request).into();
    }
    let stopped = match inlet.stop_replica(context.api_version, &request).await {
        Ok(stopped) => stopped,
        Err(ASK_AGAIN) => return Answer::Close(NOT_READY.to_owned()),
        Err(error) => return refused(error).into(),
    };
    let partition_errors = stopped.into_iter().map(|replica| {
        let error = match replica.error {
            ErrorCode::NONE => replicas.stop(&replica).err().unwrap_or(ErrorCode::NONE),
            refused => refused,
        };
        StopReplicaPartitionError {
            topic_name: replica.topic_name,
            partition_index: replica.partition_id,
            error_code: error.0,
        }
    });
    StopReplicaResponse { error_code: ErrorCode::NONE.0, partition_errors: partition_errors.collect() }.into()
}

/// As in Kafka, the error is repeated for the partitions. A controller reads only the one of the whole response.
fn unauthorized(request: &StopReplicaRequest) -> StopReplicaResponse {
    let error_code = ErrorCode::CLUSTER_AUTHORIZATION_FAILED.0;
    let mut partition_errors = Vec::new();
    for topic in &request.topic_states {
        let states = topic.partition_states.iter().take(UNAUTHORIZED_PARTITIONS_MAX - partition_errors.len());
        partition_errors.extend(states.map(|state| StopReplicaPartitionError {
            topic_name: topic.topic_name.clone(),
            partition_index: state.partition_index,
            error_code,
        }));
    }
    StopReplicaResponse { error_code, partition_errors }
}
