//! The tool's half of the handover to Apache Kafka 4: what would break if Apache Kafka replaced Kedge. Pure.
//!
//! The argument that the quorum stays safe while its voters change programs is in `metadata/raft/src/handover`. It does
//! not depend on this module or on the tool. The voters decide for themselves whether they can be released, seal the
//! log or take the quorum back, so a tool that is killed, repeated or working from an outdated survey cannot cause two
//! leaders. [`voters`] only plans which command to send to which voter, and refuses early what they would refuse.
//!
//! Raft cannot see whether Apache Kafka 4 can run the *content*. It has no ZooKeeper mode, so a handover before the
//! finalization would end dual-write unnoticed. It also rejects or ignores some configs that Kedge honours, and sets
//! aside a replica whose directory has no topic ID. These checks find such cases while the operator can still fix them
//! under Kedge.
//!
//! The active controller judges the cluster's metadata ([`ClusterFacts::of`]). The blocking part of that is enforced: a
//! voter computes [`blocking_problems`] from its own image when it gets `release` or `start`, and refuses the command
//! (`broker/node/src/migration/handover.rs`). A check in the tool alone could be outdated by then, or be skipped.
//! `take` is never refused for these reasons, because it is the way out when Apache Kafka does not work.
//!
//! Each Kedge broker reports what only it knows ([`BrokerFacts`]), and the tool judges these reports
//! ([`broker_problems`]). A broker that cannot be asked counts as a problem. This part is advice, because nothing keeps
//! an operator from starting Apache Kafka on a broker's directories. It describes one moment, and knows only the
//! clients that have connected since each broker started.

pub mod voters;

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{
    BrokerId, Image,
    apache_4::{self, READ_ONLY_RETENTION, SEGMENT_SIZE_KEYS},
    image::{BrokerRegistration, CORDONED_LOG_DIRS, ConfigResource, ConfigResourceType, Endpoint, ZkMigrationState},
    undo,
};
use serde::{Deserialize, Serialize};

use crate::{
    codes::{self, Code},
    dynamic_configs,
    node_api::{NoAnswer, OldClient, ProblemView},
    readiness::Problem,
    state::is_created_in_kraft,
    topic_checks::{OTHER_REMOVED_KEYS, TIMESTAMP_DIFFERENCE_KEYS, TopicFindings},
};

/// What the active controller knows.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ClusterFacts {
    /// The cluster.
    pub cluster_id: String,
    /// The problems in the cluster's metadata.
    pub problems: Vec<ProblemView>,
    /// The registered brokers.
    pub brokers: BTreeMap<BrokerId, RegisteredBroker>,
    /// The brokers that have replicas but no registration, such as one that has been down since before the migration.
    pub unregistered_brokers: BTreeSet<BrokerId>,
    /// The name of the controller listener.
    pub controller_listener_name: String,
    /// `controller.quorum.voters`.
    pub voters: BTreeMap<BrokerId, String>,
    /// For each broker, the dynamic configs that its properties file must repeat.
    pub startup_configs: BTreeMap<BrokerId, BTreeMap<String, String>>,
}

/// A broker, according to its registration.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct RegisteredBroker {
    /// It runs Apache Kafka, so it cannot be asked for [`BrokerFacts`].
    pub is_apache_kafka: bool,
    /// It is down, or has not finished starting.
    pub is_fenced: bool,
    /// The security protocol and the address of each listener.
    pub listeners: Vec<(String, String)>,
}

/// What a Kedge broker reports about itself.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerFacts {
    /// The broker that answered.
    pub broker_id: BrokerId,
    /// Its replicas whose directory has no `partition.metadata` with the topic's ID.
    pub replicas_without_topic_id: Vec<String>,
    /// Its log directories that have failed.
    pub offline_directories: Vec<String>,
    /// Its properties have `process.roles`.
    pub has_kraft_properties: bool,
    /// Its properties or a dynamic config set `log.message.timestamp.after.max.ms`.
    pub sets_future_timestamp_limit: bool,
    /// The keys that it got from `--override` or the environment.
    pub overridden_keys: Vec<String>,
    /// The dynamic broker configs that it does not apply.
    pub unapplied_configs: Vec<String>,
    /// The clients that have used an API version which Apache Kafka 4 has removed.
    pub old_clients: Vec<OldClient>,
}

impl ClusterFacts {
    /// Judges the image of the active controller.
    pub fn of(
        image: &Image,
        cluster_id: String,
        controller_listener_name: String,
        voters: BTreeMap<BrokerId, String>,
    ) -> ClusterFacts {
        let brokers = image.cluster.brokers.iter().map(|(id, registration)| (*id, RegisteredBroker::of(registration)));
        let replicas = image.topics.partitions().flat_map(|(_, _, partition)| partition.replicas.iter().copied());
        // A broker in migration mode leaves it by a restart in KRaft mode, which may be on Apache Kafka 4.
        let awaits_restarts = image.features.zk_migration_state == ZkMigrationState::Migration
            && image.cluster.apache_brokers_in_migration_mode().next().is_some();
        let mut problems = all_problems(image);
        problems.retain(|problem| !(awaits_restarts && problem.code == codes::HANDOVER_NOT_FINALIZED));
        let problems = problems.into_iter().chain(combined_nodes(image, &voters));
        let unregistered_brokers: BTreeSet<BrokerId> =
            replicas.filter(|id| !image.cluster.brokers.contains_key(id)).collect();
        let broker_ids = image.cluster.brokers.keys().chain(&unregistered_brokers);
        let startup_configs = |id| dynamic_configs::needed_at_startup(&dynamic_configs::of_broker(image, id));
        ClusterFacts {
            startup_configs: broker_ids.map(|id| (*id, startup_configs(*id))).collect(),
            cluster_id,
            problems: problems.map(|problem| ProblemView::from(&problem)).collect(),
            brokers: brokers.collect(),
            unregistered_brokers,
            controller_listener_name,
            voters,
        }
    }
}

impl RegisteredBroker {
    fn of(registration: &BrokerRegistration) -> RegisteredBroker {
        let listeners = registration.listeners.iter().filter_map(|endpoint| {
            Some((Endpoint::protocol_name(endpoint.security_protocol)?.to_owned(), endpoint.address()))
        });
        RegisteredBroker {
            is_apache_kafka: apache_4::is_apache_kafka(registration),
            is_fenced: registration.fenced,
            listeners: listeners.collect(),
        }
    }
}

/// The problems in the cluster's metadata under which Apache Kafka must not get the quorum.
pub fn blocking_problems(image: &Image) -> Vec<ProblemView> {
    all_problems(image).iter().filter(|problem| problem.is_blocking()).map(ProblemView::from).collect()
}

/// An earlier version of Kedge may have migrated the cluster without the checks of its topics.
fn all_problems(image: &Image) -> Vec<Problem> {
    [TopicFindings::of(image).problems(), metadata_problems(image)].concat()
}

/// The problems that Apache Kafka 4 would have with the cluster's metadata, beyond those that preflight reports.
pub fn metadata_problems(image: &Image) -> Vec<Problem> {
    let is_finished =
        image.features.zk_migration_state == ZkMigrationState::PostMigration || is_created_in_kraft(image);
    let unfinished = (!is_finished || undo::is_in_progress(image)).then(|| "the cluster".to_owned());
    let mut configs: BTreeMap<Code, Vec<String>> = BTreeMap::new();
    for (resource, values) in &image.configs.by_resource {
        let Some(owner) = name_of(resource) else { continue };
        for (key, value) in values.iter() {
            let is_known_cordon =
                key == CORDONED_LOG_DIRS && image.features.metadata_version_or_default().is_cordoning_supported();
            if let Some(code) = config_problem(key, value).filter(|_| !is_known_cordon) {
                configs.entry(code).or_default().push(format!("{owner} ({key}={value})"));
            }
        }
    }
    let apache_4_brokers = image.cluster.brokers.values().filter(|broker| apache_4::is_apache_kafka_4(broker));
    let mut problems = vec![
        Problem::new(codes::HANDOVER_NOT_FINALIZED, unfinished),
        Problem::new(codes::HANDOVER_MIXED_CLUSTER, apache_4_brokers.map(|it| format!("broker {}", it.broker_id))),
        Problem::new(codes::HANDOVER_GROUP_VERSION, image.features.levels_of_kafka_4()),
    ];
    problems.extend(configs.into_iter().map(|(code, places)| Problem::new(code, places)));
    problems.retain(|problem| problem.count > 0);
    problems
}

/// Replacing such a broker would replace a voter too.
fn combined_nodes(image: &Image, voters: &BTreeMap<BrokerId, String>) -> Option<Problem> {
    let combined = voters.keys().filter(|id| image.cluster.brokers.contains_key(*id));
    let problem = Problem::new(codes::HANDOVER_COMBINED_NODES, combined.map(|id| format!("node {id}")));
    (voters.len() > 1 && problem.count > 0).then_some(problem)
}

/// Whose configs these are, in words. None for the kinds of resource whose configs are not checked.
pub fn name_of(resource: &ConfigResource) -> Option<String> {
    let name = &resource.resource_name;
    match resource.resource_type {
        ConfigResourceType::Topic => Some(format!("topic {name}")),
        ConfigResourceType::Broker if name.is_empty() => Some("the default for all brokers".to_owned()),
        ConfigResourceType::Broker => Some(format!("broker {name}")),
        ConfigResourceType::ClientMetrics | ConfigResourceType::Group => None,
    }
}

fn config_problem(key: &str, value: &str) -> Option<Code> {
    if SEGMENT_SIZE_KEYS.contains(&key) {
        apache_4::is_segment_too_small(value).then_some(codes::HANDOVER_SMALL_SEGMENTS)
    } else if TIMESTAMP_DIFFERENCE_KEYS.contains(&key) {
        let is_unlimited = value.trim().parse() == Ok(i64::MAX);
        Some(if is_unlimited { codes::HANDOVER_REMOVED_CONFIGS } else { codes::HANDOVER_TIMESTAMP_DIFFERENCE })
    } else if READ_ONLY_RETENTION.iter().any(|(name, _)| *name == key) {
        Some(codes::HANDOVER_READ_ONLY_RETENTION)
    } else if key == CORDONED_LOG_DIRS {
        Some(codes::HANDOVER_DRAINING)
    } else {
        OTHER_REMOVED_KEYS.contains(&key).then_some(codes::HANDOVER_REMOVED_CONFIGS)
    }
}

/// The problem of voters that do not answer, given the reason for each.
pub fn voter_problems(silent: &BTreeMap<BrokerId, String>) -> Option<Problem> {
    let places = silent.iter().map(|(id, reason)| format!("controller {id} ({reason})"));
    (!silent.is_empty()).then(|| Problem::new(codes::HANDOVER_SILENT_VOTERS, places))
}

/// Judges what the Kedge brokers reported. An error is the reason why a broker could not be asked.
pub fn broker_problems(reports: &BTreeMap<BrokerId, Result<BrokerFacts, NoAnswer>>) -> Vec<Problem> {
    let mut found: BTreeMap<Code, Vec<String>> = BTreeMap::new();
    let mut add = |code: Code, place: String| found.entry(code).or_default().push(place);
    // Most clients talk to several brokers.
    let mut old_clients = BTreeSet::new();
    for (id, report) in reports {
        let facts = match report {
            Ok(facts) => facts,
            Err(reason) => {
                add(codes::HANDOVER_UNCHECKED_BROKERS, format!("broker {id} ({reason})"));
                continue;
            }
        };
        for directory in &facts.offline_directories {
            add(codes::HANDOVER_UNCHECKED_BROKERS, format!("broker {id} (the log directory {directory} is offline)"));
        }
        for replica in &facts.replicas_without_topic_id {
            add(codes::HANDOVER_MISSING_TOPIC_IDS, format!("{replica} on broker {id}"));
        }
        if !facts.has_kraft_properties {
            add(codes::HANDOVER_ZOOKEEPER_PROPERTIES, format!("broker {id}"));
        }
        if !facts.sets_future_timestamp_limit {
            add(codes::HANDOVER_FUTURE_TIMESTAMPS, format!("broker {id}"));
        }
        for key in &facts.overridden_keys {
            add(codes::HANDOVER_OVERRIDES, format!("{key} on broker {id}"));
        }
        for key in facts.unapplied_configs.iter().filter(|key| config_problem(key, "").is_none()) {
            add(codes::HANDOVER_UNAPPLIED_CONFIGS, format!("{key} on broker {id}"));
        }
        old_clients.extend(facts.old_clients.iter().map(|client| (&client.client_id, &client.address)));
    }
    for (client_id, address) in old_clients {
        add(codes::HANDOVER_OLD_CLIENTS, format!("{client_id:?} at {address}"));
    }
    found.into_iter().map(|(code, places)| Problem::new(code, places)).collect()
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use kedge_metadata_state::{
        Dialect, MetadataVersion, Uuid,
        delta::Delta,
        records::{MetadataRecord, PartitionRecord, RegisterBrokerRecord, TopicRecord},
    };

    use super::*;

    fn finalized() -> Image {
        let mut image = Image::empty(Dialect::kraft(MetadataVersion::LATEST));
        image.features.metadata_version = Some(MetadataVersion::KAFKA_3_9);
        image.features.zk_migration_state = ZkMigrationState::PostMigration;
        image
    }

    fn codes_of(problems: &[Problem]) -> Vec<u16> {
        problems.iter().map(|problem| problem.code.0).collect()
    }

    #[test]
    fn only_a_finalized_cluster_or_one_created_in_kraft_mode_passes() {
        use ZkMigrationState as Z;
        for (state, expected) in
            [(Z::PostMigration, &[][..]), (Z::None, &[]), (Z::Migration, &[801]), (Z::PreMigration, &[801])]
        {
            let mut image = finalized();
            image.features.zk_migration_state = state;
            assert_eq!(codes_of(&metadata_problems(&image)), expected, "{state:?}");
        }
    }

    #[test]
    fn each_dynamic_config_gets_its_code() {
        use ConfigResourceType::{Broker, Topic};
        for (resource_type, key, value, expected) in [
            (Topic, "segment.bytes", "1048575", &[803][..]),
            (Topic, "segment.bytes", "1048576", &[]),
            (Broker, "log.segment.bytes", "14", &[803]),
            (Topic, "message.timestamp.difference.max.ms", "60000", &[806]),
            (Broker, "log.message.timestamp.difference.max.ms", "60000", &[806]),
            (Topic, "message.timestamp.difference.max.ms", "9223372036854775807", &[807]),
            (Topic, "message.format.version", "2.0", &[807]),
            (Broker, "cordoned.log.dirs", "*", &[808]),
            (Broker, "log.retention.hours", "8760", &[815]),
            (Topic, "retention.ms", "1", &[]),
        ] {
            let mut image = finalized();
            let resource = ConfigResource { resource_type, resource_name: "1".to_owned() };
            let values = [(key.to_owned(), value.to_owned())].into_iter().collect();
            image.configs.by_resource.insert(resource, Arc::new(values));
            assert_eq!(codes_of(&metadata_problems(&image)), expected, "{key}={value}");
        }
    }

    #[test]
    fn combined_nodes_are_reported_unless_the_quorum_has_one_voter() {
        let mut image = finalized();
        let record = RegisterBrokerRecord { broker_id: 1, ..Default::default() };
        image.cluster.brokers.insert(1, BrokerRegistration::from_record(&record).into());
        for (voters, is_reported) in [(&[1][..], false), (&[1, 2, 3], true), (&[2, 3, 4], false)] {
            let voters = voters.iter().map(|id| (*id, String::new())).collect();
            assert_eq!(combined_nodes(&image, &voters).is_some(), is_reported, "{voters:?}");
        }
    }

    #[test]
    fn a_broker_with_replicas_but_no_registration_is_named() {
        let image = finalized();
        let topic_id = Uuid::from_bytes([1; 16]);
        let mut delta = Delta::new(&image);
        let partition =
            PartitionRecord { topic_id, partition_id: 0, replicas: vec![7], isr: vec![7], ..Default::default() };
        for record in [MetadataRecord::from(TopicRecord { name: "orders".to_owned(), topic_id }), partition.into()] {
            delta.replay(&record.into()).unwrap();
        }
        let facts = ClusterFacts::of(&delta.apply().0, String::new(), String::new(), BTreeMap::new());
        assert_eq!(facts.unregistered_brokers, [7].into());
    }

    #[test]
    fn a_broker_learns_the_dynamic_retention_that_applies_to_it_and_no_secret() {
        let mut image = finalized();
        for broker_id in [1, 2] {
            let record = RegisterBrokerRecord { broker_id, ..Default::default() };
            image.cluster.brokers.insert(broker_id, BrokerRegistration::from_record(&record).into());
        }
        for (name, retention) in [("", "1000"), ("2", "2000")] {
            let resource = ConfigResource { resource_type: ConfigResourceType::Broker, resource_name: name.to_owned() };
            let values = [("log.retention.ms", retention), ("listener.name.a.ssl.key.password", "hunter2")];
            let values = values.into_iter().map(|(key, value)| (key.to_owned(), value.to_owned())).collect();
            image.configs.by_resource.insert(resource, Arc::new(values));
        }
        let facts = ClusterFacts::of(&image, String::new(), String::new(), BTreeMap::new());
        let retention = |value: &str| BTreeMap::from([("log.retention.ms".to_owned(), value.to_owned())]);
        assert_eq!(facts.startup_configs, [(1, retention("1000")), (2, retention("2000"))].into());
    }

    #[test]
    fn the_consumer_protocol_is_reported() {
        let mut image = finalized();
        image.features.finalized_levels.insert("group.version".to_owned(), 1);
        assert_eq!(codes_of(&metadata_problems(&image)), [813]);
    }

    #[test]
    fn brokers_are_judged_and_a_client_is_named_once() {
        let ready = BrokerFacts { has_kraft_properties: true, sets_future_timestamp_limit: true, ..Default::default() };
        assert_eq!(broker_problems(&[(1, Ok(ready.clone()))].into()), []);

        let client = OldClient { client_id: "old".to_owned(), address: "10.0.0.7".to_owned(), ..Default::default() };
        let first = BrokerFacts {
            replicas_without_topic_id: vec!["orders-0".to_owned()],
            offline_directories: vec!["/data2".to_owned()],
            overridden_keys: vec!["log.retention.ms".to_owned()],
            unapplied_configs: vec!["ssl.client.auth".to_owned(), "log.retention.hours".to_owned()],
            old_clients: vec![client.clone()],
            ..Default::default()
        };
        let second = BrokerFacts { old_clients: vec![client], ..ready };
        let problems = broker_problems(&[(1, Ok(first)), (2, Ok(second)), (3, Err(NoAnswer::new("fenced")))].into());
        let found: Vec<(u16, String)> = problems.iter().map(|it| (it.code.0, it.places.join(", "))).collect();
        let expected = [
            (804, "orders-0 on broker 1"),
            (805, "broker 1 (the log directory /data2 is offline), broker 3 (fenced)"),
            (809, "broker 1"),
            (810, "\"old\" at 10.0.0.7"),
            (811, "broker 1"),
            (816, "log.retention.ms on broker 1"),
            (817, "ssl.client.auth on broker 1"),
        ];
        assert_eq!(found, expected.map(|(code, places)| (code, places.to_owned())));
    }
}
