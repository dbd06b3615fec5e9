//! Creates, changes and describes topics, with Apache Kafka's tools or with direct requests.

use std::{path::Path, time::Duration};

use kedge_protocol::{
    ErrorCode,
    messages::{
        CreateTopicsRequest, MetadataRequest, MetadataResponse,
        create_topics_request::{CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig},
    },
};
use kedge_real_parts::{JavaTool, PartsError, TestSite, eventually};

use super::{SOON, cluster::ask_each, node_calls::ASK_TIMEOUT, requests, wait_for, wire};

/// The first Metadata version that can disable automatic topic creation. Kafka 0.11 supports it.
const METADATA_VERSION: i16 = 4;
const METADATA_WITH_IDS: i16 = 10;

/// One partition, as a Metadata response describes it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionLine {
    pub partition: i32,
    /// `None` while there is no leader.
    pub leader: Option<i32>,
    pub replicas: Vec<i32>,
    pub isr: Vec<i32>,
}

/// Creates a topic with Apache Kafka's `kafka-topics`.
pub fn create_topic(site: &TestSite, bootstrap: &str, topic: &str, partitions: i32, replication_factor: i32) {
    create_topic_with(site, bootstrap, topic, partitions, replication_factor, &[]);
}

/// Creates a topic with `key=value` configs.
pub fn create_topic_with(
    site: &TestSite,
    bootstrap: &str,
    topic: &str,
    partitions: i32,
    replication_factor: i32,
    configs: &[&str],
) {
    let (partitions, replication_factor) = (partitions.to_string(), replication_factor.to_string());
    let create =
        ["--create", "--topic", topic, "--partitions", &partitions, "--replication-factor", &replication_factor];
    let configs = configs.iter().flat_map(|config| ["--config", config]);
    let created = JavaTool::topics(site, bootstrap).args(create).args(configs).run().unwrap();
    assert!(created.success().unwrap().contains(&format!("Created topic {topic}.")));
}

/// Creates a topic unless it exists, with an API version that both Kafka 0.11 and 4 support. The inner error is a non-retriable refusal.
pub fn create_on_the_wire(
    bootstrap: &str,
    topic: &str,
    (num_partitions, replication_factor): (i32, i16),
    configs: &[(&str, &str)],
) -> Result<Result<(), ErrorCode>, PartsError> {
    let topic = CreatableTopic { name: topic.to_owned(), num_partitions, replication_factor, ..Default::default() };
    send_create(bootstrap, topic, configs)
}

/// As [`create_on_the_wire`], but a refusal panics, and it waits until every replica is in sync.
pub fn create_in_sync(bootstrap: &str, topic: &str, shape: (i32, i16), configs: &[(&str, &str)]) {
    create_on_the_wire(bootstrap, topic, shape, configs).unwrap().unwrap();
    wait_for_full_isr(bootstrap, topic, SOON);
}

/// Creates a topic with one partition on these brokers, unless it is there.
pub fn create_on_brokers(bootstrap: &str, topic: &str, replicas: &[i32], configs: &[(&str, &str)]) {
    let topic = CreatableTopic {
        name: topic.to_owned(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![CreatableReplicaAssignment { partition_index: 0, broker_ids: replicas.to_vec() }],
        ..Default::default()
    };
    send_create(bootstrap, topic, configs).unwrap().unwrap();
}

/// Deletes a topic, and waits until the first of the brokers no longer lists it.
pub fn delete_on_the_wire(bootstrap: &str, topic: &str) {
    let request = requests::delete_topic(topic);
    let gone = [ErrorCode::NONE, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION];
    ask_each(bootstrap, 1, &request, |it| gone.contains(&ErrorCode(it.responses[0].error_code)).then_some(())).unwrap();
    wait_for(format!("metadata without {topic}"), || {
        super::shares::all_topics(bootstrap)
            .is_ok_and(|all| all.topics.iter().all(|it| it.name.as_deref() != Some(topic)))
    });
}

/// A topic's ID, according to the first of the brokers.
pub fn topic_id(bootstrap: &str, topic: &str) -> String {
    let address = bootstrap.split(',').next().unwrap();
    let answer = wire::call(address, METADATA_WITH_IDS, &requests::metadata(topic), ASK_TIMEOUT).unwrap();
    answer.topics[0].topic_id.to_string()
}

fn send_create(
    bootstrap: &str,
    topic: CreatableTopic,
    configs: &[(&str, &str)],
) -> Result<Result<(), ErrorCode>, PartsError> {
    let config =
        |(name, value): &(&str, &str)| CreatableTopicConfig { name: name.to_string(), value: Some(value.to_string()) };
    let topic = CreatableTopic { configs: configs.iter().map(config).collect(), ..topic };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 1000, ..Default::default() };
    let there = [ErrorCode::NONE, ErrorCode::TOPIC_ALREADY_EXISTS];
    let refused = [
        ErrorCode::INVALID_CONFIG,
        ErrorCode::TOPIC_AUTHORIZATION_FAILED,
        ErrorCode::CLUSTER_AUTHORIZATION_FAILED,
        ErrorCode::POLICY_VIOLATION,
    ];
    let is_last_word = |code: &ErrorCode| there.contains(code) || refused.contains(code);
    let code = ask_each(bootstrap, 2, &request, |it| Some(ErrorCode(it.topics[0].error_code)).filter(is_last_word))?;
    Ok(if there.contains(&code) { Ok(()) } else { Err(code) })
}

/// Adds partitions until there are that many.
pub fn add_partitions(site: &TestSite, bootstrap: &str, topic: &str, partitions: i32) {
    let alter = ["--alter", "--topic", topic, "--partitions", &partitions.to_string()].map(str::to_owned);
    JavaTool::topics(site, bootstrap).args(alter).run().unwrap().success().unwrap();
}

/// Deletes a topic with Apache Kafka's `kafka-topics`.
pub fn delete_topic(site: &TestSite, bootstrap: &str, topic: &str) {
    JavaTool::topics(site, bootstrap).args(["--delete", "--topic", topic]).run().unwrap().success().unwrap();
}

/// The names of all topics.
pub fn list_topics(site: &TestSite, bootstrap: &str) -> Vec<String> {
    let listed = JavaTool::topics(site, bootstrap).args(["--list"]).run().unwrap().success().unwrap();
    listed.lines().map(str::to_owned).collect()
}

/// The topic's own configs, as `kafka-configs --describe` prints them.
pub fn topic_configs(site: &TestSite, bootstrap: &str, topic: &str) -> String {
    let describe = ["--describe", "--entity-type", "topics", "--entity-name", topic];
    JavaTool::configs(site, bootstrap).args(describe).run().unwrap().success().unwrap()
}

/// Sets `key=value` on the topic.
pub fn alter_topic_config(site: &TestSite, bootstrap: &str, topic: &str, config: &str) {
    let alter = ["--alter", "--entity-type", "topics", "--entity-name", topic, "--add-config", config];
    JavaTool::configs(site, bootstrap).args(alter).run().unwrap().success().unwrap();
}

/// Removes a config from the topic.
pub fn remove_topic_config(site: &TestSite, bootstrap: &str, topic: &str, key: &str) {
    let alter = ["--alter", "--entity-type", "topics", "--entity-name", topic, "--delete-config", key];
    JavaTool::configs(site, bootstrap).args(alter).run().unwrap().success().unwrap();
}

/// The topic's partitions, according to the first broker that responds.
pub fn describe(bootstrap: &str, topic: &str) -> Result<Vec<PartitionLine>, String> {
    let request = MetadataRequest { allow_auto_topic_creation: false, ..requests::metadata(topic) };
    let mut silent = Vec::new();
    for address in bootstrap.split(',') {
        match wire::call(address, METADATA_VERSION, &request, ASK_TIMEOUT) {
            Ok(answer) => return partition_lines(answer),
            Err(error) => silent.push(error),
        }
    }
    Err(silent.join("; "))
}

fn partition_lines(answer: MetadataResponse) -> Result<Vec<PartitionLine>, String> {
    let topic = answer.topics.into_iter().next().ok_or("an answer without the topic")?;
    if topic.error_code != 0 || topic.partitions.is_empty() {
        return Err(format!("{:?}: error {}", topic.name, topic.error_code));
    }
    let lines = topic.partitions.into_iter().map(|partition| PartitionLine {
        partition: partition.partition_index,
        leader: Some(partition.leader_id).filter(|leader| *leader >= 0),
        replicas: partition.replica_nodes,
        isr: partition.isr_nodes,
    });
    Ok(lines.collect())
}

/// Waits until every partition of the topic satisfies `is_right`.
pub fn wait_for_partitions(
    bootstrap: &str,
    topic: &str,
    what: &str,
    deadline: Duration,
    is_right: impl Fn(&PartitionLine) -> bool,
) {
    eventually(deadline, what, || {
        let wrong: Vec<PartitionLine> =
            describe(bootstrap, topic)?.into_iter().filter(|line| !is_right(line)).collect();
        if wrong.is_empty() { Ok(()) } else { Err(format!("{wrong:?}")) }
    })
    .unwrap();
}

/// Makes one of a broker's log directories fail, and waits until only the replicas in it have lost their leadership and left the ISR. The
/// directory works again when this returns, but the broker uses it only after a restart.
pub fn lose_a_log_dir(bootstrap: &str, topic: &str, broker_id: i32, log_dir: &Path) {
    let is_there = |partition: i32| log_dir.join(format!("{topic}-{partition}")).exists();
    let all = describe(bootstrap, topic).unwrap();
    let lost = all.iter().filter(|line| is_there(line.partition)).count();
    assert!((1..all.len()).contains(&lost), "{lost} of {} partitions are in {}", all.len(), log_dir.display());
    // The next high watermark checkpoint fails, in Apache Kafka and in Kedge, because a directory has the name of its temporary file.
    let obstacle = log_dir.join("replication-offset-checkpoint.tmp");
    wait_for("the end of a checkpoint that is being written", || std::fs::create_dir(&obstacle));
    wait_for_partitions(bootstrap, topic, "the lost replicas are out, the others are in", SOON, |line| {
        if is_there(line.partition) {
            line.leader.is_some_and(|leader| leader != broker_id) && !line.isr.contains(&broker_id)
        } else {
            line.isr.len() == line.replicas.len()
        }
    });
    std::fs::remove_dir(&obstacle).unwrap();
}

/// Waits until every replica is in its ISR.
pub fn wait_for_full_isr(bootstrap: &str, topic: &str, deadline: Duration) {
    wait_for_partitions(bootstrap, topic, "every replica in its ISR", deadline, |line| {
        line.isr.len() == line.replicas.len()
    });
}

/// The same for all topics.
pub fn all_in_sync(bootstrap: &str) {
    wait_for("every replica of every topic in its ISR", || {
        let mut topics = super::shares::all_topics(bootstrap)?.topics.into_iter();
        let short = topics.find(|topic| topic.partitions.iter().any(|it| it.isr_nodes.len() < it.replica_nodes.len()));
        short.map_or(Ok(()), |topic| Err(format!("{topic:?}")))
    });
}

/// Waits until every partition is led by its first replica.
pub fn wait_for_preferred_leaders(bootstrap: &str, topic: &str, deadline: Duration) {
    wait_for_partitions(bootstrap, topic, "preferred leaders", deadline, |line| {
        line.leader == line.replicas.first().copied()
    });
}
