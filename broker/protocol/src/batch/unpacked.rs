//! The records of a batch, whatever its codec and its format.

use std::borrow::Cow;

use super::{BatchError, BatchHeader, BatchView, Compression, RecordIter, conversion, decompress};

/// A batch whose records are plain, and of format v2.
#[derive(Debug)]
pub struct Unpacked<'a> {
    /// The header as stored, codec included. For an old message that of the batch which would take its place.
    pub header: BatchHeader,
    pub(super) body: Cow<'a, [u8]>,
}

impl Unpacked<'_> {
    /// Walks the records.
    pub fn records(&self) -> RecordIter<'_> {
        RecordIter::new(self.header, &self.body)
    }
}

impl<'a> BatchView<'a> {
    /// Decompresses at most `limit_bytes`. Plain records of format v2 are not copied.
    pub fn unpack(&self, limit_bytes: usize) -> Result<Unpacked<'a>, BatchError> {
        let body = match self.header.compression() {
            _ if self.header.is_legacy() => return conversion::unpack(self, limit_bytes),
            Compression::None => Cow::Borrowed(self.body()),
            compression => Cow::Owned(decompress(compression, self.body(), limit_bytes)?),
        };
        Ok(Unpacked { header: self.header, body })
    }
}
