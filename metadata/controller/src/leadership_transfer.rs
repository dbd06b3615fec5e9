//! TransferLeadership: a leader that cannot serve its partition has another in-sync replica elected (`docs/decisions/0042-giving-way.md`).
//!
//! The ISR stays as it is, because the former leader may still store new records.

use std::collections::BTreeMap;

use kedge_metadata_state::{BrokerId, Image, TopicIdPartition, records::PartitionChangeRecord};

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
    let change = PartitionChange::new(image, at, partition);
    let may_lead = |replica: &BrokerId| {
        *replica != broker_id
            && transfer.successors.contains(replica)
            && partition.isr.contains(replica)
            && change.is_acceptable(*replica)
    };
    let leader = partition.replicas.iter().copied().find(may_lead)?;
    Some(PartitionChangeRecord { leader, ..partition.leader_epoch_bump(at.topic_id, at.partition_id)? })
}
