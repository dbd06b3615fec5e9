//! One segment: a `.log` file of batches with its indexes.

mod recover;
mod replay;
mod writer;

use std::collections::VecDeque;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use kedge_protocol::batch::BatchHeader;
use parking_lot::{Mutex, MutexGuard, RwLock};

use crate::LogConfig;
use crate::damage::Damage;
use crate::error::{LogError, Result, misplaced};
use crate::files::{DirPath, FileCache, LogFile, RawFile};
use crate::index::{Index, IndexEntry, OffsetEntry, TimeEntry};
use crate::names::FileKind;
use crate::producer_state::EndedTransaction;
use crate::scan::{BatchScanner, WINDOW_BYTES};

pub(crate) use recover::{Recovered, RecoveryBounds};
pub(crate) use writer::SegmentWriter;

/// Ends of recent appends that are remembered, so that a fetch up to the high watermark finds its last byte without a look-up.
const ENDS_MAX: usize = 16;

/// A segment. Appends come from one thread at a time (the log's append lock); everything else may run beside them.
pub(crate) struct Segment {
    pub(crate) base_offset: i64,
    pub(crate) log: LogFile,
    pub(crate) offset_index: Index<OffsetEntry>,
    pub(crate) time_index: Index<TimeEntry>,
    /// What its markers aborted.
    pub(crate) transaction_index: Index<EndedTransaction>,
    /// Bytes of whole batches; grows after the bytes are in the file.
    size_bytes: AtomicU64,
    synced_bytes: AtomicU64,
    indexes_synced: AtomicBool,
    /// The last scrub has left batches whose leader epochs differ from the checkpoint's, so a difference proves no damage.
    pub(crate) has_other_epochs: AtomicBool,
    created_ms: i64,
    state: Mutex<SegmentState>,
    /// In the order of the positions, and never empty.
    damage: RwLock<Option<Arc<[Damage]>>>,
}

#[derive(Default)]
struct SegmentState {
    bytes_since_index_entry: u64,
    /// Largest timestamp of the first append, for rolling by time; None until it was looked at.
    first_timestamp_ms: Option<i64>,
    /// Largest timestamp and the last offset of the batch that holds it; None until it was looked at.
    max_timestamp: Option<(i64, i64)>,
    /// Offsets that begin a batch or end the segment, with the byte where what is below them ends.
    ends: VecDeque<(i64, u64)>,
}

/// A set of batches that is appended at once.
pub(crate) struct AppendSet<'a> {
    pub(crate) slices: &'a [&'a [u8]],
    pub(crate) last_offset: i64,
    pub(crate) max_timestamp_ms: i64,
    /// Last offset of the batch that holds the largest timestamp.
    pub(crate) offset_of_max_timestamp: i64,
}

/// Where a batch lies in a segment.
#[derive(Debug, Clone, Copy)]
pub(crate) struct BatchPosition {
    pub(crate) position: u64,
    pub(crate) header: BatchHeader,
}

impl BatchPosition {
    fn end_position(&self) -> u64 {
        self.position + self.header.size_bytes() as u64
    }
}

impl Segment {
    /// A segment whose files exist.
    pub(crate) fn open(cache: &Arc<FileCache>, directory: &Arc<DirPath>, base_offset: i64) -> Result<Segment> {
        Segment::open_as(cache, directory, base_offset, "")
    }

    fn open_as(cache: &Arc<FileCache>, directory: &Arc<DirPath>, base_offset: i64, suffix: &str) -> Result<Segment> {
        let file =
            |kind: FileKind| LogFile::new(cache.clone(), directory.clone(), kind.file_name(base_offset) + suffix);
        let log = file(FileKind::Log);
        let size_bytes = log.size_on_disk()?;
        Ok(Segment {
            base_offset,
            log,
            offset_index: Index::new(file(FileKind::OffsetIndex)),
            time_index: Index::new(file(FileKind::TimeIndex)),
            transaction_index: Index::new(file(FileKind::TransactionIndex)),
            size_bytes: AtomicU64::new(size_bytes),
            synced_bytes: AtomicU64::new(size_bytes),
            indexes_synced: AtomicBool::new(true),
            has_other_epochs: AtomicBool::new(false),
            created_ms: cache.clock().now_ms(),
            state: Mutex::default(),
            damage: RwLock::default(),
        })
    }

    /// A new, empty segment; leftovers of the same name are emptied.
    pub(crate) fn create(cache: &Arc<FileCache>, directory: &Arc<DirPath>, base_offset: i64) -> Result<Segment> {
        Segment::create_as(cache, directory, base_offset, "")
    }

    /// The same, with `suffix` at the end of each file's name.
    pub(crate) fn create_as(
        cache: &Arc<FileCache>,
        directory: &Arc<DirPath>,
        base_offset: i64,
        suffix: &str,
    ) -> Result<Segment> {
        let segment = Segment::open_as(cache, directory, base_offset, suffix)?;
        segment.offset_index.reset()?;
        segment.time_index.reset()?;
        segment.transaction_index.clear()?;
        // The `.log` file comes last. If a failed roll left it behind, the previous segment would grow past its base offset.
        segment.log.create()?;
        if segment.size_bytes() > 0 {
            segment.log.set_len(0)?;
        }
        segment.size_bytes.store(0, Ordering::Release);
        segment.synced_bytes.store(0, Ordering::Release);
        segment.indexes_synced.store(false, Ordering::Release);
        Ok(segment)
    }

    pub(crate) fn size_bytes(&self) -> u64 {
        self.size_bytes.load(Ordering::Acquire)
    }

    /// The parts that a scrub has found to be damaged. Look-ups pass over them.
    pub(crate) fn damage(&self) -> Option<Arc<[Damage]>> {
        self.damage.read().clone()
    }

    pub(crate) fn set_damage(&self, damage: Vec<Damage>) {
        *self.damage.write() = (!damage.is_empty()).then(|| damage.into());
    }

    fn first_damage(&self, is_wanted: impl Fn(&Damage) -> bool) -> Option<Damage> {
        self.damage()?.iter().find(|damage| is_wanted(damage)).cloned()
    }

    /// [`LogError::KnownDamage`] if one of these offsets may be in a damaged part.
    pub(crate) fn check_undamaged(&self, offsets: Range<i64>) -> Result<()> {
        match self.first_damage(|damage| damage.overlaps(&offsets)) {
            Some(damage) => Err(LogError::KnownDamage { path: self.log.path(), offsets: damage.offsets }),
            None => Ok(()),
        }
    }

    /// The first damaged part after `position`.
    pub(crate) fn next_damage(&self, position: u64) -> Option<Damage> {
        self.first_damage(|damage| damage.positions.start > position)
    }

    fn scanner<'a>(&self, file: &'a dyn RawFile, path: &'a Path, position: u64) -> BatchScanner<'a> {
        BatchScanner::new(file, path, position, self.size_bytes()).skipping(self.damage())
    }

    /// Notes that the batches below `next_offset` end at byte `end_position`.
    pub(crate) fn remember_end(&self, next_offset: i64, end_position: u64) {
        let ends = &mut self.state().ends;
        if ends.len() == ENDS_MAX {
            ends.pop_front();
        }
        ends.push_back((next_offset, end_position));
    }

    /// Where the batches below `next_offset` end, if that was noted.
    pub(crate) fn known_end(&self, next_offset: i64) -> Option<u64> {
        let state = self.state();
        state.ends.iter().rev().find(|(known, _)| *known == next_offset).map(|(_, end_position)| *end_position)
    }

    /// Called before its files are replaced by others of the same names. Open descriptors stay valid, and no new one is
    /// opened.
    pub(crate) fn retire(&self) {
        for file in [&self.log, self.offset_index.file(), self.time_index.file(), self.transaction_index.file()] {
            file.retire();
        }
    }

    fn state(&self) -> MutexGuard<'_, SegmentState> {
        self.state.lock()
    }

    /// Appends. On an error the file may hold bytes past [`Segment::size_bytes`]; the next append overwrites them.
    pub(crate) fn append(&self, set: &AppendSet<'_>, config: &LogConfig) -> Result<()> {
        let position = self.size_bytes();
        self.log.write_all_at(set.slices, position)?;
        let appended: usize = set.slices.iter().map(|slice| slice.len()).sum();
        let (max_timestamp, offset_of_max) = self.max_timestamp()?;
        {
            let mut state = self.state();
            if position == 0 {
                state.first_timestamp_ms = Some(set.max_timestamp_ms);
            }
            if set.max_timestamp_ms > max_timestamp {
                state.max_timestamp = Some((set.max_timestamp_ms, set.offset_of_max_timestamp));
            } else {
                state.max_timestamp = Some((max_timestamp, offset_of_max));
            }
        }
        if self.state().bytes_since_index_entry > u64::from(config.index_interval_bytes) {
            self.add_index_entries(set.last_offset, position)?;
            self.state().bytes_since_index_entry = 0;
        }
        self.state().bytes_since_index_entry += appended as u64;
        self.size_bytes.store(position + appended as u64, Ordering::Release);
        self.indexes_synced.store(false, Ordering::Release);
        Ok(())
    }

    /// Notes what a marker in this segment aborted.
    pub(crate) fn add_aborted(&self, aborted: impl IntoIterator<Item = EndedTransaction>) -> Result<()> {
        for transaction in aborted {
            self.transaction_index.append(transaction)?;
            self.indexes_synced.store(false, Ordering::Release);
        }
        Ok(())
    }

    pub(crate) fn replace_aborted(&self, aborted: Vec<EndedTransaction>) -> Result<()> {
        let _change = self.log.change_in_place();
        self.indexes_synced.store(false, Ordering::Release);
        self.transaction_index.replace(aborted)
    }

    fn add_index_entries(&self, last_offset: i64, position: u64) -> Result<()> {
        if self.relative(last_offset).is_some() {
            self.offset_index.append(self.offset_entry(last_offset, position)?)?;
        }
        self.add_time_entry()
    }

    /// The index entry of a batch that must fit into an index.
    fn offset_entry(&self, last_offset: i64, position: u64) -> Result<OffsetEntry> {
        match (self.relative(last_offset), u32::try_from(position)) {
            (Some(relative_offset), Ok(position)) => Ok(OffsetEntry { relative_offset, position }),
            _ => Err(self.misplaced(last_offset, position)),
        }
    }

    /// The time index entry of a batch. One whose offset overflows the index points at the highest offset that fits, from where a
    /// look-up reads on.
    fn time_entry(&self, timestamp_ms: i64, last_offset: i64) -> Result<TimeEntry> {
        let fitting_offset = last_offset.min(self.base_offset.saturating_add(i32::MAX.into()));
        let relative_offset = self.relative(fitting_offset).ok_or_else(|| self.misplaced(last_offset, 0))?;
        Ok(TimeEntry { timestamp_ms, relative_offset })
    }

    /// The error for a batch whose offset does not belong where it is.
    pub(crate) fn misplaced(&self, record_offset: i64, position: u64) -> LogError {
        LogError::Corrupt { path: self.log.path(), position, source: misplaced(record_offset) }
    }

    /// Notes the largest timestamp so far in the time index.
    fn add_time_entry(&self) -> Result<()> {
        let (timestamp_ms, record_offset) = self.max_timestamp()?;
        if timestamp_ms < 0 {
            return Ok(());
        }
        self.time_index.append(self.time_entry(timestamp_ms, record_offset)?)
    }

    fn relative(&self, record_offset: i64) -> Option<i32> {
        i32::try_from(record_offset - self.base_offset).ok().filter(|relative| *relative >= 0)
    }

    /// Whether the next append, ending at `last_offset`, must go to a new segment.
    pub(crate) fn should_roll(
        &self,
        appended: usize,
        last_offset: i64,
        timestamp_ms: i64,
        now_ms: i64,
        config: &LogConfig,
    ) -> Result<bool> {
        let size_bytes = self.size_bytes();
        if self.relative(last_offset).is_none() {
            return Ok(true);
        }
        if size_bytes == 0 {
            return Ok(false);
        }
        if size_bytes + appended as u64 > u64::from(config.segment_bytes) {
            return Ok(true);
        }
        let offset_entries_max = config.segment_index_bytes as usize / OffsetEntry::SIZE_BYTES;
        // The time index keeps one slot for the entry that sealing adds.
        let time_entries_max = (config.segment_index_bytes as usize / TimeEntry::SIZE_BYTES).saturating_sub(1);
        if self.offset_index.count()? as usize >= offset_entries_max
            || self.time_index.count()? as usize >= time_entries_max.max(1)
        {
            return Ok(true);
        }
        let first_timestamp_ms = self.first_timestamp()?;
        let waited_ms = if first_timestamp_ms >= 0 {
            timestamp_ms.saturating_sub(first_timestamp_ms)
        } else {
            now_ms - self.created_ms
        };
        Ok(waited_ms > config.roll_ms())
    }

    /// Largest timestamp of the first batch; −1 if there is none.
    pub(crate) fn first_timestamp(&self) -> Result<i64> {
        if let Some(timestamp_ms) = self.state().first_timestamp_ms {
            return Ok(timestamp_ms);
        }
        let first = self.scan(0, |_| true)?;
        let timestamp_ms = first.map_or(-1, |batch| batch.header.max_timestamp);
        self.state().first_timestamp_ms = Some(timestamp_ms);
        Ok(timestamp_ms)
    }

    /// Largest timestamp and the last offset of the batch that holds it; −1 if there is none.
    pub(crate) fn max_timestamp(&self) -> Result<(i64, i64)> {
        if let Some(known) = self.state().max_timestamp {
            return Ok(known);
        }
        let indexed = self.time_index.last()?;
        let found = match indexed {
            None if self.size_bytes() == 0 => Some((-1, -1)),
            None => None,
            Some(entry) => {
                let record_offset = self.base_offset + i64::from(entry.relative_offset);
                self.agrees(&entry)?.then_some((entry.timestamp_ms, record_offset))
            }
        };
        if found.is_none() {
            // Retention acts on this timestamp: an index that is missing or does not agree with the log is made anew.
            self.rebuild_indexes(&LogConfig::default())?;
            return Ok(self.state().max_timestamp.expect("set by the rebuild"));
        }
        self.state().max_timestamp = found;
        Ok(found.expect("checked"))
    }

    /// Whether the batches confirm an entry of the time index, which has no checksum.
    fn agrees(&self, entry: &TimeEntry) -> Result<bool> {
        let record_offset = self.base_offset + i64::from(entry.relative_offset);
        if self.first_damage(|damage| damage.offsets.contains(&record_offset)).is_some() {
            return Ok(true);
        }
        let batch = self.find(record_offset)?;
        Ok(entry.relative_offset >= 0 && batch.is_some_and(|batch| batch.header.max_timestamp == entry.timestamp_ms))
    }

    /// What time retention goes by: the largest timestamp, else the file's last modification. Milliseconds.
    pub(crate) fn retention_timestamp(&self, cache: &FileCache) -> Result<i64> {
        let (timestamp_ms, _) = self.max_timestamp()?;
        // The damaged batches may be the newest.
        if timestamp_ms >= 0 && self.damage().is_none() {
            return Ok(timestamp_ms);
        }
        let path = self.log.path();
        let (_, modified_ms) = cache.file_system().stat(&path).map_err(LogError::storage("stat", &path))?;
        Ok(modified_ms.max(timestamp_ms))
    }

    /// The first batch from `position` on that `wanted` accepts.
    pub(crate) fn scan(
        &self,
        position: u64,
        mut wanted: impl FnMut(&BatchHeader) -> bool,
    ) -> Result<Option<BatchPosition>> {
        let path = self.log.path();
        let file = self.log.get()?;
        let mut scanner = self.scanner(&*file, &path, position);
        while let Some((position, header)) = scanner.next()? {
            if wanted(&header) {
                return Ok(Some(BatchPosition { position, header }));
            }
        }
        Ok(None)
    }

    /// The batch that begins with `record_offset`, if the end of the append before it is remembered. A reader that
    /// keeps up with the log asks for no other.
    fn find_recent(&self, record_offset: i64) -> Result<Option<BatchPosition>> {
        let Some(position) = self.known_end(record_offset) else { return Ok(None) };
        let (path, file) = (self.log.path(), self.log.get()?);
        let first = self.scanner(&*file, &path, position).starting_with_one_header().next();
        // A truncation may have come in between.
        let first = first.ok().flatten().filter(|(_, header)| header.base_offset == record_offset);
        Ok(first.map(|(position, header)| BatchPosition { position, header }))
    }

    /// The first batch that ends at or after `record_offset`; None if there is none in this segment.
    pub(crate) fn find(&self, record_offset: i64) -> Result<Option<BatchPosition>> {
        if let Some(batch) = self.find_recent(record_offset)? {
            return Ok(Some(batch));
        }
        let found = self
            .offset_index
            .find_last(|entry| self.base_offset + i64::from(entry.relative_offset) <= record_offset)?;
        let Some(entry) = found.filter(|entry| entry.position > 0) else {
            return self.scan(0, |header| header.last_offset() >= record_offset);
        };
        // An index that survived a crash, or a disk that lost a bit, must never hide records: what it points at has to be a batch
        // that starts at or below the entry's own offset.
        let indexed_offset = self.base_offset + i64::from(entry.relative_offset);
        let mut is_first = self.first_damage(|damage| damage.positions.contains(&u64::from(entry.position))).is_none();
        let mut is_plausible = u64::from(entry.position) < self.size_bytes();
        let result = self.scan(u64::from(entry.position), |header| {
            if std::mem::take(&mut is_first) {
                is_plausible &= header.base_offset >= self.base_offset && header.base_offset <= indexed_offset;
            }
            !is_plausible || header.last_offset() >= record_offset
        });
        match result {
            Ok(batch) if is_plausible => Ok(batch),
            Ok(_) | Err(LogError::Corrupt { .. }) => {
                tracing::warn!(
                    "the offset index of {} does not match the log: rebuilding it",
                    self.log.path().display()
                );
                self.rebuild_indexes(&LogConfig::default())?;
                self.scan(0, |header| header.last_offset() >= record_offset)
            }
            Err(error) => Err(error),
        }
    }

    /// For a read at an offset with which no batch begins. A damaged header may be the reason, and the read would then skip records.
    pub(crate) fn check_batches_up_to(&self, record_offset: i64) -> Result<()> {
        let is_before = |entry: &OffsetEntry| self.base_offset + i64::from(entry.relative_offset) < record_offset;
        let from = self.offset_index.find_last(is_before)?.map_or(0, |entry| u64::from(entry.position));
        let path = self.log.path();
        let file = self.log.get()?;
        let mut scanner = self.scanner(&*file, &path, from);
        let mut previous: Option<BatchPosition> = None;
        while let Some((position, header)) =
            scanner.next_in_order(previous.map_or(self.base_offset, |it| it.header.next_offset()))?
        {
            if header.last_offset() >= record_offset {
                break;
            }
            previous = Some(BatchPosition { position, header });
        }
        // An old message has only the offset of its last record, so nearly every read of compressed ones gets here.
        previous.filter(|it| !it.header.is_legacy()).map_or(Ok(()), |it| scanner.check_crc(it.position, it.header))
    }

    /// Offset after the last record; the base if there is none.
    pub(crate) fn next_offset(&self) -> Result<i64> {
        let from = match self.offset_index.last()? {
            Some(entry) => self.base_offset + i64::from(entry.relative_offset),
            None => self.base_offset,
        };
        // The index points at or beyond the end of the batches, so it is wrong, and only the batches themselves can
        // tell.
        let position = self.find(from)?.map_or(0, |first| first.position);
        let Some(last) = self.last_batch(position)? else { return Ok(self.base_offset) };
        self.offset_entry(last.header.last_offset(), last.position)?;
        Ok(last.header.next_offset())
    }

    fn last_batch(&self, position: u64) -> Result<Option<BatchPosition>> {
        let path = self.log.path();
        let file = self.log.get()?;
        let mut scanner = self.scanner(&*file, &path, position);
        let mut last = None;
        while let Some((position, header)) = scanner.next()? {
            last = Some(BatchPosition { position, header });
        }
        Ok(last)
    }

    /// The first batch whose max timestamp is at least `timestamp_ms` among those that end at or after `start_offset`.
    pub(crate) fn find_by_timestamp(&self, timestamp_ms: i64, start_offset: i64) -> Result<Option<BatchPosition>> {
        let indexed_offset = match self.time_index.find_last(|entry| entry.timestamp_ms < timestamp_ms)? {
            None => self.base_offset,
            Some(entry) if self.agrees(&entry)? => self.base_offset + i64::from(entry.relative_offset),
            Some(_) => {
                tracing::warn!("the time index of {} does not match the log: rebuilding it", self.log.path().display());
                self.rebuild_indexes(&LogConfig::default())?;
                self.base_offset
            }
        };
        let Some(first) = self.find(indexed_offset.max(start_offset))? else { return Ok(None) };
        self.scan(first.position, |header| header.max_timestamp >= timestamp_ms && header.last_offset() >= start_offset)
    }

    /// The position and the first offset of what [`Segment::truncate_to`] removes: a batch, or a damaged part.
    pub(crate) fn start_of(&self, record_offset: i64) -> Result<Option<(u64, i64)>> {
        let batch = self.find(record_offset)?.map(|batch| (batch.position, batch.header.base_offset));
        let damage = self.first_damage(|damage| damage.offsets.start >= record_offset);
        Ok(batch.into_iter().chain(damage.map(|it| (it.positions.start, it.offsets.start))).min())
    }

    /// Cuts everything from the first batch that ends at or after `record_offset`.
    pub(crate) fn truncate_to(&self, record_offset: i64) -> Result<()> {
        let _change = self.log.change_in_place();
        self.state().ends.clear();
        let Some((position, _)) = self.start_of(record_offset)? else { return Ok(()) };
        self.offset_index.truncate_to(|entry| u64::from(entry.position) < position)?;
        self.time_index.truncate_to(|entry| self.base_offset + i64::from(entry.relative_offset) < record_offset)?;
        self.transaction_index.truncate_to(|aborted| aborted.last_offset < record_offset)?;
        self.log.set_len(position)?;
        self.size_bytes.store(position, Ordering::Release);
        let damage = self.damage();
        let kept = damage.iter().flat_map(|damage| damage.iter()).filter(|damage| damage.positions.start < position);
        self.set_damage(kept.cloned().collect());
        *self.state() = SegmentState::default();
        // What the time index lost since its last entry is found by walking the batches behind it.
        self.reload_max_timestamp()?;
        self.synced_bytes.store(u64::MAX, Ordering::Release);
        self.indexes_synced.store(false, Ordering::Release);
        Ok(())
    }

    fn reload_max_timestamp(&self) -> Result<()> {
        let (mut timestamp_ms, mut record_offset) = self.max_timestamp()?;
        let from = if record_offset >= 0 { record_offset } else { self.base_offset };
        let mut position = self.find(from)?.map_or(self.size_bytes(), |batch| batch.position);
        while let Some(batch) = self.scan(position, |_| true)? {
            if batch.header.max_timestamp > timestamp_ms {
                (timestamp_ms, record_offset) = (batch.header.max_timestamp, batch.header.last_offset());
            }
            position = batch.end_position();
        }
        self.state().max_timestamp = Some((timestamp_ms, record_offset));
        Ok(())
    }

    /// Makes the data durable, and the indexes too if `with_indexes`.
    pub(crate) fn sync(&self, with_indexes: bool) -> Result<()> {
        let size_bytes = self.size_bytes();
        if self.synced_bytes.load(Ordering::Acquire) != size_bytes {
            self.log.sync_and_verify(|file, position| self.read_back(file, position.min(size_bytes), size_bytes))?;
            self.synced_bytes.store(size_bytes, Ordering::Release);
        }
        if with_indexes && !self.indexes_synced.swap(true, Ordering::AcqRel) {
            let synced = self.offset_index.flush(true).and_then(|()| self.time_index.flush(true));
            let synced = synced.and_then(|()| self.transaction_index.flush(true));
            if synced.is_err() {
                self.indexes_synced.store(false, Ordering::Release);
            }
            synced?;
        }
        Ok(())
    }

    /// Checks that the batches between two positions are intact. Damage there is a failed write, and so a storage error.
    fn read_back(&self, file: &dyn RawFile, start: u64, end: u64) -> Result<()> {
        let path = self.log.path();
        let lost = |problem: String| LogError::storage("read back", &path)(std::io::Error::other(problem));
        let mut scanner = BatchScanner::new(file, &path, start, end).with_window(WINDOW_BYTES);
        while let Some((position, header, bytes)) = scanner.next_whole().map_err(|error| lost(error.to_string()))? {
            self.check(&header, bytes, self.base_offset)
                .map_err(|error| lost(format!("at byte {position}: {error}")))?;
        }
        Ok(())
    }

    /// No append will follow for now: the last time entry is written and the index files are complete, as Kafka leaves them at a
    /// roll and at a clean stop.
    pub(crate) fn seal(&self) -> Result<()> {
        self.add_time_entry()?;
        // While it grew, a reader that looked for the end might have found that of a later append.
        self.state().ends = VecDeque::new();
        self.offset_index.flush(false)?;
        self.time_index.flush(false)?;
        self.transaction_index.flush(false)
    }

    pub(crate) fn has_unsynced_records(&self) -> bool {
        self.size_bytes() > 0 && self.synced_bytes.load(Ordering::Acquire) != self.size_bytes()
    }

    /// Its index files may lack something, or not be durable.
    pub(crate) fn has_changed(&self) -> bool {
        !self.indexes_synced.load(Ordering::Acquire)
    }

    /// Gives descriptors and cached index blocks back.
    pub(crate) fn release(&self) {
        self.log.close();
        for file in [self.offset_index.file(), self.time_index.file(), self.transaction_index.file()] {
            file.close();
        }
        self.release_memory();
    }

    pub(crate) fn release_memory(&self) {
        self.offset_index.release_memory();
        self.time_index.release_memory();
        self.transaction_index.release_memory();
    }
}
