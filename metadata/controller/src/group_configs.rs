//! Group configs (KIP-848): a group's own timeouts and intervals for the consumer protocol, validated as by Kafka 4's `GroupConfig`.
//!
//! They exist only while `group.version` is 1. ZooKeeper has no place for them, and Apache Kafka 3.9 does not know the resource type: it
//! would write type 0 into its snapshots, which Kedge cannot load.

use std::ops::RangeInclusive;

use kedge_metadata_state::{ErrorCode, Image, image::ConfigResourceType};

use crate::{ApiError, ApiResult, zookeeper_limits};

const SESSION_TIMEOUT: &str = "consumer.session.timeout.ms";
const HEARTBEAT_INTERVAL: &str = "consumer.heartbeat.interval.ms";
const ASSIGNMENT_INTERVAL: &str = "consumer.assignment.interval.ms";

/// Every group config. The broker property with the prefix `group.` is its default.
pub const GROUP_CONFIGS: [&str; 3] = [ASSIGNMENT_INTERVAL, HEARTBEAT_INTERVAL, SESSION_TIMEOUT];

/// The controller's `group.consumer.*` properties.
#[derive(Clone, Debug)]
pub struct GroupConfigSettings {
    /// The session timeout of a group without its own.
    pub session_timeout_ms: i32,
    /// The session timeouts that a group may be given.
    pub session_timeout_range_ms: RangeInclusive<i32>,
    /// The heartbeat interval of a group without its own.
    pub heartbeat_interval_ms: i32,
    /// The heartbeat intervals that a group may be given.
    pub heartbeat_interval_range_ms: RangeInclusive<i32>,
    /// The assignment intervals that a group may be given.
    pub assignment_interval_range_ms: RangeInclusive<i32>,
}

impl Default for GroupConfigSettings {
    fn default() -> GroupConfigSettings {
        GroupConfigSettings {
            session_timeout_ms: 45_000,
            session_timeout_range_ms: 45_000..=60_000,
            heartbeat_interval_ms: 5_000,
            heartbeat_interval_range_ms: 5_000..=15_000,
            assignment_interval_range_ms: 0..=15_000,
        }
    }
}

/// Checks that a group's configs can be described or deleted. Existing ones always can, even if an older controller has lowered the feature.
pub fn check_resource(image: &Image, group_id: &str) -> ApiResult<()> {
    if group_id.is_empty() {
        return Err(ApiError::new(ErrorCode::INVALID_REQUEST, "Default group resources are not allowed."));
    }
    if image.configs.get(ConfigResourceType::Group, group_id).is_some() { Ok(()) } else { check_enabled(image) }
}

/// Checks that group configs can be set.
pub(crate) fn check_enabled(image: &Image) -> ApiResult<()> {
    if image.features.has_group_version() && !zookeeper_limits::apply_to(image) {
        return Ok(());
    }
    let message = "group configs need group.version=1, which is available on KRaft once any migration is finalized";
    Err(ApiError::new(ErrorCode::INVALID_REQUEST, message))
}

/// The groups that have configs.
pub(crate) fn configured_groups(image: &Image) -> impl Iterator<Item = &str> {
    let groups = image.configs.by_resource.keys().filter(|it| it.resource_type == ConfigResourceType::Group);
    groups.map(|group| group.resource_name.as_str())
}

/// Checks a group's configs after a change; `value` gives the override of a key, if there is one.
pub(crate) fn validate<'a>(settings: &GroupConfigSettings, value: &dyn Fn(&str) -> Option<&'a str>) -> ApiResult<()> {
    let number = |name, range| value(name).map(|text| parse_in_range(name, text, range)).transpose();
    number(ASSIGNMENT_INTERVAL, &settings.assignment_interval_range_ms)?;
    let interval_ms = number(HEARTBEAT_INTERVAL, &settings.heartbeat_interval_range_ms)?;
    let timeout_ms = number(SESSION_TIMEOUT, &settings.session_timeout_range_ms)?;
    let is_too_short =
        timeout_ms.unwrap_or(settings.session_timeout_ms) <= interval_ms.unwrap_or(settings.heartbeat_interval_ms);
    if is_too_short && (timeout_ms.is_some() || interval_ms.is_some()) {
        let message = format!("{SESSION_TIMEOUT} must be greater than {HEARTBEAT_INTERVAL}");
        return Err(ApiError::new(ErrorCode::INVALID_CONFIG, message));
    }
    Ok(())
}

fn parse_in_range(name: &str, text: &str, range: &RangeInclusive<i32>) -> ApiResult<i32> {
    let message = match text.trim().parse() {
        Ok(number) if range.contains(&number) => return Ok(number),
        Ok(_) => format!("{name} must be in the range {} to {} inclusive.", range.start(), range.end()),
        Err(_) => format!("{name} must be a number of type INT"),
    };
    Err(ApiError::new(ErrorCode::INVALID_CONFIG, message))
}
