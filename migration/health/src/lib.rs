//! The one model of a cluster's health, for `kedge status` and the dashboard. Pure.
//!
//! `kedge_collector` asks the nodes, and hands over their answers as [`facts::Facts`]. [`status::Status::of`] judges them. Begin there.
//!
//! - [`facts`] and [`quorum`]: the answers. `kedge safe-to-restart` reads the quorum into the same types.
//! - [`cluster`]: matches answers to nodes, and decides which nodes are up and who is in control.
//! - [`partitions`]: sorts the partitions by what is wrong with them. [`handover`] sorts the voters by their programs.
//! - [`problems`]: one rule for each kind of problem, with its cause and the next command.
//! - [`status`]: the result, which is also the JSON document. [`text`] and [`page`] present it, with the words of `lines` and `names`.
//!
//! # An unknown state is never healthy
//!
//! A status is healthy only if it has no problem. Every request that fails leaves a [`facts::Failure`] in the facts, and each place
//! for one has a rule that reports it. A broker's metadata is never trusted alone, because it stops changing when the controller is
//! lost: a leader or an in-sync replica counts only if its broker is known to run.

pub mod cluster;
pub mod facts;
pub mod handover;
mod lines;
mod names;
pub mod page;
pub mod partitions;
pub mod problems;
pub mod quorum;
pub mod status;
#[cfg(test)]
mod tests;
pub mod text;

pub use lines::scrub as describe_scrub;
