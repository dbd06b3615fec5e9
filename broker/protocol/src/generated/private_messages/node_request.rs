//! `NodeRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message, Request};
use bytes::Bytes;
/// `NodeRequest` of `NodeRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct NodeRequest {
    /// Json: `bytes 0+ rest`.
    pub json: Bytes,
}
impl Body for NodeRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.raw(&self.json);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("NodeRequest");
        let this = NodeRequest { json: input.take_rest() };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for NodeRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.json = sample::bytes(random);
        this
    }
}
impl Message for NodeRequest {
    const NAME: &'static str = "NodeRequest";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
impl Request for NodeRequest {
    const KEY: ApiKey = ApiKey::KEDGE_NODE;
    type Response = super::node_response::NodeResponse;
}
