//! Everything that the engine needs from outside: the time, the hosts, the cluster and the operator. Pure.

use std::{collections::BTreeSet, time::Duration};

use kedge_metadata_state::{BrokerId, TimestampMs, history::CanaryTotals};
use serde::{Deserialize, Serialize};

use crate::{
    operations::Operation,
    state::{ClusterStatus, Direction, Entry, Intent, Nodes},
    steps::{Approval, StepName},
};

#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Failure {
    /// Waiting may help.
    #[error("{0}")]
    NotYet(String),
    /// The operator has to act.
    #[error("{0}")]
    Failed(String),
    /// The outcome of an action is unknown, for example because a connection was lost.
    #[error("{0}")]
    Unknown(String),
}

impl Failure {
    /// Puts the subject before the message.
    pub fn about(mut self, subject: &str) -> Failure {
        let (Failure::NotYet(message) | Failure::Failed(message) | Failure::Unknown(message)) = &mut self;
        *message = format!("{subject}: {message}");
        self
    }
}

/// A change of a node's service.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Action {
    /// Stores the intent, and asks the process to shut down.
    Stop(Intent),
    /// Stores the intent, and configures the service for it. Starts the service unless it runs, or is meant not to.
    Start(Intent),
    /// Stores that the restart has succeeded.
    Complete,
}

/// `--json` prints these.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
pub enum Event {
    Step {
        step: StepName,
        direction: Direction,
    },
    /// There is no estimate before the first restart has ended.
    Remaining {
        restarts: usize,
        seconds: Option<u64>,
    },
    Stopping {
        node_id: BrokerId,
    },
    Starting {
        node_id: BrokerId,
        program: String,
    },
    Ready {
        node_id: BrokerId,
    },
    Waiting {
        reason: String,
        timeout_seconds: u64,
    },
    Running {
        command: String,
    },
    /// What a check has found.
    Result {
        command: String,
        text: String,
    },
    /// What the operator should know before approving a step.
    Evidence {
        step: StepName,
        text: String,
    },
    Warning {
        message: String,
    },
}

pub trait World {
    /// Monotonic.
    fn elapsed(&self) -> Duration;
    fn now_ms(&self) -> TimestampMs;
    fn sleep(&mut self, duration: Duration);
    fn emit(&mut self, event: Event);
    fn approves(&mut self, step: StepName, approval: Approval) -> bool;

    /// False if another run has the lock of a host.
    fn try_lock(&mut self) -> Result<bool, Failure>;
    fn inspect(&mut self, ids: &[BrokerId]) -> Result<Nodes, Failure>;
    fn act(&mut self, id: BrokerId, action: Action) -> Result<(), Failure>;
    fn journal(&mut self) -> Result<Vec<Entry>, Failure>;
    fn record(&mut self, entry: Entry) -> Result<(), Failure>;

    fn cluster(&mut self, has_quorum: bool) -> Result<ClusterStatus, Failure>;
    /// Succeeds if the node is safe to restart. Returns the brokers that share a partition with it.
    fn check_restart(&mut self, id: BrokerId, has_quorum: bool) -> Result<BTreeSet<BrokerId>, Failure>;
    /// Succeeds if the node is registered, and has caught up with all its partitions and the quorum.
    fn check_in_sync(&mut self, id: BrokerId, has_quorum: bool) -> Result<(), Failure>;
    /// Succeeds if clients are directed to a node that is in sync.
    fn check_ready(&mut self, id: BrokerId) -> Result<(), Failure>;
    /// How long after its start others may look for a node at its former IP address.
    fn dns_cache_time(&self) -> Duration;
    fn execute(&mut self, operation: Operation) -> Result<(), Failure>;
    /// Starts the canary if it is wanted, and returns what it has measured since the last call.
    fn canary(&mut self) -> CanaryTotals;
    /// Why the canary cannot write at present. None if it can, or does not run.
    fn canary_problem(&self) -> Option<String> {
        None
    }

    /// The login name of the operator, for the report.
    fn user(&self) -> Option<String> {
        None
    }
}
