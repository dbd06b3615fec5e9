//! Under load, `kedge migrate run` takes three Apache Kafka brokers from ZooKeeper to Apache Kafka 4.4, and leaves no Kedge process.
//! The exit code is 0 only if the report's checks pass.
//!
//! One run could do it all. The demo stops it with `--until`, to measure each phase and to make its own checks in between.

use std::process::ExitCode;

use kedge_harness::{
    SOON,
    builder::{ClusterBuilder, Route},
    cluster::{FIRST_CONTROLLER_ID, Shape},
    hooked::{APPROVE_ALL, Hooked, show_event},
    many_topics::create_topics,
    metadata_watch::MetadataWatch,
    migration::MigrationCluster,
    node::{Node, Program},
    recorder::{Output, Recorder, now_ms, scenario},
    restart_watch::RestartWatch,
    tools::run_tool,
    topics::all_in_sync,
};
use kedge_real_parts::{ClassPath, Properties, TestSite};
use serde_json::json;

use crate::{
    console::Console,
    overhead::RunTimes,
    shared::{self, show},
};

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 3 };
const TOPICS: usize = 20;
const PARTITIONS_PER_TOPIC: usize = 5;
/// The records that each producer writes after each restart and each run, at its full rate.
const RECORDS_PER_STEP: usize = 500;

/// What differs between the demos.
pub(crate) struct Variant {
    name: &'static str,
    version: ClassPath,
    program: &'static str,
    route: &'static str,
    /// Each phase before the controllers are replaced, with the options of its run.
    phases: &'static [(&'static str, &'static str, Then)],
}

/// What the demo does after a run.
enum Then {
    Continue,
    Verify,
    StopZooKeeper,
}

/// `scripts/demo.sh --to-apache`: Kedge replaces the old brokers for the migration.
pub(crate) const KEDGE_BROKERS: Variant = Variant {
    name: "to-apache",
    version: ClassPath::Kafka2_0_0,
    program: "Apache Kafka 2.0",
    route: "kedge",
    phases: &[
        ("Kedge replaces the brokers", "--until other-brokers", Then::Continue),
        ("migration to KRaft", "--until migrate", Then::Verify),
        ("finalization", "--until finalize", Then::StopZooKeeper),
        ("Apache Kafka 4.4 replaces the brokers", "--until replace-brokers", Then::Continue),
    ],
};

/// `scripts/demo.sh --apache-brokers`: Kedge stores no partition.
pub(crate) const APACHE_BROKERS: Variant = Variant {
    name: "apache-brokers",
    version: ClassPath::Kafka3_9_2,
    program: "Apache Kafka 3.9",
    route: "apache-brokers",
    phases: &[
        ("first restart: migration mode", "--until other-brokers", Then::Continue),
        ("migration", "--until migrate", Then::Verify),
        ("rollback", "--back --until migrate", Then::Continue),
        ("second migration", "--until migrate", Then::Verify),
        ("second restart: Apache Kafka 4.4 in KRaft mode", "--until finalize", Then::StopZooKeeper),
    ],
};

struct Demo {
    cluster: Hooked,
    recorder: Recorder,
    times: RunTimes,
}

pub(crate) fn run(site: &TestSite, variant: &Variant, console: &Console) -> ExitCode {
    console.step(&format!("Start ZooKeeper and 3 {} brokers, and create {TOPICS} topics", variant.program));
    let (mut operator, mut brokers) = start_cluster(site, variant.version);
    let bootstrap = brokers.iter().map(Node::bootstrap).collect::<Vec<_>>().join(",");
    let topics = create_topics(site, &bootstrap, "orders", TOPICS, PARTITIONS_PER_TOPIC, SHAPE.n_brokers);
    shared::create_canary_topic(&bootstrap);
    let load = shared::load(site, &bootstrap, &topics, console);

    let mut cluster = Hooked::new(site, &bootstrap);
    cluster.install_apache(variant.version);
    (1..).zip(&mut brokers).for_each(|(id, broker)| cluster.adopt(id, broker.process()));
    let options = format!("--route {} --to apache-4", variant.route);
    console.step(&format!("Plan: kedge migrate plan {options}"));
    cluster.plan(&operator.connect, (FIRST_CONTROLLER_ID..).zip(operator.controllers.split(',')), &options);

    let watch = RestartWatch::start(&cluster);
    let mut recorder = Recorder::begin(site, load, &bootstrap, &[], console.clone());
    recorder.brokers_restart();
    recorder.steady_phase(&format!("{} on ZooKeeper", variant.program));
    recorder.steady(RECORDS_PER_STEP, SOON, "");
    let mut demo = Demo { cluster, recorder, times: RunTimes::default() };
    demo.migrate(variant, &mut operator);
    demo.replace_controllers();
    demo.upgrade_features();
    demo.times.print(&watch.stop(), |line| console.log(line));

    console.step("Stop the clients, and check every acknowledged record");
    let scenario = scenario(SHAPE, TOPICS, PARTITIONS_PER_TOPIC);
    let recorded = demo.recorder.end(scenario, &operator.cluster_id, &bootstrap, &[]);
    show(&recorded, &format!("{}-report", variant.name), console)
}

/// Returns ZooKeeper with the operator's commands, and the brokers.
fn start_cluster(site: &TestSite, version: ClassPath) -> (MigrationCluster, Vec<Node>) {
    // Kafka's default session timeouts, so that a broker is fenced here only if it would be in production.
    let properties = Properties::new()
        .with("broker.session.timeout.ms", 9_000)
        .with("zookeeper.session.timeout.ms", 18_000)
        .with("min.insync.replicas", 2)
        .with("kedge.admin.listen", "");
    let builder = ClusterBuilder::new(site, Route::None, SHAPE).properties(&properties);
    let mut nodes = builder.program(1..=SHAPE.n_brokers as i32, Program::Apache(version)).start_nodes();
    let brokers = std::mem::take(&mut nodes.brokers);
    (nodes.into(), brokers)
}

impl Demo {
    fn run(&mut self, options: &str) {
        self.recorder.say(&format!("kedge migrate run {options}"));
        let began_ms = now_ms();
        let mut events = Vec::new();
        for event in self.cluster.events(&format!("{APPROVE_ALL} {options}")) {
            show_event(&event, |line| self.recorder.say(line));
            if event["event"] == "ready" {
                // The run does not wait for the demo, so the next restart may begin while these records are written.
                self.recorder.steady(RECORDS_PER_STEP, SOON, "");
            }
            events.push(event);
        }
        self.times.add(began_ms, &events);
    }

    fn migrate(&mut self, variant: &Variant, operator: &mut MigrationCluster) {
        for (phase, options, then) in variant.phases {
            self.recorder.phase(phase);
            self.run(options);
            all_in_sync(&self.cluster.bootstrap);
            match then {
                Then::Continue => {}
                Then::Verify => {
                    let (exit_code, proof) = operator.verify();
                    self.recorder.verified(exit_code, proof);
                }
                Then::StopZooKeeper => {
                    operator.stop_zookeeper();
                    self.recorder.say("Stopped ZooKeeper");
                    if variant.version == ClassPath::Kafka2_0_0 {
                        self.delete_old_version_configs();
                    }
                }
            }
            self.recorder.steady(RECORDS_PER_STEP, SOON, "");
        }
    }

    /// Kedge noted in these configs that the brokers ran Kafka 2.0. They have no effect after the migration is finalized.
    fn delete_old_version_configs(&self) {
        for id in 1..=SHAPE.n_brokers {
            let line = format!("configs --alter --broker {id} --delete-config kedge.apache.release");
            run_tool(&self.cluster.site, &self.cluster.bootstrap, &line);
        }
    }

    fn replace_controllers(&mut self) {
        self.recorder.phase("Apache Kafka 4.4 replaces the controllers");
        let whole_watch = MetadataWatch::start(&self.cluster.bootstrap);
        self.run("--until first-voter");
        let handover_watch = MetadataWatch::start(&self.cluster.bootstrap);
        self.run("--until handover");
        let pause_ms = handover_watch.stop().longest_gap.as_millis() as u64;
        self.recorder.figure("longest pause of metadata changes at the handover, ms", json!(pause_ms));
        self.recorder.steady(RECORDS_PER_STEP, SOON, "Apache Kafka leads the quorum");
        self.run("--until other-voters");
        let watched = whole_watch.stop();
        watched.assert_nothing_is_lost(&self.cluster.bootstrap);
        self.recorder.handed_over(watched.fenced_brokers);
    }

    fn upgrade_features(&mut self) {
        self.recorder.phase("Apache Kafka 4.4 with its features upgraded");
        self.run("");
        self.cluster.assert_on_apache_4();
        self.cluster.assert_kedge_has_stopped_cleanly();
        self.recorder.steady(RECORDS_PER_STEP * 4, SOON, "no Kedge process is left");
    }
}
