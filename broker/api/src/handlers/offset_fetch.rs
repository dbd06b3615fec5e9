//! OffsetFetch (key 9), versions 0–10.
//!
//! - v0 reads offsets from ZooKeeper: [`super::offsets_in_zookeeper`].
//! - v2: null topics mean all, and a top-level error; v1 has the error in each partition. v8: several groups at once.
//! - v7: RequireStable. While a commit has no outcome, what was committed before would have records processed twice: 88.
//! - v9: member id and epoch count in a group of the consumer protocol; a classic group ignores them, as in Kafka.
//! - v10: topic IDs instead of names.
//!
//! In every version, an offset of a deleted topic counts as none. Kafka checks that only in v10, with the topic ID that the client sends.

use std::{ops::RangeInclusive, sync::Arc};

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
    ErrorCode, Uuid,
    messages::{
        OffsetFetchRequest, OffsetFetchResponse,
        offset_fetch_request::{OffsetFetchRequestTopic, OffsetFetchRequestTopics},
        offset_fetch_response::{
            OffsetFetchResponseGroup, OffsetFetchResponsePartition, OffsetFetchResponsePartitions,
            OffsetFetchResponseTopic, OffsetFetchResponseTopics,
        },
    },
};

use super::offsets_in_zookeeper;
use crate::services::Broker;

pub(super) const VERSIONS: RangeInclusive<i16> = 0..=10;
const FIRST_TOPIC_ID_VERSION: i16 = 10;

/// Topics with their partitions; none for all that have an offset. The name is empty if the request has an ID instead.
type RequestedTopics = Option<Vec<OffsetFetchRequestTopics>>;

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
            let asked: RequestedTopics = group.topics.map(|topics| topics.into_iter().collect());
            let member = group.member_id.as_deref().filter(|_| group.member_epoch >= 0).zip(Some(group.member_epoch));
            let fetched = fetch(&broker, &context, &group.group_id, member, &asked, request.require_stable);
            let error_code = fetched.as_ref().err().copied().unwrap_or(ErrorCode::NONE).0;
            OffsetFetchResponseGroup { group_id: group.group_id, topics: fetched.unwrap_or_default(), error_code }
        });
        return OffsetFetchResponse { groups: groups.collect(), ..Default::default() }.into();
    }
    let asked: RequestedTopics = request.topics.map(|topics| {
        let by_name = topics.into_iter().map(|OffsetFetchRequestTopic { name, partition_indexes }| {
            OffsetFetchRequestTopics { name, partition_indexes, ..Default::default() }
        });
        by_name.collect()
    });
    let (error, topics) = match fetch(&broker, &context, &request.group_id, None, &asked, request.require_stable) {
        Ok(topics) => (ErrorCode::NONE, topics),
        // v1 has no other place for the error.
        Err(error) if context.api_version < 2 => {
            (ErrorCode::NONE, asked.iter().flatten().map(|topic| refused(topic, error)).collect())
        }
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
    let image = broker.image.load().image;
    let admit = |topic: &OffsetFetchRequestTopics| {
        let name = match context.api_version >= FIRST_TOPIC_ID_VERSION {
            true => &image.topics.by_id.get(&topic.topic_id).ok_or(ErrorCode::UNKNOWN_TOPIC_ID)?.name,
            false => &topic.name,
        };
        let is_allowed = context.authorize(Operation::Describe, Resource::Topic(name));
        if is_allowed { Ok(name.clone()) } else { Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED) }
    };
    let names: Vec<Result<String, ErrorCode>> = asked.iter().flatten().map(admit).collect();
    broker.groups.read_group(group_id, |group| {
        if let Some((consumer, (member_id, epoch))) = group.and_then(|group| group.consumer.as_ref()).zip(member) {
            consumer.check_epoch(member_id, epoch)?;
        }
        if let Some((streams, (member_id, epoch))) = group.and_then(|group| group.streams.as_ref()).zip(member) {
            streams.check_epoch(member_id, epoch)?;
        }
        // Loaded under the group's lock, so that it is not older than any of its offsets.
        let offsets = Offsets { group, image: &broker.image.load().image, require_stable };
        let found = match asked {
            Some(asked) => offsets.some(asked, names),
            None => offsets.all(|topic| {
                // An offset can outlive its topic, and then has no ID to be listed under.
                (context.api_version < FIRST_TOPIC_ID_VERSION || offsets.image.topics.get(topic).is_some())
                    && context.would_authorize(Operation::Describe, Resource::Topic(topic))
            }),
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
    /// `names` has the name of each topic, or why it is refused.
    fn some(
        &self,
        asked: &[OffsetFetchRequestTopics],
        names: Vec<Result<String, ErrorCode>>,
    ) -> Result<Vec<OffsetFetchResponseTopics>, Doubtful> {
        let topic = |(topic, name): (&OffsetFetchRequestTopics, Result<String, ErrorCode>)| {
            let name = match name {
                // The topic may have been created again since its name was looked up.
                Ok(_) if topic.topic_id != Uuid::ZERO && !self.image.topics.by_id.contains_key(&topic.topic_id) => {
                    return Ok(refused(topic, ErrorCode::UNKNOWN_TOPIC_ID));
                }
                Ok(name) => name,
                Err(error) => return Ok(refused(topic, error)),
            };
            let partition = |&index: &i32| {
                Ok(self.of(&(name.clone(), index))?.unwrap_or_else(|| no_offset(index, ErrorCode::NONE)))
            };
            let partitions = topic.partition_indexes.iter().map(partition).collect::<Result<_, Doubtful>>()?;
            Ok(OffsetFetchResponseTopics { name, topic_id: topic.topic_id, partitions })
        };
        asked.iter().zip(names).map(topic).collect()
    }

    /// Topics the client may not see are left out, not refused: it did not name them.
    fn all(&self, is_allowed: impl Fn(&str) -> bool) -> Result<Vec<OffsetFetchResponseTopics>, Doubtful> {
        let mut topics: Vec<OffsetFetchResponseTopics> = Vec::new();
        for partition @ (name, _) in self.group.into_iter().flat_map(|group| group.offsets.keys()) {
            if topics.last().is_none_or(|topic| topic.name != *name) {
                if !is_allowed(name) {
                    continue;
                }
                let topic_id = self.image.topics.get(name).map_or(Uuid::ZERO, |topic| topic.topic_id);
                topics.push(OffsetFetchResponseTopics { name: name.clone(), topic_id, partitions: Vec::new() });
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

fn refused(topic: &OffsetFetchRequestTopics, error: ErrorCode) -> OffsetFetchResponseTopics {
    let partitions = topic.partition_indexes.iter().map(|index| no_offset(*index, error)).collect();
    OffsetFetchResponseTopics { name: topic.name.clone(), topic_id: topic.topic_id, partitions }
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
        let asked = [("a", vec![1, 7]), ("hidden", vec![0])].map(|(name, partition_indexes)| {
            OffsetFetchRequestTopics { name: name.to_owned(), partition_indexes, ..Default::default() }
        });
        let names = vec![Ok("a".to_owned()), Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED)];
        let offsets = Offsets { group: Some(&group()), image: &Image::empty(Dialect::ZOOKEEPER), require_stable: true };
        let some = offsets.some(&asked, names.clone()).unwrap();
        let expected = [("a".to_owned(), vec![(1, 11, 0), (7, -1, 0)]), ("hidden".to_owned(), vec![(0, -1, 29)])];
        assert_eq!(shown(some), expected);
        assert_eq!(
            shown(Offsets { group: None, ..offsets }.some(&asked, names).unwrap())[0].1,
            [(1, -1, 0), (7, -1, 0)]
        );
    }
}
