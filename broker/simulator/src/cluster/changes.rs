//! An administrator who changes the metadata while the cluster migrates, and the record of what was acknowledged.

use std::{collections::BTreeMap, sync::Arc};

use kedge_controller::Random;
use kedge_metadata_state::{
    BrokerId, Image, TopicId,
    image::{ConfigResourceType, TopicImage},
    sidecar::ReassignmentRequest,
};
use kedge_protocol::{
    ErrorCode, Request,
    messages::{
        AllocateProducerIdsRequest, AlterPartitionReassignmentsRequest, CreateTopicsRequest, DeleteTopicsRequest,
        ElectLeadersRequest, IncrementalAlterConfigsRequest,
        alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic},
        create_topics_request::CreatableTopic,
        delete_topics_request::DeleteTopicState,
        incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
    },
};
use kedge_zookeeper::{
    zk::Op,
    znodes::{self, ProducerIdBlockZnode},
};
use parking_lot::Mutex;

use super::{Checked, Cluster, Problem, nodes::call};
use crate::{
    plan::{BROKERS, CLIENTS},
    site::ip,
};

/// The topics of this administrator begin with it. Only they are deleted.
const PREFIX: &str = "t";
/// So few that a name is often used again, with another topic ID.
const TOPIC_NAMES: usize = 3;
const CONFIG: &str = "retention.ms";
const TIMEOUT_MS: i32 = 1_000;
const PRODUCER_ID_BLOCK_SIZE: i64 = 1_000;

/// The administrator has one request in flight at a time. One that it gives up may still be carried out later.
#[derive(Clone, Default)]
pub(super) struct Changes(Arc<Mutex<Ledger>>);

#[derive(Default)]
struct Ledger {
    is_busy: bool,
    topics: BTreeMap<TopicId, Expected>,
    /// The config values that were sent and not acknowledged, with the name of the topic. None deletes the config.
    values_in_doubt: Vec<(String, Option<String>)>,
    /// The first ID of each block of producer IDs that was handed out.
    producer_id_blocks: Vec<i64>,
}

/// What the responses have promised about a topic.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Expected {
    /// It exists, with this value of [`CONFIG`].
    Present(Option<String>),
    /// Its deletion was requested.
    InDoubt,
    Deleted,
}

impl Changes {
    pub(super) fn is_idle(&self) -> bool {
        !self.0.lock().is_busy
    }

    /// Checks the authoritative metadata against everything that was acknowledged.
    pub(super) fn check(&self, image: &Image) -> Checked {
        let ledger = &mut *self.0.lock();
        for (topic_id, expected) in &ledger.topics {
            let topic = image.topics.by_id.get(topic_id).filter(|_| !image.sidecar.topic_deletions.contains(topic_id));
            let is_kept = match (expected, topic) {
                (Expected::Present(acknowledged), Some(topic)) => {
                    let value = image.configs.topic(&topic.name).and_then(|configs| configs.get(CONFIG)).cloned();
                    value == *acknowledged || ledger.values_in_doubt.contains(&(topic.name.clone(), value))
                }
                (Expected::Present(_), None) | (Expected::Deleted, Some(_)) => false,
                (Expected::InDoubt, _) | (Expected::Deleted, None) => true,
            };
            if !is_kept {
                return Err(Problem::MetadataLost(format!("topic {topic_id} was acknowledged as {expected:?}")));
            }
        }
        ledger.producer_id_blocks.sort_unstable();
        match ledger.producer_id_blocks.windows(2).find(|pair| pair[1] - pair[0] < PRODUCER_ID_BLOCK_SIZE) {
            Some(pair) => Err(Problem::ProducerIdsReused(pair[1])),
            None => Ok(()),
        }
    }
}

impl Cluster {
    /// Begins a random change, unless one is in flight.
    pub(super) fn change_metadata(&mut self) {
        let image = self.stores.authoritative_image().clone();
        let topics: Vec<&Arc<TopicImage>> = image.topics.by_id.values().collect();
        if !self.changes.is_idle() || topics.is_empty() {
            return;
        }
        let topic = self.random.one_of(&topics);
        let deletable = topics.iter().find(|topic| topic.name.starts_with(PREFIX));
        match (self.random.below(10), deletable) {
            (0 | 1, _) | (2, None) => self.create_topic(),
            (2, Some(topic)) => self.delete_topic(topic),
            (3..=5, _) => self.alter_config(topic),
            (6, _) => self.allocate_producer_ids(&image),
            (7, _) => {
                let request =
                    ElectLeadersRequest { topic_partitions: None, timeout_ms: TIMEOUT_MS, ..Default::default() };
                self.send("preferred leaders are elected".to_owned(), 2, request, |_, _| true);
            }
            _ => self.reassign(topic),
        }
    }

    /// Kedge brokers forward a request. Apache Kafka brokers are models that do not, so the controller gets it directly.
    fn recipient(&mut self) -> BrokerId {
        let any_broker = self.random.one_of(&BROKERS);
        match self.apache_brokers.is_empty() {
            true => any_broker,
            false => self.controller_in_charge().unwrap_or(any_broker),
        }
    }

    fn controller_in_charge(&self) -> Option<BrokerId> {
        self.stores.controller.broker_id().or(self.status.as_ref().map(|status| status.node_id))
    }

    fn send<R>(&mut self, what: String, api_version: i16, request: R, record: impl Record<R>)
    where
        R: Request + Send + Sync + 'static,
        R::Response: Send,
    {
        let node_id = self.recipient();
        self.send_to(node_id, what, api_version, request, record);
    }

    fn send_to<R>(&self, node_id: BrokerId, what: String, api_version: i16, request: R, record: impl Record<R>)
    where
        R: Request + Send + Sync + 'static,
        R::Response: Send,
    {
        let (changes, witness) = (self.changes.clone(), self.witness.clone());
        let connector = self.site.network.connector(ip(CLIENTS));
        changes.0.lock().is_busy = true;
        let task = async move {
            let response = call(&connector, node_id, api_version, &request).await;
            let ledger = &mut *changes.0.lock();
            let is_acknowledged = response.is_some_and(|response| record(ledger, response));
            witness.tell(format_args!("{}: {what}", if is_acknowledged { "acknowledged" } else { "not acknowledged" }));
            ledger.is_busy = false;
        };
        self.clients.within(|| drop(tokio::spawn(task)));
    }

    fn create_topic(&mut self) {
        let name = format!("{PREFIX}{}", self.random.below(TOPIC_NAMES));
        let what = format!("topic {name} is created");
        let topic = CreatableTopic {
            name,
            num_partitions: 1 + self.random.below(2),
            replication_factor: 3,
            ..Default::default()
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: TIMEOUT_MS, validate_only: false };
        self.send(what, 7, request, |ledger, mut response| {
            let created = response.topics.pop().filter(|topic| topic.error_code == ErrorCode::NONE.0);
            created.map(|topic| ledger.topics.insert(topic.topic_id, Expected::Present(None))).is_some()
        });
    }

    fn delete_topic(&mut self, topic: &TopicImage) {
        let topic_id = topic.topic_id;
        self.changes.0.lock().topics.insert(topic_id, Expected::InDoubt);
        let topics = vec![DeleteTopicState { name: None, topic_id }];
        let request = DeleteTopicsRequest { topics, timeout_ms: TIMEOUT_MS, ..Default::default() };
        self.send(format!("topic {} is deleted", topic.name), 6, request, move |ledger, mut response| {
            let deleted = response.responses.pop().filter(|topic| topic.error_code == ErrorCode::NONE.0);
            deleted.map(|_| ledger.topics.insert(topic_id, Expected::Deleted)).is_some()
        });
    }

    fn alter_config(&mut self, topic: &TopicImage) {
        const SET: i8 = 0;
        const DELETE: i8 = 1;
        let value = (!self.random.one_in(4)).then(|| self.now.as_millis().to_string());
        let what = format!("{CONFIG} of {} is {value:?}", topic.name);
        let config_operation = if value.is_some() { SET } else { DELETE };
        let resource = AlterConfigsResource {
            resource_type: ConfigResourceType::Topic as i8,
            resource_name: topic.name.clone(),
            configs: vec![AlterableConfig { name: CONFIG.to_owned(), config_operation, value: value.clone() }],
        };
        let (topic_id, sent) = (topic.topic_id, (topic.name.clone(), value));
        self.changes.0.lock().values_in_doubt.push(sent.clone());
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], validate_only: false };
        self.send(what, 1, request, move |ledger, mut response| {
            let is_acknowledged = response.responses.pop().is_some_and(|it| it.error_code == ErrorCode::NONE.0);
            // If the topic is being deleted, the value may have gone to a new topic of that name.
            if is_acknowledged
                && let Expected::Present(value) = ledger.topics.entry(topic_id).or_insert(Expected::Present(None))
            {
                *value = sent.1;
                ledger.values_in_doubt.pop();
            }
            is_acknowledged
        });
    }

    /// Asks for a block on behalf of some broker.
    fn allocate_producer_ids(&mut self, image: &Image) {
        let (Some(controller_id), Some(broker)) = (self.controller_in_charge(), image.cluster.brokers.values().next())
        else {
            return;
        };
        let request = AllocateProducerIdsRequest { broker_id: broker.broker_id, broker_epoch: broker.broker_epoch };
        self.send_to(controller_id, "producer IDs are allocated".to_owned(), 0, request, |ledger, response| {
            let is_acknowledged = response.error_code == ErrorCode::NONE.0;
            ledger.producer_id_blocks.extend(is_acknowledged.then_some(response.producer_id_start));
            is_acknowledged
        });
    }

    /// A ZooKeeper controller that the claim has deposed still takes a block, because nothing fences that write.
    pub(super) fn allocate_producer_ids_as_deposed_controller(&mut self) {
        let block_start = self.stores.zookeeper.next_producer_id;
        let block = ProducerIdBlockZnode {
            broker_id: BROKERS[0],
            block_start,
            block_end: block_start + PRODUCER_ID_BLOCK_SIZE - 1,
        };
        self.witness.tell("a deposed ZooKeeper controller takes producer IDs");
        self.changes.0.lock().producer_id_blocks.push(block_start);
        let write = match self.stores.znodes.contains(znodes::PRODUCER_ID_BLOCK) {
            true => Op::set(znodes::PRODUCER_ID_BLOCK, block.encode(), None),
            false => Op::create(znodes::PRODUCER_ID_BLOCK, block.encode()),
        };
        self.ensemble.model().outside_write(&[write]).expect("the znodes were just read");
        self.read_zookeeper();
    }

    /// Starts or cancels a reassignment. Under ZooKeeper, some are requested through the znode, as the tool of Kafka 2.3 does.
    fn reassign(&mut self, topic: &TopicImage) {
        let partition_id = self.random.below(topic.partitions.len().max(1)) as i32;
        let replicas = random_replicas(&mut self.random);
        let is_znode_free = !self.stores.znodes.contains(znodes::REASSIGN_PARTITIONS);
        if self.stores.controller.broker_id().is_some() && is_znode_free && self.random.one_in(3) {
            self.witness.tell(format_args!("an old tool moves {}-{partition_id} to {replicas:?}", topic.name));
            let request = ReassignmentRequest { topic: topic.name.clone(), partition: partition_id, replicas };
            let create = Op::create(znodes::REASSIGN_PARTITIONS, znodes::encode_reassignment(&[request]));
            self.ensemble.model().outside_write(&[create]).expect("it was not there");
            return;
        }
        let replicas = (!self.random.one_in(4)).then_some(replicas);
        self.request_reassignment(topic, partition_id, replicas);
    }

    pub(super) fn request_reassignment(
        &mut self,
        topic: &TopicImage,
        partition_id: i32,
        replicas: Option<Vec<BrokerId>>,
    ) {
        let what = format!("{}-{partition_id} moves to {replicas:?}", topic.name);
        self.send(what, 0, reassignment(&topic.name, partition_id, replicas), |_, response| {
            let mut partitions = response.responses.iter().flat_map(|topic| &topic.partitions);
            partitions.next().is_some_and(|partition| partition.error_code == ErrorCode::NONE.0)
        });
    }
}

/// Enters a response into the ledger, and returns whether it acknowledges the change.
trait Record<R: Request>: FnOnce(&mut Ledger, R::Response) -> bool + Send + 'static {}

impl<R: Request, F: FnOnce(&mut Ledger, R::Response) -> bool + Send + 'static> Record<R> for F {}

fn random_replicas(random: &mut Random) -> Vec<BrokerId> {
    let mut replicas = random.shuffled(BROKERS);
    replicas.truncate(1 + random.below(BROKERS.len()));
    replicas
}

/// Without replicas, the request cancels a reassignment.
pub(super) fn reassignment(
    topic_name: &str,
    partition_index: i32,
    replicas: Option<Vec<BrokerId>>,
) -> AlterPartitionReassignmentsRequest {
    let topic = ReassignableTopic {
        name: topic_name.to_owned(),
        partitions: vec![ReassignablePartition { partition_index, replicas }],
    };
    AlterPartitionReassignmentsRequest { topics: vec![topic], timeout_ms: TIMEOUT_MS, ..Default::default() }
}
