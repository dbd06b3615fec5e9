//! One broker's view of the [`Disk`], in which file operations fail at random while a [`FileFault`] lasts.

use std::{
    io,
    os::fd::BorrowedFd,
    path::{Path, PathBuf},
    sync::Arc,
};

use kedge_log::{FileSystem, RawFile};
use kedge_simulator::random::Random;
use parking_lot::{Mutex, MutexGuard};
use rustix::io::Errno;

use self::FileError::{Eio, Emfile, Enospc};
use crate::{disk::Disk, planted::SeamBug, witness::Witness};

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

#[derive(Clone)]
pub(crate) struct FailingDisk {
    disk: Arc<Disk>,
    witness: Arc<Witness>,
    bug: Option<SeamBug>,
    state: Arc<Mutex<State>>,
}

struct State {
    random: Random,
    fault: Option<FileFault>,
    /// Returned since [`FailingDisk::take_errors`].
    errors: Vec<FileError>,
}

impl FailingDisk {
    pub(crate) fn new(disk: Arc<Disk>, witness: Arc<Witness>, random: Random, bug: Option<SeamBug>) -> FailingDisk {
        FailingDisk {
            disk,
            witness,
            bug,
            state: Arc::new(Mutex::new(State { random, fault: None, errors: Vec::new() })),
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    pub(crate) fn set_fault(&self, fault: Option<FileFault>) {
        self.state().fault = fault;
    }

    /// Lets a check read the logs.
    pub(crate) fn without_fault<T>(&self, read: impl FnOnce() -> T) -> T {
        let fault = self.state().fault.take();
        let result = read();
        self.set_fault(fault);
        result
    }

    /// The errors that the broker has met since the last call.
    pub(crate) fn take_errors(&self) -> Vec<FileError> {
        std::mem::take(&mut self.state().errors)
    }

    /// Decides whether an operation fails. EIO is always possible.
    fn attempt(&self, operation: &str, path: &Path, possible: &[FileError]) -> io::Result<()> {
        let mut state = self.state();
        let Some(FileFault { error, one_in }) = state.fault else { return Ok(()) };
        if !(error == Eio || possible.contains(&error)) || !state.random.one_in(one_in) {
            return Ok(());
        }
        state.errors.push(error);
        let below_site = path.iter().skip_while(|part| !part.to_string_lossy().starts_with(".tmp")).skip(1);
        self.witness.tell(format_args!("{error:?} in {operation} of {}", PathBuf::from_iter(below_site).display()));
        let errno = match error {
            Emfile => Errno::MFILE,
            Enospc => Errno::NOSPC,
            Eio => Errno::IO,
        };
        Err(errno.into())
    }

    /// [`SeamBug::FailedRollLeavesSegment`]. Recovery now passes over an empty segment that overlaps the previous one. With one
    /// byte in the file it ends the log there, as it did for the empty file.
    fn leave_segment(&self, index: &Path) -> io::Result<()> {
        let segment = index.with_extension("log");
        if self.disk.stat(&segment).is_err() {
            self.disk.open(&segment, true)?.write_all_at(&[&[0]], 0)?;
        }
        Ok(())
    }
}

impl FileSystem for FailingDisk {
    fn open(&self, path: &Path, create: bool) -> io::Result<Arc<dyn RawFile>> {
        if let Err(error) = self.attempt("open", path, if create { &[Emfile, Enospc] } else { &[Emfile] }) {
            let is_index = path.extension().is_some_and(|extension| extension == "index" || extension == "timeindex");
            if self.bug == Some(SeamBug::FailedRollLeavesSegment) && create && is_index {
                self.leave_segment(path)?;
            }
            return Err(error);
        }
        let inner = self.disk.open(path, create)?;
        Ok(Arc::new(FailingFile { inner, path: path.to_owned(), disk: self.clone() }))
    }
    fn read(&self, path: &Path) -> io::Result<Vec<u8>> {
        self.attempt("read", path, &[Emfile])?;
        self.disk.read(path)
    }
    fn stat(&self, path: &Path) -> io::Result<(u64, i64)> {
        self.attempt("stat", path, &[])?;
        self.disk.stat(path)
    }
    fn list(&self, path: &Path) -> io::Result<Vec<(String, bool)>> {
        self.attempt("list", path, &[Emfile])?;
        self.disk.list(path)
    }
    fn create_dir_all(&self, path: &Path) -> io::Result<()> {
        self.attempt("mkdir", path, &[Enospc])?;
        self.disk.create_dir_all(path)
    }
    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.attempt("rename", from, &[Enospc])?;
        self.disk.rename(from, to)
    }
    fn remove_file(&self, path: &Path) -> io::Result<()> {
        self.attempt("remove", path, &[])?;
        self.disk.remove_file(path)
    }
    fn remove_dir_all(&self, path: &Path) -> io::Result<()> {
        self.attempt("remove", path, &[Emfile])?;
        self.disk.remove_dir_all(path)
    }
    fn sync_dir(&self, path: &Path) -> io::Result<()> {
        self.attempt("sync", path, &[Emfile])?;
        self.disk.sync_dir(path)
    }
}

struct FailingFile {
    inner: Arc<dyn RawFile>,
    /// As it was opened.
    path: PathBuf,
    disk: FailingDisk,
}

impl RawFile for FailingFile {
    /// A write that fails leaves any prefix of its bytes.
    fn write_all_at(&self, slices: &[&[u8]], position: u64) -> io::Result<()> {
        let Err(error) = self.disk.attempt("write", &self.path, &[Enospc]) else {
            return self.inner.write_all_at(slices, position);
        };
        let bytes = slices.concat();
        let written = self.disk.state().random.below(bytes.len() + 1);
        self.inner.write_all_at(&[&bytes[..written]], position)?;
        Err(error)
    }
    fn set_len(&self, size_bytes: u64) -> io::Result<()> {
        self.disk.attempt("truncate", &self.path, &[])?;
        self.inner.set_len(size_bytes)
    }
    fn sync(&self) -> io::Result<()> {
        self.disk.attempt("sync", &self.path, &[Enospc])?;
        self.inner.sync()
    }
    fn read_at(&self, buffer: &mut [u8], position: u64) -> io::Result<usize> {
        self.disk.attempt("read", &self.path, &[])?;
        self.inner.read_at(buffer, position)
    }
    fn set_modified(&self, modified_ms: i64) -> io::Result<()> {
        self.disk.attempt("touch", &self.path, &[])?;
        self.inner.set_modified(modified_ms)
    }
    fn len(&self) -> io::Result<u64> {
        self.disk.attempt("stat", &self.path, &[])?;
        self.inner.len()
    }
    fn descriptor(&self) -> Option<BorrowedFd<'_>> {
        self.inner.descriptor()
    }
}
