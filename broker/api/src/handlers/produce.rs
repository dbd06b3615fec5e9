//! Produce (key 0), versions 0–13.
//!
//! - v3: message format v2 with exactly one batch per partition, transactional id. v7: zstd. v8: which records are at fault.
//!   v9: flexible. v10: who leads instead (KIP-951). v11: knows TRANSACTION_ABORTABLE.
//! - v12: `transaction.version` 2, so the request also adds its partitions to the transaction. v13: topic IDs instead of names.
//! - v0–2 carry message formats v0 and v1: a partition's messages become one batch.
//! - The first batch of a transaction in a partition waits for its coordinator's word. Transactions are not passed on to a new leader.
//! - A request that waits for replication holds up the next one of its connection only as far as [`Pipelining`] says.
//! - acks=0 is never answered; if anything fails the connection is closed, the only sign such a client understands.

use std::{ops::RangeInclusive, sync::Arc, time::Duration};

use bytes::Bytes;
use kedge_coordinator::{
    internal_topics,
    machine::{Producer, TransactionVersion},
    transactions::Offered,
};
use kedge_metadata_state::{Authority, Image, TopicId, TopicIdPartition, image::TopicImage};
use kedge_net::{
    blocking::may_block,
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
    progress::Progress,
};
use kedge_protocol::{
    ErrorCode,
    batch::{BatchError, BatchHeader, up_convert},
    messages::{
        ProduceRequest, ProduceResponse,
        produce_response::{
            BatchIndexAndErrorMessage, LeaderIdAndEpoch, NodeEndpoint, PartitionProduceResponse, TopicProduceResponse,
        },
    },
    wire::{ErrorCounts, Records},
};
use kedge_replica::{
    AppendOrigin, Appended, Appends, Pipelining, ProduceFailure, RELAY_CLIENT_ID,
    api::leader_hint::{self, HintedNodes},
};

use super::requested_topic;
use crate::services::Broker;

pub(crate) const VERSIONS: RangeInclusive<i16> = 0..=13;
/// First version with message format v2.
const FIRST_RECORD_BATCH_VERSION: i16 = 3;
const FIRST_STORAGE_ERROR_VERSION: i16 = 4;
const FIRST_ZSTD_VERSION: i16 = 7;
const FIRST_LEADER_HINT_VERSION: i16 = 10;
const FIRST_ABORTABLE_VERSION: i16 = 11;
const FIRST_ADDING_VERSION: i16 = 12;
const FIRST_TOPIC_ID_VERSION: i16 = 13;
/// What the old messages of one partition may unpack to, and what those of a request may grow by.
const UNPACKED_BYTES_MAX: usize = 64 << 20;
/// Kafka's own tools may write internal topics under this client id.
const ADMIN_CLIENT_ID: &str = "__admin_client";

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: ProduceRequest,
) -> Progress<Answer<ProduceResponse>> {
    let image = broker.image.load().image;
    let (acks, mut room_bytes) = (request.acks, UNPACKED_BYTES_MAX);
    let timeout = Duration::from_millis(request.timeout_ms.max(0) as u64);
    let refused = refusal(&context, &request);
    let is_by_id = context.api_version >= FIRST_TOPIC_ID_VERSION;
    let is_on_zookeeper = image.dialect.authority != Authority::KRaft;
    if is_by_id && is_on_zookeeper && request.topic_data.iter().any(|topic| topic.topic_id == TopicId::ZERO) {
        // The cluster has returned to brokers without topic IDs. On a new connection, the client chooses an older version.
        return Progress::Done(Answer::Close("a Produce request of version 13 has no topic ID".to_owned()));
    }
    let mut topics: Vec<TopicProduceResponse> = Vec::with_capacity(request.topic_data.len());
    let mut partitions: Vec<RequestedPartition> = Vec::new();
    let mut entries: Vec<(TopicIdPartition, Bytes)> = Vec::new();
    for topic in request.topic_data {
        let find =
            || requested_topic::find(&image, &context, Operation::Write, is_by_id, (&topic.name, topic.topic_id));
        let known = refused.map_or_else(find, Err);
        let name = known.map_or(&topic.name, |known| &known.name);
        for data in topic.partition_data {
            let records = match data.records {
                Some(Records::Bytes(bytes)) => bytes,
                Some(Records::External { .. }) | None => Bytes::new(),
            };
            let admitted = known.and_then(|known| admit(known, &context, acks, data.index));
            if admitted == Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION) {
                broker.replicas.note_unknown_partition(name, data.index, &records);
            } else if admitted == Err(ErrorCode::UNKNOWN_TOPIC_ID) {
                let id = TopicIdPartition { topic_id: topic.topic_id, partition_id: data.index };
                broker.replicas.note_rejected(id, &records, ErrorCode::UNKNOWN_TOPIC_ID);
            }
            let admitted = admitted.and_then(|id| {
                let is_converted = is_old_format(&records, context.api_version);
                let batch = as_batch(records, context.api_version, &mut room_bytes)?;
                if is_converted && let Ok(header) = BatchHeader::parse(&batch) {
                    broker.replicas.count_produce_conversions(id, header.records_count.unsigned_abs().into());
                }
                entries.push((id, batch));
                Ok(id)
            });
            partitions.push(RequestedPartition { topic: topics.len(), index: data.index, admitted });
        }
        topics.push(TopicProduceResponse {
            name: topic.name,
            topic_id: topic.topic_id,
            partition_responses: Vec::new(),
        });
    }
    let pipelining = broker.replicas.pipelining(&image, &entries);
    let outline = Outline { context, acks, topics, partitions };
    let write = move |entries| write(broker, image, outline, request.transactional_id, entries, timeout);
    match pipelining {
        Pipelining::Off => Progress::Deferred(Box::pin(async { write(entries).await.finished().await })),
        Pipelining::AcrossPartitions => {
            let written: Vec<TopicIdPartition> = entries.iter().map(|(id, _)| *id).collect();
            Progress::Queued(written, Box::pin(write(entries)))
        }
        Pipelining::Unrestricted => write(entries).await,
    }
}

/// Appends the entries or passes them on. `image` is the one against which they were admitted.
async fn write(
    broker: Arc<Broker>,
    image: Arc<Image>,
    outline: Outline,
    transactional_id: Option<String>,
    entries: Vec<(TopicIdPartition, Bytes)>,
    timeout: Duration,
) -> Progress<Answer<ProduceResponse>> {
    let acks = outline.acks;
    let zstd_allowed = outline.context.api_version >= FIRST_ZSTD_VERSION;
    // Any client can send this id, so it only prevents a second hop and grants nothing.
    let is_passed_on = outline.context.client_id.as_deref() == Some(RELAY_CLIENT_ID);
    // A leader may have changed while the request waited for its turn.
    let newest = broker.image.load().image;
    let mut appends = match &transactional_id {
        Some(transactional_id) => {
            append_in_transaction(&broker, &outline.context, &image, transactional_id, entries, (acks, timeout)).await
        }
        None if zstd_allowed
            && !is_passed_on
            && entries.iter().any(|entry| broker.replicas.would_pass_on(&newest, entry, acks)) =>
        {
            // An earlier batch may be about to fail here. This one must not reach the new leader before its retry does.
            return Progress::Deferred(Box::pin(async move {
                let results = broker.replicas.produce(&broker.image.load().image, entries, acks, timeout).await;
                outline.answer(&broker, results)
            }));
        }
        None => {
            let mut appends = Appends::new(acks, AppendOrigin::Client, zstd_allowed, timeout);
            for (id, records) in entries {
                broker.replicas.append_to(&mut appends, id, records, None);
            }
            appends
        }
    };
    let is_waiting = broker.replicas.is_waiting(&mut appends);
    let answer = async move {
        let results = broker.replicas.acknowledgements(appends).await;
        outline.answer(&broker, results)
    };
    if is_waiting { Progress::Waiting(Box::pin(answer)) } else { Progress::Done(answer.await) }
}

/// What the response needs to know of its request. It holds no records.
struct Outline {
    context: RequestContext,
    acks: i16,
    /// The response's topics, still without their partitions.
    topics: Vec<TopicProduceResponse>,
    partitions: Vec<RequestedPartition>,
}

impl Outline {
    /// `results` has one for each admitted partition.
    fn answer(self, broker: &Broker, results: Vec<Result<Appended, ProduceFailure>>) -> Answer<ProduceResponse> {
        let mut results = results.into_iter();
        let results = self.partitions.into_iter().map(|asked| {
            let result = match asked.admitted {
                Ok(_) => results.next().expect("one result per admitted partition"),
                Err(code) => Err(ProduceFailure::from(code)),
            };
            (asked, result)
        });
        if self.acks == 0 {
            return acks_zero(&self.topics, results);
        }
        respond(broker, &self.context, self.topics, results).into()
    }
}

/// Appends what the transaction's coordinator knows of, and refuses the other entries.
async fn append_in_transaction(
    broker: &Broker,
    context: &RequestContext,
    image: &Image,
    transactional_id: &str,
    entries: Vec<(TopicIdPartition, Bytes)>,
    (acks, timeout): (i16, Duration),
) -> Appends {
    let begin = || Appends::new(acks, AppendOrigin::Client, context.api_version >= FIRST_ZSTD_VERSION, timeout);
    let headers: Vec<Option<BatchHeader>> = entries.iter().map(|(_, records)| transactional_header(records)).collect();
    let mut producers = headers.iter().flatten().map(|header| (header.producer_id, header.producer_epoch));
    let producer: Producer = producers.next().unwrap_or_default();
    if producers.any(|other| other != producer) {
        let mut appends = begin();
        entries.iter().for_each(|_| appends.refuse(ErrorCode::INVALID_PRODUCER_ID_MAPPING.into()));
        return appends;
    }
    let offered = entries.iter().zip(&headers).filter_map(|((id, _), header)| {
        Some(Offered {
            topic: &image.topics.by_id[&id.topic_id].name,
            id: *id,
            sequence: header.as_ref()?.base_sequence,
        })
    });
    let offered: Vec<Offered<'_>> = offered.collect();
    let version = TransactionVersion::of_request(context.api_version, FIRST_ADDING_VERSION);
    let mut guards = broker.transactions.admit(transactional_id, producer, &offered, version).await.into_iter();
    let mut appends = begin();
    for ((id, records), header) in entries.into_iter().zip(headers) {
        match header.map_or(Ok(None), |_| guards.next().expect("one for each that was offered")) {
            Ok(guard) => broker.replicas.append_to(&mut appends, id, records, guard),
            Err(error) => {
                broker.replicas.note_rejected(id, &records, error);
                appends.refuse(unverified(error, context.api_version));
            }
        }
    }
    appends
}

fn unverified(error: ErrorCode, api_version: i16) -> ProduceFailure {
    let (code, message) = match error {
        // Every client tries again after this one, and asks for no metadata.
        ErrorCode::COORDINATOR_NOT_AVAILABLE => {
            (ErrorCode::NOT_ENOUGH_REPLICAS, "Unable to verify the partition has been added to the transaction")
        }
        ErrorCode::TRANSACTION_ABORTABLE | ErrorCode::INVALID_TXN_STATE => {
            let code = if api_version >= FIRST_ABORTABLE_VERSION { error } else { ErrorCode::INVALID_TXN_STATE };
            (code, "Partition was not added to the transaction")
        }
        other => return other.into(),
    };
    ProduceFailure { message: Some(message.to_owned()), ..code.into() }
}

/// A partition of the request.
struct RequestedPartition {
    /// Its topic's place in the request.
    topic: usize,
    index: i32,
    admitted: Result<TopicIdPartition, ErrorCode>,
}

/// Why nothing of a request is written. A transactional producer needs permission for its ID, and what the batches say counts, not the
/// request's word alone (CVE-2018-17196).
fn refusal(context: &RequestContext, request: &ProduceRequest) -> Option<ErrorCode> {
    let mut partitions = request.topic_data.iter().flat_map(|topic| &topic.partition_data);
    let is_transactional = partitions
        .any(|data| matches!(&data.records, Some(Records::Bytes(bytes)) if transactional_header(bytes).is_some()));
    let may_write = |id: &String| context.authorize(Operation::Write, Resource::TransactionalId(id));
    let is_denied = is_transactional && !request.transactional_id.as_ref().is_some_and(may_write);
    is_denied.then_some(ErrorCode::TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
}

/// A partition's records are exactly one batch, or are refused where they are appended.
fn transactional_header(records: &[u8]) -> Option<BatchHeader> {
    BatchHeader::parse(records).ok().filter(BatchHeader::is_transactional)
}

fn is_old_format(records: &[u8], api_version: i16) -> bool {
    api_version < FIRST_RECORD_BATCH_VERSION && BatchHeader::parse(records).is_err()
}

/// What a request of that version has brought for a partition, in format v2.
fn as_batch(records: Bytes, api_version: i16, room_bytes: &mut usize) -> Result<Bytes, ErrorCode> {
    if !is_old_format(&records, api_version) {
        return Ok(records);
    }
    let batch = may_block(|| up_convert(&records, *room_bytes)).map_err(|error| match error {
        BatchError::DecompressedTooLarge { .. } => ErrorCode::MESSAGE_TOO_LARGE,
        _ => ErrorCode::CORRUPT_MESSAGE,
    })?;
    *room_bytes = room_bytes.saturating_sub(batch.len().saturating_sub(records.len()));
    Ok(batch.into())
}

/// What can be said of a partition before anything is appended.
fn admit(
    topic: &TopicImage,
    context: &RequestContext,
    acks: i16,
    partition_id: i32,
) -> Result<TopicIdPartition, ErrorCode> {
    if !topic.partitions.contains_key(&partition_id) {
        return Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
    }
    if !matches!(acks, -1..=1) {
        return Err(ErrorCode::INVALID_REQUIRED_ACKS);
    }
    if internal_topics::is_internal(&topic.name) && context.client_id.as_deref() != Some(ADMIN_CLIENT_ID) {
        return Err(ErrorCode::INVALID_TOPIC_EXCEPTION);
    }
    Ok(TopicIdPartition { topic_id: topic.topic_id, partition_id })
}

fn acks_zero(
    topics: &[TopicProduceResponse],
    results: impl Iterator<Item = (RequestedPartition, Result<Appended, ProduceFailure>)>,
) -> Answer<ProduceResponse> {
    let mut errors = ErrorCounts::default();
    let mut reason = None;
    for (asked, result) in results {
        let code = result.err().map_or(ErrorCode::NONE, |failure| failure.code);
        errors.add(code);
        if !code.is_none() && reason.is_none() {
            let TopicProduceResponse { name, topic_id, .. } = &topics[asked.topic];
            let topic_name = if name.is_empty() { topic_id.to_string() } else { name.clone() };
            reason = Some(format!("a Produce request with acks=0 to {topic_name}-{} failed: {code}", asked.index));
        }
    }
    reason.map_or(Answer::Nothing, |reason| Answer::Failed(reason, errors))
}

fn respond(
    broker: &Broker,
    context: &RequestContext,
    mut responses: Vec<TopicProduceResponse>,
    results: impl Iterator<Item = (RequestedPartition, Result<Appended, ProduceFailure>)>,
) -> ProduceResponse {
    // Loaded again: the hint must be the newest there is.
    let image = broker.image.load().image;
    let mut nodes = HintedNodes::default();
    for (asked, result) in results {
        let mut response = partition_response(asked.index, result);
        if response.error_code == ErrorCode::KAFKA_STORAGE_ERROR.0 && context.api_version < FIRST_STORAGE_ERROR_VERSION
        {
            response.error_code = ErrorCode::NOT_LEADER_OR_FOLLOWER.0;
        }
        let wants_hint =
            context.api_version >= FIRST_LEADER_HINT_VERSION && leader_hint::is_due(ErrorCode(response.error_code));
        if let (true, Ok(id)) = (wants_hint, asked.admitted)
            && let Some((leader_id, leader_epoch)) = leader_hint::leader_of(&image, id)
        {
            response.current_leader = LeaderIdAndEpoch { leader_id, leader_epoch };
            nodes.add(&image, leader_id, &context.listener_name);
        }
        responses[asked.topic].partition_responses.push(response);
    }
    let node_endpoints =
        nodes.into_addresses().map(|(node_id, host, port, rack)| NodeEndpoint { node_id, host, port, rack }).collect();
    ProduceResponse { responses, node_endpoints, ..Default::default() }
}

fn partition_response(index: i32, result: Result<Appended, ProduceFailure>) -> PartitionProduceResponse {
    let (appended, failure) = match result {
        Ok(appended) => (Some(appended), None),
        Err(failure) => (failure.appended, Some(failure)),
    };
    let mut response = PartitionProduceResponse {
        index,
        base_offset: -1,
        log_append_time_ms: -1,
        log_start_offset: -1,
        ..Default::default()
    };
    if let Some(appended) = appended {
        response.base_offset = appended.base_offset;
        response.log_append_time_ms = appended.log_append_time_ms;
        response.log_start_offset = appended.log_start_offset;
    }
    if let Some(failure) = failure {
        response.error_code = failure.code.0;
        response.error_message = failure.message;
        let faults = failure.record_faults.iter().map(|fault| BatchIndexAndErrorMessage {
            batch_index: fault.record_index,
            batch_index_error_message: Some(fault.message.to_owned()),
        });
        response.record_errors = faults.collect();
    }
    response
}

#[cfg(test)]
mod tests;
