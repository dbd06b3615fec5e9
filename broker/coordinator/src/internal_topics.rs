//! Kafka's internal topics: which they are and how they are created on demand. Pure.

use kedge_config::KafkaConfig;
use kedge_metadata_state::Image;
pub use kedge_protocol::internal_topics::{
    OFFSETS_TOPIC as GROUP_METADATA_TOPIC, SHARE_STATE_TOPIC, TRANSACTION_STATE_TOPIC, is_internal,
};
use kedge_protocol::messages::create_topics_request::{CreatableTopic, CreatableTopicConfig};

/// The request for a topic that this broker creates automatically (Kafka's `AutoTopicCreationManager.creatableTopic`).
/// It follows this broker's properties file, and for an internal topic the keys `offsets.topic.*`,
/// `transaction.state.log.*` or `share.coordinator.state.topic.*`.
pub fn creatable(config: &KafkaConfig, topic_name: &str) -> CreatableTopic {
    let set = |name: &str, value: &str| CreatableTopicConfig { name: name.to_owned(), value: Some(value.to_owned()) };
    let (num_partitions, replication_factor, configs) = match topic_name {
        GROUP_METADATA_TOPIC => (
            config.offsets_topic_num_partitions,
            config.offsets_topic_replication_factor,
            vec![
                set("cleanup.policy", "compact"),
                set("segment.bytes", &config.offsets_topic_segment_bytes.to_string()),
                set("compression.type", "producer"),
            ],
        ),
        TRANSACTION_STATE_TOPIC => (
            config.transaction_state_log_num_partitions,
            config.transaction_state_log_replication_factor,
            vec![
                set("unclean.leader.election.enable", "false"),
                set("compression.type", "uncompressed"),
                set("cleanup.policy", "compact"),
                set("min.insync.replicas", &config.transaction_state_log_min_isr.to_string()),
                set("segment.bytes", &config.transaction_state_log_segment_bytes.to_string()),
            ],
        ),
        SHARE_STATE_TOPIC => {
            // A small cluster whose file was written before share groups existed could otherwise never create the topic.
            let unset = config.offsets_topic_replication_factor.min(3);
            let replication_factor = config.share_coordinator_state_topic_replication_factor.unwrap_or(unset);
            // Unless the operator asks for it, share groups must not stop with the first broker that is down.
            let is_asked = config.static_configs.contains_key("share.coordinator.state.topic.min.isr");
            let min_isr_max = (replication_factor - i16::from(!is_asked)).max(1);
            let configs = vec![
                set("cleanup.policy", "delete"),
                set("compression.type", "producer"),
                set("min.insync.replicas", &config.share_coordinator_state_topic_min_isr.min(min_isr_max).to_string()),
                // Only the coordinator knows which records can be deleted.
                set("retention.bytes", "-1"),
                set("retention.ms", "-1"),
                set("segment.bytes", &config.share_coordinator_state_topic_segment_bytes.to_string()),
            ];
            (config.share_coordinator_state_topic_num_partitions, replication_factor, configs)
        }
        _ => (config.num_partitions, config.default_replication_factor, Vec::new()),
    };
    CreatableTopic { name: topic_name.to_owned(), num_partitions, replication_factor, configs, ..Default::default() }
}

/// Why an internal topic cannot be created now: fewer brokers are alive than it has replicas. The words are Apache's, which runbooks
/// look for (`AutoTopicCreationManager` up to Kafka 3.x, `KafkaApis` before).
///
/// A quorum places replicas on fenced brokers too, so there every registered broker counts.
pub fn shortage(config: &KafkaConfig, image: &Image, topic_name: &str) -> Option<String> {
    if !is_internal(topic_name) {
        return None;
    }
    let replication_factor = creatable(config, topic_name).replication_factor;
    let alive =
        image.cluster.brokers.values().filter(|broker| !broker.fenced || !image.dialect.unregister_on_loss).count();
    let is_short = i64::try_from(alive).unwrap_or(i64::MAX) < i64::from(replication_factor);
    let (topic, key) = match topic_name {
        GROUP_METADATA_TOPIC => ("offsets", "offsets.topic.replication.factor"),
        SHARE_STATE_TOPIC => ("share group state", "share.coordinator.state.topic.replication.factor"),
        _ => ("transactions state", "transaction.state.log.replication.factor"),
    };
    is_short.then(|| {
        format!(
            "Number of alive brokers '{alive}' does not meet the required replication factor '{replication_factor}' for the {topic} \
             topic (configured via '{key}'). This error can be ignored if the cluster is starting up and \
             not all brokers are up yet."
        )
    })
}

/// Java's `String.hashCode`, which runs over UTF-16 code units.
pub(crate) fn java_hash(text: &str) -> i32 {
    text.encode_utf16().fold(0i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)))
}

/// The partition of an internal topic that has a key.
///
/// It is Kafka's `Utils.abs(key.hashCode) % partitions`, where abs(−2³¹) is 0.
pub fn partition_of(key: &str, partitions_count: i32) -> i32 {
    let hash = java_hash(key);
    let positive = if hash == i32::MIN { 0 } else { hash.abs() };
    positive % partitions_count.max(1)
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{Dialect, image::BrokerRegistration};

    use super::*;

    fn shown(config: &KafkaConfig, name: &str) -> (i32, i16, String) {
        let topic = creatable(config, name);
        let configs = topic.configs.into_iter().map(|entry| format!("{}={}", entry.name, entry.value.unwrap()));
        (topic.num_partitions, topic.replication_factor, configs.collect::<Vec<_>>().join(" "))
    }

    #[test]
    fn the_offsets_topic_is_created_by_its_keys() {
        let mut config = KafkaConfig::for_test();
        config.offsets_topic_num_partitions = 7;
        config.offsets_topic_segment_bytes = 99;
        let offsets = "cleanup.policy=compact segment.bytes=99 compression.type=producer";
        assert_eq!(shown(&config, GROUP_METADATA_TOPIC), (7, 1, offsets.to_owned()));
    }

    #[test]
    fn the_share_state_topic_fits_a_small_cluster_and_has_no_retention() {
        let mut config = KafkaConfig::for_test();
        let configs = |min_isr| {
            format!(
                "cleanup.policy=delete compression.type=producer min.insync.replicas={min_isr} retention.bytes=-1 retention.ms=-1 segment.bytes=104857600"
            )
        };
        assert_eq!(shown(&config, SHARE_STATE_TOPIC), (50, 1, configs(1)));
        config.offsets_topic_replication_factor = 2;
        assert_eq!(shown(&config, SHARE_STATE_TOPIC), (50, 2, configs(1)));
        config.offsets_topic_replication_factor = 5;
        assert_eq!(shown(&config, SHARE_STATE_TOPIC), (50, 3, configs(2)));
    }

    #[test]
    fn other_topics_are_created_by_this_brokers_keys() {
        let mut config = KafkaConfig::for_test();
        (config.num_partitions, config.default_replication_factor) = (4, 3);
        assert_eq!(shown(&config, "orders"), (4, 3, String::new()));
        let transactions = "unclean.leader.election.enable=false compression.type=uncompressed cleanup.policy=compact \
                            min.insync.replicas=2 segment.bytes=104857600";
        assert_eq!(shown(&config, TRANSACTION_STATE_TOPIC), (50, 3, transactions.to_owned()));
    }

    #[test]
    fn a_shortage_of_brokers_is_told_in_apaches_words() {
        let mut config = KafkaConfig::for_test();
        config.offsets_topic_replication_factor = 3;
        let mut image = Image::empty(Dialect::ZOOKEEPER);
        for (broker_id, fenced) in [(1, false), (2, true)] {
            let broker = BrokerRegistration { fenced, ..BrokerRegistration::new(broker_id, 1) };
            image.cluster.brokers.insert(broker_id, broker.into());
        }
        let told = shortage(&config, &image, GROUP_METADATA_TOPIC).unwrap();
        assert!(
            told.starts_with(
                "Number of alive brokers '1' does not meet the required replication factor '3' for the offsets topic ("
            ),
            "{told}"
        );
        assert_eq!(shortage(&config, &image, "orders"), None);
        config.offsets_topic_replication_factor = 2;
        assert!(shortage(&config, &image, GROUP_METADATA_TOPIC).is_some());
        image.dialect = Dialect::kraft(kedge_metadata_state::MetadataVersion::LATEST);
        assert_eq!(shortage(&config, &image, GROUP_METADATA_TOPIC), None);
    }
}
