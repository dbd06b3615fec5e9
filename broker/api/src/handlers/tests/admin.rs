//! Requests that the controller decides, as a client of a broker sees them.

use kedge_controller::configs::ConfigOperation;
use kedge_net::lines_for_test::LinesForTest;
use kedge_protocol::messages::{elect_leaders_request::TopicPartitions, *};

use super::*;

/// Apache's ZooKeeper-mode brokers have neither. There, a broker's registration is its znode: taken out of the controller's image
/// alone, a live broker led on in an epoch that nobody told it of any more.
#[tokio::test]
async fn unregister_broker_and_describe_quorum_are_there_under_a_quorum_alone() {
    let mut node = TestNode::start(Dialect::ZOOKEEPER).await;
    let topic = describe_quorum_request::TopicData {
        topic_name: "__cluster_metadata".to_owned(),
        partitions: vec![Default::default()],
    };
    let describe = DescribeQuorumRequest { topics: vec![topic] };
    let only_there = [ApiKey::DESCRIBE_QUORUM, ApiKey::UNREGISTER_BROKER, ApiKey::UPDATE_FEATURES];
    assert!(listed(&node.apis).await.iter().all(|(key, _)| !only_there.contains(key)));
    assert_eq!(node.ask(0, &UnregisterBrokerRequest { broker_id: 2 }).await, None, "the connection is closed");
    assert_eq!(node.ask(2, &describe).await, None);
    assert!(!node.controller_apis.serves_any_version(ApiKey::UNREGISTER_BROKER));
    assert!(node.image().cluster.brokers.contains_key(&2));

    // The source changes under a running broker: connections and tables stay.
    let after = TestNode::kraft().await;
    node.services.image.store(after.services.image.load());
    node.services.link.store(after.services.link.load());
    let listed = listed(&node.apis).await;
    assert!(only_there.iter().all(|wanted| listed.iter().any(|(key, _)| key == wanted)));
    // The tool of Apache 3.7 asks in version 1, which has no place for directory ids.
    for api_version in 0..=2 {
        let described = node.ask(api_version, &describe).await.expect("served");
        let partition = &described.topics[0].partitions[0];
        assert_eq!((described.error_code, partition.leader_id), (0, 1));
        assert!(partition.observers.iter().map(|replica| replica.replica_id).eq([2]), "{partition:?}");
    }
    node = after;
    assert_eq!(node.ask(0, &UnregisterBrokerRequest { broker_id: 3 }).await.expect("served").error_code, 0);
    assert!(!node.image().cluster.brokers.contains_key(&3));
    let again = node.ask(0, &UnregisterBrokerRequest { broker_id: 3 }).await.expect("served");
    assert_eq!(ErrorCode(again.error_code), ErrorCode::BROKER_ID_NOT_REGISTERED);
}

#[tokio::test]
async fn a_group_config_is_set_and_described_with_its_source() {
    let node = TestNode::kraft().await;
    let altered =
        node.ask(2, &requests::replace_configs(32, "g", "consumer.session.timeout.ms", "50000")).await.unwrap();
    assert_eq!(altered.responses[0].error_code, 0);

    let resource = requests::all_configs(32, "g");
    let describe = DescribeConfigsRequest { resources: vec![resource].into(), ..Default::default() };
    let described = node.ask(4, &describe).await.unwrap();
    let configs =
        described.results[0].configs.iter().map(|it| (it.name.as_str(), it.value.as_deref(), it.config_source));
    let configs = Vec::from_iter(configs);
    assert!(configs.contains(&("share.auto.offset.reset", Some("latest"), 5)) && configs.len() == 21, "{configs:?}");
    assert_eq!(
        configs[..3],
        [
            ("consumer.assignment.interval.ms", Some("1000"), 5),
            ("consumer.heartbeat.interval.ms", Some("5000"), 5),
            ("consumer.session.timeout.ms", Some("50000"), 8)
        ]
    );
    let refused = TestNode::start(Dialect::ZOOKEEPER).await.ask(4, &describe).await.unwrap();
    assert_eq!(ErrorCode(refused.results[0].error_code), ErrorCode::INVALID_REQUEST);
}

#[tokio::test]
async fn elect_leaders_answers_per_partition_and_names_nothing_that_needs_none() {
    let node = TestNode::kraft().await;
    let elect = |election_type, partitions: Option<&[i32]>| {
        let topic_partitions = partitions
            .map(|partitions| vec![TopicPartitions { topic: "orders".to_owned(), partitions: partitions.to_vec() }]);
        ElectLeadersRequest { election_type, topic_partitions, timeout_ms: 1_000 }
    };
    let codes = |response: ElectLeadersResponse| -> Vec<(i32, ErrorCode)> {
        assert_eq!(response.error_code, 0);
        let results = response.replica_election_results.into_iter().flat_map(|topic| topic.partition_result);
        results.map(|result| (result.partition_id, ErrorCode(result.error_code))).collect()
    };
    let preferred = node.ask(2, &elect(0, Some(&[0, 1, 2, 9]))).await.expect("served");
    let expected = [
        (0, ErrorCode::ELECTION_NOT_NEEDED),
        (1, ErrorCode::NONE),
        (2, ErrorCode::PREFERRED_LEADER_NOT_AVAILABLE),
        (9, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION),
    ];
    assert_eq!(codes(preferred), expected);
    // None: every partition that needs it. Only orders-2 has no leader.
    assert_eq!(codes(node.ask(2, &elect(1, None)).await.expect("served")), [(2, ErrorCode::NONE)]);
    let image = node.image();
    let leaders: Vec<_> = image.topics.get("orders").unwrap().partitions.values().map(|it| it.leader).collect();
    assert_eq!(leaders, [1; 3]);
    let unknown = node.ask(2, &elect(7, None)).await.expect("served");
    assert_eq!(ErrorCode(unknown.error_code), ErrorCode::INVALID_REQUEST);
}

#[tokio::test]
async fn a_response_with_many_short_results_is_forwarded() {
    let node = TestNode::kraft().await;
    let topics = (0..1_500).map(|number| requests::topic(&format!("t{number}"), 1));
    let request = CreateTopicsRequest { topics: topics.collect(), validate_only: true, ..Default::default() };
    let response = node.ask(4, &request).await.expect("served");
    assert_eq!(response.topics.iter().filter(|topic| topic.error_code == 0).count(), 1_500);
}

#[tokio::test]
async fn the_topics_that_were_not_created_are_logged_within_limits() {
    for node in [TestNode::start(Dialect::ZOOKEEPER).await, TestNode::kraft().await] {
        let lines = LinesForTest::default();
        let _captured = lines.capture();
        let mut topics = Vec::from(["valid", "orders", &"é\n".repeat(5_000)].map(|name| requests::topic(name, 1)));
        topics.extend((0..12).map(|number| requests::topic(&format!("empty-{number}"), 0)));
        node.ask(4, &CreateTopicsRequest { topics, ..Default::default() }).await.expect("served");

        let text = lines.text();
        let logged: Vec<&str> = text.lines().filter(|line| line.contains("CreateTopics returned an error")).collect();
        assert_eq!(logged.len(), 11, "{text}");
        assert!(logged[0].contains("INVALID_TOPIC_EXCEPTION") && logged[0].len() < 2_000, "{text}");
        assert!(logged[1].contains("empty-0") && logged[1].contains("INVALID_PARTITIONS"), "{text}");
        assert!(logged[10].contains("count=3"), "{text}");
    }
}

#[tokio::test]
async fn a_topic_given_by_both_name_and_id_is_not_deleted() {
    let node = TestNode::kraft().await;
    let topic = delete_topics_request::DeleteTopicState {
        name: Some("orders".to_owned()),
        topic_id: Uuid::from_bytes([9; 16]),
    };
    let response =
        node.ask(6, &DeleteTopicsRequest { topics: vec![topic], ..Default::default() }).await.expect("served");
    assert_eq!(ErrorCode(response.responses[0].error_code), ErrorCode::INVALID_REQUEST);
    assert!(node.image().topics.get("orders").is_some());
}

#[tokio::test]
async fn update_features_version_0_downgrades_if_allowed() {
    let node = TestNode::kraft().await;
    for (allow_downgrade, expected) in [(false, ErrorCode::INVALID_UPDATE_VERSION), (true, ErrorCode::NONE)] {
        let feature = GROUP_VERSION_FEATURE.to_owned();
        let update = update_features_request::FeatureUpdateKey { feature, allow_downgrade, ..Default::default() };
        let request = UpdateFeaturesRequest { feature_updates: vec![update], ..Default::default() };
        assert_eq!(ErrorCode(node.ask(0, &request).await.expect("served").results[0].error_code), expected);
    }
}

#[tokio::test]
async fn a_controller_describes_configs_like_a_broker() {
    let node = TestNode::kraft().await;
    let image = node.image();
    let mut apis = ApiTable::new();
    crate::handlers::describe_configs::serve_on_controller(
        &mut apis,
        node.services.config.clone(),
        "cluster",
        move || image.clone(),
    );
    for (resource_type, name) in [(2, "orders"), (4, "1")] {
        let resource = requests::all_configs(resource_type, name);
        let request = DescribeConfigsRequest { resources: vec![resource].into(), ..Default::default() };
        let response =
            ask(&apis, RequestContext::for_test(ApiKey::DESCRIBE_CONFIGS, 4), &request).await.expect("served");
        assert!(!response.results[0].configs.is_empty());
        assert_eq!(Some(response), node.ask(4, &request).await);
    }
}

#[tokio::test]
async fn a_replication_throttle_is_described_only_while_it_is_set() {
    let name = "leader.replication.throttled.rate";
    let node = TestNode::kraft().await;
    let request =
        DescribeConfigsRequest { resources: vec![requests::all_configs(4, "1")].into(), ..Default::default() };
    let described = async || {
        let configs = node.ask(4, &request).await.expect("served").results.remove(0).configs;
        configs.into_iter().find(|config| config.name == name).map(|config| config.value)
    };
    assert_eq!(described().await, None);
    node.ask(1, &requests::set_config(4, "1", name, "1000")).await.expect("served");
    assert_eq!(described().await, Some(Some("1000".to_owned())));
}

#[tokio::test]
async fn a_broker_checks_thread_counts_before_it_forwards() {
    let name = "num.io.threads";
    for resource_name in ["1", ""] {
        let node = TestNode::kraft().await;
        for (value, expected) in [("100", ErrorCode::INVALID_REQUEST), ("16", ErrorCode::NONE)] {
            let request =
                AlterConfigsRequest { validate_only: true, ..requests::replace_configs(4, resource_name, name, value) };
            assert_eq!(ErrorCode(node.ask(2, &request).await.expect("served").responses[0].error_code), expected);

            let request = requests::set_config(4, resource_name, name, value);
            assert_eq!(ErrorCode(node.ask(1, &request).await.expect("served").responses[0].error_code), expected);
            assert_eq!(node.image().configs.by_resource.is_empty(), expected != ErrorCode::NONE);
        }
    }
}

#[tokio::test]
async fn no_change_leaves_a_cleaner_thread_too_little_memory() {
    let node = TestNode::kraft().await;
    for (resource_name, name, value, expected) in [
        ("1", "log.cleaner.dedupe.buffer.size", "1000", ErrorCode::INVALID_REQUEST),
        ("", "log.cleaner.dedupe.buffer.size", "2000000", ErrorCode::NONE),
        ("1", "log.cleaner.threads", "2", ErrorCode::INVALID_REQUEST),
        ("1", "log.cleaner.dedupe.buffer.size", "4000000", ErrorCode::NONE),
        ("", "log.cleaner.threads", "2", ErrorCode::NONE),
    ] {
        let response = node.ask(1, &requests::set_config(4, resource_name, name, value)).await.expect("served");
        assert_eq!(ErrorCode(response.responses[0].error_code), expected, "{name}={value}");
    }
}

#[tokio::test]
async fn only_a_cordon_that_apache_kafka_accepts_is_stored() {
    let node = TestNode::kraft().await;
    let directory = node.services.config.log_dirs[0].display().to_string();
    for (operation, value, expected) in [
        (ConfigOperation::Set, format!("{directory}/"), ErrorCode::INVALID_REQUEST),
        (ConfigOperation::Set, directory.clone(), ErrorCode::NONE),
        (ConfigOperation::Append, "*".to_owned(), ErrorCode::INVALID_REQUEST),
        (ConfigOperation::Set, "*".to_owned(), ErrorCode::NONE),
        (ConfigOperation::Append, directory.clone(), ErrorCode::INVALID_REQUEST),
    ] {
        let mut request = requests::set_config(4, "1", "cordoned.log.dirs", &value);
        request.resources[0].configs[0].config_operation = operation as i8;
        let response = node.ask(1, &request).await.expect("served");
        assert_eq!(ErrorCode(response.responses[0].error_code), expected, "{operation:?} {value}");
    }
}

#[tokio::test]
async fn admin_requests_with_many_short_names_are_served_up_to_one_mebibyte() {
    let node = TestNode::kraft().await;
    let resource = |number: i32| incremental_alter_configs_request::AlterConfigsResource {
        resource_type: 2,
        resource_name: number.to_string(),
        configs: Vec::new(),
    };
    let forwarded =
        IncrementalAlterConfigsRequest { resources: (0..5_000).map(resource).collect(), validate_only: true };
    assert_eq!(node.ask(1, &forwarded).await.expect("served").responses.len(), 5_000);

    let describe = |count| DescribeGroupsRequest { groups: vec!["g".to_owned(); count], ..Default::default() };
    assert!(node.ask(5, &describe(5_000)).await.is_some());
    assert!(node.ask(5, &describe(530_000)).await.is_none());
}
