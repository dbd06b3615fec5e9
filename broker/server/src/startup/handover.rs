//! What a broker reports to `kedge handover check`.

use kedge_config::{KafkaConfig, apache_4::TIMESTAMP_AFTER};
use kedge_log::LogManager;
use kedge_metadata_state::{Image, image::ConfigResourceType};
use kedge_migration::{handover::BrokerFacts, node_api::NodeReply};
use kedge_net::{blocking::may_block, listener::Census};

use super::broker::list_old_clients;

pub(super) fn broker_facts(config: &KafkaConfig, image: &Image, logs: &LogManager, census: &Census) -> NodeReply {
    let is_set_for = |name: &str| {
        image.configs.get(ConfigResourceType::Broker, name).is_some_and(|configs| configs.contains_key(TIMESTAMP_AFTER))
    };
    let offline = logs.dirs().into_iter().filter(|dir| !dir.online);
    NodeReply::HandoverBroker(BrokerFacts {
        broker_id: config.node_id,
        replicas_without_topic_id: may_block(|| replicas_without_topic_id(image, logs)),
        offline_directories: offline.map(|dir| dir.path.display().to_string()).collect(),
        has_kraft_properties: config.is_kraft(),
        sets_future_timestamp_limit: config.static_configs.contains_key(TIMESTAMP_AFTER)
            || is_set_for("")
            || is_set_for(&config.node_id.to_string()),
        overridden_keys: config.overridden_keys.clone(),
        unapplied_configs: kedge_replica::unapplied_configs(image, config.node_id).into_iter().collect(),
        old_clients: list_old_clients(census),
    })
}

/// Apache Kafka 4 would set these logs aside as strays, and start empty ones.
fn replicas_without_topic_id(image: &Image, logs: &LogManager) -> Vec<String> {
    let lacks_id = logs.partitions().into_iter().filter(|(partition, log)| {
        image.topics.by_name.get(&*partition.topic).is_some_and(|topic_id| log.topic_id() != Some(*topic_id))
    });
    lacks_id.map(|(partition, _)| partition.to_string()).collect()
}
