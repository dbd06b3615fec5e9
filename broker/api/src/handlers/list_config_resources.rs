//! ListConfigResources (key 74), versions 0–1. The codec has Kafka 3.9's name for it, ListClientMetricsResources.
//!
//! - v0 lists only client metrics subscriptions.
//! - v1 lists the resources of the given types, or of all types. A group is listed if it has configs.

use std::sync::Arc;

use kedge_metadata_state::{Image, image::ConfigResourceType};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        ListClientMetricsResourcesRequest, ListClientMetricsResourcesResponse,
        list_client_metrics_resources_response::ClientMetricsResource,
    },
};

use super::broker_loggers::RESOURCE_TYPE as BROKER_LOGGER;
use crate::services::Broker;

const TOPIC: i8 = ConfigResourceType::Topic as i8;
const BROKER: i8 = ConfigResourceType::Broker as i8;
const CLIENT_METRICS: i8 = ConfigResourceType::ClientMetrics as i8;
const GROUP: i8 = ConfigResourceType::Group as i8;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: ListClientMetricsResourcesRequest,
) -> Answer<ListClientMetricsResourcesResponse> {
    let refused = |error: ErrorCode| ListClientMetricsResourcesResponse { error_code: error.0, ..Default::default() };
    if !context.authorize(Operation::DescribeConfigs, Resource::Cluster) {
        return refused(ErrorCode::CLUSTER_AUTHORIZATION_FAILED).into();
    }
    let supported: &[i8] = match context.api_version {
        0 => &[CLIENT_METRICS],
        _ => &[GROUP, CLIENT_METRICS, BROKER_LOGGER, BROKER, TOPIC],
    };
    let asked = &request.resource_types;
    if !asked.iter().all(|resource_type| supported.contains(resource_type)) {
        return refused(ErrorCode::UNSUPPORTED_VERSION).into();
    }
    let image = broker.image.load().image;
    let resources = supported.iter().filter(|it| asked.is_empty() || asked.contains(it)).flat_map(|&resource_type| {
        let names = names(&image, resource_type, &context.listener_name);
        names.into_iter().map(move |name| ClientMetricsResource { name, resource_type })
    });
    ListClientMetricsResourcesResponse { client_metrics_resources: resources.collect(), ..Default::default() }.into()
}

fn names(image: &Image, resource_type: i8, listener_name: &str) -> Vec<String> {
    match resource_type {
        TOPIC => image.topics.by_name.keys().cloned().collect(),
        // As in Kafka, fenced brokers are included.
        BROKER | BROKER_LOGGER => {
            let brokers = image.cluster.brokers.values().filter(|broker| broker.listener(listener_name).is_some());
            brokers.map(|broker| broker.broker_id.to_string()).collect()
        }
        _ => {
            let configured = image.configs.by_resource.keys().filter(|it| it.resource_type as i8 == resource_type);
            configured.map(|resource| resource.resource_name.clone()).collect()
        }
    }
}
