//! `DeleteShareGroupOffsetsResponse`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message};
/// `DeleteShareGroupOffsetsResponse` of `DeleteShareGroupOffsetsResponse`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct DeleteShareGroupOffsetsResponse {
    /// ThrottleTimeMs: `int32 0+`.
    pub throttle_time_ms: i32,
    /// ErrorCode: `int16 0+`.
    pub error_code: i16,
    /// ErrorMessage: `string 0+ null=0+ default=null`.
    pub error_message: Option<String>,
    /// Responses: `[]DeleteShareGroupOffsetsResponseTopic 0+`.
    pub responses: Vec<DeleteShareGroupOffsetsResponseTopic>,
}
impl Body for DeleteShareGroupOffsetsResponse {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.throttle_time_ms);
        out.error_code(self.error_code);
        out.opt_string(true, true, "DeleteShareGroupOffsetsResponse.ErrorMessage", self.error_message.as_deref());
        out.structs(true, version, "DeleteShareGroupOffsetsResponse.Responses", &self.responses);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("DeleteShareGroupOffsetsResponse");
        let this = DeleteShareGroupOffsetsResponse {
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
impl Sample for DeleteShareGroupOffsetsResponse {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.throttle_time_ms = sample::bits(random) as i32;
        this.error_code = sample::bits(random) as i16;
        this.error_message = sample::nullable(random, true, |random| sample::string(random));
        this.responses = sample::vec(random, |random| DeleteShareGroupOffsetsResponseTopic::sample(version, random));
        this
    }
}
impl Message for DeleteShareGroupOffsetsResponse {
    const NAME: &'static str = "DeleteShareGroupOffsetsResponse";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
}
/// `DeleteShareGroupOffsetsResponseTopic` of `DeleteShareGroupOffsetsResponse`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct DeleteShareGroupOffsetsResponseTopic {
    /// TopicName: `string 0+`.
    pub topic_name: String,
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// ErrorCode: `int16 0+`.
    pub error_code: i16,
    /// ErrorMessage: `string 0+ null=0+ default=null`.
    pub error_message: Option<String>,
}
impl Body for DeleteShareGroupOffsetsResponseTopic {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "DeleteShareGroupOffsetsResponseTopic.TopicName", &self.topic_name);
        out.uuid(self.topic_id);
        out.error_code(self.error_code);
        out.opt_string(true, true, "DeleteShareGroupOffsetsResponseTopic.ErrorMessage", self.error_message.as_deref());
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("DeleteShareGroupOffsetsResponseTopic");
        let this = DeleteShareGroupOffsetsResponseTopic {
            topic_name: input.string(true, "TopicName"),
            topic_id: input.uuid(),
            error_code: input.i16(),
            error_message: input.opt_string(true, true, "ErrorMessage"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for DeleteShareGroupOffsetsResponseTopic {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_name = sample::string(random);
        this.topic_id = sample::uuid(random);
        this.error_code = sample::bits(random) as i16;
        this.error_message = sample::nullable(random, true, |random| sample::string(random));
        this
    }
}
