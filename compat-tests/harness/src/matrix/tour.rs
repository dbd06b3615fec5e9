//! Takes a cluster through the phases of the compatibility matrix, and runs each client's test (`body`) in each phase.

use std::{
    collections::BTreeMap,
    panic::{AssertUnwindSafe, catch_unwind},
};

use kedge_real_parts::{
    ClassPath, KafkaConfig, Properties, TEST_CLUSTER_ID, TestSite, ZooKeeperEnsemble, ZooKeeperVersion,
};
use parking_lot::Mutex;

use super::{
    Cell, Outcome, Phase, Reference, Seen,
    axes::{self, Client, OLDEST_KEPT_BROKER, PEERS, STAYING_CONNECTED, SUCCESSORS, Tour, ZOOKEEPERS},
    body::{self, Standing},
    differences,
    driver::{Driver, program},
    probe::Probe,
    routes::RouteCluster,
};
use crate::{
    Kedge, SOON,
    builder::{ClusterBuilder, Route},
    cluster::{Cluster, Mode, Shape, wait_for_controller, wait_until_brokers_know_each_other},
    dynamic_quorum,
    handover::{Handover, secured_configs},
    migration::{MigrationCluster, without_migration_settings},
    node::Node,
    secured::{Credentials, Login},
    topics::{all_in_sync, wait_for_preferred_leaders},
    wait_for,
};

pub(super) const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 2 };
pub const NEWEST: &str = PEERS[PEERS.len() - 1];
const AT_ONCE: usize = 6;
const PEER_CLASS_PATHS: [ClassPath; PEERS.len()] = {
    use ClassPath::*;
    [Kafka0_11_0_3, Kafka1_1_1, Kafka2_0_0, Kafka2_4_1, Kafka2_8_2, Kafka3_3_2, Kafka3_6_2, Kafka3_9_2]
};
const SUCCESSOR_CLASS_PATHS: [ClassPath; SUCCESSORS.len()] = [ClassPath::Kafka4_0_2, ClassPath::Kafka4_4_0];
const SERVERS: [ZooKeeperVersion; ZOOKEEPERS.len()] = {
    use ZooKeeperVersion::*;
    [V3_4_14, V3_5_10, V3_6_4, V3_7_2, V3_8_6, V3_9_5]
};

/// Clients, each with the program that its driver runs.
pub type Built = Vec<(&'static Client, String)>;

/// Builds the drivers. Returns the clients that this machine can run, and what it lacks for each of the others.
pub fn build(clients: &[&'static Client]) -> (Built, Vec<(&'static str, String)>) {
    let (mut built, mut lacking) = (Vec::new(), Vec::new());
    for client in clients {
        match program(client) {
            Ok(program) => built.push((*client, program)),
            Err(what) => lacking.push((client.name, what)),
        }
    }
    (built, lacking)
}

/// Runs `work` on each item, in `lanes` threads. The results are in no particular order.
pub fn side_by_side<T: Send, R: Send>(
    lanes: usize,
    all: impl Iterator<Item = T> + Send,
    work: impl Fn(T) -> R + Sync,
) -> Vec<R> {
    let all = Mutex::new(all);
    let next = || all.lock().next();
    let lane = || std::iter::from_fn(next).map(&work).collect::<Vec<R>>();
    std::thread::scope(|scope| {
        let lanes: Vec<_> = (0..lanes).map(|_| scope.spawn(lane)).collect();
        lanes.into_iter().flat_map(|lane| lane.join().unwrap()).collect()
    })
}

/// Runs each client's test once, on an existing cluster that the harness did not start.
pub fn once(probe: &Probe, built: &Built, release: &str) -> BTreeMap<&'static str, Seen> {
    let site = TestSite::new("matrix_once").unwrap();
    let run = |(client, program): &(&'static Client, String)| {
        let mut driver = Driver::start(&site, client, program, &probe.bootstrap, release);
        // The name is unique, because the group of an earlier run would have committed offsets.
        let topic = format!("kedge-compat-{}-{}", std::time::UNIX_EPOCH.elapsed().unwrap().as_secs(), client.name);
        (client.name, body::run(&mut driver, probe, &topic, release, None))
    };
    side_by_side(AT_ONCE, built.iter(), run).into_iter().collect()
}

/// The clients of a tour while they are connected to one cluster.
struct Guests {
    probe: Probe,
    drivers: Vec<(Driver, Result<Standing, String>)>,
}

struct Walk<'a> {
    tour: &'a Tour,
    built: Built,
    apache: &'a BTreeMap<String, Reference>,
    cells: Vec<Cell>,
}

/// Runs every cell of the tour. If the cluster does not reach a phase, that phase's cells fail with the reason.
pub fn walk(tour: &Tour, apache: &BTreeMap<String, Reference>) -> Vec<Cell> {
    let (built, lacking) = build(&tour.clients);
    let mut walk = Walk { tour, built, apache, cells: Vec::new() };
    for (client, what) in lacking {
        walk.cells
            .extend(tour.phases().iter().map(|it| tour.cell(client, Some(*it), Outcome::NotApplicable(what.clone()))));
    }
    if tour.phases() == Phase::HANDOVER {
        let way = if tour.name == axes::TAKE_TOUR { Walk::through_the_take } else { Walk::through_the_handover };
        walk.or_fail(&Phase::HANDOVER, way);
        return walk.cells;
    }
    if tour.route != axes::Route::Kedge {
        walk.or_fail(tour.phases(), Walk::along_the_route);
        return walk.cells;
    }
    walk.or_fail(&Phase::ALL[..5], Walk::through_the_migration);
    match tour.why_not_born_kraft() {
        Some(why) => walk.fill(&[Phase::BornKraft], &Outcome::NotApplicable(why.to_owned())),
        None => walk.or_fail(&[Phase::BornKraft], Walk::created_in_kraft_mode),
    }
    walk.cells
}

impl Walk<'_> {
    fn or_fail(&mut self, phases: &[Phase], way: fn(&mut Self, &TestSite)) {
        let walked = catch_unwind(AssertUnwindSafe(|| {
            let (site, before) = (TestSite::new("matrix").unwrap(), self.cells.len());
            way(self, &site);
            // Panic, so that the site prints its logs and keeps them.
            let failed = self.cells[before..].iter().find(|cell| cell.fails_unexplained());
            assert_eq!(failed, None);
        }));
        if let Err(panic) = walked {
            let why = panic.downcast_ref::<String>().and_then(|text| text.lines().next()).unwrap_or("a panic");
            self.fill(phases, &Outcome::Fails(format!("the cluster did not get there: {why}")));
        }
    }

    /// Sets `outcome` for the cells of these phases that have none yet.
    fn fill(&mut self, phases: &[Phase], outcome: &Outcome) {
        let mut cells = self.tour.blank(outcome);
        let is_there = |new: &Cell| self.cells.iter().any(|it| (&it.client, it.phase) == (&new.client, new.phase));
        cells.retain(|cell| cell.phase.is_some_and(|phase| phases.contains(&phase)) && !is_there(cell));
        self.cells.extend(cells);
    }

    fn peer(&self) -> Option<ClassPath> {
        let mut known = (PEERS.iter().zip(PEER_CLASS_PATHS))
            .chain(SUCCESSORS.iter().zip(SUCCESSOR_CLASS_PATHS))
            .chain([(&OLDEST_KEPT_BROKER, ClassPath::Kafka3_7_1)]);
        known.find(|(version, _)| Some(**version) == self.tour.peer).map(|(_, class_path)| class_path)
    }

    fn zookeeper(&self) -> ZooKeeperVersion {
        SERVERS[ZOOKEEPERS.iter().position(|it| Some(*it) == self.tour.zookeeper).unwrap()]
    }

    fn arrive(&self, site: &TestSite, bootstrap: &str) -> Guests {
        // The probe only ever uses the brokers that it finds now.
        wait_until_brokers_know_each_other(bootstrap);
        let probe = Probe::of(bootstrap).unwrap();
        let drivers = side_by_side(AT_ONCE, self.built.iter(), |(client, program)| {
            let mut driver = Driver::start(site, client, program, &probe.bootstrap, self.tour.peer.unwrap_or(NEWEST));
            let standing = Standing::begin(&mut driver, &probe);
            (driver, standing)
        });
        Guests { probe, drivers }
    }

    fn visit(&mut self, Guests { probe, drivers }: &mut Guests, phase: Phase) {
        // If the group coordinator changes during the test, members read their uncommitted records again.
        wait_for_preferred_leaders(&probe.bootstrap, "__consumer_offsets", SOON);
        let (tour, apache) = (self.tour, self.apache);
        let cells = side_by_side(AT_ONCE, drivers.iter_mut(), |(driver, standing)| {
            let name = driver.client.name;
            // Sarama is configured with the Kafka version at startup, so it keeps using that version in the last phase.
            let release = tour.peer.filter(|_| phase != Phase::Final || name.starts_with("sarama")).unwrap_or(NEWEST);
            let mut seen = body::run(driver, probe, &format!("{phase:?}-{name}"), release, standing.as_ref().ok());
            let stays = standing.as_ref().map_err(String::clone).and_then(|it| it.judge(driver, tour.peer.is_some()));
            seen.push((STAYING_CONNECTED.to_owned(), stays));
            let differences = differences(&seen, apache.get(name));
            differences.iter().for_each(|line| println!("{}, {phase:?}, {name}: {line}", tour.name));
            tour.judge(name, phase, &differences)
        });
        self.cells.extend(cells);
    }

    fn through_the_migration(&mut self, site: &TestSite) {
        let zookeeper = ZooKeeperEnsemble::start(site, 1, self.zookeeper()).unwrap();
        let builder = ClusterBuilder::new(site, Route::Separate, SHAPE).zookeeper(zookeeper);
        let unstarted = builder.properties(&properties()).configure();
        let configs = &unstarted.brokers;
        // The broker that starts first becomes the controller.
        let mut brokers: Vec<Node> = match self.peer() {
            Some(peer) => configs
                .iter()
                .map(|it| Node::Apache(without_migration_settings(it).with_version(peer).start().unwrap()))
                .collect(),
            None => Kedge::start_all(site, configs.clone()).into_iter().map(Node::Kedge).collect(),
        };
        let guests = &mut self.arrive(site, &configs.iter().map(KafkaConfig::bootstrap).collect::<Vec<_>>().join(","));
        let replace = |node: &mut Node, config: &KafkaConfig| {
            node.stop();
            let kedge = Kedge::start(site, config.clone());
            all_in_sync(&kedge.bootstrap());
            std::mem::replace(node, Node::Kedge(kedge))
        };
        if self.peer().is_some() {
            replace(&mut brokers[1], &configs[1]);
            wait_for_controller(unstarted.zookeeper.as_ref().unwrap(), 1);
        }
        self.visit(guests, Phase::Zookeeper);
        let mut returning = self.peer().map(|_| replace(&mut brokers[0], &configs[0]));
        let mut subject = MigrationCluster::from(unstarted.start_controllers(brokers));

        subject.command("hold", &["the clients are at work"]).success().unwrap();
        subject.order("start");
        wait_for("the gate of joining", || subject.status().map(|it| it.waiting().starts_with("on hold")) == Ok(true));
        self.visit(guests, Phase::Joining);
        subject.command("resume", &[]).success().unwrap();
        subject.wait_for_state(&["dual"], SOON, |_| ());
        subject.wait_until_brokers_are(true, SOON);
        self.visit(guests, Phase::Dual);
        subject.back();
        let witness = subject.cluster.brokers[1].bootstrap();
        if let Some(apache) = &mut returning {
            subject.cluster.brokers[0].stop();
            apache.restart();
            all_in_sync(&witness);
            wait_for_controller(subject.cluster.zookeeper.as_ref().unwrap(), 2);
        }
        self.visit(guests, Phase::Back);
        if let Some(apache) = &mut returning {
            apache.stop();
            subject.cluster.brokers[0].restart();
            all_in_sync(&witness);
        }
        subject.forward();
        subject.finalize();
        subject.stop_zookeeper();
        self.visit(guests, Phase::Final);
    }

    fn along_the_route(&mut self, site: &TestSite) {
        let mut cluster = RouteCluster::start(site, self.tour.route, self.peer().unwrap(), self.zookeeper());
        let guests = &mut self.arrive(site, cluster.bootstrap());
        for phase in self.tour.phases() {
            cluster.enter(*phase);
            self.visit(guests, *phase);
        }
    }

    fn through_the_handover(&mut self, site: &TestSite) {
        let site = &self.with_levels_of_peer(site);
        let cluster = Cluster::start(site, Mode::KRaft, Shape { n_controllers: 3, ..SHAPE }, &properties());
        let mut handover = Handover::of_cluster(cluster, TEST_CLUSTER_ID, self.peer().unwrap());
        let guests = &mut self.arrive(site, &handover.bootstrap());
        handover.write_files();
        handover.replace_with_apache(1);
        all_in_sync(&handover.bootstrap());
        self.visit(guests, Phase::ApacheBroker);
        handover.hand_quorum_over();
        self.visit(guests, Phase::ApacheController);
        handover.change_leader("take");
        self.visit(guests, Phase::TakenBack);
    }

    fn through_the_take(&mut self, site: &TestSite) {
        let credentials = Credentials::new(site);
        let configs =
            secured_configs(site, &credentials, &properties().with("leader.imbalance.check.interval.seconds", 5));
        let nodes = dynamic_quorum::create_on_apache_kafka(site, configs);
        let mut handover = Handover::of_nodes(site, nodes, TEST_CLUSTER_ID, self.peer().unwrap());
        handover.login = Some(credentials.client_file(Login::Password("PLAIN", "node", "hare")));
        let guests = &mut self.arrive(site, &handover.bootstrap());
        let voters = handover.followers_first("apache-kafka");
        for id in [1, 2, voters[0], voters[1]] {
            handover.replace_with_kedge(id);
            handover.wait_until_led_by("apache-kafka");
            all_in_sync(&handover.bootstrap());
        }
        handover.change_leader("take");
        self.visit(guests, Phase::TakenBack);
        handover.replace_with_kedge(voters[2]);
        handover.wait_until_led_by("kedge");
        handover.replace_with_apache(1);
        all_in_sync(&handover.bootstrap());
        self.visit(guests, Phase::ApacheBroker);
        handover.hand_quorum_over();
        handover.replace_with_apache(2);
        all_in_sync(&handover.bootstrap());
        handover.replace_passive_voters();
        self.visit(guests, Phase::ApacheController);
    }

    /// Only the newest Apache Kafka supports the levels that Kedge gives a new cluster.
    fn with_levels_of_peer(&self, site: &TestSite) -> TestSite {
        let is_older = self.peer().is_some_and(|peer| peer != ClassPath::Kafka4_4_0);
        if is_older { site.clone().at_levels_of_kafka_3() } else { site.clone() }
    }

    fn created_in_kraft_mode(&mut self, site: &TestSite) {
        let site = &self.with_levels_of_peer(site);
        let mut cluster = Cluster::start(site, Mode::KRaft, SHAPE, &properties());
        let bootstrap = cluster.bootstrap();
        let _apache = self.peer().map(|peer| {
            let kedge = &mut cluster.brokers[0];
            kedge.stop();
            std::fs::remove_dir_all(kedge.config.log_dir()).unwrap();
            kedge.config.clone().with_version(peer).format_storage(TEST_CLUSTER_ID).unwrap().start().unwrap()
        });
        self.visit(&mut self.arrive(site, &bootstrap), Phase::BornKraft);
    }
}

/// A client that asks for a topic which was just deleted must not bring it back. No broker is killed, and a busy one is not to be fenced.
pub fn properties() -> Properties {
    Properties::new()
        .with("auto.create.topics.enable", false)
        .with("delete.topic.enable", true)
        .with("zookeeper.session.timeout.ms", 18_000)
        .with("broker.session.timeout.ms", 18_000)
}
