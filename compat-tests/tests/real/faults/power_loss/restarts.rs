//! Brokers stop and start while the controller's view of them is out of date.

use kedge_harness::{
    Kedge, SOON,
    builder::Route,
    cluster::{Cluster, controller_id},
    recovery::{PARTITIONS, TOPIC, assert_equal_replicas, assert_recovered, produce, start_load},
    topics::all_in_sync,
    wait_for,
};
use kedge_real_parts::{Host, TestSite};

use super::{Disks, SHAPE, boot_brokers_at, interrupt, migration_under_load};

/// The controller still takes the dead broker for alive, and would leave it as the last member of every ISR.
fn stop_the_others_after_a_power_loss(disks: &Disks, mut cluster: Cluster) {
    let load = start_load(&cluster);
    let active = cluster.zookeeper.as_ref().and_then(controller_id);
    // A ZooKeeper controller survives the power loss and stops last.
    cluster.brokers.rotate_left(active.unwrap_or(0) as usize);
    disks.lose_unsynced_records(&mut cluster.brokers[0]);
    cluster.brokers[1..].iter_mut().for_each(Kedge::stop);
    cluster.brokers.iter_mut().for_each(Kedge::respawn);
    assert_recovered(&mut cluster, load);
}

#[test]
fn controlled_shutdowns_follow_a_power_loss_on_kraft() {
    let site = TestSite::new("shutdowns_after_power_loss_kraft").unwrap();
    let disks = Disks::new(&site, &[1]);
    stop_the_others_after_a_power_loss(&disks, disks.builder(Route::KRaft, SHAPE).start());
}

#[test]
fn controlled_shutdowns_follow_a_power_loss_on_zookeeper() {
    let site = TestSite::new("shutdowns_after_power_loss_zookeeper").unwrap();
    let disks = Disks::new(&site, &[1, 2, 3]);
    stop_the_others_after_a_power_loss(&disks, disks.builder(Route::None, SHAPE).start());
}

#[test]
fn all_brokers_restart_at_new_addresses_during_a_rollback() {
    let (_, mut subject, mut load) = migration_under_load("new_addresses_in_rollback", &[]);
    subject.forward();
    load.stop_producers(SOON);
    interrupt(&mut subject, "rollback", "back2-frozen");
    for broker in &mut subject.cluster.brokers {
        broker.kill();
        let listeners = format!("PLAINTEXT://127.0.0.1:{}", subject.cluster.site.next_port());
        broker.config = broker.config.clone().with("listeners", listeners).without("advertised.listeners");
    }
    boot_brokers_at(&mut subject, "back3-proved", &[0, 1, 2]);
    subject.wait_for_state(&["prepared"], SOON, |_| ());
    let cluster = &mut subject.cluster;
    cluster.brokers.iter_mut().for_each(Kedge::wait_until_started);
    all_in_sync(&cluster.bootstrap());
    assert_eq!(load.judge_log(&cluster.bootstrap(), SOON).faults, []);
    produce(cluster, &Host::loopback(), TOPIC);
    assert_equal_replicas(cluster, TOPIC, PARTITIONS);
}

#[test]
fn a_broker_that_missed_the_switch_restarts_without_zookeeper() {
    let (_, mut subject, load) = migration_under_load("missed_the_switch", &[]);
    interrupt(&mut subject, "start", "fwd2-claimed");
    subject.cluster.brokers[0].kill();
    subject.cluster.controllers[0].restart();
    wait_for("the other brokers on the log", || subject.status().is_ok_and(|it| it.brokers_on_the_log().0 == 2));
    subject.cluster.brokers[0].restart();
    subject.stop_zookeeper();
    subject.cluster.brokers[0].stop();
    subject.cluster.brokers[0].respawn();
    assert_recovered(&mut subject.cluster, load);
}
