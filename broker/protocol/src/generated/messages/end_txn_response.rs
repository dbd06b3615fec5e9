//! `EndTxnResponse`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `EndTxnResponse` of `EndTxnResponse`, versions 0–5.
#[derive(Clone, Debug, PartialEq)]
pub struct EndTxnResponse {
    /// ThrottleTimeMs: `int32 0+`.
    pub throttle_time_ms: i32,
    /// ErrorCode: `int16 0+`.
    pub error_code: i16,
    /// ProducerId: `int64 5+ default=-1 ignorable`.
    pub producer_id: i64,
    /// ProducerEpoch: `int16 5+ default=-1 ignorable`.
    pub producer_epoch: i16,
}
impl Default for EndTxnResponse {
    fn default() -> Self {
        EndTxnResponse { throttle_time_ms: 0, error_code: 0, producer_id: -1, producer_epoch: -1 }
    }
}
impl Body for EndTxnResponse {
    fn write(&self, version: i16, out: &mut Encoder) {
        let flexible = version >= 3;
        out.i32(self.throttle_time_ms);
        out.error_code(self.error_code);
        if version >= 5 {
            out.i64(self.producer_id);
        }
        if version >= 5 {
            out.i16(self.producer_epoch);
        }
        if flexible {
            out.uvarint(0);
        }
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("EndTxnResponse");
        let flexible = version >= 3;
        let this = EndTxnResponse {
            throttle_time_ms: input.i32(),
            error_code: input.i16(),
            producer_id: if version >= 5 { input.i64() } else { -1 },
            producer_epoch: if version >= 5 { input.i16() } else { -1 },
        };
        if flexible {
            input.skip_tags();
        }
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for EndTxnResponse {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.throttle_time_ms = sample::bits(random) as i32;
        this.error_code = sample::bits(random) as i16;
        if version >= 5 {
            this.producer_id = sample::bits(random) as i64;
        }
        if version >= 5 {
            this.producer_epoch = sample::bits(random) as i16;
        }
        this
    }
}
impl Message for EndTxnResponse {
    const NAME: &'static str = "EndTxnResponse";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 5;
    const FIRST_FLEXIBLE: i16 = 3;
    fn throttle_time_ms(&mut self) -> Option<&mut i32> {
        Some(&mut self.throttle_time_ms)
    }
}
