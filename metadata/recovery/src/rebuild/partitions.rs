//! Gives every partition a leader whose log is complete, and adds the topics and partitions that exist only on the brokers. No I/O.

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
            let known_id = image.topics.by_name.get(&replica.topic).copied();
            // A log without a topic ID may be left over from a deleted topic of the same name.
            let is_assigned = |id: &TopicId| {
                image.topics.partition(id, replica.partition).is_some_and(|it| it.replicas.contains(broker_id))
            };
            let topic_id = replica.topic_id().or(known_id.filter(is_assigned));
            let may_be_new = replica.may_be_new || rejected_brokers.contains(broker_id);
            let Some(topic_id) = topic_id.filter(|id| Some(*id) == known_id || may_be_new) else { continue };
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

/// A topic of the same name was deleted, because no broker has a log of it.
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
        // This spreads the preferred leaders.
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
            ..before.clone()
        };
        if has_newer_logs {
            self.add_newer_replicas(&mut after);
        }
        let last_leader = Some(before.leader).filter(|leader| *leader >= 0).or(before.isr.first().copied());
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

    /// Its members would come back with empty disks, and make the other replicas truncate.
    fn is_isr_lost(&self) -> bool {
        self.partition.isr.iter().all(|id| self.brokers.get(id).is_none_or(|broker| broker.replicas.is_empty()))
    }

    fn most_complete(
        &self,
        replicas: &[BrokerId],
        last_leader: Option<BrokerId>,
        has_newer_logs: bool,
    ) -> Option<BrokerId> {
        let PartitionImage { leader, leader_epoch, isr, .. } = self.partition;
        if self.logs.is_empty() {
            // It was created just before the quorum was lost, or deleted after an old backup.
            return last_leader.filter(|_| replicas.iter().all(|id| self.brokers.contains_key(id)));
        }
        // A running leader has appended more since the logs were compared.
        if !has_newer_logs && self.logs.contains_key(leader) && self.is_running(*leader) {
            return Some(*leader);
        }
        let is_isr_lost = self.is_isr_lost();
        if !has_newer_logs && !is_isr_lost && !isr.iter().any(|id| self.logs.contains_key(id)) {
            return None;
        }
        // A replica with records of the last leader may have joined the ISR since.
        let may_be_in_sync =
            |id: &BrokerId, log: &Replica| is_isr_lost || isr.contains(id) || log.last_epoch >= *leader_epoch;
        let candidates = || self.logs.iter().filter(|(id, log)| replicas.contains(id) && may_be_in_sync(id, log));
        // A log whose records have all expired has no epoch. One that ends earlier would issue its offsets again.
        let expired_end = candidates().filter(|(_, log)| log.last_epoch < 0).map(|(_, log)| log.end_offset).max();
        candidates()
            .filter(|(_, log)| Some(log.end_offset) >= expired_end)
            .max_by_key(|(id, log)| (log.last_epoch, log.end_offset, self.is_running(**id), Some(**id) == last_leader))
            .map(|(id, _)| *id)
    }
}
