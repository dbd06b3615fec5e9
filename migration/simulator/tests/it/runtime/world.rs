//! Two controller processes with the real runtime and mirror, and everything around them in memory.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use kedge_metadata_state::{
    BrokerId, Image, MetadataVersion, Record, TopicId, Uuid,
    diff::{DiffScope, describe_differences},
    image::{BrokerRegistration, ControllerRegistration, Endpoint},
    records::{FeatureLevelRecord, MetadataRecord, PartitionRecord, TopicRecord},
    undo::UndoFacts,
};
use kedge_metadata_store::{ClaimError, CommitReply, KRaftEpoch, Mirror, Position, PushProgress, RefusedRegistration};
use kedge_migration::{
    apache_brokers::{ApacheBroker, ApacheFindings},
    decide::{Command, Settings},
    files::Files,
    node_api::{MetadataAuthority, NoAnswer, NodeDescription, NodeReply, NodeRequest},
    readiness::{BrokerFindings, Findings, MigrationZnode, QuorumFindings},
    rollback::RollbackCommand,
    runtime::{
        self, MigrationConfig, MigrationHandle,
        ports::{Described, FeedSender, FleetPort, Ports, PushPort, QuorumPort, SecondReader, Silence, UndoPort, feed},
    },
    verify::{self, ZnodeSummary},
};
use kedge_simulator::quorum::Quorum;
use kedge_zookeeper::{
    ZooKeeperMirror,
    model_client::ModelCluster,
    tree::{Tree, read_controller, read_image},
    zk::Op,
    znodes,
};
use parking_lot::{Mutex, MutexGuard};

pub(super) const CLUSTER: &str = "runtime-test";
pub(super) const CONTROLLERS: [BrokerId; 2] = [100, 101];
const BROKERS: [BrokerId; 3] = [1, 2, 3];
const DEADLINE: Duration = Duration::from_secs(300);
/// How long the second reader tries.
const ZOOKEEPER_TIMEOUT: Duration = Duration::from_secs(20);

/// What every controller of the cluster sees.
pub(super) struct Shared {
    quorum: Mutex<Quorum>,
    pub(super) zookeeper: ModelCluster,
    /// A node that does not answer the settings and connection checks.
    pub(super) silent_in_checks: Mutex<Option<BrokerId>>,
    /// The brokers change their source whenever they may.
    pub(super) brokers_follow: AtomicBool,
    pub(super) is_frozen: AtomicBool,
    pub(super) hits: Mutex<Vec<&'static str>>,
    /// A broker that nobody reaches.
    pub(super) silent_broker: Mutex<Option<BrokerId>>,
    pub(super) is_silent_broker_foreign: AtomicBool,
    /// What the next pass of the second reader takes.
    pub(super) next_pass: Mutex<Option<Duration>>,
}

impl Shared {
    pub(super) fn quorum(&self) -> MutexGuard<'_, Quorum> {
        self.quorum.lock()
    }

    pub(super) fn raw_tree(&self) -> Tree {
        self.zookeeper.tree().known()
    }

    fn tree(&self) -> Image {
        read_image(&self.raw_tree()).image
    }

    pub(super) fn controller(&self) -> kedge_metadata_store::ControllerZnode {
        read_controller(&self.raw_tree()).unwrap()
    }
}

/// One controller process.
pub(super) struct Controller {
    id: BrokerId,
    shared: Arc<Shared>,
    feed: FeedSender,
}

#[async_trait]
impl QuorumPort for Controller {
    async fn freeze(&self, _: KRaftEpoch) {
        self.shared.is_frozen.store(true, Ordering::SeqCst);
    }
    async fn thaw(&self, _: KRaftEpoch) {
        self.shared.is_frozen.store(false, Ordering::SeqCst);
    }
    async fn commit(&self, kraft_epoch: KRaftEpoch, batches: Vec<Vec<Record>>) -> CommitReply {
        tokio::time::sleep(Duration::from_millis(3)).await;
        let mut quorum = self.shared.quorum();
        if quorum.leader != self.id || quorum.leader_epoch() != kraft_epoch.0 {
            return CommitReply::Refused;
        }
        batches.into_iter().for_each(|batch| quorum.append(batch));
        self.feed.committed(&Arc::new(quorum.image.clone()), Position(quorum.at().last_offset));
        CommitReply::Committed
    }
    async fn confirm(&self, kraft_epoch: KRaftEpoch) -> bool {
        let quorum = self.shared.quorum();
        quorum.leader == self.id && quorum.leader_epoch() == kraft_epoch.0
    }
    fn set_in_zookeeper(&self, _: BTreeSet<BrokerId>) {}
    fn log_epochs(&self) -> Vec<(i32, i64)> {
        self.shared.quorum().epochs.clone()
    }
    fn log_end_offset(&self) -> i64 {
        self.shared.quorum().end_offset()
    }
    fn voters(&self) -> BTreeMap<BrokerId, String> {
        CONTROLLERS.map(|id| (id, format!("c{id}:9093"))).into()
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
        let quorum = self.shared.quorum();
        (Some(quorum.leader), quorum.leader_epoch())
    }
    fn refused_registrations(&self) -> BTreeMap<BrokerId, RefusedRegistration> {
        BTreeMap::new()
    }
}

/// These brokers are all Kedge.
impl PushPort for Brokers {
    fn start(&self, _: KRaftEpoch, _: i32, _: &Image) {
        panic!("no broker needs pushes");
    }
    fn stop(&self) {}
    fn mirrored(&self, _: &Image) {}
    fn progress(&self) -> BTreeMap<BrokerId, PushProgress> {
        BTreeMap::new()
    }
}

struct Brokers(Arc<Shared>);

#[async_trait]
impl FleetPort for Brokers {
    fn listener_name(&self) -> &'static str {
        "PLAINTEXT"
    }

    fn announced_address(&self, _: BrokerId, _: &str) -> Option<String> {
        None
    }

    async fn meet(&self, brokers: BTreeMap<BrokerId, String>, voters: BTreeMap<BrokerId, String>, files: &mut Files) {
        let silent = *self.0.silent_in_checks.lock();
        let answers = |id: &BrokerId| Some(*id) != silent;
        files.closed_to_brokers = brokers.into_keys().filter(answers).map(|id| (id, Vec::new())).collect();
        for id in voters.into_keys().filter(answers) {
            files.controllers.insert(id, Default::default());
            files.closed_to_controllers.insert(id, Vec::new());
        }
    }

    async fn describe(&self, addresses: BTreeMap<BrokerId, String>) -> BTreeMap<BrokerId, Described> {
        let follows = self.0.quorum().rules() && self.0.brokers_follow.load(Ordering::SeqCst);
        let describe = |node_id: BrokerId| NodeDescription {
            node_id,
            kedge_version: "test".to_owned(),
            cluster_id: CLUSTER.to_owned(),
            pid: 1,
            is_broker: true,
            authority: Some(if follows { MetadataAuthority::KRaft } else { MetadataAuthority::ZooKeeper }),
            is_armed: true,
            metadata_versions: (17, 21),
            supports_undo: true,
            metadata_offset: i64::MAX,
            ..NodeDescription::default()
        };
        let silent = *self.0.silent_broker.lock();
        let answer = |id: BrokerId, address: String| match silent {
            Some(broker_id) if broker_id == id => {
                let is_foreign = self.0.is_silent_broker_foreign.load(Ordering::SeqCst);
                let what = if is_foreign { "connection closed" } else { "connection refused" };
                Err(Silence { why: format!("{address}: {what}"), is_foreign, apache: None })
            }
            _ => Ok(describe(id)),
        };
        addresses.into_iter().map(|(id, address)| (id, answer(id, address))).collect()
    }

    async fn inspect_apache_brokers(
        &self,
        _: BTreeMap<BrokerId, (String, ApacheBroker)>,
    ) -> BTreeMap<BrokerId, ApacheFindings> {
        BTreeMap::new()
    }

    async fn accepting_controller(&self, _: BTreeMap<BrokerId, String>, _: i32) -> BTreeSet<BrokerId> {
        BTreeSet::new()
    }

    async fn read_ahead(&self, _: &str) {
        assert!(!self.0.is_frozen.load(Ordering::SeqCst));
        self.0.hits.lock().push("the successor reads");
    }

    async fn transfer(
        &self,
        address: &str,
        _: &str,
        highest_stamp: Option<i32>,
        controller_epoch_zk_version: Option<i32>,
    ) -> Result<(), ClaimError> {
        assert!(
            highest_stamp.is_none_or(|highest_stamp| highest_stamp >= read_image(&self.0.raw_tree()).highest_stamp)
        );
        let broker_id: BrokerId = address.trim_start_matches('b').trim_end_matches(":9092").parse().unwrap();
        let tree = self.0.raw_tree();
        let epoch_node = tree.get(znodes::CONTROLLER_EPOCH).unwrap();
        assert_eq!(controller_epoch_zk_version, Some(epoch_node.stat.zk_version));
        let next = znodes::decode_controller_epoch(&epoch_node.data).unwrap() + 1;
        let mut ops = vec![Op::set(
            znodes::CONTROLLER_EPOCH,
            znodes::encode_controller_epoch(next),
            Some(epoch_node.stat.zk_version),
        )];
        for path in [znodes::CONTROLLER, znodes::MIGRATION] {
            ops.extend(tree.zk_version(path).map(|zk_version| Op::delete(path, Some(zk_version))));
        }
        ops.push(Op::create_ephemeral(znodes::CONTROLLER, znodes::encode_controller(broker_id, 0, -1)));
        self.0.zookeeper.outside_write(&ops).map(drop).map_err(|_| ClaimError::Raced("test".to_owned()))
    }
}

/// Every address leads to the one ZooKeeper of the test.
struct Ensembles(Arc<Shared>, BrokerId);

#[async_trait]
impl UndoPort for Ensembles {
    fn open(&self, _: &UndoFacts) -> (Arc<dyn Mirror>, Arc<dyn SecondReader>) {
        (self.open_for_reading(""), Arc::new(Reader(self.0.clone())))
    }

    fn open_for_reading(&self, _: &str) -> Arc<dyn Mirror> {
        Arc::new(ZooKeeperMirror::of_cluster(
            Arc::new(self.0.zookeeper.connector(self.1)),
            CLUSTER,
            self.0.quorum().log_since(),
        ))
    }

    async fn describe_controllers(&self, addresses: BTreeMap<BrokerId, String>) -> BTreeMap<BrokerId, Described> {
        Brokers(self.0.clone()).describe(addresses).await
    }

    fn rejected_metadata(&self, _: &Image) -> Vec<String> {
        Vec::new()
    }
}

struct Reader(Arc<Shared>);

#[async_trait]
impl SecondReader for Reader {
    async fn findings(
        &self,
        brokers: BTreeMap<BrokerId, Option<NodeDescription>>,
        quorum: QuorumFindings,
    ) -> Result<Findings, NoAnswer> {
        let broker = |description: Option<NodeDescription>| BrokerFindings {
            has_ephemeral: true,
            is_kedge_of_this_version: Some(description.is_some()),
            is_armed: true,
            ..Default::default()
        };
        let tree = self.0.raw_tree();
        let epoch = tree.get(znodes::CONTROLLER_EPOCH).map(|node| znodes::decode_controller_epoch(&node.data).unwrap());
        Ok(Findings {
            migration: if tree.contains(znodes::MIGRATION) { MigrationZnode::Empty } else { MigrationZnode::Absent },
            zk_controller_epoch: epoch,
            cluster_id: CLUSTER.to_owned(),
            brokers: brokers.into_iter().map(|(id, description)| (id, broker(description))).collect(),
            quorum: Some(quorum),
            ..Default::default()
        })
    }
    async fn znode_summary(&self) -> Result<ZnodeSummary, NoAnswer> {
        if !self.0.zookeeper.is_available() {
            tokio::time::sleep(ZOOKEEPER_TIMEOUT).await;
            return Err(NoAnswer::new("ZooKeeper does not answer"));
        }
        let pass = self.0.next_pass.lock().take();
        if let Some(pass) = pass {
            tokio::time::sleep(pass).await;
        }
        let raw = self.0.raw_tree();
        let cluster_id = raw.get(znodes::CLUSTER_ID).map(|node| znodes::decode_cluster_id(&node.data).unwrap());
        Ok(ZnodeSummary { cluster_id, ..verify::summarize(&self.0.tree()) })
    }
}

#[track_caller]
pub(super) fn assert_done(reply: NodeReply) {
    assert!(matches!(reply, NodeReply::Done { .. }), "{reply:?}");
}

pub(super) fn rollback() -> Command {
    Command::Rollback(RollbackCommand { accept_loss: true, ..Default::default() })
}

pub(super) struct World {
    pub(super) shared: Arc<Shared>,
    pub(super) controllers: BTreeMap<BrokerId, (Arc<Controller>, MigrationHandle)>,
}

fn topic_records(number: u8) -> Vec<MetadataRecord> {
    let topic_id = TopicId::from_bytes([number; 16]);
    let partition = |partition_id: i32| PartitionRecord {
        topic_id,
        partition_id,
        replicas: vec![1, 2, 3],
        isr: vec![1, 2, 3],
        leader: 1,
        leader_epoch: 0,
        // Above the dataVersion that a new znode has.
        partition_epoch: 3,
        ..Default::default()
    };
    let topic = TopicRecord { name: format!("topic-{number}"), topic_id };
    vec![topic.into(), partition(0).into(), partition(1).into()]
}

impl World {
    /// A cluster of three brokers under ZooKeeper, a quorum of two controllers beside it, everybody registered. Its state is `prepared`.
    pub(super) async fn new() -> World {
        World::at_level(MetadataVersion::LATEST).await
    }

    /// The same, moved to the quorum.
    pub(super) async fn dual() -> World {
        let world = World::new().await;
        world.start().await;
        world.until("dual").await;
        world
    }

    pub(super) async fn at_level(level: MetadataVersion) -> World {
        let zookeeper = ModelCluster::new(true);
        for path in znodes::TOP_LEVEL {
            let _ = zookeeper.outside_write(&[Op::create(path, "")]);
        }
        let mut ops = vec![
            Op::create(znodes::CLUSTER_ID, znodes::encode_cluster_id(CLUSTER)),
            Op::create(znodes::CONTROLLER_EPOCH, znodes::encode_controller_epoch(1)),
            Op::create_ephemeral(znodes::CONTROLLER, znodes::encode_controller(1, 0, -1)),
        ];
        ops.extend(BROKERS.map(|id| {
            let data = format!(
                r#"{{"listener_security_protocol_map":{{"L":"PLAINTEXT"}},"endpoints":["L://b{id}:9092"],"jmx_port":-1,"features":{{}},"host":"b{id}","timestamp":"1","port":9092,"version":5}}"#
            );
            Op::create_ephemeral(format!("/brokers/ids/{id}"), data)
        }));
        zookeeper.outside_write(&ops).unwrap();
        let mut quorum = Quorum::new(CONTROLLERS[0]);
        quorum.append(registrations(level));
        let shared = Arc::new(Shared {
            quorum: Mutex::new(quorum),
            zookeeper,
            brokers_follow: AtomicBool::new(true),
            is_frozen: AtomicBool::new(false),
            hits: Mutex::default(),
            silent_in_checks: Mutex::default(),
            next_pass: Mutex::default(),
            silent_broker: Mutex::default(),
            is_silent_broker_foreign: AtomicBool::default(),
        });
        let mut world = World { shared, controllers: BTreeMap::new() };
        CONTROLLERS.into_iter().for_each(|id| world.boot(id));
        world.elect(CONTROLLERS[0]);
        world.until("prepared").await;
        world
    }

    fn boot(&mut self, id: BrokerId) {
        let (sender, receiver) = feed();
        let controller = Arc::new(Controller { id, shared: self.shared.clone(), feed: sender });
        let (shared, started) = (self.shared.clone(), tokio::time::Instant::now());
        let ports = Ports {
            quorum: controller.clone(),
            mirror: Arc::new(ZooKeeperMirror::of_cluster(
                Arc::new(self.shared.zookeeper.connector(id)),
                CLUSTER,
                self.shared.quorum().log_since(),
            )),
            fleet: Arc::new(Brokers(self.shared.clone())),
            pushes: Arc::new(Brokers(self.shared.clone())),
            second_reader: Arc::new(Reader(self.shared.clone())),
            undo: Arc::new(Ensembles(self.shared.clone(), id)),
            clock: Arc::new(move || started.elapsed().as_millis() as i64),
            crash: Arc::new(move |name| shared.hits.lock().push(name)),
        };
        let settings = Settings::new(id, |_| true);
        let config = MigrationConfig { cluster_id: CLUSTER.to_owned(), settings, ports, feed: receiver };
        let (handle, _task) = runtime::start(config);
        self.controllers.insert(id, (controller, handle));
    }

    /// Another term; the old leader hears of it.
    pub(super) fn elect(&self, id: BrokerId) {
        let old = self.shared.quorum().leader;
        self.controllers[&old].0.feed.resigned();
        // The frozen controller goes with its term.
        self.shared.is_frozen.store(false, Ordering::SeqCst);
        let mut quorum = self.shared.quorum();
        quorum.elect(id);
        let position = Position(quorum.at().last_offset);
        let epoch = KRaftEpoch(quorum.leader_epoch());
        self.controllers[&id].0.feed.activated(epoch, &Arc::new(quorum.image.clone()), position);
    }

    pub(super) fn leader(&self) -> &MigrationHandle {
        let leader = self.shared.quorum().leader;
        &self.controllers[&leader].1
    }

    pub(super) async fn command(&self, command: Command) -> NodeReply {
        self.ask(NodeRequest::Command { cluster_id: CLUSTER.to_owned(), execute: true, command }).await
    }

    pub(super) async fn ask(&self, request: NodeRequest) -> NodeReply {
        self.leader().answer(request, Default::default()).await.unwrap()
    }

    /// Waits until the active controller shows this state, and rests in it.
    #[track_caller]
    pub(super) fn until(&self, state: &'static str) -> impl Future<Output = ()> {
        let caller = std::panic::Location::caller();
        async move {
            let deadline = tokio::time::Instant::now() + DEADLINE;
            loop {
                tokio::time::sleep(Duration::from_millis(20)).await;
                let status = self.leader().status();
                let rests = state != "dual" || (status.mirror_lag == Some(0) && status.zk_controller_epoch.is_some());
                if status.state.to_string() == state && rests {
                    return;
                }
                assert!(tokio::time::Instant::now() < deadline, "{caller}: not {state} but {status:#?}");
            }
        }
    }

    /// As [`Self::until`], and ZooKeeper must then have the quorum's metadata.
    #[track_caller]
    pub(super) fn until_equal_in(&self, state: &'static str) -> impl Future<Output = ()> {
        let reached = self.until(state);
        async move {
            reached.await;
            self.check_equal();
        }
    }

    pub(super) async fn start(&self) {
        // A look at the fleet comes first.
        tokio::time::sleep(Duration::from_millis(2_500)).await;
        assert_done(self.command(Command::Start { without_brokers: [].into() }).await);
    }

    pub(super) async fn rollback(&self) -> NodeReply {
        tokio::time::sleep(Duration::from_millis(2_500)).await;
        self.command(rollback()).await
    }

    /// The quorum's controller makes a topic.
    pub(super) fn make_topic(&self, number: u8) {
        assert!(!self.shared.is_frozen.load(Ordering::SeqCst), "frozen");
        let mut quorum = self.shared.quorum();
        quorum.append(topic_records(number).into_iter().map(Record::from).collect());
        let (image, position) = (Arc::new(quorum.image.clone()), Position(quorum.at().last_offset));
        self.controllers[&quorum.leader].0.feed.committed(&image, position);
    }

    /// As an old tool with `--zookeeper` does it: no fence, no topic id, no dataVersion.
    pub(super) fn write_like_an_old_tool(&self, ops: &[Op]) {
        self.shared.zookeeper.outside_write(ops).unwrap();
    }

    /// Deletes every znode.
    pub(super) fn empty_zookeeper(&self) {
        let mut deletions: Vec<Op> =
            self.shared.zookeeper.tree().nodes().map(|(path, _)| Op::delete(path, None)).collect();
        deletions.reverse();
        self.shared.zookeeper.outside_write(&deletions).unwrap();
    }

    pub(super) fn unacknowledged(&self) -> Vec<String> {
        self.leader().status().foreign_writes.listed.iter().map(ToString::to_string).collect()
    }

    pub(super) fn check_equal(&self) {
        let differences = describe_differences(&self.shared.tree(), &self.shared.quorum().image, DiffScope::Shared);
        assert!(differences.is_empty(), "{differences:?}");
    }
}

fn registrations(level: MetadataVersion) -> Vec<Record> {
    let endpoint = |host: String, port| Endpoint { listener_name: "L".to_owned(), host, port, security_protocol: 0 };
    let brokers = BROKERS.map(|broker_id| {
        let registration = BrokerRegistration {
            listeners: vec![endpoint(format!("b{broker_id}"), 9092)],
            ..BrokerRegistration::new(broker_id, i64::from(broker_id) + 10)
        };
        MetadataRecord::RegisterBroker(registration.to_record())
    });
    let controllers = CONTROLLERS.map(|controller_id| {
        let registration = ControllerRegistration {
            controller_id,
            incarnation_id: Uuid::ZERO,
            zk_migration_ready: true,
            listeners: vec![endpoint(format!("c{controller_id}"), 9093)],
            features: BTreeMap::new(),
        };
        MetadataRecord::RegisterController(registration.to_record())
    });
    let level = FeatureLevelRecord { name: "metadata.version".to_owned(), feature_level: level.feature_level() };
    [level.into()].into_iter().chain(brokers).chain(controllers).map(|record: MetadataRecord| record.into()).collect()
}
