//! The Kafka client of Kedge's command-line tools. It works with Kedge and with Apache Kafka, on one thread, and prints its warnings to
//! standard error. Brokers and controllers do not use it: they connect to each other through `kedge_net`. So does the migration's
//! canary, which runs inside a broker, and has to see each failed attempt that this producer would retry.
//!
//! Start with [`peer`], a connection to one node. [`admin`] builds on it: it finds the right node for a request, and retries.
//! [`producer`], [`consumer`] and [`share_consumer`] use both. [`key_values`] holds the client's properties. [`tool`] has what the commands share.

pub mod admin;
pub mod consumer;
mod error;
pub mod key_values;
pub mod peer;
pub mod producer;
pub mod servers;
pub mod share_consumer;
pub mod tool;
pub mod topic_filter;

pub use error::{Error, exception_text, java_class};
