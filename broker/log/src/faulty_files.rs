//! A file system for tests and simulations. It uses real files, fails the operations that its [`Faults`] choose, and remembers how much
//! of each file was synced, so that a test can drop the rest as a power loss would.
//!
//! Creating, renaming, shortening and removing a file count as durable at once. Nothing waits for the real disk.

use std::{
    collections::BTreeMap,
    io,
    ops::Range,
    os::fd::BorrowedFd,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use parking_lot::Mutex;

use crate::{DiskSpace, FileSystem, OsFileSystem, RawFile, Volume};

/// A call of [`FileSystem`], [`RawFile`] or [`Volume`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[expect(missing_docs, reason = "each is named after its call")]
pub enum Operation {
    Open { create: bool },
    ReadFile,
    Stat,
    List,
    CreateDir,
    Rename,
    RemoveFile,
    RemoveDir,
    SyncDir,
    SyncVolume,
    Read,
    Write,
    SetLen,
    SetModified,
    Sync,
    Len,
    Close,
}

/// Decides which operations fail.
pub trait Faults: Send + Sync + 'static {
    /// Whether the file system offers a [`Volume`].
    const HAS_VOLUME: bool = false;

    /// An error fails the operation. An open file has the path with which it was opened.
    fn before(&self, operation: Operation, path: &Path) -> io::Result<()>;

    /// Called after a file was opened, read or closed.
    fn after(&self, _operation: Operation, _path: &Path) {}

    /// The size of the file system, if it is to have one.
    fn space(&self, _path: &Path) -> Option<DiskSpace> {
        None
    }

    /// Whether a read of these bytes fails with EIO.
    fn has_bad_sector(&self, _path: &Path, _positions: Range<u64>) -> bool {
        false
    }

    /// How many bytes of a write that has just failed reach the file.
    fn torn_bytes(&self, _size_bytes: usize) -> usize {
        0
    }
}

/// A part of one file that cannot be read, until a repair replaces the file.
#[derive(Debug, Default)]
pub struct BadSectors(Mutex<Option<(PathBuf, Range<u64>)>>);

impl BadSectors {
    /// Makes these bytes unreadable.
    pub fn set(&self, path: &Path, positions: Range<u64>) {
        *self.0.lock() = Some((path.to_owned(), positions));
    }
}

impl Faults for BadSectors {
    fn before(&self, operation: Operation, path: &Path) -> io::Result<()> {
        // The new file of that name is on other sectors.
        self.0.lock().take_if(|(bad_path, _)| operation == Operation::Rename && bad_path == path);
        Ok(())
    }

    fn has_bad_sector(&self, path: &Path, positions: Range<u64>) -> bool {
        let bad = self.0.lock();
        bad.as_ref()
            .is_some_and(|(bad_path, bad)| bad_path == path && positions.start < bad.end && positions.end > bad.start)
    }
}

/// How much of each file was synced. It outlives a process, as the page cache does.
#[derive(Default)]
pub struct PageCache {
    synced_bytes: Mutex<BTreeMap<PathBuf, Arc<AtomicU64>>>,
}

impl PageCache {
    /// The power fails for the files below `directory`. `damage` is given each file that has unsynced bytes, and their range.
    pub fn lose_power(
        &self,
        directory: &Path,
        mut damage: impl FnMut(&Path, Range<u64>) -> io::Result<()>,
    ) -> io::Result<()> {
        for (path, synced_bytes) in self.synced_bytes.lock().iter().filter(|(path, _)| path.starts_with(directory)) {
            let unsynced = synced_bytes.load(Ordering::SeqCst)..size_of(path);
            if !unsynced.is_empty() {
                damage(path, unsynced)?;
            }
        }
        Ok(())
    }

    /// Makes everything below `directory` durable.
    pub fn sync_all(&self, directory: &Path) {
        for (path, synced_bytes) in self.synced_bytes.lock().iter().filter(|(path, _)| path.starts_with(directory)) {
            synced_bytes.store(size_of(path), Ordering::SeqCst);
        }
    }

    /// A file that was written past this file system counts as unsynced once it is opened here.
    fn track(&self, path: &Path) -> Arc<AtomicU64> {
        let synced_bytes = self.synced_bytes.lock().entry(path.to_owned()).or_default().clone();
        synced_bytes.fetch_min(size_of(path), Ordering::SeqCst);
        synced_bytes
    }

    /// Stops tracking a file, or the files in a directory, and returns them.
    fn take(&self, path: &Path) -> Vec<(PathBuf, Arc<AtomicU64>)> {
        let mut files = self.synced_bytes.lock();
        let inside = files.range(path.to_owned()..).map(|(file, _)| file).take_while(|file| file.starts_with(path));
        let inside: Vec<PathBuf> = inside.cloned().collect();
        inside.iter().filter_map(|file| files.remove_entry(file)).collect()
    }

    fn rename(&self, from: &Path, to: &Path) {
        self.take(to);
        for (file, synced_bytes) in self.take(from) {
            let renamed = to.components().chain(file.components().skip(from.components().count())).collect();
            self.synced_bytes.lock().insert(renamed, synced_bytes);
        }
    }
}

/// A test may have removed the file itself.
fn size_of(path: &Path) -> u64 {
    OsFileSystem.stat(path).map_or(0, |(size_bytes, _)| size_bytes)
}

/// See the module.
#[derive(Default)]
pub struct FaultyFileSystem<F> {
    /// What fails.
    pub faults: Arc<F>,
    /// What was synced.
    pub page_cache: Arc<PageCache>,
}

impl<F: Faults> FaultyFileSystem<F> {
    fn share(&self) -> FaultyFileSystem<F> {
        FaultyFileSystem { faults: self.faults.clone(), page_cache: self.page_cache.clone() }
    }
}

impl<F: Faults> FileSystem for FaultyFileSystem<F> {
    fn open(&self, path: &Path, create: bool) -> io::Result<Arc<dyn RawFile>> {
        self.faults.before(Operation::Open { create }, path)?;
        let inner = OsFileSystem.open(path, create)?;
        self.faults.after(Operation::Open { create }, path);
        let synced_bytes = self.page_cache.track(path);
        Ok(Arc::new(FaultyFile { inner, path: path.to_owned(), faults: self.faults.clone(), synced_bytes }))
    }

    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.faults.before(Operation::ReadFile, path)?;
        OsFileSystem.read(path)
    }

    fn stat(&self, path: &Path) -> io::Result<(u64, i64)> {
        self.faults.before(Operation::Stat, path)?;
        OsFileSystem.stat(path)
    }

    fn list(&self, path: &Path) -> io::Result<Vec<(String, bool)>> {
        self.faults.before(Operation::List, path)?;
        OsFileSystem.list(path)
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.faults.before(Operation::CreateDir, path)?;
        OsFileSystem.create_dir_all(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.faults.before(Operation::Rename, from)?;
        OsFileSystem.rename(from, to).map(|()| self.page_cache.rename(from, to))
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.faults.before(Operation::RemoveFile, path)?;
        OsFileSystem.remove_file(path).map(|()| drop(self.page_cache.take(path)))
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.faults.before(Operation::RemoveDir, path)?;
        OsFileSystem.remove_dir_all(path).map(|()| drop(self.page_cache.take(path)))
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.faults.before(Operation::SyncDir, path)?;
        OsFileSystem.stat(path).map(drop)
    }

    fn space(&self, path: &Path) -> io::Result<DiskSpace> {
        self.faults.space(path).ok_or_else(|| io::ErrorKind::Unsupported.into())
    }

    fn volume(&self, _path: &Path) -> Option<Box<dyn Volume>> {
        F::HAS_VOLUME.then(|| Box::new(self.share()) as Box<dyn Volume>)
    }
}

impl<F: Faults> Volume for FaultyFileSystem<F> {
    fn sync(&self) -> io::Result<()> {
        self.faults.before(Operation::SyncVolume, Path::new("/"))?;
        self.page_cache.sync_all(Path::new("/"));
        Ok(())
    }
}

struct FaultyFile<F: Faults> {
    inner: Arc<dyn RawFile>,
    path: PathBuf,
    faults: Arc<F>,
    synced_bytes: Arc<AtomicU64>,
}

impl<F: Faults> RawFile for FaultyFile<F> {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.faults.before(Operation::Read, &self.path)?;
        if self.faults.has_bad_sector(&self.path, position..position + buffer.len() as u64) {
            return Err(rustix::io::Errno::IO.into());
        }
        let read = self.inner.read_at(buffer, position);
        self.faults.after(Operation::Read, &self.path);
        read
    }

    fn write_all_at(&self, slices: &[&[u8]], position: u64) -> io::Result<()> {
        let write = |slices: &[&[u8]]| {
            // Synced bytes that are overwritten are no longer safe.
            self.synced_bytes.fetch_min(position, Ordering::SeqCst);
            self.inner.write_all_at(slices, position)
        };
        let Err(error) = self.faults.before(Operation::Write, &self.path) else { return write(slices) };
        let bytes = slices.concat();
        if let torn @ [_, ..] = &bytes[..self.faults.torn_bytes(bytes.len())] {
            write(&[torn])?;
        }
        Err(error)
    }

    fn set_len(&self, size_bytes: u64) -> io::Result<()> {
        self.faults.before(Operation::SetLen, &self.path)?;
        self.synced_bytes.fetch_min(size_bytes, Ordering::SeqCst);
        self.inner.set_len(size_bytes)
    }

    fn sync(&self) -> io::Result<()> {
        self.faults.before(Operation::Sync, &self.path)?;
        self.synced_bytes.store(self.inner.len()?, Ordering::SeqCst);
        Ok(())
    }

    fn set_modified(&self, modified_ms: i64) -> io::Result<()> {
        self.faults.before(Operation::SetModified, &self.path)?;
        self.inner.set_modified(modified_ms)
    }

    fn len(&self) -> io::Result<u64> {
        self.faults.before(Operation::Len, &self.path)?;
        self.inner.len()
    }

    fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        self.inner.descriptor()
    }
}

impl<F: Faults> Drop for FaultyFile<F> {
    fn drop(&mut self) {
        self.faults.after(Operation::Close, &self.path);
    }
}
