//! What a node takes from the machine that it runs on. The simulator replaces it to start real brokers and controllers.

use std::{net::IpAddr, sync::Arc};

use kedge_controller_shell::random::{BoxedRandom, OsRandom};
use kedge_log::{FileSystem, OsFileSystem};
use kedge_metadata_state::Record;
use kedge_migration::runtime::ports::SecondReader;
use kedge_net::{
    clock::{SharedClock, SystemClock},
    connector::{SharedConnector, memory::MemoryNetwork},
    random::random_uuid,
};
use kedge_protocol::Uuid;
use kedge_raft::WriteThread;
use kedge_zookeeper::{follow::FollowedConnector, zk::ZkConnector};

/// The clock, file system, network and other outside dependencies of a node.
#[derive(Clone)]
pub struct Environment {
    /// The wall clock.
    pub clock: SharedClock,
    /// Holds the logs.
    pub file_system: Arc<dyn FileSystem>,
    /// Generates the IDs of the process, its directories and its group members.
    pub new_id: fn() -> Uuid,
    /// Creates the random source of a controller. A process may start several controllers, and no two may draw the same numbers.
    pub new_random: Arc<dyn Fn() -> BoxedRandom + Send + Sync>,
    /// Replaces sockets between nodes and clients: a network in memory, and this node's address in it.
    pub network: Option<(MemoryNetwork, IpAddr)>,
    /// Replaces the ensemble of `zookeeper.connect` for the broker's and the controller's sessions.
    pub zookeeper: Option<Arc<dyn FollowedConnector>>,
    /// Replaces the migration's second reader, which has a ZooKeeper client of its own.
    pub second_reader: Option<Arc<dyn SecondReader>>,
    /// Which thread writes the Raft log.
    pub raft_write_thread: WriteThread,
    /// How much memory the process may use, if that is limited.
    pub memory_limit_bytes: Option<usize>,
    /// Lets a simulation follow and disturb a controller's migration.
    pub migration_hooks: Option<Arc<dyn MigrationHooks>>,
}

/// The places at which a simulation takes part in a controller's migration.
pub trait MigrationHooks: Send + Sync {
    /// The migration passes one of [`kedge_migration::runtime::crash_points`].
    fn pass(&self, crash_point: &'static str);
    /// Returns the entries in which these are committed. A small copy can be split as a large one would be.
    fn split(&self, entries: Vec<Vec<Record>>) -> Vec<Vec<Record>>;
}

impl Environment {
    /// The real machine.
    pub fn of_process() -> Environment {
        Environment {
            clock: Arc::new(SystemClock),
            file_system: Arc::new(OsFileSystem),
            new_id: random_uuid,
            new_random: Arc::new(|| Box::new(OsRandom)),
            network: None,
            zookeeper: None,
            second_reader: None,
            raft_write_thread: WriteThread::Dedicated,
            memory_limit_bytes: kedge_api::memory::limit_of_process(),
            migration_hooks: None,
        }
    }

    /// The connector to other nodes: `configured`, unless the environment replaces the network.
    pub(crate) fn connector_or(&self, configured: SharedConnector) -> SharedConnector {
        self.network.as_ref().map_or(configured, |(network, own)| network.connector(*own))
    }

    /// The ZooKeeper connector: `configured`, unless the environment replaces it.
    pub(crate) fn zookeeper_or(&self, configured: impl ZkConnector + 'static) -> Arc<dyn ZkConnector> {
        match &self.zookeeper {
            Some(replacement) => replacement.clone(),
            None => Arc::new(configured),
        }
    }

    /// Like [`Self::zookeeper_or`], for callers that also watch the znodes for changes.
    pub(crate) fn followed_zookeeper_or(
        &self,
        configured: impl FollowedConnector + 'static,
    ) -> Arc<dyn FollowedConnector> {
        self.zookeeper.clone().unwrap_or_else(|| Arc::new(configured))
    }
}
