//! One `.log` file of the derived metadata log: whole v2 batches, a sparse index in memory.

use std::{
    fs::{self, File},
    io,
    os::unix::fs::FileExt,
    path::{Path, PathBuf},
    sync::Arc,
};

use kedge_protocol::batch::{BatchError, BatchHeader, HEADER_SIZE_BYTES, validate_crc};

use crate::limits::INDEX_INTERVAL_BYTES;

/// An open segment.
#[derive(Debug)]
pub(crate) struct Segment {
    pub(crate) base_offset: i64,
    pub(crate) path: PathBuf,
    pub(crate) file: Arc<File>,
    pub(crate) size_bytes: u64,
    /// Base offset and position of some batches, ascending, the first one always.
    index: Vec<(i64, u64)>,
    indexed_at: u64,
    /// The same of the last batch, which is what observers that keep up ask for.
    last: Option<(i64, u64)>,
}

/// Name of the segment that starts at an offset.
pub(crate) fn segment_path(dir: &Path, base_offset: i64) -> PathBuf {
    dir.join(format!("{base_offset:020}.log"))
}

impl Segment {
    /// Creates an empty segment.
    pub(crate) fn create(dir: &Path, base_offset: i64) -> io::Result<Segment> {
        let path = segment_path(dir, base_offset);
        let file = File::options().read(true).write(true).create(true).truncate(true).open(&path)?;
        Ok(Segment {
            base_offset,
            path,
            file: Arc::new(file),
            size_bytes: 0,
            index: Vec::new(),
            indexed_at: 0,
            last: None,
        })
    }

    /// Opens a segment and walks it; `accept` sees every whole batch with a valid CRC. The walk ends before the first bad
    /// one, or the first that is not accepted, and so does the segment; the file keeps its tail until [`Segment::cut_tail`].
    pub(crate) fn open(
        path: &Path,
        base_offset: i64,
        mut accept: impl FnMut(&BatchHeader) -> bool,
    ) -> io::Result<Segment> {
        let file = File::options().read(true).write(true).open(path)?;
        let content = fs::read(path)?;
        let mut segment = Segment {
            base_offset,
            path: path.to_owned(),
            file: Arc::new(file),
            size_bytes: 0,
            index: Vec::new(),
            indexed_at: 0,
            last: None,
        };
        let mut rest = content.as_slice();
        while let Some(header) = whole_batch(rest) {
            if !accept(&header) {
                break;
            }
            segment.note_batch(&header);
            rest = &rest[header.size_bytes()..];
        }
        Ok(segment)
    }

    /// Cuts what the walk did not take off the file.
    pub(crate) fn cut_tail(&self) -> io::Result<()> {
        let bytes = self.file.metadata()?.len().saturating_sub(self.size_bytes);
        if bytes == 0 {
            return Ok(());
        }
        tracing::warn!(path = %self.path.display(), bytes, "truncated an incomplete write at the end of the metadata log");
        self.file.set_len(self.size_bytes)
    }

    fn note_batch(&mut self, header: &BatchHeader) {
        if self.index.is_empty() || self.size_bytes - self.indexed_at >= INDEX_INTERVAL_BYTES {
            self.index.push((header.base_offset, self.size_bytes));
            self.indexed_at = self.size_bytes;
        }
        self.last = Some((header.base_offset, self.size_bytes));
        self.size_bytes += header.size_bytes() as u64;
    }

    /// Appends one whole batch.
    pub(crate) fn append(&mut self, header: &BatchHeader, batch: &[u8]) -> io::Result<()> {
        self.file.write_all_at(batch, self.size_bytes)?;
        self.note_batch(header);
        Ok(())
    }

    /// Position of the batch that holds `offset`; the segment's end if it ends before. The base offset of that batch has been checked.
    pub(crate) fn position_of(&self, offset: i64) -> io::Result<u64> {
        let is_before = |(base_offset, _): &(i64, u64)| *base_offset <= offset;
        let indexed = || self.index[..self.index.partition_point(is_before)].last().copied();
        let (mut base_offset, mut position) =
            self.last.filter(is_before).or_else(indexed).unwrap_or((self.base_offset, 0));
        while position < self.size_bytes {
            let header = self.header_at(position)?;
            if header.base_offset != base_offset {
                let error = BatchError::InvalidField { field: "baseOffset", value: header.base_offset };
                return Err(damaged_batch(base_offset, &error));
            }
            if header.last_offset() >= offset {
                return Ok(position);
            }
            base_offset = header.next_offset();
            position += header.size_bytes() as u64;
        }
        Ok(self.size_bytes)
    }

    /// The batch header at a position.
    pub(crate) fn header_at(&self, position: u64) -> io::Result<BatchHeader> {
        let mut bytes = [0; HEADER_SIZE_BYTES];
        self.file.read_exact_at(&mut bytes, position)?;
        BatchHeader::parse(&bytes).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))
    }

    /// Cuts everything from the batch that starts at `offset`.
    pub(crate) fn truncate_to(&mut self, offset: i64) -> io::Result<()> {
        let position = self.position_of(offset)?;
        self.file.set_len(position)?;
        (self.size_bytes, self.last) = (position, None);
        self.index.retain(|(_, indexed)| *indexed < position);
        self.indexed_at = self.index.last().map_or(0, |(_, indexed)| *indexed);
        Ok(())
    }
}

/// The error for a batch that has changed on disk since it was written.
pub(crate) fn damaged_batch(base_offset: i64, error: &BatchError) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, format!("the batch at offset {base_offset} is damaged: {error}"))
}

fn whole_batch(bytes: &[u8]) -> Option<BatchHeader> {
    let header = BatchHeader::parse(bytes).ok()?;
    validate_crc(bytes.get(..header.size_bytes())?).ok()
}

#[cfg(test)]
mod tests {
    use kedge_protocol::batch::BatchBuilder;

    use super::*;

    #[test]
    fn the_last_batch_is_found_without_a_look_at_those_before_it() {
        let dir = tempfile::tempdir().unwrap();
        let mut segment = Segment::create(dir.path(), 0).unwrap();
        for offset in 0..4 {
            let mut batch = BatchBuilder::new(offset);
            batch.append(0, None, None, &[]);
            let batch = batch.build();
            segment.append(&BatchHeader::parse(&batch).unwrap(), &batch).unwrap();
        }
        let batch_bytes = segment.size_bytes / 4;
        assert_eq!([1, 3, 4].map(|offset| segment.position_of(offset).unwrap() / batch_bytes), [1, 3, 4]);
        segment.file.write_all_at(&[0xff; HEADER_SIZE_BYTES], 0).unwrap();
        assert_eq!(segment.position_of(3).unwrap(), 3 * batch_bytes);
    }
}
