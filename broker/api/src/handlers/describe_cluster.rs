//! DescribeCluster (key 60), versions 0–2, on a broker listener: brokers only (EndpointType 1).
//!
//! - v2: also the fenced brokers, if asked for.

use std::sync::Arc;

use kedge_net::{context::RequestContext, dispatch::Answer};
use kedge_protocol::{
    ErrorCode,
    messages::{DescribeClusterRequest, DescribeClusterResponse, describe_cluster_response::DescribeClusterBroker},
};

use super::metadata::controller_id;
use crate::services::Broker;

/// EndpointType of brokers (KIP-919); controllers are described by controllers.
const ENDPOINT_TYPE_BROKERS: i8 = 1;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: DescribeClusterRequest,
) -> Answer<DescribeClusterResponse> {
    if request.endpoint_type != ENDPOINT_TYPE_BROKERS {
        return DescribeClusterResponse {
            error_code: ErrorCode::MISMATCHED_ENDPOINT_TYPE.0,
            error_message: Some(
                "the request was sent to a broker listener, but it asks for another endpoint type".to_owned(),
            ),
            endpoint_type: ENDPOINT_TYPE_BROKERS,
            ..Default::default()
        }
        .into();
    }
    let image = broker.image.load().image;
    let listed = image.cluster.brokers.values().filter(|it| request.include_fenced_brokers || !it.fenced);
    let brokers = listed.filter_map(|registered| {
        let endpoint = registered.listener(&context.listener_name)?;
        Some(DescribeClusterBroker {
            broker_id: registered.broker_id,
            host: endpoint.host.clone(),
            port: i32::from(endpoint.port),
            rack: registered.rack.clone(),
            is_fenced: registered.fenced,
        })
    });
    let mut response = DescribeClusterResponse {
        endpoint_type: ENDPOINT_TYPE_BROKERS,
        cluster_id: broker.cluster_id.clone(),
        controller_id: controller_id(&broker, &image, &context.listener_name),
        brokers: brokers.collect(),
        ..Default::default()
    };
    if request.include_cluster_authorized_operations {
        response.cluster_authorized_operations = context.authorized_cluster_operations();
    }
    response.into()
}
