//! What only a broker in ZooKeeper mode serves: pushes of its controller, and what brokers ask of it while it is the controller.

mod controlled_shutdown;
mod leader_and_isr;
mod stop_replica;
mod update_metadata;

use std::sync::Arc;

use kedge_controller_shell::{
    api::{self as controller_api, partitions},
    runtime::ControllerHandle,
};
use kedge_log::TopicPartition;
use kedge_metadata_state::TopicIdPartition;
use kedge_net::dispatch::ApiTable;
use kedge_protocol::{
    ApiKey, ErrorCode,
    messages::{LeaderAndIsrRequest, StopReplicaRequest, UpdateMetadataRequest},
};
use kedge_replica::ReplicaManager;

use crate::metadata_source::rpc::{HostedReplicas, RpcInlet, StoppedReplica};

/// What is served before the controller has told this broker of the cluster: what tells it, and what brokers ask of it as a controller.
pub const SERVED_FIRST: [ApiKey; 9] = [
    ApiKey::LEADER_AND_ISR,
    ApiKey::STOP_REPLICA,
    ApiKey::UPDATE_METADATA,
    ApiKey::CONTROLLED_SHUTDOWN,
    ApiKey::ALTER_PARTITION,
    ApiKey::ALLOCATE_PRODUCER_IDS,
    ApiKey::KEDGE_COMPARE_LOGS,
    ApiKey::KEDGE_TRANSFER_LEADERSHIP,
    ApiKey::KEDGE_NODE,
];

/// Adds LeaderAndIsr, StopReplica, UpdateMetadata, ControlledShutdown, AlterPartition, AllocateProducerIds, CompareLogs and
/// TransferLeadership to a broker's table.
pub fn serve_zookeeper_apis(
    table: &mut ApiTable,
    inlet: &RpcInlet,
    replicas: &Arc<dyn HostedReplicas>,
    controller: &ControllerHandle,
) {
    let services = (inlet.clone(), replicas.clone());
    table.serve(0..=7, move |context, request: LeaderAndIsrRequest| {
        let (inlet, replicas) = services.clone();
        leader_and_isr::handle(inlet, replicas, context, request)
    });
    let services = (inlet.clone(), replicas.clone());
    table.serve(0..=4, move |context, request: StopReplicaRequest| {
        let (inlet, replicas) = services.clone();
        stop_replica::handle(inlet, replicas, context, request)
    });
    let services = inlet.clone();
    table.serve(0..=8, move |context, request: UpdateMetadataRequest| {
        update_metadata::handle(services.clone(), context, request)
    });
    controller_api::serve(table, controller, 0..=3, controlled_shutdown::handle);
    controller_api::serve(table, controller, 0..=3, partitions::alter_partition);
    controller_api::serve(table, controller, 0..=0, partitions::allocate_producer_ids);
    controller_api::serve(
        table,
        controller,
        controller_api::compare_logs::VERSIONS,
        controller_api::compare_logs::compare_logs,
    );
    controller_api::serve(table, controller, 0..=0, controller_api::transfer_leadership::transfer_leadership);
}

impl HostedReplicas for ReplicaManager {
    fn fault(&self, at: TopicIdPartition) -> Option<ErrorCode> {
        let is_fault =
            |code: &ErrorCode| matches!(*code, ErrorCode::KAFKA_STORAGE_ERROR | ErrorCode::INCONSISTENT_TOPIC_ID);
        self.offline_reason(at).filter(is_fault)
    }

    fn confirm_new(&self, at: TopicIdPartition) {
        ReplicaManager::confirm_new(self, at);
    }

    fn confirm_recreated(&self, at: TopicIdPartition) {
        ReplicaManager::confirm_recreated(self, at);
    }

    fn stop(&self, replica: &StoppedReplica) -> Result<(), ErrorCode> {
        if let Some(topic_id) = replica.topic_id {
            let at = TopicIdPartition { topic_id, partition_id: replica.partition_id };
            self.stop_replicas(&[at], replica.delete);
        }
        if !replica.delete {
            return Ok(());
        }
        // UpdateMetadata may have stopped the replica already, or a restart left a log of which no metadata came any more.
        self.delete_unused_log(&TopicPartition::new(replica.topic_name.as_str(), replica.partition_id))
    }
}
