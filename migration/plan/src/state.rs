//! What a run observes on the hosts and in the cluster. Pure.

use std::collections::BTreeMap;

use kedge_metadata_state::{BrokerId, TimestampMs, history::CanaryTotals};
use serde::{Deserialize, Serialize};

use crate::steps::{Phase, Setup, StepName};

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Direction {
    Forward,
    Back,
}

/// What a node is meant to run. Its host stores that before it stops or starts the node.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Intent {
    pub step: StepName,
    pub setup: Setup,
}

impl Intent {
    /// The step of the handover that this restart stands for, and its direction. Going forward, a voter gets Apache Kafka.
    pub fn in_handover(self) -> (StepName, Direction) {
        let is_forward = matches!(self.setup, Setup::Apache4 | Setup::Changed);
        self.step.in_handover(if is_forward { Direction::Forward } else { Direction::Back })
    }
}

/// Process IDs are reused, but not with the same start time.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProcessId {
    pub pid: u32,
    pub start_ticks: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Process {
    None,
    /// The service is starting or stopping, and has no Kafka or Kedge process.
    Changing,
    /// The setup is derived from its command line.
    Running(Setup, ProcessId),
    /// A run has decided to stop it. It may not have received the signal.
    Stopping,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeStatus {
    /// None if no run has touched the node.
    pub intent: Option<Intent>,
    /// The node has not been found healthy since the intent was stored.
    pub is_restarting: bool,
    /// After a reboot, the service would start the intended setup.
    pub is_configured: bool,
    pub process: Process,
}

impl NodeStatus {
    pub fn setup(&self) -> Setup {
        self.intent.map_or(Setup::Original, |intent| intent.setup)
    }

    /// Whether a process has to end before the node can run this setup.
    pub fn needs_stop_for(&self, setup: Setup) -> bool {
        match self.process {
            Process::Running(running, _) => running != setup,
            Process::Stopping => true,
            Process::None | Process::Changing => false,
        }
    }

    /// Whether this step has changed the node, and was interrupted or reverted.
    pub fn is_unfinished_in(&self, step: StepName) -> bool {
        self.intent.is_some_and(|intent| intent.step == step)
            && (self.is_restarting || !self.is_configured || self.needs_stop_for(self.setup()))
    }
}

pub type Nodes = BTreeMap<BrokerId, NodeStatus>;

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ClusterStatus {
    pub phase: Phase,
    pub active_controller: Option<BrokerId>,
    pub released_voter: Option<BrokerId>,
    /// The quorum's history has a finalization, which may have been undone.
    pub was_finalized: bool,
    /// The program before Apache Kafka 4 cannot run at the cluster's feature levels.
    pub has_new_features: bool,
}

/// One entry of the journal, which the host of the broker with the lowest ID keeps.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Entry {
    pub at_ms: TimestampMs,
    pub step: StepName,
    pub direction: Direction,
    #[serde(flatten)]
    pub fact: Fact,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(tag = "fact", rename_all = "kebab-case")]
pub enum Fact {
    /// A run has begun to act. If neither `Paused` nor `RunEnded` follows, it was interrupted or has lost the journal's host.
    RunBegan {
        user: Option<String>,
    },
    RunEnded,
    Paused {
        reason: String,
        down_nodes: Vec<BrokerId>,
    },
    Approved,
    Began,
    Completed,
    /// The operator has undone a finalization.
    WasFinalized,
    /// The node is about to be stopped. If the run ends before `Restarted`, it may be down from here on.
    Stopping {
        node: BrokerId,
    },
    Restarted {
        nodes: Vec<BrokerId>,
        setup: Setup,
        duration_ms: u64,
    },
    /// What the canary has measured since the previous such entry.
    Canary {
        totals: CanaryTotals,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Progress {
    NotBegun,
    Begun,
    Complete,
}

/// What the journal says about a step that restarts no node.
pub fn recorded_progress(journal: &[Entry], step: StepName) -> Progress {
    let progress = |entry: &Entry| match (&entry.fact, entry.direction) {
        (Fact::Began, _) => Some(Progress::Begun),
        (Fact::Completed, Direction::Forward) => Some(Progress::Complete),
        (Fact::Completed, Direction::Back) => Some(Progress::NotBegun),
        _ => None,
    };
    journal.iter().rev().filter(|entry| entry.step == step).find_map(progress).unwrap_or(Progress::NotBegun)
}

/// Whether the last step is complete. The nodes then belong to the operator, who may have replaced their scripts and units.
pub fn is_finished(journal: &[Entry]) -> bool {
    recorded_progress(journal, StepName::RemoveLeftovers) == Progress::Complete
}

/// What the canaries of all runs have measured.
pub fn canary_totals(journal: &[Entry]) -> CanaryTotals {
    CanaryTotals::sum(journal.iter().filter_map(|entry| match &entry.fact {
        Fact::Canary { totals } => Some(totals),
        _ => None,
    }))
}

/// Whether no step of the journal has left a change, so that another plan can begin.
pub fn is_taken_back(journal: &[Entry]) -> bool {
    journal.iter().all(|entry| entry.step.is_check() || recorded_progress(journal, entry.step) == Progress::NotBegun)
}
