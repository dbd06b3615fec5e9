//! Fixed chaos schedules in which the links between some nodes drop packets or reset connections. Clients reach every broker throughout.

use std::{collections::BTreeMap, thread::sleep, time::Duration};

use kedge_harness::{
    SOON,
    chaos::{
        fixed::*,
        schedule::{
            Action::{self, *},
            Cut,
        },
    },
    cluster::{ask_each, node_id},
    load::Library,
    node_calls,
    recovery::{TOPIC, segment},
    requests,
    shares::all_topics,
    topics::{create_on_brokers, delete_on_the_wire, topic_id, wait_for_full_isr, wait_for_partitions},
    wait_for, wire,
};
use kedge_protocol::{
    ErrorCode,
    messages::{FindCoordinatorRequest, MetadataRequest},
};
use serde_json::json;

/// A cluster with Kafka's default session timeouts.
fn schedule(name: &str, layout: Layout) -> FixedSchedule {
    let schedule = FixedSchedule::new(name, layout).in_namespaces();
    schedule.with("zookeeper.session.timeout.ms", 18_000).with("broker.session.timeout.ms", 9_000)
}

/// The leader and its epoch for each partition of the producers' topic. The epoch also reveals a leadership that left and came back.
fn leaders(bootstrap: &str) -> BTreeMap<i32, (i32, i32)> {
    let request = MetadataRequest { topics: None, ..Default::default() };
    ask_each(bootstrap, 9, &request, |answer| {
        let topic = answer.topics.iter().find(|topic| topic.name.as_deref() == Some(TOPIC))?;
        Some(topic.partitions.iter().map(|it| (it.partition_index, (it.leader_id, it.leader_epoch))).collect())
    })
    .unwrap()
}

fn quorum_leader_id(run: &FixedRun) -> i32 {
    let addresses = CONTROLLERS.map(|node| run.config(node).address_of("CONTROLLER"));
    let (_, status) = wait_for("an active controller", || node_calls::active_status(&addresses));
    status["node_id"].as_i64().unwrap() as i32
}

/// While the fault lasts, the brokers follow another quorum leader, and none of them is fenced on the way.
fn assert_quorum_fails_over(name: &str, fault: Action, duration: Duration) {
    schedule(name, Layout::KRaft(3)).run(|run| {
        let bootstrap = run.bootstrap();
        let before = leaders(&bootstrap);
        let old_leader_id = node_id(run.config(CONTROLLER));
        assert_eq!(quorum_leader_id(run), old_leader_id);
        run.apply(fault);
        sleep(duration);
        assert_ne!(quorum_leader_id(run), old_leader_id);
        create_on_brokers(&bootstrap, "during", &[1, 2, 3], &[]);
        BROKERS.into_iter().for_each(|broker| wait_for_full_isr(&run.address(broker), "during", SOON));
        assert_eq!(leaders(&bootstrap), before, "a broker was fenced");
        run.apply(Heal);
        run.recover();
        // A broker that follows the old leader again is fenced only when its session has expired.
        sleep(Duration::from_secs(9));
        assert_eq!(leaders(&bootstrap), before, "a broker was fenced when the old leader returned");
    });
}

fn cut_leader_from_voters() -> Action {
    Partition(Cut::Drop, CONTROLLER, CONTROLLERS[1..].to_vec())
}

#[test]
fn brokers_leave_a_quorum_leader_that_is_cut_from_the_voters() {
    assert_quorum_fails_over("leader_cut", cut_leader_from_voters(), Duration::from_secs(25));
}

#[test]
fn a_quorum_leader_whose_port_is_unreachable_is_replaced() {
    let fault = Partition(Cut::Inbound, CONTROLLER, [&CONTROLLERS[1..], &BROKERS].concat());
    assert_quorum_fails_over("leader_port", fault, Duration::from_secs(40));
}

#[test]
fn a_broker_dies_while_the_quorum_leader_is_cut_from_the_voters() {
    schedule("leader_cut_and_kill", Layout::KRaft(3)).run(|run| {
        run.apply(cut_leader_from_voters());
        sleep(Duration::from_secs(19));
        run.apply(Kill(BROKER_3));
        sleep(Duration::from_secs(6));
        run.apply(Heal);
        wait_for_partitions(&run.bootstrap(), TOPIC, "leaders among brokers 1 and 2", SOON, |line| {
            matches!(line.leader, Some(1 | 2)) && !line.isr.contains(&3)
        });
        run.wait_for_producers();
        run.apply(Start(BROKER_3));
    });
}

/// As the controller, which is broker 1, counts them.
fn wait_for_live_brokers(run: &FixedRun, count: usize) {
    let is_reached = || all_topics(&run.address(BROKER_1)).is_ok_and(|it| it.brokers.len() == count);
    wait_for(format!("{count} live brokers"), is_reached);
}

/// Cuts broker 2 from all other nodes, and waits until its ZooKeeper session has expired.
fn isolate_broker_2(run: &mut FixedRun) {
    // The broker is to learn only of the test's own changes.
    run.pause_metadata_writes();
    run.apply(Partition(Cut::Drop, BROKER_2, vec![ZOOKEEPER, BROKER_1, BROKER_3]));
    wait_for_live_brokers(run, 2);
}

#[test]
fn a_topic_recreated_after_a_broker_missed_its_deletion_keeps_its_retention() {
    let schedule = schedule("missed_deletion", Layout::ZooKeeper);
    schedule.with("log.retention.ms", 1_000).with("log.retention.check.interval.ms", 200).run(|run| {
        let controller = run.address(BROKER_1);
        create_on_brokers(&controller, "kept", &[1, 3], &[]);
        wait_for_full_isr(&run.address(BROKER_2), "kept", SOON);

        isolate_broker_2(run);
        delete_on_the_wire(&controller, "kept");
        run.apply(Heal);
        wait_for_live_brokers(run, 3);
        // By then the broker has reread all configs for its new session, which would hide the fault.
        sleep(Duration::from_secs(5));

        create_on_brokers(&controller, "kept", &[2, 3], &[("retention.ms", "-1")]);
        create_on_brokers(&controller, "expiring", &[2, 3], &[]);
        let mut kept = run.produce("kept");
        run.produce("expiring");
        wait_for("deletion of the younger records of the other topic", || {
            segment(run.config(BROKER_2), "expiring", 0).is_none()
        });
        assert_eq!(kept.judge_log(&controller, SOON).faults, []);
    });
}

#[test]
fn a_broker_that_missed_the_deletion_of_its_topic_serves_a_new_one_that_was_reassigned() {
    schedule("recreated_and_reassigned", Layout::ZooKeeper).run(|run| {
        let (controller, victim) = (run.address(BROKER_1), run.address(BROKER_2));
        create_on_brokers(&controller, "reused", &[3, 2], &[]);
        run.produce("reused");

        isolate_broker_2(run);
        // A deletion waits for every replica.
        reassign(&controller, "reused", &[3, 1]);
        delete_on_the_wire(&controller, "reused");
        // As in Apache Kafka, the name is taken until the controller has removed the topic's znodes.
        wait_for("the new topic", || {
            create_on_brokers(&controller, "reused", &[3], &[]);
            all_topics(&controller).is_ok_and(|all| all.topics.iter().any(|it| it.name.as_deref() == Some("reused")))
        });
        reassign(&controller, "reused", &[3, 1]);
        run.apply(Heal);

        let new_id = topic_id(&controller, "reused");
        wait_for("the new topic in the broker's metadata", || topic_id(&victim, "reused") == new_id);
        reassign(&controller, "reused", &[2, 1]);
        assert_eq!(run.produce("reused").judge_log(&controller, SOON).faults, []);
    });
}

/// Moves a topic's only partition, and waits until it has arrived.
fn reassign(bootstrap: &str, topic: &str, replicas: &[i32]) {
    let request = requests::reassign(topic, [(0, replicas)]);
    ask_each(bootstrap, 0, &request, |it| (it.responses.first()?.partitions[0].error_code == 0).then_some(())).unwrap();
    wait_for_partitions(bootstrap, topic, "the end of the reassignment", SOON, |line| line.replicas == replicas);
}

#[test]
fn four_seconds_of_resets_change_no_leader_and_lose_nothing() {
    schedule("resets", Layout::ZooKeeper).run(|run| {
        let (controller, victim) = (run.address(BROKER_1), run.address(BROKER_2));
        create_on_brokers(&controller, "acks-1", &[2, 3, 1], &[]);
        wait_for_full_isr(&victim, "acks-1", SOON);
        let mut acks_1 = run.load("acks-1").with_settings(&json!({ "acks": "1" }));
        acks_1.add_producer(Library::Librdkafka, 100);
        acks_1.wait_for_more(100, SOON);
        let group = ["a", "b", "c"].into_iter().find(|group| coordinator(&controller, group) == victim).unwrap();
        commit_offset(&controller, group, 12);
        let before = leaders(&controller);

        run.apply(Partition(Cut::Reset, BROKER_2, vec![BROKER_1, BROKER_3]));
        sleep(Duration::from_secs(4));
        run.apply(Heal);

        acks_1.wait_for_more(500, SOON);
        acks_1.stop_producers(SOON);
        commit_offset(&controller, group, 57);
        assert_eq!(committed_offset(&victim, group), 57);
        run.recover();
        assert_eq!(acks_1.judge_log(&controller, SOON).faults, []);
        assert_eq!(leaders(&controller), before);
    });
}

fn coordinator(bootstrap: &str, group: &str) -> String {
    let request = FindCoordinatorRequest { key: group.to_owned(), ..Default::default() };
    ask_each(bootstrap, 3, &request, |it| (it.error_code == 0).then(|| format!("{}:{}", it.host, it.port))).unwrap()
}

fn commit_offset(bootstrap: &str, group: &str, committed_offset: i64) {
    let request = requests::offset_commit(group, TOPIC, 0, committed_offset);
    ask_each(&coordinator(bootstrap, group), 5, &request, |it| {
        (it.topics[0].partitions[0].error_code == 0).then_some(())
    })
    .unwrap();
}

fn committed_offset(address: &str, group: &str) -> i64 {
    let answer = wire::call(address, 5, &requests::offset_fetch(group, TOPIC, &[0]), SOON).unwrap();
    assert_eq!(ErrorCode(answer.error_code), ErrorCode::NONE);
    answer.topics[0].partitions[0].committed_offset
}
