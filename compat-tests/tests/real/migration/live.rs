//! A running cluster migrates from ZooKeeper to KRaft under load, rolls back and migrates again: the demo's scenario on a smaller scale.
//! Another test starts migrated nodes while ZooKeeper is down.

use std::time::Duration;

use kedge_harness::{
    Kedge, SOON,
    builder::{ClusterBuilder, Route},
    cluster::Shape,
    load::Load,
    migration::MigrationCluster,
    small_walk::small_walk,
    topics::{create_topic, list_topics, wait_for_full_isr},
};
use kedge_real_parts::{Properties, TestSite, ZooKeeperVersion, eventually};

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 3 };

#[test]
fn forward_back_forward_and_finalize_under_load() {
    walk_on(ZooKeeperVersion::V3_9_5);
}

/// The ZooKeeper of clusters that were never touched; `long_zookeeper_versions.rs` has those between. In CI,
/// `tutorial_zookeeper.rs` migrates from 3.4.
#[cfg(feature = "long")]
#[test]
fn forward_back_forward_and_finalize_on_zookeeper_3_4() {
    walk_on(ZooKeeperVersion::V3_4_14);
}

fn walk_on(version: ZooKeeperVersion) {
    let site = TestSite::new(&format!("migration_{version:?}")).unwrap();
    let extra = Properties::new().with("min.insync.replicas", 2);
    small_walk(
        &site,
        ClusterBuilder::new(&site, Route::Separate, SHAPE).zookeeper_version(version).properties(&extra).prepare(),
        SHAPE,
    );
}

#[test]
fn nodes_that_have_moved_start_without_zookeeper() {
    let site = TestSite::new("zookeeper_down").unwrap();
    let sessions =
        Properties::new().with("zookeeper.session.timeout.ms", 6_000).with("broker.session.timeout.ms", 6_000);
    let mut subject = MigrationCluster::prepare(&site, SHAPE, &sessions);
    let bootstrap = subject.cluster.bootstrap();
    create_topic(&site, &bootstrap, "load", 6, 3);
    let mut load = Load::start(&site, &bootstrap, "load", 1, 100);
    load.wait_for_more(300, SOON);
    subject.forward();
    load.wait_for_more(300, SOON);

    // In `dual`: ZooKeeper away, a broker and a controller die and come back, metadata changes all the while.
    subject.stop_zookeeper();
    subject.cluster.brokers[0].kill();
    subject.cluster.controllers[0].kill();
    load.wait_for_more(300, SOON);
    create_topic(&site, &subject.cluster.brokers[1].bootstrap(), "made-without-zookeeper", 3, 2);
    subject.cluster.brokers[0].restart();
    subject.cluster.controllers[0].restart();
    wait_for_full_isr(&bootstrap, "load", SOON);
    load.wait_for_more(300, SOON);
    assert!(list_topics(&site, &subject.cluster.brokers[0].bootstrap()).contains(&"made-without-zookeeper".to_owned()));

    // ZooKeeper returns: the mirror catches up, and both sides are equal.
    subject.cluster.zookeeper.as_mut().unwrap().restart_all().unwrap();
    subject.wait_for_state(&["dual"], SOON, |_| ());
    subject.wait_until_equal();

    // In `final`: the same without it coming back.
    eventually(Duration::from_secs(60), "finalize is allowed", || subject.try_order("finalize")).unwrap();
    subject.wait_for_state(&["final"], SOON, |_| ());
    subject.stop_zookeeper();
    subject.cluster.brokers[1].kill();
    subject.cluster.controllers[1].kill();
    load.wait_for_more(300, SOON);
    subject.cluster.brokers[1].restart();
    subject.cluster.controllers[1].restart();
    wait_for_full_isr(&bootstrap, "load", SOON);
    load.wait_for_more(300, SOON);
    // A disk is lost for good: nobody can say in ZooKeeper's mode what cluster this is, so the broker is set up as any of KRaft.
    let broker = &mut subject.cluster.brokers[2];
    broker.lose_disks();
    let zookeeper_mode = ["broker.id", "zookeeper.connect", "zookeeper.metadata.migration.enable"];
    let config = broker.config.clone().with("process.roles", "broker").with("node.id", 3);
    let config = zookeeper_mode.iter().fold(config, |config, key| config.without(key));
    *broker = Kedge::spawn_in(&site, config, &subject.cluster_id);
    broker.wait_until_started();
    subject.wait_until_brokers_are(true, SOON);
    wait_for_full_isr(&bootstrap, "load", SOON);
    load.wait_for_more(300, SOON);
    let verdict = load.stop_and_judge(SOON);
    assert_eq!(verdict.faults, []);
}
