//! The configs of a group, as Kafka 4.4's `GroupConfig` defines them.

use std::ops::RangeInclusive;

use crate::{
    Allowed::{Any, OneOf},
    ConfigKey,
    ConfigType::{self, Boolean, String as Text},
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

/// The client tags that the members of a streams group should have. The broker property with the prefix `group.` is its default.
pub const RACK_AWARE_TAGS: &str = "streams.rack.aware.assignment.tags";
/// The only number that can exceed an `int`.
pub const RECOVERY_LAG: &str = "streams.acceptable.recovery.lag";

/// The configs that Kafka 4.4 describes only for a group that has them, because they are for warm-up tasks, which it does not assign yet.
pub const UNLISTED: [&str; 3] = [RECOVERY_LAG, "streams.num.warmup.replicas", "streams.task.offset.interval.ms"];

const MAX_INT: i64 = i32::MAX as i64;

/// The group configs that are numbers, each with its default and its range on a broker that has default settings.
pub const NUMBERS: &[(&str, i64, RangeInclusive<i64>)] = &[
    ("consumer.assignment.interval.ms", 1_000, 0..=15_000),
    ("consumer.heartbeat.interval.ms", 5_000, 5_000..=15_000),
    ("consumer.session.timeout.ms", 45_000, 45_000..=60_000),
    ("share.assignment.interval.ms", 1_000, 0..=15_000),
    (DELIVERY_COUNT_LIMIT, 5, 2..=10),
    ("share.heartbeat.interval.ms", 5_000, 5_000..=15_000),
    (RECORD_LOCKS, 2_000, 100..=4_000),
    (LOCK_DURATION, 30_000, 15_000..=60_000),
    ("share.session.timeout.ms", 45_000, 45_000..=60_000),
    (RECOVERY_LAG, 10_000, 0..=i64::MAX),
    ("streams.assignment.interval.ms", 1_000, 0..=15_000),
    ("streams.heartbeat.interval.ms", 5_000, 5_000..=15_000),
    ("streams.initial.rebalance.delay.ms", 3_000, 0..=MAX_INT),
    ("streams.num.standby.replicas", 0, 0..=2),
    ("streams.num.warmup.replicas", 2, 0..=20),
    ("streams.session.timeout.ms", 45_000, 45_000..=60_000),
    ("streams.task.offset.interval.ms", 60_000, 15_000..=MAX_INT),
];

/// The names of the broker properties for the default, the lowest and the highest value of one of the [`NUMBERS`]. Not every bound has one.
pub fn broker_properties(name: &str) -> [String; 3] {
    let (kind, rest) = name.split_once('.').unwrap_or_default();
    let bound = |end: &str| format!("group.{kind}.{end}.{}", rest.trim_start_matches("num."));
    [format!("group.{name}"), bound("min"), bound("max")]
}

/// The group configs that have no broker property.
pub const OTHERS: &[ConfigKey] = &[
    key(DEAD_LETTER_COPY, Boolean, "false", Any, &[]),
    key(DEAD_LETTER_TOPIC, Text, "", Any, &[]),
    key(OFFSET_RESET, Text, "latest", Any, &[]),
    key(ISOLATION_LEVEL, Text, "read_uncommitted", OneOf(&["read_committed", "read_uncommitted"]), &[]),
    key(RENEW_ENABLE, Boolean, "true", Any, &[]),
    key("streams.assignor.name", Text, "sticky", OneOf(&["sticky"]), &[]),
];

/// The names of all group configs.
pub fn names() -> impl Iterator<Item = &'static str> {
    NUMBERS.iter().map(|(name, ..)| *name).chain([RACK_AWARE_TAGS]).chain(OTHERS.iter().map(|key| key.name))
}

/// The type of a group config.
pub fn config_type(name: &str) -> ConfigType {
    match name {
        RACK_AWARE_TAGS => ConfigType::List,
        RECOVERY_LAG => ConfigType::Long,
        _ => other(name).map_or(ConfigType::Int, |key| key.config_type),
    }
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
