//! The loop of `kedge migrate run` and `kedge rolling`: observe, choose the next step, and carry it out. Pure.
//!
//! # Why a run can be killed and repeated
//!
//! A run may be killed at any moment, and the next one may start on another machine, in either direction. It continues
//! where the last one stopped, restarts no node a second time, and never stops a node that the cluster needs.
//!
//! That holds because the engine keeps nothing that the next run would need. Each round of `run_steps` observes the
//! hosts, the journal and the cluster afresh, and [`Observation::next`] derives the next step from that alone. Resuming
//! is thus the same code as starting. The first failure ends the run, and there is no clean-up that could itself be
//! interrupted.
//!
//! Whatever the next run must know is stored *before* the action that it describes:
//!
//! - For a restart, the node's host stores the [`Intent`](crate::state::Intent) before it stops the node, and marks it
//!   complete only when the node is healthy again. If the stop came first, the next run would find a node that is down
//!   for no known reason, and refuse to continue. `engine/restart.rs` has the details.
//! - For any other step, `run_operations` runs the checks, records `Began` in the journal, makes the changes, and
//!   records `Completed`. If `Began` came after a change, `--back` would skip a step that has left something behind. If
//!   `Completed` came before the last change, the next run would skip that change. So a step that has begun is repeated
//!   from its start, and its operations must be safe to repeat.
//!
//! The journal can be wrong, because an operator may run commands by hand. For a step that changes the cluster's phase,
//! [`Observation::progress`] therefore lets the cluster overrule it. If something that this run has finished is needed
//! again, something else has changed the cluster, and the run stops and does not fight it
//! (`check_nothing_is_reverted`).
//!
//! Only one run acts at a time, by the locks that `kedge_run` takes on the hosts. There are two limits. A cluster
//! command that was running when its run was killed finishes without the lock, so the next run may meet its result at
//! any time. And the check before a restart reserves nothing, so another broker can fail just after it.
//!
//! # Adding a step
//!
//! Paths are relative to `migration/plan/src`. The compiler finds the exhaustive matches, but not those marked with an
//! asterisk, which have a default.
//!
//! 1. **Declare** it in `steps.rs`: a [`StepName`] with its `title`, and its place in `Steps::live`, `handover`,
//!    `apache` or `offline`\*. Decide on its `approval`\*, `is_irreversible`\*, `is_check`\* and `phases`\*. The name is stored in
//!    `plan.json` and in the journal, and is a value of `--until` and `--approve`, so it can never change. An existing
//!    `plan.json` keeps the steps with which it was written.
//! 2. **Decide** what it does in `operations.rs`\*. A step that restarts nodes needs only a
//!    [`Restart`](crate::steps::Restart), and `before_restart` for the files that it writes. Any other step lists its
//!    operations in [`operations::of_step`], for both directions. `next.rs` needs a change only if neither the journal
//!    nor the phase shows the step's progress.
//! 3. **Execute** a new kind of operation. Its command line goes into `commands.rs`. In `migration/run/src/driver.rs`,
//!    `execute_in_cluster`\* says what its exit codes mean, and `execute_on_host` runs it on a node. Work on a host
//!    that is no `kedge` command is a `Task` (`protocol.rs` and `tasks.rs` there). `driver/evidence.rs`\* has what the
//!    operator sees before an approval.
//! 4. **Render** it. The runbook is generated from the same steps and operations. It needs the step's introduction in
//!    `runbook/prose.rs` (`introduce_forward` and `introduce_back`\*), its mark `run=` in `phase` in `runbook.rs`, and
//!    the text of a new operation in `runbook/operation.rs`. Also describe the step in `docs/run.md`.
//! 5. **Test** it. Give its operations their preconditions and effects in `Simulation::apply`\*
//!    (`../tests/it/simulation.rs`). The tests in `../tests/it/runs.rs` then kill a run before and after each change,
//!    and continue in both directions. `runbook/tests.rs` checks that the runbook does what the engine does, and
//!    `compat-tests/tests/real/migration/plan` runs both on real clusters. The runbook's snapshots change too. The
//!    harness does not compile until `compat-tests/harness/src/chaos/schedule/model.rs` handles a new operation.
//! 6. **Promise** its name, and generate `docs/cli.md` again (`docs/changes.md#a-command-or-a-flag`).
//!
//! On a live route, `carry_out` starts the run's canary before every step but those that it names, and the canary
//! creates its topic. A step cannot rely on that topic, because `--no-canary` turns the canary off, and a canary that
//! cannot write only causes a warning at its start.
//!
//! The step must guarantee the following:
//!
//! - Its `before` operations change nothing in the cluster, because a step whose checks fail counts as not begun.
//! - Each of its `changes` can be repeated after it has been applied in part or in full. A command that is refused the
//!   second time must be left out according to the observed phase, as `Migrate` and `Finalize` do.
//! - Its operations for [`Direction::Back`] work from any point at which it can be interrupted. If there are none that
//!   restore the cluster, it is irreversible and needs an approval.
//! - It stops a node only through a `Restart`, and keeps nothing in memory or on the machine of the run that a later
//!   step needs. If `--back` has to restore a value that the step overwrites, the step stores it first, such as in a
//!   new [`Fact`] of the journal. When the step is repeated, it must keep the value that it stored the first time.
//! - It fails with [`Failure::NotYet`] only if waiting can help, because the engine then repeats the operation.

mod restart;

use std::{collections::BTreeSet, time::Duration};

use kedge_metadata_state::{BrokerId, history::CanaryTotals};

use crate::{
    next::{Next, Observation},
    operations::{self, ApacheOperation, Operation},
    procedure::Procedure,
    state::{Direction, Entry, Fact, Progress, is_finished, recorded_progress},
    steps::{Phase, Setup, Step, StepName},
    world::{Event, Failure, World},
};

/// A wait polls after a twentieth of the time that it has taken so far, within these bounds.
const POLL_INTERVAL_MIN: Duration = Duration::from_millis(100);
const POLL_INTERVAL_MAX: Duration = Duration::from_secs(5);
/// How long a check may keep failing. That covers an election, the nodes' registrations, and the session of a failed run.
const CHECK_TIMEOUT: Duration = Duration::from_secs(90);
/// The journal of a StatefulSet has to fit into a ConfigMap. The run's log has the whole reason.
const RECORDED_REASON_CHARS: usize = 2000;

#[derive(Clone, Copy, Debug)]
pub struct Options {
    pub direction: Direction,
    /// The last step to carry out, or to take back.
    pub until: Option<StepName>,
    pub restarts_racks: bool,
    /// For each wait.
    pub timeout: Duration,
    /// How long a restarted node must stay healthy.
    pub quiet_period: Duration,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Outcome {
    Complete,
    /// It has got as far as [`Options::until`].
    Reached(StepName),
    NeedsApproval(StepName),
    /// `--back` cannot take this step back.
    Irreversible(StepName),
}

pub struct Engine<'a, 'w, W> {
    procedure: &'a Procedure,
    options: Options,
    world: &'w mut W,
    current_step: Option<StepName>,
    /// The steps that were done when this run last looked, and the nodes that it has restarted in each.
    done_steps: BTreeSet<StepName>,
    done_restarts: BTreeSet<(StepName, BrokerId, Setup)>,
}

/// Why a run does not go forward beside a node that has failed.
pub fn not_running(procedure: &Procedure, id: BrokerId) -> Failure {
    Failure::Failed(format!(
        "The service of {} is not running, and this run has not stopped it. Find the cause, and start it.",
        procedure.node_name(id)
    ))
}

impl<'a, 'w, W: World> Engine<'a, 'w, W> {
    pub fn new(procedure: &'a Procedure, options: Options, world: &'w mut W) -> Self {
        Engine {
            procedure,
            options,
            world,
            current_step: None,
            done_steps: BTreeSet::new(),
            done_restarts: BTreeSet::new(),
        }
    }

    /// The hosts of a run that was killed keep their locks until they notice that, and have finished their last request.
    pub fn lock(&mut self) -> Result<(), Failure> {
        self.wait(CHECK_TIMEOUT, |world| match world.try_lock()? {
            true => Ok(()),
            false => Err(Failure::NotYet("another run is acting on this cluster".to_owned())),
        })
    }

    pub fn observe(&mut self) -> Result<Observation<'a>, Failure> {
        let procedure = self.procedure;
        let ids = procedure.node_ids();
        let nodes = self.world.inspect(&ids)?;
        let mut observed = Observation { procedure, nodes, journal: self.world.journal()?, cluster: None };
        let has_quorum = observed.has_quorum();
        observed.cluster = match observed.interrupted_step() {
            _ if procedure.is_offline() || is_finished(&observed.journal) => None,
            // The cluster may need the node that is down.
            Some(_) => match self.world.cluster(has_quorum) {
                Err(Failure::NotYet(_)) => None,
                answer => Some(answer?),
            },
            None => {
                let down =
                    observed.down_nodes().first().map(|id| format!("{} is not running", procedure.node_name(*id)));
                let explain = |failure: Failure| match &down {
                    Some(down) => failure.about(down),
                    None => failure,
                };
                Some(self.wait(CHECK_TIMEOUT, |world| world.cluster(has_quorum).map_err(explain))?)
            }
        };
        Ok(observed)
    }

    pub fn run(&mut self) -> Result<Outcome, Failure> {
        let outcome = self.run_steps();
        if let Some(step) = self.current_step {
            let fact = match &outcome {
                Ok(_) => Fact::RunEnded,
                Err(failure) => Fact::Paused {
                    reason: failure.to_string().chars().take(RECORDED_REASON_CHARS).collect(),
                    down_nodes: self.down_nodes().unwrap_or_default(),
                },
            };
            // Only the report reads this, and shows a run without it as interrupted.
            let _ = self.record(step, fact);
        }
        outcome
    }

    fn down_nodes(&mut self) -> Result<Vec<BrokerId>, Failure> {
        let nodes = self.world.inspect(&self.procedure.node_ids())?;
        Ok(Observation { procedure: self.procedure, nodes, journal: Vec::new(), cluster: None }.down_nodes())
    }

    fn run_steps(&mut self) -> Result<Outcome, Failure> {
        loop {
            let observed = self.observe()?;
            if self.options.direction == Direction::Forward {
                observed.check_rollback_is_finished()?;
            }
            let next = observed.next(self.options.direction);
            let step = match &next {
                Next::End => return Ok(Outcome::Complete),
                Next::Irreversible(step) | Next::Operations(step) | Next::Restart { step, .. } => *step,
            };
            if let Some(until) =
                self.options.until.filter(|_| observed.interrupted_step().is_none() && !self.is_wanted(&observed, step))
            {
                return Ok(Outcome::Reached(until));
            }
            if let Some(irreversible) = observed.end_of_rollback(&next) {
                return Ok(Outcome::Irreversible(irreversible));
            }
            self.check_nothing_is_reverted(&observed, step, &next)?;
            if self.current_step != Some(step.name) {
                let approval = step.approval().filter(|_| self.needs_approval(&observed, step));
                if approval.is_some_and(|approval| !self.world.approves(step.name, approval)) {
                    // The canary has gone on while the operator decided.
                    if let Some(previous) = self.current_step.filter(|previous| self.has_canary(*previous)) {
                        self.check_canary(previous)?;
                    }
                    return Ok(Outcome::NeedsApproval(step.name));
                }
                if self.current_step.replace(step.name).is_none() {
                    self.record(step.name, Fact::RunBegan { user: self.world.user() })?;
                }
                self.world.emit(Event::Step { step: step.name, direction: self.options.direction });
                if approval.is_some() {
                    self.record(step.name, Fact::Approved)?;
                    // The answer may have taken hours.
                    continue;
                }
            }
            self.check_all_nodes_run(&observed, &next)?;
            self.carry_out(&observed, step, next)?;
        }
    }

    fn carry_out(&mut self, observed: &Observation<'_>, step: &Step, next: Next<'_>) -> Result<(), Failure> {
        if self.options.direction == Direction::Back && self.procedure.rolling.is_none() {
            self.record_finalization(observed)?;
        }
        let has_canary = self.has_canary(step.name);
        if has_canary {
            self.check_canary(step.name)?;
        }
        self.emit_remaining(observed);
        let result = match next {
            Next::Restart { setup, nodes, .. } => self.restart(observed, step, setup, &nodes),
            _ => self.run_operations(observed, step),
        };
        if has_canary { result.and(self.check_canary(step.name)) } else { result }
    }

    /// Records an undone finalization in the journal, because `--back` must still know of it when the quorum is
    /// stopped.
    fn record_finalization(&mut self, observed: &Observation<'_>) -> Result<(), Failure> {
        let Some(cluster) = observed.cluster.filter(|cluster| cluster.phase < Phase::Final) else { return Ok(()) };
        if cluster.was_finalized && observed.journal.iter().all(|entry| entry.fact != Fact::WasFinalized) {
            self.record(StepName::Finalize, Fact::WasFinalized)?;
        }
        match recorded_progress(&observed.journal, StepName::Finalize) {
            Progress::NotBegun => Ok(()),
            // It was refused or undone.
            Progress::Begun | Progress::Complete => self.record(StepName::Finalize, Fact::Completed),
        }
    }

    fn run_operations(&mut self, observed: &Observation<'_>, step: &Step) -> Result<(), Failure> {
        let direction = self.options.direction;
        let operations = operations::of_step(step, direction, observed.cluster);
        let checked = operations.before.into_iter().try_for_each(|operation| self.execute(operation));
        checked.map_err(|failure| self.after_refusal(observed, step, failure))?;
        if (step.name, direction) == (StepName::Adopt, Direction::Back) {
            // Cancelling the last adopted node also cancels the export.
            self.record(StepName::Export, Fact::Began)?;
        }
        self.record(step.name, Fact::Began)?;
        operations.changes.into_iter().try_for_each(|operation| self.execute(operation))?;
        self.done_steps.insert(step.name);
        self.record(step.name, Fact::Completed)
    }

    /// If ZooKeeper cannot have the cluster back, Apache Kafka's stopped controllers are the only ones that can lead it.
    fn after_refusal(&mut self, observed: &Observation<'_>, step: &Step, failure: Failure) -> Failure {
        let is_without_controller = (step.name, self.options.direction)
            == (StepName::FormatControllers, Direction::Back)
            && observed.cluster.is_some_and(|cluster| cluster.phase > Phase::ZooKeeper);
        let Some(start) = self.procedure.step(StepName::StartControllers).filter(|_| is_without_controller) else {
            return failure;
        };
        match self.restart(observed, start, Setup::Migration, &start.nodes) {
            Ok(()) => Failure::Failed(format!(
                "{failure}\nThe controllers run again, and the cluster stays with them. After their start, Apache Kafka writes \
                 all metadata to ZooKeeper again, so the next attempt may succeed."
            )),
            Err(other) => other.about(&format!("{failure}\nThe cluster has no controller, and their start has failed")),
        }
    }

    fn is_wanted(&self, observed: &Observation<'_>, step: &Step) -> bool {
        observed.is_within(step, self.options.direction, self.options.until)
    }

    fn needs_approval(&self, observed: &Observation<'_>, step: &Step) -> bool {
        let has_begun = observed.progress(step) > Progress::NotBegun;
        // An upgrade that has begun may have been refused, or may have raised only some features.
        self.options.direction == Direction::Forward && (!has_begun || step.name == StepName::UpgradeFeatures)
    }

    /// A run does nothing twice, so that it never fights with an operator or with configuration management.
    fn check_nothing_is_reverted(
        &mut self,
        observed: &Observation<'_>,
        step: &Step,
        next: &Next<'_>,
    ) -> Result<(), Failure> {
        let was_done = self.done_steps.contains(&step.name);
        if let Next::Restart { setup, nodes, .. } = next
            && (was_done || self.done_restarts.contains(&(step.name, nodes[0], *setup)))
        {
            return Err(Failure::Failed(format!(
                "The service of {} has been changed since the step {}. Pause the configuration management of its host. The \
                 next run restores the service.",
                self.procedure.node_name(nodes[0]),
                step.name
            )));
        }
        if was_done {
            return Err(Failure::Failed(format!(
                "The result of the step {} has been changed outside this run. See kedge status. The next run repeats the step.",
                step.name
            )));
        }
        // Without the cluster's answer, the journal may be out of date.
        if self.options.direction == Direction::Forward && observed.interrupted_step().is_none() {
            self.done_steps.extend(self.procedure.steps.iter().map(|it| it.name).take_while(|name| *name != step.name));
        }
        Ok(())
    }

    /// Going forward needs every node to run. `--back` has to work when a node does not start, so it relies on the
    /// check before each restart.
    fn check_all_nodes_run(&self, observed: &Observation<'_>, next: &Next<'_>) -> Result<(), Failure> {
        let is_finishing = matches!(next, Next::Restart { step, nodes, .. } if nodes.iter().any(|id| observed.nodes[id].is_unfinished_in(step.name)));
        match observed.down_nodes().into_iter().find(|id| !observed.nodes[id].is_restarting) {
            Some(id) if self.options.direction == Direction::Forward && !is_finishing => {
                Err(not_running(self.procedure, id))
            }
            _ => Ok(()),
        }
    }

    /// The canary creates a topic. The first check must change nothing, and the last step deletes that topic.
    fn has_canary(&self, step: StepName) -> bool {
        !self.procedure.is_offline()
            && !matches!(step, StepName::Rehearse | StepName::Preflight | StepName::RemoveLeftovers)
    }

    fn check_canary(&mut self, step: StepName) -> Result<(), Failure> {
        let totals = self.world.canary();
        let CanaryTotals { lost, duplicated, .. } = totals;
        if totals != CanaryTotals::default() {
            self.record(step, Fact::Canary { totals })?;
        }
        match lost + duplicated {
            0 => Ok(()),
            _ => Err(Failure::Failed(format!(
                "The canary has lost {lost} and duplicated {duplicated} acknowledged records. Look for unclean leader \
                 elections in the brokers' logs before you continue."
            ))),
        }
    }

    fn emit_remaining(&mut self, observed: &Observation<'_>) {
        let is_reachable = |step: &&Step| {
            self.options.direction == Direction::Forward
                || !step.name.is_irreversible()
                || observed.progress(step) == Progress::NotBegun
        };
        let steps = self.procedure.steps_in_order(Direction::Back);
        let wanted = steps.into_iter().take_while(is_reachable).filter(|step| self.is_wanted(observed, step));
        let restarts: usize = wanted.map(|step| observed.restarts_left(step, self.options.direction)).sum();
        let mut total_ms: u64 = 0;
        let mut count: u64 = 0;
        for entry in &observed.journal {
            if let Fact::Restarted { nodes, duration_ms, .. } = &entry.fact {
                total_ms += duration_ms;
                count += nodes.len() as u64;
            }
        }
        let seconds = (total_ms * restarts as u64).checked_div(count * 1000);
        self.world.emit(Event::Remaining { restarts, seconds });
    }

    fn record(&mut self, step: StepName, fact: Fact) -> Result<(), Failure> {
        self.world.record(Entry { at_ms: self.world.now_ms(), step, direction: self.options.direction, fact })
    }

    fn execute(&mut self, operation: Operation) -> Result<(), Failure> {
        // The copy takes as long as the cluster is large.
        let waits_for_copy = operation == Operation::Apache(ApacheOperation::AwaitCopy);
        self.wait(if waits_for_copy { self.options.timeout } else { CHECK_TIMEOUT }, |world| world.execute(operation))
    }

    /// Repeats an attempt while it fails with [`Failure::NotYet`], for at most `limit` and [`Options::timeout`].
    fn wait<T>(
        &mut self,
        limit: Duration,
        mut attempt: impl FnMut(&mut W) -> Result<T, Failure>,
    ) -> Result<T, Failure> {
        let limit = limit.min(self.options.timeout);
        let began = self.world.elapsed();
        loop {
            let reason = match attempt(self.world) {
                Err(Failure::NotYet(reason)) => reason,
                result => return result,
            };
            let waited = self.world.elapsed() - began;
            let Some(left) = limit.checked_sub(waited) else {
                return Err(Failure::Failed(format!("After {} s of waiting: {reason}", waited.as_secs())));
            };
            self.world.emit(Event::Waiting { reason, timeout_seconds: left.as_secs() });
            self.world.sleep((waited / 20).clamp(POLL_INTERVAL_MIN, POLL_INTERVAL_MAX));
        }
    }
}
