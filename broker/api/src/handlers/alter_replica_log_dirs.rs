//! AlterReplicaLogDirs (key 34), versions 0–2: moves replicas of this broker to other log directories (KIP-113).
//!
//! For a replica that is not here yet, the answer is REPLICA_NOT_AVAILABLE, or UNKNOWN_TOPIC_OR_PARTITION if the partition does not exist.
//! In both cases the broker later creates the replica in the requested directory.

use std::{collections::BTreeMap, path::Path, sync::Arc};

use kedge_log::TopicPartition;
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        AlterReplicaLogDirsRequest, AlterReplicaLogDirsResponse,
        alter_replica_log_dirs_response::{AlterReplicaLogDirPartitionResult, AlterReplicaLogDirTopicResult},
    },
};

use crate::services::Broker;

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    request: AlterReplicaLogDirsRequest,
) -> Answer<AlterReplicaLogDirsResponse> {
    let may_alter = context.authorize(Operation::Alter, Resource::Cluster);
    let mut results: BTreeMap<String, Vec<AlterReplicaLogDirPartitionResult>> = BTreeMap::new();
    for dir in request.dirs {
        for topic in dir.topics {
            let partitions = topic.partitions.into_iter().map(|partition_index| {
                let topic_partition = TopicPartition::new(topic.name.as_str(), partition_index);
                let altered = match may_alter {
                    true => broker.replicas.alter_log_dir(&topic_partition, Path::new(&dir.path)),
                    false => Err(ErrorCode::CLUSTER_AUTHORIZATION_FAILED),
                };
                let error_code = altered.err().unwrap_or(ErrorCode::NONE).0;
                AlterReplicaLogDirPartitionResult { partition_index, error_code }
            });
            let partitions: Vec<_> = partitions.collect();
            results.entry(topic.name.clone()).or_default().extend(partitions);
        }
    }
    let of_topic = |(topic_name, partitions)| AlterReplicaLogDirTopicResult { topic_name, partitions };
    AlterReplicaLogDirsResponse { results: results.into_iter().map(of_topic).collect(), ..Default::default() }.into()
}
