//! Assembles a broker, a controller or both from the other crates, and runs the node. This is where a metadata store is chosen.
//!
//! To see how a node starts, begin with [`startup`]. It uses the modules below, each of which uses only those after it.
//!
//! - `monitoring`: the admin port, the dashboard and the canary. They show [`metrics`] through [`admin_http`].
//! - [`zookeeper_mode`]: a broker without `process.roles`, before, during and after a migration.
//! - [`roles`]: starts the broker role and the controller role.
//! - [`recovery`]: serves and stores backups of the metadata.
//! - `migration`: connects the migration's runtime to a controller.
//! - [`quorum`]: connects the Raft node to the other voters and to the request handlers.
//! - [`node`]: what every node has, such as threads, listeners and log directories.
//! - [`security`]: TLS, SASL, authorizers and the renewal of certificates.

pub mod admin_http;
pub mod bootstrap;
pub mod metrics;
mod migration;
mod monitoring;
pub mod node;
#[cfg(test)]
mod private_api_tests;
pub mod quorum;
pub mod recovery;
pub mod roles;
pub mod scram_users;
mod secret_changes;
pub mod security;
pub mod startup;
pub mod startup_error;
pub mod zookeeper_mode;
