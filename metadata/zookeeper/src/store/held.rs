//! Which records ZooKeeper can store. Pure.

use kedge_metadata_state::{
    Record, SidecarRecord,
    image::{ConfigResourceType, topics::DIRECTORY_MIGRATING},
    records::MetadataRecord,
};
use kedge_metadata_store::Held;

use crate::znodes::{
    Subject,
    security::{can_hold_acl, scram_key},
};

/// How faithfully ZooKeeper keeps a record.
pub fn can_hold(record: &Record) -> Held {
    match record {
        Record::Metadata(record) => match record {
            MetadataRecord::Topic(_) | MetadataRecord::RemoveTopic(_) | MetadataRecord::ProducerIds(_) => Held::Exactly,
            MetadataRecord::AccessControlEntry(acl) => held(can_hold_acl(acl)),
            MetadataRecord::UserScramCredential(scram) => {
                held(scram_key(scram).is_some() && Subject::of(record).is_some())
            }
            MetadataRecord::ClientQuota(_) | MetadataRecord::DelegationToken(_) => held(Subject::of(record).is_some()),
            MetadataRecord::RemoveAccessControlEntry(_)
            | MetadataRecord::RemoveUserScramCredential(_)
            | MetadataRecord::RemoveDelegationToken(_) => Held::Exactly,
            MetadataRecord::Partition(partition) => {
                let directories = &partition.directories;
                lossy([
                    (directories.iter().any(|directory| *directory != DIRECTORY_MIGRATING), "Directories"),
                    (partition.eligible_leader_replicas.is_some(), "EligibleLeaderReplicas"),
                    (partition.last_known_elr.is_some(), "LastKnownElr"),
                ])
            }
            MetadataRecord::PartitionChange(change) => lossy([
                (change.directories.is_some(), "Directories"),
                (change.eligible_leader_replicas.is_some(), "EligibleLeaderReplicas"),
                (change.last_known_elr.is_some(), "LastKnownElr"),
            ]),
            MetadataRecord::Config(config) => match ConfigResourceType::from_code(config.resource_type) {
                Some(ConfigResourceType::Topic | ConfigResourceType::Broker) => Held::Exactly,
                _ => Held::No,
            },
            // Registrations are the brokers' own ephemerals, never a commit: a controller keeps them in its image alone.
            _ => Held::No,
        },
        Record::Sidecar(
            SidecarRecord::TopicDeletionQueued { .. }
            | SidecarRecord::TopicDeletionFinished { .. }
            | SidecarRecord::ReassignmentRequests { .. },
        ) => Held::Exactly,
        Record::Sidecar(SidecarRecord::Migration(_)) => Held::No,
    }
}

/// Whether ZooKeeper can hold the record in any way.
pub fn is_holdable(record: &Record) -> bool {
    can_hold(record) != Held::No
}

fn held(is_held: bool) -> Held {
    if is_held { Held::Exactly } else { Held::No }
}

fn lossy<const N: usize>(fields: [(bool, &'static str); N]) -> Held {
    let lost: Vec<&'static str> = fields.into_iter().filter(|(is_lost, _)| *is_lost).map(|(_, name)| name).collect();
    if lost.is_empty() { Held::Exactly } else { Held::Lossy(lost) }
}
