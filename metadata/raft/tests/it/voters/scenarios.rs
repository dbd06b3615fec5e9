//! One change at a time, with one fault. The clock is simulated.

use std::{sync::atomic::Ordering, time::Duration};

use kedge_metadata_state::{ErrorCode, Uuid, voters::Voter};
use kedge_metadata_store::{
    MetadataStore,
    voter_change::{VoterChange, VoterChangeError},
};
use tokio::time::sleep;

use super::quorum::{CHANGE_TIMEOUT, Quorum};
use crate::support::until;

const SECOND: Duration = Duration::from_secs(1);

async fn follower(quorum: &Quorum) -> i32 {
    let leader_id = quorum.leader().await.node_id();
    quorum.voter_ids().await.into_iter().find(|id| *id != leader_id).unwrap()
}

async fn observer_ids(quorum: &Quorum) -> Vec<i32> {
    quorum.leader().await.metadata_log().describe_quorum().observers.iter().map(|it| it.replica_id).collect()
}

fn lets_apache_kafka_start(quorum: &Quorum, id: i32) -> bool {
    let file = quorum.node_dir(id).join("__cluster_metadata-0/quorum-state");
    std::fs::read_to_string(file).unwrap().contains("data_version")
}

#[tokio::test(start_paused = true)]
async fn one_voter_grows_to_five_and_shrinks_to_one_by_removing_each_leader() {
    let mut quorum = Quorum::formatted(&[1]).await;
    for id in 2..=5 {
        quorum.start(id).await;
        quorum.add(id).await.unwrap();
        assert_eq!(quorum.voter_ids().await, Vec::from_iter(1..=id));
        assert!(!lets_apache_kafka_start(&quorum, 1) && !lets_apache_kafka_start(&quorum, id));
        quorum.write().await;
        // The later voters start from a snapshot.
        assert!(quorum.compact(1).await);
    }
    for count in (1..5).rev() {
        let leader_id = quorum.leader().await.node_id();
        quorum.remove(leader_id).await.unwrap();
        quorum.kill(leader_id).await;
        let voter_ids = quorum.voter_ids().await;
        assert!(voter_ids.len() == count && !voter_ids.contains(&leader_id), "{voter_ids:?}");
        quorum.check().await;
    }
    let last_id = quorum.leader().await.node_id();
    assert_eq!(quorum.remove(last_id).await.unwrap_err().error_code(), ErrorCode::VOTER_NOT_FOUND);
    let node = quorum.leader().await;
    until("the stopped observers are forgotten", || {
        node.metadata_log().describe_quorum().observers.is_empty().then_some(())
    })
    .await;
    quorum.kill(last_id).await;
    assert!(!lets_apache_kafka_start(&quorum, last_id));
    quorum.start(last_id).await;
    quorum.check().await;
    quorum.leader().await.shutdown().await;
    assert!(lets_apache_kafka_start(&quorum, last_id));
}

#[tokio::test(start_paused = true)]
async fn a_static_quorum_is_upgraded_only_while_all_voters_answer() {
    let mut quorum = Quorum::of_static_voters(&[1, 2, 3]).await;
    quorum.start(4).await;
    assert_eq!(quorum.add(4).await, Err(VoterChangeError::StaticQuorum));
    let down = quorum.leader().await.node_id() % 3 + 1;
    quorum.kill(down).await;
    assert!(matches!(quorum.upgrade().await, Err(VoterChangeError::NotReady(_))));
    assert_eq!(quorum.leader().await.metadata_log().recorded_voters(), None);

    quorum.statically_configured.remove(&down);
    let refusal = quorum.try_start(down).await.unwrap_err().to_string();
    assert!(refusal.contains("while kraft.version is 0"), "{refusal}");
    quorum.statically_configured.insert(down);
    quorum.start(down).await;
    quorum.upgrade().await.unwrap();
    quorum.add(4).await.unwrap();
    quorum.check().await;

    // The old list in controller.quorum.voters no longer matters.
    for id in 1..=4 {
        quorum.kill(id).await;
    }
    for id in 2..=4 {
        quorum.start(id).await;
    }
    quorum.check().await;
    assert_eq!(quorum.voter_ids().await, [1, 2, 3, 4]);
}

#[tokio::test(start_paused = true)]
async fn the_next_leader_writes_the_record_of_a_leader_that_was_killed_before_it() {
    for is_addition in [true, false] {
        let mut quorum = Quorum::formatted(if is_addition { &[1, 2, 3] } else { &[1, 2, 3, 4] }).await;
        let change = match is_addition {
            true => VoterChange::Add(quorum.identities[&4].clone()),
            false => quorum.removal(follower(&quorum).await).await,
        };
        if is_addition {
            quorum.start(4).await;
        }
        let before = quorum.voters().await;
        quorum.holds_records.store(true, Ordering::SeqCst);
        let leader = quorum.leader().await;
        assert_eq!(leader.change_voters(change.clone(), SECOND).await, Err(VoterChangeError::Unknown));
        let after = leader.dynamic_voters().unwrap();
        assert_ne!(after, before);
        assert_eq!(quorum.voters().await, before);
        let second = leader.change_voters(change, SECOND).await;
        assert!(matches!(second, Err(VoterChangeError::NotReady(_))), "{second:?}");

        quorum.kill(leader.node_id()).await;
        assert_eq!(quorum.voters().await, after, "it is in the batch of the LeaderChange");
        quorum.check().await;
        quorum.stop().await;
    }
}

/// Every request takes up to 8 ms, so the kills fall before, between and after the entries of the change.
#[tokio::test(start_paused = true)]
async fn a_leader_may_be_killed_at_any_time_during_a_removal() {
    let mut outcomes = std::collections::BTreeSet::new();
    // The leader returns at once, or after the others have had time for an election.
    let cases = [(2, Duration::ZERO), (2, SECOND * 3), (3, Duration::ZERO), (3, SECOND * 3)];
    for ((count, time_down), delay_ms) in
        cases.into_iter().flat_map(|case| (0..24).step_by(3).map(move |ms| (case, ms)))
    {
        let mut quorum = Quorum::formatted(&[1, 2, 3][..count]).await;
        quorum.network.disturb(8, 0);
        let leader = quorum.leader().await;
        let removal = leader.change_voters(quorum.removal(follower(&quorum).await).await, CHANGE_TIMEOUT);
        let _ = tokio::time::timeout(Duration::from_millis(delay_ms), removal).await;
        quorum.kill(leader.node_id()).await;
        sleep(time_down).await;
        quorum.start(leader.node_id()).await;
        quorum.check().await;
        outcomes.insert(count - quorum.voter_ids().await.len());
        quorum.stop().await;
    }
    assert_eq!(outcomes, [0, 1].into(), "some removals were completed, and some were not");
}

/// The removed voter must not be the only one with the last entry: it could neither become the leader nor grant its vote.
#[tokio::test(start_paused = true)]
async fn three_of_four_voters_elect_a_leader_if_the_fourth_is_lost_during_a_removal() {
    for delay_ms in (0..150).step_by(3) {
        let mut quorum = Quorum::formatted(&[1, 2, 3, 4]).await;
        sleep(SECOND).await;
        quorum.network.disturb(40, 0);
        let leader = quorum.leader().await;
        let removed = follower(&quorum).await;
        let removal = leader.change_voters(quorum.removal(removed).await, CHANGE_TIMEOUT);
        let _ = tokio::time::timeout(Duration::from_millis(delay_ms), removal).await;
        for id in (1..=4).filter(|id| ![removed, leader.node_id()].contains(id)) {
            quorum.network.block_listener(id);
        }
        sleep(Duration::from_millis(200)).await;
        quorum.kill(leader.node_id()).await;
        quorum.network.heal();
        quorum.check().await;
        quorum.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_controller_that_was_formatted_as_standalone_by_mistake_admits_no_voter_of_the_real_quorum() {
    let mut quorum = Quorum::formatted(&[2, 3, 4]).await;
    let mut stranger = Quorum::beside(&quorum);
    stranger.format(1, &[1]);
    stranger.start(1).await;
    let leader = stranger.leader().await;
    // The voters hear no leader, and ask their bootstrap servers, of which the stranger is the first.
    let follower_id = follower(&quorum).await;
    for id in (2..=4).filter(|id| *id != follower_id) {
        quorum.kill(id).await;
    }
    sleep(SECOND * 20).await;
    assert_eq!(leader.metadata_log().describe_quorum().observers.len(), 0);
    for id in (2..=4).filter(|id| *id != follower_id) {
        quorum.start(id).await;
    }
    quorum.check().await;
}

#[tokio::test(start_paused = true)]
async fn a_leader_records_its_own_new_address() {
    for ids in [&[1][..], &[1, 2]] {
        let mut quorum = Quorum::formatted(ids).await;
        sleep(SECOND).await;
        quorum.kill(1).await;
        quorum.identities.get_mut(&1).unwrap().endpoint.port = 9;
        quorum.start(1).await;
        sleep(SECOND * 30).await;
        assert_eq!(quorum.voters().await.get(1), Some(&quorum.identities[&1]));
        quorum.check().await;
        quorum.stop().await;
    }
}

/// The in-process network ignores hosts, so the controllers reach each other at `localhost`, although brokers elsewhere would not.
#[tokio::test(start_paused = true)]
async fn the_upgrade_records_the_endpoint_that_each_voter_advertises() {
    for ids in [&[1][..], &[1, 2, 3]] {
        let mut quorum = Quorum::of_static_voters(ids).await;
        sleep(SECOND).await;
        quorum.upgrade().await.unwrap();
        let advertised = ids.iter().map(|id| quorum.identities[id].clone()).collect();
        assert_eq!(quorum.voters().await, advertised);
        quorum.check().await;
        quorum.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_upgrade_is_refused_if_an_advertised_endpoint_cannot_be_reached() {
    let quorum = Quorum::of_static_voters(&[1]).await;
    let leader = quorum.leader().await;
    quorum.network.unplug(1);
    let refusal = quorum.upgrade().await.unwrap_err().to_string();
    assert!(refusal.contains("host:1") && refusal.contains("advertised.listeners"), "{refusal}");
    assert_eq!(leader.dynamic_voters(), None);
}

#[tokio::test(start_paused = true)]
async fn a_voter_that_starts_with_another_endpoint_updates_it_although_the_old_one_works() {
    for ids in [&[1][..], &[1, 2, 3]] {
        let mut quorum = Quorum::formatted(ids).await;
        sleep(SECOND).await;
        let id = if ids.len() == 1 { 1 } else { follower(&quorum).await };
        quorum.kill(id).await;
        quorum.identities.get_mut(&id).unwrap().endpoint.host = "other".to_owned();
        quorum.start(id).await;
        sleep(SECOND * 5).await;
        assert_eq!(quorum.voters().await.get(id), Some(&quorum.identities[&id]));
        quorum.check().await;
        quorum.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_static_voter_without_the_list_of_voters_takes_no_part() {
    let mut quorum = Quorum::of_static_voters(&[1, 2, 3]).await;
    let lost = quorum.leader().await.node_id() % 3 + 1;
    sleep(SECOND).await;
    quorum.kill(lost).await;
    quorum.replace_disk(lost);
    quorum.statically_configured.remove(&lost);
    quorum.start(lost).await;
    sleep(SECOND * 5).await;
    quorum.write().await;
    assert_eq!(quorum.node(lost).unwrap().metadata_log().high_watermark(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_voter_with_a_new_disk_counts_only_after_it_was_removed_and_added() {
    for is_upgraded in [false, true] {
        let mut quorum = match is_upgraded {
            true => Quorum::of_static_voters(&[1, 2, 3]).await,
            false => Quorum::formatted(&[1, 2, 3]).await,
        };
        sleep(SECOND).await;
        quorum.upgrade().await.unwrap();
        let lost = follower(&quorum).await;
        let old = quorum.identities[&lost].clone();
        quorum.kill(lost).await;
        quorum.replace_disk(lost);
        quorum.start(lost).await;
        sleep(SECOND * 5).await;
        quorum.write().await;
        assert_eq!(quorum.node(lost).unwrap().metadata_log().high_watermark(), 0);
        assert_eq!(quorum.add(lost).await.unwrap_err().error_code(), ErrorCode::DUPLICATE_VOTER);
        let other = 6 - lost - quorum.leader().await.node_id();
        assert!(matches!(quorum.remove(other).await, Err(VoterChangeError::NotReady(_))), "no majority would remain");

        quorum.remove(lost).await.unwrap();
        quorum.add(lost).await.unwrap();
        assert_ne!(quorum.voters().await.get(lost), Some(&old));
        let leader_id = quorum.leader().await.node_id();
        quorum.kill(leader_id).await;
        quorum.check().await;
        quorum.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_removal_waits_for_a_voter_that_is_just_starting() {
    let mut quorum = Quorum::formatted(&[1, 2, 3]).await;
    let starting = follower(&quorum).await;
    quorum.kill(starting).await;
    sleep(SECOND * 5).await;
    let leader = quorum.leader().await;
    let removal = quorum.removal(6 - starting - leader.node_id()).await;
    let (removed, ()) = tokio::join!(leader.change_voters(removal, SECOND * 10), quorum.start(starting));
    assert_eq!(removed, Ok(()));
    quorum.check().await;
    quorum.stop().await;
}

#[tokio::test(start_paused = true)]
async fn a_voter_that_was_removed_while_cut_off_becomes_an_observer_despite_its_term() {
    for wait in [Duration::ZERO, SECOND * 10] {
        let mut quorum = Quorum::formatted(&[1, 2, 3]).await;
        let removed = follower(&quorum).await;
        quorum.network.isolate(removed);
        sleep(SECOND * 10).await;
        quorum.remove(removed).await.unwrap();
        sleep(wait).await;
        quorum.network.heal();
        until("it learns of its removal", || (!quorum.node(removed).unwrap().is_voter()).then_some(())).await;
        quorum.check().await;
        let epoch = quorum.leader().await.established_epoch();
        sleep(SECOND * 30).await;
        assert_eq!(quorum.leader().await.established_epoch(), epoch);
        assert_eq!(observer_ids(&quorum).await, [removed]);
        quorum.stop().await;
    }
}

#[tokio::test(start_paused = true)]
async fn the_old_disk_of_a_replaced_voter_does_not_disturb_the_quorum() {
    let mut quorum = Quorum::formatted(&[1, 2, 3]).await;
    let id = follower(&quorum).await;
    let mut old = quorum.identities[&id].clone();
    quorum.kill(id).await;
    quorum.remove(id).await.unwrap();
    quorum.replace_disk(id);
    quorum.start(id).await;
    quorum.add(id).await.unwrap();
    let voters = quorum.voters().await;
    let epoch = quorum.leader().await.established_epoch();

    old.endpoint.port = 9;
    quorum.kill(id).await;
    quorum.identities.insert(id, old);
    quorum.start(id).await;
    sleep(SECOND * 30).await;
    assert_eq!(quorum.leader().await.established_epoch(), epoch);
    assert_eq!(quorum.voters().await, voters);
}

#[tokio::test(start_paused = true)]
async fn a_new_controller_observes_until_it_stops_and_a_moved_voter_reports_its_address() {
    let mut quorum = Quorum::formatted(&[1, 2, 3]).await;
    quorum.start(4).await;
    until("it has the log", || quorum.node(4).unwrap().metadata_log().recorded_voters()).await;
    assert_eq!(observer_ids(&quorum).await, [4]);
    quorum.kill(4).await;
    sleep(SECOND * 5).await;
    assert!(observer_ids(&quorum).await.is_empty());

    let moved = follower(&quorum).await;
    quorum.kill(moved).await;
    quorum.identities.get_mut(&moved).unwrap().endpoint.port = 9;
    quorum.start(moved).await;
    sleep(SECOND * 15).await;
    assert_eq!(quorum.voters().await.get(moved), Some(&quorum.identities[&moved]));
    quorum.check().await;
}

#[tokio::test(start_paused = true)]
async fn a_controller_is_not_added_if_it_is_down_or_another_one_or_has_its_own_quorum() {
    let mut quorum = Quorum::formatted(&[1]).await;
    assert!(matches!(quorum.add(2).await, Err(VoterChangeError::NotReady(_))));
    quorum.start(2).await;
    let leader = quorum.leader().await;
    let real = quorum.identities[&2].clone();
    for wrong in [Voter { directory_id: Uuid::from_u128(500), ..real.clone() }, Voter { id: 7, ..real }] {
        let refused = leader.change_voters(VoterChange::Add(wrong), CHANGE_TIMEOUT).await;
        assert!(matches!(refused, Err(VoterChangeError::NotReady(_))), "{refused:?}");
    }
    quorum.format(3, &[3]);
    quorum.start(3).await;
    sleep(SECOND).await;
    let refused = leader.change_voters(VoterChange::Add(quorum.identities[&3].clone()), CHANGE_TIMEOUT).await;
    assert!(refused.unwrap_err().to_string().contains("belongs to another quorum"));
    assert_eq!(leader.dynamic_voters().unwrap().iter().len(), 1);
}

/// Its write was never answered, so it could never propose again, and the quorum stood still when it won a later election.
#[tokio::test(start_paused = true)]
async fn a_deposed_leader_with_an_open_write_recovers_through_a_snapshot() {
    let mut quorum = Quorum::of_static_voters(&[1, 2, 3]).await;
    let deposed = quorum.leader().await;
    quorum.network.isolate(deposed.node_id());
    assert!(!quorum.try_write().await);
    for _ in 0..5 {
        quorum.write().await;
    }
    assert!(quorum.compact(quorum.leader().await.node_id()).await);
    quorum.network.heal();
    until("it has the snapshot", || deposed.metadata_log().latest_snapshot_id()).await;
    let (image, _, _) = deposed.store().load().await.expect("its write is settled");
    assert_eq!(image.topics.by_id.len(), 6);
}
