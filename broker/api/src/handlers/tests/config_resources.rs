//! The resource BROKER_LOGGER, and ListConfigResources. Log levels belong to the process, so each test uses another logger.

use kedge_controller::configs::ConfigOperation::{self, Append, Delete, Set, Subtract};
use kedge_protocol::messages::{
    DescribeConfigsRequest, IncrementalAlterConfigsRequest, ListClientMetricsResourcesRequest,
    incremental_alter_configs_request::{AlterConfigsResource, AlterableConfig},
};

use super::{requests::all_configs, *};

const TOPIC: i8 = 2;
const LOGGER: i8 = 8;
const GROUP: i8 = 32;

fn resource(resource_type: i8, name: &str, changes: &[(ConfigOperation, &str, &str)]) -> AlterConfigsResource {
    let configs = changes.iter().map(|&(operation, name, value)| AlterableConfig {
        name: name.to_owned(),
        config_operation: operation as i8,
        value: Some(value.to_owned()).filter(|value| !value.is_empty()),
    });
    AlterConfigsResource { resource_type, resource_name: name.to_owned(), configs: configs.collect() }
}

async fn alter(apis: &ApiTable, resources: Vec<AlterConfigsResource>) -> Vec<ErrorCode> {
    let request = IncrementalAlterConfigsRequest { resources, validate_only: false };
    let response = ask(apis, RequestContext::for_test(ApiKey::INCREMENTAL_ALTER_CONFIGS, 1), &request).await.unwrap();
    response.responses.iter().map(|it| ErrorCode(it.error_code)).collect()
}

async fn level(node: &TestNode, api_version: i16, logger: &str) -> String {
    let request = DescribeConfigsRequest { resources: vec![all_configs(LOGGER, "1")].into(), ..Default::default() };
    let result = node.ask(api_version, &request).await.unwrap().results.into_iter().next().unwrap();
    result.configs.into_iter().find(|config| config.name == logger).unwrap().value.unwrap()
}

#[tokio::test]
async fn every_kind_of_node_changes_its_levels_without_a_link_to_the_controller() {
    let kraft = TestNode::kraft().await;
    let zookeeper = TestNode::start(Dialect::ZOOKEEPER).await;
    for (node, apis) in [(&kraft, &kraft.apis), (&kraft, &*kraft.controller_apis), (&zookeeper, &zookeeper.apis)] {
        let broker_epoch = node.services.link.load().broker_epoch;
        node.services.link.store(Linked { link: Arc::new(NoLink), broker_epoch });
        for (change, expected) in [((Set, "kafka.log", "FATAL"), "FATAL"), ((Delete, "kafka.log", ""), "INFO")] {
            assert_eq!(alter(apis, vec![resource(LOGGER, "1", &[change])]).await, [ErrorCode::NONE]);
            for api_version in 0..=4 {
                assert_eq!(level(node, api_version, "kafka.log.LogCleaner").await, expected);
            }
        }
    }
}

#[tokio::test]
async fn an_invalid_request_or_a_validation_changes_no_level() {
    let node = TestNode::kraft().await;
    let valid = (Set, "kafka.zk", "TRACE");
    for (name, change, error) in [
        ("2", (Set, "kafka", "INFO"), ErrorCode::INVALID_REQUEST),
        ("", (Set, "kafka", "INFO"), ErrorCode::INVALID_REQUEST),
        ("1", (Set, "unknown", "INFO"), ErrorCode::INVALID_CONFIG),
        ("1", (Delete, "unknown", ""), ErrorCode::INVALID_CONFIG),
        ("1", (Set, "kafka", "info"), ErrorCode::INVALID_CONFIG),
        ("1", (Set, "kafka", ""), ErrorCode::INVALID_REQUEST),
        ("1", (Delete, "root", ""), ErrorCode::INVALID_REQUEST),
        ("1", (Append, "kafka", "INFO"), ErrorCode::INVALID_REQUEST),
        ("1", (Subtract, "kafka", "INFO"), ErrorCode::INVALID_REQUEST),
        ("1", valid, ErrorCode::INVALID_REQUEST),
    ] {
        assert_eq!(alter(&node.apis, vec![resource(LOGGER, name, &[valid, change])]).await, [error], "{change:?}");
    }
    let valid = resource(LOGGER, "1", &[valid]);
    assert_eq!(alter(&node.apis, vec![valid.clone(); 2]).await, [ErrorCode::INVALID_REQUEST; 2]);
    let validation = IncrementalAlterConfigsRequest { resources: vec![valid], validate_only: true };
    assert_eq!(node.ask(1, &validation).await.unwrap().responses[0].error_code, 0);
    assert_eq!(level(&node, 4, "kafka.zk").await, "INFO");
}

#[tokio::test]
async fn the_other_resources_of_a_request_reach_the_controller() {
    let node = TestNode::kraft().await;
    let resources = vec![
        resource(LOGGER, "1", &[(Set, "kafka.raft", "WARN")]),
        resource(TOPIC, "orders", &[(Set, "retention.ms", "5")]),
    ];
    assert_eq!(alter(&node.apis, resources).await, [ErrorCode::NONE; 2]);
    assert_eq!(level(&node, 4, "kedge_raft").await, "WARN");
    assert!(node.image().configs.topic("orders").is_some());
}

#[tokio::test]
async fn config_resources_are_listed_by_type() {
    let node = TestNode::kraft().await;
    let group = resource(GROUP, "g", &[(Set, "consumer.session.timeout.ms", "50000")]);
    let subscription = resource(16, "s", &[(Set, "interval.ms", "1000")]);
    assert_eq!(alter(&node.apis, vec![group, subscription]).await, [ErrorCode::NONE; 2]);
    for (api_version, resource_types, error, expected) in [
        (0, vec![], ErrorCode::NONE, "16:s"),
        (1, vec![], ErrorCode::NONE, "32:g 16:s 8:1 8:2 8:3 4:1 4:2 4:3 2:orders"),
        (1, vec![TOPIC, TOPIC], ErrorCode::NONE, "2:orders"),
        (1, vec![TOPIC, 0], ErrorCode::UNSUPPORTED_VERSION, ""),
    ] {
        let response = node.ask(api_version, &ListClientMetricsResourcesRequest { resource_types }).await.unwrap();
        let listed = response.client_metrics_resources.iter().map(|it| format!("{}:{}", it.resource_type, it.name));
        assert_eq!(listed.collect::<Vec<_>>().join(" "), expected);
        assert_eq!(ErrorCode(response.error_code), error);
    }
}
