//! Controllers lose their disks, and are formatted again with their original commands.

use std::fs;

use super::{
    cluster::{BACKUP_OF_NODE, BROKER, Cluster, PREVIEW, RESET},
    wait_for_metadata,
};

const WILL_JOIN: &str = "will not form a new quorum";
const LEADS: &str = "leader of the metadata quorum";

#[test]
fn a_standalone_controller_does_not_take_over_the_broker() {
    let mut cluster = Cluster::start(true);
    cluster.wipe(&[1]);
    cluster.start_node(1);
    cluster.start_node(BROKER);
    cluster.assert_has_all_records();
    assert!(cluster.has_logged(1, WILL_JOIN) && !cluster.has_logged(1, LEADS));

    // Now it has nobody to ask. The broker refuses its log, both while it runs and when it starts.
    cluster.kill(&[2, 3]);
    cluster.wipe(&[1]);
    cluster.start_node(1);
    cluster.wait_for(BROKER, "not following controller 1");
    cluster.spawn(BROKER);
    cluster.wait_for(BROKER, "not following controller 1");
    cluster.start_node(2);
    cluster.start_node(3);
    assert_eq!(cluster.nodes.remove(&1).unwrap().exit_code(), Some(1));
    assert!(cluster.has_logged(1, "has formed a second quorum"));
    cluster.wait_for(BROKER, "Kafka Server started");
    cluster.assert_has_all_records();
}

#[test]
fn two_empty_voters_do_not_replace_the_log_of_the_third() {
    let mut cluster = Cluster::start(false);
    wait_for_metadata(&cluster.path(3, "data"), "after-0");
    cluster.kill(&[3]);
    cluster.wipe(&[1, 2]);
    cluster.start_node(1);
    cluster.start_node(2);
    cluster.wait_for(BROKER, "the quorum has another metadata log");
    cluster.start_node(3);
    cluster.wait_for(3, "One of them was formatted again");
    cluster.spawn(BROKER);
    cluster.wait_for(BROKER, "the quorum has another metadata log");
    // As in the first start after an upgrade.
    fs::remove_file(cluster.path(BROKER, "data").join("kedge-metadata-log-id")).unwrap();
    cluster.spawn(BROKER);
    cluster.wait_for(BROKER, "nor any of its topics");

    cluster.kill(&[3]);
    assert!(cluster.try_documented(3, RESET, "").unwrap_err().contains("has the original metadata log"));
    cluster.kill(&[BROKER]);
    cluster.documented(BROKER, BACKUP_OF_NODE);
    cluster.try_documented(3, PREVIEW, "--from node.backup --execute --cluster $CLUSTER").unwrap();
    cluster.start_node(3);
    cluster.spawn(BROKER);
    cluster.kill(&[1, 2]);
    for node_id in [1, 2] {
        cluster.documented(node_id, RESET);
        cluster.start_node(node_id);
        assert!(cluster.has_logged(node_id, WILL_JOIN));
    }
    cluster.wait_for(3, LEADS);
    cluster.wait_for(BROKER, "Kafka Server started");
    cluster.assert_has_all_records();
}
