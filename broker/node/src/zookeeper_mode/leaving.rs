//! Returns a stopped broker to ZooKeeper when no quorum is left to tell it of a rollback.

use std::sync::Arc;

use kedge_config::KafkaConfig;
use kedge_files::names::{METADATA_COPY, METADATA_LOG_ID, METADATA_SOURCE};
use kedge_log::LogError;
use kedge_metadata_store::Member as _;
use kedge_migration::switch::ControllerHolder;
use kedge_zookeeper::ZooKeeperMember;

use super::{boot, source_file::SourceFiles, voter_directory::VoterDirectory};
use crate::{node::Environment, security::node_keys::ZooKeeperKeys, startup_error::StartupError};

/// Why the broker has to keep its quorum.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    #[error("This command is for a broker with zookeeper.connect, and without process.roles")]
    KRaftNode,
    #[error(transparent)]
    Settings(#[from] StartupError),
    #[error("{0}")]
    NoAnswer(String),
    #[error("The ZooKeeper of zookeeper.connect does not hold this cluster")]
    OtherCluster,
    #[error("A quorum controls this cluster. Run kedge migrate rollback, or recover the quorum (docs/recovery.md)")]
    QuorumInControl,
    #[error(
        "This broker's migration was finalized, and no other broker has returned to ZooKeeper, which is therefore out of date. \
         Recover the quorum (docs/recovery.md)"
    )]
    Finalized,
}

/// Fails unless ZooKeeper has the cluster's metadata.
pub async fn check(config: &KafkaConfig, cluster_id: &str) -> Result<(), Refusal> {
    let connect = config.zookeeper_connect.as_ref().filter(|_| !config.is_kraft()).ok_or(Refusal::KRaftNode)?;
    let ensemble = ZooKeeperKeys::read(config)?.place.tree;
    let member = ZooKeeperMember::open_after(Arc::new(ensemble), Default::default(), None);
    let read = || async { Ok((member.cluster_id(None).await?, member.controller().await?)) };
    let answer =
        boot::wait_for_zookeeper(connect, boot::connection_timeout(config), &Environment::of_process(), read).await;
    let (found_id, controller) = answer.map_err(Refusal::NoAnswer)?;
    let files = || SourceFiles::read(&config.log_dirs, Some(cluster_id)).map_err(StartupError::from);
    match ControllerHolder::of(&controller) {
        _ if found_id.as_deref() != Some(cluster_id) => Err(Refusal::OtherCluster),
        ControllerHolder::Quorum => Err(Refusal::QuorumInControl),
        ControllerHolder::Nobody if files()?.is_final() => Err(Refusal::Finalized),
        ControllerHolder::Nobody | ControllerHolder::Broker => Ok(()),
    }
}

/// Deletes the broker's voter and what it has stored about the quorum. It can be repeated after a crash.
pub fn forget_quorum(config: &KafkaConfig, cluster_id: &str) -> Result<(), StartupError> {
    let directory = VoterDirectory::of(config);
    if SourceFiles::read(&config.log_dirs, Some(cluster_id))?.is_voter(config.node_id) {
        directory.reclaim()?;
    }
    directory.remove()?;
    for name in [METADATA_COPY, METADATA_LOG_ID, METADATA_SOURCE] {
        for path in config.log_dirs.iter().map(|dir| dir.join(name)) {
            kedge_files::remove(&path).map_err(LogError::from)?;
        }
    }
    Ok(())
}
