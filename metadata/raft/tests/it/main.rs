//! Integration tests of `kedge-raft`.

mod check_quorum;
mod cluster;
mod contract;
mod crash;
mod damage;
mod elections;
mod foreign_log;
mod handover;
mod lost_disk;
mod other_logs;
mod permissions;
mod recovery;
mod scrub;
mod sidecar_and_copies;
mod support;
mod undo;
mod voters;
