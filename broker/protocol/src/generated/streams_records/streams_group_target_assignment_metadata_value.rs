//! `StreamsGroupTargetAssignmentMetadataValue`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `StreamsGroupTargetAssignmentMetadataValue` of `StreamsGroupTargetAssignmentMetadataValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct StreamsGroupTargetAssignmentMetadataValue {
    /// AssignmentEpoch: `int32 0+`.
    pub assignment_epoch: i32,
    /// AssignmentTimestamp: `int64 0+ tag=0 default=0 ignorable`.
    pub assignment_timestamp: i64,
}
impl Body for StreamsGroupTargetAssignmentMetadataValue {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.assignment_epoch);
        let has_assignment_timestamp = self.assignment_timestamp != 0;
        out.uvarint(u32::from(has_assignment_timestamp));
        if has_assignment_timestamp {
            let start = out.tag(0);
            out.i64(self.assignment_timestamp);
            out.tag_end(start);
        }
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("StreamsGroupTargetAssignmentMetadataValue");
        let mut this =
            StreamsGroupTargetAssignmentMetadataValue { assignment_epoch: input.i32(), assignment_timestamp: 0 };
        for _ in 0..input.tag_count() {
            let (tag, end) = input.tag();
            match tag {
                0 => this.assignment_timestamp = input.i64(),
                _ => input.tag_skip(end),
            }
            input.tag_end(end);
        }
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for StreamsGroupTargetAssignmentMetadataValue {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.assignment_epoch = sample::bits(random) as i32;
        this.assignment_timestamp = sample::bits(random) as i64;
        this
    }
}
impl Message for StreamsGroupTargetAssignmentMetadataValue {
    const NAME: &'static str = "StreamsGroupTargetAssignmentMetadataValue";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
