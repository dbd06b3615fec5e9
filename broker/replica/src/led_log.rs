//! The log of a partition that this broker leads, for a reader that chooses among its batches: a share group.

use std::{ops::Range, sync::Arc};

use bytes::Bytes;
use kedge_log::{EndedTransaction, FetchSlice};
use kedge_metadata_state::TopicIdPartition;
use kedge_net::{
    blocking::{may_block, may_hang},
    reply::FileRange,
};
use kedge_protocol::{ErrorCode, batch::BatchHeader, wire::Records};

use crate::{
    Partition, PartitionFetch, PartitionRead, Reader, ReplicaManager, Source, Waiter, api::fetch::records_of,
    fetch::check_of, partition::run_checks,
};

/// A partition's log in one leader epoch. Once that has ended, everything fails with NOT_LEADER_OR_FOLLOWER.
#[derive(Clone)]
pub struct LedLog {
    partition: Arc<Partition>,
    leader_epoch: i32,
    checks_recent: bool,
}

/// Tells when the high watermark or the role of one of several partitions has changed. No change is missed between two waits.
#[derive(Debug, Default)]
pub struct LogWatch(Arc<Waiter>);

impl LogWatch {
    /// Waits for a change.
    pub async fn changed(&self) {
        self.0.notified().await;
    }
}

/// Whole batches that were read and checked.
pub struct ReadBatches {
    /// Their headers, in the order of the log.
    pub headers: Vec<BatchHeader>,
    aborted: Vec<EndedTransaction>,
    read: PartitionRead,
    partition: Arc<Partition>,
}

impl ReplicaManager {
    /// The log of a partition that this broker leads now.
    pub fn led_log(&self, id: TopicIdPartition) -> Result<LedLog, ErrorCode> {
        let partition = self.find(id)?;
        let leader_epoch = partition.with_leader(-1, |_, leader_epoch, _| Ok(leader_epoch))?;
        Ok(LedLog { partition, leader_epoch, checks_recent: self.config.checks_fetched_crcs })
    }
}

fn as_not_leader(error: ErrorCode) -> ErrorCode {
    if error == ErrorCode::FENCED_LEADER_EPOCH { ErrorCode::NOT_LEADER_OR_FOLLOWER } else { error }
}

impl LedLog {
    /// The leader epoch.
    pub fn leader_epoch(&self) -> i32 {
        self.leader_epoch
    }

    /// Fails if the leader epoch has ended.
    pub fn check(&self) -> Result<(), ErrorCode> {
        self.partition.with_leader(self.leader_epoch, |_, _, _| Ok(())).map_err(as_not_leader)
    }

    /// Adds this partition to those that a watch is about.
    pub fn add_to(&self, watch: &LogWatch) {
        self.partition.high_watermark_moved.register(&watch.0, 0);
    }

    /// The offsets that a consumer may read.
    pub fn readable(&self, read_committed: bool) -> Range<i64> {
        let log = self.partition.log();
        log.log_start_offset()..if read_committed { log.last_stable_offset() } else { log.high_watermark() }
    }

    /// The offset of the first committed record with this timestamp or a later one, or else the high watermark. It fails with
    /// OFFSET_NOT_AVAILABLE while the high watermark of a new leader may be too low.
    pub fn offset_at(&self, timestamp_ms: Option<i64>) -> Result<i64, ErrorCode> {
        let found = self.partition.with_leader(self.leader_epoch, |log, _, epoch_start_offset| {
            let high_watermark = log.high_watermark();
            if high_watermark < epoch_start_offset {
                return Err(ErrorCode::OFFSET_NOT_AVAILABLE);
            }
            let found =
                timestamp_ms.map_or(Ok(None), |timestamp_ms| may_block(|| log.offset_for_timestamp(timestamp_ms)));
            let found = found.map_err(|error| self.partition.failed(&error))?;
            Ok(found.map_or(high_watermark, |found| found.record_offset.min(high_watermark)))
        });
        found.map_err(as_not_leader)
    }

    fn slice(
        &self,
        fetch_offset: i64,
        max_bytes: usize,
        min_one_batch: bool,
        reader: Reader,
    ) -> Result<PartitionRead, ErrorCode> {
        let current_leader_epoch = self.leader_epoch;
        let fetch = PartitionFetch {
            fetch_offset,
            log_start_offset: -1,
            current_leader_epoch,
            last_fetched_epoch: -1,
            max_bytes,
        };
        self.partition.read((reader, &Source::Leader), &fetch, max_bytes, min_one_batch, false).map_err(as_not_leader)
    }

    /// How many bytes a read at this offset would find, up to `max_bytes`. It is that limit if waiting would not add any.
    pub fn available_bytes(&self, offset: i64, max_bytes: usize, read_committed: bool) -> usize {
        match may_hang(|| self.slice(offset, max_bytes, false, Reader::Consumer { read_committed })) {
            Ok(read) if !read.slice.as_ref().is_some_and(|slice| slice.is_at_segment_end) => read.available_bytes,
            _ => max_bytes,
        }
    }

    /// Reads the batches that have these offsets, as far as they are in one segment and fit into `max_bytes`.
    pub fn read(
        &self,
        offsets: Range<i64>,
        (max_bytes, min_one_batch): (usize, bool),
        read_committed: bool,
    ) -> Result<ReadBatches, ErrorCode> {
        let reader = Reader::Consumer { read_committed };
        may_hang(|| {
            let mut read = self.slice(offsets.start, max_bytes, min_one_batch, reader)?;
            let slice = read.slice.as_mut().expect("only a follower or a fetch with a rack is sent elsewhere");
            let mut headers = slice.keep_batches_below(offsets.end);
            let check = check_of(slice.is_recent && !self.checks_recent);
            run_checks(slice.size_bytes, || {
                self.partition.check_slice(slice, reader, check, ErrorCode::KAFKA_STORAGE_ERROR)
            })?;
            slice.limit_descriptor();
            let mut size_bytes = 0;
            headers.retain(|header| {
                size_bytes += header.size_bytes();
                size_bytes <= slice.size_bytes
            });
            let end_offset = headers.last().map_or(0, BatchHeader::next_offset);
            let mut aborted = read.aborted.take().unwrap_or_default();
            aborted.retain(|ended| ended.first_offset < end_offset);
            aborted.sort_unstable_by_key(|ended| (ended.producer_id, ended.last_offset));
            Ok(ReadBatches { headers, aborted, read, partition: self.partition.clone() })
        })
    }
}

impl ReadBatches {
    /// Whether a batch belongs to an aborted transaction. That is known only if the read was for committed records.
    pub fn is_aborted(&self, batch: &BatchHeader) -> bool {
        let next = self
            .aborted
            .partition_point(|it| (it.producer_id, it.last_offset) < (batch.producer_id, batch.base_offset));
        let has_it =
            |it: &EndedTransaction| it.producer_id == batch.producer_id && it.first_offset <= batch.base_offset;
        batch.is_transactional() && self.aborted.get(next).is_some_and(has_it)
    }

    /// The size of all batches.
    pub fn size_bytes(&self) -> usize {
        self.headers.iter().map(BatchHeader::size_bytes).sum()
    }

    /// Keeps the batches at these places of `headers`.
    fn narrow(&mut self, places: Range<usize>) -> &FetchSlice {
        let size_of = |headers: &[BatchHeader]| headers.iter().map(BatchHeader::size_bytes).sum::<usize>();
        let slice = self.read.slice.as_mut().expect("it was read");
        slice.position += size_of(&self.headers[..places.start]) as u64;
        slice.size_bytes = size_of(&self.headers[places]);
        slice
    }

    /// The batches at these places of `headers`, for a response to a consumer. A file range is added to `files`.
    pub fn into_records(mut self, places: Range<usize>, files: &mut Vec<FileRange>) -> Result<Records, ErrorCode> {
        let records = records_of(self.narrow(places), files);
        let read = Ok(self.read);
        self.partition.count_read(&read, false);
        self.partition.context.metrics.all_topics.read(&read, false);
        records
    }

    /// All batches, in memory.
    pub fn into_bytes(mut self) -> Result<Bytes, ErrorCode> {
        let all = 0..self.headers.len();
        may_hang(|| self.narrow(all).read_bytes()).map_err(|error| error.error_code())
    }
}
