//! The metadata with which a converted cluster starts. Pure.
//!
//! It is the result of the live migration's copy, with the migration finalized and every broker down: there are no registrations
//! and no leaders.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kedge_metadata_state::{
    BrokerId, Dialect, Image, MetadataVersion,
    image::{PartitionImage, TopicImage, ZkMigrationState},
};
use kedge_migration::{
    reconcile,
    topic_checks::{OTHER_REMOVED_KEYS, TIMESTAMP_DIFFERENCE_KEYS},
};

use crate::options::{ExportOptions, Target};

/// The leader epoch of a converted partition that has never had a leader, and so has no directory yet.
pub(crate) const NEVER_LED: i32 = 0;

/// Converts the image of the metadata in ZooKeeper.
pub(crate) fn convert(tree: &Image, options: &ExportOptions) -> Image {
    let mut empty = Image::empty(Dialect::kraft(MetadataVersion::KAFKA_3_9));
    empty.features.metadata_version = Some(MetadataVersion::KAFKA_3_9);
    empty.features.zk_migration_state = ZkMigrationState::PostMigration;
    let copied = reconcile::copy_target(&empty, tree);
    let mut image = Image {
        configs: copied.configs,
        security: copied.security,
        next_producer_id: copied.next_producer_id,
        ..empty
    };
    for topic in copied.topics.by_id.values() {
        let partitions = topic.partitions.iter().map(|(partition_id, partition)| {
            let in_tree = tree.topics.partition(&topic.topic_id, *partition_id).expect("the copy adds no partition");
            let stopped = PartitionImage {
                isr: initial_isr(partition.leader, &partition.isr, &options.without_brokers),
                leader: PartitionImage::NO_LEADER,
                leader_epoch: in_tree.leader_epoch + 1,
                ..PartitionImage::clone(partition)
            };
            (*partition_id, Arc::new(stopped))
        });
        let stopped =
            TopicImage { name: topic.name.clone(), topic_id: topic.topic_id, partitions: partitions.collect() };
        image.topics.insert(Arc::new(stopped));
    }
    for (resource, config) in &tree.configs.by_resource {
        let mut values = config.iter().map(|(key, value)| (key.clone(), value.clone())).collect();
        convert_configs(&mut values, options.target);
        match values.is_empty() {
            true => image.configs.by_resource.remove(resource),
            false => image.configs.by_resource.insert(resource.clone(), Arc::new(values.into_iter().collect())),
        };
    }
    image
}

/// The one replica that will lead first: the last leader if it can, because only it has the records that were written with `acks=1`.
///
/// A KRaft controller takes a registering broker out of every ISR that has another member. With the whole ISR, a partition would
/// wait for all of its members, and the broker that started last would lead everything.
pub(crate) fn initial_isr(leader: BrokerId, isr: &[BrokerId], without_brokers: &BTreeSet<BrokerId>) -> Vec<BrokerId> {
    let mut available = isr.iter().filter(|member| !without_brokers.contains(member));
    match available.clone().find(|member| **member == leader).or_else(|| available.next()) {
        Some(member) => vec![*member],
        None => isr.to_vec(),
    }
}

/// Whether [`convert_configs`] replaces or drops a topic or broker config.
pub(crate) fn is_changed(key: &str, target: Target) -> bool {
    target == Target::ApacheKafka && (TIMESTAMP_DIFFERENCE_KEYS.contains(&key) || OTHER_REMOVED_KEYS.contains(&key))
}

/// Replaces the configs that Apache Kafka 4 has removed. The operator cannot do that beforehand: the old cluster may need them, and
/// knows the new names only from version 3.6.
pub(crate) fn convert_configs(values: &mut BTreeMap<String, String>, target: Target) {
    for key in TIMESTAMP_DIFFERENCE_KEYS.into_iter().filter(|key| is_changed(key, target)) {
        let Some(difference) = values.get(key).cloned() else { continue };
        for limit in ["before", "after"].map(|side| key.replace("difference", side)) {
            // In Kafka 3.6 to 3.9, the difference applies wherever the newer limit is unlimited.
            if values.get(&limit).is_none_or(|value| value.trim().parse() == Ok(i64::MAX)) {
                values.insert(limit, difference.clone());
            }
        }
    }
    values.retain(|key, _| !is_changed(key, target));
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_last_leader_leads_first_unless_it_is_excluded() {
        for (leader, isr, without, expected) in [
            (2, &[1, 2, 3][..], &[][..], &[2][..]),
            (-1, &[3], &[], &[3]),
            (2, &[1, 2, 3], &[2], &[1]),
            (2, &[2, 3], &[2, 3], &[2, 3]),
            (-1, &[], &[], &[]),
        ] {
            assert_eq!(initial_isr(leader, isr, &without.iter().copied().collect()), expected, "{leader} {isr:?}");
        }
    }

    #[test]
    fn a_timestamp_difference_fills_only_the_unlimited_limits() {
        let map = |pairs: &[(&str, &str)]| -> BTreeMap<String, String> {
            pairs.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect()
        };
        let original = map(&[
            ("log.message.format.version", "0.10.0"),
            ("log.message.timestamp.after.max.ms", "9223372036854775807"),
            ("log.message.timestamp.before.max.ms", "5"),
            ("log.message.timestamp.difference.max.ms", "60"),
        ]);
        let mut values = original.clone();
        convert_configs(&mut values, Target::Kedge);
        assert_eq!(values, original);
        convert_configs(&mut values, Target::ApacheKafka);
        let expected = [("log.message.timestamp.after.max.ms", "60"), ("log.message.timestamp.before.max.ms", "5")];
        assert_eq!(values, map(&expected));
    }
}
