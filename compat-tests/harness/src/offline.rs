//! An Apache Kafka cluster on ZooKeeper that is converted offline, the operator's commands for that, and what the cluster must keep.

use std::{
    collections::BTreeSet,
    fs,
    path::{Path, PathBuf},
};

use kedge_real_parts::{
    ClassPath, KafkaConfig, KafkaNode, KedgeProcess, ManagedProcess, Properties, Python, TestSite, ToolOutput,
    ZooKeeperEnsemble, ZooKeeperVersion,
};
use serde_json::{Value, json};

use super::{
    SOON,
    load::client_source,
    page::Page,
    topics::{create_on_the_wire, wait_for_full_isr},
};
use crate::{
    builder::{ClusterBuilder, Route},
    cluster::Shape,
    node::{Node, Program},
};

/// The topic in the current record format, and those in the formats v0 and v1.
pub const TOPICS: [&str; 3] = ["orders", "format-v0", "format-v1"];
const OLD_FORMATS: [(&str, &str, u8); 2] = [(TOPICS[1], "0.9.0", 0), (TOPICS[2], "0.10.0", 1)];
const PARTITIONS: i32 = 3;
/// The position of the format's version in a batch or message.
const MAGIC_POSITION: usize = 16;

/// A cluster for an offline conversion. Broker IDs count from 1.
pub struct OfflineCluster {
    pub site: TestSite,
    pub zookeeper: ZooKeeperEnsemble,
    pub cluster_id: String,
    pub configs: Vec<KafkaConfig>,
    /// The old brokers that are running.
    pub brokers: Vec<KafkaNode>,
    /// The value of `--voters`.
    pub voters: String,
    /// The records and committed offsets that were acknowledged.
    contents: BTreeSet<String>,
}

impl OfflineCluster {
    /// Starts the brokers, with a ZooKeeper version of the same age. `voter_ids` are the voters after the conversion.
    pub fn start(
        site: &TestSite,
        version: ClassPath,
        n_brokers: i32,
        voter_ids: &[i32],
        change: impl Fn(KafkaConfig) -> KafkaConfig,
    ) -> OfflineCluster {
        let is_recent = matches!(version, ClassPath::Kafka2_8_2 | ClassPath::Kafka3_9_2);
        let server = if is_recent { ZooKeeperVersion::V3_9_5 } else { ZooKeeperVersion::V3_4_14 };
        let zookeeper = ZooKeeperEnsemble::start(site, 1, server).unwrap();
        OfflineCluster::start_in(site, zookeeper, version, n_brokers, voter_ids, change)
    }

    /// As [`Self::start`], on a running ensemble.
    pub fn start_in(
        site: &TestSite,
        zookeeper: ZooKeeperEnsemble,
        version: ClassPath,
        n_brokers: i32,
        voter_ids: &[i32],
        change: impl Fn(KafkaConfig) -> KafkaConfig,
    ) -> OfflineCluster {
        let properties = Properties::new()
            .with("auto.create.topics.enable", false)
            // The producer cannot be idempotent, so a change of leader while it writes would duplicate a batch.
            .with("auto.leader.rebalance.enable", false)
            .with("transaction.state.log.replication.factor", n_brokers)
            .with("broker.session.timeout.ms", 30_000)
            .with("zookeeper.session.timeout.ms", 10_000);
        let shape = Shape { n_zookeeper_servers: 1, n_controllers: voter_ids.len(), n_brokers: n_brokers as usize };
        let builder = ClusterBuilder::new(site, Route::Offline, shape).zookeeper(zookeeper).properties(&properties);
        let nodes = builder.program(1..=n_brokers, Program::Apache(version)).each_broker(change).start_nodes();
        let voters: Vec<String> =
            voter_ids.iter().zip(&nodes.voter_addresses).map(|(id, it)| format!("{id}@{it}")).collect();
        let into_apache = |node| match node {
            Node::Apache(node) => node,
            Node::Kedge(_) => unreachable!("every broker runs Apache Kafka"),
        };
        OfflineCluster {
            site: nodes.site,
            zookeeper: nodes.zookeeper.unwrap(),
            cluster_id: nodes.cluster_id,
            configs: nodes.brokers.iter().map(|node| node.config().clone()).collect(),
            brokers: nodes.brokers.into_iter().map(into_apache).collect(),
            voters: voters.join(","),
            contents: BTreeSet::new(),
        }
    }

    /// Starts the brokers with their old files.
    pub fn start_brokers(&mut self) {
        self.brokers = self.configs.iter().map(|config| config.clone().start_without_waiting().unwrap()).collect();
        self.brokers.iter_mut().for_each(|broker| broker.wait_until_started().unwrap());
    }

    /// Stops the brokers one after the other.
    pub fn stop_brokers(&mut self) {
        self.brokers.drain(..).for_each(|mut broker| broker.stop().unwrap());
    }

    pub fn config(&self, id: i32) -> &KafkaConfig {
        &self.configs[id as usize - 1]
    }

    pub fn broker_ids(&self) -> Vec<i32> {
        (1..=self.configs.len() as i32).collect()
    }

    pub fn bootstrap(&self) -> String {
        self.configs.iter().map(KafkaConfig::bootstrap).collect::<Vec<_>>().join(",")
    }

    /// A dedicated controller is adopted with the file of the first broker.
    pub fn old_file(&self, id: i32) -> String {
        let config = self.configs.get(id as usize - 1).unwrap_or(&self.configs[0]);
        config.write().unwrap().display().to_string()
    }

    pub fn new_file(&self, id: i32) -> PathBuf {
        self.site.directory().join(format!("kraft-{id}.properties"))
    }

    pub fn bundle(&self) -> String {
        self.site.directory().join("cluster.bundle").display().to_string()
    }

    pub fn controller_dir(&self, id: i32) -> String {
        self.site.directory().join(format!("metadata-{id}")).display().to_string()
    }

    /// Runs `kedge migrate offline VERB` on a node, with `--execute` unless it is `plan`.
    pub fn run(&self, verb: &str, id: i32, more: &[&str]) -> ToolOutput {
        let mut line = format!("migrate offline {verb} --from {}", self.old_file(id));
        if matches!(verb, "plan" | "export") {
            line += &format!(" --voters {}", self.voters);
        }
        if matches!(verb, "export" | "adopt") {
            line += &format!(" --bundle {}", self.bundle());
        }
        if verb == "adopt" {
            line += &format!(" --write {}", self.new_file(id).display());
        }
        if matches!(verb, "adopt" | "cancel") && !self.broker_ids().contains(&id) {
            line += &format!(" --controller {id} --log-dir {}", self.controller_dir(id));
        }
        if verb != "plan" {
            line += &format!(" --execute --cluster {}", self.cluster_id);
        }
        KedgeProcess::run(&self.site, line.split(' ').chain(more.iter().copied()), SOON).unwrap()
    }

    /// Asserts that a command is refused for this reason alone.
    pub fn assert_refused(&self, verb: &str, id: i32, code: &str) {
        let output = self.run(verb, id, &["--json"]);
        assert_eq!(output.exit_code(), Some(3), "{verb} on {id}: {}{}", output.stdout, output.stderr);
        let report: Value = serde_json::from_str(&output.stdout).unwrap();
        let blocking = report["problems"].as_array().unwrap().iter().filter(|it| it["is_blocking"] == true);
        assert_eq!(blocking.map(|it| &it["code"]).collect::<Vec<_>>(), [code], "{report}");
    }

    /// Runs a phase of `docs/offline.md` on a node. `first_names` are replaced before the usual ones.
    pub fn follow_page(&self, phase: &str, id: i32, first_names: &[(&str, String)]) {
        let names = [
            ("q1Sh-9_ISia_zwGINzRvyQ", self.cluster_id.clone()),
            ("1@kafka1:9093,2@kafka2:9093,3@kafka3:9093", self.voters.clone()),
            ("kafka1:9092", self.bootstrap()),
            ("/etc/kafka/server.properties", self.old_file(id)),
            ("/etc/kafka/kraft.properties", self.new_file(id).display().to_string()),
            ("/etc/kafka/cluster.bundle", self.bundle()),
            ("/var/lib/kafka/metadata", self.controller_dir(id)),
        ];
        Page::with_transcript(&self.site, "offline.md").run_phase_with(phase, &[first_names, &names].concat());
    }

    /// Starts Apache Kafka 4 on a node's new file, without waiting.
    pub fn spawn_apache(&self, version: ClassPath, id: i32, file: &Path) -> KafkaNode {
        let config = match self.configs.get(id as usize - 1) {
            Some(config) => config.clone(),
            None => KafkaConfig::kraft_controllers(&self.site, &[id]).unwrap().remove(0),
        };
        config.with_version(version).with_kraft_file(file).start_without_waiting().unwrap()
    }

    /// Starts Apache Kafka 4 on these nodes.
    pub fn start_apache(&self, version: ClassPath, ids: &[i32]) -> Vec<KafkaNode> {
        let mut nodes: Vec<KafkaNode> =
            ids.iter().map(|id| self.spawn_apache(version, *id, &self.new_file(*id))).collect();
        nodes.iter_mut().for_each(|node| node.wait_until_started().unwrap());
        nodes
    }

    /// Starts Kedge on a node's new file, without waiting.
    pub fn spawn_kedge(&self, id: i32, file: &Path) -> ManagedProcess {
        let args = ["server", file.to_str().unwrap(), "--override", "kedge.admin.listen="];
        KedgeProcess::start(&self.site, &format!("kedge-{id}"), args, self.site.directory()).unwrap()
    }

    /// Starts Kedge on these nodes.
    pub fn start_kedge(&self, ids: &[i32]) -> Vec<ManagedProcess> {
        let mut nodes: Vec<ManagedProcess> = ids.iter().map(|id| self.spawn_kedge(*id, &self.new_file(*id))).collect();
        for node in &mut nodes {
            node.wait_for_log_line(&["Kafka Server started"], SOON).unwrap();
        }
        nodes
    }

    /// Creates [`TOPICS`] on all brokers, and writes to them.
    pub fn fill(&mut self) {
        let bootstrap = self.bootstrap();
        let shape = (PARTITIONS, self.configs.len() as i16);
        let limit = [("message.timestamp.difference.max.ms", "86400000"), ("retention.ms", "864000000")];
        create_on_the_wire(&bootstrap, TOPICS[0], shape, &limit).unwrap().unwrap();
        for (topic, format, _) in OLD_FORMATS {
            create_on_the_wire(&bootstrap, topic, shape, &[("message.format.version", format)]).unwrap().unwrap();
        }
        TOPICS.iter().for_each(|topic| wait_for_full_isr(&bootstrap, topic, SOON));
        self.write();
        self.wait_until_in_sync();
    }

    /// Waits until every replica is in sync. It works with every version of Kafka.
    pub fn wait_until_in_sync(&self) {
        for topic in TOPICS.into_iter().chain(["__consumer_offsets"]) {
            wait_for_full_isr(&self.bootstrap(), topic, SOON);
        }
    }

    /// Writes more records to every partition, and commits new offsets.
    pub fn write(&mut self) {
        self.contents.retain(|line| line.starts_with("record "));
        self.contents.extend(self.client("write", &json!({}), &TOPICS).unwrap());
    }

    /// The number of acknowledged records, and of committed offsets.
    pub fn counts(&self) -> (usize, usize) {
        let records = self.contents.iter().filter(|line| line.starts_with("record ")).count();
        (records, self.contents.len() - records)
    }

    /// Runs `clients/contents.py`. The error is its standard error.
    pub fn client(&self, command: &str, settings: &Value, topics: &[&str]) -> Result<BTreeSet<String>, String> {
        let mut all = json!({"bootstrap.servers": self.bootstrap()});
        all.as_object_mut().unwrap().extend(settings.as_object().unwrap().clone());
        let all = all.to_string();
        let args = [command, &all].into_iter().chain(topics.iter().copied());
        let output = Python::run(&self.site, &client_source("contents.py"), args, SOON * 2).unwrap();
        if output.status.success() { Ok(serde_json::from_str(&output.stdout).unwrap()) } else { Err(output.stderr) }
    }

    /// Every acknowledged record is at its offset and there is no other, and the group continues where it was.
    pub fn assert_nothing_is_lost(&self) {
        let read = self.client("read", &json!({}), &TOPICS).unwrap();
        let differences: Vec<&String> = self.contents.symmetric_difference(&read).take(20).collect();
        assert!(differences.is_empty(), "{} lines read of {}: {differences:?}", read.len(), self.contents.len());
        let committed: BTreeSet<String> = read.into_iter().filter(|line| line.starts_with("offset ")).collect();
        assert_eq!(committed.len(), TOPICS.len() * PARTITIONS as usize);
        assert_eq!(self.client("resume", &json!({}), &TOPICS).unwrap(), committed);
    }

    /// Every broker's replicas begin in the old formats, and no directory was set aside.
    pub fn assert_old_segments_are_in_place(&self) {
        for config in &self.configs {
            let entries: Vec<PathBuf> = config
                .log_dirs()
                .flat_map(|dir| fs::read_dir(dir).unwrap())
                .map(|entry| entry.unwrap().path())
                .collect();
            assert!(entries.iter().all(|path| !path.to_string_lossy().ends_with("-stray")), "{entries:?}");
            for (topic, _, magic) in OLD_FORMATS {
                let partition = entries.iter().find(|path| path.ends_with(format!("{topic}-0"))).unwrap();
                let segment = fs::read(partition.join("00000000000000000000.log")).unwrap();
                assert_eq!(segment[MAGIC_POSITION], magic, "{}", partition.display());
            }
        }
    }
}
