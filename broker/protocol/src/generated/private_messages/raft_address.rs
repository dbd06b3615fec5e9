//! `RaftAddress`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::uuid::Uuid;
use crate::wire::{Body, Decoder, Encoder, Message};
use bytes::Bytes;
/// `RaftAddress` of `RaftAddress`, versions 1–4.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct RaftAddress {
    /// Format: `int8 1+`.
    pub format: i8,
    /// ClusterId: `bytes 1+`.
    pub cluster_id: Bytes,
    /// From: `int32 1+`.
    pub from: i32,
    /// To: `int32 1+`.
    pub to: i32,
    /// Generation: `int32 2+`.
    pub generation: i32,
    /// FromDirectoryId: `uuid 3+`.
    pub from_directory_id: Uuid,
    /// ToDirectoryId: `uuid 3+`.
    pub to_directory_id: Uuid,
}
impl Body for RaftAddress {
    fn write(&self, version: i16, out: &mut Encoder) {
        out.i8(self.format);
        out.bytes(false, "RaftAddress.ClusterId", &self.cluster_id);
        out.i32(self.from);
        out.i32(self.to);
        if version >= 2 {
            out.i32(self.generation);
        } else if self.generation != 0 {
            out.not_in_version("RaftAddress.Generation", version);
        }
        if version >= 3 {
            out.uuid(self.from_directory_id);
        } else if self.from_directory_id != Uuid::ZERO {
            out.not_in_version("RaftAddress.FromDirectoryId", version);
        }
        if version >= 3 {
            out.uuid(self.to_directory_id);
        } else if self.to_directory_id != Uuid::ZERO {
            out.not_in_version("RaftAddress.ToDirectoryId", version);
        }
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("RaftAddress");
        let this = RaftAddress {
            format: input.i8(),
            cluster_id: input.bytes(false, "ClusterId"),
            from: input.i32(),
            to: input.i32(),
            generation: if version >= 2 { input.i32() } else { 0 },
            from_directory_id: if version >= 3 { input.uuid() } else { Default::default() },
            to_directory_id: if version >= 3 { input.uuid() } else { Default::default() },
        };
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for RaftAddress {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.format = sample::bits(random) as i8;
        this.cluster_id = sample::bytes(random);
        this.from = sample::bits(random) as i32;
        this.to = sample::bits(random) as i32;
        if version >= 2 {
            this.generation = sample::bits(random) as i32;
        }
        if version >= 3 {
            this.from_directory_id = sample::uuid(random);
        }
        if version >= 3 {
            this.to_directory_id = sample::uuid(random);
        }
        this
    }
}
impl Message for RaftAddress {
    const NAME: &'static str = "RaftAddress";
    const MIN_VERSION: i16 = 1;
    const MAX_VERSION: i16 = 4;
    const FIRST_FLEXIBLE: i16 = i16::MAX;
}
