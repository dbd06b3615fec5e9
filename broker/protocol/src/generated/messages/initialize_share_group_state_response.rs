//! `InitializeShareGroupStateResponse`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message};
/// `InitializeShareGroupStateResponse` of `InitializeShareGroupStateResponse`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct InitializeShareGroupStateResponse {
    /// Results: `[]InitializeStateResult 0+`.
    pub results: Vec<InitializeStateResult>,
}
impl Body for InitializeShareGroupStateResponse {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.structs(true, version, "InitializeShareGroupStateResponse.Results", &self.results);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("InitializeShareGroupStateResponse");
        let this = InitializeShareGroupStateResponse { results: input.structs(true, version, "Results") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for InitializeShareGroupStateResponse {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.results = sample::vec(random, |random| InitializeStateResult::sample(version, random));
        this
    }
}
impl Message for InitializeShareGroupStateResponse {
    const NAME: &'static str = "InitializeShareGroupStateResponse";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
/// `InitializeStateResult` of `InitializeShareGroupStateResponse`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct InitializeStateResult {
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// Partitions: `[]PartitionResult 0+`.
    pub partitions: Vec<PartitionResult>,
}
impl Body for InitializeStateResult {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.uuid(self.topic_id);
        out.structs(true, version, "InitializeStateResult.Partitions", &self.partitions);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("InitializeStateResult");
        let this =
            InitializeStateResult { topic_id: input.uuid(), partitions: input.structs(true, version, "Partitions") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for InitializeStateResult {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_id = sample::uuid(random);
        this.partitions = sample::vec(random, |random| PartitionResult::sample(version, random));
        this
    }
}
/// `PartitionResult` of `InitializeShareGroupStateResponse`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct PartitionResult {
    /// Partition: `int32 0+`.
    pub partition: i32,
    /// ErrorCode: `int16 0+`.
    pub error_code: i16,
    /// ErrorMessage: `string 0+ null=0+ default=null`.
    pub error_message: Option<String>,
}
impl Body for PartitionResult {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.partition);
        out.error_code(self.error_code);
        out.opt_string(true, true, "PartitionResult.ErrorMessage", self.error_message.as_deref());
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("PartitionResult");
        let this = PartitionResult {
            partition: input.i32(),
            error_code: input.i16(),
            error_message: input.opt_string(true, true, "ErrorMessage"),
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
        this
    }
}
