//! The commands of `docs/recovery.md`.

use std::{fs, os::unix::fs::PermissionsExt as _, path::Path};

use rustix::process::Signal;

use super::{
    cluster::{
        BACKUP, BACKUP_OF_NODE, BROKER, Cluster, DESCRIBE, FORMAT, PREVIEW, PREVIEW_FROM_FILES, PREVIEW_OF_SOURCE,
        RECOVER_FROM_FILES, RESET,
    },
    copy_dir, create_topic, kedge, produce, text, wait_for_metadata, wait_for_text,
};

fn assert_refused(cluster: &Cluster, node_id: usize, command: &str, reason: &str) {
    let output = cluster.try_documented(node_id, command, "").unwrap_err();
    assert!(output.contains(reason), "{output}");
}

fn assert_is_private(path: &Path) {
    assert_eq!(fs::metadata(path).unwrap().permissions().mode() & 0o777, 0o600);
}

fn read_text(path: &Path) -> String {
    String::from_utf8_lossy(&fs::read(path).unwrap_or_default()).into_owned()
}

/// Sets a plugin's password, and waits until the broker's copy has it, and so all earlier changes.
fn set_password(cluster: &Cluster, password: &str) {
    let config = format!("com.example.token={password}");
    cluster.run(&["configs", "--alter", "--entity-type", "brokers", "--entity-default", "--add-config", &config]);
    wait_for_text("the copy", password, || read_text(&cluster.path(BROKER, "data").join("kedge-metadata-copy")));
}

fn add_user(cluster: &Cluster, name: &str) {
    cluster.run(&["configs", "--alter", "--user", name, "--add-config", "SCRAM-SHA-512=[password=tiger]"]);
}

/// Starts the recovered controller 1 and two empty ones, and returns the text of a new backup.
fn start_recovered_quorum(cluster: &mut Cluster) -> String {
    (1..BROKER).for_each(|node_id| cluster.start_node(node_id));
    cluster.assert_has_all_records();
    let file = cluster.dir.path().join("metadata.backup");
    fs::remove_file(&file).unwrap();
    cluster.documented(1, BACKUP);
    read_text(&file)
}

#[test]
fn a_broker_sends_no_secrets_and_an_earlier_backup_supplies_them() {
    let mut cluster = Cluster::start(false);
    let back_up_broker = |cluster: &Cluster, name: &str| {
        let file = cluster.dir.path().join(name);
        let broker = cluster.address(BROKER);
        let output =
            kedge(&["metadata-quorum", "--bootstrap-server", &broker, "backup", "--out", file.to_str().unwrap()]);
        (output.status.success(), text(&output.stdout) + &text(&output.stderr), read_text(&file))
    };
    let (has_succeeded, output, content) = back_up_broker(&cluster, "complete.backup");
    assert!(
        has_succeeded && !output.contains("secrets") && content.starts_with("kedge-metadata-backup 1\n"),
        "{output}"
    );

    add_user(&cluster, "planted-user");
    set_password(&cluster, "planted-password");
    let (has_succeeded, output, content) = back_up_broker(&cluster, "partial.backup");
    assert!(!has_succeeded && content.contains("orders") && !content.contains("planted-"));
    assert!(output.contains("lacks the cluster's secrets (SCRAM credentials: 1, sensitive configs: 1)"), "{output}");

    // A backup from after this change ends later than the fetch that has brought the password.
    create_topic(&cluster.address(BROKER), "earlier", 1);
    assert!(!cluster.documented(1, BACKUP).contains("secrets"));
    cluster.assert_has_all_records();
    cluster.wipe(&[1, 2, 3]);
    cluster.format(1);
    let flags = "--from partial.backup --execute --cluster $CLUSTER";
    let refusal = cluster.try_documented(1, PREVIEW, flags).unwrap_err();
    assert!(refusal.contains("do not send its secrets"), "{refusal}");
    let output = cluster.try_documented(1, PREVIEW, &format!("--from metadata.backup {flags}")).unwrap();
    assert!(output.contains("Its secrets are taken from node") && output.contains("metadata.backup"), "{output}");
    let recovered = start_recovered_quorum(&mut cluster);
    assert!(recovered.contains("planted-user") && recovered.contains("planted-password"));
}

#[test]
fn a_former_password_and_a_deleted_user_do_not_come_back() {
    let mut cluster = Cluster::start(false);
    add_user(&cluster, "former-user");
    set_password(&cluster, "former-password");
    wait_for_metadata(&cluster.path(1, "data"), "former-password");
    cluster.documented(1, BACKUP);
    cluster.kill(&[1]);
    cluster.assert_has_all_records();
    // The number of secrets stays the same.
    cluster.run(&["configs", "--alter", "--user", "former-user", "--delete-config", "SCRAM-SHA-512"]);
    add_user(&cluster, "current-user");
    set_password(&cluster, "current-password");
    cluster.wipe(&[2, 3]);

    let refusal =
        cluster.try_documented(1, PREVIEW, "--from metadata.backup --execute --cluster $CLUSTER").unwrap_err();
    assert!(
        refusal.contains("on the host of broker 4,") && refusal.contains("backup --config FILE --out"),
        "{refusal}"
    );
    assert!(refusal.contains("Nothing was changed") && !refusal.contains("-password"), "{refusal}");
    cluster.documented(BROKER, BACKUP_OF_NODE);
    let output = cluster.documented(1, RECOVER_FROM_FILES);
    assert!(output.contains("Its secrets are taken from broker 4 in node.backup"), "{output}");
    let recovered = start_recovered_quorum(&mut cluster);
    assert!(recovered.contains("current-user") && recovered.contains("current-password"));
    assert!(!recovered.contains("former-"));
}

#[test]
fn a_static_quorum_is_recovered_under_a_running_broker_and_old_voters_stay_out() {
    let mut cluster = Cluster::start(false);
    assert_refused(&cluster, 1, PREVIEW, "is running");
    cluster.kill(&[1]);
    cluster.assert_has_all_records();
    assert_refused(&cluster, 1, PREVIEW, "has a leader");
    cluster.kill(&[3]);
    cluster.wipe(&[2]);
    assert_refused(&cluster, 1, RESET, "No other controller");
    let output = cluster.recover(1);
    assert!(output.contains("The newest metadata is that of broker 4") && !output.contains("retention"), "{output}");

    cluster.start_node(1);
    assert_refused(&cluster, 3, PREVIEW, "has been recovered already");
    cluster.start_node(3);
    cluster.wait_for(3, "reset-controller");
    cluster.start_node(2);
    cluster.assert_has_all_records();
    let old_voter_first = [3, 1].map(|node_id| cluster.address(node_id)).join(",");
    let described = kedge(&["metadata-quorum", "--bootstrap-controller", &old_voter_first, "describe", "--status"]);
    assert!(described.status.success(), "{described:?}");
    cluster.kill(&[3]);
    cluster.documented(3, RESET);
    cluster.start_node(3);
    cluster.wait_for(3, "has caught up with the leader");
    cluster.kill(&[1]);
    cluster.assert_has_all_records();
    assert!(cluster.documented(1, DESCRIBE).contains("LeaderId"));
}

#[test]
fn a_dynamic_quorum_is_recovered_only_once() {
    let mut cluster = Cluster::start(true);
    cluster.kill(&[2]);
    cluster.wipe(&[1, 3]);
    cluster.documented(1, FORMAT);
    cluster.recover(1);
    cluster.recover(2);
    cluster.recover(2);
    cluster.start_node(2);
    cluster.assert_has_all_records();
    // A leader that is slow to answer must not be taken for one that is down.
    cluster.nodes[&2].pause();
    cluster.spawn(1);
    cluster.wait_for(1, "to say whether it leads a quorum");
    cluster.nodes[&2].signal(Signal::CONT);
    assert_eq!(cluster.nodes.remove(&1).unwrap().exit_code(), Some(1));
    assert!(cluster.has_logged(1, "or was recovered too"));

    cluster.documented(1, RESET);
    for node_id in [1, 3] {
        cluster.start_node(node_id);
        cluster.wait_for(node_id, "has caught up with the leader");
        let file = cluster.path(node_id, "properties");
        cluster.run(&["metadata-quorum", "--command-config", file.to_str().unwrap(), "add-controller"]);
    }
    cluster.kill(&[2]);
    cluster.start_node(BROKER);
    cluster.assert_has_all_records();
}

#[test]
fn a_broker_refuses_restored_directories_and_its_copy_replaces_them() {
    let mut cluster = Cluster::start(false);
    cluster.documented(1, BACKUP);
    cluster.kill(&[1, 2, 3]);
    for node_id in 1..=3 {
        copy_dir(&cluster.path(node_id, "data"), &cluster.path(node_id, "old"));
        cluster.start_node(node_id);
    }
    create_topic(&cluster.address(BROKER), "newer", 50);
    let copy = cluster.path(BROKER, "data").join("kedge-metadata-copy");
    wait_for_text("the copy", "newer", || read_text(&copy));
    assert_is_private(&copy);
    cluster.kill(&[BROKER]);
    cluster.wipe(&[1, 2, 3]);
    for node_id in 1..=3 {
        fs::rename(cluster.path(node_id, "old"), cluster.path(node_id, "data")).unwrap();
        cluster.start_node(node_id);
    }
    cluster.spawn(BROKER);
    cluster.wait_for(BROKER, "lacks metadata that this broker has applied");
    // Until then, their log has nothing that the broker's lacks.
    (1..BROKER).for_each(|node_id| cluster.wait_for(node_id, "registered with the active controller"));

    cluster.kill(&[1, 2, 3, BROKER]);
    assert_refused(&cluster, 1, PREVIEW, "have not been heard from: [4]");
    cluster.documented(BROKER, BACKUP_OF_NODE);
    assert_refused(&cluster, 1, RECOVER_FROM_FILES, "--source node.backup: broker 4 in node.backup");
    let output = cluster.try_documented(1, PREVIEW_OF_SOURCE, "--execute --cluster $CLUSTER").unwrap();
    assert!(output.contains("--source, the metadata is that of broker 4") && !output.contains("retention"), "{output}");
    assert!(output.contains("That of controller 1 on this host is not used"), "{output}");
    cluster.start_node(1);
    cluster.documented(2, RESET);
    cluster.start_node(2);
    cluster.start_node(BROKER);
    cluster.assert_has_all_records();
    assert_eq!(cluster.run(&["get-offsets", "--topic", "newer"]).lines().count(), 50);
}

#[test]
fn the_copy_of_a_broker_that_was_down_does_not_bring_back_what_was_deleted() {
    let mut cluster = Cluster::start(false);
    create_topic(&cluster.address(BROKER), "deleted", 1);
    add_user(&cluster, "former-user");
    cluster.nodes.remove(&BROKER).unwrap().stop();
    cluster.documented(BROKER, BACKUP_OF_NODE);
    cluster.kill(&[1, 2, 3]);
    (1..=BROKER).for_each(|node_id| cluster.start_node(node_id));
    cluster.run(&["topics", "--delete", "--topic", "deleted"]);
    cluster.run(&["configs", "--alter", "--user", "former-user", "--delete-config", "SCRAM-SHA-512"]);
    set_password(&cluster, "current-password");
    cluster.documented(1, BACKUP);
    // The broker's file is from before these changes, as if it had been down since.
    cluster.kill(&[BROKER, 1, 2, 3]);

    let output = cluster.documented(1, PREVIEW_FROM_FILES);
    let choice = output.lines().find(|line| line.starts_with("The newest metadata is that of")).unwrap_or_default();
    assert!(choice.contains("controller 1") || choice.contains("metadata.backup"), "{output}");
    assert!(!output.contains("is not used") && !output.contains("deleted"), "{output}");
}

#[test]
fn an_old_backup_costs_no_records() {
    let mut cluster = Cluster::start(false);
    let set_retention =
        |cluster: &Cluster, value| cluster.run(&["configs", "--alter", "--topic", "orders", "--add-config", value]);
    set_retention(&cluster, "retention.ms=600000");
    cluster.documented(1, BACKUP);
    assert_refused(&cluster, 1, BACKUP, "it exists");
    set_retention(&cluster, "retention.ms=900000");
    create_topic(&cluster.address(BROKER), "newer", 1);
    assert!(produce(&cluster.address(BROKER), "newer", 7, 30_000));
    cluster.nodes.remove(&BROKER).unwrap().stop();
    fs::write(cluster.path(BROKER, "data").join("kedge-metadata-copy"), "damaged").unwrap();
    cluster.wipe(&[1, 2, 3]);
    cluster.format(1);
    assert!(cluster.documented(BROKER, BACKUP_OF_NODE).contains("Warning"));

    let file = cluster.dir.path().join("metadata.backup");
    assert_is_private(&file);
    let intact = fs::read(&file).unwrap();
    fs::write(&file, &intact[..intact.len() - 1]).unwrap();
    assert_refused(&cluster, 1, RECOVER_FROM_FILES, "the backup is damaged");
    fs::write(&file, intact).unwrap();
    assert!(cluster.documented(1, PREVIEW_FROM_FILES).contains("without their configs:\n  newer\n"));
    assert!(!cluster.path(1, "data").join("__cluster_metadata-0").exists());

    let output = cluster.documented(1, RECOVER_FROM_FILES);
    (1..=BROKER).for_each(|node_id| cluster.start_node(node_id));
    cluster.assert_has_all_records();
    assert!(produce(&cluster.address(BROKER), "newer", 7, 30_000));
    assert_eq!(cluster.run(&["get-offsets", "--topic", "newer"]), "newer:0:14\n");
    let configs = || cluster.run(&["configs", "--describe", "--topic", "orders"]);
    assert!(configs().contains(" retention.ms=-1 "));
    let restore = output.lines().find(|line| line.contains("--topic=orders ")).unwrap().replace('\'', "");
    cluster.run(&Vec::from_iter(["configs"].into_iter().chain(restore.split_whitespace().skip(4))));
    wait_for_text("the configs", " retention.ms=600000 ", configs);
}

#[test]
fn a_majority_of_old_voters_does_not_keep_a_leader() {
    let mut cluster = Cluster::start(true);
    cluster.kill(&[1, 2, 3]);
    cluster.recover(1);
    cluster.start_node(1);
    cluster.assert_has_all_records();
    cluster.spawn(2);
    cluster.spawn(3);
    for node_id in [2, 3] {
        cluster.wait_for(node_id, "has a later metadata log");
    }
    cluster.assert_has_all_records();
}
