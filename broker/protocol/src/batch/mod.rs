//! Record batches of message format v2 (magic 2): parse, check, walk, build and patch them. Pure.
//!
//! A batch is a 61-byte header and records. The leader sets base offset and partition leader epoch; both lie outside the CRC, so a
//! batch is stored exactly as a client sent it but for those 12 bytes ([`patch`]). Nothing here believes a length: every length is
//! checked against the bytes that remain, and every failure is a [`BatchError`] that names it.
//!
//! A message of format v0 or v1 is refused ([`BatchError::UnsupportedMagic`]), or by those who read a topic's log seen as a batch
//! ([`BatchHeader::parse_any`]).

mod builder;
#[cfg(feature = "compression")]
mod compression;
mod control;
#[cfg(feature = "compression")]
mod conversion;
mod header;
mod iter;
mod legacy;
mod produce;
mod record;
#[cfg(feature = "compression")]
mod rewrite;
#[cfg(feature = "compression")]
mod unpacked;

pub use builder::BatchBuilder;
#[cfg(feature = "compression")]
pub use compression::{
    SkimmedRecord, UNPACKED_BATCH_BYTES_MAX, UNPACKED_RECORD_BYTES_MAX, compress, decompress, skim_compressed,
};
pub use control::{ControlKey, ControlType};
#[cfg(feature = "compression")]
pub use conversion::{down_convert, up_convert};
pub use header::{
    BatchError, BatchHeader, Compression, TimestampType, patch, patch_sequence, patch_timestamps,
    patch_timestamps_of_header, validate_crc,
};
pub use iter::{BatchIter, BatchView};
pub use produce::{ProduceError, ProduceLimits, ProducedBatch, RecordFault, validate_produced};
pub use record::{HeaderIter, RecordIter, RecordView};
#[cfg(feature = "compression")]
pub use rewrite::{Rewriter, recompress, rewrite};
#[cfg(feature = "compression")]
pub use unpacked::{BatchRecords, Unpacked};

/// Size of a v2 batch header, and of a batch without records, in bytes.
pub const HEADER_SIZE_BYTES: usize = 61;
/// Size of the base offset and batch length fields: what `batch_length` does not count, in bytes.
pub const LOG_OVERHEAD_BYTES: usize = 12;
/// The message format since Kafka 0.11.
pub const MAGIC_V2: i8 = 2;
/// "No producer id" in a batch header.
pub const NO_PRODUCER_ID: i64 = -1;
/// "No producer epoch" in a batch header.
pub const NO_PRODUCER_EPOCH: i16 = -1;
/// "No sequence" in a batch header.
pub const NO_SEQUENCE: i32 = -1;
/// "No timestamp" in a batch header, in milliseconds.
pub const NO_TIMESTAMP: i64 = -1;
/// "No leader epoch" in a batch header.
pub const NO_PARTITION_LEADER_EPOCH: i32 = -1;

/// The sequence number `delta` after `sequence`; after 2³¹−1 comes 0 (Kafka's `DefaultRecordBatch.incrementSequence`).
pub fn increment_sequence(sequence: i32, delta: i32) -> i32 {
    let sum = i64::from(sequence) + i64::from(delta);
    if sum > i64::from(i32::MAX) { (sum - (1 << 31)) as i32 } else { sum as i32 }
}

/// The sequence number `delta` before `sequence`; before 0 comes 2³¹−1.
pub fn decrement_sequence(sequence: i32, delta: i32) -> i32 {
    let difference = i64::from(sequence) - i64::from(delta);
    if difference < 0 { (difference + (1 << 31)) as i32 } else { difference as i32 }
}

/// Whether `sequence` comes after `other`, by at most half of the range in which sequence numbers wrap around.
pub fn is_later_sequence(sequence: i32, other: i32) -> bool {
    let distance = sequence.wrapping_sub(other) & i32::MAX;
    (1..=i32::MAX / 2).contains(&distance)
}

#[cfg(test)]
mod tests;
