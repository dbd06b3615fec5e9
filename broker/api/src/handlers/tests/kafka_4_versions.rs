//! What the request versions of Kafka 4 add. `compat-tests/tests/real/clients/long_kafka_4_tools.rs` has Kafka's own clients send them.

use kedge_controller_shell::api::admin::Refusable;
use kedge_protocol::messages::{
    AlterPartitionReassignmentsRequest, DescribeClusterRequest, DescribeGroupsRequest, ListOffsetsRequest,
    ListTransactionsRequest, OffsetCommitRequest, OffsetFetchRequest, ProduceRequest, UpdateFeaturesRequest,
    alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic},
    list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
    offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
    offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics},
    produce_request,
    update_features_request::FeatureUpdateKey,
};

use super::*;
use crate::handlers::LAST_ZOOKEEPER_VERSIONS;

const UNKNOWN_ID: Uuid = Uuid::from_bytes([9; 16]);

#[tokio::test]
async fn they_are_listed_only_under_a_quorum_and_served_always() {
    let (on_zookeeper, on_quorum) = (TestNode::start(Dialect::ZOOKEEPER).await, TestNode::kraft().await);
    let (old, new) = (listed(&on_zookeeper.apis).await, listed(&on_quorum.apis).await);
    let raised = old.into_iter().filter(|api| !new.contains(api));
    assert_eq!(raised.collect::<Vec<_>>(), LAST_ZOOKEEPER_VERSIONS);
    assert!(on_zookeeper.ask(2, &DescribeClusterRequest::default()).await.is_some());
}

#[tokio::test]
async fn a_client_that_expects_another_node_or_cluster_is_sent_back() {
    let node = TestNode::kraft().await;
    for (cluster_id, node_id, expected) in [
        (None, -1, ErrorCode::NONE),
        (Some("cluster"), 1, ErrorCode::NONE),
        (Some("cluster"), 2, ErrorCode::REBOOTSTRAP_REQUIRED),
        (Some("other"), 1, ErrorCode::REBOOTSTRAP_REQUIRED),
        (Some("cluster"), -1, ErrorCode::INVALID_REQUEST),
        (None, 1, ErrorCode::INVALID_REQUEST),
    ] {
        let request = ApiVersionsRequest {
            client_software_name: "test".to_owned(),
            client_software_version: "1".to_owned(),
            cluster_id: cluster_id.map(str::to_owned),
            node_id,
        };
        assert_eq!(ErrorCode(node.ask(5, &request).await.unwrap().error_code), expected, "{request:?}");
    }
}

#[tokio::test]
async fn offsets_are_committed_and_fetched_by_topic_id() {
    let node = TestNode::kraft().await;
    node.coordinate_groups().await;
    let topics = [(UNKNOWN_ID, 0), (ORDERS, 0), (ORDERS, 7)].map(|(topic_id, partition_index)| {
        let partition = OffsetCommitRequestPartition { partition_index, committed_offset: 5, ..Default::default() };
        OffsetCommitRequestTopic { topic_id, partitions: vec![partition], ..Default::default() }
    });
    let commit = OffsetCommitRequest { group_id: "g".to_owned(), topics: topics.to_vec().into(), ..Default::default() };
    let committed = node.ask(10, &commit).await.unwrap().topics;
    assert_eq!(
        committed.iter().map(|it| (it.topic_id, ErrorCode(it.partitions[0].error_code))).collect::<Vec<_>>(),
        [
            (UNKNOWN_ID, ErrorCode::UNKNOWN_TOPIC_ID),
            (ORDERS, ErrorCode::NONE),
            (ORDERS, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION)
        ]
    );

    let fetch = async |api_version, topics: Option<Vec<OffsetFetchRequestTopics>>| {
        let group =
            OffsetFetchRequestGroup { group_id: "g".to_owned(), topics: topics.map(Into::into), ..Default::default() };
        let request = OffsetFetchRequest { groups: vec![group].into(), ..Default::default() };
        let topics = node.ask(api_version, &request).await.unwrap().groups.remove(0).topics.into_iter();
        topics
            .map(|it| (it.name, it.topic_id, it.partitions[0].committed_offset, ErrorCode(it.partitions[0].error_code)))
            .collect::<Vec<_>>()
    };
    let asked = [UNKNOWN_ID, Uuid::ZERO, ORDERS].map(|topic_id| OffsetFetchRequestTopics {
        topic_id,
        partition_indexes: vec![0],
        ..Default::default()
    });
    let unknown = |topic_id| (String::new(), topic_id, -1, ErrorCode::UNKNOWN_TOPIC_ID);
    let found = (String::new(), ORDERS, 5, ErrorCode::NONE);
    assert_eq!(fetch(10, Some(asked.to_vec())).await, [unknown(UNKNOWN_ID), unknown(Uuid::ZERO), found.clone()]);
    assert_eq!(fetch(10, None).await, [found]);
    assert_eq!(fetch(9, None).await, [("orders".to_owned(), Uuid::ZERO, 5, ErrorCode::NONE)]);
}

#[tokio::test]
async fn an_unknown_group_has_an_error_from_version_6() {
    let node = TestNode::kraft().await;
    node.coordinate_groups().await;
    let request = DescribeGroupsRequest { groups: vec!["g".to_owned()], ..Default::default() };
    for (api_version, expected) in [(5, ErrorCode::NONE), (6, ErrorCode::GROUP_ID_NOT_FOUND)] {
        let group = node.ask(api_version, &request).await.unwrap().groups.remove(0);
        assert_eq!((ErrorCode(group.error_code), group.group_state.as_str()), (expected, "Dead"));
    }
}

#[tokio::test]
async fn fenced_brokers_are_listed_on_request() {
    let node = TestNode::kraft().await;
    for (include_fenced_brokers, count) in [(false, 2), (true, 3)] {
        let request = DescribeClusterRequest { include_fenced_brokers, ..Default::default() };
        let brokers = node.ask(2, &request).await.unwrap().brokers;
        let listed: Vec<_> = brokers.iter().map(|it| (it.broker_id, it.is_fenced)).collect();
        assert_eq!(listed, [(1, false), (2, false), (3, true)][..count]);
    }
}

#[tokio::test]
async fn no_offset_waits_for_its_upload() {
    let node = TestNode::kraft().await;
    let partitions = vec![ListOffsetsPartition { timestamp: -6, ..Default::default() }];
    let topics = vec![ListOffsetsTopic { name: "orders".to_owned(), partitions }];
    let request = ListOffsetsRequest { replica_id: -1, topics, ..Default::default() };
    for (api_version, expected) in [(10, ErrorCode::UNSUPPORTED_VERSION), (11, ErrorCode::NONE)] {
        let found = node.ask(api_version, &request).await.unwrap().topics.remove(0).partitions.remove(0);
        assert_eq!((ErrorCode(found.error_code), found.offset), (expected, -1));
    }
}

#[tokio::test]
async fn an_invalid_pattern_of_transactional_ids_is_refused() {
    let node = TestNode::kraft().await;
    let request = ListTransactionsRequest { transactional_id_pattern: Some("(".to_owned()), ..Default::default() };
    assert_eq!(ErrorCode(node.ask(2, &request).await.unwrap().error_code), ErrorCode::INVALID_REGULAR_EXPRESSION);
}

#[tokio::test]
async fn a_reassignment_keeps_the_replication_factor_on_request() {
    let node = TestNode::kraft().await;
    for (replicas, allow_replication_factor_change, expected) in [
        (vec![1], false, ErrorCode::INVALID_REPLICATION_FACTOR),
        (vec![2, 1], false, ErrorCode::NONE),
        (vec![1], true, ErrorCode::NONE),
    ] {
        let partitions = vec![ReassignablePartition { partition_index: 0, replicas: Some(replicas) }];
        let topics = vec![ReassignableTopic { name: "orders".to_owned(), partitions }];
        let request = AlterPartitionReassignmentsRequest { topics, allow_replication_factor_change, timeout_ms: 0 };
        // A controller of 0.2.0 has only version 0.
        assert_eq!(request.forwarded_version(1), i16::from(!allow_replication_factor_change));
        let response = node.ask(1, &request).await.unwrap();
        assert_eq!(response.allow_replication_factor_change, allow_replication_factor_change);
        assert_eq!(ErrorCode(response.responses[0].partitions[0].error_code), expected);
    }
}

#[tokio::test]
async fn features_change_together_or_not_at_all() {
    let node = TestNode::kraft().await;
    let request = |other_level| {
        let updates =
            [(GROUP_VERSION_FEATURE, 0), ("future.version", other_level)].map(|(feature, max_version_level)| {
                FeatureUpdateKey {
                    feature: feature.to_owned(),
                    max_version_level,
                    upgrade_type: 2,
                    ..Default::default()
                }
            });
        UpdateFeaturesRequest { feature_updates: updates.to_vec(), ..Default::default() }
    };
    let single = UpdateFeaturesRequest { feature_updates: request(1).feature_updates.split_off(1), ..request(1) };
    assert_eq!([single.forwarded_version(2), request(1).forwarded_version(2)], [1, 2]);
    assert_eq!(ErrorCode(node.ask(2, &single).await.unwrap().error_code), ErrorCode::INVALID_UPDATE_VERSION);
    let results = node.ask(1, &request(1)).await.unwrap().results;
    assert_eq!(
        results.iter().map(|it| ErrorCode(it.error_code)).collect::<Vec<_>>(),
        [ErrorCode::INVALID_UPDATE_VERSION; 2]
    );
    for apis in [&node.apis, &*node.controller_apis] {
        let response = ask(apis, RequestContext::for_test(ApiKey::UPDATE_FEATURES, 2), &request(1)).await.unwrap();
        assert_eq!(ErrorCode(response.error_code), ErrorCode::INVALID_UPDATE_VERSION);
        assert!(response.error_message.unwrap().contains("the controller does not support this feature"));
    }
    assert!(node.image().features.has_group_version());
    assert_eq!(node.ask(2, &request(0)).await.unwrap().error_code, 0);
    assert!(!node.image().features.has_group_version());
}

#[tokio::test]
async fn a_producer_without_a_topic_id_is_disconnected_only_if_it_will_then_choose_an_older_version() {
    let topic = produce_request::TopicProduceData { partition_data: vec![Default::default()], ..Default::default() };
    let request = ProduceRequest { acks: -1, topic_data: vec![topic], ..Default::default() };
    assert!(TestNode::start(Dialect::ZOOKEEPER).await.ask(13, &request).await.is_none());
    let response = TestNode::kraft().await.ask(13, &request).await.unwrap();
    assert_eq!(ErrorCode(response.responses[0].partition_responses[0].error_code), ErrorCode::UNKNOWN_TOPIC_ID);
}
