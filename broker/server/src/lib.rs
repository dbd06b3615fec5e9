//! The broker behind the binary `kedge`: puts a node together from the other rooms.
//!
//! A request's way: `kedge_net` reads a frame and finds its handler by (API key, version), one file per API under [`api`] answers
//! it from [`services`] that know neither ZooKeeper nor Raft. Only [`startup`] names a concrete metadata store.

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
mod peers;
pub mod scram_users;
pub mod services;
pub mod settings;
pub mod startup;
