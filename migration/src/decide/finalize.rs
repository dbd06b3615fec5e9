//! The finalization, which ends dual-write. Pure.
//!
//! POST_MIGRATION is committed only when every broker follows the metadata log, apart from those that the operator has
//! declared dead, and when both stores were found equal. The order is: pause the controller, write the outstanding
//! changes, compare, commit, and close the ZooKeeper session. Until the commit, any failure or failover returns to
//! `dual`.
//!
//! The comparison is the last chance to notice that the quorum lacks something, because operators shut ZooKeeper down
//! afterwards. For example, an old broker may have taken producer IDs there, which the quorum would hand out again.
//! Without the pause, a busy cluster would never compare as equal.
//!
//! Two conditions are checked again just before the commit, because they can change after the command was accepted. An
//! Apache Kafka broker that has restarted in migration mode would get no more metadata, since the pushes end with
//! dual-write (`closing_verified`). And a hold, for example from the guard rails, must stop the finalization even if it
//! came second (`give_up_finalization_if_held`).
//!
//! `/controller` and `/migration` stay in ZooKeeper. A broker that is started in ZooKeeper mode by mistake therefore
//! cannot become the controller, and elect leaders from outdated ISRs.

use std::collections::BTreeSet;

use kedge_metadata_state::{BrokerId, image::ZkMigrationState, sidecar::MigrationPhase};

use super::{
    Action, Driver,
    back::{PROOFS_FAILED_MAX, not_proved},
    wrong_state,
};
use crate::{codes, readiness::Problem, state::DriverState, verify::Verdict};

/// How a comparison names a difference in the next producer ID.
const PRODUCER_IDS_DIFFER: &str = "producer-ids next";

/// What the driver remembers while it finalizes.
#[derive(Clone, Debug, Default)]
pub(super) struct FinalizeState {
    /// The commands that wait for the outcome: the one that began the finalization, and its repetitions.
    pub(super) commands: Vec<u64>,
    /// Comparisons that had to be repeated.
    proofs_failed: u32,
}

impl Driver {
    /// A refusal lists every problem.
    pub(super) fn command_finalize(&mut self, command_number: u64) {
        if self.state == DriverState::Final {
            return self.accept(command_number, "the migration is already finalized");
        }
        if !self.finalize.commands.is_empty() {
            return self.finalize.commands.push(command_number);
        }
        if self.state != DriverState::Dual {
            return self.refuse(command_number, vec![wrong_state(&format!("the state is {}", self.status().word))]);
        }
        let problems = self.finalize_problems();
        if !problems.is_empty() {
            return self.refuse(command_number, problems);
        }
        self.finalize = FinalizeState { commands: vec![command_number], proofs_failed: 0 };
        self.begin_ahead();
        self.go(DriverState::ClosingAhead);
    }

    fn finalize_problems(&self) -> Vec<Problem> {
        let facts = self.facts();
        let unswitched = self.fleet.brokers.iter().filter(|(broker_id, broker)| {
            // `--without-broker` is for dead brokers, and Apache Kafka does not switch by itself when it returns.
            let has_returned = broker.kind.is_apache_on_zookeeper() && (broker.is_alive || broker.has_ephemeral);
            !broker.follows_log && (has_returned || !facts.without_brokers.contains(broker_id))
        });
        let unswitched = unswitched.map(|(broker_id, _)| *broker_id).chain(self.registered_in_migration_mode());
        let mut problems = vec![Problem::new(codes::HELD, facts.holding.clone()), not_switched(unswitched.collect())];
        problems.extend(self.mirror_problem());
        let unready = self.fleet.controllers.iter().filter(|(_, is_ready)| !**is_ready);
        problems.push(Problem::new(
            codes::CONTROLLER_NOT_READY,
            unready.map(|(controller_id, _)| format!("controller {controller_id}")),
        ));
        problems.retain(|problem| problem.count > 0);
        problems
    }

    /// The Apache Kafka brokers whose registration needs pushes, except for those that the operator has accepted as dead.
    fn registered_in_migration_mode(&self) -> BTreeSet<BrokerId> {
        let without = self.facts().without_brokers;
        let migrating = self.latest().cluster.apache_brokers_in_migration_mode();
        let counted = migrating.filter(|broker| !broker.fenced || !without.contains(&broker.broker_id));
        counted.map(|broker| broker.broker_id).collect()
    }

    pub(super) fn pump_closing(&mut self) {
        self.pump_mirror();
        if self.is_flushed() {
            self.go(DriverState::ClosingProof);
            self.pump();
        }
    }

    pub(super) fn closing_verified(&mut self, verdict: Verdict, why: Vec<String>) {
        // A broker may have been restarted in migration mode between the command and the pause.
        let unswitched = not_switched(self.registered_in_migration_mode());
        match verdict {
            _ if unswitched.count > 0 => self.finalize_failed(unswitched),
            Verdict::Equal => {
                let state = ZkMigrationState::PostMigration;
                self.commit_and_go(DriverState::Finalizing, Some(state), |facts| {
                    facts.phase = MigrationPhase::Final;
                    facts.blocked = None;
                    facts.undo = None;
                });
                let deletion = kedge_metadata_state::undo::zookeeper_connect_deletion(self.latest());
                self.to_commit[0].extend(deletion);
            }
            // A change that was in flight when the pause began has been committed since the flush.
            _ if !self.mirror.is_flushed() && self.finalize.proofs_failed + 1 < PROOFS_FAILED_MAX => {
                self.finalize.proofs_failed += 1;
                self.go(DriverState::ClosingFlush);
            }
            // A broker took producer IDs after ZooKeeper was last read. The next read makes the quorum skip them.
            Verdict::Different
                if why == [PRODUCER_IDS_DIFFER] && self.finalize.proofs_failed + 1 < PROOFS_FAILED_MAX =>
            {
                self.finalize.proofs_failed += 1;
                self.mirror.distrust();
                self.go(DriverState::ClosingFlush);
            }
            Verdict::Different | Verdict::NotComparable => self.finalize_failed(not_proved(verdict, why)),
        }
    }

    /// A hold that was committed after the command still stops the finalization. The caller has checked that no commit
    /// is in flight, so no hold can be missed.
    pub(super) fn give_up_finalization_if_held(&mut self) {
        let is_about_to_commit = self.state == DriverState::Finalizing && !self.to_commit.is_empty();
        if is_about_to_commit && let Some(reason) = self.facts().holding {
            self.to_commit.clear();
            self.finalize_failed(Problem::new(codes::HELD, [reason]));
        }
    }

    /// Returns to `dual`, and refuses the commands that wait.
    pub(super) fn finalize_failed(&mut self, problem: Problem) {
        self.zk_work = None;
        self.mirror.distrust();
        self.go(DriverState::Dual);
        for command_number in std::mem::take(&mut self.finalize.commands) {
            self.refuse(command_number, vec![problem.clone()]);
        }
    }

    pub(super) fn finalized(&mut self) {
        self.actions.push(Action::CloseMirror);
        self.claim = None;
        self.mirror.forget();
        for command_number in std::mem::take(&mut self.finalize.commands) {
            self.accept(command_number, "finalized");
        }
    }
}

fn not_switched(broker_ids: BTreeSet<BrokerId>) -> Problem {
    Problem::new(codes::NOT_SWITCHED, broker_ids.iter().map(|broker_id| format!("broker {broker_id}")))
}
