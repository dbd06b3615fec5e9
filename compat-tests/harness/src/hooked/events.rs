//! Follows the events of `kedge migrate run --json`.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::{BufRead as _, BufReader},
    thread::sleep,
    time::{Duration, Instant},
};

use kedge_real_parts::{ManagedProcess, eventually};
use serde_json::Value;

/// How long a run may take, or stay silent.
pub const RUN_TIME: Duration = Duration::from_secs(900);

/// The events of a run that has to succeed. The iterator waits for each one, and ends when the process has exited.
pub struct Events {
    process: ManagedProcess,
    log: BufReader<File>,
    partial_line: Vec<u8>,
}

impl Events {
    pub(super) fn new(process: ManagedProcess) -> Events {
        Events { log: BufReader::new(File::open(process.log()).unwrap()), process, partial_line: Vec::new() }
    }

    /// The next event, if it has been printed already. Panics at the last event of a run that has failed.
    pub fn try_next(&mut self) -> Option<Value> {
        loop {
            self.log.read_until(b'\n', &mut self.partial_line).unwrap();
            if !self.partial_line.ends_with(b"\n") {
                return None;
            }
            // The log also has the standard error.
            if let Ok(event) = serde_json::from_slice::<Value>(&std::mem::take(&mut self.partial_line)) {
                assert!(event["event"] != "end" || event["exit_code"] == 0, "{}", text(&event, "message"));
                return Some(event);
            }
        }
    }
}

impl Iterator for Events {
    type Item = Value;

    fn next(&mut self) -> Option<Value> {
        let attempt = || {
            // Asked first, so that the log of a process that has exited is complete.
            let status = self.process.exit_status();
            let event = self.try_next();
            if event.is_none() {
                assert!(status?.success(), "kedge migrate run ended with {status:?}");
            }
            Some(event)
        };
        eventually(RUN_TIME, "event of kedge migrate run", attempt).unwrap()
    }
}

fn text<'a>(event: &'a Value, field: &str) -> &'a str {
    event[field].as_str().unwrap_or_default()
}

/// Prints an event for the viewer of a demo, unless it only says what is still to come.
pub fn show_event(event: &Value, say: impl Fn(&str)) {
    let id = &event["node_id"];
    let lines = match text(event, "event") {
        "step" => format!("step {} ({})", text(event, "step"), text(event, "direction")),
        "running" => format!("  {}", text(event, "command")),
        "stopping" => format!("  stopping node {id}"),
        "starting" => format!("  starting {} on node {id}", text(event, "program")),
        "waiting" => format!("  waiting: {}", text(event, "reason")),
        "ready" => format!("  node {id} is in sync"),
        "warning" => format!("  WARNING: {}", text(event, "message")),
        _ => return,
    };
    lines.lines().for_each(|line| say(&format!("   {line}")));
}

/// Kills the run at each event that no earlier run has reached, and repeats it. An event precedes and follows every action.
pub fn run_with_kills(start: impl Fn() -> ManagedProcess, exit_code: i32) {
    let mut seen = BTreeSet::new();
    loop {
        let mut run = start();
        let began = Instant::now();
        loop {
            let status = run.exit_status();
            let text = fs::read_to_string(run.log()).unwrap();
            if let Some(status) = status {
                println!("killed at {} events", seen.len());
                return assert_eq!(status.code(), Some(exit_code), "{text}");
            }
            assert!(began.elapsed() < RUN_TIME, "{text}");
            let count = seen.len();
            let mut place = [Value::Null, Value::Null];
            for event in text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
                for (known, key) in
                    place.iter_mut().zip(["step", "node_id"]).filter(|(_, key)| event.get(key).is_some())
                {
                    *known = event[key].clone();
                }
                assert!(event["event"] != "end" || event["exit_code"] == exit_code, "{text}");
                seen.insert(format!("{place:?} {} {}", event["event"], event["command"]));
            }
            if seen.len() > count {
                break run.kill_hard();
            }
            sleep(Duration::from_millis(2));
        }
    }
}
