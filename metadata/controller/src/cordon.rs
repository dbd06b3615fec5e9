//! Cordoned log directories (KIP-1066): which brokers get no new replica, and who may set `cordoned.log.dirs`.

use kedge_config_schema::list_parts;
use kedge_metadata_state::{
    BrokerId, ErrorCode, Image,
    image::{CORDONED_LOG_DIRS, ConfigResource, ConfigResourceType},
};

use crate::{ApiError, ApiResult};

fn is_supported(image: &Image) -> bool {
    image.features.metadata_version_or_default().is_cordoning_supported()
}

/// Checks that a manual assignment can give a broker a new replica.
pub(crate) fn check_not_cordoned(image: &Image, broker_id: BrokerId) -> ApiResult<()> {
    // The config counts at once, although the broker reports it only with its next heartbeat.
    let is_configured = is_supported(image) && image.configs.is_cordoned(broker_id);
    if !is_configured && !image.cluster.brokers.get(&broker_id).is_some_and(|broker| broker.is_cordoned()) {
        return Ok(());
    }
    let why = format!(
        "The manual partition assignment includes broker {broker_id}, but all its log directories are cordoned."
    );
    Err(ApiError::new(ErrorCode::INVALID_REPLICA_ASSIGNMENT, why))
}

/// Checks the value that `cordoned.log.dirs` is to get. Only the broker knows its paths, so a request that a client has sent straight to
/// the controller (`is_direct`) may name no new one.
pub(crate) fn check_change(image: &Image, resource: &ConfigResource, value: &str, is_direct: bool) -> ApiResult<()> {
    if resource.resource_type != ConfigResourceType::Broker || value.trim() == "*" {
        return Ok(());
    }
    // An Apache Kafka broker would then apply none of its dynamic configs.
    if list_parts(value).any(|part| part == "*") {
        let why =
            format!("{CORDONED_LOG_DIRS} is either * or a list of log directories, but it would become {value:.255}");
        return Err(ApiError::new(ErrorCode::INVALID_REQUEST, why));
    }
    if !is_direct || !is_supported(image) {
        return Ok(());
    }
    let present = image.configs.by_resource.get(resource).and_then(|configs| configs.get(CORDONED_LOG_DIRS));
    let is_cordoned = |path: &&str| present.is_some_and(|present| list_parts(present).any(|it| it == *path));
    let Some(path) = list_parts(value).find(|path| !is_cordoned(path)) else { return Ok(()) };
    let why = format!(
        "a controller cannot check that {path:.255} is a log directory of broker {}; add it to {CORDONED_LOG_DIRS} through that \
         broker, with --bootstrap-server",
        resource.resource_name
    );
    Err(ApiError::new(ErrorCode::INVALID_CONFIG, why))
}
