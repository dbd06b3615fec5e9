//! What a migration needs of the quorum: a sidecar that survives snapshots and restarts, a copy that is applied as a whole or not at all,
//! and a leader that can confirm that it still leads.

use kedge_metadata_state::{
    Record, SidecarRecord,
    records::*,
    sidecar::{MigrationFacts, MigrationPhase},
};

use crate::support::*;

fn facts(generation: u32, phase: MigrationPhase) -> Record {
    SidecarRecord::Migration(MigrationFacts {
        migration_zk_version: Some(7),
        successor: Some(2),
        holding: Some("a reason".to_owned()),
        without_brokers: vec![9],
        ..MigrationFacts::new(generation, phase)
    })
    .into()
}

fn begin() -> Record {
    MetadataRecord::BeginTransaction(BeginTransactionRecord { name: Some("ZK Migration".to_owned()) }).into()
}

/// A voter that started last may not have heard the leader yet, and would not vote for its successor.
async fn wait_until_all_can_vote(cluster: &Cluster) {
    until("no newcomer", || cluster.running().iter().all(|node| !node.status().is_newcomer).then_some(())).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn facts_outlive_snapshots_and_restarts() {
    let cluster = Cluster::start(&[1, 2, 3]).await;
    let (leader, store, term) = cluster.elect_controller().await;
    let positions = commit(&store, &term, vec![unit(vec![facts(1, MigrationPhase::Joining)])]).await;
    let before = positions[0].0;
    let positions = commit(&store, &term, vec![unit(vec![facts(1, MigrationPhase::Copying)])]).await;
    assert_eq!(positions[0].0, before + 1, "facts alone take one offset, so that everybody hears of them");
    let expected = image_of(&store).await.sidecar.clone();
    assert_eq!(expected.migration.as_ref().map(|facts| facts.phase), Some(MigrationPhase::Copying));
    cluster.node(leader).trigger_snapshot().await.unwrap();
    eventually("the snapshot", async || cluster.node(leader).metadata_log().latest_snapshot_id()).await;
    cluster.converge().await;
    for node_id in [1, 2, 3] {
        // The last one killed may not have a majority to come back to: one after the other.
        cluster.restart(node_id).await;
        cluster.converge().await;
    }
    for node_id in [1, 2, 3] {
        assert_eq!(cluster.node(node_id).metadata_log().image().sidecar, expected, "node {node_id}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_that_breaks_off_leaves_nothing() {
    let cluster = Cluster::start(&[1, 2, 3]).await;
    let (leader, store, term) = cluster.elect_controller().await;
    commit(&store, &term, vec![topic_unit(1), unit(vec![facts(1, MigrationPhase::Copying)])]).await;
    let agreed = image_of(&store).await;
    let mut first = vec![begin()];
    first.extend(topic_unit(2).records);
    commit(&store, &term, vec![unit(first)]).await;
    let mut second = topic_unit(3).records;
    second.push(facts(1, MigrationPhase::Dual));
    commit(&store, &term, vec![unit(second)]).await;
    assert_eq!(image_of(&store).await, agreed, "nothing of an open transaction is shown");
    wait_until_all_can_vote(&cluster).await;
    cluster.kill(leader).await;
    let (next, store, term) = cluster.elect_controller().await;
    assert_ne!(next, leader);
    let image = image_of(&store).await;
    assert_eq!((&image.topics, &image.sidecar), (&agreed.topics, &agreed.sidecar));
    // The transaction was closed, so the next copy can begin.
    let mut whole = vec![begin()];
    whole.extend(topic_unit(4).records);
    whole.push(facts(1, MigrationPhase::Dual));
    whole.push(MetadataRecord::EndTransaction(EndTransactionRecord {}).into());
    commit(&store, &term, vec![unit(whole)]).await;
    let image = image_of(&store).await;
    assert_eq!(image.topics.by_id.len(), 2);
    assert_eq!(image.sidecar.migration.as_ref().map(|facts| facts.phase), Some(MigrationPhase::Dual));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_leader_with_a_majority_confirms_that_it_leads() {
    let cluster = Cluster::start(&[1, 2, 3]).await;
    let (leader, _, term) = cluster.elect_controller().await;
    let node = cluster.node(leader);
    assert!(node.confirm_leadership(term.controller_epoch).await);
    assert!(!node.confirm_leadership(term.controller_epoch - 1).await);
    let starts = node.metadata_log().leader_epochs();
    assert_eq!(starts.last().map(|(epoch, _)| *epoch), Some(term.controller_epoch));
    wait_until_all_can_vote(&cluster).await;
    cluster.network.isolate(leader);
    assert!(!node.confirm_leadership(term.controller_epoch).await, "it does not know yet that another may lead");
    let other = cluster.leader_but(&[leader]).await;
    let epoch = other.established_epoch().expect("it leads");
    assert!(other.confirm_leadership(epoch).await);
    cluster.network.heal();
    eventually("the old leader hears of it", async || node.established_epoch().is_none().then_some(())).await;
    assert!(!node.confirm_leadership(term.controller_epoch).await);
}
