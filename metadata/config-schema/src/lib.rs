//! Config keys as Kafka defines them: type, default, allowed values, and the broker property a topic config falls
//! back to (`LogConfig`, `ServerTopicConfigSynonyms`, `DynamicBrokerConfig`).
//!
//! Topic keys are complete: an unknown one is refused, as by Kafka. Broker keys are those that Kafka lets change at run time, but for
//! JAAS text and listeners. A broker config that Kafka does not define is a plugin's: its name and value are stored as they are.
//!
//! [`log_config`] has the values that a log obeys, and [`kafka_definitions`] the keys of a broker's properties file. This crate is pure.
//! The controller, the log and the properties file share it, so that none of them depends on another.

mod duration;
pub mod group_configs;
pub mod kafka_definitions;
pub mod log_config;
mod validation;

pub use duration::duration_ms;
pub use validation::{
    InvalidConfig, is_valid_broker_retention, validate, validate_broker_config, validate_cleaner_memory,
    validate_thread_count, validate_topic_config, validate_topic_configs_together,
};

/// A config value's type (Kafka's `ConfigDef.Type`).
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ConfigType {
    /// `true` or `false`, in any case.
    Boolean,
    /// 16 bits.
    Short,
    /// 32 bits.
    Int,
    /// 64 bits.
    Long,
    /// A decimal number.
    Double,
    /// Text.
    String,
    /// Comma-separated texts; the only type that APPEND and SUBTRACT work on.
    List,
    /// The name of a Java class.
    Class,
}

/// Which values are allowed.
#[derive(Clone, Copy, Debug, PartialEq)]
enum Allowed {
    Any,
    AtLeast(i64),
    Between(i64, i64),
    /// From 0 to 1.
    Fraction,
    OneOf(&'static [&'static str]),
    EachOf(&'static [&'static str]),
    /// 1 to 9, or −1 for the library's default.
    GzipLevel,
    /// `partition:broker` pairs, or `*`.
    ThrottledReplicas,
    /// A Kafka release such as `3.0-IV1`.
    KafkaVersion,
}

/// How a broker property's number becomes the topic config's.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Conversion {
    /// It is the same.
    Same,
    /// Hours to milliseconds.
    HoursToMs,
    /// Minutes to milliseconds.
    MinutesToMs,
}

impl Conversion {
    /// The topic config's value for a broker property's; unchanged if it is not a number.
    pub fn convert(self, value: &str) -> String {
        match value.trim().parse::<i64>() {
            Ok(number) if self != Conversion::Same => number.saturating_mul(self.factor()).to_string(),
            _ => value.to_owned(),
        }
    }

    /// What the number is multiplied by.
    pub fn factor(self) -> i64 {
        match self {
            Conversion::Same => 1,
            Conversion::HoursToMs => 3_600_000,
            Conversion::MinutesToMs => 60_000,
        }
    }
}

/// Which clusters have a config.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Availability {
    Always,
    /// Those that follow Kafka 4. On the others, Apache Kafka 3 may still have to read the config.
    Kafka4,
    /// The same, but it has no default to describe.
    Kafka4Internal,
}

/// One config key.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct ConfigKey {
    /// Its name.
    pub name: &'static str,
    /// Its type.
    pub config_type: ConfigType,
    /// The value without any override.
    pub default: &'static str,
    allowed: Allowed,
    availability: Availability,
    /// Broker properties that give the value where the topic does not, most specific first.
    pub synonyms: &'static [(&'static str, Conversion)],
}

impl ConfigKey {
    /// Whether Kafka 3.9 lacks it.
    pub fn needs_kafka_4(&self) -> bool {
        self.availability != Availability::Always
    }

    /// Whether it is described for a topic that does not set it.
    pub fn has_visible_default(&self, follows_kafka_4: bool) -> bool {
        self.availability == Availability::Always || (follows_kafka_4 && self.availability == Availability::Kafka4)
    }

    const fn only(self, availability: Availability) -> ConfigKey {
        ConfigKey { availability, ..self }
    }
}

const fn key(
    name: &'static str,
    config_type: ConfigType,
    default: &'static str,
    allowed: Allowed,
    synonyms: &'static [(&'static str, Conversion)],
) -> ConfigKey {
    ConfigKey { name, config_type, default, allowed, availability: Availability::Always, synonyms }
}

use Allowed::{Any, AtLeast, Between, EachOf, Fraction, GzipLevel, KafkaVersion, OneOf, ThrottledReplicas};
use ConfigType::{Boolean, Class, Double, Int, List, Long, Short, String as Text};
use Conversion::{HoursToMs, MinutesToMs, Same};

const MAX_LONG: &str = "9223372036854775807";

/// A segment size without the minimum that Kafka 4 has for `segment.bytes`, over which it takes precedence.
pub const INTERNAL_SEGMENT_BYTES: &str = "internal.segment.bytes";
/// Whether share groups may use the topic as their dead-letter queue.
pub const DEAD_LETTER_ENABLE: &str = "errors.deadletterqueue.group.enable";
const MAX_DECOMPRESSED: &str = "max.decompressed.message.bytes";

/// The topic configs, by name: all of Kafka 3.9, and those of Kafka 4.4 that belong to Kedge's features.
pub const TOPIC_CONFIGS: &[ConfigKey] = &[
    key("cleanup.policy", List, "delete", EachOf(&["compact", "delete"]), &[("log.cleanup.policy", Same)]),
    key("compression.gzip.level", Int, "-1", GzipLevel, &[("compression.gzip.level", Same)]),
    key("compression.lz4.level", Int, "9", Between(1, 17), &[("compression.lz4.level", Same)]),
    key("compression.type", Text, "producer", OneOf(COMPRESSION_TYPES), &[("compression.type", Same)]),
    key("compression.zstd.level", Int, "3", Between(-131_072, 22), &[("compression.zstd.level", Same)]),
    key("delete.retention.ms", Long, "86400000", AtLeast(0), &[("log.cleaner.delete.retention.ms", Same)]),
    key(DEAD_LETTER_ENABLE, Boolean, "false", Any, &[]).only(Availability::Kafka4),
    key("file.delete.delay.ms", Long, "60000", AtLeast(0), &[("log.segment.delete.delay.ms", Same)]),
    key("flush.messages", Long, MAX_LONG, AtLeast(1), &[("log.flush.interval.messages", Same)]),
    key("flush.ms", Long, MAX_LONG, AtLeast(0), FLUSH_MS),
    key("follower.replication.throttled.replicas", List, "", ThrottledReplicas, &[]),
    key("index.interval.bytes", Int, "4096", AtLeast(0), &[("log.index.interval.bytes", Same)]),
    key(INTERNAL_SEGMENT_BYTES, Int, "1073741824", AtLeast(14), &[]).only(Availability::Kafka4Internal),
    key("leader.replication.throttled.replicas", List, "", ThrottledReplicas, &[]),
    key("local.retention.bytes", Long, "-2", AtLeast(-2), &[("log.local.retention.bytes", Same)]),
    key("local.retention.ms", Long, "-2", AtLeast(-2), &[("log.local.retention.ms", Same)]),
    key("max.compaction.lag.ms", Long, MAX_LONG, AtLeast(1), &[("log.cleaner.max.compaction.lag.ms", Same)]),
    key(MAX_DECOMPRESSED, Int, "2147483639", Between(1, 2_147_483_639), &[(MAX_DECOMPRESSED, Same)])
        .only(Availability::Kafka4),
    key("max.message.bytes", Int, "1048588", AtLeast(0), &[("message.max.bytes", Same)]),
    key("message.downconversion.enable", Boolean, "true", Any, &[("log.message.downconversion.enable", Same)]),
    key("message.format.version", Text, "3.0-IV1", KafkaVersion, &[("log.message.format.version", Same)]),
    key("message.timestamp.after.max.ms", Long, MAX_LONG, AtLeast(0), &[("log.message.timestamp.after.max.ms", Same)]),
    key(
        "message.timestamp.before.max.ms",
        Long,
        MAX_LONG,
        AtLeast(0),
        &[("log.message.timestamp.before.max.ms", Same)],
    ),
    key(
        "message.timestamp.difference.max.ms",
        Long,
        MAX_LONG,
        AtLeast(0),
        &[("log.message.timestamp.difference.max.ms", Same)],
    ),
    key(
        "message.timestamp.type",
        Text,
        "CreateTime",
        OneOf(&["CreateTime", "LogAppendTime"]),
        &[("log.message.timestamp.type", Same)],
    ),
    key("min.cleanable.dirty.ratio", Double, "0.5", Fraction, &[("log.cleaner.min.cleanable.ratio", Same)]),
    key("min.compaction.lag.ms", Long, "0", AtLeast(0), &[("log.cleaner.min.compaction.lag.ms", Same)]),
    key("min.insync.replicas", Int, "1", AtLeast(1), &[("min.insync.replicas", Same)]),
    key("preallocate", Boolean, "false", Any, &[("log.preallocate", Same)]),
    key("remote.log.copy.disable", Boolean, "false", Any, &[]),
    key("remote.log.delete.on.disable", Boolean, "false", Any, &[]),
    key("remote.storage.enable", Boolean, "false", Any, &[]),
    key("retention.bytes", Long, "-1", Any, &[("log.retention.bytes", Same)]),
    key("retention.ms", Long, "604800000", AtLeast(-1), RETENTION_MS),
    key("segment.bytes", Int, "1073741824", AtLeast(14), &[("log.segment.bytes", Same)]),
    key("segment.index.bytes", Int, "10485760", AtLeast(4), &[("log.index.size.max.bytes", Same)]),
    key("segment.jitter.ms", Long, "0", AtLeast(0), SEGMENT_JITTER_MS),
    key("segment.ms", Long, "604800000", AtLeast(1), SEGMENT_MS),
    key("unclean.leader.election.enable", Boolean, "false", Any, &[("unclean.leader.election.enable", Same)]),
];

const COMPRESSION_TYPES: &[&str] = &["uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"];
const FLUSH_MS: &[(&str, Conversion)] = &[("log.flush.interval.ms", Same), ("log.flush.scheduler.interval.ms", Same)];
const RETENTION_MS: &[(&str, Conversion)] =
    &[("log.retention.ms", Same), ("log.retention.minutes", MinutesToMs), ("log.retention.hours", HoursToMs)];
const SEGMENT_JITTER_MS: &[(&str, Conversion)] = &[("log.roll.jitter.ms", Same), ("log.roll.jitter.hours", HoursToMs)];
const SEGMENT_MS: &[(&str, Conversion)] = &[("log.roll.ms", Same), ("log.roll.hours", HoursToMs)];

/// The configs of a subscription to client metrics.
pub const CLIENT_METRICS_CONFIGS: &[ConfigKey] = &[
    key("interval.ms", Int, "300000", Any, &[]),
    key("match", List, "", Any, &[]),
    key("metrics", List, "", Any, &[]),
];

/// Broker configs that may be set at run time and are no topic config's synonym.
const BROKER_CONFIGS: &[ConfigKey] = &[
    key("background.threads", Int, "10", AtLeast(1), &[]),
    key("errors.deadletterqueue.auto.create.topics.enable", Boolean, "false", Any, &[]),
    key("errors.deadletterqueue.topic.name.prefix", Text, "dlq.", Any, &[]),
    key("follower.replication.throttled.rate", Long, MAX_LONG, AtLeast(0), &[]),
    key("group.consumer.assignment.interval.ms", Int, "1000", AtLeast(0), &[]),
    key("group.share.assignment.interval.ms", Int, "1000", AtLeast(0), &[]),
    key("group.streams.assignment.interval.ms", Int, "1000", AtLeast(0), &[]),
    key("leader.replication.throttled.rate", Long, MAX_LONG, AtLeast(0), &[]),
    key("log.cleaner.backoff.ms", Long, "15000", AtLeast(0), &[]),
    key("log.cleaner.dedupe.buffer.size", Long, "134217728", Any, &[]),
    key("log.cleaner.io.buffer.load.factor", Double, "0.9", Any, &[]),
    key("log.cleaner.io.buffer.size", Int, "524288", AtLeast(0), &[]),
    key("log.cleaner.io.max.bytes.per.second", Double, "1.7976931348623157E308", Any, &[]),
    key("log.cleaner.threads", Int, "1", AtLeast(1), &[]),
    key("max.connection.creation.rate", Int, "2147483647", AtLeast(0), &[]),
    key("max.connections", Int, "2147483647", AtLeast(0), &[]),
    key("max.connections.per.ip", Int, "2147483647", AtLeast(0), &[]),
    key("max.connections.per.ip.overrides", Text, "", Any, &[]),
    key("metric.reporters", List, "", Any, &[]),
    key("num.io.threads", Int, "8", AtLeast(1), &[]),
    key("num.network.threads", Int, "3", AtLeast(1), &[]),
    key("num.recovery.threads.per.data.dir", Int, "1", AtLeast(1), &[]),
    key("num.replica.fetchers", Int, "1", AtLeast(1), &[]),
    key("producer.id.expiration.ms", Int, "86400000", AtLeast(1), &[]),
    key("remote.fetch.max.wait.ms", Int, "500", AtLeast(1), &[]),
    key("remote.log.index.file.cache.total.size.bytes", Long, "1073741824", AtLeast(1), &[]),
    key("remote.log.manager.copy.max.bytes.per.second", Long, MAX_LONG, AtLeast(1), &[]),
    key("remote.log.manager.fetch.max.bytes.per.second", Long, MAX_LONG, AtLeast(1), &[]),
    key("replica.alter.log.dirs.io.max.bytes.per.second", Long, MAX_LONG, AtLeast(0), &[]),
    key("transaction.partition.verification.enable", Boolean, "true", Any, &[]),
];

/// Broker configs that may be set at run time for one broker, and not for all.
const PER_BROKER_CONFIGS: &[ConfigKey] = &[
    key("cordoned.log.dirs", List, "", Any, &[]),
    key("sasl.enabled.mechanisms", List, "GSSAPI", Any, &[]),
    key("sasl.kerberos.kinit.cmd", Text, "/usr/bin/kinit", Any, &[]),
    key("sasl.kerberos.min.time.before.relogin", Long, "60000", Any, &[]),
    key("sasl.kerberos.principal.to.local.rules", List, "DEFAULT", Any, &[]),
    key("sasl.kerberos.service.name", Text, "", Any, &[]),
    key("sasl.kerberos.ticket.renew.jitter", Double, "0.05", Any, &[]),
    key("sasl.kerberos.ticket.renew.window.factor", Double, "0.8", Any, &[]),
    key("sasl.login.refresh.buffer.seconds", Short, "300", Any, &[]),
    key("sasl.login.refresh.min.period.seconds", Short, "60", Any, &[]),
    key("sasl.login.refresh.window.factor", Double, "0.8", Any, &[]),
    key("sasl.login.refresh.window.jitter", Double, "0.05", Any, &[]),
    key("sasl.mechanism.inter.broker.protocol", Text, "GSSAPI", Any, &[]),
    key("ssl.cipher.suites", List, "", Any, &[]),
    key("ssl.client.auth", Text, "none", OneOf(&["required", "requested", "none"]), &[]),
    key("ssl.enabled.protocols", List, "TLSv1.2,TLSv1.3", Any, &[]),
    key("ssl.endpoint.identification.algorithm", Text, "https", Any, &[]),
    key("ssl.engine.factory.class", Class, "", Any, &[]),
    key("ssl.keymanager.algorithm", Text, "SunX509", Any, &[]),
    key("ssl.protocol", Text, "TLSv1.3", Any, &[]),
    key("ssl.provider", Text, "", Any, &[]),
    key("ssl.secure.random.implementation", Text, "", Any, &[]),
    key("ssl.trustmanager.algorithm", Text, "PKIX", Any, &[]),
];

/// The same, but only for one listener, as `listener.name.NAME.` and the key.
const PER_LISTENER_CONFIGS: &[ConfigKey] = &[
    key("ssl.keystore.location", Text, "", Any, &[]),
    key("ssl.keystore.type", Text, "JKS", Any, &[]),
    key("ssl.truststore.location", Text, "", Any, &[]),
    key("ssl.truststore.type", Text, "JKS", Any, &[]),
];

/// What a listener may have in common on all brokers.
const CLUSTER_LEVEL_LISTENER_CONFIGS: [&str; 3] =
    ["max.connections", "max.connection.creation.rate", "num.network.threads"];

/// Configs that Apache keeps encrypted, also under the names of listeners and mechanisms.
const PASSWORDS: &[&str] = &[
    "sasl.jaas.config",
    "ssl.key.password",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.password",
    "ssl.truststore.certificates",
    "ssl.truststore.password",
];

/// The configs of an existing listener that can be changed at run time, as in Kafka. The mapping of certificates to
/// principals, and whether certificates are required, stay as in the properties file. Otherwise anybody who may alter
/// configs could authenticate as any principal.
pub const STORE_CONFIGS: [&str; 10] = [
    "ssl.keystore.type",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.keystore.key",
    "ssl.keystore.certificate.chain",
    "ssl.key.password",
    "ssl.truststore.type",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.certificates",
];

/// Whether it is one of [`STORE_CONFIGS`], behind a listener's name.
pub fn is_of_store(name: &str) -> bool {
    of_listener(name).is_some_and(|key| STORE_CONFIGS.contains(&key))
}

/// Whether the value of this broker config is a password.
pub fn is_password(name: &str) -> bool {
    PASSWORDS.iter().any(|password| name.ends_with(password))
}

/// The configs that Apache Kafka applies on a running broker. An operator would wrongly assume that Kedge applies them
/// too.
const READ_AT_START: &[&str] =
    &["advertised.listeners", "listener.security.protocol.map", "listeners", "principal.builder.class"];

/// The thread counts that a running Apache Kafka broker may at most halve or double in one change (`DynamicThreadPool`,
/// `LogCleaner`). After a larger step, it applies none of the resource's configs, nor any later change of them.
pub const THREAD_COUNTS: [&str; 5] = [
    "background.threads",
    "log.cleaner.threads",
    "num.io.threads",
    "num.recovery.threads.per.data.dir",
    "num.replica.fetchers",
];

/// Topic configs whose broker property is read at start only.
const STATIC_SYNONYMS: &[&str] = &["log.message.format.version"];

/// A topic config by name.
pub fn topic_config(name: &str) -> Option<&'static ConfigKey> {
    TOPIC_CONFIGS.iter().find(|key| key.name == name)
}

/// Kedge's own dynamic keys: the oldest peer version, and the settings of automatic rebalancing.
const OWN_CONFIGS: &[ConfigKey] = &[
    key(kedge_metadata_state::oldest_peer_version::APACHE_RELEASE, Text, "3.7", KafkaVersion, &[]),
    key("kedge.balance.disk.max.percent", Int, "80", AtLeast(1), &[]),
    key("kedge.balance.enable", Boolean, "false", Any, &[]),
    key("kedge.balance.lost.after.ms", Long, "1800000", AtLeast(0), &[]),
    key("kedge.balance.margin.percent", Int, "10", AtLeast(1), &[]),
    key("kedge.balance.moves.per.broker", Int, "5", AtLeast(1), &[]),
    key("kedge.balance.stuck.after.ms", Long, "600000", AtLeast(60_000), &[]),
    // The balancer's own note of what it has under way.
    key("kedge.balance.takes", List, "", Any, &[]),
];

/// What a broker config is checked against: its own definition, or that of the topic config it is the default of.
/// Properties in hours and minutes cannot be set at run time.
pub fn broker_config(name: &str) -> Option<&'static ConfigKey> {
    if let Some(name) = of_listener(name) {
        return broker_config(name).or_else(|| PER_LISTENER_CONFIGS.iter().find(|key| key.name == name));
    }
    BROKER_CONFIGS.iter().chain(PER_BROKER_CONFIGS).chain(OWN_CONFIGS).find(|key| key.name == name).or_else(|| {
        let is_synonym = |key: &&ConfigKey| key.synonyms.contains(&(name, Same)) && !STATIC_SYNONYMS.contains(&name);
        TOPIC_CONFIGS.iter().find(is_synonym)
    })
}

/// The key in `listener.name.NAME.KEY`.
fn of_listener(name: &str) -> Option<&str> {
    name.strip_prefix("listener.name.")?.split_once('.').map(|(_, key)| key)
}

/// A list's parts, trimmed; an empty text is an empty list.
pub fn list_parts(value: &str) -> impl Iterator<Item = &str> {
    value.split(',').map(str::trim).filter(|part| !part.is_empty())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_is_sorted_and_every_default_is_valid() {
        assert!(TOPIC_CONFIGS.is_sorted_by_key(|key| key.name));
        assert_eq!(TOPIC_CONFIGS.len(), 39);
        for key in TOPIC_CONFIGS.iter().chain(BROKER_CONFIGS).chain(PER_BROKER_CONFIGS) {
            assert_eq!(validate(key.name, key, key.default), Ok(()), "{}", key.name);
        }
    }

    #[test]
    fn values() {
        let cases = [
            ("cleanup.policy", "compact,delete", true),
            ("cleanup.policy", "compact, delete", true),
            ("cleanup.policy", "keep", false),
            ("compression.gzip.level", "0", false),
            ("compression.gzip.level", "-1", true),
            ("compression.type", "zstd", true),
            ("compression.type", "none", false),
            ("compression.zstd.level", "23", false),
            ("follower.replication.throttled.replicas", "0:1,1:2", true),
            ("follower.replication.throttled.replicas", "*", true),
            ("follower.replication.throttled.replicas", "0-1", false),
            ("max.message.bytes", "2147483648", false),
            ("message.format.version", "0.11.0-IV2", true),
            ("message.format.version", "newest", false),
            ("message.format.version", "9.9", false),
            ("message.timestamp.type", "LogAppendTime", true),
            ("message.timestamp.type", "logappendtime", false),
            ("min.cleanable.dirty.ratio", "1.1", false),
            ("min.insync.replicas", "0", false),
            ("min.insync.replicas", " 2 ", true),
            ("preallocate", "TRUE", true),
            ("preallocate", "yes", false),
            ("remote.storage.enable", "yes", false),
            ("remote.storage.enable", "false", true),
            ("retention.ms", "-1", true),
            ("retention.ms", "-2", false),
            ("segment.bytes", "13", false),
            ("no.such.key", "1", false),
        ];
        for (name, value, expected) in cases {
            assert_eq!(validate_topic_config(name, value).is_ok(), expected, "{name}={value}");
        }
    }

    #[test]
    fn broker_keys_are_dynamic_ones_only() {
        for (name, value, expected) in [
            ("log.retention.ms", "1000", true),
            ("log.retention.ms", "-7", false),
            ("log.retention.ms", "0", false),
            ("log.retention.hours", "1", false),
            ("log.message.format.version", "3.0", false),
            ("unclean.leader.election.enable", "true", true),
            ("num.io.threads", "0", false),
            ("node.id", "1", false),
            ("log.dirs", "/tmp", false),
            ("listener.name.external.ssl.keystore.location", "/a", true),
            ("listener.name.external.ssl.keystore.password", "a", true),
            ("listener.name.external.scram-sha-256.sasl.jaas.config", "a", false),
            // Kafka stores what it does not know, and a listener has no log.dirs.
            ("listener.name.external.log.dirs", "/a", true),
            ("com.example.plugin.rate", "any text", true),
            ("listener.name.external.plugin.rate", "5", true),
            ("listener.name.external.listeners", "PLAINTEXT://:1", false),
            ("kedge.admin.listen", "", false),
        ] {
            assert_eq!(validate_broker_config(name, value, false).is_ok(), expected, "{name}={value}");
        }
    }

    /// The list is made by Apache's own classes: what a running broker lets be set, for whom, its type and default.
    #[test]
    fn what_apache_takes_at_run_time_is_taken() {
        for row in include_str!("kafka-3.9.2-dynamic-broker-configs.txt").lines() {
            let [name, mode, type_name, default] = row.split('\t').collect::<Vec<_>>()[..] else { panic!("{row}") };
            let value = match (default, type_name) {
                ("null", "STRING" | "CLASS" | "PASSWORD") => "",
                ("null", _) => "1",
                (default, _) => default,
            };
            let is_taken = |name: &str, is_of_all| validate_broker_config(name, value, is_of_all).is_ok();
            let is_refused_here = PASSWORDS.contains(&name) || READ_AT_START.contains(&name);
            assert_eq!(is_taken(name, false), !is_refused_here && mode != "per-listener", "{row}");
            assert_eq!(is_taken(name, true), !is_refused_here && mode == "cluster-wide", "{row}");
            let of_listener = format!("listener.name.external.{name}");
            assert_eq!(is_taken(&of_listener, false), !is_refused_here || STORE_CONFIGS.contains(&name), "{row}");
            let Some(key) = broker_config(&of_listener) else { continue };
            assert_eq!(format!("{:?}", key.config_type).to_uppercase(), type_name, "{row}");
            assert!(default == "null" || default == key.default, "{row}: {}", key.default);
        }
    }
}
