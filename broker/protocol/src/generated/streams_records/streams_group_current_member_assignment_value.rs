//! `StreamsGroupCurrentMemberAssignmentValue`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `StreamsGroupCurrentMemberAssignmentValue` of `StreamsGroupCurrentMemberAssignmentValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct StreamsGroupCurrentMemberAssignmentValue {
    /// MemberEpoch: `int32 0+`.
    pub member_epoch: i32,
    /// PreviousMemberEpoch: `int32 0+`.
    pub previous_member_epoch: i32,
    /// State: `int8 0+`.
    pub state: i8,
    /// ActiveTasks: `[]TaskIds 0+`.
    pub active_tasks: Vec<TaskIds>,
    /// StandbyTasks: `[]TaskIds 0+`.
    pub standby_tasks: Vec<TaskIds>,
    /// WarmupTasks: `[]TaskIds 0+`.
    pub warmup_tasks: Vec<TaskIds>,
    /// ActiveTasksPendingRevocation: `[]TaskIds 0+`.
    pub active_tasks_pending_revocation: Vec<TaskIds>,
    /// StandbyTasksPendingRevocation: `[]TaskIds 0+`.
    pub standby_tasks_pending_revocation: Vec<TaskIds>,
    /// WarmupTasksPendingRevocation: `[]TaskIds 0+`.
    pub warmup_tasks_pending_revocation: Vec<TaskIds>,
}
impl Body for StreamsGroupCurrentMemberAssignmentValue {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.member_epoch);
        out.i32(self.previous_member_epoch);
        out.i8(self.state);
        out.structs(true, version, "StreamsGroupCurrentMemberAssignmentValue.ActiveTasks", &self.active_tasks);
        out.structs(true, version, "StreamsGroupCurrentMemberAssignmentValue.StandbyTasks", &self.standby_tasks);
        out.structs(true, version, "StreamsGroupCurrentMemberAssignmentValue.WarmupTasks", &self.warmup_tasks);
        out.structs(
            true,
            version,
            "StreamsGroupCurrentMemberAssignmentValue.ActiveTasksPendingRevocation",
            &self.active_tasks_pending_revocation,
        );
        out.structs(
            true,
            version,
            "StreamsGroupCurrentMemberAssignmentValue.StandbyTasksPendingRevocation",
            &self.standby_tasks_pending_revocation,
        );
        out.structs(
            true,
            version,
            "StreamsGroupCurrentMemberAssignmentValue.WarmupTasksPendingRevocation",
            &self.warmup_tasks_pending_revocation,
        );
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("StreamsGroupCurrentMemberAssignmentValue");
        let this = StreamsGroupCurrentMemberAssignmentValue {
            member_epoch: input.i32(),
            previous_member_epoch: input.i32(),
            state: input.i8(),
            active_tasks: input.structs(true, version, "ActiveTasks"),
            standby_tasks: input.structs(true, version, "StandbyTasks"),
            warmup_tasks: input.structs(true, version, "WarmupTasks"),
            active_tasks_pending_revocation: input.structs(true, version, "ActiveTasksPendingRevocation"),
            standby_tasks_pending_revocation: input.structs(true, version, "StandbyTasksPendingRevocation"),
            warmup_tasks_pending_revocation: input.structs(true, version, "WarmupTasksPendingRevocation"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for StreamsGroupCurrentMemberAssignmentValue {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.member_epoch = sample::bits(random) as i32;
        this.previous_member_epoch = sample::bits(random) as i32;
        this.state = sample::bits(random) as i8;
        this.active_tasks = sample::vec(random, |random| TaskIds::sample(version, random));
        this.standby_tasks = sample::vec(random, |random| TaskIds::sample(version, random));
        this.warmup_tasks = sample::vec(random, |random| TaskIds::sample(version, random));
        this.active_tasks_pending_revocation = sample::vec(random, |random| TaskIds::sample(version, random));
        this.standby_tasks_pending_revocation = sample::vec(random, |random| TaskIds::sample(version, random));
        this.warmup_tasks_pending_revocation = sample::vec(random, |random| TaskIds::sample(version, random));
        this
    }
}
impl Message for StreamsGroupCurrentMemberAssignmentValue {
    const NAME: &'static str = "StreamsGroupCurrentMemberAssignmentValue";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
/// `TaskIds` of `StreamsGroupCurrentMemberAssignmentValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq)]
pub struct TaskIds {
    /// SubtopologyId: `string 0+`.
    pub subtopology_id: String,
    /// Partitions: `[]int32 0+`.
    pub partitions: Vec<i32>,
    /// AssignmentEpochs: `[]int32 0+ null=0+ tag=0`.
    pub assignment_epochs: Option<Vec<i32>>,
}
impl Default for TaskIds {
    fn default() -> Self {
        TaskIds {
            subtopology_id: Default::default(),
            partitions: Default::default(),
            assignment_epochs: Some(Default::default()),
        }
    }
}
impl Body for TaskIds {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "TaskIds.SubtopologyId", &self.subtopology_id);
        out.array(true, "TaskIds.Partitions", &self.partitions, Encoder::i32);
        let has_assignment_epochs = self.assignment_epochs.as_ref().is_none_or(|value| !value.is_empty());
        out.uvarint(u32::from(has_assignment_epochs));
        if has_assignment_epochs {
            let start = out.tag(0);
            out.opt_array(true, true, "TaskIds.AssignmentEpochs", self.assignment_epochs.as_deref(), Encoder::i32);
            out.tag_end(start);
        }
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TaskIds");
        let mut this = TaskIds {
            subtopology_id: input.string(true, "SubtopologyId"),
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
impl Sample for TaskIds {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.subtopology_id = sample::string(random);
        this.partitions = sample::vec(random, |random| sample::bits(random) as i32);
        this.assignment_epochs =
            sample::nullable(random, true, |random| sample::vec(random, |random| sample::bits(random) as i32));
        this
    }
}
