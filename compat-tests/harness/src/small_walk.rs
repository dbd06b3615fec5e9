//! The default demo's scenario (`walk`) on a smaller scale, with Java and librdkafka clients.

use kedge_real_parts::{Properties, TestSite, ZooKeeperVersion};

use super::{
    SOON,
    builder::{ClusterBuilder, Route},
    cluster::Shape,
    load::{Library, Load},
    many_topics::{create_topics, set_broker_config},
    recorder::{PlainOutput, Recorder, scenario},
    walk::walk,
};

const N_TOPICS: usize = 10;
const PARTITIONS: usize = 5;
const RATE: u32 = 100;
const RECORDS_A_PHASE: usize = 300;

/// Runs the scenario on a new cluster, and asserts that the report has no violation.
pub fn small_walk(shape: Shape, version: ZooKeeperVersion) {
    let site = &TestSite::new(&format!("migration_{version:?}")).unwrap();
    let builder = ClusterBuilder::new(site, Route::Separate, shape).zookeeper_version(version);
    let mut subject = builder.properties(&Properties::new().with("min.insync.replicas", 2)).prepare();
    let bootstrap = subject.cluster.bootstrap();
    let topics = create_topics(site, &bootstrap, "orders", N_TOPICS, PARTITIONS, shape.n_brokers);
    set_broker_config(site, &bootstrap, "log.retention.ms", "604800001");
    let mut load = Load::new(site, &bootstrap, &topics);
    load.add_producer(Library::Java, RATE);
    load.add_producer(Library::Librdkafka, RATE);
    load.add_group(Library::Java, "java-readers", 2);
    load.add_group(Library::Librdkafka, "librdkafka-readers", 2);
    load.wait_for_more(500, SOON);

    let mut recorder = Recorder::begin(site, load, &bootstrap, &subject.cluster.brokers, PlainOutput);
    walk(&mut recorder, &mut subject, None, RECORDS_A_PHASE);
    let scenario = scenario(shape, N_TOPICS, PARTITIONS);
    let recorded = recorder.end(scenario, &subject.cluster_id, &bootstrap, &subject.cluster.brokers);
    assert_eq!(recorded.report.violations, Vec::<String>::new());
}
