//! UpdateMetadata (key 6), versions 0–8: the ZooKeeper controller tells this broker of partitions, and of all live
//! brokers.
//!
//! - v1 several endpoints per broker, v2 racks, v3 listener names, v4 offline replicas, v5 the broker epoch and
//!   partitions by topic, v7 topic ids, v8 isKRaftController and Type.
//! - What it says is in force when the answer goes out. Offline replicas are not kept: they follow from the live
//!   brokers.
//! - Below v7 a topic has no id: it is read from ZooKeeper.

use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{UpdateMetadataRequest, UpdateMetadataResponse},
};

use crate::metadata_source::rpc::{ASK_AGAIN, NOT_READY, RpcInlet};

pub(crate) async fn handle(
    inlet: RpcInlet,
    context: RequestContext,
    request: UpdateMetadataRequest,
) -> Answer<UpdateMetadataResponse> {
    let error = if context.authorize(Operation::ClusterAction, Resource::Cluster) {
        inlet.update_metadata(&request).await.err().unwrap_or(ErrorCode::NONE)
    } else {
        ErrorCode::CLUSTER_AUTHORIZATION_FAILED
    };
    if error == ASK_AGAIN {
        Answer::Close(NOT_READY.to_owned())
    } else {
        UpdateMetadataResponse { error_code: error.0 }.into()
    }
}
