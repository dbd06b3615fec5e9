//! Finds the active controller, starting from any controller, and sends requests to it.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    time::Duration,
};

use kedge_client::tool::ToolError;
use kedge_collector::link::{Limit, Link};
use kedge_metadata_state::{BrokerId, metadata_version::METADATA_VERSION_FEATURE};
use kedge_migration::{
    handover::ClusterFacts,
    node_api::{MigrationStatus, NodeReply, NodeRequest},
};
use kedge_net::{
    client::NodeConnection,
    connector::SharedConnector,
    node_api::{NodeCallError, call, call_while_alive},
};
use kedge_report::view;
use tokio::time::Instant;

use crate::logins::Logins;

/// The timeout of a quick request, such as one for the status.
const ASK_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a controller may be unresponsive while it reads ZooKeeper for a query or a command.
const SILENCE_MAX: Duration = Duration::from_secs(30);
/// The pause between two attempts to reach the active controller.
const ROUND_PAUSE: Duration = Duration::from_millis(300);

/// The controllers at which the search for the active one starts.
#[derive(Clone, Debug)]
pub struct Controllers {
    logins: Logins,
    addresses: Vec<String>,
    timeout: Duration,
}

/// The active controller.
#[derive(Clone, Debug)]
pub struct Active {
    /// The address at which it answered.
    pub address: String,
    /// The migration status that it reported.
    pub status: MigrationStatus,
}

impl Controllers {
    /// The search for the active controller starts at `addresses`, and gives up after `timeout`.
    pub fn new(logins: Logins, addresses: Vec<String>, timeout: Duration) -> Controllers {
        Controllers { logins, addresses, timeout }
    }

    /// Finds the active controller, waiting out an election.
    ///
    /// # Errors
    /// No controller answered as the active one in time. The error lists each one's answer.
    pub async fn find_active(&self) -> Result<Active, ToolError> {
        let look = async |address: String| {
            let leader = match call(&self.logins.controllers, &address, &NodeRequest::Status, ASK_TIMEOUT).await {
                Ok(NodeReply::Status(status)) if status.is_active => {
                    return Heard::Answer(Ok(Active { address, status: *status }));
                }
                Ok(NodeReply::Refused { problems }) => {
                    let why = view::problems(&problems);
                    return Heard::Answer(Err(ToolError(format!(
                        "{address} refused the request:\n{}",
                        why.trim_end()
                    ))));
                }
                Ok(NodeReply::Status(status)) => status.leader,
                Ok(NodeReply::NotActive { leader }) => leader,
                Ok(other) => return Heard::Problem(format!("{address}: unexpected response ({})", name_of(&other))),
                Err(error) => return Heard::Problem(error.to_string()),
            };
            match leader {
                Some((_, leader)) => Heard::BalanceRequest(vec![leader]),
                None => Heard::Problem(format!("{address}: does not know the active controller")),
            }
        };
        search(&self.logins, &self.addresses, self.timeout, look).await?
    }

    /// Sends a read-only request, which may take a while, to the active controller. Retries if that changes or the connection fails.
    ///
    /// # Errors
    /// As [`Self::find_active`], or the request failed.
    pub async fn ask(&self, request: &NodeRequest) -> Result<NodeReply, ToolError> {
        let deadline = Instant::now() + self.timeout;
        loop {
            let active = self.find_active().await?;
            match call_while_alive(&self.logins.controllers, &active.address, request, SILENCE_MAX).await {
                Ok(NodeReply::NotActive { .. }) | Err(NodeCallError::Client { .. }) if Instant::now() < deadline => {}
                Ok(NodeReply::NotActive { .. }) => {
                    return Err(ToolError::new("the active controller keeps changing; try again later"));
                }
                Ok(reply) => return Ok(reply),
                Err(error) => return Err(ToolError::new(error)),
            }
            tokio::time::sleep(ROUND_PAUSE).await;
        }
    }

    /// Asks the active controller for its brokers, its voters, and the problems that Apache Kafka 4 would have.
    pub async fn cluster_facts(&self) -> Result<ClusterFacts, ToolError> {
        match self.ask(&NodeRequest::HandoverCluster).await? {
            NodeReply::HandoverCluster(cluster) => Ok(cluster),
            other => Err(unexpected(&other)),
        }
    }

    /// Sends a command to the active controller, which answers once the command is committed. The command is resent only if it was
    /// certainly not executed.
    ///
    /// # Errors
    /// As [`Self::find_active`], or the outcome is unknown. In that case, the operator can safely run the command again.
    pub async fn command(&self, request: &NodeRequest) -> Result<NodeReply, ToolError> {
        let deadline = Instant::now() + self.timeout;
        loop {
            let active = self.find_active().await?;
            match call_while_alive(&self.logins.controllers, &active.address, request, SILENCE_MAX).await {
                Ok(NodeReply::NotActive { .. }) if Instant::now() < deadline => {}
                Ok(NodeReply::NotActive { .. }) => {
                    return Err(ToolError::new("the active controller keeps changing; nothing was changed"));
                }
                Ok(NodeReply::Unknown { text }) => return Err(ToolError(outcome_unknown(&text))),
                Ok(reply) => return Ok(reply),
                Err(error) => return Err(ToolError(outcome_unknown(&error.to_string()))),
            }
            tokio::time::sleep(ROUND_PAUSE).await;
        }
    }
}

/// A node's answer during the search for the active controller.
pub enum Heard<T> {
    /// The node is the active controller, and this is its answer.
    Answer(T),
    /// The node redirects to these addresses, which are asked next.
    BalanceRequest(Vec<String>),
    /// The node did not answer, or does not know the active controller.
    Problem(String),
}

/// Asks the `named` nodes, following redirects first, until the active controller answers. Keeps trying during an election.
///
/// # Errors
/// No node answered as the active controller in time; the error lists each one's answer. A rejected login ends the search at once, unless
/// other nodes accept the login and may still elect one of themselves.
pub async fn search<T>(
    logins: &Logins,
    named: &[String],
    timeout: Duration,
    look: impl AsyncFn(String) -> Heard<T>,
) -> Result<T, ToolError> {
    let deadline = Instant::now() + timeout;
    loop {
        let (mut asked, mut problems) = (BTreeSet::new(), Vec::new());
        let mut queue: VecDeque<String> = named.iter().cloned().collect();
        while let Some(address) = queue.pop_front() {
            if !asked.insert(address.clone()) {
                continue;
            }
            match look(address).await {
                Heard::Answer(answer) => return Ok(answer),
                Heard::BalanceRequest(nearer) => nearer.into_iter().rev().for_each(|address| queue.push_front(address)),
                Heard::Problem(problem) => problems.push(problem),
            }
        }
        let is_last_round = Instant::now() + ROUND_PAUSE >= deadline;
        let has_other_problems = problems.len() > logins.rejections(&asked).len();
        if is_last_round || !has_other_problems || !logins.is_accepted_at_any(&asked) {
            logins.check_at(&asked)?;
        }
        if problems.is_empty() {
            problems.push("an election is in progress".to_owned());
        }
        if is_last_round {
            return Err(ToolError(format!("no active controller answers: {}", problems.join("; "))));
        }
        tokio::time::sleep(ROUND_PAUSE).await;
    }
}

/// The message for an unknown outcome. Every command is safe to repeat, because one that is already committed has no further effect.
fn outcome_unknown(why: &str) -> String {
    format!(
        "{why}\nThe outcome of the command is unknown. Check kedge migrate status. It is safe to run the command again."
    )
}

fn name_of(reply: &NodeReply) -> &'static str {
    match reply {
        NodeReply::Described(_) => "a node description",
        NodeReply::Report(_) => "a node report",
        NodeReply::Partitions(_) => "a list of partitions",
        NodeReply::Tried { .. } => "connection test results",
        NodeReply::ControllerRole(_) => "the state of a broker's controller role",
        NodeReply::Status(_) => "a migration status",
        NodeReply::Done { .. } => "a confirmation",
        NodeReply::Preview { .. } => "a preview",
        NodeReply::Verified { .. } => "a verification result",
        NodeReply::Balance(_) => "a rebalancing status",
        NodeReply::Census { .. } => "a list of old clients",
        NodeReply::HandoverCluster(_) | NodeReply::HandoverBroker(_) | NodeReply::HandoverVoter(_) => {
            "the result of a handover check"
        }
        NodeReply::NotActive { .. } => "not the active controller",
        NodeReply::Unknown { .. } => "an unknown outcome",
        NodeReply::Refused { .. } => "a refusal",
    }
}

/// The error for a reply that does not match its request.
pub fn unexpected(reply: &NodeReply) -> ToolError {
    ToolError(format!(
        "unexpected response from the active controller ({}); check that it runs this version of Kedge",
        name_of(reply)
    ))
}

/// The voters with their addresses, as the active controller describes the quorum.
///
/// # Errors
/// The controller could not be asked, or does not know the address of every voter.
pub async fn voters(
    connector: &SharedConnector,
    active_address: &str,
) -> Result<BTreeMap<BrokerId, String>, ToolError> {
    let mut link = Link::open(connector, active_address, Limit::Each(SILENCE_MAX)).await.map_err(ToolError::new)?;
    let mut described = link.describe_quorum().await.map_err(ToolError::new)?;
    let with_address = |id: &BrokerId| match described.addresses.remove(id) {
        Some(address) => Ok((*id, address)),
        None => Err(ToolError(format!("{active_address}: the controller does not know the address of voter {id}"))),
    };
    described.voters.keys().map(with_address).collect()
}

/// The finalized `metadata.version`, if the active controller reports it.
pub async fn metadata_version(connector: &SharedConnector, active_address: &str) -> Option<i16> {
    let mut node = NodeConnection::connect(connector, active_address, "kedge-migrate", ASK_TIMEOUT).await.ok()?;
    let served = node.identify(ASK_TIMEOUT).await.ok()?;
    let level = served.finalized_features.iter().find(|feature| feature.name == METADATA_VERSION_FEATURE);
    level.map(|feature| feature.max_version_level)
}
