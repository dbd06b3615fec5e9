//! Throttles of a reassignment: which replicas, as configs of their topics, and how fast, as configs of the brokers.

use std::collections::{BTreeMap, BTreeSet};

use kedge_protocol::messages::incremental_alter_configs_request::AlterConfigsResource;

use super::{
    cluster::Reassignments,
    plan::{Assignment, Partition},
};
use crate::configs::{self, BROKER_RESOURCE, TOPIC_RESOURCE};

const THROTTLED_REPLICAS: [&str; 2] =
    ["leader.replication.throttled.replicas", "follower.replication.throttled.replicas"];
const THROTTLED_RATES: [&str; 2] = ["leader.replication.throttled.rate", "follower.replication.throttled.rate"];
const LOG_DIRS_RATE: &str = "replica.alter.log.dirs.io.max.bytes.per.second";

/// Who has a partition, and who gets it.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Move {
    sources: BTreeSet<i32>,
    destinations: BTreeSet<i32>,
}

/// What moves once `targets` are ordered, beside what moves already.
pub(super) fn moves(ongoing: &Reassignments, targets: &Assignment, present: &Assignment) -> BTreeMap<Partition, Move> {
    let under_way = ongoing.iter().map(|(partition, moving)| {
        let destinations: BTreeSet<i32> = moving.adding_replicas.iter().copied().collect();
        let sources = moving.replicas.iter().copied().filter(|id| !destinations.contains(id)).collect();
        (partition.clone(), Move { sources, destinations })
    });
    let mut moves: BTreeMap<Partition, Move> = under_way.collect();
    for (partition, replicas) in targets {
        let fresh = || Move {
            sources: present.get(partition).into_iter().flatten().copied().collect(),
            destinations: BTreeSet::new(),
        };
        let moving = moves.entry(partition.clone()).or_insert_with(fresh);
        moving.destinations = replicas.iter().copied().filter(|id| !moving.sources.contains(id)).collect();
    }
    moves
}

/// Throttles the moving replicas of each topic: on the leader's side those that have the data, on the follower's those that get it.
pub(super) fn of_topics(moves: &BTreeMap<Partition, Move>) -> Vec<AlterConfigsResource> {
    // Sorted as texts, like Kafka's tool.
    let mut topics: BTreeMap<&str, [BTreeSet<String>; 2]> = BTreeMap::new();
    for ((topic, index), moving) in moves {
        let sides = topics.entry(topic).or_default();
        for (side, brokers) in sides.iter_mut().zip([&moving.sources, &moving.destinations]) {
            side.extend(brokers.iter().map(|id| format!("{index}:{id}")));
        }
    }
    let resource = |(topic, sides): (&str, [BTreeSet<String>; 2])| {
        let values = sides.map(|side| side.into_iter().collect::<Vec<_>>().join(","));
        let set = THROTTLED_REPLICAS.into_iter().zip(values).map(|(key, value)| configs::set(key, value));
        configs::resource(TOPIC_RESOURCE, topic, set)
    };
    topics.into_iter().map(resource).collect()
}

/// Every broker that sends or receives.
pub(super) fn brokers(moves: &BTreeMap<Partition, Move>) -> BTreeSet<i32> {
    moves.values().flat_map(|moving| moving.sources.union(&moving.destinations)).copied().collect()
}

/// The rate of what a broker sends to others and takes from them, bytes per second.
pub(super) fn between_brokers(broker: i32, rate: i64) -> AlterConfigsResource {
    let set = THROTTLED_RATES.map(|key| configs::set(key, rate.to_string()));
    configs::resource(BROKER_RESOURCE, &broker.to_string(), set)
}

/// The rate of what a broker copies from one of its directories to another.
pub(super) fn between_log_dirs(broker: i32, rate: i64) -> AlterConfigsResource {
    configs::resource(BROKER_RESOURCE, &broker.to_string(), [configs::set(LOG_DIRS_RATE, rate.to_string())])
}

/// Takes every rate of a broker back.
pub(super) fn none_of_broker(broker: i32) -> AlterConfigsResource {
    let keys = THROTTLED_RATES.into_iter().chain([LOG_DIRS_RATE]);
    configs::resource(BROKER_RESOURCE, &broker.to_string(), keys.map(configs::delete))
}

/// Takes back that replicas of a topic are throttled.
pub(super) fn none_of_topic(topic: &str) -> AlterConfigsResource {
    configs::resource(TOPIC_RESOURCE, topic, THROTTLED_REPLICAS.map(configs::delete))
}
