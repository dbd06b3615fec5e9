//! Kafka's own load tools.

use std::time::Duration;

use kedge_harness::SOON;
use kedge_real_parts::{JavaTool, ManagedProcess, TestSite};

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
    let tool = JavaTool::producer_performance(site, bootstrap, topic, records, size);
    run(tool.args([&format!("batch.size={batch_size}"), "acks=1", "linger.ms=5"]), more);
}

/// As [`produce`] with batches of 16 KiB, to prepare a topic. All records are equal, because random ones take the tool most of its time.
pub(crate) fn fill(site: &TestSite, bootstrap: &str, topic: &str, records: usize) {
    let payload = site.directory().join("payload");
    std::fs::write(&payload, [b'A'; RECORD_SIZE]).unwrap();
    let tool = JavaTool::new(site, "org.apache.kafka.tools.ProducerPerformance")
        .args(["--topic", topic, "--num-records", &records.to_string(), "--throughput", "-1"])
        .args(["--payload-file", &payload.to_string_lossy()]);
    run(tool, &["--producer-props", &format!("bootstrap.servers={bootstrap}"), "acks=1", "linger.ms=5"]);
}

/// As [`produce`], with acks=all.
pub(crate) fn produce_replicated(site: &TestSite, bootstrap: &str, topic: &str, records: usize, batch_size: usize) {
    let tool = JavaTool::producer_performance(site, bootstrap, topic, records, RECORD_SIZE);
    run(tool, &[&format!("batch.size={batch_size}"), "acks=all", "linger.ms=5"]);
}

/// `kafka-consumer-perf-test`: that many records from the beginning.
pub(crate) fn consume(site: &TestSite, bootstrap: &str, topic: &str, records: usize, more: &[&str]) {
    let tool = JavaTool::new(site, "org.apache.kafka.tools.ConsumerPerformance");
    run(tool.args(["--bootstrap-server", bootstrap, "--topic", topic, "--messages", &records.to_string()]), more);
}

/// What it says in the end: p50, p99 and the slowest, in milliseconds.
pub(crate) fn latencies_ms(mut client: ManagedProcess) -> Vec<f64> {
    let line = client.wait_for_log_line(&["latency "], SOON).unwrap();
    line.split(' ').filter_map(|word| word.parse::<f64>().ok()).map(|us| us / 1000.0).collect()
}

fn run(tool: JavaTool, more: &[&str]) {
    tool.args(more.iter().copied()).deadline(DEADLINE).run().unwrap().success().unwrap();
}
