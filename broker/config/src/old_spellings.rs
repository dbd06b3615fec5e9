//! Keys of former releases, translated to today's.

use std::collections::BTreeMap;

use super::{
    ConfigError, Warning,
    addresses::{address, host_and_port},
    key_spec::{ANY, ConfigType, list},
};

/// Former names of keys whose values are read as ever.
const RENAMED: &[(&str, &str)] = &[
    ("brokerid", "broker.id"),
    ("zk.connect", "zookeeper.connect"),
    ("log.file.size", "log.segment.bytes"),
    ("log.default.flush.interval.ms", "log.flush.interval.ms"),
];

/// The name of `log.retention.bytes` up to 0.8.0. It is not translated: a forgotten line would delete records that Apache Kafka keeps.
const RETENTION_SIZE: &str = "log.retention.size";

/// Minutes between looks at retention, up to 0.8.0.
const INTERVAL_MINS: &str = "log.cleanup.interval.mins";
const INTERVAL_MS: &str = "log.retention.check.interval.ms";

/// The old keys for a host and a port, and the key that replaces both.
const ADDRESSES: [(&str, &str, &str); 2] =
    [("host.name", "port", "listeners"), ("advertised.host.name", "advertised.port", "advertised.listeners")];

/// Every old key that is translated, with the key that replaces it.
pub fn old_spellings() -> impl Iterator<Item = (&'static str, &'static str)> {
    let addresses = ADDRESSES.into_iter().flat_map(|(host, port, new)| [(host, new), (port, new)]);
    RENAMED.iter().copied().chain([(INTERVAL_MINS, INTERVAL_MS)]).chain(addresses)
}

/// Replaces old spellings in `values`; a key that is given in today's spelling wins.
pub(super) fn translate(values: &mut BTreeMap<String, String>, warnings: &mut Vec<Warning>) -> Result<(), ConfigError> {
    for (old, new) in RENAMED {
        if let Some(value) = values.remove(*old) {
            replace(values, warnings, &[old], new, || Ok(value))?;
        }
    }
    if values.remove(RETENTION_SIZE).is_some() {
        let why = "Apache Kafka ignores this old key too; to limit the size of a partition, set log.retention.bytes";
        warnings.push(Warning::NoEffect { key: RETENTION_SIZE.to_owned(), why, is_loss: true });
    }
    if let Some(minutes) = values.remove(INTERVAL_MINS) {
        replace(values, warnings, &[INTERVAL_MINS], INTERVAL_MS, || {
            let minutes = i32::read(&minutes, ANY).map_err(|problem| ConfigError::new(INTERVAL_MINS, problem))?;
            Ok((i64::from(minutes) * 60_000).to_string())
        })?;
    }
    translate_addresses(values, warnings)
}

/// `port`, `host.name` and what is advertised for them. Kafka 3.0 dropped them, and up to 2.8 `listeners` won over the first two: where
/// today's keys are enough for Apache Kafka, the old ones are forgotten lines.
fn translate_addresses(values: &mut BTreeMap<String, String>, warnings: &mut Vec<Warning>) -> Result<(), ConfigError> {
    // What is missing of the advertised address is the listener's own, as in Kafka up to 2.8.
    let mut missing = (String::new(), "9092".to_owned());
    let listeners = values.get("listeners").cloned();
    for (host_key, port_key, new) in ADDRESSES {
        let host = values.remove(host_key);
        let port = values.remove(port_key);
        let given: Vec<&str> =
            [(host_key, &host), (port_key, &port)].iter().filter(|(_, it)| it.is_some()).map(|(key, _)| *key).collect();
        if given.is_empty() {
            continue;
        }
        match listeners.as_deref().map(port_of_every_interface) {
            // Nobody can be told to connect to 0.0.0.0, so the old key is still needed.
            Some(Some(port)) if new != "listeners" => missing.1 = port,
            Some(_) => {
                warnings.push(Warning::Superseded { old: given.join(", "), new: "listeners".to_owned() });
                continue;
            }
            None => {}
        }
        let port = match port {
            Some(port) if port.starts_with("tcp://") => {
                let why = "the value is the address of a Kubernetes or Docker service, not a port, and Kafka 3.0 \
                    removed this key";
                warnings.push(Warning::NoEffect { key: port_key.to_owned(), why, is_loss: false });
                None
            }
            port => port,
        };
        if host.is_none() && port.is_none() {
            continue;
        }
        missing = (host.unwrap_or(missing.0), port.unwrap_or(missing.1));
        replace(values, warnings, &given, new, || {
            let (host, port) = &missing;
            let port =
                port.parse::<u16>().map_err(|_| ConfigError::new(port_key, format!("{port:?} is not a port")))?;
            Ok(format!("PLAINTEXT://{}", address(host.trim_matches(['[', ']']), port)))
        })?;
    }
    Ok(())
}

/// The port of a listener on 0.0.0.0, the only one that needs an advertised address to start with.
fn port_of_every_interface(listeners: &str) -> Option<String> {
    let every = |listener: String| {
        let (host, port) = host_and_port(&listener)?;
        matches!(host.as_str(), "0.0.0.0" | "::").then(|| port.to_string())
    };
    list(listeners).into_iter().find_map(every)
}

/// Puts the value under today's key. If that is given, nobody looks at the old value.
fn replace(
    values: &mut BTreeMap<String, String>,
    warnings: &mut Vec<Warning>,
    old: &[&str],
    new: &str,
    value: impl FnOnce() -> Result<String, ConfigError>,
) -> Result<(), ConfigError> {
    let old = old.join(", ");
    if values.contains_key(new) {
        warnings.push(Warning::Superseded { old, new: new.to_owned() });
    } else {
        let value = value()?;
        warnings.push(Warning::Translated { old, new: new.to_owned(), value: value.clone() });
        values.insert(new.to_owned(), value);
    }
    Ok(())
}
