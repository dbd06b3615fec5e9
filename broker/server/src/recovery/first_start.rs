//! Keeps a controller whose log was just recovered from forming a second quorum.

use futures_util::future::join_all;
use kedge_config::KafkaConfig;
use kedge_raft::RaftNode;
use tracing::warn;

use super::{
    api::{self, NoBackup},
    backup::Backup,
};
use crate::{quorum::connectors::Connectors, startup_error::StartupError};

/// Lets the voter become a candidate, unless another controller leads or was recovered too. Its own listener must be serving, so that
/// of two controllers that start together, at least one finds the other.
pub(crate) async fn check(
    config: &KafkaConfig,
    cluster_id: &str,
    raft: &RaftNode,
    connectors: &Connectors,
) -> Result<(), StartupError> {
    let log = raft.metadata_log();
    let Some(own_id) = log.id().filter(|id| id.recovery().is_some() && !raft.are_elections_allowed()) else {
        return Ok(());
    };
    let requests = Vec::from_iter(config.other_controller_addresses().map(|address| ask(connectors, address)));
    for (address, answer) in join_all(requests).await {
        match answer {
            Ok(Backup { cluster_id: other_cluster, node_id, metadata: Some(other), has_leader, .. })
                if other_cluster == cluster_id =>
            {
                let is_other_branch = other.origin() == Some(own_id.origin()) && other.log_id.as_ref() != Some(&own_id);
                if is_other_branch && (has_leader || other.is_just_recovered()) {
                    return Err(StartupError::SecondQuorum { controller_id: node_id });
                }
            }
            Ok(_) => {}
            Err(error) => warn!("starting the recovered quorum without the controller at {address}: {error}"),
        }
    }
    raft.allow_elections();
    Ok(())
}

/// A slow controller may be leading, so it is asked until it answers or stops.
async fn ask<'a>(connectors: &Connectors, address: &'a str) -> (&'a str, Result<Backup, NoBackup>) {
    loop {
        match api::ask(&connectors.secured, address).await {
            Err(NoBackup::Unreachable(error)) if connectors.is_slow(address, &error).await => {
                warn!(
                    "waiting for the controller at {address} to say whether it leads a quorum: {error}. If it hangs, stop it"
                )
            }
            answer => return (address, answer),
        }
    }
}
