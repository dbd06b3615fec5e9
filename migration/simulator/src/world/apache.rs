//! Apache Kafka 3.9 in migration mode. It registers with the quorum, and acts only on what a controller pushes to it.
//!
//! The rules for a push are those of `ReplicaManager.becomeLeaderOrFollower`, `ReplicaManager.stopReplicas` and `Partition.makeLeader`.

use kedge_controller::{brokers::register_broker, isr::PartitionState};
use kedge_controller_shell::push::plan::{EPOCH_DURING_DELETE, PushRequest, TYPE_FULL};
use kedge_metadata_state::{PartitionId, TopicId, TopicIdPartition, Uuid, metadata_version::METADATA_VERSION_FEATURE};
use kedge_protocol::messages::{LeaderAndIsrRequest, StopReplicaRequest};

use super::{brokers::registration_request, *};

/// 3.4-IV0, far below the quorum's metadata.version.
const PROTOCOL_LEVEL: i16 = 8;

/// Its disk, and its process if there is one.
#[derive(Default)]
pub(super) struct ApacheBroker {
    /// The topic ID of each partition directory.
    logs: BTreeMap<(String, PartitionId), TopicId>,
    pub(super) process: Option<Process>,
}

#[derive(Default)]
pub(super) struct Process {
    incarnation_id: Uuid,
    /// Its epoch in the quorum, once it is registered there.
    broker_epoch: Option<i64>,
    is_refused: bool,
    /// The highest that it has accepted.
    controller_epoch: i32,
    roles: BTreeMap<TopicIdPartition, Role>,
    /// The zxid at which a ZooKeeper controller last sent it all partitions.
    pushed_zxid: Option<i64>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct Role {
    pub(super) leader_epoch: i32,
    partition_epoch: i32,
}

/// A broker's response to a push.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Verdict {
    Accepted,
    /// The whole request is stale, or a directory has another topic's ID.
    Rejected,
}

impl ApacheBroker {
    pub(super) fn is_refused(&self) -> bool {
        self.process.as_ref().is_some_and(|process| process.is_refused)
    }

    pub(super) fn role(&self, at: &TopicIdPartition) -> Option<Role> {
        self.process.as_ref()?.roles.get(at).copied()
    }

    /// The response to its AlterPartition request.
    pub(super) fn isr_changed(&mut self, at: &TopicIdPartition, state: &PartitionState) {
        let role = self.process.as_mut().and_then(|process| process.roles.get_mut(at));
        if let Some(role) = role.filter(|role| role.leader_epoch == state.leader_epoch) {
            role.partition_epoch = role.partition_epoch.max(state.partition_epoch);
        }
    }

    /// False if the directory belongs to another topic of that name.
    fn take_role(&mut self, topic_name: &str, at: TopicIdPartition, role: Role, is_from_quorum: bool) -> bool {
        if *self.logs.entry((topic_name.to_owned(), at.partition_id)).or_insert(at.topic_id) != at.topic_id {
            return false;
        }
        let known = self.process.as_mut().expect("it runs").roles.entry(at).or_insert(role);
        let is_news =
            role.leader_epoch > known.leader_epoch || (role.leader_epoch == known.leader_epoch && is_from_quorum);
        if is_news && role.partition_epoch >= known.partition_epoch {
            *known = role;
        }
        true
    }

    /// Deletes logs or sets them aside, and returns which.
    fn remove_logs(
        &mut self,
        is_removed: impl Fn(&str, TopicIdPartition, Option<Role>) -> bool,
    ) -> Vec<TopicIdPartition> {
        let roles = &mut self.process.as_mut().expect("it runs").roles;
        let mut removed = Vec::new();
        self.logs.retain(|(topic_name, partition_id), topic_id| {
            let at = TopicIdPartition { topic_id: *topic_id, partition_id: *partition_id };
            let goes = is_removed(topic_name, at, roles.get(&at).copied());
            if goes {
                roles.remove(&at);
                removed.push(at);
            }
            !goes
        });
        removed
    }

    fn leader_and_isr(&mut self, request: &LeaderAndIsrRequest) -> (Verdict, Vec<TopicIdPartition>) {
        let mut named = BTreeMap::new();
        for topic in request.topic_states.iter() {
            for state in topic.partition_states.iter() {
                let at = TopicIdPartition { topic_id: topic.topic_id, partition_id: state.partition_index };
                let role = Role { leader_epoch: state.leader_epoch, partition_epoch: state.partition_epoch };
                named.insert(at, (topic.topic_name.clone(), role));
            }
        }
        let strays = self.remove_logs(|_, at, _| request.r#type == TYPE_FULL && !named.contains_key(&at));
        let mut verdict = Verdict::Accepted;
        for (at, (topic_name, role)) in named {
            if !self.take_role(&topic_name, at, role, true) {
                verdict = Verdict::Rejected;
            }
        }
        (verdict, strays)
    }

    fn stop_replica(&mut self, request: &StopReplicaRequest) -> Vec<TopicIdPartition> {
        self.remove_logs(|topic_name, at, role| {
            let topics = request.topic_states.iter().filter(|topic| topic.topic_name == topic_name);
            let mut states = topics.flat_map(|topic| topic.partition_states.clone());
            states.any(|state| {
                let is_current = role.is_none_or(|role| state.leader_epoch >= role.leader_epoch);
                let is_named = state.partition_index == at.partition_id && state.delete_partition;
                is_named && (is_current || state.leader_epoch == EPOCH_DURING_DELETE)
            })
        })
    }
}

impl World {
    pub(super) fn apache(&mut self, broker_id: BrokerId) -> Option<&mut ApacheBroker> {
        self.brokers.get_mut(&broker_id)?.apache.as_mut()
    }

    /// It starts if it can, campaigns if there is no controller, and registers with the quorum or sends it a heartbeat.
    pub(super) fn refresh_apache_broker(&mut self, broker_id: BrokerId) -> Checked {
        let reaches_zookeeper = self.reaches_zookeeper(broker_id);
        let broker = self.brokers.get_mut(&broker_id).expect("there are three");
        let apache = broker.apache.as_mut().expect("it is Apache Kafka");
        if apache.process.is_none() {
            if broker.has_old_znode || !reaches_zookeeper {
                return Ok(());
            }
            broker.processes += 1;
            let incarnation_id = Uuid::from_bytes([broker.processes; 16]);
            apache.process = Some(Process { incarnation_id, ..Process::default() });
            self.note(format!("broker {broker_id} starts in migration mode"));
            self.create_znode(broker_id, incarnation_id);
        }
        if reaches_zookeeper && self.controller_znode().controller_id.is_none() {
            self.write_controller(broker_id, None);
        }
        let log = self.log();
        if !self.network.connects(broker_id, log.leader) {
            return Ok(());
        }
        let process = self.apache(broker_id).and_then(|apache| apache.process.as_ref()).expect("it runs");
        if let Some(broker_epoch) = process.broker_epoch {
            return self.send_heartbeat(broker_id, broker_epoch, log.visible_offset);
        }
        let mut request = registration_request(broker_id, process.incarnation_id, true);
        request.features.insert(METADATA_VERSION_FEATURE.to_owned(), (PROTOCOL_LEVEL, PROTOCOL_LEVEL));
        request.features.insert("kraft.version".to_owned(), (0, 1));
        let response =
            self.decide_in_quorum(log.leader, |context, liveness| register_broker(context, liveness, &request))?;
        let process = self.apache(broker_id).and_then(|apache| apache.process.as_mut()).expect("it runs");
        if let Some(response) = response {
            process.is_refused = response.is_err();
            process.broker_epoch = response.ok();
        }
        Ok(())
    }

    /// Handles a request of the quorum. None if it reaches no registered process: the sender tests that when it connects.
    pub(super) fn receive_push(
        &mut self,
        broker_id: BrokerId,
        request: &PushRequest,
    ) -> Result<Option<Verdict>, String> {
        let (broker_epoch, controller_epoch) = match request {
            PushRequest::LeaderAndIsr(request) => (request.broker_epoch, request.controller_epoch),
            PushRequest::UpdateMetadata(request) => (request.broker_epoch, request.controller_epoch),
            PushRequest::StopReplica { request, .. } => (request.broker_epoch, request.controller_epoch),
        };
        let Some(apache) = self.apache(broker_id) else { return Ok(None) };
        let Some(process) = apache.process.as_mut().filter(|process| process.broker_epoch.is_some()) else {
            return Ok(None);
        };
        if Some(broker_epoch) < process.broker_epoch || controller_epoch < process.controller_epoch {
            self.note(format!("broker {broker_id} rejects a stale request"));
            return Ok(Some(Verdict::Rejected));
        }
        process.controller_epoch = controller_epoch;
        let (verdict, removed) = match request {
            PushRequest::LeaderAndIsr(request) => apache.leader_and_isr(request),
            PushRequest::UpdateMetadata(_) => (Verdict::Accepted, Vec::new()),
            PushRequest::StopReplica { request, .. } => (Verdict::Accepted, apache.stop_replica(request)),
        };
        for at in removed {
            self.note(format!("broker {broker_id} removes its log of {at:?}"));
            let image = self.active_image();
            if image.topics.partition(&at.topic_id, at.partition_id).is_some_and(|it| it.isr.contains(&broker_id)) {
                return Err(format!("broker {broker_id} loses the log of {at:?}, although it is in the ISR"));
            }
        }
        Ok(Some(verdict))
    }

    /// A ZooKeeper controller sends all partitions, and has the logs deleted that the broker should not have.
    pub(super) fn push_from_zookeeper(&mut self, broker_id: BrokerId, image: &Image) {
        let (controller_epoch, zxid) = (self.controller_epoch(), self.seen().zxid);
        let Some(apache) = self.apache(broker_id) else { return };
        let Some(process) = &mut apache.process else { return };
        process.pushed_zxid = Some(zxid);
        if controller_epoch < process.controller_epoch {
            return;
        }
        process.controller_epoch = controller_epoch;
        let is_replica = |at: &TopicIdPartition| {
            image.topics.partition(&at.topic_id, at.partition_id).is_some_and(|it| it.replicas.contains(&broker_id))
        };
        apache.remove_logs(|_, at, _| !is_replica(&at));
        for (at, topic, partition) in image.topics.partitions().filter(|(at, ..)| is_replica(at)) {
            let role = Role { leader_epoch: partition.leader_epoch, partition_epoch: partition.partition_epoch };
            apache.take_role(&topic.name, at, role, false);
        }
    }

    /// A leader that has handled every request must have the controller's epochs, or it could never change its ISR again.
    pub(super) fn check_apache_leaders(&self) -> Checked {
        for (broker_id, broker) in &self.brokers {
            let Some(process) = broker.apache.as_ref().and_then(|apache| apache.process.as_ref()) else { continue };
            let image = match self.zookeeper_rules() {
                true => (process.pushed_zxid == Some(self.seen().zxid)).then(|| self.tree()),
                false => {
                    let accepted =
                        process.broker_epoch.and_then(|it| self.leader().pushes.accepted_image(*broker_id, it));
                    accepted.map(|image| Image::clone(image))
                }
            };
            let Some(image) = image else { continue };
            for (at, _, partition) in image.topics.partitions().filter(|(.., partition)| partition.leader == *broker_id)
            {
                let expected =
                    Role { leader_epoch: partition.leader_epoch, partition_epoch: partition.partition_epoch };
                let role = process.roles.get(&at);
                if role != Some(&expected) {
                    return Err(format!(
                        "broker {broker_id} leads {at:?} with outdated epochs: {role:?}, not {expected:?}"
                    ));
                }
            }
        }
        Ok(())
    }

    /// The second restart. From then on the broker follows the log, as a Kedge broker does.
    pub(super) fn restart_one_in_kraft_mode(&mut self) {
        if let Some(broker_id) = BROKERS.into_iter().find(|broker_id| self.brokers[broker_id].apache.is_some()) {
            self.kill_broker(broker_id);
            self.brokers.get_mut(&broker_id).expect("there are three").apache = None;
            self.note(format!("broker {broker_id} gets its file for KRaft mode"));
        }
    }
}
