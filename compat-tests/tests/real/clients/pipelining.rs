//! Several Produce requests of one connection wait for replication at once.

use std::time::Duration;

use kedge_harness::{
    Kedge, SOON, bootstrap_of, combined_configs,
    recorder::now_ms,
    requests,
    topics::{create_on_brokers, wait_for_full_isr},
    wait_for, wire,
};
use kedge_net::{
    client::{NodeConnection, PipelinedConnection},
    connector,
};
use kedge_protocol::{
    batch::{BatchBuilder, BatchIter},
    messages::{
        ListOffsetsRequest, ProduceRequest, ProduceResponse,
        list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
    },
    wire::Records,
};
use kedge_real_parts::{KedgeProcess, Properties, TestSite, eventually};

const PRODUCE_VERSION: i16 = 9;
/// A replica ID for which ListOffsets returns the log end offset instead of the high watermark.
const DEBUGGING_REPLICA_ID: i32 = -2;
/// Topics of one partition.
const COUNTED: [&str; 3] = ["counted-a", "counted-b", "counted-c"];
const RECORDS: usize = 30_000;

#[test]
fn requests_are_appended_while_a_follower_is_paused_and_survive_a_failover() {
    let site = TestSite::new("pipelining").unwrap();
    let properties = Properties::new()
        .with("min.insync.replicas", 2)
        .with("broker.session.timeout.ms", 30_000)
        .with("kedge.fast.failover.enable", true);
    let mut nodes = Kedge::start_all(&site, combined_configs(&site, &properties));
    let leader = nodes[0].bootstrap();
    for topic in COUNTED.into_iter().chain(["numbers"]) {
        create_on_brokers(&leader, topic, &[1, 2, 3], &[]);
        wait_for_full_isr(&leader, topic, SOON);
    }
    each_partition_has_one_unanswered_batch(&leader, &mut nodes[2]);
    a_failover_keeps_every_record_once_and_in_order(&site, &mut nodes);
    a_late_retry_is_recognized_by_the_new_leader(&nodes[1..]);
}

/// One record of an idempotent producer, or of one without idempotence.
fn request(topic: &str, sequence: Option<i32>) -> ProduceRequest {
    let mut batch = sequence.map_or(BatchBuilder::new(0), |sequence| BatchBuilder::new(0).producer(7, 0, sequence));
    // The broker forgets a producer whose last record is a day old.
    batch.append(now_ms() as i64, None, Some(b"v"), &[]);
    requests::produce(topic, 0, &batch.build(), 60_000)
}

/// The error code and the offset.
fn outcome(mut response: ProduceResponse) -> (i16, i64) {
    let partition = response.responses.remove(0).partition_responses.remove(0);
    (partition.error_code, partition.base_offset)
}

fn each_partition_has_one_unanswered_batch(leader: &str, follower: &mut Kedge) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build().unwrap();
    let send = |requests: Vec<ProduceRequest>| {
        let opened = runtime.block_on(NodeConnection::connect(&connector::plain(), leader, "test", SOON)).unwrap();
        let mut connection = PipelinedConnection::new(opened, PRODUCE_VERSION);
        requests.iter().for_each(|request| connection.send(request).unwrap());
        runtime.block_on(std::future::poll_fn(|context| connection.poll_flush(context))).unwrap();
        connection
    };
    let response_within = |connection: &mut PipelinedConnection, limit| {
        runtime.block_on(async { tokio::time::timeout(limit, connection.response()).await })
    };
    let end_offsets = |replica_id| COUNTED.map(|topic| end_offset(leader, topic, replica_id));
    // Both followers have fetched when these are acknowledged.
    for topic in COUNTED {
        wait_for("a leader that answers", || end_offset(leader, topic, DEBUGGING_REPLICA_ID));
        assert_eq!(outcome(wire::call(leader, PRODUCE_VERSION, &request(topic, None), SOON).unwrap()), (0, 0));
    }

    follower.process.pause();
    let [a, b, c] = COUNTED;
    let mut idempotent = send((0..3).flat_map(|sequence| [a, b].map(|topic| request(topic, Some(sequence)))).collect());
    let mut plain = send((0..3).map(|_| request(c, None)).collect());
    let has_begun = || end_offsets(DEBUGGING_REPLICA_ID).iter().all(|end| end.as_ref().is_ok_and(|end| *end > 1));
    wait_for("a new record in each of the leader's logs", has_begun);
    assert!(response_within(&mut idempotent, Duration::from_millis(200)).is_err(), "nothing is answered");
    assert_eq!(end_offsets(DEBUGGING_REPLICA_ID), [Ok(2), Ok(2), Ok(2)], "the later requests are not appended");
    assert_eq!(end_offsets(-1), [Ok(1), Ok(1), Ok(1)], "nothing new is committed");

    follower.process.resume();
    for (connection, offsets) in [(&mut idempotent, &[1, 1, 2, 2, 3, 3][..]), (&mut plain, &[1, 2, 3])] {
        for offset in offsets {
            assert_eq!(outcome(response_within(connection, SOON).unwrap().unwrap()), (0, *offset));
        }
    }
}

/// The Java producer keeps sending to a new leader while it waits for the old one's response, and retries afterwards.
fn a_late_retry_is_recognized_by_the_new_leader(nodes: &[Kedge]) {
    let topic = COUNTED[0];
    let leads = |broker: &String| end_offset(broker, topic, -1).is_ok();
    let leader = wait_for("a new leader", || nodes.iter().map(Kedge::bootstrap).find(leads));
    for sequence in (3..20).chain([2]) {
        let response = wire::call(&leader, PRODUCE_VERSION, &request(topic, Some(sequence)), SOON).unwrap();
        assert_eq!(outcome(response), (0, i64::from(sequence) + 1));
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
    wait_for("committed records", has_begun);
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
    let response = wire::call(broker, 10, &requests::fetch("numbers", 0, 0, i32::MAX), SOON).unwrap();
    let data = response.responses.into_iter().flat_map(|topic| topic.partitions).next().unwrap();
    let Some(Records::Bytes(bytes)) = data.records else { return Vec::new() };
    let mut values = Vec::new();
    for batch in BatchIter::new(&bytes).map(Result::unwrap) {
        let records = batch.records().unwrap();
        values.extend(records.map(|record| String::from_utf8_lossy(record.unwrap().value.unwrap()).into_owned()));
    }
    values
}
