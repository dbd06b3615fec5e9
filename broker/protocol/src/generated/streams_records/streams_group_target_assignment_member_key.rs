//! `StreamsGroupTargetAssignmentMemberKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `StreamsGroupTargetAssignmentMemberKey` of `StreamsGroupTargetAssignmentMemberKey`, versions 21–21.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct StreamsGroupTargetAssignmentMemberKey {
    /// GroupId: `string 21`.
    pub group_id: String,
    /// MemberId: `string 21`.
    pub member_id: String,
}
impl Body for StreamsGroupTargetAssignmentMemberKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "StreamsGroupTargetAssignmentMemberKey.GroupId", &self.group_id);
        out.string(false, "StreamsGroupTargetAssignmentMemberKey.MemberId", &self.member_id);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("StreamsGroupTargetAssignmentMemberKey");
        let this = StreamsGroupTargetAssignmentMemberKey {
            group_id: input.string(false, "GroupId"),
            member_id: input.string(false, "MemberId"),
        };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for StreamsGroupTargetAssignmentMemberKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.member_id = sample::string(random);
        this
    }
}
impl Message for StreamsGroupTargetAssignmentMemberKey {
    const NAME: &'static str = "StreamsGroupTargetAssignmentMemberKey";
    const MIN_VERSION: i16 = 21;
    const MAX_VERSION: i16 = 21;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
