//! Notices that the file operations of a log directory do not return (`docs/decisions/durability.md#a-disk-that-hangs`).
//!
//! An operation only counts itself in and out. A watchdog calls [`DiskWatch::look`], which measures how long the operations that it
//! saw at an earlier look have stayed. It adds up the intervals between its looks, so a pause of the whole process counts for nothing.

use std::io;
use std::os::fd::BorrowedFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU32, AtomicUsize, Ordering};
use std::time::Duration;

use kedge_files::{DiskSpace, Volume};
use parking_lot::{Condvar, Mutex};

use crate::files::{FileSystem, RawFile};

/// A working disk can need this many times the limit for a sync, or to free a segment's blocks.
const SLOW_OPERATION_FACTOR: u32 = 5;

/// When a log directory counts as stalled, and when as hung.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct DiskLimits {
    /// None if the directory is never to count as stalled.
    pub stalled_after: Option<Duration>,
    /// `kedge.log.dir.io.timeout.ms`.
    pub hung_after: Duration,
}

/// What a look has found.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum DiskState {
    /// No operation has lasted from one look to the next.
    Working,
    /// One has, but not for long.
    Slow,
    /// No new work should begin on it.
    Stalled,
    /// It has failed for the life of this process. Every operation returns an error, also those that are still under way.
    Hung,
}

/// The operations that are under way in one log directory.
#[derive(Debug, Default)]
pub struct DiskWatch {
    quick: Operations,
    slow: Operations,
    is_stalled: AtomicBool,
    is_hung: AtomicBool,
    /// Held to change the two flags, and to wait for that.
    changes: Mutex<()>,
    changed: Condvar,
}

/// Operations join one of two counts. The watchdog switches to the other count whenever that one has reached zero.
#[derive(Debug, Default)]
struct Operations {
    counts: [AtomicU32; 2],
    current: AtomicUsize,
    /// For how long the other count has been above zero.
    waited: Mutex<Duration>,
}

impl Operations {
    /// How long the oldest operation has lasted at least.
    fn look(&self, interval: Duration) -> Duration {
        let mut waited = self.waited.lock();
        let other = 1 - self.current.load(Ordering::Relaxed);
        if self.counts[other].load(Ordering::Relaxed) == 0 {
            self.current.store(other, Ordering::Relaxed);
            *waited = Duration::ZERO;
        } else {
            *waited += interval;
        }
        *waited
    }
}

impl DiskWatch {
    /// Whether work in this directory would probably not return. That includes a hung one.
    pub fn is_stalled(&self) -> bool {
        self.is_stalled.load(Ordering::Acquire)
    }

    /// Whether it has failed for the life of this process.
    pub fn is_hung(&self) -> bool {
        self.is_hung.load(Ordering::Acquire)
    }

    /// Whether no operation is under way. In a hung directory, none begins any more.
    pub fn is_idle(&self) -> bool {
        self.quick.counts.iter().chain(&self.slow.counts).all(|count| count.load(Ordering::Relaxed) == 0)
    }

    /// Waits until the directory works again, or is hung.
    pub fn wait_while_stalled(&self) {
        self.changed.wait_while(&mut self.changes.lock(), |()| self.is_stalled() && !self.is_hung());
    }

    /// Updates the state. `interval` is the time since the last look.
    pub fn look(&self, interval: Duration, limits: DiskLimits) -> DiskState {
        let quick = self.quick.look(interval);
        let slow = self.slow.look(interval);
        let state = if self.is_hung() || quick.max(slow / SLOW_OPERATION_FACTOR) >= limits.hung_after {
            DiskState::Hung
        } else if limits.stalled_after.is_some_and(|limit| quick >= limit) {
            DiskState::Stalled
        } else if quick.max(slow) > Duration::ZERO {
            DiskState::Slow
        } else {
            DiskState::Working
        };
        let _changes = self.changes.lock();
        self.is_hung.store(state == DiskState::Hung, Ordering::Release);
        self.is_stalled.store(matches!(state, DiskState::Stalled | DiskState::Hung), Ordering::Release);
        self.changed.notify_all();
        state
    }

    fn run<T>(&self, kind: Kind, operation: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        self.check()?;
        let operations = match kind {
            Kind::Quick => &self.quick,
            Kind::Slow => &self.slow,
            Kind::Unbounded => return operation(),
        };
        let count = &operations.counts[operations.current.load(Ordering::Relaxed)];
        count.fetch_add(1, Ordering::Relaxed);
        let result = operation();
        count.fetch_sub(1, Ordering::Relaxed);
        // Its partitions have other leaders by now, so nothing may follow from it.
        self.check().and(result)
    }

    fn check(&self) -> io::Result<()> {
        match self.is_hung() {
            true => Err(io::Error::new(io::ErrorKind::TimedOut, "its log directory has stopped responding")),
            false => Ok(()),
        }
    }
}

/// Writes, syncs and removes a file in a log directory. No watch sees that, so it works in a hung one too.
pub fn probe_log_dir(log_dir: &Path) -> crate::Result<()> {
    let path = log_dir.join(kedge_files::names::DISK_PROBE);
    let file = kedge_files::write_whole(&crate::OsFileSystem, &path, b"probe")?;
    file.sync().map_err(crate::LogError::storage("sync", &path))?;
    Ok(kedge_files::remove(&path)?)
}

/// How long an operation may take on a working disk.
#[derive(Clone, Copy)]
enum Kind {
    Quick,
    Slow,
    /// It depends on the size of a whole directory.
    Unbounded,
}

/// A file system that reports the operations in log directories to their watches.
pub(crate) struct WatchedFileSystem {
    pub(crate) below: Arc<dyn FileSystem>,
    pub(crate) watches: Vec<(PathBuf, Arc<DiskWatch>)>,
}

impl WatchedFileSystem {
    fn watch_of(&self, path: &Path) -> Option<&Arc<DiskWatch>> {
        self.watches.iter().find(|(log_dir, _)| path.starts_with(log_dir)).map(|(_, watch)| watch)
    }

    fn run<T>(&self, kind: Kind, path: &Path, operation: impl FnOnce() -> io::Result<T>) -> io::Result<T> {
        match self.watch_of(path) {
            Some(watch) => watch.run(kind, operation),
            None => operation(),
        }
    }

    fn open_watched(
        &self,
        path: &Path,
        open: impl FnOnce() -> io::Result<Arc<dyn RawFile>>,
    ) -> io::Result<Arc<dyn RawFile>> {
        let file = self.run(Kind::Quick, path, open)?;
        Ok(match self.watch_of(path) {
            Some(watch) => Arc::new(WatchedFile { file, watch: watch.clone() }),
            None => file,
        })
    }
}

impl FileSystem for WatchedFileSystem {
    fn open(&self, path: &Path, create: bool) -> io::Result<Arc<dyn RawFile>> {
        self.open_watched(path, || self.below.open(path, create))
    }

    fn open_uncached(&self, path: &Path) -> io::Result<Arc<dyn RawFile>> {
        self.open_watched(path, || self.below.open_uncached(path))
    }

    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.run(Kind::Quick, path, || self.below.read(path))
    }

    fn stat(&self, path: &Path) -> io::Result<(u64, i64)> {
        self.run(Kind::Quick, path, || self.below.stat(path))
    }

    fn list(&self, path: &Path) -> io::Result<Vec<(String, bool)>> {
        self.run(Kind::Slow, path, || self.below.list(path))
    }

    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.run(Kind::Quick, path, || self.below.create_dir_all(path))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.run(Kind::Quick, from, || self.below.rename(from, to))
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.run(Kind::Slow, path, || self.below.remove_file(path))
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.run(Kind::Unbounded, path, || self.below.remove_dir_all(path))
    }

    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.run(Kind::Slow, path, || self.below.sync_dir(path))
    }

    fn space(&self, path: &Path) -> io::Result<DiskSpace> {
        self.run(Kind::Quick, path, || self.below.space(path))
    }

    fn hard_link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.run(Kind::Quick, from, || self.below.hard_link(from, to))
    }

    fn volume(&self, path: &Path) -> Option<Box<dyn Volume>> {
        self.below.volume(path)
    }
}

struct WatchedFile {
    file: Arc<dyn RawFile>,
    watch: Arc<DiskWatch>,
}

impl RawFile for WatchedFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.watch.run(Kind::Quick, || self.file.read_at(buffer, position))
    }

    fn write_all_at(&self, slices: &[&[u8]], position: u64) -> io::Result<()> {
        self.watch.run(Kind::Quick, || self.file.write_all_at(slices, position))
    }

    fn set_len(&self, size_bytes: u64) -> io::Result<()> {
        self.watch.run(Kind::Slow, || self.file.set_len(size_bytes))
    }

    fn sync(&self) -> io::Result<()> {
        self.watch.run(Kind::Slow, || self.file.sync())
    }

    fn set_modified(&self, modified_ms: i64) -> io::Result<()> {
        self.watch.run(Kind::Quick, || self.file.set_modified(modified_ms))
    }

    fn len(&self) -> io::Result<u64> {
        self.watch.run(Kind::Quick, || self.file.len())
    }

    fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        self.file.descriptor()
    }
}

#[cfg(test)]
mod tests {
    use super::{DiskState::*, *};

    const SECOND: Duration = Duration::from_secs(1);
    const LIMITS: DiskLimits =
        DiskLimits { stalled_after: Some(Duration::from_secs(2)), hung_after: Duration::from_secs(4) };

    /// The states at this many looks during one operation, and whether that succeeds.
    fn during(watch: &DiskWatch, kind: Kind, looks: usize) -> (Vec<DiskState>, bool) {
        let mut states = Vec::new();
        let result = watch.run(kind, || {
            for _ in 0..looks {
                // Other operations that return do not hide it.
                drop(watch.run(kind, || Ok(())));
                states.push(watch.look(SECOND, LIMITS));
            }
            Ok(())
        });
        (states, result.is_ok())
    }

    #[test]
    fn a_stall_ends_by_itself_and_a_hang_does_not() {
        let watch = DiskWatch::default();
        assert_eq!(during(&watch, Kind::Quick, 4), (vec![Working, Slow, Stalled, Stalled], true));
        assert_eq!((watch.look(SECOND, LIMITS), watch.is_stalled()), (Working, false));
        assert_eq!(during(&watch, Kind::Quick, 5), (vec![Working, Slow, Stalled, Stalled, Hung], false));
        assert_eq!((watch.look(SECOND, LIMITS), during(&watch, Kind::Quick, 1)), (Hung, (vec![], false)));
        watch.wait_while_stalled();
    }

    #[test]
    fn operations_that_overlap_do_not_add_up() {
        let watch = DiskWatch::default();
        for _ in 0..20 {
            assert_eq!(during(&watch, Kind::Quick, 2), (vec![Working, Slow], true));
        }
    }

    #[test]
    fn a_sync_stalls_nothing_and_has_a_longer_limit() {
        let (states, _) = during(&DiskWatch::default(), Kind::Slow, 21);
        assert_eq!(states[1..], [[Slow; 19].as_slice(), &[Hung]].concat());
    }
}
