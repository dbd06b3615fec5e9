//! Checks the CRCs and the order of the offsets in a segment, and finds where each damaged part begins and ends.
//!
//! A wrong CRC condemns one batch, but a wrong offset shows only as a conflict between two, and either may be the
//! damaged one. A batch therefore counts as intact only after the next one has confirmed its offset, or the end of the
//! segment has. Where the evidence does not say which is wrong, the damaged part takes in both. A part that is too
//! large costs a few more fetched batches. One that is too small would leave a wrong offset in the log, behind which
//! consumers skip records.

use std::ops::Range;
use std::path::Path;

use kedge_protocol::batch::{BatchError, BatchHeader, BatchView, HEADER_SIZE_BYTES};

use crate::damage::Damage;
use crate::error::{LogError, Result, misplaced};
use crate::files::RawFile;
use crate::producer_state::{EndTransaction, transaction_marker};
use crate::scan::BatchScanner;

const WINDOW_BYTES: usize = 256 << 10;
/// A larger batch is read only if another one follows it. A damaged length could otherwise allocate a gigabyte.
const TRUSTED_BATCH_BYTES: usize = 16 << 20;

/// The first two fields of a batch. They are never all zeros, so a search can pass over a longer run of those at once.
const OFFSET_AND_LENGTH_BYTES: usize = 12;
const ZEROS_STEP_BYTES: usize = 4 << 10;

/// A segment with more gaps has been compacted.
const GAPS_MAX: usize = 4;

/// A batch that has passed the check.
#[derive(Clone, Copy, Debug)]
pub(crate) struct IntactBatch {
    pub(crate) position: u64,
    pub(crate) header: BatchHeader,
    pub(crate) marker: Option<EndTransaction>,
}

impl IntactBatch {
    pub(crate) fn end_position(&self) -> u64 {
        self.position + self.header.size_bytes() as u64
    }
}

/// What tells a raised offset from a gap that compaction has left, even if no batch follows.
#[derive(Clone, Copy, Default)]
pub(crate) struct KnownOffsets {
    /// There is no gap from this offset on.
    pub(crate) consecutive_from: Option<i64>,
    /// The log once ended here. Compaction may have removed that batch since, so this counts only if no batch follows.
    pub(crate) former_log_end: Option<i64>,
}

/// A damaged part whose end is not known yet.
struct OpenDamage {
    position: u64,
    problem: String,
    /// The part has at least the offsets below this one, according to the header of its first batch.
    min_end_offset: i64,
    /// An intact batch that begins at this position is judged by `min_end_offset` alone. Before any other, the part has bytes whose
    /// number of records is unknown.
    counted_up_to: u64,
    /// The offsets leave a gap at this position, and it is unknown whether the batch before or after it is the wrong one.
    gap_position: Option<u64>,
}

/// The check of one segment, which can be run in steps.
pub(crate) struct BatchCheck {
    /// From the segment's base offset to the next segment's, or to the log end.
    offsets: Range<i64>,
    size_bytes: u64,
    position: u64,
    /// The offset after the last intact batch.
    next_offset: i64,
    /// The last batch with a correct CRC. The CRC does not cover its offset, which only the next batch confirms.
    unconfirmed: Option<IntactBatch>,
    /// The batches between a gap and damage, each with the problem of that damage. Nothing confirms their offsets, so a damaged part
    /// begins with each.
    doubtful: Vec<(IntactBatch, String)>,
    open_damage: Option<OpenDamage>,
    /// `position` is inside damaged bytes, and not at the start of a batch.
    is_searching: bool,
    damage: Vec<Damage>,
    /// None once the segment has shown that it was compacted.
    gaps: Option<Vec<Damage>>,
    /// Recovery may cut the log at damage, so neither a failed read nor the size of a batch may pass for that.
    is_recovery: bool,
    known: KnownOffsets,
}

impl BatchCheck {
    pub(crate) fn new(offsets: Range<i64>, size_bytes: u64) -> BatchCheck {
        BatchCheck {
            next_offset: offsets.start,
            offsets,
            size_bytes,
            position: 0,
            unconfirmed: None,
            doubtful: Vec::new(),
            open_damage: None,
            is_searching: false,
            damage: Vec::new(),
            gaps: Some(Vec::new()),
            is_recovery: false,
            known: KnownOffsets::default(),
        }
    }

    pub(crate) fn for_recovery(offsets: Range<i64>, size_bytes: u64, known: KnownOffsets) -> BatchCheck {
        BatchCheck { is_recovery: true, known, ..BatchCheck::new(offsets, size_bytes) }
    }

    /// What is wrong with the damaged part that begins at `position`, even if its end is not known yet.
    pub(crate) fn problem_at(&self, position: u64) -> Option<&str> {
        let closed = self.damage.iter().map(|damage| (damage.positions.start, &damage.problem));
        let open = self.open_damage.iter().map(|damage| (damage.position, &damage.problem));
        closed.chain(open).find(|(start, _)| *start == position).map(|(_, problem)| problem.as_str())
    }

    /// The batch at `position`, if it counts as damaged only because damage follows it, and the problem of that damage.
    pub(crate) fn doubtful_at(&self, position: u64) -> Option<&(IntactBatch, String)> {
        self.doubtful.iter().find(|(batch, _)| batch.position == position)
    }

    pub(crate) fn is_done(&self) -> bool {
        self.position >= self.size_bytes
    }

    /// The offsets that are left out between intact batches or at an end, unless that looks like the work of compaction.
    pub(crate) fn gaps(&self) -> &[Damage] {
        self.gaps.as_deref().unwrap_or_default()
    }

    /// The damaged parts. The list is complete when the check is done.
    pub(crate) fn damage(&self) -> &[Damage] {
        &self.damage
    }

    /// Checks about `max_bytes` more bytes, and returns how many. `visit` gets each intact batch, in order.
    pub(crate) fn step(
        &mut self,
        file: &dyn RawFile,
        path: &Path,
        max_bytes: u64,
        visit: &mut dyn FnMut(&IntactBatch),
    ) -> Result<u64> {
        let scanner = BatchScanner::new(file, path, 0, self.size_bytes).with_window(WINDOW_BYTES);
        let mut scanner = if self.is_recovery { scanner } else { scanner.with_bad_sectors_as_zeros() };
        let start = self.position;
        let stop = self.size_bytes.min(start.saturating_add(max_bytes));
        while self.position < stop {
            if self.is_searching {
                self.search(&mut scanner, stop)?;
                continue;
            }
            match self.batch_at(&mut scanner, self.position)? {
                Ok(batch) => self.take(batch, visit),
                Err(problem) => self.pass_damage(&mut scanner, &problem, visit)?,
            }
        }
        if self.is_done() {
            // After a crash, the end of a segment can be missing.
            self.doubt_after_damage(self.offsets.end, self.is_recovery);
            self.confirm_last(visit);
            self.note_gap(self.size_bytes, self.offsets.end);
            self.close_damage(self.size_bytes, self.offsets.end);
        }
        Ok(self.position - start)
    }

    /// Takes a batch with a correct CRC. If its offset is out of order, either it or the batch before it is damaged.
    fn take(&mut self, batch: IntactBatch, visit: &mut dyn FnMut(&IntactBatch)) {
        let base_offset = batch.header.base_offset;
        let lowest_offset = self.unconfirmed.map_or(self.next_offset, |previous| previous.header.next_offset());
        self.position = batch.end_position();
        if base_offset >= lowest_offset {
            self.doubt_after_damage(base_offset, false);
            self.confirm(visit);
            if self.is_after_gap(&batch) && self.known.consecutive_from.is_some_and(|from| lowest_offset >= from) {
                return self.begin_damage_with(&batch);
            }
            self.unconfirmed = Some(batch);
            return;
        }
        let Some(previous) = self.unconfirmed.take_if(|it| may_be_raised(it, self.next_offset, base_offset)) else {
            self.doubt_before_damage(&misplaced(base_offset));
            self.confirm(visit);
            return self.begin_damage_with(&batch);
        };
        self.begin_damage_with(&previous);
        // Unless the previous batch fills that gap exactly, compaction may have made it, and either batch may be the wrong one.
        if base_offset == self.next_offset + i64::from(previous.header.last_offset_delta) + 1 {
            self.unconfirmed = Some(batch);
        }
    }

    /// Notes that no intact batch is at `position`, and moves on.
    fn pass_damage(
        &mut self,
        scanner: &mut BatchScanner<'_>,
        problem: &BatchError,
        visit: &mut dyn FnMut(&IntactBatch),
    ) -> Result<()> {
        self.reject_raised_last();
        self.doubt_before_damage(problem);
        self.confirm(visit);
        let damaged = BatchHeader::parse_any(scanner.bytes(self.position, HEADER_SIZE_BYTES)?).ok();
        self.begin_damage(self.position, damaged, problem);
        // The stated length is usually right, and a search could take a batch inside a record's value for a real one.
        if let Ok(header) = self.header_at(scanner, self.position)? {
            let stated_end = self.position + header.size_bytes() as u64;
            if stated_end == self.size_bytes || self.batch_at(scanner, stated_end)?.is_ok() {
                self.position = stated_end;
                return Ok(());
            }
        }
        self.position += 1;
        self.is_searching = true;
        Ok(())
    }

    /// Moves on byte by byte, to the next intact batch or to `stop`.
    fn search(&mut self, scanner: &mut BatchScanner<'_>, stop: u64) -> Result<()> {
        while self.position < stop {
            let zeros = scanner.bytes(self.position, ZEROS_STEP_BYTES)?.iter().take_while(|byte| **byte == 0).count();
            if zeros > OFFSET_AND_LENGTH_BYTES {
                self.position += (zeros - OFFSET_AND_LENGTH_BYTES) as u64;
                continue;
            }
            let header = BatchHeader::parse_any(scanner.bytes(self.position, HEADER_SIZE_BYTES)?);
            if let Ok(header) = header
                && (self.next_offset..self.offsets.end).contains(&header.base_offset)
                && self.is_followed(scanner, self.position, &header)?
                && self.batch_at(scanner, self.position)?.is_ok()
            {
                self.is_searching = false;
                break;
            }
            self.position += 1;
        }
        Ok(())
    }

    fn is_after_gap(&self, batch: &IntactBatch) -> bool {
        match &self.open_damage {
            Some(damage) => damage.gap_position == Some(batch.position),
            None => batch.header.base_offset > self.next_offset,
        }
    }

    /// Whether a gap next to this batch casts doubt on its offset. Gaps are normal in a compacted segment, and an old message has only
    /// the offset of its last record.
    fn expects_no_gap(&self, batch: &IntactBatch) -> bool {
        self.gaps.is_some() && !batch.header.is_legacy() && batch.header.records_count > batch.header.last_offset_delta
    }

    /// Damage follows the unconfirmed batch. If a gap precedes it, its offset may be raised, so the damaged part begins with it.
    fn doubt_before_damage(&mut self, problem: &BatchError) {
        if let Some(batch) = self.unconfirmed.filter(|batch| self.is_after_gap(batch) && self.expects_no_gap(batch)) {
            self.unconfirmed = None;
            self.begin_damage_with(&batch);
            self.doubtful.push((batch, problem.to_string()));
        }
    }

    /// `next_offset` follows the unconfirmed batch. If that leaves a gap and damage precedes the batch, its offset may be lowered. The
    /// damaged part includes it, unless it is known to leave enough room for the damaged records.
    fn doubt_after_damage(&mut self, next_offset: i64, may_lack_batches: bool) {
        let Some(batch) = self.unconfirmed.filter(|batch| batch.header.next_offset() < next_offset) else { return };
        let is_gap_unexpected = !may_lack_batches && self.expects_no_gap(&batch);
        let Some(damage) = &mut self.open_damage else { return };
        let is_room_unknown = batch.position != damage.counted_up_to;
        let is_lowered = batch.header.base_offset < damage.min_end_offset;
        if is_lowered || (is_room_unknown && is_gap_unexpected) {
            self.unconfirmed = None;
            damage.gap_position = (!is_lowered).then_some(batch.end_position());
            // A gap after the next batch too would suggest compaction.
            damage.counted_up_to = batch.end_position();
        }
    }

    fn confirm_last(&mut self, visit: &mut dyn FnMut(&IntactBatch)) {
        self.reject_raised_last();
        self.confirm(visit);
    }

    /// Judges a batch that no intact one follows. Its offset is raised if it would end at a former log end without the gap before it.
    fn reject_raised_last(&mut self) {
        let Some(batch) = self.unconfirmed else { return };
        let end_without_gap = self.next_offset + i64::from(batch.header.last_offset_delta) + 1;
        // An old message has only the offset of its last record.
        if self.is_after_gap(&batch) && !batch.header.is_legacy() && self.known.former_log_end == Some(end_without_gap)
        {
            self.unconfirmed = None;
            self.begin_damage_with(&batch);
        }
    }

    fn confirm(&mut self, visit: &mut dyn FnMut(&IntactBatch)) {
        let Some(batch) = self.unconfirmed.take() else { return };
        let header = &batch.header;
        self.gaps.take_if(|_| header.records_count <= header.last_offset_delta);
        // An old message has only the offset of its last record.
        if !header.is_legacy() {
            self.note_gap(batch.position, header.base_offset);
        }
        self.close_damage(batch.position, header.base_offset);
        self.next_offset = batch.header.next_offset();
        visit(&batch);
    }

    fn note_gap(&mut self, position: u64, end_offset: i64) {
        let is_gap = self.open_damage.is_none() && self.next_offset < end_offset;
        let Some(gaps) = self.gaps.as_mut().filter(|_| is_gap) else { return };
        gaps.push(Damage {
            segment_base_offset: self.offsets.start,
            positions: position..position,
            offsets: self.next_offset..end_offset,
            problem: "records are missing".to_owned(),
        });
        self.gaps.take_if(|gaps| gaps.len() > GAPS_MAX);
    }

    /// For a batch whose offset is wrong.
    fn begin_damage_with(&mut self, batch: &IntactBatch) {
        self.begin_damage(batch.position, Some(batch.header), &misplaced(batch.header.base_offset));
    }

    fn begin_damage(&mut self, position: u64, header: Option<BatchHeader>, problem: &BatchError) {
        if self.open_damage.is_some() {
            return;
        }
        // Either field may be the damaged one, so they have to agree.
        let counted = header.filter(|it| i64::from(it.records_count) == i64::from(it.last_offset_delta) + 1);
        let min_end_offset = self.next_offset + counted.map_or(0, |it| i64::from(it.records_count));
        let counted_up_to = position + counted.map_or(0, |it| it.size_bytes() as u64);
        let problem = problem.to_string();
        self.open_damage = Some(OpenDamage { position, problem, min_end_offset, counted_up_to, gap_position: None });
    }

    fn close_damage(&mut self, end_position: u64, end_offset: i64) {
        let Some(OpenDamage { position, problem, .. }) = self.open_damage.take() else { return };
        // The batch after the damage can show that the offset is wrong.
        self.doubtful.pop_if(|(batch, _)| batch.position == position && batch.header.next_offset() > end_offset);
        self.damage.push(Damage {
            segment_base_offset: self.offsets.start,
            positions: position..end_position,
            offsets: self.next_offset..end_offset,
            problem,
        });
    }

    /// The batch at `position`, if its CRC is correct and its offsets belong into this segment.
    fn batch_at(&self, scanner: &mut BatchScanner<'_>, position: u64) -> Result<Parsed<IntactBatch>> {
        let header = match self.header_at(scanner, position)? {
            Ok(header) => header,
            Err(problem) => return Ok(Err(problem)),
        };
        let is_doubtful = header.size_bytes() > TRUSTED_BATCH_BYTES && !self.is_recovery;
        if is_doubtful && !self.is_followed(scanner, position, &header)? {
            return Ok(Err(BatchError::InvalidLength { batch_length: header.batch_length }));
        }
        let bytes = scanner.bytes(position, header.size_bytes())?;
        // The cleaner of Apache Kafka before 0.11 wrote offsets that overflow a segment's indexes. The next segment still bounds them.
        let is_inside = header.base_offset >= self.offsets.start
            && header.last_offset() < self.offsets.end
            && (self.offsets.end < i64::MAX || i32::try_from(header.last_offset() - self.offsets.start).is_ok());
        Ok(match (BatchView { header, position: 0, bytes }).validate_crc() {
            Ok(()) if is_inside => Ok(IntactBatch { position, header, marker: transaction_marker(&header, bytes) }),
            Ok(()) => Err(misplaced(header.base_offset)),
            Err(problem) => Err(problem),
        })
    }

    fn header_at(&self, scanner: &mut BatchScanner<'_>, position: u64) -> Result<Parsed<BatchHeader>> {
        match scanner.header_at(position) {
            Err(LogError::Corrupt { source, .. }) => Ok(Err(source)),
            header => header.map(Ok),
        }
    }

    /// Whether the segment ends after this batch, or another header follows it.
    fn is_followed(&self, scanner: &mut BatchScanner<'_>, position: u64, header: &BatchHeader) -> Result<bool> {
        let end = position + header.size_bytes() as u64;
        Ok(end == self.size_bytes || (end < self.size_bytes && self.header_at(scanner, end)?.is_ok()))
    }
}

/// Whether `previous` may be the damaged one of two batches whose offsets are out of order.
///
/// `expected_offset` is where the batch before both of them ends. A raised offset leaves a gap after that, and the
/// following batch, which begins at `following_offset`, still fits behind it. In any other case, the offset of the
/// following batch was lowered.
fn may_be_raised(previous: &IntactBatch, expected_offset: i64, following_offset: i64) -> bool {
    previous.header.base_offset > expected_offset && following_offset >= expected_offset
}

/// The inner result of a read: the file could be read, but its bytes may be wrong.
type Parsed<T> = std::result::Result<T, BatchError>;
