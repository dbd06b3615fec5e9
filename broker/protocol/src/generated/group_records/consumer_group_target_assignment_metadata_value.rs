//! `ConsumerGroupTargetAssignmentMetadataValue`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ConsumerGroupTargetAssignmentMetadataValue` of `ConsumerGroupTargetAssignmentMetadataValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ConsumerGroupTargetAssignmentMetadataValue {
    /// AssignmentEpoch: `int32 0+`.
    pub assignment_epoch: i32,
}
impl Body for ConsumerGroupTargetAssignmentMetadataValue {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.assignment_epoch);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ConsumerGroupTargetAssignmentMetadataValue");
        let this = ConsumerGroupTargetAssignmentMetadataValue { assignment_epoch: input.i32() };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ConsumerGroupTargetAssignmentMetadataValue {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.assignment_epoch = sample::bits(random) as i32;
        this
    }
}
impl Message for ConsumerGroupTargetAssignmentMetadataValue {
    const NAME: &'static str = "ConsumerGroupTargetAssignmentMetadataValue";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
