//! What every node has, whatever its roles: its [`Environment`], its [`Threads`], its log directories and its listeners.
//! `Common` hands them to the roles.

mod environment;
pub mod free_memory;
pub(crate) mod listeners;
pub mod log_dirs;
pub(crate) mod report;
pub(crate) mod threads;

use std::sync::Arc;

use kedge_api::settings;
use kedge_cluster::metadata_source::{SharedLineage, SourceFault, metrics::MetadataMetrics};
use kedge_config::KafkaConfig;
use kedge_controller_shell::{push::PushConfig, runtime::ControllerMetrics};
use kedge_metadata_state::{BrokerId, MetadataVersion, TimestampMs};
use kedge_migration::node_api::{NodeDescription, OldClient};
use kedge_net::{
    clock::SharedClock, listener::Census, node_api::KEDGE_VERSION, quotas::Quotas, request_metrics::RequestMetrics,
};
use kedge_protocol::Uuid;
use tokio::{runtime::Handle, sync::watch, time::Instant};

pub use self::{
    environment::{Environment, MigrationHooks},
    threads::{Ending, ThreadHandles, Threads},
};
use self::{listeners::ListenerBudgets, threads::ControllerThreads};
use crate::{
    secret_changes::SecretChanges,
    security::{Security, authorizer::RoleAuthorizer, node_keys::ZooKeeperKeys, renewal::Certificates},
};

/// What both roles of a node share.
#[derive(Clone)]
pub(crate) struct Common {
    pub(crate) environment: Environment,
    pub(crate) clock: SharedClock,
    pub(crate) security: Security,
    pub(crate) certificates: Arc<Certificates>,
    /// Memory for requests and responses, separate for each role, so that clients cannot use up the controller's.
    pub(crate) broker_budgets: ListenerBudgets,
    pub(crate) controller_budgets: ListenerBudgets,
    pub(crate) requests: Arc<RequestMetrics>,
    pub(crate) controller_metrics: Arc<ControllerMetrics>,
    pub(crate) metadata_metrics: Arc<MetadataMetrics>,
    /// Connection counts, separate for the broker's and the controller's listeners, so that clients cannot use up the voters' connections.
    pub(crate) broker_census: Arc<Census>,
    pub(crate) controller_census: Arc<Census>,
    /// The authorizer of each role's listeners. Each takes its ACLs from that role's metadata source.
    pub(crate) broker_authorizer: RoleAuthorizer,
    pub(crate) controller_authorizer: RoleAuthorizer,
    /// The broker's client quotas.
    pub(crate) quotas: Arc<Quotas>,
    /// The incarnation ID with which this process registers its broker.
    pub(crate) incarnation_id: Uuid,
    /// Set while the broker does not follow the metadata log.
    pub(crate) metadata_fault: watch::Sender<Option<SourceFault>>,
    /// When the broker has last reached the end of its metadata source.
    pub(crate) caught_up_at: watch::Sender<Instant>,
    pub(crate) secret_changes: SecretChanges,
    pub(crate) lineage: SharedLineage,
    pub(crate) zookeeper: ZooKeeperKeys,
    pub(crate) controller_threads: ControllerThreads,
    /// The runtime of the broker's listeners.
    pub(crate) client_threads: Handle,
    /// The runtime that serves no client.
    pub(crate) main_threads: Handle,
}

impl Common {
    /// How this node sends metadata to brokers in ZooKeeper mode while it is the active controller.
    pub(crate) fn push_config(&self, config: &KafkaConfig) -> PushConfig {
        PushConfig {
            controller_id: config.node_id,
            inter_broker_listener_name: settings::push_listener_name(config),
            connector: self.security.to_brokers.clone(),
            request_timeout: settings::millis(config.controller_socket_timeout_ms),
        }
    }
}

/// The part of a node's description that is the same for all roles. The caller adds the rest.
pub(crate) fn description(node_id: BrokerId, cluster_id: &str, started_ms: TimestampMs) -> NodeDescription {
    NodeDescription {
        node_id,
        kedge_version: KEDGE_VERSION.to_owned(),
        cluster_id: cluster_id.to_owned(),
        pid: std::process::id(),
        started_ms,
        metadata_versions: MetadataVersion::supported_levels(),
        supports_undo: true,
        has_report: true,
        ..Default::default()
    }
}

/// The clients that have used an API version which Apache Kafka 4 has removed.
pub(crate) fn list_old_clients(census: &Census) -> Vec<OldClient> {
    let clients = census.old_clients.list().into_iter().map(|((client_id, address), heard)| OldClient {
        client_id,
        address: address.to_string(),
        software: heard.software,
        lowest_versions: heard.lowest.into_iter().map(|(key, version)| (key.name().to_owned(), version)).collect(),
        last_seen_ms: heard.last_ms,
    });
    clients.collect()
}
