//! OffsetCommit, TxnOffsetCommit and OffsetDelete, and the error codes for failed appends. Pure. The [parent
//! module](super) has the safety argument.

use std::collections::{BTreeMap, BTreeSet};

use kedge_protocol::ErrorCode;

use super::{
    core::{CommitRequest, Reply, Then, Turn},
    group::{CommittedOffset, Group, GroupState, TopicPartition},
    records,
};
use crate::machine::{Framing, KeyedRecord, WaiterId};

/// Each record of a commit repeats the group's id, which the request names once: the most that this may come to.
const REPEATED_ID_BYTES_MAX: usize = 16 << 20;

/// What a client is told when its commit could not be appended.
pub(super) fn commit_error(log_error: ErrorCode) -> ErrorCode {
    match log_error {
        ErrorCode::UNKNOWN_TOPIC_OR_PARTITION
        | ErrorCode::NOT_ENOUGH_REPLICAS
        | ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND => ErrorCode::COORDINATOR_NOT_AVAILABLE,
        ErrorCode::NOT_LEADER_OR_FOLLOWER | ErrorCode::KAFKA_STORAGE_ERROR => ErrorCode::NOT_COORDINATOR,
        ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::RECORD_LIST_TOO_LARGE | ErrorCode::INVALID_FETCH_SIZE => {
            ErrorCode::INVALID_COMMIT_OFFSET_SIZE
        }
        other => other,
    }
}

/// What members are told when their assignment could not be appended.
pub(super) fn group_store_error(log_error: ErrorCode) -> ErrorCode {
    match log_error {
        ErrorCode::REQUEST_TIMED_OUT => ErrorCode::REBALANCE_IN_PROGRESS,
        ErrorCode::MESSAGE_TOO_LARGE | ErrorCode::RECORD_LIST_TOO_LARGE | ErrorCode::INVALID_FETCH_SIZE => {
            ErrorCode::UNKNOWN_SERVER_ERROR
        }
        other => commit_error(other),
    }
}

impl Group {
    pub(super) fn commit(&mut self, request: CommitRequest, waiter: WaiterId, turn: &mut Turn<'_>) {
        if let Err(error) = self.check_commit(&request, turn.settings.consumer.follows_kafka_4) {
            return turn.reply(waiter, Reply::Commit(vec![error; request.offsets.len()]));
        }
        if let Some(member) = self.members.get_mut(&request.member_id).filter(|_| request.transaction.is_none()) {
            member.heard_of(turn.now_ms);
        }
        // The config's name says bytes, but Kafka compares it with the length of a Java string.
        let limit = turn.settings.offset_metadata_max_bytes;
        let code = |offset: &CommittedOffset| match offset.metadata.encode_utf16().count() > limit {
            true => ErrorCode::OFFSET_METADATA_TOO_LARGE,
            false => ErrorCode::NONE,
        };
        let codes: Vec<ErrorCode> = request.offsets.iter().map(|(_, offset)| code(offset)).collect();
        let offsets: Vec<(TopicPartition, CommittedOffset)> =
            request.offsets.into_iter().zip(&codes).filter(|(_, code)| code.is_none()).map(|(kept, _)| kept).collect();
        if offsets.is_empty() {
            return turn.reply(waiter, Reply::Commit(codes));
        }
        let (group_id, records) = (self.group_id.clone(), self.begin_commit(&offsets, turn));
        let framing =
            request.transaction.map_or(Framing::Plain, |(producer, guard)| Framing::Transactional(producer, guard));
        let producer_id = request.transaction.map(|((producer_id, _), _)| producer_id);
        turn.write_in(framing, records, Then::Commit { group_id, producer_id, waiter, offsets, codes });
    }

    /// The records of these offsets, which are pending until [`Group::committed`].
    pub(super) fn begin_commit(
        &mut self,
        offsets: &[(TopicPartition, CommittedOffset)],
        turn: &Turn<'_>,
    ) -> Vec<KeyedRecord> {
        for (partition, _) in offsets {
            self.pending_commits.entry(partition.clone()).or_default().count += 1;
        }
        let stored = offsets.iter().map(|(partition, offset)| {
            records::offset_record(&self.group_id, partition, offset, turn.settings.oldest_peer_version)
        });
        stored.collect()
    }

    fn check_commit(&self, request: &CommitRequest, follows_kafka_4: bool) -> Result<(), ErrorCode> {
        if self.state == GroupState::Dead {
            return Err(ErrorCode::COORDINATOR_NOT_AVAILABLE);
        }
        if self.share.is_some() {
            return Err(ErrorCode::GROUP_ID_NOT_FOUND);
        }
        if self.group_id.len() * request.offsets.len() > REPEATED_ID_BYTES_MAX {
            return Err(ErrorCode::INVALID_COMMIT_OFFSET_SIZE);
        }
        // A consumer that assigns itself its partitions uses the group for its offsets alone.
        if request.generation_id < 0 && self.state == GroupState::Empty {
            return Ok(());
        }
        // A producer need not say for which member it commits, and before TxnOffsetCommit v3 it cannot.
        let is_transactional = request.transaction.is_some();
        if is_transactional
            && request.generation_id < 0
            && request.member_id.is_empty()
            && request.group_instance_id.is_none()
        {
            return Ok(());
        }
        if let Some(group) = &self.consumer {
            let needs_epochs = group.members.get(&request.member_id).is_some_and(|member| !member.is_classic());
            if request.is_before_epochs && needs_epochs {
                return Err(ErrorCode::UNSUPPORTED_VERSION);
            }
            if !follows_kafka_4 {
                return group.check_epoch(&request.member_id, request.generation_id);
            }
            let partitions = request.offsets.iter().map(|((_, number), offset)| Some((offset.topic_id?, *number)));
            return group.check_commit(&request.member_id, request.generation_id, partitions);
        }
        if let Some(group) = &self.streams {
            let partitions = request.offsets.iter().map(|(partition, _)| partition);
            return match group.check_commit(&request.member_id, request.generation_id, partitions) {
                Ok(()) | Err(ErrorCode::STALE_MEMBER_EPOCH) if request.is_before_epochs => {
                    Err(ErrorCode::UNSUPPORTED_VERSION)
                }
                checked => checked,
            };
        }
        self.check_member(&request.member_id, request.group_instance_id.as_deref())?;
        if request.generation_id != self.generation_id {
            return Err(ErrorCode::ILLEGAL_GENERATION);
        }
        match self.state {
            GroupState::CompletingRebalance if !is_transactional => Err(ErrorCode::REBALANCE_IN_PROGRESS),
            _ => Ok(()),
        }
    }

    /// Commits are in the log from `base_record_offset` on, or were not written.
    pub(super) fn committed(
        &mut self,
        offsets: Vec<(TopicPartition, CommittedOffset)>,
        producer_id: Option<i64>,
        base_record_offset: Option<i64>,
    ) {
        for (record_index, (partition, mut offset)) in offsets.into_iter().enumerate() {
            let mut is_void = false;
            if let Some(pending) = self.pending_commits.get_mut(&partition) {
                is_void = pending.void_count > 0;
                pending.void_count -= u32::from(is_void);
                pending.count -= 1;
                if pending.count == 0 {
                    self.pending_commits.remove(&partition);
                }
            }
            if let Some(base) = base_record_offset
                && !is_void
            {
                offset.record_offset = base + record_index as i64;
                match producer_id {
                    Some(id) => drop(self.transactional_offsets.entry(id).or_default().insert(partition, offset)),
                    None => self.apply_offset(partition, offset),
                }
            }
        }
    }

    /// A marker is in the log.
    pub(super) fn end_transaction(&mut self, producer_id: i64, is_commit: bool) {
        let offsets = self.transactional_offsets.remove(&producer_id).filter(|_| is_commit);
        offsets.into_iter().flatten().for_each(|(partition, offset)| self.apply_offset(partition, offset));
    }

    /// Makes a commit the group's offset, unless the present one is later in the log.
    ///
    /// The position of the record decides, and not the time at which it takes effect. A transaction's commit takes
    /// effect only with its marker, and a plain commit can lie between the two. Compaction keeps the later record of a
    /// key, so any other rule would give another result after the log has been compacted and loaded.
    pub(super) fn apply_offset(&mut self, partition: TopicPartition, offset: CommittedOffset) {
        let is_newer = self.offsets.get(&partition).is_none_or(|present| present.record_offset < offset.record_offset);
        if is_newer {
            self.offsets.insert(partition, offset);
        }
    }

    /// OffsetDelete: offsets of topics that members subscribe stay.
    pub(super) fn delete_offsets(&mut self, partitions: Vec<TopicPartition>, waiter: WaiterId, turn: &mut Turn<'_>) {
        let refusal = match self.state {
            _ if self.share.is_some() => Some(ErrorCode::GROUP_ID_NOT_FOUND),
            GroupState::Dead => Some(ErrorCode::GROUP_ID_NOT_FOUND),
            GroupState::Empty => None,
            _ if self.has_readers() => None,
            _ => Some(ErrorCode::NON_EMPTY_GROUP),
        };
        if let Some(error) = refusal {
            return turn.reply(waiter, Reply::DeleteOffsets(Err(error)));
        }
        let code = |(topic, _): &TopicPartition| match self.state != GroupState::Empty && self.may_read(topic) {
            true => ErrorCode::GROUP_SUBSCRIBED_TO_TOPIC,
            false => ErrorCode::NONE,
        };
        let codes: Vec<ErrorCode> = partitions.iter().map(code).collect();
        // A commit that is still on its way lies before the tombstones in the log.
        let is_held =
            |partition: &TopicPartition| self.offsets.contains_key(partition) || self.has_pending_commit(partition);
        let deleted: BTreeSet<TopicPartition> = partitions
            .into_iter()
            .zip(&codes)
            .filter(|(partition, code)| code.is_none() && is_held(partition))
            .map(|(partition, _)| partition)
            .collect();
        if deleted.is_empty() {
            return turn.reply(waiter, Reply::DeleteOffsets(Ok(codes)));
        }
        let tombstone = |partition: &TopicPartition| records::offset_tombstone(&self.group_id, partition);
        let (group_id, tombstones) = (self.group_id.clone(), deleted.iter().map(tombstone).collect());
        turn.write(tombstones, Then::DeleteOffsets { group_id, waiter, deleted: Vec::from_iter(deleted), codes });
    }

    /// Applies an OffsetDelete whose tombstones are in the log. Returns whether the group can be forgotten.
    pub(super) fn offsets_deleted(&mut self, deleted: &[TopicPartition], turn: &mut Turn<'_>) -> bool {
        deleted.iter().for_each(|partition| self.forget_offset(partition));
        self.end_if_it_holds_nothing(turn)
    }

    /// Forgets an offset, and also the pending ones of open transactions for that partition, as Kafka does. A later
    /// load finds the pending ones again.
    fn forget_offset(&mut self, partition: &TopicPartition) {
        self.offsets.remove(partition);
        self.transactional_offsets.retain(|_, offsets| {
            offsets.remove(partition);
            !offsets.is_empty()
        });
    }

    /// Forgets the offsets that `is_dropped` names and writes their tombstones. One with a commit under way stays.
    pub(super) fn drop_offsets(
        &mut self,
        turn: &mut Turn<'_>,
        is_dropped: impl Fn(&Group, &str, &CommittedOffset) -> bool,
    ) {
        let drops = |partition: &TopicPartition, offset: &CommittedOffset| {
            is_dropped(self, &partition.0, offset) && !self.has_pending_commit(partition)
        };
        let dropped: BTreeSet<TopicPartition> = self
            .offsets
            .iter()
            .filter(|(partition, offset)| drops(partition, offset))
            .map(|(partition, _)| partition.clone())
            .collect();
        self.forget_offsets(&dropped, turn);
    }

    /// Topics are gone, and the offsets committed for them. A commit that is still on its way lies before the tombstones in the log.
    pub(super) fn delete_topics(&mut self, topics: &BTreeSet<String>, turn: &mut Turn<'_>) {
        let transactional = self.transactional_offsets.values().flat_map(BTreeMap::keys);
        let partitions = self.offsets.keys().chain(self.pending_commits.keys()).chain(transactional);
        let deleted: BTreeSet<TopicPartition> =
            partitions.filter(|(topic, _)| topics.contains(topic)).cloned().collect();
        for partition in &deleted {
            if let Some(pending) = self.pending_commits.get_mut(partition) {
                pending.void_count = pending.count;
            }
        }
        self.forget_offsets(&deleted, turn);
    }

    pub(super) fn forget_offsets(&mut self, dropped: &BTreeSet<TopicPartition>, turn: &mut Turn<'_>) {
        if dropped.is_empty() {
            return;
        }
        let tombstone = |partition: &TopicPartition| records::offset_tombstone(&self.group_id, partition);
        turn.write(dropped.iter().map(tombstone).collect(), Then::Nothing);
        dropped.iter().for_each(|partition| self.forget_offset(partition));
    }
}
