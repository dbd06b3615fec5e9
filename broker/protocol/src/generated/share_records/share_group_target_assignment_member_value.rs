//! `ShareGroupTargetAssignmentMemberValue`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ShareGroupTargetAssignmentMemberValue` of `ShareGroupTargetAssignmentMemberValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ShareGroupTargetAssignmentMemberValue {
    /// TopicPartitions: `[]TopicPartition 0+`.
    pub topic_partitions: Vec<TopicPartition>,
}
impl Body for ShareGroupTargetAssignmentMemberValue {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.structs(true, version, "ShareGroupTargetAssignmentMemberValue.TopicPartitions", &self.topic_partitions);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ShareGroupTargetAssignmentMemberValue");
        let this =
            ShareGroupTargetAssignmentMemberValue { topic_partitions: input.structs(true, version, "TopicPartitions") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ShareGroupTargetAssignmentMemberValue {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_partitions = sample::vec(random, |random| TopicPartition::sample(version, random));
        this
    }
}
impl Message for ShareGroupTargetAssignmentMemberValue {
    const NAME: &'static str = "ShareGroupTargetAssignmentMemberValue";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
/// `TopicPartition` of `ShareGroupTargetAssignmentMemberValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TopicPartition {
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// Partitions: `[]int32 0+`.
    pub partitions: Vec<i32>,
}
impl Body for TopicPartition {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.uuid(self.topic_id);
        out.array(true, "TopicPartition.Partitions", &self.partitions, Encoder::i32);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TopicPartition");
        let this = TopicPartition { topic_id: input.uuid(), partitions: input.array(true, "Partitions", Decoder::i32) };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for TopicPartition {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_id = sample::uuid(random);
        this.partitions = sample::vec(random, |random| sample::bits(random) as i32);
        this
    }
}
