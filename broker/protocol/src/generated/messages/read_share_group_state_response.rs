//! `ReadShareGroupStateResponse`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ReadShareGroupStateResponse` of `ReadShareGroupStateResponse`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ReadShareGroupStateResponse {
    /// Results: `[]ReadStateResult 0+`.
    pub results: Vec<ReadStateResult>,
}
impl Body for ReadShareGroupStateResponse {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.structs(true, version, "ReadShareGroupStateResponse.Results", &self.results);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ReadShareGroupStateResponse");
        let this = ReadShareGroupStateResponse { results: input.structs(true, version, "Results") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ReadShareGroupStateResponse {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.results = sample::vec(random, |random| ReadStateResult::sample(version, random));
        this
    }
}
impl Message for ReadShareGroupStateResponse {
    const NAME: &'static str = "ReadShareGroupStateResponse";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
/// `ReadStateResult` of `ReadShareGroupStateResponse`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ReadStateResult {
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// Partitions: `[]PartitionResult 0+`.
    pub partitions: Vec<PartitionResult>,
}
impl Body for ReadStateResult {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.uuid(self.topic_id);
        out.structs(true, version, "ReadStateResult.Partitions", &self.partitions);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ReadStateResult");
        let this = ReadStateResult { topic_id: input.uuid(), partitions: input.structs(true, version, "Partitions") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ReadStateResult {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_id = sample::uuid(random);
        this.partitions = sample::vec(random, |random| PartitionResult::sample(version, random));
        this
    }
}
/// `PartitionResult` of `ReadShareGroupStateResponse`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct PartitionResult {
    /// Partition: `int32 0+`.
    pub partition: i32,
    /// ErrorCode: `int16 0+`.
    pub error_code: i16,
    /// ErrorMessage: `string 0+ null=0+ default=null`.
    pub error_message: Option<String>,
    /// StateEpoch: `int32 0+`.
    pub state_epoch: i32,
    /// StartOffset: `int64 0+`.
    pub start_offset: i64,
    /// StateBatches: `[]StateBatch 0+`.
    pub state_batches: Vec<StateBatch>,
}
impl Body for PartitionResult {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.partition);
        out.error_code(self.error_code);
        out.opt_string(true, true, "PartitionResult.ErrorMessage", self.error_message.as_deref());
        out.i32(self.state_epoch);
        out.i64(self.start_offset);
        out.structs(true, version, "PartitionResult.StateBatches", &self.state_batches);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("PartitionResult");
        let this = PartitionResult {
            partition: input.i32(),
            error_code: input.i16(),
            error_message: input.opt_string(true, true, "ErrorMessage"),
            state_epoch: input.i32(),
            start_offset: input.i64(),
            state_batches: input.structs(true, version, "StateBatches"),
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
        this.start_offset = sample::bits(random) as i64;
        this.state_batches = sample::vec(random, |random| StateBatch::sample(version, random));
        this
    }
}
/// `StateBatch` of `ReadShareGroupStateResponse`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct StateBatch {
    /// FirstOffset: `int64 0+`.
    pub first_offset: i64,
    /// LastOffset: `int64 0+`.
    pub last_offset: i64,
    /// DeliveryState: `int8 0+`.
    pub delivery_state: i8,
    /// DeliveryCount: `int16 0+`.
    pub delivery_count: i16,
}
impl Body for StateBatch {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i64(self.first_offset);
        out.i64(self.last_offset);
        out.i8(self.delivery_state);
        out.i16(self.delivery_count);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("StateBatch");
        let this = StateBatch {
            first_offset: input.i64(),
            last_offset: input.i64(),
            delivery_state: input.i8(),
            delivery_count: input.i16(),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for StateBatch {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.first_offset = sample::bits(random) as i64;
        this.last_offset = sample::bits(random) as i64;
        this.delivery_state = sample::bits(random) as i8;
        this.delivery_count = sample::bits(random) as i16;
        this
    }
}
