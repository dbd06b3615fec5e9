//! Every metric: its name, what it means, and which of Kafka's MBeans it stands for. `docs/metrics.md` has the same table.

use kedge_monitoring::{Family, Kind};

/// Each entry is `CONSTANT = Kind "name" [labels] "help", "MBean";`. See [`Family`].
macro_rules! families {
    ($($who:literal {
        $($constant:ident = $kind:ident $(($event:literal))? $name:literal [$($label:literal),*] $help:literal, $bean:literal;)*
    })*) => {
        $($(pub(crate) static $constant: Family =
            Family { name: $name, kind: Kind::$kind $(($event))?, labels: &[$($label),*], help: $help, bean: $bean };)*)*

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
            "Fraction of time (0 to 1) that the request handler threads are idle.", "";
        HANDLER_IDLE_TIME = TimeMeter("percent") "" []
            "Idle time of the request handler threads. Its rates are fractions (0 to 1).",
            "kafka.server:type=KafkaRequestHandlerPool,name=RequestHandlerAvgIdlePercent";
        DROPPED_MEASUREMENTS = Counter "kedge_metrics_dropped_measurements_total" ["table"]
            "Measurements of clients that have no series, because the table is full or their names are too long.", "";
    }

    "All nodes: connections" {
        CONNECTIONS = Gauge "kafka_server_socket_server_metrics_connection_count" ["listener"]
            "Number of open inbound connections.",
            "kafka.server:type=socket-server-metrics,listener=*,networkProcessor=0#connection-count";
        CONNECTIONS_BY_SOFTWARE = Gauge "kafka_server_socket_server_metrics_connections_software"
            ["clientSoftwareName", "clientSoftwareVersion", "listener"]
            "Number of open inbound connections of each client library.",
            "kafka.server:type=socket-server-metrics,clientSoftwareName=*,clientSoftwareVersion=*,listener=*,networkProcessor=0#connections";
        CONNECTIONS_CREATED = Counter "kafka_server_socket_server_metrics_connection_creation_total" ["listener"]
            "Connections accepted.",
            "kafka.server:type=socket-server-metrics,listener=*,networkProcessor=0#connection-creation-total";
        CONNECTION_CREATION_RATE = Gauge "kafka_server_socket_server_metrics_connection_creation_rate" ["listener"]
            "Connections accepted, per second.",
            "kafka.server:type=socket-server-metrics,listener=*,networkProcessor=0#connection-creation-rate";
        CONNECTIONS_CLOSED = Counter "kafka_server_socket_server_metrics_connection_close_total" ["listener"]
            "Connections closed.",
            "kafka.server:type=socket-server-metrics,listener=*,networkProcessor=0#connection-close-total";
        CONNECTION_CLOSE_RATE = Gauge "kafka_server_socket_server_metrics_connection_close_rate" ["listener"]
            "Connections closed, per second.",
            "kafka.server:type=socket-server-metrics,listener=*,networkProcessor=0#connection-close-rate";
        AUTHENTICATIONS = Counter "kafka_server_socket_server_metrics_successful_authentication_total" ["listener"]
            "Connections that became ready for requests.",
            "kafka.server:type=socket-server-metrics,listener=*,networkProcessor=0#successful-authentication-total";
        AUTHENTICATION_RATE = Gauge "kafka_server_socket_server_metrics_successful_authentication_rate" ["listener"]
            "Connections that became ready for requests, per second.",
            "kafka.server:type=socket-server-metrics,listener=*,networkProcessor=0#successful-authentication-rate";
        FAILED_AUTHENTICATIONS = Counter "kafka_server_socket_server_metrics_failed_authentication_total" ["listener"]
            "Connections that TLS or SASL rejected.",
            "kafka.server:type=socket-server-metrics,listener=*,networkProcessor=0#failed-authentication-total";
        FAILED_AUTHENTICATION_RATE = Gauge "kafka_server_socket_server_metrics_failed_authentication_rate" ["listener"]
            "Connections that TLS or SASL rejected, per second.",
            "kafka.server:type=socket-server-metrics,listener=*,networkProcessor=0#failed-authentication-rate";
        ACCEPTOR_BLOCKED = TimeMeter("blocked time") "" ["listener"]
            "Time in which the listener accepted nothing, because of max.connection.creation.rate or a lack of file descriptors.",
            "kafka.network:type=Acceptor,name=AcceptorBlockedPercent,listener=*";
        HANDSHAKES_FAILED = Counter "kedge_network_handshakes_failed_total" ["listener"]
            "Connections that closed before the TLS handshake completed.", "";
        CERTIFICATE_DAYS = Gauge "kedge_tls_certificate_expiry_days" ["listener"]
            "Days until the listener's certificate expires. Negative if it has expired.", "";
    }

    "All nodes: requests" {
        REQUESTS = Counter "kafka_network_requestmetrics_requests_total" ["request"] "Requests answered.", "";
        REQUESTS_BY_VERSION = Meter("requests") "" ["request", "version"]
            "Requests answered, by API version.",
            "kafka.network:type=RequestMetrics,name=RequestsPerSec,request=*,version=*";
        DEPRECATED_REQUESTS = Meter("requests") "kafka_network_requestmetrics_deprecatedrequests_total"
            ["request", "version", "clientSoftwareName", "clientSoftwareVersion"]
            "Requests in API versions that Apache Kafka 4 has removed.",
            "kafka.network:type=RequestMetrics,name=DeprecatedRequestsPerSec,request=*,version=*,clientSoftwareName=*,clientSoftwareVersion=*";
        ERRORS = Meter("requests") "kafka_network_requestmetrics_errors_total" ["request", "error"]
            "Error codes in responses, including NONE. A response can have one for each partition.",
            "kafka.network:type=RequestMetrics,name=ErrorsPerSec,request=*,error=*";
        TOTAL_TIME = Histogram "kafka_network_requestmetrics_totaltimems" ["request"]
            "Milliseconds from the last byte of a request until its response is sent.",
            "kafka.network:type=RequestMetrics,name=TotalTimeMs,request=*";
        REQUEST_QUEUE_TIME = Histogram "kafka_network_requestmetrics_requestqueuetimems" ["request"]
            "Milliseconds that a request waited for a thread, or for earlier requests of its connection.",
            "kafka.network:type=RequestMetrics,name=RequestQueueTimeMs,request=*";
        LOCAL_TIME = Histogram "kafka_network_requestmetrics_localtimems" ["request"]
            "Milliseconds that the node worked on a request, until it had to wait.",
            "kafka.network:type=RequestMetrics,name=LocalTimeMs,request=*";
        REMOTE_TIME = Histogram "kafka_network_requestmetrics_remotetimems" ["request"]
            "Milliseconds that a request waited, for example for replication or for new records.",
            "kafka.network:type=RequestMetrics,name=RemoteTimeMs,request=*";
        RESPONSE_QUEUE_TIME = Histogram "kafka_network_requestmetrics_responsequeuetimems" ["request"]
            "Milliseconds that a response waited for a thread, or for earlier responses of its connection.",
            "kafka.network:type=RequestMetrics,name=ResponseQueueTimeMs,request=*";
        RESPONSE_SEND_TIME = Histogram "kafka_network_requestmetrics_responsesendtimems" ["request"]
            "Milliseconds that it took to write a response to the socket.",
            "kafka.network:type=RequestMetrics,name=ResponseSendTimeMs,request=*";
        THROTTLE_TIME = Histogram "kafka_network_requestmetrics_throttletimems" ["request"]
            "Throttle time in the responses, in milliseconds.",
            "kafka.network:type=RequestMetrics,name=ThrottleTimeMs,request=*";
        REQUEST_BYTES = Histogram "kafka_network_requestmetrics_requestbytes" ["request"]
            "Size of the request bodies, in bytes.", "kafka.network:type=RequestMetrics,name=RequestBytes,request=*";
        REQUEST_QUEUE_SIZE = Gauge "kafka_network_requestchannel_requestqueuesize" []
            "Connections that wait for a thread, and requests that wait for earlier requests of their connection.",
            "kafka.network:type=RequestChannel,name=RequestQueueSize";
        RESPONSE_QUEUE_SIZE = Gauge "kafka_network_requestchannel_responsequeuesize" []
            "Responses that wait for earlier responses of their connection.",
            "kafka.network:type=RequestChannel,name=ResponseQueueSize";
        PROCESSOR_QUEUE_SIZE = Gauge "" []
            "Same as ResponseQueueSize without a processor.",
            "kafka.network:type=RequestChannel,name=ResponseQueueSize,processor=0";
        PURGATORY_SIZE = Gauge "kafka_server_delayedoperationpurgatory_purgatorysize" ["delayedOperation"]
            "Produce, Fetch or DeleteRecords requests that are waiting. Kafka counts each once per partition.",
            "kafka.server:type=DelayedOperationPurgatory,name=PurgatorySize,delayedOperation=*";
        DELAYED_OPERATIONS = Gauge "kafka_server_delayedoperationpurgatory_numdelayedoperations" ["delayedOperation"]
            "Produce, Fetch or DeleteRecords requests that are waiting.",
            "kafka.server:type=DelayedOperationPurgatory,name=NumDelayedOperations,delayedOperation=*";
        REQUESTS_CLOSED = Counter "kedge_network_requests_closed_total" ["request"]
            "Requests that caused the node to close the connection.", "";
        REQUESTS_NOT_SERVED = Counter "kedge_network_requests_not_served_total" []
            "Requests for an API or version that the listener does not support. The node closes the connection.", "";
        RESPONSE_BYTES = Counter "kedge_network_response_bytes_total" ["request"] "Response bytes sent.", "";
        SENDFILE_BYTES = Counter "kedge_network_sendfile_bytes_total" []
            "Response bytes (fetched records) sent from the page cache with sendfile.", "";
    }

    "Nodes that use ZooKeeper" {
        ZOOKEEPER_LATENCY = Histogram "kafka_server_zookeeperclientmetrics_zookeeperrequestlatencyms" []
            "Milliseconds that requests to ZooKeeper took.",
            "kafka.server:type=ZooKeeperClientMetrics,name=ZooKeeperRequestLatencyMs";
        ZOOKEEPER_CONNECTS = Meter("syncconnects") "kafka_server_sessionexpirelistener_zookeepersyncconnects_total" []
            "Connections to ZooKeeper that were established.",
            "kafka.server:type=SessionExpireListener,name=ZooKeeperSyncConnectsPerSec";
        ZOOKEEPER_DISCONNECTS = Meter("disconnects") "kafka_server_sessionexpirelistener_zookeeperdisconnects_total" []
            "Connections to ZooKeeper that were lost.",
            "kafka.server:type=SessionExpireListener,name=ZooKeeperDisconnectsPerSec";
        ZOOKEEPER_EXPIRATIONS = Meter("expires") "kafka_server_sessionexpirelistener_zookeeperexpires_total" []
            "ZooKeeper sessions that expired.", "kafka.server:type=SessionExpireListener,name=ZooKeeperExpiresPerSec";
        ZOOKEEPER_AUTH_FAILURES = Meter("authfailures") "kafka_server_sessionexpirelistener_zookeeperauthfailures_total" []
            "Connections to ZooKeeper whose SASL authentication failed.",
            "kafka.server:type=SessionExpireListener,name=ZooKeeperAuthFailuresPerSec";
    }

    "Brokers: state and topics" {
        BROKER_STATE = Gauge "kafka_server_kafkaserver_brokerstate" []
            "Broker state: 1 starting, 2 recovery, 3 running, 6 pending controlled shutdown, 7 shutting down.",
            "kafka.server:type=KafkaServer,name=BrokerState";
        CLUSTER_ID = Gauge "" [] "The cluster ID, as text.", "kafka.server:type=KafkaServer,name=ClusterId";
        LAST_APPLIED_OFFSET = Gauge "kafka_server_broker_metadata_metrics_last_applied_record_offset" []
            "Offset of the last record of the metadata log that the broker has applied, or -1 in ZooKeeper mode.",
            "kafka.server:type=broker-metadata-metrics#last-applied-record-offset";
        LAST_APPLIED_TIMESTAMP = Gauge "kafka_server_broker_metadata_metrics_last_applied_record_timestamp" []
            "Timestamp of the last committed metadata record that the broker has fetched.",
            "kafka.server:type=broker-metadata-metrics#last-applied-record-timestamp";
        LAST_APPLIED_LAG = Gauge "kafka_server_broker_metadata_metrics_last_applied_record_lag_ms" []
            "Age of the last committed metadata record that the broker has fetched, in milliseconds.",
            "kafka.server:type=broker-metadata-metrics#last-applied-record-lag-ms";
        METADATA_LOAD_ERRORS = Gauge "kafka_server_broker_metadata_metrics_metadata_load_error_count" []
            "Times that fetched metadata could not be read.",
            "kafka.server:type=broker-metadata-metrics#metadata-load-error-count";
        METADATA_APPLY_ERRORS = Gauge "kafka_server_broker_metadata_metrics_metadata_apply_error_count" []
            "Metadata records that the broker skipped, because it could not apply them.",
            "kafka.server:type=broker-metadata-metrics#metadata-apply-error-count";
        MESSAGES_IN = Meter("messages") "kafka_server_brokertopicmetrics_messagesin_total" ["topic"]
            "Records appended for producers.", "kafka.server:type=BrokerTopicMetrics,name=MessagesInPerSec,topic=*";
        BYTES_IN = Meter("bytes") "kafka_server_brokertopicmetrics_bytesin_total" ["topic"]
            "Bytes appended for producers.", "kafka.server:type=BrokerTopicMetrics,name=BytesInPerSec,topic=*";
        BYTES_OUT = Meter("bytes") "kafka_server_brokertopicmetrics_bytesout_total" ["topic"]
            "Bytes sent to consumers.", "kafka.server:type=BrokerTopicMetrics,name=BytesOutPerSec,topic=*";
        PRODUCE_REQUESTS = Meter("requests") "kafka_server_brokertopicmetrics_totalproducerequests_total" ["topic"]
            "Produce requests, counted once for each partition in the request.",
            "kafka.server:type=BrokerTopicMetrics,name=TotalProduceRequestsPerSec,topic=*";
        FAILED_PRODUCE_REQUESTS = Meter("requests") "kafka_server_brokertopicmetrics_failedproducerequests_total" ["topic"]
            "Failed produce requests. Excludes requests to the wrong broker, oversized or corrupt records, and disk errors.",
            "kafka.server:type=BrokerTopicMetrics,name=FailedProduceRequestsPerSec,topic=*";
        FETCH_REQUESTS = Meter("requests") "kafka_server_brokertopicmetrics_totalfetchrequests_total" ["topic"]
            "Consumer and follower fetch requests, counted once per partition. In a fetch session, only changed partitions count.",
            "kafka.server:type=BrokerTopicMetrics,name=TotalFetchRequestsPerSec,topic=*";
        FAILED_FETCH_REQUESTS = Meter("requests") "kafka_server_brokertopicmetrics_failedfetchrequests_total" ["topic"]
            "Failed fetch requests. Excludes requests to the wrong broker, out-of-range offsets and disk errors.",
            "kafka.server:type=BrokerTopicMetrics,name=FailedFetchRequestsPerSec,topic=*";
        BYTES_REJECTED = Meter("bytes") "kafka_server_brokertopicmetrics_bytesrejected_total" ["topic"]
            "Bytes of batches that were larger than max.message.bytes.",
            "kafka.server:type=BrokerTopicMetrics,name=BytesRejectedPerSec,topic=*";
        INVALID_CRC_RECORDS = Meter("requests") "kafka_server_brokertopicmetrics_invalidmessagecrcrecords_total" []
            "Produced batches that were rejected as corrupt.",
            "kafka.server:type=BrokerTopicMetrics,name=InvalidMessageCrcRecordsPerSec";
        PRODUCE_CONVERSIONS = Meter("requests") "kafka_server_brokertopicmetrics_producemessageconversions_total" ["topic"]
            "Records converted from the message formats of old producers.",
            "kafka.server:type=BrokerTopicMetrics,name=ProduceMessageConversionsPerSec,topic=*";
        FETCH_CONVERSIONS = Meter("requests") "kafka_server_brokertopicmetrics_fetchmessageconversions_total" ["topic"]
            "Records converted to the message formats of old consumers.",
            "kafka.server:type=BrokerTopicMetrics,name=FetchMessageConversionsPerSec,topic=*";
        REPLICATION_BYTES_IN = Meter("bytes") "kafka_server_brokertopicmetrics_replicationbytesin_total" []
            "Bytes appended to follower replicas on this broker.",
            "kafka.server:type=BrokerTopicMetrics,name=ReplicationBytesInPerSec";
        REPLICATION_BYTES_OUT = Meter("bytes") "kafka_server_brokertopicmetrics_replicationbytesout_total" []
            "Bytes sent to followers.", "kafka.server:type=BrokerTopicMetrics,name=ReplicationBytesOutPerSec";
        REASSIGNMENT_BYTES_IN = Meter("bytes") "kafka_server_brokertopicmetrics_reassignmentbytesin_total" []
            "Replication bytes received for replicas that a reassignment is adding to this broker.",
            "kafka.server:type=BrokerTopicMetrics,name=ReassignmentBytesInPerSec";
        REASSIGNMENT_BYTES_OUT = Meter("bytes") "kafka_server_brokertopicmetrics_reassignmentbytesout_total" []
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

    "Brokers: client quotas" {
        PRODUCE_BYTE_RATE = Gauge "kafka_server_produce_byte_rate" ["user", "client_id"]
            "Bytes per second of produce requests.", "kafka.server:type=Produce,user=*,client-id=*#byte-rate";
        PRODUCE_THROTTLE_TIME = Gauge "kafka_server_produce_throttle_time" ["user", "client_id"]
            "Average throttle time that the produce quota caused, in milliseconds.",
            "kafka.server:type=Produce,user=*,client-id=*#throttle-time";
        FETCH_BYTE_RATE = Gauge "kafka_server_fetch_byte_rate" ["user", "client_id"]
            "Bytes per second of fetched records.", "kafka.server:type=Fetch,user=*,client-id=*#byte-rate";
        FETCH_THROTTLE_TIME = Gauge "kafka_server_fetch_throttle_time" ["user", "client_id"]
            "Average throttle time that the fetch quota caused, in milliseconds.",
            "kafka.server:type=Fetch,user=*,client-id=*#throttle-time";
        REQUEST_TIME_RATE = Gauge "kafka_server_request_request_time" ["user", "client_id"]
            "Percentage of one thread's time that the client's requests used.",
            "kafka.server:type=Request,user=*,client-id=*#request-time";
        REQUEST_THROTTLE_TIME = Gauge "kafka_server_request_throttle_time" ["user", "client_id"]
            "Average throttle time that the request quota caused, in milliseconds.",
            "kafka.server:type=Request,user=*,client-id=*#throttle-time";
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
        LATE_TRANSACTIONS = Gauge "kafka_server_replicamanager_partitionswithlatetransactionscount" []
            "Partitions led by this broker whose oldest open transaction has had no write for transaction.max.timeout.ms plus 5 minutes.",
            "kafka.server:type=ReplicaManager,name=PartitionsWithLateTransactionsCount";
        OFFLINE_REPLICAS = Gauge "kafka_server_replicamanager_offlinereplicacount" []
            "Offline replicas on this broker.", "kafka.server:type=ReplicaManager,name=OfflineReplicaCount";
        ISR_SHRINKS = Meter("shrinks") "kafka_server_replicamanager_isrshrinks_total" []
            "Times that an ISR shrank.", "kafka.server:type=ReplicaManager,name=IsrShrinksPerSec";
        ISR_EXPANDS = Meter("expands") "kafka_server_replicamanager_isrexpands_total" []
            "Times that an ISR expanded.", "kafka.server:type=ReplicaManager,name=IsrExpandsPerSec";
        FAILED_ISR_UPDATES = Meter("failedUpdates") "kafka_server_replicamanager_failedisrupdates_total" []
            "ISR changes that the controller rejected.", "kafka.server:type=ReplicaManager,name=FailedIsrUpdatesPerSec";
        MAX_LAG = Gauge "kafka_server_replicafetchermanager_maxlag" ["clientId"]
            "Most offsets by which a follower replica was behind its leader's high watermark at its last fetch.",
            "kafka.server:type=ReplicaFetcherManager,name=MaxLag,clientId=*";
        MIN_FETCH_RATE = Gauge "kafka_server_replicafetchermanager_minfetchrate" ["clientId"]
            "Fetch requests per second of the slowest replica fetcher, or 0 if there is none.",
            "kafka.server:type=ReplicaFetcherManager,name=MinFetchRate,clientId=*";
        PARTITION_REPLICAS = Gauge "kafka_cluster_partition_replicascount" ["topic", "partition"]
            "Number of replicas, or 0 if this broker is not the leader.",
            "kafka.cluster:type=Partition,name=ReplicasCount,topic=*,partition=*";
        PARTITION_IN_SYNC = Gauge "kafka_cluster_partition_insyncreplicascount" ["topic", "partition"]
            "Number of in-sync replicas, or 0 if this broker is not the leader.",
            "kafka.cluster:type=Partition,name=InSyncReplicasCount,topic=*,partition=*";
        PARTITION_UNDER_REPLICATED = Gauge "kafka_cluster_partition_underreplicated" ["topic", "partition"]
            "1 if this broker is the leader and the partition is under-replicated.",
            "kafka.cluster:type=Partition,name=UnderReplicated,topic=*,partition=*";
        PARTITION_UNDER_MIN_ISR = Gauge "kafka_cluster_partition_underminisr" ["topic", "partition"]
            "1 if this broker is the leader and the ISR is smaller than min.insync.replicas.",
            "kafka.cluster:type=Partition,name=UnderMinIsr,topic=*,partition=*";
        PARTITION_AT_MIN_ISR = Gauge "kafka_cluster_partition_atminisr" ["topic", "partition"]
            "1 if this broker is the leader and the ISR size equals min.insync.replicas.",
            "kafka.cluster:type=Partition,name=AtMinIsr,topic=*,partition=*";
        PARTITION_STABLE_LAG = Gauge "kafka_cluster_partition_laststableoffsetlag" ["topic", "partition"]
            "Number of offsets that read_committed consumers cannot read yet because of open transactions.",
            "kafka.cluster:type=Partition,name=LastStableOffsetLag,topic=*,partition=*";
        LOG_SIZE = Gauge "kafka_log_log_size" ["topic", "partition"]
            "Size of the replica's log, in bytes.", "kafka.log:type=Log,name=Size,topic=*,partition=*";
        LOG_START_OFFSET = Gauge "kafka_log_log_logstartoffset" ["topic", "partition"]
            "First offset in the replica's log.", "kafka.log:type=Log,name=LogStartOffset,topic=*,partition=*";
        LOG_END_OFFSET = Gauge "kafka_log_log_logendoffset" ["topic", "partition"]
            "Offset of the next record to be appended to the replica's log.",
            "kafka.log:type=Log,name=LogEndOffset,topic=*,partition=*";
        LOG_SEGMENTS = Gauge "" ["topic", "partition"]
            "Number of segments in the replica's log.", "kafka.log:type=Log,name=NumLogSegments,topic=*,partition=*";
        FETCH_SESSIONS = Gauge "kafka_server_fetchsessioncache_numincrementalfetchsessions" []
            "Number of incremental fetch sessions.",
            "kafka.server:type=FetchSessionCache,name=NumIncrementalFetchSessions";
        FETCH_SESSION_PARTITIONS = Gauge "kafka_server_fetchsessioncache_numincrementalfetchpartitionscached" []
            "Partitions cached in incremental fetch sessions.",
            "kafka.server:type=FetchSessionCache,name=NumIncrementalFetchPartitionsCached";
        FETCH_SESSION_EVICTIONS = Meter("evictions") "kafka_server_fetchsessioncache_incrementalfetchsessionevictions_total" []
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
            "1 if the log directory is offline.", "kafka.log:type=LogManager,name=LogDirectoryOffline,logDirectory=*";
        CORDONED_DIRECTORIES = Gauge "kafka_log_logmanager_cordonedlogdirectorycount" []
            "Number of cordoned log directories.", "kafka.log:type=LogManager,name=CordonedLogDirectoryCount";
        DIRECTORY_CORDONED = Gauge "kafka_log_logmanager_logdirectorycordoned" ["logDirectory"]
            "1 if the log directory is cordoned.", "kafka.log:type=LogManager,name=LogDirectoryCordoned,logDirectory=*";
        DIRECTORY_STALLED = Gauge "kedge_log_directory_stalled" ["logDirectory"]
            "1 if the log directory does not respond, and is not offline yet.", "";
        DIRECTORY_USABLE = Gauge "kedge_log_directory_usable_bytes" ["logDirectory"]
            "Free space on the log directory's file system.", "";
        DIRECTORY_RESERVE = Gauge "kedge_log_directory_reserve_bytes" ["logDirectory"]
            "The free space below which the log directory rejects produced records.", "";
        LOG_FLUSHES = Timer "kafka_log_logflushstats_logflushrateandtimems" []
            "Milliseconds that it took to sync the records of a log to disk.",
            "kafka.log:type=LogFlushStats,name=LogFlushRateAndTimeMs";
        SCRUBBED_BYTES = Counter "kedge_log_scrubbed_bytes_total" [] "Bytes of segments that scrubs have checked.", "";
        SCRUB_CORRECTIONS = Counter "kedge_log_corrected_indexes_total" []
            "Wrong indexes, and wrong leader epochs in batch headers, that scrubs have corrected.", "";
        DAMAGED_REPLICAS = Gauge "kedge_log_damaged_replicas" []
            "Replicas with damaged records that are not repaired yet.", "";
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
            "kafka.log:type=LogCleanerManager,name=uncleanable-partitions-count,logDirectory=*";
    }

    "Brokers: share groups" {
        SHARE_ACKNOWLEDGEMENTS = Meter("records") "kafka_server_sharegroupmetrics_recordacknowledgements_total" ["ackType"]
            "Records that members have acknowledged: Accept, Release, Reject or Renew.",
            "kafka.server:type=ShareGroupMetrics,name=RecordAcknowledgementsPerSec,ackType=*";
        SHARE_EXPIRED_LOCKS = Counter "kedge_share_expired_locks_total" []
            "Records that were not acknowledged before their lock expired.", "";
        SHARE_DEAD_LETTERS = Counter "kedge_share_dead_letters_total" [] "Records written to dead-letter queues.", "";
        SHARE_DROPPED_DEAD_LETTERS = Counter "kedge_share_dropped_dead_letters_total" []
            "Records that were archived although their dead-letter queue did not get them.", "";
        SHARE_SESSIONS = Gauge "kafka_server_sharesessioncache_sharesessionscount" []
            "Open share sessions.", "kafka.server:type=ShareSessionCache,name=ShareSessionsCount";
        SHARE_SESSION_PARTITIONS = Gauge "kafka_server_sharesessioncache_sharepartitionscount" []
            "Partitions in all share sessions.", "kafka.server:type=ShareSessionCache,name=SharePartitionsCount";
    }

    "Brokers: consumer groups and transactions" {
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
        GROUP_LOAD_TIME_AVG = Gauge "kafka_server_group_coordinator_metrics_partition_load_time_avg" []
            "Average time that the group coordinator took to load a partition, in milliseconds.",
            "kafka.server:type=group-coordinator-metrics#partition-load-time-avg";
        GROUP_LOAD_TIME_MAX = Gauge "kafka_server_group_coordinator_metrics_partition_load_time_max" []
            "Longest time that the group coordinator took to load a partition, in milliseconds.",
            "kafka.server:type=group-coordinator-metrics#partition-load-time-max";
        TRANSACTION_LOAD_TIME_AVG = Gauge "kafka_server_transaction_coordinator_metrics_partition_load_time_avg" []
            "Average time that the transaction coordinator took to load a partition, in milliseconds.",
            "kafka.server:type=transaction-coordinator-metrics#partition-load-time-avg";
        TRANSACTION_LOAD_TIME_MAX = Gauge "kafka_server_transaction_coordinator_metrics_partition_load_time_max" []
            "Longest time that the transaction coordinator took to load a partition, in milliseconds.",
            "kafka.server:type=transaction-coordinator-metrics#partition-load-time-max";
    }

    "Controller" {
        ACTIVE_CONTROLLER = Gauge "kafka_controller_kafkacontroller_activecontrollercount" []
            "1 on the active controller, otherwise 0.",
            "kafka.controller:type=KafkaController,name=ActiveControllerCount";
        OFFLINE_PARTITIONS = Gauge "kafka_controller_kafkacontroller_offlinepartitionscount" []
            "Partitions without a leader. The active controller adds those that wait for a comparison of logs, and an elected broker those that wait for the repair of its log.",
            "kafka.controller:type=KafkaController,name=OfflinePartitionsCount";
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
        UNCLEAN_ELECTIONS = Meter("elections") "kafka_controller_controllerstats_uncleanleaderelections_total" []
            "Unclean leader elections that this node performed.",
            "kafka.controller:type=ControllerStats,name=UncleanLeaderElectionsPerSec";
        LEADER_ELECTIONS = Timer "kafka_controller_controllerstats_leaderelectionrateandtimems" []
            "Milliseconds that it took to decide and commit the changes after a broker came or went.",
            "kafka.controller:type=ControllerStats,name=LeaderElectionRateAndTimeMs";
        EVENT_QUEUE_SIZE = Gauge "kafka_controller_controllereventmanager_eventqueuesize" []
            "Requests that wait for the controller.",
            "kafka.controller:type=ControllerEventManager,name=EventQueueSize";
        EVENT_QUEUE_TIME = Histogram "kafka_controller_controllereventmanager_eventqueuetimems" []
            "Milliseconds that events waited for the controller.",
            "kafka.controller:type=ControllerEventManager,name=EventQueueTimeMs";
        EVENT_PROCESSING_TIME = Histogram "kafka_controller_controllereventmanager_eventqueueprocessingtimems" []
            "Milliseconds that the controller took to decide on an event, without the commit.",
            "kafka.controller:type=ControllerEventManager,name=EventQueueProcessingTimeMs";
    }

    "KRaft voters and observers" {
        RAFT_STATE = Gauge "kafka_server_raftmetrics_current_state" ["current_state"]
            "Always 1. The label is leader, candidate, follower, unattached or observer.", "";
        RAFT_STATE_TEXT = Gauge "" []
            "The node's state in the quorum, as text.", "kafka.server:type=raft-metrics#current-state";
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
        RAFT_APPEND_RATE = Gauge "kafka_server_raftmetrics_append_records_rate" []
            "Metadata records per second that this node committed as the leader.",
            "kafka.server:type=raft-metrics#append-records-rate";
        RAFT_FETCH_RATE = Gauge "kafka_server_raftmetrics_fetch_records_rate" []
            "Committed metadata records per second that this node received from the leader.",
            "kafka.server:type=raft-metrics#fetch-records-rate";
        RAFT_REQUESTS = Counter "kafka_server_raftchannelmetrics_request_total" []
            "Raft requests sent.", "kafka.server:type=raft-channel-metrics#request-total";
        RAFT_REQUEST_RATE = Gauge "kafka_server_raftchannelmetrics_request_rate" []
            "Raft requests sent, per second.", "kafka.server:type=raft-channel-metrics#request-rate";
        RAFT_RESPONSES = Counter "kafka_server_raftchannelmetrics_response_total" []
            "Raft responses received.", "kafka.server:type=raft-channel-metrics#response-total";
        RAFT_RESPONSE_RATE = Gauge "kafka_server_raftchannelmetrics_response_rate" []
            "Raft responses received, per second.", "kafka.server:type=raft-channel-metrics#response-rate";
        RAFT_BYTES_OUT = Counter "kafka_server_raftchannelmetrics_outgoing_byte_total" []
            "Bytes of Raft requests sent.", "kafka.server:type=raft-channel-metrics#outgoing-byte-total";
        RAFT_BYTES_OUT_RATE = Gauge "kafka_server_raftchannelmetrics_outgoing_byte_rate" []
            "Bytes of Raft requests sent, per second.", "kafka.server:type=raft-channel-metrics#outgoing-byte-rate";
        RAFT_BYTES_IN = Counter "kafka_server_raftchannelmetrics_incoming_byte_total" []
            "Bytes of Raft responses received.", "kafka.server:type=raft-channel-metrics#incoming-byte-total";
        RAFT_BYTES_IN_RATE = Gauge "kafka_server_raftchannelmetrics_incoming_byte_rate" []
            "Bytes of Raft responses received, per second.",
            "kafka.server:type=raft-channel-metrics#incoming-byte-rate";
    }

    "KRaft voters" {
        COMMIT_LATENCY_AVG = Gauge "kafka_server_raftmetrics_commit_latency_avg" []
            "Average time of this voter's commits, in milliseconds.",
            "kafka.server:type=raft-metrics#commit-latency-avg";
        COMMIT_LATENCY_MAX = Gauge "kafka_server_raftmetrics_commit_latency_max" []
            "Longest time of this voter's commits, in milliseconds.",
            "kafka.server:type=raft-metrics#commit-latency-max";
        ELECTION_LATENCY_AVG = Gauge "kafka_server_raftmetrics_election_latency_avg" []
            "Average time from becoming a candidate until a leader was known, in milliseconds.",
            "kafka.server:type=raft-metrics#election-latency-avg";
        ELECTION_LATENCY_MAX = Gauge "kafka_server_raftmetrics_election_latency_max" []
            "Longest time from becoming a candidate until a leader was known, in milliseconds.",
            "kafka.server:type=raft-metrics#election-latency-max";
        CONTROLLER_APPLIED_OFFSET = Gauge "kafka_controller_kafkacontroller_lastappliedrecordoffset" []
            "Offset of the last metadata record that this voter has applied.",
            "kafka.controller:type=KafkaController,name=LastAppliedRecordOffset";
        CONTROLLER_COMMITTED_OFFSET = Gauge "kafka_controller_kafkacontroller_lastcommittedrecordoffset" []
            "Offset of the last committed metadata record on this voter.",
            "kafka.controller:type=KafkaController,name=LastCommittedRecordOffset";
        CONTROLLER_APPLIED_TIMESTAMP = Gauge "kafka_controller_kafkacontroller_lastappliedrecordtimestamp" []
            "Timestamp of the last metadata record that this voter has applied.",
            "kafka.controller:type=KafkaController,name=LastAppliedRecordTimestamp";
        CONTROLLER_APPLIED_LAG = Gauge "kafka_controller_kafkacontroller_lastappliedrecordlagms" []
            "Age of the last metadata record that this voter has applied, in milliseconds.",
            "kafka.controller:type=KafkaController,name=LastAppliedRecordLagMs";
        METADATA_ERRORS = Gauge "kafka_controller_kafkacontroller_metadataerrorcount" []
            "Times that this voter found its metadata log damaged, plus the metadata errors of the node's broker.",
            "kafka.controller:type=KafkaController,name=MetadataErrorCount";
        DAMAGED_METADATA_FILES = Gauge "kedge_controller_damaged_files" []
            "Metadata files of this controller that its last scrub could neither read nor repair.", "";
        REPAIRED_METADATA_FILES = Counter "kedge_controller_repaired_files_total" []
            "Damaged metadata files that this controller's scrubs have replaced.", "";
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
        CANARY_READ = Counter "kedge_canary_records_read_total" []
            "Acknowledged canary records that were read back.", "";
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
mod tests;
