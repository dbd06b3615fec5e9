//! Repairs from the `-stray` log of a broker that was down while a reassignment removed its replica.

use std::{fs, io::ErrorKind, path::PathBuf};

use futures_util::future::join_all;
use kedge_log::{LogConfig, LogError, TopicPartition};
use kedge_protocol::scrub::Action;

use super::{
    recovery::fill,
    replication::{pair_started_by, until},
    scrub::{IN_VALUE, content, flip, log, run_scrub},
    *,
};
use crate::partition::Failure;

const RECORDS: i64 = 20;

/// When a log gets its name.
#[derive(Clone, Copy, Debug)]
enum Renamed {
    AtThisStart,
    AtAnEarlierStart,
    ByApacheKafka,
}

/// Broker 2, before its first image, with a log of `orders-0`.
fn former_replica(topic_id: Option<Uuid>, renamed: Renamed) -> TestBroker {
    let TestBroker { manager, dir, .. } = TestBroker::start(2);
    let name = TopicPartition::new(TOPIC_NAME, 0);
    let log = manager.logs.create_partition(&name, topic_id, None, LogConfig::default()).unwrap();
    fill(&log, RECORDS);
    if let Renamed::AtAnEarlierStart = renamed {
        manager.logs.mark_stray(&name).unwrap();
    }
    assert!(manager.logs.shutdown_clean(None).is_empty());
    if let Renamed::ByApacheKafka = renamed {
        fs::rename(log.directory(), dir.path().join(format!("{name}.{}-stray", "0".repeat(32)))).unwrap();
    }
    drop((log, manager));
    TestBroker::start_on_disk_as(2, dir)
}

impl TestBroker {
    fn start_on_disk_as(broker_id: BrokerId, dir: TempDir) -> TestBroker {
        TestBroker::start_in(dir, &[""], ReplicaConfig::for_test(broker_id), kraft(), Arc::new(OsFileSystem))
    }

    fn stray_directory(&self) -> PathBuf {
        let mut paths = fs::read_dir(self.dir.path()).unwrap().map(|entry| entry.unwrap().path());
        paths.find(|path| path.to_string_lossy().ends_with("-stray")).unwrap()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_is_repaired_from_a_stray_log_which_stays() {
    let repair = async |renamed| {
        let start = |id| if id == 1 { TestBroker::start(1) } else { former_replica(Some(TOPIC), renamed) };
        let pair = pair_started_by(start).await;
        pair.learn_both(&with_replicas(&[1], state(id(0), 1, 1, &[1], 1)));
        fill(&log(&pair, 0), RECORDS);
        let intact = content(&log(&pair, 0));
        flip(&log(&pair, 0), 5, IN_VALUE);
        until(|| !pair.brokers[0].manager.context.scrubber.former_replicas(id(0)).is_empty()).await;

        assert_eq!(run_scrub(&pair, &[0], Action::AcceptLoss).await, [None], "{renamed:?}");
        assert!(content(&log(&pair, 0)) == intact, "{renamed:?}");
        pair.brokers[1].clock.advance(3_600_000);
        pair.brokers[1].manager.logs.deletion_pass().unwrap();
        assert!(fs::read(pair.brokers[1].stray_directory().join("00000000000000000000.log")).unwrap() == intact);
    };
    join_all([Renamed::AtThisStart, Renamed::AtAnEarlierStart, Renamed::ByApacheKafka].map(repair)).await;
}

#[tokio::test]
async fn a_repair_reads_only_a_stray_log_with_the_id_of_the_topic() {
    for (topic_id, is_read) in [(Some(TOPIC), true), (Some(Uuid::from_bytes([9; 16])), false), (None, false)] {
        let broker = former_replica(topic_id, Renamed::AtThisStart).with_cluster([0; 3]);
        broker.learn([with_replicas(&[1], state(id(0), 1, 1, &[1], 1))]);
        assert_eq!(broker.manager.find_for_repair(id(0), 5).is_ok(), is_read, "{topic_id:?}");
        fs::remove_dir_all(broker.stray_directory()).unwrap();
        assert_eq!(broker.manager.find_for_repair(id(0), 5).err(), Some(ErrorCode::NOT_LEADER_OR_FOLLOWER));
    }
}

#[tokio::test]
async fn a_stray_log_does_not_answer_for_an_offline_replica_or_take_one_offline() {
    let broker = former_replica(Some(TOPIC), Renamed::AtThisStart).with_cluster([0; 3]);
    broker.learn([with_replicas(&[1, 2], state(id(0), 1, 1, &[1], 1))]);
    let (replica, stray) = (broker.manager.find(id(0)).unwrap(), broker.manager.find_for_repair(id(0), 5).unwrap());
    assert_eq!(stray.log().directory(), broker.stray_directory());
    let missing = LogError::Storage { operation: "open", path: "x".into(), source: ErrorKind::NotFound.into() };
    assert!(replica.failure_of(&missing) == Some(Failure::Replica) && stray.failure_of(&missing).is_none());

    broker.manager.storage_failed(&replica, Failure::Replica);
    assert_eq!(broker.manager.find_for_repair(id(0), 5).err(), Some(ErrorCode::KAFKA_STORAGE_ERROR));
}
