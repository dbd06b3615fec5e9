//! `CompareLogsRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `CompareLogsRequest` of `CompareLogsRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct CompareLogsRequest {
    /// BrokerId: `int32 0+`.
    pub broker_id: i32,
    /// Comparisons: `[]PartitionComparison 0+`.
    pub comparisons: Vec<PartitionComparison>,
}
impl Body for CompareLogsRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.broker_id);
        out.structs(false, version, "CompareLogsRequest.Comparisons", &self.comparisons);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("CompareLogsRequest");
        let this =
            CompareLogsRequest { broker_id: input.i32(), comparisons: input.structs(false, version, "Comparisons") };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for CompareLogsRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.broker_id = sample::bits(random) as i32;
        this.comparisons = sample::vec(random, |random| PartitionComparison::sample(version, random));
        this
    }
}
impl Message for CompareLogsRequest {
    const NAME: &'static str = "CompareLogsRequest";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
impl Request for CompareLogsRequest {
    const KEY: ApiKey = ApiKey::KEDGE_COMPARE_LOGS;
    type Response = super::compare_logs_response::CompareLogsResponse;
}
/// `PartitionComparison` of `CompareLogsRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct PartitionComparison {
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// PartitionIndex: `int32 0+`.
    pub partition_index: i32,
    /// LeaderEpoch: `int32 0+`.
    pub leader_epoch: i32,
    /// PartitionEpoch: `int32 0+`.
    pub partition_epoch: i32,
    /// WaitedMs: `int64 0+`.
    pub waited_ms: i64,
    /// TimeoutMs: `int64 0+`.
    pub timeout_ms: i64,
    /// SenderLog: `int8 1+ ignorable`.
    pub sender_log: i8,
    /// LogEnds: `[]ReplicaLogEnd 0+`.
    pub log_ends: Vec<ReplicaLogEnd>,
}
impl Body for PartitionComparison {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.uuid(self.topic_id);
        out.i32(self.partition_index);
        out.i32(self.leader_epoch);
        out.i32(self.partition_epoch);
        out.i64(self.waited_ms);
        out.i64(self.timeout_ms);
        if version >= 1 {
            out.i8(self.sender_log);
        }
        out.structs(false, version, "PartitionComparison.LogEnds", &self.log_ends);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("PartitionComparison");
        let this = PartitionComparison {
            topic_id: input.uuid(),
            partition_index: input.i32(),
            leader_epoch: input.i32(),
            partition_epoch: input.i32(),
            waited_ms: input.i64(),
            timeout_ms: input.i64(),
            sender_log: if version >= 1 { input.i8() } else { 0 },
            log_ends: input.structs(false, version, "LogEnds"),
        };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for PartitionComparison {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_id = sample::uuid(random);
        this.partition_index = sample::bits(random) as i32;
        this.leader_epoch = sample::bits(random) as i32;
        this.partition_epoch = sample::bits(random) as i32;
        this.waited_ms = sample::bits(random) as i64;
        this.timeout_ms = sample::bits(random) as i64;
        if version >= 1 {
            this.sender_log = sample::bits(random) as i8;
        }
        this.log_ends = sample::vec(random, |random| ReplicaLogEnd::sample(version, random));
        this
    }
}
/// `ReplicaLogEnd` of `CompareLogsRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ReplicaLogEnd {
    /// BrokerId: `int32 0+`.
    pub broker_id: i32,
    /// LastEpoch: `int32 0+`.
    pub last_epoch: i32,
    /// EndOffset: `int64 0+`.
    pub end_offset: i64,
}
impl Body for ReplicaLogEnd {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.broker_id);
        out.i32(self.last_epoch);
        out.i64(self.end_offset);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ReplicaLogEnd");
        let this = ReplicaLogEnd { broker_id: input.i32(), last_epoch: input.i32(), end_offset: input.i64() };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ReplicaLogEnd {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.broker_id = sample::bits(random) as i32;
        this.last_epoch = sample::bits(random) as i32;
        this.end_offset = sample::bits(random) as i64;
        this
    }
}
