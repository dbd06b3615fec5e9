//! A batch written again: with fewer records, as compaction leaves it (Kafka's `MemoryRecords.filterTo`), or in another codec. Pure.

use super::{
    BatchError, BatchHeader, Compression, HEADER_SIZE_BYTES, LOG_OVERHEAD_BYTES, NO_TIMESTAMP, RecordView,
    TimestampType, compress, decompress, header::seal,
};

/// The batch of `header` with only `records`, which are some of its own, compressed as it was.
///
/// Offsets, sequences, producer, leader epoch and timestamp type stay, so that readers and producers miss nothing but the records.
/// The largest timestamp is that of the records left, or as it was if none is. `delete_horizon_ms` is when tombstones and markers in
/// it may go (attribute bit 6, KIP-534).
pub fn rewrite(header: &BatchHeader, records: &[RecordView<'_>], delete_horizon_ms: Option<i64>) -> Vec<u8> {
    let compression = if records.is_empty() { Compression::None } else { header.compression() };
    let delete_horizon_ms = delete_horizon_ms.filter(|_| !records.is_empty());
    let first_timestamp = records.first().map_or(NO_TIMESTAMP, |record| record.timestamp_ms);
    let base_timestamp = delete_horizon_ms.unwrap_or(first_timestamp);
    let (mut plain, mut scratch) = (Vec::new(), Vec::new());
    for record in records {
        record.write(base_timestamp, &mut scratch, &mut plain);
    }
    let body = if compression == Compression::None { plain } else { compress(compression, &plain) };
    let newest = records.iter().map(|record| record.timestamp_ms).max();
    let rewritten = BatchHeader {
        attributes: header.attributes_with(compression, delete_horizon_ms.is_some()),
        base_timestamp,
        max_timestamp: match header.timestamp_type() {
            TimestampType::CreateTime => newest.unwrap_or(header.max_timestamp),
            TimestampType::LogAppendTime => header.max_timestamp,
        },
        records_count: i32::try_from(records.len()).expect("some of the records of one batch"),
        ..*header
    };
    assemble(rewritten, &body)
}

/// The same batch with its records, at most `limit_bytes` of them, in another codec.
pub fn recompress(batch: &[u8], compression: Compression, limit_bytes: usize) -> Result<Vec<u8>, BatchError> {
    let (header, block) = (BatchHeader::parse(batch)?, &batch[HEADER_SIZE_BYTES..]);
    let body = match header.compression() {
        Compression::None => compress(compression, block),
        sent => compress(compression, &decompress(sent, block, limit_bytes)?),
    };
    Ok(assemble(BatchHeader { attributes: header.attributes_with(compression, false), ..header }, &body))
}

pub(super) fn assemble(mut header: BatchHeader, body: &[u8]) -> Vec<u8> {
    let batch_length = i32::try_from(HEADER_SIZE_BYTES - LOG_OVERHEAD_BYTES + body.len());
    header.batch_length = batch_length.expect("a batch is smaller than 2 GiB");
    let mut batch = Vec::with_capacity(header.size_bytes());
    header.write(&mut batch);
    batch.extend_from_slice(body);
    seal(&mut batch);
    batch
}
