//! Packages, containers, tutorials and the data of released versions.

pub(crate) mod dist;
#[cfg(feature = "long")]
mod long_kubernetes;
mod pods;
mod released;
mod tutorial_kraft;
mod tutorial_three_brokers;
mod tutorial_zookeeper;
