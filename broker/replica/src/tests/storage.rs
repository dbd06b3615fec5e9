//! Disks that fail. (A directory that is taken away stands for one: every file that has to be opened is an error.)

use std::{
    io,
    path::Path,
    sync::{atomic::AtomicBool, mpsc},
};

use kedge_log::faulty_files::{Faults, FaultyFileSystem, Operation};
use kedge_metadata_state::records::RemoveTopicRecord;
use tokio::time::{Instant, sleep, timeout};

use super::*;
use crate::AppendOrigin;

const TIMEOUT: Duration = Duration::from_secs(20);

impl TestBroker {
    fn lose_disk(&self, name: &str) {
        self.clock.advance(60_000);
        assert!(self.manager.logs().idle_pass().is_empty());
        std::fs::remove_dir_all(self.dir.path().join(name)).unwrap();
    }

    async fn append_to(&self, partition_id: i32) -> Result<i64, ErrorCode> {
        let records = batch(&["v"]);
        let appended = self.manager.append(id(partition_id), records, 1, AppendOrigin::Client, TIMEOUT).await;
        appended.map(|appended| appended.base_offset)
    }
}

fn led(partition_id: i32, leader_epoch: i32, partition_epoch: i32) -> Record {
    with_replicas(&[1], state(id(partition_id), 1, leader_epoch, &[1], partition_epoch))
}

/// A broker that finds `orders-0` with a `partition.metadata` of zeros.
fn with_damaged_log(dialect: Dialect) -> TestBroker {
    let dir = tempfile::tempdir().unwrap();
    std::fs::create_dir(dir.path().join("orders-0")).unwrap();
    std::fs::write(dir.path().join("orders-0/partition.metadata"), [0; 43]).unwrap();
    TestBroker::start_on_disk(dir, &[""], dialect)
}

/// Whose disk is full deletes a topic and waits for the space.
#[tokio::test(start_paused = true)]
async fn a_deleted_partition_is_gone_once_its_delay_is_over() {
    let broker = TestBroker::start(1).with_cluster([0; 3]);
    broker.manager.start_background();
    broker.learn([led(0, 0, 0)]);
    assert_eq!(broker.append_to(0).await, Ok(0));
    broker.learn([MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: TOPIC }).into()]);
    let left = || std::fs::read_dir(broker.dir.path()).unwrap().filter(|entry| entry.as_ref().unwrap().path().is_dir());
    sleep(Duration::from_secs(2)).await;
    assert_eq!(left().count(), 1);
    broker.clock.advance(60_000);
    sleep(Duration::from_secs(2)).await;
    assert_eq!(left().count(), 0);
}

#[tokio::test]
async fn a_failed_disk_costs_its_replicas_and_the_last_one_the_broker() {
    let broker = with_directories();
    broker.manager.start_background();
    broker.learn((0..4).map(|partition_id| led(partition_id, 0, 0)));
    for partition_id in 0..4 {
        assert_eq!(broker.append_to(partition_id).await, Ok(0));
    }

    // A reader meets it first. 0 and 2 lie there.
    broker.lose_disk("a");
    let offline = Err(ErrorCode::KAFKA_STORAGE_ERROR);
    assert_eq!(broker.manager.read_committed_local(id(0), 0, 100).map(drop), offline);
    let deadline = Instant::now() + TIMEOUT;
    while broker.manager.offline_directories().is_empty() {
        assert!(Instant::now() < deadline, "the directory stays online");
        sleep(Duration::from_millis(5)).await;
    }
    assert_eq!(broker.append_to(2).await.map(drop), offline);
    assert_eq!((broker.append_to(1).await, broker.append_to(3).await), (Ok(1), Ok(1)));

    // What was there may not begin anew and empty in the other directory; what never had a log may.
    broker.learn([led(0, 1, 1), led(4, 2, 5), led(5, 0, 0)]);
    assert_eq!((broker.append_to(0).await.map(drop), broker.append_to(4).await.map(drop)), (offline, offline));
    assert_eq!(broker.append_to(5).await, Ok(0));

    assert!(timeout(Duration::ZERO, broker.manager.storage_lost()).await.is_err());
    broker.lose_disk("b");
    assert_eq!(broker.append_to(1).await.map(drop), offline);
    timeout(TIMEOUT, broker.manager.storage_lost()).await.expect("nothing is left");
}

#[tokio::test]
async fn a_replica_that_a_failed_deletion_takes_offline_gets_no_role_from_the_same_metadata() {
    let broker = with_directories();
    broker.learn([led(0, 0, 0), led(1, 0, 0), led(2, 0, 0)]);
    broker.lose_disk("a");
    let moved_away = with_replicas(&[2], state(id(0), 2, 1, &[2], 1));
    broker.learn([moved_away, with_replicas(&[1, 2], state(id(2), 2, 1, &[1, 2], 1))]);
    assert_eq!(broker.manager.offline_reason(id(2)), Some(ErrorCode::KAFKA_STORAGE_ERROR));
    assert_eq!(broker.manager.fetchers.followed_count(), (0, 0));
}

#[tokio::test]
async fn a_log_that_cannot_be_created_fails_its_directory_and_the_controller_is_told() {
    let broker = with_directories();
    let first = broker.manager.logs().online_directories()[0];
    // A directory in its place makes writing the topic id fail.
    std::fs::create_dir_all(broker.dir.path().join("a/orders-0/partition.metadata.tmp")).unwrap();
    let mut unassigned = state(id(0), 1, 0, &[1, 2], 0);
    unassigned.directories = vec![Uuid::ONE; 2];
    broker.learn([with_replicas(&[1, 2], unassigned)]);
    assert_eq!(broker.append_to(0).await, Err(ErrorCode::KAFKA_STORAGE_ERROR));
    assert_eq!(broker.manager.offline_directories(), [first]);
    broker.manager.assign_directories(&mut Default::default()).await;
    let assigned = broker.link.assigned.lock();
    assert_eq!(assigned.iter().map(|it| (it.partition_id, it.directory_id)).collect::<Vec<_>>(), [(0, first)]);
}

#[tokio::test]
async fn the_controller_is_told_of_a_replica_that_fails_by_itself() {
    let broker = with_directories();
    let mut assigned = state(id(0), 1, 0, &[1, 2], 0);
    assigned.directories = vec![broker.manager.logs().online_directories()[0]; 2];
    broker.learn([with_replicas(&[1, 2], assigned)]);
    let mut progress = crate::directories::Progress::default();
    broker.manager.assign_directories(&mut progress).await;
    assert!(broker.manager.assign_directories(&mut progress).await);

    broker.manager.storage_failed(&broker.manager.find(id(0)).unwrap(), crate::partition::Failure::Replica);
    broker.manager.assign_directories(&mut progress).await;
    let lost = kedge_metadata_state::image::topics::DIRECTORY_LOST;
    assert_eq!(broker.link.assigned.lock().iter().map(|it| it.directory_id).collect::<Vec<_>>(), [lost]);
    assert_eq!(broker.manager.failed_replicas(), 1);
}

#[tokio::test]
async fn a_damaged_log_gives_up_its_name_when_its_topic_is_deleted() {
    for dialect in [kraft(), Dialect::ZOOKEEPER] {
        let broker = with_damaged_log(dialect);
        let brokers = [registered(1, 11, 0, false), topic(TOPIC), led(0, 0, 0), led(1, 0, 0)];
        broker.learn(brokers);
        assert_eq!(
            (broker.append_to(0).await, broker.append_to(1).await),
            (Err(ErrorCode::KAFKA_STORAGE_ERROR), Ok(0))
        );

        broker.learn([MetadataRecord::RemoveTopic(RemoveTopicRecord { topic_id: TOPIC }).into()]);
        if dialect == Dialect::ZOOKEEPER {
            assert_eq!(broker.manager.delete_unused_log(&kedge_log::TopicPartition::new("orders", 0)), Ok(()));
        }
        broker.learn([topic(TOPIC), led(0, 0, 0)]);
        assert_eq!(broker.append_to(0).await, Ok(0));
        let names = std::fs::read_dir(broker.dir.path()).unwrap().map(|entry| entry.unwrap().file_name());
        assert_eq!(names.filter(|name| name.to_string_lossy().ends_with("-stray")).count(), 1);
    }
}

#[tokio::test]
async fn the_quorum_is_told_once_of_a_damaged_or_tiered_replica() {
    let lost = Uuid::from_u128(2);
    let broker = with_damaged_log(kraft());
    let online = broker.manager.logs().online_directories()[0];
    let placed = |partition_id, directory| {
        let mut record = state(id(partition_id), 1, 0, &[1], 0);
        record.directories = vec![directory];
        with_replicas(&[1], record)
    };
    let mut progress = Default::default();
    let mut reported = async || {
        broker.manager.assign_directories(&mut progress).await;
        let assigned = std::mem::take(&mut *broker.link.assigned.lock());
        assigned.iter().map(|it| (it.partition_id, it.directory_id)).collect::<Vec<_>>()
    };
    broker.learn([registered(1, 11, 0, false), topic(TOPIC), placed(0, online), placed(1, online)]);
    assert_eq!(reported().await, [(0, lost)]);
    broker.learn([placed(0, lost)]);
    assert_eq!(reported().await, []);
    broker.learn([config(2, TOPIC_NAME, "remote.storage.enable", "true")]);
    assert_eq!(reported().await, [(1, lost)]);
}

/// A lone broker on ZooKeeper starts with a dead disk: its partitions still have the epochs they were created with.
#[tokio::test]
async fn what_a_start_does_not_find_is_not_taken_for_new() {
    let dir = tempfile::tempdir().unwrap();
    std::fs::write(dir.path().join("dead"), "").unwrap();
    let broker = TestBroker::start_on_disk(dir, &["dead", "well"], Dialect::ZOOKEEPER);
    let broker = broker.with_cluster([0; 3]);
    broker.learn([led(0, 0, 0)]);
    assert_eq!(broker.append_to(0).await, Err(ErrorCode::KAFKA_STORAGE_ERROR));
    broker.learn([led(1, 0, 0)]);
    assert_eq!(broker.append_to(1).await, Ok(0), "a topic that is created now has a place");
}

/// The file system runs out of descriptors, or stalls.
#[derive(Default)]
struct DiskFaults {
    is_exhausted: AtomicBool,
    /// The next sync of the directory `orders-0` waits until the sender is dropped.
    stall: Mutex<Option<mpsc::Receiver<()>>>,
}

impl Faults for DiskFaults {
    fn before(&self, operation: Operation, path: &Path) -> io::Result<()> {
        let stall = self.stall.lock().take_if(|_| operation == Operation::SyncDir && path.ends_with("orders-0"));
        if let Some(stall) = stall {
            stall.recv().unwrap_err();
        }
        let needs_descriptor =
            matches!(operation, Operation::Open { .. } | Operation::ReadFile | Operation::List | Operation::SyncDir);
        let is_refused = needs_descriptor && self.is_exhausted.load(Ordering::SeqCst);
        if is_refused { Err(rustix::io::Errno::MFILE.into()) } else { Ok(()) }
    }
}

#[tokio::test]
async fn a_partition_without_a_descriptor_is_opened_later() {
    let file_system = Arc::new(FaultyFileSystem::<DiskFaults>::default());
    let dir = tempfile::tempdir().unwrap();
    let broker = TestBroker::start_in(dir, &["a"], ReplicaConfig::for_test(1), kraft(), file_system.clone());
    let broker = broker.with_cluster([0; 3]);
    file_system.faults.is_exhausted.store(true, Ordering::SeqCst);
    broker.learn([led(0, 0, 0), led(1, 0, 0), led(2, 0, 0)]);
    broker.manager.stop_replicas(&[id(2)], false);
    let ask_again = Err(ErrorCode::NOT_LEADER_OR_FOLLOWER);
    assert_eq!(broker.append_to(0).await, ask_again);
    broker.manager.host_again();
    assert_eq!(broker.append_to(0).await, ask_again);
    let mut progress = crate::directories::Progress::default();
    broker.manager.assign_directories(&mut progress).await;
    assert!(progress.complete_for.is_none(), "the controller is still to be told where it is");
    file_system.faults.is_exhausted.store(false, Ordering::SeqCst);
    broker.manager.host_again();
    assert_eq!((broker.append_to(0).await, broker.append_to(1).await), (Ok(0), Ok(0)));
    assert_eq!(broker.manager.gauges().partitions, 2, "what was stopped meanwhile stays so");

    // None in the middle of a truncation: the log is opened anew, and its directory stays.
    broker.learn([with_replicas(&[1, 2], state(id(0), 2, 1, &[2], 1))]);
    let partition = broker.manager.find(id(0)).unwrap();
    partition.log().release();
    file_system.faults.is_exhausted.store(true, Ordering::SeqCst);
    partition.truncate_to_leader_end(1, 0).unwrap_err();
    broker.manager.host_again();
    assert_eq!(broker.manager.gauges().offline_partitions, 1);
    file_system.faults.is_exhausted.store(false, Ordering::SeqCst);
    broker.manager.host_again();
    broker.learn([led(0, 2, 2)]);
    assert_eq!(broker.append_to(0).await, Ok(1), "nothing was cut yet");
    assert_eq!(broker.manager.offline_directories(), []);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn a_stalled_sync_delays_only_the_isr_change_of_its_partition() {
    let file_system = Arc::new(FaultyFileSystem::<DiskFaults>::default());
    let config = ReplicaConfig { min_insync_replicas: 2, ..ReplicaConfig::for_test(1) };
    let broker = TestBroker::start_in(tempfile::tempdir().unwrap(), &["a"], config, kraft(), file_system.clone());
    let broker = broker.with_cluster([0; 3]);
    for partition_id in 0..2 {
        broker.learn([with_replicas(&[1, 2], state(id(partition_id), 1, 0, &[1, 2], 0))]);
        broker.append_to(partition_id).await.unwrap();
    }
    let (release, stall) = mpsc::channel();
    *file_system.faults.stall.lock() = Some(stall);
    broker.clock.advance(60_000);
    broker.manager.online().iter().for_each(|partition| partition.shrink_isr_if_lagging());
    broker.manager.start_background();

    let proposed = || broker.link.asked.lock().iter().map(|change| change.partition_id).collect::<Vec<_>>();
    let wait_for = async |expected: &[i32]| {
        let deadline = Instant::now() + TIMEOUT;
        while proposed() != expected {
            assert!(Instant::now() < deadline, "proposed {:?}, expected {expected:?}", proposed());
            sleep(Duration::from_millis(5)).await;
        }
    };
    wait_for(&[1]).await;
    drop(release);
    wait_for(&[1, 0]).await;
}
