//! Decompresses a block piece by piece, into a buffer that its thread uses again for the next block.
//!
//! The records are read where the codec has put them, and the buffer is zeroed only when it grows. So it holds bytes of earlier batches
//! behind the current piece. Nothing reads those: a reader sees only the size that the codec has reported.

use std::{
    cell::Cell,
    io::{self, BufRead, Read},
};

/// A thread keeps no larger buffer. It is enough for any LZ4 block.
const KEPT_BYTES_MAX: usize = 4 << 20;
/// The piece of a codec that has no blocks of its own. It fits into the processor's cache.
const STREAM_PIECE_BYTES: usize = 128 << 10;

thread_local! {
    static SPARE: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

pub(super) trait Codec {
    /// Writes the next piece to the start of `buffer`, and returns its size. None at the end.
    fn next_piece(&mut self, buffer: &mut Vec<u8>) -> io::Result<Option<usize>>;
}

/// The first `size_bytes` of a buffer, which grows if it is smaller.
pub(super) fn room(buffer: &mut Vec<u8>, size_bytes: usize) -> &mut [u8] {
    if buffer.len() < size_bytes {
        buffer.reserve_exact(size_bytes - buffer.len());
        buffer.resize(size_bytes, 0);
    }
    &mut buffer[..size_bytes]
}

/// A codec whose library offers a reader.
pub(super) struct Stream<R>(pub(super) R);

impl<R: Read> Codec for Stream<R> {
    fn next_piece(&mut self, buffer: &mut Vec<u8>) -> io::Result<Option<usize>> {
        self.0.read(room(buffer, STREAM_PIECE_BYTES)).map(|size_bytes| (size_bytes > 0).then_some(size_bytes))
    }
}

/// A reader of what a codec decompresses.
pub(super) struct Pieces<'a> {
    /// None after the end.
    codec: Option<Box<dyn Codec + 'a>>,
    buffer: Vec<u8>,
    /// The part of the buffer that has not been read yet.
    position: usize,
    end: usize,
}

impl<'a> Pieces<'a> {
    pub(super) fn new(codec: impl Codec + 'a) -> Pieces<'a> {
        Pieces { codec: Some(Box::new(codec)), buffer: SPARE.take(), position: 0, end: 0 }
    }

    #[cold]
    fn refill(&mut self) -> io::Result<()> {
        while self.position == self.end
            && let Some(codec) = &mut self.codec
        {
            match codec.next_piece(&mut self.buffer)? {
                Some(size_bytes) => (self.position, self.end) = (0, size_bytes),
                None => self.codec = None,
            }
        }
        Ok(())
    }
}

impl BufRead for Pieces<'_> {
    #[inline]
    fn fill_buf(&mut self) -> io::Result<&[u8]> {
        if self.position == self.end {
            self.refill()?;
        }
        Ok(&self.buffer[self.position..self.end])
    }

    #[inline]
    fn consume(&mut self, size_bytes: usize) {
        self.position += size_bytes;
    }
}

impl Read for Pieces<'_> {
    fn read(&mut self, out: &mut [u8]) -> io::Result<usize> {
        let size_bytes = self.fill_buf()?.read(out)?;
        self.consume(size_bytes);
        Ok(size_bytes)
    }
}

impl Drop for Pieces<'_> {
    fn drop(&mut self) {
        if self.buffer.capacity() <= KEPT_BYTES_MAX {
            SPARE.set(std::mem::take(&mut self.buffer));
        }
    }
}

#[cfg(test)]
mod tests {
    use crate::batch::{Compression, compress, decompress};

    use super::*;

    #[test]
    fn nothing_of_an_earlier_block_shows_in_a_later_one() {
        for codec in [Compression::Gzip, Compression::Snappy, Compression::Lz4, Compression::Zstd] {
            for plain in [vec![b's'; 200_000], b"short".to_vec(), Vec::new()] {
                assert!(decompress(codec, &compress(codec, &plain), 1 << 20).unwrap() == plain, "{codec:?}");
            }
        }
    }

    #[test]
    fn a_thread_keeps_only_a_small_buffer() {
        for (size_bytes, kept_bytes) in [(KEPT_BYTES_MAX, KEPT_BYTES_MAX), (KEPT_BYTES_MAX + 1, 0)] {
            let block = snap::raw::Encoder::new().compress_vec(&vec![0; size_bytes]).unwrap();
            assert_eq!(decompress(Compression::Snappy, &block, size_bytes).unwrap().len(), size_bytes);
            assert_eq!(SPARE.take().capacity(), kept_bytes);
        }
    }
}
