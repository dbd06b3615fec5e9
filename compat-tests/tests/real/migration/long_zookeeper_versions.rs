//! The demo's scenario on a small scale, on each ZooKeeper version from 3.4.12 to 3.8. `live.rs` runs it on 3.4.14 and 3.9.

use kedge_harness::{cluster::Shape, migration::round_trip::small_round_trip};
use kedge_real_parts::ZooKeeperVersion;

const SHAPE: Shape = Shape { n_zookeeper_servers: 3, n_controllers: 3, n_brokers: 3 };

#[test]
fn a_migration_on_3_4_12() {
    small_round_trip(SHAPE, ZooKeeperVersion::V3_4_12);
}

#[test]
fn a_migration_on_3_5() {
    small_round_trip(SHAPE, ZooKeeperVersion::V3_5_10);
}

#[test]
fn a_migration_on_3_6() {
    small_round_trip(SHAPE, ZooKeeperVersion::V3_6_4);
}

#[test]
fn a_migration_on_3_7() {
    small_round_trip(SHAPE, ZooKeeperVersion::V3_7_2);
}

#[test]
fn a_migration_on_3_8() {
    small_round_trip(SHAPE, ZooKeeperVersion::V3_8_6);
}
