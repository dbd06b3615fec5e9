//! The same comparison on KRaft with jmx_exporter 1.x and a real Prometheus, and a flood of client IDs.

use kedge_harness::prometheus::Prometheus;
use kedge_real_parts::TEST_CLUSTER_ID;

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
