//! Whether a metadata log has all the changes that a broker has applied. Pure.

use std::cmp::Ordering;

use kedge_metadata_state::{BrokerId, Fingerprint, Image, MetadataLogId};
use kedge_metadata_store::OffsetAndEpoch;

/// A position in a metadata log, at or after the last change that a broker has applied.
#[derive(Clone, Debug)]
pub struct AppliedLog {
    pub id: MetadataLogId,
    pub end: OffsetAndEpoch,
}

/// What the previous process of a broker has applied, at least.
#[derive(Clone, Debug)]
pub struct StoredPosition {
    pub applied: AppliedLog,
    pub fingerprint: Fingerprint,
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
