//! Implements [`Zk`] on [`TreeModel`] for tests and rehearsals. Numbered processes have sessions on one [`ModelCluster`], and a
//! test can inject faults into the requests of each.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak},
};

use async_trait::async_trait;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{Notify, mpsc};

use crate::{
    tree_model::{SessionId, TreeModel, WatchKind},
    zk::{
        CreateKind, MultiError, Op, OpResult, Read, ReadResult, Stat, Zk, ZkConnector, ZkError, ZkEvent, ZkEvents,
        read_singly,
    },
};

/// What happens to one write of a process. The next one that touches a path with the prefix is hit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WriteFault {
    /// It applies, its reply is lost.
    LoseReply {
        /// Which write.
        path_prefix: String,
    },
    /// It does not apply, and the caller cannot know.
    LoseRequest {
        /// Which write.
        path_prefix: String,
    },
    /// The server refuses the first operation, as it does if the ACL gives the session no permission.
    Refuse {
        /// Which write.
        path_prefix: String,
    },
    /// Somebody else sets this znode just before, whatever its version.
    SetBefore {
        /// Which write.
        path_prefix: String,
        /// The znode that is set to its own data.
        path: String,
    },
}

/// An ensemble in memory.
#[derive(Clone, Debug)]
pub struct ModelCluster {
    shared: Arc<Mutex<Shared>>,
    /// The connection or a session changed.
    changed: Arc<Notify>,
    pub(crate) creates_in_multi: bool,
}

#[derive(Debug)]
struct Shared {
    tree: TreeModel,
    available: bool,
    /// Sessions of every process, by process.
    sessions: BTreeMap<SessionId, (i32, mpsc::UnboundedSender<ZkEvent>)>,
    write_faults: BTreeMap<i32, Vec<WriteFault>>,
    /// How many requests of a process succeed before one fails.
    requests_until_failure: BTreeMap<i32, usize>,
    /// What somebody else writes right after a process has read a path.
    edits_after_read: BTreeMap<(i32, String), Vec<Op>>,
    /// Session of edits that no process makes.
    outsider: SessionId,
    n_requests: usize,
    recursive_watches: Vec<Weak<Mutex<RecursiveWatch>>>,
}

/// A persistent, recursive watch of the root. Like ZooKeeper's, it also reports a znode that was created and deleted again.
#[derive(Debug)]
pub(crate) struct RecursiveWatch {
    known: TreeModel,
    pub(crate) changed_paths: BTreeSet<String>,
}

impl ModelCluster {
    /// An empty ensemble of a version that takes creates in multis, or of 3.4.
    pub fn new(creates_in_multi: bool) -> ModelCluster {
        ModelCluster::with_tree(TreeModel::new(), creates_in_multi)
    }

    /// An ensemble that starts with these znodes.
    pub fn with_tree(mut tree: TreeModel, creates_in_multi: bool) -> ModelCluster {
        let outsider = tree.open_session();
        let shared = Shared {
            tree,
            available: true,
            sessions: BTreeMap::new(),
            write_faults: BTreeMap::new(),
            requests_until_failure: BTreeMap::new(),
            edits_after_read: BTreeMap::new(),
            outsider,
            n_requests: 0,
            recursive_watches: Vec::new(),
        };
        ModelCluster { shared: Arc::new(Mutex::new(shared)), changed: Arc::default(), creates_in_multi }
    }

    /// The connector through which a process opens its sessions.
    pub fn connector(&self, process: i32) -> ModelConnector {
        ModelConnector { cluster: self.clone(), process }
    }

    /// A copy of the current znodes.
    pub fn tree(&self) -> TreeModel {
        self.lock().tree.clone()
    }

    /// The zxid of the last change.
    pub fn zxid(&self) -> i64 {
        self.lock().tree.zxid()
    }

    /// The number of requests that all sessions have made so far.
    pub fn n_requests(&self) -> usize {
        self.lock().n_requests
    }

    /// A write by somebody who is not under test.
    pub fn outside_write(&self, ops: &[Op]) -> Result<Vec<OpResult>, (usize, ZkError)> {
        let mut shared = self.lock();
        let outsider = shared.outsider;
        let results = shared.tree.multi(outsider, ops);
        shared.tell_watchers();
        results
    }

    /// Hits a process's next write that touches the fault's prefix.
    pub fn fail_write(&self, process: i32, fault: WriteFault) {
        self.lock().write_faults.entry(process).or_default().push(fault);
    }

    /// Loses one request of a process, a read or a write, after this many others.
    pub fn fail_request(&self, process: i32, after_requests: usize) {
        self.lock().requests_until_failure.insert(process, after_requests);
    }

    /// Makes an outside write right after the process's next read of a path.
    pub fn edit_after_read(&self, process: i32, path: &str, ops: Vec<Op>) {
        self.lock().edits_after_read.insert((process, path.to_owned()), ops);
    }

    /// Ends every session of a process, as the servers do when they hear nothing of it.
    pub fn expire(&self, process: i32) {
        let mut shared = self.lock();
        let ended: Vec<SessionId> =
            shared.sessions.iter().filter(|(_, (owner, _))| *owner == process).map(|(session, _)| *session).collect();
        for session in ended {
            shared.tree.end_session(session);
            if let Some((_, events)) = shared.sessions.remove(&session) {
                let _ = events.send(ZkEvent::SessionOver);
            }
        }
        shared.tell_watchers();
        self.changed.notify_waiters();
    }

    /// Loses or regains the connection of every process.
    pub fn set_available(&self, available: bool) {
        let mut shared = self.lock();
        shared.available = available;
        for (_, events) in shared.sessions.values() {
            let _ = events.send(ZkEvent::Connected(available));
        }
        shared.tell_watchers();
        self.changed.notify_waiters();
    }

    /// The value that was last passed to [`Self::set_available`].
    pub fn is_available(&self) -> bool {
        self.lock().available
    }

    pub(crate) fn watch_recursively(&self) -> Arc<Mutex<RecursiveWatch>> {
        let mut shared = self.lock();
        let watch = Arc::new(Mutex::new(RecursiveWatch { known: shared.tree.clone(), changed_paths: BTreeSet::new() }));
        shared.recursive_watches.push(Arc::downgrade(&watch));
        watch
    }

    fn lock(&self) -> MutexGuard<'_, Shared> {
        self.shared.lock()
    }
}

impl Shared {
    /// Called after every change. Events of watches that fired during an outage are delivered when it ends.
    fn tell_watchers(&mut self) {
        self.recursive_watches.retain(|watch| watch.strong_count() > 0);
        for watch in self.recursive_watches.iter().filter_map(Weak::upgrade) {
            let mut watch = watch.lock();
            let known = std::mem::replace(&mut watch.known, self.tree.clone());
            watch.changed_paths.extend(self.tree.changed_since(&known).cloned());
        }
        if !self.available {
            return;
        }
        for fired in self.tree.take_fired() {
            if let Some((_, events)) = self.sessions.get(&fired.session) {
                let _ = events.send(ZkEvent::Changed(fired.path));
            }
        }
    }

    /// Takes one request.
    fn ready(&mut self, session: SessionId) -> Result<(), ZkError> {
        self.n_requests += 1;
        if !self.tree.is_open(session) {
            return Err(ZkError::SessionOver);
        }
        if !self.available {
            return Err(ZkError::NotConnected);
        }
        let Some((process, _)) = self.sessions.get(&session) else { return Ok(()) };
        match self.requests_until_failure.remove(process) {
            Some(0) => return Err(ZkError::Unknown("request lost".to_owned())),
            Some(left) => self.requests_until_failure.insert(*process, left - 1),
            None => None,
        };
        Ok(())
    }

    fn take_fault(&mut self, process: i32, ops: &[Op]) -> Option<WriteFault> {
        let faults = self.write_faults.get_mut(&process)?;
        let paths: BTreeSet<&str> =
            ops.iter().filter(|op| !matches!(op, Op::Check { .. })).map(|op| op.path()).collect();
        let hit = |prefix: &str| paths.iter().any(|path| path.starts_with(prefix));
        let index = faults.iter().position(|fault| match fault {
            WriteFault::LoseReply { path_prefix }
            | WriteFault::LoseRequest { path_prefix }
            | WriteFault::Refuse { path_prefix }
            | WriteFault::SetBefore { path_prefix, .. } => hit(path_prefix),
        })?;
        Some(faults.remove(index))
    }

    fn edit_after_read(&mut self, process: i32, path: &str) {
        if let Some(ops) = self.edits_after_read.remove(&(process, path.to_owned())) {
            let outsider = self.outsider;
            self.tree.multi(outsider, &ops).expect("an outside edit applies");
            self.tell_watchers();
        }
    }
}

/// Opens the sessions of one process on a [`ModelCluster`].
#[derive(Clone, Debug)]
pub struct ModelConnector {
    pub(crate) cluster: ModelCluster,
    process: i32,
}

#[async_trait]
impl ZkConnector for ModelConnector {
    #[expect(
        clippy::disallowed_methods,
        reason = "holds at most one event per watch that was set, and the session's states"
    )]
    async fn connect(&self) -> Result<(Arc<dyn Zk>, ZkEvents), ZkError> {
        let mut shared = self.cluster.lock();
        if !shared.available {
            return Err(ZkError::NotConnected);
        }
        let session_id = shared.tree.open_session();
        let (sender, events) = mpsc::unbounded_channel();
        shared.sessions.insert(session_id, (self.process, sender));
        let session = ModelSession { cluster: self.cluster.clone(), process: self.process, session_id };
        Ok((Arc::new(session), events))
    }
}

struct ModelSession {
    cluster: ModelCluster,
    process: i32,
    session_id: SessionId,
}

impl ModelSession {
    fn write(&self, ops: &[Op]) -> Result<Vec<OpResult>, MultiError> {
        let mut shared = self.cluster.lock();
        shared.ready(self.session_id)?;
        let fault = shared.take_fault(self.process, ops);
        match &fault {
            Some(WriteFault::LoseRequest { .. }) => return Err(ZkError::Unknown("request lost".to_owned()).into()),
            Some(WriteFault::Refuse { .. }) => {
                return Err(MultiError { failed_op: Some(0), error: ZkError::Refused("not authorized".to_owned()) });
            }
            Some(WriteFault::SetBefore { path, .. }) => {
                let data = shared.tree.node(path).map(|node| node.data.clone()).unwrap_or_default();
                let outsider = shared.outsider;
                shared.tree.multi(outsider, &[Op::set(path, data, None)]).expect("the znode exists");
            }
            Some(WriteFault::LoseReply { .. }) | None => {}
        }
        let results = shared.tree.multi(self.session_id, ops);
        shared.tell_watchers();
        if matches!(fault, Some(WriteFault::LoseReply { .. })) {
            return Err(ZkError::Unknown("reply lost".to_owned()).into());
        }
        results.map_err(|(index, error)| MultiError { failed_op: Some(index), error })
    }
}

#[async_trait]
impl Zk for ModelSession {
    fn session_id(&self) -> i64 {
        self.session_id
    }

    fn creates_in_multi(&self) -> bool {
        self.cluster.creates_in_multi
    }

    async fn connected(&self) -> Result<(), ZkError> {
        loop {
            let changed = self.cluster.changed.notified();
            match self.sync().await {
                Err(ZkError::NotConnected) => changed.await,
                answer => return answer,
            }
        }
    }

    async fn get(&self, path: &str, watch: bool) -> Result<(Vec<u8>, Stat), ZkError> {
        let mut shared = self.cluster.lock();
        shared.ready(self.session_id)?;
        let node = shared.tree.node(path).ok_or(ZkError::NoNode)?;
        let answer = (node.data.clone(), node.stat);
        if watch {
            shared.tree.watch(self.session_id, path, WatchKind::Data);
        }
        shared.edit_after_read(self.process, path);
        Ok(answer)
    }

    async fn exists(&self, path: &str, watch: bool) -> Result<Option<Stat>, ZkError> {
        let mut shared = self.cluster.lock();
        shared.ready(self.session_id)?;
        if watch {
            shared.tree.watch(self.session_id, path, WatchKind::Data);
        }
        Ok(shared.tree.node(path).map(|node| node.stat))
    }

    async fn children(&self, path: &str, watch: bool) -> Result<Vec<String>, ZkError> {
        let mut shared = self.cluster.lock();
        shared.ready(self.session_id)?;
        let names = shared.tree.children(path).ok_or(ZkError::NoNode)?;
        if watch {
            shared.tree.watch(self.session_id, path, WatchKind::Children);
        }
        shared.edit_after_read(self.process, path);
        Ok(names)
    }

    async fn read_many(&self, reads: &[Read]) -> Result<Vec<Option<ReadResult>>, ZkError> {
        // As real servers: those that take no create in a multi take no reads in one.
        if !self.cluster.creates_in_multi {
            return read_singly(self, reads).await;
        }
        let mut shared = self.cluster.lock();
        shared.ready(self.session_id)?;
        let answers = reads.iter().map(|read| {
            let (path, found) = match read {
                Read::Data(path) => {
                    (path, shared.tree.node(path).map(|node| ReadResult::Data(node.data.clone(), node.stat)))
                }
                Read::Children(path) => (path, shared.tree.children(path).map(ReadResult::Children)),
            };
            if found.is_some() {
                shared.edit_after_read(self.process, path);
            }
            found
        });
        Ok(answers.collect())
    }

    async fn multi(&self, ops: Vec<Op>) -> Result<Vec<OpResult>, MultiError> {
        let has_create = ops.iter().any(|op| matches!(op, Op::Create { .. }));
        assert!(self.cluster.creates_in_multi || !has_create, "ZooKeeper 3.4 refuses a create in a multi");
        self.write(&ops)
    }

    async fn create(&self, path: &str, data: &[u8], kind: CreateKind) -> Result<(String, Stat), ZkError> {
        let op = Op::Create { path: path.to_owned(), data: data.to_vec(), kind };
        match self.write(&[op]).map_err(|error| error.error)?.pop() {
            Some(OpResult::Created(path, stat)) => Ok((path, stat)),
            other => unreachable!("a create answers as one: {other:?}"),
        }
    }

    async fn sync(&self) -> Result<(), ZkError> {
        self.cluster.lock().ready(self.session_id)
    }

    async fn close(&self) {
        let mut shared = self.cluster.lock();
        shared.tree.end_session(self.session_id);
        shared.sessions.remove(&self.session_id);
        shared.tell_watchers();
        self.cluster.changed.notify_waiters();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{follow::Follow, znodes};

    #[tokio::test]
    async fn a_znode_that_was_created_and_deleted_again_is_reported_as_changed() {
        let cluster = ModelCluster::new(true);
        let mut changes = cluster.connector(1).follow().await.unwrap();
        cluster.outside_write(&[Op::create(znodes::CONTROLLER, Vec::new())]).unwrap();
        cluster.outside_write(&[Op::delete(znodes::CONTROLLER, None)]).unwrap();
        assert_eq!(changes.take().await, Some([znodes::CONTROLLER.to_owned()].into()));
        assert_eq!(changes.take().await, Some(BTreeSet::new()));
    }
}
