//! Each step of the handover, and each crash in it. Every test ends on Kedge with all acknowledged changes.

use std::{fs, time::Duration};

use kedge_metadata_state::{
    Record,
    records::{BeginTransactionRecord, FeatureLevelRecord, MetadataRecord},
};
use kedge_metadata_store::{Fence, MetadataStore};
use kedge_raft::{
    HandoverError,
    crash_points::{HANDOVER_NAMES, PASSIVE_APPENDED},
};
use tokio::time::{Instant, sleep};

use super::{
    apache_kafka::{files, read_log},
    mixed::{Mixed, is_passive},
};
use crate::{
    foreign_log::content,
    support::{timeouts, topic_unit, until},
};

const SECOND: Duration = Duration::from_secs(1);

#[tokio::test(start_paused = true)]
async fn apache_kafka_gets_every_voter_and_kedge_gets_them_back_twice() {
    for voters_count in [3, 5] {
        let mut mixed = Mixed::start(voters_count).await;
        for _ in 0..2 {
            let ids = mixed.follower_and_leader_first().await;
            mixed.cluster.node(ids[0]).release().await.unwrap();
            mixed.replace_with_apache(ids[0]).await.unwrap();
            mixed.write(30).await;

            let began = Instant::now();
            assert_eq!(mixed.hand_over().await, Ok(ids[0]));
            mixed.write(1).await;
            assert!(began.elapsed() < timeouts().election, "the successor waited for a timeout: {:?}", began.elapsed());
            for id in &ids[1..] {
                mixed.replace_with_apache(*id).await.unwrap();
                mixed.write(10).await;
            }

            let majority = &ids[..=ids.len() / 2];
            for id in majority {
                assert!(is_passive(&mixed.replace_with_kedge(*id).await));
                mixed.write(10).await;
            }
            mixed.take(majority).await;
            let leader_id = mixed.cluster.leader().await.node_id();
            mixed.write(10).await;
            until("Apache Kafka follows Kedge", || {
                mixed.apache.values().all(|it| it.follows() == Some(leader_id)).then_some(())
            })
            .await;
            for id in &ids[majority.len()..] {
                mixed.replace_with_kedge(*id).await;
            }
            until("all have rejoined", || (!mixed.cluster.running().iter().any(is_passive)).then_some(())).await;
            mixed.caught_up().await;
        }
        mixed.return_to_kedge_and_check().await;
    }
}

#[tokio::test(start_paused = true)]
async fn apache_kafka_does_not_start_on_a_voter_that_is_not_released() {
    let mut mixed = Mixed::start(3).await;
    for id in [1, 2, 3] {
        let refusal = mixed.replace_with_apache(id).await.unwrap_err();
        assert!(refusal.contains("kedge handover release"), "{refusal}");
        mixed.replace_with_kedge(id).await;
    }
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn only_a_minority_is_released_even_at_the_same_time() {
    let mut mixed = Mixed::start(3).await;
    let ids = mixed.follower_and_leader_first().await;
    let [first, leader, second] = [0, 1, 2].map(|index| mixed.cluster.node(ids[index]));
    assert_eq!(leader.release().await, Err(HandoverError::NotFollower));
    mixed.cluster.network.disturb(5, 0);
    let both = tokio::join!(first.release(), second.release());
    assert!(both.0.is_err() || both.1.is_err(), "{both:?}");
    mixed.write(3).await;
    mixed.return_to_kedge_and_check().await;

    let (mut mixed, ids) = Mixed::with_apache_follower(3).await;
    let refused = mixed.cluster.node(ids[2]).release().await;
    assert!(matches!(refused, Err(HandoverError::NoMajority(_))), "{refused:?}");
    mixed.write(3).await;
    assert!(mixed.replace_with_apache(ids[2]).await.is_err());
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn a_released_voter_stays_passive_until_kedge_restarts() {
    let mut mixed = Mixed::start(3).await;
    let id = mixed.follower_and_leader_first().await[0];
    mixed.cluster.node(id).release().await.unwrap();
    mixed.write(3).await;
    sleep(SECOND * 5).await;
    assert!(is_passive(&mixed.cluster.node(id)));
    let node = mixed.replace_with_kedge(id).await;
    until("it rejoins", || (!is_passive(&node)).then_some(())).await;
    assert!(!read_log(&mixed.dir(id).join("kedge-replaced")).is_empty(), "its former log is kept");
    assert!(mixed.replace_with_apache(id).await.is_err());
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn the_epoch_of_an_apache_follower_does_not_rise_while_kedge_has_no_leader() {
    let (mut mixed, ids) = Mixed::with_apache_follower(3).await;
    let epoch = mixed.apache[&ids[0]].epoch();
    mixed.kill(ids[1]).await;
    sleep(SECOND * 10).await;
    assert_eq!(mixed.apache[&ids[0]].epoch(), epoch);
    mixed.replace_with_kedge(ids[1]).await;
    mixed.write(3).await;
    mixed.caught_up().await;
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn kedge_raises_its_term_above_the_epoch_of_an_apache_follower() {
    let (mut mixed, ids) = Mixed::with_apache_follower(3).await;
    mixed.kill(ids[0]).await;
    let path = mixed.dir(ids[0]).join("quorum-state");
    let mut state: serde_json::Value = serde_json::from_slice(&fs::read(&path).unwrap()).unwrap();
    (state["leaderEpoch"], state["leaderId"]) = (100.into(), (-1).into());
    fs::write(path, state.to_string()).unwrap();
    mixed.replace_with_apache(ids[0]).await.unwrap();
    until("Apache Kafka follows again", || mixed.apache[&ids[0]].follows()).await;
    assert!(mixed.cluster.leader().await.established_epoch() > Some(100));
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn the_log_is_not_sealed_without_a_successor_that_has_all_of_it() {
    let (mut mixed, ids) = Mixed::with_apache_follower(3).await;
    let leader = mixed.cluster.node(ids[1]);
    assert_eq!(leader.hand_over(&[ids[2]].into()).await, Err(HandoverError::NoSuccessor));
    mixed.cluster.network.isolate(ids[0]);
    mixed.write(1).await;
    assert_eq!(mixed.hand_over().await, Err(HandoverError::NoSuccessor));
    assert!(mixed.try_write().await, "metadata changes go on");
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn under_a_stream_of_writes_all_logs_end_at_the_seal() {
    let mut mixed = Mixed::start(3).await;
    let ids = mixed.follower_and_leader_first().await;
    // A new leader, whose controller term is free for this test.
    mixed.replace_with_kedge(ids[1]).await;
    let (leader_id, store, term) = mixed.cluster.elect_controller().await;
    mixed.caught_up().await;
    let apache_id = mixed.follower_and_leader_first().await[0];
    mixed.cluster.node(apache_id).release().await.unwrap();
    mixed.replace_with_apache(apache_id).await.unwrap();
    mixed.cluster.network.disturb(3, 0);
    let epoch = term.controller_epoch;
    let writer = tokio::spawn(async move {
        let mut next = 1_000;
        while store.commit(Fence::ControllerTerm(&term), vec![topic_unit(next)]).await.is_ok() {
            next += 1;
        }
        1_000..next
    });
    sleep(SECOND / 4).await;
    assert_eq!(mixed.cluster.node(leader_id).hand_over(&[apache_id].into()).await, Ok(apache_id));
    let written = writer.await.unwrap();
    assert!(written.end > 1_010, "{written:?}");
    mixed.acknowledged.extend(written);
    let mut last_batches = Vec::new();
    for id in ids {
        mixed.kill(id).await;
        last_batches
            .push(read_log(&mixed.dir(id)).into_iter().rfind(|(header, _)| header.partition_leader_epoch == epoch));
    }
    assert!(
        last_batches[0].is_some() && last_batches.iter().all(|batch| *batch == last_batches[0]),
        "{last_batches:?}"
    );
    mixed.return_to_kedge_and_check().await;
}

/// The leader is cut off, and killed, at each moment of the seal. Whatever came of it, the quorum gets a leader again.
#[tokio::test(start_paused = true)]
async fn a_voter_dies_at_any_moment_of_the_seal() {
    let mut outcomes = std::collections::BTreeSet::new();
    for (victim, delay_ms) in (0..3).flat_map(|victim| (0..10).map(move |step| (victim, step * 4))) {
        let (mut mixed, ids) = Mixed::with_apache_follower(3).await;
        mixed.cluster.network.disturb(15, 0);
        let (leader, candidates) = (mixed.cluster.node(ids[1]), [ids[0]].into());
        if delay_ms == 0 {
            mixed.kill(ids[victim]).await;
        }
        let sealing = tokio::spawn(async move { leader.hand_over(&candidates).await });
        sleep(Duration::from_millis(delay_ms)).await;
        mixed.cluster.network.isolate(ids[victim]);
        mixed.kill(ids[victim]).await;
        sleep(SECOND * 3).await;
        mixed.cluster.network.heal();
        match victim {
            0 => mixed.replace_with_apache(ids[0]).await.unwrap(),
            _ => drop(mixed.replace_with_kedge(ids[victim]).await),
        }
        let _ = sealing.await.unwrap();
        mixed.write(3).await;
        outcomes.insert(mixed.apache[&ids[0]].leads());
        mixed.return_to_kedge_and_check().await;
    }
    assert_eq!(outcomes.len(), 2, "some runs end before the seal, and some after it");
}

#[tokio::test(start_paused = true)]
async fn a_voter_that_missed_the_seal_becomes_passive() {
    for is_apache_running in [true, false] {
        let (mut mixed, ids) = Mixed::with_apache_follower(5).await;
        mixed.cluster.network.isolate(ids[4]);
        mixed.write(3).await;
        mixed.hand_over().await.unwrap();
        mixed.write(3).await;
        if !is_apache_running {
            mixed.kill(ids[0]).await;
        }
        sleep(SECOND * 3).await;
        mixed.cluster.network.heal();
        until("it is told", || is_passive(&mixed.cluster.node(ids[4])).then_some(())).await;
        mixed.return_to_kedge_and_check().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_voter_that_missed_the_seal_and_the_take_rejoins() {
    let (mut mixed, ids) = Mixed::with_apache_follower(5).await;
    mixed.kill(ids[4]).await;
    mixed.hand_over().await.unwrap();
    mixed.write(1).await;
    mixed.take(&ids[1..4]).await;
    mixed.write(3).await;
    mixed.replace_with_kedge(ids[4]).await;
    until("it sets its log aside", || mixed.dir(ids[4]).join("kedge-replaced").exists().then_some(())).await;
    mixed.caught_up().await;
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn a_voter_stops_at_each_point_of_a_change_of_mode() {
    for name in HANDOVER_NAMES.into_iter().chain(["snapshot.checkpoint-written"]) {
        let step = name.split('.').next().unwrap();
        let (mut mixed, ids) = match step {
            "leave" | "passive" | "rejoin" => Mixed::with_apache_follower(3).await,
            _ => Mixed::under_apache_kafka(3).await,
        };
        let victim = if step == "rejoin" { ids[0] } else { ids[2] };
        if step == "rejoin" {
            mixed.replace_with_kedge(victim).await;
        }
        mixed.cluster.crash_points[&victim].arm(name, 0);
        match step {
            "leave" | "passive" => drop(mixed.hand_over().await),
            "rejoin" => {}
            _ => assert!(mixed.cluster.node(victim).take(mixed.plan_take(&ids[1..]).unwrap()).await.is_err()),
        }
        until(name, || mixed.cluster.crash_points[&victim].crashed().then_some(())).await;
        assert!(
            mixed.replace_with_apache(victim).await.is_err(),
            "{name}: the directory is not ready for Apache Kafka"
        );
        mixed.replace_with_kedge(victim).await;
        mixed.write(3).await;
        mixed.caught_up().await;
        mixed.return_to_kedge_and_check().await;
    }
}

#[tokio::test(start_paused = true)]
async fn a_passive_voter_cuts_a_diverging_tail() {
    let (mut mixed, ids) = Mixed::under_apache_kafka(3).await;
    mixed.replace_with_apache(ids[1]).await.unwrap();
    mixed.cluster.network.isolate(ids[0]);
    mixed.apache[&ids[0]].append(&topic_unit(9_000).records).unwrap();
    mixed.kill(ids[0]).await;
    mixed.cluster.network.heal();
    mixed.write(3).await;
    let node = mixed.replace_with_kedge(ids[0]).await;
    mixed.caught_up().await;
    assert!(node.metadata_log().image().topics.get("topic-9000").is_none());
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn a_passive_voter_takes_snapshots_and_one_without_a_log_installs_the_leaders() {
    let (mut mixed, ids) = Mixed::under_apache_kafka(3).await;
    mixed.write(150).await;
    assert!(mixed.cluster.node(ids[1]).metadata_log().log_start_offset() > 0, "old segments are deleted");
    // The new leader's log starts at a snapshot.
    mixed.replace_with_apache(ids[1]).await.unwrap();
    mixed.replace_with_kedge(ids[0]).await;
    mixed.write(3).await;
    mixed.kill(ids[2]).await;
    mixed.cluster.wipe(ids[2]);
    let node = mixed.replace_with_kedge(ids[2]).await;
    mixed.caught_up().await;
    assert!(is_passive(&node) && node.metadata_log().log_start_offset() > 0);
    mixed.kill(ids[0]).await;
    mixed.write(3).await;
    mixed.replace_with_apache(ids[2]).await.unwrap();
    mixed.write(3).await;
    mixed.return_to_kedge_and_check().await;
}

/// A leader commits the records of earlier epochs, and Apache Kafka can take a snapshot among them. A voter that led in between, and
/// replicated nothing, then has a log that ends in a later epoch than that snapshot. The model takes no snapshots, so this test builds the
/// same logs in another order, and skips that voter's election.
#[tokio::test(start_paused = true)]
async fn a_passive_voter_installs_a_snapshot_of_an_earlier_epoch_than_its_diverged_log() {
    for has_downloaded_it in [false, true] {
        let (mut mixed, ids) = Mixed::under_apache_kafka(3).await;
        mixed.kill(ids[2]).await;
        mixed.write(150).await;
        mixed.replace_with_kedge(ids[0]).await;
        // The new leader's log starts at a snapshot. Its restart leaves an epoch without a leader.
        for _ in 0..2 {
            mixed.replace_with_apache(ids[1]).await.unwrap();
            mixed.write(1).await;
        }
        let snapshot_id = mixed.apache[&ids[1]].log_start();
        let unused_epoch = mixed.apache[&ids[1]].epoch() - 1;
        mixed.cluster.network.isolate(ids[2]);
        mixed.replace_with_apache(ids[2]).await.unwrap();
        mixed.apache[&ids[2]].become_leader(unused_epoch);
        assert!(mixed.apache[&ids[2]].end_offset() < snapshot_id.end_offset && unused_epoch > snapshot_id.leader_epoch);
        mixed.kill(ids[2]).await;
        if has_downloaded_it {
            // Apache Kafka stores the snapshot, and exits because it does not replace the log.
            let snapshot = files(&mixed.dir(ids[1]), "checkpoint").pop().unwrap();
            fs::copy(&snapshot, mixed.dir(ids[2]).join(snapshot.file_name().unwrap())).unwrap();
        }
        mixed.replace_with_kedge(ids[2]).await;
        mixed.cluster.network.heal();
        // Without a delay, a voter that repeats its requests would stop the paused clock.
        mixed.cluster.network.disturb(5, 0);

        // No change can be committed without this voter.
        mixed.kill(ids[0]).await;
        mixed.write(3).await;
        mixed.return_to_kedge_and_check().await;
    }
}

/// The logs have three lengths, and the longer ones end inside a transaction. The third voter joins late.
#[tokio::test(start_paused = true)]
async fn any_two_voters_with_different_tails_take_the_quorum() {
    for late in 0..3 {
        let (mut mixed, ids) = Mixed::under_apache_kafka(3).await;
        mixed.kill(ids[2]).await;
        mixed.write(3).await;
        let apache = mixed.apache[&ids[0]].clone();
        let begin: Record = MetadataRecord::BeginTransaction(BeginTransactionRecord { name: None }).into();
        assert!(apache.write(&[vec![begin], topic_unit(9_000).records].concat()).await);
        mixed.kill(ids[1]).await;
        apache.append(&topic_unit(9_001).records).unwrap();
        mixed.kill(ids[0]).await;

        let pair: Vec<i32> = ids.iter().copied().filter(|id| *id != ids[late]).collect();
        for id in &pair {
            mixed.replace_with_kedge(*id).await;
        }
        mixed.take(&pair).await;
        mixed.write(3).await;
        mixed.replace_with_kedge(ids[late]).await;
        until("it rejoins", || (!is_passive(&mixed.cluster.node(ids[late]))).then_some(())).await;
        mixed.caught_up().await;
        for node in mixed.cluster.running() {
            let image = node.metadata_log().image();
            assert!(
                image.topics.get("topic-9000").or(image.topics.get("topic-9001")).is_none(),
                "the transaction is aborted"
            );
        }
        mixed.return_to_kedge_and_check().await;
    }
}

#[tokio::test(start_paused = true)]
async fn an_interrupted_take_leaves_apache_kafka_leading_and_can_be_repeated() {
    let (mut mixed, ids) = Mixed::under_apache_kafka(3).await;
    mixed.cluster.node(ids[1]).take(mixed.plan_take(&ids[1..]).unwrap()).await.unwrap();
    sleep(SECOND * 5).await;
    assert!(mixed.try_write().await && mixed.apache[&ids[0]].leads());
    mixed.take(&ids[1..]).await;
    let leader_id = mixed.cluster.leader().await.node_id();
    mixed.write(3).await;
    until("Apache Kafka follows", || (mixed.apache[&ids[0]].follows() == Some(leader_id)).then_some(())).await;
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn a_log_with_features_that_kedge_lacks_is_refused_and_not_changed() {
    for (name, feature_level) in [("metadata.version", 34), ("streams.version", 2), ("future.version", 1)] {
        let (mut mixed, ids) = Mixed::under_apache_kafka(3).await;
        mixed.replace_with_apache(ids[1]).await.unwrap();
        let upgrade = FeatureLevelRecord { name: name.to_owned(), feature_level };
        assert!(mixed.apache[&ids[0]].write(&[MetadataRecord::FeatureLevel(upgrade).into()]).await);
        let failure = until("the passive voter stops", || mixed.cluster.node(ids[2]).stopped()).await;
        assert!(failure.contains(name), "{failure}");

        for id in &ids[..2] {
            mixed.kill(*id).await;
        }
        let before = content(&mixed.dir(ids[0]));
        let refusal = mixed.cluster.try_start_node(ids[0]).await.err().unwrap().to_string();
        assert!(refusal.contains(name) && refusal.contains("Nothing was changed"), "{refusal}");
        assert!(content(&mixed.dir(ids[0])) == before, "something was changed");
    }
}

/// The first `take` reaches one voter, whose epoch has run ahead. The second one is planned without it, and gets a lower generation.
#[tokio::test(start_paused = true)]
async fn a_voter_in_a_higher_generation_than_the_leader_rejoins() {
    let (mut mixed, ids) = Mixed::under_apache_kafka(3).await;
    mixed.cluster.node(ids[2]).take(50).await.unwrap();
    mixed.kill(ids[2]).await;
    mixed.replace_with_kedge(ids[0]).await;
    mixed.take(&ids[..2]).await;
    mixed.write(3).await;
    let generation = mixed.cluster.node(ids[0]).status().mode;
    let node = mixed.replace_with_kedge(ids[2]).await;
    until("it joins the leader's generation", || (node.status().mode == generation).then_some(())).await;
    mixed.return_to_kedge_and_check().await;
}

#[tokio::test(start_paused = true)]
async fn a_passive_voter_acknowledges_nothing_that_it_could_not_sync() {
    let (mut mixed, ids) = Mixed::under_apache_kafka(3).await;
    mixed.kill(ids[1]).await;
    mixed.cluster.crash_points[&ids[2]].arm(PASSIVE_APPENDED, 0);
    assert!(!mixed.try_write().await);
    assert!(mixed.cluster.node(ids[2]).stopped().is_some());
    mixed.return_to_kedge_and_check().await;
}
