//! The sparse `.index` and `.timeindex` files of a segment, as Kafka's `OffsetIndex` and `TimeIndex` write them, and what its
//! `.txnindex` has in common with them.
//!
//! Entries wait in memory and reach the file when there are many, at a flush, at a roll and at close: whatever a crash takes is
//! rebuilt, because recovery scans every segment above the recovery point. Look-ups read the file in blocks and keep the last block
//! while the segment is in use. Files are never pre-allocated, so they need no trimming; a zero tail that Kafka left is cut off when
//! the file is opened.

use parking_lot::{Mutex, MutexGuard};

use crate::error::Result;
use crate::files::LogFile;

/// Entries kept in memory before they are written out.
const PENDING_ENTRIES_MAX: usize = 512;
/// Entries read at once during a look-up.
const BLOCK_ENTRIES: u32 = 256;

/// A fixed-size index entry.
pub(crate) trait IndexEntry: Copy + PartialEq {
    /// Bytes on disk.
    const SIZE_BYTES: usize;
    /// Whether the index stays in memory once it is loaded. The log cannot confirm such entries, so they are not read a second time.
    const IS_RESIDENT: bool = false;
    /// Appends the bytes.
    fn encode(&self, out: &mut Vec<u8>);
    /// Reads `SIZE_BYTES` bytes.
    fn decode(bytes: &[u8]) -> Self;
    /// Whether `next` may follow: keys increase.
    fn precedes(&self, next: &Self) -> bool;
}

/// Entry of `.index`: an offset relative to the segment's base, and where the set that ends with it starts in the `.log`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct OffsetEntry {
    pub(crate) relative_offset: i32,
    pub(crate) position: u32,
}

impl IndexEntry for OffsetEntry {
    const SIZE_BYTES: usize = 8;

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.relative_offset.to_be_bytes());
        out.extend_from_slice(&self.position.to_be_bytes());
    }

    fn decode(bytes: &[u8]) -> OffsetEntry {
        OffsetEntry {
            relative_offset: i32::from_be_bytes(bytes[0..4].try_into().expect("8 bytes")),
            position: u32::from_be_bytes(bytes[4..8].try_into().expect("8 bytes")),
        }
    }

    fn precedes(&self, next: &OffsetEntry) -> bool {
        self.relative_offset < next.relative_offset && self.position < next.position
    }
}

/// Entry of `.timeindex`: the largest timestamp so far and the last offset of the batch that holds it, relative to the base.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct TimeEntry {
    pub(crate) timestamp_ms: i64,
    pub(crate) relative_offset: i32,
}

impl IndexEntry for TimeEntry {
    const SIZE_BYTES: usize = 12;

    fn encode(&self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.timestamp_ms.to_be_bytes());
        out.extend_from_slice(&self.relative_offset.to_be_bytes());
    }

    fn decode(bytes: &[u8]) -> TimeEntry {
        TimeEntry {
            timestamp_ms: i64::from_be_bytes(bytes[0..8].try_into().expect("12 bytes")),
            relative_offset: i32::from_be_bytes(bytes[8..12].try_into().expect("12 bytes")),
        }
    }

    fn precedes(&self, next: &TimeEntry) -> bool {
        self.timestamp_ms < next.timestamp_ms && self.relative_offset <= next.relative_offset
    }
}

/// An index file.
pub(crate) struct Index<E: IndexEntry> {
    file: LogFile,
    inner: Mutex<Inner<E>>,
}

struct Inner<E> {
    /// Entries in the file; None until it was looked at.
    written: Option<u32>,
    /// Those entries, if the index [is resident](IndexEntry::IS_RESIDENT).
    resident: Vec<E>,
    pending: Vec<E>,
    last: Option<E>,
    block: Option<(u32, Vec<E>)>,
    dirty: bool,
    /// The file may go on behind its entries.
    has_tail: bool,
}

impl<E: IndexEntry> Inner<E> {
    /// `is_in_file`: the file has entries that are to be cut.
    fn empty(is_in_file: bool) -> Inner<E> {
        Inner {
            written: Some(0),
            resident: Vec::new(),
            pending: Vec::new(),
            last: None,
            block: None,
            dirty: is_in_file,
            has_tail: is_in_file,
        }
    }
}

impl<E: IndexEntry> Index<E> {
    pub(crate) fn new(file: LogFile) -> Index<E> {
        Index { file, inner: Mutex::new(Inner { written: None, ..Inner::empty(false) }) }
    }

    pub(crate) fn file(&self) -> &LogFile {
        &self.file
    }

    fn lock(&self) -> Result<MutexGuard<'_, Inner<E>>> {
        let mut inner = self.inner.lock();
        if inner.written.is_none() {
            self.load(&mut inner)?;
        }
        Ok(inner)
    }

    /// Counts the file's entries; a torn entry and a pre-allocated zero tail do not count.
    fn load(&self, inner: &mut Inner<E>) -> Result<()> {
        let size_bytes = self.file.size_on_disk()?;
        let mut count = u32::try_from(size_bytes / E::SIZE_BYTES as u64).unwrap_or(u32::MAX);
        // Binary search for the end of the zero tail: an all-zero entry is only ever real as the very first one.
        if count > 0 && self.is_zero(count - 1)? {
            let (mut low, mut high) = (0, count - 1);
            while low < high {
                let middle = low + (high - low) / 2;
                if self.is_zero(middle)? { high = middle } else { low = middle + 1 }
            }
            count = low;
        }
        if E::IS_RESIDENT && count > 0 {
            inner.resident = self.read_from_file(0, count)?;
        }
        inner.last = if count == 0 { None } else { self.read_block(inner, count - 1, 1)?.first().copied() };
        inner.written = Some(count);
        inner.has_tail = size_bytes != u64::from(count) * E::SIZE_BYTES as u64;
        Ok(())
    }

    fn is_zero(&self, index: u32) -> Result<bool> {
        let mut bytes = vec![0; E::SIZE_BYTES];
        self.file.read_at(&mut bytes, u64::from(index) * E::SIZE_BYTES as u64)?;
        Ok(bytes.iter().all(|byte| *byte == 0))
    }

    /// Loads a resident index from the content of its file, which the caller has read and checked.
    pub(crate) fn load_from(&self, bytes: &[u8]) {
        let resident: Vec<E> = bytes.chunks_exact(E::SIZE_BYTES).map(E::decode).collect();
        let (written, last) = (Some(resident.len() as u32), resident.last().copied());
        let has_tail = !bytes.len().is_multiple_of(E::SIZE_BYTES);
        *self.inner.lock() = Inner { written, resident, last, has_tail, ..Inner::empty(false) };
    }

    fn read_block(&self, inner: &Inner<E>, first: u32, count: u32) -> Result<Vec<E>> {
        match E::IS_RESIDENT {
            true => Ok(inner.resident.iter().skip(first as usize).take(count as usize).copied().collect()),
            false => self.read_from_file(first, count),
        }
    }

    /// A file that somebody has removed has no entries. Look-ups then begin at the start of the segment, until a scrub rebuilds it.
    fn read_from_file(&self, first: u32, count: u32) -> Result<Vec<E>> {
        let mut bytes = vec![0; count as usize * E::SIZE_BYTES];
        let read = match self.file.read_at(&mut bytes, u64::from(first) * E::SIZE_BYTES as u64) {
            Err(error) if error.is_missing_file() => 0,
            read => read?,
        };
        Ok(bytes[..read].chunks_exact(E::SIZE_BYTES).map(E::decode).collect())
    }

    /// The CRC32C of all entries, as they are stored.
    pub(crate) fn crc(&self) -> Result<u32> {
        let mut bytes = Vec::new();
        self.entries()?.iter().for_each(|entry| entry.encode(&mut bytes));
        Ok(crc32c::crc32c(&bytes))
    }

    /// Number of entries.
    pub(crate) fn count(&self) -> Result<u32> {
        let inner = self.lock()?;
        Ok(inner.count())
    }

    /// The newest entry.
    pub(crate) fn last(&self) -> Result<Option<E>> {
        Ok(self.lock()?.last)
    }

    /// Adds an entry; one that does not increase is skipped.
    pub(crate) fn append(&self, entry: E) -> Result<()> {
        let mut inner = self.lock()?;
        if inner.last.is_some_and(|last| !last.precedes(&entry)) {
            return Ok(());
        }
        inner.last = Some(entry);
        inner.pending.push(entry);
        if inner.pending.len() >= PENDING_ENTRIES_MAX { self.write_pending(&mut inner) } else { Ok(()) }
    }

    fn write_pending(&self, inner: &mut Inner<E>) -> Result<()> {
        if inner.pending.is_empty() {
            return Ok(());
        }
        let written = inner.written.expect("loaded before use");
        // A transaction index has no file before its first entry.
        self.file.create()?;
        let mut bytes = Vec::with_capacity(inner.pending.len() * E::SIZE_BYTES);
        inner.pending.iter().for_each(|entry| entry.encode(&mut bytes));
        let position = u64::from(written) * E::SIZE_BYTES as u64;
        if let Err(error) = self.file.write_all_at(&[&bytes], position) {
            // After a restart, a part of a rebuilt index would pass for the whole.
            if let Err(problem) = self.file.set_len(position) {
                tracing::warn!("{problem}");
            }
            return Err(error);
        }
        inner.written = Some(written + inner.pending.len() as u32);
        if E::IS_RESIDENT {
            inner.resident.append(&mut inner.pending);
        }
        inner.pending.clear();
        inner.block = None;
        inner.dirty = true;
        Ok(())
    }

    /// Writes what waits in memory; with `sync`, makes it durable. Also cuts whatever lies behind the last entry.
    pub(crate) fn flush(&self, sync: bool) -> Result<()> {
        let mut inner = self.lock()?;
        self.write_pending(&mut inner)?;
        let size_bytes = u64::from(inner.count()) * E::SIZE_BYTES as u64;
        if inner.has_tail && self.file.size_on_disk()? != size_bytes {
            self.file.set_len(size_bytes)?;
            inner.dirty = true;
        }
        inner.has_tail = false;
        if sync && inner.dirty {
            self.file.create()?;
            self.file.sync()?;
            inner.dirty = false;
        }
        Ok(())
    }

    /// Finds the last entry for which `is_below` holds; entries are ordered so that it holds for a prefix.
    pub(crate) fn find_last(&self, is_below: impl Fn(&E) -> bool) -> Result<Option<E>> {
        let mut inner = self.lock()?;
        if inner.pending.first().is_some_and(&is_below) {
            let above = inner.pending.partition_point(&is_below);
            return Ok(Some(inner.pending[above - 1]));
        }
        let written = inner.written.expect("loaded before use");
        // The block used last answers most look-ups: if its first entry is below, and its last is not or is the file's last.
        if let Some((first, block)) = &inner.block
            && block.first().is_some_and(&is_below)
            && (first + block.len() as u32 == written || !block.last().is_some_and(&is_below))
        {
            return Ok(Some(block[block.partition_point(&is_below) - 1]));
        }
        let (mut low, mut high) = (0, written.div_ceil(BLOCK_ENTRIES));
        while low < high {
            let middle = low + (high - low) / 2;
            let first = self.read_block(&inner, middle * BLOCK_ENTRIES, 1)?;
            if first.first().is_some_and(&is_below) { low = middle + 1 } else { high = middle }
        }
        let Some(block_index) = low.checked_sub(1) else { return Ok(None) };
        let first = block_index * BLOCK_ENTRIES;
        let block = self.read_block(&inner, first, BLOCK_ENTRIES.min(written - first))?;
        let found = block.partition_point(&is_below).checked_sub(1).map(|index| block[index]);
        inner.block = Some((first, block));
        Ok(found)
    }

    /// Keeps the entries for which `keep` holds; they are a prefix.
    pub(crate) fn truncate_to(&self, keep: impl Fn(&E) -> bool) -> Result<()> {
        self.flush(false)?;
        let mut inner = self.lock()?;
        if inner.count() == 0 {
            return Ok(());
        }
        let kept = self.written_below(&inner, keep)?;
        self.file.create()?;
        self.file.set_len(u64::from(kept) * E::SIZE_BYTES as u64)?;
        inner.resident.truncate(kept as usize);
        inner.written = Some(kept);
        inner.last = if kept == 0 { None } else { self.read_block(&inner, kept - 1, 1)?.first().copied() };
        inner.block = None;
        inner.dirty = true;
        Ok(())
    }

    /// Number of the entries in the file for which `is_below` holds; they are a prefix.
    fn written_below(&self, inner: &Inner<E>, is_below: impl Fn(&E) -> bool) -> Result<u32> {
        let (mut low, mut high) = (0, inner.written.expect("loaded before use"));
        while low < high {
            let middle = low + (high - low) / 2;
            let entry = self.read_block(inner, middle, 1)?;
            if entry.first().is_some_and(&is_below) { low = middle + 1 } else { high = middle }
        }
        Ok(low)
    }

    /// Visits the entries behind the prefix for which `is_below` holds, until `visit` returns false.
    pub(crate) fn visit_from(&self, is_below: impl Fn(&E) -> bool, mut visit: impl FnMut(&E) -> bool) -> Result<()> {
        let inner = self.lock()?;
        if inner.last.as_ref().is_none_or(&is_below) {
            return Ok(());
        }
        let written = inner.written.expect("loaded before use");
        for first in (self.written_below(&inner, &is_below)?..written).step_by(BLOCK_ENTRIES as usize) {
            let block = self.read_block(&inner, first, BLOCK_ENTRIES.min(written - first))?;
            if !block.iter().all(&mut visit) {
                return Ok(());
            }
        }
        inner.pending.iter().skip_while(|entry| is_below(entry)).all(visit);
        Ok(())
    }

    /// All entries.
    pub(crate) fn entries(&self) -> Result<Vec<E>> {
        self.entries_by(|inner, written| self.read_block(inner, 0, written))
    }

    /// The same as the file has them, and those that are not written yet.
    pub(crate) fn entries_in_file(&self) -> Result<Vec<E>> {
        self.entries_by(|_, written| self.read_from_file(0, written))
    }

    fn entries_by(&self, read: impl FnOnce(&Inner<E>, u32) -> Result<Vec<E>>) -> Result<Vec<E>> {
        let inner = self.lock()?;
        let mut entries = match inner.written.expect("loaded before use") {
            0 => Vec::new(),
            written => read(&inner, written)?,
        };
        entries.extend(&inner.pending);
        Ok(entries)
    }

    /// Empties the index and creates the file if it is not there. What that holds is cut by the next flush: a recovery of thousands of
    /// logs would wait for each cut, and until the flush whatever comes is verified anyway.
    pub(crate) fn reset(&self) -> Result<()> {
        self.file.create()?;
        self.forget(true);
        Ok(())
    }

    /// Replaces all entries at once. Those that do not increase are skipped.
    pub(crate) fn replace(&self, mut entries: Vec<E>) -> Result<()> {
        entries.dedup_by(|next, last| !last.precedes(next));
        self.file.create_if_removed()?;
        let mut inner = self.inner.lock();
        let last = entries.last().copied();
        *inner = Inner { pending: entries, last, ..Inner::empty(true) };
        if inner.pending.len() >= PENDING_ENTRIES_MAX { self.write_pending(&mut inner) } else { Ok(()) }
    }

    /// Empties the index; a file that is not there is not made.
    pub(crate) fn clear(&self) -> Result<()> {
        if self.file.size_on_disk()? > 0 {
            return self.reset();
        }
        self.forget(false);
        Ok(())
    }

    fn forget(&self, is_in_file: bool) {
        *self.inner.lock() = Inner::empty(is_in_file);
    }

    /// Frees the cached block; called when the segment has not been used for a while.
    pub(crate) fn release_memory(&self) {
        let mut inner = self.inner.lock();
        inner.block = None;
    }
}

impl<E> Inner<E> {
    fn count(&self) -> u32 {
        self.written.unwrap_or(0) + self.pending.len() as u32
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use crate::ManualClock;
    use crate::files::{DirPath, FileCache, OsFileSystem};

    fn index(directory: &std::path::Path) -> Index<OffsetEntry> {
        let cache = FileCache::new(Arc::new(OsFileSystem), Arc::new(ManualClock::new(0)), 8);
        let file = LogFile::new(cache, DirPath::new(directory.to_path_buf()), "00000000000000000000.index".to_owned());
        file.create().unwrap();
        Index::new(file)
    }

    fn entry(number: u32) -> OffsetEntry {
        OffsetEntry { relative_offset: number as i32 * 10 + 9, position: number * 100 }
    }

    #[test]
    fn lookups_agree_with_a_plain_list_at_every_size() {
        let directory = tempfile::tempdir().unwrap();
        let index = index(directory.path());
        for number in 0..1_500u32 {
            index.append(entry(number)).unwrap();
            if number % 97 == 0 || number > 1_495 {
                for relative_offset in (0..number as i32 * 10 + 30).step_by(37) {
                    let expected = (0..=number).rev().map(entry).find(|entry| entry.relative_offset <= relative_offset);
                    let found = index.find_last(|entry| entry.relative_offset <= relative_offset).unwrap();
                    assert_eq!(found, expected, "{relative_offset} among {number}");
                }
            }
        }
        assert_eq!(index.count().unwrap(), 1_500);
        index.append(entry(3)).unwrap();
        assert_eq!(index.count().unwrap(), 1_500, "entries that do not increase are skipped");
    }

    #[test]
    fn truncation_and_reopening_keep_the_prefix() {
        let directory = tempfile::tempdir().unwrap();
        let first = index(directory.path());
        (0..700).for_each(|number| first.append(entry(number)).unwrap());
        first.truncate_to(|entry| entry.relative_offset < 6_000).unwrap();
        assert_eq!(first.last().unwrap(), Some(entry(599)));
        first.flush(true).unwrap();
        let second = index(directory.path());
        assert_eq!((second.count().unwrap(), second.last().unwrap()), (600, Some(entry(599))));
    }

    #[test]
    fn a_preallocated_zero_tail_does_not_count() {
        let directory = tempfile::tempdir().unwrap();
        let first = index(directory.path());
        (0..5).for_each(|number| first.append(entry(number)).unwrap());
        first.flush(false).unwrap();
        first.file().set_len(10 << 20).unwrap();
        let second = index(directory.path());
        assert_eq!(second.count().unwrap(), 5);
        second.flush(false).unwrap();
        assert_eq!(second.file().size_on_disk().unwrap(), 40, "and it is cut off");
        second.file().set_len(43).unwrap();
        assert_eq!(index(directory.path()).count().unwrap(), 5, "nor does a torn entry");
    }
}
