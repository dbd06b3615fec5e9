//! `ShareGroupStatePartitionMetadataKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ShareGroupStatePartitionMetadataKey` of `ShareGroupStatePartitionMetadataKey`, versions 15–15.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ShareGroupStatePartitionMetadataKey {
    /// GroupId: `string 15`.
    pub group_id: String,
}
impl Body for ShareGroupStatePartitionMetadataKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "ShareGroupStatePartitionMetadataKey.GroupId", &self.group_id);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ShareGroupStatePartitionMetadataKey");
        let this = ShareGroupStatePartitionMetadataKey { group_id: input.string(false, "GroupId") };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ShareGroupStatePartitionMetadataKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this
    }
}
impl Message for ShareGroupStatePartitionMetadataKey {
    const NAME: &'static str = "ShareGroupStatePartitionMetadataKey";
    const MIN_VERSION: i16 = 15;
    const MAX_VERSION: i16 = 15;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
