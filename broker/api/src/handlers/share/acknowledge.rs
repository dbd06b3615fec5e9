//! ShareAcknowledge (key 79), versions 1–2, and what ShareFetch shares with it.
//!
//! - v2: a lock can be renewed.

use std::{collections::BTreeMap, sync::Arc};

use futures_util::future::join_all;
use kedge_coordinator::groups::consumer::Refusal;
use kedge_metadata_state::{BrokerId, Image, TopicId, TopicIdPartition};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        ShareAcknowledgeRequest, ShareAcknowledgeResponse,
        share_acknowledge_response::{LeaderIdAndEpoch, NodeEndpoint, PartitionData, ShareAcknowledgeTopicResponse},
    },
};
use kedge_replica::api::leader_hint::{self, HintedNodes};
use kedge_share::{Failure, GroupSettings, Session};
use kedge_share_partition::{AcknowledgeType, Acknowledgement};

use crate::services::Broker;

/// The first offset, the last offset, and one type for all of them or one for each.
pub(super) type WireBatch<'a> = (i64, i64, &'a [i8]);

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: ShareAcknowledgeRequest,
) -> Answer<ShareAcknowledgeResponse> {
    let refused = |Refusal(code, error_message)| ShareAcknowledgeResponse {
        error_code: code.0,
        error_message,
        ..Default::default()
    };
    respond(&broker, &context, &request).await.unwrap_or_else(refused).into()
}

async fn respond(
    broker: &Broker,
    context: &RequestContext,
    request: &ShareAcknowledgeRequest,
) -> Result<ShareAcknowledgeResponse, Refusal> {
    let ids = super::admit_member(broker, context, request.group_id.as_deref(), request.member_id.as_deref())?;
    if request.share_session_epoch == Session::FIRST_EPOCH {
        return Err(ErrorCode::INVALID_SHARE_SESSION_EPOCH.into());
    }
    let session = broker.share_partitions.session(context, ids, request.share_session_epoch)?;
    let settings = broker.share_partitions.settings(ids.0);
    let partitions = request.topics.iter().flat_map(|topic| {
        topic.partitions.iter().map(|partition| {
            let id = TopicIdPartition { topic_id: topic.topic_id, partition_id: partition.partition_index };
            let batches = partition.acknowledgement_batches.iter();
            (
                id,
                parse(
                    batches.map(|it| (it.first_offset, it.last_offset, &*it.acknowledge_types)),
                    request.is_renew_ack,
                ),
            )
        })
    });
    let mut reading = Reading::new(broker, context);
    let results = acknowledge_all(broker, (&session, &settings), partitions.collect(), &mut reading).await;
    if request.share_session_epoch == Session::LAST_EPOCH {
        broker.share_partitions.close_session(&session);
    }
    let (image, mut nodes) = (broker.image.load().image, HintedNodes::default());
    let mut topics: BTreeMap<TopicId, Vec<PartitionData>> = BTreeMap::new();
    for (id, result) in results {
        let code = result.err().map_or(ErrorCode::NONE, |failure| for_client(broker, id, failure.code()));
        let (leader_id, leader_epoch) = hint(&image, context, (id, [code]), &mut nodes);
        topics.entry(id.topic_id).or_default().push(PartitionData {
            partition_index: id.partition_id,
            error_code: code.0,
            error_message: result.err().map(|failure| failure.to_string()),
            current_leader: LeaderIdAndEpoch { leader_id, leader_epoch },
        });
    }
    let endpoint = |(node_id, host, port, rack)| NodeEndpoint { node_id, host, port, rack };
    Ok(ShareAcknowledgeResponse {
        acquisition_lock_timeout_ms: settings.limits.lock_duration_ms,
        responses: topics
            .into_iter()
            .map(|(topic_id, partitions)| ShareAcknowledgeTopicResponse { topic_id, partitions })
            .collect(),
        node_endpoints: nodes.into_addresses().map(endpoint).collect(),
        ..Default::default()
    })
}

/// A Java member asks another broker only after NOT_LEADER_OR_FOLLOWER. It would stay with one whose disk has failed.
pub(super) fn for_client(broker: &Broker, id: TopicIdPartition, code: ErrorCode) -> ErrorCode {
    let is_led_elsewhere =
        || leader_hint::leader_of(&broker.image.load().image, id).is_none_or(|(leader, _)| leader != broker.broker_id);
    if code == ErrorCode::KAFKA_STORAGE_ERROR && is_led_elsewhere() { ErrorCode::NOT_LEADER_OR_FOLLOWER } else { code }
}

/// The leader and its epoch, if one of the partition's errors calls for them. Its address is added to `nodes`.
pub(super) fn hint<const N: usize>(
    image: &Image,
    context: &RequestContext,
    (id, codes): (TopicIdPartition, [ErrorCode; N]),
    nodes: &mut HintedNodes,
) -> (BrokerId, i32) {
    let leader =
        codes.into_iter().any(leader_hint::is_due).then(|| leader_hint::leader_of(image, id).unwrap_or((-1, -1)));
    leader.inspect(|(leader_id, _)| nodes.add(image, *leader_id, &context.listener_name)).unwrap_or_default()
}

/// Decides which partitions the sender may read. It asks the authorizer once for each topic.
pub(super) struct Reading<'a> {
    context: &'a RequestContext,
    image: Arc<Image>,
    allowed: BTreeMap<TopicId, bool>,
}

impl<'a> Reading<'a> {
    pub(super) fn new(broker: &Broker, context: &'a RequestContext) -> Reading<'a> {
        Reading { context, image: broker.image.load().image, allowed: BTreeMap::new() }
    }

    pub(super) fn admit(&mut self, id: TopicIdPartition) -> Result<(), ErrorCode> {
        let topic = self.image.topics.by_id.get(&id.topic_id).ok_or(ErrorCode::UNKNOWN_TOPIC_ID)?;
        let may_read = || self.context.authorize(Operation::Read, Resource::Topic(&topic.name));
        if !*self.allowed.entry(id.topic_id).or_insert_with(may_read) {
            return Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED);
        }
        topic.partitions.contains_key(&id.partition_id).then_some(()).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)
    }
}

/// Reads the acknowledgements of one partition. None if they are not valid.
pub(super) fn parse<'a>(batches: impl Iterator<Item = WireBatch<'a>>, may_renew: bool) -> Option<Vec<Acknowledgement>> {
    let mut parsed: Vec<Acknowledgement> = Vec::new();
    for (first_offset, last_offset, types) in batches {
        let end_offset = last_offset.checked_add(1)?;
        let is_in_order = (parsed.last().map_or(0, |last| last.offsets.end)..end_offset).contains(&first_offset);
        if !is_in_order || !(types.len() == 1 || types.len() as i64 == end_offset - first_offset) {
            return None;
        }
        let mut offset = first_offset;
        for alike in types.chunk_by(|left, right| left == right) {
            let kind = *AcknowledgeType::ALL.get(usize::try_from(alike[0]).ok()?)?;
            // No member has the locks of more records than that.
            if (kind == AcknowledgeType::Renew && !may_renew)
                || parsed.len() as i64 >= kedge_share_partition::WINDOW_MAX
            {
                return None;
            }
            let next_offset = if types.len() == 1 { end_offset } else { offset + alike.len() as i64 };
            parsed.push(Acknowledgement { offsets: offset..next_offset, kind });
            offset = next_offset;
        }
    }
    Some(parsed)
}

/// Applies the acknowledgements of each partition, and waits until all are stored.
pub(super) async fn acknowledge_all(
    broker: &Broker,
    (session, settings): (&Session, &GroupSettings),
    partitions: BTreeMap<TopicIdPartition, Option<Vec<Acknowledgement>>>,
    reading: &mut Reading<'_>,
) -> Vec<(TopicIdPartition, Result<(), Failure>)> {
    let begun = partitions.into_iter().map(|(id, parsed)| {
        let admitted = reading.admit(id).and(parsed.ok_or(ErrorCode::INVALID_REQUEST));
        let stored = admitted
            .map(|all| (!all.is_empty()).then(|| broker.share_partitions.acknowledge(session, id, all, settings)));
        async move {
            let result = match stored {
                Ok(Some(stored)) => stored.await,
                Ok(None) => Ok(()),
                Err(code) => Err(code.into()),
            };
            (id, result)
        }
    });
    let begun = Vec::from_iter(begun);
    join_all(begun).await
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn acknowledgements_are_in_order_and_have_one_type_or_one_for_each_offset() {
        let read = |batches: &[WireBatch<'_>]| {
            Some(Vec::from_iter(
                parse(batches.iter().copied(), false)?.into_iter().map(|it| (it.offsets, it.kind as i8)),
            ))
        };
        assert_eq!(read(&[(0, 9, &[1]), (10, 12, &[2, 2, 0])]), Some(vec![(0..10, 1), (10..12, 2), (12..13, 0)]));
        let invalid: [&[WireBatch<'_>]; 8] = [
            &[(5, 4, &[1])],
            &[(-1, 4, &[1])],
            &[(0, i64::MAX, &[1])],
            &[(0, 4, &[1]), (4, 5, &[1])],
            &[(0, 4, &[])],
            &[(0, 4, &[1, 1])],
            &[(0, 4, &[4])],
            &[(0, 4, &[-1])],
        ];
        for batches in invalid {
            assert_eq!(read(batches), None, "{batches:?}");
        }
    }
}
