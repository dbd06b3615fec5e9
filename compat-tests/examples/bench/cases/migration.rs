//! A whole migration under load, from three Apache Kafka 3.9 brokers on ZooKeeper to a finalized KRaft cluster: how long it takes
//! with all of its restarts, and the worst that it does to a producer.

use std::{
    any::Any,
    time::{Duration, Instant},
};

use kedge_harness::{
    SOON,
    benchmark::{Figure, System, grouped},
    builder::{Nodes, Unstarted},
    cluster::FIRST_CONTROLLER_ID,
    load::{Library, Load},
    migration::{MigrationCluster, apache_brokers::ApacheMigration, in_kraft_mode, without_migration_settings},
    node::{Node, Program},
    partitions::Topics,
    recorder::now_ms,
    topics::all_in_sync,
};
use kedge_real_parts::{ClassPath, KafkaConfig, Properties, TEST_CLUSTER_ID, TestSite};

use super::{Case, Measure, Subject};
use crate::nodes::wait_for_controller;

pub(crate) const CASE: Case =
    Case { name: "move", rounds: 3, systems: System::WITHOUT_APACHE_4, measure: Measure::Anew(measure) };

const APACHE: Program = Program::Apache(ClassPath::Kafka3_9_2);
const BROKERS: usize = 3;
const TOPICS: usize = 30;
const PARTITIONS: usize = 10;
const RECORDS_PER_SECOND: u32 = 200;
/// Before the migration and after it.
const STEADY_RECORDS: usize = 500;
const STEP_TIMEOUT: Duration = Duration::from_secs(60);

fn measure(subject: &Subject) -> Vec<Figure> {
    let site = &subject.site;
    let program = if subject.system == System::Apache3 { APACHE } else { Program::Kedge };
    let cluster = ApacheMigration::builder(site, 1, BROKERS)
        .properties(&Properties::new().with("min.insync.replicas", 2))
        .program([FIRST_CONTROLLER_ID], program)
        .each_node(KafkaConfig::as_shipped)
        .configure();
    let spawn = |config: &KafkaConfig| Node::spawn(site, APACHE, without_migration_settings(config), TEST_CLUSTER_ID);
    let mut brokers: Vec<Node> = cluster.brokers.iter().map(spawn).collect();
    brokers.iter_mut().for_each(Node::wait_until_started);
    let addresses: Vec<String> = brokers.iter().map(Node::bootstrap).collect();
    let topics = Topics::new(TOPICS, subject.part_of(PARTITIONS) as i32);
    topics.create(&wait_for_controller(&addresses[0], BROKERS), BROKERS as i16);
    topics.wait_until_usable(&addresses[0]);
    let mut load = Load::new(site, &addresses.join(","), &topics.names);
    load.add_producer(Library::Java, RECORDS_PER_SECOND);
    load.wait_for_more(STEADY_RECORDS, SOON);

    let since_ms = now_ms();
    let began = Instant::now();
    let _running: Box<dyn Any> = match program {
        Program::Kedge => Box::new(migrate_with_kedge(site, cluster, brokers)),
        Program::Apache(_) => Box::new(migrate_with_apache(cluster, brokers)),
    };
    let seconds = began.elapsed().as_secs_f64();
    load.wait_for_more(STEADY_RECORDS, SOON);
    let slowest_ms = load.slowest_ms_since(since_ms);
    load.stop_producers(SOON);
    let words = grouped(topics.n_partitions());
    vec![
        Figure::less(
            format!("{words} partitions migrated from Apache Kafka on ZooKeeper to KRaft, with all restarts, s"),
            seconds,
        )
        .headline(format!("Whole migration of {words} partitions, with all restarts, seconds")),
        Figure::less("maximum produce latency with acks=all meanwhile, ms", slowest_ms as f64)
            .headline("Maximum produce latency during that migration, ms"),
    ]
}

/// One rolling restart replaces the brokers. The migration itself needs none.
fn migrate_with_kedge(site: &TestSite, cluster: Unstarted, mut brokers: Vec<Node>) -> MigrationCluster {
    roll(&mut brokers, &cluster.brokers, |config| {
        Node::spawn(site, Program::Kedge, without_migration_settings(config), TEST_CLUSTER_ID)
    });
    let cluster = MigrationCluster::from(cluster.start_controllers(brokers));
    cluster.forward();
    cluster.finalize();
    cluster
}

/// As Apache Kafka's manual says: two rolling restarts of the brokers, and a restart of the controller that finalizes.
fn migrate_with_apache(cluster: Unstarted, brokers: Vec<Node>) -> Nodes {
    let configs = cluster.brokers.clone();
    let spawn = |config: KafkaConfig| Node::Apache(config.start_without_waiting().unwrap());
    let mut nodes = cluster.start_controllers(brokers);
    let controller = &mut nodes.controllers[0];
    roll(&mut nodes.brokers, &configs, |config| spawn(config.clone()));
    controller.process().wait_for_log_line(&["to DUAL_WRITE state"], STEP_TIMEOUT).unwrap();
    roll(&mut nodes.brokers, &configs, |config| spawn(in_kraft_mode(config)));
    controller.stop();
    *controller =
        spawn(controller.config().clone().without("zookeeper.metadata.migration.enable").without("zookeeper.connect"));
    controller.process().wait_for_log_line(&["Completing the ZK migration"], STEP_TIMEOUT).unwrap();
    nodes
}

/// Restarts each broker as soon as the one before is in sync again.
fn roll(brokers: &mut [Node], configs: &[KafkaConfig], spawn: impl Fn(&KafkaConfig) -> Node) {
    for (broker, config) in brokers.iter_mut().zip(configs) {
        broker.stop();
        *broker = spawn(config);
        broker.wait_until_started();
        wait_for_controller(&broker.bootstrap(), BROKERS);
        all_in_sync(&broker.bootstrap());
    }
}
