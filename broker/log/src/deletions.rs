//! The renamed segment files and partition directories that are deleted after `file.delete.delay.ms`.

use std::collections::BTreeMap;
use std::io::ErrorKind;
use std::path::PathBuf;
use std::sync::Arc;

use kedge_protocol::MonotonicTime;
use parking_lot::Mutex;

use crate::error::{LogError, Result};
use crate::files::{DirPath, FileSystem};

pub(crate) enum Deleted {
    /// In a partition's directory, which may be renamed meanwhile.
    File(Arc<DirPath>, String),
    Directory(PathBuf),
}

/// By the time at which they are due.
#[derive(Default)]
pub(crate) struct Deletions(Mutex<BTreeMap<MonotonicTime, Vec<Deleted>>>);

impl Deletions {
    pub(crate) fn add(&self, due_ms: MonotonicTime, deleted: Deleted) {
        self.0.lock().entry(due_ms).or_default().push(deleted);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.lock().is_empty()
    }

    /// Deletes those that are due, and returns how many still wait. One that cannot be deleted does not stop the
    /// others, and the next start finds it again.
    pub(crate) fn remove_due(&self, file_system: &dyn FileSystem, now_ms: MonotonicTime) -> Result<usize> {
        let due = {
            let mut waiting = self.0.lock();
            let later = waiting.split_off(&(now_ms + 1));
            std::mem::replace(&mut *waiting, later)
        };
        let removed: Vec<Result<()>> =
            due.into_values().flatten().map(|deleted| remove(file_system, deleted)).collect();
        removed.into_iter().collect::<Result<()>>()?;
        Ok(self.0.lock().values().map(Vec::len).sum())
    }
}

fn remove(file_system: &dyn FileSystem, deleted: Deleted) -> Result<()> {
    let (path, removed) = match deleted {
        Deleted::File(directory, name) => {
            let path = directory.join(&name);
            let removed = file_system.remove_file(&path);
            (path, removed)
        }
        Deleted::Directory(path) => {
            let removed = file_system.remove_dir_all(&path);
            (path, removed)
        }
    };
    match removed {
        // It went with its directory.
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(LogError::storage("remove", &path)),
    }
}
