//! Fills a new segment with batches that exist already, as the cleaner does.

use std::sync::{Arc, atomic::Ordering};

use kedge_protocol::batch::BatchHeader;

use super::{Segment, SegmentState, recover::IndexBuilder};
use crate::LogConfig;
use crate::error::Result;

/// Writes the batches of a segment that nobody reads yet.
pub(crate) struct SegmentWriter {
    segment: Arc<Segment>,
    config: Arc<LogConfig>,
    indexes: IndexBuilder,
    buffer: Vec<u8>,
    buffer_bytes_max: usize,
}

impl SegmentWriter {
    /// A writer into an empty segment that keeps up to `buffer_bytes_max` bytes, or one batch, before it writes them.
    pub(crate) fn new(segment: Arc<Segment>, config: Arc<LogConfig>, buffer_bytes_max: usize) -> SegmentWriter {
        *segment.state() = SegmentState { max_timestamp: Some((-1, -1)), ..Default::default() };
        SegmentWriter { segment, config, indexes: IndexBuilder::default(), buffer: Vec::new(), buffer_bytes_max }
    }

    /// The size of the batches so far.
    pub(crate) fn size_bytes(&self) -> u64 {
        self.segment.size_bytes() + self.buffer.len() as u64
    }

    /// Appends a batch.
    pub(crate) fn push(&mut self, header: &BatchHeader, batch: &[u8]) -> Result<()> {
        if self.buffer.len() + batch.len() > self.buffer_bytes_max {
            self.write()?;
        }
        let position = self.size_bytes();
        self.indexes.add(&self.segment, header, position, &self.config)?;
        self.buffer.extend_from_slice(batch);
        Ok(())
    }

    fn write(&mut self) -> Result<()> {
        let position = self.segment.size_bytes();
        self.segment.log.write_all_at(&[&self.buffer], position)?;
        self.segment.size_bytes.store(position + self.buffer.len() as u64, Ordering::Release);
        self.buffer.clear();
        Ok(())
    }

    /// Writes the rest, completes the indexes and makes everything durable.
    pub(crate) fn finish(mut self) -> Result<()> {
        self.write()?;
        self.segment.seal()?;
        self.segment.sync(true)
    }
}
