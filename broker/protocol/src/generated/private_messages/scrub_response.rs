//! `ScrubResponse`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ScrubResponse` of `ScrubResponse`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ScrubResponse {
    /// ErrorCode: `int16 0+`.
    pub error_code: i16,
    /// ProcessId: `int64 0+`.
    pub process_id: i64,
    /// Replicas: `[]ReplicaStatus 0+`.
    pub replicas: Vec<ReplicaStatus>,
}
impl Body for ScrubResponse {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i16(self.error_code);
        out.i64(self.process_id);
        out.structs(false, version, "ScrubResponse.Replicas", &self.replicas);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ScrubResponse");
        let this = ScrubResponse {
            error_code: input.i16(),
            process_id: input.i64(),
            replicas: input.structs(false, version, "Replicas"),
        };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ScrubResponse {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.error_code = sample::bits(random) as i16;
        this.process_id = sample::bits(random) as i64;
        this.replicas = sample::vec(random, |random| ReplicaStatus::sample(version, random));
        this
    }
}
impl Message for ScrubResponse {
    const NAME: &'static str = "ScrubResponse";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
/// `ReplicaStatus` of `ScrubResponse`, versions 0–0.
#[derive(Clone, Debug, PartialEq)]
pub struct ReplicaStatus {
    /// Topic: `string 0+`.
    pub topic: String,
    /// Partition: `int32 0+`.
    pub partition: i32,
    /// IsOffline: `bool 0+`.
    pub is_offline: bool,
    /// SizeBytes: `int64 0+`.
    pub size_bytes: i64,
    /// PendingBytes: `int64 0+ default=-1`.
    pub pending_bytes: i64,
    /// WasScrubbed: `bool 0+`.
    pub was_scrubbed: bool,
    /// Corrections: `int64 0+`.
    pub corrections: i64,
    /// Repairs: `int64 0+`.
    pub repairs: i64,
    /// Damage: `[]DamagedRange 0+`.
    pub damage: Vec<DamagedRange>,
    /// RepairFailure: `string 0+ null=0+ default=null`.
    pub repair_failure: Option<String>,
}
impl Default for ReplicaStatus {
    fn default() -> Self {
        ReplicaStatus {
            topic: Default::default(),
            partition: 0,
            is_offline: false,
            size_bytes: 0,
            pending_bytes: -1,
            was_scrubbed: false,
            corrections: 0,
            repairs: 0,
            damage: Default::default(),
            repair_failure: None,
        }
    }
}
impl Body for ReplicaStatus {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "ReplicaStatus.Topic", &self.topic);
        out.i32(self.partition);
        out.bool(self.is_offline);
        out.i64(self.size_bytes);
        out.i64(self.pending_bytes);
        out.bool(self.was_scrubbed);
        out.i64(self.corrections);
        out.i64(self.repairs);
        out.structs(false, version, "ReplicaStatus.Damage", &self.damage);
        out.opt_string(false, true, "ReplicaStatus.RepairFailure", self.repair_failure.as_deref());
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ReplicaStatus");
        let this = ReplicaStatus {
            topic: input.string(false, "Topic"),
            partition: input.i32(),
            is_offline: input.bool(),
            size_bytes: input.i64(),
            pending_bytes: input.i64(),
            was_scrubbed: input.bool(),
            corrections: input.i64(),
            repairs: input.i64(),
            damage: input.structs(false, version, "Damage"),
            repair_failure: input.opt_string(false, true, "RepairFailure"),
        };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ReplicaStatus {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic = sample::string(random);
        this.partition = sample::bits(random) as i32;
        this.is_offline = random() & 1 == 1;
        this.size_bytes = sample::bits(random) as i64;
        this.pending_bytes = sample::bits(random) as i64;
        this.was_scrubbed = random() & 1 == 1;
        this.corrections = sample::bits(random) as i64;
        this.repairs = sample::bits(random) as i64;
        this.damage = sample::vec(random, |random| DamagedRange::sample(version, random));
        this.repair_failure = sample::nullable(random, true, |random| sample::string(random));
        this
    }
}
/// `DamagedRange` of `ScrubResponse`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct DamagedRange {
    /// StartOffset: `int64 0+`.
    pub start_offset: i64,
    /// EndOffset: `int64 0+`.
    pub end_offset: i64,
    /// Problem: `string 0+`.
    pub problem: String,
}
impl Body for DamagedRange {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i64(self.start_offset);
        out.i64(self.end_offset);
        out.string(false, "DamagedRange.Problem", &self.problem);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("DamagedRange");
        let this = DamagedRange {
            start_offset: input.i64(),
            end_offset: input.i64(),
            problem: input.string(false, "Problem"),
        };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for DamagedRange {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.start_offset = sample::bits(random) as i64;
        this.end_offset = sample::bits(random) as i64;
        this.problem = sample::string(random);
        this
    }
}
