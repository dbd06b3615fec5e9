//! `ShareFetchResponse`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message, Records};
/// `ShareFetchResponse` of `ShareFetchResponse`, versions 1–2.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ShareFetchResponse {
    /// ThrottleTimeMs: `int32 0+`.
    pub throttle_time_ms: i32,
    /// ErrorCode: `int16 0+`.
    pub error_code: i16,
    /// ErrorMessage: `string 0+ null=0+ default=null`.
    pub error_message: Option<String>,
    /// AcquisitionLockTimeoutMs: `int32 1+`.
    pub acquisition_lock_timeout_ms: i32,
    /// Responses: `[]ShareFetchableTopicResponse 0+`.
    pub responses: Vec<ShareFetchableTopicResponse>,
    /// NodeEndpoints: `[]NodeEndpoint 0+`.
    pub node_endpoints: Vec<NodeEndpoint>,
}
impl Body for ShareFetchResponse {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.throttle_time_ms);
        out.error_code(self.error_code);
        out.opt_string(true, true, "ShareFetchResponse.ErrorMessage", self.error_message.as_deref());
        out.i32(self.acquisition_lock_timeout_ms);
        out.structs(true, version, "ShareFetchResponse.Responses", &self.responses);
        out.structs(true, version, "ShareFetchResponse.NodeEndpoints", &self.node_endpoints);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ShareFetchResponse");
        let this = ShareFetchResponse {
            throttle_time_ms: input.i32(),
            error_code: input.i16(),
            error_message: input.opt_string(true, true, "ErrorMessage"),
            acquisition_lock_timeout_ms: input.i32(),
            responses: input.structs(true, version, "Responses"),
            node_endpoints: input.structs(true, version, "NodeEndpoints"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ShareFetchResponse {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.throttle_time_ms = sample::bits(random) as i32;
        this.error_code = sample::bits(random) as i16;
        this.error_message = sample::nullable(random, true, |random| sample::string(random));
        this.acquisition_lock_timeout_ms = sample::bits(random) as i32;
        this.responses = sample::vec(random, |random| ShareFetchableTopicResponse::sample(version, random));
        this.node_endpoints = sample::vec(random, |random| NodeEndpoint::sample(version, random));
        this
    }
}
impl Message for ShareFetchResponse {
    const NAME: &'static str = "ShareFetchResponse";
    const MIN_VERSION: i16 = 1;
    const MAX_VERSION: i16 = 2;
    const FIRST_FLEXIBLE: i16 = 0;
    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
}
/// `ShareFetchableTopicResponse` of `ShareFetchResponse`, versions 1–2.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ShareFetchableTopicResponse {
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// Partitions: `[]PartitionData 0+`.
    pub partitions: Vec<PartitionData>,
}
impl Body for ShareFetchableTopicResponse {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.uuid(self.topic_id);
        out.structs(true, version, "ShareFetchableTopicResponse.Partitions", &self.partitions);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ShareFetchableTopicResponse");
        let this = ShareFetchableTopicResponse {
            topic_id: input.uuid(),
            partitions: input.structs(true, version, "Partitions"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ShareFetchableTopicResponse {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_id = sample::uuid(random);
        this.partitions = sample::vec(random, |random| PartitionData::sample(version, random));
        this
    }
}
/// `PartitionData` of `ShareFetchResponse`, versions 1–2.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct PartitionData {
    /// PartitionIndex: `int32 0+`.
    pub partition_index: i32,
    /// ErrorCode: `int16 0+`.
    pub error_code: i16,
    /// ErrorMessage: `string 0+ null=0+ default=null`.
    pub error_message: Option<String>,
    /// AcknowledgeErrorCode: `int16 0+`.
    pub acknowledge_error_code: i16,
    /// AcknowledgeErrorMessage: `string 0+ null=0+ default=null`.
    pub acknowledge_error_message: Option<String>,
    /// CurrentLeader: `LeaderIdAndEpoch 0+`.
    pub current_leader: LeaderIdAndEpoch,
    /// Records: `records 0+ null=0`.
    pub records: Option<Records>,
    /// AcquiredRecords: `[]AcquiredRecords 0+`.
    pub acquired_records: Vec<AcquiredRecords>,
}
impl Body for PartitionData {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.partition_index);
        out.error_code(self.error_code);
        out.opt_string(true, true, "PartitionData.ErrorMessage", self.error_message.as_deref());
        out.i16(self.acknowledge_error_code);
        out.opt_string(true, true, "PartitionData.AcknowledgeErrorMessage", self.acknowledge_error_message.as_deref());
        self.current_leader.write(version, out);
        out.opt_records(true, version <= 0, "PartitionData.Records", self.records.as_ref());
        out.structs(true, version, "PartitionData.AcquiredRecords", &self.acquired_records);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("PartitionData");
        let this = PartitionData {
            partition_index: input.i32(),
            error_code: input.i16(),
            error_message: input.opt_string(true, true, "ErrorMessage"),
            acknowledge_error_code: input.i16(),
            acknowledge_error_message: input.opt_string(true, true, "AcknowledgeErrorMessage"),
            current_leader: LeaderIdAndEpoch::read(version, input),
            records: input.opt_records(true, version <= 0, "Records"),
            acquired_records: input.structs(true, version, "AcquiredRecords"),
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
        this.partition_index = sample::bits(random) as i32;
        this.error_code = sample::bits(random) as i16;
        this.error_message = sample::nullable(random, true, |random| sample::string(random));
        this.acknowledge_error_code = sample::bits(random) as i16;
        this.acknowledge_error_message = sample::nullable(random, true, |random| sample::string(random));
        this.current_leader = LeaderIdAndEpoch::sample(version, random);
        this.records = sample::nullable(random, version <= 0, |random| sample::records(random));
        this.acquired_records = sample::vec(random, |random| AcquiredRecords::sample(version, random));
        this
    }
}
/// `LeaderIdAndEpoch` of `ShareFetchResponse`, versions 1–2.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct LeaderIdAndEpoch {
    /// LeaderId: `int32 0+`.
    pub leader_id: i32,
    /// LeaderEpoch: `int32 0+`.
    pub leader_epoch: i32,
}
impl Body for LeaderIdAndEpoch {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.leader_id);
        out.i32(self.leader_epoch);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("LeaderIdAndEpoch");
        let this = LeaderIdAndEpoch { leader_id: input.i32(), leader_epoch: input.i32() };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for LeaderIdAndEpoch {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.leader_id = sample::bits(random) as i32;
        this.leader_epoch = sample::bits(random) as i32;
        this
    }
}
/// `AcquiredRecords` of `ShareFetchResponse`, versions 1–2.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct AcquiredRecords {
    /// FirstOffset: `int64 0+`.
    pub first_offset: i64,
    /// LastOffset: `int64 0+`.
    pub last_offset: i64,
    /// DeliveryCount: `int16 0+`.
    pub delivery_count: i16,
}
impl Body for AcquiredRecords {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i64(self.first_offset);
        out.i64(self.last_offset);
        out.i16(self.delivery_count);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("AcquiredRecords");
        let this = AcquiredRecords { first_offset: input.i64(), last_offset: input.i64(), delivery_count: input.i16() };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for AcquiredRecords {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.first_offset = sample::bits(random) as i64;
        this.last_offset = sample::bits(random) as i64;
        this.delivery_count = sample::bits(random) as i16;
        this
    }
}
/// `NodeEndpoint` of `ShareFetchResponse`, versions 1–2.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct NodeEndpoint {
    /// NodeId: `int32 0+`.
    pub node_id: i32,
    /// Host: `string 0+`.
    pub host: String,
    /// Port: `int32 0+`.
    pub port: i32,
    /// Rack: `string 0+ null=0+ default=null`.
    pub rack: Option<String>,
}
impl Body for NodeEndpoint {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.node_id);
        out.string(true, "NodeEndpoint.Host", &self.host);
        out.i32(self.port);
        out.opt_string(true, true, "NodeEndpoint.Rack", self.rack.as_deref());
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("NodeEndpoint");
        let this = NodeEndpoint {
            node_id: input.i32(),
            host: input.string(true, "Host"),
            port: input.i32(),
            rack: input.opt_string(true, true, "Rack"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for NodeEndpoint {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.node_id = sample::bits(random) as i32;
        this.host = sample::string(random);
        this.port = sample::bits(random) as i32;
        this.rack = sample::nullable(random, true, |random| sample::string(random));
        this
    }
}
