//! `ShareGroupMemberMetadataValue`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ShareGroupMemberMetadataValue` of `ShareGroupMemberMetadataValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq)]
pub struct ShareGroupMemberMetadataValue {
    /// RackId: `string 0+ null=0+`.
    pub rack_id: Option<String>,
    /// ClientId: `string 0+`.
    pub client_id: String,
    /// ClientHost: `string 0+`.
    pub client_host: String,
    /// SubscribedTopicNames: `[]string 0+`.
    pub subscribed_topic_names: Vec<String>,
}
impl Default for ShareGroupMemberMetadataValue {
    fn default() -> Self {
        ShareGroupMemberMetadataValue {
            rack_id: Some(Default::default()),
            client_id: Default::default(),
            client_host: Default::default(),
            subscribed_topic_names: Default::default(),
        }
    }
}
impl Body for ShareGroupMemberMetadataValue {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.opt_string(true, true, "ShareGroupMemberMetadataValue.RackId", self.rack_id.as_deref());
        out.string(true, "ShareGroupMemberMetadataValue.ClientId", &self.client_id);
        out.string(true, "ShareGroupMemberMetadataValue.ClientHost", &self.client_host);
        out.strings(true, "ShareGroupMemberMetadataValue.SubscribedTopicNames", &self.subscribed_topic_names);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ShareGroupMemberMetadataValue");
        let this = ShareGroupMemberMetadataValue {
            rack_id: input.opt_string(true, true, "RackId"),
            client_id: input.string(true, "ClientId"),
            client_host: input.string(true, "ClientHost"),
            subscribed_topic_names: input.strings(true, "SubscribedTopicNames"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ShareGroupMemberMetadataValue {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.rack_id = sample::nullable(random, true, |random| sample::string(random));
        this.client_id = sample::string(random);
        this.client_host = sample::string(random);
        this.subscribed_topic_names = sample::vec(random, |random| sample::string(random));
        this
    }
}
impl Message for ShareGroupMemberMetadataValue {
    const NAME: &'static str = "ShareGroupMemberMetadataValue";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
