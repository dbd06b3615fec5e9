//! `ConsumerGroupCurrentMemberAssignmentValue`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ConsumerGroupCurrentMemberAssignmentValue` of `ConsumerGroupCurrentMemberAssignmentValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ConsumerGroupCurrentMemberAssignmentValue {
    /// MemberEpoch: `int32 0+`.
    pub member_epoch: i32,
    /// PreviousMemberEpoch: `int32 0+`.
    pub previous_member_epoch: i32,
    /// State: `int8 0+`.
    pub state: i8,
    /// AssignedPartitions: `[]TopicPartitions 0+`.
    pub assigned_partitions: Vec<TopicPartitions>,
    /// PartitionsPendingRevocation: `[]TopicPartitions 0+`.
    pub partitions_pending_revocation: Vec<TopicPartitions>,
}
impl Body for ConsumerGroupCurrentMemberAssignmentValue {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.member_epoch);
        out.i32(self.previous_member_epoch);
        out.i8(self.state);
        out.structs(
            true,
            version,
            "ConsumerGroupCurrentMemberAssignmentValue.AssignedPartitions",
            &self.assigned_partitions,
        );
        out.structs(
            true,
            version,
            "ConsumerGroupCurrentMemberAssignmentValue.PartitionsPendingRevocation",
            &self.partitions_pending_revocation,
        );
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ConsumerGroupCurrentMemberAssignmentValue");
        let this = ConsumerGroupCurrentMemberAssignmentValue {
            member_epoch: input.i32(),
            previous_member_epoch: input.i32(),
            state: input.i8(),
            assigned_partitions: input.structs(true, version, "AssignedPartitions"),
            partitions_pending_revocation: input.structs(true, version, "PartitionsPendingRevocation"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ConsumerGroupCurrentMemberAssignmentValue {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.member_epoch = sample::bits(random) as i32;
        this.previous_member_epoch = sample::bits(random) as i32;
        this.state = sample::bits(random) as i8;
        this.assigned_partitions = sample::vec(random, |random| TopicPartitions::sample(version, random));
        this.partitions_pending_revocation = sample::vec(random, |random| TopicPartitions::sample(version, random));
        this
    }
}
impl Message for ConsumerGroupCurrentMemberAssignmentValue {
    const NAME: &'static str = "ConsumerGroupCurrentMemberAssignmentValue";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
/// `TopicPartitions` of `ConsumerGroupCurrentMemberAssignmentValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq)]
pub struct TopicPartitions {
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// Partitions: `[]int32 0+`.
    pub partitions: Vec<i32>,
    /// AssignmentEpochs: `[]int32 0+ null=0+ tag=0`.
    pub assignment_epochs: Option<Vec<i32>>,
}
impl Default for TopicPartitions {
    fn default() -> Self {
        TopicPartitions {
            topic_id: Default::default(),
            partitions: Default::default(),
            assignment_epochs: Some(Default::default()),
        }
    }
}
impl Body for TopicPartitions {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.uuid(self.topic_id);
        out.array(true, "TopicPartitions.Partitions", &self.partitions, Encoder::i32);
        let has_assignment_epochs = self.assignment_epochs.as_ref().is_none_or(|value| !value.is_empty());
        out.uvarint(u32::from(has_assignment_epochs));
        if has_assignment_epochs {
            let start = out.tag(0);
            out.opt_array(
                true,
                true,
                "TopicPartitions.AssignmentEpochs",
                self.assignment_epochs.as_deref(),
                Encoder::i32,
            );
            out.tag_end(start);
        }
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TopicPartitions");
        let mut this = TopicPartitions {
            topic_id: input.uuid(),
            partitions: input.array(true, "Partitions", Decoder::i32),
            assignment_epochs: Some(Default::default()),
        };
        for _ in 0..input.tag_count() {
            let (tag, end) = input.tag();
            match tag {
                0 => this.assignment_epochs = input.opt_array(true, true, "AssignmentEpochs", Decoder::i32),
                _ => input.tag_skip(end),
            }
            input.tag_end(end);
        }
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
        this.assignment_epochs =
            sample::nullable(random, true, |random| sample::vec(random, |random| sample::bits(random) as i32));
        this
    }
}
