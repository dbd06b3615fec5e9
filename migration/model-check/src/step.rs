//! Everything that can happen in a state, and what it leads to.

use std::rc::Rc;

use kedge_migration::{
    decide::Work,
    state::{DriverState, MigrationState},
};

use super::{
    Bounds, Model,
    broker::Broker,
    controller::Input,
    intern::Interned,
    metadata::{PARTITION, Request},
    properties::{Goal, Violation},
    state::{State, Used},
    zookeeper::{Call, Holder, ZooKeeper},
};
use crate::invariants::is_in_sync_with_others;

/// An operator's command.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) enum OperatorStep {
    Start,
    Rollback,
    Finalize,
    Undo,
    /// An undo that replaces a ZooKeeper whose data is lost.
    UndoInDual,
    CancelUndo,
    Hold,
    Resume,
}

/// What becomes of a request. All but the first are faults.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub(super) enum Delivery {
    Complete,
    /// Nothing is applied, and the sender knows it.
    Refused,
    /// Nothing is applied, and the sender does not know.
    RequestLost,
    /// Only the first of its writes is applied.
    Partial,
    ReplyLost,
    /// The sender gives up, and the request can still arrive: see [`Step::LateRequest`].
    Late,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Active,
    Former,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum BrokerStep {
    LosePower,
    ExpireOldSession,
    /// Either store may fail to answer a starting broker. That does not count as a fault, so it can happen at every start.
    Boot {
        reads_zookeeper: bool,
        reads_log: bool,
    },
    BeFenced,
    RegisterInZooKeeper,
    RegisterWithQuorum {
        is_answered: bool,
    },
    Heartbeat,
    Campaign,
    ReceiveMetadata,
    Switch,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Step {
    OperatorStep(OperatorStep),
    /// A client changes the topic's config, and gets an acknowledgement.
    ChangeConfig,
    /// The controller in charge reacts to brokers that have come or gone.
    UpdateIsr,
    ZooKeeperWork(Role, Delivery),
    /// A claim or a transfer that its sender has given up takes effect.
    LateRequest,
    LogWork(Delivery),
    Timer(Role),
    ZooKeeperStall,
    /// The ZooKeeper of a finalized cluster gives way to an empty one.
    ReplaceZooKeeper,
    /// ZooKeeper loses its data in `dual`, and the controllers restart.
    LoseZooKeeper,
    Failover,
    /// The former controller crashes, or learns of the failover.
    StopFormer,
    /// A step of the broker with this index.
    Broker(u8, BrokerStep),
}

impl Step {
    /// All steps, whether they are possible in a given state or not. The driver's come last: it can retry for ever, so the extra
    /// migration, which takes the first possible step, would never get past them.
    pub(super) fn all(bounds: &Bounds) -> Vec<Step> {
        use {BrokerStep::*, Delivery::*, OperatorStep::*};
        let mut steps = Vec::new();
        for index in 0..bounds.brokers {
            let broker_steps = [
                LosePower,
                ExpireOldSession,
                Boot { reads_zookeeper: true, reads_log: true },
                Boot { reads_zookeeper: true, reads_log: false },
                Boot { reads_zookeeper: false, reads_log: true },
                Boot { reads_zookeeper: false, reads_log: false },
                BeFenced,
                RegisterInZooKeeper,
                RegisterWithQuorum { is_answered: true },
                RegisterWithQuorum { is_answered: false },
                Heartbeat,
                Campaign,
                ReceiveMetadata,
                Switch,
            ];
            steps.extend(broker_steps.map(|step| Step::Broker(index, step)));
        }
        steps.extend([Step::UpdateIsr, Step::ChangeConfig, Step::ZooKeeperStall, Step::Failover]);
        steps.extend([Step::StopFormer, Step::LateRequest]);
        steps.extend([Step::ReplaceZooKeeper, Step::LoseZooKeeper]);
        steps.extend([Start, Rollback, Finalize, Undo, UndoInDual, CancelUndo, Hold, Resume].map(Step::OperatorStep));
        steps.extend([Complete, RequestLost, ReplyLost].map(Step::LogWork));
        for role in [Role::Active, Role::Former] {
            let deliveries = [Complete, Refused, RequestLost, Partial, ReplyLost, Late];
            steps.extend(deliveries.map(|delivery| Step::ZooKeeperWork(role, delivery)));
            steps.push(Step::Timer(role));
        }
        steps
    }

    /// Whether the extra migration tries this step beside its own next one: a step of the former controller, a request that was given
    /// up, or the `finalize` that ends it.
    pub(super) fn is_interleaved(self) -> bool {
        matches!(
            self,
            Step::ZooKeeperWork(Role::Former, _)
                | Step::Timer(Role::Former)
                | Step::StopFormer
                | Step::LateRequest
                | Step::OperatorStep(OperatorStep::Finalize)
        )
    }

    /// What the step adds to [`Used`].
    fn count(self, used: &mut Used) {
        match self {
            Step::OperatorStep(OperatorStep::Hold) => used.holds += 1,
            Step::OperatorStep(OperatorStep::Undo) => used.undos += 1,
            Step::LoseZooKeeper => used.zookeeper_losses += 1,
            Step::ChangeConfig => used.changes += 1,
            Step::Failover => used.failovers += 1,
            Step::Broker(_, BrokerStep::LosePower) => used.power_losses += 1,
            Step::ZooKeeperStall => used.zookeeper_stalls += 1,
            Step::ZooKeeperWork(_, Delivery::Complete) | Step::LogWork(Delivery::Complete) => {}
            Step::ZooKeeperWork(..)
            | Step::LogWork(_)
            | Step::Broker(_, BrokerStep::RegisterWithQuorum { is_answered: false }) => used.lost_replies += 1,
            _ => {}
        }
    }

    /// A fault, a change, an undo or a hold.
    pub(super) fn is_bounded(self) -> bool {
        let mut used = Used::default();
        self.count(&mut used);
        used != Used::default()
    }
}

fn call(state: &State, role: Role, work: &Interned<Work>, delivery: Delivery) -> Call {
    Call {
        zookeeper: state.zookeeper.clone(),
        log: state.log.clone(),
        fleet: state.active.fleet.clone(),
        is_from_active: role == Role::Active,
        work: work.clone(),
        delivery,
    }
}

impl Model {
    /// The run has gone on to the extra migration that [`Bounds::migrations`] describes.
    pub(super) fn is_in_extra_migration(&self, state: &State) -> bool {
        state.started_migrations() > self.bounds.migrations.into()
    }

    fn is_within_bounds(&self, state: &State, step: Step, used: Used) -> bool {
        let bounds = &self.bounds;
        let is_counted = used != state.used || step == Step::OperatorStep(OperatorStep::Rollback);
        used.holds <= bounds.holds
            && used.undos <= bounds.undos
            && used.zookeeper_losses <= bounds.zookeeper_losses
            && used.changes <= bounds.changes
            && used.failovers <= bounds.failovers
            && used.power_losses <= bounds.power_losses
            && used.lost_replies <= bounds.lost_replies
            && used.zookeeper_stalls <= bounds.zookeeper_stalls
            && used.failovers + used.power_losses + used.lost_replies + used.zookeeper_stalls <= bounds.faults
            && !(is_counted && self.is_in_extra_migration(state))
    }

    /// The state after a step; none if the step is not possible, or changes nothing.
    pub(super) fn next(&self, before: &State, step: Step) -> Result<Option<State>, Violation> {
        let mut used = before.used;
        step.count(&mut used);
        if !self.is_within_bounds(before, step, used) {
            return Ok(None);
        }
        let mut state = before.clone();
        self.take(&mut state, step)?;
        if state == *before {
            return Ok(None);
        }
        state.used = used;
        self.settle(&mut state);
        Ok(Some(state))
    }

    fn take(&self, state: &mut State, step: Step) -> Result<(), Violation> {
        match step {
            Step::OperatorStep(command) => self.command(state, command),
            Step::ChangeConfig => {
                let request = Request::SetConfig(state.used.changes + 1);
                self.decide_in_zookeeper(state, request.clone());
                if state.log.is_authoritative() {
                    self.decide_in_quorum(state, request);
                }
            }
            Step::UpdateIsr => {
                self.decide_in_zookeeper(state, Request::Revisit(state.brokers_with_znode().collect()));
                self.decide_in_quorum(state, Request::RemoveFencedFromCopy);
            }
            Step::ZooKeeperWork(role, delivery) => self.zookeeper_work(state, role, delivery),
            Step::LateRequest => self.late_request(state),
            Step::LogWork(delivery) => self.log_work(state, delivery),
            Step::Timer(Role::Active) => state.active = self.tell(&state.active, Input::Timer),
            Step::Timer(Role::Former) => state.former = state.former.as_ref().map(|it| self.tell(it, Input::Timer)),
            Step::ZooKeeperStall => {
                let after = self.tell(&state.active, Input::ZooKeeperStall);
                // A stall that the driver sits out is only a delay, which the search covers anyway.
                if after.driver.state() != state.active.driver.state() {
                    state.active = after;
                }
            }
            Step::ReplaceZooKeeper => {
                let is_unused = state.active.driver.state() == DriverState::Final && state.active.unanswered.is_empty();
                if is_unused && state.used.undos < self.bounds.undos {
                    self.empty_zookeeper(state);
                }
            }
            Step::LoseZooKeeper => {
                if Goal::Dual.is_reached(state) && state.active.unanswered.is_empty() {
                    self.empty_zookeeper(state);
                    state.log.leader_epoch += 1;
                    state.active = self.elect(&state.log, &state.active.fleet);
                    state.former = None;
                }
            }
            Step::Failover => {
                state.log.leader_epoch += 1;
                let elected = self.elect(&state.log, &state.active.fleet);
                state.former = Some(std::mem::replace(&mut state.active, elected));
            }
            Step::StopFormer => state.former = None,
            Step::Broker(index, step) => {
                let index = usize::from(index);
                let mut broker = Broker::clone(&state.brokers[index]);
                self.step_broker(state, &mut broker, step)?;
                if broker != *state.brokers[index] {
                    state.brokers[index] = Rc::new(broker);
                }
            }
        }
        Ok(())
    }

    fn empty_zookeeper(&self, state: &mut State) {
        state.zookeeper = ZooKeeper::empty(self.empty_image.clone());
        state.brokers.iter_mut().for_each(|broker| Rc::make_mut(broker).lose_zookeeper());
    }

    /// What follows from a step without a choice.
    fn settle(&self, state: &mut State) {
        let fleet = self.fleet(&state.log, state.brokers.iter().map(AsRef::as_ref));
        if fleet != state.active.fleet {
            state.active = self.tell(&state.active, Input::Fleet(fleet));
        }
        // The quorum refuses its commits, so only its writes to ZooKeeper matter.
        state.former.take_if(|former| {
            former.zookeeper_queue.is_empty()
                && !former.awaits_retry()
                && self.tell(former, Input::Fleet(former.fleet.clone())) == *former
        });
        let image = state.authoritative_image().clone();
        for broker in &mut state.brokers {
            if broker.has_lost_records && !is_in_sync_with_others(&image, &PARTITION, broker.id) {
                Rc::make_mut(broker).has_lost_records = false;
            }
        }
        for index in 0..state.brokers.len() {
            if let Some(image) = self.undelayed_metadata(state, &state.brokers[index]) {
                Rc::make_mut(&mut state.brokers[index]).receive(image);
            }
        }
    }

    fn command(&self, state: &mut State, command: OperatorStep) {
        let is_held = state.log.facts().is_some_and(|facts| facts.holding.is_some());
        let is_sensible = match command {
            OperatorStep::Start if state.started_migrations() < self.bounds.migrations.into() => {
                state.active.driver.state() == DriverState::Prepared
            }
            OperatorStep::Start => Goal::ZooKeeper.is_reached(state),
            // One way to `final` is enough here, and this one adds the fewest states.
            OperatorStep::Finalize if self.is_in_extra_migration(state) => {
                Goal::Dual.is_reached(state) && state.is_idle()
            }
            OperatorStep::Finalize => self.bounds.has_finalize,
            OperatorStep::Undo => state.active.driver.state() == DriverState::Final,
            OperatorStep::UndoInDual => state.used.zookeeper_losses > 0 && !state.zookeeper.has_cluster,
            OperatorStep::CancelUndo => state.active.driver.state().word() == MigrationState::Undoing,
            OperatorStep::Resume => is_held,
            OperatorStep::Rollback | OperatorStep::Hold => true,
        };
        if is_sensible && !state.active.unanswered.contains(&command) {
            state.active = self.tell(&state.active, Input::OperatorStep(command));
        }
    }

    fn zookeeper_work(&self, state: &mut State, role: Role, delivery: Delivery) {
        let controller = if role == Role::Active { Some(&state.active) } else { state.former.as_ref() };
        let Some(controller) = controller else { return };
        let Some((_, work)) = controller.zookeeper_queue.front() else { return };
        let asks_quorum = matches!(**work, Work::Confirm);
        let Some((zookeeper, reply)) = self.call_zookeeper(call(state, role, work, delivery)) else { return };
        if delivery == Delivery::Late {
            state.late_request = Some(work.clone());
        }
        let after = self.tell(controller, Input::ZooKeeperReply(reply));
        state.zookeeper = zookeeper;
        match role {
            Role::Active => state.active = after,
            // It has learnt of the failover from the quorum's answer.
            Role::Former if asks_quorum && after.zookeeper_queue.is_empty() => state.former = None,
            Role::Former => state.former = Some(after),
        }
    }

    fn late_request(&self, state: &mut State) {
        let Some(work) = state.late_request.take() else { return };
        // The sender of a claim does not go on to its second write.
        let delivery = if matches!(*work, Work::Seize { .. }) { Delivery::Partial } else { Delivery::Complete };
        let call = call(state, Role::Former, &work, delivery);
        state.zookeeper = self.call_zookeeper(call).expect("the delivery applies to the work").0;
    }

    fn log_work(&self, state: &mut State, delivery: Delivery) {
        let Some((_, work)) = state.active.log_queue.front() else { return };
        let Some(log) = self.call_quorum(&state.log, work, delivery) else { return };
        state.log = log.clone();
        state.active = self.tell(&state.active, Input::LogReply { log, is_answered: delivery == Delivery::Complete });
    }

    /// The broker that holds `/controller` decides, if there is one.
    fn decide_in_zookeeper(&self, state: &mut State, request: Request) {
        if matches!(state.zookeeper.holder, Holder::Broker(_))
            && let Some(image) = self.decide(&state.zookeeper.image, request)
        {
            state.zookeeper.image = image;
        }
    }

    /// The active controller decides, unless it is frozen. Returns whether it accepted the request.
    pub(super) fn decide_in_quorum(&self, state: &mut State, request: Request) -> bool {
        if state.active.is_frozen {
            return false;
        }
        let Some(image) = self.decide(&state.log.image, request) else { return false };
        if image != state.log.image {
            state.log = state.log.with_image(image);
            state.active = self.tell(&state.active, Input::Committed(state.log.clone()));
        }
        true
    }
}
