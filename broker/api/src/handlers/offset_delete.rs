//! OffsetDelete (key 47), version 0: committed offsets of topics that no member of the group subscribes.

use std::sync::Arc;

use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        OffsetDeleteRequest, OffsetDeleteResponse,
        offset_delete_response::{OffsetDeleteResponsePartition, OffsetDeleteResponseTopic},
    },
};

use crate::services::Broker;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: OffsetDeleteRequest,
) -> Answer<OffsetDeleteResponse> {
    // An error of the group stands alone.
    let refused = |code: ErrorCode| OffsetDeleteResponse { error_code: code.0, ..Default::default() };
    if !context.authorize(Operation::Delete, Resource::Group(&request.group_id)) {
        return refused(ErrorCode::GROUP_AUTHORIZATION_FAILED).into();
    }
    let image = broker.image.load().image;
    let mut response = OffsetDeleteResponse::default();
    // What the coordinator is asked for, and where its answers belong: topic and partition within the response.
    let (mut asked, mut places) = (Vec::new(), Vec::new());
    for topic in request.topics {
        let known = image.topics.get(&topic.name);
        let is_allowed = context.authorize(Operation::Read, Resource::Topic(&topic.name));
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for partition_index in topic.partitions.into_iter().map(|partition| partition.partition_index) {
            let code = if !is_allowed {
                ErrorCode::TOPIC_AUTHORIZATION_FAILED
            } else if known.is_none_or(|known| !known.partitions.contains_key(&partition_index)) {
                ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
            } else {
                places.push((response.topics.len(), partitions.len()));
                asked.push((topic.name.clone(), partition_index));
                ErrorCode::NONE
            };
            partitions.push(OffsetDeleteResponsePartition { partition_index, error_code: code.0 });
        }
        response.topics.push(OffsetDeleteResponseTopic { name: topic.name, partitions });
    }
    match broker.groups.delete_offsets(&request.group_id, asked).await {
        Ok(codes) => {
            for ((topic, partition), code) in places.into_iter().zip(codes) {
                response.topics[topic].partitions[partition].error_code = code.0;
            }
            response.into()
        }
        Err(code) => refused(code).into(),
    }
}
