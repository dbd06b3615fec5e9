//! DescribeProducers (key 61), version 0: what a replica, leader or follower, knows of the producers that wrote to it.

use std::{collections::BTreeSet, sync::Arc};

use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    batch::NO_SEQUENCE,
    messages::{
        DescribeProducersRequest, DescribeProducersResponse,
        describe_producers_response::{PartitionResponse, ProducerState, TopicResponse},
    },
};
use kedge_replica::ProducerEntry;

use crate::services::Broker;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: DescribeProducersRequest,
) -> Answer<DescribeProducersResponse> {
    // Four bytes of a request must not ask for the same producers again and again.
    let mut described = BTreeSet::new();
    let topics = request.topics.into_iter().map(|topic| {
        let is_allowed = context.authorize(Operation::Read, Resource::Topic(&topic.name));
        let describe = |partition_index| {
            let producers = match broker.replicas.identify(&topic.name, partition_index) {
                _ if !is_allowed => Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED),
                Ok(id) if !described.insert(id) => Err(ErrorCode::INVALID_REQUEST),
                id => id.and_then(|id| broker.replicas.producers(id)),
            };
            match producers {
                Ok(producers) => {
                    let active_producers = producers.into_iter().map(to_state).collect();
                    PartitionResponse { partition_index, active_producers, ..Default::default() }
                }
                Err(error) => PartitionResponse { partition_index, error_code: error.0, ..Default::default() },
            }
        };
        let partitions = topic.partition_indexes.into_iter().map(describe).collect();
        TopicResponse { name: topic.name, partitions }
    });
    DescribeProducersResponse { topics: topics.collect(), ..Default::default() }.into()
}

fn to_state((producer_id, entry): (i64, ProducerEntry)) -> ProducerState {
    ProducerState {
        producer_id,
        producer_epoch: entry.producer_epoch.into(),
        last_sequence: entry.batches.back().map_or(NO_SEQUENCE, |batch| batch.last_sequence),
        last_timestamp: entry.last_timestamp_ms,
        coordinator_epoch: entry.coordinator_epoch,
        current_txn_start_offset: entry.current_txn_start_offset.unwrap_or(-1),
    }
}
