//! What the nodes have answered, and what has failed. Pure.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{BrokerId, TimestampMs};
use kedge_migration::{
    node_api::MigrationStatus,
    node_report::{Disk, NodeReport, PartitionTable},
};
use serde::Serialize;

use crate::quorum::QuorumDescription;

/// Everything that one round of requests has found.
#[derive(Clone, Debug, Default)]
pub struct Facts {
    /// When the round ended.
    pub now_ms: TimestampMs,
    pub given: Given,
    /// By the address of a broker listener.
    pub brokers: BTreeMap<String, Answer>,
    /// By the address of a controller listener.
    pub controllers: BTreeMap<String, Answer>,
    /// A second description of the quorum, which shows whether the nodes that do not answer still fetch.
    pub later_quorum: Option<QuorumDescription>,
    /// Whether ZooKeeper answers. It is asked only on behalf of Apache Kafka brokers, which do not report it.
    pub zookeeper: Option<Result<(), Failure>>,
    /// None if no node has listed them.
    pub partitions: Option<PartitionFacts>,
    /// The requests about partitions that have failed.
    pub partition_failures: Vec<(Question, Failure)>,
}

/// What the caller knew beforehand.
#[derive(Clone, Debug, Default)]
pub struct Given {
    /// A node of another cluster is a problem. Without an ID, the most frequent one counts.
    pub cluster_id: Option<String>,
    pub brokers: Vec<Seed>,
    pub controllers: Vec<Seed>,
    /// It is a problem if none of `controllers` runs. That is not so for a plan, which names them before they exist.
    pub expects_quorum: bool,
    /// The file of `--command-config` as a word for the shell, for the suggested commands.
    pub command_config: Option<String>,
    /// The same for `--controller-config`.
    pub controller_config: Option<String>,
}

/// An address at which to begin.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Seed {
    /// The node that should be there, if that is known.
    pub id: Option<BrokerId>,
    /// `host:port`.
    pub address: String,
}

impl From<String> for Seed {
    fn from(address: String) -> Seed {
        Seed { id: None, address }
    }
}

/// The kind of a listener.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    Broker,
    Controller,
}

pub type Answer = Result<NodeFacts, Failure>;

/// What one listener has answered.
#[derive(Clone, Debug, Default)]
pub struct NodeFacts {
    /// Apache Kafka does not say who it is, except as the leader of the quorum.
    pub id: Option<BrokerId>,
    pub cluster_id: Option<String>,
    pub program: Program,
    pub version: Option<String>,
    /// Of a broker.
    pub mode: Option<Mode>,
    /// It runs Apache Kafka with `zookeeper.metadata.migration.enable`.
    pub is_migrating: bool,
    /// How far a Kedge node has read the metadata log.
    pub metadata_offset: i64,
    /// The active controller according to a broker in [`Mode::ZooKeeper`].
    pub zookeeper_controller: Option<BrokerId>,
    /// A node that has no report gets the brokers and voters that Kafka's APIs list.
    pub report: NodeReport,
    /// None if the broker has not listed them.
    pub disks: Option<Vec<Disk>>,
    /// The topics in the log directories of a broker that has no report.
    pub stored_topics: BTreeSet<String>,
    /// Of a Kedge controller.
    pub migration: Option<Box<MigrationStatus>>,
    /// Its answer to DescribeQuorum. None if it was not asked.
    pub quorum: Option<Result<QuorumDescription, Failure>>,
    /// Why a part of these facts is missing.
    pub gap: Option<Failure>,
}

impl NodeFacts {
    /// Whether it answers Kedge's requests for a report and for the partitions.
    pub fn has_report(&self) -> bool {
        self.report.broker.is_some() || self.report.controller.is_some()
    }
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Program {
    #[default]
    Kedge,
    ApacheKafka,
}

/// Where a broker's metadata comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Mode {
    ZooKeeper,
    /// Apache Kafka in migration mode. Either kind of controller may be sending it.
    Migration,
    KRaft,
}

/// All partitions, according to one node.
#[derive(Clone, Debug)]
pub struct PartitionFacts {
    pub source: (Role, String),
    pub table: PartitionTable,
    /// Without it, the reassignments in the table may be incomplete.
    pub has_reassignments: bool,
}

/// See [`Facts::partition_failures`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Question {
    Partitions,
    /// Whether the list has all topics.
    HiddenTopics,
    MinInsyncReplicas,
    Reassignments,
}

/// Why a request has no answer. The text can name topics and principals.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("{text}")]
pub struct Failure {
    pub kind: FailureKind,
    pub text: String,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FailureKind {
    /// The connection has failed, or the time was up.
    Silent,
    /// The node runs, and has rejected the TLS handshake or the login.
    LoginRejected,
    /// The principal lacks a permission.
    Denied,
    /// The node does not serve the request.
    NotServed,
    /// The node cannot describe the quorum, because it does not lead it.
    NotLeader,
    /// The node has answered with another error.
    Failed,
}

impl Failure {
    pub fn new(kind: FailureKind, text: impl ToString) -> Failure {
        Failure { kind, text: text.to_string() }
    }

    /// Whether nothing more can be expected from the node.
    pub fn is_silence(&self) -> bool {
        matches!(self.kind, FailureKind::Silent | FailureKind::LoginRejected)
    }
}

impl Facts {
    /// The answers of this kind of listener.
    pub fn answers(&self, role: Role) -> &BTreeMap<String, Answer> {
        match role {
            Role::Broker => &self.brokers,
            Role::Controller => &self.controllers,
        }
    }
}
