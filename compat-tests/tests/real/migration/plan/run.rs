//! `kedge migrate run` with the hook driver. `long_systemd` tests the other drivers.

mod apache_cluster;
#[cfg(feature = "long")]
mod long;
#[cfg(feature = "long")]
mod long_apache_controllers;
#[cfg(feature = "long")]
mod long_upgrade;

use std::{fs, path::Path};

use kedge_harness::{
    SOON,
    hooked::{self, APPROVE_ALL, Hooked},
    load::Load,
    status::StatusCommand,
    topics::create_on_the_wire,
    wait_for,
};
use kedge_real_parts::{ClassPath, KedgeProcess, ZooKeeperEnsemble};
use serde_json::Value;

use self::apache_cluster::OVERRIDE;

/// Stops ZooKeeper, and uses the cluster.
fn assert_migrated(cluster: &Hooked, mut zookeeper: ZooKeeperEnsemble) {
    zookeeper.stop_all().unwrap();
    create_on_the_wire(&cluster.bootstrap, "afterwards", (1, 1), &[]).unwrap().unwrap();
    let configs = cluster.tool("configs --describe --all --broker 1").success().unwrap();
    assert!(configs.contains(OVERRIDE), "{configs}");
    cluster.run("--accept-downtime", 0, "The migration is complete");
}

fn assert_nothing_is_lost(cluster: &Hooked, mut load: Load) {
    load.wait_for_more(20, SOON);
    assert_eq!(load.stop_and_judge(SOON).faults, []);
    let report: Value = serde_json::from_slice(&fs::read(cluster.path("plan/run-report.json")).unwrap()).unwrap();
    let canary = &report["canary"];
    assert!(canary["read"].as_u64() > Some(0) && canary["lost"] == 0 && canary["duplicated"] == 0, "{canary}");
}

fn assert_mistakes_change_nothing(cluster: &Hooked) {
    let swapping_hook = cluster.path("swapping-hook");
    hooked::write_script(&swapping_hook, r#"exec "$(dirname "$0")/hook" "$1" $((3 - $2))"#);
    for (file, line, words) in [
        (
            "plan/inventory.properties",
            "node.2.kedge=/nowhere/kedge",
            "broker 2 on 127.0.0.1: cannot run /nowhere/kedge",
        ),
        ("plan/inventory.properties", &format!("hook={}", swapping_hook.display()), "this service is broker 2"),
        ("server 2.properties", "num.partitions=many", "num.partitions"),
        ("server 2.properties", "log.retention.minutes=5", "log.retention.minutes=5 instead of"),
    ] {
        let before = cluster.append(file, line);
        cluster.run("", 3, words);
        fs::write(cluster.path(file), before).unwrap();
    }
    assert_eq!([1, 2].map(|id| cluster.starts(id)), [0, 0]);
}

/// The operator names another file in the script of broker 2, and restarts it.
fn assert_a_corrected_script_is_kept(cluster: &Hooked) {
    let script = cluster.hook("status", 2).split_once("script=").unwrap().1.trim().to_owned();
    let files = Path::new(&script).with_file_name("files");
    fs::copy(files.join("migration.properties"), files.join("own.properties")).unwrap();
    fs::write(&script, fs::read_to_string(&script).unwrap().replace("migration.properties", "own.properties")).unwrap();
    cluster.hook("stop", 2);
    wait_for("the exit of broker 2", || cluster.pid(2).is_none());
    cluster.hook("start", 2);
    wait_for("the start of broker 2", || cluster.command_line(2).contains("own.properties"));
    cluster.run("", 0, "--approve clean-up");
    assert!(cluster.command_line(2).contains("own.properties"));
}

fn assert_features_are_raised_on_request(cluster: &Hooked) {
    let is_raised = || {
        let words = ["features", "--bootstrap-server", &cluster.bootstrap, "describe"];
        KedgeProcess::run(&cluster.site, words, SOON).unwrap().stdout.contains("FinalizedVersionLevel: 4.4-IV2")
    };
    cluster.run("--until raise-features", 5, "you cannot undo the migration");
    assert!(!is_raised());
    cluster.run("--approve raise-features", 0, "The migration is complete");
    assert!(is_raised());
}

#[test]
fn kafka_2_0_ends_on_kedge_after_one_broker_has_gone_back() {
    let (cluster, zookeeper) = apache_cluster::start(ClassPath::Kafka2_0_0, 2, &[1], "--to kedge");
    let original = fs::read(cluster.path("server 1.properties")).unwrap();
    KedgeProcess::run(&cluster.site, ["migrate", "run", "plan"], SOON).unwrap().success().unwrap();
    assert!(!cluster.path("run state").exists());
    assert_mistakes_change_nothing(&cluster);
    let status = StatusCommand::new(&cluster.site, "--plan plan");
    assert_eq!(status.wait_until_healthy()["nodes"][1]["version"], "2.0");

    let mut load = Load::start(&cluster.site, &cluster.bootstrap, "orders", 1, 50);
    load.wait_for_more(20, SOON);
    cluster.run("", 5, "--approve other-brokers");
    cluster.run("--back", 0, "original program");
    assert!([1, 2].iter().all(|id| cluster.command_line(*id).contains("kafka.Kafka\0server ")));
    cluster.run("--approve other-brokers", 5, "--approve finalize");
    cluster.run(APPROVE_ALL, 0, "The migration is complete");
    assert_eq!(status.wait_until_healthy()["migration"]["state"], "final");
    cluster.run("--back", 3, "ends at the step finalize");
    assert_eq!(cluster.starts(1) + cluster.starts(2), 4);
    assert_features_are_raised_on_request(&cluster);
    assert_a_corrected_script_is_kept(&cluster);
    cluster.run("--approve clean-up --accept-downtime", 0, "server 1.properties");
    assert_eq!(cluster.starts(1) + cluster.starts(2), 6);
    assert!(!cluster.tool("topics --list").success().unwrap().contains("canary"));
    assert!(!cluster.tool("configs --describe --entity-type brokers").success().unwrap().contains("kedge."));
    assert_eq!(fs::read(cluster.path("server 1.properties")).unwrap(), original);
    fs::remove_file(cluster.path("server 1.properties")).unwrap();
    assert_migrated(&cluster, zookeeper);
    assert_nothing_is_lost(&cluster, load);
}
