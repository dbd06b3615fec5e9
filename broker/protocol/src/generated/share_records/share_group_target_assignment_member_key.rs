//! `ShareGroupTargetAssignmentMemberKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ShareGroupTargetAssignmentMemberKey` of `ShareGroupTargetAssignmentMemberKey`, versions 13–13.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ShareGroupTargetAssignmentMemberKey {
    /// GroupId: `string 13`.
    pub group_id: String,
    /// MemberId: `string 13`.
    pub member_id: String,
}
impl Body for ShareGroupTargetAssignmentMemberKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "ShareGroupTargetAssignmentMemberKey.GroupId", &self.group_id);
        out.string(false, "ShareGroupTargetAssignmentMemberKey.MemberId", &self.member_id);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ShareGroupTargetAssignmentMemberKey");
        let this = ShareGroupTargetAssignmentMemberKey {
            group_id: input.string(false, "GroupId"),
            member_id: input.string(false, "MemberId"),
        };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ShareGroupTargetAssignmentMemberKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.member_id = sample::string(random);
        this
    }
}
impl Message for ShareGroupTargetAssignmentMemberKey {
    const NAME: &'static str = "ShareGroupTargetAssignmentMemberKey";
    const MIN_VERSION: i16 = 13;
    const MAX_VERSION: i16 = 13;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
