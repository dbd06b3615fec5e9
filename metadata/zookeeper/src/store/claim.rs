//! A broker's attempt to become the controller in ZooKeeper mode.
//!
//! This is Apache Kafka's protocol, so that brokers of both programs can take part in one election. One multi creates
//! the ephemeral `/controller` and increments `/controller_epoch`, on condition of the dataVersion that was read. At
//! most one broker can succeed for each version. The new dataVersion is the fence of the winner's term: every write of
//! that term checks it, so all writes of the previous controller fail from this moment, even if that one still believes
//! that it is active. The winner must load the metadata only after it has won, or it could miss its predecessor's last
//! writes.
//!
//! If the response is lost, the attempt reads `/controller` after a `sync`, and recognizes its own by the owning
//! session. The broker ID would not do, because the znode of this broker's previous process can still exist. Without
//! that check, the broker would hold `/controller` and never act as the controller.
//!
//! A quorum's `/controller` is persistent, so no broker wins while a migration holds the role.
//!
//! On ZooKeeper 3.4 the create and the increment are two requests, in that order, and the term starts only after the
//! second. In the opposite order, a broker that loses the election would fence the winner.

use std::sync::Arc;

use kedge_metadata_store::Candidate;

use super::{FenceKey, now_ms};
use crate::{
    reader::{Reader, WatchedPaths},
    tree::Tree,
    zk::{CreateKind, Op, OpResult, Zk, ZkError},
    znodes,
};

/// What became of an attempt.
pub(super) enum Claim {
    Won(FenceKey),
    Taken,
    /// A quorum holds the role, with this leader epoch.
    HeldByQuorum(i32),
    Undecodable(String),
}

/// One attempt at `/controller` (`KafkaZkClient.registerControllerAndIncrementControllerEpoch`). A claim of this session
/// whose reply was lost is found as its own ephemeral.
pub(super) async fn claim(
    zk: &Arc<dyn Zk>,
    watches: &mut WatchedPaths,
    candidate: &Candidate,
) -> Result<Claim, ZkError> {
    loop {
        let mut tree = Tree::new();
        let mut reader = Reader { zk, watches: Some(watches) };
        // After a lost response the session may be on another server, which must first catch up with the previous one.
        zk.sync().await?;
        let paths = [(znodes::CONTROLLER.to_owned(), true), (znodes::CONTROLLER_EPOCH.to_owned(), false)];
        reader.read_paths(&mut tree, &paths).await?;
        let epoch = match tree.get(znodes::CONTROLLER_EPOCH) {
            Some(node) => match znodes::decode_controller_epoch(&node.data) {
                Ok(controller_epoch) => Some((controller_epoch, node.stat.zk_version)),
                Err(problem) => return Ok(Claim::Undecodable(format!("{}: {problem}", znodes::CONTROLLER_EPOCH))),
            },
            None => None,
        };
        if let Some(node) = tree.get(znodes::CONTROLLER) {
            if node.stat.ephemeral_owner == zk.session_id()
                && let Some(key) = epoch
            {
                return own_claim(zk, key).await;
            }
            return Ok(match znodes::decode_controller(&node.data) {
                Ok(controller) if controller.kraft_controller_epoch >= 0 => {
                    Claim::HeldByQuorum(controller.kraft_controller_epoch)
                }
                Ok(_) => Claim::Taken,
                Err(problem) => Claim::Undecodable(format!("{}: {problem}", znodes::CONTROLLER)),
            });
        }
        let Some((controller_epoch, zk_version)) = epoch else {
            let data = znodes::encode_controller_epoch(0);
            match zk.create(znodes::CONTROLLER_EPOCH, &data, CreateKind::Persistent).await {
                Ok(_) | Err(ZkError::NodeExists) => continue,
                Err(error) => return Err(error),
            }
        };
        // Not `candidate.at`: it may have waited for days.
        let controller = znodes::encode_controller(candidate.node_id, now_ms(), -1);
        let next = znodes::encode_controller_epoch(controller_epoch + 1);
        let set_epoch = Op::set(znodes::CONTROLLER_EPOCH, next, Some(zk_version));
        let result = if zk.creates_in_multi() {
            zk.multi(vec![Op::create_ephemeral(znodes::CONTROLLER, controller), set_epoch]).await
        } else {
            // As Kafka 2.0 did: the znode first, then the epoch.
            match zk.create(znodes::CONTROLLER, &controller, CreateKind::Ephemeral).await {
                Ok(_) => zk.multi(vec![set_epoch]).await,
                Err(error) => Err(error.into()),
            }
        };
        match result {
            Ok(results) => {
                let set = results.into_iter().find_map(|result| match result {
                    OpResult::Set(stat) => Some(stat.zk_version),
                    _ => None,
                });
                return Ok(Claim::Won((controller_epoch + 1, set.expect("the multi sets the epoch"))));
            }
            // Another broker was first, or the response was lost. The next read shows which.
            Err(error) if matches!(error.error, ZkError::NodeExists | ZkError::BadVersion | ZkError::Unknown(_)) => {}
            Err(error) => return Err(error.error),
        }
    }
}

/// `/controller` is ours. On ZooKeeper 3.4 the epoch may still be the one before; it is raised once more, which never
/// hurts: epochs only have to grow.
async fn own_claim(zk: &Arc<dyn Zk>, (controller_epoch, zk_version): FenceKey) -> Result<Claim, ZkError> {
    if zk.creates_in_multi() {
        return Ok(Claim::Won((controller_epoch, zk_version)));
    }
    let next = znodes::encode_controller_epoch(controller_epoch + 1);
    match zk.multi(vec![Op::set(znodes::CONTROLLER_EPOCH, next, Some(zk_version))]).await {
        Ok(_) => Ok(Claim::Won((controller_epoch + 1, zk_version + 1))),
        Err(error) => Err(error.error),
    }
}
