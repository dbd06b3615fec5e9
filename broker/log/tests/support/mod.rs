//! A file system that fails on command and loses what was not synced, and a small deterministic generator.

#![allow(dead_code, reason = "each test binary uses its part")]

use std::cell::Cell;
use std::collections::BTreeMap;
use std::io;
use std::os::fd::BorrowedFd;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicI64, Ordering};

use bytes::Bytes;
use kedge_log::{
    FileCache, FileSystem, LogConfig, LogManager, OpenLog, OsFileSystem, PartitionLog, RawFile, TopicPartition, Volume,
};
use kedge_protocol::{Uuid, batch::BatchBuilder, sample::seeded};
use parking_lot::Mutex;

/// A deterministic generator; a failing round is replayed by its seed.
pub(crate) struct Rng(Box<dyn FnMut() -> u64>);

impl Rng {
    pub(crate) fn new(seed: u64) -> Rng {
        Rng(Box::new(seeded(seed.wrapping_mul(0x2545_f491_4f6c_dd1d).wrapping_add(1))))
    }

    pub(crate) fn next(&mut self) -> u64 {
        self.0()
    }

    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        self.next() % bound
    }

    pub(crate) fn chance(&mut self, percent: u64) -> bool {
        self.below(100) < percent
    }
}

/// The real file system, remembering how much of each file was synced.
pub(crate) struct FaultFileSystem {
    state: Arc<State>,
}

struct State {
    synced: Mutex<BTreeMap<PathBuf, u64>>,
    /// Writes and syncs until one fails; negative is never.
    countdown: AtomicI64,
    /// Descriptors that are left.
    descriptors: AtomicI64,
    /// Changes to files until the process dies, after which there are none; negative is never.
    life: AtomicI64,
    /// Syncs of a file, a directory or everything.
    waits: AtomicI64,
    /// Files with this extension cannot be created, as if no descriptor were left.
    refused_extension: Mutex<Option<&'static str>>,
}

impl FaultFileSystem {
    pub(crate) fn new() -> Arc<FaultFileSystem> {
        let state = State {
            synced: Mutex::default(),
            countdown: AtomicI64::new(-1),
            descriptors: AtomicI64::new(1 << 20),
            life: AtomicI64::new(-1),
            waits: AtomicI64::new(0),
            refused_extension: Mutex::default(),
        };
        Arc::new(FaultFileSystem { state: Arc::new(state) })
    }

    /// The write or sync after `successes` others fails (half of a write arrives).
    pub(crate) fn fail_after(&self, successes: i64) {
        self.state.countdown.store(successes, Ordering::SeqCst);
    }

    /// The process dies after `changes` more changes to files; half of a write that it dies in arrives.
    pub(crate) fn die_after(&self, changes: i64) {
        self.state.life.store(changes, Ordering::SeqCst);
    }

    /// How often the disk was waited for since the last call.
    pub(crate) fn take_waits(&self) -> i64 {
        self.state.waits.swap(0, Ordering::SeqCst)
    }

    /// Changes how many more files may be open.
    pub(crate) fn add_descriptors(&self, more: i64) {
        self.state.descriptors.fetch_add(more, Ordering::SeqCst);
    }

    /// Makes the creation of files with this extension fail with EMFILE.
    pub(crate) fn refuse_to_create(&self, extension: Option<&'static str>) {
        *self.state.refused_extension.lock() = extension;
    }

    /// Nothing planted is left. Returns whether the process had died.
    pub(crate) fn never_fail(&self) -> bool {
        self.state.countdown.store(-1, Ordering::SeqCst);
        self.state.life.swap(-1, Ordering::SeqCst) == DEAD
    }

    /// A power failure: of every file only the synced front is sure; the rest is cut anywhere, or stays with some bits flipped.
    pub(crate) fn lose_power(&self, rng: &mut Rng) {
        for (path, synced) in self.state.synced.lock().iter() {
            let Ok(mut bytes) = std::fs::read(path) else { continue };
            let unsynced = (bytes.len() as u64).saturating_sub(*synced);
            if unsynced == 0 {
                continue;
            }
            if rng.chance(60) {
                bytes.truncate((synced + rng.below(unsynced + 1)) as usize);
            } else {
                for _ in 0..1 + rng.below(8) {
                    let at = synced + rng.below(unsynced);
                    bytes[at as usize] ^= 1 << rng.below(8);
                }
            }
            std::fs::write(path, bytes).unwrap();
        }
    }
}

const DEAD: i64 = i64::MIN;

impl State {
    /// Before each change to a file. The last one may be half done.
    fn live(&self) -> Result<(), Death> {
        match self.life.load(Ordering::SeqCst) {
            DEAD => Err(Death::Before),
            0 => {
                self.life.store(DEAD, Ordering::SeqCst);
                Err(Death::Now)
            }
            changes => {
                self.life.store(changes.max(0) - 1, Ordering::SeqCst);
                Ok(())
            }
        }
    }

    /// As open(2) fails with EMFILE.
    fn has_descriptor(&self) -> io::Result<()> {
        if self.descriptors.load(Ordering::SeqCst) > 0 { Ok(()) } else { Err(io::Error::from_raw_os_error(24)) }
    }

    fn check(&self) -> io::Result<()> {
        match self.countdown.load(Ordering::SeqCst) {
            0 => {
                self.countdown.store(-1, Ordering::SeqCst);
                Err(io::Error::other("planted failure"))
            }
            count => {
                if count > 0 {
                    self.countdown.fetch_sub(1, Ordering::SeqCst);
                }
                Ok(())
            }
        }
    }
}

#[derive(Debug, PartialEq)]
enum Death {
    Before,
    Now,
}

impl From<Death> for io::Error {
    fn from(death: Death) -> io::Error {
        io::Error::other(format!("the process has died: {death:?}"))
    }
}

struct FaultFile {
    inner: Arc<dyn RawFile>,
    path: PathBuf,
    state: Arc<State>,
}

type Interruption = (u32, Box<dyn FnOnce()>);

thread_local! {
    static INTERRUPTION: Cell<Option<Interruption>> = const { Cell::new(None) };
}

/// Lets `act` happen between this thread's read of a segment after `reads` others and what it does next.
pub(crate) fn interrupt_after(reads: u32, act: impl FnOnce() + 'static) {
    INTERRUPTION.set(Some((reads, Box::new(act))));
}

impl Drop for FaultFile {
    fn drop(&mut self) {
        self.state.descriptors.fetch_add(1, Ordering::SeqCst);
    }
}

impl RawFile for FaultFile {
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        let read = self.inner.read_at(buffer, position);
        if self.path.extension().is_some_and(|extension| extension == "log") {
            match INTERRUPTION.take() {
                Some((0, act)) => act(),
                Some((reads, act)) => INTERRUPTION.set(Some((reads - 1, act))),
                None => {}
            }
        }
        read
    }

    fn write_all_at(&self, slices: &[&[u8]], position: u64) -> io::Result<()> {
        let half = || self.inner.write_all_at(&[&slices[0][..slices[0].len() / 2]], position);
        if let Err(death) = self.state.live() {
            if death == Death::Now {
                half()?;
            }
            return Err(death.into());
        }
        if let Err(error) = self.state.check() {
            half()?;
            return Err(error);
        }
        // An overwrite of synced bytes is not sure any more.
        if let Some(synced) = self.state.synced.lock().get_mut(&self.path) {
            *synced = (*synced).min(position);
        }
        self.inner.write_all_at(slices, position)
    }

    fn set_len(&self, size_bytes: u64) -> io::Result<()> {
        self.state.live()?;
        if let Some(synced) = self.state.synced.lock().get_mut(&self.path) {
            *synced = (*synced).min(size_bytes);
        }
        self.inner.set_len(size_bytes)
    }

    fn set_modified(&self, modified_ms: i64) -> io::Result<()> {
        self.state.live()?;
        self.inner.set_modified(modified_ms)
    }

    fn sync(&self) -> io::Result<()> {
        self.state.live()?;
        self.state.check()?;
        self.state.waits.fetch_add(1, Ordering::SeqCst);
        let size_bytes = self.inner.len()?;
        // Power fails in this test only, so the disk itself need not be waited for.
        self.state.synced.lock().insert(self.path.clone(), size_bytes);
        Ok(())
    }

    fn len(&self) -> io::Result<u64> {
        self.inner.len()
    }

    fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        self.inner.descriptor()
    }
}

impl FileSystem for FaultFileSystem {
    fn open(&self, path: &Path, create: bool) -> io::Result<Arc<dyn RawFile>> {
        self.state.has_descriptor()?;
        if create && !path.exists() {
            let refused = *self.state.refused_extension.lock();
            if refused.is_some_and(|refused| path.extension().is_some_and(|extension| extension == refused)) {
                return Err(io::Error::from_raw_os_error(24));
            }
            self.state.live()?;
        }
        let inner = OsFileSystem.open(path, create)?;
        self.state.descriptors.fetch_sub(1, Ordering::SeqCst);
        self.state.synced.lock().entry(path.to_path_buf()).or_insert(0);
        Ok(Arc::new(FaultFile { inner, path: path.to_path_buf(), state: self.state.clone() }))
    }

    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.state.has_descriptor()?;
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
        self.state.live()?;
        OsFileSystem.rename(from, to)?;
        let mut synced = self.state.synced.lock();
        if let Some(size_bytes) = synced.remove(from) {
            synced.insert(to.to_path_buf(), size_bytes);
            return Ok(());
        }
        // A directory takes its files along.
        let renamed = |path: PathBuf| match path.strip_prefix(from) {
            Ok(inside) => to.components().chain(inside.components()).collect(),
            Err(_) => path,
        };
        let before = std::mem::take(&mut *synced);
        *synced = before.into_iter().map(|(path, size_bytes)| (renamed(path), size_bytes)).collect();
        Ok(())
    }

    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.state.live()?;
        self.state.synced.lock().remove(path);
        OsFileSystem.remove_file(path)
    }

    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        OsFileSystem.remove_dir_all(path)
    }

    fn sync_dir(&self, _path: &Path) -> io::Result<()> {
        self.state.waits.fetch_add(1, Ordering::SeqCst);
        self.state.has_descriptor()
    }

    fn volume(&self, _path: &Path) -> Option<Box<dyn Volume>> {
        Some(Box::new(FaultFileSystem { state: self.state.clone() }))
    }
}

impl Volume for FaultFileSystem {
    fn sync(&self) -> io::Result<()> {
        self.state.live()?;
        self.state.check()?;
        self.state.waits.fetch_add(1, Ordering::SeqCst);
        for (path, synced) in self.state.synced.lock().iter_mut() {
            *synced = OsFileSystem.stat(path).map_or(0, |(size_bytes, _)| size_bytes);
        }
        Ok(())
    }
}

/// A client's batch of `count` records of `value_bytes` each.
pub(crate) fn batch(timestamp_ms: i64, count: i32, value_bytes: usize, producer: Option<(i64, i16, i32)>) -> Bytes {
    let mut builder = BatchBuilder::new(0);
    if let Some((producer_id, producer_epoch, base_sequence)) = producer {
        builder = builder.producer(producer_id, producer_epoch, base_sequence);
    }
    for index in 0..count {
        builder.append(timestamp_ms, Some(format!("k{index}").as_bytes()), Some(&vec![b'v'; value_bytes]), &[]);
    }
    builder.build()
}

/// `count` messages of format v0 or v1 from `first_offset` on, as Apache Kafka stored them before 0.11.
pub(crate) fn old_messages(magic: u8, first_offset: i64, count: i64) -> Vec<u8> {
    let mut bytes = Vec::new();
    for offset in first_offset..first_offset + count {
        let mut body = vec![magic, 0];
        if magic == 1 {
            body.extend_from_slice(&1_400_000_000_000_i64.to_be_bytes());
        }
        let value = format!("old {offset}");
        body.extend_from_slice(&(-1_i32).to_be_bytes());
        body.extend_from_slice(&(value.len() as i32).to_be_bytes());
        body.extend_from_slice(value.as_bytes());
        bytes.extend_from_slice(&offset.to_be_bytes());
        bytes.extend_from_slice(&(body.len() as i32 + 4).to_be_bytes());
        bytes.extend_from_slice(&crc32fast::hash(&body).to_be_bytes());
        bytes.extend_from_slice(&body);
    }
    bytes
}

/// The log that a simulation works on.
pub(crate) fn open_log(
    cache: &Arc<FileCache>,
    path: &Path,
    config: &LogConfig,
    clean_shutdown: bool,
    recovery_point: i64,
) -> PartitionLog {
    let open = OpenLog::new(cache.clone(), path.to_path_buf(), TopicPartition::new("orders", 0));
    let open = OpenLog { config: config.clone(), clean_shutdown, recovery_point, ..open };
    PartitionLog::open(open).unwrap().0
}

/// A directory in memory, where there is some: a simulation makes and removes some 100,000 files.
pub(crate) fn fast_directory() -> tempfile::TempDir {
    let root = Path::new("/dev/shm");
    if root.is_dir() { tempfile::tempdir_in(root) } else { tempfile::tempdir() }.unwrap()
}

/// [`LogManager::create_partition`] for a topic without overrides.
pub(crate) trait CreateWithDefaults {
    fn create_with_defaults(
        &self,
        partition: &TopicPartition,
        topic_id: Option<Uuid>,
        directory_id: Option<Uuid>,
    ) -> kedge_log::Result<Arc<PartitionLog>>;
}

impl CreateWithDefaults for LogManager {
    fn create_with_defaults(
        &self,
        partition: &TopicPartition,
        topic_id: Option<Uuid>,
        directory_id: Option<Uuid>,
    ) -> kedge_log::Result<Arc<PartitionLog>> {
        self.create_partition(partition, topic_id, directory_id, self.defaults())
    }
}

/// Gives every log these configs, as metadata would.
pub(crate) fn configure_all(manager: &LogManager, config: &LogConfig) {
    for (_, log) in manager.partitions() {
        log.set_config(config.clone());
    }
}
