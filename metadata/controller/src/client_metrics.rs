//! Subscriptions to client metrics (KIP-714), validated as by Kafka's `ClientMetricsConfigs`.
//!
//! Kedge only stores them. So does Apache Kafka, unless a broker has a plugin that receives the metrics.

use kedge_config_schema::{self as config_schema, CLIENT_METRICS_CONFIGS, ConfigKey, list_parts};
use kedge_metadata_state::{ErrorCode, Image};

use crate::{ApiError, ApiResult, zookeeper_limits};

const INTERVALS_MS: std::ops::RangeInclusive<i32> = 100..=3_600_000;
/// What a pattern in `match` can apply to.
const SELECTORS: [&str; 6] = [
    "client_id",
    "client_instance_id",
    "client_software_name",
    "client_software_version",
    "client_source_address",
    "client_source_port",
];

/// Checks the name of a subscription.
pub fn check_resource(name: &str) -> ApiResult<()> {
    if name.is_empty() {
        return Err(ApiError::new(ErrorCode::INVALID_REQUEST, "a subscription to client metrics needs a name"));
    }
    Ok(())
}

pub(crate) fn key(name: &str) -> Option<&'static ConfigKey> {
    CLIENT_METRICS_CONFIGS.iter().find(|key| key.name == name)
}

/// Checks a value that is to be stored. The error codes are Kafka's.
pub(crate) fn validate(image: &Image, name: &str, value: &str) -> ApiResult<()> {
    let invalid_request = |why: String| ApiError::new(ErrorCode::INVALID_REQUEST, why);
    let invalid_config = |why: String| ApiError::new(ErrorCode::INVALID_CONFIG, why);
    if zookeeper_limits::apply_to(image) {
        let why = "ZooKeeper cannot store client metrics configs; they need KRaft, once any migration is finalized";
        return Err(invalid_request(why.to_owned()));
    }
    let key = key(name).ok_or_else(|| invalid_request(format!("Unknown client metrics config name: {name}")))?;
    config_schema::validate(name, key, value).map_err(|error| invalid_config(error.to_string()))?;
    if name == "interval.ms" && !value.trim().parse().is_ok_and(|ms| INTERVALS_MS.contains(&ms)) {
        let (least, most) = INTERVALS_MS.into_inner();
        return Err(invalid_request(format!("{name} is {value:?}, but must be from {least} to {most}")));
    }
    match list_parts(value).find(|part| name == "match" && !is_criterion(part)) {
        Some(part) => Err(invalid_config(format!(
            "{part:?} in match must be SELECTOR=REGEX, with one of the selectors {}",
            SELECTORS.join(", ")
        ))),
        None => Ok(()),
    }
}

fn is_criterion(text: &str) -> bool {
    let [selector, pattern] = text.split('=').map(str::trim).collect::<Vec<_>>()[..] else { return false };
    // Java does not have this spelling of a named group.
    let is_java = !pattern.is_empty() && !pattern.contains("(?P");
    SELECTORS.contains(&selector) && is_java && fancy_regex::Regex::new(pattern).is_ok()
}
