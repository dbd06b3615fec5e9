//! Partitions move from one broker to another: how long it takes, how much goes over the network for it, and what
//! it does to a producer whose partitions stay.

use std::time::{Duration, Instant};

use kedge_compat_tests::benchmark::{Figure, System, grouped};
use kedge_harness::{
    SOON, combined_configs,
    load::client_source,
    partitions::{Topics, poll},
    topics::wait_for_full_isr,
    wire,
};
use kedge_protocol::messages::{
    AlterPartitionReassignmentsRequest, CreateTopicsRequest, ListPartitionReassignmentsRequest,
    alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic},
    create_topics_request::{CreatableReplicaAssignment, CreatableTopic},
};
use kedge_real_parts::{JavaProgram, Properties};

use super::{Case, Measure, Subject, Turn};
use crate::tools::{RECORD_SIZE, latencies_ms, produce};

pub(crate) const CASE: Case = Case { name: "reassign", rounds: 3, systems: System::ALL, measure: Measure::Warm(begin) };

const CREATE_TOPICS_VERSION: i16 = 7;
const PARTITIONS: i32 = 4;
const RECORDS: usize = 400_000;
/// Keeps the polling from loading the controller.
const POLL_PAUSE: Duration = Duration::from_millis(40);
/// The producer that is looked at: records a second, and how many of them count.
const RATE: usize = 250;
const LATENCIES: usize = 1_500;

fn begin(subject: Subject) -> Turn {
    let configs = combined_configs(&subject.site, &Properties::new().with("min.insync.replicas", 2));
    let nodes = subject.start(configs);
    let site = subject.site.clone();
    let kept = Topics::new(1, 3);
    kept.create(&nodes[0].bootstrap(), 3);
    wait_for_full_isr(&nodes[0].bootstrap(), &kept.names[0], SOON);
    let program = JavaProgram::compile(&site, &client_source("Latency.java")).unwrap();
    let mut turns = 0;
    let mut turn = move || {
        turns += 1;
        let (bootstrap, topic) = (nodes[0].bootstrap(), format!("moved-{turns}"));
        create_on(&bootstrap, &topic, 1);
        let records = subject.part_of(RECORDS);
        produce(&site, &bootstrap, &topic, records, 16 << 10, &[]);
        let measured = |records: usize| {
            let args = [&bootstrap, &kept.names[0], &RATE.to_string(), &RATE.to_string(), &records.to_string()];
            program.spawn("latency", args).unwrap()
        };
        let steady = latencies_ms(measured(LATENCIES))[1];
        let mut producer = measured(LATENCIES);
        producer.wait_for_log_line(&["warmed up"], SOON).unwrap();
        let (began, sent) = (Instant::now(), loopback_bytes());
        reassign(&bootstrap, &topic, 2);
        let (seconds, sent) = (began.elapsed().as_secs_f64(), loopback_bytes() - sent);
        let meanwhile = latencies_ms(producer)[1];
        let megabytes = grouped(records / 1000);
        vec![
            Figure::less(format!("{megabytes} MB in four partitions reassigned to another broker, s"), seconds)
                .headline(format!("Reassignment of {megabytes} MB, seconds")),
            Figure::less("network bytes per byte reassigned", sent as f64 / (records * RECORD_SIZE) as f64),
            Figure::less(
                "p99 latency of another producer meanwhile, as a multiple of its usual p99",
                meanwhile / steady,
            ),
        ]
    };
    turn();
    Box::new(turn)
}

/// A topic whose partitions have one replica each, on that broker.
fn create_on(bootstrap: &str, topic: &str, broker_id: i32) {
    let assignment = |partition_index| CreatableReplicaAssignment { partition_index, broker_ids: vec![broker_id] };
    let topic = CreatableTopic {
        name: topic.to_owned(),
        num_partitions: -1,
        replication_factor: -1,
        assignments: (0..PARTITIONS).map(assignment).collect(),
        configs: Vec::new(),
    };
    let request = CreateTopicsRequest {
        topics: vec![topic],
        timeout_ms: SOON.as_millis() as i32,
        ..CreateTopicsRequest::default()
    };
    let answer = wire::call(bootstrap, CREATE_TOPICS_VERSION, &request, SOON).unwrap();
    assert!(answer.topics.iter().all(|topic| topic.error_code == 0), "{answer:?}");
}

/// Sends the request of `kafka-reassign-partitions`, and waits until the controller lists no reassignment. The tool
/// itself would add the seconds that its JVM takes to start, twice.
fn reassign(bootstrap: &str, topic: &str, broker_id: i32) {
    let partition = |partition_index| ReassignablePartition { partition_index, replicas: Some(vec![broker_id]) };
    let topic = ReassignableTopic { name: topic.to_owned(), partitions: (0..PARTITIONS).map(partition).collect() };
    let request = AlterPartitionReassignmentsRequest { topics: vec![topic], ..Default::default() };
    let answer = wire::call(bootstrap, 0, &request, SOON).unwrap();
    let mut partitions = answer.responses.iter().flat_map(|topic| &topic.partitions);
    assert!(answer.error_code == 0 && partitions.all(|partition| partition.error_code == 0), "{answer:?}");
    poll("the end of the reassignment", || {
        let listed = wire::call(bootstrap, 0, &ListPartitionReassignmentsRequest::default(), SOON)?;
        std::thread::sleep(POLL_PAUSE);
        if listed.error_code == 0 && listed.topics.is_empty() { Ok(()) } else { Err(format!("{listed:?}")) }
    });
}

/// What has arrived on the loopback interface.
fn loopback_bytes() -> u64 {
    let interfaces = std::fs::read_to_string("/proc/net/dev").unwrap();
    let line = interfaces.lines().find_map(|line| line.trim_start().strip_prefix("lo:")).expect("a loopback interface");
    line.split_whitespace().next().expect("bytes received").parse().expect("a number")
}
