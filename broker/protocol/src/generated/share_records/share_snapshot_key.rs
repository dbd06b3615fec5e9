//! `ShareSnapshotKey`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ShareSnapshotKey` of `ShareSnapshotKey`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct ShareSnapshotKey {
    /// GroupId: `string 0`.
    pub group_id: String,
    /// TopicId: `uuid 0`.
    pub topic_id: Uuid,
    /// Partition: `int32 0`.
    pub partition: i32,
}
impl Body for ShareSnapshotKey {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.string(false, "ShareSnapshotKey.GroupId", &self.group_id);
        out.uuid(self.topic_id);
        out.i32(self.partition);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ShareSnapshotKey");
        let this = ShareSnapshotKey {
            group_id: input.string(false, "GroupId"),
            topic_id: input.uuid(),
            partition: input.i32(),
        };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ShareSnapshotKey {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.group_id = sample::string(random);
        this.topic_id = sample::uuid(random);
        this.partition = sample::bits(random) as i32;
        this
    }
}
impl Message for ShareSnapshotKey {
    const NAME: &'static str = "ShareSnapshotKey";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
