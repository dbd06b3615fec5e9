//! Starts the broker role of a KRaft node. A ZooKeeper-mode broker reuses most of these steps.

use std::{future::ready, sync::Arc, time::Duration};

use kedge_api::{
    handlers,
    services::{Broker, BrokerParts},
    settings,
};
use kedge_balance::report::{BalanceRequest, BalanceResponse};
use kedge_cluster::{
    controller_link::kraft::KRaftLink,
    isr_peers::IsrPeers,
    lifecycle::{BrokerState, Lifecycle},
    membership::SharedMembership,
    metadata_publisher::Publisher,
    metadata_source::{
        MetadataSource,
        controllers::Controllers,
        log::{LogSource, ObserverConfig},
        log_id_files::LogIdFiles,
    },
};
use kedge_config::{KafkaConfig, ListenerConfig};
use kedge_log::LogManager;
use kedge_metadata_state::{
    Authority, BrokerEpoch, Dialect, Image, MetadataVersion, TimestampMs,
    image::cluster::STATIC_MIN_ISR_FEATURE,
    image::{BrokerRegistration, Endpoint},
    metadata_version::supported_features,
};
use kedge_metadata_store::{Registration, membership::Membership};
use kedge_migration::{
    codes,
    node_api::{MetadataAuthority, NodeDescription, NodeReply, NodeRequest},
    node_report::NodeReport,
    readiness::Problem,
};
use kedge_net::{blocking::elsewhere, connector::SharedConnector, dispatch::ApiTable, listener::RunningListener};
use kedge_protocol::ApiKey;
use kedge_replica::{ImageCell, LinkCell, Linked, Published, ReplicaManager, SourceStamp};
use tokio::{sync::watch, task::JoinHandle};
use tracing::{info, warn};

use super::balance;
use crate::{
    migration::handover,
    node::{
        Common, Environment, description, list_old_clients,
        listeners::{Bound, bind_broker_listeners, serve_clients},
        log_dirs::{add_registered_directory_ids, directory_id},
        report,
    },
    quorum::new_metadata_log::{self, QuorumMatch},
    recovery::{
        self,
        broker_copy::{self, CopyWriter},
    },
    security::authorizer::serve_node_api,
    startup_error::StartupError,
};

/// How long a controller may take to act on an expired session.
const EXPIRY_DELAY: Duration = Duration::from_secs(3);

pub(crate) struct RunningBroker {
    pub(crate) services: Arc<Broker>,
    pub(crate) lifecycle: Arc<Lifecycle>,
    /// Connects to other brokers.
    pub(crate) connector: SharedConnector,
    pub(crate) listeners: Vec<RunningListener>,
    pub(crate) stop: watch::Sender<bool>,
    pub(crate) heartbeats: JoinHandle<()>,
    pub(crate) publisher: JoinHandle<()>,
    pub(crate) copy_writer: CopyWriter,
}

impl RunningBroker {
    /// Waits until no dead broker can be left as the last member of an ISR. Returns false if that takes longer than a session timeout.
    pub(crate) async fn await_isr_peers(&self) -> bool {
        let Broker { broker_id, config, image, .. } = &*self.services;
        let session_timeout_ms = match image.load().stamp.authority {
            Authority::ZooKeeper => config.zookeeper_session_timeout_ms,
            Authority::KRaft => config.broker_session_timeout_ms,
        };
        let listener_name = &config.inter_broker_listener_name;
        let peers = IsrPeers { broker_id: *broker_id, image, connector: &self.connector, listener_name };
        peers.await_alive_or_removed(settings::millis(session_timeout_ms) + EXPIRY_DELAY).await
    }
}

pub(crate) async fn start(
    config: &Arc<KafkaConfig>,
    cluster_id: &str,
    common: &Common,
) -> Result<RunningBroker, StartupError> {
    let logs = open_logs(config, common).await?;
    let controllers = Controllers::of(config);
    let source = LogSource::start(ObserverConfig {
        node_id: config.node_id,
        cluster_id: cluster_id.to_owned(),
        directory_id: directory_id(config)?,
        voters: controllers.clone(),
        log_id_files: Arc::new(log_id_files(config).with_topics_of(&logs)),
        lineage: common.lineage.clone(),
        metrics: common.metadata_metrics.clone(),
        connector: common.security.to_controllers.clone(),
    });
    let link = Arc::new(LinkCell::new(Linked {
        link: Arc::new(KRaftLink::start(
            config.node_id,
            cluster_id.to_owned(),
            controllers,
            source.leader(),
            common.security.to_controllers.clone(),
            settings::millis(config.broker_session_timeout_ms),
            settings::millis(config.request_timeout_ms),
        )),
        broker_epoch: BrokerEpoch { authority: Authority::KRaft, value: BrokerEpoch::UNKNOWN_VALUE },
    }));
    let image = Arc::new(ImageCell::new(Published {
        image: Arc::new(Image::empty(Dialect::kraft(MetadataVersion::LATEST))),
        stamp: SourceStamp { authority: Authority::KRaft, controller_epoch: 0, metadata_offset: -1 },
    }));
    let sockets = bind_broker_listeners(config, common).await?;
    let services = services(config, cluster_id, common, Arc::new(logs), image, link);
    let (is_loaded, mut loaded) = watch::channel(false);
    let membership = SharedMembership::new(Membership::in_kraft_mode(config.node_id, common.incarnation_id));
    let publisher = follow(&services, common, Box::new(source), membership, is_loaded);
    let copy_writer = CopyWriter::start(services.clone(), common.lineage.clone());
    let registration_timeout = settings::millis(config.initial_broker_registration_timeout_ms);
    let lifecycle = lifecycle(config, &services, registration_timeout);
    let own = registration(config, common, &sockets, services.replicas.logs());
    let quorum_match = new_metadata_log::check_broker(config.node_id, &lifecycle).await?;
    lifecycle.register(&own).await?;
    if quorum_match == QuorumMatch::Confirmed {
        add_registered_directory_ids(services.replicas.logs())?;
    }
    lifecycle.catch_up().await;
    // The first image opens this broker's partitions. Only then may the broker ask to be unfenced.
    let _ = loaded.wait_for(|loaded| *loaded).await;
    services.replicas.start_background();
    let mut listeners = Vec::new();
    let started_ms = common.clock.now_ms();
    let is_listed = when_listed(&services, loaded);
    for (listener, socket) in sockets {
        let mut apis = handlers::broker_apis(&services);
        serve_description(&mut apis, &services, common, started_ms);
        recovery::api::serve_on_broker(&mut apis, services.clone(), common);
        apis.hold_until(is_listed.clone(), [ApiKey::KEDGE_NODE]);
        listeners.push(serve_clients(socket, listener, apis, config, common)?);
    }
    lifecycle.unfence().await;
    let (stop, heartbeats) = stay_alive(&lifecycle);
    let connector = common.security.to_brokers.clone();
    Ok(RunningBroker { services, lifecycle, connector, listeners, stop, heartbeats, publisher, copy_writer })
}

/// What the log directories say about the metadata log that this broker has followed.
pub(crate) fn log_id_files(config: &KafkaConfig) -> LogIdFiles {
    LogIdFiles::read(&config.log_dirs).with_position(broker_copy::position(&config.log_dirs))
}

/// Becomes true when the broker has applied its first metadata and is unfenced in it. Clients must wait until then: librdkafka forgets a
/// broker that a Metadata response omits, even the one that sent it.
pub(crate) fn when_listed(services: &Broker, mut loaded: watch::Receiver<bool>) -> watch::Receiver<bool> {
    let (sender, receiver) = watch::channel(false);
    let broker_id = services.broker_id;
    let mut images = services.image.subscribe();
    tokio::spawn(async move {
        let is_listed = |it: &Published| it.image.cluster.brokers.get(&broker_id).is_some_and(|own| !own.fenced);
        if loaded.wait_for(|loaded| *loaded).await.is_ok() && images.wait_for(is_listed).await.is_ok() {
            sender.send_replace(true);
        }
    });
    receiver
}

/// Creates the services that the request handlers use, in either mode.
pub(crate) fn services(
    config: &Arc<KafkaConfig>,
    cluster_id: &str,
    common: &Common,
    logs: Arc<LogManager>,
    image: Arc<ImageCell>,
    link: Arc<LinkCell>,
) -> Arc<Broker> {
    let (connector, clock) = (common.security.to_brokers.clone(), common.clock.clone());
    let known = image.clone();
    common.security.broker_users.follow(move || Some(known.load().image));
    let replicas =
        ReplicaManager::new(config.clone(), logs, image.clone(), link.clone(), connector.clone(), clock.clone());
    let (config, cluster_id, quotas, new_id) =
        (config.clone(), cluster_id.to_owned(), common.quotas.clone(), common.environment.new_id);
    Broker::new(BrokerParts { config, cluster_id, image, link, replicas, quotas, connector, new_id, clock })
}

/// Publishes the metadata from `source` for the life of the node. Sets `is_loaded` when the broker has applied its first metadata.
pub(crate) fn follow(
    services: &Broker,
    common: &Common,
    source: Box<dyn MetadataSource>,
    membership: SharedMembership,
    is_loaded: watch::Sender<bool>,
) -> JoinHandle<()> {
    let publisher = Publisher {
        metrics: common.metadata_metrics.clone(),
        broker_id: services.broker_id,
        membership,
        image: services.image.clone(),
        replicas: services.replicas.clone(),
        groups: services.groups.clone(),
        transactions: services.transactions.clone(),
        share_states: services.share_states.clone(),
        authorizer: common.broker_authorizer.0.clone(),
        quotas: services.quotas.clone(),
        is_loaded,
        fault: common.metadata_fault.clone(),
        caught_up_at: common.caught_up_at.clone(),
    };
    tokio::spawn(publisher.follow(common.secret_changes.watch(source)))
}

/// Serves the node API of a broker with `process.roles`. It only reports on itself, and refuses the migration commands.
fn serve_description(apis: &mut ApiTable, services: &Arc<Broker>, common: &Common, started_ms: TimestampMs) {
    let (services, census, fault) = (services.clone(), common.broker_census.clone(), common.metadata_fault.subscribe());
    serve_node_api(apis, move |request, context| {
        ready(match request {
            NodeRequest::Describe => NodeReply::Described(Box::new(describe(&services, started_ms))),
            NodeRequest::Report => {
                let (image, fault) = (services.image.load().image, fault.borrow().clone());
                NodeReply::Report(Box::new(NodeReport {
                    voters: services.config.controller_quorum_voters.clone(),
                    bootstrap_controllers: services.config.controller_quorum_bootstrap_servers.clone(),
                    ..report::of_broker(&services.replicas, &image, &context.listener_name, fault.as_ref())
                }))
            }
            NodeRequest::Partitions => report::partitions(&services.image.load().image),
            NodeRequest::Census => NodeReply::Census { clients: list_old_clients(&census) },
            NodeRequest::HandoverBroker => handover::broker_facts(
                &services.config,
                &services.image.load().image,
                services.replicas.logs(),
                &census,
            ),
            NodeRequest::Balance(BalanceRequest::Traffic) => NodeReply::Balance(balance::traffic(&services.replicas)),
            NodeRequest::Balance(BalanceRequest::Logs) => {
                NodeReply::Balance(BalanceResponse::Logs(services.replicas.count_logs()))
            }
            _ => {
                let place = format!("broker {} runs in KRaft mode (process.roles is set)", services.broker_id);
                NodeReply::refused(&Problem::new(codes::WRONG_ROLE, [place]))
            }
        })
    });
}

fn describe(services: &Broker, started_ms: TimestampMs) -> NodeDescription {
    NodeDescription {
        is_broker: true,
        is_controller: services.config.process_roles.controller,
        authority: Some(MetadataAuthority::KRaft),
        is_armed: true,
        is_kraft_only: true,
        meta_properties_v1: services.config.log_dirs.len(),
        old_listener_lines: services.config.old_listener_lines.clone(),
        metadata_offset: services.image.load().stamp.metadata_offset,
        ..description(services.broker_id, &services.cluster_id, started_ms)
    }
}

/// Creates the lifecycle of a broker that has not registered yet, in either mode.
pub(crate) fn lifecycle(config: &KafkaConfig, services: &Broker, registration_timeout: Duration) -> Arc<Lifecycle> {
    Arc::new(Lifecycle {
        link: services.link.clone(),
        image: services.image.clone(),
        heartbeat_interval: settings::millis(config.broker_heartbeat_interval_ms),
        registration_timeout,
        state: watch::Sender::new(BrokerState::NotRunning),
        replicas: services.replicas.clone(),
    })
}

/// Starts the heartbeat task. The returned sender stops it.
pub(crate) fn stay_alive(lifecycle: &Arc<Lifecycle>) -> (watch::Sender<bool>, JoinHandle<()>) {
    let (stop, stopping) = watch::channel(false);
    let lifecycle = lifecycle.clone();
    (stop, tokio::spawn(async move { lifecycle.stay_alive(stopping).await }))
}

/// Opens the logs on a separate thread: recovery after a crash may take minutes, and the process must handle signals meanwhile.
pub(crate) async fn open_logs(config: &KafkaConfig, common: &Common) -> Result<LogManager, StartupError> {
    let (settings, clock) = (settings::log_manager(config), common.clock.clone());
    let Environment { file_system, new_id, .. } = common.environment.clone();
    let open = move || LogManager::open(settings, file_system, clock, Box::new(new_id));
    let (logs, report) = elsewhere(open).await.expect("opening logs does not panic")?;
    for (dir, problem) in &report.offline_dirs {
        warn!(dir = %dir.display(), problem, "[LogManager] log directory is offline");
    }
    info!(
        partitions = report.partitions_count,
        segments_scanned = report.segments_scanned,
        bytes_truncated = report.bytes_truncated,
        "[LogManager] logs opened"
    );
    Ok(logs)
}

/// This broker's registration. It has the advertised listeners, with the bound port wherever port 0 is configured.
pub(crate) fn registration(
    config: &KafkaConfig,
    common: &Common,
    sockets: &[(&ListenerConfig, Bound)],
    logs: &LogManager,
) -> Registration {
    let listeners = config.advertised_listeners.iter().map(|advertised| {
        let bound = sockets.iter().find(|(listener, _)| listener.name == advertised.name);
        let bound_port = bound.and_then(|(_, socket)| socket.local_address().ok()).map(|address| address.port());
        Endpoint {
            listener_name: advertised.name.clone(),
            host: advertised.host.clone(),
            port: if advertised.port == 0 { bound_port.unwrap_or(0) } else { advertised.port },
            security_protocol: advertised.security_protocol as i16,
        }
    });
    let mut features = supported_features();
    features
        .insert(STATIC_MIN_ISR_FEATURE.to_owned(), (0, i16::try_from(config.min_insync_replicas).unwrap_or(i16::MAX)));
    Registration {
        broker: BrokerRegistration {
            broker_id: config.node_id,
            broker_epoch: BrokerEpoch::UNKNOWN_VALUE,
            incarnation_id: common.incarnation_id,
            listeners: listeners.collect(),
            features,
            rack: config.broker_rack.clone(),
            fenced: true,
            in_controlled_shutdown: false,
            is_migrating_zk_broker: false,
            directories: logs.online_directories(),
            cordoned_directories: None,
        },
        jmx_port: -1,
        previous_broker_epoch: logs.previous_broker_epoch(),
    }
}
