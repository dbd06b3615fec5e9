//! Shared parts of the demos: the load, and the report, which is written to files and printed.

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
};

use kedge_compat_tests::report::{Report, Scenario, figure_label, to_html};
use kedge_real_parts::TestSite;
use serde_json::Value;

use super::{
    SOON,
    cluster::Shape,
    load::{Library, Load},
    recorder::Recorded,
    topics::create_on_the_wire,
};

/// The rate that the report requires of each producer. The producers run a little faster.
pub const RECORDS_PER_SECOND: u32 = 200;
const PRODUCER_RATE: u32 = 240;
/// The records that each producer writes in each steady phase.
pub const RECORDS_PER_PHASE: usize = 2_000;

/// A scenario in which every topic is under load, and every broker has a replica of each partition.
pub fn scenario(shape: Shape, n_topics: usize, partitions_per_topic: usize) -> Scenario {
    Scenario {
        n_zookeeper_servers: shape.n_zookeeper_servers,
        n_brokers: shape.n_brokers,
        n_controllers: shape.n_controllers,
        n_topics,
        n_partitions: n_topics * partitions_per_topic,
        replication_factor: shape.n_brokers,
        records_per_second: RECORDS_PER_SECOND,
        n_loaded_topics: n_topics,
    }
}

/// Starts two producers and two consumer groups, and waits until records are acknowledged.
pub fn load(site: &TestSite, bootstrap: &str, topics: &[String], say: &impl Fn(&str)) -> Load {
    let mut load = Load::new(site, bootstrap, topics);
    load.add_producer(Library::Java, PRODUCER_RATE);
    load.add_producer(Library::Librdkafka, PRODUCER_RATE);
    load.add_group(Library::Java, "java-readers", 2);
    load.add_group(Library::Librdkafka, "librdkafka-readers", 2);
    load.wait_for_more(RECORDS_PER_PHASE, SOON);
    say("Started a Java and a librdkafka producer (idempotent, acks=all), and two consumer groups");
    load
}

/// The canary would create its topic later, after the recorder has listed the topics. The cluster must have three brokers.
pub fn create_canary_topic(bootstrap: &str) {
    create_on_the_wire(bootstrap, "__kedge_canary", (3, 3), &[]).unwrap().unwrap();
}

/// Writes the report as `NAME.json` and `NAME.html`, and prints it. The exit code says whether its checks passed.
pub fn show(recorded: &Recorded, name: &str, site: &TestSite, say: &impl Fn(&str)) -> ExitCode {
    let [json_file, html_file] = ["json", "html"].map(|extension| report_name(name).with_extension(extension));
    std::fs::write(&json_file, recorded.report.to_json()).unwrap();
    std::fs::write(&html_file, to_html(&recorded.report, recorded.load.latencies())).unwrap();
    print(&recorded.report, say);
    say(&format!("Report: {} and {}", html_file.display(), json_file.display()));
    if recorded.report.is_good {
        return ExitCode::SUCCESS;
    }
    println!("{}", site.log_tails());
    ExitCode::FAILURE
}

/// The report's path without an extension: `target/NAME`, or what `KEDGE_REPORT` says.
pub fn report_name(name: &str) -> PathBuf {
    std::env::var_os("KEDGE_REPORT").map_or_else(
        || {
            let target = std::env::current_exe().ok();
            let target = target.as_deref().and_then(Path::parent).and_then(Path::parent).and_then(Path::parent);
            target.unwrap_or(Path::new(".")).join(name)
        },
        |path| std::path::absolute(path).unwrap(),
    )
}

fn print(report: &Report, say: &impl Fn(&str)) {
    let width = report.evidence.phases.iter().map(|phase| phase.name.len()).max().unwrap_or(0);
    say("== Produce latency by phase");
    for (number, phase) in report.evidence.phases.iter().enumerate() {
        let seconds = (phase.ended_ms - phase.began_ms) as f64 / 1000.0;
        for (producer, phases) in &report.latencies {
            let it = &phases[number];
            say(&format!(
                "{:<width$} {seconds:>5.1} s  {producer:<13} {:>6} records  p50 {:>6} ms  p99 {:>7} ms  max {:>7} ms",
                phase.name, it.acknowledged, it.p50_ms, it.p99_ms, it.max_ms
            ));
        }
    }
    say("== Results");
    for line in &report.evidence.oracle {
        say(&format!(
            "{}: {} records acknowledged, {} read, {} errors",
            line.reader,
            line.acknowledged,
            line.read,
            line.faults.len()
        ));
    }
    for (name, value) in report.evidence.figures.iter().filter(|(_, value)| !matches!(value, Value::Null)) {
        say(&format!("{}: {value}", figure_label(name)));
    }
    if report.is_good {
        say("PASSED");
        report.passed_checks().iter().for_each(|check| say(&format!("  {check}")));
    }
    for violation in report.violations.iter().take(50) {
        say(&format!("FAILED: {violation}"));
    }
}
