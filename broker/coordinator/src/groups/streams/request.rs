//! A StreamsGroupHeartbeat request: the checks that do not need its group, and its parts in the form that the group keeps.

use std::collections::{BTreeMap, BTreeSet};

use kedge_metadata_state::image::TopicsImage;
use kedge_protocol::{
    ErrorCode,
    messages::{StreamsGroupHeartbeatRequest, streams_group_heartbeat_request as sent},
    streams_records::{
        StreamsGroupMemberMetadataValue, StreamsGroupTopologyValue,
        streams_group_member_metadata_value::{Endpoint, KeyValue},
        streams_group_topology_value::{CopartitionGroup, Subtopology, TopicConfig, TopicInfo},
    },
};

use super::{
    tasks::{Task, Tasks, gathered},
    topology::{TASKS_MAX, Topology},
};
use crate::groups::{consumer::Refusal, core::STRING_BYTES_MAX};

pub(super) const JOIN_EPOCH: i32 = 0;
/// Of a static member that stops, and whose successor is to get its tasks.
pub(super) const PAUSE_EPOCH: i32 = -2;

/// The topology has to fit into one record batch of the default size.
const TOPOLOGY_BYTES_MAX: usize = 960 << 10;
/// Deriving the sizes of the repartition topics can take a pass over all subtopologies for each of them.
const SUBTOPOLOGIES_MAX: usize = 2_000;
/// Kafka Streams numbers its subtopologies. Every record of a member repeats their IDs.
const SUBTOPOLOGY_ID_BYTES_MAX: usize = 64;
const CLIENT_TAGS_BYTES_MAX: usize = 64 << 10;

/// A heartbeat, and what is known of its sender.
pub struct StreamsBeat<'a> {
    /// The request.
    pub request: StreamsGroupHeartbeatRequest,
    /// The version of the request.
    pub api_version: i16,
    /// From the request's header.
    pub client_id: String,
    /// With a leading `/`.
    pub client_host: String,
    /// The cluster's.
    pub topics: &'a TopicsImage,
}

/// Whether its strings, with a few bytes for each and for the numbers beside them, fit the limits of a record.
fn fits(topology: &sent::Topology) -> bool {
    let mut texts = Vec::new();
    let mut size_bytes = 0;
    for subtopology in &topology.subtopologies {
        texts.push(&subtopology.subtopology_id);
        texts.extend(subtopology.source_topics.iter().chain(&subtopology.repartition_sink_topics));
        for topic in subtopology.state_changelog_topics.iter().chain(&subtopology.repartition_source_topics) {
            texts.extend(
                [&topic.name].into_iter().chain(topic.topic_configs.iter().flat_map(|it| [&it.key, &it.value])),
            );
            size_bytes += 8;
        }
        for group in &subtopology.copartition_groups {
            size_bytes += 8 + 2 * (group.source_topics.len() + group.source_topic_regex.len());
            size_bytes += 2 * group.repartition_source_topics.len();
        }
    }
    size_bytes += texts.iter().map(|text| text.len() + 3).sum::<usize>() + 16 * topology.subtopologies.len();
    size_bytes <= TOPOLOGY_BYTES_MAX && texts.iter().all(|text| text.len() <= STRING_BYTES_MAX)
}

fn check_topology(topology: &sent::Topology) -> Result<(), Refusal> {
    let all = &topology.subtopologies;
    let ids = BTreeSet::from_iter(all.iter().map(|subtopology| &subtopology.subtopology_id));
    let fault = if let Some(topic) = all.iter().flat_map(|it| &it.state_changelog_topics).find(|it| it.partitions != 0)
    {
        let (name, count) = (&topic.name, topic.partitions);
        format!("Changelog topic {name} must have an undefined partition count, but it is set to {count}.")
    } else if topology.epoch < 0 || all.iter().flat_map(|it| &it.repartition_source_topics).any(|it| it.partitions < 0)
    {
        "The topology epoch or a partition count is negative.".to_owned()
    } else if ids.len() < all.len() || ids.iter().any(|id| id.len() > SUBTOPOLOGY_ID_BYTES_MAX) {
        format!("Subtopology IDs must be unique, and at most {SUBTOPOLOGY_ID_BYTES_MAX} bytes long.")
    } else if all.len() > SUBTOPOLOGIES_MAX || !fits(topology) {
        format!("The topology exceeds {SUBTOPOLOGIES_MAX} subtopologies or {} KiB.", TOPOLOGY_BYTES_MAX >> 10)
    } else {
        return Ok(());
    };
    Err(Refusal(ErrorCode::STREAMS_INVALID_TOPOLOGY, Some(fault)))
}

/// None if the member has not reported them.
pub(super) fn offsets_of(reported: Option<&Vec<sent::TaskOffset>>) -> Option<BTreeMap<Task, i64>> {
    Some(reported?.iter().map(|it| ((it.subtopology_id.as_str().into(), it.partition), it.offset)).collect())
}

impl StreamsBeat<'_> {
    /// The checks that do not need the group.
    pub(in super::super) fn check(&self) -> Result<(), Refusal> {
        let request = &self.request;
        let is_joining = request.member_epoch == JOIN_EPOCH;
        let lists = [&request.active_tasks, &request.standby_tasks, &request.warmup_tasks];
        let ids =
            || [&request.group_id, &request.member_id].into_iter().chain(&request.instance_id).chain(&request.rack_id);
        let tags = || request.client_tags.iter().flatten().flat_map(|tag| [&tag.key, &tag.value]);
        let others = request.process_id.iter().chain(request.user_endpoint.iter().map(|it| &it.host));
        let mut subtopologies = request.topology.iter().flat_map(|topology| &topology.subtopologies);
        let owned = || lists.into_iter().flatten().flatten();
        let offsets = || request.task_offsets.iter().chain(&request.task_end_offsets);
        let mut named = owned().map(|it| &it.subtopology_id).chain(offsets().flatten().map(|it| &it.subtopology_id));
        let fault = if subtopologies.any(|subtopology| !subtopology.source_topic_regex.is_empty()) {
            "Regular expressions for source topics are not supported yet."
        } else if ids().any(|id| id.trim().is_empty()) {
            "the group ID, member ID, instance ID or rack ID is empty"
        } else if ids().chain(tags()).chain(others).chain([&self.client_id]).any(|text| text.len() > STRING_BYTES_MAX) {
            "a string is longer than 32,767 bytes"
        } else if tags().map(|text| text.len() + 2).sum::<usize>() > CLIENT_TAGS_BYTES_MAX {
            "the client tags exceed 64 KiB in total"
        } else if owned().map(|it| it.partitions.len()).sum::<usize>() > 2 * TASKS_MAX
            || offsets().any(|list| list.len() > TASKS_MAX)
            || named.any(|id| id.len() > SUBTOPOLOGY_ID_BYTES_MAX)
        {
            "the request names tasks that no topology can have"
        } else if is_joining && request.rebalance_timeout_ms < 0 {
            "RebalanceTimeoutMs must be provided in first request."
        } else if is_joining && !lists.iter().all(|list| list.as_ref().is_some_and(Vec::is_empty)) {
            "a joining member must send empty lists of active, standby and warm-up tasks"
        } else if is_joining != request.topology.is_some() {
            "a member must send its topology when it joins, and only then"
        } else if request.member_epoch < PAUSE_EPOCH + i32::from(request.instance_id.is_none()) {
            "the member epoch is not valid"
        } else if lists.iter().any(|list| list.is_some() != request.active_tasks.is_some()) {
            "If one task-type is non-null, all must be non-null."
        } else {
            return request.topology.as_ref().map_or(Ok(()), check_topology);
        };
        Err(Refusal(ErrorCode::INVALID_REQUEST, Some(fault.to_owned())))
    }

    /// The tasks that the member says it has. None if it does not say.
    pub(super) fn owned(&self) -> Option<Tasks> {
        let request = &self.request;
        let lists =
            [request.active_tasks.as_deref()?, request.standby_tasks.as_deref()?, request.warmup_tasks.as_deref()?];
        Some(gathered(lists, |tasks| (&tasks.subtopology_id, &tasks.partitions)))
    }

    /// A member's metadata after this heartbeat, which omits what has not changed.
    pub(super) fn updated(&self, before: &StreamsGroupMemberMetadataValue) -> StreamsGroupMemberMetadataValue {
        let (request, before) = (&self.request, before.clone());
        let endpoint = request.user_endpoint.as_ref().map(|it| Endpoint { host: it.host.clone(), port: it.port });
        let tags = request.client_tags.as_ref().map(|tags| {
            let sorted = BTreeMap::from_iter(tags.iter().map(|tag| (tag.key.clone(), tag.value.clone())));
            sorted.into_iter().map(|(key, value)| KeyValue { key, value }).collect()
        });
        StreamsGroupMemberMetadataValue {
            instance_id: request.instance_id.clone().or(before.instance_id),
            rack_id: request.rack_id.clone().or(before.rack_id),
            client_id: self.client_id.clone(),
            client_host: self.client_host.clone(),
            rebalance_timeout_ms: match request.rebalance_timeout_ms {
                ..0 => before.rebalance_timeout_ms,
                timeout_ms => timeout_ms,
            },
            topology_epoch: request.topology.as_ref().map_or(before.topology_epoch, |topology| topology.epoch),
            process_id: request.process_id.clone().unwrap_or(before.process_id),
            user_endpoint: endpoint.or(before.user_endpoint.filter(|_| request.member_epoch != JOIN_EPOCH)),
            client_tags: tags.unwrap_or(before.client_tags),
        }
    }

    /// The topology that a joining member sends.
    pub(super) fn topology(&self) -> Option<Topology> {
        let topics = |topics: &[sent::TopicInfo]| {
            let config = |it: &sent::KeyValue| TopicConfig { key: it.key.clone(), value: it.value.clone() };
            Vec::from_iter(topics.iter().map(|topic| TopicInfo {
                name: topic.name.clone(),
                partitions: topic.partitions,
                replication_factor: topic.replication_factor,
                topic_configs: topic.topic_configs.iter().map(config).collect(),
            }))
        };
        let group = |group: &sent::CopartitionGroup| CopartitionGroup {
            source_topics: group.source_topics.clone(),
            source_topic_regex: group.source_topic_regex.clone(),
            repartition_source_topics: group.repartition_source_topics.clone(),
        };
        let subtopology = |sent: &sent::Subtopology| Subtopology {
            subtopology_id: sent.subtopology_id.clone(),
            source_topics: sent.source_topics.clone(),
            source_topic_regex: Vec::new(),
            state_changelog_topics: topics(&sent.state_changelog_topics),
            repartition_sink_topics: sent.repartition_sink_topics.clone(),
            repartition_source_topics: topics(&sent.repartition_source_topics),
            copartition_groups: sent.copartition_groups.iter().map(group).collect(),
        };
        let sent = self.request.topology.as_ref()?;
        let subtopologies = sent.subtopologies.iter().map(subtopology).collect();
        Some(Topology::new(StreamsGroupTopologyValue { epoch: sent.epoch, subtopologies }))
    }
}
