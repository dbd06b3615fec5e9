//! The interface to the file system, through which tests inject faults and a broker notices a disk that hangs.

use std::fs::{self, File, OpenOptions};
use std::io::{self, IoSlice};
use std::os::fd::{AsFd, BorrowedFd};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, UNIX_EPOCH};

use crate::FileError;
use crate::uncached::UncachedFile;
use crate::volume::{self, Volume};

/// The size of a file system.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskSpace {
    /// All of it.
    pub total_bytes: u64,
    /// What is free, without the blocks that only root may use.
    pub usable_bytes: u64,
}

/// An open file with positional reads and writes.
pub trait RawFile: Send + Sync {
    /// Reads up to `buffer.len()` bytes at `position`; 0 at the end of the file.
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize>;
    /// Writes all of `slices`, one after the other, at `position`.
    fn write_all_at(&self, slices: &[&[u8]], position: u64) -> io::Result<()>;
    /// Cuts or extends the file.
    fn set_len(&self, size_bytes: u64) -> io::Result<()>;
    /// Makes data and size durable.
    fn sync(&self) -> io::Result<()>;
    /// Sets the time of the last modification, in milliseconds since 1970.
    fn set_modified(&self, modified_ms: i64) -> io::Result<()>;
    /// Size in bytes.
    fn len(&self) -> io::Result<u64>;
    /// The descriptor for `sendfile`; None if there is none.
    fn descriptor(&self) -> Option<BorrowedFd<'_>>;

    /// Whether the file has no bytes.
    fn is_empty(&self) -> io::Result<bool> {
        self.len().map(|size_bytes| size_bytes == 0)
    }
}

/// What Kedge does to the file system. Every call blocks.
pub trait FileSystem: Send + Sync {
    /// Opens for reading and writing; creates the file if `create`.
    fn open(&self, path: &Path, create: bool) -> io::Result<Arc<dyn RawFile>>;
    /// The whole file.
    fn read(&self, path: &Path) -> io::Result<Vec<u8>>;
    /// Size in bytes and last modification in milliseconds since 1970.
    fn stat(&self, path: &Path) -> io::Result<(u64, i64)>;
    /// File names of a directory and whether each is a directory, sorted by name.
    fn list(&self, path: &Path) -> io::Result<Vec<(String, bool)>>;
    /// Creates a directory and its parents.
    fn create_dir_all(&self, path: &Path) -> io::Result<()>;
    /// Renames, replacing what is there.
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()>;
    /// Removes a file.
    fn remove_file(&self, path: &Path) -> io::Result<()>;
    /// Removes a directory and all in it.
    fn remove_dir_all(&self, path: &Path) -> io::Result<()>;
    /// Makes creations, renames and removals in a directory durable.
    fn sync_dir(&self, path: &Path) -> io::Result<()>;

    /// Whether the path exists. A failure to find out is an error.
    fn exists(&self, path: &Path) -> Result<bool, FileError> {
        match self.stat(path) {
            Ok(_) => Ok(true),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(false),
            Err(error) => Err(FileError::of("stat", path)(error)),
        }
    }

    /// Opens for reading from the disk itself, past the page cache. Where a file system cannot do that, this is an ordinary file.
    fn open_uncached(&self, path: &Path) -> io::Result<Arc<dyn RawFile>> {
        self.open(path, false)
    }

    /// The size of the file system that holds the path.
    fn space(&self, _path: &Path) -> io::Result<DiskSpace> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// Gives a file a second name.
    fn hard_link(&self, _from: &Path, _to: &Path) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    /// What holds the path, if all of that can be made durable at once.
    fn volume(&self, _path: &Path) -> Option<Box<dyn Volume>> {
        None
    }
}

/// The operating system's files.
#[derive(Debug, Clone, Copy, Default)]
pub struct OsFileSystem;

struct OsFile(File);

impl RawFile for OsFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        Ok(rustix::io::pread(&self.0, buffer, position)?)
    }

    fn write_all_at(&self, slices: &[&[u8]], mut position: u64) -> io::Result<()> {
        let mut slices: Vec<IoSlice<'_>> = slices.iter().map(|slice| IoSlice::new(slice)).collect();
        let mut remaining = slices.as_mut_slice();
        IoSlice::advance_slices(&mut remaining, 0);
        while !remaining.is_empty() {
            match rustix::io::pwritev(&self.0, remaining, position) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => {
                    position += written as u64;
                    IoSlice::advance_slices(&mut remaining, written);
                }
                Err(rustix::io::Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    fn set_len(&self, size_bytes: u64) -> io::Result<()> {
        self.0.set_len(size_bytes)
    }

    fn sync(&self) -> io::Result<()> {
        self.0.sync_data()
    }

    fn set_modified(&self, modified_ms: i64) -> io::Result<()> {
        self.0.set_modified(UNIX_EPOCH + Duration::from_millis(modified_ms.max(0) as u64))
    }

    fn len(&self) -> io::Result<u64> {
        Ok(self.0.metadata()?.len())
    }

    fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        Some(self.0.as_fd())
    }
}

impl FileSystem for OsFileSystem {
    fn open(&self, path: &Path, create: bool) -> io::Result<Arc<dyn RawFile>> {
        let file = OpenOptions::new().read(true).write(true).create(create).truncate(false).open(path)?;
        Ok(Arc::new(OsFile(file)))
    }

    fn open_uncached(&self, path: &Path) -> io::Result<Arc<dyn RawFile>> {
        match UncachedFile::open(path)? {
            Some(file) => Ok(Arc::new(file)),
            None => self.open(path, false),
        }
    }

    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        fs::read(path)
    }

    fn stat(&self, path: &Path) -> io::Result<(u64, i64)> {
        let metadata = fs::metadata(path)?;
        let modified = metadata.modified()?.duration_since(UNIX_EPOCH).map_or(0, |elapsed| elapsed.as_millis() as i64);
        Ok((metadata.len(), modified))
    }

    fn list(&self, path: &Path) -> io::Result<Vec<(String, bool)>> {
        let mut names = Vec::new();
        for entry in fs::read_dir(path)? {
            let entry = entry?;
            let file_type = entry.file_type()?;
            // Like Kafka, follow links: operators move a partition to another disk that way.
            let is_directory = file_type.is_dir() || (file_type.is_symlink() && entry.path().is_dir());
            names.push((entry.file_name().to_string_lossy().into_owned(), is_directory));
        }
        names.sort();
        Ok(names)
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        fs::create_dir_all(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        fs::remove_file(path)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        fs::remove_dir_all(path)
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        File::open(path)?.sync_all()
    }

    fn space(&self, path: &Path) -> io::Result<DiskSpace> {
        let space = rustix::fs::statvfs(path)?;
        let bytes = |blocks: u64| blocks.saturating_mul(space.f_frsize);
        Ok(DiskSpace { total_bytes: bytes(space.f_blocks), usable_bytes: bytes(space.f_bavail) })
    }

    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        fs::hard_link(from, to)
    }

    fn volume(&self, path: &Path) -> Option<Box<dyn Volume>> {
        volume::open(path)
    }
}
