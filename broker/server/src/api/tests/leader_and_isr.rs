//! LeaderAndIsr for a partition whose log has another topic id.

use std::collections::BTreeMap;

use kedge_log::TopicPartition;
use kedge_metadata_state::{image::ConfigResource, oldest_peer_version};
use kedge_metadata_store::{EntityConfigs, MemberError};
use kedge_protocol::messages::{
    LeaderAndIsrRequest,
    leader_and_isr_request::{LeaderAndIsrPartitionState, LeaderAndIsrTopicState},
};

use super::*;
use crate::{
    api::zookeeper_mode::serve_zookeeper_apis,
    metadata_source::{
        MetadataSource, SourceEvent,
        rpc::{HostedReplicas, RpcSource, TopicsInTree},
    },
};

const OLD_ID: Uuid = Uuid::from_bytes([8; 16]);
const NEW_ID: Uuid = Uuid::from_bytes([9; 16]);

/// A ZooKeeper without configs in which the topic has `NEW_ID`, and what it answers when asked for the id that the topic was created with.
struct Tree(Result<Option<Uuid>, MemberError>);

#[async_trait::async_trait]
impl TopicsInTree for Tree {
    async fn configs(&self, resources: Vec<ConfigResource>) -> Result<Vec<EntityConfigs>, MemberError> {
        let without_overrides = |resource| EntityConfigs { resource, overrides: Default::default(), read_number: 0 };
        Ok(resources.into_iter().map(without_overrides).collect())
    }

    async fn ids(&self, topic_names: Vec<String>) -> Result<BTreeMap<String, Uuid>, MemberError> {
        Ok(topic_names.into_iter().zip([NEW_ID]).collect())
    }

    async fn original_ids(&self, topic_names: Vec<String>) -> Result<BTreeMap<String, Uuid>, MemberError> {
        Ok(topic_names.into_iter().zip(self.0.clone()?).collect())
    }
}

/// The APIs of ZooKeeper mode, with a task that applies their records to the node's replicas.
fn applying_apis(node: &TestNode, tree: Option<Arc<dyn TopicsInTree>>) -> ApiTable {
    let mut image = Image::clone(&node.services.image.load().image);
    let (mut source, inlet) = RpcSource::start(1, &image, node.services.link.clone(), tree);
    let replicas = node.services.replicas.clone();
    let hosted: Arc<dyn HostedReplicas> = replicas.clone();
    tokio::spawn(async move {
        while let SourceEvent::Records { records, .. } = source.next().await {
            let mut delta = Delta::new(&image);
            delta.replay_all(&records).unwrap();
            let (next, touched) = delta.apply();
            replicas.apply(&image, &next, &touched);
            image = next;
        }
    });
    let mut apis = ApiTable::new();
    serve_zookeeper_apis(&mut apis, &inlet, &hosted, &node.controller);
    apis
}

/// Makes broker 1, which has a log with `OLD_ID`, the leader of a partition with `NEW_ID`. Returns the partition's error code if the
/// broker answers, and whether the old log was set aside.
async fn lead_under_new_id(is_new: bool, leader_epoch: i32, tree: Tree) -> (Option<ErrorCode>, bool) {
    let node = TestNode::start(Dialect::ZOOKEEPER).await;
    let logs = node.services.replicas.logs();
    let old = logs.create_partition(&TopicPartition::new("x", 0), Some(OLD_ID), None, logs.defaults()).unwrap();
    let error = lead(&applying_apis(&node, Some(Arc::new(tree))), NEW_ID, is_new, leader_epoch).await;
    (error, !old.directory().ends_with("x-0"))
}

async fn lead(apis: &ApiTable, topic_id: Uuid, is_new: bool, leader_epoch: i32) -> Option<ErrorCode> {
    lead_with(apis, topic_id, LeaderAndIsrPartitionState { is_new, leader_epoch, ..Default::default() }).await
}

async fn lead_with(apis: &ApiTable, topic_id: Uuid, state: LeaderAndIsrPartitionState) -> Option<ErrorCode> {
    let state = LeaderAndIsrPartitionState { leader: 1, isr: vec![1], replicas: vec![1], ..state };
    let topic = LeaderAndIsrTopicState { topic_name: "x".to_owned(), topic_id, partition_states: vec![state].into() };
    let request = LeaderAndIsrRequest { broker_epoch: 1, topic_states: vec![topic].into(), ..Default::default() };
    let context = RequestContext::for_test(LeaderAndIsrRequest::KEY, 7);
    let response = ask(apis, context, &request).await;
    let topics = response.into_iter().flat_map(|response| response.topics);
    let error = topics.flat_map(|topic| topic.partition_errors).next();
    error.map(|error| ErrorCode(error.error_code))
}

#[tokio::test]
async fn is_new_sets_the_log_of_an_in_sync_replica_aside() {
    assert_eq!(lead_under_new_id(true, 0, Tree(Ok(None))).await, (Some(ErrorCode::NONE), true));
}

#[tokio::test]
async fn a_recreated_topic_is_served_after_a_failover_has_lost_is_new() {
    for leader_epoch in [0, 3] {
        assert_eq!(lead_under_new_id(false, leader_epoch, Tree(Ok(Some(NEW_ID)))).await, (Some(ErrorCode::NONE), true));
    }
}

#[tokio::test]
async fn the_log_of_an_in_sync_replica_stays_without_proof_that_its_topic_was_deleted() {
    for original_id in [None, Some(OLD_ID)] {
        let result = lead_under_new_id(false, 0, Tree(Ok(original_id))).await;
        assert_eq!(result, (Some(ErrorCode::INCONSISTENT_TOPIC_ID), false));
    }
    let unreachable = Tree(Err(MemberError::Unavailable("test".to_owned())));
    assert_eq!(lead_under_new_id(false, 0, unreachable).await, (None, false), "the controller has to ask again");
}

#[tokio::test]
async fn a_broker_that_missed_the_deletion_of_a_topic_it_leads_serves_the_next_of_that_name() {
    let cases = [(Some(NEW_ID), ErrorCode::NONE, "-stray"), (None, ErrorCode::INCONSISTENT_TOPIC_ID, "x-0")];
    for (original_id, expected, old_directory) in cases {
        let node = TestNode::start(Dialect::ZOOKEEPER).await;
        let apis = applying_apis(&node, Some(Arc::new(Tree(Ok(original_id)))));
        assert_eq!(lead(&apis, OLD_ID, true, 0).await, Some(ErrorCode::NONE));
        let log = || node.services.replicas.logs().get(&TopicPartition::new("x", 0)).unwrap();
        let old = log();
        assert_eq!(lead(&apis, NEW_ID, false, 1).await, Some(expected));
        assert_eq!(log().topic_id(), original_id.or(Some(OLD_ID)));
        assert!(old.directory().exists() && old.directory().to_string_lossy().ends_with(old_directory));
    }
}

#[tokio::test]
async fn a_partition_whose_epochs_start_again_proves_the_deletion_of_the_old_topic() {
    let created = LeaderAndIsrPartitionState { is_new: true, ..Default::default() };
    let added_partition = LeaderAndIsrPartitionState { partition_index: 1, ..created.clone() };
    let added_replica = LeaderAndIsrPartitionState { leader_epoch: 2, ..created.clone() };
    let cases = [
        ("created again", 1, NEW_ID, created.clone(), true),
        ("the topic ID is edited", 0, NEW_ID, created.clone(), false),
        ("a delayed request for an earlier topic", 1, Uuid::from_bytes([7; 16]), created, false),
        ("a partition is added", 1, NEW_ID, added_partition, false),
        ("a replica is added", 1, NEW_ID, added_replica, false),
    ];
    for (case, old_leader_epoch, topic_id, state, is_replaced) in cases {
        let node = TestNode::start(Dialect::ZOOKEEPER).await;
        // The topic's znode has changed since its creation, so its original id is unknown.
        let apis = applying_apis(&node, Some(Arc::new(Tree(Ok(None)))));
        assert_eq!(lead(&apis, OLD_ID, true, old_leader_epoch).await, Some(ErrorCode::NONE));
        let old = node.services.replicas.logs().get(&TopicPartition::new("x", 0)).unwrap();
        let (expected, old_directory) =
            if is_replaced { (ErrorCode::NONE, "-stray") } else { (ErrorCode::INCONSISTENT_TOPIC_ID, "x-0") };
        assert_eq!(lead_with(&apis, topic_id, state).await, Some(expected), "{case}");
        assert!(old.directory().exists() && old.directory().to_string_lossy().ends_with(old_directory), "{case}");
    }
}

#[tokio::test]
async fn a_recreated_topic_does_not_take_over_a_served_log_that_has_no_id() {
    let node = TestNode::start(Dialect::ZOOKEEPER).await;
    let apis = applying_apis(&node, Some(Arc::new(Tree(Ok(Some(NEW_ID))))));
    assert_eq!(lead(&apis, oldest_peer_version::provisional(OLD_ID), true, 0).await, Some(ErrorCode::NONE));
    assert_eq!(lead(&apis, NEW_ID, false, 1).await, Some(ErrorCode::INCONSISTENT_TOPIC_ID));
}
