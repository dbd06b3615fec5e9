//! What cases ask of a controller beside creating topics. The error is the first refusal.

use std::time::Duration;

use kedge_harness::{partitions::CREATE_TOPICS_VERSION, requests, wire};
use kedge_protocol::messages::{
    CreateTopicsRequest, IncrementalAlterConfigsRequest,
    incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
};

const INCREMENTAL_ALTER_CONFIGS_VERSION: i16 = 1;
const TOPIC_RESOURCE: i8 = 2;

/// Sets `retention.ms` of these topics, in one request.
pub(crate) fn set_retention(node: &str, names: &[String], retention_ms: u64, timeout: Duration) -> Result<(), String> {
    let config =
        AlterableConfig { name: "retention.ms".to_owned(), config_operation: 0, value: Some(retention_ms.to_string()) };
    let resource = |name: &String| AlterConfigsResource {
        resource_type: TOPIC_RESOURCE,
        resource_name: name.clone(),
        configs: vec![config.clone()],
    };
    let request =
        IncrementalAlterConfigsRequest { resources: names.iter().map(resource).collect(), validate_only: false };
    let answer = wire::call(node, INCREMENTAL_ALTER_CONFIGS_VERSION, &request, timeout)?;
    assert_eq!(answer.responses.len(), names.len());
    answer.responses.iter().find(|it| it.error_code != 0).map_or(Ok(()), |refusal| Err(format!("{refusal:?}")))
}

/// Asks whether a topic of that name could be created.
pub(crate) fn validate_topic(node: &str, name: &str, timeout: Duration) -> Result<(), String> {
    let request = CreateTopicsRequest { validate_only: true, ..requests::create_topic(name) };
    let answer = wire::call(node, CREATE_TOPICS_VERSION, &request, timeout)?;
    if answer.topics[0].error_code == 0 { Ok(()) } else { Err(format!("{answer:?}")) }
}
