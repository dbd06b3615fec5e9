//! The records of a share group in `__consumer_offsets`: keys 10 to 15, as Kafka 4.4 writes them.
//!
//! The hash of the subscribed topics is written as 0. An Apache Kafka coordinator then begins one more epoch after it has loaded the group.

use std::collections::BTreeSet;

use bytes::Bytes;
use kedge_protocol::{
    Uuid,
    share_records::*,
    wire::{DecodeError, Decoder, Message},
};

use super::super::journal::{Journal, Journaled};
use super::{ShareGroup, TopicPartitions as Topics};
use crate::{
    groups::consumer::{Partitions, by_topic, sorted},
    machine::{KeyedRecord, parse_value, versioned},
};

/// What a record is about: the group, or the member with that ID.
#[derive(Clone, Copy, Debug)]
pub(super) enum Key<'a> {
    Metadata(&'a str),
    Epoch,
    AssignmentEpoch,
    Target(&'a str),
    Assignment(&'a str),
    States,
}

impl Key<'_> {
    /// Apache Kafka wants a member's tombstones in the reverse of this order.
    pub(super) fn of_member(member_id: &str) -> [Key<'_>; 3] {
        [Key::Metadata(member_id), Key::Target(member_id), Key::Assignment(member_id)]
    }

    fn encode(self, group_id: &str) -> Bytes {
        let group_id = group_id.to_owned();
        match self {
            Key::Metadata(id) => versioned(10, &ShareGroupMemberMetadataKey { group_id, member_id: id.to_owned() }),
            Key::Epoch => versioned(11, &ShareGroupMetadataKey { group_id }),
            Key::AssignmentEpoch => versioned(12, &ShareGroupTargetAssignmentMetadataKey { group_id }),
            Key::Target(id) => {
                versioned(13, &ShareGroupTargetAssignmentMemberKey { group_id, member_id: id.to_owned() })
            }
            Key::Assignment(id) => {
                versioned(14, &ShareGroupCurrentMemberAssignmentKey { group_id, member_id: id.to_owned() })
            }
            Key::States => versioned(15, &ShareGroupStatePartitionMetadataKey { group_id }),
        }
    }
}

/// A record that was read. None is a tombstone.
#[derive(Clone, Debug, PartialEq)]
pub(in super::super) enum Entry {
    Metadata(String, Option<ShareGroupMemberMetadataValue>),
    Epoch(Option<ShareGroupMetadataValue>),
    AssignmentEpoch(Option<ShareGroupTargetAssignmentMetadataValue>),
    Target(String, Option<ShareGroupTargetAssignmentMemberValue>),
    Assignment(String, Option<ShareGroupCurrentMemberAssignmentValue>),
    States(Option<ShareGroupStatePartitionMetadataValue>),
}

/// The group of a record with a key from 10 to 15, and what the record says.
pub(in super::super) fn parse(
    key_version: i16,
    key: &mut Decoder,
    value: Option<Bytes>,
) -> Result<(String, Entry), DecodeError> {
    // The keys of a group have one shape, and those of a member another.
    let ShareGroupMemberMetadataKey { group_id, member_id } = match key_version {
        10 | 13 | 14 => ShareGroupMemberMetadataKey::decode(10, key)?,
        _ => ShareGroupMemberMetadataKey {
            group_id: ShareGroupMetadataKey::decode(11, key)?.group_id,
            member_id: String::new(),
        },
    };
    let entry = match key_version {
        10 => Entry::Metadata(member_id, parse_value(value)?),
        11 => Entry::Epoch(parse_value(value)?),
        12 => Entry::AssignmentEpoch(parse_value(value)?),
        13 => Entry::Target(member_id, parse_value(value)?),
        14 => Entry::Assignment(member_id, parse_value(value)?),
        _ => Entry::States(parse_value(value)?),
    };
    Ok((group_id, entry))
}

fn set_of(topics: impl Iterator<Item = (Uuid, Vec<i32>)>) -> Partitions {
    topics.flat_map(|(topic_id, numbers)| numbers.into_iter().map(move |number| (topic_id, number))).collect()
}

impl ShareGroup {
    /// The present value of a key, or the tombstone for a member that is gone.
    pub(super) fn record(&self, key: Key<'_>) -> KeyedRecord {
        let value = match key {
            Key::Metadata(id) => self.members.get(id).map(|member| versioned(0, &member.metadata)),
            Key::Epoch => Some(versioned(0, &ShareGroupMetadataValue { epoch: self.epoch, metadata_hash: 0 })),
            Key::AssignmentEpoch => {
                let assignment_epoch = self.assignment_epoch;
                Some(versioned(
                    0,
                    &ShareGroupTargetAssignmentMetadataValue { assignment_epoch, assignment_timestamp: 0 },
                ))
            }
            Key::Target(id) => self.members.get(id).map(|member| {
                let topics = by_topic(&member.target).into_iter();
                let topics = topics.map(|(topic_id, partitions)| TopicPartition { topic_id, partitions });
                versioned(0, &ShareGroupTargetAssignmentMemberValue { topic_partitions: topics.collect() })
            }),
            Key::Assignment(id) => self.members.get(id).map(|member| {
                let topics = by_topic(&member.assigned).into_iter();
                let value = ShareGroupCurrentMemberAssignmentValue {
                    member_epoch: member.epoch,
                    previous_member_epoch: member.previous_epoch,
                    state: 0,
                    assigned_partitions: topics
                        .map(|(topic_id, partitions)| TopicPartitions { topic_id, partitions })
                        .collect(),
                };
                versioned(0, &value)
            }),
            Key::States => Some(versioned(0, &self.states_value())),
        };
        KeyedRecord::new(key.encode(&self.group_id), value)
    }

    fn states_value(&self) -> ShareGroupStatePartitionMetadataValue {
        let listed = |topics: &Topics| {
            Vec::from_iter(topics.iter().map(|(topic_id, (name, numbers))| TopicPartitionsInfo {
                topic_id: *topic_id,
                topic_name: name.clone(),
                partitions: numbers.iter().copied().collect(),
            }))
        };
        let deleting =
            self.deleting.iter().map(|(id, (name, _))| TopicInfo { topic_id: *id, topic_name: name.clone() });
        ShareGroupStatePartitionMetadataValue {
            initializing_topics: listed(&self.initializing),
            initialized_topics: listed(&self.initialized),
            deleting_topics: deleting.collect(),
        }
    }

    /// Apache Kafka wants tombstones in the reverse of this order.
    fn keys(&self) -> impl DoubleEndedIterator<Item = Key<'_>> {
        let of_members = self.members.keys().flat_map(|member_id| Key::of_member(member_id));
        [Key::Epoch, Key::States, Key::AssignmentEpoch].into_iter().chain(of_members)
    }

    /// Applies a loaded record. Compaction can have removed any other record, so this depends on none.
    pub(in super::super) fn replay(&mut self, entry: Entry) {
        match entry {
            Entry::Epoch(value) => self.epoch = value.unwrap_or_default().epoch,
            Entry::AssignmentEpoch(value) => self.assignment_epoch = value.unwrap_or_default().assignment_epoch,
            Entry::States(value) => {
                let value = value.unwrap_or_default();
                let read = |topics: Vec<TopicPartitionsInfo>| {
                    topics
                        .into_iter()
                        .map(|it| (it.topic_id, (it.topic_name, BTreeSet::from_iter(it.partitions))))
                        .collect()
                };
                (self.initializing, self.initialized) =
                    (read(value.initializing_topics), read(value.initialized_topics));
                self.deleting = value
                    .deleting_topics
                    .into_iter()
                    .map(|it| (it.topic_id, (it.topic_name, BTreeSet::new())))
                    .collect();
            }
            // A crash can separate a member's tombstones. It then stays until its session expires, which writes all three.
            Entry::Target(_, None) | Entry::Assignment(_, None) => {}
            Entry::Metadata(id, None) => _ = self.members.remove(&id),
            Entry::Metadata(id, Some(mut metadata)) => {
                metadata.subscribed_topic_names = sorted(metadata.subscribed_topic_names);
                self.members.entry(id).or_default().metadata = metadata;
            }
            Entry::Target(id, Some(value)) => {
                let topics = value.topic_partitions.into_iter().map(|it| (it.topic_id, it.partitions));
                self.members.entry(id).or_default().target = set_of(topics);
            }
            Entry::Assignment(id, Some(value)) => {
                let member = self.members.entry(id).or_default();
                (member.epoch, member.previous_epoch) = (value.member_epoch, value.previous_member_epoch);
                member.assigned = set_of(value.assigned_partitions.into_iter().map(|it| (it.topic_id, it.partitions)));
            }
        }
    }
}

impl Journaled for ShareGroup {
    fn journal(&self) -> &Journal {
        &self.journal
    }

    fn journal_mut(&mut self) -> &mut Journal {
        &mut self.journal
    }

    fn epoch_record(&self) -> KeyedRecord {
        self.record(Key::Epoch)
    }

    fn records(&self) -> Vec<KeyedRecord> {
        self.keys().map(|key| self.record(key)).collect()
    }
}
