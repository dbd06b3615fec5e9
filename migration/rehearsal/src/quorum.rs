//! The quorum of a rehearsal: one voter with the real Raft log, controller and migration runtime, and without a network.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs::Permissions,
    os::unix::fs::PermissionsExt as _,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use async_trait::async_trait;
use bytes::Bytes;
use kedge_controller::{controllers, election};
use kedge_controller_shell::{
    random::OsRandom,
    runtime::{self as controller_runtime, CommitListener, ControllerConfig, ControllerHandle},
};
use kedge_metadata_state::{
    BrokerId, Image, Record, TopicIdPartition, Touched, history::Issuer, image::ControllerRegistration,
    metadata_version::supported_features, undo::UndoFacts,
};
use kedge_metadata_store::{CommitReply, KRaftEpoch, Mirror, Position, RefusedRegistration};
use kedge_migration::{
    decide::{Command, Settings},
    node_api::{MigrationStatus, NodeReply, NodeRequest},
    runtime::{
        self, MigrationConfig, MigrationHandle,
        ports::{self, Described, FeedSender, Ports, QuorumPort, SecondReader, UndoPort},
    },
    state::MigrationState,
};
use kedge_net::clock::{Clock as _, SystemClock};
use kedge_raft::{
    KafkaRequest, KafkaResponse, Peer, RaftNode, RaftNodeConfig, RaftRpc, RaftTransport, Target, TransportError,
};
use kedge_zookeeper::{ZooKeeperMirror, store::is_holdable};
use parking_lot::Mutex;
use tempfile::TempDir;
use tokio::time::sleep;

use crate::{
    RehearsalError, Stop,
    brokers::{Brokers, LISTENER, endpoint, uuid},
    copy::ZooKeeperCopy,
    reader::ModelReader,
};

/// Longer than any rehearsal. No session expires and no periodic task runs meanwhile.
const NEVER: Duration = Duration::from_secs(86_400);
/// A step that has not ended after this time never will.
const STEP_TIMEOUT: Duration = Duration::from_secs(600);
const POLL_INTERVAL: Duration = Duration::from_millis(10);
/// Partitions that get a new leader epoch in one request.
const PARTITIONS_AT_ONCE: usize = 5_000;

pub(crate) struct Quorum {
    pub(crate) controller: ControllerHandle,
    migration: MigrationHandle,
    voter: Arc<Voter>,
    cluster_id: String,
    /// The metadata log holds credentials, so only the owner can read it, and it is deleted with this.
    _directory: TempDir,
}

impl Quorum {
    /// Returns when the state is `prepared`, with all brokers registered.
    pub(crate) async fn start(
        copy: &ZooKeeperCopy,
        brokers: Arc<Brokers>,
        temporary: &Path,
    ) -> Result<Quorum, RehearsalError> {
        let is_free = |id: &BrokerId| !copy.live_brokers.contains(id) && !copy.dead_brokers.contains(id);
        let node_id = (0..).find(is_free).expect("there are more IDs than brokers");
        let mut directory = tempfile::Builder::new();
        directory.prefix("kedge-rehearsal-").permissions(Permissions::from_mode(0o700));
        let directory = directory.tempdir_in(temporary).map_err(RehearsalError::Directory)?;
        let mut raft_config = RaftNodeConfig::new(node_id, [node_id], directory.path(), &copy.cluster_id);
        raft_config.timeouts.commit = STEP_TIMEOUT;
        let raft = RaftNode::start(raft_config, Arc::new(NoNetwork), Arc::new(|| SystemClock.now_ms())).await?;

        let (sender, feed) = ports::feed();
        let controller = controller_runtime::start(ControllerConfig {
            store: Arc::new(raft.store()),
            node_id,
            settings: kedge_controller::Settings {
                zookeeper_metadata_migration_enable: true,
                auto_leader_rebalance_enable: false,
                broker_session_timeout_ms: NEVER.as_secs() as i64 * 1000,
                inter_broker_listener_name: LISTENER.to_owned(),
                ..kedge_controller::Settings::for_cluster(&copy.cluster_id, node_id)
            },
            rebalance_interval: NEVER,
            max_idle_interval: Duration::ZERO,
            clock: Arc::new(SystemClock),
            metrics: Arc::default(),
            random: Box::new(OsRandom),
            listener: Arc::new(Commits(sender)),
        });
        let voter = Arc::new(Voter { node_id, raft, controller: controller.clone(), pauses: Mutex::default() });
        let ports = Ports {
            quorum: voter.clone(),
            mirror: Arc::new(ZooKeeperMirror::new(Arc::new(copy.model.connector(node_id)))),
            fleet: brokers.clone(),
            pushes: brokers.clone(),
            second_reader: Arc::new(ModelReader::new(copy.model.clone())),
            undo: Arc::new(NoNetwork),
            clock: Arc::new(|| SystemClock.now_ms()),
            crash: Arc::new(|_| {}),
        };
        let settings = Settings { full_diff_ms: NEVER.as_secs() as i64 * 1000, ..Settings::new(node_id, is_holdable) };
        let cluster_id = copy.cluster_id.clone();
        let (migration, _) = runtime::start(MigrationConfig { cluster_id: cluster_id.clone(), settings, ports, feed });
        let quorum = Quorum { controller, migration, voter, cluster_id, _directory: directory };
        match quorum.register(&brokers, copy.live_brokers.len()).await {
            Ok(()) => Ok(quorum),
            Err(Stop::Error(error)) => Err(error),
            Err(Stop::Refused(problems)) => Err(RehearsalError::Failed(format!("{problems:?}"))),
        }
    }

    async fn register(&self, brokers: &Brokers, count: usize) -> Result<(), Stop> {
        self.wait_for(|_| self.controller.active_epoch().is_some()).await?;
        let registration = ControllerRegistration {
            controller_id: self.voter.node_id,
            incarnation_id: uuid(self.voter.node_id),
            zk_migration_ready: true,
            listeners: vec![endpoint(self.voter.node_id)],
            features: supported_features(),
        };
        let registered = self
            .controller
            .decide_membership(move |context, _| controllers::register_controller(context, &registration));
        registered.await.map_err(|error| RehearsalError::Failed(error.to_string()))?;
        brokers.register(self, true).await?;
        self.wait_for(|status| status.brokers.values().filter(|it| it.lacks().is_none()).count() == count).await
    }

    pub(crate) async fn stop(self) {
        self.voter.raft.shutdown().await;
    }

    pub(crate) async fn ask(&self, request: NodeRequest) -> Result<NodeReply, Stop> {
        match self.migration.answer(request, Issuer::default()).await {
            Some(NodeReply::Refused { problems }) => Err(Stop::Refused(problems)),
            Some(reply) => Ok(reply),
            None => Err(RehearsalError::Failed("the migration does not know the request".to_owned()).into()),
        }
    }

    pub(crate) async fn command(&self, command: Command) -> Result<(), Stop> {
        match self.ask(NodeRequest::Command { cluster_id: self.cluster_id.clone(), execute: true, command }).await? {
            NodeReply::Done { .. } => Ok(()),
            other => Err(RehearsalError::Failed(format!("a command was answered with {other:?}")).into()),
        }
    }

    /// Waits for a status, or until the migration is blocked or has abandoned a rollback.
    pub(crate) async fn wait_for(&self, is_reached: impl Fn(&MigrationStatus) -> bool) -> Result<(), Stop> {
        let began = Instant::now();
        loop {
            // The runtime hears of a commit a moment after its caller does.
            sleep(POLL_INTERVAL).await;
            let status = self.migration.status();
            match (&status.state, status.given_up.clone()) {
                (MigrationState::Blocked(_), _) => return Err(Stop::Refused(status.blocked)),
                (_, Some(problem)) => return Err(Stop::Refused(vec![problem])),
                // The new state is shown before the pause ends, and a paused controller refuses every request.
                _ if is_reached(&status) && self.voter.pauses.lock().since.is_none() => return Ok(()),
                (state, None) if began.elapsed() > STEP_TIMEOUT => {
                    let waiting = status.waiting.unwrap_or_default();
                    return Err(
                        RehearsalError::Failed(format!("it does not leave the state {state}: {waiting}")).into()
                    );
                }
                _ => {}
            }
        }
    }

    /// Makes the dual-write rewrite the state of every partition that has a leader, without changing a leader or an ISR.
    pub(crate) async fn raise_leader_epochs(&self) -> Result<(), RehearsalError> {
        let image = self.voter.raft.metadata_log().image();
        let led = image.topics.partitions().filter(|(_, _, partition)| partition.leader >= 0);
        let led: Vec<TopicIdPartition> = led.map(|(at, _, _)| at).collect();
        for partitions in led.chunks(PARTITIONS_AT_ONCE).map(<[_]>::to_vec) {
            let raised = self.controller.decide(move |context, _| election::raise_leader_epochs(context, &partitions));
            raised.await.map_err(|error| RehearsalError::Failed(error.to_string()))?;
        }
        Ok(())
    }

    /// Counts this time as part of a pause of metadata changes.
    pub(crate) fn add_pause(&self, pause: Duration) {
        self.voter.pauses.lock().total += pause;
    }

    /// How long metadata changes were paused since the last call.
    pub(crate) fn take_pause(&self) -> Duration {
        let Pauses { since, total } = std::mem::take(&mut *self.voter.pauses.lock());
        // A finalization is answered just before its pause ends.
        total + since.map(|since| since.elapsed()).unwrap_or_default()
    }
}

#[derive(Default)]
struct Pauses {
    since: Option<Instant>,
    total: Duration,
}

struct Voter {
    node_id: BrokerId,
    raft: RaftNode,
    controller: ControllerHandle,
    pauses: Mutex<Pauses>,
}

#[async_trait]
impl QuorumPort for Voter {
    async fn freeze(&self, kraft_epoch: KRaftEpoch) {
        self.pauses.lock().since = Some(Instant::now());
        self.controller.freeze(kraft_epoch.0).await;
    }

    async fn thaw(&self, kraft_epoch: KRaftEpoch) {
        // Every test sees the order of a busy machine: the new state is shown well before the pause ends.
        #[cfg(test)]
        sleep(POLL_INTERVAL * 10).await;
        self.controller.thaw(kraft_epoch.0).await;
        let mut pauses = self.pauses.lock();
        let pause = pauses.since.take().map(|since| since.elapsed()).unwrap_or_default();
        pauses.total += pause;
    }

    async fn commit(&self, kraft_epoch: KRaftEpoch, batches: Vec<Vec<Record>>) -> CommitReply {
        self.controller.commit_batches(kraft_epoch.0, batches).await
    }

    async fn confirm(&self, kraft_epoch: KRaftEpoch) -> bool {
        self.raft.confirm_leadership(kraft_epoch.0).await
    }

    fn log_epochs(&self) -> Vec<(i32, i64)> {
        self.raft.metadata_log().leader_epochs()
    }

    fn log_end_offset(&self) -> i64 {
        self.raft.metadata_log().high_watermark()
    }

    fn voters(&self) -> BTreeMap<BrokerId, String> {
        [(self.node_id, endpoint(self.node_id).address())].into()
    }

    fn is_dynamic(&self) -> bool {
        false
    }

    fn is_on_brokers(&self) -> bool {
        false
    }

    fn silent_voters(&self) -> BTreeSet<BrokerId> {
        BTreeSet::new()
    }

    fn leader(&self) -> (Option<BrokerId>, i32) {
        let leader = self.raft.metadata_log().leader_and_epoch();
        (leader.leader_id, leader.leader_epoch)
    }

    fn refused_registrations(&self) -> BTreeMap<BrokerId, RefusedRegistration> {
        BTreeMap::new()
    }

    fn set_in_zookeeper(&self, _: BTreeSet<BrokerId>) {}
}

struct Commits(FeedSender);

impl CommitListener for Commits {
    fn activated(&self, controller_epoch: i32, image: &Arc<Image>, position: Position) {
        self.0.activated(KRaftEpoch(controller_epoch), image, position);
    }

    fn committed(&self, _: &Arc<Image>, after: &Arc<Image>, _: &Touched, position: Position) {
        self.0.committed(after, position);
    }

    fn resigned(&self) {
        self.0.resigned();
    }
}

/// A single voter calls no other, and a rehearsal has no undo.
struct NoNetwork;

#[async_trait]
impl RaftTransport for NoNetwork {
    async fn call(&self, _: &Peer, _: RaftRpc, _: Bytes, _: Duration) -> Result<Bytes, TransportError> {
        unreachable!("there is no other voter")
    }

    async fn call_kafka(&self, _: &Target, _: KafkaRequest, _: Duration) -> Result<KafkaResponse, TransportError> {
        unreachable!("there is no other voter")
    }
}

#[async_trait]
impl UndoPort for NoNetwork {
    fn open(&self, _: &UndoFacts) -> (Arc<dyn Mirror>, Arc<dyn SecondReader>) {
        unreachable!("no undo is ordered")
    }

    fn open_for_reading(&self, _: &str) -> Arc<dyn Mirror> {
        unreachable!("no undo is ordered")
    }

    async fn describe_controllers(&self, _: BTreeMap<BrokerId, String>) -> BTreeMap<BrokerId, Described> {
        unreachable!("no undo is ordered")
    }

    fn rejected_metadata(&self, _: &Image) -> Vec<String> {
        unreachable!("no undo is ordered")
    }
}
