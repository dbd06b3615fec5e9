//! Records for partitions that another broker leads by now: they are passed on to it, until clients know better.
//!
//! Kafka answers NOT_LEADER_OR_FOLLOWER, and the client pauses before it sends again, librdkafka for 100 ms. A client that writes a little to
//! each of many partitions meets every leader that has moved once, and all that it has for that partition waits. Here it waits for one more
//! hop. Clients ask for metadata every five minutes, if nothing fails, and go to the new leader by themselves.
//!
//! It needs `kedge.produce.forwarding.enable`, because a forwarded batch escapes the client's limit of five requests per connection: the
//! leader may have forgotten the batch when the client retries it. Records are still written once and in order:
//!
//! - Only batches of idempotent producers are passed on. If the new leader's answer is late or lost, the client sends the batch again,
//!   and only its sequence number keeps it from being written twice. Other batches are refused unwritten, as in Kafka.
//! - Only a success is told as the new leader told it. After any failure, and after one of a batch that this broker itself had taken as the
//!   leader, nothing more is passed on: the client is told NOT_LEADER_OR_FOLLOWER, and asks the new leader itself.
//! - A request is passed on only after the earlier ones of its connection are answered, and before a later one is read.
//!   So records arrive in the order in which they were sent.
//! - What was passed on is not passed on again.

use std::{collections::BTreeMap, time::Duration};

use bytes::Bytes;
use futures_util::future::join_all;
use kedge_metadata_state::{BrokerId, Image, TopicIdPartition};
use kedge_net::{client::ClientError, pool::ConnectionPool};
use kedge_protocol::{
    ErrorCode,
    batch::BatchHeader,
    messages::{
        ProduceRequest,
        produce_request::{PartitionProduceData, TopicProduceData},
        produce_response::PartitionProduceResponse,
    },
    wire::Records,
};
use parking_lot::Mutex;
use tokio::time::{Instant, sleep};

use crate::{AppendOrigin, Appended, ProduceFailure, ReplicaManager};

/// The client id of requests that pass records on.
pub const RELAY_CLIENT_ID: &str = "kedge-relay";
/// When clients have asked for metadata again: `metadata.max.age.ms` and `topic.metadata.refresh.interval.ms` are 300,000 by default.
const CLIENTS_KNOW_AFTER: Duration = Duration::from_secs(330);
/// How much later than this broker the new leader may hear of its election.
const METADATA_DELAY_MAX: Duration = Duration::from_millis(250);
/// Before it is asked again, the first time.
const PAUSE: Duration = Duration::from_millis(5);
/// How long the new leader may wait for its followers. Whoever is waited for here holds up what else its client has for this broker.
const REPLICATED_WITHIN: Duration = Duration::from_millis(1_500);
const ANSWERED_WITHIN: Duration = Duration::from_secs(2);
/// From the first version with zstd to the last one without hints.
const VERSIONS: std::ops::RangeInclusive<i16> = 7..=9;

/// A partition's batch.
type Entry = (TopicIdPartition, Bytes);
/// With its place in the request.
type Placed<T> = (usize, T);
type Outcome = Result<Appended, ProduceFailure>;

#[derive(Debug)]
pub(crate) struct Relay {
    /// Partitions whose records came here although another broker leads: under which leader epoch, and until when they are passed on.
    until: Mutex<BTreeMap<TopicIdPartition, (i32, Instant)>>,
    leaders: ConnectionPool,
}

impl Relay {
    pub(crate) fn new(leaders: ConnectionPool) -> Relay {
        Relay { until: Mutex::default(), leaders }
    }

    /// Whether records for a partition that `own_id` does not lead are to be passed on.
    pub(crate) fn is_open(&self, image: &Image, own_id: BrokerId, id: TopicIdPartition) -> bool {
        let Some(partition) = image.topics.partition(&id.topic_id, id.partition_id) else { return false };
        if partition.leader == own_id || !image.cluster.brokers.contains_key(&partition.leader) {
            return false;
        }
        let (now, mut until) = (Instant::now(), self.until.lock());
        let known = until.entry(id).or_insert((partition.leader_epoch, now + CLIENTS_KNOW_AFTER));
        if known.0 != partition.leader_epoch {
            *known = (partition.leader_epoch, now + CLIENTS_KNOW_AFTER);
        }
        now < known.1
    }

    /// Clients are to ask the present leader themselves.
    pub(crate) fn close(&self, image: &Image, id: TopicIdPartition) {
        if let Some(partition) = image.topics.partition(&id.topic_id, id.partition_id) {
            self.until.lock().insert(id, (partition.leader_epoch, Instant::now()));
        }
    }
}

impl ReplicaManager {
    /// Whether [`ReplicaManager::produce`] would pass this batch on to another broker.
    pub fn would_pass_on(&self, image: &Image, (id, records): &Entry, required_acks: i16) -> bool {
        self.config.forwards_produce
            && required_acks == -1
            && self.relay.is_open(image, self.config.broker_id, *id)
            && is_idempotent(records)
            // A broker whose disk has failed sends its clients away.
            && self.find(*id).err() != Some(ErrorCode::KAFKA_STORAGE_ERROR)
    }

    /// [`ReplicaManager::append_all`] for a client, which may not have heard yet that another broker leads. `image` is the newest there is.
    pub async fn produce(
        &self,
        image: &Image,
        entries: Vec<Entry>,
        required_acks: i16,
        timeout: Duration,
    ) -> Vec<Outcome> {
        let is_elsewhere = |entry: &Entry| self.would_pass_on(image, entry, required_acks);
        let append = |entries| self.append_all(entries, required_acks, AppendOrigin::Client, true, timeout);
        if !entries.iter().any(is_elsewhere) {
            return append(entries).await;
        }
        let placed = entries.into_iter().enumerate();
        let (elsewhere, here): (Vec<_>, Vec<_>) = placed.partition(|(_, entry)| is_elsewhere(entry));
        let (places, here): (Vec<usize>, Vec<Entry>) = here.into_iter().unzip();
        let (mut outcomes, appended) = tokio::join!(self.pass_on(elsewhere, required_acks, timeout), append(here));
        outcomes.extend(places.into_iter().zip(appended));
        outcomes.sort_by_key(|(place, _)| *place);
        outcomes.into_iter().map(|(_, outcome)| outcome).collect()
    }

    async fn pass_on(
        &self,
        mut left: Vec<Placed<Entry>>,
        required_acks: i16,
        timeout: Duration,
    ) -> Vec<Placed<Outcome>> {
        let mut outcomes = Vec::with_capacity(left.len());
        let (give_up, mut pause) = (Instant::now() + METADATA_DELAY_MAX, PAUSE);
        while !left.is_empty() {
            let image = self.context.image();
            let mut by_leader: BTreeMap<BrokerId, Vec<Placed<Entry>>> = BTreeMap::new();
            for (place, entry) in left.drain(..) {
                match image.topics.partition(&entry.0.topic_id, entry.0.partition_id) {
                    Some(partition) => by_leader.entry(partition.leader).or_default().push((place, entry)),
                    None => outcomes.push((place, Err(NEWS.into()))),
                }
            }
            let asked = by_leader.into_iter().map(|(leader, placed)| {
                let image = &image;
                async move {
                    let entries = placed.iter().map(|(_, entry)| entry.clone()).collect();
                    let outcomes = if leader == self.config.broker_id {
                        // It has come back, or had not arrived yet.
                        self.append_all(entries, required_acks, AppendOrigin::Client, true, timeout).await
                    } else {
                        self.ask(image, leader, &entries, required_acks, timeout).await
                    };
                    placed.into_iter().zip(outcomes)
                }
            });
            for ((place, entry), outcome) in join_all(asked).await.into_iter().flatten() {
                match &outcome {
                    // The new leader may not have heard of its election yet.
                    Err(failure) if failure.code == NEWS && Instant::now() < give_up => {
                        left.push((place, entry));
                        continue;
                    }
                    Err(_) => self.relay.close(&self.context.image(), entry.0),
                    Ok(_) => {}
                }
                outcomes.push((place, outcome.map_err(for_client)));
            }
            if !left.is_empty() {
                sleep(pause).await;
                pause *= 2;
            }
        }
        outcomes
    }

    /// Gives records to their leader; an outcome for each entry.
    async fn ask(
        &self,
        image: &Image,
        leader: BrokerId,
        entries: &Vec<Entry>,
        required_acks: i16,
        timeout: Duration,
    ) -> Vec<Outcome> {
        let name = |id: &TopicIdPartition| image.topics.by_id[&id.topic_id].name.clone();
        let mut topics: BTreeMap<String, Vec<PartitionProduceData>> = BTreeMap::new();
        for (id, records) in entries {
            let data = PartitionProduceData { index: id.partition_id, records: Some(Records::Bytes(records.clone())) };
            topics.entry(name(id)).or_default().push(data);
        }
        let topics = topics.into_iter().map(|(name, partition_data)| TopicProduceData {
            name,
            partition_data,
            ..Default::default()
        });
        let request = ProduceRequest {
            acks: required_acks,
            timeout_ms: timeout.min(REPLICATED_WITHIN).as_millis() as i32,
            topic_data: topics.collect(),
            ..Default::default()
        };
        let answer = self.relay.leaders.call(image, leader, VERSIONS, &request, ANSWERED_WITHIN).await;
        let answer = answer.map_err(|error| match error {
            ClientError::Unreachable(_) | ClientError::NotServed { .. } | ClientError::Encode(_) => NEWS,
            // It may have the records.
            _ => ErrorCode::REQUEST_TIMED_OUT,
        });
        let outcome = |(id, _): &Entry| match &answer {
            Ok(answer) => {
                let topic = answer.responses.iter().find(|topic| topic.name == name(id));
                let partitions = topic.into_iter().flat_map(|topic| &topic.partition_responses);
                partitions
                    .into_iter()
                    .find(|it| it.index == id.partition_id)
                    .map_or(Err(ErrorCode::REQUEST_TIMED_OUT.into()), told)
            }
            Err(code) => Err((*code).into()),
        };
        entries.iter().map(outcome).collect()
    }
}

/// What a client is told that should ask the leader itself.
const NEWS: ErrorCode = ErrorCode::NOT_LEADER_OR_FOLLOWER;

/// Whether the leader recognizes this batch if it receives it again.
pub(crate) fn is_idempotent(records: &[u8]) -> bool {
    BatchHeader::parse(records).is_ok_and(|header| header.producer_id >= 0)
}

/// What a client hears of a failure: that the leader may have the records, or that it should ask the leader.
fn for_client(failure: ProduceFailure) -> ProduceFailure {
    if failure.appended.is_some() || failure.code == ErrorCode::REQUEST_TIMED_OUT { failure } else { NEWS.into() }
}

fn told(partition: &PartitionProduceResponse) -> Outcome {
    let appended = Appended {
        base_offset: partition.base_offset,
        log_append_time_ms: partition.log_append_time_ms,
        log_start_offset: partition.log_start_offset,
    };
    match ErrorCode(partition.error_code) {
        ErrorCode::NONE => Ok(appended),
        // The leader has them, but not yet enough others.
        code @ (ErrorCode::REQUEST_TIMED_OUT | ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND) => {
            Err(ProduceFailure { appended: Some(appended), ..ProduceFailure::from(code) })
        }
        code => Err(code.into()),
    }
}
