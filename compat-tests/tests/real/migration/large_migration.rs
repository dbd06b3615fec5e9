//! A large cluster migrates under load, rolls back and migrates again, with ZooKeeper's default limits. `long_large_migration.rs` has a larger
//! cluster, and a stricter time limit because it does not share the machine with other tests.

use std::time::{Duration, Instant};

use kedge_harness::{
    builder::{ClusterBuilder, Route},
    cluster::Shape,
    controller_watch::ControllerWatch,
    load::Load,
    many_topics::create_topics,
    migration::{MigrationCluster, Transition},
    topics::create_topic,
};
use kedge_real_parts::{Properties, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 3 };
const TIMEOUT: Duration = Duration::from_secs(240);

#[test]
fn fifteen_hundred_topics_are_never_without_a_controller_for_long() {
    assert_never_long_without_a_controller("large_migration", 1_500, Duration::from_secs(15));
}

/// Migrates, rolls back and migrates again with `n_topics` topics of three partitions. Fails if there is no controller for longer than
/// `longest`.
pub(super) fn assert_never_long_without_a_controller(name: &str, n_topics: usize, longest: Duration) {
    let site = TestSite::new(name).unwrap();
    // ZooKeeper's own defaults.
    let defaults = Properties::new().with("maxClientCnxns", 60).with("4lw.commands.whitelist", "srvr");
    let zookeeper = ZooKeeperEnsemble::start_with(&site, 1, ZooKeeperVersion::V3_9_5, &defaults).unwrap();
    let mut subject = ClusterBuilder::new(&site, Route::Separate, SHAPE).zookeeper(zookeeper).prepare();
    let bootstrap = subject.cluster.bootstrap();
    create_topics(&site, &bootstrap, "a-topic-with-a-name-as-long-as-they-are", n_topics, 3, 1);
    create_topic(&site, &bootstrap, "load", 6, 3);
    let mut load = Load::start(&site, &bootstrap, "load", 1, 100);
    load.wait_for_more(300, TIMEOUT);

    let before = n_requests(&subject);
    let preview = subject.command("start", &[]);
    let n_requests = n_requests(&subject) - before;
    assert!(preview.stdout.contains("start would") && n_requests < n_topics, "{n_requests} requests for {preview:?}");

    let mut gaps = Vec::new();
    for (round, transition) in [Transition::Migrate, Transition::Rollback, Transition::Migrate].into_iter().enumerate()
    {
        let watch = ControllerWatch::start(&bootstrap, &format!("made-in-round-{round}"));
        let began = Instant::now();
        subject.order(transition.verb());
        subject.wait_for_end_of(transition, TIMEOUT, |_| ());
        let status = subject.wait_for_state(&[transition.target()], TIMEOUT, |_| ());
        let took = began.elapsed().as_secs_f32();
        load.wait_for_more(100, TIMEOUT);
        let gap = watch.stop();
        println!("{transition:?}: {took:.1} s, no controller for {gap:.1?} at most; {}", status.document()["copy"]);
        for line in status.document()["timeline"].as_array().into_iter().flatten() {
            println!("    {} {}", line["at_ms"], line["text"]);
        }
        gaps.push(gap);
    }
    assert_eq!(subject.verify().0, 0, "both sides are equal");
    assert_eq!(load.stop_and_judge(TIMEOUT).faults, []);
    assert!(gaps.iter().all(|gap| *gap <= longest), "without a controller: {gaps:?}");
    subject.cluster.stop();
}

/// The number of requests that ZooKeeper has received.
fn n_requests(subject: &MigrationCluster) -> usize {
    let statistics = subject.cluster.zookeeper.as_ref().unwrap().four_letter_word(0, "srvr").unwrap();
    statistics.lines().find_map(|line| line.strip_prefix("Received: ")).unwrap().parse().unwrap()
}
