//! The checks of topics that all routes share: what Kafka in KRaft mode cannot run, and what would lose its effect. Pure.
//!
//! Before a migration, [`TopicFindings`] are collected from ZooKeeper. Before a handover, they come from the quorum's image.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{
    BrokerId, Image,
    image::{ConfigResourceType, is_true},
};

use crate::{
    codes,
    readiness::{Findings, Problem},
};

/// The topic config, and the broker config with its default, that turns on the tiered storage of Confluent Server.
pub const CONFLUENT_TIERING: &str = "confluent.tier.enable";
/// The broker config without which Apache Kafka does not start if it has a tiered topic.
pub const REMOTE_STORAGE_SYSTEM: &str = "remote.log.storage.system.enable";
const REMOTE_STORAGE: &str = "remote.storage.enable";

/// The topic config and the broker config that limit how far a record's timestamp may be from the broker's clock.
pub const TIMESTAMP_DIFFERENCE_KEYS: [&str; 2] =
    ["message.timestamp.difference.max.ms", "log.message.timestamp.difference.max.ms"];
/// The other topic and broker configs that Apache Kafka 4 has removed and that can be set dynamically.
pub const OTHER_REMOVED_KEYS: [&str; 4] = [
    "message.format.version",
    "message.downconversion.enable",
    "log.message.format.version",
    "log.message.downconversion.enable",
];

/// The topic configs of Apache Kafka 4.4. Those that Kafka 4 has removed have their own checks.
const TOPIC_CONFIGS: [&str; 38] = [
    "cleanup.policy",
    "compression.gzip.level",
    "compression.lz4.level",
    "compression.type",
    "compression.zstd.level",
    "delete.retention.ms",
    "errors.deadletterqueue.group.enable",
    "file.delete.delay.ms",
    "flush.messages",
    "flush.ms",
    "follower.replication.throttled.replicas",
    "index.interval.bytes",
    "internal.segment.bytes",
    "leader.replication.throttled.replicas",
    "local.retention.bytes",
    "local.retention.ms",
    "max.compaction.lag.ms",
    "max.decompressed.message.bytes",
    "max.message.bytes",
    "message.timestamp.after.max.ms",
    "message.timestamp.before.max.ms",
    "message.timestamp.type",
    "min.cleanable.dirty.ratio",
    "min.compaction.lag.ms",
    "min.insync.replicas",
    "preallocate",
    "remote.copy.lag.bytes",
    "remote.copy.lag.ms",
    "remote.log.copy.disable",
    "remote.log.delete.on.disable",
    "remote.storage.enable",
    "retention.bytes",
    "retention.ms",
    "segment.bytes",
    "segment.index.bytes",
    "segment.jitter.ms",
    "segment.ms",
    "unclean.leader.election.enable",
];

/// What is unusual about a cluster's topics.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TopicFindings {
    /// The topics with Apache Kafka's tiered storage, each as `topic NAME`.
    pub tiered: Vec<String>,
    repeated_replicas: Vec<String>,
    tiered_by_confluent: Vec<String>,
    /// The keys by topic. The values of unknown keys may be secret.
    ignored_configs: BTreeMap<String, Vec<String>>,
}

impl TopicFindings {
    pub(crate) fn of(image: &Image) -> TopicFindings {
        let mut findings = TopicFindings::default();
        for (at, topic, partition) in image.topics.partitions() {
            findings.add_partition(&topic.name, at.partition_id, &partition.replicas);
        }
        for (resource, values) in &image.configs.by_resource {
            if resource.resource_type == ConfigResourceType::Topic {
                values.iter().for_each(|(key, value)| findings.add_topic_config(&resource.resource_name, key, value));
            }
        }
        findings
    }

    /// Checks a partition's assignment.
    pub fn add_partition(&mut self, topic: &str, index: i32, replicas: &[BrokerId]) {
        if replicas.iter().collect::<BTreeSet<_>>().len() < replicas.len() {
            self.repeated_replicas.push(format!("{topic}-{index} (replicas {replicas:?})"));
        }
    }

    /// Checks a config of a topic that exists.
    pub fn add_topic_config(&mut self, topic: &str, key: &str, value: &str) {
        let is_removed = OTHER_REMOVED_KEYS.contains(&key) || TIMESTAMP_DIFFERENCE_KEYS.contains(&key);
        let is_known = is_removed || TOPIC_CONFIGS.contains(&key);
        if key == REMOTE_STORAGE && is_true(value) {
            self.tiered.push(format!("topic {topic}"));
        } else if key == CONFLUENT_TIERING && is_true(value) {
            self.tiered_by_confluent.push(format!("topic {topic} ({key}=true)"));
        } else if !is_known {
            self.ignored_configs.entry(topic.to_owned()).or_default().push(key.to_owned());
        }
    }

    /// Checks a broker config, which may be the default for all topics. `place` says where it is set.
    pub fn add_broker_config(&mut self, place: &str, key: &str, value: &str) {
        if key == CONFLUENT_TIERING && is_true(value) {
            self.tiered_by_confluent.push(format!("{place} ({key}=true)"));
        }
    }

    /// The problems that Kedge and Apache Kafka 4 would both have.
    pub fn problems(&self) -> Vec<Problem> {
        let ignored = self.ignored_configs.iter().map(|(topic, keys)| format!("topic {topic} ({})", keys.join(", ")));
        let mut problems = vec![
            Problem::new(codes::REPEATED_REPLICAS, self.repeated_replicas.clone()),
            Problem::new(codes::CONFLUENT_TIERED_STORAGE, self.tiered_by_confluent.clone()),
            Problem::new(codes::IGNORED_TOPIC_CONFIGS, ignored),
        ];
        problems.retain(|problem| problem.count > 0);
        problems
    }
}

/// What keeps Kedge from replacing the brokers of a cluster with Apache Kafka's tiered storage.
pub fn against_kedge_brokers(findings: &Findings) -> Option<Problem> {
    let brokers = findings.apache_brokers.iter();
    let enabled = brokers.filter(|(_, it)| it.known_settings().is_some_and(|it| it.is_true(REMOTE_STORAGE_SYSTEM)));
    let enabled = enabled.map(|(id, _)| format!("broker {id} ({REMOTE_STORAGE_SYSTEM}=true)"));
    let problem = Problem::new(codes::TIERED_STORAGE_ON_KEDGE, findings.topics.tiered.iter().cloned().chain(enabled));
    (problem.count > 0).then_some(problem)
}

/// Adds to preflight's problems the one that it will report once Kedge has replaced a broker.
pub fn with_kedge_brokers(mut problems: Vec<Problem>, findings: &Findings) -> Vec<Problem> {
    problems.retain(|problem| problem.code != codes::TIERED_STORAGE_ON_KEDGE);
    problems.extend(against_kedge_brokers(findings));
    problems.sort_by_key(|problem| problem.code);
    problems
}

pub(crate) fn check(findings: &Findings, problems: &mut Vec<Problem>) {
    let mut topics = findings.topics.clone();
    for (id, broker) in &findings.apache_brokers {
        if let Some(value) = broker.known_settings().and_then(|settings| settings.get(CONFLUENT_TIERING)) {
            topics.add_broker_config(&format!("broker {id}"), CONFLUENT_TIERING, value);
        }
    }
    problems.extend(topics.problems());
    problems.push(Problem::new(codes::TIERED_TOPICS, topics.tiered));
    if findings.brokers.values().any(|broker| broker.is_kedge_of_this_version.is_some()) {
        problems.extend(against_kedge_brokers(findings));
    }
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use crate::{
        apache_brokers::tests::migrating,
        readiness::{self, tests::clean},
    };

    /// Raises every code of this module in a cluster that has a Kedge broker.
    pub(crate) fn with_every_problem() -> TopicFindings {
        let mut topics = TopicFindings::default();
        topics.add_partition("clicks", 0, &[1, 2]);
        topics.add_partition("clicks", 1, &[1, 2, 1]);
        topics.add_topic_config("archive", REMOTE_STORAGE, "TRUE");
        topics.add_topic_config("local", REMOTE_STORAGE, "false");
        topics.add_topic_config("orders", CONFLUENT_TIERING, "true");
        topics.add_topic_config("orders", "confluent.tier.local.hotset.ms", "1");
        topics.add_topic_config("orders", "message.format.version", "2.0");
        topics
    }

    fn found(findings: &Findings) -> Vec<String> {
        readiness::check(findings).iter().map(|it| format!("{} {}", it.code, it.places.join("; "))).collect()
    }

    #[test]
    fn each_problem_names_its_topic() {
        let expected = [
            "KM430 clicks-1 (replicas [1, 2, 1])",
            "KM431 topic orders (confluent.tier.enable=true)",
            "KM432 topic orders (confluent.tier.local.hotset.ms)",
            "KM433 topic archive",
            "KM434 topic archive",
        ];
        assert_eq!(found(&Findings { topics: with_every_problem(), ..clean() }), expected);
    }

    #[test]
    fn tiered_storage_blocks_only_if_a_broker_runs_kedge() {
        let mut findings = clean();
        findings.topics.add_topic_config("archive", REMOTE_STORAGE, "true");
        let mut replace = |id: BrokerId| {
            findings.brokers.get_mut(&id).unwrap().is_kedge_of_this_version = None;
            findings.apache_brokers.insert(id, migrating(&[(REMOTE_STORAGE_SYSTEM, "true")], &[]));
            found(&findings)
        };
        let blocked = "KM433 topic archive; broker 0 (remote.log.storage.system.enable=true)";
        assert_eq!(replace(0), [blocked, "KM434 topic archive"]);
        replace(1);
        assert_eq!(replace(2), ["KM434 topic archive"]);
    }

    #[test]
    fn confluent_tiering_as_a_brokers_default_blocks() {
        let mut findings = clean();
        findings.apache_brokers.insert(1, migrating(&[(CONFLUENT_TIERING, "true")], &[]));
        assert_eq!(found(&findings), ["KM431 broker 1 (confluent.tier.enable=true)"]);
    }
}
