//! A migration in which the brokers stay on Apache Kafka, and the restarts that it takes.

use kedge_real_parts::{ClassPath, KafkaConfig, Properties, TestSite, ZooKeeperEnsemble};

use super::{MigrationCluster, without_migration_settings};
use crate::{
    Kedge,
    builder::{ClusterBuilder, Route},
    cluster::{Shape, node_id, wait_until_broker_lists},
    node::{Node, Program},
    topics::all_in_sync,
    wait_for,
};

/// The mode in which an Apache Kafka broker is started.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Start {
    /// Without the migration settings.
    ZooKeeperMode,
    MigrationMode,
    /// With the file that `kedge migrate config` has written.
    KRaftMode(ClassPath),
}

impl Start {
    /// A broker's configuration for this mode, from that for migration mode.
    fn applied_to(self, config: &KafkaConfig) -> KafkaConfig {
        match self {
            Start::ZooKeeperMode => without_migration_settings(config),
            Start::MigrationMode => config.clone(),
            Start::KRaftMode(version) => config.clone().with_version(version).with_kraft_file(&kraft_file(config)),
        }
    }
}

/// Kedge controllers, ZooKeeper, and brokers with IDs from 1.
pub struct ApacheMigration {
    /// Holds the controllers and runs the commands. Its cluster has no brokers.
    pub operator: MigrationCluster,
    pub brokers: Vec<Node>,
    /// Each broker's configuration for migration mode.
    pub configs: Vec<KafkaConfig>,
}

impl ApacheMigration {
    /// The options of such a cluster, with Apache Kafka 3.9 on every broker.
    pub fn builder<'a>(site: &TestSite, n_controllers: usize, n_brokers: usize) -> ClusterBuilder<'a> {
        let shape = Shape { n_zookeeper_servers: 1, n_controllers, n_brokers };
        // Kafka's default: a broker that restarts on ZooKeeper waits this long for its new registration.
        ClusterBuilder::new(site, Route::Separate, shape)
            .properties(&Properties::new().with("broker.session.timeout.ms", 9_000))
            .program(1..=n_brokers as i32, Program::Apache(ClassPath::Kafka3_9_2))
    }

    /// Starts ZooKeeper, the brokers in this mode, and the controllers.
    pub fn start(builder: ClusterBuilder<'_>, start: Start) -> ApacheMigration {
        let mut unstarted = builder.configure();
        let configs = unstarted.brokers.clone();
        unstarted.brokers = configs.iter().map(|config| start.applied_to(config)).collect();
        let mut nodes = unstarted.start();
        let brokers = std::mem::take(&mut nodes.brokers);
        ApacheMigration { operator: nodes.into(), brokers, configs }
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
        *self.broker(id) = Node::Apache(start.applied_to(self.config(id)).start().unwrap());
    }

    /// One step of a rolling restart: it ends when the broker is in sync again.
    pub fn roll(&mut self, id: i32, start: Start) {
        self.restart(id, start);
        self.wait_until_in_sync(id);
    }

    /// Waits until this broker lists all brokers, and shows every replica in its ISR.
    pub fn wait_until_in_sync(&self, id: i32) {
        let address = self.config(id).bootstrap();
        wait_until_broker_lists(&address, self.configs.len());
        all_in_sync(&address);
    }

    /// The file of each Apache Kafka broker, and where its file for KRaft mode goes. A Kedge broker keeps its file until the finalization.
    pub fn files_to_convert(&self) -> Vec<[String; 2]> {
        let apache = self.configs.iter().zip(&self.brokers).filter(|(_, node)| !node.is_kedge());
        let files = apache.map(|(config, _)| [config.write().unwrap(), kraft_file(config)]);
        files.map(|pair| pair.map(|file| file.display().to_string())).collect()
    }

    /// Converts [`Self::files_to_convert`].
    pub fn write_kraft_files(&self) {
        for [from, to] in self.files_to_convert() {
            self.operator.command("config", &["--from", &from, "--write", &to]).success().unwrap();
        }
    }

    /// Runs `kedge migrate VERB` as soon as its checks pass, and waits until it is complete.
    pub fn execute(&self, verb: &str) {
        wait_for(format!("{verb} is allowed"), || self.operator.command(verb, &[]).success());
        let args = ["--execute", "--cluster", &self.operator.cluster_id, "--wait"];
        self.operator.command(verb, &args).success().unwrap();
    }

    pub fn active_controller(&mut self) -> &mut Kedge {
        let id = wait_for("an active controller", || self.operator.status()).node_id();
        self.operator.cluster.controllers.iter_mut().find(|node| i64::from(node_id(&node.config)) == id).unwrap()
    }
}

/// Where a broker's file for KRaft mode is written: beside its log directory.
fn kraft_file(config: &KafkaConfig) -> std::path::PathBuf {
    config.log_dir().with_file_name("kraft.properties")
}
