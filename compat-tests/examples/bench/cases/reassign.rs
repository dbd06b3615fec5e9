//! Partitions move from one broker to another, by Kafka's own tool: how long it takes, how much goes over the network for it, and what
//! it does to a producer whose partitions stay.

use std::time::{Duration, Instant};

use kedge_compat_tests::benchmark::{Figure, grouped};
use kedge_protocol::messages::{
    CreateTopicsRequest,
    create_topics_request::{CreatableReplicaAssignment, CreatableTopic},
};
use kedge_real_parts::{JavaTool, Properties, TestSite, eventually};
use serde_json::json;

use super::{Case, Measure, Subject, Turn};
use crate::{
    common::{SOON, combined_configs, topics::wait_for_full_isr, wire},
    partitions::Topics,
    tools::{RECORD_SIZE, latencies_ms, latency_program, produce},
};

pub(crate) const CASE: Case = Case { name: "reassign", rounds: 2, measure: Measure::Warm(begin) };

const CREATE_TOPICS_VERSION: i16 = 7;
const PARTITIONS: i32 = 4;
const RECORDS: usize = 400_000;
/// A move may take that long.
const DEADLINE: Duration = Duration::from_secs(180);
/// The producer that is looked at: records a second, and how many of them count.
const RATE: usize = 250;
const LATENCIES: usize = 1_500;

fn begin(subject: Subject) -> Turn {
    let configs = combined_configs(&subject.site, &Properties::new().with("min.insync.replicas", 2));
    let nodes = subject.system.start(&subject.site, configs);
    let site = subject.site.clone();
    let kept = Topics::new(1, 3);
    kept.create(&nodes[0].bootstrap(), 3);
    wait_for_full_isr(&nodes[0].bootstrap(), &kept.names[0], SOON);
    let program = latency_program(&site);
    let mut turns = 0;
    Box::new(move || {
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
        let producer = measured(LATENCIES);
        let (began, sent) = (Instant::now(), loopback_bytes());
        reassign(&site, &bootstrap, &topic, 2);
        let (seconds, sent) = (began.elapsed().as_secs_f64(), loopback_bytes() - sent);
        let meanwhile = latencies_ms(producer)[1];
        vec![
            Figure::less(
                format!("{} MB in four partitions reassigned to another broker, s", grouped(records / 1000)),
                seconds,
            ),
            Figure::less("network bytes per byte reassigned", sent as f64 / (records * RECORD_SIZE) as f64),
            Figure::less(
                "p99 latency of another producer meanwhile, as a multiple of its usual p99",
                meanwhile / steady,
            ),
        ]
    })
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

/// `kafka-reassign-partitions`, until it says that all is done.
fn reassign(site: &TestSite, bootstrap: &str, topic: &str, broker_id: i32) {
    let partitions =
        (0..PARTITIONS).map(|partition| json!({"topic": topic, "partition": partition, "replicas": [broker_id]}));
    let plan = json!({"version": 1, "partitions": partitions.collect::<Vec<_>>()});
    let file = site.directory().join(format!("{topic}.json"));
    std::fs::write(&file, plan.to_string()).unwrap();
    let run = |action: &str| {
        let file = file.display().to_string();
        let tool = JavaTool::new(site, "org.apache.kafka.tools.reassign.ReassignPartitionsCommand");
        let args = ["--bootstrap-server", bootstrap, "--reassignment-json-file", &file, action];
        tool.args(args).run().unwrap().success().unwrap()
    };
    run("--execute");
    eventually(DEADLINE, "the end of the move", || {
        let said = run("--verify");
        let done = said.lines().filter(|line| line.ends_with(" is completed.")).count();
        if done == PARTITIONS as usize { Ok(()) } else { Err(said) }
    })
    .unwrap();
}

/// What has arrived on the loopback interface.
fn loopback_bytes() -> u64 {
    let interfaces = std::fs::read_to_string("/proc/net/dev").unwrap();
    let line = interfaces.lines().find_map(|line| line.trim_start().strip_prefix("lo:")).expect("a loopback interface");
    line.split_whitespace().next().expect("bytes received").parse().expect("a number")
}
