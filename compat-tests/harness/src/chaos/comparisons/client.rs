//! A client that knows which records were acknowledged, and counts what has become of them.

use std::{
    thread,
    time::{Duration, Instant},
};

use kedge_protocol::{
    ErrorCode,
    batch::{BatchBuilder, validate_crc},
    wire::Records,
};

use crate::{
    SOON,
    chaos::fixed::{BROKERS, FixedRun},
    requests,
    topics::{create_on_brokers, describe, wait_for_full_isr, wait_for_preferred_leaders},
    wait_for, wire,
};

const RECORDS: usize = 100;
const SMALL_VALUE_BYTES: usize = 100;
/// The Java producer's default. Faster retries would use up Apache Kafka's request threads sooner than real clients do.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(30);

/// What a consumer gets for the acknowledged records.
#[derive(Clone, Copy, Debug, Default)]
pub struct Tally {
    pub intact: usize,
    /// Served with a wrong CRC.
    pub corrupt: usize,
    /// Replaced by another record, or beyond the high watermark.
    pub lost: usize,
    /// Answered with an error, or not at all.
    pub unavailable: usize,
}

impl Tally {
    /// The number of acknowledged records.
    pub fn total(&self) -> usize {
        self.intact + self.corrupt + self.lost + self.unavailable
    }
}

/// Its only partition keeps all records, although they have old timestamps.
pub(super) fn create_topic(bootstrap: &str, topic: &str, replicas: [i32; 3]) {
    create_on_brokers(bootstrap, topic, &replicas, &[("retention.ms", "-1")]);
}

/// A client of a topic with one partition. It reads each record by itself, because a real consumer stops at the first damage.
pub(super) struct Client {
    pub(super) topic: String,
    brokers: Vec<String>,
    pub(super) bootstrap: String,
    /// The offset and the CRC of each batch.
    pub(super) acknowledged: Vec<(i64, u32)>,
}

impl Client {
    /// Creates the topic unless it exists, and writes [`RECORDS`] batches of one record.
    pub(super) fn with_records(run: &FixedRun, topic: &str, replicas: [i32; 3]) -> Client {
        let brokers = BROKERS.map(|broker| run.address(broker)).to_vec();
        // Broker 1 is asked last, because a hung disk can make its metadata stale.
        let bootstrap = brokers.iter().rev().cloned().collect::<Vec<_>>().join(",");
        create_topic(&bootstrap, topic, replicas);
        wait_for_full_isr(&bootstrap, topic, SOON);
        let mut client = Client { topic: topic.to_owned(), brokers, bootstrap, acknowledged: Vec::new() };
        for _ in 0..RECORDS {
            wait_for("a record", || client.write(SMALL_VALUE_BYTES, REQUEST_TIMEOUT));
        }
        wait_for_preferred_leaders(&client.bootstrap, topic, SOON);
        client
    }

    fn leader(&self) -> Result<&str, String> {
        let id = describe(&self.bootstrap, &self.topic)?[0].leader.ok_or("no leader")?;
        Ok(&self.brokers[id as usize - 1])
    }

    pub(super) fn write(&mut self, value_bytes: usize, timeout: Duration) -> Result<(), String> {
        // The key tells a record from a later one that reuses its offset.
        let key = self.acknowledged.len().to_be_bytes();
        let mut builder = BatchBuilder::new(0);
        builder.append(1, Some(&key), Some(&vec![b'v'; value_bytes]), &[]);
        let batch = builder.build();
        let request = requests::produce(&self.topic, 0, &batch, timeout.as_millis() as i32);
        let response = wire::call(self.leader()?, 9, &request, timeout)?;
        let partition = &response.responses[0].partition_responses[0];
        if partition.error_code != 0 {
            return Err(format!("{:?}", ErrorCode(partition.error_code)));
        }
        self.acknowledged.push((partition.base_offset, validate_crc(&batch).unwrap().crc));
        Ok(())
    }

    /// The batch at this offset, which is empty beyond the end of the log. `None` after an error.
    fn fetch(&self, offset: i64) -> Option<Vec<u8>> {
        let request = requests::fetch(&self.topic, 0, offset, 1);
        let response = wire::call(self.leader().ok()?, 11, &request, REQUEST_TIMEOUT).ok()?;
        let topic = response.responses.iter().next()?;
        let partition = &topic.partitions[0];
        match (ErrorCode(partition.error_code), &partition.records) {
            (ErrorCode::NONE, Some(Records::Bytes(bytes))) => Some(bytes.to_vec()),
            (ErrorCode::NONE | ErrorCode::OFFSET_OUT_OF_RANGE, _) => Some(Vec::new()),
            _ => None,
        }
    }

    pub(super) fn read(&self) -> Tally {
        let mut tally = Tally::default();
        for written in &self.acknowledged {
            match self.fetch(written.0) {
                None => tally.unavailable += 1,
                Some(batch) if batch.is_empty() => tally.lost += 1,
                Some(batch) => match validate_crc(&batch) {
                    Ok(header) if (header.base_offset, header.crc) == *written => tally.intact += 1,
                    Ok(_) => tally.lost += 1,
                    Err(_) => tally.corrupt += 1,
                },
            }
        }
        tally
    }

    /// What is left once the partition works again.
    pub(super) fn read_after_recovery(&mut self) -> Tally {
        // Until a new record is committed, a lagging high watermark could look like a loss.
        wait_for("a new record", || self.write(SMALL_VALUE_BYTES, REQUEST_TIMEOUT));
        self.acknowledged.pop();
        wait_for("an answer for every record", || {
            let tally = self.read();
            if tally.unavailable == 0 { Ok(tally) } else { Err(format!("{tally:?}")) }
        })
    }

    /// Writes until `end`. Returns the longest time without an acknowledgement, and the time since the last one.
    pub(super) fn write_until(&mut self, end: Instant) -> (Duration, Duration) {
        let mut last = Instant::now();
        let mut longest = Duration::ZERO;
        while let Some(left) = end.checked_duration_since(Instant::now()) {
            if self.write(SMALL_VALUE_BYTES, left.min(REQUEST_TIMEOUT)).is_ok() {
                longest = longest.max(last.elapsed());
                last = Instant::now();
            }
            // This sets the rate of the load.
            thread::sleep(Duration::from_millis(500));
        }
        (longest.max(last.elapsed()), last.elapsed())
    }
}
