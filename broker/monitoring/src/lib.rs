//! Serves a node's metrics, in Kedge's own form and in place of the Java agents that Apache Kafka brokers run with.
//!
//! The collectors of a [`Registry`] fill a [`Page`] with the series of each [`Family`]. A page has two views:
//!
//! - `prometheus` prints it under Kedge's own names.
//! - `mbean` presents it as Kafka's MBeans. `exporter` applies jmx_exporter's rules to those, and `jolokia` answers reads.
//!
//! [`agents`] turns the `-javaagent` options into endpoints, and [`http`] serves endpoints.

pub mod agents;
mod class_path;
mod error;
mod exporter;
mod family;
pub mod http;
mod jolokia;
mod jvm;
mod mbean;
mod object_name;
mod page;
mod prometheus;
mod registry;
#[cfg(test)]
mod test_node;

pub use self::{
    family::{Family, Kind},
    page::{Page, Reading},
    prometheus::CONTENT_TYPE as PROMETHEUS_CONTENT_TYPE,
    registry::Registry,
};
