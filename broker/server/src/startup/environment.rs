//! What a node takes from the machine that it runs on. The data-path simulator replaces it to start real ZooKeeper-mode brokers.

use std::{net::IpAddr, sync::Arc};

use kedge_log::{FileSystem, OsFileSystem};
use kedge_net::{
    clock::{SharedClock, SystemClock},
    connector::memory::MemoryNetwork,
    random::{random_seed, random_uuid},
};
use kedge_protocol::Uuid;
use kedge_zookeeper::zk::ZkConnector;

/// See the module.
#[derive(Clone)]
pub struct Environment {
    /// The time of day.
    pub clock: SharedClock,
    /// Holds the logs.
    pub file_system: Arc<dyn FileSystem>,
    /// Draws the ids of the process, its directories and its group members.
    pub new_id: fn() -> Uuid,
    /// Seeds the decisions of a ZooKeeper-mode controller.
    pub seed: u64,
    /// Replaces sockets between brokers and clients: a network in memory, and this node's address in it.
    pub network: Option<(MemoryNetwork, IpAddr)>,
    /// Replaces the ensemble of `zookeeper.connect` for the broker's and the controller's sessions.
    pub zookeeper: Option<Arc<dyn ZkConnector>>,
}

impl Environment {
    /// The real machine.
    pub fn of_process() -> Environment {
        Environment {
            clock: Arc::new(SystemClock),
            file_system: Arc::new(OsFileSystem),
            new_id: random_uuid,
            seed: random_seed(),
            network: None,
            zookeeper: None,
        }
    }

    /// The way to ZooKeeper: `configured`, unless it is replaced.
    pub(super) fn zookeeper_or(&self, configured: impl ZkConnector + 'static) -> Arc<dyn ZkConnector> {
        self.zookeeper.clone().unwrap_or_else(|| Arc::new(configured))
    }
}
