//! The interface between a metadata store (ZooKeeper or the KRaft quorum) and its users, the controller runtime and the migration.
//!
//! Begin with [`contract`].
//!
//! - [`contract`]: [`MetadataStore`], the trait that every store implements.
//! - [`member`]: the traits that only ZooKeeper implements: for a broker that is not the controller, for dual-write during a migration,
//!   and for taking over the controller role in a rollback.
//! - [`membership`]: decides which of the two stores a broker follows, when it registers with each, and when it accepts partition roles.
//! - [`memory`]: a store in memory. Tests use it, and it is the simplest example of the contract.
//! - [`suite`]: the contract as tests. Every implementation runs them, including the one in memory.
//! - [`quorum_log`]: the requests and responses for reading the quorum's committed metadata log.
//! - [`handover`]: decides when a voter changes between openraft and Kafka's Raft protocol, and how it votes in the latter.
//! - [`take_back`]: decides when passive voters take the quorum back by themselves.
//! - [`voter_change`]: the changes to the voters of a quorum, and which of them are allowed.
//! - [`apache_quorum`]: the state that Apache Kafka's own migration leaves in ZooKeeper.
//! - [`planted`]: deliberate bugs that the simulation must find.
//!
//! A broker does not use a [`MetadataStore`] directly. It receives a stream of deltas, and it sends requests to the controller.
//!
//! Three modules begin with a safety argument: [`contract`] for fencing and unknown outcomes, [`membership`] for the restart of a broker,
//! and [`handover`] for a quorum that changes between Kedge and Apache Kafka. [`take_back`] adds to the last.

pub mod apache_quorum;
mod broker_contact;
pub mod contract;
pub mod handover;
pub mod member;
pub mod membership;
pub mod memory;
pub mod planted;
pub mod quorum_log;
pub mod suite;
pub mod take_back;
pub mod voter_change;

pub use broker_contact::{PushProgress, RefusedRegistration};
pub use contract::*;
pub use member::*;
pub use quorum_log::*;
