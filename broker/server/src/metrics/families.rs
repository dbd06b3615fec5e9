//! Every metric: its name, what it means, and which of Kafka's MBeans it stands for. `docs/metrics.md` has the same table.

/// How Prometheus reads a family.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Kind {
    /// It only rises.
    Counter,
    /// A present value.
    Gauge,
}

/// A metric, whatever its labels say.
#[derive(Debug)]
pub struct Family {
    /// Its name on the page.
    pub name: &'static str,
    /// How Prometheus reads it.
    pub kind: Kind,
    /// Names of its labels.
    pub labels: &'static [&'static str],
    /// What it means.
    pub help: &'static str,
    /// Kafka's MBean, with an attribute behind a `#`; empty for what Kafka does not have.
    pub bean: &'static str,
}

macro_rules! families {
    ($($who:literal { $($constant:ident = $kind:ident $name:literal [$($label:literal),*] $help:literal, $bean:literal;)* })*) => {
        $($(pub(crate) static $constant: Family =
            Family { name: $name, kind: Kind::$kind, labels: &[$($label),*], help: $help, bean: $bean };)*)*

        /// All of them, by who serves them.
        pub const FAMILIES: &[(&str, &[&Family])] = &[$(($who, &[$(&$constant),*])),*];
    };
}

families! {
    "All nodes" {
        INFO = Gauge "kedge_info" ["cluster_id", "node_id", "version"]
            "Always 1. The labels identify the cluster, the node and the Kedge version.", "";
        CPU_SECONDS = Counter "process_cpu_seconds_total" [] "CPU time used by the process, in seconds.", "";
        RESIDENT_BYTES = Gauge "process_resident_memory_bytes" [] "Resident memory of the process, in bytes.", "";
        THREADS = Gauge "process_threads" [] "Number of threads in the process.", "";
        OPEN_FDS = Gauge "process_open_fds" [] "Number of open file descriptors.", "";
        MAX_FDS = Gauge "process_max_fds" [] "Maximum number of open file descriptors.", "";
        DISK_READ_BYTES = Gauge "kafka_server_kafkaserver_linux_disk_read_bytes" []
            "Bytes that the process has read from disk.", "kafka.server:type=KafkaServer,name=linux-disk-read-bytes";
        DISK_WRITE_BYTES = Gauge "kafka_server_kafkaserver_linux_disk_write_bytes" []
            "Bytes that the process has written to disk.", "kafka.server:type=KafkaServer,name=linux-disk-write-bytes";
        NETWORK_IDLE = Gauge "kafka_network_socketserver_networkprocessoravgidle_percent" []
            "Fraction of time (0 to 1) that the network threads are idle. The same threads handle requests.",
            "kafka.network:type=SocketServer,name=NetworkProcessorAvgIdlePercent";
        HANDLER_IDLE = Gauge "kafka_server_kafkarequesthandlerpool_requesthandleravgidle_percent" []
            "Fraction of time (0 to 1) that the request handler threads are idle.",
            "kafka.server:type=KafkaRequestHandlerPool,name=RequestHandlerAvgIdlePercent";
        CONNECTIONS = Gauge "kafka_server_socket_server_metrics_connection_count" ["listener"]
            "Number of open inbound connections.", "kafka.server:type=socket-server-metrics#connection-count";
        REQUESTS = Counter "kafka_network_requestmetrics_requests_total" ["request"]
            "Requests answered.", "kafka.network:type=RequestMetrics,name=RequestsPerSec";
        REQUEST_TIMES_COUNT = Counter "kafka_network_requestmetrics_totaltimems_count" ["request"]
            "Requests whose total time was measured.", "kafka.network:type=RequestMetrics,name=TotalTimeMs";
        REQUEST_TIMES_SUM = Counter "kafka_network_requestmetrics_totaltimems_sum" ["request"]
            "Sum of request times in milliseconds, each from the last byte of the request to the response.",
            "kafka.network:type=RequestMetrics,name=TotalTimeMs";
        REQUEST_TIMES_MAX = Gauge "kafka_network_requestmetrics_totaltimems_max" ["request"]
            "Longest request time since startup, in milliseconds.",
            "kafka.network:type=RequestMetrics,name=TotalTimeMs";
        REQUESTS_CLOSED = Counter "kedge_network_requests_closed_total" ["request"]
            "Requests that caused the node to close the connection.", "";
        REQUESTS_NOT_SERVED = Counter "kedge_network_requests_not_served_total" []
            "Requests for an API or version that the listener does not support. The node closes the connection.", "";
        HANDSHAKES_FAILED = Counter "kedge_network_handshakes_failed_total" ["listener"]
            "Connections that closed before the TLS handshake completed.", "";
        CERTIFICATE_DAYS = Gauge "kedge_tls_certificate_expiry_days" ["listener"]
            "Days until the listener's certificate expires. Negative if it has expired.", "";
        RESPONSE_BYTES = Counter "kedge_network_response_bytes_total" ["request"] "Response bytes sent.", "";
        SENDFILE_BYTES = Counter "kedge_network_sendfile_bytes_total" []
            "Response bytes (fetched records) sent from the page cache with sendfile.", "";
    }

    "Brokers: state and topics" {
        BROKER_STATE = Gauge "kafka_server_kafkaserver_brokerstate" []
            "Broker state: 1 starting, 2 recovery, 3 running, 6 pending controlled shutdown, 7 shutting down.",
            "kafka.server:type=KafkaServer,name=BrokerState";
        LAST_APPLIED_OFFSET = Gauge "kafka_server_broker_metadata_metrics_last_applied_record_offset" []
            "Offset of the last record of the metadata log that the broker has applied, or -1 in ZooKeeper mode.",
            "kafka.server:type=broker-metadata-metrics#last-applied-record-offset";
        MESSAGES_IN = Counter "kafka_server_brokertopicmetrics_messagesin_total" ["topic"]
            "Records appended for producers.", "kafka.server:type=BrokerTopicMetrics,name=MessagesInPerSec";
        BYTES_IN = Counter "kafka_server_brokertopicmetrics_bytesin_total" ["topic"]
            "Bytes appended for producers.", "kafka.server:type=BrokerTopicMetrics,name=BytesInPerSec";
        BYTES_OUT = Counter "kafka_server_brokertopicmetrics_bytesout_total" ["topic"]
            "Bytes sent to consumers.", "kafka.server:type=BrokerTopicMetrics,name=BytesOutPerSec";
        PRODUCE_REQUESTS = Counter "kafka_server_brokertopicmetrics_totalproducerequests_total" ["topic"]
            "Produce requests, counted once for each partition in the request.",
            "kafka.server:type=BrokerTopicMetrics,name=TotalProduceRequestsPerSec";
        FAILED_PRODUCE_REQUESTS = Counter "kafka_server_brokertopicmetrics_failedproducerequests_total" ["topic"]
            "Failed produce requests. Excludes requests to the wrong broker, oversized or corrupt records, and disk errors.",
            "kafka.server:type=BrokerTopicMetrics,name=FailedProduceRequestsPerSec";
        FETCH_REQUESTS = Counter "kafka_server_brokertopicmetrics_totalfetchrequests_total" ["topic"]
            "Consumer and follower fetch requests, counted once per partition. In a fetch session, only changed partitions count.",
            "kafka.server:type=BrokerTopicMetrics,name=TotalFetchRequestsPerSec";
        FAILED_FETCH_REQUESTS = Counter "kafka_server_brokertopicmetrics_failedfetchrequests_total" ["topic"]
            "Failed fetch requests. Excludes requests to the wrong broker, out-of-range offsets and disk errors.",
            "kafka.server:type=BrokerTopicMetrics,name=FailedFetchRequestsPerSec";
        REPLICATION_BYTES_IN = Counter "kafka_server_brokertopicmetrics_replicationbytesin_total" []
            "Bytes appended to follower replicas on this broker.",
            "kafka.server:type=BrokerTopicMetrics,name=ReplicationBytesInPerSec";
        REPLICATION_BYTES_OUT = Counter "kafka_server_brokertopicmetrics_replicationbytesout_total" []
            "Bytes sent to followers.", "kafka.server:type=BrokerTopicMetrics,name=ReplicationBytesOutPerSec";
        REASSIGNMENT_BYTES_IN = Counter "kafka_server_brokertopicmetrics_reassignmentbytesin_total" []
            "Replication bytes received for replicas that a reassignment is adding to this broker.",
            "kafka.server:type=BrokerTopicMetrics,name=ReassignmentBytesInPerSec";
        REASSIGNMENT_BYTES_OUT = Counter "kafka_server_brokertopicmetrics_reassignmentbytesout_total" []
            "Replication bytes sent to replicas that a reassignment is adding.",
            "kafka.server:type=BrokerTopicMetrics,name=ReassignmentBytesOutPerSec";
        LEADER_THROTTLED = Gauge "kafka_server_leaderreplication_byte_rate" []
            "Bytes per second sent for replicas in leader.replication.throttled.replicas.",
            "kafka.server:type=LeaderReplication#byte-rate";
        FOLLOWER_THROTTLED = Gauge "kafka_server_followerreplication_byte_rate" []
            "Bytes per second fetched for replicas in follower.replication.throttled.replicas.",
            "kafka.server:type=FollowerReplication#byte-rate";
        LOG_DIRS_THROTTLED = Gauge "kafka_server_alterlogdirsreplication_byte_rate" []
            "Bytes per second copied between log directories.", "kafka.server:type=AlterLogDirsReplication#byte-rate";
        PRODUCED_BATCHES = Counter "kedge_server_produced_batches_total" []
            "Record batches appended for producers.", "";
        DUPLICATE_BATCHES = Counter "kedge_server_duplicate_batches_total" []
            "Batches from idempotent producers that were duplicates of stored batches.", "";
        FETCH_LOOKS = Counter "kedge_server_fetch_looks_total" []
            "Same as kafka_server_brokertopicmetrics_totalfetchrequests_total, summed over all topics.", "";
        FOLLOWER_LOOKS = Counter "kedge_server_follower_looks_total" []
            "Partitions that this broker's replica fetchers examined to build their fetch requests.", "";
    }

    "Brokers: replicas" {
        PARTITIONS = Gauge "kafka_server_replicamanager_partitioncount" []
            "Partitions with a replica on this broker.", "kafka.server:type=ReplicaManager,name=PartitionCount";
        LEADERS = Gauge "kafka_server_replicamanager_leadercount" []
            "Partitions that this broker leads.", "kafka.server:type=ReplicaManager,name=LeaderCount";
        UNDER_REPLICATED = Gauge "kafka_server_replicamanager_underreplicatedpartitions" []
            "Partitions led by this broker with a replica outside the ISR. Replicas that a reassignment is adding do not count.",
            "kafka.server:type=ReplicaManager,name=UnderReplicatedPartitions";
        UNDER_MIN_ISR = Gauge "kafka_server_replicamanager_underminisrpartitioncount" []
            "Partitions led by this broker whose ISR is smaller than min.insync.replicas.",
            "kafka.server:type=ReplicaManager,name=UnderMinIsrPartitionCount";
        AT_MIN_ISR = Gauge "kafka_server_replicamanager_atminisrpartitioncount" []
            "Partitions led by this broker whose ISR size equals min.insync.replicas.",
            "kafka.server:type=ReplicaManager,name=AtMinIsrPartitionCount";
        REASSIGNING = Gauge "kafka_server_replicamanager_reassigningpartitions" []
            "Partitions led by this broker that are being reassigned.",
            "kafka.server:type=ReplicaManager,name=ReassigningPartitions";
        OFFLINE_REPLICAS = Gauge "kafka_server_replicamanager_offlinereplicacount" []
            "Offline replicas on this broker.", "kafka.server:type=ReplicaManager,name=OfflineReplicaCount";
        ISR_SHRINKS = Counter "kafka_server_replicamanager_isrshrinks_total" []
            "Times that an ISR shrank.", "kafka.server:type=ReplicaManager,name=IsrShrinksPerSec";
        ISR_EXPANDS = Counter "kafka_server_replicamanager_isrexpands_total" []
            "Times that an ISR expanded.", "kafka.server:type=ReplicaManager,name=IsrExpandsPerSec";
        FAILED_ISR_UPDATES = Counter "kafka_server_replicamanager_failedisrupdates_total" []
            "ISR changes that the controller rejected.", "kafka.server:type=ReplicaManager,name=FailedIsrUpdatesPerSec";
        PARTITION_REPLICAS = Gauge "kafka_cluster_partition_replicascount" ["topic", "partition"]
            "Number of replicas, or 0 if this broker is not the leader.",
            "kafka.cluster:type=Partition,name=ReplicasCount";
        PARTITION_IN_SYNC = Gauge "kafka_cluster_partition_insyncreplicascount" ["topic", "partition"]
            "Number of in-sync replicas, or 0 if this broker is not the leader.",
            "kafka.cluster:type=Partition,name=InSyncReplicasCount";
        PARTITION_UNDER_REPLICATED = Gauge "kafka_cluster_partition_underreplicated" ["topic", "partition"]
            "1 if this broker is the leader and the partition is under-replicated.",
            "kafka.cluster:type=Partition,name=UnderReplicated";
        PARTITION_UNDER_MIN_ISR = Gauge "kafka_cluster_partition_underminisr" ["topic", "partition"]
            "1 if this broker is the leader and the ISR is smaller than min.insync.replicas.",
            "kafka.cluster:type=Partition,name=UnderMinIsr";
        PARTITION_AT_MIN_ISR = Gauge "kafka_cluster_partition_atminisr" ["topic", "partition"]
            "1 if this broker is the leader and the ISR size equals min.insync.replicas.",
            "kafka.cluster:type=Partition,name=AtMinIsr";
        PARTITION_STABLE_LAG = Gauge "kafka_cluster_partition_laststableoffsetlag" ["topic", "partition"]
            "Number of offsets that read_committed consumers cannot read yet because of open transactions.",
            "kafka.cluster:type=Partition,name=LastStableOffsetLag";
        LOG_SIZE = Gauge "kafka_log_log_size" ["topic", "partition"]
            "Size of the replica's log, in bytes.", "kafka.log:type=Log,name=Size";
        LOG_START_OFFSET = Gauge "kafka_log_log_logstartoffset" ["topic", "partition"]
            "First offset in the replica's log.", "kafka.log:type=Log,name=LogStartOffset";
        LOG_END_OFFSET = Gauge "kafka_log_log_logendoffset" ["topic", "partition"]
            "Offset of the next record to be appended to the replica's log.", "kafka.log:type=Log,name=LogEndOffset";
        FETCH_SESSIONS = Gauge "kafka_server_fetchsessioncache_numincrementalfetchsessions" []
            "Number of incremental fetch sessions.",
            "kafka.server:type=FetchSessionCache,name=NumIncrementalFetchSessions";
        FETCH_SESSION_PARTITIONS = Gauge "kafka_server_fetchsessioncache_numincrementalfetchpartitionscached" []
            "Partitions cached in incremental fetch sessions.",
            "kafka.server:type=FetchSessionCache,name=NumIncrementalFetchPartitionsCached";
        FETCH_SESSION_EVICTIONS = Counter "kafka_server_fetchsessioncache_incrementalfetchsessionevictions_total" []
            "Fetch sessions evicted from the cache.",
            "kafka.server:type=FetchSessionCache,name=IncrementalFetchSessionEvictionsPerSec";
        FAILED_REPLICA_FETCHES = Counter "kedge_server_replica_fetch_failures_total" []
            "Failed fetch requests of this broker's replica fetchers.", "";
        TRUNCATIONS = Counter "kedge_server_truncations_total" [] "Log truncations after a leader change.", "";
        TRUNCATIONS_BELOW_HIGH_WATERMARK = Counter "kedge_server_truncations_below_high_watermark_total" []
            "Truncations that moved committed records out of a replica's log.", "";
        WAITING_PARTITIONS = Gauge "kedge_server_partitions_waiting_for_broker" ["broker"]
            "Partitions that this broker does not serve until their logs are compared. With the label, those that wait for that broker.", "";
    }

    "Brokers: log directories and log cleaner" {
        OFFLINE_DIRECTORIES = Gauge "kafka_log_logmanager_offlinelogdirectorycount" []
            "Number of offline log directories.", "kafka.log:type=LogManager,name=OfflineLogDirectoryCount";
        DIRECTORY_OFFLINE = Gauge "kafka_log_logmanager_logdirectoryoffline" ["logDirectory"]
            "1 if the log directory is offline.", "kafka.log:type=LogManager,name=LogDirectoryOffline";
        DIRECTORY_STALLED = Gauge "kedge_log_directory_stalled" ["logDirectory"]
            "1 if the log directory does not respond, and is not offline yet.", "";
        DIRECTORY_USABLE = Gauge "kedge_log_directory_usable_bytes" ["logDirectory"]
            "Free space on the log directory's file system.", "";
        DIRECTORY_RESERVE = Gauge "kedge_log_directory_reserve_bytes" ["logDirectory"]
            "The free space below which the log directory rejects produced records.", "";
        SCRUBBED_BYTES = Counter "kedge_log_scrubbed_bytes_total" [] "Bytes of segments that scrubs have checked.", "";
        SCRUB_CORRECTIONS = Counter "kedge_log_corrected_indexes_total" []
            "Wrong indexes, and wrong leader epochs in batch headers, that scrubs have corrected.", "";
        DAMAGED_REPLICAS = Gauge "kedge_log_damaged_replicas" [] "Replicas with damaged records that are not repaired yet.", "";
        REPAIRED_SEGMENTS = Counter "kedge_log_repaired_segments_total" [] "Damaged segments that were repaired.", "";
        REMOVED_REPLICAS = Gauge "kedge_log_removed_replicas" []
            "Logs that a reassignment has removed, and that are kept until the leader has scrubbed its own.", "";
        MAX_DIRTY = Gauge "kafka_log_logcleanermanager_max_dirty_percent" []
            "Highest percentage (0 to 100) of uncleaned bytes in any compacted log.",
            "kafka.log:type=LogCleanerManager,name=max-dirty-percent";
        SINCE_LAST_RUN = Gauge "kafka_log_logcleanermanager_time_since_last_run_ms" []
            "Milliseconds since the log cleaner last looked for a log to clean.",
            "kafka.log:type=LogCleanerManager,name=time-since-last-run-ms";
        UNCLEANABLE = Gauge "kafka_log_logcleanermanager_uncleanable_partitions_count" ["logDirectory"]
            "Partitions that the log cleaner failed to clean. They are not compacted until they are repaired, or the broker restarts.",
            "kafka.log:type=LogCleanerManager,name=uncleanable-partitions-count";
    }

    "Brokers: consumer groups" {
        GROUPS = Gauge "kafka_coordinator_group_groupmetadatamanager_numgroups" []
            "Groups that this broker coordinates.", "kafka.coordinator.group:type=GroupMetadataManager,name=NumGroups";
        GROUPS_PREPARING = Gauge "kafka_coordinator_group_groupmetadatamanager_numgroupspreparingrebalance" []
            "Groups in the PreparingRebalance state: members are rejoining.",
            "kafka.coordinator.group:type=GroupMetadataManager,name=NumGroupsPreparingRebalance";
        GROUPS_COMPLETING = Gauge "kafka_coordinator_group_groupmetadatamanager_numgroupscompletingrebalance" []
            "Groups in the CompletingRebalance state: members are waiting for the leader's assignment.",
            "kafka.coordinator.group:type=GroupMetadataManager,name=NumGroupsCompletingRebalance";
        GROUPS_STABLE = Gauge "kafka_coordinator_group_groupmetadatamanager_numgroupsstable" []
            "Groups in the Stable state.", "kafka.coordinator.group:type=GroupMetadataManager,name=NumGroupsStable";
        GROUPS_DEAD = Gauge "kafka_coordinator_group_groupmetadatamanager_numgroupsdead" []
            "Groups in the Dead state: they are being deleted.",
            "kafka.coordinator.group:type=GroupMetadataManager,name=NumGroupsDead";
        GROUPS_EMPTY = Gauge "kafka_coordinator_group_groupmetadatamanager_numgroupsempty" []
            "Groups in the Empty state: they have no members.",
            "kafka.coordinator.group:type=GroupMetadataManager,name=NumGroupsEmpty";
    }

    "Controller" {
        ACTIVE_CONTROLLER = Gauge "kafka_controller_kafkacontroller_activecontrollercount" []
            "1 on the active controller, otherwise 0.",
            "kafka.controller:type=KafkaController,name=ActiveControllerCount";
        OFFLINE_PARTITIONS = Gauge "kafka_controller_kafkacontroller_offlinepartitionscount" []
            "Partitions without a leader.", "kafka.controller:type=KafkaController,name=OfflinePartitionsCount";
        PREFERRED_IMBALANCE = Gauge "kafka_controller_kafkacontroller_preferredreplicaimbalancecount" []
            "Partitions whose leader is not the preferred replica.",
            "kafka.controller:type=KafkaController,name=PreferredReplicaImbalanceCount";
        GLOBAL_TOPICS = Gauge "kafka_controller_kafkacontroller_globaltopiccount" []
            "Number of topics in the cluster.", "kafka.controller:type=KafkaController,name=GlobalTopicCount";
        GLOBAL_PARTITIONS = Gauge "kafka_controller_kafkacontroller_globalpartitioncount" []
            "Number of partitions in the cluster.", "kafka.controller:type=KafkaController,name=GlobalPartitionCount";
        ACTIVE_BROKERS = Gauge "kafka_controller_kafkacontroller_activebrokercount" []
            "Number of active (unfenced) brokers.", "kafka.controller:type=KafkaController,name=ActiveBrokerCount";
        FENCED_BROKERS = Gauge "kafka_controller_kafkacontroller_fencedbrokercount" []
            "Number of fenced brokers.", "kafka.controller:type=KafkaController,name=FencedBrokerCount";
        MIGRATING_BROKERS = Gauge "kafka_controller_kafkacontroller_migratingzkbrokercount" []
            "Registered brokers that are still in ZooKeeper mode.",
            "kafka.controller:type=KafkaController,name=MigratingZkBrokerCount";
        ZK_MIGRATION_STATE = Gauge "kafka_controller_kafkacontroller_zkmigrationstate" []
            "Kafka's migration state: 0 none, 1 migration, 2 pre-migration, 3 post-migration, 4 ZooKeeper.",
            "kafka.controller:type=KafkaController,name=ZkMigrationState";
        ZK_WRITE_BEHIND_LAG = Gauge "kafka_controller_kafkacontroller_zkwritebehindlag" []
            "Same as kedge_migration_mirror_lag.", "kafka.controller:type=KafkaController,name=ZkWriteBehindLag";
        UNCLEAN_ELECTIONS = Counter "kafka_controller_controllerstats_uncleanleaderelections_total" []
            "Unclean leader elections that this node performed.",
            "kafka.controller:type=ControllerStats,name=UncleanLeaderElectionsPerSec";
    }

    "KRaft quorum voters" {
        RAFT_STATE = Gauge "kafka_server_raftmetrics_current_state" ["current_state"]
            "Always 1. The label is leader, candidate, follower or unattached.",
            "kafka.server:type=raft-metrics#current-state";
        RAFT_LEADER = Gauge "kafka_server_raftmetrics_current_leader" []
            "ID of the quorum leader, or -1 if it is not known.", "kafka.server:type=raft-metrics#current-leader";
        RAFT_VOTE = Gauge "kafka_server_raftmetrics_current_vote" []
            "ID of the node that this node voted for in the current epoch, or -1 if it has not voted.",
            "kafka.server:type=raft-metrics#current-vote";
        RAFT_EPOCH = Gauge "kafka_server_raftmetrics_current_epoch" []
            "Current epoch of the quorum.", "kafka.server:type=raft-metrics#current-epoch";
        RAFT_HIGH_WATERMARK = Gauge "kafka_server_raftmetrics_high_watermark" []
            "High watermark of the metadata log, as known to this node.",
            "kafka.server:type=raft-metrics#high-watermark";
        RAFT_LOG_END = Gauge "kafka_server_raftmetrics_log_end_offset" []
            "End offset of this node's metadata log, which contains only committed records.",
            "kafka.server:type=raft-metrics#log-end-offset";
    }

    "Migration (on controllers)" {
        MOVE_STATE = Gauge "kedge_migration_state" ["state"] "Always 1. The label is the migration state.", "";
        MOVE_GENERATION = Gauge "kedge_migration_generation" [] "Number of the current migration attempt.", "";
        MOVE_BROKERS = Gauge "kedge_migration_brokers" [] "Brokers that take part in the migration.", "";
        MOVE_BROKERS_ON_LOG = Gauge "kedge_migration_brokers_on_log" []
            "Brokers that read their metadata from the metadata log.", "";
        FOREIGN_WRITES = Counter "kedge_migration_foreign_writes_total" []
            "External writes to ZooKeeper (writes not made by the quorum) detected since the quorum was formed.", "";
        FOREIGN_WRITES_NEW = Gauge "kedge_migration_foreign_writes_unacknowledged" []
            "External writes to ZooKeeper that no operator has acknowledged.", "";
        MOVE_FAULTS = Counter "kedge_migration_faults_total" ["side"]
            "Migration reads, writes and commits that failed on this controller and are retried. The side is zookeeper or quorum.", "";
        MIRROR_LAG = Gauge "kedge_migration_mirror_lag" []
            "Records in the metadata log that have not been written to ZooKeeper yet.", "";
        COPY_FROZEN = Gauge "kedge_migration_copy_frozen_seconds" []
            "Seconds for which metadata changes were paused during the last metadata copy.", "";
        MOVE_ACTIVE = Gauge "kedge_migration_active" []
            "1 on the active controller, otherwise 0. Use only the active controller's migration metrics.", "";
        GUARD_RAILS = Gauge "kedge_migration_guard_rails_enabled" [] "1 if the guard rails are on, otherwise 0.", "";
        ROLLBACK_POSSIBLE = Gauge "kedge_migration_rollback_possible" []
            "1 if a rollback would be accepted, otherwise 0. Absent if there is nothing to roll back.", "";
        VERIFY_TIME = Gauge "kedge_migration_last_verify_timestamp_seconds" []
            "When ZooKeeper was last compared with the quorum, in seconds since 1970.", "";
        VERIFY_DIFFERENT = Gauge "kedge_migration_last_verify_different" []
            "1 if the verdict of that comparison was different, otherwise 0.", "";
    }
    "Canary (on the active controller, while it runs)" {
        CANARY_PARTITIONS = Gauge "kedge_canary_partitions" [] "Partitions that the canary writes to.", "";
        CANARY_FAILING_PARTITIONS = Gauge "kedge_canary_failing_partitions" []
            "Partitions of the canary whose last request failed.", "";
        CANARY_ACKNOWLEDGED = Counter "kedge_canary_records_acknowledged_total" []
            "Canary records that a broker acknowledged, also under earlier active controllers.", "";
        CANARY_READ = Counter "kedge_canary_records_read_total" [] "Acknowledged canary records that were read back.", "";
        CANARY_LOST = Counter "kedge_canary_records_lost_total" []
            "Acknowledged canary records that were missing from the log later.", "";
        CANARY_DUPLICATED = Counter "kedge_canary_records_duplicated_total" []
            "Additional copies of acknowledged canary records in the log.", "";
        CANARY_GAP = Gauge "kedge_canary_longest_gap_seconds" []
            "Longest time without an acknowledgement on one partition, in the last minute. About 0.25 in a healthy cluster.", "";
        CANARY_LATENCY = Gauge "kedge_canary_produce_latency_seconds" ["quantile"]
            "Produce latency of the canary in the last minute, with retries. The quantiles are 0.5, 0.99 (both rounded up) and 1.", "";
    }
}

#[cfg(test)]
mod tests {
    use std::{env, fs};

    use super::*;

    fn all() -> impl Iterator<Item = &'static Family> {
        FAMILIES.iter().flat_map(|(_, families)| families.iter().copied())
    }

    /// What the rules of jmx_exporter's `kafka-kraft-3_0_0.yml` and of Strimzi's `kafka-metrics.yaml` make of a bean; of histograms the
    /// beginning.
    fn exported(bean: &str) -> String {
        let (domain, properties) = bean.split_once(":type=").unwrap();
        let (bean_type, name) = properties.split_once([',', '#']).unwrap();
        let name = name.trim_start_matches("name=");
        let name = match (name.strip_suffix("PerSec"), name.strip_suffix("Percent")) {
            (Some(counted), _) => format!("{counted}_total"),
            (_, Some(share)) => format!("{share}_percent"),
            _ => name.to_owned(),
        };
        let bean_type = if bean_type == "raft-metrics" { "raftmetrics" } else { bean_type };
        format!("{domain}_{bean_type}_{name}").replace(['-', '.'], "_").to_lowercase()
    }

    #[test]
    fn names_are_those_that_exporters_give_to_kafkas_beans() {
        for family in all().filter(|family| !family.bean.is_empty()) {
            let exported = exported(family.bean);
            let is_part = family.bean.contains("TimeMs") && family.name.starts_with(&format!("{exported}_"));
            assert!(family.name == exported || is_part, "{} is {exported} to the exporters", family.name);
        }
        for family in all().filter(|family| family.bean.is_empty()) {
            assert!(family.name.starts_with("kedge_") || family.name.starts_with("process_"), "{}", family.name);
        }
    }

    /// Names that Strimzi's boards `strimzi-kafka` and `strimzi-kraft` and its alert rules read, but for those of the JVM and of Kubernetes.
    #[test]
    fn strimzis_boards_find_what_they_read() {
        let read = "kafka_cluster_partition_{atminisr replicascount underminisr}
            kafka_controller_controllerstats_{uncleanleaderelections_total}
            kafka_controller_kafkacontroller_{activecontrollercount offlinepartitionscount}
            kafka_log_{log_size logmanager_offlinelogdirectorycount}
            kafka_network_socketserver_{networkprocessoravgidle_percent}
            kafka_server_brokertopicmetrics_{bytesin_total bytesout_total failedfetchrequests_total
                failedproducerequests_total messagesin_total totalfetchrequests_total totalproducerequests_total}
            kafka_server_{kafkarequesthandlerpool_requesthandleravgidle_percent socket_server_metrics_connection_count}
            kafka_server_kafkaserver_{linux_disk_read_bytes linux_disk_write_bytes}
            kafka_server_replicamanager_{leadercount partitioncount underminisrpartitioncount underreplicatedpartitions}
            kafka_server_raftmetrics_{current_epoch current_leader current_state current_vote high_watermark
                log_end_offset}
            process_{open_fds}";
        let groups = read.split_terminator('}').map(|group| group.trim().split_once('{').unwrap());
        for name in groups.flat_map(|(start, ends)| ends.split_whitespace().map(move |end| format!("{start}{end}"))) {
            assert!(all().any(|family| family.name == name), "{name}");
        }
    }

    fn tables() -> String {
        let mut text = String::new();
        for (who, families) in FAMILIES {
            text.push_str(&format!("\n## {who}\n\n| Metric | Description | Kafka MBean |\n|---|---|---|\n"));
            for Family { name, labels, help, bean, .. } in *families {
                let labels = if labels.is_empty() { String::new() } else { format!(" by {}", labels.join(", ")) };
                let bean = if bean.is_empty() { String::new() } else { format!("`{bean}`") };
                text.push_str(&format!("| `{name}`{labels} | {help} | {bean} |\n"));
            }
        }
        text
    }

    #[test]
    fn the_page_has_these_tables() {
        let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../../docs/metrics.md");
        let found = fs::read_to_string(page).unwrap();
        let mark = "<!-- Below: made from broker/server/src/metrics/families.rs -->\n";
        let (words, _) = found.split_once(mark).expect("a mark above the tables");
        let wanted = format!("{words}{mark}{}", tables());
        if env::var_os("KEDGE_WRITE_DOCS").is_some() {
            fs::write(page, &wanted).unwrap();
        }
        let found = fs::read_to_string(page).unwrap();
        assert!(
            found == wanted,
            "docs/metrics.md is stale: KEDGE_WRITE_DOCS=1 cargo test -p kedge-server --lib the_page_has_these_tables"
        );
    }
}
