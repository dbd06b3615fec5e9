//! Migrations on every route, and ZooKeeper clusters that Kedge shares with Apache Kafka.

mod apache_brokers;
mod combined;
mod dashboard;
mod flips;
#[cfg(feature = "long")]
mod ladder;
mod large_migration;
mod legacy;
mod legacy_tools;
mod live;
#[cfg(feature = "long")]
mod long_apache_in_dual;
#[cfg(feature = "long")]
mod long_deleted_topics;
#[cfg(feature = "long")]
mod long_large_migration;
#[cfg(feature = "long")]
mod long_offline;
#[cfg(feature = "long")]
mod long_rehearsal;
#[cfg(feature = "long")]
mod long_secured_routes;
#[cfg(feature = "long")]
mod long_systemd;
#[cfg(feature = "long")]
mod long_tiered_storage;
#[cfg(feature = "long")]
mod long_undo;
#[cfg(feature = "long")]
mod long_zookeeper_versions;
mod migration_corners;
mod monitoring;
mod moving_partitions;
mod offline;
mod plan;
mod preflight;
mod rolling;
mod runbook;
mod wrong_zookeeper;
mod zk_with_apache_controller;
mod zk_with_kedge_controller;
