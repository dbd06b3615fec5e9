//! Decides which Produce requests of a connection may be in the log and unanswered at the same time.
//!
//! A client sends every unanswered request again after a failure, so each one is a possible duplicate. See
//! `docs/decisions/producer-retries.md#pipelining`.

use std::collections::BTreeSet;

use bytes::Bytes;
use kedge_metadata_state::{BrokerId, Image, TopicIdPartition};
use parking_lot::RwLock;

use crate::{ReplicaManager, relay::is_idempotent};

/// Beside which other unanswered requests of its connection a Produce request may be appended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Pipelining {
    /// None, as in Apache Kafka.
    Off,
    /// Those for other partitions. The unanswered batch is then the producer's last one in its partition, and that is the one
    /// that a producer snapshot keeps, in Kedge and in Apache Kafka.
    AcrossPartitions,
    /// Any. The operator has accepted more duplicates from producers without idempotence.
    Unrestricted,
}

/// The brokers whose last fetch came from Kedge.
#[derive(Debug, Default)]
pub(crate) struct KedgeFollowers(RwLock<BTreeSet<BrokerId>>);

impl KedgeFollowers {
    /// Notes a follower's fetch.
    pub(crate) fn fetched(&self, broker_id: BrokerId, is_kedge: bool) {
        if self.contains(broker_id) == is_kedge {
            return;
        }
        let mut followers = self.0.write();
        if is_kedge {
            followers.insert(broker_id);
        } else {
            followers.remove(&broker_id);
        }
    }

    fn contains(&self, broker_id: BrokerId) -> bool {
        self.0.read().contains(&broker_id)
    }
}

impl ReplicaManager {
    /// How far a request with these batches may be pipelined.
    pub fn pipelining(&self, image: &Image, entries: &[(TopicIdPartition, Bytes)]) -> Pipelining {
        let idempotent_count = entries.iter().filter(|(_, records)| is_idempotent(records)).count();
        if idempotent_count == 0 && self.config.pipelines_without_idempotence {
            Pipelining::Unrestricted
        } else if idempotent_count == entries.len() && entries.iter().all(|(id, _)| self.is_all_kedge(image, *id)) {
            Pipelining::AcrossPartitions
        } else {
            Pipelining::Off
        }
    }

    /// Whether every replica is known to run Kedge. As the next leader, Apache Kafka would forget an unanswered batch after five
    /// later ones.
    fn is_all_kedge(&self, image: &Image, id: TopicIdPartition) -> bool {
        let is_kedge = |broker_id: &BrokerId| {
            *broker_id == self.config.broker_id || self.context.kedge_followers.contains(*broker_id)
        };
        let partition = image.topics.partition(&id.topic_id, id.partition_id);
        partition.is_some_and(|partition| partition.replicas.iter().all(is_kedge))
    }
}
