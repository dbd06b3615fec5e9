//! The kinds of run whose details come from a seed.

use std::{fmt, sync::Arc, time::Duration};

use kedge_metadata_state::{
    BrokerId,
    diff::{DiffScope, describe_differences},
};
use kedge_metadata_store::planted::{PlantedBug, with_bug};

use super::{Checked, Cluster, Goal, Layout, Problem, SETTLE_TIMEOUT};
use crate::{
    plan::{BROKERS, USUAL_DELAY_MS},
    site::fork,
    watchdog::Watchdog,
    witness::Witness,
    world::{capture_log, notice_panics},
};

/// How many random faults may begin on the way to each goal.
const FAULTS_PER_GOAL: usize = 3;
/// How long a goal may take with those faults. Each of them ends by itself.
const GOAL_TIMEOUT: Duration = Duration::from_secs(120);
/// How long the cluster stays at a goal, at most, while the metadata changes.
const LONGEST_STAY: Duration = Duration::from_secs(2);
/// With this delay of the network and of ZooKeeper, one action of the driver lasts several steps, so a fault can interrupt it.
const SLOW_DELAY_MS: u64 = 20;

/// Every scenario begins with three topics on ZooKeeper, and ends with a check that the cluster settles.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Scenario {
    /// A migration, a rollback, a second migration and the finalization, with random faults and metadata changes. In three seeds
    /// of four, one broker cannot store its metadata source.
    Faults,
    /// The same with Apache Kafka brokers, which leave migration mode before the finalization. In one seed of three, one broker is Kedge.
    ApacheBrokers,
    /// A finalized migration is undone, rolled back and made again, with random faults and metadata changes. In odd seeds, an empty
    /// ZooKeeper replaces the former one first.
    Undo,
    /// The commands of [`Scenario::Faults`] and then an undo, with a single fault: these nodes are killed and started again at once,
    /// after this many steps in which the migration has passed a crash point. If there are fewer such steps, nobody restarts.
    Restart { node_ids: &'static [BrokerId], after_steps: usize },
    /// In `dual`, links between the voters fail.
    QuorumPartitions,
    /// Brokers lose the controllers during a rollback.
    RollbackWithPartitions,
    /// Brokers are killed during a rollback, and start again at once.
    RollbackWithRestarts,
    /// Apache Kafka brokers miss the last changes before a rollback. Random faults rarely lead to that.
    RollbackWhilePushesStall,
    /// A controller begins to push to Apache Kafka brokers before it can claim ZooKeeper.
    FailoverWithoutZooKeeper,
}

impl Scenario {
    fn layout(self, seed: u64) -> Layout {
        let kedge = Layout::THREE_VOTERS;
        match self {
            Scenario::Faults => Layout { broker_without_source_file: BROKERS.get(seed as usize % 4).copied(), ..kedge },
            Scenario::ApacheBrokers if seed.is_multiple_of(3) => {
                Layout { apache_brokers: &[BROKERS[1], BROKERS[2]], ..kedge }
            }
            Scenario::ApacheBrokers | Scenario::RollbackWhilePushesStall | Scenario::FailoverWithoutZooKeeper => {
                Layout { apache_brokers: &BROKERS, ..kedge }
            }
            _ => kedge,
        }
    }
}

/// What a seed found.
#[derive(Debug)]
pub(crate) struct Failure {
    seed: u64,
    pub(crate) problems: Vec<Problem>,
    pub(crate) trace: Vec<String>,
}

impl fmt::Display for Failure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let problems: Vec<_> = self.problems.iter().map(Problem::to_string).collect();
        write!(f, "seed {}: {}", self.seed, problems.join("; "))
    }
}

/// Runs a seed to its end and returns its trace, which includes the nodes' log if `has_log` is set.
pub(crate) fn run(
    seed: u64,
    scenario: Scenario,
    bug: Option<PlantedBug>,
    has_log: bool,
) -> Result<Vec<String>, Failure> {
    notice_panics();
    let witness = Arc::new(Witness::default());
    let _log = has_log.then(|| capture_log(&witness));
    let _watchdog = Watchdog::start(format!("seed {seed} of {scenario:?} with {bug:?}"), witness.clone());
    let problems = with_bug(bug, || {
        let mut cluster = Cluster::start(seed, scenario.layout(seed), witness.clone());
        let last_problem = cluster.follow(scenario, seed).err();
        if let Some(status) = cluster.status.as_ref().filter(|_| last_problem.is_some()) {
            witness.tell(format_args!("the state is {}: {:?}, {:?}", status.state, status.waiting, status.blocked));
        }
        cluster.late_resignation.take().into_iter().chain(last_problem).collect::<Vec<_>>()
    });
    witness.tell_schedule();
    let trace = witness.take_trace();
    if problems.is_empty() { Ok(trace) } else { Err(Failure { seed, problems, trace }) }
}

impl Cluster {
    fn follow(&mut self, scenario: Scenario, seed: u64) -> Checked {
        self.settle()?;
        self.create_topics();
        self.settle()?;
        match scenario {
            Scenario::Faults | Scenario::ApacheBrokers => self.migrate_twice_with_faults(),
            Scenario::Undo => self.undo_with_faults(seed % 2 == 1),
            Scenario::Restart { node_ids, after_steps } => self.migrate_twice_with_restart(node_ids, after_steps),
            Scenario::QuorumPartitions => self.in_dual(Cluster::partition_quorum),
            Scenario::RollbackWithPartitions => self.in_dual(|cluster| cluster.roll_back(Cluster::cut_off_brokers)),
            Scenario::RollbackWithRestarts => self.in_dual(|cluster| cluster.roll_back(Cluster::restart_brokers)),
            Scenario::RollbackWhilePushesStall => self.in_dual(Cluster::roll_back_while_pushes_stall),
            Scenario::FailoverWithoutZooKeeper => self.in_dual(Cluster::fail_over_without_zookeeper),
        }?;
        self.settle()?;
        self.changes.check(self.stores.authoritative_image())
    }

    pub(super) fn settle(&mut self) -> Checked {
        self.run_until(SETTLE_TIMEOUT, Cluster::check_settled)
    }

    fn in_dual(&mut self, go_on: impl FnOnce(&mut Cluster) -> Checked) -> Checked {
        self.reach(Goal::Migrate, SETTLE_TIMEOUT)?;
        go_on(self)
    }

    fn migrate_twice_with_faults(&mut self) -> Checked {
        self.begin_changes();
        [Goal::Migrate, Goal::RollBack, Goal::Migrate].into_iter().try_for_each(|goal| self.reach_with_faults(goal))?;
        for broker_id in self.layout.apache_brokers {
            // As in a rolling restart, the cluster is healthy before each broker stops.
            self.calm_down()?;
            self.restart_on_metadata_log(*broker_id);
        }
        self.finalize_with_faults()
    }

    fn undo_with_faults(&mut self, is_zookeeper_replaced: bool) -> Checked {
        [Goal::Migrate, Goal::Finalize].into_iter().try_for_each(|goal| self.reach(goal, SETTLE_TIMEOUT))?;
        self.begin_changes();
        self.stay_with_faults()?;
        if is_zookeeper_replaced {
            self.empty_zookeeper();
        }
        let undo = self.random.one_of(&[Goal::Undo, Goal::UndoAfterCanceling]);
        [undo, Goal::RollBack, Goal::Migrate].into_iter().try_for_each(|goal| self.reach_with_faults(goal))?;
        self.finalize_with_faults()
    }

    fn begin_changes(&mut self) {
        *self.hooks.splits.lock() = Some(fork(&mut self.random));
        self.site.delays.set_longest(self.random.one_of(&[USUAL_DELAY_MS, SLOW_DELAY_MS]));
        self.has_changes = true;
    }

    fn stay_with_faults(&mut self) -> Checked {
        self.faults.budget = 1;
        let duration = self.random_duration(LONGEST_STAY);
        self.run_for(duration)
    }

    fn reach_with_faults(&mut self, goal: Goal) -> Checked {
        self.has_changes = true;
        self.stay_with_faults()?;
        self.faults.budget += FAULTS_PER_GOAL - 1;
        self.reach(goal, GOAL_TIMEOUT)
    }

    fn finalize_with_faults(&mut self) -> Checked {
        self.reach_with_faults(Goal::Finalize)?;
        self.calm_down()?;
        self.check_left_in_zookeeper()
    }

    /// Begins no more faults or changes, and runs until the cluster has recovered.
    fn calm_down(&mut self) -> Checked {
        self.faults.budget = 0;
        self.has_changes = false;
        while !self.faults.are_over() {
            self.step()?;
        }
        self.run_until(GOAL_TIMEOUT, Cluster::check_settled)
    }

    /// ZooKeeper is left with the metadata that the quorum had at the finalization.
    fn check_left_in_zookeeper(&self) -> Checked {
        let finalized = self.history.finalized.as_ref().ok_or(Problem::GoalNotReached(Goal::Finalize))?;
        match describe_differences(&self.stores.zookeeper, finalized, DiffScope::Shared).first() {
            Some(difference) => {
                Err(Problem::StoresDiffer(format!("after the finalization, the stores differ: {difference}")))
            }
            None => Ok(()),
        }
    }

    fn migrate_twice_with_restart(&mut self, node_ids: &[BrokerId], after_steps: usize) -> Checked {
        *self.hooks.splits.lock() = Some(fork(&mut self.random));
        let mut step_count = 0;
        for goal in [Goal::Migrate, Goal::RollBack, Goal::Migrate, Goal::Finalize, Goal::Undo] {
            self.set_goal(goal);
            let deadline = self.now + GOAL_TIMEOUT;
            while self.operator.goal.is_some() && self.now < deadline {
                let passed_before = self.hooks.passed.lock().len();
                self.step()?;
                if self.hooks.passed.lock().len() > passed_before {
                    if step_count == after_steps {
                        self.restart(node_ids);
                    }
                    step_count += 1;
                }
            }
            self.check_goal_reached()?;
            if goal == Goal::Finalize {
                self.check_left_in_zookeeper()?;
            }
        }
        Ok(())
    }

    /// A new order of the replicas raises a partition's partition epoch and not its leader epoch. Random changes follow.
    fn roll_back_while_pushes_stall(&mut self) -> Checked {
        self.settle()?;
        BROKERS.into_iter().for_each(|broker_id| self.set_pushes_stalled(broker_id, true));
        for (at, topic, partition) in self.stores.log.clone().topics.partitions() {
            let mut replicas = partition.replicas.clone();
            replicas[1..].reverse();
            self.request_reassignment(topic, at.partition_id, Some(replicas));
            while !self.changes.is_idle() {
                self.step()?;
            }
        }
        self.has_changes = true;
        let duration = self.random_duration(LONGEST_STAY);
        self.run_for(duration)?;
        self.has_changes = false;
        self.reach(Goal::RollBack, GOAL_TIMEOUT)?;
        BROKERS.into_iter().for_each(|broker_id| self.set_pushes_stalled(broker_id, false));
        Ok(())
    }

    fn fail_over_without_zookeeper(&mut self) -> Checked {
        self.settle()?;
        self.set_zookeeper_down(true);
        let (leader_id, _) = self.leader().ok_or(Problem::NoLeader)?;
        self.kill(leader_id);
        self.run_until(SETTLE_TIMEOUT, |cluster| match cluster.push_epochs.values().any(|id| *id != leader_id) {
            true => Ok(()),
            false => Err(Problem::Missing("a push of the new active controller")),
        })?;
        self.set_zookeeper_down(false);
        self.start_node(leader_id);
        Ok(())
    }
}
