//! `ReadShareGroupStateRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `ReadShareGroupStateRequest` of `ReadShareGroupStateRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ReadShareGroupStateRequest {
    /// GroupId: `string 0+`.
    pub group_id: String,
    /// Topics: `[]ReadStateData 0+`.
    pub topics: Vec<ReadStateData>,
}
impl Body for ReadShareGroupStateRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "ReadShareGroupStateRequest.GroupId", &self.group_id);
        out.structs(true, version, "ReadShareGroupStateRequest.Topics", &self.topics);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ReadShareGroupStateRequest");
        let this = ReadShareGroupStateRequest {
            group_id: input.string(true, "GroupId"),
            topics: input.structs(true, version, "Topics"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ReadShareGroupStateRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.topics = sample::vec(random, |random| ReadStateData::sample(version, random));
        this
    }
}
impl Message for ReadShareGroupStateRequest {
    const NAME: &'static str = "ReadShareGroupStateRequest";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
impl Request for ReadShareGroupStateRequest {
    const KEY: ApiKey = ApiKey::READ_SHARE_GROUP_STATE;
    type Response = super::read_share_group_state_response::ReadShareGroupStateResponse;
}
/// `ReadStateData` of `ReadShareGroupStateRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ReadStateData {
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// Partitions: `[]PartitionData 0+`.
    pub partitions: Vec<PartitionData>,
}
impl Body for ReadStateData {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.uuid(self.topic_id);
        out.structs(true, version, "ReadStateData.Partitions", &self.partitions);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ReadStateData");
        let this = ReadStateData { topic_id: input.uuid(), partitions: input.structs(true, version, "Partitions") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ReadStateData {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_id = sample::uuid(random);
        this.partitions = sample::vec(random, |random| PartitionData::sample(version, random));
        this
    }
}
/// `PartitionData` of `ReadShareGroupStateRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct PartitionData {
    /// Partition: `int32 0+`.
    pub partition: i32,
    /// LeaderEpoch: `int32 0+`.
    pub leader_epoch: i32,
}
impl Body for PartitionData {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.partition);
        out.i32(self.leader_epoch);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("PartitionData");
        let this = PartitionData { partition: input.i32(), leader_epoch: input.i32() };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for PartitionData {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.partition = sample::bits(random) as i32;
        this.leader_epoch = sample::bits(random) as i32;
        this
    }
}
