//! The records of a streams group in `__consumer_offsets`: keys 17 and 19 to 23, as Kafka 4.4 writes them.
//!
//! The hash of the topics is written as 0. An Apache Kafka coordinator then begins one more epoch after it has loaded the group.

use std::sync::Arc;

use bytes::Bytes;
use kedge_protocol::{
    streams_records::{
        streams_group_current_member_assignment_value::TaskIds as HeldIds,
        streams_group_target_assignment_member_value::TaskIds as TargetIds, *,
    },
    wire::{DecodeError, Decoder, Message},
};

use super::super::journal::{Journal, Journaled};
use super::{
    StreamsGroup,
    tasks::{Holding, Progress, ROLES, Role, Tasks, gathered, listed},
    topology::Topology,
};
use crate::machine::{KeyedRecord, parse_value, versioned};

/// What a record is about: the group, or the member with that ID.
#[derive(Clone, Copy, Debug)]
pub(super) enum Key<'a> {
    Epoch,
    Metadata(&'a str),
    AssignmentEpoch,
    Target(&'a str),
    Holding(&'a str),
    Topology,
}

impl Key<'_> {
    /// Apache Kafka wants a member's tombstones in the reverse of this order.
    pub(super) fn of_member(member_id: &str) -> [Key<'_>; 3] {
        [Key::Metadata(member_id), Key::Target(member_id), Key::Holding(member_id)]
    }

    fn encode(self, group_id: &str) -> Bytes {
        let group_id = group_id.to_owned();
        match self {
            Key::Epoch => versioned(17, &StreamsGroupMetadataKey { group_id }),
            Key::Metadata(id) => versioned(19, &StreamsGroupMemberMetadataKey { group_id, member_id: id.to_owned() }),
            Key::AssignmentEpoch => versioned(20, &StreamsGroupTargetAssignmentMetadataKey { group_id }),
            Key::Target(id) => {
                versioned(21, &StreamsGroupTargetAssignmentMemberKey { group_id, member_id: id.to_owned() })
            }
            Key::Holding(id) => {
                versioned(22, &StreamsGroupCurrentMemberAssignmentKey { group_id, member_id: id.to_owned() })
            }
            Key::Topology => versioned(23, &StreamsGroupTopologyKey { group_id }),
        }
    }
}

/// A record that was read. None is a tombstone.
#[derive(Clone, Debug, PartialEq)]
pub(in super::super) enum Entry {
    Epoch(Option<StreamsGroupMetadataValue>),
    Metadata(String, Option<StreamsGroupMemberMetadataValue>),
    AssignmentEpoch(Option<StreamsGroupTargetAssignmentMetadataValue>),
    Target(String, Option<StreamsGroupTargetAssignmentMemberValue>),
    Holding(String, Option<StreamsGroupCurrentMemberAssignmentValue>),
    Topology(Option<StreamsGroupTopologyValue>),
}

/// The group of a record with one of these keys, and what the record says.
pub(in super::super) fn parse(
    key_version: i16,
    key: &mut Decoder,
    value: Option<Bytes>,
) -> Result<(String, Entry), DecodeError> {
    // The keys of a group have one shape, and those of a member another.
    let StreamsGroupMemberMetadataKey { group_id, member_id } = match key_version {
        19 | 21 | 22 => StreamsGroupMemberMetadataKey::decode(19, key)?,
        _ => StreamsGroupMemberMetadataKey {
            group_id: StreamsGroupMetadataKey::decode(17, key)?.group_id,
            member_id: String::new(),
        },
    };
    let entry = match key_version {
        17 => Entry::Epoch(parse_value(value)?),
        19 => Entry::Metadata(member_id, parse_value(value)?),
        20 => Entry::AssignmentEpoch(parse_value(value)?),
        21 => Entry::Target(member_id, parse_value(value)?),
        22 => Entry::Holding(member_id, parse_value(value)?),
        _ => Entry::Topology(parse_value(value)?),
    };
    Ok((group_id, entry))
}

fn holding_value(holding: &Holding) -> StreamsGroupCurrentMemberAssignmentValue {
    let lists = |tasks: &Tasks| {
        ROLES.map(|role| {
            listed(tasks, role, |id, partitions| {
                let epochs = partitions.iter().map(|number| holding.active_since[&(id.clone(), *number)]);
                let assignment_epochs = (role == Role::Active).then(|| epochs.collect());
                HeldIds { subtopology_id: id.to_string(), partitions, assignment_epochs }
            })
        })
    };
    let [active_tasks, standby_tasks, warmup_tasks] = lists(&holding.assigned);
    let [active_tasks_pending_revocation, standby_tasks_pending_revocation, warmup_tasks_pending_revocation] =
        lists(&holding.revoking);
    StreamsGroupCurrentMemberAssignmentValue {
        member_epoch: holding.epoch,
        previous_member_epoch: holding.previous_epoch,
        state: holding.progress as i8,
        active_tasks,
        standby_tasks,
        warmup_tasks,
        active_tasks_pending_revocation,
        standby_tasks_pending_revocation,
        warmup_tasks_pending_revocation,
    }
}

fn holding_of(value: &StreamsGroupCurrentMemberAssignmentValue) -> Holding {
    let tasks = |lists: [&[HeldIds]; 3]| gathered(lists, |ids| (&ids.subtopology_id, &ids.partitions));
    let assigned = tasks([&value.active_tasks, &value.standby_tasks, &value.warmup_tasks]);
    let revoking = tasks([
        &value.active_tasks_pending_revocation,
        &value.standby_tasks_pending_revocation,
        &value.warmup_tasks_pending_revocation,
    ]);
    let active_since = value.active_tasks.iter().chain(&value.active_tasks_pending_revocation).flat_map(|ids| {
        let id: Arc<str> = ids.subtopology_id.as_str().into();
        // Kafka 4.1 wrote no epochs.
        let epochs = ids.assignment_epochs.iter().flatten().copied().chain(std::iter::repeat(value.member_epoch));
        ids.partitions.iter().map(move |number| (id.clone(), *number)).zip(epochs)
    });
    let progress = match value.state {
        _ if !revoking.is_empty() => Progress::Unrevoked,
        state if state == Progress::Stable as i8 => Progress::Stable,
        _ => Progress::Unreleased,
    };
    let (epoch, previous_epoch) = (value.member_epoch, value.previous_member_epoch);
    Holding { epoch, previous_epoch, progress, assigned, revoking, active_since: active_since.collect() }
}

impl StreamsGroup {
    /// The present value of a key, or the tombstone for a member that is gone.
    pub(super) fn record(&self, key: Key<'_>) -> KeyedRecord {
        let value = match key {
            Key::Epoch => Some(versioned(0, &self.metadata)),
            Key::Metadata(id) => self.members.get(id).map(|member| versioned(0, &member.metadata)),
            Key::AssignmentEpoch => {
                let assignment_epoch = self.assignment_epoch;
                Some(versioned(
                    0,
                    &StreamsGroupTargetAssignmentMetadataValue { assignment_epoch, assignment_timestamp: 0 },
                ))
            }
            Key::Target(id) => self.members.get(id).map(|member| {
                let ids = |id: &Arc<str>, partitions| TargetIds { subtopology_id: id.to_string(), partitions };
                let [active_tasks, standby_tasks, warmup_tasks] = ROLES.map(|role| listed(&member.target, role, ids));
                versioned(0, &StreamsGroupTargetAssignmentMemberValue { active_tasks, standby_tasks, warmup_tasks })
            }),
            Key::Holding(id) => self.members.get(id).map(|member| versioned(0, &holding_value(&member.holding))),
            Key::Topology => self.topology.as_ref().map(|topology| versioned(0, &topology.value)),
        };
        KeyedRecord::new(key.encode(&self.group_id), value)
    }

    /// Apache Kafka wants tombstones in the reverse of this order.
    fn keys(&self) -> impl DoubleEndedIterator<Item = Key<'_>> {
        let of_members = self.members.keys().flat_map(|member_id| Key::of_member(member_id));
        [Key::Topology, Key::Epoch, Key::AssignmentEpoch].into_iter().chain(of_members)
    }

    /// Applies a loaded record. Compaction can have removed any other record, so this depends on none.
    pub(in super::super) fn replay(&mut self, entry: Entry) {
        match entry {
            Entry::Epoch(value) => {
                self.metadata = StreamsGroupMetadataValue { metadata_hash: 0, ..value.unwrap_or_default() };
                self.metadata.last_assignment_configs.iter_mut().for_each(|all| all.sort_by(|a, b| a.key.cmp(&b.key)));
            }
            Entry::AssignmentEpoch(value) => self.assignment_epoch = value.unwrap_or_default().assignment_epoch,
            Entry::Topology(value) => self.topology = value.map(|value| Arc::new(Topology::new(value))),
            // A crash can separate a member's tombstones. It then stays until its session expires, which writes all three.
            Entry::Holding(id, None) => _ = self.members.entry(id).and_modify(|it| it.holding = Holding::default()),
            Entry::Target(id, None) => _ = self.members.entry(id).and_modify(|it| it.target.clear()),
            Entry::Metadata(id, None) => _ = self.members.remove(&id),
            Entry::Metadata(id, Some(mut metadata)) => {
                metadata.client_tags.sort_by(|a, b| a.key.cmp(&b.key));
                self.members.entry(id).or_default().metadata = metadata;
            }
            Entry::Target(id, Some(value)) => {
                let lists = [&value.active_tasks[..], &value.standby_tasks, &value.warmup_tasks];
                self.members.entry(id).or_default().target =
                    gathered(lists, |ids| (&ids.subtopology_id, &ids.partitions));
            }
            Entry::Holding(id, Some(value)) => self.members.entry(id).or_default().holding = holding_of(&value),
        }
    }
}

impl Journaled for StreamsGroup {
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
