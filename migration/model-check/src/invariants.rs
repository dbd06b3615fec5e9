//! Comparisons of metadata on which the invariants of the model check and of the simulator rest.

use kedge_metadata_state::{
    BrokerId, Image, TopicIdPartition,
    image::{ConfigsImage, PartitionImage},
    undo,
};
use kedge_migration::reconcile::repair;

/// Describes what `now` has lost of `before`. They are the authoritative metadata before and after a step in which nobody was
/// allowed to change anything. Leader epochs and producer IDs may rise, but never fall.
pub fn lost(before: &Image, now: &Image) -> Option<String> {
    for topic in before.topics.by_id.values() {
        for (partition_id, was) in &topic.partitions {
            let name = format!("{}-{partition_id}", topic.name);
            let Some(is) = now.topics.partition(&topic.topic_id, *partition_id) else {
                return Some(format!("partition {name} disappeared"));
            };
            if is.leader_epoch < was.leader_epoch {
                return Some(format!("leader epoch of {name} fell from {} to {}", was.leader_epoch, is.leader_epoch));
            }
            let state = |it: &PartitionImage| {
                (
                    it.replicas.clone(),
                    it.adding_replicas.clone(),
                    it.removing_replicas.clone(),
                    it.isr.clone(),
                    it.leader,
                )
            };
            if state(is) != state(was) {
                return Some(format!("partition {name} changed: {was:?} became {is:?}"));
            }
        }
    }
    if now.topics.by_id.len() != before.topics.by_id.len() {
        return Some("a topic came back".to_owned());
    }
    if now.configs != before.configs && client_configs(now) != client_configs(before) {
        return Some(format!("configs changed from {:?} to {:?}", before.configs, now.configs));
    }
    (now.next_producer_id < before.next_producer_id)
        .then(|| format!("the next producer id fell from {} to {}", before.next_producer_id, now.next_producer_id))
}

/// The configs without the one that an undo sets by itself.
fn client_configs(image: &Image) -> ConfigsImage {
    image.with_records([undo::zookeeper_connect_record(None)]).expect("a config can always be deleted").configs
}

/// Describes how ZooKeeper differs from the metadata log. It must not while the dual-write reports no lag.
pub fn disagreement(zookeeper: &Image, quorum: &Image) -> Option<String> {
    let records = repair(zookeeper, quorum, |_| true);
    (!records.is_empty()).then(|| {
        let records: Vec<String> = records.iter().map(ToString::to_string).collect();
        format!("lag is 0 and the stores differ: {}", records.join(", "))
    })
}

/// A replica with a shortened log must not be in this position: it could lead, though another one has more records.
pub fn is_in_sync_with_others(image: &Image, at: &TopicIdPartition, broker_id: BrokerId) -> bool {
    let partition = image.topics.partition(&at.topic_id, at.partition_id);
    let is_in_sync = partition.is_some_and(|it| it.leader >= 0 && it.isr.len() > 1 && it.isr.contains(&broker_id));
    is_in_sync && !image.sidecar.topic_deletions.contains(&at.topic_id)
}
