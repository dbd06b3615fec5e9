//! The faults of a node's disk. File operations fail at random while a [`FileFault`] lasts, and a power loss drops unsynced data.

use std::{
    fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use kedge_controller::Random;
use kedge_log::{
    DiskSpace,
    faulty_files::{Faults, Operation, PageCache},
};
use kedge_protocol::batch::BatchIter;
use parking_lot::Mutex;
use rustix::io::Errno;

use self::FileError::{Eio, Emfile, Enospc};
use crate::{planted::SeamBug, witness::Witness};

/// What a failed operation returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum FileError {
    /// Of operations that need a new descriptor.
    Emfile,
    /// Of operations that need space.
    Enospc,
    /// Of any operation.
    Eio,
}

/// Of the operations that can fail with this error, one in so many does.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FileFault {
    pub(crate) error: FileError,
    pub(crate) one_in: usize,
}

pub(crate) struct FailingDisk {
    witness: Arc<Witness>,
    bug: Option<SeamBug>,
    state: Mutex<State>,
}

struct State {
    random: Random,
    fault: Option<FileFault>,
    /// Without one, the broker keeps no reserve.
    space: Option<DiskSpace>,
    /// Returned since [`FailingDisk::take_errors`].
    errors: Vec<FileError>,
}

impl FailingDisk {
    pub(crate) fn new(witness: Arc<Witness>, random: Random, bug: Option<SeamBug>) -> FailingDisk {
        FailingDisk { witness, bug, state: Mutex::new(State { random, fault: None, space: None, errors: Vec::new() }) }
    }

    pub(crate) fn set_fault(&self, fault: Option<FileFault>) {
        self.state.lock().fault = fault;
    }

    pub(crate) fn set_space(&self, space: DiskSpace) {
        self.state.lock().space = Some(space);
    }

    /// Lets a check read the logs.
    pub(crate) fn without_fault<T>(&self, read: impl FnOnce() -> T) -> T {
        let fault = self.state.lock().fault.take();
        let result = read();
        self.set_fault(fault);
        result
    }

    /// The errors that the broker has met since the last call.
    pub(crate) fn take_errors(&self) -> Vec<FileError> {
        std::mem::take(&mut self.state.lock().errors)
    }

    /// Decides whether an operation fails. EIO is always possible.
    fn attempt(&self, operation: Operation, path: &Path, possible: &[FileError]) -> io::Result<()> {
        let mut state = self.state.lock();
        let Some(FileFault { error, one_in }) = state.fault else { return Ok(()) };
        if !(error == Eio || possible.contains(&error)) || !state.random.one_in(one_in) {
            return Ok(());
        }
        state.errors.push(error);
        let below_site = path.iter().skip_while(|part| !part.to_string_lossy().starts_with(".tmp")).skip(1);
        self.witness.tell(format_args!("{error:?} in {operation:?} of {}", PathBuf::from_iter(below_site).display()));
        let errno = match error {
            Emfile => Errno::MFILE,
            Enospc => Errno::NOSPC,
            Eio => Errno::IO,
        };
        Err(errno.into())
    }
}

impl Faults for FailingDisk {
    fn before(&self, operation: Operation, path: &Path) -> io::Result<()> {
        use Operation as Op;
        let possible: &[FileError] = match operation {
            Op::Open { create: true } => &[Emfile, Enospc],
            Op::Open { create: false } | Op::ReadFile | Op::List | Op::RemoveDir | Op::SyncDir => &[Emfile],
            Op::CreateDir | Op::Rename | Op::Write | Op::Sync => &[Enospc],
            _ => &[],
        };
        let attempt = self.attempt(operation, path, possible);
        let is_index = path.extension().is_some_and(|extension| extension == "index" || extension == "timeindex");
        let has_roll_failed = attempt.is_err() && operation == (Op::Open { create: true }) && is_index;
        let segment = path.with_extension("log");
        // Recovery passes over an empty segment that overlaps the previous one. With one byte in the file, it ends the log there.
        if has_roll_failed && self.bug == Some(SeamBug::FailedRollLeavesSegment) && !segment.exists() {
            fs::write(segment, [0])?;
        }
        attempt
    }

    fn space(&self, _path: &Path) -> Option<DiskSpace> {
        self.state.lock().space
    }

    fn torn_bytes(&self, size_bytes: usize) -> usize {
        self.state.lock().random.below(size_bytes + 1)
    }
}

/// Drops a random unsynced suffix of every file below `directory`. Returns how many bytes the segments lost.
pub(crate) fn lose_power(page_cache: &PageCache, directory: &Path, random: &mut Random) -> io::Result<u64> {
    let mut lost_bytes = 0;
    page_cache.lose_power(directory, |path, unsynced| {
        let unsynced_bytes = unsynced.end - unsynced.start;
        let dropped = if random.one_in(3) { unsynced_bytes } else { random.below(unsynced_bytes + 1) };
        if path.extension().is_some_and(|extension| extension == "log") {
            lost_bytes += dropped;
        }
        fs::File::options().write(true).open(path)?.set_len(unsynced.end - dropped)
    })?;
    page_cache.sync_all(directory);
    Ok(lost_bytes)
}

/// The directories of a log directory, sorted so that a seed replays.
fn partition_directories(log_dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut paths: Vec<PathBuf> = fs::read_dir(log_dir)?.map(|entry| Ok(entry?.path())).collect::<io::Result<_>>()?;
    paths.retain(|path| path.is_dir());
    paths.sort();
    Ok(paths)
}

pub(crate) fn remove_partitions(log_dir: &Path) -> io::Result<()> {
    partition_directories(log_dir)?.into_iter().try_for_each(fs::remove_dir_all)
}

/// Flips a bit in one batch of each partition's first segment. It prefers the last batch, and the bytes that the CRC does not cover.
pub(crate) fn flip_bits(log_dir: &Path, random: &mut Random) -> io::Result<()> {
    let segments = partition_directories(log_dir)?.into_iter().map(|path| path.join("00000000000000000000.log"));
    for segment in segments.filter(|path| path.exists()) {
        let mut bytes = fs::read(&segment)?;
        let batches = BatchIter::new(&bytes).map_while(Result::ok);
        let batches: Vec<(usize, usize)> = batches.map(|batch| (batch.position, batch.bytes.len())).collect();
        let Some(last) = batches.last() else { continue };
        let (position, size_bytes) = if random.one_in(3) { *last } else { random.one_of(&batches) };
        flip_bit(&mut bytes[position..position + size_bytes], random);
        fs::write(&segment, bytes)?;
    }
    Ok(())
}

/// Flips a bit in a batch, and returns in which byte.
pub(crate) fn flip_bit(batch: &mut [u8], random: &mut Random) -> usize {
    const BYTES_BEFORE_CRC: usize = 17;
    let byte = if random.one_in(2) { random.below(BYTES_BEFORE_CRC) } else { random.below(batch.len()) };
    batch[byte] ^= 1 << random.below(8);
    byte
}
