//! `StreamsGroupTopologyKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `StreamsGroupTopologyKey` of `StreamsGroupTopologyKey`, versions 23–23.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct StreamsGroupTopologyKey {
    /// GroupId: `string 23`.
    pub group_id: String,
}
impl Body for StreamsGroupTopologyKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "StreamsGroupTopologyKey.GroupId", &self.group_id);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("StreamsGroupTopologyKey");
        let this = StreamsGroupTopologyKey { group_id: input.string(false, "GroupId") };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for StreamsGroupTopologyKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this
    }
}
impl Message for StreamsGroupTopologyKey {
    const NAME: &'static str = "StreamsGroupTopologyKey";
    const MIN_VERSION: i16 = 23;
    const MAX_VERSION: i16 = 23;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
