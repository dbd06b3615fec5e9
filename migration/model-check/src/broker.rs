//! A broker: its disk, its znode, and a process that carries out the steps of the real state machine.

use kedge_metadata_state::{Authority, BrokerId, Image, MonotonicTime, TimestampMs, Uuid, image::ZkMigrationState};
use kedge_metadata_store::{
    IsrMemberships, LeaderAndIsr,
    membership::{self, Membership, QuorumStep, Step},
};
use kedge_migration::switch::{self, Boot, BootEvidence, ControllerHolder};

use super::{
    Model,
    intern::Interned,
    metadata::{PARTITION, Request, TOPIC, partition},
    properties::Violation,
    state::State,
    step::BrokerStep,
    zookeeper::Holder,
};

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Broker {
    pub(super) id: BrokerId,
    /// None while it is down.
    pub(super) process: Option<Process>,
    pub(super) has_own_znode: bool,
    /// The znode of an earlier process has not expired yet.
    pub(super) has_old_znode: bool,
    /// Its log lost records, and it has been in the ISR with other brokers ever since.
    pub(super) has_lost_records: bool,
    /// What its source file says.
    followed_log: bool,
    power_losses: u8,
}

#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub(super) struct Process {
    pub(super) membership: Membership,
    /// The metadata that it has received.
    pub(super) image: Interned<Image>,
    /// Its replicas act on that metadata.
    pub(super) has_roles: bool,
}

impl Process {
    fn is_finalized(&self) -> bool {
        self.image.features.zk_migration_state == ZkMigrationState::PostMigration
    }

    fn receive(&mut self, image: Interned<Image>) {
        self.has_roles = self.membership.on_image(&image);
        self.image = image;
    }
}

impl Broker {
    /// A broker that was started cleanly and serves on ZooKeeper. The quorum does not know it yet.
    pub(super) fn serving(id: BrokerId, image: Interned<Image>) -> Broker {
        let mut broker = Broker {
            id,
            process: None,
            has_own_znode: true,
            has_old_znode: false,
            has_lost_records: false,
            followed_log: false,
            power_losses: 0,
        };
        let mut process = broker.start(Authority::ZooKeeper, image);
        process.membership.on_registered_in_zookeeper();
        broker.process = Some(process);
        broker
    }

    pub(super) fn serves_from(&self, source: Authority) -> bool {
        let membership = self.process.as_ref().map(|process| &process.membership);
        membership.is_some_and(|membership| membership.step() == Step::Serve && membership.source() == source)
    }

    pub(super) fn knows_finalization(&self) -> bool {
        self.process.as_ref().is_some_and(Process::is_finalized)
    }

    pub(super) fn receive(&mut self, image: Interned<Image>) {
        let process = self.process.as_mut().expect("only a running broker has a source");
        process.receive(image);
        if process.is_finalized() {
            process.membership.on_left_zookeeper();
            self.has_own_znode = false;
        }
    }

    /// Its sessions are gone, with their znodes.
    pub(super) fn lose_zookeeper(&mut self) {
        self.has_own_znode = false;
        self.has_old_znode = false;
        if let Some(process) = &mut self.process {
            process.membership.on_left_zookeeper();
        }
    }

    pub(super) fn incarnation_id(&self) -> Uuid {
        Uuid::from_bytes([1 + self.power_losses; 16])
    }

    fn start(&self, source: Authority, image: Interned<Image>) -> Process {
        let process = membership::Process {
            broker_id: self.id,
            incarnation_id: self.incarnation_id(),
            was_clean: self.power_losses == 0,
            controller_grace_ms: TimestampMs::MAX,
        };
        let mut process =
            Process { membership: Membership::new(process, source), image: image.clone(), has_roles: false };
        process.receive(image);
        process
    }

    fn lose_power(&mut self, holder: &mut Holder) {
        self.process = None;
        self.power_losses += 1;
        self.has_lost_records = true;
        self.has_old_znode |= std::mem::take(&mut self.has_own_znode);
        if *holder == Holder::Broker(self.id) {
            *holder = Holder::DeadBroker(self.id);
        }
    }

    fn expire_old_session(&mut self, holder: &mut Holder) {
        self.has_old_znode = false;
        if *holder == Holder::DeadBroker(self.id) {
            *holder = Holder::Nobody;
        }
    }

    /// The next step towards its own znode.
    fn register_in_zookeeper(&mut self, state: &State) {
        let can_register = |process: &&mut Process| !process.is_finalized() && state.zookeeper.has_cluster;
        let process = self.process.as_mut().filter(can_register).filter(|_| !self.has_old_znode);
        let Some(Process { membership, .. }) = process else { return };
        membership.on_session_expired();
        match membership.step() {
            Step::AwaitIsrRemoval => {
                if let Some(isrs) = isr_memberships(state, self.id) {
                    membership.on_isrs(&isrs, MonotonicTime::from_ms(0));
                }
            }
            step if step == Step::Register(Authority::ZooKeeper) || membership.needs_znode() => {
                self.has_own_znode = true;
                membership.on_registered_in_zookeeper();
            }
            _ => {}
        }
    }

    fn campaign(&self, state: &mut State) {
        let may_campaign =
            |process: &Process| process.membership.may_campaign(process.image.features.zk_migration_state);
        let is_vacant = state.zookeeper.has_cluster && state.zookeeper.holder == Holder::Nobody;
        if is_vacant && self.process.as_ref().is_some_and(may_campaign) {
            state.zookeeper.holder = Holder::Broker(self.id);
            state.zookeeper.controller_epoch += 1;
        }
    }
}

/// None while the quorum holds `/controller`: the ISRs in ZooKeeper may be out of date then.
fn isr_memberships(state: &State, broker_id: BrokerId) -> Option<IsrMemberships> {
    let controller_czxid = match state.zookeeper.holder {
        Holder::Quorum { .. } => return None,
        Holder::Nobody => None,
        Holder::Broker(_) | Holder::DeadBroker(_) => Some(state.zookeeper.controller_epoch.into()),
    };
    let own = partition(&state.zookeeper.image).filter(|it| it.replicas.len() > 1 && it.isr.contains(&broker_id));
    let own = own.map(|partition| LeaderAndIsr {
        topic_name: TOPIC.to_owned(),
        partition_id: PARTITION.partition_id,
        leader: partition.leader,
        leader_epoch: partition.leader_epoch,
        partition_epoch: partition.partition_epoch,
        isr: partition.isr.clone(),
    });
    let live_brokers = state.brokers_with_znode().collect();
    Some(IsrMemberships { controller_czxid, live_brokers, partitions: own.into_iter().collect() })
}

impl Model {
    /// Takes a step of one broker. A step that is not possible changes nothing.
    pub(super) fn step_broker(
        &self,
        state: &mut State,
        broker: &mut Broker,
        step: BrokerStep,
    ) -> Result<(), Violation> {
        match (step, &mut broker.process) {
            (BrokerStep::LosePower, Some(_)) => broker.lose_power(&mut state.zookeeper.holder),
            (BrokerStep::ExpireOldSession, _) => broker.expire_old_session(&mut state.zookeeper.holder),
            (BrokerStep::Boot { reads_zookeeper, reads_log }, None) => {
                return self.boot(state, broker, reads_zookeeper, reads_log);
            }
            (BrokerStep::BeFenced, None) => _ = self.decide_in_quorum(state, Request::Fence(broker.id)),
            (BrokerStep::RegisterInZooKeeper, _) => broker.register_in_zookeeper(state),
            (BrokerStep::Campaign, _) => broker.campaign(state),
            (BrokerStep::RegisterWithQuorum { is_answered }, _) => {
                self.register_with_quorum(state, broker, is_answered)
            }
            (BrokerStep::Heartbeat, Some(process)) => {
                if matches!(process.membership.quorum_step(), QuorumStep::Heartbeat(_)) {
                    self.decide_in_quorum(state, Request::Unfence(broker.id));
                }
            }
            (BrokerStep::ReceiveMetadata, _) => {
                if let Some(image) = self.new_metadata(state, broker) {
                    broker.receive(image);
                }
            }
            (BrokerStep::Switch, _) => return self.switch(state, broker),
            _ => {}
        }
        Ok(())
    }

    /// What the broker's source has for it, if that is anything new.
    fn new_metadata(&self, state: &State, broker: &Broker) -> Option<Interned<Image>> {
        let process = broker.process.as_ref()?;
        let gets_requests = broker.has_own_znode && matches!(state.zookeeper.holder, Holder::Broker(_));
        let image = match process.membership.source() {
            Authority::KRaft => &state.log.image,
            Authority::ZooKeeper => gets_requests.then_some(&state.zookeeper.image)?,
        };
        Some(self.view(image, broker.id)).filter(|view| *view != process.image)
    }

    /// New metadata that does not affect the broker's state machine. Delaying it too would multiply the states.
    pub(super) fn undelayed_metadata(&self, state: &State, broker: &Broker) -> Option<Interned<Image>> {
        let process = broker.process.as_ref().filter(|process| process.has_roles)?;
        let known_state = process.image.features.zk_migration_state;
        let is_on_zookeeper = process.membership.source() == Authority::ZooKeeper;
        self.new_metadata(state, broker).filter(|_| is_on_zookeeper || known_state == state.log.state())
    }

    fn boot(
        &self,
        state: &State,
        broker: &mut Broker,
        reads_zookeeper: bool,
        reads_log: bool,
    ) -> Result<(), Violation> {
        let tree = match state.zookeeper.holder {
            Holder::Nobody => ControllerHolder::Nobody,
            Holder::Broker(_) | Holder::DeadBroker(_) => ControllerHolder::Broker,
            Holder::Quorum { .. } => ControllerHolder::Quorum,
        };
        let evidence = BootEvidence {
            is_armed: true,
            // This guards against a quorum that has lost its log, which no quorum here does.
            saw_finalization: false,
            followed_log: broker.followed_log,
            tree: (reads_zookeeper && state.zookeeper.has_cluster).then_some(tree),
            log: reads_log.then(|| state.log.state()),
        };
        let (source, image) = match switch::boot(evidence) {
            Boot::Wait(_) | Boot::Refuse(_) => return Ok(()),
            Boot::Log => (Authority::KRaft, self.view(&state.log.image, broker.id)),
            Boot::ZooKeeper => (Authority::ZooKeeper, self.empty_image.clone()),
        };
        if source != state.authority() {
            return Err(Violation::WrongSource { broker_id: broker.id, source });
        }
        broker.followed_log = source == Authority::KRaft;
        broker.process = Some(broker.start(source, image));
        Ok(())
    }

    fn register_with_quorum(&self, state: &mut State, broker: &mut Broker, is_answered: bool) {
        let incarnation_id = broker.incarnation_id();
        let Some(Process { membership, .. }) = &mut broker.process else { return };
        let source = match (membership.step(), membership.quorum_step()) {
            (Step::Register(source @ Authority::KRaft), _) | (_, QuorumStep::Register(source)) => source,
            _ => return,
        };
        let is_accepted =
            self.decide_in_quorum(state, Request::Register { broker_id: broker.id, incarnation_id, source });
        if is_accepted && is_answered {
            membership.on_registered_with_quorum(source);
        }
    }

    /// A broker on the metadata log goes by what it has read of it so far. One on ZooKeeper reads the log to its end first.
    fn switch(&self, state: &State, broker: &mut Broker) -> Result<(), Violation> {
        let Some(process) = &mut broker.process else { return Ok(()) };
        let (log_state, source) = match process.membership.source() {
            Authority::ZooKeeper => (state.log.state(), Authority::KRaft),
            Authority::KRaft => (process.image.features.zk_migration_state, Authority::ZooKeeper),
        };
        if !process.membership.is_switch_due(log_state, state.zookeeper.holder.is_broker()) {
            return Ok(());
        }
        if source != state.authority() {
            return Err(Violation::WrongSource { broker_id: broker.id, source });
        }
        let image = match source {
            Authority::KRaft => self.view(&state.log.image, broker.id),
            Authority::ZooKeeper => self.rollback_images.get(process.clone(), || {
                self.images.intern(process.membership.image_after_rollback(Image::clone(&process.image)))
            }),
        };
        if source == Authority::KRaft
            && let Some(problem) = switch::problems(broker.id, &process.image, None, &image, |_, _| false).first()
        {
            return Err(Violation::SwitchRefused { broker_id: broker.id, problem: problem.to_string() });
        }
        broker.followed_log = source == Authority::KRaft;
        process.membership.on_switched(source);
        process.receive(image);
        Ok(())
    }
}
