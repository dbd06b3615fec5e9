//! A leader without a majority resigns. The exact times are tested in `src/check_quorum.rs`.

use kedge_metadata_store::{CommitError, Fence, FetchVerdict, MetadataFetch, MetadataStore};
use kedge_protocol::ErrorCode;

use crate::support::{Cluster, DEADLINE, topic_unit, until};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_isolated_leader_refuses_fetches_and_commits() {
    let cluster = Cluster::start(&[1, 2, 3]).await;
    let (leader_id, store, term) = cluster.elect_controller().await;
    let log = cluster.node(leader_id).metadata_log().clone();
    cluster.network.isolate(leader_id);
    until("the resignation", || log.leader_and_epoch().leader_id.is_none().then_some(())).await;
    let request = MetadataFetch {
        current_leader_epoch: term.controller_epoch,
        fetch_offset: 0,
        last_fetched_epoch: 0,
        max_wait_ms: 0,
    };
    assert_eq!(log.fetch_verdict(request).0, FetchVerdict::Error(ErrorCode::NOT_LEADER_OR_FOLLOWER));
    let refused = store.commit(Fence::ControllerTerm(&term), vec![topic_unit(1)]).await;
    assert!(matches!(refused, Err(CommitError::Fenced)), "{refused:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_whose_listener_is_blocked_is_replaced() {
    let cluster = Cluster::start(&[1, 2, 3]).await;
    let old = cluster.leader().await;
    cluster.converge().await;
    cluster.network.block_listener(old.node_id());
    cluster.leader_but(&[old.node_id()]).await;
    until("the resignation", || old.established_epoch().is_none().then_some(())).await;
    cluster.elect_and_commit(1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_quorum_recovers_when_a_voter_returns_to_a_resigned_leader() {
    let cluster = Cluster::start(&[1, 2]).await;
    let (leader_id, _, _) = cluster.elect_controller().await;
    let follower_id = 3 - leader_id;
    cluster.converge().await;
    cluster.kill(follower_id).await;
    until("the resignation", || cluster.node(leader_id).established_epoch().is_none().then_some(())).await;
    cluster.start_node(follower_id).await;
    cluster.elect_and_commit(1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_commit_in_progress_does_not_delay_the_resignation() {
    let cluster = Cluster::start_with(&[1, 2, 3], |config| config.timeouts.commit = DEADLINE * 10).await;
    let (leader_id, store, term) = cluster.elect_controller().await;
    cluster.network.isolate(leader_id);
    let given_up = async {
        store.commit(Fence::ControllerTerm(&term), vec![topic_unit(1)]).await.expect_err("there is no majority");
        store.resign(term).await;
    };
    tokio::time::timeout(DEADLINE, given_up).await.expect("neither call waits for the commit timeout");
}

/// Its heartbeats still reached the followers, which therefore never held an election.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_receives_nothing_is_replaced() {
    let cluster = Cluster::start(&[1, 2, 3]).await;
    let old = cluster.leader().await;
    cluster.converge().await;
    cluster.network.drop_inbound(old.node_id());
    cluster.leader_but(&[old.node_id()]).await;
    cluster.elect_and_commit(1).await;
}
