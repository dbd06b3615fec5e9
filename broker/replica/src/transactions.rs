//! What transactions need of partitions beside appends.

use std::sync::Arc;

use kedge_log::{Guard, ProducerEntry};
use kedge_metadata_state::{TopicIdPartition, image::is_true};
use kedge_metadata_store::planted::{PlantedBug, has_bug};
use kedge_net::blocking::may_hang;
use kedge_protocol::ErrorCode;

use crate::{
    ReplicaManager, Waiter,
    dynamic_configs::{VERIFICATION, broker_config},
};

/// What Kafka allows beyond the longest timeout before it calls a transaction late.
const LATE_TRANSACTION_MARGIN_MS: i64 = 5 * 60_000;

impl ReplicaManager {
    /// How many led partitions have an open transaction that its coordinator should have ended by now (KIP-664).
    pub fn partitions_with_late_transactions(&self, now_ms: i64, max_timeout_ms: i32) -> usize {
        let late_before_ms = now_ms - i64::from(max_timeout_ms) - LATE_TRANSACTION_MARGIN_MS;
        let led = self.online().into_iter().filter(|partition| partition.isr_gauges().is_some());
        led.filter(|partition| partition.log().oldest_transaction_ms().is_some_and(|ms| ms < late_before_ms)).count()
    }

    /// The guard for a transactional batch, to be taken before its coordinator is asked. None if verification is turned
    /// off. That does not apply if the leader `adds_partition` to the transaction, as with `transaction.version` 2.
    pub fn guard(
        &self,
        id: TopicIdPartition,
        producer: (i64, i16),
        sequence: i32,
        adds_partition: bool,
    ) -> Result<Option<Guard>, ErrorCode> {
        let image = self.context.image();
        let dynamic = broker_config(&image, self.config.broker_id, VERIFICATION);
        let verifies = adds_partition
            || (dynamic.map_or(self.config.verifies_transactions, is_true) && !has_bug(PlantedBug::NobodyVerifies));
        let partition = self.find(id)?;
        partition.with_leader(-1, |log, _, _| Ok(verifies.then(|| log.guard(producer, sequence, adds_partition))))
    }

    /// The producers that a replica knows, whether it leads or follows.
    pub fn producers(&self, id: TopicIdPartition) -> Result<Vec<(i64, ProducerEntry)>, ErrorCode> {
        let partition = self.find(id)?;
        if partition.is_stalled() {
            Err(ErrorCode::KAFKA_STORAGE_ERROR)
        } else {
            Ok(may_hang(|| partition.log().producers()))
        }
    }

    /// Waits until every in-sync replica has a led partition up to `end_offset`.
    pub async fn replicated(&self, id: TopicIdPartition, end_offset: i64) -> Result<(), ErrorCode> {
        let (partition, waiter) = (self.find(id)?, Arc::new(Waiter::default()));
        partition.high_watermark_moved.register(&waiter, 0);
        while partition.with_leader(-1, |log, _, _| Ok(log.high_watermark() < end_offset))? {
            waiter.notified().await;
        }
        Ok(())
    }
}
