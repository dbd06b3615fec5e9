//! Every route goes forward, back and to Apache Kafka 4, and runs are killed and disturbed.

use kedge_harness::{
    builder::{ClusterBuilder, Route},
    cluster::{Shape, node_id},
    hooked::RUN_TIME,
    topics::{create_in_sync, create_on_brokers},
    wait_for,
};
use kedge_real_parts::{Properties, TestSite};

use super::*;

fn run_with_kills(cluster: &Hooked, options: &str, exit_code: i32) {
    hooked::run_with_kills(|| cluster.start_run(options), exit_code);
}

fn assert_original(cluster: &Hooked, brokers: &[i32], controllers: &[i32]) {
    assert!(brokers.iter().all(|id| cluster.command_line(*id).contains("kafka.Kafka\0server ")));
    assert!(controllers.iter().all(|id| cluster.pid(*id).is_none()));
}

#[test]
fn the_route_combined_survives_a_kill_at_every_event() {
    let (cluster, zookeeper) = apache_cluster::start(ClassPath::Kafka3_9_2, 3, &[1, 2, 3], "--route combined");
    let load = Load::start(&cluster.site, &cluster.bootstrap, "orders", 1, 20);
    run_with_kills(&cluster, "--approve other-brokers --until migrate", 0);
    run_with_kills(&cluster, "--back", 0);
    assert_original(&cluster, &[1, 2, 3], &[]);
    cluster.run("--approve other-brokers", 5, "--approve finalize");
    run_with_kills(&cluster, "--approve finalize", 5);
    run_with_kills(&cluster, "--back", 3);
    assert!((1..=3).all(|id| cluster.command_line(id).contains("kedge\0server")));
    cluster.run("", 5, "--approve upgrade-features");
    run_with_kills(&cluster, APPROVE_ALL, 0);
    assert_eq!([1, 2, 3].map(|id| cluster.starts(id)), [6; 3]);
    let features =
        KedgeProcess::run(&cluster.site, ["features", "--bootstrap-server", &cluster.bootstrap, "describe"], SOON)
            .unwrap()
            .stdout;
    assert!(
        features.lines().any(|line| line.contains("transaction.version") && line.contains("FinalizedVersionLevel: 2")),
        "{features}"
    );
    cluster.assert_on_apache_4();
    assert_migrated(&cluster, zookeeper);
    assert_nothing_is_lost(&cluster, load);
}

#[test]
fn the_route_apache_brokers_goes_back_from_kraft_mode() {
    let controllers = [3001, 3002, 3003];
    let (cluster, zookeeper) = apache_cluster::start(ClassPath::Kafka3_9_2, 2, &controllers, "");
    let load = Load::start(&cluster.site, &cluster.bootstrap, "orders", 1, 20);
    cluster.run("--approve other-brokers,kraft-brokers", 5, "--approve finalize");
    cluster.run("--back", 0, "original program");
    assert_original(&cluster, &[1, 2], &controllers);
    cluster.run(APPROVE_ALL, 0, "The migration is complete");
    cluster.assert_on_apache_4();
    assert_migrated(&cluster, zookeeper);
    assert_nothing_is_lost(&cluster, load);
}

#[test]
fn the_route_kedge_meets_a_second_run_a_slow_stop_and_a_failed_broker() {
    let (cluster, zookeeper) = apache_cluster::start(ClassPath::Kafka0_11_0_3, 2, &[3001], "--route kedge");
    let load = Load::start(&cluster.site, &cluster.bootstrap, "orders", 1, 20);
    cluster.run("", 3, "--accept-downtime");

    // This hook ignores the request to stop.
    let slow_hook = cluster.path("slow-hook");
    hooked::write_script(&slow_hook, r#"[ "$1" = stop ] || exec "$(dirname "$0")/hook" "$@""#);
    let inventory = cluster.append("plan/inventory.properties", &format!("hook={}", slow_hook.display()));
    let pids = [1, 2].map(|id| cluster.pid(id));
    let mut first = cluster.start_run("--accept-downtime --wait-timeout 20");
    first.wait_for_log_line(&["has not exited yet"], RUN_TIME).unwrap();
    cluster.run("--back --wait-timeout 2", 3, "another run");
    assert_eq!(first.wait_for_exit(SOON).unwrap().code(), Some(3));
    assert_eq!([1, 2].map(|id| cluster.pid(id)), pids);
    fs::write(cluster.path("plan/inventory.properties"), inventory).unwrap();

    cluster.run("--accept-downtime --approve other-brokers --until other-brokers", 0, "has stopped at");
    cluster.hook("stop", 2);
    wait_for("its exit", || cluster.pid(2).is_none());
    cluster.run("--accept-downtime", 3, "broker 2 is not running");
    cluster.hook("start", 2);
    kedge_harness::topics::all_in_sync(&cluster.bootstrap);
    cluster.run("--accept-downtime", 5, "--approve finalize");
    cluster.run("--back", 0, "original program");
    assert_original(&cluster, &[1, 2], &[3001]);
    cluster.run(&format!("--accept-downtime {APPROVE_ALL}"), 0, "The migration is complete");
    cluster.assert_on_apache_4();
    assert_migrated(&cluster, zookeeper);
    assert_nothing_is_lost(&cluster, load);
}

#[test]
fn the_offline_route_survives_a_kill_at_every_event() {
    let (cluster, zookeeper) = apache_cluster::start(ClassPath::Kafka2_0_0, 2, &[1, 2, 3001], "--route offline");
    let mut load = Load::start(&cluster.site, &cluster.bootstrap, "orders", 1, 100);
    load.wait_for_more(200, SOON);
    load.stop_producers(SOON);
    load.stop_groups(SOON);
    // The controller's host needs a copy of a broker's file.
    cluster.run("", 3, "unknown-1");
    fs::copy(cluster.path("server 1.properties"), cluster.path("unknown-1")).unwrap();
    run_with_kills(&cluster, "--approve stop-brokers,export", 5);
    run_with_kills(&cluster, "--back", 0);
    assert_original(&cluster, &[1, 2], &[3001]);
    cluster.run("--approve stop-brokers,export", 5, "--approve start-kraft");
    run_with_kills(&cluster, APPROVE_ALL, 0);
    cluster.run("--back", 3, "ends at the step start-kraft");
    assert_eq!([1, 2, 3001].map(|id| cluster.starts(id)), [2, 2, 1]);
    cluster.assert_on_apache_4();
    assert_migrated(&cluster, zookeeper);
    assert_eq!(load.judge_log(&cluster.bootstrap, SOON).faults, []);
}

/// The nodes that a run has stopped before it waited for any of them to be in sync.
fn restart_batches(cluster: &Hooked, options: &str) -> Vec<Vec<i64>> {
    let events: Vec<Value> = cluster.events(options).inspect(|event| println!("{event}")).collect();
    let stopped = |events: &[Value]| -> Vec<i64> {
        events.iter().filter(|it| it["event"] == "stopping").map(|it| it["node_id"].as_i64().unwrap()).collect()
    };
    events.split(|event| event["event"] == "ready").map(stopped).filter(|batch| !batch.is_empty()).collect()
}

/// Brokers 1 and 2 are in one rack. They restart twice, and share a partition only the second time. The canary must not add one.
#[test]
fn brokers_of_a_rack_restart_together_unless_they_share_a_partition() {
    let site = TestSite::new("by_rack").unwrap();
    let shape = Shape { n_zookeeper_servers: 1, n_controllers: 3, n_brokers: 4 };
    let properties = Properties::new().with("min.insync.replicas", 2).with("zookeeper.session.timeout.ms", 18_000);
    let builder = ClusterBuilder::new(&site, Route::None, shape)
        .properties(&properties)
        .without_migration_settings()
        .each_broker(|config| {
            let rack = ["a", "a", "b", "c"][node_id(&config) as usize - 1];
            config.with("broker.rack", rack)
        });
    let subject = builder.prepare();
    let mut cluster = Hooked::new(&site, &subject.cluster.bootstrap());
    cluster.install_apache(ClassPath::Kafka3_9_2);
    (1..).zip(&subject.cluster.brokers).for_each(|(id, broker)| cluster.adopt(id, &broker.process));
    // Each partition gets one replica in each rack.
    create_in_sync(&cluster.bootstrap, "orders", (8, 3), &[]);
    let mut load = Load::start(&site, &cluster.bootstrap, "orders", 1, 20);
    load.wait_for_more(20, SOON);
    cluster.plan(&subject.connect, (3001..).zip(subject.controllers.split(',')), "--route kedge");

    let options = "--by-rack --approve finalize --until replace-brokers";
    assert_eq!(restart_batches(&cluster, options), [vec![1, 2], vec![3], vec![4]]);
    create_on_brokers(&cluster.bootstrap, "shared", &[1, 2, 3], &[]);
    assert_eq!(restart_batches(&cluster, &format!("--back {options}")), [[1], [2], [3], [4]]);
    assert_eq!([1, 2, 3, 4].map(|id| cluster.starts(id)), [2; 4]);
    assert_nothing_is_lost(&cluster, load);
}

#[test]
fn the_upgrade_of_the_features_does_not_lower_min_insync_replicas() {
    let change = |config: kedge_real_parts::KafkaConfig| config.with("min.insync.replicas", 2);
    let brokers = apache_cluster::Brokers { change, ..apache_cluster::Brokers::new(ClassPath::Kafka3_9_2, 3) };
    let (cluster, _zookeeper) = brokers.start_and_plan(kedge_real_parts::ZooKeeperVersion::V3_9_5, &[3001], "");
    let is_enabled = |line: &str| line.contains("eligible.leader") && line.contains("FinalizedVersionLevel: 1");
    let describe = ["features", "--bootstrap-server", &cluster.bootstrap, "describe"];
    let has_elr =
        || KedgeProcess::run(&cluster.site, describe, SOON).unwrap().success().unwrap().lines().any(is_enabled);
    // The controller's file may have any value, and Apache Kafka would store that one.
    cluster.append("plan/controller-3001.properties", "min.insync.replicas=1");
    cluster.run("--accept-downtime --approve other-brokers,kraft-brokers,finalize", 5, "--approve upgrade-features");

    cluster.tool("configs --alter --broker 2 --add-config min.insync.replicas=3").success().unwrap();
    let is_set = || cluster.tool("configs --describe --broker 2").stdout.contains("min.insync.replicas=3");
    wait_for("the value on broker 2", is_set);
    cluster.run(
        &format!("--accept-downtime {APPROVE_ALL} --wait-timeout 10"),
        3,
        "is 2 on broker 1, 3, and 3 on broker 2",
    );
    assert!(!has_elr());
    cluster.tool("configs --alter --broker 2 --delete-config min.insync.replicas").success().unwrap();

    cluster.run(&format!("--accept-downtime {APPROVE_ALL}"), 0, "The migration is complete");
    wait_for("the feature", has_elr);
    for id in 1..=3 {
        let configs = cluster.tool(&format!("configs --describe --all --broker {id}")).stdout;
        assert!(configs.contains("  min.insync.replicas=2 "), "{configs}");
    }
}
