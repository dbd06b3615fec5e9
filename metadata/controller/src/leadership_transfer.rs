//! TransferLeadership: a leader that cannot serve its partition has another in-sync replica elected
//! (`docs/decisions/durability.md#giving-way`).
//!
//! This is a clean election like any other in [`crate::election`]. The sender's list of successors only narrows the
//! choice among the members of the ISR as the controller has it, so an outdated list cannot elect a replica that lacks
//! committed records. The request counts only in the leader epoch in which it was made, so a delayed one cannot depose
//! a later leader.
//!
//! The ISR stays as it is. The former leader may still store new records, and its log may have the only intact copy of
//! records that are damaged elsewhere.

use std::collections::BTreeMap;

use kedge_metadata_state::{BrokerId, Image, TopicIdPartition, image::PartitionImage, records::PartitionChangeRecord};

use crate::{Context, Decision, election::partition_unit, partition_change::PartitionChange};

/// One partition of the request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Transfer {
    /// The partition.
    pub at: TopicIdPartition,
    /// The epoch in which the sender leads.
    pub leader_epoch: i32,
    /// The replicas that have said that they can serve it.
    pub successors: Vec<BrokerId>,
}

/// Elects the first successor in the order of the assignment that may lead. A partition without one stays as it is.
pub fn transfer_leadership(context: &mut Context<'_>, broker_id: BrokerId, transfers: &[Transfer]) -> Decision<()> {
    let election = |transfer: &Transfer| Some((transfer.at, elect(context.image, broker_id, transfer)?));
    let changes: BTreeMap<TopicIdPartition, PartitionChangeRecord> = transfers.iter().filter_map(election).collect();
    Decision { units: changes.into_iter().map(|(at, record)| partition_unit(at, record)).collect(), response: () }
}

fn elect(image: &Image, broker_id: BrokerId, transfer: &Transfer) -> Option<PartitionChangeRecord> {
    let at = transfer.at;
    let partition = image.topics.partition(&at.topic_id, at.partition_id)?;
    if partition.leader != broker_id || partition.leader_epoch != transfer.leader_epoch {
        return None;
    }
    let leader = successor(image, partition, transfer)?;
    Some(PartitionChangeRecord { leader, ..partition.leader_epoch_bump(at.topic_id, at.partition_id)? })
}

/// The replica that takes over: the first in the assignment that is in the ISR, is available, and has told the leader
/// that it is healthy. The first condition makes the election clean, and the last keeps the partition from moving to a
/// replica with the same problem.
fn successor(image: &Image, partition: &PartitionImage, transfer: &Transfer) -> Option<BrokerId> {
    let change = PartitionChange::new(image, transfer.at, partition);
    partition.replicas.iter().copied().find(|replica| {
        *replica != partition.leader
            && transfer.successors.contains(replica)
            && partition.isr.contains(replica)
            && change.is_acceptable(*replica)
    })
}
