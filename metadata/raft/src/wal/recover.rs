//! Reads the segments of a stopped voter. [The parent module](super) explains what may be cut, and what is an error.

use std::{
    collections::BTreeMap,
    fs, io,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use kedge_files::names::RAFT_SEGMENT;
use openraft::RaftLogId;

use super::frame::{self, HardState, WalRecord};
use crate::{
    types::{Entry, LogId},
    validation,
};

/// Why the Raft log cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum WalError {
    /// A file operation failed.
    #[error("{path}: {source}")]
    Io {
        /// File or directory.
        path: PathBuf,
        /// The error of the file system.
        source: io::Error,
    },
    /// A record that was once complete cannot be read, so a vote or an acknowledged entry may be lost.
    #[error(
        "{path} at byte {position}: {problem}. The Raft log is damaged, so this voter cannot start. Nothing was changed. \
         If the other voters have a leader, run kedge metadata-quorum reset-controller. Otherwise run \
         kedge metadata-quorum recover (docs/recovery.md)"
    )]
    Corrupt {
        /// The segment.
        path: PathBuf,
        /// Where the record starts.
        position: u64,
        /// What is wrong.
        problem: String,
    },
    /// The writer has stopped after an earlier error.
    #[error("the Raft log writer has stopped: {0}")]
    Stopped(String),
}

impl WalError {
    pub(crate) fn io(path: &Path) -> impl FnOnce(io::Error) -> WalError + use<> {
        let path = path.to_owned();
        move |source| WalError::Io { path, source }
    }
}

/// A segment file and the highest index of an entry in it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SegmentFile {
    pub(crate) path: PathBuf,
    pub(crate) sequence: u64,
    pub(crate) last_index: Option<u64>,
    pub(crate) size_bytes: u64,
}

/// The content of the segments.
#[derive(Debug, Default)]
pub(crate) struct RecoveredWal {
    pub(crate) state: HardState,
    pub(crate) entries: BTreeMap<u64, Entry>,
    pub(crate) segments: Vec<SegmentFile>,
    /// Bytes of the last segment's tail that were being written when the node died.
    pub(crate) torn_bytes: u64,
}

impl RecoveredWal {
    /// Id of the last entry, or of the last that was purged.
    fn last_log_id(&self) -> Option<LogId> {
        self.entries.last_key_value().map(|(_, entry)| *entry.get_log_id()).or(self.state.purged)
    }

    /// Fails if the log ends before `held`, an entry that the state machine has applied from it. Entries are synced before they are
    /// applied, so no crash explains that.
    pub(crate) fn check_holds(&self, held: Option<LogId>) -> Result<(), WalError> {
        let (Some(held), Some(last)) = (held.filter(|held| self.last_log_id() < Some(*held)), self.segments.last())
        else {
            return Ok(());
        };
        let problem = format!("the log ends here, but the later entry {} was already applied", held.index);
        Err(WalError::Corrupt { path: last.path.clone(), position: last.size_bytes, problem })
    }

    /// Cuts the torn tail off.
    pub(crate) fn repair(&self) -> Result<(), WalError> {
        let Some(last) = self.segments.last().filter(|_| self.torn_bytes > 0) else { return Ok(()) };
        tracing::warn!(path = %last.path.display(), bytes = self.torn_bytes, "truncating an incomplete write at the end of the Raft log");
        let file = fs::OpenOptions::new().write(true).open(&last.path).map_err(WalError::io(&last.path))?;
        file.set_len(last.size_bytes).and_then(|()| file.sync_all()).map_err(WalError::io(&last.path))
    }
}

/// Path of the segment with this sequence number.
pub(crate) fn segment_path(dir: &Path, sequence: u64) -> PathBuf {
    dir.join(format!("{sequence:020}{RAFT_SEGMENT}"))
}

/// Reads every segment in order and changes nothing: whoever is to write calls [`RecoveredWal::repair`] first.
pub(crate) fn recover(dir: &Path) -> Result<RecoveredWal, WalError> {
    let mut sequences = Vec::new();
    for file in fs::read_dir(dir).map_err(WalError::io(dir))? {
        let file = file.map_err(WalError::io(dir))?;
        let name = file.file_name();
        let Some(sequence) =
            name.to_str().and_then(|name| name.strip_suffix(RAFT_SEGMENT)).and_then(|s| s.parse().ok())
        else {
            continue;
        };
        sequences.push(sequence);
    }
    sequences.sort_unstable();
    let mut recovered = RecoveredWal::default();
    for (position, sequence) in sequences.iter().enumerate() {
        let is_last = position + 1 == sequences.len();
        replay_segment(dir, *sequence, is_last, &mut recovered)?;
    }
    let purged = recovered.state.purged;
    if let Some(purged) = purged {
        drop_purged(&mut recovered.entries, purged);
    }
    check_consecutive(dir, purged.map(|log_id| log_id.index), &recovered.entries)?;
    Ok(recovered)
}

/// Removes the entries up to `purged`, and the later ones too if they cannot follow it.
///
/// A snapshot from the leader can end in a later term than the entries that this voter has after its index. Terms never decrease within a
/// log, so those entries are from a deposed leader. If they stayed, the voter would report a last log ID below that of its own snapshot,
/// and could vote for a candidate that lacks committed entries.
pub(crate) fn drop_purged(entries: &mut BTreeMap<u64, Entry>, purged: LogId) {
    *entries = entries.split_off(&(purged.index + 1));
    if entries.first_key_value().is_some_and(|(_, next)| *next.get_log_id() < purged) {
        entries.clear();
    }
}

/// Whether the unreadable rest of a segment is a write that a crash has interrupted, and may therefore be cut.
///
/// Nobody is told of a write before it is synced, so cutting an interrupted one loses nothing. It can only be at the end of the last
/// segment. If the rest contains a record with a valid checksum, then either a synced record before it was damaged later, or a newer
/// version of Kedge has written a kind of record that this one does not know. A cut could then forget a vote or an acknowledged entry.
fn is_torn_tail(is_last_segment: bool, rest: &[u8]) -> bool {
    is_last_segment && !frame::contains_whole_record(rest)
}

fn replay_segment(dir: &Path, sequence: u64, is_last: bool, recovered: &mut RecoveredWal) -> Result<(), WalError> {
    let path = segment_path(dir, sequence);
    let content = Bytes::from(fs::read(&path).map_err(WalError::io(&path))?);
    let mut rest = content.clone();
    let mut last_index = None;
    loop {
        let position = (content.len() - rest.len()) as u64;
        match frame::take(&mut rest) {
            Ok(None) => break,
            Ok(Some(WalRecord::State(state))) => recovered.state = state,
            Ok(Some(WalRecord::Entry(entry))) => {
                let index = entry.get_log_id().index;
                last_index = last_index.max(Some(index));
                // An entry replaces an earlier one with its index, and all after that. This is how a rewritten segment overrides the older
                // ones that a crash has left.
                recovered.entries.split_off(&index);
                recovered.entries.insert(index, entry);
            }
            Ok(Some(WalRecord::Truncate { since_index })) => {
                recovered.entries.split_off(&since_index);
            }
            Err(_) if is_torn_tail(is_last, &rest) => {
                recovered.torn_bytes = rest.len() as u64;
                break;
            }
            Err(error) => return Err(WalError::Corrupt { path, position, problem: error.to_string() }),
        }
    }
    let size_bytes = content.len() as u64 - recovered.torn_bytes;
    recovered.segments.push(SegmentFile { path, sequence, last_index, size_bytes });
    Ok(())
}

fn check_consecutive(dir: &Path, purged: Option<u64>, entries: &BTreeMap<u64, Entry>) -> Result<(), WalError> {
    let mut expected = purged.map(|index| index + 1);
    for index in entries.keys().copied() {
        if expected.is_some_and(|expected| expected != index) {
            let problem = format!("entry {} is missing before entry {index}", expected.unwrap_or_default());
            return Err(WalError::Corrupt { path: dir.to_owned(), position: 0, problem });
        }
        expected = Some(index + 1);
    }
    let mut neighbours = entries.values().zip(entries.values().skip(1));
    neighbours
        .try_for_each(|(previous, next)| validation::succession(Some(previous.log_id), next.log_id))
        .map_err(|error| WalError::Corrupt { path: dir.to_owned(), position: 0, problem: error.problem })
}
