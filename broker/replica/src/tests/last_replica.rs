//! When the last in-sync replica syncs its log, and when nobody does.

use tokio::time::sleep;

use super::*;
use crate::AppendOrigin;

fn led_by(leader: BrokerId, leader_epoch: i32, isr: &[BrokerId], partition_epoch: i32) -> Record {
    partition_record(id(0), leader, leader_epoch, isr, partition_epoch)
}

/// A leader with a full ISR and one unsynced record.
async fn leader(min_insync_replicas: usize) -> TestBroker {
    let broker = TestBroker::start_with(ReplicaConfig { min_insync_replicas, ..ReplicaConfig::for_test(1) });
    let broker = broker.with_cluster([0; 3]);
    broker.learn([led_by(1, 0, &[1, 2, 3], 0)]);
    broker.manager.append(id(0), batch(&["v"]), 1, AppendOrigin::Client, Duration::ZERO).await.unwrap();
    broker
}

/// Lets a second pass first.
async fn is_synced(broker: &TestBroker) -> bool {
    sleep(Duration::from_secs(1)).await;
    !broker.manager.find(id(0)).unwrap().log().has_unsynced_records()
}

#[tokio::test(start_paused = true)]
async fn a_leader_syncs_when_the_controller_leaves_it_alone_in_the_isr() {
    for (min_insync_replicas, leader_epoch, syncs) in [(2, 0, true), (2, 1, true), (1, 0, false)] {
        let broker = leader(min_insync_replicas).await;
        broker.manager.start_background();
        broker.learn([led_by(1, 0, &[1, 2], 1)]);
        assert!(!is_synced(&broker).await);
        broker.learn([led_by(1, leader_epoch, &[1], 2)]);
        assert_eq!(is_synced(&broker).await, syncs);
    }
}

#[tokio::test(start_paused = true)]
async fn a_leader_proposes_an_isr_of_one_only_after_a_successful_sync() {
    for is_disk_healthy in [true, false] {
        let broker = leader(2).await;
        let partition = broker.manager.find(id(0)).unwrap();
        if !is_disk_healthy {
            std::fs::remove_dir_all(partition.log().directory()).unwrap();
        }
        broker.clock.advance(60_000);
        partition.shrink_isr_if_lagging();
        broker.manager.start_background();
        sleep(Duration::from_secs(3)).await;
        assert_eq!(partition.log().has_unsynced_records(), !is_disk_healthy);
        assert_eq!(broker.manager.offline_reason(id(0)).is_none(), is_disk_healthy);
        assert_eq!(broker.manager.offline_directories(), [], "missing files take only their replica offline");
        assert_eq!(broker.link.asked.lock().len(), usize::from(is_disk_healthy));
    }
}

#[tokio::test(start_paused = true)]
async fn a_replica_syncs_when_all_other_members_are_silent() {
    let broker = leader(2).await;
    broker.manager.start_background();
    let contacts = &broker.manager.context.contacts;
    contacts.heard_from(3);
    for _ in 0..5 {
        contacts.heard_from(2);
        assert!(!is_synced(&broker).await, "one follower still fetches");
    }
    sleep(Duration::from_secs(2)).await;
    assert!(is_synced(&broker).await);
}

#[tokio::test(start_paused = true)]
async fn the_last_replica_of_the_offsets_topic_syncs_with_min_insync_replicas_of_one() {
    for is_told_by_controller in [true, false] {
        let broker = TestBroker::start(1);
        let topic = MetadataRecord::Topic(TopicRecord { name: "__consumer_offsets".to_owned(), topic_id: TOPIC });
        broker.learn([registered(1, 11, 0, false), topic.into(), led_by(1, 0, &[1, 2, 3], 0)]);
        broker.manager.append(id(0), batch(&["v"]), 1, AppendOrigin::Coordinator, Duration::ZERO).await.unwrap();
        broker.manager.start_background();
        assert!(!is_synced(&broker).await);
        if is_told_by_controller {
            broker.learn([led_by(1, 0, &[1], 1)]);
        } else {
            broker.manager.context.contacts.heard_from(2);
            sleep(Duration::from_secs(3)).await;
        }
        assert!(is_synced(&broker).await);
    }
}
