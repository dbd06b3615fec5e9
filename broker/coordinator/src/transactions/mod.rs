//! Transactions: which producer may use a transactional ID, which partitions its transaction has, and how it ends. The
//! state is kept in `__transaction_state` in Kafka's records, so an Apache Kafka broker can take an ID over at any
//! point, and give it back. `docs/decisions/transactions.md` lists the differences from Kafka.
//!
//! [`core`] is a state machine without I/O, over `calls` and `transaction`. A shard runs one for each partition that
//! this broker leads, and the argument here builds on that of `shard.rs`. [`markers`] ends transactions in their
//! partitions, and `verification` keeps records out of partitions that a transaction does not have.
//!
//! # Guarantee
//!
//! Every partition of a transaction gets the same outcome, and it is the one that the producer was told. That holds if
//! the coordinator, the producer or any leader fails at any point. Once InitProducerId has succeeded, no earlier
//! instance of the producer can commit.
//!
//! # Why it holds
//!
//! This is a two-phase commit, whose decision is one record: PrepareCommit or PrepareAbort. Its steps are:
//!
//! 1. A partition is added to the transaction's record before its leader accepts a batch, so the decision lists every
//!    partition that needs a marker. The leader verifies that, and does not rely on the producer.
//! 2. The decision is written to every in-sync replica. Only then is EndTxn answered, and the first marker sent. No
//!    request changes a prepared transaction.
//! 3. Each marker is sent until its leader has it on every in-sync replica, or its partition is deleted.
//! 4. Only then is CompleteCommit or CompleteAbort written, after which the producer may begin its next transaction.
//!
//! A coordinator that loads a prepared transaction repeats step 3. A second marker does no harm, because the producer
//! has no open transaction before step 4.
//!
//! A new instance of a producer aborts the open transaction under the next epoch. The markers carry that epoch to the
//! partitions, which reject the old instance from then on. A marker also carries the coordinator's leader epoch, and a
//! partition rejects one that is below the last that it has seen for that producer.
//!
//! With `transaction.version` 2, the leader adds the partition in step 1, and the decision raises the producer's epoch.
//! An epoch then has one transaction, so a late batch, EndTxn or marker cannot act on the next one: the coordinator and
//! the partitions know it by its epoch. The producer learns the new epoch in step 2, but no leader accepts a batch of it
//! before step 4, because the coordinator adds no partition until then.
//!
//! # What the order protects
//!
//! If a marker were sent before the decision is committed, a failover could lose the decision. The next coordinator
//! would find an open transaction, and abort the remaining partitions when it times out. The same can happen to a
//! decision that a new coordinator has merely *loaded*, because it reads to the log end. So, unlike Kafka's, it waits
//! until its log is committed before it starts.
//!
//! If step 4 did not wait for the markers to be replicated, a leader could fail with the only copy of one. Nobody would
//! send it again, so the transaction would block `read_committed` consumers, and then share the outcome of the
//! producer's next one. A batch that is accepted without step 1 has the same effect, and so does a partition that is
//! wrongly taken for deleted. The simulator finds these three as the planted bugs `MarkerIsNotWaitedFor`,
//! `NobodyVerifies` and `UnseenIsDeleted`.
//!
//! A coordinator that has been replaced may not know it, but it cannot commit a write. Every successful call is
//! therefore written, even if it changes nothing, and so is a verification or a call of version 2 whose refusal is fatal
//! ([`Call::Confirm`]). From memory alone, it could take the EndTxn of a later transaction for a retry, and report a
//! commit that never happens.
//!
//! # What is not guaranteed
//!
//! Before version 2, a marker and an EndTxn name a producer and its epoch, but no transaction. One that the network
//! delays beyond the end of its transaction acts on the next one.
//! Verification is skipped if it is turned off, or if the coordinator is Apache Kafka before 3.6. As in Kafka, a
//! verification succeeds from memory, so a replaced coordinator can admit a late batch of a transaction that its
//! successor has ended. It also refuses from memory an ID that only its successor knows. From ten seconds after it has
//! loaded its log, a coordinator takes a partition that its metadata lacks for deleted, and skips its marker.

mod calls;
pub mod core;
pub mod markers;
#[cfg(test)]
mod tests;
mod transaction;
mod verification;

use std::{sync::Arc, time::Duration};

use kedge_config::KafkaConfig;
use kedge_metadata_state::{Image, metadata_version::TRANSACTION_VERSION_FEATURE};
use kedge_metrics::Sensor;
use kedge_net::{clock::SharedClock, connector::SharedConnector, pool::ConnectionPool};
use kedge_protocol::ErrorCode;
use kedge_replica::{ImageCell, ReplicaManager};
use parking_lot::Mutex;
use tokio::time::Instant;

pub use self::{
    calls::{Call, Reply},
    transaction::{Partitions, Transaction, TransactionState},
    verification::Offered,
};
use self::{
    core::{Core, Marking, Settings},
    markers::Markers,
};
use crate::{
    groups::GroupCoordinator,
    internal_topics::{TRANSACTION_STATE_TOPIC, partition_of},
    machine::{Producer, TransactionVersion},
    shard::{Event, Shard, ShardContext, answer},
    shards::Shards,
};

/// The transactional ids this broker coordinates, and its part as a leader in anybody's transactions.
#[derive(Debug)]
pub struct TransactionCoordinator {
    shards: Shards<Core>,
    markers: Arc<Markers>,
    /// For verification requests. They do not share the connections of markers, whose responses wait for replication.
    coordinators: ConnectionPool,
}

impl TransactionCoordinator {
    /// A coordinator that leads nothing yet.
    pub fn new(
        config: &KafkaConfig,
        image: Arc<ImageCell>,
        replicas: Arc<ReplicaManager>,
        groups: Arc<GroupCoordinator>,
        connector: SharedConnector,
        clock: SharedClock,
    ) -> Arc<TransactionCoordinator> {
        let positive = |value: i32| Duration::from_millis(value.max(1) as u64);
        let pool = |client_id| ConnectionPool::new(connector.clone(), &config.inter_broker_listener_name, client_id);
        let markers = Arc::new(Markers {
            broker_id: config.node_id,
            image,
            replicas: replicas.clone(),
            groups,
            leaders: pool("kedge-markers"),
            clock: clock.clone(),
            timeout: positive(config.request_timeout_ms),
        });
        let sender = markers.clone();
        let context = ShardContext {
            log: replicas,
            load_times: Sensor::default(),
            settings: Mutex::new(Settings {
                max_timeout_ms: config.transaction_max_timeout_ms,
                id_expiration_ms: config.transactional_id_expiration_ms.into(),
                grace_ms: config.transaction_abort_timed_out_transaction_cleanup_interval_ms.into(),
                feature_level: 0,
            }),
            append_timeout: markers.timeout,
            expiry_interval: positive(config.transaction_remove_expired_transaction_cleanup_interval_ms),
            load_bytes: usize::try_from(config.transaction_state_log_load_buffer_size).unwrap_or(1),
            run_errand: Box::new(move |marking: Marking, term| {
                let sender = sender.clone();
                Box::pin(async move {
                    sender.send(&marking, term).await;
                    Box::new(move |core: &mut Core, now_ms| core.marked(now_ms, &marking.transactional_id))
                        as Event<Core>
                })
            }),
            anchor: (clock.now_ms(), Instant::now()),
            clock,
        };
        Arc::new(TransactionCoordinator {
            shards: Shards::new(context),
            markers,
            coordinators: pool("kedge-verification"),
        })
    }

    /// This broker leads a partition of `__transaction_state` in this leader epoch; its ids load in the background.
    pub fn elected(&self, partition: i32, leader_epoch: i32) {
        self.shards.elected(partition, leader_epoch);
    }

    /// This broker does not lead a partition of `__transaction_state` any more. Its successor sends the markers that are still due.
    pub fn resigned(&self, partition: i32) {
        self.shards.resigned(partition);
    }

    /// How long its partitions took to load, in milliseconds.
    pub fn load_times(&self) -> &Sensor {
        self.shards.load_times()
    }

    /// The image has changed: `__transaction_state` may be there now, or `transaction.version` may have another level.
    pub fn on_metadata(&self, image: &Image) {
        let topic = image.topics.get(TRANSACTION_STATE_TOPIC);
        self.shards.topic_is(topic.map(|topic| (topic.topic_id, topic.partitions.len() as i32)));
        let level = image.features.level(TRANSACTION_VERSION_FEATURE);
        if std::mem::replace(&mut self.shards.settings().feature_level, level) != level {
            for shard in self.shards.all() {
                shard.tell(move |core, _| core.set_feature_level(level));
            }
        }
    }

    /// Gives up all ids.
    pub fn shutdown(&self) {
        self.shards.close();
    }

    /// Where markers are written.
    pub fn markers(&self) -> &Markers {
        &self.markers
    }

    fn shard(&self, transactional_id: &str) -> Result<Arc<Shard<Core>>, ErrorCode> {
        if transactional_id.is_empty() {
            return Err(ErrorCode::INVALID_REQUEST);
        }
        self.shards.get(partition_of(transactional_id, self.shards.partitions_count().unwrap_or(1)))
    }

    /// A producer's call: answered when what it changes is on every in-sync replica.
    pub async fn call(&self, transactional_id: &str, call: Call) -> Reply {
        let is_of_version_2 = matches!(call, Call::Add(_, _, TransactionVersion::V2) | Call::EndEpoch { .. });
        let reply = self.decide(transactional_id, call).await;
        // With version 2, the leaders may already add partitions at the next coordinator, and each transaction there raises the epoch.
        if is_of_version_2
            && matches!(
                reply,
                Reply::Refused(
                    ErrorCode::PRODUCER_FENCED | ErrorCode::INVALID_PRODUCER_ID_MAPPING | ErrorCode::INVALID_TXN_STATE
                )
            )
            && let unconfirmed @ Reply::Refused(_) = self.decide(transactional_id, Call::Confirm).await
        {
            return unconfirmed;
        }
        reply
    }

    async fn decide(&self, transactional_id: &str, call: Call) -> Reply {
        let shard = self.shard(transactional_id);
        let parked = shard
            .and_then(|shard| shard.park(|core, now_ms, waiter| core.call(now_ms, transactional_id, call, waiter)));
        answer(parked).await.unwrap_or_else(Reply::Refused)
    }

    /// For each partition whether a producer's open transaction has it: NONE or TRANSACTION_ABORTABLE.
    pub async fn verify(
        &self,
        transactional_id: &str,
        producer: Producer,
        asked: &[(&str, i32)],
    ) -> Result<Vec<ErrorCode>, ErrorCode> {
        let shard = self.shard(transactional_id)?;
        let look = || {
            shard.with_machine(|core, _| {
                let transaction = core.to_verify(transactional_id, producer)?;
                let verdict = |(topic, partition): &(&str, i32)| match transaction.has(topic, *partition) {
                    true => ErrorCode::NONE,
                    false => ErrorCode::TRANSACTION_ABORTABLE,
                };
                Ok(asked.iter().map(verdict).collect::<Vec<_>>())
            })?
        };
        match look() {
            Ok(verdicts) if verdicts.contains(&ErrorCode::TRANSACTION_ABORTABLE) => {}
            Err(ErrorCode::PRODUCER_FENCED) => {}
            harmless => return harmless,
        }
        // A refusal is fatal to the producer or its transaction, and this coordinator may have been replaced without
        // knowing it. A successful write proves that it has not.
        match self.call(transactional_id, Call::Confirm).await {
            Reply::Refused(error) => Err(error),
            _ => look(),
        }
    }

    /// What is known of an id.
    pub fn describe(&self, transactional_id: &str) -> Result<Transaction, ErrorCode> {
        let found = self.shard(transactional_id)?.with_machine(|core, _| core.get(transactional_id).cloned())?;
        found.ok_or(ErrorCode::TRANSACTIONAL_ID_NOT_FOUND)
    }

    /// What `select` takes from this broker's transactional IDs. It fails with COORDINATOR_LOAD_IN_PROGRESS while some
    /// are being loaded.
    pub fn list<T>(&self, select: impl Fn(&String, &Transaction) -> Option<T>) -> Result<Vec<T>, ErrorCode> {
        let (found, is_loading) =
            self.shards.collect(|core| core.all().filter_map(|(id, it)| select(id, it)).collect());
        if is_loading { Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS) } else { Ok(found) }
    }
}

impl Drop for TransactionCoordinator {
    fn drop(&mut self) {
        self.shutdown();
    }
}
