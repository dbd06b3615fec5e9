//! Converts a stopped ZooKeeper-mode cluster to KRaft in place: `kedge migrate offline`.
//!
//! `export` turns the metadata in ZooKeeper into a *bundle*, which holds one snapshot of a metadata log. `adopt`
//! prepares a node's directories for that bundle, and writes its new properties file. No record is copied or changed.
//! `docs/decisions/offline-conversion.md` has the reasons for the design.
//!
//! # What it guarantees
//!
//! Every voter starts with the same metadata, and that is the metadata which ZooKeeper held when the node was adopted.
//! The cluster never runs in both modes at once. Each command can be killed at any point and repeated, and `cancel`
//! restores a node until it has taken part in the new quorum.
//!
//! `export` takes the lock, a persistent `/controller`, *before* it reads. While it exists, no broker becomes the
//! controller. With the read first, a broker that was started in between could elect leaders and accept records, and
//! the bundle would name a leader that lacks them. The lock does not stop tools from writing configs or ACLs, so
//! `adopt` compares the bundle with ZooKeeper again, through the second reader.
//!
//! The lock names the one current bundle, and lists the nodes that may have been changed (`lock`). `adopt` adds a node
//! to that list *before* its first write to the disk, and `cancel` removes it *after* its last. In the opposite order,
//! a crash would leave a converted node that is not listed. The lock could then be released, and the other brokers
//! would run on ZooKeeper beside it. Or a second export could be accepted, and two voters would have different
//! snapshots at the same offset, which Raft never notices.
//!
//! On a node, `install` makes every directory unusable before it changes any, so a crash leaves the node unchanged,
//! complete, or unable to start. The new properties file is written last. `conversion::initial_isr` decides which
//! replica leads first.
//!
//! Nothing guards a node that was never adopted: with a hand-written KRaft file it can start, and lose sight of its
//! partitions. Once the new quorum has run, only a backup leads back to ZooKeeper. `tests/crashes.rs` kills `adopt` and
//! `cancel` at every crash point.
//!
//! # Modules
//!
//! Begin with `commands`, which has the steps of each command in order.
//!
//! - No I/O: `conversion` (the metadata that the cluster starts with), `verification` (its comparison with the second
//!   reader's result), `bundle`, `lock` (the rules for the lock in ZooKeeper), `cluster_checks`, `node_checks`,
//!   `settings_checks`, `dynamic_security`, `disk_space` and `report`.
//! - I/O: `zookeeper`, `log_dirs` (reads a node's directories), `install` (changes and restores them), `journal`,
//!   `files`, `controller_listener` (tries the new listener's security settings) and `host`.

mod bundle;
mod cluster_checks;
mod commands;
mod controller_listener;
mod conversion;
mod disk_space;
mod dynamic_security;
mod error;
mod files;
mod host;
mod install;
mod journal;
mod lock;
mod log_dirs;
mod node_checks;
mod options;
mod report;
mod settings_checks;
mod verification;
mod zookeeper;

#[cfg(test)]
mod tests;

pub use commands::Offline;
pub use error::OfflineError;
pub use options::{Action, AdoptOptions, DedicatedController, ExportOptions, Observer, Source, Target};
pub use report::{Counts, NodeReport, Report};
