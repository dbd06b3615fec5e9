//! On a log kept in memory: the gate (what is decided in PRE_MIGRATION and under a freeze), and what the controller does by itself.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use async_trait::async_trait;
use kedge_clock::ManualClock;
use kedge_controller::{
    ApiResult, Random, Settings,
    brokers::{self, HeartbeatReply, HeartbeatRequest, RegisterBrokerRequest},
    configs::{AlterOptions, ConfigChange, ConfigOperation, ResourceChanges, incremental_alter_configs},
    topics,
};
use kedge_metadata_state::{
    Delta, Dialect, Image, MetadataVersion, Record, SidecarRecord, TopicId, Touched, Uuid,
    image::{ConfigResource, ConfigResourceType, Endpoint, ZkMigrationState},
    records::{
        BeginTransactionRecord, EndTransactionRecord, MetadataRecord, PartitionChangeRecord, PartitionRecord,
        RegisterBrokerRecord, TopicRecord, ZkMigrationStateRecord,
    },
    sidecar::{MigrationFacts, MigrationPhase},
};
use kedge_metadata_store::{
    CampaignError, Candidate, CommitError, CommitReply, ControllerTerm, Fence, Held, LoadError, MetadataStore,
    Observations, Observed, Outcome, Position, StoreFence, Unit,
};
use kedge_net::lines_for_test::LinesForTest;
use parking_lot::Mutex;

use super::*;

/// A log of one voter.
struct FakeLog {
    state: Mutex<FakeState>,
}

struct FakeState {
    image: Image,
    end_offset: i64,
    epoch: i32,
    entries: Vec<Vec<Record>>,
    fail_at_entry: Option<usize>,
    /// The next commit takes so long.
    stall: Option<Duration>,
    /// The next commit finds this external write, and conflicts with it.
    external: Option<Vec<Record>>,
    observers: Vec<tokio::sync::mpsc::UnboundedSender<Observed>>,
}

impl FakeLog {
    fn new(image: Image) -> Arc<FakeLog> {
        let state = FakeState {
            image,
            end_offset: 10,
            epoch: 0,
            entries: Vec::new(),
            fail_at_entry: None,
            stall: None,
            external: None,
            observers: Vec::new(),
        };
        Arc::new(FakeLog { state: Mutex::new(state) })
    }

    fn entries(&self) -> Vec<String> {
        let state = self.state.lock();
        let entries = state.entries.iter();
        entries.map(|records| records.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ")).collect()
    }
}

#[async_trait]
impl MetadataStore for FakeLog {
    fn can_hold(&self, record: &Record) -> Held {
        let is_departure = matches!(record, Record::Metadata(MetadataRecord::UnregisterBroker(_)));
        if is_departure && self.state.lock().image.dialect == Dialect::ZOOKEEPER { Held::No } else { Held::Exactly }
    }

    async fn load(&self) -> Result<(Arc<Image>, Position, Observations), LoadError> {
        let (sender, observations) = Observations::channel();
        let mut state = self.state.lock();
        state.observers.push(sender);
        Ok((Arc::new(state.image.clone()), Position(state.end_offset - 1), observations))
    }

    async fn campaign(&self, _: Candidate) -> Result<ControllerTerm, CampaignError> {
        let mut state = self.state.lock();
        state.epoch += 1;
        let leader_epoch = state.epoch;
        Ok(ControllerTerm { controller_epoch: leader_epoch, fence: StoreFence::Raft { leader_epoch } })
    }

    async fn commit(&self, _: Fence<'_>, units: Vec<Unit>) -> Result<Vec<Outcome>, CommitError> {
        let stall = self.state.lock().stall.take();
        if let Some(stall) = stall {
            tokio::time::sleep(stall).await;
        }
        let mut state = self.state.lock();
        if let Some(records) = state.external.take() {
            let batch = Observed::Batch { at: Position(state.end_offset), records: records.clone(), own: false };
            state.end_offset += 1;
            state.observers.retain(|observer| observer.send(batch.clone()).is_ok());
            return Ok(units.iter().map(|_| Outcome::Conflict { now: records.clone() }).collect());
        }
        let mut outcomes = Vec::new();
        for unit in units {
            if state.fail_at_entry == Some(state.entries.len()) {
                return Err(CommitError::Unknown { from_unit: 0, cause: "lost".to_owned() });
            }
            let mut delta = Delta::new(&state.image);
            super::replay(&mut delta, &unit.records);
            state.image = delta.apply().0;
            let metadata = unit.records.iter().filter(|record| matches!(record, Record::Metadata(_))).count();
            state.end_offset += metadata.max(1) as i64;
            outcomes.push(Outcome::Committed(Position(state.end_offset - 1)));
            let is_no_op = matches!(unit.records.as_slice(), [Record::Metadata(MetadataRecord::NoOp(_))]);
            if !is_no_op {
                state.entries.push(unit.records);
            }
        }
        Ok(outcomes)
    }

    fn units_at_once(&self) -> usize {
        1000
    }

    async fn resign(&self, _: ControllerTerm) {}
}

/// What a listener heard.
#[derive(Default)]
struct RecordingListener(Mutex<Vec<String>>);

impl CommitListener for RecordingListener {
    fn activated(&self, controller_epoch: i32, _: &Arc<Image>, position: Position) {
        self.0.lock().push(format!("activated {controller_epoch} at {}", position.0));
    }
    fn committed(&self, _: &Arc<Image>, after: &Arc<Image>, _: &Touched, position: Position) {
        let (topics, state) = (after.topics.by_id.len(), after.features.zk_migration_state);
        self.0.lock().push(format!("committed: {topics} topics, {state:?}, at {}", position.0));
    }
    fn resigned(&self) {
        self.0.lock().push("resigned".to_owned());
    }
}

struct World {
    log: Arc<FakeLog>,
    heard: Arc<RecordingListener>,
    clock: Arc<ManualClock>,
    handle: ControllerHandle,
}

/// A topic `old` whose partitions have these replicas, ISR and leader.
fn old_topic(partitions: i32, replicas: &[i32], isr: &[i32], leader: i32) -> Vec<MetadataRecord> {
    let topic_id = TopicId::from_bytes([7; 16]);
    let partition = |partition_id| {
        MetadataRecord::Partition(PartitionRecord {
            topic_id,
            partition_id,
            replicas: replicas.to_vec(),
            isr: isr.to_vec(),
            leader,
            leader_epoch: 5,
            partition_epoch: 9,
            ..Default::default()
        })
    };
    let topic = MetadataRecord::Topic(TopicRecord { name: "old".to_owned(), topic_id });
    std::iter::once(topic).chain((0..partitions).map(partition)).collect()
}

/// A quorum in this state; the log holds a topic of an earlier attempt, led by broker 1.
async fn world(state: ZkMigrationState) -> World {
    world_of(Dialect::kraft(MetadataVersion::KAFKA_3_9), state, old_topic(1, &[1, 2], &[1, 2], 1)).await
}

async fn world_of(dialect: Dialect, state: ZkMigrationState, records: Vec<MetadataRecord>) -> World {
    let mut image = Image::from_records(dialect, batch(records)).expect("the records fit");
    image.features.zk_migration_state = state;
    image.features.metadata_version = Some(MetadataVersion::KAFKA_3_9);
    let (log, heard) = (FakeLog::new(image), Arc::new(RecordingListener::default()));
    let clock = Arc::new(ManualClock::new(1_000_000));
    let mut settings = Settings::for_cluster("c", 100);
    settings.zookeeper_metadata_migration_enable = true;
    let handle = start(ControllerConfig {
        store: log.clone(),
        node_id: 100,
        settings,
        rebalance_interval: Duration::from_secs(300),
        max_idle_interval: Duration::from_millis(500),
        clock: clock.clone(),
        metrics: Arc::default(),
        random: Box::new(Random::new(7)),
        listener: heard.clone(),
    });
    while handle.active_epoch().is_none() {
        tokio::task::yield_now().await;
    }
    World { log, heard, clock, handle }
}

fn registration(broker_id: i32, incarnation: u8) -> RegisterBrokerRequest {
    let listener = Endpoint { listener_name: "L".to_owned(), host: "h".to_owned(), port: 1, security_protocol: 0 };
    RegisterBrokerRequest {
        broker_id,
        cluster_id: "c".to_owned(),
        incarnation_id: Uuid::from_bytes([incarnation; 16]),
        listeners: vec![listener],
        features: BTreeMap::from([("metadata.version".to_owned(), (17, 21))]),
        rack: None,
        is_migrating_zk_broker: true,
        directories: vec![Uuid::from_bytes([broker_id as u8 + 100; 16])],
        previous_broker_epoch: -1,
    }
}

impl World {
    fn later(&self, ms: i64) {
        self.clock.advance(ms);
    }

    async fn register(&self, broker_id: i32, incarnation: u8) -> Result<ApiResult<i64>, ControllerError> {
        let asked = registration(broker_id, incarnation);
        self.handle
            .decide_membership(move |context, soft| brokers::register_broker(context, &mut soft.liveness, &asked))
            .await
    }

    async fn heartbeat(&self, broker_id: i32, broker_epoch: i64) -> ApiResult<HeartbeatReply> {
        let asked = HeartbeatRequest {
            broker_id,
            broker_epoch,
            current_metadata_offset: 1_000_000,
            want_fence: false,
            want_shut_down: false,
            offline_directories: Vec::new(),
            cordoned_directories: None,
        };
        let answered = self.handle.decide_heartbeat(move |context, soft| match soft.is_frozen {
            true => kedge_controller::Decision::unchanged(
                brokers::late_heartbeat(context, &mut soft.liveness, &asked).map(|()| HeartbeatReply {
                    is_caught_up: true,
                    is_fenced: context.image.cluster.brokers[&asked.broker_id].fenced,
                    in_controlled_shutdown: false,
                    should_shut_down: false,
                }),
            ),
            false => brokers::heartbeat(context, &mut soft.liveness, &asked),
        });
        answered.await.expect("heartbeats are always answered")
    }

    /// Registers and unfences a broker. Returns its epoch.
    async fn start_broker(&self, broker_id: i32, incarnation: u8) -> i64 {
        let epoch = self.register(broker_id, incarnation).await.expect("decided").expect("registered");
        assert!(!self.heartbeat(broker_id, epoch).await.expect("known").is_fenced);
        epoch
    }

    /// What the log holds.
    fn image(&self) -> Image {
        self.log.state.lock().image.clone()
    }

    async fn create_topic(&self) -> Result<(), ControllerError> {
        let request = topics::CreateTopicsRequest {
            topics: vec![topics::CreatableTopic { name: "new".to_owned(), ..Default::default() }],
            validate_only: false,
        };
        self.handle.decide(move |context, _| topics::create_topics(context, &request)).await.map(drop)
    }
}

#[tokio::test(start_paused = true)]
async fn before_the_copy_membership_is_decided_and_the_old_content_left_alone() {
    let world = world(ZkMigrationState::PreMigration).await;
    let epoch = world.register(1, 1).await.expect("decided").expect("registered");
    assert_eq!(epoch, 10, "the offset of its own record: nothing else was written before it");
    assert!(!world.heartbeat(1, epoch).await.expect("known").is_fenced);
    assert_eq!(world.create_topic().await, Err(ControllerError::NotController));
    // A new incarnation would leave the ISRs of the old content, and a fenced broker its leaderships.
    world.later(20_000);
    let epoch = world.start_broker(1, 2).await;
    world.later(20_000);
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert!(world.heartbeat(1, epoch + 1_000).await.is_err());
    let partition = world.image().topics.by_id.values().next().unwrap().partitions[&0].clone();
    assert_eq!((partition.leader, partition.leader_epoch, partition.partition_epoch), (1, 5, 9));
    insta::assert_snapshot!(world.log.entries().join("\n"));
}

#[tokio::test(start_paused = true)]
async fn a_frozen_controller_acknowledges_heartbeats_and_does_nothing_else() {
    let world = world(ZkMigrationState::Migration).await;
    let epoch = world.start_broker(1, 1).await;
    let entries = world.log.entries().len();
    let end_offset = world.log.state.lock().end_offset;
    assert!(!world.handle.freeze(99).await, "another term");
    assert!(world.handle.freeze(1).await);
    // The session is long over; nobody is fenced, no NoOp is written, no request decided.
    world.later(60_000);
    tokio::time::sleep(Duration::from_secs(5)).await;
    assert_eq!(world.create_topic().await, Err(ControllerError::NotController));
    assert_eq!(world.register(2, 1).await, Err(ControllerError::NotController));
    assert!(!world.heartbeat(1, epoch).await.expect("known").is_fenced);
    assert_eq!(world.log.entries().len(), entries);
    assert_eq!(world.log.state.lock().end_offset, end_offset);
    world.later(60_000);
    assert!(world.handle.thaw(1).await);
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert_eq!(world.log.entries().len(), entries, "a full session from the thaw on");
    world.later(10_000);
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert!(world.image().cluster.brokers[&1].fenced, "{:?}", world.log.entries());
}

#[tokio::test(start_paused = true)]
async fn a_broker_that_was_fenced_before_the_copy_does_not_lead_after_it() {
    for (is_alive, leader) in [(true, 1), (false, -1)] {
        let world = world(ZkMigrationState::PreMigration).await;
        let epoch = world.register(1, 1).await.expect("decided").expect("registered");
        if is_alive {
            assert!(!world.heartbeat(1, epoch).await.expect("known").is_fenced);
        }
        let state = ZkMigrationStateRecord { zk_migration_state: ZkMigrationState::Migration as i8 };
        assert!(world.handle.freeze(1).await);
        world.handle.commit_batches(1, vec![vec![MetadataRecord::ZkMigrationState(state).into()]]).await;
        assert!(world.handle.thaw(1).await);
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!(world.image().topics.partitions().next().unwrap().2.leader, leader);
    }
}

/// KIP-835: a log that nobody writes to moves every 500 ms, one that moves is left alone.
#[tokio::test(start_paused = true)]
async fn a_still_log_gets_no_op_records_and_a_busy_one_none() {
    let world = world(ZkMigrationState::Migration).await;
    let end = || world.log.state.lock().end_offset;
    let start = end();
    tokio::time::sleep(Duration::from_millis(2_100)).await;
    assert_eq!(end(), start + 4, "one every half second");
    let (start, entries) = (end(), world.log.entries().len());
    for broker_id in 1..=20 {
        world.register(broker_id, 1).await.expect("decided").expect("registered");
        tokio::time::sleep(Duration::from_millis(400)).await;
    }
    let written: usize = world.log.state.lock().entries[entries..].iter().map(Vec::len).sum();
    assert_eq!(end() - start, written as i64, "the registrations alone moved it");
}

/// The controller took the older image, and went on deciding without its own commit.
#[tokio::test(start_paused = true)]
async fn a_reload_that_a_commit_has_overtaken_does_not_undo_it() {
    let world = world(ZkMigrationState::Migration).await;
    world.log.state.lock().stall = Some(Duration::from_millis(100));
    let reload = async {
        tokio::time::sleep(Duration::from_millis(50)).await;
        let state = world.log.state.lock();
        let reset = Observed::Reset { at: Position(state.end_offset - 1), image: Arc::new(state.image.clone()) };
        state.observers.last().unwrap().send(reset).unwrap();
    };
    let (registered, ()) = tokio::join!(world.register(1, 1), reload);
    let broker_epoch = registered.expect("decided").expect("registered");
    tokio::time::sleep(Duration::from_secs(2)).await;
    world.heartbeat(1, broker_epoch).await.expect("the registration is known");
}

/// A controller that waits for its log hears nobody; whoever was alive is not fenced for that (KAFKA-15019).
#[tokio::test(start_paused = true)]
async fn a_commit_that_hangs_for_longer_than_a_session_fences_nobody() {
    let world = world(ZkMigrationState::Migration).await;
    let mut epochs = Vec::new();
    for broker_id in 1..=3 {
        epochs.push(world.start_broker(broker_id, 1).await);
    }
    let fenced = || [1, 2, 3].map(|broker_id| world.image().cluster.brokers[&broker_id].fenced);
    world.log.state.lock().stall = Some(Duration::from_secs(20));
    // Broker 1's heartbeat is answered with the commit that hangs, broker 2's comes while it hangs, broker 3's after it.
    let (_, first, second, ()) = tokio::join!(
        world.register(4, 1),
        world.heartbeat(1, epochs[0]),
        async {
            tokio::time::sleep(Duration::from_secs(1)).await;
            world.heartbeat(2, epochs[1]).await
        },
        async {
            tokio::time::sleep(Duration::from_secs(19)).await;
            world.later(20_000);
        },
    );
    assert!(!first.expect("known").is_fenced && !second.expect("known").is_fenced);
    world.later(2_000);
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert_eq!(fenced(), [false; 3], "{:?}", world.log.entries());
    world.heartbeat(1, epochs[0]).await.expect("known");
    world.heartbeat(3, epochs[2]).await.expect("known");
    // Silence counts again: broker 2 has died.
    for _ in 0..3 {
        world.later(3_000);
        tokio::time::sleep(Duration::from_secs(3)).await;
        world.heartbeat(1, epochs[0]).await.expect("known");
        world.heartbeat(3, epochs[2]).await.expect("known");
    }
    assert_eq!(fenced(), [false, true, false], "{:?}", world.log.entries());
}

/// One broker was fenced every half second: with 40 dead ones clients met the last of them for 20 s more.
#[tokio::test(start_paused = true)]
async fn brokers_that_died_together_are_fenced_together() {
    let world = world(ZkMigrationState::Migration).await;
    for broker_id in 1..=40 {
        world.start_broker(broker_id, 1).await;
    }
    world.later(20_000);
    tokio::time::sleep(Duration::from_millis(600)).await;
    let image = world.image();
    assert_eq!(image.cluster.brokers.values().filter(|broker| !broker.fenced).count(), 0);
}

fn alive(broker_id: i32) -> MetadataRecord {
    MetadataRecord::RegisterBroker(RegisterBrokerRecord { broker_id, fenced: false, ..Default::default() })
}

/// A cluster that does not migrate, with these brokers alive and this topic.
async fn world_with(dialect: Dialect, broker_ids: &[i32], topic: Vec<MetadataRecord>) -> World {
    world_of(dialect, ZkMigrationState::None, broker_ids.iter().copied().map(alive).chain(topic).collect()).await
}

/// A pass of the balance ends at 1,000 partitions, and the next one came with the next interval: 5 minutes later.
#[tokio::test(start_paused = true)]
async fn leaderships_return_in_one_go_however_many_they_are() {
    let world =
        world_with(Dialect::kraft(MetadataVersion::KAFKA_3_9), &[1, 2], old_topic(2_500, &[1, 2], &[1, 2], 2)).await;
    tokio::time::sleep(Duration::from_secs(6)).await;
    let image = world.image();
    let astray = image.topics.get("old").unwrap().partitions.values().filter(|partition| partition.leader != 1);
    assert_eq!(astray.count(), 0);
}

/// Ten thousand elections take seconds in ZooKeeper; clients of the first partitions waited for the last.
#[tokio::test(start_paused = true)]
async fn the_first_leaders_are_announced_before_the_last_are_written() {
    let world = world_with(Dialect::ZOOKEEPER, &[1, 2], old_topic(2_500, &[1, 2], &[1, 2], 1)).await;
    let down = world.handle.decide_membership(|context, _| {
        let broker_epoch = context.image.cluster.brokers[&1].broker_epoch;
        brokers::broker_down(context, 1, broker_epoch)
    });
    let n_heard = world.heard.0.lock().len();
    down.await.expect("decided");
    let announced = world.heard.0.lock()[n_heard..].join("\n");
    assert_eq!(announced.lines().filter(|line| line.starts_with("committed")).count(), 3, "{announced}");
    let image = world.image();
    for partition in image.topics.get("old").unwrap().partitions.values() {
        assert_eq!((partition.leader, partition.leader_epoch, partition.partition_epoch), (2, 6, 10));
    }
    // The image that the next decision stands on is the one that was committed.
    world.create_topic().await.expect("decided");
}

/// Broker 2, alone in the ISR, is gone for good; an operator lets broker 1 lead with what it has.
#[tokio::test(start_paused = true)]
async fn a_partition_without_a_leader_is_rescued_once_its_topic_allows_it() {
    let quorum = Dialect::kraft(MetadataVersion::KAFKA_3_9);
    for dialect in [quorum, Dialect::ZOOKEEPER] {
        let world = world_with(dialect, &[1], old_topic(1, &[2, 1], &[2], -1)).await;
        let leader = || world.image().topics.get("old").unwrap().partitions[&0].leader;
        configure(&world, "unclean.leader.election.enable", "true").await;
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!(leader(), 1, "{dialect:?}");
    }
}

/// Sets a config of the topic `old`.
async fn configure(world: &World, name: &str, value: &str) {
    let resource = ConfigResource { resource_type: ConfigResourceType::Topic, resource_name: "old".to_owned() };
    let change = ConfigChange { name: name.to_owned(), operation: ConfigOperation::Set, value: Some(value.to_owned()) };
    let changes = [ResourceChanges { resource, changes: vec![change] }];
    let altered = world
        .handle
        .decide(move |context, _| incremental_alter_configs(context, &changes, AlterOptions::default()))
        .await;
    assert!(altered.expect("decided")[0].result.is_ok());
}

/// The leader may commit records alone as soon as it sees the lower value, which the former member of the ISR then lacks. The second
/// request arrives together with the first, or during its commit.
#[tokio::test(start_paused = true)]
async fn a_lowered_min_insync_replicas_ends_eligibility_although_the_next_request_raises_it() {
    for delay in [None, Some(Duration::from_millis(100))] {
        let world = world_with(Dialect::ZOOKEEPER, &[1, 2], old_topic(2_500, &[1, 2], &[1, 2], 1)).await;
        let eligible_count = || {
            let image = world.image();
            image.topics.partitions().filter(|(_, _, partition)| !partition.eligible_replicas().is_empty()).count()
        };
        configure(&world, "min.insync.replicas", "2").await;
        world.handle.decide_membership(|context, _| brokers::broker_down(context, 2, i64::MAX)).await.expect("decided");
        assert_eq!(eligible_count(), 2_500);

        world.log.state.lock().stall = Some(Duration::from_millis(200));
        tokio::join!(biased; configure(&world, "min.insync.replicas", "1"), async {
            if let Some(delay) = delay {
                tokio::time::sleep(delay).await;
            }
            configure(&world, "min.insync.replicas", "2").await;
        });
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!(eligible_count(), 0, "{delay:?}");
    }
}

fn batch(records: impl IntoIterator<Item = MetadataRecord>) -> Vec<Record> {
    records.into_iter().map(Record::from).collect()
}

fn copy() -> Vec<Vec<Record>> {
    let topic_id = TopicId::from_bytes([8; 16]);
    let facts = MigrationFacts { has_copied: true, ..MigrationFacts::new(1, MigrationPhase::Dual) };
    let mut last = batch([ZkMigrationStateRecord { zk_migration_state: ZkMigrationState::Migration as i8 }.into()]);
    last.push(SidecarRecord::Migration(facts).into());
    last.extend(batch([EndTransactionRecord {}.into()]));
    vec![
        batch([BeginTransactionRecord { name: None }.into(), TopicRecord { name: "a".to_owned(), topic_id }.into()]),
        batch([TopicRecord { name: "b".to_owned(), topic_id: TopicId::from_bytes([9; 16]) }.into()]),
        last,
    ]
}

#[tokio::test(start_paused = true)]
async fn a_copy_of_several_entries_is_told_as_one_change() {
    let world = world(ZkMigrationState::PreMigration).await;
    assert!(world.handle.freeze(1).await);
    assert_eq!(world.handle.commit_batches(2, copy()).await, CommitReply::Refused);
    assert_eq!(world.handle.commit_batches(1, copy()).await, CommitReply::Committed);
    // Frozen still; the next decision stands on the copy.
    assert_eq!(world.create_topic().await, Err(ControllerError::NotController));
    assert!(world.handle.thaw(1).await);
    assert!(world.register(1, 1).await.is_ok());
    insta::assert_snapshot!(world.heard.0.lock().join("\n"));
    insta::assert_snapshot!(world.log.entries().join("\n"));
}

#[tokio::test(start_paused = true)]
async fn a_copy_that_breaks_off_ends_the_term_before_it_is_answered() {
    let world = world(ZkMigrationState::PreMigration).await;
    world.log.state.lock().fail_at_entry = Some(1);
    assert_eq!(world.handle.commit_batches(1, copy()).await, CommitReply::Unknown);
    assert_eq!(world.handle.active_epoch(), None);
    assert_eq!(world.heard.0.lock().last().unwrap(), "resigned");
    assert_eq!(world.handle.commit_batches(1, copy()).await, CommitReply::Refused);
    assert!(!world.handle.freeze(1).await);
}

/// Once all target replicas are in the ISR, the leader sends no more requests. So a controller that becomes active, or resumes after a freeze,
/// has to complete the reassignment by itself.
#[tokio::test(start_paused = true)]
async fn a_reassignment_does_not_hang_at_its_end() {
    for dialect in [Dialect::kraft(MetadataVersion::KAFKA_3_9), Dialect::ZOOKEEPER] {
        let moving = |removed: i32| {
            MetadataRecord::PartitionChange(PartitionChangeRecord {
                topic_id: TopicId::from_bytes([7; 16]),
                removing_replicas: Some(vec![removed]),
                partition_id: 0,
                ..Default::default()
            })
        };
        let mut records = vec![alive(1), alive(2), alive(3)];
        records.extend(old_topic(1, &[3, 2, 1], &[1, 2, 3], 1));
        records.push(moving(1));
        let world = world_of(dialect, ZkMigrationState::None, records).await;
        let replicas = || world.image().topics.get("old").unwrap().partitions[&0].replicas.clone();
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!(replicas(), [3, 2], "{dialect:?}");

        let epoch = world.handle.active_epoch().expect("it is active");
        assert!(world.handle.freeze(epoch).await);
        assert_eq!(world.handle.commit_batches(epoch, vec![batch(vec![moving(2)])]).await, CommitReply::Committed);
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!(replicas(), [3, 2], "{dialect:?}");
        assert!(world.handle.thaw(epoch).await);
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!(replicas(), [3], "{dialect:?}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_driver_cannot_lower_the_next_producer_id() {
    let world = world(ZkMigrationState::Migration).await;
    for next_producer_id in [2000, 1000] {
        let ids = kedge_metadata_state::records::ProducerIdsRecord { next_producer_id, ..Default::default() };
        let records = batch([ids.into(), alive(1)]);
        assert_eq!(world.handle.commit_batches(1, vec![records]).await, CommitReply::Committed);
    }
    assert_eq!(world.image().next_producer_id, 2000);
}

#[tokio::test(start_paused = true)]
async fn an_external_write_is_not_applied_after_the_commit_that_follows_its_conflict() {
    let world = world_with(Dialect::ZOOKEEPER, &[1, 2], old_topic(1, &[1, 2], &[1, 2], 1)).await;
    let partition = old_topic(1, &[1, 2], &[2, 1], 1).pop();
    world.log.state.lock().external = Some(batch(partition));
    let id = kedge_metadata_state::TopicIdPartition { topic_id: TopicId::from_bytes([7; 16]), partition_id: 0 };
    world.handle.decide(move |context, _| election::raise_leader_epochs(context, &[id])).await.expect("decided");
    tokio::time::sleep(Duration::from_millis(10)).await;
    let leader_epoch = world.handle.decide(|context, _| {
        kedge_controller::Decision::unchanged(context.image.topics.get("old").unwrap().partitions[&0].leader_epoch)
    });
    assert_eq!(leader_epoch.await, Ok(6));
}

#[tokio::test(start_paused = true)]
async fn a_partition_whose_election_conflicts_does_not_keep_its_dead_leader() {
    let world = world_with(Dialect::ZOOKEEPER, &[1, 2], old_topic(1, &[1, 2], &[1, 2], 1)).await;
    world.log.state.lock().external = Some(batch(old_topic(1, &[1, 2], &[2, 1], 1).pop()));
    let broker_epoch = world.image().cluster.brokers[&1].broker_epoch;
    let down = world.handle.decide_membership(move |context, _| brokers::broker_down(context, 1, broker_epoch));
    down.await.expect("decided");
    assert_eq!(world.image().topics.get("old").unwrap().partitions[&0].leader, 2);
}

#[tokio::test(start_paused = true)]
async fn a_step_of_the_wall_clock_neither_ends_a_session_nor_prolongs_it() {
    const HOUR_MS: i64 = 3_600_000;
    let lines = LinesForTest::default();
    let _captured = lines.capture();
    let world = world(ZkMigrationState::Migration).await;
    world.start_broker(1, 1).await;
    let is_fenced = || world.image().cluster.brokers[&1].fenced;

    world.clock.step_wall_clock(HOUR_MS);
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert!(!is_fenced(), "it has just sent a heartbeat");

    world.clock.step_wall_clock(-2 * HOUR_MS);
    world.later(20_000);
    tokio::time::sleep(Duration::from_secs(2)).await;
    assert!(is_fenced(), "it has been silent for longer than its session");
    for line in ["its session has timed out broker_id=1", "[Controller] fenced a broker broker_id=1"] {
        assert_eq!(lines.text().matches(line).count(), 1, "{}", lines.text());
    }
}

#[tokio::test(start_paused = true)]
async fn a_change_without_records_is_acknowledged_only_if_the_quorum_still_commits() {
    use kedge_controller::Decision;
    let world =
        world_with(Dialect::kraft(MetadataVersion::KAFKA_3_9), &[1, 2], old_topic(1, &[1, 2], &[1, 2], 1)).await;
    assert_eq!(world.handle.change(|_| Decision::unchanged(())).await, Ok(()));
    let next = world.log.entries().len();
    world.log.state.lock().fail_at_entry = Some(next);
    assert!(world.handle.image().await.is_ok(), "a read commits nothing");
    assert_eq!(world.handle.change(|_| Decision::unchanged(())).await, Err(ControllerError::Unknown));
}

#[tokio::test(start_paused = true)]
async fn the_end_of_a_term_is_a_warning_unless_the_node_stops() {
    for is_stopping in [false, true] {
        let lines = LinesForTest::default();
        let _guard = lines.capture();
        let world = world(ZkMigrationState::PreMigration).await;
        if is_stopping {
            world.handle.expect_stop();
        }
        world.log.state.lock().fail_at_entry = Some(1);
        assert_eq!(world.handle.commit_batches(1, copy()).await, CommitReply::Unknown);
        tokio::time::sleep(RETRY_BACKOFF / 2).await;
        let logged = ["no longer active", "because it is stopping"].map(|words| lines.text().contains(words));
        assert_eq!(logged, [!is_stopping, is_stopping], "{}", lines.text());
    }
}
