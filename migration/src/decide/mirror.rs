//! The claim of the controller role, and dual-write, which keeps ZooKeeper equal to the metadata log (Fwd4 to Fwd6).
//! Pure.
//!
//! This is the main argument for dual-write. `metadata/zookeeper/src/mirror.rs` has that for the writes themselves, and
//! [`super`] that for the order of a claim.
//!
//! # What it guarantees
//!
//! The quorum writes only committed metadata to ZooKeeper. Once ZooKeeper answers and the changes stop, it has
//! everything of the latest image that it can store. The position in `/migration` is recorded only when ZooKeeper has
//! reached it. An external write that was detected is committed in the facts before it is overwritten. No commit of the
//! quorum waits for ZooKeeper, so an outage of ZooKeeper stops only dual-write.
//!
//! # Why that holds
//!
//! There is no queue of writes that a failover could lose. [`crate::reconcile::MirrorQueue`] holds the latest committed
//! image and the image that ZooKeeper is known to hold, and each write is the difference between the two. Whenever the
//! second is in doubt, the driver discards it and reads ZooKeeper again: after a new claim, a conflict, or a write with
//! an unknown outcome (`mirror_failed`). So a lost write, a half-applied write of a crashed leader and an external
//! write are all repaired by the same code.
//!
//! `pump_mirror` takes the first of these steps that is due: claim, wait for external writes to be committed, read,
//! write, and record the position in `/migration`.
//!
//! - The read follows the claim. Until the claim, the previous leader can still write. It writes committed metadata,
//!   but possibly older than the image of the new leader, which would never look at that znode again.
//! - A write counts as done only when ZooKeeper has confirmed it. If a lost response counted, later differences would
//!   be computed from metadata that ZooKeeper lacks (the planted bug `DriverTrustsSilence`).
//! - The position is recorded last. A rollback and a finalization wait for it, and the next leader uses it to tell its
//!   predecessor's writes from external ones.
//!
//! Before a claim, `inspected` checks that ZooKeeper has this cluster's ID, and that `/migration` names a position of
//! this metadata log. Without the second check, a quorum that was formatted again could take over from the lost one,
//! and treat a ZooKeeper that lacks that quorum's last changes as complete.
//!
//! # Limits
//!
//! ZooKeeper lags behind, and changes that cancel each other out never reach it. Its dataVersions therefore fall behind
//! the partition epochs, which a rollback has to correct ([`super::back`]). An external write is normally overwritten,
//! not adopted. The exception is a block of producer IDs (`raise_producer_ids`).

use kedge_metadata_state::{
    SidecarRecord,
    records::{MetadataRecord, ProducerIdsRecord},
    sidecar::{DeposedController, ForeignWrite, MigrationPhase},
};
use kedge_metadata_store::{
    Claim, ClaimError, CommitError, LoadError, Outcome, Progress,
    planted::{PlantedBug, has_bug},
};

use super::{Driver, Inspection, Listing, LogWork, Work};
use crate::{
    codes::{self, Code},
    fleet::NoAnswer,
    readiness::{MigrationZnode, Problem, is_our_progress},
    state::DriverState,
    undo::ClusterIdZnode,
};

/// How much of a refused record is shown: it may have been refused for its size.
const RECORD_CHARS_MAX: usize = 300;

/// The next step of claiming the controller role in ZooKeeper.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum ClaimStep {
    #[default]
    Inspect,
    /// In an undo: ZooKeeper has no cluster yet.
    Initialize,
    /// An Apache Kafka process holds the role. A claim at this version can depose no other.
    RecordDeposed {
        process: DeposedController,
        controller_epoch_zk_version: i32,
    },
    Confirm {
        controller_epoch_zk_version: i32,
    },
    Seize {
        controller_epoch_zk_version: i32,
    },
}

/// What the driver remembers while it claims the controller role.
#[derive(Clone, Debug, Default)]
pub(super) struct ClaimState {
    pub(super) step: ClaimStep,
    /// In `Seizing`: this controller, or one before it, may have sent a claim that ZooKeeper has not applied yet.
    pub(super) may_have_sent: bool,
}

impl Driver {
    /// Takes the next step of a claim: inspect ZooKeeper, confirm the leadership, claim. [`super`] explains that order.
    ///
    /// Once a rollback is committed, a leader only inherits the existing claim. A new claim could depose the broker to
    /// which its predecessor has just given the role.
    pub(super) fn pump_claim(&mut self) {
        if self.zk_work.is_some() {
            return;
        }
        let kraft_epoch = self.kraft_epoch.expect("only a leader claims");
        if self.facts().phase == MigrationPhase::RollingBack {
            return self.send_zk(Work::InheritClaim { kraft_epoch });
        }
        // The copy depends on the state of the brokers, which a new leader has not seen yet.
        if self.state == DriverState::Seizing && self.fleet.brokers.is_empty() {
            return;
        }
        self.claiming.may_have_sent |= matches!(self.claiming.step, ClaimStep::Seize { .. });
        let work = match self.claiming.step {
            ClaimStep::Inspect => Work::Inspect,
            ClaimStep::Initialize => self.initialization(),
            ClaimStep::RecordDeposed { process, controller_epoch_zk_version } => {
                if !self.record_deposed(process) {
                    return;
                }
                self.claiming.step = ClaimStep::Confirm { controller_epoch_zk_version };
                Work::Confirm
            }
            ClaimStep::Confirm { .. } => Work::Confirm,
            ClaimStep::Seize { controller_epoch_zk_version } => {
                Work::Seize { kraft_epoch, controller_epoch_zk_version }
            }
        };
        self.send_zk(work);
    }

    pub(super) fn inspected(&mut self, inspected: Result<Inspection, NoAnswer>) {
        let inspection = match inspected {
            Ok(inspection) => inspection,
            Err(NoAnswer(reason)) => return self.retry_later(reason),
        };
        let is_own = match self.is_filling_named_zookeeper() {
            true => self.is_destination_own(&inspection),
            false => self.is_own_cluster(&inspection),
        };
        if !is_own {
            return;
        }
        if self.state == DriverState::Transferring {
            return self.transfer_inspected(&inspection);
        }
        let stale = match &inspection.migration {
            MigrationZnode::Absent | MigrationZnode::Empty => None,
            MigrationZnode::Content { progress, zk_version } => {
                let bound = self.facts().migration_zk_version;
                let (epochs, end_offset) = (&inspection.log_epochs, inspection.log_end_offset);
                let is_ours = is_our_progress(progress, *zk_version, bound, epochs, end_offset);
                (!is_ours).then(|| format!("/migration: {progress:?}, version {zk_version}"))
            }
        };
        if let Some(found) = stale {
            return self.block(codes::STALE_MIGRATION, found);
        }
        let Some(controller_epoch_zk_version) = inspection.controller_epoch_zk_version else {
            return self.block(codes::NO_CONTROLLER_EPOCH, "/controller_epoch".to_owned());
        };
        self.blocked.retain(|problem| ![codes::STALE_MIGRATION, codes::NO_CONTROLLER_EPOCH].contains(&problem.code));
        if self.kraft_epoch.is_some_and(|own| inspection.controller.kraft_controller_epoch < own.0) {
            self.blocked.retain(|problem| problem.code != codes::CONTROL_LOST);
        }
        self.claiming.step = match self.apache_controller(&inspection) {
            Some(process) => ClaimStep::RecordDeposed { process, controller_epoch_zk_version },
            None => ClaimStep::Confirm { controller_epoch_zk_version },
        };
    }

    /// Blocks unless ZooKeeper holds this cluster. Nothing else that an inspection has found means anything before that is known.
    fn is_own_cluster(&mut self, inspection: &Inspection) -> bool {
        match &inspection.cluster_id {
            ClusterIdZnode::Own => {
                self.blocked.retain(|problem| ![codes::OTHER_CLUSTER, codes::NO_CLUSTER].contains(&problem.code));
                return true;
            }
            ClusterIdZnode::Other(found) => self.block(codes::OTHER_CLUSTER, self.other_cluster(found)),
            ClusterIdZnode::Absent => {
                self.block(
                    codes::NO_CLUSTER,
                    format!("controller {} finds no /cluster/id", self.settings.controller_id),
                );
            }
        }
        false
    }

    pub(super) fn other_cluster(&self, found: &str) -> String {
        format!("controller {} finds cluster {found}", self.settings.controller_id)
    }

    pub(super) fn confirmed(&mut self, is_leader: bool) {
        match self.claiming.step {
            ClaimStep::Confirm { controller_epoch_zk_version } if is_leader => {
                self.claiming.step = ClaimStep::Seize { controller_epoch_zk_version };
            }
            _ => {
                self.claiming.step = ClaimStep::Inspect;
                self.retry_later("a majority of the voters has not confirmed this controller as the leader");
            }
        }
    }

    pub(super) fn claimed(&mut self, claimed: Result<Claim, ClaimError>) {
        self.claiming.step = ClaimStep::Inspect;
        match claimed {
            Ok(claim) => {
                self.blocked.clear();
                self.retry_ms = 0;
                self.report(format!(
                    "claimed the controller role in ZooKeeper with controller epoch {}",
                    claim.zk_controller_epoch
                ));
                self.claim = Some(claim);
                self.claiming.may_have_sent = false;
                self.mirror.forget();
                if self.state == DriverState::Seizing {
                    self.go(DriverState::Relisting);
                }
            }
            Err(ClaimError::Unavailable(reason)) => self.retry_later(reason),
            Err(ClaimError::Raced(reason)) => {
                self.retry_later(format!("ZooKeeper changed while the controller role was being claimed: {reason}"))
            }
            Err(ClaimError::Superseded { kraft_controller_epoch }) => {
                self.block(codes::CONTROL_LOST, format!("KRaft epoch {kraft_controller_epoch}"));
            }
            // If another quorum's `/migration` is the cause, the next inspection reports it with its own code.
            Err(ClaimError::Refused(reason)) => {
                // ZooKeeper would refuse an earlier claim too. A rollback must not wait for one that can never succeed.
                self.claiming.may_have_sent = false;
                self.retry_later(reason);
            }
        }
    }

    /// Reports a problem with the content of ZooKeeper, and checks again later.
    pub(super) fn block(&mut self, code: Code, place: String) {
        let problem = Problem::new(code, [place]);
        self.report(problem.to_string());
        self.blocked = vec![problem];
        self.wait("the blocking problems will be checked again");
    }

    /// Takes the next step of dual-write: claim, read, write, or record the position in `/migration`.
    pub(super) fn pump_mirror(&mut self) {
        if self.zk_work.is_some() || self.wake_at.is_some() {
            return;
        }
        let Some(claim) = self.claim.clone() else { return self.pump_claim() };
        if self.has_unrecorded_foreign_writes() {
            return;
        }
        // If an operator deletes `/controller`, an Apache Kafka broker takes it at once. The next read then finds the
        // claim lost.
        let is_deposed =
            self.fleet.zookeeper_controller.take_if(|(_, epoch)| *epoch > claim.zk_controller_epoch).is_some();
        if is_deposed || self.mirror.needs_listing() || self.full_diff_at().is_some_and(|due| due <= self.now) {
            return self.send_zk(Work::Relist { claim });
        }
        if let Some(plan) = self.mirror.next_plan(self.settings.can_hold) {
            return self.send_zk(Work::Apply { claim, plan });
        }
        if let Some(at) = self.mirror.to_mark() {
            let progress = Progress {
                kraft_controller_id: self.settings.controller_id,
                kraft_controller_epoch: claim.kraft_epoch.0,
                kraft_metadata_offset: at.last_offset,
                kraft_metadata_epoch: at.leader_epoch,
            };
            self.marking = Some(at);
            self.send_zk(Work::Mark { claim, progress });
        }
    }

    /// Why ZooKeeper cannot be brought up to date, which both a rollback and a finalization begin with. Lag alone is no
    /// reason, because a busy cluster always has some.
    pub(super) fn mirror_problem(&self) -> Option<Problem> {
        if let Some(why) = &self.fleet.zookeeper_silence {
            return Some(Problem::new(codes::ZOOKEEPER_SILENT, [why.clone()]));
        }
        let lag = self.mirror.lag();
        if self.claim.is_some() && lag.is_some_and(|lag| lag == 0 || !self.is_stuck()) {
            return None;
        }
        let lag = lag.map_or("unknown".to_owned(), |lag| lag.to_string());
        let claimed = if self.claim.is_some() { "claimed" } else { "not claimed" };
        let why = self.why_stuck().map(|why| format!(": {why}")).unwrap_or_default();
        Some(Problem::new(codes::MIRROR_BEHIND, [format!("controller role {claimed}, lag {lag}{why}")]))
    }

    /// What blocks dual-write, or else what it waits for.
    pub(super) fn why_stuck(&self) -> Option<String> {
        self.blocked.first().map(ToString::to_string).or_else(|| self.waiting.clone())
    }

    /// The lag is not known yet, but will be soon: the claim or the first read is in progress, and nothing has failed.
    pub(super) fn is_mirror_beginning(&self) -> bool {
        let is_well = !self.is_stuck() && self.fleet.zookeeper_silence.is_none();
        self.state == DriverState::Dual && self.mirror.lag().is_none() && is_well
    }

    /// Something went wrong, and is tried again later.
    fn is_stuck(&self) -> bool {
        self.wake_at.is_some() || !self.blocked.is_empty()
    }

    /// Whether external writes wait to be committed in the facts. Any commit of facts that is in flight may have some.
    pub(super) fn has_unrecorded_foreign_writes(&self) -> bool {
        !self.foreign_writes.is_empty() || matches!(self.log_work, Some((_, LogWork::Facts(_))))
    }

    /// A periodic read has found a znode that cannot be decoded. Dual-write continues from the content that it knew.
    fn unreadable_while_followed(&mut self, problem: Problem) {
        self.listed_at = self.now;
        self.report(problem.to_string());
        self.blocked = vec![problem];
    }

    fn found_foreign_writes(&mut self, found: &[ForeignWrite]) {
        for write in found {
            self.report(format!("external write to ZooKeeper: {write}"));
        }
        self.foreign_writes.extend_from_slice(found);
    }

    /// A broker before Apache Kafka 3.0 takes its producer IDs from ZooKeeper, if it is started by mistake. Dual-write cannot take that
    /// back, because producers may use them. So the quorum skips them instead.
    pub(super) fn raise_producer_ids(&mut self) {
        let is_mirroring =
            matches!(self.state, DriverState::Dual | DriverState::ClosingAhead | DriverState::ClosingFlush);
        if !is_mirroring || self.log_work.is_some() {
            return;
        }
        let higher = self.higher_producer_id.take().filter(|next| *next > self.latest().next_producer_id);
        let Some(next_producer_id) = higher else { return };
        self.report(format!(
            "raising the next producer ID to {next_producer_id}, because ZooKeeper has handed out the IDs below"
        ));
        let record = ProducerIdsRecord { broker_id: -1, broker_epoch: -1, next_producer_id };
        // With the facts, the entry is not empty if the controller has passed this ID meanwhile and leaves the record out.
        let records = vec![MetadataRecord::ProducerIds(record).into(), SidecarRecord::Migration(self.facts()).into()];
        self.send_log(LogWork::Facts(None), Work::Commit { batches: vec![records] });
    }

    pub(super) fn listed(&mut self, listed: Result<Listing, LoadError>) {
        let listing = match listed {
            Ok(listing) => listing,
            // The read begins with a check of the claim, which may be what has failed. Claiming again is idempotent.
            Err(LoadError::Unavailable(reason) | LoadError::Refused(reason)) => return self.lose_claim(reason),
            Err(LoadError::Bad(bad)) => {
                let problem = Problem::new(codes::BAD_ZNODES, bad.iter().map(ToString::to_string));
                return match self.state {
                    DriverState::Relisting => self.hand_back(codes::CHANGED_SINCE_STAGING, &[problem]),
                    DriverState::Dual if !self.mirror.needs_listing() => self.unreadable_while_followed(problem),
                    _ => self.block(codes::BAD_ZNODES, problem.places.join(", ")),
                };
            }
        };
        self.retry_ms = 0;
        self.listed_at = self.now;
        self.highest_stamp = Some(listing.highest_stamp);
        // Every znode could be decoded this time.
        self.blocked.retain(|problem| problem.code != codes::BAD_ZNODES);
        // Before the copy, ZooKeeper is authoritative, so whatever was written to it is copied and not reported.
        if self.state != DriverState::Relisting {
            self.found_foreign_writes(&listing.foreign_writes);
            self.higher_producer_id =
                Some(listing.tree.next_producer_id).filter(|next| *next > self.latest().next_producer_id);
        }
        match self.state {
            DriverState::Relisting => self.copy(&listing),
            DriverState::ReadingAhead => self.listed_ahead(&listing),
            DriverState::Evening => self.evening_listed(&listing),
            DriverState::Padding => self.padding_listed(&listing),
            _ => self.mirror.listed(listing.tree),
        }
    }

    pub(super) fn applied(&mut self, applied: Result<Vec<Outcome>, CommitError>) {
        match applied {
            Ok(outcomes) if outcomes.iter().all(|outcome| matches!(outcome, Outcome::Committed(_))) => {
                self.retry_ms = 0;
                self.blocked.clear();
                // A read or a new claim cannot have come in between, because requests to ZooKeeper run one at a time.
                self.mirror.applied();
            }
            Ok(outcomes) => self.mirror_refused(&outcomes),
            Err(CommitError::Unknown { .. } | CommitError::Unavailable(_))
                if has_bug(PlantedBug::DriverTrustsSilence) =>
            {
                self.mirror.applied();
            }
            Err(error) => self.mirror_failed(error),
        }
    }

    /// ZooKeeper has not taken the whole write, so it is read again. After a conflict with an external write, the next
    /// difference repairs that. Metadata that no znode can hold blocks dual-write until it is changed.
    fn mirror_refused(&mut self, outcomes: &[Outcome]) {
        self.mirror.distrust();
        self.setbacks += 1;
        let refused = outcomes.iter().filter_map(|outcome| match outcome {
            Outcome::NotHeld(record) => {
                Some(format!("ZooKeeper cannot store {:.RECORD_CHARS_MAX$}", record.to_string()))
            }
            Outcome::TooLarge => Some("the data exceeds the maximum size of a znode".to_owned()),
            Outcome::Committed(_) | Outcome::Conflict { .. } => None,
        });
        match refused.reduce(|all, next| format!("{all}; {next}")) {
            Some(refused) => self.block(codes::MIRROR_REFUSED, refused),
            None => self.retry_later("an external write to ZooKeeper caused a conflict; repairing the differences"),
        }
    }

    pub(super) fn marked(&mut self, marked: Result<i32, CommitError>) {
        let at = self.marking.take();
        match (marked, at, &mut self.claim) {
            (Ok(migration_zk_version), Some(at), Some(claim)) => {
                claim.migration_zk_version = migration_zk_version;
                self.retry_ms = 0;
                self.mirror.marked(at);
            }
            (Ok(_), _, _) => {}
            // The write may have raised the dataVersion of `/migration`, which is part of the claim. Claiming again
            // finds out.
            (Err(CommitError::Unknown { cause, .. }), _, _) => self.lose_claim(cause),
            (Err(error), _, _) => self.mirror_failed(error),
        }
    }

    pub(super) fn mirror_failed(&mut self, error: CommitError) {
        match error {
            CommitError::Unavailable(reason) => {
                self.mirror.retry();
                self.retry_later(reason);
            }
            CommitError::Unknown { cause, .. } => {
                self.mirror.distrust();
                self.retry_later(cause);
            }
            CommitError::Fenced => self.lose_claim(
                "ZooKeeper rejected a write because the quorum's claim of the controller role is outdated".to_owned(),
            ),
        }
    }

    fn lose_claim(&mut self, reason: String) {
        self.claim = None;
        self.claiming.step = ClaimStep::Inspect;
        self.mirror.forget();
        self.retry_later(reason);
    }
}
