//! DeleteRecords (key 21), versions 0–2: answered when every living replica starts at the offset, or later.

use std::{sync::Arc, time::Duration};

use kedge_coordinator::internal_topics;
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        DeleteRecordsRequest, DeleteRecordsResponse,
        delete_records_response::{DeleteRecordsPartitionResult, DeleteRecordsTopicResult},
    },
};

use crate::services::Broker;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: DeleteRecordsRequest,
) -> Answer<DeleteRecordsResponse> {
    let (mut response, mut entries) = (DeleteRecordsResponse::default(), Vec::new());
    for topic in request.topics {
        let is_allowed = context.authorize(Operation::Delete, Resource::Topic(&topic.name));
        let partitions = topic.partitions.iter().map(|partition| {
            let code = match broker.replicas.identify(&topic.name, partition.partition_index) {
                _ if !is_allowed => ErrorCode::TOPIC_AUTHORIZATION_FAILED,
                Err(error) => error,
                Ok(_) if internal_topics::is_internal(&topic.name) => ErrorCode::INVALID_TOPIC_EXCEPTION,
                Ok(id) => {
                    entries.push((id, partition.offset));
                    ErrorCode::NONE
                }
            };
            DeleteRecordsPartitionResult {
                partition_index: partition.partition_index,
                low_watermark: -1,
                error_code: code.0,
            }
        });
        let partitions = partitions.collect();
        response.topics.push(DeleteRecordsTopicResult { name: topic.name, partitions });
    }
    let results =
        broker.replicas.delete_records(entries, Duration::from_millis(request.timeout_ms.max(0) as u64)).await;
    let admitted = response.topics.iter_mut().flat_map(|topic| &mut topic.partitions).filter(|it| it.error_code == 0);
    for (partition, result) in admitted.zip(results) {
        match result {
            Ok(low_watermark) => partition.low_watermark = low_watermark,
            Err(error) => partition.error_code = error.0,
        }
    }
    response.into()
}
