//! The file of a [`FetchSlice`](super::FetchSlice), which need not stay open while a response waits to be sent.
//!
//! Clients decide how many slices exist at once, and for how long. Only a bounded number of them keep their descriptor. The others open
//! their segment through the file cache whenever they need it.
//!
//! Such a slice must never read another file that has taken the segment's name, because its position means nothing there. A segment that
//! is deleted or replaced by the cleaner refuses to open again. A log that has been loaded anew does not know the old segment objects, so
//! the slice also compares the file's inode and time of creation. If the file is gone, the slice has no records, and the client fetches again.

use std::sync::Arc;

use rustix::fs::{AtFlags, StatxFlags, fstat, statx};

use crate::error::Result;
use crate::files::{Lease, RawFile};
use crate::segment::Segment;

/// See the module.
#[derive(Clone)]
pub struct SliceFile {
    segment: Arc<Segment>,
    state: State,
}

#[derive(Clone)]
enum State {
    Open { file: Arc<dyn RawFile>, _lease: Option<Arc<Lease>> },
    Closed(FileId),
}

#[derive(Clone, Copy, PartialEq, Eq)]
struct FileId {
    device: u64,
    inode: u64,
    /// File systems reuse inodes. Not every kernel and file system has this time.
    created: Option<(i64, u32)>,
}

impl FileId {
    fn of(file: &dyn RawFile) -> Option<FileId> {
        let descriptor = file.descriptor()?;
        let stat = fstat(descriptor).ok()?;
        let more = statx(descriptor, "", AtFlags::EMPTY_PATH, StatxFlags::BTIME).ok();
        let created = more.map(|more| (more.stx_btime.tv_sec, more.stx_btime.tv_nsec));
        Some(FileId { device: stat.st_dev, inode: stat.st_ino, created })
    }
}

impl SliceFile {
    pub(super) fn open(segment: &Arc<Segment>) -> Result<SliceFile> {
        Ok(SliceFile { segment: segment.clone(), state: State::Open { file: segment.log.get()?, _lease: None } })
    }

    /// Keeps the descriptor only if the file cache can spare one.
    pub(super) fn limit_descriptor(&mut self) {
        let State::Open { file, _lease: lease @ None } = &mut self.state else { return };
        *lease = self.segment.log.lease().map(Arc::new);
        if lease.is_none()
            && let Some(id) = FileId::of(&**file)
        {
            self.state = State::Closed(id);
        }
    }

    /// Whether it is a file of the operating system. Those of a fault test are not.
    pub fn has_descriptor(&self) -> bool {
        match &self.state {
            State::Open { file, .. } => file.descriptor().is_some(),
            State::Closed(_) => true,
        }
    }

    /// The file, if the slice has kept it open.
    pub fn kept_open(&self) -> Option<&dyn RawFile> {
        match &self.state {
            State::Open { file, .. } => Some(&**file),
            State::Closed(_) => None,
        }
    }

    /// The open file. None if the slice has closed it, and it has been deleted or replaced since.
    pub fn get(&self) -> Result<Option<Arc<dyn RawFile>>> {
        match &self.state {
            State::Open { file, .. } => Ok(Some(file.clone())),
            State::Closed(id) => match self.segment.log.get() {
                Ok(file) => Ok((FileId::of(&*file) == Some(*id)).then_some(file)),
                Err(error) if error.is_missing_file() => Ok(None),
                Err(error) => Err(error),
            },
        }
    }
}
