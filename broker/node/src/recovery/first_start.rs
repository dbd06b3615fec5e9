//! Keeps a controller whose log was just recovered from forming a second quorum.

use std::time::Duration;

use futures_util::future::try_join_all;
use kedge_config::KafkaConfig;
use kedge_metadata_state::MetadataLogId;
use kedge_raft::RaftNode;
use kedge_recovery::backup::Backup;
use kedge_tools::metadata_quorum::{NoLeader, leader_at};
use tracing::warn;

use super::api::{self, NoBackup};
use crate::{
    quorum::connectors::{Connectors, IfItStops, RequestError, other_addresses},
    startup_error::StartupError,
};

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
    let addresses = other_addresses(config);
    let checks = Vec::from_iter(addresses.iter().map(|address| check_one(connectors, address, cluster_id, &own_id)));
    try_join_all(checks).await?;
    raft.allow_elections();
    Ok(())
}

/// A controller that has stopped leads no quorum, so it need not answer.
async fn check_one(
    connectors: &Connectors,
    address: &str,
    cluster_id: &str,
    own_id: &MetadataLogId,
) -> Result<(), StartupError> {
    let find_other_quorum = |timeout: Duration| async move {
        match api::ask(&connectors.secured, address, timeout).await {
            Ok(other) => {
                Ok((other.cluster_id == cluster_id && has_other_quorum(&other, own_id)).then_some(other.node_id))
            }
            // Its log cannot be compared, and it may have a leader again after an election. So wait until it has one, or stops.
            Err(NoBackup::OtherProgram) => match leader_at(&connectors.secured, address, cluster_id).await {
                Ok(leader_id) => Ok(Some(leader_id)),
                Err(NoLeader::OtherCluster(_)) => Ok(None),
                Err(NoLeader::Unknown(error)) => Err(RequestError::Failed(format!(
                    "it runs Apache Kafka, and must be stopped for a recovery ({error})"
                ))),
            },
            Err(NoBackup::Unreachable(error)) => Err(RequestError::Connection(error)),
            Err(NoBackup::Failed(reason)) => Err(RequestError::Failed(reason)),
        }
    };
    match connectors.ask(address, "whether it leads a quorum", IfItStops::GiveUp, find_other_quorum).await {
        Ok(Some(controller_id)) => return Err(StartupError::SecondQuorum { controller_id }),
        Ok(None) => {}
        Err(error) => warn!("starting the recovered quorum without the controller at {address}: {error}"),
    }
    Ok(())
}

fn has_other_quorum(other: &Backup, own_id: &MetadataLogId) -> bool {
    other.metadata.as_ref().is_some_and(|metadata| {
        let is_other_branch = metadata.origin() == Some(own_id.origin()) && metadata.log_id.as_ref() != Some(own_id);
        is_other_branch && (other.has_leader || metadata.is_just_recovered())
    })
}
