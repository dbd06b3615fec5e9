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
