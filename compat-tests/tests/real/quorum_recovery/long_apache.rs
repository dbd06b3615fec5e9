//! A recovery from the directories of Apache Kafka 4 controllers and brokers.

use std::fs;

use kedge_harness::{
    Kedge, SOON,
    builder::{ClusterBuilder, Route},
    cluster::{Shape, node_id, started},
    handover::Handover,
    load::Load,
    node::{Node, Program},
    recovery::{PARTITIONS, TOPIC, assert_equal_segments, start_load},
    topics::{create_in_sync, topic_id},
    wait_for,
};
use kedge_real_parts::{ClassPath, KafkaConfig, KedgeProcess, Properties, TEST_CLUSTER_ID, TestSite};

use super::{assert_usable, operator::Operator};

const APACHE: ClassPath = ClassPath::Kafka4_4_0;

fn builder(site: &TestSite) -> ClusterBuilder<'static> {
    let shape = Shape { n_zookeeper_servers: 0, n_controllers: 3, n_brokers: 2 };
    // A JVM that starts beside many others can miss the short sessions of the other tests.
    let sessions = Properties::new().with("broker.session.timeout.ms", 9_000);
    ClusterBuilder::new(site, Route::KRaft, shape).properties(&sessions)
}

fn lose_disks(handover: &mut Handover, voters: &[KafkaConfig]) {
    for config in voters {
        handover.node(node_id(config)).process().kill_hard();
        fs::remove_dir_all(config.log_dir()).unwrap();
    }
}

#[test]
fn two_voters_and_then_all_are_lost_while_apache_kafka_leads() {
    let site = TestSite::new("recovery_in_handover").unwrap();
    let cluster = builder(&site).start();
    let bootstrap = cluster.bootstrap();
    let operator = Operator::new(&site, TEST_CLUSTER_ID, &bootstrap);
    let mut load = start_load(&cluster);
    let mut handover = Handover::of_cluster(cluster, TEST_CLUSTER_ID, APACHE);
    handover.write_files();
    let (apache_id, first_changes) = handover.hand_quorum_over();
    assert_usable(&bootstrap, &mut load, "under-apache");
    let id_under_apache = topic_id(&bootstrap, "under-apache");

    let kedge_ids = handover.voter_ids.iter().filter(|id| **id != apache_id);
    let lost: Vec<_> = kedge_ids.map(|id| handover.config(*id).clone()).collect();
    lose_disks(&mut handover, &lost);
    handover.node(apache_id).stop();
    let old_backup = operator.back_up_node(handover.config(apache_id));
    operator.recover(handover.config(apache_id), &[]);
    for controller in operator.start_quorum(handover.config(apache_id), &lost) {
        let id = node_id(&controller.config);
        *handover.node(id) = Node::Kedge(controller);
    }
    handover.wait_until_led_by("kedge");
    assert_usable(&bootstrap, &mut load, "recovered");

    let (_, second_changes) = handover.hand_quorum_over();
    handover.replace_with_kedge(1);
    assert_usable(&bootstrap, &mut load, "under-apache-again");

    let voters: Vec<_> = handover.voter_ids.iter().map(|id| handover.config(*id).clone()).collect();
    lose_disks(&mut handover, &voters);
    Kedge::format(&site, &voters[0], TEST_CLUSTER_ID, &[]);
    operator.recover(&voters[0], &["--from", &old_backup]);
    let _controllers = operator.start_quorum(&voters[0], &voters[1..]);
    assert_usable(&bootstrap, &mut load, "recovered-again");
    assert_eq!(topic_id(&bootstrap, "under-apache"), id_under_apache);
    first_changes.assert_nothing_is_lost(&bootstrap);
    second_changes.assert_nothing_is_lost(&bootstrap);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
    assert_equal_segments(&[handover.config(1), handover.config(2)], TOPIC, PARTITIONS);
}

#[test]
fn a_recovered_controller_waits_while_apache_kafka_runs_without_a_leader() {
    let site = TestSite::new("recovery_beside_apache").unwrap();
    let cluster = builder(&site).start();
    let bootstrap = cluster.bootstrap();
    let operator = Operator::new(&site, TEST_CLUSTER_ID, &bootstrap);
    let mut load = start_load(&cluster);
    let mut handover = Handover::of_cluster(cluster, TEST_CLUSTER_ID, APACHE);
    handover.write_files();
    let (apache_id, changes) = handover.hand_quorum_over();
    let kedge_ids = handover.voter_ids.iter().filter(|id| **id != apache_id);
    let lost: Vec<_> = kedge_ids.map(|id| handover.config(*id).clone()).collect();
    lose_disks(&mut handover, &lost);
    let apache_address = handover.config(apache_id).address_of("CONTROLLER");
    let describe = ["metadata-quorum", "--bootstrap-controller", &apache_address, "describe", "--status"];
    wait_for("Apache Kafka resigns", || {
        KedgeProcess::run(&site, describe, SOON).unwrap().stderr.contains("knows no leader")
    });

    Kedge::format(&site, &lost[0], TEST_CLUSTER_ID, &[]);
    // Unreachable, so that `recover` does not notice it.
    handover.node(apache_id).process().pause();
    operator.recover(&lost[0], &["--from", &operator.back_up_node(handover.config(apache_id))]);
    handover.node(apache_id).process().resume();
    let mut recovered = Kedge::spawn_formatted(&site, lost[0].clone());
    recovered.process.wait_for_log_line(&["must be stopped for a recovery"], SOON).unwrap();

    handover.node(apache_id).process().kill_hard();
    let _controllers = started(vec![recovered, Kedge::spawn(&site, lost[1].clone())]);
    assert_usable(&bootstrap, &mut load, "recovered");
    changes.assert_nothing_is_lost(&bootstrap);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
}

#[test]
fn all_controllers_are_lost_under_running_apache_kafka_brokers() {
    let site = TestSite::new("recovery_apache_brokers").unwrap();
    let nodes = builder(&site).program([1, 2], Program::Apache(APACHE)).start_nodes();
    let mut controllers: Vec<Kedge> = nodes.controllers.into_iter().map(Node::into_kedge).collect();
    let mut brokers = nodes.brokers;
    let bootstrap = brokers.iter().map(Node::bootstrap).collect::<Vec<_>>().join(",");
    let operator = Operator::new(&site, TEST_CLUSTER_ID, &bootstrap);
    create_in_sync(&bootstrap, TOPIC, (PARTITIONS, 2), &[]);
    let mut load = Load::start(&site, &bootstrap, TOPIC, 1, 200);
    load.wait_for_more(600, SOON);

    controllers.iter_mut().for_each(Kedge::lose_disks);
    let first = operator.back_up_node(brokers[0].config());
    let second = operator.back_up_node(brokers[1].config());
    // These records are beyond the log ends that the backups have.
    load.wait_for_more(200, SOON);
    let _controllers = operator.rebuild(&controllers, &["--from", &first, "--from", &second]);
    assert_usable(&bootstrap, &mut load, "recovered");

    brokers[0].stop();
    brokers[0].restart();
    assert_usable(&bootstrap, &mut load, "restarted");
    assert_eq!(load.stop_and_judge(SOON).faults, []);
    assert_equal_segments(&[brokers[0].config(), brokers[1].config()], TOPIC, PARTITIONS);
}
