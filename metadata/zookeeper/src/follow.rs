//! Finds the znodes that have changed since they were read, so that a reader of all metadata need not read it all
//! again.
//!
//! It uses one persistent, recursive watch (ZooKeeper 3.6 and later), in a session of its own. The watch's events are
//! lost with the connection (ZOOKEEPER-4698), and an older server ends the session that asks for it. In both cases the
//! changes count as unknown, and the caller reads everything.

use std::{collections::BTreeSet, sync::Arc};

use async_trait::async_trait;
use parking_lot::Mutex;
use tokio::sync::{mpsc, oneshot};
use zookeeper_client::{AddWatchMode, Client, EventType, PersistentWatcher};

use crate::{
    client::Ensemble,
    model_client::{ModelCluster, ModelConnector, RecursiveWatch},
    zk::ZkConnector,
    znodes,
};

/// Most changed paths that are remembered; beyond it reading everything is as good.
const CHANGED_MAX: usize = 250_000;

/// The paths whose changes are reported, each with everything below it: all that a store reads, except for the
/// short-lived notifications.
const FOLLOWED: [&str; 20] = [
    znodes::BROKER_IDS,
    znodes::BROKER_SEQUENCE,
    znodes::TOPICS,
    znodes::TOPIC_CONFIGS,
    znodes::BROKER_CONFIGS,
    znodes::USER_CONFIGS,
    znodes::CLIENT_CONFIGS,
    znodes::IP_CONFIGS,
    znodes::ACLS[0],
    znodes::ACLS[1],
    znodes::DELEGATION_TOKENS,
    znodes::DELETE_TOPICS,
    znodes::REASSIGN_PARTITIONS,
    znodes::PREFERRED_ELECTION,
    znodes::CLUSTER_ID,
    znodes::CONTROLLER,
    znodes::CONTROLLER_EPOCH,
    znodes::PRODUCER_ID_BLOCK,
    znodes::FEATURE,
    znodes::MIGRATION,
];

/// Collects the changes from its creation on.
#[async_trait]
pub trait Changes: Send {
    /// Paths that were created, written or deleted since the last call and before this one. None if any may have been missed:
    /// then this is spent, and everything has to be read again.
    async fn take(&mut self) -> Option<BTreeSet<String>>;
}

/// An ensemble whose changes can be followed.
#[async_trait]
pub trait Follow: Send + Sync {
    /// None where the servers cannot tell, or do not answer.
    async fn follow(&self) -> Option<Box<dyn Changes>>;
}

/// What a mirror needs of an ensemble.
pub trait FollowedConnector: ZkConnector + Follow {}

impl<C: ZkConnector + Follow> FollowedConnector for C {}

fn is_followed(path: &str) -> bool {
    let is_at_or_below =
        |root: &str| path.strip_prefix(root).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'));
    FOLLOWED.into_iter().any(is_at_or_below)
}

#[async_trait]
impl Follow for Ensemble {
    async fn follow(&self) -> Option<Box<dyn Changes>> {
        let (client, mut connection) = self.connect_once().await.ok()?;
        let watcher = connection.until(client.watch("/", AddWatchMode::PersistentRecursive)).await?.ok()?;
        let (ask, asked) = mpsc::channel(1);
        tokio::spawn(async move {
            // In one task, so that the watcher cannot be polled after its connection was dropped: the library would panic.
            if connection.until(listen(client, watcher, asked)).await.is_some() {
                // The client was dropped, so the library now closes the session.
                connection.ended().await;
            }
        });
        Some(Box::new(Listener { ask }))
    }
}

type Answer = oneshot::Sender<BTreeSet<String>>;

/// The handle of [`listen`]. Dropping it ends that task and its session.
struct Listener {
    ask: mpsc::Sender<Answer>,
}

#[async_trait]
impl Changes for Listener {
    async fn take(&mut self) -> Option<BTreeSet<String>> {
        let (answer, answered) = oneshot::channel();
        self.ask.send(answer).await.ok()?;
        answered.await.ok()
    }
}

/// Collects paths until one may have been missed, or the handle is dropped.
async fn listen(client: Client, mut watcher: PersistentWatcher, mut asked: mpsc::Receiver<Answer>) {
    let mut changed = BTreeSet::new();
    loop {
        let answer = tokio::select! {
            event = watcher.changed() => {
                if event.event_type == EventType::Session || changed.len() == CHANGED_MAX {
                    return;
                }
                if is_followed(&event.path) {
                    changed.insert(event.path);
                }
                continue;
            }
            answer = asked.recv() => answer,
        };
        // The events of what was committed before are here when it returns.
        let (Some(answer), Ok(())) = (answer, client.sync("/").await) else { return };
        loop {
            let event = tokio::select! {
                biased;
                event = watcher.changed() => event,
                () = std::future::ready(()) => break,
            };
            if event.event_type == EventType::Session {
                return;
            }
            if is_followed(&event.path) {
                changed.insert(event.path);
            }
        }
        let _ = answer.send(std::mem::take(&mut changed));
    }
}

struct ModelChanges {
    cluster: ModelCluster,
    watch: Arc<Mutex<RecursiveWatch>>,
}

#[async_trait]
impl Changes for ModelChanges {
    async fn take(&mut self) -> Option<BTreeSet<String>> {
        let paths = self.cluster.is_available().then(|| std::mem::take(&mut self.watch.lock().changed_paths))?;
        Some(paths.into_iter().filter(|path| is_followed(path)).collect())
    }
}

#[async_trait]
impl Follow for ModelConnector {
    async fn follow(&self) -> Option<Box<dyn Changes>> {
        // As real servers: those that take no create in a multi are too old to tell.
        let cluster = self.cluster.clone();
        let can_tell = cluster.creates_in_multi && cluster.is_available();
        can_tell.then(|| Box::new(ModelChanges { watch: cluster.watch_recursively(), cluster }) as Box<dyn Changes>)
    }
}
