//! Builds every test cluster. Its route, the program of each node, its security and the number of log directories are independent
//! options.
//!
//! ```no_run
//! # use kedge_harness::{builder::*, cluster::Shape, node::Program, secured::Security};
//! # use kedge_real_parts::{ClassPath, TestSite};
//! let site = TestSite::new("example").unwrap();
//! let shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 3 };
//! let nodes = ClusterBuilder::new(&site, Route::Separate, shape)
//!     .program([2], Program::Apache(ClassPath::Kafka3_9_2))
//!     .security(Security::SaslSsl)
//!     .log_dirs(2)
//!     .start_nodes();
//! ```

use std::{collections::BTreeMap, rc::Rc};

use kedge_real_parts::{KafkaConfig, Properties, TEST_CLUSTER_ID, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};

use super::{
    cluster::{
        CHROOT, Cluster, FIRST_CONTROLLER_ID, Mode, Shape, broker_properties, cluster_id, controller_properties,
        node_id, with_all, with_log_dirs,
    },
    migration::{MigrationCluster, without_migration_settings},
    node::{Node, Program},
    secured::{NodeSecurity, Security},
};

/// How a cluster gets to KRaft.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Route {
    /// It stays on ZooKeeper, or is left to `kedge migrate run`.
    None,
    /// It is created in KRaft mode.
    KRaft,
    /// Separate controllers run beside ZooKeeper-mode brokers, whose files name them.
    Separate,
    /// The first brokers become the voters, with [`MigrationCluster::add_voters`].
    Combined,
    /// The cluster is stopped and converted.
    Offline,
}

type Change<'a> = Rc<dyn Fn(KafkaConfig) -> KafkaConfig + 'a>;

/// The options of a test cluster. Brokers have IDs from 1, and controllers from [`FIRST_CONTROLLER_ID`].
pub struct ClusterBuilder<'a> {
    site: TestSite,
    route: Route,
    shape: Shape,
    programs: BTreeMap<i32, Program>,
    security: Option<NodeSecurity>,
    n_log_dirs: usize,
    properties: Properties,
    zookeeper: Option<ZooKeeperEnsemble>,
    has_migration_settings: bool,
    change_broker: Change<'a>,
    change_controller: Change<'a>,
}

/// A cluster of which only ZooKeeper runs.
pub struct Unstarted {
    pub zookeeper: Option<ZooKeeperEnsemble>,
    pub brokers: Vec<KafkaConfig>,
    pub controllers: Vec<KafkaConfig>,
    site: TestSite,
    programs: BTreeMap<i32, Program>,
    connect: String,
    voter_addresses: Vec<String>,
    login: Option<String>,
}

/// A running cluster, whichever programs run it.
pub struct Nodes {
    pub site: TestSite,
    pub zookeeper: Option<ZooKeeperEnsemble>,
    /// `zookeeper.connect`, or empty in KRaft mode.
    pub connect: String,
    pub cluster_id: String,
    pub controllers: Vec<Node>,
    pub brokers: Vec<Node>,
    /// Where the voters listen, or will.
    pub voter_addresses: Vec<String>,
    /// The client file with which a command connects as a node does, if the cluster is secured.
    pub login: Option<String>,
}

impl<'a> ClusterBuilder<'a> {
    /// By default, every node runs Kedge in plaintext with one log directory, and ZooKeeper is version 3.9.
    pub fn new(site: &TestSite, route: Route, shape: Shape) -> Self {
        ClusterBuilder {
            site: site.clone(),
            route,
            shape,
            programs: BTreeMap::new(),
            security: None,
            n_log_dirs: 1,
            properties: Properties::new(),
            zookeeper: None,
            has_migration_settings: true,
            change_broker: Rc::new(|config| config),
            change_controller: Rc::new(|config| config),
        }
    }

    /// Sets the program that these brokers or controllers run.
    pub fn program(mut self, node_ids: impl IntoIterator<Item = i32>, program: Program) -> Self {
        self.programs.extend(node_ids.into_iter().map(|id| (id, program)));
        self
    }

    /// Secures the connections between nodes. Each broker's first listener stays in plaintext, for the test's clients.
    pub fn security(self, security: Security) -> Self {
        ClusterBuilder { security: Some(NodeSecurity::new(&self.site, security)), ..self }
    }

    /// Sets the number of log directories of each broker.
    pub fn log_dirs(self, n_log_dirs: usize) -> Self {
        ClusterBuilder { n_log_dirs, ..self }
    }

    /// Adds properties to every node. They may set `zookeeper.connect`, to use another port of the ensemble.
    pub fn properties(self, properties: &Properties) -> Self {
        ClusterBuilder { properties: self.properties.merged(properties), ..self }
    }

    /// Uses an ensemble that is running already.
    pub fn zookeeper(self, zookeeper: ZooKeeperEnsemble) -> Self {
        ClusterBuilder { zookeeper: Some(zookeeper), ..self }
    }

    /// Starts an ensemble of this version.
    pub fn zookeeper_version(self, version: ZooKeeperVersion) -> Self {
        let zookeeper = ZooKeeperEnsemble::start(&self.site, self.shape.n_zookeeper_servers, version);
        self.zookeeper(zookeeper.unwrap())
    }

    /// As in the runbook, the brokers' files name no voters. `kedge migrate start` sends them.
    pub fn without_migration_settings(self) -> Self {
        ClusterBuilder { has_migration_settings: false, ..self }
    }

    /// Changes each broker's configuration, after all other options except the program.
    pub fn each_broker(self, change: impl Fn(KafkaConfig) -> KafkaConfig + 'a) -> Self {
        ClusterBuilder { change_broker: Rc::new(change), ..self }
    }

    /// The same for each controller. If that moves the voters, the brokers need the same change.
    pub fn each_controller(self, change: impl Fn(KafkaConfig) -> KafkaConfig + 'a) -> Self {
        ClusterBuilder { change_controller: Rc::new(change), ..self }
    }

    /// The same for each broker and controller.
    pub fn each_node(self, change: impl Fn(KafkaConfig) -> KafkaConfig + 'a) -> Self {
        let change: Change<'a> = Rc::new(change);
        ClusterBuilder { change_broker: change.clone(), change_controller: change, ..self }
    }

    /// Starts a cluster of Kedge nodes, and waits until each is ready.
    pub fn start(self) -> Cluster {
        self.prepare().cluster
    }

    /// As [`Self::start`], with the operator's commands for its migration.
    pub fn prepare(self) -> MigrationCluster {
        self.start_nodes().into()
    }

    /// Starts a cluster of any programs, and waits until each node is ready.
    pub fn start_nodes(self) -> Nodes {
        self.configure().start()
    }

    /// Starts only ZooKeeper, for a test that has to do something with the brokers' configurations before the controllers start.
    pub fn configure(mut self) -> Unstarted {
        if self.route != Route::KRaft && self.zookeeper.is_none() {
            self = self.zookeeper_version(ZooKeeperVersion::V3_9_5);
        }
        let of_ensemble = self.zookeeper.as_ref().map(|zookeeper| zookeeper.connect_string(CHROOT));
        let connect = self.properties.get("zookeeper.connect").map(str::to_owned).or(of_ensemble).unwrap_or_default();
        let has_controllers = matches!(self.route, Route::KRaft | Route::Separate);
        let n_controllers = if has_controllers { self.shape.n_controllers } else { 0 };
        let controller_ids: Vec<i32> = (FIRST_CONTROLLER_ID..).take(n_controllers).collect();
        let controllers = KafkaConfig::kraft_controllers(&self.site, &controller_ids).unwrap();
        let voters = controllers.first().map_or("", KafkaConfig::voters).to_owned();
        let controllers: Vec<KafkaConfig> = controllers.into_iter().map(|it| self.controller(it, &connect)).collect();
        let brokers = (1..=self.shape.n_brokers as i32).map(|id| self.broker(id, &connect, &voters)).collect();
        let voter_addresses = match has_controllers {
            true => controllers.iter().map(|config| config.address_of("CONTROLLER")).collect(),
            false => (0..self.shape.n_controllers).map(|_| format!("127.0.0.1:{}", self.site.next_port())).collect(),
        };
        let login = self.security.as_ref().map(NodeSecurity::client_file);
        let ClusterBuilder { site, zookeeper, programs, .. } = self;
        Unstarted { zookeeper, brokers, controllers, site, programs, connect, voter_addresses, login }
    }

    /// The properties that the route and the test add to every node.
    fn shared_properties(&self) -> Properties {
        let migration = Properties::new()
            .with("zookeeper.metadata.migration.enable", true)
            .with("zookeeper.session.timeout.ms", 18_000)
            .with("broker.session.timeout.ms", 30_000)
            .with("default.replication.factor", self.shape.n_brokers.min(3));
        (if self.route == Route::Separate { migration } else { Properties::new() }).merged(&self.properties)
    }

    fn controller(&self, config: KafkaConfig, connect: &str) -> KafkaConfig {
        let mut config = with_all(config, &controller_properties().merged(&self.shared_properties()));
        if self.route == Route::Separate {
            config = config.with("zookeeper.connect", connect);
        }
        if let Some(security) = &self.security {
            config = security.secure_controller(config);
        }
        (self.change_controller)(config)
    }

    fn broker(&self, broker_id: i32, connect: &str, voters: &str) -> KafkaConfig {
        let mut config = match self.route {
            Route::KRaft => KafkaConfig::kraft_broker(&self.site, broker_id, voters).unwrap(),
            _ => KafkaConfig::zookeeper_broker(&self.site, broker_id, connect).unwrap(),
        };
        if self.route == Route::Separate {
            config = (config.with("controller.quorum.voters", voters).with("controller.listener.names", "CONTROLLER"))
                .with("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT");
        }
        config = with_all(config, &broker_properties(self.shape.n_brokers).merged(&self.shared_properties()));
        // On the offline route all brokers stop, so none could take over a partition.
        if self.route != Route::Offline {
            config = config.without("controlled.shutdown.enable");
        }
        if !self.has_migration_settings {
            config = without_migration_settings(&config)
                .without("listener.security.protocol.map")
                .without("broker.session.timeout.ms");
        }
        if self.n_log_dirs > 1 {
            config = with_log_dirs(config, self.n_log_dirs).0;
        }
        if let Some(security) = &self.security {
            config = security.secure_broker(config, !voters.is_empty());
        }
        config = (self.change_broker)(config);
        // Also for a caller that starts the broker itself, or again.
        match self.programs.get(&broker_id) {
            Some(Program::Apache(version)) => config.with_version(*version),
            _ => config,
        }
    }
}

impl Unstarted {
    /// Starts every node, and waits until each is ready.
    pub fn start(self) -> Nodes {
        // A KRaft broker waits for its quorum. In ZooKeeper mode, the first broker chooses the ID that the controllers are formatted with.
        if self.zookeeper.is_some() {
            let brokers = self.start_all(&self.brokers, TEST_CLUSTER_ID);
            return self.start_controllers(brokers);
        }
        let controllers = self.start_all(&self.controllers, TEST_CLUSTER_ID);
        let brokers = self.start_all(&self.brokers, TEST_CLUSTER_ID);
        self.running(TEST_CLUSTER_ID.to_owned(), controllers, brokers)
    }

    /// Starts the controllers beside ZooKeeper-mode brokers that are running, for example after they have replaced Apache Kafka.
    pub fn start_controllers(self, brokers: Vec<Node>) -> Nodes {
        let cluster_id = cluster_id(self.zookeeper.as_ref().expect("the route has ZooKeeper"));
        let controllers = self.start_all(&self.controllers, &cluster_id);
        self.running(cluster_id, controllers, brokers)
    }

    fn start_all(&self, configs: &[KafkaConfig], cluster_id: &str) -> Vec<Node> {
        let spawn = |config: &KafkaConfig| {
            let program = self.programs.get(&node_id(config)).unwrap_or(&Program::Kedge);
            Node::spawn(&self.site, *program, config.clone(), cluster_id)
        };
        let mut nodes: Vec<Node> = configs.iter().map(spawn).collect();
        nodes.iter_mut().for_each(Node::wait_until_started);
        nodes
    }

    fn running(self, cluster_id: String, controllers: Vec<Node>, brokers: Vec<Node>) -> Nodes {
        let Unstarted { site, zookeeper, connect, voter_addresses, login, .. } = self;
        Nodes { site, zookeeper, connect, cluster_id, controllers, brokers, voter_addresses, login }
    }
}

impl From<Nodes> for MigrationCluster {
    /// Every node must run Kedge.
    fn from(nodes: Nodes) -> MigrationCluster {
        let Nodes { site, zookeeper, connect, cluster_id, controllers, brokers, voter_addresses, login } = nodes;
        let mode = if zookeeper.is_some() { Mode::ZooKeeper } else { Mode::KRaft };
        let [controllers, brokers] = [controllers, brokers].map(|it| it.into_iter().map(Node::into_kedge).collect());
        let cluster = Cluster { site, mode, zookeeper, controllers, brokers };
        MigrationCluster { cluster, cluster_id, controllers: voter_addresses.join(","), connect, login }
    }
}
