//! The last in-sync replica syncs its log, so that a power loss there costs no acknowledged record.
//!
//! Only the last member of an ISR can be elected, and the other replicas truncate to whatever it has after a restart (KIP-966). With
//! `min.insync.replicas` of 2 or more nothing is committed while it is alone, so one sync covers all that was acknowledged. It happens
//!
//! - before a leader proposes an ISR of only itself;
//! - when a leader learns that it is the only member;
//! - when all other members have gone silent, because the controller removes them without asking this broker.
//!
//! None of this is on the produce path, and a healthy partition is not synced.

use std::{
    collections::{BTreeMap, BTreeSet},
    iter,
    panic::resume_unwind,
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use kedge_metadata_state::{BrokerId, TopicIdPartition};
use kedge_metadata_store::planted::{PlantedBug, has_bug};
use kedge_net::blocking::elsewhere;
use parking_lot::{Mutex, MutexGuard};
use tokio::{
    sync::Semaphore,
    task::JoinSet,
    time::{Instant, sleep},
};

use crate::{
    Partition, ReplicaConfig, ReplicaManager,
    context::ReplicaContext,
    isr::{FindPartition, PartitionQueue},
};

/// Logs of one log directory synced at the same time: the file system can commit them together.
const CONCURRENT_SYNCS: usize = 16;
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
/// A broker is silent after this many times `replica.fetch.wait.max.ms` without a fetch or a fetch response.
const MISSED_FETCHES: u32 = 4;
const SILENCE_MIN: Duration = Duration::from_millis(500);

/// The `min.insync.replicas` that decides whether a topic's last replica syncs.
///
/// Where that config is set per topic, `__consumer_offsets` usually keeps the default of 1. Its sync still protects the offsets that
/// were committed before the replica was left alone.
pub(crate) fn expected_copies(topic_name: &str, min_insync_replicas: usize) -> usize {
    if topic_name == "__consumer_offsets" { min_insync_replicas.max(2) } else { min_insync_replicas }
}

/// When each broker that this one replicates with was last heard from.
#[derive(Debug)]
pub(crate) struct Contacts {
    silence: Duration,
    heard_at: Mutex<BTreeMap<BrokerId, Instant>>,
}

impl Contacts {
    pub(crate) fn new(config: &ReplicaConfig) -> Contacts {
        Contacts {
            silence: (config.replica_fetch_wait_max * MISSED_FETCHES).max(SILENCE_MIN),
            heard_at: Mutex::default(),
        }
    }

    fn heard_at(&self) -> MutexGuard<'_, BTreeMap<BrokerId, Instant>> {
        self.heard_at.lock()
    }

    pub(crate) fn heard_from(&self, broker_id: BrokerId) {
        self.heard_at().insert(broker_id, Instant::now());
    }

    pub(crate) fn check_interval(&self) -> Duration {
        self.silence / 2
    }

    /// Whether a broker has gone silent since the last [`Contacts::remove_silent`].
    pub(crate) fn has_silent(&self) -> bool {
        self.heard_at().values().any(|at| at.elapsed() >= self.silence)
    }

    /// Forgets the silent brokers and returns the others.
    fn remove_silent(&self) -> BTreeSet<BrokerId> {
        let mut heard_at = self.heard_at();
        heard_at.retain(|_, at| at.elapsed() < self.silence);
        heard_at.keys().copied().collect()
    }
}

impl ReplicaManager {
    /// Queues a sync for each in-sync replica here that no longer hears from any other member of its ISR.
    pub(crate) fn sync_isolated_replicas(&self) {
        let heard = self.context.contacts.remove_silent();
        let image = self.context.image();
        for partition in self.online() {
            let id = partition.id();
            let Some(state) = image.topics.partition(&id.topic_id, id.partition_id) else { continue };
            let is_isolated =
                state.isr.contains(&self.config.broker_id) && !state.isr.iter().any(|member| heard.contains(member));
            let copies = expected_copies(partition.topic_name(), partition.min_insync_replicas());
            if is_isolated && state.replicas.len() > 1 && copies > 1 {
                self.context.sync_queue.push(id);
            }
        }
    }
}

/// Syncs the queued partitions until it is dropped.
pub(crate) async fn run(context: Arc<ReplicaContext>, find: FindPartition) {
    let mut syncs = Syncs::new();
    loop {
        let (queued, ended) = syncs.next(&context.sync_queue).await;
        let failed = ended.into_iter().filter_map(Result::err);
        for partition in queued.into_iter().chain(failed).filter_map(&*find).filter(|partition| needs_sync(partition)) {
            syncs.start(partition, ());
        }
    }
}

pub(crate) fn needs_sync(partition: &Partition) -> bool {
    partition.log().has_unsynced_records() && !has_bug(PlantedBug::LastReplicaDoesNotSync)
}

/// The value that a sync was started with, or the partition whose sync failed and is due for a retry.
pub(crate) type SyncResult<T> = Result<T, TopicIdPartition>;

/// Syncs that run in the background and end independently. A stalled disk delays only its own partitions.
pub(crate) struct Syncs<T> {
    running: JoinSet<SyncResult<T>>,
    permits_by_log_dir: BTreeMap<PathBuf, Arc<Semaphore>>,
}

impl<T: Send + 'static> Syncs<T> {
    pub(crate) fn new() -> Syncs<T> {
        Syncs { running: JoinSet::new(), permits_by_log_dir: BTreeMap::new() }
    }

    /// Starts to make the partition's records durable.
    pub(crate) fn start(&mut self, partition: Arc<Partition>, value: T) {
        let mut log_dir = partition.log().directory();
        log_dir.pop();
        let permits =
            self.permits_by_log_dir.entry(log_dir).or_insert_with(|| Semaphore::new(CONCURRENT_SYNCS).into()).clone();
        self.running.spawn(async move {
            let permit = permits.acquire().await.expect("the semaphore is never closed");
            let log = partition.log();
            let synced = elsewhere(move || log.sync_records()).await;
            drop(permit);
            if let Err(error) = synced.unwrap_or_else(|panic| resume_unwind(panic.into_panic())) {
                partition.failed(&error);
                sleep(RETRY_INTERVAL).await;
                return Err(partition.id());
            }
            Ok(value)
        });
    }

    /// Waits until `queue` has partitions or a sync has ended, and returns all of both.
    pub(crate) async fn next(&mut self, queue: &PartitionQueue) -> (Vec<TopicIdPartition>, Vec<SyncResult<T>>) {
        let (queued, first) = tokio::select! {
            biased;
            queued = queue.next() => (queued, None),
            Some(ended) = self.running.join_next() => (Vec::new(), Some(ended)),
        };
        let ended = first.into_iter().chain(iter::from_fn(|| self.running.try_join_next()));
        let results = ended.filter_map(|ended| match ended {
            Ok(result) => Some(result),
            Err(error) if error.is_panic() => resume_unwind(error.into_panic()),
            // The runtime is shutting down.
            Err(_) => None,
        });
        (queued, results.collect())
    }
}
