//! The leader fails while a passive voter has records that every running Apache Kafka voter lacks.

use std::{fs, time::Duration};

use kedge_metadata_store::{FetchVerdict, MetadataFetch};
use kedge_protocol::ErrorCode;
use kedge_raft::RaftNode;
use tokio::time::{Instant, sleep};

use super::{apache_kafka::files, mixed::Mixed};
use crate::support::{timeouts, topic_unit, until};

/// The second voter runs Apache Kafka and has missed these changes. The first one led, and is down. All others are passive.
async fn with_lagging_candidate(voters_count: i32, changes_count: usize) -> (Mixed, Vec<i32>) {
    let (mut mixed, ids) = Mixed::under_apache_kafka(voters_count).await;
    mixed.kill(ids[1]).await;
    mixed.write(changes_count).await;
    mixed.caught_up().await;
    mixed.kill(ids[0]).await;
    mixed.replace_with_apache(ids[1]).await.unwrap();
    (mixed, ids)
}

fn leads(node: &RaftNode) -> bool {
    node.vote().0 == "leader"
}

/// Slow links make the temporary leader's epoch last long enough to be seen.
async fn wait_for_temporary_leader(mixed: &Mixed, id: i32) -> RaftNode {
    mixed.cluster.network.disturb(40, 0);
    let node = mixed.cluster.node(id);
    until("a temporary leader", || leads(&node).then_some(())).await;
    node
}

#[tokio::test(start_paused = true)]
async fn apache_kafka_gets_the_missing_records_and_is_elected() {
    for voters_count in [3, 5] {
        let (mut mixed, ids) = with_lagging_candidate(voters_count, 3).await;
        let epoch = mixed.apache[&ids[1]].epoch();
        let began = Instant::now();
        assert_eq!(mixed.apache_leader().await, ids[1]);
        assert!(began.elapsed() < timeouts().silence * 2, "{:?}", began.elapsed());
        assert_eq!(mixed.apache[&ids[1]].epoch(), epoch + 2, "one epoch is Kedge's, and no vote is split");
        mixed.write(3).await;
        mixed.replace_with_apache(ids[0]).await.unwrap();
        mixed.caught_up().await;
        mixed.return_to_kedge_and_check().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_candidate_behind_the_log_start_gets_a_snapshot_over_a_slow_link() {
    let (mut mixed, ids) = with_lagging_candidate(3, 400).await;
    assert!(mixed.cluster.node(ids[2]).metadata_log().log_start_offset() > mixed.apache[&ids[1]].end_offset());
    mixed.cluster.network.disturb(150, 0);
    let node = mixed.cluster.node(ids[2]);
    until("a temporary leader", || leads(&node).then_some(())).await;
    let began = Instant::now();
    until("its resignation", || (!leads(&node)).then_some(())).await;
    assert!(began.elapsed() > timeouts().silence, "the transfer is too short for this test");
    assert_eq!(mixed.apache[&ids[1]].end_offset(), node.status().log_end_offset);
    mixed.write(3).await;
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn a_candidate_with_a_longer_log_of_an_earlier_epoch_truncates_it() {
    let (mut mixed, ids) = Mixed::under_apache_kafka(3).await;
    mixed.replace_with_apache(ids[1]).await.unwrap();
    mixed.cluster.network.isolate(ids[0]);
    for number in 9_000..9_020 {
        mixed.apache[&ids[0]].append(&topic_unit(number).records).unwrap();
    }
    mixed.kill(ids[0]).await;
    mixed.cluster.network.heal();
    mixed.write(1).await;
    mixed.kill(ids[1]).await;
    mixed.replace_with_apache(ids[0]).await.unwrap();
    mixed.write(3).await;
    mixed.caught_up().await;
    assert!(mixed.cluster.node(ids[2]).metadata_log().image().topics.get("topic-9000").is_none());
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn a_snapshot_that_a_crash_left_before_the_log_start_does_not_hide_a_diverged_log() {
    let (mut mixed, ids) = Mixed::under_apache_kafka(3).await;
    mixed.replace_with_apache(ids[1]).await.unwrap();
    mixed.write(60).await;
    mixed.caught_up().await;
    let old_path = files(&mixed.dir(ids[2]), "checkpoint").pop().unwrap();
    let old_snapshot = fs::read(&old_path).unwrap();
    mixed.cluster.network.isolate(ids[0]);
    // With one record in each batch, this log can be truncated to exactly the temporary leader's log start offset.
    for number in 9_000..10_000 {
        mixed.apache[&ids[0]].append(&topic_unit(number).records[..1]).unwrap();
    }
    let diverged_end_offset = mixed.apache[&ids[0]].end_offset();
    mixed.kill(ids[0]).await;
    mixed.cluster.network.heal();
    mixed.write(400).await;
    mixed.caught_up().await;
    mixed.kill(ids[1]).await;

    // The log start moves before the older snapshot is deleted.
    mixed.kill(ids[2]).await;
    assert!(!old_path.exists());
    fs::write(old_path, old_snapshot).unwrap();
    let node = mixed.replace_with_kedge(ids[2]).await;
    assert!(node.metadata_log().log_start_offset() < diverged_end_offset);
    mixed.replace_with_apache(ids[0]).await.unwrap();
    mixed.write(3).await;
    mixed.caught_up().await;
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn a_temporary_leader_commits_nothing_and_resigns_when_the_candidate_fails() {
    let (mut mixed, ids) = with_lagging_candidate(3, 60).await;
    let node = wait_for_temporary_leader(&mixed, ids[2]).await;
    mixed.kill(ids[1]).await;
    let status = node.status();
    let ask = MetadataFetch {
        current_leader_epoch: status.epoch,
        fetch_offset: status.log_end_offset,
        last_fetched_epoch: status.last_epoch,
        max_wait_ms: 0,
    };
    let broker_id = 100;
    let (verdict, _, state) = node.metadata_log().fetch(broker_id, ask, 1_000).unwrap();
    assert_eq!((verdict, state.high_watermark), (FetchVerdict::Records, -1));
    assert_eq!((status.leader_id, node.established_epoch()), (None, None), "it is not the active controller");

    sleep(timeouts().silence * 10).await;
    let (verdict, ..) = node.metadata_log().fetch(broker_id, ask, 1_000).unwrap();
    assert_eq!(verdict, FetchVerdict::Error(ErrorCode::UNKNOWN_LEADER_EPOCH));
    assert_eq!(node.status(), status, "without a candidate, neither its epoch nor its log changes");
    mixed.replace_with_apache(ids[1]).await.unwrap();
    mixed.write(3).await;
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn a_temporary_leader_is_killed_at_any_moment_and_either_program_takes_its_place() {
    for (delay_ms, is_replaced) in (0..8).flat_map(|step| [(step * 40, false), (step * 40, true)]) {
        let (mut mixed, ids) = with_lagging_candidate(3, 20).await;
        mixed.cluster.network.disturb(40, 0);
        let node = mixed.cluster.node(ids[2]);
        until("a candidate", || (node.vote().0 == "candidate").then_some(())).await;
        sleep(Duration::from_millis(delay_ms)).await;
        if is_replaced {
            mixed.replace_with_apache(ids[2]).await.unwrap();
        } else {
            mixed.replace_with_kedge(ids[2]).await;
        }
        mixed.write(3).await;
        mixed.return_to_kedge_and_check().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_quorum_can_be_taken_from_a_temporary_leader() {
    let (mut mixed, ids) = with_lagging_candidate(3, 60).await;
    mixed.replace_with_kedge(ids[0]).await;
    mixed.cluster.network.isolate(ids[0]);
    wait_for_temporary_leader(&mixed, ids[2]).await;
    mixed.take(&[ids[0], ids[2]]).await;
    mixed.cluster.network.heal();
    mixed.write(3).await;
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn a_lagging_candidate_does_not_make_a_passive_voter_depose_the_leader() {
    let (mut mixed, ids) = Mixed::under_apache_kafka(5).await;
    let epoch = mixed.apache[&ids[0]].epoch();
    mixed.kill(ids[1]).await;
    mixed.write(3).await;
    // The candidate and one passive voter reach each other, but not the majority.
    mixed.cluster.network.partition(&ids[1..3]);
    mixed.replace_with_apache(ids[1]).await.unwrap();
    sleep(timeouts().silence * 10).await;
    mixed.cluster.network.heal();
    mixed.write(3).await;
    mixed.caught_up().await;
    assert!(mixed.apache[&ids[0]].leads());
    assert_eq!(mixed.apache[&ids[0]].epoch(), epoch);
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn a_temporary_leader_stops_if_the_records_or_the_snapshot_that_it_must_pass_on_are_damaged() {
    for (changes_count, extension) in [(3, "log"), (400, "checkpoint")] {
        let (mixed, ids) = with_lagging_candidate(3, changes_count).await;
        let end_offset = mixed.apache[&ids[1]].end_offset();
        let path = files(&mixed.dir(ids[2]), extension).pop().unwrap();
        let mut bytes = fs::read(&path).unwrap();
        *bytes.last_mut().unwrap() ^= 1;
        fs::write(path, bytes).unwrap();
        let failure = until("the voter stops", || mixed.cluster.node(ids[2]).stopped()).await;
        assert!(failure.contains("the metadata log is damaged"), "{failure}");
        assert!(extension == "log" || mixed.apache[&ids[1]].end_offset() == end_offset, "the snapshot was installed");
    }
}
