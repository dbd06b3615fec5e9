//! The canary's producer and consumer of one partition. It sends one record at a time, with `acks=all`, and then fetches it.

use std::{ops::RangeInclusive, sync::Arc, time::Duration};

use kedge_metadata_state::history::CanaryTotals;
use kedge_migration::canary::{Ledger, TOPIC};
use kedge_net::{client::NodeConnection, random::random_uuid};
use kedge_protocol::{
    ErrorCode, Request, Uuid,
    batch::{BatchBuilder, BatchError, BatchIter, increment_sequence},
    messages::{
        FetchRequest, InitProducerIdRequest, ProduceRequest,
        fetch_request::{FetchPartition, FetchTopic},
        produce_request::{PartitionProduceData, TopicProduceData},
        produce_response::PartitionProduceResponse,
    },
    wire::Records,
};
use tokio::time::{Instant, sleep, sleep_until};

use super::{BROKER_TIMEOUT_MS, Canary, CanaryError, REFUSAL_PAUSE, REQUEST_TIMEOUT};

/// The time between two records. It is also the shortest gap that the canary can report.
const RECORD_INTERVAL: Duration = Duration::from_millis(250);
/// The default `retry.backoff.ms` of Kafka's clients.
const RETRY_PAUSE: Duration = Duration::from_millis(100);
const FETCH_BYTES_MAX: i32 = 64 * 1024;

struct Producer {
    id: i64,
    epoch: i16,
    sequence: i32,
}

struct Partition {
    canary: Arc<Canary>,
    index: i32,
    /// The key of this task's records. Their values are their numbers.
    key: String,
    /// To the leader, with its address.
    connection: Option<(String, NodeConnection)>,
    producer: Option<Producer>,
    ledger: Ledger,
    last_acknowledged: Option<Instant>,
}

/// Runs until the topic turns out to have been deleted and created again.
pub(super) async fn run(canary: Arc<Canary>, topic_id: Uuid, index: i32) {
    let mut partition = Partition {
        canary,
        index,
        key: random_uuid().to_string(),
        connection: None,
        producer: None,
        ledger: Ledger::default(),
        last_acknowledged: None,
    };
    for number in 0.. {
        let Some((began, appended)) = partition.send(number).await else {
            sleep(REFUSAL_PAUSE).await;
            continue;
        };
        let mut totals = CanaryTotals { longest_gap_ms: partition.gap_ms(), ..CanaryTotals::default() };
        totals.acknowledge(millis(began.elapsed()));
        partition.last_acknowledged = Some(Instant::now());
        partition.ledger.acknowledge(number, appended.base_offset, appended.log_start_offset, &mut totals);
        let fetched = partition.fetch(&mut totals).await;
        if totals.lost > 0 && partition.is_replaced(topic_id).await {
            return partition.canary.needs_metadata.notify_one();
        }
        partition.record(&totals, fetched.err());
        sleep_until(began + RECORD_INTERVAL).await;
    }
}

fn millis(duration: Duration) -> u64 {
    u64::try_from(duration.as_millis()).unwrap_or(u64::MAX)
}

impl Partition {
    fn gap_ms(&self) -> u64 {
        self.last_acknowledged.map_or(0, |at| millis(at.elapsed()))
    }

    fn record(&self, totals: &CanaryTotals, error: Option<CanaryError>) {
        let mut state = self.canary.state.lock();
        state.totals.add(totals);
        match error {
            None => drop(state.partition_errors.remove(&self.index)),
            Some(error) => {
                state.partition_errors.insert(self.index, error.to_string());
                self.canary.needs_metadata.notify_one();
            }
        }
    }

    /// Whether the leader has another topic of this name. An operator who deletes the topic has not caused a loss.
    async fn is_replaced(&self, topic_id: Uuid) -> bool {
        let Some(leader) = self.leader() else { return false };
        let described = self.canary.describe(&leader).await;
        described.is_ok_and(|(_, topic)| topic.error_code == ErrorCode::NONE.0 && topic.topic_id != topic_id)
    }

    fn leader(&self) -> Option<String> {
        self.canary.state.lock().leaders.get(&self.index).cloned().flatten()
    }

    async fn call<R: Request>(
        &mut self,
        versions: RangeInclusive<i16>,
        request: &R,
    ) -> Result<R::Response, CanaryError> {
        let leader = self.leader().ok_or(CanaryError::Unknown("leader"))?;
        let mut connection = match self.connection.take() {
            Some((address, connection)) if address == leader => connection,
            _ => self.canary.connect(&leader).await?,
        };
        let response = connection.call_newest(versions, request, REQUEST_TIMEOUT).await;
        let response = response.map_err(CanaryError::at(&leader))?;
        self.connection = Some((leader, connection));
        Ok(response)
    }

    /// Retries a record until it is acknowledged, and returns when it was first sent. Returns none if it was rejected, and may or may
    /// not be in the log.
    async fn send(&mut self, number: u64) -> Option<(Instant, PartitionProduceResponse)> {
        let mut began = Instant::now();
        loop {
            // The first record waits for the topic to be created, which says nothing about the cluster's latency.
            if self.last_acknowledged.is_none() {
                began = Instant::now();
            }
            let error = match self.produce(number).await {
                Ok(appended) => return Some((began, appended)),
                Err(error) => error,
            };
            let is_final = matches!(&error, CanaryError::Refused { code, .. } if !code.is_retriable());
            // A gap that has not ended yet must show too.
            self.record(&CanaryTotals { longest_gap_ms: self.gap_ms(), ..CanaryTotals::default() }, Some(error));
            if is_final {
                self.producer = None;
                return None;
            }
            sleep(RETRY_PAUSE).await;
        }
    }

    async fn produce(&mut self, number: u64) -> Result<PartitionProduceResponse, CanaryError> {
        if self.producer.is_none() {
            let request = InitProducerIdRequest { transactional_id: None, ..Default::default() };
            let response = self.call(0..=4, &request).await?;
            CanaryError::check("InitProducerId", response.error_code)?;
            self.producer = Some(Producer { id: response.producer_id, epoch: response.producer_epoch, sequence: 0 });
        }
        let Producer { id, epoch, sequence } = *self.producer.as_ref().expect("it was set above");
        let mut batch = BatchBuilder::new(0).producer(id, epoch, sequence);
        batch.append(self.canary.clock.now_ms(), Some(self.key.as_bytes()), Some(number.to_string().as_bytes()), &[]);
        let data = PartitionProduceData { index: self.index, records: Some(Records::Bytes(batch.build())) };
        let request = ProduceRequest {
            transactional_id: None,
            acks: -1,
            timeout_ms: BROKER_TIMEOUT_MS,
            topic_data: vec![TopicProduceData {
                name: TOPIC.to_owned(),
                partition_data: vec![data],
                ..Default::default()
            }],
        };
        let response = self.call(3..=9, &request).await?;
        let appended = response.responses.into_iter().flat_map(|topic| topic.partition_responses).next();
        let appended = appended.ok_or(CanaryError::InvalidResponse("Produce"))?;
        CanaryError::check("Produce", appended.error_code)?;
        self.producer = Some(Producer { id, epoch, sequence: increment_sequence(sequence, 1) });
        Ok(appended)
    }

    async fn fetch(&mut self, totals: &mut CanaryTotals) -> Result<(), CanaryError> {
        let Some(fetch_offset) = self.ledger.position() else { return Ok(()) };
        let partition = FetchPartition {
            partition: self.index,
            fetch_offset,
            partition_max_bytes: FETCH_BYTES_MAX,
            ..Default::default()
        };
        let topic = FetchTopic { topic: TOPIC.to_owned(), partitions: vec![partition], ..Default::default() };
        let request = FetchRequest { max_bytes: FETCH_BYTES_MAX, topics: vec![topic], ..Default::default() };
        let response = self.call(4..=12, &request).await?;
        CanaryError::check("Fetch", response.error_code)?;
        let data = response.responses.into_iter().flat_map(|topic| topic.partitions).next();
        let data = data.ok_or(CanaryError::InvalidResponse("Fetch"))?;
        CanaryError::check("Fetch", data.error_code)?;
        let Some(Records::Bytes(bytes)) = data.records else { return Ok(()) };
        self.read(&bytes, totals).map_err(|_| CanaryError::InvalidResponse("Fetch"))
    }

    fn read(&mut self, bytes: &[u8], totals: &mut CanaryTotals) -> Result<(), BatchError> {
        for batch in BatchIter::new(bytes) {
            let batch = batch?;
            batch.validate_crc()?;
            // A topic that the operator has created may compress its records.
            for record in batch.unpack(FETCH_BYTES_MAX as usize * 64)?.records() {
                let record = record?;
                let value = record.value.filter(|_| record.key == Some(self.key.as_bytes()));
                let number = value.and_then(|value| std::str::from_utf8(value).ok()?.parse().ok());
                self.ledger.read(record.record_offset, number, totals);
            }
        }
        Ok(())
    }
}
