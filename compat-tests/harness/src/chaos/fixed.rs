//! Schedules that a test writes out itself, with the faults, the workload and the checks of the random runs.
//!
//! A [`FixedSchedule`] describes the cluster. Its [`run`](FixedSchedule::run) starts the cluster and the workload, waits until both are
//! healthy, and calls the test's steps. They inject faults with [`FixedRun::apply`], and may assert anything in between. When they return,
//! every node has to be running. The cluster then has to recover, and all checks of a random run are applied. Any anomaly panics.
//!
//! ```no_run
//! use kedge_harness::chaos::{fixed::*, schedule::Action::*};
//!
//! FixedSchedule::new("power_loss", Layout::KRaft(1)).on_disks().run(|run| {
//!     run.apply(CutPower(BROKER_2));
//!     run.wait_for_producers();
//!     run.apply(Start(BROKER_2));
//! });
//! ```

mod run;

use std::time::Duration;

use kedge_real_parts::{KafkaConfig, Properties, TEST_CLUSTER_ID, TestSite, skipped};

pub use self::run::FixedRun;
use super::{
    Checked,
    checks::Anomaly,
    log,
    nodes::Nodes,
    scenario::{self, Faults, LaterStep, Mistake, Scenario, Security},
    schedule::{Node, State},
    server::{self, Server, Setup},
    setup,
};
use crate::{
    ADMIN_KEY,
    builder::{ClusterBuilder, Route},
    cluster::{CHROOT, Shape, broker_properties, node_id},
    combined_configs,
    network::{CLIENTS, Network},
    node::Program,
};

/// On ZooKeeper, this broker is the controller when the steps begin.
pub const BROKER_1: Node = Node::Broker(0);
pub const BROKER_2: Node = Node::Broker(1);
pub const BROKER_3: Node = Node::Broker(2);
pub const BROKERS: [Node; 3] = [BROKER_1, BROKER_2, BROKER_3];
/// The separate controller that leads the quorum when the steps begin.
pub const CONTROLLER: Node = Node::Controller(0);
pub const CONTROLLERS: [Node; 3] = [CONTROLLER, Node::Controller(1), Node::Controller(2)];
pub const ZOOKEEPER: Node = Node::ZooKeeper(0);

/// What the workload, the commands and the brokers' settings assume about the cluster. No schedule is drawn from it.
const SCENARIO: Scenario = Scenario {
    route: scenario::Route::Kedge,
    later_step: LaterStep::Finalize,
    brokers: BROKERS.len(),
    log_dirs: 1,
    racks: false,
    chroot: true,
    zookeeper_servers: 1,
    security: Security::None,
    faults: Faults::Random,
    mistake: Mistake::Repeated,
};
/// Decides what the clients write, and where a `Damage` hits.
const SEED: u64 = 1;
/// A roll would sync the records that a power loss is meant to lose. So each partition of the workload keeps its first segment.
const SEGMENT_TIME: Duration = Duration::from_hours(1);

/// Where the three brokers keep their metadata.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Layout {
    /// In one ZooKeeper server.
    ZooKeeper,
    /// The same, beside one controller that is ready for the migration.
    Prepared,
    /// In a quorum of this many separate controllers.
    KRaft(usize),
    /// In a quorum on the brokers.
    Combined,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Disks {
    None,
    IfPermitted,
    Required,
}

type ConfigChange = fn(KafkaConfig) -> KafkaConfig;

/// The cluster on which a test's steps run. See the module.
pub struct FixedSchedule {
    site: TestSite,
    layout: Layout,
    program: Program,
    properties: Properties,
    changes: Vec<(i32, ConfigChange)>,
    disks: Disks,
    needs_namespaces: bool,
    has_workload: bool,
}

impl FixedSchedule {
    /// By default, Kedge runs on the loopback address and on plain directories. The nodes have the settings of a random run, such as
    /// `min.insync.replicas=2` and sessions of 6 s, but Kafka's default for `replica.lag.time.max.ms`.
    pub fn new(name: &str, layout: Layout) -> FixedSchedule {
        FixedSchedule::at(&TestSite::new(name).unwrap(), layout)
    }

    /// As [`Self::new`], in a site that the caller has made.
    pub fn at(site: &TestSite, layout: Layout) -> FixedSchedule {
        FixedSchedule {
            site: site.clone(),
            layout,
            program: Program::Kedge,
            properties: setup::settings(&SCENARIO).without("replica.lag.time.max.ms"),
            changes: Vec::new(),
            disks: Disks::None,
            needs_namespaces: false,
            has_workload: true,
        }
    }

    /// Sets a property on every node.
    pub fn with(self, key: &str, value: impl ToString) -> FixedSchedule {
        FixedSchedule { properties: self.properties.with(key, value), ..self }
    }

    /// Changes the configuration of the broker with this ID, after all properties are set.
    pub fn change_broker(mut self, id: i32, change: ConfigChange) -> FixedSchedule {
        self.changes.push((id, change));
        self
    }

    /// Gives each node a network namespace, which a `Partition` needs. The test is skipped where they are not permitted.
    pub fn in_namespaces(self) -> FixedSchedule {
        FixedSchedule { needs_namespaces: true, ..self }
    }

    /// Puts each log directory on a disk that can lose power, be full or hang. The test is skipped where loop devices are not permitted.
    pub fn on_disks(self) -> FixedSchedule {
        FixedSchedule { disks: Disks::Required, ..self }
    }

    /// As [`Self::on_disks`], for steps that have a substitute if [`FixedRun::has_disks`] is false.
    pub fn on_disks_if_permitted(self) -> FixedSchedule {
        FixedSchedule { disks: Disks::IfPermitted, ..self }
    }

    /// For steps that lose records on purpose, or that the workload would spoil. They have to bring their own clients. A recovery then
    /// requires only that all replicas are in sync, and the final check only that no node has exited or panicked.
    pub fn without_workload(self) -> FixedSchedule {
        // Only the checks of the workload wait for preferred leaders, so this is Kafka's default.
        FixedSchedule { has_workload: false, ..self }.with("leader.imbalance.check.interval.seconds", 300)
    }

    /// Runs this program on every node. Apache Kafka is only observed: it gets neither the workload nor any check.
    pub fn program(self, program: Program) -> FixedSchedule {
        let schedule = FixedSchedule { program, ..self };
        if program == Program::Kedge { schedule } else { schedule.without_workload() }
    }

    /// Returns the result of the steps, or `None` if the test was skipped.
    ///
    /// # Panics
    /// If a check finds an anomaly.
    pub fn run<T: Send>(self, steps: impl FnOnce(&mut FixedRun) -> T + Send) -> Option<T> {
        let name = self.site.directory().file_name().unwrap().to_string_lossy();
        let network = if self.needs_namespaces { Network::create(&name) } else { Network::loopback() };
        if self.needs_namespaces
            && let Some(reason) = network.hosts.link_faults_refused()
        {
            skipped("link faults in network namespaces", &reason);
            return None;
        }
        let on_clients_host = || {
            let mut nodes = self.configure(&network);
            if self.disks == Disks::Required && !nodes.servers.iter().all(Server::has_disks) {
                // Each disk has reported its skip.
                return None;
            }
            expect_no_anomaly(start(&mut nodes));
            let mut run = FixedRun::begin(nodes, self.layout.first_state(), self.program, self.has_workload);
            let result = steps(&mut run);
            run.end();
            Some(result)
        };
        network.host(CLIENTS).run(on_clients_host).unwrap()
    }

    /// Starts only ZooKeeper.
    fn configure<'a>(&self, network: &'a Network) -> Nodes<'a> {
        let site = &self.site;
        let has_zookeeper = self.layout.first_state().is_on_zookeeper();
        let mut zookeeper = has_zookeeper.then(|| setup::start_zookeeper(site, network, &SCENARIO, None));
        let connect = zookeeper.as_ref().map(|it| it.connect_string(CHROOT)).unwrap_or_default();
        let mut build = |route, n_controllers| {
            let shape = Shape { n_zookeeper_servers: 1, n_controllers, n_brokers: BROKERS.len() };
            let builder = ClusterBuilder::new(site, route, shape).properties(&self.properties);
            let cluster = zookeeper.take().into_iter().fold(builder, ClusterBuilder::zookeeper).configure();
            zookeeper = cluster.zookeeper;
            [cluster.brokers, cluster.controllers].concat()
        };
        let configs = match self.layout {
            Layout::ZooKeeper => build(Route::None, 0),
            Layout::Prepared => build(Route::Separate, 1),
            Layout::KRaft(n_controllers) => build(Route::KRaft, n_controllers),
            Layout::Combined => combined_configs(site, &broker_properties(BROKERS.len()).merged(&self.properties)),
        };
        let servers: Vec<Server> = configs.into_iter().map(|config| self.server(network.place(config))).collect();
        let mut commands = setup::commands(site, network, &SCENARIO, None, &servers, connect);
        if self.layout == Layout::Combined {
            commands.voters = servers.iter().map(|it| (it.id, it.config().address_of("CONTROLLER"))).collect();
        }
        Nodes { zookeeper, ..Nodes::new(SCENARIO, network, servers, commands) }
    }

    fn server(&self, config: KafkaConfig) -> Server {
        let id = node_id(&config);
        let changes = self.changes.iter().filter(|(changed, _)| *changed == id);
        let config = changes.fold(config, |config, (_, change)| change(config));
        let setup = match self.program {
            Program::Apache(version) => Setup { program: server::Program::Apache(version), config },
            Program::Kedge => {
                let config = config.with(ADMIN_KEY, format!("127.0.0.1:{}", self.site.next_port()));
                Setup { program: server::Program::Kedge, config }
            }
        };
        let server = Server::new(&self.site, setup, false);
        if self.disks == Disks::None { server } else { server.on_disks() }
    }
}

impl Layout {
    fn first_state(self) -> State {
        match self {
            Layout::ZooKeeper => State::ZooKeeper,
            Layout::Prepared => State::Prepared,
            Layout::KRaft(_) | Layout::Combined => State::KRaft,
        }
    }
}

/// Starts the brokers and the controllers, and waits until they are ready.
fn start(nodes: &mut Nodes) -> Checked<()> {
    log(&nodes.commands.site, "the nodes start");
    nodes.commands.cluster_id = TEST_CLUSTER_ID.to_owned();
    if nodes.zookeeper.is_some() {
        // Alone, broker 1 becomes the controller, and chooses the cluster ID.
        let first = nodes.server(1);
        first.start();
        first.wait_until_started()?;
        let address = first.config().bootstrap();
        nodes.commands.cluster_id = setup::cluster_id_of(&address);
    }
    if nodes.servers.iter().any(|server| matches!(server.setup.program, super::server::Program::Apache(_))) {
        drop(nodes.commands.site.clone().at_levels_of_kafka_3());
    }
    let cluster_id = &nodes.commands.cluster_id;
    // All are formatted before one starts, so that none of them waits long for the others.
    nodes.servers.iter().for_each(|server| server.format(cluster_id));
    nodes.servers.iter_mut().filter(|server| server.is_down()).for_each(Server::start);
    nodes.servers.iter_mut().try_for_each(Server::wait_until_started)
}

#[track_caller]
fn expect_no_anomaly<T>(result: Checked<T>) -> T {
    match result {
        Ok(value) => value,
        Err(anomalies) => panic!("{}", anomalies.iter().map(Anomaly::to_string).collect::<Vec<_>>().join("\n")),
    }
}
