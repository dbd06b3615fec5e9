//! Starts the [`broker`] role and the [`controller`] role of a KRaft node. A ZooKeeper-mode broker reuses parts of both.

pub(crate) mod balance;
pub(crate) mod broker;
pub mod controller;
pub(crate) mod crash_detectors;
