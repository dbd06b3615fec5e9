//! ConsumerGroupHeartbeat (key 68), versions 0–1, while `group.version` is 1.
//!
//! - v0: who joins without an id is given one. v1: members choose their ids, and may subscribe by a regular expression.

use std::sync::Arc;

use kedge_coordinator::groups::consumer::{Beat, BeatReply, Refusal, by_topic};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        ConsumerGroupHeartbeatRequest, ConsumerGroupHeartbeatResponse,
        consumer_group_heartbeat_response::{Assignment, TopicPartitions},
    },
};

use crate::services::Broker;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    mut request: ConsumerGroupHeartbeatRequest,
) -> Answer<ConsumerGroupHeartbeatResponse> {
    if context.api_version == 0 && request.member_epoch == 0 && request.member_id.is_empty() {
        request.member_id = (broker.new_id)().to_string();
    }
    let member_id = Some(request.member_id.clone());
    let response = match beat(&broker, &context, request).await {
        Ok(BeatReply { member_epoch, heartbeat_interval_ms, assignment }) => {
            let topic = |(topic_id, partitions)| TopicPartitions { topic_id, partitions };
            let assignment =
                assignment.map(|it| Assignment { topic_partitions: by_topic(&it).into_iter().map(topic).collect() });
            ConsumerGroupHeartbeatResponse {
                member_id,
                member_epoch,
                heartbeat_interval_ms,
                assignment,
                ..Default::default()
            }
        }
        Err(Refusal(code, error_message)) => {
            ConsumerGroupHeartbeatResponse { error_code: code.0, error_message, ..Default::default() }
        }
    };
    response.into()
}

async fn beat(
    broker: &Broker,
    context: &RequestContext,
    request: ConsumerGroupHeartbeatRequest,
) -> Result<BeatReply, Refusal> {
    if !broker.image.load().image.features.has_group_version() {
        return Err(ErrorCode::UNSUPPORTED_VERSION.into());
    }
    if !context.authorize(Operation::Read, Resource::Group(&request.group_id)) {
        return Err(ErrorCode::GROUP_AUTHORIZATION_FAILED.into());
    }
    let may_name = |name: &String| context.authorize(Operation::Describe, Resource::Topic(name));
    if !request.subscribed_topic_names.iter().flatten().all(may_name) {
        return Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED.into());
    }
    let may_see = |name: &str| context.would_authorize(Operation::Describe, Resource::Topic(name));
    let image = broker.image.load().image;
    let matched = broker.groups.match_patterns(&request, &image.topics, &may_see).await?;
    let answer = broker.groups.beat(Beat {
        request,
        client_id: context.client_id.as_deref().unwrap_or_default().to_owned(),
        client_host: format!("/{}", context.client_address),
        // Loaded again: matching may have taken a while.
        topics: &broker.image.load().image.topics,
        matched,
    });
    answer.await
}
