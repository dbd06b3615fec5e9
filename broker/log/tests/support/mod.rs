//! The faults that the tests plant in the file system, and builders of batches and logs.

#![allow(dead_code, reason = "each test binary uses its part")]

use std::cell::Cell;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicI64, Ordering};

use bytes::Bytes;
use kedge_log::faulty_files::{Faults, FaultyFileSystem, Operation};
use kedge_log::{
    AppendOptions, AppendOrigin, FileCache, Findings, LogConfig, LogManager, LogScrub, ManualClock, OpenLog,
    PartitionLog, TopicPartition,
};
pub(crate) use kedge_protocol::split_mix::Random;
use kedge_protocol::{Uuid, batch::BatchBuilder};
use parking_lot::Mutex;

pub(crate) type FaultFileSystem = FaultyFileSystem<Planted>;

pub(crate) fn fault_file_system() -> Arc<FaultFileSystem> {
    let faults = Planted {
        countdown: AtomicI64::new(-1),
        descriptors: AtomicI64::new(1 << 20),
        life: AtomicI64::new(-1),
        waits: AtomicI64::new(0),
        refused_extension: Mutex::default(),
        tears_write: AtomicBool::new(false),
    };
    Arc::new(FaultyFileSystem { faults: Arc::new(faults), page_cache: Arc::default() })
}

pub(crate) struct Planted {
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
    /// The last failure happened during its operation, and not before it.
    tears_write: AtomicBool,
}

impl Planted {
    /// The write or sync after `successes` others fails (half of a write arrives).
    pub(crate) fn fail_after(&self, successes: i64) {
        self.countdown.store(successes, Ordering::SeqCst);
    }

    /// The process dies after `changes` more changes to files; half of a write that it dies in arrives.
    pub(crate) fn die_after(&self, changes: i64) {
        self.life.store(changes, Ordering::SeqCst);
    }

    /// How often the disk was waited for since the last call.
    pub(crate) fn take_waits(&self) -> i64 {
        self.waits.swap(0, Ordering::SeqCst)
    }

    /// Changes how many more files may be open.
    pub(crate) fn add_descriptors(&self, more: i64) {
        self.descriptors.fetch_add(more, Ordering::SeqCst);
    }

    /// Makes the creation of files with this extension fail with EMFILE.
    pub(crate) fn refuse_to_create(&self, extension: Option<&'static str>) {
        *self.refused_extension.lock() = extension;
    }

    /// Nothing planted is left. Returns whether the process had died.
    pub(crate) fn never_fail(&self) -> bool {
        self.countdown.store(-1, Ordering::SeqCst);
        self.life.swap(-1, Ordering::SeqCst) == DEAD
    }

    /// Before each change to a file.
    fn live(&self) -> io::Result<()> {
        let changes = self.life.load(Ordering::SeqCst);
        if changes == DEAD || changes == 0 {
            self.life.store(DEAD, Ordering::SeqCst);
            self.tears_write.store(changes == 0, Ordering::SeqCst);
            return Err(io::Error::other("the process has died"));
        }
        self.life.store(changes.max(0) - 1, Ordering::SeqCst);
        Ok(())
    }

    fn has_descriptor(&self) -> io::Result<()> {
        if self.descriptors.load(Ordering::SeqCst) > 0 { Ok(()) } else { Err(io::Error::from_raw_os_error(EMFILE)) }
    }

    /// Before each write and sync.
    fn count_down(&self) -> io::Result<()> {
        self.live()?;
        let successes = self.countdown.load(Ordering::SeqCst);
        self.countdown.store(successes.max(0) - 1, Ordering::SeqCst);
        self.tears_write.store(true, Ordering::SeqCst);
        if successes == 0 { Err(io::Error::other("planted failure")) } else { Ok(()) }
    }

    fn wait(&self) {
        self.waits.fetch_add(1, Ordering::SeqCst);
    }
}

const DEAD: i64 = i64::MIN;
const EMFILE: i32 = 24;

impl Faults for Planted {
    const HAS_VOLUME: bool = true;

    fn before(&self, operation: Operation, path: &Path) -> io::Result<()> {
        match operation {
            Operation::Open { create: true } if !path.exists() => {
                self.has_descriptor()?;
                match *self.refused_extension.lock() {
                    Some(refused) if has_extension(path, refused) => Err(io::Error::from_raw_os_error(EMFILE)),
                    _ => self.live(),
                }
            }
            Operation::Open { .. } | Operation::ReadFile => self.has_descriptor(),
            Operation::SetLen | Operation::SetModified | Operation::Rename | Operation::RemoveFile => self.live(),
            Operation::Write => self.count_down(),
            Operation::Sync | Operation::SyncVolume => self.count_down().map(|()| self.wait()),
            Operation::SyncDir => {
                self.wait();
                self.has_descriptor()
            }
            _ => Ok(()),
        }
    }

    fn after(&self, operation: Operation, path: &Path) {
        match operation {
            Operation::Open { .. } => self.add_descriptors(-1),
            Operation::Close => self.add_descriptors(1),
            Operation::Read if has_extension(path, "log") => match INTERRUPTION.take() {
                Some((0, act)) => act(),
                Some((reads, act)) => INTERRUPTION.set(Some((reads - 1, act))),
                None => {}
            },
            _ => {}
        }
    }

    fn torn_bytes(&self, size_bytes: usize) -> usize {
        if self.tears_write.load(Ordering::SeqCst) { size_bytes / 2 } else { 0 }
    }
}

fn has_extension(path: &Path, wanted: &str) -> bool {
    path.extension().is_some_and(|extension| extension == wanted)
}

/// A power failure. The unsynced end of each file is cut anywhere, or stays with some bits flipped.
pub(crate) fn lose_power(file_system: &FaultFileSystem, rng: &mut Random) {
    let damage = |path: &Path, unsynced: Range<u64>| {
        let mut bytes = std::fs::read(path)?;
        if rng.percent(60) {
            bytes.truncate(rng.within(unsynced.start..unsynced.end + 1) as usize);
        } else {
            for _ in 0..rng.within(1..9) {
                let at = rng.within(unsynced.clone());
                bytes[at as usize] ^= 1 << rng.below(8);
            }
        }
        std::fs::write(path, bytes)
    };
    file_system.page_cache.lose_power(Path::new("/"), damage).unwrap();
}

type Interruption = (u32, Box<dyn FnOnce()>);

thread_local! {
    static INTERRUPTION: Cell<Option<Interruption>> = const { Cell::new(None) };
}

/// Lets `act` happen between this thread's read of a segment after `reads` others and what it does next.
pub(crate) fn interrupt_after(reads: u32, act: impl FnOnce() + 'static) {
    INTERRUPTION.set(Some((reads, Box::new(act))));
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

/// How a client's batch is appended under a leader epoch.
pub(crate) const fn of_client(leader_epoch: i32) -> AppendOptions {
    AppendOptions { leader_epoch, origin: AppendOrigin::Client, zstd_allowed: true }
}

pub(crate) const START_MS: i64 = 1_700_000_000_000;

/// The directory of one log, on a file system with planted faults and a clock that the test moves.
pub(crate) struct Disk {
    pub(crate) directory: tempfile::TempDir,
    pub(crate) file_system: Arc<FaultFileSystem>,
    pub(crate) cache: Arc<FileCache>,
    pub(crate) clock: Arc<ManualClock>,
    pub(crate) config: LogConfig,
}

impl Disk {
    pub(crate) fn new(now_ms: i64, open_files_max: usize, config: LogConfig) -> Disk {
        let file_system = fault_file_system();
        let clock = Arc::new(ManualClock::new(now_ms));
        let cache = FileCache::new(file_system.clone(), clock.clone(), open_files_max);
        Disk { directory: fast_directory(), file_system, cache, clock, config }
    }

    pub(crate) fn open(&self, clean_shutdown: bool, recovery_point: i64) -> PartitionLog {
        self.open_in(self.directory.path(), clean_shutdown, recovery_point)
    }

    /// A log in another directory, with the same cache and configs.
    pub(crate) fn open_in(&self, path: &Path, clean_shutdown: bool, recovery_point: i64) -> PartitionLog {
        let open = OpenLog::new(self.cache.clone(), path.to_path_buf(), TopicPartition::new("orders", 0));
        PartitionLog::open(OpenLog { config: self.config.clone(), clean_shutdown, recovery_point, ..open }).unwrap().0
    }
}

/// The files of a directory that have this extension, sorted.
pub(crate) fn files_with_extension(directory: &Path, extension: &str) -> Vec<PathBuf> {
    let paths = std::fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let mut paths: Vec<PathBuf> = paths.filter(|path| has_extension(path, extension)).collect();
    paths.sort();
    paths
}

/// A directory in memory, where there is some: a simulation makes and removes some 100,000 files.
pub(crate) fn fast_directory() -> tempfile::TempDir {
    let root = Path::new("/dev/shm");
    if root.is_dir() { tempfile::tempdir_in(root) } else { tempfile::tempdir() }.unwrap()
}

/// [`LogManager::create_partition`] for a new topic without overrides.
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
        self.create_partition(partition, topic_id, directory_id, self.defaults()).inspect(|log| log.confirm_complete())
    }
}

/// Gives every log these configs, as metadata would.
pub(crate) fn configure_all(manager: &LogManager, config: &LogConfig) {
    for (_, log) in manager.partitions() {
        log.set_config(config.clone());
    }
}

/// Scrubs a whole log.
pub(crate) fn scrub(log: &PartitionLog) -> Findings {
    let mut scrub = LogScrub::of_log(log);
    while !scrub.is_done() {
        log.scrub_step(&mut scrub).unwrap();
    }
    scrub.findings().clone()
}

#[track_caller]
pub(crate) fn assert_scrub_finds_nothing(log: &PartitionLog) {
    let findings = scrub(log);
    assert_eq!((findings.damaged_segments, findings.corrections), (0, 0), "in {}", log.directory().display());
}
