//! The groups of one partition of `__consumer_offsets`, as a [state machine](crate::machine) without I/O. Pure: the
//! time and new member IDs are arguments. The [parent module](super) has the safety argument.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;
use kedge_metadata_state::{image::TopicsImage, oldest_peer_version::Release};
use kedge_protocol::{ErrorCode, messages::ConsumerGroupHeartbeatRequest};

pub use super::calls::{
    CommitRequest, GroupDescription, GroupListing, JoinReply, JoinRequest, JoinedMember, MemberDescription, Reply,
    SyncReply, SyncRequest,
};
use super::{
    consumer::{Beat, ConsumerGroup, ConsumerSettings},
    group::{CommittedOffset, Group, GroupState, TopicPartition},
    journal::{Sequel, unwritten},
    records::{LoadedGroups, Loader},
    share::StateWork,
    streams::StreamsBeat,
};
use crate::{
    internal_topics::GROUP_METADATA_TOPIC,
    machine::{self, Framing, KeyedRecord, Machine, Marker, WaiterId, Write},
};

/// The longest string in a record. Every string of a request fits, except a client ID, which grows when its invalid
/// UTF-8 is replaced, and a member ID that is made from one.
pub(super) const STRING_BYTES_MAX: usize = i16::MAX as usize;

/// The coordinator's settings from `server.properties`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Settings {
    /// `group.min.session.timeout.ms`.
    pub min_session_timeout_ms: i32,
    /// `group.max.session.timeout.ms`.
    pub max_session_timeout_ms: i32,
    /// `group.initial.rebalance.delay.ms`.
    pub initial_rebalance_delay_ms: i64,
    /// `group.max.size`.
    pub max_size: usize,
    /// `offset.metadata.max.bytes`.
    pub offset_metadata_max_bytes: usize,
    /// `offsets.retention.minutes`, in milliseconds.
    pub offsets_retention_ms: i64,
    /// For groups of the consumer protocol.
    pub consumer: ConsumerSettings,
    /// The oldest Apache Kafka version that may read its records. The shard sets it.
    pub oldest_peer_version: Release,
    /// Replaces `consumer` for the groups that have configs.
    pub group_overrides: GroupOverrides,
}

/// Settings by group id.
pub type GroupOverrides = Arc<BTreeMap<String, ConsumerSettings>>;

impl Settings {
    pub(super) fn for_group(&self, group_id: &str) -> &ConsumerSettings {
        self.group_overrides.get(group_id).unwrap_or(&self.consumer)
    }
}

/// What becomes true once records are in the log.
#[derive(Clone, Debug, PartialEq)]
pub enum Then {
    /// A generation's assignment.
    Assign {
        /// The group.
        group_id: String,
        /// The generation that the leader assigned.
        generation_id: i32,
        /// By member id, every member named.
        assignments: BTreeMap<String, Bytes>,
    },
    /// A static member that has started again goes on under its new id.
    Replace {
        /// The group.
        group_id: String,
        /// Who waits.
        waiter: WaiterId,
        /// What it is told, unless a rebalance has begun.
        reply: Box<JoinReply>,
    },
    /// The log has caught up with an event of a group that has a journal, or with a part of it.
    Journal {
        /// The group.
        group_id: String,
        /// The write's tombstones. If it fails, they cannot be derived from the group's state again.
        tombstones: Vec<KeyedRecord>,
        /// What waits for the write.
        sequel: Option<Box<Sequel>>,
    },
    /// A transaction is over.
    Mark(Marker, WaiterId),
    /// Offsets become visible, or wait for the end of their transaction.
    Commit {
        /// The group.
        group_id: String,
        /// Whose transaction.
        producer_id: Option<i64>,
        /// Who waits.
        waiter: WaiterId,
        /// One for each record, in order.
        offsets: Vec<(TopicPartition, CommittedOffset)>,
        /// A code for each offset of the request; NONE for those in `offsets`.
        codes: Vec<ErrorCode>,
    },
    /// Offsets have their topic's present ID.
    Relabel {
        /// The group.
        group_id: String,
        /// One for each record, in order.
        offsets: Vec<(TopicPartition, CommittedOffset)>,
    },
    /// A group is gone.
    Delete {
        /// The group.
        group_id: String,
        /// Who waits.
        waiter: WaiterId,
    },
    /// Offsets are gone.
    DeleteOffsets {
        /// The group.
        group_id: String,
        /// Who waits.
        waiter: WaiterId,
        /// One for each record.
        deleted: Vec<TopicPartition>,
        /// A code for each partition of the request.
        codes: Vec<ErrorCode>,
    },
    /// Nothing is left to do, because the change was applied when it was decided.
    Nothing,
}

/// What the machine wants done.
pub type Effect = machine::Effect<Reply, Then, StateWork>;

/// The groups of one partition.
#[derive(Debug)]
pub struct Core {
    settings: Settings,
    /// How far the time of day is ahead of `now_ms`.
    wall_ahead_ms: i64,
    pub(super) groups: BTreeMap<String, Group>,
    /// (deadline in ms, group): one entry for each group that waits for something.
    deadlines: BTreeSet<(i64, String)>,
    indexed: BTreeMap<String, i64>,
    /// The groups in which a producer's open transaction has offsets.
    transactions: BTreeMap<i64, BTreeSet<String>>,
    effects: Vec<Effect>,
}

/// What a group may use while it handles one event.
pub(super) struct Turn<'a> {
    pub(super) now_ms: i64,
    /// The time of day, as records carry it.
    pub(super) wall_ms: i64,
    pub(super) settings: &'a Settings,
    pub(super) effects: &'a mut Vec<Effect>,
}

impl Turn<'_> {
    pub(super) fn reply(&mut self, waiter: WaiterId, reply: Reply) {
        self.effects.push(Effect::Reply(waiter, reply));
    }

    pub(super) fn log(&mut self, line: String) {
        self.effects.push(Effect::Log(line));
    }

    pub(super) fn write(&mut self, records: Vec<KeyedRecord>, then: Then) {
        self.write_in(Framing::Plain, records, then);
    }

    pub(super) fn write_in(&mut self, framing: Framing, records: Vec<KeyedRecord>, then: Then) {
        assert!(!records.is_empty(), "a write has at least one record");
        self.effects.push(Effect::Write(Write { records, framing, then }));
    }
}

impl Core {
    /// No groups.
    #[cfg(test)]
    pub(crate) fn new(settings: Settings) -> Core {
        Core::with_groups(settings, BTreeMap::new(), 0)
    }

    /// Groups as loaded from the log; every member gets a full session from now.
    pub fn with_groups(settings: Settings, groups: BTreeMap<String, Group>, now_ms: i64) -> Core {
        let mut core = Core {
            settings,
            wall_ahead_ms: 0,
            groups,
            deadlines: BTreeSet::new(),
            indexed: BTreeMap::new(),
            transactions: BTreeMap::new(),
            effects: Vec::new(),
        };
        let group_ids: Vec<String> = core.groups.keys().cloned().collect();
        for group_id in &group_ids {
            for producer_id in core.groups[group_id].transactional_offsets.keys() {
                core.transactions.entry(*producer_id).or_default().insert(group_id.clone());
            }
            core.turn(group_id, now_ms, |group, turn| group.loaded(turn));
        }
        core
    }

    /// New timeouts apply to each member from its next heartbeat on.
    pub(super) fn set_consumer_settings(&mut self, defaults: ConsumerSettings, overrides: GroupOverrides) {
        (self.settings.consumer, self.settings.group_overrides) = (defaults, overrides);
    }

    /// Runs an event on a group. Afterwards it updates the group's deadline, and forgets the group if it is vacant.
    pub(super) fn turn<R>(
        &mut self,
        group_id: &str,
        now_ms: i64,
        event: impl FnOnce(&mut Group, &mut Turn<'_>) -> R,
    ) -> Option<R> {
        let group = self.groups.get_mut(group_id)?;
        let mut turn =
            Turn { now_ms, wall_ms: now_ms + self.wall_ahead_ms, settings: &self.settings, effects: &mut self.effects };
        let result = event(group, &mut turn);
        let next = group.next_deadline_ms();
        if group.is_vacant() {
            self.groups.remove(group_id);
        }
        self.index(group_id, next);
        Some(result)
    }

    /// The same, for a group that comes into being with its first request.
    pub(super) fn turn_or_new<R>(
        &mut self,
        group_id: &str,
        now_ms: i64,
        event: impl FnOnce(&mut Group, &mut Turn<'_>) -> R,
    ) -> R {
        self.groups.entry(group_id.to_owned()).or_insert_with(|| Group::new(group_id));
        self.turn(group_id, now_ms, event).expect("the group has just been made sure of")
    }

    /// Forgets a group, except for the offsets of open transactions, which a load would find too.
    pub(super) fn remove(&mut self, group_id: &str) {
        let pending = self.groups.remove(group_id).map(|group| group.transactional_offsets);
        if let Some(transactional_offsets) = pending.filter(|offsets| !offsets.is_empty()) {
            self.groups.insert(group_id.to_owned(), Group { transactional_offsets, ..Group::new(group_id) });
        }
        self.index(group_id, None);
    }

    pub(super) fn answer(&mut self, waiter: WaiterId, reply: Reply) {
        self.effects.push(Effect::Reply(waiter, reply));
    }

    fn index(&mut self, group_id: &str, next: Option<i64>) {
        if self.indexed.get(group_id).copied() == next {
            return;
        }
        if let Some(old) = self.indexed.remove(group_id) {
            self.deadlines.remove(&(old, group_id.to_owned()));
        }
        if let Some(deadline_ms) = next {
            self.indexed.insert(group_id.to_owned(), deadline_ms);
            self.deadlines.insert((deadline_ms, group_id.to_owned()));
        }
    }

    fn journal_written(
        &mut self,
        now_ms: i64,
        group_id: &str,
        tombstones: Vec<KeyedRecord>,
        sequel: Sequel,
        result: Result<i64, ErrorCode>,
    ) {
        let journal = self.groups.get_mut(group_id).and_then(Group::journal);
        let is_whole = journal.is_none_or(|journal| journal.written(tombstones, result.is_ok()));
        let Err(error) = result.and(if is_whole { Ok(()) } else { Err(ErrorCode::NOT_ENOUGH_REPLICAS) }) else {
            return sequel.happen(&mut self.effects);
        };
        if let Some((waiter, reply)) = sequel.answer {
            self.answer(waiter, unwritten(reply, error));
        }
        if let Some(work) = sequel.work {
            self.turn(group_id, now_ms, |group, turn| group.share.as_mut().map(|group| group.abandon(work, turn)));
        }
    }

    /// JoinGroup. The answer comes as an effect, perhaps later.
    pub fn join(&mut self, now_ms: i64, request: JoinRequest, waiter: WaiterId) {
        let allowed = self.settings.min_session_timeout_ms..=self.settings.max_session_timeout_ms;
        let longest_bytes = request.client_id.len().max(request.fresh_member_id.len());
        let refusal = if longest_bytes > STRING_BYTES_MAX {
            Some(ErrorCode::INVALID_REQUEST)
        } else if !allowed.contains(&request.session_timeout_ms) {
            Some(ErrorCode::INVALID_SESSION_TIMEOUT)
        } else if !request.member_id.is_empty() && !self.groups.contains_key(&request.group_id) {
            Some(ErrorCode::UNKNOWN_MEMBER_ID)
        } else {
            None
        };
        if let Some(error) = refusal {
            return self.answer(waiter, Reply::Join(JoinReply::refused(error, &request.member_id)));
        }
        let group_id = request.group_id.clone();
        self.turn_or_new(&group_id, now_ms, |group, turn| group.join(request, waiter, turn));
    }

    /// SyncGroup. The answer comes as an effect, perhaps later.
    pub fn sync(&mut self, now_ms: i64, request: SyncRequest, waiter: WaiterId) {
        let group_id = request.group_id.clone();
        if self.turn(&group_id, now_ms, |group, turn| group.sync(request, waiter, turn)).is_none() {
            self.answer(waiter, Reply::Sync(SyncReply::refused(ErrorCode::UNKNOWN_MEMBER_ID)));
        }
    }

    /// Heartbeat.
    pub fn heartbeat(
        &mut self,
        now_ms: i64,
        group_id: &str,
        generation_id: i32,
        member_id: &str,
        group_instance_id: Option<&str>,
    ) -> ErrorCode {
        self.turn(group_id, now_ms, |group, turn| group.heartbeat(generation_id, member_id, group_instance_id, turn))
            .unwrap_or(ErrorCode::UNKNOWN_MEMBER_ID)
    }

    /// The regular expressions whose matches [`Core::beat`] needs for this request.
    pub(super) fn patterns_to_match(
        &mut self,
        now_ms: i64,
        request: &ConsumerGroupHeartbeatRequest,
        topics: &TopicsImage,
    ) -> Vec<String> {
        match self.groups.get_mut(&request.group_id).and_then(|group| group.consumer.as_mut()) {
            Some(group) => group.patterns_to_match(now_ms, request, topics),
            None => ConsumerGroup::default().patterns_to_match(now_ms, request, topics),
        }
    }

    /// ConsumerGroupHeartbeat, checked already. The answer comes as an effect, once the log has what it rests on.
    pub fn beat(&mut self, now_ms: i64, beat: Beat<'_>, waiter: WaiterId) {
        let group_id = beat.request.group_id.clone();
        self.turn_or_new(&group_id, now_ms, |group, turn| group.beat(beat, waiter, turn));
    }

    /// StreamsGroupHeartbeat, checked already. The answer comes as an effect, once the log has what it rests on.
    pub fn streams_beat(&mut self, now_ms: i64, beat: &StreamsBeat<'_>, waiter: WaiterId) {
        self.turn_or_new(&beat.request.group_id, now_ms, |group, turn| group.streams_beat(beat, waiter, turn));
    }

    /// LeaveGroup for members given as (member id, instance id); a code for each.
    pub fn leave(&mut self, now_ms: i64, group_id: &str, members: &[(String, Option<String>)]) -> Vec<ErrorCode> {
        let left = self.turn(group_id, now_ms, |group, turn| {
            members.iter().map(|(member_id, instance)| group.leave(member_id, instance.as_deref(), turn)).collect()
        });
        left.unwrap_or_else(|| vec![ErrorCode::UNKNOWN_MEMBER_ID; members.len()])
    }

    /// OffsetCommit and TxnOffsetCommit. The answer comes as an effect once the offsets are in the log.
    pub fn commit(&mut self, now_ms: i64, request: CommitRequest, waiter: WaiterId) {
        let group_id = request.group_id.clone();
        if !self.groups.contains_key(&group_id) && request.generation_id >= 0 {
            let code = if request.reports_missing_group {
                ErrorCode::GROUP_ID_NOT_FOUND
            } else {
                ErrorCode::ILLEGAL_GENERATION
            };
            return self.answer(waiter, Reply::Commit(vec![code; request.offsets.len()]));
        }
        self.turn_or_new(&group_id, now_ms, |group, turn| group.commit(request, waiter, turn));
    }

    /// Ends a transaction. The answer comes as an effect once the marker is in the log and the offsets count, or are gone.
    pub fn mark(&mut self, marker: Marker, waiter: WaiterId) {
        let write = Write { records: Vec::new(), framing: Framing::Marker(marker), then: Then::Mark(marker, waiter) };
        self.effects.push(Effect::Write(write));
    }

    /// A group; none if it does not exist.
    pub fn group(&self, group_id: &str) -> Option<&Group> {
        self.groups.get(group_id).filter(|group| group.state != GroupState::Dead)
    }

    #[cfg(test)]
    pub(crate) fn offsets(&self, group_id: &str) -> Option<&BTreeMap<TopicPartition, CommittedOffset>> {
        self.group(group_id).map(|group| &group.offsets)
    }

    /// Every group.
    pub fn list(&self) -> Vec<GroupListing> {
        let listed = |group: &Group| GroupListing {
            group_id: group.group_id.clone(),
            group_type: group.group_type(),
            protocol_type: group.protocol_type.clone().unwrap_or_default(),
            state: group.state,
        };
        self.groups.values().map(listed).collect()
    }

    /// One group; none if it does not exist, or is a share group or a streams group.
    pub fn describe(&self, group_id: &str) -> Option<GroupDescription> {
        let group = self.groups.get(group_id).filter(|group| group.share.is_none() && group.streams.is_none())?;
        let protocol_name = match group.state {
            GroupState::Stable => group.protocol_name.clone().unwrap_or_default(),
            _ => String::new(),
        };
        let is_stable = group.state == GroupState::Stable;
        let describe = |member: &super::group::Member| MemberDescription {
            member_id: member.member_id.clone(),
            group_instance_id: member.group_instance_id.clone(),
            client_id: member.client_id.clone(),
            client_host: member.client_host.clone(),
            metadata: if is_stable { member.metadata(&protocol_name) } else { Bytes::new() },
            assignment: if is_stable { member.assignment.clone() } else { Bytes::new() },
        };
        let (members, protocol_name) = match &group.consumer {
            Some(group) => (group.described_members(), group.assignor().name().to_owned()),
            None => (group.members.values().map(describe).collect(), protocol_name),
        };
        Some(GroupDescription {
            state: group.state,
            protocol_type: group.protocol_type.clone().unwrap_or_default(),
            members,
            protocol_name,
        })
    }

    /// DeleteGroups for one group. The answer comes as an effect once the tombstones are in the log.
    pub fn delete_group(&mut self, now_ms: i64, group_id: &str, waiter: WaiterId) {
        let is_forgotten = self.turn(group_id, now_ms, |group, turn| group.delete(waiter, turn));
        match is_forgotten {
            None => self.answer(waiter, Reply::Delete(ErrorCode::GROUP_ID_NOT_FOUND)),
            Some(true) => self.remove(group_id),
            Some(false) => {}
        }
    }

    /// OffsetDelete. The answer comes as an effect once the tombstones are in the log.
    pub fn delete_offsets(&mut self, now_ms: i64, group_id: &str, partitions: Vec<TopicPartition>, waiter: WaiterId) {
        if self.turn(group_id, now_ms, |group, turn| group.delete_offsets(partitions, waiter, turn)).is_none() {
            self.answer(waiter, Reply::DeleteOffsets(Err(ErrorCode::GROUP_ID_NOT_FOUND)));
        }
    }

    /// Topics are gone, and the offsets committed for them.
    pub fn delete_topics(&mut self, now_ms: i64, topics: &BTreeSet<String>) {
        let group_ids: Vec<String> = self.groups.keys().cloned().collect();
        for group_id in &group_ids {
            self.turn(group_id, now_ms, |group, turn| group.delete_topics(topics, turn));
        }
    }
}

impl Machine for Core {
    const NAME: &'static str = "GroupCoordinator";
    const TOPIC: &'static str = GROUP_METADATA_TOPIC;
    const SENDS_MARKERS: bool = false;
    type Settings = Settings;
    type Loaded = LoadedGroups;
    type Reply = Reply;
    type Then = Then;
    type Errand = StateWork;

    fn start(settings: &Settings, loaded: Loader, now_ms: i64, _: i64) -> Core {
        Core::with_groups(settings.clone(), loaded.finish(), now_ms)
    }

    fn count(&self) -> usize {
        self.groups.len()
    }

    fn set_oldest_peer_version(&mut self, oldest_peer_version: Release) {
        self.settings.oldest_peer_version = oldest_peer_version;
    }

    fn set_wall_ms(&mut self, now_ms: i64, wall_ms: i64) {
        self.wall_ahead_ms = wall_ms - now_ms;
    }

    fn next_deadline_ms(&self) -> Option<i64> {
        self.deadlines.first().map(|(deadline_ms, _)| *deadline_ms)
    }

    /// Time has passed: sessions, join rounds and pending ids end.
    fn tick(&mut self, now_ms: i64) {
        while let Some((_, group_id)) =
            self.deadlines.first().filter(|(deadline_ms, _)| *deadline_ms <= now_ms).cloned()
        {
            self.turn(&group_id, now_ms, |group, turn| group.tick(turn));
        }
    }

    /// Drops offsets past `offsets.retention.minutes` and groups that hold nothing any more.
    fn expire(&mut self, now_ms: i64) {
        let group_ids: Vec<String> = self.groups.keys().cloned().collect();
        for group_id in &group_ids {
            if self.turn(group_id, now_ms, |group, turn| group.expire_offsets(turn)) == Some(true) {
                self.remove(group_id);
            }
        }
    }

    fn take_effects(&mut self) -> Vec<Effect> {
        std::mem::take(&mut self.effects)
    }

    fn written(&mut self, now_ms: i64, then: Then, result: Result<i64, ErrorCode>) {
        match then {
            Then::Nothing => {}
            Then::Journal { group_id, tombstones, sequel } => {
                self.journal_written(now_ms, &group_id, tombstones, sequel.map(|it| *it).unwrap_or_default(), result);
            }
            Then::Assign { group_id, generation_id, assignments } => {
                self.turn(&group_id, now_ms, |group, turn| group.assigned(generation_id, assignments, result, turn));
            }
            Then::Replace { group_id, waiter, reply } => {
                self.turn(&group_id, now_ms, |group, turn| group.replaced(waiter, *reply, result, turn));
            }
            Then::Mark(Marker { producer: (producer_id, _), is_commit, .. }, waiter) => {
                if result.is_ok() {
                    for group_id in self.transactions.remove(&producer_id).unwrap_or_default() {
                        self.turn(&group_id, now_ms, |group, _| group.end_transaction(producer_id, is_commit));
                    }
                }
                self.answer(waiter, Reply::Mark(result.map(drop)));
            }
            Then::Commit { group_id, producer_id, waiter, offsets, codes } => {
                let codes = match result {
                    Ok(_) => codes,
                    Err(error) => {
                        let failed = super::offsets::commit_error(error);
                        codes.into_iter().map(|code| if code.is_none() { failed } else { code }).collect()
                    }
                };
                self.turn(&group_id, now_ms, |group, _| group.committed(offsets, producer_id, result.ok()));
                if let Some(producer_id) = producer_id.filter(|_| result.is_ok()) {
                    self.transactions.entry(producer_id).or_default().insert(group_id);
                }
                self.answer(waiter, Reply::Commit(codes));
            }
            Then::Relabel { group_id, offsets } => {
                self.turn(&group_id, now_ms, |group, turn| group.relabelled(offsets, result.ok(), turn));
            }
            Then::Delete { group_id, waiter } => {
                let code = match result {
                    Ok(_) => {
                        self.remove(&group_id);
                        ErrorCode::NONE
                    }
                    Err(error) => {
                        self.turn(&group_id, now_ms, |group, turn| group.transition(GroupState::Empty, turn.wall_ms));
                        super::offsets::commit_error(error)
                    }
                };
                self.answer(waiter, Reply::Delete(code));
            }
            Then::DeleteOffsets { group_id, waiter, deleted, codes } => {
                let reply = match result {
                    Ok(_) => {
                        let is_over = self.turn(&group_id, now_ms, |group, turn| group.offsets_deleted(&deleted, turn));
                        if is_over == Some(true) {
                            self.remove(&group_id);
                        }
                        Ok(codes)
                    }
                    Err(error) => Err(super::offsets::commit_error(error)),
                };
                self.answer(waiter, Reply::DeleteOffsets(reply));
            }
        }
    }
}
