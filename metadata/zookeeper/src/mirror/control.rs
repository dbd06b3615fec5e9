//! Reads and claims the znodes that say who is in control: `/controller`, `/controller_epoch` and `/migration`.

use std::{collections::BTreeMap, sync::Arc};

use kedge_metadata_state::{BrokerId, image::Endpoint};
use kedge_metadata_store::{Claim, ClaimError, ControllerZnodes, KRaftEpoch, LoadError, Progress};

use super::{ATTEMPTS_MAX, claim_error, fences};
use crate::{
    foreign::FormerMark,
    identity::cluster_id_in,
    reader::Reader,
    store::now_ms,
    takeover::epoch_of,
    tree::{self, Tree},
    zk::{CreateKind, MultiError, Op, OpResult, Zk, ZkError},
    znodes,
};

/// Whether the first operation of a multi found that `/controller_epoch` had changed. It can also fail for lack of permission.
fn is_fenced(error: &MultiError) -> bool {
    error.failed_op == Some(0) && matches!(error.error, ZkError::BadVersion | ZkError::NoNode)
}

/// `/controller_epoch` first, then what a claim would have changed with it.
pub(super) async fn read_control(zk: &Arc<dyn Zk>) -> Result<Tree, ZkError> {
    let mut tree = Tree::new();
    zk.sync().await?;
    let mut reader = Reader { zk, watches: None };
    reader.read_paths(&mut tree, &[(znodes::CONTROLLER_EPOCH.to_owned(), false)]).await?;
    let then = [znodes::CONTROLLER, znodes::MIGRATION].map(|path| (path.to_owned(), false));
    reader.read_paths(&mut tree, &then).await?;
    Ok(tree)
}

pub(super) async fn inspect(zk: &Arc<dyn Zk>) -> Result<ControllerZnodes, LoadError> {
    let mut tree = read_control(zk).await?;
    let mut reader = Reader { zk, watches: None };
    let names = reader.list(znodes::BROKER_IDS).await?;
    let brokers = names.iter().map(|name| format!("{}/{name}", znodes::BROKER_IDS));
    let paths: Vec<_> = brokers.chain([znodes::CLUSTER_ID.to_owned()]).map(|path| (path, false)).collect();
    reader.read_paths(&mut tree, &paths).await?;
    let at = |path: &'static str| move |problem: znodes::Malformed| LoadError::Bad(vec![problem.at(path)]);
    let controller_epoch = tree.get(znodes::CONTROLLER_EPOCH).map(|node| znodes::decode_controller_epoch(&node.data));
    let broker = |name: &String| name.parse().map(|broker_id| (broker_id, listeners(&tree, broker_id)));
    let brokers: Result<BTreeMap<BrokerId, Vec<Endpoint>>, std::num::ParseIntError> =
        names.iter().map(broker).collect();
    Ok(ControllerZnodes {
        cluster_id: tree.get(znodes::CLUSTER_ID).map(|node| cluster_id_in(&node.data)),
        controller: tree::read_controller(&tree).map_err(at(znodes::CONTROLLER))?,
        controller_epoch: controller_epoch.transpose().map_err(at(znodes::CONTROLLER_EPOCH))?,
        controller_epoch_zk_version: tree.zk_version(znodes::CONTROLLER_EPOCH),
        migration: tree::read_migration(&tree).map_err(at(znodes::MIGRATION))?,
        brokers: brokers.map_err(|_| {
            at(znodes::BROKER_IDS)(format!("the name of a child znode is not a broker ID: {names:?}").into())
        })?,
    })
}

fn listeners(tree: &Tree, broker_id: BrokerId) -> Vec<Endpoint> {
    tree::read_broker(tree, broker_id).map(|registration| registration.broker.listeners).unwrap_or_default()
}

/// Takes `/controller` and raises `/controller_epoch`. `/migration` is written separately.
///
/// The expected dataVersion advances only with a write of this call, so it deposes no controller that the caller has
/// not seen.
pub(super) async fn seize(
    zk: &Arc<dyn Zk>,
    controller_id: BrokerId,
    kraft_epoch: KRaftEpoch,
    controller_epoch_zk_version: i32,
) -> Result<Claim, ClaimError> {
    let claim = |zk_controller_epoch, controller_epoch_zk_version| Claim {
        zk_controller_epoch,
        controller_epoch_zk_version,
        migration_zk_version: 0,
        kraft_epoch,
        controller_id,
    };
    let mut fence = controller_epoch_zk_version;
    for _ in 0..ATTEMPTS_MAX {
        let tree = read_control(zk).await.map_err(claim_error)?;
        let (controller_epoch, zk_version) = epoch_of(&tree)?;
        let controller = tree::read_controller(&tree).map_err(|problem| ClaimError::Refused(problem.0))?;
        let is_ours =
            controller.controller_id == Some(controller_id) && controller.kraft_controller_epoch == kraft_epoch.0;
        if is_ours {
            // An earlier attempt of ours whose reply was lost: one leader claims once per epoch.
            return Ok(claim(controller_epoch, zk_version));
        }
        if controller.controller_id.is_some() && controller.kraft_controller_epoch >= kraft_epoch.0 {
            return Err(ClaimError::Superseded { kraft_controller_epoch: controller.kraft_controller_epoch });
        }
        if zk_version != fence {
            return Err(ClaimError::Raced(format!("/controller_epoch has version {zk_version}, expected {fence}")));
        }
        let next_epoch = controller_epoch + 1;
        let data = znodes::encode_controller(controller_id, now_ms(), kraft_epoch.0);
        let mut ops = vec![Op::set(znodes::CONTROLLER_EPOCH, znodes::encode_controller_epoch(next_epoch), Some(fence))];
        let in_the_way = tree.zk_version(znodes::CONTROLLER);
        ops.extend(in_the_way.map(|zk_version| Op::delete(znodes::CONTROLLER, Some(zk_version))));
        if zk.creates_in_multi() {
            ops.push(Op::create(znodes::CONTROLLER, data.clone()));
        }
        match zk.multi(ops).await {
            Ok(results) => {
                let OpResult::Set(stat) = &results[0] else { unreachable!("the first operation sets the epoch") };
                fence = stat.zk_version;
            }
            Err(error) if is_fenced(&error) => {
                return Err(ClaimError::Raced("/controller_epoch changed".to_owned()));
            }
            Err(error) if matches!(error.error, ZkError::NotConnected | ZkError::SessionOver | ZkError::Refused(_)) => {
                return Err(claim_error(error.error));
            }
            // `/controller` came or went under the same epoch, or the reply was lost: look again.
            Err(_) => continue,
        }
        if zk.creates_in_multi() {
            return Ok(claim(next_epoch, fence));
        }
        match zk.create(znodes::CONTROLLER, &data, CreateKind::Persistent).await {
            Ok(_) => return Ok(claim(next_epoch, fence)),
            Err(ZkError::NodeExists | ZkError::Unknown(_)) => {}
            Err(error) => return Err(claim_error(error)),
        }
    }
    Err(ClaimError::Raced("/controller changed during every attempt".to_owned()))
}

/// How a leader has got its claim.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum ClaimOrigin {
    /// It has raised `/controller_epoch`, which orders it among the leaders. An epoch in `/migration` may be that of
    /// an earlier quorum, and says nothing.
    Seized,
    /// It shares `/controller_epoch` with other leaders, so only the epoch in `/migration` orders them.
    Inherited,
}

/// Writes this leader's ID and epoch into `/migration`, and keeps the position there. Creates the znode if it is
/// absent. Returns its new dataVersion, and the position that a former leader had recorded.
///
/// The write fences the former leader. It checks `/controller_epoch`, so that a claim that is over leaves no
/// `/migration` in a cluster that has been rolled back.
pub(super) async fn own_migration_znode(
    zk: &Arc<dyn Zk>,
    claim: &Claim,
    origin: ClaimOrigin,
) -> Result<(i32, Option<FormerMark>), ClaimError> {
    let mut former_mark = None;
    for _ in 0..ATTEMPTS_MAX {
        let [(path, zk_version), _] = fences(claim);
        let fence = Op::Check { path, zk_version };
        let written = match zk.get(znodes::MIGRATION, false).await {
            Ok((data, stat)) => {
                let progress = if data.is_empty() { Ok(znodes::NO_PROGRESS) } else { znodes::decode_migration(&data) };
                let progress =
                    progress.map_err(|problem| ClaimError::Refused(format!("{}: {problem}", znodes::MIGRATION)))?;
                // Checked on the version that is overwritten. After an earlier read, a deposed leader could stall and
                // then fence its successor.
                if origin == ClaimOrigin::Inherited && progress.kraft_controller_epoch > claim.kraft_epoch.0 {
                    return Err(ClaimError::Superseded { kraft_controller_epoch: progress.kraft_controller_epoch });
                }
                if progress.kraft_controller_epoch != claim.kraft_epoch.0 && progress.kraft_metadata_offset >= 0 {
                    former_mark =
                        Some(FormerMark { mzxid: stat.mzxid, metadata_offset: progress.kraft_metadata_offset });
                }
                let progress = Progress {
                    kraft_controller_id: claim.controller_id,
                    kraft_controller_epoch: claim.kraft_epoch.0,
                    ..progress
                };
                let data = znodes::encode_migration(&progress);
                zk.multi(vec![fence, Op::set(znodes::MIGRATION, data, Some(stat.zk_version))]).await
            }
            Err(ZkError::NoNode) => create_migration_znode(zk, fence).await,
            Err(error) => return Err(claim_error(error)),
        };
        match written {
            Ok(results) => {
                if let Some(OpResult::Set(stat)) = results.get(1) {
                    return Ok((stat.zk_version, former_mark));
                }
                // Created: the next pass writes it over.
            }
            Err(error) if is_fenced(&error) => {
                return Err(ClaimError::Raced("another controller claimed the role".to_owned()));
            }
            Err(error) if matches!(error.error, ZkError::NotConnected | ZkError::SessionOver | ZkError::Refused(_)) => {
                return Err(claim_error(error.error));
            }
            Err(_) => {}
        }
    }
    Err(ClaimError::Raced("/migration changed during every attempt".to_owned()))
}

async fn create_migration_znode(zk: &Arc<dyn Zk>, fence: Op) -> Result<Vec<OpResult>, MultiError> {
    let data = znodes::encode_migration(&znodes::NO_PROGRESS);
    if zk.creates_in_multi() {
        return zk.multi(vec![fence, Op::create(znodes::MIGRATION, data)]).await;
    }
    let results = zk.multi(vec![fence]).await?;
    zk.create(znodes::MIGRATION, &data, CreateKind::Persistent).await?;
    Ok(results)
}
