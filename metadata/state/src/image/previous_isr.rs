//! Which replicas were last in sync with the only member of an ISR, or with each other if the ISR is empty.
//!
//! With `min.insync.replicas` of 2 or more, nothing is committed while the ISR has one member. The replicas that left it last
//! therefore have every committed record, like Kafka's eligible leader replicas (KIP-966).

use serde::{Deserialize, Serialize};

use super::{
    APACHE_RELEASE, ConfigResourceType, Image, LeaderRecoveryState, PartitionImage, TopicsImage, ZkMigrationState,
};
use crate::{Authority, BrokerId, PartitionId, TopicId, TopicIdPartition, sidecar::uuid_text};

/// The name of the topic config and of the broker config.
pub const MIN_INSYNC_REPLICAS: &str = "min.insync.replicas";

/// The replicas that left the ISR last. Empty if they are unknown, or if the ISR has several members.
///
/// No record has it. It is derived while PartitionChangeRecords are replayed, and each store keeps it beside its own copy of the
/// partition. It is unknown after a PartitionRecord, so it takes no part in comparisons of images.
#[derive(Clone, Debug, Default, Eq)]
pub struct PreviousIsr {
    /// Their IDs.
    pub replicas: Vec<BrokerId>,
    /// Nothing can have been committed since they left, because [`Image::commits_nothing_alone`] has held at each change since.
    pub is_eligible: bool,
}

impl PartialEq for PreviousIsr {
    fn eq(&self, _: &PreviousIsr) -> bool {
        true
    }
}

impl PreviousIsr {
    /// Its value after a change from `before` to `after`.
    pub(super) fn between(before: &PartitionImage, after: &PartitionImage) -> PreviousIsr {
        let replicas = after.relevant_among(&before.last_full_isr().unwrap_or_default());
        let is_eligible = !replicas.is_empty() && (before.isr.len() > 1 || before.previous_isr.is_eligible);
        PreviousIsr { replicas, is_eligible }
    }
}

impl Image {
    /// Whether the metadata proves that this broker commits no record of the topic while it is the only member of the ISR.
    ///
    /// A `min.insync.replicas` in its properties file proves nothing, because no other node knows it. Apache Kafka before 3.7 raises the
    /// high watermark whatever the value is.
    pub fn commits_nothing_alone(&self, topic_name: &str, broker_id: BrokerId) -> bool {
        let own = self.configs.get(ConfigResourceType::Broker, &broker_id.to_string());
        let levels = [self.configs.topic(topic_name), own, self.configs.get(ConfigResourceType::Broker, "")];
        let value = levels.into_iter().flatten().find_map(|configs| configs.get(MIN_INSYNC_REPLICAS));
        value.is_some_and(|value| value.trim().parse::<i32>().is_ok_and(|value| value > 1))
            && (self.excludes_old_brokers() || own.is_none_or(|configs| !configs.contains_key(APACHE_RELEASE)))
    }

    /// Whether no Apache Kafka broker before 3.7 can return, which holds in KRaft mode and after a finalized migration.
    pub(crate) fn excludes_old_brokers(&self) -> bool {
        match self.features.zk_migration_state {
            // The snapshots of an Apache Kafka 4 controller have no state.
            ZkMigrationState::None => self.dialect.authority == Authority::KRaft,
            state => state == ZkMigrationState::PostMigration,
        }
    }
}

impl PartitionImage {
    /// The ISR as it was when it last had several members, if that is known. Each of them was given every committed record.
    pub fn last_full_isr(&self) -> Option<Vec<BrokerId>> {
        let members = [self.isr.clone(), self.relevant_among(&self.previous_isr.replicas)].concat();
        (members.len() > 1).then_some(members)
    }

    /// The replicas outside the ISR that were given every committed record, and may therefore be elected.
    pub fn eligible_replicas(&self) -> Vec<BrokerId> {
        if self.previous_isr.is_eligible { self.relevant_among(&self.previous_isr.replicas) } else { Vec::new() }
    }

    /// The former members that are still replicas. None matters to a larger ISR, or after an unclean election.
    fn relevant_among(&self, former_members: &[BrokerId]) -> Vec<BrokerId> {
        if self.isr.len() > 1 || self.leader_recovery_state != LeaderRecoveryState::Recovered {
            return Vec::new();
        }
        let is_former = |replica: &BrokerId| !self.isr.contains(replica) && former_members.contains(replica);
        self.replicas.iter().copied().filter(is_former).collect()
    }
}

/// A [`PreviousIsr`] as it is stored beside a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredPreviousIsr {
    #[serde(with = "uuid_text")]
    topic_id: TopicId,
    partition_id: PartitionId,
    replicas: Vec<BrokerId>,
    #[serde(default)]
    is_eligible: bool,
}

impl TopicsImage {
    /// Those that are known.
    pub fn previous_isrs(&self) -> Vec<StoredPreviousIsr> {
        let known = self.partitions().filter(|(_, _, partition)| !partition.previous_isr.replicas.is_empty());
        known
            .map(|(TopicIdPartition { topic_id, partition_id }, _, partition)| StoredPreviousIsr {
                topic_id,
                partition_id,
                replicas: partition.previous_isr.replicas.clone(),
                is_eligible: partition.previous_isr.is_eligible,
            })
            .collect()
    }

    /// Puts the result of [`TopicsImage::previous_isrs`] back into an image that was made from records.
    pub fn restore_previous_isrs(&mut self, stored: &[StoredPreviousIsr]) {
        for &StoredPreviousIsr { topic_id, partition_id, ref replicas, is_eligible } in stored {
            if let Some(partition) = self.partition(&topic_id, partition_id) {
                let previous_isr = PreviousIsr { replicas: replicas.clone(), is_eligible };
                let restored = PartitionImage { previous_isr, ..PartitionImage::clone(partition) };
                self.put_partition(TopicIdPartition { topic_id, partition_id }, restored);
            }
        }
    }
}
