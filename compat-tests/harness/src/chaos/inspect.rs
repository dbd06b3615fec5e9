//! Checks which metadata each broker reports, which configs it enforces and whether it accepts writes, and reads its logs from disk.

use std::{collections::BTreeMap, fs, io, path::PathBuf, time::Duration};

use kedge_protocol::{
    ErrorCode,
    batch::BatchBuilder,
    messages::{
        CreateTopicsRequest, DescribeAclsRequest, DescribeClientQuotasRequest, DescribeConfigsRequest,
        DescribeUserScramCredentialsRequest,
        create_topics_request::{CreatableReplicaAssignment, CreatableTopic, CreatableTopicConfig},
        describe_configs_request::DescribeConfigsResource,
        metadata_response::MetadataResponsePartition,
    },
};

use super::{
    checks::{BrokerView, PartitionView, Probe, TopicView, Views},
    clients::PROBE_TOPIC,
    history::History,
    server::Server,
    verdict::DATA_TOPICS,
};
use crate::{recorder::now_ms, requests, shares::all_topics, topics::describe, wire};

/// The resource type of a topic in the config APIs.
pub(super) const TOPIC_RESOURCE: i8 = 2;
pub(super) const LIMIT_KEY: &str = "max.message.bytes";
const TIMEOUT: Duration = Duration::from_secs(5);

/// The metadata as each broker reports it. The error names the broker that gave no usable response.
pub(super) fn views(brokers: &[Server], has_authorizer: bool) -> Result<Views, String> {
    brokers.iter().map(|broker| Ok((broker.id, view(broker, has_authorizer)?))).collect()
}

pub(super) fn view(broker: &Server, has_authorizer: bool) -> Result<BrokerView, String> {
    let address = &broker.config().bootstrap();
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
        let replicas = it.replica_nodes.clone();
        (it.partition_index, PartitionView { leader: it.leader_id, leader_epoch: it.leader_epoch, replicas, isr })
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
    let topics = topics.collect::<Result<_, String>>()?;
    Ok(BrokerView { brokers, topics, security: security(address, has_authorizer)? })
}

/// Users, quotas and ACLs, with the names and states that `clients/MetadataWriter.java` reports.
fn security(address: &str, has_authorizer: bool) -> Result<BTreeMap<String, String>, String> {
    const ANY: i8 = 1;
    let succeeded = |code| if code == 0 { Ok(()) } else { Err(format!("{address} answers {:?}", ErrorCode(code))) };
    let mut states = BTreeMap::new();
    let users = wire::call(address, 0, &DescribeUserScramCredentialsRequest { users: None }, TIMEOUT)?;
    succeeded(users.error_code)?;
    for user in &users.results {
        states
            .extend(user.credential_infos.iter().map(|it| (format!("user/{}", user.user), it.iterations.to_string())));
    }
    let quotas = wire::call(address, 1, &DescribeClientQuotasRequest::default(), TIMEOUT)?;
    succeeded(quotas.error_code)?;
    for entry in quotas.entries.iter().flatten() {
        let user = entry.entity[0].entity_name.as_deref().unwrap_or_default();
        states.extend(entry.values.iter().map(|it| (format!("quota/{user}"), it.value.to_string())));
    }
    if has_authorizer {
        let request = DescribeAclsRequest {
            resource_type_filter: ANY,
            resource_name_filter: None,
            pattern_type_filter: ANY,
            principal_filter: None,
            host_filter: None,
            operation: ANY,
            permission_type: ANY,
        };
        let acls = wire::call(address, 2, &request, TIMEOUT)?;
        succeeded(acls.error_code)?;
        for resource in &acls.resources {
            let user = resource.resource_name.strip_prefix("of-");
            states.extend(user.map(|user| (format!("acl/{user}"), resource.acls.len().to_string())));
        }
    }
    Ok(states)
}

/// Whether every broker lists every replica of the topics with the clients' records in the ISR.
pub(super) fn data_is_in_sync(brokers: &[Server]) -> Result<(), String> {
    for (broker, topic) in brokers.iter().flat_map(|broker| DATA_TOPICS.map(|topic| (broker, topic))) {
        let partitions = describe(&broker.config().bootstrap(), topic)?;
        if partitions.iter().any(|partition| partition.leader.is_none() || partition.isr.len() < brokers.len()) {
            return Err(format!("broker {} shows {topic} as {partitions:?}", broker.id));
        }
    }
    Ok(())
}

/// Whether these brokers accept a record with `acks=all` for each partition of a topic, and create a topic.
pub(super) fn serves_clients(brokers: &[&Server]) -> Result<(), String> {
    const RECORD_BYTES: usize = 200;
    for partition in describe(&brokers[0].config().bootstrap(), PROBE_TOPIC)? {
        let leader = brokers.iter().find(|broker| Some(broker.id) == partition.leader);
        let leader = leader.ok_or_else(|| format!("{partition:?} had no running leader"))?;
        let error = produce(leader, PROBE_TOPIC, partition.partition, RECORD_BYTES)?;
        if error != ErrorCode::NONE {
            return Err(format!("a write to {partition:?} failed with {error:?}"));
        }
    }
    let broker_ids = brokers.iter().map(|broker| broker.id).collect();
    let topic = CreatableTopic {
        // A name of its own, so that an earlier attempt cannot answer for this one.
        name: format!("{PROBE_TOPIC}-{}", now_ms()),
        num_partitions: -1,
        replication_factor: -1,
        assignments: vec![CreatableReplicaAssignment { partition_index: 0, broker_ids }],
        configs: vec![CreatableTopicConfig { name: "min.insync.replicas".to_owned(), value: Some("1".to_owned()) }],
    };
    let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 2_000, ..Default::default() };
    let mut answers = Vec::new();
    // In ZooKeeper mode, only Apache Kafka's controller accepts it.
    for broker in brokers {
        match wire::call(&broker.config().bootstrap(), 4, &request, TIMEOUT)
            .map(|it| ErrorCode(it.topics[0].error_code))
        {
            Ok(ErrorCode::NONE) => return Ok(()),
            answer => answers.push(answer),
        }
    }
    Err(format!("no topic was created: {answers:?}"))
}

/// Tests `max.message.bytes` of each topic in the history: sends its leader one batch at the limit, and one a byte above it.
pub(super) fn probes(brokers: &[Server], views: &Views, history: &History) -> Result<Vec<Probe>, String> {
    let mut probes = Vec::new();
    for broker in brokers {
        for (topic, view) in &views[&broker.id].topics {
            if history.metadata_writes.contains_key(&format!("topic/{topic}"))
                && view.partitions[&0].leader == broker.id
            {
                let at_limit = produce(broker, topic, 0, view.max_message_bytes)?;
                let above_limit = produce(broker, topic, 0, view.max_message_bytes + 1)?;
                probes.push(Probe { topic: topic.clone(), at_limit, above_limit });
            }
        }
    }
    Ok(probes)
}

/// Sends a batch of exactly this size.
fn produce(leader: &Server, topic: &str, partition: i32, size_bytes: usize) -> Result<ErrorCode, String> {
    let batch = |value_bytes: usize| {
        let mut builder = BatchBuilder::new(0);
        builder.append(now_ms() as i64, None, Some(&vec![0; value_bytes]), &[]);
        builder.build()
    };
    let overhead = batch(size_bytes).len() - size_bytes;
    let records = batch(size_bytes - overhead);
    assert_eq!(records.len(), size_bytes);
    let request = requests::produce(topic, partition, &records, 2_000);
    let answer = wire::call(&leader.config().bootstrap(), 9, &request, TIMEOUT)?;
    Ok(ErrorCode(answer.responses[0].partition_responses[0].error_code))
}

/// All segments of a broker's replica, in order.
pub(super) fn replica_log(broker: &Server, partition: &str) -> io::Result<Vec<u8>> {
    Ok(segments(broker, partition)?.iter().map(fs::read).collect::<io::Result<Vec<_>>>()?.concat())
}

/// The segment files of a broker's replica, in order.
pub(super) fn segments(broker: &Server, partition: &str) -> io::Result<Vec<PathBuf>> {
    let directory = broker.config().log_dirs().map(|log_dir| log_dir.join(partition)).find(|path| path.exists());
    let entries = fs::read_dir(directory.ok_or(io::ErrorKind::NotFound)?)?;
    let mut segments: Vec<PathBuf> = entries.map(|entry| Ok(entry?.path())).collect::<io::Result<_>>()?;
    segments.retain(|path| path.extension().is_some_and(|extension| extension == "log"));
    segments.sort();
    Ok(segments)
}
