//! Ends the eligibility of the former members of an ISR when its last member may commit records alone.
//!
//! [`crate::log_comparison`] elects a former member only if nothing can have been committed since it left. That is
//! known if the last member has had a `min.insync.replicas` of 2 or more *at every moment* since then. The image keeps
//! this as a flag of the partition. Each change of the partition derives the flag again, once it is false it stays so
//! until the ISR grows, and both stores keep it.
//!
//! A lowered `min.insync.replicas` is no change of the partition, so the controller makes one: it raises the leader
//! epoch. Without that, an operator could lower the value to 1, the last member could commit records alone, and the
//! operator could raise the value again. Nothing would show the interval, and a former member could be elected cleanly
//! without those records.
//!
//! [`end_outdated`] sees only the present value, so nothing may raise the value before it has run. The runtime ends a
//! commit with a request that changes the config ([`changes_minimum`]), and makes `end_outdated` the next decision, as
//! it is the first of a new active controller. It handles all partitions at once, because a request could come between
//! two passes.
//!
//! In ZooKeeper mode, brokers and tools write configs past the controller. If a value is lowered and raised again
//! before a controller has read it, that goes unnoticed. So does a leader that drops its last follower in the moment
//! between the controller's learning that the value was raised from 1 and its own.

use kedge_metadata_state::{
    Image, Record, Touched,
    image::{ConfigResource, ConfigResourceType, MIN_INSYNC_REPLICAS, PartitionImage, TopicImage},
    records::MetadataRecord,
};

use crate::{Context, Decision, election::partition_unit};

fn is_outdated(image: &Image, topic: &TopicImage, partition: &PartitionImage) -> bool {
    partition.previous_isr.is_eligible
        && partition.leader != PartitionImage::NO_LEADER
        && !image.commits_nothing_alone(&topic.name, partition.leader)
}

/// Whether this record sets or removes a `min.insync.replicas`.
pub fn changes_minimum(record: &Record) -> bool {
    matches!(record, Record::Metadata(MetadataRecord::Config(config)) if config.name == MIN_INSYNC_REPLICAS)
}

/// Whether a change of configs may have outdated an eligibility, so that [`end_outdated`] must follow at once.
pub fn needs_scan(before: &Image, image: &Image, touched: &Touched) -> bool {
    let setting = |image: &Image, resource: &ConfigResource| {
        image.configs.by_resource.get(resource)?.get(MIN_INSYNC_REPLICAS).cloned()
    };
    touched.configs.iter().any(|resource| match resource.resource_type {
        ConfigResourceType::Topic => image
            .topics
            .get(&resource.resource_name)
            .is_some_and(|topic| topic.partitions.values().any(|partition| is_outdated(image, topic, partition))),
        ConfigResourceType::Broker => setting(before, resource) != setting(image, resource),
        ConfigResourceType::Group | ConfigResourceType::ClientMetrics => false,
    })
}

/// Gives each such partition a new leader epoch under the same leader.
pub fn end_outdated(context: &mut Context<'_>) -> Decision<()> {
    let image = context.image;
    let outdated = image.topics.partitions().filter(|(_, topic, partition)| is_outdated(image, topic, partition));
    let units = outdated.filter_map(|(at, _, partition)| {
        Some(partition_unit(at, partition.leader_epoch_bump(at.topic_id, at.partition_id)?))
    });
    Decision { units: units.collect(), response: () }
}
