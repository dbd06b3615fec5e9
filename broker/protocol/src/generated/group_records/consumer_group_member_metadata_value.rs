//! `ConsumerGroupMemberMetadataValue`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
use bytes::Bytes;
/// `ConsumerGroupMemberMetadataValue` of `ConsumerGroupMemberMetadataValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq)]
pub struct ConsumerGroupMemberMetadataValue {
    /// InstanceId: `string 0+ null=0+`.
    pub instance_id: Option<String>,
    /// RackId: `string 0+ null=0+`.
    pub rack_id: Option<String>,
    /// ClientId: `string 0+`.
    pub client_id: String,
    /// ClientHost: `string 0+`.
    pub client_host: String,
    /// SubscribedTopicNames: `[]string 0+`.
    pub subscribed_topic_names: Vec<String>,
    /// SubscribedTopicRegex: `string 0+ null=0+`.
    pub subscribed_topic_regex: Option<String>,
    /// RebalanceTimeoutMs: `int32 0+ default=-1`.
    pub rebalance_timeout_ms: i32,
    /// ServerAssignor: `string 0+ null=0+`.
    pub server_assignor: Option<String>,
    /// ClassicMemberMetadata: `ClassicMemberMetadata 0+ null=0+ tag=0`.
    pub classic_member_metadata: Option<ClassicMemberMetadata>,
}
impl Default for ConsumerGroupMemberMetadataValue {
    fn default() -> Self {
        ConsumerGroupMemberMetadataValue {
            instance_id: Some(Default::default()),
            rack_id: Some(Default::default()),
            client_id: Default::default(),
            client_host: Default::default(),
            subscribed_topic_names: Default::default(),
            subscribed_topic_regex: Some(Default::default()),
            rebalance_timeout_ms: -1,
            server_assignor: Some(Default::default()),
            classic_member_metadata: Some(Default::default()),
        }
    }
}
impl Body for ConsumerGroupMemberMetadataValue {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.opt_string(true, true, "ConsumerGroupMemberMetadataValue.InstanceId", self.instance_id.as_deref());
        out.opt_string(true, true, "ConsumerGroupMemberMetadataValue.RackId", self.rack_id.as_deref());
        out.string(true, "ConsumerGroupMemberMetadataValue.ClientId", &self.client_id);
        out.string(true, "ConsumerGroupMemberMetadataValue.ClientHost", &self.client_host);
        out.strings(true, "ConsumerGroupMemberMetadataValue.SubscribedTopicNames", &self.subscribed_topic_names);
        out.opt_string(
            true,
            true,
            "ConsumerGroupMemberMetadataValue.SubscribedTopicRegex",
            self.subscribed_topic_regex.as_deref(),
        );
        out.i32(self.rebalance_timeout_ms);
        out.opt_string(true, true, "ConsumerGroupMemberMetadataValue.ServerAssignor", self.server_assignor.as_deref());
        let has_classic_member_metadata = self.classic_member_metadata != Some(Default::default());
        out.uvarint(u32::from(has_classic_member_metadata));
        if has_classic_member_metadata {
            let start = out.tag(0);
            out.bool(self.classic_member_metadata.is_some());
            if let Some(value) = &self.classic_member_metadata {
                value.write(version, out);
            }
            out.tag_end(start);
        }
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ConsumerGroupMemberMetadataValue");
        let mut this = ConsumerGroupMemberMetadataValue {
            instance_id: input.opt_string(true, true, "InstanceId"),
            rack_id: input.opt_string(true, true, "RackId"),
            client_id: input.string(true, "ClientId"),
            client_host: input.string(true, "ClientHost"),
            subscribed_topic_names: input.strings(true, "SubscribedTopicNames"),
            subscribed_topic_regex: input.opt_string(true, true, "SubscribedTopicRegex"),
            rebalance_timeout_ms: input.i32(),
            server_assignor: input.opt_string(true, true, "ServerAssignor"),
            classic_member_metadata: Some(Default::default()),
        };
        for _ in 0..input.tag_count() {
            let (tag, end) = input.tag();
            match tag {
                0 => this.classic_member_metadata = input.bool().then(|| ClassicMemberMetadata::read(version, input)),
                _ => input.tag_skip(end),
            }
            input.tag_end(end);
        }
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ConsumerGroupMemberMetadataValue {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.instance_id = sample::nullable(random, true, |random| sample::string(random));
        this.rack_id = sample::nullable(random, true, |random| sample::string(random));
        this.client_id = sample::string(random);
        this.client_host = sample::string(random);
        this.subscribed_topic_names = sample::vec(random, |random| sample::string(random));
        this.subscribed_topic_regex = sample::nullable(random, true, |random| sample::string(random));
        this.rebalance_timeout_ms = sample::bits(random) as i32;
        this.server_assignor = sample::nullable(random, true, |random| sample::string(random));
        this.classic_member_metadata =
            sample::nullable(random, true, |random| ClassicMemberMetadata::sample(version, random));
        this
    }
}
impl Message for ConsumerGroupMemberMetadataValue {
    const NAME: &'static str = "ConsumerGroupMemberMetadataValue";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
/// `ClassicMemberMetadata` of `ConsumerGroupMemberMetadataValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ClassicMemberMetadata {
    /// SessionTimeoutMs: `int32 0+`.
    pub session_timeout_ms: i32,
    /// SupportedProtocols: `[]ClassicProtocol 0+`.
    pub supported_protocols: Vec<ClassicProtocol>,
}
impl Body for ClassicMemberMetadata {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.session_timeout_ms);
        out.structs(true, version, "ClassicMemberMetadata.SupportedProtocols", &self.supported_protocols);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ClassicMemberMetadata");
        let this = ClassicMemberMetadata {
            session_timeout_ms: input.i32(),
            supported_protocols: input.structs(true, version, "SupportedProtocols"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ClassicMemberMetadata {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.session_timeout_ms = sample::bits(random) as i32;
        this.supported_protocols = sample::vec(random, |random| ClassicProtocol::sample(version, random));
        this
    }
}
/// `ClassicProtocol` of `ConsumerGroupMemberMetadataValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ClassicProtocol {
    /// Name: `string 0+`.
    pub name: String,
    /// Metadata: `bytes 0+`.
    pub metadata: Bytes,
}
impl Body for ClassicProtocol {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "ClassicProtocol.Name", &self.name);
        out.bytes(true, "ClassicProtocol.Metadata", &self.metadata);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ClassicProtocol");
        let this = ClassicProtocol { name: input.string(true, "Name"), metadata: input.bytes(true, "Metadata") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ClassicProtocol {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.name = sample::string(random);
        this.metadata = sample::bytes(random);
        this
    }
}
