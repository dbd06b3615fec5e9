//! Apache Kafka 3.9 brokers as observers of a Kedge quorum. This shows that the metadata log, the controller's requests and their epochs
//! are compatible with Kafka's.

use kedge_harness::{
    Kedge, SOON,
    cluster::{broker_properties, controller_properties, with_all},
    load::Load,
    topics::{create_topic, list_topics, wait_for_full_isr, wait_for_partitions, wait_for_preferred_leaders},
    wait_for,
};
use kedge_real_parts::{JavaTool, KafkaConfig, TEST_CLUSTER_ID, TestSite};

const APACHE: i32 = 1;
const KEDGE: i32 = 2;

/// The two brokers hold every partition between them: each leads, follows the other, and has alone what was acknowledged by both.
#[test]
fn an_apache_39_broker_shares_partitions_with_a_kedge_broker_on_a_kedge_quorum() {
    let site = TestSite::new("observer").unwrap().at_levels_of_kafka_3();
    let controllers = KafkaConfig::kraft_controllers(&site, &[3001, 3002, 3003]).unwrap();
    let voters = controllers[0].voters().to_owned();
    let mut quorum = Kedge::start_all(&site, controllers.into_iter().map(|it| with_all(it, &controller_properties())));
    let config =
        |broker_id| with_all(KafkaConfig::kraft_broker(&site, broker_id, &voters).unwrap(), &broker_properties(2));
    let mut apache = config(APACHE).format_storage(TEST_CLUSTER_ID).unwrap().start_without_waiting().unwrap();
    let mut kedge = Kedge::start(&site, config(KEDGE).without("controlled.shutdown.enable"));
    apache.wait_until_started().unwrap();
    let bootstrap = format!("{},{}", apache.bootstrap(), kedge.bootstrap());
    create_topic(&site, &bootstrap, "load", 4, 2);
    wait_for_partitions(&bootstrap, "load", "both in the ISR", SOON, |line| line.isr.len() == 2);
    let mut load = Load::start(&site, &bootstrap, "load", 1, 100);
    load.wait_for_more(300, SOON);

    let killed = leader(&site, &bootstrap);
    quorum.iter_mut().find(|node| node.config.name().ends_with(&killed.to_string())).unwrap().kill();
    wait_for("another active controller", || Some(leader(&site, &bootstrap)).filter(|id| *id != killed));
    load.wait_for_more(300, SOON);
    create_topic(&site, &bootstrap, "after-the-change", 3, 2);
    quorum.iter_mut().find(|node| node.config.name().ends_with(&killed.to_string())).unwrap().restart();

    apache.kill();
    wait_for_partitions(&kedge.bootstrap(), "load", "Kedge leads alone", SOON, |line| line.isr == [KEDGE]);
    load.wait_for_more(300, SOON);
    apache.restart().unwrap();
    for topic in ["load", "after-the-change"] {
        wait_for_full_isr(&bootstrap, topic, SOON);
        wait_for_preferred_leaders(&bootstrap, topic, SOON);
    }
    load.wait_for_more(300, SOON);

    // The Apache Kafka broker alone has every record, of the partitions that it followed as well as of those that it led.
    load.stop_producers(SOON);
    kedge.stop();
    wait_for_partitions(&apache.bootstrap(), "load", "Apache leads alone", SOON, |line| line.leader == Some(APACHE));
    let verdict = load.stop_and_judge(SOON);
    assert_eq!(verdict.faults, []);
    assert!(verdict.acknowledged >= 1_200, "{verdict:?}");
    apache.stop().unwrap();
}

#[test]
fn a_fresh_apache_39_broker_starts_from_a_kedge_snapshot() {
    let site = TestSite::new("observer_snapshot").unwrap().at_levels_of_kafka_3();
    let controller = KafkaConfig::kraft_controllers(&site, &[3001]).unwrap().remove(0);
    let controller = controller.with("metadata.log.max.record.bytes.between.snapshots", 2_000);
    let voters = controller.voters().to_owned();
    let metadata_dir = controller.log_dir().join("__cluster_metadata-0");
    let _controller = Kedge::start(&site, controller);
    let first = KafkaConfig::kraft_broker(&site, 1, &voters).unwrap();
    let first = first.format_storage(TEST_CLUSTER_ID).unwrap().start().unwrap();
    for topic in ["before-1", "before-2", "before-3"] {
        create_topic(&site, &first.bootstrap(), topic, 20, 1);
    }
    wait_for("a snapshot of the metadata log", || {
        let files = std::fs::read_dir(&metadata_dir).ok()?.filter_map(Result::ok);
        files.map(|file| file.file_name()).find(|name| name.to_string_lossy().ends_with(".checkpoint"))
    });

    let second = KafkaConfig::kraft_broker(&site, 2, &voters).unwrap();
    let fetched = second.log_dir().join("__cluster_metadata-0");
    let mut second = second.format_storage(TEST_CLUSTER_ID).unwrap().start().unwrap();
    let has_snapshot = std::fs::read_dir(fetched).unwrap().filter_map(Result::ok).any(|file| {
        let name = file.file_name().to_string_lossy().into_owned();
        name.ends_with(".checkpoint") && !name.starts_with("00000000000000000000-")
    });
    assert!(has_snapshot, "the second broker read the log from its beginning");
    let listed = list_topics(&site, &second.bootstrap());
    assert_eq!(listed.iter().filter(|line| line.starts_with("before-")).count(), 3);
    create_topic(&site, &second.bootstrap(), "after", 2, 2);
    let records = "one\ntwo\n".to_owned();
    let producer = JavaTool::console_producer(&site, &second.bootstrap(), "after");
    producer.args(["--producer-property", "acks=all"]).input(records).run().unwrap().success().unwrap();
    let consumer = JavaTool::console_consumer(&site, &second.bootstrap(), "after").args(["--max-messages", "2"]);
    assert_eq!(consumer.run().unwrap().success().unwrap().lines().count(), 2);
    second.stop().unwrap();
}

/// Who leads the quorum, as Apache's tool sees it.
fn leader(site: &TestSite, bootstrap: &str) -> i32 {
    wait_for("the quorum has a leader", || {
        let status = JavaTool::metadata_quorum(site, bootstrap).args(["describe", "--status"]).run().ok()?;
        let status = status.success().ok()?;
        let line = status.lines().find(|line| line.starts_with("LeaderId:"))?.to_owned();
        line.split_whitespace().nth(1)?.parse().ok().filter(|id: &i32| *id >= 0)
    })
}
