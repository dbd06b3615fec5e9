//! `ConsumerGroupTargetAssignmentMetadataKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ConsumerGroupTargetAssignmentMetadataKey` of `ConsumerGroupTargetAssignmentMetadataKey`, versions 6–6.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ConsumerGroupTargetAssignmentMetadataKey {
    /// GroupId: `string 6`.
    pub group_id: String,
}
impl Body for ConsumerGroupTargetAssignmentMetadataKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "ConsumerGroupTargetAssignmentMetadataKey.GroupId", &self.group_id);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ConsumerGroupTargetAssignmentMetadataKey");
        let this = ConsumerGroupTargetAssignmentMetadataKey { group_id: input.string(false, "GroupId") };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ConsumerGroupTargetAssignmentMetadataKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this
    }
}
impl Message for ConsumerGroupTargetAssignmentMetadataKey {
    const NAME: &'static str = "ConsumerGroupTargetAssignmentMetadataKey";
    const MIN_VERSION: i16 = 6;
    const MAX_VERSION: i16 = 6;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
