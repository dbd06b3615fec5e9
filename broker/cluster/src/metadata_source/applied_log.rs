//! Whether a metadata log has all the changes that a broker has applied. Pure.

use std::{cmp::Ordering, collections::BTreeMap};

use kedge_metadata_state::{BrokerId, Image, MetadataLogId, image::TopicImage};
use kedge_metadata_store::OffsetAndEpoch;
use serde::{Deserialize, Serialize};

/// A position in a metadata log, at or after the last change that a broker has applied.
#[derive(Clone, Debug)]
pub(crate) struct AppliedLog {
    pub(crate) id: MetadataLogId,
    pub(crate) end: OffsetAndEpoch,
}

/// Tells the metadata of two logs apart that have the same ID, offsets and epochs. That happens if controllers are started on old copies
/// of their directories. It is stored, so its computation must not change.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Fingerprint {
    /// The sum of each topic's leader epochs, by topic ID. It never decreases.
    leader_epochs: BTreeMap<String, i64>,
    /// A checksum of the ISRs and the topics' configs.
    checksum: u32,
}

impl Fingerprint {
    pub(crate) fn of(image: &Image) -> Fingerprint {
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
    pub(crate) fn may_follow(&self, earlier: &Fingerprint) -> bool {
        earlier.leader_epochs.iter().all(|(id, before)| self.leader_epochs.get(id).is_none_or(|now| now >= before))
    }

    pub(crate) fn has_topics_of(&self, earlier: &Fingerprint) -> bool {
        earlier.leader_epochs.keys().all(|id| self.leader_epochs.contains_key(id))
    }
}

/// What the previous process of a broker has applied, at least.
#[derive(Clone, Debug)]
pub(crate) struct StoredPosition {
    pub(crate) applied: AppliedLog,
    pub(crate) fingerprint: Fingerprint,
}

/// What a starting broker has found out about the log that it is reading.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Coverage {
    /// The log has another origin, or no ID so far.
    Unrelated,
    /// It has to read on.
    Unknown,
    Complete,
    Incomplete,
}

impl AppliedLog {
    /// Whether a running broker can follow that log. It would delete the replicas of topics that the log lacks.
    pub(super) fn continues_in(&self, id: &MetadataLogId) -> bool {
        let has_all_changes = id.recovery().is_some_and(|recovery| recovery.recovered_offset >= self.end.end_offset);
        *id == self.id || (id.is_successor_of(&self.id) && has_all_changes)
    }
}

impl StoredPosition {
    /// For a starting broker that has read a log up to `read`, where it has this image.
    pub(super) fn coverage(&self, image: &Image, read: OffsetAndEpoch, broker_id: BrokerId) -> Coverage {
        let AppliedLog { id: own_id, end } = &self.applied;
        let Some(id) = image.features.metadata_log_id.as_ref().filter(|id| id.origin() == own_id.origin()) else {
            return Coverage::Unrelated;
        };
        let is_complete = match (id.cmp(own_id), read.end_offset.cmp(&end.end_offset)) {
            (Ordering::Less, _) => false,
            (Ordering::Greater, _) => id.recovery().is_some_and(|recovery| {
                recovery.recovered_offset >= end.end_offset || recovery.without_brokers.contains(&broker_id)
            }),
            // Epochs never decrease along a log.
            (_, Ordering::Less) if read.leader_epoch <= end.leader_epoch => return Coverage::Unknown,
            (_, Ordering::Less) => false,
            (_, Ordering::Equal) => read == *end && Fingerprint::of(image) == self.fingerprint,
            (_, Ordering::Greater) => {
                read.leader_epoch >= end.leader_epoch && Fingerprint::of(image).may_follow(&self.fingerprint)
            }
        };
        if is_complete { Coverage::Complete } else { Coverage::Incomplete }
    }
}
