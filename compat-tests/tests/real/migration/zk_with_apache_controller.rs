//! A Kedge broker in a ZooKeeper cluster with an Apache Kafka 3.9 controller. It gets replicas, leads, loses a disk, is killed, restarts,
//! and finally becomes the controller. Another test checks its replicas of transactions that Apache Kafka coordinated.

use kedge_harness::{
    Kedge, SOON,
    cluster::{CHROOT, broker_properties, wait_for_controller, with_all, with_two_log_dirs},
    load::{Library, client_source},
    pair::Pair,
    topics::{wait_for_full_isr, wait_for_partitions},
};
use kedge_real_parts::{JavaTool, KafkaConfig, Python, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};

const APACHE: i32 = 1;
const KEDGE: i32 = 2;

#[test]
fn a_kedge_broker_takes_replicas_leads_dies_and_comes_back() {
    let site = TestSite::new("zk_with_apache_controller").unwrap();
    let zookeeper = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::V3_9_5).unwrap();
    let connect = zookeeper.connect_string(CHROOT);
    let properties = broker_properties(2);
    let apache = KafkaConfig::zookeeper_broker(&site, APACHE, &connect).unwrap();
    let mut apache = with_all(apache, &properties).start().unwrap();
    wait_for_controller(&zookeeper, APACHE);
    let kedge = KafkaConfig::zookeeper_broker(&site, KEDGE, &connect).unwrap();
    let (kedge, second_dir) = with_two_log_dirs(kedge);
    let mut kedge = Kedge::start(&site, with_all(kedge, &properties));
    let bootstrap = format!("{},{}", apache.bootstrap(), kedge.bootstrap());

    let mut pair = Pair::under_load(&site, &zookeeper, bootstrap, Library::Librdkafka);
    pair.lose_a_log_dir(KEDGE, &second_dir);
    kedge.kill();
    pair.wait_until_alone(KEDGE, APACHE, &apache.bootstrap());
    kedge.restart();
    pair.wait_until_whole();

    // The controller is killed. Kedge takes over from the znodes that Apache Kafka wrote, and later returns its leaderships.
    apache.kill();
    pair.wait_until_other_rules(APACHE, KEDGE, &kedge.bootstrap());
    apache.restart().unwrap();
    pair.wait_until_whole();
    pair.end();
    apache.stop().unwrap();
    kedge.stop();
}

#[test]
fn what_apache_aborted_is_aborted_on_kedge_and_on_apache_after_it() {
    const TOPIC: &str = "payments";
    let site = TestSite::new("zk_with_apache_transactions").unwrap();
    let zookeeper = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::V3_9_5).unwrap();
    let connect = zookeeper.connect_string(CHROOT);
    let broker = |broker_id| {
        let config = KafkaConfig::zookeeper_broker(&site, broker_id, &connect).unwrap();
        config.with("zookeeper.session.timeout.ms", 6_000)
    };
    let clients = |what, bootstrap: &str| {
        let script = client_source("transactions.py");
        Python::run(&site, &script, [what, bootstrap, TOPIC], SOON).unwrap().success().unwrap()
    };
    // While Apache is alone, it gets all of __transaction_state.
    let mut apache = broker(APACHE).start().unwrap();
    let create = ["--create", "--topic", TOPIC, "--replica-assignment", "1:2"];
    JavaTool::topics(&site, &apache.bootstrap()).args(create).run().unwrap().success().unwrap();
    clients("write", &apache.bootstrap());
    let mut kedge = Kedge::start(&site, broker(KEDGE));
    wait_for_full_isr(&kedge.bootstrap(), TOPIC, SOON);
    apache.kill();
    wait_for_partitions(&kedge.bootstrap(), TOPIC, "Kedge leads", SOON, |line| line.leader == Some(KEDGE));
    assert_eq!(clients("read", &kedge.bootstrap()), "c1\nc2\n");
    kedge.stop();

    let mut apache = kedge.config.clone().start().unwrap();
    assert_eq!(clients("read", &apache.bootstrap()), "c1\nc2\n");
    apache.stop().unwrap();
}
