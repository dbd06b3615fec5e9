//! `ConsumerGroupPartitionMetadataKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ConsumerGroupPartitionMetadataKey` of `ConsumerGroupPartitionMetadataKey`, versions 4–4.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ConsumerGroupPartitionMetadataKey {
    /// GroupId: `string 4`.
    pub group_id: String,
}
impl Body for ConsumerGroupPartitionMetadataKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "ConsumerGroupPartitionMetadataKey.GroupId", &self.group_id);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ConsumerGroupPartitionMetadataKey");
        let this = ConsumerGroupPartitionMetadataKey { group_id: input.string(false, "GroupId") };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ConsumerGroupPartitionMetadataKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this
    }
}
impl Message for ConsumerGroupPartitionMetadataKey {
    const NAME: &'static str = "ConsumerGroupPartitionMetadataKey";
    const MIN_VERSION: i16 = 4;
    const MAX_VERSION: i16 = 4;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
