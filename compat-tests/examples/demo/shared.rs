//! Shared parts of the demos: the load, and the report, which is written to files and printed.

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
    time::Duration,
};

use kedge_harness::{
    load::{Library, Load},
    recorder::{Output, Recorded},
    report::{Report, figure_label, to_html},
    topics::create_on_the_wire,
};
use kedge_real_parts::TestSite;

use crate::console::Console;

/// The records per second of each producer, if the cluster accepts that many.
const PRODUCER_RATE: u32 = 240;
/// On a busy machine, the clients need long to start and to join their groups.
const START_DEADLINE: Duration = Duration::from_secs(180);
/// The report has the others.
const SHOWN_VIOLATIONS: usize = 10;
/// The records that each producer writes in each steady phase, at its full rate.
pub(crate) const RECORDS_PER_PHASE: usize = 2_000;

/// Starts two producers and two consumer groups, and waits until they have run for some seconds.
pub(crate) fn load(site: &TestSite, bootstrap: &str, topics: &[String], console: &Console) -> Load {
    console.step("Start Java and librdkafka producers (acks=all) and consumer groups");
    let mut load = Load::new(site, bootstrap, topics).adaptive();
    load.add_producer(Library::Java, PRODUCER_RATE);
    load.add_producer(Library::Librdkafka, PRODUCER_RATE);
    load.add_group(Library::Java, "java-readers", 2);
    load.add_group(Library::Librdkafka, "librdkafka-readers", 2);
    load.wait_until_all_work(START_DEADLINE);
    load.wait_for_stretch(RECORDS_PER_PHASE / 2);
    load
}

/// The canary would create its topic later, after the recorder has listed the topics. The cluster must have three brokers.
pub(crate) fn create_canary_topic(bootstrap: &str) {
    create_on_the_wire(bootstrap, "__kedge_canary", (3, 3), &[]).unwrap().unwrap();
}

/// Writes the report as `NAME.json` and `NAME.html`, and prints the result. The exit code says whether its checks passed.
pub(crate) fn show(recorded: &Recorded, name: &str, console: &Console) -> ExitCode {
    let [json_file, html_file] = ["json", "html"].map(|extension| report_name(name).with_extension(extension));
    std::fs::write(&json_file, recorded.report.to_json()).unwrap();
    std::fs::write(&html_file, to_html(&recorded.report, recorded.load.latencies())).unwrap();
    log_figures(&recorded.report, console);
    print_result(&recorded.report, console);
    console.print(&format!("Report:  {}", html_file.display()));
    if recorded.report.is_good { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

/// The report's path without an extension: `target/NAME`, or what `KEDGE_REPORT` says.
pub(crate) fn report_name(name: &str) -> PathBuf {
    std::env::var_os("KEDGE_REPORT").map_or_else(
        || {
            let target = std::env::current_exe().ok();
            let target = target.as_deref().and_then(Path::parent).and_then(Path::parent).and_then(Path::parent);
            target.unwrap_or(Path::new(".")).join(name)
        },
        |path| std::path::absolute(path).unwrap(),
    )
}

fn log_figures(report: &Report, console: &Console) {
    let width = report.evidence.phases.iter().map(|phase| phase.name.len()).max().unwrap_or(0);
    console.log("== Produce latency by phase");
    for (number, phase) in report.evidence.phases.iter().enumerate() {
        let seconds = (phase.ended_ms - phase.began_ms) as f64 / 1000.0;
        for (producer, phases) in &report.latencies {
            let it = &phases[number];
            console.log(&format!(
                "{:<width$} {seconds:>5.1} s  {producer:<13} {:>6} records  p50 {:>6} ms  p99 {:>7} ms  max {:>7} ms",
                phase.name, it.acknowledged, it.p50_ms, it.p99_ms, it.max_ms
            ));
        }
    }
    for (name, value) in report.evidence.figures.iter().filter(|(_, value)| !value.is_null()) {
        console.log(&format!("{}: {value}", figure_label(name)));
    }
}

fn print_result(report: &Report, console: &Console) {
    console.print("");
    let milliseconds: u64 = report.evidence.phases.iter().map(|phase| phase.ended_ms - phase.began_ms).sum();
    for (producer, phases) in &report.latencies {
        let acknowledged: usize = phases.iter().map(|latencies| latencies.acknowledged).sum();
        let rate = acknowledged as f64 * 1000.0 / milliseconds as f64;
        console.print(&format!("producer {producer}: {rate:.0} records/s, of at most {PRODUCER_RATE}"));
    }
    for line in &report.evidence.oracle {
        console.print(&format!(
            "{}: {} records acknowledged, {} read, {} errors",
            line.reader,
            line.acknowledged,
            line.read,
            line.faults.len()
        ));
    }
    if report.is_good {
        console.print("PASSED");
        report.passed_checks().iter().for_each(|check| console.print(&format!("  {check}")));
    }
    for violation in report.violations.iter().take(SHOWN_VIOLATIONS) {
        console.print(&format!("FAILED: {violation}"));
    }
    if report.violations.len() > SHOWN_VIOLATIONS {
        console.print(&format!("  and {} more, which the report lists", report.violations.len() - SHOWN_VIOLATIONS));
    }
}
