//! Epoch markers let recovery check a batch's leader epoch and offset, which its CRC does not cover.
//!
//! The leader epoch checkpoint is written only by a flush, so the newest batches would have nothing to be compared with. Before the
//! first batch of an epoch, the log therefore creates the empty file `<offset>.epoch-<epoch>.deleted`. It says that the batches from
//! there to the next marker have this epoch and consecutive offsets. With `-gaps` after the epoch, it says only the former.
//!
//! The marker has to precede the batch. Recovery assumes that no batch has a higher epoch than the last marker, and
//! would "correct" an intact batch whose marker a crash had prevented. For the same reason, a truncation removes the
//! markers before it cuts, because other batches will be appended at their offsets.
//!
//! Like a [roll marker](super::roll_markers), it needs no sync, and a program that does not maintain it removes it. Removing the oldest
//! marker is always safe, because nothing is assumed about the batches before the first one.

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use kedge_files::names::EPOCH_MARKER;
use kedge_protocol::batch::BatchHeader;

use super::{Appender, PartitionLog};
use crate::error::{LogError, Result};

/// Limits the files of a log whose leader changes often between two flushes.
const MARKERS_MAX: usize = 16;
const GAPS: &str = "-gaps";

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct EpochMarker {
    pub(super) start_offset: i64,
    pub(super) leader_epoch: i32,
    /// A follower has copied batches from a compacted part of its leader's log.
    pub(super) has_gaps: bool,
}

impl EpochMarker {
    pub(super) fn parse(file_name: &str) -> Option<EpochMarker> {
        let (start_offset, rest) = file_name.strip_suffix(".deleted")?.split_once(EPOCH_MARKER)?;
        let marker = EpochMarker {
            start_offset: start_offset.parse().ok().filter(|offset| *offset >= 0)?,
            leader_epoch: rest.trim_end_matches(GAPS).parse().ok().filter(|epoch| *epoch >= 0)?,
            has_gaps: rest.ends_with(GAPS),
        };
        (marker.file_name() == file_name).then_some(marker)
    }

    pub(super) fn file_name(self) -> String {
        let gaps = if self.has_gaps { GAPS } else { "" };
        format!("{:020}{EPOCH_MARKER}{}{gaps}.deleted", self.start_offset, self.leader_epoch)
    }

    fn describes(self, batch: EpochMarker) -> bool {
        self.leader_epoch == batch.leader_epoch && (self.has_gaps || !batch.has_gaps)
    }
}

/// The offset from which all batches were appended without a gap.
pub(super) fn consecutive_from(markers: &BTreeSet<EpochMarker>) -> Option<i64> {
    markers.iter().rev().take_while(|marker| !marker.has_gaps).last().map(|marker| marker.start_offset)
}

impl PartitionLog {
    /// Makes the markers describe these batches, which the caller appends next.
    pub(super) fn create_epoch_markers(&self, appender: &mut Appender, headers: &[BatchHeader]) -> Result<()> {
        let Some(markers) = &mut appender.epoch_markers else { return Ok(()) };
        let mut next_offset = self.log_end_offset();
        // A failed append or a crash has left these without a batch.
        while let Some(unused) = markers.last().copied().filter(|last| last.start_offset >= next_offset) {
            self.remove_epoch_marker(markers, unused)?;
        }
        for header in headers {
            let marker = EpochMarker {
                start_offset: header.base_offset,
                leader_epoch: header.partition_leader_epoch,
                has_gaps: header.base_offset > next_offset,
            };
            next_offset = header.next_offset();
            if marker.leader_epoch < 0 {
                self.keep_last_epoch_markers(markers, 0)?;
            } else if markers.last().is_none_or(|last| !last.describes(marker)) {
                self.add_epoch_marker(markers, marker)?;
            }
        }
        Ok(())
    }

    fn add_epoch_marker(&self, markers: &mut BTreeSet<EpochMarker>, marker: EpochMarker) -> Result<()> {
        let path = self.directory.join(&marker.file_name());
        self.cache.file_system().open(&path, true).map_err(LogError::storage("create", &path))?;
        self.directory_dirty.store(true, Ordering::Release);
        markers.insert(marker);
        // The last synced batch keeps its marker, because a crash can make it the last one. The checkpoint has the earlier epochs.
        let unflushed = markers.iter().filter(|marker| marker.start_offset >= self.recovery_point()).count();
        self.keep_last_epoch_markers(markers, MARKERS_MAX.min(unflushed + 1))
    }

    /// Follows a clean shutdown, and precedes a truncation, which can make a compacted segment the active one.
    pub(super) fn remove_epoch_markers(&self, appender: &mut Appender) -> Result<()> {
        appender.epoch_markers.as_mut().map_or(Ok(()), |markers| self.keep_last_epoch_markers(markers, 0))
    }

    /// Follows a cut that has removed the markers. Recovery checks every other batch against the next one, but the last one needs a marker.
    pub(super) fn mark_last_batch(&self, appender: &mut Appender) {
        let Some(markers) = appender.epoch_markers.as_mut().filter(|markers| markers.is_empty()) else { return };
        // The cut is complete, and the log is usable without the marker.
        if let Err(error) = self.add_marker_of_last_batch(markers) {
            tracing::warn!("cannot record the leader epoch of the last batch of {}: {error}", self.topic_partition);
        }
    }

    fn add_marker_of_last_batch(&self, markers: &mut BTreeSet<EpochMarker>) -> Result<()> {
        let last_offset = self.log_end_offset() - 1;
        let segments = self.segments();
        let Some(segment) = segments.iter().rfind(|segment| segment.base_offset <= last_offset) else { return Ok(()) };
        let Some(header) = segment.find(last_offset)?.map(|batch| batch.header) else { return Ok(()) };
        let leader_epoch = header.partition_leader_epoch;
        if header.last_offset() != last_offset || self.leader_epoch_of(last_offset) != Some(leader_epoch) {
            return Ok(());
        }
        self.add_epoch_marker(markers, EpochMarker { start_offset: header.base_offset, leader_epoch, has_gaps: false })
    }

    fn keep_last_epoch_markers(&self, markers: &mut BTreeSet<EpochMarker>, count: usize) -> Result<()> {
        while let Some(oldest) = markers.first().copied().filter(|_| markers.len() > count) {
            self.remove_epoch_marker(markers, oldest)?;
        }
        Ok(())
    }

    fn remove_epoch_marker(&self, markers: &mut BTreeSet<EpochMarker>, marker: EpochMarker) -> Result<()> {
        self.remove_if_there(&self.directory.join(&marker.file_name()))?;
        markers.remove(&marker);
        Ok(())
    }
}
