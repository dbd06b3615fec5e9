//! One file per Kafka API, as brokers serve it. The folder is the support matrix; `docs/limits.md` has the gaps.

/// Adds APIs in all their versions, and lists them only while `$is_enabled` holds for the cluster's features.
macro_rules! serve_with_feature {
    ($table:ident, $broker:ident, $is_enabled:ident, $($request:ty => $handler:path,)*) => {
        $(
            let services = $broker.clone();
            let versions = <$request>::MIN_VERSION..=<$request>::MAX_VERSION;
            $table.serve(versions, move |context, request: $request| $handler(services.clone(), context, request));
        )*
        let image = $broker.image.clone();
        $table.list_only_while(move || image.load().image.features.$is_enabled(), [$(<$request>::KEY),*]);
    };
}

mod add_offsets_to_txn;
mod add_partitions_to_txn;
mod alter_configs;
mod alter_replica_log_dirs;
mod auto_creation;
pub mod broker_loggers;
mod config_documentation;
mod consumer_group_describe;
mod consumer_group_heartbeat;
mod delete_groups;
mod delete_records;
mod describe_cluster;
pub mod describe_configs;
mod describe_groups;
mod describe_groups_of_type;
mod describe_log_dirs;
mod describe_producers;
mod describe_topic_partitions;
mod describe_transactions;
mod end_txn;
pub mod features;
mod find_coordinator;
pub(crate) mod forward;
mod heartbeat;
mod init_producer_id;
mod join_group;
mod leave_group;
mod list_config_resources;
mod list_groups;
mod list_transactions;
pub(crate) mod metadata;
mod of_leaders;
mod offset_commit;
mod offset_delete;
mod offset_fetch;
mod offsets_in_zookeeper;
mod produce;
mod requested_topic;
mod security;
mod share;
mod streams_groups;
mod sync_group;
#[cfg(test)]
mod tests;
mod transactional;
mod txn_offset_commit;
mod write_txn_markers;

use std::sync::Arc;

use kedge_metadata_state::Authority;
use kedge_protocol::{
    ApiKey,
    messages::{
        AddOffsetsToTxnRequest, AddPartitionsToTxnRequest, AddRaftVoterRequest, AlterClientQuotasRequest,
        AlterConfigsRequest, AlterPartitionReassignmentsRequest, AlterReplicaLogDirsRequest,
        AlterUserScramCredentialsRequest, ConsumerGroupDescribeRequest, ConsumerGroupHeartbeatRequest,
        CreateAclsRequest, CreateDelegationTokenRequest, CreatePartitionsRequest, CreateTopicsRequest,
        DeleteAclsRequest, DeleteGroupsRequest, DeleteRecordsRequest, DeleteTopicsRequest, DescribeAclsRequest,
        DescribeClientQuotasRequest, DescribeClusterRequest, DescribeConfigsRequest, DescribeDelegationTokenRequest,
        DescribeGroupsRequest, DescribeLogDirsRequest, DescribeProducersRequest, DescribeQuorumRequest,
        DescribeTopicPartitionsRequest, DescribeTransactionsRequest, DescribeUserScramCredentialsRequest,
        ElectLeadersRequest, EndTxnRequest, ExpireDelegationTokenRequest, FetchRequest, FindCoordinatorRequest,
        HeartbeatRequest, IncrementalAlterConfigsRequest, InitProducerIdRequest, JoinGroupRequest, LeaveGroupRequest,
        ListClientMetricsResourcesRequest, ListGroupsRequest, ListOffsetsRequest, ListPartitionReassignmentsRequest,
        ListTransactionsRequest, MetadataRequest, OffsetCommitRequest, OffsetDeleteRequest, OffsetFetchRequest,
        OffsetForLeaderEpochRequest, RemoveRaftVoterRequest, RenewDelegationTokenRequest, SyncGroupRequest,
        TxnOffsetCommitRequest, UnregisterBrokerRequest, UnregisterControllerRequest, UpdateFeaturesRequest,
        WriteTxnMarkersRequest,
    },
    scrub::ScrubRequest,
};

use kedge_net::dispatch::ApiTable;
use kedge_replica::api::{fetch, list_offsets, offset_for_leader_epoch, scrub};

use crate::services::Broker;

/// The last version in Kafka 3.9, for each API of a ZooKeeper-mode broker that Kedge serves in a later one too.
///
/// Clients are offered the later versions only under a quorum. On ZooKeeper, a topic's ID can be provisional, and an old controller would
/// not understand the forwarded requests.
const LAST_ZOOKEEPER_VERSIONS: [(ApiKey, i16); 16] = [
    (ApiKey::PRODUCE, 11),
    (ApiKey::FETCH, 17),
    (ApiKey::LIST_OFFSETS, 9),
    (ApiKey::METADATA, 12),
    (ApiKey::OFFSET_COMMIT, 9),
    (ApiKey::OFFSET_FETCH, 9),
    (ApiKey::DESCRIBE_GROUPS, 5),
    (ApiKey::API_VERSIONS, 4),
    (ApiKey::END_TXN, 4),
    (ApiKey::WRITE_TXN_MARKERS, 1),
    (ApiKey::TXN_OFFSET_COMMIT, 4),
    (ApiKey::DESCRIBE_LOG_DIRS, 4),
    (ApiKey::DELETE_GROUPS, 2),
    (ApiKey::ALTER_PARTITION_REASSIGNMENTS, 0),
    (ApiKey::DESCRIBE_CLUSTER, 1),
    (ApiKey::LIST_TRANSACTIONS, 1),
];

/// What a broker serves to clients and other brokers, whoever is the authority.
pub fn broker_apis(broker: &Arc<Broker>) -> ApiTable {
    let mut table = ApiTable::new();
    macro_rules! serve {
        ($request:ty, $versions:expr, $handler:path) => {
            let services = broker.clone();
            table.serve($versions, move |context, request: $request| $handler(services.clone(), context, request));
        };
    }
    let services = broker.clone();
    table.serve_produce(produce::VERSIONS, move |context, request| produce::handle(services.clone(), context, request));
    serve!(FetchRequest, fetch::VERSIONS, of_leaders::fetch);
    serve!(ListOffsetsRequest, list_offsets::VERSIONS, of_leaders::list_offsets);
    serve!(MetadataRequest, 0..=13, metadata::handle);
    serve!(OffsetCommitRequest, offset_commit::VERSIONS, offset_commit::handle);
    serve!(OffsetFetchRequest, offset_fetch::VERSIONS, offset_fetch::handle);
    serve!(FindCoordinatorRequest, 0..=6, find_coordinator::handle);
    serve!(JoinGroupRequest, 0..=9, join_group::handle);
    serve!(HeartbeatRequest, 0..=4, heartbeat::handle);
    serve!(LeaveGroupRequest, 0..=5, leave_group::handle);
    serve!(SyncGroupRequest, 0..=5, sync_group::handle);
    serve!(DescribeGroupsRequest, 0..=6, describe_groups::handle);
    serve!(ListGroupsRequest, 0..=5, list_groups::handle);
    serve!(ConsumerGroupHeartbeatRequest, 0..=1, consumer_group_heartbeat::handle);
    serve!(ConsumerGroupDescribeRequest, 0..=1, consumer_group_describe::handle);
    serve!(DeleteGroupsRequest, 0..=3, delete_groups::handle);
    serve!(OffsetDeleteRequest, 0..=0, offset_delete::handle);
    serve!(InitProducerIdRequest, 0..=5, init_producer_id::handle);
    serve!(AddPartitionsToTxnRequest, 0..=5, add_partitions_to_txn::handle);
    serve!(AddOffsetsToTxnRequest, 0..=4, add_offsets_to_txn::handle);
    serve!(TxnOffsetCommitRequest, 0..=6, txn_offset_commit::handle);
    serve!(EndTxnRequest, 0..=5, end_txn::handle);
    serve!(WriteTxnMarkersRequest, 0..=2, write_txn_markers::handle);
    serve!(DescribeTransactionsRequest, 0..=0, describe_transactions::handle);
    serve!(ListTransactionsRequest, 0..=2, list_transactions::handle);
    serve!(DescribeProducersRequest, 0..=0, describe_producers::handle);
    serve!(DeleteRecordsRequest, 0..=2, delete_records::handle);
    serve!(DescribeTopicPartitionsRequest, 0..=0, describe_topic_partitions::handle);
    serve!(OffsetForLeaderEpochRequest, offset_for_leader_epoch::VERSIONS, of_leaders::offset_for_leader_epoch);
    serve!(DescribeConfigsRequest, 0..=4, describe_configs::handle);
    serve!(ListClientMetricsResourcesRequest, 0..=1, list_config_resources::handle);
    serve!(DescribeLogDirsRequest, 0..=5, describe_log_dirs::handle);
    serve!(AlterReplicaLogDirsRequest, 0..=2, alter_replica_log_dirs::handle);
    serve!(ScrubRequest, scrub::VERSIONS, of_leaders::scrub);
    serve!(DescribeClusterRequest, 0..=2, describe_cluster::handle);
    serve!(CreateTopicsRequest, 0..=7, forward::handle);
    serve!(DeleteTopicsRequest, 0..=6, forward::handle);
    serve!(CreatePartitionsRequest, 0..=3, forward::handle);
    serve!(AlterConfigsRequest, 0..=2, alter_configs::handle);
    serve!(IncrementalAlterConfigsRequest, 0..=1, alter_configs::handle_incremental);
    serve!(ElectLeadersRequest, 0..=2, forward::handle);
    serve!(AlterPartitionReassignmentsRequest, 0..=1, forward::handle);
    serve!(ListPartitionReassignmentsRequest, 0..=0, forward::handle);
    serve!(UnregisterBrokerRequest, 0..=0, forward::handle);
    serve!(UnregisterControllerRequest, 0..=0, forward::handle);
    serve!(DescribeQuorumRequest, 0..=2, forward::handle);
    serve!(AddRaftVoterRequest, 0..=1, forward::handle);
    serve!(RemoveRaftVoterRequest, 0..=0, forward::handle);
    serve!(UpdateFeaturesRequest, 0..=2, forward::handle);
    serve!(DescribeAclsRequest, 0..=3, security::describe_acls);
    serve!(CreateAclsRequest, 0..=3, forward::handle);
    serve!(DeleteAclsRequest, 0..=3, forward::handle);
    serve!(DescribeClientQuotasRequest, 0..=1, security::describe_client_quotas);
    serve!(AlterClientQuotasRequest, 0..=1, forward::handle);
    serve!(DescribeUserScramCredentialsRequest, 0..=0, security::describe_user_scram_credentials);
    serve!(AlterUserScramCredentialsRequest, 0..=0, forward::handle);
    serve!(CreateDelegationTokenRequest, 0..=3, forward::handle);
    serve!(RenewDelegationTokenRequest, 0..=2, forward::handle);
    serve!(ExpireDelegationTokenRequest, 0..=2, forward::handle);
    serve!(DescribeDelegationTokenRequest, 0..=3, security::describe_tokens);
    table.identify_as(&broker.cluster_id, broker.broker_id);
    table.report_features(features::of_broker(broker.image.clone()));
    // Kafka's ZooKeeper-mode brokers do not have the first seven. There, the ephemeral is the registration: to take it away from a
    // live broker would leave it leading in an old epoch. The last: nothing may ever be finalized in `/feature`.
    let image = broker.image.clone();
    let is_kraft = move || image.load().image.dialect.authority == Authority::KRaft;
    let on_quorum = [
        ApiKey::UNREGISTER_BROKER,
        ApiKey::UNREGISTER_CONTROLLER,
        ApiKey::DESCRIBE_QUORUM,
        ApiKey::ADD_RAFT_VOTER,
        ApiKey::REMOVE_RAFT_VOTER,
        ApiKey::DESCRIBE_TOPIC_PARTITIONS,
        ApiKey::LIST_CLIENT_METRICS_RESOURCES,
        ApiKey::UPDATE_FEATURES,
    ];
    table.serve_only_while(is_kraft.clone(), on_quorum);
    table.list_later_versions_only_while(is_kraft, &LAST_ZOOKEEPER_VERSIONS);
    // Only then does every broker that may become a group's coordinator know its records.
    let image = broker.image.clone();
    let is_let_in = move || image.load().image.features.has_group_version();
    table.list_only_while(is_let_in, [ApiKey::CONSUMER_GROUP_HEARTBEAT, ApiKey::CONSUMER_GROUP_DESCRIBE]);
    share::serve(&mut table, broker);
    streams_groups::serve(&mut table, broker);
    table
}
