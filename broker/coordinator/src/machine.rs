//! The interface of a coordinator's state machine, which holds the state of one partition of an internal topic.
//! Requests, the passing of time and the results of writes go in. Responses and records to write come out. Pure: the
//! time is an argument.
//!
//! `shard.rs` drives a machine, and says what it guarantees to it. In return, a machine has to keep three rules:
//!
//! - It acknowledges a change only from [`Machine::written`], after a success. An earlier response could be lost with
//!   the leader.
//! - It treats a failed write as one whose outcome is unknown. The record may be in the log, so it must be harmless if
//!   a later load finds it. Each record replaces the whole value of its key, so the next successful write of that key
//!   settles the matter.
//! - It can be rebuilt from the latest record of each key, in the order of the log, because the topic is compacted and
//!   the next coordinator may be Apache Kafka. Whatever is only in memory, such as a session's deadline, must be safe
//!   to begin anew.

use bytes::Bytes;
use kedge_metadata_state::oldest_peer_version::Release;
use kedge_protocol::{
    ErrorCode,
    batch::{BatchBuilder, BatchError, BatchHeader, BatchIter, BatchView, ControlType, NO_SEQUENCE, RecordView},
    group_records::encode_versioned,
    wire::{DecodeError, Decoder, Message},
};
use kedge_replica::Guard;

/// Largest decompressed batch that a load takes.
const DECOMPRESSED_LIMIT_BYTES: usize = 64 << 20;

/// Names a parked request; the shard knows who waits behind it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct WaiterId(pub u64);

/// One record to append.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KeyedRecord {
    /// Version, then the fields.
    pub key: Bytes,
    /// Version, then the fields; none is a tombstone.
    pub value: Option<Bytes>,
    /// The name and the value of a record header. Apache Kafka's coordinators do not read headers.
    pub header: Option<(&'static str, Bytes)>,
}

impl KeyedRecord {
    pub(crate) fn new(key: Bytes, value: Option<Bytes>) -> KeyedRecord {
        KeyedRecord { key, value, header: None }
    }

    pub(crate) fn size_bytes(&self) -> usize {
        let header_bytes = self.header.as_ref().map_or(0, |(name, value)| name.len() + value.len());
        self.key.len() + self.value.as_ref().map_or(0, Bytes::len) + header_bytes
    }

    pub(crate) fn append_to(&self, batch: &mut BatchBuilder, wall_ms: i64) {
        let header = self.header.as_ref().map(|(name, value)| (*name, Some(&value[..])));
        batch.append(wall_ms, Some(&self.key), self.value.as_deref(), header.as_slice());
    }
}

/// A key or a value of an internal topic: its version, then its fields.
pub(crate) fn versioned<M: Message>(version: i16, message: &M) -> Bytes {
    encode_versioned(message, version).expect("the version carries every field, and no string is too long")
}

/// Reads what [`versioned`] writes.
pub(crate) fn parse_versioned<M: Message>(value: Bytes) -> Result<M, DecodeError> {
    // The default budget is too small for a large group with short names.
    let mut input = Decoder::for_response(value);
    let version = input.i16();
    input.check()?;
    M::decode(version, &mut input)
}

/// The same for a record's value, which a tombstone lacks.
pub(crate) fn parse_value<M: Message>(value: Option<Bytes>) -> Result<Option<M>, DecodeError> {
    value.map(parse_versioned).transpose()
}

/// A producer id and its epoch.
pub type Producer = (i64, i16);

/// The `transaction.version` by which a producer works. Its requests' versions show that, whatever the cluster's level is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum TransactionVersion {
    /// Levels 0 and 1: the producer adds its partitions itself, and keeps its epoch.
    #[default]
    V0 = 0,
    /// The leaders add the partitions, and the end of each transaction raises the epoch (KIP-890).
    V2 = 2,
}

impl TransactionVersion {
    /// The version at a feature level.
    pub fn at_level(level: i16) -> TransactionVersion {
        TransactionVersion::of_request(level, TransactionVersion::V2 as i16)
    }

    /// The version of a request, given the first version of its API that has V2.
    pub fn of_request(api_version: i16, first_with_v2: i16) -> TransactionVersion {
        if api_version >= first_with_v2 { TransactionVersion::V2 } else { TransactionVersion::V0 }
    }
}

/// What ends a transaction in a partition.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Marker {
    /// Whose transaction.
    pub producer: Producer,
    /// False for an abort marker.
    pub is_commit: bool,
    /// The leader epoch of the partition of `__transaction_state`: a partition refuses markers of an earlier coordinator.
    pub coordinator_epoch: i32,
    /// With V2, the producer's epoch is above that of the transaction.
    pub version: TransactionVersion,
}

impl Marker {
    /// What the log has to check when it appends the marker.
    pub fn guard(&self) -> Option<Guard> {
        (self.version == TransactionVersion::V2).then_some(Guard::EndsEarlierEpoch)
    }

    /// The marker as a control batch.
    pub fn batch(&self, wall_ms: i64) -> Bytes {
        let mut batch = in_transaction(self.producer).control();
        let control_type = if self.is_commit { ControlType::Commit } else { ControlType::Abort };
        batch.append_transaction_marker(wall_ms, control_type, self.coordinator_epoch);
        batch.build()
    }
}

/// A batch that a coordinator writes in a producer's transaction.
pub(crate) fn in_transaction((producer_id, producer_epoch): Producer) -> BatchBuilder {
    BatchBuilder::new(0).producer(producer_id, producer_epoch, NO_SEQUENCE).transactional()
}

/// In what kind of batch a write goes into the log.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Framing {
    /// One that it may share with others.
    Plain,
    /// One of this producer's transaction.
    Transactional(Producer, Option<Guard>),
    /// This marker; the write has no records.
    Marker(Marker),
}

/// Records that go into the log together, in the order in which effects were made.
#[derive(Clone, Debug, PartialEq)]
pub struct Write<Then> {
    /// At least one, but for a marker.
    pub records: Vec<KeyedRecord>,
    /// Their batch.
    pub framing: Framing,
    /// What to report back with the result ([`Machine::written`]).
    pub then: Then,
}

/// What the machine wants done.
#[derive(Clone, Debug, PartialEq)]
pub enum Effect<Reply, Then, Errand> {
    /// Answer a parked request.
    Reply(WaiterId, Reply),
    /// Append records.
    Write(Write<Then>),
    /// Start work outside this partition, such as sending markers.
    Errand(Errand),
    /// Log a line. The wording is that of Apache Kafka's coordinator, because operators search for it.
    Log(String),
}

/// The machine of one partition.
pub trait Machine: Sized + Send + 'static {
    /// The coordinator's name in Apache Kafka's log lines.
    const NAME: &'static str;
    /// The internal topic.
    const TOPIC: &'static str;
    /// Whether other brokers act on what it has loaded, with its leader epoch as the coordinator epoch. Such a machine
    /// is loaded again in each leader epoch. It starts only when every in-sync replica has what it loaded, so that its
    /// successor cannot know less.
    const SENDS_MARKERS: bool;
    /// Its settings from `server.properties`.
    type Settings: Clone + Send + Sync;
    /// What is read from the log.
    type Loaded: Loaded;
    /// An answer to a parked request.
    type Reply: Send;
    /// What becomes true once records are in the log.
    type Then: Send + Sync;
    /// What it wants done outside its partition.
    type Errand: Send;

    /// Creates the machine from the loaded records.
    fn start(settings: &Self::Settings, loaded: Loader<Self::Loaded>, now_ms: i64, wall_ms: i64) -> Self;

    /// The number of its groups or transactional IDs.
    fn count(&self) -> usize;

    /// Sets the wall-clock time at `now_ms`. Deadlines use `now_ms`, which does not jump when the clock is set. Stored
    /// timestamps use the wall clock.
    fn set_wall_ms(&mut self, now_ms: i64, wall_ms: i64);

    /// Says which Apache Kafka may have to read what is written from now on.
    fn set_oldest_peer_version(&mut self, _oldest_peer_version: Release) {}

    /// When [`Machine::tick`] is due.
    fn next_deadline_ms(&self) -> Option<i64>;

    /// Time has passed.
    fn tick(&mut self, now_ms: i64);

    /// Deletes the state whose retention is over. It is called periodically.
    fn expire(&mut self, now_ms: i64);

    /// A write ended: the offset of its first record, or why it failed.
    fn written(&mut self, now_ms: i64, then: Self::Then, result: Result<i64, ErrorCode>);

    /// What is to be done, in order; empties the list.
    fn take_effects(&mut self) -> Vec<Effect<Self::Reply, Self::Then, Self::Errand>>;
}

/// What a machine keeps of its partition, built from the log, oldest record first.
pub trait Loaded: Default + Send + 'static {
    /// Takes a record in.
    fn take(&mut self, batch: &BatchHeader, record: &RecordView<'_>) -> Result<(), DecodeError>;
}

/// Reads a partition's batches.
#[derive(Debug, Default)]
pub struct Loader<L> {
    pub(crate) loaded: L,
    next_offset: i64,
}

impl<L: Loaded> Loader<L> {
    /// Where to read on.
    pub fn next_offset(&self) -> i64 {
        self.next_offset
    }

    /// Loads whole batches. Returns a message for each record or batch that it could not decode, and has skipped.
    pub fn load(&mut self, batches: &Bytes) -> Vec<String> {
        let mut skipped = Vec::new();
        for batch in BatchIter::of_any_format(batches) {
            let base_offset = self.next_offset;
            let result = batch.and_then(|batch| {
                self.next_offset = batch.header.last_offset() + 1;
                self.load_batch(&batch, &mut skipped)
            });
            if let Err(error) = result {
                skipped.push(format!("batch at offset {base_offset}: {error}"));
            }
        }
        skipped
    }

    fn load_batch(&mut self, batch: &BatchView<'_>, skipped: &mut Vec<String>) -> Result<(), BatchError> {
        for record in batch.unpack(DECOMPRESSED_LIMIT_BYTES)?.records() {
            let record = record?;
            if let Err(error) = self.loaded.take(&batch.header, &record) {
                skipped.push(format!("record at offset {}: {error}", record.record_offset));
            }
        }
        Ok(())
    }
}
