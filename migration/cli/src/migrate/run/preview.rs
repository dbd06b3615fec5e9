//! What a run shows before it acts: the steps, the order of the restarts, and the state of each node. Pure.

use std::{collections::BTreeMap, time::Duration};

use kedge_metadata_state::BrokerId;
use kedge_plan::{
    forecast::{ComingStep, Forecast},
    next::Observation,
    procedure::Procedure,
    state::{Direction, Progress},
    steps::{Pace, Step},
};
use kedge_report::{
    format::span,
    view::{counted, wrapped},
};
use kedge_run::{driver::trouble, protocol::ServiceView};
use serde_json::{Value, json};

const INDENT: &str = "                               ";

pub(super) struct Preview<'a> {
    pub observed: &'a Observation<'a>,
    pub coming: &'a Forecast,
    pub hosts: &'a BTreeMap<BrokerId, &'a str>,
    pub direction: Direction,
    pub quiet_period: Duration,
}

fn marks(step: &Step) -> &'static str {
    match step.approval() {
        Some(approval) if approval.is_irreversible => " · asks first · irreversible",
        Some(_) => " · asks first",
        None => "",
    }
}

/// Such as `broker 2, broker 3: Kedge`, in the order of the restarts.
fn restarts(procedure: &Procedure, step: &ComingStep) -> String {
    let programs: Vec<(BrokerId, String)> =
        step.restarts.iter().map(|(id, setup)| (*id, procedure.program(*id, *setup))).collect();
    let line = |run: &[(BrokerId, String)]| {
        let names = procedure.node_names(&run.iter().map(|(id, _)| *id).collect::<Vec<_>>());
        let is_removed = !procedure.nodes[&run[0].0].runs_in(step.restarts[0].1);
        wrapped(
            INDENT,
            &if is_removed { format!("{names}: to be stopped") } else { format!("{names}: to {}", run[0].1) },
        )
    };
    programs.chunk_by(|a, b| a.1 == b.1).map(line).collect()
}

impl Preview<'_> {
    fn state(&self, id: BrokerId) -> String {
        let (procedure, status) = (self.observed.procedure, &self.observed.nodes[&id]);
        trouble(procedure, id, status).unwrap_or_else(|| format!("runs {}", procedure.program(id, status.setup())))
    }

    fn steps_forward(&self) -> String {
        let procedure = self.observed.procedure;
        let mut text = String::new();
        for (number, step) in (1..).zip(&procedure.steps) {
            let mark = match self.observed.progress(step) {
                Progress::NotBegun => "to do",
                Progress::Begun => "begun",
                Progress::Complete => "done",
            };
            text += &format!("{number:>3}  {mark:<6} {:<18} {}{}\n", step.name, step.name.title(), marks(step));
            text.extend(self.coming.steps.iter().filter(|it| it.name == step.name).map(|it| restarts(procedure, it)));
        }
        text
    }

    fn steps_back(&self) -> String {
        let procedure = self.observed.procedure;
        let mut text = String::from(if self.coming.steps.is_empty() {
            "No step is taken back.\n"
        } else {
            "These steps are taken back:\n"
        });
        for step in &self.coming.steps {
            let number = procedure.position(step.name).map_or(0, |position| position + 1);
            text +=
                &format!("{number:>3}  undo   {:<18} {}\n{}", step.name, step.name.title(), restarts(procedure, step));
        }
        let is_whole = self.coming.steps.last().is_none_or(|last| procedure.position(last.name) == Some(0));
        text + &match self.coming.end {
            Some(step) => format!("The way back ends at the step {step}, which is irreversible.\n"),
            None if procedure.rolling.is_some() => String::new(),
            None if is_whole => "The way back ends on ZooKeeper, with the original programs and files.\n".to_owned(),
            None => "The way back stops there, as --until asks.\n".to_owned(),
        }
    }

    fn duration(&self) -> String {
        let procedure = self.observed.procedure;
        let is_rolling = |coming: &&ComingStep| {
            procedure
                .steps
                .iter()
                .any(|step| step.name == coming.name && step.restart.is_some_and(|it| it.pace != Pace::Together))
        };
        match self.coming.steps.iter().filter(is_rolling).map(|step| step.restarts.len()).sum::<usize>() {
            0 => String::new(),
            count => {
                let quiet = match self.quiet_period.as_millis() * count as u128 {
                    0 => String::new(),
                    ms => format!("{} of quiet periods, and ", span(ms as i64)),
                };
                let has_voters_first = procedure.rolling.is_some() && procedure.voters().next().is_some();
                let order = if has_voters_first { "among the voters" } else { "in each step" };
                let together =
                    match self.coming.steps.iter().filter(|it| !is_rolling(it) && !it.restarts.is_empty()).count() {
                        0 => String::new(),
                        steps => format!(", and {steps} of all controllers at once"),
                    };
                let text = format!(
                    "{}, one at a time, with the active controller last {order}{together}. They take {quiet}as long as the nodes \
                     need to stop, start and catch up.",
                    counted(count, "restarts")
                );
                wrapped("time     ", &text)
            }
        }
    }

    pub(super) fn text(&self) -> String {
        let procedure = self.observed.procedure;
        let mut text = format!("cluster  {}\n", procedure.cluster_id);
        text += &match procedure.route {
            Some(route) => format!("route    {}\n", route.name()),
            None => wrapped("command  ", &procedure.purpose()),
        };
        for (id, host) in self.hosts {
            text += &wrapped("node     ", &format!("{} on {host} {}", procedure.node_name(*id), self.state(*id)));
        }
        let steps = if self.direction == Direction::Back { self.steps_back() } else { self.steps_forward() };
        format!("{text}{}\n{steps}\n", self.duration())
    }

    pub(super) fn event(&self) -> Value {
        let procedure = self.observed.procedure;
        let step = |step: &Step| {
            let progress = self.observed.progress(step);
            json!({"step": step.name, "progress": progress, "nodes": step.nodes, "needs_approval": step.approval().is_some()})
        };
        let coming = |step: &ComingStep| {
            let restarts = step
                .restarts
                .iter()
                .map(|(id, setup)| json!({"node_id": id, "program": procedure.program(*id, *setup)}));
            json!({"step": step.name, "restarts": restarts.collect::<Value>()})
        };
        let down = self.observed.down_nodes();
        let node = |(id, host): (&BrokerId, &&str)| json!({"node_id": id, "host": host, "is_down": down.contains(id), "state": self.state(*id)});
        json!({
            "event": "plan",
            "schema_version": 1,
            "cluster_id": procedure.cluster_id,
            "route": procedure.route,
            "rolling": procedure.rolling.as_ref().map(|rolling| &rolling.change),
            "direction": self.direction,
            "nodes": self.hosts.iter().map(node).collect::<Value>(),
            "steps": procedure.steps.iter().map(step).collect::<Value>(),
            "coming": self.coming.steps.iter().map(coming).collect::<Value>(),
            "ends_at": self.coming.end,
        })
    }
}

/// `name` has the node and its host.
pub(super) fn service(name: &str, service: &ServiceView) -> String {
    let files: Vec<String> =
        service.changed_files.iter().map(|path| format!("  changes  {}\n", path.display())).collect();
    let notes: String = service.notes.iter().map(|note| wrapped("  note     ", note)).collect();
    format!("{name}\n{}{}{notes}", wrapped("  service  ", &service.name), files.concat())
}
