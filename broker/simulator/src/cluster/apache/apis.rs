//! The listener of the model of an Apache Kafka broker.

use std::{future::ready, sync::Arc, time::Duration};

use kedge_controller_shell::{
    api::{self as controller_api, partitions},
    runtime::ControllerHandle,
};
use kedge_metadata_state::TopicIdPartition;
use kedge_net::dispatch::{Answer, ApiTable};
use kedge_protocol::{
    ErrorCode,
    messages::{
        DescribeConfigsRequest, DescribeConfigsResponse, FetchRequest, FetchResponse, LeaderAndIsrRequest,
        LeaderAndIsrResponse, OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse, ProduceRequest,
        StopReplicaRequest, StopReplicaResponse, UpdateMetadataRequest, UpdateMetadataResponse,
        describe_configs_response::{DescribeConfigsResourceResult, DescribeConfigsResult},
        fetch_request::FetchTopic,
        fetch_response::{FetchableTopicResponse, PartitionData},
        leader_and_isr_response::{LeaderAndIsrPartitionError, LeaderAndIsrTopicError},
        offset_for_leader_epoch_response::{EpochEndOffset, OffsetForLeaderTopicResult},
        stop_replica_response::StopReplicaPartitionError,
    },
};

use super::{ApacheBroker, replicas::Sender};

/// The `ConfigSource` of a key in the properties file.
const FILE_SOURCE: i8 = 4;

/// The three requests of a controller have these fields in common, but no trait for them.
macro_rules! sender {
    ($request:expr) => {
        Sender {
            controller_id: $request.controller_id,
            controller_epoch: $request.controller_epoch,
            is_quorum: $request.is_kraft_controller,
            broker_epoch: $request.broker_epoch,
        }
    };
}

/// By its answer to ApiVersions, the broker is Apache Kafka 3.9 in migration mode.
pub(super) fn table(broker: &Arc<ApacheBroker>, controller: &ControllerHandle, voters: String) -> ApiTable {
    let mut table = controller_api::zookeeper_admin_apis(controller);
    controller_api::serve(&mut table, controller, 0..=3, partitions::alter_partition);
    table.report_features(Box::new(|response| response.zk_migration_ready = true));
    table.serve(0..=11, |_, _: ProduceRequest| ready(Answer::Close("the model stores no records".to_owned())));
    table.serve(0..=4, move |_, _: DescribeConfigsRequest| ready(settings(&voters).into()));
    table.serve(0..=4, |_, request| ready(empty_logs(request).into()));
    let own = broker.clone();
    table.serve(13..=17, move |_, request| own.clone().fetch(request));
    let own = broker.clone();
    table.serve(5..=7, move |_, request| own.clone().leader_and_isr(request));
    let own = broker.clone();
    table.serve(3..=4, move |_, request| own.clone().stop_replica(request));
    let own = broker.clone();
    table.serve(7..=8, move |_, request| own.clone().update_metadata(request));
    table
}

fn settings(voters: &str) -> DescribeConfigsResponse {
    let settings = [("inter.broker.protocol.version", "3.4-IV0"), ("controller.quorum.voters", voters)];
    let configs = settings.map(|(name, value)| DescribeConfigsResourceResult {
        name: name.to_owned(),
        value: Some(value.to_owned()),
        config_source: FILE_SOURCE,
        ..Default::default()
    });
    let result = DescribeConfigsResult { configs: configs.into(), ..Default::default() };
    DescribeConfigsResponse { results: vec![result], ..Default::default() }
}

/// Every leader epoch ends at offset 0.
fn empty_logs(request: OffsetForLeaderEpochRequest) -> OffsetForLeaderEpochResponse {
    let topics = request.topics.into_iter().map(|topic| {
        let partitions = topic.partitions.into_iter().map(|it| EpochEndOffset {
            error_code: ErrorCode::NONE.0,
            partition: it.partition,
            leader_epoch: it.leader_epoch,
            end_offset: 0,
        });
        OffsetForLeaderTopicResult { topic: topic.topic, partitions: partitions.collect() }
    });
    OffsetForLeaderEpochResponse { topics: topics.collect(), ..Default::default() }
}

impl ApacheBroker {
    /// Waits while the quorum's requests are stalled, and then checks the epochs.
    async fn accept(&self, sender: Sender) -> Result<(), ErrorCode> {
        if sender.is_quorum && sender.controller_id >= 0 {
            self.is_stalled.until(|is_stalled| !is_stalled).await;
        }
        self.replicas.lock().accept(sender)
    }

    async fn leader_and_isr(self: Arc<Self>, request: LeaderAndIsrRequest) -> Answer<LeaderAndIsrResponse> {
        if let Err(error) = self.accept(sender!(request)).await {
            return LeaderAndIsrResponse { error_code: error.0, ..Default::default() }.into();
        }
        let results = self.replicas.lock().leader_and_isr(&request);
        let topic = |(at, error): (TopicIdPartition, ErrorCode)| {
            let result = LeaderAndIsrPartitionError {
                partition_index: at.partition_id,
                error_code: error.0,
                ..Default::default()
            };
            LeaderAndIsrTopicError { topic_id: at.topic_id, partition_errors: vec![result].into() }
        };
        LeaderAndIsrResponse { topics: results.into_iter().map(topic).collect(), ..Default::default() }.into()
    }

    async fn stop_replica(self: Arc<Self>, request: StopReplicaRequest) -> Answer<StopReplicaResponse> {
        if let Err(error) = self.accept(sender!(request)).await {
            return StopReplicaResponse { error_code: error.0, partition_errors: Vec::new() }.into();
        }
        self.replicas.lock().stop_replica(&request);
        let mut response = StopReplicaResponse::default();
        for topic in request.topic_states.iter() {
            response.partition_errors.extend(topic.partition_states.iter().map(|state| StopReplicaPartitionError {
                topic_name: topic.topic_name.clone(),
                partition_index: state.partition_index,
                error_code: ErrorCode::NONE.0,
            }));
        }
        response.into()
    }

    async fn update_metadata(self: Arc<Self>, request: UpdateMetadataRequest) -> Answer<UpdateMetadataResponse> {
        let error = self.accept(sender!(request)).await.err().unwrap_or(ErrorCode::NONE);
        UpdateMetadataResponse { error_code: error.0 }.into()
    }

    async fn fetch(self: Arc<Self>, request: FetchRequest) -> Answer<FetchResponse> {
        // The field has moved in version 15, and the unused one is -1.
        let follower_id = request.replica_id.max(request.replica_state.replica_id);
        let respond = |topic: &FetchTopic| {
            let partitions = topic.partitions.iter().map(|partition| {
                let at = TopicIdPartition { topic_id: topic.topic_id, partition_id: partition.partition };
                let error = self.replicas.lock().fetch(at, follower_id, partition.current_leader_epoch);
                PartitionData {
                    partition_index: at.partition_id,
                    error_code: error.0,
                    log_start_offset: 0,
                    ..Default::default()
                }
            });
            FetchableTopicResponse { topic_id: topic.topic_id, partitions: partitions.collect(), ..Default::default() }
        };
        let response = FetchResponse { responses: request.topics.iter().map(respond).collect(), ..Default::default() };
        tokio::time::sleep(Duration::from_millis(request.max_wait_ms.unsigned_abs().into())).await;
        response.into()
    }
}
