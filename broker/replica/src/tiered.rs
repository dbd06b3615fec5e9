//! Recognizes topics that keep their older records in remote storage. A Kedge broker must not have a replica of one online.
//!
//! Kedge can read only the local segments. As a leader it would hide the older records, and report a log start offset below which a later
//! Apache Kafka leader deletes the remote segments.

use kedge_metadata_state::{BrokerId, Image, image::is_true};

use crate::dynamic_configs::broker_config;

/// Apache Kafka's topic config.
const REMOTE_STORAGE_ENABLE: &str = "remote.storage.enable";
/// Confluent's topic config, and its default among the broker configs.
const CONFLUENT_TIER_ENABLE: &str = "confluent.tier.enable";

/// The config that makes this topic a tiered one, if any does.
pub(crate) fn enabling_config(image: &Image, broker_id: BrokerId, topic_name: &str) -> Option<&'static str> {
    let of_topic = |key: &str| image.configs.topic(topic_name)?.get(key).map(String::as_str);
    let confluent = of_topic(CONFLUENT_TIER_ENABLE).or_else(|| broker_config(image, broker_id, CONFLUENT_TIER_ENABLE));
    let values = [(REMOTE_STORAGE_ENABLE, of_topic(REMOTE_STORAGE_ENABLE)), (CONFLUENT_TIER_ENABLE, confluent)];
    values.into_iter().find_map(|(key, value)| value.is_some_and(is_true).then_some(key))
}
