//! DescribeLogDirs (key 35), versions 0–5: what this broker's log directories hold, and how full their disks are (KIP-113, KIP-827).
//!
//! - v3: an error of the whole request. v4: total and usable bytes. v5: whether a directory is cordoned.
//! - A replica that moves to another directory is there as well, as a future one.

use std::{
    collections::{BTreeMap, BTreeSet},
    path::Path,
    sync::Arc,
};

use kedge_log::{FileSystem, LogDirInfo, OsFileSystem, PartitionLog, TopicPartition};
use kedge_metadata_state::TopicIdPartition;
use kedge_net::{
    blocking::may_block,
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        DescribeLogDirsRequest, DescribeLogDirsResponse,
        describe_log_dirs_request::DescribableLogDirTopic,
        describe_log_dirs_response::{DescribeLogDirsPartition, DescribeLogDirsResult, DescribeLogDirsTopic},
    },
};
use kedge_replica::ReplicaManager;
use tracing::warn;

use crate::services::Broker;

/// Kafka's lag of a replica that is on the disk and not hosted.
const INVALID_OFFSET_LAG: i64 = -1;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: DescribeLogDirsRequest,
) -> Answer<DescribeLogDirsResponse> {
    if !context.authorize(Operation::Describe, Resource::Cluster) {
        let error_code = ErrorCode::CLUSTER_AUTHORIZATION_FAILED.0;
        return DescribeLogDirsResponse { error_code, ..Default::default() }.into();
    }
    let results = may_block(|| describe(&broker.replicas, request.topics));
    DescribeLogDirsResponse { results, ..Default::default() }.into()
}

/// `asked`: None for every partition.
fn describe(replicas: &ReplicaManager, asked: Option<Vec<DescribableLogDirTopic>>) -> Vec<DescribeLogDirsResult> {
    let asked: Option<BTreeSet<TopicPartition>> = asked.map(|topics| {
        let of_topic = |topic: DescribableLogDirTopic| {
            topic.partitions.into_iter().map(move |partition| TopicPartition::new(topic.topic.clone(), partition))
        };
        topics.into_iter().flat_map(of_topic).collect()
    });
    let present = replicas.logs().partitions().into_iter().map(|(key, log)| (key, log, false));
    let future = replicas.logs().future_logs().map(|(key, log)| (key, log, true));
    let is_asked = |key: &TopicPartition| asked.as_ref().is_none_or(|asked| asked.contains(key));
    let logs: Vec<HeldLog> = present.chain(future).filter(|(key, ..)| is_asked(key)).collect();
    replicas.logs().dirs().iter().map(|dir| describe_dir(replicas, dir, &logs)).collect()
}

/// A log, and whether it is a future one.
type HeldLog = (TopicPartition, Arc<PartitionLog>, bool);

fn describe_dir(replicas: &ReplicaManager, dir: &LogDirInfo, logs: &[HeldLog]) -> DescribeLogDirsResult {
    let absolute = std::path::absolute(&dir.path).unwrap_or_else(|_| dir.path.clone());
    let log_dir = absolute.to_string_lossy().into_owned();
    let failed = DescribeLogDirsResult {
        error_code: ErrorCode::KAFKA_STORAGE_ERROR.0,
        log_dir: log_dir.clone(),
        ..Default::default()
    };
    if !dir.online {
        return failed;
    }
    let (total_bytes, usable_bytes) = match space_of(&dir.path) {
        Ok(space) => space,
        Err(error) => {
            warn!(log_dir, %error, "cannot read the disk usage of a log directory");
            return failed;
        }
    };
    let mut topics: BTreeMap<&str, Vec<DescribeLogDirsPartition>> = BTreeMap::new();
    let is_here = |(_, log, _): &&HeldLog| log.directory().parent() == Some(&dir.path);
    for (topic_partition, log, is_future) in logs.iter().filter(is_here) {
        topics.entry(&topic_partition.topic).or_default().push(DescribeLogDirsPartition {
            partition_index: topic_partition.partition,
            partition_size: log.size_bytes() as i64,
            offset_lag: offset_lag(replicas, topic_partition, log, *is_future),
            is_future_key: *is_future,
        });
    }
    let topics =
        topics.into_iter().map(|(name, partitions)| DescribeLogDirsTopic { name: name.to_owned(), partitions });
    DescribeLogDirsResult {
        error_code: ErrorCode::NONE.0,
        log_dir,
        topics: topics.collect(),
        total_bytes,
        usable_bytes,
        is_cordoned: dir.is_cordoned,
    }
}

/// How far a future log is behind the present one; how far that one's end is behind the replica's own high watermark: 0, as in Kafka. −1 if
/// metadata gives the partition to nobody here.
fn offset_lag(replicas: &ReplicaManager, topic_partition: &TopicPartition, log: &PartitionLog, is_future: bool) -> i64 {
    let id = log.topic_id().map(|topic_id| TopicIdPartition { topic_id, partition_id: topic_partition.partition });
    match id.map(|id| replicas.find(id)) {
        Some(Ok(_)) if is_future => {
            let present = replicas.logs().get(topic_partition);
            present.map_or(INVALID_OFFSET_LAG, |present| present.log_end_offset() - log.log_end_offset())
        }
        Some(Ok(_)) => (log.high_watermark() - log.log_end_offset()).max(0),
        _ => INVALID_OFFSET_LAG,
    }
}

/// Total and usable bytes of the file system that a path is on; what root alone may fill is not usable.
fn space_of(path: &Path) -> std::io::Result<(i64, i64)> {
    let space = OsFileSystem.space(path)?;
    Ok([space.total_bytes, space.usable_bytes].map(|bytes| i64::try_from(bytes).unwrap_or(i64::MAX)).into())
}
