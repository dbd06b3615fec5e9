//! The producer of `kedge produce` and of the load tools. It keeps several requests in flight to each leader of one topic.
//!
//! After a retriable failure, it sends nothing until all requests in flight have ended. It then refreshes the
//! metadata and sends the failed batches again, in their original order.

pub mod accumulator;
mod leaders;
mod partitioner;
pub mod settings;
mod transactions;

use std::{
    collections::BTreeMap,
    future::poll_fn,
    task::{Context, Poll},
    time::Duration,
};

use kedge_net::{
    client::ClientError,
    clock::{Clock as _, SystemClock},
};
use kedge_protocol::{
    ErrorCode,
    messages::{
        ProduceRequest, ProduceResponse,
        produce_request::{PartitionProduceData, TopicProduceData},
    },
    wire::Records,
};
use tokio::time::{Instant, sleep, timeout_at};

use self::{
    accumulator::{Accumulator, Batch, Record},
    leaders::Leaders,
    settings::ProducerSettings,
    transactions::{Transaction, init_producer_id},
};
use crate::{
    Error,
    admin::{AdminClient, RETRY_PAUSE},
    peer::PeerError,
};

/// A response may come this long after the broker's own timeout.
const RESPONSE_GRACE: Duration = Duration::from_secs(1);

/// How often the producer looks for the leaders of offline partitions that no record is waiting for.
const OFFLINE_RECHECK: Duration = Duration::from_secs(30);

/// Called for each acknowledged batch, with its base offset (−1 with `acks=0`) and the time since the producer started.
pub type OnAcknowledged<'a> = &'a mut dyn FnMut(&Batch, i64, Duration);

/// The counters that `--print-metrics` shows.
#[derive(Clone, Copy, Debug, Default)]
pub struct Counts {
    pub requests: u64,
    pub batches: u64,
    pub batch_bytes: u64,
    pub records: u64,
    pub retried_records: u64,
}

/// The result of a Produce request. An `acks=0` request has no response, and yields None once it is written.
type Outcome = Result<Option<ProduceResponse>, ClientError>;

pub struct Producer {
    client: AdminClient,
    client_id: String,
    topic: String,
    settings: ProducerSettings,
    began: Instant,
    accumulator: Accumulator,
    transaction: Option<Transaction>,
    leaders: Leaders,
    /// Batches to send again, and why the last one failed.
    failed: Vec<Batch>,
    failure: String,
    /// Batches that have failed permanently, each with the reason.
    given_up: Vec<(Batch, String)>,
    /// The leaders have to be looked up again.
    is_stale: bool,
    refreshed_at: Duration,
    counts: Counts,
}

impl Producer {
    /// Waits for the topic for at most `max.block.ms`, and connects to its leaders.
    pub async fn start(
        client: AdminClient,
        client_id: &str,
        topic: &str,
        mut settings: ProducerSettings,
    ) -> Result<Producer, Error> {
        if settings.skips_failed_batches {
            settings.in_flight_max = 1;
        }
        let call_timeout = client.timeout;
        let mut client = client.with_timeout(settings.max_block);
        let give_up_at = Instant::now() + settings.max_block;
        let mut leaders = Leaders { tolerates_refusals: settings.skips_failed_batches, ..Leaders::default() };
        loop {
            leaders.refresh(&mut client, client_id, topic).await?;
            let problem = match &leaders.problem {
                _ if leaders.partition_count == 0 => format!("Topic {topic} not present in metadata"),
                // A measurement must not include the election of a new topic's leaders.
                Some(problem) if !settings.skips_failed_batches => problem.clone(),
                _ => break,
            };
            if Instant::now() >= give_up_at {
                return Err(Error::Produce(format!("{problem} after {} ms.", settings.max_block.as_millis())));
            }
            sleep(RETRY_PAUSE).await;
        }
        // As in Kafka, `max.block.ms` limits the other calls only for a transactional producer.
        if settings.transactional_id.is_none() {
            client.timeout = call_timeout;
        }
        let id = if settings.is_idempotent { Some(init_producer_id(&mut client, &settings).await?) } else { None };
        let transaction = settings.transactional_id.clone().zip(id).map(|(name, id)| Transaction::new(name, id));
        let mut producer = Producer {
            client,
            client_id: client_id.to_owned(),
            topic: topic.to_owned(),
            began: Instant::now(),
            accumulator: Accumulator::new(settings.clone(), id, leaders.partition_count),
            settings,
            transaction,
            leaders,
            failed: Vec::new(),
            failure: String::new(),
            given_up: Vec::new(),
            is_stale: false,
            refreshed_at: Duration::ZERO,
            counts: Counts::default(),
        };
        producer.avoid_offline_partitions();
        Ok(producer)
    }

    /// A load tool keeps writing to all partitions, so that its figures show the outage.
    fn avoid_offline_partitions(&mut self) {
        if self.settings.skips_failed_batches {
            self.accumulator.avoid(&self.leaders.offline);
        }
    }

    /// The time since the start.
    pub fn now(&self) -> Duration {
        self.began.elapsed()
    }

    pub fn counts(&self) -> Counts {
        self.counts
    }

    pub fn has_room(&self) -> bool {
        self.accumulator.has_room()
    }

    /// See [`Accumulator::stick_to`].
    pub fn stick_to(&mut self, partition: usize) {
        self.accumulator.stick_to(partition);
    }

    /// The batches that have failed permanently since the last call, each with the reason. See
    /// [`ProducerSettings::skips_failed_batches`].
    pub fn take_failures(&mut self) -> Vec<(Batch, String)> {
        std::mem::take(&mut self.given_up)
    }

    /// Ends a producer that has returned an error. Returns every batch that was not acknowledged, other than those of
    /// [`Self::take_failures`].
    pub fn into_unacknowledged(mut self) -> Vec<Batch> {
        let in_flight = self.leaders.connected.into_iter().flat_map(|leader| leader.in_flight).flat_map(|(_, it)| it);
        let partitions = 0..self.accumulator.partitions();
        let queued = partitions.flat_map(|partition| self.accumulator.take_older(partition, Duration::MAX));
        self.failed.into_iter().chain(in_flight).chain(queued).collect()
    }

    pub fn append(&mut self, record: Record<'_>, now: Duration) {
        let partition = self.accumulator.append(record, now, SystemClock.now_ms());
        if let Some(transaction) = &mut self.transaction {
            transaction.writes_to(partition as i32);
        }
    }

    /// Waits until every record is acknowledged or given up, and commits the transaction if there is one.
    pub async fn flush(&mut self, on_acknowledged: OnAcknowledged<'_>) -> Result<(), Error> {
        self.accumulator.close_all();
        while !self.accumulator.is_empty() {
            self.step(None, on_acknowledged).await?;
        }
        match &mut self.transaction {
            Some(transaction) => transaction.commit(&mut self.client).await,
            None => Ok(()),
        }
    }

    /// Sends the batches that are due, and handles responses. Returns once some have arrived, or at `until` at the latest.
    pub async fn step(&mut self, until: Option<Duration>, on_acknowledged: OnAcknowledged<'_>) -> Result<(), Error> {
        self.is_stale |= !self.leaders.offline.is_empty() && self.now() >= self.refreshed_at + OFFLINE_RECHECK;
        self.is_stale |= self.leaders.connected.iter().any(|leader| leader.connection.is_session_over());
        if self.is_stale && self.leaders.connected.iter().all(|leader| leader.in_flight.is_empty()) {
            self.recover().await?;
        }
        let mut wake_at = until;
        if !self.is_stale {
            if let Some(transaction) = &mut self.transaction {
                transaction.add_partitions(&mut self.client, &self.topic).await?;
            }
            wake_at = wake_at.into_iter().chain(self.send_due()?).min();
            // Check this only after sending, so that a partition without a leader does not hold up the others.
            self.is_stale = self.accumulator.ready_at(&self.leaders.offline).is_some();
        }
        let deadlines = self.leaders.connected.iter().filter_map(|leader| leader.in_flight.front()).map(|(at, _)| *at);
        let Some(wake_at) = deadlines.chain(wake_at.map(|at| self.began + at)).min() else { return Ok(()) };
        let mut outcomes = Vec::new();
        if wake_at > Instant::now() {
            // After a timeout there are no outcomes.
            let _ = timeout_at(wake_at, poll_fn(|context| self.poll_outcomes(context, &mut outcomes))).await;
        } else {
            // Yield, so that the runtime polls the sockets. A timer would wait until its next millisecond tick.
            tokio::task::yield_now().await;
            poll_fn(|context| Poll::Ready(self.poll_outcomes(context, &mut outcomes).is_ready())).await;
        }
        for (batches, outcome) in outcomes {
            self.settle(batches, outcome, on_acknowledged)?;
        }
        Ok(())
    }

    /// Queues the requests that are due. Returns when the next one is due.
    fn send_due(&mut self) -> Result<Option<Duration>, Error> {
        let now = self.now();
        let mut next_at: Option<Duration> = None;
        for leader in &mut self.leaders.connected {
            while leader.in_flight.len() < self.settings.in_flight_max
                && let Some(ready_at) = self.accumulator.ready_at(&leader.partitions)
            {
                let ready_at = ready_at.max(leader.throttled_until - self.began);
                if ready_at > now {
                    next_at = Some(next_at.map_or(ready_at, |at| at.min(ready_at)));
                    break;
                }
                let batches = self.accumulator.drain(&mut leader.partitions);
                leader.connection.send(&request(&self.settings, &self.topic, &batches)).map_err(PeerError::from)?;
                self.counts.requests += 1;
                let deadline = Instant::now() + self.settings.request_timeout + RESPONSE_GRACE;
                leader.in_flight.push_back((deadline, batches));
            }
        }
        Ok(next_at)
    }

    /// Collects the requests that have ended. A leader whose connection fails is dropped.
    fn poll_outcomes(&mut self, context: &mut Context<'_>, outcomes: &mut Vec<(Vec<Batch>, Outcome)>) -> Poll<()> {
        let settings = &self.settings;
        self.leaders.connected.retain_mut(|leader| {
            while let Some((deadline, _)) = leader.in_flight.front() {
                let polled = match settings.acks {
                    0 => leader.connection.poll_flush(context).map_ok(|()| None),
                    _ => leader.connection.poll_response(context).map_ok(Some),
                };
                let error = match polled {
                    Poll::Ready(Ok(response)) => {
                        leader.throttle(response.as_ref().map_or(0, |response| response.throttle_time_ms));
                        outcomes.extend(leader.in_flight.pop_front().map(|(_, batches)| (batches, Ok(response))));
                        continue;
                    }
                    Poll::Pending if Instant::now() < *deadline => break,
                    Poll::Pending => ClientError::TimedOut(settings.request_timeout),
                    Poll::Ready(Err(error)) => error,
                };
                outcomes.push((leader.in_flight.drain(..).flat_map(|(_, batches)| batches).collect(), Err(error)));
                self.is_stale = true;
                return false;
            }
            true
        });
        if outcomes.is_empty() { Poll::Pending } else { Poll::Ready(()) }
    }

    fn settle(
        &mut self,
        batches: Vec<Batch>,
        outcome: Outcome,
        on_acknowledged: OnAcknowledged<'_>,
    ) -> Result<(), Error> {
        let now = self.now();
        let response = match outcome {
            Ok(response) => response,
            Err(error) => return batches.into_iter().try_for_each(|batch| self.fail(batch, error.to_string())),
        };
        let partitions = response.into_iter().flat_map(|it| it.responses).flat_map(|it| it.partition_responses);
        let mut partitions: BTreeMap<i32, _> = partitions.map(|partition| (partition.index, partition)).collect();
        for batch in batches {
            let partition = partitions.remove(&(batch.partition as i32));
            let (code, base_offset, message) = match partition {
                Some(it) => (ErrorCode(it.error_code), it.base_offset, it.error_message),
                None if self.settings.acks == 0 => (ErrorCode::NONE, -1, None),
                None => return Err(Error::Produce(format!("The response lacks {}-{}.", self.topic, batch.partition))),
            };
            // A Kedge broker answers with the second error while it expects the retry of an earlier batch.
            let follows_failure =
                matches!(code, ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER | ErrorCode::NOT_ENOUGH_REPLICAS)
                    && self.failed.iter().any(|failed| failed.partition == batch.partition);
            if matches!(code, ErrorCode::NONE | ErrorCode::DUPLICATE_SEQUENCE_NUMBER) {
                self.accumulator.acknowledged(&batch);
                self.counts.batches += 1;
                self.counts.batch_bytes += batch.bytes.len() as u64;
                self.counts.records += batch.records.len() as u64;
                on_acknowledged(&batch, base_offset, now);
            } else if follows_failure {
                self.failed.push(batch);
            } else if code.is_retriable() {
                self.fail(batch, Error::refused(code.0, message).to_string())?;
            } else {
                let mut failure = Error::refused(code.0, message).to_string();
                if code == ErrorCode::MESSAGE_TOO_LARGE && batch.records.len() > 1 {
                    failure.push_str(" The broker refused the whole batch. Set batch.size below max.message.bytes.");
                }
                self.give_up(vec![batch], &failure)?;
            }
        }
        Ok(())
    }

    /// Queues a batch for a retry, or gives it up if it has no retries left or its delivery timeout has expired.
    fn fail(&mut self, mut batch: Batch, failure: String) -> Result<(), Error> {
        batch.failures += 1;
        if batch.failures > self.settings.retries || self.now() >= batch.records[0].at + self.settings.delivery_timeout
        {
            return self.give_up(vec![batch], &failure);
        }
        if failure != self.failure {
            eprintln!("WARN Retrying a batch for {}-{}: {failure}", self.topic, batch.partition);
            self.failure = failure;
        }
        self.failed.push(batch);
        self.is_stale = true;
        Ok(())
    }

    /// Fails batches of one partition permanently. That is an error unless `skips_failed_batches` is set.
    fn give_up(&mut self, batches: Vec<Batch>, failure: &str) -> Result<(), Error> {
        let Some(partition) = batches.first().map(|batch| batch.partition) else { return Ok(()) };
        if !self.settings.skips_failed_batches {
            return Err(Error::Produce(format!("Failed to send records to {}-{partition}: {failure}", self.topic)));
        }
        self.accumulator.give_up(partition, &batches)?;
        self.given_up.extend(batches.into_iter().map(|batch| (batch, failure.to_owned())));
        Ok(())
    }

    async fn recover(&mut self) -> Result<(), Error> {
        if !self.failed.is_empty() || !self.leaders.offline.is_empty() {
            sleep(self.settings.retry_backoff).await;
        }
        self.counts.retried_records += self.failed.iter().map(|batch| batch.records.len() as u64).sum::<u64>();
        self.accumulator.retry(std::mem::take(&mut self.failed));
        // Records expire only after the refresh, so it must not wait long for a cluster that is down.
        let refresh_timeout = self.settings.request_timeout.min(self.settings.delivery_timeout);
        let call_timeout = std::mem::replace(&mut self.client.timeout, refresh_timeout);
        let refreshed = self.leaders.refresh(&mut self.client, &self.client_id, &self.topic).await;
        self.client.timeout = call_timeout;
        refreshed?;
        self.is_stale = false;
        self.refreshed_at = self.now();
        self.avoid_offline_partitions();
        let Some(expired_until) = self.now().checked_sub(self.settings.delivery_timeout) else { return Ok(()) };
        let problem = self.leaders.problem.clone().unwrap_or_default();
        for partition in self.leaders.offline.clone() {
            let expired = self.accumulator.take_older(partition, expired_until);
            self.give_up(expired, &problem)?;
        }
        Ok(())
    }
}

fn request(settings: &ProducerSettings, topic: &str, batches: &[Batch]) -> ProduceRequest {
    let data = |batch: &Batch| PartitionProduceData {
        index: batch.partition as i32,
        records: Some(Records::Bytes(batch.bytes.clone())),
    };
    ProduceRequest {
        transactional_id: settings.transactional_id.clone(),
        acks: settings.acks,
        timeout_ms: i32::try_from(settings.request_timeout.as_millis()).unwrap_or(i32::MAX),
        topic_data: vec![TopicProduceData {
            name: topic.to_owned(),
            partition_data: batches.iter().map(data).collect(),
            ..Default::default()
        }],
    }
}
