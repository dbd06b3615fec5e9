//! The typed configuration: one field per honoured key, named like the key.

use std::collections::BTreeMap;
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use kedge_config_schema::log_config::LogConfig;
use kedge_security::Secret;

use super::{
    key_spec::{ANY, Bounds, ConfigError, ConfigType, Dynamic, Effect, KeySpec, MigrationPolicy, at_least},
    listeners::{ListenerConfig, SecurityProtocol},
};

/// `process.roles`. Neither role is set on a broker in ZooKeeper mode.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Roles {
    /// It serves clients.
    pub broker: bool,
    /// It is a voter of the quorum.
    pub controller: bool,
}

/// `kedge.admin.listen`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct AdminListen {
    /// Where `/metrics` and `/healthz` are served.
    pub address: SocketAddr,
    /// It stands in the file: then a port in use stops the start. The default gives way, as several nodes may share a host.
    pub explicit: bool,
}

/// What becomes of the log directories of a quorum's node while none of them was in use.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub enum FirstStart {
    /// An operator formats them, as for Kafka.
    #[default]
    Formatted,
    /// They are formatted for a cluster of their own.
    OwnCluster,
    /// They are formatted for this cluster, and those of another one are refused.
    Cluster(String),
}

/// Makes the struct, its reader and the rows of its keys from one list, so that the three cannot drift apart.
macro_rules! kafka_config {
    (
        derived { $($(#[$derived_doc:meta])* $derived:ident: $derived_type:ty,)* }
        keys { $($(#[$doc:meta])* $field:ident: $type:ty = $key:literal, $default:literal, $bounds:expr, $dynamic:ident;)* }
    ) => {
        /// A node's static configuration: every key that Kedge honours. Integers have Kafka's types, times are in the key's unit.
        #[derive(Clone, Debug, PartialEq)]
        pub struct KafkaConfig {
            $($(#[$derived_doc])* pub $derived: $derived_type,)*
            $($(#[$doc])* #[doc = concat!("\n\n`", $key, "`, default `", $default, "`.")] pub $field: $type,)*
        }

        /// The fields that are read from one key each.
        pub(super) struct Derived { $(pub(super) $derived: $derived_type,)* }

        /// Rows of the keys that have a field of their own type.
        pub(super) const FIELD_KEYS: &[KeySpec] = &[$(KeySpec {
            name: $key,
            kind: <$type as ConfigType>::KIND,
            default: if <$type as ConfigType>::NULLABLE && $default.is_empty() { None } else { Some($default) },
            dynamic: Dynamic::$dynamic,
            effect: Effect::Honoured,
        },)*];

        impl KafkaConfig {
            /// Reads every field that stands for one key; `value` gives the trimmed text of a key if it is set.
            pub(super) fn assemble<'a>(
                derived: Derived,
                value: impl Fn(&str) -> Option<&'a str>,
            ) -> Result<KafkaConfig, ConfigError> {
                Ok(KafkaConfig {
                    $($derived: derived.$derived,)*
                    $($field: read_field::<$type>($key, $default, value($key), $bounds)?,)*
                })
            }
        }
    };
}

fn read_field<T: ConfigType>(key: &str, default: &str, set: Option<&str>, bounds: Bounds) -> Result<T, ConfigError> {
    match set {
        None if default.is_empty() && T::NULLABLE => T::null(),
        _ => T::read(set.unwrap_or(default), bounds),
    }
    .map_err(|problem| ConfigError::new(key, problem))
}

kafka_config! {
    derived {
        /// `node.id`, or `broker.id` in ZooKeeper mode.
        node_id: i32,
        /// `process.roles`; empty in ZooKeeper mode.
        process_roles: Roles,
        /// `log.dirs`, else `log.dir`.
        log_dirs: Vec<PathBuf>,
        /// `metadata.log.dir`, else the first of `log.dirs`.
        metadata_log_dir: PathBuf,
        /// `listeners`, controller listeners included.
        listeners: Vec<ListenerConfig>,
        /// `advertised.listeners`, else the broker's `listeners`. Port 0 stands for the port that is bound.
        advertised_listeners: Vec<ListenerConfig>,
        /// `listener.security.protocol.map`, by listener name in upper case.
        listener_security_protocol_map: BTreeMap<String, SecurityProtocol>,
        /// `inter.broker.listener.name`, or the listener of `security.inter.broker.protocol`; empty on a pure controller.
        inter_broker_listener_name: String,
        /// `controller.listener.names`, upper case.
        controller_listener_names: Vec<String>,
        /// `controller.quorum.voters`: `host:port` by node id.
        controller_quorum_voters: BTreeMap<i32, String>,
        /// `controller.quorum.bootstrap.servers`, each as `host:port`.
        controller_quorum_bootstrap_servers: Vec<String>,
        /// A controller's listener, at its address in `advertised.listeners`, else in `controller.quorum.voters`, else in `listeners`.
        advertised_controller_listener: Option<ListenerConfig>,
        /// No key names that listener's host, so it is this machine's name.
        is_controller_host_guessed: bool,
        /// `zookeeper.connect`, chroot included.
        zookeeper_connect: Option<String>,
        /// `listeners` and `advertised.listeners` where `port`, `host.name` and their like stand for them, as `key=value`.
        old_listener_lines: Vec<String>,
        /// The keys that `--override` or the environment set.
        overridden_keys: Vec<String>,
        /// `max.connections.per.ip.overrides`: by host or address.
        max_connections_per_ip_overrides: BTreeMap<String, i32>,
        /// Topic configs as the broker's `log.*` keys make them.
        log: LogConfig,
        /// `kedge.admin.listen`; None if it is empty.
        admin_listen: Option<AdminListen>,
        /// No key: how the node was started says it.
        first_start: FirstStart,
        /// No key: this is the configuration of a controller that `kedge migrate prepare` has added to a ZooKeeper-mode broker.
        is_added_controller: bool,
        /// Keys as given, old spellings translated, values trimmed, passwords left out.
        static_configs: BTreeMap<String, String>,
        /// The same, passwords included.
        all_values: Arc<BTreeMap<String, Secret>>,
    }
    keys {
        /// Rack for placement and follower selection.
        broker_rack: Option<String> = "broker.rack", "", ANY, ReadOnly;

        /// Who decides what a client may do; without one everybody may do everything.
        authorizer_class_name: String = "authorizer.class.name", "", ANY, ReadOnly;
        /// Principals that may do everything, parted by `;`.
        super_users: String = "super.users", "", ANY, ReadOnly;
        /// Whether everybody may use a resource that no ACL is about.
        allow_everyone_if_no_acl_found: bool = "allow.everyone.if.no.acl.found", "false", ANY, ReadOnly;

        /// Session with ZooKeeper.
        zookeeper_session_timeout_ms: i32 = "zookeeper.session.timeout.ms", "18000", at_least(1), ReadOnly;
        /// How long a start waits for ZooKeeper; the session timeout if not set.
        zookeeper_connection_timeout_ms: Option<i32> = "zookeeper.connection.timeout.ms", "", at_least(1), ReadOnly;
        /// Enables the migration: a broker in ZooKeeper mode may join a quorum, and a new quorum starts in PRE_MIGRATION.
        zookeeper_metadata_migration_enable: bool = "zookeeper.metadata.migration.enable", "false", ANY, ReadOnly;

        /// How long a voter waits for a majority before it stands for election again, give or take a fifth.
        controller_quorum_election_timeout_ms: i32 = "controller.quorum.election.timeout.ms", "1000", at_least(1), ReadOnly;
        /// Silence of a leader after which a voter stands for election, or up to a fifth more.
        controller_quorum_fetch_timeout_ms: i32 = "controller.quorum.fetch.timeout.ms", "2000", at_least(1), ReadOnly;
        /// Whether a controller that observes a dynamic quorum asks to become a voter.
        controller_quorum_auto_join_enable: bool = "controller.quorum.auto.join.enable", "false", ANY, ReadOnly;
        /// Requests between voters.
        controller_quorum_request_timeout_ms: i32 = "controller.quorum.request.timeout.ms", "2000", at_least(1), ReadOnly;
        /// Bytes of records after which a snapshot is taken.
        metadata_log_max_record_bytes_between_snapshots: i64 = "metadata.log.max.record.bytes.between.snapshots", "20971520", at_least(1), ReadOnly;
        /// Time after which a snapshot is taken; 0 is never.
        metadata_log_max_snapshot_interval_ms: i64 = "metadata.log.max.snapshot.interval.ms", "3600000", at_least(0), ReadOnly;
        /// Segment size of the metadata log.
        metadata_log_segment_bytes: i32 = "metadata.log.segment.bytes", "1073741824", at_least(12), ReadOnly;
        /// Bytes of log and snapshots above which old ones go; −1 is no bound.
        metadata_max_retention_bytes: i64 = "metadata.max.retention.bytes", "104857600", at_least(-1), ReadOnly;
        /// Longest time the active controller writes nothing; then a no-op record; 0 is never.
        metadata_max_idle_interval_ms: i32 = "metadata.max.idle.interval.ms", "500", at_least(0), ReadOnly;

        /// Sign of life of a KRaft broker.
        broker_heartbeat_interval_ms: i32 = "broker.heartbeat.interval.ms", "2000", at_least(1), ReadOnly;
        /// Silence after which the controller fences a broker.
        broker_session_timeout_ms: i32 = "broker.session.timeout.ms", "9000", at_least(1), ReadOnly;
        /// How long a KRaft broker tries to register before it gives up.
        initial_broker_registration_timeout_ms: i32 = "initial.broker.registration.timeout.ms", "60000", at_least(1), ReadOnly;
        /// Whether a stop hands leaderships over first.
        controlled_shutdown_enable: bool = "controlled.shutdown.enable", "true", ANY, ReadOnly;
        /// Attempts at that in ZooKeeper mode.
        controlled_shutdown_max_retries: i32 = "controlled.shutdown.max.retries", "3", at_least(0), ReadOnly;
        /// Pause between them.
        controlled_shutdown_retry_backoff_ms: i64 = "controlled.shutdown.retry.backoff.ms", "5000", at_least(0), ReadOnly;
        /// Requests to other nodes.
        request_timeout_ms: i32 = "request.timeout.ms", "30000", at_least(1), ReadOnly;
        /// Requests between a broker and the controller.
        controller_socket_timeout_ms: i32 = "controller.socket.timeout.ms", "30000", at_least(1), ReadOnly;

        /// A connection without requests is closed after this; negative is never.
        connections_max_idle_ms: i64 = "connections.max.idle.ms", "600000", ANY, ReadOnly;
        /// How long the response to a failed authentication is delayed.
        connection_failed_authentication_delay_ms: i32 = "connection.failed.authentication.delay.ms", "100", at_least(0), ReadOnly;
        /// Largest frame of a client that has not authenticated.
        sasl_server_max_receive_size: i32 = "sasl.server.max.receive.size", "524288", at_least(0), ReadOnly;
        /// Connections to this broker.
        max_connections: i32 = "max.connections", "2147483647", at_least(0), ClusterWide;
        /// Connections from one address.
        max_connections_per_ip: i32 = "max.connections.per.ip", "2147483647", at_least(0), ClusterWide;
        /// Produce requests of one connection that may wait for replication at once.
        kedge_max_pipelined_produce_requests: i32 = "kedge.max.pipelined.produce.requests", "64", at_least(1), ReadOnly;
        /// Pipelines the requests of producers without idempotence too.
        kedge_pipeline_without_idempotence_enable: bool = "kedge.pipeline.without.idempotence.enable", "false", ANY, ReadOnly;
        /// A former leader forwards idempotent batches to the new leader.
        kedge_produce_forwarding_enable: bool = "kedge.produce.forwarding.enable", "false", ANY, ReadOnly;
        /// SO_SNDBUF; −1 leaves it to the system.
        socket_send_buffer_bytes: i32 = "socket.send.buffer.bytes", "102400", at_least(-1), ReadOnly;
        /// SO_RCVBUF; −1 leaves it to the system.
        socket_receive_buffer_bytes: i32 = "socket.receive.buffer.bytes", "102400", at_least(-1), ReadOnly;
        /// Largest request; a longer one closes its connection.
        socket_request_max_bytes: i32 = "socket.request.max.bytes", "104857600", at_least(1), ReadOnly;
        /// Connections that wait to be accepted.
        socket_listen_backlog_size: i32 = "socket.listen.backlog.size", "50", at_least(1), ReadOnly;
        /// Bytes of requests in memory at once; −1 leaves it to Kedge.
        queued_max_request_bytes: i64 = "queued.max.request.bytes", "-1", ANY, ReadOnly;
        /// Largest fetch response.
        fetch_max_bytes: i32 = "fetch.max.bytes", "57671680", at_least(1024), ReadOnly;
        /// Incremental fetch sessions that are kept.
        max_incremental_fetch_session_cache_slots: i32 = "max.incremental.fetch.session.cache.slots", "1000", at_least(0), ReadOnly;

        /// A topic that is asked for and absent is created.
        auto_create_topics_enable: bool = "auto.create.topics.enable", "true", ANY, ReadOnly;
        /// Topics may be deleted.
        delete_topic_enable: bool = "delete.topic.enable", "true", ANY, ReadOnly;
        /// Partitions of a topic that is created without a count.
        num_partitions: i32 = "num.partitions", "1", at_least(1), ReadOnly;
        /// Replicas of a topic that is created without a count.
        default_replication_factor: i16 = "default.replication.factor", "1", at_least(1), ReadOnly;
        /// Leaders move back to preferred replicas.
        auto_leader_rebalance_enable: bool = "auto.leader.rebalance.enable", "true", ANY, ReadOnly;
        /// How often that is looked at.
        leader_imbalance_check_interval_seconds: i64 = "leader.imbalance.check.interval.seconds", "300", at_least(1), ReadOnly;
        /// Share of a broker's preferred partitions led elsewhere above which they move.
        leader_imbalance_per_broker_percentage: i32 = "leader.imbalance.per.broker.percentage", "10", ANY, ReadOnly;

        /// Fetchers per leader.
        num_replica_fetchers: i32 = "num.replica.fetchers", "1", at_least(1), ClusterWide;
        /// A follower that has not caught up for this long leaves the ISR.
        replica_lag_time_max_ms: i64 = "replica.lag.time.max.ms", "30000", ANY, ReadOnly;
        /// Wanted bytes per partition and fetch of a follower.
        replica_fetch_max_bytes: i32 = "replica.fetch.max.bytes", "1048576", at_least(0), ReadOnly;
        /// A follower's fetch waits for as many bytes.
        replica_fetch_min_bytes: i32 = "replica.fetch.min.bytes", "1", ANY, ReadOnly;
        /// Largest response to a follower's fetch.
        replica_fetch_response_max_bytes: i32 = "replica.fetch.response.max.bytes", "10485760", at_least(0), ReadOnly;
        /// A follower's fetch waits for so long.
        replica_fetch_wait_max_ms: i32 = "replica.fetch.wait.max.ms", "500", ANY, ReadOnly;
        /// Pause of a fetcher after an error.
        replica_fetch_backoff_ms: i32 = "replica.fetch.backoff.ms", "1000", at_least(0), ReadOnly;
        /// Requests of fetchers.
        replica_socket_timeout_ms: i32 = "replica.socket.timeout.ms", "30000", ANY, ReadOnly;
        /// How often high watermarks are saved.
        replica_high_watermark_checkpoint_interval_ms: i64 = "replica.high.watermark.checkpoint.interval.ms", "5000", ANY, ReadOnly;
        /// Windows over which the rates of replication throttles are measured.
        replication_quota_window_num: i32 = "replication.quota.window.num", "11", at_least(1), ReadOnly;
        /// How long each of them is.
        replication_quota_window_size_seconds: i32 = "replication.quota.window.size.seconds", "1", at_least(1), ReadOnly;
        /// Connections that clients may make in a second; more have to wait.
        max_connection_creation_rate: i32 = "max.connection.creation.rate", "2147483647", at_least(0), ClusterWide;
        /// Windows over which the rates of client quotas are measured.
        quota_window_num: i32 = "quota.window.num", "11", ANY, ReadOnly;
        /// How long each of them is.
        quota_window_size_seconds: i32 = "quota.window.size.seconds", "1", ANY, ReadOnly;
        /// For so many windows a client may save up changes of partitions.
        controller_quota_window_num: i32 = "controller.quota.window.num", "11", ANY, ReadOnly;
        /// How long each of these is.
        controller_quota_window_size_seconds: i32 = "controller.quota.window.size.seconds", "1", ANY, ReadOnly;
        /// A delegation token lives no longer.
        delegation_token_max_lifetime_ms: i64 = "delegation.token.max.lifetime.ms", "604800000", ANY, ReadOnly;
        /// After this it has to be renewed.
        delegation_token_expiry_time_ms: i64 = "delegation.token.expiry.time.ms", "86400000", ANY, ReadOnly;
        /// How often the controller takes away those that are over.
        delegation_token_expiry_check_interval_ms: i64 = "delegation.token.expiry.check.interval.ms", "3600000", ANY, ReadOnly;
        /// The same for copies between log directories.
        alter_log_dirs_replication_quota_window_num: i32 = "alter.log.dirs.replication.quota.window.num", "11", at_least(1), ReadOnly;
        /// And how long each of these is.
        alter_log_dirs_replication_quota_window_size_seconds: i32 = "alter.log.dirs.replication.quota.window.size.seconds", "1", at_least(1), ReadOnly;

        /// Threads that recover one log directory.
        num_recovery_threads_per_data_dir: i32 = "num.recovery.threads.per.data.dir", "1", at_least(1), ClusterWide;
        /// How often retention is looked at.
        log_retention_check_interval_ms: i64 = "log.retention.check.interval.ms", "300000", at_least(1), ReadOnly;
        /// The free space below which a log directory rejects records; -1 chooses it by the size of the disk.
        kedge_log_dir_reserve_bytes: i64 = "kedge.log.dir.reserve.bytes", "-1", at_least(-1), ReadOnly;
        /// How long a file operation may take before its log directory goes offline; -1 for no limit.
        kedge_log_dir_io_timeout_ms: i64 = "kedge.log.dir.io.timeout.ms", "60000", at_least(-1), ReadOnly;
        /// How long committed records are kept after a follower has truncated them; -1 for no limit.
        kedge_truncated_records_retention_ms: i64 = "kedge.truncated.records.retention.ms", "-1", at_least(-1), ReadOnly;
        /// How many bytes of them each log directory keeps.
        kedge_truncated_records_retention_bytes: i64 = "kedge.truncated.records.retention.bytes", "-1", at_least(-1), ReadOnly;
        /// How often each log is scrubbed; -1 turns the background scrub off.
        kedge_scrub_interval_ms: i64 = "kedge.scrub.interval.ms", "604800000", at_least(-1), ReadOnly;
        /// The most that scrubs and repairs read per second.
        kedge_scrub_max_bytes_per_second: i64 = "kedge.scrub.max.bytes.per.second", "104857600", at_least(65536), ReadOnly;
        /// Whether the CRCs of recently appended batches are checked too before a consumer gets them.
        kedge_fetch_check_crcs: bool = "kedge.fetch.check.crcs", "false", ANY, ReadOnly;
        /// How often it is looked at which logs are due to be flushed.
        log_flush_scheduler_interval_ms: i64 = "log.flush.scheduler.interval.ms", "9223372036854775807", ANY, ReadOnly;
        /// How often recovery points are saved.
        log_flush_offset_checkpoint_interval_ms: i32 = "log.flush.offset.checkpoint.interval.ms", "60000", at_least(0), ReadOnly;
        /// How often log start offsets are saved.
        log_flush_start_offset_checkpoint_interval_ms: i32 = "log.flush.start.offset.checkpoint.interval.ms", "60000", at_least(0), ReadOnly;
        /// Compacted topics are compacted.
        log_cleaner_enable: bool = "log.cleaner.enable", "true", ANY, ReadOnly;
        /// Threads that do it.
        log_cleaner_threads: i32 = "log.cleaner.threads", "1", at_least(1), ClusterWide;
        /// Bytes for the keys of the logs being cleaned, of all threads together.
        log_cleaner_dedupe_buffer_size: i64 = "log.cleaner.dedupe.buffer.size", "134217728", ANY, ClusterWide;
        /// Bytes read and written at once, of all threads together.
        log_cleaner_io_buffer_size: i32 = "log.cleaner.io.buffer.size", "524288", at_least(0), ClusterWide;
        /// How full the memory for keys may be.
        log_cleaner_io_buffer_load_factor: f64 = "log.cleaner.io.buffer.load.factor", "0.9", ANY, ClusterWide;
        /// Bytes read and written a second, of all threads together.
        log_cleaner_io_max_bytes_per_second: f64 = "log.cleaner.io.max.bytes.per.second", "1.7976931348623157E308", ANY, ClusterWide;
        /// Pause of a thread that found nothing to clean.
        log_cleaner_backoff_ms: i64 = "log.cleaner.backoff.ms", "15000", at_least(0), ClusterWide;
        /// How long an idle producer's sequence numbers are remembered.
        producer_id_expiration_ms: i32 = "producer.id.expiration.ms", "86400000", at_least(1), ClusterWide;

        /// Partitions of `__consumer_offsets` when it is created.
        offsets_topic_num_partitions: i32 = "offsets.topic.num.partitions", "50", at_least(1), ReadOnly;
        /// Replicas of `__consumer_offsets` when it is created.
        offsets_topic_replication_factor: i16 = "offsets.topic.replication.factor", "3", at_least(1), ReadOnly;
        /// Segment size of `__consumer_offsets` when it is created.
        offsets_topic_segment_bytes: i32 = "offsets.topic.segment.bytes", "104857600", at_least(1), ReadOnly;
        /// How long offsets of an empty group are kept.
        offsets_retention_minutes: i32 = "offsets.retention.minutes", "10080", at_least(1), ReadOnly;
        /// How often expired offsets are looked for.
        offsets_retention_check_interval_ms: i64 = "offsets.retention.check.interval.ms", "600000", at_least(1), ReadOnly;
        /// How long a commit waits for its replicas.
        offsets_commit_timeout_ms: i32 = "offsets.commit.timeout.ms", "5000", at_least(1), ReadOnly;
        /// Bytes read at once while a coordinator loads.
        offsets_load_buffer_size: i32 = "offsets.load.buffer.size", "5242880", at_least(1), ReadOnly;
        /// Kafka's `RackAwareReplicaSelector` sends consumers to a replica in their rack; with any other class they read from leaders.
        replica_selector_class: Option<String> = "replica.selector.class", "", ANY, ReadOnly;
        /// Most partitions in one answer to DescribeTopicPartitions.
        max_request_partition_size_limit: i32 = "max.request.partition.size.limit", "2000", at_least(1), ReadOnly;
        /// Longest timeout that a transaction may have.
        transaction_max_timeout_ms: i32 = "transaction.max.timeout.ms", "900000", at_least(1), ReadOnly;
        /// After how long a transactional id that is not used is forgotten.
        transactional_id_expiration_ms: i32 = "transactional.id.expiration.ms", "604800000", at_least(1), ReadOnly;
        /// Partitions of `__transaction_state`.
        transaction_state_log_num_partitions: i32 = "transaction.state.log.num.partitions", "50", at_least(1), ReadOnly;
        /// Its replicas.
        transaction_state_log_replication_factor: i16 = "transaction.state.log.replication.factor", "3", at_least(1), ReadOnly;
        /// Its `min.insync.replicas`.
        transaction_state_log_min_isr: i32 = "transaction.state.log.min.isr", "2", at_least(1), ReadOnly;
        /// Its `segment.bytes`.
        transaction_state_log_segment_bytes: i32 = "transaction.state.log.segment.bytes", "104857600", at_least(1), ReadOnly;
        /// Bytes of it that are read at once while a coordinator loads.
        transaction_state_log_load_buffer_size: i32 = "transaction.state.log.load.buffer.size", "5242880", at_least(1), ReadOnly;
        /// How long a coordinator that has taken over waits before it aborts transactions past their timeout.
        transaction_abort_timed_out_transaction_cleanup_interval_ms: i32 =
            "transaction.abort.timed.out.transaction.cleanup.interval.ms", "10000", at_least(1), ReadOnly;
        /// Between two searches for transactional ids to forget.
        transaction_remove_expired_transaction_cleanup_interval_ms: i32 =
            "transaction.remove.expired.transaction.cleanup.interval.ms", "3600000", at_least(1), ReadOnly;
        /// Whether a leader asks the coordinator before it takes the first records of a transaction.
        transaction_partition_verification_enable: bool = "transaction.partition.verification.enable", "true", ANY, ClusterWide;
        /// Largest metadata string of a committed offset.
        offset_metadata_max_bytes: i32 = "offset.metadata.max.bytes", "4096", ANY, ReadOnly;
        /// Shortest session a group member may ask for.
        group_min_session_timeout_ms: i32 = "group.min.session.timeout.ms", "6000", ANY, ReadOnly;
        /// Longest session a group member may ask for.
        group_max_session_timeout_ms: i32 = "group.max.session.timeout.ms", "1800000", ANY, ReadOnly;
        /// How long the first member of an empty group waits for others.
        group_initial_rebalance_delay_ms: i32 = "group.initial.rebalance.delay.ms", "3000", ANY, ReadOnly;
        /// Members of one group.
        group_max_size: i32 = "group.max.size", "2147483647", at_least(1), ReadOnly;
        /// Members of one group of the consumer protocol.
        group_consumer_max_size: i32 = "group.consumer.max.size", "2147483647", at_least(1), ReadOnly;
        /// How long one of them may stay silent.
        group_consumer_session_timeout_ms: i32 = "group.consumer.session.timeout.ms", "45000", at_least(1), ReadOnly;
        /// How often it is told to speak.
        group_consumer_heartbeat_interval_ms: i32 = "group.consumer.heartbeat.interval.ms", "5000", at_least(1), ReadOnly;
        /// Lowest `consumer.session.timeout.ms` that a group may be given.
        group_consumer_min_session_timeout_ms: i32 = "group.consumer.min.session.timeout.ms", "45000", at_least(1), ReadOnly;
        /// Highest `consumer.session.timeout.ms` that a group may be given.
        group_consumer_max_session_timeout_ms: i32 = "group.consumer.max.session.timeout.ms", "60000", at_least(1), ReadOnly;
        /// Lowest `consumer.heartbeat.interval.ms` that a group may be given.
        group_consumer_min_heartbeat_interval_ms: i32 = "group.consumer.min.heartbeat.interval.ms", "5000", at_least(1), ReadOnly;
        /// Highest `consumer.heartbeat.interval.ms` that a group may be given.
        group_consumer_max_heartbeat_interval_ms: i32 = "group.consumer.max.heartbeat.interval.ms", "15000", at_least(1), ReadOnly;
        /// The shortest time between two assignments of a group.
        group_consumer_assignment_interval_ms: i32 = "group.consumer.assignment.interval.ms", "1000", at_least(0), ClusterWide;
        /// Lowest assignment interval.
        group_consumer_min_assignment_interval_ms: i32 = "group.consumer.min.assignment.interval.ms", "0", at_least(0), ReadOnly;
        /// Highest assignment interval.
        group_consumer_max_assignment_interval_ms: i32 = "group.consumer.max.assignment.interval.ms", "15000", at_least(0), ReadOnly;
        /// Which way a group with members may change its protocol.
        group_consumer_migration_policy: MigrationPolicy = "group.consumer.migration.policy", "bidirectional", ANY, ReadOnly;

        /// The maximum number of members in one streams group.
        group_streams_max_size: i32 = "group.streams.max.size", "2147483647", at_least(1), ReadOnly;
        /// How long the coordinator waits for the heartbeat of a streams group's member.
        group_streams_session_timeout_ms: i32 = "group.streams.session.timeout.ms", "45000", at_least(1), ReadOnly;
        /// The lowest value allowed for the group config `streams.session.timeout.ms`.
        group_streams_min_session_timeout_ms: i32 = "group.streams.min.session.timeout.ms", "45000", at_least(1), ReadOnly;
        /// The highest value allowed for the group config `streams.session.timeout.ms`.
        group_streams_max_session_timeout_ms: i32 = "group.streams.max.session.timeout.ms", "60000", at_least(1), ReadOnly;
        /// The heartbeat interval of a streams group's members.
        group_streams_heartbeat_interval_ms: i32 = "group.streams.heartbeat.interval.ms", "5000", at_least(1), ReadOnly;
        /// The lowest value allowed for the group config `streams.heartbeat.interval.ms`.
        group_streams_min_heartbeat_interval_ms: i32 = "group.streams.min.heartbeat.interval.ms", "5000", at_least(1), ReadOnly;
        /// The highest value allowed for the group config `streams.heartbeat.interval.ms`.
        group_streams_max_heartbeat_interval_ms: i32 = "group.streams.max.heartbeat.interval.ms", "15000", at_least(1), ReadOnly;
        /// The shortest time between two assignments of a streams group.
        group_streams_assignment_interval_ms: i32 = "group.streams.assignment.interval.ms", "1000", at_least(0), ClusterWide;
        /// The lowest value allowed for the group config `streams.assignment.interval.ms`.
        group_streams_min_assignment_interval_ms: i32 = "group.streams.min.assignment.interval.ms", "0", at_least(0), ReadOnly;
        /// The highest value allowed for the group config `streams.assignment.interval.ms`.
        group_streams_max_assignment_interval_ms: i32 = "group.streams.max.assignment.interval.ms", "15000", at_least(0), ReadOnly;
        /// How long an empty streams group waits for more members before its first assignment.
        group_streams_initial_rebalance_delay_ms: i32 = "group.streams.initial.rebalance.delay.ms", "3000", at_least(0), ReadOnly;
        /// The number of standby tasks for each task with state.
        group_streams_num_standby_replicas: i32 = "group.streams.num.standby.replicas", "0", at_least(0), ReadOnly;
        /// The highest value allowed for the group config `streams.num.standby.replicas`.
        group_streams_max_standby_replicas: i32 = "group.streams.max.standby.replicas", "2", at_least(0), ReadOnly;
        /// The maximum number of warm-up tasks.
        group_streams_num_warmup_replicas: i32 = "group.streams.num.warmup.replicas", "2", at_least(0), ReadOnly;
        /// The highest value allowed for the group config `streams.num.warmup.replicas`.
        group_streams_max_warmup_replicas: i32 = "group.streams.max.warmup.replicas", "20", at_least(0), ReadOnly;
        /// How often a member reports the offsets of its tasks.
        group_streams_task_offset_interval_ms: i32 = "group.streams.task.offset.interval.ms", "60000", at_least(1), ReadOnly;
        /// The lowest value allowed for the group config `streams.task.offset.interval.ms`.
        group_streams_min_task_offset_interval_ms: i32 = "group.streams.min.task.offset.interval.ms", "15000", at_least(1), ReadOnly;
        /// The lag, in records, up to which a member counts a task as caught up.
        group_streams_acceptable_recovery_lag: i64 = "group.streams.acceptable.recovery.lag", "10000", at_least(0), ReadOnly;
        /// The client tags that every member should have.
        group_streams_rack_aware_assignment_tags: Vec<String> = "group.streams.rack.aware.assignment.tags", "", ANY, ReadOnly;

        /// The maximum number of members in one share group.
        group_share_max_size: i32 = "group.share.max.size", "200", at_least(1), ReadOnly;
        /// How long the coordinator waits for the heartbeat of a share group's member.
        group_share_session_timeout_ms: i32 = "group.share.session.timeout.ms", "45000", at_least(1), ReadOnly;
        /// The lowest value allowed for the group config `share.session.timeout.ms`.
        group_share_min_session_timeout_ms: i32 = "group.share.min.session.timeout.ms", "45000", at_least(1), ReadOnly;
        /// The highest value allowed for the group config `share.session.timeout.ms`.
        group_share_max_session_timeout_ms: i32 = "group.share.max.session.timeout.ms", "60000", at_least(1), ReadOnly;
        /// The heartbeat interval of a share group's members.
        group_share_heartbeat_interval_ms: i32 = "group.share.heartbeat.interval.ms", "5000", at_least(1), ReadOnly;
        /// The lowest value allowed for the group config `share.heartbeat.interval.ms`.
        group_share_min_heartbeat_interval_ms: i32 = "group.share.min.heartbeat.interval.ms", "5000", at_least(1), ReadOnly;
        /// The highest value allowed for the group config `share.heartbeat.interval.ms`.
        group_share_max_heartbeat_interval_ms: i32 = "group.share.max.heartbeat.interval.ms", "15000", at_least(1), ReadOnly;
        /// The shortest time between two assignments of a share group.
        group_share_assignment_interval_ms: i32 = "group.share.assignment.interval.ms", "1000", at_least(0), ClusterWide;
        /// The lowest value allowed for the group config `share.assignment.interval.ms`.
        group_share_min_assignment_interval_ms: i32 = "group.share.min.assignment.interval.ms", "0", at_least(0), ReadOnly;
        /// The highest value allowed for the group config `share.assignment.interval.ms`.
        group_share_max_assignment_interval_ms: i32 = "group.share.max.assignment.interval.ms", "15000", at_least(0), ReadOnly;
        /// How long a member has to acknowledge a record before it is delivered again.
        group_share_record_lock_duration_ms: i32 = "group.share.record.lock.duration.ms", "30000", at_least(1000), ReadOnly;
        /// The lowest value allowed for the group config `share.record.lock.duration.ms`.
        group_share_min_record_lock_duration_ms: i32 = "group.share.min.record.lock.duration.ms", "15000", at_least(1000), ReadOnly;
        /// The highest value allowed for the group config `share.record.lock.duration.ms`.
        group_share_max_record_lock_duration_ms: i32 = "group.share.max.record.lock.duration.ms", "60000", at_least(1000), ReadOnly;
        /// How often a record is delivered before it is archived.
        group_share_delivery_count_limit: i32 = "group.share.delivery.count.limit", "5", at_least(2), ReadOnly;
        /// The lowest value allowed for the group config `share.delivery.count.limit`.
        group_share_min_delivery_count_limit: i32 = "group.share.min.delivery.count.limit", "2", at_least(2), ReadOnly;
        /// The highest value allowed for the group config `share.delivery.count.limit`.
        group_share_max_delivery_count_limit: i32 = "group.share.max.delivery.count.limit", "10", at_least(2), ReadOnly;
        /// How many records of one partition a share group may have in flight.
        group_share_partition_max_record_locks: i32 = "group.share.partition.max.record.locks", "2000", at_least(100), ReadOnly;
        /// The lowest value allowed for the group config `share.partition.max.record.locks`.
        group_share_min_partition_max_record_locks: i32 = "group.share.min.partition.max.record.locks", "100", at_least(100), ReadOnly;
        /// The highest value allowed for the group config `share.partition.max.record.locks`.
        group_share_max_partition_max_record_locks: i32 = "group.share.max.partition.max.record.locks", "4000", at_least(100), ReadOnly;
        /// The maximum number of share sessions on one broker.
        group_share_max_share_sessions: i32 = "group.share.max.share.sessions", "2000", at_least(1), ReadOnly;
        /// The prefix that the name of a dead-letter queue must have.
        errors_deadletterqueue_topic_name_prefix: String = "errors.deadletterqueue.topic.name.prefix", "dlq.", ANY, ClusterWide;
        /// Whether a dead-letter queue is created if it does not exist.
        errors_deadletterqueue_auto_create_topics_enable: bool = "errors.deadletterqueue.auto.create.topics.enable", "false", ANY, ClusterWide;
        /// The number of partitions with which `__share_group_state` is created.
        share_coordinator_state_topic_num_partitions: i32 = "share.coordinator.state.topic.num.partitions", "50", at_least(1), ReadOnly;
        /// The replication factor with which `__share_group_state` is created.
        share_coordinator_state_topic_replication_factor: Option<i16> = "share.coordinator.state.topic.replication.factor", "", at_least(1), ReadOnly;
        /// The `min.insync.replicas` with which `__share_group_state` is created, at most its replication factor.
        share_coordinator_state_topic_min_isr: i16 = "share.coordinator.state.topic.min.isr", "2", at_least(1), ReadOnly;
        /// The segment size with which `__share_group_state` is created.
        share_coordinator_state_topic_segment_bytes: i32 = "share.coordinator.state.topic.segment.bytes", "104857600", at_least(1), ReadOnly;
        /// How often the share coordinator deletes the records of `__share_group_state` that it no longer needs.
        share_coordinator_state_topic_prune_interval_ms: i32 = "share.coordinator.state.topic.prune.interval.ms", "300000", at_least(1), ReadOnly;
        /// How many updates of a share partition's state are written between two snapshots of it.
        share_coordinator_snapshot_update_records_per_snapshot: i32 = "share.coordinator.snapshot.update.records.per.snapshot", "500", at_least(0), ReadOnly;
        /// How many bytes a coordinator reads at a time while it loads `__share_group_state`.
        share_coordinator_load_buffer_size: i32 = "share.coordinator.load.buffer.size", "5242880", at_least(1), ReadOnly;
        /// How long a write to `__share_group_state` waits for replication.
        share_coordinator_write_timeout_ms: i32 = "share.coordinator.write.timeout.ms", "5000", at_least(1), ReadOnly;

        /// Smallest ISR that acks=all is granted with.
        min_insync_replicas: i32 = "min.insync.replicas", "1", at_least(1), ClusterWide;
        /// Whether a partition gives up records rather than wait for a replica.
        unclean_leader_election_enable: bool = "unclean.leader.election.enable", "false", ANY, ClusterWide;
        /// How long an elected replica that may have lost records waits for the others; -1 for no limit.
        kedge_log_comparison_timeout_ms: i64 = "kedge.log.comparison.timeout.ms", "-1", at_least(-1), ReadOnly;

        /// A node that refuses connections which it took before counts as dead at once, not at the end of its session.
        kedge_fast_failover_enable: bool = "kedge.fast.failover.enable", "false", ANY, ReadOnly;

        /// The dashboard shows topic names and principals, and `/v1/migration` shows who gave each command.
        kedge_dashboard_show_names: bool = "kedge.dashboard.show.names", "false", ANY, ReadOnly;

        /// The log directories that get no new replicas, separated by commas, or `*` for all.
        cordoned_log_dirs: String = "cordoned.log.dirs", "", ANY, PerBroker;

        /// The active controller rebalances partitions automatically.
        kedge_balance_enable: bool = "kedge.balance.enable", "false", ANY, ClusterWide;
        /// How far a broker may be from its fair share before anything moves.
        kedge_balance_margin_percent: i32 = "kedge.balance.margin.percent", "10", at_least(1), ClusterWide;
        /// How full a reassignment may make a disk; one that is fuller is relieved.
        kedge_balance_disk_max_percent: i32 = "kedge.balance.disk.max.percent", "80", at_least(1), ClusterWide;
        /// Partitions that one broker may copy, to or from it, at a time.
        kedge_balance_moves_per_broker: i32 = "kedge.balance.moves.per.broker", "5", at_least(1), ClusterWide;
        /// How long a reassignment may make no progress before it is cancelled. Progress is looked at once a minute.
        kedge_balance_stuck_after_ms: i64 = "kedge.balance.stuck.after.ms", "600000", at_least(60_000), ClusterWide;
        /// How long a broker is away before its replicas are made anew elsewhere.
        kedge_balance_lost_after_ms: i64 = "kedge.balance.lost.after.ms", "1800000", at_least(0), ClusterWide;
    }
}
