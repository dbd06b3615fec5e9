//! The report of a migration under load: its phases, latencies, comparisons and verdict. It is written as JSON and as one HTML page.

mod latency;
mod page;
mod plot;
mod shares;

use std::collections::{BTreeMap, BTreeSet};

use serde::Serialize;

pub use latency::{Latencies, latencies_between};
pub use page::to_html;
pub use shares::{Share, Shares};

use crate::{oracle::Verdict, reports::LatencySample};

/// A time in milliseconds since 1970.
pub type TimestampMs = u64;

/// A stretch of the scenario.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Phase {
    /// What the cluster was doing, such as `copying and switching`.
    pub name: String,
    /// When it began.
    pub began_ms: TimestampMs,
    /// When it ended.
    pub ended_ms: TimestampMs,
}

/// A moment worth a line in the plot: a state that the operator's tool showed for the first time.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Mark {
    /// When it was seen.
    pub at_ms: TimestampMs,
    /// The word.
    pub text: String,
}

/// One of the processes that must not restart.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct BrokerIdentity {
    /// Its id.
    pub broker_id: i32,
    /// Process id before the first phase.
    pub pid: u32,
    /// Start of the process in clock ticks since boot, before the first phase.
    pub start_ticks: u64,
    /// The same two after the last phase; none if it was gone.
    pub after: Option<(u32, u64)>,
    /// Resident memory at the end, in MiB.
    pub resident_mebibytes: u64,
}

/// Connections of one client process.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct ConnectionCount {
    /// Lost until the first phase.
    pub lost_before: u64,
    /// Lost until the end.
    pub lost_after: u64,
    /// Open or opened until the end.
    pub opened: u64,
}

/// A run of `kedge migrate verify`.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct VerifyRun {
    /// The phase it was run in.
    pub phase: String,
    /// 0 equal, 1 different, 2 not comparable.
    pub exit_code: i32,
    /// The proof with its counts and hashes, as the tool wrote it.
    pub proof: serde_json::Value,
}

/// The scenario, in figures.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Scenario {
    /// Servers of the ZooKeeper ensemble.
    pub n_zookeeper_servers: usize,
    /// The number of brokers.
    pub n_brokers: usize,
    /// Controllers of the quorum.
    pub n_controllers: usize,
    /// Topics.
    pub n_topics: usize,
    /// Partitions in all.
    pub n_partitions: usize,
    /// Replicas of each.
    pub replication_factor: usize,
    /// Records a second that each producer has to reach over the whole run.
    pub records_per_second: u32,
    /// Topics that the load goes to.
    pub n_loaded_topics: usize,
}

/// What the oracle said of one reader.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct OracleLine {
    /// Who read: a group, or the reader of the whole log.
    pub reader: String,
    /// Records acknowledged.
    pub acknowledged: usize,
    /// Different records read.
    pub read: usize,
    /// Given again at the same place after a rebalance: legal.
    pub redelivered: usize,
    /// Read though their acknowledgement was lost: legal.
    pub unacknowledged_read: usize,
    /// Everything that must not happen.
    pub faults: Vec<String>,
}

impl OracleLine {
    /// The line for one verdict.
    pub fn new(reader: &str, verdict: &Verdict) -> OracleLine {
        OracleLine {
            reader: reader.to_owned(),
            acknowledged: verdict.acknowledged,
            read: verdict.read,
            redelivered: verdict.redelivered,
            unacknowledged_read: verdict.unacknowledged_read,
            faults: verdict.faults.iter().map(ToString::to_string).collect(),
        }
    }
}

/// All that was seen.
#[derive(Clone, Debug, Default, PartialEq, Serialize)]
pub struct Evidence {
    /// The scenario.
    pub scenario: Scenario,
    /// The cluster's id.
    pub cluster_id: String,
    /// The machine's load average (1, 5 and 15 minutes) at the end, as /proc/loadavg has it.
    pub load_average: String,
    /// The stretches, in order, without gaps.
    pub phases: Vec<Phase>,
    /// The states that were seen.
    pub marks: Vec<Mark>,
    /// What each broker held, second by second, where partitions move.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub shares: Vec<Shares>,
    /// Figures of single steps, such as the copy's milliseconds, by name.
    pub figures: BTreeMap<String, serde_json::Value>,
    /// The oracle's words.
    pub oracle: Vec<OracleLine>,
    /// Every run of verify.
    pub verify: Vec<VerifyRun>,
    /// The brokers.
    pub brokers: Vec<BrokerIdentity>,
    /// Connections, by client process.
    pub connections: BTreeMap<String, ConnectionCount>,
    /// The brokers that were fenced while Apache Kafka replaced the controllers, if it did.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fenced_in_handover: Option<BTreeSet<i32>>,
    /// Topics, partitions and configs that clients saw differently after the last phase than before the first.
    pub differences: Vec<String>,
}

/// The report: the evidence, latencies by phase and producer, and the verdict.
#[derive(Clone, Debug, PartialEq, Serialize)]
pub struct Report {
    /// Version of this document.
    pub schema_version: u32,
    /// True if nothing at all is in `violations`.
    pub is_good: bool,
    /// What must not be, in sentences.
    pub violations: Vec<String>,
    /// What was seen.
    pub evidence: Evidence,
    /// By producer, one for each phase in its order.
    pub latencies: BTreeMap<String, Vec<Latencies>>,
}

const SCHEMA_VERSION: u32 = 1;

impl Report {
    /// Judges the evidence. `samples` are each producer's acknowledgements.
    pub fn new(evidence: Evidence, samples: &BTreeMap<String, Vec<LatencySample>>) -> Report {
        let of_producer = |samples: &Vec<LatencySample>| -> Vec<Latencies> {
            evidence.phases.iter().map(|phase| latencies_between(samples, phase.began_ms, phase.ended_ms)).collect()
        };
        let latencies: BTreeMap<String, Vec<Latencies>> =
            samples.iter().map(|(producer, samples)| (producer.clone(), of_producer(samples))).collect();
        let violations = violations(&evidence, &latencies);
        Report { schema_version: SCHEMA_VERSION, is_good: violations.is_empty(), violations, evidence, latencies }
    }

    /// What a report without violations has shown, in sentences. Checks that the scenario did not run are left out.
    pub fn passed_checks(&self) -> Vec<&'static str> {
        let mut checks = vec!["No acknowledged record was lost, duplicated, reordered or read at a different offset."];
        if !self.evidence.verify.is_empty() {
            checks.push("ZooKeeper and the KRaft quorum had the same metadata in every comparison.");
        }
        if self.evidence.fenced_in_handover.is_some() {
            checks.extend([
                "Topics, partitions and configs are unchanged.",
                "No broker was fenced while the controllers were replaced.",
            ]);
        } else if self.evidence.shares.is_empty() {
            checks.extend(["Topics, partitions and configs are unchanged.", "No broker restarted."]);
        } else {
            checks.extend(["Configs are unchanged.", "The brokers that were meant to keep running did not restart."]);
        }
        if !self.evidence.connections.is_empty() {
            checks.push("No monitored client lost a connection.");
        }
        checks
    }

    /// The document.
    pub fn to_json(&self) -> String {
        serde_json::to_string_pretty(self).expect("a report has only string keys")
    }
}

/// The text that the console and the HTML page show for a key of [`Evidence::figures`]. The keys are part of the JSON report.
pub fn figure_label(key: &str) -> String {
    let label = |part| match part {
        "forward" => "migration",
        "forward again" => "second migration",
        "back" => "rollback",
        "back again" => "second rollback",
        "4 and 5 join" => "add brokers 4 and 5",
        "4 and 5 are drained" => "drain brokers 4 and 5",
        "3 dies, 6 takes its place" => "replace broker 3 with 6",
        "seconds" => "duration in seconds",
        "copy" => "metadata copy",
        "after it" => "load per broker afterwards",
        other => other,
    };
    key.split(": ").map(label).collect::<Vec<_>>().join(", ")
}

fn violations(evidence: &Evidence, latencies: &BTreeMap<String, Vec<Latencies>>) -> Vec<String> {
    let mut violations = Vec::new();
    if latencies.is_empty() {
        violations.push("invalid run: no producer reported any records".to_owned());
    }
    for (producer, phases) in latencies {
        let silent = evidence.phases.iter().zip(phases).filter(|(_, latencies)| latencies.acknowledged == 0);
        violations.extend(
            silent.map(|(phase, _)| format!("invalid run: phase {:?} had no load from {producer}", phase.name)),
        );
        violations.extend(too_slow(evidence, producer, phases));
    }
    for line in &evidence.oracle {
        violations.extend(line.faults.iter().map(|fault| format!("{}: {fault}", line.reader)));
        if line.acknowledged == 0 {
            violations.push(format!("invalid run: {} had no acknowledged records to check", line.reader));
        }
    }
    if evidence.oracle.is_empty() {
        violations.push("invalid run: the records were not checked".to_owned());
    }
    let unequal = evidence.verify.iter().filter(|run| run.exit_code != 0);
    violations.extend(unequal.map(|run| format!("verify in phase {:?} exited with code {}", run.phase, run.exit_code)));
    for broker in evidence.brokers.iter().filter(|broker| broker.after != Some((broker.pid, broker.start_ticks))) {
        violations.push(format!("broker {} restarted or stopped", broker.broker_id));
    }
    for (client, count) in evidence.connections.iter().filter(|(_, count)| count.lost_after != count.lost_before) {
        let lost = count.lost_after.saturating_sub(count.lost_before);
        violations.push(format!("{client} lost {lost} connections"));
    }
    let fenced = evidence.fenced_in_handover.iter().flatten();
    violations
        .extend(fenced.map(|broker_id| format!("broker {broker_id} was fenced while the controllers were replaced")));
    violations.extend(evidence.differences.iter().map(|difference| format!("metadata changed: {difference}")));
    violations
}

/// A producer that got through fewer records than the scenario requires, over the whole.
fn too_slow(evidence: &Evidence, producer: &str, phases: &[Latencies]) -> Option<String> {
    let milliseconds: u64 = evidence.phases.iter().map(|phase| phase.ended_ms.saturating_sub(phase.began_ms)).sum();
    let acknowledged: usize = phases.iter().map(|latencies| latencies.acknowledged).sum();
    let rate = acknowledged as f64 * 1000.0 / milliseconds.max(1) as f64;
    let wanted = f64::from(evidence.scenario.records_per_second);
    (rate < wanted)
        .then(|| format!("invalid run: {producer} reached {rate:.0} records/s, below the required {wanted:.0}"))
}

#[cfg(test)]
mod tests;
