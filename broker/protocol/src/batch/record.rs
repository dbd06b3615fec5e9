//! Records inside a batch: borrowed views, no allocation per record.

use super::{BatchError, BatchHeader, TimestampType};

/// One record. Key, value and headers borrow from the batch (or from the decompressed block).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RecordView<'a> {
    /// Absolute offset: base offset + delta.
    pub record_offset: i64,
    /// Offset − base offset.
    pub offset_delta: i32,
    /// Milliseconds; the batch's max timestamp when the broker set it.
    pub timestamp_ms: i64,
    /// None is Kafka's null key.
    pub key: Option<&'a [u8]>,
    /// None is a tombstone.
    pub value: Option<&'a [u8]>,
    headers_count: i32,
    headers: &'a [u8],
}

impl<'a> RecordView<'a> {
    /// The headers in their order; keys may repeat. The record's walk has checked them.
    pub fn headers(&self) -> HeaderIter<'a> {
        HeaderIter { remaining: self.headers_count, cursor: Cursor { bytes: self.headers } }
    }

    /// Appends the record as it stands in a batch of `base_timestamp` (milliseconds); `scratch` is memory to use.
    #[cfg(feature = "compression")]
    pub(super) fn write(&self, base_timestamp: i64, scratch: &mut Vec<u8>, out: &mut Vec<u8>) {
        scratch.clear();
        scratch.push(0);
        put_varlong(scratch, self.timestamp_ms.wrapping_sub(base_timestamp));
        put_varint(scratch, self.offset_delta);
        put_nullable(scratch, self.key);
        put_nullable(scratch, self.value);
        put_varint(scratch, self.headers_count);
        scratch.extend_from_slice(self.headers);
        put_varint(out, i32::try_from(scratch.len()).expect("a record is smaller than 2 GiB"));
        out.extend_from_slice(scratch);
    }
}

/// Iterator over a record's headers: key bytes (UTF-8 by convention, not checked) and value.
#[derive(Debug, Clone)]
pub struct HeaderIter<'a> {
    remaining: i32,
    cursor: Cursor<'a>,
}

impl<'a> Iterator for HeaderIter<'a> {
    type Item = (&'a [u8], Option<&'a [u8]>);

    fn next(&mut self) -> Option<Self::Item> {
        if self.remaining == 0 {
            return None;
        }
        self.remaining -= 1;
        self.cursor.header().ok()
    }
}

/// Iterator over the records of one batch. It yields exactly `records_count` records, or an error and then nothing: a record whose
/// lengths do not fit, or bytes left over after the last one.
#[derive(Debug, Clone)]
pub struct RecordIter<'a> {
    header: BatchHeader,
    cursor: Cursor<'a>,
    index: i32,
    done: bool,
}

impl<'a> RecordIter<'a> {
    /// `body` is what follows the header, decompressed.
    pub fn new(header: BatchHeader, body: &'a [u8]) -> RecordIter<'a> {
        RecordIter { header, cursor: Cursor { bytes: body }, index: 0, done: false }
    }

    #[inline(always)]
    fn read(&mut self) -> Result<RecordView<'a>, &'static str> {
        let length = self.cursor.varint("record length is not a varint")?;
        RecordView::parse(&self.header, self.cursor.take(length, "record length exceeds the batch")?)
    }
}

impl<'a> RecordView<'a> {
    /// `bytes` are a record of the batch with this header, without its length.
    #[inline(always)]
    pub(super) fn parse(header: &BatchHeader, bytes: &'a [u8]) -> Result<RecordView<'a>, &'static str> {
        let mut record = Cursor { bytes };
        record.take(1, "attributes are missing")?;
        let timestamp_delta = record.varlong("timestamp delta is not a varlong")?;
        let offset_delta = record.varint("offset delta is not a varint")?;
        let key = record.nullable("key length does not fit")?;
        let value = record.nullable("value length does not fit")?;
        let headers_count = record.varint("header count is not a varint")?;
        if headers_count < 0 {
            return Err("header count is negative");
        }
        let headers = record.bytes;
        for _ in 0..headers_count {
            record.header()?;
        }
        if !record.bytes.is_empty() {
            return Err("bytes left over inside the record");
        }
        if offset_delta < 0 || offset_delta > header.last_offset_delta {
            return Err("offset delta lies outside the batch");
        }
        let timestamp_ms = match header.timestamp_type() {
            TimestampType::LogAppendTime => header.max_timestamp,
            TimestampType::CreateTime => header.base_timestamp.wrapping_add(timestamp_delta),
        };
        let record_offset = header.base_offset + i64::from(offset_delta);
        Ok(RecordView { record_offset, offset_delta, timestamp_ms, key, value, headers_count, headers })
    }
}

impl<'a> Iterator for RecordIter<'a> {
    type Item = Result<RecordView<'a>, BatchError>;

    #[inline(always)]
    fn next(&mut self) -> Option<Self::Item> {
        if self.done {
            return None;
        }
        if self.index == self.header.records_count {
            self.done = true;
            let what = "bytes left over after the last record";
            return (!self.cursor.bytes.is_empty())
                .then_some(Err(BatchError::InvalidRecord { index: self.index, what }));
        }
        let record = self.read().map_err(|what| BatchError::InvalidRecord { index: self.index, what });
        self.done = record.is_err();
        self.index += 1;
        Some(record)
    }
}

/// Reads Kafka's zig-zag varints and length-prefixed bytes from a slice. The methods are inlined, because the leader reads every
/// produced record, and a call would cost more than the work.
#[derive(Debug, Clone, Copy)]
struct Cursor<'a> {
    bytes: &'a [u8],
}

impl<'a> Cursor<'a> {
    #[inline(always)]
    fn take(&mut self, length: i32, what: &'static str) -> Result<&'a [u8], &'static str> {
        let length = usize::try_from(length).map_err(|_| what)?;
        let (taken, rest) = self.bytes.split_at_checked(length).ok_or(what)?;
        self.bytes = rest;
        Ok(taken)
    }

    #[inline(always)]
    fn nullable(&mut self, what: &'static str) -> Result<Option<&'a [u8]>, &'static str> {
        match self.varint(what)? {
            -1 => Ok(None),
            length => self.take(length, what).map(Some),
        }
    }

    fn header(&mut self) -> Result<(&'a [u8], Option<&'a [u8]>), &'static str> {
        let key_length = self.varint("header key length is not a varint")?;
        let key = self.take(key_length, "header key length does not fit")?;
        let value = self.nullable("header value length does not fit")?;
        Ok((key, value))
    }

    #[inline(always)]
    fn varint(&mut self, what: &'static str) -> Result<i32, &'static str> {
        let raw = self.unsigned(5, what)?;
        let raw = u32::try_from(raw).map_err(|_| what)?;
        Ok((raw >> 1) as i32 ^ -((raw & 1) as i32))
    }

    #[inline(always)]
    fn varlong(&mut self, what: &'static str) -> Result<i64, &'static str> {
        let raw = self.unsigned(10, what)?;
        Ok((raw >> 1) as i64 ^ -((raw & 1) as i64))
    }

    /// A record has six of these, and nearly all have one or two bytes.
    #[inline(always)]
    fn unsigned(&mut self, size_bytes_max: usize, what: &'static str) -> Result<u64, &'static str> {
        let (value, rest) = match self.bytes {
            [only @ 0..0x80, rest @ ..] => (u64::from(*only), rest),
            [low, high @ 0..0x80, rest @ ..] => (u64::from(low & 0x7f) | (u64::from(*high) << 7), rest),
            bytes => split_unsigned(bytes, size_bytes_max).ok_or(what)?,
        };
        self.bytes = rest;
        Ok(value)
    }
}

/// The unsigned varint with which `bytes` begin, and the bytes after it.
fn split_unsigned(bytes: &[u8], size_bytes_max: usize) -> Option<(u64, &[u8])> {
    let mut value = 0u64;
    for (index, &byte) in bytes.iter().take(size_bytes_max).enumerate() {
        let bits = u64::from(byte & 0x7f);
        // The tenth byte of a varlong holds one bit only.
        if index == 9 && bits > 1 {
            return None;
        }
        value |= bits << (7 * index);
        if byte & 0x80 == 0 {
            return Some((value, &bytes[index + 1..]));
        }
    }
    None
}

/// Appends a zig-zag varint.
pub(super) fn put_varint(out: &mut Vec<u8>, value: i32) {
    put_unsigned(out, u64::from(((value << 1) ^ (value >> 31)) as u32));
}

/// Appends a zig-zag varlong.
pub(super) fn put_varlong(out: &mut Vec<u8>, value: i64) {
    put_unsigned(out, ((value << 1) ^ (value >> 63)) as u64);
}

/// Appends a field with its length in front, −1 for null.
pub(super) fn put_nullable(out: &mut Vec<u8>, bytes: Option<&[u8]>) {
    match bytes {
        None => put_varint(out, -1),
        Some(bytes) => {
            put_varint(out, i32::try_from(bytes.len()).expect("a field is smaller than 2 GiB"));
            out.extend_from_slice(bytes);
        }
    }
}

fn put_unsigned(out: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        out.push(value as u8 | 0x80);
        value >>= 7;
    }
    out.push(value as u8);
}
