//! `AlterShareGroupOffsetsResponse`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message};
/// `AlterShareGroupOffsetsResponse` of `AlterShareGroupOffsetsResponse`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct AlterShareGroupOffsetsResponse {
    /// ThrottleTimeMs: `int32 0+`.
    pub throttle_time_ms: i32,
    /// ErrorCode: `int16 0+`.
    pub error_code: i16,
    /// ErrorMessage: `string 0+ null=0+ default=null`.
    pub error_message: Option<String>,
    /// Responses: `[]AlterShareGroupOffsetsResponseTopic 0+`.
    pub responses: Vec<AlterShareGroupOffsetsResponseTopic>,
}
impl Body for AlterShareGroupOffsetsResponse {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.throttle_time_ms);
        out.error_code(self.error_code);
        out.opt_string(true, true, "AlterShareGroupOffsetsResponse.ErrorMessage", self.error_message.as_deref());
        out.structs(true, version, "AlterShareGroupOffsetsResponse.Responses", &self.responses);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("AlterShareGroupOffsetsResponse");
        let this = AlterShareGroupOffsetsResponse {
            throttle_time_ms: input.i32(),
            error_code: input.i16(),
            error_message: input.opt_string(true, true, "ErrorMessage"),
            responses: input.structs(true, version, "Responses"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for AlterShareGroupOffsetsResponse {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.throttle_time_ms = sample::bits(random) as i32;
        this.error_code = sample::bits(random) as i16;
        this.error_message = sample::nullable(random, true, |random| sample::string(random));
        this.responses = sample::vec(random, |random| AlterShareGroupOffsetsResponseTopic::sample(version, random));
        this
    }
}
impl Message for AlterShareGroupOffsetsResponse {
    const NAME: &'static str = "AlterShareGroupOffsetsResponse";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
}
/// `AlterShareGroupOffsetsResponseTopic` of `AlterShareGroupOffsetsResponse`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct AlterShareGroupOffsetsResponseTopic {
    /// TopicName: `string 0+`.
    pub topic_name: String,
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// Partitions: `[]AlterShareGroupOffsetsResponsePartition 0+`.
    pub partitions: Vec<AlterShareGroupOffsetsResponsePartition>,
}
impl Body for AlterShareGroupOffsetsResponseTopic {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "AlterShareGroupOffsetsResponseTopic.TopicName", &self.topic_name);
        out.uuid(self.topic_id);
        out.structs(true, version, "AlterShareGroupOffsetsResponseTopic.Partitions", &self.partitions);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("AlterShareGroupOffsetsResponseTopic");
        let this = AlterShareGroupOffsetsResponseTopic {
            topic_name: input.string(true, "TopicName"),
            topic_id: input.uuid(),
            partitions: input.structs(true, version, "Partitions"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for AlterShareGroupOffsetsResponseTopic {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_name = sample::string(random);
        this.topic_id = sample::uuid(random);
        this.partitions =
            sample::vec(random, |random| AlterShareGroupOffsetsResponsePartition::sample(version, random));
        this
    }
}
/// `AlterShareGroupOffsetsResponsePartition` of `AlterShareGroupOffsetsResponse`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct AlterShareGroupOffsetsResponsePartition {
    /// PartitionIndex: `int32 0+`.
    pub partition_index: i32,
    /// ErrorCode: `int16 0+`.
    pub error_code: i16,
    /// ErrorMessage: `string 0+ null=0+ default=null`.
    pub error_message: Option<String>,
}
impl Body for AlterShareGroupOffsetsResponsePartition {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.partition_index);
        out.error_code(self.error_code);
        out.opt_string(
            true,
            true,
            "AlterShareGroupOffsetsResponsePartition.ErrorMessage",
            self.error_message.as_deref(),
        );
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("AlterShareGroupOffsetsResponsePartition");
        let this = AlterShareGroupOffsetsResponsePartition {
            partition_index: input.i32(),
            error_code: input.i16(),
            error_message: input.opt_string(true, true, "ErrorMessage"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for AlterShareGroupOffsetsResponsePartition {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.partition_index = sample::bits(random) as i32;
        this.error_code = sample::bits(random) as i16;
        this.error_message = sample::nullable(random, true, |random| sample::string(random));
        this
    }
}
