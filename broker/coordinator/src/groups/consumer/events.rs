//! Writes the records of each event of a group of the consumer protocol. It also handles the events that are not
//! requests: a load, the end of a write, and timeouts.

use kedge_protocol::ErrorCode;

use super::{
    super::{
        core::{JoinReply, Reply, SyncReply, Then, Turn},
        group::{CONSUMER_PROTOCOL_TYPE, Group},
        offsets::commit_error,
    },
    ConsumerGroup, ConsumerMember, Progress,
    records::Key,
};
use crate::machine::{KeyedRecord, WaiterId};

/// An event's records go into the log together up to about this size. A crash between two parts leaves a group that assigns anew.
const WRITE_BYTES_MAX: usize = 256 << 10;
/// While writes fail, the whole group is tried this often, however many members ask.
const REWRITE_INTERVAL_MS: i64 = 1_000;

/// The request that waits for an event's records, and its response.
pub(in super::super) type Answer = Option<(WaiterId, Reply)>;

impl Group {
    /// Runs an event that may change the group. Its response is sent when the log has every record on which it rests.
    pub(in super::super) fn consumer_event(
        &mut self,
        turn: &mut Turn<'_>,
        event: impl FnOnce(&mut ConsumerGroup, &mut Turn<'_>) -> Answer,
    ) {
        let group = self.consumer.as_mut().expect("the caller has looked");
        if let Some(tombstones) = group.lost.take_if(|_| turn.now_ms >= group.rewrite_at_ms) {
            group.rewrite_at_ms = turn.now_ms + REWRITE_INTERVAL_MS;
            group.unwritten = [tombstones, group.all_records()].concat();
        }
        let mut answer = event(group, turn);
        if let Some(tombstones) = &mut group.lost {
            tombstones.extend(group.unwritten.drain(..).filter(|record| record.value.is_none()));
            answer = answer.map(|(waiter, reply)| (waiter, unwritten(reply, ErrorCode::NOT_ENOUGH_REPLICAS)));
        } else if group.unwritten.is_empty() && group.writes_count > 0 && answer.is_some() {
            // The response rests on a write that is still in flight. Writes end in order, so it waits for a new one
            // behind that.
            group.store(Key::Epoch);
        }
        let (mut records, state) = (std::mem::take(&mut group.unwritten), group.state());
        let is_classic = !group.members.is_empty() && group.members.values().all(ConsumerMember::is_classic);
        let is_downgraded = is_classic && turn.settings.consumer.may_downgrade && !records.is_empty();
        if is_downgraded {
            records.extend(self.downgrade(turn));
        } else if state != self.state {
            self.transition(state, turn.wall_ms);
        }
        while !records.is_empty() {
            let mut size_bytes = 0;
            let is_full = |record: &KeyedRecord| {
                size_bytes += record.size_bytes();
                size_bytes > WRITE_BYTES_MAX
            };
            let rest = records.split_off(records.iter().position(is_full).unwrap_or(records.len()).max(1));
            let tombstones = records.iter().filter(|record| record.value.is_none()).cloned().collect();
            let answer = if rest.is_empty() { answer.take().map(Box::new) } else { None };
            let then = Then::Consumer { group_id: self.group_id.clone(), tombstones, answer };
            turn.write(std::mem::replace(&mut records, rest), then);
            self.consumer.iter_mut().for_each(|group| group.writes_count += 1);
        }
        if let Some((waiter, reply)) = answer {
            turn.reply(waiter, reply);
        }
        if is_downgraded {
            self.rebalance("the last member that used the consumer protocol has left", turn);
        }
    }

    /// The group is one of the consumer protocol from now on.
    pub(in super::super) fn become_consumer(&mut self, group: ConsumerGroup) {
        *self = Group {
            state: group.state(),
            protocol_type: Some(CONSUMER_PROTOCOL_TYPE.to_owned()),
            consumer: Some(Box::new(group)),
            ..self.take_offsets()
        };
    }
}

impl ConsumerGroup {
    /// Gives each loaded member a new session.
    pub(in super::super) fn loaded(&mut self, turn: &Turn<'_>) {
        for member in self.members.values_mut() {
            member.heard_of(turn.now_ms, &turn.settings.for_group(&self.group_id));
            if member.holding.progress == Progress::Unrevoked {
                member.must_act(turn.now_ms);
            }
        }
    }

    /// Members that are silent, or keep what they were told to give up, are removed.
    pub(in super::super) fn tick(&mut self, turn: &mut Turn<'_>) -> Answer {
        let due = self.members.iter().filter(|(_, member)| member.deadline_ms() <= turn.now_ms);
        let due: Vec<_> = due.map(|(id, member)| (id.clone(), member.session_deadline_ms <= turn.now_ms)).collect();
        for (member_id, is_silent) in due {
            let timeout = if is_silent { "session" } else { "rebalance" };
            turn.log(format!(
                "Member {member_id} is fenced from group {}: its {timeout} timeout expired",
                self.group_id
            ));
            self.remove(&member_id);
        }
        None
    }

    /// Notes the end of a write. Returns whether it and all earlier ones have succeeded.
    pub(in super::super) fn written(&mut self, tombstones: Vec<KeyedRecord>, is_written: bool) -> bool {
        // The write may belong to a deleted group with the same ID.
        self.writes_count = self.writes_count.saturating_sub(1);
        if !is_written {
            self.lost.get_or_insert_default().extend(tombstones);
        }
        self.lost.is_none()
    }
}

/// What is answered instead when the records were not written.
pub(in super::super) fn unwritten(reply: Reply, log_error: ErrorCode) -> Reply {
    let error = match commit_error(log_error) {
        ErrorCode::INVALID_COMMIT_OFFSET_SIZE => ErrorCode::UNKNOWN_SERVER_ERROR,
        ErrorCode::NOT_COORDINATOR => ErrorCode::NOT_COORDINATOR,
        _ => ErrorCode::COORDINATOR_NOT_AVAILABLE,
    };
    match reply {
        Reply::Join(reply) => Reply::Join(JoinReply::refused(error, &reply.member_id)),
        Reply::Sync(_) => Reply::Sync(SyncReply::refused(error)),
        _ => Reply::Beat(Err(error.into())),
    }
}
