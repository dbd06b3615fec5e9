//! A group of the consumer protocol (KIP-848). The coordinator computes the assignment, and each member's heartbeats
//! move it to its target. Pure.
//!
//! ```text
//! subscriptions or topics change ─▶ group epoch + 1 ─▶ next heartbeat: new targets ─▶ each member gives up what it loses,
//!                                                                                     takes the epoch, gets what is free
//! ```
//!
//! No partition is assigned to two members at once. A member is given a partition only when no other holds it, and one
//! that was told to revoke a partition holds it until its heartbeat shows that it has, or until it is removed from the
//! group (`ConsumerGroup::reconcile`).
//!
//! Memory is ahead of the log: an event changes the group at once, and its response waits for the records. Writes keep
//! their order, so the record in which one member releases a partition precedes the one that gives it to another.
//! `journal.rs` says what follows a failed write. The [parent module](super) has the rest of the argument.

mod assignors;
mod classic;
mod events;
mod heartbeat;
pub(super) mod records;
mod subscriptions;

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::image::ConfigMap;
use kedge_protocol::{ErrorCode, Uuid, group_records::ConsumerGroupMemberMetadataValue};
use twox_hash::XxHash3_128;

use self::records::Key;
pub use self::{
    assignors::Assignor,
    heartbeat::{Beat, BeatReply, Refusal},
    subscriptions::{MatchedPatterns, Matches},
};
pub(super) use self::{classic::sorted, heartbeat::SUBSCRIPTION_BYTES_MAX, subscriptions::pattern_in};
use super::{group::GroupState, journal::Journal, share::ShareSettings, streams::StreamsSettings};

/// Topic ids with the numbers of partitions.
pub type Partitions = BTreeSet<(Uuid, i32)>;

/// As requests and records list them.
pub fn by_topic(partitions: &Partitions) -> BTreeMap<Uuid, Vec<i32>> {
    let mut topics: BTreeMap<Uuid, Vec<i32>> = BTreeMap::new();
    partitions.iter().for_each(|(topic_id, number)| topics.entry(*topic_id).or_default().push(*number));
    topics
}

/// The keys `group.consumer.*`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ConsumerSettings {
    /// How long a member may stay silent.
    pub session_timeout_ms: i32,
    /// How often it is told to speak.
    pub heartbeat_interval_ms: i32,
    /// The shortest time between two assignments. Without it, n members that join together would cost n assignments of the whole group.
    pub assignment_interval_ms: i32,
    /// As in Kafka 4, a new group begins in epoch 1, the assignment interval applies, and a commit may have an earlier epoch.
    pub follows_kafka_4: bool,
    /// Members of one group.
    pub max_size: usize,
    /// A classic group with members becomes one of these when such a member joins.
    pub may_upgrade: bool,
    /// It becomes classic again when the last such member has gone.
    pub may_downgrade: bool,
    /// What applies instead if the group is a share group.
    pub share: ShareSettings,
    /// What applies instead if it is a streams group.
    pub streams: StreamsSettings,
}

impl ConsumerSettings {
    /// These settings with a group's configs, which the controller has validated.
    pub(super) fn with_configs(&self, configs: &ConfigMap) -> ConsumerSettings {
        let number = |name: &str| configs.get(name)?.trim().parse().ok();
        ConsumerSettings {
            session_timeout_ms: number("consumer.session.timeout.ms").unwrap_or(self.session_timeout_ms),
            heartbeat_interval_ms: number("consumer.heartbeat.interval.ms").unwrap_or(self.heartbeat_interval_ms),
            assignment_interval_ms: number("consumer.assignment.interval.ms").unwrap_or(self.assignment_interval_ms),
            share: self.share.with_configs(number),
            streams: self.streams.with_configs(|name| Some(configs.get(name)?.trim())),
            ..*self
        }
    }
}

/// How far a member has come towards its target, with the numbers that records have.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
enum Progress {
    /// It has all that its epoch gives it.
    #[default]
    Stable = 0,
    /// It has yet to give partitions up.
    Unrevoked = 1,
    /// It waits for partitions that others hold.
    Unreleased = 2,
}

/// What a member holds (Kafka's current assignment).
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Holding {
    /// The member's epoch.
    pub epoch: i32,
    /// What it may read.
    pub assigned: Partitions,
    previous_epoch: i32,
    progress: Progress,
    /// What it was told to give up: nobody else's until it has.
    pub revoking: Partitions,
    /// The epoch in which it was given each partition of `assigned` and `revoking` (KIP-1251).
    assignment_epochs: BTreeMap<(Uuid, i32), i32>,
}

impl Holding {
    /// A member in `epoch` that was given all its partitions in that epoch. A static member that has stopped counts as being in 0.
    fn all_since(epoch: i32, assigned: Partitions) -> Holding {
        let assignment_epochs = assigned.iter().map(|partition| (*partition, epoch.max(0))).collect();
        Holding { epoch, assigned, assignment_epochs, ..Default::default() }
    }
}

/// A member, of either protocol.
#[derive(Clone, Debug, PartialEq)]
pub struct ConsumerMember {
    /// What it has said of itself.
    pub metadata: ConsumerGroupMemberMetadataValue,
    /// A hash of the subscribed names in `metadata`. Comparing the names themselves would cost members × topics for each join.
    names_hash: u128,
    /// What it holds.
    pub holding: Holding,
    /// What it is to hold in the epoch of the assignment.
    pub target: Partitions,
    session_deadline_ms: i64,
    /// By when it has to give partitions up, or, if classic, to join or sync.
    rebalance_deadline_ms: Option<i64>,
}

impl Default for ConsumerMember {
    fn default() -> ConsumerMember {
        let metadata = ConsumerGroupMemberMetadataValue {
            instance_id: None,
            rack_id: None,
            subscribed_topic_regex: None,
            server_assignor: None,
            classic_member_metadata: None,
            ..Default::default()
        };
        ConsumerMember::new(metadata, Partitions::new())
    }
}

fn hash_of(names: &[String]) -> u128 {
    let mut bytes = Vec::new();
    for name in names {
        bytes.extend_from_slice(&name.len().to_le_bytes());
        bytes.extend_from_slice(name.as_bytes());
    }
    XxHash3_128::oneshot(&bytes)
}

impl ConsumerMember {
    fn new(metadata: ConsumerGroupMemberMetadataValue, target: Partitions) -> ConsumerMember {
        let (names_hash, holding) = (hash_of(&metadata.subscribed_topic_names), Holding::default());
        ConsumerMember { metadata, names_hash, holding, target, session_deadline_ms: 0, rebalance_deadline_ms: None }
    }

    fn set_metadata(&mut self, metadata: ConsumerGroupMemberMetadataValue) {
        self.names_hash = hash_of(&metadata.subscribed_topic_names);
        self.metadata = metadata;
    }

    /// Whether it speaks the classic protocol.
    pub fn is_classic(&self) -> bool {
        self.metadata.classic_member_metadata.is_some()
    }

    fn is_at(&self, epoch: i32) -> bool {
        self.holding.progress == Progress::Stable && self.holding.epoch == epoch
    }

    fn deadline_ms(&self) -> i64 {
        self.session_deadline_ms.min(self.rebalance_deadline_ms.unwrap_or(i64::MAX))
    }

    fn heard_of(&mut self, now_ms: i64, settings: &ConsumerSettings) {
        let own = self.metadata.classic_member_metadata.as_ref().map(|classic| classic.session_timeout_ms);
        self.session_deadline_ms = now_ms + i64::from(own.unwrap_or(settings.session_timeout_ms));
    }

    fn must_act(&mut self, now_ms: i64) {
        self.rebalance_deadline_ms.get_or_insert(now_ms + i64::from(self.metadata.rebalance_timeout_ms));
    }
}

/// The members of a group and their partitions. Offsets are in the [`Group`](super::group::Group) that has this.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct ConsumerGroup {
    group_id: String,
    /// Counts what calls for a new assignment.
    pub epoch: i32,
    /// The epoch for which the members' targets were made.
    pub assignment_epoch: i32,
    /// When this coordinator has last computed the targets.
    assigned_at_ms: Option<i64>,
    /// By id.
    pub members: BTreeMap<String, ConsumerMember>,
    /// The subscribed topics that exist, as of the epoch: name and number of partitions.
    pub topics: BTreeMap<Uuid, (String, i32)>,
    /// How many members hold a partition: one, unless a log said otherwise.
    holders: BTreeMap<(Uuid, i32), usize>,
    /// Every name that is subscribed, by a member or by its pattern; none when that has to be found out anew.
    pub(super) subscribed: Option<BTreeSet<String>>,
    /// By regular expression.
    matches: MatchedPatterns,
    /// When `matches` is next checked for being out of date.
    match_at_ms: i64,
    /// When the cluster's topics are looked at again.
    look_at_ms: i64,
    pub(super) journal: Journal,
}

impl ConsumerGroup {
    pub(super) fn new(group_id: &str) -> ConsumerGroup {
        ConsumerGroup { group_id: group_id.to_owned(), ..Default::default() }
    }

    pub(super) fn state(&self) -> GroupState {
        if self.members.is_empty() {
            GroupState::Empty
        } else if self.epoch > self.assignment_epoch {
            GroupState::Assigning
        } else if self.members.values().all(|member| member.is_at(self.assignment_epoch)) {
            GroupState::Stable
        } else {
            GroupState::Reconciling
        }
    }

    pub(super) fn next_deadline_ms(&self) -> Option<i64> {
        self.members.values().map(ConsumerMember::deadline_ms).min()
    }

    /// Whether a member may commit for these partitions. None stands for a partition whose topic ID is unknown.
    ///
    /// A commit can race with the heartbeat that raises the member's epoch. An earlier epoch is accepted for the partitions that the
    /// member has held ever since, because no other member can have committed for those in between.
    pub(super) fn check_commit(
        &self,
        member_id: &str,
        epoch: i32,
        mut partitions: impl Iterator<Item = Option<(Uuid, i32)>>,
    ) -> Result<(), ErrorCode> {
        let has_held_all = self.members.get(member_id).is_some_and(|ConsumerMember { holding, .. }| {
            let has_held = |partition| holding.assignment_epochs.get(&partition).is_some_and(|since| *since <= epoch);
            epoch < holding.epoch && partitions.all(|partition| partition.is_some_and(has_held))
        });
        if has_held_all { Ok(()) } else { self.check_epoch(member_id, epoch) }
    }

    /// Whether a request comes from a member in its present epoch.
    pub fn check_epoch(&self, member_id: &str, epoch: i32) -> Result<(), ErrorCode> {
        match self.members.get(member_id).ok_or(ErrorCode::UNKNOWN_MEMBER_ID)? {
            member if member.holding.epoch == epoch => Ok(()),
            member if member.is_classic() => Err(ErrorCode::ILLEGAL_GENERATION),
            _ => Err(ErrorCode::STALE_MEMBER_EPOCH),
        }
    }

    fn static_member(&self, instance_id: &str) -> Option<&String> {
        let is_it = |member: &ConsumerMember| member.metadata.instance_id.as_deref() == Some(instance_id);
        self.members.iter().find_map(|(member_id, member)| is_it(member).then_some(member_id))
    }

    /// The member that a request speaks for.
    fn identify(&mut self, member_id: &str, instance_id: Option<&str>) -> Result<&mut ConsumerMember, ErrorCode> {
        if let Some(instance_id) = instance_id
            && self.static_member(instance_id).ok_or(ErrorCode::UNKNOWN_MEMBER_ID)? != member_id
        {
            return Err(ErrorCode::FENCED_INSTANCE_ID);
        }
        self.members.get_mut(member_id).ok_or(ErrorCode::UNKNOWN_MEMBER_ID)
    }

    fn member(&mut self, member_id: &str) -> &mut ConsumerMember {
        self.members.get_mut(member_id).expect("the event has found or added the member")
    }

    /// Notes the present value of a key, or its tombstone, for the log.
    fn store(&mut self, key: Key<'_>) {
        self.journal.unwritten.push(self.record(key));
    }

    fn next_epoch(&mut self) {
        self.epoch += 1;
        self.store(Key::Epoch);
    }

    /// Changes what a member holds, in memory.
    fn hold(&mut self, member_id: &str, holding: Holding) {
        for partition in holding.assigned.union(&holding.revoking) {
            *self.holders.entry(*partition).or_default() += 1;
        }
        let before = std::mem::replace(&mut self.member(member_id).holding, holding);
        for partition in before.assigned.union(&before.revoking) {
            let count = self.holders.get_mut(partition).expect("it was counted when it was taken");
            *count -= 1;
            if *count == 0 {
                self.holders.remove(partition);
            }
        }
    }

    /// Takes a member out with its records; the epoch stays.
    fn take(&mut self, member_id: &str) -> ConsumerMember {
        let holding = self.member(member_id).holding.clone();
        self.hold(member_id, Holding::default());
        let member = self.members.remove(member_id).expect("it has just been changed");
        Key::of_member(member_id).into_iter().rev().for_each(|key| self.store(key));
        ConsumerMember { holding, ..member }
    }

    fn remove(&mut self, member_id: &str) {
        self.take(member_id);
        self.subscribed = None;
        self.next_epoch();
    }

    /// A static member goes on under a new id, with what it had.
    fn replace(&mut self, predecessor: &str, member_id: &str) {
        let ConsumerMember { holding, metadata, target, .. } = self.take(predecessor);
        self.members.insert(member_id.to_owned(), ConsumerMember::new(metadata, target));
        self.hold(member_id, Holding::all_since(0, holding.assigned));
        Key::of_member(member_id).into_iter().for_each(|key| self.store(key));
    }

    /// Leads a member a step towards its target. `owned` is what it says that it has; none if it does not say.
    fn reconcile(&mut self, member_id: &str, owned: Option<&Partitions>) {
        let member = &self.members[member_id];
        let (before, target) = (&member.holding, &member.target);
        let owns_any = |partitions: &Partitions| owned.is_none_or(|owned| !owned.is_disjoint(partitions));
        let was_revoking = before.progress == Progress::Unrevoked;
        if member.is_at(self.assignment_epoch) || (was_revoking && owns_any(&before.revoking)) {
            return;
        }
        let (mut assigned, lost) = (&before.assigned & target, &before.assigned - target);
        let (epoch, progress, revoking) = if !lost.is_empty() && owns_any(&lost) {
            (before.epoch + i32::from(was_revoking), Progress::Unrevoked, lost)
        } else {
            let is_free =
                |partition: &&_| !self.holders.contains_key(*partition) || before.revoking.contains(partition);
            assigned.extend(target.iter().filter(is_free));
            let progress = if assigned.len() == target.len() { Progress::Stable } else { Progress::Unreleased };
            (self.assignment_epoch, progress, Partitions::new())
        };
        let previous_epoch = if epoch == before.epoch { before.previous_epoch } else { before.epoch };
        let since =
            |partition| if before.assigned.contains(partition) { before.assignment_epochs[partition] } else { epoch };
        let assignment_epochs = assigned.union(&revoking).map(|partition| (*partition, since(partition))).collect();
        let holding = Holding { epoch, assigned, previous_epoch, progress, revoking, assignment_epochs };
        if holding != *before {
            self.hold(member_id, holding);
            self.member(member_id).rebalance_deadline_ms = None;
            self.store(Key::Holding(member_id));
        }
    }
}
