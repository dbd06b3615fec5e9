//! Sorts the partitions by what is wrong with them, in one pass. Pure.
//!
//! The metadata may still list a dead broker as a leader or in an ISR. It does so until the broker's session expires, and for as long as
//! there is no controller. Such a broker does not count here.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::BrokerId;
use kedge_migration::node_report::{Partition, PartitionTable, REPLICAS_NAMED_MAX, Topic};

use crate::cluster::Cluster;

/// The partitions that have the same problem.
#[derive(Debug, Default)]
pub(crate) struct Group {
    pub(crate) count: usize,
    /// The first of them.
    pub(crate) names: Vec<String>,
    /// The brokers that they lack.
    pub(crate) brokers: BTreeSet<BrokerId>,
}

impl Group {
    fn add(&mut self, topic: &Topic, partition: &Partition, brokers: impl IntoIterator<Item = BrokerId>) {
        self.count += 1;
        if self.names.len() < REPLICAS_NAMED_MAX {
            self.names.push(format!("{}-{}", topic.name, partition.index));
        }
        self.brokers.extend(brokers);
    }
}

/// All partitions. Each is in at most one of the groups, the first that applies.
#[derive(Debug, Default)]
pub struct Sorted {
    pub(crate) total: usize,
    pub(crate) leaderless: Group,
    /// Their leader is down.
    pub(crate) silent_leader: Group,
    pub(crate) under_min_isr: Group,
    /// Their ISR has a broker that is down, and no controller can remove it.
    pub(crate) stalled: Group,
    pub(crate) under_replicated: Group,
    /// The topics that lack a replica, and whose `min.insync.replicas` is not known.
    pub without_minimum: BTreeSet<String>,
    /// For each broker, how many replicas it has, and how many of them lead.
    pub(crate) load: BTreeMap<BrokerId, (usize, usize)>,
}

impl Sorted {
    pub fn of(cluster: &Cluster<'_>, table: &PartitionTable) -> Sorted {
        let reassignments = table.reassignments.iter();
        let adding = BTreeMap::from_iter(reassignments.map(|it| ((&*it.topic, it.partition), &*it.adding)));
        let is_frozen = cluster.lacks_controller();
        let mut sorted = Sorted::default();
        for topic in &table.topics {
            for partition in &topic.partitions {
                let adding = adding.get(&(&*topic.name, partition.index)).copied().unwrap_or_default();
                sorted.add(cluster, topic, partition, adding, is_frozen);
            }
        }
        sorted
    }

    fn add(&mut self, cluster: &Cluster<'_>, topic: &Topic, it: &Partition, adding: &[BrokerId], is_frozen: bool) {
        self.total += 1;
        for id in &it.replicas {
            let (replicas, leaders) = self.load.entry(*id).or_default();
            *replicas += 1;
            *leaders += usize::from(it.leader == Some(*id));
        }
        let Some(leader) = it.leader else {
            // With eligible leader replicas, the ISR can be empty.
            let awaited = if it.in_sync.is_empty() { &it.replicas } else { &it.in_sync };
            return self.leaderless.add(topic, it, awaited.iter().copied());
        };
        if cluster.is_down(leader) {
            return self.silent_leader.add(topic, it, [leader]);
        }
        let down = || it.in_sync.iter().copied().filter(|id| cluster.is_down(*id));
        let in_sync_count = it.in_sync.len() - down().count();
        let is_lacking = |id: &BrokerId| !adding.contains(id) && (!it.in_sync.contains(id) || cluster.is_down(*id));
        let lacking = it.replicas.iter().copied().filter(is_lacking);
        let is_stalled = is_frozen && in_sync_count < it.in_sync.len();
        if in_sync_count >= it.replicas.len().saturating_sub(adding.len()) && !is_stalled {
            return;
        }
        let default = || Some(cluster.brokers.get(&leader)?.broker_report()?.min_insync_replicas);
        let minimum = topic.min_insync_replicas.or_else(default);
        if minimum.is_none() && !self.without_minimum.contains(&topic.name) {
            self.without_minimum.insert(topic.name.clone());
        }
        match minimum {
            Some(minimum) if in_sync_count < minimum.min(it.replicas.len()) => {
                self.under_min_isr.add(topic, it, lacking)
            }
            _ if is_stalled => self.stalled.add(topic, it, down()),
            _ => self.under_replicated.add(topic, it, lacking),
        }
    }

    /// The brokers because of which some clients cannot read or write.
    pub(crate) fn needed_brokers(&self) -> BTreeSet<BrokerId> {
        let groups = [&self.leaderless, &self.silent_leader, &self.under_min_isr, &self.stalled];
        groups.into_iter().flat_map(|group| &group.brokers).copied().collect()
    }
}
