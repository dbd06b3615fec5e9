//! The one thread that writes the Raft log. Whatever has queued up while it synced is written and synced together.

use std::{
    collections::VecDeque,
    fs::{self, File},
    io::{self, Write},
    path::{Path, PathBuf},
    sync::mpsc,
    thread,
};

use parking_lot::Mutex;
use tokio::sync::oneshot;

use super::{
    frame::{self, HardState, WalRecord},
    recover::{SegmentFile, WalError, segment_path},
};
use crate::{files, types::LogId};

/// A new segment is begun after this many bytes.
pub(crate) const SEGMENT_SIZE_BYTES: u64 = 16 * 1024 * 1024;

/// Called once the command is as durable as it asked to be.
pub(crate) type Done = Box<dyn FnOnce(Result<(), io::Error>) + Send>;

/// What to write.
pub(crate) struct Command {
    /// Framed records.
    pub(crate) frames: Vec<u8>,
    /// Highest index of an entry in `frames`.
    pub(crate) last_index: Option<u64>,
    /// The state as of this command; opens the next segment.
    pub(crate) state: HardState,
    /// Whether `done` must wait for a sync.
    pub(crate) sync: bool,
    /// Who waits.
    pub(crate) done: Option<Done>,
}

/// What the thread does, in the order in which it was queued.
pub(crate) enum Job {
    Write(Command),
    /// Reports the segments.
    List(oneshot::Sender<Vec<SegmentFile>>),
    /// Replaces all segments with one. The frames are the whole log, with all writes that were queued before.
    Rewrite {
        frames: Vec<u8>,
        last_index: Option<u64>,
        done: Done,
    },
}

/// Which thread writes the Raft log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WriteThread {
    /// One of its own.
    Dedicated,
    /// The caller's. For a simulation: a paused clock does not wait for another thread.
    Caller,
}

/// Takes the writes to the Raft log.
pub(crate) struct Writer(Destination);

enum Destination {
    /// Fields are dropped in this order. So the channel closes first, and the thread finishes what is queued before it is joined.
    Thread {
        commands: mpsc::Sender<Job>,
        _thread: JoinOnDrop,
    },
    Caller(Mutex<Disk>),
}

struct JoinOnDrop(Option<thread::JoinHandle<()>>);

impl Writer {
    /// Starts the thread on recovered segments.
    pub(crate) fn start(
        dir: &Path,
        segments: Vec<SegmentFile>,
        state: HardState,
        write_thread: WriteThread,
    ) -> Result<Writer, WalError> {
        let mut disk = Disk::open(dir, segments, state)?;
        if write_thread == WriteThread::Caller {
            return Ok(Writer(Destination::Caller(Mutex::new(disk))));
        }
        let (sender, receiver) = mpsc::channel();
        let thread = thread::Builder::new()
            .name("raft-log".to_owned())
            .spawn(move || disk.run(receiver))
            .map_err(WalError::io(dir))?;
        Ok(Writer(Destination::Thread { commands: sender, _thread: JoinOnDrop(Some(thread)) }))
    }

    /// Queues a job.
    pub(crate) fn send(&self, job: Job) -> Result<(), WalError> {
        match &self.0 {
            Destination::Thread { commands, .. } => {
                commands.send(job).map_err(|_| WalError::Stopped("its thread has exited".to_owned()))
            }
            Destination::Caller(disk) => {
                disk.lock().work([job]);
                Ok(())
            }
        }
    }
}

impl Drop for JoinOnDrop {
    fn drop(&mut self) {
        if let Some(thread) = self.0.take() {
            // A panic of the thread has already failed every waiting write.
            let _ = thread.join();
        }
    }
}

struct Disk {
    dir: PathBuf,
    segments: VecDeque<SegmentFile>,
    active: File,
    state: HardState,
    failed: Option<String>,
}

impl Disk {
    fn open(dir: &Path, segments: Vec<SegmentFile>, state: HardState) -> Result<Disk, WalError> {
        let mut segments = VecDeque::from(segments);
        // A crash while a segment was begun leaves it without its first record: begin it again.
        if let Some(empty) = segments.pop_back_if(|last| last.size_bytes == 0) {
            // The removal is synced. If the empty file came back after a power loss, the segment before it would not be the last, and
            // recovery would take its torn tail for damage.
            fs::remove_file(&empty.path).and_then(|()| files::sync_dir(dir)).map_err(WalError::io(&empty.path))?;
        }
        let active = match segments.back() {
            Some(last) => File::options().append(true).open(&last.path).map_err(WalError::io(&last.path))?,
            None => begin_segment(dir, 1, state, &mut segments).map_err(WalError::io(dir))?,
        };
        Ok(Disk { dir: dir.to_owned(), segments, active, state, failed: None })
    }

    fn run(&mut self, jobs: mpsc::Receiver<Job>) {
        while let Ok(first) = jobs.recv() {
            self.work(Vec::from_iter(std::iter::once(first).chain(jobs.try_iter())));
        }
    }

    /// Writes that follow each other share a sync.
    fn work(&mut self, jobs: impl IntoIterator<Item = Job>) {
        let mut batch = Vec::new();
        for job in jobs {
            match job {
                Job::Write(command) => batch.push(command),
                // Nobody waits if the voter has stopped.
                Job::List(sender) => drop(sender.send(self.segments.iter().cloned().collect())),
                Job::Rewrite { frames, last_index, done } => {
                    self.complete(std::mem::take(&mut batch));
                    done(self.rewrite(&frames, last_index));
                }
            }
        }
        self.complete(batch);
    }

    /// A crash leaves either the old segments, or the new one after some of them, whose entries it replaces when it is read.
    fn rewrite(&mut self, frames: &[u8], last_index: Option<u64>) -> io::Result<()> {
        if let Some(failed) = &self.failed {
            return Err(io::Error::other(failed.clone()));
        }
        let sequence = self.segments.back().expect("there is always an active segment").sequence + 1;
        let path = segment_path(&self.dir, sequence);
        // The active segment is about to become an earlier one, and only the last may have a torn tail.
        self.active.sync_data().inspect_err(|error| self.failed = Some(error.to_string()))?;
        let written = files::replace(&path, frames).and_then(|()| File::options().append(true).open(&path));
        self.active = written.inspect_err(|error| {
            // If the new segment exists, recovery reads it last, and it overrides whatever is appended to the old one from here on. Such an
            // append must not be acknowledged.
            if path.try_exists().unwrap_or(true) {
                self.failed = Some(error.to_string());
            }
        })?;
        self.segments.push_back(SegmentFile { path, sequence, last_index, size_bytes: frames.len() as u64 });
        while self.segments.len() > 1 {
            files::remove_optional(&self.segments[0].path)?;
            files::sync_dir(&self.dir)?;
            self.segments.pop_front();
        }
        Ok(())
    }

    /// Writes a batch and tells those who wait for it.
    fn complete(&mut self, batch: Vec<Command>) {
        if batch.is_empty() {
            return;
        }
        let outcome = self.write(&batch);
        if let Err(error) = &outcome {
            tracing::error!(dir = %self.dir.display(), %error, "the Raft log cannot be written");
            self.failed = Some(error.to_string());
        }
        for command in batch {
            if let Some(done) = command.done {
                done(outcome.as_ref().map(|_| ()).map_err(|error| io::Error::other(error.to_string())));
            }
        }
    }

    /// Writes a batch of commands with at most one sync. After an error nothing is written any more: what a failed sync
    /// left on disk is unknown.
    fn write(&mut self, batch: &[Command]) -> io::Result<()> {
        if let Some(failed) = &self.failed {
            return Err(io::Error::other(failed.clone()));
        }
        let active = self.segments.back_mut().expect("there is always an active segment");
        for command in batch {
            self.active.write_all(&command.frames)?;
            active.size_bytes += command.frames.len() as u64;
            active.last_index = active.last_index.max(command.last_index);
            self.state = command.state;
        }
        let full = active.size_bytes >= SEGMENT_SIZE_BYTES;
        if full || batch.iter().any(|command| command.sync) {
            self.active.sync_data()?;
        }
        if full {
            let sequence = active.sequence + 1;
            self.active = begin_segment(&self.dir, sequence, self.state, &mut self.segments)?;
        }
        self.delete_purged()
    }

    fn delete_purged(&mut self) -> io::Result<()> {
        let Some(purged) = self.state.purged else { return Ok(()) };
        let mut deleted = false;
        while self.segments.len() > 1 && has_only_purged_entries(&self.segments[0], purged) {
            if !deleted {
                // The record of the purge must be on disk before the entries are deleted.
                self.active.sync_data()?;
                deleted = true;
            }
            let oldest = self.segments.pop_front().expect("more than one");
            files::remove_optional(&oldest.path)?;
        }
        if deleted { files::sync_dir(&self.dir) } else { Ok(()) }
    }
}

/// Whether the oldest segment may be deleted. Its state is repeated at the start of the next segment, so only its entries matter. Segments
/// are deleted oldest first, because a truncation in one of them applies to the entries of those before it.
fn has_only_purged_entries(segment: &SegmentFile, purged: LogId) -> bool {
    segment.last_index.is_none_or(|last| last <= purged.index)
}

fn begin_segment(
    dir: &Path,
    sequence: u64,
    state: HardState,
    segments: &mut VecDeque<SegmentFile>,
) -> io::Result<File> {
    let path = segment_path(dir, sequence);
    let mut file = File::options().append(true).create(true).open(&path)?;
    let mut frames = Vec::new();
    frame::put(&mut frames, &WalRecord::State(state));
    file.write_all(&frames)?;
    file.sync_all()?;
    files::sync_dir(dir)?;
    segments.push_back(SegmentFile { path, sequence, last_index: None, size_bytes: frames.len() as u64 });
    Ok(file)
}
