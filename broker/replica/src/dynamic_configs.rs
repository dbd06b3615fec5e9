//! Dynamic broker configs (Kafka's `DynamicLogConfig`): the defaults that they set for logs, and the warnings about
//! those that have no effect.

use std::collections::BTreeSet;

use kedge_config::{Effect, effect, key_spec};
use kedge_config_schema::{self as config_schema, ConfigKey, INTERNAL_SEGMENT_BYTES, TOPIC_CONFIGS, is_of_store};
use kedge_controller::configs;
use kedge_log::LogConfig;
use kedge_metadata_state::{
    BrokerId, Image,
    apache_4::READ_ONLY_RETENTION,
    image::{ConfigResourceType, configs::CORDONED_LOG_DIRS},
    oldest_peer_version::APACHE_RELEASE,
};
use tracing::error;

use super::CleanerConfig;

pub(super) const VERIFICATION: &str = "transaction.partition.verification.enable";
pub(super) const UNCLEAN_LEADER_ELECTION: &str = "unclean.leader.election.enable";

/// The dynamic broker configs that other parts than the logs read from the image.
const LOOKED_UP: [&str; 8] = [
    "errors.deadletterqueue.auto.create.topics.enable",
    "errors.deadletterqueue.topic.name.prefix",
    "group.consumer.assignment.interval.ms",
    "group.share.assignment.interval.ms",
    "group.streams.assignment.interval.ms",
    "min.insync.replicas",
    UNCLEAN_LEADER_ELECTION,
    VERIFICATION,
];

/// Topic configs that decide which records are removed.
const CLEANUP_KEYS: [&str; 5] =
    ["cleanup.policy", "retention.ms", "retention.bytes", "min.compaction.lag.ms", "delete.retention.ms"];

/// Rates of the replication throttles: of leaders, of followers, and between log directories. They are no keys of a properties file.
pub(super) const RATES: [&str; 3] = [
    "leader.replication.throttled.rate",
    "follower.replication.throttled.rate",
    "replica.alter.log.dirs.io.max.bytes.per.second",
];

/// A dynamic config of this broker, else of all brokers.
pub fn broker_config<'a>(image: &'a Image, broker_id: BrokerId, name: &str) -> Option<&'a str> {
    let of = |resource_name: &str| image.configs.get(ConfigResourceType::Broker, resource_name)?.get(name);
    of(&broker_id.to_string()).or_else(|| of("")).map(String::as_str)
}

/// A config of a topic, else the [`broker_config`] of the same name.
pub(super) fn topic_config<'a>(image: &'a Image, broker_id: BrokerId, topic_name: &str, name: &str) -> Option<&'a str> {
    let own = image.configs.topic(topic_name).and_then(|configs| configs.get(name));
    own.map(String::as_str).or_else(|| broker_config(image, broker_id, name))
}

/// The configs of a topic's logs: its overrides, else this broker's dynamic configs, else the cluster's, else the properties file.
/// Without a topic, the broker's defaults.
///
/// Tools that write to ZooKeeper directly can store invalid values. If one of [`CLEANUP_KEYS`] is invalid, nothing is removed.
pub(super) fn log_config(
    in_file: &LogConfig,
    broker_id: BrokerId,
    image: &Image,
    topic_name: Option<&str>,
) -> LogConfig {
    let defaults =
        TOPIC_CONFIGS.iter().filter_map(|key| Some((key.name, configs::dynamic_default(image, broker_id, key)?.0)));
    let overrides = topic_name.and_then(|name| image.configs.topic(name));
    // Set again at the end, because it takes precedence over `segment.bytes`.
    let internal = overrides.and_then(|configs| configs.get_key_value(INTERNAL_SEGMENT_BYTES));
    let overrides = overrides.into_iter().flat_map(|configs| configs.iter()).chain(internal);
    let mut config = in_file.clone();
    if let Some(stored_ms) = read_only_retention_ms(image, broker_id) {
        let is_unlimited = stored_ms < 0 || config.retention_ms < 0;
        config.retention_ms = if is_unlimited { -1 } else { config.retention_ms.max(stored_ms) };
    }
    let mut invalid = BTreeSet::new();
    let mut set = |key: &str, value: &str| match config.set(key, value) {
        Ok(_) => {
            invalid.remove(key);
        }
        Err(problem) => {
            error!(topic_name, %problem, "ignoring an invalid config");
            invalid.insert(key.to_owned());
        }
    };
    defaults.for_each(|(key, value)| set(key, &value));
    overrides.for_each(|(key, value)| set(key, value));
    if let Some(key) = CLEANUP_KEYS.iter().find(|key| invalid.contains(**key)) {
        error!(topic_name, "retention and compaction are suspended until {key} is valid");
        return LogConfig { retention_ms: -1, retention_bytes: -1, cleanup_compact: false, ..config };
    }
    config
}

/// Kafka ignores these keys, and earlier versions of Kedge obeyed them. The longer of the two results deletes nothing that either kept.
fn read_only_retention_ms(image: &Image, broker_id: BrokerId) -> Option<i64> {
    READ_ONLY_RETENTION.iter().find_map(|(name, unit_ms)| {
        let count: i64 = broker_config(image, broker_id, name)?.trim().parse().ok()?;
        Some(count.saturating_mul(*unit_ms))
    })
}

/// A line for each broker config that was set between the two images and has no effect on a running broker of this version.
pub(super) fn without_effect(old: &Image, new: &Image, broker_id: BrokerId) -> Vec<String> {
    let own_name = broker_id.to_string();
    let mut lines = Vec::new();
    for resource_name in ["", own_name.as_str()] {
        let Some(configs) = new.configs.get(ConfigResourceType::Broker, resource_name) else { continue };
        let before = old.configs.get(ConfigResourceType::Broker, resource_name);
        let is_news = |name: &String, value: &String| before.and_then(|before| before.get(name)) != Some(value);
        let news = configs.iter().filter(|(name, value)| is_news(name, value));
        lines.extend(news.filter_map(|(name, _)| Some(format!("{name} is stored: {}", reason(name)?))));
    }
    lines
}

/// The names of the stored broker configs that have no effect on this broker.
pub fn unapplied_configs(image: &Image, broker_id: BrokerId) -> BTreeSet<String> {
    let own_name = broker_id.to_string();
    let stored = ["", &own_name].into_iter().filter_map(|name| image.configs.get(ConfigResourceType::Broker, name));
    stored.flat_map(|configs| configs.keys()).filter(|name| reason(name).is_some()).cloned().collect()
}

/// Why a config changes nothing on a running broker; none if it does.
fn reason(name: &str) -> Option<&'static str> {
    // The active controller applies the keys of automatic rebalancing.
    if RATES.contains(&name)
        || name == CORDONED_LOG_DIRS
        || name == APACHE_RELEASE
        || name.starts_with("kedge.balance.")
    {
        return None;
    }
    if READ_ONLY_RETENTION.iter().any(|(key, _)| *key == name) {
        return Some(
            "Kafka ignores it as a dynamic config, and Kedge uses it only to lengthen the retention; set \
             log.retention.ms instead",
        );
    }
    let Some(effect) = effect(name) else {
        return Some("Kafka does not define this config, and Kedge runs no plugins that could read it");
    };
    match effect {
        Effect::Honoured if is_applied(name) => None,
        Effect::Honoured => Some("this version reads it only from the properties file, at startup"),
        Effect::NoEffect(why) | Effect::Later(why) | Effect::Refused(why) => Some(why),
    }
}

fn is_applied(name: &str) -> bool {
    let gives = |key: &&ConfigKey| key.synonyms.iter().any(|(synonym, _)| *synonym == name);
    let does_a_log_know = |key: &ConfigKey| matches!(LogConfig::default().set(key.name, key.default), Ok(true));
    let does_the_cleaner_know = || {
        key_spec(name).and_then(|spec| spec.default).is_some_and(|default| CleanerConfig::default().set(name, default))
    };
    LOOKED_UP.contains(&name)
        || is_of_store(name)
        || does_the_cleaner_know()
        || (config_schema::broker_config(name).is_some()
            && TOPIC_CONFIGS.iter().find(gives).is_some_and(does_a_log_know))
}

#[cfg(test)]
mod tests {
    use kedge_metadata_state::{
        Dialect, MetadataVersion, Record,
        records::{ConfigRecord, MetadataRecord},
    };

    use super::*;

    #[test]
    fn what_a_log_or_the_controller_obeys_is_applied_and_the_rest_has_a_reason() {
        for name in [
            "log.retention.ms",
            "log.segment.bytes",
            "message.max.bytes",
            "min.insync.replicas",
            "log.cleaner.threads",
            "replica.alter.log.dirs.io.max.bytes.per.second",
            "cordoned.log.dirs",
            "compression.type",
            "transaction.partition.verification.enable",
            "listener.name.external.ssl.keystore.location",
            "kedge.balance.enable",
            "log.cleaner.min.cleanable.ratio",
        ] {
            assert_eq!(reason(name), None, "{name}");
        }
        for name in [
            "num.network.threads",
            "num.replica.fetchers",
            "log.cleaner.enable",
            "compression.gzip.level",
            "sasl.kerberos.service.name",
            "listener.name.external.ssl.protocol",
            "com.example.plugin.rate",
        ] {
            assert!(reason(name).is_some(), "{name}");
        }
    }

    fn record(resource_type: i8, resource_name: &str, name: &str, value: &str) -> Record {
        MetadataRecord::Config(ConfigRecord {
            resource_type,
            resource_name: resource_name.to_owned(),
            name: name.to_owned(),
            value: Some(value.to_owned()),
        })
        .into()
    }

    #[test]
    fn a_stored_read_only_retention_never_shortens_the_one_in_the_file() {
        const HOUR_MS: i64 = 3_600_000;
        for (retention_ms, hours, expected) in
            [(-1, "1", -1), (2 * HOUR_MS, "1", 2 * HOUR_MS), (5, "1", HOUR_MS), (5, "-1", -1)]
        {
            let image =
                Image::from_records(Dialect::ZOOKEEPER, &[record(4, "", "log.retention.hours", hours)]).unwrap();
            let in_file = LogConfig { retention_ms, ..LogConfig::default() };
            assert_eq!(log_config(&in_file, 1, &image, None).retention_ms, expected);
        }
    }

    #[test]
    fn only_what_is_new_and_ours_is_named() {
        let set = |resource_name: &str, name: &str, value: &str| record(4, resource_name, name, value);
        let kraft = Dialect::kraft(MetadataVersion::LATEST);
        let mut records = vec![set("", "num.network.threads", "5"), set("", "log.retention.ms", "5")];
        let old = Image::from_records(kraft, &records).expect("the records fit");
        records.extend([set("1", "num.io.threads", "9"), set("2", "num.io.threads", "9"), set("", "log.roll.ms", "5")]);
        let new = Image::from_records(kraft, &records).expect("the records fit");
        let lines = without_effect(&old, &new, 1);
        assert_eq!(lines.len(), 1, "{lines:?}");
        assert!(lines[0].starts_with("num.io.threads is stored: "), "{lines:?}");
        assert!(without_effect(&new, &new, 1).is_empty());
    }
}
