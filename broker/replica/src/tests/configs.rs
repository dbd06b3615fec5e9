//! Retention acts only on configs that metadata has provided for the log's topic.

use super::*;
use crate::AppendOrigin;

fn led() -> Record {
    with_replicas(&[1], state(id(0), 1, 0, &[1], 0))
}

/// A restarted broker without metadata. Its one record is older than the default retention.
async fn restarted() -> TestBroker {
    let broker = TestBroker::start(1).with_cluster([0; 3]);
    broker.learn([led()]);
    broker.manager.append(id(0), batch(&["old"]), -1, AppendOrigin::Client, Duration::ZERO).await.unwrap();
    broker.manager.shutdown().await;
    let broker = TestBroker::start_on_disk(broker.dir, &[""], Dialect::ZOOKEEPER);
    broker.clock.advance(30 * 24 * 3_600_000);
    broker
}

fn deleted_segments(broker: &TestBroker) -> usize {
    broker.manager.logs().retention_pass().0
}

#[tokio::test]
async fn retention_applies_only_while_metadata_assigns_the_replica() {
    let broker = restarted().await;
    assert_eq!(deleted_segments(&broker), 0, "before any image");
    broker.learn([registered(1, 11, 0, false), config(4, "", "log.retention.ms", "1")]);
    assert_eq!(deleted_segments(&broker), 0, "the image lacks the topic");
    broker.learn([topic(TOPIC), led()]);
    broker.manager.stop_replicas(&[id(0)], false);
    assert_eq!(deleted_segments(&broker), 0, "the replica is stopped");
    broker.learn([with_replicas(&[1], state(id(0), 1, 1, &[1], 1))]);
    assert_eq!(deleted_segments(&broker), 1, "the topic is known to have no overrides");
}

#[tokio::test]
async fn an_invalid_value_does_not_fall_back_to_the_default_retention() {
    for (key, invalid, valid) in [("retention.ms", "365d", "1"), ("cleanup.policy", "compacted", "delete")] {
        let broker = restarted().await;
        broker.learn([topic(TOPIC), config(2, TOPIC_NAME, key, invalid), led()]);
        assert_eq!(deleted_segments(&broker), 0, "{key}");
        broker.learn([config(2, TOPIC_NAME, key, valid)]);
        assert_eq!(deleted_segments(&broker), 1, "{key}");
    }
}

#[tokio::test]
async fn an_invalid_min_insync_replicas_requires_all_replicas() {
    let broker = TestBroker::start(1).with_cluster([0; 3]);
    broker.learn([
        config(2, TOPIC_NAME, "min.insync.replicas", "two"),
        with_replicas(&[1, 2], state(id(0), 1, 0, &[1], 0)),
    ]);
    let appended = broker.manager.append(id(0), batch(&["v"]), -1, AppendOrigin::Client, Duration::ZERO).await;
    assert_eq!(appended, Err(ErrorCode::NOT_ENOUGH_REPLICAS));
}

#[tokio::test]
async fn on_zookeeper_a_replica_that_the_assignment_drops_keeps_its_log_until_stop_replica() {
    let broker = restarted().await;
    let name = kedge_log::TopicPartition::new(TOPIC_NAME, 0);
    broker.learn([registered(1, 11, 0, false), topic(TOPIC), led()]);
    broker.learn([with_replicas(&[2], state(id(0), 1, 0, &[1], 0))]);
    assert!(broker.manager.find(id(0)).is_err());
    assert_eq!(deleted_segments(&broker), 0);
    broker.learn([led()]);
    let appended = broker.manager.append(id(0), batch(&["new"]), -1, AppendOrigin::Client, Duration::ZERO).await;
    assert_eq!(appended.unwrap().base_offset, 1, "the restored assignment finds the record");

    broker.learn([with_replicas(&[2], state(id(0), 2, 1, &[2], 1))]);
    assert!(broker.manager.logs().get(&name).is_some());
    broker.manager.delete_unused_log(&name).unwrap();
    assert!(broker.manager.logs().get(&name).is_none());
}

/// Resource type, resource name and key of each config that makes the topic a tiered one.
const TIERING: [(i8, &str, &str); 3] = [
    (2, TOPIC_NAME, "remote.storage.enable"),
    (2, TOPIC_NAME, "confluent.tier.enable"),
    (4, "", "confluent.tier.enable"),
];

#[tokio::test]
async fn the_log_of_a_tiered_topic_is_neither_served_nor_changed() {
    for (resource_type, name, key) in TIERING {
        let broker = restarted().await;
        broker.learn([topic(TOPIC), config(resource_type, name, key, " TRUE"), led()]);
        assert_eq!(broker.manager.find(id(0)).err(), Some(ErrorCode::KAFKA_STORAGE_ERROR), "{key}");
        assert_eq!(deleted_segments(&broker), 0, "{key}");
        assert_eq!(broker.manager.logs().partitions().len(), 1, "{key}");
    }
}

#[tokio::test]
async fn a_replica_goes_offline_when_its_topic_becomes_tiered_and_no_new_one_gets_a_log() {
    for (resource_type, name, key) in TIERING {
        let broker = TestBroker::start(1).with_cluster([0; 3]);
        broker.learn([config(resource_type, name, key, "false"), led()]);
        assert!(broker.manager.find(id(0)).is_ok(), "{key}");
        broker.learn([config(resource_type, name, key, "true")]);
        broker.learn([with_replicas(&[1], state(id(1), 1, 0, &[1], 0))]);
        for partition_id in 0..2 {
            assert_eq!(broker.manager.find(id(partition_id)).err(), Some(ErrorCode::KAFKA_STORAGE_ERROR), "{key}");
        }
        assert_eq!(broker.manager.logs().partitions().len(), 1, "{key}");
    }
}
