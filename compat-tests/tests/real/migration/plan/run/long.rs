//! Every route goes forward, back and to Apache Kafka 4, and runs are killed and disturbed.

use std::{
    collections::BTreeSet,
    thread::sleep,
    time::{Duration, Instant},
};

use kedge_harness::wait_for;
use kedge_real_parts::ManagedProcess;

use super::{hooked::RUN_TIME, *};

fn start_run(cluster: &Hooked, options: &str) -> ManagedProcess {
    // Each process appends to this log.
    fs::write(cluster.site.log_file("run"), "").unwrap();
    KedgeProcess::start(
        &cluster.site,
        "run",
        cluster.run_arguments(&format!("--json {options}")),
        cluster.site.directory(),
    )
    .unwrap()
}

/// Kills the run at each event that no earlier run has reached, and repeats it. An event precedes and follows every action.
fn run_with_kills(cluster: &Hooked, options: &str, exit_code: i32) {
    let mut seen = BTreeSet::new();
    loop {
        let mut run = start_run(cluster, options);
        let began = Instant::now();
        loop {
            let status = run.exit_status();
            let text = fs::read_to_string(run.log()).unwrap();
            if let Some(status) = status {
                println!("{options}: killed at {} events", seen.len());
                return assert_eq!(status.code(), Some(exit_code), "{text}");
            }
            assert!(began.elapsed() < RUN_TIME, "{text}");
            let count = seen.len();
            let mut place = [Value::Null, Value::Null];
            for event in text.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()) {
                for (known, key) in
                    place.iter_mut().zip(["step", "node_id"]).filter(|(_, key)| event.get(key).is_some())
                {
                    *known = event[key].clone();
                }
                assert!(event["event"] != "end" || event["exit_code"] == exit_code, "{text}");
                seen.insert(format!("{place:?} {} {}", event["event"], event["command"]));
            }
            if seen.len() > count {
                break run.kill_hard();
            }
            sleep(Duration::from_millis(2));
        }
    }
}

fn assert_on_apache_4(cluster: &mut Hooked, ids: &[i32]) {
    assert!(ids.iter().all(|id| cluster.command_line(*id).contains("4.4.0")));
    assert_migrated(cluster);
}

fn assert_original(cluster: &Hooked, brokers: &[i32], controllers: &[i32]) {
    assert!(brokers.iter().all(|id| cluster.command_line(*id).contains("kafka.Kafka\0server ")));
    assert!(controllers.iter().all(|id| cluster.pid(*id).is_none()));
}

#[test]
fn the_route_combined_survives_a_kill_at_every_event() {
    let mut cluster = Hooked::start(ClassPath::Kafka3_9_2, 3, &[1, 2, 3], "--route combined");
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
    assert_on_apache_4(&mut cluster, &[1, 2, 3]);
    assert_nothing_is_lost(&cluster, load);
}

#[test]
fn the_route_apache_brokers_goes_back_from_kraft_mode() {
    let controllers = [3001, 3002, 3003];
    let mut cluster = Hooked::start(ClassPath::Kafka3_9_2, 2, &controllers, "");
    let load = Load::start(&cluster.site, &cluster.bootstrap, "orders", 1, 20);
    cluster.run("--approve other-brokers,kraft-brokers", 5, "--approve finalize");
    cluster.run("--back", 0, "original program");
    assert_original(&cluster, &[1, 2], &controllers);
    cluster.run(APPROVE_ALL, 0, "The migration is complete");
    assert_on_apache_4(&mut cluster, &[1, 2, 3001, 3002, 3003]);
    assert_nothing_is_lost(&cluster, load);
}

#[test]
fn the_route_kedge_meets_a_second_run_a_slow_stop_and_a_failed_broker() {
    let mut cluster = Hooked::start(ClassPath::Kafka0_11_0_3, 2, &[3001], "--route kedge");
    let load = Load::start(&cluster.site, &cluster.bootstrap, "orders", 1, 20);
    cluster.run("", 3, "--accept-downtime");

    // This hook ignores the request to stop.
    let slow_hook = cluster.path("slow-hook");
    hooked::write_script(&slow_hook, r#"[ "$1" = stop ] || exec "$(dirname "$0")/hook" "$@""#);
    let inventory = cluster.append("plan/inventory.properties", &format!("hook={}", slow_hook.display()));
    let pids = [1, 2].map(|id| cluster.pid(id));
    let mut first = start_run(&cluster, "--accept-downtime --wait-timeout 20");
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
    assert_on_apache_4(&mut cluster, &[1, 2, 3001]);
    assert_nothing_is_lost(&cluster, load);
}

#[test]
fn the_offline_route_survives_a_kill_at_every_event() {
    let mut cluster = Hooked::start(ClassPath::Kafka2_0_0, 2, &[1, 2, 3001], "--route offline");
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
    assert_on_apache_4(&mut cluster, &[1, 2, 3001]);
    assert_eq!(load.judge_log(&cluster.bootstrap, SOON).faults, []);
}
