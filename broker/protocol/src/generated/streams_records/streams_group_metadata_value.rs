//! `StreamsGroupMetadataValue`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `StreamsGroupMetadataValue` of `StreamsGroupMetadataValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq)]
pub struct StreamsGroupMetadataValue {
    /// Epoch: `int32 0+`.
    pub epoch: i32,
    /// MetadataHash: `int64 0+`.
    pub metadata_hash: i64,
    /// ValidatedTopologyEpoch: `int32 0+ tag=0 default=-1`.
    pub validated_topology_epoch: i32,
    /// LastAssignmentConfigs: `[]LastAssignmentConfig 0+ null=0+ tag=1`.
    pub last_assignment_configs: Option<Vec<LastAssignmentConfig>>,
    /// StoredDescriptionTopologyEpoch: `int32 0+ tag=2 default=-1`.
    pub stored_description_topology_epoch: i32,
    /// FailedDescriptionTopologyEpoch: `int32 0+ tag=3 default=-1`.
    pub failed_description_topology_epoch: i32,
}
impl Default for StreamsGroupMetadataValue {
    fn default() -> Self {
        StreamsGroupMetadataValue {
            epoch: 0,
            metadata_hash: 0,
            validated_topology_epoch: -1,
            last_assignment_configs: Some(Default::default()),
            stored_description_topology_epoch: -1,
            failed_description_topology_epoch: -1,
        }
    }
}
impl Body for StreamsGroupMetadataValue {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.epoch);
        out.i64(self.metadata_hash);
        let has_validated_topology_epoch = self.validated_topology_epoch != -1;
        let has_last_assignment_configs = self.last_assignment_configs.as_ref().is_none_or(|value| !value.is_empty());
        let has_stored_description_topology_epoch = self.stored_description_topology_epoch != -1;
        let has_failed_description_topology_epoch = self.failed_description_topology_epoch != -1;
        out.uvarint(
            u32::from(has_validated_topology_epoch)
                + u32::from(has_last_assignment_configs)
                + u32::from(has_stored_description_topology_epoch)
                + u32::from(has_failed_description_topology_epoch),
        );
        if has_validated_topology_epoch {
            let start = out.tag(0);
            out.i32(self.validated_topology_epoch);
            out.tag_end(start);
        }
        if has_last_assignment_configs {
            let start = out.tag(1);
            out.opt_structs(
                true,
                true,
                version,
                "StreamsGroupMetadataValue.LastAssignmentConfigs",
                self.last_assignment_configs.as_deref(),
            );
            out.tag_end(start);
        }
        if has_stored_description_topology_epoch {
            let start = out.tag(2);
            out.i32(self.stored_description_topology_epoch);
            out.tag_end(start);
        }
        if has_failed_description_topology_epoch {
            let start = out.tag(3);
            out.i32(self.failed_description_topology_epoch);
            out.tag_end(start);
        }
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("StreamsGroupMetadataValue");
        let mut this = StreamsGroupMetadataValue {
            epoch: input.i32(),
            metadata_hash: input.i64(),
            validated_topology_epoch: -1,
            last_assignment_configs: Some(Default::default()),
            stored_description_topology_epoch: -1,
            failed_description_topology_epoch: -1,
        };
        for _ in 0..input.tag_count() {
            let (tag, end) = input.tag();
            match tag {
                0 => this.validated_topology_epoch = input.i32(),
                1 => this.last_assignment_configs = input.opt_structs(true, true, version, "LastAssignmentConfigs"),
                2 => this.stored_description_topology_epoch = input.i32(),
                3 => this.failed_description_topology_epoch = input.i32(),
                _ => input.tag_skip(end),
            }
            input.tag_end(end);
        }
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for StreamsGroupMetadataValue {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.epoch = sample::bits(random) as i32;
        this.metadata_hash = sample::bits(random) as i64;
        this.validated_topology_epoch = sample::bits(random) as i32;
        this.last_assignment_configs = sample::nullable(random, true, |random| {
            sample::vec(random, |random| LastAssignmentConfig::sample(version, random))
        });
        this.stored_description_topology_epoch = sample::bits(random) as i32;
        this.failed_description_topology_epoch = sample::bits(random) as i32;
        this
    }
}
impl Message for StreamsGroupMetadataValue {
    const NAME: &'static str = "StreamsGroupMetadataValue";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
/// `LastAssignmentConfig` of `StreamsGroupMetadataValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct LastAssignmentConfig {
    /// Key: `string 0+`.
    pub key: String,
    /// Value: `string 0+`.
    pub value: String,
}
impl Body for LastAssignmentConfig {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(true, "LastAssignmentConfig.Key", &self.key);
        out.string(true, "LastAssignmentConfig.Value", &self.value);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("LastAssignmentConfig");
        let this = LastAssignmentConfig { key: input.string(true, "Key"), value: input.string(true, "Value") };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for LastAssignmentConfig {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.key = sample::string(random);
        this.value = sample::string(random);
        this
    }
}
