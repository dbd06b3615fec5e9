//! Reads: a range of a segment file for a fetch, and offsets by timestamp.

mod check;
mod slice_file;

use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use kedge_protocol::batch::{BatchIter, RecordView};

use super::PartitionLog;
use crate::error::{LogError, Result, misplaced};
use crate::files::read_full;
use crate::segment::{BatchPosition, Segment};

pub use check::SliceCheck;
pub use slice_file::SliceFile;

/// A range of a segment file: whole batches from the one that holds the fetch offset on; only the last may be torn by the size limit.
#[derive(Clone)]
pub struct FetchSlice {
    /// None if the slice is empty. It stays readable even when the segment is deleted, except after [`FetchSlice::limit_descriptor`].
    pub file: Option<SliceFile>,
    /// Where the slice starts in the file, in bytes.
    pub position: u64,
    /// Its size, in bytes.
    pub size_bytes: usize,
    /// The first batch is larger than the size limit and was cut. A fetch that must make progress asks with `min_one_batch`.
    pub first_batch_incomplete: bool,
    /// What can be read goes on in the next segment: a wait would not make the slice larger.
    pub is_at_segment_end: bool,
    /// This process has just appended its batches, so they do not come from the disk.
    pub is_recent: bool,
    /// Log start offset at the time of the read.
    pub log_start_offset: i64,
    /// Log end offset at the time of the read.
    pub log_end_offset: i64,
    /// The segment it lies in.
    pub(super) segment_base_offset: i64,
    path: PathBuf,
    /// Where its segment ends, or where known damage begins.
    readable_end: u64,
    /// The next segment's base offset, or the log end offset.
    offset_limit: i64,
}

impl FetchSlice {
    /// Whether there is nothing to send.
    pub fn is_empty(&self) -> bool {
        self.size_bytes == 0
    }

    /// For a slice that a client may keep for long: closes its file if descriptors are scarce. See [`SliceFile`].
    pub fn limit_descriptor(&mut self) {
        if let Some(file) = &mut self.file {
            file.limit_descriptor();
        }
    }

    /// The bytes, read into memory; where `sendfile` cannot be used.
    pub fn read_bytes(&self) -> Result<Bytes> {
        let Some(file) = self.file.as_ref().map_or(Ok(None), SliceFile::get)? else { return Ok(Bytes::new()) };
        let mut buffer = vec![0; self.size_bytes];
        let read = read_full(&*file, &mut buffer, self.position);
        let read = read.map_err(|error| LogError::storage("read", &self.path)(error))?;
        // A truncation may have taken the end of the range since.
        buffer.truncate(read);
        Ok(Bytes::from(buffer))
    }

    /// The error for a batch that cannot have this offset where it is stored.
    fn misplaced_batch(&self, position: u64, base_offset: i64) -> LogError {
        LogError::Corrupt { path: self.path.clone(), position, source: misplaced(base_offset) }
    }
}

/// Answer to a timestamp look-up.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TimestampedOffset {
    /// Timestamp of the record, in milliseconds.
    pub timestamp_ms: i64,
    /// Its offset.
    pub record_offset: i64,
    /// Leader epoch of its batch, −1 if unknown.
    pub leader_epoch: i32,
}

impl PartitionLog {
    /// Runs a read that a truncation, a deletion or the cleaner may disturb by removing its files. An error counts only
    /// if the same segments give it twice.
    pub(super) fn settled<T>(&self, look: impl Fn() -> Result<T>) -> Result<T> {
        let mut failed_on = None;
        loop {
            let segments = self.segments();
            match look() {
                Err(LogError::Corrupt { .. } | LogError::Storage { .. })
                    if !failed_on.as_ref().is_some_and(|failed| Arc::ptr_eq(failed, &segments)) =>
                {
                    failed_on = Some(segments);
                }
                result => return result,
            }
        }
    }

    /// The batches from `start_offset` on, up to `max_bytes` bytes and never past `upper_bound_offset` (high watermark, last stable
    /// offset, or log end for a follower).
    ///
    /// With `min_one_batch` the first batch is whole even if it is larger than `max_bytes`. A slice never crosses segments.
    /// [`LogError::OffsetOutOfRange`] below the log start or above the log end. A slice ends before known damage, and a read at
    /// the damage gives [`LogError::KnownDamage`]. A first batch whose offsets lie outside its segment gives [`LogError::Corrupt`].
    pub fn read(
        &self,
        start_offset: i64,
        max_bytes: usize,
        upper_bound_offset: i64,
        min_one_batch: bool,
    ) -> Result<FetchSlice> {
        self.settled(|| self.try_read(start_offset, max_bytes, upper_bound_offset, min_one_batch))
    }

    fn try_read(
        &self,
        start_offset: i64,
        max_bytes: usize,
        upper_bound_offset: i64,
        min_one_batch: bool,
    ) -> Result<FetchSlice> {
        let (log_start_offset, log_end_offset) = (self.log_start_offset(), self.log_end_offset());
        if start_offset < log_start_offset || start_offset > log_end_offset {
            return Err(LogError::OffsetOutOfRange {
                requested_offset: start_offset,
                log_start_offset,
                log_end_offset,
            });
        }
        let mut slice = FetchSlice {
            file: None,
            position: 0,
            size_bytes: 0,
            first_batch_incomplete: false,
            is_at_segment_end: false,
            is_recent: false,
            log_start_offset,
            log_end_offset,
            segment_base_offset: -1,
            path: PathBuf::new(),
            readable_end: 0,
            offset_limit: log_end_offset,
        };
        let bound_offset = upper_bound_offset.min(log_end_offset);
        if start_offset >= bound_offset {
            return Ok(slice);
        }
        let segments = self.segments();
        // Retention may have removed the offset since the check above. The read must not go on after it.
        if start_offset < self.log_start_offset() {
            return self.try_read(start_offset, max_bytes, upper_bound_offset, min_one_batch);
        }
        let from = segments.partition_point(|segment| segment.base_offset <= start_offset).saturating_sub(1);
        for (index, segment) in segments.iter().enumerate().skip(from) {
            if segment.base_offset >= bound_offset {
                break;
            }
            let first = segment.find(start_offset)?;
            let next_base_offset = segments.get(index + 1).map_or(i64::MAX, |next| next.base_offset);
            let next_damage = first.and_then(|first| segment.next_damage(first.position));
            let offset_limit = next_damage.as_ref().map_or(next_base_offset, |it| it.offsets.start).min(log_end_offset);
            // Such a batch can lie beyond every reader's bound, so each would wait for it forever. It also hides intact batches, which
            // must not be reported as known damage.
            if let Some(first) = first.filter(|first| first.header.last_offset() >= offset_limit) {
                return Err(segment.misplaced(first.header.base_offset, first.position));
            }
            segment.check_undamaged(
                start_offset..first.map_or(bound_offset, |it| it.header.base_offset.min(bound_offset)),
            )?;
            if first.is_none_or(|first| first.header.base_offset != start_offset) {
                segment.check_batches_up_to(start_offset)?;
            }
            let Some(first) = first else { continue };
            slice.position = first.position;
            slice.path = segment.log.path();
            slice.offset_limit = offset_limit;
            if first.header.last_offset() >= bound_offset {
                break;
            }
            let is_last = next_base_offset >= bound_offset;
            let end = if is_last { Self::end_position(segment, bound_offset)? } else { segment.size_bytes() };
            let damage_position = next_damage.map(|damage| damage.positions.start);
            slice.readable_end = damage_position.unwrap_or_else(|| segment.size_bytes());
            let end = end.min(slice.readable_end);
            let first_size = first.header.size_bytes();
            let limit = if min_one_batch { max_bytes.max(first_size) } else { max_bytes };
            slice.size_bytes = limit.min(end.saturating_sub(first.position) as usize);
            slice.first_batch_incomplete = limit < first_size;
            slice.is_at_segment_end = next_base_offset <= bound_offset || damage_position == Some(end);
            slice.is_recent = self.recent.lock().contains(first.header.base_offset, self.cache.clock().monotonic_now());
            slice.file = Some(SliceFile::open(segment)?);
            slice.segment_base_offset = segment.base_offset;
            break;
        }
        Ok(slice)
    }

    /// Where the batches below `bound_offset` end in `segment`.
    fn end_position(segment: &Segment, bound_offset: i64) -> Result<u64> {
        if let Some(end_position) = segment.known_end(bound_offset) {
            return Ok(end_position);
        }
        // This is read first, so that whatever is appended from now on lies above the bound. The result is not cached,
        // because a truncation may run during a read.
        let size_bytes = segment.size_bytes();
        Ok(segment.find(bound_offset)?.map_or(size_bytes, |batch| batch.position))
    }

    /// Where each segment begins and when it was last written, in milliseconds; then, unless the last is empty, the log's end and now
    /// (ListOffsets v0).
    pub fn segment_times(&self) -> Result<Vec<(i64, i64)>> {
        self.settled(|| {
            let time_of = |segment: &Arc<Segment>| {
                let path = segment.log.path();
                let (_, modified_ms) =
                    self.cache.file_system().stat(&path).map_err(LogError::storage("stat", &path))?;
                Ok((segment.base_offset.max(self.log_start_offset()), modified_ms))
            };
            let end = (self.active_segment().size_bytes() > 0)
                .then(|| Ok((self.log_end_offset(), self.cache.clock().now_ms())));
            self.segments().iter().map(time_of).chain(end).collect()
        })
    }

    /// The first record at or after `timestamp_ms` (ListOffsets).
    pub fn offset_for_timestamp(&self, timestamp_ms: i64) -> Result<Option<TimestampedOffset>> {
        self.settled(|| self.try_offset_for_timestamp(timestamp_ms))
    }

    fn try_offset_for_timestamp(&self, timestamp_ms: i64) -> Result<Option<TimestampedOffset>> {
        let start_offset = self.log_start_offset();
        let segments = self.segments();
        for segment in &segments[self.first_segment_reaching(&segments, timestamp_ms)?..] {
            if segment.max_timestamp()?.0 < timestamp_ms {
                continue;
            }
            let mut from = start_offset;
            while let Some(batch) = segment.find_by_timestamp(timestamp_ms, from)? {
                // The first such record may be a damaged one.
                segment.check_undamaged(start_offset..batch.header.base_offset)?;
                if let Some(found) = find_record(segment, &batch, |record_timestamp_ms, record_offset| {
                    record_timestamp_ms >= timestamp_ms && record_offset >= start_offset
                })? {
                    return Ok(Some(found));
                }
                from = batch.header.next_offset();
            }
            segment.check_undamaged(start_offset..i64::MAX)?;
        }
        Ok(None)
    }

    /// The record with the largest timestamp, the first of them if there are several (ListOffsets −3).
    pub fn offset_of_max_timestamp(&self) -> Result<Option<TimestampedOffset>> {
        self.settled(|| self.try_offset_of_max_timestamp())
    }

    fn try_offset_of_max_timestamp(&self) -> Result<Option<TimestampedOffset>> {
        let segments = self.segments();
        let (timestamp_ms @ 0.., segment) = self.latest_segment(&segments)? else { return Ok(None) };
        segment.check_undamaged(self.log_start_offset()..i64::MAX)?;
        let Some(batch) = segment.find_by_timestamp(timestamp_ms, self.log_start_offset())? else { return Ok(None) };
        if batch.header.records_count == 0 {
            return self.offset_of_max_timestamp_left();
        }
        find_record(segment, &batch, |record_timestamp_ms, _| record_timestamp_ms == timestamp_ms)
    }

    /// The same where compaction emptied the batch with the largest timestamp, which keeps it: by a walk over all headers.
    fn offset_of_max_timestamp_left(&self) -> Result<Option<TimestampedOffset>> {
        let mut newest: Option<(i64, i64, Arc<Segment>)> = None;
        for segment in self.segments().iter() {
            segment.replay_from(self.log_start_offset(), |header, _| {
                let is_newer = newest.as_ref().is_none_or(|(timestamp_ms, ..)| header.max_timestamp > *timestamp_ms);
                if header.records_count > 0 && is_newer {
                    newest = Some((header.max_timestamp, header.base_offset, segment.clone()));
                }
            })?;
        }
        let Some((timestamp_ms, base_offset, segment)) = newest else { return Ok(None) };
        let Some(batch) = segment.find(base_offset)? else { return Ok(None) };
        find_record(&segment, &batch, |record_timestamp_ms, _| record_timestamp_ms == timestamp_ms)
    }
}

/// The first record of `batch` that `wanted` accepts, by timestamp (milliseconds) and offset.
fn find_record(
    segment: &Segment,
    batch: &BatchPosition,
    wanted: impl Fn(i64, i64) -> bool,
) -> Result<Option<TimestampedOffset>> {
    let mut bytes = vec![0; batch.header.size_bytes()];
    let read = segment.log.read_at(&mut bytes, batch.position)?;
    let path = segment.log.path();
    let corrupt = |source| LogError::Corrupt { path: path.clone(), position: batch.position, source };
    let view = BatchIter::of_any_format(&bytes[..read]).next().transpose().map_err(corrupt)?;
    let Some(view) = view else { return Ok(None) };
    view.validate_crc().map_err(corrupt)?;
    let mut found = None;
    let leader_epoch = view.header.partition_leader_epoch;
    let look = |RecordView { timestamp_ms, record_offset, .. }: RecordView<'_>| {
        found = wanted(timestamp_ms, record_offset).then_some(TimestampedOffset {
            timestamp_ms,
            record_offset,
            leader_epoch,
        });
        found.is_none()
    };
    view.open_records().and_then(|records| records.walk(look)).map_err(corrupt)?;
    Ok(found)
}
