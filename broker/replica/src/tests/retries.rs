//! Batches of an idempotent producer that arrive out of order.

use std::{
    io,
    path::Path,
    sync::atomic::{AtomicBool, Ordering},
};

use kedge_log::{
    DiskSpace,
    faulty_files::{Faults, FaultyFileSystem, Operation},
};

use super::*;
use crate::AppendOrigin;

const RETRY: Result<i64, ErrorCode> = Err(ErrorCode::NOT_ENOUGH_REPLICAS);
const OUT_OF_ORDER: Result<i64, ErrorCode> = Err(ErrorCode::OUT_OF_ORDER_SEQUENCE_NUMBER);

fn led_in(epoch: i32) -> Record {
    with_replicas(&[1, 2], state(id(0), 1, epoch, &[1], epoch))
}

async fn send(broker: &TestBroker, sequence: i32) -> Result<i64, ErrorCode> {
    let mut builder = BatchBuilder::new(0).producer(77, 0, sequence);
    builder.append(1_700_000_000_000, None, Some(b"v"), &[]);
    let appended = broker.manager.append(id(0), builder.build(), -1, AppendOrigin::Client, Duration::ZERO).await;
    appended.map(|appended| appended.base_offset)
}

async fn leader_with_one_batch() -> TestBroker {
    let broker = TestBroker::start(1).with_cluster([0; 3]);
    broker.learn([led_in(0)]);
    assert_eq!([send(&broker, 0).await, send(&broker, 2).await], [Ok(0), OUT_OF_ORDER]);
    broker
}

#[tokio::test(start_paused = true)]
async fn a_batch_that_overtakes_another_after_a_leader_change_is_retried() {
    let broker = leader_with_one_batch().await;
    broker.learn([led_in(1)]);
    for (sequence, expected) in [(2, RETRY), (3, RETRY), (0, Ok(0)), (1, Ok(1)), (2, Ok(2)), (3, Ok(3))] {
        assert_eq!(send(&broker, sequence).await, expected, "{sequence}");
    }
    for (waited_ms, sequence, expected) in
        [(0, 9, RETRY), (999, 9, RETRY), (1, 9, OUT_OF_ORDER), (600_000, 10, OUT_OF_ORDER)]
    {
        broker.clock.advance(waited_ms);
        assert_eq!(send(&broker, sequence).await, expected, "{waited_ms}");
    }
}

#[tokio::test(start_paused = true)]
async fn the_batches_behind_a_rejected_one_are_retried_each_time() {
    let broker = leader_with_one_batch().await;
    for _ in 0..2 {
        broker.learn([config(2, TOPIC_NAME, "min.insync.replicas", "2")]);
        assert_eq!(send(&broker, 1).await, RETRY);
        broker.learn([config(2, TOPIC_NAME, "min.insync.replicas", "1")]);
        assert_eq!(send(&broker, 2).await, RETRY);
        broker.clock.advance(5_000);
    }
    assert_eq!([send(&broker, 1).await, send(&broker, 2).await], [Ok(1), Ok(2)]);
}

#[tokio::test(start_paused = true)]
async fn the_first_batch_of_a_producer_is_not_overtaken_after_a_rejection() {
    for (leader, rejection) in [(1, RETRY), (-1, Err(ErrorCode::NOT_LEADER_OR_FOLLOWER))] {
        let broker = TestBroker::start(1).with_cluster([0; 3]);
        let first = with_replicas(&[1, 2], state(id(0), leader, 0, &[1], 0));
        broker.learn([config(2, TOPIC_NAME, "min.insync.replicas", "2"), first]);
        assert_eq!([send(&broker, 0).await, send(&broker, 1).await], [rejection; 2]);
        broker.learn([config(2, TOPIC_NAME, "min.insync.replicas", "1"), led_in(1)]);
        for (sequence, expected) in [(2, RETRY), (1, RETRY), (0, Ok(0)), (1, Ok(1))] {
            assert_eq!(send(&broker, sequence).await, expected, "{sequence}");
        }
    }
}

#[tokio::test(start_paused = true)]
async fn a_first_batch_that_went_to_the_former_leader_is_not_overtaken() {
    let broker = TestBroker::start(1).with_cluster([0; 3]);
    broker.learn([led_in(1)]);
    for (sequence, expected) in [(1, RETRY), (2, RETRY), (0, Ok(0)), (1, Ok(1)), (2, Ok(2))] {
        assert_eq!(send(&broker, sequence).await, expected, "{sequence}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_producer_that_the_log_has_forgotten_retries_once_and_only_after_a_leader_change() {
    for (leader_epoch, waited_ms, retries) in [(1, 600_000, 1), (1, 600_001, 0), (0, 0, 0)] {
        let broker = TestBroker::start(1).with_cluster([0; 3]);
        broker.learn([led_in(leader_epoch)]);
        broker.clock.advance(waited_ms);
        for _ in 0..retries {
            assert_eq!([send(&broker, 7).await, send(&broker, 8).await], [RETRY; 2]);
        }
        assert_eq!([send(&broker, 7).await, send(&broker, 8).await], [Ok(0), Ok(1)], "{leader_epoch} {waited_ms}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_rejected_batch_is_not_overtaken_where_the_sequences_wrap_around() {
    let broker = TestBroker::start(1).with_cluster([0; 3]);
    broker.learn([led_in(1)]);
    for (sequence, expected) in [(i32::MAX, RETRY), (0, RETRY), (1, RETRY), (i32::MAX, Ok(0)), (0, Ok(1)), (1, Ok(2))] {
        assert_eq!(send(&broker, sequence).await, expected, "{sequence}");
    }
}

#[tokio::test(start_paused = true)]
async fn a_batch_that_was_rejected_before_its_log_existed_is_awaited_for_a_minute() {
    for (waited_ms, expected) in [(29_999, RETRY), (30_000, Ok(0))] {
        let broker = TestBroker::start(1).with_cluster([0; 3]);
        broker.learn([with_replicas(&[2], state(id(0), 2, 0, &[2], 0))]);
        assert_eq!(send(&broker, 0).await, Err(ErrorCode::NOT_LEADER_OR_FOLLOWER));
        broker.learn([led_in(1)]);
        broker.clock.advance(30_000);
        assert_eq!(send(&broker, 1).await, RETRY);
        broker.clock.advance(waited_ms);
        assert_eq!(send(&broker, 1).await, expected);
    }
}

#[derive(Default)]
struct Disk {
    is_full: AtomicBool,
}

impl Faults for Disk {
    fn before(&self, _: Operation, _: &Path) -> io::Result<()> {
        Ok(())
    }

    fn space(&self, _: &Path) -> Option<DiskSpace> {
        let usable_bytes = if self.is_full.load(Ordering::Relaxed) { 0 } else { 1 << 40 };
        Some(DiskSpace { total_bytes: 1 << 40, usable_bytes })
    }
}

#[tokio::test(start_paused = true)]
async fn a_first_batch_that_met_a_full_disk_is_not_overtaken() {
    let disk = Arc::new(Disk::default());
    let file_system = Arc::new(FaultyFileSystem { faults: disk.clone(), page_cache: Arc::default() });
    let broker =
        TestBroker::start_in(tempfile::tempdir().unwrap(), &[""], ReplicaConfig::for_test(1), kraft(), file_system);
    let broker = broker.with_cluster([0; 3]);
    broker.learn([led_in(0)]);
    for (is_full, sequence, expected) in
        [(true, 0, Err(ErrorCode::KAFKA_STORAGE_ERROR)), (false, 1, RETRY), (false, 0, Ok(0)), (false, 1, Ok(1))]
    {
        disk.is_full.store(is_full, Ordering::Relaxed);
        broker.clock.advance(1_000);
        assert_eq!(send(&broker, sequence).await, expected, "{sequence}");
    }
}
