//! Reads a file from the disk itself (`O_DIRECT`). The page cache neither answers such a read nor keeps its bytes.

use std::fs::File;
use std::io;
use std::os::fd::BorrowedFd;
use std::path::Path;

use rustix::fs::{Mode, OFlags};
use rustix::io::Errno;

use crate::RawFile;

/// The position, the length and the memory of a direct read have to be multiples of the disk's block size, which is at most this.
const BLOCK_BYTES: usize = 4_096;

pub(crate) struct UncachedFile(File);

impl UncachedFile {
    /// None if the file system has no direct reads.
    pub(crate) fn open(path: &Path) -> io::Result<Option<UncachedFile>> {
        match rustix::fs::open(path, OFlags::RDONLY | OFlags::DIRECT | OFlags::CLOEXEC, Mode::empty()) {
            Err(Errno::INVAL) => Ok(None),
            opened => Ok(Some(UncachedFile(opened?.into()))),
        }
    }
}

fn read_only() -> io::Error {
    Errno::BADF.into()
}

impl RawFile for UncachedFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        let skipped = (position % BLOCK_BYTES as u64) as usize;
        let size_bytes = (skipped + buffer.len()).next_multiple_of(BLOCK_BYTES);
        let mut memory = vec![0; size_bytes + BLOCK_BYTES];
        let start = memory.as_ptr().align_offset(BLOCK_BYTES);
        let blocks = &mut memory[start..start + size_bytes];
        let read = rustix::io::pread(&self.0, &mut *blocks, position - skipped as u64)?;
        let count = read.saturating_sub(skipped).min(buffer.len());
        buffer[..count].copy_from_slice(&blocks[skipped..skipped + count]);
        Ok(count)
    }

    fn write_all_at(&self, _: &[&[u8]], _: u64) -> io::Result<()> {
        Err(read_only())
    }

    fn set_len(&self, _: u64) -> io::Result<()> {
        Err(read_only())
    }

    fn sync(&self) -> io::Result<()> {
        Err(read_only())
    }

    fn set_modified(&self, _: i64) -> io::Result<()> {
        Err(read_only())
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        None
    }
}

#[cfg(test)]
mod tests {
    use crate::{FileSystem, OsFileSystem};

    #[test]
    fn any_range_of_a_file_that_is_not_synced_yet_can_be_read() {
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("file");
        let content = Vec::from_iter((0..10_000).map(|index| (index % 251) as u8));
        std::fs::write(&path, &content).unwrap();
        let file = OsFileSystem.open_uncached(&path).unwrap();
        for (position, wanted) in
            [(0, 10_000), (1, 1), (4_095, 2), (4_096, 4_096), (9_999, 50), (10_000, 1), (20_000, 1)]
        {
            let mut buffer = vec![0; wanted];
            let count = file.read_at(&mut buffer, position as u64).unwrap();
            assert_eq!(buffer[..count], content[position.min(10_000)..(position + wanted).min(10_000)], "{position}");
        }
    }
}
