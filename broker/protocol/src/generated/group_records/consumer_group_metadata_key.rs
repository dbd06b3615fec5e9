//! `ConsumerGroupMetadataKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ConsumerGroupMetadataKey` of `ConsumerGroupMetadataKey`, versions 3–3.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ConsumerGroupMetadataKey {
    /// GroupId: `string 3`.
    pub group_id: String,
}
impl Body for ConsumerGroupMetadataKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "ConsumerGroupMetadataKey.GroupId", &self.group_id);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ConsumerGroupMetadataKey");
        let this = ConsumerGroupMetadataKey { group_id: input.string(false, "GroupId") };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ConsumerGroupMetadataKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this
    }
}
impl Message for ConsumerGroupMetadataKey {
    const NAME: &'static str = "ConsumerGroupMetadataKey";
    const MIN_VERSION: i16 = 3;
    const MAX_VERSION: i16 = 3;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
