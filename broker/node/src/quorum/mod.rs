//! Connects the Raft node of `kedge_raft` to the rest of a controller.
//!
//! - [`voters`] knows who the voters are, and [`raft_connections`] carries the requests between them.
//! - [`raft_quorum`] is the Raft node as the controller's request handlers see it.
//! - [`registration`] registers a controller with the active controller (KIP-919).
//! - [`new_metadata_log`] and [`static_quorum`] refuse a start or an upgrade that would endanger existing data.
//! - `scrub` lets `kedge scrub` start a scrub of the controller's files.
//! - `other_controllers` asks whether the cluster has a metadata log already.
//! - `former_log` keeps Apache Kafka brokers from fetching a log that has replaced theirs.

pub(crate) mod auto_join;
pub(crate) mod connectors;
mod former_log;
pub(crate) mod new_metadata_log;
mod other_controllers;
pub(crate) mod raft_connections;
pub(crate) mod raft_quorum;
pub(crate) mod registration;
pub(crate) mod scrub;
pub(crate) mod static_quorum;
pub mod voters;
