//! ListOffsets (key 2), versions 0–11.
//!
//! - v2: isolation level. v4: leader epochs. v7: timestamp −3 (largest timestamp). v8: −4 (earliest local offset, which without
//!   tiered storage is the earliest). v9: −5 (latest tiered offset: there is none, −1). v10: a timeout for tiered storage.
//!   v11: −6 (earliest offset that waits for its upload: also −1).
//! - v0 answers with where segments begin, by when they were last written.
//! - A new leader whose high watermark has not reached the start of its epoch yet answers OFFSET_NOT_AVAILABLE to clients that ask
//!   for the latest offset (LEADER_NOT_AVAILABLE below v5), so that nobody sees offsets run backwards.

use std::{collections::BTreeSet, ops::RangeInclusive};

use kedge_log::{PartitionLog, TimestampedOffset};
use kedge_metadata_state::TopicIdPartition;
use kedge_net::{
    blocking::may_block,
    context::{Operation, RequestContext, Resource},
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        ListOffsetsRequest, ListOffsetsResponse,
        list_offsets_request::ListOffsetsPartition,
        list_offsets_response::{ListOffsetsPartitionResponse, ListOffsetsTopicResponse},
    },
};

use crate::{ImageCell, ReplicaManager, partition::Partition, protocol::DEBUGGING_REPLICA_ID};

/// Served versions.
pub const VERSIONS: RangeInclusive<i16> = 0..=11;
const FIRST_LEADER_EPOCH_VERSION: i16 = 4;
const FIRST_OFFSET_NOT_AVAILABLE_VERSION: i16 = 5;
const FIRST_MAX_TIMESTAMP_VERSION: i16 = 7;
const FIRST_EARLIEST_LOCAL_VERSION: i16 = 8;
const FIRST_LATEST_TIERED_VERSION: i16 = 9;
const FIRST_PENDING_UPLOAD_VERSION: i16 = 11;

const LATEST: i64 = -1;
const EARLIEST: i64 = -2;
const MAX_TIMESTAMP: i64 = -3;
const EARLIEST_LOCAL: i64 = -4;
const LATEST_TIERED: i64 = -5;
const EARLIEST_PENDING_UPLOAD: i64 = -6;
/// A replica id below this one is a client's.
const FIRST_REPLICA_ID: i32 = 0;
const READ_COMMITTED: i8 = 1;

/// Up to where the asker may look.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum View {
    Committed,
    HighWatermark,
    LogEnd,
    /// The log end, also on a follower.
    AnyLogEnd,
}

impl View {
    fn reaches_log_end(self) -> bool {
        matches!(self, View::LogEnd | View::AnyLogEnd)
    }

    fn look<R>(
        self,
        partition: &Partition,
        current_leader_epoch: i32,
        f: impl FnOnce(&PartitionLog, i32, i64) -> Result<R, ErrorCode>,
    ) -> Result<R, ErrorCode> {
        match self {
            View::AnyLogEnd => partition.with_any_replica(current_leader_epoch, f),
            _ => partition.with_leader(current_leader_epoch, f),
        }
    }
}

/// The handler.
pub fn list_offsets(
    replicas: &ReplicaManager,
    images: &ImageCell,
    context: &RequestContext,
    request: ListOffsetsRequest,
) -> ListOffsetsResponse {
    let view = match (request.replica_id, request.isolation_level) {
        (FIRST_REPLICA_ID.., _) => View::LogEnd,
        (DEBUGGING_REPLICA_ID, _) => View::AnyLogEnd,
        (_, READ_COMMITTED) => View::Committed,
        _ => View::HighWatermark,
    };
    let image = images.load().image;
    let mut seen = BTreeSet::new();
    let mut topics = Vec::with_capacity(request.topics.len());
    for topic in &request.topics {
        let is_allowed = context.authorize(Operation::Describe, Resource::Topic(&topic.name));
        let topic_id = image.topics.get(&topic.name).map(|topic| topic.topic_id);
        let mut partitions = Vec::with_capacity(topic.partitions.len());
        for asked in &topic.partitions {
            let is_first = seen.insert((topic.name.as_str(), asked.partition_index));
            let mut old_style_offsets = Vec::new();
            let found = match topic_id {
                _ if !is_allowed => Err(ErrorCode::TOPIC_AUTHORIZATION_FAILED),
                _ if !is_first => Err(ErrorCode::INVALID_REQUEST),
                None => Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION),
                Some(topic_id) => {
                    let id = TopicIdPartition { topic_id, partition_id: asked.partition_index };
                    match context.api_version {
                        0 => segment_offsets(replicas, view, id, asked)
                            .map(|found| old_style_offsets = found)
                            .map(|()| None),
                        _ => look_up(replicas, context.api_version, view, id, asked),
                    }
                }
            };
            partitions.push(ListOffsetsPartitionResponse {
                old_style_offsets,
                ..answer(context.api_version, asked.partition_index, found)
            });
        }
        topics.push(ListOffsetsTopicResponse { name: topic.name.clone(), partitions });
    }
    ListOffsetsResponse { topics, ..Default::default() }
}

fn answer(
    api_version: i16,
    partition_index: i32,
    found: Result<Option<TimestampedOffset>, ErrorCode>,
) -> ListOffsetsPartitionResponse {
    let mut response = ListOffsetsPartitionResponse {
        partition_index,
        timestamp: -1,
        offset: -1,
        leader_epoch: -1,
        ..Default::default()
    };
    match found {
        Ok(Some(found)) => {
            response.timestamp = found.timestamp_ms;
            response.offset = found.record_offset;
            if api_version >= FIRST_LEADER_EPOCH_VERSION {
                response.leader_epoch = found.leader_epoch;
            }
        }
        Ok(None) => {}
        Err(code) => response.error_code = code.0,
    }
    response
}

/// Newest first (Kafka's `legacyFetchOffsetsForTimestamp`).
fn segment_offsets(
    replicas: &ReplicaManager,
    view: View,
    id: TopicIdPartition,
    asked: &ListOffsetsPartition,
) -> Result<Vec<i64>, ErrorCode> {
    if asked.timestamp < EARLIEST {
        return Err(ErrorCode::UNSUPPORTED_VERSION);
    }
    let partition = replicas.find(id)?;
    view.look(&partition, -1, |log, _, _| {
        let segments = may_block(|| log.segment_times()).map_err(|error| partition.failed(&error))?;
        let count = match asked.timestamp {
            LATEST => segments.len(),
            EARLIEST => 1,
            timestamp => {
                segments.iter().rposition(|(_, written_ms)| *written_ms <= timestamp).map_or(0, |last| last + 1)
            }
        };
        let bound_offset = if view.reaches_log_end() { i64::MAX } else { log.high_watermark() };
        let newest = segments[..count].iter().rev().take(asked.max_num_offsets.max(0) as usize);
        let mut offsets: Vec<i64> = newest.map(|(offset, _)| bound_offset.min(*offset)).collect();
        offsets.dedup();
        Ok(offsets)
    })
}

fn look_up(
    replicas: &ReplicaManager,
    api_version: i16,
    view: View,
    id: TopicIdPartition,
    asked: &ListOffsetsPartition,
) -> Result<Option<TimestampedOffset>, ErrorCode> {
    let is_unsupported = (asked.timestamp == MAX_TIMESTAMP && api_version < FIRST_MAX_TIMESTAMP_VERSION)
        || (asked.timestamp == EARLIEST_LOCAL && api_version < FIRST_EARLIEST_LOCAL_VERSION)
        || (asked.timestamp == LATEST_TIERED && api_version < FIRST_LATEST_TIERED_VERSION)
        || (asked.timestamp == EARLIEST_PENDING_UPLOAD && api_version < FIRST_PENDING_UPLOAD_VERSION)
        || asked.timestamp < EARLIEST_PENDING_UPLOAD;
    if is_unsupported {
        return Err(ErrorCode::UNSUPPORTED_VERSION);
    }
    let partition = replicas.find(id)?;
    let current_leader_epoch = if api_version >= FIRST_LEADER_EPOCH_VERSION { asked.current_leader_epoch } else { -1 };
    view.look(&partition, current_leader_epoch, |log, leader_epoch, epoch_start_offset| {
        let found = by_timestamp(log, view, leader_epoch, epoch_start_offset, asked.timestamp);
        found.map_err(|problem| match problem {
            Problem::Lagging if api_version >= FIRST_OFFSET_NOT_AVAILABLE_VERSION => ErrorCode::OFFSET_NOT_AVAILABLE,
            Problem::Lagging => ErrorCode::LEADER_NOT_AVAILABLE,
            Problem::Log(error) => partition.failed(&error),
        })
    })
}

#[derive(Debug)]
enum Problem {
    /// The high watermark has not reached the start of this leader's epoch.
    Lagging,
    Log(kedge_log::LogError),
}

impl From<kedge_log::LogError> for Problem {
    fn from(error: kedge_log::LogError) -> Problem {
        Problem::Log(error)
    }
}

fn by_timestamp(
    log: &PartitionLog,
    view: View,
    leader_epoch: i32,
    epoch_start_offset: i64,
    timestamp: i64,
) -> Result<Option<TimestampedOffset>, Problem> {
    let bound_offset = match view {
        View::Committed => log.last_stable_offset(),
        View::HighWatermark => log.high_watermark(),
        View::LogEnd | View::AnyLogEnd => log.log_end_offset(),
    };
    let is_lagging = !view.reaches_log_end() && epoch_start_offset > log.high_watermark();
    let without_timestamp =
        |record_offset, leader_epoch| Ok(Some(TimestampedOffset { timestamp_ms: -1, record_offset, leader_epoch }));
    let found = match timestamp {
        LATEST if is_lagging => return Err(Problem::Lagging),
        LATEST => return without_timestamp(bound_offset, leader_epoch),
        EARLIEST | EARLIEST_LOCAL => {
            let log_start_offset = log.log_start_offset();
            return without_timestamp(log_start_offset, log.leader_epoch_of(log_start_offset).unwrap_or(-1));
        }
        LATEST_TIERED | EARLIEST_PENDING_UPLOAD => return without_timestamp(-1, -1),
        MAX_TIMESTAMP => log.offset_of_max_timestamp()?,
        timestamp => log.offset_for_timestamp(timestamp)?,
    };
    match found {
        Some(found) if found.record_offset < bound_offset => Ok(Some(found)),
        // What was found, or may yet be, is not visible to the asker.
        _ if is_lagging => Err(Problem::Lagging),
        _ => Ok(None),
    }
}
