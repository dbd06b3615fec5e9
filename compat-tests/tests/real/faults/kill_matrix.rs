//! One cluster migrates and rolls back repeatedly, and a node dies at every crash point: the active controller or the broker that reaches
//! it, or a broker while the controller is paused there. The migration must continue by itself, lose nothing, and leave ZooKeeper and the
//! quorum with equal metadata. A crash point that is not reached fails the test.
//!
//! Needs `kedge` with the feature `crash-points`. CI runs the first cases. The feature `long` runs all, adds a Java producer to
//! the load, and repeats the test with the controllers on the brokers.

use std::{
    collections::BTreeSet,
    time::{Duration, Instant},
};

use kedge_real_parts::{JavaTool, KedgeProcess, Properties, TestSite};

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 3 };
const N_TOPICS: usize = 10;
const PARTITIONS: usize = 3;
const RATE: u32 = 240;
const JAVA_RATE: u32 = 100;
/// Between two transitions.
const RECORDS_BETWEEN: usize = 60;

/// A crash during a transition.
#[derive(Clone, Copy)]
struct Case {
    transition: Transition,
    place: &'static str,
    action: TrapAction,
    /// What has to be done for the place to be passed at all.
    needs: Needs,
}

/// See [`Case`].
#[derive(Clone, Copy, PartialEq, Eq)]
enum Needs {
    Nothing,
    /// A change of metadata once the command is carried out.
    Change,
    /// Several changes that dual-write has to apply to ZooKeeper at once.
    Gap,
    /// An election of a controller before the command.
    Election,
    /// A broker's start before the command.
    BrokerStart,
    /// The znodes before the copy, to compare with.
    EqualZnodes,
}

use Needs::{BrokerStart, Change, Election, EqualZnodes, Gap, Nothing};
use Transition::{Finalize, Migrate, Rollback};
use TrapAction::{Abort, KillBroker, WaitForAbortAt};
use kedge_harness::{
    SOON,
    cluster::{CHROOT, Shape},
    crash_points::{Trap, TrapAction},
    load::{Library, Load},
    many_topics::{create_topics, set_broker_config},
    migration::{MigrationCluster, Transition, supervisor::Supervisor},
    requests,
    topics::{wait_for_full_isr, wait_for_partitions, wait_for_preferred_leaders},
    wait_for, wire,
};

const fn case(transition: Transition, place: &'static str, action: TrapAction, needs: Needs) -> Case {
    Case { transition, place, action, needs }
}

/// CI runs this many of [`CASES`], and [`LAST_CASE`].
const CASES_IN_CI: usize = 4;
/// The cases of the copy come first. They compare the znodes, which a preferred leader election after a later crash would change.
const CASES: &[Case] = &[
    case(Migrate, "fwd3-mid-copy", Abort, EqualZnodes),
    case(Rollback, "back1-read-ahead", Abort, Nothing),
    case(Migrate, "fwd3-after-begin", Abort, EqualZnodes),
    case(Rollback, "back2-frozen", Abort, Nothing),
    case(Migrate, "fwd0-prepared", Abort, Election),
    case(Rollback, "back3-proved", Abort, Nothing),
    case(Migrate, "fwd1-ordered", Abort, Nothing),
    case(Rollback, "back4-returned", Abort, Nothing),
    case(Migrate, "fwd2-claimed", Abort, Nothing),
    case(Rollback, "back5-handed-over", Abort, Nothing),
    case(Migrate, "fwd4-marked", Abort, Nothing),
    case(Rollback, "back6-broker-rules", Abort, Nothing),
    case(Migrate, "fwd5-broker-before-log", WaitForAbortAt("fwd5-first-broker-follows"), Nothing),
    case(Rollback, "back7-before-end", Abort, Nothing),
    case(Migrate, "fwd6-all-brokers-follow", Abort, Nothing),
    case(Rollback, "back1-before-intent", KillBroker(0), Nothing),
    case(Migrate, "fwd1-broker-registered", Abort, BrokerStart),
    case(Rollback, "back2-frozen", KillBroker(1), Nothing),
    case(Migrate, "fwd2-relisted", KillBroker(2), Nothing),
    case(Rollback, "back3-drained", KillBroker(0), Nothing),
    case(Migrate, "fwd3-copied", KillBroker(1), Nothing),
    case(Rollback, "back4-before-return", KillBroker(2), Nothing),
    case(Migrate, "fwd4-before-mark", KillBroker(0), Nothing),
    case(Rollback, "back5-broker-took-over", Abort, Nothing),
    case(Migrate, "fwd5-broker-on-log", Abort, Nothing),
    case(Rollback, "back6-broker-before-tree", Abort, Nothing),
    case(Migrate, "fwd6-broker-amended", Abort, Nothing),
    case(Rollback, "back7-ended", KillBroker(1), Nothing),
    case(Migrate, "fwd0-prepared", KillBroker(2), Election),
    case(Rollback, "back3-padded", Abort, Gap),
    case(Migrate, "fwd1-before-order", Abort, Nothing),
    case(Rollback, "back1-before-intent", Abort, Nothing),
    case(Migrate, "fwd2-before-staging", Abort, Nothing),
    case(Rollback, "back3-drained", Abort, Nothing),
    case(Migrate, "fwd2-staged", Abort, Nothing),
    case(Rollback, "back3-evened", Abort, Gap),
    case(Migrate, "fwd2-before-intent", Abort, Nothing),
    case(Rollback, "back3-before-pad", Abort, Gap),
    case(Migrate, "fwd2-intent", Abort, Nothing),
    case(Rollback, "back4-before-return", Abort, Nothing),
    case(Migrate, "fwd2-before-claim", Abort, Nothing),
    case(Rollback, "back5-before-hand-over", Abort, Nothing),
    case(Migrate, "fwd2-relisted", Abort, Nothing),
    case(Rollback, "back7-ended", Abort, Nothing),
    case(Migrate, "fwd3-copied", Abort, Nothing),
    case(Rollback, "back5-broker-before-take-over", Abort, Nothing),
    case(Migrate, "fwd4-before-mark", Abort, Nothing),
    case(Rollback, "back6-broker-on-tree", Abort, Nothing),
    case(Migrate, "fwd4-before-mirror", Abort, Change),
    case(Rollback, "back5-handed-over", KillBroker(0), Nothing),
    case(Migrate, "fwd4-mirrored", Abort, Change),
    case(Rollback, "back6-broker-rules", KillBroker(0), Nothing),
    case(Migrate, "fwd5-broker-before-log", Abort, Nothing),
    case(Rollback, "back3-proved", KillBroker(2), Nothing),
    case(Migrate, "fwd3-before-copy", Abort, Nothing),
    case(Rollback, "back1-intent", Abort, Nothing),
];

/// The last case, because a cluster can be finalized only once.
const LAST_CASE: Case = if cfg!(feature = "long") {
    case(Finalize, "end-final", Abort, Nothing)
} else {
    case(Finalize, "end-before-final", Abort, Nothing)
};

/// The crash points before the command is in the metadata log. After a crash there, it may have to be sent again.
const UNCOMMITTED: &[&str] =
    &["fwd0-prepared", "fwd1-broker-registered", "fwd1-before-order", "back1-before-intent", "end-before-final"];

/// Where the controller dies with the copy's transaction open.
const IN_THE_COPY: &[&str] = &["fwd3-after-begin", "fwd3-mid-copy"];

/// Names of the places, as the sources list them.
const CONTROLLER_PLACES: &str = include_str!("../../../../migration/src/runtime/crash_points.rs");
const BROKER_PLACES: &str = include_str!("../../../../broker/controller-shell/src/crash_points.rs");

/// The text in quotes that looks like a place, of each line.
fn places(source: &str) -> BTreeSet<&str> {
    let quoted = source.lines().filter_map(|line| line.split('"').nth(1));
    quoted.filter(|text| ["fwd", "back", "end-"].iter().any(|step| text.starts_with(step))).collect()
}

/// Where somebody passes or dies in this case.
fn places_of(case: &Case) -> Vec<&'static str> {
    let other = if let WaitForAbortAt(place) = case.action { Some(place) } else { None };
    [case.place].into_iter().chain(other).collect()
}

#[test]
fn every_crash_point_in_the_sources_has_a_case() {
    let covered: BTreeSet<&str> = CASES.iter().flat_map(places_of).chain(["end-before-final", "end-final"]).collect();
    let listed: BTreeSet<&str> = places(CONTROLLER_PLACES).union(&places(BROKER_PLACES)).copied().collect();
    assert_eq!(covered, listed);
}

#[test]
fn a_controller_and_a_broker_die_at_every_step() {
    let of_brokers = places(BROKER_PLACES);
    let step = |place: &'static str| place.split('-').next().unwrap();
    let (mut controllers, mut brokers) = (BTreeSet::new(), BTreeSet::new());
    for case in CASES {
        let is_brokers = |place: &str| of_brokers.contains(place) && !IN_THE_COPY.contains(&place);
        match case.action {
            Abort if is_brokers(case.place) => brokers.insert(step(case.place)),
            Abort => controllers.insert(step(case.place)),
            WaitForAbortAt(place) => controllers.insert(step(place)),
            KillBroker(_) => brokers.insert(step(case.place)),
            TrapAction::Pause => panic!("nobody dies at {}", case.place),
        };
    }
    let forward = (0..=6).map(|number| format!("fwd{number}"));
    let steps: Vec<String> = forward.chain((1..=7).map(|number| format!("back{number}"))).collect();
    for step in &steps {
        assert!(controllers.contains(step.as_str()), "no controller dies at {step}");
        assert!(brokers.contains(step.as_str()), "no broker dies at {step}");
    }
}

#[test]
fn the_migration_survives_a_crash_at_every_point() {
    let (site, extra) = site_and_properties();
    let matrix = Matrix::begin(&site, MigrationCluster::prepare_without_migration_settings(&site, SHAPE, &extra));
    matrix.supervisor.send_migration_settings();
    matrix.through_all_places();
}

#[cfg(feature = "long")]
#[test]
fn the_migration_survives_every_crash_of_a_broker_that_is_a_voter() {
    let (site, extra) = site_and_properties();
    Matrix::begin(&site, MigrationCluster::prepare_on_brokers(&site, SHAPE, &extra)).through_all_places();
}

fn site_and_properties() -> (TestSite, Properties) {
    let site = TestSite::new("kill_matrix").unwrap();
    KedgeProcess::use_crash_points(&site).unwrap();
    let extra = Properties::new()
        .with("min.insync.replicas", 2)
        .with("zookeeper.session.timeout.ms", 6_000)
        .with("broker.session.timeout.ms", 6_000)
        .with("leader.imbalance.check.interval.seconds", 2)
        .with("leader.imbalance.per.broker.percentage", 0);
    (site, extra)
}

struct Matrix {
    site: TestSite,
    supervisor: Supervisor,
    load: Load,
    topics: Vec<String>,
    bootstrap: String,
    changes: usize,
    copies_aborted: usize,
    began: Instant,
}

impl Matrix {
    fn begin(site: &TestSite, subject: MigrationCluster) -> Matrix {
        let bootstrap = subject.cluster.bootstrap();
        let topics = create_topics(site, &bootstrap, "orders", N_TOPICS, PARTITIONS, SHAPE.n_brokers);
        let mut load = Load::new(site, &bootstrap, &topics);
        load.add_producer(Library::Librdkafka, RATE);
        load.add_group(Library::Librdkafka, "readers", 2);
        load.wait_for_more(500, SOON);
        if cfg!(feature = "long") {
            // Unlike the librdkafka producer, it has several requests in flight when a broker dies.
            load.add_producer(Library::Java, JAVA_RATE);
            // Allocating its producer id can change ZooKeeper, which the first case compares.
            wait_for("a record of the Java producer", || {
                load.update();
                load.latencies().len() == 2
            });
        }
        Matrix {
            site: site.clone(),
            supervisor: Supervisor::new(subject),
            load,
            topics,
            bootstrap,
            changes: 0,
            copies_aborted: 0,
            began: Instant::now(),
        }
    }

    fn through_all_places(mut self) {
        let only = std::env::var("KEDGE_PLACES").ok();
        let is_wanted = |(index, case): &(usize, &Case)| match &only {
            Some(places) => places.split(',').any(|place| place == case.place),
            None => *index < CASES_IN_CI || cfg!(feature = "long"),
        };
        for (_, case) in CASES.iter().enumerate().filter(is_wanted) {
            self.go_to_origin(case.transition);
            self.die(case);
        }
        self.go_to_origin(Finalize);
        self.die(&LAST_CASE);
        println!("all places in {:.1} s", self.began.elapsed().as_secs_f32());
        self.end();
    }

    fn has_separate_controllers(&self) -> bool {
        !self.supervisor.subject.cluster.controllers.is_empty()
    }

    /// Takes the cluster to the state in which this transition begins, without a crash.
    fn go_to_origin(&mut self, transition: Transition) {
        self.supervisor.go(if transition == Migrate { Rollback } else { Migrate }, &mut None);
    }

    fn die(&mut self, case: &Case) {
        let Case { transition, place, action, needs, .. } = *case;
        self.load.wait_for_more(RECORDS_BETWEEN, SOON);
        // The comparison pauses all voters. If they are brokers, their znodes would expire meanwhile.
        let znodes_before = (needs == EqualZnodes && self.has_separate_controllers()).then(|| self.znodes());
        if needs == Gap {
            self.make_gap();
        }
        let mut trap = Some(Trap::set(&self.site, place, action));
        match needs {
            Election => self.elect_another(&mut trap),
            BrokerStart => self.restart_broker(&mut trap),
            _ => {}
        }
        if let Some(before) = znodes_before {
            self.compare_at_death(&before, &mut trap);
        }
        let completion = self.supervisor.go(transition, &mut trap);
        if needs == Change {
            self.change(&mut trap);
        }
        // Some crash points come after the state has changed. The node that died there has to restart.
        self.supervisor.wait_for(&mut trap);
        self.supervisor.go(transition, &mut trap);
        let recovery = trap.as_ref().and_then(|trap| trap.hit).map_or(0.0, |hit| hit.elapsed().as_secs_f32());
        println!(
            "{:>6.1} s  {place:<30} {action:?}: {} orders, {:.1} s, {recovery:.1} s after the death",
            self.began.elapsed().as_secs_f32(),
            completion.n_orders,
            completion.elapsed.as_secs_f32(),
        );
        if !UNCOMMITTED.contains(&place) {
            assert!(completion.n_orders <= 1, "{place}: the order was in the log, and was needed again");
        }
        drop(trap);
        if transition == Migrate {
            self.supervisor.wait_until_equal();
        }
        if IN_THE_COPY.contains(&place) {
            self.copies_aborted += 1;
            self.assert_aborted();
        }
    }

    /// The active controller is killed: another one takes over.
    fn elect_another(&mut self, trap: &mut Option<Trap>) {
        let index = wait_for("an active controller", || self.supervisor.active_index());
        let voters = self.supervisor.subject.voters_mut();
        voters[index].kill();
        voters[index].respawn();
        self.supervisor.wait_for(trap);
    }

    fn restart_broker(&mut self, trap: &mut Option<Trap>) {
        self.supervisor.subject.cluster.brokers[2].kill();
        self.supervisor.start_broker_again(2);
        self.supervisor.wait_for(trap);
    }

    /// A broker dies and comes back while ZooKeeper is away: several changes of each partition reach ZooKeeper as one.
    fn make_gap(&mut self) {
        let subject = &mut self.supervisor.subject;
        subject.stop_zookeeper();
        subject.cluster.brokers[1].kill();
        let topic = &self.topics[0];
        wait_for_partitions(&self.bootstrap, topic, "ISR of two", SOON, |it| it.isr.len() == 2);
        subject.cluster.brokers[1].restart();
        wait_for_full_isr(&self.bootstrap, topic, SOON);
        // The dual-write of the first change may already be waiting for ZooKeeper, so a third change is needed.
        wait_for_preferred_leaders(&self.bootstrap, topic, SOON);
        self.supervisor.subject.cluster.zookeeper.as_mut().unwrap().restart_all().unwrap();
        self.supervisor.wait_until_equal();
    }

    fn change(&mut self, trap: &mut Option<Trap>) {
        self.changes += 1;
        if !self.has_separate_controllers() {
            self.let_the_voter_die(trap);
        }
        let value = (604_800_000 + self.changes).to_string();
        set_broker_config(&self.site, &self.bootstrap, "log.retention.ms", &value);
    }

    /// Makes a change that the active controller must write to ZooKeeper, and waits until that node has died and recovered. It is also a
    /// broker, so a client that needs all brokers has to wait for its restart.
    fn let_the_voter_die(&mut self, trap: &mut Option<Trap>) {
        let broker = self.supervisor.subject.cluster.brokers[0].bootstrap();
        let request = requests::create_topic(&format!("change-{}", self.changes));
        // This broker may be the node that dies. If the request has no effect and no node dies, the wait fails.
        let _ = wire::call(&broker, 4, &request, SOON);
        self.supervisor.wait_for(trap);
        self.supervisor.go(Migrate, trap);
    }

    /// Starts the migration, and compares the znodes at the moment of the crash with those before: the claim's znodes are all that
    /// differs. The other controllers are paused meanwhile.
    fn compare_at_death(&mut self, before: &[String], trap: &mut Option<Trap>) {
        let (active, _) = wait_for("an active controller", || self.supervisor.status());
        let cluster_id = self.supervisor.subject.cluster_id.clone();
        // The leader dies before it can answer.
        let order = std::thread::spawn(move || kedge_harness::node_calls::order(&active, &cluster_id, "start"));
        let trap = trap.as_mut().unwrap();
        wait_for("death in the copy", || trap.was_passed(trap.place));
        for controller in &mut self.supervisor.subject.cluster.controllers {
            controller.process.pause();
        }
        assert_eq!(self.znodes(), before, "the znodes after a copy that died at {}", trap.place);
        for controller in &mut self.supervisor.subject.cluster.controllers {
            controller.process.resume();
        }
        println!("the order was answered with {:?}", order.join().unwrap());
    }

    /// Every znode but the claim's, with its data.
    fn znodes(&self) -> Vec<String> {
        let connect = self.supervisor.subject.cluster.zookeeper.as_ref().unwrap().connect_string("");
        let shell = |input: String| {
            let run = JavaTool::zookeeper_shell(&self.site, &connect).input(input).deadline(SOON).run();
            run.unwrap().success().unwrap()
        };
        let listed = shell(format!("ls -R {CHROOT}\n"));
        let claims = ["/controller", "/controller_epoch", "/migration"].map(|path| format!("{CHROOT}{path}"));
        let paths: Vec<&str> =
            listed.lines().filter(|line| line.starts_with(CHROOT) && !claims.iter().any(|it| it == line)).collect();
        assert!(paths.len() > N_TOPICS * PARTITIONS, "{listed}");
        let gets: String = paths.iter().map(|path| format!("get {path}\n")).collect();
        let data = shell(gets);
        let documents = data.lines().filter(|line| line.starts_with('{') || *line == "null").map(str::to_owned);
        paths.iter().map(|path| (*path).to_owned()).chain(documents).collect()
    }

    /// The leaders after those that died in a copy have said so in the log, each time.
    fn assert_aborted(&mut self) {
        let inner = if self.has_separate_controllers() { "" } else { "__kedge_voter-0" };
        let log_dir = self.supervisor.subject.voters_mut()[0].config.log_dir().join(inner);
        let file = log_dir.join("__cluster_metadata-0/00000000000000000000.log").display().to_string();
        let args = ["dump-log", "--cluster-metadata-decoder", "--files", &file];
        let dumped = KedgeProcess::run(&self.site, args, SOON).unwrap().success().unwrap();
        let aborted = dumped.matches("ABORT_TRANSACTION_RECORD").count();
        assert_eq!(aborted, self.copies_aborted, "copies that the log says were aborted");
    }

    fn end(mut self) {
        self.load.wait_for_more(RECORDS_BETWEEN, SOON);
        let verdict = self.load.stop_and_judge(Duration::from_secs(120));
        assert_eq!(verdict.faults, []);
        println!("{} records acknowledged, none lost", verdict.acknowledged);
    }
}
