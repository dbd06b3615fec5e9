//! `RaftAnswer`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
use bytes::Bytes;
/// `RaftAnswer` of `RaftAnswer`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct RaftAnswer {
    /// Status: `int8 0+`.
    pub status: i8,
    /// Body: `bytes 0+`.
    pub body: Bytes,
    /// Trailer: `bytes 0+ rest`.
    pub trailer: Bytes,
}
impl Body for RaftAnswer {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i8(self.status);
        out.bytes(false, "RaftAnswer.Body", &self.body);
        out.raw(&self.trailer);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("RaftAnswer");
        let this = RaftAnswer { status: input.i8(), body: input.bytes(false, "Body"), trailer: input.take_rest() };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for RaftAnswer {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.status = sample::bits(random) as i8;
        this.body = sample::bytes(random);
        this.trailer = sample::bytes(random);
        this
    }
}
impl Message for RaftAnswer {
    const NAME: &'static str = "RaftAnswer";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
