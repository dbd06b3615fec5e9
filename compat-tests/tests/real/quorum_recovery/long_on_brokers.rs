//! The voters run on the brokers, so a lost disk can take records and metadata at once.

use std::fs;

use kedge_harness::{
    Kedge, SOON,
    cluster::Shape,
    load::{Library, Load},
    migration::MigrationCluster,
    recovery::{PARTITIONS, TOPIC, assert_equal_replicas, assert_recovered},
    topics::create_in_sync,
};
use kedge_real_parts::{Properties, TestSite};

use super::{
    assert_usable,
    operator::{Operator, wait_until_listening},
};

/// An empty broker that was elected by mistake could acknowledge records of this topic alone.
const MIN_ISR_1: &str = "min-isr-1";

fn start_load(site: &TestSite, bootstrap: &str) -> Load {
    create_in_sync(bootstrap, TOPIC, (PARTITIONS, 3), &[("min.insync.replicas", "2")]);
    create_in_sync(bootstrap, MIN_ISR_1, (PARTITIONS, 3), &[("min.insync.replicas", "1")]);
    let mut load = Load::new(site, bootstrap, &[TOPIC, MIN_ISR_1].map(str::to_owned));
    load.add_producer(Library::Librdkafka, 200);
    load.add_group(Library::Librdkafka, "oracle", 1);
    load.wait_for_more(600, SOON);
    load
}

/// No broker sees another one fail, so the ISRs stay complete.
fn kill_at_once(brokers: &mut [Kedge]) {
    brokers.iter_mut().for_each(|broker| broker.process.pause());
    brokers.iter_mut().for_each(Kedge::kill);
}

fn lose_metadata_log(broker: &Kedge) {
    // A clean shutdown after the finalization moves the log from the first directory to the second.
    let paths = ["__kedge_voter-0", "__cluster_metadata-0"].map(|name| broker.config.log_dir().join(name));
    assert!(paths.iter().any(|path| path.is_dir()), "{paths:?}");
    for directory in paths.iter().filter(|path| path.is_dir()) {
        fs::remove_dir_all(directory).unwrap();
    }
}

/// The first broker has the recovered log.
fn start_brokers(subject: &mut MigrationCluster) {
    let brokers = &mut subject.cluster.brokers;
    brokers[0].respawn();
    wait_until_listening(subject.controllers.split(',').next().unwrap());
    brokers[1..].iter_mut().for_each(Kedge::respawn);
    brokers.iter_mut().for_each(Kedge::wait_until_started);
}

#[test]
fn two_brokers_are_lost_in_dual_and_all_metadata_logs_in_final() {
    let site = TestSite::new("recovery_on_brokers").unwrap();
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 3 };
    let mut subject = MigrationCluster::prepare_on_brokers(&site, shape, &Properties::new());
    let bootstrap = subject.cluster.bootstrap();
    let operator = Operator::new(&site, &subject.cluster_id, &bootstrap);
    let mut load = start_load(&site, &bootstrap);
    subject.forward();
    assert_usable(&bootstrap, &mut load, "in-dual");

    let brokers = &mut subject.cluster.brokers;
    kill_at_once(&mut brokers[1..]);
    brokers[1..].iter_mut().for_each(Kedge::lose_disks);
    brokers[0].stop();
    let incomplete = operator.try_recover(&brokers[0].config, &["--without-broker", "2"]);
    assert_eq!(incomplete.exit_code(), Some(1), "broker 3 is missing: {incomplete:?}");
    operator.recover(&brokers[0].config, &["--without-broker", "2", "--without-broker", "3"]);
    let recovered = subject.controllers.split(',').next().unwrap();
    for broker in &mut brokers[1..] {
        broker.config = broker.config.clone().with("controller.quorum.bootstrap.servers", recovered);
    }
    start_brokers(&mut subject);
    subject.wait_for_state(&["dual"], SOON, |_| ());
    // The finalization is refused until the recovered controller has asked the brokers.
    subject.wait_until_brokers_are(true, SOON);
    assert_usable(&bootstrap, &mut load, "recovered-in-dual");
    subject.wait_until_equal();
    subject.finalize();
    subject.stop_zookeeper();
    assert_usable(&bootstrap, &mut load, "finalized");

    // The brokers write their copies about a second after a change, and these records take three.
    load.wait_for_more(600, SOON);
    let brokers = &mut subject.cluster.brokers;
    kill_at_once(brokers);
    brokers.iter().for_each(lose_metadata_log);
    let second = operator.back_up_node(&brokers[1].config);
    let third = operator.back_up_node(&brokers[2].config);
    operator.recover(&brokers[0].config, &["--from", &second, "--from", &third]);
    start_brokers(&mut subject);
    subject.wait_for_state(&["final"], SOON, |_| ());
    assert_usable(&bootstrap, &mut load, "recovered-in-final");

    subject.cluster.brokers[0].stop();
    subject.cluster.brokers[0].restart();
    assert_usable(&bootstrap, &mut load, "restarted");
    assert_recovered(&mut subject.cluster, load);
    assert_equal_replicas(&subject.cluster, MIN_ISR_1, PARTITIONS);
}
