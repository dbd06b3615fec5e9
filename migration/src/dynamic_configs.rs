//! The dynamic broker configs that must be in effect from the moment that a broker starts. Pure.
//!
//! In ZooKeeper mode, a broker reads its dynamic configs before it opens its logs and listeners. In KRaft mode it gets them afterwards.

use std::collections::BTreeMap;

use kedge_metadata_state::{BrokerId, Image, image::ConfigResourceType};

/// The defaults that decide which records are deleted. Retention can run before a broker with many partitions has applied them.
const CLEANUP_KEYS: [&str; 6] = [
    "log.cleaner.delete.retention.ms",
    // Apache Kafka does not start if the minimum is above the maximum, so they are copied together.
    "log.cleaner.max.compaction.lag.ms",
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
pub fn of_broker(image: &Image, broker_id: BrokerId) -> BTreeMap<&str, &str> {
    let names = [String::new(), broker_id.to_string()];
    let configs = names.iter().filter_map(|name| image.configs.get(ConfigResourceType::Broker, name));
    configs.flat_map(|config| config.iter()).map(|(key, value)| (key.as_str(), value.as_str())).collect()
}

/// Those of them that are copied into the broker's properties file for Apache Kafka. None of these is a secret.
pub fn needed_at_startup(configs: &BTreeMap<&str, &str>) -> BTreeMap<String, String> {
    let needed = configs.iter().filter(|(key, _)| CLEANUP_KEYS.contains(key) || THREAD_KEYS.contains(key));
    needed.map(|(&key, &value)| (key.to_owned(), value.to_owned())).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn both_compaction_lags_are_copied_together() {
        let lags = [("log.cleaner.max.compaction.lag.ms", "9000"), ("log.cleaner.min.compaction.lag.ms", "5000")];
        let expected = lags.map(|(key, value)| (key.to_owned(), value.to_owned()));
        assert_eq!(needed_at_startup(&lags.into()), expected.into());
    }
}
