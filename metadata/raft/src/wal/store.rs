//! openraft's log storage on the write-ahead segments.

use std::{
    collections::BTreeMap,
    fmt::Debug,
    io,
    ops::{Bound, RangeBounds},
    path::Path,
    sync::{Arc, Weak},
};

use openraft::{
    LogState, RaftLogId, RaftLogReader,
    storage::{LogFlushed, RaftLogStorage},
};
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{oneshot, watch};

use super::{
    frame::{self, HardState, WalRecord},
    recover::{SegmentFile, WalError, drop_purged, recover, segment_path},
    writer::{Command, Done, Job, WriteThread, Writer},
};
use crate::{
    files,
    limits::APPEND_SIZE_BYTES,
    types::{Entry, LogId, StorageError, StorageIoError, TypeConfig, Vote, leader_epoch_of},
};

/// The Raft log and vote of one node.
pub struct WalStore {
    shared: Arc<Mutex<Shared>>,
    writer: Arc<Writer>,
    durable: Option<watch::Receiver<DurableState>>,
}

/// How much of the log the state machine can do without.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DurableState {
    /// Index of the last entry whose effect is on disk, in the derived log or in a snapshot.
    pub(crate) index: Option<u64>,
    /// The state machine has stopped and will not get any further.
    pub(crate) stopped: bool,
}

/// Reads entries for replication and for applying.
#[derive(Clone)]
pub struct WalReader {
    shared: Arc<Mutex<Shared>>,
}

#[derive(Default)]
struct Shared {
    state: HardState,
    entries: BTreeMap<u64, Entry>,
}

impl WalReader {
    fn shared(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock()
    }

    pub(crate) fn vote(&self) -> Vote {
        self.shared().state.vote.unwrap_or_default()
    }

    /// The ID of the last entry, or of the last one that was purged.
    pub(crate) fn last_log_id(&self) -> Option<LogId> {
        let shared = self.shared();
        shared.entries.last_key_value().map(|(_, entry)| *entry.get_log_id()).or(shared.state.purged)
    }

    /// The entries that follow this one without a gap.
    pub(crate) fn entries_after(&self, log_id: Option<LogId>) -> Vec<Entry> {
        let first = log_id.map_or(0, |log_id| log_id.index + 1);
        let shared = self.shared();
        let consecutive = shared
            .entries
            .range(first..)
            .map(|(_, entry)| entry)
            .zip(first..)
            .take_while(|(entry, index)| entry.log_id.index == *index);
        consecutive.map(|(entry, _)| entry.clone()).collect()
    }
}

/// Writes a Raft log into a directory that does not exist yet. `purged` is the entry before the first of `entries`.
pub(crate) fn create(
    dir: &Path,
    vote: Vote,
    purged: Option<LogId>,
    entries: impl IntoIterator<Item = Entry>,
) -> io::Result<()> {
    let frames = frames_of(HardState { vote: Some(vote), committed: None, purged }, entries);
    files::create_dir(dir)?;
    files::replace(&segment_path(dir, 1), &frames)
}

/// Turns the stored vote of a term that this node had won into a plain vote for itself.
///
/// openraft would otherwise resume as the leader of that term without an election. Kedge needs each leader epoch to belong to one process:
/// the epoch is the controller's fence, and a recovery takes two copies of one era for equal (see `kedge_metadata_state::Era`). The vote
/// itself stays, so the node cannot elect another leader in that term.
fn forget_own_leadership(vote: &mut Vote, node_id: u64) {
    if vote.leader_id().voted_for() == Some(node_id) {
        vote.committed = false;
    }
}

/// A segment that has a whole log.
fn frames_of(state: HardState, entries: impl IntoIterator<Item = Entry>) -> Vec<u8> {
    let mut frames = Vec::new();
    frame::put(&mut frames, &WalRecord::State(state));
    for entry in entries {
        frame::put(&mut frames, &WalRecord::Entry(entry));
    }
    frames
}

impl WalStore {
    /// Opens the directory, creating it if necessary, and recovers what is in it.
    ///
    /// A term that this node had won comes back as not won (`forget_own_leadership`).
    pub fn open(dir: &Path, node_id: u64) -> Result<WalStore, WalError> {
        WalStore::open_with_applied(dir, node_id, None, WriteThread::Dedicated)
    }

    /// The same for a log from which the entry `held` has been applied. If the log lacks it, more than a torn tail is lost.
    pub(crate) fn open_with_applied(
        dir: &Path,
        node_id: u64,
        held: Option<LogId>,
        write_thread: WriteThread,
    ) -> Result<WalStore, WalError> {
        files::create_dir(dir).map_err(WalError::io(dir))?;
        let mut recovered = recover(dir)?;
        recovered.check_holds(held)?;
        recovered.repair()?;
        if let Some(vote) = &mut recovered.state.vote {
            forget_own_leadership(vote, node_id);
        }
        let writer = Writer::start(dir, recovered.segments, recovered.state, write_thread)?;
        let shared = Shared { state: recovered.state, entries: recovered.entries };
        Ok(WalStore { shared: Arc::new(Mutex::new(shared)), writer: Arc::new(writer), durable: None })
    }

    pub(crate) fn reader(&self) -> WalReader {
        WalReader { shared: self.shared.clone() }
    }

    pub(crate) fn repairer(&self) -> WalRepairer {
        WalRepairer { shared: self.shared.clone(), writer: Arc::downgrade(&self.writer) }
    }

    /// Whether this voter has ever voted.
    pub(crate) fn has_voted(&self) -> bool {
        self.shared().state.vote.is_some()
    }

    /// Makes sure that this voter grants no further vote in this term or an earlier one, by storing a vote for itself. Returns the highest
    /// term that it knows of.
    #[expect(clippy::result_large_err, reason = "the error type is openraft's")]
    pub(crate) async fn raise_vote(&mut self, term: u64, node_id: u64) -> Result<u64, StorageError> {
        let voted = self.read_vote().await?.map_or(0, |vote| vote.leader_id().term);
        if term > voted {
            self.save_vote(&Vote::new(term, node_id)).await?;
        }
        Ok(term.max(voted))
    }

    /// Makes `purge` wait for the state machine: openraft purges what a snapshot covers while that snapshot is still being
    /// installed, and a crash between the two would leave neither.
    pub(crate) fn purge_after(mut self, durable: watch::Receiver<DurableState>) -> WalStore {
        self.durable = Some(durable);
        self
    }

    fn shared(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock()
    }

    /// Applies a change to the memory copy and queues the same for the disk, in one order for both.
    fn change(
        &self,
        sync: bool,
        done: Option<Done>,
        change: impl FnOnce(&mut Shared, &mut Vec<u8>) -> Option<u64>,
    ) -> Result<(), WalError> {
        let mut shared = self.shared();
        let mut frames = Vec::new();
        let last_index = change(&mut shared, &mut frames);
        self.writer.send(Job::Write(Command { frames, last_index, state: shared.state, sync, done }))
    }

    /// The same, and waits for the disk.
    async fn change_synced(
        &self,
        change: impl FnOnce(&mut Shared, &mut Vec<u8>) -> Option<u64>,
    ) -> Result<(), WalError> {
        let (sender, receiver) = oneshot::channel();
        let done: Done = Box::new(move |outcome| {
            let _ = sender.send(outcome);
        });
        self.change(true, Some(done), change)?;
        match receiver.await {
            Ok(Ok(())) => Ok(()),
            Ok(Err(error)) => Err(WalError::Stopped(error.to_string())),
            Err(_) => Err(WalError::Stopped("its thread has exited".to_owned())),
        }
    }
}

/// A scrub's access to the segments. It does not keep the writer's thread from ending with the store.
pub(crate) struct WalRepairer {
    shared: Arc<Mutex<Shared>>,
    writer: Weak<Writer>,
}

impl WalRepairer {
    /// The segments, and how much has been written to each. There are none once the store has stopped.
    pub(crate) async fn segments(&self) -> Vec<SegmentFile> {
        let (sender, receiver) = oneshot::channel();
        match self.send(Job::List(sender)) {
            Ok(()) => receiver.await.unwrap_or_default(),
            Err(_) => Vec::new(),
        }
    }

    /// Replaces the segments with the log in memory. The old ones stay in use if the new one cannot be written.
    pub(crate) async fn rewrite(&self) -> io::Result<()> {
        let (sender, receiver) = oneshot::channel();
        {
            // The lock keeps later changes behind this job.
            let shared = self.shared.lock();
            let frames = frames_of(shared.state, shared.entries.values().cloned());
            let last_index = shared.entries.last_key_value().map(|(index, _)| *index);
            let done: Done = Box::new(move |outcome| drop(sender.send(outcome)));
            self.send(Job::Rewrite { frames, last_index, done }).map_err(io::Error::other)?;
        }
        receiver.await.map_err(io::Error::other)?
    }

    fn send(&self, job: Job) -> Result<(), WalError> {
        self.writer.upgrade().ok_or_else(|| WalError::Stopped("its thread has exited".to_owned()))?.send(job)
    }
}

/// Changes the state besides the entries.
fn change_state(change: impl FnOnce(&mut HardState)) -> impl FnOnce(&mut Shared, &mut Vec<u8>) -> Option<u64> {
    |shared, frames| {
        change(&mut shared.state);
        frame::put(frames, &WalRecord::State(shared.state));
        None
    }
}

/// openraft asks for a range that ends before its start if it commits an entry below one that it has applied. Both `BTreeMap::range`
/// and openraft itself, given no entries, would then panic.
fn read_range(shared: &Shared, range: impl RangeBounds<u64>) -> io::Result<impl Iterator<Item = &Entry>> {
    if let (Bound::Included(start), Bound::Included(end) | Bound::Excluded(end)) =
        (range.start_bound(), range.end_bound())
        && start > end
    {
        return Err(io::Error::other(format!(
            "the entries from {start} to {end} were requested, so the Raft log and the applied metadata have \
             different histories"
        )));
    }
    Ok(shared.entries.range(range).map(|(_, entry)| entry))
}

impl RaftLogReader<TypeConfig> for WalReader {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, StorageError> {
        let shared = self.shared();
        Ok(read_range(&shared, range).map_err(|error| StorageIoError::read_logs(&error))?.cloned().collect())
    }

    /// At least one entry, and then as many as fit into one append request.
    async fn limited_get_log_entries(&mut self, start: u64, end: u64) -> Result<Vec<Entry>, StorageError> {
        let shared = self.shared();
        let mut size_bytes = 0;
        let mut entries = Vec::new();
        for entry in read_range(&shared, start..end).map_err(|error| StorageIoError::read_logs(&error))? {
            size_bytes += frame::entry_size_bytes(entry);
            if !entries.is_empty() && size_bytes > APPEND_SIZE_BYTES {
                break;
            }
            entries.push(entry.clone());
        }
        Ok(entries)
    }
}

impl RaftLogReader<TypeConfig> for WalStore {
    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + Send>(
        &mut self,
        range: RB,
    ) -> Result<Vec<Entry>, StorageError> {
        self.reader().try_get_log_entries(range).await
    }
}

impl RaftLogStorage<TypeConfig> for WalStore {
    type LogReader = WalReader;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, StorageError> {
        let shared = self.shared();
        let last_purged_log_id = shared.state.purged;
        let last = shared.entries.last_key_value().map(|(_, entry)| *entry.get_log_id());
        Ok(LogState { last_purged_log_id, last_log_id: last.or(last_purged_log_id) })
    }

    async fn get_log_reader(&mut self) -> WalReader {
        self.reader()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), StorageError> {
        if leader_epoch_of(vote.leader_id().term).is_none() {
            let problem = format!("Raft term {} exceeds the largest Kafka leader epoch", vote.leader_id().term);
            return Err(StorageIoError::write_vote(openraft::AnyError::error(problem)).into());
        }
        self.change_synced(change_state(|state| state.vote = Some(*vote)))
            .await
            .map_err(|error| StorageIoError::write_vote(&error).into())
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, StorageError> {
        Ok(self.shared().state.vote)
    }

    /// Not synced by itself, because it only saves work after a restart. The next sync includes it.
    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), StorageError> {
        self.change(false, None, change_state(|state| state.committed = committed))
            .map_err(|error| StorageIoError::write(&error).into())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, StorageError> {
        // openraft applies the entries up to this one at startup, so it must not lie beyond the end of the log.
        let shared = self.shared();
        let last = shared.entries.last_key_value().map(|(_, entry)| *entry.get_log_id()).or(shared.state.purged);
        Ok(shared.state.committed.min(last))
    }

    async fn append<I>(&mut self, entries: I, callback: LogFlushed<TypeConfig>) -> Result<(), StorageError>
    where
        I: IntoIterator<Item = Entry> + Send,
        I::IntoIter: Send,
    {
        let done: Done = Box::new(move |outcome| callback.log_io_completed(outcome));
        self.change(true, Some(done), |shared, frames| {
            let mut last_index = None;
            for entry in entries {
                let index = entry.get_log_id().index;
                last_index = Some(index);
                let record = WalRecord::Entry(entry);
                frame::put(frames, &record);
                if let WalRecord::Entry(entry) = record {
                    shared.entries.insert(index, entry);
                }
            }
            last_index
        })
        .map_err(|error| StorageIoError::write_logs(&error).into())
    }

    /// Synced, because a snapshot may be installed next. If a power loss undid the truncation, the entries would come back after that
    /// snapshot.
    async fn truncate(&mut self, log_id: LogId) -> Result<(), StorageError> {
        self.change_synced(|shared, frames| {
            shared.entries.split_off(&log_id.index);
            frame::put(frames, &WalRecord::Truncate { since_index: log_id.index });
            None
        })
        .await
        .map_err(|error| StorageIoError::write_logs(&error).into())
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), StorageError> {
        if let Some(durable) = &mut self.durable {
            let enough = |durable: &DurableState| durable.stopped || durable.index >= Some(log_id.index);
            let reached = durable.wait_for(enough).await.map(|durable| !durable.stopped).unwrap_or(false);
            if !reached {
                let problem = openraft::AnyError::error("the state machine stopped before its state was on disk");
                return Err(StorageIoError::write_logs(problem).into());
            }
        }
        self.change(false, None, |shared, frames| {
            shared.state.purged = Some(log_id);
            drop_purged(&mut shared.entries, log_id);
            frame::put(frames, &WalRecord::State(shared.state));
            None
        })
        .map_err(|error| StorageIoError::write_logs(&error).into())
    }
}
