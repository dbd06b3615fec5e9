//! Writes new segments for a repair, and has them [swapped in](super::replace). The caller decides where each batch
//! comes from: this log, or another replica.
//!
//! # Guarantee
//!
//! A repair writes only batches of this log's own history, in the order of their offsets. The exception is a
//! transaction marker that is restored after an accepted loss (`scrub/lost_markers.rs`). The old files do not change
//! before [`Rewrite::commit`], so a repair that fails or is interrupted leaves the log's records as they were.
//!
//! # Why it holds
//!
//! [`Rewrite::push`] takes only [`VerifiedBatches`], which only this module creates. A correct CRC does not make
//! another replica's batch the right one, because that replica may have diverged, and have another leader's record at
//! the same offset. [`PartitionLog::verify`] therefore also requires the leader epoch that this log has for the offset
//! (`has_had`). That replica's disk can be damaged too, so if two offsets are out of order, neither batch is taken.
//! This log's own batches are checked again as they are copied, because the damage may have grown since the scrub.
//!
//! Only sealed segments are rewritten, and the active one is rolled first if it is affected. Appends can therefore
//! continue, and none is lost in the swap. The transaction index of a new segment keeps the stored entries. A
//! transaction that began in an earlier segment cannot always be reconstructed, and without its entry consumers would
//! get aborted records.
//!
//! If the new segments may lack something, the old ones are saved *before* the swap, so that a crash cannot leave the
//! log with neither.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::PathBuf;
use std::sync::Arc;

use bytes::Bytes;
use kedge_protocol::batch::{BatchHeader, BatchIter, BatchView};

use super::producers::replay_producers;
use super::{PartitionLog, SliceCheck, transaction_marker};
use crate::LogConfig;
use crate::error::{LogError, Result};
use crate::names::FileKind;
use crate::producer_state::{EndedTransaction, ProducerState};
use crate::reserve::Writer;
use crate::scrub::{LostMarkers, MarkerCheck};
use crate::segment::{Segment, SegmentWriter};

const BUFFER_BYTES: usize = 1 << 20;

/// Which segments a repair writes again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RepairScope {
    /// The sealed segment with this base offset. Its intact batches stay as they are.
    Segment(i64),
    /// All segments, after a roll, from a replica that may have been compacted differently.
    WholeLog,
}

/// Batches that may be written by a repair: their CRCs are correct, their offsets ascend, and they belong to this log's history.
#[derive(Clone, Debug)]
pub struct VerifiedBatches {
    bytes: Bytes,
    /// That of the first batch, which may be below the wanted offsets. None if there is no batch.
    pub base_offset: Option<i64>,
    /// Where the next read starts. It is the end of the wanted offsets if the replica has no more batches among them.
    pub next_offset: i64,
    /// No offset is left out.
    pub is_contiguous: bool,
}

impl VerifiedBatches {
    /// `headers` are those of the first batches of `records`. With `is_complete`, no wanted batch follows them.
    fn new(records: &Bytes, headers: &[BatchHeader], wanted: &Range<i64>, is_complete: bool) -> VerifiedBatches {
        let mut next_offset = wanted.start;
        let mut is_contiguous = true;
        for header in headers {
            // An old message has only the offset of its last record.
            is_contiguous &= header.base_offset <= next_offset || header.is_legacy();
            next_offset = header.next_offset();
        }
        VerifiedBatches {
            bytes: records.slice(..headers.iter().map(BatchHeader::size_bytes).sum::<usize>()),
            base_offset: headers.first().map(|header| header.base_offset),
            is_contiguous: is_contiguous && (!is_complete || next_offset == wanted.end),
            next_offset: if is_complete { wanted.end } else { next_offset },
        }
    }

    /// Their size.
    pub fn size_bytes(&self) -> usize {
        self.bytes.len()
    }
}

/// The headers of the leading batches whose CRCs are correct and whose offsets ascend.
fn intact_headers(records: &[u8]) -> Vec<BatchHeader> {
    let mut headers: Vec<BatchHeader> = Vec::new();
    for batch in BatchIter::of_any_format(records).map_while(|batch| batch.ok().filter(|it| it.validate_crc().is_ok()))
    {
        // Either offset may be the damaged one.
        if headers.pop_if(|previous| batch.header.base_offset < previous.next_offset()).is_some() {
            break;
        }
        headers.push(batch.header);
    }
    headers
}

impl PartitionLog {
    /// This log's own batches from `wanted.start` on: up to `max_bytes`, or one batch.
    pub fn read_verified(&self, wanted: &Range<i64>, max_bytes: usize) -> Result<VerifiedBatches> {
        let mut slice = self.read(wanted.start, max_bytes, wanted.end, true)?;
        slice.check(SliceCheck::Everything)?;
        let records = slice.read_bytes()?;
        let headers = intact_headers(&records);
        if headers.is_empty() && !slice.is_empty() {
            return Err(self.changed());
        }
        // An offset that was raised since the scrub would make the repair leave out the remaining batches.
        if slice.is_empty()
            && let Some((segment, offset_limit)) = self.segment_at(wanted.start)
            && let Some(next) = segment.find(wanted.start)?
        {
            segment.check_not_raised(next, wanted.end, offset_limit)?;
        }
        Ok(VerifiedBatches::new(&records, &headers, wanted, slice.is_empty()))
    }

    /// The leading batches that can be used of those that another replica has sent for `wanted.start`. None if it has sent
    /// nothing of use. `committed_end` is its high watermark.
    pub fn verify(&self, records: &Bytes, wanted: &Range<i64>, committed_end: i64) -> Option<VerifiedBatches> {
        let headers = intact_headers(records);
        let is_wanted =
            |header: &&BatchHeader| wanted.contains(&header.last_offset()) && self.has_had(header, committed_end);
        let count = headers.iter().take_while(is_wanted).count();
        let is_complete =
            headers.get(count).is_some_and(|next| (wanted.end..=committed_end).contains(&next.base_offset));
        (count > 0 || is_complete).then(|| VerifiedBatches::new(records, &headers[..count], wanted, is_complete))
    }

    /// Whether another replica's batch is the one that this log had.
    ///
    /// A leader epoch has one leader, which writes each offset once, so an offset and an epoch identify a record on
    /// every replica. Old message formats have no epochs. There the batch has to be committed on both replicas, because
    /// only committed records are certain to be the same.
    fn has_had(&self, header: &BatchHeader, committed_end: i64) -> bool {
        match self.leader_epoch_of(header.last_offset()).filter(|_| header.partition_leader_epoch >= 0) {
            Some(leader_epoch) => leader_epoch == header.partition_leader_epoch,
            None => header.last_offset() < committed_end.min(self.high_watermark()),
        }
    }
}

/// New segments that are being written. Dropping it removes their files.
pub(crate) struct Rewrite {
    log: Arc<PartitionLog>,
    config: Arc<LogConfig>,
    sources: Vec<Arc<Segment>>,
    disruptions: u64,
    end_offset: i64,
    /// The offset after the last batch that was written.
    next_offset: i64,
    /// One at the base offset of each source so far, and more where the batches need the room.
    segments: Vec<Arc<Segment>>,
    /// That of the last of `segments`.
    writer: Option<SegmentWriter>,
    producers: ProducerState,
    /// The entries for the transaction indexes, by the offset of their marker.
    aborted: BTreeMap<i64, EndedTransaction>,
    /// None unless damaged records are left out.
    marker_check: Option<MarkerCheck>,
    /// Those that are still to be written.
    lost_markers: LostMarkers,
}

impl Rewrite {
    /// [`LogError::Changed`] if the log has no such segments.
    pub(crate) fn begin(log: Arc<PartitionLog>, scope: RepairScope) -> Result<Rewrite> {
        let config = log.config()?;
        let flush = log.flush_lock();
        let mut appender = log.appender();
        log.check_online()?;
        // A follower's active segment can have the gaps of its leader's compaction, so a copy must not leave it out.
        if scope == RepairScope::WholeLog || log.active_segment().damage().is_some() {
            log.roll_to(&mut appender, log.log_end_offset())?;
        }
        drop(appender);
        let segments = log.segments();
        let sealed = &segments[..segments.len() - 1];
        let chosen = match scope {
            RepairScope::Segment(base_offset) => {
                sealed.iter().position(|segment| segment.base_offset == base_offset).map(|index| index..index + 1)
            }
            RepairScope::WholeLog => Some(0..sealed.len()).filter(|all| !all.is_empty()),
        };
        let chosen = chosen.ok_or_else(|| log.changed())?;
        let first = &segments[chosen.start];
        // The stored entries also know of batches that are lost or compacted away, but not of those that come back.
        let (producers, stored) = match scope {
            // The snapshot may be lost too. If the earlier segments are damaged, this one waits for their repair.
            RepairScope::Segment(_)
                if log.lacks_transaction_index(first.base_offset) && first.base_offset >= log.log_start_offset() =>
            {
                (Some(log.producers_before(&log.appender(), first.base_offset)?), first.transaction_index.entries()?)
            }
            // The snapshot does not know which transactions have ended in the batches below the log start offset.
            RepairScope::Segment(_) => (
                log.snapshot_at(first.base_offset)?.filter(|_| first.base_offset >= log.log_start_offset()),
                first.transaction_index.entries()?,
            ),
            RepairScope::WholeLog => {
                log.check_space(Writer::Copy, log.size_bytes() as usize)?;
                (None, Vec::new())
            }
        };
        let disruptions = log.disruptions();
        drop(flush);
        Ok(Rewrite {
            config,
            disruptions,
            end_offset: segments[chosen.end].base_offset,
            next_offset: first.base_offset,
            segments: Vec::new(),
            writer: None,
            producers: producers.unwrap_or_default(),
            aborted: stored.into_iter().map(|entry| (entry.last_offset, entry)).collect(),
            marker_check: None,
            lost_markers: LostMarkers::default(),
            sources: segments[chosen].to_vec(),
            log,
        })
    }

    /// The offsets whose batches are to be pushed.
    pub(crate) fn offsets(&self) -> Range<i64> {
        self.sources[0].base_offset.max(self.log.log_start_offset()).min(self.end_offset)..self.end_offset
    }

    pub(crate) fn push(&mut self, batches: &VerifiedBatches) -> Result<()> {
        self.log.check_space(Writer::Cleaner, batches.size_bytes())?;
        for batch in BatchIter::of_any_format(&batches.bytes) {
            let batch = batch.map_err(LogError::ReplicatedBatch)?;
            self.push_markers_before(batch.header.base_offset)?;
            self.push_batch(&batch)?;
        }
        Ok(())
    }

    /// `cleaned_to` is the offset up to which the cleaner has compacted the log.
    pub(crate) fn accept_loss(&mut self, lost_markers: LostMarkers, cleaned_to: Option<i64>) -> Result<()> {
        let start_offset = self.offsets().start;
        let knows_producers =
            start_offset <= self.log.log_start_offset() || self.producers.end_offset() == start_offset;
        let cleaned_to = cleaned_to.unwrap_or(0);
        let open_before = knows_producers.then(|| self.producers_with_open_transactions(cleaned_to)).transpose()?;
        self.lost_markers = lost_markers;
        self.marker_check = Some(MarkerCheck::new(
            self.offsets(),
            self.log.damage().into_iter().map(|part| part.offsets).collect(),
            (!self.log.lacks_transaction_index(self.sources[0].base_offset)).then(|| self.aborted.values().copied()),
            open_before.as_deref(),
            self.log.snapshot_at(self.end_offset)?,
            cleaned_to,
        ));
        Ok(())
    }

    /// At the start of the segment. The snapshot also has transactions that compaction has removed since, and those need no marker.
    fn producers_with_open_transactions(&self, cleaned_to: i64) -> Result<Vec<i64>> {
        let start_offset = self.offsets().start;
        let mut open = Vec::from_iter(self.producers.open_transactions());
        let oldest = open.iter().map(|(first_offset, _)| *first_offset).min();
        if let Some(oldest) = oldest.filter(|_| cleaned_to > start_offset) {
            let mut remaining = ProducerState::new(oldest.max(self.log.log_start_offset()));
            // With damage there, this segment waits until the earlier one is repaired.
            replay_producers(&mut remaining, self.log.segments().iter(), start_offset)?;
            open.retain(|(_, producer_id)| remaining.is_open(*producer_id));
        }
        Ok(open.into_iter().map(|(_, producer_id)| producer_id).collect())
    }

    pub(crate) fn lost_markers(&mut self) -> Result<LostMarkers> {
        self.push_markers_before(self.end_offset)?;
        let mut lost = self.marker_check.take().map(|check| check.finish(&self.producers)).unwrap_or_default();
        lost.is_uncertain |= self.lost_markers.is_uncertain;
        Ok(lost)
    }

    fn push_markers_before(&mut self, end_offset: i64) -> Result<()> {
        while let Some(first) = self.lost_markers.by_offset.first_entry().filter(|first| *first.key() < end_offset) {
            let (offset, marker) = first.remove_entry();
            // Another replica may have restored and sent it meanwhile.
            if offset >= self.next_offset {
                let bytes = marker.batch(offset, self.log.leader_epoch_of(offset).unwrap_or(-1));
                self.push_batch(&BatchIter::new(&bytes).flatten().next().expect("a marker is one batch"))?;
            }
        }
        Ok(())
    }

    fn push_batch(&mut self, batch: &BatchView<'_>) -> Result<()> {
        let header = &batch.header;
        self.begin_segments_up_to(header.last_offset())?;
        let base_offset = self.segments.last().map_or(i64::MAX, |segment| segment.base_offset);
        if header.base_offset < self.next_offset.max(base_offset) || header.last_offset() >= self.end_offset {
            return Err(LogError::UnexpectedAppendOffset {
                first_offset: header.base_offset,
                last_offset: header.last_offset(),
                log_end_offset: self.next_offset,
            });
        }
        let size_bytes = self.writer.as_ref().map_or(0, SegmentWriter::size_bytes);
        let size_bytes_max = self.source_of(base_offset).size_bytes().max(u64::from(self.config.segment_bytes));
        let lowest_base_offset = header.last_offset() - i64::from(i32::MAX);
        if (size_bytes > 0 && size_bytes + batch.bytes.len() as u64 > size_bytes_max)
            || base_offset < lowest_base_offset
        {
            self.begin_segment(self.next_offset.max(lowest_base_offset))?;
        }
        self.writer.as_mut().expect("a segment has begun").push(header, batch.bytes)?;
        let marker = transaction_marker(header, batch.bytes);
        if let Some(check) = &mut self.marker_check {
            check.note(header, marker, &self.producers);
        }
        if let Some(entry) = self.producers.apply(header, marker) {
            self.aborted.entry(entry.last_offset).or_insert(entry);
        }
        // Otherwise it would remember every transaction as not replicated.
        self.producers.on_high_watermark(header.next_offset());
        self.next_offset = header.next_offset();
        Ok(())
    }

    /// Each source gets a successor of its own name, so that a start after a crash removes all of them.
    fn begin_segments_up_to(&mut self, offset: i64) -> Result<()> {
        loop {
            let begun = self.segments.last().map_or(i64::MIN, |segment| segment.base_offset);
            let next = self.sources.get(self.sources.partition_point(|source| source.base_offset <= begun));
            match next.map(|source| source.base_offset).filter(|base_offset| *base_offset <= offset) {
                Some(base_offset) => self.begin_segment(base_offset)?,
                None => return Ok(()),
            }
        }
    }

    fn begin_segment(&mut self, base_offset: i64) -> Result<()> {
        self.finish_segment(base_offset)?;
        let segment = self.log.create_cleaned(base_offset, self.disruptions)?.ok_or_else(|| self.log.changed())?;
        self.segments.push(segment.clone());
        self.writer = Some(SegmentWriter::new(segment, self.config.clone(), BUFFER_BYTES));
        Ok(())
    }

    fn finish_segment(&mut self, end_offset: i64) -> Result<()> {
        let Some((writer, segment)) = self.writer.take().zip(self.segments.last()) else { return Ok(()) };
        segment.add_aborted(self.aborted.range(segment.base_offset..end_offset).map(|(_, entry)| *entry))?;
        writer.finish()?;
        self.log.date_cleaned(segment, self.source_of(segment.base_offset))?;
        segment.release();
        Ok(())
    }

    fn source_of(&self, offset: i64) -> &Segment {
        &self.sources[self.sources.partition_point(|source| source.base_offset <= offset) - 1]
    }

    /// Replaces the old segments. With `saves`, they are kept like truncated records, and their new paths are returned.
    pub(crate) fn commit(&mut self, saves: bool) -> Result<Vec<PathBuf>> {
        self.push_markers_before(self.end_offset)?;
        self.begin_segments_up_to(self.end_offset)?;
        self.finish_segment(self.end_offset)?;
        let saved = if saves { self.log.save(None, &self.sources)? } else { Vec::new() };
        if self.offsets().start > self.sources[0].base_offset {
            self.log.remove_snapshots_below_start(&mut self.log.appender())?;
        }
        if !self.log.replace(&self.sources, &self.segments, self.disruptions)? {
            return Err(self.log.changed());
        }
        self.segments.clear();
        Ok(saved)
    }

    /// A failure after retention or a truncation has taken the files away is not one of the disk.
    pub(crate) fn explain(&self, error: LogError) -> LogError {
        let is_outdated = !self.log.is_offline() && !self.log.has_still(&self.sources, self.disruptions);
        if is_outdated { self.log.changed() } else { error }
    }
}

impl Drop for Rewrite {
    fn drop(&mut self) {
        // After a swap that stopped half-way, the `.cleaned` files tell the next start to undo it.
        if !self.log.is_offline() {
            self.segments.iter().for_each(|segment| self.log.discard(segment));
        }
    }
}

impl PartitionLog {
    fn changed(&self) -> LogError {
        LogError::Changed { path: self.directory() }
    }

    /// The producer snapshot of this offset, if there is an intact one.
    pub(super) fn snapshot_at(&self, offset: i64) -> Result<Option<ProducerState>> {
        let path = self.directory.join(&FileKind::ProducerSnapshot.file_name(offset));
        match self.cache.file_system().read(&path) {
            Ok(bytes) => Ok(ProducerState::from_snapshot(&bytes, offset).ok()),
            Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(LogError::storage("read", &path)(error)),
        }
    }
}
