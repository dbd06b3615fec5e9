//! Checks the values that clients set at run time against the tables of this crate.

use crate::{
    Allowed::{AtLeast, Between, EachOf, Fraction, GzipLevel, KafkaVersion, OneOf, ThrottledReplicas},
    CLUSTER_LEVEL_LISTENER_CONFIGS, ConfigKey,
    ConfigType::{Boolean, Class, Double, Int, List, Long, Short, String as Text},
    PER_BROKER_CONFIGS, READ_AT_START, STORE_CONFIGS, broker_config, is_of_store, is_password, kafka_definitions,
    list_parts, of_listener, topic_config,
};

/// Why a config cannot be set. The text becomes the error message of the response.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum InvalidConfig {
    /// Kafka has no topic config of this name.
    #[error("Unknown topic config name: {0}")]
    UnknownTopicConfig(String),
    /// The value has the wrong type, or is out of range.
    #[error("{name} is {value:?}, but must be {expected}")]
    Value {
        /// The config.
        name: String,
        /// What was given.
        value: String,
        /// What is allowed.
        expected: String,
    },
    /// A key of a keystore or truststore is dynamic only for one listener.
    #[error("{0} needs a listener prefix to be set at run time: listener.name.NAME.{0}")]
    NeedsListenerPrefix(String),
    /// A secret that does not belong to a keystore or truststore.
    #[error(
        "{0} cannot be set at run time: among secrets, only those of a listener's keystore and truststore are \
         dynamic, as listener.name.NAME.ssl.…"
    )]
    StaticSecret(String),
    /// Kedge reads the config only when it starts.
    #[error("{0} cannot be set at run time yet: change it in the properties file and restart the broker")]
    ReadAtStart(String),
    /// The config is not dynamic in Kafka.
    #[error("{0} is not a broker config that can be set at run time")]
    NotDynamic(String),
    /// The config cannot be a default for all brokers.
    #[error("Cannot update these configs at default cluster level, broker id must be specified: {0}")]
    NeedsBrokerId(String),
    /// See [`validate_cleaner_memory`].
    #[error("the dedupe buffer leaves {bytes_each} bytes per cleaner thread, and each thread needs more than 1 MiB")]
    CleanerMemory {
        /// A thread's share of the buffer.
        bytes_each: i64,
    },
    /// See [`is_valid_broker_retention`].
    #[error("log.retention.ms must be unlimited (-1) or, greater than or equal to 1")]
    ZeroBrokerRetention,
    /// One change may at most halve or double a thread pool.
    #[error(
        "Dynamic thread count update validation failed for {name}={after}, value should {} the current value {before}",
        if after < before { "be at least half" } else { "not be greater than double" }
    )]
    ThreadCountStep {
        /// The config.
        name: String,
        /// The current number of threads.
        before: i64,
        /// The requested number.
        after: i64,
    },
    /// The two compaction lags of a topic contradict each other.
    #[error("min.compaction.lag.ms ({min}) is above max.compaction.lag.ms ({max})")]
    CompactionLags {
        /// `min.compaction.lag.ms`.
        min: i64,
        /// `max.compaction.lag.ms`.
        max: i64,
    },
}

/// Checks one topic config.
pub fn validate_topic_config(name: &str, value: &str) -> Result<(), InvalidConfig> {
    let key = topic_config(name).ok_or_else(|| InvalidConfig::UnknownTopicConfig(name.to_owned()));
    key.and_then(|key| validate(name, key, value))
}

/// Whether a broker can run with this `log.retention.ms`. A topic may have a retention of 0, but no broker starts with it.
pub fn is_valid_broker_retention(retention_ms: i64) -> bool {
    retention_ms != 0
}

/// Checks one dynamic broker config, of one broker or of all.
pub fn validate_broker_config(name: &str, value: &str, is_of_all: bool) -> Result<(), InvalidConfig> {
    if STORE_CONFIGS.contains(&name) {
        return Err(InvalidConfig::NeedsListenerPrefix(name.to_owned()));
    }
    if is_password(name) && !is_of_store(name) {
        return Err(InvalidConfig::StaticSecret(name.to_owned()));
    }
    // An unknown key with Kedge's prefix does not belong to a plugin.
    let is_ours = name.starts_with("kedge.") && broker_config(name).is_none();
    if READ_AT_START.contains(&of_listener(name).unwrap_or(name)) || is_ours {
        return Err(InvalidConfig::ReadAtStart(name.to_owned()));
    }
    let key = broker_config(name);
    let is_of_listener = of_listener(name).is_some_and(|name| !CLUSTER_LEVEL_LISTENER_CONFIGS.contains(&name));
    let is_of_one = is_of_listener || name == kedge_metadata_state::oldest_peer_version::APACHE_RELEASE;
    if is_of_all && (is_of_one || key.is_some_and(|key| PER_BROKER_CONFIGS.contains(key))) {
        return Err(InvalidConfig::NeedsBrokerId(name.to_owned()));
    }
    if name == "log.retention.ms" && value.trim().parse().is_ok_and(|ms| !is_valid_broker_retention(ms)) {
        return Err(InvalidConfig::ZeroBrokerRetention);
    }
    match key {
        Some(key) => validate(name, key, value),
        None if kafka_definitions::is_defined(name) => Err(InvalidConfig::NotDynamic(name.to_owned())),
        None => Ok(()),
    }
}

/// Checks a step of one of [`THREAD_COUNTS`](crate::THREAD_COUNTS), where both ends are known. The words are Apache's.
pub fn validate_thread_count(name: &str, before: Option<String>, after: Option<String>) -> Result<(), InvalidConfig> {
    let number = |value: Option<String>| value?.trim().parse::<i64>().ok();
    let (Some(before), Some(after)) = (number(before), number(after)) else { return Ok(()) };
    if after < before / 2 || after > before * 2 {
        return Err(InvalidConfig::ThreadCountStep { name: name.to_owned(), before, after });
    }
    Ok(())
}

/// Checks that each of `log.cleaner.threads` gets enough of `log.cleaner.dedupe.buffer.size`.
pub fn validate_cleaner_memory(buffer_bytes: i64, threads: i64) -> Result<(), InvalidConfig> {
    let bytes_each = buffer_bytes / threads.max(1);
    if bytes_each > 1 << 20 { Ok(()) } else { Err(InvalidConfig::CleanerMemory { bytes_each }) }
}

/// Checks what depends on two topic configs; `value` gives the override of a key, if there is one.
pub fn validate_topic_configs_together<'a>(value: &dyn Fn(&str) -> Option<&'a str>) -> Result<(), InvalidConfig> {
    let number = |name: &str| {
        let default = topic_config(name).map_or("0", |key| key.default);
        value(name).unwrap_or(default).trim().parse::<i64>().unwrap_or(0)
    };
    let (min, max) = (number("min.compaction.lag.ms"), number("max.compaction.lag.ms"));
    if min > max {
        return Err(InvalidConfig::CompactionLags { min, max });
    }
    Ok(())
}

fn wrong_value(name: &str, value: &str, expected: &str) -> InvalidConfig {
    InvalidConfig::Value { name: name.to_owned(), value: value.to_owned(), expected: expected.to_owned() }
}

/// Checks a value against the type and the allowed values of `key`.
pub fn validate(name: &str, key: &ConfigKey, value: &str) -> Result<(), InvalidConfig> {
    let trimmed = value.trim();
    let wrong = |expected: &str| Err(wrong_value(name, value, expected));
    let number = match key.config_type {
        Boolean => match trimmed.to_ascii_lowercase().as_str() {
            "true" | "false" => return Ok(()),
            _ => return wrong("true or false"),
        },
        Double => match trimmed.parse::<f64>() {
            Ok(number) if key.allowed == Fraction && !(0.0..=1.0).contains(&number) => return wrong("from 0 to 1"),
            Ok(number) if number.is_finite() => return Ok(()),
            _ => return wrong("a number"),
        },
        Short => match trimmed.parse::<i16>() {
            Ok(number) => i64::from(number),
            Err(_) => return wrong("a 16-bit integer"),
        },
        Int => match trimmed.parse::<i32>() {
            Ok(number) => i64::from(number),
            Err(_) => return wrong("a 32-bit integer"),
        },
        Long => match trimmed.parse::<i64>() {
            Ok(number) => number,
            Err(_) => return wrong("a 64-bit integer"),
        },
        Text | List | Class => return validate_text(name, key, value),
    };
    match key.allowed {
        AtLeast(min) if number < min => wrong(&format!("at least {min}")),
        Between(min, max) if !(min..=max).contains(&number) => wrong(&format!("from {min} to {max}")),
        GzipLevel if number != -1 && !(1..=9).contains(&number) => wrong("from 1 to 9, or -1"),
        _ => Ok(()),
    }
}

fn validate_text(name: &str, key: &ConfigKey, value: &str) -> Result<(), InvalidConfig> {
    let wrong = |expected: &str| Err(wrong_value(name, value, expected));
    match key.allowed {
        OneOf(values) if !values.contains(&value) => wrong(&format!("one of {}", values.join(", "))),
        EachOf(values) if !list_parts(value).all(|part| values.contains(&part)) => {
            wrong(&format!("a list of {}", values.join(", ")))
        }
        ThrottledReplicas if value.trim() != "*" && !list_parts(value).all(is_throttled_replica) => {
            wrong("'*' or a list of partition:broker")
        }
        KafkaVersion if kafka_definitions::allowed_instead("log.message.format.version", value).is_some() => {
            wrong("a Kafka version such as 3.0 or 3.0-IV1")
        }
        _ => Ok(()),
    }
}

fn is_throttled_replica(part: &str) -> bool {
    let is_number = |text: &str| !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit());
    part.split_once(':').is_some_and(|(partition, broker)| is_number(partition) && is_number(broker))
}
