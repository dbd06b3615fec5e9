//! `DeleteShareGroupOffsetsRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `DeleteShareGroupOffsetsRequest` of `DeleteShareGroupOffsetsRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct DeleteShareGroupOffsetsRequest {
    /// GroupId: `string 0+`.
    pub group_id: String,
    /// Topics: `[]DeleteShareGroupOffsetsRequestTopic 0+`.
    pub topics: Vec<DeleteShareGroupOffsetsRequestTopic>,
}
impl Body for DeleteShareGroupOffsetsRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "DeleteShareGroupOffsetsRequest.GroupId", &self.group_id);
        out.structs(true, version, "DeleteShareGroupOffsetsRequest.Topics", &self.topics);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("DeleteShareGroupOffsetsRequest");
        let this = DeleteShareGroupOffsetsRequest {
            group_id: input.string(true, "GroupId"),
            topics: input.structs(true, version, "Topics"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for DeleteShareGroupOffsetsRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.topics = sample::vec(random, |random| DeleteShareGroupOffsetsRequestTopic::sample(version, random));
        this
    }
}
impl Message for DeleteShareGroupOffsetsRequest {
    const NAME: &'static str = "DeleteShareGroupOffsetsRequest";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
impl Request for DeleteShareGroupOffsetsRequest {
    const KEY: ApiKey = ApiKey::DELETE_SHARE_GROUP_OFFSETS;
    type Response = super::delete_share_group_offsets_response::DeleteShareGroupOffsetsResponse;
}
/// `DeleteShareGroupOffsetsRequestTopic` of `DeleteShareGroupOffsetsRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct DeleteShareGroupOffsetsRequestTopic {
    /// TopicName: `string 0+`.
    pub topic_name: String,
}
impl Body for DeleteShareGroupOffsetsRequestTopic {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "DeleteShareGroupOffsetsRequestTopic.TopicName", &self.topic_name);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("DeleteShareGroupOffsetsRequestTopic");
        let this = DeleteShareGroupOffsetsRequestTopic { topic_name: input.string(true, "TopicName") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for DeleteShareGroupOffsetsRequestTopic {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_name = sample::string(random);
        this
    }
}
