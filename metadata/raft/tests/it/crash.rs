//! Every crash point of applying and of snapshots: the node stops there, comes back, and holds the same bytes as the others.

use std::fs;

use kedge_metadata_store::{Fence, FetchVerdict, MetadataFetch, MetadataStore};
use kedge_raft::{config::METADATA_LOG_DIR, crash_points::NAMES};

use crate::support::{Cluster, commit, eventually, topic_unit};

/// A follower is stopped at each point of apply and of snapshots, more than once, and catches up each time.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_stopped_anywhere_comes_back_with_the_same_bytes() {
    let cluster = Cluster::start_with(&[1, 2, 3], |config| config.snapshot_interval_bytes = 4_000).await;
    let (mut leader, mut store, mut term) = cluster.elect_controller().await;
    let mut number = 0;
    for name in NAMES.into_iter().filter(|name| !name.starts_with("install.")) {
        let victim = [1, 2, 3].into_iter().find(|node_id| *node_id != leader).unwrap();
        for passes in [0, 2] {
            cluster.crash_points[&victim].arm(name, passes);
            eventually(name, async || {
                number += 1;
                if store.commit(Fence::ControllerTerm(&term), vec![topic_unit(number)]).await.is_err() {
                    (leader, store, term) = cluster.elect_controller().await;
                    assert_ne!(leader, victim);
                }
                // The applied state is stored at each snapshot, and otherwise rarely. Request a snapshot to get there soon.
                let _ = cluster.node(victim).trigger_snapshot().await;
                cluster.crash_points[&victim].crashed().then_some(())
            })
            .await;
            cluster.kill(victim).await;
            cluster.crash_points[&victim].reset();
            cluster.start_node(victim).await;
            cluster.assert_recovers(victim, &store, name).await;
        }
    }
}

/// The same for the points of a snapshot's installation.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_stopped_while_it_installs_a_snapshot_comes_back() {
    let cluster = Cluster::start(&[1, 2, 3]).await;
    let (leader, store, term) = cluster.elect_controller().await;
    let victim = [1, 2, 3].into_iter().find(|node_id| *node_id != leader).unwrap();
    let mut number = 0;
    for name in ["install.files-written", "install.log-started", "snapshot.checkpoint-written", "applied.written"] {
        cluster.kill(victim).await;
        for _ in 0..20 {
            number += 1;
            commit(&store, &term, vec![topic_unit(number)]).await;
        }
        cluster.take_snapshot(leader).await;
        commit(&store, &term, vec![topic_unit(10_000 + number)]).await;

        cluster.crash_points[&victim].arm(name, 0);
        cluster.start_node(victim).await;
        eventually(name, async || cluster.crash_points[&victim].crashed().then_some(())).await;
        cluster.kill(victim).await;
        cluster.crash_points[&victim].reset();
        cluster.start_node(victim).await;
        cluster.assert_recovers(victim, &store, name).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_snapshot_that_a_crash_left_before_the_log_start_does_not_hide_a_diverged_log() {
    let cluster = Cluster::start_with(&[1], |config| config.retention.retention_size_bytes_max = 0).await;
    cluster.elect_and_commit(0).await;
    let older = cluster.take_snapshot(1).await;
    cluster.kill(1).await;
    let stem = format!("{:020}-{:010}", older.end_offset, older.leader_epoch);
    let path = cluster.node_dir(1).join(METADATA_LOG_DIR).join(stem);
    let older_files = ["checkpoint", "kedge"].map(|extension| path.with_extension(extension));
    let older_contents = older_files.clone().map(|path| fs::read(path).unwrap());
    cluster.start_node(1).await;
    cluster.elect_and_commit(1).await;
    let newer = cluster.take_snapshot(1).await;
    cluster.kill(1).await;

    // The log start moves before the older snapshot is deleted.
    for (path, content) in older_files.iter().zip(older_contents) {
        assert!(!path.exists());
        fs::write(path, content).unwrap();
    }
    cluster.start_node(1).await;
    let (_, _, term) = cluster.elect_controller().await;
    let node = cluster.node(1);
    let log = node.metadata_log();
    assert_eq!(log.log_start_offset(), newer.end_offset);
    let diverged = MetadataFetch {
        current_leader_epoch: term.controller_epoch,
        fetch_offset: newer.end_offset,
        last_fetched_epoch: older.leader_epoch,
        max_wait_ms: 0,
    };
    assert_eq!(log.fetch_verdict(diverged).0, FetchVerdict::Snapshot(newer));
}

/// Whatever happens to the derived log or to `kedge-applied` while the node is down, the Raft log brings the same bytes again.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn damage_to_what_is_derived_heals() {
    let cluster = Cluster::start(&[1, 2, 3]).await;
    let (leader, store, term) = cluster.elect_controller().await;
    let victim = [1, 2, 3].into_iter().find(|node_id| *node_id != leader).unwrap();
    let mut random = kedge_protocol::split_mix::Random::new(11);
    let mut draw = |bound: usize| random.below(bound);
    for round in 0..12 {
        for number in 0..10 {
            commit(&store, &term, vec![topic_unit(round * 10 + number)]).await;
        }
        cluster.converge().await;
        if round == 6 {
            cluster.node(victim).trigger_snapshot().await.unwrap();
        }
        if round % 2 == 0 {
            cluster.kill(victim).await
        } else {
            cluster.shutdown(victim).await
        }
        let dir = cluster.node_dir(victim).join("__cluster_metadata-0");
        let mut logs: Vec<_> = fs::read_dir(&dir)
            .unwrap()
            .map(|file| file.unwrap().path())
            .filter(|path| path.extension().is_some_and(|extension| extension == "log"))
            .collect();
        logs.sort();
        let path = if round % 3 == 2 { dir.join("kedge-applied") } else { logs.pop().unwrap() };
        if let Ok(mut bytes) = fs::read(&path)
            && !bytes.is_empty()
        {
            let at = draw(bytes.len());
            match round % 4 {
                0 => bytes.truncate(at),
                1 => bytes.extend(std::iter::repeat_n(0xa5, 100)),
                // Inside the CRC of whichever batch it hits, unless it is the offset, which is checked too.
                _ => bytes[at] ^= 0x40,
            }
            fs::write(&path, bytes).unwrap();
        }
        cluster.start_node(victim).await;
        cluster.assert_recovers(victim, &store, &format!("round {round}")).await;
    }
}
