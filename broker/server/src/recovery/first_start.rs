//! Keeps a controller whose log was just recovered from forming a second quorum.

use kedge_config::KafkaConfig;
use kedge_net::connector::SharedConnector;
use kedge_raft::RaftNode;
use tracing::warn;

use super::{api, backup::Backup};
use crate::startup_error::StartupError;

/// Lets the voter become a candidate, unless another controller leads or was recovered too. Its own listener must be serving, so that
/// of two controllers that start together, at least one finds the other.
pub(crate) async fn check(
    config: &KafkaConfig,
    cluster_id: &str,
    raft: &RaftNode,
    connector: &SharedConnector,
) -> Result<(), StartupError> {
    let log = raft.metadata_log();
    let Some(own_id) = log.id().filter(|id| id.recovery().is_some() && !raft.are_elections_allowed()) else {
        return Ok(());
    };
    let addresses = Vec::from_iter(config.other_controller_addresses().cloned());
    for (address, answer) in api::ask_all(connector, addresses).await {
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
