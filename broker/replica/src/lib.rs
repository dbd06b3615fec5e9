//! Manages the partition replicas on this broker: appends, reads, replication and leadership changes.
//!
//! Begin with [`ReplicaManager`], which owns all replicas. Request handlers, coordinators and the metadata publisher
//! call it.
//!
//! - `partition`: one replica, and the lock that serializes changes to it.
//! - `leader`: the leader's state, without I/O: follower progress, the high watermark and proposed ISR changes.
//! - `isr`: sends proposed ISR changes to the controller.
//! - `log_comparison`: asks the controller whether a replica that may have lost records may lead.
//! - `fetchers`, `fetcher`: replicate from leaders.
//! - `roles`: makes replicas leaders or followers when the metadata changes.
//! - `throttle`, `pace`: limit the replication rate, by configured throttles and automatically.
//! - `cleaner`: the log compaction threads.
//! - `scrub`: finds damage in the logs, and repairs it from other replicas. `scrubber` is the state that its tasks share.
//! - `giving_way`: has another leader elected for a partition that this broker cannot serve.
//! - `watchdog`: keeps a log directory that hangs from stopping the others.
//! - `last_replica`: syncs a partition to disk when only one in-sync replica is left.
//! - `produce`, `fetch`: handle a request that covers many partitions, including its waiting.
//! - `retries`: keeps a producer's later batches behind one that it has to retry.
//! - `relay`: forwards produced records to a partition's leader on another broker.
//! - `transactions`: the partition operations that transactions need.
//! - `delete_records`: advances the log start offset on all replicas.
//! - `condition`: the replicas that need attention, for `kedge status`.
//! - [`api`]: handlers for requests to a leader.
//! - [`link`]: this broker's requests to the controller.
//!
//! # Safety arguments
//!
//! The controller's half of the elections is in `metadata/controller/src/election.rs`. Each of these modules begins
//! with its own argument:
//!
//! - `leader`: why every member of the ISR has every committed record. `isr` sends its proposals.
//! - `partition`: why nothing is appended or acknowledged in a leader epoch that has ended.
//! - `partition::following`, `fetcher::alignment`: why a follower's truncation removes no committed record.
//! - `partition::candidate`: why a replica that has lost records does not pass the loss on. `last_replica` covers the
//!   cases that this leaves.
//! - `roles`: when a log may be deleted, or replaced with an empty one.
//! - `scrub`: why a repair restores the same records, and who may give records up.
//! - `retries`: why an idempotent producer's batch cannot overtake one that was rejected.
//!
//! **To handle a new kind of disk damage**, begin with `broker/log/src/damage.rs`. It describes the whole path through
//! both crates: detection, classification, reporting, repair and tests.
//!
//! # Cost and metadata sources
//!
//! The cost of replication depends on the number of partitions that changed, not on the number of replicated partitions. On the leader, a
//! `fetch_session` registers with its partitions and examines those that changed. On the follower, a fetcher lists only the partitions
//! whose log changed (`followed`). Both also visit a few idle partitions in rotation (`sweep`). For the other idle partitions, the time of
//! the session's last request says when the follower was last caught up (`idle_mark`). The periodic ISR check skips the replicas that have
//! not changed since it found them idle (`partition::idleness`). A metadata update wakes no waiter of a partition that it leaves unchanged.
//!
//! This crate does not depend on ZooKeeper or Raft. It receives metadata as images and reaches the controller through a
//! [`link::ControllerLink`]. Switching the metadata source does not change any leader epoch, and an update with the
//! same leader epoch changes only the ISR and the partition epoch. A migration therefore does not interrupt clients or
//! replication.

pub mod api;
mod background;
mod byte_rate;
mod cells;
mod cleaner;
mod condition;
mod config;
mod context;
mod delete_records;
mod directories;
mod dynamic_configs;
mod fetch;
mod fetch_session;
mod fetcher;
mod fetchers;
mod followed;
mod follower_session;
mod giving_way;
mod idle_mark;
mod isr;
mod last_replica;
mod leader;
mod led_log;
pub mod link;
mod log_comparison;
mod log_dirs;
mod metrics;
mod oldest_peer_version;
mod pace;
mod partition;
mod pauses;
mod pipelining;
mod produce;
mod protocol;
mod relay;
mod retries;
mod roles;
mod scrub;
mod scrubber;
mod self_restart;
mod sweep;
mod throttle;
mod tiered;
mod transactions;
mod waiters;
mod watchdog;

use std::{
    collections::BTreeMap,
    sync::{Arc, OnceLock, atomic::AtomicBool},
    time::Duration,
};

use bytes::Bytes;
use kedge_config::KafkaConfig;
use kedge_log::{LastRegistration, LogManager, SliceCheck};
use kedge_metadata_state::{Image, TopicIdPartition};
use kedge_metrics::Meter;
use kedge_net::{clock::SharedClock, connector::SharedConnector, pool::ConnectionPool, random::random_seed};
use kedge_protocol::{ErrorCode, Uuid, batch::BatchIter};
use parking_lot::{Mutex, MutexGuard, RwLock};
use tokio::{sync::watch, task::JoinHandle};

pub use cells::{ImageCell, LinkCell, Linked, Published, SourceStamp};
pub use cleaner::CleanerConfig;
pub use condition::{DamagedReplica, ReplicaCondition};
pub use config::{ReplicaConfig, ScrubConfig};
pub use dynamic_configs::{broker_config, unapplied_configs};
pub use kedge_log::{Guard, ProducerEntry};
pub use led_log::{LedLog, LogWatch, ReadBatches};
pub use metrics::{
    IsrGauges, PartitionGauges, PartitionTraffic, ReplicaGauges, ReplicaMetrics, ThrottledRates, TopicMetrics,
};
pub use pipelining::Pipelining;
pub use produce::{Appended, Appends, ProduceFailure};
pub use relay::RELAY_CLIENT_ID;
pub use self_restart::{forbid_restart, restart_process};
pub use throttle::QuotaWindows;

pub(crate) use fetch::{FetchParams, FetchTarget, FetchWait, FullWait, TargetRead};
pub use partition::{AppendFailure, Partition};
pub(crate) use partition::{PartitionFetch, PartitionRead, Reader, Source};
pub(crate) use waiters::Waiter;
#[cfg(test)]
pub(crate) use waiters::Waiters;

use self::{context::ReplicaContext, fetch_session::FetchSessions, fetchers::Fetchers, log_dirs::DirectoryMoves};

/// How many times within `replica.lag.time.max.ms` a fetch session looks at an idle partition whose follower is not in sync.
const LOOKS_PER_LAG: i64 = 10;

/// Who appends through [`ReplicaManager::append`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppendOrigin {
    /// A client's Produce.
    Client,
    /// A coordinator of this broker: internal topics, no producer sequences.
    Coordinator,
}

impl From<AppendOrigin> for kedge_log::AppendOrigin {
    fn from(origin: AppendOrigin) -> kedge_log::AppendOrigin {
        match origin {
            AppendOrigin::Client => kedge_log::AppendOrigin::Client,
            AppendOrigin::Coordinator => kedge_log::AppendOrigin::Coordinator,
        }
    }
}

/// A partition that metadata gives to this broker.
#[derive(Clone)]
enum Hosted {
    Online(Arc<Partition>),
    /// Its log cannot be used, for this reason.
    Offline(ErrorCode),
}

/// Sorted, like the image: the simulator replays what depends on the order, and work on many replicas finds the next one in the
/// CPU's caches.
type HostedPartitions = Arc<RwLock<BTreeMap<TopicIdPartition, Hosted>>>;

/// All replicas of a broker.
pub struct ReplicaManager {
    config: ReplicaConfig,
    context: Arc<ReplicaContext>,
    logs: Arc<LogManager>,
    hosted: HostedPartitions,
    fetchers: Arc<Fetchers>,
    relay: relay::Relay,
    rejected_batches: RwLock<retries::RejectedBatches>,
    directory_moves: Arc<DirectoryMoves>,
    /// Incremental fetch sessions of consumers and followers.
    fetch_sessions: Mutex<FetchSessions>,
    /// Wakes the task that sends the heartbeats.
    cordon_changed: tokio::sync::Notify,
    /// The first image decides which logs are strays.
    has_image: AtomicBool,
    /// The metadata has assigned partitions to this broker before. From then on, a partition that arrives with epochs
    /// of 0 is a new one.
    has_hosted: AtomicBool,
    /// Set by [`ReplicaManager::check_for_older_disks`].
    previous_registration: OnceLock<Option<LastRegistration>>,
    /// A log directory that has hung works again.
    disk_returned: watch::Sender<bool>,
    /// Held while a metadata change is applied to the replicas.
    roles: Mutex<()>,
    /// No log directory is left.
    storage_lost: watch::Sender<bool>,
    /// The shutdown has begun to end the tasks and to close the logs.
    is_closing: AtomicBool,
    tasks: Mutex<Vec<JoinHandle<()>>>,
    /// The tasks that visit every log directory in turn, and can get stuck in one. It is empty before the start and
    /// after the stop.
    disk_tasks: Mutex<Vec<JoinHandle<()>>>,
}

impl std::fmt::Debug for ReplicaManager {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ReplicaManager")
            .field("broker_id", &self.config.broker_id)
            .field("gauges", &self.gauges())
            .finish()
    }
}

impl ReplicaManager {
    /// A manager over opened logs. It leads and follows nothing until the first image is applied, and fetches nothing before
    /// [`ReplicaManager::start_background`].
    pub fn new(
        config: Arc<KafkaConfig>,
        logs: Arc<LogManager>,
        image: Arc<ImageCell>,
        link: Arc<LinkCell>,
        connector: SharedConnector,
        clock: SharedClock,
    ) -> Arc<ReplicaManager> {
        let config = ReplicaConfig::from_kafka(&config);
        Arc::new(ReplicaManager::with_config(config, logs, image.load().image, link, connector, clock))
    }

    /// The same, with settings of its own. `image` is what is known before the first metadata: an empty one.
    pub fn with_config(
        config: ReplicaConfig,
        logs: Arc<LogManager>,
        image: Arc<Image>,
        link: Arc<LinkCell>,
        connector: SharedConnector,
        clock: SharedClock,
    ) -> ReplicaManager {
        let context = Arc::new(ReplicaContext::new(&config, clock, link, connector, image));
        log_dirs::cordon(&logs, &config, &context.image());
        let fetchers = Arc::new(Fetchers::new(context.clone(), config.clone()));
        let leaders =
            ConnectionPool::new(context.connector.clone(), &config.inter_broker_listener_name, RELAY_CLIENT_ID);
        ReplicaManager {
            cordon_changed: Default::default(),
            fetch_sessions: Mutex::new(FetchSessions::new(
                config.fetch_session_slots,
                random_seed(),
                context.lag_max_ms / LOOKS_PER_LAG,
            )),
            config,
            context,
            logs,
            hosted: HostedPartitions::default(),
            fetchers,
            relay: relay::Relay::new(leaders),
            rejected_batches: RwLock::default(),
            directory_moves: Arc::default(),
            has_image: AtomicBool::new(false),
            has_hosted: AtomicBool::new(false),
            previous_registration: OnceLock::new(),
            disk_returned: watch::Sender::new(false),
            roles: Mutex::default(),
            storage_lost: watch::Sender::new(false),
            is_closing: AtomicBool::new(false),
            tasks: Mutex::default(),
            disk_tasks: Mutex::default(),
        }
    }

    /// Its settings.
    pub fn config(&self) -> &ReplicaConfig {
        &self.config
    }

    /// The logs of the replicas.
    pub fn logs(&self) -> &Arc<LogManager> {
        &self.logs
    }

    /// The table of incremental fetch sessions.
    pub(crate) fn fetch_sessions(&self) -> MutexGuard<'_, FetchSessions> {
        self.fetch_sessions.lock()
    }

    /// Counters for `/metrics`.
    pub fn metrics(&self) -> &ReplicaMetrics {
        &self.context.metrics
    }

    /// What the partitions look like now.
    pub fn gauges(&self) -> ReplicaGauges {
        let mut gauges = ReplicaGauges { partitions: self.hosted.read().len(), ..Default::default() };
        // A partition's lock is not waited for under that of the table.
        let online = self.online();
        gauges.offline_partitions = self.hosted.read().values().filter(|it| matches!(it, Hosted::Offline(_))).count();
        (gauges.fetch_sessions, gauges.fetch_session_partitions) = self.fetch_sessions().size();
        gauges.max_follower_lag = self.fetchers.max_lag();
        gauges.damaged_partitions = self.context.scrubber.damaged().len();
        gauges.removed_partitions = self.logs.removed_logs().len();
        for partition in online {
            let Some(isr) = partition.isr_gauges() else { continue };
            gauges.awaited_brokers.extend(partition.awaited_brokers());
            gauges.led_partitions += 1;
            gauges.under_replicated_partitions += usize::from(isr.is_under_replicated());
            gauges.under_min_isr_partitions += usize::from(isr.is_under_min_isr());
            gauges.at_min_isr_partitions += usize::from(isr.is_at_min_isr());
            gauges.reassigning_partitions += usize::from(isr.is_reassigning);
        }
        gauges
    }

    /// How many fetch sessions have had to make room for others.
    pub fn fetch_session_evictions(&self) -> u64 {
        self.fetch_sessions().evictions
    }

    /// The fetch requests of each replica fetcher.
    pub fn fetcher_requests(&self) -> Vec<Arc<Meter>> {
        self.fetchers.requests()
    }

    /// Counts records for this partition that were converted from an old message format.
    pub fn count_produce_conversions(&self, id: TopicIdPartition, records_count: u64) {
        if let Ok(partition) = self.find(id) {
            partition.count(|metrics| &metrics.produce_conversions, records_count);
        }
    }

    /// Each partition whose log can be used.
    pub fn partition_gauges(&self) -> impl Iterator<Item = PartitionGauges> {
        self.online().into_iter().map(|partition| partition.gauges())
    }

    /// What clients have moved through each partition that is led here.
    pub fn traffic(&self) -> Vec<PartitionTraffic> {
        self.online().into_iter().filter_map(|partition| partition.traffic()).collect()
    }

    /// What the replication throttles count now.
    pub fn throttled_rates(&self) -> ThrottledRates {
        self.context.throttles.rates()
    }

    /// Ids of the log directories that have failed since the start, for heartbeats.
    pub fn offline_directories(&self) -> Vec<Uuid> {
        let is_failed = |dir: &&kedge_log::LogDirInfo| !dir.online && dir.directory_id != Uuid::ZERO;
        self.logs.dirs().iter().filter(is_failed).map(|dir| dir.directory_id).collect()
    }

    /// Completes when the last log directory has failed.
    pub async fn storage_lost(&self) {
        let mut storage_lost = self.storage_lost.subscribe();
        // The sender lives as long as this.
        let _ = storage_lost.wait_for(|lost| *lost).await;
    }

    /// Completes when a log directory that has hung responds again. Only a restart brings it back online.
    pub async fn disk_returned(&self) {
        // The sender lives as long as this.
        let _ = self.disk_returned.subscribe().wait_for(|has_returned| *has_returned).await;
    }

    /// Whether a log directory is offline because it has hung. Unlike one that has failed, it may work after a restart.
    pub fn has_hung_disk(&self) -> bool {
        self.logs.disk_watches().iter().any(|(_, watch)| watch.is_hung())
    }

    /// The partition, or the error code for a client that asks for it.
    pub fn find(&self, id: TopicIdPartition) -> Result<Arc<Partition>, ErrorCode> {
        let hosted = self.hosted.read();
        match hosted.get(&id) {
            Some(Hosted::Online(partition)) => Ok(partition.clone()),
            Some(Hosted::Offline(code)) => Err(*code),
            None if self.context.image().topics.partition(&id.topic_id, id.partition_id).is_some() => {
                Err(ErrorCode::NOT_LEADER_OR_FOLLOWER)
            }
            None => Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION),
        }
    }

    /// Why a replica of this broker cannot be used. None if it is online, or not hosted here.
    pub fn offline_reason(&self, id: TopicIdPartition) -> Option<ErrorCode> {
        match self.hosted.read().get(&id)? {
            Hosted::Online(partition) => partition.log().disk().is_hung().then_some(ErrorCode::KAFKA_STORAGE_ERROR),
            Hosted::Offline(code) => Some(*code),
        }
    }

    /// A partition by the names that clients use.
    pub fn identify(&self, topic_name: &str, partition_id: i32) -> Result<TopicIdPartition, ErrorCode> {
        let image = self.context.image();
        let topic = image.topics.get(topic_name).filter(|topic| topic.partitions.contains_key(&partition_id));
        let topic_id = topic.ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?.topic_id;
        Ok(TopicIdPartition { topic_id, partition_id })
    }

    /// Whether the metadata names this broker as a partition's leader. Its replica may not have that role yet.
    pub fn is_to_lead(&self, topic_name: &str, partition_id: i32) -> bool {
        let image = self.context.image();
        let topic = image.topics.get(topic_name);
        let partition = topic.and_then(|topic| topic.partitions.get(&partition_id));
        partition.is_some_and(|partition| partition.acting_leader() == self.config.broker_id)
    }

    fn online(&self) -> Vec<Arc<Partition>> {
        online_partitions(&self.hosted, |_| true)
    }

    /// The replicas that are not [idle](Partition::is_idle).
    fn not_idle(&self) -> Vec<Arc<Partition>> {
        let mut partitions = online_partitions(&self.hosted, |partition| !partition.is_known_idle());
        partitions.retain(|partition| !partition.is_idle());
        partitions
    }

    /// Appends one batch as leader and waits for the acknowledgement that `required_acks` (0, 1, −1) asks for.
    pub async fn append(
        &self,
        id: TopicIdPartition,
        batches: Bytes,
        required_acks: i16,
        origin: AppendOrigin,
        timeout: Duration,
    ) -> Result<Appended, ErrorCode> {
        let mut results = self.append_all(vec![(id, batches)], required_acks, origin, true, timeout).await;
        results.pop().expect("one result for one partition").map_err(|failure| failure.code)
    }

    /// Whole batches of a led partition from `from_offset` (or the log start, if that is later) on; empty at the end.
    ///
    /// This is for a coordinator that loads its state. Like Kafka's loader, it reads to the log end, and not to the
    /// high watermark. A new leader's high watermark can lie below acknowledged records until its followers have
    /// fetched, and each record that the leader has will be committed unless it loses the leadership.
    pub fn read_committed_local(
        &self,
        id: TopicIdPartition,
        from_offset: i64,
        max_bytes: usize,
    ) -> Result<Bytes, ErrorCode> {
        let partition = self.find(id)?;
        let bytes = partition.with_leader(-1, |log, _, _| {
            let from_offset = from_offset.max(log.log_start_offset());
            let read = log.read(from_offset, max_bytes, i64::MAX, true).and_then(|mut slice| {
                slice.check(SliceCheck::Everything)?;
                slice.read_bytes()
            });
            read.map_err(|error| partition.failed(&error))
        })?;
        let mut batches = BatchIter::of_any_format(&bytes);
        // The size limit may have cut the last one.
        while let Some(Ok(_)) = batches.next() {}
        let whole_bytes = batches.position();
        Ok(bytes.slice(..whole_bytes))
    }
}

fn online_partitions(hosted: &HostedPartitions, is_wanted: impl Fn(&Partition) -> bool) -> Vec<Arc<Partition>> {
    let hosted = hosted.read();
    let online = |hosted: &Hosted| match hosted {
        Hosted::Online(partition) => is_wanted(partition).then(|| partition.clone()),
        Hosted::Offline(_) => None,
    };
    hosted.values().filter_map(online).collect()
}

#[cfg(test)]
mod tests;
