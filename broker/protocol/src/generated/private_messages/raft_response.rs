//! `RaftResponse`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
use bytes::Bytes;
/// `RaftResponse` of `RaftResponse`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct RaftResponse {
    /// Message: `bytes 0+ rest`.
    pub message: Bytes,
}
impl Body for RaftResponse {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.raw(&self.message);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("RaftResponse");
        let this = RaftResponse { message: input.take_rest() };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for RaftResponse {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.message = sample::bytes(random);
        this
    }
}
impl Message for RaftResponse {
    const NAME: &'static str = "RaftResponse";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
