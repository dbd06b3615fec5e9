//! The checks of a node's log directories against the converted metadata. No I/O.

use std::collections::BTreeSet;

use kedge_files::names::VOTER_DIR;
use kedge_log::{DirectoryKind, TopicPartition};
use kedge_metadata_state::{BrokerId, Image, TopicId};
use kedge_migration::{codes, readiness::Problem};
use kedge_raft::config::METADATA_LOG_DIR;

use crate::{
    conversion::NEVER_LED,
    log_dirs::{Entry, Identity, LogDir},
};

/// The partition directories of one log directory that need a `partition.metadata`, each with its topic's ID.
pub(crate) type MissingTopicIds = Vec<(String, TopicId)>;

/// The node's ID: the configured one, or else the generated one, which only its directories have.
pub(crate) fn node_id(configured: Option<BrokerId>, dirs: &[LogDir]) -> Option<BrokerId> {
    configured.or_else(|| dirs.iter().find_map(|dir| dir.identity.node_id()))
}

/// The directories on which a node has run since they were adopted.
pub(crate) fn started(dirs: &[LogDir]) -> Problem {
    let started = dirs.iter().filter(|dir| matches!(dir.identity, Identity::Adopted { has_started: true, .. }));
    Problem::new(codes::OFFLINE_STARTED, started.map(|dir| dir.path.display().to_string()))
}

/// As [`started`], except for a node that has only waited for a leader. A node serves nothing before its metadata log has a record
/// from one. A Kedge broker that is no voter keeps no such log, so any start of it counts.
pub(crate) fn joined_quorum(dirs: &[LogDir]) -> Problem {
    let has_other_data = |dir: &LogDir| matches!(dir.identity, Identity::Adopted { has_same_data: false, .. });
    let has_only_waited = dirs.iter().any(|dir| dir.has_metadata_log) && !dirs.iter().any(has_other_data);
    started(if has_only_waited { &[] } else { dirs })
}

pub(crate) fn in_use(dirs: &[LogDir]) -> Problem {
    let in_use = dirs.iter().filter(|dir| dir.is_in_use);
    Problem::new(codes::OFFLINE_RUNNING, in_use.map(|dir| format!("a process has locked {}", dir.path.display())))
}

/// The directories that do not belong to this node of this cluster.
pub(crate) fn identities(dirs: &[LogDir], node_id: Option<BrokerId>, cluster_id: &str) -> Problem {
    let reason = |dir: &LogDir| {
        let other_cluster = dir.identity.cluster_id().filter(|id| *id != cluster_id);
        let other_node = dir.identity.node_id().filter(|id| Some(*id) != node_id);
        match (&dir.identity, other_cluster, other_node) {
            (Identity::Unusable(reason), ..) => Some(reason.clone()),
            (Identity::Missing, ..) if dir.holds_replicas && dir.exists => Some("it has no meta.properties".to_owned()),
            (Identity::Missing, ..) if dir.holds_replicas => Some("it does not exist".to_owned()),
            (_, Some(other), _) => Some(format!("it belongs to cluster {other}")),
            (_, _, Some(other)) => Some(format!("it belongs to node {other}")),
            _ if node_id.is_none() => {
                Some("neither meta.properties nor the properties file has a broker.id".to_owned())
            }
            _ => None,
        }
    };
    let places = dirs.iter().filter_map(|dir| Some(format!("{} ({})", dir.path.display(), reason(dir)?)));
    Problem::new(codes::OFFLINE_LOG_DIRS, places)
}

/// The directories that this process must not write to.
pub(crate) fn owners(dirs: &[LogDir]) -> Problem {
    let foreign = dirs.iter().filter(|dir| dir.has_other_owner);
    let places = foreign.map(|dir| format!("{} (its files belong to another user)", dir.path.display()));
    Problem::new(codes::OFFLINE_LOG_DIRS, places)
}

/// The result of comparing a node's partition directories with the metadata.
#[derive(Debug, Default)]
pub(crate) struct Replicas {
    pub(crate) count: usize,
    /// For each log directory, in order.
    pub(crate) missing_topic_ids: Vec<MissingTopicIds>,
    pub(crate) problems: Vec<Problem>,
}

/// Finds everything that a broker in KRaft mode would set aside, or would lead without having it.
pub(crate) fn replicas(dirs: &[LogDir], node_id: BrokerId, image: &Image) -> Replicas {
    let mut result = Replicas::default();
    let mut report = |code, place| result.problems.push(Problem::new(code, [place]));
    let mut found = BTreeSet::new();
    for dir in dirs {
        let mut missing_topic_ids = Vec::new();
        for entry in &dir.entries {
            let path = || dir.path.join(&entry.name).display().to_string();
            match &entry.kind {
                Some(DirectoryKind::Partition(partition)) => {
                    let topic_id = assigned_topic_id(image, partition, node_id).filter(|_| dir.holds_replicas);
                    match (topic_id, &entry.topic_id) {
                        (None, _) => report(codes::OFFLINE_UNKNOWN_REPLICAS, path()),
                        _ if !found.insert(partition) => {
                            let place = format!("{} (also in another log directory)", path());
                            report(codes::OFFLINE_UNKNOWN_REPLICAS, place);
                        }
                        (Some(wanted), Ok(None)) => missing_topic_ids.push((entry.name.clone(), wanted)),
                        (Some(wanted), Ok(Some(stored))) if *stored == wanted => {}
                        (Some(wanted), Ok(Some(stored))) => {
                            let place = format!("{} (has {stored}, and the topic has {wanted})", path());
                            report(codes::OFFLINE_OTHER_TOPIC_ID, place);
                        }
                        (Some(_), Err(why)) => report(codes::OFFLINE_OTHER_TOPIC_ID, format!("{} ({why})", path())),
                    }
                }
                Some(DirectoryKind::Future(_)) => report(codes::OFFLINE_REASSIGNMENTS, path()),
                // In a directory with a journal, the metadata log is the one that the conversion has written.
                Some(DirectoryKind::Foreign) if entry.name == METADATA_LOG_DIR && dir.identity.journal().is_none() => {
                    report(codes::OFFLINE_STARTED, path());
                }
                Some(DirectoryKind::Foreign) if entry.name == VOTER_DIR => {
                    let place = format!("{} (a controller's data; run kedge migrate dismiss first)", path());
                    report(codes::OFFLINE_UNKNOWN_REPLICAS, place);
                }
                None if dir.holds_replicas => report(codes::OFFLINE_UNKNOWN_REPLICAS, path()),
                Some(DirectoryKind::Foreign | DirectoryKind::Delete | DirectoryKind::Stray) | None => {}
            }
        }
        result.missing_topic_ids.push(missing_topic_ids);
    }
    result.count = found.len();
    let is_broker = dirs.iter().any(|dir| dir.holds_replicas);
    for (at, topic, partition) in image.topics.partitions().filter(|_| is_broker) {
        if partition.isr.contains(&node_id) && partition.leader_epoch != NEVER_LED {
            let name = TopicPartition::new(&topic.name, at.partition_id);
            if !found.contains(&name) {
                report(codes::OFFLINE_MISSING_REPLICAS, name.to_string());
            }
        }
    }
    result
}

/// The directories of a broker that did not stop cleanly, if it will lead a partition there that has other replicas. After a power loss,
/// they would truncate their logs to what is left of this one.
pub(crate) fn unclean_shutdown(dirs: &[LogDir], node_id: BrokerId, image: &Image) -> Problem {
    let leads_others = |entry: &Entry| {
        let Some(DirectoryKind::Partition(name)) = &entry.kind else { return false };
        let partition = image.topics.get(&name.topic).and_then(|topic| topic.partitions.get(&name.partition));
        partition.is_some_and(|partition| partition.replicas.len() > 1 && partition.isr.contains(&node_id))
    };
    let unclean = dirs.iter().filter(|dir| !dir.is_in_use && !dir.has_clean_shutdown);
    let places = unclean.filter(|dir| dir.entries.iter().any(leads_others)).map(|dir| dir.path.display().to_string());
    Problem::new(codes::OFFLINE_UNCLEAN_SHUTDOWN, places)
}

/// The topic's ID, if the partition has a replica on this broker.
fn assigned_topic_id(image: &Image, partition: &TopicPartition, broker_id: BrokerId) -> Option<TopicId> {
    let topic = image.topics.get(&partition.topic)?;
    topic.partitions.get(&partition.partition)?.replicas.contains(&broker_id).then_some(topic.topic_id)
}
