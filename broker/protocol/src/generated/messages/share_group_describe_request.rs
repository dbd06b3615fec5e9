//! `ShareGroupDescribeRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `ShareGroupDescribeRequest` of `ShareGroupDescribeRequest`, versions 1–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ShareGroupDescribeRequest {
    /// GroupIds: `[]string 0+`.
    pub group_ids: Vec<String>,
    /// IncludeAuthorizedOperations: `bool 0+`.
    pub include_authorized_operations: bool,
}
impl Body for ShareGroupDescribeRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.strings(true, "ShareGroupDescribeRequest.GroupIds", &self.group_ids);
        out.bool(self.include_authorized_operations);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ShareGroupDescribeRequest");
        let this = ShareGroupDescribeRequest {
            group_ids: input.strings(true, "GroupIds"),
            include_authorized_operations: input.bool(),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ShareGroupDescribeRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_ids = sample::vec(random, |random| sample::string(random));
        this.include_authorized_operations = random() & 1 == 1;
        this
    }
}
impl Message for ShareGroupDescribeRequest {
    const NAME: &'static str = "ShareGroupDescribeRequest";
    const MIN_VERSION: i16 = 1;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: i16 = 0;
}
impl Request for ShareGroupDescribeRequest {
    const KEY: ApiKey = ApiKey::SHARE_GROUP_DESCRIBE;
    type Response = super::share_group_describe_response::ShareGroupDescribeResponse;
}
