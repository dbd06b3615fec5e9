//! The records of `__consumer_offsets`: what Kedge writes, and loading what any broker wrote. Pure.
//!
//! Written as Kafka 3.9 does: offset keys version 1, values version 3, or 1 if the commit carries an expiry; group keys
//! version 2, values version 3. For an older peer version, values as that release writes them: at one of a later version it drops
//! all groups of the partition, and serves on. Read: every version Kafka ever wrote. Those of the consumer protocol are in
//! `consumer/records.rs`, and those of share and streams groups likewise. Keys of other kinds are skipped and left alone.
//!
//! An offset's topic ID is written as a record header. Kafka 4.1 and later have it in version 4 of the value, which is only read here:
//! Kafka 3.3 and older would drop the groups, and that version has no expiry.

use std::collections::BTreeMap;

use bytes::Bytes;
use kedge_metadata_state::{TopicId, oldest_peer_version::Release};
use kedge_metadata_store::planted::{PlantedBug, has_bug};
use kedge_protocol::{
    batch::{BatchHeader, ControlKey, ControlType, RecordView},
    group_records::{GroupMetadataKey, GroupMetadataValue, MemberMetadata, OffsetCommitKey, OffsetCommitValue},
    wire::{DecodeError, Decoder, Message},
};

use super::{
    consumer::{self, ConsumerGroup},
    group::{CommittedOffset, Group, GroupState, Member, TopicPartition},
    share::{self, ShareGroup},
    streams::{self, StreamsGroup},
};
use crate::machine::{self, KeyedRecord, Loaded, parse_versioned, versioned};

const OFFSET_KEY_VERSION: i16 = 1;
const GROUP_KEY_VERSION: i16 = 2;
const OFFSET_VALUE_VERSION: i16 = 3;
const OFFSET_VALUE_VERSION_WITH_EXPIRY: i16 = 1;
/// Its value is the 16 bytes of the ID.
const TOPIC_ID_HEADER: &str = "kedge.topic.id";

fn offset_key(group_id: &str, (topic, partition): &TopicPartition) -> Bytes {
    let key = OffsetCommitKey { group: group_id.to_owned(), topic: topic.clone(), partition: *partition };
    versioned(OFFSET_KEY_VERSION, &key)
}

fn group_key(group_id: &str) -> Bytes {
    versioned(GROUP_KEY_VERSION, &GroupMetadataKey { group: group_id.to_owned() })
}

/// The record of a committed offset.
pub fn offset_record(
    group_id: &str,
    partition: &TopicPartition,
    offset: &CommittedOffset,
    oldest_peer_version: Release,
) -> KeyedRecord {
    let version = match offset.expire_timestamp_ms {
        None if oldest_peer_version >= Release::ZSTD => OFFSET_VALUE_VERSION,
        _ => OFFSET_VALUE_VERSION_WITH_EXPIRY,
    };
    let value = OffsetCommitValue {
        offset: offset.committed_offset,
        leader_epoch: offset.committed_leader_epoch,
        metadata: offset.metadata.clone(),
        commit_timestamp: offset.commit_timestamp_ms,
        expire_timestamp: offset.expire_timestamp_ms.unwrap_or(-1),
        topic_id: TopicId::ZERO,
    };
    let header = offset.topic_id.map(|topic_id| (TOPIC_ID_HEADER, Bytes::copy_from_slice(topic_id.as_bytes())));
    KeyedRecord { key: offset_key(group_id, partition), value: Some(versioned(version, &value)), header }
}

/// The record that removes a committed offset.
pub fn offset_tombstone(group_id: &str, partition: &TopicPartition) -> KeyedRecord {
    KeyedRecord::new(offset_key(group_id, partition), None)
}

/// The record of a group's generation, with the assignments about to become valid.
pub fn group_record(group: &Group, assignments: &BTreeMap<String, Bytes>, oldest_peer_version: Release) -> KeyedRecord {
    let version =
        1 + i16::from(oldest_peer_version >= Release::ZSTD) + i16::from(oldest_peer_version >= Release::STATIC_MEMBERS);
    let protocol_name = group.protocol_name.clone().unwrap_or_default();
    let member = |member: &Member| MemberMetadata {
        member_id: member.member_id.clone(),
        group_instance_id: member.group_instance_id.clone().filter(|_| oldest_peer_version >= Release::STATIC_MEMBERS),
        client_id: member.client_id.clone(),
        client_host: member.client_host.clone(),
        rebalance_timeout: member.rebalance_timeout_ms,
        session_timeout: member.session_timeout_ms,
        subscription: member.metadata(&protocol_name),
        assignment: assignments.get(&member.member_id).cloned().unwrap_or_default(),
    };
    let value = GroupMetadataValue {
        protocol_type: group.protocol_type.clone().unwrap_or_default(),
        generation: group.generation_id,
        protocol: group.protocol_name.clone(),
        leader: group.leader.clone(),
        current_state_timestamp: group.state_timestamp_ms,
        members: group.members.values().map(member).collect(),
    };
    KeyedRecord::new(group_key(&group.group_id), Some(versioned(version, &value)))
}

/// The record that removes a group.
pub fn group_tombstone(group_id: &str) -> KeyedRecord {
    KeyedRecord::new(group_key(group_id), None)
}

/// One record, understood.
#[derive(Clone, Debug, PartialEq)]
enum Entry {
    Offset(String, TopicPartition, Option<CommittedOffset>),
    Group(String, Option<Box<Group>>),
    Consumer { group_id: String, entry: consumer::records::Entry, is_tombstone: bool },
    Share { group_id: String, entry: share::records::Entry, is_tombstone: bool },
    Streams { group_id: String, entry: streams::records::Entry, is_tombstone: bool },
}

/// Builds groups from the log: the latest value of a key counts.
pub type Loader = machine::Loader<LoadedGroups>;

/// The groups so far.
#[derive(Debug, Default)]
pub struct LoadedGroups {
    groups: BTreeMap<String, Group>,
    /// Offsets of transactions without an end so far, by producer id and group.
    undecided: BTreeMap<i64, BTreeMap<String, BTreeMap<TopicPartition, CommittedOffset>>>,
}

impl Loaded for LoadedGroups {
    fn take(&mut self, batch: &BatchHeader, record: &RecordView<'_>) -> Result<(), DecodeError> {
        let Some(key) = record.key else { return Ok(()) };
        if batch.is_control() {
            self.end_transaction(batch.producer_id, key);
            return Ok(());
        }
        match parse(key, record)? {
            None => {}
            Some(Entry::Offset(group_id, partition, offset)) if batch.is_transactional() => {
                let offsets = self.undecided.entry(batch.producer_id).or_default().entry(group_id).or_default();
                match offset {
                    Some(offset) => offsets.insert(partition, offset),
                    None => offsets.remove(&partition),
                };
            }
            Some(entry) => self.apply(entry),
        }
        Ok(())
    }
}

impl LoadedGroups {
    fn end_transaction(&mut self, producer_id: i64, key: &[u8]) {
        let control_type = ControlKey::parse(key).map(|key| key.control_type);
        if !matches!(control_type, Some(ControlType::Commit | ControlType::Abort)) {
            return;
        }
        let groups = self.undecided.remove(&producer_id).unwrap_or_default();
        if control_type == Some(ControlType::Commit) {
            for (group_id, offsets) in groups {
                let group = self.group(group_id);
                offsets.into_iter().for_each(|(partition, offset)| group.apply_offset(partition, offset));
            }
        }
    }

    fn group(&mut self, group_id: String) -> &mut Group {
        self.groups.entry(group_id).or_insert_with_key(|group_id| Group::new(group_id))
    }

    fn apply(&mut self, entry: Entry) {
        match entry {
            Entry::Offset(group_id, partition, Some(offset)) => self.group(group_id).apply_offset(partition, offset),
            Entry::Offset(group_id, partition, None) => {
                if let Some(group) = self.groups.get_mut(&group_id) {
                    group.offsets.remove(&partition);
                }
            }
            Entry::Group(group_id, loaded) => {
                let offsets = self.groups.remove(&group_id).map(|group| group.offsets).unwrap_or_default();
                let group = loaded.map_or_else(|| Group::new(&group_id), |group| *group);
                self.groups.insert(group_id, Group { offsets, ..group });
            }
            // A value says of which protocol the group is now; a tombstone may be all that is left of an earlier one.
            Entry::Consumer { group_id, entry, is_tombstone } => {
                let group = self.group(group_id);
                if group.consumer.is_none() && !is_tombstone {
                    group.become_consumer(ConsumerGroup::new(&group.group_id));
                }
                match &mut group.consumer {
                    Some(_) if entry == consumer::records::Entry::Epoch(None) => *group = group.take_offsets(),
                    Some(consumer) => consumer.replay(entry),
                    None => {}
                }
            }
            Entry::Share { group_id, entry, is_tombstone } => {
                let group = self.group(group_id);
                if group.share.is_none() && !is_tombstone {
                    group.become_share(ShareGroup::new(&group.group_id));
                }
                match &mut group.share {
                    Some(_) if entry == share::records::Entry::Epoch(None) => *group = group.take_offsets(),
                    Some(share) => share.replay(entry),
                    None => {}
                }
            }
            Entry::Streams { group_id, entry, is_tombstone } => {
                let group = self.group(group_id);
                if group.streams.is_none() && !is_tombstone {
                    group.become_streams(StreamsGroup::new(&group.group_id));
                }
                match &mut group.streams {
                    Some(_) if entry == streams::records::Entry::Epoch(None) => *group = group.take_offsets(),
                    Some(streams) => streams.replay(entry),
                    None => {}
                }
            }
        }
    }
}

impl Loader {
    /// The groups. Offsets of transactions that are still open are pending in them.
    pub fn finish(self) -> BTreeMap<String, Group> {
        let mut loaded = self.loaded;
        if has_bug(PlantedBug::PendingOffsetsAreNotLoaded) {
            loaded.undecided.clear();
        }
        for (producer_id, groups) in std::mem::take(&mut loaded.undecided) {
            for (group_id, offsets) in groups.into_iter().filter(|(_, offsets)| !offsets.is_empty()) {
                loaded.group(group_id).transactional_offsets.insert(producer_id, offsets);
            }
        }
        loaded.groups.retain(|_, group| !group.is_vacant());
        loaded.groups
    }
}

/// Reads a record; none for keys of other kinds.
fn parse(key: &[u8], record: &RecordView<'_>) -> Result<Option<Entry>, DecodeError> {
    let mut key = Decoder::new(Bytes::copy_from_slice(key));
    let key_version = key.i16();
    key.check()?;
    let value = record.value.map(Bytes::copy_from_slice);
    let is_tombstone = value.is_none();
    match key_version {
        0 | 1 => {
            let key = OffsetCommitKey::decode(key_version, &mut key)?;
            let offset = value.map(|value| parse_offset(value, record)).transpose()?;
            Ok(Some(Entry::Offset(key.group, (key.topic, key.partition), offset)))
        }
        GROUP_KEY_VERSION => {
            let key = GroupMetadataKey::decode(key_version, &mut key)?;
            let group = value.map(|value| parse_group(&key.group, value)).transpose()?;
            Ok(Some(Entry::Group(key.group, group.map(Box::new))))
        }
        10..=15 => {
            let (group_id, entry) = share::records::parse(key_version, &mut key, value)?;
            Ok(Some(Entry::Share { group_id, entry, is_tombstone }))
        }
        17 | 19..=23 => {
            let (group_id, entry) = streams::records::parse(key_version, &mut key, value)?;
            Ok(Some(Entry::Streams { group_id, entry, is_tombstone }))
        }
        _ => {
            let parsed = consumer::records::parse(key_version, &mut key, value)?;
            Ok(parsed.map(|(group_id, entry)| Entry::Consumer { group_id, entry, is_tombstone }))
        }
    }
}

fn parse_offset(value: Bytes, record: &RecordView<'_>) -> Result<CommittedOffset, DecodeError> {
    let value: OffsetCommitValue = parse_versioned(value)?;
    let header = record.headers().find(|(name, _)| *name == TOPIC_ID_HEADER.as_bytes());
    let topic_id = header.and_then(|(_, id)| id?.try_into().ok()).map_or(value.topic_id, TopicId::from_bytes);
    Ok(CommittedOffset {
        topic_id: (topic_id != TopicId::ZERO).then_some(topic_id),
        committed_offset: value.offset,
        committed_leader_epoch: value.leader_epoch,
        metadata: value.metadata,
        commit_timestamp_ms: value.commit_timestamp,
        expire_timestamp_ms: (value.expire_timestamp >= 0).then_some(value.expire_timestamp),
        record_offset: record.record_offset,
    })
}

fn parse_group(group_id: &str, value: Bytes) -> Result<Group, DecodeError> {
    let value: GroupMetadataValue = parse_versioned(value)?;
    let protocol_name = value.protocol.clone().filter(|name| !name.is_empty());
    let mut group = Group::new(group_id);
    for (index, member) in value.members.into_iter().enumerate() {
        let rebalance_timeout_ms =
            if member.rebalance_timeout < 0 { member.session_timeout } else { member.rebalance_timeout };
        let loaded = Member {
            group_instance_id: member.group_instance_id,
            client_id: member.client_id,
            client_host: member.client_host,
            session_timeout_ms: member.session_timeout,
            rebalance_timeout_ms,
            protocols: vec![(protocol_name.clone().unwrap_or_default(), member.subscription)],
            assignment: member.assignment,
            joined_at: index as u64,
            is_new: false,
            has_synced: true,
            awaiting_join: None,
            awaiting_sync: None,
            session_deadline_ms: None,
            member_id: member.member_id.clone(),
        };
        group.members.insert(member.member_id, loaded);
    }
    group.state = if group.members.is_empty() { GroupState::Empty } else { GroupState::Stable };
    group.state_timestamp_ms = value.current_state_timestamp;
    group.joins_count = group.members.len() as u64;
    group.protocol_type = Some(value.protocol_type).filter(|name| !name.is_empty());
    group.protocol_name = protocol_name;
    group.generation_id = value.generation;
    group.leader = value.leader.filter(|leader| group.members.contains_key(leader));
    Ok(group)
}
