//! The config resource BROKER_LOGGER, which DescribeConfigs and IncrementalAlterConfigs use for the log levels of a running node.
//!
//! The resource's name is the node's own ID. A change is neither forwarded nor stored. The errors are those of Kafka's
//! `ConfigAdminManager` and `RuntimeLoggerManager`.

use std::collections::{BTreeMap, BTreeSet};

use kedge_controller::{ApiError, ApiResult, configs::ConfigOperation};
use kedge_controller_shell::{api::configs::incremental_alter_configs, runtime::ControllerHandle};
use kedge_logging::{LOGGERS, LogLevel, ROOT};
use kedge_net::{
    context::{Operation, RequestContext, Resource},
    dispatch::{Answer, ApiTable},
};
use kedge_protocol::{
    ApiKey, ErrorCode,
    messages::{
        IncrementalAlterConfigsRequest, IncrementalAlterConfigsResponse,
        describe_configs_request::DescribeConfigsResource,
        describe_configs_response::DescribeConfigsResourceResult,
        incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
        incremental_alter_configs_response::AlterConfigsResourceResponse,
    },
};
use tracing::warn;

pub(super) const RESOURCE_TYPE: i8 = 8;
/// DYNAMIC_BROKER_LOGGER_CONFIG.
const CONFIG_SOURCE: i8 = 6;

pub(super) fn describe(
    node_id: i32,
    context: &RequestContext,
    asked: &DescribeConfigsResource,
) -> ApiResult<Vec<DescribeConfigsResourceResult>> {
    authorize(context, Operation::DescribeConfigs)?;
    check_node_id(node_id, &asked.resource_name)?;
    let keys: BTreeSet<&String> = asked.configuration_keys.iter().flatten().collect();
    let loggers = LOGGERS.list().into_iter().filter(|(name, _)| keys.is_empty() || keys.contains(name));
    let configs = loggers.map(|(name, level)| DescribeConfigsResourceResult {
        name,
        value: Some(level.name().to_owned()),
        config_source: CONFIG_SOURCE,
        ..Default::default()
    });
    Ok(configs.collect())
}

/// Lets a controller change its log levels, whether it is active or not. Kafka's controllers require ClusterAction for this.
pub fn serve_on_controller(table: &mut ApiTable, node_id: i32, controller: ControllerHandle) {
    table.remove(ApiKey::INCREMENTAL_ALTER_CONFIGS);
    table.serve(0..=1, move |context, request: IncrementalAlterConfigsRequest| {
        let controller = controller.clone();
        let alter_others = move |context, request| incremental_alter_configs(controller, context, request);
        alter(node_id, Operation::ClusterAction, context, request, alter_others)
    });
}

/// Applies a request's changes of log levels, which need `permission` on the cluster, and passes its other resources on.
pub(super) async fn alter<F: Future<Output = Answer<IncrementalAlterConfigsResponse>>>(
    node_id: i32,
    permission: Operation,
    context: RequestContext,
    mut request: IncrementalAlterConfigsRequest,
    alter_others: impl FnOnce(RequestContext, IncrementalAlterConfigsRequest) -> F,
) -> Answer<IncrementalAlterConfigsResponse> {
    let resources: Vec<_> = request.resources.extract_if(.., |it| it.resource_type == RESOURCE_TYPE).collect();
    let is_repeated = resources.iter().filter(|it| it.resource_name.parse() == Ok(node_id)).count() > 1;
    let alter_one = |resource: &AlterConfigsResource| {
        authorize(&context, permission)?;
        check_node_id(node_id, &resource.resource_name)?;
        if is_repeated {
            return Err(invalid_request("Each resource must appear at most once."));
        }
        let changes = validate(&resource.configs, &LOGGERS.list())?;
        if !request.validate_only {
            apply(&context, &changes);
        }
        Ok(())
    };
    let responses: Vec<_> = resources.iter().map(|resource| response(resource, alter_one(resource))).collect();
    // Log levels matter most when something is broken, so they must not depend on an active controller.
    if request.resources.is_empty() && !responses.is_empty() {
        return IncrementalAlterConfigsResponse { responses, ..Default::default() }.into();
    }
    let mut answer = alter_others(context, request).await;
    if let Answer::Response { body, .. } = &mut answer {
        body.responses.extend(responses);
    }
    answer
}

/// The new level of each logger. None removes the logger's own level.
type Changes<'a> = BTreeMap<&'a str, Option<LogLevel>>;

fn validate<'a>(configs: &'a [AlterableConfig], loggers: &BTreeMap<String, LogLevel>) -> ApiResult<Changes<'a>> {
    let mut changes = Changes::new();
    for config in configs {
        if changes.insert(&config.name, new_level(config, loggers)?).is_some() {
            return Err(invalid_request("Error due to duplicate config keys"));
        }
    }
    Ok(changes)
}

fn new_level(config: &AlterableConfig, loggers: &BTreeMap<String, LogLevel>) -> ApiResult<Option<LogLevel>> {
    let name = &config.name;
    let not_allowed =
        |what: &str| Err(invalid_request(format!("{what} is not allowed for the BROKER_LOGGER resource")));
    match (ConfigOperation::from_code(config.config_operation), &config.value) {
        (Some(ConfigOperation::Append), _) => not_allowed("APPEND operation"),
        (Some(ConfigOperation::Subtract), _) => not_allowed("SUBTRACT operation"),
        (None, _) => not_allowed(&format!("Unknown operation type {}", config.config_operation)),
        (Some(ConfigOperation::Set), None) => Err(invalid_request(format!("Null value not supported for : {name}"))),
        _ if !loggers.contains_key(name) => {
            Err(ApiError::new(ErrorCode::INVALID_CONFIG, format!("Logger {name} does not exist!")))
        }
        (Some(ConfigOperation::Delete), _) if name == ROOT => {
            Err(invalid_request("Removing the log level of the root logger is not allowed"))
        }
        (Some(ConfigOperation::Delete), _) => Ok(None),
        (Some(ConfigOperation::Set), Some(level)) => LogLevel::from_name(level).map(Some).ok_or_else(|| {
            let valid = LogLevel::SETTABLE.map(LogLevel::name).join(", ");
            let message = format!(
                "Cannot set the log level of {name} to {level} as it is not a supported log level. \
                 Valid log levels are {valid}"
            );
            ApiError::new(ErrorCode::INVALID_CONFIG, message)
        }),
    }
}

fn apply(context: &RequestContext, changes: &Changes<'_>) {
    // Logged first, because the change may turn these lines off.
    let principal = format!("{}:{}", context.principal.principal_type, context.principal.name);
    for (logger, level) in changes {
        match level {
            Some(level) => warn!(principal, "Updated the log level of {logger} to {}", level.name()),
            None => warn!(principal, "Unset the log level of {logger}"),
        }
    }
    LOGGERS.change(|levels| changes.iter().for_each(|(logger, level)| levels.set(logger, *level)));
}

fn authorize(context: &RequestContext, operation: Operation) -> ApiResult<()> {
    if context.authorize(operation, Resource::Cluster) {
        return Ok(());
    }
    Err(ApiError::new(ErrorCode::CLUSTER_AUTHORIZATION_FAILED, "Cluster authorization failed."))
}

fn check_node_id(node_id: i32, resource_name: &str) -> ApiResult<()> {
    match resource_name.parse::<i32>() {
        Ok(id) if id == node_id => Ok(()),
        Ok(id) => Err(invalid_request(format!("Unexpected node id. Expected {node_id}, but received {id}"))),
        Err(_) => Err(invalid_request(format!("Node id must be an integer, but it is: {resource_name}"))),
    }
}

fn invalid_request(message: impl Into<String>) -> ApiError {
    ApiError::new(ErrorCode::INVALID_REQUEST, message)
}

fn response(resource: &AlterConfigsResource, result: ApiResult<()>) -> AlterConfigsResourceResponse {
    let error = result.err();
    AlterConfigsResourceResponse {
        error_code: error.as_ref().map_or(ErrorCode::NONE, |error| error.error_code).0,
        error_message: error.and_then(|error| error.message),
        resource_type: RESOURCE_TYPE,
        resource_name: resource.resource_name.clone(),
    }
}
