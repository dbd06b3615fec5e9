//! The consumer's settings: what it reads, where it starts, and its group.

use std::time::Duration;

use kedge_net::connector::SharedConnector;

use crate::{Error, key_values::KeyValues, topic_filter::TopicFilter};

/// The default of `max.partition.fetch.bytes`.
pub const PARTITION_MAX_BYTES: i32 = 1024 * 1024;

/// Where to start in a partition that has no committed offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Begin {
    Earliest,
    Latest,
    /// `auto.offset.reset=none`: fail instead.
    Nowhere,
    At(i64),
}

/// Which records are consumed.
#[derive(Debug)]
pub enum Subscription {
    Topic(String),
    Pattern(TopicFilter),
    /// One partition, without a group.
    Partition(String, i32),
}

/// The settings of a consumer, from the command line and its properties.
#[derive(Debug)]
pub struct ConsumerOptions {
    pub servers: String,
    pub connector: SharedConnector,
    pub client_id: String,
    pub subscription: Subscription,
    pub begin: Begin,
    pub group: GroupSettings,
    pub read_committed: bool,
    /// None means no limit.
    pub max_messages: Option<u64>,
    pub timeout: Option<Duration>,
    pub partition_max_bytes: i32,
    pub checks_crcs: bool,
}

/// A group's name, timeouts and intervals.
#[derive(Clone, Debug)]
pub struct GroupSettings {
    pub name: String,
    /// How often offsets are committed. None if auto-commit is disabled.
    pub commit_interval: Option<Duration>,
    pub session_timeout: Duration,
    pub rebalance_timeout: Duration,
    pub heartbeat_interval: Duration,
}

impl GroupSettings {
    /// Reads the settings from a consumer's properties. `commits` is the default of `enable.auto.commit`.
    pub fn of(name: String, consumer: &KeyValues, commits: bool) -> Result<GroupSettings, Error> {
        let commit_interval = consumer.millis("auto.commit.interval.ms", 5_000)?.max(Duration::from_millis(1));
        Ok(GroupSettings {
            name,
            commit_interval: consumer.flag("enable.auto.commit").unwrap_or(commits).then_some(commit_interval),
            session_timeout: consumer.millis("session.timeout.ms", 45_000)?,
            rebalance_timeout: consumer.millis("max.poll.interval.ms", 300_000)?,
            heartbeat_interval: consumer.millis("heartbeat.interval.ms", 3_000)?.max(Duration::from_millis(10)),
        })
    }
}

/// Parses a value of `isolation.level`. The default is `read_uncommitted`.
pub fn is_read_committed(isolation_level: Option<&str>) -> Result<bool, Error> {
    match isolation_level {
        Some("read_committed") => Ok(true),
        Some("read_uncommitted") | None => Ok(false),
        Some(other) => Err(Error::invalid_value(
            "isolation.level",
            other,
            "String must be one of: read_committed, read_uncommitted",
        )),
    }
}
