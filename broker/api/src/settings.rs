//! What other parts of a node take from its configuration: the controller's settings, the listeners of a role, directories.

use std::{
    collections::BTreeMap,
    net::{IpAddr, ToSocketAddrs as _},
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use kedge_config::{KafkaConfig, ListenerConfig};
use kedge_controller::{
    Settings,
    delegation_tokens::{TokenKey, TokenLifetimes},
    group_configs::GroupConfigSettings,
};
use kedge_controller_shell::token_keys::IndexedTokenKey;
use kedge_log::LogManagerConfig;
use kedge_metadata_state::MetadataVersion;
use kedge_net::{
    listener::{ConnectionLimits, SocketOptions},
    quotas::{Quotas, Windows},
};
use tracing::warn;

use crate::descriptors::Descriptors;

/// The settings that controller decisions depend on. A controller of a quorum puts the level of its own directory in place of the
/// newest.
pub fn controller_settings(config: &KafkaConfig, cluster_id: &str) -> Settings {
    Settings {
        cluster_id: cluster_id.to_owned(),
        node_id: config.node_id,
        static_voter_ids: config.controller_quorum_voters.keys().copied().collect(),
        default_num_partitions: config.num_partitions,
        own_incarnation_id: None,
        new_metadata_log_id: None,
        default_replication_factor: config.default_replication_factor,
        delete_topic_enable: config.delete_topic_enable,
        broker_session_timeout_ms: i64::from(config.broker_session_timeout_ms),
        auto_leader_rebalance_enable: config.auto_leader_rebalance_enable,
        leader_imbalance_per_broker_percentage: config.leader_imbalance_per_broker_percentage,
        zookeeper_metadata_migration_enable: config.zookeeper_metadata_migration_enable,
        inter_broker_listener_name: push_listener_name(config),
        bootstrap_metadata_version: MetadataVersion::KAFKA_3_9,
        bootstrap_features: Default::default(),
        bootstrap_scram_users: Vec::new(),
        has_password_encoder_secret: config
            .all_values
            .get("password.encoder.secret")
            .is_some_and(|it| !it.reveal().is_empty()),
        token_lifetimes: TokenLifetimes {
            max_ms: config.delegation_token_max_lifetime_ms,
            expiry_ms: config.delegation_token_expiry_time_ms,
            check_interval_ms: config.delegation_token_expiry_check_interval_ms,
        },
        token_key: token_key(config),
        controller_quota_window_num: config.controller_quota_window_num,
        controller_quota_window_size_seconds: config.controller_quota_window_size_seconds,
        group_configs: GroupConfigSettings::new(|key| config.value_of(key)?.parse().ok()),
        static_configs: config.static_configs.clone(),
    }
}

/// The listener on which a controller sends metadata to brokers in ZooKeeper mode. A dedicated controller may name none, and then uses
/// Kafka's default.
pub fn push_listener_name(config: &KafkaConfig) -> String {
    match config.inter_broker_listener_name.as_str() {
        "" => "PLAINTEXT".to_owned(),
        name => name.to_owned(),
    }
}

/// `delegation.token.secret.key`, also by the name that it had. Without it there are no tokens.
pub fn token_key(config: &KafkaConfig) -> Option<Arc<dyn TokenKey>> {
    let keys = ["delegation.token.secret.key", "delegation.token.master.key"].map(|key| config.all_values.get(key));
    let key = keys.into_iter().flatten().find(|key| !key.reveal().is_empty())?;
    Some(Arc::new(IndexedTokenKey::new(kedge_security::TokenKey::new(key))))
}

/// What clients may take of this node.
pub fn quotas(config: &KafkaConfig) -> Arc<Quotas> {
    Arc::new(Quotas::new(Windows::of(config.quota_window_num, config.quota_window_size_seconds)))
}

/// The listener of the controller role: the first of `controller.listener.names`.
pub fn controller_listener(config: &KafkaConfig) -> Option<&ListenerConfig> {
    let name = config.controller_listener_names.first()?;
    config.listeners.iter().find(|listener| listener.name == *name)
}

/// The listeners of the broker role.
pub fn broker_listeners(config: &KafkaConfig) -> impl Iterator<Item = &ListenerConfig> {
    config.listeners.iter().filter(|listener| !config.controller_listener_names.contains(&listener.name))
}

/// Every directory with a `meta.properties`: the log directories, and that of the metadata log.
pub fn all_dirs(config: &KafkaConfig) -> Vec<PathBuf> {
    let mut dirs = config.log_dirs.clone();
    if !dirs.contains(&config.metadata_log_dir) {
        dirs.push(config.metadata_log_dir.clone());
    }
    dirs
}

/// Bounds of a listener's connections.
pub fn connection_limits(config: &KafkaConfig) -> ConnectionLimits {
    let count = |connections: i32| usize::try_from(connections).unwrap_or(0);
    // A negative time means that idle connections stay; a month is as good and needs no special case.
    let idle_ms = u64::try_from(config.connections_max_idle_ms).unwrap_or(31 * 24 * 3_600_000);
    ConnectionLimits {
        frame_max_bytes: count(config.socket_request_max_bytes),
        idle: Duration::from_millis(idle_ms),
        connections_max: count(config.max_connections),
        connections_per_ip_max: count(config.max_connections_per_ip),
        per_ip_overrides: per_ip_overrides(config),
        creation_rate_max: config.max_connection_creation_rate,
        pipelined_requests_max: count(config.kedge_max_pipelined_produce_requests),
    }
}

/// `max.connections.per.ip.overrides` by address. A name counts for every address that it has now, as in Kafka.
fn per_ip_overrides(config: &KafkaConfig) -> BTreeMap<IpAddr, usize> {
    let mut by_address = BTreeMap::new();
    for (host, connections) in &config.max_connections_per_ip_overrides {
        match (host.as_str(), 0).to_socket_addrs() {
            Ok(addresses) => {
                by_address.extend(addresses.map(|address| (address.ip(), usize::try_from(*connections).unwrap_or(0))));
            }
            Err(error) => {
                warn!(host, %error, "ignoring a host in max.connections.per.ip.overrides that cannot be resolved")
            }
        }
    }
    by_address
}

/// How the broker's sockets are made. −1 leaves a buffer to the system. Connections that wait to be accepted are bounded by the system,
/// `net.core.somaxconn`, unless the file says less: Kafka's default of 50 makes a crowd of clients wait for seconds.
pub fn socket_options(config: &KafkaConfig) -> SocketOptions {
    SocketOptions {
        send_buffer_bytes: u32::try_from(config.socket_send_buffer_bytes).ok(),
        receive_buffer_bytes: u32::try_from(config.socket_receive_buffer_bytes).ok(),
        backlog: match config.static_configs.contains_key("socket.listen.backlog.size") {
            true => config.socket_listen_backlog_size.unsigned_abs(),
            false => i32::MAX as u32,
        },
    }
}

/// How long leaderships may take to be handed over at a stop: the tries that ZooKeeper mode has, and at least 15 s.
pub fn controlled_shutdown_timeout(config: &KafkaConfig) -> Duration {
    let tries = u32::try_from(config.controlled_shutdown_max_retries).unwrap_or(0);
    (controlled_shutdown_backoff(config) * tries).max(Duration::from_secs(15))
}

/// `controlled.shutdown.retry.backoff.ms`.
pub fn controlled_shutdown_backoff(config: &KafkaConfig) -> Duration {
    Duration::from_millis(config.controlled_shutdown_retry_backoff_ms.unsigned_abs())
}

/// Milliseconds of a key that cannot be negative.
pub fn millis(value_ms: i32) -> Duration {
    Duration::from_millis(u64::try_from(value_ms).unwrap_or(0))
}

/// Threads that open the logs of a directory, unless the file says how many. They mostly wait for the disk.
const RECOVERY_THREADS: usize = 8;

/// The values in force of the keys whose default differs from Apache Kafka's.
pub fn with_own_defaults(config: &KafkaConfig) -> [(&'static str, String); 2] {
    [
        ("num.recovery.threads.per.data.dir", log_manager(config).recovery_threads_per_dir.to_string()),
        ("socket.listen.backlog.size", socket_options(config).backlog.to_string()),
    ]
}

/// The log directories and what holds for every log in them.
pub fn log_manager(config: &KafkaConfig) -> LogManagerConfig {
    LogManagerConfig {
        defaults: config.log.clone(),
        recovery_threads_per_dir: match config.static_configs.contains_key("num.recovery.threads.per.data.dir") {
            true => config.num_recovery_threads_per_data_dir.unsigned_abs() as usize,
            false => RECOVERY_THREADS,
        },
        open_files_max: Descriptors::of_process().log_files,
        producer_expiration_ms: i64::from(config.producer_id_expiration_ms),
        reserve_bytes: u64::try_from(config.kedge_log_dir_reserve_bytes).ok(),
        ..LogManagerConfig::new(config.log_dirs.clone())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kedge_config::Properties;
    use kedge_replica::ReplicaConfig;

    /// Keys whose effect is elsewhere arrive there.
    #[test]
    fn settings_reach_their_parts() {
        let text = "broker.id=0\nlog.dirs=/data\nzookeeper.connect=zk:2181\nnum.replica.fetchers=2\nlog.cleanup.interval.mins=10\n\
                    num.partitions=2\ndefault.replication.factor=3\nsocket.request.max.bytes=5000\n\
                    max.connections.per.ip.overrides=127.0.0.2:7\nsocket.listen.backlog.size=9\nsocket.send.buffer.bytes=-1\n\
                    controlled.shutdown.max.retries=5\ncontrolled.shutdown.retry.backoff.ms=4000\nlog.flush.interval.ms=1000\n\
                    num.recovery.threads.per.data.dir=4\n";
        let (config, _) = KafkaConfig::from_properties(&Properties::parse(text).unwrap(), &[]).unwrap();
        let replicas = ReplicaConfig::from_kafka(&config);
        assert_eq!(replicas.num_replica_fetchers, 2);
        assert_eq!(replicas.retention_check_interval.as_millis(), 600_000);
        assert_eq!(replicas.log_defaults.flush_ms, 1000);
        assert!(replicas.flush_interval.as_millis() <= 1000, "looked at as often as logs are to be flushed");
        let controller = controller_settings(&config, "c");
        assert_eq!((controller.default_num_partitions, controller.default_replication_factor), (2, 3));
        assert_eq!(log_manager(&config).recovery_threads_per_dir, 4);
        let limits = connection_limits(&config);
        assert_eq!(limits.frame_max_bytes, 5000);
        assert_eq!(limits.per_ip_overrides, [("127.0.0.2".parse().unwrap(), 7)].into());
        let options = socket_options(&config);
        assert_eq!(
            (options.backlog, options.send_buffer_bytes, options.receive_buffer_bytes),
            (9, None, Some(102_400))
        );
        assert_eq!(controlled_shutdown_timeout(&config).as_millis(), 20_000);
    }
}
