//! Collects the facts about a cluster that a migration is checked against. `kedge migrate preflight` uses them, and the active
//! controller collects them again before it claims the controller role in ZooKeeper. `verify` also reads ZooKeeper through this crate.
//!
//! Begin with [`tree::read_summary`] and [`tree::findings`].
//!
//! - [`tree`]: reads the metadata in ZooKeeper, and converts it for the checks and for `verify`.
//! - [`brokers`]: queries the registered brokers, and sends them the migration settings.
//! - [`apache`]: queries those that run Apache Kafka, through Kafka's own APIs.
//! - [`canary`]: produces and consumes test records during a migration.
//! - [`converted_file`]: the problems of a properties file that was converted for Apache Kafka 4.
//! - [`connections`]: tests whether the nodes can connect and authenticate to each other.
//! - [`sessions`]: lists the clients that have a ZooKeeper session.

pub mod apache;
pub mod brokers;
pub mod canary;
pub mod connections;
pub mod converted_file;
#[cfg(any(test, feature = "test-util"))]
pub mod sample;
mod security;
pub mod sessions;
mod topics;
pub mod tree;
