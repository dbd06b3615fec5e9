//! The cluster before and during a move, as it is found: what preflight judges, and what the active controller judges again before
//! the claim.
//!
//! - [`tree`]: ZooKeeper's tree through the second reader.
//! - [`brokers`]: the registered brokers, asked who they are, and armed.

pub mod brokers;
#[cfg(any(test, feature = "test-util"))]
pub mod sample;
mod security;
pub mod sessions;
pub mod tree;
pub mod ways;
