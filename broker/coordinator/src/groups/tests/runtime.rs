//! The coordinator over a log in memory: loading, parking, handing over, failing writes. Time is tokio's, paused.

use std::{
    collections::VecDeque,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use bytes::Bytes;
use kedge_config::KafkaConfig;
use kedge_log::ManualClock;
use kedge_metadata_state::{
    Delta, Dialect, Image, MetadataVersion, TopicIdPartition, Touched, Uuid,
    image::{PartitionImage, TopicImage},
    oldest_peer_version::Release,
    records::{ConfigRecord, MetadataRecord, PartitionRecord},
};
use kedge_protocol::{
    ErrorCode,
    batch::{BatchIter, patch},
    messages::ConsumerGroupHeartbeatRequest,
};
use parking_lot::Mutex;
use tokio::sync::Semaphore;

use super::{
    super::{
        GroupCoordinator,
        consumer::{Beat, BeatReply, Refusal},
        core::{CommitRequest, JoinRequest, SyncRequest},
        partition_of,
    },
    offset,
};
use crate::{
    internal_topics::GROUP_METADATA_TOPIC,
    log::{Guarded, InternalLog},
};

const TOPIC: Uuid = Uuid::from_u128(77);

/// One partition's log.
#[derive(Debug)]
struct MemoryLog {
    batches: Mutex<Vec<u8>>,
    /// What the next appends fail with.
    failures: Mutex<VecDeque<ErrorCode>>,
    /// How many records each append brought.
    appends: Mutex<Vec<i32>>,
    /// A permit for each append that may go on.
    gate: Semaphore,
    is_to_lead: AtomicBool,
}

impl MemoryLog {
    fn new() -> Arc<MemoryLog> {
        Arc::new(MemoryLog {
            batches: Mutex::default(),
            failures: Mutex::default(),
            appends: Mutex::default(),
            gate: Semaphore::new(Semaphore::MAX_PERMITS),
            is_to_lead: AtomicBool::new(false),
        })
    }

    async fn append_one(&self, batch: Bytes) -> Result<i64, ErrorCode> {
        self.gate.acquire().await.expect("never closed").forget();
        let mut batch = batch.to_vec();
        let header = BatchIter::new(&batch).next().unwrap().unwrap().header;
        self.appends.lock().push(header.records_count);
        if let Some(error) = self.failures.lock().pop_front() {
            return Err(error);
        }
        let mut batches = self.batches.lock();
        let base_offset =
            BatchIter::new(&batches).last().map_or(0, |last| last.expect("whole batches").header.last_offset() + 1);
        patch(&mut batch, base_offset, 0);
        batches.extend_from_slice(&batch);
        Ok(base_offset)
    }
}

#[async_trait]
impl InternalLog for MemoryLog {
    fn oldest_peer_version(&self) -> Release {
        Release::CURRENT
    }

    async fn append(
        &self,
        _id: TopicIdPartition,
        batches: Vec<Guarded>,
        _timeout: Duration,
    ) -> Vec<Result<i64, ErrorCode>> {
        let mut results = Vec::new();
        for (batch, _) in batches {
            results.push(self.append_one(batch).await);
        }
        results
    }

    async fn replicated(&self, _id: TopicIdPartition, _end_offset: i64) -> Result<(), ErrorCode> {
        Ok(())
    }

    fn read(&self, _id: TopicIdPartition, from_offset: i64, _max_bytes: usize) -> Result<Bytes, ErrorCode> {
        let batches = self.batches.lock();
        // One batch at a time, so that loading takes several steps.
        let next = BatchIter::new(&batches).map(Result::unwrap).find(|batch| batch.header.last_offset() >= from_offset);
        Ok(next.map_or_else(Bytes::new, |batch| Bytes::copy_from_slice(batch.bytes)))
    }

    fn is_to_lead(&self, _topic: &str, _partition: i32) -> bool {
        self.is_to_lead.load(Ordering::Relaxed)
    }
}

fn image(topics: &[(&str, Uuid)]) -> Image {
    let mut image = Image::empty(Dialect::ZOOKEEPER);
    for (name, topic_id) in topics {
        let partition = PartitionImage::from_record(&PartitionRecord::default()).unwrap();
        let topic =
            TopicImage { name: (*name).to_owned(), topic_id: *topic_id, partitions: [(0, Arc::new(partition))].into() };
        image.topics.by_id.insert(*topic_id, Arc::new(topic));
        image.topics.by_name.insert((*name).to_owned(), *topic_id);
    }
    image
}

fn coordinator(log: &Arc<MemoryLog>) -> Arc<GroupCoordinator> {
    let config = KafkaConfig { group_initial_rebalance_delay_ms: 3_000, ..KafkaConfig::for_test() };
    let groups =
        GroupCoordinator::new(&config, log.clone(), Arc::new(super::NoStates), Arc::new(ManualClock::default()));
    groups.on_metadata(&image(&[(GROUP_METADATA_TOPIC, TOPIC)]), &Touched::default());
    groups
}

/// Waits until a group's partition is loaded.
async fn loaded(groups: &GroupCoordinator) {
    while groups.list().is_loading {
        tokio::time::sleep(Duration::from_millis(1)).await;
    }
}

/// A coordinator that has loaded an empty log.
async fn elected(leader_epoch: i32) -> (Arc<GroupCoordinator>, Arc<MemoryLog>) {
    let log = MemoryLog::new();
    let groups = coordinator(&log);
    groups.elected(0, leader_epoch);
    loaded(&groups).await;
    (groups, log)
}

/// Resigns, is elected again, and loads the log.
async fn reload(groups: &Arc<GroupCoordinator>, leader_epoch: i32) {
    groups.resigned(0);
    groups.elected(0, leader_epoch);
    loaded(groups).await;
}

/// A change that deletes the topic `t` of this id.
fn deletion_of_t(topic_id: u128) -> Touched {
    Touched { topics_deleted: image(&[("t", Uuid::from_u128(topic_id))]).topics.by_id, ..Default::default() }
}

fn commit(committed_offset: i64) -> CommitRequest {
    CommitRequest {
        group_id: "g".to_owned(),
        generation_id: -1,
        offsets: vec![(("t".to_owned(), 0), offset(committed_offset, 0))],
        ..Default::default()
    }
}

fn committed(groups: &GroupCoordinator) -> Result<Option<i64>, ErrorCode> {
    let place = ("t".to_owned(), 0);
    groups.read_group("g", |group| {
        group.and_then(|group| group.offsets.get(&place)).map(|offset| offset.committed_offset)
    })
}

fn join(member_id: &str, fresh_member_id: &str) -> JoinRequest {
    JoinRequest {
        group_id: "g".to_owned(),
        member_id: member_id.to_owned(),
        fresh_member_id: fresh_member_id.to_owned(),
        session_timeout_ms: 10_000,
        rebalance_timeout_ms: 20_000,
        protocol_type: "consumer".to_owned(),
        protocols: vec![("range".to_owned(), Bytes::new())],
        ..Default::default()
    }
}

fn sync(member_id: &str, generation_id: i32, assignments: &[(&str, &'static str)]) -> SyncRequest {
    SyncRequest {
        group_id: "g".to_owned(),
        generation_id,
        member_id: member_id.to_owned(),
        assignments: assignments
            .iter()
            .map(|(id, value)| ((*id).to_owned(), Bytes::from_static(value.as_bytes())))
            .collect(),
        ..Default::default()
    }
}

#[tokio::test(start_paused = true)]
async fn offsets_survive_a_hand_over() {
    let log = MemoryLog::new();
    let groups = coordinator(&log);
    assert_eq!(partition_of("g", 1), 0);
    assert_eq!(committed(&groups), Err(ErrorCode::NOT_COORDINATOR));
    groups.elected(0, 5);
    assert_eq!(committed(&groups), Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS));
    assert_eq!(groups.heartbeat("g", 1, "m", None), ErrorCode::NONE);
    assert_eq!(groups.sync(sync("m", 1, &[])).await.error, ErrorCode::REBALANCE_IN_PROGRESS);
    loaded(&groups).await;
    assert_eq!(groups.commit(commit(10)).await, [ErrorCode::NONE]);
    assert_eq!(groups.commit(commit(11)).await, [ErrorCode::NONE]);
    assert_eq!(committed(&groups), Ok(Some(11)));
    groups.resigned(0);
    groups.elected(0, 6);
    assert_eq!(committed(&groups), Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS));
    loaded(&groups).await;
    assert_eq!(committed(&groups), Ok(Some(11)));
    groups.resigned(0);
    assert_eq!(committed(&groups), Err(ErrorCode::NOT_COORDINATOR));
    assert_eq!(groups.commit(commit(12)).await, [ErrorCode::NOT_COORDINATOR]);
}

/// Every restart of another replica raises the leader epoch.
#[tokio::test(start_paused = true)]
async fn a_new_epoch_of_the_same_leader_causes_no_reload() {
    let (groups, _) = elected(5).await;
    assert_eq!(groups.commit(commit(11)).await, [ErrorCode::NONE]);
    let joining = tokio::spawn({
        let groups = groups.clone();
        async move { groups.join(join("", "a")).await }
    });
    tokio::time::sleep(Duration::from_millis(100)).await;
    groups.elected(0, 6);
    assert_eq!(committed(&groups), Ok(Some(11)));
    assert_eq!(joining.await.unwrap().error, ErrorCode::NONE);
}

/// Metadata names the coordinator before its replica has been made: clients that come at once are to ask again, not elsewhere.
#[tokio::test(start_paused = true)]
async fn a_coordinator_that_is_on_its_way_is_loading() {
    let log = MemoryLog::new();
    let groups = coordinator(&log);
    log.is_to_lead.store(true, Ordering::Relaxed);
    assert_eq!(committed(&groups), Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS));
    groups.elected(0, 0);
    assert_eq!(committed(&groups), Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS));
    loaded(&groups).await;
    assert_eq!(committed(&groups), Ok(None));
}

/// Another broker names the coordinator of a new cluster before that one has heard of `__consumer_offsets`.
#[tokio::test(start_paused = true)]
async fn clients_ask_again_where_the_topic_is_not_known_yet() {
    let groups = GroupCoordinator::new(
        &KafkaConfig::for_test(),
        MemoryLog::new(),
        Arc::new(super::NoStates),
        Arc::new(ManualClock::default()),
    );
    assert_eq!(committed(&groups), Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS));
    assert_eq!(groups.commit(commit(1)).await, [ErrorCode::COORDINATOR_LOAD_IN_PROGRESS]);
    groups.on_metadata(&image(&[(GROUP_METADATA_TOPIC, TOPIC)]), &Touched::default());
    assert_eq!(committed(&groups), Err(ErrorCode::NOT_COORDINATOR));
    // Deleted: whoever finds the coordinator anew has the topic made again.
    groups.on_metadata(&image(&[]), &Touched::default());
    assert_eq!(committed(&groups), Err(ErrorCode::NOT_COORDINATOR));
}

#[tokio::test(start_paused = true)]
async fn an_election_waits_for_the_topic_to_be_known() {
    let log = MemoryLog::new();
    let config = KafkaConfig::for_test();
    let groups =
        GroupCoordinator::new(&config, log.clone(), Arc::new(super::NoStates), Arc::new(ManualClock::default()));
    groups.elected(0, 0);
    assert!(!groups.list().is_loading);
    let first = image(&[(GROUP_METADATA_TOPIC, TOPIC)]);
    groups.on_metadata(&first, &Touched::default());
    loaded(&groups).await;
    assert_eq!(groups.commit(commit(1)).await, [ErrorCode::NONE]);
    // Deleted and made anew within one change of the image: the leader epoch is the same, the log is another one.
    log.batches.lock().clear();
    groups.on_metadata(&image(&[(GROUP_METADATA_TOPIC, Uuid::from_u128(78))]), &Touched::default());
    loaded(&groups).await;
    assert_eq!(committed(&groups), Ok(None));
}

#[tokio::test(start_paused = true)]
async fn parked_requests_hear_of_the_hand_over() {
    let (groups, _) = elected(0).await;
    let joining = tokio::spawn({
        let groups = groups.clone();
        async move { groups.join(join("", "a")).await }
    });
    tokio::time::sleep(Duration::from_millis(100)).await;
    groups.resigned(0);
    assert_eq!(joining.await.unwrap().error, ErrorCode::NOT_COORDINATOR);
}

#[tokio::test(start_paused = true)]
async fn a_group_forms_and_a_silent_member_is_dropped() {
    let (groups, _) = elected(0).await;
    let (a, b) = tokio::join!(groups.join(join("", "a")), groups.join(join("", "b")));
    assert_eq!((a.error, a.generation_id, a.leader.as_str(), a.members.len()), (ErrorCode::NONE, 1, "a", 2));
    assert_eq!((b.error, b.generation_id, b.leader.as_str(), b.members.len()), (ErrorCode::NONE, 1, "a", 0));
    let (b, a) = tokio::join!(groups.sync(sync("b", 1, &[])), groups.sync(sync("a", 1, &[("a", "p0"), ("b", "p1")])));
    assert_eq!((&a.assignment[..], &b.assignment[..]), (&b"p0"[..], &b"p1"[..]));
    tokio::time::sleep(Duration::from_secs(6)).await;
    assert_eq!(groups.heartbeat("g", 1, "a", None), ErrorCode::NONE);
    tokio::time::sleep(Duration::from_secs(6)).await;
    assert_eq!(groups.heartbeat("g", 1, "a", None), ErrorCode::REBALANCE_IN_PROGRESS);
    let a = groups.join(join("a", "")).await;
    assert_eq!((a.generation_id, a.members.len()), (2, 1));
    assert_eq!(groups.sync(sync("a", 2, &[("a", "p0 p1")])).await.error, ErrorCode::NONE);
    // The next coordinator knows the member and its generation.
    reload(&groups, 1).await;
    assert_eq!(groups.heartbeat("g", 2, "a", None), ErrorCode::NONE);
    assert_eq!(groups.heartbeat("g", 1, "b", None), ErrorCode::UNKNOWN_MEMBER_ID);
    assert_eq!(groups.sync(sync("a", 2, &[])).await.assignment, Bytes::from_static(b"p0 p1"));
}

#[tokio::test(start_paused = true)]
async fn a_commit_that_fails_is_not_visible() {
    let cases = [
        (ErrorCode::UNKNOWN_TOPIC_OR_PARTITION, ErrorCode::COORDINATOR_NOT_AVAILABLE),
        (ErrorCode::NOT_ENOUGH_REPLICAS, ErrorCode::COORDINATOR_NOT_AVAILABLE),
        (ErrorCode::NOT_ENOUGH_REPLICAS_AFTER_APPEND, ErrorCode::COORDINATOR_NOT_AVAILABLE),
        (ErrorCode::NOT_LEADER_OR_FOLLOWER, ErrorCode::NOT_COORDINATOR),
        (ErrorCode::KAFKA_STORAGE_ERROR, ErrorCode::NOT_COORDINATOR),
        (ErrorCode::MESSAGE_TOO_LARGE, ErrorCode::INVALID_COMMIT_OFFSET_SIZE),
        (ErrorCode::RECORD_LIST_TOO_LARGE, ErrorCode::INVALID_COMMIT_OFFSET_SIZE),
        (ErrorCode::INVALID_FETCH_SIZE, ErrorCode::INVALID_COMMIT_OFFSET_SIZE),
        (ErrorCode::REQUEST_TIMED_OUT, ErrorCode::REQUEST_TIMED_OUT),
    ];
    let (groups, log) = elected(0).await;
    for (failure, told) in cases {
        log.failures.lock().push_back(failure);
        assert_eq!(groups.commit(commit(1)).await, [told], "{failure}");
        assert_eq!(committed(&groups), Ok(None), "{failure}");
    }
}

#[tokio::test(start_paused = true)]
async fn commits_gather_into_batches_and_a_batch_too_large_is_split() {
    let (groups, log) = elected(0).await;
    log.gate.forget_permits(Semaphore::MAX_PERMITS);
    let spawn_commit = |committed_offset| {
        let groups = groups.clone();
        tokio::spawn(async move { groups.commit(commit(committed_offset)).await })
    };
    let mut commits = vec![spawn_commit(0)];
    tokio::time::sleep(Duration::from_millis(1)).await;
    commits.extend((1..5).map(spawn_commit));
    tokio::time::sleep(Duration::from_millis(1)).await;
    // The first is under way; the batch of the four others is too large, and so is the first of them.
    log.failures.lock().extend([
        ErrorCode::NOT_ENOUGH_REPLICAS,
        ErrorCode::MESSAGE_TOO_LARGE,
        ErrorCode::MESSAGE_TOO_LARGE,
    ]);
    log.gate.add_permits(10);
    let mut codes = Vec::new();
    for commit in commits {
        codes.push(commit.await.unwrap()[0]);
    }
    let (unavailable, too_large) = (ErrorCode::COORDINATOR_NOT_AVAILABLE, ErrorCode::INVALID_COMMIT_OFFSET_SIZE);
    assert_eq!(codes, [unavailable, too_large, ErrorCode::NONE, ErrorCode::NONE, ErrorCode::NONE]);
    assert_eq!(*log.appends.lock(), [1, 4, 1, 1, 1, 1]);
    assert_eq!(committed(&groups), Ok(Some(4)));
}

#[tokio::test(start_paused = true)]
async fn an_append_under_way_ends_before_the_next_load() {
    let (groups, log) = elected(0).await;
    log.gate.forget_permits(Semaphore::MAX_PERMITS);
    let late = tokio::spawn({
        let groups = groups.clone();
        async move { groups.commit(commit(9)).await }
    });
    tokio::time::sleep(Duration::from_millis(1)).await;
    groups.resigned(0);
    groups.elected(0, 1);
    assert_eq!(late.await.unwrap(), [ErrorCode::NOT_COORDINATOR], "its outcome is unknown");
    tokio::time::sleep(Duration::from_millis(50)).await;
    assert!(groups.list().is_loading, "the log may still grow");
    log.gate.add_permits(10);
    loaded(&groups).await;
    assert_eq!(committed(&groups), Ok(Some(9)));
}

#[tokio::test(start_paused = true)]
async fn offsets_of_a_deleted_topic_are_gone_after_a_reload_too() {
    let (groups, _) = elected(0).await;
    assert_eq!(groups.commit(commit(1)).await, [ErrorCode::NONE]);
    groups.on_metadata(&image(&[(GROUP_METADATA_TOPIC, TOPIC)]), &deletion_of_t(9));
    assert_eq!(committed(&groups), Ok(None));
    tokio::time::sleep(Duration::from_millis(1)).await;
    reload(&groups, 1).await;
    assert_eq!(committed(&groups), Ok(None));
}

#[tokio::test(start_paused = true)]
async fn a_topic_recreated_within_one_kraft_delta_loses_its_offsets() {
    let kraft = Dialect::kraft(MetadataVersion::LATEST);
    for (dialect, image_replaced, expected) in
        [(kraft, false, None), (kraft, true, Some(1)), (Dialect::ZOOKEEPER, false, Some(1))]
    {
        let (groups, _) = elected(0).await;
        assert_eq!(groups.commit(commit(1)).await, [ErrorCode::NONE]);
        let after = Image { dialect, ..image(&[(GROUP_METADATA_TOPIC, TOPIC), ("t", Uuid::from_u128(10))]) };
        let touched = Touched { image_replaced, ..deletion_of_t(9) };
        groups.on_recreated_topics(&after, &touched);
        groups.on_metadata(&after, &touched);
        assert_eq!(committed(&groups), Ok(expected));
    }
}

#[tokio::test(start_paused = true)]
async fn a_lagging_broker_keeps_the_offsets_that_its_predecessor_accepted_for_a_recreated_topic() {
    let (predecessor, log) = elected(0).await;
    assert_eq!(predecessor.commit(commit(1)).await, [ErrorCode::NONE]);
    predecessor.resigned(0);

    let lagging = coordinator(&log);
    let touched = deletion_of_t(8);
    let topics = image(&[(GROUP_METADATA_TOPIC, TOPIC), ("t", Uuid::from_u128(9))]);
    let after = Image { dialect: Dialect::kraft(MetadataVersion::LATEST), ..topics };
    lagging.on_recreated_topics(&after, &touched);
    lagging.elected(0, 1);
    lagging.on_metadata(&after, &touched);
    loaded(&lagging).await;
    assert_eq!(committed(&lagging), Ok(Some(1)));
}

#[tokio::test(start_paused = true)]
async fn a_topic_deleted_while_loading_takes_its_offsets_with_it() {
    let (groups, _) = elected(0).await;
    assert_eq!(groups.commit(commit(1)).await, [ErrorCode::NONE]);
    groups.resigned(0);
    groups.elected(0, 1);
    groups.on_metadata(&image(&[(GROUP_METADATA_TOPIC, TOPIC)]), &deletion_of_t(9));
    loaded(&groups).await;
    assert_eq!(committed(&groups), Ok(None));
}

#[tokio::test(start_paused = true)]
async fn a_partition_with_a_corrupt_batch_is_not_served() {
    let (groups, log) = elected(0).await;
    assert_eq!(groups.commit(commit(1)).await, [ErrorCode::NONE]);
    // The second flip repairs the batch.
    for (leader_epoch, expected) in [(1, Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS)), (2, Ok(Some(1)))] {
        groups.resigned(0);
        *log.batches.lock().last_mut().unwrap() ^= 2;
        groups.elected(0, leader_epoch);
        tokio::time::sleep(Duration::from_secs(1)).await;
        assert_eq!(committed(&groups), expected);
    }
}

#[tokio::test(start_paused = true)]
async fn a_deleted_group_is_gone_after_a_reload_too() {
    let (groups, log) = elected(0).await;
    assert_eq!(groups.delete("g").await, ErrorCode::GROUP_ID_NOT_FOUND);
    assert_eq!(groups.commit(commit(1)).await, [ErrorCode::NONE]);
    log.failures.lock().push_back(ErrorCode::NOT_ENOUGH_REPLICAS);
    assert_eq!(groups.delete("g").await, ErrorCode::COORDINATOR_NOT_AVAILABLE);
    assert_eq!(committed(&groups), Ok(Some(1)), "what could not be deleted is still there");
    assert_eq!(groups.delete("g").await, ErrorCode::NONE);
    reload(&groups, 1).await;
    assert_eq!(groups.list().groups, []);
}

/// A node that starts before its clock is set; groups that become empty later are not as old as that.
#[tokio::test(start_paused = true)]
async fn a_clock_that_is_set_right_expires_no_offsets() {
    let clock = Arc::new(ManualClock::default());
    let groups =
        GroupCoordinator::new(&KafkaConfig::for_test(), MemoryLog::new(), Arc::new(super::NoStates), clock.clone());
    groups.on_metadata(&image(&[(GROUP_METADATA_TOPIC, TOPIC)]), &Touched::default());
    groups.elected(0, 0);
    loaded(&groups).await;
    clock.advance(30 * 24 * 3_600_000);
    assert_eq!(groups.join(join("", "a")).await.generation_id, 1);
    assert_eq!(groups.sync(sync("a", 1, &[])).await.error, ErrorCode::NONE);
    let member = CommitRequest { generation_id: 1, member_id: "a".to_owned(), ..commit(5) };
    assert_eq!(groups.commit(member).await, [ErrorCode::NONE]);
    assert_eq!(groups.leave("g", &[("a".to_owned(), None)]), Ok(vec![ErrorCode::NONE]));
    tokio::time::sleep(Duration::from_secs(3_600)).await;
    assert_eq!(committed(&groups), Ok(Some(5)));
}

fn consumer_join(group_id: &str) -> ConsumerGroupHeartbeatRequest {
    ConsumerGroupHeartbeatRequest {
        group_id: group_id.to_owned(),
        member_id: "m".to_owned(),
        rebalance_timeout_ms: 300_000,
        subscribed_topic_names: Some(Vec::new()),
        topic_partitions: Some(Vec::new()),
        ..Default::default()
    }
}

async fn beat(groups: &GroupCoordinator, request: ConsumerGroupHeartbeatRequest) -> Result<BeatReply, Refusal> {
    let topics = &image(&[]).topics;
    let beat =
        Beat { request, client_id: String::new(), client_host: String::new(), topics, matched: Default::default() };
    groups.beat(beat).await
}

#[tokio::test(start_paused = true)]
async fn group_configs_apply_to_heartbeats_and_to_loaded_members() {
    for is_reloaded in [false, true] {
        let (groups, _) = elected(1).await;
        let mut delta = Delta::new(&image(&[(GROUP_METADATA_TOPIC, TOPIC)]));
        for (name, value) in [("consumer.session.timeout.ms", "60000"), ("consumer.heartbeat.interval.ms", " 7000")] {
            let record = ConfigRecord {
                resource_type: 32,
                resource_name: "slow".to_owned(),
                name: name.to_owned(),
                value: Some(value.to_owned()),
            };
            delta.replay(&MetadataRecord::from(record).into()).unwrap();
        }
        let (configured, touched) = delta.apply();
        groups.on_metadata(&configured, &touched);
        assert_eq!(beat(&groups, consumer_join("slow")).await.unwrap().heartbeat_interval_ms, 7_000);
        assert_eq!(beat(&groups, consumer_join("other")).await.unwrap().heartbeat_interval_ms, 5_000);
        if is_reloaded {
            groups.resigned(0);
            groups.elected(0, 2);
        }
        let members = || ["slow", "other"].map(|id| groups.describe(id).unwrap().unwrap().members.len());
        tokio::time::sleep(Duration::from_secs(59)).await;
        assert_eq!(members(), [1, 0]);
        tokio::time::sleep(Duration::from_secs(2)).await;
        assert_eq!(members(), [0, 0]);

        groups.on_metadata(&image(&[(GROUP_METADATA_TOPIC, TOPIC)]), &touched);
        assert_eq!(beat(&groups, consumer_join("slow")).await.unwrap().heartbeat_interval_ms, 5_000);
    }
}

#[tokio::test(start_paused = true)]
async fn a_shard_serves_other_groups_while_a_pattern_is_matched() {
    let (groups, _) = elected(1).await;
    let join = |pattern: &str| ConsumerGroupHeartbeatRequest {
        subscribed_topic_regex: Some(pattern.to_owned()),
        ..consumer_join("g")
    };
    let may_see = |name: &str| {
        let (sender, receiver) = std::sync::mpsc::channel();
        let groups = groups.clone();
        std::thread::spawn(move || sender.send(groups.heartbeat("other", 1, "m", None)));
        assert_eq!(receiver.recv_timeout(Duration::from_secs(60)), Ok(ErrorCode::UNKNOWN_MEMBER_ID));
        name != "a-secret"
    };
    let assigned = async |request: ConsumerGroupHeartbeatRequest, names: &[&str]| {
        let with_ids: Vec<_> = names.iter().copied().zip((1..).map(Uuid::from_u128)).collect();
        let topics = &image(&with_ids).topics;
        let matched = groups.match_patterns(&request, topics, &may_see).await?;
        let beat = Beat { request, client_id: String::new(), client_host: String::new(), topics, matched };
        groups.beat(beat).await.map(|reply| reply.assignment.unwrap().len())
    };
    assert_eq!(assigned(join("("), &[]).await.unwrap_err().0, ErrorCode::INVALID_REGULAR_EXPRESSION);
    assert_eq!(assigned(join("a.*"), &["a1", "a-secret", "b"]).await, Ok(1));

    tokio::time::sleep(Duration::from_secs(5)).await;
    let next = |member_epoch| ConsumerGroupHeartbeatRequest { member_epoch, ..consumer_join("g") };
    assert_eq!(assigned(next(1), &["a1", "a2"]).await, Ok(2));

    // The shard is loaded again between the matching and the heartbeat: the member keeps its partitions.
    reload(&groups, 2).await;
    assert_eq!(beat(&groups, next(2)).await, Err(ErrorCode::COORDINATOR_LOAD_IN_PROGRESS.into()));
    assert_eq!(assigned(next(2), &["a1", "a2"]).await, Ok(2));
}
