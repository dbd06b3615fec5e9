//! Under load, three Apache Kafka 2.0 brokers on ZooKeeper are replaced with Kedge, migrate to KRaft, and end as Apache Kafka 4 with its
//! features upgraded. Each broker restarts twice. The exit code is 0 only if the report's checks pass.
//!
//! `scripts/demo.sh --to-apache` runs it.

use std::process::ExitCode;

use kedge_harness::{
    Kedge, SOON,
    builder::{ClusterBuilder, Route},
    cluster::{CHROOT, Shape},
    handover::Handover,
    many_topics::create_topics,
    migration::{MigrationCluster, unarmed},
    node::Node,
    recorder::Recorder,
    shown::{self, RECORDS_PER_STEP, show},
    tools::run_tool,
    topics::all_in_sync,
};
use kedge_real_parts::{ClassPath, KafkaConfig, KafkaNode, Properties, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 3 };
const TOPICS: usize = 20;
const PARTITIONS_PER_TOPIC: usize = 5;

pub(crate) fn run(say: impl crate::Say) -> ExitCode {
    let site = TestSite::new("to_apache").unwrap();
    let zookeeper = ZooKeeperEnsemble::start(&site, SHAPE.n_zookeeper_servers, ZooKeeperVersion::V3_9_5).unwrap();
    say(&format!("Started ZooKeeper at {}", zookeeper.connect_string(CHROOT)));
    // Kafka's default session timeout, so that a broker is fenced here only if it would be in production.
    let properties = Properties::new().with("min.insync.replicas", 2).with("broker.session.timeout.ms", 9_000);
    let unstarted =
        ClusterBuilder::new(&site, Route::Separate, SHAPE).zookeeper(zookeeper).properties(&properties).configure();
    let (mut recorder, old) = start_on_kafka_2_0(&site, &unstarted.brokers, say);
    let brokers = replace_with_kedge(&mut recorder, &site, old);
    let mut subject = unstarted.start_controllers(brokers).into();
    migrate(&mut recorder, &mut subject);

    let mut handover = Handover::of_cluster(subject.cluster, &subject.cluster_id, ClassPath::Kafka4_4_0);
    delete_old_version_configs(&handover);
    replace_with_kafka_4(&mut recorder, &mut handover);
    shown::end_on_apache_kafka(&mut recorder, &mut handover, &say);
    let scenario = shown::scenario(SHAPE, TOPICS, PARTITIONS_PER_TOPIC);
    let recorded = recorder.end(scenario, &handover.cluster_id, &handover.bootstrap(), &[]);
    show(&recorded, "to-apache-report", &site, &say)
}

fn start_on_kafka_2_0(
    site: &TestSite,
    configs: &[KafkaConfig],
    say: impl Fn(&str) + 'static,
) -> (Recorder, Vec<KafkaNode>) {
    let start = |config| unarmed(config).with_version(ClassPath::Kafka2_0_0).start_without_waiting().unwrap();
    let mut old: Vec<KafkaNode> = configs.iter().map(start).collect();
    old.iter_mut().for_each(|node| node.wait_until_started().unwrap());
    let bootstrap = configs.iter().map(KafkaConfig::bootstrap).collect::<Vec<_>>().join(",");
    let topics = create_topics(site, &bootstrap, "orders", TOPICS, PARTITIONS_PER_TOPIC, SHAPE.n_brokers);
    say(&format!("Started 3 Apache Kafka 2.0 brokers, and created {} partitions", TOPICS * PARTITIONS_PER_TOPIC));
    let load = shown::load(site, &bootstrap, &topics, &say);
    let mut recorder = Recorder::begin(site, load, &bootstrap, &[], Box::new(say));
    recorder.brokers_restart();
    recorder.phase("Apache Kafka 2.0 on ZooKeeper");
    recorder.steady(RECORDS_PER_STEP, SOON, "");
    (recorder, old)
}

fn replace_with_kedge(recorder: &mut Recorder, site: &TestSite, old: Vec<KafkaNode>) -> Vec<Node> {
    recorder.phase("Kedge replaces the brokers");
    let replace = |(number, mut node): (i32, KafkaNode)| {
        node.stop().unwrap();
        let kedge = Kedge::start(site, node.config().clone());
        all_in_sync(&kedge.bootstrap());
        recorder.steady(RECORDS_PER_STEP, SOON, &format!("broker {number} runs Kedge"));
        Node::Kedge(kedge)
    };
    (1..).zip(old).map(replace).collect()
}

fn migrate(recorder: &mut Recorder, subject: &mut MigrationCluster) {
    recorder.phase("migration to KRaft");
    subject.forward();
    recorder.steady(RECORDS_PER_STEP, SOON, "state dual");
    let (exit_code, proof) = subject.verify();
    recorder.verified(exit_code, proof);
    subject.finalize();
    subject.stop_zookeeper();
    recorder.steady(RECORDS_PER_STEP, SOON, "state final, ZooKeeper stopped");
}

/// Kedge noted in these configs that the brokers ran Kafka 2.0. They have no effect after the migration is finalized.
fn delete_old_version_configs(handover: &Handover) {
    let bootstrap = handover.bootstrap();
    for id in &handover.broker_ids {
        let line = format!("configs --alter --broker {id} --delete-config kedge.apache.release");
        run_tool(&handover.site, &bootstrap, &line);
    }
}

fn replace_with_kafka_4(recorder: &mut Recorder, handover: &mut Handover) {
    recorder.phase("Apache Kafka 4.4 replaces the brokers");
    handover.write_files();
    for id in handover.broker_ids.clone() {
        handover.replace_with_apache(id);
        all_in_sync(&handover.config(id).bootstrap());
        recorder.steady(RECORDS_PER_STEP, SOON, &format!("broker {id} runs Apache Kafka 4.4"));
    }
}
