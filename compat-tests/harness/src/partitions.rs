//! Creates, writes to and waits for many partitions. It works in chunks, so that no single wait grows with their number.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use kedge_protocol::{
    batch::BatchBuilder,
    messages::{
        CreateTopicsRequest, InitProducerIdRequest, ListOffsetsRequest, MetadataRequest, MetadataResponse,
        ProduceRequest, ProduceResponse,
        create_topics_request::{CreatableReplicaAssignment, CreatableTopic},
        list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
        metadata_request::MetadataRequestTopic,
        produce_request::{PartitionProduceData, TopicProduceData},
    },
    wire::Records,
};

use crate::{recorder::now_ms, wire};

/// API versions that both Kedge and Apache Kafka support.
pub const CREATE_TOPICS_VERSION: i16 = 7;
pub const PRODUCE_VERSION: i16 = 9;
const INIT_PRODUCER_ID_VERSION: i16 = 4;
const LIST_OFFSETS_VERSION: i16 = 7;
const METADATA_VERSION: i16 = 9;
const LATEST: i64 = -1;
/// How long one step may take. A stop or a start of a node is one.
pub const TIMEOUT: Duration = Duration::from_secs(300);
const POLL_INTERVAL: Duration = Duration::from_millis(10);
const PARTITIONS_PER_TOPIC: usize = 100;
/// Partitions in one request. Apache Kafka's controller refuses a request that produces more than 10,000 records.
const CREATED_AT_ONCE: usize = 5_000;
const ASKED_AT_ONCE: usize = 1_000;

/// Retries until `attempt` succeeds, at shorter intervals than `eventually`.
pub fn poll<T>(what: &str, mut attempt: impl FnMut() -> Result<T, String>) -> T {
    let began = Instant::now();
    loop {
        match attempt() {
            Ok(value) => return value,
            Err(why) => assert!(began.elapsed() < TIMEOUT, "waited in vain for {what}: {why}"),
        }
        std::thread::sleep(POLL_INTERVAL);
    }
}

/// Runs `work`, and returns how many seconds it took.
pub fn seconds(work: impl FnOnce()) -> f64 {
    let began = Instant::now();
    work();
    began.elapsed().as_secs_f64()
}

/// Topics that all have the same number of partitions.
pub struct Topics {
    pub names: Vec<String>,
    pub partitions: i32,
}

impl Topics {
    /// `bench-0`, `bench-1`, …
    pub fn new(n_topics: usize, partitions: i32) -> Topics {
        Topics::named("bench", n_topics, partitions)
    }

    /// `PREFIX-0`, `PREFIX-1`, …
    pub fn named(prefix: &str, n_topics: usize, partitions: i32) -> Topics {
        Topics { names: (0..n_topics).map(|number| format!("{prefix}-{number}")).collect(), partitions }
    }

    /// Topics of 100 partitions, enough for that many in all.
    pub fn with_partitions(n_partitions: usize) -> Topics {
        Topics::new(n_partitions.div_ceil(PARTITIONS_PER_TOPIC), PARTITIONS_PER_TOPIC as i32)
    }

    /// How many partitions there are in all.
    pub fn n_partitions(&self) -> usize {
        self.names.len() * self.partitions as usize
    }

    fn chunks(&self, n_partitions: usize) -> impl Iterator<Item = &[String]> {
        self.names.chunks((n_partitions / self.partitions as usize).max(1))
    }

    /// Creates the topics, and lets the controller place the replicas.
    pub fn create(&self, controller: &str, replication_factor: i16) {
        let like = CreatableTopic { num_partitions: self.partitions, replication_factor, ..Default::default() };
        self.create_like(controller, &like);
    }

    /// Creates them with the replicas that `replicas_of` names for each index.
    pub fn create_on(&self, controller: &str, replicas_of: impl Fn(i32) -> Vec<i32>) {
        let assignment = |index| CreatableReplicaAssignment { partition_index: index, broker_ids: replicas_of(index) };
        let assignments = (0..self.partitions).map(assignment).collect();
        let like = CreatableTopic { num_partitions: -1, replication_factor: -1, assignments, ..Default::default() };
        self.create_like(controller, &like);
    }

    fn create_like(&self, controller: &str, like: &CreatableTopic) {
        for names in self.chunks(CREATED_AT_ONCE) {
            let request = CreateTopicsRequest {
                topics: names.iter().map(|name| CreatableTopic { name: name.clone(), ..like.clone() }).collect(),
                timeout_ms: TIMEOUT.as_millis() as i32,
                ..CreateTopicsRequest::default()
            };
            let answer = wire::call(controller, CREATE_TOPICS_VERSION, &request, TIMEOUT).unwrap();
            let refused = answer.topics.iter().find(|topic| topic.error_code != 0);
            assert!(refused.is_none(), "{refused:?}");
        }
    }

    /// Creates the topics with one replica, and returns the seconds until every partition answers requests.
    pub fn seconds_to_create(&self, node: &str) -> f64 {
        seconds(|| {
            self.create(node, 1);
            self.wait_until_usable(node);
        })
    }

    /// Waits until that node names a leader for every partition, and the leader answers for it.
    pub fn wait_until_usable(&self, node: &str) {
        for names in self.chunks(ASKED_AT_ONCE) {
            // Poll only the last topic first, which puts little load on the node.
            let (others, last) = names.split_at(names.len() - 1);
            for names in [last, others].into_iter().filter(|names| !names.is_empty()) {
                poll("partitions that answer", || list_offsets(node, names));
            }
        }
    }

    /// Writes the producer's next record into each partition, with acks=all: a request for each topic and leader.
    pub fn write_to_each(&self, node: &str, producer: &mut Producer) {
        for name in &self.names {
            poll("a record in each partition", || {
                leaders(node, std::slice::from_ref(name))?.iter().try_for_each(|(leader, led)| {
                    let request = producer.request(name, &led[name]);
                    all_written(&wire::call(leader, PRODUCE_VERSION, &request, TIMEOUT)?)
                })
            });
        }
        producer.sequence += 1;
    }
}

/// An idempotent producer of records of 100 bytes.
pub struct Producer {
    id: i64,
    epoch: i16,
    /// The sequence number of its next record, which is the same in every partition.
    pub sequence: i32,
}

impl Producer {
    /// Gets a producer ID from `node`.
    pub fn new(node: &str) -> Producer {
        let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
        poll("a producer id", || match wire::call(node, INIT_PRODUCER_ID_VERSION, &request, TIMEOUT)? {
            it if it.error_code == 0 => Ok(Producer { id: it.producer_id, epoch: it.producer_epoch, sequence: 0 }),
            refusal => Err(format!("{refusal:?}")),
        })
    }

    /// Its next record for each of these partitions, with acks=all.
    pub fn request(&self, topic: &str, partitions: &[i32]) -> ProduceRequest {
        let mut batch = BatchBuilder::new(0).producer(self.id, self.epoch, self.sequence);
        batch.append(now_ms() as i64, None, Some(&[0; 100]), &[]);
        let batch = batch.build();
        let data = |index: &i32| PartitionProduceData { index: *index, records: Some(Records::Bytes(batch.clone())) };
        let topic = TopicProduceData {
            name: topic.to_owned(),
            partition_data: partitions.iter().map(data).collect(),
            ..Default::default()
        };
        ProduceRequest { transactional_id: None, acks: -1, timeout_ms: 30_000, topic_data: vec![topic] }
    }
}

/// Checks that no partition in the response has an error, and returns the first one otherwise.
pub fn all_written(answer: &ProduceResponse) -> Result<(), String> {
    let mut partitions = answer.responses.iter().flat_map(|topic| &topic.partition_responses);
    partitions.find(|it| it.error_code != 0).map_or(Ok(()), |refusal| Err(format!("{refusal:?}")))
}

/// Sends `node` a Metadata request for these topics.
pub fn metadata(node: &str, names: &[String]) -> Result<MetadataResponse, String> {
    let topic = |name: &String| MetadataRequestTopic { name: Some(name.clone()), ..Default::default() };
    let topics = Some(names.iter().map(topic).collect::<Vec<_>>().into());
    let request = MetadataRequest { topics, allow_auto_topic_creation: false, ..Default::default() };
    wire::call(node, METADATA_VERSION, &request, TIMEOUT)
}

/// Indexes of partitions, by their topic.
type Led = BTreeMap<String, Vec<i32>>;

/// The partitions of these topics by the address of their leader, if all have one.
pub fn leaders(node: &str, names: &[String]) -> Result<BTreeMap<String, Led>, String> {
    let answer = metadata(node, names)?;
    let mut leaders: BTreeMap<String, Led> = BTreeMap::new();
    for topic in &answer.topics {
        let name = topic.name.clone().unwrap_or_default();
        if topic.error_code != 0 || topic.partitions.is_empty() {
            return Err(format!("{name}: error {}", topic.error_code));
        }
        let mut by_id: BTreeMap<i32, Vec<i32>> = BTreeMap::new();
        for partition in &topic.partitions {
            by_id.entry(partition.leader_id).or_default().push(partition.partition_index);
        }
        for (leader_id, indexes) in by_id {
            let leader = answer.brokers.iter().find(|broker| broker.node_id == leader_id);
            let leader = leader.ok_or_else(|| format!("{name}-{} has no leader", indexes[0]))?;
            leaders.entry(format!("{}:{}", leader.host, leader.port)).or_default().insert(name.clone(), indexes);
        }
    }
    Ok(leaders)
}

fn list_offsets(node: &str, names: &[String]) -> Result<(), String> {
    let partition = |partition_index| ListOffsetsPartition { partition_index, timestamp: LATEST, ..Default::default() };
    let topic = |(name, indexes): (String, Vec<i32>)| ListOffsetsTopic {
        name,
        partitions: indexes.into_iter().map(partition).collect(),
    };
    leaders(node, names)?.into_iter().try_for_each(|(leader, led)| {
        let topics = led.into_iter().map(topic).collect();
        let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
        let answer = wire::call(&leader, LIST_OFFSETS_VERSION, &request, TIMEOUT)?;
        let mut partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
        partitions.find(|it| it.error_code != 0).map_or(Ok(()), |refusal| Err(format!("{leader}: {refusal:?}")))
    })
}
