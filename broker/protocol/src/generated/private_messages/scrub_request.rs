//! `ScrubRequest`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

use crate::api::ApiKey;
#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message, Request};
/// `ScrubRequest` of `ScrubRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq)]
pub struct ScrubRequest {
    /// Action: `int8 0+`.
    pub action: i8,
    /// Selections: `[]Selection 0+`.
    pub selections: Vec<Selection>,
    /// FormerReplica: `int32 0+ default=-1`.
    pub former_replica: i32,
}
impl Default for ScrubRequest {
    fn default() -> Self {
        ScrubRequest { action: 0, selections: Default::default(), former_replica: -1 }
    }
}
impl Body for ScrubRequest {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i8(self.action);
        out.structs(false, version, "ScrubRequest.Selections", &self.selections);
        out.i32(self.former_replica);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ScrubRequest");
        let this = ScrubRequest {
            action: input.i8(),
            selections: input.structs(false, version, "Selections"),
            former_replica: input.i32(),
        };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ScrubRequest {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.action = sample::bits(random) as i8;
        this.selections = sample::vec(random, |random| Selection::sample(version, random));
        this.former_replica = sample::bits(random) as i32;
        this
    }
}
impl Message for ScrubRequest {
    const NAME: &'static str = "ScrubRequest";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
impl Request for ScrubRequest {
    const KEY: ApiKey = ApiKey::KEDGE_SCRUB;
    type Response = super::scrub_response::ScrubResponse;
}
/// `Selection` of `ScrubRequest`, versions 0–0.
#[derive(Clone, Debug, PartialEq)]
pub struct Selection {
    /// Topic: `string 0+`.
    pub topic: String,
    /// Partition: `int32 0+ default=-1`.
    pub partition: i32,
}
impl Default for Selection {
    fn default() -> Self {
        Selection { topic: Default::default(), partition: -1 }
    }
}
impl Body for Selection {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "Selection.Topic", &self.topic);
        out.i32(self.partition);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("Selection");
        let this = Selection { topic: input.string(false, "Topic"), partition: input.i32() };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for Selection {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic = sample::string(random);
        this.partition = sample::bits(random) as i32;
        this
    }
}
