//! The operator, who repeats a command over the network until the migration has reached its goal.

use std::{collections::BTreeSet, time::Duration};

use kedge_metadata_state::{BrokerId, sidecar::MigrationPhase};
use kedge_migration::{
    decide::Command,
    node_api::{MigrationStatus, NodeReply, NodeRequest},
    rollback::RollbackCommand,
    state::MigrationState,
};
use kedge_net::node_api;
use tokio::sync::oneshot::{self, error::TryRecvError};

use super::{Checked, Cluster, Problem, nodes::node_address};
use crate::{
    plan::{BROKERS, CLIENTS},
    site::{CLUSTER_ID, ip},
};

/// The address that an undo names. Every address leads to the one model of ZooKeeper.
pub(crate) const UNDO_ZOOKEEPER: &str = "other-zookeeper.invalid";
const COMMAND_TIMEOUT: Duration = Duration::from_secs(10);
/// The least time between two commands for the same goal.
const COMMAND_INTERVAL: Duration = Duration::from_millis(400);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Goal {
    Migrate,
    RollBack,
    Finalize,
    Undo,
    /// The same, but the operator first cancels it once, if there is time for that.
    UndoAfterCanceling,
}

impl Goal {
    /// The state in which the command is given, and the state to which it leads.
    fn states(self) -> (MigrationState, MigrationState) {
        match self {
            Goal::Migrate => (MigrationState::Prepared, MigrationState::Dual),
            Goal::RollBack => (MigrationState::Dual, MigrationState::Prepared),
            Goal::Finalize => (MigrationState::Dual, MigrationState::Final),
            Goal::Undo | Goal::UndoAfterCanceling => (MigrationState::Final, MigrationState::Dual),
        }
    }

    /// Dead brokers have to be accepted by name.
    fn command(self, without_brokers: BTreeSet<BrokerId>) -> Command {
        match self {
            Goal::Migrate => Command::Start { without_brokers },
            Goal::RollBack => Command::Rollback(RollbackCommand { without_brokers, ..RollbackCommand::default() }),
            Goal::Finalize => Command::Finalize,
            Goal::Undo | Goal::UndoAfterCanceling => Command::Undo { zookeeper_connect: UNDO_ZOOKEEPER.to_owned() },
        }
    }
}

#[derive(Default)]
pub(super) struct Operator {
    pub(super) goal: Option<Goal>,
    /// When the last command was sent, and its reply.
    command: Option<(Duration, oneshot::Receiver<NodeReply>)>,
}

/// A start or a rollback that was abandoned leaves the state `blocked`, in which the command is accepted again.
fn state_without_block(status: &MigrationStatus) -> MigrationState {
    match (&status.state, status.recorded_phase()) {
        (MigrationState::Blocked(_), Some(MigrationPhase::Prepared)) => MigrationState::Prepared,
        (MigrationState::Blocked(_), Some(MigrationPhase::Dual)) => MigrationState::Dual,
        (state, _) => state.clone(),
    }
}

impl Cluster {
    /// Runs until the operator has reached this goal.
    pub(super) fn reach(&mut self, goal: Goal, timeout: Duration) -> Checked {
        self.set_goal(goal);
        self.run_until(timeout, Cluster::check_goal_reached)
    }

    pub(super) fn set_goal(&mut self, goal: Goal) {
        self.witness.tell(format_args!("the operator's goal is {goal:?}"));
        self.operator = Operator { goal: Some(goal), command: None };
    }

    pub(super) fn check_goal_reached(&self) -> Checked {
        self.operator.goal.map_or(Ok(()), |goal| Err(Problem::GoalNotReached(goal)))
    }

    /// Called whenever there is a new status.
    pub(super) fn operate(&mut self) {
        let (Some(goal), Some(status)) = (self.operator.goal, &self.status) else { return };
        if let Some((sent_at, reply)) = &mut self.operator.command {
            let is_waiting = reply.try_recv().is_err_and(|error| error == TryRecvError::Empty);
            if is_waiting || (self.now < *sent_at + COMMAND_INTERVAL && state_without_block(status) == goal.states().0)
            {
                return;
            }
        }
        let command = match state_without_block(status) {
            state if state == goal.states().1 => return self.operator.goal = None,
            state if state == goal.states().0 => {
                goal.command(BROKERS.into_iter().filter(|broker_id| !self.brokers.contains_key(broker_id)).collect())
            }
            MigrationState::Undoing if goal == Goal::UndoAfterCanceling => {
                self.operator.goal = Some(Goal::Undo);
                Command::CancelUndo
            }
            _ => return,
        };
        let reply = self.request(status.node_id, command_request(command), COMMAND_TIMEOUT);
        self.operator.command = Some((self.now, reply));
    }

    /// Begins a request of the node API. The receiver is closed if there is no reply.
    pub(super) fn request(
        &self,
        node_id: BrokerId,
        request: NodeRequest,
        timeout: Duration,
    ) -> oneshot::Receiver<NodeReply> {
        let connector = self.site.network.connector(ip(CLIENTS));
        let (sender, receiver) = oneshot::channel();
        let task = async move {
            if let Ok(reply) = node_api::call(&connector, &node_address(node_id).to_string(), &request, timeout).await {
                // The operator may have another goal by now.
                let _ = sender.send(reply);
            }
        };
        self.clients.within(|| drop(tokio::spawn(task)));
        receiver
    }
}

pub(crate) fn command_request(command: Command) -> NodeRequest {
    NodeRequest::Command { cluster_id: CLUSTER_ID.to_owned(), execute: true, command }
}
