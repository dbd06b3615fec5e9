//! `StreamsGroupTopologyDescriptionUpdateRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `StreamsGroupTopologyDescriptionUpdateRequest` of `StreamsGroupTopologyDescriptionUpdateRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct StreamsGroupTopologyDescriptionUpdateRequest {
    /// GroupId: `string 0+`.
    pub group_id: String,
    /// MemberId: `string 0+`.
    pub member_id: String,
    /// TopologyEpoch: `int32 0+`.
    pub topology_epoch: i32,
    /// TopologyDescription: `TopologyDescription 0+`.
    pub topology_description: TopologyDescription,
}
impl Body for StreamsGroupTopologyDescriptionUpdateRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "StreamsGroupTopologyDescriptionUpdateRequest.GroupId", &self.group_id);
        out.string(true, "StreamsGroupTopologyDescriptionUpdateRequest.MemberId", &self.member_id);
        out.i32(self.topology_epoch);
        self.topology_description.write(version, out);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("StreamsGroupTopologyDescriptionUpdateRequest");
        let this = StreamsGroupTopologyDescriptionUpdateRequest {
            group_id: input.string(true, "GroupId"),
            member_id: input.string(true, "MemberId"),
            topology_epoch: input.i32(),
            topology_description: TopologyDescription::read(version, input),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for StreamsGroupTopologyDescriptionUpdateRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.member_id = sample::string(random);
        this.topology_epoch = sample::bits(random) as i32;
        this.topology_description = TopologyDescription::sample(version, random);
        this
    }
}
impl Message for StreamsGroupTopologyDescriptionUpdateRequest {
    const NAME: &'static str = "StreamsGroupTopologyDescriptionUpdateRequest";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
impl Request for StreamsGroupTopologyDescriptionUpdateRequest {
    const KEY: ApiKey = ApiKey::STREAMS_GROUP_TOPOLOGY_DESCRIPTION_UPDATE;
    type Response =
        super::streams_group_topology_description_update_response::StreamsGroupTopologyDescriptionUpdateResponse;
}
/// `TopologyDescription` of `StreamsGroupTopologyDescriptionUpdateRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TopologyDescription {
    /// Subtopologies: `[]TopologyDescriptionSubtopology 0+`.
    pub subtopologies: Vec<TopologyDescriptionSubtopology>,
    /// GlobalStores: `[]TopologyDescriptionGlobalStore 0+`.
    pub global_stores: Vec<TopologyDescriptionGlobalStore>,
}
impl Body for TopologyDescription {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.structs(true, version, "TopologyDescription.Subtopologies", &self.subtopologies);
        out.structs(true, version, "TopologyDescription.GlobalStores", &self.global_stores);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TopologyDescription");
        let this = TopologyDescription {
            subtopologies: input.structs(true, version, "Subtopologies"),
            global_stores: input.structs(true, version, "GlobalStores"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for TopologyDescription {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.subtopologies = sample::vec(random, |random| TopologyDescriptionSubtopology::sample(version, random));
        this.global_stores = sample::vec(random, |random| TopologyDescriptionGlobalStore::sample(version, random));
        this
    }
}
/// `TopologyDescriptionSubtopology` of `StreamsGroupTopologyDescriptionUpdateRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TopologyDescriptionSubtopology {
    /// SubtopologyId: `string 0+`.
    pub subtopology_id: String,
    /// Nodes: `[]TopologyDescriptionNode 0+`.
    pub nodes: Vec<TopologyDescriptionNode>,
}
impl Body for TopologyDescriptionSubtopology {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "TopologyDescriptionSubtopology.SubtopologyId", &self.subtopology_id);
        out.structs(true, version, "TopologyDescriptionSubtopology.Nodes", &self.nodes);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TopologyDescriptionSubtopology");
        let this = TopologyDescriptionSubtopology {
            subtopology_id: input.string(true, "SubtopologyId"),
            nodes: input.structs(true, version, "Nodes"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for TopologyDescriptionSubtopology {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.subtopology_id = sample::string(random);
        this.nodes = sample::vec(random, |random| TopologyDescriptionNode::sample(version, random));
        this
    }
}
/// `TopologyDescriptionNode` of `StreamsGroupTopologyDescriptionUpdateRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TopologyDescriptionNode {
    /// Name: `string 0+`.
    pub name: String,
    /// NodeType: `int8 0+`.
    pub node_type: i8,
    /// SourceTopics: `[]string 0+`.
    pub source_topics: Vec<String>,
    /// SinkTopic: `string 0+ null=0+ default=null`.
    pub sink_topic: Option<String>,
    /// Stores: `[]string 0+`.
    pub stores: Vec<String>,
    /// Successors: `[]string 0+`.
    pub successors: Vec<String>,
}
impl Body for TopologyDescriptionNode {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "TopologyDescriptionNode.Name", &self.name);
        out.i8(self.node_type);
        out.strings(true, "TopologyDescriptionNode.SourceTopics", &self.source_topics);
        out.opt_string(true, true, "TopologyDescriptionNode.SinkTopic", self.sink_topic.as_deref());
        out.strings(true, "TopologyDescriptionNode.Stores", &self.stores);
        out.strings(true, "TopologyDescriptionNode.Successors", &self.successors);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TopologyDescriptionNode");
        let this = TopologyDescriptionNode {
            name: input.string(true, "Name"),
            node_type: input.i8(),
            source_topics: input.strings(true, "SourceTopics"),
            sink_topic: input.opt_string(true, true, "SinkTopic"),
            stores: input.strings(true, "Stores"),
            successors: input.strings(true, "Successors"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for TopologyDescriptionNode {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.name = sample::string(random);
        this.node_type = sample::bits(random) as i8;
        this.source_topics = sample::vec(random, |random| sample::string(random));
        this.sink_topic = sample::nullable(random, true, |random| sample::string(random));
        this.stores = sample::vec(random, |random| sample::string(random));
        this.successors = sample::vec(random, |random| sample::string(random));
        this
    }
}
/// `TopologyDescriptionGlobalStore` of `StreamsGroupTopologyDescriptionUpdateRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TopologyDescriptionGlobalStore {
    /// Source: `TopologyDescriptionNode 0+`.
    pub source: TopologyDescriptionNode,
    /// Processor: `TopologyDescriptionNode 0+`.
    pub processor: TopologyDescriptionNode,
}
impl Body for TopologyDescriptionGlobalStore {
    fn write(&self, version: i16, out: &mut Encoder) {
        self.source.write(version, out);
        self.processor.write(version, out);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TopologyDescriptionGlobalStore");
        let this = TopologyDescriptionGlobalStore {
            source: TopologyDescriptionNode::read(version, input),
            processor: TopologyDescriptionNode::read(version, input),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for TopologyDescriptionGlobalStore {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.source = TopologyDescriptionNode::sample(version, random);
        this.processor = TopologyDescriptionNode::sample(version, random);
        this
    }
}
