//! `StreamsGroupTopologyValue`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `StreamsGroupTopologyValue` of `StreamsGroupTopologyValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct StreamsGroupTopologyValue {
    /// Epoch: `int32 0+`.
    pub epoch: i32,
    /// Subtopologies: `[]Subtopology 0+`.
    pub subtopologies: Vec<Subtopology>,
}
impl Body for StreamsGroupTopologyValue {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.epoch);
        out.structs(true, version, "StreamsGroupTopologyValue.Subtopologies", &self.subtopologies);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("StreamsGroupTopologyValue");
        let this = StreamsGroupTopologyValue {
            epoch: input.i32(),
            subtopologies: input.structs(true, version, "Subtopologies"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for StreamsGroupTopologyValue {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.epoch = sample::bits(random) as i32;
        this.subtopologies = sample::vec(random, |random| Subtopology::sample(version, random));
        this
    }
}
impl Message for StreamsGroupTopologyValue {
    const NAME: &'static str = "StreamsGroupTopologyValue";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
/// `Subtopology` of `StreamsGroupTopologyValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Subtopology {
    /// SubtopologyId: `string 0+`.
    pub subtopology_id: String,
    /// SourceTopics: `[]string 0+`.
    pub source_topics: Vec<String>,
    /// SourceTopicRegex: `[]string 0+`.
    pub source_topic_regex: Vec<String>,
    /// StateChangelogTopics: `[]TopicInfo 0+`.
    pub state_changelog_topics: Vec<TopicInfo>,
    /// RepartitionSinkTopics: `[]string 0+`.
    pub repartition_sink_topics: Vec<String>,
    /// RepartitionSourceTopics: `[]TopicInfo 0+`.
    pub repartition_source_topics: Vec<TopicInfo>,
    /// CopartitionGroups: `[]CopartitionGroup 0+`.
    pub copartition_groups: Vec<CopartitionGroup>,
}
impl Body for Subtopology {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "Subtopology.SubtopologyId", &self.subtopology_id);
        out.strings(true, "Subtopology.SourceTopics", &self.source_topics);
        out.strings(true, "Subtopology.SourceTopicRegex", &self.source_topic_regex);
        out.structs(true, version, "Subtopology.StateChangelogTopics", &self.state_changelog_topics);
        out.strings(true, "Subtopology.RepartitionSinkTopics", &self.repartition_sink_topics);
        out.structs(true, version, "Subtopology.RepartitionSourceTopics", &self.repartition_source_topics);
        out.structs(true, version, "Subtopology.CopartitionGroups", &self.copartition_groups);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("Subtopology");
        let this = Subtopology {
            subtopology_id: input.string(true, "SubtopologyId"),
            source_topics: input.strings(true, "SourceTopics"),
            source_topic_regex: input.strings(true, "SourceTopicRegex"),
            state_changelog_topics: input.structs(true, version, "StateChangelogTopics"),
            repartition_sink_topics: input.strings(true, "RepartitionSinkTopics"),
            repartition_source_topics: input.structs(true, version, "RepartitionSourceTopics"),
            copartition_groups: input.structs(true, version, "CopartitionGroups"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for Subtopology {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.subtopology_id = sample::string(random);
        this.source_topics = sample::vec(random, |random| sample::string(random));
        this.source_topic_regex = sample::vec(random, |random| sample::string(random));
        this.state_changelog_topics = sample::vec(random, |random| TopicInfo::sample(version, random));
        this.repartition_sink_topics = sample::vec(random, |random| sample::string(random));
        this.repartition_source_topics = sample::vec(random, |random| TopicInfo::sample(version, random));
        this.copartition_groups = sample::vec(random, |random| CopartitionGroup::sample(version, random));
        this
    }
}
/// `CopartitionGroup` of `StreamsGroupTopologyValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct CopartitionGroup {
    /// SourceTopics: `[]int16 0+`.
    pub source_topics: Vec<i16>,
    /// SourceTopicRegex: `[]int16 0+`.
    pub source_topic_regex: Vec<i16>,
    /// RepartitionSourceTopics: `[]int16 0+`.
    pub repartition_source_topics: Vec<i16>,
}
impl Body for CopartitionGroup {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.array(true, "CopartitionGroup.SourceTopics", &self.source_topics, Encoder::i16);
        out.array(true, "CopartitionGroup.SourceTopicRegex", &self.source_topic_regex, Encoder::i16);
        out.array(true, "CopartitionGroup.RepartitionSourceTopics", &self.repartition_source_topics, Encoder::i16);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("CopartitionGroup");
        let this = CopartitionGroup {
            source_topics: input.array(true, "SourceTopics", Decoder::i16),
            source_topic_regex: input.array(true, "SourceTopicRegex", Decoder::i16),
            repartition_source_topics: input.array(true, "RepartitionSourceTopics", Decoder::i16),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for CopartitionGroup {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.source_topics = sample::vec(random, |random| sample::bits(random) as i16);
        this.source_topic_regex = sample::vec(random, |random| sample::bits(random) as i16);
        this.repartition_source_topics = sample::vec(random, |random| sample::bits(random) as i16);
        this
    }
}
/// `TopicConfig` of `StreamsGroupTopologyValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TopicConfig {
    /// key: `string 0+`.
    pub key: String,
    /// value: `string 0+`.
    pub value: String,
}
impl Body for TopicConfig {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "TopicConfig.key", &self.key);
        out.string(true, "TopicConfig.value", &self.value);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TopicConfig");
        let this = TopicConfig { key: input.string(true, "key"), value: input.string(true, "value") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for TopicConfig {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.key = sample::string(random);
        this.value = sample::string(random);
        this
    }
}
/// `TopicInfo` of `StreamsGroupTopologyValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TopicInfo {
    /// Name: `string 0+`.
    pub name: String,
    /// Partitions: `int32 0+`.
    pub partitions: i32,
    /// ReplicationFactor: `int16 0+`.
    pub replication_factor: i16,
    /// TopicConfigs: `[]TopicConfig 0+`.
    pub topic_configs: Vec<TopicConfig>,
}
impl Body for TopicInfo {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "TopicInfo.Name", &self.name);
        out.i32(self.partitions);
        out.i16(self.replication_factor);
        out.structs(true, version, "TopicInfo.TopicConfigs", &self.topic_configs);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TopicInfo");
        let this = TopicInfo {
            name: input.string(true, "Name"),
            partitions: input.i32(),
            replication_factor: input.i16(),
            topic_configs: input.structs(true, version, "TopicConfigs"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for TopicInfo {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.name = sample::string(random);
        this.partitions = sample::bits(random) as i32;
        this.replication_factor = sample::bits(random) as i16;
        this.topic_configs = sample::vec(random, |random| TopicConfig::sample(version, random));
        this
    }
}
