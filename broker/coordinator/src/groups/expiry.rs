//! A group's timeouts, the expiry of its offsets, and its deletion. Pure.

use kedge_protocol::ErrorCode;

use super::{
    consumer::ConsumerGroup,
    core::{Reply, Then, Turn},
    group::{CommittedOffset, Group, GroupState, JoinRound},
    records,
    share::ShareGroup,
    streams::StreamsGroup,
};
use crate::machine::WaiterId;

impl Group {
    /// Handles everything that is due.
    pub(super) fn tick(&mut self, turn: &mut Turn<'_>) {
        if self.consumer.is_some() {
            return self.consumer_event(turn, ConsumerGroup::tick);
        }
        if self.share.is_some() {
            return self.share_event(turn, ShareGroup::tick);
        }
        if self.streams.is_some() {
            return self.streams_event(turn, StreamsGroup::tick);
        }
        let now_ms = turn.now_ms;
        let pending_count = self.pending_members.len();
        self.pending_members.retain(|_, lapses_ms| *lapses_ms > now_ms);
        if self.pending_members.len() < pending_count {
            self.end_join_round_if_complete(turn);
        }
        let is_silent = |deadline_ms: Option<i64>| deadline_ms.is_some_and(|deadline_ms| deadline_ms <= now_ms);
        let silent: Vec<String> = self
            .members
            .values()
            .filter(|member| is_silent(member.session_deadline_ms))
            .map(|member| member.member_id.clone())
            .collect();
        for member_id in silent {
            turn.log(format!("Member {member_id} in group {} has failed, removing it from the group", self.group_id));
            self.remove_member(&member_id, &format!("removing member {member_id} on heartbeat expiration"), turn);
        }
        let join_due = match self.join_round {
            Some(JoinRound::Initial { deadline_ms, .. } | JoinRound::Rejoin { deadline_ms }) => deadline_ms <= now_ms,
            None => false,
        };
        if join_due {
            self.join_round_due(turn);
        }
        if is_silent(self.sync_deadline_ms) {
            self.sync_due(turn);
        }
    }

    /// Members that did not send SyncGroup in time are dropped, and the others join again.
    fn sync_due(&mut self, turn: &mut Turn<'_>) {
        self.sync_deadline_ms = None;
        let late: Vec<String> =
            self.members.values().filter(|member| !member.has_synced).map(|member| member.member_id.clone()).collect();
        if !late.is_empty() {
            let late = late.join(", ");
            turn.log(format!("Group {} removed members who haven't sent their sync request: {late}", self.group_id));
        }
        for member_id in late {
            self.remove_member(&member_id, &format!("Removing {member_id} on pending sync request expiration"), turn);
        }
    }

    /// Just loaded: members are given a session to show up in, and a group that is too large now, or has no leader, joins again.
    pub(super) fn loaded(&mut self, turn: &mut Turn<'_>) {
        if let Some(group) = &mut self.consumer {
            self.state = group.state();
            return group.loaded(turn);
        }
        if let Some(group) = &mut self.share {
            self.state = group.state();
            return group.loaded(turn);
        }
        if let Some(group) = &mut self.streams {
            self.state = group.state();
            return group.loaded(turn);
        }
        for member in self.members.values_mut() {
            member.renew_session(turn.now_ms);
        }
        self.subscribed_topics = self.compute_subscribed_topics();
        if self.members.len() > turn.settings.max_size {
            self.rebalance(&format!("Freshly-loaded group {} is over capacity", self.group_id), turn);
        } else if self.leader.is_none() && !self.members.is_empty() {
            self.rebalance(&format!("Freshly-loaded group {} has no leader", self.group_id), turn);
        }
    }

    /// DeleteGroups; whether the group can be forgotten at once because the log holds nothing of it.
    pub(super) fn delete(&mut self, waiter: WaiterId, turn: &mut Turn<'_>) -> bool {
        let refusal = match self.state {
            // A member has come and gone since the states were deleted.
            GroupState::Empty if self.share.as_ref().is_some_and(|group| !group.has_no_states()) => {
                Some(ErrorCode::NON_EMPTY_GROUP)
            }
            GroupState::Empty => None,
            GroupState::Dead => Some(ErrorCode::GROUP_ID_NOT_FOUND),
            _ => Some(ErrorCode::NON_EMPTY_GROUP),
        };
        if let Some(error) = refusal {
            turn.reply(waiter, Reply::Delete(error));
            return false;
        }
        // A pending commit is ahead of these tombstones in the log, so its key needs one too.
        let partitions = self.offsets.keys().chain(self.pending_commits.keys());
        let mut tombstones: Vec<_> =
            partitions.map(|partition| records::offset_tombstone(&self.group_id, partition)).collect();
        tombstones.extend(self.tombstones());
        self.pending_members.clear();
        self.transition(GroupState::Dead, turn.wall_ms);
        if tombstones.is_empty() {
            turn.reply(waiter, Reply::Delete(ErrorCode::NONE));
            return true;
        }
        turn.write(tombstones, Then::Delete { group_id: self.group_id.clone(), waiter });
        false
    }

    /// Deletes the expired offsets. Returns whether the group holds nothing afterwards, and can be forgotten.
    pub(super) fn expire_offsets(&mut self, turn: &mut Turn<'_>) -> bool {
        let (wall_ms, retention_ms) = (turn.wall_ms, turn.settings.offsets_retention_ms);
        self.drop_offsets(turn, |group, topic, offset| group.is_expired(topic, offset, wall_ms, retention_ms));
        self.end_if_it_holds_nothing(turn)
    }

    /// Whether a committed offset has expired (KIP-211, KIP-496).
    ///
    /// An offset that a member may still need never expires, however old it is. That includes every offset of a group
    /// that is rebalancing, or whose subscriptions are unknown. In an empty group, the retention counts from when the
    /// last member left. It counts from the commit for consumers that assign their own partitions, and for a topic that
    /// a stable group no longer subscribes to. An expiry time that an old client has sent replaces the retention.
    fn is_expired(&self, topic: &str, offset: &CommittedOffset, wall_ms: i64, retention_ms: i64) -> bool {
        let is_simple = self.protocol_type.as_deref().is_none_or(str::is_empty);
        let from_ms = match self.state {
            GroupState::Empty if !is_simple && self.state_timestamp_ms >= 0 => self.state_timestamp_ms,
            GroupState::Empty => offset.commit_timestamp_ms,
            GroupState::Stable if self.has_readers() && !self.may_read(topic) => offset.commit_timestamp_ms,
            _ => return false,
        };
        match offset.expire_timestamp_ms {
            Some(expires_ms) => wall_ms >= expires_ms,
            None => wall_ms.saturating_sub(from_ms) >= retention_ms,
        }
    }

    /// Writes the tombstone of a group without members and offsets; whether it can be forgotten. As in Kafka, a share group stays.
    pub(super) fn end_if_it_holds_nothing(&self, turn: &mut Turn<'_>) -> bool {
        let holds_nothing = self.state == GroupState::Empty
            && self.share.is_none()
            && !self.has_offsets()
            && self.pending_members.is_empty();
        if let Some(tombstones) = holds_nothing.then(|| self.tombstones()).filter(|records| !records.is_empty()) {
            turn.write(tombstones, Then::Nothing);
        }
        holds_nothing
    }
}
