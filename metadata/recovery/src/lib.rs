//! The rules for backups of the metadata and for the recovery of a quorum (`docs/recovery.md`,
//! `docs/decisions/quorum-recovery.md#recovering-the-quorum`). They do no I/O. A node's part is in `kedge_node::recovery`, and the commands are in
//! `kedge_server::cli::metadata_quorum`.
//!
//! - [`backup`]: what one role of a node knows, and its format in files and responses. Begin here.
//! - [`broker_copy`]: the file in which a broker keeps a backup up to date.
//! - [`description`]: what a file holds, without any secret.
//! - [`verification`]: whether a recovery could use a file, and how far it is behind a running cluster.
//! - [`retention`]: which scheduled backups a new one replaces.
//! - [`source`]: a backup, and where it comes from.
//! - `branches`: which copies of the metadata continue which.
//! - [`choice`]: whether a recovery may go ahead, and from which backup.
//! - [`secrets`]: what a broker leaves out of its answer, and where a recovery gets it.
//! - [`rebuild`]: the metadata with which the recovered quorum starts.
//!
//! The safety argument for a recovery is at the top of [`choice`]. `branches`, [`rebuild`], `rebuild::partitions`, [`secrets`] and
//! [`broker_copy`] each begin with their part of it, and `kedge_raft::recovery` has the part about the voter's files.

pub mod backup;
mod branches;
pub mod broker_copy;
pub mod choice;
pub mod description;
pub mod rebuild;
pub mod retention;
pub mod secrets;
pub mod source;
#[cfg(test)]
mod tests;
pub mod verification;
