//! How a new broker, or one that has lost its disks during dual-write, finds a quorum that runs on the other brokers.
//!
//! `/controller` names the active controller. If a broker with that ID is registered, it knows the voters.

use std::{sync::Arc, time::Duration};

use kedge_inspect::brokers::describe;
use kedge_log::LogManager;
use kedge_metadata_state::BrokerId;
use kedge_migration::controller_role::Addresses;
use kedge_zookeeper::{read_as_it_is, zk::ZkConnector, znodes};
use tokio::time::timeout;
use tracing::info;

use super::{added_controller::AddedController, arming::Arming};
use crate::{metadata_source::switch::LogWitness, startup_error::StartupError};

/// How long one attempt may take.
const ATTEMPT_TIMEOUT: Duration = Duration::from_secs(10);

pub(super) struct Discovery<'a> {
    pub(super) ensemble: Arc<dyn ZkConnector>,
    pub(super) logs: &'a LogManager,
    pub(super) arming: &'a Arming,
    pub(super) controller: &'a AddedController,
}

impl Discovery<'_> {
    /// Makes one attempt. If this broker is one of the voters, its controller starts, and never forms a new quorum.
    pub(super) async fn find_quorum(&self, controller_id: BrokerId) -> Result<Option<LogWitness>, StartupError> {
        let Ok(Some(voters)) = timeout(ATTEMPT_TIMEOUT, self.ask_for_voters(controller_id)).await else {
            return Ok(None);
        };
        info!(?voters, "the quorum runs on the brokers; this broker has learned its voters");
        let Arming { config, cluster_id, .. } = self.arming;
        if voters.contains_key(&config.node_id) {
            self.controller.check(&voters).await?;
        }
        self.arming.store_voters(self.logs, &voters, true)?;
        self.controller.start_if_voter(cluster_id).await?;
        self.arming.connect(voters);
        Ok(self.arming.witness())
    }

    async fn ask_for_voters(&self, broker_id: BrokerId) -> Option<Addresses> {
        let path = format!("{}/{broker_id}", znodes::BROKER_IDS);
        let tree = read_as_it_is(&*self.ensemble, std::slice::from_ref(&path), false).await.ok()?;
        let znode = tree.get(&path)?;
        let registration = znodes::decode_broker(broker_id, znode.stat.czxid, &znode.data).ok()?;
        let address = registration.broker.listener(&self.arming.config.inter_broker_listener_name)?.address();
        let node = describe(&self.arming.security.to_brokers, broker_id, &address, ATTEMPT_TIMEOUT).await.ok()?;
        (node.is_controller && node.cluster_id == self.arming.cluster_id).then_some(node.voters_on_brokers)
    }
}
