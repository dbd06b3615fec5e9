//! A broker's membership in its cluster, whichever store holds the metadata.
//!
//! A broker receives metadata through [`metadata_source`] and sends requests to the controller through
//! [`controller_link`]. Begin with those two.
//!
//! The safety arguments are at the top of these files:
//!
//! - `metadata_source/switch.rs`: how a running broker changes between ZooKeeper and the metadata log. The boot rule,
//!   which chooses the first source, is in `migration/src/switch.rs`.
//! - `metadata_source/log.rs` and `log_check.rs`: why a broker applies only committed records, and only those of its
//!   own metadata log.
//! - `metadata_publisher.rs`: when a new process may act on its metadata.
//! - `isr_peers.rs`: why a controlled shutdown waits for the other replicas.
//!
//! The other modules:
//!
//! - [`metadata_publisher`] applies each change to the image, the [`authorizer`], the replicas and the coordinators, in
//!   one fixed order.
//! - [`membership`] shares the state machine that decides when the broker registers and serves, and [`lifecycle`]
//!   drives it.
//! - [`zookeeper_apis`] handles the requests that brokers and their controller exchange in ZooKeeper mode.
//! - [`peers`] detects the Apache Kafka version of the other brokers.
//! - [`isr_peers`] waits for the other in-sync replicas before a controlled shutdown.
//! - [`log_id_api`] lets brokers and controllers ask a controller which metadata log it has.

pub mod authorizer;
pub mod controller_link;
pub mod isr_peers;
pub mod lifecycle;
pub mod log_id_api;
pub mod membership;
pub mod metadata_publisher;
pub mod metadata_source;
pub mod peers;
pub mod zookeeper_apis;
