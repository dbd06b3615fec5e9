//! DescribeCluster (key 60), versions 0–2, on a controller listener: controllers only (EndpointType 2, KIP-919).
//!
//! As in Kafka it needs more here than on a broker: ALTER on the cluster.

use std::sync::Arc;

use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{DescribeClusterRequest, DescribeClusterResponse, describe_cluster_response::DescribeClusterBroker},
};

use super::quorum::Quorum;

/// EndpointType of controllers.
const ENDPOINT_TYPE_CONTROLLERS: i8 = 2;
/// Nobody leads, or nobody knows.
const NO_LEADER: i32 = -1;

/// The voters by the addresses everybody knows them by; the active one among them.
pub(crate) async fn handle(
    quorum: Arc<dyn Quorum>,
    context: RequestContext,
    request: DescribeClusterRequest,
) -> Answer<DescribeClusterResponse> {
    if !context.authorize(Operation::Alter, Resource::Cluster) {
        let error_code = ErrorCode::CLUSTER_AUTHORIZATION_FAILED.0;
        return DescribeClusterResponse { error_code, ..Default::default() }.into();
    }
    if request.endpoint_type != ENDPOINT_TYPE_CONTROLLERS {
        // Version 0 has neither the endpoint type nor its error code.
        let error =
            if context.api_version == 0 { ErrorCode::INVALID_REQUEST } else { ErrorCode::MISMATCHED_ENDPOINT_TYPE };
        return DescribeClusterResponse {
            error_code: error.0,
            error_message: Some(
                "the request was sent to a controller listener, but it asks for another endpoint type".to_owned(),
            ),
            ..Default::default()
        }
        .into();
    }
    let leader_id = quorum.describe().leader.leader_id;
    let voters = quorum.voters().into_iter().filter_map(|broker_id| {
        let (_, host, port) = quorum.endpoint(broker_id)?;
        Some(DescribeClusterBroker { broker_id, host, port: i32::from(port), rack: None, is_fenced: false })
    });
    let mut response = DescribeClusterResponse {
        endpoint_type: ENDPOINT_TYPE_CONTROLLERS,
        cluster_id: quorum.cluster_id().to_owned(),
        controller_id: leader_id.unwrap_or(NO_LEADER),
        brokers: voters.collect(),
        ..Default::default()
    };
    if request.include_cluster_authorized_operations {
        response.cluster_authorized_operations = context.authorized_cluster_operations();
    }
    response.into()
}
