//! The log of a stopped voter is read, and replaced with a recovered one.

use std::{collections::BTreeSet, fs, io};

use kedge_metadata_state::{
    Era, MetadataLogId, Recovery, Uuid,
    records::{MetadataRecord, NoOpRecord, RegisterControllerRecord},
};
use kedge_metadata_store::OffsetAndEpoch;
use kedge_raft::{
    crash_points::RECOVERY_NAMES,
    recovery::{self, RecoveredLog, StoredMetadata},
};

use crate::support::{Cluster, commit, timeouts, topic_unit, unit};

/// Three voters that were killed with one topic, and one of the followers.
async fn killed_quorum(is_passive: bool) -> (Cluster, i32) {
    let cluster = Cluster::start(&[1, 2, 3]).await;
    let (leader, store, term) = cluster.elect_controller().await;
    let id = unit(vec![MetadataRecord::Config(MetadataLogId::from("1-first").to_record()).into()]);
    commit(&store, &term, vec![id]).await;
    commit(&store, &term, vec![topic_unit(0)]).await;
    cluster.converge().await;
    let follower = leader % 3 + 1;
    if is_passive {
        cluster.node(follower).release().await.unwrap();
    }
    for node_id in 1..=3 {
        cluster.kill(node_id).await;
    }
    (cluster, follower)
}

fn read(cluster: &Cluster, node_id: i32) -> StoredMetadata {
    let mut damage = Vec::new();
    let stored = recovery::read(&cluster.config(node_id), &mut damage).unwrap().unwrap();
    assert_eq!((stored.image.topics.by_id.len(), damage), (1, vec![]));
    stored
}

fn recover(cluster: &Cluster, node_id: i32, stored: &StoredMetadata, now_ms: i64) -> io::Result<()> {
    let start = OffsetAndEpoch { end_offset: 1 << 40, leader_epoch: 1_000_000 };
    let recovery = Recovery {
        recovered_offset: stored.end.end_offset,
        start_offset: start.end_offset,
        without_brokers: BTreeSet::new(),
    };
    let mut image = stored.image.clone();
    let id = MetadataLogId::recovered(now_ms, Uuid::ONE, image.features.metadata_log_id.as_ref(), &recovery);
    image.features.metadata_log_id = Some(id);
    let log = RecoveredLog { image: &image, start, voters: None };
    recovery::replace(&cluster.config(node_id), b"backup", Some(log), now_ms).map(drop)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_that_only_the_raft_log_has_are_found() {
    let (cluster, survivor) = killed_quorum(false).await;
    let end = read(&cluster, survivor).end;
    fs::write(cluster.node_dir(survivor).join("__cluster_metadata-0/00000000000000000000.log"), "").unwrap();
    assert_eq!(read(&cluster, survivor).end, end);
}

/// A release commits a barrier, which has an empty batch as a seal has. Unlike after a seal, the log goes on.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn records_after_the_release_of_another_voter_are_found_in_the_raft_log() {
    let cluster = Cluster::start(&[1, 2, 3]).await;
    let (leader, store, term) = cluster.elect_controller().await;
    let id = unit(vec![MetadataRecord::Config(MetadataLogId::from("1-first").to_record()).into()]);
    commit(&store, &term, vec![id]).await;
    cluster.converge().await;
    cluster.node(leader % 3 + 1).release().await.unwrap();
    commit(&store, &term, vec![topic_unit(0)]).await;
    cluster.kill(leader).await;
    let end = read(&cluster, leader).end;
    fs::write(cluster.node_dir(leader).join("__cluster_metadata-0/00000000000000000000.log"), "").unwrap();
    assert_eq!(read(&cluster, leader).end, end);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_lineage_outlasts_snapshots_and_restarts_and_a_last_no_op_is_left_out() {
    let cluster = Cluster::start(&[1]).await;
    let mut ends = Vec::new();
    for start in 1..=3 {
        let (_, store, term) = cluster.elect_controller().await;
        let registration =
            RegisterControllerRecord { incarnation_id: Uuid::from_bytes([start; 16]), ..Default::default() };
        commit(&store, &term, vec![unit(vec![MetadataRecord::RegisterController(registration).into()])]).await;
        if start == 1 {
            let id = MetadataRecord::Config(MetadataLogId::from("1-first").to_record());
            commit(&store, &term, vec![unit(vec![id.into()]), topic_unit(0)]).await;
        }
        if start == 2 {
            cluster.take_snapshot(1).await;
        }
        let StoredMetadata { image, end, .. } = cluster.node(1).metadata_log().committed();
        ends.push((Era::of(&image, end.leader_epoch), end.end_offset));
        match start {
            3 => {
                drop(commit(&store, &term, vec![unit(vec![MetadataRecord::NoOp(NoOpRecord::default()).into()])]).await)
            }
            _ => drop(cluster.restart(1).await),
        }
    }
    let running = cluster.node(1).metadata_log().committed();
    for (era, end_offset) in &ends[..2] {
        assert_eq!(running.lineage.end_of(*era), Some(*end_offset));
    }
    cluster.kill(1).await;
    assert_eq!(read(&cluster, 1).lineage, running.lineage);

    let segment = format!("__cluster_metadata-0/{:020}.log", ends[1].1);
    fs::write(cluster.node_dir(1).join(segment), "").unwrap();
    let of_raft_log = read(&cluster, 1);
    assert_eq!((of_raft_log.lineage, of_raft_log.end.end_offset), (running.lineage, ends[2].1));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_recovery_that_is_interrupted_at_each_step_can_be_repeated() {
    let (cluster, survivor) = killed_quorum(true).await;
    let stored = read(&cluster, survivor);
    let crash_points = cluster.config(survivor).crash_points;
    for (now_ms, name) in (0..).zip(RECOVERY_NAMES.into_iter().chain(["snapshot.checkpoint-written"])) {
        crash_points.arm(name, 0);
        assert!(recover(&cluster, survivor, &stored, now_ms).is_err() && crash_points.crashed(), "{name}");
        crash_points.reset();
        let refusal = cluster.try_start_node(survivor).await.err().unwrap();
        assert!(refusal.to_string().contains("has not completed"), "{name}: {refusal}");
        assert_eq!(recovery::backup_of_former_log(&cluster.node_dir(survivor)).unwrap().unwrap(), b"backup");
    }
    recover(&cluster, survivor, &stored, 100).unwrap();

    let emptied = survivor % 3 + 1;
    let old = emptied % 3 + 1;
    recovery::replace(&cluster.config(emptied), b"", None, 100).unwrap();
    cluster.start_node(survivor).await.allow_elections();
    cluster.start_node(emptied).await;
    let (_, store, term) = cluster.elect_controller().await;
    cluster.start_node(old).await;
    tokio::time::sleep(timeouts().silence * 3).await;
    // The old voter's elections have not deposed the leader.
    commit(&store, &term, vec![topic_unit(1)]).await;
    cluster.kill(old).await;
    cluster.converge().await;
    assert_eq!(cluster.node(emptied).metadata_log().image().topics.by_id.len(), 2);

    // After the first commit, an empty voter may have acknowledged entries again.
    cluster.kill(emptied).await;
    cluster.wipe(emptied);
    let restarted = cluster.restart(survivor).await;
    cluster.start_node(emptied).await;
    tokio::time::sleep(timeouts().silence * 3).await;
    assert!(restarted.are_elections_allowed() && restarted.established_epoch().is_none());
}
