//! `ShareGroupCurrentMemberAssignmentKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ShareGroupCurrentMemberAssignmentKey` of `ShareGroupCurrentMemberAssignmentKey`, versions 14–14.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ShareGroupCurrentMemberAssignmentKey {
    /// GroupId: `string 14`.
    pub group_id: String,
    /// MemberId: `string 14`.
    pub member_id: String,
}
impl Body for ShareGroupCurrentMemberAssignmentKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "ShareGroupCurrentMemberAssignmentKey.GroupId", &self.group_id);
        out.string(false, "ShareGroupCurrentMemberAssignmentKey.MemberId", &self.member_id);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ShareGroupCurrentMemberAssignmentKey");
        let this = ShareGroupCurrentMemberAssignmentKey {
            group_id: input.string(false, "GroupId"),
            member_id: input.string(false, "MemberId"),
        };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ShareGroupCurrentMemberAssignmentKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.member_id = sample::string(random);
        this
    }
}
impl Message for ShareGroupCurrentMemberAssignmentKey {
    const NAME: &'static str = "ShareGroupCurrentMemberAssignmentKey";
    const MIN_VERSION: i16 = 14;
    const MAX_VERSION: i16 = 14;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
