//! The node's metrics. [`families`] defines them all, and each other module collects those of one part of the node.
//!
//! The parts keep their own counters and instruments. `kedge_monitoring` calls the collectors, and serves the result.

mod cleaner;
mod cluster;
mod coordinators;
pub mod families;
mod migration;
mod process;
mod quorum;
mod quotas;
mod replicas;
mod requests;
mod threads;

pub use kedge_monitoring::Page;

pub use self::{
    cleaner::collect_cleaner,
    cluster::{collect_broker_state, collect_cluster, collect_controller_events},
    coordinators::{collect_groups, collect_load_times, collect_shares},
    migration::{CanaryFigures, MigrationView, collect_migration},
    process::{collect_info, collect_process},
    quorum::{QuorumCollector, QuorumView, collect_metadata_loading},
    quotas::collect_quotas,
    replicas::{collect_replica_gauges, collect_replica_instruments},
    requests::collect_requests,
    threads::IdleThreads,
};
