//! What clients are told about configs and about their own permissions.

use kedge_metadata_state::image::{ConfigMap, ConfigResource, ConfigResourceType};
use kedge_protocol::messages::{
    DescribeClusterRequest, DescribeConfigsRequest, DescribeGroupsRequest, MetadataRequest,
    describe_configs_request::DescribeConfigsResource,
};

use super::*;

const TOPIC: i8 = 2;
const BROKER: i8 = 4;

impl TestNode {
    async fn set(&self, resource_type: i8, name: &str, config: &str, value: &str) {
        let altered = self.ask(1, &requests::set_config(resource_type, name, config, value)).await.expect("served");
        assert_eq!(altered.responses[0].error_code, 0, "{:?}", altered.responses[0].error_message);
    }

    /// Value and synonyms of one config, as `kafka-configs.sh --describe --all` prints them.
    async fn described(&self, resource_type: i8, name: &str, config: &str) -> String {
        let resource = DescribeConfigsResource {
            resource_type,
            resource_name: name.to_owned(),
            configuration_keys: Some(vec![config.to_owned()]),
        };
        let request = DescribeConfigsRequest {
            resources: vec![resource].into(),
            include_synonyms: true,
            include_documentation: false,
        };
        let response = self.ask(4, &request).await.expect("served");
        let config = &response.results[0].configs[0];
        let synonyms: Vec<String> = config
            .synonyms
            .iter()
            .map(|synonym| {
                format!("{}:{}={}", synonym.source, synonym.name, synonym.value.as_deref().unwrap_or("null"))
            })
            .collect();
        assert_eq!(config.config_source, config.synonyms.first().map_or(5, |synonym| synonym.source));
        format!("{}={} {{{}}}", config.name, config.value.as_deref().unwrap_or("null"), synonyms.join(", "))
    }
}

/// Sources: 1 topic, 2 broker, 3 all brokers, 4 file, 5 default.
#[tokio::test]
async fn a_config_is_described_with_every_value_that_stands_behind_it() {
    let node = TestNode::kraft().await;
    assert_eq!(
        node.described(TOPIC, "orders", "min.insync.replicas").await,
        "min.insync.replicas=1 {5:min.insync.replicas=1}"
    );
    // The default is one in hours, of another name: Kafka shows none then.
    assert_eq!(node.described(TOPIC, "orders", "retention.ms").await, "retention.ms=604800000 {}");
    node.set(TOPIC, "orders", "min.insync.replicas", "2").await;
    node.set(BROKER, "", "log.retention.ms", "7000").await;
    node.set(BROKER, "1", "min.insync.replicas", "3").await;
    assert_eq!(
        node.described(TOPIC, "orders", "min.insync.replicas").await,
        "min.insync.replicas=2 {1:min.insync.replicas=2, 2:min.insync.replicas=3, 5:min.insync.replicas=1}"
    );
    let retention = "{3:log.retention.ms=7000, 5:log.retention.hours=168}";
    assert_eq!(node.described(TOPIC, "orders", "retention.ms").await, format!("retention.ms=7000 {retention}"));
    assert_eq!(node.described(BROKER, "1", "log.retention.ms").await, format!("log.retention.ms=7000 {retention}"));
    assert_eq!(node.described(BROKER, "", "log.retention.ms").await, "log.retention.ms=7000 {3:log.retention.ms=7000}");
    assert_eq!(node.described(BROKER, "1", "num.partitions").await, "num.partitions=1 {5:num.partitions=1}");
}

/// Apache stores what it does not know, in clear: it may be the password of a plugin.
#[tokio::test]
async fn what_nobody_knows_is_not_shown() {
    let node = TestNode::kraft().await;
    let published = node.services.image.load();
    let mut image = Image::clone(&published.image);
    let configs = [("log.retention.ms", "7"), ("my.plugin.password", "hush"), ("ssl.key.password", "hush")];
    let configs: ConfigMap = configs.map(|(name, value)| (name.to_owned(), value.to_owned())).into_iter().collect();
    for name in ["", "1", "2"] {
        let resource = ConfigResource { resource_type: ConfigResourceType::Broker, resource_name: name.to_owned() };
        image.configs.by_resource.insert(resource, Arc::new(configs.clone()));
    }
    node.services.image.store(Published { image: Arc::new(image), ..published });
    for name in ["", "1", "2"] {
        assert!(node.described(BROKER, name, "log.retention.ms").await.starts_with("log.retention.ms=7 {"));
        for secret in ["my.plugin.password", "ssl.key.password"] {
            let described = node.described(BROKER, name, secret).await;
            assert!(described.starts_with(&format!("{secret}=null {{")) && !described.contains("hush"), "{described}");
        }
    }
}

/// Without an authorizer everybody may do everything that there is (KIP-430).
#[tokio::test]
async fn authorized_operations_are_told_to_whom_asks_for_them() {
    const UNASKED: i32 = i32::MIN;
    const OF_CLUSTER: i32 = 8_096;
    const OF_TOPIC: i32 = 3_576;
    const OF_GROUP: i32 = 328;
    let node = TestNode::kraft().await;
    for is_asked in [false, true] {
        let told = |operations| if is_asked { operations } else { UNASKED };
        let metadata = MetadataRequest {
            topics: None,
            include_cluster_authorized_operations: is_asked,
            include_topic_authorized_operations: is_asked,
            ..Default::default()
        };
        let metadata = node.ask(10, &metadata).await.expect("served");
        assert_eq!(metadata.cluster_authorized_operations, told(OF_CLUSTER));
        assert_eq!(metadata.topics[0].topic_authorized_operations, told(OF_TOPIC));
        let cluster = DescribeClusterRequest {
            include_cluster_authorized_operations: is_asked,
            endpoint_type: 1,
            ..Default::default()
        };
        let cluster = node.ask(1, &cluster).await.expect("served");
        assert_eq!(cluster.cluster_authorized_operations, told(OF_CLUSTER));
        let groups = DescribeGroupsRequest { groups: vec!["g".to_owned()], include_authorized_operations: is_asked };
        let groups = node.ask(5, &groups).await.expect("served");
        assert_eq!(groups.groups[0].error_code, 14, "this broker has not heard of __consumer_offsets yet");
        assert_eq!(groups.groups[0].authorized_operations, UNASKED);
    }
    let context = RequestContext::for_test(ApiKey::DESCRIBE_GROUPS, 5);
    assert_eq!(context.authorized_operations(kedge_net::context::Resource::Group("g")), OF_GROUP);
}
