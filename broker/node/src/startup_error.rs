//! The errors that prevent a node from starting.

use std::path::PathBuf;

use kedge_cluster::{lifecycle::LifecycleError, metadata_source::SourceFault};
use kedge_config::ConfigError;
use kedge_log::LogError;

use crate::bootstrap::BootstrapError;

/// Why a node does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartupError {
    /// A log directory belongs to another node or cluster, is not formatted, or cannot be used.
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
        /// The evidence that the node is not new, and the remedy.
        what: String,
    },
    /// A directory belongs to another cluster than the requested one.
    #[error(
        "{dir} belongs to cluster {found}, but CLUSTER_ID is {wanted}. Nothing was changed. To keep the existing \
         data, set CLUSTER_ID={found}. If the volume is left over from an earlier cluster, delete it together with \
         its volume claim, or mount another one"
    )]
    OtherCluster {
        /// The directory.
        dir: String,
        /// The cluster ID in the directory.
        found: String,
        /// The requested cluster ID.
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
         recover the quorum (docs/recovery.md). To migrate a ZooKeeper cluster, use kedge migrate (docs/runbook.md). A new \
         cluster needs empty directories"
    )]
    PartitionsWithoutMetadata {
        /// The directory of one of the partitions.
        partition: String,
        /// Where the metadata log was expected.
        metadata_log: String,
    },
    /// A controller with a log that was just recovered would form a second quorum.
    #[error(
        "this controller's metadata log was recovered, but controller {controller_id} has a leader or was recovered too. To join \
         that controller, run kedge metadata-quorum reset-controller here. To replace its quorum, stop all controllers and \
         run recover again (docs/recovery.md)"
    )]
    SecondQuorum {
        /// The other controller.
        controller_id: i32,
    },
    /// A directory cannot be created.
    #[error("cannot create directory {dir}: {source}")]
    Directory {
        /// The directory.
        dir: String,
        /// The I/O error.
        source: std::io::Error,
    },
    /// A listener cannot be bound.
    #[error("listener {listener} cannot be bound to {address}: {source}")]
    Bind {
        /// Listener name.
        listener: String,
        /// The address to bind to.
        address: String,
        /// The I/O error.
        source: std::io::Error,
    },
    /// `bootstrap.checkpoint` cannot be used.
    #[error(transparent)]
    Bootstrap(#[from] BootstrapError),
    /// The Raft node cannot start.
    #[error(transparent)]
    Raft(#[from] kedge_raft::StartError),
    /// The directory of a controller that was added to a ZooKeeper-mode broker cannot be used.
    #[error(transparent)]
    VoterDirectory(#[from] VoterDirectoryError),
    /// The broker cannot register.
    #[error(transparent)]
    Lifecycle(#[from] LifecycleError),
    /// The broker's metadata source has ended.
    #[error(transparent)]
    Metadata(#[from] SourceFault),
    /// A config value is invalid, or names something that is missing or unreachable.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// A cause that has no variant of its own, such as a setting that cannot be used. The text names it.
    #[error("{0}")]
    CannotStart(String),
}

/// Why the metadata directory of a controller on a ZooKeeper-mode broker cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum VoterDirectoryError {
    /// A file operation failed, or another process has locked the directory.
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
    /// The node has `process.roles` before its migration is finalized.
    #[error(
        "this broker has not seen its migration finalized, so it cannot start with process.roles. Start it with its \
         ZooKeeper-mode properties"
    )]
    NotFinalized,
}
