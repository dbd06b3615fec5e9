//! DeleteRecords: a later start for logs, and the wait until every living replica has it.

use std::{sync::Arc, time::Duration};

use kedge_metadata_state::TopicIdPartition;
use kedge_protocol::ErrorCode;
use tokio::time::{Instant, timeout_at};

use crate::{ReplicaManager, Waiter};

impl ReplicaManager {
    /// Lets led logs start at an offset each, −1 for the high watermark. For each, in order, the lowest start of its living replicas.
    pub async fn delete_records(
        &self,
        entries: Vec<(TopicIdPartition, i64)>,
        timeout: Duration,
    ) -> Vec<Result<i64, ErrorCode>> {
        let (deadline, waiter) = (Instant::now() + timeout, Arc::new(Waiter::default()));
        let begin = |(id, offset)| {
            let partition = self.find(id)?;
            partition.high_watermark_moved.register(&waiter, 0);
            let start_offset = partition.delete_records(offset)?;
            Ok((partition, start_offset))
        };
        let begun: Vec<Result<_, ErrorCode>> = entries.into_iter().map(begin).collect();
        let mut results = Vec::with_capacity(begun.len());
        for begun in begun {
            let wait = async {
                let (partition, start_offset) = begun?;
                loop {
                    let low_watermark = partition.low_watermark()?;
                    if low_watermark >= start_offset {
                        return Ok(low_watermark);
                    }
                    waiter.notified().await;
                }
            };
            results.push(timeout_at(deadline, wait).await.unwrap_or(Err(ErrorCode::REQUEST_TIMED_OUT)));
        }
        results
    }
}
