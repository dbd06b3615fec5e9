//! Appends of one request: all partitions at once, then one wait for all of them.

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use kedge_log::{Guard, LogError};
use kedge_metadata_state::TopicIdPartition;
use kedge_net::blocking::may_hang;
use kedge_protocol::{ErrorCode, batch::RecordFault};
use tokio::time::{Instant, timeout_at};

use super::{
    AppendOrigin, ReplicaManager, ReplicaMetrics,
    partition::{AppendFailure, LeaderAppend, Partition},
    waiters::Waiter,
};

/// Where an append went.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Appended {
    /// Offset of its first record; for a batch that was stored before, the original one.
    pub base_offset: i64,
    /// The append time in milliseconds if the topic's timestamps are LogAppendTime, else −1.
    pub log_append_time_ms: i64,
    /// The log's first offset.
    pub log_start_offset: i64,
}

/// Why an append was not made, or not acknowledged.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ProduceFailure {
    /// What the client is told.
    pub code: ErrorCode,
    /// Where the records went if they are in the leader's log all the same.
    pub appended: Option<Appended>,
    /// Records that break a rule (Produce v8+).
    pub record_faults: Vec<RecordFault>,
    /// In words (Produce v8+).
    pub message: Option<String>,
}

impl From<ErrorCode> for ProduceFailure {
    fn from(code: ErrorCode) -> ProduceFailure {
        ProduceFailure { code, appended: None, record_faults: Vec::new(), message: None }
    }
}

impl From<AppendFailure> for ProduceFailure {
    fn from(failure: AppendFailure) -> ProduceFailure {
        let code = failure.error_code();
        match failure {
            AppendFailure::Log(LogError::Produce(error)) => ProduceFailure {
                record_faults: error.record_faults().to_vec(),
                message: Some(error.to_string()),
                ..ProduceFailure::from(code)
            },
            AppendFailure::Log(LogError::Producer(error)) => {
                ProduceFailure { message: Some(error.to_string()), ..ProduceFailure::from(code) }
            }
            AppendFailure::Log(LogError::DiskFull { .. }) => ProduceFailure {
                message: Some("The leader's log directory is full.".to_owned()),
                ..ProduceFailure::from(code)
            },
            AppendFailure::Refused(_) | AppendFailure::Log(_) => ProduceFailure::from(code),
        }
    }
}

/// The appends of one request, from the first one until they are acknowledged.
#[derive(Debug)]
pub struct Appends {
    required_acks: i16,
    origin: AppendOrigin,
    zstd_allowed: bool,
    deadline: Instant,
    /// In the order of the request.
    results: Vec<Result<Appended, ProduceFailure>>,
    /// Those that the in-sync replicas still lack, each with its index in `results`.
    unreplicated: Vec<(usize, Arc<Partition>, LeaderAppend)>,
}

impl Appends {
    /// `required_acks`: 0 and 1 do not wait, −1 waits until every in-sync replica has the records, at most `timeout`
    /// from now.
    pub fn new(required_acks: i16, origin: AppendOrigin, zstd_allowed: bool, timeout: Duration) -> Appends {
        let deadline = Instant::now() + timeout;
        Appends { required_acks, origin, zstd_allowed, deadline, results: Vec::new(), unreplicated: Vec::new() }
    }

    /// Adds the result of a batch that is not to be appended.
    pub fn refuse(&mut self, failure: ProduceFailure) {
        self.results.push(Err(failure));
    }
}

impl ReplicaManager {
    /// Appends one batch per partition and waits for the acknowledgements; results in the order of `entries`.
    /// See [`Appends::new`] for the other arguments.
    pub async fn append_all(
        &self,
        entries: Vec<(TopicIdPartition, Bytes)>,
        required_acks: i16,
        origin: AppendOrigin,
        zstd_allowed: bool,
        timeout: Duration,
    ) -> Vec<Result<Appended, ProduceFailure>> {
        let entries = entries.into_iter().map(|(id, records)| (id, records, None));
        self.append_guarded(entries, required_acks, origin, zstd_allowed, timeout).await
    }

    /// The same for batches that may belong to a transaction, each with its [guard](ReplicaManager::guard). Those for one partition are
    /// appended in their order.
    pub async fn append_guarded(
        &self,
        entries: impl Iterator<Item = (TopicIdPartition, Bytes, Option<Guard>)>,
        required_acks: i16,
        origin: AppendOrigin,
        zstd_allowed: bool,
        timeout: Duration,
    ) -> Vec<Result<Appended, ProduceFailure>> {
        let mut appends = Appends::new(required_acks, origin, zstd_allowed, timeout);
        for (id, records, guard) in entries {
            self.append_to(&mut appends, id, records, guard);
        }
        self.acknowledgements(appends).await
    }

    /// Appends a batch now. The records are dropped before any wait, and with them the frame's share of the memory for
    /// requests.
    pub fn append_to(&self, appends: &mut Appends, id: TopicIdPartition, records: Bytes, guard: Option<Guard>) {
        let appended =
            self.append_one(id, &records, guard, appends.required_acks, appends.origin, appends.zstd_allowed);
        let result = appended.map(|(partition, append)| {
            if appends.required_acks == -1 {
                appends.unreplicated.push((appends.results.len(), partition, append));
            }
            appended_of(&append)
        });
        appends.results.push(result);
    }

    /// Whether any of the appends still waits for replication.
    pub fn is_waiting(&self, appends: &mut Appends) -> bool {
        appends.unreplicated.retain(|(index, partition, append)| match partition.check_replicated(append) {
            None => true,
            Some(ErrorCode::NONE) => false,
            Some(code) => {
                // What follows from the same client must not overtake it.
                self.relay.close(&self.context.image(), partition.id());
                appends.results[*index] = Err(unacknowledged(code, append));
                false
            }
        });
        !appends.unreplicated.is_empty()
    }

    /// Waits for replication, and returns a result for each batch.
    pub async fn acknowledgements(&self, mut appends: Appends) -> Vec<Result<Appended, ProduceFailure>> {
        if !self.is_waiting(&mut appends) {
            return appends.results;
        }
        let waiter = Arc::new(Waiter::default());
        for (_, partition, _) in &appends.unreplicated {
            partition.high_watermark_moved.register(&waiter, 0);
        }
        while self.is_waiting(&mut appends) {
            if timeout_at(appends.deadline, waiter.notified()).await.is_err() {
                for (index, _, append) in appends.unreplicated.drain(..) {
                    appends.results[index] = Err(unacknowledged(ErrorCode::REQUEST_TIMED_OUT, &append));
                }
            }
        }
        appends.results
    }

    fn append_one(
        &self,
        id: TopicIdPartition,
        records: &Bytes,
        guard: Option<Guard>,
        required_acks: i16,
        origin: AppendOrigin,
        zstd_allowed: bool,
    ) -> Result<(Arc<Partition>, LeaderAppend), ProduceFailure> {
        let metrics = &self.context.metrics;
        let partition = self.find(id).inspect_err(|code| {
            metrics.all_topics.appended(Err(*code));
            self.note_rejected(id, records, *code);
        })?;
        let appended = may_hang(|| {
            self.check_not_overtaking(&partition, records).map_err(AppendFailure::Refused)?;
            partition.append_as_leader(records, guard, required_acks, origin.into(), zstd_allowed)
        });
        let counted = match &appended {
            Ok(append) => Ok((append.new_records_count(), append.info.size_bytes)),
            Err(failure) => Err(failure.error_code()),
        };
        metrics.all_topics.appended(counted);
        partition.topic_metrics.appended(counted);
        if counted == Err(ErrorCode::MESSAGE_TOO_LARGE) {
            partition.count(|metrics| &metrics.bytes_rejected, records.len() as u64);
        } else if counted == Err(ErrorCode::CORRUPT_MESSAGE) {
            metrics.corrupt_batches.add(1);
        }
        match appended {
            Ok(append) => {
                let batches =
                    if append.info.is_duplicate { &metrics.duplicate_batches } else { &metrics.produced_batches };
                ReplicaMetrics::add(batches, 1);
                Ok((partition, append))
            }
            Err(failure) => {
                match &failure {
                    AppendFailure::Log(error) if error.is_storage() => drop(partition.failed(error)),
                    AppendFailure::Log(error) => partition.suspect_damage(error),
                    AppendFailure::Refused(_) => {}
                }
                self.note_rejected(id, records, failure.error_code());
                let code = self.code_for_producer(&partition, records, failure.error_code());
                Err(ProduceFailure { code, ..failure.into() })
            }
        }
    }
}

fn appended_of(append: &LeaderAppend) -> Appended {
    Appended {
        base_offset: append.info.first_offset,
        log_append_time_ms: append.info.log_append_time_ms,
        log_start_offset: append.info.log_start_offset,
    }
}

fn unacknowledged(code: ErrorCode, append: &LeaderAppend) -> ProduceFailure {
    ProduceFailure { appended: Some(appended_of(append)), ..ProduceFailure::from(code) }
}
