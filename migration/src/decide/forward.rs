//! The start of a migration, and the copy of ZooKeeper's metadata to the metadata log (Fwd0 to Fwd3). Pure.
//!
//! When the metadata log says MIGRATION, it has every change that a ZooKeeper controller acknowledged. Until then, the
//! attempt can be given up without a change to the metadata in ZooKeeper. [`super`] explains the fences on which this
//! rests. The steps are:
//!
//! 1. Wait until every broker and controller is ready (`pump_joining`), then read and check ZooKeeper while its
//!    controller is still active. The brokers are checked again afterwards (`staged`). The quorum would otherwise fence
//!    a broker that restarted during the read, once the session of its previous process expired.
//! 2. Commit what was read, and the phase `Copying`. The log still says PRE_MIGRATION, so no node acts on these
//!    records. They only make the later copy, and with it the pause, shorter.
//! 3. Claim the controller role, and read ZooKeeper again under the claim.
//! 4. Commit the difference between the two stores as one metadata transaction, whose last batch has MIGRATION
//!    (`copy`).
//!
//! The phase is committed before the claim. Otherwise a leader that crashed after its claim would leave the phase
//! `Joining`, from which a rollback ends without looking at `/controller`, and no broker could become the controller
//! again.
//!
//! The read that counts comes after the claim. A change that the old controller made between an earlier read and the
//! claim, such as the removal of a replica from an ISR, would be missing, and the quorum could elect that replica.
//!
//! MIGRATION is inside the transaction, because brokers switch when they see it. A broker that followed a partial copy
//! would take the replicas of the missing topics for strays. If the leader crashes during the copy, the next one aborts
//! the transaction and starts again at step 3.
//!
//! If step 3 finds metadata that cannot be copied, or an ISR whose members have all restarted (`restarted_isrs`),
//! `hand_back` returns the controller role to a broker with the last steps of a rollback.

use std::collections::BTreeSet;

use kedge_metadata_state::{BrokerId, Image, sidecar::MigrationPhase};
use kedge_metadata_store::LoadError;

use super::{BrokerKind, BrokerStatus, Driver, Listing, Staged, Work, wrong_state};
use crate::{
    codes::{self, Code},
    plural::counted,
    readiness::{self, Findings, Problem},
    reconcile, rollback,
    state::DriverState,
};

/// Attempts begun without a new command. Each costs a controller failover, so they are limited.
const RESTARTS_MAX: u32 = 3;

/// What this leader remembers of an attempt that it gave up between the claim and the copy.
#[derive(Clone, Debug, Default)]
pub(super) struct HandBack {
    reasons: Vec<String>,
    /// Another attempt begins as soon as a broker is the controller.
    pub(super) restarts: bool,
    restart_count: u32,
}

impl Driver {
    /// Fwd0 to Fwd1.
    pub(super) fn command_start(&mut self, command_number: u64, without_brokers: &BTreeSet<BrokerId>) {
        let facts = self.facts();
        let is_same = facts.without_brokers.iter().eq(without_brokers);
        if is_same && matches!(facts.phase, MigrationPhase::Joining | MigrationPhase::Copying) {
            return self.accept(command_number, "the migration has already started");
        }
        let without_brokers: Vec<BrokerId> = without_brokers.iter().copied().collect();
        if matches!(self.state, DriverState::Joining | DriverState::Staging) {
            // Nothing was claimed yet, so the checks start again with the new list of excluded brokers.
            if self.state == DriverState::Staging {
                self.zk_work = None;
                self.go(DriverState::Joining);
            }
            self.wake_at = None;
            return self.commit_facts(Some(command_number), |facts| facts.without_brokers = without_brokers);
        }
        if self.state != DriverState::Prepared {
            return self.refuse(command_number, vec![wrong_state(&format!("the state is {}", self.status().word))]);
        }
        self.hand_back = HandBack::default();
        self.begin_attempt(Some(command_number), without_brokers);
    }

    fn begin_attempt(&mut self, command_number: Option<u64>, without_brokers: Vec<BrokerId>) {
        self.commit_facts(command_number, |facts| {
            facts.generation += 1;
            facts.phase = MigrationPhase::Joining;
            facts.blocked = None;
            facts.without_brokers = without_brokers;
        });
        self.go(DriverState::Joining);
    }

    /// Nothing is read or claimed until every node is ready and there is no hold.
    pub(super) fn pump_joining(&mut self) {
        if self.log_work.is_some() || self.facts().phase != MigrationPhase::Joining {
            return;
        }
        if let Some(reason) = self.facts().holding {
            self.waiting = Some(format!("on hold: {reason}"));
            return;
        }
        if let Some(found) = &self.fleet.other_cluster_id {
            self.blocked = vec![Problem::new(codes::OTHER_CLUSTER, [self.other_cluster(found)])];
            return;
        }
        let missing = self.missing();
        if missing.is_empty() {
            self.go(DriverState::Staging);
            self.send_zk(Work::Stage);
        } else {
            self.waiting = Some(missing.join("; "));
            self.blocked = self.foreign_brokers().into_iter().collect();
        }
    }

    /// The brokers that cannot take part however long the driver waits.
    fn foreign_brokers(&self) -> Option<Problem> {
        let without = self.facts().without_brokers;
        let foreign = self.fleet.brokers.iter().filter(|(broker_id, broker)| {
            broker.is_foreign && broker.kind != BrokerKind::ApacheMigration && !without.contains(broker_id)
        });
        let why = |broker: &BrokerStatus| broker.unreachable.clone().or_else(|| broker.lacks()).unwrap_or_default();
        let places = foreign.map(|(broker_id, broker)| format!("broker {broker_id} ({})", why(broker)));
        Some(Problem::new(codes::BROKER_NOT_KEDGE, places)).filter(|problem| problem.count > 0)
    }

    /// Apache Kafka brokers that were started on ZooKeeper after the copy, and that the quorum cannot send its metadata to.
    pub(super) fn zookeeper_mode_brokers(&self) -> Option<Problem> {
        let on_zookeeper = |broker: &BrokerStatus| broker.is_foreign && broker.has_ephemeral && !broker.follows_log;
        let brokers = self.fleet.brokers.iter().filter(|(_, broker)| on_zookeeper(broker));
        let places = brokers.filter_map(|(broker_id, broker)| match (broker.kind, &broker.registration_refusal) {
            (BrokerKind::ApacheMigration, Some(why)) if !broker.has_stale_registration => {
                Some(format!("broker {broker_id} ({why})"))
            }
            (BrokerKind::ApacheMigration, _) => None,
            _ => Some(format!("broker {broker_id} (not in migration mode)")),
        });
        let problem = Problem::new(codes::ZOOKEEPER_MODE_BROKER, places);
        (self.state == DriverState::Dual && problem.count > 0).then_some(problem)
    }

    /// Who is not ready, and why.
    fn missing(&self) -> Vec<String> {
        let without = self.facts().without_brokers;
        let mut missing = Vec::new();
        if self.fleet.brokers.is_empty() {
            missing.push("no broker is known yet".to_owned());
        }
        for (broker_id, broker) in &self.fleet.brokers {
            if without.contains(broker_id) {
                continue;
            }
            missing.extend(broker.lacks().map(|lack| format!("broker {broker_id} {lack}")));
        }
        let unready = self.fleet.controllers.iter().filter(|(_, is_ready)| !**is_ready);
        missing.extend(unready.map(|(controller_id, _)| format!("controller {controller_id} is not ready")));
        missing
    }

    pub(super) fn staged(&mut self, staged: Result<Box<Staged>, LoadError>) {
        if self.state != DriverState::Staging {
            return;
        }
        let Staged { mut findings, tree } = match staged {
            Ok(staged) => *staged,
            Err(LoadError::Unavailable(reason) | LoadError::Refused(reason)) => return self.retry_later(reason),
            Err(LoadError::Bad(bad)) => {
                Staged { findings: Findings { bad_znodes: bad, ..Findings::default() }, tree: None }
            }
        };
        findings.without_brokers = self.facts().without_brokers.into_iter().collect();
        findings.will_send_settings = false;
        // Nothing was claimed in this attempt yet, so no content of `/migration` can be ours.
        findings.migration_is_ours = false;
        let problems = readiness::check(&findings);
        if problems.iter().any(Problem::is_blocking) {
            self.report(problems.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "));
            self.blocked = problems;
            self.go(DriverState::Joining);
            return self.wait("the blocking problems will be checked again");
        }
        self.blocked.clear();
        // Reading a large cluster takes a while, and a broker may have stopped or restarted meanwhile.
        if self.facts().holding.is_some() || !self.missing().is_empty() {
            return self.go(DriverState::Joining);
        }
        // Only excluded brokers get here with a stale registration. The copy would be refused, and each claim costs a failover.
        if let Some(problem) = tree.as_ref().and_then(|tree| self.restarted_isrs(tree)) {
            self.go(DriverState::Joining);
            let partitions = counted(problem.count, "partitions");
            return self
                .wait(format!("no in-sync replica of {partitions} has registered with the quorum since its restart"));
        }
        self.commit_and_go(DriverState::Starting, None, |facts| facts.phase = MigrationPhase::Copying);
        // A record that cannot be encoded is not reported here, because the copy meets it again.
        let ahead = tree.and_then(|tree| reconcile::copy_ahead(self.latest(), &tree).ok()).unwrap_or_default();
        self.to_commit.splice(..0, ahead);
    }

    pub(super) fn pump_relisting(&mut self) {
        match self.claim.clone() {
            Some(claim) => self.send_zk(Work::Relist { claim }),
            None => self.go(DriverState::Seizing),
        }
    }

    /// Fwd3. Neither store can change: the claim fences the ZooKeeper controller, and the quorum's controller is
    /// paused.
    pub(super) fn copy(&mut self, listing: &Listing) {
        let mut problems = readiness::check_listed(&listing.uncarried, &listing.topics_without_id);
        problems.extend(self.restarted_isrs(&listing.tree));
        if !problems.is_empty() {
            return self.hand_back(codes::CHANGED_SINCE_STAGING, &problems);
        }
        let mut facts = self.facts();
        facts.phase = MigrationPhase::Dual;
        facts.has_copied = true;
        facts.highest_zk_controller_epoch = self.highest_zk_controller_epoch();
        facts.migration_zk_version = self.claim.as_ref().map(|claim| claim.migration_zk_version);
        match reconcile::copy(self.latest(), &listing.tree, facts) {
            Ok(plan) => {
                let records = counted(plan.content_records, "records");
                self.report(format!("copying {records} in {}", counted(plan.batches.len(), "batches")));
                self.mirror.listed(listing.tree.clone());
                self.go(DriverState::Committing);
                self.to_commit = plan.batches;
            }
            Err(error) => self.hand_back(
                codes::CHANGED_SINCE_STAGING,
                &[Problem::new(codes::CHANGED_SINCE_STAGING, [error.to_string()])],
            ),
        }
    }

    /// Partitions that would be left with one in-sync replica when the sessions of earlier processes expire. After the claim, waiting
    /// does not help, because the quorum registers no broker until the copy. A restart of fewer replicas is an ordinary failover.
    fn restarted_isrs(&self, tree: &Image) -> Option<Problem> {
        let is_stale = |id: &BrokerId| self.fleet.brokers.get(id).is_some_and(|broker| broker.has_stale_registration);
        // Metadata changes are paused, so the usual case must not scan the partitions.
        if !self.fleet.brokers.keys().any(is_stale) {
            return None;
        }
        let restarted = tree.topics.partitions().filter(|(_, _, it)| it.isr.len() > 1 && it.isr.iter().all(is_stale));
        let places = restarted.map(|(id, topic, _)| format!("{}-{}", topic.name, id.partition_id));
        Some(Problem::new(codes::ISR_RESTARTED, places)).filter(|problem| problem.count > 0)
    }

    /// Gives the controller role back to a broker, because what was read under the claim cannot be copied. The metadata
    /// in ZooKeeper is unchanged.
    pub(super) fn hand_back(&mut self, code: Code, problems: &[Problem]) {
        self.hand_back.reasons = problems.iter().map(ToString::to_string).collect();
        // Staging checks for the problems that have a code of their own, so another attempt waits until they are gone.
        let is_checked_by_staging = problems.iter().all(|problem| problem.code != code);
        self.hand_back.restarts = is_checked_by_staging && self.hand_back.restart_count < RESTARTS_MAX;
        self.report(self.hand_back.reasons.join("; "));
        let successor = rollback::successor(&self.fleet, None, None);
        self.commit_and_go(DriverState::GoingBack, None, |facts| {
            facts.phase = MigrationPhase::RollingBack;
            facts.successor = successor;
            facts.blocked = Some(code.to_string());
        });
    }

    pub(super) fn restart_after_hand_back(&mut self) {
        if std::mem::take(&mut self.hand_back.restarts) {
            self.hand_back.restart_count += 1;
            self.begin_attempt(None, self.facts().without_brokers);
        }
    }

    /// Why the last attempt ended, if no other follows by itself. A new leader knows only the code.
    pub(super) fn why_handed_back(&self) -> Option<Problem> {
        let code = self.facts().blocked.filter(|_| self.state == DriverState::Prepared)?;
        Some(Problem { code: codes::find(&code)?.code, count: 1, places: self.hand_back.reasons.clone() })
    }
}
