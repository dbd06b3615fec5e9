//! A directory whose metadata log Apache Kafka wrote: never cut, never cleaned, and taken over by a quorum of one voter.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    sync::Arc,
};

use kedge_metadata_state::{MetadataVersion, Record, records::*};
use kedge_metadata_store::MetadataStore;
use kedge_protocol::batch::BatchIter;
use kedge_raft::{
    RaftNode, RaftNodeConfig,
    entry::{EncodedUnit, EntryBuilder, MetadataEntry},
    in_process::InProcessNetwork,
};
use tempfile::TempDir;

use crate::support::{Cluster, commit, read_all, topic_unit};

const FIRST_SEGMENT: &str = "00000000000000000000.log";

/// What a combined node of Apache Kafka 3.9.2 left.
fn apache_files() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../state/tests/fixtures/apache-3.9.2")
}

/// A copy of them as `__cluster_metadata-0` below a new directory.
fn apache_directory() -> TempDir {
    let dir = TempDir::new().unwrap();
    copy_apache_files(dir.path(), "[{\"voterId\":1}]", 2);
    dir
}

fn copy_apache_files(dir: &Path, voters: &str, leader_epoch: i32) {
    let partition = dir.join("__cluster_metadata-0");
    fs::create_dir_all(&partition).unwrap();
    for file in fs::read_dir(apache_files()).unwrap().map(|file| file.unwrap().path()) {
        if file.extension().is_some_and(|extension| extension == "log" || extension == "checkpoint") {
            fs::copy(&file, partition.join(file.file_name().unwrap())).unwrap();
        }
    }
    write_quorum_state(&partition, voters, leader_epoch);
}

fn write_quorum_state(partition: &Path, voters: &str, leader_epoch: i32) {
    let rest = format!("\"votedId\":-1,\"appliedOffset\":0,\"currentVoters\":{voters},\"data_version\":0");
    let state = format!("{{\"clusterId\":\"\",\"leaderId\":1,\"leaderEpoch\":{leader_epoch},{rest}}}");
    fs::write(partition.join("quorum-state"), state).unwrap();
}

/// Goes on with a stopped node's log as an Apache controller would, in a new leader epoch, which is returned.
fn apache_appends(partition: &Path, batches: &[Vec<Record>]) -> i32 {
    let mut logs: Vec<PathBuf> =
        content(partition).into_keys().filter(|path| path.extension().is_some_and(|e| e == "log")).collect();
    logs.sort();
    let bytes: Vec<u8> = logs.iter().flat_map(|log| fs::read(log).unwrap()).collect();
    let last = BatchIter::new(&bytes).last().unwrap().unwrap().header;
    let (leader_epoch, mut offset) = (last.partition_leader_epoch + 1, last.next_offset());
    let mut appended = Vec::new();
    let mut append = |entry: MetadataEntry| {
        appended.extend_from_slice(&entry.batch);
        entry.end_offset()
    };
    offset = append(MetadataEntry::leader_change(leader_epoch, offset, 5, 1, &[1]));
    for records in batches {
        let mut builder = EntryBuilder::new(leader_epoch, offset, 6);
        builder.push(&EncodedUnit::new(MetadataVersion::LATEST, records).unwrap());
        offset = append(builder.build());
    }
    let mut log = fs::OpenOptions::new().append(true).open(logs.last().unwrap()).unwrap();
    std::io::Write::write_all(&mut log, &appended).unwrap();
    write_quorum_state(partition, "[{\"voterId\":1}]", leader_epoch);
    leader_epoch
}

/// Every file below a directory with its bytes.
pub(crate) fn content(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let mut files = BTreeMap::new();
    for path in fs::read_dir(dir).unwrap().map(|file| file.unwrap().path()) {
        if path.is_dir() {
            files.extend(content(&path));
        } else {
            files.insert(path.clone(), fs::read(&path).unwrap());
        }
    }
    files
}

async fn refusal(dir: &Path, voter_ids: &[i32]) -> String {
    let config = RaftNodeConfig::new(1, voter_ids.to_vec(), dir, "kedge-test-cluster");
    let started = RaftNode::start(config, InProcessNetwork::new(1).transport(1), Arc::new(|| 1)).await;
    started.err().expect("the start is refused").to_string()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_among_several_refuses_the_log_and_leaves_it_as_it_is() {
    let dir = apache_directory();
    let before = content(dir.path());
    assert_eq!(before.len(), 5);
    let problem = refusal(dir.path(), &[1, 2, 3]).await;
    assert!(content(dir.path()) == before, "something was changed");
    assert!(problem.starts_with(&dir.path().join("__cluster_metadata-0").display().to_string()), "{problem}");
    assert!(
        problem.contains("Apache Kafka wrote from offset 0") && problem.contains("Nothing was changed"),
        "{problem}"
    );
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_only_looks_like_a_quorum_of_one_is_refused() {
    for (voters, expected) in [("[{\"voterId\":1},{\"voterId\":2}]", "{1, 2}"), ("[{\"voterId\":3000}]", "{3000}")] {
        let dir = TempDir::new().unwrap();
        copy_apache_files(dir.path(), voters, 2);
        let before = content(dir.path());
        let problem = refusal(dir.path(), &[1]).await;
        assert!(problem.contains(&format!("quorum-state file lists the voters {expected}")), "{problem}");
        assert!(content(dir.path()) == before, "something was changed");
    }
}

/// Apache's log, a start of Kedge that is killed half-way, Kedge, Apache, and Kedge again: one history, whose leader epochs only grow.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_voter_goes_on_with_apaches_log_and_apache_with_its_own() {
    let cluster = Cluster::start(&[1]).await;
    cluster.shutdown(1).await;
    cluster.wipe(1);
    // Apache was in epoch 7 without having written anything in it.
    copy_apache_files(&cluster.node_dir(1), "[{\"voterId\":1}]", 7);
    let partition = cluster.node_dir(1).join("__cluster_metadata-0");
    let apaches = fs::read(partition.join(FIRST_SEGMENT)).unwrap();

    cluster.crash_points[&1].arm("snapshot.checkpoint-written", 0);
    let killed = RaftNode::start(cluster.config(1), cluster.network.transport(1), Arc::new(|| 1)).await;
    assert!(killed.is_err() && cluster.crash_points[&1].crashed());
    cluster.crash_points[&1].reset();
    assert!(fs::read(partition.join(FIRST_SEGMENT)).unwrap() == apaches, "as Apache left it");

    let node = cluster.start_node(1).await;
    let (_, store, term) = cluster.elect_controller().await;
    assert!(term.controller_epoch > 7, "{term:?}");
    let epoch = format!("\"leaderEpoch\":{},", term.controller_epoch);
    let is_noted = || fs::read_to_string(partition.join("quorum-state")).ok()?.contains(&epoch).then_some(());
    crate::support::until("quorum-state, which Apache counts on from", is_noted).await;
    assert!(read_all(&node, 0).starts_with(&apaches), "observers go on where they were");
    let (image, _, _) = store.load().await.unwrap();
    assert!(image.topics.get("orders").is_some(), "{:?}", image.topics);
    commit(&store, &term, vec![topic_unit(1)]).await;

    // Killed, so that the last state was not stored. Apache Kafka runs next, and ends inside a transaction.
    cluster.kill(1).await;
    let topic = |name: &str, number| -> Record {
        MetadataRecord::Topic(TopicRecord { name: name.to_owned(), topic_id: crate::support::topic_id(number) }).into()
    };
    let begin = MetadataRecord::BeginTransaction(BeginTransactionRecord { name: None });
    let leader_epoch = apache_appends(&partition, &[vec![topic("apaches", 2)], vec![begin.into(), topic("half", 3)]]);
    assert!(leader_epoch > term.controller_epoch);
    for restart in ["after Apache", "on its own log"] {
        cluster.start_node(1).await;
        let (_, store, again) = cluster.elect_controller().await;
        assert!(again.controller_epoch > leader_epoch, "{again:?}");
        let (image, _, _) = store.load().await.unwrap();
        for (name, is_there) in [("orders", true), ("topic-1", true), ("apaches", true), ("half", false)] {
            assert_eq!(image.topics.get(name).is_some(), is_there, "{name} {restart}");
        }
        commit(&store, &again, vec![topic_unit(10 + again.controller_epoch as u64)]).await;
        cluster.shutdown(1).await;
    }
}
