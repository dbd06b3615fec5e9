//! The table of the permissions that each API checks.
//!
//! A handler checks one with [`RequestContext::authorize`](crate::context::RequestContext::authorize). In a build for tests, that panics for
//! a permission that is not in the API's row. The tests of the handlers check the converse: that a handler asks for every permission of its
//! row, in this order. A denial is answered with [the error code of the resource's type](authorization_error). The exception is a fetch
//! that claims to come from a replica, which gets the code for topics.

use kedge_protocol::{ApiKey, ErrorCode};

use crate::context::{Operation::*, ResourceType, ResourceType::*};

/// An operation on a type of resource.
pub type Permission = (crate::context::Operation, ResourceType);

/// Every API of Kafka that has a schema, and Kedge's own. Permissions are asked for in this order; which of them are needed, and which are
/// alternatives, the handler says.
const PERMISSIONS: &[(ApiKey, &[Permission])] = &[
    // Records.
    (ApiKey::PRODUCE, &[(Write, TransactionalId), (Write, Topic)]),
    (ApiKey::FETCH, &[(ClusterAction, Cluster), (Read, Topic)]),
    (ApiKey::LIST_OFFSETS, &[(Describe, Topic)]),
    (ApiKey::OFFSET_FOR_LEADER_EPOCH, &[(ClusterAction, Cluster), (Describe, Topic)]),
    (ApiKey::DELETE_RECORDS, &[(Delete, Topic)]),
    (ApiKey::DESCRIBE_PRODUCERS, &[(Read, Topic)]),
    // Topics.
    (ApiKey::METADATA, &[(Describe, Topic), (Create, Cluster), (Create, Topic)]),
    (ApiKey::DESCRIBE_TOPIC_PARTITIONS, &[(Describe, Topic)]),
    (ApiKey::CREATE_TOPICS, &[(Create, Cluster), (Create, Topic), (DescribeConfigs, Topic)]),
    (ApiKey::DELETE_TOPICS, &[(Delete, Cluster), (Delete, Topic), (Describe, Topic)]),
    (ApiKey::CREATE_PARTITIONS, &[(Alter, Topic)]),
    (ApiKey::DESCRIBE_CONFIGS, &[(DescribeConfigs, Topic), (DescribeConfigs, Cluster), (DescribeConfigs, Group)]),
    (ApiKey::ALTER_CONFIGS, &[(AlterConfigs, Topic), (AlterConfigs, Cluster), (AlterConfigs, Group)]),
    // A controller requires ClusterAction to change its log levels.
    (
        ApiKey::INCREMENTAL_ALTER_CONFIGS,
        &[(ClusterAction, Cluster), (AlterConfigs, Topic), (AlterConfigs, Cluster), (AlterConfigs, Group)],
    ),
    // Groups.
    (ApiKey::FIND_COORDINATOR, &[(Describe, Group), (Describe, TransactionalId), (ClusterAction, Cluster)]),
    (ApiKey::JOIN_GROUP, &[(Read, Group)]),
    (ApiKey::SYNC_GROUP, &[(Read, Group)]),
    (ApiKey::HEARTBEAT, &[(Read, Group)]),
    (ApiKey::LEAVE_GROUP, &[(Read, Group)]),
    (ApiKey::CONSUMER_GROUP_HEARTBEAT, &[(Read, Group), (Describe, Topic)]),
    (ApiKey::OFFSET_COMMIT, &[(Read, Group), (Read, Topic)]),
    (ApiKey::OFFSET_FETCH, &[(Describe, Group), (Describe, Topic)]),
    (ApiKey::OFFSET_DELETE, &[(Delete, Group), (Read, Topic)]),
    (ApiKey::DESCRIBE_GROUPS, &[(Describe, Group)]),
    (ApiKey::CONSUMER_GROUP_DESCRIBE, &[(Describe, Group), (Describe, Topic)]),
    (ApiKey::DELETE_GROUPS, &[(Delete, Group)]),
    (ApiKey::LIST_GROUPS, &[(Describe, Cluster), (Describe, Group)]),
    // Streams groups.
    (ApiKey::STREAMS_GROUP_HEARTBEAT, &[(Read, Group), (Describe, Topic), (Create, Cluster), (Create, Topic)]),
    (ApiKey::STREAMS_GROUP_DESCRIBE, &[(Describe, Group), (Describe, Topic)]),
    (ApiKey::STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE, &[(Read, Group)]),
    // Share groups.
    (ApiKey::SHARE_GROUP_HEARTBEAT, &[(Read, Group), (Describe, Topic)]),
    (ApiKey::SHARE_GROUP_DESCRIBE, &[(Describe, Group), (Describe, Topic)]),
    (ApiKey::SHARE_FETCH, &[(Read, Group), (Read, Topic)]),
    (ApiKey::SHARE_ACKNOWLEDGE, &[(Read, Group), (Read, Topic)]),
    (ApiKey::DESCRIBE_SHARE_GROUP_OFFSETS, &[(Describe, Group), (Describe, Topic)]),
    (ApiKey::ALTER_SHARE_GROUP_OFFSETS, &[(Read, Group), (Read, Topic)]),
    (ApiKey::DELETE_SHARE_GROUP_OFFSETS, &[(Delete, Group), (Read, Topic)]),
    (ApiKey::INITIALIZE_SHARE_GROUP_STATE, &[(ClusterAction, Cluster)]),
    (ApiKey::READ_SHARE_GROUP_STATE, &[(ClusterAction, Cluster)]),
    (ApiKey::WRITE_SHARE_GROUP_STATE, &[(ClusterAction, Cluster)]),
    (ApiKey::DELETE_SHARE_GROUP_STATE, &[(ClusterAction, Cluster)]),
    (ApiKey::READ_SHARE_GROUP_STATE_SUMMARY, &[(ClusterAction, Cluster)]),
    // Transactions.
    (ApiKey::INIT_PRODUCER_ID, &[(Write, TransactionalId), (IdempotentWrite, Cluster), (Write, Topic)]),
    (ApiKey::ADD_PARTITIONS_TO_TXN, &[(ClusterAction, Cluster), (Write, TransactionalId), (Write, Topic)]),
    (ApiKey::ADD_OFFSETS_TO_TXN, &[(Write, TransactionalId), (Read, Group)]),
    (ApiKey::TXN_OFFSET_COMMIT, &[(Write, TransactionalId), (Read, Group), (Read, Topic)]),
    (ApiKey::END_TXN, &[(Write, TransactionalId)]),
    (ApiKey::WRITE_TXN_MARKERS, &[(Alter, Cluster), (ClusterAction, Cluster)]),
    (ApiKey::DESCRIBE_TRANSACTIONS, &[(Describe, TransactionalId), (Describe, Topic)]),
    (ApiKey::LIST_TRANSACTIONS, &[(Describe, TransactionalId)]),
    // The cluster.
    (ApiKey::DESCRIBE_CLUSTER, &[(Alter, Cluster)]),
    (ApiKey::DESCRIBE_QUORUM, &[(ClusterAction, Cluster), (Describe, Cluster)]),
    (ApiKey::DESCRIBE_LOG_DIRS, &[(Describe, Cluster)]),
    (ApiKey::ALTER_REPLICA_LOG_DIRS, &[(Alter, Cluster)]),
    (ApiKey::LIST_PARTITION_REASSIGNMENTS, &[(Describe, Cluster)]),
    (ApiKey::ALTER_PARTITION_REASSIGNMENTS, &[(Alter, Cluster)]),
    (ApiKey::ELECT_LEADERS, &[(Alter, Cluster)]),
    (ApiKey::UPDATE_FEATURES, &[(Alter, Cluster)]),
    (ApiKey::UNREGISTER_BROKER, &[(Alter, Cluster)]),
    (ApiKey::ADD_RAFT_VOTER, &[(Alter, Cluster)]),
    (ApiKey::REMOVE_RAFT_VOTER, &[(Alter, Cluster)]),
    (ApiKey::UNREGISTER_CONTROLLER, &[(Alter, Cluster)]),
    (ApiKey::LIST_CLIENT_METRICS_RESOURCES, &[(DescribeConfigs, Cluster)]),
    // Users and what they may do.
    (ApiKey::DESCRIBE_ACLS, &[(Describe, Cluster)]),
    (ApiKey::CREATE_ACLS, &[(Alter, Cluster)]),
    (ApiKey::DELETE_ACLS, &[(Alter, Cluster)]),
    (ApiKey::DESCRIBE_CLIENT_QUOTAS, &[(DescribeConfigs, Cluster)]),
    (ApiKey::ALTER_CLIENT_QUOTAS, &[(AlterConfigs, Cluster)]),
    (ApiKey::DESCRIBE_USER_SCRAM_CREDENTIALS, &[(Describe, Cluster)]),
    (ApiKey::ALTER_USER_SCRAM_CREDENTIALS, &[(Alter, Cluster)]),
    (ApiKey::CREATE_DELEGATION_TOKEN, &[(CreateTokens, User)]),
    // Owner and renewers, and nobody else.
    (ApiKey::RENEW_DELEGATION_TOKEN, &[]),
    (ApiKey::EXPIRE_DELEGATION_TOKEN, &[]),
    (ApiKey::DESCRIBE_DELEGATION_TOKEN, &[(Describe, DelegationToken), (DescribeTokens, User)]),
    // Between nodes.
    (ApiKey::LEADER_AND_ISR, &[(ClusterAction, Cluster)]),
    (ApiKey::STOP_REPLICA, &[(ClusterAction, Cluster)]),
    (ApiKey::UPDATE_METADATA, &[(ClusterAction, Cluster)]),
    (ApiKey::CONTROLLED_SHUTDOWN, &[(ClusterAction, Cluster)]),
    (ApiKey::ALTER_PARTITION, &[(ClusterAction, Cluster)]),
    (ApiKey::ALLOCATE_PRODUCER_IDS, &[(ClusterAction, Cluster)]),
    (ApiKey::ENVELOPE, &[(ClusterAction, Cluster)]),
    (ApiKey::BROKER_REGISTRATION, &[(ClusterAction, Cluster)]),
    (ApiKey::BROKER_HEARTBEAT, &[(ClusterAction, Cluster)]),
    (ApiKey::CONTROLLER_REGISTRATION, &[(ClusterAction, Cluster)]),
    (ApiKey::ASSIGN_REPLICAS_TO_DIRS, &[(ClusterAction, Cluster)]),
    (ApiKey::VOTE, &[(ClusterAction, Cluster)]),
    (ApiKey::BEGIN_QUORUM_EPOCH, &[(ClusterAction, Cluster)]),
    (ApiKey::END_QUORUM_EPOCH, &[(ClusterAction, Cluster)]),
    (ApiKey::FETCH_SNAPSHOT, &[(ClusterAction, Cluster)]),
    (ApiKey::UPDATE_RAFT_VOTER, &[(ClusterAction, Cluster)]),
    (ApiKey::KEDGE_RAFT, &[(ClusterAction, Cluster)]),
    (ApiKey::KEDGE_COMPARE_LOGS, &[(ClusterAction, Cluster)]),
    (ApiKey::KEDGE_TRANSFER_LEADERSHIP, &[(ClusterAction, Cluster)]),
    (ApiKey::KEDGE_METADATA_LOG_ID, &[(ClusterAction, Cluster)]),
    (ApiKey::KEDGE_METADATA_BACKUP, &[(ClusterAction, Cluster)]),
    (ApiKey::KEDGE_SCRUB, &[(ClusterAction, Cluster), (Describe, Cluster), (Alter, Cluster)]),
    (ApiKey::KEDGE_NODE, &[(ClusterAction, Cluster), (Describe, Cluster), (Alter, Cluster)]),
    // The requests before authentication, and a client's own telemetry.
    (ApiKey::API_VERSIONS, &[]),
    (ApiKey::SASL_HANDSHAKE, &[]),
    (ApiKey::SASL_AUTHENTICATE, &[]),
    (ApiKey::GET_TELEMETRY_SUBSCRIPTIONS, &[]),
    (ApiKey::PUSH_TELEMETRY, &[]),
];

/// The permissions that an API asks for; nothing for one that has no row.
pub fn permissions_of(key: ApiKey) -> Option<&'static [Permission]> {
    PERMISSIONS.iter().find(|(its, _)| *its == key).map(|(_, permissions)| *permissions)
}

/// The code that refuses a resource of a type (Kafka's `AclEntry.authorizationError`).
pub fn authorization_error(resource_type: ResourceType) -> ErrorCode {
    match resource_type {
        Topic => ErrorCode::TOPIC_AUTHORIZATION_FAILED,
        Group => ErrorCode::GROUP_AUTHORIZATION_FAILED,
        Cluster => ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
        TransactionalId => ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED,
        DelegationToken | User => ErrorCode::DELEGATION_TOKEN_AUTHORIZATION_FAILED,
    }
}

#[cfg(test)]
mod tests {
    use kedge_protocol::api::{API_INFO, PRIVATE_APIS};

    use super::*;

    /// A new API comes with its messages: whoever adds them has to say here who may ask.
    #[test]
    fn every_api_has_one_row() {
        for api in API_INFO.iter().map(|info| info.key).chain(PRIVATE_APIS.iter().map(|(key, _)| *key)) {
            let rows = PERMISSIONS.iter().filter(|(key, _)| *key == api).count();
            assert_eq!(rows, 1, "{api} needs one row in PERMISSIONS");
        }
    }
}
