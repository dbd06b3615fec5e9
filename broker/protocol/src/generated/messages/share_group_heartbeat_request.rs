//! `ShareGroupHeartbeatRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `ShareGroupHeartbeatRequest` of `ShareGroupHeartbeatRequest`, versions 1–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ShareGroupHeartbeatRequest {
    /// GroupId: `string 0+`.
    pub group_id: String,
    /// MemberId: `string 0+`.
    pub member_id: String,
    /// MemberEpoch: `int32 0+`.
    pub member_epoch: i32,
    /// RackId: `string 0+ null=0+ default=null`.
    pub rack_id: Option<String>,
    /// SubscribedTopicNames: `[]string 0+ null=0+ default=null`.
    pub subscribed_topic_names: Option<Vec<String>>,
}
impl Body for ShareGroupHeartbeatRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "ShareGroupHeartbeatRequest.GroupId", &self.group_id);
        out.string(true, "ShareGroupHeartbeatRequest.MemberId", &self.member_id);
        out.i32(self.member_epoch);
        out.opt_string(true, true, "ShareGroupHeartbeatRequest.RackId", self.rack_id.as_deref());
        out.opt_strings(
            true,
            true,
            "ShareGroupHeartbeatRequest.SubscribedTopicNames",
            self.subscribed_topic_names.as_deref(),
        );
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ShareGroupHeartbeatRequest");
        let this = ShareGroupHeartbeatRequest {
            group_id: input.string(true, "GroupId"),
            member_id: input.string(true, "MemberId"),
            member_epoch: input.i32(),
            rack_id: input.opt_string(true, true, "RackId"),
            subscribed_topic_names: input.opt_strings(true, true, "SubscribedTopicNames"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ShareGroupHeartbeatRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.member_id = sample::string(random);
        this.member_epoch = sample::bits(random) as i32;
        this.rack_id = sample::nullable(random, true, |random| sample::string(random));
        this.subscribed_topic_names =
            sample::nullable(random, true, |random| sample::vec(random, |random| sample::string(random)));
        this
    }
}
impl Message for ShareGroupHeartbeatRequest {
    const NAME: &'static str = "ShareGroupHeartbeatRequest";
    const MIN_VERSION: i16 = 1;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: i16 = 0;
}
impl Request for ShareGroupHeartbeatRequest {
    const KEY: ApiKey = ApiKey::SHARE_GROUP_HEARTBEAT;
    type Response = super::share_group_heartbeat_response::ShareGroupHeartbeatResponse;
}
