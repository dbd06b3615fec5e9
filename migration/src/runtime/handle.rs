//! The handle of a running migration runtime ([`super::start`]), for the status, commands and comparisons.

use std::{sync::Arc, time::Duration};

use kedge_metadata_state::history::Issuer;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};

use super::{
    board::{Board, NodeFacts},
    commands,
    ports::Ports,
};
use crate::{
    canary::CanaryReport,
    codes,
    decide::{Answer, Command},
    node_api::{MigrationStatus, NodeReply, NodeRequest, ProblemView},
    readiness::{self, Findings, Problem},
    verify::Proof,
};

/// How long the commit of a command is waited for. After it the outcome is not known.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(40);

/// What the runtime is asked.
pub(super) enum Request {
    /// Carry a command out.
    Command { command: Command, issuer: Issuer, answer: oneshot::Sender<Answer> },
    /// What the driver would refuse it with; none while this controller is not active.
    Preview { command: Command, answer: oneshot::Sender<Option<Vec<Problem>>> },
    /// The findings for the checks before a start.
    Findings { answer: oneshot::Sender<Result<Box<Findings>, String>> },
    /// The steps and the problems of an undo to this ZooKeeper; none while this controller is not active.
    PreviewUndo { zookeeper_connect: String, answer: oneshot::Sender<Option<(Vec<String>, Vec<Problem>)>> },
    /// Compares ZooKeeper with the quorum.
    Verify { answer: oneshot::Sender<Result<Proof, String>> },
}

/// See the module. Cheap to clone.
#[derive(Clone)]
pub struct MigrationHandle {
    pub(super) requests: mpsc::Sender<Request>,
    pub(super) board: Arc<Mutex<Board>>,
    pub(super) ports: Ports,
    pub(super) cluster_id: String,
    pub(super) node_id: kedge_metadata_state::BrokerId,
}

impl std::fmt::Debug for MigrationHandle {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("MigrationHandle").field("node_id", &self.node_id).finish_non_exhaustive()
    }
}

impl MigrationHandle {
    /// The state of the migration, as this node sees it.
    pub fn status(&self) -> MigrationStatus {
        let (leader_id, kraft_epoch) = self.ports.quorum.leader();
        let address = |id| self.ports.quorum.voters().get(&id).cloned();
        let facts = NodeFacts {
            cluster_id: self.cluster_id.clone(),
            node_id: self.node_id,
            leader: leader_id.and_then(|id| Some((id, address(id)?))),
            kraft_epoch,
            log_end_offset: self.ports.quorum.log_end_offset(),
            is_on_brokers: self.ports.quorum.is_on_brokers(),
            silent_voters: self.ports.quorum.silent_voters(),
            now_ms: (self.ports.clock)(),
        };
        self.board.lock().document(facts)
    }

    /// The addresses of the brokers, if this node should run the canary now.
    pub fn canary_brokers(&self) -> Option<Vec<String>> {
        let board = self.board.lock();
        (board.is_active && board.monitor.wants_canary()).then(|| board.broker_addresses.clone())
    }

    /// Records what the canary has measured since its last report.
    pub fn report_canary(&self, report: CanaryReport) {
        self.board.lock().monitor.canary_reported(report, (self.ports.clock)());
    }

    /// Answers [`NodeRequest::Status`], [`NodeRequest::Command`] and [`NodeRequest::Verify`]; none for anything else.
    pub async fn answer(&self, request: NodeRequest, issuer: Issuer) -> Option<NodeReply> {
        let status = self.status();
        let not_active = NodeReply::NotActive { leader: status.leader.clone() };
        match request {
            NodeRequest::Status => Some(NodeReply::Status(Box::new(status))),
            NodeRequest::Command { .. } | NodeRequest::Verify if !status.is_active => Some(not_active),
            NodeRequest::Command { cluster_id, .. } if cluster_id != self.cluster_id => {
                let ids = format!("this is cluster {}, but the command is for cluster {cluster_id}", self.cluster_id);
                Some(refused(&[Problem::new(codes::CLUSTER_ID, [ids])]))
            }
            NodeRequest::Command { execute: true, command, .. } => {
                Some(self.execute(command, issuer).await.unwrap_or(not_active))
            }
            NodeRequest::Command { execute: false, command, .. } => {
                Some(self.preview(command).await.unwrap_or(not_active))
            }
            NodeRequest::Verify => Some(match self.ask(|answer| Request::Verify { answer }).await {
                None => not_active,
                Some(Ok(proof)) => NodeReply::Verified { proof: Box::new(proof) },
                Some(Err(reason)) => refused(&[Problem::new(codes::NOT_COMPARABLE, [reason])]),
            }),
            NodeRequest::Describe
            | NodeRequest::Report
            | NodeRequest::Partitions
            | NodeRequest::Census
            | NodeRequest::Try(_)
            | NodeRequest::Arm(_)
            | NodeRequest::Announce { .. }
            | NodeRequest::ControllerRole(_)
            | NodeRequest::ReadAhead
            | NodeRequest::TakeOver { .. }
            | NodeRequest::HandoverCluster
            | NodeRequest::HandoverVoter
            | NodeRequest::HandoverCommand { .. }
            | NodeRequest::HandoverBroker
            | NodeRequest::Balance(_) => None,
        }
    }

    /// None if the runtime has ended.
    async fn ask<T>(&self, request: impl FnOnce(oneshot::Sender<T>) -> Request) -> Option<T> {
        let (answer, answered) = oneshot::channel();
        self.requests.send(request(answer)).await.ok()?;
        answered.await.ok()
    }

    async fn execute(&self, command: Command, issuer: Issuer) -> Option<NodeReply> {
        // A finalization reads all znodes first. The driver gives it up if ZooKeeper is silent, or its term ends.
        let time_limit = if command == Command::Finalize { Duration::MAX } else { COMMAND_TIMEOUT };
        let answered = self.ask(|answer| Request::Command { command, issuer, answer });
        Some(match tokio::time::timeout(time_limit, answered).await {
            Ok(answered) => match answered? {
                Answer::Done(text) => NodeReply::Done { text: text.to_owned() },
                Answer::Refused(problems) => refused(&problems),
                Answer::NotActive => return None,
                Answer::Unknown => NodeReply::Unknown {
                    text: "the active controller changed while the command was being committed".to_owned(),
                },
            },
            Err(_) => {
                let seconds = COMMAND_TIMEOUT.as_secs();
                NodeReply::Unknown { text: format!("the command was received but not committed within {seconds} s") }
            }
        })
    }

    async fn preview(&self, command: Command) -> Option<NodeReply> {
        let asked = command.clone();
        let mut problems = self.ask(|answer| Request::Preview { command: asked, answer }).await??;
        if let (Command::Start { without_brokers }, true) = (&command, problems.is_empty()) {
            match self.ask(|answer| Request::Findings { answer }).await? {
                Ok(mut findings) => {
                    findings.without_brokers = without_brokers.clone();
                    // The command sends the migration settings first.
                    findings.will_send_settings = true;
                    problems = readiness::check(&findings);
                }
                Err(reason) => problems.push(Problem::new(codes::NOT_COMPARABLE, [reason])),
            }
        }
        let mut steps = commands::steps(&command);
        if let (Command::Undo { zookeeper_connect }, true) = (command, problems.is_empty()) {
            (steps, problems) = self.ask(|answer| Request::PreviewUndo { zookeeper_connect, answer }).await??;
        }
        Some(NodeReply::Preview { steps, problems: problems.iter().map(ProblemView::from).collect() })
    }
}

fn refused(problems: &[Problem]) -> NodeReply {
    NodeReply::Refused { problems: problems.iter().map(ProblemView::from).collect() }
}
