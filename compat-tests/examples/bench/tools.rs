//! Kafka's own load tools.

use std::{path::Path, time::Duration};

use kedge_harness::SOON;
use kedge_real_parts::{JavaProgram, JavaTool, ManagedProcess, TestSite};

const DEADLINE: Duration = Duration::from_secs(180);
/// Bytes of a record's value.
pub(crate) const RECORD_SIZE: usize = 1024;

/// `kafka-producer-perf-test`: records of [`RECORD_SIZE`] bytes in batches of at most `batch_size` bytes, as fast as they go.
pub(crate) fn produce(site: &TestSite, bootstrap: &str, topic: &str, records: usize, batch_size: usize, more: &[&str]) {
    produce_sized(site, bootstrap, topic, (records, RECORD_SIZE), batch_size, more);
}

/// The same with so many records of so many bytes.
pub(crate) fn produce_sized(
    site: &TestSite,
    bootstrap: &str,
    topic: &str,
    (records, size): (usize, usize),
    batch_size: usize,
    more: &[&str],
) {
    let (records, size) = (records.to_string(), size.to_string());
    let (server, batch_size) = (format!("bootstrap.servers={bootstrap}"), format!("batch.size={batch_size}"));
    run(
        site,
        "org.apache.kafka.tools.ProducerPerformance",
        &[
            "--topic",
            topic,
            "--num-records",
            &records,
            "--record-size",
            &size,
            "--throughput",
            "-1",
            "--producer-props",
        ],
        &[&[&server, &batch_size, "acks=1", "linger.ms=5"], more].concat(),
    );
}

/// `kafka-consumer-perf-test`: that many records from the beginning.
pub(crate) fn consume(site: &TestSite, bootstrap: &str, topic: &str, records: usize, more: &[&str]) {
    run(
        site,
        "org.apache.kafka.tools.ConsumerPerformance",
        &["--bootstrap-server", bootstrap, "--topic", topic, "--messages", &records.to_string()],
        more,
    );
}

/// `clients/Latency.java`.
pub(crate) fn latency_program(site: &TestSite) -> JavaProgram {
    let source = Path::new(env!("CARGO_MANIFEST_DIR")).join("clients/Latency.java");
    JavaProgram::compile(site, &source).unwrap()
}

/// What it says in the end: p50, p99 and the slowest, in milliseconds.
pub(crate) fn latencies_ms(mut client: ManagedProcess) -> Vec<f64> {
    let line = client.wait_for_log_line(&["latency "], SOON).unwrap();
    line.split(' ').filter_map(|word| word.parse::<f64>().ok()).map(|us| us / 1000.0).collect()
}

fn run(site: &TestSite, main_class: &str, args: &[&str], more: &[&str]) {
    let tool = JavaTool::new(site, main_class).args(args.iter().chain(more).copied()).deadline(DEADLINE);
    tool.run().unwrap().success().unwrap();
}
