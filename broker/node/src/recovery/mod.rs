//! A node's part in the backup and recovery of the metadata. The rules and the format are in `kedge_recovery`.
//!
//! - [`api`]: asks a running node for a backup.
//! - [`broker_copy`]: the backup that each broker keeps on disk.
//! - `first_start`: keeps a recovered controller from forming a second quorum.

pub mod api;
pub mod broker_copy;
pub(crate) mod first_start;
