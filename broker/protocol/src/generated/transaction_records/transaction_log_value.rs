//! `TransactionLogValue`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `TransactionLogValue` of `TransactionLogValue`, versions 0–1.
#[derive(Clone, Debug, PartialEq)]
pub struct TransactionLogValue {
    /// ProducerId: `int64 0+`.
    pub producer_id: i64,
    /// ProducerEpoch: `int16 0+`.
    pub producer_epoch: i16,
    /// TransactionTimeoutMs: `int32 0+`.
    pub transaction_timeout_ms: i32,
    /// TransactionStatus: `int8 0+`.
    pub transaction_status: i8,
    /// TransactionPartitions: `[]PartitionsSchema 0+ null=0+`.
    pub transaction_partitions: Option<Vec<PartitionsSchema>>,
    /// TransactionLastUpdateTimestampMs: `int64 0+`.
    pub transaction_last_update_timestamp_ms: i64,
    /// TransactionStartTimestampMs: `int64 0+`.
    pub transaction_start_timestamp_ms: i64,
}
impl Default for TransactionLogValue {
    fn default() -> Self {
        TransactionLogValue {
            producer_id: 0,
            producer_epoch: 0,
            transaction_timeout_ms: 0,
            transaction_status: 0,
            transaction_partitions: Some(Default::default()),
            transaction_last_update_timestamp_ms: 0,
            transaction_start_timestamp_ms: 0,
        }
    }
}
impl Body for TransactionLogValue {
    fn write(&self, version: i16, out: &mut Encoder) {
        let flexible = version >= 1;
        out.i64(self.producer_id);
        out.i16(self.producer_epoch);
        out.i32(self.transaction_timeout_ms);
        out.i8(self.transaction_status);
        out.opt_structs(
            flexible,
            true,
            version,
            "TransactionLogValue.TransactionPartitions",
            self.transaction_partitions.as_deref(),
        );
        out.i64(self.transaction_last_update_timestamp_ms);
        out.i64(self.transaction_start_timestamp_ms);
        if flexible {
            out.uvarint(0);
        }
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TransactionLogValue");
        let flexible = version >= 1;
        let this = TransactionLogValue {
            producer_id: input.i64(),
            producer_epoch: input.i16(),
            transaction_timeout_ms: input.i32(),
            transaction_status: input.i8(),
            transaction_partitions: input.opt_structs(flexible, true, version, "TransactionPartitions"),
            transaction_last_update_timestamp_ms: input.i64(),
            transaction_start_timestamp_ms: input.i64(),
        };
        if flexible {
            input.skip_tags();
        }
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for TransactionLogValue {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.producer_id = sample::bits(random) as i64;
        this.producer_epoch = sample::bits(random) as i16;
        this.transaction_timeout_ms = sample::bits(random) as i32;
        this.transaction_status = sample::bits(random) as i8;
        this.transaction_partitions = sample::nullable(random, true, |random| {
            sample::vec(random, |random| PartitionsSchema::sample(version, random))
        });
        this.transaction_last_update_timestamp_ms = sample::bits(random) as i64;
        this.transaction_start_timestamp_ms = sample::bits(random) as i64;
        this
    }
}
impl Message for TransactionLogValue {
    const NAME: &'static str = "TransactionLogValue";
    const MIN_VERSION: i16 = 0;
    const MAX_VERSION: i16 = 1;
    const FIRST_FLEXIBLE: i16 = 1;
}
/// `PartitionsSchema` of `TransactionLogValue`, versions 0–1.
#[derive(Clone, Debug, PartialEq, Default)]
pub struct PartitionsSchema {
    /// Topic: `string 0+`.
    pub topic: String,
    /// PartitionIds: `[]int32 0+`.
    pub partition_ids: Vec<i32>,
}
impl Body for PartitionsSchema {
    fn write(&self, version: i16, out: &mut Encoder) {
        let flexible = version >= 1;
        out.string(flexible, "PartitionsSchema.Topic", &self.topic);
        out.array(flexible, "PartitionsSchema.PartitionIds", &self.partition_ids, Encoder::i32);
        if flexible {
            out.uvarint(0);
        }
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("PartitionsSchema");
        let flexible = version >= 1;
        let this = PartitionsSchema {
            topic: input.string(flexible, "Topic"),
            partition_ids: input.array(flexible, "PartitionIds", Decoder::i32),
        };
        if flexible {
            input.skip_tags();
        }
        input.enter(outer);
        this
    }
}
#[cfg(feature = "test-util")]
impl Sample for PartitionsSchema {
    fn sample(version: i16, random: sample::Random<'_>) -> Self {
        let mut this = Self::default();
        this.topic = sample::string(random);
        this.partition_ids = sample::vec(random, |random| sample::bits(random) as i32);
        this
    }
}
