//! Syncs the log of the last in-sync replica, so that a power loss there costs no acknowledged record.
//!
//! With a `min.insync.replicas` of 2 or more, nothing is committed while the ISR has one member ([`crate::leader`]).
//! One sync therefore covers every record that was acknowledged with `acks=all`, for as long as the replica stays
//! alone. None of this is on the produce path, and a healthy partition is not synced.
//!
//! # Why it is needed beside the comparison of logs
//!
//! A last member that comes back with a shorter log normally does no harm, because it does not lead until the logs are
//! compared (`partition/candidate.rs`). But the comparison can only find a copy that still exists, and it does not
//! always run:
//!
//! - An Apache Kafka controller does not support it, and `kedge.log.comparison.timeout.ms=0` turns it off. The last
//!   member then leads at once, and the others truncate to whatever it has.
//! - It assumes that at most one replica has lost records. If the others left the ISR because they lost power, and this
//!   one loses power later, only the sync has kept a copy.
//! - It waits for a second replica, which may never return. After the unclean election that ends the wait, this log is
//!   all that is left.
//! - With `min.insync.replicas=1`, a crashed replica does not wait for stopped ones. `__consumer_offsets` often has
//!   that value, and is synced all the same ([`expected_copies`]).
//!
//! # When it syncs
//!
//! - Before a leader proposes an ISR of only itself. [`crate::isr`] holds the proposal back until the sync has ended,
//!   so there is no moment at which this replica is the only member and has not synced.
//! - When a leader learns that it is the only member. The controller removes a dead broker without asking the leader,
//!   so this sync can only follow the change.
//! - When all other members have been silent for a few fetch intervals. That is normally well before their sessions
//!   expire, and so before the controller removes them.
//!
//! The last two narrow the window, and do not close it. If all replicas lose power within it, acknowledged records can
//! be lost, as in Kafka. The simulator finds the planted bug `LastReplicaDoesNotSync` with the comparison turned off,
//! which is the first case above.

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
