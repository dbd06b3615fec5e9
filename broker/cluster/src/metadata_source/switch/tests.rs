//! When a broker changes its source, what it hands on then, and what it must not do.

use kedge_metadata_state::{
    BrokerId, Dialect, Record, TopicId, Uuid,
    records::{
        MetadataRecord, PartitionRecord, RegisterBrokerRecord, RemoveTopicRecord, TopicRecord, ZkMigrationStateRecord,
    },
};
use kedge_metadata_store::{
    ControllerZnode,
    membership::{Membership, Process},
};
use kedge_protocol::{ErrorCode, messages::UpdateMetadataRequest};
use kedge_replica::{Published, link::NoLink};
use tokio::{
    sync::mpsc,
    time::{Duration, timeout},
};

use super::*;

const OWN_ID: BrokerId = 1;
const CZXID: i64 = (3 << 32) | 17;
const ORDERS: TopicId = Uuid::from_bytes([7; 16]);

/// A log that a test writes.
struct ScriptedLog {
    events: mpsc::Receiver<SourceEvent>,
}

#[async_trait]
impl MetadataSource for ScriptedLog {
    async fn next(&mut self) -> SourceEvent {
        match self.events.recv().await {
            Some(event) => event,
            None => std::future::pending().await,
        }
    }

    async fn stop(self: Box<Self>) -> SourceStamp {
        stamp(0)
    }
}

struct FakeZooKeeper {
    view: watch::Sender<ControllerView>,
    calls: Mutex<Vec<&'static str>>,
    undo_addresses: Mutex<Vec<String>>,
    /// How often the link is asked for before this broker is registered in ZooKeeper.
    asked_before_registered: AtomicU64,
}

#[async_trait]
impl ZooKeeperSide for FakeZooKeeper {
    fn tree(&self) -> watch::Receiver<ControllerView> {
        self.view.subscribe()
    }

    fn link(&self) -> (Arc<dyn ControllerLink>, i64) {
        let left = self.asked_before_registered.load(Ordering::SeqCst);
        self.asked_before_registered.store(left.saturating_sub(1), Ordering::SeqCst);
        (Arc::new(NoLink), if left == 0 { CZXID } else { -1 })
    }

    async fn follow_again(&self) {
        self.calls.lock().push("follow again");
    }

    async fn close(&self) {
        self.calls.lock().push("close");
    }

    async fn stay_connected(&self, _: ZkMigrationState, undo_zookeeper: Option<&str>) {
        self.undo_addresses.lock().extend(undo_zookeeper.map(str::to_owned));
    }
}

struct FakeRules;

impl SwitchCheck for FakeRules {
    fn problems(&self, before: &Image, copied: Option<&Image>, after: &Image) -> Vec<String> {
        let is_lost = |name: &&String| copied.iter().chain([&after]).all(|image| image.topics.get(name).is_none());
        let lost = before.topics.by_name.keys().filter(is_lost);
        lost.map(|name| format!("KM504 {name}")).collect()
    }
}

fn stamp(metadata_offset: i64) -> SourceStamp {
    SourceStamp { authority: Authority::KRaft, controller_epoch: 1, metadata_offset }
}

fn topic() -> Vec<Record> {
    let partition = PartitionRecord {
        topic_id: ORDERS,
        partition_id: 0,
        replicas: vec![1],
        isr: vec![1],
        leader: 1,
        leader_epoch: 4,
        partition_epoch: 9,
        ..Default::default()
    };
    vec![
        MetadataRecord::Topic(TopicRecord { name: "orders".to_owned(), topic_id: ORDERS }).into(),
        MetadataRecord::Partition(partition).into(),
    ]
}

fn state(state: ZkMigrationState) -> Record {
    MetadataRecord::ZkMigrationState(ZkMigrationStateRecord { zk_migration_state: state as i8 }).into()
}

/// The log after the copy of ZooKeeper's metadata.
fn copy() -> Vec<Record> {
    [topic(), vec![state(ZkMigrationState::Migration)]].concat()
}

fn controller_view(controller_id: Option<BrokerId>, kraft_controller_epoch: i32) -> ControllerView {
    ControllerView { controller: ControllerZnode { controller_id, kraft_controller_epoch }, is_current: true }
}

fn new_process() -> SharedMembership {
    let process = Process { broker_id: OWN_ID, incarnation_id: Uuid::ONE, was_clean: true, controller_grace_ms: 0 };
    SharedMembership::new(Membership::new(process, Authority::ZooKeeper))
}

fn serving_process() -> SharedMembership {
    let membership = new_process();
    let registration = MetadataRecord::RegisterBroker(RegisterBrokerRecord { broker_id: OWN_ID, ..Default::default() });
    let image = Image::from_records(Dialect::ZOOKEEPER, [Record::from(registration)]).unwrap();
    assert!(membership.update(|membership| membership.on_image(&image)));
    membership
}

/// A broker under ZooKeeper that knows `orders`, and whose quorum's log the test writes.
struct Bench {
    source: SwitchingSource,
    log: mpsc::Sender<SourceEvent>,
    later_logs: Arc<Mutex<Vec<mpsc::Sender<SourceEvent>>>>,
    tree: Arc<FakeZooKeeper>,
    image: Arc<ImageCell>,
    link: Arc<LinkCell>,
    inlet: RpcInlet,
    progress: Arc<SwitchProgress>,
    remembered: Arc<Mutex<Vec<Authority>>>,
    quorum: watch::Sender<Option<QuorumSide>>,
}

impl Bench {
    fn new() -> Bench {
        let base = Arc::new(Image::from_records(Dialect::ZOOKEEPER, topic()).unwrap());
        let zookeeper = SourceStamp { authority: Authority::ZooKeeper, controller_epoch: 3, metadata_offset: -1 };
        let image = Arc::new(ImageCell::new(Published { image: base.clone(), stamp: zookeeper }));
        let link = Arc::new(LinkCell::new(Linked {
            link: Arc::new(NoLink),
            broker_epoch: BrokerEpoch { authority: Authority::ZooKeeper, value: CZXID },
        }));
        let logs: Arc<Mutex<Vec<mpsc::Sender<SourceEvent>>>> = Arc::default();
        let observe = {
            let logs = logs.clone();
            move || -> Box<dyn MetadataSource> {
                let (sender, events) = mpsc::channel(16);
                logs.lock().push(sender);
                Box::new(ScriptedLog { events })
            }
        };
        let quorum = watch::Sender::new(Some(QuorumSide { observe: Arc::new(observe), link: Arc::new(NoLink) }));
        let tree = Arc::new(FakeZooKeeper {
            view: watch::Sender::new(controller_view(Some(2), -1)),
            calls: Mutex::default(),
            undo_addresses: Mutex::default(),
            asked_before_registered: AtomicU64::new(0),
        });
        let (pushes, inlet) = RpcSource::start(OWN_ID, &base, link.clone(), None);
        let progress = Arc::new(SwitchProgress::default());
        let remembered: Arc<Mutex<Vec<Authority>>> = Arc::default();
        let remember = {
            let remembered = remembered.clone();
            move |authority| remembered.lock().push(authority)
        };
        let parts = SwitchParts {
            image: image.clone(),
            link: link.clone(),
            membership: serving_process(),
            inlet: inlet.clone(),
            tree: tree.clone(),
            quorum: quorum.subscribe(),
            rules: Arc::new(FakeRules),
            remember: Arc::new(remember),
            progress: progress.clone(),
        };
        let source = SwitchingSource::on_zookeeper(parts, pushes);
        let log = logs.lock().remove(0);
        Bench { source, log, later_logs: logs, tree, image, link, inlet, progress, remembered, quorum }
    }

    async fn write(&self, metadata_offset: i64, records: Vec<Record>) {
        let stamp = stamp(metadata_offset);
        self.log.send(SourceEvent::Records { stamp, records }).await.unwrap();
        self.log.send(SourceEvent::CaughtUp { stamp }).await.unwrap();
    }

    /// Publishes what comes, as the publisher does, until nothing more comes.
    async fn run(&mut self) -> Vec<&'static str> {
        let mut shown = Vec::new();
        while let Ok(event) = timeout(Duration::from_millis(200), self.source.next()).await {
            let before = self.image.load();
            match event {
                SourceEvent::Records { stamp, records } => {
                    self.image.store(Published { image: Arc::new(before.image.with_records(records).unwrap()), stamp });
                    shown.push("records");
                }
                SourceEvent::Image { stamp, image } => {
                    self.image.store(Published { image, stamp });
                    shown.push("image");
                }
                SourceEvent::CaughtUp { .. } => shown.push("caught up"),
                SourceEvent::Fault(SourceFault::OtherLog(_)) => shown.push("other log"),
                SourceEvent::Fault(_) => shown.push("another fault"),
            }
        }
        shown
    }

    async fn write_and_run(&mut self, metadata_offset: i64, records: Vec<Record>) {
        self.write(metadata_offset, records).await;
        self.run().await;
    }

    fn authority(&self) -> Authority {
        assert_eq!(self.link.load().broker_epoch.authority, self.image.load().image.dialect.authority);
        self.image.load().image.dialect.authority
    }

    /// Fwd2 to Fwd4, as this broker sees it.
    async fn migrate(&mut self) {
        self.tree.view.send_replace(controller_view(Some(3000), 7));
        self.write_and_run(10, copy()).await;
    }

    async fn migrated() -> Bench {
        let mut bench = Bench::new();
        bench.migrate().await;
        bench
    }

    async fn push(&self, is_kraft_controller: bool) -> Result<(), ErrorCode> {
        let request = UpdateMetadataRequest {
            controller_id: 2,
            controller_epoch: 8,
            broker_epoch: CZXID,
            is_kraft_controller,
            ..Default::default()
        };
        self.inlet.update_metadata(&request).await
    }
}

#[tokio::test(start_paused = true)]
async fn a_log_before_the_copy_is_watched_and_not_followed() {
    let mut bench = Bench::new();
    bench.tree.view.send_replace(controller_view(Some(3000), 7));
    bench.write(3, vec![state(ZkMigrationState::PreMigration)]).await;
    assert_eq!(bench.run().await, Vec::<&str>::new());
    assert_eq!((bench.authority(), bench.progress.observed_offset()), (Authority::ZooKeeper, 3));
}

#[tokio::test(start_paused = true)]
async fn the_copy_is_followed_as_a_whole_and_the_link_goes_with_it() {
    let mut bench = Bench::migrated().await;
    assert_eq!(bench.authority(), Authority::KRaft);
    // Until the amended registration is answered, Fetch says −1.
    assert_eq!(bench.link.load().broker_epoch.value, -1);
    assert_eq!(bench.image.load().image.topics.partition(&ORDERS, 0).unwrap().leader_epoch, 4);
    assert_eq!(*bench.remembered.lock(), [Authority::KRaft]);
    assert_eq!(bench.push(true).await, Err(ErrorCode::STALE_CONTROLLER_EPOCH));
    bench.write(11, vec![state(ZkMigrationState::Migration)]).await;
    assert_eq!(bench.run().await, ["records", "caught up"]);
}

#[tokio::test(start_paused = true)]
async fn the_log_is_not_followed_while_a_broker_is_the_controller() {
    let mut bench = Bench::new();
    bench.write_and_run(10, copy()).await;
    assert_eq!(bench.authority(), Authority::ZooKeeper);
    // The claim is seen later than the copy.
    bench.tree.view.send_replace(controller_view(Some(3000), 7));
    assert_eq!(bench.run().await, ["image", "caught up"]);
    assert_eq!(bench.authority(), Authority::KRaft);
}

#[tokio::test(start_paused = true)]
async fn a_broker_that_switches_late_follows_the_deletions_since_the_copy() {
    let mut bench = Bench::new();
    let removal = MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: ORDERS });
    bench.write_and_run(10, [copy(), vec![removal.into()]].concat()).await;
    bench.tree.view.send_replace(controller_view(Some(3000), 7));
    assert_eq!(bench.run().await, ["image", "caught up"]);
    assert!(bench.image.load().image.topics.by_id.is_empty());
}

/// If the rest of its event were dropped too, the broker would never learn of the copy.
#[tokio::test(start_paused = true)]
async fn a_record_that_does_not_fit_is_left_out_alone() {
    let mut bench = Bench::new();
    bench.tree.view.send_replace(controller_view(Some(3000), 7));
    let misfit =
        MetadataRecord::Partition(PartitionRecord { topic_id: Uuid::from_bytes([8; 16]), ..Default::default() });
    bench.write_and_run(10, [vec![misfit.into()], copy()].concat()).await;
    assert_eq!(bench.authority(), Authority::KRaft);
}

/// A broker that followed it would lead, and hear of nothing.
#[tokio::test(start_paused = true)]
async fn a_log_that_cannot_be_read_to_its_end_is_not_followed() {
    let mut bench = Bench::new();
    bench.write(10, copy()).await;
    bench.log.send(SourceEvent::Fault(SourceFault::Unreadable("test".to_owned()))).await.unwrap();
    bench.run().await;
    bench.tree.view.send_replace(controller_view(Some(3000), 7));
    assert_eq!(bench.run().await, Vec::<&str>::new());
    assert_eq!(bench.authority(), Authority::ZooKeeper);
}

#[tokio::test(start_paused = true)]
async fn a_log_that_lacks_a_local_replica_blocks() {
    let mut bench = Bench::new();
    bench.tree.view.send_replace(controller_view(Some(3000), 7));
    bench.write_and_run(10, vec![state(ZkMigrationState::Migration)]).await;
    assert_eq!(bench.authority(), Authority::ZooKeeper);
    assert_eq!(bench.progress.blocked(), ["KM504 orders"]);
    // The repair is followed.
    bench.write_and_run(12, topic()).await;
    assert_eq!((bench.authority(), bench.progress.blocked()), (Authority::KRaft, Vec::new()));
}

#[tokio::test(start_paused = true)]
async fn the_switch_back_needs_the_log_and_zookeeper_to_agree() {
    let mut bench = Bench::migrated().await;
    // A broker has taken `/controller` without a rollback.
    bench.tree.view.send_replace(controller_view(Some(2), -1));
    bench.run().await;
    assert_eq!(bench.authority(), Authority::KRaft);
    bench.write_and_run(20, vec![state(ZkMigrationState::PreMigration)]).await;
    assert_eq!(bench.authority(), Authority::ZooKeeper);
    assert_eq!(bench.link.load().broker_epoch.value, CZXID);
    assert_eq!(bench.image.load().image.topics.partition(&ORDERS, 0).unwrap().leader_epoch, 4);
    assert_eq!(*bench.tree.calls.lock(), ["follow again"]);
    assert_eq!(*bench.remembered.lock(), [Authority::KRaft, Authority::ZooKeeper]);
    assert_eq!(bench.progress.switches(), 2);
}

#[tokio::test(start_paused = true)]
async fn a_process_without_roles_takes_none_from_the_log_into_a_rollback() {
    let mut bench = Bench::new();
    bench.source.parts.membership = new_process();
    bench.migrate().await;
    bench.tree.view.send_replace(controller_view(Some(2), -1));
    bench.write_and_run(20, vec![state(ZkMigrationState::PreMigration)]).await;
    assert_eq!(*bench.image.load().image, Image::empty(Dialect::ZOOKEEPER));
}

/// A controller never repeats a request that was answered, even with an error.
#[tokio::test(start_paused = true)]
async fn a_broker_that_has_not_seen_the_rollback_makes_the_controller_send_again() {
    let mut bench = Bench::migrated().await;
    bench.tree.view.send_replace(controller_view(Some(2), -1));
    bench.run().await;
    assert_eq!(bench.push(false).await, Err(crate::metadata_source::rpc::ASK_AGAIN));
}

#[tokio::test(start_paused = true)]
async fn a_push_of_the_successor_waits_for_the_switch_back() {
    let mut bench = Bench::migrated().await;
    bench.write_and_run(20, vec![state(ZkMigrationState::PreMigration)]).await;
    let inlet = bench.inlet.clone();
    let request =
        UpdateMetadataRequest { controller_id: 2, controller_epoch: 8, broker_epoch: CZXID, ..Default::default() };
    let pushed = tokio::spawn(async move { inlet.update_metadata(&request).await });
    bench.run().await;
    assert!(!pushed.is_finished());
    bench.tree.view.send_replace(controller_view(Some(2), -1));
    bench.run().await;
    assert_eq!(pushed.await.unwrap(), Ok(()));
}

#[tokio::test(start_paused = true)]
async fn a_second_migration_reads_the_log_from_its_beginning_and_waits_for_its_end() {
    let mut bench = Bench::migrated().await;
    bench.tree.view.send_replace(controller_view(Some(2), -1));
    bench.write_and_run(20, vec![state(ZkMigrationState::PreMigration)]).await;
    assert_eq!(bench.authority(), Authority::ZooKeeper);
    bench.log = bench.later_logs.lock().remove(0);
    // History first: MIGRATION is in it, and is not the end.
    bench.tree.view.send_replace(controller_view(Some(3000), 9));
    bench.log.send(SourceEvent::Records { stamp: stamp(10), records: copy() }).await.unwrap();
    bench.run().await;
    assert_eq!(bench.authority(), Authority::ZooKeeper);
    bench.write_and_run(20, vec![state(ZkMigrationState::PreMigration)]).await;
    assert_eq!(bench.authority(), Authority::ZooKeeper);
    bench.write_and_run(30, vec![state(ZkMigrationState::Migration)]).await;
    assert_eq!((bench.authority(), bench.progress.switches()), (Authority::KRaft, 3));
}

#[tokio::test(start_paused = true)]
async fn the_end_of_the_mirror_closes_the_session_once() {
    let mut bench = Bench::migrated().await;
    bench.write(40, vec![state(ZkMigrationState::PostMigration)]).await;
    bench.write_and_run(41, vec![state(ZkMigrationState::PostMigration)]).await;
    assert_eq!(*bench.tree.calls.lock(), ["close"]);
}

#[tokio::test(start_paused = true)]
async fn an_undo_is_followed_when_it_is_complete_and_also_if_a_snapshot_skips_it() {
    let mut bench = Bench::migrated().await;
    let address = |connect: &str| undo::zookeeper_connect_record(Some(connect.to_owned()));
    bench.write(40, vec![state(ZkMigrationState::PostMigration)]).await;
    bench.write_and_run(41, vec![address("second")]).await;
    assert_eq!(*bench.tree.undo_addresses.lock(), [""; 0], "ZooKeeper is still being written");
    bench.write_and_run(42, vec![state(ZkMigrationState::Migration)]).await;
    assert_eq!(*bench.tree.undo_addresses.lock(), ["second"]);

    let image = Arc::new(bench.image.load().image.with_records([address("third")]).unwrap());
    bench.log.send(SourceEvent::Image { stamp: stamp(90), image }).await.unwrap();
    bench.log.send(SourceEvent::CaughtUp { stamp: stamp(90) }).await.unwrap();
    bench.run().await;
    assert_eq!(*bench.tree.undo_addresses.lock(), ["second", "third"]);
    assert_eq!((bench.authority(), &*bench.tree.calls.lock()), (Authority::KRaft, &vec!["close"]));
}

#[tokio::test(start_paused = true)]
async fn a_registration_that_is_answered_during_the_switch_back_counts() {
    let mut bench = Bench::migrated().await;
    bench.tree.asked_before_registered.store(1, Ordering::SeqCst);
    bench.tree.view.send_replace(controller_view(Some(2), -1));
    bench.write_and_run(20, vec![state(ZkMigrationState::PreMigration)]).await;
    assert_eq!((bench.authority(), bench.link.load().broker_epoch.value), (Authority::ZooKeeper, CZXID));
}

/// The controllers were formatted again, or the broker got the settings of others. It must follow them without a
/// restart.
#[tokio::test(start_paused = true)]
async fn another_log_is_read_from_its_beginning() {
    type Cause = fn(&Bench);
    let causes: [Cause; 4] = [
        |bench| bench.log.try_send(SourceEvent::Fault(SourceFault::Diverged("test".to_owned()))).unwrap(),
        |bench| bench.log.try_send(SourceEvent::Fault(SourceFault::OtherLog("test".to_owned()))).unwrap(),
        |bench| bench.progress.restart_reading(),
        |bench| bench.quorum.send_modify(|_| ()),
    ];
    for cause in causes {
        let mut bench = Bench::new();
        bench.write_and_run(500, vec![state(ZkMigrationState::PreMigration)]).await;
        assert_eq!(bench.progress.observed_offset(), 500);
        cause(&bench);
        bench.run().await;
        assert_eq!(bench.progress.observed_offset(), -1, "what was read says nothing of the quorum that is there now");
        bench.log = bench.later_logs.lock().remove(0);
        bench.migrate().await;
        assert_eq!((bench.authority(), bench.progress.observed_offset()), (Authority::KRaft, 10));
        // A log that is followed is held on to, whatever a voter says.
        bench.log.send(SourceEvent::Fault(SourceFault::OtherLog("test".to_owned()))).await.unwrap();
        assert_eq!(bench.run().await, ["other log"]);
        assert_eq!((bench.authority(), bench.progress.observed_offset()), (Authority::KRaft, 10));
    }
}
