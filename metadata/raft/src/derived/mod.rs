//! The files of the metadata log: `__cluster_metadata-0` in Kafka's own format.
//!
//! Under openraft, batches are appended when their entries are applied. The log then has only committed data, and its end is the high
//! watermark. It is not the source of truth: after a crash, its tail is cut and written again from the Raft log. [`crate::core`] has that
//! argument. A [passive voter](crate::passive) uses the same files as its only log, with an uncommitted tail, and syncs them itself.
//!
//! # What it guarantees
//!
//! What [`DerivedLog::open`] returns has no gap, and no batch that is known to be damaged is returned by a read. A batch's CRC covers
//! neither its base offset nor its leader epoch, so both are checked separately: at startup against the batch before it
//! ([`continues_log`]), and at each read against the table of epochs in memory. A broker that got a changed epoch would later be told to
//! truncate committed records.
//!
//! Opening changes no file, because the log may be Apache Kafka's, and may then have to stay as it is. A caller that owns the directory
//! calls [`DerivedLog::repair`] before it writes.
//!
//! # What depends on the order
//!
//! A segment is synced before the next one is created, so [`DerivedLog::sync`] has to sync only the last. [`DerivedLog::truncate_to`] and
//! [`DerivedLog::start_at`] delete segments from the newest to the oldest, and sync the directory after each. A power loss in between then
//! leaves a prefix of the log. In any other order it could leave a gap, and a passive voter, which has no Raft log to fill it from, could
//! not start.
//!
//! A segment is rolled where a snapshot is taken, so that retention can make the log start exactly at the end of a snapshot.
//!
//! `tests/it/damage.rs` changes fields of a stored batch inside and outside its CRC, and checks that the batch is not served.

mod segment;

use std::{
    fs::{self, File},
    io,
    ops::Range,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use bytes::Bytes;
use kedge_metadata_store::OffsetAndEpoch;
use kedge_protocol::{
    Uuid,
    batch::{BatchError, BatchHeader, BatchIter, BatchView},
};
use segment::{Segment, damaged_batch};

use crate::{epochs::EpochTable, files};

/// How much of the log is read at once for a replay.
const READ_SIZE_BYTES: usize = 1 << 20;

/// The metadata log of one node.
#[derive(Debug)]
pub(crate) struct DerivedLog {
    dir: PathBuf,
    segments: Vec<Segment>,
    segment_size_bytes_max: u64,
    start_offset: i64,
    end_offset: i64,
    epochs: EpochTable,
    unsynced_bytes: u64,
    /// The segments after a torn one or a gap, until [`DerivedLog::repair`] deletes them.
    leftovers: Vec<PathBuf>,
}

/// A readable stretch of one segment, found under the lock and read outside it.
pub(crate) struct LogSlice {
    file: Arc<File>,
    position: u64,
    size_bytes: usize,
    /// The base offset of the first batch.
    base_offset: i64,
    /// The leader epochs from that offset on.
    epochs: EpochTable,
}

impl LogSlice {
    /// The batches, whole and intact ones only. Damage is an error if it is in the first, so the next read reports it.
    pub(crate) fn read(&self) -> io::Result<Bytes> {
        let mut buffer = vec![0; self.size_bytes];
        self.file.read_exact_at(&mut buffer, self.position)?;
        let mut next_offset = self.base_offset;
        let mut intact_bytes = 0;
        for batch in BatchIter::new(&buffer) {
            match batch.and_then(|batch| check_batch(&batch, next_offset, &self.epochs)) {
                Ok(header) => {
                    next_offset = header.next_offset();
                    intact_bytes += header.size_bytes();
                }
                Err(error) if intact_bytes == 0 => return Err(damaged_batch(next_offset, &error)),
                Err(_) => break,
            }
        }
        let mut bytes = Bytes::from(buffer);
        bytes.truncate(intact_bytes);
        Ok(bytes)
    }
}

/// What a segment holds, for a scrub that reads it outside the lock.
pub(crate) struct SegmentOutline {
    pub(crate) path: PathBuf,
    pub(crate) size_bytes: u64,
    base_offset: i64,
    epochs: EpochTable,
}

impl SegmentOutline {
    /// Checks every batch in the segment's bytes.
    pub(crate) fn check(&self, content: &[u8]) -> io::Result<()> {
        let mut next_offset = self.base_offset;
        for batch in BatchIter::new(content) {
            let header = batch.and_then(|batch| check_batch(&batch, next_offset, &self.epochs));
            next_offset = header.map_err(|error| damaged_batch(next_offset, &error))?.next_offset();
        }
        Ok(())
    }
}

/// Whether a batch with a valid CRC belongs at the end of the log that has been read so far. The log ends before the first one that does
/// not.
///
/// The CRC covers neither of the two fields. Offsets have no gaps and leader epochs never decrease, so most damage to them shows here. An
/// epoch that was changed to a higher one in the last batch does not, and [`DerivedLog::reaches`] finds that.
fn continues_log(header: &BatchHeader, end_offset: i64, epochs: &EpochTable) -> bool {
    header.base_offset == end_offset && epochs.last_epoch().is_none_or(|last| header.partition_leader_epoch >= last)
}

fn check_batch(batch: &BatchView<'_>, base_offset: i64, epochs: &EpochTable) -> Result<BatchHeader, BatchError> {
    batch.validate_crc()?;
    // The CRC covers neither of these.
    let header = batch.header;
    let epoch = header.partition_leader_epoch;
    if header.base_offset != base_offset {
        return Err(BatchError::InvalidField { field: "baseOffset", value: header.base_offset });
    }
    if epochs.epoch_at(base_offset) != Some(epoch) {
        return Err(BatchError::InvalidField { field: "partitionLeaderEpoch", value: epoch.into() });
    }
    Ok(header)
}

impl DerivedLog {
    /// Opens the directory and walks every segment, and changes nothing: whoever is to write calls [`DerivedLog::repair`] first.
    /// `start` is the end of the snapshot that the log may begin at: the first offset of a log that has no segment yet.
    pub(crate) fn open(dir: &Path, segment_size_bytes_max: u64, start: OffsetAndEpoch) -> io::Result<DerivedLog> {
        let mut log = DerivedLog {
            dir: dir.to_owned(),
            segments: Vec::new(),
            segment_size_bytes_max,
            start_offset: start.end_offset,
            end_offset: start.end_offset,
            epochs: EpochTable::default(),
            unsynced_bytes: 0,
            leftovers: Vec::new(),
        };
        let base_offsets = list_segments(dir)?;
        if let Some(first) = base_offsets.first() {
            (log.start_offset, log.end_offset) = (*first, *first);
        }
        for base_offset in base_offsets {
            let (mut end_offset, epochs) = (log.end_offset, &mut log.epochs);
            if base_offset != end_offset {
                log.leftovers.push(segment::segment_path(dir, base_offset));
                continue;
            }
            let path = segment::segment_path(dir, base_offset);
            let segment = Segment::open(&path, base_offset, |header| {
                let fits = continues_log(header, end_offset, epochs);
                if fits {
                    epochs.assign(header.partition_leader_epoch, header.base_offset);
                    end_offset = header.next_offset();
                }
                fits
            })?;
            log.end_offset = end_offset;
            log.segments.push(segment);
        }
        Ok(log)
    }

    /// There are segments that do not follow from those before them.
    pub(crate) fn is_damaged(&self) -> bool {
        !self.leftovers.is_empty()
    }

    /// Deletes what [`DerivedLog::open`] could not use: a torn or damaged batch, and everything after it or after a gap.
    pub(crate) fn repair(&mut self) -> io::Result<()> {
        self.write_partition_metadata()?;
        self.segments.iter().try_for_each(Segment::cut_tail)?;
        self.leftovers.drain(..).try_for_each(fs::remove_file)
    }

    fn write_partition_metadata(&self) -> io::Result<()> {
        let path = self.dir.join("partition.metadata");
        let content = format!("version: 0\ntopic_id: {}", Uuid::ONE);
        if files::read_optional(&path)?.as_deref() == Some(content.as_bytes()) {
            return Ok(());
        }
        files::replace(&path, content.as_bytes())
    }

    /// First offset kept.
    pub(crate) fn start_offset(&self) -> i64 {
        self.start_offset
    }

    /// The offset after the last record. Under openraft, that is the high watermark.
    pub(crate) fn end_offset(&self) -> i64 {
        self.end_offset
    }

    /// Leader epochs by offset.
    pub(crate) fn epochs(&self) -> &EpochTable {
        &self.epochs
    }

    /// Whether the log reaches this end, and has this leader epoch there unless it starts later.
    pub(crate) fn reaches(&self, end: OffsetAndEpoch) -> bool {
        let epoch = self.epochs.epoch_at(end.end_offset - 1);
        self.end_offset >= end.end_offset && epoch.is_none_or(|epoch| epoch == end.leader_epoch)
    }

    /// Bytes appended since the last sync.
    pub(crate) fn unsynced_bytes(&self) -> u64 {
        self.unsynced_bytes
    }

    /// Bytes of all segments.
    pub(crate) fn size_bytes(&self) -> u64 {
        self.segments.iter().map(|segment| segment.size_bytes).sum()
    }

    /// The segments that have batches.
    pub(crate) fn outlines(&self) -> impl Iterator<Item = SegmentOutline> {
        self.segments.iter().filter(|segment| segment.size_bytes > 0).map(|segment| SegmentOutline {
            path: segment.path.clone(),
            size_bytes: segment.size_bytes,
            base_offset: segment.base_offset,
            epochs: self.epochs.since(segment.base_offset),
        })
    }

    /// Appends one whole batch at the end offset.
    pub(crate) fn append(&mut self, header: &BatchHeader, batch: &[u8]) -> io::Result<()> {
        if header.base_offset != self.end_offset {
            let problem = format!("a batch at offset {} cannot follow offset {}", header.base_offset, self.end_offset);
            return Err(io::Error::new(io::ErrorKind::InvalidData, problem));
        }
        let full = self.segments.last().is_some_and(|active| {
            active.size_bytes > 0 && active.size_bytes + batch.len() as u64 > self.segment_size_bytes_max
        });
        if self.segments.is_empty() || full {
            self.roll()?;
        }
        let active = self.segments.last_mut().expect("just rolled if there was none");
        active.append(header, batch)?;
        self.end_offset = header.next_offset();
        self.unsynced_bytes += batch.len() as u64;
        let epochs_before = self.epochs.starts().len();
        self.epochs.assign(header.partition_leader_epoch, header.base_offset);
        if self.epochs.starts().len() != epochs_before {
            self.write_epochs()?;
        }
        Ok(())
    }

    /// Begins a new segment at the end offset, unless the active one is empty.
    pub(crate) fn roll(&mut self) -> io::Result<()> {
        if self.segments.last().is_some_and(|active| active.size_bytes == 0) {
            return Ok(());
        }
        self.sync()?;
        self.segments.push(Segment::create(&self.dir, self.end_offset)?);
        files::sync_dir(&self.dir)
    }

    /// Makes everything appended durable.
    pub(crate) fn sync(&mut self) -> io::Result<()> {
        if let Some(active) = self.segments.last() {
            active.file.sync_data()?;
        }
        self.unsynced_bytes = 0;
        Ok(())
    }

    /// Makes every segment durable, whoever wrote it.
    pub(crate) fn sync_all(&mut self) -> io::Result<()> {
        self.segments.iter().try_for_each(|segment| segment.file.sync_data())?;
        files::sync_dir(&self.dir)
    }

    /// Cuts everything from `end_offset` on.
    pub(crate) fn truncate_to(&mut self, end_offset: i64) -> io::Result<()> {
        if end_offset >= self.end_offset {
            return Ok(());
        }
        if self.locate(end_offset, 0)?.is_none_or(|slice| slice.base_offset != end_offset) {
            let problem = format!("the metadata log cannot be cut at offset {end_offset}, where no batch begins");
            return Err(io::Error::new(io::ErrorKind::InvalidData, problem));
        }
        while self.segments.len() > 1 && self.segments.last().is_some_and(|last| last.base_offset >= end_offset) {
            let last = self.segments.pop().expect("more than one");
            fs::remove_file(&last.path)?;
            // Otherwise a power loss could keep this segment but shorten an earlier one, which leaves a gap.
            files::sync_dir(&self.dir)?;
        }
        if let Some(active) = self.segments.last_mut() {
            active.truncate_to(end_offset)?;
        }
        self.end_offset = end_offset;
        self.epochs.truncate_end(end_offset);
        self.write_epochs()
    }

    /// Forgets everything and starts at a snapshot's end.
    pub(crate) fn start_at(&mut self, snapshot: OffsetAndEpoch) -> io::Result<()> {
        // Newest first, so that a crash leaves a prefix of the old log. The next start sees that it does not reach the snapshot, and
        // repeats this.
        while let Some(segment) = self.segments.pop() {
            files::remove_optional(&segment.path)?;
            files::sync_dir(&self.dir)?;
        }
        (self.start_offset, self.end_offset) = (snapshot.end_offset, snapshot.end_offset);
        self.epochs = EpochTable::default();
        self.write_epochs()?;
        self.segments.push(Segment::create(&self.dir, snapshot.end_offset)?);
        files::sync_dir(&self.dir)
    }

    /// Deletes segments that end at or before a snapshot's end, which becomes the log start if a segment begins there.
    pub(crate) fn advance_start(&mut self, start_offset: i64) -> io::Result<()> {
        let Some(at) = self.segments.iter().position(|segment| segment.base_offset == start_offset) else {
            return Ok(());
        };
        for segment in self.segments.drain(..at) {
            files::remove_optional(&segment.path)?;
            // If a power loss kept a later deletion and undid this one, the log would have a gap, with which a passive voter does not start.
            files::sync_dir(&self.dir)?;
        }
        self.start_offset = start_offset;
        self.epochs.truncate_start(start_offset);
        self.write_epochs()?;
        files::sync_dir(&self.dir)
    }

    fn write_epochs(&self) -> io::Result<()> {
        files::replace(&self.dir.join("leader-epoch-checkpoint"), self.epochs.to_checkpoint().as_bytes())
    }

    /// Where the batches from the one that holds `offset` lie: about `size_bytes_max`, but one whole batch at least.
    /// None at or past the end, and before the start.
    pub(crate) fn locate(&self, offset: i64, size_bytes_max: usize) -> io::Result<Option<LogSlice>> {
        if offset < self.start_offset || offset >= self.end_offset {
            return Ok(None);
        }
        let at = self.segments.partition_point(|segment| segment.base_offset <= offset) - 1;
        let segment = &self.segments[at];
        let position = segment.position_of(offset)?;
        let first = segment.header_at(position)?;
        let remaining = (segment.size_bytes - position) as usize;
        let size_bytes = size_bytes_max.max(first.size_bytes()).min(remaining);
        let base_offset = first.base_offset;
        let epochs = self.epochs.since(base_offset);
        Ok(Some(LogSlice { file: segment.file.clone(), position, size_bytes, base_offset, epochs }))
    }

    /// Visits the batches that lie wholly within these offsets, the first of which is a batch's base offset.
    pub(crate) fn for_each_batch(
        &self,
        mut offsets: Range<i64>,
        mut visit: impl FnMut(&BatchHeader, Bytes) -> io::Result<()>,
    ) -> io::Result<()> {
        while let Some(slice) = self.locate(offsets.start, READ_SIZE_BYTES)?.filter(|_| !offsets.is_empty()) {
            let bytes = slice.read()?;
            for batch in BatchIter::new(&bytes) {
                let batch = batch.map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
                if batch.header.next_offset() > offsets.end {
                    return Ok(());
                }
                offsets.start = batch.header.next_offset();
                visit(&batch.header, bytes.slice_ref(batch.bytes))?;
            }
        }
        Ok(())
    }

    /// The base offset of the segment that holds this offset, or of the last one if the log ends there.
    pub(crate) fn segment_start(&self, offset: i64) -> i64 {
        let mut bases = self.segments.iter().map(|segment| segment.base_offset);
        bases.rfind(|base_offset| *base_offset <= offset).unwrap_or(self.start_offset)
    }
}

fn list_segments(dir: &Path) -> io::Result<Vec<i64>> {
    let mut base_offsets = Vec::new();
    for file in fs::read_dir(dir)? {
        let name = file?.file_name();
        let stem = name.to_str().and_then(|name| name.strip_suffix(".log"));
        base_offsets.extend(stem.and_then(|stem| stem.parse::<i64>().ok()));
    }
    base_offsets.sort_unstable();
    Ok(base_offsets)
}

#[cfg(test)]
mod tests {
    use kedge_protocol::batch::BatchBuilder;

    use super::*;

    /// The offsets come from `kedge-applied`, or from the leader of a passive voter.
    #[test]
    fn an_offset_that_does_not_fit_the_log_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let mut log =
            DerivedLog::open(dir.path(), u64::MAX, OffsetAndEpoch { end_offset: 10, leader_epoch: 1 }).unwrap();
        let mut batch = BatchBuilder::new(10).partition_leader_epoch(1);
        batch.append(0, None, None, &[]);
        batch.append(0, None, None, &[]);
        let batch = batch.build();
        let header = BatchHeader::parse(&batch).unwrap();
        log.append(&header, &batch).unwrap();
        assert!(log.truncate_to(9).is_err(), "before the start");
        assert!(log.truncate_to(11).is_err(), "inside a batch");
        assert!(log.append(&header, &batch).is_err(), "not at the end");
        assert_eq!(log.locate(10, usize::MAX).unwrap().unwrap().read().unwrap(), batch);
    }
}
