//! Checks one file of a voter against its checksums, as it is on the disk and not in the page cache.

use std::{
    io,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use kedge_files::{FileSystem as _, OsFileSystem, names::APPLIED};

use crate::{
    checksummed,
    codec::invalid,
    core::AppliedFile,
    derived::SegmentOutline,
    snapshot,
    wal::{frame, recover::SegmentFile},
};

const READ_SIZE_BYTES: usize = 1 << 20;

/// A file that the voter needs, and what it knows about the content.
pub(super) enum StoredFile {
    RaftSegment { segment: SegmentFile, is_last: bool },
    Segment(SegmentOutline),
    Checkpoint { path: PathBuf, size_bytes: u64 },
    Companion(PathBuf),
    Applied(PathBuf),
}

impl StoredFile {
    pub(super) fn path(&self) -> &Path {
        match self {
            StoredFile::RaftSegment { segment, .. } => &segment.path,
            StoredFile::Segment(outline) => &outline.path,
            StoredFile::Checkpoint { path, .. } | StoredFile::Companion(path) | StoredFile::Applied(path) => path,
        }
    }

    /// Returns the number of bytes that were read. What has been appended since the file was listed is left out.
    pub(super) fn check(&self) -> io::Result<u64> {
        let content = read_uncached(self.path())?;
        match self {
            StoredFile::RaftSegment { segment, is_last } => {
                let mut rest = written_part(&content, segment.size_bytes, *is_last)?;
                while frame::take(&mut rest).map_err(invalid)?.is_some() {}
            }
            StoredFile::Segment(outline) => outline.check(&written_part(&content, outline.size_bytes, true)?)?,
            StoredFile::Checkpoint { path, size_bytes } => {
                snapshot::check_checkpoint(path, &written_part(&content, *size_bytes, false)?)?;
            }
            StoredFile::Companion(path) => snapshot::check_companion(path, &content)?,
            StoredFile::Applied(_) => drop(checksummed::decode::<AppliedFile>(APPLIED, &content).map_err(invalid)?),
        }
        Ok(content.len() as u64)
    }
}

fn written_part(content: &Bytes, size_bytes: u64, may_have_grown: bool) -> io::Result<Bytes> {
    let found_bytes = content.len() as u64;
    if found_bytes < size_bytes || (found_bytes > size_bytes && !may_have_grown) {
        let problem = format!("it has {found_bytes} bytes, but {size_bytes} were written");
        return Err(io::Error::new(io::ErrorKind::InvalidData, problem));
    }
    Ok(content.slice(..size_bytes as usize))
}

fn read_uncached(path: &Path) -> io::Result<Bytes> {
    let file = OsFileSystem.open_uncached(path)?;
    let mut content = vec![0; file.len()? as usize];
    let mut position = 0;
    while position < content.len() {
        let end = content.len().min(position + READ_SIZE_BYTES);
        match file.read_at(&mut content[position..end], position as u64)? {
            0 => content.truncate(position),
            count => position += count,
        }
    }
    Ok(content.into())
}
