//! What only a dynamic quorum has: voters that change while either program leads, and controllers that are no voters.

use std::time::Duration;

use kedge_metadata_store::voter_change::VoterChange;
use kedge_raft::HandoverError;
use tokio::time::sleep;

use super::mixed::{Mixed, identity, is_passive};
use crate::support::until;

async fn under_apache_kafka(voters_count: i32) -> (Mixed, Vec<i32>) {
    let (mut mixed, ids) = Mixed::start_dynamic(voters_count).await.release_follower().await;
    mixed.let_apache_kafka_lead(ids[0]).await;
    (mixed, ids)
}

async fn change_under_apache_kafka(mixed: &mut Mixed, leader_id: i32, id: i32) {
    assert!(mixed.apache[&leader_id].toggle_voter(id));
    mixed.write(1).await;
    mixed.caught_up().await;
}

#[tokio::test(start_paused = true)]
async fn the_passive_voters_take_the_quorum_back_with_the_voters_that_apache_kafka_has_left() {
    let (mut mixed, ids) = under_apache_kafka(5).await;
    for id in [ids[3], ids[4]] {
        change_under_apache_kafka(&mut mixed, ids[0], id).await;
        assert!(!mixed.cluster.node(id).is_voter());
        mixed.kill(id).await;
    }
    // Two of the former five would be no majority.
    mixed.kill(ids[0]).await;
    mixed.write(3).await;
    assert_eq!(mixed.cluster.leader().await.dynamic_voters().unwrap().iter().len(), 3);
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn a_take_commits_a_change_that_only_one_voter_has_with_the_new_voters() {
    let (mut mixed, ids) = under_apache_kafka(4).await;
    let [apache, ahead, behind, added] = ids[..] else { unreachable!() };
    change_under_apache_kafka(&mut mixed, apache, added).await;
    for id in [behind, added] {
        mixed.kill(id).await;
    }
    assert!(mixed.apache[&apache].toggle_voter(added));
    until("the record", || (mixed.cluster.node(ahead).dynamic_voters()?.iter().len() == 4).then_some(())).await;
    mixed.kill(apache).await;

    mixed.replace_with_kedge(behind).await;
    for id in [ahead, behind] {
        mixed.cluster.node(id).take(100).await.unwrap();
    }
    sleep(Duration::from_secs(10)).await;
    assert!(!mixed.try_write().await, "two of four voters have elected a leader");
    // It does not know that it is a voter.
    mixed.replace_with_kedge(added).await.take(100).await.unwrap();
    mixed.write(1).await;
    assert_eq!(mixed.cluster.leader().await.metadata_log().recorded_voters().unwrap().iter().len(), 4);
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn a_voter_that_has_missed_the_handover_and_the_take_copies_the_log_again() {
    let (mut mixed, ids) = Mixed::start_dynamic(5).await.release_follower().await;
    mixed.kill(ids[4]).await;
    mixed.let_apache_kafka_lead(ids[0]).await;
    mixed.take(&ids[1..4]).await;
    mixed.write(3).await;
    mixed.replace_with_kedge(ids[4]).await;
    until("the rejoin", || mixed.dir(ids[4]).join("kedge-replaced").exists().then_some(())).await;
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn a_new_controller_joins_under_either_program() {
    let (mut mixed, ids) = under_apache_kafka(4).await;
    let (apache, new) = (ids[0], ids[3]);
    for is_led_by_apache_kafka in [true, false] {
        if is_led_by_apache_kafka {
            change_under_apache_kafka(&mut mixed, apache, new).await;
        } else {
            mixed.take(&ids[1..]).await;
            mixed.write(1).await;
            mixed.change_under_kedge(VoterChange::Remove { id: new, directory_id: identity(new).directory_id }).await;
        }
        mixed.kill(new).await;
        mixed.cluster.wipe(new);
        std::fs::create_dir(mixed.cluster.node_dir(new)).unwrap();
        let node = mixed.replace_with_kedge(new).await;
        mixed.caught_up().await;
        assert_eq!((is_passive(&node), node.is_voter()), (is_led_by_apache_kafka, false));
        if is_led_by_apache_kafka {
            change_under_apache_kafka(&mut mixed, apache, new).await;
        } else {
            mixed.change_under_kedge(VoterChange::Add(identity(new))).await;
        }
        until("it is a voter", || node.is_voter().then_some(())).await;
    }
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn a_passive_voter_follows_a_leader_that_was_added_in_its_absence() {
    let (mut mixed, ids) = Mixed::start_dynamic_without_servers(4).await.release_follower().await;
    let [apache, _, absent, added] = ids[..] else { unreachable!() };
    mixed.let_apache_kafka_lead(apache).await;
    mixed.replace_with_apache(added).await.unwrap();
    change_under_apache_kafka(&mut mixed, apache, added).await;
    mixed.kill(absent).await;
    change_under_apache_kafka(&mut mixed, apache, added).await;
    mixed.apache[&added].become_leader(mixed.apache[&apache].epoch() + 1);
    mixed.write(1).await;

    mixed.replace_with_kedge(absent).await;
    mixed.caught_up().await;
    assert!(mixed.apache[&added].leads());
}

#[tokio::test(start_paused = true)]
async fn an_observer_does_not_begin_a_take() {
    let (mut mixed, ids) = under_apache_kafka(5).await;
    change_under_apache_kafka(&mut mixed, ids[0], ids[4]).await;
    // With the observer, three of five controllers are passive.
    for id in [ids[0], ids[3]] {
        mixed.kill(id).await;
    }
    sleep(Duration::from_secs(60)).await;
    assert!(mixed.cluster.running().iter().all(is_passive), "{}", mixed.describe());
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn a_node_on_another_directory_is_no_successor() {
    let (mut mixed, ids) = Mixed::start_dynamic(3).await.release_follower().await;
    let leader = mixed.cluster.node(ids[1]);
    leader.introductions().note_directory(ids[0], identity(9).directory_id);
    assert_eq!(mixed.hand_over().await, Err(HandoverError::NoSuccessor));
    leader.introductions().note_directory(ids[0], identity(ids[0]).directory_id);
    mixed.let_apache_kafka_lead(ids[0]).await;
}

#[tokio::test(start_paused = true)]
async fn the_seal_waits_for_the_record_of_a_change() {
    let (mut mixed, ids) = Mixed::start_dynamic(5).await.release_follower().await;
    let removal = VoterChange::Remove { id: ids[4], directory_id: identity(ids[4]).directory_id };
    mixed.cluster.node(ids[1]).change_voters(removal, Duration::from_secs(1)).await.unwrap_err();
    assert_eq!(mixed.hand_over().await, Err(HandoverError::VotersChanging));
    mixed.write(1).await;
    mixed.let_apache_kafka_lead(ids[0]).await;
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn a_single_voter_alternates_between_the_programs() {
    let mut mixed = Mixed::start_dynamic(1).await;
    for _ in 0..2 {
        mixed.cluster.shutdown(1).await;
        mixed.replace_with_apache(1).await.unwrap();
        let epoch = mixed.apache[&1].epoch();
        mixed.apache[&1].become_leader(epoch + 1);
        let node = mixed.replace_with_kedge(1).await;
        mixed.write(1).await;
        assert!(node.established_epoch() > Some(epoch + 1));
        assert_eq!(node.dynamic_voters(), Some([identity(1)].into_iter().collect()));
    }
    mixed.return_to_kedge_and_check().await;
}
