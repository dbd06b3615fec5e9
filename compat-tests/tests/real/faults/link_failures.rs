//! One broker loses its link to ZooKeeper or to the controllers, while every process keeps running.

use std::{thread::sleep, time::Duration};

use kedge_harness::{
    Kedge, SOON,
    cluster::{CHROOT, Cluster, Mode, Shape},
    link::Link,
    load::Load,
    recovery::write_records,
    tools::run_tool,
    topics::wait_for_full_isr,
    wait_for,
};
use kedge_real_parts::{KafkaConfig, Properties, TestSite};

fn produce(site: &TestSite, broker: &Kedge, topic: &str) -> Load {
    wait_for_full_isr(&broker.bootstrap(), topic, SOON);
    write_records(Load::new(site, &broker.bootstrap(), &[topic.to_owned()]))
}

#[test]
fn a_topic_created_while_its_broker_is_cut_from_zookeeper_keeps_its_retention() {
    let site = TestSite::new("cut_from_zookeeper").unwrap();
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 0, n_brokers: 1 };
    let cluster = Cluster::start(&site, Mode::ZooKeeper, shape, &Properties::new());
    let admin = |line| run_tool(&site, &cluster.bootstrap(), line);
    let link = Link::to(&site, cluster.zookeeper.as_ref().unwrap().server_address(0));
    let config = KafkaConfig::zookeeper_broker(&site, 2, &format!("{}{CHROOT}", link.address))
        .unwrap()
        .with("zookeeper.session.timeout.ms", 30_000)
        .with("log.retention.ms", 1_000)
        .with("log.retention.check.interval.ms", 200);
    let broker = Kedge::start(&site, config);
    admin("topics --create --topic expiring --replica-assignment 2");
    wait_for_full_isr(&broker.bootstrap(), "expiring", SOON);

    link.cut();
    admin("topics --create --topic kept --replica-assignment 2 --config retention.ms=-1");
    sleep(Duration::from_secs(3));
    link.heal();
    let mut kept = produce(&site, &broker, "kept");
    produce(&site, &broker, "expiring");
    wait_for("retention deletes the younger records of the other topic", || {
        !run_tool(&site, &broker.bootstrap(), "get-offsets --topic expiring --time earliest").trim().ends_with(":0")
    });
    assert_eq!(kept.judge_log(&broker.bootstrap(), SOON).faults, []);
}

#[cfg(feature = "long")]
#[test]
fn a_broker_that_misses_a_rollback_gets_the_controller_s_requests_later() {
    let site = TestSite::new("cut_from_controllers").unwrap();
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 3 };
    let mut subject = kedge_harness::migration::MigrationCluster::prepare(&site, shape, &Properties::new());
    let broker = &mut subject.cluster.brokers[1];
    let (voter_id, address) = broker.config.voters().split_once('@').unwrap();
    let link = Link::to(&site, address.to_owned());
    let voters = format!("{voter_id}@{}", link.address);
    broker.restart_with(|config| config.with("controller.quorum.voters", voters));
    subject.forward();

    link.cut();
    subject.order("rollback");
    subject.wait_for_state(&["prepared"], SOON, |_| ());
    run_tool(&site, &subject.cluster.brokers[0].bootstrap(), "topics --create --topic late --replica-assignment 2:1:3");
    // The broker holds each request for ten seconds, and four of them lead up to the new topic.
    sleep(Duration::from_secs(50));
    link.heal();
    let broker = &subject.cluster.brokers[1];
    assert_eq!(produce(&site, broker, "late").judge_log(&broker.bootstrap(), SOON).faults, []);
}
