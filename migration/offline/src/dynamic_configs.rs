//! The dynamic broker configs that must be in effect from the moment that a broker starts. Pure.
//!
//! In ZooKeeper mode, a broker reads its dynamic configs before it opens its logs and listeners. In KRaft mode it gets them afterwards.

use std::collections::BTreeMap;

use kedge_config::apache_4::{ZooKeeperBroker, listener_prefix};
use kedge_metadata_state::{BrokerId, Image, image::ConfigResourceType};
use kedge_migration::{codes, readiness::Problem};

/// The defaults that decide which records are deleted. Retention can run before a broker with many partitions has applied them.
const CLEANUP_KEYS: [&str; 5] = [
    "log.cleaner.delete.retention.ms",
    "log.cleaner.min.compaction.lag.ms",
    "log.cleanup.policy",
    "log.retention.bytes",
    "log.retention.ms",
];
/// In KRaft mode, a count of more than twice the file's makes Apache Kafka ignore all dynamic configs, those above included.
const THREAD_KEYS: [&str; 6] = [
    "background.threads",
    "log.cleaner.threads",
    "num.io.threads",
    "num.network.threads",
    "num.recovery.threads.per.data.dir",
    "num.replica.fetchers",
];

/// The broker's dynamic configs. Its own replace the cluster's defaults.
pub(crate) fn of_broker(image: &Image, broker_id: BrokerId) -> BTreeMap<&str, &str> {
    let names = [String::new(), broker_id.to_string()];
    let configs = names.iter().filter_map(|name| image.configs.get(ConfigResourceType::Broker, name));
    configs.flat_map(|config| config.iter()).map(|(key, value)| (key.as_str(), value.as_str())).collect()
}

/// Whether the config is copied into the properties file for Apache Kafka. None of these is a secret.
pub(crate) fn is_copied(key: &str) -> bool {
    CLEANUP_KEYS.contains(&key) || THREAD_KEYS.contains(&key)
}

/// The security settings of the broker's listeners that its file has otherwise, or lacks. The values are not shown.
pub(crate) fn listener_security(configs: &BTreeMap<&str, &str>, broker: &ZooKeeperBroker) -> Problem {
    let prefixes: Vec<String> = broker.listeners.iter().map(|it| listener_prefix(&it.name)).collect();
    let differing = configs.iter().filter(|(key, value)| {
        let setting = prefixes.iter().find_map(|prefix| key.strip_prefix(prefix.as_str())).unwrap_or(key);
        let is_security = setting.starts_with("ssl.") || setting.contains("sasl.");
        let in_file = broker.get(key).or_else(|| broker.get(setting));
        is_security && !setting.starts_with("listener.name.") && in_file.unwrap_or_default() != value.trim()
    });
    Problem::new(codes::OFFLINE_DYNAMIC_SECURITY, differing.map(|(key, _)| (*key).to_owned()))
}
