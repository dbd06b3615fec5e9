//! `StreamsGroupCurrentMemberAssignmentKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `StreamsGroupCurrentMemberAssignmentKey` of `StreamsGroupCurrentMemberAssignmentKey`, versions 22–22.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct StreamsGroupCurrentMemberAssignmentKey {
    /// GroupId: `string 22`.
    pub group_id: String,
    /// MemberId: `string 22`.
    pub member_id: String,
}
impl Body for StreamsGroupCurrentMemberAssignmentKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "StreamsGroupCurrentMemberAssignmentKey.GroupId", &self.group_id);
        out.string(false, "StreamsGroupCurrentMemberAssignmentKey.MemberId", &self.member_id);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("StreamsGroupCurrentMemberAssignmentKey");
        let this = StreamsGroupCurrentMemberAssignmentKey {
            group_id: input.string(false, "GroupId"),
            member_id: input.string(false, "MemberId"),
        };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for StreamsGroupCurrentMemberAssignmentKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.member_id = sample::string(random);
        this
    }
}
impl Message for StreamsGroupCurrentMemberAssignmentKey {
    const NAME: &'static str = "StreamsGroupCurrentMemberAssignmentKey";
    const MIN_VERSION: i16 = 22;
    const MAX_VERSION: i16 = 22;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
