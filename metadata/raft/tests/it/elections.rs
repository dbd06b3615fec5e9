//! How soon a quorum has a leader again, at Kafka's default time-outs.

use std::time::{Duration, Instant};

use kedge_raft::Timeouts;

use crate::support::{Cluster, commit, topic_unit, until};

/// An election takes at most three seconds, by the simulation in `src/elections.rs`. The rest is for a busy machine.
const WITHOUT_LEADER_MAX: Duration = Duration::from_secs(6);
const ROUNDS: usize = 10;
const CLUSTERS_AT_ONCE: usize = 5;

/// Three voters that start in the same instant, and whose leader dies as soon as there is one.
async fn time_without_leader() -> Duration {
    let cluster = Cluster::start_with(&[1, 2, 3], |config| config.timeouts = Timeouts::default()).await;
    let leader = cluster.leader().await.node_id();
    cluster.converge().await;
    let killed = Instant::now();
    cluster.network.isolate(leader);
    cluster.leader_but(&[leader]).await;
    killed.elapsed()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn fifty_dead_leaders_are_replaced_soon_each_time() {
    let mut times = Vec::new();
    for _ in 0..ROUNDS {
        let clusters: Vec<_> = (0..CLUSTERS_AT_ONCE).map(|_| tokio::spawn(time_without_leader())).collect();
        for cluster in clusters {
            times.push(cluster.await.expect("a leader"));
        }
    }
    times.sort_unstable();
    assert!(times[times.len() - 1] < WITHOUT_LEADER_MAX, "{times:?}");
}

/// Some megabytes that take much longer than a heartbeat, and longer than a leader may be silent.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_behind_a_slow_link_catches_up_and_deposes_nobody() {
    let cluster = Cluster::start(&[1, 2, 3]).await;
    let (leader, store, term) = cluster.elect_controller().await;
    let away = (1..=3).find(|node_id| *node_id != leader).expect("there are three");
    cluster.converge().await;
    cluster.kill(away).await;
    commit(&store, &term, vec![crate::support::large_unit("large", 3 << 20)]).await;
    commit(&store, &term, vec![topic_unit(1)]).await;
    cluster.network.narrow(1 << 20);
    cluster.start_node(away).await;
    until("the absent voter has all", || {
        let ends = [leader, away].map(|node_id| cluster.node(node_id).metadata_log().high_watermark());
        (ends[0] == ends[1]).then_some(())
    })
    .await;
    assert_eq!(cluster.node(leader).established_epoch(), Some(term.controller_epoch), "it led throughout");
}
