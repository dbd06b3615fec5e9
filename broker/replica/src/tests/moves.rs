//! Replicas that are added, throttled, or on their way to another log directory.

use kedge_log::TopicPartition;
use tokio::time::{Instant, sleep};

use super::{
    replication::{Pair, TIMEOUT, pair},
    *,
};
use crate::AppendOrigin;

const MIB: usize = 1 << 20;

/// Broker 1 has led alone, broker 2 is added.
fn adds_broker_2() -> Record {
    let state = PartitionRecord { adding_replicas: vec![2], ..state(id(0), 1, 1, &[1], 1) };
    with_replicas(&[1, 2], state)
}

/// A partition of so many MiB on broker 1.
async fn grown(mib: usize) -> Pair {
    let pair = pair().await;
    pair.learn(0, &with_replicas(&[1], state(id(0), 1, 1, &[1], 0)));
    let value = "v".repeat(MIB / 2 - 200);
    for _ in 0..mib * 2 {
        let manager = &pair.brokers[0].manager;
        manager.append(id(0), batch(&[&value]), 1, AppendOrigin::Client, TIMEOUT).await.unwrap();
    }
    pair
}

async fn until(what: &str, is_so: impl Fn() -> bool) {
    let deadline = Instant::now() + TIMEOUT;
    while !is_so() {
        assert!(Instant::now() < deadline, "{what}");
        sleep(Duration::from_millis(5)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_added_replica_is_filled_apart_from_the_others() {
    let pair = grown(8).await;
    let [leader, follower] = [0, 1].map(|index: usize| &pair.brokers[index].manager);
    pair.learn_both(&adds_broker_2());
    assert_eq!(follower.fetchers.followed_count(), (1, 1));
    assert_eq!(leader.gauges().under_replicated_partitions, 0, "it is not missed yet");
    assert_eq!(leader.gauges().reassigning_partitions, 1);
    until("it is filled", || follower.fetchers.followed_count() == (1, 0)).await;
    until("it joins the ISR", || leader.find(id(0)).unwrap().isr_gauges().unwrap().in_sync == 2).await;
    let size_bytes = leader.find(id(0)).unwrap().log().size_bytes();
    assert!(leader.metrics().reassignment_bytes_out.count() >= size_bytes, "cut batches are sent again");
    assert_eq!(follower.metrics().reassignment_bytes_in.count(), size_bytes);
    assert_eq!(leader.traffic()[0].bytes_in, size_bytes);
    assert_eq!(follower.traffic(), [], "of partitions that are led");
}

/// Counted, as Kafka does: what is above the rate waits, whichever side throttles.
#[tokio::test(start_paused = true)]
async fn a_throttled_copy_takes_as_long_as_its_rate_says() {
    for side in ["leader", "follower"] {
        let pair = grown(40).await;
        let [leader, follower] = [0, 1].map(|index: usize| &pair.brokers[index].manager);
        pair.learn_both(&config(2, TOPIC_NAME, &format!("{side}.replication.throttled.replicas"), "0:1,0:2"));
        pair.learn_both(&config(4, "", &format!("{side}.replication.throttled.rate"), &(2 * MIB).to_string()));
        let begun = Instant::now();
        pair.learn_both(&adds_broker_2());
        until("it joins the ISR", || leader.find(id(0)).unwrap().isr_gauges().unwrap().in_sync == 2).await;
        let took_s = begun.elapsed().as_secs_f64();
        assert!((17.0..23.0).contains(&took_s), "{side}: 40 MiB at 2 MiB/s took {took_s} s");
        let rates = [leader.throttled_rates().leader, follower.throttled_rates().follower];
        assert_eq!(rates.map(|rate| rate > 0.0), [side == "leader", side == "follower"]);

        // In the ISR nothing holds it back, though all of it counts.
        let value = "v".repeat(MIB / 2);
        let begun = Instant::now();
        for _ in 0..20 {
            leader.append(id(0), batch(&[&value]), -1, AppendOrigin::Client, TIMEOUT).await.unwrap();
        }
        assert!(begun.elapsed() < Duration::from_secs(2), "{side}: {:?}", begun.elapsed());
        pair.brokers.iter().for_each(|broker| broker.manager.fetchers.stop());
    }
}

#[tokio::test]
async fn a_replica_moves_to_another_log_directory_while_it_is_written_to() {
    let broker = with_directories();
    let manager = &broker.manager;
    manager.start_background();
    broker.learn([with_replicas(&[1], state(id(0), 1, 1, &[1], 1))]);
    let append = || manager.append(id(0), batch(&["v"; 100]), -1, AppendOrigin::Client, TIMEOUT);
    for _ in 0..100 {
        append().await.unwrap();
    }
    let (orders, to) = (TopicPartition::new(TOPIC_NAME, 0), broker.dir.path().join("b"));
    assert_eq!(manager.alter_log_dir(&orders, &to), Ok(()));
    let (mut last_offset, deadline) = (0, Instant::now() + TIMEOUT);
    while manager.logs().dir_of(&orders).as_ref() != Some(&to) {
        last_offset = append().await.unwrap().base_offset;
        sleep(Duration::from_millis(1)).await;
        assert!(Instant::now() < deadline, "it does not move");
    }
    assert_eq!(append().await.unwrap().base_offset, last_offset + 100);
    let log = manager.find(id(0)).unwrap().log();
    assert_eq!((log.directory(), log.log_start_offset()), (to.join("orders-0"), 0));
    assert_eq!(log.high_watermark(), log.log_end_offset());
    let told = broker.link.assigned.lock().last().unwrap().directory_id;
    assert_eq!(Some(told), manager.logs().directory_id_of(&orders), "the controller knows");
    manager.shutdown().await;
}

#[tokio::test]
async fn where_a_replica_may_go_and_where_one_will_be_that_is_not_here_yet() {
    let broker = with_directories();
    let alter = |topic: &str, partition, dir: &str| {
        broker.manager.alter_log_dir(&TopicPartition::new(topic, partition), &broker.dir.path().join(dir))
    };
    broker.learn([with_replicas(&[2], state(id(0), 2, 1, &[2], 1)), with_replicas(&[1], state(id(1), 1, 0, &[1], 0))]);
    assert_eq!(alter(&"t".repeat(240), 0, "b"), Err(ErrorCode::INVALID_TOPIC_EXCEPTION));
    assert_eq!(alter(TOPIC_NAME, 1, "c"), Err(ErrorCode::LOG_DIR_NOT_FOUND));
    for dir in ["a", "b"] {
        assert_eq!(alter(TOPIC_NAME, 0, dir), Err(ErrorCode::REPLICA_NOT_AVAILABLE));
    }
    broker.learn([with_replicas(&[2, 1], state(id(0), 2, 1, &[2], 2))]);
    let log = broker.manager.find(id(0)).unwrap().log();
    assert_eq!(log.directory(), broker.dir.path().join("b/orders-0"));

    for (partition, dir) in [(7, "a"), (8, "b"), (9, "b")] {
        assert_eq!(alter(TOPIC_NAME, partition, dir), Err(ErrorCode::UNKNOWN_TOPIC_OR_PARTITION));
        broker.learn([with_replicas(&[1], state(id(partition), 1, 0, &[1], 0))]);
        let created = broker.manager.find(id(partition)).unwrap().log().directory();
        assert_eq!(created, broker.dir.path().join(format!("{dir}/orders-{partition}")));
    }

    // Taken away, and given back before the disk is clean.
    broker.learn([with_replicas(&[2], state(id(0), 2, 1, &[2], 3))]);
    broker.learn([with_replicas(&[2, 1], state(id(0), 2, 1, &[2], 4))]);
    let again = broker.manager.find(id(0)).unwrap().log();
    assert!(!Arc::ptr_eq(&log, &again) && again.directory().is_dir());
    broker.clock.advance(60_000);
    broker.manager.logs().deletion_pass().unwrap();
    assert!(again.directory().is_dir() && !log.directory().exists());

    broker.manager.logs().take_dir_offline(&broker.dir.path().join("b"));
    assert_eq!(alter(TOPIC_NAME, 1, "b"), Err(ErrorCode::KAFKA_STORAGE_ERROR));
}

#[tokio::test]
async fn a_replica_without_a_topic_id_moves_to_another_log_directory() {
    for is_migrated in [false, true] {
        let broker = TestBroker::start_on_disk(tempfile::tempdir().unwrap(), &["a", "b"], Dialect::ZOOKEEPER);
        let manager = &broker.manager;
        let topic_id = kedge_metadata_state::oldest_peer_version::provisional(TOPIC);
        let id = TopicIdPartition { topic_id, partition_id: 0 };
        broker.learn([topic(topic_id), with_replicas(&[1], state(id, 1, 0, &[1], 0))]);
        manager.append(id, batch(&["v"]), -1, AppendOrigin::Client, TIMEOUT).await.unwrap();
        let orders = TopicPartition::new(TOPIC_NAME, 0);
        let target = broker.dir.path().join("b");
        assert_eq!(manager.alter_log_dir(&orders, &target), Ok(()));
        if is_migrated {
            broker.switch_to(|image| image.dialect = kraft());
        }
        manager.start_background();
        until("it moves", || manager.logs().dir_of(&orders).as_ref() == Some(&target)).await;
        let log = manager.logs().get(&orders).unwrap();
        assert_eq!((log.log_end_offset(), log.topic_id()), (1, is_migrated.then_some(topic_id)));
        manager.shutdown().await;
    }
}
