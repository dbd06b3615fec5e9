//! A batch written again: with fewer records, as compaction leaves it (Kafka's `MemoryRecords.filterTo`), or in another codec. Pure.

use super::{
    BatchError, BatchHeader, Compression, HEADER_SIZE_BYTES, LOG_OVERHEAD_BYTES, NO_TIMESTAMP, RecordView,
    TimestampType, compress, compression::Compressor, decompress, header::seal,
};

/// The batch of `header` with only `records`, which are some of its own, compressed as it was.
///
/// Offsets, sequences, producer, leader epoch and timestamp type stay, so that readers and producers miss nothing but the records.
/// The largest timestamp is that of the records left, or as it was if none is. `delete_horizon_ms` is when tombstones and markers in
/// it may go (attribute bit 6, KIP-534).
pub fn rewrite(header: &BatchHeader, records: &[RecordView<'_>], delete_horizon_ms: Option<i64>) -> Vec<u8> {
    let mut rewriter = Rewriter::new(header, delete_horizon_ms);
    records.iter().for_each(|record| rewriter.push(record));
    rewriter.finish()
}

/// [`rewrite`] for records that come one at a time. It keeps them compressed.
pub struct Rewriter {
    /// That of the new batch, as far as it is known.
    header: BatchHeader,
    delete_horizon_ms: Option<i64>,
    compressor: Compressor,
    plain: Vec<u8>,
    scratch: Vec<u8>,
}

impl Rewriter {
    /// See [`rewrite`] for the arguments.
    pub fn new(header: &BatchHeader, delete_horizon_ms: Option<i64>) -> Rewriter {
        Rewriter {
            header: BatchHeader { records_count: 0, base_timestamp: NO_TIMESTAMP, ..*header },
            delete_horizon_ms,
            compressor: Compressor::new(header.compression()),
            plain: Vec::new(),
            scratch: Vec::new(),
        }
    }

    /// Adds the next record.
    pub fn push(&mut self, record: &RecordView<'_>) {
        let header = &mut self.header;
        let is_first = header.records_count == 0;
        if is_first {
            header.base_timestamp = self.delete_horizon_ms.unwrap_or(record.timestamp_ms);
        }
        if header.timestamp_type() == TimestampType::CreateTime
            && (is_first || record.timestamp_ms > header.max_timestamp)
        {
            header.max_timestamp = record.timestamp_ms;
        }
        header.records_count += 1;
        record.write(header.base_timestamp, &mut self.scratch, &mut self.plain);
        self.compressor.drain_if_large(&mut self.plain);
    }

    /// The batch.
    pub fn finish(self) -> Vec<u8> {
        let Rewriter { header, delete_horizon_ms, compressor, plain, .. } = self;
        let (attributes, body) = match header.records_count {
            0 => (header.attributes_with(Compression::None, false), Vec::new()),
            _ => (header.attributes_with(header.compression(), delete_horizon_ms.is_some()), compressor.finish(&plain)),
        };
        assemble(BatchHeader { attributes, ..header }, &body)
    }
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
