//! `ListClientMetricsResourcesRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `ListClientMetricsResourcesRequest` of `ListClientMetricsResourcesRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ListClientMetricsResourcesRequest {
    /// ResourceTypes: `[]int8 1+`.
    pub resource_types: Vec<i8>,
}
impl Body for ListClientMetricsResourcesRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        if version >= 1 {
            out.array(true, "ListClientMetricsResourcesRequest.ResourceTypes", &self.resource_types, Encoder::i8);
        } else if !self.resource_types.is_empty() {
            out.not_in_version("ListClientMetricsResourcesRequest.ResourceTypes", version);
        }
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ListClientMetricsResourcesRequest");
        let this = ListClientMetricsResourcesRequest {
            resource_types: if version >= 1 {
                input.array(true, "ResourceTypes", Decoder::i8)
            } else {
                Default::default()
            },
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ListClientMetricsResourcesRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        if version >= 1 {
            this.resource_types = sample::vec(random, |random| sample::bits(random) as i8);
        }
        this
    }
}
impl Message for ListClientMetricsResourcesRequest {
    const NAME: &'static str = "ListClientMetricsResourcesRequest";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: i16 = 0;
}
impl Request for ListClientMetricsResourcesRequest {
    const KEY: ApiKey = ApiKey::LIST_CLIENT_METRICS_RESOURCES;
    type Response = super::list_client_metrics_resources_response::ListClientMetricsResourcesResponse;
}
