//! The records of a share partition that are in flight, and the writes that store their states.
//!
//! ```text
//!            acquire             accept
//! Available ─────────▶ Acquired ────────▶ Acknowledged
//!     ▲                 │    │   reject, or the last delivery has failed
//!     └─────────────────┘    └──────────▶ (Archiving) ─▶ Archived
//!      release, or the lock has expired
//! ```
//!
//! # Guarantee
//!
//! A record is delivered until it is accepted, is rejected, or has reached the delivery limit. It is not delivered again once its
//! acceptance is confirmed. While this leader serves the partition, a record has at most one lock at a time.
//!
//! # Why it holds
//!
//! Every way out of `Acquired` leads through a write to the share coordinator. Until that write has succeeded, the record is neither
//! available nor complete, and the acknowledgement is not confirmed. So a later leader loads every confirmed acceptance. If the write
//! fails, the record returns to its lock. It may have been stored all the same, which is harmless: the member did ask for that state, and
//! any later write of the record has at least its delivery count ([`StoredState::merge`]).
//!
//! Only offsets without anything to deliver are archived without waiting for a write: gaps, transaction markers, aborted records and
//! what retention has deleted. The next leader would find the same in its log.
//!
//! # What is not guaranteed
//!
//! As in Kafka, a lock and the delivery that it counts are only in the leader's memory. After a change of the leader, an acquired record is
//! available again at once. A record can reach the dead-letter queue twice.

use std::{collections::BTreeMap, ops::Range, sync::Arc};

use crate::stored::{DeliveryState, StateBatch, StoredState, push_joined};

/// No record is acquired this far from the start offset, even within one batch of the log. A stored state then fits into one record.
pub const WINDOW_MAX: i64 = 30_000;

/// A member of the group.
pub type MemberId = Arc<str>;

/// A group's settings. They may change between calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limits {
    /// `share.record.lock.duration.ms`.
    pub lock_duration_ms: i32,
    /// `share.delivery.count.limit`.
    pub delivery_count_max: i16,
    /// `share.partition.max.record.locks`: no new batch is begun this far from the start offset.
    pub record_locks_max: i32,
    /// `share.renew.acknowledge.enable`.
    pub may_renew: bool,
    /// Whether a record goes to a dead-letter queue before it is archived.
    pub has_dead_letter_queue: bool,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Lock {
    pub(crate) member_id: MemberId,
    pub(crate) deadline_ms: i64,
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum State {
    /// The coordinator has this state.
    Stored(DeliveryState),
    Acquired(Lock),
    /// It has left its lock for the state `to`, which waits for the next write or `is_sent` in the present one.
    Changing {
        to: DeliveryState,
        lock: Lock,
        is_sent: bool,
    },
    /// Archived, and the next write says so.
    Skipped,
}

/// Consecutive records with the same state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Run {
    pub(crate) end_offset: i64,
    pub(crate) delivery_count: i16,
    pub(crate) state: State,
}

impl Run {
    pub(crate) fn is_available(&self) -> bool {
        self.state == State::Stored(DeliveryState::Available)
    }

    pub(crate) fn is_complete(&self) -> bool {
        matches!(self.state, State::Skipped) || matches!(self.state, State::Stored(state) if state.is_complete())
    }

    pub(crate) fn lock(&self) -> Option<&Lock> {
        if let State::Acquired(lock) = &self.state { Some(lock) } else { None }
    }

    /// Ends its lock, if it has one. A record that has had its last delivery is archived instead of becoming available.
    pub(crate) fn unlock(&mut self, wanted: DeliveryState, limits: &Limits) {
        let Some(lock) = self.lock().cloned() else { return };
        let to = match wanted {
            DeliveryState::Available if self.delivery_count >= limits.delivery_count_max => DeliveryState::Archiving,
            wanted => wanted,
        };
        let is_direct = to == DeliveryState::Archiving && !limits.has_dead_letter_queue;
        let to = if is_direct { DeliveryState::Archived } else { to };
        self.state = State::Changing { to, lock, is_sent: false };
    }
}

/// Records that wait for the dead-letter queue.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct DeadLetters {
    /// Their offsets.
    pub offsets: Range<i64>,
    /// How often each was delivered.
    pub delivery_count: i16,
}

/// One partition as one share group reads it.
#[derive(Clone, Debug)]
pub struct SharePartition {
    /// Every earlier record is complete.
    pub(crate) start_offset: i64,
    /// By their first offsets. They follow each other without a gap from the start offset on. Later records were never delivered.
    pub(crate) runs: BTreeMap<i64, Run>,
    /// No lock expires earlier.
    pub(crate) deadline_ms: Option<i64>,
    /// There is something for the next write.
    pub(crate) has_news: bool,
}

impl SharePartition {
    /// A partition in the state that the coordinator has stored. Its start offset must be chosen.
    pub fn load(stored: &StoredState) -> SharePartition {
        let mut ordered = StoredState::starting_at(stored.start_offset);
        ordered.merge(stored);
        let mut partition = SharePartition {
            start_offset: stored.start_offset,
            runs: BTreeMap::new(),
            deadline_ms: None,
            has_news: false,
        };
        for StateBatch { offsets, delivery_count, state } in ordered.batches {
            partition.change(offsets, |run| (run.delivery_count, run.state) = (delivery_count, State::Stored(state)));
        }
        partition.advance();
        partition
    }

    /// Every earlier record is complete.
    pub fn start_offset(&self) -> i64 {
        self.start_offset
    }

    /// No record from here on was delivered.
    pub fn end_offset(&self) -> i64 {
        self.runs.last_key_value().map_or(self.start_offset, |(_, run)| run.end_offset)
    }

    /// When [`SharePartition::expire`] is due.
    pub fn deadline_ms(&self) -> Option<i64> {
        self.deadline_ms
    }

    /// Whether [`SharePartition::begin_write`] has something to write.
    pub fn has_news(&self) -> bool {
        self.has_news
    }

    /// Whether the partition can be forgotten, because it has no lock and no work in progress.
    pub fn is_idle(&self) -> bool {
        let rests = |run: &Run| run.is_available() || run.is_complete();
        !self.has_news && self.runs.values().all(rests)
    }

    /// The runs that have some of these offsets, with the offsets that they have.
    pub(crate) fn runs_in(&self, offsets: Range<i64>) -> impl Iterator<Item = (Range<i64>, &Run)> {
        let from_offset = self.runs.range(..=offsets.start).next_back().map_or(offsets.start, |(first, _)| *first);
        let runs = self.runs.range(from_offset..).take_while(move |(first, _)| **first < offsets.end);
        let clipped = runs.map(move |(first, run)| (offsets.start.max(*first)..offsets.end.min(run.end_offset), run));
        clipped.filter(|(offsets, _)| !offsets.is_empty())
    }

    /// Changes the records at these offsets, as far as they are not below the start offset.
    pub(crate) fn change(&mut self, offsets: Range<i64>, change: impl FnMut(&mut Run)) {
        let (offsets, end_offset) = (offsets.start.max(self.start_offset)..offsets.end, self.end_offset());
        if offsets.is_empty() {
            return;
        }
        if end_offset < offsets.end {
            let state = State::Stored(DeliveryState::Available);
            self.runs.insert(end_offset, Run { end_offset: offsets.end, delivery_count: 0, state });
        }
        for offset in [offsets.start, offsets.end] {
            if let Some((_, run)) = self.runs.range_mut(..offset).next_back().filter(|(_, it)| it.end_offset > offset) {
                let rest = run.clone();
                run.end_offset = offset;
                self.runs.insert(offset, rest);
            }
        }
        self.runs.range_mut(offsets).map(|(_, run)| run).for_each(change);
    }

    /// Moves the start offset past the complete records.
    fn advance(&mut self) {
        while let Some(first) = self.runs.first_entry().filter(|first| first.get().is_complete()) {
            self.start_offset = first.remove().end_offset;
        }
    }

    /// Archives the available offsets in a range where the log has nothing to deliver.
    pub fn skip(&mut self, offsets: Range<i64>) {
        let mut has_skipped = false;
        self.change(offsets, |run| {
            if run.is_available() {
                (run.state, has_skipped) = (State::Skipped, true);
            }
        });
        self.has_news |= has_skipped;
        self.advance();
    }

    /// Releases the records whose locks have expired, and returns their number.
    pub fn expire(&mut self, now_ms: i64, limits: &Limits) -> i64 {
        if self.deadline_ms.is_none_or(|deadline_ms| now_ms < deadline_ms) {
            return 0;
        }
        self.release_if(|lock| lock.deadline_ms <= now_ms, limits)
    }

    /// Releases the records of a member whose session has ended.
    pub fn release(&mut self, member_id: &str, limits: &Limits) {
        self.release_if(|lock| *lock.member_id == *member_id, limits);
    }

    fn release_if(&mut self, is_over: impl Fn(&Lock) -> bool, limits: &Limits) -> i64 {
        let mut count = 0;
        for (first_offset, run) in self.runs.iter_mut().filter(|(_, run)| run.lock().is_some_and(&is_over)) {
            run.unlock(DeliveryState::Available, limits);
            count += run.end_offset - first_offset;
        }
        self.has_news |= count > 0;
        self.find_deadline();
        count
    }

    fn find_deadline(&mut self) {
        self.deadline_ms = self.runs.values().filter_map(Run::lock).map(|lock| lock.deadline_ms).min();
    }

    /// A lock that begins now.
    pub(crate) fn new_lock(&mut self, member_id: &MemberId, now_ms: i64, limits: &Limits) -> Lock {
        let deadline_ms = now_ms + i64::from(limits.lock_duration_ms);
        self.deadline_ms = Some(self.deadline_ms.map_or(deadline_ms, |earliest_ms| earliest_ms.min(deadline_ms)));
        Lock { member_id: member_id.clone(), deadline_ms }
    }

    /// The update with all changes since the last write. The caller reports its result with [`SharePartition::end_write`] before it begins
    /// the next.
    pub fn begin_write(&mut self) -> StoredState {
        self.has_news = false;
        let mut update = StoredState::starting_at(self.start_offset);
        for (first_offset, run) in &mut self.runs {
            let (state, is_new) = match &mut run.state {
                State::Stored(state) => (*state, false),
                State::Acquired(_) => continue,
                State::Changing { to, is_sent, .. } => {
                    *is_sent = true;
                    (*to, true)
                }
                // If this write fails, the next leader skips them again.
                State::Skipped => {
                    run.state = State::Stored(DeliveryState::Archived);
                    (DeliveryState::Archived, true)
                }
            };
            if state.is_complete() && *first_offset == update.start_offset {
                update.start_offset = run.end_offset;
                continue;
            }
            if state.is_complete() {
                let count = i32::try_from(run.end_offset - first_offset).unwrap_or(i32::MAX);
                update.complete_count = update.complete_count.saturating_add(count);
            }
            if is_new {
                let (offsets, delivery_count) = (*first_offset..run.end_offset, run.delivery_count);
                push_joined(&mut update.batches, StateBatch { offsets, delivery_count, state });
            }
        }
        update
    }

    /// Completes the changes of the present write, or returns their records to their locks.
    pub fn end_write(&mut self, is_stored: bool) {
        for run in self.runs.values_mut() {
            if let State::Changing { to, lock, is_sent: true } = &run.state {
                run.state = if is_stored { State::Stored(*to) } else { State::Acquired(lock.clone()) };
            }
        }
        self.find_deadline();
        self.advance();
    }

    /// The first records that wait for the dead-letter queue.
    pub fn dead_letters(&self) -> Option<DeadLetters> {
        let (first_offset, run) =
            self.runs.iter().find(|(_, run)| run.state == State::Stored(DeliveryState::Archiving))?;
        Some(DeadLetters { offsets: *first_offset..run.end_offset, delivery_count: run.delivery_count })
    }

    /// Archives records that need not wait for the dead-letter queue any more.
    pub fn archive(&mut self, offsets: Range<i64>) {
        self.change(offsets, |run| {
            if run.state == State::Stored(DeliveryState::Archiving) {
                run.state = State::Skipped;
            }
        });
        self.has_news = true;
        self.advance();
    }
}
