//! The requests of other brokers to the share coordinator: InitializeShareGroupState (key 83), ReadShareGroupState (84),
//! WriteShareGroupState (85), DeleteShareGroupState (86) and ReadShareGroupStateSummary (87).
//!
//! - v1 of the write and of the summary: the number of complete records, for a group's lag.

use std::{collections::BTreeMap, sync::Arc};

use futures_util::future::join_all;
use kedge_coordinator::{
    from_wire_batches,
    share_state::{Call, Found, ShareKey, StoredState},
    to_wire_batches,
};
use kedge_metadata_state::TopicIdPartition;
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{ErrorCode, messages::*};

use crate::services::Broker;

type PartitionOutcome = (i32, Result<Found, ErrorCode>);

/// Fails all entries for a partition if one has failed. An Apache Kafka leader sends several writes for one partition in a request, and
/// takes the first result for all of them.
fn with_shared_errors(results: Vec<PartitionOutcome>) -> impl Iterator<Item = PartitionOutcome> {
    let errors = BTreeMap::from_iter(
        results.iter().filter_map(|(partition, result)| Some((*partition, *result.as_ref().err()?))),
    );
    results.into_iter().map(move |(partition, result)| (partition, errors.get(&partition).copied().map_or(result, Err)))
}

/// Defines a handler. The five requests have the same shape, and so have their responses. `call` makes the call for a partition of the
/// request, and the fields are those of its result beyond the error.
macro_rules! handler {
    (
        $name:ident($request:ident) -> $response:ident, $module:ident::$topic:ident;
        |$asked:pat_param| $call:expr;
        |$found:pat_param| { $($field:ident: $value:expr),* }
    ) => {
        pub(crate) async fn $name(broker: Arc<Broker>, context: RequestContext, request: $request) -> Answer<$response> {
            let is_allowed = context.authorize(Operation::ClusterAction, Resource::Cluster);
            let (broker, group_id) = (&broker, &request.group_id);
            let topics = request.topics.into_iter().map(|topic| async move {
                let topic_id = topic.topic_id;
                let partitions = topic.partitions.into_iter().map(|asked| async move {
                    let (partition, $asked) = (asked.partition, asked);
                    let result = match is_allowed {
                        true => {
                            let id = TopicIdPartition { topic_id, partition_id: partition };
                            broker.share_states.call(ShareKey { group_id: group_id.clone(), id }, $call).await
                        }
                        false => Err(ErrorCode::CLUSTER_AUTHORIZATION_FAILED),
                    };
                    (partition, result)
                });
                let results = with_shared_errors(join_all(partitions).await).map(|(partition, result)| {
                    let (error_code, error_message) = super::explained(&result);
                    let $found: Found = result.unwrap_or_default();
                    $module::PartitionResult { partition, error_code, error_message, $($field: $value),* }
                });
                $module::$topic { topic_id, partitions: results.collect() }
            });
            $response { results: join_all(topics).await }.into()
        }
    };
}

handler! {
    initialize(InitializeShareGroupStateRequest)
        -> InitializeShareGroupStateResponse, initialize_share_group_state_response::InitializeStateResult;
    |asked| Call::Initialize { state_epoch: asked.state_epoch, start_offset: asked.start_offset };
    |_| {}
}

handler! {
    read(ReadShareGroupStateRequest) -> ReadShareGroupStateResponse, read_share_group_state_response::ReadStateResult;
    |asked| Call::Read { leader_epoch: asked.leader_epoch };
    |found| {
        state_epoch: found.state_epoch,
        start_offset: found.stored.start_offset,
        state_batches: to_wire_batches!(read_share_group_state_response, found.stored.batches)
    }
}

handler! {
    write(WriteShareGroupStateRequest) -> WriteShareGroupStateResponse, write_share_group_state_response::WriteStateResult;
    |asked| Call::Write {
        state_epoch: asked.state_epoch,
        leader_epoch: asked.leader_epoch,
        update: StoredState {
            start_offset: asked.start_offset,
            complete_count: asked.delivery_complete_count,
            batches: from_wire_batches!(asked.state_batches),
        },
    };
    |_| {}
}

handler! {
    delete(DeleteShareGroupStateRequest) -> DeleteShareGroupStateResponse, delete_share_group_state_response::DeleteStateResult;
    |_| Call::Delete;
    |_| {}
}

handler! {
    summarize(ReadShareGroupStateSummaryRequest)
        -> ReadShareGroupStateSummaryResponse, read_share_group_state_summary_response::ReadStateSummaryResult;
    |_| Call::Summarize;
    |found| {
        state_epoch: found.state_epoch,
        leader_epoch: found.leader_epoch,
        start_offset: found.stored.start_offset,
        delivery_complete_count: found.stored.complete_count
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_write_is_not_confirmed_with_the_result_of_an_earlier_one() {
        let results = vec![(0, Ok(Found::default())), (1, Ok(Found::default())), (0, Err(ErrorCode::NOT_COORDINATOR))];
        assert_eq!(Vec::from_iter(with_shared_errors(results).map(|(_, result)| result.is_ok())), [false, true, false]);
    }
}
