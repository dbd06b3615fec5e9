//! `StreamsGroupHeartbeatRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `StreamsGroupHeartbeatRequest` of `StreamsGroupHeartbeatRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq)]
pub struct StreamsGroupHeartbeatRequest {
    /// GroupId: `string 0+`.
    pub group_id: String,
    /// MemberId: `string 0+`.
    pub member_id: String,
    /// MemberEpoch: `int32 0+`.
    pub member_epoch: i32,
    /// EndpointInformationEpoch: `int32 0+`.
    pub endpoint_information_epoch: i32,
    /// InstanceId: `string 0+ null=0+ default=null`.
    pub instance_id: Option<String>,
    /// RackId: `string 0+ null=0+ default=null`.
    pub rack_id: Option<String>,
    /// RebalanceTimeoutMs: `int32 0+ default=-1`.
    pub rebalance_timeout_ms: i32,
    /// Topology: `Topology 0+ null=0+ default=null`.
    pub topology: Option<Topology>,
    /// ActiveTasks: `[]TaskIds 0+ null=0+ default=null`.
    pub active_tasks: Option<Vec<TaskIds>>,
    /// StandbyTasks: `[]TaskIds 0+ null=0+ default=null`.
    pub standby_tasks: Option<Vec<TaskIds>>,
    /// WarmupTasks: `[]TaskIds 0+ null=0+ default=null`.
    pub warmup_tasks: Option<Vec<TaskIds>>,
    /// ProcessId: `string 0+ null=0+ default=null`.
    pub process_id: Option<String>,
    /// UserEndpoint: `Endpoint 0+ null=0+ default=null`.
    pub user_endpoint: Option<Endpoint>,
    /// ClientTags: `[]KeyValue 0+ null=0+ default=null`.
    pub client_tags: Option<Vec<KeyValue>>,
    /// TaskOffsets: `[]TaskOffset 0+ null=0+ default=null`.
    pub task_offsets: Option<Vec<TaskOffset>>,
    /// TaskEndOffsets: `[]TaskOffset 0+ null=0+ default=null`.
    pub task_end_offsets: Option<Vec<TaskOffset>>,
    /// ShutdownApplication: `bool 0+ default=false`.
    pub shutdown_application: bool,
}
impl Default for StreamsGroupHeartbeatRequest {
    fn default() -> Self {
        StreamsGroupHeartbeatRequest {
            group_id: Default::default(),
            member_id: Default::default(),
            member_epoch: 0,
            endpoint_information_epoch: 0,
            instance_id: None,
            rack_id: None,
            rebalance_timeout_ms: -1,
            topology: None,
            active_tasks: None,
            standby_tasks: None,
            warmup_tasks: None,
            process_id: None,
            user_endpoint: None,
            client_tags: None,
            task_offsets: None,
            task_end_offsets: None,
            shutdown_application: false,
        }
    }
}
impl Body for StreamsGroupHeartbeatRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "StreamsGroupHeartbeatRequest.GroupId", &self.group_id);
        out.string(true, "StreamsGroupHeartbeatRequest.MemberId", &self.member_id);
        out.i32(self.member_epoch);
        out.i32(self.endpoint_information_epoch);
        out.opt_string(true, true, "StreamsGroupHeartbeatRequest.InstanceId", self.instance_id.as_deref());
        out.opt_string(true, true, "StreamsGroupHeartbeatRequest.RackId", self.rack_id.as_deref());
        out.i32(self.rebalance_timeout_ms);
        out.opt_struct(true, version, "StreamsGroupHeartbeatRequest.Topology", self.topology.as_ref());
        out.opt_structs(true, true, version, "StreamsGroupHeartbeatRequest.ActiveTasks", self.active_tasks.as_deref());
        out.opt_structs(
            true,
            true,
            version,
            "StreamsGroupHeartbeatRequest.StandbyTasks",
            self.standby_tasks.as_deref(),
        );
        out.opt_structs(true, true, version, "StreamsGroupHeartbeatRequest.WarmupTasks", self.warmup_tasks.as_deref());
        out.opt_string(true, true, "StreamsGroupHeartbeatRequest.ProcessId", self.process_id.as_deref());
        out.opt_struct(true, version, "StreamsGroupHeartbeatRequest.UserEndpoint", self.user_endpoint.as_ref());
        out.opt_structs(true, true, version, "StreamsGroupHeartbeatRequest.ClientTags", self.client_tags.as_deref());
        out.opt_structs(true, true, version, "StreamsGroupHeartbeatRequest.TaskOffsets", self.task_offsets.as_deref());
        out.opt_structs(
            true,
            true,
            version,
            "StreamsGroupHeartbeatRequest.TaskEndOffsets",
            self.task_end_offsets.as_deref(),
        );
        out.bool(self.shutdown_application);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("StreamsGroupHeartbeatRequest");
        let this = StreamsGroupHeartbeatRequest {
            group_id: input.string(true, "GroupId"),
            member_id: input.string(true, "MemberId"),
            member_epoch: input.i32(),
            endpoint_information_epoch: input.i32(),
            instance_id: input.opt_string(true, true, "InstanceId"),
            rack_id: input.opt_string(true, true, "RackId"),
            rebalance_timeout_ms: input.i32(),
            topology: input.opt_struct(true, version, "Topology"),
            active_tasks: input.opt_structs(true, true, version, "ActiveTasks"),
            standby_tasks: input.opt_structs(true, true, version, "StandbyTasks"),
            warmup_tasks: input.opt_structs(true, true, version, "WarmupTasks"),
            process_id: input.opt_string(true, true, "ProcessId"),
            user_endpoint: input.opt_struct(true, version, "UserEndpoint"),
            client_tags: input.opt_structs(true, true, version, "ClientTags"),
            task_offsets: input.opt_structs(true, true, version, "TaskOffsets"),
            task_end_offsets: input.opt_structs(true, true, version, "TaskEndOffsets"),
            shutdown_application: input.bool(),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for StreamsGroupHeartbeatRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.member_id = sample::string(random);
        this.member_epoch = sample::bits(random) as i32;
        this.endpoint_information_epoch = sample::bits(random) as i32;
        this.instance_id = sample::nullable(random, true, |random| sample::string(random));
        this.rack_id = sample::nullable(random, true, |random| sample::string(random));
        this.rebalance_timeout_ms = sample::bits(random) as i32;
        this.topology = sample::nullable(random, true, |random| Topology::sample(version, random));
        this.active_tasks =
            sample::nullable(random, true, |random| sample::vec(random, |random| TaskIds::sample(version, random)));
        this.standby_tasks =
            sample::nullable(random, true, |random| sample::vec(random, |random| TaskIds::sample(version, random)));
        this.warmup_tasks =
            sample::nullable(random, true, |random| sample::vec(random, |random| TaskIds::sample(version, random)));
        this.process_id = sample::nullable(random, true, |random| sample::string(random));
        this.user_endpoint = sample::nullable(random, true, |random| Endpoint::sample(version, random));
        this.client_tags =
            sample::nullable(random, true, |random| sample::vec(random, |random| KeyValue::sample(version, random)));
        this.task_offsets =
            sample::nullable(random, true, |random| sample::vec(random, |random| TaskOffset::sample(version, random)));
        this.task_end_offsets =
            sample::nullable(random, true, |random| sample::vec(random, |random| TaskOffset::sample(version, random)));
        this.shutdown_application = random() & 1 == 1;
        this
    }
}
impl Message for StreamsGroupHeartbeatRequest {
    const NAME: &'static str = "StreamsGroupHeartbeatRequest";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: i16 = 0;
}
impl Request for StreamsGroupHeartbeatRequest {
    const KEY: ApiKey = ApiKey::STREAMS_GROUP_HEARTBEAT;
    type Response = super::streams_group_heartbeat_response::StreamsGroupHeartbeatResponse;
}
/// `Topology` of `StreamsGroupHeartbeatRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Topology {
    /// Epoch: `int32 0+`.
    pub epoch: i32,
    /// Subtopologies: `[]Subtopology 0+`.
    pub subtopologies: Vec<Subtopology>,
}
impl Body for Topology {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.epoch);
        out.structs(true, version, "Topology.Subtopologies", &self.subtopologies);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("Topology");
        let this = Topology { epoch: input.i32(), subtopologies: input.structs(true, version, "Subtopologies") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for Topology {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.epoch = sample::bits(random) as i32;
        this.subtopologies = sample::vec(random, |random| Subtopology::sample(version, random));
        this
    }
}
/// `Subtopology` of `StreamsGroupHeartbeatRequest`, versions 0–1.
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
/// `CopartitionGroup` of `StreamsGroupHeartbeatRequest`, versions 0–1.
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
/// `KeyValue` of `StreamsGroupHeartbeatRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct KeyValue {
    /// Key: `string 0+`.
    pub key: String,
    /// Value: `string 0+`.
    pub value: String,
}
impl Body for KeyValue {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "KeyValue.Key", &self.key);
        out.string(true, "KeyValue.Value", &self.value);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("KeyValue");
        let this = KeyValue { key: input.string(true, "Key"), value: input.string(true, "Value") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for KeyValue {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.key = sample::string(random);
        this.value = sample::string(random);
        this
    }
}
/// `TopicInfo` of `StreamsGroupHeartbeatRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TopicInfo {
    /// Name: `string 0+`.
    pub name: String,
    /// Partitions: `int32 0+`.
    pub partitions: i32,
    /// ReplicationFactor: `int16 0+`.
    pub replication_factor: i16,
    /// TopicConfigs: `[]KeyValue 0+`.
    pub topic_configs: Vec<KeyValue>,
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
        this.topic_configs = sample::vec(random, |random| KeyValue::sample(version, random));
        this
    }
}
/// `Endpoint` of `StreamsGroupHeartbeatRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Endpoint {
    /// Host: `string 0+`.
    pub host: String,
    /// Port: `uint16 0+`.
    pub port: u16,
}
impl Body for Endpoint {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "Endpoint.Host", &self.host);
        out.u16(self.port);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("Endpoint");
        let this = Endpoint { host: input.string(true, "Host"), port: input.u16() };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for Endpoint {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.host = sample::string(random);
        this.port = sample::bits(random) as u16;
        this
    }
}
/// `TaskOffset` of `StreamsGroupHeartbeatRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TaskOffset {
    /// SubtopologyId: `string 0+`.
    pub subtopology_id: String,
    /// Partition: `int32 0+`.
    pub partition: i32,
    /// Offset: `int64 0+`.
    pub offset: i64,
}
impl Body for TaskOffset {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "TaskOffset.SubtopologyId", &self.subtopology_id);
        out.i32(self.partition);
        out.i64(self.offset);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TaskOffset");
        let this = TaskOffset {
            subtopology_id: input.string(true, "SubtopologyId"),
            partition: input.i32(),
            offset: input.i64(),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for TaskOffset {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.subtopology_id = sample::string(random);
        this.partition = sample::bits(random) as i32;
        this.offset = sample::bits(random) as i64;
        this
    }
}
/// `TaskIds` of `StreamsGroupHeartbeatRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TaskIds {
    /// SubtopologyId: `string 0+`.
    pub subtopology_id: String,
    /// Partitions: `[]int32 0+`.
    pub partitions: Vec<i32>,
}
impl Body for TaskIds {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "TaskIds.SubtopologyId", &self.subtopology_id);
        out.array(true, "TaskIds.Partitions", &self.partitions, Encoder::i32);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TaskIds");
        let this = TaskIds {
            subtopology_id: input.string(true, "SubtopologyId"),
            partitions: input.array(true, "Partitions", Decoder::i32),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for TaskIds {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.subtopology_id = sample::string(random);
        this.partitions = sample::vec(random, |random| sample::bits(random) as i32);
        this
    }
}
