//! A share group (KIP-932): its members, their assignment, and the partitions whose state the share coordinator has for it. Pure.
//!
//! Several members may read one partition, so nothing is revoked, and a member takes its new assignment with its next heartbeat. The
//! records are those of Kafka 4.4, and are written through the group's [`Journal`].
//!
//! # Guarantee
//!
//! A member is assigned a partition only when the share coordinator has a state for it. The group never replaces a state that its members
//! may have used, except when an operator sets the offsets of the empty group.
//!
//! # Why it holds
//!
//! A partition is stored as *initializing* before the share coordinator is called, and as *initialized* afterwards. Only an initialized
//! partition is assigned, and none is initialized again. A call that has failed may still arrive, so every further attempt has a higher
//! group epoch, which the share coordinator takes as the state epoch and by which it rejects the earlier call. A group has one piece of
//! [`StateWork`] at a time, and takes no new member while that work is an operator's.
//!
//! # What is not guaranteed
//!
//! Kafka's request to delete a state has no epoch. One that has timed out and arrives after the partition was initialized again deletes
//! the new state. Fetches of that partition then fail until an operator sets or deletes its offsets.

mod assignor;
mod heartbeat;
pub(super) mod records;
mod states;

use std::collections::{BTreeMap, BTreeSet};

use kedge_protocol::{Uuid, share_records::ShareGroupMemberMetadataValue};

use self::records::Key;
pub use self::{
    heartbeat::ShareBeat,
    states::{Change, StateWork, StateWorker, TopicPartitions},
};
use super::{
    consumer::Partitions,
    core::Turn,
    group::{Group, GroupState},
    journal::{Journal, Journaled, Sequel},
};

/// The type and the protocol type of such a group, as ListGroups shows them.
pub const SHARE_TYPE: &str = "share";
/// Kafka's name of the only assignor.
pub const ASSIGNOR_NAME: &str = "simple";

/// The keys `group.share.*` that concern the members.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShareSettings {
    /// How long a member may stay silent.
    pub session_timeout_ms: i32,
    /// How often it is told to speak.
    pub heartbeat_interval_ms: i32,
    /// The shortest time between two assignments.
    pub assignment_interval_ms: i32,
    /// Members of one group.
    pub max_size: usize,
}

/// A member of a share group.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ShareMember {
    /// What it has said of itself.
    pub metadata: ShareGroupMemberMetadataValue,
    /// The epoch of its assignment.
    pub epoch: i32,
    previous_epoch: i32,
    /// What it was told to read.
    pub assigned: Partitions,
    /// What it is to read in the epoch of the group's assignment.
    target: Partitions,
    session_deadline_ms: i64,
}

/// See the module.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ShareGroup {
    group_id: String,
    /// Counts what calls for a new assignment.
    pub epoch: i32,
    /// The epoch for which the members' targets were made.
    pub assignment_epoch: i32,
    /// When this coordinator has last computed the targets.
    assigned_at_ms: Option<i64>,
    /// By ID.
    pub members: BTreeMap<String, ShareMember>,
    /// Every name that is subscribed. None if that has to be found out anew.
    subscribed: Option<BTreeSet<String>>,
    /// The subscribed topics that exist, with their names and numbers of partitions. None after a load.
    topics: Option<BTreeMap<Uuid, (String, i32)>>,
    /// The targets may lack a partition that is initialized.
    may_lack_targets: bool,
    /// The partitions for which the share coordinator may have a state.
    initializing: TopicPartitions,
    /// The partitions for which it has one.
    pub initialized: TopicPartitions,
    /// The topics whose states are to be deleted, without their partitions.
    deleting: TopicPartitions,
    /// Set while work is under way, to whether a request waits for it.
    working: Option<bool>,
    /// Failed work is not repeated before this time.
    retry_at_ms: i64,
    pub(super) journal: Journal,
}

impl ShareSettings {
    /// These settings with a group's configs. `number` looks one up.
    pub(super) fn with_configs(self, number: impl Fn(&str) -> Option<i32>) -> ShareSettings {
        ShareSettings {
            session_timeout_ms: number("share.session.timeout.ms").unwrap_or(self.session_timeout_ms),
            heartbeat_interval_ms: number("share.heartbeat.interval.ms").unwrap_or(self.heartbeat_interval_ms),
            assignment_interval_ms: number("share.assignment.interval.ms").unwrap_or(self.assignment_interval_ms),
            ..self
        }
    }
}

impl ShareGroup {
    /// A group without members. As in Kafka 4, its first assignment has epoch 2.
    pub(super) fn new(group_id: &str) -> ShareGroup {
        ShareGroup {
            group_id: group_id.to_owned(),
            epoch: 1,
            assignment_epoch: 1,
            may_lack_targets: true,
            ..Default::default()
        }
    }

    pub(super) fn state(&self) -> GroupState {
        if self.members.is_empty() { GroupState::Empty } else { GroupState::Stable }
    }

    pub(super) fn next_deadline_ms(&self) -> Option<i64> {
        self.members.values().map(|member| member.session_deadline_ms).min()
    }

    /// Gives each loaded member a new session.
    pub(super) fn loaded(&mut self, turn: &Turn<'_>) {
        let timeout_ms = turn.settings.for_group(&self.group_id).share.session_timeout_ms;
        self.members.values_mut().for_each(|member| member.session_deadline_ms = turn.now_ms + i64::from(timeout_ms));
    }

    /// Removes the members that are silent.
    pub(super) fn tick(&mut self, turn: &mut Turn<'_>) -> Sequel {
        let silent = self.members.iter().filter(|(_, member)| member.session_deadline_ms <= turn.now_ms);
        for member_id in Vec::from_iter(silent.map(|(member_id, _)| member_id.clone())) {
            turn.log(format!("Member {member_id} is fenced from group {}: its session timeout expired", self.group_id));
            self.remove(&member_id);
        }
        Sequel::default()
    }

    fn remove(&mut self, member_id: &str) {
        self.members.remove(member_id);
        Key::of_member(member_id).into_iter().rev().for_each(|key| self.store(key));
        self.subscribed = None;
        self.next_epoch();
        if self.members.is_empty() {
            (self.assignment_epoch, self.assigned_at_ms) = (self.epoch, None);
            self.store(Key::AssignmentEpoch);
        }
    }

    /// Notes the present value of a key, or its tombstone, for the log.
    fn store(&mut self, key: Key<'_>) {
        self.journal.unwritten.push(self.record(key));
    }

    fn next_epoch(&mut self) {
        self.epoch += 1;
        self.store(Key::Epoch);
    }
}

impl Group {
    /// Runs an event of the share group. Its sequel happens when the log has every record on which it rests.
    pub(super) fn share_event(
        &mut self,
        turn: &mut Turn<'_>,
        event: impl FnOnce(&mut ShareGroup, &mut Turn<'_>) -> Sequel,
    ) {
        let group = self.share.as_mut().expect("the caller has looked");
        let (records, mut sequel) = group.run(turn, event);
        if let Some(work) = sequel.work.take_if(|_| group.journal.is_behind()) {
            group.abandon(work, turn);
        }
        group.journal.write(&self.group_id, records, sequel, turn);
        let state = group.state();
        self.enter(state, turn.wall_ms);
    }

    /// The group is a share group from now on.
    pub(super) fn become_share(&mut self, group: ShareGroup) {
        *self = Group {
            state: group.state(),
            protocol_type: Some(SHARE_TYPE.to_owned()),
            share: Some(Box::new(group)),
            ..self.take_offsets()
        };
    }

    /// Creates the share group, if no other group has this ID.
    fn create_share(&mut self) {
        if self.is_vacant() {
            let mut group = ShareGroup::new(&self.group_id);
            // The offsets of an earlier group leave a classic group in Apache Kafka's memory, at which its load would fail.
            group.journal.unwritten = vec![super::records::group_tombstone(&self.group_id)];
            let all = group.all_records();
            group.journal.unwritten.extend(all);
            self.become_share(group);
        }
    }
}
