//! `ReadShareGroupStateSummaryResponse`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ReadShareGroupStateSummaryResponse` of `ReadShareGroupStateSummaryResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ReadShareGroupStateSummaryResponse {
    /// Results: `[]ReadStateSummaryResult 0+`.
    pub results: Vec<ReadStateSummaryResult>,
}
impl Body for ReadShareGroupStateSummaryResponse {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.structs(true, version, "ReadShareGroupStateSummaryResponse.Results", &self.results);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ReadShareGroupStateSummaryResponse");
        let this = ReadShareGroupStateSummaryResponse { results: input.structs(true, version, "Results") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ReadShareGroupStateSummaryResponse {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.results = sample::vec(random, |random| ReadStateSummaryResult::sample(version, random));
        this
    }
}
impl Message for ReadShareGroupStateSummaryResponse {
    const NAME: &'static str = "ReadShareGroupStateSummaryResponse";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: i16 = 0;
}
/// `ReadStateSummaryResult` of `ReadShareGroupStateSummaryResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ReadStateSummaryResult {
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// Partitions: `[]PartitionResult 0+`.
    pub partitions: Vec<PartitionResult>,
}
impl Body for ReadStateSummaryResult {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.uuid(self.topic_id);
        out.structs(true, version, "ReadStateSummaryResult.Partitions", &self.partitions);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ReadStateSummaryResult");
        let this =
            ReadStateSummaryResult { topic_id: input.uuid(), partitions: input.structs(true, version, "Partitions") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ReadStateSummaryResult {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_id = sample::uuid(random);
        this.partitions = sample::vec(random, |random| PartitionResult::sample(version, random));
        this
    }
}
/// `PartitionResult` of `ReadShareGroupStateSummaryResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq)]
pub struct PartitionResult {
    /// Partition: `int32 0+`.
    pub partition: i32,
    /// ErrorCode: `int16 0+`.
    pub error_code: i16,
    /// ErrorMessage: `string 0+ null=0+ default=null`.
    pub error_message: Option<String>,
    /// StateEpoch: `int32 0+`.
    pub state_epoch: i32,
    /// LeaderEpoch: `int32 0+`.
    pub leader_epoch: i32,
    /// StartOffset: `int64 0+`.
    pub start_offset: i64,
    /// DeliveryCompleteCount: `int32 1+ default=-1 ignorable`.
    pub delivery_complete_count: i32,
}
impl Default for PartitionResult {
    fn default() -> Self {
        PartitionResult {
            partition: 0,
            error_code: 0,
            error_message: None,
            state_epoch: 0,
            leader_epoch: 0,
            start_offset: 0,
            delivery_complete_count: -1,
        }
    }
}
impl Body for PartitionResult {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.partition);
        out.error_code(self.error_code);
        out.opt_string(true, true, "PartitionResult.ErrorMessage", self.error_message.as_deref());
        out.i32(self.state_epoch);
        out.i32(self.leader_epoch);
        out.i64(self.start_offset);
        if version >= 1 {
            out.i32(self.delivery_complete_count);
        }
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("PartitionResult");
        let this = PartitionResult {
            partition: input.i32(),
            error_code: input.i16(),
            error_message: input.opt_string(true, true, "ErrorMessage"),
            state_epoch: input.i32(),
            leader_epoch: input.i32(),
            start_offset: input.i64(),
            delivery_complete_count: if version >= 1 { input.i32() } else { -1 },
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for PartitionResult {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.partition = sample::bits(random) as i32;
        this.error_code = sample::bits(random) as i16;
        this.error_message = sample::nullable(random, true, |random| sample::string(random));
        this.state_epoch = sample::bits(random) as i32;
        this.leader_epoch = sample::bits(random) as i32;
        this.start_offset = sample::bits(random) as i64;
        if version >= 1 {
            this.delivery_complete_count = sample::bits(random) as i32;
        }
        this
    }
}
