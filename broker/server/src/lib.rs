//! The `kedge` binary: assembles a broker, a controller or both from the other crates, and runs the node.
//!
//! To see how a node starts, begin with [`startup`]. It is the only part of a running node that names a concrete
//! metadata store (ZooKeeper or Raft).
//!
//! To follow a request, begin with [`api`], which has one file per Kafka API. `kedge_net` reads the request and selects
//! the handler by API key and version. The handler answers it using [`services`], which do not depend on the kind of
//! metadata store.
//!
//! A broker receives metadata through [`metadata_source`] and sends requests to the controller through
//! [`controller_link`].

pub mod admin_http;
pub mod api;
pub mod authorizer;
pub mod bootstrap;
pub mod cli;
pub mod controller_link;
pub mod descriptors;
mod isr_peers;
pub mod lifecycle;
pub mod logging;
pub mod membership;
pub mod metadata_publisher;
pub mod metadata_source;
pub mod metrics;
mod migration;
mod monitoring;
pub mod node;
mod peers;
mod quorum;
mod roles;
pub mod scram_users;
mod security;
pub mod services;
pub mod settings;
pub mod startup;
pub mod startup_error;
mod zookeeper_mode;
