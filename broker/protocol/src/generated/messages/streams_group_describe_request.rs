//! `StreamsGroupDescribeRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `StreamsGroupDescribeRequest` of `StreamsGroupDescribeRequest`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct StreamsGroupDescribeRequest {
    /// GroupIds: `[]string 0+`.
    pub group_ids: Vec<String>,
    /// IncludeAuthorizedOperations: `bool 0+`.
    pub include_authorized_operations: bool,
    /// IncludeTopologyDescription: `bool 1+ default=false`.
    pub include_topology_description: bool,
}
impl Body for StreamsGroupDescribeRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.strings(true, "StreamsGroupDescribeRequest.GroupIds", &self.group_ids);
        out.bool(self.include_authorized_operations);
        if version >= 1 {
            out.bool(self.include_topology_description);
        } else if self.include_topology_description {
            out.not_in_version("StreamsGroupDescribeRequest.IncludeTopologyDescription", version);
        }
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("StreamsGroupDescribeRequest");
        let this = StreamsGroupDescribeRequest {
            group_ids: input.strings(true, "GroupIds"),
            include_authorized_operations: input.bool(),
            include_topology_description: if version >= 1 { input.bool() } else { false },
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for StreamsGroupDescribeRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_ids = sample::vec(random, |random| sample::string(random));
        this.include_authorized_operations = random() & 1 == 1;
        if version >= 1 {
            this.include_topology_description = random() & 1 == 1;
        }
        this
    }
}
impl Message for StreamsGroupDescribeRequest {
    const NAME: &'static str = "StreamsGroupDescribeRequest";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: i16 = 0;
}
impl Request for StreamsGroupDescribeRequest {
    const KEY: ApiKey = ApiKey::STREAMS_GROUP_DESCRIBE;
    type Response = super::streams_group_describe_response::StreamsGroupDescribeResponse;
}
