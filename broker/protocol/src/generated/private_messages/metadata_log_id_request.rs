//! `MetadataLogIdRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `MetadataLogIdRequest` of `MetadataLogIdRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct MetadataLogIdRequest {}
impl Body for MetadataLogIdRequest {
    fn write(&self, version: i16, out: &mut Encoder) {}
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("MetadataLogIdRequest");
        let this = MetadataLogIdRequest {};
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for MetadataLogIdRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        Self::default()
    }
}
impl Message for MetadataLogIdRequest {
    const NAME: &'static str = "MetadataLogIdRequest";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
impl Request for MetadataLogIdRequest {
    const KEY: ApiKey = ApiKey::KEDGE_METADATA_LOG_ID;
    type Response = super::metadata_log_id_response::MetadataLogIdResponse;
}
