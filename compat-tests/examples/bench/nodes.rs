//! Nodes of each system, started from the same properties, and what is asked of all in the same way.

use std::time::Duration;

use kedge_compat_tests::benchmark::System;
use kedge_harness::partitions::{metadata, poll};
use kedge_harness::{Kedge, SOON, wire};
use kedge_protocol::messages::{
    DescribeQuorumRequest,
    describe_quorum_request::{PartitionData, TopicData},
};
use kedge_real_parts::{
    ClassPath, KafkaConfig, KafkaNode, ManagedProcess, TEST_CLUSTER_ID, TestSite, ZooKeeperEnsemble, ZooKeeperVersion,
    eventually,
};
use rustix::process::{Pid, Signal, kill_process};

use crate::cases::Subject;

/// How long idle nodes are left alone before they are watched, and how long they are watched.
const SETTLING: Duration = Duration::from_secs(2);
const IDLING: Duration = Duration::from_secs(20);

/// A node of any system.
pub(crate) enum Node {
    Kedge(Box<Kedge>),
    Apache(Box<KafkaNode>),
}

impl Subject {
    /// Starts a node for each configuration, Apache's as its own scripts would, and waits until the cluster has them all.
    pub(crate) fn start(&self, configs: Vec<KafkaConfig>) -> Vec<Node> {
        let mut nodes: Vec<Node> = configs.into_iter().map(|config| self.spawn(config)).collect();
        for node in &mut nodes {
            node.wait_until_started();
        }
        wait_for_controller(&nodes[0].bootstrap(), nodes.len());
        nodes
    }

    /// A node that is broker and controller.
    pub(crate) fn start_one(&self) -> Node {
        // Tests disable it. Apache Kafka's next start would then wait for the old session to expire.
        let config = KafkaConfig::kraft_combined(&self.site, 1).unwrap().without("controlled.shutdown.enable");
        self.start(vec![config]).remove(0)
    }

    /// One broker, on a ZooKeeper server of its own.
    pub(crate) fn start_one_on_zookeeper(&self) -> (ZooKeeperEnsemble, Node) {
        let zookeeper = ZooKeeperEnsemble::start(&self.site, 1, ZooKeeperVersion::V3_9_5).unwrap();
        let config = KafkaConfig::zookeeper_broker(&self.site, 1, &zookeeper.connect_string("/bench")).unwrap();
        (zookeeper, self.start(vec![config]).remove(0))
    }

    fn spawn(&self, config: KafkaConfig) -> Node {
        let config = match self.system {
            System::Kedge => return Node::Kedge(Box::new(Kedge::spawn(&self.site, config))),
            System::Apache3 => config.with_version(ClassPath::Kafka3_9_2),
            System::Apache4 => config.with_version(ClassPath::Kafka4_4_0),
        };
        let has_roles = config.properties().get("process.roles").is_some();
        let config = if has_roles { config.format_storage(TEST_CLUSTER_ID).unwrap() } else { config };
        Node::Apache(Box::new(config.as_shipped().start_without_waiting().unwrap()))
    }
}

/// For the cases that kill a node. Without it, they would measure only Kafka's session timeouts.
pub(crate) fn with_fast_failover(configs: Vec<KafkaConfig>) -> Vec<KafkaConfig> {
    configs.into_iter().map(|config| config.with("kedge.fast.failover.enable", true)).collect()
}

/// Waits until the cluster has a controller and that many brokers, and returns the controller's address. Apache's controller on
/// ZooKeeper hears of a broker a moment after that has said that it is started.
pub(crate) fn wait_for_controller(address: &str, n_brokers: usize) -> String {
    eventually(SOON, "every node in the cluster", || {
        let answer = metadata(address, &[])?;
        let controller = answer.brokers.iter().find(|broker| broker.node_id == answer.controller_id);
        match controller {
            Some(controller) if answer.brokers.len() == n_brokers => {
                Ok(format!("{}:{}", controller.host, controller.port))
            }
            _ => Err(format!("{answer:?}")),
        }
    })
    .unwrap()
}

impl Node {
    fn wait_until_started(&mut self) {
        match self {
            Node::Kedge(node) => node.wait_until_started(),
            Node::Apache(node) => node.wait_until_started().unwrap(),
        }
    }

    /// Its process.
    pub(crate) fn process(&mut self) -> &mut ManagedProcess {
        match self {
            Node::Kedge(node) => &mut node.process,
            Node::Apache(node) => node.process(),
        }
    }

    /// SIGTERM, until it has ended.
    pub(crate) fn stop(&mut self) {
        let process = self.process();
        kill_process(Pid::from_raw(process.pid() as i32).expect("a process has an id"), Signal::TERM).unwrap();
        poll("the end of a node", || process.exit_status().ok_or_else(|| "it runs".to_owned()));
    }

    /// A new process on the same files, without waiting. The old one must have ended.
    pub(crate) fn spawn_again(&mut self, site: &TestSite) {
        match self {
            Node::Kedge(node) => **node = Kedge::spawn_formatted(site, node.config.clone()),
            Node::Apache(node) => **node = node.config().clone().start_without_waiting().unwrap(),
        }
    }

    /// Its address for clients.
    pub(crate) fn bootstrap(&self) -> String {
        match self {
            Node::Kedge(node) => node.bootstrap(),
            Node::Apache(node) => node.bootstrap(),
        }
    }

    /// Seconds of a processor that it uses while `work` is done.
    pub(crate) fn cpu_seconds(&mut self, work: impl FnOnce(&str)) -> f64 {
        let before = self.process().cpu_time().unwrap();
        work(&self.bootstrap());
        (self.process().cpu_time().unwrap() - before).as_secs_f64()
    }
}

/// Seconds of a processor that each node uses while `work` is done.
pub(crate) fn cpu_seconds_of_each(nodes: &mut [Node], work: impl FnOnce()) -> Vec<f64> {
    let before: Vec<Duration> = nodes.iter_mut().map(|node| node.process().cpu_time().unwrap()).collect();
    work();
    let since = |(node, before): (&mut Node, Duration)| (node.process().cpu_time().unwrap() - before).as_secs_f64();
    nodes.iter_mut().zip(before).map(since).collect()
}

/// The share of a processor that each node uses while nobody asks for anything, in percent.
pub(crate) fn idle_percents(nodes: &mut [Node]) -> Vec<f64> {
    std::thread::sleep(SETTLING);
    let used = cpu_seconds_of_each(nodes, || std::thread::sleep(IDLING));
    used.into_iter().map(|seconds| 100.0 * seconds / IDLING.as_secs_f64()).collect()
}

/// The id of the active controller of a quorum.
pub(crate) fn quorum_leader(address: &str) -> i32 {
    let topic = TopicData { topic_name: "__cluster_metadata".to_owned(), partitions: vec![PartitionData::default()] };
    let answer = wire::call(address, 1, &DescribeQuorumRequest { topics: vec![topic] }, SOON).unwrap();
    answer.topics[0].partitions[0].leader_id
}
