//! What `kedge reassign` asks of the cluster.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use kedge_client::{
    admin::{ANY_VERSION, AdminClient, Target, is_not_controller},
    java_class,
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        AlterPartitionReassignmentsRequest, AlterPartitionReassignmentsResponse, AlterReplicaLogDirsRequest,
        DescribeLogDirsRequest, ListPartitionReassignmentsRequest, ListPartitionReassignmentsResponse,
        alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic},
        alter_replica_log_dirs_request::{AlterReplicaLogDir, AlterReplicaLogDirTopic},
        describe_log_dirs_request::DescribableLogDirTopic,
        list_partition_reassignments_response::OngoingPartitionReassignment,
    },
};
use tokio::time::{Instant, sleep};

use super::{
    Failure,
    plan::{Partition, Replica, joined, replica_name},
    plural,
};
use crate::{ToolError, exception};

/// How long a controller may take, milliseconds.
const TIMEOUT_MS: i32 = 60_000;
/// A broker that does not have a replica yet is asked again to put it into a directory.
const PAUSE: Duration = Duration::from_millis(100);

/// Reassignments under way.
pub(crate) type Reassignments = BTreeMap<Partition, OngoingPartitionReassignment>;

/// All partitions that move just now.
pub(crate) async fn reassignments(client: &mut AdminClient) -> Result<Reassignments, ToolError> {
    let make = |_| ListPartitionReassignmentsRequest { timeout_ms: TIMEOUT_MS, topics: None };
    let is_stale = |answer: &ListPartitionReassignmentsResponse| is_not_controller(answer.error_code);
    let answer = client.call(Target::Controller, ANY_VERSION, make, is_stale).await?;
    if answer.error_code != ErrorCode::NONE.0 {
        return Err(exception(answer.error_code, answer.error_message));
    }
    let topics = answer.topics.into_iter();
    let partitions = topics.flat_map(|topic| topic.partitions.into_iter().map(move |it| (topic.name.clone(), it)));
    Ok(partitions.map(|(topic, partition)| ((topic, partition.partition_index), partition)).collect())
}

/// Has partitions moved to these replicas, or, without any, back to where they were. What was refused, with the reason.
pub(super) async fn reassign(
    client: &mut AdminClient,
    partitions: impl Iterator<Item = (Partition, Option<Vec<i32>>)>,
) -> Result<BTreeMap<Partition, String>, ToolError> {
    let mut topics: BTreeMap<String, Vec<ReassignablePartition>> = BTreeMap::new();
    for ((topic, partition_index), replicas) in partitions {
        topics.entry(topic).or_default().push(ReassignablePartition { partition_index, replicas });
    }
    let topics = topics.into_iter().map(|(name, partitions)| ReassignableTopic { name, partitions });
    let request =
        AlterPartitionReassignmentsRequest { timeout_ms: TIMEOUT_MS, topics: topics.collect(), ..Default::default() };
    let is_stale = |answer: &AlterPartitionReassignmentsResponse| is_not_controller(answer.error_code);
    let answer = client.call(Target::Controller, ANY_VERSION, |_| request.clone(), is_stale).await?;
    let told = |code: i16, text: Option<String>| text.unwrap_or_else(|| ErrorCode(code).message().to_owned());
    if answer.error_code != ErrorCode::NONE.0 {
        let text = told(answer.error_code, answer.error_message);
        let asked = request.topics.into_iter().flat_map(|topic| {
            topic.partitions.into_iter().map(move |partition| (topic.name.clone(), partition.partition_index))
        });
        return Ok(asked.map(|partition| (partition, text.clone())).collect());
    }
    let answers = answer.responses.into_iter();
    let answers = answers.flat_map(|topic| topic.partitions.into_iter().map(move |it| (topic.name.clone(), it)));
    let refused = answers.filter(|(_, partition)| partition.error_code != ErrorCode::NONE.0);
    Ok(refused.map(|(topic, it)| ((topic, it.partition_index), told(it.error_code, it.error_message))).collect())
}

/// Where a replica lies, and where it is being moved to.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct Lies {
    pub(super) now: Option<String>,
    pub(super) then: Option<String>,
}

/// Where these replicas lie.
pub(super) async fn log_dirs<'a>(
    client: &mut AdminClient,
    replicas: impl Iterator<Item = &'a Replica>,
) -> Result<BTreeMap<Replica, Lies>, ToolError> {
    let mut found: BTreeMap<Replica, Lies> = replicas.map(|replica| (replica.clone(), Lies::default())).collect();
    for (broker, topics) in by_broker(found.keys()) {
        let asked = |(topic, partitions): (&String, &Vec<i32>)| DescribableLogDirTopic {
            topic: topic.clone(),
            partitions: partitions.clone(),
        };
        let make = |_| DescribeLogDirsRequest { topics: Some(topics.iter().map(asked).collect()) };
        let answer = client.call(Target::Broker(broker), ANY_VERSION, make, |_| false).await?;
        if answer.error_code != ErrorCode::NONE.0 {
            return Err(exception(answer.error_code, None));
        }
        // One that is offline tells nothing about what lies there.
        for directory in answer.results {
            for topic in directory.topics {
                for partition in topic.partitions {
                    let replica = (broker, (topic.name.clone(), partition.partition_index));
                    if let Some(lies) = found.get_mut(&replica) {
                        let place = if partition.is_future_key { &mut lies.then } else { &mut lies.now };
                        *place = Some(directory.log_dir.clone());
                    }
                }
            }
        }
    }
    Ok(found)
}

/// Topics and partitions of each broker.
fn by_broker<'a>(replicas: impl Iterator<Item = &'a Replica>) -> BTreeMap<i32, BTreeMap<String, Vec<i32>>> {
    let mut brokers: BTreeMap<i32, BTreeMap<String, Vec<i32>>> = BTreeMap::new();
    for (broker, (topic, index)) in replicas {
        brokers.entry(*broker).or_default().entry(topic.clone()).or_default().push(*index);
    }
    brokers
}

/// Has replicas moved to directories, and tells `started` of each that was begun. Those that do not exist yet are tried again for
/// `timeout`.
pub(super) async fn move_to_log_dirs(
    client: &mut AdminClient,
    mut replicas: BTreeMap<Replica, String>,
    timeout: Duration,
    mut started: impl FnMut(&Replica, &str) -> std::io::Result<()>,
) -> Result<(), Failure> {
    let give_up_at = Instant::now() + timeout;
    loop {
        let mut begun = BTreeSet::new();
        for broker in replicas.keys().map(|(broker, _)| *broker).collect::<BTreeSet<i32>>() {
            begun.extend(alter_log_dirs(client, broker, &replicas).await?);
        }
        for replica in begun {
            let directory = replicas.remove(&replica).unwrap_or_default();
            started(&replica, &directory)?;
        }
        if replicas.is_empty() {
            return Ok(());
        }
        if Instant::now() >= give_up_at {
            let plural = plural(replicas.len());
            let names = joined(replicas.keys().map(replica_name));
            return Err(Failure::Own(format!(
                "Timed out before log directory move{plural} could be started for: {names}"
            )));
        }
        sleep(PAUSE).await;
    }
}

/// Asks one broker for its part of `replicas`; those that it has begun with.
async fn alter_log_dirs(
    client: &mut AdminClient,
    broker: i32,
    replicas: &BTreeMap<Replica, String>,
) -> Result<Vec<Replica>, Failure> {
    let mut directories: BTreeMap<&str, BTreeMap<&str, Vec<i32>>> = BTreeMap::new();
    for ((_, (topic, index)), directory) in replicas.iter().filter(|((id, _), _)| *id == broker) {
        directories.entry(directory).or_default().entry(topic).or_default().push(*index);
    }
    let topic = |(name, partitions): (&&str, &Vec<i32>)| AlterReplicaLogDirTopic {
        name: (*name).to_owned(),
        partitions: partitions.clone(),
    };
    let directory = |(path, topics): (&&str, &BTreeMap<&str, Vec<i32>>)| AlterReplicaLogDir {
        path: (*path).to_owned(),
        topics: topics.iter().map(topic).collect(),
    };
    let make = |_| AlterReplicaLogDirsRequest { dirs: directories.iter().map(directory).collect() };
    let answer = client.call(Target::Broker(broker), ANY_VERSION, make, |_| false).await?;
    let mut begun = Vec::new();
    for topic in answer.results {
        for partition in topic.partitions {
            let replica = (broker, (topic.topic_name.clone(), partition.partition_index));
            match ErrorCode(partition.error_code) {
                ErrorCode::NONE => begun.push(replica),
                ErrorCode::REPLICA_NOT_AVAILABLE => {}
                code => {
                    let (name, class) = (replica_name(&replica), java_class(code));
                    let text = format!("Failed to alter dir for {name}\nCaused by: {class}: {}", code.message());
                    return Err(Failure::error(text));
                }
            }
        }
    }
    Ok(begun)
}
