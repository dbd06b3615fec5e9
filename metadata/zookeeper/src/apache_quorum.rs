//! The znodes through which Apache Kafka's controllers hold a cluster during their own migration, and their removal for a rollback.
//!
//! The caller stops those controllers first. Every call has its own session.

use kedge_metadata_store::{
    ClaimError, LoadError, MigrationZnode,
    apache_quorum::{Epochs, Hold},
};

use crate::{
    offline::in_session,
    reader::Reader,
    takeover,
    tree::{self, Tree},
    zk::{Op, ZkConnector},
    znodes::{self, StateZnode},
};

/// With the longest topic names, these stay below [`crate::plan::MULTI_BYTES_MAX`].
const WRITES_PER_MULTI: usize = 500;

/// A [`Hold`], with the versions of its znodes.
pub struct ReadHold {
    /// What the znodes say.
    pub hold: Hold,
    tree: Tree,
}

/// Reads `/controller_epoch`, and then the znodes that a claim changes with it.
pub async fn read_hold(connector: &dyn ZkConnector) -> Result<ReadHold, LoadError> {
    let mut tree = Tree::new();
    let read = in_session(connector, async |zk| {
        zk.sync().await?;
        let mut reader = Reader { zk, watches: None };
        for path in [znodes::CONTROLLER_EPOCH, znodes::CONTROLLER, znodes::MIGRATION] {
            reader.read_paths(&mut tree, &[(path.to_owned(), false)]).await?;
        }
        Ok(())
    });
    read.await?;
    let at = |path: &'static str| move |problem: znodes::Malformed| LoadError::Bad(vec![problem.at(path)]);
    let claim_epoch = tree::read_controller(&tree).map_err(at(znodes::CONTROLLER))?.kraft_controller_epoch;
    let written_offset = match tree::read_migration(&tree).map_err(at(znodes::MIGRATION))? {
        // As in ZkMigrationLeadershipState.initialZkMigrationComplete.
        MigrationZnode::Content { progress, .. } => Some(progress.kraft_metadata_offset).filter(|offset| *offset > 0),
        MigrationZnode::Absent | MigrationZnode::Empty => None,
    };
    Ok(ReadHold { hold: Hold { claim_epoch: (claim_epoch >= 0).then_some(claim_epoch), written_offset }, tree })
}

/// Rewrites `state` znodes until they have these epochs. It fails if a controller has been elected since `read`, and can be repeated.
pub async fn raise_epochs(connector: &dyn ZkConnector, read: &ReadHold, wanted: &[Epochs]) -> Result<(), ClaimError> {
    let fence = Op::Check { path: znodes::CONTROLLER_EPOCH.to_owned(), zk_version: takeover::epoch_of(&read.tree)?.1 };
    let paths: Vec<_> = wanted.iter().map(|it| (znodes::state_path(&it.topic, it.partition_id), false)).collect();
    let raised = in_session(connector, async |zk| {
        let mut tree = Tree::new();
        Reader { zk, watches: None }.read_paths(&mut tree, &paths).await?;
        let mut writes =
            wanted.iter().zip(&paths).flat_map(|(epochs, (path, _))| writes_for(&tree, path, epochs)).peekable();
        while writes.peek().is_some() {
            let ops = [fence.clone()].into_iter().chain(writes.by_ref().take(WRITES_PER_MULTI)).collect();
            zk.multi(ops).await.map_err(|failed| failed.error)?;
        }
        Ok(())
    });
    raised.await.map_err(|error| ClaimError::Unavailable(error.to_string()))
}

/// There are none for a znode that is missing or malformed, which the caller's comparison has reported.
fn writes_for(tree: &Tree, path: &str, epochs: &Epochs) -> Vec<Op> {
    let found = tree.get(path).and_then(|node| Some((StateZnode::decode(&node.data).ok()?, node.stat.zk_version)));
    let Some((state, zk_version)) = found else { return Vec::new() };
    let end = epochs.partition_epoch.max(zk_version + i32::from(state.leader_epoch < epochs.leader_epoch));
    let data = StateZnode { leader_epoch: state.leader_epoch.max(epochs.leader_epoch), ..state }.encode();
    (zk_version..end).map(|zk_version| Op::set(path, data.clone(), Some(zk_version))).collect()
}

/// Removes the hold in one transaction, unless its znodes have changed since they were read. If the quorum has `/controller`, the same
/// transaction raises `/controller_epoch` to at least `epoch`. A broker that is the controller would lose its role by that.
pub async fn release(connector: &dyn ZkConnector, read: &ReadHold, epoch: i32) -> Result<(), ClaimError> {
    let (_, epoch_zk_version) = takeover::epoch_of(&read.tree)?;
    let released = in_session(connector, async |zk| {
        if read.hold.claim_epoch.is_some() {
            return Ok(takeover::release(&**zk, &read.tree, epoch, epoch_zk_version).await);
        }
        let Some(zk_version) = read.tree.zk_version(znodes::MIGRATION) else { return Ok(Ok(())) };
        zk.multi(vec![Op::delete(znodes::MIGRATION, Some(zk_version))]).await.map_err(|failed| failed.error)?;
        Ok(Ok(()))
    });
    released.await.map_err(|error| ClaimError::Unavailable(error.to_string()))?
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model_client::ModelCluster;

    const STATE: &str = "/brokers/topics/t/partitions/0/state";

    fn cluster(controller: &str, migration_offset: i64) -> ModelCluster {
        let migration = format!(
            r#"{{"version":0,"kraft_controller_id":3001,"kraft_controller_epoch":9,"kraft_metadata_offset":{migration_offset},"kraft_metadata_epoch":9}}"#
        );
        let parents = [
            "/brokers",
            "/brokers/topics",
            "/brokers/topics/t",
            "/brokers/topics/t/partitions",
            "/brokers/topics/t/partitions/0",
        ];
        let nodes = [
            (znodes::CONTROLLER_EPOCH, "3"),
            (znodes::CONTROLLER, controller),
            (znodes::MIGRATION, &migration),
            (STATE, r#"{"controller_epoch":9,"leader":1,"version":1,"leader_epoch":4,"isr":[1,2]}"#),
        ];
        let ops = parents.map(|path| (path, "")).into_iter().chain(nodes).map(|(path, data)| Op::create(path, data));
        let cluster = ModelCluster::new(true);
        cluster.outside_write(&ops.collect::<Vec<_>>()).unwrap();
        cluster
    }

    async fn get(cluster: &ModelCluster, path: &str) -> Option<(String, i32)> {
        let found = in_session(&cluster.connector(2), async |zk| zk.get(path, false).await).await;
        found.ok().map(|(data, stat)| (String::from_utf8(data).unwrap(), stat.zk_version))
    }

    #[tokio::test]
    async fn the_epochs_rise_and_both_znodes_go_unless_the_quorum_has_written_since() {
        let cluster = cluster(r#"{"version":2,"brokerid":3001,"timestamp":"1","kraftControllerEpoch":9}"#, 70);
        let connector = cluster.connector(1);
        let read = read_hold(&connector).await.unwrap();
        assert_eq!(read.hold, Hold { claim_epoch: Some(9), written_offset: Some(70) });
        let wanted = [Epochs { topic: "t".to_owned(), partition_id: 0, leader_epoch: 5, partition_epoch: 1200 }];
        for _ in 0..2 {
            raise_epochs(&connector, &read, &wanted).await.unwrap();
            let (state, zk_version) = get(&cluster, STATE).await.unwrap();
            assert!(zk_version == 1200 && state.contains(r#""leader_epoch":5"#), "{state} {zk_version}");
        }

        let (data, _) = get(&cluster, znodes::MIGRATION).await.unwrap();
        cluster.outside_write(&[Op::set(znodes::MIGRATION, data, None)]).unwrap();
        assert!(matches!(release(&connector, &read, 10).await, Err(ClaimError::Raced(_))));
        release(&connector, &read_hold(&connector).await.unwrap(), 10).await.unwrap();
        assert_eq!(get(&cluster, znodes::CONTROLLER_EPOCH).await.unwrap().0, "10");
        assert_eq!((get(&cluster, znodes::CONTROLLER).await, get(&cluster, znodes::MIGRATION).await), (None, None));
    }

    #[tokio::test]
    async fn a_broker_that_is_the_controller_stays_it() {
        let cluster = cluster(r#"{"version":2,"brokerid":1,"timestamp":"1","kraftControllerEpoch":-1}"#, -1);
        let read = read_hold(&cluster.connector(1)).await.unwrap();
        assert!(read.hold.is_free());
        release(&cluster.connector(1), &read, 10).await.unwrap();
        assert_eq!(get(&cluster, znodes::CONTROLLER_EPOCH).await, Some(("3".to_owned(), 0)));
        assert!(get(&cluster, znodes::CONTROLLER).await.is_some() && get(&cluster, znodes::MIGRATION).await.is_none());
    }
}
