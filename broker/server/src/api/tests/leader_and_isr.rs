//! LeaderAndIsr for a partition whose log has another topic id.

use kedge_log::TopicPartition;
use kedge_protocol::messages::{
    LeaderAndIsrRequest,
    leader_and_isr_request::{LeaderAndIsrPartitionState, LeaderAndIsrTopicState},
};

use super::*;
use crate::{
    api::zookeeper_mode::serve_zookeeper_apis,
    metadata_source::{
        MetadataSource, SourceEvent,
        rpc::{HostedReplicas, RpcSource},
    },
};

/// The APIs of ZooKeeper mode, with a task that applies their records to the node's replicas.
fn applying_apis(node: &TestNode) -> ApiTable {
    let mut image = Image::clone(&node.services.image.load().image);
    let (mut source, inlet) = RpcSource::start(1, &image, node.services.link.clone(), None);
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

#[tokio::test]
async fn only_is_new_sets_the_log_of_an_in_sync_replica_aside() {
    for (is_new, expected) in [(false, ErrorCode::INCONSISTENT_TOPIC_ID), (true, ErrorCode::NONE)] {
        let node = TestNode::start(Dialect::ZOOKEEPER).await;
        let logs = node.services.replicas.logs();
        let old_id = Some(Uuid::from_bytes([8; 16]));
        let old = logs.create_partition(&TopicPartition::new("x", 0), old_id, None, logs.defaults()).unwrap();
        let state =
            LeaderAndIsrPartitionState { leader: 1, isr: vec![1], replicas: vec![1], is_new, ..Default::default() };
        let topic = LeaderAndIsrTopicState {
            topic_name: "x".to_owned(),
            topic_id: Uuid::from_bytes([9; 16]),
            partition_states: vec![state].into(),
        };
        let request = LeaderAndIsrRequest { broker_epoch: 1, topic_states: vec![topic].into(), ..Default::default() };
        let context = RequestContext::for_test(LeaderAndIsrRequest::KEY, 7);
        let response = ask(&applying_apis(&node), context, &request).await.unwrap();
        let errors = response.topics.into_iter().flat_map(|topic| topic.partition_errors);
        assert_eq!(errors.map(|error| ErrorCode(error.error_code)).collect::<Vec<_>>(), [expected]);
        assert_eq!(old.directory().ends_with("x-0"), !is_new);
    }
}
