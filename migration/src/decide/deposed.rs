//! Keeps an Apache Kafka process that the claim has deposed from being the ZooKeeper controller again. Pure.
//!
//! If the claim fences that controller in the middle of a change, its state machines keep their unsent requests until
//! the process ends (`ZkReplicaStateMachine.handleStateChanges`). In a later term it then fails every such change, so
//! that no topic deletion completes and no failed replica leaves its ISR. Nothing shows from outside whether that has
//! happened, so every deposed process is avoided.
//!
//! The process is committed in the facts before the claim (`record_deposed`), and the claim names the dataVersion of
//! `/controller_epoch` at which that process was seen, so it can depose no other. In the opposite order, a failover
//! between the two would lose the only record of it. Avoiding it is an attempt and no guarantee: if it keeps winning,
//! or no other broker can, the rollback completes and the status asks for its restart.
//!
//! Apache Kafka campaigns only when its watch reports the deletion of `/controller`. A broker that has not yet set its
//! watch again after the last change misses that, so each change here waits for the one before it, and an election that
//! no broker holds is prompted again.

use kedge_metadata_state::{BrokerId, MonotonicTime, Uuid, sidecar::DeposedController};

use super::{Action, BrokerKind, BrokerStatus, Driver, Inspection, Work};
use crate::{codes, readiness::Problem, state::DriverState};

/// Each repeated election is a controller failover, and the same broker may win them all.
const REPEATED_ELECTIONS_MAX: u32 = 3;
/// The time for the brokers to set their watches again, and for a new leader to see which brokers are running.
const SETTLE_MS: i64 = 3_000;
/// After this long without a controller, no broker is assumed to be campaigning.
const ELECTION_TIMEOUT_MS: i64 = 10_000;

/// The holder of `/controller` and the dataVersion of `/controller_epoch`.
type Term = (Option<BrokerId>, Option<i32>);

/// What this leader remembers of the elections of one rollback.
#[derive(Clone, Debug, Default)]
pub(super) struct Elections {
    repeated: u32,
    has_created_placeholder: bool,
    /// The term that is being watched, and when it was first seen.
    watched: Option<(Term, MonotonicTime)>,
}

impl Elections {
    pub(super) fn were_repeated(&self) -> bool {
        self.repeated > 0
    }
}

impl Driver {
    /// The Apache Kafka process that a claim would depose, if one holds `/controller`.
    pub(super) fn apache_controller(&self, inspection: &Inspection) -> Option<DeposedController> {
        let broker_id = inspection.controller.broker_id()?;
        let incarnation_id = self.apache_incarnation(broker_id)?;
        Some(DeposedController { broker_id, incarnation_id, controller_epoch: inspection.controller_epoch? })
    }

    fn apache_incarnation(&self, broker_id: BrokerId) -> Option<Uuid> {
        let registration = self.latest().cluster.brokers.get(&broker_id)?;
        registration.is_apache_in_migration_mode().then_some(registration.incarnation_id)
    }

    fn recorded(&self, broker_id: BrokerId, incarnation_id: Uuid) -> Option<DeposedController> {
        let process = (broker_id, incarnation_id);
        self.facts().deposed_controllers.into_iter().find(|it| (it.broker_id, it.incarnation_id) == process)
    }

    /// Commits the process that the claim is about to depose, so that a later leader knows it too. Returns whether it is committed.
    pub(super) fn record_deposed(&mut self, process: DeposedController) -> bool {
        let is_recorded = self.recorded(process.broker_id, process.incarnation_id).is_some();
        if !is_recorded && self.log_work.is_none() && self.to_commit.is_empty() {
            self.commit_facts(None, |facts| {
                facts.deposed_controllers.retain(|earlier| earlier.broker_id != process.broker_id);
                facts.deposed_controllers.push(process);
            });
        }
        is_recorded
    }

    /// `controller_epoch` is that of the current ZooKeeper controller.
    fn was_deposed(&self, broker_id: BrokerId, controller_epoch: Option<i32>) -> bool {
        // A registration outlives its process.
        let has_restarted = self.fleet.brokers.get(&broker_id).is_some_and(|broker| {
            broker.has_stale_registration || !matches!(broker.kind, BrokerKind::ApacheMigration | BrokerKind::Unknown)
        });
        let recorded =
            self.apache_incarnation(broker_id).and_then(|incarnation_id| self.recorded(broker_id, incarnation_id));
        !has_restarted && recorded.is_some_and(|it| Some(it.controller_epoch) != controller_epoch)
    }

    /// Whether this leader has seen the same term for that long.
    fn has_lasted(&mut self, inspection: &Inspection, duration_ms: i64) -> bool {
        let term = (inspection.controller.controller_id, inspection.controller_epoch_zk_version);
        if let Some((_, since)) = self.rollback.elections.watched.filter(|(watched, _)| *watched == term) {
            return since + duration_ms <= self.now;
        }
        self.rollback.elections.watched = Some((term, self.now));
        self.retry_ms = 0;
        false
    }

    /// Back5: repeats the election if a deposed process has won it and another broker can. Returns whether the rollback has to wait.
    pub(super) fn replace_deposed_controller(&mut self, controller_id: BrokerId, inspection: &Inspection) -> bool {
        if !self.was_deposed(controller_id, inspection.controller_epoch) {
            return false;
        }
        let elected = format!(
            "broker {controller_id} was elected, but has not restarted since the migration took the controller role from it"
        );
        if !self.has_lasted(inspection, SETTLE_MS) {
            self.retry_later(elected);
            return true;
        }
        let can_win = |(broker_id, broker): (&BrokerId, &BrokerStatus)| {
            broker.has_ephemeral
                && broker.unreachable.is_none()
                && !self.was_deposed(*broker_id, inspection.controller_epoch)
        };
        if self.rollback.elections.repeated >= REPEATED_ELECTIONS_MAX || !self.fleet.brokers.iter().any(can_win) {
            self.report(needs_restart(controller_id).to_string());
            return false;
        }
        self.rollback.elections.repeated += 1;
        self.report(format!("{elected}; repeating the election"));
        self.send_zk(Work::RepeatElection { controller_id });
        true
    }

    /// Back5: `/controller` does not exist. A Kedge broker campaigns whenever it finds that.
    pub(super) fn await_election(&mut self, inspection: &Inspection) {
        if self.has_apache_brokers_on_zookeeper()
            && self.has_lasted(inspection, ELECTION_TIMEOUT_MS)
            && let Some(kraft_epoch) = self.kraft_epoch
            && let Some(controller_epoch_zk_version) = inspection.controller_epoch_zk_version
        {
            self.rollback.elections.has_created_placeholder = true;
            self.rollback.elections.watched = None;
            self.report("no broker has become the controller; prompting another election".to_owned());
            return self.send_zk(Work::CreatePlaceholder { kraft_epoch, controller_epoch_zk_version });
        }
        self.retry_later("/controller does not exist; waiting for a broker to become the controller");
    }

    /// Back5: the quorum's `/controller` is a placeholder that the brokers may not be watching yet.
    pub(super) fn is_placeholder_new(&mut self, inspection: &Inspection) -> bool {
        self.rollback.elections.has_created_placeholder && !self.has_lasted(inspection, SETTLE_MS)
    }

    /// A placeholder that this controller can no longer release must not keep the brokers from electing one. It ends with the session.
    pub(super) fn abandon_placeholder(&mut self) {
        if self.rollback.elections.has_created_placeholder {
            self.actions.push(Action::CloseMirror);
        }
    }

    /// The warning for as long as a deposed process is the ZooKeeper controller. It may also win an election after the rollback.
    pub(super) fn deposed_controller_problem(&self) -> Option<Problem> {
        let is_on_zookeeper = matches!(self.state, DriverState::Prepared | DriverState::Joining | DriverState::Staging);
        let (controller_id, controller_epoch) = self.fleet.zookeeper_controller.filter(|_| is_on_zookeeper)?;
        let is_current = Some(controller_epoch) >= self.facts().highest_zk_controller_epoch;
        (is_current && self.was_deposed(controller_id, Some(controller_epoch))).then(|| needs_restart(controller_id))
    }
}

fn needs_restart(controller_id: BrokerId) -> Problem {
    Problem::new(codes::DEPOSED_CONTROLLER_ELECTED, [format!("broker {controller_id}")])
}
