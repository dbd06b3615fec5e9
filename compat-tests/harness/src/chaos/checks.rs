//! The checks of a run: pure functions of the clients' history and of what the brokers showed.

mod compacted;
#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
};

use kedge_protocol::ErrorCode;

pub use self::compacted::equal_compacted_replicas;
use super::history::{GroupPartition, History, NOT_IDEMPOTENT_PRODUCER, Outcome};
use crate::oracle::{self, Fault, Observation, RecordName};

/// Something that must not happen.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Anomaly {
    /// The final log differs from what was acknowledged, or from what the group read earlier.
    InLog(Fault),
    /// What this consumer group read differs from what was acknowledged.
    InGroup(String, Fault),
    /// A `read_committed` consumer got a record whose transaction was never committed.
    AbortedRead(RecordName),
    /// The log has only a part of the transaction that begins with this record.
    TornTransaction(RecordName),
    /// The committed offset, and those that the history allows.
    WrongOffset(GroupPartition, Option<i64>, Vec<Option<i64>>),
    /// A broker shows a state of a topic, an ACL, a user or a quota that the history does not allow.
    WrongMetadata {
        /// The broker.
        broker_id: i32,
        /// Its name in the history.
        resource: String,
        /// Its state, or `None` if the broker does not show it.
        found: Option<String>,
        /// The same for each state that it may be in.
        allowed: Vec<Option<String>>,
    },
    /// Brokers show different states of this topic.
    BrokersDisagree(String),
    /// A leader does not apply the `max.message.bytes` that it shows.
    ConfigNotInForce(Probe),
    /// The replicas of a partition differ from this byte on.
    ReplicasDiffer(String, usize),
    /// The replicas of a compacted partition differ in this way, which compaction does not explain.
    CompactedReplicasDiffer(String, String),
    /// Something has not recovered.
    NotRecovered(String),
    /// A node ended by itself, panicked, could not apply the metadata, or removed committed records.
    NodeFailed(String),
    /// A client gave up.
    ClientFailed(String),
    /// This topic ID or producer ID was issued more than once.
    IdUsedTwice(String),
    /// A fault that must go unnoticed has caused an election for this partition.
    Disturbed(String),
    /// Clients could not write while a node was down, although `safe-to-restart` had approved its restart.
    Outage(String),
    /// A command crashed, did what it had to refuse, or did not do what it had to.
    CommandFailed(String),
    /// `kedge status` did not name this fault.
    NotInStatus(String),
}

/// A partition as a broker shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionView {
    /// The leader's id, or −1.
    pub leader: i32,
    /// Rises with each election.
    pub leader_epoch: i32,
    /// The preferred leader is first.
    pub replicas: Vec<i32>,
    /// In-sync replicas.
    pub isr: BTreeSet<i32>,
}

/// A topic as a broker shows it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TopicView {
    /// From DescribeConfigs.
    pub max_message_bytes: usize,
    /// By index.
    pub partitions: BTreeMap<i32, PartitionView>,
}

/// What one broker tells clients.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerView {
    /// The ids of the live brokers.
    pub brokers: BTreeSet<i32>,
    /// By name.
    pub topics: BTreeMap<String, TopicView>,
    /// The state of each ACL, user and quota, by its name in the history.
    pub security: BTreeMap<String, String>,
}

impl BrokerView {
    /// The state of a resource as `clients/MetadataWriter.java` reports it, or `None` if the broker does not show the resource.
    fn state(&self, resource: &str) -> Option<String> {
        let Some(topic) = resource.strip_prefix("topic/") else { return self.security.get(resource).cloned() };
        let TopicView { max_message_bytes, partitions } = self.topics.get(topic)?;
        let replicas = partitions.get(&0).into_iter().flat_map(|first| &first.replicas);
        let replicas = replicas.map(i32::to_string).collect::<Vec<_>>().join("+");
        Some(format!("limit={max_message_bytes},partitions={},replicas={replicas}", partitions.len()))
    }
}

/// The view of every broker, by its id.
pub type Views = BTreeMap<i32, BrokerView>;

/// A leader's answers to two batches with `acks=all`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Probe {
    /// The topic.
    pub topic: String,
    /// To a batch of exactly `max.message.bytes`.
    pub at_limit: ErrorCode,
    /// To a batch that is one byte larger.
    pub above_limit: ErrorCode,
}

/// No record that was acknowledged or read is lost, duplicated, moved or reordered in the final log.
pub fn records_in_log(history: &History) -> Vec<Anomaly> {
    let mut known = [&history.acknowledged[..], &history.read_by_group].concat();
    known.extend(history.read_with_defaults.values().flatten().cloned());
    judge(&known, &history.final_log).map(Anomaly::InLog).collect()
}

/// The `read_committed` group has read every acknowledged record at its offset. It may have read one again after a rebalance.
pub fn records_in_group(history: &History) -> Vec<Anomaly> {
    let faults = judge(&history.acknowledged, &history.read_by_group);
    faults.map(|fault| Anomaly::InGroup("readers".to_owned(), fault)).collect()
}

/// The same for each group with default settings, which reads only this topic.
pub fn records_in_default_groups(history: &History, topic: &str) -> Vec<Anomaly> {
    let acknowledged: Vec<Observation> =
        history.acknowledged.iter().filter(|it| *it.place.topic == *topic).cloned().collect();
    let mut anomalies = Vec::new();
    for (group, read) in &history.read_with_defaults {
        anomalies.extend(judge(&acknowledged, read).map(|fault| Anomaly::InGroup(group.clone(), fault)));
    }
    anomalies
}

/// The oracle's faults, without those that a producer accepts if it is not idempotent.
fn judge(known: &[Observation], read: &[Observation]) -> impl Iterator<Item = Fault> + use<> {
    oracle::judge(known, read).faults.into_iter().filter(|fault| match fault {
        Fault::Duplicated(record, _) | Fault::Reordered(record, _) => record.producer != NOT_IDEMPOTENT_PRODUCER,
        _ => true,
    })
}

/// No ID occurs twice. `kind` names them in the anomaly.
pub fn unique_ids<T: Ord + fmt::Display>(kind: &str, ids: &[T]) -> Vec<Anomaly> {
    let mut seen = BTreeSet::new();
    ids.iter().filter(|id| !seen.insert(*id)).map(|id| Anomaly::IdUsedTwice(format!("{kind} {id}"))).collect()
}

/// No aborted record was read, and the final log has each transaction whole or not at all.
pub fn transactions(history: &History) -> Vec<Anomaly> {
    let in_log: BTreeSet<&RecordName> = history.final_log.iter().map(|it| &it.record).collect();
    let in_group: BTreeSet<&RecordName> = history.read_by_group.iter().map(|it| &it.record).collect();
    let mut anomalies = Vec::new();
    for (first, transaction) in &history.transactions {
        let sequences = first.sequence..first.sequence + transaction.n_records;
        let records = sequences.map(|sequence| RecordName { producer: first.producer.clone(), sequence });
        if transaction.outcome == Outcome::Refused {
            let read = records.filter(|record| in_log.contains(record) || in_group.contains(record));
            anomalies.extend(read.map(Anomaly::AbortedRead));
        } else if (1..transaction.n_records).contains(&(records.filter(|it| in_log.contains(it)).count() as u64)) {
            anomalies.push(Anomaly::TornTransaction(first.clone()));
        }
    }
    anomalies
}

/// Each committed offset is that of the last acknowledged commit, or of a later one whose outcome is unknown.
pub fn committed_offsets(history: &History) -> Vec<Anomaly> {
    let keys: BTreeSet<&GroupPartition> = history.commits.keys().chain(history.final_offsets.keys()).collect();
    let check = |key: &GroupPartition| {
        let mut allowed = vec![None];
        for commit in history.commits.get(key).into_iter().flatten() {
            match commit.outcome {
                Outcome::Acknowledged => allowed = vec![Some(commit.offset)],
                Outcome::Unknown => allowed.push(Some(commit.offset)),
                Outcome::Refused => {}
            }
        }
        let found = history.final_offsets.get(key).copied();
        (!allowed.contains(&found)).then(|| Anomaly::WrongOffset(key.clone(), found, allowed))
    };
    keys.into_iter().filter_map(check).collect()
}

/// Every broker shows each resource as its last acknowledged write left it. A write whose outcome is unknown may take effect at any
/// time, so the client avoids such a resource from then on. No write may be in flight while the views are taken.
pub fn metadata_writes(history: &History, views: &Views) -> Vec<Anomaly> {
    let mut anomalies = Vec::new();
    for (resource, writes) in &history.metadata_writes {
        let states = |outcome| writes.iter().filter(move |it| it.outcome == outcome).map(|it| it.state.clone());
        let mut allowed = vec![states(Outcome::Acknowledged).next_back().flatten()];
        allowed.extend(states(Outcome::Unknown));
        for (&broker_id, view) in views {
            let found = view.state(resource);
            if !allowed.contains(&found) {
                let resource = resource.clone();
                anomalies.push(Anomaly::WrongMetadata { broker_id, resource, found, allowed: allowed.clone() });
            }
        }
    }
    anomalies
}

/// No partition of these topics has had an election between the two views.
pub fn undisturbed(before: &BrokerView, after: &BrokerView, topics: &[&str]) -> Vec<Anomaly> {
    let epochs = |view: &BrokerView| -> BTreeSet<(String, i32)> {
        let topics = view.topics.iter().filter(|(topic, _)| topics.contains(&topic.as_str()));
        let partitions = topics.flat_map(|(topic, view)| view.partitions.iter().map(move |it| (topic, it)));
        partitions.map(|(topic, (index, it))| (format!("{topic}-{index}"), it.leader_epoch)).collect()
    };
    epochs(before).difference(&epochs(after)).map(|(partition, _)| Anomaly::Disturbed(partition.clone())).collect()
}

/// All brokers show the same topics, with the same config, leaders and replicas.
pub fn brokers_agree(views: &Views) -> Vec<Anomaly> {
    let topics: BTreeSet<&String> = views.values().flat_map(|view| view.topics.keys()).collect();
    let differs = |topic: &&String| {
        let states: Vec<_> = views.values().map(|view| view.topics.get(*topic)).collect();
        states.windows(2).any(|pair| pair[0] != pair[1])
    };
    topics.into_iter().filter(differs).map(|topic| Anomaly::BrokersDisagree(topic.clone())).collect()
}

/// Every broker lists all brokers, and shows every partition with a full ISR and its preferred leader.
pub fn full_replication(views: &Views) -> Vec<Anomaly> {
    let mut problems = Vec::new();
    for (broker_id, view) in views {
        if !view.brokers.iter().eq(views.keys()) {
            problems.push(format!("broker {broker_id} lists the brokers {:?}", view.brokers));
        }
        for (topic, TopicView { partitions, .. }) in &view.topics {
            for (index, partition) in partitions {
                let is_in_sync = partition.replicas.iter().all(|replica| partition.isr.contains(replica));
                if !is_in_sync || partition.replicas.first() != Some(&partition.leader) {
                    problems.push(format!("broker {broker_id} shows {topic}-{index} as {partition:?}"));
                }
            }
        }
    }
    problems.into_iter().map(Anomaly::NotRecovered).collect()
}

/// Each leader accepts a batch of its topic's `max.message.bytes`, and refuses a larger one.
pub fn configs_in_force(probes: &[Probe]) -> Vec<Anomaly> {
    let is_wrong = |it: &&Probe| (it.at_limit, it.above_limit) != (ErrorCode::NONE, ErrorCode::MESSAGE_TOO_LARGE);
    probes.iter().filter(is_wrong).cloned().map(Anomaly::ConfigNotInForce).collect()
}

/// The logs of a partition's replicas have the same bytes.
pub fn equal_replicas(partition: &str, logs: &[Vec<u8>]) -> Option<Anomaly> {
    let pair = logs.windows(2).find(|pair| pair[0] != pair[1])?;
    let n_equal_bytes = pair[0].iter().zip(&pair[1]).take_while(|(first, second)| first == second).count();
    Some(Anomaly::ReplicasDiffer(partition.to_owned(), n_equal_bytes))
}

/// Every counter of [`History::progress`] that `before` has is higher now.
pub fn clients_progress(before: &BTreeMap<String, usize>, history: &History) -> Vec<Anomaly> {
    let stalled = history.progress().into_iter().filter(|(name, count)| before.get(name) >= Some(count));
    stalled.map(|(name, count)| Anomaly::NotRecovered(format!("{name} stay at {count}"))).collect()
}

/// A node's log shows no panic, no metadata that Apache Kafka could not apply, and no removal of committed records from one of these
/// topics.
pub fn node_log(node: &str, log: &str, topics: &[&str]) -> Vec<Anomaly> {
    let removes_records =
        |line: &str| line.contains("truncating below the high watermark") && topics.iter().any(|it| line.contains(it));
    let is_failure = |line: &str| line.contains("panicked at") || line.contains("Encountered metadata ");
    let lines = log.lines().filter(|line| is_failure(line) || removes_records(line));
    lines.map(|line| Anomaly::NodeFailed(format!("{node} logged: {line}"))).collect()
}

impl fmt::Display for Anomaly {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Anomaly::InLog(fault) => write!(f, "in the final log, {fault}"),
            Anomaly::InGroup(group, fault) => write!(f, "in what group {group} read, {fault}"),
            Anomaly::AbortedRead(record) => write!(f, "aborted read: {record}"),
            Anomaly::TornTransaction(first) => write!(f, "only a part of the transaction of {first} is in the log"),
            Anomaly::WrongOffset((group, topic, partition), found, allowed) => {
                write!(f, "group {group} has the offset {found:?} for {topic}-{partition}, not one of {allowed:?}")
            }
            Anomaly::WrongMetadata { broker_id, resource, found, allowed } => {
                let state = |state: &Option<String>| state.clone().unwrap_or_else(|| "absent".to_owned());
                let allowed = allowed.iter().map(state).collect::<Vec<_>>().join(" or ");
                write!(f, "broker {broker_id} shows {resource} as {}, not as {allowed}", state(found))
            }
            Anomaly::BrokersDisagree(topic) => write!(f, "the brokers disagree about topic {topic}"),
            Anomaly::ConfigNotInForce(Probe { topic, at_limit, above_limit }) => {
                write!(f, "the leader of {topic} answers {at_limit:?} at max.message.bytes and {above_limit:?} above")
            }
            Anomaly::ReplicasDiffer(partition, byte) => write!(f, "the replicas of {partition} differ at byte {byte}"),
            Anomaly::CompactedReplicasDiffer(partition, how) => write!(f, "the replicas of {partition} differ: {how}"),
            Anomaly::NotRecovered(what) => write!(f, "not recovered: {what}"),
            Anomaly::NodeFailed(what) => write!(f, "{what}"),
            Anomaly::ClientFailed(what) => write!(f, "a client failed: {what}"),
            Anomaly::IdUsedTwice(id) => write!(f, "{id} was issued twice"),
            Anomaly::Disturbed(partition) => write!(f, "a step of a clock caused an election for {partition}"),
            Anomaly::Outage(what) => write!(f, "an approved restart caused an outage: {what}"),
            Anomaly::NotInStatus(what) => write!(f, "kedge status did not name {what}"),
            Anomaly::CommandFailed(what) => write!(f, "a command failed: {what}"),
        }
    }
}
