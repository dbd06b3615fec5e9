//! `StreamsGroupTargetAssignmentMemberValue`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `StreamsGroupTargetAssignmentMemberValue` of `StreamsGroupTargetAssignmentMemberValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct StreamsGroupTargetAssignmentMemberValue {
    /// ActiveTasks: `[]TaskIds 0+`.
    pub active_tasks: Vec<TaskIds>,
    /// StandbyTasks: `[]TaskIds 0+`.
    pub standby_tasks: Vec<TaskIds>,
    /// WarmupTasks: `[]TaskIds 0+`.
    pub warmup_tasks: Vec<TaskIds>,
}
impl Body for StreamsGroupTargetAssignmentMemberValue {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.structs(true, version, "StreamsGroupTargetAssignmentMemberValue.ActiveTasks", &self.active_tasks);
        out.structs(true, version, "StreamsGroupTargetAssignmentMemberValue.StandbyTasks", &self.standby_tasks);
        out.structs(true, version, "StreamsGroupTargetAssignmentMemberValue.WarmupTasks", &self.warmup_tasks);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("StreamsGroupTargetAssignmentMemberValue");
        let this = StreamsGroupTargetAssignmentMemberValue {
            active_tasks: input.structs(true, version, "ActiveTasks"),
            standby_tasks: input.structs(true, version, "StandbyTasks"),
            warmup_tasks: input.structs(true, version, "WarmupTasks"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for StreamsGroupTargetAssignmentMemberValue {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.active_tasks = sample::vec(random, |random| TaskIds::sample(version, random));
        this.standby_tasks = sample::vec(random, |random| TaskIds::sample(version, random));
        this.warmup_tasks = sample::vec(random, |random| TaskIds::sample(version, random));
        this
    }
}
impl Message for StreamsGroupTargetAssignmentMemberValue {
    const NAME: &'static str = "StreamsGroupTargetAssignmentMemberValue";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
/// `TaskIds` of `StreamsGroupTargetAssignmentMemberValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TaskIds {
    /// SubtopologyId: `string 0+`.
    pub subtopology_id: String,
    /// Partitions: `[]int32 0+`.
    pub partitions: Vec<i32>,
}
impl Body for TaskIds {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "TaskIds.SubtopologyId", &self.subtopology_id);
        out.array(true, "TaskIds.Partitions", &self.partitions, Encoder::i32);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TaskIds");
        let this = TaskIds {
            subtopology_id: input.string(true, "SubtopologyId"),
            partitions: input.array(true, "Partitions", Decoder::i32),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for TaskIds {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.subtopology_id = sample::string(random);
        this.partitions = sample::vec(random, |random| sample::bits(random) as i32);
        this
    }
}
