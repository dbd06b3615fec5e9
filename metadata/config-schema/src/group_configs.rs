//! The configs of a group, as Kafka 4.4's `GroupConfig` defines them.

use crate::{
    Allowed::{Any, OneOf},
    ConfigKey,
    ConfigType::{Boolean, String as Text},
    duration_ms, key,
};

/// How long a member of a share group has to acknowledge a record.
pub const LOCK_DURATION: &str = "share.record.lock.duration.ms";
/// How often a record is delivered at most.
pub const DELIVERY_COUNT_LIMIT: &str = "share.delivery.count.limit";
/// How many records of one partition may be in flight.
pub const RECORD_LOCKS: &str = "share.partition.max.record.locks";
/// Whether a member may renew a lock.
pub const RENEW_ENABLE: &str = "share.renew.acknowledge.enable";
/// Whether the records of open and aborted transactions are delivered.
pub const ISOLATION_LEVEL: &str = "share.isolation.level";
/// Where the group begins to read a partition.
pub const OFFSET_RESET: &str = "share.auto.offset.reset";
/// The group's dead-letter queue.
pub const DEAD_LETTER_TOPIC: &str = "errors.deadletterqueue.topic.name";
/// Whether a dead letter has the key and the value of its record.
pub const DEAD_LETTER_COPY: &str = "errors.deadletterqueue.copy.record.enable";

/// The group configs that are numbers. The broker property with the prefix `group.` is the default of each.
pub const NUMBERS: [&str; 9] = [
    "consumer.assignment.interval.ms",
    "consumer.heartbeat.interval.ms",
    "consumer.session.timeout.ms",
    "share.assignment.interval.ms",
    DELIVERY_COUNT_LIMIT,
    "share.heartbeat.interval.ms",
    RECORD_LOCKS,
    LOCK_DURATION,
    "share.session.timeout.ms",
];

/// The other group configs, which have no broker property.
pub const OTHERS: &[ConfigKey] = &[
    key(DEAD_LETTER_COPY, Boolean, "false", Any, &[]),
    key(DEAD_LETTER_TOPIC, Text, "", Any, &[]),
    key(OFFSET_RESET, Text, "latest", Any, &[]),
    key(ISOLATION_LEVEL, Text, "read_uncommitted", OneOf(&["read_committed", "read_uncommitted"]), &[]),
    key(RENEW_ENABLE, Boolean, "true", Any, &[]),
];

/// The names of all group configs.
pub fn names() -> impl Iterator<Item = &'static str> {
    NUMBERS.into_iter().chain(OTHERS.iter().map(|key| key.name))
}

/// The definition of one of the [`OTHERS`].
pub fn other(name: &str) -> Option<&'static ConfigKey> {
    OTHERS.iter().find(|key| key.name == name)
}

/// A value of [`OFFSET_RESET`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OffsetReset {
    /// The start of the log.
    Earliest,
    /// Its end.
    Latest,
    /// The first record that is at most this many milliseconds old.
    ByDuration(i64),
}

impl OffsetReset {
    /// None if the text is not valid.
    pub fn parse(text: &str) -> Option<OffsetReset> {
        match text {
            "earliest" => Some(OffsetReset::Earliest),
            "latest" => Some(OffsetReset::Latest),
            _ => duration_ms(text.strip_prefix("by_duration:")?).filter(|ms| *ms >= 0).map(OffsetReset::ByDuration),
        }
    }
}
