//! The share partitions of one partition of `__share_group_state`, as a [state machine](crate::machine) without I/O. The [parent
//! module](super) has the safety argument. Pure.

use std::collections::BTreeMap;

use kedge_metadata_state::{TopicId, TopicIdPartition};
use kedge_protocol::{ErrorCode, internal_topics::SHARE_STATE_TOPIC};
use kedge_share_partition::StoredState;

use super::records::{self, LoadedStates};
use crate::machine::{Effect, Framing, KeyedRecord, Loader, Machine, WaiterId, Write};

/// A share partition: one partition as one group reads it.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct ShareKey {
    /// The group.
    pub group_id: String,
    /// The partition.
    pub id: TopicIdPartition,
}

/// A request about one share partition.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Call {
    /// The group coordinator creates the state, or replaces it.
    Initialize {
        /// The group's epoch.
        state_epoch: i32,
        /// -1 leaves the choice to the leader.
        start_offset: i64,
    },
    /// The partition's leader loads the state, and thereby fences its predecessors.
    Read {
        /// Its leader epoch.
        leader_epoch: i32,
    },
    /// The leader stores changes.
    Write {
        /// The state epoch that it has loaded.
        state_epoch: i32,
        /// Its leader epoch.
        leader_epoch: i32,
        /// The changes.
        update: StoredState,
    },
    /// The group coordinator deletes the state.
    Delete,
    /// Asks for the state without its batches.
    Summarize,
}

/// The answer to a call. Only `Read` and `Summarize` fill it in.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Found {
    /// Rises when the state is replaced.
    pub state_epoch: i32,
    /// That of the last leader that has read the state.
    pub leader_epoch: i32,
    /// The records' states.
    pub stored: StoredState,
}

impl Default for Found {
    fn default() -> Found {
        Found { state_epoch: 0, leader_epoch: 0, stored: StoredState::starting_at(-1) }
    }
}

/// What the coordinator keeps for a share partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) found: Found,
    pub(super) snapshot_epoch: i32,
    /// The updates since the last snapshot.
    pub(super) updates_count: i32,
    /// The offset of its last snapshot that is known to be in the log.
    pub(super) snapshot_offset: Option<i64>,
    /// A write has failed, and no snapshot has succeeded since.
    pub(super) is_in_doubt: bool,
}

/// What becomes true once a record is in the log.
#[derive(Debug)]
pub(crate) struct Then {
    key: ShareKey,
    is_snapshot: bool,
    answer: Option<(WaiterId, Found)>,
}

/// The records below this offset are not needed any more.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Prune(pub(crate) i64);

pub(crate) type Reply = Result<Found, ErrorCode>;

#[derive(Debug)]
pub(crate) struct Core {
    /// `share.coordinator.snapshot.update.records.per.snapshot`.
    updates_per_snapshot: i32,
    wall_ms: i64,
    entries: BTreeMap<ShareKey, Entry>,
    /// The end of this coordinator's last successful write. Everything before it is committed.
    committed_end: Option<i64>,
    /// That end at the last pruning.
    previous_end: i64,
    /// For how many more prunings old snapshots are replaced. Two follow each request, and an idle coordinator then stops writing.
    rounds_count: u8,
    effects: Vec<Effect<Reply, Then, Prune>>,
}

impl Core {
    pub(super) fn call(&mut self, key: ShareKey, call: Call, waiter: WaiterId) {
        if let Err(error) = self.try_call(key, call, waiter) {
            self.effects.push(Effect::Reply(waiter, Err(error)));
        }
    }

    fn try_call(&mut self, key: ShareKey, call: Call, waiter: WaiterId) -> Result<(), ErrorCode> {
        let done = Some((waiter, Found::default()));
        match call {
            Call::Initialize { state_epoch, start_offset } => {
                let known = self.entries.get(&key).map(|entry| entry.found.state_epoch);
                check_epoch(state_epoch, known.unwrap_or(0), ErrorCode::FENCED_STATE_EPOCH)?;
                // The repetition of a request must not make a leader choose the start offset again.
                if !(known == Some(state_epoch) && start_offset < 0) {
                    let found = &mut self.entries.entry(key.clone()).or_default().found;
                    (found.state_epoch, found.stored) = (state_epoch, StoredState::starting_at(start_offset.max(-1)));
                }
                self.write(key, None, done);
            }
            Call::Read { leader_epoch } => {
                let found = &mut self.entries.get_mut(&key).ok_or(ErrorCode::INVALID_REQUEST)?.found;
                check_epoch(leader_epoch, found.leader_epoch, ErrorCode::FENCED_LEADER_EPOCH)?;
                found.leader_epoch = leader_epoch;
                let answer = Some((waiter, found.clone()));
                self.write(key, Some(StoredState::starting_at(-1)), answer);
            }
            Call::Write { state_epoch, leader_epoch, update } => {
                let found = &mut self.entries.get_mut(&key).ok_or(ErrorCode::INVALID_REQUEST)?.found;
                check_epoch(leader_epoch, found.leader_epoch, ErrorCode::FENCED_LEADER_EPOCH)?;
                check_epoch(state_epoch, found.state_epoch, ErrorCode::FENCED_STATE_EPOCH)?;
                found.stored.merge(&update);
                self.write(key, Some(update), done);
            }
            Call::Delete => self.delete(key, done),
            Call::Summarize => {
                let summary = self.entries.get(&key).map_or_else(Found::default, |Entry { found, .. }| Found {
                    stored: StoredState { batches: Vec::new(), ..found.stored },
                    ..*found
                });
                self.effects.push(Effect::Reply(waiter, Ok(summary)));
                return Ok(());
            }
        }
        self.rounds_count = 2;
        Ok(())
    }

    /// Writes an update that is merged already, or the whole state if there is none or a snapshot is due.
    fn write(&mut self, key: ShareKey, update: Option<StoredState>, answer: Option<(WaiterId, Found)>) {
        let entry = self.entries.get_mut(&key).expect("the caller has found or added it");
        let update = update.filter(|_| !entry.is_in_doubt && entry.updates_count < self.updates_per_snapshot);
        let record = match &update {
            Some(update) => {
                entry.updates_count += 1;
                records::update(&key, entry, &update.batches)
            }
            None => {
                (entry.updates_count, entry.snapshot_epoch) = (0, entry.snapshot_epoch.wrapping_add(1));
                records::snapshot(&key, entry, self.wall_ms)
            }
        };
        self.push(record, Then { key, is_snapshot: update.is_none(), answer });
    }

    /// The tombstone is written also for an unknown key, because an earlier one may have failed.
    fn delete(&mut self, key: ShareKey, answer: Option<(WaiterId, Found)>) {
        self.entries.remove(&key);
        self.push(records::tombstone(&key), Then { key, is_snapshot: false, answer });
    }

    fn push(&mut self, record: KeyedRecord, then: Then) {
        self.effects.push(Effect::Write(Write { records: vec![record], framing: Framing::Plain, then }));
    }

    fn keys_where(&self, is_wanted: impl Fn(&ShareKey, &Entry) -> bool) -> Vec<ShareKey> {
        self.entries.iter().filter(|(key, entry)| is_wanted(key, entry)).map(|(key, _)| key.clone()).collect()
    }

    pub(super) fn delete_topics(&mut self, is_deleted: impl Fn(&TopicId) -> bool) {
        for key in self.keys_where(|key, _| is_deleted(&key.id.topic_id)) {
            self.delete(key, None);
        }
    }
}

fn check_epoch(given: i32, known: i32, fenced: ErrorCode) -> Result<(), ErrorCode> {
    match given {
        ..0 => Err(ErrorCode::INVALID_REQUEST),
        _ if given < known => Err(fenced),
        _ => Ok(()),
    }
}

impl Machine for Core {
    const NAME: &'static str = "ShareCoordinator";
    const TOPIC: &'static str = SHARE_STATE_TOPIC;
    const SENDS_MARKERS: bool = false;
    type Settings = i32;
    type Loaded = LoadedStates;
    type Reply = Reply;
    type Then = Then;
    type Errand = Prune;

    fn start(updates_per_snapshot: &i32, loader: Loader<LoadedStates>, _: i64, wall_ms: i64) -> Core {
        Core {
            updates_per_snapshot: *updates_per_snapshot,
            wall_ms,
            previous_end: loader.next_offset(),
            entries: loader.loaded.0,
            committed_end: None,
            rounds_count: 0,
            effects: Vec::new(),
        }
    }

    fn count(&self) -> usize {
        self.entries.len()
    }

    fn set_wall_ms(&mut self, _: i64, wall_ms: i64) {
        self.wall_ms = wall_ms;
    }

    fn next_deadline_ms(&self) -> Option<i64> {
        None
    }

    fn tick(&mut self, _: i64) {}

    /// Prunes the log up to the oldest snapshot that is still needed, and replaces the snapshots that would hold back the next pruning.
    fn expire(&mut self, _: i64) {
        let Some(committed_end) = self.committed_end else { return };
        let oldest = self.entries.values().map(|entry| entry.snapshot_offset).min().unwrap_or(Some(committed_end));
        self.effects.extend(oldest.map(|offset| Effect::Errand(Prune(offset))));
        let (previous_end, has_news) = (self.previous_end, self.rounds_count > 0);
        self.rounds_count = self.rounds_count.saturating_sub(1);
        let is_due = |entry: &Entry| entry.snapshot_offset.is_none_or(|offset| offset < previous_end && has_news);
        for key in self.keys_where(|_, entry| is_due(entry)) {
            self.write(key, None, None);
        }
        self.previous_end = committed_end;
    }

    fn written(&mut self, _: i64, Then { key, is_snapshot, answer }: Then, result: Result<i64, ErrorCode>) {
        self.committed_end = result.ok().map(|offset| offset + 1).or(self.committed_end);
        let mut is_in_doubt = result.is_err();
        if let Some(entry) = self.entries.get_mut(&key) {
            is_in_doubt |= entry.is_in_doubt && !is_snapshot;
            entry.is_in_doubt = is_in_doubt;
            entry.snapshot_offset = result.ok().filter(|_| is_snapshot).or(entry.snapshot_offset);
        }
        let Some((waiter, found)) = answer else { return };
        let reply = match result {
            Err(ErrorCode::NOT_LEADER_OR_FOLLOWER | ErrorCode::KAFKA_STORAGE_ERROR) => Err(ErrorCode::NOT_COORDINATOR),
            _ if is_in_doubt => Err(ErrorCode::COORDINATOR_NOT_AVAILABLE),
            _ => Ok(found),
        };
        self.effects.push(Effect::Reply(waiter, reply));
    }

    fn take_effects(&mut self) -> Vec<Effect<Reply, Then, Prune>> {
        std::mem::take(&mut self.effects)
    }
}
