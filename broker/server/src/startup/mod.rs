//! The composition root: where a node's parts are put together and taken apart. Beside it only the tools under
//! [`crate::cli`] name a concrete metadata store.

mod admin;
mod announcements;
mod authorizer;
mod balance;
mod broker;
mod canary;
mod controller;
mod crash_detectors;
mod current_ensemble;
mod dashboard;
mod environment;
mod handover;
mod log_dirs;
mod migration;
mod migration_commits;
mod new_metadata_log;
mod node_keys;
mod raft_connections;
mod raft_quorum;
mod registration;
mod renewal;
mod security;
mod settings_check;
mod static_quorum;
mod threads;
mod tree_reader;
mod undo;
mod voters;
mod zookeeper;

use std::{future::Future, sync::Arc, time::Duration};

use kedge_config::{ConfigError, FirstStart, KafkaConfig, ListenerConfig};
use kedge_controller_shell::push::PushConfig;
use kedge_metadata_state::{BrokerId, MetadataVersion, TimestampMs};
use kedge_metadata_store::LeaderAndEpoch;
use kedge_migration::node_api::NodeDescription;
use kedge_net::{
    clock::SharedClock,
    connection::FrameBudget,
    dispatch::ApiTable,
    listener::{self, Census, Incoming, ListenerShared, RunningListener},
    node_api::KEDGE_VERSION,
    quotas::Quotas,
    request_metrics::RequestMetrics,
};
use kedge_protocol::Uuid;
use tokio::{sync::watch, task::JoinSet, time::timeout};
use tracing::{error, info, warn};

pub use self::environment::Environment;
pub(crate) use self::renewal::certificate_problems;
pub(crate) use self::settings_check::check_settings;
pub use self::threads::{ControllerThreads, Threads};
pub(crate) use self::voters::own_endpoint;
pub use self::zookeeper::VoterDirectoryError;
use self::{
    authorizer::RoleAuthorizer,
    broker::RunningBroker,
    controller::{CurrentController, RunningController, VoterIdentity},
    log_dirs::{cluster_id, directory_id, format_if_new, holds_logs, meta_properties},
    new_metadata_log::Origin,
    node_keys::ZooKeeperKeys,
    renewal::Certificates,
    security::Security,
};
use crate::{
    admin_http::RunningAdmin,
    bootstrap::BootstrapError,
    descriptors::Descriptors,
    lifecycle::{BrokerState, LifecycleError},
    metadata_source::SourceFault,
    services::Broker,
    settings,
};

/// How long requests in work may take when a listener stops.
const LISTENER_GRACE: Duration = Duration::from_secs(2);
/// How long a node may take to stop after it has lost its disks or its metadata source.
const FAILURE_GRACE: Duration = Duration::from_secs(10);

/// Why a node does not start.
#[derive(Debug, thiserror::Error)]
pub enum StartupError {
    /// A log directory is not ours, not formatted, or cannot be used.
    #[error(transparent)]
    Log(#[from] kedge_log::LogError),
    /// A directory without `meta.properties`.
    #[error(
        "No readable meta.properties files found. {0} is not formatted: run kedge storage format (or \
         kafka-storage.sh format) once on each node. In a container, set CLUSTER_ID to the same value on all nodes"
    )]
    NotFormatted(String),
    /// A directory without `meta.properties` on a node that has been in use.
    #[error("No `meta.properties` found in {dir}, and {what}")]
    LostProperties {
        /// The directory.
        dir: String,
        /// What says that the node is not new, and what can be done.
        what: String,
    },
    /// A directory of another cluster than the one that was asked for.
    #[error(
        "{dir} belongs to cluster {found}, but CLUSTER_ID is {wanted}. Nothing was changed. To keep the existing \
         data, set CLUSTER_ID={found}. If the volume is left over from an earlier cluster, delete it together with \
         its volume claim, or mount another one"
    )]
    OtherCluster {
        /// The directory.
        dir: String,
        /// Whose it is.
        found: String,
        /// Whose it was to be.
        wanted: String,
    },
    /// A broker with the partitions of a ZooKeeper cluster would join a quorum that never had their metadata.
    #[error(
        "{partition} belongs to a broker of a ZooKeeper cluster, and the quorum in controller.quorum.voters has not \
         migrated that cluster. No record was deleted. Start this broker with its previous configuration, and use \
         kedge migrate to migrate the cluster to KRaft (docs/runbook.md)"
    )]
    QuorumWithoutMigration {
        /// The directory of one of the partitions.
        partition: String,
    },
    /// A controller would start a new metadata log beside the partitions of a ZooKeeper-mode broker.
    #[error(
        "{partition} belongs to a broker of a ZooKeeper cluster, and a new metadata log would not contain its \
         topics. Nothing was changed. Start this broker with its previous configuration. To migrate the cluster to \
         KRaft, give the controllers their own directories and use kedge migrate (docs/runbook.md)"
    )]
    PartitionsOfZooKeeper {
        /// The directory of one of the partitions.
        partition: String,
    },
    /// A controller would start a new metadata log beside partitions whose metadata is elsewhere, or lost.
    #[error(
        "{partition} exists, but there is no metadata log in {metadata_log} or on any reachable voter, and a new one \
         would not contain its topics. Nothing was changed. Check metadata.log.dir and controller.quorum.voters, or \
         restore the metadata log. To migrate a ZooKeeper cluster, use kedge migrate (docs/runbook.md). A new \
         cluster needs empty directories"
    )]
    PartitionsWithoutMetadata {
        /// The directory of one of the partitions.
        partition: String,
        /// Where the metadata log was expected.
        metadata_log: String,
    },
    /// A directory cannot be made.
    #[error("cannot create directory {dir}: {source}")]
    Directory {
        /// The directory.
        dir: String,
        /// Why.
        source: std::io::Error,
    },
    /// A listener cannot be bound.
    #[error("listener {listener} cannot be bound to {address}: {source}")]
    Bind {
        /// Listener name.
        listener: String,
        /// Where.
        address: String,
        /// Why.
        source: std::io::Error,
    },
    /// `bootstrap.checkpoint`.
    #[error(transparent)]
    Bootstrap(#[from] BootstrapError),
    /// The metadata quorum's storage.
    #[error(transparent)]
    Raft(#[from] kedge_raft::StartError),
    /// The directory of a controller that was added to a ZooKeeper-mode broker.
    #[error(transparent)]
    VoterDirectory(#[from] VoterDirectoryError),
    /// Registration.
    #[error(transparent)]
    Lifecycle(#[from] LifecycleError),
    /// The broker's metadata source has ended.
    #[error(transparent)]
    Metadata(#[from] SourceFault),
    /// What a key of the properties names is not there.
    #[error(transparent)]
    Config(#[from] ConfigError),
    /// Something this version does not do.
    #[error("{0}")]
    Unsupported(String),
}

/// What both roles of a node share.
#[derive(Clone)]
struct Common {
    environment: Environment,
    clock: SharedClock,
    security: Security,
    certificates: Arc<Certificates>,
    budget: FrameBudget,
    requests: Arc<RequestMetrics>,
    /// Connections of the broker's listeners, and of the controller's: clients must not use up what voters need.
    broker_census: Arc<Census>,
    controller_census: Arc<Census>,
    /// Who decides on the listeners of either role: each follows the ACLs where its role reads metadata.
    broker_authorizer: RoleAuthorizer,
    controller_authorizer: RoleAuthorizer,
    /// What clients may take of the broker.
    quotas: Arc<Quotas>,
    /// What this process registers its broker as.
    incarnation_id: Uuid,
    /// Set while the broker does not follow the metadata log.
    metadata_fault: watch::Sender<Option<SourceFault>>,
    zookeeper: ZooKeeperKeys,
    controller_threads: ControllerThreads,
}

impl Common {
    /// How this node sends metadata to brokers in ZooKeeper mode while it is the active controller.
    fn push_config(&self, config: &KafkaConfig) -> PushConfig {
        PushConfig {
            controller_id: config.node_id,
            inter_broker_listener_name: settings::push_listener_name(config),
            connector: self.security.to_brokers.clone(),
            request_timeout: settings::millis(config.controller_socket_timeout_ms),
        }
    }
}

/// A running node.
pub struct Node {
    config: Arc<KafkaConfig>,
    broker: Option<RunningBroker>,
    /// The controller of `process.roles`. One that was added to a ZooKeeper-mode broker belongs to that broker.
    controller: Option<RunningController>,
    /// Either of the two.
    current_controller: CurrentController,
    metadata_fault: watch::Receiver<Option<SourceFault>>,
    /// Kept while the node runs; the port closes with it.
    _admin: Option<RunningAdmin>,
    /// The canary's task, which ends when this is dropped.
    _canary: JoinSet<()>,
}

/// How a node that had started came to its end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Ending {
    /// It was told to stop, and did so in order. [`Threads::end`] says so.
    Stopped(BrokerId),
    /// It was told to stop before it served.
    Abandoned,
    /// Its metadata log, its metadata source or its last log directory has failed; the log says which. The process must end now, as
    /// Apache's does: a node that lives on without them looks alive and does nothing.
    Failed,
}

/// Starts a node, serves until `stop` is done or its disks have failed, then stops it in order.
pub async fn run(
    config: KafkaConfig,
    threads: &ControllerThreads,
    stop: impl Future<Output = ()>,
) -> Result<Ending, StartupError> {
    Ok(serve_until(start(config, threads).await?, stop).await)
}

/// Serves until `stop` is done or the node's disks have failed, then stops it in order.
pub async fn serve_until(node: Node, stop: impl Future<Output = ()>) -> Ending {
    let node_id = node.config.node_id;
    let ready_to_stop = async {
        stop.await;
        info!("[KafkaServer id={node_id}] shutting down");
        node.prepare_shutdown().await
    };
    tokio::select! {
        biased;
        is_controlled = ready_to_stop => {
            node.stop_roles(is_controlled).await;
            Ending::Stopped(node_id)
        }
        problem = controller::metadata_log_failed(node.current_controller.clone()) => {
            error!("[ControllerServer id={node_id}] Encountered fatal fault: the metadata log has failed: {problem}");
            Ending::Failed
        }
        fault = metadata_source_ended(node.metadata_fault.clone()) => {
            error!("[KafkaServer id={node_id}] Encountered fatal fault: {fault}");
            // A controlled shutdown would wait for metadata that this broker no longer gets.
            if timeout(FAILURE_GRACE, node.stop_roles(false)).await.is_err() {
                warn!("[KafkaServer id={node_id}] the shutdown timed out; exiting without completing it");
            }
            Ending::Failed
        }
        () = node.storage_lost() => {
            error!("[KafkaServer id={node_id}] shutting down: all log directories are offline");
            // An orderly stop still hands the leaderships over at once, if it can be had in time.
            if timeout(FAILURE_GRACE, node.shut_down()).await.is_err() {
                warn!("[KafkaServer id={node_id}] the shutdown timed out; exiting without completing it");
            }
            Ending::Failed
        }
    }
}

/// Completes when the broker's metadata source has a final fault. Never completes on a node without a broker.
async fn metadata_source_ended(mut faults: watch::Receiver<Option<SourceFault>>) -> SourceFault {
    let ended = faults.wait_for(|fault| fault.as_ref().is_some_and(SourceFault::stops_node)).await;
    let fault = ended.ok().and_then(|fault| fault.clone());
    match fault {
        Some(fault) => fault,
        None => std::future::pending().await,
    }
}

/// A broker's start waits for metadata, so it would never complete once the source has ended.
async fn unless_metadata_ends<T>(
    common: &Common,
    start: impl Future<Output = Result<T, StartupError>>,
) -> Result<T, StartupError> {
    tokio::select! {
        biased;
        fault = metadata_source_ended(common.metadata_fault.subscribe()) => Err(fault.into()),
        started = start => started,
    }
}

/// Starts the roles that `process.roles` names.
pub async fn start(config: KafkaConfig, threads: &ControllerThreads) -> Result<Node, StartupError> {
    start_in(Environment::of_process(), config, threads).await
}

/// The same in any environment.
pub async fn start_in(
    environment: Environment,
    mut config: KafkaConfig,
    threads: &ControllerThreads,
) -> Result<Node, StartupError> {
    if config.node_id == KafkaConfig::NO_NODE_ID {
        config.node_id = zookeeper::broker_id(&config).await?;
    }
    let config = Arc::new(config);
    let descriptors = Descriptors::of_process();
    info!(
        "the open file limit (ulimit -n) is {}: up to {} for log files and {} for connections",
        descriptors.limit, descriptors.log_files, descriptors.connections
    );
    let clock = environment.clock.clone();
    let mut security = security::read(&config, &clock).await?;
    if let Some((network, own)) = &environment.network {
        security.to_brokers = network.connector(*own);
        security.to_controllers = network.connector(*own);
    }
    let common = Common {
        certificates: Arc::new(Certificates::new(config.clone(), &security)),
        security,
        clock,
        budget: FrameBudget::new(settings::frame_budget_kib(&config)),
        requests: Arc::default(),
        broker_census: Arc::default(),
        controller_census: Arc::default(),
        broker_authorizer: RoleAuthorizer::new(&config)?,
        controller_authorizer: RoleAuthorizer::new(&config)?,
        quotas: settings::quotas(&config),
        incarnation_id: (environment.new_id)(),
        metadata_fault: watch::Sender::new(None),
        zookeeper: ZooKeeperKeys::read(&config)?,
        controller_threads: threads.clone(),
        environment,
    };
    let roles = config.process_roles;
    let metadata_fault = common.metadata_fault.subscribe();
    if !config.is_kraft() {
        let (broker, current_controller) =
            unless_metadata_ends(&common, Box::pin(zookeeper::start(&config, &common))).await?;
        tokio::spawn(common.certificates.clone().keep(Some(broker.services.image.clone())));
        let cluster_id = broker.services.cluster_id.clone();
        let admin = admin::start(&config, &cluster_id, &common, Some(&broker), &current_controller).await?;
        info!("[KafkaServer id={}] Kafka Server started", config.node_id);
        let _canary = start_canary(&common, &current_controller);
        return Ok(Node {
            config,
            broker: Some(broker),
            controller: None,
            current_controller,
            metadata_fault,
            _admin: admin,
            _canary,
        });
    }
    match &config.first_start {
        FirstStart::Formatted => {}
        FirstStart::OwnCluster => format_if_new(&config, None)?,
        FirstStart::Cluster(cluster_id) => format_if_new(&config, Some(cluster_id))?,
    }
    let cluster_id = cluster_id(&config)?;
    let controller = match roles.controller {
        true => Some(start_controller(&config, &cluster_id, &common).await?),
        false => None,
    };
    let (_, current_controller) = watch::channel(controller.as_ref().map(|controller| controller.parts.clone()));
    let broker = match roles.broker {
        true => Some(unless_metadata_ends(&common, Box::pin(broker::start(&config, &cluster_id, &common))).await?),
        false => None,
    };
    tokio::spawn(common.certificates.clone().keep(broker.as_ref().map(|broker| broker.services.image.clone())));
    let admin = admin::start(&config, &cluster_id, &common, broker.as_ref(), &current_controller).await?;
    // Wrapper scripts and ducktape wait for `Kafka\s*Server.*started`.
    info!("[KafkaServer id={}] Kafka Server started", config.node_id);
    let _canary = start_canary(&common, &current_controller);
    Ok(Node { config, broker, controller, current_controller, metadata_fault, _admin: admin, _canary })
}

fn start_canary(common: &Common, controller: &CurrentController) -> JoinSet<()> {
    let mut task = JoinSet::new();
    task.spawn(canary::run_when_wanted(controller.clone(), common.security.to_brokers.clone(), common.clock.clone()));
    task
}

/// Starts the controller of `process.roles`.
async fn start_controller(
    config: &Arc<KafkaConfig>,
    cluster_id: &str,
    common: &Common,
) -> Result<RunningController, StartupError> {
    let origin = zookeeper::adopt_added_controller(config, cluster_id)?;
    new_metadata_log::check(config, origin, &common.security.to_controllers).await?;
    let identity = VoterIdentity { directory_id: directory_id(config)?, may_form_quorum: origin != Origin::Migrated };
    let start = controller::start(config, cluster_id, identity, common);
    match config.process_roles.broker {
        true => common.controller_threads.adopt(start).await,
        false => start.await,
    }
}

impl Node {
    /// What the handlers of the broker role are given.
    pub fn broker(&self) -> Option<&Arc<Broker>> {
        self.broker.as_ref().map(|broker| &broker.services)
    }

    /// The quorum leader that the controller role names in its Fetch responses.
    pub fn quorum_leader(&self) -> Option<LeaderAndEpoch> {
        let controller = controller::current(&self.current_controller)?;
        Some(controller.raft.metadata_log().leader_and_epoch())
    }

    /// Done when the broker role's last log directory has failed.
    async fn storage_lost(&self) {
        match &self.broker {
            Some(broker) => broker.services.replicas.storage_lost().await,
            None => std::future::pending().await,
        }
    }

    /// Brokers first hand leaderships over, then stop serving; the controller goes last.
    pub async fn shut_down(self) {
        let is_controlled = self.config.controlled_shutdown_enable;
        self.stop_roles(is_controlled).await;
    }

    /// Returns whether to ask for a controlled shutdown. The node still serves meanwhile.
    async fn prepare_shutdown(&self) -> bool {
        let Some(broker) = self.broker.as_ref().filter(|_| self.config.controlled_shutdown_enable) else {
            return false;
        };
        let is_safe = broker.await_isr_peers().await;
        if !is_safe {
            warn!("skipping controlled shutdown, because it could make an unreachable broker the leader");
        }
        is_safe
    }

    async fn stop_roles(self, is_controlled: bool) {
        if let Some(broker) = self.broker {
            // Nobody listening means the heartbeats have ended already.
            let _ = broker.stop.send(true);
            let _ = broker.heartbeats.await;
            if is_controlled {
                broker.lifecycle.shut_down(settings::controlled_shutdown_timeout(&self.config)).await;
            }
            for listener in broker.listeners {
                listener.stop(LISTENER_GRACE).await;
            }
            broker.publisher.abort();
            broker.services.transactions.shutdown();
            broker.services.groups.shutdown();
            broker.services.replicas.shutdown().await;
            if let Some(zookeeper) = broker.zookeeper {
                zookeeper.stop().await;
            }
            broker.lifecycle.state.send_replace(BrokerState::NotRunning);
        }
        if let Some(controller) = self.controller {
            controller.stop().await;
        }
    }
}

/// What every kind of node says of itself in the same way; the caller adds what differs.
fn description(node_id: BrokerId, cluster_id: &str, started_ms: TimestampMs) -> NodeDescription {
    NodeDescription {
        node_id,
        kedge_version: KEDGE_VERSION.to_owned(),
        cluster_id: cluster_id.to_owned(),
        pid: std::process::id(),
        started_ms,
        metadata_versions: MetadataVersion::supported_levels(),
        supports_undo: true,
        ..Default::default()
    }
}

async fn bind(listener: &ListenerConfig, config: &KafkaConfig, common: &Common) -> Result<Incoming, StartupError> {
    let address = match listener.host.is_empty() {
        true => format!("0.0.0.0:{}", listener.port),
        false => listener.address(),
    };
    let bound = match &common.environment.network {
        Some((network, own)) => network.listen((*own, listener.port).into()).map(Incoming::from),
        None => listener::bind(&address, settings::socket_options(config)).await.map(Incoming::from),
    };
    bound.map_err(|source| StartupError::Bind { listener: listener.name.clone(), address, source })
}

fn serve(
    socket: Incoming,
    listener: &ListenerConfig,
    apis: ApiTable,
    config: &KafkaConfig,
    common: &Common,
) -> Result<RunningListener, StartupError> {
    let secured = common.security.listeners.get(&listener.name).cloned().expect("each listener is read at the start");
    let is_controller = config.controller_listener_names.contains(&listener.name);
    let has_clients_elsewhere = settings::broker_listeners(config).count() > 1;
    let mut limits = settings::connection_limits(config);
    limits.connections_max = limits.connections_max.min(Descriptors::of_process().connections);
    let shared = ListenerShared {
        node_id: Some(config.node_id),
        census: if is_controller { common.controller_census.clone() } else { common.broker_census.clone() },
        is_protected: has_clients_elsewhere && listener.name == config.inter_broker_listener_name,
        listener_name: listener.name.as_str().into(),
        tls: secured.tls,
        sasl: secured.sasl,
        apis,
        limits,
        budget: common.budget.clone(),
        requests: common.requests.clone(),
        clock: common.clock.clone(),
        authorizer: if is_controller { &common.controller_authorizer } else { &common.broker_authorizer }.decider(),
        // Who talks to controllers does it for the cluster, or is throttled by its broker.
        quotas: if is_controller { settings::quotas(config) } else { common.quotas.clone() },
    };
    listener::start(socket, shared).map_err(|source| StartupError::Bind {
        listener: listener.name.clone(),
        address: format!("{}:{}", listener.host, listener.port),
        source,
    })
}
