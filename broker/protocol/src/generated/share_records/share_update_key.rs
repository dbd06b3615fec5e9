//! `ShareUpdateKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ShareUpdateKey` of `ShareUpdateKey`, versions 1–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ShareUpdateKey {
    /// GroupId: `string 1`.
    pub group_id: String,
    /// TopicId: `uuid 1`.
    pub topic_id: Uuid,
    /// Partition: `int32 1`.
    pub partition: i32,
}
impl Body for ShareUpdateKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "ShareUpdateKey.GroupId", &self.group_id);
        out.uuid(self.topic_id);
        out.i32(self.partition);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ShareUpdateKey");
        let this =
            ShareUpdateKey { group_id: input.string(false, "GroupId"), topic_id: input.uuid(), partition: input.i32() };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ShareUpdateKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.topic_id = sample::uuid(random);
        this.partition = sample::bits(random) as i32;
        this
    }
}
impl Message for ShareUpdateKey {
    const NAME: &'static str = "ShareUpdateKey";
    const MIN_VERSION: i16 = 1;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
