//! The controller role: the Raft node, the controller runtime on it, and the controller listener.

use std::{sync::Arc, time::Duration};

use kedge_api::{
    handlers::{broker_loggers, describe_configs, features},
    settings,
};
use kedge_cluster::log_id_api;
use kedge_config::{ConfigError, KafkaConfig};
use kedge_controller::Settings;
use kedge_controller_shell::{
    api::{self as controller_api, quorum::Quorum},
    runtime::{self as controller_runtime, ControllerConfig, ControllerHandle},
};
use kedge_metadata_state::{MetadataLogId, history::Issuer};
use kedge_metadata_store::handover::VoterMode;
use kedge_net::{
    connector::counted,
    context::Operation,
    dispatch::{ApiTable, FeatureReport},
    listener::RunningListener,
    private_api::with_codec,
};
use kedge_protocol::{ApiKey, Uuid, private_messages::RaftRequest};
use kedge_raft::{RaftNode, RaftNodeConfig, Retention, Timeouts};
use kedge_zookeeper::{identity::OwnCluster, security_reader::SecurityReader};
use tokio::{sync::watch, task::JoinHandle};
use tracing::info;

use super::{balance, crash_detectors};
use crate::{
    bootstrap::{BOOTSTRAP_CHECKPOINT, Bootstrap},
    migration::{
        self,
        commits::MigrationCommits,
        current_ensemble::{CurrentEnsemble, MissingChroot},
        undo::ControllerZooKeeper,
    },
    node::{
        Common,
        listeners::{LISTENER_GRACE, bind, serve},
    },
    quorum::{
        auto_join,
        connectors::Connectors,
        raft_connections::{RaftConnections, handle_raft_rpc},
        raft_quorum::RaftQuorum,
        registration, scrub,
        voters::{self, Voters},
    },
    recovery,
    security::{
        authorizer::{ControllerSecurity, serve_node_api},
        node_keys::files,
    },
    startup_error::StartupError,
};

pub(crate) struct RunningController {
    pub(crate) parts: ControllerParts,
    listener: RunningListener,
    /// Background tasks, such as the crash detectors and the ACL updates. `stop` aborts them.
    tasks: Vec<JoinHandle<()>>,
    config: Arc<KafkaConfig>,
}

/// What the rest of the node sees of its controller.
#[derive(Clone)]
pub(crate) struct ControllerParts {
    pub(crate) raft: RaftNode,
    pub(crate) handle: ControllerHandle,
    pub(crate) answering: Arc<migration::ControllerNodeApi>,
}

/// The node's controller, if it has one. On a ZooKeeper-mode broker, that can change while the node runs.
pub(crate) type CurrentController = watch::Receiver<Option<ControllerParts>>;

pub(crate) fn current(controller: &CurrentController) -> Option<ControllerParts> {
    controller.borrow().clone()
}

/// Returns the reason when the metadata log of the node's controller has failed. Never returns on a node without one.
pub(crate) async fn metadata_log_failed(mut controller: CurrentController) -> String {
    loop {
        let parts = controller.borrow_and_update().clone();
        tokio::select! {
            Some(problem) = async { Some(parts?.raft.failed().await) } => return problem,
            Ok(()) = controller.changed() => {}
            else => std::future::pending().await,
        }
    }
}

impl RunningController {
    /// Nothing writes to the metadata log after this returns.
    pub(crate) async fn stop(self) {
        self.parts.handle.expect_stop();
        self.listener.stop(LISTENER_GRACE).await;
        self.tasks.iter().for_each(JoinHandle::abort);
        self.parts.raft.shutdown().await;
        let image = self.parts.raft.metadata_log().image();
        if let Err(error) = Bootstrap::remove_if_newer(&self.config.metadata_log_dir, &image) {
            tracing::warn!("cannot delete {BOOTSTRAP_CHECKPOINT}, which is no longer needed: {error}");
        }
    }
}

/// What a voter's directory stores besides its log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct VoterIdentity {
    pub(crate) directory_id: Uuid,
    /// See [`RaftNodeConfig::may_form_quorum`].
    pub(crate) may_form_quorum: bool,
}

pub(crate) async fn start(
    config: &Arc<KafkaConfig>,
    cluster_id: &str,
    VoterIdentity { directory_id, may_form_quorum }: VoterIdentity,
    common: &Common,
) -> Result<RunningController, StartupError> {
    let listener = settings::controller_listener(config).ok_or_else(|| {
        ConfigError::new("controller.listener.names", "the first name in this list is not defined in listeners")
    })?;
    voters::check_format(config)?;
    // A controller listens at once, because another controller that is refused here assumes that this one is not running.
    let socket = bind(listener, config, common).await?.listen(listener)?;
    let transport = Arc::new(RaftConnections::new(
        counted(common.security.to_controllers.clone(), common.metadata_metrics.channel.clone()),
        (config.node_id, directory_id),
        voters::own_endpoint(config),
        cluster_id,
        &config.controller_quorum_voters,
    ));
    let raft_clock = common.clock.clone();
    let raft_config = RaftNodeConfig {
        write_thread: common.environment.raft_write_thread,
        directory_id,
        may_form_quorum,
        ..raft_config(config, cluster_id)
    };
    let raft = RaftNode::start(raft_config, transport, Arc::new(move || raft_clock.now_ms())).await?;
    let voters = Voters::new(config, raft.clone());
    let log = raft.metadata_log().clone();
    let zookeeper = ControllerZooKeeper::new(config.clone(), common.zookeeper.clone(), move || log.image());
    let mut tasks = follow_security(common, cluster_id, &raft, &zookeeper);
    let commits = Arc::new(MigrationCommits::new(config, common));
    let bootstrap = Bootstrap::read_if_needed(&config.metadata_log_dir, has_log(&raft))?;
    let handle = controller_runtime::start(ControllerConfig {
        store: Arc::new(raft.store()),
        node_id: config.node_id,
        settings: Settings {
            bootstrap_metadata_version: bootstrap.metadata_version,
            bootstrap_features: bootstrap.features,
            bootstrap_scram_users: bootstrap.scram_users,
            own_incarnation_id: config.process_roles.broker.then_some(common.incarnation_id),
            new_metadata_log_id: Some(MetadataLogId::new(common.clock.now_ms(), (common.environment.new_id)())),
            ..settings::controller_settings(config, cluster_id)
        },
        rebalance_interval: Duration::from_secs(config.leader_imbalance_check_interval_seconds.unsigned_abs()),
        max_idle_interval: settings::millis(config.metadata_max_idle_interval_ms),
        clock: common.clock.clone(),
        metrics: common.controller_metrics.clone(),
        random: (common.environment.new_random)(),
        listener: commits.clone(),
    });
    let nodes = Arc::new(migration::Nodes::new(config, cluster_id, common, zookeeper));
    let migration = async { migration::start(config, &voters, common, &nodes, &raft, &handle, &commits) };
    let migration = common.controller_threads.adopt(migration).await;
    tasks.push(tokio::spawn(migration.clone().start_on_undo()));
    let quorum: Arc<dyn Quorum> = Arc::new(RaftQuorum::new(&raft, cluster_id, &voters, directory_id));
    tasks.push(tokio::spawn(voters.clone().keep_recorded(handle.clone())));
    let mut apis = controller_api::controller_apis(&handle, &quorum);
    broker_loggers::serve_on_controller(&mut apis, config.node_id, handle.clone());
    let log = raft.metadata_log().clone();
    describe_configs::serve_on_controller(&mut apis, config.clone(), cluster_id, move || log.image());
    let log = raft.metadata_log().clone();
    log_id_api::serve(&mut apis, move || log.id());
    recovery::api::serve_on_controller(&mut apis, raft.clone(), cluster_id.to_owned(), common.clock.clone());
    scrub::serve(&mut apis, raft.clone(), common.clock.now_ms());
    let node = raft.clone();
    let handler = with_codec(move |context, request: RaftRequest| handle_raft_rpc(node.clone(), context, request));
    apis.serve_private(ApiKey::KEDGE_RAFT, Operation::ClusterAction, handler);
    let answering = Arc::new(migration::ControllerNodeApi {
        node_id: config.node_id,
        is_broker: config.process_roles.broker,
        cluster_id: cluster_id.to_owned(),
        files: files(config, &common.zookeeper),
        nodes,
        started_ms: common.clock.now_ms(),
        clock: common.clock.clone(),
        voters: voters.clone(),
        listener_name: listener.name.clone(),
        raft: raft.clone(),
        migration,
        balance: balance::start(config, &handle, common),
    });
    tasks.push(tokio::spawn(answering.clone().warn_if_flag_is_missing()));
    serve_migration_commands(&mut apis, answering.clone());
    apis.report_features(feature_report(config, &raft, quorum));
    let own = registration::own(config, listener, (common.environment.new_id)());
    tasks.extend(crash_detectors::of_voter(config, common, &raft, &voters, &handle));
    let listener = serve(socket, listener, apis, config, common)?;
    recovery::first_start::check(config, cluster_id, &raft, &Connectors::of(common)).await?;
    let connector = &common.security.to_controllers;
    tasks.extend(auto_join::start(config, connector.clone(), &raft, cluster_id, directory_id));
    tokio::spawn(registration::keep_registered(config.clone(), connector.clone(), raft.clone(), voters, own));
    info!(node_id = config.node_id, address = %listener.local_address, "[ControllerServer id={}] started", config.node_id);
    let parts = ControllerParts { raft, handle, answering };
    Ok(RunningController { parts, listener, config: config.clone(), tasks })
}

/// Whether the cluster's metadata log exists. After a restart, a voter that has followed Apache Kafka may know none of its records to be
/// committed.
fn has_log(raft: &RaftNode) -> bool {
    let has_followed_apache_kafka = raft.status().mode != VoterMode::Openraft { generation: 0 };
    has_followed_apache_kafka || raft.metadata_log().image().features.metadata_version.is_some()
}

/// Serves the node API, and passes on the principal and address of each caller.
fn serve_migration_commands(apis: &mut ApiTable, answering: Arc<migration::ControllerNodeApi>) {
    serve_node_api(apis, move |request, context| {
        let answering = answering.clone();
        let issuer = Issuer {
            principal: Some(context.principal.to_string()),
            address: Some(context.client_address.to_string()),
            is_guard_rail: false,
        };
        async move { answering.answer(request, issuer).await }
    });
}

/// What ApiVersions says about features on the controller listener.
fn feature_report(config: &KafkaConfig, raft: &RaftNode, quorum: Arc<dyn Quorum>) -> FeatureReport {
    let log = raft.metadata_log().clone();
    let is_migration_ready = migration::is_enabled(config);
    Box::new(move |response| {
        features::fill(response, &log.image(), log.high_watermark() - 1);
        features::add_kraft_version(response, quorum.kraft_version());
        response.zk_migration_ready = is_migration_ready;
    })
}

/// Keeps the users and ACLs of the controller listener up to date.
fn follow_security(
    common: &Common,
    cluster_id: &str,
    raft: &RaftNode,
    zookeeper: &Arc<ControllerZooKeeper>,
) -> Vec<JoinHandle<()>> {
    let security = ControllerSecurity::new(raft.metadata_log().clone());
    let for_users = security.clone();
    common.security.controller_users.follow(move || for_users.image());
    let may_migrate = migration::is_enabled(&zookeeper.config);
    let mut tasks = Vec::from_iter(common.controller_authorizer.follow(security.clone(), may_migrate));
    let for_sessions = zookeeper.clone();
    let ensemble = CurrentEnsemble::new(MissingChroot::Leave, Arc::new(move || for_sessions.keys()));
    // Another cluster's users and ACLs must never come into force here.
    let own = OwnCluster { connector: common.environment.zookeeper_or(ensemble), cluster_id: cluster_id.to_owned() };
    let reader = SecurityReader::new(Arc::new(common.zookeeper.place.sessions(Arc::new(own))));
    let zookeeper = zookeeper.clone();
    tasks.push(tokio::spawn(security.follow_zookeeper(reader, move || zookeeper.address())));
    tasks
}

pub fn raft_config(config: &KafkaConfig, cluster_id: &str) -> RaftNodeConfig {
    let mut raft_config = RaftNodeConfig::new(
        config.node_id,
        config.controller_quorum_voters.keys().copied(),
        &config.metadata_log_dir,
        cluster_id,
    );
    raft_config.bootstrap_servers.clone_from(&config.controller_quorum_bootstrap_servers);
    raft_config.endpoint = voters::own_endpoint(config);
    raft_config.is_host_guessed = config.is_controller_host_guessed;
    raft_config.snapshot_interval_bytes = config.metadata_log_max_record_bytes_between_snapshots.unsigned_abs();
    raft_config.snapshot_interval_ms = config.metadata_log_max_snapshot_interval_ms;
    raft_config.scrub_interval = u64::try_from(config.kedge_scrub_interval_ms).ok().map(Duration::from_millis);
    raft_config.retention = Retention {
        segment_size_bytes_max: u64::from(config.metadata_log_segment_bytes.unsigned_abs()),
        // A negative size means no limit.
        retention_size_bytes_max: u64::try_from(config.metadata_max_retention_bytes).unwrap_or(u64::MAX),
    };
    raft_config.timeouts = Timeouts::from_kafka(
        settings::millis(config.controller_quorum_election_timeout_ms),
        settings::millis(config.controller_quorum_fetch_timeout_ms),
    );
    raft_config
}
