//! Backup and recovery of the metadata (`docs/recovery.md`, `docs/decisions/0037-recovering-the-quorum.md`). The commands are in
//! `cli::metadata_quorum`.
//!
//! - [`backup`]: what one role of a node knows, and its format in files and responses. Begin here.
//! - [`choice`]: whether a recovery may go ahead, and from which backup.
//! - [`rebuild`]: the metadata with which the recovered quorum starts.
//! - [`api`]: asks a running node for a backup.
//! - [`broker_copy`]: the backup that each broker keeps on disk.
//! - [`first_start`]: keeps a recovered controller from forming a second quorum.

pub(crate) mod api;
pub(crate) mod backup;
pub(crate) mod broker_copy;
pub(crate) mod choice;
pub(crate) mod first_start;
pub(crate) mod rebuild;
#[cfg(test)]
mod tests;
