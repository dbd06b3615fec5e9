//! Stores partition logs on disk, in a format that is byte-compatible with Apache Kafka 3.9. In `tests/real/apache.rs`,
//! each implementation opens logs that the other wrote.
//!
//! # Where to begin
//! - [`PartitionLog`]: one partition. It appends as leader or follower, reads a [`FetchSlice`], truncates, and looks up
//!   timestamps and leader epochs. It can be used without a manager, as it is for the metadata log.
//! - [`LogManager`]: all `log.dirs` of a broker. It opens and recovers logs, creates and deletes partitions, writes
//!   checkpoints, runs the periodic passes (retention, flush, idle, deletion) and shuts down cleanly.
//! - `cleaner`: log compaction. Its module documentation explains how it coordinates with concurrent operations.
//! - [`LogScrub`], [`Repair`]: find the damaged parts of a log, and replace them with batches that the caller fetches.
//! - [`MetaProperties`], [`checkpoint`]: `meta.properties` and the checkpoint files.
//! - [`FileSystem`], [`RawFile`]: the interfaces through which tests inject faults.
//! - [`DiskWatch`]: notices a log directory whose file operations do not return.
//! - [`FileCache`]: a bounded cache of file descriptors.
//!
//! # Safety arguments
//! Each of these modules begins with what it guarantees, and why:
//! - `damage`: how disk damage is detected, classified, reported, repaired and tested. **Begin there for a new kind of
//!   damage.**
//! - `partition_log::load`: recovery after a crash, and the marker files on which it relies.
//! - `partition_log::truncate`: truncation. `partition_log::maintain`: flushes and retention.
//! - `partition_log::replace`: how compaction and repair swap segments. `partition_log::rewrite`: which batches a
//!   repair may write.
//! - `partition_log::completeness`, `manager::incomplete`, `manager::shutdown`: how a log knows that it may have lost
//!   records.
//! - `manager::duplicates`: which of two logs of a partition is kept.
//! - `producer_state`: why a retried batch is stored once, also after a restart, a truncation or a failover.
//!
//! # Threads
//! All methods take `&self` and block on disk I/O. The crate uses no async runtime, so the caller chooses the threads.
//! Appends, segment rolls, retention and truncation hold one lock per partition; readers never wait for it. Offsets are
//! atomic values with these invariants: log start offset ≤ high watermark ≤ log end offset, and recovery point ≤ log
//! end offset.
//!
//! # What the caller must do
//! - Provide the topic's configs through [`LogManager::create_partition`]. Until then, a loaded log rejects appends,
//!   and retention and compaction skip it.
//! - Call `append_as_leader` only while the broker is the leader in the given epoch, and `append_as_follower` only with
//!   data from the leader.
//! - Call `set_high_watermark` from one place. It only raises the high watermark; truncation can lower it.
//! - Take the log directory offline ([`LogManager::take_dir_offline`]) after a [`LogError`] for which
//!   [`LogError::is_storage`] is true.
//! - Run the periodic passes: `retention_pass` (every 5 min), `flush_pass`, `idle_pass`, `deletion_pass` (every second)
//!   and the three `checkpoint_…` methods (every 60 s; high watermarks every 5 s). Call `shutdown_clean` last.
//!
//! # Message formats v0 and v1
//! Messages in these formats are read, served and replicated unchanged. Records that the cleaner rewrites use format
//! v2.
//!
//! # Not supported
//! Tiered storage.

pub mod checkpoint;
mod cleaner;
mod damage;
mod deletions;
mod disk_watch;
mod error;
#[cfg(feature = "test-util")]
pub mod faulty_files;
mod files;
mod index;
mod leader_epochs;
mod lock;
mod manager;
mod meta_properties;
mod names;
mod partition_log;
mod producer_state;
mod reserve;
mod scan;
mod scrub;
mod segment;
mod stored_log;
mod topic_config;
mod transaction_index;
mod truncated;
mod verifications;

pub use checkpoint::LastRegistration;
pub use cleaner::{CleanableRange, Cleaned, CleanerMemory, Pace};
pub use damage::Damage;
pub use disk_watch::{DiskLimits, DiskState, DiskWatch, probe_log_dir};
pub use error::{LogError, Result};
pub use files::{DirPath, FileCache, FileSystem, LogFile, OsFileSystem, RawFile, write_atomically};
pub use kedge_clock::{Clock, ManualClock, SystemClock};
pub use kedge_config_schema::log_config::LogConfig;
pub use kedge_files::{DiskSpace, Volume};
pub use leader_epochs::{EpochEndOffset, LeaderEpochCache};
pub use lock::{is_log_dir_locked, lock_log_dir};
pub use manager::{
    CleanerGauges, LogDirInfo, LogDirSpace, LogManager, LogManagerConfig, OpenReport, Repair, WantedLog,
};
pub use meta_properties::{META_PROPERTIES, MetaProperties, parse_properties, verify_meta_properties};
pub use names::{DirectoryKind, OFFSETS_TOPIC, TRANSACTION_STATE_TOPIC, TopicPartition, directory_kind};
pub use partition_log::{
    AppendOptions, CheckedBatch, Completeness, FetchSlice, Findings, LoadReport, LogAppendInfo, LogScrub, OpenLog,
    PartitionLog, RecoveryPointLowered, RepairScope, SliceCheck, SliceFile, TimestampedOffset, VerifiedBatches,
};
pub use producer_state::{
    Admission, AppendOrigin, DamagedSnapshot, EndTransaction, EndedTransaction, ProducerBatch, ProducerEntry,
    ProducerState, ProducerStateError,
};
pub use reserve::{BelowReserve, Reserve, check_reserve};
pub use scrub::LostMarkers;
pub use stored_log::{StoredLog, read_stored_logs};
pub use truncated::TruncatedRetention;
pub use verifications::Guard;
