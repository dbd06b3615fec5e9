//! A short summary of an image, which brokers store and backups carry.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use crate::image::{Image, TopicImage};

/// Tells the metadata of two logs apart that have the same ID, offsets and epochs. That happens if controllers are started on old copies
/// of their directories. It is stored, so its computation must not change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Fingerprint {
    /// The sum of each topic's leader epochs, by topic ID. It never decreases.
    leader_epochs: BTreeMap<String, i64>,
    /// A checksum of the ISRs and the topics' configs.
    checksum: u32,
}

impl Fingerprint {
    pub fn of(image: &Image) -> Fingerprint {
        let sum = |topic: &TopicImage| topic.partitions.values().map(|it| i64::from(it.leader_epoch)).sum();
        let mut content = Vec::new();
        for (_, _, partition) in image.topics.partitions() {
            content.extend(partition.isr.iter().flat_map(|id| id.to_be_bytes()));
        }
        for configs in image.topics.by_name.keys().filter_map(|name| image.configs.topic(name)) {
            content.extend(configs.iter().flat_map(|(key, value)| key.bytes().chain(value.bytes())));
        }
        Fingerprint {
            leader_epochs: image.topics.by_id.iter().map(|(id, topic)| (id.to_string(), sum(topic))).collect(),
            checksum: crc32c::crc32c(&content),
        }
    }

    /// Whether no topic of `earlier` has lower leader epochs here. A missing topic may have been deleted.
    pub fn may_follow(&self, earlier: &Fingerprint) -> bool {
        earlier.leader_epochs.iter().all(|(id, before)| self.leader_epochs.get(id).is_none_or(|now| now >= before))
    }
}
