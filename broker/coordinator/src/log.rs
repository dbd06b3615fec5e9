//! What a coordinator needs of its partition's log. [`ReplicaManager`] implements it, and so does a fake in the tests.

use std::time::Duration;

use async_trait::async_trait;
use bytes::Bytes;
use kedge_metadata_state::{TopicIdPartition, oldest_peer_version::Release};
use kedge_protocol::ErrorCode;
use kedge_replica::{AppendOrigin, Guard, ReplicaManager};

/// A batch, and its guard if it is of a transaction.
pub type Guarded = (Bytes, Option<Guard>);

/// A partition's log, as leader.
#[async_trait]
pub trait InternalLog: Send + Sync + std::fmt::Debug {
    /// Appends batches in their order and waits until every in-sync replica has them; for each the offset of its first record.
    async fn append(
        &self,
        id: TopicIdPartition,
        batches: Vec<Guarded>,
        timeout: Duration,
    ) -> Vec<Result<i64, ErrorCode>>;

    /// Waits until every in-sync replica has the log up to `end_offset`.
    async fn replicated(&self, id: TopicIdPartition, end_offset: i64) -> Result<(), ErrorCode>;

    /// Whole batches from `from_offset` (or the log start) on; empty at the end. Blocks on the disk.
    fn read(&self, id: TopicIdPartition, from_offset: i64, max_bytes: usize) -> Result<Bytes, ErrorCode>;

    /// Whether metadata names this broker as the leader of a partition.
    fn is_to_lead(&self, topic: &str, partition: i32) -> bool;

    /// The oldest Apache Kafka that may have to read it.
    fn oldest_peer_version(&self) -> Release;
}

#[async_trait]
impl InternalLog for ReplicaManager {
    async fn append(
        &self,
        id: TopicIdPartition,
        batches: Vec<Guarded>,
        timeout: Duration,
    ) -> Vec<Result<i64, ErrorCode>> {
        let entries = batches.into_iter().map(|(batch, guard)| (id, batch, guard));
        let results = self.append_guarded(entries, -1, AppendOrigin::Coordinator, true, timeout).await;
        results.into_iter().map(|result| result.map(|it| it.base_offset).map_err(|failure| failure.code)).collect()
    }

    async fn replicated(&self, id: TopicIdPartition, end_offset: i64) -> Result<(), ErrorCode> {
        self.replicated(id, end_offset).await
    }

    fn read(&self, id: TopicIdPartition, from_offset: i64, max_bytes: usize) -> Result<Bytes, ErrorCode> {
        self.read_committed_local(id, from_offset, max_bytes)
    }

    fn is_to_lead(&self, topic: &str, partition: i32) -> bool {
        self.is_to_lead(topic, partition)
    }

    fn oldest_peer_version(&self) -> Release {
        self.oldest_peer_version()
    }
}
