//! Collects records into batches, as the Java producer's `RecordAccumulator` does. Pure.
//!
//! Times are durations since the start of the producer.

use std::{collections::VecDeque, time::Duration};

use bytes::Bytes;
use kedge_protocol::batch::{BatchBuilder, Compression, HEADER_SIZE_BYTES, increment_sequence, recompress};

use super::settings::ProducerSettings;

/// The most that a record without key and headers takes in a batch, beyond its value.
const RECORD_OVERHEAD_BYTES: usize = 21;

/// A record that was given to the producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sent {
    pub at: Duration,
    pub size_bytes: usize,
}

/// A batch that takes no more records.
#[derive(Debug)]
pub struct Batch {
    /// Rises in the order in which batches are closed.
    pub number: u64,
    pub partition: usize,
    pub bytes: Bytes,
    pub records: Vec<Sent>,
    pub failures: u32,
}

#[derive(Debug, Default)]
struct Queue {
    closed: VecDeque<Batch>,
    open: Option<(BatchBuilder, Vec<Sent>)>,
    next_sequence: i32,
}

#[derive(Debug)]
pub struct Accumulator {
    settings: ProducerSettings,
    /// ID and epoch, if it is idempotent.
    producer: Option<(i64, i16)>,
    queues: Vec<Queue>,
    /// The partition that gets the next record, and the bytes that it has got in this turn (KIP-794).
    sticky_partition: usize,
    sticky_bytes: usize,
    /// Of all records that are not acknowledged.
    held_bytes: usize,
    closed_count: u64,
}

impl Accumulator {
    pub fn new(settings: ProducerSettings, producer: Option<(i64, i16)>, partitions: usize) -> Accumulator {
        let queues = (0..partitions).map(|_| Queue::default()).collect();
        Accumulator { settings, producer, queues, sticky_partition: 0, sticky_bytes: 0, held_bytes: 0, closed_count: 0 }
    }

    pub fn partitions(&self) -> usize {
        self.queues.len()
    }

    /// Whether `buffer.memory` allows another record.
    pub fn has_room(&self) -> bool {
        self.held_bytes < self.settings.buffer_bytes.max(1)
    }

    /// Whether every record is acknowledged.
    pub fn is_empty(&self) -> bool {
        self.held_bytes == 0
    }

    /// Adds a record without a key, and returns its partition.
    pub fn append(&mut self, value: &[u8], now: Duration, timestamp_ms: i64) -> usize {
        let size_bytes = value.len() + RECORD_OVERHEAD_BYTES;
        let batch_bytes =
            self.settings.batch_bytes.min(self.settings.request_max_bytes).saturating_sub(HEADER_SIZE_BYTES);
        if self.sticky_bytes > 0 && self.sticky_bytes + size_bytes > batch_bytes {
            self.close(self.sticky_partition);
            self.sticky_partition = (self.sticky_partition + 1) % self.queues.len();
            self.sticky_bytes = 0;
        }
        let partition = self.sticky_partition;
        self.sticky_bytes += size_bytes;
        self.held_bytes += size_bytes;
        let queue = &mut self.queues[partition];
        let (builder, records) = queue.open.get_or_insert_with(|| {
            let mut builder = BatchBuilder::new(0);
            if let Some((producer_id, producer_epoch)) = self.producer {
                builder = builder.producer(producer_id, producer_epoch, queue.next_sequence);
            }
            (if self.settings.transactional_id.is_some() { builder.transactional() } else { builder }, Vec::new())
        });
        builder.append(timestamp_ms, None, Some(value), &[]);
        records.push(Sent { at: now, size_bytes: value.len() });
        queue.next_sequence = increment_sequence(queue.next_sequence, 1);
        // Another record of this size would not fit.
        if self.sticky_bytes + size_bytes > batch_bytes {
            self.close(partition);
        }
        partition
    }

    /// Closes every batch, so that none waits for `linger.ms`.
    pub fn close_all(&mut self) {
        (0..self.queues.len()).for_each(|partition| self.close(partition));
    }

    fn close(&mut self, partition: usize) {
        let Some((builder, records)) = self.queues[partition].open.take() else { return };
        let bytes = match self.settings.compression {
            Compression::None => builder.build(),
            codec => recompress(&builder.build(), codec, usize::MAX).expect("the batch was just built").into(),
        };
        self.closed_count += 1;
        let batch = Batch { number: self.closed_count, partition, bytes, records, failures: 0 };
        self.queues[partition].closed.push_back(batch);
    }

    /// From when on a request for these partitions is due. None if they have no records.
    pub fn ready_at(&self, partitions: &VecDeque<usize>) -> Option<Duration> {
        let ready_at = |queue: &Queue| match queue.closed.is_empty() {
            true => queue.open.as_ref().map(|(_, records)| records[0].at + self.settings.linger),
            false => Some(Duration::ZERO),
        };
        partitions.iter().filter_map(|partition| ready_at(&self.queues[*partition])).min()
    }

    /// The batches of one request: the oldest of each partition, as far as `max.request.size` allows. It rotates
    /// `partitions`, so that the next request begins with those that did not fit.
    pub fn drain(&mut self, partitions: &mut VecDeque<usize>) -> Vec<Batch> {
        let mut batches: Vec<Batch> = Vec::new();
        let mut size_bytes = 0;
        for _ in 0..partitions.len() {
            let partition = partitions[0];
            if self.queues[partition].closed.is_empty() {
                self.close(partition);
            }
            let closed = &mut self.queues[partition].closed;
            size_bytes += closed.front().map_or(0, |batch| batch.bytes.len());
            if size_bytes > self.settings.request_max_bytes && !batches.is_empty() {
                break;
            }
            batches.extend(closed.pop_front());
            partitions.rotate_left(1);
        }
        batches
    }

    /// Puts failed batches back, in their original order. No other batch may be in flight.
    pub fn retry(&mut self, mut batches: Vec<Batch>) {
        batches.sort_by_key(|batch| batch.number);
        for batch in batches.into_iter().rev() {
            self.queues[batch.partition].closed.push_front(batch);
        }
    }

    pub fn acknowledged(&mut self, batch: &Batch) {
        self.held_bytes -= batch.records.iter().map(|record| record.size_bytes + RECORD_OVERHEAD_BYTES).sum::<usize>();
    }
}
