//! `StreamsGroupHeartbeatResponse`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `StreamsGroupHeartbeatResponse` of `StreamsGroupHeartbeatResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq)]
pub struct StreamsGroupHeartbeatResponse {
    /// ThrottleTimeMs: `int32 0+`.
    pub throttle_time_ms: i32,
    /// ErrorCode: `int16 0+`.
    pub error_code: i16,
    /// ErrorMessage: `string 0+ null=0+ default=null`.
    pub error_message: Option<String>,
    /// MemberId: `string 0+`.
    pub member_id: String,
    /// MemberEpoch: `int32 0+`.
    pub member_epoch: i32,
    /// HeartbeatIntervalMs: `int32 0+`.
    pub heartbeat_interval_ms: i32,
    /// AcceptableRecoveryLagLegacy: `int32 0`.
    pub acceptable_recovery_lag_legacy: i32,
    /// TaskOffsetIntervalMs: `int32 0+`.
    pub task_offset_interval_ms: i32,
    /// AcceptableRecoveryLag: `int64 1+ default=-1 ignorable`.
    pub acceptable_recovery_lag: i64,
    /// Status: `[]Status 0+ null=0+`.
    pub status: Option<Vec<Status>>,
    /// ActiveTasks: `[]TaskIds 0+ null=0+ default=null`.
    pub active_tasks: Option<Vec<TaskIds>>,
    /// StandbyTasks: `[]TaskIds 0+ null=0+ default=null`.
    pub standby_tasks: Option<Vec<TaskIds>>,
    /// WarmupTasks: `[]TaskIds 0+ null=0+ default=null`.
    pub warmup_tasks: Option<Vec<TaskIds>>,
    /// TopologyDescriptionRequired: `bool 1+ default=false`.
    pub topology_description_required: bool,
    /// EndpointInformationEpoch: `int32 0+`.
    pub endpoint_information_epoch: i32,
    /// PartitionsByUserEndpoint: `[]EndpointToPartitions 0+ null=0+ default=null`.
    pub partitions_by_user_endpoint: Option<Vec<EndpointToPartitions>>,
}
impl Default for StreamsGroupHeartbeatResponse {
    fn default() -> Self {
        StreamsGroupHeartbeatResponse {
            throttle_time_ms: 0,
            error_code: 0,
            error_message: None,
            member_id: Default::default(),
            member_epoch: 0,
            heartbeat_interval_ms: 0,
            acceptable_recovery_lag_legacy: 0,
            task_offset_interval_ms: 0,
            acceptable_recovery_lag: -1,
            status: Some(Default::default()),
            active_tasks: None,
            standby_tasks: None,
            warmup_tasks: None,
            topology_description_required: false,
            endpoint_information_epoch: 0,
            partitions_by_user_endpoint: None,
        }
    }
}
impl Body for StreamsGroupHeartbeatResponse {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.throttle_time_ms);
        out.error_code(self.error_code);
        out.opt_string(true, true, "StreamsGroupHeartbeatResponse.ErrorMessage", self.error_message.as_deref());
        out.string(true, "StreamsGroupHeartbeatResponse.MemberId", &self.member_id);
        out.i32(self.member_epoch);
        out.i32(self.heartbeat_interval_ms);
        if version <= 0 {
            out.i32(self.acceptable_recovery_lag_legacy);
        } else if self.acceptable_recovery_lag_legacy != 0 {
            out.not_in_version("StreamsGroupHeartbeatResponse.AcceptableRecoveryLagLegacy", version);
        }
        out.i32(self.task_offset_interval_ms);
        if version >= 1 {
            out.i64(self.acceptable_recovery_lag);
        }
        out.opt_structs(true, true, version, "StreamsGroupHeartbeatResponse.Status", self.status.as_deref());
        out.opt_structs(true, true, version, "StreamsGroupHeartbeatResponse.ActiveTasks", self.active_tasks.as_deref());
        out.opt_structs(
            true,
            true,
            version,
            "StreamsGroupHeartbeatResponse.StandbyTasks",
            self.standby_tasks.as_deref(),
        );
        out.opt_structs(true, true, version, "StreamsGroupHeartbeatResponse.WarmupTasks", self.warmup_tasks.as_deref());
        if version >= 1 {
            out.bool(self.topology_description_required);
        } else if self.topology_description_required {
            out.not_in_version("StreamsGroupHeartbeatResponse.TopologyDescriptionRequired", version);
        }
        out.i32(self.endpoint_information_epoch);
        out.opt_structs(
            true,
            true,
            version,
            "StreamsGroupHeartbeatResponse.PartitionsByUserEndpoint",
            self.partitions_by_user_endpoint.as_deref(),
        );
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("StreamsGroupHeartbeatResponse");
        let this = StreamsGroupHeartbeatResponse {
            throttle_time_ms: input.i32(),
            error_code: input.i16(),
            error_message: input.opt_string(true, true, "ErrorMessage"),
            member_id: input.string(true, "MemberId"),
            member_epoch: input.i32(),
            heartbeat_interval_ms: input.i32(),
            acceptable_recovery_lag_legacy: if version <= 0 { input.i32() } else { 0 },
            task_offset_interval_ms: input.i32(),
            acceptable_recovery_lag: if version >= 1 { input.i64() } else { -1 },
            status: input.opt_structs(true, true, version, "Status"),
            active_tasks: input.opt_structs(true, true, version, "ActiveTasks"),
            standby_tasks: input.opt_structs(true, true, version, "StandbyTasks"),
            warmup_tasks: input.opt_structs(true, true, version, "WarmupTasks"),
            topology_description_required: if version >= 1 { input.bool() } else { false },
            endpoint_information_epoch: input.i32(),
            partitions_by_user_endpoint: input.opt_structs(true, true, version, "PartitionsByUserEndpoint"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for StreamsGroupHeartbeatResponse {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.throttle_time_ms = sample::bits(random) as i32;
        this.error_code = sample::bits(random) as i16;
        this.error_message = sample::nullable(random, true, |random| sample::string(random));
        this.member_id = sample::string(random);
        this.member_epoch = sample::bits(random) as i32;
        this.heartbeat_interval_ms = sample::bits(random) as i32;
        if version <= 0 {
            this.acceptable_recovery_lag_legacy = sample::bits(random) as i32;
        }
        this.task_offset_interval_ms = sample::bits(random) as i32;
        if version >= 1 {
            this.acceptable_recovery_lag = sample::bits(random) as i64;
        }
        this.status =
            sample::nullable(random, true, |random| sample::vec(random, |random| Status::sample(version, random)));
        this.active_tasks =
            sample::nullable(random, true, |random| sample::vec(random, |random| TaskIds::sample(version, random)));
        this.standby_tasks =
            sample::nullable(random, true, |random| sample::vec(random, |random| TaskIds::sample(version, random)));
        this.warmup_tasks =
            sample::nullable(random, true, |random| sample::vec(random, |random| TaskIds::sample(version, random)));
        if version >= 1 {
            this.topology_description_required = random() & 1 == 1;
        }
        this.endpoint_information_epoch = sample::bits(random) as i32;
        this.partitions_by_user_endpoint = sample::nullable(random, true, |random| {
            sample::vec(random, |random| EndpointToPartitions::sample(version, random))
        });
        this
    }
}
impl Message for StreamsGroupHeartbeatResponse {
    const NAME: &'static str = "StreamsGroupHeartbeatResponse";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: i16 = 0;
    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
}
/// `EndpointToPartitions` of `StreamsGroupHeartbeatResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct EndpointToPartitions {
    /// UserEndpoint: `Endpoint 0+`.
    pub user_endpoint: Endpoint,
    /// ActivePartitions: `[]TopicPartition 0+`.
    pub active_partitions: Vec<TopicPartition>,
    /// StandbyPartitions: `[]TopicPartition 0+`.
    pub standby_partitions: Vec<TopicPartition>,
}
impl Body for EndpointToPartitions {
    fn write(&self, version: i16, out: &mut Encoder) {
        self.user_endpoint.write(version, out);
        out.structs(true, version, "EndpointToPartitions.ActivePartitions", &self.active_partitions);
        out.structs(true, version, "EndpointToPartitions.StandbyPartitions", &self.standby_partitions);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("EndpointToPartitions");
        let this = EndpointToPartitions {
            user_endpoint: Endpoint::read(version, input),
            active_partitions: input.structs(true, version, "ActivePartitions"),
            standby_partitions: input.structs(true, version, "StandbyPartitions"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for EndpointToPartitions {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.user_endpoint = Endpoint::sample(version, random);
        this.active_partitions = sample::vec(random, |random| TopicPartition::sample(version, random));
        this.standby_partitions = sample::vec(random, |random| TopicPartition::sample(version, random));
        this
    }
}
/// `Status` of `StreamsGroupHeartbeatResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Status {
    /// StatusCode: `int8 0+`.
    pub status_code: i8,
    /// StatusDetail: `string 0+`.
    pub status_detail: String,
}
impl Body for Status {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i8(self.status_code);
        out.string(true, "Status.StatusDetail", &self.status_detail);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("Status");
        let this = Status { status_code: input.i8(), status_detail: input.string(true, "StatusDetail") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for Status {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.status_code = sample::bits(random) as i8;
        this.status_detail = sample::string(random);
        this
    }
}
/// `TopicPartition` of `StreamsGroupHeartbeatResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TopicPartition {
    /// Topic: `string 0+`.
    pub topic: String,
    /// Partitions: `[]int32 0+`.
    pub partitions: Vec<i32>,
}
impl Body for TopicPartition {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "TopicPartition.Topic", &self.topic);
        out.array(true, "TopicPartition.Partitions", &self.partitions, Encoder::i32);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TopicPartition");
        let this = TopicPartition {
            topic: input.string(true, "Topic"),
            partitions: input.array(true, "Partitions", Decoder::i32),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for TopicPartition {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic = sample::string(random);
        this.partitions = sample::vec(random, |random| sample::bits(random) as i32);
        this
    }
}
/// `TaskIds` of `StreamsGroupHeartbeatResponse`, versions 0–1.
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
/// `Endpoint` of `StreamsGroupHeartbeatResponse`, versions 0–1.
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
