//! Which fetcher fetches what.
//!
//! Each leader has `num.replica.fetchers` of them, and one more that fills replicas which a reassignment adds: those must not hold up
//! the others, which members of an ISR wait for. Once filled, a replica is fetched like any other.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
};

use kedge_metadata_state::{BrokerId, TopicIdPartition};
use kedge_metrics::Meter;
use parking_lot::Mutex;
use tokio::runtime::Handle;

use super::{
    config::ReplicaConfig,
    context::ReplicaContext,
    fetcher::{Fetcher, Shared},
    partition::{FetcherMoves, Partition},
};

/// A fetcher: its leader, and its number among those of that leader; None for the one that fills.
pub(super) type FetcherKey = (BrokerId, Option<usize>);

/// All fetchers of a broker.
pub(crate) struct Fetchers {
    table: Arc<Mutex<FetcherTable>>,
}

pub(super) struct FetcherTable {
    shared: Arc<Shared>,
    /// For fetchers, which hand over what they have filled.
    own: Weak<Mutex<FetcherTable>>,
    runtime: Option<Handle>,
    is_stopped: bool,
    by_key: BTreeMap<FetcherKey, Arc<Fetcher>>,
    assigned: BTreeMap<TopicIdPartition, FetcherKey>,
}

impl Fetchers {
    pub(crate) fn new(context: Arc<ReplicaContext>, config: ReplicaConfig) -> Fetchers {
        let shared = Arc::new(Shared::new(context, config));
        let table = Arc::new_cyclic(|own| {
            Mutex::new(FetcherTable {
                shared,
                own: own.clone(),
                runtime: None,
                is_stopped: false,
                by_key: BTreeMap::new(),
                assigned: BTreeMap::new(),
            })
        });
        Fetchers { table }
    }

    /// Begins to fetch; what was followed before waits for this.
    pub(crate) fn start(&self, runtime: Handle) {
        let mut table = self.table.lock();
        for fetcher in table.by_key.values() {
            runtime.spawn(fetcher.clone().run());
        }
        table.runtime = Some(runtime);
    }

    /// Ends all fetchers; a fetch that is out is dropped.
    pub(crate) fn stop(&self) {
        let mut table = self.table.lock();
        table.is_stopped = true;
        for fetcher in std::mem::take(&mut table.by_key).into_values() {
            fetcher.stop();
        }
        table.assigned.clear();
    }

    /// Gives the partitions of each fetcher that is stuck on a stalled disk to a new one, which leaves that disk alone.
    pub(crate) fn replace_stuck(&self) {
        self.replace(|fetcher| fetcher.is_stuck() && fetcher.uses_stalled_disk());
    }

    /// The same for each one that may be stuck. A disk on which only syncs hang goes offline without a stall, and so at the first look.
    pub(crate) fn replace_possibly_stuck(&self) {
        self.replace(Fetcher::uses_stalled_disk);
    }

    fn replace(&self, is_replaced: impl Fn(&Fetcher) -> bool) {
        let mut table = self.table.lock();
        let replaced: Vec<FetcherKey> =
            table.by_key.iter().filter(|(_, it)| is_replaced(it)).map(|(key, _)| *key).collect();
        for key in replaced {
            let fetcher = table.by_key.remove(&key).expect("it was just found");
            fetcher.stop();
            for (partition, leader_epoch) in fetcher.partitions() {
                table.assign(&partition, key, leader_epoch);
            }
        }
    }

    /// Makes the next fetch report where a partition's log starts and ends, if the partition is fetched.
    pub(crate) fn moved(&self, id: TopicIdPartition) {
        let table = self.table.lock();
        if let Some(key) = table.assigned.get(&id) {
            table.by_key[key].moved(id);
        }
    }

    /// Fetches a partition again after a stall of its disk, if it is followed.
    pub(crate) fn resume(&self, id: TopicIdPartition) {
        let table = self.table.lock();
        if let Some(key) = table.assigned.get(&id) {
            table.by_key[key].resume(id);
        }
    }

    pub(crate) fn max_lag(&self) -> i64 {
        self.table.lock().by_key.values().map(|fetcher| fetcher.max_lag()).max().unwrap_or(0)
    }

    pub(crate) fn requests(&self) -> Vec<Arc<Meter>> {
        self.table.lock().by_key.values().map(|fetcher| fetcher.requests.clone()).collect()
    }

    /// Partitions fetched now, and how many of them are being filled.
    #[cfg(test)]
    pub(crate) fn followed_count(&self) -> (usize, usize) {
        let table = self.table.lock();
        (table.assigned.len(), table.assigned.values().filter(|(_, number)| number.is_none()).count())
    }
}

impl FetcherTable {
    fn number_of(&self, id: TopicIdPartition) -> usize {
        let topic_hash =
            id.topic_id.as_bytes().iter().fold(0u32, |hash, byte| hash.wrapping_mul(31).wrapping_add(u32::from(*byte)));
        let hash = topic_hash.wrapping_add(id.partition_id as u32);
        hash as usize % self.shared.config.num_replica_fetchers.max(1)
    }

    fn remove(&mut self, id: TopicIdPartition) {
        let Some(key) = self.assigned.remove(&id) else { return };
        let fetcher = self.by_key.get(&key).expect("an assigned partition has its fetcher");
        if fetcher.remove(id) {
            fetcher.stop();
            self.by_key.remove(&key);
        }
    }

    fn assign(&mut self, partition: &Arc<Partition>, key: FetcherKey, leader_epoch: i32) {
        let id = partition.id();
        if self.assigned.get(&id).is_some_and(|assigned| *assigned != key) {
            self.remove(id);
        }
        self.assigned.insert(id, key);
        let fetcher = self.by_key.entry(key).or_insert_with(|| {
            let fetcher = Arc::new(Fetcher::new(self.shared.clone(), key, self.own.clone()));
            if let Some(runtime) = &self.runtime {
                runtime.spawn(fetcher.clone().run());
            }
            fetcher
        });
        fetcher.add(partition.clone(), leader_epoch);
    }

    /// A partition has all that its leader had committed: from now on it is fetched as its ISR needs it. Nothing happens if metadata
    /// was faster.
    pub(super) fn filled(&mut self, partition: &Arc<Partition>, leader: BrokerId, leader_epoch: i32) {
        let (id, key) = (partition.id(), (leader, None));
        let is_present =
            self.assigned.get(&id) == Some(&key) && self.by_key[&key].leader_epoch(id) == Some(leader_epoch);
        if is_present {
            self.assign(partition, (leader, Some(self.number_of(id))), leader_epoch);
        }
    }
}

impl FetcherMoves for Fetchers {
    fn follow(&self, partition: &Arc<Partition>, leader: BrokerId, leader_epoch: i32, is_added: bool) {
        let mut table = self.table.lock();
        if !table.is_stopped {
            let number = (!is_added).then(|| table.number_of(partition.id()));
            table.assign(partition, (leader, number), leader_epoch);
        }
    }

    fn unfollow(&self, id: TopicIdPartition) {
        self.table.lock().remove(id);
    }
}
