//! `TransferLeadershipResponse`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `TransferLeadershipResponse` of `TransferLeadershipResponse`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct TransferLeadershipResponse {
    /// ErrorCode: `int16 0+`.
    pub error_code: i16,
}
impl Body for TransferLeadershipResponse {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i16(self.error_code);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TransferLeadershipResponse");
        let this = TransferLeadershipResponse { error_code: input.i16() };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for TransferLeadershipResponse {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.error_code = sample::bits(random) as i16;
        this
    }
}
impl Message for TransferLeadershipResponse {
    const NAME: &'static str = "TransferLeadershipResponse";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
