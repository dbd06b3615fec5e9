//! `ShareGroupMetadataKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ShareGroupMetadataKey` of `ShareGroupMetadataKey`, versions 11–11.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ShareGroupMetadataKey {
    /// GroupId: `string 11`.
    pub group_id: String,
}
impl Body for ShareGroupMetadataKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "ShareGroupMetadataKey.GroupId", &self.group_id);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ShareGroupMetadataKey");
        let this = ShareGroupMetadataKey { group_id: input.string(false, "GroupId") };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ShareGroupMetadataKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this
    }
}
impl Message for ShareGroupMetadataKey {
    const NAME: &'static str = "ShareGroupMetadataKey";
    const MIN_VERSION: i16 = 11;
    const MAX_VERSION: i16 = 11;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
