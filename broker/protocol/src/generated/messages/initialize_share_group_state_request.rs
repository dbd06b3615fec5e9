//! `InitializeShareGroupStateRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `InitializeShareGroupStateRequest` of `InitializeShareGroupStateRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct InitializeShareGroupStateRequest {
    /// GroupId: `string 0+`.
    pub group_id: String,
    /// Topics: `[]InitializeStateData 0+`.
    pub topics: Vec<InitializeStateData>,
}
impl Body for InitializeShareGroupStateRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "InitializeShareGroupStateRequest.GroupId", &self.group_id);
        out.structs(true, version, "InitializeShareGroupStateRequest.Topics", &self.topics);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("InitializeShareGroupStateRequest");
        let this = InitializeShareGroupStateRequest {
            group_id: input.string(true, "GroupId"),
            topics: input.structs(true, version, "Topics"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for InitializeShareGroupStateRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.topics = sample::vec(random, |random| InitializeStateData::sample(version, random));
        this
    }
}
impl Message for InitializeShareGroupStateRequest {
    const NAME: &'static str = "InitializeShareGroupStateRequest";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
impl Request for InitializeShareGroupStateRequest {
    const KEY: ApiKey = ApiKey::INITIALIZE_SHARE_GROUP_STATE;
    type Response = super::initialize_share_group_state_response::InitializeShareGroupStateResponse;
}
/// `InitializeStateData` of `InitializeShareGroupStateRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct InitializeStateData {
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// Partitions: `[]PartitionData 0+`.
    pub partitions: Vec<PartitionData>,
}
impl Body for InitializeStateData {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.uuid(self.topic_id);
        out.structs(true, version, "InitializeStateData.Partitions", &self.partitions);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("InitializeStateData");
        let this =
            InitializeStateData { topic_id: input.uuid(), partitions: input.structs(true, version, "Partitions") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for InitializeStateData {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_id = sample::uuid(random);
        this.partitions = sample::vec(random, |random| PartitionData::sample(version, random));
        this
    }
}
/// `PartitionData` of `InitializeShareGroupStateRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct PartitionData {
    /// Partition: `int32 0+`.
    pub partition: i32,
    /// StateEpoch: `int32 0+`.
    pub state_epoch: i32,
    /// StartOffset: `int64 0+`.
    pub start_offset: i64,
}
impl Body for PartitionData {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.partition);
        out.i32(self.state_epoch);
        out.i64(self.start_offset);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("PartitionData");
        let this = PartitionData { partition: input.i32(), state_epoch: input.i32(), start_offset: input.i64() };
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
        this.state_epoch = sample::bits(random) as i32;
        this.start_offset = sample::bits(random) as i64;
        this
    }
}
