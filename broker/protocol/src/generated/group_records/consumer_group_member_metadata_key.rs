//! `ConsumerGroupMemberMetadataKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ConsumerGroupMemberMetadataKey` of `ConsumerGroupMemberMetadataKey`, versions 5–5.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ConsumerGroupMemberMetadataKey {
    /// GroupId: `string 5`.
    pub group_id: String,
    /// MemberId: `string 5`.
    pub member_id: String,
}
impl Body for ConsumerGroupMemberMetadataKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "ConsumerGroupMemberMetadataKey.GroupId", &self.group_id);
        out.string(false, "ConsumerGroupMemberMetadataKey.MemberId", &self.member_id);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ConsumerGroupMemberMetadataKey");
        let this = ConsumerGroupMemberMetadataKey {
            group_id: input.string(false, "GroupId"),
            member_id: input.string(false, "MemberId"),
        };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ConsumerGroupMemberMetadataKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.member_id = sample::string(random);
        this
    }
}
impl Message for ConsumerGroupMemberMetadataKey {
    const NAME: &'static str = "ConsumerGroupMemberMetadataKey";
    const MIN_VERSION: i16 = 5;
    const MAX_VERSION: i16 = 5;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
