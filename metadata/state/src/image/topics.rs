//! Topics and partitions (Kafka's `TopicsImage`, `PartitionRegistration`).

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use imbl::{OrdMap, OrdSet};
use kedge_protocol::{
    Uuid,
    metadata_records::{PartitionChangeRecord, PartitionRecord, TopicRecord},
};

use super::PreviousIsr;
use crate::{BrokerId, PartitionId, ReplayError, TopicId, TopicIdPartition};

/// Directory id of a replica whose directory is not known (KIP-858's MIGRATING): ZooKeeper keeps none.
pub const DIRECTORY_MIGRATING: Uuid = Uuid::ZERO;
/// Directory id of a replica whose broker has yet to choose a directory (KIP-858's UNASSIGNED).
pub const DIRECTORY_UNASSIGNED: Uuid = Uuid::ONE;
/// Directory id of a replica that is offline, although no directory is known to have failed (KIP-858's LOST).
pub const DIRECTORY_LOST: Uuid = Uuid::from_u128(2);
/// The value of PartitionChangeRecord's Leader that leaves the leader, and its epoch, alone.
pub const NO_LEADER_CHANGE: BrokerId = -2;

/// Whether this is one of the first hundred ids, which no directory may have. They do not say where a replica is.
pub fn is_reserved_directory(directory_id: Uuid) -> bool {
    u128::from_be_bytes(*directory_id.as_bytes()) < 100
}

/// Every topic, by id and by name.
#[derive(Clone, Debug, Default)]
pub struct TopicsImage {
    /// Topics by id. Changed by the methods here alone.
    pub by_id: OrdMap<TopicId, Arc<TopicImage>>,
    /// Ids by name.
    pub by_name: OrdMap<String, TopicId>,
    /// The partitions that are being reassigned, which are usually few of very many.
    moving: OrdSet<TopicIdPartition>,
}

impl PartialEq for TopicsImage {
    fn eq(&self, other: &TopicsImage) -> bool {
        self.by_id == other.by_id && self.by_name == other.by_name
    }
}

/// A partition with its topic.
pub type Placed<'a> = (TopicIdPartition, &'a Arc<TopicImage>, &'a Arc<PartitionImage>);

impl TopicsImage {
    /// The topic of that name.
    pub fn get(&self, topic_name: &str) -> Option<&Arc<TopicImage>> {
        self.by_id.get(self.by_name.get(topic_name)?)
    }

    /// A partition, by topic id.
    pub fn partition(&self, topic_id: &TopicId, partition_id: PartitionId) -> Option<&Arc<PartitionImage>> {
        self.by_id.get(topic_id)?.partitions.get(&partition_id)
    }

    /// Every broker that some partition is assigned to.
    pub fn assigned_brokers(&self) -> BTreeSet<BrokerId> {
        self.partitions().flat_map(|(_, _, partition)| partition.replicas.iter().copied()).collect()
    }

    /// Every partition, by topic id and index.
    pub fn partitions(&self) -> impl Iterator<Item = Placed<'_>> {
        self.by_id.iter().flat_map(|(topic_id, topic)| {
            topic.partitions.iter().map(move |(partition_id, partition)| {
                (TopicIdPartition { topic_id: *topic_id, partition_id: *partition_id }, topic, partition)
            })
        })
    }

    /// The partitions that are being reassigned, in the same order. The others are not visited.
    pub fn moving(&self) -> impl Iterator<Item = Placed<'_>> {
        self.moving.iter().map(|at| {
            let topic = &self.by_id[&at.topic_id];
            (*at, topic, &topic.partitions[&at.partition_id])
        })
    }

    /// Inserts a topic, and returns the one that had its ID.
    pub fn insert(&mut self, topic: Arc<TopicImage>) -> Option<Arc<TopicImage>> {
        let before = self.remove(&topic.topic_id);
        self.by_name.insert(topic.name.clone(), topic.topic_id);
        let moving = topic.partitions.iter().filter(|(_, partition)| partition.is_moving());
        self.moving.extend(moving.map(|(id, _)| TopicIdPartition { topic_id: topic.topic_id, partition_id: *id }));
        self.by_id.insert(topic.topic_id, topic);
        before
    }

    /// Removes a topic.
    pub fn remove(&mut self, topic_id: &TopicId) -> Option<Arc<TopicImage>> {
        let topic = self.by_id.remove(topic_id)?;
        self.by_name.remove(&topic.name);
        for partition_id in topic.partitions.keys() {
            self.moving.remove(&TopicIdPartition { topic_id: *topic_id, partition_id: *partition_id });
        }
        Some(topic)
    }

    /// Adds a partition to an existing topic, or replaces one.
    ///
    /// # Panics
    /// If there is no such topic.
    pub fn put_partition(&mut self, at: TopicIdPartition, partition: PartitionImage) {
        if partition.is_moving() {
            self.moving.insert(at);
        } else {
            self.moving.remove(&at);
        }
        let topic = self.by_id.get_mut(&at.topic_id).expect("the topic is there");
        Arc::make_mut(topic).partitions.insert(at.partition_id, Arc::new(partition));
    }
}

/// A topic.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicImage {
    /// Its name.
    pub name: String,
    /// Its id.
    pub topic_id: TopicId,
    /// Its partitions by index.
    pub partitions: BTreeMap<PartitionId, Arc<PartitionImage>>,
}

impl TopicImage {
    /// The record that creates the topic; its partitions follow it.
    pub fn to_record(&self) -> TopicRecord {
        TopicRecord { name: self.name.clone(), topic_id: self.topic_id }
    }
}

/// Whether a leader was elected uncleanly and has not recovered yet (KIP-704).
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[repr(i8)]
pub enum LeaderRecoveryState {
    /// The normal state.
    #[default]
    Recovered = 0,
    /// The leader was not in the ISR when it was elected.
    Recovering = 1,
}

impl LeaderRecoveryState {
    /// The state behind a record's or a `state` znode's value.
    pub fn from_value(value: i8) -> Option<LeaderRecoveryState> {
        match value {
            0 => Some(Self::Recovered),
            1 => Some(Self::Recovering),
            _ => None,
        }
    }
}

/// `==` for a partition's lists, most of which are empty. The C library's `memcmp` is slow for those, on
/// processors with masked loads: an empty `Vec` points at no page.
pub fn is_same_list<T: PartialEq>(left: &[T], right: &[T]) -> bool {
    left.iter().eq(right)
}

/// A partition's assignment, leadership and ISR.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionImage {
    /// Assigned brokers; the first is the preferred leader.
    pub replicas: Vec<BrokerId>,
    /// Log directory of each replica, in the order of `replicas`.
    pub directories: Vec<Uuid>,
    /// In-sync replicas.
    pub isr: Vec<BrokerId>,
    /// Replicas that a reassignment takes away.
    pub removing_replicas: Vec<BrokerId>,
    /// Replicas that a reassignment adds.
    pub adding_replicas: Vec<BrokerId>,
    /// Eligible leader replicas (KIP-966).
    pub elr: Vec<BrokerId>,
    /// With eligible leader replicas, the last leader of a partition that has none.
    pub last_known_elr: Vec<BrokerId>,
    /// See [`PartitionImage::last_full_isr`].
    pub previous_isr: PreviousIsr,
    /// The leader, −1 for none.
    pub leader: BrokerId,
    /// Unclean election in progress or not.
    pub leader_recovery_state: LeaderRecoveryState,
    /// Bumped by elections; log entries carry it.
    pub leader_epoch: i32,
    /// Bumped by every change; the dataVersion of the `state` znode in ZooKeeper.
    pub partition_epoch: i32,
}

impl PartitionImage {
    /// The value of `leader` that says there is none.
    pub const NO_LEADER: BrokerId = -1;

    /// The partition that an absolute record describes. Absent directories are [`DIRECTORY_MIGRATING`], one per replica.
    pub fn from_record(record: &PartitionRecord) -> Result<PartitionImage, ReplayError> {
        let target = (record.topic_id, record.partition_id);
        Ok(PartitionImage {
            directories: parallel_directories(target, &record.replicas, record.directories.clone())?,
            replicas: record.replicas.clone(),
            isr: record.isr.clone(),
            removing_replicas: record.removing_replicas.clone(),
            adding_replicas: record.adding_replicas.clone(),
            elr: record.eligible_leader_replicas.clone().unwrap_or_default(),
            last_known_elr: record.last_known_elr.clone().unwrap_or_default(),
            previous_isr: PreviousIsr::default(),
            leader: record.leader,
            leader_recovery_state: recovery_state("PartitionRecord", record.leader_recovery_state)?,
            leader_epoch: record.leader_epoch,
            partition_epoch: record.partition_epoch,
        })
    }

    /// The partition after a change: partition epoch + 1, and leader epoch + 1 iff the record carries a leader, even the
    /// same one.
    pub fn merge(&self, record: &PartitionChangeRecord) -> Result<PartitionImage, ReplayError> {
        let replicas = record.replicas.clone().unwrap_or_else(|| self.replicas.clone());
        let directories = record.directories.clone().unwrap_or_else(|| self.directories.clone());
        let leader_changes = record.leader != NO_LEADER_CHANGE;
        let leader_recovery_state = match record.leader_recovery_state {
            -1 => self.leader_recovery_state,
            value => recovery_state("PartitionChangeRecord", value)?,
        };
        let or_kept = |change: &Option<Vec<BrokerId>>, kept: &[BrokerId]| change.clone().unwrap_or(kept.to_vec());
        let merged = PartitionImage {
            directories: parallel_directories((record.topic_id, record.partition_id), &replicas, directories)?,
            replicas,
            isr: or_kept(&record.isr, &self.isr),
            removing_replicas: or_kept(&record.removing_replicas, &self.removing_replicas),
            adding_replicas: or_kept(&record.adding_replicas, &self.adding_replicas),
            elr: or_kept(&record.eligible_leader_replicas, &self.elr),
            last_known_elr: or_kept(&record.last_known_elr, &self.last_known_elr),
            previous_isr: PreviousIsr::default(),
            leader: if leader_changes { record.leader } else { self.leader },
            leader_recovery_state,
            leader_epoch: if leader_changes { bumped("LeaderEpoch", self.leader_epoch)? } else { self.leader_epoch },
            partition_epoch: bumped("PartitionEpoch", self.partition_epoch)?,
        };
        Ok(PartitionImage { previous_isr: PreviousIsr::between(self, &merged), ..merged })
    }

    /// The absolute record that describes the partition.
    pub fn to_record(&self, topic_id: TopicId, partition_id: PartitionId) -> PartitionRecord {
        let unless_empty = |replicas: &Vec<BrokerId>| (!replicas.is_empty()).then(|| replicas.clone());
        PartitionRecord {
            partition_id,
            topic_id,
            replicas: self.replicas.clone(),
            isr: self.isr.clone(),
            removing_replicas: self.removing_replicas.clone(),
            adding_replicas: self.adding_replicas.clone(),
            leader: self.leader,
            leader_recovery_state: self.leader_recovery_state as i8,
            leader_epoch: self.leader_epoch,
            partition_epoch: self.partition_epoch,
            directories: self.directories.clone(),
            eligible_leader_replicas: unless_empty(&self.elr),
            last_known_elr: unless_empty(&self.last_known_elr),
        }
    }

    /// Whether the partition still waits for its first election (Kafka's NewPartition). It has no `state` znode until then.
    pub fn is_new(&self) -> bool {
        self.partition_epoch < 0
    }

    /// Whether both epochs can still rise. Only damaged metadata gets that far, and no change could be replayed then.
    pub fn can_change(&self) -> bool {
        Self::epochs_can_rise(self.leader_epoch, self.partition_epoch)
    }

    /// [`Self::can_change`], for a partition of which only the epochs are known.
    pub fn epochs_can_rise(leader_epoch: i32, partition_epoch: i32) -> bool {
        leader_epoch < i32::MAX && partition_epoch < i32::MAX
    }

    /// The broker that may act as the leader. A partition that cannot change has none: its leader could not be replaced after a crash,
    /// and would continue its epoch with a log that may have lost acknowledged records.
    pub fn acting_leader(&self) -> BrokerId {
        if self.can_change() { self.leader } else { Self::NO_LEADER }
    }

    /// The leader, or else the one that led last, if that is known.
    pub fn last_leader(&self) -> Option<BrokerId> {
        let leaders = [&self.leader].into_iter().chain(&self.last_known_elr).chain(&self.isr);
        leaders.copied().find(|leader| *leader != Self::NO_LEADER)
    }

    /// The replicas from which a leader can be elected cleanly, in Kafka's order: the ISR, or else the eligible leader replicas, or
    /// else the last known leader.
    pub fn electable(&self) -> &[BrokerId] {
        [&self.isr, &self.elr].into_iter().find(|replicas| !replicas.is_empty()).unwrap_or(&self.last_known_elr)
    }

    /// The change that raises the leader epoch and keeps the leader. None if the epochs cannot rise.
    pub fn leader_epoch_bump(&self, topic_id: TopicId, partition_id: PartitionId) -> Option<PartitionChangeRecord> {
        // A leader in the record raises the epoch, even if it is the same one.
        let record = PartitionChangeRecord { topic_id, partition_id, leader: self.leader, ..Default::default() };
        self.can_change().then_some(record)
    }

    /// Whether a reassignment is in progress.
    pub fn is_moving(&self) -> bool {
        !self.adding_replicas.is_empty() || !self.removing_replicas.is_empty()
    }

    /// The replicas from before the reassignment. All of them if there is none.
    pub fn origin(&self) -> Vec<BrokerId> {
        without(&self.replicas, &self.adding_replicas)
    }

    /// The replicas that it is to have in the end, the preferred leader first.
    pub fn target(&self) -> Vec<BrokerId> {
        without(&self.replicas, &self.removing_replicas)
    }

    /// Log directory of a replica, if it is one.
    pub fn directory(&self, broker_id: BrokerId) -> Option<Uuid> {
        let index = self.replicas.iter().position(|replica| *replica == broker_id)?;
        self.directories.get(index).copied()
    }
}

fn without(replicas: &[BrokerId], some: &[BrokerId]) -> Vec<BrokerId> {
    replicas.iter().copied().filter(|replica| !some.contains(replica)).collect()
}

/// One directory per replica. Kafka takes a list of nothing but MIGRATING, the empty one included, at any length.
fn parallel_directories(
    (topic_id, partition_id): (TopicId, PartitionId),
    replicas: &[BrokerId],
    directories: Vec<Uuid>,
) -> Result<Vec<Uuid>, ReplayError> {
    if directories.iter().all(|directory| *directory == DIRECTORY_MIGRATING) {
        return Ok(vec![DIRECTORY_MIGRATING; replicas.len()]);
    }
    if directories.len() != replicas.len() {
        let (replicas, directories) = (replicas.len(), directories.len());
        return Err(ReplayError::DirectoriesMismatch { topic_id, partition_id, replicas, directories });
    }
    Ok(directories)
}

fn recovery_state(record: &'static str, value: i8) -> Result<LeaderRecoveryState, ReplayError> {
    let field = "LeaderRecoveryState";
    LeaderRecoveryState::from_value(value).ok_or(ReplayError::InvalidValue { record, field, value: value.into() })
}

/// The next epoch. There is none after the largest, because a wrapped one may have been used before.
fn bumped(field: &'static str, current: i32) -> Result<i32, ReplayError> {
    let record = "PartitionChangeRecord";
    current.checked_add(1).ok_or(ReplayError::InvalidValue { record, field, value: i64::from(current) + 1 })
}
