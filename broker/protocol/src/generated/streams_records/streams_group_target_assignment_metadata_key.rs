//! `StreamsGroupTargetAssignmentMetadataKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `StreamsGroupTargetAssignmentMetadataKey` of `StreamsGroupTargetAssignmentMetadataKey`, versions 20–20.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct StreamsGroupTargetAssignmentMetadataKey {
    /// GroupId: `string 20`.
    pub group_id: String,
}
impl Body for StreamsGroupTargetAssignmentMetadataKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "StreamsGroupTargetAssignmentMetadataKey.GroupId", &self.group_id);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("StreamsGroupTargetAssignmentMetadataKey");
        let this = StreamsGroupTargetAssignmentMetadataKey { group_id: input.string(false, "GroupId") };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for StreamsGroupTargetAssignmentMetadataKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this
    }
}
impl Message for StreamsGroupTargetAssignmentMetadataKey {
    const NAME: &'static str = "StreamsGroupTargetAssignmentMetadataKey";
    const MIN_VERSION: i16 = 20;
    const MAX_VERSION: i16 = 20;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
