//! Real files with a record of how much of each was synced, so that a power loss can drop any part of the rest.
//!
//! Creating, renaming, shortening and removing a file count as durable at once.

use std::{
    collections::BTreeMap,
    fs, io,
    os::{fd::BorrowedFd, unix::fs::MetadataExt},
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use kedge_log::{FileSystem, OsFileSystem, RawFile};
use kedge_simulator::random::Random;
use parking_lot::Mutex;

/// The disks of all brokers. It outlives their processes, as the page cache does.
#[derive(Default)]
pub(crate) struct Disk {
    /// By inode, which a rename keeps.
    synced_bytes: Mutex<BTreeMap<u64, Arc<AtomicU64>>>,
}

impl Disk {
    /// Drops a random unsynced suffix of every file below `directory`. Returns how many bytes the segments lost.
    pub(crate) fn lose_power(&self, directory: &Path, random: &mut Random) -> io::Result<u64> {
        let mut lost_bytes = 0;
        for (name, is_directory) in self.list(directory)? {
            let path = directory.join(&name);
            if is_directory {
                lost_bytes += self.lose_power(&path, random)?;
                continue;
            }
            let file = self.open_tracked(&path, false)?;
            let size_bytes = file.len()?;
            let unsynced = size_bytes - file.synced_bytes.load(Ordering::Relaxed);
            let dropped = if random.one_in(3) { unsynced } else { random.below(unsynced as usize + 1) as u64 };
            file.set_len(size_bytes - dropped)?;
            file.sync()?;
            if name.ends_with(".log") {
                lost_bytes += dropped;
            }
        }
        Ok(lost_bytes)
    }

    fn open_tracked(&self, path: &Path, create: bool) -> io::Result<TrackedFile> {
        let inner = OsFileSystem.open(path, create)?;
        let metadata = fs::metadata(path)?;
        let mut by_inode = self.synced_bytes.lock();
        let synced_bytes = by_inode.entry(metadata.ino()).or_insert_with(|| Arc::new(metadata.len().into())).clone();
        // A new file may reuse the inode of a removed one.
        synced_bytes.fetch_min(metadata.len(), Ordering::Relaxed);
        Ok(TrackedFile { inner, synced_bytes })
    }
}

struct TrackedFile {
    inner: Arc<dyn RawFile>,
    synced_bytes: Arc<AtomicU64>,
}

impl RawFile for TrackedFile {
    fn write_all_at(&self, slices: &[&[u8]], position: u64) -> io::Result<()> {
        self.synced_bytes.fetch_min(position, Ordering::Relaxed);
        self.inner.write_all_at(slices, position)
    }
    fn set_len(&self, size_bytes: u64) -> io::Result<()> {
        self.synced_bytes.fetch_min(size_bytes, Ordering::Relaxed);
        self.inner.set_len(size_bytes)
    }
    fn sync(&self) -> io::Result<()> {
        self.synced_bytes.store(self.len()?, Ordering::Relaxed);
        Ok(())
    }
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.inner.read_at(buffer, position)
    }
    fn set_modified(&self, modified_ms: i64) -> io::Result<()> {
        self.inner.set_modified(modified_ms)
    }
    fn len(&self) -> io::Result<u64> {
        self.inner.len()
    }
    fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        self.inner.descriptor()
    }
}

impl FileSystem for Disk {
    fn open(&self, path: &Path, create: bool) -> io::Result<Arc<dyn RawFile>> {
        Ok(Arc::new(self.open_tracked(path, create)?))
    }
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        OsFileSystem.read(path)
    }
    fn stat(&self, path: &Path) -> io::Result<(u64, i64)> {
        OsFileSystem.stat(path)
    }
    fn list(&self, path: &Path) -> io::Result<Vec<(String, bool)>> {
        OsFileSystem.list(path)
    }
    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        OsFileSystem.create_dir_all(path)
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        OsFileSystem.rename(from, to)
    }
    fn remove_file(&self, path: &Path) -> io::Result<()> {
        OsFileSystem.remove_file(path)
    }
    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        OsFileSystem.remove_dir_all(path)
    }
    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        OsFileSystem.sync_dir(path)
    }
}
