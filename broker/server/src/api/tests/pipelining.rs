//! Which Produce requests let their connection read the next one.

use kedge_net::progress::Progress;
use kedge_protocol::{
    batch::BatchBuilder,
    messages::{
        ProduceRequest,
        produce_request::{PartitionProduceData, TopicProduceData},
    },
    wire::Records,
};

use super::*;
use crate::api::produce;

#[tokio::test]
async fn only_a_request_that_is_appended_here_waits_in_the_pipeline() {
    let node = TestNode::start(Dialect::kraft(MetadataVersion::LATEST)).await;
    let log = node.services.replicas.logs().get(&kedge_log::TopicPartition::new("orders", 0)).unwrap();
    let begin = async |acks, sequence, partitions: &[i32]| {
        let mut batch = BatchBuilder::new(0).producer(7, 0, sequence);
        batch.append(0, None, Some(b"v"), &[]);
        let records = Some(Records::Bytes(batch.build()));
        let data = |index: &i32| PartitionProduceData { index: *index, records: records.clone() };
        let topic =
            TopicProduceData { name: "orders".to_owned(), partition_data: partitions.iter().map(data).collect() };
        let request = ProduceRequest { acks, timeout_ms: 30_000, topic_data: vec![topic], ..Default::default() };
        let context = RequestContext::for_test(ApiKey::PRODUCE, 9);
        (produce::handle(node.services.clone(), context, request).await, log.log_end_offset())
    };
    assert!(matches!(begin(-1, 0, &[0]).await, (Progress::Waiting(_), 1)));
    assert!(matches!(begin(1, 1, &[0]).await, (Progress::Done(_), 2)));
    assert!(matches!(begin(-1, 2, &[0, 1]).await, (Progress::Deferred(_), 2)), "broker 2 leads orders-1");
    assert!(matches!(begin(-1, 9, &[0]).await, (Progress::Done(_), 2)), "it is refused");
}
