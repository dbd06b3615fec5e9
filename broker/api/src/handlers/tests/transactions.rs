//! Where transactional producers are sent. What they are told there is compared with Apache Kafka in `compat-tests/tests/real/clients/applications.rs`.

use kedge_coordinator::internal_topics::TRANSACTION_STATE_TOPIC;
use kedge_protocol::messages::{
    AddPartitionsToTxnRequest, DescribeTransactionsRequest, FindCoordinatorRequest, InitProducerIdRequest,
    add_partitions_to_txn_request::AddPartitionsToTxnTopic, find_coordinator_response::Coordinator,
};

use super::*;

async fn find(node: &TestNode) -> Coordinator {
    let transactional_id = "payments".to_owned();
    let request =
        FindCoordinatorRequest { key_type: 1, coordinator_keys: vec![transactional_id], ..Default::default() };
    node.ask(4, &request).await.expect("served").coordinators.remove(0)
}

/// `__transaction_state` with one partition, led by `leader`.
fn lead_transaction_state(node: &TestNode, leader: BrokerId) {
    let topic_id = Uuid::from_bytes([8; 16]);
    let published = node.services.image.load();
    let topic = TopicRecord { name: TRANSACTION_STATE_TOPIC.to_owned(), topic_id };
    let isr = vec![leader];
    let partition =
        PartitionRecord { topic_id, partition_id: 0, replicas: isr.clone(), isr, leader, ..Default::default() };
    let records = [MetadataRecord::Topic(topic), MetadataRecord::Partition(partition)].map(Record::from);
    let image = published.image.with_records(records).unwrap();
    node.services.image.store(Published { image: Arc::new(image), ..published });
}

#[tokio::test]
async fn the_leader_of_its_partition_is_named_and_nobody_else_serves_an_id() {
    let node = TestNode::kraft().await;
    assert_eq!(ErrorCode(find(&node).await.error_code), ErrorCode::COORDINATOR_NOT_AVAILABLE);
    lead_transaction_state(&node, 2);
    node.services.transactions.on_metadata(&node.image());
    let found = find(&node).await;
    assert_eq!((found.error_code, found.node_id, found.port), (0, 2, 9092));
    let init = InitProducerIdRequest { transactional_id: Some("payments".to_owned()), ..Default::default() };
    assert_eq!(ErrorCode(node.ask(4, &init).await.expect("served").error_code), ErrorCode::NOT_COORDINATOR);
}

#[tokio::test]
async fn no_client_adds_an_internal_topic_to_its_transaction() {
    let node = TestNode::kraft().await;
    lead_transaction_state(&node, 2);
    let topic = AddPartitionsToTxnTopic { name: TRANSACTION_STATE_TOPIC.to_owned(), partitions: vec![0] };
    let request = AddPartitionsToTxnRequest {
        v3_and_below_transactional_id: "payments".to_owned(),
        v3_and_below_topics: vec![topic],
        ..Default::default()
    };
    let answer = node.ask(3, &request).await.expect("served");
    let code = answer.results_by_topic_v3_and_below[0].results_by_partition[0].partition_error_code;
    assert_eq!(ErrorCode(code), ErrorCode::TOPIC_AUTHORIZATION_FAILED);
}

#[tokio::test]
async fn an_id_is_described_once() {
    let node = TestNode::kraft().await;
    let request = DescribeTransactionsRequest { transactional_ids: ["b", "a", "b"].map(str::to_owned).to_vec() };
    let described = node.ask(0, &request).await.expect("served").transaction_states;
    assert_eq!(described.iter().map(|it| &it.transactional_id).collect::<Vec<_>>(), ["b", "a"]);
}
