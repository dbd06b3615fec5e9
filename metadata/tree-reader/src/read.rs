//! Reads the znodes in one pass.

use std::{
    collections::{BTreeMap, BTreeSet},
    future::Future,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
    time::Duration,
};

use tokio::{sync::Semaphore, task::JoinSet};
use zookeeper_async::{WatchedEvent, ZkError, ZkState, ZooKeeper};

/// Reads in flight at once.
const READS_IN_FLIGHT: usize = 256;
/// Pause of the client between its attempts to connect; without one it spins.
const CONNECT_PAUSE: Duration = Duration::from_millis(100);
/// The client waits for data for twice the whole seconds of its session timeout. Below one second, it would open a new session again and
/// again, without a pause.
const SESSION_TIMEOUT_MIN: Duration = Duration::from_secs(2);
/// A znode that never exists: deleting it answers after everything that was committed before (the client has no sync).
const BARRIER_PATH: &str = "/kedge-read-barrier-that-never-exists";

/// How to read.
#[derive(Clone, Debug)]
pub struct ReadOptions {
    /// `host:port,host:port/chroot`, as in `zookeeper.connect`.
    pub connect: String,
    /// Limit of every single call, connecting included.
    pub call_timeout: Duration,
    /// What to read, with everything below; `/` for all but `/zookeeper`.
    pub roots: BTreeSet<String>,
}

/// One znode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RawNode {
    /// Its data; none if it has none, null or empty.
    pub data: Option<Vec<u8>>,
    /// dataVersion.
    pub zk_version: i32,
    /// Transaction that created it.
    pub czxid: i64,
    /// Session that owns it, 0 for a persistent znode.
    pub ephemeral_owner: i64,
}

/// Znodes by path.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RawTree {
    /// Every znode of the pass. That of a partition is only known to be there.
    pub nodes: BTreeMap<String, RawNode>,
}

/// Why a pass failed.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum ReadError {
    /// A call did not answer in time.
    #[error("{what}: no response within {limit:?}")]
    Timeout {
        /// The call.
        what: String,
        /// The limit.
        limit: Duration,
    },
    /// ZooKeeper rejected the client's credentials, or an ACL denies the call.
    #[error("{what}: {problem}")]
    Refused {
        /// The call.
        what: String,
        /// ZooKeeper's error.
        problem: String,
    },
    /// The call failed for another reason, such as a lost connection or an expired session.
    #[error("{what}: {problem}")]
    Failed {
        /// The call.
        what: String,
        /// What was said.
        problem: String,
    },
    /// The client got another session meanwhile, which it does without telling.
    #[error("the connection to ZooKeeper was interrupted during the read")]
    SessionChanged,
}

impl ReadError {
    /// Whether another pass can succeed without a change of credentials or ACLs.
    pub fn is_retriable(&self) -> bool {
        !matches!(self, ReadError::Refused { .. })
    }
}

/// Reads the znodes. The result is not from one point in time: a znode that is created or deleted meanwhile may or may not be in it.
pub async fn read_tree(options: &ReadOptions) -> Result<RawTree, ReadError> {
    let mut tree = RawTree::default();
    read(options, &mut tree, None).await?;
    Ok(tree)
}

/// Reads these znodes again, without their children, into the result of an earlier pass.
///
/// Some of them may have been updated by then, and others not.
pub async fn read_changed(
    options: &ReadOptions,
    tree: &mut RawTree,
    changed: &BTreeSet<String>,
) -> Result<(), ReadError> {
    read(options, tree, Some(changed)).await
}

async fn read(options: &ReadOptions, tree: &mut RawTree, changed: Option<&BTreeSet<String>>) -> Result<(), ReadError> {
    let limit = options.call_timeout;
    let session_timeout = limit.max(SESSION_TIMEOUT_MIN);
    let connecting =
        ZooKeeper::connect_with_retry_time(&options.connect, session_timeout, |_: WatchedEvent| {}, CONNECT_PAUSE);
    let client = Arc::new(limited("connecting", limit, connecting).await?);
    let state_changes = Arc::new(AtomicU32::new(0));
    let result = match barrier(&client, limit).await {
        Ok(()) => {
            // The client answered, so it has told its listeners about its first connection; whatever comes now is a loss.
            let counter = state_changes.clone();
            client.add_listener(move |_: ZkState| {
                counter.fetch_add(1, Ordering::SeqCst);
            });
            pass(&client, limit, tree, changed.unwrap_or(&options.roots), changed.is_none()).await
        }
        Err(error) => Err(error),
    };
    let has_changed = state_changes.load(Ordering::SeqCst) > 0;
    // Dropping it would leave the session alive for the life of the process.
    let closed = limited("closing", limit, client.close()).await;
    result?;
    if has_changed {
        return Err(ReadError::SessionChanged);
    }
    closed
}

/// Everything that was committed before this call is seen by the reads after it.
async fn barrier(client: &ZooKeeper, limit: Duration) -> Result<(), ReadError> {
    match tokio::time::timeout(limit, client.delete(BARRIER_PATH, Some(0))).await {
        // A server may check the permission to delete first. That refusal passes through the leader in the same way.
        Ok(Err(ZkError::NoNode | ZkError::NoAuth)) => Ok(()),
        Ok(Ok(())) => Err(ReadError::Failed {
            what: "the sync request before the read".to_owned(),
            problem: "the znode used for it unexpectedly existed".to_owned(),
        }),
        Ok(Err(error)) => Err(failed("the sync request before the read", error)),
        Err(_) => Err(ReadError::Timeout { what: "the sync request before the read".to_owned(), limit }),
    }
}

/// With `whole`, everything below the paths too.
async fn pass(
    client: &Arc<ZooKeeper>,
    limit: Duration,
    tree: &mut RawTree,
    paths: &BTreeSet<String>,
    whole: bool,
) -> Result<(), ReadError> {
    let permits = Arc::new(Semaphore::new(READS_IN_FLIGHT));
    let mut running = JoinSet::new();
    for path in paths {
        tree.nodes.remove(path);
        running.spawn(read_node(client.clone(), permits.clone(), path.clone(), limit, whole));
    }
    while let Some(finished) = running.join_next().await {
        let found = finished.expect("a read does not panic and is not cancelled");
        if matches!(found, Err(ReadError::Refused { .. })) {
            // The client closes its socket as soon as it has asked to end the session. With unread responses, that resets the
            // connection, and the session would be left to expire.
            permits.close();
            while running.join_next().await.is_some() {}
        }
        let Some((path, node, children)) = found? else { continue };
        for child in children {
            let child = if path == "/" { format!("/{child}") } else { format!("{path}/{child}") };
            if child != "/zookeeper" {
                running.spawn(read_node(client.clone(), permits.clone(), child, limit, whole));
            }
        }
        tree.nodes.insert(path, node);
    }
    Ok(())
}

type Found = Option<(String, RawNode, Vec<String>)>;

/// A znode and, if they are wanted, the names of its children; nothing if it is gone.
async fn read_node(
    client: Arc<ZooKeeper>,
    permits: Arc<Semaphore>,
    path: String,
    limit: Duration,
    with_children: bool,
) -> Result<Found, ReadError> {
    // It is closed only when the pass has failed.
    let Ok(_permit) = permits.acquire().await else { return Ok(None) };
    if with_children && is_partition(&path) {
        // Kafka keeps nothing in a partition's znode, and only `state` below it. This takes one request instead of four, for nearly all
        // znodes of a large cluster.
        let state = vec!["state".to_owned()];
        return Ok(Some((path, RawNode { data: None, zk_version: 0, czxid: 0, ephemeral_owner: 0 }, state)));
    }
    let (data, stat) = match existing(&path, limit, client.get_data(&path, false)).await? {
        Some(found) => found,
        None => return Ok(None),
    };
    let children = match with_children && stat.num_children > 0 {
        true => existing(&path, limit, client.get_children(&path, false)).await?,
        false => Some(Vec::new()),
    };
    let Some(children) = children else { return Ok(None) };
    let node = RawNode {
        data: (!data.is_empty()).then_some(data),
        zk_version: stat.version,
        czxid: stat.czxid,
        ephemeral_owner: stat.ephemeral_owner,
    };
    Ok(Some((path, node, children)))
}

fn is_partition(path: &str) -> bool {
    let below_topics = path.strip_prefix("/brokers/topics/").unwrap_or_default();
    matches!(below_topics.split('/').collect::<Vec<_>>()[..], [_, "partitions", _])
}

async fn existing<T>(
    path: &str,
    limit: Duration,
    call: impl Future<Output = Result<T, ZkError>>,
) -> Result<Option<T>, ReadError> {
    match tokio::time::timeout(limit, call).await {
        Ok(Ok(value)) => Ok(Some(value)),
        Ok(Err(ZkError::NoNode)) => Ok(None),
        Ok(Err(error)) => Err(failed(path, error)),
        Err(_) => Err(ReadError::Timeout { what: path.to_owned(), limit }),
    }
}

async fn limited<T>(
    what: &str,
    limit: Duration,
    call: impl Future<Output = Result<T, ZkError>>,
) -> Result<T, ReadError> {
    match tokio::time::timeout(limit, call).await {
        Ok(result) => result.map_err(|error| failed(what, error)),
        Err(_) => Err(ReadError::Timeout { what: what.to_owned(), limit }),
    }
}

fn failed(what: &str, error: ZkError) -> ReadError {
    let (what, problem) = (what.to_owned(), error.to_string());
    match error {
        ZkError::NoAuth | ZkError::AuthFailed | ZkError::InvalidACL => ReadError::Refused { what, problem },
        _ => ReadError::Failed { what, problem },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_short_call_timeout_opens_only_one_connection() {
        let silent = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let connect = silent.local_addr().unwrap().to_string();
        let options = ReadOptions { connect, call_timeout: Duration::from_millis(300), roots: BTreeSet::new() };
        let two_connections = async { (silent.accept().await, silent.accept().await) };
        tokio::select! {
            read = read_tree(&options) => assert!(matches!(read, Err(ReadError::Timeout { .. })), "{read:?}"),
            _ = two_connections => panic!("the client has reconnected"),
        }
    }

    #[test]
    fn a_lost_connection_is_retriable_and_a_denied_read_is_not() {
        for error in [ZkError::ConnectionLoss, ZkError::OperationTimeout, ZkError::SessionExpired] {
            assert!(failed("/brokers", error).is_retriable());
        }
        for error in [ZkError::NoAuth, ZkError::AuthFailed] {
            assert!(!failed("/brokers", error).is_retriable());
        }
    }
}
