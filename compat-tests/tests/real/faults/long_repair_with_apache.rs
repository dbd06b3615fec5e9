//! A Kedge broker repairs and saves records under an Apache Kafka 3.9 controller. Apache Kafka then starts on what that has left.

use std::{
    fs,
    path::{Path, PathBuf},
};

use kedge_harness::{
    Kedge, SOON,
    cluster::{CHROOT, cluster_id, short_sessions, with_all},
    load::client_source,
    recovery::{flip, segment},
    tools::{produce_lines, run_tool, try_tool},
    topics::{all_in_sync, create_on_brokers, wait_for_partitions},
    wait_for,
};
use kedge_protocol::batch::BatchIter;
use kedge_real_parts::{KafkaConfig, Python, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};

const APACHE: i32 = 1;
const KEDGE: i32 = 2;
const IN_RECORD: u64 = 66;

fn files(directory: &Path, suffix: &str) -> Vec<PathBuf> {
    let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    paths.filter(|path| path.to_string_lossy().ends_with(suffix)).collect()
}

#[test]
fn apache_kafka_is_a_source_for_repairs_and_starts_on_their_results() {
    let site = TestSite::new("repair_with_apache").unwrap();
    let zookeeper = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::V3_9_5).unwrap();
    let connect = zookeeper.connect_string(CHROOT);
    let [of_apache, of_kedge] = [APACHE, KEDGE]
        .map(|id| with_all(KafkaConfig::zookeeper_broker(&site, id, &connect).unwrap(), &short_sessions()));
    let mut apache = of_apache.clone().start().unwrap();
    let mut kedge = Kedge::start(&site, of_kedge.clone());
    let bootstrap = apache.bootstrap();
    let filled = |topic: &str, replicas: &[i32]| {
        create_on_brokers(&bootstrap, topic, replicas, &[]);
        (0..5).for_each(|_| produce_lines(&site, &bootstrap, &format!("--topic {topic}"), "value\n"));
        segment(&of_kedge, topic, 0).unwrap()
    };
    let transactions = |what: &str| {
        let output = Python::run(&site, &client_source("transactions.py"), [what, &bootstrap, "payments"], SOON);
        output.unwrap().success().unwrap()
    };

    let orders = filled("orders", &[APACHE, KEDGE]);
    let intact = fs::read(&orders).unwrap();
    flip(&orders, 2, IN_RECORD);
    run_tool(&site, &bootstrap, "scrub --topic orders --broker-list 2");
    assert_eq!(fs::read(&orders).unwrap(), intact);

    create_on_brokers(&bootstrap, "payments", &[KEDGE], &[]);
    transactions("write");
    assert_eq!(transactions("read"), "c1\nc2\n");
    let payments = segment(&of_kedge, "payments", 0).unwrap();
    for (index, batch) in BatchIter::new(&fs::read(&payments).unwrap()).enumerate() {
        if batch.unwrap().header.is_control() {
            flip(&payments, index, IN_RECORD);
        }
    }
    assert!(try_tool(&site, &bootstrap, "scrub --topic payments").success().is_err());
    let confirmation = format!("--execute --cluster {}", cluster_id(&zookeeper));
    run_tool(&site, &bootstrap, &format!("scrub --topic payments --partition 0 --accept-loss {confirmation}"));
    assert_eq!(transactions("read"), "c1\nc2\n");

    let single = filled("single", &[KEDGE]);
    flip(&single, 2, IN_RECORD);
    assert!(try_tool(&site, &bootstrap, "scrub --topic single").success().is_err());
    assert_eq!(files(single.parent().unwrap(), ".damaged").len(), 1);

    // Apache Kafka is the last in-sync replica, and leads with an empty log.
    kedge.stop();
    wait_for_partitions(&bootstrap, "orders", "an ISR of one", SOON, |it| it.isr == [APACHE]);
    apache.stop().unwrap();
    fs::remove_dir_all(of_apache.log_dir().join("orders-0")).unwrap();
    apache.restart().unwrap();
    produce_lines(&site, &bootstrap, "--topic orders", "new\n");
    kedge.restart();
    let is_saved = || files(of_kedge.log_dir(), ".truncated.log").iter().any(|path| fs::read(path).unwrap() == intact);
    wait_for("the saved records", is_saved);

    // Without these files, Apache Kafka has only the restored markers to go by.
    kedge.stop();
    for suffix in ["index", ".snapshot"] {
        files(payments.parent().unwrap(), suffix).iter().for_each(|path| fs::remove_file(path).unwrap());
    }
    let _replacement = of_kedge.clone().start().unwrap();
    all_in_sync(&bootstrap);
    assert_eq!(transactions("read"), "c1\nc2\n");
    produce_lines(&site, &bootstrap, "--topic single", "more\n");
    assert!(is_saved());
}
