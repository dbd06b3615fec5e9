//! Two brokers over loopback: real fetchers, real sockets, real logs.

use kedge_net::{
    dispatch::ApiTable,
    listener::{self, ListenerShared, RunningListener},
    node_api,
};
use kedge_protocol::{
    messages::{FetchRequest, ListOffsetsRequest, OffsetForLeaderEpochRequest, ProduceRequest},
    scrub::ScrubRequest,
};
use tokio::{net::TcpListener, sync::watch, time::timeout};

use super::*;
use crate::{
    AppendOrigin, ImageCell, Published, SourceStamp,
    api::{fetch, list_offsets, offset_for_leader_epoch, scrub},
    waiters::Waiter,
};

/// Longer than anything here takes; a hang fails, a slow machine does not.
pub(super) const TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct Pair {
    pub(super) brokers: [TestBroker; 2],
    images: [Arc<ImageCell>; 2],
    /// The version of each Fetch that either has got.
    fetches: watch::Sender<Vec<i16>>,
    _listeners: [RunningListener; 2],
}

fn images() -> Arc<ImageCell> {
    let stamp = SourceStamp { authority: Authority::KRaft, controller_epoch: 0, metadata_offset: -1 };
    Arc::new(ImageCell::new(Published { image: Arc::new(Image::empty(kraft())), stamp }))
}

/// How a broker answers.
#[derive(Clone, Copy)]
struct LeaderProfile {
    round_trip: Duration,
    fetch_version: i16,
    epoch_version: i16,
    is_kedge: bool,
}

const KEDGE: LeaderProfile = LeaderProfile {
    round_trip: Duration::ZERO,
    fetch_version: *fetch::VERSIONS.end(),
    epoch_version: *offset_for_leader_epoch::VERSIONS.end(),
    is_kedge: true,
};

fn serve(
    socket: TcpListener,
    broker: &TestBroker,
    images: &Arc<ImageCell>,
    manner: LeaderProfile,
    fetches: watch::Sender<Vec<i16>>,
) -> RunningListener {
    let mut apis = ApiTable::new();
    if manner.is_kedge {
        node_api::serve(&mut apis, |_, ()| async {});
        let replicas = broker.manager.clone();
        apis.serve(scrub::VERSIONS, move |context, request: ScrubRequest| {
            let response = scrub::scrub(&replicas, &context, &request);
            async move { response.into() }
        });
    }
    let (replicas, cell) = (broker.manager.clone(), images.clone());
    apis.serve(0..=manner.fetch_version, move |context, request: FetchRequest| {
        fetches.send_modify(|versions| versions.push(context.api_version));
        let (replicas, cell) = (replicas.clone(), cell.clone());
        async move {
            tokio::time::sleep(manner.round_trip).await;
            fetch::fetch(&replicas, &cell, context, request).await
        }
    });
    let (replicas, cell) = (broker.manager.clone(), images.clone());
    apis.serve(list_offsets::VERSIONS, move |context, request: ListOffsetsRequest| {
        let (replicas, cell) = (replicas.clone(), cell.clone());
        async move { list_offsets::list_offsets(&replicas, &cell, &context, request).into() }
    });
    let (replicas, cell) = (broker.manager.clone(), images.clone());
    apis.serve(0..=manner.epoch_version, move |context, request: OffsetForLeaderEpochRequest| {
        let answer = offset_for_leader_epoch::offsets_for_leader_epochs(&replicas, &cell, &context, request);
        async move { answer.into() }
    });
    let replicas = broker.manager.clone();
    apis.serve(7..=9, move |_, request: ProduceRequest| {
        let replicas = replicas.clone();
        async move { relay::take(&replicas, request).await.into() }
    });
    let shared = ListenerShared { clock: broker.clock.clone(), ..ListenerShared::for_test("PLAINTEXT", apis) };
    listener::start(socket, shared).unwrap()
}

pub(super) async fn pair() -> Pair {
    pair_of(KEDGE, TestBroker::start).await
}

/// Neither lists a private API.
pub(super) async fn apache_pair(fetch_version: i16) -> Pair {
    pair_of(LeaderProfile { is_kedge: false, fetch_version, ..KEDGE }, TestBroker::start).await
}

pub(super) async fn until(is_done: impl Fn() -> bool) {
    let poll = async {
        while !is_done() {
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(TIMEOUT, poll).await.unwrap();
}

/// With `kedge.produce.forwarding.enable`.
pub(super) async fn forwarding_pair() -> Pair {
    pair_of(KEDGE, TestBroker::start_forwarding).await
}

pub(super) async fn pair_started_by(start: impl Fn(BrokerId) -> TestBroker) -> Pair {
    pair_of(KEDGE, start).await
}

async fn pair_of(manner: LeaderProfile, start: impl Fn(BrokerId) -> TestBroker) -> Pair {
    let sockets = [bind().await, bind().await];
    let ports = [0, 1].map(|index: usize| sockets[index].local_addr().unwrap().port());
    let brokers = [1, 2].map(|broker_id| {
        let broker = start(broker_id).with_cluster([ports[0], ports[1], 9]);
        broker.manager.start_background();
        broker
    });
    let images = [images(), images()];
    let [first, second] = sockets;
    let fetches = watch::Sender::default();
    let listeners =
        [(first, 0), (second, 1)].map(|(socket, at)| serve(socket, &brokers[at], &images[at], manner, fetches.clone()));
    Pair { brokers, images, fetches, _listeners: listeners }
}

async fn bind() -> TcpListener {
    TcpListener::bind("127.0.0.1:0").await.unwrap()
}

impl Pair {
    /// One broker learns; handlers see the image as soon as replicas do.
    pub(super) fn learn(&self, index: usize, record: &Record) {
        let image = self.brokers[index].learn([record.clone()]);
        let stamp = self.images[index].load().stamp;
        self.images[index].store(Published { image: Arc::new(image), stamp });
    }

    pub(super) fn learn_both(&self, record: &Record) {
        self.learn(0, record);
        self.learn(1, record);
    }

    pub(super) async fn append(&self, index: usize, value: &str, acks: i16) -> Result<i64, ErrorCode> {
        let manager = &self.brokers[index].manager;
        let appended = manager.append(id(0), batch(&[value]), acks, AppendOrigin::Client, TIMEOUT).await;
        appended.map(|appended| appended.base_offset)
    }

    /// All bytes of a broker's log.
    fn bytes(&self, index: usize) -> Bytes {
        let partition = self.brokers[index].manager.find(id(0)).unwrap();
        let log = partition.log();
        log.read(log.log_start_offset(), 1 << 20, i64::MAX, true).unwrap().read_bytes().unwrap()
    }
}

pub(super) fn led_by(leader: BrokerId, leader_epoch: i32, isr: &[BrokerId], partition_epoch: i32) -> Record {
    with_replicas(&[1, 2], state(id(0), leader, leader_epoch, isr, partition_epoch))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_change_truncates_what_the_new_leader_never_had() {
    // And as Kafka 2.6, 2.0 and 0.11.
    for (fetch_version, epoch_version) in [(KEDGE.fetch_version, KEDGE.epoch_version), (11, 3), (8, 1), (5, 0)] {
        truncates(pair_of(LeaderProfile { fetch_version, epoch_version, ..KEDGE }, TestBroker::start).await).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_apache_leader_that_knows_no_topic_id_is_asked_by_name_and_a_kedge_never() {
    let [kedge, apache] = [pair().await, apache_pair(KEDGE.fetch_version).await];
    for pair in [&kedge, &apache] {
        pair.brokers[1].switch_to(|image| image.dialect = Dialect::ZOOKEEPER);
        // The leader does not hear of the topic.
        pair.learn(1, &led_by(1, 1, &[1, 2], 1));
    }
    let is_by_name = |versions: &Vec<i16>| versions.iter().any(|version| *version < 13);
    timeout(TIMEOUT, apache.fetches.subscribe().wait_for(is_by_name)).await.unwrap().unwrap();
    let (so_far, mut fetches) = (kedge.fetches.borrow().len(), kedge.fetches.subscribe());
    let versions = timeout(TIMEOUT, fetches.wait_for(|all| all.len() > so_far + 1)).await.unwrap().unwrap();
    assert!(!is_by_name(&versions), "{versions:?}");
}

async fn truncates(pair: Pair) {
    pair.learn_both(&led_by(1, 1, &[1, 2], 1));
    for offset in 0..10 {
        assert_eq!(pair.append(0, &format!("v{offset}"), -1).await, Ok(offset));
    }
    assert_eq!(pair.bytes(0), pair.bytes(1));
    assert_eq!(pair.brokers[1].log_end_offset(), 10);

    // Broker 2 leads; broker 1 has not heard of it and takes two records that nobody else will ever have.
    pair.learn(1, &led_by(2, 2, &[1, 2], 2));
    assert_eq!(pair.append(0, "lost", 1).await, Ok(10));
    assert_eq!(pair.append(0, "lost too", 1).await, Ok(11));
    assert_eq!(pair.append(1, "kept", 1).await, Ok(10));
    pair.learn(0, &led_by(2, 2, &[1, 2], 2));
    assert_eq!(pair.append(1, "kept too", -1).await, Ok(11), "acknowledged by broker 1, which has truncated");
    assert_eq!(pair.bytes(0), pair.bytes(1));
    let truncations = |index: usize| pair.brokers[index].manager.metrics().truncations.load(Ordering::Relaxed);
    assert_eq!((truncations(0), truncations(1)), (1, 0));
    assert_eq!(pair.append(0, "refused", 1).await, Err(ErrorCode::NOT_LEADER_OR_FOLLOWER));

    // And back, with nothing to truncate.
    pair.learn_both(&led_by(1, 3, &[1, 2], 3));
    assert_eq!(pair.append(0, "home", -1).await, Ok(12));
    assert_eq!((truncations(0), truncations(1)), (1, 0));
    assert_eq!(pair.bytes(0), pair.bytes(1));

    // Broker 2 led epoch 4 without a record of it, so its newest epoch is one that broker 1 never heard of.
    pair.learn(1, &led_by(2, 4, &[1, 2], 4));
    pair.learn_both(&led_by(1, 5, &[1, 2], 5));
    assert_eq!(pair.append(0, "still", -1).await, Ok(13));
    assert_eq!((truncations(0), truncations(1)), (1, 0));
    assert_eq!(pair.bytes(0), pair.bytes(1));
    for broker in &pair.brokers {
        broker.manager.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_broker_that_has_stopped_fetching_does_not_start_again_for_a_new_leader_epoch() {
    let pair = pair().await;
    pair.learn_both(&led_by(1, 1, &[1, 2], 1));
    assert_eq!(pair.append(0, "replicated", -1).await, Ok(0));

    pair.brokers[1].manager.stop_fetching();
    pair.learn_both(&led_by(1, 2, &[1, 2], 2));
    let patience = Duration::from_secs(1);
    let appended = pair.brokers[0].manager.append(id(0), batch(&["late"]), -1, AppendOrigin::Client, patience).await;
    assert_eq!(appended.err(), Some(ErrorCode::REQUEST_TIMED_OUT));
    assert_eq!(pair.brokers[1].log_end_offset(), 1);
}

/// Each new partition cut the fetch that was out; the next one had to connect and to name everything, and was cut in turn.
#[tokio::test(start_paused = true)]
async fn records_are_replicated_while_partitions_are_added() {
    let pair = pair_of(LeaderProfile { round_trip: Duration::from_millis(30), ..KEDGE }, TestBroker::start).await;
    pair.learn_both(&led_by(1, 1, &[1, 2], 1));
    let add_partitions = async {
        for partition_id in 1..200 {
            pair.learn_both(&with_replicas(&[1, 2], state(id(partition_id), 1, 1, &[1, 2], 1)));
            tokio::time::sleep(Duration::from_millis(5)).await;
        }
    };
    let append = async {
        for offset in 0..3 {
            assert_eq!(pair.append(0, "v", -1).await, Ok(offset));
        }
    };
    tokio::select! {
        () = append => {}
        () = add_partitions => panic!("the records wait until no more partitions are added"),
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_below_the_leaders_log_start_begins_there() {
    begins_at_the_leaders_log_start(&["old"]).await;
}

/// DeleteRecords does not ask where batches begin.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_begins_inside_the_leaders_first_batch() {
    begins_at_the_leaders_log_start(&["old", "and", "older"]).await;
}

/// The leader's log has six records, in batches of `values`, and starts at the fifth.
async fn begins_at_the_leaders_log_start(values: &[&str]) {
    let pair = pair().await;
    pair.learn(0, &led_by(1, 1, &[1], 1));
    for _ in 0..6 / values.len() {
        let manager = &pair.brokers[0].manager;
        manager.append(id(0), batch(values), -1, AppendOrigin::Client, TIMEOUT).await.unwrap();
    }
    let leader = pair.brokers[0].manager.find(id(0)).unwrap();
    leader.log().advance_log_start_offset(4).unwrap();
    let moved = Arc::new(Waiter::default());
    leader.high_watermark_moved.register(&moved, 0);
    pair.learn(1, &led_by(1, 1, &[1], 1));
    timeout(TIMEOUT, async {
        // Woken by every ISR change.
        while leader.isr_gauges().is_none_or(|isr| isr.is_under_replicated()) {
            moved.notified().await;
        }
    })
    .await
    .expect("broker 2 joins the ISR");
    let follower = pair.brokers[1].manager.find(id(0)).unwrap();
    assert_eq!((follower.log().log_start_offset(), follower.log().log_end_offset()), (4, 6));
    assert_eq!(pair.append(0, "new", -1).await, Ok(6));
    assert_eq!(follower.log().log_end_offset(), 7);
    for broker in &pair.brokers {
        broker.manager.shutdown().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_are_deleted_when_every_living_replica_has_done_so() {
    let pair = pair().await;
    pair.learn_both(&led_by(1, 1, &[1, 2], 1));
    for value in ["a", "b", "c"] {
        pair.append(0, value, -1).await.unwrap();
    }
    let delete = async |index: usize, offset, timeout| {
        pair.brokers[index].manager.delete_records(vec![(id(0), offset)], timeout).await[0]
    };
    assert_eq!(delete(0, 2, TIMEOUT).await, Ok(2));
    assert_eq!(pair.brokers[1].manager.find(id(0)).unwrap().log().log_start_offset(), 2);
    assert_eq!(delete(0, 1, TIMEOUT).await, Ok(2), "a log never starts earlier again");
    assert_eq!(delete(0, 4, TIMEOUT).await, Err(ErrorCode::OFFSET_OUT_OF_RANGE));
    assert_eq!(delete(1, 2, TIMEOUT).await, Err(ErrorCode::NOT_LEADER_OR_FOLLOWER));
    pair.brokers[1].manager.shutdown().await;
    assert_eq!(delete(0, -1, Duration::from_millis(50)).await, Err(ErrorCode::REQUEST_TIMED_OUT));
    let (deleted, _) =
        tokio::join!(biased; delete(0, -1, TIMEOUT), async { pair.brokers[0].learn([registered(2, 12, 0, true)]) });
    assert_eq!(deleted, Ok(3), "a broker that is dead is not waited for");
    pair.brokers[0].manager.shutdown().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_partition_that_is_added_or_ends_a_backoff_does_not_wait_for_an_idle_fetch() {
    let start = |broker_id| {
        TestBroker::start_with(ReplicaConfig {
            replica_fetch_wait_max: 2 * TIMEOUT,
            ..ReplicaConfig::for_test(broker_id)
        })
    };
    let pair = pair_started_by(start).await;
    let led = |partition_id| with_replicas(&[1, 2], state(id(partition_id), 1, 1, &[1, 2], 1));
    // The follower hears of partition 1 before its leader does.
    pair.learn(0, &led(0));
    pair.brokers[1].learn([led(0), led(1)]);
    until(|| pair.fetches.borrow().len() >= 2).await;
    for partition_id in 1..5 {
        pair.learn_both(&led(partition_id));
        let leader = &pair.brokers[0].manager;
        leader.append(id(partition_id), batch(&["value"]), -1, AppendOrigin::Client, TIMEOUT).await.unwrap();
    }
}

#[tokio::test]
async fn a_leader_without_a_registration_is_not_said_to_lack_a_listener() {
    let lines = kedge_net::lines_for_test::LinesForTest::default();
    let _guard = lines.capture();
    let follower = TestBroker::start(2);
    follower.manager.start_background();
    follower.learn([
        registered(2, 12, 0, false),
        topic(TOPIC),
        with_replicas(&[1, 2], state(id(0), 1, 5, &[1, 2], 11)),
    ]);
    until(|| lines.text().contains("fetcher: ")).await;
    assert!(
        lines.text().contains("the leader is not registered") && !lines.text().contains("WARN"),
        "{}",
        lines.text()
    );
}
