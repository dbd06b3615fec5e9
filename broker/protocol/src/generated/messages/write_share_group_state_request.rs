//! `WriteShareGroupStateRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `WriteShareGroupStateRequest` of `WriteShareGroupStateRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct WriteShareGroupStateRequest {
    /// GroupId: `string 0+`.
    pub group_id: String,
    /// Topics: `[]WriteStateData 0+`.
    pub topics: Vec<WriteStateData>,
}
impl Body for WriteShareGroupStateRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "WriteShareGroupStateRequest.GroupId", &self.group_id);
        out.structs(true, version, "WriteShareGroupStateRequest.Topics", &self.topics);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("WriteShareGroupStateRequest");
        let this = WriteShareGroupStateRequest {
            group_id: input.string(true, "GroupId"),
            topics: input.structs(true, version, "Topics"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for WriteShareGroupStateRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.topics = sample::vec(random, |random| WriteStateData::sample(version, random));
        this
    }
}
impl Message for WriteShareGroupStateRequest {
    const NAME: &'static str = "WriteShareGroupStateRequest";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: i16 = 0;
}
impl Request for WriteShareGroupStateRequest {
    const KEY: ApiKey = ApiKey::WRITE_SHARE_GROUP_STATE;
    type Response = super::write_share_group_state_response::WriteShareGroupStateResponse;
}
/// `WriteStateData` of `WriteShareGroupStateRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct WriteStateData {
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// Partitions: `[]PartitionData 0+`.
    pub partitions: Vec<PartitionData>,
}
impl Body for WriteStateData {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.uuid(self.topic_id);
        out.structs(true, version, "WriteStateData.Partitions", &self.partitions);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("WriteStateData");
        let this = WriteStateData { topic_id: input.uuid(), partitions: input.structs(true, version, "Partitions") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for WriteStateData {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_id = sample::uuid(random);
        this.partitions = sample::vec(random, |random| PartitionData::sample(version, random));
        this
    }
}
/// `PartitionData` of `WriteShareGroupStateRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq)]
pub struct PartitionData {
    /// Partition: `int32 0+`.
    pub partition: i32,
    /// StateEpoch: `int32 0+`.
    pub state_epoch: i32,
    /// LeaderEpoch: `int32 0+`.
    pub leader_epoch: i32,
    /// StartOffset: `int64 0+`.
    pub start_offset: i64,
    /// DeliveryCompleteCount: `int32 1+ default=-1 ignorable`.
    pub delivery_complete_count: i32,
    /// StateBatches: `[]StateBatch 0+`.
    pub state_batches: Vec<StateBatch>,
}
impl Default for PartitionData {
    fn default() -> Self {
        PartitionData {
            partition: 0,
            state_epoch: 0,
            leader_epoch: 0,
            start_offset: 0,
            delivery_complete_count: -1,
            state_batches: Default::default(),
        }
    }
}
impl Body for PartitionData {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.partition);
        out.i32(self.state_epoch);
        out.i32(self.leader_epoch);
        out.i64(self.start_offset);
        if version >= 1 {
            out.i32(self.delivery_complete_count);
        }
        out.structs(true, version, "PartitionData.StateBatches", &self.state_batches);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("PartitionData");
        let this = PartitionData {
            partition: input.i32(),
            state_epoch: input.i32(),
            leader_epoch: input.i32(),
            start_offset: input.i64(),
            delivery_complete_count: if version >= 1 { input.i32() } else { -1 },
            state_batches: input.structs(true, version, "StateBatches"),
        };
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
        this.leader_epoch = sample::bits(random) as i32;
        this.start_offset = sample::bits(random) as i64;
        if version >= 1 {
            this.delivery_complete_count = sample::bits(random) as i32;
        }
        this.state_batches = sample::vec(random, |random| StateBatch::sample(version, random));
        this
    }
}
/// `StateBatch` of `WriteShareGroupStateRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct StateBatch {
    /// FirstOffset: `int64 0+`.
    pub first_offset: i64,
    /// LastOffset: `int64 0+`.
    pub last_offset: i64,
    /// DeliveryState: `int8 0+`.
    pub delivery_state: i8,
    /// DeliveryCount: `int16 0+`.
    pub delivery_count: i16,
}
impl Body for StateBatch {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i64(self.first_offset);
        out.i64(self.last_offset);
        out.i8(self.delivery_state);
        out.i16(self.delivery_count);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("StateBatch");
        let this = StateBatch {
            first_offset: input.i64(),
            last_offset: input.i64(),
            delivery_state: input.i8(),
            delivery_count: input.i16(),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for StateBatch {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.first_offset = sample::bits(random) as i64;
        this.last_offset = sample::bits(random) as i64;
        this.delivery_state = sample::bits(random) as i8;
        this.delivery_count = sample::bits(random) as i16;
        this
    }
}
