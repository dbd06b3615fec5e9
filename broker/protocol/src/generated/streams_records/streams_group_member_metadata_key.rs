//! `StreamsGroupMemberMetadataKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `StreamsGroupMemberMetadataKey` of `StreamsGroupMemberMetadataKey`, versions 19–19.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct StreamsGroupMemberMetadataKey {
    /// GroupId: `string 19`.
    pub group_id: String,
    /// MemberId: `string 19`.
    pub member_id: String,
}
impl Body for StreamsGroupMemberMetadataKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "StreamsGroupMemberMetadataKey.GroupId", &self.group_id);
        out.string(false, "StreamsGroupMemberMetadataKey.MemberId", &self.member_id);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("StreamsGroupMemberMetadataKey");
        let this = StreamsGroupMemberMetadataKey {
            group_id: input.string(false, "GroupId"),
            member_id: input.string(false, "MemberId"),
        };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for StreamsGroupMemberMetadataKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.member_id = sample::string(random);
        this
    }
}
impl Message for StreamsGroupMemberMetadataKey {
    const NAME: &'static str = "StreamsGroupMemberMetadataKey";
    const MIN_VERSION: i16 = 19;
    const MAX_VERSION: i16 = 19;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
