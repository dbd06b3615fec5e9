//! The requests that Kedge's tools and nodes send to a Kedge node beside Kafka's APIs. Pure.
//!
//! Requests and responses are JSON, and are externally tagged (`{"status": {…}}`). With an internal tag, serde would
//! buffer the rest first, which turns the integer keys of maps into strings that it then rejects.
//! `broker/net/src/node_api.rs` has the transport.

use std::collections::{BTreeMap, BTreeSet};

use kedge_balance::report::{BalanceRequest, BalanceResponse};
use kedge_metadata_state::{
    BrokerId,
    acl::Operation,
    history::{History, Monitoring},
    sidecar::{ForeignWrites, MigrationPhase},
};
use serde::{Deserialize, Serialize};

pub use crate::fleet::NoAnswer;
use crate::{
    canary::CanaryView,
    codes,
    controller_role::{RoleCommand, RoleFacts},
    decide::{BrokerStatus, Command},
    files::{FailedConnection, FileSecurity},
    guard_rails::PartitionHealth,
    handover::{
        BrokerFacts, ClusterFacts,
        voters::{VoterCommand, VoterFacts},
    },
    node_report::{NodeReport, PartitionTable},
    readiness::Problem,
    state::MigrationState,
    verify::Proof,
};

/// A request.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeRequest {
    /// Any node: who it is.
    Describe,
    /// Any node that [has it](NodeDescription::has_report): its condition, and the nodes that it knows.
    Report,
    /// The same nodes: all partitions, as the node's metadata has them.
    Partitions,
    /// A broker: the clients that use API versions which Apache Kafka 4 has dropped.
    Census,
    /// Any node: connect and authenticate to others as in a migration, and report the failures.
    Try(ConnectionTests),
    /// A ZooKeeper-mode broker: take the migration settings, and register with the quorum.
    Arm(SettingsCommand),
    /// A ZooKeeper-mode broker: take the controller role in its own process, or give it up.
    ControllerRole(RoleCommand),
    /// The successor in a rollback (Back1): read ZooKeeper now, so that the takeover is faster.
    ReadAhead,
    /// The successor in a rollback (Back5): take `/controller`, in its own session.
    TakeOver {
        /// The cluster meant.
        cluster_id: String,
        /// The highest controller epoch in any `state` znode, if the quorum knows it. The broker then need not read
        /// them all.
        highest_stamp: Option<i32>,
        /// The dataVersion of `/controller_epoch` under the claim that the broker may replace. It keeps a late request from
        /// replacing the claim of a later migration.
        controller_epoch_zk_version: Option<i32>,
    },
    /// A controller: where a broker that cannot register yet listens. A rollback may need it to take over.
    Announce {
        /// The broker's cluster.
        cluster_id: String,
        /// The broker.
        broker_id: BrokerId,
        /// `host:port` by listener name.
        addresses: BTreeMap<String, String>,
    },
    /// A controller: the state of the migration.
    Status,
    /// The active controller: preview a command, or carry it out.
    #[serde(rename = "order")]
    Command {
        /// The cluster meant; a command for another one is refused.
        cluster_id: String,
        /// Nothing is done without it: the answer says what would be.
        execute: bool,
        /// The command.
        #[serde(rename = "order")]
        command: Command,
    },
    /// The active controller: compare ZooKeeper with the quorum, through the second reader.
    Verify,
    /// The active controller, in either mode: the status and the commands of automatic rebalancing.
    Balance(BalanceRequest),
    /// The active controller: what in the cluster's metadata would break under Apache Kafka 4.
    HandoverCluster,
    /// A broker: what on its disks, in its properties and among its clients would break under Apache Kafka 4.
    HandoverBroker,
    /// A controller: its part in the quorum.
    HandoverVoter,
    /// A controller: carry out one step of the quorum's handover.
    #[serde(rename = "handover-order")]
    HandoverCommand {
        /// The cluster meant. A command for another one is refused.
        cluster_id: String,
        /// The step.
        #[serde(rename = "order")]
        command: VoterCommand,
    },
}

impl NodeRequest {
    /// The permissions on the cluster, of which the sender needs one.
    pub fn permissions(&self) -> &'static [Operation] {
        match self {
            // A node asks for the status to show it on its dashboard.
            NodeRequest::Describe
            | NodeRequest::Report
            | NodeRequest::Partitions
            | NodeRequest::Status
            | NodeRequest::Balance(BalanceRequest::Traffic | BalanceRequest::Logs) => {
                &[Operation::ClusterAction, Operation::Describe]
            }
            NodeRequest::ReadAhead
            | NodeRequest::TakeOver { .. }
            | NodeRequest::Announce { .. }
            | NodeRequest::Try(_) => &[Operation::ClusterAction],
            NodeRequest::Verify
            | NodeRequest::Census
            | NodeRequest::HandoverCluster
            | NodeRequest::HandoverBroker
            | NodeRequest::HandoverVoter
            | NodeRequest::Balance(BalanceRequest::Status | BalanceRequest::Plan { .. }) => &[Operation::Describe],
            // A preview reveals details of every node, so it needs the same permission as the command.
            NodeRequest::Arm(_)
            | NodeRequest::ControllerRole(_)
            | NodeRequest::Command { .. }
            | NodeRequest::HandoverCommand { .. }
            | NodeRequest::Balance(BalanceRequest::Start { .. } | BalanceRequest::Stop { .. }) => &[Operation::Alter],
        }
    }
}

/// What a broker answers [`NodeRequest::Arm`] if it changed nothing.
pub const ARMED_ALREADY: &str = "armed already";

/// A client that speaks versions which Apache Kafka 4 has dropped.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct OldClient {
    /// What it calls itself.
    pub client_id: String,
    /// Its host.
    pub address: String,
    /// Its library, if it has said: they do from Kafka 2.4 on.
    pub software: Option<String>,
    /// The lowest version of each such API, by Kafka's name of it.
    pub lowest_versions: BTreeMap<String, i16>,
    /// When it last sent one, in milliseconds since 1970.
    pub last_seen_ms: i64,
}

/// The migration settings for a broker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SettingsCommand {
    /// The cluster meant.
    pub cluster_id: String,
    /// `controller.quorum.voters`.
    pub voters: BTreeMap<BrokerId, String>,
    /// See [`MigrationStatus::is_on_brokers`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_on_brokers: bool,
}

/// The connections that a node has to test.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConnectionTests {
    /// Controllers, with their addresses. A node that knows the voters takes its own.
    pub controllers: BTreeMap<BrokerId, String>,
    /// Brokers, with their addresses; for a controller.
    pub brokers: BTreeMap<BrokerId, String>,
    /// ZooKeeper too; for a controller.
    pub zookeeper: bool,
}

impl ConnectionTests {
    /// The controllers to test for a node that knows these voters. It sends its password to no others.
    pub fn controllers_among(&self, voters: &BTreeMap<BrokerId, String>) -> BTreeMap<BrokerId, String> {
        let mut known = if voters.is_empty() { &self.controllers } else { voters }.clone();
        known.retain(|node_id, _| self.controllers.contains_key(node_id));
        known
    }
}

/// An answer.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum NodeReply {
    /// To [`NodeRequest::Describe`].
    Described(Box<NodeDescription>),
    /// To [`NodeRequest::Report`].
    Report(Box<NodeReport>),
    /// To [`NodeRequest::Partitions`].
    Partitions(PartitionTable),
    /// To [`NodeRequest::Census`].
    Census {
        /// Those that it has seen since its start.
        clients: Vec<OldClient>,
    },
    /// To [`NodeRequest::Try`].
    Tried {
        /// The connections that have failed.
        closed: Vec<FailedConnection>,
    },
    /// To [`NodeRequest::ControllerRole`].
    ControllerRole(RoleFacts),
    /// To [`NodeRequest::Status`].
    Status(Box<MigrationStatus>),
    /// Done, or begun.
    Done {
        /// What was done.
        text: String,
    },
    /// What a command would do, and its problems.
    Preview {
        /// One line each.
        steps: Vec<String>,
        /// The problems.
        problems: Vec<ProblemView>,
    },
    /// To [`NodeRequest::Verify`].
    Verified {
        /// What was compared, and what came out.
        proof: Box<Proof>,
    },
    /// To [`NodeRequest::Balance`].
    Balance(BalanceResponse),
    /// To [`NodeRequest::HandoverCluster`].
    HandoverCluster(ClusterFacts),
    /// To [`NodeRequest::HandoverBroker`].
    HandoverBroker(BrokerFacts),
    /// To [`NodeRequest::HandoverVoter`].
    HandoverVoter(VoterFacts),
    /// Not here: ask the active controller.
    NotActive {
        /// Its node id and address, if known.
        leader: Option<(BrokerId, String)>,
    },
    /// The outcome of a command is not known: it may be committed, or be lost with its leader. It can be sent again.
    Unknown {
        /// Why.
        text: String,
    },
    /// Refused.
    Refused {
        /// Why.
        problems: Vec<ProblemView>,
    },
}

impl NodeReply {
    /// Refused for one problem.
    pub fn refused(problem: &Problem) -> NodeReply {
        NodeReply::Refused { problems: vec![ProblemView::from(problem)] }
    }
}

/// A problem with its code's title and fix, ready to be shown.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProblemView {
    /// Such as `KM205`.
    pub code: String,
    /// What is wrong.
    pub title: String,
    /// What to do.
    pub fix: String,
    /// It blocks the migration.
    pub is_blocking: bool,
    /// How many there are.
    pub count: usize,
    /// Which ones: all of them, or one text where things are only counted.
    pub places: Vec<String>,
}

impl ProblemView {
    /// A problem with the places it was found at.
    pub fn new(code: codes::Code, places: impl IntoIterator<Item = String>) -> ProblemView {
        ProblemView::from(&Problem::new(code, places))
    }

    /// Whether it has this code. The field is text, because a newer node may send a code that this version does not know.
    pub fn is(&self, code: codes::Code) -> bool {
        codes::find(&self.code).is_some_and(|row| row.code == code)
    }

    /// Whether it has one of these codes.
    pub fn is_any_of(&self, codes: &[codes::Code]) -> bool {
        codes.iter().any(|code| self.is(*code))
    }

    /// Adds it to a list that has each code once, in the order of the codes.
    pub fn add_to(self, problems: &mut Vec<ProblemView>) {
        match problems.binary_search_by(|known| known.code.cmp(&self.code)) {
            Ok(index) => {
                problems[index].count += self.count;
                problems[index].places.extend(self.places);
            }
            Err(index) => problems.insert(index, self),
        }
    }
}

impl From<&Problem> for ProblemView {
    fn from(problem: &Problem) -> ProblemView {
        let row = codes::row(problem.code);
        ProblemView {
            code: problem.code.to_string(),
            title: row.title.to_owned(),
            fix: row.fix.to_owned(),
            is_blocking: problem.is_blocking(),
            count: problem.count,
            places: problem.places.clone(),
        }
    }
}

/// Where a broker's metadata comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum MetadataAuthority {
    /// Pushes of a ZooKeeper controller.
    ZooKeeper,
    /// The quorum's metadata log.
    KRaft,
}

/// Who a node is.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NodeDescription {
    /// `broker.id` or `node.id`.
    pub node_id: BrokerId,
    /// Version of its program.
    pub kedge_version: String,
    /// The cluster it belongs to.
    pub cluster_id: String,
    /// Its process.
    pub pid: u32,
    /// When the process started, ms since 1970.
    pub started_ms: i64,
    /// It serves clients.
    pub is_broker: bool,
    /// It is a voter.
    pub is_controller: bool,
    /// Where its metadata comes from; none for a controller.
    pub authority: Option<MetadataAuthority>,
    /// It has the migration settings.
    pub is_armed: bool,
    /// Log directories whose `meta.properties` is not of version 0.
    pub meta_properties_v1: usize,
    /// Lowest and highest metadata.version it supports.
    pub metadata_versions: (i16, i16),
    /// `reserved.broker.max.id`: ids above it are generated. None where `broker.id.generation.enable` is false.
    pub reserved_broker_max_id: Option<BrokerId>,
    /// The replacements for `port`, `host.name` and similar keys in its file, which Apache Kafka 3.x has dropped.
    pub old_listener_lines: Vec<String>,
    /// The settings that are only in its own files.
    pub files: FileSecurity,
    /// The incarnation ID with which this process registers with the quorum. Only a broker that can migrate reports it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub incarnation_id: Option<String>,
    /// This process has not registered in ZooKeeper yet. A znode with its id belongs to an earlier process.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_zookeeper_registration: bool,
    /// Highest ZooKeeper controller epoch from which this broker has accepted a request, −1 before the first.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zk_controller_epoch: Option<i32>,
    /// It is a broker with `process.roles` set.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_kraft_only: bool,
    /// Always true. A controller of 0.2.0 refuses `kedge migrate undo` unless every node says so.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub supports_undo: bool,
    /// It answers [`NodeRequest::Report`] and [`NodeRequest::Partitions`]. A node closes the connection on a request that it does not know.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_report: bool,
    /// `zookeeper.connect` in a controller's properties file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zookeeper_connect: Option<String>,
    /// The advertised host of its inter-broker listener. Only a broker that can take the controller role reports it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub inter_broker_host: Option<String>,
    /// The voters that this broker knows, if `kedge migrate prepare` has set them up.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub voters_on_brokers: BTreeMap<BrokerId, String>,
    /// Changes of the metadata source since the process started.
    pub source_switches: u64,
    /// Offset of the last record of the metadata log that it has read, −1 before the first. In ZooKeeper mode it
    /// applies none of them.
    pub metadata_offset: i64,
    /// What keeps it from changing its source.
    pub blocked: Vec<ProblemView>,
}

/// A line of the timeline.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TimelineEntry {
    /// When, ms since 1970.
    pub at_ms: i64,
    /// The state at that time.
    pub state: MigrationState,
    /// What happened.
    pub text: String,
}

/// The state of the migration, from one controller.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct MigrationStatus {
    /// Version of this document.
    pub schema_version: u32,
    /// The cluster.
    pub cluster_id: String,
    /// The node that answered.
    pub node_id: BrokerId,
    /// The active controller and its address, if known.
    pub leader: Option<(BrokerId, String)>,
    /// This node is the active controller. Only then are the following fields current.
    pub is_active: bool,
    /// The state, with its reason: `joining`, `holding(…)`, `blocked(KM…)`.
    pub state: MigrationState,
    /// The cluster was created in KRaft mode and has no migration. `state` is then `zk`.
    pub is_created_in_kraft: bool,
    /// Exit code of `status --exit-code`.
    pub exit_code: i32,
    /// Since when, ms since 1970.
    pub since_ms: i64,
    /// Which attempt, 0 before the first.
    pub generation: u32,
    /// Why nothing happens, if nothing does.
    pub waiting: Option<String>,
    /// The problems that block the migration.
    pub blocked: Vec<ProblemView>,
    /// Why the last rollback was abandoned, in `dual`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub given_up: Option<ProblemView>,
    /// After a rollback: what is missing until a ZooKeeper controller is in charge of every broker.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub rollback_pending: Vec<String>,
    /// The external writes to ZooKeeper.
    pub foreign_writes: ForeignWrites,
    /// By how many records ZooKeeper is behind. None while that is not known, and without dual-write.
    pub mirror_lag: Option<i64>,
    /// Why ZooKeeper does not answer the active controller; none if it does, or is not asked any more.
    pub zookeeper_silence: Option<String>,
    /// The ZooKeeper that the last `kedge migrate undo` named; none if there was no undo since the last finalization.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undo_zookeeper: Option<String>,
    /// The ZooKeeper controller epoch of the claim.
    pub zk_controller_epoch: Option<i32>,
    /// Leader epoch of the quorum.
    pub kraft_epoch: i32,
    /// End of the metadata log.
    pub log_end_offset: i64,
    /// Brokers by id.
    pub brokers: BTreeMap<BrokerId, BrokerStatus>,
    /// Those that the operator has declared dead.
    pub left_behind: BTreeSet<BrokerId>,
    /// Voters, and whether each is ready for a migration.
    pub controllers: BTreeMap<BrokerId, bool>,
    /// The voters run in the processes of ZooKeeper-mode brokers, as `kedge migrate prepare` sets them up.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_on_brokers: bool,
    /// Voters that have not answered the active controller for some seconds. They may be ready: that is what they registered.
    pub silent_controllers: BTreeSet<BrokerId>,
    /// Voters that have not registered yet: whether they are ready is not known.
    pub unregistered_controllers: BTreeSet<BrokerId>,
    /// The last copy.
    pub copy: Option<CopyView>,
    /// The progress of the current step, if it can be counted.
    pub progress: Option<ProgressView>,
    /// The driver's requests that have failed on this controller since its process started. They are tried again.
    pub faults: FaultsView,
    /// What happened, oldest first, bounded.
    pub timeline: Vec<TimelineEntry>,
    /// The commands, changes of state and comparisons, also under earlier active controllers.
    pub history: History,
    /// The settings of `kedge migrate monitor`.
    pub monitoring: Monitoring,
    /// None unless the canary is running.
    pub canary: Option<CanaryView>,
    /// None unless the quorum is in control.
    pub partitions: Option<PartitionHealth>,
    /// What a rollback would be refused with. None if there is nothing to roll back, or it is not known yet.
    pub rollback_problems: Option<Vec<ProblemView>>,
}

impl MigrationStatus {
    /// Removes the principals from the history, for readers who have not authenticated.
    pub fn hide_principals(&mut self) {
        let issuers = self.history.entries.iter_mut().filter_map(|entry| entry.issuer.as_mut());
        issuers.for_each(|issuer| issuer.principal = None);
    }

    /// The phase that the history has last recorded. A hold or a block hides it in [`Self::state`].
    pub fn recorded_phase(&self) -> Option<MigrationPhase> {
        self.history.entries.last().map(|entry| entry.state)
    }

    /// The state, or during a hold the one that it has interrupted.
    pub fn state_without_hold(&self) -> MigrationState {
        match (&self.state, self.recorded_phase()) {
            (MigrationState::Holding(_), Some(MigrationPhase::Prepared)) => MigrationState::Prepared,
            (MigrationState::Holding(_), Some(MigrationPhase::Joining)) => MigrationState::Joining,
            (MigrationState::Holding(_), Some(MigrationPhase::Dual)) => MigrationState::Dual,
            (state, _) => state.clone(),
        }
    }

    /// Brokers that take their metadata from the metadata log, of how many that are not left behind.
    pub fn brokers_on_the_log(&self) -> (usize, usize) {
        let on_the_log = self.brokers.values().filter(|broker| broker.follows_log).count();
        (on_the_log, self.brokers.keys().filter(|broker_id| !self.left_behind.contains(broker_id)).count())
    }
}

/// The progress of the migration's current step.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ProgressView {
    /// What is counted, such as `brokers ready` or `records copied`.
    pub what: String,
    /// How many so far.
    pub done: i64,
    /// Of how many.
    pub total: i64,
    /// Mean rate since it began; none while nothing was done, or below one a second.
    pub per_second: Option<i64>,
    /// How long it still takes at that rate, ms.
    pub eta_ms: Option<i64>,
}

/// The driver's failed requests, by store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct FaultsView {
    /// Claims, reads and writes of ZooKeeper, comparisons, and transfers of the controller role.
    pub zookeeper: u64,
    /// Commits to the metadata log.
    pub quorum: u64,
}

/// The last copy, or the present one.
#[derive(Clone, Debug, Default, PartialEq, Serialize, Deserialize)]
pub struct CopyView {
    /// Topics in it.
    pub topics: usize,
    /// Partitions in it.
    pub partitions: usize,
    /// From the claim to the end of the copy's transaction, ms; still running if none.
    pub frozen_ms: Option<i64>,
    /// From the first staging read to the end of the copy's transaction, ms.
    pub total_ms: Option<i64>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_field_of_a_newer_version_is_ignored() {
        let cluster_id = "c".to_owned();
        let expected = NodeRequest::TakeOver { cluster_id, highest_stamp: Some(7), controller_epoch_zk_version: None };
        let text = r#"{"take-over": {"cluster_id": "c", "highest_stamp": 7, "unknown": 1}}"#;
        assert_eq!(serde_json::from_str::<NodeRequest>(text).expect("it is read"), expected);
    }

    /// Maps with integer keys must survive both ways, whatever carries them.
    #[test]
    fn requests_and_answers_survive_the_wire() {
        let arm = NodeRequest::Arm(SettingsCommand {
            cluster_id: "c".to_owned(),
            voters: BTreeMap::from([(3000, "a:1".to_owned())]),
            is_on_brokers: true,
        });
        let start = Command::Start { without_brokers: BTreeSet::from([4]) };
        let command = NodeRequest::Command { cluster_id: "c".to_owned(), execute: true, command: start };
        for request in [NodeRequest::Describe, arm, NodeRequest::Status, command, NodeRequest::Verify] {
            let text = serde_json::to_string(&request).expect("string keys only");
            assert_eq!(serde_json::from_str::<NodeRequest>(&text).expect("read back"), request, "{text}");
        }
        let status = MigrationStatus {
            schema_version: 1,
            cluster_id: "c".to_owned(),
            node_id: 3000,
            leader: Some((3000, "a:1".to_owned())),
            is_active: true,
            state: MigrationState::Dual,
            is_created_in_kraft: false,
            exit_code: 0,
            since_ms: 1,
            generation: 1,
            waiting: None,
            blocked: Vec::new(),
            foreign_writes: ForeignWrites::default(),
            mirror_lag: Some(0),
            zookeeper_silence: None,
            undo_zookeeper: None,
            zk_controller_epoch: Some(7),
            kraft_epoch: 2,
            log_end_offset: 9,
            brokers: BTreeMap::from([(1, BrokerStatus::default())]),
            left_behind: BTreeSet::from([1]),
            controllers: BTreeMap::from([(3000, true)]),
            is_on_brokers: false,
            silent_controllers: BTreeSet::new(),
            unregistered_controllers: BTreeSet::new(),
            given_up: None,
            rollback_pending: Vec::new(),
            copy: Some(CopyView::default()),
            progress: None,
            faults: FaultsView::default(),
            timeline: Vec::new(),
            history: History { canary: [(MigrationPhase::Dual, Default::default())].into(), ..History::default() },
            monitoring: Monitoring::default(),
            canary: Some(CanaryView::default()),
            partitions: None,
            rollback_problems: None,
        };
        for reply in [NodeReply::Status(Box::new(status)), NodeReply::NotActive { leader: None }] {
            let text = serde_json::to_string(&reply).expect("string keys only");
            assert_eq!(serde_json::from_str::<NodeReply>(&text).expect("read back"), reply, "{text}");
        }
    }
}
