//! Messages of format v0 and v1, of before Kafka 0.11, seen as batches.
//!
//! One is an offset, a size, a CRC-32, magic, attributes, in v1 a timestamp, and key and value. A compressed one wraps others as its value,
//! and has the offset of the last of them.

use super::{
    BatchError, BatchHeader, BatchView, Compression, MAGIC_V2, NO_PARTITION_LEADER_EPOCH, NO_PRODUCER_EPOCH,
    NO_PRODUCER_ID, NO_SEQUENCE, NO_TIMESTAMP,
    header::{COMPRESSION_MASK, MAGIC_AT, TIMESTAMP_TYPE_BIT, array},
};

pub(super) const CRC_AT: usize = 12;
const ATTRIBUTES_AT: usize = 17;
const TIMESTAMP_AT: usize = 18;

/// Where the length of the key stands.
pub(super) fn key_at(magic: i8) -> usize {
    if magic == 0 { TIMESTAMP_AT } else { TIMESTAMP_AT + 8 }
}

impl BatchHeader {
    /// [`BatchHeader::parse`], and for a message of format v0 or v1 that of a batch without producer and leader epoch. It begins at its
    /// last offset and counts one record: the rest is known only to who unpacks it.
    pub fn parse_any(bytes: &[u8]) -> Result<BatchHeader, BatchError> {
        BatchHeader::parse_at(bytes, |offset| offset)
    }

    /// The same for what a producer sends, whose offsets say nothing: some write −1.
    #[cfg(feature = "compression")]
    pub(super) fn parse_produced(bytes: &[u8]) -> Result<BatchHeader, BatchError> {
        BatchHeader::parse_at(bytes, |_| 0)
    }

    fn parse_at(bytes: &[u8], offset: impl Fn(i64) -> i64) -> Result<BatchHeader, BatchError> {
        let Some(magic @ (0 | 1)) = bytes.get(MAGIC_AT).map(|magic| *magic as i8) else {
            return BatchHeader::parse(bytes);
        };
        let needed = key_at(magic);
        if bytes.len() < needed {
            return Err(BatchError::Incomplete { needed, remaining: bytes.len() });
        }
        let (timestamp_ms, known_bits) = match magic {
            0 => (NO_TIMESTAMP, COMPRESSION_MASK),
            _ => (i64::from_be_bytes(array(bytes, TIMESTAMP_AT)), COMPRESSION_MASK | TIMESTAMP_TYPE_BIT),
        };
        let header = BatchHeader {
            base_offset: offset(i64::from_be_bytes(array(bytes, 0))),
            batch_length: i32::from_be_bytes(array(bytes, 8)),
            partition_leader_epoch: NO_PARTITION_LEADER_EPOCH,
            magic,
            crc: u32::from_be_bytes(array(bytes, CRC_AT)),
            attributes: i16::from(bytes[ATTRIBUTES_AT]) & known_bits,
            last_offset_delta: 0,
            base_timestamp: timestamp_ms,
            max_timestamp: timestamp_ms,
            producer_id: NO_PRODUCER_ID,
            producer_epoch: NO_PRODUCER_EPOCH,
            base_sequence: NO_SEQUENCE,
            records_count: 1,
        };
        // The lengths of key and value follow.
        header.check(needed - CRC_AT + 8)?;
        match header.compression() {
            Compression::Zstd => Err(BatchError::InvalidField { field: "attributes", value: header.attributes.into() }),
            _ => Ok(header),
        }
    }

    /// It stands for a message of format v0 or v1.
    pub fn is_legacy(&self) -> bool {
        self.magic < MAGIC_V2
    }
}

pub(super) fn validate_crc(message: &BatchView<'_>) -> Result<(), BatchError> {
    let (stored, computed) = (message.header.crc, crc32fast::hash(&message.bytes[MAGIC_AT..]));
    if stored == computed { Ok(()) } else { Err(BatchError::Crc { stored, computed }) }
}
