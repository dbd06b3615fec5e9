//! What a replica's log knows of its own start and files, so that it notices if one is lost (`docs/decisions/durability.md#how-complete-a-log-is`).
//!
//! Each fact is the name of an empty file in the log's directory:
//!
//! - `kedge-start-<offset>.deleted` has the log start offset. It is renamed before the log starts anywhere else.
//! - `kedge-segment-<base offset>-<bytes>-<CRC>.deleted` has a segment's size, and the CRC of its transaction index. It is created once
//!   the segment is synced, and removed before the segment changes or goes.
//!
//! The rule for both is that a marker never claims a file that a crash could leave missing or different. If a segment's
//! marker were created before the sync, or removed after the segment, a crash in between would look like a lost file.
//! The replica would fill it with zeros, and wait for the repair of records that may be nowhere. If retention removed
//! the first segment before it renamed the start marker, the same would happen to records that were meant to go.
//!
//! A journaling file system commits the changes of a directory in order, so no crash leaves a marker that claims too much, and none
//! needs a sync. Apache Kafka and Kedge 0.2.0 remove all `.deleted` files when they load a log, so no marker outlives their changes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use kedge_files::names::{SEGMENT_MARKER, START_MARKER};
use parking_lot::Mutex;

use super::{Appender, PartitionLog};
use crate::error::{LogError, Result};
use crate::segment::Segment;

const NO_START: i64 = -1;

/// The name of the marker of a log start offset.
pub(super) fn start_marker_name(offset: i64) -> String {
    format!("{START_MARKER}{offset}.deleted")
}

pub(super) fn parse_start_marker(file_name: &str) -> Option<i64> {
    let offset = file_name.strip_prefix(START_MARKER)?.strip_suffix(".deleted")?.parse().ok()?;
    (offset >= 0 && start_marker_name(offset) == file_name).then_some(offset)
}

/// What a segment was like when it was synced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct SegmentRecord {
    pub(super) base_offset: i64,
    pub(super) size_bytes: u64,
    /// That of its transaction index, which is 0 without entries.
    pub(super) aborted_crc: u32,
}

impl SegmentRecord {
    fn of(segment: &Segment) -> Result<SegmentRecord> {
        let aborted_crc = segment.transaction_index.crc()?;
        Ok(SegmentRecord { base_offset: segment.base_offset, size_bytes: segment.size_bytes(), aborted_crc })
    }

    pub(super) fn parse(file_name: &str) -> Option<SegmentRecord> {
        let mut fields = file_name.strip_prefix(SEGMENT_MARKER)?.strip_suffix(".deleted")?.split('-');
        let record = SegmentRecord {
            base_offset: fields.next()?.parse().ok()?,
            size_bytes: fields.next()?.parse().ok()?,
            aborted_crc: fields.next()?.parse().ok()?,
        };
        (record.file_name() == file_name).then_some(record)
    }

    pub(super) fn file_name(self) -> String {
        format!("{SEGMENT_MARKER}{}-{}-{}.deleted", self.base_offset, self.size_bytes, self.aborted_crc)
    }
}

/// The markers in a log's directory.
pub(super) struct FileMarkers {
    /// False unless the log is a replica's.
    are_kept: bool,
    /// It changes only under the append lock. A log that never had a record has none.
    start_offset: AtomicI64,
    /// By base offset. Its lock is held while their files change, and is taken last.
    segments: Mutex<BTreeMap<i64, SegmentRecord>>,
}

impl FileMarkers {
    pub(super) fn new(
        are_kept: bool,
        start_offset: Option<i64>,
        segments: BTreeMap<i64, SegmentRecord>,
    ) -> FileMarkers {
        FileMarkers {
            are_kept,
            start_offset: AtomicI64::new(start_offset.unwrap_or(NO_START)),
            segments: Mutex::new(segments),
        }
    }

    pub(super) fn are_kept(&self) -> bool {
        self.are_kept
    }
}

impl PartitionLog {
    /// Records the start and the segments of a log that another program has used last. Its topic must not be a tiered one.
    pub(crate) fn adopt_files(&self) -> Result<()> {
        let _flush = self.flush_lock();
        let appender = self.appender();
        if self.log_end_offset() > 0 {
            self.record_present_start(&appender)?;
        }
        self.record_synced_segments()
    }

    /// False for a log without records, and until [`PartitionLog::adopt_files`] for one that another program has used last.
    pub(crate) fn has_recorded_start(&self) -> bool {
        self.file_markers.start_offset.load(Ordering::Relaxed) != NO_START
    }

    pub(super) fn record_present_start(&self, appender: &Appender) -> Result<()> {
        match self.file_markers.start_offset.load(Ordering::Relaxed) {
            NO_START => self.record_start(appender, self.log_start_offset()),
            _ => Ok(()),
        }
    }

    /// Has to precede every change of the log start offset.
    pub(super) fn record_start(&self, _: &Appender, start_offset: i64) -> Result<()> {
        let recorded = self.file_markers.start_offset.load(Ordering::Relaxed);
        if !self.file_markers.are_kept || recorded == start_offset {
            return Ok(());
        }
        let former = (recorded != NO_START).then(|| start_marker_name(recorded));
        self.replace_marker(former, &start_marker_name(start_offset))?;
        self.file_markers.start_offset.store(start_offset, Ordering::Relaxed);
        Ok(())
    }

    /// Makes the log start offset survive a power loss. It survives a crash of the process from the moment at which it moves.
    pub fn sync_log_start(&self) -> Result<()> {
        self.sync_directory()
    }

    /// Records the sealed segments that are durable, and are not recorded yet. The caller holds the flush lock.
    pub(super) fn record_synced_segments(&self) -> Result<()> {
        let recovery_point = self.recovery_point_to_checkpoint();
        let segments = self.peek_segments();
        let is_new = |pair: &&[Arc<Segment>]| {
            pair[1].base_offset <= recovery_point
                && !self.file_markers.segments.lock().contains_key(&pair[0].base_offset)
        };
        segments.windows(2).filter(is_new).try_for_each(|pair| self.record_segment(&pair[0]))
    }

    /// Records what a log that is closed adds to that: the transaction index of its active segment, if it has one.
    pub(super) fn record_closed_segments(&self) -> Result<()> {
        self.record_synced_segments()?;
        let active = self.active_segment();
        match active.transaction_index.last()? {
            Some(_) => self.record_segment(&active),
            None => self.forget_segment(&active),
        }
    }

    pub(super) fn record_segment(&self, segment: &Segment) -> Result<()> {
        if !self.file_markers.are_kept {
            return Ok(());
        }
        let record = SegmentRecord::of(segment)?;
        let mut records = self.file_markers.segments.lock();
        let former = records.get(&segment.base_offset).copied();
        if former != Some(record) {
            self.replace_marker(former.map(SegmentRecord::file_name), &record.file_name())?;
            records.insert(segment.base_offset, record);
        }
        Ok(())
    }

    /// Has to precede every change of a sealed segment's size or transaction index, its removal, and a roll.
    pub(super) fn forget_segment(&self, segment: &Segment) -> Result<()> {
        let mut records = self.file_markers.segments.lock();
        if let Some(record) = records.get(&segment.base_offset) {
            self.remove_if_there(&self.directory.join(&record.file_name()))?;
            records.remove(&segment.base_offset);
        }
        Ok(())
    }

    pub(super) fn replace_marker(&self, former: Option<String>, name: &str) -> Result<()> {
        let file_system = self.cache.file_system();
        let path = self.directory.join(name);
        let replaced = match former.map(|former| file_system.rename(&self.directory.join(&former), &path)) {
            Some(Err(error)) if error.kind() != std::io::ErrorKind::NotFound => Err(error),
            Some(Ok(())) => Ok(()),
            Some(Err(_)) | None => file_system.open(&path, true).map(drop),
        };
        replaced.map_err(LogError::storage("create", &path))
    }
}
