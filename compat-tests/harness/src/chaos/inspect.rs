//! Checks which metadata each broker reports and which configs it enforces, and reads its logs from disk.

use std::{fs, io, path::PathBuf, time::Duration};

use kedge_compat_tests::chaos::{
    checks::{BrokerView, PartitionView, Probe, TopicView, Views},
    history::History,
};
use kedge_protocol::{
    ErrorCode,
    batch::BatchBuilder,
    messages::{
        DescribeConfigsRequest, describe_configs_request::DescribeConfigsResource,
        metadata_response::MetadataResponsePartition,
    },
};

use crate::{
    Kedge,
    cluster::{Cluster, node_id},
    recorder::now_ms,
    requests,
    shares::all_topics,
    wire,
};

/// The resource type of a topic in the config APIs.
pub(super) const TOPIC_RESOURCE: i8 = 2;
pub(super) const LIMIT_KEY: &str = "max.message.bytes";
const TIMEOUT: Duration = Duration::from_secs(5);

/// The metadata as each broker reports it. The error names the broker that gave no usable response.
pub(super) fn views(cluster: &Cluster) -> Result<Views, String> {
    cluster.brokers.iter().map(|broker| Ok((node_id(&broker.config), view(&broker.bootstrap())?))).collect()
}

fn view(address: &str) -> Result<BrokerView, String> {
    let metadata = all_topics(address)?;
    let resources = metadata.topics.iter().map(|topic| DescribeConfigsResource {
        resource_type: TOPIC_RESOURCE,
        resource_name: topic.name.clone().unwrap_or_default(),
        configuration_keys: Some(vec![LIMIT_KEY.to_owned()]),
    });
    let request = DescribeConfigsRequest { resources: resources.collect::<Vec<_>>().into(), ..Default::default() };
    let described = wire::call(address, 4, &request, TIMEOUT)?;
    let partition = |it: &MetadataResponsePartition| {
        let isr = it.isr_nodes.iter().copied().collect();
        (it.partition_index, PartitionView { leader: it.leader_id, replicas: it.replica_nodes.clone(), isr })
    };
    let topics = metadata.topics.iter().map(|topic| {
        let name = topic.name.clone().unwrap_or_default();
        let result = described.results.iter().find(|result| result.resource_name == name);
        let limit = result.and_then(|result| result.configs.first()?.value.as_ref()?.parse().ok());
        match limit {
            Some(max_message_bytes) if !topic.partitions.is_empty() => Ok((
                name,
                TopicView { max_message_bytes, partitions: topic.partitions.iter().map(partition).collect() },
            )),
            _ => Err(format!("{address} shows {topic:?} with {result:?}")),
        }
    });
    let brokers = metadata.brokers.iter().map(|broker| broker.node_id).collect();
    Ok(BrokerView { brokers, topics: topics.collect::<Result<_, String>>()? })
}

/// Tests `max.message.bytes` of each topic in the history: sends its leader one batch at the limit, and one a byte above it.
pub(super) fn probes(cluster: &Cluster, views: &Views, history: &History) -> Result<Vec<Probe>, String> {
    let mut probes = Vec::new();
    for broker in &cluster.brokers {
        let broker_id = node_id(&broker.config);
        for (topic, view) in &views[&broker_id].topics {
            if history.topic_writes.contains_key(topic) && view.partitions[&0].leader == broker_id {
                let at_limit = produce(broker, topic, view.max_message_bytes)?;
                let above_limit = produce(broker, topic, view.max_message_bytes + 1)?;
                probes.push(Probe { topic: topic.clone(), at_limit, above_limit });
            }
        }
    }
    Ok(probes)
}

/// Sends a batch of exactly this size to the first partition.
fn produce(leader: &Kedge, topic: &str, size_bytes: usize) -> Result<ErrorCode, String> {
    let batch = |value_bytes: usize| {
        let mut builder = BatchBuilder::new(0);
        builder.append(now_ms() as i64, None, Some(&vec![0; value_bytes]), &[]);
        builder.build()
    };
    let overhead = batch(size_bytes).len() - size_bytes;
    let records = batch(size_bytes - overhead);
    assert_eq!(records.len(), size_bytes);
    let request = requests::produce(topic, 0, &records, 2_000);
    let answer = wire::call(&leader.bootstrap(), 9, &request, TIMEOUT)?;
    Ok(ErrorCode(answer.responses[0].partition_responses[0].error_code))
}

/// All segments of a broker's replica, in order.
pub(super) fn replica_log(broker: &Kedge, partition: &str) -> io::Result<Vec<u8>> {
    let entries = fs::read_dir(broker.config.log_dir().join(partition))?;
    let mut segments: Vec<PathBuf> = entries.map(|entry| Ok(entry?.path())).collect::<io::Result<_>>()?;
    segments.retain(|path| path.extension().is_some_and(|extension| extension == "log"));
    segments.sort();
    Ok(segments.iter().map(fs::read).collect::<io::Result<Vec<_>>>()?.concat())
}
