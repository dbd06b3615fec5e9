//! Records for consumers of before Kafka 0.11 (Fetch v0–3): read into memory, and written anew in the format that they know.

use bytes::Bytes;
use kedge_log::{FetchSlice, SliceCheck};
use kedge_protocol::{
    ErrorCode,
    batch::{BatchError, BatchIter, down_convert},
    messages::FetchRequest,
};
use tracing::error;

use crate::{Partition, PartitionFetch, Reader};

/// What is read for one response, beyond its first batch.
pub(super) const RESPONSE_BYTES_MAX: usize = 8 << 20;

/// The newest format that a version of Fetch knows; none if it knows all.
pub(super) fn magic_for(api_version: i16) -> Option<i8> {
    (api_version < 4).then_some(i8::from(api_version >= 2))
}

/// Has each request begin at another partition. Before v3 a client expects some of each, and asks in the same order every time.
pub(super) fn take_turns(request: &mut FetchRequest, correlation_id: i32) {
    let mut turn = correlation_id.unsigned_abs() as usize;
    let topics_count = request.topics.len().max(1);
    request.topics.rotate_left(turn % topics_count);
    turn /= topics_count;
    for partitions in request.topics.iter_mut().map(|topic| &mut topic.partitions) {
        let first = turn % partitions.len().max(1);
        partitions.rotate_left(first);
    }
}

/// What `slice` holds, within the partition's limit and twice its own size but for the first batch. A consumer goes on behind the last record that it got, so
/// where there are only markers, or batches that compaction emptied, the log is read on up to `end_offset`.
pub(super) fn convert(
    partition: &Partition,
    (slice, end_offset): (&FetchSlice, i64),
    fetch: &PartitionFetch,
    magic: i8,
) -> Result<Bytes, ErrorCode> {
    let mut bytes = read_checked(partition, slice.clone())?;
    let mut out = Vec::with_capacity(slice.size_bytes);
    let max_bytes = fetch.max_bytes.min(2 * slice.size_bytes);
    loop {
        let mut next_offset = None;
        for batch in BatchIter::of_any_format(&bytes) {
            let before = out.len();
            let converted = batch.and_then(|batch| {
                next_offset = Some(batch.header.next_offset());
                down_convert(&batch, (magic, fetch.fetch_offset), &mut out)?;
                if batch.header.magic > magic && !batch.header.is_control() {
                    partition
                        .count(|metrics| &metrics.fetch_conversions, batch.header.records_count.unsigned_abs().into());
                }
                Ok(())
            });
            match converted {
                Ok(()) if before == 0 || out.len() <= max_bytes => {}
                Err(BatchError::Incomplete { .. }) => break,
                _ if before > 0 => {
                    out.truncate(before);
                    break;
                }
                Err(BatchError::Compressed(_)) => return Err(ErrorCode::UNSUPPORTED_COMPRESSION_TYPE),
                problem => {
                    error!(partition = partition.name(), ?problem, "a batch cannot be converted for an old consumer");
                    return Err(ErrorCode::CORRUPT_MESSAGE);
                }
            }
        }
        let Some(next_offset) = next_offset.filter(|_| out.is_empty()) else { return Ok(out.into()) };
        let more = partition.log().read(next_offset, slice.size_bytes, end_offset, true);
        let more = more.map_err(|error| partition.read_failed(&error, ErrorCode::KAFKA_STORAGE_ERROR))?;
        bytes = read_checked(partition, more)?;
    }
}

/// The batches of `slice` before the first damaged one. The consumer cannot find damage itself, because conversion writes new CRCs and
/// omits every batch that looks like a marker.
fn read_checked(partition: &Partition, mut slice: FetchSlice) -> Result<Bytes, ErrorCode> {
    let reader = Reader::Consumer { read_committed: false };
    partition.check_slice(&mut slice, reader, SliceCheck::Everything, ErrorCode::KAFKA_STORAGE_ERROR)?;
    slice.read_bytes().map_err(|error| partition.read_failed(&error, ErrorCode::KAFKA_STORAGE_ERROR))
}
