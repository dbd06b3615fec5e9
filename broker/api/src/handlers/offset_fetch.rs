//! OffsetFetch (key 9), versions 0–9.
//!
//! - v0 reads offsets from ZooKeeper: [`super::offsets_in_tree`].
//! - v2: null topics mean all, and a top-level error; v1 has the error in each partition. v8: several groups at once.
//! - v7: RequireStable. While a commit has no outcome, what was committed before would have records processed twice: 88.
//! - v9: member id and epoch count in a group of the consumer protocol; a classic group ignores them, as in Kafka.

use std::{collections::BTreeSet, ops::RangeInclusive, sync::Arc};

use kedge_coordinator::groups::group::{Group, TopicPartition};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        OffsetFetchRequest, OffsetFetchResponse,
        offset_fetch_response::{
            OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions,
            OffsetFetchResponseTopic, OffsetFetchResponseTopics,
        },
    },
};

use super::offsets_in_tree;
use crate::services::Broker;

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=9;

/// Topics with their partitions; none for all that have an offset.
type Asked = Option<Vec<(String, Vec<i32>)>>;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: OffsetFetchRequest,
) -> Answer<OffsetFetchResponse> {
    if context.api_version == 0 {
        return offsets_in_tree::fetch(&broker, &context, request).await.into();
    }
    if context.api_version >= 8 {
        let groups = request.groups.into_iter().map(|group| {
            let asked = group.topics.map(|topics| {
                topics.into_iter().map(|topic| (topic.name, topic.partition_indexes)).collect::<Vec<_>>()
            });
            let member = group.member_id.as_deref().filter(|_| group.member_epoch >= 0).zip(Some(group.member_epoch));
            let fetched = fetch(&broker, &context, &group.group_id, member, &asked, request.require_stable);
            let error_code = fetched.as_ref().err().copied().unwrap_or(ErrorCode::NONE).0;
            OffsetFetchResponseGroup { group_id: group.group_id, topics: fetched.unwrap_or_default(), error_code }
        });
        return OffsetFetchResponse { groups: groups.collect(), ..Default::default() }.into();
    }
    let asked: Asked =
        request.topics.map(|topics| topics.into_iter().map(|topic| (topic.name, topic.partition_indexes)).collect());
    let (error, topics) = match fetch(&broker, &context, &request.group_id, None, &asked, request.require_stable) {
        Ok(topics) => (ErrorCode::NONE, topics),
        // v1 has no other place for the error.
        Err(error) if context.api_version < 2 => (ErrorCode::NONE, refused(asked.unwrap_or_default(), error)),
        Err(error) => (error, Vec::new()),
    };
    let topics = topics.into_iter().map(single_group_topic).collect();
    OffsetFetchResponse { topics, error_code: error.0, ..Default::default() }.into()
}

fn fetch(
    broker: &Broker,
    context: &RequestContext,
    group_id: &str,
    member: Option<(&str, i32)>,
    asked: &Asked,
    require_stable: bool,
) -> Result<Vec<OffsetFetchResponseTopics>, ErrorCode> {
    if !context.authorize(Operation::Describe, Resource::Group(group_id)) {
        return Err(ErrorCode::GROUP_AUTHORIZATION_FAILED);
    }
    // A coordinator that was replaced during a pause would return old offsets, and the client would process records twice.
    if require_stable && broker.replicas.has_just_resumed() {
        return Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS);
    }
    let is_refused = |topic: &&str| !context.authorize(Operation::Describe, Resource::Topic(topic));
    let refused: BTreeSet<&str> = asked.iter().flatten().map(|(topic, _)| topic.as_str()).filter(is_refused).collect();
    broker.groups.read_group(group_id, |group| {
        if let Some((consumer, (member_id, epoch))) = group.and_then(|group| group.consumer.as_ref()).zip(member) {
            consumer.check_epoch(member_id, epoch)?;
        }
        Ok(match asked {
            Some(asked) => some_offsets(group, asked, require_stable, |topic| !refused.contains(topic)),
            None => all_offsets(group, require_stable, |topic| {
                context.would_authorize(Operation::Describe, Resource::Topic(topic))
            }),
        })
    })?
}

fn some_offsets(
    group: Option<&Group>,
    asked: &[(String, Vec<i32>)],
    require_stable: bool,
    is_allowed: impl Fn(&str) -> bool,
) -> Vec<OffsetFetchResponseTopics> {
    let topic = |(name, partitions): &(String, Vec<i32>)| {
        let is_allowed = is_allowed(name);
        let partition = |partition_index: &i32| {
            if !is_allowed {
                return no_offset(*partition_index, ErrorCode::TOPIC_AUTHORIZATION_FAILED);
            }
            offset_of(group, &(name.clone(), *partition_index), require_stable)
        };
        OffsetFetchResponseTopics { name: name.clone(), partitions: partitions.iter().map(partition).collect() }
    };
    asked.iter().map(topic).collect()
}

/// Topics the client may not see are left out, not refused: it did not name them.
fn all_offsets(
    group: Option<&Group>,
    require_stable: bool,
    is_allowed: impl Fn(&str) -> bool,
) -> Vec<OffsetFetchResponseTopics> {
    let mut topics: Vec<OffsetFetchResponseTopics> = Vec::new();
    for partition @ (name, _) in group.into_iter().flat_map(|group| group.offsets.keys()) {
        if topics.last().is_none_or(|topic| topic.name != *name) {
            if !is_allowed(name) {
                continue;
            }
            topics.push(OffsetFetchResponseTopics { name: name.clone(), partitions: Vec::new() });
        }
        let topic = topics.last_mut().expect("one has just been made sure of");
        topic.partitions.push(offset_of(group, partition, require_stable));
    }
    topics
}

fn offset_of(group: Option<&Group>, partition: &TopicPartition, require_stable: bool) -> OffsetFetchResponsePartitions {
    if require_stable && group.is_some_and(|group| group.has_pending_commit(partition)) {
        return no_offset(partition.1, ErrorCode::UNSTABLE_OFFSET_COMMIT);
    }
    let Some(offset) = group.and_then(|group| group.offsets.get(partition)) else {
        return no_offset(partition.1, ErrorCode::NONE);
    };
    OffsetFetchResponsePartitions {
        partition_index: partition.1,
        committed_offset: offset.committed_offset,
        committed_leader_epoch: offset.committed_leader_epoch,
        metadata: Some(offset.metadata.clone()),
        error_code: ErrorCode::NONE.0,
    }
}

fn no_offset(partition_index: i32, error: ErrorCode) -> OffsetFetchResponsePartitions {
    OffsetFetchResponsePartitions {
        partition_index,
        committed_offset: -1,
        committed_leader_epoch: -1,
        metadata: Some(String::new()),
        error_code: error.0,
    }
}

fn refused(asked: Vec<(String, Vec<i32>)>, error: ErrorCode) -> Vec<OffsetFetchResponseTopics> {
    let topic = |(name, partitions): (String, Vec<i32>)| OffsetFetchResponseTopics {
        name,
        partitions: partitions.into_iter().map(|partition_index| no_offset(partition_index, error)).collect(),
    };
    asked.into_iter().map(topic).collect()
}

/// Before v8 the same fields have another home.
fn single_group_topic(topic: OffsetFetchResponseTopics) -> OffsetFetchResponseTopic {
    let partition = |partition: OffsetFetchResponsePartitions| OffsetFetchResponsePartition {
        partition_index: partition.partition_index,
        committed_offset: partition.committed_offset,
        committed_leader_epoch: partition.committed_leader_epoch,
        metadata: partition.metadata,
        error_code: partition.error_code,
    };
    OffsetFetchResponseTopic { name: topic.name, partitions: topic.partitions.into_iter().map(partition).collect() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kedge_coordinator::groups::group::CommittedOffset;

    fn group() -> Group {
        let offset = |committed_offset| CommittedOffset {
            committed_offset,
            committed_leader_epoch: 2,
            metadata: "m".to_owned(),
            commit_timestamp_ms: 0,
            expire_timestamp_ms: None,
            record_offset: 0,
        };
        let offsets = [(("a", 0), 10), (("a", 1), 11), (("hidden", 0), 12), (("z", 0), 13)];
        let offsets = offsets.map(|((topic, partition), value)| ((topic.to_owned(), partition), offset(value)));
        let mut group = Group::new("g");
        group.offsets = offsets.into();
        group
    }

    /// Topic, then partition, offset and error of each.
    type Shown = Vec<(String, Vec<(i32, i64, i16)>)>;

    fn shown(topics: Vec<OffsetFetchResponseTopics>) -> Shown {
        let partition = |partition: OffsetFetchResponsePartitions| {
            (partition.partition_index, partition.committed_offset, partition.error_code)
        };
        topics.into_iter().map(|topic| (topic.name, topic.partitions.into_iter().map(partition).collect())).collect()
    }

    #[test]
    fn all_offsets_leave_hidden_topics_out() {
        let all = all_offsets(Some(&group()), true, |topic| topic != "hidden");
        let expected = [("a".to_owned(), vec![(0, 10, 0), (1, 11, 0)]), ("z".to_owned(), vec![(0, 13, 0)])];
        assert_eq!(shown(all), expected);
    }

    #[test]
    fn every_asked_partition_is_answered() {
        let asked = [("a".to_owned(), vec![1, 7]), ("hidden".to_owned(), vec![0])];
        let some = some_offsets(Some(&group()), &asked, true, |topic| topic != "hidden");
        let expected = [("a".to_owned(), vec![(1, 11, 0), (7, -1, 0)]), ("hidden".to_owned(), vec![(0, -1, 29)])];
        assert_eq!(shown(some), expected);
        assert_eq!(shown(some_offsets(None, &asked[..1], true, |_| true))[0].1, [(1, -1, 0), (7, -1, 0)]);
    }
}
