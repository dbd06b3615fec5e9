//! The same comparison on KRaft with jmx_exporter 1.x and a real Prometheus, a flood of client IDs, and two common alerts.

use std::time::Duration;

use kedge_harness::prometheus::Prometheus;
use kedge_real_parts::{KedgeProcess, TEST_CLUSTER_ID};

use super::*;

fn start_combined(site: &TestSite, program: Program) -> Monitored {
    let config = KafkaConfig::kraft_combined(site, 1).unwrap().format_storage(TEST_CLUSTER_ID).unwrap();
    let node = Monitored::start(site, program, config, ClassPath::JmxExporter1_0_1);
    prepare(site, &node, "1");
    put_load(&node, 0);
    node
}

#[test]
fn prometheus_gets_the_same_from_a_kraft_node_of_either_kind() {
    let site = TestSite::new("agents").unwrap();
    let [apache, kedge] = [Program::Apache, Program::Kedge].map(|program| start_combined(&site, program));
    let only_in_kedge = ["LeaderElectionRateAndTimeMs", "EventQueueSize", "replication_byte_rate"];
    compare_pages(&apache.scrape(), &kedge.scrape(), &only_in_kedge);
    compare_jolokia(&apache, &kedge);

    let prometheus = Prometheus::start(&site, &[&apache.exporter, &kedge.exporter], &[]);
    for query in [
        "topic_messagesin_total == 50",
        "count by (instance) (same_labels) == 2",
        r#"request_total_seconds{kind_of_request="FetchConsumer",quantile="0.99"} > 0.19"#,
        r#"kafka_controller_kafkacontroller_value{name="MetadataErrorCount"} == 0"#,
        r#"kafka_controller_kafkacontroller_value{name="LastAppliedRecordLagMs"} >= 0 < 5000"#,
        r#"kafka_controller_controllereventmanager_count{name="EventQueueTimeMs"} > 0"#,
        r#"kafka_server_kafkarequesthandlerpool_meanrate > 0.1"#,
        "kafka_server_broker_metadata_metrics_last_applied_record_lag_ms >= 0 < 5000",
        "kafka_server_raft_metrics_append_records_rate > 0.2 < 5",
        "kafka_server_raft_metrics_commit_latency_avg >= 0",
    ] {
        wait_for(query, || match prometheus.query(query)? {
            series if series.len() == 2 => Ok(()),
            series => Err(format!("{series:?}")),
        });
    }
}

#[test]
fn the_number_of_series_does_not_grow_with_the_client_ids() {
    let site = TestSite::new("agents").unwrap();
    let kedge = start_combined(&site, Program::Kedge);
    let mut connection = TcpStream::connect(&kedge.bootstrap).unwrap();
    connection.set_nodelay(true).unwrap();
    for number in 0..10_000 {
        let request = wire::encode(&format!("\"}}\n{number}\\"), 9, &requests::produce(TOPIC, 1, &[], 1000)).unwrap();
        wire::exchange_on(&mut connection, &request).unwrap();
    }
    let prometheus = Prometheus::start(&site, &[&kedge.exporter], &[]);
    for query in ["count(kafka_server_produce_byte_rate) == 1000", "kedge_metrics_dropped_measurements_total == 9001"] {
        wait_for(query, || prometheus.query(query).is_ok_and(|series| series.len() == 1));
    }
}

fn start_on_zookeeper(site: &TestSite, connect: &str, broker_id: i32) -> Monitored {
    let config = KafkaConfig::zookeeper_broker(site, broker_id, connect).unwrap();
    let config = config.with("zookeeper.session.timeout.ms", "4000");
    Monitored::start(site, Program::Kedge, config, ClassPath::JmxExporter1_0_1)
}

#[test]
fn a_session_that_expires_during_a_pause_is_counted() {
    let site = TestSite::new("agents").unwrap();
    let zookeeper = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::V3_9_5).unwrap();
    let mut kedge = start_on_zookeeper(&site, &zookeeper.connect_string("/agents"), 1);
    let expirations = "kafka.server:type=SessionExpireListener,name=ZooKeeperExpiresPerSec/Count";
    assert_eq!(kedge.read(expirations), 0.0);
    kedge.process.pause();
    std::thread::sleep(Duration::from_secs(10));
    kedge.process.resume();
    wait_for("the sessions of the broker and of its controller", || kedge.read(expirations) >= 2.0);
}

#[test]
fn brokers_with_a_prepared_quorum_report_one_active_controller() {
    let site = TestSite::new("agents").unwrap();
    let zookeeper = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::V3_9_5).unwrap();
    let connect = zookeeper.connect_string("/agents");
    let brokers = [1, 2].map(|broker_id| start_on_zookeeper(&site, &connect, broker_id));
    let cluster_id = brokers[0].get("read/kafka.server:type=KafkaServer,name=ClusterId/Value");
    let migrate = |arguments: String| {
        let line = format!("migrate {arguments} --execute --cluster={}", cluster_id["value"].as_str().unwrap());
        KedgeProcess::run(&site, line.split(' '), SOON).unwrap().success().unwrap();
    };
    let attribute = "kafka.controller:type=KafkaController,name=ActiveControllerCount/Value";
    let counts = || brokers.each_ref().map(|broker| broker.read(attribute));
    let port = site.next_port();

    migrate(format!("prepare --zookeeper {connect} --on-brokers 2:{port}"));
    assert_eq!(counts(), [1.0, 0.0]);
    migrate(format!("start --bootstrap-controller 127.0.0.1:{port} --wait"));
    let [broker, voter] = counts();
    assert!(broker.is_nan(), "as in Kafka, a KRaft broker has no such MBean");
    assert_eq!(voter, 1.0);
}
