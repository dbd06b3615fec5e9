//! What the controller's event loop measures.

use kedge_metadata_state::{
    BrokerId, Image, TopicIdPartition, Touched,
    image::{LeaderRecoveryState, PartitionImage},
};
use kedge_metrics::{Histogram, Meter, Timer};

/// The measurements of a node's controllers. During a migration, a broker can have one for ZooKeeper and one for the quorum.
#[derive(Debug, Default)]
pub struct ControllerMetrics {
    /// Partitions that got a leader from outside their ISR.
    pub unclean_elections: Meter,
    /// The batches in which a broker came or went, from their first decision until their commit.
    pub broker_changes: Timer,
    /// How long each event waited for its first decision.
    pub queue_time: Histogram,
    /// How long each decision took. As in Kafka, that does not include its commit.
    pub processing_time: Histogram,
}

/// The brokers that may lead partitions.
pub(super) fn active_brokers(image: &Image) -> Vec<BrokerId> {
    image.cluster.brokers.iter().filter(|(_, broker)| !broker.fenced).map(|(broker_id, _)| *broker_id).collect()
}

/// Partitions that have got a leader from outside their ISR, except by a comparison of logs. What a migration copies was decided elsewhere.
pub(super) fn unclean_elections(before: &Image, after: &Image, touched: &Touched) -> u64 {
    let is_unclean = |id: &&TopicIdPartition| {
        let [before, after] = [before, after].map(|image| image.topics.partition(&id.topic_id, id.partition_id));
        let (Some(before), Some(after)) = (before, after) else { return false };
        let is_recovering =
            |partition: &PartitionImage| partition.leader_recovery_state == LeaderRecoveryState::Recovering;
        after.leader >= 0 && is_recovering(after) && !(is_recovering(before) && before.isr.contains(&after.leader))
    };
    let is_copy = before.features.zk_migration_state != after.features.zk_migration_state;
    if is_copy { 0 } else { touched.partitions.iter().filter(is_unclean).count() as u64 }
}
