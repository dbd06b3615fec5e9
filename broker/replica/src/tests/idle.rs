//! Idle replicas are skipped, and no change is missed because of that.

use super::{handlers::Following, *};
use crate::directories::Progress;

fn not_idle(broker: &TestBroker) -> Vec<i32> {
    broker.manager.not_idle().iter().map(|partition| partition.id().partition_id).collect()
}

/// Broker 1 leads a hundred partitions. Broker 2 follows all of them, and there is no third replica.
async fn in_sync() -> Following {
    let mut following = Following::begin().await;
    following
        .broker()
        .learn((0..100).map(|partition_id| with_replicas(&[1, 2], state(id(partition_id), 1, 5, &[1, 2], 11))));
    following.fetch_from(&Vec::from_iter(0..100), 0, 0).await;
    assert_eq!(not_idle(following.broker()), [0; 0]);
    following
}

#[tokio::test]
async fn a_leader_is_idle_only_while_its_followers_have_what_it_has() {
    let mut following = in_sync().await;
    following.append(7).await;
    assert_eq!(not_idle(following.broker()), [7]);
    following.fetch_from(&[7], 0, 1).await;
    assert_eq!(not_idle(following.broker()), [0; 0]);

    following.broker().manager.find(id(7)).unwrap().delete_records(1).unwrap();
    assert_eq!(not_idle(following.broker()), [7]);
    following.fetch_from(&[7], 1, 1).await;
    assert_eq!(not_idle(following.broker()), [0; 0]);

    following.broker().learn([with_replicas(&[1, 2], state(id(8), 1, 5, &[1], 12))]);
    assert_eq!(not_idle(following.broker()), [8]);
    following.broker().learn([with_replicas(&[1, 2], state(id(8), 2, 6, &[2], 13))]);
    assert_eq!(not_idle(following.broker()), [0; 0]);
}

#[tokio::test]
async fn the_next_fetch_tells_of_a_log_start_that_retention_has_moved() {
    let mut following = in_sync().await;
    following.append(7).await;
    following.fetch_from(&[7], 0, 1).await;
    following.fetch_from(&[], 0, 0).await;
    following.broker().learn([config(2, TOPIC_NAME, "retention.bytes", "0")]);
    following.fetch_from(&[], 0, 0).await;

    following.broker().manager.apply_retention();
    assert_eq!(not_idle(following.broker()), [7]);
    let told = following.fetch_from(&[], 0, 0).await;
    assert_eq!(told.iter().map(|data| (data.partition_index, data.log_start_offset)).collect::<Vec<_>>(), [(7, 1)]);
}

#[tokio::test]
async fn each_request_for_directory_assignments_continues_where_the_last_one_ended() {
    let broker = TestBroker::start(1).with_cluster([0; 3]);
    let unassigned = |partition_id| {
        let state = state(id(partition_id), 1, 0, &[1], 0);
        with_replicas(&[1], PartitionRecord { directories: vec![Uuid::ONE], ..state })
    };
    broker.learn((0..2_300).map(unassigned));
    let mut progress = Progress::default();
    for _ in 0..2 {
        broker.manager.assign_directories(&mut progress).await;
    }
    let assigned = || broker.link.assigned.lock().iter().map(|it| it.partition_id).collect::<Vec<_>>();
    assert_eq!(assigned(), Vec::from_iter(0..2_300));

    // The metadata has not changed, as if the controller had lost both requests.
    broker.manager.assign_directories(&mut progress).await;
    assert_eq!(assigned()[2_300..], Vec::from_iter(0..2_250));
}
