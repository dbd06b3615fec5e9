//! The share coordinator (KIP-932). It stores, in `__share_group_state`, which records each share group has completed.
//!
//! Only brokers call it. The group coordinator creates and deletes a share partition's state, and the partition's leader reads and updates
//! it. `core` is the state machine that a shard runs, and `client` finds the coordinator of a share partition. The argument here builds on
//! that of `shard.rs`.
//!
//! # Guarantee
//!
//! A leader that reads the state gets every update that was confirmed to an earlier one, and no earlier leader's update is confirmed
//! afterwards. A state that the group coordinator has replaced is not changed by a leader that has loaded the former one.
//!
//! # Why it holds
//!
//! A read stores the reader's leader epoch, and is answered only when that record is committed. So a coordinator that has been replaced
//! cannot answer one, and every later coordinator rejects the updates of lower epochs. The state epoch fences in the same way.
//!
//! Memory is ahead of the log, and an update is only a difference. After a failed write, the log may therefore lack something that memory
//! has. No call for that share partition then succeeds until a snapshot of its whole state has been written.
//!
//! Unlike the other internal topics, this one is not compacted. The coordinator deletes the records below the oldest snapshot that a load
//! needs. It counts only snapshots that are committed, which for the loaded ones is known once a write of its own has succeeded.

mod client;
pub(crate) mod core;
mod records;
#[cfg(test)]
mod tests;

use std::{sync::Arc, time::Duration};

use kedge_config::KafkaConfig;
use kedge_metadata_state::{BrokerId, Image, TopicId, TopicIdPartition, Touched};
use kedge_metrics::Sensor;
use kedge_net::{clock::SharedClock, connector::SharedConnector, pool::ConnectionPool};
use kedge_protocol::{ErrorCode, internal_topics::SHARE_STATE_TOPIC};
use kedge_replica::{ImageCell, ReplicaManager};

pub use kedge_share_partition::{DeliveryState, StateBatch, StoredState};
use parking_lot::Mutex;
use tokio::time::Instant;
use tracing::debug;

use self::core::{Core, Prune};
pub use self::{
    client::is_temporary,
    core::{Call, Found, ShareKey},
};
use crate::{
    internal_topics::partition_of,
    shard::{Event, ShardContext, ShardTerm, answer},
    shards::Shards,
};

/// Converts [`StateBatch`]es to the struct of that name in a message's module. Kafka defines it anew for each message.
#[macro_export]
macro_rules! to_wire_batches {
    ($module:ident, $batches:expr) => {
        Vec::from_iter($batches.iter().map(|batch| $module::StateBatch {
            first_offset: batch.offsets.start,
            last_offset: batch.offsets.end - 1,
            delivery_state: batch.state as i8,
            delivery_count: batch.delivery_count,
        }))
    };
}

/// The reverse of [`to_wire_batches`].
#[macro_export]
macro_rules! from_wire_batches {
    ($batches:expr) => {
        Vec::from_iter($batches.iter().map(|batch| $crate::share_state::StateBatch {
            offsets: batch.first_offset.max(0)..batch.last_offset.saturating_add(1).max(0),
            delivery_count: batch.delivery_count,
            state: $crate::share_state::DeliveryState::from_code(batch.delivery_state),
        }))
    };
}

impl ShareKey {
    /// Reads the key of a FindCoordinator request, which is `GROUP:TOPIC_ID:PARTITION`.
    pub fn parse(text: &str) -> Option<ShareKey> {
        let mut parts = text.rsplitn(3, ':');
        let (partition_id, topic_id) = (parts.next()?.parse().ok()?, parts.next()?.parse::<TopicId>().ok()?);
        let group_id = parts.next().filter(|group_id| !group_id.trim().is_empty())?.to_owned();
        Some(ShareKey { group_id, id: TopicIdPartition { topic_id, partition_id } })
    }

    /// The partition of `__share_group_state` that has its state.
    fn partition_among(&self, partitions_count: i32) -> i32 {
        partition_of(&self.to_string(), partitions_count)
    }
}

impl std::fmt::Display for ShareKey {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}:{}:{}", self.group_id, self.id.topic_id, self.id.partition_id)
    }
}

/// The share partitions whose state this broker stores, and its way to the other share coordinators.
#[derive(Debug)]
pub struct ShareCoordinator {
    shards: Shards<Core>,
    broker_id: BrokerId,
    image: Arc<ImageCell>,
    peers: ConnectionPool,
    /// For a request to another coordinator.
    timeout: Duration,
}

impl ShareCoordinator {
    /// A coordinator that leads nothing yet.
    pub fn new(
        config: &KafkaConfig,
        image: Arc<ImageCell>,
        replicas: Arc<ReplicaManager>,
        connector: SharedConnector,
        clock: SharedClock,
    ) -> Arc<ShareCoordinator> {
        let positive = |value: i32| Duration::from_millis(value.max(1) as u64);
        let append_timeout = positive(config.share_coordinator_write_timeout_ms);
        let context = ShardContext {
            log: replicas.clone(),
            load_times: Sensor::default(),
            settings: Mutex::new(config.share_coordinator_snapshot_update_records_per_snapshot),
            append_timeout,
            expiry_interval: positive(config.share_coordinator_state_topic_prune_interval_ms),
            load_bytes: usize::try_from(config.share_coordinator_load_buffer_size).unwrap_or(1),
            run_errand: Box::new(move |Prune(offset), ShardTerm { id, .. }| {
                let replicas = replicas.clone();
                Box::pin(async move {
                    // The next round tries again.
                    if let Err(error) = replicas.delete_records(vec![(id, offset)], append_timeout).await[0] {
                        debug!(partition = id.partition_id, %error, "[ShareCoordinator] could not prune {SHARE_STATE_TOPIC}");
                    }
                    Box::new(|_: &mut Core, _| {}) as Event<Core>
                })
            }),
            anchor: (clock.now_ms(), Instant::now()),
            clock,
        };
        Arc::new(ShareCoordinator {
            shards: Shards::new(context),
            broker_id: config.node_id,
            image,
            peers: ConnectionPool::new(connector, &config.inter_broker_listener_name, "kedge-share-state"),
            timeout: append_timeout * 2,
        })
    }

    /// This broker leads a partition of `__share_group_state` in this leader epoch. Its states load in the background.
    pub fn elected(&self, partition: i32, leader_epoch: i32) {
        self.shards.elected(partition, leader_epoch);
    }

    /// This broker does not lead a partition of `__share_group_state` any more.
    pub fn resigned(&self, partition: i32) {
        self.shards.resigned(partition);
    }

    /// The image has changed: `__share_group_state` may be there now, or another topic may be gone.
    pub fn on_metadata(&self, image: &Image, touched: &Touched) {
        let topic = image.topics.get(SHARE_STATE_TOPIC);
        self.shards.topic_is(topic.map(|topic| (topic.topic_id, topic.partitions.len() as i32)));
        self.shards
            .tell_deleted_topics(image, touched, |core, _, deleted| core.delete_topics(|id| deleted.contains(id)));
    }

    /// Gives up all states.
    pub fn shutdown(&self) {
        self.shards.close();
    }

    /// Handles a call for a share partition that this broker coordinates.
    pub async fn call(&self, key: ShareKey, call: Call) -> Result<Found, ErrorCode> {
        if key.group_id.is_empty() || key.group_id.len() > i16::MAX as usize || key.id.partition_id < 0 {
            return Err(ErrorCode::INVALID_REQUEST);
        }
        let count = self.shards.partitions_count().ok_or(ErrorCode::COORDINATOR_NOT_AVAILABLE)?;
        let shard = self.shards.get(key.partition_among(count))?;
        let exists = self.image.load().image.topics.partition(&key.id.topic_id, key.id.partition_id).is_some();
        if !exists && call != Call::Delete {
            return Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
        }
        answer(shard.park(|core, _, waiter| core.call(key, call, waiter))).await?
    }
}
