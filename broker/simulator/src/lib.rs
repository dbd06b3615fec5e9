//! The deterministic simulator: real brokers and controllers on one thread, with a simulated clock and faults that come from a seed.
//! `README.md`, beside this crate's `Cargo.toml`, says how to run, replay and extend it.
//!
//! - [`world`] runs the data path: clients produce and consume while brokers, links and disks fail. [`oracle`] checks the responses.
//! - [`cluster`] runs the migration, with the real Raft log.
//! - [`process`], [`site`] and [`zookeeper`] are what both run on.

#![cfg(test)]

mod broker;
mod client;
mod cluster;
mod deliveries;
mod failing_disk;
mod faults;
mod groups;
mod ledger;
mod load;
mod oracle;
mod pipelining;
mod plan;
mod planted;
mod process;
mod queue;
mod quorum;
mod retained;
mod site;
mod tests;
mod topic_owner;
mod transactions;
mod watchdog;
mod watched;
mod witness;
mod world;
mod zookeeper;
