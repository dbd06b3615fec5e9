//! `TransferLeadershipRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `TransferLeadershipRequest` of `TransferLeadershipRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TransferLeadershipRequest {
    /// BrokerId: `int32 0+`.
    pub broker_id: i32,
    /// Transfers: `[]PartitionTransfer 0+`.
    pub transfers: Vec<PartitionTransfer>,
}
impl Body for TransferLeadershipRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.broker_id);
        out.structs(false, version, "TransferLeadershipRequest.Transfers", &self.transfers);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TransferLeadershipRequest");
        let this =
            TransferLeadershipRequest { broker_id: input.i32(), transfers: input.structs(false, version, "Transfers") };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for TransferLeadershipRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.broker_id = sample::bits(random) as i32;
        this.transfers = sample::vec(random, |random| PartitionTransfer::sample(version, random));
        this
    }
}
impl Message for TransferLeadershipRequest {
    const NAME: &'static str = "TransferLeadershipRequest";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
impl Request for TransferLeadershipRequest {
    const KEY: ApiKey = ApiKey::KEDGE_TRANSFER_LEADERSHIP;
    type Response = super::transfer_leadership_response::TransferLeadershipResponse;
}
/// `PartitionTransfer` of `TransferLeadershipRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct PartitionTransfer {
    /// TopicId: `uuid 0+`.
    pub topic_id: Uuid,
    /// PartitionIndex: `int32 0+`.
    pub partition_index: i32,
    /// LeaderEpoch: `int32 0+`.
    pub leader_epoch: i32,
    /// Successors: `[]int32 0+`.
    pub successors: Vec<i32>,
}
impl Body for PartitionTransfer {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.uuid(self.topic_id);
        out.i32(self.partition_index);
        out.i32(self.leader_epoch);
        out.array(false, "PartitionTransfer.Successors", &self.successors, Encoder::i32);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("PartitionTransfer");
        let this = PartitionTransfer {
            topic_id: input.uuid(),
            partition_index: input.i32(),
            leader_epoch: input.i32(),
            successors: input.array(false, "Successors", Decoder::i32),
        };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for PartitionTransfer {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic_id = sample::uuid(random);
        this.partition_index = sample::bits(random) as i32;
        this.leader_epoch = sample::bits(random) as i32;
        this.successors = sample::vec(random, |random| sample::bits(random) as i32);
        this
    }
}
