//! `DeleteShareGroupStateRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `DeleteShareGroupStateRequest` of `DeleteShareGroupStateRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct DeleteShareGroupStateRequest {
    /// GroupId: `string 0+`.
    pub group_id: String,
    /// Topics: `[]DeleteStateData 0+`.
    pub topics: Vec<DeleteStateData>,
}
impl Body for DeleteShareGroupStateRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "DeleteShareGroupStateRequest.GroupId", &self.group_id);
        out.structs(true, version, "DeleteShareGroupStateRequest.Topics", &self.topics);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("DeleteShareGroupStateRequest");
        let this = DeleteShareGroupStateRequest {
            group_id: input.string(true, "GroupId"),
            topics: input.structs(true, version, "Topics"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for DeleteShareGroupStateRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.topics = sample::vec(random, |random| DeleteStateData::sample(version, random));
        this
    }
}
impl Message for DeleteShareGroupStateRequest {
    const NAME: &'static str = "DeleteShareGroupStateRequest";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
impl Request for DeleteShareGroupStateRequest {
    const KEY: ApiKey = ApiKey::DELETE_SHARE_GROUP_STATE;
    type Response = super::delete_share_group_state_response::DeleteShareGroupStateResponse;
}
/// `DeleteStateData` of `DeleteShareGroupStateRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct DeleteStateData {
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// Partitions: `[]PartitionData 0+`.
    pub partitions: Vec<PartitionData>,
}
impl Body for DeleteStateData {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.uuid(self.topic_id);
        out.structs(true, version, "DeleteStateData.Partitions", &self.partitions);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("DeleteStateData");
        let this = DeleteStateData { topic_id: input.uuid(), partitions: input.structs(true, version, "Partitions") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for DeleteStateData {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_id = sample::uuid(random);
        this.partitions = sample::vec(random, |random| PartitionData::sample(version, random));
        this
    }
}
/// `PartitionData` of `DeleteShareGroupStateRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct PartitionData {
    /// Partition: `int32 0+`.
    pub partition: i32,
}
impl Body for PartitionData {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.partition);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("PartitionData");
        let this = PartitionData { partition: input.i32() };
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
        this
    }
}
