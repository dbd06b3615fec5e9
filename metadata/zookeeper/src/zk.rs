//! What the store needs of a ZooKeeper client, as a small port of our own: the real client and the pure tree model both
//! implement it, so that every store test runs on either.
//!
//! One [`Zk`] is one session, through all its connections. Only the servers end it, and then a new one comes from the
//! [`ZkConnector`] (rule 5 of `docs/decisions/zookeeper-clients.md`). Watches are one-shot (rule 1): after a [`ZkEvent::Changed`] the path is watched again by reading it
//! again.

use async_trait::async_trait;
use futures_util::future::try_join_all;
use tokio::sync::mpsc;

pub use crate::ops::{CreateKind, ExpectedVersion, MultiError, Op, OpResult, Read, ReadResult, Stat, ZkError};

/// What a session tells unasked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ZkEvent {
    /// A watched path changed: its data, its existence or its children. The watch is spent.
    Changed(String),
    /// The connection is lost (false) or back (true). Changes in between may have been seen late, never lost.
    Connected(bool),
    /// The session is over; nothing follows.
    SessionOver,
}

/// A session's events.
pub type ZkEvents = mpsc::UnboundedReceiver<ZkEvent>;

/// One session. Every method may be called concurrently; permits inside bound what is in flight (rule 4).
#[async_trait]
pub trait Zk: Send + Sync {
    /// The session's id, as it stands in `ephemeralOwner`.
    fn session_id(&self) -> i64;

    /// The server takes creates inside a multi: false on ZooKeeper 3.4 with this client (rule 3).
    fn creates_in_multi(&self) -> bool;

    /// ACLs are in another place, which has its own parents for them and may be away while this session is not.
    fn has_separate_acls(&self) -> bool {
        false
    }

    /// Waits while the connection is lost; fails when the session is over.
    async fn connected(&self) -> Result<(), ZkError>;

    /// Data and Stat. With `watch`, a later change is told once.
    async fn get(&self, path: &str, watch: bool) -> Result<(Vec<u8>, Stat), ZkError>;

    /// Stat, or none. With `watch`, a later creation, change or deletion is told once.
    async fn exists(&self, path: &str, watch: bool) -> Result<Option<Stat>, ZkError>;

    /// Names of the children, sorted. With `watch`, a later change of the list is told once.
    async fn children(&self, path: &str, watch: bool) -> Result<Vec<String>, ZkError>;

    /// Many reads, answered in order; none for a znode that does not exist. One request where the server takes such
    /// (ZooKeeper 3.6 and newer), else one for each.
    async fn read_many(&self, reads: &[Read]) -> Result<Vec<Option<ReadResult>>, ZkError>;

    /// Applies all or nothing. Must not hold a create where [`Zk::creates_in_multi`] is false.
    async fn multi(&self, ops: Vec<Op>) -> Result<Vec<OpResult>, MultiError>;

    /// Creates one znode by itself; answers with its path and Stat.
    async fn create(&self, path: &str, data: &[u8], kind: CreateKind) -> Result<(String, Stat), ZkError>;

    /// Waits until this session's server has seen everything that was committed before the call.
    async fn sync(&self) -> Result<(), ZkError>;

    /// Ends the session; its ephemerals go.
    async fn close(&self);
}

/// [`Zk::read_many`] with a request for each.
pub(crate) async fn read_singly(zk: &dyn Zk, reads: &[Read]) -> Result<Vec<Option<ReadResult>>, ZkError> {
    try_join_all(reads.iter().map(|read| read_one(zk, read, false))).await
}

/// One read. A watch on a znode that does not exist is not set.
pub(crate) async fn read_one(zk: &dyn Zk, read: &Read, watch: bool) -> Result<Option<ReadResult>, ZkError> {
    let found = match read {
        Read::Data(path) => zk.get(path, watch).await.map(|(data, stat)| ReadResult::Data(data, stat)),
        Read::Children(path) => zk.children(path, watch).await.map(ReadResult::Children),
    };
    match found {
        Ok(found) => Ok(Some(found)),
        Err(ZkError::NoNode) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Opens sessions.
#[async_trait]
pub trait ZkConnector: Send + Sync {
    /// A new session and its events. Fails after the connection time-out.
    async fn connect(&self) -> Result<(std::sync::Arc<dyn Zk>, ZkEvents), ZkError>;
}
