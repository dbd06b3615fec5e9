//! Compares a broker's dynamic TLS and SASL settings with its file, because a KRaft broker opens its listeners with the file's. Pure.

use std::collections::BTreeMap;

use kedge_config::kraft::{ZooKeeperBroker, listener_prefix};
use kedge_migration::{codes, readiness::Problem};

/// The security settings of the broker's listeners that its file has otherwise, or lacks. The values are not shown.
pub(crate) fn differences(configs: &BTreeMap<&str, &str>, broker: &ZooKeeperBroker) -> Problem {
    let prefixes: Vec<String> = broker.listeners.iter().map(|it| listener_prefix(&it.name)).collect();
    let differing = configs.iter().filter(|(key, value)| {
        let setting = prefixes.iter().find_map(|prefix| key.strip_prefix(prefix.as_str())).unwrap_or(key);
        let is_security = setting.starts_with("ssl.") || setting.contains("sasl.");
        let in_file = broker.get(key).or_else(|| broker.get(setting));
        is_security && !setting.starts_with("listener.name.") && in_file.unwrap_or_default() != value.trim()
    });
    Problem::new(codes::OFFLINE_DYNAMIC_SECURITY, differing.map(|(key, _)| (*key).to_owned()))
}
