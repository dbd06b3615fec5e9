//! The records of a batch, whatever its codec and its format.

use std::borrow::Cow;

use super::{
    BatchError, BatchHeader, BatchView, Compression, RecordIter, RecordView, UNPACKED_RECORD_BYTES_MAX,
    compression::visit_record_bytes, conversion, decompress,
};

/// [`BatchRecords`] keeps a batch of up to this size decompressed.
const KEPT_BYTES_MAX: usize = 8 << 20;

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

/// The records of a batch of any size. Those of a large compressed batch are decompressed one at a time, anew for each walk.
#[derive(Debug)]
pub struct BatchRecords<'a> {
    /// As in [`Unpacked`].
    pub header: BatchHeader,
    body: Cow<'a, [u8]>,
    is_compressed: bool,
}

impl BatchRecords<'_> {
    /// Calls `visit` with each record, until it returns false.
    pub fn walk(&self, mut visit: impl FnMut(RecordView<'_>) -> bool) -> Result<(), BatchError> {
        if self.is_compressed {
            return visit_record_bytes(&self.header, &self.body, |index, bytes| {
                let record = RecordView::parse(&self.header, bytes);
                record.map(&mut visit).map_err(|what| BatchError::InvalidRecord { index, what })
            });
        }
        for record in RecordIter::new(self.header, &self.body) {
            if !visit(record?) {
                break;
            }
        }
        Ok(())
    }
}

impl<'a> BatchView<'a> {
    /// The records, for a reader that has to read whatever Produce accepts.
    pub fn open_records(&self) -> Result<BatchRecords<'a>, BatchError> {
        // An old compressed message is one record.
        let is_legacy = self.header.is_legacy();
        match self.unpack(if is_legacy { UNPACKED_RECORD_BYTES_MAX } else { KEPT_BYTES_MAX }) {
            Ok(Unpacked { header, body }) => Ok(BatchRecords { header, body, is_compressed: false }),
            Err(BatchError::DecompressedTooLarge { .. }) if !is_legacy => {
                Ok(BatchRecords { header: self.header, body: Cow::Borrowed(self.body()), is_compressed: true })
            }
            Err(error) => Err(error),
        }
    }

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
