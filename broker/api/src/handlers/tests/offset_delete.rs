//! FindCoordinator, OffsetFetch and OffsetDelete with a coordinator whose `__consumer_offsets` is a real log.

use kedge_coordinator::{
    groups::{
        group::{CommittedOffset, Group},
        records,
    },
    internal_topics::GROUP_METADATA_TOPIC,
};
use kedge_metadata_state::TopicIdPartition;
use kedge_net::context::{Authorizer, Operation, Resource};
use kedge_protocol::{
    batch::BatchBuilder,
    messages::{
        CreateTopicsRequest, FindCoordinatorRequest, OffsetCommitRequest, OffsetDeleteRequest, OffsetFetchRequest,
        create_topics_request::{CreatableReplicaAssignment, CreatableTopic},
        offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic},
        offset_delete_request::{OffsetDeleteRequestPartition, OffsetDeleteRequestTopic},
        offset_fetch_request::{OffsetFetchRequestGroup, OffsetFetchRequestTopics},
    },
};
use kedge_replica::AppendOrigin;

use super::*;

/// Lets nobody read a topic.
#[derive(Debug)]
struct NoTopics;

impl Authorizer for NoTopics {
    fn authorize(&self, _: &RequestContext, operation: Operation, resource: Resource<'_>) -> bool {
        !matches!((operation, resource), (Operation::Read, Resource::Topic(_)))
    }
}

impl TestNode {
    /// Makes this broker the coordinator of every group.
    pub(super) async fn coordinate_groups(&self) {
        let before = self.image();
        let assignments = vec![CreatableReplicaAssignment { partition_index: 0, broker_ids: vec![1] }];
        let topic = CreatableTopic {
            name: GROUP_METADATA_TOPIC.to_owned(),
            num_partitions: -1,
            replication_factor: -1,
            assignments,
            ..Default::default()
        };
        let request = CreateTopicsRequest { topics: vec![topic], timeout_ms: 10_000, ..Default::default() };
        let created = self.ask(7, &request).await.expect("served");
        assert_eq!(created.topics[0].error_code, 0, "{:?}", created.topics[0].error_message);
        // The image has it, but the replica is not there yet.
        assert_eq!(self.find_coordinator("g").await, (ErrorCode::NONE, 1));
        assert_eq!(self.services.groups.describe("g").err(), Some(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS));
        let after = self.image();
        let touched = update_replicas(&self.services.replicas, &before, &after);
        self.services.groups.elected(0, 0);
        self.services.groups.on_metadata(&after, &touched);
        while self.services.groups.list().is_loading {
            tokio::time::sleep(Duration::from_millis(1)).await;
        }
        assert_eq!(self.find_coordinator("g").await, (ErrorCode::NONE, 1));
    }

    async fn find_coordinator(&self, group: &str) -> (ErrorCode, i32) {
        let request = FindCoordinatorRequest { key: group.to_owned(), ..Default::default() };
        let answer = self.ask(3, &request).await.expect("served");
        (ErrorCode(answer.error_code), answer.node_id)
    }

    /// The error and offset of `orders-0`.
    async fn fetch_offset(&self, group: &str, require_stable: bool) -> (ErrorCode, i64) {
        let topic =
            OffsetFetchRequestTopics { name: "orders".to_owned(), partition_indexes: vec![0], ..Default::default() };
        let group = OffsetFetchRequestGroup {
            group_id: group.to_owned(),
            topics: Some(vec![topic].into()),
            ..Default::default()
        };
        let request = OffsetFetchRequest { groups: vec![group].into(), require_stable, ..Default::default() };
        let answer = self.ask(8, &request).await.expect("served");
        let partition = &answer.groups[0].topics[0].partitions[0];
        (ErrorCode(partition.error_code), partition.committed_offset)
    }

    /// The code for the group, and those for the partitions.
    async fn delete_offsets(
        &self,
        context: &RequestContext,
        group: &str,
        asked: &[(&str, &[i32])],
    ) -> (ErrorCode, Vec<ErrorCode>) {
        let topic = |(name, partitions): &(&str, &[i32])| OffsetDeleteRequestTopic {
            name: (*name).to_owned(),
            partitions: partitions
                .iter()
                .map(|partition_index| OffsetDeleteRequestPartition { partition_index: *partition_index })
                .collect(),
        };
        let request = OffsetDeleteRequest { group_id: group.to_owned(), topics: asked.iter().map(topic).collect() };
        let answer = ask(&self.apis, context.clone(), &request).await.expect("served");
        let partitions = answer.topics.iter().flat_map(|topic| &topic.partitions);
        (ErrorCode(answer.error_code), partitions.map(|partition| ErrorCode(partition.error_code)).collect())
    }
}

#[tokio::test]
async fn each_partition_gets_its_own_answer() {
    let node = TestNode::kraft().await;
    node.coordinate_groups().await;
    let partition = |partition_index| OffsetCommitRequestPartition { partition_index, ..Default::default() };
    let topic = OffsetCommitRequestTopic {
        name: "orders".to_owned(),
        partitions: vec![partition(0), partition(1)],
        ..Default::default()
    };
    let commit = OffsetCommitRequest { group_id: "g".to_owned(), topics: vec![topic].into(), ..Default::default() };
    let committed = node.ask(8, &commit).await.expect("served");
    assert!(committed.topics[0].partitions.iter().all(|partition| partition.error_code == 0), "{committed:?}");

    let context = RequestContext::for_test(ApiKey::OFFSET_DELETE, 0);
    let denied = RequestContext { authorizer: Arc::new(NoTopics), ..context.clone() };
    let refused = node.delete_offsets(&denied, "g", &[("orders", &[0])]).await;
    assert_eq!(refused, (ErrorCode::NONE, vec![ErrorCode::TOPIC_AUTHORIZATION_FAILED]));

    let (none, unknown) = (ErrorCode::NONE, ErrorCode::UNKNOWN_TOPIC_OR_PARTITION);
    let deleted = node.delete_offsets(&context, "g", &[("nowhere", &[0]), ("orders", &[9, 0])]).await;
    assert_eq!(deleted, (none, vec![unknown, unknown, none]));
    let left = |group: Option<&Group>| group.map(|group| group.offsets.keys().cloned().collect());
    let left: Option<Vec<(String, i32)>> = node.services.groups.read_group("g", left).unwrap();
    assert_eq!(left, Some(vec![("orders".to_owned(), 1)]));
    assert_eq!(
        node.delete_offsets(&context, "nobody", &[("orders", &[0])]).await,
        (ErrorCode::GROUP_ID_NOT_FOUND, vec![])
    );
    assert_eq!(node.delete_offsets(&context, "", &[("orders", &[0])]).await, (ErrorCode::INVALID_GROUP_ID, vec![]));
}

/// What an Apache coordinator left open: whoever asks for stable offsets waits for the outcome.
#[tokio::test]
async fn an_offset_with_an_open_transaction_is_not_stable() {
    let node = TestNode::kraft().await;
    node.coordinate_groups().await;
    let topic_id = node.image().topics.get(GROUP_METADATA_TOPIC).unwrap().topic_id;
    let offset = CommittedOffset {
        topic_id: None,
        committed_offset: 5,
        committed_leader_epoch: -1,
        metadata: String::new(),
        commit_timestamp_ms: 0,
        expire_timestamp_ms: None,
        record_offset: -1,
    };
    let record = records::offset_record(
        "g",
        &("orders".to_owned(), 0),
        &offset,
        kedge_metadata_state::oldest_peer_version::Release::CURRENT,
    );
    let plain = BatchBuilder::new(0);
    let transactional = BatchBuilder::new(0).producer(7, 0, -1).transactional();
    for mut batch in [plain, transactional] {
        batch.append(0, Some(&record.key), record.value.as_deref(), &[]);
        let id = TopicIdPartition { topic_id, partition_id: 0 };
        let appended = node.services.replicas.append(id, batch.build(), 1, AppendOrigin::Coordinator, Duration::ZERO);
        appended.await.unwrap();
    }
    node.services.groups.resigned(0);
    node.services.groups.elected(0, 1);
    while node.services.groups.list().is_loading {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
    assert_eq!(node.fetch_offset("g", true).await, (ErrorCode::UNSTABLE_OFFSET_COMMIT, -1));
    assert_eq!(node.fetch_offset("g", false).await, (ErrorCode::NONE, 5));
}
