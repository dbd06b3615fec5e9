//! The route `apache`. `compat-tests/hosts/plugins.py` has it with plugins and security.

use std::{thread::sleep, time::Duration};

use kedge_harness::{
    cluster::CHROOT,
    topics::{PartitionLine, all_in_sync, describe, topic_id},
};
use kedge_protocol::split_mix::Random;
use kedge_real_parts::{KafkaConfig, ZooKeeperVersion, eventually};

use super::{apache_cluster::Brokers, *};

const CONTROLLERS: [i32; 3] = [3001, 3002, 3003];
const TO_KRAFT: &str = "--accept-downtime --approve other-brokers,last-broker,kraft-brokers";

fn start(n_brokers: i32, voters: &[i32], options: &str) -> (Hooked, ZooKeeperEnsemble, Load) {
    let brokers = Brokers::new(ClassPath::Kafka3_9_2, n_brokers);
    let options = format!("--route apache --from first.properties {options}");
    let (cluster, zookeeper) = brokers.start_and_plan(ZooKeeperVersion::V3_9_5, voters, &options);
    let mut load = Load::start(&cluster.site, &cluster.bootstrap, "orders", 1, 20);
    load.wait_for_more(20, SOON);
    (cluster, zookeeper, load)
}

fn znode(zookeeper: &ZooKeeperEnsemble, path: &str) -> Option<String> {
    zookeeper.znode(&format!("{CHROOT}{path}")).unwrap()
}

fn number(text: &str, field: &str) -> i64 {
    serde_json::from_str::<Value>(text).unwrap()[field].as_i64().unwrap()
}

fn plant_difference(zookeeper: &ZooKeeperEnsemble) {
    let (path, data) =
        (format!("{CHROOT}/config/topics/orders"), r#"{"version":1,"config":{"segment.ms":"99999999"}}"#);
    // Apache Kafka's repair deletes the znode of a topic without configs.
    let verb = if zookeeper.znode(&path).unwrap().is_some() { "set" } else { "create" };
    zookeeper.shell(&[verb, &path, data]).unwrap().success().unwrap();
}

fn kill(cluster: &Hooked, id: i32) {
    if let Some(pid) = cluster.pid(id) {
        cluster.site.shell(&format!("kill -9 {pid} || true"), "").unwrap();
        wait_for("the exit of the node", || cluster.pid(id) != Some(pid));
    }
}

fn restart_active_controller(cluster: &Hooked, zookeeper: &ZooKeeperEnsemble) {
    let leader = number(&znode(zookeeper, "/controller").unwrap(), "brokerid") as i32;
    kill(cluster, leader);
    cluster.hook("start", leader);
}

fn assert_on_zookeeper(cluster: &Hooked, zookeeper: &ZooKeeperEnsemble, topic: &str) {
    assert_eq!(znode(zookeeper, "/migration"), None);
    assert_eq!(number(&znode(zookeeper, "/controller").unwrap(), "kraftControllerEpoch"), -1);
    for id in cluster.node_ids() {
        assert_eq!(cluster.command_line(id).contains("server "), id < CONTROLLERS[0], "node {id}");
    }
    create_on_the_wire(&cluster.bootstrap, topic, (1, 2), &[]).unwrap().unwrap();
    all_in_sync(&cluster.bootstrap);
}

#[test]
fn each_phase_is_taken_back_and_a_difference_stops_both_ways() {
    let (cluster, zookeeper, load) = start(2, &CONTROLLERS, "--to apache-4");
    let id = topic_id(&cluster.bootstrap, "orders");
    cluster.run("", 5, "--approve last-broker");
    cluster.run("--back", 0, "original program");
    assert_on_zookeeper(&cluster, &zookeeper, "before-the-copy");

    cluster.run("--approve last-broker", 5, "--approve kraft-brokers");
    create_on_the_wire(&cluster.bootstrap, "in-dual-write", (1, 2), &[]).unwrap().unwrap();
    plant_difference(&zookeeper);
    cluster.run("--back", 3, "The controllers run again");
    cluster.run("--until compare", 0, "verdict  equal");
    hooked::run_with_kills(|| cluster.start_run("--back"), 0);
    assert_on_zookeeper(&cluster, &zookeeper, "after-dual-write");

    cluster.run(TO_KRAFT, 5, "--approve finalize");
    // Every election raises the epoch with which Apache Kafka stamps the partitions' znodes.
    for _ in 0..3 {
        let leader = number(&znode(&zookeeper, "/controller").unwrap(), "brokerid") as i32;
        kill(&cluster, leader);
        wait_for("another leader", || {
            number(&znode(&zookeeper, "/controller").unwrap(), "brokerid") != i64::from(leader)
        });
        cluster.hook("start", leader);
    }
    let raft_epoch = number(&znode(&zookeeper, "/controller").unwrap(), "kraftControllerEpoch");
    cluster.run("--back", 0, "original program");
    assert!(znode(&zookeeper, "/controller_epoch").unwrap().parse::<i64>().unwrap() > raft_epoch);
    assert_on_zookeeper(&cluster, &zookeeper, "after-kraft-mode");
    assert_eq!(
        cluster
            .path("controllers/controller-3001")
            .read_dir()
            .unwrap()
            .flatten()
            .filter(|it| it.path().is_dir())
            .count(),
        3
    );

    cluster.run(TO_KRAFT, 5, "--approve finalize");
    plant_difference(&zookeeper);
    let starts = cluster.starts(3001);
    cluster.run("--approve finalize", 3, "orders segment.ms");
    assert_eq!(CONTROLLERS.map(|id| cluster.starts(id)), [starts; 3]);
    // As the message advises.
    restart_active_controller(&cluster, &zookeeper);
    wait_for("the repair", || !znode(&zookeeper, "/config/topics/orders").unwrap_or_default().contains("segment.ms"));
    cluster.run("--approve finalize,first-kafka-4", 5, "--approve other-kafka-4");
    cluster.run("--back", 3, "ends at the step finalize");
    assert!(cluster.node_ids().iter().all(|id| cluster.command_line(*id).contains("kraft-3.properties")));
    cluster.run("--approve first-kafka-4,other-kafka-4,upgrade-features", 0, "The migration is complete");
    cluster.assert_on_apache_4();
    assert_eq!(topic_id(&cluster.bootstrap, "orders"), id);
    assert!(cluster.tool("topics --list").stdout.contains("in-dual-write"));
    assert_migrated(&cluster, zookeeper);
    assert_nothing_is_lost(&cluster, load);
}

#[test]
fn controllers_that_cannot_reach_the_brokers_are_named_and_taken_back() {
    let (cluster, zookeeper, load) = start(2, &[3001], "");
    cluster
        .append("plan/controller-3001.properties", "listener.security.protocol.map=PLAINTEXT:SSL,CONTROLLER:PLAINTEXT");
    cluster.run("--accept-downtime --approve last-broker --wait-timeout 60", 3, "has not heard from the quorum");
    cluster.run("--back", 0, "original program");
    assert_on_zookeeper(&cluster, &zookeeper, "afterwards");
    assert_nothing_is_lost(&cluster, load);
}

#[test]
fn brokers_that_keep_running_can_change_their_isrs_after_a_rollback() {
    let change =
        |it: KafkaConfig| it.with("replica.lag.time.max.ms", 5000).with("zookeeper.session.timeout.ms", 40_000);
    let brokers = Brokers { change, ..Brokers::new(ClassPath::Kafka3_9_2, 2) };
    let (cluster, zookeeper) =
        brokers.start_and_plan(ZooKeeperVersion::V3_9_5, &[3001], "--route apache --from first.properties");
    let mut load = Load::start(&cluster.site, &cluster.bootstrap, "orders", 1, 20);
    cluster.run("--accept-downtime --approve last-broker", 5, "--approve kraft-brokers");
    // As a repair by Apache Kafka does, this raises the znodes' versions above the partition epochs.
    for partition in 0..4 {
        let path = format!("{CHROOT}/brokers/topics/orders/partitions/{partition}/state");
        zookeeper.shell(&["set", &path, &zookeeper.znode(&path).unwrap().unwrap()]).unwrap().success().unwrap();
    }
    cluster.run("--back --until format-controllers", 0, "");
    load.wait_for_more(20, SOON);

    // The frozen broker keeps its session, so only a leader can remove it from an ISR.
    let controller = number(&znode(&zookeeper, "/controller").unwrap(), "brokerid") as i32;
    let address = cluster.bootstrap.split(',').nth(controller as usize - 1).unwrap();
    let pid = cluster.pid(3 - controller).unwrap();
    cluster.site.shell(&format!("kill -STOP {pid}"), "").unwrap();
    let has_shrunk = |line: &PartitionLine| line.leader == Some(controller) && line.isr == [controller];
    let shrinks =
        || describe(address, "orders").and_then(|it| it.iter().any(has_shrunk).then_some(()).ok_or(format!("{it:?}")));
    eventually(Duration::from_secs(30), "smaller ISR", shrinks).unwrap();
    assert!(znode(&zookeeper, &format!("/brokers/ids/{}", 3 - controller)).is_some());
    cluster.site.shell(&format!("kill -CONT {pid}"), "").unwrap();
    all_in_sync(&cluster.bootstrap);
    assert_nothing_is_lost(&cluster, load);
}

/// Kills a random node or ZooKeeper, and starts it again after a while.
fn cause_fault(cluster: &Hooked, zookeeper: &mut ZooKeeperEnsemble, random: &mut Random) {
    let running: Vec<i32> = cluster.node_ids().into_iter().filter(|id| cluster.pid(*id).is_some()).collect();
    let victim = running.get(random.below(running.len() + 1)).copied();
    println!("killing {victim:?}");
    match victim {
        Some(id) => kill(cluster, id),
        None => zookeeper.kill_server(0),
    }
    sleep(Duration::from_secs(random.within(1..25)));
    match victim {
        Some(id) => drop(cluster.hook("start", id)),
        None => zookeeper.restart_server(0).unwrap(),
    }
}

/// Does what the last message of a paused run asks for.
fn follow_advice(cluster: &Hooked, zookeeper: &ZooKeeperEnsemble, message: &str) {
    if message.contains("Restart the active controller") && !message.contains("The controllers run again") {
        restart_active_controller(cluster, zookeeper);
    }
    // A broker exits if ZooKeeper still has the session of its killed process.
    for id in cluster.node_ids() {
        if ["is not running", "on 127.0.0.1 is DOWN"].iter().any(|text| message.contains(&format!(" {id} {text}"))) {
            sleep(Duration::from_secs(20));
            cluster.hook("start", id);
        }
    }
}

/// Kills the run and causes a fault soon after the run has printed each of `moments`. Each may pause it twice.
fn run_under_faults(
    (cluster, zookeeper, random): (&Hooked, &mut ZooKeeperEnsemble, &mut Random),
    options: &str,
    moments: &[&str],
) {
    let mut left = moments.iter().peekable();
    for _ in 0..=3 * moments.len() {
        let mut run = cluster.start_run(&format!("{options} --wait-timeout 120"));
        let log = run.log().to_owned();
        let status = eventually(hooked::RUN_TIME, "the next moment, or the end of the run", || {
            let is_due = left.peek().is_some_and(|moment| fs::read_to_string(&log).unwrap().contains(*moment));
            if is_due { Some(None) } else { run.exit_status().map(Some) }
        });
        let Some(status) = status.unwrap() else {
            println!("at {}", left.next().unwrap());
            sleep(Duration::from_millis(random.within(0..1_000)));
            run.kill_hard();
            cause_fault(cluster, zookeeper, random);
            continue;
        };
        let text = fs::read_to_string(log).unwrap();
        let end = text.lines().last().unwrap();
        println!("{options}: {end}");
        if status.success() {
            return assert_eq!(left.next(), None);
        }
        follow_advice(cluster, zookeeper, end);
    }
    panic!("the run does not end: {options}");
}

fn chaos(seed: u64) {
    let (cluster, mut zookeeper, load) = start(3, &CONTROLLERS, "");
    let mut random = Random::new(seed);
    let steps = ["other-brokers", "last-broker", "compare", "kraft-brokers"]
        .map(|step| format!(r#""event":"step","step":"{step}""#));
    let forward = format!("{TO_KRAFT} --until kraft-brokers");
    run_under_faults((&cluster, &mut zookeeper, &mut random), &forward, &steps.each_ref().map(String::as_str));
    let (stopping, starting) = (r#""event":"stopping""#, r#""event":"starting""#);
    if seed.is_multiple_of(2) {
        let moments = [starting, r#""event":"stopping","node_id":300"#, "apache release --execute"];
        run_under_faults((&cluster, &mut zookeeper, &mut random), "--back", &moments);
        assert_on_zookeeper(&cluster, &zookeeper, "afterwards");
    } else {
        run_under_faults((&cluster, &mut zookeeper, &mut random), "--approve finalize", &[stopping, starting]);
        assert_migrated(&cluster, zookeeper);
    }
    assert_nothing_is_lost(&cluster, load);
}

#[test]
fn chaos_1_finalizes() {
    chaos(1);
}

#[test]
fn chaos_2_goes_back() {
    chaos(2);
}

#[test]
fn chaos_4_goes_back() {
    chaos(4);
}
