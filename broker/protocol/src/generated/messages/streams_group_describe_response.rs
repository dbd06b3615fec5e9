//! `StreamsGroupDescribeResponse`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `StreamsGroupDescribeResponse` of `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct StreamsGroupDescribeResponse {
    /// ThrottleTimeMs: `int32 0+`.
    pub throttle_time_ms: i32,
    /// Groups: `[]DescribedGroup 0+`.
    pub groups: Vec<DescribedGroup>,
}
impl Body for StreamsGroupDescribeResponse {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.throttle_time_ms);
        out.structs(true, version, "StreamsGroupDescribeResponse.Groups", &self.groups);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("StreamsGroupDescribeResponse");
        let this = StreamsGroupDescribeResponse {
            throttle_time_ms: input.i32(),
            groups: input.structs(true, version, "Groups"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for StreamsGroupDescribeResponse {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.throttle_time_ms = sample::bits(random) as i32;
        this.groups = sample::vec(random, |random| DescribedGroup::sample(version, random));
        this
    }
}
impl Message for StreamsGroupDescribeResponse {
    const NAME: &'static str = "StreamsGroupDescribeResponse";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: i16 = 0;
    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
}
/// `DescribedGroup` of `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq)]
pub struct DescribedGroup {
    /// ErrorCode: `int16 0+`.
    pub error_code: i16,
    /// ErrorMessage: `string 0+ null=0+ default=null`.
    pub error_message: Option<String>,
    /// GroupId: `string 0+`.
    pub group_id: String,
    /// GroupState: `string 0+`.
    pub group_state: String,
    /// GroupEpoch: `int32 0+`.
    pub group_epoch: i32,
    /// AssignmentEpoch: `int32 0+`.
    pub assignment_epoch: i32,
    /// Topology: `Topology 0+ null=0+ default=null`.
    pub topology: Option<Topology>,
    /// Members: `[]Member 0+`.
    pub members: Vec<Member>,
    /// AuthorizedOperations: `int32 0+ default=-2147483648`.
    pub authorized_operations: i32,
    /// TopologyDescription: `TopologyDescription 1+ null=1+ default=null`.
    pub topology_description: Option<TopologyDescription>,
    /// TopologyDescriptionStatus: `int8 1+ default=0`.
    pub topology_description_status: i8,
    /// AssignorName: `string 1+ null=1+ default=null ignorable`.
    pub assignor_name: Option<String>,
}
impl Default for DescribedGroup {
    fn default() -> Self {
        DescribedGroup {
            error_code: 0,
            error_message: None,
            group_id: Default::default(),
            group_state: Default::default(),
            group_epoch: 0,
            assignment_epoch: 0,
            topology: None,
            members: Default::default(),
            authorized_operations: -2147483648,
            topology_description: None,
            topology_description_status: 0,
            assignor_name: None,
        }
    }
}
impl Body for DescribedGroup {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.error_code(self.error_code);
        out.opt_string(true, true, "DescribedGroup.ErrorMessage", self.error_message.as_deref());
        out.string(true, "DescribedGroup.GroupId", &self.group_id);
        out.string(true, "DescribedGroup.GroupState", &self.group_state);
        out.i32(self.group_epoch);
        out.i32(self.assignment_epoch);
        out.opt_struct(true, version, "DescribedGroup.Topology", self.topology.as_ref());
        out.structs(true, version, "DescribedGroup.Members", &self.members);
        out.i32(self.authorized_operations);
        if version >= 1 {
            out.opt_struct(true, version, "DescribedGroup.TopologyDescription", self.topology_description.as_ref());
        } else if self.topology_description.is_some() {
            out.not_in_version("DescribedGroup.TopologyDescription", version);
        }
        if version >= 1 {
            out.i8(self.topology_description_status);
        } else if self.topology_description_status != 0 {
            out.not_in_version("DescribedGroup.TopologyDescriptionStatus", version);
        }
        if version >= 1 {
            out.opt_string(true, true, "DescribedGroup.AssignorName", self.assignor_name.as_deref());
        }
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("DescribedGroup");
        let this = DescribedGroup {
            error_code: input.i16(),
            error_message: input.opt_string(true, true, "ErrorMessage"),
            group_id: input.string(true, "GroupId"),
            group_state: input.string(true, "GroupState"),
            group_epoch: input.i32(),
            assignment_epoch: input.i32(),
            topology: input.opt_struct(true, version, "Topology"),
            members: input.structs(true, version, "Members"),
            authorized_operations: input.i32(),
            topology_description: if version >= 1 {
                input.opt_struct(true, version, "TopologyDescription")
            } else {
                None
            },
            topology_description_status: if version >= 1 { input.i8() } else { 0 },
            assignor_name: if version >= 1 { input.opt_string(true, true, "AssignorName") } else { None },
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for DescribedGroup {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.error_code = sample::bits(random) as i16;
        this.error_message = sample::nullable(random, true, |random| sample::string(random));
        this.group_id = sample::string(random);
        this.group_state = sample::string(random);
        this.group_epoch = sample::bits(random) as i32;
        this.assignment_epoch = sample::bits(random) as i32;
        this.topology = sample::nullable(random, true, |random| Topology::sample(version, random));
        this.members = sample::vec(random, |random| Member::sample(version, random));
        this.authorized_operations = sample::bits(random) as i32;
        if version >= 1 {
            this.topology_description =
                sample::nullable(random, true, |random| TopologyDescription::sample(version, random));
        }
        if version >= 1 {
            this.topology_description_status = sample::bits(random) as i8;
        }
        if version >= 1 {
            this.assignor_name = sample::nullable(random, true, |random| sample::string(random));
        }
        this
    }
}
/// `Topology` of `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Topology {
    /// Epoch: `int32 0+`.
    pub epoch: i32,
    /// Subtopologies: `[]Subtopology 0+ null=0+ default=null`.
    pub subtopologies: Option<Vec<Subtopology>>,
}
impl Body for Topology {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.epoch);
        out.opt_structs(true, true, version, "Topology.Subtopologies", self.subtopologies.as_deref());
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("Topology");
        let this =
            Topology { epoch: input.i32(), subtopologies: input.opt_structs(true, true, version, "Subtopologies") };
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
        this.subtopologies =
            sample::nullable(random, true, |random| sample::vec(random, |random| Subtopology::sample(version, random)));
        this
    }
}
/// `Subtopology` of `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Subtopology {
    /// SubtopologyId: `string 0+`.
    pub subtopology_id: String,
    /// SourceTopics: `[]string 0+`.
    pub source_topics: Vec<String>,
    /// RepartitionSinkTopics: `[]string 0+`.
    pub repartition_sink_topics: Vec<String>,
    /// StateChangelogTopics: `[]TopicInfo 0+`.
    pub state_changelog_topics: Vec<TopicInfo>,
    /// RepartitionSourceTopics: `[]TopicInfo 0+`.
    pub repartition_source_topics: Vec<TopicInfo>,
}
impl Body for Subtopology {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "Subtopology.SubtopologyId", &self.subtopology_id);
        out.strings(true, "Subtopology.SourceTopics", &self.source_topics);
        out.strings(true, "Subtopology.RepartitionSinkTopics", &self.repartition_sink_topics);
        out.structs(true, version, "Subtopology.StateChangelogTopics", &self.state_changelog_topics);
        out.structs(true, version, "Subtopology.RepartitionSourceTopics", &self.repartition_source_topics);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("Subtopology");
        let this = Subtopology {
            subtopology_id: input.string(true, "SubtopologyId"),
            source_topics: input.strings(true, "SourceTopics"),
            repartition_sink_topics: input.strings(true, "RepartitionSinkTopics"),
            state_changelog_topics: input.structs(true, version, "StateChangelogTopics"),
            repartition_source_topics: input.structs(true, version, "RepartitionSourceTopics"),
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
        this.repartition_sink_topics = sample::vec(random, |random| sample::string(random));
        this.state_changelog_topics = sample::vec(random, |random| TopicInfo::sample(version, random));
        this.repartition_source_topics = sample::vec(random, |random| TopicInfo::sample(version, random));
        this
    }
}
/// `Member` of `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Member {
    /// MemberId: `string 0+`.
    pub member_id: String,
    /// MemberEpoch: `int32 0+`.
    pub member_epoch: i32,
    /// InstanceId: `string 0+ null=0+ default=null`.
    pub instance_id: Option<String>,
    /// RackId: `string 0+ null=0+ default=null`.
    pub rack_id: Option<String>,
    /// ClientId: `string 0+`.
    pub client_id: String,
    /// ClientHost: `string 0+`.
    pub client_host: String,
    /// TopologyEpoch: `int32 0+`.
    pub topology_epoch: i32,
    /// ProcessId: `string 0+`.
    pub process_id: String,
    /// UserEndpoint: `Endpoint 0+ null=0+ default=null`.
    pub user_endpoint: Option<Endpoint>,
    /// ClientTags: `[]KeyValue 0+`.
    pub client_tags: Vec<KeyValue>,
    /// TaskOffsets: `[]TaskOffset 0+`.
    pub task_offsets: Vec<TaskOffset>,
    /// TaskEndOffsets: `[]TaskOffset 0+`.
    pub task_end_offsets: Vec<TaskOffset>,
    /// Assignment: `Assignment 0+`.
    pub assignment: Assignment,
    /// TargetAssignment: `Assignment 0+`.
    pub target_assignment: Assignment,
    /// IsClassic: `bool 0+`.
    pub is_classic: bool,
}
impl Body for Member {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "Member.MemberId", &self.member_id);
        out.i32(self.member_epoch);
        out.opt_string(true, true, "Member.InstanceId", self.instance_id.as_deref());
        out.opt_string(true, true, "Member.RackId", self.rack_id.as_deref());
        out.string(true, "Member.ClientId", &self.client_id);
        out.string(true, "Member.ClientHost", &self.client_host);
        out.i32(self.topology_epoch);
        out.string(true, "Member.ProcessId", &self.process_id);
        out.opt_struct(true, version, "Member.UserEndpoint", self.user_endpoint.as_ref());
        out.structs(true, version, "Member.ClientTags", &self.client_tags);
        out.structs(true, version, "Member.TaskOffsets", &self.task_offsets);
        out.structs(true, version, "Member.TaskEndOffsets", &self.task_end_offsets);
        self.assignment.write(version, out);
        self.target_assignment.write(version, out);
        out.bool(self.is_classic);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("Member");
        let this = Member {
            member_id: input.string(true, "MemberId"),
            member_epoch: input.i32(),
            instance_id: input.opt_string(true, true, "InstanceId"),
            rack_id: input.opt_string(true, true, "RackId"),
            client_id: input.string(true, "ClientId"),
            client_host: input.string(true, "ClientHost"),
            topology_epoch: input.i32(),
            process_id: input.string(true, "ProcessId"),
            user_endpoint: input.opt_struct(true, version, "UserEndpoint"),
            client_tags: input.structs(true, version, "ClientTags"),
            task_offsets: input.structs(true, version, "TaskOffsets"),
            task_end_offsets: input.structs(true, version, "TaskEndOffsets"),
            assignment: Assignment::read(version, input),
            target_assignment: Assignment::read(version, input),
            is_classic: input.bool(),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for Member {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.member_id = sample::string(random);
        this.member_epoch = sample::bits(random) as i32;
        this.instance_id = sample::nullable(random, true, |random| sample::string(random));
        this.rack_id = sample::nullable(random, true, |random| sample::string(random));
        this.client_id = sample::string(random);
        this.client_host = sample::string(random);
        this.topology_epoch = sample::bits(random) as i32;
        this.process_id = sample::string(random);
        this.user_endpoint = sample::nullable(random, true, |random| Endpoint::sample(version, random));
        this.client_tags = sample::vec(random, |random| KeyValue::sample(version, random));
        this.task_offsets = sample::vec(random, |random| TaskOffset::sample(version, random));
        this.task_end_offsets = sample::vec(random, |random| TaskOffset::sample(version, random));
        this.assignment = Assignment::sample(version, random);
        this.target_assignment = Assignment::sample(version, random);
        this.is_classic = random() & 1 == 1;
        this
    }
}
/// `Endpoint` of `StreamsGroupDescribeResponse`, versions 0–1.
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
/// `TaskOffset` of `StreamsGroupDescribeResponse`, versions 0–1.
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
/// `Assignment` of `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Assignment {
    /// ActiveTasks: `[]TaskIds 0+`.
    pub active_tasks: Vec<TaskIds>,
    /// StandbyTasks: `[]TaskIds 0+`.
    pub standby_tasks: Vec<TaskIds>,
    /// WarmupTasks: `[]TaskIds 0+`.
    pub warmup_tasks: Vec<TaskIds>,
}
impl Body for Assignment {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.structs(true, version, "Assignment.ActiveTasks", &self.active_tasks);
        out.structs(true, version, "Assignment.StandbyTasks", &self.standby_tasks);
        out.structs(true, version, "Assignment.WarmupTasks", &self.warmup_tasks);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("Assignment");
        let this = Assignment {
            active_tasks: input.structs(true, version, "ActiveTasks"),
            standby_tasks: input.structs(true, version, "StandbyTasks"),
            warmup_tasks: input.structs(true, version, "WarmupTasks"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for Assignment {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.active_tasks = sample::vec(random, |random| TaskIds::sample(version, random));
        this.standby_tasks = sample::vec(random, |random| TaskIds::sample(version, random));
        this.warmup_tasks = sample::vec(random, |random| TaskIds::sample(version, random));
        this
    }
}
/// `TaskIds` of `StreamsGroupDescribeResponse`, versions 0–1.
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
/// `KeyValue` of `StreamsGroupDescribeResponse`, versions 0–1.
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
/// `TopicInfo` of `StreamsGroupDescribeResponse`, versions 0–1.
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
/// `TopologyDescription` of `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TopologyDescription {
    /// Subtopologies: `[]TopologyDescriptionSubtopology 1+`.
    pub subtopologies: Vec<TopologyDescriptionSubtopology>,
    /// GlobalStores: `[]TopologyDescriptionGlobalStore 1+`.
    pub global_stores: Vec<TopologyDescriptionGlobalStore>,
}
impl Body for TopologyDescription {
    fn write(&self, version: i16, out: &mut Encoder) {
        if version >= 1 {
            out.structs(true, version, "TopologyDescription.Subtopologies", &self.subtopologies);
        } else if !self.subtopologies.is_empty() {
            out.not_in_version("TopologyDescription.Subtopologies", version);
        }
        if version >= 1 {
            out.structs(true, version, "TopologyDescription.GlobalStores", &self.global_stores);
        } else if !self.global_stores.is_empty() {
            out.not_in_version("TopologyDescription.GlobalStores", version);
        }
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TopologyDescription");
        let this = TopologyDescription {
            subtopologies: if version >= 1 {
                input.structs(true, version, "Subtopologies")
            } else {
                Default::default()
            },
            global_stores: if version >= 1 { input.structs(true, version, "GlobalStores") } else { Default::default() },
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
        if version >= 1 {
            this.subtopologies = sample::vec(random, |random| TopologyDescriptionSubtopology::sample(version, random));
        }
        if version >= 1 {
            this.global_stores = sample::vec(random, |random| TopologyDescriptionGlobalStore::sample(version, random));
        }
        this
    }
}
/// `TopologyDescriptionSubtopology` of `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TopologyDescriptionSubtopology {
    /// SubtopologyId: `string 1+`.
    pub subtopology_id: String,
    /// Nodes: `[]TopologyDescriptionNode 1+`.
    pub nodes: Vec<TopologyDescriptionNode>,
}
impl Body for TopologyDescriptionSubtopology {
    fn write(&self, version: i16, out: &mut Encoder) {
        if version >= 1 {
            out.string(true, "TopologyDescriptionSubtopology.SubtopologyId", &self.subtopology_id);
        } else if !self.subtopology_id.is_empty() {
            out.not_in_version("TopologyDescriptionSubtopology.SubtopologyId", version);
        }
        if version >= 1 {
            out.structs(true, version, "TopologyDescriptionSubtopology.Nodes", &self.nodes);
        } else if !self.nodes.is_empty() {
            out.not_in_version("TopologyDescriptionSubtopology.Nodes", version);
        }
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TopologyDescriptionSubtopology");
        let this = TopologyDescriptionSubtopology {
            subtopology_id: if version >= 1 { input.string(true, "SubtopologyId") } else { Default::default() },
            nodes: if version >= 1 { input.structs(true, version, "Nodes") } else { Default::default() },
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
        if version >= 1 {
            this.subtopology_id = sample::string(random);
        }
        if version >= 1 {
            this.nodes = sample::vec(random, |random| TopologyDescriptionNode::sample(version, random));
        }
        this
    }
}
/// `TopologyDescriptionNode` of `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TopologyDescriptionNode {
    /// Name: `string 1+`.
    pub name: String,
    /// NodeType: `int8 1+`.
    pub node_type: i8,
    /// SourceTopics: `[]string 1+`.
    pub source_topics: Vec<String>,
    /// SinkTopic: `string 1+ null=1+ default=null`.
    pub sink_topic: Option<String>,
    /// Stores: `[]string 1+`.
    pub stores: Vec<String>,
    /// Successors: `[]string 1+`.
    pub successors: Vec<String>,
}
impl Body for TopologyDescriptionNode {
    fn write(&self, version: i16, out: &mut Encoder) {
        if version >= 1 {
            out.string(true, "TopologyDescriptionNode.Name", &self.name);
        } else if !self.name.is_empty() {
            out.not_in_version("TopologyDescriptionNode.Name", version);
        }
        if version >= 1 {
            out.i8(self.node_type);
        } else if self.node_type != 0 {
            out.not_in_version("TopologyDescriptionNode.NodeType", version);
        }
        if version >= 1 {
            out.strings(true, "TopologyDescriptionNode.SourceTopics", &self.source_topics);
        } else if !self.source_topics.is_empty() {
            out.not_in_version("TopologyDescriptionNode.SourceTopics", version);
        }
        if version >= 1 {
            out.opt_string(true, true, "TopologyDescriptionNode.SinkTopic", self.sink_topic.as_deref());
        } else if self.sink_topic.is_some() {
            out.not_in_version("TopologyDescriptionNode.SinkTopic", version);
        }
        if version >= 1 {
            out.strings(true, "TopologyDescriptionNode.Stores", &self.stores);
        } else if !self.stores.is_empty() {
            out.not_in_version("TopologyDescriptionNode.Stores", version);
        }
        if version >= 1 {
            out.strings(true, "TopologyDescriptionNode.Successors", &self.successors);
        } else if !self.successors.is_empty() {
            out.not_in_version("TopologyDescriptionNode.Successors", version);
        }
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TopologyDescriptionNode");
        let this = TopologyDescriptionNode {
            name: if version >= 1 { input.string(true, "Name") } else { Default::default() },
            node_type: if version >= 1 { input.i8() } else { 0 },
            source_topics: if version >= 1 { input.strings(true, "SourceTopics") } else { Default::default() },
            sink_topic: if version >= 1 { input.opt_string(true, true, "SinkTopic") } else { None },
            stores: if version >= 1 { input.strings(true, "Stores") } else { Default::default() },
            successors: if version >= 1 { input.strings(true, "Successors") } else { Default::default() },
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
        if version >= 1 {
            this.name = sample::string(random);
        }
        if version >= 1 {
            this.node_type = sample::bits(random) as i8;
        }
        if version >= 1 {
            this.source_topics = sample::vec(random, |random| sample::string(random));
        }
        if version >= 1 {
            this.sink_topic = sample::nullable(random, true, |random| sample::string(random));
        }
        if version >= 1 {
            this.stores = sample::vec(random, |random| sample::string(random));
        }
        if version >= 1 {
            this.successors = sample::vec(random, |random| sample::string(random));
        }
        this
    }
}
/// `TopologyDescriptionGlobalStore` of `StreamsGroupDescribeResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TopologyDescriptionGlobalStore {
    /// Source: `TopologyDescriptionNode 1+`.
    pub source: TopologyDescriptionNode,
    /// Processor: `TopologyDescriptionNode 1+`.
    pub processor: TopologyDescriptionNode,
}
impl Body for TopologyDescriptionGlobalStore {
    fn write(&self, version: i16, out: &mut Encoder) {
        if version >= 1 {
            self.source.write(version, out);
        } else if self.source != Default::default() {
            out.not_in_version("TopologyDescriptionGlobalStore.Source", version);
        }
        if version >= 1 {
            self.processor.write(version, out);
        } else if self.processor != Default::default() {
            out.not_in_version("TopologyDescriptionGlobalStore.Processor", version);
        }
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TopologyDescriptionGlobalStore");
        let this = TopologyDescriptionGlobalStore {
            source: if version >= 1 { TopologyDescriptionNode::read(version, input) } else { Default::default() },
            processor: if version >= 1 { TopologyDescriptionNode::read(version, input) } else { Default::default() },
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
        if version >= 1 {
            this.source = TopologyDescriptionNode::sample(version, random);
        }
        if version >= 1 {
            this.processor = TopologyDescriptionNode::sample(version, random);
        }
        this
    }
}
