//! The output of a run: lines of text, or JSON events. On a terminal, the current wait is one line that changes.

use std::{
    io::{IsTerminal as _, Write as _, stdin, stdout},
    time::{Duration, Instant},
};

use kedge_metadata_state::BrokerId;
use kedge_net::clock::{Clock as _, SystemClock};
use kedge_plan::{
    next::Observation,
    procedure::Procedure,
    state::{Direction, Progress},
    steps::{Approval, Pace, Step, StepName},
    world::Event,
};
use kedge_report::{
    exit_code::Exit,
    format::{span, time_of_day},
    view::{counted, printable},
};
use kedge_run::driver::Operator;
use serde_json::{Value, json};

/// How often a log gets a line while one wait lasts.
const WAIT_LOG_INTERVAL: Duration = Duration::from_secs(10);
/// A line that wraps cannot be replaced, so wrapping is turned off for it.
const NO_WRAP: (&str, &str) = ("\x1b[?7l", "\x1b[?7h");
const CLEAR_LINE: &str = "\r\x1b[K";

#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Json,
    Log,
    Terminal,
}

pub(super) struct Screen {
    mode: Mode,
    /// The steps of `--approve`.
    approved: Vec<StepName>,
    wait_logged_at: Option<Instant>,
    restarts_left: Option<usize>,
}

/// A closed output must not interrupt a restart.
fn print(text: &str) {
    let _ = stdout().write_all(text.as_bytes()).and_then(|()| stdout().flush());
}

fn seconds(count: u64) -> String {
    span(count as i64 * 1000)
}

fn describe(procedure: &Procedure, step: &Step) -> String {
    let mut text = step.name.title().to_owned();
    if let Some((restart, id)) = step.restart.zip(step.nodes.first()) {
        let count = match restart.pace {
            Pace::One => 1,
            Pace::Remaining => step.nodes.len() - 1,
            Pace::Rolling | Pace::Together => step.nodes.len(),
        };
        let node = &procedure.nodes[id];
        let program =
            if node.runs_in(restart.to) { format!(" to {}", node.program(restart.to)) } else { String::new() };
        text += &format!(" · {}{program}", counted(count, "nodes"));
    }
    text.extend(
        step.name
            .approval()
            .map(|it| if it.is_irreversible { " · asks first · irreversible" } else { " · asks first" }),
    );
    text
}

impl Screen {
    pub(super) fn new(is_json: bool, approved: Vec<StepName>) -> Screen {
        let mode = match is_json {
            true => Mode::Json,
            false if stdout().is_terminal() => Mode::Terminal,
            false => Mode::Log,
        };
        Screen { mode, approved, wait_logged_at: None, restarts_left: None }
    }

    fn write(&self, mut event: Value, text: &str) {
        event["at_ms"] = SystemClock.now_ms().into();
        let lines: String = text.lines().map(|line| printable(line) + "\n").collect();
        match self.mode {
            Mode::Json => print(&format!("{event}\n")),
            Mode::Log => print(&lines),
            Mode::Terminal => print(&format!("{CLEAR_LINE}{lines}")),
        }
    }

    pub(super) fn end(&self, exit: Exit, message: &str) {
        self.write(json!({"event": "end", "exit_code": exit, "message": message}), &format!("\n{message}"));
    }
}

impl Operator for Screen {
    fn show_steps(&mut self, observed: &Observation<'_>) {
        let procedure = observed.procedure;
        let mut text = format!("cluster  {}\nroute    {}\n\n", procedure.cluster_id, procedure.route.name());
        let mut steps: Vec<Value> = Vec::new();
        for (number, step) in (1..).zip(&procedure.steps) {
            let progress = observed.progress(step);
            let mark = match progress {
                Progress::NotBegun => "to do",
                Progress::Begun => "begun",
                Progress::Complete => "done",
            };
            text += &format!("{number:>3}  {mark:<6} {:<18} {}\n", step.name, describe(procedure, step));
            steps.push(json!({"step": step.name, "progress": progress, "nodes": step.nodes, "needs_approval": step.name.approval().is_some()}));
        }
        let event = json!({"event": "plan", "schema_version": 1, "cluster_id": procedure.cluster_id, "route": procedure.route, "steps": steps});
        self.write(event, &(text + "\n"));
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
            Event::Warning { message } => format!("  WARNING: {}", message.replace('\n', "\n            ")),
            Event::Waiting { reason, timeout_seconds } => {
                // The output of a command begins with an overview.
                let reason = reason
                    .split_once("BLOCK")
                    .map_or(reason.as_str(), |(_, problems)| problems.trim_start_matches(|c: char| !c.is_alphabetic()));
                format!(
                    "  waiting up to {}: {}",
                    seconds(*timeout_seconds),
                    reason.split_whitespace().collect::<Vec<_>>().join(" ")
                )
            }
        };
        let text = format!("{} {text}", time_of_day(SystemClock.now_ms()));
        let is_wait = matches!(event, Event::Waiting { .. });
        if is_wait && self.mode == Mode::Terminal {
            return print(&format!("{CLEAR_LINE}{}{}{}", NO_WRAP.0, printable(text), NO_WRAP.1));
        }
        if !is_wait || self.wait_logged_at.is_none_or(|at| at.elapsed() >= WAIT_LOG_INTERVAL) {
            self.wait_logged_at = is_wait.then(Instant::now);
            self.write(json!(event), &text);
        }
    }

    /// Without a terminal, only `--approve` counts.
    fn approves(&mut self, step: StepName, approval: Approval) -> bool {
        if self.approved.contains(&step) {
            return true;
        }
        if self.mode != Mode::Terminal || !stdin().is_terminal() {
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
