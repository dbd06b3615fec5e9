//! `MetadataBackupResponse`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
use bytes::Bytes;
/// `MetadataBackupResponse` of `MetadataBackupResponse`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct MetadataBackupResponse {
    /// Status: `int8 0+`.
    pub status: i8,
    /// Body: `bytes 0+ rest`.
    pub body: Bytes,
}
impl Body for MetadataBackupResponse {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i8(self.status);
        out.raw(&self.body);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("MetadataBackupResponse");
        let this = MetadataBackupResponse { status: input.i8(), body: input.take_rest() };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for MetadataBackupResponse {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.status = sample::bits(random) as i8;
        this.body = sample::bytes(random);
        this
    }
}
impl Message for MetadataBackupResponse {
    const NAME: &'static str = "MetadataBackupResponse";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
