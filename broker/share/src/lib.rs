//! Serves share groups (KIP-932) on the leader of a partition: it hands out records under locks, and stores their acknowledgements.
//!
//! The rules are in `kedge_share_partition`, and this crate is the shell around them. Begin with [`SharePartitions`], which the request
//! handlers call.
//!
//! - `served`: one share partition, and the task that loads and stores its state.
//! - `sessions`: the partitions that each member fetches from this broker.
//! - `fetch`: one ShareFetch request, including its waiting.
//! - `dead_letters`: writes rejected records to a group's dead-letter queue.
//! - `settings`: a group's configs.
//!
//! The members of a group are the group coordinator's concern, and the stored state is the share coordinator's. Both are in
//! `kedge_coordinator`.

mod dead_letters;
mod fetch;
mod lease;
mod served;
mod sessions;
mod settings;

use std::{collections::BTreeMap, sync::Arc};

use kedge_config::KafkaConfig;
use kedge_coordinator::share_state::{ShareCoordinator, ShareKey};
use kedge_metadata_state::TopicIdPartition;
use kedge_metrics::Meter;
use kedge_net::{clock::SharedClock, connector::SharedConnector, pool::ConnectionPool};
use kedge_protocol::ErrorCode;
use kedge_replica::{ImageCell, ReplicaManager};
use kedge_share_partition::Acknowledgement;
use parking_lot::Mutex;
use tokio::time::Instant;

pub use self::{
    fetch::{FetchParams, Fetched, PartitionRecords},
    served::Failure,
    sessions::Session,
    settings::GroupSettings,
};
use self::{served::Served, sessions::Sessions};

/// What share groups have done on this broker.
#[derive(Debug, Default)]
pub struct ShareMetrics {
    /// Acknowledged records, by the number of their [type](kedge_share_partition::AcknowledgeType).
    pub acknowledgements: [Meter; 5],
    /// Records whose locks have expired.
    pub expired_locks: Meter,
    /// Records that were written to a dead-letter queue.
    pub dead_letters: Meter,
    /// Records that were archived although their dead-letter queue did not get them.
    pub dropped_dead_letters: Meter,
}

/// The share partitions that this broker serves, and the sessions of their members.
pub struct SharePartitions {
    config: Arc<KafkaConfig>,
    image: Arc<ImageCell>,
    replicas: Arc<ReplicaManager>,
    states: Arc<ShareCoordinator>,
    /// For dead-letter queues, and for the ends of the logs.
    peers: ConnectionPool,
    clock: SharedClock,
    /// The origin of the time in which locks are measured.
    began: Instant,
    served: Mutex<BTreeMap<ShareKey, Arc<Served>>>,
    sessions: Mutex<Sessions>,
    metrics: ShareMetrics,
}

impl std::fmt::Debug for SharePartitions {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("SharePartitions").finish_non_exhaustive()
    }
}

impl SharePartitions {
    /// It serves nothing until a member fetches.
    pub fn new(
        config: Arc<KafkaConfig>,
        image: Arc<ImageCell>,
        replicas: Arc<ReplicaManager>,
        states: Arc<ShareCoordinator>,
        connector: SharedConnector,
        clock: SharedClock,
    ) -> Arc<SharePartitions> {
        let peers = ConnectionPool::new(connector, &config.inter_broker_listener_name, "kedge-share");
        let (served, sessions, metrics) = Default::default();
        let began = Instant::now();
        Arc::new(SharePartitions { config, image, replicas, states, peers, clock, began, served, sessions, metrics })
    }

    /// The present settings of a group.
    pub fn settings(&self, group_id: &str) -> GroupSettings {
        GroupSettings::of(&self.config, &self.image.load().image, group_id)
    }

    /// Connections to the other brokers.
    pub fn peers(&self) -> &ConnectionPool {
        &self.peers
    }

    /// Counters for `/metrics`.
    pub fn metrics(&self) -> &ShareMetrics {
        &self.metrics
    }

    /// The numbers of sessions, and of the partitions in them.
    pub fn sessions_size(&self) -> (usize, usize) {
        self.sessions.lock().size()
    }

    fn now_ms(&self) -> i64 {
        self.began.elapsed().as_millis() as i64
    }

    fn instant_of(&self, time_ms: i64) -> Instant {
        self.began + std::time::Duration::from_millis(time_ms as u64)
    }

    /// Applies a member's acknowledgements for one partition at once. The future completes when they are stored.
    pub fn acknowledge(
        &self,
        session: &Session,
        id: TopicIdPartition,
        acknowledgements: Vec<Acknowledgement>,
        settings: &GroupSettings,
    ) -> impl Future<Output = Result<(), Failure>> + use<> {
        let served = self.served.lock().get(&ShareKey { group_id: session.group_id.clone(), id }).cloned();
        let begun = match served {
            Some(served) => Ok(served.acknowledge(&session.member_id, acknowledgements, &settings.limits)),
            // The locks were those of an earlier leader, or have expired.
            None => Err(self.replicas.led_log(id).err().unwrap_or(ErrorCode::INVALID_RECORD_STATE)),
        };
        async move { begun?.await }
    }

    /// Gives up all partitions.
    pub fn shutdown(&self) {
        let all = Vec::from_iter(self.served.lock().values().cloned());
        all.iter().for_each(|served| served.close(ErrorCode::NOT_LEADER_OR_FOLLOWER));
        // The sessions' partitions refer back to this.
        drop(std::mem::take(&mut *self.sessions.lock()));
    }
}
