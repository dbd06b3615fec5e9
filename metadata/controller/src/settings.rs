//! What the controller was configured with, by Kafka's property names.

use std::{collections::BTreeMap, sync::Arc};

use kedge_metadata_state::{
    BrokerId, MetadataLogId, MetadataVersion, TimestampMs, Uuid, records::UserScramCredentialRecord,
};

use crate::{
    delegation_tokens::{TokenKey, TokenLifetimes},
    group_configs::GroupConfigSettings,
};

/// The properties that decisions depend on. Defaults are Kafka 3.9's.
#[derive(Clone, Debug)]
pub struct Settings {
    /// The cluster's id; registrations with another one are refused.
    pub cluster_id: String,
    /// The `node.id` or `broker.id` of this controller, whose dynamic broker configs are used.
    pub node_id: BrokerId,
    /// The IDs in `controller.quorum.voters`.
    pub static_voter_ids: Vec<BrokerId>,
    /// `num.partitions`.
    pub default_num_partitions: i32,
    /// What the broker in the process of this controller registers as, if there is one. Another incarnation of it has ended.
    pub own_incarnation_id: Option<Uuid>,
    /// The ID that this controller gives to a metadata log without one.
    pub new_metadata_log_id: Option<MetadataLogId>,
    /// `default.replication.factor`.
    pub default_replication_factor: i16,
    /// `delete.topic.enable`.
    pub delete_topic_enable: bool,
    /// `broker.session.timeout.ms`: silence after which a broker is fenced.
    pub broker_session_timeout_ms: TimestampMs,
    /// `auto.leader.rebalance.enable`.
    pub auto_leader_rebalance_enable: bool,
    /// `leader.imbalance.per.broker.percentage`: a broker's preferred partitions led elsewhere, above which they are
    /// moved back.
    pub leader_imbalance_per_broker_percentage: i32,
    /// `zookeeper.metadata.migration.enable`: a new quorum starts in PRE_MIGRATION.
    pub zookeeper_metadata_migration_enable: bool,
    /// `inter.broker.listener.name`: where the quorum reaches Apache Kafka brokers in migration mode.
    pub inter_broker_listener_name: String,
    /// The level a new quorum is formatted at.
    pub bootstrap_metadata_version: MetadataVersion,
    /// The levels of its other features.
    pub bootstrap_features: BTreeMap<String, i16>,
    /// Users whom it was formatted with.
    pub bootstrap_scram_users: Vec<UserScramCredentialRecord>,
    /// `controller.quota.window.num`.
    pub controller_quota_window_num: i32,
    /// `controller.quota.window.size.seconds`.
    pub controller_quota_window_size_seconds: i32,
    /// `password.encoder.secret` is set.
    pub has_password_encoder_secret: bool,
    /// `delegation.token.max.lifetime.ms` and its like.
    pub token_lifetimes: TokenLifetimes,
    /// `delegation.token.secret.key`. Without it there are no delegation tokens.
    pub token_key: Option<Arc<dyn TokenKey>>,
    /// Defaults and bounds of group configs.
    pub group_configs: GroupConfigSettings,
    /// The node's properties as written in its file, for configs that fall back to them (`min.insync.replicas`,
    /// `unclean.leader.election.enable`, `log.*`).
    pub static_configs: BTreeMap<String, String>,
}

impl Settings {
    /// Kafka's defaults for a cluster.
    pub fn for_cluster(cluster_id: impl Into<String>, node_id: BrokerId) -> Settings {
        Settings {
            cluster_id: cluster_id.into(),
            node_id,
            static_voter_ids: Vec::new(),
            default_num_partitions: 1,
            own_incarnation_id: None,
            new_metadata_log_id: None,
            default_replication_factor: 1,
            delete_topic_enable: true,
            broker_session_timeout_ms: 9_000,
            auto_leader_rebalance_enable: true,
            leader_imbalance_per_broker_percentage: 10,
            zookeeper_metadata_migration_enable: false,
            inter_broker_listener_name: "PLAINTEXT".to_owned(),
            bootstrap_metadata_version: MetadataVersion::KAFKA_3_9,
            bootstrap_features: BTreeMap::new(),
            bootstrap_scram_users: Vec::new(),
            controller_quota_window_num: 11,
            controller_quota_window_size_seconds: 1,
            has_password_encoder_secret: false,
            token_lifetimes: TokenLifetimes::default(),
            token_key: None,
            group_configs: GroupConfigSettings::default(),
            static_configs: BTreeMap::new(),
        }
    }
}
