//! A node without `process.roles`: a broker in ZooKeeper mode, which may have the migration settings, or may already follow the quorum.
//! Begin with [`start`].
//!
//! - `boot` chooses its metadata source, and `source_file` stores that choice. `switch_rules` checks a change of source.
//! - `address` knows which ZooKeeper it uses, and `connection` opens and closes that connection.
//! - `admission` performs its first registration. `session` manages its ZooKeeper sessions, and decides when it may campaign.
//! - `first_topics` keeps clients waiting until the controller has listed the topics.
//! - `node` answers the node API: it describes the node, accepts the migration settings and takes the controller role in a rollback.
//! - `added_controller` runs a voter in the same process, `role_commands` adds and removes it, `voter_directory` has its files, and
//!   `discovery` finds such a quorum at startup.
//! - `stored_roles` and `leaving` serve the commands that work on the directories of a stopped node.

mod added_controller;
mod address;
mod admission;
mod boot;
mod cluster;
mod connection;
mod discovery;
mod finalized_log;
mod first_topics;
mod former;
pub mod leaving;
mod migration_settings;
mod node;
mod role_commands;
mod session;
mod source_file;
mod stored_roles;
mod switch_rules;
mod voter_directory;

use std::{collections::BTreeMap, sync::Arc, time::Duration};

pub(crate) use self::boot::broker_id;
use async_trait::async_trait;
use kedge_api::{handlers, services::Broker, settings};
use kedge_cluster::{
    controller_link::zookeeper::{ZooKeeperLink, ZooKeeperLinkConfig},
    membership::SharedMembership,
    metadata_source::{
        MetadataSource,
        join::Joiner,
        rpc::{HostedReplicas, RpcInlet, RpcSource, TopicsInZooKeeper},
        switch::{LogWitness, QuorumSide, SwitchParts, SwitchProgress, SwitchingSource, ZooKeeperSide as _},
    },
    peers::{Peers, Predecessor},
    zookeeper_apis::{SERVED_FIRST, serve_zookeeper_apis},
};
use kedge_config::KafkaConfig;
use kedge_controller_shell::{
    api as controller_api,
    push::{BrokerPush, DeletionFeedback},
    runtime::{self as controller_runtime, ControllerConfig, ControllerHandle},
};
use kedge_log::{LogManager, MetaProperties, OsFileSystem};
use kedge_metadata_state::{
    Authority, BrokerEpoch, BrokerId, Dialect, Image, MetadataVersion,
    image::{ConfigResource, SecurityImage},
};
use kedge_metadata_store::{
    EntityConfigs, Member, MemberError, Registration, StoredTopicId,
    membership::{Membership, Process},
    planted::{PlantedBug, has_bug},
};
use kedge_protocol::Uuid;
use kedge_replica::{
    ImageCell, LinkCell, Linked, Published, SourceStamp,
    link::{ControllerLink, NoLink},
};
use kedge_zookeeper::{Ensemble, ZooKeeperMember, ZooKeeperStore};
use parking_lot::Mutex;
use tokio::{sync::watch, task::JoinHandle, time::timeout};
use tracing::warn;

use self::{
    added_controller::AddedController,
    address::ZooKeeperAddress,
    admission::{Admission, create_znode_when_needed},
    boot::ZooKeeperWitness,
    cluster::OnDisk,
    connection::ZooKeeperConnection,
    discovery::Discovery,
    former::NotedSessions,
    migration_settings::MigrationSettings,
    node::NodeServices,
    session::{CandidateStore, Sessions},
    source_file::SourceFiles,
    switch_rules::Rules,
};
pub use self::{added_controller::adopt_added_controller, stored_roles::stored_roles};
use crate::{
    migration::{
        announcements::Announcer,
        current_ensemble::{CurrentEnsemble, MissingChroot},
    },
    node::{
        Common,
        listeners::{bind_broker_listeners, serve_clients},
    },
    quorum::voters::KnownControllers,
    recovery::{self, broker_copy::CopyWriter},
    roles::{
        balance,
        broker::{
            RunningBroker, follow, lifecycle, log_id_files, open_logs, registration, services, stay_alive, when_listed,
        },
        controller::CurrentController,
        crash_detectors,
    },
    security::node_keys,
    startup_error::StartupError,
};

/// The pause before a failed ZooKeeper operation is retried.
const ZOOKEEPER_BACKOFF: Duration = Duration::from_secs(1);
/// How long a startup may wait before it logs a warning.
const SILENCE: Duration = Duration::from_secs(15);

/// Reads topic IDs and configs through the broker's own ZooKeeper session.
struct MemberTopics(Arc<dyn Member>);

#[async_trait]
impl TopicsInZooKeeper for MemberTopics {
    async fn configs(&self, resources: Vec<ConfigResource>) -> Result<Vec<EntityConfigs>, MemberError> {
        self.0.configs(resources).await
    }

    async fn ids(&self, topic_names: Vec<String>) -> Result<BTreeMap<String, StoredTopicId>, MemberError> {
        self.0.topic_ids(topic_names).await
    }
}

/// The parts that only a node without `process.roles` has.
pub(crate) struct ZooKeeperParts {
    /// This broker's ZooKeeper-mode controller, whether or not it is the active one.
    pub(crate) controller: ControllerHandle,
    added_controller: Arc<AddedController>,
    migration: Arc<MigrationSettings>,
    sessions: Arc<Sessions>,
    tasks: Vec<JoinHandle<()>>,
}

impl ZooKeeperParts {
    /// The voters of the broker's migration settings, which can arrive while it runs.
    pub(crate) fn known_controllers(&self) -> KnownControllers {
        let migration = self.migration.clone();
        Arc::new(move || {
            (boot::voters(&migration.config, &migration.files).into_values().collect(), migration.connector())
        })
    }

    /// Closes the sessions, so that the ephemeral registration is deleted now instead of at session expiry. The broker's voter stops last.
    pub(crate) async fn stop(self) {
        self.tasks.iter().for_each(JoinHandle::abort);
        self.controller.expect_stop();
        self.sessions.close().await;
        self.added_controller.shut_down().await;
    }
}

/// What the startup has determined, and the shared state from which the rest of the broker is built.
struct BootState {
    sessions: Arc<Sessions>,
    address: Arc<ZooKeeperAddress>,
    member: Arc<ZooKeeperMember>,
    files: Arc<SourceFiles>,
    cluster_id: String,
    logs: Arc<LogManager>,
    predecessor: Option<Predecessor>,
    migration: Arc<MigrationSettings>,
    added_controller: Arc<AddedController>,
    /// The metadata source at boot.
    authority: Authority,
    membership: SharedMembership,
    /// A reader that has reached the end of the metadata log, if the node boots from that log.
    log: Option<LogWitness>,
    link: Arc<LinkCell>,
    image: Arc<ImageCell>,
}

/// This broker's ZooKeeper-mode controller, and its link to whichever broker is the active controller.
struct EmbeddedController {
    controller: ControllerHandle,
    store: Arc<CandidateStore>,
    link: Arc<ZooKeeperLink>,
}

/// The running metadata source and its tasks.
struct Following {
    inlet: RpcInlet,
    progress: Arc<SwitchProgress>,
    publisher: JoinHandle<()>,
    peers: JoinHandle<()>,
    /// True once the first image is published and the oldest peer version is known.
    loaded: watch::Receiver<bool>,
}

impl BootState {
    async fn gather(config: &Arc<KafkaConfig>, common: &Common) -> Result<BootState, StartupError> {
        let connect = config.zookeeper_connect.clone().expect("checked when the configuration was read");
        let disk = OnDisk::read(config)?;
        let files = Arc::new(SourceFiles::read(&config.log_dirs, disk.cluster_id())?);
        let address = Arc::new(ZooKeeperAddress::new(connect, files.clone()));
        let added_controller = Arc::new(AddedController::new(config.clone(), common.clone(), files.clone()));
        if let Some(cluster_id) = disk.cluster_id() {
            // Start the voter before the quorum is asked. Otherwise, after a full cluster stop, all brokers would wait for each other.
            added_controller.start_if_voter(cluster_id).await?;
        }
        let voters = boot::voters(config, &files);
        let followed_log = files.present().is_some_and(|remembered| remembered.follows_log);
        let source_files = files.clone();
        let log_id_files = Arc::new(log_id_files(config).unless(move || !source_files.is_final()));
        let new_settings = |cluster_id: &str, directory_id| {
            let migration = MigrationSettings {
                config: config.clone(),
                security: common.security.clone(),
                cluster_id: cluster_id.to_owned(),
                directory_id,
                files: files.clone(),
                log_id_files: log_id_files.clone(),
                lineage: common.lineage.clone(),
                metrics: common.metadata_metrics.clone(),
                quorum: watch::Sender::new(None),
            };
            if !voters.is_empty() {
                migration.connect(voters.clone());
            }
            Arc::new(migration)
        };
        let known = disk.cluster_id().zip(disk.directory_id());
        let known = known.map(|(cluster_id, directory_id)| new_settings(cluster_id, directory_id));
        let mut log = known.as_deref().and_then(MigrationSettings::witness);
        let is_final = match &mut log {
            Some(log) => boot::is_final(log, followed_log).await,
            None => false,
        };

        let keys = &common.zookeeper;
        let founding = || common.environment.zookeeper_or(keys.ensemble());
        let founding = disk.may_begin_a_cluster().then(founding);
        let ensemble = common.environment.zookeeper_or(current_ensemble(common, &address));
        let sessions = Arc::new(Sessions::new(ensemble.clone(), founding));
        if is_final {
            sessions.close().await;
        }
        let noted = Arc::new(NotedSessions::read(&config.log_dirs, sessions.clone()));
        // Only the member reads and writes ACLs, so a controller election never waits for the ensemble that stores them.
        let with_acls = Arc::new(keys.place.sessions(noted.clone()));
        let member =
            Arc::new(ZooKeeperMember::open_after(with_acls, noted.former(), disk.cluster_id().map(str::to_owned)));
        let cluster_id = match disk.cluster_id() {
            Some(stored) if is_final || followed_log => stored.to_owned(),
            _ => {
                let connect = address.get();
                let root = Ensemble { connect: cluster::hosts_of(&connect).to_owned(), ..keys.place.tree.clone() };
                cluster::cluster_id(config, &connect, &*member, &disk, &root, &common.environment).await?
            }
        };
        let logs = Arc::new(open_logs(config, common).await?);
        let predecessor = Predecessor::find(&logs);
        write_meta_properties(&logs, config.node_id, &cluster_id, !voters.is_empty())?;
        noted.own();
        files.repair();
        let first_directory_id = logs.online_directories().first().copied().unwrap_or(Uuid::ZERO);
        let migration = known.unwrap_or_else(|| new_settings(&cluster_id, first_directory_id));
        log = log.or_else(|| migration.witness());
        let discovery = Discovery { ensemble, logs: &logs, migration: &migration, controller: &added_controller };
        let zookeeper = ZooKeeperWitness { member: &*member, sessions: &sessions, address: &address };
        let authority = match is_final {
            true => Authority::KRaft,
            false => boot::decide(config, &cluster_id, &zookeeper, &disk, followed_log, &mut log, &discovery).await?,
        };
        if followed_log != (authority == Authority::KRaft) {
            // The source changed while this broker was down. The next start may have only one of the two stores to ask.
            files.remember_authority(&cluster_id, authority);
        }
        sessions.belong_to(&cluster_id, !followed_log).await;
        let (link, image) = first_link_and_image(config, authority, &migration.quorum, &*member).await;
        let process = Process {
            broker_id: config.node_id,
            incarnation_id: common.incarnation_id,
            was_clean: logs.dirs().iter().all(|dir| dir.clean_shutdown),
            controller_grace_ms: 2 * i64::from(config.zookeeper_session_timeout_ms),
        };
        Ok(BootState {
            sessions,
            address,
            member,
            files,
            cluster_id,
            logs,
            predecessor,
            migration,
            added_controller,
            authority,
            membership: SharedMembership::new(Membership::new(process, authority)),
            log,
            link,
            image,
        })
    }

    /// See [`first_topics`]. The first image from the metadata log has all topics.
    fn when_topics_are_known(&self, inlet: &RpcInlet, loaded: watch::Receiver<bool>) -> watch::Receiver<bool> {
        if self.authority == Authority::KRaft {
            return loaded;
        }
        let member = self.member.clone();
        first_topics::when_known(loaded, inlet.listed_topics(), move || {
            let member = member.clone();
            async move { member.topic_names().await }
        })
    }

    /// Starts this broker's ZooKeeper-mode controller, which becomes active when it wins the election.
    fn start_controller(&self, config: &Arc<KafkaConfig>, common: &Common) -> EmbeddedController {
        let feedback = Arc::new(DeletionFeedback::default());
        let push = BrokerPush::new(common.push_config(config), feedback.events());
        let image = self.image.clone();
        let known_ids = move |name: &str| image.load().image.topics.by_name.get(name).copied();
        let store = ZooKeeperStore::open_knowing(self.sessions.clone(), Arc::new(known_ids));
        let store = Arc::new(CandidateStore::new(store, self.image.clone(), self.membership.clone()));
        let controller_settings = settings::controller_settings(config, &self.cluster_id);
        let controller = controller_runtime::start(ControllerConfig {
            store: store.clone(),
            node_id: config.node_id,
            settings: controller_settings.clone(),
            rebalance_interval: Duration::from_secs(config.leader_imbalance_check_interval_seconds.unsigned_abs()),
            max_idle_interval: settings::millis(config.metadata_max_idle_interval_ms),
            clock: common.clock.clone(),
            metrics: common.controller_metrics.clone(),
            random: (common.environment.new_random)(),
            listener: Arc::new(push),
        });
        feedback.attach(controller.clone());
        let link = Arc::new(ZooKeeperLink::new(ZooKeeperLinkConfig {
            broker_id: config.node_id,
            member: self.member.clone(),
            image: self.image.clone(),
            inter_broker_listener_name: config.inter_broker_listener_name.clone(),
            connector: common.security.to_brokers.clone(),
            controller_apis: Arc::new(controller_api::zookeeper_admin_apis(&controller)),
            controller: controller.clone(),
            settings: controller_settings,
            request_timeout: settings::millis(config.request_timeout_ms),
            shutdown_tries_max: config.controlled_shutdown_max_retries.unsigned_abs(),
            shutdown_backoff: settings::controlled_shutdown_backoff(config),
            clock: common.clock.clone(),
        }));
        store.follow_controller_znode(link.tree());
        if self.authority == Authority::ZooKeeper {
            let broker_epoch = self.link.load().broker_epoch;
            self.link.store(Linked { link: link.clone(), broker_epoch });
        }
        EmbeddedController { controller, store, link }
    }

    /// Starts to read metadata from the current source, and to watch for a switch to the other one.
    async fn follow(&mut self, services: &Arc<Broker>, embedded: &EmbeddedController, common: &Common) -> Following {
        let (broker_id, authorizer) = (services.broker_id, &common.broker_authorizer);
        let topics: Arc<dyn TopicsInZooKeeper> = Arc::new(MemberTopics(self.member.clone()));
        let base = self.image.load().image;
        if self.authority == Authority::ZooKeeper {
            // Load the ACLs now, because the controller's first request is authorized too.
            authorizer.begin_with(&base);
        }
        let (pushes, inlet) = RpcSource::start(broker_id, &base, self.link.clone(), Some(topics));
        let connection = Arc::new(ZooKeeperConnection {
            link: embedded.link.clone(),
            member: self.member.clone(),
            cell: self.link.clone(),
            inlet: inlet.clone(),
            sessions: self.sessions.clone(),
            address: self.address.clone(),
            membership: self.membership.clone(),
            following: Mutex::default(),
            files: self.files.clone(),
            cluster_id: self.cluster_id.clone(),
        });
        let progress = Arc::new(SwitchProgress::default());
        let (files, cluster_id) = (self.files.clone(), self.cluster_id.clone());
        let (is_loaded, loaded) = watch::channel(false);
        let parts = SwitchParts {
            membership: self.membership.clone(),
            image: self.image.clone(),
            link: self.link.clone(),
            inlet: inlet.clone(),
            tree: connection.clone(),
            quorum: self.migration.quorum.subscribe(),
            rules: Arc::new(Rules { broker_id, logs: self.logs.clone() }),
            remember: Arc::new(move |authority| files.remember_authority(&cluster_id, authority)),
            progress: progress.clone(),
        };
        let source = match self.authority {
            Authority::ZooKeeper => SwitchingSource::on_zookeeper(parts, pushes),
            Authority::KRaft => {
                let _ = Box::new(pushes).stop().await;
                SwitchingSource::on_log(parts, self.log.take().expect("a node boots from a log that it has read"))
            }
        };
        self.log = None;
        let publisher = follow(services, common, Box::new(source), self.membership.clone(), is_loaded);
        connection.follow_again().await;
        let peers = Peers {
            broker_id,
            predecessor: self.predecessor.take(),
            image: self.image.clone(),
            member: self.member.clone(),
            inlet: inlet.clone(),
            connector: common.security.to_brokers.clone(),
            listener_name: services.config.inter_broker_listener_name.clone(),
            clock: common.clock.clone(),
        };
        let (is_ready, ready) = watch::channel(false);
        let peers = tokio::spawn(peers.run(loaded, is_ready));
        Following { inlet, progress, publisher, peers, loaded: ready }
    }

    /// Starts the task that reads the znodes of topics whose committed offsets have another topic ID.
    fn resolve_doubtful_offsets(&self, services: &Broker) -> JoinHandle<()> {
        let member = self.member.clone();
        let read_znodes = move |topic_names| {
            let member = member.clone();
            async move { member.topic_ids(topic_names).await }
        };
        tokio::spawn(services.groups.clone().resolve_doubts(self.image.clone(), read_znodes))
    }

    /// Starts the tasks that register this process with ZooKeeper and the quorum. Each acts when its [`Membership`] allows it.
    fn stay_registered(
        &self,
        embedded: &EmbeddedController,
        registration: &Registration,
        progress: Arc<SwitchProgress>,
        heartbeat_interval: Duration,
    ) -> Vec<JoinHandle<()>> {
        let znode = {
            let membership = self.membership.clone();
            let zookeeper = embedded.link.clone();
            let link = self.link.clone();
            let registration = registration.clone();
            move || create_znode_when_needed(membership.clone(), zookeeper.clone(), link.clone(), registration.clone())
        };
        let joiner = Joiner {
            membership: self.membership.clone(),
            link: self.link.clone(),
            quorum: self.migration.quorum.subscribe(),
            registration: registration.clone(),
            progress,
            heartbeat_interval,
        };
        let announcer = Announcer {
            cluster_id: self.cluster_id.clone(),
            registration: registration.clone(),
            connector: self.migration.connector(),
            voters: boot::voters(&self.migration.config, &self.files),
        };
        vec![
            tokio::spawn(self.sessions.clone().whenever_open(znode)),
            tokio::spawn(joiner.run()),
            tokio::spawn(announcer.run(self.membership.clone())),
        ]
    }
}

/// The broker's link and image until its metadata source provides the first ones.
async fn first_link_and_image(
    config: &KafkaConfig,
    authority: Authority,
    quorum: &watch::Sender<Option<QuorumSide>>,
    member: &dyn Member,
) -> (Arc<LinkCell>, Arc<ImageCell>) {
    let (dialect, link): (Dialect, Arc<dyn ControllerLink>) = match (authority, quorum.borrow().as_ref()) {
        (Authority::KRaft, Some(quorum)) => {
            warn!(
                node_id = config.node_id,
                "this broker has migrated to KRaft, but its properties still set zookeeper.connect, not process.roles"
            );
            (Dialect::kraft(MetadataVersion::LATEST), quorum.link.clone())
        }
        _ => (Dialect::ZOOKEEPER, Arc::new(NoLink)),
    };
    let broker_epoch = BrokerEpoch { authority, value: BrokerEpoch::UNKNOWN_VALUE };
    let stamp = SourceStamp { authority, controller_epoch: -1, metadata_offset: -1 };
    let mut first = Image::empty(dialect);
    if authority == Authority::ZooKeeper {
        first.security = (*security(member).await).clone();
    }
    let image = ImageCell::new(Published { image: Arc::new(first), stamp });
    (Arc::new(LinkCell::new(Linked { link, broker_epoch })), Arc::new(image))
}

/// Connects to whichever ZooKeeper `address` names at that moment.
fn current_ensemble(common: &Common, address: &Arc<ZooKeeperAddress>) -> CurrentEnsemble {
    let keys = common.zookeeper.clone();
    let address = address.clone();
    CurrentEnsemble::new(
        MissingChroot::Leave,
        Arc::new(move || keys.at(&address.get(), keys.place.tree.access.clone())),
    )
}

/// Reads the ACLs and users, and retries until it succeeds. The broker needs them to authorize the controller's first request.
async fn security(member: &dyn Member) -> Arc<SecurityImage> {
    let mut reported = None;
    loop {
        match member.security().await {
            Ok(security) => return security,
            Err(error) if reported.as_ref() == Some(&error) => {}
            Err(error) => {
                warn!(%error, "ACLs and users cannot be read from ZooKeeper yet, trying again");
                reported = Some(error);
            }
        }
        tokio::time::sleep(ZOOKEEPER_BACKOFF).await;
    }
}

/// Starts a broker without `process.roles`, and returns once it is registered and has its first metadata.
pub(crate) async fn start(
    config: &Arc<KafkaConfig>,
    common: &Common,
) -> Result<(RunningBroker, ZooKeeperParts, CurrentController), StartupError> {
    let mut booted = BootState::gather(config, common).await?;
    let embedded = common.controller_threads.adopt(async { booted.start_controller(config, common) }).await;
    let sockets = bind_broker_listeners(config, common).await?;
    let declared = registration(config, common, &sockets, &booted.logs);
    let (logs, image, link) = (booted.logs.clone(), booted.image.clone(), booted.link.clone());
    let services = services(config, &booted.cluster_id, common, logs, image, link);
    let Following { inlet, progress, publisher, peers, mut loaded } = booted.follow(&services, &embedded, common).await;
    let copy_writer = CopyWriter::start(services.clone(), common.lineage.clone());
    // The znode of a killed predecessor of this process remains until its session expires.
    let registration_timeout = settings::millis(config.initial_broker_registration_timeout_ms)
        .max(settings::millis(config.zookeeper_session_timeout_ms) * 2);
    let lifecycle = lifecycle(config, &services, registration_timeout);
    let node = Arc::new(NodeServices {
        config: config.clone(),
        cluster_id: booted.cluster_id.clone(),
        started_ms: common.clock.now_ms(),
        incarnation_id: common.incarnation_id,
        link: booted.link.clone(),
        zookeeper_link: embedded.link.clone(),
        inlet: inlet.clone(),
        progress: progress.clone(),
        logs: booted.logs.clone(),
        files: booted.files.clone(),
        security: node_keys::files(config, &common.zookeeper),
        migration: booted.migration.clone(),
        controller: booted.added_controller.clone(),
        member: booted.member.clone(),
        address: booted.address.clone(),
        store: embedded.store.clone(),
        ensemble: common.environment.followed_zookeeper_or(current_ensemble(common, &booted.address)),
        controller_view: embedded.link.tree(),
        image: booted.image.clone(),
        balance: balance::start(config, &embedded.controller, common),
        replicas: services.replicas.clone(),
        census: common.broker_census.clone(),
        metadata_fault: common.metadata_fault.subscribe(),
    });
    let admission = Admission {
        membership: &booted.membership,
        lifecycle: &lifecycle,
        member: &booted.member,
        zookeeper: &embedded.link,
        quorum: booted.migration.quorum.subscribe(),
        registration: &declared,
    };
    if has_bug(PlantedBug::ListenersWaitForRegistration) && booted.authority == Authority::KRaft {
        admission.run().await?;
    }
    // Serve before registering: the controller's first requests follow at once, and a rollback may need this broker to take over.
    let mut listeners = Vec::new();
    let is_listed = when_listed(&services, booted.when_topics_are_known(&inlet, loaded.clone()));
    for (listener, socket) in sockets {
        let mut table = handlers::broker_apis(&services);
        let hosted: Arc<dyn HostedReplicas> = services.replicas.clone();
        serve_zookeeper_apis(&mut table, &inlet, &hosted, &embedded.controller);
        if listener.name == config.inter_broker_listener_name {
            controller_api::serve_forwarded_zookeeper_apis(
                &mut table,
                &embedded.controller,
                embedded.link.member_apis(),
            );
        }
        node.serve(&mut table, &listener.name);
        recovery::api::serve_on_broker(&mut table, services.clone(), common);
        table.hold_until(is_listed.clone(), SERVED_FIRST);
        listeners.push(serve_clients(socket, listener, table, config, common)?);
    }
    let mut tasks = booted.stay_registered(&embedded, &declared, progress, lifecycle.heartbeat_interval);
    tasks.push(peers);
    tasks.push(booted.resolve_doubtful_offsets(&services));
    admission.run().await?;
    let addresses: Vec<String> = declared.listeners().iter().map(|endpoint| endpoint.address()).collect();
    let first_metadata = async { drop(loaded.wait_for(|loaded| *loaded).await) };
    complain_until(first_metadata, || match booted.membership.get().source() {
        Authority::ZooKeeper => {
            warn!(
                "no metadata received yet: the active controller must be able to reach this broker at {}",
                addresses.join(", ")
            );
        }
        Authority::KRaft => warn!("the metadata log does not contain this broker's registration yet"),
    })
    .await;
    services.replicas.start_background();
    lifecycle.unfence().await;

    tasks.extend(crash_detectors::of_member(config, common, booted.image, booted.member, embedded.controller.clone()));
    let (stop, heartbeats) = stay_alive(&lifecycle);
    let controller = embedded.controller.clone();
    let added_controller = booted.added_controller;
    let current_controller = added_controller.subscribe();
    let zookeeper =
        ZooKeeperParts { controller, added_controller, migration: booted.migration, sessions: booted.sessions, tasks };
    let connector = common.security.to_brokers.clone();
    let broker = RunningBroker { services, lifecycle, connector, listeners, stop, heartbeats, publisher, copy_writer };
    Ok((broker, zookeeper, current_controller))
}

/// Calls `complain` periodically until `done` completes. Otherwise a pod whose host name is unreachable would wait silently forever.
async fn complain_until(done: impl Future<Output = ()>, complain: impl Fn()) {
    tokio::pin!(done);
    while timeout(SILENCE, done.as_mut()).await.is_err() {
        complain();
    }
}

/// Always writes version 0, which a rollback and a return to Apache Kafka need. Directory IDs are added once the broker has the migration
/// settings, and are never removed.
fn write_meta_properties(
    logs: &LogManager,
    broker_id: BrokerId,
    cluster_id: &str,
    has_migration_settings: bool,
) -> Result<(), StartupError> {
    let mut has_directory_ids = has_migration_settings;
    for dir in logs.dirs().iter().filter(|dir| dir.online) {
        let present = MetaProperties::read(&OsFileSystem, &dir.path)?;
        has_directory_ids |= present.is_some_and(|present| present.directory_id.is_some());
    }
    let properties = MetaProperties {
        format_version: 0,
        cluster_id: Some(cluster_id.to_owned()),
        node_id: Some(broker_id),
        directory_id: None,
    };
    Ok(logs.write_meta_properties(&properties, has_directory_ids)?)
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use kedge_log::LogManagerConfig;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn who_waits_for_metadata_says_so() {
        let complaints = std::cell::Cell::new(0);
        complain_until(tokio::time::sleep(SILENCE * 7 / 2), || complaints.set(complaints.get() + 1)).await;
        assert_eq!(complaints.get(), 3);
    }

    /// Apache Kafka before 3.7 refuses a version 1 file, and a directory ID that it did not write (KAFKA-15904).
    #[test]
    fn meta_properties_has_no_directory_id_before_a_migration_and_stays_version_0() {
        let root = tempfile::tempdir().unwrap();
        let dirs = ["a", "b"].map(|name| root.path().join(name));
        let clock = Arc::new(kedge_log::SystemClock);
        let config = LogManagerConfig::new(dirs.to_vec());
        let (logs, _) =
            LogManager::open(config, Arc::new(OsFileSystem), clock, Box::new(kedge_net::random::random_uuid)).unwrap();
        let written = |has_migration_settings| {
            write_meta_properties(&logs, 3, "the-cluster", has_migration_settings).unwrap();
            dirs.each_ref().map(|dir| {
                let text = std::fs::read_to_string(dir.join("meta.properties")).unwrap();
                let mut lines: Vec<_> = text.lines().filter(|line| !line.starts_with('#')).map(str::to_owned).collect();
                lines.sort();
                lines
            })
        };
        let zookeeper_mode = ["broker.id=3", "cluster.id=the-cluster", "version=0"].map(str::to_owned);
        assert_eq!(written(false), [zookeeper_mode.to_vec(), zookeeper_mode.to_vec()]);
        let with_settings = written(true);
        for (lines, dir) in with_settings.iter().zip(logs.dirs()) {
            let mut expected = zookeeper_mode.to_vec();
            expected.insert(2, format!("directory.id={}", dir.directory_id));
            assert_eq!(*lines, expected);
        }
        assert_ne!(with_settings[0], with_settings[1]);
        // After a rollback and a restart without voters, the directory IDs stay.
        assert_eq!(written(false), with_settings);
    }
}
