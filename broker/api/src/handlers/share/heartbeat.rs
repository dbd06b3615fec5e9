//! ShareGroupHeartbeat (key 76), version 1.

use std::sync::Arc;

use kedge_coordinator::groups::{
    consumer::{BeatReply, Refusal, by_topic},
    share::ShareBeat,
};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse,
        share_group_heartbeat_response::{Assignment, TopicPartitions},
    },
};

use crate::services::Broker;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: ShareGroupHeartbeatRequest,
) -> Answer<ShareGroupHeartbeatResponse> {
    let member_id = Some(request.member_id.clone());
    let response = match beat(&broker, &context, request).await {
        Ok(BeatReply { member_epoch, heartbeat_interval_ms, assignment }) => {
            let topic = |(topic_id, partitions)| TopicPartitions { topic_id, partitions };
            let assignment =
                assignment.map(|it| Assignment { topic_partitions: by_topic(&it).into_iter().map(topic).collect() });
            ShareGroupHeartbeatResponse {
                member_id,
                member_epoch,
                heartbeat_interval_ms,
                assignment,
                ..Default::default()
            }
        }
        Err(Refusal(code, error_message)) => {
            ShareGroupHeartbeatResponse { error_code: code.0, error_message, ..Default::default() }
        }
    };
    response.into()
}

async fn beat(
    broker: &Arc<Broker>,
    context: &RequestContext,
    request: ShareGroupHeartbeatRequest,
) -> Result<BeatReply, Refusal> {
    super::admit_member(broker, context, Some(&request.group_id), Some(&request.member_id))?;
    let may_name = |name: &String| context.authorize(Operation::Describe, Resource::Topic(name));
    if !request.subscribed_topic_names.iter().flatten().all(may_name) {
        return Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED.into());
    }
    super::ensure_state_topic(broker, context);
    let image = broker.image.load().image;
    let client_id = context.client_id.as_deref().unwrap_or_default().to_owned();
    let client_host = format!("/{}", context.client_address);
    broker.groups.share_beat(ShareBeat { request, client_id, client_host, topics: &image.topics }).await
}
