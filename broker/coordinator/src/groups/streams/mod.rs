//! A streams group (KIP-1071): the threads of a Kafka Streams application, their topology and their tasks. Pure.
//!
//! Epochs work as in the [consumer protocol](super::consumer), with tasks in place of partitions. The first member brings the topology,
//! and the coordinator derives the internal topics and the tasks from it (`topology.rs`). No task is assigned until all those topics exist.
//! The records are those of Kafka 4.4, and are written through the group's [`Journal`].
//!
//! # Guarantee
//!
//! No task is active on two members at once, and no process has a task on two of its threads, which would share one state directory.
//!
//! # Why it holds
//!
//! A member is given a task only while no other member holds it in one of these ways (`StreamsGroup::is_free`). A member that was told to
//! revoke a task holds it until its heartbeat shows that it has, or until it is removed from the group. A response waits for the records
//! on which it rests, so a later coordinator knows of every task that a member may be running.
//!
//! # What is not guaranteed
//!
//! A member that has lost its session can go on running its tasks, and only its commits are rejected. As in Kafka, a member that
//! reports its tasks without one that it was given is taken at its word, even if it is about to start that task. There are no
//! warm-up tasks: a task moves before its new member has restored its state.

mod assignor;
mod describe;
mod heartbeat;
pub(super) mod records;
mod request;
mod tasks;
mod topology;

use std::{collections::BTreeMap, sync::Arc};

use kedge_protocol::{
    ErrorCode,
    streams_records::{StreamsGroupMemberMetadataValue, StreamsGroupMetadataValue},
};

pub use self::{heartbeat::StreamsReply, request::StreamsBeat, topology::MISSING_INTERNAL_TOPICS};
use self::{
    records::Key,
    tasks::{Holding, Progress, Role, Task, Tasks},
    topology::{Layout, Topology},
};
use super::{
    core::Turn,
    group::{Group, GroupState, TopicPartition},
    journal::{Journal, Journaled, Sequel},
};

/// The type and the protocol type of such a group, as ListGroups shows them.
pub const STREAMS_TYPE: &str = "streams";

/// The keys `group.streams.*` that concern a running group.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct StreamsSettings {
    /// How long a member may stay silent.
    pub session_timeout_ms: i32,
    /// How often it is told to send a heartbeat.
    pub heartbeat_interval_ms: i32,
    /// The shortest time between two assignments.
    pub assignment_interval_ms: i32,
    /// How long an empty group waits for more members before its first assignment.
    pub initial_rebalance_delay_ms: i32,
    /// How often a member is told to report the offsets of its tasks.
    pub task_offset_interval_ms: i32,
    /// The lag up to which a member counts a task as caught up.
    pub acceptable_recovery_lag: i64,
    /// The standby tasks for each task with state.
    pub num_standby_replicas: usize,
    /// The client tags that every member is expected to have, separated by commas.
    pub rack_aware_tags: Arc<str>,
    /// The maximum number of members in one group.
    pub max_size: usize,
}

impl StreamsSettings {
    /// These settings with a group's configs, which the controller has validated.
    pub(super) fn with_configs<'a>(&self, text: impl Fn(&str) -> Option<&'a str>) -> StreamsSettings {
        fn or<T: std::str::FromStr>(text: Option<&str>, default: T) -> T {
            text.and_then(|text| text.parse().ok()).unwrap_or(default)
        }
        StreamsSettings {
            session_timeout_ms: or(text("streams.session.timeout.ms"), self.session_timeout_ms),
            heartbeat_interval_ms: or(text("streams.heartbeat.interval.ms"), self.heartbeat_interval_ms),
            assignment_interval_ms: or(text("streams.assignment.interval.ms"), self.assignment_interval_ms),
            initial_rebalance_delay_ms: or(text("streams.initial.rebalance.delay.ms"), self.initial_rebalance_delay_ms),
            task_offset_interval_ms: or(text("streams.task.offset.interval.ms"), self.task_offset_interval_ms),
            acceptable_recovery_lag: or(text("streams.acceptable.recovery.lag"), self.acceptable_recovery_lag),
            num_standby_replicas: or(text("streams.num.standby.replicas"), self.num_standby_replicas),
            rack_aware_tags: text("streams.rack.aware.assignment.tags").map_or(self.rack_aware_tags.clone(), Arc::from),
            max_size: self.max_size,
        }
    }

    fn required_tags(&self) -> impl Iterator<Item = &str> {
        self.rack_aware_tags.split(',').map(str::trim).filter(|tag| !tag.is_empty())
    }
}

/// One stream thread.
#[derive(Clone, Debug, PartialEq)]
struct StreamsMember {
    metadata: StreamsGroupMemberMetadataValue,
    holding: Holding,
    /// What it is to hold in the epoch of the group's assignment.
    target: Tasks,
    /// How far the state on its disk has come, as it last reported. Not stored.
    task_offsets: BTreeMap<Task, i64>,
    /// Where the changelogs of those tasks end. Not stored.
    task_end_offsets: BTreeMap<Task, i64>,
    /// Its endpoint epoch is one that another coordinator gave it, and says nothing here.
    is_loaded: bool,
    session_deadline_ms: i64,
    /// By when it has to give tasks up.
    rebalance_deadline_ms: Option<i64>,
}

impl Default for StreamsMember {
    fn default() -> StreamsMember {
        StreamsMember {
            metadata: StreamsGroupMemberMetadataValue {
                instance_id: None,
                rack_id: None,
                topology_epoch: -1,
                ..Default::default()
            },
            holding: Holding::default(),
            target: Tasks::new(),
            task_offsets: BTreeMap::new(),
            task_end_offsets: BTreeMap::new(),
            is_loaded: false,
            session_deadline_ms: 0,
            rebalance_deadline_ms: None,
        }
    }
}

impl StreamsMember {
    fn deadline_ms(&self) -> i64 {
        self.session_deadline_ms.min(self.rebalance_deadline_ms.unwrap_or(i64::MAX))
    }

    fn heard_of(&mut self, now_ms: i64, settings: &StreamsSettings) {
        self.session_deadline_ms = now_ms + i64::from(settings.session_timeout_ms);
        if self.holding.progress == Progress::Unrevoked {
            self.rebalance_deadline_ms.get_or_insert(now_ms + i64::from(self.metadata.rebalance_timeout_ms));
        }
    }
}

/// See the module. The offsets are in the [`Group`] that has this.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct StreamsGroup {
    group_id: String,
    /// The group's epoch, and what that was begun for.
    metadata: StreamsGroupMetadataValue,
    /// The epoch for which the members' targets were made.
    assignment_epoch: i32,
    /// When this coordinator has last computed the targets.
    assigned_at_ms: Option<i64>,
    /// The end of the initial rebalance delay, while that lasts.
    delayed_until_ms: Option<i64>,
    /// None only if the log lacks it.
    topology: Option<Arc<Topology>>,
    /// What follows from the topology and the cluster's topics. None after a load.
    layout: Option<Arc<Layout>>,
    members: BTreeMap<String, StreamsMember>,
    /// The members that hold each task, and as what.
    holders: BTreeMap<Task, Vec<(Role, String)>>,
    /// Counts the changes of which endpoint serves which partitions. Not stored.
    endpoint_epoch: i32,
    /// The member that has asked all others to stop. Not stored.
    shutdown_requested_by: Option<String>,
    pub(super) journal: Journal,
}

impl StreamsGroup {
    /// A group without members. As in Kafka 4, its first assignment has epoch 2.
    pub(super) fn new(group_id: &str) -> StreamsGroup {
        let metadata = StreamsGroupMetadataValue { epoch: 1, ..Default::default() };
        StreamsGroup { group_id: group_id.to_owned(), metadata, assignment_epoch: 1, ..Default::default() }
    }

    pub(super) fn state(&self) -> GroupState {
        let is_validated = |topology: &Arc<Topology>| topology.value.epoch == self.metadata.validated_topology_epoch;
        if self.members.is_empty() {
            GroupState::Empty
        } else if !self.topology.as_ref().is_some_and(is_validated) {
            GroupState::NotReady
        } else if self.metadata.epoch > self.assignment_epoch {
            GroupState::Assigning
        } else if self.members.values().all(|member| member.holding.is_at(self.assignment_epoch)) {
            GroupState::Stable
        } else {
            GroupState::Reconciling
        }
    }

    pub(super) fn next_deadline_ms(&self) -> Option<i64> {
        self.members.values().map(StreamsMember::deadline_ms).chain(self.delayed_until_ms).min()
    }

    /// Whether the application reads a topic. A group without its topology may read any.
    pub(super) fn may_read(&self, topic: &str) -> bool {
        self.topology.as_ref().is_none_or(|topology| topology.readers.contains_key(topic))
    }

    /// Whether a request comes from a member in its present epoch.
    pub fn check_epoch(&self, member_id: &str, epoch: i32) -> Result<(), ErrorCode> {
        let member = self.members.get(member_id).ok_or(ErrorCode::UNKNOWN_MEMBER_ID)?;
        if member.holding.epoch == epoch { Ok(()) } else { Err(ErrorCode::STALE_MEMBER_EPOCH) }
    }

    /// Whether a member may commit for these partitions.
    ///
    /// A commit can race with the heartbeat that raises the member's epoch. An earlier epoch is accepted for the tasks that have been
    /// active on the member ever since, because no other member can have committed for those in between.
    pub(super) fn check_commit<'a>(
        &self,
        member_id: &str,
        epoch: i32,
        mut partitions: impl Iterator<Item = &'a TopicPartition>,
    ) -> Result<(), ErrorCode> {
        let has_held_all = self.members.get(member_id).is_some_and(|StreamsMember { holding, .. }| {
            let since = |(topic, number): &TopicPartition| {
                holding.active_since.get(&(self.topology.as_ref()?.readers.get(topic)?.clone(), *number))
            };
            epoch < holding.epoch && partitions.all(|partition| since(partition).is_some_and(|since| *since <= epoch))
        });
        if has_held_all { Ok(()) } else { self.check_epoch(member_id, epoch) }
    }

    /// Notes who holds what, and gives each loaded member a new session.
    pub(super) fn loaded(&mut self, turn: &Turn<'_>) {
        for member_id in Vec::from_iter(self.members.keys().cloned()) {
            let holding = std::mem::take(&mut self.member(&member_id).holding);
            self.hold(&member_id, holding);
            let settings = &turn.settings.for_group(&self.group_id).streams;
            let member = self.member(&member_id);
            member.is_loaded = true;
            member.heard_of(turn.now_ms, settings);
        }
    }

    /// Removes the members that are silent or keep what they were told to give up, and ends the initial rebalance delay.
    pub(super) fn tick(&mut self, turn: &mut Turn<'_>) -> Sequel {
        let due = self.members.iter().filter(|(_, member)| member.deadline_ms() <= turn.now_ms);
        let due = Vec::from_iter(due.map(|(id, member)| (id.clone(), member.session_deadline_ms <= turn.now_ms)));
        for (member_id, is_silent) in due {
            let timeout = if is_silent { "session" } else { "rebalance" };
            turn.log(format!(
                "Member {member_id} is fenced from group {}: its {timeout} timeout expired",
                self.group_id
            ));
            self.remove(&member_id);
        }
        if self.delayed_until_ms.take_if(|until_ms| *until_ms <= turn.now_ms).is_some() {
            self.assign(turn.now_ms, &turn.settings.for_group(&self.group_id).streams);
        }
        Sequel::default()
    }

    fn member(&mut self, member_id: &str) -> &mut StreamsMember {
        self.members.get_mut(member_id).expect("the event has found or added the member")
    }

    /// Takes a member out, with its records. The epoch stays.
    fn take(&mut self, member_id: &str) -> StreamsMember {
        let holding = self.hold(member_id, Holding::default());
        let member = self.members.remove(member_id).expect("it has just been changed");
        Key::of_member(member_id).into_iter().rev().for_each(|key| self.store(key));
        StreamsMember { holding, ..member }
    }

    fn remove(&mut self, member_id: &str) {
        if self.take(member_id).metadata.user_endpoint.is_some() {
            self.endpoint_epoch = self.endpoint_epoch.wrapping_add(1);
        }
        self.next_epoch();
        if self.members.is_empty() {
            (self.assignment_epoch, self.assigned_at_ms) = (self.metadata.epoch, None);
            (self.delayed_until_ms, self.shutdown_requested_by) = (None, None);
            self.store(Key::AssignmentEpoch);
        }
    }

    /// Notes the present value of a key, or its tombstone, for the log.
    fn store(&mut self, key: Key<'_>) {
        self.journal.unwritten.push(self.record(key));
    }

    fn next_epoch(&mut self) {
        self.metadata.epoch += 1;
        self.store(Key::Epoch);
    }

    /// Computes the targets of the group's epoch.
    fn assign(&mut self, now_ms: i64, settings: &StreamsSettings) {
        let layout = self.layout.as_ref().expect("a heartbeat has begun the delay or the assignment");
        let targets = assignor::assign(&layout.tasks(), &Vec::from_iter(self.members.values()), settings);
        for (member_id, target) in Vec::from_iter(self.members.keys().cloned()).iter().zip(targets) {
            if self.members[member_id].target != target {
                self.member(member_id).target = target;
                self.store(Key::Target(member_id));
            }
        }
        (self.assignment_epoch, self.assigned_at_ms) = (self.metadata.epoch, Some(now_ms));
        self.store(Key::AssignmentEpoch);
    }
}

impl Group {
    /// Runs an event of the streams group. Its sequel happens when the log has every record on which it rests.
    pub(super) fn streams_event(
        &mut self,
        turn: &mut Turn<'_>,
        event: impl FnOnce(&mut StreamsGroup, &mut Turn<'_>) -> Sequel,
    ) {
        let group = self.streams.as_deref_mut().expect("the caller has looked");
        let (records, sequel) = group.run(turn, event);
        group.journal.write(&self.group_id, records, sequel, turn);
        let state = group.state();
        self.enter(state, turn.wall_ms);
    }

    /// The group is a streams group from now on.
    pub(super) fn become_streams(&mut self, group: StreamsGroup) {
        *self = Group {
            state: group.state(),
            protocol_type: Some(STREAMS_TYPE.to_owned()),
            streams: Some(Box::new(group)),
            ..self.take_offsets()
        };
    }
}
