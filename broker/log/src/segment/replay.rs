//! Reads the batch headers up to an offset, and checks where they end. No CRC covers a batch's offset, so its neighbours have to confirm it.

use std::ops::Range;

use kedge_protocol::batch::BatchHeader;

use super::{BatchPosition, Segment};
use crate::error::Result;

impl Segment {
    /// [`Segment::replay`] up to the segment's end.
    pub(crate) fn replay_from(&self, start_offset: i64, visit: impl FnMut(&BatchHeader, Option<&[u8]>)) -> Result<()> {
        self.replay(start_offset..i64::MAX, i64::MAX, visit)
    }

    /// Visits the header of every batch whose last offset is in that range; `visit` gets the whole batch when it is a control batch.
    /// The segment's records end at or below `offset_limit`.
    pub(crate) fn replay(
        &self,
        last_offsets: Range<i64>,
        offset_limit: i64,
        mut visit: impl FnMut(&BatchHeader, Option<&[u8]>),
    ) -> Result<()> {
        self.check_undamaged(last_offsets.clone())?;
        let start = match last_offsets.start > self.base_offset {
            true => self.find(last_offsets.start)?.map_or(self.size_bytes(), |first| first.position),
            false => 0,
        };
        let path = self.log.path();
        let file = self.log.get()?;
        let mut scanner = self.scanner(&*file, &path, start);
        let mut next_offset = self.base_offset;
        while let Some((position, header)) = scanner.next_in_order(next_offset)? {
            if header.last_offset() >= last_offsets.end {
                // An offset that no index can hold is damaged whatever follows.
                self.offset_entry(header.last_offset(), position)?;
                if next_offset == last_offsets.end && header.base_offset == next_offset {
                    break;
                }
                // The batch before it does not confirm its offset, and a raised one would hide the batches after it.
                return self.check_not_raised(BatchPosition { position, header }, last_offsets.end, offset_limit);
            }
            next_offset = header.next_offset();
            if header.is_control() {
                let mut bytes = vec![0; header.size_bytes()];
                self.log.read_at(&mut bytes, position)?;
                visit(&header, Some(&bytes));
            } else {
                visit(&header, None);
            }
        }
        Ok(())
    }

    /// Fails if damage has made a batch reach `record_offset`, as far as its CRC and whatever follows it show. The segment's records end
    /// at or below `offset_limit`.
    pub(crate) fn check_not_raised(&self, batch: BatchPosition, record_offset: i64, offset_limit: i64) -> Result<()> {
        let BatchPosition { position, header } = batch;
        let path = self.log.path();
        let file = self.log.get()?;
        let mut scanner = self.scanner(&*file, &path, batch.end_position());
        let next_offset = scanner.next()?.map_or(offset_limit, |(_, next)| next.base_offset);
        let damage = self.next_damage(position);
        if header.next_offset() > damage.map_or(next_offset, |damage| damage.offsets.start.min(next_offset)) {
            return Err(self.misplaced(header.base_offset, position));
        }
        if header.base_offset < record_offset { scanner.check_crc(position, header) } else { Ok(()) }
    }

    /// Fails if a damaged header would make [`Segment::truncate_to`] cut at the wrong batch.
    pub(crate) fn check_cut(&self, record_offset: i64, offset_limit: i64) -> Result<()> {
        // The truncation does not use these positions, so they must not hide damage from this check.
        self.state().ends.clear();
        let kept_end = match record_offset > self.base_offset {
            true => self.find(record_offset - 1)?.map(|last| (last.end_position(), last.header.next_offset())),
            false => Some((0, self.base_offset)),
        };
        let cut = self.start_of(record_offset)?;
        if cut == kept_end && cut.is_some_and(|(_, first_offset)| first_offset == record_offset) {
            return Ok(());
        }
        self.check_batches_up_to(record_offset)?;
        // A cut at known damage removes the next batch whatever its offset is.
        let first =
            self.find(record_offset)?.filter(|first| cut.is_some_and(|(position, _)| position == first.position));
        first.map_or(Ok(()), |first| self.check_not_raised(first, record_offset, offset_limit))
    }
}
