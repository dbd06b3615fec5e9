//! OffsetFetch (key 9), versions 0–9.
//!
//! - v0 reads offsets from ZooKeeper: [`super::offsets_in_zookeeper`].
//! - v2: null topics mean all, and a top-level error; v1 has the error in each partition. v8: several groups at once.
//! - v7: RequireStable. While a commit has no outcome, what was committed before would have records processed twice: 88.
//! - v9: member id and epoch count in a group of the consumer protocol; a classic group ignores them, as in Kafka.
//!
//! In every version, an offset of a deleted topic counts as none. Kafka checks that only in v10, with the topic ID that the client sends.

use std::{collections::BTreeSet, ops::RangeInclusive, sync::Arc};

use kedge_coordinator::groups::{
    group::{Group, TopicPartition},
    topic_ids::{Validity, validity},
};
use kedge_metadata_state::Image;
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

use super::offsets_in_zookeeper;
use crate::services::Broker;

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=9;

/// Topics with their partitions; none for all that have an offset.
type RequestedTopics = Option<Vec<(String, Vec<i32>)>>;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: OffsetFetchRequest,
) -> Answer<OffsetFetchResponse> {
    if context.api_version == 0 {
        return offsets_in_zookeeper::fetch(&broker, &context, request).await.into();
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
    let asked: RequestedTopics =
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
    asked: &RequestedTopics,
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
        // Loaded under the group's lock, so that it is not older than any of its offsets.
        let offsets = Offsets { group, image: &broker.image.load().image, require_stable };
        let found = match asked {
            Some(asked) => offsets.some(asked, |topic| !refused.contains(topic)),
            None => offsets.all(|topic| context.would_authorize(Operation::Describe, Resource::Topic(topic))),
        };
        found.map_err(|Doubtful| {
            broker.groups.look_for_doubts();
            ErrorCode::COORDINATOR_LOAD_IN_PROGRESS
        })
    })?
}

/// It is not known yet whether one of the offsets belongs to a deleted topic. Either answer could make the client skip records.
#[derive(Debug)]
struct Doubtful;

/// A group's offsets, as one request sees them.
struct Offsets<'a> {
    group: Option<&'a Group>,
    image: &'a Image,
    require_stable: bool,
}

impl Offsets<'_> {
    fn some(
        &self,
        asked: &[(String, Vec<i32>)],
        is_allowed: impl Fn(&str) -> bool,
    ) -> Result<Vec<OffsetFetchResponseTopics>, Doubtful> {
        let topic = |(name, partitions): &(String, Vec<i32>)| {
            let is_allowed = is_allowed(name);
            let partition = |&index: &i32| {
                if !is_allowed {
                    return Ok(no_offset(index, ErrorCode::TOPIC_AUTHORIZATION_FAILED));
                }
                Ok(self.of(&(name.clone(), index))?.unwrap_or_else(|| no_offset(index, ErrorCode::NONE)))
            };
            let partitions = partitions.iter().map(partition).collect::<Result<_, Doubtful>>()?;
            Ok(OffsetFetchResponseTopics { name: name.clone(), partitions })
        };
        asked.iter().map(topic).collect()
    }

    /// Topics the client may not see are left out, not refused: it did not name them.
    fn all(&self, is_allowed: impl Fn(&str) -> bool) -> Result<Vec<OffsetFetchResponseTopics>, Doubtful> {
        let mut topics: Vec<OffsetFetchResponseTopics> = Vec::new();
        for partition @ (name, _) in self.group.into_iter().flat_map(|group| group.offsets.keys()) {
            if topics.last().is_none_or(|topic| topic.name != *name) {
                if !is_allowed(name) {
                    continue;
                }
                topics.push(OffsetFetchResponseTopics { name: name.clone(), partitions: Vec::new() });
            }
            let topic = topics.last_mut().expect("one has just been made sure of");
            topic.partitions.extend(self.of(partition)?);
        }
        topics.retain(|topic| !topic.partitions.is_empty());
        Ok(topics)
    }

    fn of(&self, partition: &TopicPartition) -> Result<Option<OffsetFetchResponsePartitions>, Doubtful> {
        if self.require_stable && self.group.is_some_and(|group| group.has_pending_commit(partition)) {
            return Ok(Some(no_offset(partition.1, ErrorCode::UNSTABLE_OFFSET_COMMIT)));
        }
        let Some(offset) = self.group.and_then(|group| group.offsets.get(partition)) else { return Ok(None) };
        match validity(self.image, &partition.0, offset) {
            Validity::Valid => Ok(Some(OffsetFetchResponsePartitions {
                partition_index: partition.1,
                committed_offset: offset.committed_offset,
                committed_leader_epoch: offset.committed_leader_epoch,
                metadata: Some(offset.metadata.clone()),
                error_code: ErrorCode::NONE.0,
            })),
            Validity::Stale => Ok(None),
            Validity::Doubtful => Err(Doubtful),
        }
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
    use kedge_metadata_state::Dialect;

    fn group() -> Group {
        let offset = |committed_offset| CommittedOffset {
            topic_id: None,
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
        let offsets = Offsets { group: Some(&group()), image: &Image::empty(Dialect::ZOOKEEPER), require_stable: true };
        let all = offsets.all(|topic| topic != "hidden").unwrap();
        let expected = [("a".to_owned(), vec![(0, 10, 0), (1, 11, 0)]), ("z".to_owned(), vec![(0, 13, 0)])];
        assert_eq!(shown(all), expected);
    }

    #[test]
    fn every_asked_partition_is_answered() {
        let asked = [("a".to_owned(), vec![1, 7]), ("hidden".to_owned(), vec![0])];
        let offsets = Offsets { group: Some(&group()), image: &Image::empty(Dialect::ZOOKEEPER), require_stable: true };
        let some = offsets.some(&asked, |topic| topic != "hidden").unwrap();
        let expected = [("a".to_owned(), vec![(1, 11, 0), (7, -1, 0)]), ("hidden".to_owned(), vec![(0, -1, 29)])];
        assert_eq!(shown(some), expected);
        assert_eq!(
            shown(Offsets { group: None, ..offsets }.some(&asked[..1], |_| true).unwrap())[0].1,
            [(1, -1, 0), (7, -1, 0)]
        );
    }
}
