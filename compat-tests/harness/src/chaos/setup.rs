//! Configures and starts the cluster of a scenario.

mod apache_4;

use std::path::PathBuf;

use kedge_real_parts::{ClassPath, KafkaConfig, Properties, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};

use super::{
    Checked,
    commands::{Commands, NodeFiles},
    nodes::Nodes,
    scenario::{self, Faults, LaterStep, Scenario},
    schedule::{Schedule, State},
    security::{MECHANISM, Secrets, USERS, password},
    server::{Program, Server, Setup},
};
use crate::{
    builder::{ClusterBuilder, Route},
    cluster::{CHROOT, Shape, controller_properties, node_id, with_all},
    migration::without_migration_settings,
    network::{CLIENTS, NEW_VOTER, Network, ZOOKEEPER_SERVERS},
    shares::all_topics,
    wait_for,
};

/// The port of the controller listener on a broker's host.
const CONTROLLER_PORT: u16 = 9093;
/// Unlike later versions, it takes a block of producer IDs from ZooKeeper when it starts.
const OLD_BROKER: Program = Program::Apache(ClassPath::Kafka2_8_2);

/// The settings with which `docs/durability.md` promises no loss, and timeouts that a fault of ten seconds exceeds.
pub(super) fn settings(scenario: &Scenario) -> Properties {
    let min_isr = scenario.brokers.min(2);
    let settings = Properties::new()
        .with("min.insync.replicas", min_isr)
        .with("default.replication.factor", scenario.brokers)
        .with("transaction.state.log.min.isr", min_isr)
        .with("transaction.state.log.replication.factor", scenario.brokers)
        .with("transaction.state.log.num.partitions", 3)
        .with("auto.create.topics.enable", false)
        .with("zookeeper.session.timeout.ms", 6_000)
        .with("broker.session.timeout.ms", 6_000)
        .with("replica.lag.time.max.ms", 6_000)
        .with("leader.imbalance.check.interval.seconds", 2)
        // A broker that cannot reach ZooKeeper for this long at its start exits, as in Apache Kafka.
        .with("zookeeper.connection.timeout.ms", 60_000)
        // The last Apache Kafka broker to stop finds no controller, and would wait 15 s for one.
        .with("controlled.shutdown.retry.backoff.ms", 200);
    // Without a second replica, only a sync protects a record from a power loss.
    if scenario.brokers == 1 { settings.with("log.flush.interval.messages", 1) } else { settings }
}

impl<'a> Nodes<'a> {
    /// Starts ZooKeeper, the brokers in ZooKeeper mode, and the separate controllers if the route has any. It has to run on the clients' host.
    pub(super) fn start(site: &TestSite, network: &'a Network, schedule: &Schedule) -> Checked<Nodes<'a>> {
        if schedule.first_state == State::ApacheAlone {
            return Nodes::start_on_apache_4(site, network, schedule);
        }
        let scenario = schedule.scenario;
        let secrets = Secrets::create(site, scenario.security, &network.addresses());
        let zookeeper = start_zookeeper(site, network, &scenario, secrets.as_ref());
        let connect = zookeeper.connect_string(if scenario.chroot { CHROOT } else { "" });
        let route = if scenario.has_separate_controllers() { Route::Separate } else { Route::Combined };
        let (n_controllers, n_brokers) = (scenario.n_voters(), scenario.brokers);
        let shape = Shape { n_zookeeper_servers: scenario.zookeeper_servers, n_controllers, n_brokers };
        let mut properties = settings(&scenario).with("zookeeper.connect", &connect);
        if schedule.favors_data_loss {
            // Some damage is then found and repaired while the round's other faults last.
            properties = properties.with("kedge.scrub.interval.ms", 5_000);
        }
        let configs = ClusterBuilder::new(site, route, shape)
            .zookeeper(zookeeper)
            .properties(&properties)
            .log_dirs(scenario.log_dirs)
            .each_broker(|config| network.place(broker(site, config, &scenario, secrets.as_ref())))
            .each_controller(|config| network.place(secure_controller(config, secrets.as_ref())))
            .configure();

        let has_own_clock = scenario.faults == Faults::Clock;
        let program = Program::first_kedge(&scenario);
        let mut servers: Vec<Server> = configs.brokers.iter().map(|it| first_broker(site, it, &scenario)).collect();
        let controller = |config| Server::new(site, Setup { program, config }, has_own_clock);
        servers.extend(configs.controllers.into_iter().map(controller));
        let commands = commands(site, network, &scenario, secrets.as_ref(), &servers, connect);
        for (config, files) in configs.brokers.iter().zip(&commands.brokers) {
            config.properties().write(&files.zookeeper_file).unwrap();
        }
        let mut nodes = Nodes {
            zookeeper: configs.zookeeper,
            migration_configs: configs.brokers,
            secrets,
            ..Nodes::new(scenario, network, servers, commands)
        };
        nodes.start_brokers()?;
        nodes.start_controllers()?;
        Ok(nodes)
    }

    fn start_brokers(&mut self) -> Checked<()> {
        if self.scenario.security == scenario::Security::Scram {
            for user in USERS {
                let add = format!("--alter --entity-type users --entity-name {user} --add-config {MECHANISM}");
                let line = format!("configs --zookeeper {} {add}=[password={}]", self.commands.connect, password(user));
                self.commands.must_succeed(&line)?;
            }
        }
        self.brokers_mut().for_each(Server::start);
        self.brokers_mut().try_for_each(Server::wait_until_started)?;
        self.commands.cluster_id = cluster_id_of(&self.bootstrap());
        self.authorize_workload()
    }

    fn authorize_workload(&self) -> Checked<()> {
        let bootstrap = self.bootstrap();
        if let Some(principal) = self.secrets.as_ref().map(Secrets::workload_principal) {
            let permissions = "--operation All --cluster --topic * --group * --transactional-id *";
            self.commands.must_succeed(&format!(
                "acls --bootstrap-server {bootstrap} --add --allow-principal {principal} {permissions}"
            ))?;
        }
        Ok(())
    }

    fn start_controllers(&mut self) -> Checked<()> {
        for server in self.servers.iter_mut().filter(|server| !server.is_broker()) {
            self.commands.format(&server.setup, "")?;
            server.start();
        }
        self.servers.iter_mut().try_for_each(Server::wait_until_started)
    }

    /// Formats and starts a controller for a dynamic quorum, as `docs/controllers.md` describes.
    pub(super) fn start_new_controller(&mut self) -> Checked<()> {
        let site = self.commands.site.clone();
        let config = KafkaConfig::kraft_controllers(&site, &[NEW_VOTER]).unwrap().remove(0);
        let config = with_all(config, &controller_properties().merged(&settings(&self.scenario)));
        let config =
            self.network.place(secure_controller(config, self.secrets.as_ref()).without("controller.quorum.voters"));
        let addresses = format!("{},{}", self.commands.controllers(), config.address_of("CONTROLLER"));
        let config = config.with("controller.quorum.bootstrap.servers", &addresses);
        for server in &mut self.servers {
            let text = std::fs::read_to_string(server.config().write().unwrap()).unwrap();
            let removed = ["controller.quorum.voters", "zookeeper.metadata.migration.enable"];
            let kept = text.lines().filter(|line| !removed.iter().any(|key| line.starts_with(key)));
            let text: String = kept.map(|line| format!("{line}\n")).collect();
            let file = server.file("dynamic.properties");
            std::fs::write(&file, format!("{text}controller.quorum.bootstrap.servers={addresses}\n")).unwrap();
            server.change_setup(Setup { config: server.config().clone().with_kraft_file(&file), ..server.setup });
        }

        let setup = Setup { program: Program::Kedge, config };
        let mut server = Server::new(&site, setup, self.scenario.faults == Faults::Clock);
        let client = self.secrets.as_ref().map(Secrets::controller_client).unwrap_or_default();
        let file = server.file("add-controller.properties");
        server.config().properties().clone().merged(&client).write(&file).unwrap();
        self.commands.new_controller = Some((server.config().host().clone(), file));
        self.commands.voters.push((NEW_VOTER, server.config().address_of("CONTROLLER")));
        self.commands.format(&server.setup, "--no-initial-controllers")?;
        server.start();
        let started = server.wait_until_started();
        self.servers.push(server);
        started
    }
}

/// In ZooKeeper mode, the first broker chooses the ID.
pub(super) fn cluster_id_of(bootstrap: &str) -> String {
    wait_for("the cluster ID", || all_topics(bootstrap).ok()?.cluster_id)
}

pub(super) fn start_zookeeper(
    site: &TestSite,
    network: &Network,
    scenario: &Scenario,
    secrets: Option<&Secrets>,
) -> ZooKeeperEnsemble {
    let hosts: Vec<_> = ZOOKEEPER_SERVERS[..scenario.zookeeper_servers].iter().map(|id| network.host(*id)).collect();
    let (version, extra) = (ZooKeeperVersion::V3_9_5, Properties::new());
    match secrets.and_then(Secrets::zookeeper_logins) {
        Some(jaas) => ZooKeeperEnsemble::start_with_logins_on(site, &hosts, version, &jaas, &extra),
        None => ZooKeeperEnsemble::start_on(site, &hosts, version, &extra),
    }
    .unwrap()
}

/// A broker's configuration with everything that its route needs.
fn broker(site: &TestSite, mut config: KafkaConfig, scenario: &Scenario, secrets: Option<&Secrets>) -> KafkaConfig {
    if scenario.racks {
        // Two brokers share a rack.
        let rack = format!("rack-{}", node_id(&config) % 2);
        config = config.with("broker.rack", rack);
    }
    let Some(secrets) = secrets else { return config };
    config = with_all(secrets.add_listener(config, site.next_port()), &secrets.of_nodes());
    if scenario.has_separate_controllers() || secrets.needs_own_controller_listener() {
        config = with_all(config, &secrets.of_controller_listener());
    }
    config
}

fn secure_controller(config: KafkaConfig, secrets: Option<&Secrets>) -> KafkaConfig {
    let Some(secrets) = secrets else { return config };
    with_all(config, &secrets.of_nodes().merged(&secrets.of_controller_listener()))
}

/// As in the runbook, a broker's first file does not name the voters.
fn first_broker(site: &TestSite, config: &KafkaConfig, scenario: &Scenario) -> Server {
    let kedge_config = match scenario.security {
        scenario::Security::None => without_migration_settings(config).without("listener.security.protocol.map"),
        _ => config.clone().without("controller.quorum.voters").without("zookeeper.metadata.migration.enable"),
    };
    let setup = if scenario.replaces_old_brokers() {
        Setup { program: OLD_BROKER, config: kedge_config }
    } else if scenario.begins_on_apache() {
        // It does not start in ZooKeeper mode with the name of a controller listener.
        Setup { program: Program::Apache(ClassPath::Kafka3_9_2), config: without_migration_settings(config) }
    } else if scenario.later_step == LaterStep::Upgrade {
        // The command under test sends the migration settings only to brokers of its own version.
        Setup { program: Program::LastRelease, config: config.clone() }
    } else {
        Setup { program: Program::Kedge, config: kedge_config }
    };
    Server::new(site, setup, scenario.faults == Faults::Clock).on_disks()
}

/// The cluster ID is not known yet.
pub(super) fn commands(
    site: &TestSite,
    network: &Network,
    scenario: &Scenario,
    secrets: Option<&Secrets>,
    servers: &[Server],
    connect: String,
) -> Commands {
    let (brokers, controllers) = servers.split_at(scenario.brokers);
    let voter = |server: &Server| match server.is_broker() {
        true => (server.id, format!("{}:{CONTROLLER_PORT}", server.config().host().address())),
        false => (server.id, server.config().address_of("CONTROLLER")),
    };
    let files = |broker: &Server| NodeFiles {
        host: broker.config().host().clone(),
        zookeeper_file: broker.file("zookeeper.properties"),
        kraft_file: broker.file("kraft.properties"),
    };
    let client_address = if secrets.is_some() { Secrets::client_address } else { KafkaConfig::bootstrap };
    let write = |name: &str, properties: Properties| -> PathBuf {
        let file = site.directory().join(name);
        properties.write(&file).unwrap();
        file
    };
    let voters: Vec<_> = (if controllers.is_empty() { brokers } else { controllers }).iter().map(voter).collect();
    Commands {
        site: site.clone(),
        host: network.host(CLIENTS),
        offline_binary: Program::first_kedge(scenario).kedge(),
        cluster_id: String::new(),
        connect,
        bootstrap: brokers.iter().map(|it| client_address(it.config())).collect::<Vec<_>>().join(","),
        client_files: secrets.map(|it| {
            [write("admin.properties", it.client("admin")), write("controller.properties", it.controller_client())]
        }),
        brokers: brokers.iter().map(files).collect(),
        voter_to_remove: voters[0].0,
        voters,
        new_controller: None,
        crashes: Default::default(),
    }
}
