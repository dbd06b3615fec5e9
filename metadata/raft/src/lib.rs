//! The metadata store of KRaft mode. It is built on openraft, and it serves the Kafka metadata log that observers fetch.
//!
//! A voter keeps two logs on disk. The *Raft log* ([`wal`]) belongs to openraft and holds terms, votes and entries, including
//! uncommitted ones. The *metadata log* is Kafka's `__cluster_metadata-0`. It is derived from the Raft log: an entry is written to it
//! when the entry is applied. It is therefore the same on every voter, and its end is the high watermark.
//!
//! A *Raft term* is Kafka's leader epoch. A *controller term* is the time during which this node is the active controller. It begins
//! after the node has won a Raft term, and it ends when the node resigns or loses the leadership.
//!
//! Begin with [`node`], then read `openraft_voter` and `openraft_store`.
//!
//! - [`node`]: [`RaftNode`], one voter. It starts, stops and answers the RPCs of other voters.
//! - [`store`]: [`RaftStore`], the implementation of `MetadataStore` that the controller runtime uses.
//! - [`metadata_log`]: [`MetadataLog`], which serves Fetch, FetchSnapshot and DescribeQuorum. [`verdict`] holds its rules, without I/O.
//! - [`entry`]: the format of a Raft entry: batch bytes, offsets and Kedge's own sidecar records.
//! - [`transport`]: the trait through which the server carries RPCs. This crate opens no sockets.
//! - [`initial_log`]: the metadata log with which the voters of an offline conversion start.
//! - [`initial_voters`]: the voters with which a dynamic quorum is formatted.
//! - [`recovery`]: reads the metadata in a directory of any mode, and replaces a stopped voter's log.
//! - [`crash_points`]: the places where tests stop a node.
//!
//! The main private modules are `core` (the result of applying entries), `derived` (the files of the metadata log), `snapshot` (the two
//! files of a snapshot), `foreign` (a metadata log written by Apache Kafka), `elections` (when a voter becomes a candidate), `leadership`
//! (from winning a Raft term to starting a controller term), `newcomer` (a voter with an empty directory) and `check_quorum` (when a leader
//! resigns). `state_machine`, `network` and `rpc` connect these to openraft, and `validation` checks what reaches it from other voters and
//! from the disk.
//!
//! `other_logs` keeps the controllers of another metadata log out. `scrub` checks a running voter's files, and repairs them.
//!
//! `members` says who the voters are, and `reconfiguration` changes them if the quorum is dynamic.
//!
//! While Apache Kafka has the quorum, the voter is `passive` instead, and openraft is stopped. `handover` changes between the two modes, and
//! `generation` tells the Raft logs from before and after apart.
//!
//! ```text
//! commit ─▶ EntryBuilder ─▶ openraft ─▶ wal (fsync, quorum) ─▶ core.apply ─▶ derived log ─▶ observers
//!                                                                       └──▶ image, Observed ─▶ controller, local broker
//! ```
//!
//! # The safety arguments
//!
//! Each stands at the top of a module. `README.md` describes the tests that check them.
//!
//! | Why | Module |
//! |---|---|
//! | A vote and an acknowledged entry survive a crash | [`wal`] |
//! | All voters have the same metadata log, also after a crash | `core`, then `derived`, `snapshot` and `state_machine` |
//! | A term has one leader, which has every committed entry | `elections`, then `newcomer`, `other_logs` and `check_quorum` |
//! | A former controller commits nothing, and an unknown outcome is resolved | `openraft_store`, then `leadership` |
//! | Observers see only committed records | `openraft_log`, then [`epochs`] and [`verdict`] |
//! | The voters can change | `reconfiguration` |
//! | Damaged files can be repaired | `scrub` |
//! | Apache Kafka can take the quorum over, and give it back | [`kedge_metadata_store::handover`], then `handover`, `passive` and `foreign` |
//! | A lost quorum can be recovered | `kedge_recovery::choice`, then [`recovery`] |

mod blocking;
mod check_quorum;
mod checksummed;
mod codec;
pub mod config;
mod control;
mod core;
pub mod crash_points;
mod derived;
mod elections;
pub mod entry;
pub mod epochs;
mod files;
mod foreign;
mod generation;
mod handover;
mod handover_calls;
#[cfg(feature = "test-util")]
pub mod in_process;
pub mod initial_log;
pub mod initial_voters;
pub mod introductions;
mod leadership;
pub mod limits;
mod members;
pub mod metadata_log;
mod metrics;
mod mode;
mod mode_files;
mod network;
mod newcomer;
pub mod node;
pub mod observers;
mod openraft_log;
mod openraft_store;
mod openraft_voter;
mod other_logs;
mod passive;
mod quorum_state;
mod reconfiguration;
pub mod recovery;
mod replay;
mod rpc;
mod scratch;
mod scrub;
mod snapshot;
mod state_machine;
pub mod store;
mod tasks;
pub mod transport;
pub mod types;
mod validation;
pub mod verdict;
pub mod wal;

pub use codec::CodecError;
pub use config::{RaftNodeConfig, StartError, Timeouts};
pub use core::Retention;
pub use files::create_dir as create_private_dir;
pub use handover::HandoverError;
pub use metadata_log::{AppliedImage, MetadataLog, SnapshotChunk};
pub use metrics::VoterMetrics;
pub use node::{NotRunning, RaftNode};
pub use rpc::refused;
pub use scrub::{DamagedFile, ScrubStatus, Scrubs};
pub use state_machine::{Progress, StateMachine};
pub use store::RaftStore;
pub use transport::{KafkaBody, KafkaRequest, KafkaResponse, Peer, RaftRpc, RaftTransport, Target, TransportError};
pub use wal::WriteThread;

#[cfg(test)]
mod storage_suite;

/// Milliseconds since the Unix epoch, from the node's clock.
pub type Clock = std::sync::Arc<dyn Fn() -> i64 + Send + Sync>;
