//! The Raft log and the vote on disk, in write-ahead segments.
//!
//! - [`frame`]: the format of one record in a segment.
//! - [`recover`]: reads the segments at startup.
//! - [`writer`]: the one thread that writes and syncs. Writes that are waiting share one sync.
//! - [`store`]: openraft's storage traits.
//!
//! Entries that have not been purged are also kept in memory. Snapshots bound them: by default, one is taken after every 20 MiB of records.
//!
//! # What it guarantees
//!
//! Raft is safe only if a voter never forgets a vote that it has granted or an entry that it has acknowledged. A forgotten vote can give a
//! term two leaders, and a forgotten entry can let a voter without a committed change win an election. This module keeps both across a
//! crash or a power loss. If the files have lost more than a write that was never acknowledged, the voter refuses to start, with the
//! exceptions named below.
//!
//! # Why that holds
//!
//! The segments are only appended to. A record is an entry, a truncation, or the whole state besides the entries: the vote, the last
//! committed entry and the last purged one. `WalStore::change` updates the copy in memory and queues the record under one lock, so
//! replaying the records gives the log that was in memory. A vote, an append and a truncation are reported to openraft only after the sync,
//! and openraft responds to the other voter only after that. The last committed entry and a purge are not synced, because losing one only
//! leaves more entries to replay. After a failed write or sync, the writer fails every later write: the kernel may have dropped the pages,
//! and a second sync could report success without them.
//!
//! A crash can therefore damage only the end of the last segment, and nobody has been told of what is there. Recovery cuts such a torn
//! tail. It treats anything else that it cannot read as damage, and changes nothing (`recover::is_torn_tail`).
//!
//! # What depends on the order
//!
//! - A full segment is synced before the next one is created. Otherwise a power loss could tear a segment that is not the last, and the
//!   voter could not start. Each segment begins with the state, so deleting older segments cannot lose the vote.
//! - A truncation is synced before openraft goes on. Its next step may be to install a snapshot, which is written to other files. If a
//!   power loss kept the snapshot and undid the truncation, the entries of a deposed leader would come back after the snapshot, as if they
//!   continued it.
//! - A purge waits until the state machine has stored the effect of the purged entries (`WalStore::purge_after`). openraft requests it
//!   while the snapshot that covers them is still being installed. A crash between the two would leave neither the entries nor the
//!   snapshot.
//! - The record of a purge is synced before segments are deleted. Otherwise a power loss could leave a log whose first entries are missing
//!   without an explanation.
//!
//! # What it does not guarantee
//!
//! Damage to the very last record looks like a torn write, although that record may have been acknowledged. Two checks narrow this gap. The
//! log must still have the last entry that `kedge-applied` names (`RecoveredWal::check_holds`), and the vote is raised to the epoch in
//! `quorum-state`, which is written shortly after each change of the term (`openraft_voter::open_wal`). In the other direction, a power
//! loss that keeps a later record of one unsynced write and drops an earlier one looks like damage, so the voter does not start.
//!
//! The module assumes that a sync which succeeds has reached the disk. It cannot notice that the whole directory was replaced with an older
//! copy. For a directory that is empty, see `newcomer`.
//!
//! The tests in `wal/tests.rs` tear the last record at every byte, and damage every byte before it. `storage_suite` runs openraft's own
//! storage tests.

pub(crate) mod frame;
pub(crate) mod recover;
pub(crate) mod store;
pub(crate) mod writer;

pub use recover::WalError;
pub(crate) use store::{DurableState, WalRepairer, create};
pub use store::{WalReader, WalStore};
pub use writer::WriteThread;

#[cfg(test)]
mod tests;
