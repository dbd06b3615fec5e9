//! `ReadShareGroupStateSummaryRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `ReadShareGroupStateSummaryRequest` of `ReadShareGroupStateSummaryRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ReadShareGroupStateSummaryRequest {
    /// GroupId: `string 0+`.
    pub group_id: String,
    /// Topics: `[]ReadStateSummaryData 0+`.
    pub topics: Vec<ReadStateSummaryData>,
}
impl Body for ReadShareGroupStateSummaryRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "ReadShareGroupStateSummaryRequest.GroupId", &self.group_id);
        out.structs(true, version, "ReadShareGroupStateSummaryRequest.Topics", &self.topics);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ReadShareGroupStateSummaryRequest");
        let this = ReadShareGroupStateSummaryRequest {
            group_id: input.string(true, "GroupId"),
            topics: input.structs(true, version, "Topics"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ReadShareGroupStateSummaryRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.topics = sample::vec(random, |random| ReadStateSummaryData::sample(version, random));
        this
    }
}
impl Message for ReadShareGroupStateSummaryRequest {
    const NAME: &'static str = "ReadShareGroupStateSummaryRequest";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: i16 = 0;
}
impl Request for ReadShareGroupStateSummaryRequest {
    const KEY: ApiKey = ApiKey::READ_SHARE_GROUP_STATE_SUMMARY;
    type Response = super::read_share_group_state_summary_response::ReadShareGroupStateSummaryResponse;
}
/// `ReadStateSummaryData` of `ReadShareGroupStateSummaryRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ReadStateSummaryData {
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// Partitions: `[]PartitionData 0+`.
    pub partitions: Vec<PartitionData>,
}
impl Body for ReadStateSummaryData {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.uuid(self.topic_id);
        out.structs(true, version, "ReadStateSummaryData.Partitions", &self.partitions);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ReadStateSummaryData");
        let this =
            ReadStateSummaryData { topic_id: input.uuid(), partitions: input.structs(true, version, "Partitions") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ReadStateSummaryData {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_id = sample::uuid(random);
        this.partitions = sample::vec(random, |random| PartitionData::sample(version, random));
        this
    }
}
/// `PartitionData` of `ReadShareGroupStateSummaryRequest`, versions 0–1.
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
