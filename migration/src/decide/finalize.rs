//! The end: last flush, last proof, POST_MIGRATION, the mirror closed. Pure.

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
    /// Refused with everything that is missing.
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
            // A change that was in flight when the freeze began has been committed since the flush.
            _ if !self.mirror.is_flushed() && self.finalize.proofs_failed + 1 < PROOFS_FAILED_MAX => {
                self.finalize.proofs_failed += 1;
                self.go(DriverState::ClosingFlush);
            }
            // They were taken after ZooKeeper was last read. The next read makes the quorum skip them.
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

    /// A hold that was committed after the command still comes first. The log must be free, so that none is in flight.
    pub(super) fn give_up_finalization_if_held(&mut self) {
        let is_about_to_commit = self.state == DriverState::Finalizing && !self.to_commit.is_empty();
        if is_about_to_commit && let Some(reason) = self.facts().holding {
            self.to_commit.clear();
            self.finalize_failed(Problem::new(codes::HELD, [reason]));
        }
    }

    /// The quorum rules on and the tree follows, as before the command.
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
