//! The output of a run: lines of text, or JSON events. A run that executes also appends the text to its log.
//!
//! On a terminal, each new reason for a wait is printed in full, and the time that is left is one short line that changes.

use std::{
    collections::BTreeMap,
    fs::File,
    io::{IsTerminal as _, Write as _, stdin, stdout},
    sync::Arc,
    time::{Duration, Instant},
};

use kedge_metadata_state::BrokerId;
use kedge_net::clock::{Clock as _, SystemClock};
use kedge_plan::{
    engine::Options,
    forecast::Forecast,
    next::Observation,
    procedure::Procedure,
    state::Direction,
    steps::{Approval, StepName},
    world::Event,
};
use kedge_report::{
    exit_code::Exit,
    format::{date_and_time, span, time_of_day},
    view::{counted, printable},
};
use kedge_run::{driver::Operator, protocol::ServiceView};
use serde_json::{Value, json};

use super::preview::{self, Preview};

/// How often a log gets a line while one wait lasts.
const WAIT_LOG_INTERVAL: Duration = Duration::from_secs(10);
/// A reason that keeps changing is printed at most this often on a terminal.
const NEW_REASON_INTERVAL: Duration = Duration::from_secs(2);
const INDENT: &str = "\n            ";
const CLEAR_LINE: &str = "\r\x1b[K";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Json,
    Log,
    Terminal,
}

/// A signal handler shares it.
#[derive(Clone)]
pub(super) struct Output {
    mode: Mode,
    log: Option<Arc<File>>,
}

pub(super) struct Screen {
    pub output: Output,
    options: Options,
    /// The steps of `--approve`.
    approved: Vec<StepName>,
    /// When the current wait was last printed, and its reason without the numbers.
    last_wait: Option<(Instant, String)>,
    restarts_left: Option<usize>,
}

/// A closed output must not interrupt a restart.
fn print(text: &str) {
    let _ = stdout().write_all(text.as_bytes()).and_then(|()| stdout().flush());
}

fn seconds(count: u64) -> String {
    span(count as i64 * 1000)
}

fn indented(text: &str) -> String {
    text.trim_end().replace('\n', INDENT)
}

impl Output {
    fn write(&self, mut event: Value, text: &str) {
        let now_ms = SystemClock.now_ms();
        event["at_ms"] = now_ms.into();
        let lines: String = text.lines().map(|line| printable(line) + "\n").collect();
        match self.mode {
            Mode::Json => print(&format!("{event}\n")),
            Mode::Log => print(&lines),
            Mode::Terminal => print(&format!("{CLEAR_LINE}{lines}")),
        }
        if let Some(mut log) = self.log.as_deref() {
            // A full disk must not interrupt a restart either.
            let _ = log.write_all(lines.as_bytes());
        }
    }

    /// From now on, the text also goes to this file.
    pub(super) fn begin_log(&mut self, mut log: File, command: &str) -> std::io::Result<()> {
        writeln!(log, "\n=== {} UTC: {}", date_and_time(SystemClock.now_ms()), printable(command))?;
        self.log = Some(Arc::new(log));
        Ok(())
    }

    pub(super) fn end(&self, exit: Exit, message: &str) {
        self.write(json!({"event": "end", "exit_code": exit, "message": message}), &format!("\n{message}"));
    }

    pub(super) fn interrupted(&self, message: &str) {
        self.write(json!({"event": "interrupted", "message": message}), &format!("\n{message}"));
    }
}

impl Screen {
    pub(super) fn new(is_json: bool, options: Options, approved: Vec<StepName>) -> Screen {
        let mode = match is_json {
            true => Mode::Json,
            false if stdout().is_terminal() => Mode::Terminal,
            false => Mode::Log,
        };
        Screen { output: Output { mode, log: None }, options, approved, last_wait: None, restarts_left: None }
    }

    fn show_wait(&mut self, event: &Event, reason: &str, timeout_seconds: u64) {
        let is_terminal = self.output.mode == Mode::Terminal;
        let (now, left) = (time_of_day(SystemClock.now_ms()), seconds(timeout_seconds));
        let kind: String = reason.chars().filter(|c| !c.is_ascii_digit()).collect();
        let is_due = self.last_wait.as_ref().is_none_or(|(at, last)| match is_terminal {
            true => *last != kind && at.elapsed() >= NEW_REASON_INTERVAL,
            false => at.elapsed() >= WAIT_LOG_INTERVAL,
        });
        if is_due {
            self.last_wait = Some((Instant::now(), kind));
            self.output.write(json!(event), &format!("{now}   waiting, {left} left at most: {}", indented(reason)));
        }
        if is_terminal {
            print(&format!("{CLEAR_LINE}{now}   still waiting, {left} left at most"));
        }
    }
}

impl Operator for Screen {
    fn show_steps(&mut self, observed: &Observation<'_>, coming: &Forecast, hosts: &BTreeMap<BrokerId, &str>) {
        let Options { direction, quiet_period, .. } = self.options;
        let preview = Preview { observed, coming, hosts, direction, quiet_period };
        self.output.write(preview.event(), &preview.text());
    }

    fn show_service(&mut self, id: BrokerId, name: &str, service: &ServiceView) {
        // The pods of a StatefulSet have none.
        if !service.name.is_empty() {
            let ServiceView { name: manager, changed_files, notes } = service;
            let event = json!({"event": "service", "node_id": id, "service": manager, "changed_files": changed_files, "notes": notes});
            self.output.write(event, &preview::service(name, service));
        }
    }

    fn show_event(&mut self, procedure: &Procedure, event: &Event) {
        let name = |id: &BrokerId| procedure.node_name(*id);
        let text = match event {
            Event::Step { step, direction } => {
                let number = procedure.position(*step).map_or(0, |position| position + 1);
                let what = if *direction == Direction::Back { "taking it back" } else { step.title() };
                format!("step {number}/{} {step}: {what}", procedure.steps.len())
            }
            Event::Remaining { restarts, .. } if self.restarts_left.replace(*restarts) == Some(*restarts) => return,
            Event::Remaining { restarts, seconds: estimate } => {
                let time = estimate.filter(|_| *restarts > 0).map(|count| format!(", about {}", seconds(count)));
                format!("  {} left{}", counted(*restarts, "restarts"), time.unwrap_or_default())
            }
            Event::Stopping { node_id } => format!("  stopping {}", name(node_id)),
            Event::Starting { node_id, program } => format!("  starting {program} on {}", name(node_id)),
            Event::Ready { node_id } => format!("  {} is in sync", name(node_id)),
            Event::Running { command } => format!("  {command}"),
            Event::Result { text, .. } => format!("   {}", indented(text)),
            Event::Evidence { step, text } => format!("before the step {step}:{INDENT}{}", indented(text)),
            Event::Warning { message } => format!("  WARNING: {}", indented(message)),
            Event::Waiting { reason, timeout_seconds } => return self.show_wait(event, reason, *timeout_seconds),
        };
        self.last_wait = None;
        self.output.write(json!(event), &format!("{} {text}", time_of_day(SystemClock.now_ms())));
    }

    /// Without a terminal, only `--approve` counts.
    fn approves(&mut self, step: StepName, approval: Approval) -> bool {
        if self.approved.contains(&step) {
            return true;
        }
        if self.output.mode != Mode::Terminal || !stdin().is_terminal() {
            return false;
        }
        // An answer that was typed ahead must not approve an irreversible step.
        let expected = if approval.is_irreversible { step.to_string() } else { "yes".to_owned() };
        print(&format!(
            "{CLEAR_LINE}\nNext: {}. {}\nType {expected} to continue, or press Enter to pause: ",
            step.title(),
            approval.reason
        ));
        let mut answer = String::new();
        stdin().read_line(&mut answer).is_ok() && answer.trim() == expected
    }
}
