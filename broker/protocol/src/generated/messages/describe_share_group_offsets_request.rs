//! `DescribeShareGroupOffsetsRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `DescribeShareGroupOffsetsRequest` of `DescribeShareGroupOffsetsRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct DescribeShareGroupOffsetsRequest {
    /// Groups: `[]DescribeShareGroupOffsetsRequestGroup 0+`.
    pub groups: Vec<DescribeShareGroupOffsetsRequestGroup>,
}
impl Body for DescribeShareGroupOffsetsRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.structs(true, version, "DescribeShareGroupOffsetsRequest.Groups", &self.groups);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("DescribeShareGroupOffsetsRequest");
        let this = DescribeShareGroupOffsetsRequest { groups: input.structs(true, version, "Groups") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for DescribeShareGroupOffsetsRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.groups = sample::vec(random, |random| DescribeShareGroupOffsetsRequestGroup::sample(version, random));
        this
    }
}
impl Message for DescribeShareGroupOffsetsRequest {
    const NAME: &'static str = "DescribeShareGroupOffsetsRequest";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: i16 = 0;
}
impl Request for DescribeShareGroupOffsetsRequest {
    const KEY: ApiKey = ApiKey::DESCRIBE_SHARE_GROUP_OFFSETS;
    type Response = super::describe_share_group_offsets_response::DescribeShareGroupOffsetsResponse;
}
/// `DescribeShareGroupOffsetsRequestGroup` of `DescribeShareGroupOffsetsRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq)]
pub struct DescribeShareGroupOffsetsRequestGroup {
    /// GroupId: `string 0+`.
    pub group_id: String,
    /// Topics: `[]DescribeShareGroupOffsetsRequestTopic 0+ null=0+`.
    pub topics: Option<Vec<DescribeShareGroupOffsetsRequestTopic>>,
}
impl Default for DescribeShareGroupOffsetsRequestGroup {
    fn default() -> Self {
        DescribeShareGroupOffsetsRequestGroup { group_id: Default::default(), topics: Some(Default::default()) }
    }
}
impl Body for DescribeShareGroupOffsetsRequestGroup {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "DescribeShareGroupOffsetsRequestGroup.GroupId", &self.group_id);
        out.opt_structs(true, true, version, "DescribeShareGroupOffsetsRequestGroup.Topics", self.topics.as_deref());
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("DescribeShareGroupOffsetsRequestGroup");
        let this = DescribeShareGroupOffsetsRequestGroup {
            group_id: input.string(true, "GroupId"),
            topics: input.opt_structs(true, true, version, "Topics"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for DescribeShareGroupOffsetsRequestGroup {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.topics = sample::nullable(random, true, |random| {
            sample::vec(random, |random| DescribeShareGroupOffsetsRequestTopic::sample(version, random))
        });
        this
    }
}
/// `DescribeShareGroupOffsetsRequestTopic` of `DescribeShareGroupOffsetsRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct DescribeShareGroupOffsetsRequestTopic {
    /// TopicName: `string 0+`.
    pub topic_name: String,
    /// Partitions: `[]int32 0+`.
    pub partitions: Vec<i32>,
}
impl Body for DescribeShareGroupOffsetsRequestTopic {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "DescribeShareGroupOffsetsRequestTopic.TopicName", &self.topic_name);
        out.array(true, "DescribeShareGroupOffsetsRequestTopic.Partitions", &self.partitions, Encoder::i32);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("DescribeShareGroupOffsetsRequestTopic");
        let this = DescribeShareGroupOffsetsRequestTopic {
            topic_name: input.string(true, "TopicName"),
            partitions: input.array(true, "Partitions", Decoder::i32),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for DescribeShareGroupOffsetsRequestTopic {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_name = sample::string(random);
        this.partitions = sample::vec(random, |random| sample::bits(random) as i32);
        this
    }
}
