//! What a Kedge node reports for `kedge status`: its own condition, and the cluster as its metadata has it. Pure.
//!
//! These are facts only. `kedge_health` decides what is a problem.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{BrokerId, Image, TimestampMs, image::MIN_INSYNC_REPLICAS};
use kedge_metadata_store::handover::VoterStatus;
use serde::{Deserialize, Serialize};

/// A report names at most this many replicas of each kind, and counts all of them.
pub const REPLICAS_NAMED_MAX: usize = 100;

/// The answer to [`NodeRequest::Report`](crate::node_api::NodeRequest::Report). It is for the role of the listener that was asked.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeReport {
    /// The registered brokers, including the fenced ones.
    pub brokers: BTreeMap<BrokerId, RegisteredBroker>,
    /// The voters, as far as the node knows their IDs.
    pub voters: BTreeMap<BrokerId, String>,
    /// `controller.quorum.bootstrap.servers`.
    pub bootstrap_controllers: Vec<String>,
    /// From a broker listener.
    pub broker: Option<BrokerReport>,
    /// From a controller listener.
    pub controller: Option<ControllerReport>,
}

/// A broker's registration.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct RegisteredBroker {
    /// A broker reports only the listener on which it was asked. A controller reports all of them.
    pub listeners: Vec<Listener>,
    /// `broker.rack`.
    pub rack: Option<String>,
    /// It may not lead or be in an ISR.
    pub is_fenced: bool,
}

/// An advertised listener.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Listener {
    /// Its name.
    pub name: String,
    /// Kafka's number of its security protocol.
    pub security_protocol: i16,
    /// `host:port`.
    pub address: String,
}

/// The brokers of an image, with the listener of this name or with all listeners.
pub fn registered_brokers(image: &Image, listener_name: Option<&str>) -> BTreeMap<BrokerId, RegisteredBroker> {
    let registered = image.cluster.brokers.iter().map(|(id, broker)| {
        let wanted = broker.listeners.iter().filter(|it| listener_name.is_none_or(|name| it.listener_name == name));
        let listeners = wanted.map(|it| Listener {
            name: it.listener_name.clone(),
            security_protocol: it.security_protocol,
            address: it.address(),
        });
        (*id, RegisteredBroker { listeners: listeners.collect(), rack: broker.rack.clone(), is_fenced: broker.fenced })
    });
    registered.collect()
}

/// The condition of a broker.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct BrokerReport {
    /// In ZooKeeper mode: whether its session is connected.
    pub is_zookeeper_connected: Option<bool>,
    /// In ZooKeeper mode: the broker that is the active controller.
    pub zookeeper_controller: Option<BrokerId>,
    /// Why it does not follow the metadata log.
    pub metadata_fault: Option<String>,
    /// Its `min.insync.replicas` for topics that have none of their own.
    pub min_insync_replicas: usize,
    /// Its log directories.
    pub disks: Vec<Disk>,
    /// Replicas whose log cannot be used.
    pub offline: Replicas,
    /// Replicas with known damage whose repair has not failed.
    pub repairing: Replicas,
    /// Replicas with known damage whose last repair has failed.
    pub unrepaired: Replicas,
    /// Elected replicas that do not serve their partition until the logs are compared or repaired.
    pub waiting: Replicas,
    /// The brokers whose logs they wait for.
    pub awaited_brokers: BTreeSet<BrokerId>,
    /// Its scrubs.
    pub scrub: Scrub,
}

/// Some of a broker's replicas.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Replicas {
    /// How many there are.
    pub count: usize,
    /// The first of them as `topic-partition`, each with what is wrong if that is known.
    pub named: Vec<(String, Option<String>)>,
}

impl FromIterator<(String, Option<String>)> for Replicas {
    fn from_iter<T: IntoIterator<Item = (String, Option<String>)>>(all: T) -> Replicas {
        let mut all = all.into_iter().fuse();
        let named = Vec::from_iter(all.by_ref().take(REPLICAS_NAMED_MAX));
        Replicas { count: named.len() + all.count(), named }
    }
}

/// A log directory.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Disk {
    /// Its path.
    pub path: String,
    /// Whether it works.
    pub state: DiskState,
    /// What is free on its file system. None if that was not measured.
    pub usable_bytes: Option<u64>,
}

/// See [`Disk`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum DiskState {
    /// It works.
    Online,
    /// It rejects records, or is about to.
    Full,
    /// An operation has not returned for seconds.
    Stalled,
    /// It is offline because an operation has not returned.
    Hung,
    /// It has failed. A state of a later version is read as this one.
    #[serde(other)]
    Offline,
}

/// When a node's files were checked.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Scrub {
    /// When the last scrub of a log ended. A controller knows only those since its start.
    pub last_ms: Option<TimestampMs>,
    /// When the log that has waited longest was scrubbed. Empty logs, and those in `never_scrubbed`, do not count.
    pub oldest_ms: Option<TimestampMs>,
    /// The logs with records that no scrub has checked yet.
    pub never_scrubbed: usize,
    /// The segments or metadata files that were repaired since the node started.
    pub repaired: u64,
}

/// The condition of a controller.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ControllerReport {
    /// Its part in the quorum.
    pub voter: VoterStatus,
    /// Why its metadata log has stopped working.
    pub failure: Option<String>,
    /// The files that a scrub could not repair, each with its problem.
    pub damaged_files: Vec<String>,
    /// Its scrubs.
    pub scrub: Scrub,
}

/// The answer to [`NodeRequest::Partitions`](crate::node_api::NodeRequest::Partitions).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct PartitionTable {
    /// All topics.
    pub topics: Vec<Topic>,
    /// The partitions that are being reassigned.
    pub reassignments: Vec<Reassignment>,
}

/// A topic.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Topic {
    /// Its name.
    pub name: String,
    /// None if each broker's default applies, or if it was not asked for.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub min_insync_replicas: Option<usize>,
    /// Its partitions.
    pub partitions: Vec<Partition>,
}

/// A partition. It travels as an array, which takes a third of the bytes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "PartitionFields", into = "PartitionFields")]
pub struct Partition {
    /// Its number.
    pub index: i32,
    /// Its leader.
    pub leader: Option<BrokerId>,
    /// Its replicas, including those that a reassignment adds.
    pub replicas: Vec<BrokerId>,
    /// Its ISR.
    pub in_sync: Vec<BrokerId>,
}

type PartitionFields = (i32, Option<BrokerId>, Vec<BrokerId>, Vec<BrokerId>);

impl From<PartitionFields> for Partition {
    fn from((index, leader, replicas, in_sync): PartitionFields) -> Partition {
        Partition { index, leader, replicas, in_sync }
    }
}

impl From<Partition> for PartitionFields {
    fn from(Partition { index, leader, replicas, in_sync }: Partition) -> PartitionFields {
        (index, leader, replicas, in_sync)
    }
}

/// A partition that is being reassigned.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Reassignment {
    /// Its topic.
    pub topic: String,
    /// Its number.
    pub partition: i32,
    /// The replicas that it gains.
    pub adding: Vec<BrokerId>,
    /// The replicas that it loses.
    pub removing: Vec<BrokerId>,
}

impl PartitionTable {
    /// The topics of an image, except those that are being deleted. Linear in the partitions.
    pub fn of(image: &Image) -> PartitionTable {
        let mut table = PartitionTable::default();
        let topics = image.topics.by_name.values().filter_map(|topic_id| image.topics.by_id.get(topic_id));
        for topic in topics.filter(|topic| !image.sidecar.topic_deletions.contains(&topic.topic_id)) {
            let mut partitions = Vec::with_capacity(topic.partitions.len());
            for (index, it) in &topic.partitions {
                let leader = Some(it.acting_leader()).filter(|id| *id >= 0);
                let (replicas, in_sync) = (it.replicas.clone(), it.isr.clone());
                partitions.push(Partition { index: *index, leader, replicas, in_sync });
                if !it.adding_replicas.is_empty() || !it.removing_replicas.is_empty() {
                    table.reassignments.push(Reassignment {
                        topic: topic.name.clone(),
                        partition: *index,
                        adding: it.adding_replicas.clone(),
                        removing: it.removing_replicas.clone(),
                    });
                }
            }
            let minimum = image.configs.topic(&topic.name).and_then(|configs| configs.get(MIN_INSYNC_REPLICAS));
            // With an invalid value, brokers require all replicas.
            let min_insync_replicas = minimum.map(|value| value.trim().parse().unwrap_or(usize::MAX));
            table.topics.push(Topic { name: topic.name.clone(), min_insync_replicas, partitions });
        }
        table
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn replicas_are_all_counted_and_only_the_first_are_named() {
        let replicas = Replicas::from_iter((0..250).map(|index| (format!("t-{index}"), None)));
        assert_eq!((replicas.count, replicas.named.len()), (250, REPLICAS_NAMED_MAX));
    }

    #[test]
    fn a_partition_is_an_array_and_an_unknown_disk_state_is_not_online() {
        let partition = Partition { index: 7, leader: None, replicas: vec![1, 2], in_sync: vec![2] };
        assert_eq!(serde_json::to_string(&partition).unwrap(), "[7,null,[1,2],[2]]");
        assert_eq!(serde_json::from_str::<Partition>("[7,null,[1,2],[2]]").unwrap(), partition);
        assert_eq!(serde_json::from_str::<DiskState>("\"melted\"").unwrap(), DiskState::Offline);
    }
}
