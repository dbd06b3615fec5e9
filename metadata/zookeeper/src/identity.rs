//! Tells a node's own cluster from any other that its `zookeeper.connect` may lead to, by `/cluster/id`.

use std::sync::Arc;

use async_trait::async_trait;

use crate::{
    zk::{Zk, ZkConnector, ZkError, ZkEvents},
    znodes,
};

/// The cluster ID in the data of `/cluster/id`. Data that cannot be decoded is returned as a description, which equals no cluster's ID.
pub(crate) fn cluster_id_in(data: &[u8]) -> String {
    znodes::decode_cluster_id(data).unwrap_or_else(|problem| format!("({problem})"))
}

/// The cluster ID in this session's ZooKeeper, or none if there is no such znode. Invalid data equals no cluster's ID.
pub async fn read_cluster_id(zk: &dyn Zk) -> Result<Option<String>, ZkError> {
    match zk.get(znodes::CLUSTER_ID, false).await {
        Ok((data, _)) => Ok(Some(cluster_id_in(&data))),
        Err(ZkError::NoNode) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Why a node of the cluster `own` must not use a ZooKeeper in which it has `found` this ID. None if it may.
pub(crate) fn mismatch(found: Option<&str>, own: &str) -> Option<String> {
    match found {
        Some(found) if found == own => None,
        Some(found) => Some(format!("ZooKeeper contains cluster {found}, but this node belongs to cluster {own}")),
        None => Some(format!("ZooKeeper contains no cluster, but this node belongs to cluster {own}")),
    }
}

/// Opens sessions only with a ZooKeeper that holds this cluster. Any other is [`ZkError::Refused`].
pub struct OwnCluster {
    /// Opens the sessions.
    pub connector: Arc<dyn ZkConnector>,
    /// The node's cluster.
    pub cluster_id: String,
}

impl std::fmt::Debug for OwnCluster {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("OwnCluster").field("cluster_id", &self.cluster_id).finish_non_exhaustive()
    }
}

impl OwnCluster {
    async fn check(&self, zk: &dyn Zk) -> Result<(), ZkError> {
        // The session's server may be behind.
        zk.sync().await?;
        let found = read_cluster_id(zk).await?;
        mismatch(found.as_deref(), &self.cluster_id).map_or(Ok(()), |why| Err(ZkError::Refused(why)))
    }
}

#[async_trait]
impl ZkConnector for OwnCluster {
    async fn connect(&self) -> Result<(Arc<dyn Zk>, ZkEvents), ZkError> {
        let (zk, events) = self.connector.connect().await?;
        if let Err(error) = self.check(&*zk).await {
            zk.close().await;
            return Err(error);
        }
        Ok((zk, events))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use kedge_metadata_state::{Dialect, Image};
    use kedge_metadata_store::{CommitError, KRaftEpoch, Member as _, Mirror as _, MirrorPlan};

    use super::*;
    use crate::{ZooKeeperMember, ZooKeeperMirror, model_client::ModelCluster, zk::Op};

    fn zookeeper_of(cluster_id: &str) -> ModelCluster {
        let cluster = ModelCluster::new(true);
        let znodes = [
            Op::create("/cluster", ""),
            Op::create(znodes::CLUSTER_ID, znodes::encode_cluster_id(cluster_id)),
            Op::create(znodes::CONTROLLER_EPOCH, znodes::encode_controller_epoch(1)),
        ];
        cluster.outside_write(&znodes).unwrap();
        cluster
    }

    #[tokio::test]
    async fn a_session_is_opened_only_with_the_own_cluster() {
        let connect = async |cluster: ModelCluster| {
            let own = OwnCluster { connector: Arc::new(cluster.connector(1)), cluster_id: "ours".to_owned() };
            own.connect().await.map(drop).map_err(|error| error.to_string())
        };
        assert_eq!(connect(zookeeper_of("ours")).await, Ok(()));
        assert!(connect(zookeeper_of("theirs")).await.unwrap_err().contains("contains cluster theirs"));
        assert!(connect(ModelCluster::new(true)).await.unwrap_err().contains("contains no cluster"));
    }

    #[tokio::test]
    async fn a_starting_broker_creates_nothing_in_another_cluster() {
        let cluster = zookeeper_of("theirs");
        let before = cluster.tree().nodes().count();
        let connector = Arc::new(cluster.connector(1));
        let member = ZooKeeperMember::open_after(connector, BTreeSet::new(), Some("ours".to_owned()));
        assert_eq!(member.cluster_id(None).await.unwrap().as_deref(), Some("theirs"));
        assert_eq!(cluster.tree().nodes().count(), before);
    }

    /// The dataVersions that fence a claim are small numbers, which another cluster can have too.
    #[tokio::test]
    async fn a_claim_is_of_no_use_in_another_cluster_with_the_same_data_versions() {
        for reconnects in [false, true] {
            let cluster = zookeeper_of("ours");
            let mirror = ZooKeeperMirror::of_cluster(Arc::new(cluster.connector(100)), "ours", Arc::new(|_| None));
            let mut claim = mirror.seize(100, KRaftEpoch(1), 0).await.unwrap();
            mirror.barrier_and_relist(&claim).await.unwrap();
            cluster.outside_write(&[Op::set(znodes::CLUSTER_ID, znodes::encode_cluster_id("theirs"), None)]).unwrap();
            if reconnects {
                cluster.expire(100);
            }
            let before = cluster.tree().known();
            let image = Arc::new(Image { next_producer_id: 1000, ..Image::empty(Dialect::ZOOKEEPER) });
            let plan = MirrorPlan { image, records: Vec::new() };
            assert_eq!(mirror.apply(&claim, plan).await, Err(CommitError::Fenced));
            assert_eq!(mirror.set_progress(&mut claim, znodes::NO_PROGRESS).await, Err(CommitError::Fenced));
            assert_eq!(mirror.pad(&claim, Vec::new()).await, Err(CommitError::Fenced));
            assert!(mirror.barrier_and_relist(&claim).await.is_err());
            assert!(mirror.inherit_claim(101, KRaftEpoch(2)).await.is_err());
            assert!(mirror.seize(101, KRaftEpoch(2), claim.controller_epoch_zk_version).await.is_err());
            assert!(mirror.release(Some(1), claim.controller_epoch_zk_version).await.is_err());
            assert!(cluster.tree().known() == before);
        }
    }
}
