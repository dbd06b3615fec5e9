//! `ConsumerGroupPartitionMetadataValue`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ConsumerGroupPartitionMetadataValue` of `ConsumerGroupPartitionMetadataValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ConsumerGroupPartitionMetadataValue {
    /// Topics: `[]TopicMetadata 0+`.
    pub topics: Vec<TopicMetadata>,
}
impl Body for ConsumerGroupPartitionMetadataValue {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.structs(true, version, "ConsumerGroupPartitionMetadataValue.Topics", &self.topics);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ConsumerGroupPartitionMetadataValue");
        let this = ConsumerGroupPartitionMetadataValue { topics: input.structs(true, version, "Topics") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ConsumerGroupPartitionMetadataValue {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topics = sample::vec(random, |random| TopicMetadata::sample(version, random));
        this
    }
}
impl Message for ConsumerGroupPartitionMetadataValue {
    const NAME: &'static str = "ConsumerGroupPartitionMetadataValue";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
/// `TopicMetadata` of `ConsumerGroupPartitionMetadataValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TopicMetadata {
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// TopicName: `string 0+`.
    pub topic_name: String,
    /// NumPartitions: `int32 0+`.
    pub num_partitions: i32,
    /// PartitionMetadata: `[]PartitionMetadata 0+`.
    pub partition_metadata: Vec<PartitionMetadata>,
}
impl Body for TopicMetadata {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.uuid(self.topic_id);
        out.string(true, "TopicMetadata.TopicName", &self.topic_name);
        out.i32(self.num_partitions);
        out.structs(true, version, "TopicMetadata.PartitionMetadata", &self.partition_metadata);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TopicMetadata");
        let this = TopicMetadata {
            topic_id: input.uuid(),
            topic_name: input.string(true, "TopicName"),
            num_partitions: input.i32(),
            partition_metadata: input.structs(true, version, "PartitionMetadata"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for TopicMetadata {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_id = sample::uuid(random);
        this.topic_name = sample::string(random);
        this.num_partitions = sample::bits(random) as i32;
        this.partition_metadata = sample::vec(random, |random| PartitionMetadata::sample(version, random));
        this
    }
}
/// `PartitionMetadata` of `ConsumerGroupPartitionMetadataValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct PartitionMetadata {
    /// Partition: `int32 0+`.
    pub partition: i32,
    /// Racks: `[]string 0+`.
    pub racks: Vec<String>,
}
impl Body for PartitionMetadata {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.partition);
        out.strings(true, "PartitionMetadata.Racks", &self.racks);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("PartitionMetadata");
        let this = PartitionMetadata { partition: input.i32(), racks: input.strings(true, "Racks") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for PartitionMetadata {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.partition = sample::bits(random) as i32;
        this.racks = sample::vec(random, |random| sample::string(random));
        this
    }
}
