//! The requests that the replica manager answers alone.

use std::sync::Arc;

use kedge_net::{context::RequestContext, dispatch::Answer};
use kedge_protocol::{
    messages::{
        FetchRequest, FetchResponse, ListOffsetsRequest, ListOffsetsResponse, OffsetForLeaderEpochRequest,
        OffsetForLeaderEpochResponse,
    },
    scrub::{ScrubRequest, ScrubResponse},
};
use kedge_replica::api::{fetch, list_offsets, offset_for_leader_epoch, scrub};

use crate::services::Broker;

pub(crate) async fn fetch(
    broker: Arc<Broker>,
    context: RequestContext,
    request: FetchRequest,
) -> Answer<FetchResponse> {
    fetch::fetch(&broker.replicas, &broker.image, context, request).await
}

pub(crate) async fn list_offsets(
    broker: Arc<Broker>,
    context: RequestContext,
    request: ListOffsetsRequest,
) -> Answer<ListOffsetsResponse> {
    list_offsets::list_offsets(&broker.replicas, &broker.image, &context, request).into()
}

pub(crate) async fn offset_for_leader_epoch(
    broker: Arc<Broker>,
    context: RequestContext,
    request: OffsetForLeaderEpochRequest,
) -> Answer<OffsetForLeaderEpochResponse> {
    offset_for_leader_epoch::offsets_for_leader_epochs(&broker.replicas, &broker.image, &context, request).into()
}

pub(crate) async fn scrub(
    broker: Arc<Broker>,
    context: RequestContext,
    request: ScrubRequest,
) -> Answer<ScrubResponse> {
    scrub::scrub(&broker.replicas, &context, &request).into()
}
