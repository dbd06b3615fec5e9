//! The default demo. Three Kedge brokers on a real ZooKeeper ensemble serve real clients throughout. They migrate to KRaft without a
//! restart, roll back, migrate again and finalize. ZooKeeper is then stopped, and the cluster returns to a new, empty ensemble. The exit
//! code is 0 only if the report's checks pass.
//!
//! `scripts/demo.sh` runs it.

use std::{process::ExitCode, time::Instant};

use kedge_compat_tests::report::Scenario;
use kedge_harness::{
    SOON,
    builder::{ClusterBuilder, Route},
    cluster::Shape,
    many_topics::{create_topics, set_broker_config},
    migration::MigrationCluster,
    partitions::{Producer, Topics, metadata, poll},
    recorder::Recorder,
    shown::{self, RECORDS_PER_PHASE, show},
    topics::{create_on_the_wire, wait_for_full_isr},
    walk::walk,
};
use kedge_real_parts::{Properties, TestSite};

const SHAPE: Shape = Shape { n_zookeeper_servers: 3, n_controllers: 3, n_brokers: 3 };
const REPORT: &str = "demo-report";
/// The maximum number of topics under load.
const TOPICS: usize = 200;
const PARTITIONS_PER_TOPIC: usize = 5;
/// Applies to the topics without load that `--partitions` adds.
const PARTITIONS_PER_EXTRA_TOPIC: usize = 100;

pub(crate) fn run(partitions: Option<u32>, is_combined: bool, say: impl crate::Say) -> ExitCode {
    let n_partitions = partitions.map_or(TOPICS * PARTITIONS_PER_TOPIC, |count| count as usize);
    let site = TestSite::new("demo").unwrap();
    let (mut subject, topics) = prepare(&site, TOPICS.min(n_partitions / PARTITIONS_PER_TOPIC), is_combined, &say);
    let n_extra_topics = add_partitions(&subject, n_partitions - topics.len() * PARTITIONS_PER_TOPIC, &say);
    let bootstrap = subject.cluster.bootstrap();
    // The canary would create it later, after the recorder has listed the topics.
    create_on_the_wire(&bootstrap, "__kedge_canary", (SHAPE.n_brokers as i32, 3), &[]).unwrap().unwrap();
    let load = shown::load(&site, &bootstrap, &topics, &say);

    let mut recorder = Recorder::begin(&site, load, &bootstrap, &subject.cluster.brokers, Box::new(say));
    if is_combined {
        recorder.phase("the brokers become the voters");
        subject.add_voters().success().unwrap();
        recorder.steady(RECORDS_PER_PHASE, SOON, "state prepared");
    }
    subject.command("monitor", &["--canary", "on", "--guard-rails", "on"]).success().unwrap();
    let node = subject.cluster.controllers.first().unwrap_or(&subject.cluster.brokers[0]);
    say(&format!("Dashboard: http://{}/ui", node.admin_address()));
    walk(&mut recorder, &mut subject, RECORDS_PER_PHASE);
    let name = format!("{}-migration", shown::report_name(REPORT).display());
    subject.command("report", &["--out", &name]).success().unwrap();
    say("Stopping the clients, and checking that every acknowledged record can be read");
    let loaded = shown::scenario(SHAPE, topics.len(), PARTITIONS_PER_TOPIC);
    let scenario = Scenario { n_topics: topics.len() + n_extra_topics, n_partitions, ..loaded };
    let recorded = recorder.end(scenario, &subject.cluster_id, &bootstrap, &subject.cluster.brokers);
    let exit_code = show(&recorded, REPORT, &site, &say);
    say(&format!("The report of kedge migrate report: {name}.html and {name}.json"));
    exit_code
}

/// Starts ZooKeeper, the brokers and any separate controllers, and creates the topics for the load.
fn prepare(
    site: &TestSite,
    n_topics: usize,
    is_combined: bool,
    say: &impl Fn(&str),
) -> (MigrationCluster, Vec<String>) {
    let extra = Properties::new().with("min.insync.replicas", 2);
    let subject = match is_combined {
        true => ClusterBuilder::new(site, Route::Combined, SHAPE)
            .properties(&extra.with("zookeeper.session.timeout.ms", 18_000))
            .prepare(),
        false => MigrationCluster::prepare_unarmed(site, SHAPE, &extra),
    };
    say(match is_combined {
        true => "Started 3 ZooKeeper servers and 3 Kedge brokers in ZooKeeper mode",
        false => "Started 3 ZooKeeper servers, 3 Kedge brokers in ZooKeeper mode and 3 Kedge controllers",
    });
    let bootstrap = subject.cluster.bootstrap();
    let began = Instant::now();
    let topics = create_topics(site, &bootstrap, "orders", n_topics, PARTITIONS_PER_TOPIC, SHAPE.n_brokers);
    set_broker_config(site, &bootstrap, "log.retention.ms", "604800001");
    wait_for_full_isr(&bootstrap, &topics[n_topics - 1], SOON);
    let partitions = n_topics * PARTITIONS_PER_TOPIC;
    say(&format!("Created {n_topics} topics with {partitions} partitions in {:.1} s", began.elapsed().as_secs_f32()));
    (subject, topics)
}

/// Creates more topics with `n_partitions` partitions in total, and writes a record to each partition. Returns the number of topics.
fn add_partitions(subject: &MigrationCluster, n_partitions: usize, say: &impl Fn(&str)) -> usize {
    if n_partitions == 0 {
        return 0;
    }
    let began = Instant::now();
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
    say(&format!("Created and wrote to {n_partitions} more partitions in {:.1} s", began.elapsed().as_secs_f32()));
    n_partitions.div_ceil(PARTITIONS_PER_EXTRA_TOPIC)
}
