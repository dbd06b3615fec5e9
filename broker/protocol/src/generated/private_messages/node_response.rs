//! `NodeResponse`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
use bytes::Bytes;
/// `NodeResponse` of `NodeResponse`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct NodeResponse {
    /// Json: `bytes 0+ rest`.
    pub json: Bytes,
}
impl Body for NodeResponse {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.raw(&self.json);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("NodeResponse");
        let this = NodeResponse { json: input.take_rest() };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for NodeResponse {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.json = sample::bytes(random);
        this
    }
}
impl Message for NodeResponse {
    const NAME: &'static str = "NodeResponse";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
