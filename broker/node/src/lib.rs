//! The `kedge` binary: assembles a broker, a controller or both from the other crates, and runs the node.
//!
//! To see how a node starts, begin with [`startup`]. It uses the modules below, each of which uses only those after it. They and [`cli`]
//! are the only ones that may name a concrete metadata store (ZooKeeper or Raft).
//!
//! - `monitoring`: the admin port, the dashboard and the canary.
//! - `zookeeper_mode`: a broker without `process.roles`, before, during and after a migration.
//! - `roles`: starts the broker role and the controller role.
//! - `recovery`: backups of the metadata, and the recovery of a quorum.
//! - `migration`: connects the migration's runtime to a controller.
//! - `quorum`: connects the Raft node to the other voters and to the request handlers.
//! - [`node`]: what every node has, such as threads, listeners and log directories.
//! - `security`: TLS, SASL, authorizers and the renewal of certificates.
//!
//! To follow a request, begin with [`api`], which has one file per Kafka API. `kedge_net` reads the request and selects
//! the handler by API key and version. The handler answers it using [`services`], which do not depend on the kind of
//! metadata store.
//!
//! A broker receives metadata through [`metadata_source`] and sends requests to the controller through
//! [`controller_link`]. [`metadata_publisher`] applies each change to the image, the replicas and the coordinators, in one fixed order.
//! [`membership`] shares the state machine that decides when the broker registers and serves. `peers` detects the Apache Kafka version of
//! the other brokers, and `isr_peers` waits for the other in-sync replicas before a controlled shutdown. `log_id_api` lets brokers and
//! controllers ask a controller which metadata log it has.

pub mod admin_http;
pub mod api;
pub mod authorizer;
pub mod bootstrap;
pub mod cli;
pub mod controller_link;
pub mod descriptors;
mod isr_peers;
pub mod lifecycle;
mod log_id_api;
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
mod recovery;
mod roles;
pub mod scram_users;
mod security;
pub mod services;
pub mod settings;
pub mod startup;
pub mod startup_error;
mod zookeeper_mode;
