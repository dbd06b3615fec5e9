//! One state of the whole cluster.

use std::rc::Rc;

use kedge_metadata_state::{Authority, BrokerId, Image};
use kedge_migration::{decide::Work, state::DriverState};

use super::{
    Model,
    broker::Broker,
    controller::{Controller, Input},
    intern::Interned,
    metadata::{initial_log, initial_zookeeper},
    quorum::Log,
    step::{BrokerStep, OperatorStep, Step},
    zookeeper::ZooKeeper,
};

#[derive(Clone, PartialEq, Eq, Hash)]
pub(super) struct State {
    pub(super) log: Log,
    pub(super) zookeeper: ZooKeeper,
    pub(super) active: Interned<Controller>,
    /// The controller before the last failover, while it does not know of it and still has something to do in ZooKeeper.
    pub(super) former: Option<Interned<Controller>>,
    /// The last request that was given up and has not arrived yet.
    pub(super) late_request: Option<Interned<Work>>,
    pub(super) brokers: Vec<Rc<Broker>>,
    pub(super) used: Used,
}

/// How much of the [`super::Bounds`] the run has used.
#[derive(Clone, Copy, Default, PartialEq, Eq, Hash)]
pub(super) struct Used {
    pub(super) undos: u8,
    pub(super) zookeeper_losses: u8,
    pub(super) holds: u8,
    pub(super) changes: u8,
    pub(super) failovers: u8,
    pub(super) power_losses: u8,
    pub(super) lost_replies: u8,
    pub(super) zookeeper_stalls: u8,
}

impl State {
    /// A cluster on ZooKeeper, whose brokers have registered with a new quorum.
    pub(super) fn initial(model: &Model) -> State {
        let broker_ids: Vec<BrokerId> = (1..=model.bounds.brokers.into()).collect();
        let zookeeper = model.images.intern(initial_zookeeper(&broker_ids));
        let brokers: Vec<Broker> =
            broker_ids.iter().map(|id| Broker::serving(*id, model.view(&zookeeper, *id))).collect();
        let log = Log::new(model.images.intern(initial_log()));
        let mut state = State {
            active: model.elect(&log, &model.fleet(&log, brokers.iter())),
            former: None,
            late_request: None,
            log,
            zookeeper: ZooKeeper::new(zookeeper, broker_ids[0]),
            brokers: brokers.into_iter().map(Rc::new).collect(),
            used: Used::default(),
        };
        for index in 0..model.bounds.brokers {
            for step in [BrokerStep::RegisterWithQuorum { is_answered: true }, BrokerStep::Heartbeat] {
                state = model
                    .next(&state, Step::Broker(index, step))
                    .ok()
                    .flatten()
                    .expect("the quorum accepts the broker");
            }
        }
        match model.bounds.undos {
            0 => state,
            _ => state.finalized(model),
        }
    }

    /// The state after a migration and its finalization, in which nothing goes wrong.
    fn finalized(mut self, model: &Model) -> State {
        let steps = Step::all(&model.bounds).into_iter();
        let steps: Vec<Step> = steps
            .filter(|step| !step.is_bounded() && !matches!(step, Step::OperatorStep(_) | Step::Timer(_)))
            .filter(|step| *step != Step::ReplaceZooKeeper)
            .collect();
        for command in [OperatorStep::Start, OperatorStep::Finalize] {
            self.active = model.tell(&self.active, Input::OperatorStep(command));
            while let Some(next) = steps.iter().find_map(|step| model.next(&self, *step).expect("nothing goes wrong")) {
                self = next;
            }
        }
        assert_eq!(self.active.driver.state(), DriverState::Final);
        self
    }

    /// The store whose metadata counts.
    pub(super) fn authority(&self) -> Authority {
        if self.log.is_authoritative() { Authority::KRaft } else { Authority::ZooKeeper }
    }

    pub(super) fn authoritative_image(&self) -> &Interned<Image> {
        if self.log.is_authoritative() { &self.log.image } else { &self.zookeeper.image }
    }

    /// No request of any controller is under way.
    pub(super) fn is_idle(&self) -> bool {
        self.active.zookeeper_queue.is_empty()
            && self.active.log_queue.is_empty()
            && self.former.is_none()
            && self.late_request.is_none()
    }

    pub(super) fn started_migrations(&self) -> u32 {
        let committed = self.log.facts().map_or(0, |facts| facts.generation);
        committed + u32::from(self.active.unanswered.contains(&OperatorStep::Start))
    }

    pub(super) fn brokers_with_znode(&self) -> impl Iterator<Item = BrokerId> {
        self.brokers.iter().filter(|broker| broker.has_own_znode || broker.has_old_znode).map(|broker| broker.id)
    }
}
