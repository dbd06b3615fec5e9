//! From a change of the image to requests per broker: Kafka's `ControllerBrokerRequestBatch`, as a function. Pure.
//!
//! For one change, a ZooKeeper controller sends each broker LeaderAndIsr, UpdateMetadata and StopReplica, in this order. The
//! [parent module](super) gives the rules of order. Each broker is sent the newest version that it serves.
//!
//! Differences from Kafka: the controller epoch of every partition is the present one (the image does not keep the epoch of the
//! decision; receivers only log it), and StopReplica for a reassigned replica follows the LeaderAndIsr of the same change instead
//! of waiting for a batch of its own.
//!
//! [`quorum`] has what differs when the sender is a KRaft controller.

pub mod quorum;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
};

use kedge_metadata_state::{
    BrokerId, Image, PartitionId, TopicId, TopicIdPartition, Touched,
    image::{BrokerRegistration, PartitionImage, TopicImage, topics::is_same_list},
};
use kedge_protocol::{
    messages::{
        LeaderAndIsrRequest, StopReplicaRequest, UpdateMetadataRequest,
        leader_and_isr_request::{LeaderAndIsrLiveLeader, LeaderAndIsrPartitionState, LeaderAndIsrTopicState},
        stop_replica_request::{StopReplicaPartitionState, StopReplicaTopicState},
        update_metadata_request::{
            UpdateMetadataBroker, UpdateMetadataEndpoint, UpdateMetadataPartitionState, UpdateMetadataTopicState,
        },
    },
    wire::LazyArray,
};

use crate::origin::Origin;

/// UpdateMetadata's leader of a partition whose topic is being deleted (`LeaderAndIsr.LeaderDuringDelete`).
pub const LEADER_DURING_DELETE: BrokerId = -2;
/// StopReplica's leader epoch of a partition whose topic is being deleted (`LeaderAndIsr.EpochDuringDelete`).
pub const EPOCH_DURING_DELETE: i32 = -2;
/// The type of an UpdateMetadata that lists every topic (`AbstractControlRequest.Type.FULL`). A Kedge broker then stops listing
/// topics whose deletion it has missed. An Apache broker ignores it unless a KRaft controller sends it (`ZkMetadataCache.updateMetadata`).
pub const TYPE_FULL: i8 = 2;
/// The type of every other UpdateMetadata, as from Apache's ZooKeeper controller.
pub(super) const TYPE_UNKNOWN: i8 = 0;

/// Who pushes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Pusher {
    /// The active controller.
    pub controller_id: BrokerId,
    /// `/controller_epoch`, or a number above it that the quorum has committed. Never a Raft term.
    pub controller_epoch: i32,
    /// The sender is the active controller of a quorum, during a migration.
    pub is_kraft_controller: bool,
    /// `inter.broker.listener.name`: where LeaderAndIsr says leaders are.
    pub inter_broker_listener_name: String,
}

/// One request for one broker.
#[derive(Clone, Debug, PartialEq)]
pub enum PushRequest {
    /// Roles of replicas that the broker has.
    LeaderAndIsr(LeaderAndIsrRequest),
    /// What the broker tells clients: partitions that changed, and all live brokers.
    UpdateMetadata(UpdateMetadataRequest),
    /// Replicas that the broker stops; `deletes` are those it also deletes, by topic id (the request names topics only).
    StopReplica {
        /// The request.
        request: StopReplicaRequest,
        /// Replicas with the delete flag.
        deletes: Vec<(String, TopicIdPartition)>,
    },
}

/// What each broker is to be sent, in order.
pub type Pushes = BTreeMap<BrokerId, Vec<PushRequest>>;

impl Pusher {
    /// The brokers that take their metadata from its pushes.
    pub fn targets<'a>(&'a self, image: &'a Image) -> impl Iterator<Item = &'a BrokerRegistration> {
        image.cluster.brokers.values().map(|broker| &**broker).filter(|broker| self.is_target(broker))
    }

    /// Under a quorum, a Kedge broker reads the metadata log instead.
    fn is_target(&self, broker: &BrokerRegistration) -> bool {
        let needs_pushes =
            if self.is_kraft_controller { broker.is_apache_in_migration_mode() } else { broker.is_migrating_zk_broker };
        needs_pushes && !broker.fenced
    }

    /// Whether this process of the broker was sent what `before` holds.
    fn has_pushed_to(&self, before: &Image, broker: &BrokerRegistration) -> bool {
        let known = before.cluster.brokers.get(&broker.broker_id);
        known.is_some_and(|known| self.is_target(known) && known.broker_epoch == broker.broker_epoch)
    }
}

/// The partition states of an UpdateMetadata. They are the same for every broker, and held once for all.
type SharedPartitionStates = LazyArray<UpdateMetadataTopicState>;

/// Everything that brokers have to know of an image, for those that have been pushed to before or may have been, by whomever. A new
/// term begins with it.
#[derive(Debug)]
pub struct Resync {
    pusher: Arc<Pusher>,
    image: Arc<Image>,
    /// Made for the first broker that is asked for.
    states: OnceLock<SharedPartitionStates>,
}

impl Resync {
    /// Does no work yet.
    pub fn new(pusher: Arc<Pusher>, image: Arc<Image>) -> Resync {
        Resync { pusher, image, states: OnceLock::new() }
    }

    /// Nothing for a broker that the image lacks.
    ///
    /// The broker list goes first: a replica does not follow a leader that its broker does not know to be alive.
    pub fn requests(&self, broker_id: BrokerId) -> Vec<PushRequest> {
        let Resync { pusher, image, states } = self;
        let Some(broker) = image.cluster.brokers.get(&broker_id) else { return Vec::new() };
        let states = states.get_or_init(|| all_partitions(pusher, image));
        if pusher.is_kraft_controller {
            return quorum::everything(pusher, image, broker, states.clone());
        }
        let mut requests = vec![update_metadata(pusher, image, broker, SharedPartitionStates::default(), TYPE_UNKNOWN)];
        requests.extend(own_replicas(pusher, image, image, broker));
        requests.push(update_metadata(pusher, image, broker, states.clone(), TYPE_FULL));
        requests.extend(outstanding_deletions(pusher, image, broker));
        requests
    }
}

/// What a broker that has just come is sent: all partitions, then its roles (`KafkaController.onBrokerStartup`).
fn arrival(pusher: &Pusher, before: &Image, image: &Image, broker: &BrokerRegistration) -> Vec<PushRequest> {
    let mut requests = vec![update_metadata(pusher, image, broker, all_partitions(pusher, image), TYPE_FULL)];
    requests.extend(own_replicas(pusher, before, image, broker));
    requests.extend(outstanding_deletions(pusher, image, broker));
    requests
}

/// What a ZooKeeper controller sends to whom after a change of the image.
pub fn change(pusher: &Pusher, before: &Image, after: &Image, touched: &Touched, origin: Origin) -> Pushes {
    let changes = Changes::between(before, after, touched, origin);
    let states = Some(changes.partition_states(pusher, after))
        .filter(|states| !states.is_empty() || brokers_differ(before, after, touched));
    let mut pushes = Pushes::new();
    for broker in pusher.targets(after) {
        let requests = match pusher.has_pushed_to(before, broker) {
            true => changes.for_broker(pusher, after, broker, states.clone()),
            false => arrival(pusher, before, after, broker),
        };
        if !requests.is_empty() {
            pushes.insert(broker.broker_id, requests);
        }
    }
    pushes
}

/// What brokers are told about each other changed: who is there, where, in which rack.
fn brokers_differ(before: &Image, after: &Image, touched: &Touched) -> bool {
    let listed = |image: &Image, broker_id: &BrokerId| {
        let broker = image.cluster.brokers.get(broker_id).filter(|broker| !broker.fenced)?;
        Some((broker.broker_epoch, broker.listeners.clone(), broker.rack.clone()))
    };
    touched.brokers.iter().any(|broker_id| listed(before, broker_id) != listed(after, broker_id))
}

/// A partition that changed.
struct Changed<'a> {
    at: TopicIdPartition,
    topic: &'a TopicImage,
    before: Option<&'a PartitionImage>,
    after: &'a PartitionImage,
}

/// A change of the image, sorted by what it means to brokers.
struct Changes<'a> {
    partitions: Vec<Changed<'a>>,
    /// Topics whose deletion was queued just now. One that leaves the image without that has lost its znode, or its id, to an
    /// external write. As in Kafka, brokers are told nothing of it and keep its logs.
    deleted: Vec<&'a TopicImage>,
    origin: Origin,
}

impl<'a> Changes<'a> {
    fn between(before: &'a Image, after: &'a Image, touched: &'a Touched, origin: Origin) -> Changes<'a> {
        let queued = &after.sidecar.topic_deletions;
        let newly_queued = after.sidecar.deletions_since(&before.sidecar).0;
        let newly_queued = newly_queued.iter().filter_map(|topic_id| after.topics.by_id.get(topic_id));
        let deleted = newly_queued.map(|topic| &**topic).collect();
        let partitions = touched.partitions.iter().filter_map(|at| {
            if queued.contains(&at.topic_id) {
                return None;
            }
            let topic = after.topics.by_id.get(&at.topic_id)?;
            let partition = topic.partitions.get(&at.partition_id)?;
            let known = before.topics.partition(&at.topic_id, at.partition_id).map(|known| &**known);
            // As in Kafka, brokers hear of a partition that was created through its znode only with its first election.
            let has_changed = known != Some(&**partition) && !partition.is_new();
            has_changed.then_some(Changed { at: *at, topic, before: known, after: partition })
        });
        Changes { partitions: partitions.collect(), deleted, origin }
    }

    fn partition_states(&self, pusher: &Pusher, image: &Image) -> SharedPartitionStates {
        let mut states = PartitionStates::default();
        for topic in &self.deleted {
            for (partition_id, partition) in &topic.partitions {
                states.mark_deleted(topic, *partition_id, partition, pusher);
            }
        }
        for changed in &self.partitions {
            states.add(image, changed.topic, changed.at.partition_id, changed.after, pusher);
        }
        // Keys and groups are hashed by the number of partitions, so those that still wait for a leader are listed
        // together with the first that has one.
        let first_elections = self.partitions.iter().filter(|it| it.before.is_some_and(PartitionImage::is_new));
        let topics: BTreeMap<TopicId, &TopicImage> = first_elections.map(|it| (it.at.topic_id, it.topic)).collect();
        for topic in topics.values() {
            for (partition_id, partition) in topic.partitions.iter().filter(|(_, it)| it.is_new()) {
                states.add(image, topic, *partition_id, partition, pusher);
            }
        }
        states.into_topics()
    }

    fn for_broker(
        &self,
        pusher: &Pusher,
        image: &Image,
        broker: &BrokerRegistration,
        states: Option<SharedPartitionStates>,
    ) -> Vec<PushRequest> {
        let mut roles = RoleStates::default();
        let mut stops = Stops::default();
        for topic in &self.deleted {
            for (partition_id, partition) in &topic.partitions {
                if partition.replicas.contains(&broker.broker_id) {
                    stops.stop_then_delete(topic, *partition_id, EPOCH_DURING_DELETE);
                }
            }
        }
        for changed in &self.partitions {
            match changed.role_of(pusher, broker) {
                Role::Take { is_new } => {
                    roles.take(changed.topic, changed.at.partition_id, changed.after, is_new, pusher)
                }
                Role::Stop => stops.stop(changed.topic, changed.at.partition_id, changed.after.leader_epoch),
                // An edit of the assignment has copied no records, so this log may be the only one.
                Role::Leave if self.origin == Origin::External => {}
                Role::Leave => {
                    stops.stop_then_delete(changed.topic, changed.at.partition_id, changed.after.leader_epoch);
                }
                Role::Unchanged => {}
            }
        }
        let mut requests = Vec::new();
        requests.extend(roles.request(pusher, image, broker));
        requests.extend(states.map(|states| update_metadata(pusher, image, broker, states, TYPE_UNKNOWN)));
        if pusher.is_kraft_controller {
            // A quorum can unfence a broker and elect it in one change, and nobody follows a leader that is not known to be alive.
            requests.reverse();
        }
        requests.extend(stops.requests(pusher, broker));
        requests
    }
}

/// What a partition's change means to one broker.
enum Role {
    Take {
        is_new: bool,
    },
    /// Shutting down, and out of the ISR: fetch no more, keep the log.
    Stop,
    /// No longer a replica.
    Leave,
    Unchanged,
}

impl Changed<'_> {
    fn role_of(&self, pusher: &Pusher, broker: &BrokerRegistration) -> Role {
        let broker_id = broker.broker_id;
        let is_replica = self.after.replicas.contains(&broker_id);
        let Some(before) = self.before else {
            // A replica outside the ISR was not there when the partition was made; it learns of it when it comes.
            let is_new_here = is_replica && (pusher.is_kraft_controller || self.after.isr.contains(&broker_id));
            return if is_new_here { Role::Take { is_new: true } } else { Role::Unchanged };
        };
        let was_replica = before.replicas.contains(&broker_id);
        if !is_replica {
            return if was_replica { Role::Leave } else { Role::Unchanged };
        }
        let leaves_isr = before.isr.contains(&broker_id) && !self.after.isr.contains(&broker_id);
        // With the new epoch it would fetch again, and an old leader's attempt to add it to the ISR would raise the epoch again.
        let stays_out = !pusher.is_kraft_controller
            && was_replica
            && !self.after.isr.contains(&broker_id)
            && before.leader_epoch != self.after.leader_epoch;
        if broker.in_controlled_shutdown && (leaves_isr || stays_out) && before.leader != broker_id {
            return Role::Stop;
        }
        // A quorum changes the partition epoch without the leader epoch, and a leader with an old one cannot change its ISR.
        if pusher.is_kraft_controller {
            return Role::Take { is_new: true };
        }
        // An ISR that a leader changed itself (AlterPartition) bumps no leader epoch: everybody is told, no role changes.
        let role_changes = before.leader_epoch != self.after.leader_epoch
            || before.replicas != self.after.replicas
            || !is_same_list(&before.adding_replicas, &self.after.adding_replicas)
            || !is_same_list(&before.removing_replicas, &self.after.removing_replicas);
        let is_new = !was_replica || is_first_election(self.before, self.after);
        if role_changes { Role::Take { is_new } } else { Role::Unchanged }
    }
}

// ---- LeaderAndIsr ----------------------------------------------------------------------------------------------------

/// Partitions of a LeaderAndIsr, by topic name and id.
#[derive(Default)]
struct RoleStates {
    topics: BTreeMap<(String, TopicId), Vec<LeaderAndIsrPartitionState>>,
    leaders: BTreeSet<BrokerId>,
}

impl RoleStates {
    fn take(
        &mut self,
        topic: &TopicImage,
        partition_id: PartitionId,
        partition: &PartitionImage,
        is_new: bool,
        pusher: &Pusher,
    ) {
        self.leaders.insert(partition.leader);
        let states = self.topics.entry((topic.name.clone(), topic.topic_id)).or_default();
        states.push(LeaderAndIsrPartitionState {
            partition_index: partition_id,
            controller_epoch: pusher.controller_epoch,
            leader: partition.leader,
            leader_epoch: partition.leader_epoch,
            isr: partition.isr.clone(),
            partition_epoch: partition.partition_epoch,
            replicas: partition.replicas.clone(),
            adding_replicas: partition.adding_replicas.clone(),
            removing_replicas: partition.removing_replicas.clone(),
            is_new,
            leader_recovery_state: partition.leader_recovery_state as i8,
            ..Default::default()
        });
    }

    fn request(self, pusher: &Pusher, image: &Image, broker: &BrokerRegistration) -> Option<PushRequest> {
        (!self.topics.is_empty()).then(|| PushRequest::LeaderAndIsr(self.leader_and_isr(pusher, image, broker)))
    }

    fn leader_and_isr(self, pusher: &Pusher, image: &Image, broker: &BrokerRegistration) -> LeaderAndIsrRequest {
        let live_leaders = self.leaders.iter().filter_map(|leader| {
            let registration = image.cluster.brokers.get(leader)?;
            let endpoint = registration.listener(&pusher.inter_broker_listener_name)?;
            let port = i32::from(endpoint.port);
            Some(LeaderAndIsrLiveLeader { broker_id: *leader, host_name: endpoint.host.clone(), port })
        });
        let live_leaders = live_leaders.collect();
        let topic_states = self.topics.into_iter().map(|((topic_name, topic_id), partition_states)| {
            LeaderAndIsrTopicState { topic_name, topic_id, partition_states: partition_states.into() }
        });
        LeaderAndIsrRequest {
            controller_id: pusher.controller_id,
            is_kraft_controller: pusher.is_kraft_controller,
            controller_epoch: pusher.controller_epoch,
            broker_epoch: broker.broker_epoch,
            topic_states: topic_states.collect(),
            live_leaders,
            ..Default::default()
        }
    }
}

/// Whether a partition gets its first leader. A broker may then replace a log that a deleted topic of the same name left behind.
fn is_first_election(before: Option<&PartitionImage>, after: &PartitionImage) -> bool {
    before.is_none_or(PartitionImage::is_new) && after.partition_epoch == 0
}

fn own_replicas(pusher: &Pusher, before: &Image, image: &Image, broker: &BrokerRegistration) -> Option<PushRequest> {
    let mut roles = RoleStates::default();
    for (topic, partition_id, partition) in partitions(image) {
        let is_deleted = image.sidecar.topic_deletions.contains(&topic.topic_id);
        if partition.replicas.contains(&broker.broker_id) && !is_deleted && !partition.is_new() {
            let known = before.topics.partition(&topic.topic_id, partition_id).map(AsRef::as_ref);
            roles.take(topic, partition_id, partition, is_first_election(known, partition), pusher);
        }
    }
    roles.request(pusher, image, broker)
}

// ---- UpdateMetadata --------------------------------------------------------------------------------------------------

/// Partitions of an UpdateMetadata, by topic name and id.
#[derive(Default)]
struct PartitionStates {
    topics: BTreeMap<(String, TopicId), Vec<UpdateMetadataPartitionState>>,
}

impl PartitionStates {
    fn add(
        &mut self,
        image: &Image,
        topic: &TopicImage,
        partition_id: PartitionId,
        partition: &PartitionImage,
        pusher: &Pusher,
    ) {
        let is_alive = |replica: &BrokerId| image.cluster.brokers.get(replica).is_some_and(|broker| !broker.fenced);
        self.states(topic).push(UpdateMetadataPartitionState {
            partition_index: partition_id,
            controller_epoch: pusher.controller_epoch,
            leader: partition.leader,
            leader_epoch: partition.leader_epoch,
            isr: partition.isr.clone(),
            zk_version: partition.partition_epoch,
            replicas: partition.replicas.clone(),
            offline_replicas: partition.replicas.iter().copied().filter(|replica| !is_alive(replica)).collect(),
            ..Default::default()
        });
    }

    fn mark_deleted(
        &mut self,
        topic: &TopicImage,
        partition_id: PartitionId,
        partition: &PartitionImage,
        pusher: &Pusher,
    ) {
        self.states(topic).push(UpdateMetadataPartitionState {
            partition_index: partition_id,
            controller_epoch: pusher.controller_epoch,
            leader: LEADER_DURING_DELETE,
            leader_epoch: 0,
            isr: partition.isr.clone(),
            zk_version: 0,
            replicas: partition.replicas.clone(),
            ..Default::default()
        });
    }

    fn states(&mut self, topic: &TopicImage) -> &mut Vec<UpdateMetadataPartitionState> {
        self.topics.entry((topic.name.clone(), topic.topic_id)).or_default()
    }

    fn into_topics(self) -> SharedPartitionStates {
        let topic = |((topic_name, topic_id), partition_states): (_, Vec<_>)| UpdateMetadataTopicState {
            topic_name,
            topic_id,
            partition_states: partition_states.into(),
        };
        SharedPartitionStates::shared(self.topics.into_iter().map(topic).collect())
    }
}

/// Every partition of an image, those of topics that are going away with their mark.
fn all_partitions(pusher: &Pusher, image: &Image) -> SharedPartitionStates {
    let mut states = PartitionStates::default();
    for topic in image.topics.by_id.values() {
        let is_deleted = image.sidecar.topic_deletions.contains(&topic.topic_id);
        let is_published = topic.partitions.values().any(|partition| !partition.is_new());
        for (partition_id, partition) in &topic.partitions {
            if is_deleted {
                states.mark_deleted(topic, *partition_id, partition, pusher);
            } else if is_published {
                states.add(image, topic, *partition_id, partition, pusher);
            }
        }
    }
    states.into_topics()
}

/// The broker list, and these partitions.
fn update_metadata(
    pusher: &Pusher,
    image: &Image,
    broker: &BrokerRegistration,
    topic_states: SharedPartitionStates,
    r#type: i8,
) -> PushRequest {
    let alive = image.cluster.brokers.values().filter(|broker| !broker.fenced);
    let live_brokers = alive.map(|broker| UpdateMetadataBroker {
        id: broker.broker_id,
        endpoints: broker
            .listeners
            .iter()
            .map(|endpoint| UpdateMetadataEndpoint {
                port: i32::from(endpoint.port),
                host: endpoint.host.clone(),
                listener: endpoint.listener_name.clone(),
                security_protocol: endpoint.security_protocol,
            })
            .collect(),
        rack: broker.rack.clone(),
        ..Default::default()
    });
    PushRequest::UpdateMetadata(UpdateMetadataRequest {
        controller_id: pusher.controller_id,
        is_kraft_controller: pusher.is_kraft_controller,
        controller_epoch: pusher.controller_epoch,
        broker_epoch: broker.broker_epoch,
        r#type,
        topic_states,
        live_brokers: live_brokers.collect(),
        ..Default::default()
    })
}

// ---- StopReplica -----------------------------------------------------------------------------------------------------

/// Replicas to stop, and to delete afterwards. A replica is stopped in one request and deleted in the next, as Kafka's replica
/// state machine goes through OfflineReplica to ReplicaDeletionStarted.
#[derive(Default)]
struct Stops {
    stopped: BTreeMap<String, Vec<StopReplicaPartitionState>>,
    deleted: BTreeMap<String, Vec<StopReplicaPartitionState>>,
    deletes: Vec<(String, TopicIdPartition)>,
}

impl Stops {
    fn stop(&mut self, topic: &TopicImage, partition_index: PartitionId, leader_epoch: i32) {
        let state = StopReplicaPartitionState { partition_index, leader_epoch, delete_partition: false };
        self.stopped.entry(topic.name.clone()).or_default().push(state);
    }

    fn delete(&mut self, topic: &TopicImage, partition_index: PartitionId, leader_epoch: i32) {
        let state = StopReplicaPartitionState { partition_index, leader_epoch, delete_partition: true };
        self.deleted.entry(topic.name.clone()).or_default().push(state);
        let at = TopicIdPartition { topic_id: topic.topic_id, partition_id: partition_index };
        self.deletes.push((topic.name.clone(), at));
    }

    fn stop_then_delete(&mut self, topic: &TopicImage, partition_id: PartitionId, leader_epoch: i32) {
        self.stop(topic, partition_id, leader_epoch);
        self.delete(topic, partition_id, leader_epoch);
    }

    fn requests(self, pusher: &Pusher, broker: &BrokerRegistration) -> Vec<PushRequest> {
        let request = |topics: BTreeMap<String, Vec<StopReplicaPartitionState>>, deletes| {
            let topic_states = topics
                .into_iter()
                .map(|(topic_name, partition_states)| StopReplicaTopicState { topic_name, partition_states });
            let request = StopReplicaRequest {
                controller_id: pusher.controller_id,
                is_kraft_controller: pusher.is_kraft_controller,
                controller_epoch: pusher.controller_epoch,
                broker_epoch: broker.broker_epoch,
                topic_states: topic_states.collect(),
                ..Default::default()
            };
            PushRequest::StopReplica { request, deletes }
        };
        let stopped = (!self.stopped.is_empty()).then(|| request(self.stopped, Vec::new()));
        let deleted = (!self.deleted.is_empty()).then(|| request(self.deleted, self.deletes));
        stopped.into_iter().chain(deleted).collect()
    }
}

/// Deletions that this broker has not acknowledged to this term, as far as the image knows: asking again is harmless.
fn outstanding_deletions(pusher: &Pusher, image: &Image, broker: &BrokerRegistration) -> Vec<PushRequest> {
    let mut stops = Stops::default();
    for topic in image.sidecar.topic_deletions.iter().filter_map(|topic_id| image.topics.by_id.get(topic_id)) {
        for (partition_id, partition) in &topic.partitions {
            if partition.replicas.contains(&broker.broker_id) {
                stops.delete(topic, *partition_id, EPOCH_DURING_DELETE);
            }
        }
    }
    stops.requests(pusher, broker)
}

fn partitions(image: &Image) -> impl Iterator<Item = (&TopicImage, PartitionId, &PartitionImage)> {
    image.topics.by_id.values().flat_map(|topic| {
        topic.partitions.iter().map(move |(partition_id, partition)| (&**topic, *partition_id, &**partition))
    })
}

#[cfg(test)]
mod tests;
