//! Brokers: where they boot, whom they follow, and what they tell the controllers.

use kedge_controller::brokers::{HeartbeatRequest, RegisterBrokerRequest, heartbeat, register_broker};
use kedge_metadata_state::{
    Authority, Dialect, MonotonicTime, TopicIdPartition, Uuid,
    image::{BrokerRegistration, Endpoint},
    metadata_version::METADATA_VERSION_FEATURE,
};
use kedge_metadata_store::{
    IsrMemberships, LeaderAndIsr, Registration,
    membership::{self, Membership, QuorumStep, Step},
};
use kedge_migration::{
    decide::BrokerProcess,
    switch::{self, Boot, BootEvidence, ControllerHolder},
};

use super::*;
use crate::check::is_in_sync_with_others;

/// A broker's disk, and its process if there is one.
#[derive(Default)]
pub(super) struct Broker {
    /// Its source file says that it followed the log last.
    followed_log: bool,
    /// Writes of that file fail, which does not stop a broker.
    pub(super) has_failing_writes: bool,
    pub(super) processes: u8,
    /// Partitions whose log lost its tail in a crash, and whose ISR it has not left since.
    truncated: BTreeSet<TopicIdPartition>,
    /// The session of an earlier process has not expired yet.
    pub(super) has_old_znode: bool,
    pub(super) process: Option<Process>,
    /// It runs Apache Kafka in migration mode, and has no [`Self::process`].
    pub(super) apache: Option<ApacheBroker>,
}

/// A process that has found its source.
pub(super) struct Process {
    incarnation_id: Uuid,
    booted_on: Authority,
    membership: Membership,
    /// The log as far as it has read it.
    log: Quorum,
    /// Its epoch in the quorum, once registered there.
    broker_epoch: i64,
    /// What it takes for the cluster.
    image: Image,
}

impl Broker {
    pub(super) fn step(&self) -> Option<Step> {
        self.process.as_ref().map(|process| process.membership.step())
    }

    /// Its process has got through its first registration.
    pub(super) fn is_registered(&self) -> bool {
        matches!(self.step(), Some(Step::AwaitRoles | Step::Serve))
    }

    /// Its sessions are gone, with their znodes.
    pub(super) fn lose_zookeeper(&mut self) {
        self.has_old_znode = false;
        if let Some(process) = &mut self.process {
            process.membership.on_left_zookeeper();
        }
    }

    fn is_running(&self) -> bool {
        self.process.is_some() || self.apache.as_ref().is_some_and(|apache| apache.process.is_some())
    }

    fn remember(&mut self, source: Authority) {
        if !self.has_failing_writes {
            self.followed_log = source == Authority::KRaft;
        }
    }

    fn follows(&self, source: Authority) -> bool {
        self.process.as_ref().is_some_and(|process| process.membership.source() == source)
    }
}

fn listener(broker_id: BrokerId) -> Endpoint {
    Endpoint { listener_name: "PLAINTEXT".to_owned(), host: format!("b{broker_id}"), port: 9092, security_protocol: 0 }
}

/// What a Kedge broker sends to register.
pub(super) fn registration_request(
    broker_id: BrokerId,
    incarnation_id: Uuid,
    is_migrating_zk_broker: bool,
) -> RegisterBrokerRequest {
    RegisterBrokerRequest {
        broker_id,
        cluster_id: CLUSTER_ID.to_owned(),
        incarnation_id,
        listeners: vec![listener(broker_id)],
        features: [(METADATA_VERSION_FEATURE.to_owned(), (17, 21))].into(),
        rack: None,
        is_migrating_zk_broker,
        directories: vec![Uuid::from_bytes([100 + broker_id as u8; 16])],
        previous_broker_epoch: -1,
    }
}

impl World {
    /// The brokers as this controller sees them.
    pub(super) fn fleet(&self, controller_id: BrokerId) -> Fleet {
        let (log, tree) = (self.log(), self.raw_tree());
        let sees_tree = self.reaches_zookeeper(controller_id);
        let status = |broker_id: BrokerId, broker: &Broker| {
            let registration = log.image.cluster.brokers.get(&broker_id);
            let answers = broker.is_running() && self.network.connects(controller_id, broker_id);
            let process = match (&broker.apache, broker.process.as_ref().filter(|_| answers)) {
                (Some(apache), _) => {
                    BrokerProcess::Apache { kind: BrokerKind::ApacheMigration, is_duplicate: apache.is_refused() }
                }
                (None, Some(process)) => BrokerProcess::Kedge {
                    incarnation_id: process.incarnation_id,
                    lacks_zookeeper_registration: broker.has_old_znode,
                },
                (None, None) => BrokerProcess::Unknown,
            };
            let status = BrokerStatus {
                is_registered: registration.is_some(),
                has_stale_registration: registration.is_some_and(|known| process.supersedes(known)),
                is_armed: answers,
                is_alive: registration.is_some_and(|registration| !registration.fenced),
                has_read_log: answers,
                has_ephemeral: sees_tree && tree.contains(&znodes::broker_path(broker_id)),
                lacks_zookeeper_registration: broker.has_old_znode && answers,
                follows_log: answers && broker.follows(Authority::KRaft),
                unreachable: (!answers).then(|| "it does not answer".to_owned()),
                ..BrokerStatus::default()
            };
            match &broker.apache {
                None => status,
                Some(_) => BrokerStatus { kind: BrokerKind::ApacheMigration, is_foreign: answers, ..status },
            }
        };
        Fleet {
            brokers: self.brokers.iter().map(|(broker_id, broker)| (*broker_id, status(*broker_id, broker))).collect(),
            controllers: CONTROLLERS.map(|controller_id| (controller_id, true)).into(),
            zookeeper_silence: (!sees_tree).then(|| "it does not answer".to_owned()),
            ..Fleet::default()
        }
    }

    pub(super) fn dead_brokers(&self) -> BTreeSet<BrokerId> {
        let dead = self.brokers.iter().filter(|(_, broker)| !broker.is_running());
        dead.map(|(broker_id, _)| *broker_id).collect()
    }

    /// It loses power: its process and the tails of its logs are gone, and its znode goes later.
    pub(super) fn kill_broker(&mut self, broker_id: BrokerId) {
        self.note(format!("broker {broker_id} dies"));
        let has_znode = self.raw_tree().contains(&znodes::broker_path(broker_id));
        let truncated = self.active_image().topics.partitions().map(|(at, _, _)| at).collect();
        let broker = self.brokers.get_mut(&broker_id).expect("there are three");
        broker.process = None;
        match &mut broker.apache {
            // Whether Apache Kafka's own controller notices a restart is not under test.
            Some(apache) => apache.process = None,
            None => broker.truncated = truncated,
        }
        broker.has_old_znode = has_znode;
        if self.zookeeper_rules() && self.controller_znode().controller_id == Some(broker_id) {
            self.zookeeper.outside_write(&[Op::delete(znodes::CONTROLLER, None)]).expect("it is there");
        }
        self.maybe_expire_old_session(broker_id);
    }

    fn maybe_expire_old_session(&mut self, broker_id: BrokerId) {
        let broker = self.brokers.get_mut(&broker_id).expect("there are three");
        if broker.has_old_znode && self.random.one_in(2) {
            broker.has_old_znode = false;
            self.zookeeper.outside_write(&[Op::delete(znodes::broker_path(broker_id), None)]).expect("it is there");
            self.note(format!("the old session of broker {broker_id} expires"));
        }
    }

    /// A broker starts if it is down, and does what its state machine asks for. Then the controller reacts.
    pub(super) fn refresh_broker(&mut self, broker_id: BrokerId) -> Checked {
        self.maybe_expire_old_session(broker_id);
        if self.brokers[&broker_id].apache.is_some() {
            self.refresh_apache_broker(broker_id)?;
        } else if self.brokers[&broker_id].process.is_none() {
            self.boot_broker(broker_id)?;
        }
        if self.brokers[&broker_id].process.is_some() {
            self.follow_source(broker_id)?;
            self.take_roles(broker_id)?;
            self.talk_to_zookeeper(broker_id);
            self.talk_to_quorum(broker_id)?;
        }
        self.revisit_tree()?;
        self.look_after_moves()?;
        self.finish_deletions()
    }

    /// The boot rule, on what a starting node can learn.
    fn boot_broker(&mut self, broker_id: BrokerId) -> Checked {
        let log = self.log();
        let tree = ControllerHolder::of(&self.controller_znode());
        let is_log_known = self.network.connects(broker_id, log.leader) && !self.random.one_in(5);
        let evidence = BootEvidence {
            is_armed: true,
            // This guards against a quorum that has lost its log, which no quorum here does.
            saw_finalization: false,
            followed_log: self.brokers[&broker_id].followed_log,
            tree: (self.reaches_zookeeper(broker_id) && self.has_cluster_id()).then_some(tree),
            log: is_log_known.then(|| log.state()),
        };
        let boot = switch::boot(evidence);
        self.note(format!("broker {broker_id} starts: {boot:?}"));
        let follows_log = match boot {
            Boot::Wait(_) | Boot::Refuse(_) => return Ok(()),
            Boot::Log => true,
            Boot::ZooKeeper => false,
        };
        if follows_log != log.rules() {
            return Err(format!("broker {broker_id} boots where nobody rules: {boot:?} by {evidence:?}"));
        }
        let booted_on = if follows_log { Authority::KRaft } else { Authority::ZooKeeper };
        let image = Image::empty(Dialect::ZOOKEEPER);
        let log = Quorum::empty(log.leader);
        let broker = self.brokers.get_mut(&broker_id).expect("there are three");
        broker.processes += 1;
        broker.remember(booted_on);
        let incarnation_id = Uuid::from_bytes([broker.processes; 16]);
        let process = membership::Process { broker_id, incarnation_id, was_clean: false, controller_grace_ms: 36_000 };
        let membership = Membership::new(process, booted_on);
        broker.process = Some(Process { incarnation_id, booted_on, membership, log, broker_epoch: -1, image });
        Ok(())
    }

    /// Reads the log to its end if the leader answers, and changes the metadata source if that is due.
    fn follow_source(&mut self, broker_id: BrokerId) -> Checked {
        let committed = self.log();
        if self.network.connects(broker_id, committed.leader) {
            self.process(broker_id).log = committed;
        }
        let log = self.process(broker_id).log.clone();
        let is_controller_a_broker = self.reaches_zookeeper(broker_id) && self.zookeeper_rules();
        let broker = self.brokers.get_mut(&broker_id).expect("there are three");
        let process = broker.process.as_mut().expect("it runs");
        let is_due = process.membership.is_switch_due(log.state(), is_controller_a_broker);
        let source = match (process.membership.source(), is_due) {
            (Authority::ZooKeeper, false) => return Ok(()),
            (Authority::KRaft, false) => {
                process.image = log.image;
                return Ok(());
            }
            (Authority::ZooKeeper, true) => {
                let copied = log.rules().then_some(&log.image_at_copy_end);
                if let Some(problem) =
                    switch::problems(broker_id, &process.image, copied, &log.image, |_, _| false).first()
                {
                    return Err(format!("broker {broker_id} cannot switch: {problem}"));
                }
                process.image = log.image;
                Authority::KRaft
            }
            (Authority::KRaft, true) => {
                process.image = process.membership.image_after_rollback(log.image);
                Authority::ZooKeeper
            }
        };
        process.membership.on_switched(source);
        broker.remember(source);
        self.note(format!("broker {broker_id} follows {source:?}"));
        Ok(())
    }

    /// Whatever the controller thinks, a broker acts on its own image.
    fn take_roles(&mut self, broker_id: BrokerId) -> Checked {
        let broker = self.brokers.get_mut(&broker_id).expect("there are three");
        let Process { membership, image, booted_on, .. } = broker.process.as_mut().expect("it runs");
        let has_roles = membership.on_image(image);
        match broker.truncated.iter().find(|at| has_roles && is_in_sync_with_others(image, at, broker_id)) {
            None => Ok(()),
            Some(at) => Err(format!("broker {broker_id} booted on {booted_on:?} and inherits a role in {at:?}")),
        }
    }

    /// A registered broker can be elected wherever it is in the ISR.
    pub(super) fn check_inherited_roles(&mut self, active_controller: &Image) -> Checked {
        for (broker_id, broker) in &mut self.brokers {
            broker.truncated.retain(|at| is_in_sync_with_others(active_controller, at, *broker_id));
            if let Some(at) = broker.truncated.first().filter(|_| broker.is_registered()) {
                return Err(format!("broker {broker_id} counts as in sync with a truncated log of {at:?}"));
            }
        }
        Ok(())
    }

    fn process(&mut self, broker_id: BrokerId) -> &mut Process {
        self.brokers.get_mut(&broker_id).and_then(|broker| broker.process.as_mut()).expect("it runs")
    }

    /// Waits for its removal from the ISRs, creates its znode, or becomes the controller.
    fn talk_to_zookeeper(&mut self, broker_id: BrokerId) {
        if !self.reaches_zookeeper(broker_id) || !self.has_cluster_id() {
            return;
        }
        if self.process(broker_id).image.features.zk_migration_state == ZkMigrationState::PostMigration {
            return self.leave_zookeeper(broker_id);
        }
        let controller = self.controller_znode();
        let is_id_free = !self.brokers[&broker_id].has_old_znode;
        let mut membership = self.process(broker_id).membership.clone();
        if is_id_free {
            membership.on_session_expired();
        }
        if membership.step() == Step::AwaitIsrRemoval && controller.kraft_controller_epoch < 0 {
            membership.on_isrs(&self.isr_memberships(broker_id), MonotonicTime::from_ms(self.now));
        }
        if is_id_free && (membership.step() == Step::Register(Authority::ZooKeeper) || membership.needs_znode()) {
            let incarnation_id = self.process(broker_id).incarnation_id;
            self.create_znode(broker_id, incarnation_id);
            membership.on_registered_in_zookeeper();
        }
        let process = self.process(broker_id);
        let may_campaign = membership.may_campaign(process.image.features.zk_migration_state);
        process.membership = membership;
        if may_campaign && controller.controller_id.is_none() {
            self.write_controller(broker_id, None);
        }
    }

    /// The broker has seen the migration finalized, and closes its session.
    fn leave_zookeeper(&mut self, broker_id: BrokerId) {
        let path = znodes::broker_path(broker_id);
        if !self.brokers[&broker_id].has_old_znode && self.raw_tree().contains(&path) {
            self.zookeeper.outside_write(&[Op::delete(path, None)]).expect("it is there");
        }
        self.process(broker_id).membership.on_left_zookeeper();
    }

    fn isr_memberships(&self, broker_id: BrokerId) -> IsrMemberships {
        let image = self.tree();
        let own = image.topics.partitions().filter(|(at, _, partition)| {
            let is_shared = partition.replicas.len() > 1 && partition.isr.contains(&broker_id);
            is_shared && !image.sidecar.topic_deletions.contains(&at.topic_id)
        });
        let partitions = own.map(|(at, topic, partition)| LeaderAndIsr {
            topic_name: topic.name.clone(),
            partition_id: at.partition_id,
            leader: partition.leader,
            leader_epoch: partition.leader_epoch,
            partition_epoch: partition.partition_epoch,
            isr: partition.isr.clone(),
        });
        IsrMemberships {
            controller_czxid: self.raw_tree().get(znodes::CONTROLLER).map(|node| node.stat.czxid),
            live_brokers: image.cluster.brokers.keys().copied().collect(),
            partitions: partitions.collect(),
        }
    }

    pub(super) fn create_znode(&mut self, broker_id: BrokerId, incarnation_id: Uuid) {
        let listeners = vec![listener(broker_id)];
        let broker = BrokerRegistration { incarnation_id, listeners, ..BrokerRegistration::new(broker_id, -1) };
        let data = znodes::encode_broker(&Registration { broker, jmx_port: -1, previous_broker_epoch: None }, self.now);
        let create = Op::create_ephemeral(znodes::broker_path(broker_id), data);
        self.zookeeper.outside_write(&[create]).expect("it was not there");
    }

    /// Sends a registration or a heartbeat.
    fn talk_to_quorum(&mut self, broker_id: BrokerId) -> Checked {
        let log = self.log();
        if !self.network.delivers(broker_id, log.leader) {
            return Ok(());
        }
        let process = self.process(broker_id);
        let source = match (process.membership.step(), process.membership.quorum_step()) {
            (Step::Register(source @ Authority::KRaft), _) | (_, QuorumStep::Register(source)) => source,
            (_, QuorumStep::Wait) => return Ok(()),
            (_, QuorumStep::Heartbeat(_)) => {
                let (broker_epoch, offset) = (process.broker_epoch, process.log.visible_offset);
                return self.send_heartbeat(broker_id, broker_epoch, offset);
            }
        };
        let request = registration_request(broker_id, process.incarnation_id, source == Authority::ZooKeeper);
        let response =
            self.decide_in_quorum(log.leader, |context, liveness| register_broker(context, liveness, &request))?;
        if let Some(Ok(broker_epoch)) = response.filter(|_| self.network.delivers(log.leader, broker_id)) {
            let process = self.process(broker_id);
            process.broker_epoch = broker_epoch;
            process.membership.on_registered_with_quorum(source);
        }
        Ok(())
    }

    pub(super) fn send_heartbeat(&mut self, broker_id: BrokerId, broker_epoch: i64, offset: i64) -> Checked {
        let request = HeartbeatRequest {
            broker_id,
            broker_epoch,
            current_metadata_offset: offset,
            want_fence: false,
            want_shut_down: false,
            offline_directories: Vec::new(),
        };
        match self.decide_in_quorum(self.log().leader, |context, liveness| heartbeat(context, liveness, &request))? {
            Some(Err(error)) => Err(format!("the heartbeat of broker {broker_id} is refused: {error}")),
            _ => Ok(()),
        }
    }

    /// A broker's claim: the epoch first, then what stands in the way, then its own znode.
    pub(super) fn write_controller(&mut self, broker_id: BrokerId, highest_stamp: Option<i32>) {
        let tree = self.raw_tree();
        let zk_version = tree.zk_version(znodes::CONTROLLER_EPOCH);
        let next_epoch = znodes::encode_controller_epoch(self.controller_epoch().max(highest_stamp.unwrap_or(0)) + 1);
        let mut ops = vec![Op::set(znodes::CONTROLLER_EPOCH, next_epoch, zk_version)];
        let in_the_way = [znodes::CONTROLLER, znodes::MIGRATION].into_iter().filter(|path| tree.contains(path));
        ops.extend(in_the_way.map(|path| Op::delete(path, tree.zk_version(path))));
        ops.push(Op::create_ephemeral(znodes::CONTROLLER, znodes::encode_controller(broker_id, self.now, -1)));
        self.zookeeper.outside_write(&ops).expect("nobody moves in between");
        self.note(format!("broker {broker_id} takes /controller"));
        self.push_to_brokers();
    }

    /// A ZooKeeper controller tells every broker that listens to it.
    pub(super) fn push_to_brokers(&mut self) {
        let image = self.tree();
        let Some(controller_id) = self.controller_znode().controller_id else { return };
        for broker_id in image.cluster.brokers.keys() {
            let broker = &self.brokers[broker_id];
            // A request for the previous process has its broker epoch, and is refused.
            let is_accepted = broker.follows(Authority::ZooKeeper) && !broker.has_old_znode;
            if is_accepted && self.network.delivers(controller_id, *broker_id) {
                self.process(*broker_id).image = image.clone();
            }
            if self.network.delivers(controller_id, *broker_id) {
                self.push_from_zookeeper(*broker_id, &image);
            }
        }
    }
}
