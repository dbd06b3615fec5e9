//! ConsumerGroupHeartbeat: joining, going on, leaving.

use kedge_metadata_state::image::TopicsImage;
use kedge_protocol::{ErrorCode, messages::ConsumerGroupHeartbeatRequest};

use super::{
    super::{
        core::{Reply, STRING_BYTES_MAX, Turn},
        group::{Group, GroupState},
    },
    Assignor, ConsumerGroup, ConsumerMember, Holding, MatchedPatterns, Partitions, Progress,
    classic::sorted,
    records::Key,
};
use crate::machine::WaiterId;

pub(super) const JOIN_EPOCH: i32 = 0;
const LEAVE_EPOCH: i32 = -1;
/// Of a static member that stops, and whose successor is to get its partitions.
const PAUSE_EPOCH: i32 = -2;
/// Of what one member subscribes: its record has to fit a batch.
pub(in super::super) const SUBSCRIPTION_BYTES_MAX: usize = 512 << 10;

/// A heartbeat, and what is known of its sender.
pub struct Beat<'a> {
    /// With a member id.
    pub request: ConsumerGroupHeartbeatRequest,
    /// From the request's header.
    pub client_id: String,
    /// With a leading `/`.
    pub client_host: String,
    /// The cluster's.
    pub topics: &'a TopicsImage,
    /// From [`GroupCoordinator::match_patterns`](crate::groups::GroupCoordinator::match_patterns).
    pub matched: MatchedPatterns,
}

/// What a member is told.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BeatReply {
    /// Its epoch.
    pub member_epoch: i32,
    /// When to speak again.
    pub heartbeat_interval_ms: i32,
    /// What it may read; none if it knows.
    pub assignment: Option<Partitions>,
}

/// An error code, and an optional message for the client.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Refusal(pub ErrorCode, pub Option<String>);

impl From<ErrorCode> for Refusal {
    fn from(code: ErrorCode) -> Refusal {
        Refusal(code, None)
    }
}

/// A member omits the fields that have not changed, except when it joins and after an error.
fn is_whole(request: &ConsumerGroupHeartbeatRequest) -> bool {
    request.rebalance_timeout_ms >= 0
        && (request.subscribed_topic_names.is_some() || request.subscribed_topic_regex.is_some())
        && request.topic_partitions.is_some()
}

impl Beat<'_> {
    /// The checks of a request that do not need its group.
    pub(in super::super) fn check(&self) -> Result<(), Refusal> {
        let request = &self.request;
        let ids =
            [Some(&request.group_id), Some(&request.member_id), request.instance_id.as_ref(), request.rack_id.as_ref()];
        let names = request.subscribed_topic_names.as_ref();
        let may_join = is_whole(request) && request.topic_partitions.as_ref().is_some_and(Vec::is_empty);
        let texts = ids.into_iter().chain([Some(&self.client_id), request.subscribed_topic_regex.as_ref()]);
        let fault = if ids.into_iter().flatten().any(String::is_empty) {
            Some("the group ID, member ID, instance ID or rack ID is empty")
        } else if texts.chain(names.into_iter().flatten().map(Some)).flatten().any(|it| it.len() > STRING_BYTES_MAX) {
            Some("a string is longer than 32,767 bytes")
        } else if names.into_iter().flatten().map(|name| name.len() + 1).sum::<usize>() > SUBSCRIPTION_BYTES_MAX {
            Some("the names of the subscribed topics exceed 512 KiB in total")
        } else if request.member_epoch == JOIN_EPOCH && !may_join {
            Some("a joining member must send a rebalance timeout, a subscription and an empty list of partitions")
        } else if request.member_epoch < if request.instance_id.is_some() { PAUSE_EPOCH } else { LEAVE_EPOCH } {
            Some("the member epoch is not valid")
        } else {
            None
        };
        if let Some(fault) = fault {
            return Err(Refusal(ErrorCode::INVALID_REQUEST, Some(fault.to_owned())));
        }
        if request.server_assignor.as_ref().is_some_and(|name| Assignor::named(name).is_none()) {
            return Err(Refusal(
                ErrorCode::UNSUPPORTED_ASSIGNOR,
                Some("the supported assignors are uniform and range".to_owned()),
            ));
        }
        Ok(())
    }
}

impl Group {
    pub(in super::super) fn beat(&mut self, beat: Beat<'_>, waiter: WaiterId, turn: &mut Turn<'_>) {
        let found = match &self.consumer {
            _ if self.state == GroupState::Dead => Err(ErrorCode::COORDINATOR_NOT_AVAILABLE.into()),
            Some(_) => Ok(()),
            None if !self.is_classic() => Err(Refusal(
                ErrorCode::GROUP_ID_NOT_FOUND,
                Some(format!("Group {:.255} is not a consumer group.", self.group_id)),
            )),
            None if beat.request.member_epoch == JOIN_EPOCH => self.upgrade(&beat, turn),
            None => Err(ErrorCode::GROUP_ID_NOT_FOUND.into()),
        };
        match found {
            Ok(()) => self.consumer_event(turn, |group, turn| Some((waiter, Reply::Beat(group.beat(beat, turn))))),
            Err(refusal) => turn.reply(waiter, Reply::Beat(Err(refusal))),
        }
    }
}

impl ConsumerGroup {
    fn beat(&mut self, beat: Beat<'_>, turn: &mut Turn<'_>) -> Result<BeatReply, Refusal> {
        let all_matched = self.check_matched(&beat);
        let request = beat.request;
        let now_ms = turn.now_ms;
        let settings = turn.settings.for_group(&self.group_id);
        let (member_id, epoch) = (request.member_id.as_str(), request.member_epoch);
        let is_whole = is_whole(&request);
        let owned: Option<Partitions> = request.topic_partitions.map(|topics| {
            let partitions = topics.iter().flat_map(|topic| topic.partitions.iter().map(|it| (topic.topic_id, *it)));
            partitions.collect()
        });
        if epoch == JOIN_EPOCH {
            all_matched?;
            self.admit(member_id, request.instance_id.as_deref(), false, settings.max_size)?;
        } else {
            let holding = &self.identify(member_id, request.instance_id.as_deref())?.holding;
            // The answer that gave it the present epoch may have been lost.
            let asks_again =
                epoch == holding.previous_epoch && owned.as_ref().is_some_and(|it| it.is_subset(&holding.assigned));
            if epoch < JOIN_EPOCH {
                self.leave(member_id, epoch, turn);
                return Ok(BeatReply { member_epoch: epoch, heartbeat_interval_ms: 0, assignment: None });
            } else if epoch != holding.epoch && !asks_again {
                return Err(ErrorCode::FENCED_MEMBER_EPOCH.into());
            }
            all_matched?;
        }

        let known = self.members.get(member_id);
        let assigned_before = known.map(|member| member.holding.assigned.clone());
        let known = known.filter(|_| epoch != JOIN_EPOCH);
        let mut metadata = known.map_or_else(|| ConsumerMember::default().metadata, |member| member.metadata.clone());
        (metadata.client_id, metadata.client_host) = (beat.client_id, beat.client_host);
        metadata.classic_member_metadata = None;
        metadata.instance_id = request.instance_id.or(metadata.instance_id);
        metadata.rack_id = request.rack_id.or(metadata.rack_id);
        metadata.server_assignor = request.server_assignor.or(metadata.server_assignor);
        metadata.subscribed_topic_regex = request.subscribed_topic_regex.or(metadata.subscribed_topic_regex);
        if let Some(names) = request.subscribed_topic_names {
            metadata.subscribed_topic_names = sorted(names);
        }
        if request.rebalance_timeout_ms >= 0 {
            metadata.rebalance_timeout_ms = request.rebalance_timeout_ms;
        }
        if assigned_before.is_none() {
            turn.log(format!("Member {member_id} joins group {} using the consumer protocol", self.group_id));
        }
        let is_changed = self.update(member_id, metadata) | self.update_matches(beat.matched);
        self.refresh(now_ms, beat.topics, is_changed);
        if !self.may_defer_assignment(member_id, now_ms, settings) {
            self.assign(now_ms);
        }
        self.reconcile(member_id, owned.as_ref());

        let member = self.member(member_id);
        member.heard_of(now_ms, settings);
        if member.holding.progress == Progress::Unrevoked {
            member.must_act(now_ms);
        }
        let Holding { epoch: member_epoch, assigned, .. } = &member.holding;
        let is_news = is_whole || assigned_before.as_ref() != Some(assigned);
        let assignment = is_news.then(|| assigned.clone());
        Ok(BeatReply { member_epoch: *member_epoch, heartbeat_interval_ms: settings.heartbeat_interval_ms, assignment })
    }

    /// Makes room for a joining member. A static one replaces its predecessor, which must have left unless one of the
    /// two is classic.
    pub(super) fn admit(
        &mut self,
        member_id: &str,
        instance_id: Option<&str>,
        is_classic: bool,
        max_size: usize,
    ) -> Result<(), ErrorCode> {
        let is_known = self.members.contains_key(member_id);
        match instance_id.and_then(|instance_id| self.static_member(instance_id)).cloned() {
            Some(holder) if is_known && holder != member_id => Err(ErrorCode::FENCED_INSTANCE_ID),
            Some(holder) => {
                let member = &self.members[&holder];
                if is_classic || member.is_classic() || member.holding.epoch == PAUSE_EPOCH {
                    self.replace(&holder, member_id);
                } else if !is_known {
                    return Err(ErrorCode::UNRELEASED_INSTANCE_ID);
                }
                Ok(())
            }
            None if !is_known && self.members.len() >= max_size => Err(ErrorCode::GROUP_MAX_SIZE_REACHED),
            None => Ok(()),
        }
    }

    fn leave(&mut self, member_id: &str, epoch: i32, turn: &mut Turn<'_>) {
        if epoch == PAUSE_EPOCH {
            let member = self.member(member_id);
            member.rebalance_deadline_ms = None;
            let assigned = member.holding.assigned.clone();
            self.hold(member_id, Holding::all_since(epoch, assigned));
            return self.store(Key::Holding(member_id));
        }
        turn.log(format!("Member {member_id} left group {}", self.group_id));
        self.remove(member_id);
    }
}
