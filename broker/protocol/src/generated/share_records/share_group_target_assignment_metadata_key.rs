//! `ShareGroupTargetAssignmentMetadataKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ShareGroupTargetAssignmentMetadataKey` of `ShareGroupTargetAssignmentMetadataKey`, versions 12–12.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ShareGroupTargetAssignmentMetadataKey {
    /// GroupId: `string 12`.
    pub group_id: String,
}
impl Body for ShareGroupTargetAssignmentMetadataKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "ShareGroupTargetAssignmentMetadataKey.GroupId", &self.group_id);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ShareGroupTargetAssignmentMetadataKey");
        let this = ShareGroupTargetAssignmentMetadataKey { group_id: input.string(false, "GroupId") };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ShareGroupTargetAssignmentMetadataKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this
    }
}
impl Message for ShareGroupTargetAssignmentMetadataKey {
    const NAME: &'static str = "ShareGroupTargetAssignmentMetadataKey";
    const MIN_VERSION: i16 = 12;
    const MAX_VERSION: i16 = 12;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
