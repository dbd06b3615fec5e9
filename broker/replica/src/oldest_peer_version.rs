//! Restricts what replicas write to what the oldest peer version can read. That is the oldest Apache Kafka version that
//! may replicate from this broker or take over its log directories.

use kedge_log::{LogConfig, LogError, PartitionLog, TopicPartition};
use kedge_metadata_state::{
    Authority, Image, TopicId, Touched,
    oldest_peer_version::{self, Release},
};
use kedge_protocol::batch::{BatchHeader, Compression, ProduceError};
use tracing::{error, info};

use super::ReplicaManager;

/// The default of `message.max.bytes` before [`Release::LARGER_BATCHES`].
const OLD_MAX_MESSAGE_BYTES: usize = 1_000_012;

impl ReplicaManager {
    /// The oldest Apache Kafka that may take a partition back.
    pub fn oldest_peer_version(&self) -> Release {
        self.context.oldest_peer_version()
    }

    pub(super) fn apply_oldest_peer_version(&self, image: &Image, touched: &Touched) {
        if touched.configs.is_empty() && touched.brokers.is_empty() && !touched.features {
            return;
        }
        let oldest_peer_version = oldest_peer_version::oldest_peer_version(image);
        if oldest_peer_version == self.oldest_peer_version() {
            return;
        }
        self.context.set_oldest_peer_version(oldest_peer_version);
        info!(
            "[PeerVersion] writing only data that Apache Kafka {oldest_peer_version} can read (see {})",
            oldest_peer_version::APACHE_RELEASE
        );
        if let Err(problem) = self.logs.keep_for_old_kafka(oldest_peer_version < Release::CURRENT) {
            error!(%problem, "[PeerVersion] cannot rewrite meta.properties");
        }
    }

    /// The id that a partition's log is to have, or to be checked against.
    pub(super) fn id_on_disk(&self, image: &Image, partition: &TopicPartition, topic_id: TopicId) -> Option<TopicId> {
        let waits = is_id_provisional(image, topic_id);
        let has_one = || self.logs.get(partition).is_some_and(|log| log.topic_id().is_some());
        (!waits || has_one()).then_some(topic_id)
    }

    /// Under a quorum a topic may be deleted and created again while this broker is away: its logs have to say whose they are.
    pub(super) fn write_topic_ids(&self) {
        for partition in self.online() {
            if partition.log().topic_id() == Some(partition.id().topic_id) {
                continue;
            }
            if let Err(problem) = self.logs.set_topic_id(partition.log().topic_partition(), partition.id().topic_id) {
                error!(partition = partition.name(), %problem, "cannot write the topic ID to partition.metadata");
                self.fail_directory_of(&problem);
            }
        }
    }
}

/// Whether a topic id only stands in for one that ZooKeeper lacks, and so may still change.
pub(super) fn is_id_provisional(image: &Image, topic_id: TopicId) -> bool {
    oldest_peer_version::is_provisional(topic_id) && image.dialect.authority == Authority::ZooKeeper
}

/// Rejects a client's batch that would stop the fetcher of an old follower, and with it the replication of all its
/// partitions.
pub(super) fn check_batch(oldest_peer_version: Release, log: &PartitionLog, records: &[u8]) -> Result<(), LogError> {
    if oldest_peer_version >= Release::LARGER_BATCHES {
        return Ok(());
    }
    let config = log.config()?;
    let codec = config.compression.or_else(|| BatchHeader::parse(records).ok().map(|header| header.compression()));
    if oldest_peer_version < Release::ZSTD && codec == Some(Compression::Zstd) {
        return Err(ProduceError::ZstdNotAllowed.into());
    }
    if records.len() > OLD_MAX_MESSAGE_BYTES && config.max_message_bytes == LogConfig::default().max_message_bytes {
        return Err(
            ProduceError::MessageTooLarge { size_bytes: records.len(), limit_bytes: OLD_MAX_MESSAGE_BYTES }.into()
        );
    }
    Ok(())
}
