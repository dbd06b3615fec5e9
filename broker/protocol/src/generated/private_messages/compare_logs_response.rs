//! `CompareLogsResponse`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `CompareLogsResponse` of `CompareLogsResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct CompareLogsResponse {
    /// ErrorCode: `int16 0+`.
    pub error_code: i16,
    /// Verdicts: `[]PartitionVerdict 0+`.
    pub verdicts: Vec<PartitionVerdict>,
}
impl Body for CompareLogsResponse {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i16(self.error_code);
        out.structs(false, version, "CompareLogsResponse.Verdicts", &self.verdicts);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("CompareLogsResponse");
        let this = CompareLogsResponse { error_code: input.i16(), verdicts: input.structs(false, version, "Verdicts") };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for CompareLogsResponse {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.error_code = sample::bits(random) as i16;
        this.verdicts = sample::vec(random, |random| PartitionVerdict::sample(version, random));
        this
    }
}
impl Message for CompareLogsResponse {
    const NAME: &'static str = "CompareLogsResponse";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
/// `PartitionVerdict` of `CompareLogsResponse`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct PartitionVerdict {
    /// Kind: `int8 0+`.
    pub kind: i8,
    /// Awaited: `[]int32 0+`.
    pub awaited: Vec<i32>,
}
impl Body for PartitionVerdict {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i8(self.kind);
        out.array(false, "PartitionVerdict.Awaited", &self.awaited, Encoder::i32);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("PartitionVerdict");
        let this = PartitionVerdict { kind: input.i8(), awaited: input.array(false, "Awaited", Decoder::i32) };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for PartitionVerdict {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.kind = sample::bits(random) as i8;
        this.awaited = sample::vec(random, |random| sample::bits(random) as i32);
        this
    }
}
