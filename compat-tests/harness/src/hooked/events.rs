//! Follows the events of `kedge migrate run --json`.

use std::{
    fs::File,
    io::{BufRead as _, BufReader},
    time::Duration,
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
