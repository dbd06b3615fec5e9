//! `StreamsGroupMemberMetadataValue`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `StreamsGroupMemberMetadataValue` of `StreamsGroupMemberMetadataValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq)]
pub struct StreamsGroupMemberMetadataValue {
    /// InstanceId: `string 0+ null=0+`.
    pub instance_id: Option<String>,
    /// RackId: `string 0+ null=0+`.
    pub rack_id: Option<String>,
    /// ClientId: `string 0+`.
    pub client_id: String,
    /// ClientHost: `string 0+`.
    pub client_host: String,
    /// RebalanceTimeoutMs: `int32 0+ default=-1`.
    pub rebalance_timeout_ms: i32,
    /// TopologyEpoch: `int32 0+`.
    pub topology_epoch: i32,
    /// ProcessId: `string 0+`.
    pub process_id: String,
    /// UserEndpoint: `Endpoint 0+ null=0+ default=null`.
    pub user_endpoint: Option<Endpoint>,
    /// ClientTags: `[]KeyValue 0+`.
    pub client_tags: Vec<KeyValue>,
}
impl Default for StreamsGroupMemberMetadataValue {
    fn default() -> Self {
        StreamsGroupMemberMetadataValue {
            instance_id: Some(Default::default()),
            rack_id: Some(Default::default()),
            client_id: Default::default(),
            client_host: Default::default(),
            rebalance_timeout_ms: -1,
            topology_epoch: 0,
            process_id: Default::default(),
            user_endpoint: None,
            client_tags: Default::default(),
        }
    }
}
impl Body for StreamsGroupMemberMetadataValue {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.opt_string(true, true, "StreamsGroupMemberMetadataValue.InstanceId", self.instance_id.as_deref());
        out.opt_string(true, true, "StreamsGroupMemberMetadataValue.RackId", self.rack_id.as_deref());
        out.string(true, "StreamsGroupMemberMetadataValue.ClientId", &self.client_id);
        out.string(true, "StreamsGroupMemberMetadataValue.ClientHost", &self.client_host);
        out.i32(self.rebalance_timeout_ms);
        out.i32(self.topology_epoch);
        out.string(true, "StreamsGroupMemberMetadataValue.ProcessId", &self.process_id);
        out.opt_struct(true, version, "StreamsGroupMemberMetadataValue.UserEndpoint", self.user_endpoint.as_ref());
        out.structs(true, version, "StreamsGroupMemberMetadataValue.ClientTags", &self.client_tags);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("StreamsGroupMemberMetadataValue");
        let this = StreamsGroupMemberMetadataValue {
            instance_id: input.opt_string(true, true, "InstanceId"),
            rack_id: input.opt_string(true, true, "RackId"),
            client_id: input.string(true, "ClientId"),
            client_host: input.string(true, "ClientHost"),
            rebalance_timeout_ms: input.i32(),
            topology_epoch: input.i32(),
            process_id: input.string(true, "ProcessId"),
            user_endpoint: input.opt_struct(true, version, "UserEndpoint"),
            client_tags: input.structs(true, version, "ClientTags"),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for StreamsGroupMemberMetadataValue {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.instance_id = sample::nullable(random, true, |random| sample::string(random));
        this.rack_id = sample::nullable(random, true, |random| sample::string(random));
        this.client_id = sample::string(random);
        this.client_host = sample::string(random);
        this.rebalance_timeout_ms = sample::bits(random) as i32;
        this.topology_epoch = sample::bits(random) as i32;
        this.process_id = sample::string(random);
        this.user_endpoint = sample::nullable(random, true, |random| Endpoint::sample(version, random));
        this.client_tags = sample::vec(random, |random| KeyValue::sample(version, random));
        this
    }
}
impl Message for StreamsGroupMemberMetadataValue {
    const NAME: &'static str = "StreamsGroupMemberMetadataValue";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
/// `Endpoint` of `StreamsGroupMemberMetadataValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct Endpoint {
    /// Host: `string 0+`.
    pub host: String,
    /// Port: `uint16 0+`.
    pub port: u16,
}
impl Body for Endpoint {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "Endpoint.Host", &self.host);
        out.u16(self.port);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("Endpoint");
        let this = Endpoint { host: input.string(true, "Host"), port: input.u16() };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for Endpoint {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.host = sample::string(random);
        this.port = sample::bits(random) as u16;
        this
    }
}
/// `KeyValue` of `StreamsGroupMemberMetadataValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct KeyValue {
    /// Key: `string 0+`.
    pub key: String,
    /// Value: `string 0+`.
    pub value: String,
}
impl Body for KeyValue {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "KeyValue.Key", &self.key);
        out.string(true, "KeyValue.Value", &self.value);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("KeyValue");
        let this = KeyValue { key: input.string(true, "Key"), value: input.string(true, "Value") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for KeyValue {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.key = sample::string(random);
        this.value = sample::string(random);
        this
    }
}
