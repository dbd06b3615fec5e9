//! `TransactionLogValue`. Generated from `broker/protocol/schemas/` by `cargo xtask codegen`.

#[cfg(feature = "test-util")]
use crate::sample::{self, Sample};
use crate::wire::{Body, Decoder, Encoder, Message};
/// `TransactionLogValue` of `TransactionLogValue`, versions 0–1.
#[derive(Clone, Debug, PartialEq)]
pub struct TransactionLogValue {
    /// ProducerId: `int64 0+`.
    pub producer_id: i64,
    /// PreviousProducerId: `int64 1+ tag=0 default=-1`.
    pub previous_producer_id: i64,
    /// NextProducerId: `int64 1+ tag=1 default=-1`.
    pub next_producer_id: i64,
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
    /// ClientTransactionVersion: `int16 1+ tag=2 default=0`.
    pub client_transaction_version: i16,
}
impl Default for TransactionLogValue {
    fn default() -> Self {
        TransactionLogValue {
            producer_id: 0,
            previous_producer_id: -1,
            next_producer_id: -1,
            producer_epoch: 0,
            transaction_timeout_ms: 0,
            transaction_status: 0,
            transaction_partitions: Some(Default::default()),
            transaction_last_update_timestamp_ms: 0,
            transaction_start_timestamp_ms: 0,
            client_transaction_version: 0,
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
        let has_previous_producer_id = self.previous_producer_id != -1;
        if has_previous_producer_id && version < 1 {
            out.not_in_version("TransactionLogValue.PreviousProducerId", version);
        }
        let has_next_producer_id = self.next_producer_id != -1;
        if has_next_producer_id && version < 1 {
            out.not_in_version("TransactionLogValue.NextProducerId", version);
        }
        let has_client_transaction_version = self.client_transaction_version != 0;
        if has_client_transaction_version && version < 1 {
            out.not_in_version("TransactionLogValue.ClientTransactionVersion", version);
        }
        if flexible {
            out.uvarint(
                u32::from(has_previous_producer_id)
                    + u32::from(has_next_producer_id)
                    + u32::from(has_client_transaction_version),
            );
            if has_previous_producer_id {
                let start = out.tag(0);
                out.i64(self.previous_producer_id);
                out.tag_end(start);
            }
            if has_next_producer_id {
                let start = out.tag(1);
                out.i64(self.next_producer_id);
                out.tag_end(start);
            }
            if has_client_transaction_version {
                let start = out.tag(2);
                out.i16(self.client_transaction_version);
                out.tag_end(start);
            }
        }
    }
    fn read(version: i16, input: &mut Decoder) -> Self {
        let outer = input.enter("TransactionLogValue");
        let flexible = version >= 1;
        let mut this = TransactionLogValue {
            producer_id: input.i64(),
            previous_producer_id: -1,
            next_producer_id: -1,
            producer_epoch: input.i16(),
            transaction_timeout_ms: input.i32(),
            transaction_status: input.i8(),
            transaction_partitions: input.opt_structs(flexible, true, version, "TransactionPartitions"),
            transaction_last_update_timestamp_ms: input.i64(),
            transaction_start_timestamp_ms: input.i64(),
            client_transaction_version: 0,
        };
        if flexible {
            for _ in 0..input.tag_count() {
                let (tag, end) = input.tag();
                match tag {
                    0 => this.previous_producer_id = input.i64(),
                    1 => this.next_producer_id = input.i64(),
                    2 => this.client_transaction_version = input.i16(),
                    _ => input.tag_skip(end),
                }
                input.tag_end(end);
            }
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
        if version >= 1 {
            this.previous_producer_id = sample::bits(random) as i64;
        }
        if version >= 1 {
            this.next_producer_id = sample::bits(random) as i64;
        }
        this.producer_epoch = sample::bits(random) as i16;
        this.transaction_timeout_ms = sample::bits(random) as i32;
        this.transaction_status = sample::bits(random) as i8;
        this.transaction_partitions = sample::nullable(random, true, |random| {
            sample::vec(random, |random| PartitionsSchema::sample(version, random))
        });
        this.transaction_last_update_timestamp_ms = sample::bits(random) as i64;
        this.transaction_start_timestamp_ms = sample::bits(random) as i64;
        if version >= 1 {
            this.client_transaction_version = sample::bits(random) as i16;
        }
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
