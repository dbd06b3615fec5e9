//! What the replica layer needs to be told.

use std::time::Duration;

use kedge_config::{KafkaConfig, RACK_AWARE_SELECTOR};
use kedge_log::{LogConfig, TruncatedRetention};
use kedge_metadata_state::BrokerId;

use super::{CleanerConfig, QuotaWindows};

/// The `kedge.scrub.*` keys.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ScrubConfig {
    /// `kedge.scrub.interval.ms`. None if logs are scrubbed only on request, and after a read has met damage.
    pub interval: Option<Duration>,
    /// `kedge.scrub.max.bytes.per.second`, of all scrubs and repairs together.
    pub bytes_per_second_max: f64,
}

/// How long a sealed segment waits for its flush at most.
const SEALED_FLUSH_INTERVAL: Duration = Duration::from_secs(1);

/// Settings of the replica layer, each named after its Kafka key.
#[derive(Clone, Debug)]
pub struct ReplicaConfig {
    /// `node.id` / `broker.id`.
    pub broker_id: BrokerId,
    /// `inter.broker.listener.name`, upper case: where followers reach their leaders.
    pub inter_broker_listener_name: String,
    /// Topic configs as the broker's `log.*` keys make them.
    pub log_defaults: LogConfig,
    /// `min.insync.replicas`.
    pub min_insync_replicas: usize,
    /// `cordoned.log.dirs`.
    pub cordoned_log_dirs: String,
    /// `unclean.leader.election.enable`.
    pub allows_unclean_elections: bool,
    /// `kedge.log.comparison.timeout.ms`. None if there is no limit.
    pub comparison_timeout_ms: Option<i64>,
    /// `kedge.log.dir.io.timeout.ms`.
    pub disk_timeout: Option<Duration>,
    /// `kedge.truncated.records.retention.…`.
    pub truncated_retention: TruncatedRetention,
    /// `transaction.partition.verification.enable`.
    pub verifies_transactions: bool,
    /// `kedge.pipeline.without.idempotence.enable`.
    pub pipelines_without_idempotence: bool,
    /// `kedge.produce.forwarding.enable`.
    pub forwards_produce: bool,
    /// `replica.selector.class` sends consumers to a replica in their rack.
    pub selects_by_rack: bool,
    /// `kedge.fetch.check.crcs`.
    pub checks_fetched_crcs: bool,
    /// `replica.lag.time.max.ms`.
    pub replica_lag_time_max: Duration,
    /// `replica.fetch.wait.max.ms`.
    pub replica_fetch_wait_max: Duration,
    /// `replica.fetch.min.bytes`.
    pub replica_fetch_min_bytes: i32,
    /// `replica.fetch.max.bytes`, per partition.
    pub replica_fetch_max_bytes: i32,
    /// `replica.fetch.response.max.bytes`.
    pub replica_fetch_response_max_bytes: i32,
    /// `replica.fetch.backoff.ms`: the longest wait after a failure; the first ones are shorter.
    pub replica_fetch_backoff: Duration,
    /// `replica.socket.timeout.ms`.
    pub replica_socket_timeout: Duration,
    /// `num.replica.fetchers`, per leader.
    pub num_replica_fetchers: usize,
    /// `replication.quota.window.…`, of the leaders' and the followers' throttle.
    pub replication_quota: QuotaWindows,
    /// `alter.log.dirs.replication.quota.window.…`.
    pub log_dirs_quota: QuotaWindows,
    /// `fetch.max.bytes`.
    pub fetch_max_bytes: usize,
    /// `max.incremental.fetch.session.cache.slots`.
    pub fetch_session_slots: usize,
    /// `replica.high.watermark.checkpoint.interval.ms`.
    pub high_watermark_checkpoint_interval: Duration,
    /// `log.retention.check.interval.ms`.
    pub retention_check_interval: Duration,
    /// `log.flush.scheduler.interval.ms`, at most a second: the same pass flushes sealed segments, which Kafka does at once.
    pub flush_interval: Duration,
    /// `log.flush.offset.checkpoint.interval.ms` and `log.flush.start.offset.checkpoint.interval.ms`.
    pub offset_checkpoint_interval: Duration,
    /// The log cleaner.
    pub cleaner: CleanerConfig,
    /// `kedge.scrub.…`.
    pub scrub: ScrubConfig,
}

impl ReplicaConfig {
    /// What a node's configuration says.
    pub fn from_kafka(config: &KafkaConfig) -> ReplicaConfig {
        // Kafka's "never" is 2⁶³−1, and some keys take any number.
        let ms = |value: i64| Duration::from_millis(value.max(0) as u64);
        let checkpoint_ms =
            config.log_flush_offset_checkpoint_interval_ms.min(config.log_flush_start_offset_checkpoint_interval_ms);
        let windows = |count: i32, size_seconds: i32| QuotaWindows {
            count: count.max(1) as usize,
            size: Duration::from_secs(size_seconds.max(1) as u64),
        };
        ReplicaConfig {
            broker_id: config.node_id,
            inter_broker_listener_name: config.inter_broker_listener_name.clone(),
            log_defaults: config.log.clone(),
            min_insync_replicas: config.min_insync_replicas.max(1) as usize,
            allows_unclean_elections: config.unclean_leader_election_enable,
            comparison_timeout_ms: Some(config.kedge_log_comparison_timeout_ms).filter(|timeout_ms| *timeout_ms >= 0),
            disk_timeout: Some(ms(config.kedge_log_dir_io_timeout_ms)).filter(|timeout| !timeout.is_zero()),
            truncated_retention: TruncatedRetention {
                retention_ms: config.kedge_truncated_records_retention_ms,
                retention_bytes: config.kedge_truncated_records_retention_bytes,
            },
            cordoned_log_dirs: config.cordoned_log_dirs.clone(),
            verifies_transactions: config.transaction_partition_verification_enable,
            pipelines_without_idempotence: config.kedge_pipeline_without_idempotence_enable,
            forwards_produce: config.kedge_produce_forwarding_enable,
            selects_by_rack: config.replica_selector_class.as_deref() == Some(RACK_AWARE_SELECTOR),
            checks_fetched_crcs: config.kedge_fetch_check_crcs,
            replica_lag_time_max: ms(config.replica_lag_time_max_ms),
            replica_fetch_wait_max: ms(config.replica_fetch_wait_max_ms.into()),
            replica_fetch_min_bytes: config.replica_fetch_min_bytes,
            replica_fetch_max_bytes: config.replica_fetch_max_bytes,
            replica_fetch_response_max_bytes: config.replica_fetch_response_max_bytes,
            replica_fetch_backoff: ms(config.replica_fetch_backoff_ms.into()),
            replica_socket_timeout: ms(config.replica_socket_timeout_ms.into()),
            num_replica_fetchers: config.num_replica_fetchers.max(1) as usize,
            replication_quota: windows(
                config.replication_quota_window_num,
                config.replication_quota_window_size_seconds,
            ),
            log_dirs_quota: windows(
                config.alter_log_dirs_replication_quota_window_num,
                config.alter_log_dirs_replication_quota_window_size_seconds,
            ),
            fetch_max_bytes: config.fetch_max_bytes.max(0) as usize,
            fetch_session_slots: config.max_incremental_fetch_session_cache_slots.max(0) as usize,
            high_watermark_checkpoint_interval: ms(config.replica_high_watermark_checkpoint_interval_ms),
            retention_check_interval: ms(config.log_retention_check_interval_ms),
            flush_interval: ms(config.log_flush_scheduler_interval_ms).min(SEALED_FLUSH_INTERVAL),
            offset_checkpoint_interval: ms(checkpoint_ms.into()),
            cleaner: CleanerConfig::from_kafka(config),
            scrub: ScrubConfig {
                interval: u64::try_from(config.kedge_scrub_interval_ms).ok().map(Duration::from_millis),
                bytes_per_second_max: config.kedge_scrub_max_bytes_per_second as f64,
            },
        }
    }

    /// Kafka's defaults. Logs are not compared, because tests begin with empty logs in any leader epoch.
    pub fn for_test(broker_id: BrokerId) -> ReplicaConfig {
        let config = KafkaConfig { node_id: broker_id, kedge_log_comparison_timeout_ms: 0, ..KafkaConfig::for_test() };
        ReplicaConfig::from_kafka(&config)
    }
}
