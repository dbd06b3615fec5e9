//! Finds the damage in a slice that no scrub has marked yet.

use std::num::NonZeroU64;
use std::sync::atomic::Ordering;

use kedge_protocol::batch::{BatchError, BatchHeader, HEADER_SIZE_BYTES};
use rustix::fs::{Advice, fadvise};

use super::{FetchSlice, PartitionLog};
use crate::error::{LogError, Result};
use crate::files::RawFile;
use crate::scan::{BatchScanner, WINDOW_BYTES};
use crate::segment::BatchPosition;

/// Large enough to need few reads, and small enough to stay in the CPU's cache until its CRCs are computed.
const CRC_WINDOW_BYTES: usize = 128 << 10;

/// What [`FetchSlice::check`] checks.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SliceCheck {
    /// The offsets and lengths. No CRC covers them, so the receiver cannot check them.
    Headers,
    /// The CRCs too.
    Everything,
}

impl PartitionLog {
    /// [`FetchSlice::check`] for a slice of this log that a follower is to append. The follower takes its leader epochs from the
    /// batches, so they are checked too.
    pub fn check_for_follower(&self, slice: &mut FetchSlice, check: SliceCheck) -> Result<()> {
        let segments = self.peek_segments();
        let index = segments.binary_search_by_key(&slice.segment_base_offset, |segment| segment.base_offset);
        let checks_epochs = index.is_ok_and(|index| !segments[index].has_other_epochs.load(Ordering::Acquire));
        slice.check_with(check, &|header| checks_epochs && self.epochs.read().cache.other_epoch_for(header).is_some())
    }
}

impl FetchSlice {
    /// Checks the batches, except for their leader epochs. After an error, the slice has only the batches before the damage.
    pub fn check(&mut self, check: SliceCheck) -> Result<()> {
        self.check_with(check, &|_| false)
    }

    /// Shortens the slice to its whole batches that begin below `end_offset`, and returns their headers.
    ///
    /// If not even the first header can be read, the slice stays as it is, and [`FetchSlice::check`] reports why.
    pub fn keep_batches_below(&mut self, end_offset: i64) -> Vec<BatchHeader> {
        let mut headers = Vec::new();
        let Some(Ok(Some(file))) = self.file.as_ref().filter(|_| !self.is_empty()).map(|file| file.get()) else {
            return headers;
        };
        let mut scanner =
            BatchScanner::new(&*file, &self.path, self.position, self.readable_end).starting_with_one_header();
        let mut size_bytes = 0;
        loop {
            match scanner.next() {
                Ok(Some((_, header)))
                    if (headers.is_empty() || header.base_offset < end_offset)
                        && size_bytes + header.size_bytes() <= self.size_bytes =>
                {
                    size_bytes += header.size_bytes();
                    headers.push(header);
                    if header.next_offset() >= end_offset {
                        break;
                    }
                }
                Err(_) if headers.is_empty() => return headers,
                _ => break,
            }
        }
        self.size_bytes = size_bytes;
        headers
    }

    fn check_with(&mut self, check: SliceCheck, has_wrong_epoch: &dyn Fn(&BatchHeader) -> bool) -> Result<()> {
        let Some(file) = self.file.as_ref().filter(|_| !self.is_empty()) else { return Ok(()) };
        let file = match file.get() {
            Ok(Some(file)) => file,
            // What has not been checked must not be sent.
            missing => {
                self.size_bytes = 0;
                return missing.map(drop);
            }
        };
        let mut intact_end = self.position;
        let checked = self.find_damage(&*file, check, has_wrong_epoch, &mut intact_end);
        if checked.is_err() {
            self.size_bytes = self.size_bytes.min((intact_end - self.position) as usize);
        }
        checked
    }

    fn find_damage(
        &self,
        file: &dyn RawFile,
        check: SliceCheck,
        has_wrong_epoch: &dyn Fn(&BatchHeader) -> bool,
        intact_end: &mut u64,
    ) -> Result<()> {
        // The kernel reads ahead by itself where every byte is read, and then in larger pages.
        let skips_over_disk = check == SliceCheck::Headers && !self.is_recent && self.size_bytes > WINDOW_BYTES;
        if let Some(descriptor) = file.descriptor().filter(|_| skips_over_disk) {
            // Each header that is not in the page cache would otherwise wait for the disk. The reads report any error.
            let _ = fadvise(descriptor, self.position, NonZeroU64::new(self.size_bytes as u64), Advice::WillNeed);
        }
        let scanner = BatchScanner::new(file, &self.path, self.position, self.readable_end);
        let mut scanner = match check {
            SliceCheck::Headers => scanner.starting_with_one_header(),
            SliceCheck::Everything => scanner.with_window(CRC_WINDOW_BYTES.min(self.size_bytes + HEADER_SIZE_BYTES)),
        };
        let end = self.position + self.size_bytes as u64;
        let mut previous: Option<BatchPosition> = None;
        // Each header confirms the offset and the length of the batch before it, so the one after the slice is read too.
        while let Some((position, header)) = scanner.next()? {
            if header.base_offset < previous.map_or(self.segment_base_offset, |it| it.header.next_offset()) {
                *intact_end = previous.map_or(position, |it| it.position);
                return Err(self.misplaced_batch(position, header.base_offset));
            }
            // After a damaged length, random bytes can pass for the header of an old message.
            if let Some(previous) = previous.filter(|it| it.header.magic != header.magic) {
                scanner.check_crc(previous.position, previous.header)?;
            }
            *intact_end = position;
            let batch_end = position + header.size_bytes() as u64;
            if batch_end > end {
                break;
            }
            if header.last_offset() >= self.offset_limit {
                return Err(self.misplaced_batch(position, header.base_offset));
            }
            if has_wrong_epoch(&header) {
                let value = i64::from(header.partition_leader_epoch);
                let source = BatchError::InvalidField { field: "partitionLeaderEpoch", value };
                return Err(LogError::Corrupt { path: self.path.clone(), position, source });
            }
            if check == SliceCheck::Everything {
                scanner.check_crc(position, header)?;
                *intact_end = batch_end;
            }
            previous = Some(BatchPosition { position, header });
        }
        Ok(())
    }
}
