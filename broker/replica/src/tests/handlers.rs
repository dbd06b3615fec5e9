//! The handlers of Fetch, ListOffsets and OffsetForLeaderEpoch over real replicas, without a socket.

use kedge_metadata_state::records::AccessControlEntryRecord;
use kedge_net::{
    context::{Authorizer, Operation, Resource},
    dispatch::Answer,
};
use kedge_protocol::{
    ApiKey,
    batch::{BatchIter, Compression, ControlType},
    messages::{
        FetchRequest, FetchResponse, ListOffsetsRequest, OffsetForLeaderEpochRequest,
        fetch_request::{FetchPartition, FetchTopic},
        fetch_response::FetchableTopicResponse,
        list_offsets_request::{ListOffsetsPartition, ListOffsetsTopic},
        offset_for_leader_epoch_request::{OffsetForLeaderPartition, OffsetForLeaderTopic},
    },
    wire::Records,
};

use super::{
    scrub::{IN_OFFSET, flip, flip_bits},
    *,
};
use crate::{
    AppendOrigin, ImageCell, Published, SourceStamp,
    api::{fetch, list_offsets, offset_for_leader_epoch},
};

struct Fixture {
    broker: TestBroker,
    images: ImageCell,
}

/// Broker 1 leads partition 0 in epoch 5 with three records; broker 2 leads partition 1.
async fn fixture() -> Fixture {
    let broker = TestBroker::start(1).with_cluster([0, 9_092, 0]);
    let image = broker.learn([partition_record(id(0), 1, 5, &[1], 10), partition_record(id(1), 2, 7, &[2], 10)]);
    for value in ["a", "b", "c"] {
        let appended = broker.manager.append(id(0), batch(&[value]), -1, AppendOrigin::Client, Duration::ZERO).await;
        assert!(appended.is_ok());
    }
    Fixture::new(broker, image)
}

impl Fixture {
    fn new(broker: TestBroker, image: Image) -> Fixture {
        let stamp = SourceStamp { authority: Authority::KRaft, controller_epoch: 0, metadata_offset: 0 };
        Fixture { broker, images: ImageCell::new(Published { image: Arc::new(image), stamp }) }
    }

    async fn fetch(
        &self,
        api_version: i16,
        topic: FetchTopic,
        change: impl FnOnce(&mut FetchRequest),
    ) -> FetchResponse {
        let mut request = FetchRequest { max_bytes: 1 << 20, topics: vec![topic], ..Default::default() };
        change(&mut request);
        let received_at = self.broker.manager.context.now_ms();
        let context = RequestContext { received_at, ..RequestContext::for_test(ApiKey::FETCH, api_version) };
        let answer = fetch::fetch(&self.broker.manager, &self.images, context, request).await;
        let Answer::Response { body, files, .. } = answer else { panic!("no response") };
        let slots = topics(&body).into_iter().flat_map(|topic| topic.partitions);
        let slots = slots.filter(|partition| matches!(partition.records, Some(Records::External { .. }))).count();
        assert_eq!(files.len(), slots);
        // Whatever was answered must encode in the version that was asked in.
        let mut out = kedge_protocol::wire::Encoder::new();
        kedge_protocol::Message::encode(&body, api_version, &mut out).unwrap();
        body
    }
}

fn named(topic: &str, partitions: &[i32]) -> FetchTopic {
    let partition =
        |partition: &i32| FetchPartition { partition: *partition, partition_max_bytes: 1 << 20, ..Default::default() };
    FetchTopic { topic: topic.to_owned(), partitions: partitions.iter().map(partition).collect(), ..Default::default() }
}

fn by_id(topic_id: Uuid, partitions: &[i32]) -> FetchTopic {
    FetchTopic { topic_id, ..named("", partitions) }
}

fn topics(response: &FetchResponse) -> Vec<FetchableTopicResponse> {
    response.responses.clone().into_vec()
}

fn codes(response: &FetchResponse) -> Vec<i16> {
    topics(response).into_iter().flat_map(|topic| topic.partitions).map(|partition| partition.error_code).collect()
}

#[tokio::test]
async fn fetch_says_what_is_wrong_per_partition() {
    let fixture = fixture().await;
    assert_eq!(codes(&fixture.fetch(10, named(TOPIC_NAME, &[0, 1, 2]), |_| ()).await), [0, 6, 3]);
    assert_eq!(codes(&fixture.fetch(11, named(TOPIC_NAME, &[1]), |_| ()).await), [0], "a follower serves");
    assert_eq!(codes(&fixture.fetch(4, named("nothing", &[0]), |_| ()).await), [3]);
    assert_eq!(codes(&fixture.fetch(13, by_id(Uuid::from_bytes([1; 16]), &[0]), |_| ()).await), [100]);
    // Who leads instead, from v16 on.
    let late = |request: &mut FetchRequest| request.topics[0].partitions[0].current_leader_epoch = 6;
    let hinted = fixture.fetch(17, by_id(TOPIC, &[1]), late).await;
    let leader = &topics(&hinted)[0].partitions[0].current_leader;
    assert_eq!((leader.leader_id, leader.leader_epoch), (2, 7));
    let node = &hinted.node_endpoints[0];
    assert_eq!((node.node_id, node.host.as_str(), node.port), (2, "127.0.0.1", 9_092));
    assert!(fixture.fetch(15, by_id(TOPIC, &[1]), late).await.node_endpoints.is_empty());
}

#[tokio::test]
async fn fetch_limits_and_isolation() {
    let fixture = fixture().await;
    let size = |response: &FetchResponse| topics(response)[0].partitions[0].records.as_ref().unwrap().size_bytes();
    let one_batch = batch(&["a"]).len();
    let whole = fixture.fetch(12, named(TOPIC_NAME, &[0]), |_| ()).await;
    assert_eq!(size(&whole), 3 * one_batch);
    assert_eq!(topics(&whole)[0].partitions[0].aborted_transactions, None);
    assert_eq!(topics(&whole)[0].partitions[0].high_watermark, 3);
    let tiny = fixture.fetch(12, named(TOPIC_NAME, &[0]), |request| request.max_bytes = 1).await;
    assert_eq!(size(&tiny), one_batch, "at least one whole batch");
    let twice = named(TOPIC_NAME, &[0, 0]);
    let second = fixture.fetch(12, twice, |request| request.max_bytes = 1).await;
    assert_eq!(
        topics(&second)[0].partitions[1].records,
        Some(Records::Bytes(Bytes::new())),
        "only the first may exceed"
    );
    let committed = fixture.fetch(12, named(TOPIC_NAME, &[0]), |request| request.isolation_level = 1).await;
    assert_eq!(topics(&committed)[0].partitions[0].aborted_transactions, Some(vec![]));
}

/// Each of these held its reader up for the whole of `fetch.max.wait.ms`.
#[tokio::test(start_paused = true)]
async fn a_fetch_that_would_wait_in_vain_is_answered_at_once() {
    let fixture = fixture().await;
    let size_bytes = 3 * batch(&["a"]).len() as i32;
    let waited = async |fetch_offset, min_bytes, max_bytes| {
        let mut topic = named(TOPIC_NAME, &[0, 0]);
        topic.partitions.iter_mut().for_each(|partition| partition.fetch_offset = fetch_offset);
        // Half a batch: it is left out, but there.
        topic.partitions[1].partition_max_bytes = 1;
        let began = tokio::time::Instant::now();
        let change = |request: &mut FetchRequest| {
            (request.max_wait_ms, request.min_bytes, request.max_bytes) = (500, min_bytes, max_bytes);
        };
        fixture.fetch(12, topic, change).await;
        began.elapsed().as_millis()
    };
    assert_eq!(waited(0, size_bytes + 2, 1 << 20).await, 500);
    assert_eq!(waited(0, size_bytes + 1, 1 << 20).await, 0);
    assert_eq!(waited(0, size_bytes + 2, size_bytes).await, 0, "more than the client takes");
    fixture.broker.manager.find(id(0)).unwrap().log().roll().unwrap();
    assert_eq!(waited(0, size_bytes + 2, 1 << 20).await, 0, "more would lie in the next segment");
    assert_eq!(waited(3, 1, 1 << 20).await, 500);
}

#[tokio::test]
async fn a_read_committed_reader_is_told_what_was_aborted_and_sees_no_open_transaction() {
    let fixture = fixture().await;
    let transactional = || BatchBuilder::new(0).producer(7, 0, -1).transactional();
    let data = || {
        let mut builder = transactional();
        builder.append(0, None, Some(b"v"), &[]);
        builder.build()
    };
    let mut abort = transactional().control();
    abort.append_control(0, ControlType::Abort, &[0; 6]);
    // Three records are there. Offset 3 is aborted by the marker at 4, 5 stays open.
    for records in [data(), abort.build(), data()] {
        let manager = &fixture.broker.manager;
        manager.append(id(0), records, -1, AppendOrigin::Coordinator, Duration::ZERO).await.unwrap();
    }
    let ask = async |isolation_level, fetch_offset, partition_max_bytes| {
        let mut topic = named(TOPIC_NAME, &[0, 0]);
        topic.partitions[1].partition_max_bytes = partition_max_bytes;
        topic.partitions.iter_mut().for_each(|partition| partition.fetch_offset = fetch_offset);
        let response = fixture.fetch(12, topic, |request| request.isolation_level = isolation_level).await;
        let partitions = topics(&response).remove(0).partitions.into_iter();
        let aborted = partitions.map(|partition| {
            assert_eq!((partition.high_watermark, partition.last_stable_offset), (6, 5));
            let aborted = partition.aborted_transactions?;
            Some(aborted.iter().map(|aborted| (aborted.producer_id, aborted.first_offset)).collect::<Vec<_>>())
        });
        aborted.collect::<Vec<_>>()
    };
    let listed = || Some(vec![(7, 3)]);
    assert_eq!(ask(1, 0, 1 << 20).await, [listed(), listed()]);
    assert_eq!(ask(1, 0, 1).await, [listed(), None], "nothing fitted in, and Kafka answers null then");
    assert_eq!(ask(1, 5, 1 << 20).await, [Some(vec![]), Some(vec![])], "the end for this reader");
    assert_eq!(ask(0, 0, 1 << 20).await, [None, None]);

    let latest = |isolation_level| {
        let partition = ListOffsetsPartition { timestamp: -1, current_leader_epoch: -1, ..Default::default() };
        let topic = ListOffsetsTopic { name: TOPIC_NAME.to_owned(), partitions: vec![partition] };
        let request = ListOffsetsRequest { replica_id: -1, isolation_level, topics: vec![topic], ..Default::default() };
        let context = RequestContext::for_test(ApiKey::LIST_OFFSETS, 9);
        let answer = list_offsets::list_offsets(&fixture.broker.manager, &fixture.images, &context, request);
        answer.topics[0].partitions[0].offset
    };
    assert_eq!((latest(0), latest(1)), (6, 5));
}

#[tokio::test]
async fn fetch_sessions_leave_out_what_is_not_new() {
    let fixture = fixture().await;
    let at_the_end = || {
        let mut topic = by_id(TOPIC, &[0]);
        topic.partitions[0].fetch_offset = 3;
        topic
    };
    let opened = fixture.fetch(13, at_the_end(), |request| request.session_epoch = 0).await;
    assert_eq!((opened.error_code, opened.responses.len()), (0, 1));
    let incremental = |epoch| {
        move |request: &mut FetchRequest| {
            (request.session_id, request.session_epoch) = (opened.session_id, epoch);
            request.topics.clear();
        }
    };
    let next = fixture.fetch(13, at_the_end(), incremental(1)).await;
    assert_eq!((next.session_id, next.responses.len()), (opened.session_id, 0));
    assert_eq!(fixture.fetch(13, at_the_end(), incremental(1)).await.error_code, 71);
    assert_eq!(fixture.fetch(12, named(TOPIC_NAME, &[0]), incremental(2)).await.error_code, 106);
}

/// A follower's session over a hundred partitions led by broker 1.
pub(super) struct Following {
    fixture: Fixture,
    session_id: i32,
    session_epoch: i32,
    looks_before: std::sync::atomic::AtomicU64,
}

impl Following {
    pub(super) async fn begin() -> Following {
        Following::of(TestBroker::start(1), 100).await
    }

    async fn of(broker: TestBroker, partitions: i32) -> Following {
        let broker = broker.with_cluster([0; 3]);
        let led = |partition_id| partition_record(id(partition_id), 1, 5, &[1, 2], 10);
        let image = broker.learn((0..partitions).map(led));
        let fixture = Fixture::new(broker, image);
        let mut following = Following { fixture, session_id: 0, session_epoch: 0, looks_before: 0.into() };
        let opened = following.fetch(by_id(TOPIC, &(0..partitions).collect::<Vec<i32>>()), 0).await;
        assert_eq!((opened.error_code, Following::told(&opened).len()), (0, partitions as usize));
        following.session_id = opened.session_id;
        following
    }

    async fn fetch(&mut self, mut topic: FetchTopic, max_wait_ms: i32) -> FetchResponse {
        let (session_id, session_epoch) = (self.session_id, self.session_epoch);
        self.session_epoch += 1;
        topic.partitions.iter_mut().for_each(|partition| partition.current_leader_epoch = -1);
        let is_empty = topic.partitions.is_empty();
        let fetched = self.fixture.fetch(15, topic, |request| {
            request.replica_state.replica_id = 2;
            request.replica_state.replica_epoch = 12;
            (request.session_id, request.session_epoch) = (session_id, session_epoch);
            (request.max_wait_ms, request.min_bytes) = (max_wait_ms, 1);
            if is_empty {
                request.topics.clear();
            }
        });
        fetched.await
    }

    /// A fetch that names these partitions, with the follower's log start and end. Returns the partitions of the response.
    pub(super) async fn fetch_from(
        &mut self,
        partitions: &[i32],
        log_start_offset: i64,
        fetch_offset: i64,
    ) -> Vec<kedge_protocol::messages::fetch_response::PartitionData> {
        let mut topic = by_id(TOPIC, partitions);
        for partition in &mut topic.partitions {
            (partition.log_start_offset, partition.fetch_offset) = (log_start_offset, fetch_offset);
        }
        topics(&self.fetch(topic, 0).await).into_iter().flat_map(|topic| topic.partitions).collect()
    }

    pub(super) fn broker(&self) -> &TestBroker {
        &self.fixture.broker
    }

    fn looks(&self) -> u64 {
        let total = self.fixture.broker.manager.metrics().all_topics.fetch_requests.count();
        total - self.looks_before.swap(total, Ordering::Relaxed)
    }

    pub(super) async fn append(&self, partition_id: i32) {
        let manager = &self.fixture.broker.manager;
        manager.append(id(partition_id), batch(&["v"]), 1, AppendOrigin::Client, Duration::ZERO).await.unwrap();
    }

    /// Partitions of a response, with their bytes.
    fn told(response: &FetchResponse) -> Vec<(i32, bool)> {
        let has_records = |data: &kedge_protocol::messages::fetch_response::PartitionData| {
            data.records.as_ref().is_some_and(|records| records.size_bytes() > 0)
        };
        let topics = response.responses.iter();
        topics
            .flat_map(|topic| topic.into_owned().partitions)
            .map(|data| (data.partition_index, has_records(&data)))
            .collect()
    }
}

#[tokio::test]
async fn a_followers_session_costs_what_has_changed() {
    let mut following = Following::begin().await;
    assert_eq!(following.looks(), 100);
    let nothing = || by_id(TOPIC, &[]);
    assert_eq!(Following::told(&following.fetch(nothing(), 0).await), []);
    assert_eq!(following.looks(), 0, "nothing has moved");
    following.append(42).await;
    assert_eq!(Following::told(&following.fetch(nothing(), 0).await), [(42, true)]);
    assert_eq!(following.looks(), 1);
    // The follower has it: the high watermark moves, which is told with the next answer.
    let mut have = by_id(TOPIC, &[42]);
    have.partitions[0].fetch_offset = 1;
    following.fetch(have, 0).await;
    assert_eq!(following.broker().manager.find(id(42)).unwrap().log().high_watermark(), 1);
    following.fetch(nothing(), 0).await;
    assert!(following.looks() <= 2);
    assert_eq!(Following::told(&following.fetch(nothing(), 0).await), []);
    assert_eq!(following.looks(), 0);
    // Another broker's registration: who may join an ISR is looked at anew.
    following.broker().learn([registered(3, 23, 0, false)]);
    following.fetch(nothing(), 0).await;
    assert_eq!(following.looks(), 100);
    // A switch of the metadata source that changes no partition: the same, once, and nobody is woken by it.
    let partition = following.broker().manager.find(id(7)).unwrap();
    let waiter = Arc::default();
    partition.log_end_moved.register(&waiter, 0);
    following.broker().switch_to(|image| image.dialect = kedge_metadata_state::Dialect::ZOOKEEPER);
    assert_eq!(waiter.take_moved(), [0usize; 0]);
    following.fetch(nothing(), 0).await;
    assert_eq!(following.looks(), 100);
    // A role that is lost is told, though nobody asked.
    let lost = partition_record(id(9), 3, 6, &[1, 3], 11);
    following.broker().learn([lost]);
    let response = following.fetch(nothing(), 0).await;
    assert_eq!((Following::told(&response), codes(&response)), (vec![(9, false)], vec![6]));
}

#[tokio::test]
async fn where_every_replica_is_in_sync_a_change_of_brokers_costs_a_session_nothing() {
    let mut following = Following::begin().await;
    let in_sync = |partition_id| partition_record(id(partition_id), 1, 5, &[1, 2, 3], 11);
    following.broker().learn((0..100).map(in_sync));
    following.fetch(by_id(TOPIC, &[]), 0).await;
    following.looks();
    following.broker().learn([registered(4, 24, 0, false)]);
    following.broker().switch_to(|image| image.dialect = kedge_metadata_state::Dialect::ZOOKEEPER);
    following.fetch(by_id(TOPIC, &[]), 0).await;
    assert_eq!(following.looks(), 0);
}

#[tokio::test]
async fn an_idle_follower_counts_as_caught_up_until_its_last_fetch() {
    let config = ReplicaConfig { replica_lag_time_max: Duration::from_millis(300), ..ReplicaConfig::for_test(1) };
    let mut following = Following::of(TestBroker::start_with(config), 100).await;
    for _ in 0..2 {
        following.broker().clock.advance(30);
        following.fetch(by_id(TOPIC, &[]), 0).await;
    }
    // The slow sweep takes 2 s, so the partition was last read when the session began.
    assert_eq!(following.looks(), 100);
    following.append(99).await;
    let partition = following.broker().manager.find(id(99)).unwrap();
    for (elapsed_ms, is_dropped) in [(300, false), (1, true)] {
        following.broker().clock.advance(elapsed_ms);
        partition.shrink_isr_if_lagging();
        assert_eq!(partition.proposal().is_some(), is_dropped);
    }

    // A mark from before a controlled shutdown does not make the high watermark wait for that follower.
    following.fetch(by_id(TOPIC, &[]), 0).await;
    following.broker().clock.advance(30);
    following.fetch(by_id(TOPIC, &[]), 0).await;
    following.broker().learn([partition_record(id(7), 1, 6, &[1], 11)]);
    let partition = following.broker().manager.find(id(7)).unwrap();
    for _ in 0..2 {
        following.append(7).await;
        partition.shrink_isr_if_lagging();
    }
    following.append(7).await;
    assert_eq!(partition.log().high_watermark(), 3);
}

#[tokio::test(start_paused = true)]
async fn a_follower_hears_of_the_high_watermark_at_the_end_of_its_wait() {
    let mut following = Following::begin().await;
    following.append(42).await;
    following.fetch(by_id(TOPIC, &[]), 0).await;
    let mut has_it = by_id(TOPIC, &[42]);
    has_it.partitions[0].fetch_offset = 1;
    let response = following.fetch(has_it, 500).await;
    assert_eq!(topics(&response)[0].partitions[0].high_watermark, 1);
}

#[tokio::test(start_paused = true)]
async fn a_waiting_session_is_woken_by_what_it_did_not_name() {
    let mut following = Following::begin().await;
    let manager = following.broker().manager.clone();
    let append = async {
        tokio::time::sleep(Duration::from_millis(100)).await;
        manager.append(id(31), batch(&["v"]), 1, AppendOrigin::Client, Duration::ZERO).await.unwrap();
    };
    let began = tokio::time::Instant::now();
    let (response, ()) = tokio::join!(following.fetch(by_id(TOPIC, &[]), 60_000), append);
    assert_eq!((Following::told(&response), began.elapsed()), (vec![(31, true)], Duration::from_millis(100)));
}

#[tokio::test(start_paused = true)]
async fn a_session_request_ends_the_wait_of_the_one_before() {
    let mut first = Following::begin().await;
    let fixture = &first.fixture;
    let ask = |session_epoch, max_wait_ms| {
        fixture.fetch(15, by_id(TOPIC, &[]), move |request| {
            request.replica_state.replica_id = 2;
            (request.session_id, request.session_epoch) = (first.session_id, session_epoch);
            (request.max_wait_ms, request.min_bytes) = (max_wait_ms, 1);
            request.topics.clear();
        })
    };
    let began = tokio::time::Instant::now();
    let later = async {
        tokio::time::sleep(Duration::from_millis(10)).await;
        ask(2, 0).await
    };
    let (overtaken, answered) = tokio::join!(ask(1, 60_000), later);
    assert_eq!((overtaken.error_code, answered.error_code), (71, 0));
    assert_eq!(began.elapsed(), Duration::from_millis(10));
    first.session_epoch = 3;
    first.append(5).await;
    assert_eq!(Following::told(&first.fetch(by_id(TOPIC, &[]), 0).await), [(5, true)]);
}

#[tokio::test]
async fn list_offsets_by_timestamp() {
    let fixture = fixture().await;
    let ask = |api_version: i16, partition_index, timestamp, replica_id| {
        let partition =
            ListOffsetsPartition { partition_index, timestamp, current_leader_epoch: -1, ..Default::default() };
        let topic = ListOffsetsTopic { name: TOPIC_NAME.to_owned(), partitions: vec![partition] };
        let request = ListOffsetsRequest { replica_id, isolation_level: 0, topics: vec![topic], ..Default::default() };
        let context = RequestContext::for_test(ApiKey::LIST_OFFSETS, api_version);
        let response = list_offsets::list_offsets(&fixture.broker.manager, &fixture.images, &context, request);
        let mut out = kedge_protocol::wire::Encoder::new();
        kedge_protocol::Message::encode(&response, api_version, &mut out).unwrap();
        let found = &response.topics[0].partitions[0];
        (found.error_code, found.offset, found.timestamp, found.leader_epoch)
    };
    const WRITTEN_MS: i64 = 1_700_000_000_000;
    assert_eq!(ask(9, 0, -1, -1), (0, 3, -1, 5));
    assert_eq!(ask(9, 0, -2, -1), (0, 0, -1, 5));
    assert_eq!(ask(9, 0, -3, -1), (0, 0, WRITTEN_MS, 5));
    assert_eq!(ask(9, 0, -4, -1), (0, 0, -1, 5));
    assert_eq!(ask(9, 0, -5, -1), (0, -1, -1, -1));
    assert_eq!(ask(8, 0, -5, -1), (35, -1, -1, -1));
    assert_eq!(ask(9, 0, -6, -1), (35, -1, -1, -1));
    assert_eq!(ask(9, 0, WRITTEN_MS, -1), (0, 0, WRITTEN_MS, 5));
    assert_eq!(ask(9, 0, WRITTEN_MS + 1, -1), (0, -1, -1, -1));
    assert_eq!(ask(1, 0, -1, -1), (0, 3, -1, -1), "no leader epochs before v4");
    assert_eq!(ask(9, 1, -1, -1), (6, -1, -1, -1));
    assert_eq!(ask(9, 2, -1, -1), (3, -1, -1, -1));

    // A new epoch with a second replica in the ISR that has not fetched: the high watermark has not reached its start.
    fixture.broker.learn([partition_record(id(0), 1, 6, &[1, 2], 11)]);
    assert_eq!(ask(9, 0, -1, -1), (0, 3, -1, 6), "everything was committed already");
    let manager = &fixture.broker.manager;
    manager.append(id(0), batch(&["d"]), 1, AppendOrigin::Client, Duration::ZERO).await.unwrap();
    fixture.broker.learn([partition_record(id(0), 1, 7, &[1, 2], 12)]);
    assert_eq!(ask(9, 0, -1, -1), (78, -1, -1, -1));
    assert_eq!(ask(4, 0, -1, -1), (5, -1, -1, -1));
    assert_eq!(ask(9, 0, -1, 2), (0, 4, -1, 7), "a follower asks for the log end");
}

#[tokio::test]
async fn where_a_leader_epoch_ended() {
    let fixture = fixture().await;
    let broker = &fixture.broker;
    // Epoch 5 has three records; epoch 7 begins behind them.
    broker.learn([partition_record(id(0), 1, 7, &[1], 11)]);
    broker.manager.append(id(0), batch(&["d"]), -1, AppendOrigin::Client, Duration::ZERO).await.unwrap();
    let ask = |api_version: i16, partition, current_leader_epoch, leader_epoch| {
        let partition = OffsetForLeaderPartition { partition, current_leader_epoch, leader_epoch };
        let topic = OffsetForLeaderTopic { topic: TOPIC_NAME.to_owned(), partitions: vec![partition] };
        let request = OffsetForLeaderEpochRequest { replica_id: -1, topics: vec![topic] };
        let context = RequestContext::for_test(ApiKey::OFFSET_FOR_LEADER_EPOCH, api_version);
        let response =
            offset_for_leader_epoch::offsets_for_leader_epochs(&broker.manager, &fixture.images, &context, request);
        let found = &response.topics[0].partitions[0];
        (found.error_code, found.leader_epoch, found.end_offset)
    };
    assert_eq!(ask(4, 0, -1, 5), (0, 5, 3));
    assert_eq!(ask(4, 0, 7, 6), (0, 5, 3), "nobody led in epoch 6: the one before it");
    assert_eq!(ask(4, 0, 7, 7), (0, 7, 4));
    assert_eq!(ask(4, 0, 7, 8), (0, -1, -1), "an epoch still to come");
    assert_eq!(ask(0, 0, -1, 5), (0, -1, 3), "no epoch in the answer before v1");
    assert_eq!(ask(4, 0, 6, 5), (74, -1, -1), "the asker's view is old");
    assert_eq!(ask(4, 0, 8, 5), (75, -1, -1), "ours is");
    assert_eq!(ask(1, 0, 6, 5), (0, 5, 3), "nobody says his own epoch before v2");
    assert_eq!(ask(4, 1, -1, 5), (6, -1, -1), "broker 2 leads it");
    assert_eq!(ask(4, 9, -1, 5), (3, -1, -1));
}

#[tokio::test]
async fn a_consumer_is_sent_to_the_replica_in_its_rack_that_has_what_it_wants() {
    let broker = TestBroker::start_with(ReplicaConfig { selects_by_rack: true, ..ReplicaConfig::for_test(1) });
    let in_rack = |broker_id: BrokerId, listener_name: &str| {
        let record = RegisterBrokerRecord {
            broker_id,
            rack: Some(format!("r{broker_id}")),
            end_points: vec![BrokerEndpoint { name: listener_name.to_owned(), ..Default::default() }],
            fenced: false,
            ..Default::default()
        };
        Record::from(MetadataRecord::RegisterBroker(record))
    };
    let led = partition_record(id(0), 1, 5, &[1, 2], 10);
    let image = broker.learn([1, 2, 3].map(|id| in_rack(id, "PLAINTEXT")).into_iter().chain([topic(TOPIC), led]));
    broker.manager.append(id(0), batch(&["a"]), 1, AppendOrigin::Client, Duration::ZERO).await.unwrap();
    let fixture = Fixture::new(broker, image);
    let sent_to = async |rack: &str| {
        let answer = fixture.fetch(12, named(TOPIC_NAME, &[0]), |request| request.rack_id = rack.to_owned()).await;
        topics(&answer)[0].partitions[0].preferred_read_replica
    };
    assert_eq!(sent_to("r2").await, -1, "nothing is known of its log");
    for replica_id in [2, 3] {
        let as_follower = |request: &mut FetchRequest| {
            (request.replica_id, request.topics[0].partitions[0].fetch_offset) = (replica_id, 1);
            request.topics[0].partitions[0].log_start_offset = 0;
        };
        fixture.fetch(12, named(TOPIC_NAME, &[0]), as_follower).await;
    }
    // The third is not in sync.
    assert_eq!([sent_to("r1").await, sent_to("r2").await, sent_to("r3").await, sent_to("").await], [-1, 2, -1, -1]);
    fixture.broker.learn([in_rack(2, "OTHER")]);
    assert_eq!(sent_to("r2").await, -1, "the client has no address of it");
}

#[tokio::test]
async fn an_old_consumer_is_refused_a_log_in_zstd_wherever_that_was_set() {
    let fixture = fixture().await;
    let log = fixture.broker.manager.find(id(0)).unwrap().log();
    log.set_config(kedge_log::LogConfig { compression: Some(Compression::Zstd), ..(*log.config().unwrap()).clone() });
    let code = async |version| {
        topics(&fixture.fetch(version, named(TOPIC_NAME, &[0]), |_| ()).await)[0].partitions[0].error_code
    };
    assert_eq!([code(9).await, code(10).await], [ErrorCode::UNSUPPORTED_COMPRESSION_TYPE.0, 0]);
}

#[tokio::test]
async fn an_old_consumer_gets_no_damaged_offset_from_behind_transaction_markers() {
    // The records at offsets 5 and 6 follow two markers, which fill the first read.
    for (damaged_offset, code, offsets) in [(5, ErrorCode::NOT_LEADER_OR_FOLLOWER, &[][..]), (6, ErrorCode::NONE, &[5])]
    {
        let fixture = fixture().await;
        let manager = &fixture.broker.manager;
        let mut markers_bytes = 0;
        for producer_id in [7, 8] {
            let mut marker = BatchBuilder::new(0).producer(producer_id, 0, -1).transactional().control();
            marker.append_transaction_marker(1, ControlType::Commit, 0);
            let marker = marker.build();
            markers_bytes += marker.len() as i32;
            manager.append(id(0), marker, -1, AppendOrigin::Coordinator, Duration::ZERO).await.unwrap();
        }
        for value in ["d", "e"] {
            manager.append(id(0), batch(&[value]), -1, AppendOrigin::Client, Duration::ZERO).await.unwrap();
        }
        flip(&manager.find(id(0)).unwrap().log(), damaged_offset, IN_OFFSET);

        let at_the_markers = |request: &mut FetchRequest| {
            let partition = &mut request.topics[0].partitions[0];
            (partition.fetch_offset, partition.partition_max_bytes) = (3, markers_bytes);
        };
        let response = fixture.fetch(3, named(TOPIC_NAME, &[0]), at_the_markers).await;
        assert_eq!(codes(&response), [code.0]);
        let Some(Records::Bytes(records)) = &topics(&response)[0].partitions[0].records else { panic!("no records") };
        let served = BatchIter::of_any_format(records).map(|batch| batch.unwrap().header.base_offset);
        assert_eq!(Vec::from_iter(served), offsets);
    }
}

#[tokio::test]
async fn an_old_consumer_does_not_skip_records_that_damage_made_look_like_a_marker() {
    const IN_ATTRIBUTES: usize = 22;
    const CONTROL_BIT: u8 = 0x20;

    for (damaged_offset, code, offsets) in [(0, ErrorCode::NOT_LEADER_OR_FOLLOWER, &[][..]), (1, ErrorCode::NONE, &[0])]
    {
        let fixture = fixture().await;
        let partition = fixture.broker.manager.find(id(0)).unwrap();
        flip_bits(&partition.log(), damaged_offset, IN_ATTRIBUTES, CONTROL_BIT);

        let response = fixture.fetch(3, named(TOPIC_NAME, &[0]), |_| {}).await;
        let Some(Records::Bytes(records)) = &topics(&response)[0].partitions[0].records else { panic!("no records") };
        let served = BatchIter::of_any_format(records).map(|batch| batch.unwrap().header.base_offset);
        assert_eq!(Vec::from_iter(served), offsets);
        assert_eq!(codes(&response), [code.0]);
    }
}

#[tokio::test]
async fn what_an_old_follower_would_stop_at_is_refused_until_the_oldest_peer_version_rises() {
    use kedge_metadata_state::{
        image::{ConfigResourceType, ZkMigrationState},
        oldest_peer_version::APACHE_RELEASE,
        records::{ConfigRecord, ZkMigrationStateRecord},
    };
    let Fixture { broker, .. } = fixture().await;
    // Under a quorum, an old broker can return only until the migration is finalized.
    let dual_write = ZkMigrationStateRecord { zk_migration_state: ZkMigrationState::Migration as i8 };
    broker.learn([MetadataRecord::from(dual_write).into()]);
    let zstd = kedge_protocol::batch::recompress(&batch(&["z"]), Compression::Zstd, 1 << 20).unwrap();
    let batches = [Bytes::from(zstd), batch(&[&"x".repeat(1_020_000)])];
    let (unsupported, large) = (Some(ErrorCode::UNSUPPORTED_COMPRESSION_TYPE), Some(ErrorCode::MESSAGE_TOO_LARGE));
    for (release, wanted) in [(Some("2.0"), [unsupported, large]), (Some("2.4"), [None, large]), (None, [None, None])] {
        let config = ConfigRecord {
            resource_type: ConfigResourceType::Broker as i8,
            resource_name: "2".to_owned(),
            name: APACHE_RELEASE.to_owned(),
            value: release.map(str::to_owned),
        };
        broker.learn([MetadataRecord::Config(config).into()]);
        for (batch, wanted) in batches.iter().zip(wanted) {
            let appended = broker.manager.append(id(0), batch.clone(), 1, AppendOrigin::Client, Duration::ZERO).await;
            assert_eq!(appended.err(), wanted, "{release:?}");
        }
    }
}

#[tokio::test]
async fn a_step_of_the_wall_clock_neither_drops_a_follower_nor_keeps_one() {
    const HOUR_MS: i64 = 3_600_000;
    let following = Following::begin().await;
    following.append(7).await;
    let broker = following.broker();
    let partition = broker.manager.find(id(7)).unwrap();
    broker.clock.step_wall_clock(HOUR_MS);
    partition.shrink_isr_if_lagging();
    assert!(partition.proposal().is_none(), "the follower has just fetched");
    broker.clock.step_wall_clock(-2 * HOUR_MS);
    broker.clock.advance(31_000);
    partition.shrink_isr_if_lagging();
    assert!(partition.proposal().is_some(), "it has been behind for longer than replica.lag.time.max.ms");
}

#[derive(Debug)]
struct DenyAll;

impl Authorizer for DenyAll {
    fn authorize(&self, _: &RequestContext, _: Operation, _: Resource<'_>) -> bool {
        false
    }
}

#[tokio::test]
async fn an_idle_consumer_hears_of_a_changed_acl_with_its_next_fetch() {
    let fixture = fixture().await;
    let mut at_the_end = named(TOPIC_NAME, &[0]);
    at_the_end.partitions[0].fetch_offset = 3;
    let opened = fixture.fetch(12, at_the_end, |request| request.session_epoch = 0).await;
    assert_eq!(codes(&opened), [0]);

    let deny = AccessControlEntryRecord { id: Uuid::ONE, ..Default::default() };
    let image = fixture.broker.learn([MetadataRecord::AccessControlEntry(deny).into()]);
    fixture.images.store(Published { image: Arc::new(image), ..fixture.images.load() });
    let context = RequestContext {
        authorizer: Arc::new(DenyAll),
        received_at: fixture.broker.manager.context.now_ms(),
        ..RequestContext::for_test(ApiKey::FETCH, 12)
    };
    let request = FetchRequest { session_id: opened.session_id, session_epoch: 1, ..Default::default() };
    let answer = fetch::fetch(&fixture.broker.manager, &fixture.images, context, request).await;
    let Answer::Response { body, .. } = answer else { panic!("no response") };
    assert_eq!(codes(&body), [ErrorCode::TOPIC_AUTHORIZATION_FAILED.0]);
}
