//! A running voter finds damage in files that nobody reads, and replaces them before its next start needs them.

use std::{
    fs,
    os::unix::fs::FileExt as _,
    path::{Path, PathBuf},
    time::Duration,
};

use kedge_raft::{RaftNode, ScrubStatus, config::METADATA_LOG_DIR};

use crate::support::{Cluster, commit, topic_unit, until};

/// The last file of the voter whose name ends like this.
fn file(cluster: &Cluster, ending: &str) -> PathBuf {
    let dir = cluster.node_dir(1).join(METADATA_LOG_DIR);
    let entries = fs::read_dir(&dir).unwrap().chain(fs::read_dir(dir.join("kedge-raft")).unwrap());
    entries.map(|entry| entry.unwrap().path()).filter(|path| path.to_str().unwrap().ends_with(ending)).max().unwrap()
}

fn flip_bit(path: &Path) {
    let content = fs::read(path).unwrap();
    let position = content.len() / 2;
    fs::File::options()
        .write(true)
        .open(path)
        .unwrap()
        .write_all_at(&[content[position] ^ 2], position as u64)
        .unwrap();
}

fn cut(path: &Path) {
    fs::File::options().write(true).open(path).unwrap().set_len(20).unwrap();
}

fn delete(path: &Path) {
    fs::remove_file(path).unwrap();
}

async fn scrub(node: &RaftNode) -> ScrubStatus {
    node.scrubs().request();
    until("the scrub", || Some(node.scrubs().status()).filter(|status| !status.is_pending())).await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_damaged_file_is_replaced_and_the_voter_starts_again_with_all_metadata() {
    let faults = [("flipped", flip_bit as fn(&Path)), ("cut", cut), ("deleted", delete)];
    for ending in [".wal", ".log", ".checkpoint", ".kedge", "kedge-applied"] {
        for (name, fault) in faults {
            let case = format!("{ending} {name}");
            let cluster = Cluster::start(&[1]).await;
            let (_, store, term) = cluster.elect_controller().await;
            commit(&store, &term, vec![topic_unit(0)]).await;
            cluster.take_snapshot(1).await;
            commit(&store, &term, vec![topic_unit(1)]).await;
            let node = cluster.node(1);
            let status = scrub(&node).await;
            assert!(status.size_bytes > 0 && status.repaired_count == 0 && status.damage.is_empty(), "{status:?}");

            fault(&file(&cluster, ending));
            let status = scrub(&node).await;
            assert_eq!((status.repaired_count, status.damage), (1, vec![]), "{case}");
            commit(&store, &term, vec![topic_unit(2)]).await;
            let node = cluster.restart(1).await;
            until(&case, || (node.metadata_log().image().topics.by_id.len() == 3).then_some(())).await;
            cluster.kill(1).await;
        }
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_scrub_runs_by_itself_and_reports_what_it_cannot_repair() {
    let cluster = Cluster::start_with(&[1], |config| config.scrub_interval = Some(Duration::from_secs(1))).await;
    let (_, store, term) = cluster.elect_controller().await;
    commit(&store, &term, vec![topic_unit(0)]).await;
    let (node, segment) = (cluster.node(1), file(&cluster, ".wal"));
    // The next segment cannot be written while a directory has the name of its temporary file.
    let obstacle = segment.with_file_name("00000000000000000002.wal.tmp");
    fs::create_dir(&obstacle).unwrap();
    flip_bit(&segment);
    let damage = until("the report", || node.scrubs().status().damage.pop()).await;
    assert_eq!(damage.path, segment);
    commit(&store, &term, vec![topic_unit(1)]).await;

    fs::remove_dir(&obstacle).unwrap();
    until("the repair", || node.scrubs().status().damage.is_empty().then_some(())).await;
    let node = cluster.restart(1).await;
    until("both topics", || (node.metadata_log().image().topics.by_id.len() == 2).then_some(())).await;
}
