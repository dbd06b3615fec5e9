//! Gives every partition a leader whose log is complete, and adds the topics and partitions that exist only on the brokers. No I/O.
//!
//! # Why the ISR cannot be taken as it is
//!
//! A leader acts on the response to AlterPartition. It may have removed a follower from the ISR, and acknowledged records without it,
//! although every remaining copy of the metadata still lists that follower. Electing that follower would make the others truncate those
//! records. There may also have been whole elections that no copy has.
//!
//! The recovered ISR therefore has one member, which is chosen from the logs themselves (`Election::most_complete`). The other replicas
//! truncate to it and rejoin the ISR as usual. The leader epoch rises above that of every log, so that a follower finds where its log
//! diverges. If no replica that may be in sync has its log, and the ISR is not lost altogether, the partition stays offline and waits for
//! it.
//!
//! Acknowledged records can still be missing if the replicas that had them are lost, or have lost unsynced data. [`Findings`] names the
//! partitions whose leader or whole ISR is lost.
//!
//! `the_replica_with_all_acknowledged_records_is_the_only_one_in_the_isr` in `tests.rs` has a case for each rule.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kedge_metadata_state::{
    BrokerId, Image, PartitionId, TopicId, TopicIdPartition,
    image::{LeaderRecoveryState, PartitionImage, PreviousIsr, TopicImage, topics::DIRECTORY_MIGRATING},
    records::{MetadataRecord, PartitionRecord, RemoveTopicRecord},
};

use crate::{
    backup::{BrokerState, Replica},
    choice::Refusal,
};

const LEADER_EPOCHS_SKIPPED: i32 = 1_000;
/// Few, because a rollback has to raise the version of each partition's znode to this epoch. No log stores it, and requests name it
/// together with the leader epoch.
const PARTITION_EPOCHS_SKIPPED: i32 = 10;

/// The logs of one partition.
type Logs<'a> = BTreeMap<BrokerId, &'a Replica>;
type TopicLogs<'a> = BTreeMap<PartitionId, Logs<'a>>;

/// What the operator has to know. Partitions are named as their directories are.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Findings {
    pub created_topics: BTreeSet<String>,
    /// Partitions that were created, or have had an election, after the metadata.
    pub newer_partitions: Vec<String>,
    /// Partitions that get another leader because the log of the last one was not found.
    pub lost_leaders: Vec<String>,
    /// Partitions whose in-sync replicas are all lost, so that another one is elected.
    pub lost_isrs: Vec<String>,
    /// Partitions that wait for a log that was not found.
    pub offline_partitions: Vec<String>,
}

impl Findings {
    pub fn has_newer_logs(&self) -> bool {
        !self.newer_partitions.is_empty()
    }
}

/// The brokers that are not running must be fenced in `image`. The metadata of `rejected_brokers` may have topics that `image`
/// has never had.
pub(super) fn rebuild(
    image: &mut Image,
    brokers: &BTreeMap<BrokerId, &BrokerState>,
    rejected_brokers: &BTreeSet<BrokerId>,
) -> Result<Findings, Refusal> {
    let mut findings = Findings::default();
    let mut logs_by_topic = BTreeMap::new();
    for (name, (topic_id, logs)) in find_logs(image, brokers, rejected_brokers)? {
        if !image.topics.by_id.contains_key(&topic_id) {
            add_topic(image, name, topic_id);
            findings.created_topics.insert(name.to_owned());
        }
        add_partitions(image, topic_id, &logs);
        logs_by_topic.insert(topic_id, logs);
    }
    let no_logs = Logs::new();
    for (at, topic, partition) in image.topics.clone().partitions() {
        let logs = logs_by_topic.get(&at.topic_id).and_then(|logs| logs.get(&at.partition_id)).unwrap_or(&no_logs);
        let name = || format!("{}-{}", topic.name, at.partition_id);
        let election = Election { image, brokers, partition, logs };
        let (recovered, outcome) = election.hold();
        match outcome {
            Outcome::Unremarkable => {}
            Outcome::NewerLogs => findings.newer_partitions.push(name()),
            Outcome::LostLeader => findings.lost_leaders.push(name()),
            Outcome::LostIsr => findings.lost_isrs.push(name()),
            Outcome::Offline => findings.offline_partitions.push(name()),
        }
        image.topics.put_partition(at, recovered);
    }
    Ok(findings)
}

/// The logs by topic name, without those of deleted topics.
fn find_logs<'a>(
    image: &Image,
    brokers: &BTreeMap<BrokerId, &'a BrokerState>,
    rejected_brokers: &BTreeSet<BrokerId>,
) -> Result<BTreeMap<&'a str, (TopicId, TopicLogs<'a>)>, Refusal> {
    let mut found: BTreeMap<&str, (TopicId, TopicLogs<'_>)> = BTreeMap::new();
    for (broker_id, broker) in brokers {
        for replica in &broker.replicas {
            let is_rejected = rejected_brokers.contains(broker_id);
            let Some(topic_id) = topic_of_log(image, *broker_id, replica, is_rejected) else { continue };
            let (found_id, logs) = found.entry(&replica.topic).or_insert((topic_id, TopicLogs::new()));
            if *found_id != topic_id {
                let first = *logs.values().flat_map(Logs::keys).next().expect("the other ID was found in a log");
                return Err(Refusal::TwoTopics { topic: replica.topic.clone(), first, second: *broker_id });
            }
            logs.entry(replica.partition).or_default().insert(*broker_id, replica);
        }
    }
    Ok(found)
}

/// The topic to which a broker's log belongs. None if the log is left over from a deleted topic, and must not be elected.
///
/// A log without a topic ID counts only if the metadata assigns that partition to this broker. A log with an ID that the metadata lacks is
/// either of a deleted topic, or of one that was created later. It is kept if the broker cannot rule out the latter, or if the broker's
/// metadata was rejected. A deleted topic that comes back can be deleted again, whereas a new one that is dropped loses its records.
fn topic_of_log(image: &Image, broker_id: BrokerId, replica: &Replica, is_broker_rejected: bool) -> Option<TopicId> {
    let known_id = image.topics.by_name.get(&replica.topic).copied();
    let is_assigned =
        |id: &TopicId| image.topics.partition(id, replica.partition).is_some_and(|it| it.replicas.contains(&broker_id));
    let topic_id = replica.topic_id().or(known_id.filter(is_assigned))?;
    (Some(topic_id) == known_id || replica.may_be_new || is_broker_rejected).then_some(topic_id)
}

/// Adds a topic that only the brokers have. If the metadata has another one of that name, that one was deleted, because no broker has a log
/// of it.
fn add_topic(image: &mut Image, name: &str, topic_id: TopicId) {
    if let Some(&deleted_id) = image.topics.by_name.get(name) {
        let removal = MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: deleted_id });
        *image = image.with_records([&removal.into()]).expect("the topic exists");
    }
    image.topics.insert(Arc::new(TopicImage { name: name.to_owned(), topic_id, partitions: BTreeMap::new() }));
}

/// A topic's partitions have consecutive numbers. One that no broker has gets the replicas of the next.
fn add_partitions(image: &mut Image, topic_id: TopicId, logs: &TopicLogs<'_>) {
    for partition_id in logs.keys().next_back().into_iter().flat_map(|last| 0..=*last) {
        if image.topics.partition(&topic_id, partition_id).is_some() {
            continue;
        }
        let (_, next_logs) = logs.range(partition_id..).next().expect("the last one has logs");
        let mut replicas = Vec::from_iter(next_logs.keys().copied());
        // This distributes the preferred leaders over the brokers.
        replicas.rotate_left(partition_id.unsigned_abs() as usize % next_logs.len());
        let record = PartitionRecord {
            isr: replicas.clone(),
            replicas,
            leader: PartitionImage::NO_LEADER,
            leader_epoch: -1,
            partition_epoch: -1,
            ..PartitionRecord::default()
        };
        let partition = PartitionImage::from_record(&record).expect("it lists no directories");
        image.topics.put_partition(TopicIdPartition { topic_id, partition_id }, partition);
    }
}

enum Outcome {
    Unremarkable,
    NewerLogs,
    LostLeader,
    LostIsr,
    Offline,
}

struct Election<'a> {
    image: &'a Image,
    brokers: &'a BTreeMap<BrokerId, &'a BrokerState>,
    partition: &'a PartitionImage,
    logs: &'a Logs<'a>,
}

impl Election<'_> {
    /// The ISR has one member afterwards, because the leader may have removed the others in a record that is lost.
    fn hold(&self) -> (PartitionImage, Outcome) {
        let before = self.partition;
        let last_epoch = self.logs.values().map(|log| log.last_epoch).fold(before.leader_epoch, i32::max);
        let has_newer_logs = last_epoch > before.leader_epoch || before.is_new();
        let mut after = PartitionImage {
            leader: PartitionImage::NO_LEADER,
            leader_epoch: last_epoch.saturating_add(LEADER_EPOCHS_SKIPPED),
            partition_epoch: before.partition_epoch.saturating_add(PARTITION_EPOCHS_SKIPPED),
            previous_isr: PreviousIsr::default(),
            // Lost records may have brought the ISR back to its minimum.
            elr: Vec::new(),
            last_known_elr: Vec::new(),
            ..before.clone()
        };
        if has_newer_logs {
            self.add_newer_replicas(&mut after);
        }
        // A last known leader that has crashed may lack records that the eligible leader replicas have.
        let last_leader = before.last_leader().filter(|leader| before.electable().contains(leader));
        let last_leader = last_leader.or(before.electable().first().copied());
        let Some(elected) = self.most_complete(&after.replicas, last_leader, has_newer_logs) else {
            after.isr = last_leader.into_iter().collect();
            return (after, Outcome::Offline);
        };
        after.isr = vec![elected];
        if self.image.cluster.is_active(elected) {
            after.leader = elected;
        }
        if Some(elected) != last_leader {
            after.leader_recovery_state = LeaderRecoveryState::Recovered;
        }
        let outcome = match last_leader {
            _ if has_newer_logs => Outcome::NewerLogs,
            _ if self.is_isr_lost() && !self.logs.is_empty() => Outcome::LostIsr,
            Some(leader) if leader != elected && !self.logs.contains_key(&leader) => Outcome::LostLeader,
            _ => Outcome::Unremarkable,
        };
        (after, outcome)
    }

    /// The partition may have been reassigned. Nothing is removed, and the brokers report their directories again.
    fn add_newer_replicas(&self, after: &mut PartitionImage) {
        let before = self.partition;
        let newer = self.logs.iter().filter(|(_, log)| log.last_epoch > before.leader_epoch).map(|(id, _)| *id);
        after.replicas.extend(newer.filter(|id| !before.replicas.contains(id)));
        after.directories = vec![DIRECTORY_MIGRATING; after.replicas.len()];
        after.adding_replicas.clear();
        after.removing_replicas.clear();
    }

    fn is_running(&self, broker_id: BrokerId) -> bool {
        self.brokers.get(&broker_id).is_some_and(|broker| broker.is_running)
    }

    /// Whether every member of the ISR is lost or has no log at all. Waiting for them would not help: they would come back with empty
    /// disks, and make the other replicas truncate.
    fn is_isr_lost(&self) -> bool {
        self.partition.electable().iter().all(|id| self.brokers.get(id).is_none_or(|broker| broker.replicas.is_empty()))
    }

    /// The replica that becomes the only member of the ISR. None if the partition has to wait for a log that was not found.
    ///
    /// A leader that still runs stays, unless a log shows a later election. It has every acknowledged record, and it has appended more
    /// since the brokers answered, so its reported end may not be the highest. Otherwise the most complete log wins, among the replicas
    /// that may be in sync.
    fn most_complete(
        &self,
        replicas: &[BrokerId],
        last_leader: Option<BrokerId>,
        has_newer_logs: bool,
    ) -> Option<BrokerId> {
        let (leader, isr) = (&self.partition.leader, self.partition.electable());
        if self.logs.is_empty() {
            // It was created just before the quorum was lost, or deleted after an old backup.
            return last_leader.filter(|_| replicas.iter().all(|id| self.brokers.contains_key(id)));
        }
        if !has_newer_logs && self.logs.contains_key(leader) && self.is_running(*leader) {
            return Some(*leader);
        }
        if !has_newer_logs && !self.is_isr_lost() && !isr.iter().any(|id| self.logs.contains_key(id)) {
            return None;
        }
        let candidates =
            || self.logs.iter().filter(|(id, log)| replicas.contains(id) && self.may_be_in_sync(**id, log));
        let lowest_end = end_of_expired_logs(candidates().map(|(_, log)| *log));
        candidates()
            .filter(|(_, log)| Some(log.end_offset) >= lowest_end)
            .max_by_key(|(id, log)| self.completeness(**id, log, last_leader))
            .map(|(id, _)| *id)
    }

    /// Whether a replica may have all acknowledged records.
    ///
    /// Besides the members of the ISR, that is any replica with records of the last known leader or a later one, because it may have joined
    /// the ISR since. Any other was behind, and its log may end in records that were never committed. If the whole ISR is lost, every
    /// replica is better than none.
    fn may_be_in_sync(&self, broker_id: BrokerId, log: &Replica) -> bool {
        self.is_isr_lost()
            || self.partition.electable().contains(&broker_id)
            || log.last_epoch >= self.partition.leader_epoch
    }

    /// The key by which the most complete log is chosen.
    ///
    /// The leader epoch comes before the offset, because a longer log of an earlier epoch ends in records that a later leader did not have.
    /// Between equal logs, a running broker is preferred, because it can lead at once, and then the last leader.
    fn completeness(&self, broker_id: BrokerId, log: &Replica, last_leader: Option<BrokerId>) -> impl Ord + use<> {
        (log.last_epoch, log.end_offset, self.is_running(broker_id), Some(broker_id) == last_leader)
    }
}

/// The highest end among the logs whose records have all expired. No log that ends before it may be elected.
///
/// Such a log has no leader epoch, so it would lose every comparison. But consumers have seen its offsets, and a shorter log would issue
/// them again for other records.
fn end_of_expired_logs<'a>(logs: impl Iterator<Item = &'a Replica>) -> Option<i64> {
    logs.filter(|log| log.last_epoch < 0).map(|log| log.end_offset).max()
}
