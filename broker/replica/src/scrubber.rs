//! What the scrub's tasks share: the scrubs that are asked for, the damaged replicas, and their repairs. None of it is stored.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use kedge_log::{Damage, PartitionLog};
use kedge_metadata_state::{BrokerId, TopicIdPartition};
use kedge_net::{connector::SharedConnector, pool::ConnectionPool, random::random_seed};
use parking_lot::Mutex;
use tokio::{sync::Notify, time::Instant};

use crate::{ReplicaConfig, byte_rate::ByteRate, isr::PartitionQueue};

const CLIENT_ID: &str = "kedge-scrub";
/// Reads that meet damage in a segment cause no new scrub of it for this long after one.
const SUSPECT_PAUSE: Duration = Duration::from_secs(10);
/// A former replica counts for this long after its last request.
const FORMER_REPLICA_TIMEOUT: Duration = Duration::from_secs(60);
/// Opening a segment and reading its indexes costs about as much as reading this.
pub(crate) const STEP_BYTES_MIN: usize = 64 << 10;

#[derive(Debug)]
pub(crate) struct Scrubber {
    pub(crate) process_id: i64,
    pub(crate) brokers: ConnectionPool,
    pub(crate) requested: PartitionQueue,
    pub(crate) suspected: PartitionQueue,
    pub(crate) repair_due: Notify,
    cannot_serve: Arc<Notify>,
    pub(crate) log_removed: Notify,
    pub(crate) strays_set_aside: Notify,
    rate: ByteRate,
    bytes_per_second_max: f64,
    /// Only the replicas to which something has happened.
    replicas: Mutex<BTreeMap<TopicIdPartition, Replica>>,
    /// The damaged replicas.
    repairs: Mutex<BTreeMap<TopicIdPartition, RepairState>>,
}

#[derive(Debug, Default)]
struct Replica {
    progress: Progress,
    /// By a segment's base offset: when its last scrub ended, or None while one is queued or runs.
    suspects: BTreeMap<i64, Option<Instant>>,
    /// With the time of their last request.
    former_replicas: BTreeMap<BrokerId, Instant>,
}

/// What has been done for one replica since the broker started.
#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct Progress {
    /// The number of scrubs that were asked for.
    pub(crate) requests: u64,
    /// That number when the last complete scrub began.
    pub(crate) answered: u64,
    /// Of the requested scrub that is under way.
    pub(crate) scrubbed_bytes: u64,
    pub(crate) corrections: u64,
    pub(crate) repairs: u64,
    /// A repair is putting its segments in place. The log shows no damage a moment before its files have their names.
    pub(crate) is_replacing: bool,
}

impl Progress {
    pub(crate) fn is_pending(&self) -> bool {
        self.answered < self.requests
    }
}

#[derive(Clone, Debug)]
pub(crate) struct RepairState {
    /// Rises with each request and each new damage. The result of an attempt that began before does not count.
    generation: u64,
    /// Since when the attempts have failed while the partition had a leader. A request does not reset it.
    pub(crate) failing_since: Option<Instant>,
    /// The epoch in which an intact leader was serving the partition after the last failure of a recovery's repair.
    pub(crate) served_epoch: Option<i32>,
    pub(crate) due: Instant,
    pub(crate) failures: u32,
    pub(crate) failure: Option<String>,
    /// Every other replica has said that it lacks the records too.
    pub(crate) is_beyond_repair: bool,
    /// The repair needs the end of the log to be committed.
    pub(crate) waits_for_commit: bool,
    /// The damage that an operator allows to be removed.
    pub(crate) accepted: Vec<Damage>,
}

impl Scrubber {
    pub(crate) fn new(config: &ReplicaConfig, connector: SharedConnector, cannot_serve: Arc<Notify>) -> Scrubber {
        Scrubber {
            process_id: random_seed() as i64,
            brokers: ConnectionPool::new(connector, &config.inter_broker_listener_name, CLIENT_ID),
            requested: PartitionQueue::default(),
            suspected: PartitionQueue::default(),
            repair_due: Notify::new(),
            cannot_serve,
            log_removed: Notify::new(),
            strays_set_aside: Notify::new(),
            rate: ByteRate::default(),
            bytes_per_second_max: config.scrub.bytes_per_second_max,
            replicas: Mutex::default(),
            repairs: Mutex::default(),
        }
    }

    /// Waits for as long as these bytes take at the configured rate, or at a lower one of the caller's.
    pub(crate) async fn pay_for(&self, size_bytes: usize, own_bytes_per_second: f64) {
        let size_bytes = size_bytes.max(STEP_BYTES_MIN);
        let own_pause = Duration::from_secs_f64(size_bytes as f64 / own_bytes_per_second);
        tokio::time::sleep(self.rate.pause_after(size_bytes, self.bytes_per_second_max).max(own_pause)).await;
    }

    // ---- scrubs ---------------------------------------------------------------------------------------------------

    pub(crate) fn request_scrub(&self, id: TopicIdPartition) {
        self.update(id, |progress| progress.requests += 1);
        self.requested.push(id);
    }

    pub(crate) fn progress(&self, id: TopicIdPartition) -> Progress {
        self.replicas.lock().get(&id).map(|replica| replica.progress).unwrap_or_default()
    }

    pub(crate) fn update(&self, id: TopicIdPartition, change: impl FnOnce(&mut Progress)) {
        change(&mut self.replicas.lock().entry(id).or_default().progress);
    }

    /// Queues a scrub of the segment with this offset.
    pub(crate) fn suspect(&self, id: TopicIdPartition, offset: i64) {
        let mut replicas = self.replicas.lock();
        let suspects = &mut replicas.entry(id).or_default().suspects;
        suspects.retain(|_, ended| ended.is_none_or(|ended| ended.elapsed() < SUSPECT_PAUSE));
        suspects.entry(offset).or_insert_with(|| {
            self.suspected.push(id);
            None
        });
    }

    pub(crate) fn next_suspect(&self, id: TopicIdPartition) -> Option<i64> {
        let replicas = self.replicas.lock();
        replicas.get(&id)?.suspects.iter().find(|(_, ended)| ended.is_none()).map(|(offset, _)| *offset)
    }

    pub(crate) fn suspect_scrubbed(&self, id: TopicIdPartition, offset: i64) {
        self.replicas.lock().entry(id).or_default().suspects.insert(offset, Some(Instant::now()));
    }

    pub(crate) fn note_former_replica(&self, id: TopicIdPartition, broker_id: BrokerId) {
        let mut replicas = self.replicas.lock();
        let former_replicas = &mut replicas.entry(id).or_default().former_replicas;
        former_replicas.retain(|_, asked_at| asked_at.elapsed() < FORMER_REPLICA_TIMEOUT);
        former_replicas.insert(broker_id, Instant::now());
    }

    pub(crate) fn former_replicas(&self, id: TopicIdPartition) -> BTreeSet<BrokerId> {
        let replicas = self.replicas.lock();
        let all = replicas.get(&id).into_iter().flat_map(|replica| &replica.former_replicas);
        all.filter(|(_, asked_at)| asked_at.elapsed() < FORMER_REPLICA_TIMEOUT).map(|(id, _)| *id).collect()
    }

    /// The tasks were ended at any point, so what they had taken from the queues is queued again.
    pub(crate) fn start_over(&self) {
        for (id, replica) in self.replicas.lock().iter_mut() {
            replica.progress.scrubbed_bytes = 0;
            replica.progress.is_replacing = false;
            self.suspected.push(*id);
            if replica.progress.is_pending() {
                self.requested.push(*id);
            }
        }
    }

    /// The broker does not have this replica any more.
    pub(crate) fn forget(&self, id: TopicIdPartition) {
        self.replicas.lock().remove(&id);
        self.repairs.lock().remove(&id);
    }

    // ---- repairs --------------------------------------------------------------------------------------------------

    /// Begins the repair of a log that has damage. A loss that an operator has accepted stays accepted.
    pub(crate) fn note_damage(&self, id: TopicIdPartition, log: &PartitionLog) {
        let accepted = self.repairs.lock().get(&id).map(|state| state.accepted.clone());
        self.repair_now(id, log, accepted.unwrap_or_default());
    }

    pub(crate) fn repair_now(&self, id: TopicIdPartition, log: &PartitionLog, accepted: Vec<Damage>) {
        let mut repairs = self.repairs.lock();
        if log.damage().is_empty() && !log.is_recovering() {
            repairs.remove(&id);
            return;
        }
        let generation = repairs.get(&id).map_or(0, |state| state.generation + 1);
        let due = Instant::now();
        let failing_since = repairs.get(&id).and_then(|state| state.failing_since);
        repairs.insert(
            id,
            RepairState {
                generation,
                failing_since,
                served_epoch: None,
                due,
                failures: 0,
                failure: None,
                is_beyond_repair: false,
                waits_for_commit: false,
                accepted,
            },
        );
        self.repair_due.notify_one();
        self.cannot_serve.notify_one();
    }

    pub(crate) fn damaged(&self) -> Vec<TopicIdPartition> {
        self.repairs.lock().keys().copied().collect()
    }

    pub(crate) fn is_beyond_repair(&self, id: TopicIdPartition) -> bool {
        self.repairs.lock().get(&id).is_some_and(|state| state.is_beyond_repair)
    }

    pub(crate) fn waits_for_commit(&self, id: TopicIdPartition) -> bool {
        self.repairs.lock().get(&id).is_some_and(|state| state.waits_for_commit)
    }

    pub(crate) fn repair_failure(&self, id: TopicIdPartition) -> Option<String> {
        self.repairs.lock().get(&id)?.failure.clone()
    }

    /// The repair that is due first.
    pub(crate) fn next_repair(&self) -> Option<(TopicIdPartition, RepairState)> {
        self.repairs.lock().iter().min_by_key(|(_, state)| state.due).map(|(id, state)| (*id, state.clone()))
    }

    /// Ends an attempt that began with the state `before`. Without a state `after`, no damage is left.
    pub(crate) fn end_attempt(&self, id: TopicIdPartition, before: &RepairState, after: Option<RepairState>) {
        let mut repairs = self.repairs.lock();
        if repairs.get(&id).is_some_and(|state| state.generation == before.generation) {
            repairs.remove(&id);
            repairs.extend(after.map(|after| (id, after)));
        }
    }
}
