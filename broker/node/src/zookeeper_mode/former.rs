//! `kedge-zookeeper-sessions.json` lists this broker's recent ZooKeeper sessions, in every log directory. Apache Kafka ignores the file.
//!
//! A killed process leaves its broker registration in ZooKeeper until its session expires. The next process recognizes that registration by
//! the session ID, because its address may have changed, as it does for every new pod.

use std::{
    collections::BTreeSet,
    path::PathBuf,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use async_trait::async_trait;
use kedge_files::{Checksum, Copies, names};
use kedge_net::blocking::may_block;
use kedge_zookeeper::zk::{Zk, ZkConnector, ZkError, ZkEvents};
use parking_lot::Mutex;

use super::session::Sessions;

const FILE: Copies = Copies { name: names::ZOOKEEPER_SESSIONS, checksum: Checksum::BlankLine };
/// Enough session IDs for a broker that restarts repeatedly while one of its earlier sessions is still alive.
const NOTED_MAX: usize = 50;

/// A connector that writes each session's ID to disk before anything is registered in that session.
pub(super) struct NotedSessions {
    sessions: Arc<Sessions>,
    files: SessionFiles,
    /// Whether this process has locked the log directories, and so may write to them.
    is_owner: AtomicBool,
}

impl NotedSessions {
    pub(super) fn read(log_dirs: &[PathBuf], sessions: Arc<Sessions>) -> NotedSessions {
        NotedSessions { sessions, files: SessionFiles::read(log_dirs), is_owner: AtomicBool::new(false) }
    }

    /// The recorded session IDs. Before the first connection, these are the ones of earlier processes.
    pub(super) fn former(&self) -> BTreeSet<i64> {
        self.files.lock().iter().copied().collect()
    }

    /// Writes the sessions opened so far, and from now on each one as it is opened. Call it after the log directories are locked, and
    /// before the broker registers.
    pub(super) fn own(&self) {
        self.is_owner.store(true, Ordering::Release);
        self.write();
    }

    fn write(&self) {
        may_block(|| self.files.write());
    }
}

/// The file of every log directory, and its content.
struct SessionFiles {
    log_dirs: Vec<PathBuf>,
    /// Oldest first.
    session_ids: Mutex<Vec<i64>>,
}

impl SessionFiles {
    fn read(log_dirs: &[PathBuf]) -> SessionFiles {
        let mut session_ids = Vec::new();
        for session_id in FILE.read(log_dirs, |json| serde_json::from_str::<Vec<i64>>(json).ok()).contents().flatten() {
            if !session_ids.contains(&session_id) {
                session_ids.push(session_id);
            }
        }
        SessionFiles { log_dirs: log_dirs.to_vec(), session_ids: Mutex::new(session_ids) }
    }

    fn add(&self, session_id: i64) {
        let mut session_ids = self.lock();
        session_ids.push(session_id);
        let surplus = session_ids.len().saturating_sub(NOTED_MAX);
        session_ids.drain(..surplus);
    }

    /// Returns the directories that were written.
    fn write(&self) -> Vec<&PathBuf> {
        // Held until the files are written: two writers would share one temporary file.
        let session_ids = self.lock();
        FILE.write(&self.log_dirs, &serde_json::to_string(&*session_ids).expect("numbers"))
    }

    fn lock(&self) -> parking_lot::MutexGuard<'_, Vec<i64>> {
        self.session_ids.lock()
    }
}

#[async_trait]
impl ZkConnector for NotedSessions {
    async fn connect(&self) -> Result<(Arc<dyn Zk>, ZkEvents), ZkError> {
        let (session, events) = self.sessions.connect().await?;
        self.files.add(session.session_id());
        if self.is_owner.load(Ordering::Acquire) {
            self.write();
        }
        Ok((session, events))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// At startup, the first session may be opened while the process locks its directories.
    #[test]
    fn concurrent_writers_do_not_disturb_each_other() {
        let dir = tempfile::tempdir().unwrap();
        let files = SessionFiles::read(&[dir.path().to_owned()]);
        std::thread::scope(|scope| {
            for session_ids in [0..20, 20..40] {
                scope.spawn(|| {
                    for session_id in session_ids {
                        files.add(session_id);
                        assert_eq!(files.write().len(), 1);
                    }
                });
            }
        });
        let stored = SessionFiles::read(&files.log_dirs).session_ids.into_inner();
        assert_eq!(BTreeSet::from_iter(stored), BTreeSet::from_iter(0..40));
    }

    #[test]
    fn the_file_has_a_checksum_and_is_compatible_with_0_2_0() {
        let dirs = [(); 2].map(|()| tempfile::tempdir().unwrap());
        let paths = dirs.each_ref().map(|dir| dir.path().to_owned());
        let file = paths[0].join(FILE.name);
        std::fs::write(&file, "[72057833147465728,72057835103322113]").unwrap();
        let expected = [72057833147465728, 72057835103322113];
        SessionFiles::read(&paths).write();
        let written = std::fs::read_to_string(&file).unwrap();
        assert_eq!(serde_json::from_str::<Vec<i64>>(&written).unwrap(), expected, "0.2.0 parses the whole file");

        // That could be the session of another broker.
        std::fs::write(&file, written.replace("728", "729")).unwrap();
        assert_eq!(*SessionFiles::read(&paths).lock(), expected);
    }
}
