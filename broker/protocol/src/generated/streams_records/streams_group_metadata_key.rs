//! `StreamsGroupMetadataKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `StreamsGroupMetadataKey` of `StreamsGroupMetadataKey`, versions 17–17.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct StreamsGroupMetadataKey {
    /// GroupId: `string 17`.
    pub group_id: String,
}
impl Body for StreamsGroupMetadataKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "StreamsGroupMetadataKey.GroupId", &self.group_id);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("StreamsGroupMetadataKey");
        let this = StreamsGroupMetadataKey { group_id: input.string(false, "GroupId") };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for StreamsGroupMetadataKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this
    }
}
impl Message for StreamsGroupMetadataKey {
    const NAME: &'static str = "StreamsGroupMetadataKey";
    const MIN_VERSION: i16 = 17;
    const MAX_VERSION: i16 = 17;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
