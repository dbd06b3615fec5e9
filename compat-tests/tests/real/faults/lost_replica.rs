//! The last in-sync replica comes back without its records. Its partitions wait for the other replicas, and nothing is lost.

use std::fs;

use kedge_harness::{
    SOON,
    chaos::{
        fixed::*,
        schedule::{Action::*, Node},
    },
    recovery::{PARTITIONS, TOPIC, assert_equal_segments, segment, start_load_at},
    shares::all_topics,
    status::has_problem,
    topics::wait_for_partitions,
    wait_for,
};

const WAITING_FOR_2: &str = "kedge_server_partitions_waiting_for_broker{broker=\"2\"}";
const OFFLINE: &str = "kafka_controller_kafkacontroller_offlinepartitionscount";

/// Brokers 3 and 2 stop cleanly, so broker 1 is the last in-sync replica.
fn leave_only_broker_1(run: &mut FixedRun) {
    // The steps count partitions.
    run.pause_metadata_writes();
    run.apply_all([Stop(BROKER_3), Stop(BROKER_2)]);
    wait_for_partitions(&run.address(BROKER_1), TOPIC, "an ISR of one", SOON, |it| it.isr == [1]);
}

fn replace_disk(run: &mut FixedRun) {
    run.apply(ReplaceDisks(BROKER_1));
}

/// Stops broker 1, and changes the file with this name in each of its partitions of the topic.
fn stop_and_change(run: &mut FixedRun, name: &str, change: fn(&mut [u8])) {
    run.apply(Stop(BROKER_1));
    for partition in 0..PARTITIONS {
        let path = segment(run.config(BROKER_1), TOPIC, partition).unwrap().with_file_name(name);
        let mut bytes = fs::read(&path).unwrap();
        change(&mut bytes);
        fs::write(&path, bytes).unwrap();
    }
}

/// After a clean shutdown, the last 4 KiB of each partition are zeros.
fn damage_logs(run: &mut FixedRun) {
    const SEGMENT: &str = "00000000000000000000.log";
    stop_and_change(run, SEGMENT, |bytes| bytes.iter_mut().rev().take(4_096).for_each(|byte| *byte = 0));
}

/// `controller` is the active controller. On ZooKeeper, that is the only running broker.
fn restart_and_wait_for_broker_2(run: &mut FixedRun, controller: Node) {
    run.start_and_wait(&[BROKER_1]);
    wait_for("partitions that wait for broker 2", || {
        run.metrics(BROKER_1).contains(WAITING_FOR_2) && run.metric(BROKER_1, WAITING_FOR_2) >= f64::from(PARTITIONS)
    });
    assert!(run.metric(BROKER_1, "kafka_server_replicamanager_underminisrpartitioncount") >= f64::from(PARTITIONS));
    run.process(BROKER_1).wait_for_log_line(&["waits for brokers", "orders-0", "2"], SOON).unwrap();
    let status = run.status().wait_for_problem("waiting-partitions", "orders-0");
    assert!(has_problem(&status, &["waiting-partitions"], &2.into()) && status["health"] == "critical", "{status}");
    wait_for("waiting partitions that count as offline", || {
        // Some of the workload's partitions are offline anyway, because only the stopped brokers have them.
        let topics = all_topics(&run.address(BROKER_1)).unwrap().topics.into_iter();
        let n_elsewhere = topics.flat_map(|it| it.partitions).filter(|it| !it.replica_nodes.contains(&1)).count();
        run.metric(controller, OFFLINE) >= n_elsewhere as f64 + f64::from(PARTITIONS)
    });
}

fn assert_nothing_is_lost(run: &mut FixedRun, controller: Node, lose_records: fn(&mut FixedRun)) {
    leave_only_broker_1(run);
    lose_records(run);
    restart_and_wait_for_broker_2(run, controller);
    // Broker 3 left the ISR earlier, so it is not needed. On ZooKeeper, only a new controller can know that here.
    run.start_and_wait(&[BROKER_2]);
    run.wait_for_producers();
    run.apply(Start(BROKER_3));
    run.recover();
    for broker in BROKERS {
        assert_eq!(run.metric(broker, "kedge_server_truncations_below_high_watermark_total"), 0.0);
    }
}

#[test]
fn an_empty_disk_in_kraft_mode() {
    FixedSchedule::new("lost_disk_kraft", Layout::KRaft(1))
        .run(|run| assert_nothing_is_lost(run, CONTROLLER, replace_disk));
}

#[test]
fn damage_after_a_clean_shutdown_on_zookeeper() {
    FixedSchedule::new("lost_tail_zookeeper", Layout::ZooKeeper)
        .run(|run| assert_nothing_is_lost(run, BROKER_1, damage_logs));
}

#[cfg(feature = "long")]
#[test]
fn an_empty_disk_on_zookeeper() {
    FixedSchedule::new("lost_disk_zookeeper", Layout::ZooKeeper)
        .run(|run| assert_nothing_is_lost(run, BROKER_1, replace_disk));
}

#[cfg(feature = "long")]
#[test]
fn damage_after_a_clean_shutdown_in_dual() {
    use kedge_harness::chaos::{command::Command, schedule::State};

    FixedSchedule::new("lost_tail_dual", Layout::Prepared).run(|run| {
        run.migrate(Command::Start, State::Dual);
        run.recover();
        assert_nothing_is_lost(run, CONTROLLER, damage_logs);
    });
}

#[cfg(feature = "long")]
#[test]
fn a_damaged_topic_id_in_kraft_mode() {
    let damage_topic_ids = |run: &mut FixedRun| {
        stop_and_change(run, "partition.metadata", |bytes| {
            let in_topic_id = bytes.len() - 10;
            bytes[in_topic_id] = if bytes[in_topic_id] == b'B' { b'C' } else { b'B' };
        });
    };
    FixedSchedule::new("lost_topic_id", Layout::KRaft(1))
        .run(|run| assert_nothing_is_lost(run, CONTROLLER, damage_topic_ids));
}

/// The election loses acknowledged records, so the schedule has no workload.
#[test]
fn after_an_unclean_election_the_followers_keep_the_lost_records() {
    FixedSchedule::new("lost_disk_unclean", Layout::KRaft(1)).without_workload().run(|run| {
        let mut load = start_load_at(run.site(), &run.bootstrap());
        leave_only_broker_1(run);
        load.kill_producers();
        replace_disk(run);
        restart_and_wait_for_broker_2(run, CONTROLLER);
        let address = run.address(BROKER_1);
        run.kedge(&format!(
            "leader-election --bootstrap-server {address} --election-type unclean --all-topic-partitions"
        ));
        wait_for("the end of the wait", || !run.metrics(BROKER_1).contains(WAITING_FOR_2));
        wait_for("no offline partition", || run.metric(CONTROLLER, OFFLINE) == 0.0);

        let follower = run.config(BROKER_2).clone();
        let records = fs::read(segment(&follower, TOPIC, 0).unwrap()).unwrap();
        run.start_and_wait(&[BROKER_2]);
        run.apply(Start(BROKER_3));
        run.recover();
        assert_equal_segments(&run.broker_configs(), TOPIC, PARTITIONS);
        let files = fs::read_dir(follower.log_dir()).unwrap().map(|entry| entry.unwrap().path().display().to_string());
        let saved: Vec<String> =
            files.filter(|path| path.contains(".orders-0.") && path.ends_with(".truncated.log")).collect();
        assert_eq!(saved.len(), 1, "{saved:?}");
        assert_eq!(fs::read(&saved[0]).unwrap(), records);
        let dump = run.kedge(&format!("dump-log --files {}", saved[0]));
        assert!(dump.contains("baseOffset: 0 ") && !dump.contains("isvalid: false"), "{dump}");
    });
}
