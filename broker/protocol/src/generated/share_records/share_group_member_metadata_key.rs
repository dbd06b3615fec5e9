//! `ShareGroupMemberMetadataKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ShareGroupMemberMetadataKey` of `ShareGroupMemberMetadataKey`, versions 10–10.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ShareGroupMemberMetadataKey {
    /// GroupId: `string 10`.
    pub group_id: String,
    /// MemberId: `string 10`.
    pub member_id: String,
}
impl Body for ShareGroupMemberMetadataKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "ShareGroupMemberMetadataKey.GroupId", &self.group_id);
        out.string(false, "ShareGroupMemberMetadataKey.MemberId", &self.member_id);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ShareGroupMemberMetadataKey");
        let this = ShareGroupMemberMetadataKey {
            group_id: input.string(false, "GroupId"),
            member_id: input.string(false, "MemberId"),
        };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ShareGroupMemberMetadataKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.member_id = sample::string(random);
        this
    }
}
impl Message for ShareGroupMemberMetadataKey {
    const NAME: &'static str = "ShareGroupMemberMetadataKey";
    const MIN_VERSION: i16 = 10;
    const MAX_VERSION: i16 = 10;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
