//! Log compaction (Kafka's log cleaner): of every key the newest record stays. Offsets never change; readers meet gaps.
//!
//! - `range`: what of a log may be cleaned, and when. `offset_map`: the newest offset of each key, in bounded memory.
//! - `survivors`: what is left of each batch. `transactions`: how they ended.
//! - `partition_log/clean.rs` reads and writes with them. Whoever runs it calls [`crate::LogManager::clean_filthiest`].
//!
//! # Concurrency
//! A cleaning reads sealed segments below the last stable offset without a lock, and writes `.cleaned` files that
//! nothing else reads. It takes the flush lock only to swap them in, which excludes truncation, retention, flushes and
//! the deletion of the partition. If its sources are no longer the log's by then, or the log has been truncated, its
//! work is discarded. It holds the append lock only while the list of segments changes, so appends and rolls wait for
//! no file. Readers that have the old files open continue with them, also in `sendfile`. A reader never opens a new
//! file in the place of an old one with the same name ([`crate::LogFile`]), but looks its offset up again.
//!
//! # On disk
//! ```text
//! X.log.cleaned … written, synced    a crash: removed at the next start
//! X.log.swap …    all renamed        a crash: the start removes what they were made from, and goes on
//!                 old files .deleted
//! X.log …         renamed again      done
//! ```
//! `.log` is the last to become `.swap` and the first to lose it, so a start, Kafka's too, never takes a part for the whole. The
//! checkpoint follows; without it the next cleaning does some work again.

mod offset_map;
mod range;
mod survivors;
mod transactions;

pub use range::CleanableRange;

pub(crate) use offset_map::{KeyHash, OffsetMap, SLOT_BYTES};
pub(crate) use range::{LogFacts, SegmentFacts, group_segments};
pub(crate) use survivors::{Knowledge, LastOfProducer, Survivor, Survivors};
pub(crate) use transactions::{AbortedTransactions, control_type};

/// Memory that one cleaning may use.
#[derive(Debug, Clone, Copy, PartialEq)]
pub struct CleanerMemory {
    /// Bytes for the newest offset of each key: a thread's share of `log.cleaner.dedupe.buffer.size`. What does not fit is left for the
    /// next round.
    pub dedupe_buffer_bytes: usize,
    /// `log.cleaner.io.buffer.load.factor`: how full that may be.
    pub load_factor: f64,
    /// Bytes read, and bytes written, at once; a thread's share of `log.cleaner.io.buffer.size` is two of them. A larger batch takes
    /// what it needs.
    pub io_buffer_bytes: usize,
}

impl Default for CleanerMemory {
    fn default() -> CleanerMemory {
        CleanerMemory { dedupe_buffer_bytes: 128 << 20, load_factor: 0.9, io_buffer_bytes: 256 << 10 }
    }
}

/// Told of bytes before they are read or written; may wait (`log.cleaner.io.max.bytes.per.second`). False ends the cleaning.
pub type Pace<'a> = &'a dyn Fn(usize) -> bool;

/// What a cleaning did.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Cleaned {
    /// Where the dirty part began.
    pub first_dirty_offset: i64,
    /// Where it begins now.
    pub cleaned_to: i64,
    /// Bytes of the segments that were looked at.
    pub bytes_before: u64,
    /// Bytes of those that took their place.
    pub bytes_after: u64,
}
