//! `RaftRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message, Request};
use bytes::Bytes;
/// `RaftRequest` of `RaftRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct RaftRequest {
    /// Kind: `int8 0+`.
    pub kind: i8,
    /// Message: `bytes 0+ rest`.
    pub message: Bytes,
}
impl Body for RaftRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i8(self.kind);
        out.raw(&self.message);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("RaftRequest");
        let this = RaftRequest { kind: input.i8(), message: input.take_rest() };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for RaftRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.kind = sample::bits(random) as i8;
        this.message = sample::bytes(random);
        this
    }
}
impl Message for RaftRequest {
    const NAME: &'static str = "RaftRequest";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
impl Request for RaftRequest {
    const KEY: ApiKey = ApiKey::KEDGE_RAFT;
    type Response = super::raft_response::RaftResponse;
}
