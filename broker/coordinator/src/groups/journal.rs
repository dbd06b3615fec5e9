//! The writes of a group whose memory is ahead of the log: any but a classic one. Pure.
//!
//! An event changes the group at once, and its response waits for the records. Writes keep their order. After a failed write, later
//! records would build on one that the log may lack. The responses that depend on it fail, and the group is then written again as a whole.

use kedge_protocol::ErrorCode;

use super::{
    core::{Effect, JoinReply, Reply, SyncReply, Then, Turn},
    offsets::commit_error,
    share::StateWork,
};
use crate::machine::{KeyedRecord, WaiterId};

/// An event's records go into the log together up to about this size. A crash between two parts leaves a group that assigns anew.
const WRITE_BYTES_MAX: usize = 256 << 10;
/// While writes fail, the whole group is tried this often, however many members ask.
const REWRITE_INTERVAL_MS: i64 = 1_000;

/// The request that waits for an event's records, and its response.
pub(super) type Answer = Option<(WaiterId, Reply)>;

/// What happens when the log has an event's records.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Sequel {
    pub(super) answer: Answer,
    pub(super) work: Option<StateWork>,
}

/// A group's records that are not known to be in the log.
#[derive(Clone, Debug, Default, PartialEq)]
pub(super) struct Journal {
    /// What the present event has changed.
    pub(super) unwritten: Vec<KeyedRecord>,
    /// Writes that have not ended.
    writes_count: usize,
    /// A write failed: its tombstones.
    lost: Option<Vec<KeyedRecord>>,
    /// Not before then is the group written anew.
    rewrite_at_ms: i64,
}

/// A group with a [`Journal`].
pub(super) trait Journaled {
    fn journal(&self) -> &Journal;

    fn journal_mut(&mut self) -> &mut Journal;

    /// The record of the group's epoch.
    fn epoch_record(&self) -> KeyedRecord;

    /// Every record of the group: two of its own, that of the assignment's epoch, and then those of the members.
    fn records(&self) -> Vec<KeyedRecord>;

    /// The records from which a load would make this group. Targets count only when all are there, so their epoch comes last.
    fn all_records(&self) -> Vec<KeyedRecord> {
        let mut records = self.records();
        records[2..].rotate_left(1);
        records
    }

    /// The tombstones that delete the group, in the order that Apache Kafka's load requires.
    fn tombstones(&self) -> Vec<KeyedRecord> {
        let own = self.records().into_iter().rev().map(|record| KeyedRecord::new(record.key, None));
        self.journal().lost.iter().flatten().cloned().chain(own).collect()
    }

    /// Runs an event. Returns the records to give to [`Journal::write`], and what waits for them.
    fn run(
        &mut self,
        turn: &mut Turn<'_>,
        event: impl FnOnce(&mut Self, &mut Turn<'_>) -> Sequel,
    ) -> (Vec<KeyedRecord>, Sequel) {
        if self.journal_mut().begins_rewrite(turn.now_ms) {
            let all = self.all_records();
            self.journal_mut().unwritten.extend(all);
        }
        let mut sequel = event(self, turn);
        if (sequel.answer.is_some() || sequel.work.is_some()) && self.journal().needs_record() {
            self.journal_mut().unwritten = vec![self.epoch_record()];
        }
        (self.journal_mut().end_event(&mut sequel.answer), sequel)
    }
}

impl Journal {
    /// Whether the whole group is to be written with the event that begins now. If so, the caller adds all its records.
    fn begins_rewrite(&mut self, now_ms: i64) -> bool {
        let Some(tombstones) = self.lost.take_if(|_| now_ms >= self.rewrite_at_ms) else { return false };
        (self.unwritten, self.rewrite_at_ms) = (tombstones, now_ms + REWRITE_INTERVAL_MS);
        true
    }

    /// Whether a write has failed, and the group was not written again yet.
    pub(super) fn is_behind(&self) -> bool {
        self.lost.is_some()
    }

    /// Whether the event has no record, although what it has seen may rest on a write in flight. Writes end in order, so its response has
    /// to wait for a new one behind that.
    fn needs_record(&self) -> bool {
        self.unwritten.is_empty() && self.writes_count > 0
    }

    /// Ends an event, and returns its records. While the log is behind, there are none, and the answer becomes an error.
    fn end_event(&mut self, answer: &mut Answer) -> Vec<KeyedRecord> {
        let records = std::mem::take(&mut self.unwritten);
        let Some(tombstones) = &mut self.lost else { return records };
        tombstones.extend(records.into_iter().filter(|record| record.value.is_none()));
        *answer = answer.take().map(|(waiter, reply)| (waiter, unwritten(reply, ErrorCode::NOT_ENOUGH_REPLICAS)));
        Vec::new()
    }

    /// Writes an event's records, and then lets its sequel happen.
    pub(super) fn write(&mut self, group_id: &str, mut records: Vec<KeyedRecord>, sequel: Sequel, turn: &mut Turn<'_>) {
        let mut sequel = Some(Box::new(sequel));
        while !records.is_empty() {
            let mut size_bytes = 0;
            let is_full = |record: &KeyedRecord| {
                size_bytes += record.size_bytes();
                size_bytes > WRITE_BYTES_MAX
            };
            let rest = records.split_off(records.iter().position(is_full).unwrap_or(records.len()).max(1));
            let tombstones = records.iter().filter(|record| record.value.is_none()).cloned().collect();
            let sequel = sequel.take_if(|_| rest.is_empty());
            let then = Then::Journal { group_id: group_id.to_owned(), tombstones, sequel };
            turn.write(std::mem::replace(&mut records, rest), then);
            self.writes_count += 1;
        }
        if let Some(sequel) = sequel {
            sequel.happen(turn.effects);
        }
    }

    /// Notes the end of a write. Returns whether it and all earlier ones have succeeded.
    pub(super) fn written(&mut self, tombstones: Vec<KeyedRecord>, is_written: bool) -> bool {
        // The write may belong to a deleted group with the same ID.
        self.writes_count = self.writes_count.saturating_sub(1);
        if !is_written {
            self.lost.get_or_insert_default().extend(tombstones);
        }
        self.lost.is_none()
    }
}

impl Sequel {
    pub(super) fn happen(self, effects: &mut Vec<Effect>) {
        effects.extend(self.answer.map(|(waiter, reply)| Effect::Reply(waiter, reply)));
        effects.extend(self.work.map(Effect::Errand));
    }
}

/// What is answered instead when the records were not written.
pub(super) fn unwritten(reply: Reply, log_error: ErrorCode) -> Reply {
    let error = match commit_error(log_error) {
        ErrorCode::INVALID_COMMIT_OFFSET_SIZE => ErrorCode::UNKNOWN_SERVER_ERROR,
        ErrorCode::NOT_COORDINATOR => ErrorCode::NOT_COORDINATOR,
        _ => ErrorCode::COORDINATOR_NOT_AVAILABLE,
    };
    match reply {
        Reply::Join(reply) => Reply::Join(JoinReply::refused(error, &reply.member_id)),
        Reply::Sync(_) => Reply::Sync(SyncReply::refused(error)),
        Reply::Share(_) => Reply::Share(Err(error.into())),
        Reply::Streams(_) => Reply::Streams(Err(error.into())),
        _ => Reply::Beat(Err(error.into())),
    }
}
