//! The brokers and controllers of a migration, as its driver sees them. Pure.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::{BrokerId, Uuid, apache_4, image::BrokerRegistration};
use serde::{Deserialize, Serialize};

/// Which program a broker runs, and in which mode.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum BrokerKind {
    /// Kedge, which changes its mode without a restart.
    Kedge,
    /// Apache Kafka on ZooKeeper, without `zookeeper.metadata.migration.enable`. It cannot follow the quorum.
    #[serde(rename = "apache-zookeeper")]
    ApacheZooKeeper,
    /// Apache Kafka on ZooKeeper, with that setting. It follows whichever controller sends it metadata.
    ApacheMigration,
    /// Apache Kafka with `process.roles=broker`.
    #[serde(rename = "apache-kraft")]
    ApacheKRaft,
    /// It does not answer, and its registration does not say.
    #[default]
    #[serde(other)]
    Unknown,
}

/// Why a node or ZooKeeper gave no usable answer. The text is for the operator.
#[derive(Clone, Debug, PartialEq, Eq, Hash, thiserror::Error)]
#[error("{0}")]
pub struct NoAnswer(pub String);

impl NoAnswer {
    /// Takes the text of an error.
    pub fn new(why: impl ToString) -> NoAnswer {
        NoAnswer(why.to_string())
    }
}

/// What the active controller knows about the process at a broker's address.
#[derive(Clone, Copy, Debug)]
pub enum BrokerProcess {
    /// Nothing identifies it.
    Unknown,
    /// A Kedge broker that has answered.
    Kedge {
        /// The ID of this run of the process.
        incarnation_id: Uuid,
        /// It needs a znode under `/brokers/ids`, and has not created it yet.
        lacks_zookeeper_registration: bool,
    },
    /// Apache Kafka, which does not show its incarnation ID.
    Apache {
        /// The mode that it runs in.
        kind: BrokerKind,
        /// The quorum has refused its registration with DUPLICATE_BROKER_REGISTRATION.
        is_duplicate: bool,
    },
}

impl BrokerProcess {
    /// Whether a registration with the quorum is that of an earlier process. The driver fences such a registration.
    pub fn supersedes(self, registration: &BrokerRegistration) -> bool {
        match self {
            BrokerProcess::Unknown => false,
            // A process that is not registered in ZooKeeper has no role yet, so fencing its predecessor takes nothing from it.
            BrokerProcess::Kedge { incarnation_id, lacks_zookeeper_registration } => {
                !lacks_zookeeper_registration && incarnation_id != registration.incarnation_id
            }
            // A new process is refused as a duplicate, or runs in another mode.
            BrokerProcess::Apache { kind, is_duplicate } => {
                let is_other_process = match kind {
                    BrokerKind::ApacheMigration => is_duplicate || !registration.is_apache_in_migration_mode(),
                    BrokerKind::ApacheZooKeeper => apache_4::is_apache_kafka(registration),
                    BrokerKind::ApacheKRaft => is_duplicate || registration.is_migrating_zk_broker,
                    BrokerKind::Kedge | BrokerKind::Unknown => false,
                };
                is_other_process && !registration.fenced
            }
        }
    }
}

impl BrokerKind {
    /// It is Apache Kafka, and can become the ZooKeeper controller.
    pub fn is_apache_on_zookeeper(self) -> bool {
        matches!(self, BrokerKind::ApacheZooKeeper | BrokerKind::ApacheMigration)
    }
}

/// A broker, as the active controller sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct BrokerStatus {
    /// Its program and mode.
    pub kind: BrokerKind,
    /// The release of Apache Kafka that answers, such as `3.9` or `4.x`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub apache_release: Option<String>,
    /// The restart that the migration needs of it next, if it needs one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_restart: Option<String>,
    /// Why the quorum refuses its registration.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub registration_refusal: Option<String>,
    /// It is Apache Kafka in migration mode, and has accepted the quorum's metadata.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub follows_pushes: bool,
    /// Why the quorum's latest LeaderAndIsr, UpdateMetadata or StopReplica request to it failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub push_failure: Option<String>,
    /// Registered with the quorum, as a migrating broker or as one that follows the metadata log.
    pub is_registered: bool,
    /// That registration belongs to an earlier process, although the running one is registered in ZooKeeper and may have roles.
    /// The quorum accepts the running process only when the earlier session has expired.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub has_stale_registration: bool,
    /// It has the migration settings.
    pub is_armed: bool,
    /// Sends heartbeats and is not fenced.
    pub is_alive: bool,
    /// It has read the metadata log at least up to its own registration, so the quorum's decisions reach it.
    pub has_read_log: bool,
    /// Its ephemeral is under `/brokers/ids`.
    pub has_ephemeral: bool,
    /// The running process says that it has not registered in ZooKeeper. A znode with its id is an earlier process's.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub lacks_zookeeper_registration: bool,
    /// Its metadata comes from the metadata log.
    pub follows_log: bool,
    /// Highest ZooKeeper controller epoch from which it has accepted a request, if it says.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub zk_controller_epoch: Option<i32>,
    /// Why this controller cannot ask it, with the address that it asked; none if it answers, or has no address.
    pub unreachable: Option<String>,
    /// What answers at its address is not this version of Kedge.
    pub is_foreign: bool,
    /// It is running with `process.roles=broker`, so it cannot go back to ZooKeeper.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_kraft_only: bool,
    /// Why it has refused to switch its metadata source: its description of each problem, by KM code.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub switch_problems: BTreeMap<String, String>,
}

impl BrokerStatus {
    /// Why a start has to wait for it, to be read after "broker N"; none if it is ready.
    pub fn lacks(&self) -> Option<String> {
        if let Some(why) = &self.unreachable {
            return Some(format!("does not answer ({why})"));
        }
        if let Some(why) = self.registration_refusal.as_ref().filter(|_| !self.has_stale_registration) {
            return Some(format!("cannot register with the quorum ({why})"));
        }
        let is_migrating_apache = self.kind == BrokerKind::ApacheMigration;
        let lack = match self {
            broker if broker.kind == BrokerKind::ApacheZooKeeper => {
                "runs Apache Kafka without zookeeper.metadata.migration.enable=true"
            }
            broker if broker.kind == BrokerKind::ApacheKRaft => "runs Apache Kafka in KRaft mode",
            broker if is_migrating_apache && !broker.is_registered => {
                "has not reached the quorum (check its controller.quorum.voters and controller.listener.names)"
            }
            // The controller asks at intervals, so the settings may have arrived since its last answer.
            broker if !broker.is_armed => "has yet to confirm that it has the migration settings",
            broker if !broker.is_registered => "is not registered with the quorum",
            // After the copy, the quorum would fence it and remove it from its ISRs, although it is healthy.
            broker if broker.has_stale_registration => "has restarted and is not registered with the quorum yet",
            broker if is_migrating_apache && !broker.is_alive => {
                "is fenced (it is starting, or cannot reach the active controller)"
            }
            broker if !broker.is_alive => "is fenced",
            broker if !broker.has_read_log => "is still reading the metadata log",
            broker if !broker.has_ephemeral => "is not registered in ZooKeeper",
            _ => return None,
        };
        Some(lack.to_owned())
    }

    /// The quorum's decisions reach it, through the metadata log or through pushes.
    pub fn follows_quorum(&self) -> bool {
        self.follows_log || self.follows_pushes
    }

    /// See [`Self::next_restart`]. `is_copied` says whether the quorum is in control.
    pub fn needed_restart(&self, is_copied: bool) -> Option<&'static str> {
        match (self.kind, is_copied) {
            (BrokerKind::ApacheZooKeeper, false) => Some("in migration mode"),
            (BrokerKind::ApacheZooKeeper, true) => Some("now, in migration mode or KRaft mode"),
            (BrokerKind::ApacheMigration, false) => Some("in KRaft mode, once the state is dual"),
            (BrokerKind::ApacheMigration, true) => Some("in KRaft mode"),
            (BrokerKind::ApacheKRaft, false) => Some("now, in migration mode"),
            (BrokerKind::ApacheKRaft, true) | (BrokerKind::Kedge | BrokerKind::Unknown, _) => None,
        }
    }
}

/// The brokers and controllers that take part in the migration.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Fleet {
    /// Brokers that are registered in ZooKeeper or with the quorum, or that hold a replica.
    pub brokers: BTreeMap<BrokerId, BrokerStatus>,
    /// Voters, and whether each registered as ready for a migration.
    pub controllers: BTreeMap<BrokerId, bool>,
    /// Voters that have not registered yet: whether they are ready is not known.
    pub unregistered_controllers: BTreeSet<BrokerId>,
    /// Why ZooKeeper did not answer when it was last looked at; none if it did.
    pub zookeeper_silence: Option<String>,
    /// The broker that holds `/controller` and its controller epoch; none if no broker is known to.
    pub zookeeper_controller: Option<(BrokerId, i32)>,
    /// The cluster ID in this controller's ZooKeeper, if it is not that of the quorum.
    pub other_cluster_id: Option<String>,
}
