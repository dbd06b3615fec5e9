//! The znodes through which Apache Kafka's controllers hold a cluster during their own migration, and their removal for a rollback.
//!
//! The caller stops those controllers first. Every call has its own session.

use kedge_metadata_store::{ClaimError, LoadError, MigrationZnode};

use crate::{
    offline::in_session,
    reader::Reader,
    takeover,
    tree::{self, Tree},
    zk::{Op, ZkConnector},
    znodes,
};

/// What a quorum has written to `/controller` and `/migration`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Hold {
    /// The leader epoch in which it has claimed `/controller`. None if a broker or nobody has that znode.
    pub claim_epoch: Option<i32>,
    /// The last offset of the metadata log that dual-write has handled. None until the copy is complete.
    pub written_offset: Option<i64>,
}

impl Hold {
    /// Whether ZooKeeper alone has the cluster's metadata.
    pub fn is_free(self) -> bool {
        self == Hold::default()
    }
}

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
