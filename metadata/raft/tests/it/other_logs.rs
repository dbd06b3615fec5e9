//! Two of three voters are formatted again.

use std::{
    collections::BTreeMap,
    fs,
    path::{Path, PathBuf},
    time::Duration,
};

use kedge_metadata_state::{
    MetadataLogId,
    records::{ConfigRecord, MetadataRecord},
};
use kedge_metadata_store::Unit;

use crate::support::{Cluster, commit, timeouts, topic_unit, unit, until};

fn id_unit(id: &str) -> Unit {
    unit(vec![MetadataRecord::Config(MetadataLogId::from(id).to_record()).into()])
}

fn several_elections() -> Duration {
    timeouts().silence * 3
}

/// A quorum whose log has an ID, one of its followers, and the other two voters.
async fn quorum() -> (Cluster, i32, [i32; 2]) {
    let cluster = Cluster::start(&[1, 2, 3]).await;
    let (leader, store, term) = cluster.elect_controller().await;
    commit(&store, &term, vec![id_unit("first"), topic_unit(0)]).await;
    cluster.converge().await;
    let follower = leader % 3 + 1;
    (cluster, follower, [leader, follower % 3 + 1])
}

async fn wipe(cluster: &Cluster, lost: [i32; 2]) {
    for node_id in lost {
        cluster.kill(node_id).await;
        cluster.wipe(node_id);
    }
}

/// The segments and snapshots of the metadata log.
fn files(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = fs::read_dir(dir.join("__cluster_metadata-0")).unwrap().map(|entry| entry.unwrap().path());
    let of_log = paths.filter(|path| path.file_name().unwrap().to_str().unwrap().starts_with('0'));
    of_log.map(|path| (path.clone(), fs::read(path).unwrap())).collect()
}

async fn the_survivor_and_the_new_quorum_leave_each_other_alone(is_passive: bool) {
    let (cluster, survivor, lost) = quorum().await;
    if is_passive {
        cluster.node(survivor).release().await.unwrap();
    }
    let epoch = cluster.node(survivor).status().epoch;
    cluster.kill(survivor).await;
    wipe(&cluster, lost).await;
    // In a lower epoch, the survivor would ignore the new leader anyway.
    let first = cluster.start_node(lost[0]).await;
    until("a higher epoch", || (first.status().epoch > epoch).then_some(())).await;
    cluster.start_node(lost[1]).await;
    let (leader, store, term) = cluster.elect_controller().await;
    commit(&store, &term, vec![id_unit("second")]).await;
    for number in 1..10 {
        commit(&store, &term, vec![topic_unit(number)]).await;
    }
    cluster.converge().await;
    let before = files(&cluster.node_dir(survivor));
    let node = cluster.start_node(survivor).await;
    assert_eq!(node.metadata_log().id(), Some("first".into()));
    tokio::time::sleep(several_elections()).await;

    assert!(!before.is_empty() && files(&cluster.node_dir(survivor)) == before);
    assert_eq!((node.stopped(), node.metadata_log().id()), (None, Some("first".into())));
    let voters = cluster.node(leader).metadata_log().describe_quorum().voters;
    assert_eq!(voters.iter().filter(|voter| voter.log_end_offset > 0).count(), 2, "{voters:?}");
    // The survivor's elections have not deposed the leader.
    commit(&store, &term, vec![topic_unit(10)]).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_refuses_another_log() {
    the_survivor_and_the_new_quorum_leave_each_other_alone(false).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_passive_voter_refuses_another_log() {
    the_survivor_and_the_new_quorum_leave_each_other_alone(true).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_empty_voter_that_has_heard_of_the_log_never_forms_a_quorum() {
    let (cluster, survivor, lost) = quorum().await;
    wipe(&cluster, lost).await;
    cluster.start_node(lost[0]).await;
    let file = cluster.node_dir(lost[0]).join("__cluster_metadata-0/kedge-newcomer");
    until("the survivor asks for its vote", || fs::read_to_string(&file).ok().filter(|it| it.contains("existing")))
        .await;
    cluster.kill(survivor).await;
    cluster.restart(lost[0]).await;
    cluster.start_node(lost[1]).await;
    tokio::time::sleep(several_elections()).await;
    assert!(cluster.running().iter().all(|node| node.next_offset() == 0));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_empty_voter_copies_a_log_that_had_another_id_before() {
    let cluster = Cluster::start(&[1, 2, 3]).await;
    let (leader, store, term) = cluster.elect_controller().await;
    let follower = leader % 3 + 1;
    commit(&store, &term, vec![id_unit("first")]).await;
    // More entries than one request carries.
    for number in 1..700 {
        commit(&store, &term, vec![topic_unit(number)]).await;
    }
    let deletion = ConfigRecord { value: None, ..MetadataLogId::from("").to_record() };
    commit(&store, &term, vec![unit(vec![MetadataRecord::Config(deletion).into()])]).await;
    cluster.converge().await;
    commit(&store, &term, vec![id_unit("second")]).await;
    cluster.converge().await;
    cluster.kill(follower).await;
    cluster.wipe(follower);
    let node = cluster.start_node(follower).await;
    cluster.converge().await;
    assert_eq!(node.metadata_log().id(), Some("second".into()));
}
