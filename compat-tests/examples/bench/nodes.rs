//! Starts the nodes of each system from the same properties, and has the requests that all systems get.

use std::time::Duration;

use kedge_harness::{
    SOON,
    benchmark::System,
    node::{Node, Program},
    partitions::{metadata, poll},
    wait_for, wire,
};
use kedge_protocol::messages::{
    DescribeQuorumRequest,
    describe_quorum_request::{PartitionData, TopicData},
};
use kedge_real_parts::{ClassPath, KafkaConfig, TEST_CLUSTER_ID, ZooKeeperEnsemble, ZooKeeperVersion};
use rustix::process::{Pid, Signal, kill_process};

use crate::cases::Subject;

/// How long idle nodes are left alone before they are watched, and how long they are watched.
const SETTLING: Duration = Duration::from_secs(2);
const IDLING: Duration = Duration::from_secs(20);
/// By default, the scrub begins only a minute after the start, and reads each log once a week.
const SCRUB_INTERVAL_MS: u64 = 1_000;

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

    /// What this system's nodes run.
    pub(crate) fn program(&self) -> Program {
        match self.system {
            // The reference loop passes most requests on to a broker.
            System::Kedge | System::Baseline | System::Loop => Program::Kedge,
            System::Apache3 => Program::Apache(ClassPath::Kafka3_9_2),
            System::Apache4 => Program::Apache(ClassPath::Kafka4_4_0),
        }
    }

    fn spawn(&self, config: KafkaConfig) -> Node {
        let config = match self.program() {
            Program::Kedge => self.with_scrub(config),
            Program::Apache(_) => config.as_shipped(),
        };
        Node::spawn(&self.site, self.program(), config, TEST_CLUSTER_ID)
    }

    fn with_scrub(&self, config: KafkaConfig) -> KafkaConfig {
        let Some(mib_per_second) = self.scrub_mib_per_second else { return config };
        config
            .with("kedge.scrub.interval.ms", SCRUB_INTERVAL_MS)
            .with("kedge.scrub.max.bytes.per.second", u64::from(mib_per_second) << 20)
    }
}

/// For the cases that kill a node. Without it, they would measure only Kafka's session timeouts.
pub(crate) fn with_fast_failover(configs: Vec<KafkaConfig>) -> Vec<KafkaConfig> {
    configs.into_iter().map(|config| config.with("kedge.fast.failover.enable", true)).collect()
}

/// Waits until the cluster has a controller and that many brokers, and returns the controller's address. Apache's controller on
/// ZooKeeper hears of a broker a moment after that has said that it is started.
pub(crate) fn wait_for_controller(address: &str, n_brokers: usize) -> String {
    wait_for("every node in the cluster", || {
        let answer = metadata(address, &[])?;
        let controller = answer.brokers.iter().find(|broker| broker.node_id == answer.controller_id);
        match controller {
            Some(controller) if answer.brokers.len() == n_brokers => {
                Ok(format!("{}:{}", controller.host, controller.port))
            }
            _ => Err(format!("{answer:?}")),
        }
    })
}

/// Sends a signal to a running node, without waiting for its effect.
pub(crate) fn signal(node: &mut Node, signal: Signal) {
    kill_process(Pid::from_raw(node.process().pid() as i32).expect("a process has an id"), signal).unwrap();
}

/// Sends SIGTERM, and waits until the node has ended. Unlike [`Node::stop`], it looks often enough to measure that, and waits longer.
pub(crate) fn terminate(node: &mut Node) {
    signal(node, Signal::TERM);
    let process = node.process();
    poll("the end of a node", || process.exit_status().ok_or_else(|| "it runs".to_owned()));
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
