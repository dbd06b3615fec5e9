//! `ShareGroupMetadataValue`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ShareGroupMetadataValue` of `ShareGroupMetadataValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ShareGroupMetadataValue {
    /// Epoch: `int32 0+`.
    pub epoch: i32,
    /// MetadataHash: `int64 0+`.
    pub metadata_hash: i64,
}
impl Body for ShareGroupMetadataValue {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.epoch);
        out.i64(self.metadata_hash);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ShareGroupMetadataValue");
        let this = ShareGroupMetadataValue { epoch: input.i32(), metadata_hash: input.i64() };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ShareGroupMetadataValue {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.epoch = sample::bits(random) as i32;
        this.metadata_hash = sample::bits(random) as i64;
        this
    }
}
impl Message for ShareGroupMetadataValue {
    const NAME: &'static str = "ShareGroupMetadataValue";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
