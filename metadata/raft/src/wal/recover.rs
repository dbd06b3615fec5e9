//! Reads the segments of a stopped node.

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
    /// The file system refused.
    #[error("{path}: {source}")]
    Io {
        /// File or directory.
        path: PathBuf,
        /// What it said.
        source: io::Error,
    },
    /// A record does not read that was there once: what this voter has answered for is damaged.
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

/// What the segments say.
#[derive(Debug, Default)]
pub(crate) struct Recovered {
    pub(crate) state: HardState,
    pub(crate) entries: BTreeMap<u64, Entry>,
    pub(crate) segments: Vec<SegmentFile>,
    /// Bytes of the last segment's tail that were being written when the node died.
    pub(crate) torn_bytes: u64,
}

impl Recovered {
    /// Id of the last entry, or of the last that was purged.
    fn last_log_id(&self) -> Option<LogId> {
        self.entries.last_key_value().map(|(_, entry)| *entry.get_log_id()).or(self.state.purged)
    }

    /// Refuses a log that ends before an entry which it once held.
    pub(crate) fn check_holds(&self, held: Option<LogId>) -> Result<(), WalError> {
        let (Some(held), Some(last)) = (held.filter(|held| self.last_log_id() < Some(*held)), self.segments.last())
        else {
            return Ok(());
        };
        let problem = format!("the log ends here, but the later entry {} was already applied", held.index);
        Err(WalError::Corrupt { path: last.path.clone(), position: last.size_bytes, problem })
    }

    /// Cuts the torn tail off.
    pub(crate) fn mend(&self) -> Result<(), WalError> {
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

/// Reads every segment in order and changes nothing: whoever is to write calls [`Recovered::mend`] first.
pub(crate) fn recover(dir: &Path) -> Result<Recovered, WalError> {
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
    let mut recovered = Recovered::default();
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

/// Leaves what follows a purged entry. Entries of an older term do not: a snapshot took their place.
pub(crate) fn drop_purged(entries: &mut BTreeMap<u64, Entry>, purged: LogId) {
    *entries = entries.split_off(&(purged.index + 1));
    if entries.first_key_value().is_some_and(|(_, next)| *next.get_log_id() < purged) {
        entries.clear();
    }
}

fn replay_segment(dir: &Path, sequence: u64, is_last: bool, recovered: &mut Recovered) -> Result<(), WalError> {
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
                // What followed an entry of that index went before this one came.
                recovered.entries.split_off(&index);
                recovered.entries.insert(index, entry);
            }
            Ok(Some(WalRecord::Truncate { since_index })) => {
                recovered.entries.split_off(&since_index);
            }
            // The last write was not acknowledged to anyone before it was synced: torn, it is no loss. Nothing can follow it.
            Err(_) if is_last && !frame::holds_a_whole_one(&rest) => {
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
