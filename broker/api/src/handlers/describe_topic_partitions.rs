//! DescribeTopicPartitions (key 75), version 0: what Metadata says of topics, in pages (KIP-966). Under a quorum alone, as in Kafka.

use std::{collections::BTreeSet, sync::Arc};

use kedge_coordinator::internal_topics;
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        DescribeTopicPartitionsRequest, DescribeTopicPartitionsResponse,
        describe_topic_partitions_response::{
            Cursor, DescribeTopicPartitionsResponsePartition, DescribeTopicPartitionsResponseTopic,
        },
    },
};

use super::metadata::View;
use crate::services::Broker;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: DescribeTopicPartitionsRequest,
) -> Answer<DescribeTopicPartitionsResponse> {
    let image = broker.image.load().image;
    let view = View::new(&image, &context);
    let named: BTreeSet<&String> = request.topics.iter().map(|topic| &topic.name).collect();
    let (from_topic, from_partition) =
        request.cursor.as_ref().map_or(("", 0), |it| (it.topic_name.as_str(), it.partition_index));
    let is_astray = request
        .cursor
        .as_ref()
        .is_some_and(|it| it.partition_index < 0 || !(named.is_empty() || named.contains(&it.topic_name)));
    let names: Vec<&String> =
        if named.is_empty() { image.topics.by_name.keys().collect() } else { named.iter().copied().collect() };
    let mut room = request.response_partition_limit.clamp(1, broker.config.max_request_partition_size_limit) as usize;
    let mut response = DescribeTopicPartitionsResponse::default();
    for name in names.into_iter().filter(|name| is_astray || name.as_str() >= from_topic) {
        let mut described = DescribeTopicPartitionsResponseTopic {
            name: Some(name.clone()),
            is_internal: internal_topics::is_internal(name),
            ..Default::default()
        };
        let found = match view.named(name) {
            _ if named.is_empty() && !context.would_authorize(Operation::Describe, Resource::Topic(name)) => continue,
            Err(_) if named.is_empty() => continue,
            _ if is_astray => Err(ErrorCode::INVALID_REQUEST),
            _ if !named.is_empty() && !context.authorize(Operation::Describe, Resource::Topic(name)) => {
                Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED)
            }
            found => found,
        };
        if !matches!(found, Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED | ErrorCode::INVALID_REQUEST)) {
            described.topic_authorized_operations = context.authorized_operations(Resource::Topic(name));
        }
        let topic = match found {
            Ok(topic) => topic,
            Err(error) => {
                response.topics.push(DescribeTopicPartitionsResponseTopic { error_code: error.0, ..described });
                continue;
            }
        };
        let first = if name == from_topic { from_partition } else { 0 };
        let mut partitions = topic.partitions.iter().skip_while(|(index, _)| **index < first);
        for (index, partition) in partitions.by_ref().take(room) {
            let shown = view.partition(*index, partition);
            described.partitions.push(DescribeTopicPartitionsResponsePartition {
                error_code: ErrorCode::NONE.0,
                partition_index: shown.partition_index,
                leader_id: shown.leader_id,
                leader_epoch: shown.leader_epoch,
                replica_nodes: partition.replicas.clone(),
                isr_nodes: partition.isr.clone(),
                eligible_leader_replicas: Some(partition.elr.clone()),
                last_known_elr: Some(partition.last_known_elr.clone()),
                offline_replicas: shown.offline_replicas,
            });
        }
        if room > 0 {
            room -= described.partitions.len();
            described.topic_id = topic.topic_id;
            response.topics.push(described);
        }
        if let Some((index, _)) = partitions.next() {
            response.next_cursor = Some(Cursor { topic_name: name.clone(), partition_index: *index });
            break;
        }
    }
    response.into()
}
