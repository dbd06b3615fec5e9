//! Converts a stopped ZooKeeper-mode cluster to KRaft in place: `kedge migrate offline`.
//!
//! `export` turns the metadata in ZooKeeper into a *bundle*, which holds one snapshot of a metadata log. `adopt` prepares a node's
//! directories for that bundle, and writes its new properties file. No record is copied or changed.
//! `docs/decisions/0023-the-offline-conversion.md` explains the design.
//!
//! Begin with `commands`, which has the steps of each command in order.
//!
//! - No I/O: `conversion` (the metadata that the cluster starts with), `verification` (its comparison with the second reader's
//!   result), `bundle`, `lock` (the rules for the lock in ZooKeeper), `cluster_checks`, `node_checks`, `settings_checks`,
//!   `dynamic_security`, `disk_space` and `report`.
//! - I/O: `zookeeper`, `log_dirs` (reads a node's directories), `install` (changes and restores them), `journal`, `files`,
//!   `controller_listener` (tries the new listener's security settings) and `host`.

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
