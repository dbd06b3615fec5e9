//! Where transactional producers are sent. What they are told there is compared with Apache Kafka in `compat-tests/tests/real/clients/applications.rs`.

use kedge_coordinator::{
    internal_topics::TRANSACTION_STATE_TOPIC,
    machine::TransactionVersion,
    transactions::{Call, Reply},
};
use kedge_metadata_state::records::PartitionChangeRecord;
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

const STATE_TOPIC_ID: Uuid = Uuid::from_bytes([8; 16]);

/// `__transaction_state` with one partition, whose leader is alone in the ISR.
fn lead_transaction_state(node: &TestNode, leader: BrokerId) {
    let topic = TopicRecord { name: TRANSACTION_STATE_TOPIC.to_owned(), topic_id: STATE_TOPIC_ID };
    let (replicas, isr) = (vec![1, 2], vec![leader]);
    let partition =
        PartitionRecord { topic_id: STATE_TOPIC_ID, partition_id: 0, replicas, isr, leader, ..Default::default() };
    publish(node, [MetadataRecord::Topic(topic), MetadataRecord::Partition(partition)]);
}

fn publish(node: &TestNode, records: impl IntoIterator<Item = MetadataRecord>) {
    let published = node.services.image.load();
    let before = published.image.clone();
    let after = Arc::new(before.with_records(records.into_iter().map(Record::from)).unwrap());
    node.services.image.store(Published { image: after.clone(), ..published });
    update_replicas(&node.services.replicas, &before, &after);
    node.services.transactions.on_metadata(&after);
}

#[tokio::test]
async fn the_leader_of_its_partition_is_named_and_nobody_else_serves_an_id() {
    let node = TestNode::kraft().await;
    assert_eq!(ErrorCode(find(&node).await.error_code), ErrorCode::COORDINATOR_NOT_AVAILABLE);
    lead_transaction_state(&node, 2);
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

/// The next coordinator raises the epoch with each transaction, so a healthy producer can look wrong to the former one.
#[tokio::test]
async fn only_a_coordinator_that_can_still_write_gives_a_fatal_refusal() {
    let config = KafkaConfig { request_timeout_ms: 100, ..KafkaConfig::for_test() };
    let node = TestNode::start_with(Dialect::kraft(MetadataVersion::LATEST), config).await;
    let transactions = &node.services.transactions;
    lead_transaction_state(&node, 1);
    transactions.elected(0, 0);
    while transactions.list(|_, _| Some(())).is_err() {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    let init = Call::Init { timeout_ms: 60_000, expected: None, fresh_id: Some(7) };
    assert_eq!(transactions.call("t", init).await, Reply::Done((7, 0)));
    let commit = |producer| Call::EndEpoch { producer, is_commit: true, fresh_id: None };
    assert_eq!(transactions.call("t", commit((7, 0))).await, Reply::Refused(ErrorCode::CONCURRENT_TRANSACTIONS));

    let add = Call::Add((7, 1), [("orders".to_owned(), [0].into())].into(), TransactionVersion::V2);
    let refusals = [
        (add, ErrorCode::PRODUCER_FENCED),
        (commit((7, 1)), ErrorCode::PRODUCER_FENCED),
        (commit((8, 0)), ErrorCode::INVALID_PRODUCER_ID_MAPPING),
        (commit((7, 0)), ErrorCode::INVALID_TXN_STATE),
    ];
    for (call, code) in refusals.clone() {
        assert_eq!(transactions.call("t", call).await, Reply::Refused(code));
    }
    assert_eq!(transactions.verify("t", (7, 0), &[("orders", 0)]).await, Ok(vec![ErrorCode::TRANSACTION_ABORTABLE]));

    // This is all that a replaced leader sees: a member of its ISR does not fetch.
    let change = PartitionChangeRecord {
        topic_id: STATE_TOPIC_ID,
        partition_id: 0,
        isr: Some(vec![1, 2]),
        ..Default::default()
    };
    publish(&node, [MetadataRecord::PartitionChange(change)]);
    let retriable = ErrorCode::COORDINATOR_NOT_AVAILABLE;
    for (call, code) in refusals {
        assert_eq!(transactions.call("t", call).await, Reply::Refused(retriable), "instead of {code}");
    }
    assert_eq!(transactions.verify("t", (7, 0), &[("orders", 0)]).await, Err(retriable));
}
