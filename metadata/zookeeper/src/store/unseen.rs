//! External writes that the store has put on its stream, and that the controller may not have taken from it yet. Pure.
//!
//! The store has read the new dataVersions by then, so ZooKeeper would accept a write that was decided before the change. For example,
//! the controller could elect a replica that an Apache Kafka leader has just removed from the ISR.

use std::collections::BTreeMap;

use kedge_metadata_state::{PartitionId, Record, SidecarRecord, TopicId, records::MetadataRecord};
use kedge_metadata_store::{Observed, Position, Unit};

/// What a record changes.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Target {
    Partition(TopicId, PartitionId),
    Config(i8, String),
    ProducerIds,
    ReassignmentRequests,
    /// ACLs, quotas, users and tokens.
    Security,
}

impl Target {
    /// None if a conflict shows anyway, because the record then no longer fits the store's image.
    fn of(record: &Record) -> Option<Target> {
        use MetadataRecord as M;
        match record {
            Record::Metadata(M::Partition(it)) => Some(Target::Partition(it.topic_id, it.partition_id)),
            Record::Metadata(M::PartitionChange(it)) => Some(Target::Partition(it.topic_id, it.partition_id)),
            Record::Metadata(M::Config(it)) => Some(Target::Config(it.resource_type, it.resource_name.clone())),
            Record::Metadata(M::ProducerIds(_)) => Some(Target::ProducerIds),
            Record::Metadata(
                M::AccessControlEntry(_)
                | M::RemoveAccessControlEntry(_)
                | M::ClientQuota(_)
                | M::UserScramCredential(_)
                | M::RemoveUserScramCredential(_)
                | M::DelegationToken(_)
                | M::RemoveDelegationToken(_),
            ) => Some(Target::Security),
            Record::Sidecar(SidecarRecord::ReassignmentRequests { .. }) => Some(Target::ReassignmentRequests),
            Record::Metadata(_) | Record::Sidecar(_) => None,
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct UnseenWrites {
    /// The position of the last external write of each target.
    targets: BTreeMap<Target, Position>,
    /// The position of the last reload, which may have found a change of any target.
    reload: Option<Position>,
}

impl UnseenWrites {
    pub(super) fn add(&mut self, event: &Observed) {
        match event {
            Observed::Batch { at, records, own: false } => {
                self.targets.extend(records.iter().filter_map(Target::of).map(|target| (target, *at)));
            }
            Observed::Reset { at, .. } => self.reload = Some(*at),
            _ => {}
        }
    }

    /// The controller has applied the stream up to this position.
    pub(super) fn seen_up_to(&mut self, position: Position) {
        self.targets.retain(|_, at| *at > position);
        self.reload.take_if(|at| *at <= position);
    }

    /// Whether all metadata was loaded again after the controller last looked.
    pub(super) fn include_reload(&self) -> bool {
        self.reload.is_some()
    }

    /// Whether the unit changes something that was written after the controller last looked.
    pub(super) fn conflict_with(&self, unit: &Unit) -> bool {
        let conflicts = |record: &Record| match record {
            // The record does not have the topic's name, so any config may be the topic's.
            Record::Metadata(MetadataRecord::RemoveTopic(removed)) => self.targets.keys().any(|target| match target {
                Target::Partition(topic_id, _) => *topic_id == removed.topic_id,
                other => matches!(other, Target::Config(..)),
            }),
            record => Target::of(record).is_some_and(|target| self.targets.contains_key(&target)),
        };
        !self.targets.is_empty() && unit.records.iter().any(conflicts)
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use kedge_metadata_state::{Dialect, Image};

    use super::*;

    #[test]
    fn a_reload_counts_until_the_controller_has_seen_it() {
        let mut unseen = UnseenWrites::default();
        unseen.add(&Observed::Reset { at: Position(5), image: Arc::new(Image::empty(Dialect::ZOOKEEPER)) });
        unseen.seen_up_to(Position(4));
        assert!(unseen.include_reload());
        unseen.seen_up_to(Position(5));
        assert!(!unseen.include_reload());
    }
}
