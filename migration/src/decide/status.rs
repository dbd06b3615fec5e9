//! What the driver shows an operator. Pure.

use std::collections::BTreeSet;

use kedge_metadata_state::{BrokerId, sidecar::ForeignWrites};

use super::{BrokerStatus, Driver};
use crate::{
    readiness::Problem,
    state::{DriverState, MigrationState, is_created_in_kraft},
};

/// What an operator sees.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Status {
    /// The state.
    pub word: MigrationState,
    /// The quorum was created in KRaft mode, so there is no migration.
    pub is_created_in_kraft: bool,
    /// Which attempt, 0 before the first.
    pub generation: u32,
    /// Why nothing happens, if nothing does.
    pub waiting: Option<String>,
    /// The problems that block the migration.
    pub blocked: Vec<Problem>,
    /// Why the last rollback was abandoned, in `dual`.
    pub given_up: Option<Problem>,
    /// See [`crate::rollback::pending`].
    pub rollback_pending: Vec<String>,
    /// By how many offsets ZooKeeper is behind. None while that is not known.
    pub mirror_lag: Option<i64>,
    /// The offset of the metadata log that ZooKeeper is known to have reached.
    pub mirrored_offset: Option<i64>,
    /// The ZooKeeper that the last undo named.
    pub undo_zookeeper: Option<String>,
    /// The ZooKeeper controller epoch of the claim.
    pub zk_controller_epoch: Option<i32>,
    /// The brokers that the operator has declared dead. No step waits for them.
    pub left_behind: BTreeSet<BrokerId>,
    /// Brokers that follow the quorum, of how many that are waited for.
    pub brokers_switched: (usize, usize),
    /// The external writes to ZooKeeper.
    pub foreign_writes: ForeignWrites,
}

impl Driver {
    /// What an operator sees.
    pub fn status(&self) -> Status {
        let facts = self.facts();
        let word = match (self.blocked.iter().find(|problem| problem.is_blocking()), facts.holding, facts.blocked) {
            (Some(problem), _, _) => MigrationState::Blocked(problem.code.to_string()),
            (None, Some(reason), _) if self.is_at_a_gate() => MigrationState::Holding(reason),
            (None, _, Some(code)) if self.state == DriverState::Prepared => MigrationState::Blocked(code),
            _ => self.state.word(),
        };
        let switched = self.fleet.brokers.values().filter(|broker| broker.follows_quorum()).count();
        let is_dead = |broker: &BrokerStatus| !broker.is_alive && !broker.follows_log;
        let is_left_behind = |id: &BrokerId| self.fleet.brokers.get(id).is_some_and(is_dead);
        let left_behind: BTreeSet<BrokerId> = facts.without_brokers.into_iter().filter(is_left_behind).collect();
        Status {
            word,
            is_created_in_kraft: self.mirror.latest().is_some_and(|image| is_created_in_kraft(image)),
            generation: facts.generation,
            waiting: self.waiting.clone().or_else(|| self.followers_awaited()).or_else(|| self.work_awaited()),
            blocked: self
                .blocked
                .iter()
                .cloned()
                .chain(self.zookeeper_mode_brokers())
                .chain(self.why_handed_back())
                .chain(self.deposed_controller_problem())
                .collect(),
            given_up: self.why_given_up(),
            rollback_pending: self.rollback_pending(),
            mirror_lag: self.mirror.lag(),
            mirrored_offset: self.mirror.mirrored_offset(),
            undo_zookeeper: facts.undo.map(|undo| undo.zookeeper_connect),
            zk_controller_epoch: self.claim.as_ref().map(|claim| claim.zk_controller_epoch),
            brokers_switched: (switched, self.fleet.brokers.len() - left_behind.len()),
            left_behind,
            foreign_writes: facts.foreign_writes,
        }
    }

    /// In `dual` the quorum is in control, and the brokers switch to it a moment later, one by one.
    fn followers_awaited(&self) -> Option<String> {
        let without = self.facts().without_brokers;
        let awaited = self.fleet.brokers.iter().filter(|(broker_id, broker)| {
            (!broker.follows_quorum() || broker.push_failure.is_some()) && !without.contains(broker_id)
        });
        let (mut unswitched, mut unpushed) = (Vec::new(), Vec::new());
        for (broker_id, broker) in awaited {
            if broker.kind.is_apache_on_zookeeper() {
                let failure =
                    broker.push_failure.as_ref().map(|why| format!("gets no metadata from the quorum ({why})"));
                let reason = failure.or_else(|| broker.lacks());
                let reason = reason.unwrap_or_else(|| "has not accepted the quorum's metadata yet".to_owned());
                unpushed.push(format!("broker {broker_id} {reason}"));
            } else {
                unswitched.push(match &broker.unreachable {
                    Some(why) => format!("broker {broker_id}, which does not answer ({why})"),
                    None => format!("broker {broker_id}"),
                });
            }
        }
        let unswitched = (!unswitched.is_empty())
            .then(|| format!("not yet switched to the metadata log: {}", unswitched.join("; ")));
        let reasons: Vec<String> = unswitched.into_iter().chain(unpushed).collect();
        (self.state == DriverState::Dual && !reasons.is_empty()).then(|| reasons.join("; "))
    }

    /// What a pause, or its preparation, is waiting for.
    fn work_awaited(&self) -> Option<String> {
        let is_long = self.state.is_frozen()
            || matches!(
                self.state,
                DriverState::ReadingAhead | DriverState::ClosingAhead | DriverState::Starting | DriverState::Undoing
            );
        is_long.then(|| self.state.doing().to_owned())
    }

    fn is_at_a_gate(&self) -> bool {
        matches!(self.state, DriverState::Prepared | DriverState::Joining | DriverState::Dual)
    }
}
