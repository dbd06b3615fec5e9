//! ShareFetch (key 78), versions 1–2: acknowledges records, and acquires the next ones.
//!
//! - v2: the exact number of records (`share.acquire.mode`), and the renewal of locks.
//! - The acknowledgements are stored first, because they make room for new locks. Kafka fetches at the same time.
//! - After the first response of a session, only the partitions with records, an error or acknowledgements are listed.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use bytes::Bytes;
use kedge_coordinator::groups::consumer::Refusal;
use kedge_metadata_state::TopicIdPartition;
use kedge_net::{context::RequestContext, dispatch::Answer};
use kedge_protocol::{
    ErrorCode,
    messages::{
        ShareFetchRequest, ShareFetchResponse,
        share_fetch_response::{
            AcquiredRecords, LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareFetchableTopicResponse,
        },
    },
    wire::Records,
};
use kedge_replica::api::leader_hint::HintedNodes;
use kedge_share::{Failure, FetchParams, Fetched, Session};
use kedge_share_partition::Acquired;
use tokio::time::{sleep, timeout};

use super::acknowledge::{Reading, acknowledge_all, for_client, hint, parse};
use crate::services::Broker;

const RECORD_LIMIT_MODE: i8 = 1;
const ROOM_CHECK_INTERVAL: Duration = Duration::from_millis(100);

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: ShareFetchRequest,
) -> Answer<ShareFetchResponse> {
    let mut result = respond(&broker, &context, &request).await;
    if matches!(result, Err(Refusal(ErrorCode::SHARE_SESSION_LIMIT_REACHED, _))) {
        // A refused client asks again at once, so the request waits. It is served if another session ends meanwhile.
        let is_full =
            || broker.share_partitions.sessions_size().0 >= broker.config.group_share_max_share_sessions as usize;
        let room = async {
            sleep(ROOM_CHECK_INTERVAL).await;
            while is_full() {
                sleep(ROOM_CHECK_INTERVAL).await;
            }
        };
        if timeout(max_wait(&request), room).await.is_ok() && request.share_session_epoch == Session::FIRST_EPOCH {
            result = respond(&broker, &context, &ShareFetchRequest { max_wait_ms: 0, ..request }).await;
        }
    }
    result.unwrap_or_else(|Refusal(code, error_message)| {
        ShareFetchResponse { error_code: code.0, error_message, ..Default::default() }.into()
    })
}

fn max_wait(request: &ShareFetchRequest) -> Duration {
    Duration::from_millis(request.max_wait_ms.max(0) as u64)
}

async fn respond(
    broker: &Broker,
    context: &RequestContext,
    request: &ShareFetchRequest,
) -> Result<Answer<ShareFetchResponse>, Refusal> {
    let ids = super::admit_member(broker, context, request.group_id.as_deref(), request.member_id.as_deref())?;
    let (shares, epoch) = (&broker.share_partitions, request.share_session_epoch);
    if request.is_renew_ack
        && [request.max_bytes, request.min_bytes, request.max_records, request.max_wait_ms] != [0; 4]
    {
        let why = "a request that renews locks must have 0 as its limits and its waiting time";
        return Err(Refusal(ErrorCode::INVALID_REQUEST, Some(why.to_owned())));
    }
    let id_of = |topic_id, partition_id| TopicIdPartition { topic_id, partition_id };
    let named = || {
        request
            .topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(|it| (id_of(topic.topic_id, it.partition_index), it)))
    };
    let acknowledged = named().filter(|(_, it)| !it.acknowledgement_batches.is_empty()).map(|(id, partition)| {
        let batches = partition.acknowledgement_batches.iter();
        (id, parse(batches.map(|it| (it.first_offset, it.last_offset, &*it.acknowledge_types)), request.is_renew_ack))
    });
    let acknowledged = BTreeMap::from_iter(acknowledged);
    if epoch == Session::FIRST_EPOCH && !acknowledged.is_empty() {
        return Err(ErrorCode::INVALID_REQUEST.into());
    }
    let (session, settings) = (shares.session(context, ids, epoch)?, shares.settings(ids.0));
    if epoch != Session::LAST_EPOCH {
        let forgotten = request.forgotten_topics_data.iter();
        let forgotten =
            forgotten.flat_map(|topic| topic.partitions.iter().map(|number| id_of(topic.topic_id, *number)));
        shares.change_session(&session, named().map(|(id, _)| id), forgotten)?;
    }
    let mut reading = Reading::new(broker, context);
    let acknowledged = acknowledge_all(broker, (&session, &settings), acknowledged, &mut reading).await;
    let mut fetched = Fetched::default();
    if epoch == Session::LAST_EPOCH {
        shares.close_session(&session);
    } else if !request.is_renew_ack {
        let max_bytes = (request.max_bytes.max(0) as usize)
            .min(broker.replicas.config().fetch_max_bytes)
            .min(context.largest_fetch());
        let params = FetchParams {
            max_wait: max_wait(request),
            min_bytes: (request.min_bytes.max(0) as usize).min(max_bytes),
            max_bytes,
            records_max: request.max_records.into(),
            batch_size: request.batch_size.into(),
            is_exact: request.share_acquire_mode == RECORD_LIMIT_MODE,
        };
        fetched = shares.fetch(context, &session, (params, &settings), |id| reading.admit(id)).await;
    }
    if epoch != Session::FIRST_EPOCH {
        fetched.partitions.retain(|(_, result)| !matches!(result, Ok(None)));
    }
    Ok(answer(broker, context, fetched, acknowledged, settings.limits.lock_duration_ms))
}

fn answer(
    broker: &Broker,
    context: &RequestContext,
    fetched: Fetched,
    acknowledged: Vec<(TopicIdPartition, Result<(), Failure>)>,
    acquisition_lock_timeout_ms: i32,
) -> Answer<ShareFetchResponse> {
    let mut partitions: BTreeMap<TopicIdPartition, PartitionData> = BTreeMap::new();
    let empty = |id: &TopicIdPartition| PartitionData {
        partition_index: id.partition_id,
        records: Some(Records::Bytes(Bytes::new())),
        ..Default::default()
    };
    for (id, result) in fetched.partitions {
        let result = result.map_err(|code| for_client(broker, id, code));
        let data = partitions.entry(id).or_insert_with_key(empty);
        (data.error_code, data.error_message) = super::explained(&result);
        if let Ok(Some(found)) = result {
            let listed = |Acquired { offsets, delivery_count }| AcquiredRecords {
                first_offset: offsets.start,
                last_offset: offsets.end - 1,
                delivery_count,
            };
            (data.records, data.acquired_records) =
                (Some(found.records), found.acquired.into_iter().map(listed).collect());
        }
    }
    for (id, result) in acknowledged {
        let data = partitions.entry(id).or_insert_with_key(empty);
        if let Err(failure) = result {
            (data.acknowledge_error_code, data.acknowledge_error_message) =
                (for_client(broker, id, failure.code()).0, Some(failure.to_string()));
        }
    }
    let (image, mut nodes) = (broker.image.load().image, HintedNodes::default());
    let mut responses: Vec<ShareFetchableTopicResponse> = Vec::new();
    for (id, mut data) in partitions {
        let codes = [data.error_code, data.acknowledge_error_code].map(ErrorCode);
        let (leader_id, leader_epoch) = hint(&image, context, (id, codes), &mut nodes);
        data.current_leader = LeaderIdAndEpoch { leader_id, leader_epoch };
        match responses.last_mut().filter(|topic| topic.topic_id == id.topic_id) {
            Some(topic) => topic.partitions.push(data),
            None => responses.push(ShareFetchableTopicResponse { topic_id: id.topic_id, partitions: vec![data] }),
        }
    }
    let endpoint = |(node_id, host, port, rack)| NodeEndpoint { node_id, host, port, rack };
    let body = ShareFetchResponse {
        throttle_time_ms: fetched.throttle_time_ms,
        acquisition_lock_timeout_ms,
        responses,
        node_endpoints: nodes.into_addresses().map(endpoint).collect(),
        ..Default::default()
    };
    Answer::Response { body, files: fetched.files }
}
