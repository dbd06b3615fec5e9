//! The rollback, which returns the authority from the quorum to a ZooKeeper controller (Back0 to Back7). Pure.
//!
//! # What it guarantees
//!
//! The broker that becomes the controller (the *successor*) finds in ZooKeeper every change that the quorum committed,
//! except for what ZooKeeper cannot store, whose loss the operator must accept. Running brokers accept its requests,
//! without a restart. A rollback that cannot achieve that is abandoned, and the quorum stays in control.
//!
//! # The steps, and why they are in this order
//!
//! **Back1** commits the phase `RollingBack`. From then on no leader claims `/controller`. One that has to write
//! inherits the existing claim, which fails if a broker holds the role (`pump_claim`), so no failover can depose the
//! successor. [`super::ahead`] then does the slow reads while the cluster still works.
//!
//! **Back2** pauses the controller, before the last write to ZooKeeper. A change that was committed after that write
//! would be acknowledged and then lost. If it had shrunk an ISR, the successor could elect a replica that lacks
//! acknowledged records.
//!
//! **Back3** writes the outstanding changes, and then prepares for brokers that keep running. In ZooKeeper mode, the
//! partition epoch is the dataVersion of the `state` znode, but dual-write has merged changes, so that version can be
//! below the epoch that brokers hold. They would ignore the successor's requests, and their ISR changes would be
//! rejected. *Evening* therefore raises the leader epoch of each partition whose two numbers differ
//! ([`reconcile::evening`]). That raises its partition epoch too, so it is written to ZooKeeper first, and only then
//! does *padding* rewrite the `state` znodes until their dataVersions have caught up ([`reconcile::pads`]). Finally the
//! second reader, which shares no decoder with the writer, compares both stores. This catches a change that was in
//! flight when the pause began, an external write, and a bug in dual-write (the planted bug `PlanLeavesConfigsOut`).
//!
//! **Back4** commits PRE_MIGRATION, and only after an equal comparison (`verified`). This is the point of no return:
//! before it, `abandon` can resume the controller, and after it every leader only works towards Back5. It precedes the
//! transfer because brokers leave the metadata log only when the log itself says so, and because a new leader that
//! found MIGRATION could abandon the rollback and resume beside the successor.
//!
//! **Back5** asks the successor to take `/controller`, with an epoch above any that brokers have seen
//! (`highest_zk_controller_epoch`). `metadata/zookeeper/src/takeover.rs` explains that multi. The driver believes only
//! what it then reads in `/controller`, never the response, so it can repeat the request or choose another successor.
//! If no Kedge broker can take over, it deletes the claim and lets the Apache Kafka brokers hold an election
//! ([`super::deposed`]).
//!
//! In **Back6** each broker switches its metadata source by itself, and **Back7** returns the quorum to `prepared`.
//!
//! # Limits
//!
//! After Back4 the cluster has no active controller until some broker can take the role, and no timeout ends that.
//! Back0 ([`crate::rollback`]) therefore refuses to begin unless such a broker is running. An external write after the
//! comparison is not detected, and is in force afterwards like any write in ZooKeeper mode.

use std::collections::BTreeSet;

use kedge_metadata_state::{BrokerId, image::ZkMigrationState, sidecar::MigrationPhase};
use kedge_metadata_store::{ClaimError, CommitError};

use super::{Driver, Inspection, Listing, Work, deposed::Elections, wrong_state};
use crate::{
    codes,
    plural::counted,
    readiness::Problem,
    reconcile,
    rollback::{self, RollbackCommand, RollbackInput},
    state::{DriverState, MigrationState},
    verify::Verdict,
};

/// The rollback or the finalization is abandoned when this many comparisons have failed.
pub(super) const PROOFS_FAILED_MAX: u32 = 3;

/// What the driver remembers during a rollback.
#[derive(Clone, Debug, Default)]
pub(super) struct RollbackState {
    /// Back3: the leader epochs were bumped.
    pub(super) is_evened: bool,
    /// Back3: the brokers that have accepted every push, once that is known.
    pub(super) up_to_date_brokers: Option<BTreeSet<BrokerId>>,
    /// Back3: comparisons that did not end as equal.
    proofs_failed: u32,
    /// Back5: the last request to the successor failed.
    successor_failed: bool,
    /// Back5: the elections among Apache Kafka brokers.
    pub(super) elections: Elections,
}

impl RollbackState {
    /// Back3 has to be done again.
    pub(super) fn forget_evening(&mut self) {
        self.is_evened = false;
        self.up_to_date_brokers = None;
    }
}

impl Driver {
    /// Back0, from any state before `final`.
    pub(super) fn command_rollback(&mut self, command_number: u64, command: RollbackCommand) {
        use DriverState::*;
        self.hand_back.restarts = false;
        if self.facts().phase == MigrationPhase::RollingBack {
            return self.accept(command_number, "a rollback is already in progress");
        }
        match self.state {
            // Nothing was claimed, so the attempt just ends.
            Joining | Staging => {
                self.zk_work = None;
                self.end_attempt(None);
                self.state_command =
                    Some((command_number, "migration canceled; the ZooKeeper controller remains active"));
            }
            Seizing if self.must_claim_before_rollback() => {
                let why = self.why_stuck().unwrap_or_default();
                let reason =
                    format!("the quorum's claim of /controller may be in progress; retry when it completes ({why})");
                self.refuse(command_number, vec![wrong_state(&reason)]);
            }
            Seizing | Relisting => {
                self.zk_work = None;
                self.begin_rollback(&command);
                self.state_command =
                    Some((command_number, "nothing was copied yet; a broker will become the ZooKeeper controller"));
            }
            Dual | ClosingAhead | ClosingFlush | ClosingProof => {
                let problems = self.problems_of_rollback(&command);
                if !problems.is_empty() {
                    return self.refuse(command_number, problems);
                }
                if self.state != Dual {
                    self.zk_work = None;
                    self.finalize_failed(wrong_state("a rollback was requested"));
                }
                self.begin_rollback(&command);
                self.state_command = Some((command_number, "rolling back"));
            }
            Final => self.refuse(command_number, vec![needs_undo()]),
            _ => self.refuse(command_number, vec![wrong_state(&format!("the state is {}", self.status().word))]),
        }
    }

    fn problems_of_rollback(&self, command: &RollbackCommand) -> Vec<Problem> {
        let input =
            RollbackInput { command, fleet: &self.fleet, image: self.latest(), can_hold: self.settings.can_hold };
        rollback::problems(input).into_iter().chain(self.mirror_problem()).collect()
    }

    /// What a rollback would be refused with, apart from [`rollback::losses`], which takes longer to find out. None if there is
    /// nothing to roll back.
    pub fn rollback_problems(&self) -> Option<Vec<Problem>> {
        match self.state.word() {
            MigrationState::Joining | MigrationState::Copying => Some(Vec::new()),
            MigrationState::Dual => {
                Some(self.problems_of_rollback(&RollbackCommand { accept_loss: true, ..Default::default() }))
            }
            MigrationState::Final | MigrationState::Undoing => Some(vec![needs_undo()]),
            _ => None,
        }
    }

    /// Whether a claim may still be on its way to ZooKeeper, so that a rollback has to wait.
    ///
    /// If that claim arrived after the rollback had ended, it would depose the ZooKeeper controller, and no node would
    /// give `/controller` back. Only a claim that succeeds fences the earlier ones. While the content of ZooKeeper
    /// blocks every claim, the rollback is the operator's only way out, so it does not wait.
    pub(super) fn must_claim_before_rollback(&self) -> bool {
        self.state == DriverState::Seizing && self.claiming.may_have_sent && self.blocked.is_empty()
    }

    /// The epoch that the next ZooKeeper controller must exceed, because brokers reject requests with a lower one.
    ///
    /// It is the highest of three: the epoch in the facts, which covers the pushes to Apache Kafka brokers, the highest
    /// one in a `state` znode, and that of the current claim. ZooKeeper alone cannot say, because it may have been
    /// restored from a backup. None if neither of the first two is known.
    pub(super) fn highest_zk_controller_epoch(&self) -> Option<i32> {
        let known = self.facts().highest_zk_controller_epoch.max(self.highest_stamp)?;
        Some(self.claim.as_ref().map_or(known, |claim| claim.zk_controller_epoch.max(known)))
    }

    /// Records that epoch for a cluster that an older version migrated.
    pub(super) fn remember_zk_controller_epoch(&mut self) {
        let can_commit = self.state == DriverState::Dual && self.log_work.is_none() && self.claim.is_some();
        if can_commit
            && self.facts().highest_zk_controller_epoch.is_none()
            && let Some(epoch) = self.highest_zk_controller_epoch()
        {
            self.commit_facts(None, |facts| facts.highest_zk_controller_epoch = Some(epoch));
        }
    }

    /// Back1.
    fn begin_rollback(&mut self, command: &RollbackCommand) {
        let successor = rollback::successor(&self.fleet, command.successor, None);
        let without = command.without_brokers.iter().copied().collect();
        self.begin_ahead();
        self.rollback.forget_evening();
        self.rollback.proofs_failed = 0;
        self.commit_and_go(DriverState::GoingBack, None, |facts| {
            // Facts that an earlier version wrote do not say it.
            facts.has_copied |= facts.phase == MigrationPhase::Dual;
            facts.phase = MigrationPhase::RollingBack;
            facts.successor = successor;
            facts.blocked = None;
            facts.without_brokers = without;
            // An undo in `dual` has reached its ZooKeeper by now, and nothing would end it after the rollback.
            facts.undo.iter_mut().for_each(|undo| undo.is_in_progress = false);
        });
    }

    /// Back2 and Back3: with the controller paused, writes every committed change to ZooKeeper.
    pub(super) fn pump_flushing(&mut self) {
        self.pump_mirror();
        if self.is_flushed() {
            self.go(if self.rollback.is_evened { DriverState::Padding } else { DriverState::Evening });
            self.pump();
        }
    }

    /// Whether ZooKeeper has every committed change, no request to it is in flight, and all external writes are
    /// recorded.
    pub(super) fn is_flushed(&self) -> bool {
        let is_idle = self.zk_work.is_none() && self.wake_at.is_none() && !self.has_unrecorded_foreign_writes();
        is_idle && self.mirror.is_flushed()
    }

    pub(super) fn pump_evening(&mut self) {
        // The pushes first send the topics that they held back until ZooKeeper had them. Then they are listed, and they
        // stop before any leader epoch is raised.
        self.pump_pushes();
        if self.log_work.is_some() || !self.to_commit.is_empty() {
            return;
        }
        match self.has_migrating_apache_brokers() && self.rollback.up_to_date_brokers.is_none() {
            true => self.send_zk(Work::ListPushes),
            false => self.relist_or_flush(),
        }
    }

    pub(super) fn pump_padding(&mut self) {
        self.relist_or_flush();
    }

    fn relist_or_flush(&mut self) {
        match self.claim.clone() {
            Some(claim) => self.send_zk(Work::Relist { claim }),
            // Only [`DriverState::Flushing`] inherits a lost claim again.
            None => self.go(DriverState::Flushing),
        }
    }

    pub(super) fn evening_listed(&mut self, listing: &Listing) {
        let up_to_date = self.rollback.up_to_date_brokers.take().unwrap_or_default();
        let mut uneven = reconcile::uneven_partitions(self.latest(), &listing.tree);
        uneven.extend(self.partitions_of_outdated_leaders(&up_to_date));
        uneven.sort_unstable();
        uneven.dedup();
        self.mirror.listed(listing.tree.clone());
        self.report(format!("raising the leader epoch of {}", counted(uneven.len(), "partitions")));
        self.rollback.is_evened = true;
        self.to_commit = reconcile::evening(self.latest(), &uneven);
    }

    pub(super) fn padding_listed(&mut self, listing: &Listing) {
        let pads = reconcile::pads(self.latest(), &listing.tree);
        self.mirror.listed(listing.tree.clone());
        match self.claim.clone() {
            _ if pads.is_empty() => self.go(DriverState::Proving),
            Some(claim) => {
                self.report(format!("raising the data version of {} partition state znodes", pads.len()));
                self.send_zk(Work::Pad { claim, pads });
            }
            None => self.go(DriverState::Flushing),
        }
    }

    pub(super) fn padded(&mut self, padded: Result<(), CommitError>) {
        match padded {
            Ok(()) if self.state == DriverState::ReadingAhead => {}
            Err(error) if self.state == DriverState::ReadingAhead => self.mirror_failed(error),
            Ok(()) => self.go(DriverState::Proving),
            Err(error) => {
                self.go(DriverState::Flushing);
                self.mirror_failed(error);
            }
        }
    }

    pub(super) fn verified(&mut self, verdict: Verdict, why: Vec<String>) {
        match (self.state, verdict) {
            (DriverState::Proving, Verdict::Equal) => {
                // Back4: once this is committed, ZooKeeper is authoritative.
                let epoch = self.highest_zk_controller_epoch();
                self.commit_and_go(DriverState::Returning, Some(ZkMigrationState::PreMigration), |facts| {
                    facts.highest_zk_controller_epoch = epoch;
                });
            }
            (DriverState::Proving, verdict) => {
                self.rollback.proofs_failed += 1;
                if self.rollback.proofs_failed >= PROOFS_FAILED_MAX {
                    return self.abandon(not_proved(verdict, why));
                }
                self.mirror.distrust();
                self.go(DriverState::Flushing);
            }
            (DriverState::ClosingProof, verdict) => self.closing_verified(verdict, why),
            _ => {}
        }
    }

    /// Returns to `dual`. That is safe before Back4, because the quorum has been authoritative all along.
    pub(super) fn abandon(&mut self, problem: Problem) {
        self.zk_work = None;
        self.mirror.distrust();
        self.report(format!("the rollback was abandoned: {problem}"));
        let code = problem.code;
        self.given_up = Some(problem);
        self.commit_and_go(DriverState::Abandoning, None, |facts| {
            facts.phase = MigrationPhase::Dual;
            facts.successor = None;
            facts.blocked = Some(code.to_string());
        });
    }

    /// Back5: reads who holds `/controller`. Until a broker does, each read is followed by a request to the successor.
    pub(super) fn pump_transfer(&mut self) {
        if self.log_work.is_none() {
            self.send_zk(Work::Inspect);
        }
    }

    pub(super) fn transfer_inspected(&mut self, inspection: &Inspection) {
        let controller = &inspection.controller;
        self.blocked.retain(|problem| ![codes::CONTROLLER_EPOCH_TOO_LOW, codes::CONTROL_LOST].contains(&problem.code));
        match controller.controller_id {
            // Back6 and Back7: the brokers watch `/controller` and switch their source, so the attempt is over.
            Some(controller_id) if controller.kraft_controller_epoch < 0 => {
                if let Some((epoch, required)) =
                    inspection.controller_epoch.zip(self.facts().highest_zk_controller_epoch)
                    && epoch < required
                {
                    let place = format!("broker {controller_id} has epoch {epoch}, at least {required} is required");
                    return self.block(codes::CONTROLLER_EPOCH_TOO_LOW, place);
                }
                if self.replace_deposed_controller(controller_id, inspection) {
                    return;
                }
                // A crashed successor keeps `/controller` until its session expires. The brokers then elect another
                // controller without the quorum.
                self.report(match self.rollback.successor_failed {
                    false => format!("broker {controller_id} is the ZooKeeper controller"),
                    true => format!(
                        "broker {controller_id} became the ZooKeeper controller but did not answer. If it has crashed, \
                         another broker takes over when its session expires (zookeeper.session.timeout.ms)"
                    ),
                });
                self.end_attempt(inspection.controller_epoch.filter(|_| self.rollback.elections.were_repeated()));
            }
            None => self.await_election(inspection),
            // This controller was replaced without knowing it, and the claim may be that of a later migration.
            Some(_) if self.kraft_epoch.is_some_and(|own| own.0 < controller.kraft_controller_epoch) => {
                self.block(codes::CONTROL_LOST, format!("KRaft epoch {}", controller.kraft_controller_epoch));
            }
            Some(_) if self.is_placeholder_new(inspection) => {
                self.retry_later("prompting the brokers to elect a controller")
            }
            Some(_) => self.ask_successor(inspection.controller_epoch_zk_version),
        }
    }

    pub(super) fn has_apache_brokers_on_zookeeper(&self) -> bool {
        self.fleet.brokers.values().any(|broker| broker.kind.is_apache_on_zookeeper())
    }

    fn ask_successor(&mut self, controller_epoch_zk_version: Option<i32>) {
        let named = self.facts().successor;
        let failed = named.filter(|_| self.rollback.successor_failed);
        // They need not answer: they campaign when they see `/controller` being deleted.
        let has_apache_brokers = self.has_apache_brokers_on_zookeeper();
        match rollback::successor(&self.fleet, named, failed) {
            None => match controller_epoch_zk_version.filter(|_| has_apache_brokers) {
                Some(controller_epoch_zk_version) => {
                    self.rollback.successor_failed = false;
                    let highest_stamp = self.highest_zk_controller_epoch();
                    self.send_zk(Work::Release { highest_stamp, controller_epoch_zk_version });
                }
                None => self.retry_later(codes::row(codes::NO_SUCCESSOR).title),
            },
            Some(successor) if named == Some(successor) => {
                self.rollback.successor_failed = false;
                let highest_stamp = self.highest_zk_controller_epoch();
                self.send_zk(Work::Transfer { successor, highest_stamp, controller_epoch_zk_version });
            }
            // A hold is being committed. ZooKeeper is inspected again afterwards.
            Some(_) if self.log_work.is_some() => {}
            Some(successor) => {
                self.rollback.successor_failed = false;
                self.report(format!("broker {successor} was chosen as the next ZooKeeper controller"));
                self.commit_facts(None, |facts| facts.successor = Some(successor));
            }
        }
    }

    pub(super) fn transferred(&mut self, result: Result<(), ClaimError>) {
        if let Err(error) = result {
            self.rollback.successor_failed = true;
            self.retry_later(error.to_string());
        }
    }

    pub(super) fn released(&mut self, result: Result<(), ClaimError>) {
        match result {
            Ok(()) => self.report("deleted /controller and /migration; the brokers elect a controller".to_owned()),
            Err(error) => self.retry_later(error.to_string()),
        }
    }

    pub(super) fn rollback_pending(&self) -> Vec<String> {
        let facts = self.facts();
        if self.state != DriverState::Prepared || facts.generation == 0 {
            return Vec::new();
        }
        rollback::pending(&self.fleet, &facts.without_brokers, facts.highest_zk_controller_epoch)
    }

    /// Back7: back to `prepared`. The metadata log keeps its content; wiping it would crash observers.
    ///
    /// `last_epoch` is that of a repeated election. The fleet may still show the winner of the one before it, which
    /// must not count.
    fn end_attempt(&mut self, last_epoch: Option<i32>) {
        self.rollback.elections = Elections::default();
        self.commit_and_go(DriverState::Ending, None, |facts| {
            facts.phase = MigrationPhase::Prepared;
            facts.migration_zk_version = None;
            facts.highest_zk_controller_epoch = facts.highest_zk_controller_epoch.max(last_epoch);
            facts.successor = None;
        });
    }
}

fn needs_undo() -> Problem {
    wrong_state("the state is final; run kedge migrate undo first")
}

/// The problem for a comparison that did not end as equal, with the second reader's reasons.
pub(super) fn not_proved(verdict: Verdict, why: Vec<String>) -> Problem {
    Problem::new(if verdict == Verdict::Different { codes::NOT_EQUAL } else { codes::NOT_COMPARABLE }, why)
}
