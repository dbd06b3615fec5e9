//! Record batches and message sets, as a producer sends them and as a log stores them.
//!
//! The first byte of the input selects a codec with which the target compresses the rest. That way mutated records get past the codec's
//! own checksums. Inputs that are compressed already exercise the codec's framing.

use bytes::Bytes;
use kedge_protocol::batch::{
    BatchBuilder, BatchError, BatchHeader, BatchIter, Compression, HEADER_SIZE_BYTES, LOG_OVERHEAD_BYTES,
    ProduceLimits, compress, down_convert, recompress, up_convert, validate_produced,
};

const UNPACKED_BYTES_MAX: usize = 1 << 18;
const CODECS: [Compression; 5] =
    [Compression::None, Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd];
const LENGTH_AT: usize = 8;
const MAGIC_AT: usize = 16;
const V2_ATTRIBUTES_AT: usize = 21;

/// Offset, key and value: what all formats have.
type Record = (i64, Option<Vec<u8>>, Option<Vec<u8>>);

pub(crate) fn run(input: &[u8]) -> bool {
    let Some((codec, bytes)) = input.split_first() else { return false };
    let mut bytes = with_checksums(bytes);
    if let Some(codec) = CODECS.get(usize::from(*codec)).filter(|codec| **codec != Compression::None) {
        let Some(compressed) = compressed(&bytes, *codec) else { return false };
        bytes = with_checksums(&compressed);
    }
    let stored = records(&bytes);
    let produced = match up_convert(&bytes, UNPACKED_BYTES_MAX) {
        Ok(converted) => Bytes::from(converted),
        Err(_) => Bytes::from(bytes),
    };
    let Ok(accepted) = validate_produced(&produced, &ProduceLimits::default()) else { return false };
    let expected = match records(&produced) {
        Err(BatchError::DecompressedTooLarge { .. }) => return false,
        read => read.expect("a batch that Produce accepts is readable"),
    };
    assert!(expected.iter().map(|record| record.0).eq(0..i64::from(accepted.header.records_count)));
    if let Ok(stored) = stored {
        let content = |(_, key, value): Record| (key, value);
        assert!(
            stored.into_iter().map(content).eq(expected.iter().cloned().map(content)),
            "up-conversion changed records"
        );
    }
    let plain = recompress(&produced, Compression::None, UNPACKED_BYTES_MAX).unwrap();
    assert_eq!(records(&plain).unwrap(), expected);
    for magic in [0, 1] {
        assert_eq!(records(&to_legacy(&plain, magic)).unwrap(), expected, "format v{magic}");
    }
    true
}

fn records(bytes: &[u8]) -> Result<Vec<Record>, BatchError> {
    let mut records = Vec::new();
    for batch in BatchIter::of_any_format(bytes) {
        let batch = batch?;
        assert!(batch.header.next_offset() > batch.header.base_offset);
        batch.validate_crc()?;
        for record in batch.unpack(UNPACKED_BYTES_MAX)?.records() {
            let record = record?;
            record.headers().for_each(drop);
            records.push((record.record_offset, record.key.map(Vec::from), record.value.map(Vec::from)));
        }
    }
    Ok(records)
}

/// Compresses the records of a batch, or wraps a message set, without parsing them. The checksum is left wrong.
fn compressed(bytes: &[u8], codec: Compression) -> Option<Vec<u8>> {
    let header = BatchHeader::parse_any(bytes).ok()?;
    let mut out;
    if header.is_legacy() {
        let block = compress(codec, bytes);
        let last = BatchIter::of_any_format(bytes).flatten().last()?;
        let key_at = MAGIC_AT + if header.magic == 0 { 2 } else { 10 };
        out = [last.bytes.get(..key_at)?, &(-1i32).to_be_bytes(), &(block.len() as u32).to_be_bytes(), &block].concat();
        out[MAGIC_AT + 1] |= codec as u8;
    } else {
        out = [&bytes[..HEADER_SIZE_BYTES], &compress(codec, &bytes[HEADER_SIZE_BYTES..])].concat();
        out[V2_ATTRIBUTES_AT + 1] |= codec as u8;
    }
    let length = (out.len() - LOG_OVERHEAD_BYTES) as u32;
    out[LENGTH_AT..LOG_OVERHEAD_BYTES].copy_from_slice(&length.to_be_bytes());
    Some(out)
}

/// Recomputes the CRC of every complete batch or message.
pub(crate) fn with_checksums(bytes: &[u8]) -> Vec<u8> {
    let mut repaired = bytes.to_vec();
    let mut rest = &mut repaired[..];
    while let Some(length) = rest.get(LENGTH_AT..LOG_OVERHEAD_BYTES) {
        let size = LOG_OVERHEAD_BYTES + u32::from_be_bytes(length.try_into().unwrap()) as usize;
        let Some((batch, after)) = rest.split_at_mut_checked(size).filter(|_| size > V2_ATTRIBUTES_AT) else { break };
        let (covered_from, crc) = match batch[MAGIC_AT] {
            0 | 1 => (MAGIC_AT, crc32fast::hash(&batch[MAGIC_AT..])),
            _ => (V2_ATTRIBUTES_AT, crc32c::crc32c(&batch[V2_ATTRIBUTES_AT..])),
        };
        batch[covered_from - 4..covered_from].copy_from_slice(&crc.to_be_bytes());
        rest = after;
    }
    repaired
}

pub(crate) fn to_legacy(batch: &[u8], magic: i8) -> Vec<u8> {
    let batch = BatchIter::new(batch).next().unwrap().unwrap();
    let mut messages = Vec::new();
    down_convert(&batch, (magic, 0), &mut messages).unwrap();
    messages
}

/// A batch of two records.
pub(crate) fn sample(mut builder: BatchBuilder, codec: Compression) -> Vec<u8> {
    builder.append(1000, Some(b"key"), Some(b"a value of some length"), &[("h", Some(b"v")), ("null", None)]);
    builder.append(1001, None, None, &[]);
    recompress(&builder.build(), codec, UNPACKED_BYTES_MAX).unwrap()
}

pub(crate) fn seeds() -> Vec<Vec<u8>> {
    let mut seeds = Vec::new();
    for codec in CODECS {
        for (by_target, in_seed) in [(codec, Compression::None), (Compression::None, codec)] {
            let batch = sample(BatchBuilder::new(0).producer(7, 0, 0), in_seed);
            if codec != Compression::Zstd {
                seeds.extend([0, 1].map(|magic| [vec![by_target as u8], to_legacy(&batch, magic)].concat()));
            }
            seeds.push([vec![by_target as u8], batch].concat());
        }
    }
    seeds
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wrapper_with_falling_inner_offsets_is_refused() {
        let high = (i64::MAX / 4 * 3).to_be_bytes();
        let mut messages = to_legacy(&sample(BatchBuilder::new(0), Compression::None), 0);
        messages[..LENGTH_AT].copy_from_slice(&high);
        let mut wrapper = with_checksums(&compressed(&messages, Compression::Gzip).unwrap());
        wrapper[..LENGTH_AT].copy_from_slice(&high);
        assert!(matches!(records(&wrapper), Err(BatchError::InvalidRecord { .. })));
    }

    #[test]
    fn a_batch_without_a_next_offset_is_refused() {
        const LAST_OFFSET_DELTA_AT: usize = 23;
        let mut batch = sample(BatchBuilder::new(0), Compression::None);
        batch[..LENGTH_AT].copy_from_slice(&(i64::MAX - i64::from(i32::MAX)).to_be_bytes());
        batch[LAST_OFFSET_DELTA_AT..][..4].copy_from_slice(&i32::MAX.to_be_bytes());
        assert!(matches!(records(&batch), Err(BatchError::InvalidField { field: "baseOffset", .. })));
    }
}
