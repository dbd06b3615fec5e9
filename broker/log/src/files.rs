//! The bounded cache of open file descriptors.
//!
//! A [`LogFile`] is a path that is opened when it is used. At most `capacity` of them are open at once, and those not used for a
//! while are closed by [`FileCache::close_idle`]; so an idle partition holds no descriptor. Nothing is memory-mapped.
//!
//! Linux keeps a write-back error in the inode, and may evict the inode once its last descriptor is closed. A later `fsync` then
//! succeeds although data was lost. Idle segments are therefore synced before they are closed. A file that is closed to make room
//! cannot wait for that, so its next sync names the range to read back: an evicted inode has no cached pages that could hide the loss.

use std::io;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::{Arc, Weak};

use kedge_files::{DiskSpace, Volume};
pub use kedge_files::{FileSystem, OsFileSystem, RawFile};
use kedge_protocol::{AtomicMonotonicTime, MonotonicTime};
use parking_lot::{Mutex, MutexGuard, RwLock};

use crate::Clock;
use crate::deletions::Deletions;
use crate::error::{LogError, Result};

/// [`kedge_files::replace`], with this crate's error.
pub fn write_atomically(file_system: &dyn FileSystem, path: &Path, content: &[u8]) -> Result<()> {
    Ok(kedge_files::replace(file_system, path, content)?)
}

/// The open descriptors of all logs of a process, at most `capacity` at once (files in the middle of an operation may exceed it by
/// the number of such operations).
pub struct FileCache {
    file_system: Arc<dyn FileSystem>,
    clock: Arc<dyn Clock>,
    capacity: usize,
    open: Mutex<Vec<Weak<Slot>>>,
    /// How many [`Lease`]s exist. Each may keep a file open that the cache has closed, so they count against the capacity.
    leases: AtomicUsize,
    changes_in_place: AtomicU64,
    pub(crate) deletions: Deletions,
    /// Some log has a sealed segment to flush, or a `flush.ms`. Most of the time none has, and the flush pass then
    /// visits no log.
    pub(crate) awaits_flush: AtomicBool,
    /// The syncs of log segments.
    pub(crate) flush_times: kedge_metrics::Timer,
}

struct Slot {
    file: Mutex<Option<Arc<dyn RawFile>>>,
    last_used_ms: AtomicMonotonicTime,
    /// Whether the cache's list holds it; changes only under the list's lock.
    listed: AtomicBool,
    unsynced: Mutex<Option<Unsynced>>,
}

/// The writes to a file since its last sync.
struct Unsynced {
    /// The lowest position written.
    position: u64,
    /// The file was closed since, so a write-back error may have been forgotten.
    was_closed: bool,
}

impl FileCache {
    /// A cache over `file_system` that keeps up to `capacity` files open.
    ///
    /// # Panics
    /// If `capacity` is 0.
    pub fn new(file_system: Arc<dyn FileSystem>, clock: Arc<dyn Clock>, capacity: usize) -> Arc<FileCache> {
        assert!(capacity > 0, "a log needs at least one descriptor");
        Arc::new(FileCache {
            file_system,
            clock,
            capacity,
            open: Mutex::default(),
            leases: AtomicUsize::new(0),
            changes_in_place: AtomicU64::new(0),
            deletions: Deletions::default(),
            awaits_flush: AtomicBool::new(true),
            flush_times: Default::default(),
        })
    }

    /// The file system. If the process runs out of descriptors, its operations close some of this cache's and try
    /// again.
    pub fn file_system(&self) -> &dyn FileSystem {
        self
    }

    /// The clock of the logs of this cache.
    pub fn clock(&self) -> &dyn Clock {
        &*self.clock
    }

    /// Removes what was deleted `file.delete.delay.ms` ago. Returns how many files and directories wait still.
    pub fn remove_deleted(&self) -> Result<usize> {
        self.deletions.remove_due(self, self.clock.monotonic_now())
    }

    /// How often a segment of any log has been changed other than by an append.
    pub(crate) fn changes_in_place(&self) -> u64 {
        self.changes_in_place.load(Ordering::Acquire)
    }

    /// Number of files the cache holds open.
    pub fn open_count(&self) -> usize {
        let open = self.open.lock();
        open.iter().filter_map(Weak::upgrade).filter(|slot| slot.is_open()).count()
    }

    /// Closes the files nobody used for `idle_ms` milliseconds.
    pub fn close_idle(&self, idle_ms: i64) {
        self.close_unused_since(self.clock.monotonic_now() - idle_ms);
    }

    /// Closes the files that were last used at or before `unused_since_ms`.
    pub(crate) fn close_unused_since(&self, unused_since_ms: MonotonicTime) {
        let mut open = self.open.lock();
        open.retain(|slot| {
            let Some(slot) = slot.upgrade() else { return false };
            if slot.last_used_ms.load(Ordering::Relaxed) <= unused_since_ms {
                slot.close();
            }
            let keep = slot.is_open();
            slot.listed.store(keep, Ordering::Relaxed);
            keep
        });
    }

    /// Registers a slot that was just opened; closes the longest unused eighth if there are too many.
    fn opened(&self, slot: &Arc<Slot>) {
        let mut open = self.open.lock();
        if !slot.listed.swap(true, Ordering::Relaxed) {
            open.push(Arc::downgrade(slot));
        }
        let capacity = self.capacity - self.leases.load(Ordering::Relaxed);
        if open.len() <= capacity {
            return;
        }
        let mut slots: Vec<Arc<Slot>> = open.drain(..).filter_map(|slot| slot.upgrade()).collect();
        // Asked once each: files are in use meanwhile.
        slots.sort_by_cached_key(|slot| (slot.is_open(), slot.last_used_ms.load(Ordering::Relaxed)));
        // The last is the caller's own; closing it would only cost its next use an open.
        let excess = (slots.len() - capacity.min(slots.len()) + capacity / 8).min(slots.len());
        for victim in slots.drain(..excess) {
            victim.close();
            victim.listed.store(false, Ordering::Relaxed);
        }
        open.extend(slots.iter().map(Arc::downgrade));
    }
}

/// The permission to keep a file open for as long as a client takes to read it. A quarter of the cache's capacity is
/// available for that.
pub(crate) struct Lease(Arc<FileCache>);

impl Drop for Lease {
    fn drop(&mut self) {
        self.0.leases.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Counts a change in place when it is dropped, so also after an error.
pub(crate) struct ChangeInPlace<'a>(&'a FileCache);

impl Drop for ChangeInPlace<'_> {
    fn drop(&mut self) {
        self.0.changes_in_place.fetch_add(1, Ordering::Release);
    }
}

/// Whether the process or the system has no descriptor left: nothing is wrong with the disk, and the next try may succeed.
pub(crate) fn is_out_of_descriptors(error: &io::Error) -> bool {
    matches!(rustix::io::Errno::from_io_error(error), Some(rustix::io::Errno::MFILE | rustix::io::Errno::NFILE))
}

impl FileCache {
    fn with_room<T>(&self, act: impl Fn(&dyn FileSystem) -> io::Result<T>) -> io::Result<T> {
        match act(&*self.file_system) {
            Err(error) if is_out_of_descriptors(&error) => {
                self.close_idle(0);
                act(&*self.file_system)
            }
            result => result,
        }
    }
}

/// Callers hold no slot's lock: making room takes them all.
impl FileSystem for FileCache {
    fn open(&self, path: &Path, create: bool) -> io::Result<Arc<dyn RawFile>> {
        self.with_room(|below| below.open(path, create))
    }

    fn open_uncached(&self, path: &Path) -> io::Result<Arc<dyn RawFile>> {
        self.with_room(|below| below.open_uncached(path))
    }

    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.with_room(|below| below.read(path))
    }

    fn stat(&self, path: &Path) -> io::Result<(u64, i64)> {
        self.file_system.stat(path)
    }

    fn list(&self, path: &Path) -> io::Result<Vec<(String, bool)>> {
        self.with_room(|below| below.list(path))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.file_system.create_dir_all(path)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.file_system.rename(from, to)
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.file_system.remove_file(path)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.with_room(|below| below.remove_dir_all(path))
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.with_room(|below| below.sync_dir(path))
    }

    fn space(&self, path: &Path) -> io::Result<DiskSpace> {
        self.file_system.space(path)
    }

    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.file_system.hard_link(from, to)
    }

    fn volume(&self, path: &Path) -> Option<Box<dyn Volume>> {
        self.file_system.volume(path)
    }
}

impl Slot {
    fn is_open(&self) -> bool {
        self.file.lock().is_some()
    }

    fn close(&self) {
        *self.file.lock() = None;
        if let Some(unsynced) = &mut *self.unsynced() {
            unsynced.was_closed = true;
        }
    }

    fn unsynced(&self) -> MutexGuard<'_, Option<Unsynced>> {
        self.unsynced.lock()
    }

    fn note_write(&self, position: u64) {
        let mut unsynced = self.unsynced();
        let unsynced = unsynced.get_or_insert(Unsynced { position, was_closed: false });
        unsynced.position = unsynced.position.min(position);
        // The cache may have closed its handle during the write.
        unsynced.was_closed |= !self.is_open();
    }
}

/// A directory whose path may change while its files are in use (deletion renames it). All files of a partition share one.
#[derive(Debug)]
pub struct DirPath(RwLock<PathBuf>);

impl DirPath {
    /// Starts at `path`.
    pub fn new(path: PathBuf) -> Arc<DirPath> {
        Arc::new(DirPath(RwLock::new(path)))
    }

    /// Where it is now.
    pub fn get(&self) -> PathBuf {
        self.0.read().clone()
    }

    /// The path of a file in it.
    pub fn join(&self, name: &str) -> PathBuf {
        self.0.read().join(name)
    }

    /// Renames the directory; files open already stay valid.
    pub fn rename(&self, file_system: &dyn FileSystem, to: PathBuf) -> Result<()> {
        let mut path = self.0.write();
        file_system.rename(&path, &to).map_err(LogError::storage("rename", &path))?;
        *path = to;
        Ok(())
    }
}

/// A file of a partition, opened when used.
pub struct LogFile {
    cache: Arc<FileCache>,
    directory: Arc<DirPath>,
    name: RwLock<FileName>,
    slot: Arc<Slot>,
}

struct FileName {
    text: String,
    /// Another file has taken the name, or will.
    is_retired: bool,
}

impl LogFile {
    /// The file `name` in `directory`; opened on first use.
    pub fn new(cache: Arc<FileCache>, directory: Arc<DirPath>, name: String) -> LogFile {
        let slot = Arc::new(Slot {
            file: Mutex::new(None),
            last_used_ms: AtomicMonotonicTime::default(),
            listed: AtomicBool::new(false),
            unsynced: Mutex::default(),
        });
        LogFile { cache, directory, name: RwLock::new(FileName { text: name, is_retired: false }), slot }
    }

    /// Where it is now.
    pub fn path(&self) -> PathBuf {
        self.directory.join(&self.name.read().text)
    }

    /// Calls `act` with the path, which stays the file's until it returns.
    fn at_path<T>(&self, operation: &'static str, act: impl FnOnce(&Path) -> io::Result<T>) -> Result<T> {
        let name = self.name.read();
        let path = self.directory.join(&name.text);
        let done = if name.is_retired { Err(io::ErrorKind::NotFound.into()) } else { act(&path) };
        done.map_err(LogError::storage(operation, &path))
    }

    /// Gives the name up. A descriptor that is open stays valid, and any later open fails as if the file did not exist.
    pub(crate) fn retire(&self) {
        self.name.write().is_retired = true;
        self.close();
    }

    /// Creates the file if it is not there.
    pub fn create(&self) -> Result<()> {
        self.open(true).map(drop)
    }

    /// Creates the file again if somebody has removed it, although a descriptor of it may still be open.
    pub(crate) fn create_if_removed(&self) -> Result<()> {
        if !self.cache.file_system.exists(&self.path())? {
            self.close();
        }
        self.create()
    }

    /// A descriptor of its own, which reads past the page cache.
    pub(crate) fn open_uncached(&self) -> Result<Arc<dyn RawFile>> {
        self.at_path("open", |path| self.cache.file_system().open_uncached(path))
    }

    /// Has the next reads go to the disk, as far as the kernel follows that advice.
    pub(crate) fn drop_cached_pages(&self) -> Result<()> {
        if let Some(descriptor) = self.get()?.descriptor() {
            let _ = rustix::fs::fadvise(descriptor, 0, None, rustix::fs::Advice::DontNeed);
        }
        Ok(())
    }

    /// The open file; stays valid even if the cache closes its own handle meanwhile.
    pub fn get(&self) -> Result<Arc<dyn RawFile>> {
        self.open(false)
    }

    /// To be held while the segment of this file is changed other than by an append.
    pub(crate) fn change_in_place(&self) -> ChangeInPlace<'_> {
        ChangeInPlace(&self.cache)
    }

    /// None if all leases are taken.
    pub(crate) fn lease(&self) -> Option<Lease> {
        let one_more = |count: usize| (count < self.cache.capacity / 4).then_some(count + 1);
        let taken = self.cache.leases.try_update(Ordering::Relaxed, Ordering::Relaxed, one_more);
        taken.ok().map(|_| Lease(self.cache.clone()))
    }

    fn open(&self, create: bool) -> Result<Arc<dyn RawFile>> {
        self.slot.last_used_ms.store(self.cache.clock.monotonic_now(), Ordering::Relaxed);
        let slot = || self.slot.file.lock();
        if let Some(file) = &*slot() {
            return Ok(file.clone());
        }
        // The slot's lock is not held, because making room locks slots. If two threads open the file at once, both use
        // the first descriptor.
        let file = self.at_path(if create { "create" } else { "open" }, |path| {
            let file = self.cache.file_system().open(path, create)?;
            Ok(slot().get_or_insert(file).clone())
        })?;
        self.cache.opened(&self.slot);
        Ok(file)
    }

    /// Size in bytes; 0 if there is no such file.
    pub fn size_on_disk(&self) -> Result<u64> {
        self.at_path("stat", |path| match self.cache.file_system.stat(path) {
            Ok((size_bytes, _)) => Ok(size_bytes),
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(0),
            Err(error) => Err(error),
        })
    }

    /// Reads exactly `buffer.len()` bytes at `position`, or fewer if the file ends; returns how many.
    pub fn read_at(&self, buffer: &mut [u8], position: u64) -> Result<usize> {
        let file = self.get()?;
        read_full(&*file, buffer, position).map_err(|error| LogError::storage("read", &self.path())(error))
    }

    /// Writes all of `slices` at `position`.
    pub fn write_all_at(&self, slices: &[&[u8]], position: u64) -> Result<()> {
        self.get()?.write_all_at(slices, position).map_err(|error| LogError::storage("write", &self.path())(error))?;
        self.slot.note_write(position);
        Ok(())
    }

    /// Cuts the file.
    pub fn set_len(&self, size_bytes: u64) -> Result<()> {
        self.get()?.set_len(size_bytes).map_err(|error| LogError::storage("truncate", &self.path())(error))
    }

    /// Sets the time of the last modification, in milliseconds since 1970.
    pub fn set_modified(&self, modified_ms: i64) -> Result<()> {
        self.get()?
            .set_modified(modified_ms)
            .map_err(|error| LogError::storage("set the modification time of", &self.path())(error))
    }

    /// Makes the file durable.
    pub fn sync(&self) -> Result<()> {
        self.sync_and_verify(|_, _| Ok(()))
    }

    /// Makes the file durable. If it was closed with unsynced writes, `verify` has to check its content from the given position on.
    pub(crate) fn sync_and_verify(&self, verify: impl FnOnce(&dyn RawFile, u64) -> Result<()>) -> Result<()> {
        let file = self.get()?;
        let unsynced = self.slot.unsynced().take();
        file.sync().map_err(|error| LogError::storage("sync", &self.path())(error))?;
        match unsynced {
            Some(Unsynced { position, was_closed: true }) => verify(&*file, position),
            _ => Ok(()),
        }
    }

    /// Whether the file is open with unsynced writes and was last used at or before `unused_since_ms`.
    pub(crate) fn is_idle_and_unsynced(&self, unused_since_ms: MonotonicTime) -> bool {
        let is_unsynced = self.slot.unsynced().is_some();
        is_unsynced && self.slot.last_used_ms.load(Ordering::Relaxed) <= unused_since_ms && self.slot.is_open()
    }

    /// Renames the file inside its directory.
    pub fn rename(&self, name: String) -> Result<()> {
        let mut current = self.name.write();
        let from = self.directory.join(&current.text);
        self.cache
            .file_system
            .rename(&from, &self.directory.join(&name))
            .map_err(LogError::storage("rename", &from))?;
        current.text = name;
        Ok(())
    }

    /// Renames a file that is not there yet.
    pub(crate) fn set_name(&self, name: String) {
        self.name.write().text = name;
    }

    /// Gives the descriptor back to the system.
    pub fn close(&self) {
        self.slot.close();
    }
}

/// Reads until `buffer` is full or the file ends.
pub(crate) fn read_full(file: &dyn RawFile, buffer: &mut [u8], position: u64) -> io::Result<usize> {
    let mut filled = 0;
    while filled < buffer.len() {
        match file.read_at(&mut buffer[filled..], position + filled as u64) {
            Ok(0) => break,
            Ok(count) => filled += count,
            Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
            Err(error) => return Err(error),
        }
    }
    Ok(filled)
}

/// Whether a read has failed as it does for a sector that the disk cannot read.
pub(crate) fn is_bad_sector(error: &io::Error) -> bool {
    rustix::io::Errno::from_io_error(error) == Some(rustix::io::Errno::IO)
}

/// Fills `buffer`. Blocks that the disk cannot read, and bytes after the end of the file, are zeros.
pub(crate) fn read_or_zero(file: &dyn RawFile, buffer: &mut [u8], position: u64) -> io::Result<usize> {
    const BLOCK_BYTES: u64 = 4_096;
    let end = position + buffer.len() as u64;
    match read_full(file, buffer, position) {
        Ok(count) => buffer[count..].fill(0),
        Err(error) if !is_bad_sector(&error) => return Err(error),
        Err(_) => {
            for block_start in (position - position % BLOCK_BYTES..end).step_by(BLOCK_BYTES as usize) {
                let start = block_start.max(position);
                let block =
                    &mut buffer[(start - position) as usize..(end.min(block_start + BLOCK_BYTES) - position) as usize];
                match read_full(file, block, start) {
                    Ok(count) => block[count..].fill(0),
                    Err(error) if is_bad_sector(&error) => block.fill(0),
                    Err(error) => return Err(error),
                }
            }
        }
    }
    Ok(buffer.len())
}
