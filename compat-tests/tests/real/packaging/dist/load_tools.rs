//! The three load tools. Their numbers vary, so only the format of their output is compared with Apache Kafka's.

use kedge_real_parts::{JavaTool, TestSite};

use super::{
    Differences,
    installation::{self, Installation},
    is_long,
};

const PRODUCED: &str = "0 records sent, 0.000000 records/sec (0.00 MB/sec), 0.00 ms avg latency, 0.00 ms max latency, \
                        0 ms 0th, 0 ms 0th, 0 ms 0th, 0 ms 0.0th.\n";
const CONSUMED: &str = "start.time, end.time, data.consumed.in.MB, MB.sec, data.consumed.in.nMsg, nMsg.sec, \
                        rebalance.time.ms, fetch.time.ms, fetch.MB.sec, fetch.nMsg.sec\n\
                        0-0-0 0:0:0:0, 0-0-0 0:0:0:0, 0.0000, 0.0000, 0, 0.0000, 0, 0, 0.0000, 0.0000\n";
const LATENCY: &str = "Avg latency: 0.0000 ms\nPercentiles: 0th = 0, 0th = 0, 0.0th = 0\n";

/// The text with a 0 for the whole part of each number, and for each decimal place.
fn form(text: &str) -> String {
    let mut form = String::new();
    let mut is_fraction = false;
    for character in text.chars() {
        match character {
            '0'..='9' if is_fraction || !form.ends_with('0') => form.push('0'),
            '0'..='9' => {}
            other => {
                is_fraction = other == '.';
                form.push(other);
            }
        }
    }
    form
}

pub(super) fn check(site: &TestSite, installation: &Installation, differences: &mut Differences) {
    let bootstrap = installation.bootstrap();
    let ours = |script: &str, line: &str| {
        let ran = installation.run(script, &line.split(' ').collect::<Vec<_>>(), "");
        assert_eq!(ran.0, 0, "{line}: {ran:?}");
        ran.1
    };
    let produce = |topic: &str, more: &str| {
        format!(
            "--topic {topic} --num-records 2000 --record-size 512 --throughput -1 --producer-props \
             bootstrap.servers={bootstrap}{more}"
        )
    };
    let consume = |count: u32| format!("--bootstrap-server {bootstrap} --topic load --messages {count}");
    let latency = |topic: &str| format!("{bootstrap} {topic} 20 all 100");

    for more in ["", " acks=0", " acks=1 compression.type=zstd linger.ms=5", " --transaction-duration-ms 1"] {
        let said = ours("kafka-producer-perf-test.sh", &produce("load", more));
        assert!(said.starts_with("2000 records sent, ") && form(&said) == PRODUCED, "{more}: {said}");
    }
    let committed = site.directory().join("committed.properties");
    std::fs::write(&committed, "isolation.level=read_committed\n").unwrap();
    let said =
        ours("kafka-consumer-perf-test.sh", &format!("{} --consumer.config {}", consume(8_000), committed.display()));
    assert!(said.contains(", 3.9062, ") && said.contains(", 8000, ") && form(&said) == CONSUMED, "{said}");
    let said =
        ours("kafka-consumer-perf-test.sh", &format!("{} --from-latest --timeout 200 --hide-header", consume(1)));
    assert!(said.starts_with("WARNING: Exiting before consuming") && said.contains(", 0.0000, 0, "), "{said}");
    let said = ours("kafka-e2e-latency.sh", &latency("round-trip"));
    assert!(said.starts_with("Topic \"round-trip\" does not exist.") && form(&said).ends_with(LATENCY), "{said}");
    if !is_long() {
        return;
    }
    for (class, line, expected) in [
        ("ProducerPerformance", produce("apache-load", ""), PRODUCED),
        ("ConsumerPerformance", consume(8_000), CONSUMED),
        ("EndToEndLatency", latency("round-trip"), LATENCY),
    ] {
        let tool = JavaTool::new(site, &format!("org.apache.kafka.tools.{class}")).args(line.split(' '));
        let (code, said) = installation::outcome(tool);
        // The line of progress has as many decimal places as its number needs.
        let said: String = said.split_inclusive('\n').filter(|line| !line.contains('\t')).collect();
        differences.note(class, &(0, expected.to_owned()), &(code, form(&said)));
    }
}
