//! OffsetForLeaderEpoch (key 23), versions 0–4: where a leader epoch ended, for readers that check for truncation (KIP-101, KIP-320).
//!
//! - v1: the epoch found goes along. v2: the asker's own epoch. v3: replica id. v4: flexible.
//! - An epoch newer than any known, or a log without epochs, is answered −1, −1 without an error, as in Kafka.

use std::ops::RangeInclusive;

use kedge_metadata_state::{BrokerId, TopicIdPartition};
use kedge_net::context::{Operation, RequestContext, Resource};
use kedge_protocol::{
    ErrorCode,
    messages::{
        OffsetForLeaderEpochRequest, OffsetForLeaderEpochResponse,
        offset_for_leader_epoch_request::OffsetForLeaderPartition,
        offset_for_leader_epoch_response::{EpochEndOffset, OffsetForLeaderTopicResult},
    },
};

use crate::{ImageCell, ReplicaManager, link::LogEnd};

/// Served versions.
pub const VERSIONS: RangeInclusive<i16> = 0..=4;
const FIRST_LEADER_EPOCH_VERSION: i16 = 1;
const FIRST_CURRENT_LEADER_EPOCH_VERSION: i16 = 2;
const FIRST_REPLICA_ID_VERSION: i16 = 3;

/// Answers from the replicas.
pub fn offsets_for_leader_epochs(
    replicas: &ReplicaManager,
    images: &ImageCell,
    context: &RequestContext,
    request: OffsetForLeaderEpochRequest,
) -> OffsetForLeaderEpochResponse {
    let image = images.load().image;
    let is_node = context.would_authorize(Operation::ClusterAction, Resource::Cluster);
    let follower = follower_id(context, &request).filter(|_| is_node);
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in request.topics {
        let is_allowed = is_node || context.authorize(Operation::Describe, Resource::Topic(&topic.topic));
        let topic_id = image.topics.get(&topic.topic).map(|topic| topic.topic_id);
        let answer = |asked: &OffsetForLeaderPartition| {
            let found = match topic_id {
                _ if !is_allowed => Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED),
                None => Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION),
                Some(topic_id) => {
                    let id = TopicIdPartition { topic_id, partition_id: asked.partition };
                    look_up(replicas, context.api_version, follower, id, asked)
                }
            };
            respond(context.api_version, asked.partition, found)
        };
        let partitions = topic.partitions.iter().map(answer).collect();
        topics.push(OffsetForLeaderTopicResult { topic: topic.topic, partitions });
    }
    OffsetForLeaderEpochResponse { topics, ..Default::default() }
}

/// Before version 3, only the client ID `broker-ID-fetcher-N` tells a follower from a consumer.
fn follower_id(context: &RequestContext, request: &OffsetForLeaderEpochRequest) -> Option<BrokerId> {
    if context.api_version >= FIRST_REPLICA_ID_VERSION {
        return Some(request.replica_id).filter(|replica_id| *replica_id >= 0);
    }
    context.client_id.as_deref()?.strip_prefix("broker-")?.split_once("-fetcher-")?.0.parse().ok()
}

fn look_up(
    replicas: &ReplicaManager,
    api_version: i16,
    follower: Option<BrokerId>,
    id: TopicIdPartition,
    asked: &OffsetForLeaderPartition,
) -> Result<kedge_log::EpochEndOffset, ErrorCode> {
    let current_leader_epoch =
        if api_version >= FIRST_CURRENT_LEADER_EPOCH_VERSION { asked.current_leader_epoch } else { -1 };
    let partition = replicas.find(id)?;
    // Before Kafka 2.8, or with an `inter.broker.protocol.version` below 2.7, a follower asks about its last epoch, and does not fetch
    // until it has the answer. A question about the current epoch says nothing about the follower's log.
    if let Some(follower) = follower.filter(|_| asked.leader_epoch != current_leader_epoch) {
        partition.note_log_end(
            follower,
            current_leader_epoch,
            LogEnd { last_epoch: asked.leader_epoch, end_offset: -1 },
        );
    }
    partition.end_offset_for(current_leader_epoch, asked.leader_epoch)
}

fn respond(api_version: i16, partition: i32, found: Result<kedge_log::EpochEndOffset, ErrorCode>) -> EpochEndOffset {
    let mut response = EpochEndOffset { partition, leader_epoch: -1, end_offset: -1, ..Default::default() };
    match found {
        Ok(end) => {
            response.end_offset = end.end_offset;
            if api_version >= FIRST_LEADER_EPOCH_VERSION {
                response.leader_epoch = end.leader_epoch;
            }
        }
        Err(code) => response.error_code = code.0,
    }
    response
}
