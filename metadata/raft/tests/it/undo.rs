//! Apache Kafka must find a snapshot after the records of an undo, because its controller exits when it replays them.

use std::fs;

use kedge_metadata_state::undo::zookeeper_connect_record;

use crate::support::{Cluster, commit, unit};

fn newest_snapshot(cluster: &Cluster, node_id: i32) -> Option<i64> {
    let files = fs::read_dir(cluster.node_dir(node_id).join("__cluster_metadata-0")).unwrap();
    let names = files.map(|entry| entry.unwrap().file_name().into_string().unwrap());
    names.filter(|name| name.ends_with(".checkpoint")).map(|name| name[..20].parse().unwrap()).max()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_released_voter_has_a_snapshot_after_the_undo() {
    for is_released_first in [true, false] {
        let cluster = Cluster::start(&[1, 2, 3]).await;
        let (leader, store, term) = cluster.elect_controller().await;
        let follower = cluster.node(leader % 3 + 1);
        commit(&store, &term, vec![unit(vec![zookeeper_connect_record(Some("zk:2181".to_owned()))])]).await;
        cluster.converge().await;
        if is_released_first {
            follower.release().await.unwrap();
        }
        let deletion = commit(&store, &term, vec![unit(vec![zookeeper_connect_record(None)])]).await[0];
        cluster.converge().await;
        if !is_released_first {
            follower.release().await.unwrap();
        }
        assert!(newest_snapshot(&cluster, follower.node_id()) > Some(deletion.0), "{is_released_first}");
    }
}
