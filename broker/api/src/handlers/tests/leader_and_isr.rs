//! LeaderAndIsr for a partition whose log has another topic id.

use std::collections::BTreeMap;

use kedge_cluster::{
    metadata_source::{
        MetadataSource, SourceEvent,
        rpc::{HostedReplicas, RpcSource, TopicsInZooKeeper},
    },
    zookeeper_apis::serve_zookeeper_apis,
};
use kedge_log::TopicPartition;
use kedge_metadata_state::{image::ConfigResource, oldest_peer_version};
use kedge_metadata_store::{EntityConfigs, MemberError, StoredTopicId};
use kedge_protocol::messages::{
    LeaderAndIsrRequest,
    leader_and_isr_request::{LeaderAndIsrPartitionState, LeaderAndIsrTopicState},
};

use super::*;

const OLD_ID: Uuid = Uuid::from_bytes([8; 16]);
const NEW_ID: Uuid = Uuid::from_bytes([9; 16]);

/// A ZooKeeper without configs, and what it answers when asked for the topic's znode.
struct TopicZnode(parking_lot::Mutex<Result<StoredTopicId, MemberError>>);

impl TopicZnode {
    fn with(znode: Result<StoredTopicId, MemberError>) -> Arc<TopicZnode> {
        Arc::new(TopicZnode(znode.into()))
    }

    fn set(&self, znode: StoredTopicId) {
        *self.0.lock() = Ok(znode);
    }
}

/// A znode that is unchanged since its creation.
fn original(topic_id: Uuid, czxid: i64) -> StoredTopicId {
    StoredTopicId { topic_id, czxid, created_ms: 1, topics_znode_created_ms: 1, is_original: true }
}

/// A znode that was written after its creation, by a reassignment or by a change of the ID.
fn rewritten(topic_id: Uuid, czxid: i64) -> StoredTopicId {
    StoredTopicId { is_original: false, ..original(topic_id, czxid) }
}

#[async_trait::async_trait]
impl TopicsInZooKeeper for TopicZnode {
    async fn configs(&self, resources: Vec<ConfigResource>) -> Result<Vec<EntityConfigs>, MemberError> {
        let without_overrides = |resource| EntityConfigs { resource, overrides: Default::default(), read_number: 0 };
        Ok(resources.into_iter().map(without_overrides).collect())
    }

    async fn ids(&self, topic_names: Vec<String>) -> Result<BTreeMap<String, StoredTopicId>, MemberError> {
        Ok(topic_names.into_iter().zip([self.0.lock().clone()?]).collect())
    }
}

/// The APIs of ZooKeeper mode, with a task that applies their records to the node's replicas.
fn applying_apis(node: &TestNode, zookeeper: Arc<TopicZnode>) -> ApiTable {
    let mut image = Image::clone(&node.services.image.load().image);
    let (mut source, inlet) = RpcSource::start(1, &image, node.services.link.clone(), Some(zookeeper));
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
async fn lead_under_new_id(
    is_new: bool,
    leader_epoch: i32,
    znode: Result<StoredTopicId, MemberError>,
) -> (Option<ErrorCode>, bool) {
    let node = TestNode::start(Dialect::ZOOKEEPER).await;
    let logs = node.services.replicas.logs();
    let old = logs.create_partition(&TopicPartition::new("x", 0), Some(OLD_ID), None, logs.defaults()).unwrap();
    let error = lead(&applying_apis(&node, TopicZnode::with(znode)), NEW_ID, is_new, leader_epoch).await;
    (error, !old.directory().ends_with("x-0"))
}

async fn lead(apis: &ApiTable, topic_id: Uuid, is_new: bool, leader_epoch: i32) -> Option<ErrorCode> {
    let state = LeaderAndIsrPartitionState {
        leader: 1,
        leader_epoch,
        isr: vec![1],
        replicas: vec![1],
        is_new,
        ..Default::default()
    };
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
    assert_eq!(lead_under_new_id(true, 0, Ok(rewritten(NEW_ID, 1))).await, (Some(ErrorCode::NONE), true));
}

#[tokio::test]
async fn a_recreated_topic_is_served_after_a_failover_has_lost_is_new() {
    for leader_epoch in [0, 3] {
        let result = lead_under_new_id(false, leader_epoch, Ok(original(NEW_ID, 1))).await;
        assert_eq!(result, (Some(ErrorCode::NONE), true));
    }
}

#[tokio::test]
async fn the_log_of_an_in_sync_replica_stays_without_proof_that_its_topic_was_deleted() {
    for znode in [rewritten(NEW_ID, 1), original(OLD_ID, 1)] {
        let result = lead_under_new_id(false, 0, Ok(znode)).await;
        assert_eq!(result, (Some(ErrorCode::INCONSISTENT_TOPIC_ID), false));
    }
    let unreachable = Err(MemberError::Unavailable("test".to_owned()));
    assert_eq!(lead_under_new_id(false, 0, unreachable).await, (None, false), "the controller has to ask again");
}

/// Asserts what a broker that leads the topic with `OLD_ID` does when it is told to lead the one with `NEW_ID`.
async fn assert_replaces(node: &TestNode, apis: &ApiTable, is_new: bool, is_replaced: bool, case: &str) {
    let log = || node.services.replicas.logs().get(&TopicPartition::new("x", 0)).unwrap();
    let old = log();
    let (error, served_id, old_directory) = match is_replaced {
        true => (ErrorCode::NONE, NEW_ID, "-stray"),
        false => (ErrorCode::INCONSISTENT_TOPIC_ID, OLD_ID, "x-0"),
    };
    assert_eq!(lead(apis, NEW_ID, is_new, i32::from(!is_new)).await, Some(error), "{case}");
    assert_eq!(log().topic_id(), Some(served_id), "{case}");
    assert!(old.directory().exists() && old.directory().to_string_lossy().ends_with(old_directory), "{case}");
}

#[tokio::test]
async fn a_broker_that_missed_a_deletion_serves_the_next_topic_of_that_name_if_it_has_another_znode() {
    let cases = [
        ("created again", original(NEW_ID, 2), true),
        ("created again and reassigned", rewritten(NEW_ID, 2), true),
        ("the topic ID is edited", rewritten(NEW_ID, 1), false),
        (
            "the topic ID is edited, and the znodes are copied",
            StoredTopicId { topics_znode_created_ms: 2, ..rewritten(NEW_ID, 2) },
            false,
        ),
        ("a delayed request for a topic that is gone too", original(Uuid::from_bytes([7; 16]), 3), false),
    ];
    for (case, znode, is_replaced) in cases {
        for is_new in [true, false] {
            let node = TestNode::start(Dialect::ZOOKEEPER).await;
            let zookeeper = TopicZnode::with(Ok(original(OLD_ID, 1)));
            let apis = applying_apis(&node, zookeeper.clone());
            assert_eq!(lead(&apis, OLD_ID, true, 0).await, Some(ErrorCode::NONE));
            zookeeper.set(znode);
            assert_replaces(&node, &apis, is_new, is_replaced, case).await;
        }
    }
}

#[tokio::test]
async fn a_topic_whose_znode_this_broker_may_not_read_is_served_and_replaces_no_log() {
    let node = TestNode::start(Dialect::ZOOKEEPER).await;
    let apis = applying_apis(&node, TopicZnode::with(Err(MemberError::Refused("NoAuth".to_owned()))));
    assert_eq!(lead(&apis, OLD_ID, true, 0).await, Some(ErrorCode::NONE));
    assert_replaces(&node, &apis, true, false, "NoAuth").await;
}

#[tokio::test]
async fn a_recreated_topic_does_not_take_over_a_served_log_that_has_no_id() {
    let node = TestNode::start(Dialect::ZOOKEEPER).await;
    let apis = applying_apis(&node, TopicZnode::with(Ok(original(NEW_ID, 1))));
    assert_eq!(lead(&apis, oldest_peer_version::provisional(OLD_ID), true, 0).await, Some(ErrorCode::NONE));
    assert_eq!(lead(&apis, NEW_ID, false, 1).await, Some(ErrorCode::INCONSISTENT_TOPIC_ID));
}
