//! The runbook of a plan, in Markdown. Pure.
//!
//! It walks the steps of a run, forward and then back, and prints the [operations] of each. `operation` has the text of one operation,
//! `restart` that of a node's restart, and `prose` what is said about a step. `apache_quorum` has what only the route `apache` needs.
//! `tests` compares the result with what the engine does.
//!
//! The code blocks have the marks that `kedge_harness::page` describes, so that a test can follow them. Markdown viewers do not show the
//! marks.

mod apache_quorum;
mod monitoring;
mod operation;
mod preface;
mod prose;
mod restart;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;

use kedge_files::names::run::CLIENT_FILE;
use kedge_metadata_state::BrokerId;

use crate::{
    commands::{CommandLine, Commands, Value},
    files::{Files, controller_file_name},
    layout::Layout,
    operations::{self, Operation},
    procedure::Procedure,
    routes::{Plan, Route},
    state::{ClusterStatus, Direction},
    steps::{Setup, Step, StepName, Target},
};

struct Runbook<'a> {
    layout: &'a Layout<'a>,
    files: &'a Files,
    procedure: &'a Procedure,
    commands: Commands,
    text: String,
    phase: &'static str,
    /// The mark of commands that apply only to one outcome of an earlier command.
    condition: String,
    /// The node on whose host the last commands of this step have run.
    current_node: Option<BrokerId>,
    /// The nodes whose migration file an earlier step has written.
    written: BTreeSet<BrokerId>,
    /// The last step for which the facts have been read from a controller's log.
    step_with_facts: Option<StepName>,
}

/// The commands with the variables that the runbook's first code block sets.
fn commands(layout: &Layout<'_>, files: &Files) -> Commands {
    Commands {
        cluster_id: Value::variable("CLUSTER"),
        zookeeper: Value::variable("ZOOKEEPER"),
        brokers: Value::variable("BROKERS"),
        controllers: Value::variable("CONTROLLERS"),
        voters: layout.voters.clone(),
        target: layout.target,
        release_version: layout.release_version().map(Value::text),
        plan_dir: Value::variable("PLAN"),
        from: layout.paths.from.as_ref().map(Value::text),
        command_config: layout.paths.command_config.as_ref().map(Value::text),
        controller_config: files.texts.contains_key(CLIENT_FILE).then(|| plan_file(CLIENT_FILE)),
        time: "$(date +%Y%m%d-%H%M%S)".to_owned(),
        wait_timeout: None,
        has_canary: true,
        signing_key: None,
    }
}

fn plan_file(name: &str) -> Value {
    Value::variable("PLAN").join(name)
}

pub fn runbook(layout: &Layout<'_>, plan: &Plan, files: &Files) -> String {
    let mut procedure = Procedure::new(layout, files, String::new());
    procedure.add_clean_up();
    let mut book = Runbook {
        layout,
        files,
        procedure: &procedure,
        commands: commands(layout, files),
        text: String::new(),
        phase: "",
        condition: String::new(),
        current_node: None,
        written: BTreeSet::new(),
        step_with_facts: None,
    };
    book.introduction(plan);
    book.preparations(plan);
    book.monitoring(&plan.monitoring);
    for step in &procedure.steps {
        book.heading(&format!("{}. {} (`{}`)", book.number(step), step.name.title(), step.name));
        book.step(step, Direction::Forward);
    }
    procedure.steps.split_inclusive(|step| step.name.is_irreversible()).for_each(|steps| book.rollback(steps));
    book.text
}

/// What a run does in a step that restarts no node, if nothing has interrupted the step.
fn operations_of(step: &Step, direction: Direction) -> Vec<Operation> {
    let phase = step.name.phases().map(|(before, after)| if direction == Direction::Forward { before } else { after });
    let status = phase.map(|phase| ClusterStatus { phase, ..ClusterStatus::default() });
    let operations = operations::of_step(step, direction, status);
    [operations.before, operations.changes].concat()
}

/// The mark `run=` of a step's commands. A test follows one such phase at a time.
fn phase(step: StepName, direction: Direction) -> &'static str {
    use StepName as S;
    let (forward, back) = match step {
        S::Preflight => ("upgrade-brokers", ""),
        S::FormatControllers => ("prepare", "restore"),
        S::LastBroker | S::Compare => ("migrate", "restore"),
        S::Rehearse | S::StartControllers | S::FirstBroker | S::OtherBrokers | S::Prepare | S::CheckBrokers => {
            ("prepare", "restore")
        }
        S::FirstUpgrade | S::OtherUpgrades => ("upgrade-brokers", "downgrade"),
        S::RaiseProtocol => ("raise-protocol", ""),
        S::Migrate | S::StopBrokers | S::Export | S::Adopt => ("migrate", "back"),
        S::KraftBrokers => ("kraft", "leave-kraft"),
        S::Finalize | S::StartKraft => ("finish", ""),
        S::ConvertFiles
        | S::ReplaceBrokers
        | S::OnlyVoter
        | S::FirstVoter
        | S::Handover
        | S::OtherVoters
        | S::FirstKafka4
        | S::OtherKafka4 => ("handover", "take-back"),
        S::UpgradeFeatures => ("upgrade", ""),
        S::CleanUp | S::RemoveLeftovers => ("clean-up", ""),
        S::RaiseFeatures => unreachable!("only a run adds it"),
        S::CheckCluster
        | S::WriteFiles
        | S::Restart
        | S::FirstNode
        | S::OtherNodes
        | S::FirstPassiveVoter
        | S::PassiveVoters
        | S::Take
        | S::LastVoter => unreachable!("a rolling operation has no runbook"),
    };
    if direction == Direction::Forward { forward } else { back }
}

impl Runbook<'_> {
    fn step(&mut self, step: &Step, direction: Direction) {
        self.phase = phase(step.name, direction);
        self.current_node = None;
        self.introduce(step, direction);
        match step.restart {
            Some(restart) => self.restart_nodes(step, restart, direction),
            None => operations_of(step, direction).into_iter().for_each(|it| self.operation(step.name, it)),
        }
        self.conclude(step.name, direction);
    }

    /// Takes these steps back, except the last one, which is irreversible.
    fn rollback(&mut self, steps: &[Step]) {
        let (end, steps) = steps.split_last().expect("no part of a split is empty");
        let has_commands = |step: &&Step| step.restart.is_some() || !operations_of(step, Direction::Back).is_empty();
        let in_order = self.procedure.steps_in_order(Direction::Back).into_iter().filter(|step| steps.contains(step));
        for (index, step) in in_order.filter(has_commands).enumerate() {
            if index == 0 {
                self.introduce_rollback(end);
            }
            self.say(&format!("### Take back step {} (`{}`)", self.number(step), step.name));
            self.step(step, Direction::Back);
        }
    }

    fn number(&self, step: &Step) -> usize {
        self.procedure.position(step.name).expect("it is a step of the procedure") + 1
    }

    /// The properties file with which a node runs in this setup.
    fn file(&self, id: BrokerId, setup: Setup) -> Value {
        let layout = self.layout;
        match (setup, self.procedure.nodes[&id].is_broker()) {
            (Setup::Original | Setup::Stopped, _) => Value::Text(layout.broker_file(id)),
            (Setup::Upgraded, _) => Value::Text(layout.sibling_file(id, "upgrade")),
            (Setup::NewProtocol, _) => Value::Text(layout.sibling_file(id, "protocol")),
            (Setup::Migration, true) => Value::Text(layout.migration_file(id)),
            (Setup::SelfContained, _) if layout.target == Target::Apache3 => self.file(id, Setup::Apache3),
            (Setup::Apache3, true) => Value::Text(layout.sibling_file(id, "kraft-3")),
            (Setup::Apache3, false) => plan_file(&format!("controller-{id}-kraft-3.properties")),
            (_, true) => Value::Text(layout.sibling_file(id, "kraft")),
            // The offline route derives a controller's file from that of the first broker.
            (Setup::Migration, false) if layout.route == Route::Offline => self.file(layout.first_broker(), setup),
            (_, false) if layout.route == Route::Offline => {
                Value::Text(layout.sibling_file(layout.first_broker(), &format!("controller-{id}")))
            }
            (Setup::Migration, false) => plan_file(&controller_file_name(id)),
            (_, false) => plan_file(&format!("controller-{id}-kraft.properties")),
        }
    }

    /// Whether the new files get values from a broker's original file or from the plan's directory.
    fn has_references(&self) -> bool {
        self.files.texts.values().any(|text| text.contains("${"))
    }

    fn say(&mut self, paragraph: &str) {
        self.text.push_str(&format!("\n{paragraph}\n"));
    }

    fn heading(&mut self, title: &str) {
        self.say(&format!("## {title}"));
    }

    /// Begins the commands for one node's host, unless they have begun.
    fn on(&mut self, id: BrokerId) {
        if self.current_node.replace(id) != Some(id) {
            self.say(&format!("On **{}** ({}):", self.layout.host(id), self.procedure.node_name(id)));
        }
    }

    fn block(&mut self, marks: &str, command: &str) {
        self.say(&format!("```sh {}\n{command}\n```", marks.trim_end()));
    }

    fn run(&mut self, marks: &str, command: &str) {
        self.block(&format!("run={} {}{marks}", self.phase, self.condition), command);
    }

    fn kedge(&mut self, marks: &str, line: CommandLine) {
        self.run(marks, &line.for_shell("kedge"));
    }
}
