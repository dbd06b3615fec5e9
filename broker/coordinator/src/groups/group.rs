//! One group as data: its state, members and offsets. Pure.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use kedge_metadata_state::TopicId;
use kedge_protocol::{
    ErrorCode,
    consumer_protocol::{ConsumerProtocolSubscription, decode_prefixed},
};

use super::{
    calls::JoinRequest,
    consumer::ConsumerGroup,
    journal::{Journal, Journaled},
    records,
    share::{SHARE_TYPE, ShareGroup},
    streams::{STREAMS_TYPE, StreamsGroup},
};
use crate::machine::{KeyedRecord, WaiterId};

/// Protocol type of Kafka's own consumers; Connect and others have theirs.
pub const CONSUMER_PROTOCOL_TYPE: &str = "consumer";

/// Kafka's `GroupState`. A classic group goes through these:
///
/// ```text
///          join                 all rejoined, or time is up             leader's assignment stored
/// Empty ─────────▶ PreparingRebalance ─────────▶ CompletingRebalance ─────────▶ Stable
///   ▲                 │          ▲                        │                        │
///   └── nobody left ──┘          └── join, leave, expiry ─┴────────────────────────┘
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GroupState {
    /// No members; it may hold offsets.
    Empty,
    /// Waits for every member to rejoin.
    PreparingRebalance,
    /// A generation has begun; its leader's assignment is awaited or being stored.
    CompletingRebalance,
    /// Every member has, or can fetch, its assignment.
    Stable,
    /// Of a group whose coordinator assigns: the group's epoch has no targets yet.
    Assigning,
    /// Of such a group: not every member has its target yet.
    Reconciling,
    /// Of a streams group: topics that its topology needs are missing, or have the wrong number of partitions.
    NotReady,
    /// Being deleted.
    Dead,
}

impl GroupState {
    /// The name that DescribeGroups and ListGroups show.
    pub fn name(self) -> &'static str {
        match self {
            GroupState::Empty => "Empty",
            GroupState::PreparingRebalance => "PreparingRebalance",
            GroupState::CompletingRebalance => "CompletingRebalance",
            GroupState::Stable => "Stable",
            GroupState::Assigning => "Assigning",
            GroupState::Reconciling => "Reconciling",
            GroupState::NotReady => "NotReady",
            GroupState::Dead => "Dead",
        }
    }
}

/// A committed offset (`OffsetCommitValue`).
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CommittedOffset {
    /// The topic that it belongs to, if that had a permanent ID. See [`super::topic_ids`].
    pub topic_id: Option<TopicId>,
    /// The offset to resume from.
    pub committed_offset: i64,
    /// Leader epoch of the record before it; −1 if unknown.
    pub committed_leader_epoch: i32,
    /// The client's own words.
    pub metadata: String,
    /// When it was committed.
    pub commit_timestamp_ms: i64,
    /// When it expires, if the client said so (OffsetCommit v2–4).
    pub expire_timestamp_ms: Option<i64>,
    /// Offset of its record in `__consumer_offsets`; the later one counts.
    pub record_offset: i64,
}

/// A member of a group.
#[derive(Clone, Debug, PartialEq)]
pub struct Member {
    /// `<client id>-<uuid>`, or `<instance id>-<uuid>`.
    pub member_id: String,
    /// Of a static member (KIP-345), which keeps its place and its assignment when it starts again.
    pub group_instance_id: Option<String>,
    /// The client id it joined with.
    pub client_id: String,
    /// Its address, with a leading `/` as Kafka shows it.
    pub client_host: String,
    /// How long it may stay silent.
    pub session_timeout_ms: i32,
    /// How long it may take to rejoin.
    pub rebalance_timeout_ms: i32,
    /// Protocols it supports with their metadata, the preferred one first.
    pub protocols: Vec<(String, Bytes)>,
    /// What the leader gave it in the present generation.
    pub assignment: Bytes,
    /// Its place in the order of joining.
    pub(super) joined_at: u64,
    /// Not yet been through the end of a join round.
    pub(super) is_new: bool,
    /// It sent SyncGroup in this generation.
    pub(super) has_synced: bool,
    pub(super) awaiting_join: Option<WaiterId>,
    pub(super) awaiting_sync: Option<WaiterId>,
    /// When its session expires. None while one of its requests is parked.
    pub(super) session_deadline_ms: Option<i64>,
}

impl Member {
    /// Without an assignment and a deadline.
    pub(super) fn new(member_id: &str, request: JoinRequest) -> Member {
        Member {
            member_id: member_id.to_owned(),
            group_instance_id: request.group_instance_id,
            client_id: request.client_id,
            client_host: request.client_host,
            session_timeout_ms: request.session_timeout_ms,
            rebalance_timeout_ms: request.rebalance_timeout_ms,
            protocols: request.protocols,
            assignment: Bytes::new(),
            joined_at: 0,
            is_new: false,
            has_synced: false,
            awaiting_join: None,
            awaiting_sync: None,
            session_deadline_ms: None,
        }
    }

    /// Its metadata for a protocol; empty if it does not support it.
    pub fn metadata(&self, protocol_name: &str) -> Bytes {
        let found = self.protocols.iter().find(|(name, _)| name == protocol_name);
        found.map(|(_, metadata)| metadata.clone()).unwrap_or_default()
    }

    pub(super) fn renew_session(&mut self, now_ms: i64) {
        self.session_deadline_ms = Some(now_ms + i64::from(self.session_timeout_ms));
    }

    /// Renews the session. A member with a parked request has no deadline, and a new member keeps its longer one.
    pub(super) fn heard_of(&mut self, now_ms: i64) {
        if self.awaiting_join.is_none() && self.awaiting_sync.is_none() {
            self.renew_session(now_ms);
        }
    }
}

/// The end of a join round.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum JoinRound {
    /// The first round of an empty group waits for more members (`group.initial.rebalance.delay.ms`).
    Initial { deadline_ms: i64, remaining_ms: i64 },
    /// Ends when everybody has rejoined, at the latest then.
    Rejoin { deadline_ms: i64 },
}

/// A topic's partition within a group.
pub type TopicPartition = (String, i32);

/// Commits for a partition on their way into the log, which they reach in order.
#[derive(Clone, Copy, Debug, Default, PartialEq)]
pub(super) struct PendingCommits {
    pub(super) count: u32,
    /// How many of the first ones are for a topic that has been deleted since.
    pub(super) void_count: u32,
}

/// A group's offsets and its members: classic ones, unless it has a [`ConsumerGroup`], a [`ShareGroup`] or a [`StreamsGroup`].
#[derive(Clone, Debug, PartialEq)]
pub struct Group {
    /// Its id.
    pub group_id: String,
    /// Its state.
    pub state: GroupState,
    /// When it came into that state, by the time of day; −1 if unknown.
    pub state_timestamp_ms: i64,
    /// `consumer` or another; none for a group that only holds offsets.
    pub protocol_type: Option<String>,
    /// The protocol all members agreed on.
    pub protocol_name: Option<String>,
    /// Counts join rounds.
    pub generation_id: i32,
    /// The member that assigns.
    pub leader: Option<String>,
    /// Members by id.
    pub members: BTreeMap<String, Member>,
    /// Of the consumer protocol: the members, in place of all that is about classic ones here.
    pub consumer: Option<Box<ConsumerGroup>>,
    /// Of a share group, which has no offsets here: everything.
    pub share: Option<Box<ShareGroup>>,
    /// Of a streams group: the members and the topology.
    pub streams: Option<Box<StreamsGroup>>,
    /// Committed offsets.
    pub offsets: BTreeMap<TopicPartition, CommittedOffset>,
    /// Topics all members together subscribe; none if not known.
    pub subscribed_topics: Option<BTreeSet<String>>,
    /// The member IDs that were sent with MEMBER_ID_REQUIRED and are not used yet, each with its expiry.
    pub(super) pending_members: BTreeMap<String, i64>,
    pub(super) joins_count: u64,
    pub(super) new_member_added: bool,
    pub(super) join_round: Option<JoinRound>,
    pub(super) sync_deadline_ms: Option<i64>,
    /// The leader's assignment is on its way into the log.
    pub(super) is_storing_assignment: bool,
    pub(super) pending_commits: BTreeMap<TopicPartition, PendingCommits>,
    /// Offsets of open transactions, by producer id.
    pub(super) transactional_offsets: BTreeMap<i64, BTreeMap<TopicPartition, CommittedOffset>>,
}

impl Group {
    /// A group without members and offsets.
    pub fn new(group_id: &str) -> Group {
        Group {
            group_id: group_id.to_owned(),
            state: GroupState::Empty,
            state_timestamp_ms: -1,
            protocol_type: None,
            protocol_name: None,
            generation_id: 0,
            leader: None,
            members: BTreeMap::new(),
            consumer: None,
            share: None,
            streams: None,
            offsets: BTreeMap::new(),
            subscribed_topics: None,
            pending_members: BTreeMap::new(),
            joins_count: 0,
            new_member_added: false,
            join_round: None,
            sync_deadline_ms: None,
            is_storing_assignment: false,
            pending_commits: BTreeMap::new(),
            transactional_offsets: BTreeMap::new(),
        }
    }

    /// A group with nothing but the offsets of this one, which loses them.
    pub(super) fn take_offsets(&mut self) -> Group {
        Group {
            offsets: std::mem::take(&mut self.offsets),
            pending_commits: std::mem::take(&mut self.pending_commits),
            transactional_offsets: std::mem::take(&mut self.transactional_offsets),
            ..Group::new(&self.group_id)
        }
    }

    /// The group is a classic one without members from now on. Its offsets expire as before, also if nobody joins after all.
    pub(super) fn become_classic(&mut self) {
        let protocol_type = Some(CONSUMER_PROTOCOL_TYPE.to_owned());
        *self = Group { protocol_type, state_timestamp_ms: self.state_timestamp_ms, ..self.take_offsets() };
    }

    /// The tombstones for all its records except the offsets.
    pub(super) fn tombstones(&self) -> Vec<KeyedRecord> {
        match (&self.consumer, &self.share, &self.streams) {
            (Some(group), ..) => group.tombstones(),
            (_, Some(group), _) => group.tombstones(),
            (.., Some(group)) => group.tombstones(),
            _ => Vec::from_iter((self.generation_id > 0).then(|| records::group_tombstone(&self.group_id))),
        }
    }

    /// Its writes in flight, unless it is a classic group.
    pub(super) fn journal(&mut self) -> Option<&mut Journal> {
        let of_share = self.share.as_mut().map(|group| &mut group.journal);
        let of_streams = self.streams.as_mut().map(|group| &mut group.journal);
        self.consumer.as_mut().map(|group| &mut group.journal).or(of_share).or(of_streams)
    }

    /// Its type, as ListGroups shows it.
    pub(super) fn group_type(&self) -> &'static str {
        match (&self.consumer, &self.share, &self.streams) {
            (Some(_), ..) => CONSUMER_PROTOCOL_TYPE,
            (_, Some(_), _) => SHARE_TYPE,
            (.., Some(_)) => STREAMS_TYPE,
            _ => "classic",
        }
    }

    pub(super) fn is_classic(&self) -> bool {
        self.consumer.is_none() && self.share.is_none() && self.streams.is_none()
    }

    /// Whether its members are known to use it for reading topics. Those of Connect and others do not.
    pub(super) fn has_readers(&self) -> bool {
        self.streams.is_some() || self.protocol_type.as_deref() == Some(CONSUMER_PROTOCOL_TYPE)
    }

    /// Whether a member may be subscribed to a topic. Subscriptions that are not known may name any.
    pub(super) fn may_read(&self, topic: &str) -> bool {
        let subscribed = self.consumer.as_ref().map_or(&self.subscribed_topics, |group| &group.subscribed);
        match &self.streams {
            Some(group) => group.may_read(topic),
            None => subscribed.as_ref().is_none_or(|topics| topics.contains(topic)),
        }
    }

    /// Nothing would be lost by forgetting it, and nothing of it is in the log.
    pub(super) fn is_vacant(&self) -> bool {
        self.state == GroupState::Empty
            && self.generation_id == 0
            && self.is_classic()
            && self.pending_members.is_empty()
            && !self.has_offsets()
    }

    /// Whether there are committed offsets, or may soon be.
    pub(super) fn has_offsets(&self) -> bool {
        !self.offsets.is_empty() || !self.pending_commits.is_empty() || !self.transactional_offsets.is_empty()
    }

    /// Whether a commit for a partition, plain or transactional, has no outcome yet.
    pub fn has_pending_commit(&self, partition: &TopicPartition) -> bool {
        self.pending_commits.contains_key(partition)
            || self.transactional_offsets.values().any(|offsets| offsets.contains_key(partition))
    }

    pub(super) fn transition(&mut self, state: GroupState, wall_ms: i64) {
        self.state = state;
        self.state_timestamp_ms = wall_ms;
    }

    /// The same, unless it is in that state already.
    pub(super) fn enter(&mut self, state: GroupState, wall_ms: i64) {
        if state != self.state {
            self.transition(state, wall_ms);
        }
    }

    /// The earliest moment at which something is due.
    pub(super) fn next_deadline_ms(&self) -> Option<i64> {
        if let Some(group) = &self.consumer {
            return group.next_deadline_ms();
        }
        if let Some(group) = &self.share {
            return group.next_deadline_ms();
        }
        if let Some(group) = &self.streams {
            return group.next_deadline_ms();
        }
        let join = self.join_round.map(|round| match round {
            JoinRound::Initial { deadline_ms, .. } | JoinRound::Rejoin { deadline_ms } => deadline_ms,
        });
        let sessions = self.members.values().filter_map(|member| member.session_deadline_ms);
        sessions.chain(self.pending_members.values().copied()).chain(join).chain(self.sync_deadline_ms).min()
    }

    /// Checks the member of a request. It fails with UNKNOWN_MEMBER_ID, or with FENCED_INSTANCE_ID if the instance has
    /// another member ID.
    pub(super) fn check_member(&self, member_id: &str, group_instance_id: Option<&str>) -> Result<(), ErrorCode> {
        let instance_of = |member: &Member| member.group_instance_id.as_deref() == group_instance_id;
        if self.members.get(member_id).is_some_and(|member| group_instance_id.is_none() || instance_of(member)) {
            return Ok(());
        }
        match group_instance_id.and_then(|instance| self.static_member(instance)) {
            Some(_) => Err(ErrorCode::FENCED_INSTANCE_ID),
            None => Err(ErrorCode::UNKNOWN_MEMBER_ID),
        }
    }

    pub(super) fn static_member(&self, group_instance_id: &str) -> Option<&Member> {
        self.members.values().find(|member| member.group_instance_id.as_deref() == Some(group_instance_id))
    }

    /// The longest time a member may take to rejoin.
    pub(super) fn rebalance_timeout_ms(&self) -> i64 {
        self.members.values().map(|member| i64::from(member.rebalance_timeout_ms)).max().unwrap_or(0).max(0)
    }

    /// Protocols that every member supports, in the order of their names.
    fn common_protocols(&self) -> BTreeSet<&str> {
        let mut members = self.members.values().map(|member| member.protocols.iter().map(|(name, _)| name.as_str()));
        let first: BTreeSet<&str> = members.next().into_iter().flatten().collect();
        members.fold(first, |common, names| {
            let supported: BTreeSet<&str> = names.collect();
            &common & &supported
        })
    }

    /// Whether a member with these protocols could join.
    pub(super) fn supports(&self, protocol_type: &str, protocols: &[(String, Bytes)]) -> bool {
        if self.members.is_empty() {
            return !protocol_type.is_empty() && !protocols.is_empty();
        }
        let common = self.common_protocols();
        self.protocol_type.as_deref() == Some(protocol_type)
            && protocols.iter().any(|(name, _)| common.contains(name.as_str()))
    }

    /// Each member votes for the first of its protocols that all support; most votes win, then the first name.
    pub(super) fn elect_protocol(&self) -> Option<String> {
        let common = self.common_protocols();
        let mut votes: BTreeMap<&str, usize> = BTreeMap::new();
        for member in self.members.values() {
            let choice = member.protocols.iter().map(|(name, _)| name.as_str()).find(|name| common.contains(name));
            *votes.entry(choice?).or_default() += 1;
        }
        let most = votes.values().max().copied()?;
        votes.into_iter().find(|(_, count)| *count == most).map(|(name, _)| name.to_owned())
    }

    /// The topics of all subscriptions; none for another protocol type or a subscription that does not parse.
    pub(super) fn compute_subscribed_topics(&self) -> Option<BTreeSet<String>> {
        if self.protocol_type.as_deref() != Some(CONSUMER_PROTOCOL_TYPE) {
            return None;
        }
        let protocol_name = self.protocol_name.as_deref().unwrap_or_default();
        let mut topics = BTreeSet::new();
        for member in self.members.values() {
            let (subscription, _) =
                decode_prefixed::<ConsumerProtocolSubscription>(member.metadata(protocol_name)).ok()?;
            topics.extend(subscription.topics);
        }
        Some(topics)
    }
}
