//! How a new broker, or one that has lost its disks during dual-write, finds a quorum that runs on the other brokers.
//!
//! `/controller` names the active controller. If a broker with that ID is registered, it knows the voters. A quorum that has lost
//! its majority has no such broker, so the operator names a voter in `controller.quorum.bootstrap.servers`.

use std::{sync::Arc, time::Duration};

use kedge_cluster::metadata_source::switch::LogWitness;
use kedge_inspect::brokers::describe;
use kedge_log::LogManager;
use kedge_metadata_state::BrokerId;
use kedge_migration::{
    controller_role::Addresses,
    node_api::{NodeDescription, NodeReply, NodeRequest},
};
use kedge_net::node_api::call;
use kedge_zookeeper::{read_as_it_is, zk::ZkConnector, znodes};
use tokio::time::timeout;
use tracing::info;

use super::{added_controller::AddedController, migration_settings::MigrationSettings};
use crate::startup_error::StartupError;

/// How long one attempt may take.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Discovery<'a> {
    pub(super) ensemble: Arc<dyn ZkConnector>,
    pub(super) logs: &'a LogManager,
    pub(super) migration: &'a MigrationSettings,
    pub(super) controller: &'a AddedController,
}

impl Discovery<'_> {
    /// Makes one attempt. If this broker is one of the voters, its controller starts, and never forms a new quorum.
    pub(super) async fn find_quorum(&self, controller_id: BrokerId) -> Result<Option<LogWitness>, StartupError> {
        let voters = match timeout(ATTEMPT_TIMEOUT, self.ask_broker(controller_id)).await {
            Ok(Some(voters)) => Some(voters),
            Ok(None) | Err(_) => self.ask_bootstrap_servers().await,
        };
        let Some(voters) = voters else { return Ok(None) };
        info!(?voters, "the quorum runs on the brokers; this broker has learned its voters");
        let MigrationSettings { config, cluster_id, .. } = self.migration;
        if voters.contains_key(&config.node_id) {
            self.controller.check(&voters).await?;
        }
        self.migration.store_voters(self.logs, &voters, true)?;
        self.controller.start_if_voter(cluster_id).await?;
        self.migration.connect(voters);
        Ok(self.migration.witness())
    }

    async fn ask_broker(&self, broker_id: BrokerId) -> Option<Addresses> {
        let path = format!("{}/{broker_id}", znodes::BROKER_IDS);
        let read = read_as_it_is(&*self.ensemble, std::slice::from_ref(&path), false).await.ok()?;
        let znode = read.get(&path)?;
        let registration = znodes::decode_broker(broker_id, znode.stat.czxid, &znode.data).ok()?;
        let address = registration.broker.listener(&self.migration.config.inter_broker_listener_name)?.address();
        let node = describe(&self.migration.security.to_brokers, broker_id, &address, ATTEMPT_TIMEOUT).await.ok()?;
        self.voters_of(*node)
    }

    async fn ask_bootstrap_servers(&self) -> Option<Addresses> {
        let MigrationSettings { config, security, .. } = self.migration;
        for address in &config.controller_quorum_bootstrap_servers {
            let reply =
                call(security.to_voters_on_brokers(config), address, &NodeRequest::Describe, ATTEMPT_TIMEOUT).await;
            if let Ok(NodeReply::Described(node)) = reply
                && let Some(voters) = self.voters_of(*node)
            {
                return Some(voters);
            }
        }
        None
    }

    fn voters_of(&self, node: NodeDescription) -> Option<Addresses> {
        let is_own_voter = node.is_controller && node.cluster_id == self.migration.cluster_id;
        Some(node.voters_on_brokers).filter(|voters| is_own_voter && !voters.is_empty())
    }
}
