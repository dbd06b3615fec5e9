//! An operator's requests about the start offsets of a share group: DescribeShareGroupOffsets (key 90, versions 0–1),
//! AlterShareGroupOffsets (91) and DeleteShareGroupOffsets (92).
//!
//! - v1 of the description: the lag.
//! - Where Kafka describes a partition as having no offset because its share coordinator has failed, this reports the error.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use futures_util::{StreamExt, stream};
use kedge_coordinator::{
    groups::{consumer::Refusal, group::Group, share::Change},
    share_state::{Call, Found, ShareKey},
};
use kedge_metadata_state::{Image, TopicId, TopicIdPartition, image::TopicImage};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    internal_topics::SHARE_STATE_TOPIC,
    messages::{
        alter_share_group_offsets_response::{
            AlterShareGroupOffsetsResponsePartition, AlterShareGroupOffsetsResponseTopic,
        },
        delete_share_group_offsets_response::DeleteShareGroupOffsetsResponseTopic,
        describe_share_group_offsets_request::DescribeShareGroupOffsetsRequestGroup as AskedGroup,
        describe_share_group_offsets_response::{
            DescribeShareGroupOffsetsResponseGroup as DescribedGroup,
            DescribeShareGroupOffsetsResponsePartition as DescribedPartition,
            DescribeShareGroupOffsetsResponseTopic as DescribedTopic,
        },
        list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
        *,
    },
};
use tokio::time::{Instant, timeout_at};

use super::{admit, explained};
use crate::services::Broker;

/// How many partitions of a topic are described at once.
const PARTITIONS_AT_ONCE: usize = 32;
/// For the description of all partitions of a request.
const DESCRIBE_TIMEOUT: Duration = Duration::from_secs(20);
const LATEST_TIMESTAMP: i64 = -1;

/// A topic that the sender names, if it has the permission.
fn find_topic<'a>(
    image: &'a Image,
    context: &RequestContext,
    operation: Operation,
    name: &str,
) -> Result<&'a TopicImage, ErrorCode> {
    if !context.authorize(operation, Resource::Topic(name)) {
        return Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED);
    }
    image.topics.get(name).map(|topic| &**topic).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)
}

pub(crate) async fn describe(
    broker: Arc<Broker>,
    context: RequestContext,
    request: DescribeShareGroupOffsetsRequest,
) -> Answer<DescribeShareGroupOffsetsResponse> {
    let (deadline, mut named, mut groups) = (Instant::now() + DESCRIBE_TIMEOUT, BTreeSet::new(), Vec::new());
    for asked in request.groups.into_iter().filter(|asked| named.insert(asked.group_id.clone())) {
        let group_id = asked.group_id.clone();
        let topics = timeout_at(deadline, describe_group(&broker, &context, asked)).await;
        let topics = topics.unwrap_or(Err(ErrorCode::COORDINATOR_NOT_AVAILABLE));
        let (error_code, error_message) = explained(&topics);
        groups.push(DescribedGroup { group_id, topics: topics.unwrap_or_default(), error_code, error_message });
    }
    DescribeShareGroupOffsetsResponse { groups, ..Default::default() }.into()
}

async fn describe_group(
    broker: &Broker,
    context: &RequestContext,
    asked: AskedGroup,
) -> Result<Vec<DescribedTopic>, ErrorCode> {
    let (image, group_id) = (broker.image.load().image, asked.group_id.as_str());
    admit(broker, context, Operation::Describe, Some(group_id))?;
    let topics: Vec<(String, Vec<i32>)> = match asked.topics {
        Some(topics) => topics.into_iter().map(|topic| (topic.topic_name, topic.partitions)).collect(),
        None => {
            let initialized = |group: Option<&Group>| Some(group?.share.as_ref()?.initialized.clone());
            let topics = broker.groups.read_group(group_id, initialized)?.into_iter().flatten();
            let visible = topics.filter(|(topic_id, (name, _))| {
                image.topics.by_id.contains_key(topic_id)
                    && context.would_authorize(Operation::Describe, Resource::Topic(name))
            });
            visible.map(|(_, (name, numbers))| (name, Vec::from_iter(numbers))).collect()
        }
    };
    let mut described = Vec::new();
    for (topic_name, numbers) in topics {
        let topic = find_topic(&image, context, Operation::Describe, &topic_name);
        let partitions =
            stream::iter(numbers).map(|number| describe_partition(broker, &image, group_id, (topic, number)));
        let partitions = partitions.buffered(PARTITIONS_AT_ONCE).collect().await;
        described.push(DescribedTopic {
            topic_name,
            topic_id: topic.map_or(TopicId::ZERO, |it| it.topic_id),
            partitions,
        });
    }
    Ok(described)
}

async fn describe_partition(
    broker: &Broker,
    image: &Image,
    group_id: &str,
    (topic, partition_id): (Result<&TopicImage, ErrorCode>, i32),
) -> DescribedPartition {
    let summarize = async {
        let topic = topic.and_then(|it| {
            it.partitions.contains_key(&partition_id).then_some(it).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)
        })?;
        if image.topics.get(SHARE_STATE_TOPIC).is_none() {
            return Ok((Found::default(), -1));
        }
        let key =
            ShareKey { group_id: group_id.to_owned(), id: TopicIdPartition { topic_id: topic.topic_id, partition_id } };
        let found = broker.share_states.ask(&key, &Call::Summarize).await?;
        if found.stored.start_offset < 0 || found.stored.complete_count < 0 {
            return Ok((found, -1));
        }
        let done = found.stored.start_offset + i64::from(found.stored.complete_count);
        Ok((found, (high_watermark(broker, image, topic, partition_id).await? - done).max(0)))
    };
    // As in Kafka, a partition that does not exist just has no offset.
    let result = summarize
        .await
        .or_else(|error| (error == ErrorCode::UNKNOWN_TOPIC_OR_PARTITION).then(|| (Found::default(), -1)).ok_or(error));
    let (error_code, error_message) = explained(&result);
    let (Found { leader_epoch, stored, .. }, lag) = result.unwrap_or((Found::default(), -1));
    DescribedPartition {
        partition_index: partition_id,
        start_offset: stored.start_offset,
        leader_epoch,
        lag,
        error_code,
        error_message,
    }
}

async fn high_watermark(
    broker: &Broker,
    image: &Image,
    topic: &TopicImage,
    partition_id: i32,
) -> Result<i64, ErrorCode> {
    let leader = topic.partitions[&partition_id].leader;
    if leader == broker.broker_id {
        return broker.replicas.led_log(TopicIdPartition { topic_id: topic.topic_id, partition_id })?.offset_at(None);
    }
    let partitions =
        vec![ListOffsetsPartition { partition_index: partition_id, timestamp: LATEST_TIMESTAMP, ..Default::default() }];
    let topics = vec![ListOffsetsTopic { name: topic.name.clone(), partitions }];
    let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
    let response = broker.share_partitions.peers().call(image, leader, 1..=9, &request, DESCRIBE_TIMEOUT / 4).await;
    let found =
        response.ok().and_then(|response| response.topics.into_iter().flat_map(|topic| topic.partitions).next());
    let found = found.ok_or(ErrorCode::LEADER_NOT_AVAILABLE)?;
    if found.error_code == ErrorCode::NONE.0 { Ok(found.offset) } else { Err(ErrorCode(found.error_code)) }
}

pub(crate) async fn alter(
    broker: Arc<Broker>,
    context: RequestContext,
    request: AlterShareGroupOffsetsRequest,
) -> Answer<AlterShareGroupOffsetsResponse> {
    let change = async {
        admit(&broker, &context, Operation::Read, Some(&request.group_id))?;
        let (image, mut offsets, mut responses) = (broker.image.load().image, BTreeMap::new(), Vec::new());
        for asked in &request.topics {
            let topic = find_topic(&image, &context, Operation::Read, &asked.topic_name);
            let partitions = asked.partitions.iter().map(|partition| {
                let partition_id = partition.partition_index;
                let result = topic.and_then(|topic| {
                    topic.partitions.get(&partition_id).ok_or(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)?;
                    let start_offset = Some(partition.start_offset).filter(|offset| *offset >= -1);
                    let id = TopicIdPartition { topic_id: topic.topic_id, partition_id };
                    Ok(offsets.insert(id, start_offset.ok_or(ErrorCode::INVALID_REQUEST)?))
                });
                let (error_code, error_message) = explained(&result);
                AlterShareGroupOffsetsResponsePartition { partition_index: partition_id, error_code, error_message }
            });
            let (topic_name, topic_id) =
                (asked.topic_name.clone(), topic.map_or(TopicId::ZERO, |topic| topic.topic_id));
            responses.push(AlterShareGroupOffsetsResponseTopic {
                topic_name,
                topic_id,
                partitions: partitions.collect(),
            });
        }
        // A request whose partitions are all refused neither creates the group nor depends on its state.
        if !offsets.is_empty() {
            super::ensure_state_topic(&broker, &context);
            broker.groups.change_share_group(&request.group_id, Change::SetOffsets(offsets), &image.topics).await?;
        }
        Ok(AlterShareGroupOffsetsResponse { responses, ..Default::default() })
    };
    let refused = |Refusal(code, error_message)| AlterShareGroupOffsetsResponse {
        error_code: code.0,
        error_message,
        ..Default::default()
    };
    change.await.unwrap_or_else(refused).into()
}

pub(crate) async fn delete(
    broker: Arc<Broker>,
    context: RequestContext,
    request: DeleteShareGroupOffsetsRequest,
) -> Answer<DeleteShareGroupOffsetsResponse> {
    let change = async {
        admit(&broker, &context, Operation::Delete, Some(&request.group_id))?;
        let image = broker.image.load().image;
        let found = Vec::from_iter(
            request.topics.iter().map(|it| find_topic(&image, &context, Operation::Read, &it.topic_name)),
        );
        let with_states =
            |group: Option<&Group>| Some(BTreeSet::from_iter(group?.share.as_ref()?.topics_with_states()));
        let with_states = broker.groups.read_group(&request.group_id, with_states)?.unwrap_or_default();
        let (mut topic_ids, mut responses) = (BTreeSet::new(), Vec::new());
        for (asked, topic) in request.topics.iter().zip(found) {
            let (mut error_code, mut error_message) = explained(&topic);
            let topic_id = topic.map_or(TopicId::ZERO, |topic| topic.topic_id);
            if with_states.contains(&topic_id) {
                topic_ids.insert(topic_id);
            } else if topic.is_ok() {
                error_code = ErrorCode::UNKNOWN_TOPIC_OR_PARTITION.0;
                error_message = Some("There is no offset information to delete.".to_owned());
            }
            let topic_name = asked.topic_name.clone();
            responses.push(DeleteShareGroupOffsetsResponseTopic { topic_name, topic_id, error_code, error_message });
        }
        broker.groups.change_share_group(&request.group_id, Change::DeleteTopics(topic_ids), &image.topics).await?;
        Ok(DeleteShareGroupOffsetsResponse { responses, ..Default::default() })
    };
    let refused = |Refusal(code, error_message)| DeleteShareGroupOffsetsResponse {
        error_code: code.0,
        error_message,
        ..Default::default()
    };
    change.await.unwrap_or_else(refused).into()
}
