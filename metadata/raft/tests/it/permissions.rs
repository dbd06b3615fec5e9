//! The metadata log contains passwords, so only its owner may enter its directory.

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path};

use kedge_metadata_state::{
    Uuid,
    voters::{Voter, VoterEndpoint, VoterSet},
};
use kedge_raft::{RaftNodeConfig, config::METADATA_LOG_DIR, initial_log, initial_voters};

use crate::support::Cluster;

fn mode(metadata_log_dir: &Path) -> String {
    format!("{:o}", fs::metadata(metadata_log_dir.join(METADATA_LOG_DIR)).unwrap().permissions().mode() & 0o777)
}

#[tokio::test]
async fn a_starting_voter_creates_a_private_directory() {
    for voter_ids in [&[1][..], &[1, 2]] {
        let cluster = Cluster::start(voter_ids).await;
        assert_eq!(mode(&cluster.node_dir(1)), "700");
    }
}

#[test]
fn formatting_a_dynamic_quorum_creates_a_private_directory() {
    let dir = tempfile::tempdir().unwrap();
    let endpoint = VoterEndpoint { listener_name: "CONTROLLER".to_owned(), host: "host".to_owned(), port: 9093 };
    let voters = VoterSet::from_iter([Voter { id: 1, directory_id: Uuid::from_u128(500), endpoint }]);
    initial_voters::write(dir.path(), &voters, 1).unwrap();
    assert_eq!(mode(dir.path()), "700");
}

#[test]
fn an_offline_conversion_creates_a_private_directory() {
    let dir = tempfile::tempdir().unwrap();
    initial_log::create(&RaftNodeConfig::new(1, [1], dir.path(), "cluster"), b"snapshot", 1).unwrap();
    assert_eq!(mode(dir.path()), "700");
}
