//! No Apache Kafka voter leads, and no operator acts.

use std::{collections::HashSet, time::Duration};

use kedge_metadata_store::handover::VoterMode;
use kedge_raft::crash_points::HANDOVER_NAMES;
use tokio::time::{Instant, sleep};

use super::mixed::{Mixed, is_passive};
use crate::support::{timeouts, topic_unit, until};

const SECOND: Duration = Duration::from_secs(1);

fn assert_all_are_passive(mixed: &Mixed) {
    assert!(mixed.cluster.running().iter().all(is_passive), "{}", mixed.describe());
}

/// The running Kedge voters commit changes, in the generation after this epoch.
async fn assert_is_taken_back(mixed: &mut Mixed, epoch: i32) {
    mixed.write(3).await;
    until("no voter is passive", || (!mixed.cluster.running().iter().any(is_passive)).then_some(())).await;
    let modes: HashSet<VoterMode> = mixed.cluster.running().iter().map(|node| node.status().mode).collect();
    assert_eq!(modes, [VoterMode::Openraft { generation: epoch + 1 }].into());
}

/// Apache Kafka follows the Kedge leader, and then gets the quorum again.
async fn hand_over_again(mixed: &mut Mixed, apache_id: i32) {
    let leader_id = mixed.cluster.leader().await.node_id();
    until("Apache Kafka follows", || (mixed.apache[&apache_id].follows() == Some(leader_id)).then_some(())).await;
    mixed.caught_up().await;
    assert_eq!(mixed.hand_over().await, Ok(apache_id));
    mixed.apache_leader().await;
    mixed.write(3).await;
}

/// All passive voters lose the leader at the same moment, so they also decide at the same moment.
#[tokio::test(start_paused = true)]
async fn the_quorum_is_taken_back_whenever_the_only_apache_kafka_voter_dies() {
    for (voters_count, delay_ms_max) in [(3, 0), (3, 80), (5, 0), (5, 80)] {
        let (mut mixed, ids) = Mixed::under_apache_kafka(voters_count).await;
        for _ in 0..2 {
            let epoch = mixed.apache[&ids[0]].epoch();
            mixed.cluster.network.disturb(delay_ms_max, 0);
            mixed.kill(ids[0]).await;
            let began = Instant::now();
            assert_is_taken_back(&mut mixed, epoch).await;
            let timeout = timeouts().take_back();
            assert!((timeout..timeout + SECOND * 6).contains(&began.elapsed()), "{:?}", began.elapsed());
            mixed.cluster.network.disturb(0, 0);
            mixed.replace_with_apache(ids[0]).await.unwrap();
            hand_over_again(&mut mixed, ids[0]).await;
        }
        mixed.return_to_kedge_and_check().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_change_that_only_one_passive_voter_has_survives() {
    for behind in [1, 2] {
        let (mut mixed, ids) = Mixed::under_apache_kafka(3).await;
        let epoch = mixed.apache[&ids[0]].epoch();
        mixed.kill(ids[behind]).await;
        mixed.write(3).await;
        mixed.kill(ids[0]).await;
        mixed.replace_with_kedge(ids[behind]).await;
        assert_is_taken_back(&mut mixed, epoch).await;
        mixed.return_to_kedge_and_check().await;
    }
}

/// The leader comes back at each moment around the take, with a record that nobody else has.
#[tokio::test(start_paused = true)]
async fn a_leader_that_was_cut_off_returns_at_any_moment() {
    let mut outcomes = HashSet::new();
    for step in 0..16 {
        let (mut mixed, ids) = Mixed::under_apache_kafka(3).await;
        mixed.cluster.network.isolate(ids[0]);
        mixed.apache[&ids[0]].append(&topic_unit(9_000).records).unwrap();
        mixed.cluster.network.disturb(40, 0);
        sleep(timeouts().take_back() + SECOND * step / 8).await;
        mixed.cluster.network.heal();
        sleep(SECOND * 5).await;
        mixed.write(3).await;
        mixed.caught_up().await;
        let passive_count = mixed.cluster.running().into_iter().filter(is_passive).count();
        assert_eq!(passive_count, if mixed.apache[&ids[0]].leads() { 2 } else { 0 }, "{}", mixed.describe());
        outcomes.insert(passive_count);
        mixed.return_to_kedge_and_check().await;
    }
    assert_eq!(outcomes.len(), 2, "the leader returns before the take in some runs, and after it in others");
}

#[tokio::test(start_paused = true)]
async fn apache_kafka_keeps_the_quorum_through_restarts_within_the_timeout() {
    let (mut mixed, ids) = Mixed::under_apache_kafka(3).await;
    for _ in 0..2 {
        mixed.kill(ids[0]).await;
        sleep(timeouts().take_back() * 3 / 4).await;
        mixed.replace_with_apache(ids[0]).await.unwrap();
        mixed.write(3).await;
        sleep(SECOND).await;
        assert_all_are_passive(&mixed);
    }
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn after_a_restart_of_all_voters_apache_kafka_has_minutes_to_start() {
    let (mut mixed, ids) = Mixed::under_apache_kafka(3).await;
    let epoch = mixed.apache[&ids[0]].epoch();
    for id in &ids {
        mixed.kill(*id).await;
    }
    for id in &ids[1..] {
        mixed.replace_with_kedge(*id).await;
    }
    sleep(timeouts().take_back() * 14).await;
    assert_all_are_passive(&mixed);
    sleep(timeouts().take_back()).await;
    assert_is_taken_back(&mut mixed, epoch).await;
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn a_voter_that_is_cut_off_does_not_leave_a_quorum_that_works() {
    let (mixed, ids) = Mixed::under_apache_kafka(5).await;
    mixed.cluster.network.partition(&ids[1..3]);
    sleep(timeouts().take_back() * 2).await;
    assert_all_are_passive(&mixed);
    mixed.return_to_kedge_and_check().await;
}

/// The second voter was stopped to be replaced. Whichever program starts there, the quorum gets a leader.
#[tokio::test(start_paused = true)]
async fn a_minority_waits_for_the_voter_that_is_being_replaced() {
    for is_replaced in [true, false] {
        let (mut mixed, ids) = Mixed::under_apache_kafka(3).await;
        let epoch = mixed.apache[&ids[0]].epoch();
        mixed.kill(ids[1]).await;
        mixed.kill(ids[0]).await;
        sleep(timeouts().take_back() * 2).await;
        assert_all_are_passive(&mixed);
        if is_replaced {
            mixed.replace_with_apache(ids[1]).await.unwrap();
            mixed.write(3).await;
            assert_all_are_passive(&mixed);
        } else {
            mixed.replace_with_kedge(ids[1]).await;
            assert_is_taken_back(&mut mixed, epoch).await;
        }
        mixed.return_to_kedge_and_check().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_voter_that_has_lost_its_disk_does_not_count() {
    let (mut mixed, ids) = Mixed::under_apache_kafka(3).await;
    mixed.kill(ids[2]).await;
    mixed.write(3).await;
    mixed.kill(ids[0]).await;
    mixed.kill(ids[1]).await;
    mixed.cluster.wipe(ids[1]);
    mixed.replace_with_kedge(ids[1]).await;
    let behind = mixed.replace_with_kedge(ids[2]).await;
    sleep(timeouts().take_back() * 2).await;
    assert!(is_passive(&behind), "{}", mixed.describe());
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn a_voter_stops_at_each_point_of_the_take() {
    for name in HANDOVER_NAMES.into_iter().filter(|name| name.starts_with("take.")) {
        let (mut mixed, ids) = Mixed::under_apache_kafka(3).await;
        let epoch = mixed.apache[&ids[0]].epoch();
        mixed.cluster.crash_points[&ids[1]].arm(name, 0);
        mixed.kill(ids[0]).await;
        sleep(timeouts().take_back()).await;
        until(name, || mixed.cluster.crash_points[&ids[1]].crashed().then_some(())).await;
        sleep(SECOND * 3).await;
        mixed.replace_with_kedge(ids[1]).await;
        assert_is_taken_back(&mut mixed, epoch).await;
        mixed.return_to_kedge_and_check().await;
    }
}

/// One voter has converted its log, and the other has failed before it could.
#[tokio::test(start_paused = true)]
async fn a_voter_that_nobody_joins_elects_apache_kafka_when_it_returns() {
    let (mut mixed, ids) = Mixed::under_apache_kafka(3).await;
    mixed.cluster.crash_points[&ids[1]].arm("take.guarded", 0);
    mixed.kill(ids[0]).await;
    sleep(timeouts().take_back()).await;
    until("one voter converts", || mixed.cluster.node(ids[2]).status().is_converted().then_some(())).await;
    until("the other stops", || mixed.cluster.node(ids[1]).stopped()).await;
    mixed.kill(ids[1]).await;
    mixed.replace_with_apache(ids[0]).await.unwrap();
    mixed.write(3).await;
    assert_all_are_passive(&mixed);
    mixed.return_to_kedge_and_check().await;
}
