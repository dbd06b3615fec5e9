//! What a caller passes to the commands. Pure.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
};

use kedge_metadata_state::BrokerId;
use serde::{Deserialize, Serialize};

/// The program that the nodes start with.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Target {
    /// Apache Kafka 4.0 or later.
    #[default]
    ApacheKafka,
    /// Kedge.
    Kedge,
}

/// What the cluster is converted to.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExportOptions {
    /// The program that the nodes start with.
    pub target: Target,
    /// The address of each voter. A broker that is a voter becomes a combined node. Empty for a single broker that is its own quorum.
    pub voters: BTreeMap<BrokerId, String>,
    /// Brokers that will not start. They are taken out of every ISR that has another member.
    pub without_brokers: BTreeSet<BrokerId>,
}

/// Where `adopt` gets the metadata from.
#[derive(Clone, Debug)]
pub enum Source {
    /// The file that `export` has written.
    Bundle(PathBuf),
    /// ZooKeeper, for a cluster of one broker.
    ZooKeeper(ExportOptions),
}

/// A voter that is not a broker.
#[derive(Clone, Debug)]
pub struct DedicatedController {
    /// Its `node.id`.
    pub node_id: BrokerId,
    /// The directory for its metadata log.
    pub log_dir: PathBuf,
}

/// The options of `adopt`.
#[derive(Clone, Debug)]
pub struct AdoptOptions {
    /// Where the metadata comes from.
    pub source: Source,
    /// The properties file to write.
    pub new_file: PathBuf,
    /// None for the broker whose file was given.
    pub controller: Option<DedicatedController>,
    /// Missing in-sync replicas, changes in ZooKeeper since the export, and an unclean shutdown do not block.
    pub accept_loss: bool,
}

/// Whether a command changes anything.
#[derive(Clone, Debug, Default)]
pub struct Action {
    /// False for a preview.
    pub execute: bool,
    /// The cluster that the operator means.
    pub cluster_id: Option<String>,
}

/// Follows a command while it runs.
pub trait Observer {
    /// A step has been completed.
    fn progress(&self, text: &str);
    /// A named place between two writes, at which a test can end the process.
    fn crash_point(&self, name: &str);
}
