//! A running cluster migrates from ZooKeeper to KRaft under load, rolls back and migrates again: the demo's scenario on a smaller scale.
//! Another test starts migrated nodes while ZooKeeper is down.

use kedge_harness::{
    Kedge, SOON,
    cluster::{Shape, short_sessions},
    load::Load,
    migration::{MigrationCluster, in_kraft_mode, round_trip::small_round_trip},
    topics::{create_topic, list_topics, wait_for_full_isr},
    wait_for,
};
use kedge_real_parts::{TestSite, ZooKeeperVersion};

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 3 };

#[test]
fn forward_back_forward_and_finalize_under_load() {
    small_round_trip(SHAPE, ZooKeeperVersion::V3_9_5);
}

/// The ZooKeeper of clusters that were never touched; `long_zookeeper_versions.rs` has those between. In CI,
/// `tutorial_zookeeper.rs` migrates from 3.4.
#[cfg(feature = "long")]
#[test]
fn forward_back_forward_and_finalize_on_zookeeper_3_4() {
    small_round_trip(SHAPE, ZooKeeperVersion::V3_4_14);
}

#[test]
fn migrated_nodes_start_without_zookeeper() {
    let site = TestSite::new("zookeeper_down").unwrap();
    let mut subject = MigrationCluster::prepare(&site, SHAPE, &short_sessions());
    let bootstrap = subject.cluster.bootstrap();
    create_topic(&site, &bootstrap, "load", 6, 3);
    let mut load = Load::start(&site, &bootstrap, "load", 1, 100);
    load.wait_for_more(300, SOON);
    subject.forward();
    load.wait_for_more(300, SOON);

    // In `dual`, with ZooKeeper down: a broker and a controller are killed and restarted, and a topic is created.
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

    // ZooKeeper returns, dual-write catches up, and both sides are equal.
    subject.cluster.zookeeper.as_mut().unwrap().restart_all().unwrap();
    subject.wait_for_state(&["dual"], SOON, |_| ());
    subject.wait_until_equal();

    // The same in `final`, where ZooKeeper does not return.
    wait_for("finalize is allowed", || subject.try_order("finalize"));
    subject.wait_for_state(&["final"], SOON, |_| ());
    subject.stop_zookeeper();
    subject.cluster.brokers[1].kill();
    subject.cluster.controllers[1].kill();
    load.wait_for_more(300, SOON);
    subject.cluster.brokers[1].restart();
    subject.cluster.controllers[1].restart();
    wait_for_full_isr(&bootstrap, "load", SOON);
    load.wait_for_more(300, SOON);
    // A broker loses its disks. Without ZooKeeper it cannot learn the cluster ID, so it is formatted and started in KRaft mode.
    let broker = &mut subject.cluster.brokers[2];
    broker.lose_disks();
    *broker = Kedge::spawn_in(&site, in_kraft_mode(&broker.config), &subject.cluster_id);
    broker.wait_until_started();
    subject.wait_until_brokers_are(true, SOON);
    wait_for_full_isr(&bootstrap, "load", SOON);
    load.wait_for_more(300, SOON);
    let verdict = load.stop_and_judge(SOON);
    assert_eq!(verdict.faults, []);
}
