//! `AlterShareGroupOffsetsRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `AlterShareGroupOffsetsRequest` of `AlterShareGroupOffsetsRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct AlterShareGroupOffsetsRequest {
    /// GroupId: `string 0+`.
    pub group_id: String,
    /// Topics: `[]AlterShareGroupOffsetsRequestTopic 0+`.
    pub topics: Vec<AlterShareGroupOffsetsRequestTopic>,
}
impl Body for AlterShareGroupOffsetsRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "AlterShareGroupOffsetsRequest.GroupId", &self.group_id);
        out.structs(true, version, "AlterShareGroupOffsetsRequest.Topics", &self.topics);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("AlterShareGroupOffsetsRequest");
        let this = AlterShareGroupOffsetsRequest {
            group_id: input.string(true, "GroupId"),
            topics: input.structs(true, version, "Topics"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for AlterShareGroupOffsetsRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.topics = sample::vec(random, |random| AlterShareGroupOffsetsRequestTopic::sample(version, random));
        this
    }
}
impl Message for AlterShareGroupOffsetsRequest {
    const NAME: &'static str = "AlterShareGroupOffsetsRequest";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
impl Request for AlterShareGroupOffsetsRequest {
    const KEY: ApiKey = ApiKey::ALTER_SHARE_GROUP_OFFSETS;
    type Response = super::alter_share_group_offsets_response::AlterShareGroupOffsetsResponse;
}
/// `AlterShareGroupOffsetsRequestTopic` of `AlterShareGroupOffsetsRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct AlterShareGroupOffsetsRequestTopic {
    /// TopicName: `string 0+`.
    pub topic_name: String,
    /// Partitions: `[]AlterShareGroupOffsetsRequestPartition 0+`.
    pub partitions: Vec<AlterShareGroupOffsetsRequestPartition>,
}
impl Body for AlterShareGroupOffsetsRequestTopic {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "AlterShareGroupOffsetsRequestTopic.TopicName", &self.topic_name);
        out.structs(true, version, "AlterShareGroupOffsetsRequestTopic.Partitions", &self.partitions);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("AlterShareGroupOffsetsRequestTopic");
        let this = AlterShareGroupOffsetsRequestTopic {
            topic_name: input.string(true, "TopicName"),
            partitions: input.structs(true, version, "Partitions"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for AlterShareGroupOffsetsRequestTopic {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_name = sample::string(random);
        this.partitions = sample::vec(random, |random| AlterShareGroupOffsetsRequestPartition::sample(version, random));
        this
    }
}
/// `AlterShareGroupOffsetsRequestPartition` of `AlterShareGroupOffsetsRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct AlterShareGroupOffsetsRequestPartition {
    /// PartitionIndex: `int32 0+`.
    pub partition_index: i32,
    /// StartOffset: `int64 0+`.
    pub start_offset: i64,
}
impl Body for AlterShareGroupOffsetsRequestPartition {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.partition_index);
        out.i64(self.start_offset);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("AlterShareGroupOffsetsRequestPartition");
        let this = AlterShareGroupOffsetsRequestPartition { partition_index: input.i32(), start_offset: input.i64() };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for AlterShareGroupOffsetsRequestPartition {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.partition_index = sample::bits(random) as i32;
        this.start_offset = sample::bits(random) as i64;
        this
    }
}
