//! The report as one HTML page that needs nothing else: no script runs, nothing is fetched.

use std::collections::BTreeMap;
use std::fmt::Write;

use super::{
    Report, figure_label,
    plot::{escape, svg},
    shares,
};
use crate::reports::LatencySample;

const STYLE: &str = "body{font:15px/1.5 sans-serif;max-width:1180px;margin:2em auto;padding:0 1em;color:#1c2733}\
    table{border-collapse:collapse;margin:1em 0}td,th{border:1px solid #c8d0da;padding:.25em .6em;text-align:right}\
    td:first-child,th:first-child{text-align:left}th{background:#e4e9f0}.good{color:#1e7d34}.bad{color:#b03a2e}\
    svg{width:100%;height:auto}pre{background:#f3f5f8;padding:1em;overflow:auto;max-height:30em}";

/// The page. `samples` are each producer's acknowledgements, for the plot.
pub fn to_html(report: &Report, samples: &BTreeMap<String, Vec<LatencySample>>) -> String {
    let evidence = &report.evidence;
    let scenario = &evidence.scenario;
    let what = if evidence.fenced_in_handover.is_some() {
        "from ZooKeeper to Apache Kafka 4"
    } else if evidence.shares.is_empty() {
        "live migration from ZooKeeper to KRaft"
    } else {
        "partition rebalancing"
    };
    let mut page = format!(
        "<!doctype html><html lang=\"en\"><head><meta charset=\"utf-8\"><title>Kedge under load</title>\
         <style>{STYLE}</style></head><body>\n<h1>Kedge: {what} under load</h1>\n\
         <p>{} ZooKeeper servers, {} brokers, {} controllers; {} topics with {} partitions at replication factor {}. \
         Cluster ID: {}. Load average of the machine: {}.</p>\n",
        scenario.n_zookeeper_servers,
        scenario.n_brokers,
        scenario.n_controllers,
        scenario.n_topics,
        scenario.n_partitions,
        scenario.replication_factor,
        escape(&evidence.cluster_id),
        escape(&evidence.load_average),
    );
    verdict(&mut page, report);
    if !evidence.shares.is_empty() {
        page.push_str("<h2>Replicas, leaders and disk usage per broker</h2>\n");
        page.push_str(&shares::svg(&evidence.phases, &evidence.shares));
    }
    page.push_str("<h2>Produce latency</h2>\n");
    page.push_str(&svg(&evidence.phases, &evidence.marks, samples));
    latency_table(&mut page, report);
    oracle_table(&mut page, report);
    process_tables(&mut page, report);
    let _ = write!(
        page,
        "<details><summary>The report as JSON</summary><pre>{}</pre></details>\n</body></html>\n",
        escape(&report.to_json())
    );
    page
}

fn verdict(page: &mut String, report: &Report) {
    if report.is_good {
        let _ = writeln!(page, "<p class=\"good\"><b>Passed.</b> {}</p>", report.passed_checks().join(" "));
        return;
    }
    page.push_str("<p class=\"bad\"><b>Failed.</b></p><ul class=\"bad\">\n");
    for violation in &report.violations {
        let _ = writeln!(page, "<li>{}</li>", escape(violation));
    }
    page.push_str("</ul>\n");
}

fn row(page: &mut String, tag: &str, cells: &[String]) {
    let cells = cells.iter().map(|cell| format!("<{tag}>{}</{tag}>", escape(cell))).collect::<String>();
    let _ = writeln!(page, "<tr>{cells}</tr>");
}

fn table(page: &mut String, head: &[&str], rows: impl Iterator<Item = Vec<String>>) {
    page.push_str("<table>\n");
    row(page, "th", &head.iter().map(|cell| (*cell).to_owned()).collect::<Vec<_>>());
    for cells in rows {
        row(page, "td", &cells);
    }
    page.push_str("</table>\n");
}

fn latency_table(page: &mut String, report: &Report) {
    let rows = report.evidence.phases.iter().enumerate().flat_map(|(number, phase)| {
        report.latencies.iter().map(move |(producer, phases)| {
            let it = &phases[number];
            let seconds = (phase.ended_ms - phase.began_ms) as f64 / 1000.0;
            let figures = [it.p50_ms, it.p99_ms, it.max_ms].map(|milliseconds| format!("{milliseconds}"));
            let mut cells = vec![phase.name.clone(), format!("{seconds:.1}"), producer.clone()];
            cells.extend([it.acknowledged.to_string(), format!("{}", it.records_per_second)]);
            cells.extend(figures);
            cells.push(it.longest_gap_ms.to_string());
            cells
        })
    });
    let head = ["phase", "seconds", "producer", "records", "records/s", "p50 ms", "p99 ms", "max ms", "longest gap ms"];
    table(page, &head, rows);
}

fn oracle_table(page: &mut String, report: &Report) {
    page.push_str("<h2>Acknowledged records</h2>\n");
    let rows = report.evidence.oracle.iter().map(|line| {
        let counts = [line.acknowledged, line.read, line.redelivered, line.unacknowledged_read, line.faults.len()];
        std::iter::once(line.reader.clone()).chain(counts.iter().map(ToString::to_string)).collect()
    });
    table(page, &["reader", "acknowledged", "read", "redelivered", "read but not acknowledged", "errors"], rows);
    if report.evidence.verify.is_empty() {
        return;
    }
    page.push_str("<h2>Metadata in ZooKeeper compared with the quorum (kedge migrate verify)</h2>\n");
    let rows = report.evidence.verify.iter().map(|run| {
        let word = if run.exit_code == 0 { "equal" } else { "not equal" };
        vec![run.phase.clone(), word.to_owned(), run.exit_code.to_string(), compared(&run.proof)]
    });
    table(page, &["phase", "result", "exit code", "objects compared"], rows);
}

/// How many objects of each class the proof counts on the quorum's side.
fn compared(proof: &serde_json::Value) -> String {
    let classes = proof["classes"].as_object().into_iter().flatten();
    let counts = classes.map(|(class, counted)| format!("{} {class}", counted["kraft_count"]));
    counts.collect::<Vec<_>>().join(", ")
}

fn process_tables(page: &mut String, report: &Report) {
    page.push_str("<h2>Brokers and connections</h2>\n");
    let rows = report.evidence.brokers.iter().map(|broker| {
        let is_same = broker.after == Some((broker.pid, broker.start_ticks));
        let same = if is_same { "same process" } else { "restarted or stopped" };
        vec![
            format!("broker {}", broker.broker_id),
            broker.pid.to_string(),
            broker.start_ticks.to_string(),
            same.to_owned(),
            broker.resident_mebibytes.to_string(),
        ]
    });
    table(page, &["broker", "PID", "start time (ticks since boot)", "at the end", "resident memory (MiB)"], rows);
    let rows = report.evidence.connections.iter().map(|(client, count)| {
        let lost = count.lost_after.saturating_sub(count.lost_before);
        vec![client.clone(), count.opened.to_string(), lost.to_string()]
    });
    table(page, &["client", "connections opened", "connections lost during the run"], rows);
    page.push_str("<h2>Measurements</h2>\n");
    let rows = report.evidence.figures.iter().map(|(name, value)| vec![figure_label(name), value.to_string()]);
    table(page, &["measurement", "value"], rows);
}
