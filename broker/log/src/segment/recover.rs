//! Rebuilds a segment's indexes from its batches, after a crash or when they do not match the log.

use std::sync::atomic::Ordering;

use kedge_protocol::batch::{BatchError, BatchHeader, BatchView};

use super::{Segment, SegmentState};
use crate::config::LogConfig;
use crate::error::{LogError, Result};
use crate::index::TimeEntry;
use crate::scan::BatchScanner;

impl Segment {
    /// Verifies every batch, rebuilds both indexes, and cuts the file at the first thing that is not a good batch. `visit` sees every
    /// good one. Returns how many bytes were cut. The transaction index is empty then: what was aborted is for the caller to add.
    ///
    /// `before_cut` gets the position and the offset at which the file is about to be cut.
    pub(crate) fn recover(
        &self,
        config: &LogConfig,
        mut visit: impl FnMut(&BatchHeader, &[u8]),
        before_cut: impl FnOnce(u64, i64) -> Result<()>,
    ) -> Result<u64> {
        let size_on_disk = self.log.size_on_disk()?;
        self.offset_index.reset()?;
        self.time_index.reset()?;
        self.transaction_index.clear()?;
        *self.state() = SegmentState { max_timestamp: Some((-1, -1)), ..Default::default() };
        let path = self.log.path();
        let file = self.log.get()?;
        let mut scanner = BatchScanner::new(&*file, &path, 0, size_on_disk);
        let mut valid_bytes = 0;
        let mut next_offset = self.base_offset;
        let mut builder = IndexBuilder::default();
        loop {
            match scanner.next_whole() {
                Ok(None) => break,
                Ok(Some((position, header, bytes))) => {
                    if let Err(problem) = self.check(&header, bytes, next_offset) {
                        tracing::warn!("{} at byte {position}: {problem}", path.display());
                        break;
                    }
                    let end = position + header.size_bytes() as u64;
                    if header.base_offset > next_offset && self.begins_below(end, size_on_disk, header.next_offset())? {
                        tracing::warn!(
                            "{} at byte {position}: the offset is above that of the next batch",
                            path.display()
                        );
                        break;
                    }
                    builder.add(self, &header, position, config)?;
                    visit(&header, bytes);
                    next_offset = header.next_offset();
                    valid_bytes = end;
                }
                Err(LogError::Corrupt { position, source, .. }) => {
                    tracing::warn!("{} at byte {position}: {source}", path.display());
                    break;
                }
                Err(error) => return Err(error),
            }
        }
        self.add_time_entry()?;
        if size_on_disk > valid_bytes {
            before_cut(valid_bytes, next_offset)?;
            self.log.set_len(valid_bytes)?;
        }
        self.size_bytes.store(valid_bytes, Ordering::Release);
        // A cut must be durable before anything is appended there, and rebuilt indexes before they are believed.
        self.synced_bytes.store(u64::MAX, Ordering::Release);
        self.indexes_synced.store(false, Ordering::Release);
        Ok(size_on_disk - valid_bytes)
    }

    /// Whether the batch at `position` has a base offset in this segment, but below `offset`. The CRC does not cover an offset, so only
    /// this tells one that damage has raised from a gap that compaction has left.
    fn begins_below(&self, position: u64, size_on_disk: u64, offset: i64) -> Result<bool> {
        let mut bytes = [0; size_of::<i64>()];
        if position + bytes.len() as u64 > size_on_disk {
            return Ok(false);
        }
        self.log.read_at(&mut bytes, position)?;
        // Zeros are a torn write, and no offset.
        Ok((self.base_offset.max(1)..offset).contains(&i64::from_be_bytes(bytes)))
    }

    pub(super) fn check(
        &self,
        header: &BatchHeader,
        bytes: &[u8],
        next_offset: i64,
    ) -> std::result::Result<(), BatchError> {
        BatchView { header: *header, position: 0, bytes }.validate_crc()?;
        if header.base_offset < next_offset || self.relative(header.last_offset()).is_none() {
            return Err(BatchError::InvalidField { field: "baseOffset", value: header.base_offset });
        }
        Ok(())
    }

    /// Rebuilds both indexes from the batch headers, without touching the log.
    ///
    /// Nothing changes until all headers are read. Retention would delete the segment too early by the timestamps of only a part.
    pub(crate) fn rebuild_indexes(&self, config: &LogConfig) -> Result<()> {
        let path = self.log.path();
        let file = self.log.get()?;
        let mut scanner = self.scanner(&*file, &path, 0);
        let mut builder = IndexBuilder::default();
        let mut offsets = Vec::new();
        let mut times = Vec::new();
        let mut newest: Option<TimeEntry> = None;
        while let Some((position, header)) = scanner.next()? {
            let entry = self.offset_entry(header.last_offset(), position)?;
            if header.max_timestamp > newest.map_or(-1, |entry| entry.timestamp_ms) {
                newest = Some(TimeEntry { timestamp_ms: header.max_timestamp, relative_offset: entry.relative_offset });
            }
            if builder.starts_interval(position, config) {
                offsets.push(entry);
                times.extend(newest);
            }
        }
        times.extend(newest);
        let found =
            newest.map_or((-1, -1), |entry| (entry.timestamp_ms, self.base_offset + i64::from(entry.relative_offset)));
        {
            // An append during the scan may have brought a later timestamp.
            let mut state = self.state();
            state.max_timestamp = state.max_timestamp.filter(|known| known.0 > found.0).or(Some(found));
        }
        let replaced = self.offset_index.replace(offsets).and_then(|()| self.time_index.replace(times));
        let replaced = replaced.and_then(|()| self.add_time_entry());
        self.indexes_synced.store(false, Ordering::Release);
        replaced
    }
}

/// Adds index entries batch by batch, as Kafka's recovery does.
#[derive(Default)]
pub(super) struct IndexBuilder {
    last_entry_position: u64,
}

impl IndexBuilder {
    pub(super) fn add(
        &mut self,
        segment: &Segment,
        header: &BatchHeader,
        position: u64,
        config: &LogConfig,
    ) -> Result<()> {
        {
            let mut state = segment.state();
            if position == 0 {
                state.first_timestamp_ms = Some(header.max_timestamp);
            }
            if state.max_timestamp.is_none_or(|(timestamp_ms, _)| header.max_timestamp > timestamp_ms) {
                state.max_timestamp = Some((header.max_timestamp, header.last_offset()));
            }
        }
        if self.starts_interval(position, config) {
            segment.add_index_entries(header.last_offset(), position)?;
        }
        Ok(())
    }

    /// Whether the batch at `position` gets index entries. If so, the next interval is measured from it.
    fn starts_interval(&mut self, position: u64, config: &LogConfig) -> bool {
        let is_due = position - self.last_entry_position > u64::from(config.index_interval_bytes);
        if is_due {
            self.last_entry_position = position;
        }
        is_due
    }
}
