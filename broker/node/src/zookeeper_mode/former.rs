//! `kedge-zookeeper-sessions.json` lists this broker's recent ZooKeeper sessions, in every log directory. Apache Kafka ignores the file.
//!
//! A killed process leaves its broker registration in ZooKeeper until its session expires. The next process recognizes that registration by
//! the session ID, because its address may have changed, as it does for every new pod.

use std::{
    collections::BTreeSet,
    io,
    path::{Path, PathBuf},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use async_trait::async_trait;
use kedge_log::{LogError, OsFileSystem, write_atomically};
use kedge_net::blocking::may_block;
use kedge_zookeeper::zk::{Zk, ZkConnector, ZkError, ZkEvents};
use parking_lot::Mutex;
use tracing::warn;

use super::session::Sessions;

const FILE_NAME: &str = "kedge-zookeeper-sessions.json";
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
        for problem in may_block(|| self.files.write()) {
            warn!(%problem, "cannot record the ZooKeeper session ID in a log directory");
        }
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
        for session_id in log_dirs.iter().flat_map(|dir| read(dir)) {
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

    /// Returns an error for each directory that cannot be written.
    fn write(&self) -> Vec<LogError> {
        // Held until the files are written: two writers would share one temporary file.
        let session_ids = self.lock();
        let text = serde_json::to_string(&*session_ids).expect("numbers");
        let write = |dir: &PathBuf| write_atomically(&OsFileSystem, &dir.join(FILE_NAME), text.as_bytes()).err();
        self.log_dirs.iter().filter_map(write).collect()
    }

    fn lock(&self) -> parking_lot::MutexGuard<'_, Vec<i64>> {
        self.session_ids.lock()
    }
}

fn read(dir: &Path) -> Vec<i64> {
    let path = dir.join(FILE_NAME);
    let text = match std::fs::read_to_string(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Vec::new(),
        Err(problem) => {
            warn!(path = %path.display(), %problem, "ignoring a ZooKeeper session file that cannot be read");
            return Vec::new();
        }
    };
    serde_json::from_str(&text).unwrap_or_else(|problem| {
        warn!(path = %path.display(), %problem, "ignoring a ZooKeeper session file that cannot be parsed");
        Vec::new()
    })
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
                        let problems = files.write();
                        assert!(problems.is_empty(), "{problems:?}");
                    }
                });
            }
        });
        assert_eq!(BTreeSet::from_iter(read(dir.path())), BTreeSet::from_iter(0..40));
    }
}
