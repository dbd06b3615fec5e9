//! Compares a decoded snapshot with what the second reader found in ZooKeeper. Pure.
//!
//! The comparison is that of `kedge migrate verify`. The second reader's result first gets the changes that a conversion must make.

use kedge_metadata_state::{Image, image::PartitionImage, producer_ids::PRODUCER_IDS_SKIPPED};
use kedge_migration::{
    codes,
    readiness::Problem,
    verify::{self, ZnodeSummary},
};

use crate::{
    conversion::{convert_configs, initial_isr},
    options::ExportOptions,
};

/// The objects that differ, if any do. It shows no value.
pub(crate) fn compare(mut tree: ZnodeSummary, converted: &Image, options: &ExportOptions) -> Option<Problem> {
    apply_conversion(&mut tree, converted, options);
    // A proof needs several times the memory.
    if verify::are_equal(&tree, converted) {
        return None;
    }
    let proof = verify::compare(&tree, converted, false);
    let differences = proof.differences.iter().map(|difference| format!("{} {}", difference.class, difference.name));
    let places: Vec<String> = proof.reasons.iter().cloned().chain(differences).collect();
    Some(Problem {
        code: codes::OFFLINE_NOT_EQUAL,
        count: (proof.reasons.len() + proof.difference_count).max(1),
        places,
    })
}

fn apply_conversion(tree: &mut ZnodeSummary, converted: &Image, options: &ExportOptions) {
    for (name, topic) in &mut tree.topics {
        // Kafka before 2.8 has no topic IDs, so any ID is right. The image cannot hold the same one twice.
        if let (true, Some(given)) = (topic.topic_id.is_empty(), converted.topics.get(name)) {
            topic.topic_id = given.topic_id.to_string();
        }
        for partition in topic.partitions.values_mut() {
            let has_state = partition.leader_epoch >= 0;
            let isr = if has_state { &partition.isr } else { &partition.replicas };
            partition.isr = initial_isr(partition.leader, isr, &options.without_brokers);
            partition.leader = PartitionImage::NO_LEADER;
            partition.leader_epoch += 1;
        }
    }
    for configs in [&mut tree.topic_configs, &mut tree.broker_configs] {
        configs.values_mut().for_each(|values| convert_configs(values, options.target));
        configs.retain(|_, values| !values.is_empty());
    }
    // An old broker takes a block of producer IDs whenever it starts. That does no harm within the blocks that the conversion skips.
    let skipped = converted.next_producer_id - tree.next_producer_id;
    if (0..=PRODUCER_IDS_SKIPPED).contains(&skipped) {
        tree.next_producer_id = converted.next_producer_id;
    }
}
