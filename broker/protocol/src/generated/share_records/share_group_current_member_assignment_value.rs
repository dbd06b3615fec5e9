//! `ShareGroupCurrentMemberAssignmentValue`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ShareGroupCurrentMemberAssignmentValue` of `ShareGroupCurrentMemberAssignmentValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ShareGroupCurrentMemberAssignmentValue {
    /// MemberEpoch: `int32 0+`.
    pub member_epoch: i32,
    /// PreviousMemberEpoch: `int32 0+`.
    pub previous_member_epoch: i32,
    /// State: `int8 0+`.
    pub state: i8,
    /// AssignedPartitions: `[]TopicPartitions 0+`.
    pub assigned_partitions: Vec<TopicPartitions>,
}
impl Body for ShareGroupCurrentMemberAssignmentValue {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.member_epoch);
        out.i32(self.previous_member_epoch);
        out.i8(self.state);
        out.structs(
            true,
            version,
            "ShareGroupCurrentMemberAssignmentValue.AssignedPartitions",
            &self.assigned_partitions,
        );
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ShareGroupCurrentMemberAssignmentValue");
        let this = ShareGroupCurrentMemberAssignmentValue {
            member_epoch: input.i32(),
            previous_member_epoch: input.i32(),
            state: input.i8(),
            assigned_partitions: input.structs(true, version, "AssignedPartitions"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ShareGroupCurrentMemberAssignmentValue {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.member_epoch = sample::bits(random) as i32;
        this.previous_member_epoch = sample::bits(random) as i32;
        this.state = sample::bits(random) as i8;
        this.assigned_partitions = sample::vec(random, |random| TopicPartitions::sample(version, random));
        this
    }
}
impl Message for ShareGroupCurrentMemberAssignmentValue {
    const NAME: &'static str = "ShareGroupCurrentMemberAssignmentValue";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
/// `TopicPartitions` of `ShareGroupCurrentMemberAssignmentValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TopicPartitions {
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// Partitions: `[]int32 0+`.
    pub partitions: Vec<i32>,
}
impl Body for TopicPartitions {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.uuid(self.topic_id);
        out.array(true, "TopicPartitions.Partitions", &self.partitions, Encoder::i32);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TopicPartitions");
        let this =
            TopicPartitions { topic_id: input.uuid(), partitions: input.array(true, "Partitions", Decoder::i32) };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for TopicPartitions {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_id = sample::uuid(random);
        this.partitions = sample::vec(random, |random| sample::bits(random) as i32);
        this
    }
}
