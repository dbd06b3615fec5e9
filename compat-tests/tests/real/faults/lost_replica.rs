//! The last in-sync replica comes back without its records. Its partitions wait for the other replicas, and nothing is lost.

use std::fs;

use kedge_harness::{
    Kedge, SOON,
    cluster::{Cluster, Mode, Shape},
    load::Load,
    recovery::{PARTITIONS, TOPIC, assert_equal_replicas, assert_recovered, segment, start_load},
    topics::{all_in_sync, wait_for_partitions},
    wait_for,
};
use kedge_real_parts::{KedgeProcess, Properties, TEST_CLUSTER_ID, TestSite};

const SHAPE: Shape = Shape { n_zookeeper_servers: 1, n_controllers: 1, n_brokers: 3 };
const WAITING_FOR_2: &str = "kedge_server_partitions_waiting_for_broker{broker=\"2\"}";
const OFFLINE: &str = "kafka_controller_kafkacontroller_offlinepartitionscount";

/// Brokers 3 and 2 have stopped cleanly, so broker 1 is the last in-sync replica.
fn with_one_broker_left(name: &str, mode: Mode) -> (Cluster, Load) {
    let site = TestSite::new(name).unwrap();
    let mut cluster = Cluster::start(&site, mode, SHAPE, &Properties::new().with("min.insync.replicas", 2));
    let load = start_load(&cluster);
    cluster.brokers[1..].iter_mut().rev().for_each(Kedge::stop);
    wait_for_partitions(&cluster.brokers[0].bootstrap(), TOPIC, "an ISR of one", SOON, |it| it.isr == [1]);
    (cluster, load)
}

fn replace_disk(cluster: &mut Cluster) {
    let broker = &mut cluster.brokers[0];
    broker.lose_disks();
    if matches!(cluster.mode, Mode::KRaft) {
        Kedge::format(&cluster.site, &broker.config, TEST_CLUSTER_ID, &[]);
    }
}

/// After a clean shutdown, the last 4 KiB of each partition are zeros.
fn damage_logs(cluster: &mut Cluster) {
    let broker = &mut cluster.brokers[0];
    broker.stop();
    for path in (0..PARTITIONS).map(|partition| segment(&broker.config, TOPIC, partition).unwrap()) {
        let mut bytes = fs::read(&path).unwrap();
        bytes.iter_mut().rev().take(4_096).for_each(|byte| *byte = 0);
        fs::write(&path, bytes).unwrap();
    }
}

/// As the active controller counts them, which on ZooKeeper is the only running broker.
fn offline_partitions(cluster: &Cluster) -> f64 {
    let controller = if matches!(cluster.mode, Mode::ZooKeeper) { &cluster.brokers } else { &cluster.controllers };
    controller[0].metric(OFFLINE)
}

fn restart_and_wait_for_broker_2(cluster: &mut Cluster) {
    let broker = &mut cluster.brokers[0];
    broker.restart();
    wait_for("partitions that wait for broker 2", || {
        broker.metrics().contains(WAITING_FOR_2) && broker.metric(WAITING_FOR_2) >= f64::from(PARTITIONS)
    });
    assert!(broker.metric("kafka_server_replicamanager_underminisrpartitioncount") >= f64::from(PARTITIONS));
    broker.process.wait_for_log_line(&["waits for brokers", "orders-0", "2"], SOON).unwrap();
    wait_for("waiting partitions that count as offline", || offline_partitions(cluster) >= f64::from(PARTITIONS));
}

fn nothing_is_lost(name: &str, mode: Mode, lose_records: fn(&mut Cluster)) {
    let (mut cluster, mut load) = with_one_broker_left(name, mode);
    lose_records(&mut cluster);
    restart_and_wait_for_broker_2(&mut cluster);
    // Broker 3 left the ISR earlier, so it is not needed. On ZooKeeper, only a new controller can know that here.
    cluster.brokers[1].restart();
    load.wait_for_more(100, SOON);
    cluster.brokers[2].respawn();
    assert_recovered(&mut cluster, load);
    for broker in &cluster.brokers {
        assert_eq!(broker.metric("kedge_server_truncations_below_high_watermark_total"), 0.0);
    }
}

#[test]
fn an_empty_disk_in_kraft_mode() {
    nothing_is_lost("lost_disk_kraft", Mode::KRaft, replace_disk);
}

#[test]
fn damage_after_a_clean_shutdown_on_zookeeper() {
    nothing_is_lost("lost_tail_zookeeper", Mode::ZooKeeper, damage_logs);
}

#[cfg(feature = "long")]
#[test]
fn an_empty_disk_on_zookeeper() {
    nothing_is_lost("lost_disk_zookeeper", Mode::ZooKeeper, replace_disk);
}

#[cfg(feature = "long")]
#[test]
fn damage_after_a_clean_shutdown_in_dual() {
    nothing_is_lost("lost_tail_dual", Mode::Dual, damage_logs);
}

#[cfg(feature = "long")]
#[test]
fn a_damaged_topic_id_in_kraft_mode() {
    nothing_is_lost("lost_topic_id", Mode::KRaft, |cluster| {
        let broker = &mut cluster.brokers[0];
        broker.stop();
        for partition in 0..PARTITIONS {
            let path = segment(&broker.config, TOPIC, partition).unwrap().with_file_name("partition.metadata");
            let mut bytes = fs::read(&path).unwrap();
            let in_topic_id = bytes.len() - 10;
            bytes[in_topic_id] = if bytes[in_topic_id] == b'B' { b'C' } else { b'B' };
            fs::write(&path, bytes).unwrap();
        }
    });
}

#[test]
fn after_an_unclean_election_the_followers_keep_the_lost_records() {
    let (mut cluster, mut load) = with_one_broker_left("lost_disk_unclean", Mode::KRaft);
    load.kill_producers();
    replace_disk(&mut cluster);
    restart_and_wait_for_broker_2(&mut cluster);
    let bootstrap = cluster.brokers[0].bootstrap();
    let elect =
        ["leader-election", "--bootstrap-server", &bootstrap, "--election-type", "unclean", "--all-topic-partitions"];
    KedgeProcess::run(&cluster.site, elect, SOON).unwrap().success().unwrap();
    wait_for("the end of the wait", || !cluster.brokers[0].metrics().contains(WAITING_FOR_2));
    wait_for("no offline partition", || offline_partitions(&cluster) == 0.0);

    let follower = cluster.brokers[1].config.clone();
    let records = fs::read(segment(&follower, TOPIC, 0).unwrap()).unwrap();
    cluster.brokers[1..].iter_mut().for_each(Kedge::restart);
    all_in_sync(&cluster.bootstrap());
    assert_equal_replicas(&cluster, TOPIC, PARTITIONS);
    let files = fs::read_dir(follower.log_dir()).unwrap().map(|entry| entry.unwrap().path().display().to_string());
    let saved: Vec<String> =
        files.filter(|path| path.contains(".orders-0.") && path.ends_with(".truncated.log")).collect();
    assert_eq!(saved.len(), 1, "{saved:?}");
    assert_eq!(fs::read(&saved[0]).unwrap(), records);
    let dump = KedgeProcess::run(&cluster.site, ["dump-log", "--files", &saved[0]], SOON).unwrap().success().unwrap();
    assert!(dump.contains("baseOffset: 0 ") && !dump.contains("isvalid: false"), "{dump}");
}
