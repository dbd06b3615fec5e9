//! `DescribeShareGroupOffsetsResponse`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message};
/// `DescribeShareGroupOffsetsResponse` of `DescribeShareGroupOffsetsResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct DescribeShareGroupOffsetsResponse {
    /// ThrottleTimeMs: `int32 0+`.
    pub throttle_time_ms: i32,
    /// Groups: `[]DescribeShareGroupOffsetsResponseGroup 0+`.
    pub groups: Vec<DescribeShareGroupOffsetsResponseGroup>,
}
impl Body for DescribeShareGroupOffsetsResponse {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.throttle_time_ms);
        out.structs(true, version, "DescribeShareGroupOffsetsResponse.Groups", &self.groups);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("DescribeShareGroupOffsetsResponse");
        let this = DescribeShareGroupOffsetsResponse {
            throttle_time_ms: input.i32(),
            groups: input.structs(true, version, "Groups"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for DescribeShareGroupOffsetsResponse {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.throttle_time_ms = sample::bits(random) as i32;
        this.groups = sample::vec(random, |random| DescribeShareGroupOffsetsResponseGroup::sample(version, random));
        this
    }
}
impl Message for DescribeShareGroupOffsetsResponse {
    const NAME: &'static str = "DescribeShareGroupOffsetsResponse";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: i16 = 0;
    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
}
/// `DescribeShareGroupOffsetsResponseGroup` of `DescribeShareGroupOffsetsResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct DescribeShareGroupOffsetsResponseGroup {
    /// GroupId: `string 0+`.
    pub group_id: String,
    /// Topics: `[]DescribeShareGroupOffsetsResponseTopic 0+`.
    pub topics: Vec<DescribeShareGroupOffsetsResponseTopic>,
    /// ErrorCode: `int16 0+`.
    pub error_code: i16,
    /// ErrorMessage: `string 0+ null=0+ default=null`.
    pub error_message: Option<String>,
}
impl Body for DescribeShareGroupOffsetsResponseGroup {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "DescribeShareGroupOffsetsResponseGroup.GroupId", &self.group_id);
        out.structs(true, version, "DescribeShareGroupOffsetsResponseGroup.Topics", &self.topics);
        out.error_code(self.error_code);
        out.opt_string(
            true,
            true,
            "DescribeShareGroupOffsetsResponseGroup.ErrorMessage",
            self.error_message.as_deref(),
        );
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("DescribeShareGroupOffsetsResponseGroup");
        let this = DescribeShareGroupOffsetsResponseGroup {
            group_id: input.string(true, "GroupId"),
            topics: input.structs(true, version, "Topics"),
            error_code: input.i16(),
            error_message: input.opt_string(true, true, "ErrorMessage"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for DescribeShareGroupOffsetsResponseGroup {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.topics = sample::vec(random, |random| DescribeShareGroupOffsetsResponseTopic::sample(version, random));
        this.error_code = sample::bits(random) as i16;
        this.error_message = sample::nullable(random, true, |random| sample::string(random));
        this
    }
}
/// `DescribeShareGroupOffsetsResponseTopic` of `DescribeShareGroupOffsetsResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct DescribeShareGroupOffsetsResponseTopic {
    /// TopicName: `string 0+`.
    pub topic_name: String,
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// Partitions: `[]DescribeShareGroupOffsetsResponsePartition 0+`.
    pub partitions: Vec<DescribeShareGroupOffsetsResponsePartition>,
}
impl Body for DescribeShareGroupOffsetsResponseTopic {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "DescribeShareGroupOffsetsResponseTopic.TopicName", &self.topic_name);
        out.uuid(self.topic_id);
        out.structs(true, version, "DescribeShareGroupOffsetsResponseTopic.Partitions", &self.partitions);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("DescribeShareGroupOffsetsResponseTopic");
        let this = DescribeShareGroupOffsetsResponseTopic {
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
impl Sample for DescribeShareGroupOffsetsResponseTopic {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_name = sample::string(random);
        this.topic_id = sample::uuid(random);
        this.partitions =
            sample::vec(random, |random| DescribeShareGroupOffsetsResponsePartition::sample(version, random));
        this
    }
}
/// `DescribeShareGroupOffsetsResponsePartition` of `DescribeShareGroupOffsetsResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq)]
pub struct DescribeShareGroupOffsetsResponsePartition {
    /// PartitionIndex: `int32 0+`.
    pub partition_index: i32,
    /// StartOffset: `int64 0+`.
    pub start_offset: i64,
    /// LeaderEpoch: `int32 0+`.
    pub leader_epoch: i32,
    /// Lag: `int64 1+ default=-1 ignorable`.
    pub lag: i64,
    /// ErrorCode: `int16 0+`.
    pub error_code: i16,
    /// ErrorMessage: `string 0+ null=0+ default=null`.
    pub error_message: Option<String>,
}
impl Default for DescribeShareGroupOffsetsResponsePartition {
    fn default() -> Self {
        DescribeShareGroupOffsetsResponsePartition {
            partition_index: 0,
            start_offset: 0,
            leader_epoch: 0,
            lag: -1,
            error_code: 0,
            error_message: None,
        }
    }
}
impl Body for DescribeShareGroupOffsetsResponsePartition {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.partition_index);
        out.i64(self.start_offset);
        out.i32(self.leader_epoch);
        if version >= 1 {
            out.i64(self.lag);
        }
        out.error_code(self.error_code);
        out.opt_string(
            true,
            true,
            "DescribeShareGroupOffsetsResponsePartition.ErrorMessage",
            self.error_message.as_deref(),
        );
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("DescribeShareGroupOffsetsResponsePartition");
        let this = DescribeShareGroupOffsetsResponsePartition {
            partition_index: input.i32(),
            start_offset: input.i64(),
            leader_epoch: input.i32(),
            lag: if version >= 1 { input.i64() } else { -1 },
            error_code: input.i16(),
            error_message: input.opt_string(true, true, "ErrorMessage"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for DescribeShareGroupOffsetsResponsePartition {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.partition_index = sample::bits(random) as i32;
        this.start_offset = sample::bits(random) as i64;
        this.leader_epoch = sample::bits(random) as i32;
        if version >= 1 {
            this.lag = sample::bits(random) as i64;
        }
        this.error_code = sample::bits(random) as i16;
        this.error_message = sample::nullable(random, true, |random| sample::string(random));
        this
    }
}
