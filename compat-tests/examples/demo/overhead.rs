//! Logs how much time `kedge migrate run` has added to the restarts. The figures depend on the machine, so nothing is asserted.

use kedge_harness::{report::TimestampMs, restart_watch::Restart};
use serde_json::Value;

/// The default of `--quiet-period`. The demos run with 0.
const QUIET_PERIOD_SECONDS: f64 = 30.0;

/// The times of all runs of a demo, from their events.
#[derive(Default)]
pub(crate) struct RunTimes {
    n_runs: usize,
    whole_seconds: f64,
    /// The steps that stop and start nodes.
    restart_seconds: f64,
    other_steps: Vec<(String, f64)>,
    ready_ms: Vec<TimestampMs>,
}

fn at_ms(event: &Value) -> TimestampMs {
    event["at_ms"].as_u64().unwrap()
}

fn seconds(from_ms: TimestampMs, to_ms: TimestampMs) -> f64 {
    (to_ms as f64 - from_ms as f64) / 1000.0
}

impl RunTimes {
    /// Adds a run whose process was started at `began_ms`.
    pub(crate) fn add(&mut self, began_ms: TimestampMs, events: &[Value]) {
        self.n_runs += 1;
        self.whole_seconds += seconds(began_ms, at_ms(events.last().unwrap()));
        let parts: Vec<&[Value]> =
            events.chunk_by(|_, next| next["event"] != "step" && next["event"] != "end").collect();
        for (part, next) in parts.iter().zip(&parts[1..]) {
            let Some(step) = part[0]["step"].as_str() else { continue };
            let duration = seconds(at_ms(&part[0]), at_ms(&next[0]));
            if part.iter().any(|event| event["event"] == "stopping") {
                self.restart_seconds += duration;
                self.ready_ms.extend(part.iter().filter(|event| event["event"] == "ready").map(at_ms));
            } else {
                self.other_steps.push((step.to_owned(), duration));
            }
        }
    }

    /// Compares the times with the restarts as they were observed.
    pub(crate) fn print(&self, restarts: &[Restart], say: impl Fn(&str)) {
        say("== The time of kedge migrate run");
        let count = self.ready_ms.len();
        if restarts.len() != count {
            return say(&format!("Not measured: {} of {count} restarts were observed", restarts.len()));
        }
        let stopping: f64 = restarts.iter().map(|it| seconds(it.signalled_ms, it.exited_ms)).sum();
        let down: f64 = restarts.iter().map(|it| seconds(it.exited_ms, it.started_ms)).sum();
        let starting: f64 = restarts.iter().map(|it| seconds(it.started_ms, it.in_sync_ms)).sum();
        let after = seconds(restarts.iter().map(|it| it.in_sync_ms).sum(), self.ready_ms.iter().sum());
        let needed = stopping + starting;
        let before = self.restart_seconds - needed - down - after;
        say(&format!(
            "{count} restarts: {needed:.1} s ({stopping:.1} s to exit, {starting:.1} s from start to in sync)"
        ));
        say(&format!(
            "run added {before:.1} s before the stops, {down:.1} s between exit and start, and {after:.1} s once in sync"
        ));
        let steps: Vec<String> = self.other_steps.iter().map(|(step, time)| format!("{step} {time:.1} s")).collect();
        say(&format!("other steps: {}", steps.join(", ")));
        let other_seconds: f64 = self.other_steps.iter().map(|(_, time)| time).sum();
        let checks = self.whole_seconds - self.restart_seconds - other_seconds;
        say(&format!("checking the hosts in {} runs: {checks:.1} s", self.n_runs));
        let quiet = QUIET_PERIOD_SECONDS * count as f64;
        for (name, time) in [("restart steps", self.restart_seconds), ("all runs", self.whole_seconds)] {
            say(&format!(
                "{name}: {time:.1} s, {:.2} times the restarts; {:.2} with the default quiet periods added to both",
                time / needed,
                (time + quiet) / (needed + quiet)
            ));
        }
    }
}
