//! `ShareUpdateValue`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `ShareUpdateValue` of `ShareUpdateValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq)]
pub struct ShareUpdateValue {
    /// SnapshotEpoch: `int32 0+`.
    pub snapshot_epoch: i32,
    /// LeaderEpoch: `int32 0+`.
    pub leader_epoch: i32,
    /// StartOffset: `int64 0+`.
    pub start_offset: i64,
    /// DeliveryCompleteCount: `int32 0+ tag=0 default=-1`.
    pub delivery_complete_count: i32,
    /// StateBatches: `[]StateBatch 0+`.
    pub state_batches: Vec<StateBatch>,
}
impl Default for ShareUpdateValue {
    fn default() -> Self {
        ShareUpdateValue {
            snapshot_epoch: 0,
            leader_epoch: 0,
            start_offset: 0,
            delivery_complete_count: -1,
            state_batches: Default::default(),
        }
    }
}
impl Body for ShareUpdateValue {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i32(self.snapshot_epoch);
        out.i32(self.leader_epoch);
        out.i64(self.start_offset);
        out.structs(true, version, "ShareUpdateValue.StateBatches", &self.state_batches);
        let has_delivery_complete_count = self.delivery_complete_count != -1;
        out.uvarint(u32::from(has_delivery_complete_count));
        if has_delivery_complete_count {
            let start = out.tag(0);
            out.i32(self.delivery_complete_count);
            out.tag_end(start);
        }
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("ShareUpdateValue");
        let mut this = ShareUpdateValue {
            snapshot_epoch: input.i32(),
            leader_epoch: input.i32(),
            start_offset: input.i64(),
            delivery_complete_count: -1,
            state_batches: input.structs(true, version, "StateBatches"),
        };
        for _ in 0..input.tag_count() {
            let (tag, end) = input.tag();
            match tag {
                0 => this.delivery_complete_count = input.i32(),
                _ => input.tag_skip(end),
            }
            input.tag_end(end);
        }
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for ShareUpdateValue {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.snapshot_epoch = sample::bits(random) as i32;
        this.leader_epoch = sample::bits(random) as i32;
        this.start_offset = sample::bits(random) as i64;
        this.delivery_complete_count = sample::bits(random) as i32;
        this.state_batches = sample::vec(random, |random| StateBatch::sample(version, random));
        this
    }
}
impl Message for ShareUpdateValue {
    const NAME: &'static str = "ShareUpdateValue";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 0;
    const FIRST_FLEXIBLE: i16 = 0;
}
/// `StateBatch` of `ShareUpdateValue`, versions 0–0.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct StateBatch {
    /// FirstOffset: `int64 0+`.
    pub first_offset: i64,
    /// LastOffset: `int64 0+`.
    pub last_offset: i64,
    /// DeliveryState: `int8 0+`.
    pub delivery_state: i8,
    /// DeliveryCount: `int16 0+`.
    pub delivery_count: i16,
}
impl Body for StateBatch {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i64(self.first_offset);
        out.i64(self.last_offset);
        out.i8(self.delivery_state);
        out.i16(self.delivery_count);
        out.uvarint(0);
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("StateBatch");
        let this = StateBatch {
            first_offset: input.i64(),
            last_offset: input.i64(),
            delivery_state: input.i8(),
            delivery_count: input.i16(),
        };
        input.skip_tags();
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for StateBatch {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.first_offset = sample::bits(random) as i64;
        this.last_offset = sample::bits(random) as i64;
        this.delivery_state = sample::bits(random) as i8;
        this.delivery_count = sample::bits(random) as i16;
        this
    }
}
