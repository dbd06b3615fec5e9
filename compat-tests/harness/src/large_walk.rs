//! Migrates a large cluster under load, rolls back and migrates again, with ZooKeeper's default limits. The cluster must never be without a
//! controller for long.

use std::time::{Duration, Instant};

use kedge_real_parts::{Properties, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};

use super::{
    cluster::Shape, controller_watch::ControllerWatch, load::Load, many_topics::create_topics,
    migration::MigrationCluster, topics::create_topic,
};
use crate::builder::{ClusterBuilder, Route};

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 3 };
const TIMEOUT: Duration = Duration::from_secs(240);

/// Runs the scenario with `n_topics` topics of three partitions. Fails if there is no controller for longer than `longest`.
pub fn large_walk(name: &str, n_topics: usize, longest: Duration) {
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
    for (round, (order, arrived)) in [("start", "dual"), ("rollback", "prepared"), ("start", "dual")].iter().enumerate()
    {
        let watch = ControllerWatch::start(&bootstrap, &format!("made-in-round-{round}"));
        let began = Instant::now();
        subject.order(order);
        let status = subject.wait_for_state(&[arrived], TIMEOUT, |_| ());
        subject.wait_until_brokers_are(*arrived == "dual", TIMEOUT);
        let took = began.elapsed().as_secs_f32();
        load.wait_for_more(100, TIMEOUT);
        let gap = watch.stop();
        println!("{order}: {took:.1} s, no controller for {gap:.1?} at most; {}", status.document()["copy"]);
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
    let told = subject.cluster.zookeeper.as_ref().unwrap().four_letter_word(0, "srvr").unwrap();
    told.lines().find_map(|line| line.strip_prefix("Received: ")).unwrap().parse().unwrap()
}
