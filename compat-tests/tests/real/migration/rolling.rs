//! `kedge rolling` with the hook driver, on clusters that no run has migrated. `long_systemd` has it after a migration.

#[cfg(feature = "long")]
mod long;

use std::{
    fs,
    os::unix::fs::{PermissionsExt as _, symlink},
    process::Command,
};

use kedge_harness::{
    Kedge, SOON,
    cluster::{node_id, wait_until_brokers_know_each_other},
    hooked::{Hooked, write_script},
    tools::run_tool,
    topics::create_in_sync,
    wait_for,
};
use kedge_real_parts::{KafkaConfig, KedgeProcess, TEST_CLUSTER_ID, TestSite};

/// The version that the nodes run at first.
const OLD_VERSION: &str = "0.2.9";

/// Starts the nodes on `bin/kedge`, which is this build with another version, and writes the inventory.
fn start(site: &TestSite, controllers: Vec<KafkaConfig>, brokers: Vec<KafkaConfig>) -> Hooked {
    let bootstrap = brokers.iter().map(KafkaConfig::bootstrap).collect::<Vec<_>>().join(",");
    let mut cluster = Hooked::new(site, &bootstrap);
    let (dir, binary) = (site.directory().display(), cluster.path("bin/kedge"));
    fs::create_dir(cluster.path("bin")).unwrap();
    let edit = format!("s/{} (commit/{OLD_VERSION} (commit/g", env!("CARGO_PKG_VERSION"));
    let mut sed = Command::new("sed");
    sed.env("LC_ALL", "C").arg(edit).arg(KedgeProcess::binary().unwrap()).stdout(fs::File::create(&binary).unwrap());
    assert!(sed.status().unwrap().success());
    drop(sed);
    fs::set_permissions(&binary, fs::Permissions::from_mode(0o755)).unwrap();
    for config in controllers.into_iter().chain(brokers) {
        let (id, config) = (node_id(&config), config.with("kedge.admin.listen", ""));
        if config.properties().get("process.roles").is_some() {
            Kedge::format(site, &config, TEST_CLUSTER_ID, &[]);
        }
        fs::copy(config.write().unwrap(), cluster.path(&format!("server {id}.properties"))).unwrap();
        let command =
            format!("cd '{dir}' && exec bin/kedge server 'server {id}.properties' --override num.io.threads=3");
        write_script(&cluster.path(&format!("nodes/{id}.sh")), &command);
        cluster.hook("start", id);
    }
    wait_until_brokers_know_each_other(&bootstrap);
    create_in_sync(&bootstrap, "orders", (4, bootstrap.split(',').count() as i16), &[]);
    cluster.write_inventory();
    cluster
}

/// Replaces the nodes' binary, as a package manager does.
fn install_new_version(cluster: &Hooked) {
    fs::remove_file(cluster.path("bin/kedge")).unwrap();
    symlink(KedgeProcess::binary().unwrap(), cluster.path("bin/kedge")).unwrap();
}

fn runs_old_version(cluster: &Hooked, id: i32) -> bool {
    let output = Command::new(format!("/proc/{}/exe", cluster.pid(id).unwrap())).arg("--version").output().unwrap();
    String::from_utf8(output.stdout).unwrap().contains(OLD_VERSION)
}

fn has_config(cluster: &Hooked, id: i32, setting: &str) -> bool {
    cluster.tool(&format!("configs --describe --all --broker {id}")).success().unwrap().contains(setting)
}

#[test]
fn a_single_node_is_reconfigured_and_upgraded_and_goes_back() {
    let site = TestSite::new("rolling").unwrap().at_levels_of_kafka_3();
    let cluster =
        start(&site, Vec::new(), vec![KafkaConfig::kraft_combined(&site, 1).unwrap().with("log.retention.hours", 200)]);
    let file = || fs::read_to_string(cluster.path("server 1.properties")).unwrap();
    let original = file();
    for (change, words) in [
        ("num.partitions=7", "--accept-downtime"),
        ("num.partitions=many", "num.partitions"),
        ("num.io.threads=4", "its command line overrides num.io.threads"),
        ("log.retention.ms=1000", "--accept-loss"),
        ("log.dirs=elsewhere", "it would lose the replicas"),
    ] {
        cluster.rolling(&format!("configure --set {change}"), 3, words);
    }
    assert_eq!((cluster.starts(1), file()), (0, original.clone()));
    cluster.append("server 1.properties", "log.retention.hours=1");
    cluster.rolling("restart --accept-downtime", 3, "log.retention.hours=1 instead of log.retention.hours=200");
    fs::write(cluster.path("server 1.properties"), &original).unwrap();

    // The next run has no cluster to ask.
    let change = "configure --set num.partitions=7 --accept-downtime --no-canary";
    let mut run = cluster.start_rolling(change);
    run.wait_for_log_line(&[r#""event":"stopping""#], SOON).unwrap();
    wait_for("the exit of the node", || cluster.pid(1).is_none() || cluster.starts(1) > 0);
    run.kill_hard();
    cluster.rolling(change, 0, "is complete");
    assert!(has_config(&cluster, 1, "num.partitions=7"));
    cluster.rolling(change, 0, "have these settings already");
    cluster.rolling("configure --back --accept-downtime --no-canary", 0, "is taken back");
    assert_eq!((cluster.starts(1), file()), (2, original));

    install_new_version(&cluster);
    cluster.rolling("restart --accept-downtime", 3, "Run kedge rolling upgrade first");
    cluster.rolling("upgrade --accept-downtime", 0, "is complete");
    assert!(!runs_old_version(&cluster, 1));
    assert_eq!(cluster.tool("topics --list").success().unwrap().trim(), "orders");
    run_tool(&site, &cluster.bootstrap, "features upgrade --feature transaction.version=1");
    cluster.rolling("upgrade --back --accept-downtime --no-canary", 3, "transaction.version has been raised to 1");
    run_tool(&site, &cluster.bootstrap, "features downgrade --feature transaction.version=0");
    cluster.rolling("upgrade --back --accept-downtime --no-canary", 0, "is taken back");
    assert!(runs_old_version(&cluster, 1) && has_config(&cluster, 1, "num.io.threads=3"));
}
