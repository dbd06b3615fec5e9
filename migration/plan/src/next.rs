//! Chooses the next step from what is observed. Pure.
//!
//! Going forward, that is the first step that is not complete. Going back, it is the first one that has begun, in
//! [that order](Procedure::steps_in_order).

use kedge_metadata_state::BrokerId;

use crate::{
    procedure::Procedure,
    state::{ClusterStatus, Direction, Entry, Fact, Nodes, Process, Progress, is_finished, recorded_progress},
    steps::{Pace, Phase, Restart, Setup, Step, StepName},
    world::Failure,
};

/// Older versions of Apache Kafka cannot run on a broker that has seen a finalization.
const OLDEST_RELEASE_AFTER_FINALIZE: (u8, u8) = (3, 7);

#[derive(Clone)]
pub struct Observation<'a> {
    pub procedure: &'a Procedure,
    pub nodes: Nodes,
    pub journal: Vec<Entry>,
    /// None on the offline route, and if the cluster does not answer during a restart.
    pub cluster: Option<ClusterStatus>,
}

#[derive(Debug, PartialEq, Eq)]
pub enum Next<'a> {
    End,
    /// `--back` cannot take this step back.
    Irreversible(&'a Step),
    /// Runs the operations of a step that restarts no node.
    Operations(&'a Step),
    /// Restarts the first of these nodes, and those of the others that can restart with it.
    Restart {
        step: &'a Step,
        setup: Setup,
        nodes: Vec<BrokerId>,
    },
}

impl<'a> Observation<'a> {
    /// How far a step has come, which decides between the journal, the hosts and the cluster.
    ///
    /// For a restart, only the nodes count. For a step that changes the phase, the cluster's phase overrules the
    /// journal, because the operator may have run or reverted the command by hand. But the phase alone never makes a
    /// step complete, since its later operations, such as the comparison after `start`, may be missing. For any other
    /// step, the journal decides.
    pub fn progress(&self, step: &Step) -> Progress {
        if is_finished(&self.journal) {
            return Progress::Complete;
        }
        if let Some(restart) = step.restart {
            return match [Direction::Forward, Direction::Back]
                .map(|direction| self.pending(step, restart, direction).is_empty())
            {
                [true, _] => Progress::Complete,
                [false, true] => Progress::NotBegun,
                [false, false] => Progress::Begun,
            };
        }
        let recorded = recorded_progress(&self.journal, step.name);
        if step.name == StepName::UpgradeFeatures && self.cluster.is_some_and(|cluster| cluster.has_new_features) {
            return recorded.max(Progress::Begun);
        }
        let Some(((before, after), cluster)) = step.name.phases().zip(self.cluster) else { return recorded };
        // The operator may have run commands by hand, so the cluster has the last word.
        match cluster.phase {
            phase if after < before && phase == before => recorded.min(Progress::Begun),
            phase if phase >= after => recorded.max(Progress::Begun),
            phase if phase > before => Progress::Begun,
            _ if step.name.is_irreversible() => Progress::NotBegun,
            _ => recorded.min(Progress::Begun),
        }
    }

    /// Whether the controllers have been started, and have not been stopped again.
    pub fn has_quorum(&self) -> bool {
        if self.procedure.rolling.is_some() {
            return self.procedure.voters().next().is_some();
        }
        self.procedure.steps.iter().any(|step| match step.name {
            StepName::Prepare | StepName::StartKraft => self.progress(step) == Progress::Complete,
            StepName::StartControllers => step.nodes.iter().all(|id| self.nodes[id].setup() > Setup::Original),
            _ => false,
        })
    }

    /// The nodes that should run and do not.
    pub fn down_nodes(&self) -> Vec<BrokerId> {
        let down = self.nodes.iter().filter(|(id, node)| {
            self.procedure.nodes[id].runs_in(node.setup()) && !matches!(node.process, Process::Running(..))
        });
        down.map(|(id, _)| *id).collect()
    }

    pub fn is_released(&self, id: BrokerId) -> bool {
        self.cluster.is_some_and(|cluster| cluster.released_voter == Some(id))
    }

    /// The first step whose restart was interrupted.
    pub fn interrupted_step(&self) -> Option<&'a Step> {
        let restarting = || self.nodes.values().filter(|node| node.is_restarting).filter_map(|node| node.intent);
        self.procedure.steps.iter().find(|step| restarting().any(|intent| intent.step == step.name))
    }

    /// Fails if a rollback has given up Apache Kafka's quorum, and has left brokers in migration mode. They would not register with a
    /// new quorum until they restart.
    pub fn check_rollback_is_finished(&self) -> Result<(), Failure> {
        let needs_format =
            self.procedure.step(StepName::FormatControllers).is_some_and(|it| self.progress(it) < Progress::Complete);
        let is_released = self.cluster.is_none_or(|cluster| cluster.phase == Phase::ZooKeeper);
        let mut of_brokers = self.procedure.steps.iter().filter(|step| step.name.enters_migration_mode());
        match needs_format && is_released && of_brokers.any(|step| self.progress(step) > Progress::NotBegun) {
            false => Ok(()),
            true => Err(Failure::Failed(
                "A rollback has removed the quorum. Brokers that are still in migration mode would not register with a new one, so \
                 finish the rollback with --back first."
                    .to_owned(),
            )),
        }
    }

    /// Whether a run with `--back` that ends with the step `until` gives this node its original setup, or that of a complete upgrade.
    pub fn returns_to_original(&self, id: BrokerId, until: Option<StepName>) -> bool {
        let mut reached = self.procedure.steps_in_order(Direction::Back).into_iter().take_while(|step| {
            self.is_within(step, Direction::Back, until)
                && (!step.name.is_irreversible() || self.progress(step) == Progress::NotBegun)
        });
        let is_return = |to: Setup| matches!(to, Setup::Original | Setup::NewProtocol) && to < self.nodes[&id].setup();
        reached.any(|step| step.nodes.contains(&id) && step.restart.is_some_and(|it| is_return(it.back_to)))
    }

    /// How many nodes a step still has to restart, if the steps before it are done first.
    pub fn restarts_left(&self, step: &Step, direction: Direction) -> usize {
        let Some(restart) = step.restart else { return 0 };
        let pending = self.pending(step, restart, direction).len();
        match (restart.pace, direction) {
            (Pace::One | Pace::Last | Pace::Together, _) => pending.min(1),
            (Pace::Remaining, Direction::Forward) => pending.min(step.nodes.len() - 1),
            (Pace::Remaining, Direction::Back) => pending.saturating_sub(1),
            (Pace::RemainingButOne, _) => pending.min(step.nodes.len() - 1).saturating_sub(1),
            (Pace::Rolling, _) => pending,
        }
    }

    /// An interrupted restart comes before anything else, because a node may be down.
    pub fn next(&self, direction: Direction) -> Next<'a> {
        let due = self.procedure.steps_in_order(direction).into_iter().find(|step| match direction {
            Direction::Forward => self.progress(step) < Progress::Complete,
            Direction::Back => self.progress(step) > Progress::NotBegun,
        });
        // A broker in migration mode cannot catch up while Apache Kafka's controllers hold ZooKeeper and do not work.
        let quorum_is_due = self.procedure.has_apache_controllers()
            && due.is_some_and(|step| {
                step.name.is_of_quorum() && (step.name, direction) != (StepName::Compare, Direction::Forward)
            });
        let interrupted = self.interrupted_step().filter(|step| !(quorum_is_due && step.name.enters_migration_mode()));
        let (step, direction) = match (interrupted, direction) {
            // A reverted node was being restored, and the later steps rely on it.
            (Some(step), Direction::Back) if Some(step) != due => (Some(step), Direction::Forward),
            (step, _) => (step.or(due), direction),
        };
        let Some(step) = step else { return Next::End };
        let is_taken_back = self.cluster.is_some_and(|cluster| cluster.phase == Phase::Final);
        let is_handing_over = step.name.in_handover(direction) == (StepName::OtherVoters, Direction::Forward);
        match (step.restart, direction) {
            // The voters have taken the quorum back during this restart. The node rejoins them, and the handover is repeated.
            (Some(restart), _) if is_handing_over && is_taken_back && self.interrupted_step().is_some() => {
                let nodes = self.nodes.iter().filter(|(_, node)| node.is_restarting).map(|(id, _)| *id).collect();
                Next::Restart {
                    step,
                    setup: if direction == Direction::Forward { restart.back_to } else { restart.to },
                    nodes,
                }
            }
            (_, Direction::Back) if step.name == StepName::CleanUp => self.next_back_in_clean_up(step),
            (_, Direction::Back) if step.name.is_irreversible() => Next::Irreversible(step),
            (None, _) => Next::Operations(step),
            (Some(restart), _) => {
                let setup = if direction == Direction::Forward { restart.to } else { restart.back_to };
                Next::Restart { step, setup, nodes: self.candidates(step, restart, direction) }
            }
        }
    }

    /// Only a node whose restart has not succeeded goes back. The operator may have removed the old files of the others.
    fn next_back_in_clean_up(&self, step: &'a Step) -> Next<'a> {
        match self.nodes.iter().find(|(_, node)| node.is_restarting) {
            Some((id, _)) => Next::Restart { step, setup: self.procedure.setup_before_clean_up(*id), nodes: vec![*id] },
            None => Next::Irreversible(step),
        }
    }

    /// The step at which a run with `--back` ends, if it ends before `next`.
    pub fn end_of_rollback(&self, next: &Next<'_>) -> Option<StepName> {
        let is_too_old = |id: &BrokerId| {
            self.procedure.nodes[id].apache_release.is_some_and(|it| it < OLDEST_RELEASE_AFTER_FINALIZE)
        };
        let was_finalized = self.journal.iter().any(|entry| entry.fact == Fact::WasFinalized);
        match next {
            Next::Irreversible(step) if step.name == StepName::RemoveLeftovers => Some(StepName::CleanUp),
            Next::Irreversible(step) => Some(step.name),
            Next::Restart { setup: Setup::Original, nodes, .. } if was_finalized && nodes.iter().any(is_too_old) => {
                Some(StepName::Finalize)
            }
            _ => None,
        }
    }

    /// Whether a step lies within `until`, the last one to carry out or to take back.
    pub fn is_within(&self, step: &Step, direction: Direction, until: Option<StepName>) -> bool {
        let steps = self.procedure.steps_in_order(direction);
        let position = |name| steps.iter().position(|it| it.name == name);
        until.is_none_or(|until| position(step.name) <= position(until))
    }

    /// The nodes from which a step chooses its next restart. None are left when it is done in this direction.
    fn pending(&self, step: &Step, restart: Restart, direction: Direction) -> Vec<BrokerId> {
        let has_arrived = |id: &BrokerId| self.nodes[id].setup() >= restart.to;
        let arrived = step.nodes.iter().filter(|id| has_arrived(id)).count();
        let needs_more = match (restart.pace, direction) {
            (Pace::One, Direction::Forward) => arrived == 0,
            (Pace::Remaining | Pace::RemainingButOne, Direction::Back) => arrived > 1,
            (Pace::RemainingButOne, Direction::Forward) => arrived + 1 < step.nodes.len(),
            (Pace::Last, Direction::Back) => arrived == step.nodes.len(),
            _ => true,
        };
        let is_pending = |id: &BrokerId| {
            let node = &self.nodes[id];
            // A node that has gone back is the concern of whichever step takes it forward again.
            let is_unfinished = node.is_unfinished_in(step.name) && (node.is_restarting || has_arrived(id));
            let needs_to_rejoin =
                step.name.in_handover(direction) == (StepName::FirstVoter, Direction::Back) && self.is_released(*id);
            is_unfinished || needs_to_rejoin || (needs_more && has_arrived(id) == (direction == Direction::Back))
        };
        step.nodes.iter().copied().filter(is_pending).collect()
    }

    fn is_active_controller(&self, id: BrokerId) -> bool {
        self.cluster.is_some_and(|cluster| cluster.active_controller == Some(id))
    }

    /// Orders the nodes of a rolling restart, the first one lowest. A node that is down comes first, because no other
    /// may be safe to stop until it is back. The released voter is next, because the quorum already does without it.
    /// The active controller is last, so that the role moves only once. In a rolling operation, the voters come before
    /// the other brokers, which then find controllers that understand whatever is new.
    fn restart_rank(&self, id: BrokerId) -> (bool, bool, bool, bool) {
        let follows_voters = self.procedure.rolling.is_some() && self.procedure.nodes[&id].voter_address.is_none();
        (self.nodes[&id].process != Process::None, !self.is_released(id), follows_voters, self.is_active_controller(id))
    }

    /// The next node, followed by the others of its rack.
    fn candidates(&self, step: &Step, restart: Restart, direction: Direction) -> Vec<BrokerId> {
        let mut pending = self.pending(step, restart, direction);
        if restart.pace == Pace::Together {
            return pending;
        }
        let is_down = |id: &BrokerId| self.nodes[id].process == Process::None;
        pending.sort_by_key(|id| self.restart_rank(*id));
        // They start together, because one may be the last in-sync replica of another's partition.
        let is_urgent = |id: &BrokerId| self.nodes[id].is_restarting || (direction == Direction::Back && is_down(id));
        if pending.iter().any(is_urgent) {
            pending.retain(is_urgent);
            return pending;
        }
        let leaves_one =
            restart.pace == Pace::RemainingButOne || (restart.pace, direction) == (Pace::Remaining, Direction::Back);
        if leaves_one && pending.len() > 1 {
            // Another step restarts the last node.
            pending.pop();
        }
        let shared_rack = |id: &BrokerId| {
            let node = &self.procedure.nodes[id];
            node.rack.as_ref().filter(|_| {
                !matches!(restart.pace, Pace::One | Pace::Last)
                    && node.voter_address.is_none()
                    && !self.is_active_controller(*id)
            })
        };
        let first = pending[0];
        pending.retain(|id| *id == first || (shared_rack(id).is_some() && shared_rack(id) == shared_rack(&first)));
        pending
    }
}
