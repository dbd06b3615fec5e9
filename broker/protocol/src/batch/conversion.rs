//! Between format v2 and the formats before it: what old producers send, what old consumers get, what old logs hold.

use std::borrow::Cow;

use super::{
    BatchBuilder, BatchError, BatchHeader, BatchIter, BatchView, Compression, LOG_OVERHEAD_BYTES, NO_TIMESTAMP,
    TimestampType, Unpacked, compress,
    compression::{
        Compressor,
        lz4::{LZ4_DESCRIPTOR_AT, set_lz4_checksum},
    },
    decompress,
    header::{MAGIC_AT, TIMESTAMP_TYPE_BIT},
    legacy::{CRC_AT, key_at},
    rewrite::assemble,
};

/// Key and value.
type Content<'a> = [Option<&'a [u8]>; 2];

fn malformed(what: &'static str) -> BatchError {
    BatchError::InvalidRecord { index: 0, what }
}

fn content<'a>(message: &BatchView<'a>) -> Result<Content<'a>, BatchError> {
    let mut rest = &message.bytes[key_at(message.header.magic)..];
    let mut next = || {
        let (length, after) = rest.split_first_chunk()?;
        let length = i32::from_be_bytes(*length);
        let (bytes, after) = after.split_at_checked(usize::try_from(length).unwrap_or(0))?;
        rest = after;
        Some((length >= 0).then_some(bytes))
    };
    let content = next().zip(next()).filter(|_| rest.is_empty());
    content.map(Content::from).ok_or(malformed("key and value do not fill the message"))
}

/// The messages that one wraps, or itself.
fn unwrapped<'a>(message: &BatchView<'a>, limit_bytes: usize) -> Result<Cow<'a, [u8]>, BatchError> {
    let compression = message.header.compression();
    if compression == Compression::None {
        return Ok(Cow::Borrowed(message.bytes));
    }
    let mut block = Cow::Borrowed(content(message)?[1].ok_or(malformed("a compressed message has no value"))?);
    if compression == Compression::Lz4 && message.header.magic == 0 {
        set_lz4_checksum(block.to_mut(), LZ4_DESCRIPTOR_AT);
    }
    decompress(compression, &block, limit_bytes).map(Cow::Owned)
}

/// Those of [`unwrapped`], each checked.
fn inner<'a>(
    messages: BatchIter<'a>,
    wrapper: &BatchHeader,
) -> impl Iterator<Item = Result<BatchView<'a>, BatchError>> {
    let magic = wrapper.magic;
    messages.map(move |message| {
        let message = message?;
        if message.header.magic != magic || message.header.compression() != Compression::None {
            return Err(malformed("an inner message is compressed or has a different format"));
        }
        Ok(message)
    })
}

/// A stored message as a batch, with the offsets and timestamps that its readers see.
pub(super) fn unpack(message: &BatchView<'_>, limit_bytes: usize) -> Result<Unpacked<'static>, BatchError> {
    let (wrapper, plain) = (&message.header, unwrapped(message, limit_bytes)?);
    let mut offsets = inner(BatchIter::of_any_format(&plain), wrapper)
        .map(|message| message.map(|message| message.header.base_offset));
    let first = offsets.next().ok_or(malformed("a compressed message contains no messages"))??;
    let span = offsets.last().transpose()?.map_or(0, |last| last - first);
    // In v1 inner offsets are relative, in v0 they are not: either way the last is the wrapper's.
    let base_offset = wrapper.base_offset.checked_sub(span).filter(|base_offset| *base_offset >= 0);
    let base_offset = base_offset.ok_or(malformed("the inner messages start below offset 0"))?;
    // Apache's followers refuse a batch without a leader epoch.
    let mut batch = BatchBuilder::new(base_offset).partition_leader_epoch(0).timestamp_type(wrapper.timestamp_type());
    let mut last_delta = -1;
    for message in inner(BatchIter::of_any_format(&plain), wrapper) {
        let message = message?;
        let delta = i32::try_from(message.header.base_offset - first).ok().filter(|delta| *delta > last_delta);
        last_delta = delta.ok_or(malformed("the offsets of the inner messages do not increase"))?;
        let timestamp_ms = match wrapper.timestamp_type() {
            TimestampType::CreateTime => message.header.max_timestamp,
            TimestampType::LogAppendTime => wrapper.max_timestamp,
        };
        let [key, value] = content(&message)?;
        batch.append_at(last_delta, timestamp_ms, key, value, &[]);
    }
    Ok(batch.unpacked(wrapper.compression()))
}

/// What a producer has sent in format v0 or v1, as one batch in the same codec. Its offsets say nothing. The messages may unpack to
/// `limit_bytes` together.
pub fn up_convert(messages: &[u8], limit_bytes: usize) -> Result<Vec<u8>, BatchError> {
    let (mut batch, mut compression, mut left_bytes) = (BatchBuilder::new(0), Compression::None, limit_bytes);
    let too_large = || BatchError::DecompressedTooLarge { limit_bytes };
    for wrapper in BatchIter::by(messages, BatchHeader::parse_produced) {
        let wrapper = wrapper?;
        if !wrapper.header.is_legacy() {
            return Err(malformed("a message set contains a record batch"));
        }
        wrapper.validate_crc()?;
        let plain = unwrapped(&wrapper, left_bytes)?;
        left_bytes = left_bytes.checked_sub(plain.len()).ok_or_else(too_large)?;
        let is_wrapped = wrapper.header.compression() != Compression::None;
        if is_wrapped {
            compression = wrapper.header.compression();
        }
        for message in inner(BatchIter::by(&plain, BatchHeader::parse_produced), &wrapper.header) {
            let message = message?;
            if is_wrapped {
                message.validate_crc()?;
            }
            let [key, value] = content(&message)?;
            batch.append(message.header.max_timestamp, key, value, &[]);
        }
    }
    if batch.records_count() == 0 {
        return Err(malformed("the message set is empty"));
    }
    let Unpacked { header, body } = batch.unpacked(compression);
    Ok(assemble(header, &compress(compression, &body)))
}

/// Appends the records of a batch from `from_offset` on to `out`, as messages of format `magic` in the same codec. Headers and markers
/// are left out, as by Kafka. [`BatchError::Compressed`] for zstd, which these formats do not have.
pub fn down_convert(
    batch: &BatchView<'_>,
    (magic, from_offset): (i8, i64),
    out: &mut Vec<u8>,
) -> Result<(), BatchError> {
    let compression = batch.header.compression();
    if batch.header.magic <= magic {
        out.extend_from_slice(batch.bytes);
        return Ok(());
    }
    if batch.header.is_control() {
        return Ok(());
    }
    if compression == Compression::Zstd {
        return Err(BatchError::Compressed(compression));
    }
    // The messages get CRCs that are right: damage would never be found.
    batch.validate_crc()?;
    let is_append_time = magic > 0 && batch.header.timestamp_type() == TimestampType::LogAppendTime;
    let attributes = if is_append_time { TIMESTAMP_TYPE_BIT as u8 } else { 0 };
    let is_wrapped = compression != Compression::None;
    let (mut wrapped, mut first_offset, mut last_offset, mut max_timestamp) = (Vec::new(), None, 0, NO_TIMESTAMP);
    let mut compressor = Compressor::new(compression);
    batch.open_records()?.walk(|record| {
        if record.record_offset < from_offset {
            return true;
        }
        let first_offset = *first_offset.get_or_insert(record.record_offset);
        (last_offset, max_timestamp) = (record.record_offset, max_timestamp.max(record.timestamp_ms));
        let offset = if is_wrapped && magic > 0 { last_offset - first_offset } else { last_offset };
        let into = if is_wrapped { &mut wrapped } else { &mut *out };
        put_message(into, offset, (magic, attributes), record.timestamp_ms, [record.key, record.value]);
        compressor.drain_if_large(&mut wrapped);
        true
    })?;
    if is_wrapped && first_offset.is_some() {
        let mut block = compressor.finish(&wrapped);
        if compression == Compression::Lz4 && magic == 0 {
            set_lz4_checksum(&mut block, 0);
        }
        put_message(out, last_offset, (magic, attributes | compression as u8), max_timestamp, [None, Some(&block)]);
    }
    Ok(())
}

fn put_message(out: &mut Vec<u8>, offset: i64, (magic, attributes): (i8, u8), timestamp_ms: i64, content: Content<'_>) {
    let start = out.len();
    out.extend_from_slice(&offset.to_be_bytes());
    out.extend_from_slice(&[0; 8]);
    out.extend_from_slice(&[magic as u8, attributes]);
    if magic > 0 {
        out.extend_from_slice(&timestamp_ms.to_be_bytes());
    }
    for bytes in content {
        out.extend_from_slice(&bytes.map_or(-1, |bytes| bytes.len() as i32).to_be_bytes());
        out.extend_from_slice(bytes.unwrap_or_default());
    }
    let message = &mut out[start..];
    let (size, crc) = ((message.len() - LOG_OVERHEAD_BYTES) as i32, crc32fast::hash(&message[MAGIC_AT..]));
    message[8..CRC_AT].copy_from_slice(&size.to_be_bytes());
    message[CRC_AT..MAGIC_AT].copy_from_slice(&crc.to_be_bytes());
}

#[cfg(test)]
mod tests;
