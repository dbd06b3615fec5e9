//! What must hold after every step, and what must stay reachable from every state.

use std::fmt;

use kedge_metadata_state::{Authority, BrokerId, Image, image::ZkMigrationState};
use kedge_metadata_store::membership;
use kedge_migration::state::DriverState;

use super::{
    Model,
    broker::Broker,
    intern::{Interned, Memo},
    metadata::PARTITION,
    state::State,
    step::{BrokerStep, OperatorStep, Step},
    zookeeper::Holder,
};
use crate::invariants::{self, is_in_sync_with_others};

/// A property that does not hold.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Violation {
    /// The metadata log is authoritative, and the quorum does not hold `/controller`.
    TwoAuthorities,
    /// The authoritative metadata changed without a decision of a controller.
    ChangeLost(String),
    /// The driver reports no lag or has finalized, and ZooKeeper differs from the metadata log.
    MirrorDiffers(String),
    /// A broker boots on, or switches to, the store that is not the authority.
    WrongSource {
        /// The broker.
        broker_id: BrokerId,
        /// The store.
        source: Authority,
    },
    /// A switch to the metadata log is due, and would harm the broker.
    SwitchRefused {
        /// The broker.
        broker_id: BrokerId,
        /// What it would break.
        problem: String,
    },
    /// A broker that lost records is registered again and still in the ISR, so it can be elected.
    InSyncAfterPowerLoss(BrokerId),
    /// A broker that lost records acts on metadata in which it is in sync.
    InheritedRole(BrokerId),
    /// No steps without faults lead to this goal.
    Unreachable(Goal),
    /// The code panicked, with this message.
    Panic(String),
}

impl fmt::Display for Violation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Violation::TwoAuthorities => {
                f.write_str("the metadata log is authoritative, but the quorum has lost /controller")
            }
            Violation::ChangeLost(what) => write!(f, "an acknowledged change is lost: {what}"),
            Violation::MirrorDiffers(what) => f.write_str(what),
            Violation::WrongSource { broker_id, source } => {
                write!(f, "broker {broker_id} follows {source:?}, which is not the authority")
            }
            Violation::SwitchRefused { broker_id, problem } => write!(f, "broker {broker_id} cannot switch: {problem}"),
            Violation::InSyncAfterPowerLoss(id) => write!(f, "broker {id} has lost records and counts as in sync"),
            Violation::InheritedRole(id) => write!(f, "broker {id} has lost records and takes its previous role"),
            Violation::Unreachable(goal) => write!(f, "{goal:?} cannot be reached any more, even without faults"),
            Violation::Panic(message) => write!(f, "panic: {message}"),
        }
    }
}

/// Where the operator must be able to take the cluster without a further fault.
///
/// `Final` must be reachable from every state. The other two must be reachable until `finalize`, and again from an `undo` on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Goal {
    /// The mirror has no lag, and every broker is unfenced and serves from the metadata log. It must be reachable without a `rollback`.
    Dual,
    /// A broker is the controller, and every broker is registered and serves from ZooKeeper. It must be reachable without a `start`.
    ZooKeeper,
    /// The controller is not frozen and has answered every command. Every broker is unfenced, serves from the metadata log, and has read there
    /// that the migration is finalized.
    Final,
}

impl Goal {
    pub(super) const ALL: [Goal; 3] = [Goal::Dual, Goal::ZooKeeper, Goal::Final];

    pub(super) fn is_reached(self, state: &State) -> bool {
        let all_serve_from = |source| state.brokers.iter().all(|broker| broker.serves_from(source));
        let all_follow_log = || {
            let mut statuses = state.active.fleet.brokers.values();
            all_serve_from(Authority::KRaft) && statuses.all(|broker| broker.follows_log && broker.is_alive)
        };
        match (self, state.active.driver.state()) {
            (Goal::Dual, DriverState::Dual) => state.active.reports_no_lag && all_follow_log(),
            (Goal::ZooKeeper, DriverState::Prepared) => {
                matches!(state.zookeeper.holder, Holder::Broker(_))
                    && all_serve_from(Authority::ZooKeeper)
                    && state.brokers.iter().all(|broker| broker.has_own_znode)
            }
            (Goal::Final, DriverState::Final) => {
                state.log.is_finalized()
                    && !state.active.is_frozen
                    && state.active.unanswered.is_empty()
                    && all_follow_log()
                    && state.brokers.iter().all(|broker| broker.knows_finalization())
            }
            _ => false,
        }
    }

    /// Whether a path to the goal may take this step.
    pub(super) fn may_take(self, step: Step) -> bool {
        match step {
            Step::OperatorStep(OperatorStep::Start) => self != Goal::ZooKeeper,
            Step::OperatorStep(OperatorStep::Rollback) => self != Goal::Dual,
            Step::OperatorStep(OperatorStep::Finalize | OperatorStep::CancelUndo) => self == Goal::Final,
            Step::ReplaceZooKeeper => false,
            step => !step.is_bounded(),
        }
    }
}

type Comparisons = Memo<(Interned<Image>, Interned<Image>), Option<String>>;

#[derive(Default)]
pub(super) struct Cache {
    losses: Comparisons,
    disagreements: Comparisons,
}

/// In these steps a controller may change the metadata.
fn is_decision(step: Step) -> bool {
    use BrokerStep::{BeFenced, Heartbeat, RegisterWithQuorum};
    matches!(
        step,
        Step::ChangeConfig | Step::UpdateIsr | Step::Broker(_, BeFenced | Heartbeat | RegisterWithQuorum { .. })
    )
}

fn check_roles(broker: &Broker) -> Result<(), Violation> {
    let Some(process) = broker.process.as_ref().filter(|_| broker.has_lost_records) else { return Ok(()) };
    if process.has_roles && is_in_sync_with_others(&process.image, &PARTITION, broker.id) {
        return Err(Violation::InheritedRole(broker.id));
    }
    match process.membership.step() {
        membership::Step::AwaitRoles | membership::Step::Serve => Err(Violation::InSyncAfterPowerLoss(broker.id)),
        _ => Ok(()),
    }
}

impl Model {
    /// Whether the goal must be reachable from this state.
    pub(super) fn requires(&self, goal: Goal, state: &State) -> bool {
        let is_finalizing =
            [OperatorStep::Finalize, OperatorStep::CancelUndo].iter().any(|it| state.active.unanswered.contains(it));
        let is_reversible = !is_finalizing && !state.log.is_finalized();
        match goal {
            Goal::Dual => is_reversible,
            // The bounds allow no rollback of the extra migration.
            Goal::ZooKeeper => is_reversible && !self.is_in_extra_migration(state),
            Goal::Final => true,
        }
    }

    pub(super) fn check_step(&self, before: &State, step: Step, after: &State) -> Result<(), Violation> {
        let may_be_empty = after.log.state() == ZkMigrationState::PostMigration || after.used.zookeeper_losses > 0;
        let is_unused = !after.zookeeper.has_cluster && may_be_empty;
        if after.log.is_authoritative() && !is_unused && !matches!(after.zookeeper.holder, Holder::Quorum { .. }) {
            return Err(Violation::TwoAuthorities);
        }
        // Every acknowledged change is in the authoritative image at first, so it is enough that no other step changes that.
        let (old, new) = (before.authoritative_image(), after.authoritative_image());
        if old != new
            && !is_decision(step)
            && let Some(what) = self.properties.losses.get((old.clone(), new.clone()), || invariants::lost(old, new))
        {
            return Err(Violation::ChangeLost(what));
        }
        let finalizes = after.log.state() == ZkMigrationState::PostMigration && before.log.state() != after.log.state();
        let is_mirrored = after.log.state() == ZkMigrationState::Migration && after.active.reports_no_lag;
        let (zookeeper, log) = (&after.zookeeper.image, &after.log.image);
        if (finalizes || is_mirrored)
            && let Some(what) = self
                .properties
                .disagreements
                .get((zookeeper.clone(), log.clone()), || invariants::disagreement(zookeeper, log))
        {
            return Err(Violation::MirrorDiffers(what));
        }
        after.brokers.iter().try_for_each(|broker| check_roles(broker))
    }
}
