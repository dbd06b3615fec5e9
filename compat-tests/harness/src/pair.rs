//! A Kedge broker and an Apache Kafka broker in one ZooKeeper cluster, under load, for tests in which a disk fails or a broker is killed.

use std::path::Path;

use kedge_real_parts::{TestSite, ZooKeeperEnsemble};

use super::{
    SOON,
    cluster::{CHROOT, wait_for_controller},
    load::{Library, Load},
    topics::{create_topic, lose_a_log_dir, wait_for_full_isr, wait_for_partitions, wait_for_preferred_leaders},
};

const TOPIC: &str = "load";

/// The two brokers' addresses, their ZooKeeper, and the load on them.
pub struct Pair<'a> {
    pub zookeeper: &'a ZooKeeperEnsemble,
    pub bootstrap: String,
    pub load: Load,
}

impl Pair<'_> {
    /// Creates a topic, and starts two producers and a consumer group. The group uses the library `readers`.
    pub fn under_load<'a>(
        site: &TestSite,
        zookeeper: &'a ZooKeeperEnsemble,
        bootstrap: String,
        readers: Library,
    ) -> Pair<'a> {
        create_topic(site, &bootstrap, TOPIC, 6, 2);
        let mut load = Load::new(site, &bootstrap, &[TOPIC.to_owned()]);
        load.add_producer(Library::Java, 100);
        load.add_producer(Library::Librdkafka, 100);
        load.add_group(readers, "readers", 2);
        let mut pair = Pair { zookeeper, bootstrap, load };
        pair.wait_until_whole();
        pair.load.wait_for_more(500, SOON);
        pair
    }

    /// The disk under one of a broker's two log directories fails.
    pub fn lose_a_log_dir(&mut self, broker_id: i32, log_dir: &Path) {
        lose_a_log_dir(&self.bootstrap, TOPIC, broker_id, log_dir);
        self.load.wait_for_more(500, SOON);
    }

    /// After a broker is killed, waits until the other one leads every partition and the dead one's registration is gone.
    pub fn wait_until_alone(&mut self, dead: i32, other: i32, other_bootstrap: &str) {
        wait_for_partitions(other_bootstrap, TOPIC, "the other leads all", SOON, |line| line.leader == Some(other));
        self.load.wait_for_more(500, SOON);
        self.zookeeper.wait_until_gone(&format!("{CHROOT}/brokers/ids/{dead}"), SOON).unwrap();
    }

    /// As [`Self::wait_until_alone`], after the controller is killed. It also waits until the other broker is the controller.
    pub fn wait_until_other_rules(&mut self, dead: i32, other: i32, other_bootstrap: &str) {
        wait_for_controller(self.zookeeper, other);
        self.wait_until_alone(dead, other, other_bootstrap);
    }

    /// Waits until the ISRs are full, the preferred replicas lead, and records are acknowledged.
    pub fn wait_until_whole(&mut self) {
        wait_for_full_isr(&self.bootstrap, TOPIC, SOON);
        wait_for_preferred_leaders(&self.bootstrap, TOPIC, SOON);
        self.load.wait_for_more(500, SOON);
    }

    /// Stops the load, and asserts that every acknowledged record was read once, in order, at its offset.
    pub fn end(self) {
        assert_eq!(self.load.stop_and_judge(SOON).faults, []);
    }
}
