//! `ConsumerGroupCurrentMemberAssignmentKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ConsumerGroupCurrentMemberAssignmentKey` of `ConsumerGroupCurrentMemberAssignmentKey`, versions 8–8.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ConsumerGroupCurrentMemberAssignmentKey {
    /// GroupId: `string 8`.
    pub group_id: String,
    /// MemberId: `string 8`.
    pub member_id: String,
}
impl Body for ConsumerGroupCurrentMemberAssignmentKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "ConsumerGroupCurrentMemberAssignmentKey.GroupId", &self.group_id);
        out.string(false, "ConsumerGroupCurrentMemberAssignmentKey.MemberId", &self.member_id);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ConsumerGroupCurrentMemberAssignmentKey");
        let this = ConsumerGroupCurrentMemberAssignmentKey {
            group_id: input.string(false, "GroupId"),
            member_id: input.string(false, "MemberId"),
        };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ConsumerGroupCurrentMemberAssignmentKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.member_id = sample::string(random);
        this
    }
}
impl Message for ConsumerGroupCurrentMemberAssignmentKey {
    const NAME: &'static str = "ConsumerGroupCurrentMemberAssignmentKey";
    const MIN_VERSION: i16 = 8;
    const MAX_VERSION: i16 = 8;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
