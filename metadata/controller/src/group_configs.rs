//! Group configs (KIP-848): the settings of one consumer, share or streams group, validated as by Kafka 4's `GroupConfig`.
//!
//! They exist only while `group.version` is 1. ZooKeeper has no place for them, and Apache Kafka 3.9 does not know the resource type: it
//! would write type 0 into its snapshots, which Kedge cannot load.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
};

use kedge_config_schema::group_configs::{
    DEAD_LETTER_TOPIC, NUMBERS, OFFSET_RESET, OTHERS, OffsetReset, RACK_AWARE_TAGS, broker_properties,
};
use kedge_metadata_state::{ErrorCode, Image, image::ConfigResourceType};

use crate::{ApiError, ApiResult, zookeeper_limits};

/// For each group config that is a number, its value in a group without its own, and the values that a group may be given.
#[derive(Clone, Debug)]
pub struct GroupConfigSettings(pub BTreeMap<&'static str, (i64, RangeInclusive<i64>)>);

impl GroupConfigSettings {
    /// The settings of a node. `number` looks one of its properties up.
    pub fn new(number: impl Fn(&str) -> Option<i64>) -> GroupConfigSettings {
        let of_node = NUMBERS.iter().map(|(name, default, range)| {
            let [value, lowest, highest] = broker_properties(name).map(|property| number(&property));
            (*name, (value.unwrap_or(*default), lowest.unwrap_or(*range.start())..=highest.unwrap_or(*range.end())))
        });
        GroupConfigSettings(of_node.collect())
    }
}

impl Default for GroupConfigSettings {
    fn default() -> GroupConfigSettings {
        GroupConfigSettings::new(|_| None)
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
    let message = "group configs need group.version=1, which is available on KRaft once any migration is finalized. \
        Enable it with: kedge features upgrade --feature group.version=1";
    Err(ApiError::new(ErrorCode::INVALID_REQUEST, message))
}

/// The groups that have configs.
pub(crate) fn configured_groups(image: &Image) -> impl Iterator<Item = &str> {
    let groups = image.configs.by_resource.keys().filter(|it| it.resource_type == ConfigResourceType::Group);
    groups.map(|group| group.resource_name.as_str())
}

/// Checks a group's configs after a change; `value` gives the override of a key, if there is one.
pub(crate) fn validate<'a>(settings: &GroupConfigSettings, value: &dyn Fn(&str) -> Option<&'a str>) -> ApiResult<()> {
    let invalid = |message: String| Err(ApiError::new(ErrorCode::INVALID_CONFIG, message));
    let mut numbers = BTreeMap::new();
    for (name, (default, range)) in &settings.0 {
        numbers.insert(*name, value(name).map_or(Ok(*default), |text| parse_in_range(name, text, range))?);
    }
    for kind in ["consumer", "share", "streams"] {
        let [timeout, interval] = ["session.timeout.ms", "heartbeat.interval.ms"].map(|name| format!("{kind}.{name}"));
        if numbers.get(&*timeout) <= numbers.get(&*interval) && value(&timeout).or(value(&interval)).is_some() {
            return invalid(format!("{timeout} must be greater than {interval}"));
        }
    }
    let tags = Vec::from_iter(value(RACK_AWARE_TAGS).into_iter().flat_map(|text| text.split(',')).map(str::trim));
    if BTreeSet::from_iter(&tags).len() < tags.len() {
        return invalid(format!("{RACK_AWARE_TAGS} must not contain duplicate tag keys."));
    }
    if tags.len() > 1 && tags.contains(&"") {
        return invalid(format!("The values of {RACK_AWARE_TAGS} must not be empty."));
    }
    for (key, text) in OTHERS.iter().filter_map(|key| Some((key, value(key.name)?.trim()))) {
        kedge_config_schema::validate(key.name, key, text).or_else(|error| invalid(error.to_string()))?;
        if key.name == OFFSET_RESET && OffsetReset::parse(text).is_none() {
            return invalid(format!(
                "{OFFSET_RESET} must be earliest, latest or by_duration:PnDTnHnMnS, which is not negative"
            ));
        }
        if key.name == DEAD_LETTER_TOPIC && text.starts_with("__") {
            return invalid(format!("{DEAD_LETTER_TOPIC}: DLQ topic name must not start with '__'"));
        }
    }
    Ok(())
}

fn parse_in_range(name: &str, text: &str, range: &RangeInclusive<i64>) -> ApiResult<i64> {
    let message = match text.trim().parse() {
        Ok(number) if range.contains(&number) => return Ok(number),
        // Kafka words it so for the configs that have a broker property for one bound only.
        Ok(number) if name.starts_with("streams.num.") && number > 0 => {
            format!("{name} must be less than or equal to {}", range.end())
        }
        Ok(number) if *range.end() >= i32::MAX.into() && number < *range.start() => {
            format!("{name} must be greater than or equal to {}", range.start())
        }
        Ok(_) => format!("{name} must be in the range {} to {} inclusive.", range.start(), range.end()),
        Err(_) => format!("{name} must be a number of type INT"),
    };
    Err(ApiError::new(ErrorCode::INVALID_CONFIG, message))
}
