//! The commands that stop and start nodes. Pure.
//!
//! Which voter is released, or leads later, is not known in advance. Its commands have the mark `if-released=ID` or `if-leader=ID`, and
//! those of the others `unless-released=ID` or `unless-leader=ID`.

use kedge_metadata_state::BrokerId;

use super::Runbook;
use crate::{
    operations::{self, ClusterOperation, Operation},
    routes::Route,
    state::{Direction, Intent},
    steps::{FAULT_TOLERANT_VOTERS, Pace, Restart, Setup, Step, StepName},
};

/// What a node is started as.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Program {
    Apache,
    /// The installation to which the plan upgrades.
    Apache3,
    Apache4,
    Kedge,
}

impl Program {
    /// The program's mark in a code block, and the shell variable with its installation directory.
    pub(super) fn mark_and_home(self) -> (&'static str, &'static str) {
        match self {
            Program::Apache => ("apache", "KAFKA_HOME"),
            Program::Apache3 => ("apache-3", "KAFKA_3_HOME"),
            Program::Apache4 => ("apache-4", "KAFKA_4_HOME"),
            Program::Kedge => ("kedge", "KEDGE_HOME"),
        }
    }
}

/// The nodes that a step may restart, and the mark of the condition under which it does.
fn nodes_and_condition(step: &Step, pace: Pace, direction: Direction) -> (&[BrokerId], Option<&'static str>) {
    let nodes = step.nodes.as_slice();
    match (step.name, direction, pace) {
        // One of the first two voters is a follower.
        (StepName::FirstVoter, Direction::Forward, _) => (&nodes[..2], Some("if-released")),
        (StepName::OtherVoters, Direction::Forward, _) => (nodes, Some("unless-released")),
        (StepName::FirstVoter, Direction::Back, _) => (nodes, Some("if-leader")),
        (StepName::OtherVoters, Direction::Back, _) => (nodes, Some("unless-leader")),
        (_, _, Pace::One) => (&nodes[..1], None),
        (_, _, Pace::Remaining) => (&nodes[1..], None),
        (_, _, Pace::RemainingButOne) => (&nodes[1..nodes.len() - 1], None),
        (_, _, Pace::Last) => (&nodes[nodes.len() - 1..], None),
        _ => (nodes, None),
    }
}

impl Runbook<'_> {
    pub(super) fn restart_nodes(&mut self, step: &Step, restart: Restart, direction: Direction) {
        let (from, to) = match direction {
            Direction::Forward => (restart.back_to, restart.to),
            Direction::Back => (restart.to, restart.back_to),
        };
        let (nodes, condition) = nodes_and_condition(step, restart.pace, direction);
        let releases = (step.name, direction) == (StepName::FirstVoter, Direction::Forward);
        if releases {
            let release = |id: &BrokerId| self.commands.of_cluster(ClusterOperation::Release(*id)).for_shell("kedge");
            self.run("release", &nodes.iter().map(release).collect::<Vec<_>>().join(" ||\n"));
        }
        for batch in nodes.chunks(if restart.pace == Pace::Together { nodes.len() } else { 1 }) {
            self.condition = condition.map(|mark| format!("{mark}={} ", batch[0])).unwrap_or_default();
            if releases {
                self.say(&format!("### If voter {} was released", batch[0]));
            }
            batch.iter().for_each(|id| self.restart(step, direction, *id, (from, to)));
            let mut started = batch.iter().map(|id| &self.procedure.nodes[id]).filter(|node| node.runs_in(to));
            let has_broker = started.any(|node| node.is_broker());
            if has_broker {
                if restart.pace == Pace::Together {
                    self.say("Repeat the first command until it prints nothing. The second one may fail.");
                }
                self.kedge("again silent", self.commands.list_under_replicated());
            }
            if direction == Direction::Forward {
                self.wait_for_voter(step.name, batch[0]);
            }
            for operation in operations::after_restart(has_broker) {
                self.operation(step.name, Operation::Cluster(*operation));
            }
        }
        self.condition.clear();
    }

    fn restart(&mut self, step: &Step, direction: Direction, id: BrokerId, (from, to): (Setup, Setup)) {
        let is_first = step.name == StepName::LastBroker || id == step.nodes[0];
        for operation in operations::before_restart(self.procedure, id, Intent { step: step.name, setup: to }, is_first)
        {
            self.operation(step.name, operation);
        }
        self.on(id);
        let node = &self.procedure.nodes[&id];
        if node.runs_in(from) && node.runs_in(to) {
            self.wait_until_safe(step, direction, id);
        }
        if node.runs_in(from) {
            self.stop(id, from);
        }
        if node.runs_in(to) {
            let (mark, home) = self.program(id, to).mark_and_home();
            let command = format!("\"${home}/bin/kafka-server-start.sh\" -daemon {}", self.file(id, to));
            self.run(&format!("start={mark} node={id}"), &command);
        }
    }

    fn wait_until_safe(&mut self, step: &Step, direction: Direction, id: BrokerId) {
        let (layout, node) = (self.layout, &self.procedure.nodes[&id]);
        let mut earlier = self.procedure.steps.iter().take_while(|it| it.name != step.name);
        let is_quorum_gone =
            layout.route == Route::Apache && direction == Direction::Back && step.name.enters_migration_mode();
        let has_quorum = !is_quorum_gone
            && earlier
                .any(|it| matches!(it.name, StepName::StartControllers | StepName::Prepare | StepName::StartKraft));
        let ends_majority = has_quorum && node.voter_address.is_some() && layout.voters.len() < FAULT_TOLERANT_VOTERS;
        let has_downtime = ends_majority || (node.is_broker() && layout.cluster.partitions_without_spare_replica > 0);
        let options = self.commands.safe_to_restart_options(has_quorum, has_downtime);
        let options = options.words(if is_quorum_gone { "--without-quorum" } else { "" });
        self.run("", &options.for_shell(&format!("kedge migrate safe-to-restart {id}")));
    }

    fn stop(&mut self, id: BrokerId, setup: Setup) {
        let (_, home) = self.program(id, setup).mark_and_home();
        let name = self.procedure.node_name(id);
        let command = match self.layout.shares_its_host(id) {
            false => format!("\"${home}/bin/kafka-server-stop.sh\""),
            true => format!(
                "# This host has other nodes, which kafka-server-stop.sh would stop too.\n\
                 kill \"${{{}_PID:?set it to the process ID of {name}}}\"",
                name.to_ascii_uppercase().replace(' ', "_")
            ),
        };
        self.run(&format!("stop={id}"), &command);
    }

    /// Waits until a voter that the handover has replaced has its role in the quorum.
    fn wait_for_voter(&mut self, step: StepName, id: BrokerId) {
        let role = match step {
            StepName::OnlyVoter => "  leader",
            StepName::FirstVoter => "  follower",
            StepName::OtherVoters => "",
            _ => return,
        };
        self.say("Repeat this command until it shows the line below:");
        self.kedge("again", self.commands.describe_voters());
        self.say(&format!("```expected\n…\nvoter    {id:<6} Apache Kafka{role} …\n```"));
    }

    pub(super) fn program(&self, id: BrokerId, setup: Setup) -> Program {
        let node = &self.procedure.nodes[&id];
        match setup {
            Setup::Original if node.apache_release.is_some() => Program::Apache,
            Setup::Upgraded => Program::Apache3,
            Setup::NewProtocol if self.procedure.position(StepName::FirstUpgrade).is_some() => Program::Apache3,
            Setup::NewProtocol => Program::Apache,
            Setup::Migration if node.keeps_apache_kafka => self.program(id, Setup::NewProtocol),
            Setup::Apache3 => self.program(id, Setup::NewProtocol),
            Setup::Apache4 => Program::Apache4,
            Setup::SelfContained => self.program(id, self.procedure.setup_before_clean_up(id)),
            Setup::Original | Setup::Stopped | Setup::Migration | Setup::KedgeKraft => Program::Kedge,
            Setup::Changed | Setup::Other => unreachable!("a rolling operation has no runbook"),
        }
    }
}
