//! Keeps a controller whose log was just recovered from forming a second quorum.

use std::time::Duration;

use futures_util::future::join_all;
use kedge_config::KafkaConfig;
use kedge_raft::RaftNode;
use kedge_tools::metadata_quorum::leader_at;
use tracing::warn;

use super::{
    api::{self, NoBackup},
    backup::Backup,
};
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
    let requests = Vec::from_iter(addresses.iter().map(|address| ask(connectors, address)));
    for (address, answer) in addresses.iter().zip(join_all(requests).await) {
        match answer {
            Ok(Some(Backup { cluster_id: other_cluster, node_id, metadata: Some(other), has_leader, .. }))
                if other_cluster == cluster_id =>
            {
                let is_other_branch = other.origin() == Some(own_id.origin()) && other.log_id.as_ref() != Some(&own_id);
                if is_other_branch && (has_leader || other.is_just_recovered()) {
                    return Err(StartupError::SecondQuorum { controller_id: node_id });
                }
            }
            Ok(Some(_)) => {}
            Ok(None) => match leader_at(&connectors.secured, address, cluster_id).await {
                Ok(controller_id) => return Err(StartupError::SecondQuorum { controller_id }),
                Err(error) => warn!("starting the recovered quorum beside the controller at {address}: {error}"),
            },
            Err(error) => warn!("starting the recovered quorum without the controller at {address}: {error}"),
        }
    }
    raft.allow_elections();
    Ok(())
}

/// None if the controller runs Apache Kafka or an earlier version of Kedge. One that has stopped leads no quorum, so it need not answer.
async fn ask(connectors: &Connectors, address: &str) -> Result<Option<Backup>, RequestError> {
    let request = |timeout: Duration| async move {
        match api::ask(&connectors.secured, address, timeout).await {
            Ok(backup) => Ok(Some(backup)),
            Err(NoBackup::OtherProgram) => Ok(None),
            Err(NoBackup::Unreachable(error)) => Err(RequestError::Connection(error)),
            Err(NoBackup::Failed(reason)) => Err(RequestError::Failed(reason)),
        }
    };
    connectors.ask(address, "whether it leads a quorum", IfItStops::GiveUp, request).await
}
