//! The demo's scenario on a small scale, on each ZooKeeper version from 3.4.12 to 3.8. `live.rs` runs it on 3.4.14 and 3.9.

use kedge_harness::{
    builder::{ClusterBuilder, Route},
    cluster::Shape,
    small_walk::small_walk,
};
use kedge_real_parts::{Properties, TestSite, ZooKeeperVersion};

const SHAPE: Shape = Shape { n_zookeeper_servers: 3, n_controllers: 3, n_brokers: 3 };

fn moves_on(version: ZooKeeperVersion) {
    let site = TestSite::new(&format!("move_on_{version:?}")).unwrap();
    let extra = Properties::new().with("min.insync.replicas", 2);
    small_walk(
        &site,
        ClusterBuilder::new(&site, Route::Separate, SHAPE).zookeeper_version(version).properties(&extra).prepare(),
        SHAPE,
    );
}

#[test]
fn a_move_on_3_4_12() {
    moves_on(ZooKeeperVersion::V3_4_12);
}

#[test]
fn a_move_on_3_5() {
    moves_on(ZooKeeperVersion::V3_5_10);
}

#[test]
fn a_move_on_3_6() {
    moves_on(ZooKeeperVersion::V3_6_4);
}

#[test]
fn a_move_on_3_7() {
    moves_on(ZooKeeperVersion::V3_7_2);
}

#[test]
fn a_move_on_3_8() {
    moves_on(ZooKeeperVersion::V3_8_6);
}
