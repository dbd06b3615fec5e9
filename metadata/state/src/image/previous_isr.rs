//! Which replicas were last in sync with the only member of an ISR.
//!
//! With `min.insync.replicas` of 2 or more, nothing is committed while the ISR has one member. The replicas that left it last
//! therefore have every committed record, like Kafka's eligible leader replicas (KIP-966).

use serde::{Deserialize, Serialize};

use super::{LeaderRecoveryState, PartitionImage, TopicsImage};
use crate::{BrokerId, PartitionId, TopicId, TopicIdPartition, sidecar::uuid_text};

/// The replicas that left the ISR last. Empty if they are unknown, or if the ISR has several members.
///
/// No record has it. It is derived while PartitionChangeRecords are replayed, and each store keeps it beside its own copy of the
/// partition. It is unknown after a PartitionRecord, so it takes no part in comparisons of images.
#[derive(Clone, Debug, Default, Eq)]
pub struct PreviousIsr(pub Vec<BrokerId>);

impl PartialEq for PreviousIsr {
    fn eq(&self, _: &PreviousIsr) -> bool {
        true
    }
}

impl PreviousIsr {
    /// Its value after a change from `before` to `after`.
    pub(super) fn between(before: &PartitionImage, after: &PartitionImage) -> PreviousIsr {
        PreviousIsr(after.relevant_among(&before.last_full_isr().unwrap_or_default()))
    }
}

impl PartitionImage {
    /// The ISR as it was when it last had several members, if that is known. Each of them was given every committed record.
    pub fn last_full_isr(&self) -> Option<Vec<BrokerId>> {
        let members = [self.isr.clone(), self.relevant_among(&self.previous_isr.0)].concat();
        (members.len() > 1).then_some(members)
    }

    /// The former members that are still replicas. None matters to a larger ISR, or after an unclean election.
    fn relevant_among(&self, former_members: &[BrokerId]) -> Vec<BrokerId> {
        let ([member], LeaderRecoveryState::Recovered) = (self.isr.as_slice(), self.leader_recovery_state) else {
            return Vec::new();
        };
        self.replicas.iter().copied().filter(|replica| replica != member && former_members.contains(replica)).collect()
    }
}

/// A [`PreviousIsr`] as it is stored beside a snapshot.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct StoredPreviousIsr {
    #[serde(with = "uuid_text")]
    topic_id: TopicId,
    partition_id: PartitionId,
    replicas: Vec<BrokerId>,
}

impl TopicsImage {
    /// Those that are known.
    pub fn previous_isrs(&self) -> Vec<StoredPreviousIsr> {
        let known = self.partitions().filter(|(_, _, partition)| !partition.previous_isr.0.is_empty());
        known
            .map(|(TopicIdPartition { topic_id, partition_id }, _, partition)| StoredPreviousIsr {
                topic_id,
                partition_id,
                replicas: partition.previous_isr.0.clone(),
            })
            .collect()
    }

    /// Puts the result of [`TopicsImage::previous_isrs`] back into an image that was made from records.
    pub fn restore_previous_isrs(&mut self, stored: &[StoredPreviousIsr]) {
        for &StoredPreviousIsr { topic_id, partition_id, ref replicas } in stored {
            if let Some(partition) = self.partition(&topic_id, partition_id) {
                let restored =
                    PartitionImage { previous_isr: PreviousIsr(replicas.clone()), ..PartitionImage::clone(partition) };
                self.put_partition(TopicIdPartition { topic_id, partition_id }, restored);
            }
        }
    }
}
