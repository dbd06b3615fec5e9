//! Which units of a commit may be written together: none of them depends on another. Pure.

use std::collections::BTreeSet;

use kedge_metadata_state::{
    Image, Record, SidecarRecord, TopicIdPartition, image::ConfigResourceType, records::MetadataRecord,
};
use kedge_metadata_store::{Held, Unit};

use super::can_hold;
use crate::plan::OPS_MAX;

/// Its config, its document, `partitions`, and the request to delete it.
const ZNODES_PER_TOPIC: usize = 4;
const ZNODES_PER_PARTITION: usize = 2;

/// The partition whose leader or ISR a unit changes, if that is all it does.
pub(super) fn election(unit: &Unit) -> Option<TopicIdPartition> {
    match unit.records.as_slice() {
        [Record::Metadata(MetadataRecord::PartitionChange(change))]
            if change.replicas.is_none() && change.adding_replicas.is_none() && change.removing_replicas.is_none() =>
        {
            Some(TopicIdPartition { topic_id: change.topic_id, partition_id: change.partition_id })
        }
        _ => None,
    }
}

/// How many units at the head change one partition each, and no two the same.
pub(super) fn count_elections(units: &[Unit]) -> usize {
    let mut partitions = BTreeSet::new();
    units.iter().map_while(election).take_while(|partition| partitions.insert(*partition)).count()
}

/// How many units at the head create, configure or delete a topic each, no two the same, and fit into one multi.
pub(super) fn count_small_topics(image: &Image, units: &[Unit]) -> usize {
    let (mut names, mut ops_count) = (BTreeSet::new(), 0);
    let fits = |(name, partitions_count): &(_, usize)| {
        ops_count += ZNODES_PER_TOPIC + ZNODES_PER_PARTITION * partitions_count;
        ops_count <= OPS_MAX && names.insert(*name)
    };
    units.iter().map_while(|unit| whole_topic(image, unit)).take_while(fits).count()
}

/// The one topic that a unit is about, and how many partitions come or go with it.
fn whole_topic<'a>(image: &'a Image, unit: &'a Unit) -> Option<(&'a str, usize)> {
    use MetadataRecord::{Config, Partition, RemoveTopic, Topic};
    use SidecarRecord::{TopicDeletionFinished, TopicDeletionQueued};

    let known = |topic_id| image.topics.by_id.get(topic_id);
    let (topic_id, name, mut partitions_count) = match unit.records.first()? {
        Record::Metadata(Topic(new)) => (new.topic_id, &new.name, 0),
        Record::Metadata(Config(it)) => (*image.topics.by_name.get(&it.resource_name)?, &it.resource_name, 0),
        Record::Metadata(RemoveTopic(it)) => {
            known(&it.topic_id).map(|it| (it.topic_id, &it.name, it.partitions.len()))?
        }
        Record::Sidecar(TopicDeletionQueued { topic_id }) => (*topic_id, &known(topic_id)?.name, 0),
        _ => return None,
    };
    for record in &unit.records {
        let is_of_it = match record {
            Record::Metadata(Topic(it)) => it.topic_id == topic_id,
            Record::Metadata(Partition(it)) => {
                partitions_count += 1;
                it.topic_id == topic_id
            }
            Record::Metadata(Config(it)) => {
                it.resource_type == ConfigResourceType::Topic as i8 && it.resource_name == *name
            }
            Record::Metadata(RemoveTopic(it)) => it.topic_id == topic_id,
            Record::Sidecar(TopicDeletionQueued { topic_id: id } | TopicDeletionFinished { topic_id: id }) => {
                *id == topic_id
            }
            _ => false,
        };
        if !is_of_it || can_hold(record) == Held::No {
            return None;
        }
    }
    Some((name, partitions_count))
}
