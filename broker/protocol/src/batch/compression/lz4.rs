//! Reads the LZ4 frames that Kafka's Java client reads: one frame of independent blocks, without a dictionary.
//!
//! `lz4_flex` has a frame reader, but it allocates and zeroes the block size that the frame declares. franz-go declares 4 MiB for a batch
//! of any size. Here the buffer follows the size of the data.

use std::{hash::Hasher, io};

use lz4_flex::block::{DecompressError, decompress_into};
use twox_hash::XxHash32;

use super::{
    invalid,
    pieces::{Codec, room},
};

const MAGIC: [u8; 4] = [0x04, 0x22, 0x4d, 0x18];
pub(in crate::batch) const LZ4_DESCRIPTOR_AT: usize = MAGIC.len();
/// The version, the independence of blocks, a reserved bit and the dictionary, and the only values that Kafka accepts for them.
const FIXED_FLAGS: u8 = 0b1110_0011;
const FIXED_FLAGS_VALUE: u8 = 0b0110_0000;
const HAS_BLOCK_CHECKSUMS: u8 = 0b1_0000;
const HAS_CONTENT_SIZE: u8 = 0b1000;
const HAS_CONTENT_CHECKSUM: u8 = 0b100;
/// The bit of a block's length that says that the block is not compressed.
const IS_PLAIN: u32 = 1 << 31;
/// The first guess of how much a block expands, and the factor by which a buffer that was too small grows.
const GROWTH: usize = 8;

/// Whether the bytes begin a frame that [`Lz4Reader`], and Kafka's Java client, can read.
pub(super) fn is_kafka_frame(frame: &[u8]) -> bool {
    frame.strip_prefix(&MAGIC).and_then(<[u8]>::first).is_some_and(|flags| flags & FIXED_FLAGS == FIXED_FLAGS_VALUE)
}

/// Sets the checksum of a frame's header, over what stands from `from` on. In format v0 that is, wrongly, all of it (KIP-57).
pub(in crate::batch) fn set_lz4_checksum(frame: &mut [u8], from: usize) {
    let has_size = frame.get(LZ4_DESCRIPTOR_AT).is_some_and(|flags| flags & HAS_CONTENT_SIZE != 0);
    let at = LZ4_DESCRIPTOR_AT + if has_size { 10 } else { 2 };
    if at < frame.len() {
        frame[at] = header_checksum(&frame[from..at]);
    }
}

fn header_checksum(header: &[u8]) -> u8 {
    (XxHash32::oneshot(0, header) >> 8) as u8
}

fn take<'a>(input: &mut &'a [u8], size_bytes: usize) -> io::Result<&'a [u8]> {
    input.split_off(..size_bytes).ok_or_else(|| invalid("the frame is truncated"))
}

fn take_array<const N: usize>(input: &mut &[u8]) -> io::Result<[u8; N]> {
    Ok(take(input, N)?.try_into().expect("it has that size"))
}

pub(super) struct Lz4Reader<'a> {
    input: &'a [u8],
    flags: u8,
    block_bytes_max: usize,
    declared_bytes: Option<u64>,
    content_bytes: u64,
    content_hash: XxHash32,
    allows_empty_blocks: bool,
}

impl<'a> Lz4Reader<'a> {
    /// Reads the header of a frame for which [`is_kafka_frame`] holds.
    pub(super) fn new(mut input: &'a [u8]) -> io::Result<Lz4Reader<'a>> {
        take(&mut input, MAGIC.len())?;
        let descriptor = input;
        let [flags, block_code] = take_array(&mut input)?;
        let block_bytes_max = match block_code {
            0x40 | 0x50 | 0x60 | 0x70 => 1 << (8 + 2 * (block_code >> 4)),
            _ => return Err(invalid("the frame declares an invalid block size")),
        };
        let declared_bytes =
            if flags & HAS_CONTENT_SIZE == 0 { None } else { Some(u64::from_le_bytes(take_array(&mut input)?)) };
        let checksum = header_checksum(&descriptor[..descriptor.len() - input.len()]);
        if take_array(&mut input)? != [checksum] {
            return Err(invalid("the checksum of the frame header does not match"));
        }
        Ok(Lz4Reader {
            input,
            flags,
            block_bytes_max,
            declared_bytes,
            content_bytes: 0,
            content_hash: XxHash32::with_seed(0),
            allows_empty_blocks: true,
        })
    }

    /// Reads the header of any frame. This reader refuses all that Kafka's Java client cannot read.
    pub(super) fn for_produce(input: &'a [u8]) -> io::Result<Lz4Reader<'a>> {
        if !is_kafka_frame(input) {
            return Err(invalid("Kafka's clients need a frame of independent blocks, without a dictionary"));
        }
        Ok(Lz4Reader { allows_empty_blocks: false, ..Lz4Reader::new(input)? })
    }

    fn take_u32(&mut self) -> io::Result<u32> {
        take_array(&mut self.input).map(u32::from_le_bytes)
    }

    /// Returns the size of the block in the buffer.
    fn decompress(&self, block: &[u8], buffer: &mut Vec<u8>) -> io::Result<usize> {
        let mut size_bytes = buffer.len().max(block.len() * GROWTH);
        loop {
            match decompress_into(block, room(buffer, size_bytes.min(self.block_bytes_max))) {
                Err(DecompressError::OutputTooSmall { .. }) if size_bytes < self.block_bytes_max => {
                    size_bytes *= GROWTH
                }
                result => return result.map_err(io::Error::other),
            }
        }
    }

    fn end_frame(&mut self) -> io::Result<()> {
        if self.declared_bytes.is_some_and(|declared| declared != self.content_bytes) {
            return Err(invalid("the content does not have the size that the frame declares"));
        }
        if self.flags & HAS_CONTENT_CHECKSUM != 0 && self.take_u32()? != self.content_hash.finish_32() {
            return Err(invalid("the checksum of the content does not match"));
        }
        Ok(())
    }
}

impl Codec for Lz4Reader<'_> {
    fn next_piece(&mut self, buffer: &mut Vec<u8>) -> io::Result<Option<usize>> {
        let length = self.take_u32()?;
        let size_bytes = (length & !IS_PLAIN) as usize;
        if length == 0 {
            return self.end_frame().map(|()| None);
        }
        if size_bytes > self.block_bytes_max {
            return Err(invalid("a block is larger than the frame declares"));
        }
        let block = take(&mut self.input, size_bytes)?;
        if self.flags & HAS_BLOCK_CHECKSUMS != 0 && self.take_u32()? != XxHash32::oneshot(0, block) {
            return Err(invalid("the checksum of a block does not match"));
        }
        let end = if length & IS_PLAIN == 0 {
            self.decompress(block, buffer)?
        } else {
            room(buffer, size_bytes).copy_from_slice(block);
            size_bytes
        };
        // The Java client takes an empty plain block for the end mark, and fails on an empty compressed one.
        let is_before_end_mark = length == IS_PLAIN && self.input.starts_with(&[0; 4]);
        if end == 0 && !self.allows_empty_blocks && !is_before_end_mark {
            return Err(invalid("Kafka's clients cannot read past an empty block"));
        }
        self.content_bytes += end as u64;
        if self.flags & HAS_CONTENT_CHECKSUM != 0 {
            self.content_hash.write(&buffer[..end]);
        }
        Ok(Some(end))
    }
}

#[cfg(test)]
mod tests {
    use std::io::{Read, Write};

    use lz4_flex::frame::{BlockMode, BlockSize, FrameEncoder, FrameInfo};

    use super::{super::pieces::Pieces, *};
    use crate::{
        batch::{Compression, compress},
        sample::seeded,
    };

    fn frame(info: FrameInfo, plain: &[u8]) -> Vec<u8> {
        let mut encoder = FrameEncoder::with_frame_info(info, Vec::new());
        encoder.write_all(plain).unwrap();
        encoder.finish().unwrap()
    }

    fn read(frame: &[u8]) -> io::Result<Vec<u8>> {
        let mut out = Vec::new();
        Pieces::new(Lz4Reader::new(frame)?).read_to_end(&mut out).map(|_| out)
    }

    #[test]
    fn it_reads_what_the_library_writes_with_any_options() {
        let mut random = seeded(1);
        for _ in 0..200 {
            let mut below = |limit: u64| random() % limit;
            let (size_bytes, alphabet, run) = (below(300_000) >> below(12), 1 + below(256), 1 + below(2) * 500);
            let runs = (0..size_bytes / run).flat_map(|_| std::iter::repeat_n(below(alphabet) as u8, run as usize));
            let plain: Vec<u8> = runs.collect();
            let sizes = [BlockSize::Max64KB, BlockSize::Max256KB, BlockSize::Max1MB, BlockSize::Max4MB];
            let info = FrameInfo::new()
                .block_size(sizes[below(4) as usize])
                .block_checksums(below(2) == 0)
                .content_checksum(below(2) == 0)
                .content_size((below(2) == 0).then_some(plain.len() as u64));
            let frame = frame(info, &plain);
            assert!(is_kafka_frame(&frame));
            assert!(read(&frame).unwrap() == plain);
        }
    }

    #[test]
    fn the_buffer_follows_the_data_and_not_the_declared_block_size() {
        let frame = frame(FrameInfo::new().block_size(BlockSize::Max4MB), &b"user-1 click ".repeat(80));
        let mut buffer = Vec::new();
        assert_eq!(Lz4Reader::new(&frame).unwrap().next_piece(&mut buffer).unwrap(), Some(1_040));
        assert!(buffer.capacity() < 16 << 10);
    }

    #[test]
    fn any_changed_byte_or_missing_end_of_a_frame_with_checksums_is_noticed() {
        let info = FrameInfo::new().block_checksums(true).content_checksum(true).content_size(Some(104));
        let frame = frame(info, &b"user-1 click ".repeat(8));
        for at in 0..frame.len() {
            assert!(read(&frame[..at]).is_err(), "cut at {at}");
            let mut changed = frame.clone();
            changed[at] ^= 1;
            assert!(!is_kafka_frame(&changed) || read(&changed).is_err(), "changed at {at}");
        }
    }

    #[test]
    fn produce_refuses_an_empty_block_at_which_the_java_client_would_stop() {
        let whole = compress(Compression::Lz4, b"records");
        let (start, end_mark) = whole.split_at(whole.len() - 4);
        let empty_plain: &[u8] = &IS_PLAIN.to_le_bytes();
        let empty_compressed: &[u8] = &[1, 0, 0, 0, 0];
        let more: &[u8] = &[1, 0, 0, 0x80, b'!'];
        for (blocks, is_accepted) in [
            (vec![more], true),
            (vec![empty_plain], true),
            (vec![empty_plain, more], false),
            (vec![empty_compressed], false),
            (vec![empty_compressed, more], false),
        ] {
            let frame = [start, &blocks.concat(), end_mark].concat();
            let produced = Pieces::new(Lz4Reader::for_produce(&frame).unwrap()).read_to_end(&mut Vec::new());
            assert_eq!(produced.is_ok(), is_accepted, "{blocks:?}");
            assert!(read(&frame).is_ok(), "a log may have {blocks:?}");
        }
    }

    #[test]
    fn linked_blocks_are_not_what_kafka_reads() {
        assert!(!is_kafka_frame(&frame(FrameInfo::new().block_mode(BlockMode::Linked), b"records")));
    }
}
