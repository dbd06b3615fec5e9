//! What clients do while things go wrong. Each tells the witness what it was told.

use std::sync::Arc;

use bytes::Bytes;
use kedge_metadata_state::BrokerId;
use kedge_protocol::{
    ErrorCode,
    batch::{BatchBuilder, BatchIter},
    messages::{
        AlterPartitionReassignmentsRequest, CreateTopicsRequest, FetchRequest, InitProducerIdRequest,
        ListOffsetsRequest, ProduceRequest, ProduceResponse,
        alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic},
        create_topics_request::{CreatableTopic, CreatableTopicConfig},
        fetch_request::{FetchPartition, FetchTopic},
        list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
        produce_request::{PartitionProduceData, TopicProduceData},
    },
    wire::Records,
};

use crate::{
    client::{Client, TIMEOUT, code},
    oracle::Place,
    plan::BROKERS,
    site::BEGINNING_MS,
    witness::Witness,
};

pub(crate) const PRODUCE_VERSION: i16 = 8;

/// A topic and what it promises.
pub(crate) struct Topic {
    pub(crate) name: &'static str,
    pub(crate) partitions: i32,
    pub(crate) replicas: i16,
    pub(crate) min_insync_replicas: usize,
    /// A replica that lags may lead if no other is left: nothing is promised.
    pub(crate) is_unclean: bool,
}

pub(crate) const TOPICS: [Topic; 3] = [
    Topic { name: "orders", partitions: 2, replicas: 3, min_insync_replicas: 2, is_unclean: false },
    Topic { name: "events", partitions: 1, replicas: 3, min_insync_replicas: 1, is_unclean: false },
    Topic { name: "clicks", partitions: 1, replicas: 3, min_insync_replicas: 1, is_unclean: true },
];

/// Partitions of topics that promise something, or of all.
pub(crate) fn places(with_unclean: bool) -> impl Iterator<Item = Place> {
    let topics = TOPICS.iter().filter(move |topic| with_unclean || !topic.is_unclean);
    topics.flat_map(|topic| (0..topic.partitions).map(|partition| Place { topic: topic.name, partition }))
}

/// Creates a topic, however long it takes.
pub(crate) async fn create(
    mut client: Client,
    witness: Arc<Witness>,
    topic: &Topic,
    extra_config: Option<(&str, &str)>,
) {
    let config = |name: &str, value: String| CreatableTopicConfig { name: name.to_owned(), value: Some(value) };
    let mut configs = vec![
        config("min.insync.replicas", topic.min_insync_replicas.to_string()),
        config("unclean.leader.election.enable", topic.is_unclean.to_string()),
    ];
    configs.extend(extra_config.map(|(name, value)| config(name, value.to_owned())));
    let request = CreateTopicsRequest {
        topics: vec![CreatableTopic {
            name: topic.name.to_owned(),
            num_partitions: topic.partitions,
            replication_factor: topic.replicas,
            configs,
            ..Default::default()
        }],
        timeout_ms: TIMEOUT.as_millis() as i32,
        validate_only: false,
    };
    loop {
        let broker_id = client.any_broker();
        let answer = client.ask(broker_id, 5, &request).await;
        let created = answer.ok().and_then(|answer| answer.topics.first().map(|topic| ErrorCode(topic.error_code)));
        if matches!(created, Some(ErrorCode::NONE | ErrorCode::TOPIC_ALREADY_EXISTS)) {
            return witness.ends();
        }
        client.pause(50).await;
    }
}

/// Takes replicas away and gives them back; in the end everybody has one.
pub(crate) async fn reassign(mut client: Client, witness: Arc<Witness>) {
    let all: Vec<Place> = places(true).collect();
    while !witness.is_calm() {
        let (place, gone) = (client.random.one_of(&all), client.any_broker());
        order(&mut client, place, BROKERS.into_iter().filter(|broker_id| *broker_id != gone).collect()).await;
        client.pause(600).await;
        order(&mut client, place, BROKERS.into()).await;
        client.pause(600).await;
    }
    // An order whose answer was lost may still be on its way.
    tokio::time::sleep(3 * TIMEOUT).await;
    for place in all {
        order(&mut client, place, BROKERS.into()).await;
    }
    witness.ends();
}

pub(crate) async fn order(client: &mut Client, place: Place, replicas: Vec<BrokerId>) {
    let partition = ReassignablePartition { partition_index: place.partition, replicas: Some(replicas) };
    let topic = ReassignableTopic { name: place.topic.to_owned(), partitions: vec![partition] };
    let request = AlterPartitionReassignmentsRequest { topics: vec![topic], ..Default::default() };
    loop {
        let broker_id = client.any_broker();
        if let Ok(answer) = client.ask(broker_id, 0, &request).await {
            let partitions = answer.responses.iter().flat_map(|topic| &topic.partitions);
            if answer.error_code == 0 && partitions.into_iter().all(|partition| partition.error_code == 0) {
                return;
            }
        }
        client.pause(50).await;
    }
}

/// How a producer is set up.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Producing {
    /// `enable.idempotence=true`: sends again until it is answered.
    Idempotent,
    /// Sends once, with these acks.
    Plain(i16),
}

/// Writes numbered values in order, one batch in flight.
pub(crate) async fn produce(
    mut client: Client,
    witness: Arc<Witness>,
    place: Place,
    producing: Producing,
    batch_records_max: usize,
    name: String,
) {
    let producer_id = match producing {
        Producing::Idempotent => Some(producer_id(&mut client).await),
        Producing::Plain(_) => None,
    };
    let (mut number, acks) = (0, if let Producing::Plain(acks) = producing { acks } else { -1 });
    while !witness.is_calm() {
        let values: Vec<String> =
            (0..=client.random.below(batch_records_max)).map(|more| format!("{name}:{}", number + more)).collect();
        let mut batch = BatchBuilder::new(0);
        if let Some((producer_id, producer_epoch)) = producer_id {
            batch = batch.producer(producer_id, producer_epoch, number as i32);
        }
        number += values.len();
        values.iter().for_each(|value| batch.append(BEGINNING_MS, None, Some(value.as_bytes()), &[]));
        let batch = batch.build();
        loop {
            let sent = send(&mut client, place, None, acks, &batch).await;
            if sent == Err(Some(ErrorCode::NOT_LEADER_OR_FOLLOWER)) {
                witness.tell(format_args!("{place} has another leader"));
            }
            match sent {
                Ok(base_offset) if acks == -1 => {
                    let last_offset = base_offset + values.len() as i64 - 1;
                    witness.tell(format_args!("{place} has {} to {last_offset}", values[0]));
                    if is_kept(place) {
                        witness.check(|oracle| oracle.acknowledged(place, base_offset, &values));
                        witness.acknowledged(place, last_offset);
                    }
                    break;
                }
                Ok(_) => break,
                Err(Some(
                    refused @ (ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER
                    | ErrorCode::DUPLICATE_SEQUENCE_NUMBER
                    | ErrorCode::INVALID_PRODUCER_EPOCH
                    | ErrorCode::UNKNOWN_PRODUCER_ID),
                )) => return witness.fail(format!("{place} refuses {} with {refused}", values[0])),
                Err(_) if producing == Producing::Idempotent => client.pause(50).await,
                Err(_) => break,
            }
        }
        client.pause(250).await;
    }
    witness.ends();
}

fn is_kept(place: Place) -> bool {
    TOPICS.iter().any(|topic| topic.name == place.topic && !topic.is_unclean)
}

pub(crate) async fn producer_id(client: &mut Client) -> (i64, i16) {
    loop {
        let broker_id = client.any_broker();
        let request = InitProducerIdRequest { transactional_id: None, transaction_timeout_ms: 1, ..Default::default() };
        match client.ask(broker_id, 1, &request).await {
            Ok(answer) if answer.error_code == 0 => return (answer.producer_id, answer.producer_epoch),
            _ => client.pause(50).await,
        }
    }
}

/// The base offset, or what the broker answered, if it did.
pub(crate) async fn send(
    client: &mut Client,
    place: Place,
    transactional_id: Option<&str>,
    acks: i16,
    batch: &Bytes,
) -> Result<i64, Option<ErrorCode>> {
    send_request(client, place, PRODUCE_VERSION, &produce_request(place, transactional_id, acks, batch)).await
}

/// The same for a [`produce_request`] in any version.
pub(crate) async fn send_request(
    client: &mut Client,
    place: Place,
    api_version: i16,
    request: &ProduceRequest,
) -> Result<i64, Option<ErrorCode>> {
    let (leader_id, _) = client.leader(place).await.ok_or(None)?;
    let result = base_offset(client.ask(leader_id, api_version, request).await.ok());
    if result.is_err() {
        client.forget_leader(place);
    }
    result
}

pub(crate) fn produce_request(
    place: Place,
    transactional_id: Option<&str>,
    acks: i16,
    batch: &Bytes,
) -> ProduceRequest {
    let data = PartitionProduceData { index: place.partition, records: Some(Records::Bytes(batch.clone())) };
    ProduceRequest {
        transactional_id: transactional_id.map(str::to_owned),
        acks,
        timeout_ms: TIMEOUT.as_millis() as i32 / 2,
        topic_data: vec![TopicProduceData {
            name: place.topic.to_owned(),
            partition_data: vec![data],
            ..Default::default()
        }],
    }
}

/// The base offset in the response to a [`produce_request`], or its error, if there is a response.
pub(crate) fn base_offset(response: Option<ProduceResponse>) -> Result<i64, Option<ErrorCode>> {
    let partition = response.and_then(|response| response.responses.into_iter().next()?.partition_responses.pop());
    let partition = partition.ok_or(None)?;
    // The broker may give this a retriable error code, which must not hide a wrong producer state from the checks.
    if partition.error_message.is_some_and(|message| message.contains("wrote sequence")) {
        return Err(Some(ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER));
    }
    code(partition.error_code).map(|()| partition.base_offset).map_err(Some)
}

/// Reads a partition from its beginning, for ever; now and then it asks where it ends.
pub(crate) async fn consume(mut client: Client, witness: Arc<Witness>, place: Place, reader: &'static str) {
    loop {
        let Some(leader) = client.leader(place).await else {
            client.pause(50).await;
            continue;
        };
        let outcome = match client.random.one_in(8) {
            true => ask_for_end(&mut client, &witness, place, reader, leader).await,
            false => fetch(&mut client, &witness, place, reader, leader).await,
        };
        match outcome {
            Ok(()) => {}
            Err(Some(ErrorCode::OFFSET_OUT_OF_RANGE)) => {
                let position = witness.report(|oracle| oracle.position(reader, place));
                return witness
                    .fail(format!("{reader} is at {position} of {place}, which is out of range at {leader:?}"));
            }
            Err(_) => {
                client.forget_leader(place);
                client.pause(50).await;
            }
        }
    }
}

async fn fetch(
    client: &mut Client,
    witness: &Witness,
    place: Place,
    reader: &'static str,
    (leader_id, leader_epoch): (i32, i32),
) -> Result<(), Option<ErrorCode>> {
    let position = witness.report(|oracle| oracle.position(reader, place));
    let partition = FetchPartition {
        partition: place.partition,
        current_leader_epoch: leader_epoch,
        fetch_offset: position,
        partition_max_bytes: 1_000,
        ..Default::default()
    };
    let request = FetchRequest {
        max_wait_ms: 100,
        min_bytes: 1,
        max_bytes: 1_000,
        topics: vec![FetchTopic { topic: place.topic.to_owned(), partitions: vec![partition], ..Default::default() }],
        ..Default::default()
    };
    let answer = client.ask(leader_id, 12, &request).await.map_err(|_| None)?;
    code(answer.error_code).map_err(Some)?;
    let Some(data) = answer.responses.into_iter().flat_map(|topic| topic.partitions).next() else { return Ok(()) };
    code(data.error_code).map_err(Some)?;
    witness.check(|oracle| oracle.high_watermark(reader, place, leader_epoch, data.high_watermark));
    let Some(Records::Bytes(bytes)) = data.records else { return Ok(()) };
    for (offset, value) in values(&bytes).into_iter().filter(|(offset, _)| *offset >= position) {
        witness.check(|oracle| oracle.read(reader, place, offset, &value));
    }
    Ok(())
}

/// Offsets and values of all whole batches.
pub(crate) fn values(bytes: &[u8]) -> Vec<(i64, String)> {
    let batches = BatchIter::new(bytes).map_while(Result::ok);
    let records = batches.flat_map(|batch| {
        let records = batch.records().expect("an uncompressed batch").map(|record| record.expect("a whole record"));
        let value = |value: Option<&[u8]>| String::from_utf8_lossy(value.unwrap_or_default()).into_owned();
        records.map(|record| (record.record_offset, value(record.value))).collect::<Vec<_>>()
    });
    records.collect()
}

async fn ask_for_end(
    client: &mut Client,
    witness: &Witness,
    place: Place,
    reader: &'static str,
    (leader_id, leader_epoch): (i32, i32),
) -> Result<(), Option<ErrorCode>> {
    const LATEST: i64 = -1;
    let partition = ListOffsetsPartition {
        partition_index: place.partition,
        current_leader_epoch: leader_epoch,
        timestamp: LATEST,
        ..Default::default()
    };
    let topics = vec![ListOffsetsTopic { name: place.topic.to_owned(), partitions: vec![partition] }];
    let request = ListOffsetsRequest { replica_id: -1, isolation_level: 0, topics, ..Default::default() };
    let answer = client.ask(leader_id, 5, &request).await.map_err(|_| None)?;
    let partition = answer.topics.into_iter().flat_map(|topic| topic.partitions).next().ok_or(None)?;
    code(partition.error_code).map_err(Some)?;
    witness.check(|oracle| oracle.latest(reader, place, partition.offset));
    Ok(())
}
