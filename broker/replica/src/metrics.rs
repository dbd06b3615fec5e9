//! Counters and gauges of the replica layer, for `/metrics`.

use std::{
    collections::BTreeMap,
    sync::{
        Arc, Weak,
        atomic::{AtomicU64, Ordering},
    },
};

use kedge_metadata_state::{BrokerId, TopicIdPartition};
use kedge_metrics::Meter;
use kedge_protocol::ErrorCode;
use parking_lot::Mutex;

use super::partition::PartitionRead;

/// Kafka's `BrokerTopicMetrics`: of one topic, or of all of them. Requests are counted for each partition that they name.
#[derive(Debug, Default)]
pub struct TopicMetrics {
    /// Records appended for clients and coordinators.
    pub messages_in: Meter,
    /// Their bytes.
    pub bytes_in: Meter,
    /// Bytes handed to consumers.
    pub bytes_out: Meter,
    /// Appends asked for.
    pub produce_requests: Meter,
    /// Of these, refused for another reason than a client's stale view, a record too large, damage on the way, or the disk.
    pub failed_produce_requests: Meter,
    /// Reads asked for, of consumers and followers; in a fetch session those of partitions that moved.
    pub fetch_requests: Meter,
    /// Of these, failed for another reason than a reader's stale view or the disk.
    pub failed_fetch_requests: Meter,
    /// Bytes of batches that were larger than `max.message.bytes`.
    pub bytes_rejected: Meter,
    /// Records that were converted from an old message format.
    pub produce_conversions: Meter,
    /// Records that were converted to an old message format.
    pub fetch_conversions: Meter,
}

impl TopicMetrics {
    pub(super) fn appended(&self, result: Result<(u64, usize), ErrorCode>) {
        self.produce_requests.add(1);
        match result {
            Ok((records_count, size_bytes)) => {
                self.messages_in.add(records_count);
                self.bytes_in.add(size_bytes as u64);
            }
            Err(code) => self.failed_produce_requests.add(u64::from(!is_known_to_produce(code))),
        }
    }

    pub(super) fn read(&self, read: &Result<PartitionRead, ErrorCode>, is_follower: bool) {
        self.fetch_requests.add(1);
        match read {
            Ok(read) if !is_follower => self.bytes_out.add(read.size_bytes() as u64),
            Ok(_) => {}
            Err(code) => self.failed_fetch_requests.add(u64::from(!is_known_to_fetch(*code))),
        }
    }
}

/// Refusals that Kafka does not count as failures of the broker (`ReplicaManager.appendToLocalLog`).
fn is_known_to_produce(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
            | ErrorCode::NOT_LEADER_OR_FOLLOWER
            | ErrorCode::MESSAGE_TOO_LARGE
            | ErrorCode::RECORD_LIST_TOO_LARGE
            | ErrorCode::CORRUPT_MESSAGE
            | ErrorCode::KAFKA_STORAGE_ERROR
    )
}

/// The same for reads (`ReplicaManager.readFromLog`).
fn is_known_to_fetch(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
            | ErrorCode::UNKNOWN_TOPIC_ID
            | ErrorCode::INCONSISTENT_TOPIC_ID
            | ErrorCode::NOT_LEADER_OR_FOLLOWER
            | ErrorCode::UNKNOWN_LEADER_EPOCH
            | ErrorCode::FENCED_LEADER_EPOCH
            | ErrorCode::REPLICA_NOT_AVAILABLE
            | ErrorCode::OFFSET_OUT_OF_RANGE
            | ErrorCode::KAFKA_STORAGE_ERROR
    )
}

/// Counters since start. All are monotone.
#[derive(Debug, Default)]
pub struct ReplicaMetrics {
    /// Over all topics.
    pub all_topics: TopicMetrics,
    /// Each topic's, as long as a partition of it is here.
    topics: Mutex<BTreeMap<String, Weak<TopicMetrics>>>,
    /// Batches appended for clients and coordinators.
    pub produced_batches: AtomicU64,
    /// Batches of clients that were refused as corrupt.
    pub corrupt_batches: Meter,
    /// Batches of idempotent producers that were stored already.
    pub duplicate_batches: AtomicU64,
    /// Bytes handed to followers.
    pub follower_fetched_bytes: Meter,
    /// Partitions that this broker's fetchers looked at to make their requests.
    pub follower_looks: AtomicU64,
    /// Bytes appended as follower.
    pub replicated_bytes: Meter,
    /// Of the bytes handed to followers, those of replicas that a reassignment adds.
    pub reassignment_bytes_out: Meter,
    /// Of the bytes appended as follower, those of replicas that a reassignment adds here.
    pub reassignment_bytes_in: Meter,
    /// Committed ISR changes that added a replica.
    pub isr_expansions: Meter,
    /// Committed ISR changes that removed a replica.
    pub isr_shrinks: Meter,
    /// ISR proposals the controller refused.
    pub failed_isr_changes: Meter,
    /// Fetch requests of this broker's followers that failed as a whole.
    pub failed_replica_fetches: AtomicU64,
    /// Truncations after a leader change.
    pub truncations: AtomicU64,
    /// Truncations that removed records below the high watermark.
    pub truncations_below_high_watermark: AtomicU64,
    /// Bytes that scrubs have checked.
    pub scrubbed_bytes: AtomicU64,
    /// Indexes and leader epochs that scrubs have corrected.
    pub scrub_corrections: AtomicU64,
    /// Damaged segments that were replaced.
    pub repaired_segments: AtomicU64,
    /// Leaderships taken, one per leader epoch.
    pub became_leader: AtomicU64,
    /// Times a partition began to follow, one per leader epoch.
    pub became_follower: AtomicU64,
}

impl ReplicaMetrics {
    /// The counters of a topic. Held by its partitions.
    pub(super) fn topic(&self, name: &str) -> Arc<TopicMetrics> {
        let mut topics = self.topics.lock();
        let known = topics.get(name).and_then(Weak::upgrade);
        known.unwrap_or_else(|| {
            let counters = Arc::default();
            topics.insert(name.to_owned(), Arc::downgrade(&counters));
            counters
        })
    }

    /// Every topic that has a partition here.
    pub fn topics(&self) -> Vec<(String, Arc<TopicMetrics>)> {
        let mut topics = self.topics.lock();
        topics.retain(|_, counters| counters.strong_count() > 0);
        topics.iter().filter_map(|(name, counters)| Some((name.clone(), counters.upgrade()?))).collect()
    }

    pub(crate) fn add(counter: &AtomicU64, amount: u64) {
        counter.fetch_add(amount, Ordering::Relaxed);
    }
}

/// What the partitions hosted here look like now.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ReplicaGauges {
    /// Partitions with a replica here.
    pub partitions: usize,
    /// Of these, led here.
    pub led_partitions: usize,
    /// Led partitions whose ISR lacks a replica.
    pub under_replicated_partitions: usize,
    /// Led partitions whose ISR is below `min.insync.replicas`.
    pub under_min_isr_partitions: usize,
    /// Led partitions whose ISR is just `min.insync.replicas`.
    pub at_min_isr_partitions: usize,
    /// Led partitions that a reassignment moves.
    pub reassigning_partitions: usize,
    /// Partitions whose log could not be opened.
    pub offline_partitions: usize,
    /// Partitions whose log has known damage.
    pub damaged_partitions: usize,
    /// Logs that are kept after a reassignment.
    pub removed_partitions: usize,
    /// For each partition that waits for a comparison of logs, the brokers that it waits for.
    pub awaited_brokers: Vec<Vec<BrokerId>>,
    /// Incremental fetch sessions.
    pub fetch_sessions: usize,
    /// Partitions in them.
    pub fetch_session_partitions: usize,
    /// How many offsets the most lagging follower replica was behind its leader's high watermark at its last fetch.
    pub max_follower_lag: i64,
}

/// A replica here, as Kafka's gauges `kafka.cluster:type=Partition` and `kafka.log:type=Log` show it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PartitionGauges {
    /// Its topic.
    pub topic: String,
    /// Its number.
    pub partition_id: i32,
    /// None unless it is led here.
    pub isr: Option<IsrGauges>,
    /// Bytes on the disk.
    pub size_bytes: u64,
    /// The number of segments.
    pub segments_count: usize,
    /// The log's first offset.
    pub log_start_offset: i64,
    /// The offset that the next record gets.
    pub log_end_offset: i64,
    /// Offsets that open transactions keep from read_committed consumers.
    pub last_stable_offset_lag: i64,
}

/// What clients have sent to a partition that is led here, and read from it, since its replica is here.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PartitionTraffic {
    /// The partition.
    pub id: TopicIdPartition,
    /// Bytes appended for clients and coordinators.
    pub bytes_in: u64,
    /// Bytes handed to consumers.
    pub bytes_out: u64,
}

/// Bytes a second that count towards the replication throttles.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub struct ThrottledRates {
    /// Of listed replicas, sent to followers.
    pub leader: f64,
    /// Of listed replicas, fetched here.
    pub follower: f64,
    /// Copied between log directories.
    pub log_dirs: f64,
}

/// How many replicas a led partition has, and how many are in sync.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IsrGauges {
    /// Replicas that it is assigned to, without those that a reassignment adds.
    pub replicas: usize,
    /// In-sync replicas.
    pub in_sync: usize,
    /// `min.insync.replicas`, or all replicas if there are fewer.
    pub min_in_sync: usize,
    /// A reassignment is under way.
    pub is_reassigning: bool,
}

impl IsrGauges {
    /// The ISR lacks a replica.
    pub fn is_under_replicated(self) -> bool {
        self.in_sync < self.replicas
    }

    /// Too few for acks=all.
    pub fn is_under_min_isr(self) -> bool {
        self.in_sync < self.min_in_sync
    }

    /// One less would be too few.
    pub fn is_at_min_isr(self) -> bool {
        self.in_sync == self.min_in_sync
    }
}
