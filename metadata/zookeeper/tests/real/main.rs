//! Tests of `kedge-zookeeper` against real ZooKeeper servers.

mod apache_reads_our_tree;
mod harness;
#[cfg(feature = "long")]
mod long_real_ensemble;
mod real_ensemble;
mod real_migration;
mod real_security;
#[path = "../support/mod.rs"]
mod support;
