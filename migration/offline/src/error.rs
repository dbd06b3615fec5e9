//! Why a command could not be completed. A refusal is not an error: the report lists its reasons.

use std::{
    io,
    path::{Path, PathBuf},
};

use kedge_config::ConfigError;
use kedge_inspect::tree::InspectError;
use kedge_log::LogError;
use kedge_metadata_store::LoadError;
use kedge_raft::CodecError;

use crate::bundle::BundleError;

/// See the module. It is safe to run the command again after any of these.
#[derive(Debug, thiserror::Error)]
pub enum OfflineError {
    /// The broker's properties file cannot be used.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// Its `password.encoder.*` settings cannot be used.
    #[error("{0}")]
    PasswordEncoder(kedge_security::password_encoder::NotANumber),
    /// ZooKeeper cannot be reached, or the second reader failed.
    #[error(transparent)]
    Inspect(#[from] InspectError),
    /// A request to ZooKeeper failed.
    #[error("ZooKeeper: {0}")]
    ZooKeeper(#[from] LoadError),
    /// There is no Kafka cluster in ZooKeeper.
    #[error("ZooKeeper has no /cluster/id znode; check zookeeper.connect, including its chroot")]
    NoCluster,
    /// Every attempt to write the lock lost against another writer.
    #[error("the /controller znode keeps changing; run the command again")]
    LockContention,
    /// A file is not a usable bundle.
    #[error("{}: {source}", path.display())]
    Bundle {
        /// The file.
        path: PathBuf,
        /// What is wrong with it.
        source: BundleError,
    },
    /// The snapshot cannot be encoded or decoded.
    #[error(transparent)]
    Snapshot(#[from] CodecError),
    /// A file in a log directory cannot be read or written.
    #[error(transparent)]
    Log(#[from] LogError),
    /// Another file operation failed.
    #[error("cannot {operation} {}: {source}", path.display())]
    Io {
        /// What was tried.
        operation: &'static str,
        /// On which file.
        path: PathBuf,
        /// The system's error.
        source: io::Error,
    },
}

impl OfflineError {
    pub(crate) fn io(operation: &'static str, path: &Path) -> impl FnOnce(io::Error) -> OfflineError {
        move |source| OfflineError::Io { operation, path: path.to_owned(), source }
    }
}
