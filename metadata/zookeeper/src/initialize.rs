//! The first znodes of a cluster in an empty ZooKeeper, for `kedge migrate undo`.

use std::sync::Arc;

use kedge_metadata_store::{ClaimError, Claimant};

use crate::{
    member::create_missing,
    mirror::claim_error,
    reader::Reader,
    store::now_ms,
    zk::{Op, Zk, ZkError},
    znodes,
};

/// See [`kedge_metadata_store::Mirror::find_metadata`]. The empty parent znodes that any Kafka tool may create do not count.
pub(crate) async fn find_metadata(zk: &Arc<dyn Zk>) -> Result<Option<String>, ZkError> {
    let tree = Reader { zk, watches: None }.read_all().await?;
    let mut paths = tree.iter().map(|(path, _)| path);
    Ok(paths.find(|path| !znodes::TOP_LEVEL.contains(&path.as_str())).cloned())
}

/// See [`kedge_metadata_store::Mirror::initialize`].
pub(crate) async fn initialize(zk: &Arc<dyn Zk>, cluster_id: &str, claimant: Claimant) -> Result<(), ClaimError> {
    if !zk.creates_in_multi() {
        return Err(ClaimError::Refused("an empty ensemble must run ZooKeeper 3.5 or later".to_owned()));
    }
    if let Some(path) = find_metadata(zk).await.map_err(claim_error)? {
        return Err(ClaimError::Refused(format!("it has no cluster ID, but is not empty ({path} exists)")));
    }
    create_missing(&**zk, &["/cluster"]).await.map_err(claim_error)?;
    let controller = znodes::encode_controller(claimant.controller_id, now_ms(), claimant.kraft_epoch.0);
    let created = zk.multi(vec![
        Op::create(znodes::CLUSTER_ID, znodes::encode_cluster_id(cluster_id)),
        Op::create(znodes::CONTROLLER_EPOCH, znodes::encode_controller_epoch(claimant.zk_controller_epoch)),
        Op::create(znodes::CONTROLLER, controller),
    ]);
    match created.await.map_err(|failed| failed.error) {
        Ok(_) => Ok(()),
        Err(ZkError::NodeExists) => Err(ClaimError::Raced("ZooKeeper is no longer empty".to_owned())),
        Err(error) => Err(claim_error(error)),
    }
}

#[cfg(test)]
mod tests {
    use kedge_metadata_store::{KRaftEpoch, Mirror};

    use super::*;
    use crate::{ZooKeeperMirror, model_client::ModelCluster};

    const CLAIMANT: Claimant = Claimant { controller_id: 100, kraft_epoch: KRaftEpoch(4), zk_controller_epoch: 9 };

    fn with_empty_parents() -> (ModelCluster, ZooKeeperMirror) {
        let cluster = ModelCluster::new(true);
        cluster.outside_write(&znodes::TOP_LEVEL.map(|path| Op::create(path, ""))).unwrap();
        let mirror = ZooKeeperMirror::new(Arc::new(cluster.connector(100)));
        (cluster, mirror)
    }

    #[tokio::test]
    async fn an_empty_zookeeper_gets_the_cluster_id_together_with_the_claim() {
        let bare = ModelCluster::new(true);
        for mirror in [ZooKeeperMirror::new(Arc::new(bare.connector(100))), with_empty_parents().1] {
            mirror.initialize("ours", CLAIMANT).await.unwrap();
            let control = mirror.inspect().await.unwrap();
            assert_eq!((control.cluster_id.as_deref(), control.controller_epoch), (Some("ours"), Some(9)));
            assert_eq!(control.controller.kraft_controller_epoch, 4);
        }
    }

    #[tokio::test]
    async fn any_metadata_is_refused_and_left_untouched() {
        for path in [
            "/cluster/id",
            "/controller",
            "/controller_epoch",
            "/migration",
            "/brokers/ids/1",
            "/brokers/topics/orders",
            "/config/topics/orders",
            "/config/users/alice",
            "/kafka-acl/Topic/orders",
            "/latest_producer_id_block",
        ] {
            let (cluster, mirror) = with_empty_parents();
            cluster.outside_write(&[Op::create(path, "{}")]).unwrap();
            let before = cluster.tree().zxid();
            assert_eq!(mirror.find_metadata().await.unwrap().as_deref(), Some(path));
            assert!(matches!(mirror.initialize("ours", CLAIMANT).await, Err(ClaimError::Refused(_))), "{path}");
            assert_eq!(cluster.tree().zxid(), before, "{path}");
        }
    }
}
