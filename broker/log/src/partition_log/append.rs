//! Appends: a leader's (offsets assigned here) and a follower's (bytes verbatim), and the roll to a new segment.

use std::borrow::Cow;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use kedge_protocol::batch::{
    BatchError, BatchHeader, BatchIter, Compression, HEADER_SIZE_BYTES, ProduceError, ProduceLimits, ProducedBatch,
    TimestampType, patch, patch_timestamps_of_header, recompress, validate_crc, validate_produced,
};

use super::{Appender, OfflineCause, PartitionLog, transaction_marker};
use crate::LogConfig;
use crate::error::{LogError, Result};
use crate::files::FileSystem;
use crate::names::FileKind;
use crate::producer_state::{Admission, AppendOrigin, EndedTransaction, ProducerState};
use crate::reserve::Writer;
use crate::segment::{AppendSet, Segment};
use crate::verifications::Guard;

/// Most that a batch may unpack to on its way into another codec.
const RECOMPRESSED_BYTES_MAX: usize = 64 << 20;

/// What a leader's append depends on besides the batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AppendOptions {
    /// The epoch under which this broker leads; stamped into the batch.
    pub leader_epoch: i32,
    /// A client or a coordinator.
    pub origin: AppendOrigin,
    /// Produce v7 or later: older clients may not send zstd.
    pub zstd_allowed: bool,
}

/// A produced batch that is fit for its log.
#[derive(Debug)]
pub struct CheckedBatch<'a> {
    records: Cow<'a, [u8]>,
    produced: ProducedBatch,
    origin: AppendOrigin,
    config: Arc<LogConfig>,
    now_ms: i64,
}

/// What became of an append.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct LogAppendInfo {
    /// Offset of the first record.
    pub first_offset: i64,
    /// Offset of the last record.
    pub last_offset: i64,
    /// Largest timestamp, in milliseconds.
    pub max_timestamp_ms: i64,
    /// The append time if the topic's timestamps are LogAppendTime, else −1 (Produce response). Milliseconds.
    pub log_append_time_ms: i64,
    /// Log start offset at the time of the append.
    pub log_start_offset: i64,
    /// Bytes appended; 0 for a duplicate.
    pub size_bytes: usize,
    /// The batch was stored before: nothing was appended, and the offsets are those of the first time.
    pub is_duplicate: bool,
}

impl PartitionLog {
    /// Appends one produced batch as leader: checks it, gives it its offsets and the leader epoch, and stores it otherwise as it is.
    ///
    /// Unless the topic has another codec, record bytes are not copied: the patched header and the client's buffer go to the file in one vectored write.
    /// The caller has checked that this broker leads with `options.leader_epoch` and holds that true for the call.
    pub fn append_as_leader(&self, records: &Bytes, options: AppendOptions) -> Result<LogAppendInfo> {
        self.append_checked(&self.check(records, options.origin, options.zstd_allowed)?, options.leader_epoch, None)
    }

    /// Whether [`PartitionLog::check`] has to put the batch into another codec, which takes milliseconds and more.
    pub fn recompresses(&self, records: &[u8]) -> bool {
        let Ok(config) = self.config() else { return false };
        BatchHeader::parse(records).is_ok_and(|header| other_codec(&header, &config).is_some())
    }

    /// The first half of [`PartitionLog::append_as_leader`], which needs no lock and no leadership.
    pub fn check<'a>(&self, records: &'a Bytes, origin: AppendOrigin, zstd_allowed: bool) -> Result<CheckedBatch<'a>> {
        let config = self.config()?;
        let now_ms = self.cache.clock().now_ms();
        let produced = check_produced(records, &config, origin, zstd_allowed, now_ms)?;
        let records = in_codec_of_topic(records, &produced.header, &config)?;
        Ok(CheckedBatch { records, produced, origin, config, now_ms })
    }

    /// The second half. With a guard, a batch opens a transaction only if no marker has revoked that guard.
    pub fn append_checked(
        &self,
        batch: &CheckedBatch<'_>,
        leader_epoch: i32,
        guard: Option<Guard>,
    ) -> Result<LogAppendInfo> {
        let &CheckedBatch { ref records, ref produced, origin, ref config, now_ms } = batch;
        let marker = transaction_marker(&produced.header, records);

        let mut appender = self.appender();
        self.check_online()?;
        if let Some(marker) = &marker {
            appender.producers.admit_marker(&produced.header, marker)?;
        } else if let Admission::Duplicate(batch) = appender.producers.admit(&produced.header, origin)? {
            return Ok(LogAppendInfo {
                first_offset: batch.base_offset(),
                last_offset: batch.last_offset,
                max_timestamp_ms: batch.timestamp_ms,
                log_append_time_ms: -1,
                log_start_offset: self.log_start_offset(),
                size_bytes: 0,
                is_duplicate: true,
            });
        }
        match guard {
            Some(Guard::EndsEarlierEpoch) => appender.producers.admit_as_next_epoch(&produced.header)?,
            Some(guard)
                if !appender.producers.is_open_in(produced.header.producer_id, produced.header.producer_epoch) =>
            {
                appender.verifications.admit(&produced.header, guard)?;
            }
            _ => {}
        }
        let writer = if origin == AppendOrigin::Client { Writer::Producer } else { Writer::Coordinator };
        self.check_space(writer, records.len())?;

        let base_offset = self.log_end_offset();
        let (head, body) = records.split_at(HEADER_SIZE_BYTES);
        let mut head: [u8; HEADER_SIZE_BYTES] = head.try_into().expect("split there");
        patch(&mut head, base_offset, leader_epoch);
        if produced.needs_new_timestamps() {
            patch_timestamps_of_header(&mut head, body, produced.timestamp_type, produced.max_timestamp);
        }
        // Only a damaged log has an end offset that no header can hold.
        let header = BatchHeader::parse(&head).map_err(|_| self.active_segment().misplaced(base_offset, 0))?;
        self.write_set(&mut appender, config, &[&head, body], &[header], now_ms)?;
        self.note_leader_epoch(leader_epoch, base_offset);
        appender.verifications.appended(&header, guard);
        let aborted = appender.producers.apply(&header, marker);
        self.add_aborted(aborted)?;
        self.publish(&appender, header.next_offset());
        drop(appender);
        self.flush_if_due(config)?;
        Ok(LogAppendInfo {
            first_offset: base_offset,
            last_offset: header.last_offset(),
            max_timestamp_ms: produced.max_timestamp,
            log_append_time_ms: if produced.timestamp_type == TimestampType::LogAppendTime { now_ms } else { -1 },
            log_start_offset: self.log_start_offset(),
            size_bytes: records.len(),
            is_duplicate: false,
        })
    }

    /// Appends batches that carry their offsets and leader epochs already: what a follower fetched, or a derived metadata log.
    ///
    /// Bytes are stored verbatim; CRCs are checked, offsets must increase from the log end on. A torn last batch (a fetch may end
    /// inside one) is left out. None if no whole batch was there.
    pub fn append_as_follower(&self, records: &Bytes) -> Result<Option<LogAppendInfo>> {
        let config = self.config()?;
        let now_ms = self.cache.clock().now_ms();
        let headers = check_replicated(records)?;
        let (Some(first), Some(last)) = (headers.first(), headers.last()) else { return Ok(None) };
        self.check_space(self.follower, records.len())?;

        let mut appender = self.appender();
        self.check_online()?;
        let mut expected_offset = self.log_end_offset();
        for header in &headers {
            if header.base_offset < expected_offset {
                return Err(LogError::UnexpectedAppendOffset {
                    first_offset: header.base_offset,
                    last_offset: header.last_offset(),
                    log_end_offset: expected_offset,
                });
            }
            expected_offset = header.next_offset();
        }
        let mut position = 0;
        for group in groups(&headers, config.segment_bytes as usize) {
            let start = position;
            position += group.iter().map(BatchHeader::size_bytes).sum::<usize>();
            self.write_set(&mut appender, &config, &[&records[start..position]], group, now_ms)?;
            let mut batch_start = start;
            for header in group {
                let batch = &records[batch_start..batch_start + header.size_bytes()];
                batch_start += header.size_bytes();
                match header.is_legacy() {
                    true => self.forget_leader_epochs(),
                    false => self.note_leader_epoch(header.partition_leader_epoch, header.base_offset),
                }
                appender.verifications.appended(header, None);
                let aborted = appender.producers.apply(header, transaction_marker(header, batch));
                self.add_aborted(aborted)?;
            }
            self.publish(&appender, group.last().expect("groups are not empty").next_offset());
        }
        drop(appender);
        self.flush_if_due(&config)?;
        Ok(Some(LogAppendInfo {
            first_offset: first.base_offset,
            last_offset: last.last_offset(),
            max_timestamp_ms: headers.iter().map(|header| header.max_timestamp).max().expect("not empty"),
            log_append_time_ms: -1,
            log_start_offset: self.log_start_offset(),
            size_bytes: position,
            is_duplicate: false,
        }))
    }

    /// Writes a set of batches to the active segment, or to a new one. After an error the log is as it was before.
    fn write_set(
        &self,
        appender: &mut Appender,
        config: &LogConfig,
        slices: &[&[u8]],
        headers: &[BatchHeader],
        now_ms: i64,
    ) -> Result<()> {
        self.check_recovered()?;
        self.record_present_start(appender)?;
        self.create_epoch_markers(appender, headers)?;
        let size_bytes = slices.iter().map(|slice| slice.len()).sum();
        // An old message may hold others below its own offset.
        let first_offset = if headers[0].is_legacy() { self.log_end_offset() } else { headers[0].base_offset };
        let last_offset = headers[headers.len() - 1].last_offset();
        let mut newest = &headers[0];
        for header in headers {
            if header.max_timestamp > newest.max_timestamp {
                newest = header;
            }
        }
        let mut active = self.active_segment();
        if active.should_roll(size_bytes, last_offset, newest.max_timestamp, now_ms, config)? {
            active = self.roll_to(appender, first_offset.max(last_offset - i64::from(i32::MAX)))?;
        }
        let set = AppendSet {
            slices,
            last_offset,
            max_timestamp_ms: newest.max_timestamp,
            offset_of_max_timestamp: newest.last_offset(),
        };
        if let Err(error) = active.append(&set, config) {
            // The write may have left bytes; if they cannot be cut either, the disk is gone and a restart will cut them.
            let is_failure = |error: LogError| !error.is_out_of_descriptors() && !error.is_missing_file();
            if active.log.set_len(active.size_bytes()).is_err_and(is_failure) {
                self.offline.get_or_init(|| OfflineCause::Disk);
            }
            return Err(error);
        }
        active.remember_end(last_offset + 1, active.size_bytes());
        self.recent.lock().note(first_offset, self.cache.clock().monotonic_now());
        // An idle pass may have cleared it just before the write.
        self.was_used.store(true, Ordering::Release);
        Ok(())
    }

    /// Notes what the marker that was just appended aborted, before a reader can see that it has ended.
    fn add_aborted(&self, aborted: Option<EndedTransaction>) -> Result<()> {
        if aborted.is_none() {
            return Ok(());
        }
        // The marker is in the log already: only the recovery of a restart can add what is missing.
        self.or_offline(self.active_segment().add_aborted(aborted))
    }

    /// Shows an append to readers.
    fn publish(&self, appender: &Appender, log_end_offset: i64) {
        self.publish_unstable_offset(&appender.producers);
        self.log_end_offset.store(log_end_offset, Ordering::Release);
    }

    /// Starts a new segment at the log end (retention of the active segment, and tests).
    pub fn roll(&self) -> Result<()> {
        let mut appender = self.appender();
        self.check_online()?;
        self.roll_to(&mut appender, self.log_end_offset()).map(drop)
    }

    /// Seals the active segment and starts one at `base_offset`, or at the log end if that is later.
    pub(super) fn roll_to(&self, appender: &mut Appender, base_offset: i64) -> Result<Arc<Segment>> {
        let base_offset = base_offset.max(self.log_end_offset());
        let mut segments = self.segments().to_vec();
        let active = segments.last().expect("a log has a segment").clone();
        // The snapshot of the last shutdown is outdated too, because no segment begins at its offset.
        appender.outdated_snapshots.append(&mut appender.snapshots.split_off(&(active.base_offset + 1)));
        self.remove_outdated_snapshots(appender)?;
        let is_empty = active.size_bytes() == 0;
        if is_empty && active.base_offset == base_offset {
            return Ok(active);
        }
        self.forget_segment(&active)?;
        // Recovery would not look at it again, so its indexes and the snapshot after it have to be durable too.
        let is_flushed = !is_empty && self.recovery_point() >= self.log_end_offset();
        if !is_empty {
            // A failed append may have left bytes after the last batch. Recovery would take them for a torn write, and
            // remove every later segment.
            active.log.set_len(active.size_bytes())?;
            active.seal()?;
            if is_flushed {
                active.sync(true)?;
            }
            self.write_producer_snapshot(appender, base_offset, is_flushed)?;
            self.create_roll_marker(&active)?;
        }
        let segment = Arc::new(Segment::create(&self.cache, &self.directory, base_offset)?);
        if is_empty {
            // A follower's log starts at its first batch. The unused segment goes only once its successor exists.
            segments.pop();
            if segments.is_empty() {
                self.or_offline(self.record_start(appender, base_offset))?;
            }
            self.or_offline(self.remove_segment_files(&active, &mut appender.snapshots, 0))?;
        }
        self.directory_dirty.store(true, Ordering::Release);
        segments.push(segment.clone());
        self.replace_segments(segments);
        self.await_flush();
        if is_flushed && let Err(problem) = self.record_segment(&active) {
            tracing::warn!("{problem}; the next flush records this segment");
        }
        Ok(segment)
    }

    /// Writes the producer state as the `.snapshot` of `end_offset`.
    pub(super) fn write_producer_snapshot(&self, appender: &mut Appender, end_offset: i64, sync: bool) -> Result<()> {
        if self.is_recovering() {
            return Ok(());
        }
        let path = self.directory.join(&FileKind::ProducerSnapshot.file_name(end_offset));
        write_snapshot(self.cache.file_system(), &path, &appender.producers, sync)?;
        appender.snapshots.insert(end_offset);
        self.directory_dirty.store(true, Ordering::Release);
        Ok(())
    }

    fn flush_if_due(&self, config: &LogConfig) -> Result<()> {
        if config.flush_ms < i64::MAX {
            self.await_flush();
        }
        if self.log_end_offset() - self.recovery_point() >= config.flush_messages { self.flush() } else { Ok(()) }
    }
}

pub(super) fn write_snapshot(
    file_system: &dyn FileSystem,
    path: &Path,
    producers: &ProducerState,
    sync: bool,
) -> Result<()> {
    let file = kedge_files::write_whole(file_system, path, &producers.to_snapshot())?;
    if sync { file.sync().map_err(LogError::storage("sync", path)) } else { Ok(()) }
}

fn check_produced(
    records: &Bytes,
    config: &LogConfig,
    origin: AppendOrigin,
    zstd_allowed: bool,
    now_ms: i64,
) -> Result<ProducedBatch> {
    if origin != AppendOrigin::Client {
        // A coordinator of this broker has built it, so it only has to be one whole batch with a correct CRC.
        let header = validate_crc(records).map_err(ProduceError::Batch)?;
        if header.size_bytes() != records.len() {
            return Err(ProduceError::InvalidRecord("record data must hold exactly one batch").into());
        }
        return Ok(ProducedBatch {
            header,
            timestamp_type: header.timestamp_type(),
            max_timestamp: header.max_timestamp,
        });
    }
    let limits = ProduceLimits {
        max_message_bytes: config.max_message_bytes as usize,
        max_decompressed_message_bytes: config.max_decompressed_message_bytes as usize,
        segment_bytes: config.segment_bytes as usize,
        zstd_allowed,
        key_required: config.cleanup_compact,
        timestamp_type: config.message_timestamp_type,
        timestamp_before_max_ms: config.message_timestamp_before_max_ms,
        timestamp_after_max_ms: config.message_timestamp_after_max_ms,
        now_ms,
    };
    Ok(validate_produced(records, &limits)?)
}

/// The codec that `compression.type` wants instead of the batch's. Markers are never compressed.
fn other_codec(header: &BatchHeader, config: &LogConfig) -> Option<Compression> {
    config.compression.filter(|codec| *codec != header.compression() && !header.is_control())
}

/// A checked batch as `compression.type` wants it.
fn in_codec_of_topic<'a>(records: &'a [u8], header: &BatchHeader, config: &LogConfig) -> Result<Cow<'a, [u8]>> {
    let Some(codec) = other_codec(header, config) else { return Ok(Cow::Borrowed(records)) };
    let batch = recompress(records, codec, RECOMPRESSED_BYTES_MAX).map_err(|error| match error {
        BatchError::DecompressedTooLarge { limit_bytes } => {
            ProduceError::MessageTooLarge { size_bytes: limit_bytes + 1, limit_bytes }
        }
        error => ProduceError::Batch(error),
    })?;
    let (size_bytes, limit_bytes) = (batch.len(), config.max_message_bytes.min(config.segment_bytes) as usize);
    if size_bytes > limit_bytes {
        return Err(ProduceError::MessageTooLarge { size_bytes, limit_bytes }.into());
    }
    Ok(Cow::Owned(batch))
}

/// Headers of the whole batches, their CRCs checked.
fn check_replicated(records: &Bytes) -> Result<Vec<BatchHeader>> {
    let mut headers = Vec::new();
    for batch in BatchIter::of_any_format(records) {
        match batch {
            Ok(batch) => {
                batch.validate_crc().map_err(LogError::ReplicatedBatch)?;
                headers.push(batch.header);
            }
            Err(BatchError::Incomplete { .. }) => break,
            Err(error) => return Err(LogError::ReplicatedBatch(error)),
        }
    }
    Ok(headers)
}

/// Splits batches into runs that fit one segment each, in bytes and in offsets.
fn groups(headers: &[BatchHeader], segment_bytes: usize) -> Vec<&[BatchHeader]> {
    let mut groups = Vec::new();
    let mut start = 0;
    let mut size_bytes = 0;
    for (index, header) in headers.iter().enumerate() {
        let spans_too_far = header.last_offset() - headers[start].base_offset > i64::from(i32::MAX);
        if index > start && (size_bytes + header.size_bytes() > segment_bytes || spans_too_far) {
            groups.push(&headers[start..index]);
            (start, size_bytes) = (index, 0);
        }
        size_bytes += header.size_bytes();
    }
    groups.push(&headers[start..]);
    groups
}
