//! `MetadataBackupRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `MetadataBackupRequest` of `MetadataBackupRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct MetadataBackupRequest {}
impl Body for MetadataBackupRequest {
    fn write(&self, version: i16, out: &mut Encoder) {}
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("MetadataBackupRequest");
        let this = MetadataBackupRequest {};
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for MetadataBackupRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        Self::default()
    }
}
impl Message for MetadataBackupRequest {
    const NAME: &'static str = "MetadataBackupRequest";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
impl Request for MetadataBackupRequest {
    const KEY: ApiKey = ApiKey::KEDGE_METADATA_BACKUP;
    type Response = super::metadata_backup_response::MetadataBackupResponse;
}
