//! Recognizes the retry of a batch that a producer snapshot has left out.
//!
//! A snapshot has only each producer's last batch. With pipelined Produce requests, the four before it can be in the log and
//! unanswered too. If their retries were refused as out of order, the client would send the records again under a new epoch, and they
//! would be stored twice. Such retries are rare, so the log is searched when one arrives, and not whenever a snapshot is loaded.

use kedge_protocol::batch::BatchHeader;

use super::PartitionLog;
use crate::error::Result;
use crate::producer_state::ProducerState;

/// The search goes backwards in windows of offsets, each twice as wide as the one before.
const FIRST_WINDOW_OFFSETS: i64 = 16;
/// Appends wait for the search, so it begins no further window after this much of the log.
const SEARCHED_BYTES_MAX: usize = 256 << 20;

impl PartitionLog {
    /// Restores earlier batches of the producer of `retry` from the log, if `retry` may be one of them.
    pub(super) fn restore_batches_for(&self, retry: &BatchHeader, producers: &mut ProducerState) -> Result<()> {
        let Some(mut end) = producers.lacks_batch_before(retry) else { return Ok(()) };
        let segments = self.segments();
        let mut width = FIRST_WINDOW_OFFSETS;
        let mut searched_bytes = 0;
        while searched_bytes < SEARCHED_BYTES_MAX
            && let Some(segment) = segments[..segments.partition_point(|it| it.base_offset < end)].last()
        {
            let start = end.saturating_sub(width).max(segment.base_offset);
            let mut found = Vec::new();
            segment.visit_headers(start..end, |header| {
                searched_bytes += header.size_bytes();
                if header.producer_id == retry.producer_id && !header.is_control() {
                    found.push(header);
                }
            })?;
            found.iter().rev().for_each(|header| producers.restore_earlier(header));
            if producers.lacks_batch_before(retry).is_none() {
                return Ok(());
            }
            // A window that a segment's start cut short does not count.
            width = width.max((end - start).saturating_mul(2));
            end = start;
        }
        producers.stop_restoring(retry.producer_id);
        Ok(())
    }
}
