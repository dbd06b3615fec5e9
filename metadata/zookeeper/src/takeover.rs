//! Takes `/controller` away from its holder: the successor's half of a rollback (Back5 in
//! `docs/decisions/migration.md`), the same step without a successor, and the end of a broker's term.
//!
//! `migration/src/decide/back.rs` has the argument for the rollback. It relies on [`take_over`] for three things.
//!
//! **The role is never without an owner that can be replaced.** One multi raises `/controller_epoch`, deletes the
//! quorum's `/controller` and `/migration`, and creates an ephemeral `/controller`. It runs in the successor's own
//! session, because an ephemeral znode belongs to the session that creates it. If the successor crashes before the
//! multi, the claim is intact and the quorum names another broker. If it crashes afterwards, the znode expires and the
//! brokers hold an ordinary election.
//!
//! **The new controller is obeyed, and the quorum is fenced.** The epoch is raised in the multi that deletes the claim.
//! If the claim went first, a broker could win an election with the next epoch in ZooKeeper, which may be far below the
//! one that the quorum has used for its requests, and the other brokers would reject it.
//!
//! **A late request does no harm.** The quorum names the dataVersion of `/controller_epoch` that it saw, and every
//! claim raises that version. A request that was delayed until the next migration therefore fails. It would otherwise
//! make a broker the controller while the metadata log is authoritative. A repeated request finds its own ephemeral
//! znode and succeeds, and one that finds another broker's leaves it alone.
//!
//! [`release`] does the same without creating a znode, because Apache Kafka cannot be asked to take over. On ZooKeeper
//! 3.4 the successor's create is a second request, so another broker can win in between. The epoch is already raised by
//! then, so that broker is as good a controller.
//!
//! See `a_late_take_over_leaves_the_claim_of_the_next_migration` and its neighbours in `tests/it/migration_model.rs`.

use std::sync::Arc;

use kedge_metadata_store::ClaimError;

use crate::{
    reader::Reader,
    tree::{self, Tree},
    zk::{CreateKind, Op, OpResult, Zk, ZkError},
    znodes,
};

/// How often a race is run again before the caller hears of it.
const ATTEMPTS_MAX: usize = 5;

/// Replaces the persistent `/controller` by an ephemeral one of this session, and deletes `/migration`. Returns the new
/// controller epoch and the dataVersion of `/controller_epoch`.
pub(crate) async fn take_over(
    zk: &Arc<dyn Zk>,
    broker_id: i32,
    highest_stamp: i32,
    controller_epoch_zk_version: Option<i32>,
    timestamp_ms: i64,
) -> Result<(i32, i32), ClaimError> {
    let unavailable = |error: ZkError| ClaimError::Unavailable(error.to_string());
    let mut fence = controller_epoch_zk_version;
    let mut may_have_written = false;
    for _ in 0..ATTEMPTS_MAX {
        let mut tree = Tree::new();
        zk.sync().await.map_err(unavailable)?;
        let paths =
            [znodes::CONTROLLER, znodes::CONTROLLER_EPOCH, znodes::MIGRATION].map(|path| (path.to_owned(), false));
        Reader { zk, watches: None }.read_paths(&mut tree, &paths).await.map_err(unavailable)?;
        let (controller_epoch, zk_version) = epoch_of(&tree)?;
        if tree.get(znodes::CONTROLLER).is_some_and(|node| node.stat.ephemeral_owner == zk.session_id()) {
            // An earlier attempt of ours whose reply was lost.
            return Ok((controller_epoch, zk_version));
        }
        let controller = tree::read_controller(&tree).map_err(|problem| ClaimError::Refused(problem.0))?;
        if controller.broker_id().is_some() {
            return Err(ClaimError::Raced(format!(
                "broker {:?} is already the active controller",
                controller.controller_id
            )));
        }
        // On ZooKeeper 3.4, an earlier attempt may have raised the epoch and deleted the claim without creating the ephemeral.
        if may_have_written && controller.controller_id.is_none() && fence == Some(zk_version - 1) {
            fence = Some(zk_version);
        }
        if let Some(fence) = fence.filter(|fence| *fence != zk_version) {
            return Err(ClaimError::Raced(format!("/controller_epoch has version {zk_version}, expected {fence}")));
        }
        let next_epoch = highest_used_epoch(controller_epoch, highest_stamp) + 1;
        let mut ops =
            vec![Op::set(znodes::CONTROLLER_EPOCH, znodes::encode_controller_epoch(next_epoch), Some(zk_version))];
        let present = [znodes::CONTROLLER, znodes::MIGRATION];
        ops.extend(present.into_iter().filter_map(|path| Some(Op::delete(path, Some(tree.zk_version(path)?)))));
        let data = znodes::encode_controller(broker_id, timestamp_ms, -1);
        if zk.creates_in_multi() {
            ops.push(Op::create_ephemeral(znodes::CONTROLLER, data.clone()));
        }
        may_have_written = true;
        match zk.multi(ops).await {
            Ok(results) => {
                let OpResult::Set(stat) = &results[0] else { unreachable!("the first operation sets the epoch") };
                let key = (next_epoch, stat.zk_version);
                if zk.creates_in_multi() {
                    return Ok(key);
                }
                match zk.create(znodes::CONTROLLER, &data, CreateKind::Ephemeral).await {
                    Ok(_) => return Ok(key),
                    Err(ZkError::NodeExists | ZkError::Unknown(_)) => {}
                    Err(error) => return Err(unavailable(error)),
                }
            }
            // Another node has changed these znodes, or the response was lost. The next read shows which session owns
            // `/controller`.
            Err(error) if matches!(error.error, ZkError::NotConnected | ZkError::SessionOver | ZkError::Refused(_)) => {
                return Err(unavailable(error.error));
            }
            Err(_) => {}
        }
    }
    Err(ClaimError::Raced("the controller znodes changed during every attempt".to_owned()))
}

/// The epoch that the next controller must exceed. `/controller_epoch` can be below `highest_stamp`, because the quorum
/// sends its requests to Apache Kafka brokers in a higher epoch, and because ZooKeeper may have been restored. Brokers
/// reject a controller below the epoch that they have seen, and Apache Kafka's controller refuses to change a partition
/// whose `state` has a higher one than its own.
fn highest_used_epoch(controller_epoch: i32, highest_stamp: i32) -> i32 {
    controller_epoch.max(highest_stamp)
}

/// Deletes the quorum's `/controller` and `/migration`, as `control` shows them. The broker that wins the following election adds one
/// to `/controller_epoch`, which puts it above `highest_stamp`.
pub(crate) async fn release(
    zk: &dyn Zk,
    control: &Tree,
    highest_stamp: i32,
    controller_epoch_zk_version: i32,
) -> Result<(), ClaimError> {
    let (controller_epoch, _) = epoch_of(control)?;
    if tree::read_controller(control).map_err(|problem| ClaimError::Refused(problem.0))?.kraft_controller_epoch < 0 {
        return Err(ClaimError::Raced("the quorum no longer holds /controller".to_owned()));
    }
    let epoch = znodes::encode_controller_epoch(highest_used_epoch(controller_epoch, highest_stamp));
    let mut ops = vec![Op::set(znodes::CONTROLLER_EPOCH, epoch, Some(controller_epoch_zk_version))];
    let present = [znodes::CONTROLLER, znodes::MIGRATION];
    ops.extend(present.into_iter().filter_map(|path| Some(Op::delete(path, Some(control.zk_version(path)?)))));
    zk.multi(ops).await.map(drop).map_err(|failed| match failed.error {
        ZkError::BadVersion | ZkError::NoNode => ClaimError::Raced("the controller znodes changed".to_owned()),
        error => ClaimError::Unavailable(error.to_string()),
    })
}

/// Creates an ephemeral `/controller`, unless a broker has been elected since `/controller_epoch` had this dataVersion.
pub(crate) async fn create_placeholder(
    zk: &dyn Zk,
    data: Vec<u8>,
    controller_epoch_zk_version: i32,
) -> Result<(), ZkError> {
    let check = Op::Check { path: znodes::CONTROLLER_EPOCH.to_owned(), zk_version: controller_epoch_zk_version };
    let created = async {
        if zk.creates_in_multi() {
            let create = Op::create_ephemeral(znodes::CONTROLLER, data);
            return zk.multi(vec![check, create]).await.map(drop).map_err(|failed| failed.error);
        }
        zk.multi(vec![check]).await.map_err(|failed| failed.error)?;
        zk.create(znodes::CONTROLLER, &data, CreateKind::Ephemeral).await.map(drop)
    };
    match created.await {
        // A broker was first.
        Err(ZkError::NodeExists | ZkError::BadVersion) => Ok(()),
        created => created,
    }
}

/// Deletes `/controller` if it is that broker's ephemeral.
pub(crate) async fn depose(zk: &dyn Zk, broker_id: i32) -> Result<(), ZkError> {
    let deposed = async {
        // The epoch is read first, so that any later election fails the check, and its winner is not deposed.
        let (_, epoch) = zk.get(znodes::CONTROLLER_EPOCH, false).await?;
        let (data, stat) = zk.get(znodes::CONTROLLER, false).await?;
        let is_named = znodes::decode_controller(&data).is_ok_and(|named| named.controller_id == Some(broker_id));
        if is_named && stat.ephemeral_owner != 0 {
            let check = Op::Check { path: znodes::CONTROLLER_EPOCH.to_owned(), zk_version: epoch.zk_version };
            zk.multi(vec![check, Op::delete(znodes::CONTROLLER, None)]).await.map_err(|failed| failed.error)?;
        }
        Ok(())
    };
    match deposed.await {
        // Another broker was first.
        Err(ZkError::NoNode | ZkError::BadVersion) => Ok(()),
        deposed => deposed,
    }
}

/// The controller epoch and the dataVersion of its znode. The two can differ, for example after a rollback.
pub(crate) fn epoch_of(tree: &Tree) -> Result<(i32, i32), ClaimError> {
    let node = tree.get(znodes::CONTROLLER_EPOCH).ok_or_else(|| {
        ClaimError::Refused("/controller_epoch does not exist: this cluster has never had a controller".to_owned())
    })?;
    let controller_epoch = znodes::decode_controller_epoch(&node.data)
        .map_err(|problem| ClaimError::Refused(format!("{}: {problem}", znodes::CONTROLLER_EPOCH)))?;
    Ok((controller_epoch, node.stat.zk_version))
}
