//! Requests about a single topic, for [`crate::wire`]. Fields that no argument names have their defaults.

use kedge_protocol::{messages::*, wire::Records};

pub fn metadata(topic: &str) -> MetadataRequest {
    let topic = metadata_request::MetadataRequestTopic { name: Some(topic.to_owned()), ..Default::default() };
    MetadataRequest { topics: Some(vec![topic].into()), ..Default::default() }
}

/// For one partition with one replica. The controller gets a second to answer.
pub fn create_topic(topic: &str) -> CreateTopicsRequest {
    let name = topic.to_owned();
    let topic =
        create_topics_request::CreatableTopic { name, num_partitions: 1, replication_factor: 1, ..Default::default() };
    CreateTopicsRequest { topics: vec![topic], timeout_ms: 1_000, ..Default::default() }
}

/// The controller gets a second to answer.
pub fn delete_topic(topic: &str) -> DeleteTopicsRequest {
    DeleteTopicsRequest { topic_names: vec![topic.to_owned()], timeout_ms: 1_000, ..Default::default() }
}

/// Each partition comes with its new replicas.
pub fn reassign<'a>(
    topic: &str,
    partitions: impl IntoIterator<Item = (i32, &'a [i32])>,
) -> AlterPartitionReassignmentsRequest {
    use alter_partition_reassignments_request::{ReassignablePartition, ReassignableTopic};
    let partition = |(partition_index, replicas): (i32, &[i32])| ReassignablePartition {
        partition_index,
        replicas: Some(replicas.to_vec()),
    };
    let topic =
        ReassignableTopic { name: topic.to_owned(), partitions: partitions.into_iter().map(partition).collect() };
    AlterPartitionReassignmentsRequest { topics: vec![topic], ..Default::default() }
}

/// With acks=all.
pub fn produce(topic: &str, index: i32, batch: &[u8], timeout_ms: i32) -> ProduceRequest {
    let data = produce_request::PartitionProduceData { index, records: Some(Records::Bytes(batch.to_vec().into())) };
    let topic =
        produce_request::TopicProduceData { name: topic.to_owned(), partition_data: vec![data], ..Default::default() };
    ProduceRequest { transactional_id: None, acks: -1, timeout_ms, topic_data: vec![topic] }
}

pub fn fetch(topic: &str, partition: i32, fetch_offset: i64, partition_max_bytes: i32) -> FetchRequest {
    let data = fetch_request::FetchPartition { partition, fetch_offset, partition_max_bytes, ..Default::default() };
    let topic = fetch_request::FetchTopic { topic: topic.to_owned(), partitions: vec![data], ..Default::default() };
    FetchRequest { topics: vec![topic], ..Default::default() }
}

pub fn offset_commit(group: &str, topic: &str, partition_index: i32, committed_offset: i64) -> OffsetCommitRequest {
    use offset_commit_request::{OffsetCommitRequestPartition, OffsetCommitRequestTopic};
    let partition = OffsetCommitRequestPartition { partition_index, committed_offset, ..Default::default() };
    let topic = OffsetCommitRequestTopic { name: topic.to_owned(), partitions: vec![partition], ..Default::default() };
    OffsetCommitRequest { group_id: group.to_owned(), topics: vec![topic].into(), ..Default::default() }
}

pub fn offset_fetch(group: &str, topic: &str, partitions: &[i32]) -> OffsetFetchRequest {
    let partition_indexes = partitions.to_vec();
    let topic = offset_fetch_request::OffsetFetchRequestTopic { name: topic.to_owned(), partition_indexes };
    OffsetFetchRequest { group_id: group.to_owned(), topics: Some(vec![topic].into()), ..Default::default() }
}
