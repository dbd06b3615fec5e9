//! Walks the batches of a segment file without reading their records.

use std::path::Path;
use std::sync::Arc;

use kedge_protocol::batch::{BatchError, BatchHeader, BatchView, HEADER_SIZE_BYTES};

use crate::damage::Damage;
use crate::error::{LogError, Result, misplaced};
use crate::files::{RawFile, read_full, read_or_zero};

/// For smaller batches, one read of a whole window costs less than a read of each header.
const LARGE_BATCH_BYTES: usize = 4 << 10;
/// More than the default index interval, so that one read is enough for most look-ups.
const FIRST_WINDOW_BYTES: usize = 5 << 10;
pub(crate) const WINDOW_BYTES: usize = 32 << 10;

/// How many bytes a scanner reads at once.
#[derive(Clone, Copy)]
enum WindowSize {
    Fixed(usize),
    /// Falls to one header after a large batch, and grows up to [`WINDOW_BYTES`] with a run of small ones. The last batch does not
    /// count yet, so that a single transaction marker does not have its large neighbours read.
    Adaptive {
        bytes: usize,
        last_batch_bytes: usize,
    },
}

impl WindowSize {
    fn starting_at(bytes: usize) -> WindowSize {
        WindowSize::Adaptive { bytes, last_batch_bytes: 0 }
    }

    fn bytes(self) -> usize {
        match self {
            WindowSize::Fixed(bytes) | WindowSize::Adaptive { bytes, .. } => bytes,
        }
    }

    fn after_batch(self, size_bytes: usize) -> WindowSize {
        match self {
            WindowSize::Fixed(_) => self,
            WindowSize::Adaptive { .. } if size_bytes >= LARGE_BATCH_BYTES => WindowSize::starting_at(0),
            WindowSize::Adaptive { bytes, last_batch_bytes } => {
                WindowSize::Adaptive { bytes: WINDOW_BYTES.min(bytes + last_batch_bytes), last_batch_bytes: size_bytes }
            }
        }
    }
}

/// Iterates over the batch headers of `file[position..end]`.
pub(crate) struct BatchScanner<'a> {
    file: &'a dyn RawFile,
    path: &'a Path,
    position: u64,
    end: u64,
    window: Vec<u8>,
    window_start: u64,
    window_size: WindowSize,
    damage: Option<Arc<[Damage]>>,
    has_zeros_for_bad_sectors: bool,
}

impl<'a> BatchScanner<'a> {
    pub(crate) fn new(file: &'a dyn RawFile, path: &'a Path, position: u64, end: u64) -> BatchScanner<'a> {
        BatchScanner {
            file,
            path,
            position,
            end,
            window: Vec::new(),
            window_start: 0,
            window_size: WindowSize::starting_at(FIRST_WINDOW_BYTES),
            damage: None,
            has_zeros_for_bad_sectors: false,
        }
    }

    /// The same, reading `window_bytes` bytes at once.
    pub(crate) fn with_window(self, window_bytes: usize) -> BatchScanner<'a> {
        BatchScanner { window_size: WindowSize::Fixed(window_bytes), ..self }
    }

    /// The same, but its first read takes only a header.
    pub(crate) fn starting_with_one_header(self) -> BatchScanner<'a> {
        BatchScanner { window_size: WindowSize::starting_at(0), ..self }
    }

    /// The same, passing over these damaged parts.
    pub(crate) fn skipping(self, damage: Option<Arc<[Damage]>>) -> BatchScanner<'a> {
        BatchScanner { damage, ..self }
    }

    /// The same, but what the disk cannot read counts as zeros, and so as damage.
    pub(crate) fn with_bad_sectors_as_zeros(self) -> BatchScanner<'a> {
        BatchScanner { has_zeros_for_bad_sectors: true, ..self }
    }

    /// The next header and its position; None at the end. [`LogError::Corrupt`] for what is not a whole batch, or a whole
    /// message of format v0 or v1.
    pub(crate) fn next(&mut self) -> Result<Option<(u64, BatchHeader)>> {
        if let Some(damage) = &self.damage {
            let next = damage.get(damage.partition_point(|part| part.positions.end <= self.position));
            self.position = next
                .filter(|part| part.positions.start <= self.position)
                .map_or(self.position, |part| part.positions.end);
        }
        if self.position >= self.end {
            return Ok(None);
        }
        let position = self.position;
        let header = self.header_at(position)?;
        self.position += header.size_bytes() as u64;
        self.window_size = self.window_size.after_batch(header.size_bytes());
        Ok(Some((position, header)))
    }

    /// Like [`BatchScanner::next`], but a batch that begins below `lowest_offset` is corrupt too. No CRC covers its offset.
    pub(crate) fn next_in_order(&mut self, lowest_offset: i64) -> Result<Option<(u64, BatchHeader)>> {
        match self.next()? {
            Some((position, BatchHeader { base_offset, .. })) if base_offset < lowest_offset => {
                Err(self.corrupt(position, misplaced(base_offset)))
            }
            next => Ok(next),
        }
    }

    /// The header of the batch at a position before the end.
    pub(crate) fn header_at(&mut self, position: u64) -> Result<BatchHeader> {
        let header = self.bytes(position, HEADER_SIZE_BYTES)?;
        let header = BatchHeader::parse_any(header).map_err(|source| self.corrupt(position, source))?;
        let remaining = self.end - position;
        if header.size_bytes() as u64 > remaining {
            let source = BatchError::Incomplete { needed: header.size_bytes(), remaining: remaining as usize };
            return Err(self.corrupt(position, source));
        }
        Ok(header)
    }

    /// Like [`BatchScanner::next`], with all bytes of the batch.
    pub(crate) fn next_whole(&mut self) -> Result<Option<(u64, BatchHeader, &[u8])>> {
        match self.next()? {
            None => Ok(None),
            Some((position, header)) => {
                let bytes = self.bytes(position, header.size_bytes())?;
                Ok(Some((position, header, bytes)))
            }
        }
    }

    /// Reads the whole batch at `position`, and checks its CRC.
    pub(crate) fn check_crc(&mut self, position: u64, header: BatchHeader) -> Result<()> {
        let bytes = self.bytes(position, header.size_bytes())?;
        let checked = BatchView { header, position: 0, bytes }.validate_crc();
        checked.map_err(|source| self.corrupt(position, source))
    }

    /// Where a read from `position` has to stop. A damaged part may have sectors that cannot be read.
    fn readable_end(&self, position: u64) -> u64 {
        let next =
            self.damage.as_ref().and_then(|all| all.get(all.partition_point(|part| part.positions.start <= position)));
        next.map_or(self.end, |part| part.positions.start.min(self.end))
    }

    /// Bytes from `position`, up to `size`, fewer at the end.
    pub(crate) fn bytes(&mut self, position: u64, size: usize) -> Result<&[u8]> {
        let readable_bytes = (self.readable_end(position) - position) as usize;
        let size = size.min(readable_bytes);
        let is_inside =
            position >= self.window_start && position + size as u64 <= self.window_start + self.window.len() as u64;
        if !is_inside {
            let wanted = size.max(self.window_size.bytes()).min(readable_bytes);
            self.window.resize(wanted, 0);
            let read_into = if self.has_zeros_for_bad_sectors { read_or_zero } else { read_full };
            let read = read_into(self.file, &mut self.window, position);
            let read = read.map_err(|error| LogError::storage("read", self.path)(error))?;
            self.window.truncate(read);
            self.window_start = position;
        }
        let start = (position - self.window_start) as usize;
        let end = (start + size).min(self.window.len());
        Ok(&self.window[start..end])
    }

    fn corrupt(&self, position: u64, source: BatchError) -> LogError {
        LogError::Corrupt { path: self.path.to_path_buf(), position, source }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_window_grows_only_with_a_run_of_small_batches() {
        let after = |sizes: &[usize]| sizes.iter().copied().fold(WindowSize::starting_at(0), WindowSize::after_batch);
        assert_eq!(after(&[100, 200, 300]).bytes(), 300);
        assert_eq!(after(&[1_000; 100]).bytes(), WINDOW_BYTES);
        assert_eq!(after(&[100, 200, 16_000, 78]).bytes(), 0);
        assert_eq!(WindowSize::Fixed(500).after_batch(16_000).bytes(), 500);
    }
}
