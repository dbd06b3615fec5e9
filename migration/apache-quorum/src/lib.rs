//! Compares and takes back a migration that Apache Kafka 3.9's own controllers run: `kedge migrate apache`.
//!
//! Each command runs on the host of one controller, with that controller's properties file. It reads the metadata log from the disk, so it
//! works whether or not the quorum runs. `docs/decisions/apache-controllers.md` has the reasons for the design.
//!
//! # Why a rollback loses nothing
//!
//! Apache Kafka writes to ZooKeeper after it has committed a change, and it does not repeat a write that fails. ZooKeeper can thus have an
//! old ISR, from which its next controller would elect a replica that lacks acknowledged records. So [`Quorum::release`] compares first,
//! and only while no controller runs, because a running one could commit another change in between. One voter's log may lack the last
//! records. But every majority has a voter with all of them, so the caller releases only if a majority of the logs equals ZooKeeper.
//!
//! The partitions' znodes then get the epochs that the running brokers accept. One transaction deletes `/controller` and `/migration`, and raises `/controller_epoch`. Apache Kafka stamps the partitions' znodes
//! with its Raft epoch, and a ZooKeeper controller with a lower epoch refuses to change them (KAFKA-20488). If `/migration` stayed, a new
//! quorum would skip the copy, and then erase the metadata in ZooKeeper (KAFKA-17146).
//!
//! A log is set aside only when ZooKeeper no longer refers to it, and it is never deleted. [`Quorum::prepare`] applies the same rule before
//! a quorum starts. That matters even if nothing was copied: an old log has the brokers' registrations, with which Apache Kafka would
//! begin the copy too early.
//!
//! `rules` decides and is pure. `controller` and `zookeeper` read and write, and `commands` has the steps of each command.

mod commands;
mod controller;
mod error;
mod rules;
mod zookeeper;

pub use commands::{Finding, Quorum};
pub use controller::Controller;
pub use error::Error;
