//! ShareGroupHeartbeat: joining, going on and leaving, and the assignment that follows from it.

use std::collections::BTreeMap;

use kedge_metadata_state::image::TopicsImage;
use kedge_protocol::{ErrorCode, Uuid, messages::ShareGroupHeartbeatRequest};

use super::{ShareGroup, ShareSettings, assignor, records::Key};
use crate::{
    groups::{
        consumer::{BeatReply, Partitions, Refusal, SUBSCRIPTION_BYTES_MAX, sorted},
        core::{Reply, STRING_BYTES_MAX, Turn},
        group::{Group, GroupState},
        journal::Sequel,
    },
    machine::WaiterId,
};

const JOIN_EPOCH: i32 = 0;
const LEAVE_EPOCH: i32 = -1;
/// A member that has nothing to read yet is told to come back this soon while an assignment is under way.
const EAGER_INTERVAL_MS: i32 = 250;

/// A heartbeat, and what is known of its sender.
pub struct ShareBeat<'a> {
    /// The request.
    pub request: ShareGroupHeartbeatRequest,
    /// From the request's header.
    pub client_id: String,
    /// With a leading `/`.
    pub client_host: String,
    /// The cluster's.
    pub topics: &'a TopicsImage,
}

impl ShareBeat<'_> {
    /// The checks of a request that do not need its group.
    pub(in super::super) fn check(&self) -> Result<(), Refusal> {
        let request = &self.request;
        let ids = || [&request.group_id, &request.member_id].into_iter().chain(&request.rack_id);
        let names = || request.subscribed_topic_names.iter().flatten();
        let fault = if ids().any(|id| id.trim().is_empty()) {
            "the group ID, member ID or rack ID is empty"
        } else if ids().chain(names()).chain([&self.client_id]).any(|text| text.len() > STRING_BYTES_MAX) {
            "a string is longer than 32,767 bytes"
        } else if names().map(|name| name.len() + 1).sum::<usize>() > SUBSCRIPTION_BYTES_MAX {
            "the names of the subscribed topics exceed 512 KiB in total"
        } else if request.member_epoch == JOIN_EPOCH && names().next().is_none() {
            "a joining member must subscribe to a topic"
        } else if request.member_epoch < LEAVE_EPOCH {
            "the member epoch is not valid"
        } else {
            return Ok(());
        };
        Err(Refusal(ErrorCode::INVALID_REQUEST, Some(fault.to_owned())))
    }
}

impl Group {
    /// Whether a request for a share group can be handled. With `creates`, the group is created if its ID is free.
    pub(super) fn find_share(&mut self, creates: bool) -> Result<(), Refusal> {
        if creates {
            self.create_share();
        }
        let why = match &self.share {
            _ if self.state == GroupState::Dead => return Err(ErrorCode::COORDINATOR_NOT_AVAILABLE.into()),
            Some(_) => return Ok(()),
            None if self.is_vacant() => format!("Share group {:.255} not found.", self.group_id),
            None => format!("Group {:.255} is not a share group.", self.group_id),
        };
        Err(Refusal(ErrorCode::GROUP_ID_NOT_FOUND, Some(why)))
    }

    pub(in super::super) fn share_beat(&mut self, beat: ShareBeat<'_>, waiter: WaiterId, turn: &mut Turn<'_>) {
        if let Err(refusal) = self.find_share(beat.request.member_epoch == JOIN_EPOCH) {
            return turn.reply(waiter, Reply::Beat(Err(refusal)));
        }
        self.share_event(turn, |group, turn| {
            let settings = turn.settings.for_group(&group.group_id).share;
            let member_id = beat.request.member_id.clone();
            let mut reply = group.beat(beat, &settings, turn);
            let mut work = None;
            if let Ok(reply @ BeatReply { member_epoch: 0.., .. }) = &mut reply {
                work = group.initialize_new_partitions(turn.now_ms);
                let is_under_way = group.working.is_some() || group.assignment_epoch < group.epoch;
                if is_under_way && group.members[&member_id].assigned.is_empty() {
                    reply.heartbeat_interval_ms = reply.heartbeat_interval_ms.min(EAGER_INTERVAL_MS);
                }
            }
            Sequel { answer: Some((waiter, Reply::Beat(reply))), work }
        });
    }
}

impl ShareGroup {
    fn check_member(&self, member_id: &str, epoch: i32, settings: &ShareSettings) -> Result<(), ErrorCode> {
        match self.members.get(member_id) {
            None if epoch != JOIN_EPOCH => Err(ErrorCode::UNKNOWN_MEMBER_ID),
            None if self.members.len() >= settings.max_size => Err(ErrorCode::GROUP_MAX_SIZE_REACHED),
            None if self.working == Some(true) => Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS),
            // The response that gave it the present epoch may have been lost.
            Some(member) if ![JOIN_EPOCH, LEAVE_EPOCH, member.epoch, member.previous_epoch].contains(&epoch) => {
                Err(ErrorCode::FENCED_MEMBER_EPOCH)
            }
            _ => Ok(()),
        }
    }

    fn beat(
        &mut self,
        beat: ShareBeat<'_>,
        settings: &ShareSettings,
        turn: &mut Turn<'_>,
    ) -> Result<BeatReply, Refusal> {
        let ShareGroupHeartbeatRequest { member_id, member_epoch: epoch, rack_id, subscribed_topic_names, .. } =
            beat.request;
        self.check_member(&member_id, epoch, settings)?;
        if epoch == LEAVE_EPOCH {
            turn.log(format!("Member {member_id} left group {}", self.group_id));
            self.remove(&member_id);
            return Ok(BeatReply { member_epoch: epoch, heartbeat_interval_ms: 0, assignment: None });
        }
        let is_new = !self.members.contains_key(&member_id);
        if is_new {
            turn.log(format!("Member {member_id} joins share group {}", self.group_id));
        }
        let member = self.members.entry(member_id.clone()).or_default();
        member.session_deadline_ms = turn.now_ms + i64::from(settings.session_timeout_ms);
        let (is_whole, has_missed_response) = (subscribed_topic_names.is_some(), epoch != member.epoch);
        let mut metadata = member.metadata.clone();
        (metadata.client_id, metadata.client_host) = (beat.client_id, beat.client_host);
        metadata.rack_id = rack_id.or(metadata.rack_id.filter(|rack_id| !rack_id.is_empty()));
        metadata.subscribed_topic_names = subscribed_topic_names.map_or(metadata.subscribed_topic_names, sorted);
        let has_other_topics = metadata.subscribed_topic_names != member.metadata.subscribed_topic_names;
        if metadata != member.metadata {
            member.metadata = metadata;
            self.store(Key::Metadata(&member_id));
        }
        if is_new {
            [Key::Target(&member_id), Key::Assignment(&member_id)].into_iter().for_each(|key| self.store(key));
        }
        self.refresh(beat.topics, has_other_topics);
        let is_recent = |assigned_at_ms| turn.now_ms < assigned_at_ms + i64::from(settings.assignment_interval_ms);
        if self.assignment_epoch < self.epoch && !self.assigned_at_ms.is_some_and(is_recent) {
            self.assign(turn.now_ms);
        }
        let is_changed = self.reconcile(&member_id);
        let member = &self.members[&member_id];
        let assignment = (is_whole || is_changed || has_missed_response).then(|| member.assigned.clone());
        Ok(BeatReply { member_epoch: member.epoch, heartbeat_interval_ms: settings.heartbeat_interval_ms, assignment })
    }

    /// Begins an epoch if the subscriptions or the topics have changed, or partitions have been initialized.
    fn refresh(&mut self, topics: &TopicsImage, mut is_changed: bool) {
        self.subscribed.take_if(|_| is_changed);
        let all_names =
            || self.members.values().flat_map(|it| it.metadata.subscribed_topic_names.iter().cloned()).collect();
        let existing = self.subscribed.get_or_insert_with(all_names).iter().filter_map(|name| topics.get(name));
        let found: BTreeMap<Uuid, (String, i32)> =
            existing.map(|topic| (topic.topic_id, (topic.name.clone(), topic.partitions.len() as i32))).collect();
        is_changed |= self.topics.as_ref().is_some_and(|known| *known != found);
        self.topics = Some(found);
        // No coordinator may have been running when a topic was deleted.
        let count_before = self.initialized.len();
        self.initialized.retain(|topic_id, (name, _)| topics.get(name).is_none_or(|topic| topic.topic_id == *topic_id));
        if self.initialized.len() < count_before {
            self.store(Key::States);
        }
        if self.assignment_epoch >= self.epoch && std::mem::take(&mut self.may_lack_targets) {
            let targets: Partitions = self.members.values().flat_map(|member| &member.target).copied().collect();
            is_changed |= !self.assignable(|_| true).eq(targets);
        }
        if is_changed {
            self.next_epoch();
        }
    }

    /// The initialized partitions of those subscribed topics that `is_wanted` selects by name, in order.
    fn assignable(&self, is_wanted: impl Fn(&String) -> bool) -> impl Iterator<Item = (Uuid, i32)> {
        let topics = self.topics.iter().flatten().filter(move |(_, (name, _))| is_wanted(name));
        topics.flat_map(|(topic_id, _)| {
            let numbers = self.initialized.get(topic_id).into_iter().flat_map(|(_, numbers)| numbers);
            numbers.map(|number| (*topic_id, *number))
        })
    }

    /// Computes the targets of the group's epoch. The members with the same subscription share all its partitions.
    fn assign(&mut self, now_ms: i64) {
        let mut kinds: BTreeMap<&[String], (Vec<&String>, Vec<&Partitions>)> = BTreeMap::new();
        for (member_id, member) in &self.members {
            let (member_ids, targets) = kinds.entry(&member.metadata.subscribed_topic_names).or_default();
            member_ids.push(member_id);
            targets.push(&member.target);
        }
        let mut changed = Vec::new();
        for (names, (member_ids, before)) in kinds {
            let partitions = Vec::from_iter(self.assignable(|name| names.binary_search(name).is_ok()));
            let targets = member_ids.into_iter().zip(assignor::assign(&partitions, &before)).zip(before);
            let differing = targets.filter(|((_, target), before)| target != *before);
            changed.extend(differing.map(|((member_id, target), _)| (member_id.clone(), target)));
        }
        for (member_id, target) in changed {
            self.members.get_mut(&member_id).expect("it has just been listed").target = target;
            self.store(Key::Target(&member_id));
        }
        (self.assignment_epoch, self.assigned_at_ms, self.may_lack_targets) = (self.epoch, Some(now_ms), false);
        self.store(Key::AssignmentEpoch);
    }

    /// Gives a member its target, without the topics that are gone or that it has left since. Returns whether its partitions have changed.
    fn reconcile(&mut self, member_id: &str) -> bool {
        let member = self.members.get_mut(member_id).expect("the heartbeat has found or added the member");
        let is_subscribed = |(topic_id, _): &&(Uuid, i32)| {
            let topic = self.topics.as_ref().and_then(|topics| topics.get(topic_id));
            topic.is_some_and(|(name, _)| member.metadata.subscribed_topic_names.binary_search(name).is_ok())
        };
        let assigned: Partitions = member.target.iter().filter(is_subscribed).copied().collect();
        let (is_changed, is_new_epoch) = (assigned != member.assigned, member.epoch != self.assignment_epoch);
        if is_new_epoch {
            (member.previous_epoch, member.epoch) = (member.epoch, self.assignment_epoch);
        }
        if is_changed || is_new_epoch {
            member.assigned = assigned;
            self.store(Key::Assignment(member_id));
        }
        is_changed
    }
}
