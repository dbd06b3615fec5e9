//! What a log remembers of idempotent and transactional producers, and its `.snapshot` files (Kafka's
//! `ProducerStateManager`). Pure.
//!
//! For each producer ID, the state has the epoch and the last five batches. It also has the first offset of each open
//! transaction, which bounds `read_committed` consumers. The aborted transactions go into the `.txnindex` files.
//!
//! # Guarantee
//!
//! While a log knows a producer, it stores that producer's batches at most once and in the order of their sequences,
//! and it rejects an older epoch. A retry of a remembered batch is answered with the offsets of the original. This
//! holds across a failover, a restart and a truncation. The last stable offset does not pass a transaction until its
//! marker is committed.
//!
//! # Why it holds
//!
//! The state is a function of the log's batches. Leaders, followers and recovery all compute it with
//! [`ProducerState::apply`], so a new leader knows exactly the batches that it has. If a batch was lost with the former
//! leader, the new one does not know it either, and stores the retry. If it was replicated, the retry is a duplicate.
//! Only a leader calls [`ProducerState::admit`], because a follower has to store whatever its leader has.
//!
//! A snapshot is only a shortcut: the state as of the offset in its name. One is written at each roll and at a clean
//! shutdown, and is synced before the recovery point passes it. It has a CRC, and a damaged one is replaced by an older
//! one and a longer replay. What has to be prevented is a snapshot that is intact but describes other batches. A
//! truncation therefore removes the snapshots above the new end, and rebuilds the state from an earlier one
//! (`partition_log/producers.rs`). Recovery ignores those above the segment at which it begins. A rebuild that needs
//! damaged batches waits for their repair, and never skips them (`partition_log/suspended_recovery.rs`).
//!
//! # What the order protects
//!
//! An append holds one lock while it admits the batch, writes it, applies it and publishes the new log end
//! (`partition_log/append.rs`). If the lock were released after `admit`, a batch and its retry could both pass. If
//! `apply` came before a write that then failed, the retry would be acknowledged as a duplicate of a batch that is not
//! in the log. A duplicate is not acknowledged at once either: with `acks=all`, it waits for the high watermark like
//! the original.
//!
//! The first unstable offset, and the index entry of an aborted transaction, are published before the log end. A
//! consumer could otherwise see a transaction's first batch as stable, or pass an abort marker without knowing what it
//! aborts. A transaction also stays unstable until the high watermark has passed its marker, because a failover could
//! still truncate that.
//!
//! # What is not guaranteed
//!
//! A producer that the log does not know may begin with any sequence, as in Kafka 3.9. That is the case after
//! `producer.id.expiration.ms` without a write, so a retry after that time is stored again. It also lets a producer's
//! second batch overtake a first one that was rejected, which `broker/replica/src/retries` prevents. A snapshot has
//! only each producer's last batch. A retry of an earlier one after a restart can therefore get
//! OUT_OF_ORDER_SEQUENCE_NUMBER, but is not stored twice.
//!
//! As in Kafka, a snapshot does not have the ended transactions whose markers are not committed yet. After a start from
//! it, the last stable offset can pass such a transaction early. Consumers still get the right records, because its
//! outcome is decided, and the transaction index has an abort.
//!
//! `producer_state/tests.rs` tests the rules, and `tests/it/manager/truncation.rs` and `recovery.rs` beside it test the
//! rebuild. The simulator checks that every acknowledged record is read once and in order.

use std::collections::{BTreeMap, VecDeque};

use kedge_protocol::ErrorCode;
use kedge_protocol::batch::{
    BatchHeader, BatchIter, ControlKey, ControlType, NO_SEQUENCE, RecordIter, is_later_sequence,
};

/// Batches remembered per producer: the most a client keeps in flight.
const BATCHES_PER_PRODUCER_MAX: usize = 5;
/// For how many leader changes a producer's last batch before the change is remembered.
const LEADER_CHANGES_MAX: usize = 5;
const SNAPSHOT_VERSION: i16 = 1;
const SNAPSHOT_HEADER_BYTES: usize = 10;
const SNAPSHOT_ENTRY_BYTES: usize = 8 + 2 + 4 + 8 + 4 + 8 + 4 + 8;

/// A transaction that has ended, as `.txnindex` tells of aborted ones.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EndedTransaction {
    /// The producer.
    pub producer_id: i64,
    /// Of its first batch.
    pub first_offset: i64,
    /// Of the marker.
    pub last_offset: i64,
    /// The last stable offset once it had ended: where the first transaction began that was open then, else the offset after the marker.
    pub last_stable_offset: i64,
}

/// Why a producer's batch is refused.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProducerStateError {
    /// An older instance of the producer is still writing.
    #[error("producer {producer_id} wrote with epoch {producer_epoch}, but its current epoch is {current_epoch}")]
    InvalidProducerEpoch {
        /// The producer.
        producer_id: i64,
        /// The batch's epoch.
        producer_epoch: i16,
        /// The epoch this log knows.
        current_epoch: i16,
    },
    /// A batch is missing before this one, or a new epoch does not start at sequence 0.
    #[error(
        "producer {producer_id} epoch {producer_epoch} wrote sequence {base_sequence}, expected {expected_sequence}"
    )]
    OutOfOrderSequence {
        /// The producer.
        producer_id: i64,
        /// The batch's epoch.
        producer_epoch: i16,
        /// The batch's first sequence.
        base_sequence: i32,
        /// The one that had to come.
        expected_sequence: i32,
    },
    /// A plain batch while a transaction of the same producer is open.
    #[error("producer {producer_id} wrote a non-transactional batch while its transaction is open")]
    InvalidTxnState {
        /// The producer.
        producer_id: i64,
    },
    /// A marker has been appended since the coordinator verified the transaction.
    #[error("the transaction of producer {producer_id} may have ended and must be verified with the coordinator again")]
    Unverified {
        /// The producer.
        producer_id: i64,
    },
    /// A late copy of a marker of `transaction.version` 2, after the producer has begun its next transaction.
    #[error("the transaction marker for producer {producer_id} belongs to a transaction before the open one")]
    LateMarker {
        /// The producer.
        producer_id: i64,
    },
    /// A transaction marker of an older coordinator.
    #[error(
        "the transaction marker for producer {producer_id} has coordinator epoch {coordinator_epoch}, but the \
         current epoch is {current_epoch}"
    )]
    TransactionCoordinatorFenced {
        /// The producer.
        producer_id: i64,
        /// The marker's epoch.
        coordinator_epoch: i32,
        /// The epoch this log knows.
        current_epoch: i32,
    },
}

impl ProducerStateError {
    /// The Kafka error code of a Produce response.
    pub fn error_code(&self) -> ErrorCode {
        match self {
            ProducerStateError::InvalidProducerEpoch { .. } | ProducerStateError::LateMarker { .. } => {
                ErrorCode::INVALID_PRODUCER_EPOCH
            }
            ProducerStateError::OutOfOrderSequence { .. } => ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER,
            ProducerStateError::InvalidTxnState { .. } => ErrorCode::INVALID_TXN_STATE,
            // Every client retries this error, and the retry is verified with the coordinator again.
            ProducerStateError::Unverified { .. } => ErrorCode::NOT_ENOUGH_REPLICAS,
            ProducerStateError::TransactionCoordinatorFenced { .. } => ErrorCode::TRANSACTION_COORDINATOR_FENCED,
        }
    }
}

/// A remembered batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct ProducerBatch {
    /// Sequence of its last record.
    pub last_sequence: i32,
    /// Offset of its last record.
    pub last_offset: i64,
    /// Last offset − first offset.
    pub offset_delta: i32,
    /// Its max timestamp, in milliseconds.
    pub timestamp_ms: i64,
}

impl ProducerBatch {
    /// Offset of its first record.
    pub fn base_offset(&self) -> i64 {
        self.last_offset - i64::from(self.offset_delta)
    }

    /// Sequence of its first record.
    pub fn base_sequence(&self) -> i32 {
        kedge_protocol::batch::decrement_sequence(self.last_sequence, self.offset_delta)
    }
}

/// What is known of one producer id (DescribeProducers shows it).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ProducerEntry {
    /// The producer's epoch.
    pub producer_epoch: i16,
    /// Its last batches, oldest first, at most five.
    pub batches: VecDeque<ProducerBatch>,
    /// Epoch of the coordinator that wrote the last marker, −1 for none.
    pub coordinator_epoch: i32,
    /// Timestamp of the last batch or marker, in milliseconds.
    pub last_timestamp_ms: i64,
    /// First offset of the open transaction.
    pub current_txn_start_offset: Option<i64>,
    /// The leader epoch of the last batch. A snapshot does not have it.
    leader_epoch: Option<i32>,
    /// The last batch before each of the latest leader changes, oldest first. The former leader may never have answered it. The
    /// client can send any number of later batches to the new leader before it gives up waiting and retries that one.
    before_leader_changes: VecDeque<ProducerBatch>,
}

impl ProducerEntry {
    fn last_sequence(&self) -> i32 {
        self.batches.back().map_or(NO_SEQUENCE, |batch| batch.last_sequence)
    }

    /// The remembered batch of which `header` is a retry.
    ///
    /// A producer never changes a batch that it retries, so the epoch and both sequences have to match. A batch that
    /// merely overlaps a stored one is not a duplicate, and fails the check of its sequence.
    fn original_of(&self, header: &BatchHeader) -> Option<ProducerBatch> {
        let is_same = |batch: &&ProducerBatch| {
            batch.last_sequence == header.last_sequence() && batch.base_sequence() == header.base_sequence
        };
        let found = self.batches.iter().chain(&self.before_leader_changes).find(is_same);
        found.copied().filter(|_| header.producer_epoch == self.producer_epoch)
    }

    fn push(&mut self, header: &BatchHeader) {
        let leader_epoch = Some(header.partition_leader_epoch);
        if self.leader_epoch != leader_epoch {
            self.leader_epoch = leader_epoch;
            if self.before_leader_changes.len() == LEADER_CHANGES_MAX {
                self.before_leader_changes.pop_front();
            }
            self.before_leader_changes.extend(self.batches.back());
        }
        // Sequences are used again when they wrap around, or when an old client starts over. A batch that is not within half of
        // their range behind this one could soon be mistaken for a new one.
        self.before_leader_changes.retain(|earlier| is_later_sequence(header.base_sequence, earlier.last_sequence));
        if self.batches.len() == BATCHES_PER_PRODUCER_MAX {
            self.batches.pop_front();
        }
        self.batches.push_back(ProducerBatch {
            last_sequence: header.last_sequence(),
            last_offset: header.last_offset(),
            offset_delta: header.last_offset_delta,
            timestamp_ms: header.max_timestamp,
        });
    }
}

/// Who appends; decides what is checked (Kafka's `AppendOrigin`).
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AppendOrigin {
    /// A client's Produce: everything is checked.
    Client,
    /// The group or transaction coordinator: no sequences.
    Coordinator,
    /// A follower's copy of its leader's batches, or a replay of the log. The leader has checked them.
    Replication,
}

/// What to do with a producer's batch.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Admission {
    /// Append it.
    Append,
    /// It is stored already, as this batch.
    Duplicate(ProducerBatch),
}

/// A transaction marker, as the log needs to know it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct EndTransaction {
    /// Abort or Commit.
    pub control_type: ControlType,
    /// Epoch of the coordinator that wrote it.
    pub coordinator_epoch: i32,
    /// Timestamp of the marker, in milliseconds.
    pub timestamp_ms: i64,
}

/// All producers of a log, as of [`ProducerState::end_offset`].
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ProducerState {
    producers: BTreeMap<i64, ProducerEntry>,
    /// First offset of each open transaction.
    ongoing: BTreeMap<i64, i64>,
    /// Ended transactions whose marker is not below the high watermark yet: first offset → offset of the marker.
    unreplicated: BTreeMap<i64, i64>,
    end_offset: i64,
}

impl ProducerState {
    /// No producers, as of `end_offset`.
    pub fn new(end_offset: i64) -> ProducerState {
        ProducerState { end_offset, ..Default::default() }
    }

    /// The offset up to which batches were applied.
    pub fn end_offset(&self) -> i64 {
        self.end_offset
    }

    /// All producers by id.
    pub fn producers(&self) -> &BTreeMap<i64, ProducerEntry> {
        &self.producers
    }

    /// Whether a producer has a transaction open here.
    pub fn is_open(&self, producer_id: i64) -> bool {
        self.producers.get(&producer_id).is_some_and(|entry| entry.current_txn_start_offset.is_some())
    }

    /// The same for one of this epoch.
    pub fn is_open_in(&self, producer_id: i64, producer_epoch: i16) -> bool {
        let entry = self.producers.get(&producer_id);
        entry.is_some_and(|entry| entry.current_txn_start_offset.is_some() && entry.producer_epoch == producer_epoch)
    }

    /// The first offset and the producer ID of each open transaction.
    pub(crate) fn open_transactions(&self) -> impl Iterator<Item = (i64, i64)> {
        self.ongoing.iter().map(|(first_offset, producer_id)| (*first_offset, *producer_id))
    }

    /// The timestamp of the last batch of the open transaction that began first.
    pub(crate) fn oldest_transaction_ms(&self) -> Option<i64> {
        Some(self.producers.get(self.ongoing.values().next()?)?.last_timestamp_ms)
    }

    /// First offset that a read_committed reader may not see: of an open transaction, or of one whose end is not replicated yet.
    pub fn first_unstable_offset(&self) -> Option<i64> {
        let ongoing = self.ongoing.keys().next();
        let unreplicated = self.unreplicated.keys().next();
        ongoing.into_iter().chain(unreplicated).min().copied()
    }

    /// The high watermark has moved: ended transactions below it are stable.
    pub fn on_high_watermark(&mut self, high_watermark: i64) {
        self.unreplicated.retain(|_, last_offset| *last_offset >= high_watermark);
    }

    /// Decides about a batch before it is appended; `header` has the client's offsets or final ones, only producer fields count.
    pub fn admit(&self, header: &BatchHeader, origin: AppendOrigin) -> Result<Admission, ProducerStateError> {
        if !header.has_producer_id() || origin == AppendOrigin::Replication || header.is_control() {
            return Ok(Admission::Append);
        }
        let producer_id = header.producer_id;
        let Some(entry) = self.producers.get(&producer_id) else {
            // The producer is new or has expired, so there is no sequence to compare with.
            return Ok(Admission::Append);
        };
        if origin == AppendOrigin::Client
            && let Some(batch) = entry.original_of(header)
        {
            return Ok(Admission::Duplicate(batch));
        }
        self.check_epoch(entry, producer_id, header.producer_epoch)?;
        if origin == AppendOrigin::Client {
            check_sequence(entry, header)?;
        }
        if entry.current_txn_start_offset.is_some() && !header.is_transactional() {
            return Err(ProducerStateError::InvalidTxnState { producer_id });
        }
        Ok(Admission::Append)
    }

    /// Decides about a transaction marker before it is appended.
    pub fn admit_marker(&self, header: &BatchHeader, marker: &EndTransaction) -> Result<(), ProducerStateError> {
        let producer_id = header.producer_id;
        let Some(entry) = self.producers.get(&producer_id) else { return Ok(()) };
        self.check_epoch(entry, producer_id, header.producer_epoch)?;
        if entry.coordinator_epoch > marker.coordinator_epoch {
            return Err(ProducerStateError::TransactionCoordinatorFenced {
                producer_id,
                coordinator_epoch: marker.coordinator_epoch,
                current_epoch: entry.coordinator_epoch,
            });
        }
        Ok(())
    }

    /// Checks that a marker of `transaction.version` 2 does not end a transaction of its own epoch. The highest epoch
    /// cannot be raised, so a marker may end a transaction that has it.
    pub fn admit_as_next_epoch(&self, header: &BatchHeader) -> Result<(), ProducerStateError> {
        let BatchHeader { producer_id, producer_epoch, .. } = *header;
        if self.is_open_in(producer_id, producer_epoch) && producer_epoch < i16::MAX {
            return Err(ProducerStateError::LateMarker { producer_id });
        }
        Ok(())
    }

    fn check_epoch(
        &self,
        entry: &ProducerEntry,
        producer_id: i64,
        producer_epoch: i16,
    ) -> Result<(), ProducerStateError> {
        if producer_epoch >= entry.producer_epoch {
            return Ok(());
        }
        let current_epoch = entry.producer_epoch;
        Err(ProducerStateError::InvalidProducerEpoch { producer_id, producer_epoch, current_epoch })
    }

    /// Takes note of a batch that is in the log now. `marker` is its content if it is a transaction marker. Returns the transaction
    /// that it aborted.
    pub fn apply(&mut self, header: &BatchHeader, marker: Option<EndTransaction>) -> Option<EndedTransaction> {
        let mut aborted = None;
        if header.has_producer_id() {
            let entry = self.producers.entry(header.producer_id).or_insert_with(|| ProducerEntry {
                producer_epoch: header.producer_epoch,
                batches: VecDeque::new(),
                coordinator_epoch: -1,
                last_timestamp_ms: header.max_timestamp,
                current_txn_start_offset: None,
                leader_epoch: None,
                before_leader_changes: VecDeque::new(),
            });
            if entry.producer_epoch != header.producer_epoch {
                entry.producer_epoch = header.producer_epoch;
                entry.batches.clear();
                entry.before_leader_changes.clear();
            }
            if !header.is_control() {
                entry.push(header);
                entry.last_timestamp_ms = header.max_timestamp;
                if header.is_transactional() && entry.current_txn_start_offset.is_none() {
                    entry.current_txn_start_offset = Some(header.base_offset);
                    self.ongoing.insert(header.base_offset, header.producer_id);
                }
            } else if let Some(marker) = marker {
                entry.coordinator_epoch = entry.coordinator_epoch.max(marker.coordinator_epoch);
                entry.last_timestamp_ms = marker.timestamp_ms;
                if let Some(first_offset) = entry.current_txn_start_offset.take() {
                    self.ongoing.remove(&first_offset);
                    self.unreplicated.insert(first_offset, header.last_offset());
                    aborted = (marker.control_type == ControlType::Abort).then(|| EndedTransaction {
                        producer_id: header.producer_id,
                        first_offset,
                        last_offset: header.last_offset(),
                        last_stable_offset: self.ongoing.keys().next().copied().unwrap_or(header.next_offset()),
                    });
                }
            }
        }
        self.end_offset = header.next_offset();
        aborted
    }

    /// Forgets the producers that have written nothing for `expiration_ms` (`producer.id.expiration.ms`).
    ///
    /// One with an open transaction stays, however old it is. Its marker would otherwise end nothing, so the last
    /// stable offset would never move again, and an abort would leave no entry in the transaction index.
    pub fn expire(&mut self, now_ms: i64, expiration_ms: i64) {
        self.producers.retain(|_, entry| {
            entry.current_txn_start_offset.is_some() || now_ms.saturating_sub(entry.last_timestamp_ms) < expiration_ms
        });
    }

    /// The log now starts at `log_start_offset`: ended transactions below it are gone.
    pub fn truncate_from_start(&mut self, log_start_offset: i64) {
        self.unreplicated.retain(|_, last_offset| *last_offset >= log_start_offset);
        if self.end_offset < log_start_offset {
            self.end_offset = log_start_offset;
        }
    }

    /// The bytes of a `.snapshot` file, version 1: only each producer's last batch.
    pub fn to_snapshot(&self) -> Vec<u8> {
        let mut bytes = Vec::with_capacity(SNAPSHOT_HEADER_BYTES + self.producers.len() * SNAPSHOT_ENTRY_BYTES);
        bytes.extend_from_slice(&SNAPSHOT_VERSION.to_be_bytes());
        bytes.extend_from_slice(&[0; 4]);
        bytes.extend_from_slice(&(self.producers.len() as i32).to_be_bytes());
        for (producer_id, entry) in &self.producers {
            let last = entry.batches.back();
            bytes.extend_from_slice(&producer_id.to_be_bytes());
            bytes.extend_from_slice(&entry.producer_epoch.to_be_bytes());
            bytes.extend_from_slice(&entry.last_sequence().to_be_bytes());
            bytes.extend_from_slice(&last.map_or(-1, |batch| batch.last_offset).to_be_bytes());
            bytes.extend_from_slice(&last.map_or(0, |batch| batch.offset_delta).to_be_bytes());
            bytes.extend_from_slice(&entry.last_timestamp_ms.to_be_bytes());
            bytes.extend_from_slice(&entry.coordinator_epoch.to_be_bytes());
            bytes.extend_from_slice(&entry.current_txn_start_offset.unwrap_or(-1).to_be_bytes());
        }
        let crc = crc32c::crc32c(&bytes[6..]);
        bytes[2..6].copy_from_slice(&crc.to_be_bytes());
        bytes
    }

    /// Reads a `.snapshot` file that describes the log as of `end_offset`.
    pub fn from_snapshot(bytes: &[u8], end_offset: i64) -> Result<ProducerState, DamagedSnapshot> {
        let (head, body) = bytes.split_first_chunk::<SNAPSHOT_HEADER_BYTES>().ok_or(DamagedSnapshot::Truncated)?;
        if i16::from_be_bytes([head[0], head[1]]) != SNAPSHOT_VERSION {
            return Err(DamagedSnapshot::UnknownVersion);
        }
        if u32::from_be_bytes([head[2], head[3], head[4], head[5]]) != crc32c::crc32c(&bytes[6..]) {
            return Err(DamagedSnapshot::WrongCrc);
        }
        let count = i32::from_be_bytes([head[6], head[7], head[8], head[9]]);
        if usize::try_from(count).ok().and_then(|count| count.checked_mul(SNAPSHOT_ENTRY_BYTES)) != Some(body.len()) {
            return Err(DamagedSnapshot::WrongEntryCount);
        }
        let mut state = ProducerState::new(end_offset);
        for entry in body.as_chunks().0 {
            state.load(entry);
        }
        Ok(state)
    }

    fn load(&mut self, bytes: &[u8; SNAPSHOT_ENTRY_BYTES]) {
        let int64 = |at: usize| i64::from_be_bytes(bytes[at..at + 8].try_into().expect("8 bytes"));
        let int32 = |at: usize| i32::from_be_bytes(bytes[at..at + 4].try_into().expect("4 bytes"));
        let (producer_id, last_offset, offset_delta, timestamp_ms) = (int64(0), int64(14), int32(22), int64(26));
        let mut batches = VecDeque::new();
        if last_offset >= 0 {
            batches.push_back(ProducerBatch { last_sequence: int32(10), last_offset, offset_delta, timestamp_ms });
        }
        let current_txn_start_offset = Some(int64(38)).filter(|offset| *offset >= 0);
        if let Some(start_offset) = current_txn_start_offset {
            self.ongoing.insert(start_offset, producer_id);
        }
        let entry = ProducerEntry {
            producer_epoch: i16::from_be_bytes([bytes[8], bytes[9]]),
            batches,
            coordinator_epoch: int32(34),
            last_timestamp_ms: timestamp_ms,
            current_txn_start_offset,
            leader_epoch: None,
            before_leader_changes: VecDeque::new(),
        };
        self.producers.insert(producer_id, entry);
    }
}

fn check_sequence(entry: &ProducerEntry, header: &BatchHeader) -> Result<(), ProducerStateError> {
    let refuse = |expected_sequence| {
        Err(ProducerStateError::OutOfOrderSequence {
            producer_id: header.producer_id,
            producer_epoch: header.producer_epoch,
            base_sequence: header.base_sequence,
            expected_sequence,
        })
    };
    if header.producer_epoch != entry.producer_epoch {
        return if header.base_sequence == 0 { Ok(()) } else { refuse(0) };
    }
    // A marker that raised the epoch leaves no batches: the next one starts at 0, which is the successor of −1.
    let expected_sequence = match entry.last_sequence() {
        i32::MAX => 0,
        last_sequence => last_sequence + 1,
    };
    if header.base_sequence == expected_sequence { Ok(()) } else { refuse(expected_sequence) }
}

/// The transaction marker in a control batch; None for the metadata log's control records and for a batch that compaction emptied.
pub(crate) fn transaction_marker(header: &BatchHeader, batch: &[u8]) -> Option<EndTransaction> {
    if !header.is_control() || !header.is_transactional() {
        return None;
    }
    let view = BatchIter::new(batch).next()?.ok()?;
    let record = RecordIter::new(*header, view.body()).next()?.ok()?;
    let key = ControlKey::parse(record.key?)?;
    if !matches!(key.control_type, ControlType::Abort | ControlType::Commit) {
        return None;
    }
    // EndTxnMarker: int16 version, int32 coordinator epoch.
    let coordinator_epoch = record.value?.get(2..6)?.try_into().ok()?;
    Some(EndTransaction {
        control_type: key.control_type,
        coordinator_epoch: i32::from_be_bytes(coordinator_epoch),
        timestamp_ms: record.timestamp_ms,
    })
}

/// Why a producer snapshot cannot be read.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum DamagedSnapshot {
    /// The file ends within the header.
    #[error("the file is shorter than its header")]
    Truncated,
    /// The header has a version that Kafka does not write.
    #[error("unknown version")]
    UnknownVersion,
    /// The content does not match the header's CRC.
    #[error("wrong CRC")]
    WrongCrc,
    /// The file has more or fewer entries than its header says.
    #[error("entry count does not match the size")]
    WrongEntryCount,
}

#[cfg(test)]
mod tests;
