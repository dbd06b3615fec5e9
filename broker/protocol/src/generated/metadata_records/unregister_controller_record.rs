//! `UnregisterControllerRecord`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `UnregisterControllerRecord` of `UnregisterControllerRecord`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct UnregisterControllerRecord {
    /// ControllerId: `int32 0+`.
    pub controller_id: i32,
}
impl Body for UnregisterControllerRecord {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.controller_id);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("UnregisterControllerRecord");
        let this = UnregisterControllerRecord { controller_id: input.i32() };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for UnregisterControllerRecord {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.controller_id = sample::bits(random) as i32;
        this
    }
}
impl Message for UnregisterControllerRecord {
    const NAME: &'static str = "UnregisterControllerRecord";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
