//! DescribeLogDirs, as `kafka-log-dirs.sh` asks.

use kedge_protocol::messages::{DescribeLogDirsRequest, describe_log_dirs_request::DescribableLogDirTopic};
use kedge_replica::AppendOrigin;

use super::*;

/// A broker that does not serve it breaks Apache's tool for the whole cluster.
#[tokio::test]
async fn log_directories_tell_what_they_hold_and_how_full_they_are() {
    let node = TestNode::kraft().await;
    let id = kedge_metadata_state::TopicIdPartition { topic_id: ORDERS, partition_id: 0 };
    let mut batch = kedge_protocol::batch::BatchBuilder::new(0);
    batch.append(1_700_000_000_000, None, Some(b"a value"), &[]);
    let batch = batch.build();
    let size_bytes = batch.len() as i64;
    node.services.replicas.append(id, batch, 1, AppendOrigin::Client, Duration::from_secs(1)).await.unwrap();

    let all = node.ask(4, &DescribeLogDirsRequest { topics: None }).await.expect("served");
    assert_eq!((all.error_code, all.results.len()), (0, 1));
    let dir = &all.results[0];
    assert_eq!((dir.error_code, dir.log_dir.as_str()), (0, node._dir.path().to_str().unwrap()));
    assert!(dir.usable_bytes > 0 && dir.usable_bytes <= dir.total_bytes, "{dir:?}");
    let held: Vec<_> =
        dir.topics.iter().flat_map(|topic| topic.partitions.iter().map(|it| (&*topic.name, it))).collect();
    let sizes: Vec<_> = held.iter().map(|(name, it)| (*name, it.partition_index, it.partition_size)).collect();
    assert_eq!(sizes, [("orders", 0, size_bytes), ("orders", 1, 0), ("orders", 2, 0)]);
    assert!(held.iter().all(|(_, it)| it.offset_lag == 0 && !it.is_future_key));

    let one = DescribableLogDirTopic { topic: "orders".to_owned(), partitions: vec![1, 9] };
    for api_version in 0..=4 {
        let some = node.ask(api_version, &DescribeLogDirsRequest { topics: Some(vec![one.clone()]) }).await;
        let topics = &some.expect("served").results[0].topics;
        assert_eq!((topics.len(), topics[0].partitions.len(), topics[0].partitions[0].partition_index), (1, 1, 1));
    }
    let none = node.ask(4, &DescribeLogDirsRequest { topics: Some(Vec::new()) }).await.expect("served");
    assert!(none.results[0].topics.is_empty());
}
