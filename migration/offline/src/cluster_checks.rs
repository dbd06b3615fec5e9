//! The checks of the cluster and its metadata. No I/O.
//!
//! They add to those of `kedge migrate preflight` and `kedge handover check`.

use std::collections::BTreeSet;

use kedge_config::kraft::ZooKeeperBroker;
use kedge_config_schema::{topic_config, validate_topic_config};
use kedge_inspect::tree::findings;
use kedge_metadata_state::{
    BrokerId, Image,
    image::{ConfigResource, ConfigResourceType, is_true},
};
use kedge_migration::{
    codes,
    handover::{metadata_problems, name_of},
    readiness::{self, Problem},
    topic_checks::{self, CONFLUENT_TIERING, REMOTE_STORAGE_SYSTEM},
};
use kedge_tree_reader::Summary;
use kedge_zookeeper::{
    offline::{ClusterState, Holder},
    tree::DecodedZnodes,
};

use crate::{
    conversion::is_changed,
    lock,
    options::{ExportOptions, Target},
    settings_checks,
};

pub(crate) const UNCLEAN_ELECTION: &str = "unclean.leader.election.enable";
const LISTENER_KEYS: [&str; 3] = ["listeners", "advertised.listeners", "listener.security.protocol.map"];

/// Why the cluster is not stopped, if it is not.
pub(crate) fn not_stopped(state: &ClusterState) -> Option<Problem> {
    match state.brokers.is_empty() {
        true => lock::acquire(&state.holder, 0).err(),
        false => other_quorum(state).or_else(|| Some(running(state.brokers.iter()))),
    }
}

pub(crate) fn other_quorum(state: &ClusterState) -> Option<Problem> {
    lock::acquire(&state.holder, 0).err().filter(|_| matches!(state.holder, Holder::Quorum(_)))
}

pub(crate) fn running(broker_ids: impl Iterator<Item = impl std::fmt::Display>) -> Problem {
    Problem::new(codes::OFFLINE_RUNNING, broker_ids.map(|id| format!("broker {id} is registered in ZooKeeper")))
}

/// The preflight checks, on what both readers have found.
pub(crate) fn preflight(
    summary: &Summary,
    read: &DecodedZnodes,
    broker: &ZooKeeperBroker,
    options: &ExportOptions,
) -> Vec<Problem> {
    let mut findings = findings(summary, &Default::default(), None);
    findings.without_brokers.clone_from(&options.without_brokers);
    if let Some(value) = broker.get(CONFLUENT_TIERING) {
        findings.topics.add_broker_config("the properties file", CONFLUENT_TIERING, value);
    }
    findings.uncarried.encoded_configs = read.uncarried.encoded_configs.clone();
    let reported: BTreeSet<String> = findings.bad_znodes.iter().map(|bad| bad.place.clone()).collect();
    let of_first_reader = read.bad.iter().chain(&read.unusable);
    findings.bad_znodes.extend(of_first_reader.filter(|bad| !reported.contains(&bad.place)).cloned());

    let is_running = !summary.brokers.is_empty();
    let mut problems = readiness::check(&findings);
    problems.retain(|problem| {
        codes::OFFLINE_PREFLIGHT.contains(&problem.code)
            || (is_running && codes::OFFLINE_PREFLIGHT_WHILE_RUNNING.contains(&problem.code))
    });
    problems.push(reassignments(summary));
    problems.extend(match options.target {
        Target::Kedge => topic_checks::against_kedge_brokers(&findings),
        Target::ApacheKafka => findings.topics.tiered.first().and_then(|topic| without_tiered_storage(broker, topic)),
    });
    problems
}

/// Apache Kafka does not start with a tiered topic unless tiered storage is enabled.
fn without_tiered_storage(broker: &ZooKeeperBroker, topic: &str) -> Option<Problem> {
    let is_enabled = broker.get(REMOTE_STORAGE_SYSTEM).is_some_and(is_true);
    let reason = format!("{topic} has tiered storage, but the properties file lacks {REMOTE_STORAGE_SYSTEM}=true");
    (!is_enabled).then(|| settings_checks::unusable(reason))
}

fn reassignments(summary: &Summary) -> Problem {
    let mut moving: BTreeSet<(&str, i32)> =
        summary.reassignment_requests.iter().map(|(name, index)| (name.as_str(), *index)).collect();
    for (name, topic) in &summary.topics {
        for (index, partition) in &topic.partitions {
            if !(partition.adding_replicas.is_empty() && partition.removing_replicas.is_empty()) {
                moving.insert((name, *index));
            }
        }
    }
    Problem::new(codes::OFFLINE_REASSIGNMENTS, moving.into_iter().map(|(name, index)| format!("{name}-{index}")))
}

/// The problems in the metadata, before and after its conversion.
pub(crate) fn metadata(tree: &Image, converted: &Image, options: &ExportOptions) -> Vec<Problem> {
    let changed = configs(tree, |_, key, _| is_changed(key, options.target));
    let listeners =
        configs(converted, |it, key, _| it.resource_type == ConfigResourceType::Broker && LISTENER_KEYS.contains(&key));
    let invalid = configs(converted, |it, key, value| {
        // Kafka ignores a key that it does not know.
        let is_known = it.resource_type == ConfigResourceType::Topic && topic_config(key).is_some();
        is_known && validate_topic_config(key, value).is_err()
    });
    let unclean =
        configs(converted, |it, key, value| key == UNCLEAN_ELECTION && is_true(value) && has_followers(converted, it));
    let mut problems = vec![
        Problem::new(codes::OFFLINE_CHANGED_CONFIGS, changed),
        Problem::new(codes::OFFLINE_DYNAMIC_LISTENERS, listeners),
        Problem::new(codes::OFFLINE_INVALID_METADATA, invalid),
        Problem::new(codes::OFFLINE_UNCLEAN_ELECTION, unclean),
        without_leader(converted, &options.without_brokers),
    ];
    if options.target == Target::ApacheKafka {
        problems.extend(metadata_problems(converted));
    }
    problems
}

/// The topic and broker configs that match. None of the keys that are asked for is a secret.
fn configs(image: &Image, matches: impl Fn(&ConfigResource, &str, &str) -> bool) -> Vec<String> {
    let mut places = Vec::new();
    for (resource, values) in &image.configs.by_resource {
        let Some(owner) = name_of(resource) else { continue };
        let matching = values.iter().filter(|(key, value)| matches(resource, key, value));
        places.extend(matching.map(|(key, value)| format!("{owner} ({key}={value})")));
    }
    places
}

/// Whether a config applies to a partition that has more than one replica.
fn has_followers(image: &Image, resource: &ConfigResource) -> bool {
    match resource.resource_type {
        ConfigResourceType::Topic => {
            let topic = image.topics.get(&resource.resource_name);
            topic.is_some_and(|topic| topic.partitions.values().any(|partition| partition.replicas.len() > 1))
        }
        _ => is_replicated(image),
    }
}

/// Whether any partition has more than one replica.
pub(crate) fn is_replicated(image: &Image) -> bool {
    image.topics.partitions().any(|(_, _, partition)| partition.replicas.len() > 1)
}

fn without_leader(converted: &Image, without_brokers: &BTreeSet<BrokerId>) -> Problem {
    let partitions = converted.topics.partitions();
    let leaderless = partitions.filter(|(_, _, partition)| partition.isr.iter().all(|id| without_brokers.contains(id)));
    let places = leaderless.map(|(at, topic, it)| format!("{}-{} (ISR {:?})", topic.name, at.partition_id, it.isr));
    Problem::new(codes::OFFLINE_NO_LEADER, places)
}
