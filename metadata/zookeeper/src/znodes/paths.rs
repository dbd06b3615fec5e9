//! Where every znode is. Pure.

use kedge_metadata_state::{
    BrokerId, MetadataLogId, PartitionId,
    image::{ConfigResource, ConfigResourceType},
};

/// `version` and `id` of the cluster.
pub const CLUSTER_ID: &str = "/cluster/id";
/// The holder of the controller role. It is ephemeral for a broker, and persistent for a KRaft controller.
pub const CONTROLLER: &str = "/controller";
/// The controller epoch, as ASCII digits. Its dataVersion is the fence of every controller write.
pub const CONTROLLER_EPOCH: &str = "/controller_epoch";
/// Parent of the brokers' ephemerals.
pub const BROKER_IDS: &str = "/brokers/ids";
/// Parent of the topics.
pub const TOPICS: &str = "/brokers/topics";
/// Parent of the topics' configs.
pub const TOPIC_CONFIGS: &str = "/config/topics";
/// Parent of the brokers' dynamic configs.
pub const BROKER_CONFIGS: &str = "/config/brokers";
/// Parent of users' quotas and SCRAM credentials.
pub const USER_CONFIGS: &str = "/config/users";
/// Parent of client ids' quotas.
pub const CLIENT_CONFIGS: &str = "/config/clients";
/// Parent of IP quotas.
pub const IP_CONFIGS: &str = "/config/ips";
/// Parent of config change notices.
pub const CONFIG_CHANGES: &str = "/config/changes";
/// Prefix of a config change notice.
pub const CONFIG_CHANGE_PREFIX: &str = "/config/changes/config_change_";
/// Parent of topic deletion requests.
pub const DELETE_TOPICS: &str = "/admin/delete_topics";
/// The old tool's reassignment request.
pub const REASSIGN_PARTITIONS: &str = "/admin/reassign_partitions";
/// The old tool's preferred election request.
pub const PREFERRED_ELECTION: &str = "/admin/preferred_replica_election";
/// Parent of notices by leaders that changed an ISR themselves (IBP below 2.7-IV2).
pub const ISR_NOTICES: &str = "/isr_change_notification";
/// Parent of notices by brokers that lost a log directory.
pub const LOG_DIR_NOTICES: &str = "/log_dir_event_notification";
/// The block of producer ids handed out last.
pub const PRODUCER_ID_BLOCK: &str = "/latest_producer_id_block";
/// Finalized features.
pub const FEATURE: &str = "/feature";
/// What a KRaft controller has mirrored, and the second fence of its writes.
pub const MIGRATION: &str = "/migration";
/// Parents of ACLs of the two pattern types: `<parent>/<resource type>/<resource name>`.
pub const ACLS: [&str; 2] = ["/kafka-acl", "/kafka-acl-extended/prefixed"];
/// Parents of notices that ACLs of the two pattern types have changed.
pub const ACL_CHANGES: [&str; 2] = ["/kafka-acl-changes", "/kafka-acl-extended-changes"];
/// Parent of delegation tokens.
pub const DELEGATION_TOKENS: &str = "/delegation_token/tokens";
/// Parent of notices that a delegation token has changed.
pub const TOKEN_CHANGES: &str = "/delegation_token/token_changes";
/// Below these are ACLs, quotas, SCRAM users and tokens, and nothing else.
pub const SECURITY_ROOTS: [&str; 6] = [USER_CONFIGS, CLIENT_CONFIGS, IP_CONFIGS, ACLS[0], ACLS[1], DELEGATION_TOKENS];
/// Parents of change notices: sequential, read by every broker, removed when they are old.
pub const NOTICES: [&str; 4] = [CONFIG_CHANGES, ACL_CHANGES[0], ACL_CHANGES[1], TOKEN_CHANGES];

/// Its dataVersion counts the broker ids that were generated.
pub const BROKER_SEQUENCE: &str = "/brokers/seqid";
/// What every broker makes sure exists before it does anything else, parents first. Kafka's list, without
/// [`PRODUCER_ID_BLOCK`] (see [`super`] on null data), with what its authorizer and its token manager add when they are first used.
pub const TOP_LEVEL: [&str; 37] = [
    "/consumers",
    "/brokers",
    BROKER_IDS,
    TOPICS,
    "/config",
    CONFIG_CHANGES,
    "/admin",
    DELETE_TOPICS,
    BROKER_SEQUENCE,
    ISR_NOTICES,
    LOG_DIR_NOTICES,
    TOPIC_CONFIGS,
    CLIENT_CONFIGS,
    USER_CONFIGS,
    BROKER_CONFIGS,
    IP_CONFIGS,
    "/cluster",
    ACLS[0],
    "/kafka-acl/Topic",
    "/kafka-acl/Group",
    "/kafka-acl/Cluster",
    "/kafka-acl/TransactionalId",
    "/kafka-acl/DelegationToken",
    "/kafka-acl/User",
    "/kafka-acl-extended",
    ACLS[1],
    "/kafka-acl-extended/prefixed/Topic",
    "/kafka-acl-extended/prefixed/Group",
    "/kafka-acl-extended/prefixed/Cluster",
    "/kafka-acl-extended/prefixed/TransactionalId",
    "/kafka-acl-extended/prefixed/DelegationToken",
    "/kafka-acl-extended/prefixed/User",
    ACL_CHANGES[0],
    ACL_CHANGES[1],
    "/delegation_token",
    DELEGATION_TOKENS,
    TOKEN_CHANGES,
];

/// Name of the default entity in a path; never percent-encoded.
pub const DEFAULT_ENTITY: &str = "<default>";

/// It is the authorizer's: ACLs, their parents, or notices of them.
pub fn is_of_acls(path: &str) -> bool {
    path.starts_with(ACLS[0])
}

/// `/brokers/ids/<id>`.
pub fn broker_path(broker_id: BrokerId) -> String {
    format!("{BROKER_IDS}/{broker_id}")
}

/// `/brokers/topics/<T>`.
pub fn topic_path(topic_name: &str) -> String {
    format!("{TOPICS}/{topic_name}")
}

/// `/brokers/topics/<T>/partitions`.
pub fn partitions_path(topic_name: &str) -> String {
    format!("{TOPICS}/{topic_name}/partitions")
}

/// `/brokers/topics/<T>/partitions/<P>`.
pub fn partition_path(topic_name: &str, partition_id: PartitionId) -> String {
    format!("{TOPICS}/{topic_name}/partitions/{partition_id}")
}

/// `/brokers/topics/<T>/partitions/<P>/state`. Its dataVersion is the partition epoch.
pub fn state_path(topic_name: &str, partition_id: PartitionId) -> String {
    format!("{TOPICS}/{topic_name}/partitions/{partition_id}/state")
}

/// `/admin/delete_topics/<T>`.
pub fn delete_topic_path(topic_name: &str) -> String {
    format!("{DELETE_TOPICS}/{topic_name}")
}

/// The config znode of a topic or broker; none for resources that ZooKeeper has no place for.
pub fn config_path(resource: &ConfigResource) -> Option<String> {
    config_entity(resource).map(|entity| format!("/config/{entity}"))
}

/// `<type>/<sanitized name>`, as in a config change notice.
pub fn config_entity(resource: &ConfigResource) -> Option<String> {
    match resource.resource_type {
        ConfigResourceType::Topic => Some(format!("topics/{}", resource.resource_name)),
        ConfigResourceType::Broker if resource.resource_name.is_empty() => Some(format!("brokers/{DEFAULT_ENTITY}")),
        ConfigResourceType::Broker => Some(format!("brokers/{}", resource.resource_name)),
        ConfigResourceType::ClientMetrics | ConfigResourceType::Group => None,
    }
}

/// The resource behind `<type>/<sanitized name>`; none for users, clients, ips and the ID of a metadata log.
pub fn config_resource(entity: &str) -> Option<ConfigResource> {
    let (kind, name) = entity.split_once('/')?;
    let resource_type = match kind {
        "topics" => ConfigResourceType::Topic,
        "brokers" if name != MetadataLogId::RESOURCE_NAME => ConfigResourceType::Broker,
        _ => return None,
    };
    let resource_name = if name == DEFAULT_ENTITY && resource_type == ConfigResourceType::Broker { "" } else { name };
    Some(ConfigResource { resource_type, resource_name: resource_name.to_owned() })
}

/// The number of a sequential name such as `config_change_0000000012`.
pub fn sequence_number(name: &str) -> Option<i32> {
    let digits = name.get(name.len().checked_sub(10)?..)?;
    digits.parse().ok()
}
