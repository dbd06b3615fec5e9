//! The shell around the pure controller (`kedge_controller`), the same in every mode.
//!
//! [`runtime`] runs it: one task that decides, commits and replays. [`api`] is what a controller serves, [`push`] how the controller of a
//! ZooKeeper cluster tells the brokers, [`balance`] how it spreads the partitions by itself, [`crash_detector`] how it sees that a process has ended.

pub mod api;
pub mod balance;
pub mod crash_detector;
pub mod crash_points;
pub mod mutation_quotas;
pub mod origin;
pub mod push;
pub mod runtime;
pub mod token_keys;
