//! A broker as `kedge server` puts it together, in a process of its own.

use std::{
    fs,
    sync::{Arc, OnceLock},
    time::Duration,
};

use kedge_api::{
    handlers::broker_apis,
    services::{Broker, BrokerParts},
    settings,
};
use kedge_cluster::{
    controller_link::kraft::KRaftLink,
    lifecycle::{BrokerState, Lifecycle},
    membership::SharedMembership,
    metadata_publisher::Publisher,
};
use kedge_config::KafkaConfig;
use kedge_log::{LogError, LogManager, MetaProperties, OsFileSystem};
use kedge_metadata_state::{
    Authority, BrokerEpoch, BrokerId, Dialect, Image, MetadataVersion,
    image::cluster::STATIC_MIN_ISR_FEATURE,
    image::{BrokerRegistration, Endpoint},
    metadata_version::supported_features,
};
use kedge_metadata_store::{Registration, membership::Membership};
use kedge_replica::{ImageCell, LinkCell, Linked, Published, ReplicaManager, SourceStamp};
use tokio::sync::watch;

use crate::{
    process::Process,
    quorum::{Agreed, Following},
    site::{CLUSTER_ID, PLAINTEXT_PORT, Site, address, ip, new_id},
};

/// Longer than any world.
const NEVER: Duration = Duration::from_secs(3_600);

/// Why a process has ended by itself.
#[derive(Clone, Debug)]
pub(crate) enum Exit {
    /// It was told to stop.
    Stopped,
    StartFailed(String),
    /// Its last log directory has failed.
    StorageLost,
}

impl Exit {
    /// Without paths, which differ from run to run.
    pub(crate) fn name(&self) -> &'static str {
        match self {
            Exit::Stopped => "stopped",
            Exit::StartFailed(_) => "start failed",
            Exit::StorageLost => "storage lost",
        }
    }
}

/// How far a broker's process has come.
#[derive(Default)]
pub(crate) struct Status {
    services: OnceLock<Arc<Broker>>,
    is_told_to_stop: watch::Sender<bool>,
    exit: OnceLock<Exit>,
}

impl Status {
    pub(crate) fn started(&self, services: Arc<Broker>) {
        self.services.get_or_init(|| services);
    }

    /// None while it starts.
    pub(crate) fn services(&self) -> Option<&Arc<Broker>> {
        self.services.get()
    }

    pub(crate) fn is_serving(&self) -> bool {
        self.services().is_some_and(|services| !services.replicas.logs().has_offline_dir())
            && !*self.is_told_to_stop.borrow()
    }

    pub(crate) fn tell_to_stop(&self) {
        self.is_told_to_stop.send_replace(true);
    }

    pub(crate) async fn until_told_to_stop(&self) {
        let _ = self.is_told_to_stop.subscribe().wait_for(|is_told| *is_told).await;
    }

    pub(crate) fn exit(&self, exit: Exit) {
        self.exit.get_or_init(|| exit);
    }

    pub(crate) fn exited(&self) -> Option<Exit> {
        self.exit.get().cloned()
    }
}

/// Starts a broker on whatever files it has.
pub(crate) fn start(broker_id: BrokerId, site: &Arc<Site>, agreed: &Agreed, now: Duration) -> (Process, Arc<Status>) {
    let process = Process::start(site, now);
    let status = Arc::new(Status::default());
    process.within(|| {
        let config = Arc::new(site.config(broker_id));
        let services = match services(&config, site, agreed) {
            Ok(services) => services,
            Err(problem) => return status.exit(Exit::StartFailed(problem.to_string())),
        };
        let own = registration(broker_id, services.replicas.logs());
        tokio::spawn(live(services.clone(), site.clone(), agreed.clone(), own, status.clone()));
        status.started(services);
    });
    (process, status)
}

fn services(config: &Arc<KafkaConfig>, site: &Arc<Site>, agreed: &Agreed) -> Result<Arc<Broker>, LogError> {
    let broker_id = config.node_id;
    format(config);
    let (files, clock) = (site.file_system(broker_id), site.clock.clone());
    let (logs, _) = LogManager::open(settings::log_manager(config), files, clock.clone(), Box::new(new_id))?;
    let connector = site.network.connector(ip(broker_id));
    let link = Arc::new(LinkCell::new(Linked {
        link: Arc::new(KRaftLink::start(
            broker_id,
            CLUSTER_ID.to_owned(),
            config.controller_quorum_voters.clone().into(),
            agreed.leader.subscribe(),
            connector.clone(),
            settings::millis(config.broker_session_timeout_ms),
            settings::millis(config.request_timeout_ms),
        )),
        broker_epoch: BrokerEpoch { authority: Authority::KRaft, value: BrokerEpoch::UNKNOWN_VALUE },
    }));
    let image = Arc::new(ImageCell::new(Published {
        image: Arc::new(Image::empty(Dialect::kraft(MetadataVersion::LATEST))),
        stamp: SourceStamp { authority: Authority::KRaft, controller_epoch: 0, metadata_offset: -1 },
    }));
    let replicas = ReplicaManager::new(
        config.clone(),
        Arc::new(logs),
        image.clone(),
        link.clone(),
        connector.clone(),
        clock.clone(),
    );
    let (config, cluster_id, quotas) = (config.clone(), CLUSTER_ID.to_owned(), settings::quotas(config));
    Ok(Broker::new(BrokerParts { config, cluster_id, image, link, replicas, quotas, connector, new_id, clock }))
}

/// As `kedge storage format` does, once.
fn format(config: &KafkaConfig) {
    let directory = &config.log_dirs[0];
    if !directory.is_dir() {
        fs::create_dir_all(directory).expect("a directory");
        let properties = MetaProperties {
            format_version: 1,
            cluster_id: Some(CLUSTER_ID.to_owned()),
            node_id: Some(config.node_id),
            directory_id: Some(new_id()),
        };
        properties.write(&OsFileSystem, directory).expect("meta.properties");
    }
}

fn registration(broker_id: BrokerId, logs: &LogManager) -> Registration {
    let own = address(broker_id, PLAINTEXT_PORT);
    let (listener_name, host) = ("PLAINTEXT".to_owned(), own.ip().to_string());
    let broker = BrokerRegistration {
        broker_id,
        broker_epoch: BrokerEpoch::UNKNOWN_VALUE,
        incarnation_id: new_id(),
        listeners: vec![Endpoint { listener_name, host, port: own.port(), security_protocol: 0 }],
        features: supported_features().into_iter().chain([(STATIC_MIN_ISR_FEATURE.to_owned(), (0, 2))]).collect(),
        rack: None,
        fenced: true,
        in_controlled_shutdown: false,
        is_migrating_zk_broker: false,
        cordoned_directories: None,
        directories: logs.online_directories(),
    };
    Registration { broker, jmx_port: -1, previous_broker_epoch: logs.previous_broker_epoch() }
}

/// The start of a broker on a quorum, and its life.
async fn live(services: Arc<Broker>, site: Arc<Site>, agreed: Agreed, own: Registration, status: Arc<Status>) {
    let (is_loaded, mut loaded) = watch::channel(false);
    let publisher = Publisher {
        metrics: Arc::default(),
        broker_id: services.broker_id,
        membership: SharedMembership::new(Membership::in_kraft_mode(services.broker_id, own.broker.incarnation_id)),
        image: services.image.clone(),
        replicas: services.replicas.clone(),
        groups: services.groups.clone(),
        transactions: services.transactions.clone(),
        share_states: services.share_states.clone(),
        authorizer: None,
        quotas: services.quotas.clone(),
        is_loaded,
        fault: watch::Sender::new(None),
        caught_up_at: watch::Sender::new(tokio::time::Instant::now()),
    };
    let source = Following::start(services.broker_id, site.clone(), agreed).await;
    let publisher = tokio::spawn(publisher.follow(Box::new(source)));
    let lifecycle = Lifecycle {
        link: services.link.clone(),
        image: services.image.clone(),
        heartbeat_interval: settings::millis(services.config.broker_heartbeat_interval_ms),
        registration_timeout: NEVER,
        state: watch::Sender::new(BrokerState::NotRunning),
        replicas: services.replicas.clone(),
    };
    lifecycle.register(&own).await.expect("it may register");
    lifecycle.catch_up().await;
    let _ = loaded.wait_for(|loaded| *loaded).await;
    services.replicas.start_background();
    let at = address(services.broker_id, PLAINTEXT_PORT);
    let _listener = site.listen("PLAINTEXT", at, broker_apis(&services), &services.config);
    lifecycle.unfence().await;
    let (_stop, stopping) = watch::channel(false);
    tokio::select! {
        biased;
        () = status.until_told_to_stop() => {}
        () = lifecycle.stay_alive(stopping) => {}
    }
    lifecycle.shut_down(settings::controlled_shutdown_timeout(&services.config)).await;
    publisher.abort();
    services.replicas.shutdown().await;
    status.exit(Exit::Stopped);
}
