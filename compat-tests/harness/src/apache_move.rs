//! A migration in which the brokers stay on Apache Kafka, and the restarts that it takes.

use kedge_real_parts::{ClassPath, KafkaConfig, Properties, TestSite, ZooKeeperEnsemble, eventually};
use serde_json::Value;

use super::{
    Kedge, SOON,
    cluster::{Shape, node_id},
    handover::Handover,
    migration::{MigrationCluster, unarmed},
    node::Node,
    topics::all_in_sync,
};
use crate::builder::{ClusterBuilder, Route};

/// How a broker is started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// Apache Kafka without the migration settings.
    ZooKeeperMode,
    MigrationMode,
    /// With the file that `kedge migrate config` has written.
    KRaftMode(ClassPath),
    Kedge,
}

/// Kedge controllers, ZooKeeper, and brokers with IDs from 1.
pub struct ApacheMove {
    /// Holds the controllers and runs the commands. Its cluster has no brokers.
    pub operator: MigrationCluster,
    pub brokers: Vec<Node>,
    /// Each broker's configuration for migration mode.
    pub configs: Vec<KafkaConfig>,
}

impl ApacheMove {
    /// Starts ZooKeeper, a broker for each of `starts`, and the controllers. Every node gets the properties in `extra`, and `change` is
    /// then applied to each broker's configuration.
    pub fn prepare(
        site: &TestSite,
        n_controllers: usize,
        starts: &[Start],
        extra: &Properties,
        change: impl Fn(KafkaConfig) -> KafkaConfig,
    ) -> ApacheMove {
        let shape = Shape { n_zookeeper_servers: 1, n_controllers, n_brokers: starts.len() };
        // Kafka's default: a broker that restarts on ZooKeeper waits this long for its new registration.
        let extra = Properties::new().with("broker.session.timeout.ms", 9_000).merged(extra);
        let (mut brokers, mut configs) = (Vec::new(), Vec::new());
        let operator = ClusterBuilder::new(site, Route::Separate, shape)
            .properties(&extra)
            .each_broker(change)
            .prepare_by(|_, armed| {
                configs = armed;
                brokers = configs.iter().zip(starts).map(|(config, start)| spawn(site, config, *start)).collect();
                brokers.iter_mut().for_each(Node::wait_until_started);
                Vec::new()
            });
        ApacheMove { operator, brokers, configs }
    }

    pub fn site(&self) -> &TestSite {
        &self.operator.cluster.site
    }

    pub fn zookeeper(&mut self) -> &mut ZooKeeperEnsemble {
        self.operator.cluster.zookeeper.as_mut().unwrap()
    }

    pub fn bootstrap(&self) -> String {
        self.configs.iter().map(KafkaConfig::bootstrap).collect::<Vec<_>>().join(",")
    }

    pub fn broker(&mut self, id: i32) -> &mut Node {
        &mut self.brokers[id as usize - 1]
    }

    pub fn config(&self, id: i32) -> &KafkaConfig {
        &self.configs[id as usize - 1]
    }

    /// Stops a broker if it is running, and starts it again.
    pub fn restart(&mut self, id: i32, start: Start) {
        self.broker(id).stop();
        *self.broker(id) = spawn(self.site(), self.config(id), start);
        self.broker(id).wait_until_started();
    }

    /// One step of a rolling restart: it ends when the broker is in sync again.
    pub fn roll(&mut self, id: i32, start: Start) {
        self.restart(id, start);
        self.wait_until_in_sync(id);
    }

    /// Waits until this broker lists all brokers, and shows every replica in its ISR.
    pub fn wait_until_in_sync(&self, id: i32) {
        let address = self.config(id).bootstrap();
        let lists_all = || super::shares::all_topics(&address).is_ok_and(|all| all.brokers.len() == self.configs.len());
        eventually(SOON, format!("metadata on broker {id}"), lists_all).unwrap();
        all_in_sync(&address);
    }

    /// Converts the file of every Apache Kafka broker for KRaft mode. A Kedge broker keeps its file until the finalization.
    pub fn write_kraft_files(&self) {
        for (config, _) in self.configs.iter().zip(&self.brokers).filter(|(_, node)| !matches!(node, Node::Kedge(_))) {
            let [from, to] =
                [config.write().unwrap(), kraft_file(self.site(), config)].map(|it| it.display().to_string());
            self.operator.command("config", &["--from", &from, "--write", &to]).success().unwrap();
        }
    }

    /// Runs `kedge migrate VERB` as soon as its checks pass, and waits until it is complete.
    pub fn execute(&self, verb: &str) {
        eventually(SOON, format!("{verb} is allowed"), || self.operator.command(verb, &[]).success()).unwrap();
        self.operator
            .command(verb, &["--execute", "--cluster", &self.operator.cluster_id, "--wait"])
            .success()
            .unwrap();
    }

    /// Waits until the status document satisfies `is_right`.
    pub fn wait_for_status(&self, what: &str, is_right: impl Fn(&Value) -> bool) {
        self.operator.wait_for_status(what, is_right);
    }

    pub fn active_controller(&mut self) -> &mut Kedge {
        let id = eventually(SOON, "an active controller", || self.operator.status()).unwrap().node_id();
        self.operator.cluster.controllers.iter_mut().find(|node| i64::from(node_id(&node.config)) == id).unwrap()
    }

    /// The finalized cluster, for the handover of its quorum.
    pub fn into_handover(self, version: ClassPath) -> Handover {
        let cluster = self.operator.cluster;
        let nodes = cluster.controllers.into_iter().map(Node::Kedge).chain(self.brokers).collect();
        Handover::of_nodes(&cluster.site, nodes, &self.operator.cluster_id, version)
    }
}

/// Where a broker's file for KRaft mode is written.
pub fn kraft_file(site: &TestSite, config: &KafkaConfig) -> std::path::PathBuf {
    site.directory().join(format!("kraft-{}.properties", node_id(config)))
}

fn spawn(site: &TestSite, config: &KafkaConfig, start: Start) -> Node {
    let config = match start {
        Start::Kedge => return Node::Kedge(Kedge::spawn(site, config.clone())),
        Start::ZooKeeperMode => unarmed(config),
        Start::MigrationMode => config.clone(),
        Start::KRaftMode(version) => config.clone().with_version(version).with_kraft_file(&kraft_file(site, config)),
    };
    Node::Apache(config.start_without_waiting().unwrap())
}
