//! Partitions move from one broker to another: how long it takes, how much goes over the network for it, and what
//! it does to a producer whose partitions stay.

use std::time::Duration;

use kedge_harness::{
    SOON,
    benchmark::{Figure, System, grouped},
    combined_configs,
    load::client_source,
    partitions::{Topics, poll, seconds},
    requests,
    topics::{delete_on_the_wire, wait_for_full_isr},
    wire,
};
use kedge_protocol::messages::ListPartitionReassignmentsRequest;
use kedge_real_parts::{JavaProgram, Properties, TestSite};

use super::{Case, Measure, Subject, Turn};
use crate::{
    machine::prepare_memory,
    tools::{RECORD_SIZE, fill, latencies_ms},
};

pub(crate) const CASE: Case =
    Case { name: "reassign", rounds: 3, systems: System::WITHOUT_APACHE_3, measure: Measure::Warm(begin) };

const PARTITIONS: i32 = 4;
const RECORDS: usize = 2_000_000;
/// Keeps the polling from loading the controller.
const POLL_PAUSE: Duration = Duration::from_millis(40);
/// The other producer's records per second, and for how long its usual latency is measured.
const RATE: usize = 250;
const STEADY_TIME: Duration = Duration::from_secs(4);

fn begin(subject: Subject) -> Turn {
    // The logs of a round must be gone before the next system's reassignment.
    let properties = Properties::new().with("min.insync.replicas", 2).with("log.segment.delete.delay.ms", 1_000);
    let configs = combined_configs(&subject.site, &properties);
    let nodes = subject.start(configs);
    let site = subject.site.clone();
    let kept = Topics::new(1, 3);
    kept.create(&nodes[0].bootstrap(), 3);
    wait_for_full_isr(&nodes[0].bootstrap(), &kept.names[0], SOON);
    let program = JavaProgram::compile(&site, &client_source("Latency.java")).unwrap();
    let records = subject.part_of(RECORDS);
    let mut turns = 0;
    let mut turn = move || {
        turns += 1;
        let bootstrap = nodes[0].bootstrap();
        let observer = Observer { site: &site, program: &program, bootstrap: &bootstrap, topic: &kept.names[0] };
        let (steady, ()) = observer.p99_during(|| std::thread::sleep(STEADY_TIME));
        let moved = Topics::named(&format!("moved-{turns}"), 1, PARTITIONS);
        moved.create_on(&bootstrap, |_| vec![1]);
        moved.wait_until_usable(&bootstrap);
        fill(&site, &bootstrap, &moved.names[0], records);
        // The topic has used up the memory that was prepared for this round, and is still being written to disk.
        prepare_memory();
        let (meanwhile, (seconds, sent)) = observer.p99_during(|| {
            let before = loopback_bytes();
            (seconds(|| reassign(&bootstrap, &moved.names[0], 2)), loopback_bytes() - before)
        });
        delete_on_the_wire(&bootstrap, &moved.names[0]);
        let megabytes = grouped(records / 1000);
        vec![
            Figure::less(format!("{megabytes} MB in four partitions reassigned to another broker, s"), seconds)
                .headline(format!("Reassignment of {megabytes} MB, seconds")),
            Figure::less("network bytes per byte reassigned", sent as f64 / (records * RECORD_SIZE) as f64),
            Figure::less(
                "p99 latency of another producer meanwhile, as a multiple of its usual p99",
                meanwhile / steady,
            ),
            Figure::less("the same, ms", meanwhile),
        ]
    };
    // The first figure is the duration. The latencies vary too much to show a trend.
    subject.warm_up(|| turn()[0].value);
    Box::new(turn)
}

/// A producer whose partitions are not reassigned.
struct Observer<'a> {
    site: &'a TestSite,
    program: &'a JavaProgram,
    bootstrap: &'a str,
    topic: &'a str,
}

impl Observer<'_> {
    /// Its p99 latency in milliseconds for as long as `work` takes, and the result of that.
    fn p99_during<T>(&self, work: impl FnOnce() -> T) -> (f64, T) {
        let stop_file = self.site.unique_directory("latency").unwrap().join("stop");
        let rate = RATE.to_string();
        let args = [self.bootstrap, self.topic, &rate, &rate, stop_file.to_str().unwrap()];
        let mut producer = self.program.spawn("latency", args).unwrap();
        producer.wait_for_log_line(&["warmed up"], SOON).unwrap();
        let result = work();
        std::fs::write(stop_file, "").unwrap();
        (latencies_ms(producer)[1], result)
    }
}

/// Sends the request of `kafka-reassign-partitions`, and waits until the controller lists no reassignment. The tool
/// itself would add the seconds that its JVM takes to start, twice.
fn reassign(bootstrap: &str, topic: &str, broker_id: i32) {
    let replicas = [broker_id];
    let request = requests::reassign(topic, (0..PARTITIONS).map(|partition| (partition, &replicas[..])));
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
