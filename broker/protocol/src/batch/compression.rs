//! Reads and writes compressed record blocks: gzip, snappy (xerial framing or raw), LZ4 frames, zstd. What is read is always bounded.

pub(super) mod lz4;
mod pieces;

use std::io::{self, BufRead, Read, Write};

use lz4_flex::frame::{BlockSize, FrameDecoder, FrameEncoder, FrameInfo};

use self::{
    lz4::{Lz4Reader, is_kafka_frame},
    pieces::{Codec, Pieces, Stream, room},
};
use super::{BatchError, BatchHeader, BatchView, Compression, TimestampType};

const XERIAL_MAGIC: [u8; 8] = [0x82, b'S', b'N', b'A', b'P', b'P', b'Y', 0];
/// Largest xerial block that is decompressed in one piece, in bytes. snappy-java's default block is 32 KiB.
const SNAPPY_BLOCK_BYTES_MAX: usize = 64 << 20;
/// Largest zstd window that is accepted, as a power of two: what Kafka's own reader (zstd-jni's default) accepts.
const ZSTD_WINDOW_LOG_MAX: u32 = 27;

/// A record's length is a varint.
const RECORD_LENGTH_BYTES_MAX: usize = 5;

/// Plain bytes in one xerial block: snappy-java's default.
const SNAPPY_BLOCK_BYTES: usize = 32 << 10;
/// Kafka's default level.
const ZSTD_LEVEL: i32 = 3;

/// The most that the records of a produced batch may decompress to. Clients and tools hold all of them in memory.
pub const UNPACKED_BATCH_BYTES_MAX: usize = 1 << 30;
/// The same for one record, which the broker's own readers hold in memory.
pub const UNPACKED_RECORD_BYTES_MAX: usize = 256 << 20;

/// `plain` as a block that Kafka's clients read.
pub fn compress(compression: Compression, plain: &[u8]) -> Vec<u8> {
    Compressor::new(compression).finish(plain)
}

/// Compresses a block piece by piece.
pub(super) enum Compressor {
    None(Vec<u8>),
    Gzip(flate2::write::GzEncoder<Vec<u8>>),
    Snappy(Vec<u8>),
    Lz4(Box<FrameEncoder<Vec<u8>>>),
    Zstd(zstd::Encoder<'static, Vec<u8>>),
}

impl Compressor {
    /// [`Compressor::drain_if_large`] leaves less than this alone, so that a usual batch is compressed in one piece.
    const PIECE_BYTES: usize = 4 << 20;

    pub(super) fn new(compression: Compression) -> Compressor {
        match compression {
            Compression::None => Compressor::None(Vec::new()),
            Compression::Gzip => Compressor::Gzip(flate2::write::GzEncoder::new(Vec::new(), Default::default())),
            // The version of the framing, and the oldest that can read it.
            Compression::Snappy => Compressor::Snappy([XERIAL_MAGIC, [0, 0, 0, 1, 0, 0, 0, 1]].concat()),
            Compression::Lz4 => {
                // Kafka's block size. Its clients allocate what the frame declares.
                let frame = FrameInfo::new().block_size(BlockSize::Max64KB);
                Compressor::Lz4(Box::new(FrameEncoder::with_frame_info(frame, Vec::new())))
            }
            Compression::Zstd => Compressor::Zstd(zstd::Encoder::new(Vec::new(), ZSTD_LEVEL).expect("a valid level")),
        }
    }

    /// Takes the bytes out of `plain` if they are many.
    pub(super) fn drain_if_large(&mut self, plain: &mut Vec<u8>) {
        if plain.len() >= Compressor::PIECE_BYTES {
            self.write(plain);
            plain.clear();
        }
    }

    /// The block, with `plain` as its last piece.
    pub(super) fn finish(mut self, plain: &[u8]) -> Vec<u8> {
        self.write(plain);
        let block = match self {
            Compressor::None(out) | Compressor::Snappy(out) => Ok(out),
            Compressor::Gzip(encoder) => encoder.finish(),
            // Without the flush, the header would have the content size, which Kafka's clients before 0.10 refuse.
            Compressor::Lz4(mut encoder) => encoder.flush().and_then(|()| encoder.finish().map_err(io::Error::other)),
            Compressor::Zstd(encoder) => encoder.finish(),
        };
        block.expect("memory takes every write")
    }

    fn write(&mut self, plain: &[u8]) {
        let written = match self {
            Compressor::None(out) => out.write_all(plain),
            Compressor::Gzip(encoder) => encoder.write_all(plain),
            Compressor::Snappy(out) => plain.chunks(SNAPPY_BLOCK_BYTES).try_for_each(|block| {
                let block = snap::raw::Encoder::new().compress_vec(block)?;
                out.write_all(&(block.len() as u32).to_be_bytes())?;
                out.write_all(&block)
            }),
            Compressor::Lz4(encoder) => encoder.write_all(plain),
            Compressor::Zstd(encoder) => encoder.write_all(plain),
        };
        written.expect("memory takes every write, and a block is far below snappy's limit");
    }
}

/// The decompressed records of `block`, a batch's bytes after its header.
///
/// [`BatchError::DecompressedTooLarge`] when they are more than `limit_bytes`; memory never grows beyond that and one codec block.
pub fn decompress(compression: Compression, block: &[u8], limit_bytes: usize) -> Result<Vec<u8>, BatchError> {
    let mut out = Vec::new();
    let mut reader = decompressor(compression, block)?.take(limit_bytes as u64 + 1);
    reader.read_to_end(&mut out).map_err(|error| decompress_error(compression, &error))?;
    if out.len() > limit_bytes {
        return Err(BatchError::DecompressedTooLarge { limit_bytes });
    }
    Ok(out)
}

/// A reader of the decompressed records of `block`.
fn decompressor(compression: Compression, block: &[u8]) -> Result<Pieces<'_>, BatchError> {
    let failed = |error: io::Error| decompress_error(compression, &error);
    Ok(match compression {
        Compression::None => Pieces::new(Stream(block)),
        Compression::Gzip => Pieces::new(Stream(flate2::bufread::MultiGzDecoder::new(block))),
        Compression::Snappy => Pieces::new(SnappyReader::new(block)),
        Compression::Lz4 if is_kafka_frame(block) => Pieces::new(Lz4Reader::new(block).map_err(failed)?),
        // Produce refuses other frames, but the logs of Kedge 0.2.0 can have them.
        Compression::Lz4 => Pieces::new(Stream(FrameDecoder::new(block))),
        Compression::Zstd => {
            let mut decoder = zstd::stream::read::Decoder::with_buffer(block).map_err(failed)?;
            decoder.window_log_max(ZSTD_WINDOW_LOG_MAX).map_err(failed)?;
            Pieces::new(Stream(decoder))
        }
    })
}

fn invalid(what: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}

fn decompress_error(compression: Compression, error: &io::Error) -> BatchError {
    BatchError::Decompress { compression, detail: error.to_string() }
}

/// What [`skim_compressed`] reports of a record.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct SkimmedRecord {
    /// Offset − base offset.
    pub offset_delta: i32,
    /// Milliseconds.
    pub timestamp_ms: i64,
    /// False for a null key.
    pub has_key: bool,
    /// Its decompressed size, without the field that holds this length.
    pub size_bytes: usize,
}

/// Walks the records of a compressed batch in constant memory, checking that every length fits, that there are as many records as
/// the header says and nothing after them. `visit` returns false to stop early.
///
/// This is Produce's check, so it also refuses what some reader could not read: see [`UNPACKED_BATCH_BYTES_MAX`] and
/// [`UNPACKED_RECORD_BYTES_MAX`].
pub fn skim_compressed(batch: &BatchView<'_>, mut visit: impl FnMut(SkimmedRecord) -> bool) -> Result<(), BatchError> {
    let compression = batch.header.compression();
    let mut input = match compression {
        Compression::Lz4 => {
            Pieces::new(Lz4Reader::for_produce(batch.body()).map_err(|error| decompress_error(compression, &error))?)
        }
        _ => decompressor(compression, batch.body())?,
    };
    let mut room_bytes = UNPACKED_BATCH_BYTES_MAX;
    for index in 0..batch.header.records_count {
        let length = record_length(&mut input).map_err(|fault| fault.at(compression, index))?;
        let too_large = || BatchError::DecompressedTooLarge { limit_bytes: UNPACKED_BATCH_BYTES_MAX };
        room_bytes = room_bytes.checked_sub(length + RECORD_LENGTH_BYTES_MAX).ok_or_else(too_large)?;
        let record = skim_record(&mut input, length, batch).map_err(|fault| fault.at(compression, index))?;
        if !visit(record) {
            return Ok(());
        }
    }
    check_end(&mut input, &batch.header)
}

/// Calls `visit` with the bytes of each record of a compressed batch, without its length, until it returns false.
pub(super) fn visit_record_bytes(
    header: &BatchHeader,
    block: &[u8],
    mut visit: impl FnMut(i32, &[u8]) -> Result<bool, BatchError>,
) -> Result<(), BatchError> {
    let compression = header.compression();
    let (mut input, mut record) = (decompressor(compression, block)?, Vec::new());
    for index in 0..header.records_count {
        let length = record_length(&mut input).map_err(|fault| fault.at(compression, index))?;
        record.clear();
        let read = input.by_ref().take(length as u64).read_to_end(&mut record);
        if read.map_err(|error| decompress_error(compression, &error))? < length {
            return Err(BatchError::InvalidRecord { index, what: "record length exceeds the batch" });
        }
        if !visit(index, &record)? {
            return Ok(());
        }
    }
    check_end(&mut input, header)
}

fn check_end(input: &mut impl BufRead, header: &BatchHeader) -> Result<(), BatchError> {
    let rest = input.fill_buf().map_err(|error| decompress_error(header.compression(), &error))?;
    if !rest.is_empty() {
        let what = "bytes left over after the last record";
        return Err(BatchError::InvalidRecord { index: header.records_count, what });
    }
    Ok(())
}

enum SkimFault {
    Codec(io::Error),
    Record(&'static str),
    RecordTooLarge,
}

impl SkimFault {
    fn at(self, compression: Compression, index: i32) -> BatchError {
        match self {
            SkimFault::Codec(error) => decompress_error(compression, &error),
            SkimFault::Record(what) => BatchError::InvalidRecord { index, what },
            SkimFault::RecordTooLarge => BatchError::DecompressedTooLarge { limit_bytes: UNPACKED_RECORD_BYTES_MAX },
        }
    }
}

fn record_length(input: &mut impl BufRead) -> Result<usize, SkimFault> {
    match usize::try_from(Skim { input, remaining: u64::MAX }.varint()?) {
        Ok(length @ ..=UNPACKED_RECORD_BYTES_MAX) => Ok(length),
        Ok(_) => Err(SkimFault::RecordTooLarge),
        Err(_) => Err(SkimFault::Record("record length is negative")),
    }
}

fn skim_record(input: &mut impl BufRead, length: usize, batch: &BatchView<'_>) -> Result<SkimmedRecord, SkimFault> {
    let mut record = Skim { input, remaining: length as u64 };
    record.byte()?;
    let timestamp_delta = record.unsigned(10)?;
    let timestamp_delta = (timestamp_delta >> 1) as i64 ^ -((timestamp_delta & 1) as i64);
    let offset_delta = record.varint()?;
    let has_key = record.skip_nullable()?;
    record.skip_nullable()?;
    let headers_count = record.varint()?;
    if headers_count < 0 {
        return Err(SkimFault::Record("header count is negative"));
    }
    for _ in 0..headers_count {
        if !record.skip_nullable()? {
            return Err(SkimFault::Record("header key is null"));
        }
        record.skip_nullable()?;
    }
    if record.remaining != 0 {
        return Err(SkimFault::Record("bytes left over inside the record"));
    }
    if offset_delta < 0 || offset_delta > batch.header.last_offset_delta {
        return Err(SkimFault::Record("offset delta lies outside the batch"));
    }
    let timestamp_ms = match batch.header.timestamp_type() {
        TimestampType::LogAppendTime => batch.header.max_timestamp,
        TimestampType::CreateTime => batch.header.base_timestamp.wrapping_add(timestamp_delta),
    };
    Ok(SkimmedRecord { offset_delta, timestamp_ms, has_key, size_bytes: length })
}

/// Reads one record of a stream; `remaining` bytes of it are left.
struct Skim<'a, R: BufRead> {
    input: &'a mut R,
    remaining: u64,
}

impl<R: BufRead> Skim<'_, R> {
    fn byte(&mut self) -> Result<u8, SkimFault> {
        self.remaining = self.remaining.checked_sub(1).ok_or(SkimFault::Record("record ends inside a field"))?;
        let byte = *self
            .input
            .fill_buf()
            .map_err(SkimFault::Codec)?
            .first()
            .ok_or(SkimFault::Record("records end before the record count"))?;
        self.input.consume(1);
        Ok(byte)
    }

    fn unsigned(&mut self, size_bytes_max: u32) -> Result<u64, SkimFault> {
        let mut value = 0u64;
        for index in 0..size_bytes_max {
            let byte = self.byte()?;
            if index == 9 && byte > 1 {
                break;
            }
            value |= u64::from(byte & 0x7f) << (7 * index);
            if byte & 0x80 == 0 {
                return Ok(value);
            }
        }
        Err(SkimFault::Record("a varint is too long"))
    }

    fn varint(&mut self) -> Result<i32, SkimFault> {
        let raw = u32::try_from(self.unsigned(5)?).map_err(|_| SkimFault::Record("a varint is too large"))?;
        Ok((raw >> 1) as i32 ^ -((raw & 1) as i32))
    }

    /// Skips a length-prefixed field; false if it is null.
    fn skip_nullable(&mut self) -> Result<bool, SkimFault> {
        let length = self.varint()?;
        if length == -1 {
            return Ok(false);
        }
        let mut length = u64::try_from(length).map_err(|_| SkimFault::Record("a field length is negative"))?;
        self.remaining = self.remaining.checked_sub(length).ok_or(SkimFault::Record("a field exceeds its record"))?;
        while length > 0 {
            let available = self.input.fill_buf().map_err(SkimFault::Codec)?.len();
            if available == 0 {
                return Err(SkimFault::Record("records end inside a field"));
            }
            let step = available.min(usize::try_from(length).unwrap_or(usize::MAX));
            self.input.consume(step);
            length -= step as u64;
        }
        Ok(true)
    }
}

/// snappy-java's stream: a 16-byte header, then blocks of int32 length and raw snappy data. Some clients send one raw block instead.
struct SnappyReader<'a> {
    input: &'a [u8],
    framed: bool,
}

impl<'a> SnappyReader<'a> {
    fn new(input: &'a [u8]) -> SnappyReader<'a> {
        let framed = input.len() >= 16 && input.starts_with(&XERIAL_MAGIC);
        SnappyReader { input: if framed { &input[16..] } else { input }, framed }
    }
}

impl Codec for SnappyReader<'_> {
    fn next_piece(&mut self, buffer: &mut Vec<u8>) -> io::Result<Option<usize>> {
        if self.input.is_empty() {
            return Ok(None);
        }
        let compressed = if self.framed {
            let (length, rest) =
                self.input.split_first_chunk::<4>().ok_or_else(|| invalid("the block length is truncated"))?;
            let length = usize::try_from(i32::from_be_bytes(*length)).map_err(|_| invalid("negative block length"))?;
            let (block, rest) = rest.split_at_checked(length).ok_or_else(|| invalid("block exceeds the input"))?;
            self.input = rest;
            block
        } else {
            std::mem::take(&mut self.input)
        };
        let size = snap::raw::decompress_len(compressed).map_err(io::Error::other)?;
        // Snappy cannot expand a byte to more than 64/3; a larger claim is a lie and must not allocate.
        if size > SNAPPY_BLOCK_BYTES_MAX || size / 32 > compressed.len() {
            return Err(invalid("the block declares an invalid size"));
        }
        snap::raw::Decoder::new().decompress(compressed, room(buffer, size)).map(Some).map_err(io::Error::other)
    }
}
