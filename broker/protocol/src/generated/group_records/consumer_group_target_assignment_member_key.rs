//! `ConsumerGroupTargetAssignmentMemberKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ConsumerGroupTargetAssignmentMemberKey` of `ConsumerGroupTargetAssignmentMemberKey`, versions 7–7.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ConsumerGroupTargetAssignmentMemberKey {
    /// GroupId: `string 7`.
    pub group_id: String,
    /// MemberId: `string 7`.
    pub member_id: String,
}
impl Body for ConsumerGroupTargetAssignmentMemberKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "ConsumerGroupTargetAssignmentMemberKey.GroupId", &self.group_id);
        out.string(false, "ConsumerGroupTargetAssignmentMemberKey.MemberId", &self.member_id);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ConsumerGroupTargetAssignmentMemberKey");
        let this = ConsumerGroupTargetAssignmentMemberKey {
            group_id: input.string(false, "GroupId"),
            member_id: input.string(false, "MemberId"),
        };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ConsumerGroupTargetAssignmentMemberKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.member_id = sample::string(random);
        this
    }
}
impl Message for ConsumerGroupTargetAssignmentMemberKey {
    const NAME: &'static str = "ConsumerGroupTargetAssignmentMemberKey";
    const MIN_VERSION: i16 = 7;
    const MAX_VERSION: i16 = 7;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
