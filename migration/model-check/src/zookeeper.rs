//! ZooKeeper, and what each [`Work`] of the driver does to it. The fences are those of `kedge_zookeeper`'s mirror and take-over.

use kedge_metadata_state::{BrokerId, Image, diff::is_same_but_local, image::PartitionImage};
use kedge_metadata_store::{
    Claim, ClaimError, Claimant, CommitError, ControllerZnode, KRaftEpoch, LoadError, MigrationZnode, Outcome,
    PartitionPad, Position, Progress,
};
use kedge_migration::{
    decide::{Fleet, Inspection, Listing, Reply, Staged, Work},
    node_api::NoAnswer,
    readiness::Findings,
    reconcile::repair,
    undo::{ClusterIdZnode, Destination},
    verify::{self, Verdict},
};
use kedge_zookeeper::znodes::NO_PROGRESS;

use super::{
    Model,
    controller::controller_id,
    intern::{Interned, Interner, Memo},
    metadata::{PARTITION, partition, replay},
    quorum::Log,
    step::Delivery,
};
use crate::findings::{broker_findings, undo_findings};

/// The dataVersion of `/migration` rises by this with a claim, and follows the offset in between. If it counted writes, two runs
/// that differ only in how often the mirror wrote its progress would never meet.
const VERSIONS_PER_CLAIM: i32 = 100_000;

/// Who holds `/controller`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Holder {
    Nobody,
    Broker(BrokerId),
    /// The session of a process that has lost power.
    DeadBroker(BrokerId),
    Quorum {
        kraft_epoch: i32,
    },
}

impl Holder {
    pub(super) fn is_broker(self) -> bool {
        matches!(self, Holder::Broker(_) | Holder::DeadBroker(_))
    }
}

/// `/migration`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
struct Migration {
    kraft_epoch: i32,
    metadata_offset: i64,
    metadata_epoch: i32,
    zk_version: i32,
}

impl Migration {
    fn new(progress: Progress, zk_version: i32) -> Migration {
        Migration {
            kraft_epoch: progress.kraft_controller_epoch,
            metadata_offset: progress.kraft_metadata_offset,
            metadata_epoch: progress.kraft_metadata_epoch,
            zk_version,
        }
    }
}

/// The content of ZooKeeper, without the znodes of brokers.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct ZooKeeper {
    pub(super) image: Interned<Image>,
    /// `/cluster/id` exists.
    pub(super) has_cluster: bool,
    pub(super) holder: Holder,
    /// The value of `/controller_epoch`, and its dataVersion too.
    pub(super) controller_epoch: i32,
    migration: Option<Migration>,
}

/// A [`Work`], and everything that its result depends on.
#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct Call {
    pub(super) zookeeper: ZooKeeper,
    pub(super) log: Log,
    pub(super) fleet: Interned<Fleet>,
    pub(super) is_from_active: bool,
    pub(super) work: Interned<Work>,
    pub(super) delivery: Delivery,
}

#[derive(Default)]
pub(super) struct Cache {
    calls: Memo<Call, Option<(ZooKeeper, Interned<Reply>)>>,
    replies: Interner<Reply>,
}

impl ZooKeeper {
    pub(super) fn new(image: Interned<Image>, controller: BrokerId) -> ZooKeeper {
        ZooKeeper { image, has_cluster: true, holder: Holder::Broker(controller), controller_epoch: 1, migration: None }
    }

    pub(super) fn empty(image: Interned<Image>) -> ZooKeeper {
        ZooKeeper { image, has_cluster: false, holder: Holder::Nobody, controller_epoch: 0, migration: None }
    }

    fn initialize(&mut self, claimant: Claimant) -> Result<(), ClaimError> {
        if std::mem::replace(&mut self.has_cluster, true) {
            return Err(ClaimError::Refused("it is not empty".to_owned()));
        }
        self.holder = Holder::Quorum { kraft_epoch: claimant.kraft_epoch.0 };
        self.controller_epoch = claimant.zk_controller_epoch;
        Ok(())
    }

    fn migration_znode(&self) -> MigrationZnode {
        self.migration.map_or(MigrationZnode::Absent, |migration| {
            let progress = Progress {
                kraft_controller_id: controller_id(migration.kraft_epoch),
                kraft_controller_epoch: migration.kraft_epoch,
                kraft_metadata_offset: migration.metadata_offset,
                kraft_metadata_epoch: migration.metadata_epoch,
            };
            MigrationZnode::Content { progress, zk_version: migration.zk_version }
        })
    }

    fn inspect(&self, log: &Log) -> Inspection {
        let (controller_id, kraft_controller_epoch) = match self.holder {
            Holder::Nobody => (None, -1),
            Holder::Broker(broker_id) | Holder::DeadBroker(broker_id) => (Some(broker_id), -1),
            Holder::Quorum { kraft_epoch } => (Some(controller_id(kraft_epoch)), kraft_epoch),
        };
        Inspection {
            cluster_id: if self.has_cluster { ClusterIdZnode::Own } else { ClusterIdZnode::Absent },
            controller: ControllerZnode { controller_id, kraft_controller_epoch },
            controller_epoch: Some(self.controller_epoch),
            controller_epoch_zk_version: Some(self.controller_epoch),
            migration: self.migration_znode(),
            log_epochs: log.epochs(),
            log_end_offset: log.position().last_offset + 1,
            is_quorum_dynamic: false,
        }
    }

    fn stage(&self, fleet: &Fleet) -> Staged {
        let replicas = partition(&self.image).into_iter().flat_map(|partition| &partition.replicas);
        let findings = Findings {
            migration: self.migration_znode(),
            zk_controller_epoch: Some(self.controller_epoch),
            brokers: broker_findings(fleet),
            replicas: replicas.map(|broker_id| (*broker_id, 1)).collect(),
            ..Default::default()
        };
        Staged { findings, tree: Some(self.image.to_arc()) }
    }

    /// The first write of a claim.
    fn seize(&mut self, kraft_epoch: i32, zk_version: i32) -> Result<(), ClaimError> {
        match self.holder {
            _ if !self.has_cluster => Err(ClaimError::Refused("/controller_epoch does not exist".to_owned())),
            Holder::Quorum { kraft_epoch: held } if held == kraft_epoch => Ok(()),
            Holder::Quorum { kraft_epoch: held } if held > kraft_epoch => {
                Err(ClaimError::Superseded { kraft_controller_epoch: held })
            }
            _ if zk_version != self.controller_epoch => Err(ClaimError::Raced("/controller_epoch moved".to_owned())),
            _ => {
                self.controller_epoch += 1;
                self.holder = Holder::Quorum { kraft_epoch };
                Ok(())
            }
        }
    }

    fn check_adoption(&self, kraft_epoch: i32) -> Result<(), ClaimError> {
        let Holder::Quorum { kraft_epoch: held } = self.holder else {
            return Err(ClaimError::Refused("there is no claim to adopt".to_owned()));
        };
        let latest = self.migration.map_or(held, |migration| migration.kraft_epoch.max(held));
        if latest > kraft_epoch { Err(ClaimError::Superseded { kraft_controller_epoch: latest }) } else { Ok(()) }
    }

    /// The last write of a claim, which fences the mirror of the former controller.
    fn own_migration_znode(&mut self, kraft_epoch: KRaftEpoch) -> Claim {
        let before = self.migration.unwrap_or(Migration::new(NO_PROGRESS, 0));
        let zk_version = (before.zk_version / VERSIONS_PER_CLAIM + 1) * VERSIONS_PER_CLAIM;
        self.migration = Some(Migration { kraft_epoch: kraft_epoch.0, zk_version, ..before });
        Claim {
            zk_controller_epoch: self.controller_epoch,
            controller_epoch_zk_version: self.controller_epoch,
            migration_zk_version: zk_version,
            kraft_epoch,
            controller_id: controller_id(kraft_epoch.0),
        }
    }

    fn check_fences(&self, claim: &Claim) -> Result<(), CommitError> {
        let holds = self.controller_epoch == claim.controller_epoch_zk_version
            && self.migration.is_some_and(|migration| migration.zk_version == claim.migration_zk_version);
        if holds { Ok(()) } else { Err(CommitError::Fenced) }
    }

    fn relist(&self, claim: &Claim) -> Result<Listing, LoadError> {
        self.check_fences(claim).map_err(|error| LoadError::Unavailable(error.to_string()))?;
        Ok(Listing {
            tree: self.image.to_arc(),
            uncarried: Default::default(),
            highest_stamp: 0,
            topics_without_id: Vec::new(),
            foreign_writes: Vec::new(),
        })
    }

    fn mark(&mut self, claim: &Claim, progress: Progress) -> Result<i32, CommitError> {
        self.check_fences(claim)?;
        let claims = claim.migration_zk_version / VERSIONS_PER_CLAIM;
        let zk_version = claims * VERSIONS_PER_CLAIM + progress.kraft_metadata_offset as i32;
        self.migration = Some(Migration::new(progress, zk_version));
        Ok(zk_version)
    }

    fn take_over(
        &mut self,
        successor: BrokerId,
        highest_stamp: Option<i32>,
        zk_version: Option<i32>,
    ) -> Result<(), ClaimError> {
        match self.holder {
            Holder::Broker(broker_id) if broker_id == successor => Ok(()),
            Holder::Broker(_) | Holder::DeadBroker(_) => {
                Err(ClaimError::Raced("a broker is the controller".to_owned()))
            }
            _ if zk_version.is_some_and(|zk_version| zk_version != self.controller_epoch) => {
                Err(ClaimError::Raced("/controller_epoch moved".to_owned()))
            }
            Holder::Nobody | Holder::Quorum { .. } => {
                self.controller_epoch = self.controller_epoch.max(highest_stamp.unwrap_or(0)) + 1;
                self.holder = Holder::Broker(successor);
                self.migration = None;
                Ok(())
            }
        }
    }
}

/// ZooKeeper after the dual-write has written the difference to `wanted`, or only its first record.
fn mirror(zookeeper: &Image, wanted: &Image, is_partial: bool) -> Image {
    let mut records = repair(zookeeper, wanted, |_| true);
    if is_partial {
        records.truncate(1);
    }
    let mut after = replay(zookeeper, &records);
    // In ZooKeeper the partition epoch is the dataVersion, which counts writes.
    if let Some(new) = partition(&after) {
        let old = partition(zookeeper);
        let partition_epoch = old.map_or(0, |old| old.partition_epoch + i32::from(!is_same_but_local(old, new)));
        let directories = old.unwrap_or(new).directories.clone();
        let written = PartitionImage { partition_epoch, directories, ..new.clone() };
        after.topics.put_partition(PARTITION, written);
    }
    after
}

fn pad(zookeeper: &Image, pads: &[PartitionPad]) -> Image {
    let old = partition(zookeeper).expect("the topic is never deleted");
    let partition_epoch = pads.iter().map(|pad| pad.partition_epoch).fold(old.partition_epoch, i32::max);
    let mut after = zookeeper.clone();
    after.topics.put_partition(PARTITION, PartitionImage { partition_epoch, ..old.clone() });
    after
}

/// What the driver is told after a fault. None if the fault does not apply to this [`Work`], or if it equals another one there.
fn failure(work: &Work, delivery: Delivery) -> Option<Reply> {
    let cause = || "no answer".to_owned();
    let write_error = || match delivery {
        Delivery::Refused => CommitError::Unavailable(cause()),
        _ => CommitError::Unknown { from_unit: 0, cause: cause() },
    };
    let claim_error = || ClaimError::Unavailable(cause());
    Some(match (work, delivery) {
        (Work::Seize { .. }, Delivery::Late) => Reply::Claimed(Err(claim_error())),
        (Work::Transfer { .. }, Delivery::Late) => Reply::Transferred(Err(claim_error())),
        (Work::Initialize(_), Delivery::Late | Delivery::Refused | Delivery::ReplyLost) => {
            Reply::Initialized(Err(claim_error()))
        }
        (Work::Initialize(_), _) | (_, Delivery::Late) => return None,
        (Work::Apply { .. }, _) => Reply::Applied(Err(write_error())),
        (Work::Seize { .. }, Delivery::Partial) => Reply::Claimed(Err(claim_error())),
        (_, Delivery::Partial) => return None,
        (Work::Mark { .. }, _) => Reply::Marked(Err(write_error())),
        (Work::Pad { .. }, _) => Reply::Padded(Err(write_error())),
        (_, Delivery::RequestLost) => return None,
        (Work::Seize { .. } | Work::InheritClaim { .. }, _) => Reply::Claimed(Err(claim_error())),
        (Work::Transfer { .. }, _) => Reply::Transferred(Err(claim_error())),
        (_, Delivery::ReplyLost) => return None,
        (Work::Stage, _) => Reply::Staged(Err(LoadError::Unavailable(cause()))),
        (Work::Inspect, _) => Reply::Inspected(Err(NoAnswer(cause()))),
        (Work::CheckUndo { .. }, _) => Reply::UndoChecked(undo_findings(Destination::Unreachable(cause()))),
        (Work::Confirm, _) => Reply::Confirmed(false),
        (Work::Relist { .. }, _) => Reply::Listed(Err(LoadError::Unavailable(cause()))),
        (Work::ReadAhead { .. }, _) => Reply::ReadAhead(Err(NoAnswer(cause()))),
        (Work::Verify, _) => Reply::Verified(Verdict::NotComparable, Vec::new()),
        (Work::Commit { .. } | Work::Reload, _) => unreachable!("{work:?} is for the log"),
        (Work::Release { .. } | Work::RepeatElection { .. } | Work::CreatePlaceholder { .. } | Work::ListPushes, _) => {
            unreachable!("the model has no Apache Kafka brokers")
        }
    })
}

impl Model {
    /// ZooKeeper after the call, and the reply; none if the call's fault does not apply to its [`Work`].
    pub(super) fn call_zookeeper(&self, call: Call) -> Option<(ZooKeeper, Interned<Reply>)> {
        self.zookeeper.calls.get(call.clone(), || {
            let mut zookeeper = call.zookeeper.clone();
            let reply = match call.delivery {
                Delivery::Complete => self.perform(&mut zookeeper, &call),
                Delivery::Refused | Delivery::RequestLost | Delivery::Late => failure(&call.work, call.delivery)?,
                Delivery::Partial | Delivery::ReplyLost => {
                    let reply = failure(&call.work, call.delivery)?;
                    self.perform(&mut zookeeper, &call);
                    reply
                }
            };
            Some((zookeeper, self.zookeeper.replies.intern(reply)))
        })
    }

    fn perform(&self, zookeeper: &mut ZooKeeper, call: &Call) -> Reply {
        let is_partial = call.delivery == Delivery::Partial;
        match &*call.work {
            Work::Stage => Reply::Staged(Ok(Box::new(zookeeper.stage(&call.fleet)))),
            Work::Inspect => Reply::Inspected(Ok(zookeeper.inspect(&call.log))),
            Work::CheckUndo { .. } => Reply::UndoChecked(undo_findings(Destination::of(&zookeeper.inspect(&call.log)))),
            Work::Initialize(claimant) => Reply::Initialized(zookeeper.initialize(*claimant)),
            Work::Confirm => Reply::Confirmed(call.is_from_active),
            Work::Seize { kraft_epoch, controller_epoch_zk_version } => {
                Reply::Claimed(match zookeeper.seize(kraft_epoch.0, *controller_epoch_zk_version) {
                    Ok(()) if is_partial => Err(ClaimError::Unavailable("/migration was not written".to_owned())),
                    seized => seized.map(|()| zookeeper.own_migration_znode(*kraft_epoch)),
                })
            }
            Work::InheritClaim { kraft_epoch } => {
                let checked = zookeeper.check_adoption(kraft_epoch.0);
                Reply::Claimed(checked.map(|()| zookeeper.own_migration_znode(*kraft_epoch)))
            }
            Work::Relist { claim } => Reply::Listed(zookeeper.relist(claim)),
            Work::Apply { claim, plan } => Reply::Applied(zookeeper.check_fences(claim).map(|()| {
                zookeeper.image = self.images.intern(mirror(&zookeeper.image, &plan.image, is_partial));
                vec![Outcome::Committed(Position(0))]
            })),
            Work::Mark { claim, progress } => Reply::Marked(zookeeper.mark(claim, *progress)),
            Work::Pad { claim, pads } => Reply::Padded(zookeeper.check_fences(claim).map(|()| {
                zookeeper.image = self.images.intern(pad(&zookeeper.image, pads));
            })),
            Work::ReadAhead { .. } => Reply::ReadAhead(Ok(())),
            Work::Verify => {
                let is_equal = verify::are_equal(&verify::summarize(&zookeeper.image), &call.log.image);
                Reply::Verified(if is_equal { Verdict::Equal } else { Verdict::Different }, Vec::new())
            }
            Work::Transfer { successor, highest_stamp, controller_epoch_zk_version } => {
                let answers = call.fleet.brokers.get(successor).is_some_and(|broker| broker.unreachable.is_none());
                Reply::Transferred(match answers {
                    true => zookeeper.take_over(*successor, *highest_stamp, *controller_epoch_zk_version),
                    false => Err(ClaimError::Unavailable("the successor is down".to_owned())),
                })
            }
            work @ (Work::Commit { .. } | Work::Reload) => unreachable!("{work:?} is for the log"),
            Work::Release { .. } | Work::RepeatElection { .. } | Work::CreatePlaceholder { .. } | Work::ListPushes => {
                unreachable!("the model has no Apache Kafka brokers")
            }
        }
    }
}
