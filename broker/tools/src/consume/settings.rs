//! What a consumer is to read, and how.

use std::time::Duration;

use kedge_net::connector::SharedConnector;

use crate::{
    ToolError,
    key_values::{KeyValues, invalid_value},
    topic_filter::TopicFilter,
};

/// The default of `max.partition.fetch.bytes`.
pub(crate) const PARTITION_MAX_BYTES: i32 = 1024 * 1024;

/// Where to begin where there is no committed offset.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Begin {
    Earliest,
    Latest,
    /// `auto.offset.reset=none`: nowhere.
    Nowhere,
    At(i64),
}

/// Which records are consumed.
#[derive(Debug)]
pub(crate) enum Subscription {
    Topic(String),
    Pattern(TopicFilter),
    /// One partition, without a group.
    Partition(String, i32),
}

/// What the flags ask for.
#[derive(Debug)]
pub(crate) struct Order {
    pub(crate) servers: String,
    pub(crate) connector: SharedConnector,
    pub(crate) client_id: String,
    pub(crate) subscription: Subscription,
    pub(crate) begin: Begin,
    pub(crate) group: GroupSettings,
    pub(crate) read_committed: bool,
    /// None: for ever.
    pub(crate) max_messages: Option<u64>,
    pub(crate) timeout: Option<Duration>,
    pub(crate) partition_max_bytes: i32,
    pub(crate) checks_crcs: bool,
}

/// A group's name and times.
#[derive(Clone, Debug)]
pub(crate) struct GroupSettings {
    pub(super) name: String,
    /// How often offsets are committed; nothing when they are not kept.
    pub(super) commit_interval: Option<Duration>,
    pub(super) session_timeout: Duration,
    pub(super) rebalance_timeout: Duration,
    pub(super) heartbeat_interval: Duration,
}

impl GroupSettings {
    /// From a consumer's properties. `commits` is the default of `enable.auto.commit`.
    pub(crate) fn of(name: String, consumer: &KeyValues, commits: bool) -> Result<GroupSettings, ToolError> {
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

/// What a value of `isolation.level` means.
pub(crate) fn is_read_committed(isolation_level: Option<&str>) -> Result<bool, ToolError> {
    match isolation_level {
        Some("read_committed") => Ok(true),
        Some("read_uncommitted") | None => Ok(false),
        Some(other) => {
            Err(invalid_value("isolation.level", other, "String must be one of: read_committed, read_uncommitted"))
        }
    }
}
