//! Several Produce requests of one connection wait for replication at once.

use std::time::Duration;

use kedge_net::{
    client::{NodeConnection, PipelinedConnection},
    connector,
};
use kedge_protocol::{
    batch::{BatchBuilder, BatchIter},
    messages::{
        FetchRequest, ListOffsetsRequest, ProduceRequest,
        fetch_request::{FetchPartition, FetchTopic},
        list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
        produce_request::{PartitionProduceData, TopicProduceData},
    },
    wire::Records,
};
use kedge_real_parts::{KedgeProcess, Properties, TestSite, eventually};

use crate::common::{
    Kedge, SOON, bootstrap_of,
    cluster::started,
    combined_configs,
    topics::{create_on_brokers, wait_for_full_isr},
    wire,
};

const PRODUCE_VERSION: i16 = 9;
/// A replica ID for which ListOffsets returns the log end offset instead of the high watermark.
const DEBUGGING_REPLICA_ID: i32 = -2;
const RECORDS: usize = 30_000;

#[test]
fn requests_are_appended_while_a_follower_is_paused_and_survive_a_failover() {
    let site = TestSite::new("pipelining").unwrap();
    let properties = Properties::new()
        .with("min.insync.replicas", 2)
        .with("broker.session.timeout.ms", 30_000)
        .with("kedge.fast.failover.enable", true);
    let configs = combined_configs(&site, &properties);
    let mut nodes = started(configs.into_iter().map(|config| Kedge::spawn(&site, config)).collect());
    let leader = nodes[0].bootstrap();
    for topic in ["counted", "numbers"] {
        create_on_brokers(&leader, topic, &[1, 2, 3], &[]);
        wait_for_full_isr(&leader, topic, SOON);
    }
    five_requests_are_in_the_log_before_the_first_answer(&leader, &mut nodes[2]);
    a_failover_keeps_every_record_once_and_in_order(&site, &mut nodes);
}

fn five_requests_are_in_the_log_before_the_first_answer(leader: &str, follower: &mut Kedge) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let opened = runtime.block_on(NodeConnection::connect(&connector::plain(), leader, "test", SOON)).unwrap();
    let mut connection = PipelinedConnection::new(opened, PRODUCE_VERSION);
    eventually(SOON, "a leader that answers", || end_offset(leader, "counted", DEBUGGING_REPLICA_ID)).unwrap();
    follower.process.pause();
    for sequence in 0..5 {
        let mut batch = BatchBuilder::new(0).producer(7, 0, sequence);
        batch.append(0, None, Some(b"v"), &[]);
        let data = PartitionProduceData { index: 0, records: Some(Records::Bytes(batch.build())) };
        let topic = TopicProduceData { name: "counted".to_owned(), partition_data: vec![data] };
        let request = ProduceRequest { acks: -1, timeout_ms: 60_000, topic_data: vec![topic], ..Default::default() };
        connection.send(&request).unwrap();
    }
    runtime.block_on(std::future::poll_fn(|context| connection.poll_flush(context))).unwrap();
    let has_five = || end_offset(leader, "counted", DEBUGGING_REPLICA_ID).ok().filter(|offset| *offset == 5);
    eventually(SOON, "five records in the leader's log", has_five).unwrap();
    assert_eq!(end_offset(leader, "counted", -1), Ok(0), "nothing is committed");
    let mut response_within =
        |limit| runtime.block_on(async { tokio::time::timeout(limit, connection.response()).await });
    assert!(response_within(Duration::from_millis(100)).is_err(), "nothing is answered");

    follower.process.resume();
    for offset in 0..5 {
        let partition = response_within(SOON).unwrap().unwrap().responses.remove(0).partition_responses.remove(0);
        assert_eq!((partition.error_code, partition.base_offset), (0, offset));
    }
}

fn a_failover_keeps_every_record_once_and_in_order(site: &TestSite, nodes: &mut [Kedge]) {
    let line = format!(
        "producer-perf-test --topic numbers --num-records {RECORDS} --payload-monotonic --throughput 6000 \
         --print-metrics --producer-props bootstrap.servers={} batch.size=200",
        bootstrap_of(nodes)
    );
    let mut producer = KedgeProcess::start(site, "producer", line.split(' '), site.directory()).unwrap();
    let has_begun = || end_offset(&nodes[0].bootstrap(), "numbers", -1).ok().filter(|offset| *offset > 1_000);
    eventually(SOON, "committed records", has_begun).unwrap();
    nodes[0].kill();
    assert!(producer.wait_for_exit(SOON).unwrap().success());
    assert!(!producer.log_lines(&["WARN Retrying a batch"]).unwrap().is_empty(), "the producer met the failover");

    let values = eventually(SOON, "the new leader's records", || {
        nodes[1..].iter().map(|node| read_all(&node.bootstrap())).find(|values| !values.is_empty())
    });
    assert!(values.unwrap() == (0..RECORDS).map(|number| number.to_string()).collect::<Vec<_>>());
}

fn end_offset(broker: &str, topic: &str, replica_id: i32) -> Result<i64, String> {
    let partition = ListOffsetsPartition { partition_index: 0, timestamp: -1, ..Default::default() };
    let topics = vec![ListOffsetsTopic { name: topic.to_owned(), partitions: vec![partition] }];
    let request = ListOffsetsRequest { replica_id, topics, ..Default::default() };
    let partition = wire::call(broker, 5, &request, SOON)?.topics.remove(0).partitions.remove(0);
    if partition.error_code == 0 { Ok(partition.offset) } else { Err(format!("{partition:?}")) }
}

/// The values in `numbers`; none unless the broker leads it.
fn read_all(broker: &str) -> Vec<String> {
    let partition = FetchPartition { partition_max_bytes: i32::MAX, ..Default::default() };
    let topic = FetchTopic { topic: "numbers".to_owned(), partitions: vec![partition], ..Default::default() };
    let response = wire::call(broker, 10, &FetchRequest { topics: vec![topic], ..Default::default() }, SOON).unwrap();
    let data = response.responses.into_iter().flat_map(|topic| topic.partitions).next().unwrap();
    let Some(Records::Bytes(bytes)) = data.records else { return Vec::new() };
    let mut values = Vec::new();
    for batch in BatchIter::new(&bytes).map(Result::unwrap) {
        let records = batch.records().unwrap();
        values.extend(records.map(|record| String::from_utf8_lossy(record.unwrap().value.unwrap()).into_owned()));
    }
    values
}
