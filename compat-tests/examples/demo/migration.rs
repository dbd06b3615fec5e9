//! The default demo. Three Kedge brokers on a real ZooKeeper ensemble serve real clients throughout. They migrate to KRaft without a
//! restart, roll back, migrate again and finalize. ZooKeeper is then stopped, and the cluster returns to a new, empty ensemble. The exit
//! code is 0 only if the report's checks pass.
//!
//! `scripts/demo.sh` runs it. `kedge migrate run` takes every step up to the finalization.

use std::process::ExitCode;

use kedge_harness::{
    SOON,
    builder::{ClusterBuilder, Route},
    cluster::{FIRST_CONTROLLER_ID, Shape},
    hooked::{Hooked, show_event},
    many_topics::{create_topics, set_broker_config},
    migration::{MigrationCluster, round_trip::round_trip},
    partitions::{Producer, Topics, metadata, poll},
    recorder::{Output, Recorder, scenario},
    report::Scenario,
    topics::wait_for_full_isr,
};
use kedge_real_parts::{Properties, TestSite};

use crate::{
    console::Console,
    shared::{self, RECORDS_PER_PHASE, show},
};

const SHAPE: Shape = Shape { n_zookeeper_servers: 3, n_controllers: 3, n_brokers: 3 };
const REPORT: &str = "demo-report";
/// The maximum number of topics under load.
const TOPICS: usize = 200;
const PARTITIONS_PER_TOPIC: usize = 5;
/// Applies to the topics without load that `--partitions` adds.
const PARTITIONS_PER_EXTRA_TOPIC: usize = 100;

pub(crate) fn run(site: &TestSite, partitions: Option<u32>, is_combined: bool, console: &Console) -> ExitCode {
    let n_partitions = partitions.map_or(TOPICS * PARTITIONS_PER_TOPIC, |count| count as usize);
    let (mut subject, topics) = prepare(site, TOPICS.min(n_partitions / PARTITIONS_PER_TOPIC), console);
    let n_extra_topics = add_partitions(&subject, n_partitions - topics.len() * PARTITIONS_PER_TOPIC, console);
    let bootstrap = subject.cluster.bootstrap();
    shared::create_canary_topic(&bootstrap);
    let load = shared::load(site, &bootstrap, &topics, console);
    let (plan, admin_address) = write_plan(&subject, is_combined, console);

    let mut recorder = Recorder::begin(site, load, &bootstrap, &subject.cluster.brokers, console.clone());
    recorder.phase(if is_combined { "the brokers become the voters" } else { "the controllers start" });
    let options = if is_combined { "--until prepare" } else { "--until start-controllers" };
    console.progress(&format!("kedge migrate run {options}"));
    plan.events(options).for_each(|event| show_event(&event, |line| console.progress(line)));
    recorder.steady(RECORDS_PER_PHASE, SOON, "state prepared");
    // The run would do this only when it migrates, and the dashboard should show the time before that too.
    subject.command("monitor", &["--canary", "on", "--guard-rails", "on"]).success().unwrap();
    console.print(&format!("       Dashboard: http://{admin_address}/ui"));
    round_trip(&mut recorder, &mut subject, Some(&plan), RECORDS_PER_PHASE);
    let name = format!("{}-migration", shared::report_name(REPORT).display());
    subject.command("report", &["--out", &name]).success().unwrap();
    console.step("Stop the clients, and check every acknowledged record");
    let loaded = scenario(SHAPE, topics.len(), PARTITIONS_PER_TOPIC);
    let scenario = Scenario { n_topics: topics.len() + n_extra_topics, n_partitions, ..loaded };
    let recorded = recorder.end(scenario, &subject.cluster_id, &bootstrap, &subject.cluster.brokers);
    let exit_code = show(&recorded, REPORT, console);
    console.print(&format!("         {name}.html"));
    exit_code
}

/// Returns the plan, and the admin address of a voter.
fn write_plan(subject: &MigrationCluster, is_combined: bool, console: &Console) -> (Hooked, String) {
    let cluster = &subject.cluster;
    let mut plan = Hooked::new(&cluster.site, &cluster.bootstrap());
    (1..).zip(&cluster.brokers).for_each(|(id, broker)| plan.adopt(id, &broker.process));
    let first_voter = if is_combined { 1 } else { FIRST_CONTROLLER_ID };
    let options = if is_combined { "--route combined --to kedge" } else { "--route kedge --to kedge" };
    console.step(&format!("Plan: kedge migrate plan {options}"));
    plan.plan(&subject.connect, (first_voter..).zip(subject.controllers.split(',')), options);
    if is_combined {
        return (plan, cluster.brokers[0].admin_address().to_owned());
    }
    let mut admin_address = String::new();
    for id in plan.voters.keys() {
        admin_address = format!("127.0.0.1:{}", cluster.site.next_port());
        // On a busy machine, a shorter session could expire.
        let lines = format!("kedge.admin.listen={admin_address}\nbroker.session.timeout.ms=30000");
        plan.append(&format!("plan/controller-{id}.properties"), &lines);
    }
    (plan, admin_address)
}

/// Starts ZooKeeper and the brokers, and creates the topics for the load.
fn prepare(site: &TestSite, n_topics: usize, console: &Console) -> (MigrationCluster, Vec<String>) {
    console.step("Start 3 ZooKeeper servers and 3 Kedge brokers");
    let properties = Properties::new().with("min.insync.replicas", 2).with("zookeeper.session.timeout.ms", 18_000);
    let subject =
        ClusterBuilder::new(site, Route::None, SHAPE).properties(&properties).without_migration_settings().prepare();
    let bootstrap = subject.cluster.bootstrap();
    console.step(&format!("Create {n_topics} topics with {} partitions", n_topics * PARTITIONS_PER_TOPIC));
    let topics = create_topics(site, &bootstrap, "orders", n_topics, PARTITIONS_PER_TOPIC, SHAPE.n_brokers);
    set_broker_config(site, &bootstrap, "log.retention.ms", "604800001");
    wait_for_full_isr(&bootstrap, &topics[n_topics - 1], SOON);
    (subject, topics)
}

/// Creates more topics with `n_partitions` partitions in total, and writes a record to each partition. Returns the number of topics.
fn add_partitions(subject: &MigrationCluster, n_partitions: usize, console: &Console) -> usize {
    if n_partitions == 0 {
        return 0;
    }
    console.step(&format!("Create {n_partitions} more partitions, and write to each"));
    let brokers = &subject.cluster.brokers;
    let controller = poll("a controller", || {
        let controller_id = metadata(&brokers[0].bootstrap(), &[])?.controller_id;
        let controller = (1..).zip(brokers).find(|(broker_id, _)| *broker_id == controller_id);
        controller.map(|(_, broker)| broker.bootstrap()).ok_or_else(|| format!("the controller ID is {controller_id}"))
    });
    let (n_whole, rest) = (n_partitions / PARTITIONS_PER_EXTRA_TOPIC, n_partitions % PARTITIONS_PER_EXTRA_TOPIC);
    let whole = Topics::named("archive", n_whole, PARTITIONS_PER_EXTRA_TOPIC as i32);
    let rest = (rest > 0).then(|| Topics::named("rest", 1, rest as i32));
    for topics in std::iter::once(whole).chain(rest) {
        topics.create(&controller, SHAPE.n_brokers as i16);
        // The write uses acks=all, so it waits until the followers have created their replicas.
        topics.write_to_each(&controller, &mut Producer::new(&controller));
    }
    n_partitions.div_ceil(PARTITIONS_PER_EXTRA_TOPIC)
}
