//! Why a command could not be completed. A refusal is not an error.

use std::{io, path::PathBuf};

use kedge_config::ConfigError;
use kedge_inspect::tree::InspectError;
use kedge_log::LogError;
use kedge_metadata_store::{ClaimError, LoadError};
use kedge_security::password_encoder::NotANumber;

/// It is safe to run the command again after any of these.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error(transparent)]
    Config(#[from] ConfigError),
    #[error("the file is not that of a controller: it needs {0}")]
    MissingKey(&'static str),
    #[error("{0}")]
    PasswordEncoder(NotANumber),
    #[error(transparent)]
    Inspect(#[from] InspectError),
    #[error("ZooKeeper: {0}")]
    ZooKeeper(#[from] LoadError),
    #[error("ZooKeeper may or may not have been released: {0}")]
    Release(#[from] ClaimError),
    #[error("ZooKeeper has no /cluster/id znode; check zookeeper.connect, including its chroot")]
    NoCluster,
    #[error("{} belongs to cluster {found}, and ZooKeeper to cluster {expected}", dir.display())]
    OtherCluster { dir: PathBuf, found: String, expected: String },
    #[error("{} has no metadata log", .0.display())]
    NoLog(PathBuf),
    #[error("the metadata log cannot be read to its end: {0}")]
    DamagedLog(String),
    #[error(transparent)]
    Log(#[from] LogError),
    #[error("{}: {source}", path.display())]
    Io { path: PathBuf, source: io::Error },
}
