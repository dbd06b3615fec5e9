//! Apache Kafka with the real jmx_exporter and Jolokia, beside Kedge with the same `KAFKA_OPTS`, under the same load.

#[cfg(feature = "long")]
mod long;
mod node;

use std::{collections::BTreeSet, net::TcpStream};

use kedge_harness::{SOON, recorder::now_ms, requests, tools::run_tool, topics::wait_for_full_isr, wait_for, wire};
use kedge_protocol::{
    ErrorCode, Request,
    batch::BatchBuilder,
    messages::{FetchRequest, ProduceRequest},
};
use kedge_real_parts::{ClassPath, KafkaConfig, TestSite, ZooKeeperEnsemble, ZooKeeperVersion};
use serde_json::json;

use self::node::{Monitored, Page, Program};

const TOPIC: &str = "my.orders";
/// JMX has to quote it.
const CLIENT_ID: &str = "shop:1";
const REQUESTS: &str = "kafka.network:type=RequestMetrics,name=";
/// The labels whose values differ between any two nodes.
const LABELS_OF_A_NODE: [&str; 8] = [
    "request",
    "kind_of_request",
    "version",
    "error",
    "logdirectory",
    "clientsoftwarename",
    "clientsoftwareversion",
    "networkprocessor",
];

/// The series whose values follow from the load alone.
const DETERMINED: [&str; 12] = [
    "topic_bytesin",
    "topic_bytesout",
    "topic_bytesrejected",
    "topic_messagesin",
    "topic_totalproducerequests",
    "topic_fetchmessageconversions",
    "tenfold_end_offset",
    "text",
    "kafka_log_log_value",
    "kafka_server_replicamanager_value",
    "kafka_server_replicafetchermanager_value{clientid=Replica,name=MaxLag}",
    "kafka_network_requestmetrics_max{name=RequestBytes,request=Produce}",
];

fn call<R: Request>(connection: &mut TcpStream, version: i16, request: &R) -> R::Response {
    let response = wire::exchange_on(connection, &wire::encode(CLIENT_ID, version, request).unwrap()).unwrap();
    wire::decode::<R>(version, response).unwrap()
}

fn prepare(site: &TestSite, node: &Monitored, assignment: &str) {
    let quota = "--entity-type users --entity-default --entity-type clients --entity-default";
    run_tool(site, &node.bootstrap, &format!("configs --alter {quota} --add-config producer_byte_rate=100000000"));
    let topic = format!("--topic {TOPIC} --replica-assignment {assignment} --config max.message.bytes=1000");
    run_tool(site, &node.bootstrap, &format!("topics --create {topic}"));
    wait_for_full_isr(&node.bootstrap, TOPIC, SOON);
}

fn batch_of(value_bytes: usize) -> Vec<u8> {
    let mut batch = BatchBuilder::new(0);
    batch.append(now_ms() as i64, None, Some(&vec![0; value_bytes]), &[]);
    batch.build().into()
}

/// Fifty records, one that is too large, a fetch of an old consumer, two fetches that wait, and a failure with acks=0.
fn put_load(node: &Monitored, partition: i32) {
    wait_for("its leadership", || node.read("kafka.server:type=ReplicaManager,name=LeaderCount/Value") == 1.0);
    let mut connection = TcpStream::connect(&node.bootstrap).unwrap();
    connection.set_read_timeout(Some(SOON)).unwrap();
    connection.set_nodelay(true).unwrap();
    for (size, code) in [(100, ErrorCode::NONE); 50].into_iter().chain([(2000, ErrorCode::MESSAGE_TOO_LARGE)]) {
        let response = call(&mut connection, 9, &requests::produce(TOPIC, partition, &batch_of(size), 30_000));
        assert_eq!(response.responses[0].partition_responses[0].error_code, code.0);
    }
    call(&mut connection, 2, &requests::fetch(TOPIC, partition, 0, 1 << 20));
    let at_the_end = FetchRequest { max_wait_ms: 200, min_bytes: 1, ..requests::fetch(TOPIC, partition, 50, 1 << 20) };
    call(&mut connection, 11, &at_the_end);
    call(&mut connection, 11, &at_the_end);
    let lost = ProduceRequest { acks: 0, ..requests::produce(TOPIC, 9, &batch_of(100), 30_000) };
    // The node counts this request, and all earlier ones, before it closes the connection.
    wire::exchange_on(&mut connection, &wire::encode(CLIENT_ID, 9, &lost).unwrap()).unwrap_err();
}

fn without_labels_of_the_node(series: &str) -> String {
    let parts = series.split(['{', ',', '}']).map(|part| {
        part.split_once('=').filter(|(name, _)| LABELS_OF_A_NODE.contains(name)).map_or(part, |(name, _)| name)
    });
    parts.collect::<Vec<_>>().join(" ")
}

/// `only_in_kedge` names the MBeans that Apache Kafka has only in its other mode, or only after their first use.
fn compare_pages(apache: &Page, kedge: &Page, only_in_kedge: &[&str]) {
    let known: BTreeSet<String> = apache.keys().map(|series| without_labels_of_the_node(series)).collect();
    let is_own = |series: &str| ["kedge_", "process_threads"].iter().chain(only_in_kedge).any(|it| series.contains(it));
    let unknown: Vec<_> =
        kedge.keys().filter(|series| !is_own(series) && !known.contains(&without_labels_of_the_node(series))).collect();
    assert!(unknown.is_empty(), "Apache Kafka does not have {unknown:#?}");

    for start in DETERMINED {
        let of_kedge: Vec<_> = kedge.iter().filter(|(series, _)| series.starts_with(start)).collect();
        assert!(!of_kedge.is_empty(), "{start}");
        of_kedge.into_iter().for_each(|(series, value)| assert_eq!(Some(value), apache.get(series), "{series}"));
    }
    for (series, value) in apache {
        let is_of_load =
            series.split([',', '}']).any(|it| it.ends_with("request=Produce") || it.ends_with("request=FetchConsumer"));
        let is_left_out =
            ["TemporaryMemory", "MessageConversions", "messageconversions"].iter().any(|it| series.contains(it));
        if is_of_load && !is_left_out {
            let of_kedge = kedge.get(series).unwrap_or_else(|| panic!("Kedge lacks {series}"));
            assert!(!series.contains("_count{") || of_kedge == value, "{series}: {of_kedge}, not {value}");
        }
    }
    for page in [apache, kedge] {
        let median = |phase| page[&format!("request_{phase}_seconds{{kind_of_request=FetchConsumer,quantile=0.50}}")];
        // Timers can fire a little early, and Kafka's start during the local time.
        assert!(median("total") > 0.19 && median("remote") > 0.1 && median("remote") <= median("total"));
        assert!(page.contains_key("kafka_server_produce_byte_rate{client_id='shop:1',user=ANONYMOUS}"));
        assert_eq!(page["jmx_scrape_error{}"], 0.0);
    }
}

fn compare_jolokia(apache: &Monitored, kedge: &Monitored) {
    let under_replicated = "kafka.server:type=ReplicaManager,name=UnderReplicatedPartitions";
    for path in [
        format!("read/{under_replicated}/Value"),
        format!("read/{under_replicated}"),
        format!("read/{under_replicated}/Other"),
        format!("read/{under_replicated}x/Value"),
        format!("read/{REQUESTS}ErrorsPerSec,request=Produce,error=NONE/Count,RateUnit"),
        format!("read/{REQUESTS}ErrorsPerSec,request=Produce,*/Count?canonicalNaming=true"),
        "search/kafka.server:type=Produce,user=*,*".to_owned(),
    ] {
        let [of_apache, of_kedge] = [apache, kedge].map(|node| node.get(&path));
        ["status", "value", "error_type"]
            .into_iter()
            .for_each(|field| assert_eq!(of_apache[field], of_kedge[field], "{path}"));
    }
    let bulk = json!([
        { "type": "read", "mbean": format!("kafka.log:name=*,partition=*,topic={TOPIC},type=Log"), "attribute": "Value" },
        { "type": "read", "mbean": under_replicated, "attribute": ["Value"] },
        { "type": "read", "mbean": "absent:*", "attribute": "Value" },
    ]);
    let [of_apache, of_kedge] = [apache, kedge].map(|node| node.post(&bulk));
    for index in 0..3 {
        ["status", "value", "request"]
            .into_iter()
            .for_each(|field| assert_eq!(of_apache[index][field], of_kedge[index][field]));
    }
    let meters = |node: &Monitored| node.get("read/kafka.*:*/EventType,RateUnit")["value"].as_object().unwrap().clone();
    let of_apache = meters(apache);
    for (mbean, units) in meters(kedge) {
        assert!(of_apache.get(&mbean).is_none_or(|expected| *expected == units), "{mbean}: {units}");
    }
}

#[test]
fn a_kedge_broker_reports_what_its_apache_neighbour_reports() {
    let site = TestSite::new("agents").unwrap();
    let mut zookeeper = ZooKeeperEnsemble::start(&site, 1, ZooKeeperVersion::V3_9_5).unwrap();
    let [apache, mut kedge] = [(1, Program::Apache), (2, Program::Kedge)].map(|(broker_id, program)| {
        let config = KafkaConfig::zookeeper_broker(&site, broker_id, &zookeeper.connect_string("/agents")).unwrap();
        Monitored::start(&site, program, config, ClassPath::JmxExporter0_20_0)
    });
    prepare(&site, &apache, "1:2,2:1");
    run_tool(&site, &kedge.bootstrap, "configs --alter --broker-logger 2 --add-config kafka.request.logger=DEBUG");
    put_load(&apache, 0);
    put_load(&kedge, 1);
    compare_pages(&apache.scrape(), &kedge.scrape(), &["EventQueueProcessingTimeMs", "replication_byte_rate"]);
    compare_jolokia(&apache, &kedge);
    let logged =
        [r#""clientId":"shop:1","requestApiKeyName":"PRODUCE""#, r#""recordsSizeInBytes":2070"#, r#""errorCode":10"#];
    kedge.process.wait_for_log_line(&logged, SOON).unwrap();

    zookeeper.kill_server(0);
    for attribute in [
        "kafka.server:type=SessionExpireListener,name=ZooKeeperDisconnectsPerSec/Count",
        "kafka.server:type=ZooKeeperClientMetrics,name=ZooKeeperRequestLatencyMs/Max",
        "kafka.server:type=BrokerTopicMetrics,name=BytesInPerSec/OneMinuteRate",
        "kafka.server:type=ReplicaFetcherManager,name=MinFetchRate,clientId=Replica/Value",
        "kafka.server:type=DelayedOperationPurgatory,name=PurgatorySize,delayedOperation=Fetch/Value",
        &format!("{REQUESTS}TotalTimeMs,request=FetchFollower/Count"),
    ] {
        [&apache, &kedge].into_iter().for_each(|node| wait_for(attribute, || node.read(attribute) > 0.0));
    }
}
