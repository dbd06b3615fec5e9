//! Brokers whose process is seen to have ended before their session has.

use kedge_controller::brokers::{PresumedDead, broker_down, heartbeat, process_ended};

use crate::cluster::Cluster;

const PRESUMED_DEAD_MS: i64 = 36_000;

/// Whether it left, and who leads `t` and `single` then.
fn ended(cluster: &mut Cluster, dead: &mut PresumedDead, broker_epoch: i64) -> (bool, [i32; 2]) {
    let decided = cluster
        .quietly(|context, liveness| process_ended(context, liveness, dead, (1, broker_epoch), PRESUMED_DEAD_MS));
    (decided.response, leaders(cluster))
}

fn leaders(cluster: &Cluster) -> [i32; 2] {
    ["t", "single"].map(|name| cluster.partition(name, 0).leader)
}

fn with_topics(mut cluster: Cluster) -> (Cluster, PresumedDead) {
    cluster.create("t", &[&[1, 2]]);
    cluster.create("single", &[&[1]]);
    (cluster, PresumedDead::default())
}

#[test]
fn only_the_process_that_was_seen_leaves() {
    for cluster in [Cluster::kraft_with([1, 2]), Cluster::zookeeper_with([1, 2])] {
        let (mut cluster, mut dead) = with_topics(cluster);
        let broker_epoch = cluster.broker_epoch(1);
        assert_eq!(ended(&mut cluster, &mut dead, broker_epoch - 1), (false, [1, 1]));
        assert_eq!(ended(&mut cluster, &mut dead, broker_epoch), (true, [2, -1]));
        assert_eq!(ended(&mut cluster, &mut dead, broker_epoch), (false, [2, -1]));
    }
}

#[test]
fn a_live_broker_is_back_with_its_next_heartbeat() {
    let (mut cluster, mut dead) = with_topics(Cluster::kraft_with([1, 2]));
    let beat = cluster.heartbeat_request(1);
    ended(&mut cluster, &mut dead, beat.broker_epoch);
    cluster.quietly(|context, liveness| heartbeat(context, liveness, &beat));
    assert_eq!(leaders(&cluster), [2, 1]);
}

#[test]
fn a_broker_whose_znode_stays_counts_as_alive_again_later() {
    for (is_znode_gone, leader) in [(false, 1), (true, -1)] {
        let (mut cluster, mut dead) = with_topics(Cluster::zookeeper_with([1, 2]));
        ended(&mut cluster, &mut dead, 1_001);
        dead.settle(1, 1_000);
        cluster.now_ms += PRESUMED_DEAD_MS - 1;
        assert!(cluster.quietly(|context, _| dead.recall_one(context)).is_empty());
        if is_znode_gone {
            dead.settle(1, 1_001);
            assert!(cluster.quietly(|context, _| broker_down(context, 1, 1_001)).is_empty());
        }
        cluster.now_ms += 1;
        cluster.quietly(|context, _| dead.recall_one(context));
        assert_eq!(leaders(&cluster), [2, leader]);
    }
}
