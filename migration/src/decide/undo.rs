//! The undo of a finalized migration: the checks, the first write of all metadata, and the return to `dual`. Pure.
//!
//! An undo is dual-write from an outdated or empty ZooKeeper ([`super::mirror`]). The quorum stays authoritative
//! throughout, so the controller is never paused, and an undo that fails or is canceled costs no metadata. A later
//! rollback compares both stores as usual. In `dual`, the same command names a ZooKeeper in place of one whose data is
//! lost.
//!
//! The danger is to the destination, because dual-write deletes every topic that the quorum does not have. An undo
//! therefore writes only to a ZooKeeper that is empty, or that this quorum has kept locked since the finalization
//! ([`Destination::of`]). That is checked for the command, and again before every claim (`is_destination_own`), since a
//! new leader may claim much later.
//!
//! The address is committed before the first write, so that every later leader continues with the same ZooKeeper. That
//! commit also keeps the highest controller epoch that any broker has seen. An empty ZooKeeper would otherwise start
//! counting again, and brokers would reject the controller after a rollback.
//!
//! MIGRATION is committed only after ZooKeeper has been written in full (`pump_undoing`). Brokers reconnect to
//! ZooKeeper when they see it, and an Apache Kafka broker that starts in migration mode reads its configs and ACLs
//! there. With a partial copy, it would apply its default retention to topics whose configs are missing.

use kedge_metadata_state::{
    image::ZkMigrationState,
    sidecar::MigrationPhase,
    undo::{self, UndoFacts},
};
use kedge_metadata_store::{ClaimError, Claimant, MigrationZnode};

use super::{
    Driver, Inspection, Work,
    mirror::{ClaimState, ClaimStep},
    wrong_state,
};
use crate::{
    codes,
    readiness::{Problem, is_our_progress},
    state::DriverState,
    undo::{ClusterIdZnode, DYNAMIC_QUORUM, Destination, UndoFindings, enabled_features, first_records},
};

/// An undo that waits for the result of its checks.
#[derive(Clone, Debug)]
pub(super) struct UndoCommand {
    pub(super) command_number: u64,
    zookeeper_connect: String,
}

impl Destination {
    /// Judges by the znodes that say who is in control. The caller still has to check that [`Destination::Empty`] has no other znode.
    pub fn of(inspection: &Inspection) -> Destination {
        let holder = &inspection.controller;
        let is_own_progress = match &inspection.migration {
            MigrationZnode::Absent | MigrationZnode::Empty => true,
            MigrationZnode::Content { progress, zk_version } => {
                is_our_progress(progress, *zk_version, None, &inspection.log_epochs, inspection.log_end_offset)
            }
        };
        // Without the lock, brokers may have run a cluster there since the finalization.
        Destination::Occupied(match (&inspection.cluster_id, holder.controller_id) {
            (ClusterIdZnode::Absent, _) => return Destination::Empty,
            (ClusterIdZnode::Other(cluster_id), _) => format!("it belongs to cluster {cluster_id}"),
            (ClusterIdZnode::Own, None) => "it has this cluster's ID, but /controller was deleted".to_owned(),
            (ClusterIdZnode::Own, Some(broker_id)) if holder.kraft_controller_epoch < 0 => {
                format!("it has this cluster's ID, but broker {broker_id} is the controller there")
            }
            (ClusterIdZnode::Own, Some(_)) if is_own_progress => return Destination::Own,
            (ClusterIdZnode::Own, Some(_)) => {
                "it has this cluster's ID, but another quorum wrote /migration".to_owned()
            }
        })
    }
}

impl Driver {
    pub(super) fn command_undo(&mut self, command_number: u64, zookeeper_connect: String) {
        let running = undo::facts(self.latest()).filter(|undo| undo.is_in_progress);
        let is_stalled = self.state == DriverState::Dual && self.mirror_problem().is_some();
        let reason = match running {
            Some(undo) if undo.zookeeper_connect == zookeeper_connect => {
                return self.accept(command_number, "the undo is already in progress");
            }
            Some(undo) if !is_stalled => {
                format!("an undo to {} is in progress; cancel it first", undo.zookeeper_connect)
            }
            None if self.state != DriverState::Final && !is_stalled => {
                format!("the state is {}, not final", self.status().word)
            }
            _ if self.undo_command.is_some() => "another undo is being checked".to_owned(),
            _ => {
                self.wake_at = None;
                self.undo_command = Some(UndoCommand { command_number, zookeeper_connect });
                return;
            }
        };
        self.refuse(command_number, vec![wrong_state(&reason)]);
    }

    pub(super) fn pump_undo_checks(&mut self) {
        if let Some(command) = &self.undo_command {
            self.send_zk(Work::CheckUndo { zookeeper_connect: command.zookeeper_connect.clone() });
        }
    }

    pub(super) fn undo_checked(&mut self, findings: &UndoFindings) {
        let Some(UndoCommand { command_number, zookeeper_connect }) = self.undo_command.take() else { return };
        let problems = findings.problems(self.latest(), self.settings.can_hold);
        if problems.iter().any(Problem::is_blocking) {
            return self.refuse(command_number, problems);
        }
        let is_dual = self.state == DriverState::Dual;
        let (next, configs) = match is_dual {
            true => {
                (DriverState::ReplacingZooKeeper, vec![undo::zookeeper_connect_record(Some(zookeeper_connect.clone()))])
            }
            false => (DriverState::StartingUndo, first_records(self.latest(), &zookeeper_connect)),
        };
        // The claim belongs to the former ZooKeeper, but brokers may have seen its epoch.
        let highest_epoch = self.highest_zk_controller_epoch().max(findings.highest_zk_controller_epoch());
        self.claim = None;
        self.mirror.forget();
        self.stored_topics = None;
        self.blocked.clear();
        let undo = UndoFacts { zookeeper_connect, replaced: findings.replaced_addresses(), is_in_progress: true };
        self.claiming = ClaimState::default();
        self.given_up = None;
        self.commit_and_go(next, None, |facts| {
            facts.undo = Some(Box::new(undo));
            // These two may describe another ZooKeeper.
            facts.migration_zk_version = None;
            facts.stored_topics_digest = None;
            if !is_dual {
                facts.without_brokers.clear();
            }
            facts.highest_zk_controller_epoch = highest_epoch;
        });
        self.to_commit[0].extend(configs);
        self.state_command = Some((command_number, "writing the metadata to ZooKeeper"));
    }

    /// Whether ZooKeeper is one that an undo has named, and that may still be empty.
    pub(super) fn is_filling_named_zookeeper(&self) -> bool {
        matches!(self.state, DriverState::Undoing | DriverState::Dual) && undo::is_in_progress(self.latest())
    }

    /// The dataVersion of `/migration`, if ZooKeeper has been written in full under the present claim.
    fn migration_zk_version_once_written(&self) -> Option<i32> {
        let is_written = self.mirror.lag().is_some() && self.zk_work.is_none() && !self.has_unrecorded_foreign_writes();
        self.claim.as_ref().filter(|_| is_written).map(|claim| claim.migration_zk_version)
    }

    /// Dual-write, and the replacement of its ZooKeeper.
    pub(super) fn pump_dual(&mut self) {
        if self.undo_command.is_some() {
            return self.pump_undo_checks();
        }
        let written = self.migration_zk_version_once_written();
        // From here on, an empty ZooKeeper is a new loss, and is not filled without another command.
        if written.is_some() && self.is_filling_named_zookeeper() && self.log_work.is_none() {
            let epoch = self.highest_zk_controller_epoch();
            self.commit_facts(None, |facts| {
                facts.migration_zk_version = written;
                facts.highest_zk_controller_epoch = epoch;
                facts.undo.iter_mut().for_each(|undo| undo.is_in_progress = false);
            });
        }
        self.pump_mirror();
    }

    /// Whether the claim may go on. This is checked before every claim, because ZooKeeper may have changed since the command.
    pub(super) fn is_destination_own(&mut self, inspection: &Inspection) -> bool {
        // The undo is committed by now, so an upgrade that this inspection has not seen will be refused.
        if self.state == DriverState::Undoing && inspection.is_quorum_dynamic {
            self.block(codes::DYNAMIC_QUORUM, DYNAMIC_QUORUM.to_owned());
            return false;
        }
        match Destination::of(inspection) {
            Destination::Own => return true,
            Destination::Empty => self.claiming.step = ClaimStep::Initialize,
            Destination::Occupied(why) | Destination::Unreachable(why) => {
                self.block(codes::UNDO_ZOOKEEPER_OCCUPIED, why);
            }
        }
        false
    }

    pub(super) fn initialization(&self) -> Work {
        Work::Initialize(Claimant {
            controller_id: self.settings.controller_id,
            kraft_epoch: self.kraft_epoch.expect("only a leader claims"),
            zk_controller_epoch: self.facts().highest_zk_controller_epoch.unwrap_or(0) + 1,
        })
    }

    pub(super) fn initialized(&mut self, result: Result<(), ClaimError>) {
        self.claiming.step = ClaimStep::Inspect;
        match result {
            Ok(()) => self.report("created the cluster in the empty ZooKeeper".to_owned()),
            Err(ClaimError::Refused(why)) => self.block(codes::UNDO_ZOOKEEPER_OCCUPIED, why),
            Err(error) => self.retry_later(error.to_string()),
        }
    }

    /// Returns to `dual` once ZooKeeper has been written in full. From there on, dual-write catches up as usual.
    pub(super) fn pump_undoing(&mut self) {
        let Some(migration_zk_version) = self.migration_zk_version_once_written() else { return self.pump_mirror() };
        // A feature may have been enabled between the checks and the commit that forbids it.
        if let Some(feature) = enabled_features(self.latest()).places.pop() {
            return self.block(codes::UNDO_FEATURES_ENABLED, feature);
        }
        let epoch = self.highest_zk_controller_epoch();
        self.commit_and_go(DriverState::Reopening, Some(ZkMigrationState::Migration), |facts| {
            facts.phase = MigrationPhase::Dual;
            facts.has_copied = true;
            facts.migration_zk_version = Some(migration_zk_version);
            facts.highest_zk_controller_epoch = epoch;
            facts.undo.iter_mut().for_each(|undo| undo.is_in_progress = false);
        });
        self.pump();
    }

    /// What was written to ZooKeeper stays there, under the quorum's claim.
    pub(super) fn command_cancel_undo(&mut self, command_number: u64) {
        if self.state != DriverState::Undoing {
            let reason = format!("no undo is in progress; the state is {}", self.status().word);
            return self.refuse(command_number, vec![wrong_state(&reason)]);
        }
        self.zk_work = None;
        self.blocked.clear();
        self.commit_and_go(DriverState::CancelingUndo, None, |facts| facts.undo = None);
        self.to_commit[0].push(undo::zookeeper_connect_record(None));
        self.state_command = Some((command_number, "the undo was canceled, and the migration stays finalized"));
    }
}
