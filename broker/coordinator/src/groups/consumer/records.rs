//! The records of such a group in `__consumer_offsets`: keys 3 to 8, as Kafka 3.9 and 4.0 write them. They also have the assignment
//! epochs of Kafka 4.4, in a tagged field that earlier versions skip.
//!
//! What a pattern has matched (key 16) is not kept: it is found anew after a load.

use bytes::Bytes;
use kedge_protocol::{
    Uuid,
    group_records::*,
    wire::{DecodeError, Decoder, Message},
};

use super::super::journal::{Journal, Journaled};
use super::{ConsumerGroup, Holding, Partitions, Progress, by_topic};
use crate::machine::{KeyedRecord, parse_value, versioned};

/// What a record is about: the group, or the member with that id.
#[derive(Clone, Copy, Debug)]
pub(super) enum Key<'a> {
    Epoch,
    Topics,
    Metadata(&'a str),
    AssignmentEpoch,
    Target(&'a str),
    Holding(&'a str),
}

impl Key<'_> {
    pub(super) fn of_member(member_id: &str) -> [Key<'_>; 3] {
        [Key::Metadata(member_id), Key::Target(member_id), Key::Holding(member_id)]
    }

    fn encode(self, group_id: &str) -> Bytes {
        let group_id = group_id.to_owned();
        match self {
            Key::Epoch => versioned(3, &ConsumerGroupMetadataKey { group_id }),
            Key::Topics => versioned(4, &ConsumerGroupPartitionMetadataKey { group_id }),
            Key::Metadata(id) => versioned(5, &ConsumerGroupMemberMetadataKey { group_id, member_id: id.to_owned() }),
            Key::AssignmentEpoch => versioned(6, &ConsumerGroupTargetAssignmentMetadataKey { group_id }),
            Key::Target(id) => {
                versioned(7, &ConsumerGroupTargetAssignmentMemberKey { group_id, member_id: id.to_owned() })
            }
            Key::Holding(id) => {
                versioned(8, &ConsumerGroupCurrentMemberAssignmentKey { group_id, member_id: id.to_owned() })
            }
        }
    }
}

/// A record, read; none is a tombstone.
#[derive(Clone, Debug, PartialEq)]
pub(in super::super) enum Entry {
    Epoch(Option<ConsumerGroupMetadataValue>),
    Topics(Option<ConsumerGroupPartitionMetadataValue>),
    Metadata(String, Option<Box<ConsumerGroupMemberMetadataValue>>),
    AssignmentEpoch(Option<ConsumerGroupTargetAssignmentMetadataValue>),
    Target(String, Option<ConsumerGroupTargetAssignmentMemberValue>),
    Holding(String, Option<ConsumerGroupCurrentMemberAssignmentValue>),
}

/// The group of a record and what it says; none for keys of other kinds.
pub(in super::super) fn parse(
    key_version: i16,
    key: &mut Decoder,
    value: Option<Bytes>,
) -> Result<Option<(String, Entry)>, DecodeError> {
    // The keys of a group have one shape, and those of a member another.
    let ConsumerGroupMemberMetadataKey { group_id, member_id } = match key_version {
        3 | 4 | 6 => {
            let group_id = ConsumerGroupMetadataKey::decode(3, key)?.group_id;
            ConsumerGroupMemberMetadataKey { group_id, member_id: String::new() }
        }
        5 | 7 | 8 => ConsumerGroupMemberMetadataKey::decode(5, key)?,
        _ => return Ok(None),
    };
    let entry = match key_version {
        3 => Entry::Epoch(parse_value(value)?),
        4 => Entry::Topics(parse_value(value)?),
        5 => Entry::Metadata(member_id, parse_value(value)?.map(Box::new)),
        6 => Entry::AssignmentEpoch(parse_value(value)?),
        7 => Entry::Target(member_id, parse_value(value)?),
        _ => Entry::Holding(member_id, parse_value(value)?),
    };
    Ok(Some((group_id, entry)))
}

fn listed(partitions: &Partitions, holding: &Holding) -> Vec<TopicPartitions> {
    let topics = by_topic(partitions).into_iter().map(|(topic_id, partitions)| {
        let epochs = partitions.iter().map(|number| holding.assignment_epochs[&(topic_id, *number)]);
        TopicPartitions { topic_id, assignment_epochs: Some(epochs.collect()), partitions }
    });
    topics.collect()
}

/// The partitions with their assignment epochs. An older record has none, and then the member's epoch counts.
fn with_epochs(topics: &[TopicPartitions], member_epoch: i32) -> impl Iterator<Item = ((Uuid, i32), i32)> {
    topics.iter().flat_map(move |topic| {
        let epochs = topic.assignment_epochs.as_ref().filter(|epochs| epochs.len() == topic.partitions.len());
        let epoch_at = move |index: usize| epochs.map_or(member_epoch.max(0), |epochs| epochs[index]);
        topic.partitions.iter().enumerate().map(move |(index, number)| ((topic.topic_id, *number), epoch_at(index)))
    })
}

impl ConsumerGroup {
    /// The present value of a key; the tombstone for a member that is gone.
    pub(super) fn record(&self, key: Key<'_>) -> KeyedRecord {
        let value = match key {
            Key::Epoch => Some(versioned(0, &ConsumerGroupMetadataValue { epoch: self.epoch })),
            Key::Topics => {
                let topics = self.topics.iter().map(|(topic_id, (name, count))| TopicMetadata {
                    topic_id: *topic_id,
                    topic_name: name.clone(),
                    num_partitions: *count,
                    partition_metadata: Vec::new(),
                });
                Some(versioned(0, &ConsumerGroupPartitionMetadataValue { topics: topics.collect() }))
            }
            Key::Metadata(id) => self.members.get(id).map(|member| versioned(0, &member.metadata)),
            Key::AssignmentEpoch => {
                let assignment_epoch = self.assignment_epoch;
                Some(versioned(0, &ConsumerGroupTargetAssignmentMetadataValue { assignment_epoch }))
            }
            Key::Target(id) => self.members.get(id).map(|member| {
                let topics = by_topic(&member.target).into_iter();
                let topics = topics.map(|(topic_id, partitions)| TopicPartition { topic_id, partitions });
                versioned(0, &ConsumerGroupTargetAssignmentMemberValue { topic_partitions: topics.collect() })
            }),
            Key::Holding(id) => self.members.get(id).map(|member| {
                let value = ConsumerGroupCurrentMemberAssignmentValue {
                    member_epoch: member.holding.epoch,
                    previous_member_epoch: member.holding.previous_epoch,
                    state: member.holding.progress as i8,
                    assigned_partitions: listed(&member.holding.assigned, &member.holding),
                    partitions_pending_revocation: listed(&member.holding.revoking, &member.holding),
                };
                versioned(0, &value)
            }),
        };
        KeyedRecord::new(key.encode(&self.group_id), value)
    }

    /// Apache's coordinator wants tombstones in the reverse of this order.
    fn keys(&self) -> impl DoubleEndedIterator<Item = Key<'_>> {
        let of_members = self.members.keys().flat_map(|member_id| Key::of_member(member_id));
        [Key::Epoch, Key::Topics, Key::AssignmentEpoch].into_iter().chain(of_members)
    }

    /// Applies a loaded record. Compaction can have removed any other record, so this depends on none.
    pub(in super::super) fn replay(&mut self, entry: Entry) {
        match entry {
            Entry::Epoch(value) => self.epoch = value.unwrap_or_default().epoch,
            Entry::AssignmentEpoch(value) => self.assignment_epoch = value.unwrap_or_default().assignment_epoch,
            Entry::Topics(value) => {
                let topics = value.unwrap_or_default().topics.into_iter();
                self.topics = topics.map(|topic| (topic.topic_id, (topic.topic_name, topic.num_partitions))).collect();
            }
            Entry::Metadata(id, None) | Entry::Target(id, None) | Entry::Holding(id, None)
                if !self.members.contains_key(&id) => {}
            // A crash can separate a member's tombstones. It then stays until its session expires, which writes all three.
            Entry::Holding(id, None) => self.hold(&id, Holding::default()),
            Entry::Target(id, None) => self.member(&id).target.clear(),
            Entry::Metadata(id, None) => {
                self.hold(&id, Holding::default());
                self.members.remove(&id);
            }
            Entry::Metadata(id, Some(metadata)) => self.members.entry(id).or_default().set_metadata(*metadata),
            Entry::Target(id, Some(value)) => {
                let topics = value.topic_partitions.iter();
                let target = topics.flat_map(|topic| topic.partitions.iter().map(|number| (topic.topic_id, *number)));
                self.members.entry(id).or_default().target = target.collect();
            }
            Entry::Holding(id, Some(value)) => {
                let assigned = || with_epochs(&value.assigned_partitions, value.member_epoch);
                let revoking = || with_epochs(&value.partitions_pending_revocation, value.member_epoch);
                let holding = Holding {
                    epoch: value.member_epoch,
                    previous_epoch: value.previous_member_epoch,
                    progress: match value.state {
                        0 => Progress::Stable,
                        1 => Progress::Unrevoked,
                        _ => Progress::Unreleased,
                    },
                    assigned: assigned().map(|(partition, _)| partition).collect(),
                    revoking: revoking().map(|(partition, _)| partition).collect(),
                    assignment_epochs: revoking().chain(assigned()).collect(),
                };
                self.members.entry(id.clone()).or_default();
                self.hold(&id, holding);
            }
        }
    }
}

impl Journaled for ConsumerGroup {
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
