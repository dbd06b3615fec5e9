//! A node that runs Kedge or Apache Kafka.

use kedge_real_parts::{ClassPath, KafkaConfig, KafkaNode, ManagedProcess, TestSite};

use super::Kedge;

/// What a node runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Program {
    Kedge,
    Apache(ClassPath),
}

/// One node, whichever program runs it.
pub enum Node {
    Kedge(Kedge),
    Apache(KafkaNode),
}

impl Node {
    /// Starts a new node, without waiting. With `process.roles`, its directories are first formatted for this cluster.
    pub fn spawn(site: &TestSite, program: Program, config: KafkaConfig, cluster_id: &str) -> Node {
        let Program::Apache(version) = program else { return Node::Kedge(Kedge::spawn_in(site, config, cluster_id)) };
        let mut config = config.with_version(version);
        if config.properties().get("process.roles").is_some() {
            config = config.format_storage(cluster_id).unwrap();
        }
        Node::Apache(config.start_without_waiting().unwrap())
    }

    /// Starts a new process on the same files, without waiting. The old one must have ended.
    pub fn respawn(&mut self) {
        match self {
            Node::Kedge(node) => node.respawn(),
            Node::Apache(node) => *node = node.config().clone().start_without_waiting().unwrap(),
        }
    }

    /// As [`Self::respawn`], and waits until it is ready.
    pub fn restart(&mut self) {
        self.respawn();
        self.wait_until_started();
    }

    pub fn wait_until_started(&mut self) {
        match self {
            Node::Kedge(node) => node.wait_until_started(),
            Node::Apache(node) => node.wait_until_started().unwrap(),
        }
    }

    /// Its address for clients.
    pub fn bootstrap(&self) -> String {
        self.config().bootstrap()
    }

    /// Calls `work` with the node's address, and returns the CPU seconds that the node used meanwhile.
    pub fn cpu_seconds(&mut self, work: impl FnOnce(&str)) -> f64 {
        let bootstrap = self.bootstrap();
        self.process().cpu_time_during(|| work(&bootstrap)).unwrap().as_secs_f64()
    }

    pub fn into_kedge(self) -> Kedge {
        match self {
            Node::Kedge(node) => node,
            Node::Apache(node) => panic!("{} runs Apache Kafka", node.config().name()),
        }
    }

    pub fn config(&self) -> &KafkaConfig {
        match self {
            Node::Kedge(node) => &node.config,
            Node::Apache(node) => node.config(),
        }
    }

    pub fn process(&mut self) -> &mut ManagedProcess {
        match self {
            Node::Kedge(node) => &mut node.process,
            Node::Apache(node) => node.process(),
        }
    }

    pub fn is_kedge(&self) -> bool {
        matches!(self, Node::Kedge(_))
    }

    /// A clean shutdown, unless it has ended already.
    pub fn stop(&mut self) {
        if !self.process().is_running() {
            return;
        }
        match self {
            Node::Kedge(node) => node.stop(),
            Node::Apache(node) => node.stop().unwrap(),
        }
    }
}
