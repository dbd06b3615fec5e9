//! Collects records into batches, as the Java producer's `RecordAccumulator` does. Pure.
//!
//! Times are durations since the start of the producer.

use std::{collections::VecDeque, time::Duration};

use bytes::Bytes;
use kedge_protocol::batch::{
    BatchBuilder, Compression, HEADER_SIZE_BYTES, increment_sequence, patch_sequence, recompress,
};

use super::{partitioner::partition_of, settings::ProducerSettings};
use crate::Error;

/// The maximum encoding overhead of a record, and of each of its headers.
const RECORD_OVERHEAD_BYTES: usize = 21;
const HEADER_OVERHEAD_BYTES: usize = 10;

/// A record to send.
#[derive(Clone, Copy, Debug, Default)]
pub struct Record<'a> {
    pub key: Option<&'a [u8]>,
    pub value: Option<&'a [u8]>,
    pub headers: &'a [(&'a str, Option<&'a [u8]>)],
}

impl<'a> Record<'a> {
    /// A record with no key and no headers.
    pub fn of(value: &'a [u8]) -> Record<'a> {
        Record { value: Some(value), ..Record::default() }
    }

    /// An upper bound for the record's size in a batch.
    pub fn size_bytes(&self) -> usize {
        let of = |field: Option<&[u8]>| field.map_or(0, <[u8]>::len);
        let headers = self.headers.iter().map(|(key, value)| HEADER_OVERHEAD_BYTES + key.len() + of(*value));
        RECORD_OVERHEAD_BYTES + of(self.key) + of(self.value) + headers.sum::<usize>()
    }

    /// What the producer keeps about the record until it is acknowledged.
    pub fn sent_at(&self, at: Duration) -> Sent {
        Sent { at, key_bytes: self.key.map(<[u8]>::len), value_bytes: self.value.map(<[u8]>::len) }
    }
}

/// A record that was given to the producer. A size is None if the field is null.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sent {
    pub at: Duration,
    pub key_bytes: Option<usize>,
    pub value_bytes: Option<usize>,
}

/// A closed batch, to which no more records can be added.
#[derive(Debug)]
pub struct Batch {
    /// Increases in the order in which batches are closed.
    pub number: u64,
    pub partition: usize,
    pub bytes: Bytes,
    pub records: Vec<Sent>,
    pub failures: u32,
    /// Its share of `buffer.memory`.
    held_bytes: usize,
}

#[derive(Debug)]
struct OpenBatch {
    builder: BatchBuilder,
    records: Vec<Sent>,
    held_bytes: usize,
}

#[derive(Debug, Default)]
struct Queue {
    closed: VecDeque<Batch>,
    open: Option<OpenBatch>,
    producer_epoch: i16,
    next_sequence: i32,
    is_avoided: bool,
}

#[derive(Debug)]
pub struct Accumulator {
    settings: ProducerSettings,
    /// None unless the producer is idempotent.
    producer_id: Option<i64>,
    queues: Vec<Queue>,
    /// The partition for the next record without a key, and the bytes added since it became the sticky partition (KIP-794).
    sticky_partition: usize,
    sticky_bytes: usize,
    /// The size of all records that are not acknowledged yet.
    held_bytes: usize,
    closed_count: u64,
}

impl Accumulator {
    pub fn new(settings: ProducerSettings, producer: Option<(i64, i16)>, partitions: usize) -> Accumulator {
        let producer_epoch = producer.map_or(0, |(_, epoch)| epoch);
        let queues = (0..partitions).map(|_| Queue { producer_epoch, ..Queue::default() }).collect();
        let producer_id = producer.map(|(id, _)| id);
        Accumulator {
            settings,
            producer_id,
            queues,
            sticky_partition: 0,
            sticky_bytes: 0,
            held_bytes: 0,
            closed_count: 0,
        }
    }

    pub fn partitions(&self) -> usize {
        self.queues.len()
    }

    /// Whether `buffer.memory` allows another record.
    pub fn has_room(&self) -> bool {
        self.held_bytes < self.settings.buffer_bytes.max(1)
    }

    /// Whether every record is acknowledged or given up.
    pub fn is_empty(&self) -> bool {
        self.held_bytes == 0
    }

    /// Records without a key no longer go to these partitions, unless there is no other.
    pub fn avoid(&mut self, partitions: &VecDeque<usize>) {
        self.queues.iter_mut().for_each(|queue| queue.is_avoided = false);
        partitions.iter().for_each(|partition| self.queues[*partition].is_avoided = true);
    }

    /// Sends the next records without a key to this partition, modulo the number of partitions, or to the next that is not avoided.
    pub fn stick_to(&mut self, partition: usize) {
        let first = partition % self.queues.len();
        let mut in_turn = (first..self.queues.len()).chain(0..first);
        self.sticky_partition = in_turn.find(|partition| !self.queues[*partition].is_avoided).unwrap_or(first);
        self.sticky_bytes = 0;
    }

    /// Adds a record, and returns its partition.
    pub fn append(&mut self, record: Record<'_>, now: Duration, timestamp_ms: i64) -> usize {
        let size_bytes = record.size_bytes();
        let batch_bytes =
            self.settings.batch_bytes.min(self.settings.request_max_bytes).saturating_sub(HEADER_SIZE_BYTES);
        let is_full_with = |filled_bytes: usize| filled_bytes > 0 && filled_bytes + size_bytes > batch_bytes;
        let partition = match record.key {
            Some(key) => partition_of(key, self.queues.len() as u32) as usize,
            None => {
                if is_full_with(self.sticky_bytes) {
                    self.close(self.sticky_partition);
                    self.stick_to(self.sticky_partition + 1);
                }
                self.sticky_bytes += size_bytes;
                self.sticky_partition
            }
        };
        if self.queues[partition].open.as_ref().is_some_and(|open| is_full_with(open.held_bytes)) {
            self.close(partition);
        }
        self.held_bytes += size_bytes;
        let queue = &mut self.queues[partition];
        let open = queue.open.get_or_insert_with(|| {
            let mut builder = BatchBuilder::new(0);
            if let Some(producer_id) = self.producer_id {
                builder = builder.producer(producer_id, queue.producer_epoch, queue.next_sequence);
            }
            let builder = if self.settings.transactional_id.is_some() { builder.transactional() } else { builder };
            OpenBatch { builder, records: Vec::new(), held_bytes: 0 }
        });
        open.builder.append(timestamp_ms, record.key, record.value, record.headers);
        open.records.push(record.sent_at(now));
        open.held_bytes += size_bytes;
        queue.next_sequence = increment_sequence(queue.next_sequence, 1);
        // Another record of this size would not fit.
        if is_full_with(if record.key.is_some() { open.held_bytes } else { self.sticky_bytes }) {
            self.close(partition);
        }
        partition
    }

    /// Closes every batch, so that none waits for `linger.ms`.
    pub fn close_all(&mut self) {
        (0..self.queues.len()).for_each(|partition| self.close(partition));
    }

    fn close(&mut self, partition: usize) {
        let Some(OpenBatch { builder, records, held_bytes }) = self.queues[partition].open.take() else { return };
        let bytes = match self.settings.compression {
            Compression::None => builder.build(),
            codec => recompress(&builder.build(), codec, usize::MAX).expect("the batch was just built").into(),
        };
        self.closed_count += 1;
        let batch = Batch { number: self.closed_count, partition, bytes, records, failures: 0, held_bytes };
        self.queues[partition].closed.push_back(batch);
    }

    /// The earliest time at which a request for these partitions is due. None if they have no records.
    pub fn ready_at(&self, partitions: &VecDeque<usize>) -> Option<Duration> {
        let ready_at = |queue: &Queue| match queue.closed.is_empty() {
            true => queue.open.as_ref().map(|open| open.records[0].at + self.settings.linger),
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

    /// Removes and returns a partition's batches whose first record was added at or before `until`.
    pub fn take_older(&mut self, partition: usize, until: Duration) -> Vec<Batch> {
        self.close(partition);
        let closed = &mut self.queues[partition].closed;
        closed.drain(..closed.partition_point(|batch| batch.records[0].at <= until)).collect()
    }

    pub fn acknowledged(&mut self, batch: &Batch) {
        self.held_bytes -= batch.held_bytes;
    }

    /// Gives up batches of one partition. They leave a gap in its sequence numbers, and the leader would refuse everything after it.
    /// So the partition's other batches start again at 0, in a new producer epoch (KIP-360). None of those may have been sent, or
    /// the leader could not recognize it as a duplicate.
    pub fn give_up(&mut self, partition: usize, batches: &[Batch]) -> Result<(), Error> {
        batches.iter().for_each(|batch| self.acknowledged(batch));
        if self.producer_id.is_none() {
            return Ok(());
        }
        self.close(partition);
        let queue = &mut self.queues[partition];
        let exhausted = || Error::Produce("Too many batches have failed: the producer epoch cannot rise.".to_owned());
        queue.producer_epoch = queue.producer_epoch.checked_add(1).ok_or_else(exhausted)?;
        queue.next_sequence = 0;
        for batch in &mut queue.closed {
            let mut bytes = Vec::from(std::mem::take(&mut batch.bytes));
            patch_sequence(&mut bytes, queue.producer_epoch, queue.next_sequence);
            batch.bytes = bytes.into();
            queue.next_sequence = increment_sequence(queue.next_sequence, batch.records.len() as i32);
        }
        Ok(())
    }
}
