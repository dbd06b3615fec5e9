//! AlterConfigs (key 33), versions 0–2, and IncrementalAlterConfigs (key 44), versions 0–1.
//!
//! The controller decides both. As in Kafka, the broker first checks what depends on its own properties file: the thread counts, the
//! cleaner's memory and the cordoned directories. It changes its log levels by itself.

use std::{collections::BTreeMap, sync::Arc};

use kedge_config_schema::{THREAD_COUNTS, list_parts, validate_cleaner_memory};
use kedge_controller::{
    ApiError,
    configs::{ConfigOperation, broker_value, check_thread_count},
};
use kedge_metadata_state::{
    Image,
    image::{CORDONED_LOG_DIRS, ConfigResourceType},
};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::Answer,
};
use kedge_protocol::ErrorCode;
use kedge_protocol::messages::{
    AlterConfigsRequest, AlterConfigsResponse, IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
    alter_configs_response, incremental_alter_configs_response,
};

use super::{broker_loggers, forward};
use crate::services::Broker;

const CLEANER_THREADS: &str = "log.cleaner.threads";
const CLEANER_BUFFER: &str = "log.cleaner.dedupe.buffer.size";

pub(crate) async fn handle(
    broker: Arc<Broker>,
    context: RequestContext,
    mut request: AlterConfigsRequest,
) -> Answer<AlterConfigsResponse> {
    let mut refused = Vec::new();
    request.resources.retain(|resource| {
        // A config that the request leaves out is deleted.
        let value = |name: &str| resource.configs.iter().find(|config| config.name == name)?.value.as_deref();
        let changes =
            THREAD_COUNTS.into_iter().chain([CLEANER_BUFFER, CORDONED_LOG_DIRS]).map(|name| (name, value(name)));
        let Some(error) = refusal(&broker, &context, resource.resource_type, &resource.resource_name, changes) else {
            return true;
        };
        refused.push(alter_configs_response::AlterConfigsResourceResponse {
            error_code: error.error_code.0,
            error_message: error.message,
            resource_type: resource.resource_type,
            resource_name: resource.resource_name.clone(),
        });
        false
    });
    let mut answer = forward::handle(broker, context, request).await;
    if let Answer::Response { body, .. } = &mut answer {
        body.responses.extend(refused);
    }
    answer
}

pub(crate) async fn handle_incremental(
    broker: Arc<Broker>,
    context: RequestContext,
    request: IncrementalAlterConfigsRequest,
) -> Answer<IncrementalAlterConfigsResponse> {
    let node_id = broker.broker_id;
    let alter_others = |context, request| forward_incremental(broker, context, request);
    broker_loggers::alter(node_id, Operation::AlterConfigs, context, request, alter_others).await
}

async fn forward_incremental(
    broker: Arc<Broker>,
    context: RequestContext,
    mut request: IncrementalAlterConfigsRequest,
) -> Answer<IncrementalAlterConfigsResponse> {
    let mut refused = Vec::new();
    request.resources.retain(|resource| {
        let changes = resource.configs.iter().map(|config| {
            let is_deleted = config.config_operation == ConfigOperation::Delete as i8;
            (config.name.as_str(), config.value.as_deref().filter(|_| !is_deleted))
        });
        let Some(error) = refusal(&broker, &context, resource.resource_type, &resource.resource_name, changes) else {
            return true;
        };
        refused.push(incremental_alter_configs_response::AlterConfigsResourceResponse {
            error_code: error.error_code.0,
            error_message: error.message,
            resource_type: resource.resource_type,
            resource_name: resource.resource_name.clone(),
        });
        false
    });
    let mut answer = forward::handle(broker, context, request).await;
    if let Answer::Response { body, .. } = &mut answer {
        body.responses.extend(refused);
    }
    answer
}

/// Why this broker refuses the changes of a resource, if it does.
fn refusal<'a>(
    broker: &Broker,
    context: &RequestContext,
    resource_type: i8,
    resource_name: &str,
    changes: impl Iterator<Item = (&'a str, Option<&'a str>)>,
) -> Option<ApiError> {
    let applies_here = resource_name.is_empty() || resource_name.parse() == Ok(broker.broker_id);
    if resource_type != ConfigResourceType::Broker as i8 || !applies_here {
        return None;
    }
    let image = broker.image.load().image;
    let file = Some(&broker.config.static_configs);
    // A new cluster default does not change a count that this broker overrides.
    let overrides = image.configs.get(ConfigResourceType::Broker, &broker.broker_id.to_string());
    let is_overridden = |name: &str| resource_name.is_empty() && overrides.is_some_and(|own| own.contains_key(name));
    let effective: BTreeMap<&str, Option<&str>> = changes.filter(|(name, _)| !is_overridden(name)).collect();
    let error = effective.iter().find_map(|(name, value)| match *name {
        CORDONED_LOG_DIRS => unknown_directory(broker, (*value)?),
        _ => check_thread_count(&image, file, resource_name, name, *value).err(),
    });
    let error = error.or_else(|| starved_cleaner(broker, &image, resource_name, &effective))?;
    // The message contains the current value. An unauthorized client gets the controller's refusal instead.
    context.would_authorize(Operation::AlterConfigs, Resource::Cluster).then_some(error)
}

/// The refusal of changes that would leave a cleaner thread of this broker too little memory.
fn starved_cleaner(
    broker: &Broker,
    image: &Image,
    resource_name: &str,
    changes: &BTreeMap<&str, Option<&str>>,
) -> Option<ApiError> {
    if !changes.contains_key(CLEANER_THREADS) && !changes.contains_key(CLEANER_BUFFER) {
        return None;
    }
    let own_name = broker.broker_id.to_string();
    let after = |name: &str| {
        let change = changes.get(name).map(|value| (resource_name, *value));
        let value = broker_value(image, Some(&broker.config.static_configs), &own_name, name, change)?;
        // The controller refuses what is not a number.
        value.trim().parse::<i64>().ok()
    };
    let error = validate_cleaner_memory(after(CLEANER_BUFFER)?, after(CLEANER_THREADS)?).err()?;
    Some(ApiError::new(ErrorCode::INVALID_REQUEST, error.to_string()))
}

/// The refusal of a `cordoned.log.dirs` that is neither `*` nor a list of this broker's log directories.
///
/// They must be spelled as in `log.dirs`. An Apache Kafka broker that finds any other value applies none of its dynamic configs.
fn unknown_directory(broker: &Broker, value: &str) -> Option<ApiError> {
    let is_known =
        |part: &&str| value.trim() == "*" || broker.config.log_dirs.iter().any(|dir| dir.as_os_str() == *part);
    let unknown = list_parts(value).find(|part| !is_known(part))?;
    let why = format!(
        "Invalid entry in {CORDONED_LOG_DIRS}: {unknown:.255}. All cordoned log dirs must be entries of log.dirs or log.dir."
    );
    Some(ApiError::new(ErrorCode::INVALID_REQUEST, why))
}
