//! Why a node does not start.

use std::path::PathBuf;

use kedge_config::ConfigError;
use kedge_log::LogError;

use crate::{bootstrap::BootstrapError, lifecycle::LifecycleError, metadata_source::SourceFault};

/// Why a node does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartupError {
    /// A log directory is not ours, not formatted, or cannot be used.
    #[error(transparent)]
    Log(#[from] LogError),
    /// A directory without `meta.properties`.
    #[error(
        "No readable meta.properties files found. {0} is not formatted: run kedge storage format (or \
         kafka-storage.sh format) once on each node. In a container, set CLUSTER_ID to the same value on all nodes"
    )]
    NotFormatted(String),
    /// A directory without `meta.properties` on a node that has been in use.
    #[error("No `meta.properties` found in {dir}, and {what}")]
    LostProperties {
        /// The directory.
        dir: String,
        /// What says that the node is not new, and what can be done.
        what: String,
    },
    /// A directory of another cluster than the one that was asked for.
    #[error(
        "{dir} belongs to cluster {found}, but CLUSTER_ID is {wanted}. Nothing was changed. To keep the existing \
         data, set CLUSTER_ID={found}. If the volume is left over from an earlier cluster, delete it together with \
         its volume claim, or mount another one"
    )]
    OtherCluster {
        /// The directory.
        dir: String,
        /// Whose it is.
        found: String,
        /// Whose it was to be.
        wanted: String,
    },
    /// A broker with the partitions of a ZooKeeper cluster would join a quorum that never had their metadata.
    #[error(
        "{partition} belongs to a broker of a ZooKeeper cluster, and the quorum in controller.quorum.voters has not \
         migrated that cluster. No record was deleted. Start this broker with its previous configuration, and use \
         kedge migrate to migrate the cluster to KRaft (docs/runbook.md)"
    )]
    QuorumWithoutMigration {
        /// The directory of one of the partitions.
        partition: String,
    },
    /// A controller would start a new metadata log beside the partitions of a ZooKeeper-mode broker.
    #[error(
        "{partition} belongs to a broker of a ZooKeeper cluster, and a new metadata log would not contain its \
         topics. Nothing was changed. Start this broker with its previous configuration. To migrate the cluster to \
         KRaft, give the controllers their own directories and use kedge migrate (docs/runbook.md)"
    )]
    PartitionsOfZooKeeper {
        /// The directory of one of the partitions.
        partition: String,
    },
    /// A controller would start a new metadata log beside partitions whose metadata is elsewhere, or lost.
    #[error(
        "{partition} exists, but there is no metadata log in {metadata_log} or on any reachable voter, and a new one \
         would not contain its topics. Nothing was changed. Check metadata.log.dir and controller.quorum.voters, or \
         restore the metadata log. To migrate a ZooKeeper cluster, use kedge migrate (docs/runbook.md). A new \
         cluster needs empty directories"
    )]
    PartitionsWithoutMetadata {
        /// The directory of one of the partitions.
        partition: String,
        /// Where the metadata log was expected.
        metadata_log: String,
    },
    /// A directory cannot be made.
    #[error("cannot create directory {dir}: {source}")]
    Directory {
        /// The directory.
        dir: String,
        /// Why.
        source: std::io::Error,
    },
    /// A listener cannot be bound.
    #[error("listener {listener} cannot be bound to {address}: {source}")]
    Bind {
        /// Listener name.
        listener: String,
        /// Where.
        address: String,
        /// Why.
        source: std::io::Error,
    },
    /// `bootstrap.checkpoint`.
    #[error(transparent)]
    Bootstrap(#[from] BootstrapError),
    /// The metadata quorum's storage.
    #[error(transparent)]
    Raft(#[from] kedge_raft::StartError),
    /// The directory of a controller that was added to a ZooKeeper-mode broker.
    #[error(transparent)]
    VoterDirectory(#[from] VoterDirectoryError),
    /// Registration.
    #[error(transparent)]
    Lifecycle(#[from] LifecycleError),
    /// The broker's metadata source has ended.
    #[error(transparent)]
    Metadata(#[from] SourceFault),
    /// What a key of the properties names is not there.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// Something this version does not do.
    #[error("{0}")]
    Unsupported(String),
}

/// Why the metadata directory of a controller on a ZooKeeper-mode broker cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum VoterDirectoryError {
    /// A file operation failed, or another process has the directory.
    #[error(transparent)]
    Storage(#[from] LogError),
    /// There is a metadata log that this voter did not write.
    #[error(
        "{0} is a metadata log of something else, such as Apache Kafka in migration mode. Move it out of the log \
         directory"
    )]
    OtherLog(PathBuf),
    /// `metadata.log.dir` or the order of `log.dirs` has changed.
    #[error("this broker's controller has its metadata log in {0}. Set metadata.log.dir to that directory")]
    Elsewhere(PathBuf),
    /// The node has `process.roles` too early.
    #[error(
        "this broker has not seen its migration finalized, so it cannot start with process.roles. Start it with its \
         ZooKeeper-mode properties"
    )]
    NotFinalized,
}
