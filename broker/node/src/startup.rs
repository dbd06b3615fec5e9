//! Assembles a node from its roles, and stops it in order. Start at [`start_in`].

use std::{fs::File, future::Future, sync::Arc, time::Duration};

use futures_util::future::join_all;
use kedge_api::{descriptors::Descriptors, memory::MemoryBudgets, services::Broker, settings};
use kedge_cluster::{lifecycle::BrokerState, metadata_source::SourceFault};
use kedge_config::{FirstStart, KafkaConfig};
use kedge_metadata_state::Image;
use kedge_metadata_store::LeaderAndEpoch;
use kedge_migration::node_api::MigrationStatus;
pub use kedge_replica::{forbid_restart, restart_process};
use tokio::{
    sync::watch,
    task::JoinSet,
    time::{Instant, timeout},
};
use tracing::{error, info, warn};

use crate::{
    monitoring::{admin, canary},
    node::{
        Common, Ending, Environment, ThreadHandles,
        listeners::{LISTENER_GRACE, ListenerBudgets},
        log_dirs::{add_directory_id, cluster_id, directory_id, format_if_new, is_log_dir_from_zookeeper_mode},
    },
    quorum::{
        connectors::Connectors,
        new_metadata_log::{self, Origin},
    },
    roles::{
        broker::{self, RunningBroker},
        controller::{self, CurrentController, RunningController, VoterIdentity},
    },
    security::{self, authorizer::RoleAuthorizer, node_keys::ZooKeeperKeys, renewal::Certificates},
    startup_error::StartupError,
    zookeeper_mode::{self, ZooKeeperParts},
};

/// How long a node may take to stop after it has lost its disks or its metadata source.
const FAILURE_GRACE: Duration = Duration::from_secs(10);

/// A running node.
pub struct Node {
    config: Arc<KafkaConfig>,
    broker: Option<RunningBroker>,
    /// The additional parts of a broker without `process.roles`.
    zookeeper: Option<ZooKeeperParts>,
    /// The controller of `process.roles`. One that was added to a ZooKeeper-mode broker belongs to that broker.
    controller: Option<RunningController>,
    /// The running controller, whether from `process.roles` or added to the broker.
    current_controller: CurrentController,
    metadata_fault: watch::Receiver<Option<SourceFault>>,
    /// The HTTP ports, which close when this is dropped.
    _admin: admin::RunningAdmin,
    /// The canary's task, which ends when this is dropped.
    _canary: JoinSet<()>,
    /// The lock on a controller's `metadata.log.dir`, which keeps a second process and a recovery out.
    _lock: Option<File>,
}

/// Starts a node, and runs it with [`serve_until`].
pub async fn run(
    config: KafkaConfig,
    threads: &ThreadHandles,
    stop: impl Future<Output = ()>,
) -> Result<Ending, StartupError> {
    Ok(serve_until(start(config, threads).await?, stop).await)
}

/// Serves until `stop` completes or the node has a fatal fault. Then shuts the node down, unless its metadata log has failed.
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
            error!("[KafkaServer id={node_id}] shutting down: all log directories are offline, or one that hangs cannot be taken offline");
            let ending = if node.broker().is_some_and(|it| it.replicas.has_hung_disk()) { Ending::Restart } else { Ending::Failed };
            // A controlled shutdown still moves the partition leaderships at once, if it completes in time.
            if timeout(FAILURE_GRACE, node.shut_down()).await.is_err() {
                warn!("[KafkaServer id={node_id}] the shutdown timed out; ending without completing it");
            }
            ending
        }
        () = node.disk_returned() => {
            warn!("[KafkaServer id={node_id}] a log directory that has hung works again; restarting to recover its logs");
            let is_controlled = node.prepare_shutdown().await;
            node.stop_roles(is_controlled).await;
            Ending::Restart
        }
    }
}

/// Completes when the broker's metadata source has a fatal fault. Never completes on a node without a broker.
async fn metadata_source_ended(mut faults: watch::Receiver<Option<SourceFault>>) -> SourceFault {
    let ended = faults.wait_for(|fault| fault.as_ref().is_some_and(SourceFault::stops_node)).await;
    let fault = ended.ok().and_then(|fault| fault.clone());
    match fault {
        Some(fault) => fault,
        None => std::future::pending().await,
    }
}

/// Runs `start`, but fails if the metadata source ends. A starting broker would otherwise wait for metadata forever.
async fn unless_metadata_ends<T>(
    common: &Common,
    start: impl Future<Output = Result<T, StartupError>>,
) -> Result<T, StartupError> {
    tokio::select! {
        biased;
        fault = metadata_source_ended(common.metadata_fault.subscribe()) => Err(fault.into()),
        started = start => started.map_err(|error| match common.metadata_fault.borrow().clone() {
            // This is why the broker could not register.
            Some(fault @ SourceFault::OtherLog(_)) => fault.into(),
            _ => error,
        }),
    }
}

/// Starts the roles that `process.roles` names, or a ZooKeeper-mode broker if it is not set.
pub async fn start(config: KafkaConfig, threads: &ThreadHandles) -> Result<Node, StartupError> {
    start_in(Environment::of_process(), config, threads).await
}

/// Like [`start`], in the given environment.
pub async fn start_in(
    environment: Environment,
    mut config: KafkaConfig,
    threads: &ThreadHandles,
) -> Result<Node, StartupError> {
    if config.node_id == KafkaConfig::NO_NODE_ID {
        config.node_id = zookeeper_mode::broker_id(&config).await?;
    }
    let config = Arc::new(config);
    let descriptors = Descriptors::of_process();
    info!(
        "the open file limit (ulimit -n) is {}: up to {} for log files and {} for connections",
        descriptors.limit, descriptors.log_files, descriptors.connections
    );
    let budgets = MemoryBudgets::new(&config, environment.memory_limit_bytes);
    info!(
        "up to {} MiB of memory are for requests and {} MiB for large responses",
        budgets.request_bytes >> 20,
        budgets.response_bytes >> 20
    );
    let clock = environment.clock.clone();
    let mut security = security::read(&config, &clock).await?;
    security.to_brokers = environment.connector_or(security.to_brokers);
    security.to_controllers = environment.connector_or(security.to_controllers);
    let common = Common {
        certificates: Arc::new(Certificates::new(config.clone(), &security)),
        security,
        clock,
        broker_budgets: ListenerBudgets::new(budgets),
        controller_budgets: ListenerBudgets::new(budgets),
        requests: Arc::default(),
        controller_metrics: Arc::default(),
        metadata_metrics: Arc::default(),
        broker_census: Arc::default(),
        controller_census: Arc::default(),
        broker_authorizer: RoleAuthorizer::new(&config)?,
        controller_authorizer: RoleAuthorizer::new(&config)?,
        quotas: settings::quotas(&config),
        incarnation_id: (environment.new_id)(),
        metadata_fault: watch::Sender::new(None),
        caught_up_at: watch::Sender::new(Instant::now()),
        secret_changes: Default::default(),
        lineage: Default::default(),
        zookeeper: ZooKeeperKeys::read(&config)?,
        controller_threads: threads.controller.clone(),
        client_threads: threads.clients.clone(),
        main_threads: tokio::runtime::Handle::current(),
        environment,
    };
    let metadata_fault = common.metadata_fault.subscribe();
    let mut _lock = None;
    let (cluster_id, broker, zookeeper, controller, current_controller) = if config.is_kraft() {
        match &config.first_start {
            FirstStart::Formatted => {}
            FirstStart::OwnCluster => format_if_new(&config, None, common.environment.new_id)?,
            FirstStart::Cluster(cluster_id) => format_if_new(&config, Some(cluster_id), common.environment.new_id)?,
        }
        let cluster_id = cluster_id(&config)?;
        _lock =
            config.process_roles.controller.then(|| kedge_log::lock_log_dir(&config.metadata_log_dir)).transpose()?;
        let controller = match config.process_roles.controller {
            true => Some(start_controller(&config, &cluster_id, &common).await?),
            false => None,
        };
        let (_, current_controller) = watch::channel(controller.as_ref().map(|controller| controller.parts.clone()));
        let broker = match config.process_roles.broker {
            true => Some(unless_metadata_ends(&common, Box::pin(broker::start(&config, &cluster_id, &common))).await?),
            false => None,
        };
        (cluster_id, broker, None, controller, current_controller)
    } else {
        let (broker, zookeeper, current_controller) =
            unless_metadata_ends(&common, Box::pin(zookeeper_mode::start(&config, &common))).await?;
        (broker.services.cluster_id.clone(), Some(broker), Some(zookeeper), None, current_controller)
    };
    tokio::spawn(common.certificates.clone().keep(broker.as_ref().map(|broker| broker.services.image.clone())));
    let admin = admin::start(&config, &cluster_id, &common, broker.as_ref(), zookeeper.as_ref(), &current_controller)?;
    // Wrapper scripts and ducktape wait for `Kafka\s*Server.*started`.
    info!("[KafkaServer id={}] Kafka Server started", config.node_id);
    let _canary = start_canary(&common, &current_controller);
    Ok(Node {
        config,
        broker,
        zookeeper,
        controller,
        current_controller,
        metadata_fault,
        _admin: admin,
        _canary,
        _lock,
    })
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
    let origin = zookeeper_mode::adopt_added_controller(config, cluster_id)?;
    let may_form_quorum = new_metadata_log::check(config, cluster_id, origin, &Connectors::of(common)).await?;
    // The broker decides for a directory from ZooKeeper mode, once it has checked the quorum.
    if origin == Origin::Migrated || !is_log_dir_from_zookeeper_mode(config, &config.metadata_log_dir)? {
        add_directory_id(&config.metadata_log_dir, common.environment.new_id)?;
    }
    let identity = VoterIdentity { directory_id: directory_id(config)?, may_form_quorum };
    let start = controller::start(config, cluster_id, identity, common);
    match config.process_roles.broker {
        true => common.controller_threads.adopt(start).await,
        false => start.await,
    }
}

impl Node {
    /// The services that the broker's request handlers use. None on a controller-only node.
    pub fn broker(&self) -> Option<&Arc<Broker>> {
        self.broker.as_ref().map(|broker| &broker.services)
    }

    /// The quorum leader that the controller role names in its Fetch responses.
    pub fn quorum_leader(&self) -> Option<LeaderAndEpoch> {
        let controller = controller::current(&self.current_controller)?;
        Some(controller.raft.metadata_log().leader_and_epoch())
    }

    /// The high watermark of the controller role's metadata log, and the committed metadata.
    pub fn committed_metadata(&self) -> Option<(i64, Arc<Image>)> {
        let controller = controller::current(&self.current_controller)?;
        let log = controller.raft.metadata_log();
        Some((log.high_watermark(), log.image()))
    }

    /// The migration status, as the controller role reports it.
    pub fn migration_status(&self) -> Option<MigrationStatus> {
        Some(controller::current(&self.current_controller)?.answering.status())
    }

    /// Completes when the broker's last log directory has failed.
    async fn storage_lost(&self) {
        match &self.broker {
            Some(broker) => broker.services.replicas.storage_lost().await,
            None => std::future::pending().await,
        }
    }

    /// Completes when a log directory that has hung works again.
    async fn disk_returned(&self) {
        match &self.broker {
            Some(broker) => broker.services.replicas.disk_returned().await,
            None => std::future::pending().await,
        }
    }

    /// Stops the node. The broker first hands over its leaderships if controlled shutdown is enabled. The controller stops last.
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
            // The send fails only if the heartbeat task has already ended.
            let _ = broker.stop.send(true);
            let _ = broker.heartbeats.await;
            if is_controlled {
                broker.lifecycle.shut_down(settings::controlled_shutdown_timeout(&self.config)).await;
            }
            // One more fetch could put this broker back into an ISR, where it would hold up writes with acks=all. Old Apache Kafka
            // controllers accept that even after the broker is gone.
            broker.services.replicas.stop_fetching();
            // All at once, so that no listener still takes records that the followers can no longer fetch on another one.
            join_all(broker.listeners.into_iter().map(|listener| listener.stop(LISTENER_GRACE))).await;
            broker.publisher.abort();
            broker.copy_writer.stop().await;
            broker.services.transactions.shutdown();
            broker.services.groups.shutdown();
            broker.services.share_partitions.shutdown();
            broker.services.share_states.shutdown();
            broker.services.replicas.shutdown().await;
            if let Some(zookeeper) = self.zookeeper {
                zookeeper.stop().await;
            }
            broker.lifecycle.state.send_replace(BrokerState::NotRunning);
        }
        if let Some(controller) = self.controller {
            controller.stop().await;
        }
    }
}
