//! `--zookeeper`, as Kafka's tool had it up to 2.8: the connection string in the place of brokers, and the words of 2.0.
//!
//! ZooKeeper is only asked where the brokers are. They are told what to do, so it works the same once a quorum is authoritative, as long as
//! brokers register there. Unlike Apache's, a missing count is the cluster's default, and configs are altered by `kedge configs`.

use std::time::Duration;

use kedge_protocol::messages::metadata_response::MetadataResponsePartition;

use super::{
    super::{ToolError, block_on, configs::TOPIC_CONFIG_SOURCE},
    describe::{Description, View, joined},
};
use kedge_client::admin::AdminClient;
use kedge_inspect::tree;
use kedge_security::ListenerKeys;

/// How long ZooKeeper may take to tell: what the tool of 2.0 waits for a session.
const TIMEOUT: Duration = Duration::from_secs(30);

/// A client of the brokers that are registered at `connect` (`host:port,…/chroot`), and a line that says what to write instead.
pub(super) fn client(connect: &str, client_id: &str) -> Result<AdminClient, ToolError> {
    let jvm_options = std::env::var("KAFKA_OPTS").unwrap_or_default();
    let ensemble = tree::ensemble(connect, &ListenerKeys::default(), &jvm_options).map_err(ToolError::new)?;
    let servers =
        block_on(async { tree::broker_addresses(&ensemble, TIMEOUT).await.map_err(ToolError::new) })?.join(",");
    if servers.is_empty() {
        return Err(ToolError(format!(
            "no broker is registered in ZooKeeper at {connect}: check the chroot, or use --bootstrap-server"
        )));
    }
    eprintln!("WARN --zookeeper is only used to look up the brokers; use --bootstrap-server {servers} instead");
    Ok(AdminClient::new(&servers, client_id)?)
}

pub(super) fn created(topic: &str) -> String {
    format!("Created topic \"{topic}\".\n")
}

/// For each topic that got partitions.
pub(super) const EXTENDED: &str = "WARNING: If partitions are increased for a topic that has a key, the partition logic or \
                                   ordering of the messages will be affected\nAdding partitions succeeded!\n";

pub(super) fn deleted(topic: &str) -> String {
    format!(
        "Topic {topic} is marked for deletion.\nNote: This will have no impact if delete.topic.enable is not set to true.\n"
    )
}

/// The lines of `--describe`, as far as the report asks for them.
pub(super) fn described(description: &Description<'_>, view: &View<'_>) -> String {
    let topic = description.topic.name.as_deref().unwrap_or_default();
    let mut partitions: Vec<&MetadataResponsePartition> = description.topic.partitions.iter().collect();
    partitions.sort_by_key(|partition| partition.partition_index);
    let own = description.configs.iter().filter(|config| config.config_source == TOPIC_CONFIG_SOURCE);
    let own: Vec<String> =
        own.map(|config| format!("{}={}", config.name, config.value.as_deref().unwrap_or_default())).collect();
    let mut text = String::new();
    let has_no_head = view.report.picks_partitions() || (view.report.topics_with_overrides && own.is_empty());
    if !has_no_head {
        let replicas = partitions.first().map_or(0, |first| first.replica_nodes.len());
        let (count, configs) = (partitions.len(), own.join(","));
        text = format!("Topic:{topic}\tPartitionCount:{count}\tReplicationFactor:{replicas}\tConfigs:{configs}\n");
    }
    if !view.report.topics_with_overrides {
        for partition in partitions.into_iter().filter(|partition| description.is_shown(partition, view)) {
            text.push_str(&format!(
                "\tTopic: {topic}\tPartition: {}\tLeader: {}\tReplicas: {}\tIsr: {}\n",
                partition.partition_index,
                partition.leader_id,
                joined(&partition.replica_nodes),
                joined(&partition.isr_nodes),
            ));
        }
    }
    text
}
