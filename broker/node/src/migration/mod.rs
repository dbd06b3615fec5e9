//! The migration on a controller. This file connects the runtime of `kedge_migration` to the Raft node, to ZooKeeper and to the brokers,
//! and answers Kedge's own commands.
//!
//! - [`commits`] passes the controller's commits on to the migration.
//! - [`tree_reader`] reads ZooKeeper for preflight and verification.
//! - [`undo`] and [`current_ensemble`] let `kedge migrate undo` name another ZooKeeper.
//! - [`announcements`] lets a rollback find a broker that cannot register.
//! - [`handover`] answers `kedge handover`.

pub(crate) mod announcements;
pub(crate) mod commits;
pub(crate) mod current_ensemble;
pub(crate) mod handover;
mod tree_reader;
pub(crate) mod undo;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use async_trait::async_trait;
use kedge_cluster::metadata_source::observer::records_in;
use kedge_config::KafkaConfig;
use kedge_controller_shell::{balance::BalanceHandle, crash_points, runtime::ControllerHandle};
use kedge_inspect::{apache, brokers, connections, tree::Place};
use kedge_metadata_state::{BrokerId, Record, TimestampMs, history::Issuer};
use kedge_metadata_store::{ClaimError, CommitReply, KRaftEpoch, RefusedRegistration, ReplicaProgress};
use kedge_migration::{
    apache_brokers::{ApacheBroker, ApacheFindings},
    codes,
    decide::{Command, Settings},
    files::{FailedConnection, FileSecurity, Files, acl_places},
    node_api::{ConnectionTests, MigrationStatus, NodeDescription, NodeReply, NodeRequest},
    readiness::Problem,
    runtime::{
        self, IdleNode, MigrationConfig, MigrationHandle,
        ports::{Described, FleetPort, Ports, QuorumPort},
    },
};
use kedge_net::{blocking::may_block, connector::SharedConnector, node_api};
use kedge_protocol::batch::BatchIter;
use kedge_raft::RaftNode;
use kedge_zookeeper::{
    ExistingChroot, identity::OwnCluster, mirror::LogSince, read_as_it_is, store::is_holdable, znodes,
};
use tokio::{runtime::Handle, sync::watch, task::JoinSet, time::timeout};
use tracing::{error, warn};

use self::{
    announcements::Announcements,
    commits::MigrationCommits,
    undo::{ControllerZooKeeper, Ensembles, LazyMigration},
};
use crate::{
    metrics::{CanaryFigures, MigrationView},
    node::{Common, Environment, MigrationHooks, description, report},
    quorum::{static_quorum::needs_static_quorum, voters::Voters},
};

/// How long a node may take to answer a Describe request.
const DESCRIBE_TIMEOUT: Duration = Duration::from_secs(2);
/// How long the connectivity check may take to open a ZooKeeper session and read from it.
const SESSION_TIMEOUT: Duration = Duration::from_secs(10);
/// How long the successor may take to claim the controller role (one connection and one multi). Metadata changes are paused meanwhile.
const TAKE_OVER_TIMEOUT: Duration = Duration::from_secs(10);
/// How much of the metadata log is searched for changes that a former leader may have written to ZooKeeper: seconds of a busy cluster.
const LOG_SINCE_MAX_BYTES: usize = 4 * 1024 * 1024;
/// A voter that has not answered for this long, which is several heartbeats, is reported as silent.
const VOTER_SILENCE_MS: i64 = 5_000;

/// Whether this controller has the migration settings: `zookeeper.metadata.migration.enable` and `zookeeper.connect`.
pub(crate) fn is_enabled(config: &KafkaConfig) -> bool {
    config.zookeeper_metadata_migration_enable && config.zookeeper_connect.is_some()
}

/// Creates the migration runtime, which acts while this node is the active controller. It runs on the caller's tokio runtime.
pub(crate) fn start(
    config: &Arc<KafkaConfig>,
    voters: &Voters,
    common: &Common,
    nodes: &Arc<Nodes>,
    raft: &RaftNode,
    handle: &ControllerHandle,
    commits: &Arc<MigrationCommits>,
) -> Arc<LazyMigration> {
    commits.attach(handle.clone());
    let clock = common.clock.clone();
    let ensembles = Ensembles { nodes: nodes.clone(), log_since: log_since(raft) };
    let (mirror, second_reader) = ensembles.configured();
    let hooks = common.environment.migration_hooks.clone();
    let quorum =
        RaftQuorumPort { handle: handle.clone(), raft: raft.clone(), voters: voters.clone(), hooks: hooks.clone() };
    let ports = Ports {
        quorum: Arc::new(quorum),
        mirror,
        fleet: nodes.clone(),
        pushes: commits.clone(),
        second_reader,
        undo: Arc::new(ensembles),
        clock: Arc::new(move || clock.now_ms()),
        crash: Arc::new(move |name| match &hooks {
            Some(hooks) => hooks.pass(name),
            None => crash_points::hit(name),
        }),
    };
    let migration = MigrationConfig {
        cluster_id: nodes.cluster_id.clone(),
        settings: Settings::new(config.node_id, is_holdable),
        ports,
        feed: commits.feed.clone(),
    };
    let threads = Handle::current();
    Arc::new(LazyMigration::new(is_enabled(config), raft.metadata_log().clone(), move || {
        let _entered = threads.enter();
        run(migration.clone())
    }))
}

fn run(config: MigrationConfig) -> MigrationHandle {
    let (handle, task) = runtime::start(config);
    tokio::spawn(async move {
        if task.await.is_err_and(|error| error.is_panic()) {
            // Continuing could pause metadata changes forever, or leave two active controllers. Another voter takes over instead.
            error!(
                "[Migration] the migration driver reached an invalid state; this process exits so that another \
                 controller can take over"
            );
            kedge_logging::flush();
            std::process::abort();
        }
    });
    handle
}

/// Returns a function that reads all records from an offset on, or None if one read does not cover them. A new leader uses it for the
/// records after the last offset that its predecessor stored in ZooKeeper.
fn log_since(raft: &RaftNode) -> LogSince {
    let raft = raft.clone();
    Arc::new(move |offset| {
        let log = raft.metadata_log();
        let end_offset = log.high_watermark();
        if offset < log.log_start_offset() || offset > end_offset {
            return None;
        }
        let bytes = may_block(|| log.read(offset, LOG_SINCE_MAX_BYTES)).ok()?;
        let is_all = match BatchIter::new(&bytes).last() {
            Some(batch) => batch.ok()?.header.last_offset() + 1 >= end_offset,
            None => offset == end_offset,
        };
        is_all.then(|| records_in(&bytes).ok())?
    })
}

struct RaftQuorumPort {
    handle: ControllerHandle,
    raft: RaftNode,
    voters: Voters,
    hooks: Option<Arc<dyn MigrationHooks>>,
}

#[async_trait]
impl QuorumPort for RaftQuorumPort {
    async fn freeze(&self, kraft_epoch: KRaftEpoch) {
        self.handle.freeze(kraft_epoch.0).await;
    }

    async fn thaw(&self, kraft_epoch: KRaftEpoch) {
        self.handle.thaw(kraft_epoch.0).await;
    }

    async fn commit(&self, kraft_epoch: KRaftEpoch, batches: Vec<Vec<Record>>) -> CommitReply {
        let batches = match &self.hooks {
            Some(hooks) => hooks.split(batches),
            None => batches,
        };
        self.handle.commit_batches(kraft_epoch.0, batches).await
    }

    async fn confirm(&self, kraft_epoch: KRaftEpoch) -> bool {
        self.raft.confirm_leadership(kraft_epoch.0).await
    }

    fn set_in_zookeeper(&self, broker_ids: BTreeSet<BrokerId>) {
        let handle = self.handle.clone();
        // This fails only if the controller's term has ended. The next active controller reads ZooKeeper itself.
        tokio::spawn(async move {
            handle
                .decide_heartbeat(move |_, soft| {
                    soft.liveness.set_in_zookeeper(broker_ids.clone());
                    kedge_controller::Decision::unchanged(())
                })
                .await
        });
    }

    fn log_epochs(&self) -> Vec<(i32, i64)> {
        self.raft.metadata_log().leader_epochs()
    }

    fn log_end_offset(&self) -> i64 {
        self.raft.metadata_log().high_watermark()
    }

    fn voters(&self) -> BTreeMap<BrokerId, String> {
        self.voters.addresses()
    }

    fn is_dynamic(&self) -> bool {
        // In this order, because an upgrade may end between the two.
        self.voters.upgrades.is_in_progress() || self.raft.is_dynamic()
    }

    fn is_on_brokers(&self) -> bool {
        self.voters.is_on_brokers
    }

    fn silent_voters(&self) -> BTreeSet<BrokerId> {
        silent(&self.raft.metadata_log().describe_quorum().voters)
    }

    fn leader(&self) -> (Option<BrokerId>, i32) {
        let leader = self.raft.metadata_log().leader_and_epoch();
        (leader.leader_id, leader.leader_epoch)
    }

    fn refused_registrations(&self) -> BTreeMap<BrokerId, RefusedRegistration> {
        self.handle.refused_registrations().recent()
    }
}

/// The voters that have not answered recently. The leader always counts as having just answered.
fn silent(voters: &[ReplicaProgress]) -> BTreeSet<BrokerId> {
    let is_silent = |voter: &&ReplicaProgress| voter.last_fetch_age_ms.is_none_or(|age_ms| age_ms > VOTER_SILENCE_MS);
    voters.iter().filter(is_silent).map(|voter| voter.replica_id).collect()
}

/// This controller's access to the other nodes and to ZooKeeper. Each request to a node uses a connection of its own.
pub(crate) struct Nodes {
    pub(crate) cluster_id: String,
    pub(crate) environment: Environment,
    listener_name: String,
    to_brokers: SharedConnector,
    to_controllers: SharedConnector,
    pub(crate) zookeeper: Arc<ControllerZooKeeper>,
    /// Where each broker reads its ACLs from, according to the latest Describe responses.
    acl_places: watch::Sender<BTreeMap<BrokerId, Option<String>>>,
    announcements: Announcements,
}

impl Nodes {
    pub(crate) fn new(
        config: &KafkaConfig,
        cluster_id: &str,
        common: &Common,
        zookeeper: Arc<ControllerZooKeeper>,
    ) -> Nodes {
        Nodes {
            cluster_id: cluster_id.to_owned(),
            environment: common.environment.clone(),
            listener_name: config.inter_broker_listener_name.clone(),
            to_brokers: common.security.to_brokers.clone(),
            to_controllers: common.security.to_controllers.clone(),
            zookeeper,
            acl_places: watch::Sender::default(),
            announcements: Announcements::default(),
        }
    }

    /// Returns `place` if the brokers read their ACLs from there too. Their settings may have changed since the migration started, and
    /// verification proves nothing unless it compares the ACLs that the brokers would use after a rollback.
    pub(crate) fn agreed_place(&self, place: Place) -> Result<Place, String> {
        let brokers = self.acl_places.borrow().clone().into_iter().map(|(id, place)| (format!("broker {id}"), place));
        let problem = acl_places(brokers.chain([("the active controller".to_owned(), place.acl_place())]));
        if problem.count == 0 { Ok(place) } else { Err(problem.to_string()) }
    }

    pub(crate) async fn describe_controllers(
        &self,
        voters: BTreeMap<BrokerId, String>,
    ) -> BTreeMap<BrokerId, Described> {
        describe_all(&self.to_controllers, voters).await
    }

    async fn try_connections(
        &self,
        asked: &ConnectionTests,
        voters: &BTreeMap<BrokerId, String>,
    ) -> Vec<FailedConnection> {
        let voters = asked.controllers_among(voters);
        let (brokers, controllers, zookeeper) = tokio::join!(
            connections::closed(&self.to_brokers, "broker", &asked.brokers),
            connections::closed(&self.to_controllers, "controller", &voters),
            async { if asked.zookeeper { self.try_zookeeper().await } else { None } }
        );
        brokers.into_iter().chain(controllers).chain(zookeeper).collect()
    }

    /// Checks that ZooKeeper holds this cluster, and lets this node read the users, which only the znodes' owner may.
    async fn try_zookeeper(&self) -> Option<FailedConnection> {
        // A controller without a ZooKeeper address is reported as not ready, not as unable to connect.
        self.zookeeper.address()?;
        let closed = |why| FailedConnection { to: "ZooKeeper".to_owned(), why, is_denied: false };
        let place = match self.zookeeper.keys() {
            Ok(keys) => keys.place,
            Err(why) => return Some(closed(why)),
        };
        let connector = self.environment.zookeeper_or(ExistingChroot(place.tree.clone()));
        let sessions = place.sessions(Arc::new(OwnCluster { connector, cluster_id: self.cluster_id.clone() }));
        let paths = [znodes::USER_CONFIGS, znodes::ACLS[0]].map(str::to_owned);
        let why = match timeout(SESSION_TIMEOUT, read_as_it_is(&sessions, &paths, false)).await {
            Ok(read) => read.err()?.to_string(),
            Err(_) => format!(
                "no ZooKeeper session within {SESSION_TIMEOUT:?}: ZooKeeper is down, or a certificate is not trusted"
            ),
        };
        Some(closed(why))
    }
}

async fn describe_all(connector: &SharedConnector, nodes: BTreeMap<BrokerId, String>) -> BTreeMap<BrokerId, Described> {
    let mut described = BTreeMap::new();
    let mut asked = JoinSet::new();
    for (node_id, address) in nodes {
        let connector = connector.clone();
        asked.spawn(async move {
            let answer = brokers::describe(&connector, node_id, &address, DESCRIBE_TIMEOUT).await;
            (node_id, answer.map(|node| *node))
        });
    }
    while let Some(answered) = asked.join_next().await {
        described.extend(answered.ok());
    }
    described
}

#[async_trait]
impl FleetPort for Nodes {
    fn listener_name(&self) -> &str {
        &self.listener_name
    }

    fn announced_address(&self, broker_id: BrokerId, listener_name: &str) -> Option<String> {
        self.announcements.address(broker_id, listener_name)
    }

    async fn meet(
        &self,
        mut brokers: BTreeMap<BrokerId, String>,
        mut voters: BTreeMap<BrokerId, String>,
        files: &mut Files,
    ) {
        let described = self.describe_controllers(voters.clone()).await;
        files.controllers = described.into_iter().filter_map(|(id, answer)| Some((id, answer.ok()?.files))).collect();
        let of_brokers = ConnectionTests { controllers: voters.clone(), ..ConnectionTests::default() };
        let of_controllers = ConnectionTests { controllers: voters.clone(), brokers: brokers.clone(), zookeeper: true };
        // Nodes that did not answer just now stay targets of the connectivity check, but are not asked to run it.
        brokers.retain(|id, _| files.brokers.contains_key(id));
        voters.retain(|id, _| files.controllers.contains_key(id));
        (files.closed_to_brokers, files.closed_to_controllers) = tokio::join!(
            connections::ask(&self.to_brokers, &brokers, &of_brokers),
            connections::ask(&self.to_controllers, &voters, &of_controllers)
        );
    }

    async fn describe(&self, addresses: BTreeMap<BrokerId, String>) -> BTreeMap<BrokerId, Described> {
        let described = describe_all(&self.to_brokers, addresses).await;
        let judges = described.values().flatten().filter(|node| node.files.has_authorizer);
        self.acl_places.send_replace(judges.map(|node| (node.node_id, node.files.acl_place.clone())).collect());
        described
    }

    async fn inspect_apache_brokers(
        &self,
        brokers: BTreeMap<BrokerId, (String, ApacheBroker)>,
    ) -> BTreeMap<BrokerId, ApacheFindings> {
        let mut asked = JoinSet::new();
        for (broker_id, (address, broker)) in brokers {
            let connector = self.to_brokers.clone();
            asked.spawn(async move { (broker_id, apache::inspect(&connector, broker_id, &address, broker).await) });
        }
        asked.join_all().await.into_iter().collect()
    }

    async fn accepting_controller(&self, addresses: BTreeMap<BrokerId, String>, epoch: i32) -> BTreeSet<BrokerId> {
        apache::accepting_controller(&self.to_brokers, addresses, epoch).await
    }

    async fn read_ahead(&self, address: &str) {
        let request = NodeRequest::ReadAhead;
        let read = node_api::call_while_alive::<_, NodeReply>(&self.to_brokers, address, &request, DESCRIBE_TIMEOUT);
        if let Err(error) = read.await {
            warn!(
                %error,
                "the broker that will become the ZooKeeper controller could not preload the metadata; metadata \
                 changes will be paused while it reads ZooKeeper"
            );
        }
    }

    async fn transfer(
        &self,
        address: &str,
        cluster_id: &str,
        highest_stamp: Option<i32>,
        controller_epoch_zk_version: Option<i32>,
    ) -> Result<(), ClaimError> {
        // A starting broker accepts connections but does not answer. Detect that quickly, so that another successor can be chosen.
        let described =
            node_api::call::<_, NodeReply>(&self.to_brokers, address, &NodeRequest::Describe, DESCRIBE_TIMEOUT);
        described.await.map_err(|error| ClaimError::Unavailable(error.to_string()))?;
        let request =
            NodeRequest::TakeOver { cluster_id: cluster_id.to_owned(), highest_stamp, controller_epoch_zk_version };
        let answer = match highest_stamp {
            Some(_) => node_api::call(&self.to_brokers, address, &request, TAKE_OVER_TIMEOUT).await,
            // The broker must first read every partition's `state` znode to find the highest controller epoch.
            None => node_api::call_while_alive(&self.to_brokers, address, &request, TAKE_OVER_TIMEOUT).await,
        };
        match answer {
            Ok(NodeReply::Done { .. }) => Ok(()),
            Ok(NodeReply::Refused { problems }) => {
                let reasons = problems.into_iter().flat_map(|problem| problem.places).collect::<Vec<_>>().join("; ");
                Err(ClaimError::Refused(reasons))
            }
            Ok(other) => Err(ClaimError::Refused(format!("unexpected response from {address}: {other:?}"))),
            Err(error) => Err(ClaimError::Unavailable(error.to_string())),
        }
    }
}

/// Handles the node API requests of a controller.
pub(crate) struct ControllerNodeApi {
    pub(crate) node_id: BrokerId,
    pub(crate) is_broker: bool,
    pub(crate) cluster_id: String,
    pub(crate) files: FileSecurity,
    pub(crate) nodes: Arc<Nodes>,
    pub(crate) started_ms: TimestampMs,
    pub(crate) clock: kedge_net::clock::SharedClock,
    /// The name of the controller listener.
    pub(crate) listener_name: String,
    pub(crate) voters: Voters,
    pub(crate) raft: RaftNode,
    pub(crate) migration: Arc<LazyMigration>,
    pub(crate) balance: BalanceHandle,
}

impl ControllerNodeApi {
    pub(crate) async fn answer(&self, request: NodeRequest, issuer: Issuer) -> NodeReply {
        if needs_static_quorum(&request)
            && let Some(problem) = self.voters.dynamic_quorum_problem()
        {
            return NodeReply::refused(&problem);
        }
        let migration = match &request {
            NodeRequest::Command { command: Command::Undo { .. }, .. } => self.migration.get_for_undo(),
            _ => self.migration.get(),
        };
        match (migration, request) {
            (_, NodeRequest::Describe) => NodeReply::Described(Box::new(self.describe())),
            (_, NodeRequest::Report) => {
                let report = report::of_controller(&self.raft, self.voters.addresses(), self.clock.now_ms());
                NodeReply::Report(Box::new(report))
            }
            (_, NodeRequest::Partitions) => report::partitions(&self.raft.metadata_log().image()),
            (_, NodeRequest::Try(asked)) => {
                NodeReply::Tried { closed: self.nodes.try_connections(&asked, &self.voters.addresses()).await }
            }
            (_, NodeRequest::Announce { cluster_id, broker_id, addresses }) => {
                let image = self.raft.metadata_log().image();
                if cluster_id != self.cluster_id || !announcements::is_expected(&image, broker_id) {
                    return NodeReply::Done { text: "ignored".to_owned() };
                }
                self.nodes.announcements.insert(broker_id, addresses);
                NodeReply::Done { text: "recorded".to_owned() }
            }
            (_, NodeRequest::Balance(ask)) => match self.balance.ask(ask).await {
                Some(told) => NodeReply::Balance(told),
                None => NodeReply::NotActive { leader: self.status().leader },
            },
            (_, NodeRequest::HandoverCluster) => handover::cluster_facts(self),
            (_, NodeRequest::HandoverVoter) => handover::voter_facts(self),
            (_, NodeRequest::HandoverCommand { cluster_id, command }) => {
                handover::carry_out(self, &cluster_id, command).await
            }
            (Some(migration), request) => match migration.answer(request, issuer).await {
                Some(reply) => reply,
                None => self.wrong_role(),
            },
            (None, NodeRequest::Status) => NodeReply::Status(Box::new(self.status())),
            (None, NodeRequest::Command { command: Command::Undo { .. } | Command::CancelUndo, .. }) => {
                let reason =
                    "only a migration that kedge migrate finalize has ended can be undone, and no undo is running";
                NodeReply::refused(&Problem::new(codes::WRONG_STATE, [reason.to_owned()]))
            }
            (None, NodeRequest::Command { .. } | NodeRequest::Verify) => {
                let place = format!("controller {}", self.node_id);
                NodeReply::refused(&Problem::new(codes::NO_MOVE_HERE, [place]))
            }
            (
                None,
                NodeRequest::Census
                | NodeRequest::HandoverBroker
                | NodeRequest::Arm(_)
                | NodeRequest::ControllerRole(_)
                | NodeRequest::ReadAhead
                | NodeRequest::TakeOver { .. },
            ) => self.wrong_role(),
        }
    }

    fn wrong_role(&self) -> NodeReply {
        let place = format!("node {} is a controller, not a broker", self.node_id);
        NodeReply::refused(&Problem::new(codes::WRONG_ROLE, [place]))
    }

    /// The migration status, as this node sees it.
    pub(crate) fn status(&self) -> MigrationStatus {
        if let Some(migration) = self.migration.get() {
            return migration.status();
        }
        let log = self.raft.metadata_log();
        let leader = log.leader_and_epoch();
        let node = IdleNode {
            cluster_id: self.cluster_id.clone(),
            node_id: self.node_id,
            leader: leader.leader_id.and_then(|id| Some((id, self.voters.addresses().remove(&id)?))),
            kraft_epoch: leader.leader_epoch,
            log_end_offset: log.high_watermark(),
            started_ms: self.started_ms,
        };
        runtime::idle_status(&log.image(), node)
    }

    /// In Apache Kafka, removing the migration flag finalizes a migration. Here it only stops dual-write.
    pub(crate) async fn warn_if_flag_is_missing(self: Arc<Self>) {
        if self.migration.get().is_some() {
            return;
        }
        let log = self.raft.metadata_log();
        while log.leader_and_epoch().leader_id.is_none() {
            tokio::time::sleep(Duration::from_millis(500)).await;
        }
        if !self.status().blocked.is_empty() {
            warn!(
                "{} the migration is not finalized, and ZooKeeper is not updated while this controller is active: set \
                 zookeeper.metadata.migration.enable=true and zookeeper.connect again, restart it, and run kedge migrate finalize",
                codes::NO_MOVE_HERE
            );
        }
    }

    /// [`ControllerNodeApi::status`] as JSON.
    pub(crate) fn status_json(&self, shows_principals: bool) -> String {
        let mut status = self.status();
        if !shows_principals {
            status.hide_principals();
        }
        serde_json::to_string(&status).expect("a status has string keys only")
    }

    /// The migration status for `/metrics`.
    pub(crate) fn metrics(&self) -> MigrationView {
        let status = self.status();
        let (brokers_on_log, brokers) = status.brokers_on_the_log();
        MigrationView {
            state: status.state.name().to_owned(),
            generation: status.generation,
            mirror_lag: status.mirror_lag,
            foreign_writes: (status.foreign_writes.total, status.foreign_writes.unacknowledged),
            brokers,
            brokers_on_log,
            copy_frozen_ms: status.copy.and_then(|copy| copy.frozen_ms),
            faults: (status.faults.zookeeper, status.faults.quorum),
            is_active: status.is_active,
            has_guard_rails: status.monitoring.guard_rails,
            can_roll_back: status.rollback_problems.map(|problems| problems.iter().all(|it| !it.is_blocking)),
            last_verification: status.history.verifications.last().map(|it| (it.at_ms, it.verdict == "different")),
            canary: status.canary.map(|canary| CanaryFigures {
                partitions: canary.partitions,
                failing_partitions: canary.failing_partitions,
                totals: canary.totals,
                recent: canary.recent,
            }),
        }
    }

    fn describe(&self) -> NodeDescription {
        NodeDescription {
            is_broker: self.is_broker,
            is_controller: true,
            files: self.files.clone(),
            is_armed: self.migration.get().is_some(),
            zookeeper_connect: self.nodes.zookeeper.config.zookeeper_connect.clone(),
            metadata_offset: self.raft.metadata_log().high_watermark() - 1,
            voters_on_brokers: if self.voters.is_on_brokers { self.voters.addresses() } else { BTreeMap::new() },
            ..description(self.node_id, &self.cluster_id, self.started_ms)
        }
    }
}

#[cfg(test)]
mod tests {
    use kedge_net::{
        connector::{self, memory::MemoryNetwork},
        dispatch::ApiTable,
        listener::{self, ListenerShared},
    };
    use kedge_protocol::Uuid;
    use tokio::{net::TcpListener, time::Instant};

    use super::*;
    use crate::security::node_keys::ZooKeeperKeys;

    fn nodes() -> Nodes {
        let config = Arc::new(KafkaConfig::for_test());
        let keys = ZooKeeperKeys::read(&config).expect("no keys are needed");
        Nodes {
            cluster_id: "cluster".to_owned(),
            environment: Environment::of_process(),
            listener_name: String::new(),
            to_brokers: connector::plain(),
            to_controllers: connector::plain(),
            zookeeper: ControllerZooKeeper::new(config, keys, || unreachable!("these tests use no ZooKeeper")),
            acl_places: watch::Sender::default(),
            announcements: Announcements::default(),
        }
    }

    /// A voter that died three minutes ago is still registered, but must not be reported as ready.
    #[test]
    fn a_voter_that_does_not_answer_is_silent_whatever_it_registered() {
        let voter = |replica_id, last_fetch_age_ms| ReplicaProgress {
            replica_id,
            directory_id: Uuid::ZERO,
            log_end_offset: 9,
            last_fetch_timestamp_ms: -1,
            last_fetch_age_ms,
            last_caught_up_timestamp_ms: -1,
        };
        let voters = [voter(3000, Some(0)), voter(3001, Some(1_000)), voter(3002, Some(180_000)), voter(3003, None)];
        assert_eq!(silent(&voters), BTreeSet::from([3002, 3003]));
    }

    #[tokio::test(start_paused = true)]
    async fn a_successor_that_has_to_read_every_state_is_waited_for() {
        let (network, mut table) =
            (MemoryNetwork::new(|| Duration::from_millis(1)), ApiTable::of_current_node_for_test());
        node_api::serve(&mut table, async |_, request: NodeRequest| {
            if matches!(request, NodeRequest::TakeOver { .. }) {
                tokio::time::sleep(TAKE_OVER_TIMEOUT * 10).await;
            }
            NodeReply::Done { text: String::new() }
        });
        let incoming = network.listen(([10, 0, 0, 2], 9092).into()).expect("free");
        let _broker = listener::start(incoming, ListenerShared::for_test("L", table)).expect("it serves");
        let nodes = Nodes { to_brokers: network.connector([10, 0, 0, 1].into()), ..nodes() };
        nodes.transfer("10.0.0.2:9092", "cluster", None, None).await.expect("it is alive");
        nodes.transfer("10.0.0.2:9092", "cluster", Some(1), None).await.expect_err("it has next to nothing to do");
    }

    /// The cluster has no active controller while the quorum waits for a successor that is restarting.
    #[tokio::test(start_paused = true)]
    async fn a_successor_that_does_not_serve_is_given_up_soon() {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        let address = listener.local_addr().expect("an address").to_string();
        let accepting = tokio::spawn(async move {
            let mut silent = Vec::new();
            while let Ok((stream, _)) = listener.accept().await {
                silent.push(stream);
            }
        });
        let began = Instant::now();
        let handed_over = nodes().transfer(&address, "cluster", None, None).await;
        assert!(matches!(handed_over, Err(ClaimError::Unavailable(_))), "{handed_over:?}");
        assert!(began.elapsed() <= 2 * DESCRIBE_TIMEOUT, "{:?}", began.elapsed());
        accepting.abort();
    }
}
