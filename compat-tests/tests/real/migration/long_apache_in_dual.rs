//! Apache Kafka replaces one of two Kedge brokers during dual write, on the same log directories and under load.

use std::fs;

use kedge_harness::{
    Kedge, SOON,
    builder::{ClusterBuilder, Route},
    cluster::{Shape, with_two_log_dirs},
    load::Load,
    migration::{MigrationCluster, in_kraft_mode, without_migration_settings},
    node::Node,
    recovery::{PARTITIONS, TOPIC, assert_equal_replicas, assert_recovered, start_load, write_records},
    shares::all_topics,
    topics::{all_in_sync, create_on_brokers, create_on_the_wire, wait_for_full_isr, wait_for_preferred_leaders},
    wait_for,
};
use kedge_real_parts::{ClassPath, KafkaConfig, Properties, TestSite};

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 2 };

/// Migrates under load, and then stops broker 2.
fn migrate_and_stop_broker(subject: &mut MigrationCluster) -> (Load, KafkaConfig) {
    let load = start_load(&subject.cluster);
    subject.forward();
    let broker = &mut subject.cluster.brokers[1];
    broker.stop();
    (load, broker.config.clone())
}

/// Broker 2 is in sync and leads its partitions, the migration can be finalized, and no record is lost.
fn assert_finalizes(subject: &MigrationCluster, mut load: Load) {
    let bootstrap = subject.cluster.bootstrap();
    all_in_sync(&bootstrap);
    wait_for_preferred_leaders(&bootstrap, TOPIC, SOON);
    assert_eq!(subject.wait_until_brokers_are(true, SOON).brokers_following_quorum(), (2, 2));
    let refusal = subject.try_order("rollback").unwrap_err().to_string();
    assert!(refusal.contains("KM613"), "{refusal}");
    subject.finalize();
    load.wait_for_more(200, SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
    assert_equal_replicas(&subject.cluster, TOPIC, PARTITIONS);
}

#[test]
fn a_broker_without_the_migration_settings_is_reported() {
    let site = TestSite::new("apache_zookeeper_mode").unwrap();
    let mut subject = MigrationCluster::prepare(&site, SHAPE, &Properties::new());
    let (load, config) = migrate_and_stop_broker(&mut subject);
    let mut apache = without_migration_settings(&config).start().unwrap();
    wait_for("KM509 in the status", || {
        let status = subject.status()?.document().to_string();
        if status.contains("KM509") { Ok(()) } else { Err(status) }
    });
    let bootstrap = subject.cluster.brokers[0].bootstrap();
    assert_eq!(all_topics(&bootstrap).unwrap().brokers.len(), 1);
    create_on_brokers(&bootstrap, "later", &[2, 1], &[]);
    // That broker answers Metadata with no brokers and no topics, so a client that bootstraps from it gets no further.
    let mut later = write_records(Load::separate(&site, &bootstrap, "later"));

    apache.kill();
    subject.cluster.brokers[1].respawn();
    assert_recovered(&mut subject.cluster, load);
    assert_eq!(later.judge_log(&bootstrap, SOON).faults, []);
}

#[test]
fn a_broker_in_kraft_mode_counts_as_migrated() {
    let site = TestSite::new("apache_kraft_mode").unwrap();
    let mut subject = MigrationCluster::prepare(&site, SHAPE, &Properties::new());
    let (load, config) = migrate_and_stop_broker(&mut subject);
    let _apache = in_kraft_mode(&config).start().unwrap();
    assert_finalizes(&subject, load);
}

/// After Apache Kafka 2.0, Kedge writes its directory ids as comments until `finalize`, so Apache Kafka 3.9 generates new ones.
#[test]
fn a_broker_with_two_log_directories_serves_under_new_directory_ids() {
    let site = TestSite::new("apache_directory_ids").unwrap();
    let unstarted = ClusterBuilder::new(&site, Route::Separate, SHAPE).configure();
    let first = Kedge::start(&site, unstarted.brokers[0].clone());
    let (config, _) = with_two_log_dirs(unstarted.brokers[1].clone());
    let mut old = without_migration_settings(&config).with_version(ClassPath::Kafka2_0_0).start().unwrap();
    create_on_the_wire(&first.bootstrap(), TOPIC, (PARTITIONS, 2), &[]).unwrap().unwrap();
    wait_for_full_isr(&old.bootstrap(), TOPIC, SOON);
    old.stop().unwrap();
    let brokers = [first, Kedge::start(&site, config)].map(Node::Kedge);
    let mut subject = unstarted.start_controllers(brokers.into()).into();
    let (load, config) = migrate_and_stop_broker(&mut subject);
    for log_dir in config.log_dirs() {
        let text = fs::read_to_string(log_dir.join("meta.properties")).unwrap();
        assert!(text.lines().any(|line| line.starts_with('#') && line.contains("directory.id")), "{text}");
        assert!((0..PARTITIONS).any(|partition| log_dir.join(format!("{TOPIC}-{partition}")).exists()));
    }
    let _apache = in_kraft_mode(&config).start().unwrap();
    assert_finalizes(&subject, load);
}
