//! Metadata (key 3), versions 0–13, from the present image.
//!
//! - v0: an empty list means all topics; from v1 null does and an empty list means none.
//! - v4: AllowAutoTopicCreation. v5: offline replicas. v7: leader epochs. v10: topic ids; v12: by id without a name.
//!   v13: an error of the whole request, which only proxies send.
//! - Each topic is answered once. As in Kafka, a request with a topic id is answered by ids alone: Java sends an empty name with each.
//! - The controller is the broker that clients send admin requests to, −1 while it is not known: they ask again. Under a KRaft quorum
//!   every broker forwards, so any live one does; this one if it is, because what it has answered it shows.
//! - A topic that does not exist may be created: see [`auto_creation`].
//! - v8: authorized operations, if asked for; those of the cluster until v10.
//! - Unlike in Kafka, a broker lists itself while all brokers are fenced: see [`View::lists_this_broker_anyway`].

use std::{
    borrow::Cow,
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use kedge_controller::{is_directory_online, topic_name};
use kedge_coordinator::internal_topics;
use kedge_metadata_state::{
    BrokerId, Image,
    image::{BrokerRegistration, PartitionImage, TopicImage},
};
use kedge_net::{
    blocking::{are_many, may_take_long_over},
    context::{Operation, RequestContext, Resource},
    dispatch::{Answer, SharedResponse},
};
use kedge_protocol::{
    ErrorCode, Message, Uuid,
    messages::{
        MetadataRequest, MetadataResponse,
        metadata_request::MetadataRequestTopic,
        metadata_response::{MetadataResponseBroker, MetadataResponsePartition, MetadataResponseTopic},
    },
    wire::{EncodeError, Encoder, LazyArray},
};

use super::auto_creation;
use crate::services::{Broker, ResponseKey};

/// Kafka's MetadataResponse.NO_CONTROLLER_ID.
const UNKNOWN_CONTROLLER: BrokerId = -1;
/// Versions 10 and 11 have the field for a topic id, but Kafka refuses requests that use it.
const FIRST_VERSION_BY_ID: i16 = 12;
/// From this version on, a response begins with the throttle time.
const FIRST_VERSION_WITH_THROTTLE_TIME: i16 = 3;
/// A response for named topics with more partitions than this waits for the response budget.
const LARGE_PARTITIONS_COUNT: usize = 1_000;
/// Error code of a topic that the client may not know of.
const REFUSED: i16 = ErrorCode::TOPIC_AUTHORIZATION_FAILED.0;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: MetadataRequest,
) -> Answer<MetadataResponse> {
    let asked_topics = request.topics.filter(|topics| context.api_version > 0 || !topics.is_empty());
    let mut image = broker.image.load().image;
    if is_large(&image, asked_topics.as_ref()) {
        // Requests that wait must not keep old images in memory, or answer from them.
        drop(image);
        context.turn.wait().await;
        image = broker.image.load().image;
    }
    let view = View::new(&image, &context);
    let lists_itself = view.lists_this_broker_anyway(asked_topics.as_ref().is_none_or(|topics| !topics.is_empty()));
    let mut response = MetadataResponse {
        brokers: view.brokers(lists_itself.then_some(broker.broker_id)),
        cluster_id: Some(broker.cluster_id.clone()),
        controller_id: controller_id(&broker, &image, &context.listener_name),
        ..Default::default()
    };
    let lists_operations = request.include_cluster_authorized_operations || request.include_topic_authorized_operations;
    match asked_topics {
        None if !lists_operations => {
            return match may_take_long_over(image.topics.partitions(), || shared(&broker, &image, &view, response)) {
                Ok(response) => Answer::Encoded(response),
                Err(error) => Answer::Close(format!("cannot encode the Metadata response for all topics: {error}")),
            };
        }
        None => response.topics = may_take_long_over(image.topics.partitions(), || view.topics(&view.visibility())),
        Some(topics)
            if context.api_version < FIRST_VERSION_BY_ID
                && topics.iter().any(|it| it.name.is_none() || it.topic_id != Uuid::ZERO) =>
        {
            let refused = topics.into_iter().map(|asked| MetadataResponseTopic {
                error_code: ErrorCode::INVALID_REQUEST.0,
                name: Some(asked.name.unwrap_or_default()),
                topic_id: asked.topic_id,
                ..Default::default()
            });
            return MetadataResponse { topics: refused.collect(), ..response }.into();
        }
        Some(topics) => {
            let mut missing = Vec::new();
            for asked in distinct(topics) {
                let answer = view.topic(&asked);
                if answer.error_code == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.0 {
                    missing.extend(asked.name.map(|name| (response.topics.len(), name)));
                }
                response.topics.push(answer);
            }
            let may_create = broker.config.auto_create_topics_enable
                && (context.api_version < 4 || request.allow_auto_topic_creation);
            if may_create && !missing.is_empty() {
                let may_create_any = context.would_authorize(Operation::Create, Resource::Cluster);
                missing.retain(|(place, name)| {
                    let is_allowed = may_create_any || context.authorize(Operation::Create, Resource::Topic(name));
                    if !is_allowed {
                        response.topics[*place].error_code = REFUSED;
                    }
                    is_allowed
                });
                let (places, names): (Vec<usize>, Vec<String>) = missing.into_iter().unzip();
                let errors = auto_creation::create(&broker, &context, &names).await;
                for (place, error) in places.into_iter().zip(errors) {
                    response.topics[place].error_code = error.0;
                }
            }
        }
    }
    if request.include_cluster_authorized_operations {
        response.cluster_authorized_operations = context.authorized_cluster_operations();
    }
    if request.include_topic_authorized_operations {
        for topic in &mut response.topics {
            if let Some(name) = topic.name.as_deref().filter(|_| topic.error_code != REFUSED) {
                topic.topic_authorized_operations = context.authorized_operations(Resource::Topic(name));
            }
        }
    }
    response.into()
}

/// Whether the response may be large enough for the response budget. A partition takes about 50 bytes.
fn is_large(image: &Image, asked_topics: Option<&LazyArray<MetadataRequestTopic>>) -> bool {
    let Some(topics) = asked_topics else { return are_many(image.topics.partitions()) };
    let partitions_count = |asked: Cow<'_, MetadataRequestTopic>| {
        let found = image.topics.by_id.get(&asked.topic_id).or_else(|| image.topics.get(asked.name.as_deref()?));
        found.map_or(1, |topic| topic.partitions.len())
    };
    topics.len() > LARGE_PARTITIONS_COUNT || topics.iter().map(partitions_count).sum::<usize>() > LARGE_PARTITIONS_COUNT
}

/// `response` with all topics that the client may see.
fn shared(
    broker: &Broker,
    image: &Arc<Image>,
    view: &View<'_>,
    mut response: MetadataResponse,
) -> Result<SharedResponse, EncodeError> {
    let RequestContext { listener_name, api_version, turn, .. } = view.context;
    let asked = ResponseKey {
        listener_name: listener_name.clone(),
        api_version: *api_version,
        controller_id: response.controller_id,
        is_visible: view.visibility(),
    };
    broker.all_topics.answer(image, asked, turn.budget().cache_bytes_max(), |asked| {
        let mut out = Encoder::new();
        response.topics = view.topics(&asked.is_visible);
        response.encode(*api_version, &mut out)?;
        let (errors, body) = (out.take_error_counts(), out.into_bytes());
        let has_throttle_time = *api_version >= FIRST_VERSION_WITH_THROTTLE_TIME;
        Ok(SharedResponse { charge: turn.budget().charge(body.len()), body, has_throttle_time, errors })
    })
}

/// The requested topics without repetitions. A topic that is requested by id has no name.
fn distinct(topics: LazyArray<MetadataRequestTopic>) -> impl Iterator<Item = MetadataRequestTopic> {
    let is_by_id = topics.iter().any(|topic| topic.topic_id != Uuid::ZERO);
    let mut seen = BTreeSet::new();
    topics
        .into_iter()
        .filter(move |topic| !is_by_id || topic.topic_id != Uuid::ZERO)
        .map(move |topic| if is_by_id { MetadataRequestTopic { name: None, ..topic } } else { topic })
        .filter(move |topic| seen.insert((topic.topic_id, topic.name.clone())))
}

/// Whom a client of this listener sends admin requests to.
pub(super) fn controller_id(broker: &Broker, image: &Image, listener_name: &str) -> BrokerId {
    let link = broker.link.load().link;
    if !link.forwards() {
        return link.controller_for_clients().unwrap_or(UNKNOWN_CONTROLLER);
    }
    let is_there = |it: &BrokerRegistration| !it.fenced && it.listener(listener_name).is_some();
    let own = image.cluster.brokers.get(&broker.broker_id);
    let mut candidates = own.into_iter().chain(image.cluster.brokers.values());
    candidates.find(|it| is_there(it)).map_or(UNKNOWN_CONTROLLER, |it| it.broker_id)
}

/// The topic is being deleted: clients do not see it any more.
fn is_going_away(image: &Image, topic: &TopicImage) -> bool {
    image.sidecar.topic_deletions.contains(&topic.topic_id)
}

/// The image as one listener's clients see it.
pub(super) struct View<'a> {
    image: &'a Image,
    context: &'a RequestContext,
    /// Brokers that are alive and have the listener.
    reachable: BTreeMap<BrokerId, &'a BrokerRegistration>,
}

impl<'a> View<'a> {
    pub(super) fn new(image: &'a Image, context: &'a RequestContext) -> View<'a> {
        let reachable = image
            .cluster
            .brokers
            .iter()
            .filter(|(_, broker)| !broker.fenced && broker.listener(&context.listener_name).is_some())
            .map(|(broker_id, broker)| (*broker_id, &**broker))
            .collect();
        View { image, context, reachable }
    }

    /// Whether the response lists the broker that sends it, even if that broker is fenced. It does so if the request is for topics, and no
    /// unfenced broker has the request's listener. The broker is not named as a leader. Apache Kafka lists no broker in this case.
    ///
    /// librdkafka 2.16 forgets every broker that a Metadata response leaves out. After a response with topics but no brokers, a consumer has
    /// no address left, and does not return to its bootstrap servers. One moment in which all brokers are fenced would stop it for good,
    /// although the cluster recovers.
    ///
    /// One listed broker therefore does not prove that any broker is unfenced. A request for no topics still lists only unfenced brokers,
    /// and `safe-to-restart` uses one to confirm a single broker. A broker whose image lacks its own registration cannot list itself.
    fn lists_this_broker_anyway(&self, asks_for_topics: bool) -> bool {
        self.reachable.is_empty() && asks_for_topics
    }

    fn brokers(&self, even_if_fenced: Option<BrokerId>) -> Vec<MetadataResponseBroker> {
        let all = self.image.cluster.brokers.values();
        all.filter(|broker| !broker.fenced || Some(broker.broker_id) == even_if_fenced)
            .filter_map(|broker| {
                let endpoint = broker.listener(&self.context.listener_name)?;
                Some(MetadataResponseBroker {
                    node_id: broker.broker_id,
                    host: endpoint.host.clone(),
                    port: i32::from(endpoint.port),
                    rack: broker.rack.clone(),
                })
            })
            .collect()
    }

    /// For each topic, in order of their names, whether the client may see it.
    fn visibility(&self) -> Vec<bool> {
        let names = &self.image.topics.by_name;
        if self.context.authorizer.allows_all() {
            return vec![true; names.len()];
        }
        names.keys().map(|name| self.context.would_authorize(Operation::Describe, Resource::Topic(name))).collect()
    }

    fn topics(&self, is_visible: &[bool]) -> Vec<MetadataResponseTopic> {
        let visible = self.image.topics.by_name.values().zip(is_visible).filter(|(_, is_visible)| **is_visible);
        visible
            .filter_map(|(topic_id, _)| self.image.topics.by_id.get(topic_id))
            .filter(|topic| !is_going_away(self.image, topic))
            .map(|topic| self.existing(topic))
            .collect()
    }

    fn topic(&self, asked: &MetadataRequestTopic) -> MetadataResponseTopic {
        let found = match &asked.name {
            Some(name) => self.image.topics.get(name),
            None => self.image.topics.by_id.get(&asked.topic_id),
        };
        let found = found.filter(|topic| !is_going_away(self.image, topic));
        let name = found.map(|topic| topic.name.clone()).or_else(|| asked.name.clone());
        let is_allowed =
            name.as_deref().is_none_or(|name| self.context.authorize(Operation::Describe, Resource::Topic(name)));
        match (found, &asked.name) {
            _ if !is_allowed => self.failed(asked, ErrorCode::TOPIC_AUTHORIZATION_FAILED),
            (Some(topic), _) => self.existing(topic),
            (None, None) => self.failed(asked, ErrorCode::UNKNOWN_TOPIC_ID),
            (None, Some(name)) => self.failed(asked, missing(name)),
        }
    }

    /// A topic that clients see, or why there is none.
    pub(super) fn named(&self, name: &str) -> Result<&'a TopicImage, ErrorCode> {
        let found = self.image.topics.get(name).filter(|topic| !is_going_away(self.image, topic));
        found.map(|topic| -> &TopicImage { topic }).ok_or_else(|| missing(name))
    }

    fn failed(&self, asked: &MetadataRequestTopic, error: ErrorCode) -> MetadataResponseTopic {
        MetadataResponseTopic {
            error_code: error.0,
            name: asked.name.clone(),
            topic_id: if asked.name.is_some() { Uuid::ZERO } else { asked.topic_id },
            is_internal: asked.name.as_deref().is_some_and(internal_topics::is_internal),
            ..Default::default()
        }
    }

    fn existing(&self, topic: &TopicImage) -> MetadataResponseTopic {
        MetadataResponseTopic {
            name: Some(topic.name.clone()),
            topic_id: topic.topic_id,
            is_internal: internal_topics::is_internal(&topic.name),
            partitions: topic.partitions.iter().map(|(index, partition)| self.partition(*index, partition)).collect(),
            ..Default::default()
        }
    }

    pub(super) fn partition(&self, partition_index: i32, partition: &PartitionImage) -> MetadataResponsePartition {
        let is_online = |replica: BrokerId| {
            let placed = self.reachable.get(&replica).map(|broker| (broker, partition.directory(replica)));
            placed.is_some_and(|(broker, directory)| directory.is_none_or(|it| is_directory_online(broker, &it)))
        };
        let leader_id = partition.acting_leader();
        let leader_lives = self.image.cluster.brokers.get(&leader_id).is_some_and(|leader| !leader.fenced);
        let error = match (leader_lives, self.reachable.contains_key(&leader_id)) {
            (_, true) => ErrorCode::NONE,
            (true, false) if self.context.api_version >= 6 => ErrorCode::LISTENER_NOT_FOUND,
            (_, false) => ErrorCode::LEADER_NOT_AVAILABLE,
        };
        // Clients of version 0 fail on a replica that has no address. They get an error code in its place.
        let known = |nodes: &[BrokerId]| -> Vec<BrokerId> {
            let is_shown = |node: &&BrokerId| self.context.api_version > 0 || self.reachable.contains_key(node);
            nodes.iter().filter(is_shown).copied().collect()
        };
        let replica_nodes = known(&partition.replicas);
        let lacks_replicas = error == ErrorCode::NONE && replica_nodes.len() < partition.replicas.len();
        MetadataResponsePartition {
            error_code: if lacks_replicas { ErrorCode::REPLICA_NOT_AVAILABLE.0 } else { error.0 },
            partition_index,
            leader_id: if error == ErrorCode::NONE { partition.leader } else { PartitionImage::NO_LEADER },
            leader_epoch: partition.leader_epoch,
            replica_nodes,
            isr_nodes: known(&partition.isr),
            offline_replicas: partition.replicas.iter().copied().filter(|replica| !is_online(*replica)).collect(),
        }
    }
}

/// The error for a topic that does not exist.
pub(super) fn missing(name: &str) -> ErrorCode {
    match topic_name::validate(name) {
        Ok(()) => ErrorCode::UNKNOWN_TOPIC_OR_PARTITION,
        Err(_) => ErrorCode::INVALID_TOPIC_EXCEPTION,
    }
}
