//! `ShareGroupStatePartitionMetadataValue`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ShareGroupStatePartitionMetadataValue` of `ShareGroupStatePartitionMetadataValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ShareGroupStatePartitionMetadataValue {
    /// InitializingTopics: `[]TopicPartitionsInfo 0+`.
    pub initializing_topics: Vec<TopicPartitionsInfo>,
    /// InitializedTopics: `[]TopicPartitionsInfo 0+`.
    pub initialized_topics: Vec<TopicPartitionsInfo>,
    /// DeletingTopics: `[]TopicInfo 0+`.
    pub deleting_topics: Vec<TopicInfo>,
}
impl Body for ShareGroupStatePartitionMetadataValue {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.structs(
            true,
            version,
            "ShareGroupStatePartitionMetadataValue.InitializingTopics",
            &self.initializing_topics,
        );
        out.structs(true, version, "ShareGroupStatePartitionMetadataValue.InitializedTopics", &self.initialized_topics);
        out.structs(true, version, "ShareGroupStatePartitionMetadataValue.DeletingTopics", &self.deleting_topics);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ShareGroupStatePartitionMetadataValue");
        let this = ShareGroupStatePartitionMetadataValue {
            initializing_topics: input.structs(true, version, "InitializingTopics"),
            initialized_topics: input.structs(true, version, "InitializedTopics"),
            deleting_topics: input.structs(true, version, "DeletingTopics"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ShareGroupStatePartitionMetadataValue {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.initializing_topics = sample::vec(random, |random| TopicPartitionsInfo::sample(version, random));
        this.initialized_topics = sample::vec(random, |random| TopicPartitionsInfo::sample(version, random));
        this.deleting_topics = sample::vec(random, |random| TopicInfo::sample(version, random));
        this
    }
}
impl Message for ShareGroupStatePartitionMetadataValue {
    const NAME: &'static str = "ShareGroupStatePartitionMetadataValue";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
/// `TopicPartitionsInfo` of `ShareGroupStatePartitionMetadataValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TopicPartitionsInfo {
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// TopicName: `string 0+`.
    pub topic_name: String,
    /// Partitions: `[]int32 0+`.
    pub partitions: Vec<i32>,
}
impl Body for TopicPartitionsInfo {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.uuid(self.topic_id);
        out.string(true, "TopicPartitionsInfo.TopicName", &self.topic_name);
        out.array(true, "TopicPartitionsInfo.Partitions", &self.partitions, Encoder::i32);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TopicPartitionsInfo");
        let this = TopicPartitionsInfo {
            topic_id: input.uuid(),
            topic_name: input.string(true, "TopicName"),
            partitions: input.array(true, "Partitions", Decoder::i32),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for TopicPartitionsInfo {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_id = sample::uuid(random);
        this.topic_name = sample::string(random);
        this.partitions = sample::vec(random, |random| sample::bits(random) as i32);
        this
    }
}
/// `TopicInfo` of `ShareGroupStatePartitionMetadataValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TopicInfo {
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// TopicName: `string 0+`.
    pub topic_name: String,
}
impl Body for TopicInfo {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.uuid(self.topic_id);
        out.string(true, "TopicInfo.TopicName", &self.topic_name);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TopicInfo");
        let this = TopicInfo { topic_id: input.uuid(), topic_name: input.string(true, "TopicName") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for TopicInfo {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_id = sample::uuid(random);
        this.topic_name = sample::string(random);
        this
    }
}
