//! The node API of a broker without `process.roles`. It describes the broker, accepts the migration settings, and takes over the controller
//! role in a rollback.

use std::sync::Arc;

use kedge_balance::report::{BalanceRequest, BalanceResponse};
use kedge_cluster::{
    controller_link::zookeeper::ZooKeeperLink,
    metadata_source::{
        SourceFault,
        rpc::RpcInlet,
        switch::{ControllerView, SwitchProgress},
    },
};
use kedge_config::KafkaConfig;
use kedge_controller_shell::balance::BalanceHandle;
use kedge_inspect::connections;
use kedge_log::{LogManager, MetaProperties, OsFileSystem};
use kedge_metadata_state::{Authority, BrokerEpoch, BrokerId, TimestampMs, Uuid, image::Endpoint};
use kedge_migration::{
    codes::{self, Code},
    controller_role::{self, Addresses, OTHER_QUORUM},
    files::FileSecurity,
    node_api::{
        ARMED_ALREADY, ConnectionTests, MetadataAuthority, NodeDescription, NodeReply, NodeRequest, ProblemView,
        SettingsCommand,
    },
    node_report::NodeReport,
    readiness::Problem,
};
use kedge_net::{blocking::may_block, context::Principal, dispatch::ApiTable, listener::Census};
use kedge_replica::{ImageCell, LinkCell, ReplicaManager};
use kedge_zookeeper::{ZooKeeperMember, follow::Follow};
use tokio::sync::watch;
use tracing::{info, warn};

use super::{
    MigrationSettings, added_controller::AddedController, address::ZooKeeperAddress, boot, session::CandidateStore,
    source_file::SourceFiles,
};
use crate::{
    migration::handover,
    node::{description, list_old_clients, report},
    roles::balance,
    security::{authorizer::serve_node_api, own_logins::Caller},
};

pub(super) struct NodeServices {
    pub(super) config: Arc<KafkaConfig>,
    pub(super) cluster_id: String,
    pub(super) started_ms: TimestampMs,
    pub(super) incarnation_id: Uuid,
    pub(super) link: Arc<LinkCell>,
    pub(super) zookeeper_link: Arc<ZooKeeperLink>,
    pub(super) inlet: RpcInlet,
    pub(super) progress: Arc<SwitchProgress>,
    pub(super) logs: Arc<LogManager>,
    pub(super) files: Arc<SourceFiles>,
    pub(super) security: FileSecurity,
    pub(super) migration: Arc<MigrationSettings>,
    pub(super) controller: Arc<AddedController>,
    pub(super) member: Arc<ZooKeeperMember>,
    pub(super) address: Arc<ZooKeeperAddress>,
    pub(super) store: Arc<CandidateStore>,
    pub(super) ensemble: Arc<dyn Follow>,
    pub(super) controller_view: watch::Receiver<ControllerView>,
    pub(super) image: Arc<ImageCell>,
    pub(super) balance: BalanceHandle,
    pub(super) replicas: Arc<ReplicaManager>,
    pub(super) census: Arc<Census>,
    pub(super) metadata_fault: watch::Receiver<Option<SourceFault>>,
}

fn refused(code: Code, place: String) -> NodeReply {
    NodeReply::refused(&Problem::new(code, [place]))
}

impl NodeServices {
    /// Adds the node API to a listener's table.
    pub(super) fn serve(self: &Arc<Self>, table: &mut ApiTable, listener_name: &str) {
        let (node, listener_name) = (self.clone(), listener_name.to_owned());
        serve_node_api(table, move |request, context| {
            let (node, listener_name, principal) = (node.clone(), listener_name.clone(), context.principal.clone());
            async move { node.answer(request, &listener_name, &principal).await }
        });
    }

    async fn answer(self: Arc<Self>, request: NodeRequest, listener_name: &str, principal: &Principal) -> NodeReply {
        let is_on_inter_broker_listener = listener_name == self.config.inter_broker_listener_name;
        let caller = Caller { principal, is_on_inter_broker_listener };
        match request {
            NodeRequest::Try(_) | NodeRequest::Arm(_) | NodeRequest::ControllerRole(_)
                if !self.migration.security.own_logins.may_direct(&self.security, caller) =>
            {
                let place = format!(
                    "broker {} has no authorizer, so only its own SASL user or a principal in super.users may tell it where to log in, \
                     and {principal} is neither",
                    self.config.node_id
                );
                refused(codes::NOT_AUTHORIZED, place)
            }
            NodeRequest::Describe => NodeReply::Described(Box::new(self.describe(caller))),
            NodeRequest::Report => NodeReply::Report(Box::new(self.report(listener_name))),
            NodeRequest::Partitions => report::partitions(&self.image.load().image),
            NodeRequest::Census => NodeReply::Census { clients: list_old_clients(&self.census) },
            NodeRequest::HandoverBroker => {
                handover::broker_facts(&self.config, &self.image.load().image, &self.logs, &self.census)
            }
            NodeRequest::Try(asked) => self.try_connections(&asked).await,
            NodeRequest::Arm(command) => self.accept_migration_settings(command),
            NodeRequest::ControllerRole(command) => self.change_role(command).await,
            NodeRequest::ReadAhead => {
                self.store.read_ahead(self.ensemble.clone()).await;
                NodeReply::Done { text: "read".to_owned() }
            }
            NodeRequest::TakeOver { cluster_id, highest_stamp, controller_epoch_zk_version } => {
                self.take_over(&cluster_id, highest_stamp, controller_epoch_zk_version).await
            }
            NodeRequest::Balance(BalanceRequest::Traffic) => NodeReply::Balance(balance::traffic(&self.replicas)),
            NodeRequest::Balance(BalanceRequest::Logs) => {
                NodeReply::Balance(BalanceResponse::Logs(self.replicas.count_logs()))
            }
            NodeRequest::Balance(ask) => match self.balance.ask(ask).await {
                Some(told) => NodeReply::Balance(told),
                None => NodeReply::NotActive { leader: self.active_controller(listener_name) },
            },
            NodeRequest::Status
            | NodeRequest::Command { .. }
            | NodeRequest::Verify
            | NodeRequest::Announce { .. }
            | NodeRequest::HandoverVoter
            | NodeRequest::HandoverCommand { .. }
            | NodeRequest::HandoverCluster => NodeReply::NotActive { leader: None },
        }
    }

    async fn try_connections(&self, asked: &ConnectionTests) -> NodeReply {
        let voters = asked.controllers_among(&self.config.controller_quorum_voters);
        let on_brokers = self.voters_on_brokers(&voters);
        let security = &self.migration.security;
        let closed = match on_brokers.is_empty() {
            true => connections::closed(&security.to_controllers, "controller", &voters).await,
            false => connections::closed(security.to_voters_on_brokers(&self.config), "controller", &on_brokers).await,
        };
        NodeReply::Tried { closed }
    }

    fn voters_on_brokers(&self, voters: &Addresses) -> Addresses {
        controller_role::voters_on_brokers(&self.image.load().image, &self.config.inter_broker_listener_name, voters)
    }

    pub(super) fn check_voters_are_brokers(&self, voters: &Addresses) -> Result<(), String> {
        let on_brokers = self.voters_on_brokers(voters);
        match voters.iter().find(|(id, _)| !on_brokers.contains_key(id)) {
            Some((id, address)) => Err(format!("it knows no running broker {id} on the host of {address}")),
            None => Ok(()),
        }
    }

    /// The ID and address of the broker that is the active controller. None while a quorum has that role.
    fn active_controller(&self, listener_name: &str) -> Option<(BrokerId, String)> {
        let view = self.controller_view.borrow().clone();
        let id = view.controller.controller_id.filter(|_| view.is_held_by_broker())?;
        let listeners = self.image.load().image.cluster.brokers.get(&id)?.listeners.clone();
        Some((id, Endpoint::for_nodes(&listeners, listener_name)?.address()))
    }

    fn report(&self, listener_name: &str) -> NodeReport {
        let (image, fault) = (self.image.load().image, self.metadata_fault.borrow().clone());
        let mut report = report::of_broker(&self.replicas, &image, listener_name, fault.as_ref());
        report.voters = boot::voters(&self.config, &self.files);
        let is_on_zookeeper = self.link.load().broker_epoch.authority == Authority::ZooKeeper;
        if let Some(broker) = report.broker.as_mut().filter(|_| is_on_zookeeper) {
            let view = self.controller_view.borrow().clone();
            broker.is_zookeeper_connected = Some(view.is_current);
            broker.zookeeper_controller = view.controller.broker_id().filter(|_| view.is_current);
        }
        report
    }

    fn describe(&self, caller: Caller<'_>) -> NodeDescription {
        let authority = self.link.load().broker_epoch.authority;
        let watches = self.logs.disk_watches();
        let is_version_1 = |dir: &&kedge_log::LogDirInfo| {
            // `kedge status` asks in order to learn of a disk that hangs.
            let properties = match watches.iter().any(|(path, watch)| *path == dir.path && watch.is_stalled()) {
                true => dir.meta_properties.clone(),
                false => may_block(|| MetaProperties::read(&OsFileSystem, &dir.path)).ok().flatten(),
            };
            properties.is_none_or(|properties| !properties.is_from_zookeeper_mode())
        };
        let blocked = self.progress.blocked().into_iter().map(|problem| {
            // The switch formats each problem as a KM code, a space and a description.
            let (code, title) = problem.split_once(' ').unwrap_or((&problem, ""));
            ProblemView {
                code: code.to_owned(),
                title: title.to_owned(),
                fix: codes::find(code).map_or("", |row| row.fix).to_owned(),
                is_blocking: true,
                count: 1,
                places: Vec::new(),
            }
        });
        let mut advertised = self.config.advertised_listeners.iter();
        let inter_broker = advertised.find(|listener| listener.name == self.config.inter_broker_listener_name);
        let mut files = self.security.clone();
        if !self.migration.security.own_logins.may_see_digests(&self.security, caller) {
            files.hide_digests();
        }
        NodeDescription {
            is_broker: true,
            is_controller: self.controller.is_voter(),
            inter_broker_host: inter_broker.map(|listener| listener.host.clone()),
            voters_on_brokers: self.files.voters_on_brokers(),
            authority: Some(match authority {
                Authority::ZooKeeper => MetadataAuthority::ZooKeeper,
                Authority::KRaft => MetadataAuthority::KRaft,
            }),
            is_armed: self.migration.are_present(),
            meta_properties_v1: self.logs.dirs().iter().filter(|dir| dir.online).filter(is_version_1).count(),
            reserved_broker_max_id: self.config.reserved_broker_max_id(),
            old_listener_lines: self.config.old_listener_lines.clone(),
            files,
            incarnation_id: Some(self.incarnation_id.to_string()),
            lacks_zookeeper_registration: self.zookeeper_link.broker_epoch() == BrokerEpoch::UNKNOWN_VALUE,
            zk_controller_epoch: Some(self.inlet.controller_epoch()),
            source_switches: self.progress.switches(),
            metadata_offset: self.progress.observed_offset(),
            blocked: blocked.collect(),
            ..description(self.config.node_id, &self.cluster_id, self.started_ms)
        }
    }

    /// Accepts the migration settings. The same voters again change nothing. Different voters replace the known ones, but only while a
    /// ZooKeeper-mode broker is the active controller.
    fn accept_migration_settings(&self, command: SettingsCommand) -> NodeReply {
        if command.cluster_id != self.cluster_id {
            let place = format!("this broker belongs to cluster {}, not {}", self.cluster_id, command.cluster_id);
            return refused(codes::ARM_REFUSED, place);
        }
        let done = |text: &str| NodeReply::Done { text: text.to_owned() };
        let known = boot::voters(&self.config, &self.files);
        if self.controller.is_voter() {
            return match command.is_on_brokers && known.keys().eq(command.voters.keys()) {
                true => done(ARMED_ALREADY),
                false => refused(codes::ARM_REFUSED, OTHER_QUORUM.to_owned()),
            };
        }
        if command.voters.is_empty() || command.voters.contains_key(&self.config.node_id) {
            let place = match command.is_on_brokers {
                true => "this broker is one of the voters, but has lost that role; run kedge migrate prepare again",
                false => "the list of voters must not be empty or contain this broker's ID",
            };
            return refused(codes::ARM_REFUSED, place.to_owned());
        }
        if self.config.zookeeper_metadata_migration_enable {
            // The file may name the same voters by other addresses.
            return match known.keys().eq(command.voters.keys()) {
                true => done(ARMED_ALREADY),
                false => refused(
                    codes::ARM_REFUSED,
                    format!("the broker's properties file lists different voters: {known:?}"),
                ),
            };
        }
        if self.migration.are_present() {
            if known == command.voters {
                return done(ARMED_ALREADY);
            }
            let follows_log = self.link.load().broker_epoch.authority == Authority::KRaft;
            if follows_log || !self.controller_view.borrow().is_held_by_broker() {
                let place = format!(
                    "this broker has migration settings with different voters, which can be replaced only while a \
                     ZooKeeper-mode broker is the active controller: {known:?}"
                );
                return refused(codes::ARM_REFUSED, place);
            }
        }
        if command.is_on_brokers
            && let Err(why) = self.check_voters_are_brokers(&command.voters)
        {
            return refused(codes::ARM_REFUSED, why);
        }
        if let Err(problem) = self.migration.store_voters(&self.logs, &command.voters, command.is_on_brokers) {
            return refused(codes::ARM_REFUSED, format!("meta.properties cannot be written: {problem}"));
        }
        self.migration.connect(command.voters);
        info!(
            "received the migration settings; this broker will register with the quorum and take part in the migration"
        );
        done("armed")
    }

    /// Takes the controller role from the quorum in a rollback (step Back5).
    async fn take_over(
        &self,
        cluster_id: &str,
        highest_stamp: Option<i32>,
        controller_epoch_zk_version: Option<i32>,
    ) -> NodeReply {
        if cluster_id != self.cluster_id {
            let place = format!("this broker belongs to cluster {}, not {cluster_id}", self.cluster_id);
            return refused(codes::TAKE_OVER_FAILED, place);
        }
        match self.store.take_over(self.config.node_id, highest_stamp, controller_epoch_zk_version).await {
            Ok(()) => {
                info!("this broker has taken over the controller role in ZooKeeper from the quorum");
                NodeReply::Done { text: "taken over".to_owned() }
            }
            Err(error) => {
                warn!(%error, "failed to take over the controller role in ZooKeeper");
                refused(codes::TAKE_OVER_FAILED, error.to_string())
            }
        }
    }
}
