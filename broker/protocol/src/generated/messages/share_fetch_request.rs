//! `ShareFetchRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `ShareFetchRequest` of `ShareFetchRequest`, versions 1–2.
#[derive(Clone, Debug, PartialEq)]
pub struct ShareFetchRequest {
    /// GroupId: `string 0+ null=0+ default=null`.
    pub group_id: Option<String>,
    /// MemberId: `string 0+ null=0+`.
    pub member_id: Option<String>,
    /// ShareSessionEpoch: `int32 0+`.
    pub share_session_epoch: i32,
    /// MaxWaitMs: `int32 0+`.
    pub max_wait_ms: i32,
    /// MinBytes: `int32 0+`.
    pub min_bytes: i32,
    /// MaxBytes: `int32 0+ default=0x7fffffff`.
    pub max_bytes: i32,
    /// MaxRecords: `int32 1+`.
    pub max_records: i32,
    /// BatchSize: `int32 1+`.
    pub batch_size: i32,
    /// ShareAcquireMode: `int8 2+ default=0 ignorable`.
    pub share_acquire_mode: i8,
    /// IsRenewAck: `bool 2+ default=false`.
    pub is_renew_ack: bool,
    /// Topics: `[]FetchTopic 0+`.
    pub topics: Vec<FetchTopic>,
    /// ForgottenTopicsData: `[]ForgottenTopic 0+`.
    pub forgotten_topics_data: Vec<ForgottenTopic>,
}
impl Default for ShareFetchRequest {
    fn default() -> Self {
        ShareFetchRequest {
            group_id: None,
            member_id: Some(Default::default()),
            share_session_epoch: 0,
            max_wait_ms: 0,
            min_bytes: 0,
            max_bytes: 0x7fffffff,
            max_records: 0,
            batch_size: 0,
            share_acquire_mode: 0,
            is_renew_ack: false,
            topics: Default::default(),
            forgotten_topics_data: Default::default(),
        }
    }
}
impl Body for ShareFetchRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.opt_string(true, true, "ShareFetchRequest.GroupId", self.group_id.as_deref());
        out.opt_string(true, true, "ShareFetchRequest.MemberId", self.member_id.as_deref());
        out.i32(self.share_session_epoch);
        out.i32(self.max_wait_ms);
        out.i32(self.min_bytes);
        out.i32(self.max_bytes);
        out.i32(self.max_records);
        out.i32(self.batch_size);
        if version >= 2 {
            out.i8(self.share_acquire_mode);
        }
        if version >= 2 {
            out.bool(self.is_renew_ack);
        } else if self.is_renew_ack {
            out.not_in_version("ShareFetchRequest.IsRenewAck", version);
        }
        out.structs(true, version, "ShareFetchRequest.Topics", &self.topics);
        out.structs(true, version, "ShareFetchRequest.ForgottenTopicsData", &self.forgotten_topics_data);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ShareFetchRequest");
        let this = ShareFetchRequest {
            group_id: input.opt_string(true, true, "GroupId"),
            member_id: input.opt_string(true, true, "MemberId"),
            share_session_epoch: input.i32(),
            max_wait_ms: input.i32(),
            min_bytes: input.i32(),
            max_bytes: input.i32(),
            max_records: input.i32(),
            batch_size: input.i32(),
            share_acquire_mode: if version >= 2 { input.i8() } else { 0 },
            is_renew_ack: if version >= 2 { input.bool() } else { false },
            topics: input.structs(true, version, "Topics"),
            forgotten_topics_data: input.structs(true, version, "ForgottenTopicsData"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ShareFetchRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::nullable(random, true, |random| sample::string(random));
        this.member_id = sample::nullable(random, true, |random| sample::string(random));
        this.share_session_epoch = sample::bits(random) as i32;
        this.max_wait_ms = sample::bits(random) as i32;
        this.min_bytes = sample::bits(random) as i32;
        this.max_bytes = sample::bits(random) as i32;
        this.max_records = sample::bits(random) as i32;
        this.batch_size = sample::bits(random) as i32;
        if version >= 2 {
            this.share_acquire_mode = sample::bits(random) as i8;
        }
        if version >= 2 {
            this.is_renew_ack = random() & 1 == 1;
        }
        this.topics = sample::vec(random, |random| FetchTopic::sample(version, random));
        this.forgotten_topics_data = sample::vec(random, |random| ForgottenTopic::sample(version, random));
        this
    }
}
impl Message for ShareFetchRequest {
    const NAME: &'static str = "ShareFetchRequest";
    const MIN_VERSION: i16 = 1;
    const MAX_VERSION: i16 = 2;
    const FIRST_FLEXIBLE: i16 = 0;
}
impl Request for ShareFetchRequest {
    const KEY: ApiKey = ApiKey::SHARE_FETCH;
    type Response = super::share_fetch_response::ShareFetchResponse;
}
/// `FetchTopic` of `ShareFetchRequest`, versions 1–2.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct FetchTopic {
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// Partitions: `[]FetchPartition 0+`.
    pub partitions: Vec<FetchPartition>,
}
impl Body for FetchTopic {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.uuid(self.topic_id);
        out.structs(true, version, "FetchTopic.Partitions", &self.partitions);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("FetchTopic");
        let this = FetchTopic { topic_id: input.uuid(), partitions: input.structs(true, version, "Partitions") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for FetchTopic {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_id = sample::uuid(random);
        this.partitions = sample::vec(random, |random| FetchPartition::sample(version, random));
        this
    }
}
/// `FetchPartition` of `ShareFetchRequest`, versions 1–2.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct FetchPartition {
    /// PartitionIndex: `int32 0+`.
    pub partition_index: i32,
    /// AcknowledgementBatches: `[]AcknowledgementBatch 0+`.
    pub acknowledgement_batches: Vec<AcknowledgementBatch>,
}
impl Body for FetchPartition {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.partition_index);
        out.structs(true, version, "FetchPartition.AcknowledgementBatches", &self.acknowledgement_batches);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("FetchPartition");
        let this = FetchPartition {
            partition_index: input.i32(),
            acknowledgement_batches: input.structs(true, version, "AcknowledgementBatches"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for FetchPartition {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.partition_index = sample::bits(random) as i32;
        this.acknowledgement_batches = sample::vec(random, |random| AcknowledgementBatch::sample(version, random));
        this
    }
}
/// `AcknowledgementBatch` of `ShareFetchRequest`, versions 1–2.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct AcknowledgementBatch {
    /// FirstOffset: `int64 0+`.
    pub first_offset: i64,
    /// LastOffset: `int64 0+`.
    pub last_offset: i64,
    /// AcknowledgeTypes: `[]int8 0+`.
    pub acknowledge_types: Vec<i8>,
}
impl Body for AcknowledgementBatch {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i64(self.first_offset);
        out.i64(self.last_offset);
        out.array(true, "AcknowledgementBatch.AcknowledgeTypes", &self.acknowledge_types, Encoder::i8);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("AcknowledgementBatch");
        let this = AcknowledgementBatch {
            first_offset: input.i64(),
            last_offset: input.i64(),
            acknowledge_types: input.array(true, "AcknowledgeTypes", Decoder::i8),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for AcknowledgementBatch {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.first_offset = sample::bits(random) as i64;
        this.last_offset = sample::bits(random) as i64;
        this.acknowledge_types = sample::vec(random, |random| sample::bits(random) as i8);
        this
    }
}
/// `ForgottenTopic` of `ShareFetchRequest`, versions 1–2.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ForgottenTopic {
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// Partitions: `[]int32 0+`.
    pub partitions: Vec<i32>,
}
impl Body for ForgottenTopic {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.uuid(self.topic_id);
        out.array(true, "ForgottenTopic.Partitions", &self.partitions, Encoder::i32);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ForgottenTopic");
        let this = ForgottenTopic { topic_id: input.uuid(), partitions: input.array(true, "Partitions", Decoder::i32) };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ForgottenTopic {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_id = sample::uuid(random);
        this.partitions = sample::vec(random, |random| sample::bits(random) as i32);
        this
    }
}
