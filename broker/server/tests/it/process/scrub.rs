//! `kedge scrub` against running nodes.

use std::{fs, os::unix::fs::FileExt as _, path::Path};

use super::{
    cluster::{BROKER, CLUSTER_ID, Cluster},
    kedge, text,
};

fn flip_bit(path: &Path, position: usize) {
    let byte = fs::read(path).unwrap()[position] ^ 1;
    fs::File::options().write(true).open(path).unwrap().write_all_at(&[byte], position as u64).unwrap();
}

fn scrub(flags: &str) -> (bool, String) {
    let output = kedge(&Vec::from_iter(["scrub"].into_iter().chain(flags.split_whitespace())));
    (output.status.success(), text(&output.stdout) + &text(&output.stderr))
}

#[test]
fn a_loss_is_previewed_and_accepted_only_with_execute_and_the_cluster_id() {
    let cluster = Cluster::start(false);
    let segment = cluster.path(BROKER, "data").join("orders-0/00000000000000000000.log");
    flip_bit(&segment, 66);
    let damaged = fs::read(&segment).unwrap();
    let command = format!("--bootstrap-server {} --topic orders --partition 0 --accept-loss", cluster.address(BROKER));
    for (flags, expected) in [
        ("", "would be lost, if every other replica answers that it lacks them:\n  orders-0 on broker 4, offset"),
        ("", "keep a -delete or -stray log of this partition were asked too"),
        ("--execute", "--cluster <ID>"),
        ("--execute --cluster other", "--cluster is other, but this is cluster"),
    ] {
        let (has_succeeded, output) = scrub(&format!("{command} {flags}"));
        assert!(!has_succeeded && output.contains(expected), "{output}");
        assert!(fs::read(&segment).unwrap() == damaged, "{flags}");
    }
    let (has_succeeded, output) = scrub(&format!("{command} --execute --cluster {CLUSTER_ID}"));
    assert!(has_succeeded && output.contains("These damaged records are gone"), "{output}");
}

#[test]
fn a_controller_repairs_its_raft_log_on_request_and_starts_on_it() {
    let mut cluster = Cluster::start(false);
    (1..BROKER).for_each(|node_id| cluster.wait_for(node_id, "registered with the active controller"));
    cluster.assert_has_all_records();
    let segment = cluster.path(2, "data").join("__cluster_metadata-0/kedge-raft/00000000000000000001.wal");
    flip_bit(&segment, 200);
    let [suitable, unsuitable] = ["PLAINTEXT", "NO_SUCH_PROTOCOL"].map(|protocol| {
        let file = cluster.dir.path().join(protocol);
        fs::write(&file, format!("security.protocol={protocol}")).unwrap();
        file.display().to_string()
    });
    let command = format!("--bootstrap-controller {} --command-config {unsuitable}", cluster.address(2));
    let (has_succeeded, output) = scrub(&command);
    assert!(!has_succeeded && output.starts_with(&unsuitable), "{output}");
    let (has_succeeded, output) = scrub(&format!("{command} --controller-config {suitable}"));
    let repaired = Vec::from_iter(output.lines().filter(|line| line.ends_with("which its log names: 1.")));
    assert!(has_succeeded && repaired.len() == 1 && repaired[0].starts_with("Controller 2 "), "{output}");
    cluster.wait_for(2, "repaired a damaged metadata file");
    assert!(cluster.has_logged(2, segment.to_str().unwrap()));
    cluster.kill(&[1]);
    cluster.start_node(2);
    cluster.assert_has_all_records();
}
