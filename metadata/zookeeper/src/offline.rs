//! What an offline conversion does in ZooKeeper: it holds `/controller` as a lock, and reads the metadata. It writes no other znode.
//!
//! Every call has its own session, because the caller may work on its disks for longer than a session timeout in between.

use std::sync::Arc;

use kedge_metadata_state::BrokerId;
use kedge_metadata_store::LoadError;

use crate::{
    reader::Reader,
    topic_ids,
    tree::{DecodedZnodes, Tree, read_image},
    zk::{CreateKind, Op, Zk, ZkConnector, ZkError},
    znodes::{self, OfflineLock, TopicZnode},
};

/// Who holds `/controller`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Holder {
    /// The znode does not exist.
    Nobody,
    /// A broker in ZooKeeper mode.
    Broker(BrokerId),
    /// A KRaft controller, in or after a live migration.
    Quorum(BrokerId),
    /// An offline conversion.
    Conversion {
        /// Its state.
        lock: OfflineLock,
        /// The dataVersion of the znode.
        zk_version: i32,
    },
}

/// The znodes that say which cluster this is, and whether it runs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterState {
    /// `/cluster/id`, if it exists.
    pub cluster_id: Option<String>,
    /// The children of `/brokers/ids`.
    pub brokers: Vec<String>,
    /// `/controller`.
    pub holder: Holder,
}

pub(crate) async fn in_session<T>(
    connector: &dyn ZkConnector,
    work: impl AsyncFnOnce(&Arc<dyn Zk>) -> Result<T, ZkError>,
) -> Result<T, ZkError> {
    let (zk, _events) = connector.connect().await?;
    let result = work(&zk).await;
    zk.close().await;
    result
}

/// Reads the state of the cluster.
pub async fn read_state(connector: &dyn ZkConnector) -> Result<ClusterState, LoadError> {
    let mut tree = Tree::new();
    let brokers = in_session(connector, async |zk| {
        zk.sync().await?;
        let mut reader = Reader { zk, watches: None };
        let paths = [znodes::CLUSTER_ID, znodes::CONTROLLER].map(|path| (path.to_owned(), false));
        reader.read_paths(&mut tree, &paths).await?;
        reader.list(znodes::BROKER_IDS).await
    });
    let brokers = brokers.await?;
    let at = |path: &'static str| move |problem: znodes::Malformed| LoadError::Bad(vec![problem.at(path)]);
    let cluster_id = tree.get(znodes::CLUSTER_ID).map(|node| znodes::decode_cluster_id(&node.data));
    Ok(ClusterState {
        cluster_id: cluster_id.transpose().map_err(at(znodes::CLUSTER_ID))?,
        brokers,
        holder: holder(&tree).map_err(at(znodes::CONTROLLER))?,
    })
}

fn holder(tree: &Tree) -> Result<Holder, znodes::Malformed> {
    let Some(node) = tree.get(znodes::CONTROLLER) else { return Ok(Holder::Nobody) };
    if let Some(lock) = OfflineLock::decode(&node.data)? {
        return Ok(Holder::Conversion { lock, zk_version: node.stat.zk_version });
    }
    let controller = znodes::decode_controller(&node.data)?;
    let node_id = controller.controller_id.ok_or("brokerid is missing")?;
    Ok(if controller.kraft_controller_epoch < 0 { Holder::Broker(node_id) } else { Holder::Quorum(node_id) })
}

/// Creates, changes or deletes the lock. `zk_version` is that of the lock as it was read, if there was one. Returns
/// false if another client has written `/controller` since.
pub async fn replace_lock(
    connector: &dyn ZkConnector,
    zk_version: Option<i32>,
    lock: Option<&OfflineLock>,
) -> Result<bool, ZkError> {
    let written = in_session(connector, async |zk| {
        let op = match (zk_version, lock) {
            (None, None) => return Ok(()),
            // ZooKeeper 3.4 takes no create in a multi.
            (None, Some(lock)) => {
                return zk.create(znodes::CONTROLLER, &lock.encode(), CreateKind::Persistent).await.map(drop);
            }
            (Some(_), Some(lock)) => Op::set(znodes::CONTROLLER, lock.encode(), zk_version),
            (Some(_), None) => Op::delete(znodes::CONTROLLER, zk_version),
        };
        zk.multi(vec![op]).await.map(drop).map_err(|failed| failed.error)
    });
    match written.await {
        Ok(()) => Ok(true),
        Err(ZkError::NodeExists | ZkError::NoNode | ZkError::BadVersion) => Ok(false),
        Err(error) => Err(error),
    }
}

/// Reads and decodes all metadata. A topic without an ID gets the one that every Kedge node derives for it, in the result only.
pub async fn read_metadata(connector: &dyn ZkConnector) -> Result<DecodedZnodes, ZkError> {
    let tree = in_session(connector, async |zk| {
        let mut tree = Reader { zk, watches: None }.read_all().await?;
        let mut without_id = tree.children(znodes::TOPICS);
        without_id.retain(|name| decode_topic(&tree, name).is_some_and(|topic| topic.topic_id.is_none()));
        for (name, stored) in topic_ids::read(zk, &without_id).await? {
            let path = znodes::topic_path(&name);
            if let (Some(topic), Some(node)) = (decode_topic(&tree, &name), tree.get(&path)) {
                let stat = node.stat;
                tree.insert(path, TopicZnode { topic_id: Some(stored.topic_id), ..topic }.encode(), stat);
            }
        }
        Ok(tree)
    });
    Ok(read_image(&tree.await?))
}

/// None if the znode cannot be decoded, which [`read_image`] reports.
fn decode_topic(tree: &Tree, name: &str) -> Option<TopicZnode> {
    TopicZnode::decode(&tree.get(&znodes::topic_path(name))?.data).ok()
}
