//! `ShareAcknowledgeRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `ShareAcknowledgeRequest` of `ShareAcknowledgeRequest`, versions 1–2.
#[derive(Clone, Debug, PartialEq)]
pub struct ShareAcknowledgeRequest {
    /// GroupId: `string 0+ null=0+ default=null`.
    pub group_id: Option<String>,
    /// MemberId: `string 0+ null=0+`.
    pub member_id: Option<String>,
    /// ShareSessionEpoch: `int32 0+`.
    pub share_session_epoch: i32,
    /// IsRenewAck: `bool 2+ default=false`.
    pub is_renew_ack: bool,
    /// Topics: `[]AcknowledgeTopic 0+`.
    pub topics: Vec<AcknowledgeTopic>,
}
impl Default for ShareAcknowledgeRequest {
    fn default() -> Self {
        ShareAcknowledgeRequest {
            group_id: None,
            member_id: Some(Default::default()),
            share_session_epoch: 0,
            is_renew_ack: false,
            topics: Default::default(),
        }
    }
}
impl Body for ShareAcknowledgeRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.opt_string(true, true, "ShareAcknowledgeRequest.GroupId", self.group_id.as_deref());
        out.opt_string(true, true, "ShareAcknowledgeRequest.MemberId", self.member_id.as_deref());
        out.i32(self.share_session_epoch);
        if version >= 2 {
            out.bool(self.is_renew_ack);
        } else if self.is_renew_ack {
            out.not_in_version("ShareAcknowledgeRequest.IsRenewAck", version);
        }
        out.structs(true, version, "ShareAcknowledgeRequest.Topics", &self.topics);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ShareAcknowledgeRequest");
        let this = ShareAcknowledgeRequest {
            group_id: input.opt_string(true, true, "GroupId"),
            member_id: input.opt_string(true, true, "MemberId"),
            share_session_epoch: input.i32(),
            is_renew_ack: if version >= 2 { input.bool() } else { false },
            topics: input.structs(true, version, "Topics"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ShareAcknowledgeRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::nullable(random, true, |random| sample::string(random));
        this.member_id = sample::nullable(random, true, |random| sample::string(random));
        this.share_session_epoch = sample::bits(random) as i32;
        if version >= 2 {
            this.is_renew_ack = random() & 1 == 1;
        }
        this.topics = sample::vec(random, |random| AcknowledgeTopic::sample(version, random));
        this
    }
}
impl Message for ShareAcknowledgeRequest {
    const NAME: &'static str = "ShareAcknowledgeRequest";
    const MIN_VERSION: i16 = 1;
    const MAX_VERSION: i16 = 2;
    const FIRST_FLEXIBLE: i16 = 0;
}
impl Request for ShareAcknowledgeRequest {
    const KEY: ApiKey = ApiKey::SHARE_ACKNOWLEDGE;
    type Response = super::share_acknowledge_response::ShareAcknowledgeResponse;
}
/// `AcknowledgeTopic` of `ShareAcknowledgeRequest`, versions 1–2.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct AcknowledgeTopic {
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// Partitions: `[]AcknowledgePartition 0+`.
    pub partitions: Vec<AcknowledgePartition>,
}
impl Body for AcknowledgeTopic {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.uuid(self.topic_id);
        out.structs(true, version, "AcknowledgeTopic.Partitions", &self.partitions);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("AcknowledgeTopic");
        let this = AcknowledgeTopic { topic_id: input.uuid(), partitions: input.structs(true, version, "Partitions") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for AcknowledgeTopic {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_id = sample::uuid(random);
        this.partitions = sample::vec(random, |random| AcknowledgePartition::sample(version, random));
        this
    }
}
/// `AcknowledgePartition` of `ShareAcknowledgeRequest`, versions 1–2.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct AcknowledgePartition {
    /// PartitionIndex: `int32 0+`.
    pub partition_index: i32,
    /// AcknowledgementBatches: `[]AcknowledgementBatch 0+`.
    pub acknowledgement_batches: Vec<AcknowledgementBatch>,
}
impl Body for AcknowledgePartition {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.partition_index);
        out.structs(true, version, "AcknowledgePartition.AcknowledgementBatches", &self.acknowledgement_batches);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("AcknowledgePartition");
        let this = AcknowledgePartition {
            partition_index: input.i32(),
            acknowledgement_batches: input.structs(true, version, "AcknowledgementBatches"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for AcknowledgePartition {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.partition_index = sample::bits(random) as i32;
        this.acknowledgement_batches = sample::vec(random, |random| AcknowledgementBatch::sample(version, random));
        this
    }
}
/// `AcknowledgementBatch` of `ShareAcknowledgeRequest`, versions 1–2.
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
