//! Which Produce requests let their connection read the next one.

use kedge_net::{dispatch::Answer, progress::Progress};
use kedge_protocol::{
    batch::BatchBuilder,
    messages::{
        FetchRequest, ProduceRequest, ProduceResponse,
        produce_request::{PartitionProduceData, TopicProduceData},
    },
    wire::Records,
};

use super::*;
use crate::handlers::produce;

const NOT_IDEMPOTENT: i32 = -1;

impl TestNode {
    async fn begin_produce(&self, acks: i16, sequence: i32, partitions: &[i32]) -> Progress<Answer<ProduceResponse>> {
        let mut batch = BatchBuilder::new(0);
        if sequence != NOT_IDEMPOTENT {
            batch = batch.producer(7, 0, sequence);
        }
        batch.append(0, None, Some(b"v"), &[]);
        let records = Some(Records::Bytes(batch.build()));
        let data = |index: &i32| PartitionProduceData { index: *index, records: records.clone() };
        let topic = TopicProduceData {
            name: "orders".to_owned(),
            partition_data: partitions.iter().map(data).collect(),
            ..Default::default()
        };
        let request = ProduceRequest { acks, timeout_ms: 30_000, topic_data: vec![topic], ..Default::default() };
        produce::handle(self.services.clone(), RequestContext::for_test(ApiKey::PRODUCE, 9), request).await
    }

    async fn follower_fetches(&self, is_from_kedge_node: bool) {
        let context = RequestContext { is_from_kedge_node, ..RequestContext::for_test(ApiKey::FETCH, 12) };
        let request = FetchRequest { replica_id: 2, ..Default::default() };
        kedge_replica::api::fetch::fetch(&self.services.replicas, &self.services.image, context, request).await;
    }

    fn log_end_offset(&self) -> i64 {
        self.services.replicas.logs().get(&kedge_log::TopicPartition::new("orders", 0)).unwrap().log_end_offset()
    }
}

#[tokio::test]
async fn only_idempotent_batches_for_kedge_replicas_are_pipelined() {
    let node = TestNode::kraft().await;
    assert!(matches!(node.begin_produce(-1, 0, &[0]).await, Progress::Deferred(_)), "broker 2 has not fetched yet");
    node.follower_fetches(true).await;
    assert!(matches!(node.begin_produce(-1, 0, &[0]).await, Progress::Queued(..)));
    assert!(matches!(node.begin_produce(-1, NOT_IDEMPOTENT, &[0]).await, Progress::Deferred(_)));
    node.follower_fetches(false).await;
    assert!(matches!(node.begin_produce(-1, 0, &[0]).await, Progress::Deferred(_)), "Apache Kafka has replaced it");
    assert_eq!(node.log_end_offset(), 0, "nothing is appended before its turn");
}

#[tokio::test]
async fn only_a_request_that_is_appended_here_waits_in_the_pipeline() {
    let config = KafkaConfig { kedge_produce_forwarding_enable: true, ..KafkaConfig::for_test() };
    let node = TestNode::start_with(Dialect::kraft(MetadataVersion::LATEST), config).await;
    node.follower_fetches(true).await;
    let begin = async |acks, sequence, partitions: &[i32]| {
        let Progress::Queued(written, next) = node.begin_produce(acks, sequence, partitions).await else { panic!() };
        assert_eq!(written.iter().map(|id| id.partition_id).collect::<Vec<_>>(), partitions);
        (next.await, node.log_end_offset())
    };
    assert!(matches!(begin(-1, 0, &[0]).await, (Progress::Waiting(_), 1)));
    assert!(matches!(begin(1, 1, &[0]).await, (Progress::Done(_), 2)));
    assert!(matches!(begin(-1, 2, &[0, 1]).await, (Progress::Deferred(_), 2)), "broker 2 leads orders-1");
    assert!(matches!(begin(-1, 9, &[0]).await, (Progress::Done(_), 2)), "it is refused");
}

#[tokio::test]
async fn a_first_batch_is_not_overtaken_if_it_came_before_the_metadata_of_its_topic() {
    let node = TestNode::kraft().await;
    let published = node.services.image.load();
    let without_topics = Image { topics: Default::default(), ..Image::clone(&published.image) };
    node.services.image.store(Published { image: Arc::new(without_topics), stamp: published.stamp });
    drop(node.begin_produce(1, 0, &[0]).await.finished().await);
    node.services.image.store(published);
    for (sequence, log_end_offset) in [(1, 0), (0, 1), (1, 2)] {
        drop(node.begin_produce(1, sequence, &[0]).await.finished().await);
        assert_eq!(node.log_end_offset(), log_end_offset, "after sequence {sequence}");
    }
}
