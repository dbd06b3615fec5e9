//! The manager's part of scrub and repair: it keeps the cleaner away from a repair, and remembers when each log was scrubbed.
//!
//! `partition_log/rewrite.rs` has the argument for what a repair writes. Two rules belong here. A repair and the
//! cleaner use the same `.cleaned` names, so a repair holds the cleaner's claim on the log until its files are gone.
//!
//! And before a compacted log is replaced with another replica's copy, its cleaner checkpoint is reset. The copy may
//! have old values below that checkpoint, whose keys the cleaner would not map again. It could then drop a tombstone
//! and keep the value that the tombstone deletes. A crash between the reset and the swap only costs a cleaning, while
//! the other order could bring deleted keys back.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::{Arc, atomic::Ordering};

use kedge_files::names::SCRUB_CHECKPOINT;

use super::{LogManager, Placed, cleaning::Claim, log_dir::LogDir};
use crate::checkpoint::{read_private_checkpoint, write_private_checkpoint};
use crate::error::{LogError, Result};
use crate::files::FileSystem;
use crate::names::TopicPartition;
use crate::partition_log::{PartitionLog, RepairScope, Rewrite, VerifiedBatches};
use crate::scrub::LostMarkers;

/// A repair that is under way. The log does not change before [`Repair::commit`].
pub struct Repair<'a> {
    manager: &'a LogManager,
    placed: Placed,
    scope: RepairScope,
    /// Dropped before the claim, because the cleaner uses the same file names.
    rewrite: Rewrite,
    _claim: Claim<'a>,
}

impl LogManager {
    /// Begins to write segments of a log again. None while the cleaner works on the log.
    pub fn begin_repair(&self, log: &Arc<PartitionLog>, scope: RepairScope) -> Result<Option<Repair<'_>>> {
        let placed = self.placed(log.topic_partition()).filter(|placed| Arc::ptr_eq(&placed.log, log));
        let placed = placed.ok_or_else(|| LogError::Changed { path: log.directory() })?;
        let Some(claim) = self.cleaning.claim(log.topic_partition()) else { return Ok(None) };
        let rewrite = Rewrite::begin(log.clone(), scope)?;
        Ok(Some(Repair { manager: self, placed, scope, rewrite, _claim: claim }))
    }

    /// Notes that the whole log has just been scrubbed.
    pub fn note_scrubbed(&self, log: &PartitionLog) {
        log.set_scrubbed_at_ms(self.clock.now_ms());
        self.has_new_scrub_times.store(true, Ordering::Release);
    }

    /// Writes the times of the last scrubs, if one has changed. Returns the directories in which that failed.
    pub fn checkpoint_scrub_times(&self) -> Vec<(PathBuf, LogError)> {
        if !self.has_new_scrub_times.swap(false, Ordering::AcqRel) {
            return Vec::new();
        }
        self.in_every_dir(|index, dir| {
            let times = self.offsets_in(index, |log| Some(log.scrubbed_at_ms()), |_| 0);
            write_private_checkpoint(self.file_system(), &dir.path.join(SCRUB_CHECKPOINT), &times)
        })
    }
}

/// If the file is damaged, every log is due.
pub(super) fn read_scrub_times(file_system: &dyn FileSystem, dir: &LogDir) -> Result<BTreeMap<TopicPartition, i64>> {
    match read_private_checkpoint(file_system, &dir.path.join(SCRUB_CHECKPOINT)) {
        Err(LogError::InvalidFile { .. }) => Ok(BTreeMap::new()),
        times => times,
    }
}

impl Repair<'_> {
    /// The offsets whose batches are to be pushed, in order.
    pub fn offsets(&self) -> Range<i64> {
        self.rewrite.offsets()
    }

    /// Writes the next batches.
    pub fn push(&mut self, batches: &VerifiedBatches) -> Result<()> {
        self.rewrite.push(batches).map_err(|error| self.rewrite.explain(error))
    }

    /// Announces, before the first batch, that damaged records of the segment will be left out. `lost_markers` are those that an
    /// earlier pass has found. They are written among the batches.
    pub fn accept_loss(&mut self, lost_markers: LostMarkers) -> Result<()> {
        let cleaned_to = self.manager.dirs[self.placed.dir].cleaned_offset(self.placed.log.topic_partition());
        self.rewrite.accept_loss(lost_markers, cleaned_to).map_err(|error| self.rewrite.explain(error))
    }

    /// Ends a pass that [accepts a loss](Repair::accept_loss), and returns the transaction markers that the new segment still lacks.
    pub fn lost_markers(&mut self) -> Result<LostMarkers> {
        self.rewrite.lost_markers().map_err(|error| self.rewrite.explain(error))
    }

    /// Replaces the old segments. With `saves`, they are kept like truncated records, and their new paths are returned.
    pub fn commit(mut self, saves: bool) -> Result<Vec<PathBuf>> {
        let manager = self.manager;
        let topic_partition = self.placed.log.topic_partition();
        let mut moves_to = None;
        if self.scope == RepairScope::WholeLog {
            // The new segments may have values that a tombstone deletes. Compaction has to see them before it drops the tombstone.
            manager.dirs[self.placed.dir].reset_cleaned_offset(manager.file_system(), topic_partition)?;
            // A move to another log directory has copied some of the old segments, and begins again.
            moves_to = manager.future_directory_id_of(topic_partition);
            manager.delete_future(topic_partition)?;
        }
        let saved = self.rewrite.commit(saves).map_err(|error| self.rewrite.explain(error));
        if let Some(directory_id) = moves_to {
            manager.create_future(topic_partition, directory_id)?;
        }
        let saved = saved?;
        manager.cleaning.forget(topic_partition);
        Ok(saved)
    }
}
