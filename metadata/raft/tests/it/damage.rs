//! A running voter finds a changed bit in the files that it serves, and replaces them.

use std::{
    fs,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
};

use bytes::Bytes;
use kedge_metadata_store::{FetchVerdict, MetadataFetch, OffsetAndEpoch};
use kedge_protocol::batch::BatchIter;
use kedge_raft::{RaftNode, config::METADATA_LOG_DIR};

use crate::support::{Cluster, commit, read_all, topic_unit, until};

/// The only file of a voter that has this extension.
fn file(cluster: &Cluster, node_id: i32, extension: &str) -> PathBuf {
    let entries = fs::read_dir(cluster.node_dir(node_id).join(METADATA_LOG_DIR)).unwrap();
    let paths = entries.map(|entry| entry.unwrap().path());
    let found: Vec<PathBuf> = paths.filter(|path| path.extension().is_some_and(|own| own == extension)).collect();
    assert_eq!(found.len(), 1, "{found:?}");
    found[0].clone()
}

fn flip_bit(path: &Path, position: usize) {
    let byte = fs::read(path).unwrap()[position] ^ 0x02;
    fs::File::options().write(true).open(path).unwrap().write_all_at(&[byte], position as u64).unwrap();
}

/// None if the voter does not serve it.
fn read_snapshot(node: &RaftNode, id: OffsetAndEpoch) -> Option<Bytes> {
    let log = node.metadata_log();
    let (chunk, _) = log.read_snapshot(-1, log.leader_and_epoch().leader_epoch, id, 0, usize::MAX).ok()?;
    Some(chunk.ok()?.bytes)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_batch_is_not_served_and_a_snapshot_replaces_it() {
    // The base offset, the length, the leader epoch, the magic, the last offset delta and a record. The CRC covers only the last two.
    for (batch_number, field) in [1, 3].into_iter().flat_map(|batch| [7, 10, 15, 16, 26, 70].map(|at| (batch, at))) {
        let cluster = Cluster::start(&[1]).await;
        let (_, store, term) = cluster.elect_controller().await;
        for number in 0..3 {
            commit(&store, &term, vec![topic_unit(number)]).await;
        }
        let node = cluster.node(1);
        let log = node.metadata_log();
        let intact = read_all(&node, 0);
        let batch = BatchIter::new(&intact).nth(batch_number).unwrap().unwrap();
        flip_bit(&file(&cluster, 1, "log"), batch.position + field);

        let case = format!("byte {field} of batch {batch_number}");
        let served = log.read(batch.header.base_offset, usize::MAX);
        assert!(served.is_err(), "{case} was served");
        let end_offset = log.high_watermark();
        until(&case, || (log.log_start_offset() == end_offset).then_some(())).await;
        let epoch = term.controller_epoch;
        let fetch_offset = batch.header.base_offset;
        let ask =
            MetadataFetch { current_leader_epoch: epoch, fetch_offset, last_fetched_epoch: epoch, max_wait_ms: 0 };
        let id = OffsetAndEpoch { end_offset, leader_epoch: epoch };
        assert_eq!(log.fetch_verdict(ask).0, FetchVerdict::Snapshot(id));
        let image = kedge_raft::initial_log::decode(&read_snapshot(&node, id).unwrap()).unwrap();
        assert_eq!(image.topics.by_id.len(), 3);

        commit(&store, &term, vec![topic_unit(3)]).await;
        assert!(!read_all(&node, end_offset).is_empty());
        let node = cluster.restart(1).await;
        until("all topics", || (node.metadata_log().image().topics.by_id.len() == 4).then_some(())).await;
        cluster.kill(1).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_snapshot_is_not_served_and_is_written_again() {
    let cluster = Cluster::start(&[1]).await;
    cluster.elect_and_commit(0).await;
    let node = cluster.node(1);
    let id = cluster.take_snapshot(1).await;
    let intact = read_snapshot(&node, id).unwrap();
    flip_bit(&file(&cluster, 1, "checkpoint"), intact.len() / 2);
    assert_eq!(read_snapshot(&node, id), None);
    assert_eq!(until("the repair", || read_snapshot(&node, id)).await, intact);
}

/// The leader stopped, and could not start again.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_that_needs_a_damaged_snapshot_gets_a_new_one() {
    let cluster = Cluster::start(&[1, 2, 3]).await;
    let (leader_id, store, term) = cluster.elect_controller().await;
    cluster.converge().await;
    let lagging = leader_id % 3 + 1;
    cluster.kill(lagging).await;
    commit(&store, &term, vec![topic_unit(0)]).await;
    let leader = cluster.node(leader_id);
    cluster.take_snapshot(leader_id).await;
    flip_bit(&file(&cluster, leader_id, "checkpoint"), 100);
    cluster.start_node(lagging).await;
    cluster.converge().await;
    assert_eq!(leader.stopped(), None);
}

/// The CRC does not cover the leader epoch, and no later batch contradicts that of the last one.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_damaged_leader_epoch_in_the_last_batch_does_not_survive_a_restart() {
    let cluster = Cluster::start(&[1]).await;
    cluster.elect_and_commit(0).await;
    let intact = read_all(&cluster.node(1), 0);
    cluster.shutdown(1).await;
    flip_bit(&file(&cluster, 1, "log"), BatchIter::new(&intact).last().unwrap().unwrap().position + 13);
    let node = cluster.start_node(1).await;
    cluster.elect_controller().await;
    assert!(read_all(&node, 0).starts_with(&intact));
}
