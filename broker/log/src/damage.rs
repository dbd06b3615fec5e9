//! A part of a segment that is known to be damaged, and the file that remembers this over a restart.
//!
//! The marker is the empty file `<base offset>.damaged` beside the segment. It has no positions, because Apache Kafka or an operator
//! may change the segment while Kedge is stopped. Opening the log checks a marked segment again, and
//! recovery begins after it.

use std::ops::Range;

use crate::names::SegmentMarker;

pub(crate) const MARKER: SegmentMarker = SegmentMarker(kedge_files::names::DAMAGE_MARKER);

/// Bytes of a segment that are not intact batches, or a place in it where records are missing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Damage {
    /// The base offset of the segment.
    pub segment_base_offset: i64,
    /// The bytes in the segment's file.
    pub positions: Range<u64>,
    /// The offsets between the intact batches on both sides. It is empty if no record can be missing.
    pub offsets: Range<i64>,
    /// What is wrong at its start.
    pub problem: String,
}

impl Damage {
    /// Its first and last offset, for a message.
    pub fn describe_offsets(&self) -> String {
        match self.offsets.end - self.offsets.start {
            ..=0 => format!("none, before {}", self.offsets.start),
            1 => self.offsets.start.to_string(),
            _ => format!("{} to {}", self.offsets.start, self.offsets.end - 1),
        }
    }

    /// Whether one of these offsets may be in the damaged part.
    pub fn overlaps(&self, offsets: &Range<i64>) -> bool {
        self.offsets.start.max(offsets.start) < self.offsets.end.min(offsets.end)
    }
}
