//! Runs the controller and connects it to the metadata store and the network. The decisions themselves are made by
//! `kedge_controller`, which does no I/O. The same code runs in ZooKeeper mode and in KRaft mode.
//!
//! - [`runtime`]: the task that turns requests into records, commits them and applies them. Begin reading here. Its documentation
//!   explains why commits are safe across a change of controller, and after a lost response.
//! - [`api`]: the handlers for the requests that a controller serves.
//! - [`push`]: sends metadata to brokers in ZooKeeper mode. Its documentation explains the order of these requests.
//! - [`balance`]: automatic rebalancing of partitions.
//! - [`crash_detector`]: detects that another node's process has exited, for fast failover.

pub mod api;
pub mod balance;
pub mod crash_detector;
pub mod crash_points;
pub mod mutation_quotas;
pub mod origin;
pub mod push;
pub mod random;
pub mod refused_registrations;
pub mod runtime;
pub mod token_keys;
